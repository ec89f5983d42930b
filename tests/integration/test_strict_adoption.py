# SPDX-License-Identifier: Apache-2.0
"""A plain cluster of release 0.5.0 follows "Adopt strict on" in docs/older/adopt.md, and is then
recovered. Its line is 0, 2 and 4; generation 1 is detached, and entry 3 was skipped. NOVA_OLD_NODE names
that release's nova-kms."""
import json
import os
import pathlib
import re
import shutil
from typing import Any

import pytest

from harness import ROOT
from scenario import await_status, members, plain_devnet, run, status
from devnet_custody import COUNT, GIVERS
from devnet_example import create_app, declare_keys
from devnet_folder import rule  # It makes the release's modules importable.
from devnet_people import GIVE, OWNER, SYNC, People, Step
import configuration

OLD_NODE = os.environ.get("NOVA_OLD_NODE")
RELEASE = "d4b7c48f"
GENERATIONS = 0, 1, 2, 4
CUSTODIANS = range(1, COUNT + 1)
SETTINGS = ("START_WAIT_SECONDS=1", "KMS_NODE_TICK_SECONDS=1", "DATA_SYNC_INTERVAL_SECONDS=1",
            "HASH_CONFIRMATIONS=1", "CONFIRMATION_SECONDS=0")


def running(people: People) -> list[Any]:
    return members(people.net, *(node["number"] for node in people.nodes))


def newest_hash(node: Any) -> str:
    return str(status(node)["rotation"]["generation_hash"])


def sync(people: People, _: Step | None = None) -> None:
    """Status 1 is the decision to destroy obsolete shares."""
    for number in CUSTODIANS:
        done = people.attempt(SYNC + " --json", number)
        assert json.loads(done.stdout).get("is_ready") and "forked" not in done.stdout, done


def make_history(people: People) -> str:
    """Returns the hash of the detached generation."""
    net = people.net
    people.fork()
    detached, real = newest_hash(members(net)[2]), newest_hash(running(people)[0])
    for number in GIVERS:
        people.ctl(GIVE % "shares/*-generation-1-*.age" + " --confirm-generation " + real, number)
    await_status("it is detached", lambda page: page["rotation"]["detached"] == 1, *running(people))
    survivor = net.node("3")
    net.kill(survivor)
    net.stop_on_chain(survivor)
    net.start(survivor)
    people.nodes.append(survivor)
    people.register("doctor --measurement " + people.measurement(), [survivor])
    people.await_voters()
    for number in CUSTODIANS:
        home = people.home(f"custodian-{number}")
        (home / "shares").rename(home / "detached")
        (home / "new-shares").rename(home / "shares")
        people.attempt(SYNC, number)  # It reports the change of line once.

    net.append_generation(3, "0x" + "33" * 32, real, "0x" + "00" * 32)
    await_status("entry 3 is read", lambda page: page["rotation"]["missing"] == 3, *running(people))
    people.ctl("rotate --skip 3 --yes" + OWNER)
    people.rotate(4, lambda: sync(people))
    sync(people)
    return detached


def replace_folder_by_fork(folder: pathlib.Path, fork: pathlib.Path) -> None:
    """Leaves the files in which that release kept the same configuration."""
    config = configuration.read(folder, ROOT)
    config.embed(fork)
    text = run("git", "-C", ROOT, "show", RELEASE + ":Dockerfile", env=os.environ).stdout
    for name, value in config.arguments().items():
        text = re.sub(f"(?m)^ARG {name}=.*", f"ARG {name}={value}", text)
    (fork / "Dockerfile").write_text(text)
    shutil.rmtree(folder)


def keys(people: People) -> list[Any]:
    """Each signer and each public key is derived from one generation."""
    signers = [status(node)["node"]["statement_signers"] for node in running(people)]
    assert all(found == signers[0] for found in signers)
    assert tuple(map(int, signers[0])) == GENERATIONS
    return [signers[0], *(people.ctl(f"public-key k{number} --app-id 2 --signer 4={signers[0]['4']}")
                          for number in GENERATIONS)]


def replace_nodes(people: People, upgrade: str, expected: list[Any]) -> None:
    """The first new node has been approved."""
    def shut_down(step: Step) -> None:
        old, = (node for node in people.nodes if node["wallet"].lower() in step["wallets"])
        assert old["version"] == 1
        people.nodes.remove(old)
        people.net.kill(old)
        people.send(step)

    for index in range(3):
        if index:
            people.nodes += people.net.add_nodes(version=2)
            people.register(upgrade, people.nodes[-1:])
        people.await_voters()
        shut_down(people.follow(upgrade, "stop", {"custodian-not-ready": lambda _: sync(people)}))
        people.await_voters()
        assert keys(people) == expected
    people.follow(upgrade + " --revoke", "done", {"revoke": people.send})


@pytest.mark.skipif(not OLD_NODE, reason="release 0.5.0 is not built")
def test_release_0_5_adopts_strict_and_keeps_every_key(tmp_path: pathlib.Path) -> None:
    options = (word for setting in SETTINGS for word in ("--set", setting))
    with plain_devnet(tmp_path, "--no-strict", "--nodes", "0", *options) as net:
        net.register(net.add_nodes(3, program=OLD_NODE))
        people = People(net)
        people.save_origin()
        declare_keys(people)
        create_app(people)
        detached = make_history(people)
        for number in GENERATIONS:
            people.develop(f"novakmsctl key create k{number} --type p256 --public --app-id 2 "
                           f"--generation {number}" + OWNER)
        expected, pin = keys(people), newest_hash(running(people)[0])
        people.take_backup()

        folder, fork = people.home("operator") / "kms.config", tmp_path / "fork"
        replace_folder_by_fork(folder, fork)
        run(ROOT / "tools/release/convert-fork", fork, folder, env=os.environ)
        with (folder / "custodians.txt").open("a") as file:
            file.write("strict on\n")
        upgrade = people.upgrade_command(2) + " --nodes 3"
        people.attempt(upgrade + " --pin")
        verified = rule(net, 2)
        assert verified == f"{pin},0,{detached}"  # The pin is the last entry.

        people.nodes += net.add_nodes(version=2)
        people.register(upgrade, people.nodes[-1:])
        assert "--strict-rule" in people.follow(upgrade, "awaiting-approval")["commands"][0]["command"]
        approve = f"approve {people.measurement(2)} --identity key.txt --yes --strict-rule "
        assert "would lose generation 1" in people.attempt(approve + pin + ",4", 1).stderr
        for number in CUSTODIANS:
            people.ctl(approve + verified, number)
        replace_nodes(people, upgrade, expected)
        sync(people)
        for number in CUSTODIANS:
            entry, = json.loads(people.ctl("anchor --json", number))["entries"]
            assert (entry["strict"], entry["until"]) == (verified, None)
            home = people.home(f"custodian-{number}")  # One folder may now have both generations.
            shutil.copytree(home / "detached", home / "shares", dirs_exist_ok=True)
        sync(people)

        people.take_backup()
        people.lose_all()
        people.recover(has_backup=True)
        people.follow("doctor --measurement " + people.measurement(), "detached-missing")
        for number in GIVERS:
            people.ctl(GIVE % "shares/*-generation-1-*.age", number)
        await_status("it is back", lambda page: page["rotation"]["detached"] == 1, *running(people))
        assert keys(people) == expected
