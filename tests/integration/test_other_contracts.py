# SPDX-License-Identifier: Apache-2.0
"""A cluster on AppRegistry that has never rotated gives nothing to a build for other contracts."""
from collections.abc import Iterator
from typing import Any

import pytest

from scenario import Member, await_log, await_state, plain_devnet  # It makes the devnet importable.
from devnet_plain import PlainDevnet
from harness import PERMISSION_DENIED, CallError, Closed, Conn, Wallet, parse_address

OTHER = b"\7" * 20


@pytest.fixture(scope="module")
def net(tmp_path_factory: pytest.TempPathFactory) -> Iterator[PlainDevnet]:
    with plain_devnet(tmp_path_factory.mktemp("plain") / "net", "--nodes=1") as made:
        yield made


def register(net: PlainDevnet, wallet: str, url: str, tee_pubkey: str) -> None:
    net.chain.transact(net.state["nova_app_registry"], "registerNode(bytes32,address,string,bytes)",
                       net.way.measurement(1), wallet, url, "0x" + tee_pubkey.removeprefix("0x"))


def test_a_request_for_the_secret_must_name_the_cluster(net: PlainDevnet) -> None:
    member, node = Wallet(), net.nodes[0]
    register(net, member.text, "https://127.0.0.1:1", node["tee_pubkey"])
    older = {"incarnation": b"\1" * 16,
             "generations_contract": bytes.fromhex(net.state["kms_generations"][2:])}

    def refusal(**named: Any) -> CallError:
        def attempt() -> CallError | None:
            try:
                with Conn(parse_address(node["url"].removeprefix("https://")), pem=member.pem()) as conn:
                    wanted = conn.call("NodeService/GetStatus").master_secret_hash
                    with pytest.raises(CallError) as caught:
                        conn.call("PeerService/FetchMasterSecret", state={**older, **named},
                                  wanted_hash=wanted, nonce=bytes(32))
                    return caught.value
            except Closed:  # The node has not read the registration yet.
                return None
        return await_state("the node responds", attempt, Member(net, 1), every_s=0.5)

    for field, value, name in (("generations_contract", OTHER, "KMSGenerations"),
                               ("generations_contract", b"", "KMSGenerations"),
                               ("chain_id", 1, "chain id"), ("kms_app_id", 2, "app id"),
                               ("app_registry", OTHER, "app registry"),
                               ("kms_registry", OTHER, "KMSRegistry")):
        error = refusal(**{field: value})
        assert error.code == PERMISSION_DENIED and "a build with the cluster's " + name in error.message
    assert "needs a build" not in refusal().message  # It fails later, for lack of an enclave.


def test_nodes_for_different_contracts_ignore_each_other(net: PlainDevnet) -> None:
    node, = net.add_nodes(settings={"KMS_GENERATIONS_ADDRESS": "0x" + "00" * 20}, version=1)
    register(net, node["wallet"], node["url"], node["tee_pubkey"])
    for number in 1, 2:
        await_log(Member(net, number), "peer.other_cluster .*KMSGenerations")
    with Conn(parse_address(node["url"].removeprefix("https://"))) as conn:
        assert conn.call("NodeService/GetStatus").master_secret_hash == bytes(32)
