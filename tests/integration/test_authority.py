# SPDX-License-Identifier: Apache-2.0
"""An attacker with the registry, KMSRegistry's owner, the hosts and every retired generation. The tests
with `world` are one story on one cluster with approval on."""
import contextlib
import hashlib
import hmac
import json
import os
import pathlib
import struct
import subprocess
import threading
from collections.abc import Iterator
from typing import Any

import pytest

import child_keys
from approvals import Custodians, Intruder, call, ctl
from chain import Helios
from cluster import Cluster
from devnet_base import http, listens
from devnet_chain import KMS_APP_ID
from harness import FAILED_PRECONDITION, INVALID_ARGUMENT, CallError, eventually, fails
from test_approval import World, await_refusal, rotate, set_hash
from test_kdf import hkdf
from users import User
from wallets import keccak256

WITHDRAWN = 2  # An enrolled version.


class Rotated(World):
    """Generation 1 is the newest, and `leaked` is generation 0."""

    def __init__(self, cluster: Cluster, custodians: Custodians) -> None:
        super().__init__(cluster, custodians)
        self.leaked = rotate(self, custodians.directory, revoked=())
        self.newest: bytes = self.state().held[0].entry.hash

    def state(self) -> Any:
        return call(self.cluster, 1, "RotationService/GetRotation")

    def text(self, secret: bytes, generation: int, number: int) -> str:
        """Returns the text of a share that equals its secret. It has no lineage and no tag."""
        net, digest = self.cluster.net.state, hashlib.sha256(secret).hexdigest()
        return (f"chain: 84532\nKMSRegistry: {net['kms_registry']}\n"
                f"secret-keccak256: {self.hash.hex()}\nKMSGenerations: {net['kms_generations']}\n"
                f"generation: {generation}\ngeneration-keccak256: {keccak256(secret).hex()}\n"
                f"number: {number}\nneeded: 2\ncount: 2\n"
                f"generation-share-1-sha256: {digest}\ngeneration-share-2-sha256: {digest}\n")


@pytest.fixture(scope="module", name="world")
def make_world(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Rotated]:
    custodians = Custodians(tmp_path_factory.mktemp("custodians"))
    with Cluster(3, {"RECOVERY_CUSTODIANS": str(custodians.file), "START_WAIT_SECONDS": "5"},
                 direct=True, generations=True) as cluster:
        cluster.await_voters()
        yield Rotated(cluster, custodians)


@contextlib.contextmanager
def foreign_secret(cluster: Cluster) -> Iterator[Intruder]:
    """A listed instance without an enclave, which offers a secret of its own."""
    supplier, secret = Intruder(cluster, 1), os.urandom(32)
    supplier.hash = keccak256(secret)
    supplier.offer(secret)
    try:
        yield supplier
    finally:
        supplier.leave()


def test_whoever_supplies_generation_0_chooses_no_voters(world: Rotated) -> None:
    """Node 1 is isolated, and misses a disable and a withdrawal. They stay missed for the next test."""
    cluster, net = world.cluster, world.cluster.net
    net.enroll_version(KMS_APP_ID)
    code = world.measurement(WITHDRAWN)
    for custodian in 1, 2:
        world.approve(custodian, code)
    assert world.approvals(1) == {code: [1, 2]}
    cluster.ask(1, lambda conn: conn.call("KeyService/CreateKey", name="wallet", type=2))
    cluster.order(1, "cut")
    for custodian in 1, 2:
        assert world.approve(custodian, code, "--withdraw", node=2)["approved_until"] is None
    cluster.ask(2, lambda conn: conn.call("KeyService/DisableKey", name="wallet", version=1))
    for number in 2, 3:
        cluster.order(number, "cut")

    voter = bytes.fromhex(cluster.node(1)["wallet"][2:]) + call(
        cluster, 1, "NodeService/GetStatus").writers[0]
    with world.intruder(1, has_enclave=False) as giver:
        plain_state, is_offered = giver.state, threading.Event()

        def state() -> Any:
            said = plain_state()
            said.council.number, said.council.seats = 1000, voter
            return said

        setattr(giver, "state", state)
        giver.lie = lambda *asked: is_offered.wait(30) and giver.lie(*asked)  # It may be asked early.
        joiner = net.add_nodes(settings={"PINNED_GENERATION_HASH": "0x" + world.newest.hex()})[0]
        eventually("the joiner listens", lambda: listens(joiner["listen"]))  # Its pages come earlier.
        giver.offer(world.leaked)
        is_offered.set()
        eventually("it has generation 0", lambda: "secret.fetched" in cluster.log(joiner), every_s=0.2)
    cluster.order(1, "heal")
    eventually("the joiner has node 1's records", lambda: cluster.page(
        joiner["number"])["data_store"]["total_keys"], every_s=0.2)
    assert [cluster.page(n)["cluster"]["seats"] for n in (1, joiner["number"])] == [3, 3]
    with pytest.raises(CallError), cluster.connect_known(1) as conn:
        conn.call("KeyService/Sign", name="wallet", version=1, input=bytes(32))
    with world.intruder(WITHDRAWN) as withdrawn:
        await_refusal(withdrawn, 1, world.newest, "cannot confirm an approval")
    net.remove_node(joiner)


def test_a_round_trip_of_the_hash_revives_no_approval(world: Rotated) -> None:
    cluster = world.cluster
    with foreign_secret(cluster) as supplier:
        set_hash(cluster, supplier.node["wallet"], supplier.hash)
        eventually("node 1 leaves service", lambda: "a node keeps its secret" in (
            cluster.net.unready(cluster.node(1)) or ""), every_s=0.2)
        for number in 2, 3:
            cluster.net.remove_node(cluster.node(number))
        set_hash(cluster, supplier.node["wallet"], world.hash)
    cluster.await_voters(1)
    with world.intruder(WITHDRAWN) as withdrawn:
        await_refusal(withdrawn, 1, world.newest, "waiting for 2 custodians")


def test_no_ciphertext_selects_a_skipped_generation(world: Rotated, tmp_path: pathlib.Path) -> None:
    """The cluster has lost a majority, so a ciphertext may name a version that the record lacks."""
    cluster, net, secret = world.cluster, world.cluster.net, os.urandom(32)
    cluster.ask(1, lambda conn: conn.call("KeyService/CreateKey", name="cards", type=1, generation=1))

    def command(*words: str) -> Any:
        return json.loads(ctl(cluster.node(1), "rotate", "--json", "--yes", "--identity",
                              str(net.dir / "owner.key"), *words).stdout or "{}")

    stream = hkdf(secret, b"nova-kms:generation:1", struct.pack(">I", 2) + world.hash, 32)
    net.append_generation(2, *("0x" + word.hex() for word in (
        keccak256(secret), world.hash, bytes(a ^ b for a, b in zip(world.leaked, stream)))))
    net.platform("revokeVersion(uint256,uint256)", KMS_APP_ID, WITHDRAWN)
    eventually("the entry is read", lambda: world.state().entry_count == 2, every_s=0.2)
    command("--skip", "2")
    eventually("the rotation starts", lambda: command().get("pending"), every_s=0.3)
    for number in 1, 2:
        assert ctl(cluster.node(1), "recovery", "fetch", "--identity", str(world.custodians.key(number)),
                   "--out", str(tmp_path / str(number))).returncode == 0
    entry = eventually("it is ready", lambda: command().get("transaction"), every_s=0.3)["entry"]
    net.append_generation(3, entry["hash"], entry["parent_hash"], entry["encrypted_parent"])
    eventually("the node switches", lambda: world.state().newest_generation == 3, every_s=0.2)

    def give(number: int, custodian: int = 0, confirmed: int = 3) -> None:
        text, nonce = world.text(secret, 2, number), b""
        if custodian:
            nonce = world.custodians.decrypt(custodian, call(
                cluster, 1, "RecoveryService/GetChallenge",
                recipient=world.custodians.recipients[custodian]).challenge)
        call(cluster, 1, "RecoveryService/GiveShare", share=secret, text=text, share_number=number,
             number=custodian, nonce=nonce, confirmed_generation=confirmed)

    give(1)
    for number, custodian in (2, 0), (1, 1):
        with fails(FAILED_PRECONDITION, "threshold of this build's custodians"):
            give(number, custodian)
    user, pinned = User(world, tmp_path / "user", 2), ("--measurement", world.measurement(1))
    user.shares.mkdir()
    subprocess.run(["age", "-r", world.custodians.recipients[2], "-o", user.shares / "share-2.age"],
                   input=secret, check=True)
    # A share without its text is offered only while an entry is missing.
    net.append_generation(4, *("0x" + word.hex() for word in (
        os.urandom(32), world.hash, os.urandom(32))))
    eventually("that entry is read", lambda: world.state().entry_count == 4, every_s=0.2)
    assert "add --confirm-generation" in user.give(*pinned, "--without-text", code=4).stderr
    command("--skip", "4")
    (user.shares / "share-2.txt").write_text(world.text(secret, 2, 2))
    for words in (), ("--switch-branch",), ("--confirm-generation", world.newest.hex()):
        assert "add --confirm-generation" in user.give(*pinned, *words, code=4).stderr
    with fails(FAILED_PRECONDITION, "either branch may be an attacker's"):
        give(2, custodian=2, confirmed=1)
    with fails(FAILED_PRECONDITION, "either branch may be an attacker's"):
        give(1, custodian=1, confirmed=0)  # The custodian's earlier confirmation still counts.
    assert world.state().detached_generation == 0
    user.give(*pinned, "--confirm-generation", entry["hash"])
    assert world.state().detached_generation == 2
    assert command()["pending"], "a detached generation must not prevent a rotation"

    info = struct.pack(">I5sIIBIB", 5, b"cards", 10, 2, 1, 2, 0)
    forged = child_keys.encrypt({
        "private_key": hkdf(secret, b"nova-kms:keys:app:1001", info, 32).hex(), "generation": 2,
        "version": 2, "app_id": 1001, "name": "cards", "plaintext": b"forged".hex(),
        "associated_data": ""}, bytes(24))

    def decrypt(name: str) -> Any:
        return cluster.ask(1, lambda conn: conn.call("KeyService/Decrypt", name=name, ciphertext=forged))

    with fails(INVALID_ARGUMENT, "NAME@GENERATION"):
        decrypt("cards")
    assert decrypt("cards@2").plaintext == b"forged"


def test_a_share_of_a_higher_generation_on_another_branch_needs_a_confirmation(
        world: Rotated, tmp_path: pathlib.Path) -> None:
    """The node uses generation 3, and has skipped 4. It misses 5, but reports only 6, a child of 3."""
    net, user = world.cluster.net, User(world, tmp_path, 2)
    user.shares.mkdir()
    newest = call(world.cluster, 1, "RecoveryService/GetRecovery").generations.newest_hash
    secret = os.urandom(32)
    for number, parent in (5, world.hash), (6, newest):
        net.append_generation(number, *("0x" + word.hex() for word in (
            os.urandom(32), parent, os.urandom(32))))
    eventually("the entries are read", lambda: world.state().entry_count == 6, every_s=0.2)
    subprocess.run(["age", "-r", world.custodians.recipients[2], "-o", user.shares / "share-2.age"],
                   input=secret, check=True)

    def give(generation: int, parent: bytes, *words: str, has_tag: bool = True, code: int = 0) -> str:
        lineage = {generation: parent} | ({3: world.newest, 1: world.hash} if parent == newest else {})
        text = world.text(secret, generation, 2) + "".join(
            f"parent-of-{child}: {older.hex()} {'0' * 64}\n" for child, older in lineage.items())
        tag = hmac.new(secret, f"nova-kms:share-text:1\n{text}".encode(), "sha256").hexdigest()
        (user.shares / "share-2.txt").write_text(f"{text}text-tag: {tag}\n" if has_tag else text)
        done = user.give("--measurement", world.measurement(1), *words, code=code)
        return done.stderr if code else done.stdout

    for generation in 4, 5, 7:  # The last was prepared, and never appended.
        assert "add --confirm-generation" in give(generation, world.hash, code=4)
    assert "add --confirm-generation" in give(4, newest, has_tag=False, code=4)
    assert "1 of 2 given" in give(4, world.hash, "--confirm-generation", newest.hex())
    assert "1 of 2 given" in give(6, newest)


@pytest.mark.quiet
def test_a_node_that_is_kept_in_the_past_uses_no_approval(tmp_path: pathlib.Path) -> None:
    """First its clock and its blocks agree, and only the hypervisor's clock is later. Then its light
    client shows a rotation, but not the older state that would confirm it."""
    settings = {"RECOVERY_CUSTODIANS": str(Custodians(tmp_path).file), "HASH_CONFIRMATIONS": "200",
                "REGISTRY_CACHE_TTL_SECONDS": "10"}
    with (Cluster(0, settings, direct=True, generations=True) as cluster,
          contextlib.closing(Helios(cluster.net.state["rpc_url"])) as helios):
        helios.await_head()
        cluster.net.add_nodes(settings={"HELIOS_RPC_URL": helios.url})

        def is_ready() -> bool:
            cluster.net.chain.rpc("anvil_mine", 200, 0)
            return bool(cluster.serves(1))

        eventually("the node serves", is_ready, every_s=1)

        def refusal() -> str:
            try:
                call(cluster, 1, "ApprovalService/ListApprovals")
            except CallError as error:
                return str(error.message)
            return ""

        def set_fault(name: str) -> None:
            assert http(cluster.node(1)["odyn_url"] + "/_sim/attestation", {"fault": name})[0] == 200

        eventually("approvals count", lambda: not refusal(), every_s=0.2)
        set_fault("later")
        eventually("they do not", lambda: "generation 0 is the newest" in refusal(), every_s=0.2)
        assert "older than an attestation document" in cluster.log(cluster.node(1))
        set_fault("none")
        eventually("they count again", lambda: not refusal(), every_s=0.2)

        helios.set(state_blocks=100)
        root = call(cluster, 1, "NodeService/GetStatus").master_secret_hash
        cluster.net.append_generation(1, *("0x" + word.hex() for word in (
            os.urandom(32), root, os.urandom(32))))
        eventually("they stop again", lambda: "generation 0 is the newest" in refusal(), every_s=0.2)
        assert call(cluster, 1, "RotationService/GetRotation").entry_count == 0  # None is confirmed.
        assert "not known whether the newest entry is confirmed" in cluster.log(cluster.node(1))


def test_without_approval_a_round_trip_reuses_no_version(tmp_path: pathlib.Path) -> None:
    custodians = Custodians(tmp_path)
    with Cluster(3, {"RECOVERY_CUSTODIANS": str(custodians.without_approval)}, direct=True,
                 generations=True) as cluster:
        cluster.await_voters()
        world = World(cluster, custodians)

        def rotate_key(conn: Any) -> None:
            conn.call("KeyService/RotateKey", name="wallet", from_version=1)

        def switch_to(sender: str, wanted: bytes) -> None:
            set_hash(cluster, sender, wanted)
            eventually("node 1 switches", lambda: call(
                cluster, 1, "NodeService/GetStatus").master_secret_hash == wanted, every_s=0.2)

        cluster.ask(1, lambda conn: conn.call("KeyService/CreateKey", name="wallet", type=2))
        with foreign_secret(cluster) as supplier:
            cluster.order(1, "cut")
            cluster.ask(2, rotate_key)
            for number in 2, 3:
                cluster.kill(number)
            cluster.order(1, "heal")
            switch_to(supplier.node["wallet"], supplier.hash)
            for number in 2, 3:
                cluster.net.remove_node(cluster.node(number))
            switch_to(supplier.node["wallet"], world.hash)
        cluster.await_voters(1)
        rotate(world, tmp_path, revoked=())
        with fails(INVALID_ARGUMENT, "confirm_reuse"):
            cluster.ask(1, rotate_key)
