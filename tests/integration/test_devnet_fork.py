# SPDX-License-Identifier: Apache-2.0
"""tools/devnet fork, and its resolution by "Both hashes are in your record" in
docs/older/forks.md. Nodes 1 and 2 use generation 2, and node 3 uses generation 1."""
import functools
import json
import pathlib
from typing import Any

from harness import CHAIN_ID, held_address
from relay import relay
from scenario import Done, await_state, await_status, devnet, members, plain_devnet, status
from devnet_custody import GIVERS
from devnet_env import enter_developer
from devnet_example import create_app, declare_keys
from devnet_people import BACKUP_KEY, GIVE, OWNER, People
from devnet_safe import signing_program

FORKED = "cluster has forked"
# The file pins generation 0, so only with verified code does a secret reach the check for a fork.
VERIFIED = ' --measurement "$MEASUREMENT"'
# Only these waits are shortened: with their defaults, the test would mostly sleep.
SETTINGS = ("START_WAIT_SECONDS=1", "KMS_NODE_TICK_SECONDS=1", "DATA_SYNC_INTERVAL_SECONDS=1",
            "HASH_CONFIRMATIONS=1", "CONFIRMATION_SECONDS=0")


def rotation(people: People) -> dict[str, Any]:
    """Returns the state that `rotate --status` derives from all nodes."""
    def look() -> dict[str, Any] | None:
        state = dict(json.loads(people.ctl("rotate --status --json")))
        return None if any(node["error"] for node in state["nodes"]) else state

    return await_state("every node responds", look)


def assert_no_rotation(people: People) -> None:
    """The first command would start generation 3, and the second would report success."""
    assert rotation(people)["is_forked"]
    for options in "", " --generation 2":
        done = people.attempt("rotate --yes" + options + OWNER)
        assert done.returncode == 1 and FORKED in done.stderr, done
    assert rotation(people)["pending"] is None


def assert_backup_keeps_other_branch(people: People, urls: list[str], hashes: list[str]) -> None:
    """The devnet's branches have different histories, so the other branch's file is made by editing a
    header."""
    take = f"backup cron.backup --json --server {urls[0]},{urls[2]}" + BACKUP_KEY
    people.ctl(f"backup cron.backup --server {urls[0]}" + BACKUP_KEY)
    assert json.loads(people.ctl(take))["kept"] is None
    home = people.home("operator")
    ours, theirs = (bytes.fromhex(hashes[index].removeprefix("0x")) for index in (0, 2))
    other = (home / "cron.backup").read_bytes().replace(ours, theirs, 1)
    assert theirs in other
    (home / "cron.backup").write_bytes(other)
    assert json.loads(people.ctl(take))["kept"] == "cron.backup.kept-1"
    assert (home / "cron.backup.kept-1").read_bytes() == other
    (home / "cron.backup").write_bytes(other)
    people.ctl(f"backup cron.backup --server {urls[0]}" + BACKUP_KEY)
    assert (home / "cron.backup.kept-2").read_bytes() == other


def restore(people: People, options: str) -> Done:
    """The application's owner restores from the operator's file."""
    return people.type("developer", enter_developer(people.net),
                       "novakmsctl restore ../operator/c.unproven --app novakms.app" + options)


def assert_restore_needs_a_branch(people: People, urls: list[str]) -> None:
    assert FORKED in people.ctl("backup either.backup" + BACKUP_KEY + " 2>&1")
    take = f"backup c --unproven --server {urls[2]}" + BACKUP_KEY
    assert "you have no anchor" in people.ctl(take + " 2>&1")
    assert "you have no anchor" not in people.ctl(f"{take} --measurement {people.measurement()} 2>&1")
    for servers in "", f" --server {urls[2]},{urls[0]}":
        done = restore(people, " --yes" + OWNER + servers)
        assert done.returncode == 1 and FORKED in done.stderr and "--signer" in done.stderr, done
    assert restore(people, " --request c.request").returncode == 0  # It restores nothing.
    assert (people.home("developer") / "c.request").exists()


def as_owner(people: People, command: str, servers: str, expected_status: int = 0) -> str:
    """Runs a command of the application's owner, and returns all that it prints."""
    line = f"novakmsctl {command} --app-id 2 --server {servers}{OWNER} 2>&1 || s=$?"
    return people.develop(f"s=0; {line}; [ $s = {expected_status} ] || exit $((s ? s : 1))")


def assert_no_secret_for_a_lone_branch(people: People, url: str) -> None:
    """The node lacks generation 2, whose nodes are silent."""
    with held_address() as silent:
        said = as_owner(people, "secret set LONE 1" + VERIFIED, f"{url},{silent}", expected_status=1)
        assert "First reach" in people.ctl(f"rotate --status --server {url},{silent}")
    assert "a fork cannot be ruled out" in said and "--signer" in said
    assert "LONE" not in as_owner(people, "secret list", url)


def assert_a_wallet_chooses_the_branch(people: People, urls: list[str], wallet: str) -> None:
    """The wallet is node 1's."""
    chosen = f" --server-wallet {wallet} --measurement {people.measurement()} --chain-id {CHAIN_ID}"
    as_owner(people, "secret set CHOSEN 1", urls[2] + chosen, 4)
    as_owner(people, "secret set CHOSEN 1", urls[0] + chosen)
    assert "CHOSEN" not in as_owner(people, "secret list", urls[2])
    people.ctl(f"backup chosen.backup --server {urls[0]}" + chosen + BACKUP_KEY)


def assert_no_secret_for_a_silent_branch(people: People, urls: list[str]) -> None:
    """The command connects while only node 3 can be reached. Once it signs, which it does just before
    its check, only node 1 takes new connections."""
    home = people.home("developer")
    signed, sign = home / "signed", signing_program(str(home / "owner.key"))
    (home / "wallet").write_text(f'touch signed\n{sign} "$1"\n')
    with (relay(lambda: None if signed.exists() else urls[2]) as other,
          relay(lambda: urls[0] if signed.exists() else None) as one):
        said = people.develop(f"novakmsctl secret set QUIET 1 --app-id 2 --server {other},{one}"
                              f"{VERIFIED} --sign-with 'sh wallet' 2>&1 || echo status $?")
    assert "a fork cannot be ruled out" in said and "status 1" in said.splitlines()
    for url in urls[0], urls[2]:
        assert "QUIET" not in as_owner(people, "secret list", url)


def assert_a_signer_names_the_line(people: People, urls: list[str], signers: dict[str, str]) -> None:
    """Nodes 1 and 2 can prove generation 1 too, which they hold detached. All can prove generation 0."""
    for generation, own, other in ("1", urls[2], urls[0]), ("2", urls[0], urls[2]):
        name, line = "LINE" + generation, f" --signer {generation}={signers[generation]}"
        as_owner(people, f"secret set {name} 1" + line, other, 4)
        assert FORKED not in as_owner(people, f"secret set {name} 1" + line, ",".join(urls))
        assert name in as_owner(people, "secret list", own)
        assert name not in as_owner(people, "secret list", other)
    for wrong in "0=" + signers["0"], "2=" + signers["1"]:
        assert "nothing was sent" in as_owner(people, "secret set NO 1 --signer " + wrong, urls[0], 4)
    for malformed in signers["2"], "2=0x" + "0" * 40:
        as_owner(people, "secret set NO 1 --signer " + malformed, urls[0], 2)


def assert_changes_warn(people: People, urls: list[str]) -> None:
    """A result must not pass for that of the whole cluster. The client chooses any of the named nodes,
    so both branches get the key first."""
    one, other, both = ",".join(urls[:2]), urls[2], f"{urls[0]},{urls[2]}"
    run = functools.partial(as_owner, people)
    create = "key create k --type p256 --generation 0"
    run(create, other)
    for command in create, "key disable k --version 1", "key enable k --version 1", "secret delete OLD":
        assert FORKED not in run(command, one), command
        assert FORKED in run(command, both), command
    assert FORKED in run("key disable absent --version 1", both, expected_status=3)

    assert FORKED not in run("secret set TOKEN 1" + VERIFIED, one)
    assert FORKED in run("secret set OTHER 1" + VERIFIED, both, expected_status=1)
    for url in urls:
        assert "OTHER" not in run("secret list", url)
    assert FORKED in run("secret list", both)


def test_a_fork_is_reported_and_resolved_by_the_runbook(tmp_path: pathlib.Path) -> None:
    with plain_devnet(tmp_path, "--no-strict",
                      *(word for setting in SETTINGS for word in ("--set", setting))) as net:
        people = People(net, pause_s=0.3)
        people.save_origin()
        declare_keys(people)
        create_app(people)
        devnet(net, "fork")
        people, nodes = People(net, pause_s=0.3), members(net)  # The fork has replaced two nodes.
        code = " --measurement " + people.measurement()
        await_status("it has read entry 2", lambda page: page["rotation"]["missing"] == 2, nodes[2])
        hashes = [status(node)["rotation"]["generation_hash"] for node in nodes]
        assert hashes[0] == hashes[1] != hashes[2]

        fork = people.follow("doctor" + code, "two-clusters")
        assert fork["detail"].startswith("The cluster may have forked")
        assert fork["page"].endswith("runbooks/generations.md")
        shown = people.ctl("rotate --status")
        assert FORKED in shown and all(value in shown for value in hashes)
        assert_no_rotation(people)
        urls = [net.node(name)["url"] for name in "123"]
        assert_no_secret_for_a_lone_branch(people, urls[2])
        assert_no_secret_for_a_silent_branch(people, urls)
        assert_a_wallet_chooses_the_branch(people, urls, net.node("1")["wallet"])

        # Node 3 rotated to its generation, so it cannot switch. The first custodian learns that.
        give = GIVE + " --confirm-generation %s"
        done = people.attempt(give % ("new-shares/*-generation-2-*.age --switch-branch", hashes[2]), 1)
        assert done.returncode == 4 and "cannot change its branch" in done.stderr, done

        said = [people.ctl(give % ("shares/*-generation-1-*.age", hashes[0]), number)
                for number in GIVERS]
        assert "has accepted the shares" in said[-1] and "is back" not in said[-1]
        await_status("it is detached", lambda page: page["rotation"]["detached"] == 1, *nodes[:2])
        assert_no_rotation(people)
        assert_restore_needs_a_branch(people, urls)
        assert_backup_keeps_other_branch(people, urls, hashes)
        assert_changes_warn(people, urls)
        signers = status(nodes[0])["node"]["statement_signers"]
        assert_a_signer_names_the_line(people, urls, signers)

        # The commands that doctor prints run as they are.
        save = fork["commands"][0]["command"]
        assert "--identity backup.key" in save
        people.ctl(save.removeprefix("novakmsctl "))
        old = net.node("3")
        recover = f"recover --gone {net.instance_id(old)}" + code
        net.kill(old)
        # A node that is down may be on the real line, so a restore must name that.
        people.nodes = [node for node in people.nodes if node["name"] != old["name"]]
        done = restore(people, OWNER)
        assert "a fork cannot be ruled out" in done.stderr and "nothing was sent" in done.stderr, done
        done = restore(people, OWNER + " --signer 2=" + signers["2"])
        assert "fork" not in done.stderr and "--yes" in done.stderr, done
        disable = "novakmsctl key disable k --version 1 --app-id 2" + OWNER + " 2>&1"
        assert "a fork cannot be ruled out" in people.develop(disable)
        people.nodes.append(old)
        net.start(old)
        people.register(recover, [old])
        people.follow(recover, "done", {"instance-unreachable": people.send})
        people.take_backup()

        state = rotation(people)
        assert (state["state"], state["is_forked"], state["detached"]) == ("idle", False, [1])
        assert f"Generation 1 is detached. Its hash is {hashes[2]}" in people.ctl("rotate --status")
        assert "--ignore generation-detached" in people.follow("doctor" + code,
                                                               "generation-detached")["action"]
        people.follow("doctor --ignore generation-detached" + code, "")
