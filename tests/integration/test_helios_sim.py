# SPDX-License-Identifier: Apache-2.0
"""tools/simulators/helios-sim must be as strict as Helios, or what passes here fails in an enclave."""
import contextlib
import json
import re
import socket
import time
import urllib.error
import urllib.request
from collections.abc import Iterator
from typing import Any

import pytest

import chain as chains
from chain import KMS_APP, MULTICALL, Chain, Helios, calldata
from harness import DEADLINE_S, eventually, parse_address

NOT_SYNCED = {"startingBlock": "0x0", "currentBlock": "0x0", "highestBlock": "0x0"}
INVALID = {"code": -32602, "message": "Invalid params"}
NO_BLOCK = {"code": 1, "message": "block not found"}
UNKNOWN_TX = "0x" + "17" * 32


@pytest.fixture(scope="module")
def helios(chain: Chain) -> Iterator[Helios]:
    chain.freeze()
    helios = Helios(chain.url)
    assert helios.ask("eth_syncing") == NOT_SYNCED
    assert helios.ask("eth_blockNumber")["message"].startswith("out of sync: ")
    chain.thaw()
    helios.await_head()
    yield helios
    helios.close()


def own_id(chain: Chain) -> dict[str, str]:
    return {"to": chain.kms, "data": calldata("kmsAppId()")}


def test_a_block_must_be_named(chain: Chain, helios: Helios) -> None:
    account = chain.owner
    for method, params in (("eth_call", [own_id(chain)]), ("eth_estimateGas", [own_id(chain)]),
                           ("eth_getBalance", [account]), ("eth_getTransactionCount", [account]),
                           ("eth_getCode", [account]), ("eth_getStorageAt", [account, "0x0"]),
                           ("eth_getProof", [account, ["0x0"]]),
                           ("eth_createAccessList", [own_id(chain)])):
        assert helios.ask(method, *params) == INVALID, method
        assert "code" not in helios.ask(method, *params, "latest"), method
    assert helios.ask("eth_getBlockByNumber", "latest") == INVALID
    assert helios.ask("eth_getBlockByNumber", "latest", False)["number"]


@pytest.mark.parametrize("tag", ["safe", "finalized", "pending"])
def test_nothing_is_final_or_pending(chain: Chain, helios: Helios, tag: str) -> None:
    assert helios.ask("eth_getBlockByNumber", tag, False) is None
    assert helios.ask("eth_getTransactionCount", chain.owner, tag) == NO_BLOCK
    assert helios.ask("eth_call", own_id(chain), tag) == NO_BLOCK


def test_a_receipt_is_an_error_until_its_block_is_seen(chain: Chain, helios: Helios) -> None:
    assert helios.ask("eth_getTransactionReceipt", UNKNOWN_TX) == {
        "code": 1, "message": "receipt not found"}
    helios.set(follows=False)
    sent = chain.begin(chain.kms, "resetMasterSecretHash()")
    chain.wait(sent)
    refusal = helios.ask("eth_getTransactionReceipt", sent)
    assert refusal["code"] == 1
    assert re.fullmatch(r"block \d+ is in the future \(latest: \d+\)", refusal["message"])
    helios.set(follows=True)
    eventually("the receipt", lambda: "status" in helios.ask("eth_getTransactionReceipt", sent))


def test_an_old_head_is_out_of_sync(chain: Chain, helios: Helios) -> None:
    head = int(helios.ask("eth_blockNumber"), 16)  # The chain's may be newer.
    helios.set(head_age_s=-10)
    wants: list[tuple[str, list[Any]]] = [
        ("eth_blockNumber", []), ("eth_gasPrice", []), ("eth_call", [own_id(chain), "latest"]),
        ("eth_getBlockByNumber", ["latest", False])]
    for method, params in wants:
        answer = helios.ask(method, *params)
        assert answer["code"] == 1 and answer["message"].startswith("out of sync: "), method
    assert helios.ask("eth_syncing")["currentBlock"] == "0x0"
    assert int(helios.ask("eth_call", own_id(chain), hex(head)), 16) == KMS_APP
    helios.set(head_age_s=60)


def test_state_is_there_for_a_while_and_blocks_longer(chain: Chain, helios: Helios) -> None:
    assert helios.ask("eth_getBlockByNumber", "0x0", False)["number"] == "0x0"
    first = helios.ask("eth_getBlockByNumber", hex(int(helios.ask("eth_blockNumber"), 16) - 2), False)
    helios.set(state_blocks=1)
    old = {"blockNumber": first["number"]}
    assert "maximum proof window" in helios.ask("eth_call", own_id(chain), old)["message"]
    helios.set(state_blocks=128)
    assert int(helios.ask("eth_getBalance", chain.owner, old), 16) > 0
    assert int(helios.ask("eth_getBalance", chain.owner, {"blockHash": first["hash"]}), 16) > 0
    assert helios.ask("eth_getBlockByNumber", "0xffffff", False) is None


def test_a_revert_says_why_in_its_text(chain: Chain, helios: Helios) -> None:
    data = calldata("setMasterSecretHash(bytes32)", chains.B32(b"1" * 32))
    wrong = {"to": chain.kms, "data": data}
    refusal = helios.ask("eth_call", wrong, "latest")
    assert refusal["code"] == 1 and "data" not in refusal
    assert refusal["message"].startswith("execution reverted: b8aedd29"), refusal
    failing = [(chain.kms, 0, b"\0\0\0\0")]
    refusal = helios.ask("eth_call", aggregate3(failing), "latest")
    assert refusal["message"] == "execution reverted: Multicall3: call failed"
    # The gas of one run, however it ends.
    assert int(helios.ask("eth_estimateGas", wrong, "latest"), 16) > 21000


def test_what_helios_lacks_is_refused(helios: Helios) -> None:
    for method in ("anvil_setBalance", "eth_feeHistory", "eth_getFilterChanges", "eth_accounts"):
        assert helios.ask(method) == {"code": -32601, "message": "Method not found"}
    assert helios.ask("eth_maxPriorityFeePerGas") == hex(10**9)


def aggregate3(calls: list[tuple[str, int, bytes]]) -> dict[str, str]:
    """(contract, whether it may fail, data)"""
    inner = [chains.encode(target, may_fail, data) for target, may_fail, data in calls]
    offsets, at = b"", 32 * len(inner)
    for call in inner:
        offsets, at = offsets + chains.word(at), at + len(call)
    selector = calldata("aggregate3((address,bool,bytes)[])")
    return {"to": MULTICALL, "data": selector + (chains.word(32) + chains.word(len(inner)) + offsets
                                                 + b"".join(inner)).hex()}


@pytest.fixture
def steady(helios: Helios) -> Iterator[None]:
    """The head stays in the cache, so a call has a fixed cost."""
    helios.set(follows=False)
    yield
    helios.set(follows=True)


def test_a_missed_block_empties_the_cache(chain: Chain, helios: Helios) -> None:
    def advance(count: int) -> str:
        helios.set(follows=False)
        chain.mine(count)
        helios.set(follows=True)
        head = hex(chain.block()[0])
        eventually("the block is seen", lambda: helios.ask("eth_blockNumber") == head)
        return head

    def cost(block: str) -> int:
        before = helios.counts()["upstream"]
        assert int(helios.ask("eth_call", own_id(chain), block), 16) == KMS_APP
        return int(helios.counts()["upstream"] - before)

    chain.freeze()
    try:
        block = advance(1)
        advance(1)
        assert cost(block) == 20
        head = advance(2)
        assert (cost(head), cost(block)) == (20, 2 + 3 * 20)
    finally:
        chain.thaw()


@pytest.mark.usefixtures("steady")
def test_many_reads_are_one_call_that_is_counted_with_its_requests(
        chain: Chain, helios: Helios) -> None:
    read = bytes.fromhex(calldata("kmsAppId()")[2:])
    before = helios.counts()
    answer = helios.ask("eth_call", aggregate3([(chain.kms, 1, read)] * 50), "latest")
    assert answer.count("%064x" % KMS_APP) == 50
    single = helios.counts()
    assert single["calls"]["eth_call"] == before["calls"].get("eth_call", 0) + 1
    assert single["upstream"] == before["upstream"] + 22
    helios.ask("eth_call", own_id(chain), "latest")
    assert helios.counts()["upstream"] == single["upstream"] + 20


@pytest.mark.usefixtures("steady")
def test_without_access_lists_each_slot_is_a_request(chain: Chain, helios: Helios) -> None:
    def cost(wallet_count: int) -> tuple[int, float]:
        """Each wallet is one slot of a mapping."""
        reads = [(chain.kms, 1, bytes.fromhex(calldata("isOperator(address)", "0x%040x" % (i + 1))[2:]))
                 for i in range(wallet_count)]
        before, began = helios.counts()["upstream"], time.monotonic()
        assert helios.ask("eth_call", aggregate3(reads), "latest").startswith("0x")
        return helios.counts()["upstream"] - before, time.monotonic() - began

    helios.set(access_lists=False, call_ms=30)
    few, many = cost(1), cost(101)
    helios.set(access_lists=True, call_ms=0)
    assert many[0] == few[0] + 100
    assert many[1] >= (15 + 101) * 0.002


def test_the_calls_of_a_batch_run_side_by_side(chain: Chain, helios: Helios) -> None:
    helios.set(call_ms=300)
    batch = [{"jsonrpc": "2.0", "id": number, "method": "eth_call",
              "params": [own_id(chain), "latest"]} for number in range(20)]
    began = time.monotonic()
    answers = chains.post(helios.url, batch)
    took = time.monotonic() - began
    helios.set(call_ms=0)
    assert [answer["id"] for answer in answers] == list(range(20))
    assert 0.3 <= took < 20 * 0.3


def status_of(url: str, body: bytes | None, content_type: str = "application/json") -> Any:
    request = urllib.request.Request(url, body, {"Content-Type": content_type})
    try:
        with urllib.request.urlopen(request, timeout=DEADLINE_S) as answer:
            return answer.status, json.loads(answer.read())
    except urllib.error.HTTPError as error:
        with error:
            return error.code, error.read().decode()


def test_requests_are_bounded_and_json(helios: Helios) -> None:
    most = 10 * 1024 * 1024
    call = b'{"jsonrpc":"2.0","id":1,"method":"eth_chainId"}'
    assert status_of(helios.url, call.ljust(most))[1]["result"] == hex(84532)
    with socket.create_connection(parse_address(helios.url), DEADLINE_S) as sock:
        sock.sendall(b"POST / HTTP/1.1\r\nContent-Type: application/json\r\n"
                     b"Content-Length: %d\r\n\r\n" % (most + 1))
        assert sock.makefile("rb").readline() == b"HTTP/1.1 413 Payload Too Large\r\n"
    assert status_of(helios.url, None)[0] == 405
    assert status_of(helios.url, call, "text/plain")[0] == 415
    assert status_of(helios.url, b"{")[1]["error"]["code"] == -32700
    assert status_of(helios.url, b"{}")[1]["error"]["code"] == -32600


def test_at_most_a_hundred_connections(helios: Helios) -> None:
    with contextlib.ExitStack() as held:
        for _ in range(100):
            held.enter_context(socket.create_connection(parse_address(helios.url), DEADLINE_S))
        eventually("the refusal", lambda: status_of(
            helios.url, b'{"jsonrpc":"2.0","id":1,"method":"eth_chainId"}')[0] == 429)
    eventually("a place", lambda: status_of(
        helios.url, b'{"jsonrpc":"2.0","id":1,"method":"eth_chainId"}')[0] == 200)
