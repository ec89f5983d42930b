# SPDX-License-Identifier: Apache-2.0
"""RotationService, with requests that follow docs/reference/permissions.md. The tests on chain are one
story on one cluster, in their order. NOVA_OLDER_NODE may name the nova-kms of an older release, which
then plays the member without the contract."""
import contextlib
import os
import pathlib
import stat
import time
from collections.abc import Iterator
from typing import Any

import pytest

import harness
from chain import B32, KMS_APP, Chain, Cluster, LiveNode, Odyn
from harness import (CHAIN_ID, FAILED_PRECONDITION, INVALID_ARGUMENT, NOT_FOUND, PERMISSION_DENIED,
                     UNAVAILABLE, CallError, Conn, Node, Wallet, eventually, fails)
from scenario import await_status, await_voters
from test_audit import await_cluster_events, details
from test_backup import Multisig
from wallets import keccak256

QUORUM = 2
LACKS_CONTRACT = "needs a build with the cluster's KMSGenerations contract"


def call(node: Node | LiveNode, method: str, **fields: Any) -> Any:
    """Repeats a call while the node asks for that."""
    def attempt() -> list[Any]:
        try:
            with node.connect() as conn:
                return [conn.call("RotationService/" + method, **fields)]
        except CallError as error:
            if error.code != UNAVAILABLE:
                raise
            return []
    return eventually(method, attempt, every_s=0.2)[0]


def state(node: Node | LiveNode) -> Any:
    return call(node, "GetRotation")


# --- a development node ---------------------------------------------------------------------------

def rotate_alone(node: Node, number: int) -> Any:
    pending = call(node, "PrepareRotation", generation=number).pending.generation
    assert pending.is_ready and state(node).newest_generation == number - 1
    assert call(node, "AppendGeneration", hash=pending.entry.hash).newest_generation == number
    return pending.entry


def test_a_development_node_keeps_its_generations(tmp_path: pathlib.Path) -> None:
    node = Node(tmp_path)
    try:
        with fails(FAILED_PRECONDITION, "the next generation is 1, not 2"):
            call(node, "PrepareRotation", generation=2)
        with fails(FAILED_PRECONDITION, "not that of the pending generation"):
            call(node, "AppendGeneration", hash=bytes(32))
        entries = [rotate_alone(node, 1), rotate_alone(node, 2)]
        assert call(node, "AppendGeneration", hash=entries[1].hash).newest_generation == 2
        wallet, kms = node.new_app()
        with kms:
            key = kms.call("Derive", path=b"p", generation=2).key
        node.kill()
        first, second = sorted(tmp_path.glob("generation-*.key"))
        assert stat.S_IMODE(first.stat().st_mode) == 0o600
        assert [held.entry for held in state(node.start()).held if held.is_used] == entries
        with node.connect_until_known(wallet) as kms:
            assert kms.call("Derive", path=b"p", generation=2).key == key
            kms.call("Put", key=b"k", value=b"v")

        # A file that appears meanwhile is not replaced, and its generation is not used.
        third = tmp_path / first.name.replace("-1-", "-3-")
        third.write_text("another")
        pending = call(node, "PrepareRotation", generation=3).pending.generation
        with fails(FAILED_PRECONDITION, "exists already"):
            call(node, "AppendGeneration", hash=pending.entry.hash)
        assert (third.read_text(), state(node).newest_generation) == ("another", 2)
        third.unlink()
        node.stop()

        text = second.read_text()
        second.write_text(("1" if text[0] == "0" else "0") + text[1:])
        with pytest.raises(AssertionError, match=second.name + " is damaged"):
            node.start()
        second.write_text(text)
        first.rename(tmp_path / "aside")
        with pytest.raises(AssertionError, match=first.name + " cannot be opened"):
            node.start()

        second.rename(tmp_path / "later")  # The data needs only generation 0.
        with node.start().connect_until_known(wallet) as kms:
            assert kms.call("Get", key=b"k").value == b"v"
        node.stop()

        (tmp_path / "later").rename(second)
        node.env["MASTER_SECRET_HEX"] = "5e" * 32
        assert state(node.start()).newest_generation == 0
        assert second.read_text() == text
    finally:
        node.stop()


# --- on chain -------------------------------------------------------------------------------------

class OlderNode(LiveNode):
    def program(self) -> str:
        return os.environ.get("NOVA_OLDER_NODE") or harness.program("nova-kms")


def add_node(cluster: Cluster, kind: type[LiveNode] = LiveNode, **env: str | None) -> LiveNode:
    odyn = Odyn()
    settings = {name: cluster.nodes[0].env[name]
                for name in ("DATA_SYNC_INTERVAL_SECONDS", "START_WAIT_SECONDS")}
    cluster.nodes.append(kind(cluster.chain, odyn, {**cluster.admit(odyn), **settings, **env}))
    node: LiveNode = cluster.nodes[-1]
    return node


def remove_node(cluster: Cluster, node: LiveNode) -> None:
    cluster.nodes.remove(node)
    node.close()
    cluster.chain.stop_instance(node.odyn.wallet)


@pytest.fixture(scope="module")
def cluster(chain: Chain) -> Iterator[Cluster]:
    chain.deploy_generations()
    made = Cluster(chain, 3)
    yield made
    made.close()


def signed(chain: Chain, subject: str, by: Wallet | None = None, life_s: int = 600) -> dict[str, Any]:
    """`subject` is the text's operation and details. By default the owner signs."""
    operation, details = subject.split(":", 1)
    until = int(time.time()) + life_s
    text = f"NovaKMS:{operation}:v1:{CHAIN_ID}:{chain.kms}:{details}:{until}".encode()
    signature = by.sign(text) if by else bytes.fromhex(
        chain.rpc("eth_sign", chain.owner, "0x" + text.hex())[2:])
    return {"until": until, "signature": signature}


def prepare(node: LiveNode, number: int) -> Any:
    signature = signed(node.chain, f"Rotate:generation={number}")
    response = call(node, "PrepareRotation", generation=number, **{"pass": signature})
    return response.pending.generation.entry


def name(entry: Any) -> str:
    return f"generation={entry.generation}:hash=0x{entry.hash.hex()}"


def skip(node: LiveNode, entry: Any) -> Any:
    return call(node, "SkipGenerations", entries=[entry],
                **{"pass": signed(node.chain, "SkipGenerations:" + name(entry))})


def append(chain: Chain, entry: Any) -> None:
    chain.append_generation(entry.generation, entry.hash, entry.parent_hash, entry.encrypted_parent)


def await_rotation(nodes: list[LiveNode], **wanted: Any) -> None:
    await_status(f"rotation has {wanted}", lambda shown: wanted.items() <= shown["rotation"].items(),
                 *nodes)


def await_refusal(node: LiveNode) -> None:
    node.eventually("a pull fails for the contract", lambda: LACKS_CONTRACT in str(node.page("/status")))


def peer_call(conn: Conn, method: str, contract: str | None, **fields: Any) -> Any:
    sender = {"incarnation": b"\1" * 16, "generations_contract": bytes.fromhex((contract or "0x")[2:])}
    return conn.call("PeerService/" + method, state=sender, **fields)


def fetch(conn: Conn, contract: str | None, secret_hash: bytes) -> Any:
    return peer_call(conn, "FetchMasterSecret", contract, wanted_hash=secret_hash, nonce=bytes(32))


def test_only_the_owner_or_a_delegate_prepares(cluster: Cluster) -> None:
    node, chain, other = cluster.nodes[0], cluster.chain, Wallet()
    text = "Rotate:generation=1"
    audit = signed(chain, f"ClusterPermission:{other.text}:scope=audit")
    refused: list[tuple[str, dict[str, Any]]] = [
        ("pass: is missing", {}),
        ("is not KMSRegistry's owner", {"pass": signed(chain, text, other)}),
        ("is not KMSRegistry's owner", {"pass": signed(chain, "Rotate:generation=2")}),
        ("has expired", {"pass": signed(chain, text, life_s=-60)}),
        ("rotation", {"pass": signed(chain, text, other), "permission": audit, "scope": "audit"})]
    for message, fields in refused:
        with fails(PERMISSION_DENIED, message):
            call(node, "PrepareRotation", generation=1, **fields)
    with fails(FAILED_PRECONDITION, "only a development node"):
        call(node, "AppendGeneration", hash=bytes(32))
    with fails(FAILED_PRECONDITION, "the next generation is 1, not 2"):
        prepare(node, 2)
    assert not state(node).held

    await_voters(*cluster.nodes)
    permission = signed(chain, f"ClusterPermission:{other.text}:scope=rotation")
    response = call(node, "PrepareRotation", generation=1, permission=permission, scope="rotation",
                    **{"pass": signed(chain, text, other)})
    assert response.pending.generation.entry.parent_hash.hex() == chain.secret_hash()[2:]
    assert prepare(node, 1) == response.pending.generation.entry


def test_another_version_gets_no_pending_secret_and_blocks_a_rotation(cluster: Cluster) -> None:
    (first, second, third), chain = cluster.nodes, cluster.chain
    third.eventually("it is ready", lambda: state(third).pending.generation.is_ready)
    entry = state(third).pending.generation.entry
    third.eventually("all hold it", lambda: [
        voter.holds_secret for voter in state(third).pending.voters] == [True] * 3)
    assert "nova_kms_rotation_pending_generation 1\n" in third.metrics()

    member = Wallet()
    chain.begin_enroll(2)
    chain.register(member.text, KMS_APP, "https://127.0.0.1:1", first.odyn.tee_pubkey(), version=2)
    chain.confirm_registrations()
    with first.connect_known(member) as conn:
        assert fetch(conn, None, entry.parent_hash).sealed
        with fails(PERMISSION_DENIED, "only to members of this node's version"):
            fetch(conn, chain.generations, entry.hash)
        with fails(PERMISSION_DENIED, "only to a build with the cluster's KMSGenerations"):
            fetch(conn, None, entry.hash)

    call(second, "AbandonRotation", entry=entry,
         **{"pass": signed(chain, "AbandonRotation:" + name(entry))})
    await_rotation(cluster.nodes, pending=None, generation=0)

    first.eventually("it explains", lambda: "must run one version" in state(first).obstacle)
    chain.stop_instance(member.text)
    first.eventually("it explains", lambda: "version 2 of the KMS app is not" in state(first).obstacle)
    with fails(FAILED_PRECONDITION, "must revoke every version except 1"):
        prepare(first, 1)
    chain.run(chain.apps, "revokeVersion(uint256,uint256)", KMS_APP, 2)
    first.eventually("nothing is in the way", lambda: state(first).obstacle == "")


def test_an_early_append_waits_and_an_older_member_is_shut_out(cluster: Cluster) -> None:
    """A voter without the contract never fetches the secret, so the append is too early. The entry shuts
    that voter out, and the others switch only when they have voted it out."""
    nodes, chain = list(cluster.nodes), cluster.chain
    older = add_node(cluster, OlderNode, KMS_GENERATIONS_ADDRESS=None)
    older.await_ready()
    await_voters(*cluster.nodes)
    with nodes[0].connect_known(cluster.caller) as kms, older.connect_known(cluster.caller) as old_kms:
        key = kms.call("Derive", path=b"p").key
        stamp = kms.call("Put", key=b"before", value=b"v", durability=QUORUM).stamp
        assert old_kms.call("Get", key=b"before", wrote=stamp).value == b"v"

        entry = prepare(nodes[1], 1)
        nodes[0].eventually("three of four hold it", lambda: sorted(
            voter.holds_secret for voter in state(nodes[0]).pending.voters) == [False, True, True, True])
        append(chain, entry)
        nodes[0].eventually("it is on chain", lambda: state(nodes[0]).entry_count == 1)
        with fails(FAILED_PRECONDITION, "cannot be abandoned"):
            call(nodes[0], "AbandonRotation", entry=entry,
                 **{"pass": signed(chain, "AbandonRotation:" + name(entry))})

        def has_switched() -> bool:
            now = state(nodes[0])
            assert kms.call("Derive", path=b"p").key == key
            return bool(now.newest_generation == 1)
        nodes[0].eventually("it switches", has_switched)
        assert any(node.page("/status")[1]["cluster"]["seats"] == 3 for node in nodes)
        await_rotation(nodes, generation=1, pending=None, missing=None, detached=None)
        await_voters(*nodes)

        old_kms.call("Put", key=b"from-older", value=b"v", durability=harness.kms_pb.DURABILITY_LOCAL)
        kms.call("PutIf", key=b"after", value=b"v", condition=harness.IF_ABSENT)
        for node in nodes:
            await_refusal(node)
        await_refusal(older)
        with fails(NOT_FOUND):
            kms.call("Get", key=b"from-older")
        with pytest.raises(CallError):
            old_kms.call("Get", key=b"after")
    remove_node(cluster, older)


def test_a_rotated_cluster_refuses_every_peer_call_without_the_contract(cluster: Cluster) -> None:
    node, chain, member = cluster.nodes[0], cluster.chain, Wallet()
    chain.register(member.text, KMS_APP, "https://127.0.0.1:1", node.odyn.tee_pubkey())
    with node.connect_known(member) as conn:
        for contract in None, chain.kms:
            for method in "Pull", "GetDigest", "Vote":
                with fails(PERMISSION_DENIED, LACKS_CONTRACT):
                    peer_call(conn, method, contract)
            with fails(PERMISSION_DENIED, LACKS_CONTRACT):
                fetch(conn, contract, state(node).master_secret_hash)
        assert not peer_call(conn, "Vote", chain.generations).served
    chain.stop_instance(member.text)


def test_wrong_entries_are_reported_and_skipped(cluster: Cluster) -> None:
    (first, second, third), chain = cluster.nodes, cluster.chain
    parent = state(first).held[-1].entry.hash
    chain.append_generation(2, keccak256(b"unknown"), parent, bytes(32))
    await_rotation(cluster.nodes, generation=1, missing=2)
    assert "nova_kms_rotation_missing_generation 2\n" in first.metrics()
    first.eventually("it warns", lambda: "rotation.missing generation=2" in first.output())
    assert first.page("/health")[0] == 200
    with fails(FAILED_PRECONDITION, "lacks the secret of entry 2"):
        prepare(first, 3)
    unknown, = state(second).missing
    with fails(INVALID_ARGUMENT, "ascending"):
        call(second, "SkipGenerations", entries=[unknown, unknown])
    with fails(NOT_FOUND, "no entry 2 with that hash"):
        skip(second, type(unknown)(generation=2, hash=parent))
    assert skip(second, unknown).skipped == [2]
    await_rotation(cluster.nodes, missing=None)

    found = await_cluster_events(chain, first, "rotation.prepared", "rotation.switched",
                                 "rotation.skipped", "permission.used")
    assert f"generation=1 hash=0x{parent.hex()}" in details(found, "rotation.prepared")
    assert f"generation=2 hash=0x{unknown.hash.hex()}" in details(found, "rotation.skipped")
    assert details(found, "rotation.switched") == {"generation=1"}
    assert details(found, "permission.used") == {"scope=rotation"}

    entry = prepare(third, 3)
    first.eventually("it is ready", lambda: state(first).pending.generation.is_ready)
    chain.append_generation(3, entry.hash, entry.parent_hash, bytes(32))
    await_rotation(cluster.nodes, generation=1, missing=3, pending=None)
    skip(first, entry)


def test_an_entry_counts_once_confirmed_and_survives_a_reorganization(cluster: Cluster) -> None:
    first, chain = cluster.nodes[0], cluster.chain
    entry = prepare(first, 4)
    assert entry.parent_hash == state(first).held[0].entry.hash
    first.eventually("it is ready", lambda: state(first).pending.generation.is_ready)
    chain.freeze()
    chain.begin(chain.generations, "append(uint32,bytes32,bytes32,bytes32)", 4, B32(entry.hash),
                B32(entry.parent_hash), B32(entry.encrypted_parent))
    chain.mine()
    block, signature = chain.block()[0], signed(chain, "Rotate:generation=5")

    def has_seen_it() -> bool:
        with first.connect() as conn, pytest.raises(CallError) as failed:
            conn.call("RotationService/PrepareRotation", generation=5, **{"pass": signature})
        message = failed.value.message  # The second is from before the light client had the block.
        assert "call again" in message or "the next generation is 4, not 5" in message
        return "entry 4 on chain is not confirmed yet" in message
    first.eventually("it has read the head", has_seen_it)
    assert (state(first).newest_generation, state(first).entry_count) == (1, 3)
    chain.thaw()
    await_rotation(cluster.nodes, generation=4, missing=None, pending=None)

    chain.freeze()
    chain.reorganise(chain.block()[0] - block + 1)
    chain.thaw()
    await_rotation(cluster.nodes, generation=4, entries=3, detached=4)
    assert "nova_kms_rotation_detached_generation 4\n" in first.metrics()
    assert "nova_kms_rotation_off_chain_generation 4\n" in first.metrics()
    append(chain, entry)
    await_rotation(cluster.nodes, generation=4, entries=4, detached=None)
    assert "nova_kms_rotation_off_chain_generation 0\n" in first.metrics()


def test_a_joiner_serves_with_all_generations(cluster: Cluster) -> None:
    """Also when the chain ends in a wrong entry that nobody has skipped."""
    used = [held.entry for held in state(cluster.nodes[0]).held]
    assert [entry.generation for entry in used] == [1, 4]
    cluster.chain.append_generation(5, keccak256(b"wrong"), used[-1].hash, bytes(32))
    await_rotation(cluster.nodes, missing=5)
    joiner = add_node(cluster)
    joiner.await_ready()
    now = state(joiner)
    assert [held.entry for held in now.held if held.is_used] == used and now.skipped == [2, 3]
    log = joiner.output()
    assert log.index("rotation.fetched generation=4") < log.index("node.serving")
    with joiner.connect_known(cluster.caller) as kms:
        assert kms.call("Get", key=b"after").value == b"v"
        keys = [kms.call("Derive", path=b"p", generation=number).key for number in (0, 1, 4)]
    with cluster.nodes[0].connect_known(cluster.caller) as kms:
        assert [kms.call("Derive", path=b"p", generation=number).key for number in (0, 1, 4)] == keys
    assert len(set(keys)) == 3
    remove_node(cluster, joiner)


def test_a_wrong_contract_keeps_a_node_out_of_service(cluster: Cluster) -> None:
    chain = cluster.chain
    other = chain.create("KMSGenerations", chain.create("KMSRegistry", chain.apps))
    wrong = {"there is no contract at its address": "0x" + "77" * 20, "it belongs to KMSRegistry": other}
    nodes = [add_node(cluster, KMS_GENERATIONS_ADDRESS=address) for address in wrong.values()]
    for node, (message, address) in zip(nodes, wrong.items()):
        assert f"KMSGenerations {address} cannot be read" in node.await_reason(message)
        assert "nova_kms_rotation_contract_unreadable 1\n" in node.metrics()
        assert not state(node).master_secret_hash


# --- version 2, owned by a multisig -----------------------------------------------------------------

@pytest.fixture(scope="module")
def upgraded() -> Iterator[tuple[LiveNode, Multisig]]:
    with contextlib.closing(Chain()) as chain:
        chain.begin_enroll(2)
        chain.begin(chain.apps, "revokeVersion(uint256,uint256)", KMS_APP, 1)
        chain.deploy_generations()
        multisig = Multisig(chain)
        with contextlib.closing(LiveNode(chain, Odyn(2), {})) as node:
            chain.fund(node.odyn.wallet)
            node.register(version=2)
            node.await_ready()
            yield node, multisig


def test_a_revocation_that_is_undone_prevents_a_rotation(upgraded: tuple[LiveNode, Multisig]) -> None:
    node, chain = upgraded[0], upgraded[0].chain
    node.eventually("nothing is in the way", lambda: state(node).obstacle == "")
    chain.run(chain.apps, "deprecateVersion(uint256,uint256)", KMS_APP, 1)
    node.eventually("it explains", lambda: "version 1 of the KMS app is not" in state(node).obstacle)
    chain.run(chain.apps, "revokeVersion(uint256,uint256)", KMS_APP, 1)
    node.eventually("nothing is in the way", lambda: state(node).obstacle == "")


def test_a_rotation_is_approved_on_chain(upgraded: tuple[LiveNode, Multisig]) -> None:
    node, multisig = upgraded
    until = int(time.time()) + 600
    text = f"NovaKMS:Rotate:v1:{CHAIN_ID}:{node.chain.kms}:generation=1:{until}"
    node.chain.approve(multisig.address, text, multisig.sign(text))
    with fails(PERMISSION_DENIED, "has not approved this text on chain"):
        call(node, "PrepareRotation", generation=1, **{"pass": {"until": until + 1}})

    def attempt() -> Any:
        with contextlib.suppress(CallError):  # Until the node has read the approval's block.
            return call(node, "PrepareRotation", generation=1, **{"pass": {"until": until}})
    assert node.eventually("it is prepared", attempt).pending.generation.entry.generation == 1
