# SPDX-License-Identifier: Apache-2.0
"""make -C contracts deploy-cluster, against anvil."""
from __future__ import annotations

import os
import pathlib
import re
import socket
import subprocess
from collections.abc import Iterator

import pytest

from harness import DEADLINE_S, ROOT, eventually
from devnet_chain import ADMIN, ADMIN_KEY, CONTRACTS, PROGRAMS, Chain
from rpc_provider import Json, provide
from wallets import keccak256

FACTORY = "0x4e59b44847b379578588920cA78FbF26c0B4956C"
OWNER = "0x70997970C51812dc3A010C7d01b50e0d17dc79C8"
OTHER = "0x3C44CdDdB6a900fa2b585dd299e03d12FA4293BC"  # Another of anvil's accounts.


@pytest.fixture(scope="module")
def anvil(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Chain]:
    log: pathlib.Path = tmp_path_factory.mktemp("anvil") / "log"
    command = [str(PROGRAMS / "anvil"), "--port", "0"]
    with open(log, "wb") as out, subprocess.Popen(command, stdout=out) as child:
        try:
            found = eventually("anvil listens", lambda: re.search(r"ing on (\S+)\n", log.read_text()))
            yield Chain("http://" + found.group(1))
        finally:
            child.kill()


@pytest.fixture
def chain(anvil: Chain) -> Iterator[Chain]:
    snapshot = anvil.rpc("evm_snapshot")
    yield anvil
    anvil.rpc("evm_setAutomine", True)
    anvil.rpc("evm_revert", snapshot)


def start(chain: Chain, key: str = ADMIN_KEY, **variables: str) -> subprocess.Popen[str]:
    words = ["%s=%s" % pair for pair in {"RPC_URL": chain.url, "OWNER": OWNER, **variables}.items()]
    environment = {k: v for k, v in os.environ.items() if not k.lower().endswith("_proxy")}
    return subprocess.Popen(["make", "-C", str(CONTRACTS), "deploy-cluster", *words], text=True,
                            env={**environment, "PRIVATE_KEY": key, "ETH_POLL_INTERVAL": "1"},
                            stdout=subprocess.PIPE, stderr=subprocess.STDOUT)


def finish(child: subprocess.Popen[str], succeeds: bool = True) -> str:
    output = child.communicate(timeout=DEADLINE_S)[0]
    assert (child.returncode == 0) == succeeds, output
    assert ADMIN_KEY[2:20] not in output
    return output


def deployment(salt: int) -> tuple[str, str]:
    """The proxy's calldata, and the address that CREATE2 gives the released code."""
    code = bytes.fromhex((ROOT / "src/lib/registry/app-registry-1.hex").read_text())
    word = salt.to_bytes(32, "big")
    code += int(OWNER, 16).to_bytes(32, "big") + word
    address = keccak256(b"\xff" + bytes.fromhex(FACTORY[2:]) + word + keccak256(code))[12:]
    return "0x" + (word + code).hex(), "0x" + address.hex()


def printed(output: str) -> dict[str, str]:
    return {name: value.lower() for name, value in re.findall(r"^(\w+): +(0x\w+)$", output, re.M)}


def sent_count(chain: Chain) -> int:
    return int(chain.rpc("eth_getTransactionCount", ADMIN, "latest"), 16)


def test_it_deploys_the_released_code_once_also_after_a_failure(chain: Chain) -> None:
    chain.rpc("anvil_setBalance", ADMIN, "0x1")
    assert "run the same command again" in finish(start(chain), succeeds=False)
    chain.rpc("anvil_setBalance", ADMIN, hex(10**18))
    output = finish(start(chain))
    addresses = printed(output)
    assert addresses["AppRegistry"] == deployment(0)[1]
    assert chain.call(addresses["KMSRegistry"], "OWNER()")[0][24:] == OWNER[2:].lower()
    linked, = chain.call(addresses["KMSGenerations"], "kmsRegistry()")
    assert linked[24:] == addresses["KMSRegistry"][2:]
    assert f"novakmsctl cluster init kms.cluster --rpc-url {chain.url} " in output
    again = finish(start(chain))
    assert "exist already" in again and printed(again) == addresses and sent_count(chain) == 1
    assert printed(finish(start(chain, SALT="010")))["AppRegistry"] == deployment(10)[1]
    assert "exist already" in finish(start(chain, SALT="0xA"))


def test_it_succeeds_if_somebody_else_sends_its_transaction_first(chain: Chain) -> None:
    data, address = deployment(0)
    chain.rpc("evm_setAutomine", False)
    child = start(chain)
    eventually("its transaction is pending", lambda: chain.rpc("txpool_status")["pending"] == "0x1")
    chain.rpc("eth_sendTransaction", {"from": OTHER, "to": FACTORY, "data": data, "gas": hex(6_000_000),
                                      "maxFeePerGas": hex(10**12), "maxPriorityFeePerGas": hex(10**11)})
    chain.rpc("evm_mine")
    receipts = chain.rpc("eth_getBlockReceipts", "latest")
    assert {r["from"]: r["status"] for r in receipts} == {OTHER.lower(): "0x1", ADMIN.lower(): "0x0"}
    addresses = printed(finish(child))
    assert (addresses["AppRegistry"], addresses["Operator"]) == (address, OWNER.lower())


def test_a_receipt_may_arrive_before_its_block(chain: Chain) -> None:
    lagging: set[str] = set()  # The next call of each method reaches a backend without the block.

    def lag(call: Json, response: Json) -> None:
        if call["method"] == "eth_getTransactionReceipt":
            lagging.update(["eth_getCode", "eth_call"])
        elif call["method"] in lagging:
            lagging.remove(call["method"])
            response["result"] = "0x"

    with provide(chain.url) as provider:
        provider.rule = lag
        output = finish(start(chain, RPC_URL=provider.url))
    assert printed(output)["Operator"] == OWNER.lower() and "test network" not in output


def test_a_test_network_draws_a_warning(chain: Chain) -> None:
    def base_sepolia(call: Json, response: Json) -> None:
        response["result"] = hex(84532) if call["method"] == "eth_chainId" else "0x"

    with provide(chain.url) as provider:
        provider.rule = base_sepolia
        assert "is a test network" in finish(start(chain, RPC_URL=provider.url), succeeds=False)


@pytest.mark.parametrize("variables, message", [
    ({"OWNER": ""}, "set OWNER"),
    ({"OWNER": OWNER[:-1]}, "40 hex digits"),
    ({"OWNER": "0x" + 40 * "0"}, "not all zero"),
    ({"OWNER": OWNER[:-1] + "9"}, "wrong checksum"),
    ({"OWNER": OWNER.lower()}, "never been used on this chain"),
    ({"SALT": "one"}, "SALT must be"),
    ({"SALT": "0x" + 65 * "1"}, "SALT must be"),
    ({"key": ADMIN_KEY[:-1]}, "set PRIVATE_KEY"),
    ({"key": ""}, "set PRIVATE_KEY")])
def test_mistakes_are_refused(chain: Chain, variables: dict[str, str], message: str) -> None:
    assert message in finish(start(chain, **variables), succeeds=False)
    assert sent_count(chain) == 0


def test_an_owner_in_use_needs_no_checksum(chain: Chain) -> None:
    chain.rpc("anvil_setNonce", OWNER, "0x1")
    assert printed(finish(start(chain, OWNER=OWNER.lower())))["AppRegistry"] == deployment(0)[1]


def test_a_chain_without_the_proxy_is_refused(chain: Chain) -> None:
    chain.rpc("anvil_setCode", FACTORY, "0x")
    assert "does not have the deterministic deployment proxy" in finish(start(chain), succeeds=False)
    assert sent_count(chain) == 0


def test_an_unreachable_chain_is_named(chain: Chain) -> None:
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        url = "http://127.0.0.1:%d" % closed.getsockname()[1]
        assert "Check RPC_URL" in finish(start(chain, RPC_URL=url), succeeds=False)
