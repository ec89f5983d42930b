# SPDX-License-Identifier: Apache-2.0
"""An attacker with the registry, KMSRegistry's owner, the hosts and every retired generation. The tests
with `world` are one story on one cluster with approval on."""
import contextlib
import hashlib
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
from cluster import Cluster
from devnet_base import http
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
        eventually("the joiner waits", lambda: net.page(joiner))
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

    def text_of(number: int) -> str:
        digest = hashlib.sha256(secret).hexdigest()
        return (f"chain: 84532\nKMSRegistry: {net.state['kms_registry']}\n"
                f"secret-keccak256: {world.hash.hex()}\nKMSGenerations: {net.state['kms_generations']}\n"
                f"generation: 2\ngeneration-keccak256: {keccak256(secret).hex()}\n"
                f"number: {number}\nneeded: 2\ncount: 2\n"
                f"generation-share-1-sha256: {digest}\ngeneration-share-2-sha256: {digest}\n")

    def give(number: int, custodian: int = 0, confirmed: int = 3) -> None:
        text, nonce = text_of(number), b""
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
    (user.shares / "share-2.txt").write_text(text_of(2))
    for words in (), ("--switch-branch",), ("--confirm-generation", world.newest.hex()):
        assert "add --confirm-generation" in user.give(*pinned, *words, code=4).stderr
    with fails(FAILED_PRECONDITION, "This node may be deceived"):
        give(2, custodian=2, confirmed=1)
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


def test_a_node_that_is_kept_in_the_past_uses_no_approval(tmp_path: pathlib.Path) -> None:
    """Its clock and its blocks agree, and only the hypervisor's clock is later."""
    settings = {"RECOVERY_CUSTODIANS": str(Custodians(tmp_path).file), "REGISTRY_CACHE_TTL_SECONDS": "5"}
    with Cluster(1, settings, direct=True, generations=True) as cluster:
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
