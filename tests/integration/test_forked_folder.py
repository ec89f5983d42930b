# SPDX-License-Identifier: Apache-2.0
"""Folders that release 0.4.0 wrote, in which generations 1 and 2 are both children of generation 0. The
routine commands stop at that fork, and the named files recover both branches.
The tests are one story."""
import json
import pathlib
import re
import shutil
import types
from collections.abc import Iterator
from typing import Any

import pytest

from approvals import call
from cluster import Cluster
from devnet_chain import KMS_APP_ID
from failing_server import NO_STATE, failing_server
from harness import DEADLINE_S, ROOT, eventually
from scenario import Done
from test_approval import set_hash
from test_custodian_sync import waiting
from users import User

RELEASED = ROOT / "tests/vectors/c50593f9/shares"
FORKED = "the cluster has forked"


def field(generation: int, name: str) -> str:
    text, = RELEASED.glob(f"1/*-generation-{generation}-*.txt")
    return str(re.findall(f"(?m)^{name}: (.*)", text.read_text())[0])


def append(cluster: Cluster, generation: int) -> None:
    words = [field(generation, "generation-keccak256"),
             *field(generation, f"parent-of-{generation}").split()]
    cluster.net.append_generation(generation, *("0x" + word for word in words))


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    """Its node waits for shares, and the chain has generation 1."""
    with Cluster(0, {"RECOVERY_CUSTODIANS": str(RELEASED / "custodians.txt"), "START_WAIT_SECONDS": "2"},
                 direct=True, generations=True) as made:
        node, = made.net.add_nodes(start=False)
        set_hash(made, node["wallet"], bytes.fromhex(field(1, "secret-keccak256")))
        append(made, 1)
        made.start(1)
        made.net.await_node(node, DEADLINE_S, may_need_shares=True)
        yield made


def custodian(cluster: Cluster, directory: pathlib.Path, number: int = 1) -> User:
    world: Any = types.SimpleNamespace(cluster=cluster, custodians=types.SimpleNamespace(
        key=lambda number: RELEASED / f"key-{number}.txt"))
    user = User(world, directory / str(number), number)
    shutil.copytree(RELEASED / str(number), user.shares)
    user.anchor("add", cluster.net.measurement(KMS_APP_ID, 1))
    return user


def give_folder(user: User, code: int) -> Done:
    """Without --yes, the command chooses a share, and then fails for lack of a terminal."""
    return user.run("recovery", "give", "shares", *user.key, *user.witnesses, code=code)


def sync(user: User, code: int | None = None) -> Done:
    return user.run("custodian", "sync", *user.key, "--out", "shares", code=code)


def test_only_a_generation_on_chain_forks_a_folder(cluster: Cluster, tmp_path: pathlib.Path) -> None:
    user = custodian(cluster, tmp_path)
    assert re.findall(r"using shares/(\S+)\.", give_folder(user, 2).stderr) == [user.share(1).name]
    append(cluster, 2)
    said = give_folder(user, 4).stderr
    assert FORKED in said and "name its file" in said and "using" not in said
    # As in 0.2.0, the real share's text has no tag.
    text = user.share(1).with_suffix(".txt")
    text.write_text(re.sub("text-tag: .*", "", text.read_text()))
    assert FORKED in give_folder(user, 4).stderr
    # A share that cannot be looked up may hide the fork.
    text.write_text(text.read_text().replace(field(1, "KMSGenerations"), "0x" + "11" * 20))
    assert "using" not in give_folder(user, 5).stderr


def test_named_files_recover_both_branches(cluster: Cluster, tmp_path: pathlib.Path) -> None:
    def await_missing(generation: int) -> None:
        eventually("the node lacks it", lambda: call(
            cluster, 1, "RecoveryService/GetRecovery").generations.missing == generation, every_s=0.2)

    users = [custodian(cluster, tmp_path, number) for number in (1, 2)]
    await_missing(2)
    for user in users:
        user.give(generation=2)
    eventually("the node has generation 2", lambda: not call(
        cluster, 1, "RecoveryService/GetRecovery").is_waiting, every_s=0.2)
    assert FORKED in users[0].give(generation=1, code=4).stderr
    for user in users:
        user.give("--confirm-generation", field(2, "generation-keccak256"), generation=1)
    cluster.await_ready()
    keys = cluster.ask(1, lambda conn: [
        conn.call("Derive", path=b"disk", generation=generation).key.hex() for generation in range(3)])
    assert keys == (RELEASED / "derived.txt").read_text().split()
    users[0].run("recovery", "resume", "--yes", "--identity", cluster.net.dir / "owner.key")


def test_a_forked_folder_syncs_but_needs_a_decision(cluster: Cluster, tmp_path: pathlib.Path) -> None:
    for number in 1, 2, 3:
        user = custodian(cluster, tmp_path, number)
        done = sync(user, 1)  # An unattended custodian's alert depends on this status.
        assert "Decide: " + FORKED in done.stdout and "are obsolete" not in done.stdout
        assert "saved and checked" in done.stdout and "needs a share's file" in done.stderr
    assert eventually("it is confirmed", lambda: json.loads(user.fetch("--json").stdout)["obsolete"],
                      every_s=0.5) == ["shares/share-3.age"]
    assert "are obsolete" not in sync(user, 1).stdout
    for path in user.shares.glob("*-generation-1-*"):
        path.rename(user.home / path.name)
    assert "Decide: destroy" in sync(user, 1).stdout


def test_only_obsolete_shares_need_past_state(cluster: Cluster, tmp_path: pathlib.Path) -> None:
    user, url = custodian(cluster, tmp_path), cluster.net.state["rpc_url"]
    for path in user.shares.glob("*-generation-1-*"):
        path.unlink()
    # This cluster is not strict, so no other function is called at a past block.
    with failing_server(url, "count()", NO_STATE) as user.env["NOVAKMS_RPC_URL"]:
        said = sync(user, 0).stdout
        assert "saved and checked" in said and "are obsolete" not in said
        assert re.search("Keep your older shares .* the state of recent blocks", said)
        with waiting(user) as output:
            assert "the state of recent blocks" in next(output) and "Waiting for" in next(output)
        user.env["NOVAKMS_RPC_URL"] += "," + url
        assert "Decide: destroy" in sync(user, 1).stdout


def test_a_new_folder_hides_no_fork(cluster: Cluster, tmp_path: pathlib.Path) -> None:
    user = custodian(cluster, tmp_path)
    sync(user, 1)
    # As if the last sync had reached the other branch.
    settings, = user.home.rglob(".sync-*")
    other = field(1, "generation-keccak256")[-64:]
    settings.write_text(json.dumps({**json.loads(settings.read_text()), "generation_hash": other}))
    done = user.run("custodian", "sync", "--out", "new", code=1)
    assert other in done.stderr and "Decide: " + FORKED in done.stdout
    user.run("custodian", "sync")


def test_no_share_of_another_branch_is_saved(cluster: Cluster, tmp_path: pathlib.Path) -> None:
    user, node = custodian(cluster, tmp_path), cluster.node(1)
    for path in user.shares.glob("*-generation-2-*"):
        path.unlink()
    assert sync(user, 1).stdout.startswith("Decide: " + FORKED)
    assert FORKED in user.fetch(code=4).stderr
    checked = user.run("recovery", "check", *user.key, "shares", code=1).stdout
    assert "Keep this folder as it is" in checked and "copy your main folder" not in checked
    assert "--rpc-url" in user.fetch("--server", node["url"], "--server-wallet", node["wallet"],
                                     code=2).stderr
    assert not list(user.shares.glob("*-generation-2-*"))
    # With a hash that the chain lacks, generation 1 was abandoned.
    text = user.share(1).with_suffix(".txt")
    text.write_text(text.read_text().replace(field(1, "generation-keccak256"), "11" * 32))
    user.fetch()
    assert user.share(2).exists()
