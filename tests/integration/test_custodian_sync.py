# SPDX-License-Identifier: Apache-2.0
"""A custodian who follows `custodian sync` loses no share. The tests are one story: a missing medium, a
rotation, an upgrade, and a total loss."""
import contextlib
import json
import re
import shutil
import subprocess
import types
from collections.abc import Iterator
from typing import Any

import pytest

from approvals import Intruder, call
from devnet_chain import KMS_APP_ID
from harness import DEADLINE_S, eventually, program
from test_anchor import APPROVAL_LINES, relay_shares, without
from test_approval import World
from test_doctor import read_until
from users import User, small_world

SYNC = "custodian", "sync"
UPDATE, NOTHING = "Update your second copy of this folder.\n", "Nothing to do.\n"


@pytest.fixture(scope="module")
def world(tmp_path_factory: pytest.TempPathFactory) -> Iterator[World]:
    with small_world(tmp_path_factory.mktemp("world")) as made:
        yield made


@pytest.fixture(scope="module")
def users(world: World, tmp_path_factory: pytest.TempPathFactory) -> list[User]:
    made = [User(world, tmp_path_factory.mktemp("home"), number) for number in (1, 2, 3)]
    for user in made:
        user.anchor("add", world.measurement(1))
        assert user.run(*SYNC, *user.key, "--out", "shares").stdout.endswith(UPDATE)
    return made


@contextlib.contextmanager
def waiting(user: User) -> Iterator[Iterator[str]]:
    with subprocess.Popen(["timeout", str(5 * DEADLINE_S), program("novakmsctl"), *SYNC, "--wait"],
                          env=user.env, text=True, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT) as process:
        try:
            yield iter(process.stdout or ())
        finally:
            process.terminate()


def unmount(user: User) -> None:
    shutil.rmtree(user.shares)
    user.shares.mkdir()


def test_an_empty_mount_point_is_not_the_folder(users: list[User]) -> None:
    user = users[0]
    unmount(user)
    said = user.run(*SYNC, code=1).stderr
    assert "has lost its shares" in said and "tell the operator at once" in said
    assert not list(user.shares.iterdir())
    assert "has lost its shares" in user.run(*SYNC, "--out", "shares").stderr
    assert user.share().exists()


def test_damage_is_reported(users: list[User]) -> None:
    user = users[0]
    for damaged in b"", user.share().read_bytes()[:-60] + bytes(60):
        user.share().write_bytes(damaged)
        assert "medium may be failing" in user.run(*SYNC).stderr
    assert "damaged" not in user.run(*SYNC).stderr
    text = user.share().with_suffix(".txt")
    moved = text.rename(user.home / text.name)
    assert "or its text" in user.run(*SYNC, code=1).stderr
    assert ".txt is missing. Restore it from your second copy" in user.run(
        *SYNC, "--out", "shares", code=1).stderr
    moved.rename(text)


def test_settings_of_0_4_0_report_no_change(users: list[User]) -> None:
    path, = users[0].home.rglob(".sync-*")
    settings = json.loads(path.read_text())
    path.write_text(json.dumps({name: settings[name] for name in ("identity", "out", "rpc_url")}))
    done = users[0].run(*SYNC, "--wait")
    assert done.stdout.endswith(NOTHING) and "no upgrade or rotation is in progress" in done.stderr


def check_that_a_lagging_node_lowers_nothing(user: User) -> None:
    """The node still uses generation 0. The settings read as if another node had served generation 1."""
    settings, = user.home.rglob(".sync-*")
    share = user.share(1)
    newest, = re.findall("generation-keccak256: (?:0x)?(.*)", share.with_suffix(".txt").read_text())
    settings.write_text(json.dumps({**json.loads(settings.read_text()), "generation_hash": newest}))
    user.run(*SYNC)
    moved = share.rename(user.home / share.name)
    assert "or the newest one" in user.run(*SYNC, code=1).stderr
    moved.rename(share)


def test_old_shares_stay_until_a_new_one_is_spare(world: World, users: list[User]) -> None:
    first, second, third = users
    net = world.cluster.net

    def state(*words: object) -> Any:
        return json.loads(first.run("rotate", "--json", *words, code=None).stdout)

    eventually("a rotation starts", lambda: state(
        "--yes", "--identity", net.dir / "owner.key").get("pending"), every_s=0.5)
    copy = shutil.copytree(first.shares, first.home / "copy")
    first.fetch()  # Like a sync that was interrupted after it had saved the share.
    assert first.run(*SYNC).stdout.endswith(
        UPDATE + "Run this command again after the end of the rotation.\n")
    first.share(1).unlink()
    assert "so it was fetched again" in first.run(*SYNC).stderr
    check_that_a_lagging_node_lowers_nothing(first)
    with waiting(second) as output:
        read_until(output, "your second copy lacks")
        read_until(output, "Waiting for")
        entry = eventually("it is ready", lambda: state("--status").get("transaction"),
                           every_s=0.5)["entry"]
        shown = first.run("rotate", "--status").stdout
        assert "no new share is spare" in shown and "custodian sync --wait" in shown
        unmount(second)
        net.append_generation(1, entry["hash"], entry["parent_hash"], entry["encrypted_parent"])
        assert "has lost its shares" in "".join(output) and not list(second.shares.iterdir())
    eventually("the node switches", lambda: state("--status")["state"] == "idle", every_s=0.5)
    said = first.run(*SYNC).stdout
    assert "3 custodians have fetched" in said and NOTHING not in said
    assert "again after the other custodians' syncs" in said
    assert json.loads(third.run(*SYNC, "--json", code=None).stdout)["is_copy_outdated"]
    eventually("it is obsolete", lambda: "Decide: destroy" in first.run(*SYNC, code=None).stdout,
               every_s=0.5)
    for done in first.run(*SYNC, code=1), first.fetch():
        assert "only after your second copy passes `NOVAKMS_ANCHOR_DIR=COPY/" in done.stdout
    assert "copy your main folder" in first.run("recovery", "check", *first.key, copy, code=1).stdout
    shutil.copytree(first.shares, copy, dirs_exist_ok=True)
    first.run("recovery", "check", *first.key, copy)
    first.share().unlink()


def test_an_outdated_copy_is_not_the_folder(users: list[User]) -> None:
    """With only generation 0, it would accept any branch."""
    user = users[2]
    for path in user.shares.glob("*-generation-1-*"):
        path.unlink()
    assert "or the newest one" in user.run(*SYNC, code=1).stderr
    assert not list(user.shares.glob("*-generation-1-*"))
    assert "fetched again" in user.run(*SYNC, "--out", "shares", code=1).stderr
    assert user.share(1).exists()


def test_a_successor_replaces_the_remembered_share(users: list[User]) -> None:
    user = users[1]  # Their last sync was under generation 0, whose share is gone.
    user.fetch()
    assert user.run(*SYNC).stdout.endswith(NOTHING)


def test_code_does_not_confirm_its_own_approval(world: World, users: list[User]) -> None:
    user, code = users[2], world.measurement(2)
    world.cluster.net.enroll_version(KMS_APP_ID)
    user.approve(code)
    with world.intruder(2) as intruder:
        relay_shares(world, intruder, lambda text: without(APPROVAL_LINES + "|text-tag", text))
        done = user.fetch()
        assert "will lapse" in done.stderr and "Keep your older shares" in done.stdout
    user.approve(code, "--withdraw")
    assert code not in user.anchor()


def test_only_a_node_with_the_folders_secrets_confirms_an_approval(world: World,
                                                                   users: list[User]) -> None:
    """The witness stands for a genuine node whose secret, and so whose approvals, the owner controls."""
    user, code = users[2], world.measurement(2)
    user.approve(code)
    listed = call(world.cluster, 1, "ApprovalService/ListApprovals")
    listed.approvals[0].approved_until_unix_s = 2**40
    report = call(world.cluster, 1, "RotationService/GetRotation")
    with world.intruder(1) as witness, world.intruder(2) as new:
        relay_shares(world, new, lambda text: without(APPROVAL_LINES + "|text-tag", text))
        witness.handlers = {**world.relays("NodeService/GetStatus"),
                            "ListApprovals": lambda _: listed, "GetRotation": lambda _: report}
        for root, uses_newest, reason in ((world.hash, False, "generation of your last sync"),
                                          (b"\1" * 32, True, "retry: .*shares/share-3")):
            listed.master_secret_hash, report.held[0].is_used = root, uses_newest
            for done in user.run(*SYNC, code=1), user.fetch():
                assert re.search(reason, done.stderr) and user.anchor()[code] is not None
        listed.master_secret_hash = world.hash

        # The witness matches the only share of this folder, which the approved code has supplied.
        settings, = user.home.rglob(".sync-*")
        saved = settings.read_text()
        for remembered, reason in (("11" * 32, "your last sync"),
                                   (None, "that your anchor keeps; retry with your second copy")):
            settings.write_text(json.dumps({**json.loads(saved), "generation_hash": remembered}))
            for done in user.run(*SYNC, "--out", "empty", code=1), user.fetch(out="empty"):
                assert reason in done.stderr and user.anchor()[code] is not None

        # One sync has reached a false line, which the witness uses. The real share still counts.
        entry = report.held[0].entry
        real, entry.hash = entry.hash, b"\x11" * 32
        settings.write_text(json.dumps({**json.loads(saved), "generation_hash": entry.hash.hex()}))
        assert re.search("retry: .*share-3-generation-1", user.fetch().stderr)
        assert user.anchor()[code] is not None
        entry.hash = real
        settings.write_text(saved)
        user.fetch()
        assert user.anchor()[code] is None
    user.approve(code, "--withdraw")
    user.anchor("remove", code)


def test_an_interrupted_sync_is_repeated_beside_an_old_node(world: World, users: list[User]) -> None:
    first, code = users[0], world.measurement(2)
    first.approve(code)
    with waiting(first) as output:
        assert "repeat it before the last old node stops" in read_until(output, "Waiting for")
    users[1].approve(code)
    node, = world.cluster.net.add_nodes(version=2)
    world.cluster.await_ready(node["number"])
    with waiting(first) as output:
        read_until(output, "Update your second copy of the folder and the anchor")
        read_until(output, "You can interrupt")
    assert first.anchor()[code] is None
    assert "approve 0xMEASUREMENT --identity KEY --text" in users[2].run(*SYNC, code=1).stdout


def test_the_owner_cannot_keep_former_code_in_an_anchor(world: World, users: list[User]) -> None:
    """That code would issue the next generation's shares to its own list of custodians."""
    (first, second, third), cluster = users, world.cluster
    old, current, coming = map(world.measurement, (1, 2, 4))
    second.run(*SYNC, code=None)
    assert list(second.anchor()) == [old, current]
    third.anchor("add", current)
    next(third.home.rglob(".sync-*")).unlink()  # As if they had only fetched until after the rotation.
    assert "anchor add" in third.run(*SYNC, *third.key, "--out", "shares", code=None).stderr
    assert list(third.anchor()) == [current]

    settings, = third.home.rglob(".sync-*")
    saved = json.loads(settings.read_text())
    del saved["drops_superseded"]  # As if 0.5.0 had synced the rotation.
    settings.write_text(json.dumps(saved))
    third.anchor("add", old)
    third.anchor("remove", current)
    assert list(third.anchor("add", current)) == [old, current]
    third.run(*SYNC, code=None)
    assert list(third.anchor()) == [current]
    cluster.await_voters()
    cluster.net.platform("revokeVersion(uint256,uint256)", KMS_APP_ID, 1)
    cluster.kill(1)  # Its instance stays listed.
    cluster.await_voters(2)
    assert json.loads(second.run(*SYNC, "--json", code=None).stdout)["dropped"] == [old]

    eventually("a rotation starts", lambda: json.loads(second.run(
        "rotate", "--json", "--yes", "--generation", 2, "--identity", cluster.net.dir / "owner.key",
        code=None).stdout or "{}").get("pending"), every_s=0.5)
    cluster.net.platform("enrollVersion(uint256,string,bytes32,string)", KMS_APP_ID, "again", old, "")
    first.anchor("add", coming)
    second.anchor("add", f"{old},{coming}")  # As after a rollback, it follows the issuing code.
    for user in first, second:
        assert f"The superseded code {old} is removed" in user.run(*SYNC, code=None).stdout
        assert user.share(2).exists() and list(user.anchor()) == [current, coming]


def test_no_share_goes_to_accepted_code_for_another_registry(world: World, users: list[User]) -> None:
    cluster = world.cluster
    status = call(cluster, 2, "NodeService/GetStatus")
    state = call(cluster, 2, "RecoveryService/GetRecovery")
    cluster.kill(2)
    for node in cluster.net.nodes:
        cluster.net.stop_on_chain(node)
    no_nodes: Any = types.SimpleNamespace(net=cluster.net, numbers=[])
    with contextlib.closing(Intruder(no_nodes, 2, "version-2")) as collector:
        collector.handlers = {"GetStatus": lambda _: status, "GetRecovery": lambda _: state}
        status.wallet = state.collector = bytes.fromhex(collector.node["wallet"][2:])
        status.serving, status.master_secret_hash, state.is_waiting = False, bytes(32), True
        status.app_registry = b"\7" * 20
        assert "chain, app id and app registry" in users[0].give(generation=1, code=None).stderr
        assert not collector.other_calls
