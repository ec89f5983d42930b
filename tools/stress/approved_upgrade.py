# SPDX-License-Identifier: Apache-2.0
"""The phase of rolling-upgrade in which the old cluster has required approval from its first start.

The old release rotates its secret and gets a detached generation, and its own novakmsctl writes the
shares and a backup. Custodians then approve this checkout, which replaces the nodes under load. Finally
every node is lost, and the old release's files recover the cluster."""
from __future__ import annotations

import contextlib
import hashlib
import json
import os
import pathlib
import struct
import subprocess
import tempfile
import threading
from collections.abc import Iterator
from typing import Any

import cluster as checks
import harness
from approvals import Custodians, call
from devnet_base import Failure
from devnet_chain import CHAIN_ID, KMS_APP_ID
from harness import eventually
from test_approval import World
from test_kdf import hkdf
from users import User
from wallets import keccak256

DETACHED, NEWEST = 1, 2  # Both generations are children of generation 0.
NEW_VERSION = 2
WRITES = 20  # That must be acknowledged in each state of the cluster.
SIGNING = "KEY_TYPE_SECP256K1"
DIGEST = bytes(range(32))


class Site(World):
    """The cluster, its operator, and two custodians."""

    def __init__(self, cluster: checks.Cluster, custodians: Custodians, old_ctl: pathlib.Path) -> None:
        super().__init__(cluster, custodians)
        self.old_ctl = old_ctl
        self.operator = User(self, custodians.directory / "operator")
        self.people = [User(self, custodians.directory / str(number), number) for number in (1, 2)]
        self.skipped = os.urandom(32)  # The secret of the generation that becomes detached.
        self.owner = "--identity", str(cluster.net.dir / "owner.key")
        self.signers: dict[str, bytes] = {}  # Each signing key's name, with its signature of DIGEST.
        self.ciphertexts: list[bytes] = []  # Of the disabled version, and of the enabled version.

    def run_old(self, user: User, *words: object, check: bool = True) -> str:
        done = subprocess.run([self.old_ctl, *map(str, words)], env=user.env, cwd=user.home, text=True,
                              capture_output=True, check=False, stdin=subprocess.DEVNULL,
                              timeout=harness.DEADLINE_S, start_new_session=True)
        assert done.returncode == 0 or not check, done
        return done.stdout

    def fetch_old_shares(self) -> None:
        for user in self.people:
            self.run_old(user, "recovery", "fetch", *user.key, "--out", "shares", "--measurement",
                         self.measurement(1))

    def key_call(self, number: int, method: str, name: str, **fields: Any) -> Any:
        return self.cluster.ask(
            number, lambda conn: conn.call("KeyService/" + method, name=name, **fields))

    def create_signer(self, name: str, generation: int) -> None:
        self.key_call(1, "CreateKey", name, type=SIGNING, generation=generation)
        self.signers[name] = self.key_call(1, "Sign", name, version=1, input=DIGEST).signature

    def await_generations(self, field: str, value: int) -> None:
        eventually("every node has %s %d" % (field, value), lambda: all(
            getattr(call(self.cluster, number, "RotationService/GetRotation"), field) == value
            for number in self.cluster.numbers), every_s=0.2)

    def check_keys(self, number: int) -> None:
        for name, signature in self.signers.items():
            signed = self.key_call(number, "Sign", name, version=1, input=DIGEST)
            assert signed.signature == signature, "node-%d has another key %r" % (number, name)
        disabled, enabled = self.ciphertexts
        assert self.key_call(number, "Decrypt", "cards", ciphertext=enabled).plaintext == b"second"
        with harness.fails(harness.FAILED_PRECONDITION, "disabled"):
            self.key_call(number, "Decrypt", "cards", ciphertext=disabled)


def fill_generation_0(site: Site) -> bytes:
    """Creates keys, shares and a backup. Returns the secret, as the shares yield it."""
    site.create_signer("first", 0)
    site.key_call(1, "CreateKey", "cards", type="KEY_TYPE_XAES_256_GCM")
    site.ciphertexts.append(site.key_call(1, "Encrypt", "cards", plaintext=b"first").ciphertext)
    site.key_call(1, "RotateKey", "cards", from_version=1)
    site.key_call(1, "DisableKey", "cards", version=1)
    site.ciphertexts.append(site.key_call(1, "Encrypt", "cards", plaintext=b"second").ciphertext)
    site.run_old(site.operator, "backup", "retired.backup", *site.owner)
    site.fetch_old_shares()
    directory = site.custodians.directory
    for user in site.people:
        (directory / ("share.%03d" % user.number)).write_bytes(
            site.custodians.decrypt(user.number, user.share().read_bytes()))
    subprocess.run(["gfcombine", "-o", "secret", "share.001", "share.002"], cwd=directory, check=True)
    return (directory / "secret").read_bytes()


def rotate_past(site: Site, parent: bytes) -> None:
    """Appends an entry for a secret that no node has. The owner skips it, and rotates."""
    def rotate(*words: object) -> Any:
        return json.loads(site.run_old(site.operator, "rotate", "--json", "--yes", *site.owner, *words,
                                       check=False) or "{}")

    net, secret = site.cluster.net, site.skipped
    stream = hkdf(secret, b"nova-kms:generation:1", struct.pack(">I", DETACHED) + site.hash, 32)
    net.append_generation(DETACHED, *("0x" + word.hex() for word in (
        keccak256(secret), site.hash, bytes(a ^ b for a, b in zip(parent, stream)))))
    site.await_generations("entry_count", DETACHED)
    rotate("--skip", DETACHED)
    eventually("the rotation starts", lambda: rotate().get("pending"), every_s=0.3)
    site.fetch_old_shares()
    entry = eventually("it is ready", lambda: rotate().get("transaction"), every_s=0.3)["entry"]
    net.append_generation(NEWEST, entry["hash"], entry["parent_hash"], entry["encrypted_parent"])
    site.await_generations("newest_generation", NEWEST)
    site.fetch_old_shares()


def submit_skipped(site: Site) -> None:
    """Each share is the secret itself, which is a valid sharing with a constant polynomial."""
    node, secret = site.cluster.numbers[0], site.skipped
    state, digest = site.cluster.net.state, hashlib.sha256(secret).hexdigest()
    for number in 1, 2:
        text = (f"chain: {CHAIN_ID}\nKMSRegistry: {state['kms_registry']}\n"
                f"secret-keccak256: {site.hash.hex()}\nKMSGenerations: {state['kms_generations']}\n"
                f"generation: {DETACHED}\ngeneration-keccak256: {keccak256(secret).hex()}\n"
                f"number: {number}\nneeded: 2\ncount: 2\n"
                f"generation-share-1-sha256: {digest}\ngeneration-share-2-sha256: {digest}\n")
        asked = call(site.cluster, node, "RecoveryService/GetChallenge",
                     recipient=site.custodians.recipients[number])
        call(site.cluster, node, "RecoveryService/GiveShare", share=secret, text=text, number=number,
             share_number=number, nonce=site.custodians.decrypt(number, asked.challenge),
             confirmed_generation=NEWEST)


@contextlib.contextmanager
def signing(site: Site) -> Iterator[None]:
    """Signs with every key in the background. Each time, some node must return the right signature."""
    done, faults = threading.Event(), []

    def sign(name: str) -> None:
        errors: list[Exception] = []
        for number in reversed(site.cluster.numbers):  # A node must be right as soon as it serves.
            try:
                with site.cluster.connect(number) as conn:
                    signed = conn.call("KeyService/Sign", name=name, version=1, input=DIGEST)
                assert signed.signature == site.signers[name], "node-%d has another key" % number
                return
            except harness.CallError as error:
                assert error.code == harness.UNAVAILABLE, "node-%d: %s" % (number, error)
                errors.append(error)
            except (OSError, harness.Closed, Failure) as error:
                errors.append(error)
        raise AssertionError("no node signs: %r" % errors)

    def work() -> None:
        while not done.wait(0.2):
            for name in site.signers:
                try:
                    sign(name)
                except Exception as error:  # The main thread reports it.
                    faults.append("%s: %r" % (name, error))

    thread = threading.Thread(target=work)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()
    assert not faults, faults[:5]


def upgrade(site: Site) -> None:
    """Replaces each old node, and then adds a node that no old node can have supplied."""
    cluster, net = site.cluster, site.cluster.net
    cluster.use_program(harness.program("nova-kms"))
    net.enroll_version(KMS_APP_ID)
    resets, old_nodes = cluster.resets(), cluster.numbers
    with checks.Load(cluster, must_read=True) as load, signing(site):
        for old in [*old_nodes, None]:
            new = net.add_nodes(version=NEW_VERSION)[0]["number"]
            if old == old_nodes[0]:
                eventually("the new code awaits approval", lambda n=new: "custodians to approve" in (
                    net.unready(cluster.node(n)) or ""), every_s=0.2)
                for user in site.people:
                    user.run("anchor", "add", site.measurement(1))
                    user.approve(site.measurement(NEW_VERSION))
            cluster.await_ready(new)
            cluster.await_voters()
            site.check_keys(new)
            load.await_acked(WRITES)
            if old:
                net.remove_node(cluster.node(old))
                cluster.await_voters()
        checks.check(cluster, load)
    assert cluster.resets() == resets
    site.await_generations("detached_generation", DETACHED)


def recover(site: Site) -> None:
    """After the loss of every node, uses the old release's shares and its backup of generation 0."""
    cluster, net, operator = site.cluster, site.cluster.net, site.operator
    lost = cluster.numbers
    for number in lost:
        cluster.kill(number)
    node, = net.add_nodes(start=False, version=NEW_VERSION)
    for number in lost:
        net.remove_node(cluster.node(number))
    net.start(node)
    net.await_node(node, harness.DEADLINE_S, may_need_shares=True)
    for user in site.people:
        user.give(generation=NEWEST)
    cluster.await_ready()
    submit_skipped(site)
    site.await_generations("detached_generation", DETACHED)
    restore = "restore", "retired.backup", "--yes", *site.owner
    assert "approve --backup" in operator.run(*restore, code=1).stderr
    digest = operator.run("backup", "--hash", "retired.backup").stdout.strip()
    for user in site.people:
        user.run("approve", "--backup", digest, "--yes", *user.key)
    operator.run(*restore)
    for name, generation in ("newest", NEWEST), ("detached", DETACHED):  # The backup lacks them.
        site.key_call(node["number"], "CreateKey", name, type=SIGNING, generation=generation)
    site.check_keys(node["number"])


def prepare(site: Site) -> None:
    site.cluster.await_voters()
    rotate_past(site, fill_generation_0(site))
    site.create_signer("newest", NEWEST)
    submit_skipped(site)
    site.await_generations("detached_generation", DETACHED)
    site.create_signer("detached", DETACHED)


def run(old_program: str) -> None:
    """The old release's novakmsctl must be built too."""
    old_ctl = pathlib.Path(old_program).resolve().with_name("novakmsctl")
    with tempfile.TemporaryDirectory() as directory:
        custodians = Custodians(pathlib.Path(directory))
        settings = {"RECOVERY_CUSTODIANS": str(custodians.file), "START_WAIT_SECONDS": "5"}
        with checks.Cluster(3, settings, direct=True, program=old_program, generations=True) as cluster:
            site = Site(cluster, custodians, old_ctl)
            prepare(site)
            upgrade(site)
            print("an upgrade with approval keeps every record and a detached generation", flush=True)
            recover(site)
            print("the old release's shares and retired backup recover the cluster", flush=True)
