# SPDX-License-Identifier: Apache-2.0
"""Whom a custodian's commands trust. The tests on chain are one story, in their order: a rotation, false
nodes, an instance that awaits approval, the loss of the cluster, and an upgrade."""
import concurrent.futures
import hashlib
import hmac
import json
import os
import re
import shutil
import subprocess
import time

import pytest

from approvals import call
from cluster import QUORUM
from devnet_chain import KMS_APP_ID
from harness import ABORTED, eventually, fails, node_pb
from test_approval import NOBODY, approval_pb, recovery_pb
from users import User, small_world

HOSTILE, NEXT, WITHOUT_APPROVAL = 2, 3, 4  # Enrolled versions.
APPROVAL_LINES = "approval|measurement|measurement-tag"


@pytest.fixture(scope="module")
def world(tmp_path_factory):
    with small_world(tmp_path_factory.mktemp("world")) as made:
        made.owner = "--identity", made.cluster.net.dir / "owner.key"
        yield made


@pytest.fixture(scope="module")
def pair(world, tmp_path_factory):
    """Two custodians without anchors, who have fetched generations 0 and 1."""
    users = [User(world, tmp_path_factory.mktemp("home"), number) for number in (1, 2)]

    def state(*words):
        return json.loads(users[0].run("rotate", "--json", *words, code=None).stdout)

    eventually("a rotation starts", lambda: state("--yes", *world.owner).get("pending"), every_s=0.5)
    for user in users:
        user.fetch()
    entry = eventually("it is ready", lambda: state("--status").get("transaction"), every_s=0.5)["entry"]
    world.cluster.net.append_generation(1, entry["hash"], entry["parent_hash"],
                                        entry["encrypted_parent"])
    eventually("the node switches", lambda: call(
        world.cluster, 1, "RotationService/GetRotation").newest_generation == 1, every_s=0.3)
    for _ in HOSTILE, NEXT, WITHOUT_APPROVAL:
        world.cluster.net.enroll_version(KMS_APP_ID)
    return users


@pytest.fixture
def user(world, pair, tmp_path):
    """The first custodian on a new machine."""
    return User(world, tmp_path)


def code():
    return "0x" + os.urandom(32).hex()


def without(names, text):
    return re.sub(rf"(?m)^({names}): .*\n", "", text)


def edit(share, change):
    path = share.with_suffix(".txt")
    path.write_bytes(change(path.read_text()).encode())


def relay_shares(world, intruder, change):
    def fetch(payload):
        share = recovery_pb.FetchShareResponse.FromString(
            world.relay("RecoveryService/FetchShare", payload))
        share.text = change(share.text)
        return share
    intruder.handlers = {**world.relays("RecoveryService/ConfirmShare"), "FetchShare": fetch}


# --- the file

def test_entries_are_kept_for_each_cluster_and_an_empty_anchor_accepts_nothing(world, user):
    own, other = world.measurement(1), code()
    assert "no anchor" in user.run("anchor").stdout and not user.files()
    assert user.anchor("add", f"{own.upper()}, {other[2:]}\r") == {own: None, other: None}
    assert user.anchor("--kms-app-id", 7) == user.anchor("--chain-id", 1) == {}
    assert "nothing was removed" in user.run("anchor", "remove", f"{own},{code()}", code=1).stderr
    user.fetch()
    assert user.anchor("remove", f"{own},{other}") == {}
    assert "not in your anchor" in user.fetch(code=4).stderr
    assert "is empty" in user.run("status", code=4).stderr
    user.run("verify", code=4)
    assert "not in your anchor, for this call" in user.fetch("--measurement", own).stderr
    assert user.anchor() == {}
    for words in ("add",), ("add", "0x12"), ("list", own), ("add", own, "--registry", "file"):
        user.run("anchor", *words, code=2)


def test_concurrent_changes_lose_no_entry_up_to_the_limit(user):
    codes = [code() for _ in range(32)]
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        list(pool.map(lambda one: user.anchor("add", one), codes))
    assert "at most 32" in user.run("anchor", "add", code(), code=1).stderr
    assert set(user.anchor()) == set(codes)
    user.run("status", code=4)


def test_a_damaged_anchor_is_not_taken_for_none(world, user):
    user.anchor("add", code())
    (path, content), = user.files().items()
    for damaged in b"", content[:17], content[:-4], content.replace(b"0x", b"0y"), content * 2:
        path.write_bytes(damaged)
        assert "is damaged" in user.fetch(code=1).stderr
        user.run("anchor", "add", world.measurement(1), code=1)
        assert user.files() == {path: damaged}
    path.write_bytes(b"\xef\xbb\xbf" + content.replace(b"\n", b"\r\n"))
    user.fetch(code=4)


def test_a_bad_line_is_named(user):
    user.anchor("add", code())
    (path, content), = user.files().items()
    for damaged, line in (content.replace(b"\nend", b" # v1\nend"), 3), (b"\n" + content + b"note\n", 6):
        path.write_bytes(damaged)
        assert f"line {line} " in user.run("anchor", code=1).stderr


def test_an_anchor_that_cannot_be_found_stops_a_command_with_secrets(user, world):
    user.anchor("add", code())
    path, = user.files()
    for name in "~/.novakms/anchors", "mistyped", path:
        assert "not a directory" in user.run("put", "k", "v", "--anchor-dir", name, code=1).stderr
        assert user.run("status", "--anchor-dir", name).stderr.count("not a directory") == 1
    for line in ("secret set A b --app-id 1", "encrypt k", "batch put -", "anchor",
                 f"recovery fetch --out shares --identity {user.key[1]}"):
        said = user.run(*line.split(), "--anchor-dir", "mistyped", code=1).stderr
        assert "your anchors in mistyped cannot be read" in said
    owner = world.cluster.net.dir / "owner.key"
    saved = user.run("backup", "kms.backup", "--identity", owner, "--anchor-dir", "mistyped")
    assert "no anchor applies" in saved.stderr and not (user.home / "mistyped").exists()
    assert "$HOME" in user.run("anchor", "add", code(), "--anchor-dir=~/anchors", code=1).stderr
    for name in path.name.upper(), path.name + ".txt", path.name + " (1)":
        path.rename(path.with_name(name))
        assert "Rename" in user.run("status", code=1).stderr
        path.with_name(name).rename(path)
    for link in path.parent, path.parent.parent:
        link.rename(user.home / "away")
        link.symlink_to(user.home / "unmounted")
        assert "leads nowhere" in user.run("put", "k", "v", code=1).stderr
        assert "leads nowhere" in user.run("status").stderr
        link.unlink()
        (user.home / "away").rename(link)
    user.run("status", code=4)


def test_a_command_warns_if_no_anchor_applies(user):
    assert "anchor" not in user.run("status").stderr
    user.anchor("add", code(), "--chain-id", 1)
    assert "no anchor applies" in user.run("status").stderr
    del user.env["HOME"]
    user.env["NOVAKMS_MEASUREMENT"] = ""
    said = user.run("status").stderr
    assert "HOME is not set" in said and "NOVAKMS_MEASUREMENT is set but empty" in said


def test_naming_one_node_does_not_evade_the_anchor(world, user):
    node = world.cluster.node(1)
    named = "--server", node["url"], "--server-wallet", node["wallet"]
    user.fetch(*named)
    assert "has required approval" in user.fetch(*named, out="new", code=2).stderr
    user.anchor("add", code())
    user.fetch(*named, code=4)
    user.anchor("add", world.measurement(1), "--kms-app-id", 7)
    assert "several clusters" in user.fetch(*named, code=2).stderr


def test_an_approval_extends_an_anchor_until_it_lapses(world, user):
    own, new = world.measurement(1), code()
    assert "only the registry vouches" in user.approve(new).stderr
    assert not user.files()
    user.anchor("add", own)
    user.approve(new)
    user.approve(own)
    until = user.anchor()[new]
    assert until > time.time() + 80000 and user.anchor()[own] is None
    assert "had no approval" not in user.approve(new, "--withdraw").stderr
    assert "had no approval" in user.approve(code(), "--withdraw").stderr
    assert "stays in your anchor" in user.approve(own, "--withdraw").stderr
    assert user.anchor() == {own: None}
    user.approve(new)
    (path, content), = user.files().items()
    path.write_bytes(re.sub(rb"until \d+", b"until %d" % time.time(), content))
    assert user.anchor() == {own: None}


# --- texts and obsolete shares

def test_the_tag_is_as_documented(world, pair):
    share = pair[0].share(1)
    *lines, tag = filter(None, map(str.strip, share.with_suffix(".txt").read_text().splitlines()))
    message = "".join(line + "\n" for line in ["nova-kms:share-text:1", *lines])
    key = world.custodians.decrypt(1, share.read_bytes())
    assert tag == "text-tag: " + hmac.new(key, message.encode(), "sha256").hexdigest()


def test_only_an_anchor_and_the_chain_make_an_ancestor_obsolete(world, pair, user):
    shutil.copytree(pair[0].shares, user.shares)
    sibling = user.shares / "share-1-generation-1-00000000.age"
    shutil.copy(user.share(0), sibling)
    sibling.with_suffix(".txt").write_text(re.sub(
        "(generation-keccak256: ).{8}", r"\g<1>00000000",
        pair[0].share(1).with_suffix(".txt").read_text()))
    assert "until you have set an anchor" in user.fetch().stdout
    user.anchor("add", world.measurement(1))
    assert "3 custodians have fetched" in user.fetch().stdout
    User(world, user.home / "third", 3).fetch()
    node = world.cluster.node(1)
    assert "until the chain confirms" in user.fetch(
        "--server", node["url"], "--server-wallet", node["wallet"]).stdout
    assert eventually("it is confirmed", lambda: json.loads(user.fetch("--json").stdout)["obsolete"],
                      every_s=0.5) == ["shares/share-1.age"]


def test_an_invented_generation_makes_no_share_obsolete(world, pair, user):
    invented = os.urandom(32)
    recipient = world.custodians.recipients[1]
    share = call(world.cluster, 1, "RecoveryService/FetchShare", recipient=recipient)
    share.share = subprocess.run(["age", "-r", recipient], input=invented, capture_output=True,
                                 check=True).stdout
    share.text = without("measurement|measurement-tag|text-tag|approval", share.text)
    for name, value in (("generation-keccak256", code()[2:]),
                        ("generation-share-1-sha256", hashlib.sha256(invented).hexdigest())):
        share.text = re.sub(f"(?m)^{name}: .*", f"{name}: {value}", share.text)
    state = call(world.cluster, 1, "RecoveryService/GetRecovery")
    state.requires_approval = False
    shutil.copytree(pair[0].shares, user.shares, ignore=shutil.ignore_patterns("*generation*"))
    edit(user.share(), lambda text: without(APPROVAL_LINES + "|text-tag", text))
    with world.intruder(HOSTILE) as intruder:
        status = node_pb.GetStatusResponse(serving=True, wallet=intruder.wallet.address)
        intruder.handlers = {"GetStatus": lambda _: status, "GetRecovery": lambda _: state,
                             "FetchShare": lambda _: share, "ConfirmShare": lambda _: b""}
        for options, reason in (((), "set an anchor"),
                                (("--measurement", world.measurement(HOSTILE)), "no confirmed entry")):
            said = user.fetch("--server", intruder.node["url"], *options).stdout
            assert "Destroy" not in said and reason in said


def test_a_false_node_cannot_change_or_strip_a_text(world, pair, user):
    with world.intruder(HOSTILE) as intruder:
        for change, status in ((lambda text: without(APPROVAL_LINES + "|text-tag", text), 2),
                               (lambda text: without(APPROVAL_LINES, text), 1),
                               (lambda text: text.replace("gfcombine -o", "curl -T"), 1),
                               (lambda text: text.replace("app-id: ", "app-id: 1"), 1)):
            relay_shares(world, intruder, change)
            user.fetch(code=status)
            assert not user.files()
        # The folder's older text names the code, also for a new generation, and is then remembered.
        shutil.copytree(pair[0].shares, user.shares, ignore=shutil.ignore_patterns("*generation*"))
        assert "is ignored" in user.fetch().stderr
        assert "approval: on" in user.share(1).with_suffix(".txt").read_text()
        assert "has required approval" in user.fetch(out="new", code=2).stderr


def test_a_fetch_waits_until_the_node_names_its_code(world, user):
    early = ["measurement|measurement-tag|text-tag"]
    with world.intruder(HOSTILE) as intruder:
        relay_shares(world, intruder, lambda text: without(early.pop(), text) if early else text)
        user.fetch()
    assert world.measurement(1) in user.share(1).with_suffix(".txt").read_text()


def test_a_withdrawal_reaches_a_node_that_shows_no_approval(world, user):
    withdrawn = os.urandom(32)
    with world.intruder(HOSTILE, has_enclave=False) as intruder:
        intruder.handlers = {
            **world.relays("ApprovalService/ListApprovals"),
            **world.relays("ApprovalService/GetApprovalChallenge"),
            "SubmitApproval": lambda _: approval_pb.SubmitApprovalResponse(approval={})}
        servers = "--server", intruder.node["url"] + "," + world.cluster.node(1)["url"]
        # With the wrong measurement both nodes are ignored: they get it, but cannot confirm it.
        for options, status in ((), 0), (("--measurement", code()), 4):
            delayed = world.respond(1, 1, world.decision(1, withdrawn, int(time.time()) + 600))
            user.approve("0x" + withdrawn.hex(), "--withdraw", *servers, *options, code=status)
            with fails(ABORTED):
                world.submit(1, **delayed)


# --- an instance that awaits approval

def await_reason(world, number, text):
    eventually(text, lambda: text in (world.cluster.net.unready(world.cluster.node(number)) or ""),
               every_s=0.2)


def test_a_waiting_instance_changes_neither_the_status_nor_a_fetch(world, pair, tmp_path):
    listed = tmp_path / "custodians.txt"
    listed.write_text(world.custodians.file.read_text().replace(world.custodians.recipients[3], NOBODY))
    world.cluster.ask(1, lambda conn: conn.call("Put", key=b"kept", value=b"value", durability=QUORUM))
    pair[0].run("backup", "kms.backup", *world.owner)
    world.cluster.net.add_nodes(version=NEXT, settings={"RECOVERY_CUSTODIANS": str(listed)})
    await_reason(world, 2, "to approve measurement")
    leaving = User(world, tmp_path / "leaving", 3)
    status = leaving.run("recovery", "status").stdout
    assert status.count("has fetched") == 3 and NOBODY not in status
    leaving.fetch()
    pair[0].anchor("add", world.measurement(1))
    pair[0].approve(world.measurement(NEXT))
    pair[0].fetch()
    assert pair[0].anchor()[world.measurement(NEXT)] is not None


def test_a_text_that_was_stripped_earlier_gives_no_share_away(world, pair, user):
    """Release 0.2.0 saved such texts. The cluster is lost here."""
    state = call(world.cluster, 1, "RecoveryService/GetRecovery")
    shutil.copytree(pair[0].shares, user.shares)
    edit(user.share(1), lambda text: without(APPROVAL_LINES + "|text-tag", text))
    with world.intruder(WITHOUT_APPROVAL) as intruder:
        state.is_waiting, state.requires_approval, state.collector = True, False, intruder.wallet.address
        intruder.handlers = {"GetRecovery": lambda _: state,
                             "GetStatus": lambda _: node_pb.GetStatusResponse(collecting=9)}
        world.cluster.net.remove_node(world.cluster.node(1))
        assert "has required approval" in user.give(generation=1, code=2).stderr
        user.share(0).unlink()
        assert "has required approval" in user.give(generation=1, code=2).stderr
        user.anchor("add", world.measurement(WITHOUT_APPROVAL))
        assert "does not require approval" in user.give(generation=1, code=4).stderr
        assert "also name the code" in user.give("--skip-attestation", generation=1, code=4).stderr
        user.share(1).with_suffix(".txt").unlink()
        assert "for another cluster" in user.give(
            "--without-text", "--kms-app-id", world.cluster.net.state["sample_app"]["app_id"],
            generation=1, code=2).stderr
        assert not {"GetChallenge", "GiveShare"} & set(intruder.other_calls)


def test_a_waiting_instance_does_not_block_a_recovery(world, pair, user):
    """The first custodian has approved that instance, and the second has no anchor."""
    world.cluster.net.add_nodes()
    for number in 2, 3:
        await_reason(world, number, "waiting for 2 of 3")
    edit(pair[1].share(1), lambda text: "\ufeff" + text.replace("\n", " \r\n"))
    shutil.copytree(pair[0].shares, user.shares)
    edit(user.share(1), lambda text: text.replace("gfcombine", "curl"))
    assert "has been changed" in user.give(generation=1, code=2).stderr
    edit(user.share(1), lambda text: without("text-tag", text))
    user.anchor("add", code(), "--kms-app-id", 7)
    assert "for another cluster" in user.give(generation=1, code=2).stderr
    assert "1 of 2 given" in pair[0].give(generation=1).stdout
    status = user.run("recovery", "status").stdout
    assert status.count("collects the shares") == 1 and "has given  " in status and NOBODY not in status
    assert "only code that they accept" in status and "version 3" in status
    done = pair[1].give(generation=1)
    assert "the master secret is back" in done.stdout and "has been changed" not in done.stderr
    world.cluster.await_ready(3)
    servers = ",".join(world.cluster.node(number)["url"] for number in (2, 3))
    user.run("restore", pair[0].home / "kms.backup", "--yes", *world.owner, "--server", servers)
    assert world.cluster.value(3, b"kept") == b"value"


def test_a_fetch_confirms_approved_code_and_a_rollback_needs_no_option(world, pair):
    new = world.measurement(NEXT)
    world.cluster.await_voters(3)
    for user in pair:
        user.approve(new)
    world.cluster.await_ready(2)
    assert "has no share from code" in pair[0].fetch(out="new").stderr
    pair[0].fetch()
    assert pair[0].anchor() == {world.measurement(1): None, new: None}
    shutil.rmtree(pair[0].shares)
    (pair[0].home / "new").rename(pair[0].shares)
    assert new in pair[0].share(1).with_suffix(".txt").read_text()
    world.cluster.kill(2)
    pair[0].anchor("remove", new)
    world.cluster.kill(3)
    world.cluster.start(3)
    await_reason(world, 3, "waiting for 2 of 3")
    assert "return as a second cluster" in pair[0].give(generation=1, code=5).stderr
    world.cluster.net.platform("revokeVersion(uint256,uint256)", KMS_APP_ID, NEXT)
    assert "revocation is undone" in pair[0].give(generation=1, code=5).stderr
    world.cluster.net.remove_node(world.cluster.node(2))
    assert "1 of 2 given" in pair[0].give(generation=1).stdout
