# SPDX-License-Identifier: Apache-2.0
"""After a rotation, an owner who knows generation 0 appends a second child of it. The tests are one
story on one cluster with approval on. NOVA_OLDER_NODE may name the nova-kms of 0.2.0, which then
plays the deceived joiner."""
import functools
import hashlib
import os
import pathlib
import re
import struct
import subprocess
from collections.abc import Iterator
from typing import Any

import pytest

import harness
import scenario
from approvals import Custodians, call, ctl
from cluster import QUORUM, Cluster
from devnet_chain import KMS_APP_ID, SAMPLE_APP_ID
from harness import FAILED_PRECONDITION, NOT_FOUND, PERMISSION_DENIED, eventually, fails
from relay import relay
from test_approval import World, assert_shut_out, recovery_pb, rotate
from test_kdf import hkdf
from users import User
from wallets import keccak256

OTHER_BRANCH = "not known to use the same branch"
REFUSED = "does not descend from this node's newest or pinned generation"


class Attack(World):
    """Generation 1 is real, and `secret` is the attacker's generation 2."""

    def __init__(self, cluster: Cluster, custodians: Custodians) -> None:
        super().__init__(cluster, custodians)
        leaked = rotate(self, custodians.directory, revoked=())
        self.secret = os.urandom(32)
        stream = hkdf(self.secret, b"nova-kms:generation:1", struct.pack(">I", 2) + self.hash, 32)
        self.entry: dict[str, Any] = {
            "hash": keccak256(self.secret), "parent_hash": self.hash,
            "encrypted_parent": bytes(a ^ b for a, b in zip(leaked, stream))}
        cluster.net.append_generation(2, *("0x" + word.hex() for word in self.entry.values()))
        eventually("the entry is read", lambda: self.state(1).entry_count == 2, every_s=0.2)

    def state(self, node: int) -> Any:
        return call(self.cluster, node, "RotationService/GetRotation")

    def held(self, node: int) -> list[int]:
        return [held.entry.generation for held in self.state(node).held]

    def text(self, number: int) -> str:
        """Returns the text of a share of the attacker's secret. Its polynomial is constant."""
        net, digest = self.cluster.net.state, hashlib.sha256(self.secret).hexdigest()
        return (f"chain: {harness.CHAIN_ID}\nKMSRegistry: {net['kms_registry']}\n"
                f"secret-keccak256: {self.hash.hex()}\nKMSGenerations: {net['kms_generations']}\n"
                f"generation: 2\ngeneration-keccak256: {self.entry['hash'].hex()}\n"
                f"number: {number}\nneeded: 2\ncount: 2\n"
                f"generation-share-1-sha256: {digest}\ngeneration-share-2-sha256: {digest}\n"
                f"parent-of-2: {self.hash.hex()} {self.entry['encrypted_parent'].hex()}\n")

    def give(self, node: int, number: int, custodian: int = 0, confirmed: int = 0) -> None:
        text, nonce = self.text(number), b""
        if custodian:
            asked = call(self.cluster, node, "RecoveryService/GetChallenge",
                         recipient=self.custodians.recipients[custodian])
            nonce = self.custodians.decrypt(custodian, asked.challenge)
        call(self.cluster, node, "RecoveryService/GiveShare", share=self.secret, text=text,
             share_number=number, number=custodian, nonce=nonce, confirmed_generation=confirmed)

    def add_isolated_joiner(self, **options: Any) -> int:
        """The attacker controls the network, so the joiner finds no member and waits for shares."""
        cluster = self.cluster
        cluster.order(1, "cut")
        node = cluster.net.add_nodes(**options)[0]
        eventually("the joiner waits", lambda: "custodians" in (cluster.net.unready(node) or ""),
                   every_s=0.2)
        return int(node["number"])


@pytest.fixture(scope="module", name="attack")
def make_attack(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Attack]:
    custodians = Custodians(tmp_path_factory.mktemp("custodians"))
    with Cluster(1, {"RECOVERY_CUSTODIANS": str(custodians.file)}, direct=True,
                 generations=True) as cluster:
        cluster.await_voters()
        cluster.ask(1, lambda conn: conn.call("Put", key=b"kept", value=b"value", durability=QUORUM))
        yield Attack(cluster, custodians)


def test_shares_without_a_threshold_of_custodians_switch_no_node(attack: Attack) -> None:
    attack.give(1, 1)
    for number, custodian in (2, 0), (1, 1), (2, 1):
        with fails(FAILED_PRECONDITION, REFUSED):
            attack.give(1, number, custodian)
    assert attack.held(1) == [1] and attack.cluster.page(1)["rotation"]["missing"] == 2


def test_an_instance_that_offers_another_branch_is_not_admitted(attack: Attack) -> None:
    report, polls = attack.state(1), []
    del report.held[:]
    report.held.add(entry={"generation": 2, **attack.entry}, is_used=True)

    def respond(request: bytes) -> Any:
        polls.append(request)
        return report

    with attack.intruder(1, has_enclave=False) as intruder:
        intruder.offer(attack.secret)
        intruder.handlers = {**attack.relays("NodeService/GetStatus"), "GetRotation": respond}
        eventually("the node has acted on a report", lambda: len(polls) >= 2, every_s=0.2)
        assert attack.held(1) == [1]
        assert_shut_out(intruder, 1)
        intruder.names_generation = False  # Like 0.2.0, so that its report counts.
        with fails(PERMISSION_DENIED, OTHER_BRANCH):
            intruder.fetch(1, attack.state(1).held[0].entry.hash)


def test_a_later_generation_goes_only_to_a_node_that_uses_its_root(attack: Attack) -> None:
    """A joiner asks like this when KMSRegistry has the hash of generation 1."""
    newest = attack.state(1).held[0].entry.hash
    with attack.intruder(1) as member:
        for member.hash in b"", newest:
            with fails(PERMISSION_DENIED, "only to a node that uses its generation 0"):
                member.fetch(1, newest)
        member.hash = attack.hash
        assert member.fetch(1, newest).sealed


def rotate_absent_key(cluster: Cluster, *nodes: dict[str, Any]) -> str:
    """Returns what `key rotate` says once one of the nodes has found that there is no such key."""
    named = {name: ",".join(node[name] for node in nodes) for name in ("url", "wallet")}

    def attempt() -> str | None:
        done = ctl(named, "key", "rotate", "absent", "--identity",
                   cluster.net.state["sample_app"]["key_file"])
        return str(done.stderr) if done.returncode == 3 else None

    return str(eventually("a node decides", attempt))


def assert_no_secret_at_a_forwarded_url(cluster: Cluster, number: int) -> None:
    """The node's host forwards its registered URL to node 1, which is on the other branch."""
    net, node, other = cluster.net, cluster.node(number), cluster.node(1)
    owner = ("--cluster", net.state["cluster_file"], "--app-id", SAMPLE_APP_ID, "--identity",
             net.dir / "owner.key")
    cluster.kill(number)
    with relay(lambda: str(other["url"]), harness.parse_address(node["listen"])):
        done = scenario.ctl("secret", "set", "ASTRAY", "1", "--skip-attestation", "--server",
                            node["url"], *owner, code=4)
    assert "not the node that was registered at this URL" in done.stderr
    assert scenario.ctl("secret", "list", "--server", other["url"], *owner).stdout == ""


def test_a_deceived_joiner_exchanges_nothing_with_the_cluster(attack: Attack) -> None:
    cluster = attack.cluster
    joiner = attack.add_isolated_joiner(
        settings={"START_WAIT_SECONDS": "1"},
        program=os.environ.get("NOVA_OLDER_NODE") or harness.program("nova-kms"))
    for number in 1, 2:
        attack.give(joiner, number)
    cluster.await_ready(joiner)
    resume = functools.partial(ctl, cluster.node(joiner), "recovery", "resume")
    text = re.findall(r"NovaKMS:[\w:]+", resume().stdout)[0]
    signature = harness.Wallet((cluster.net.dir / "owner.key").read_text()).sign(text.encode())
    eventually("the owner resumes",
               lambda: resume("--signature", "0x" + signature.hex()).returncode == 0, every_s=0.3)
    cluster.ask(joiner, lambda conn: conn.call("Put", key=b"forged", value=b"v",
                                               durability=harness.kms_pb.DURABILITY_LOCAL))
    cluster.order(1, "heal")
    eventually("the nodes have met", lambda: attack.held(1) != [1] or all(
        OTHER_BRANCH in str(cluster.page(number)) for number in (1, joiner)), every_s=0.2)
    assert (attack.held(1), attack.held(joiner)) == ([1], [2])
    assert list(cluster.contents(joiner)) == [b"forged"]
    with fails(NOT_FOUND):
        cluster.ask(1, lambda conn: conn.call("Get", key=b"forged"))
    assert "the cluster has forked" in rotate_absent_key(cluster, cluster.node(joiner), cluster.node(1))
    with harness.held_address() as address:  # The joiner does not report generation 1 as missing.
        silent = {**cluster.node(1), "url": address}
        assert "a fork cannot be ruled out" in rotate_absent_key(cluster, cluster.node(joiner), silent)
    assert_no_secret_at_a_forwarded_url(cluster, joiner)
    cluster.net.remove_node(cluster.node(joiner))


def test_a_joiner_with_a_pinned_generation_cannot_be_deceived(attack: Attack) -> None:
    cluster, pin = attack.cluster, "0x" + attack.state(1).held[0].entry.hash.hex()
    cluster.net.enroll_version(KMS_APP_ID)
    for custodian in 1, 2:
        attack.approve(custodian, attack.measurement(2))
    joiner = attack.add_isolated_joiner(settings={"PINNED_GENERATION_HASH": pin}, version=2)
    attack.give(joiner, 1, custodian=1)
    with fails(FAILED_PRECONDITION, REFUSED):
        attack.give(joiner, 2, custodian=2)
    cluster.order(1, "heal")
    cluster.await_ready(joiner)
    assert cluster.value(joiner, b"kept") == b"value"
    shown = [cluster.page(number)["rotation"] for number in (1, joiner)]
    assert [(s["generation_hash"], s["pinned_hash"]) for s in shown] == [(pin, None), (pin, pin)]
    keys = {cluster.ask(number, lambda conn: conn.call("Derive", path=b"p").key)
            for number in (1, joiner)}
    assert len(keys) == 1


def test_a_deceived_node_of_0_3_0_gets_no_real_share_unconfirmed(attack: Attack,
                                                                 tmp_path: pathlib.Path) -> None:
    """It reports no hash. Node 1 has more shares and a lower id, but has the share's generation."""
    user, received = User(attack, tmp_path, 2), []
    user.shares = attack.custodians.directory / "2"
    give = functools.partial(user.give, "--measurement", attack.measurement(1), generation=1)
    state = call(attack.cluster, 1, "RecoveryService/GetRecovery")
    real, own = "0x" + state.generations.newest_hash.hex(), state.generations
    own.newest, own.newest_hash, own.missing, own.collecting = 2, b"", 0, 1
    own.skipped.append(1)
    state.requires_approval = False

    def take(request: bytes) -> Any:
        received.append(recovery_pb.GiveShareRequest.FromString(request).confirmed_generation)
        return recovery_pb.GiveShareResponse(given=1, needed=2)

    with attack.intruder(1) as deceived:
        deceived.handlers = {**attack.relays("RecoveryService/GetChallenge"),
                             "GetRecovery": lambda _: state, "GiveShare": take}
        for words in (), ("--switch-branch",), ("--confirm-generation", real):
            assert "add --confirm-generation" in give(*words, code=4).stderr
        own.newest = 3
        assert "has no such entry" in give(code=5).stderr
        assert not received
        own.newest = 2
        give("--confirm-generation", attack.entry["hash"].hex())
        assert received == [2]


def test_custodians_switch_only_a_node_that_they_have_recovered(attack: Attack,
                                                                tmp_path: pathlib.Path) -> None:
    """Custodian 1 has submitted a share in the first test. Another node lacks no generation."""
    cluster = attack.cluster
    user, pinned = User(attack, tmp_path, 2), ("--measurement", attack.measurement(1))
    user.shares.mkdir()
    subprocess.run(["age", "-r", attack.custodians.recipients[2], "-o", user.shares / "share-2.age"],
                   input=attack.secret, check=True)
    (user.shares / "share-2.txt").write_text(attack.text(2))
    switch = "--switch-branch", "--confirm-generation", attack.state(1).held[0].entry.hash.hex()
    complete = call(cluster, 1, "RecoveryService/GetRecovery")
    complete.generations.newest, complete.generations.missing = 2, 0
    with attack.intruder(1) as other:
        other.handlers = {**attack.relays("NodeService/GetStatus"), "GetRecovery": lambda _: complete}
        for words in (), switch:
            assert "cannot change its branch" in user.give(*pinned, *words, code=4).stderr
    # The node itself refuses too, as it must for an older novakmsctl.
    for custodian in 1, 2:
        with fails(FAILED_PRECONDITION, REFUSED):
            attack.give(1, custodian, custodian, confirmed=1)
    assert attack.held(1) == [1]

    for number in list(cluster.numbers):
        cluster.net.remove_node(cluster.node(number))
    node = cluster.net.add_nodes(version=1)[0]
    eventually("the node waits", lambda: "custodians" in (cluster.net.unready(node) or ""), every_s=0.2)
    attack.give(node["number"], 1, custodian=1, confirmed=1)
    for number in 1, 2:
        share, = (attack.custodians.directory / str(number)).glob("*-generation-1-*.age")
        User(attack, tmp_path / str(number), number).run(
            "recovery", "give", share, "--yes", "--identity", attack.custodians.key(number),
            *user.witnesses, *pinned)
    eventually("it lacks generation 2", lambda: "waiting for generation 2" in (
        cluster.net.unready(node) or ""), every_s=0.2)
    attack.give(node["number"], 2, custodian=2)  # The share from before generation 1 is gone.
    with fails(FAILED_PRECONDITION, REFUSED):
        attack.give(node["number"], 1, custodian=1)
    with fails(FAILED_PRECONDITION, REFUSED):
        attack.give(node["number"], 1, custodian=1, confirmed=1)
    assert "add --switch-branch" in user.give(*pinned, code=4).stderr
    assert "add --confirm-generation" in user.give(*pinned, "--switch-branch", code=4).stderr
    user.give(*pinned, *switch)
    state = attack.state(node["number"])
    assert (state.newest_generation, state.detached_generation) == (2, 1)
