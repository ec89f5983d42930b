# SPDX-License-Identifier: Apache-2.0
"""With approval on, a backup of a retired generation restores only after custodians have accepted
its hash. The tests with a cluster share it, and run in order."""
from __future__ import annotations

import hashlib
import json
import pathlib
import subprocess
import time
from collections.abc import Iterator
from typing import Any

import pytest

import harness
import scenario
from approvals import Custodians, call, ctl
from cluster import QUORUM, Cluster
from devnet_chain import KMS_APP_ID
from devnet_custody import other_host
from harness import ALREADY_EXISTS, INVALID_ARGUMENT, PERMISSION_DENIED, eventually, fails
from test_approval import World, approval_pb, rotate
from test_restore import FRAME_BYTES, flip, split

pytestmark = pytest.mark.quiet
Done = subprocess.CompletedProcess[str]
VECTORS = harness.ROOT / "tests/vectors"


def hash_of(file: pathlib.Path, *options: str) -> str:
    return scenario.ctl("backup", "--hash", file, *options).stdout.strip()


def documented_hash(data: bytes) -> str:
    """As docs/reference/recovery-formats.md defines it."""
    header, *chunks, end = split(data)
    items = [header, end[4:]]
    for chunk in reversed(chunks):
        items += [chunk[4:FRAME_BYTES], chunk[FRAME_BYTES:]]
    state = hashlib.sha256(b"nova-kms:backup-hash:1").digest()
    for item in items:
        framed = len(item).to_bytes(8, "big") + hashlib.sha256(item).digest()
        state = hashlib.sha256(state + framed).digest()
    return "0x" + state.hex()


@pytest.mark.parametrize("name", ["backup-1", "03c4a16/kms.backup", "0ad05b44/g0.backup",
                                  "0ad05b44/g1.backup"])
def test_released_files_have_a_hash(name: str, tmp_path: pathlib.Path) -> None:
    file, changed = VECTORS / name, tmp_path / "changed"
    data = file.read_bytes()
    assert hash_of(file) == hash_of(file, "--salvage") == documented_hash(data)
    changed.write_bytes(flip(data, len(data) - FRAME_BYTES - 20))  # In a body, and in no tag.
    assert hash_of(changed) == documented_hash(changed.read_bytes()) != hash_of(file)
    changed.write_bytes(data[:-1])
    scenario.ctl("backup", "--hash", changed, code=1)


class Site(World):
    """One node that has taken the backup `old`, has rotated, and has taken the backup `new`."""

    def __init__(self, cluster: Cluster, custodians: Custodians) -> None:
        super().__init__(cluster, custodians)
        self.dir = custodians.directory
        self.owner = "--identity", str(cluster.net.dir / "owner.key")
        self.app = "--app-id", str(cluster.net.state["sample_app"]["app_id"])
        for i in range(4):  # Several chunks.
            self.put(b"bulk-%d" % i, bytes(30000))
        self.put(b"kept", b"old")
        taken = self.run(1, "backup", self.dir / "old", "--json", *self.owner)
        self.old = json.loads(taken.stdout)["hash"]
        self.leaked = rotate(self, self.dir, revoked=())
        self.put(b"kept", b"new")
        self.new_output = self.run(1, "backup", self.dir / "new", *self.owner).stdout

    def put(self, key: bytes, value: bytes) -> None:
        self.cluster.ask(1, lambda conn: conn.call("Put", key=key, value=value, durability=QUORUM))

    def run(self, number: int, *words: object, code: int = 0) -> Done:
        node = self.cluster.node(number)
        done = ctl({**node, "url": node["listen"]}, *map(str, words))
        assert done.returncode == code, done.stderr
        return done

    def accept(self, number: int, custodian: int, backup: str, *options: str, code: int = 0) -> Done:
        return self.run(number, "approve", "--backup", backup, "--yes", "--identity",
                        self.custodians.key(custodian), *options, code=code)

    def restore(self, number: int, name: str, *options: object, code: int = 0) -> Done:
        return self.run(number, "restore", self.dir / name, *options, "--yes", *self.owner, code=code)

    def assert_refused(self, number: int, name: str, *options: object, count: int, backup: str) -> None:
        said = self.restore(number, name, *options, code=1).stderr
        assert "is retired: 2 custodians must run `novakmsctl approve --backup HASH`" in said, said
        assert "%d accepted %s" % (count, backup) in said and "Each node counts" in said, said


@pytest.fixture(scope="module", name="site")
def make_site(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Site]:
    custodians = Custodians(tmp_path_factory.mktemp("custodians"))
    with Cluster(1, {"RECOVERY_CUSTODIANS": str(custodians.file), "START_WAIT_SECONDS": "2"},
                 direct=True, generations=True) as cluster:
        cluster.await_voters()
        yield Site(cluster, custodians)


def test_the_newest_generation_needs_nobody(site: Site) -> None:
    assert "hash %s\n" % hash_of(site.dir / "new") in site.new_output
    site.put(b"kept", b"mistake")
    assert "custodians" not in site.restore(1, "new", "kept", *site.app).stderr
    assert site.cluster.value(1, b"kept") == b"new"


def test_a_response_counts_once_and_only_for_its_kind(site: Site) -> None:
    subject, until = bytes([7]) * 32, int(time.time()) + 600
    code = site.decision(1, subject, until)
    backup = approval_pb.ApprovalDecision(recipient=code.recipient, backup_hash=subject,
                                          until_unix_s=until)
    for asked, relayed in (code, backup), (backup, code):
        with fails(PERMISSION_DENIED):
            site.submit(1, **{**site.respond(1, 1, asked), "decision": relayed})
    challenge = call(site.cluster, 1, "ApprovalService/GetApprovalChallenge", decision=backup).challenge
    line = site.custodians.decrypt(1, challenge)[:-32].decode()
    assert line.startswith("NovaKMS:AcceptBackup:v1:")
    assert line.endswith(":secret=0x%s:backup=0x%s:%d\n" % (site.hash.hex(), subject.hex(), until))
    response = site.respond(1, 1, backup)
    assert site.submit(1, **response).approval.backup_hash == subject
    with fails(ALREADY_EXISTS):
        site.submit(1, **response)
    assert site.approvals(1) == {}
    code.backup_hash, backup.until_unix_s = subject, 0
    for decision, text in (code, "with a measurement"), (backup, "cannot be withdrawn"):
        with fails(INVALID_ARGUMENT, text):
            site.respond(1, 1, decision)
    assert "cannot be withdrawn" in site.accept(1, 1, site.old, "--withdraw", code=2).stderr


def test_a_selective_restore_needs_a_threshold(site: Site) -> None:
    selection = "kept", *site.app
    assert site.old == hash_of(site.dir / "old")
    assert "only after 2 custodians" in site.run(1, "restore", site.dir / "old", *selection).stderr
    for custodian in 2, 3:
        site.approve(custodian, site.old)  # As code.
    site.assert_refused(1, "old", *selection, count=0, backup=site.old)
    for _ in range(2):
        done = site.accept(1, 1, site.old)
        assert "1 of the 2 required custodians" in done.stdout and "before the rotation" in done.stderr
    site.accept(1, 3, site.old, "--ttl", "8s")
    eventually("an acceptance expires", lambda: all(len(a.custodians) == 1 for a in call(
        site.cluster, 1, "ApprovalService/ListApprovals", backups=True).approvals), every_s=0.3)
    site.assert_refused(1, "old", *selection, count=1, backup=site.old)
    assert site.cluster.value(1, b"kept") == b"new"
    accepted = json.loads(site.accept(1, 2, site.old, "--json").stdout)
    assert accepted["backup_hash"] == site.old and accepted["approved_until"]
    assert "custodians" not in site.restore(1, "old", *selection).stderr
    assert site.cluster.value(1, b"kept") == b"old"
    eventually("the acceptances are audited", lambda: site.run(1, "audit", *site.owner).stdout.count(
        "backup.accepted") == 5, every_s=0.3)


def test_a_salvage_cannot_alter_an_accepted_file(site: Site) -> None:
    options = "kept", *site.app, "--salvage"
    header, first, *rest = split((site.dir / "old").read_bytes())
    for parts in [header, *rest], [header, flip(first, FRAME_BYTES + 30), *rest]:
        (site.dir / "altered").write_bytes(b"".join(parts))
        site.assert_refused(1, "altered", *options, count=0,
                            backup=hash_of(site.dir / "altered", "--salvage"))
    site.restore(1, "old", *options)


def add_joiner_without_data(cluster: Cluster) -> int:
    """The host cuts the connection between the secret and the records."""
    pin = call(cluster, 1, "RotationService/GetRotation").held[0].entry.hash
    for _ in range(12):
        node = cluster.net.add_nodes(settings={"PINNED_GENERATION_HASH": "0x" + pin.hex()})[0]
        eventually("it has generation 1", lambda n=node: "rotation.fetched" in cluster.log(n),
                   every_s=0.002)
        cluster.order(node["number"], "cut")
        cluster.await_ready(node["number"])
        if call(cluster, node["number"], "RecoveryService/GetRecovery").is_data_held:
            return int(node["number"])
        cluster.net.remove_node(node)
        cluster.await_voters()
    raise AssertionError("the joiner always got the data")


def test_a_forged_file_on_a_joiner_replaces_no_key(site: Site) -> None:
    cluster = site.cluster

    def wallet(conn: Any) -> tuple[int, Any]:
        key = conn.call("KeyService/GetPublicKey", name="wallet", version=1)
        return key.generation, key.address

    cluster.ask(1, lambda conn: conn.call("KeyService/CreateKey", name="wallet", type=2))
    before = cluster.ask(1, wallet)
    outside = harness.Node(site.dir / "dev", {"MASTER_SECRET_HEX": site.leaked.hex()})
    try:
        pem = harness.Wallet((outside.dir / "app.key").read_text()).pem()
        with harness.Conn(outside.rpc, pem=pem) as conn:
            conn.call("KeyService/CreateKey", name="wallet", type=2)
            assert wallet(conn) != before
        done = ctl({"url": outside.info["rpc"], "wallet": outside.wallet}, "backup",
                   str(site.dir / "forged"), "--identity", str(outside.dir / "node.key"))
        assert done.returncode == 0, done.stderr
    finally:
        outside.stop()
    joiner = add_joiner_without_data(cluster)
    for custodian in 1, 2:  # Neither needs a quorum, and neither helps another file.
        site.accept(joiner, custodian, site.old)
    for options in (), ("--salvage",):
        site.assert_refused(joiner, "forged", *options, count=0, backup=hash_of(site.dir / "forged"))
    cluster.order(joiner, "heal")
    eventually("the joiner has the data", lambda: not call(
        cluster, joiner, "RecoveryService/GetRecovery").is_data_held, every_s=0.2)
    assert cluster.ask(1, wallet) == cluster.ask(joiner, wallet) == before


def test_an_acceptance_goes_to_every_node(site: Site) -> None:
    cluster, backup = site.cluster, "0x" + "ab" * 32
    site.accept(1, 1, backup)
    done = scenario.ctl(
        "approve", "--backup", backup, "--yes", "--identity", site.custodians.key(2),
        "--rpc-url", cluster.net.state["rpc_url"], "--registry",
        cluster.net.state["nova_app_registry"], "--kms-app-id", KMS_APP_ID,
        code=None)
    assert "1 of the 2 required" in done.stdout, done.stderr  # The lowest count.
    lists = [call(cluster, n, "ApprovalService/ListApprovals", backups=True) for n in cluster.numbers]
    assert [len(approval.custodians) for listed in lists for approval in listed.approvals
            if approval.backup_hash.hex() == backup[2:]] == [2, 1]


def test_a_full_restore_after_a_recovery_needs_a_threshold(site: Site) -> None:
    cluster, net = site.cluster, site.cluster.net
    for custodian in 1, 2:
        site.run(1, "recovery", "fetch", "--identity", site.custodians.key(custodian), "--out",
                 site.dir / ("now-%d" % custodian))
    for number in cluster.numbers:
        cluster.kill(number)
    former = cluster.numbers
    node = net.add_nodes(start=False)[0]
    for number in former:
        net.remove_node(cluster.node(number))
    net.start(node)
    net.await_node(node, harness.DEADLINE_S, may_need_shares=True)
    for custodian in 1, 2:
        share, = (site.dir / ("now-%d" % custodian)).glob("*.age")
        done = scenario.ctl(
            "recovery", "give", share, "--yes", "--identity", site.custodians.key(custodian),
            "--chain-rpc", net.state["rpc_url"], "--chain-rpc",
            other_host(net.state["rpc_url"]),
            code=None)
        assert done.returncode == 0, done.stderr
    number = node["number"]
    cluster.await_ready(number)
    site.accept(number, 3, site.old)
    site.assert_refused(number, "old", count=1, backup=site.old)
    series = site.restore(number, "new", site.dir / "old", code=1)
    assert "1 accepted " + site.old in series.stderr
    assert call(cluster, number, "RecoveryService/GetRecovery").is_data_held
    site.accept(number, 1, site.old)
    site.restore(number, "new", site.dir / "old")
    assert cluster.value(number, b"kept") == b"new"


def test_a_skipped_entry_leaves_the_decision_to_the_custodians(site: Site) -> None:
    cluster, (number,) = site.cluster, site.cluster.numbers
    cluster.await_voters()
    newest = call(cluster, number, "RotationService/GetRotation").held[0].entry.hash
    cluster.net.append_generation(2, "0x" + "12" * 32, "0x" + newest.hex(), "0x" + "34" * 32)
    eventually("the entry is read", lambda: cluster.page(number)["rotation"]["missing"] == 2,
               every_s=0.2)
    site.run(number, "rotate", "--skip", 2, "--yes", *site.owner)
    cluster.await_ready(number)
    assert "may be retired" in site.restore(number, "new", "kept", *site.app, code=1).stderr
    for custodian in 1, 2:
        site.accept(number, custodian, hash_of(site.dir / "new"))
    site.restore(number, "new", "kept", *site.app)
