# SPDX-License-Identifier: Apache-2.0
"""novakmsctl app: the file that it writes, what it refuses, and its comparison with a cluster."""
import concurrent.futures
import json
import os
import pathlib
import re
import shlex
import string
import subprocess
from collections.abc import Callable
from typing import Any

import pytest

import manual
from harness import eventually
from test_cli import DONE, NOT_FOUND, OTHER, PERMISSION, UNAVAILABLE, USAGE, run
from users import User, small_world

FILE = pathlib.Path("novakms.app")
A, B, C = ("0x" + digit * 40 for digit in "abc")
CLUSTER = f"chain_id=84532\napp_registry={A}\nkms_app_id=49\nkms_registry={B}\n"
BIND = "--cluster kms.cluster --app-id 1001"
ADOPT = f"app init --from listing {BIND} --signer 1={C}"
LISTING = ("app_id=1001\nkey='cards xaes-256-gcm versions=1@0,2@1 current=2'\n"
           "key='wallet p256 versions=1-3@0 current=3 retired=1'\nkey_count=2\n")


@pytest.fixture(autouse=True)
def directory(tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    (tmp_path / "kms.cluster").write_text(CLUSTER + "rpc_url=http://127.0.0.1:1/api-key\n")


def ctl(line: str, code: int = DONE) -> str:
    """Returns all output. A command that fails must leave the file as it was."""
    before = FILE.exists() and FILE.read_bytes()
    done = run(*shlex.split(line))
    assert done.returncode == code, done
    assert code == DONE or before == (FILE.exists() and FILE.read_bytes())
    text = str((done.stdout + done.stderr).decode())
    print(f"$ novakmsctl {line}\n{text}")
    return text


def entries() -> list[str]:
    return [line for line in FILE.read_text().splitlines() if not line.startswith("#")]


def test_a_new_application_never_reads_of_generations() -> None:
    mask = os.umask(0o077)
    try:
        text = ctl("app init --new")
    finally:
        os.umask(mask)
    assert FILE.stat().st_mode & 0o777 == 0o644
    text += ctl("app key add users --type secp256k1 --per-user")
    text += ctl("app key add cards --type xaes-256-gcm") + ctl("app key rotate cards")
    assert entries() == ["format=1", "derive_kdf=nova-v2",
                         "key='cards xaes-256-gcm versions=1-2 current=1'",
                         "key='users secp256k1 per-user versions=1 current=1'"]
    assert "development only" in ctl("app check --cluster kms.cluster", OTHER)
    assert "even only to derive keys" in text and "is valid" in ctl("app check --strict")
    assert "--app-id N" in ctl("app pin --cluster kms.cluster", USAGE)
    assert "generation" not in text + ctl(f"app pin {BIND} --signer 2={C}")
    assert entries() == ["format=1", "app_id=1001", *CLUSTER.split(), f"signer={C}",
                         "signer_generation=2", "derive_generation=2", "derive_kdf=nova-v2",
                         "key='cards xaes-256-gcm versions=1-2@2 current=1'",
                         "key='users secp256k1 per-user versions=1@2 current=1'"]
    assert "never replaces" in ctl("app init --new", OTHER)
    assert sorted(os.listdir()) == ["kms.cluster", "novakms.app"]


@pytest.mark.parametrize("words", [
    "", "--new --from listing", "--new --kdf nova-v1", "--new --generation 0", "--new --app-id 1",
    "--new --cluster kms.cluster", f"--new --signer 0={C}",
    *(f"--new {BIND} --signer {signer}" for signer in (
        "0x12", f"129={C}", f"0={A},0={B}", ",", "0=0x" + "0" * 40))])
def test_init_refuses(words: str) -> None:
    ctl(f"app init {words}", USAGE)


def test_the_life_of_a_key() -> None:
    ctl(f"app init --new {BIND} --signer 0={C}")
    ctl("app key add users --type secp256k1 --per-user")
    assert "already has" in ctl("app key add users --type secp256k1 --per-user")
    assert "never changes" in ctl("app key add users --type secp256k1", OTHER)
    for words in "a#b --type age", "a --type xaes-256-gcm --public", "a":
        ctl(f"app key add {words}", USAGE)
    assert "app key activate users" in ctl("app key rotate users")
    for version in 1, 2:
        assert "is current" in ctl(f"app key retire users --version {version}", OTHER)
    for words in "rotate other", "activate users --version 3", "retire users --version 3":
        ctl(f"app key {words}", NOT_FOUND)
    assert "version=1" in ctl("app key activate users")
    assert "move all funds" in ctl("app key retire users --version 1")
    assert "is retired" in ctl("app key activate users --version 1", OTHER)
    assert not json.loads(ctl("app key retire users --version 1 --json"))["changed"]
    assert entries()[-1] == "key='users secp256k1 per-user versions=1-2@0 current=2 retired=1'"
    assert re.findall("version .*", ctl("app show")) == ["version 1: retired", "version 2: current"]
    assert "init, pin, show, check, create, " in ctl("app", USAGE)


def test_ids_of_create_key_do_not_move() -> None:
    ctl("app init --new")
    assert "mistyped id" in ctl("app key add aws/p256 --type p256 --per-user --public", USAGE)
    for kind, step in ("secp256k1", "move the funds"), ("hmac-sha256", "the MACs"), ("xaes-256-gcm", ""):
        ctl(f"app key add aws/{kind} --type {kind} --per-user")
        ctl(f"app key rotate aws/{kind}")
        for words in f"activate aws/{kind}", f"retire aws/{kind} --version 1":
            text = ctl(f"app key {words}")
            assert ("ids do not move" in text) == bool(step)
            assert step in text and "Every user" not in text


@pytest.mark.parametrize("mark, end", [("", "\n"), ("\ufeff", "\r\n"), ("", "\r")])
def test_an_edit_changes_only_its_line(mark: str, end: str) -> None:
    lines = ["format=1", "", "# About m.", '  export key = "m age versions=1 current=1"\t# Ada',
             "key='d age versions=1 current=1 '", 'derive_kdf="nova-v2"',
             "key='x age versions=1 retired=1'"]
    pathlib.Path("real").write_bytes((mark + end.join(lines)).encode())
    FILE.symlink_to("real")
    ctl("app key rotate m")
    assert "It is current" in ctl("app key rotate x")
    lines[3] = "  export key ='m age versions=1-2 current=1'\t# Ada"
    lines[6] = "key='x age versions=1-2 current=2 retired=1'"
    for name, at in ("z", 7), ("e", 5), ("a", 4):
        ctl(f"app key add {name} --type age")
        lines.insert(at, f"key='{name} age versions=1 current=1'")
    assert FILE.is_symlink() and FILE.read_bytes() == (mark + end.join(lines) + end).encode()


def test_the_users_of_a_mac_key_learn_what_changes() -> None:
    ctl("app init --new")
    ctl("app key add tokens --type hmac-sha256 --public", USAGE)
    ctl("app key add tokens --type hmac-sha256 --per-user")
    assert "must name version 1 first" in ctl("app key rotate tokens")
    said = ctl("app key activate tokens") + ctl("app key retire tokens --version 1")
    assert "Existing MACs still verify" in said and "cannot compute or verify MACs" in said
    assert not re.search("address|decrypt", said)
    assert entries()[-1] == "key='tokens hmac-sha256 per-user versions=1-2 current=2 retired=1'"


def test_a_comment_stays_with_its_key_and_a_conflict_is_refused() -> None:
    FILE.write_text("format=1\nderive_kdf=nova-v2\n# About m.\nkey='m age versions=1 current=1'\n")
    ctl("app key add a --type age")
    assert "current=1'\n# About m.\nkey='m" in FILE.read_text()
    FILE.write_text(FILE.read_text() + "<<<<<<< HEAD\n")
    assert "line 6 marks a merge conflict" in ctl("app key rotate m", USAGE)


def test_commands_at_once_lose_no_edit() -> None:
    ctl("app init --new")
    ctl("app key add k --type age")
    with concurrent.futures.ThreadPoolExecutor(12) as pool:
        list(pool.map(ctl, ["app key rotate k"] * 24))
    assert entries()[-1] == "key='k age versions=1-25 current=1'"


def test_a_pin_moves_only_forward_in_its_cluster() -> None:
    ctl(f"app init --new {BIND} --signer 1={A}")
    ctl("app key add k --type age")
    before = entries()
    assert "never moves back" in ctl(f"app pin --signer 0={B}", PERMISSION)
    for signer in f"1={B}", f"1={B},2={C}":
        assert "another master secret" in ctl(f"app pin --signer {signer}", PERMISSION)
    pathlib.Path("other").write_text(CLUSTER.replace(B, C) + "rpc_url=http://127.0.0.1:1\n")
    for words in "--app-id 7", "--cluster other", "--kms-app-id 7":
        ctl(f"app pin --signer 2={C} {words}", USAGE)
    assert "--rpc-url" in ctl("app pin", USAGE)
    assert "warning" not in ctl(f"app pin --signer 1={A},2={B}")
    assert "no node was asked" in ctl(f"app pin --signer 3={C}")
    assert set(entries()) ^ set(before) == {f"signer={A}", "signer_generation=1", f"signer={C}",
                                            "signer_generation=3"}


def merge(main: str, branch: str, *options: str) -> bool:
    """Runs a command on each side, and returns whether git merges the results without a conflict."""
    for copy in "base", "branch":
        pathlib.Path(copy).write_bytes(FILE.read_bytes())
    ctl(f"app {main}")
    ctl(f"app {branch} --app branch")
    command = ["git", "merge-file", *options, FILE.name, "base", "branch"]
    return subprocess.run(command, check=False).returncode == 0


@pytest.mark.parametrize("has_notes", [True, False])
@pytest.mark.parametrize("resolution", ["--quiet", "--theirs", "--union"])
@pytest.mark.parametrize("change", ["key add z --type secp256k1", "key rotate m"])
def test_a_merge_never_adds_to_a_retired_generation(change: str, resolution: str,
                                                    has_notes: bool) -> None:
    ctl(f"app init --new {BIND} --signer 0={A}")
    ctl("app key add m --type secp256k1")
    if not has_notes:
        FILE.write_text("\n".join(entries()) + "\n")
    merge(f"pin --signer 1={B}", change, resolution)
    assert re.search("retired generation|merge conflict|repeat", ctl("app show", USAGE))


@pytest.mark.parametrize("has_note", [True, False], ids=["noted", "added_by_0_4"])
def test_both_repairs_of_a_merge_and_a_harmless_one(has_note: bool) -> None:
    ctl(f"app init --new {BIND} --signer 0={A}")
    ctl("app key add m --type age")
    assert merge("key add a --type age", "key add x --type age")
    assert merge(f"pin --signer 1={B}", "key add z --type age")
    bare = re.sub("#novakms: key=z .*\n", "", FILE.read_text())
    if not has_note:
        FILE.write_text(bare)
    lines = FILE.read_text().splitlines(keepends=True)
    (key, note), = re.findall(r'line (\d+) adds .*"(.*)"', ctl("app check", USAGE))
    del lines[int(key) - 1]
    for text, generation in (f"{bare}{note}\n", 0), ("".join(lines), 1):
        FILE.write_text(text, newline="\r\n")
        ctl("app key add z --type age")
        assert entries()[-1] == f"key='z age versions=1@{generation} current=1'"
        assert not re.search(b"[^\r]\n", FILE.read_bytes())


def test_two_deployments_share_their_declarations() -> None:
    ctl(f"app init --new --app staging --cluster kms.cluster --app-id 7 --signer 0={A}")
    ctl("app key add users --type secp256k1 --per-user --app staging")
    like = f"app init --like staging --cluster kms.cluster --signer 1={B}"
    assert "same application" in ctl(f"{like} --app-id 7", USAGE)
    assert "even only to derive keys" in ctl(f"{like} --app-id 1001")
    ctl("app init --like staging --app local")
    ctl("app check --like staging --app local")
    for change in "add a --type age", "rotate users", "activate users", "retire users --version 1":
        ctl(f"app key {change} --app staging")
    assert "2 problems" in ctl("app check --like staging --app local", OTHER)
    for state in "current=1", "current=2", "current=2 retired=1":
        steps = re.findall("  novakmsctl (.*)", ctl("app key sync --like staging"))
        assert entries()[-2:] == ["key='a age versions=1@1 current=1'",
                                  f"key='users secp256k1 per-user versions=1-2@1 {state}'"]
        list(map(ctl, steps))
    ctl("app key add a --type p256 --app local")
    assert "never changes" in ctl("app key sync --like local", OTHER)


@pytest.mark.parametrize("name", ["Ada's é", "a\x1b[2J'\\b", "a\nb", "a\x9b1"])
def test_a_printed_command_has_no_control_character(name: str) -> None:
    word, = re.findall("--type TYPE --app (.*)", ctl(f"app init --new --app {shlex.quote(name)}"))
    assert word.isprintable()
    assert subprocess.check_output(["bash", "-c", "printf %s " + word]).decode() == name


def test_tabs_separate_words() -> None:
    FILE.write_text("format=1\nderive_kdf=nova-v2\nkey='m\tage \tversions=1\tcurrent=1'\n")
    assert "m: age" in ctl("app show")


def test_adoption_never_guesses() -> None:
    listing, derive = pathlib.Path("listing"), "--kdf nova-v1 --generation 0"
    listing.write_text(LISTING)
    for words in "--kdf nova-v1", "--generation 0":
        assert "derive calls" in ctl(f"{ADOPT} {words}", USAGE)
    assert "--current wallet=VERSION" in ctl(f"{ADOPT} {derive}", USAGE)
    for current in "wallet=1", "wallet=4", "wallet", "other=1", "wallet=2,wallet=3":
        assert "--current" in ctl(f"{ADOPT} {derive} --current {current}", USAGE)
    whole = f"{ADOPT} {derive} --current wallet=2"
    listing.write_text(LISTING.replace("p256", "hmac-sha256"))
    assert "its own MACs" in ctl(f"{ADOPT} {derive}", USAGE)
    listing.write_text(LISTING)
    for old, new, message in (("key_count=2\n", "", "key_count"), ("count=2", "count=3", "key_count"),
                              ("1001", "7", "application 7"), ("2@1", "2@2", "generation 2"),
                              ("1-3@0", "1-3", "line 3"), ("wallet", "cards", "repeats")):
        listing.write_text(LISTING.replace(old, new))
        assert message in ctl(whole, USAGE)
    listing.write_text("\ufeff" + LISTING, newline="\r\n")
    ctl(whole)
    assert entries()[-4:] == ["derive_generation=0", "derive_kdf=nova-v1", LISTING.split("\n")[1],
                              "key='wallet p256 versions=1-3@0 current=2 retired=1'"]


def test_adoption_keeps_the_rule_for_created_ids() -> None:
    pathlib.Path("listing").write_text(LISTING.replace("wallet", "aws/p256").replace("cards", "aws/x"))
    text = ctl(f"{ADOPT} --kdf nova-v1 --generation 0 --current aws/p256=2")
    assert re.findall(r"(\S+) is marked per-user", text) == ["aws/p256"]
    assert [line for line in entries() if "per-user" in line] == [
        "key='aws/p256 p256 per-user versions=1-3@0 current=2 retired=1'"]
    assert "is public" not in text


def test_adoption_reports_a_public_key_that_createkey_refuses() -> None:
    pathlib.Path("listing").write_text(LISTING.replace("wallet p256", "aws/p256 p256 public"))
    assert "aws/p256 is public" in ctl(f"{ADOPT} --kdf nova-v1 --generation 0 --current aws/p256=2")


def test_records_are_listed_and_compared(make_node: Any) -> None:
    node = f"--dev-dir {make_node().dir}"
    for words in ("key create cards --type xaes-256-gcm", "rotate --yes", "key rotate cards",
                  "key create wallet --type p256 --public"):
        ctl(f"{words} {node}")
    runs = [{"first": 1, "last": 1, "generation": 0}, {"first": 2, "last": 2, "generation": 1}]
    assert json.loads(ctl(f"key show cards --json {node}"))["versions"] == runs
    assert json.loads(ctl(f"key list --json {node}"))["keys"][0]["versions"] == runs
    assert "from version 2    generation 1\n" in ctl(f"key show cards {node}")
    listing = ctl(f"key list --listing {node}")
    assert listing == ctl(f"key list --listing --app-id 1001 {node}")
    pathlib.Path("listing").write_text(listing)
    ctl(f"{ADOPT} --kdf nova-v2 --generation 0")
    for command in "check", "pin":
        assert "another master secret" in ctl(f"app {command} {node}", PERMISSION)
    signer = json.loads(ctl(f"status --json {node}"))["statement_signers"]["1"]
    FILE.write_text(FILE.read_text().replace(C, signer))
    ctl("app key add later --type age")
    assert "2 of the file's 3 keys" in ctl(f"app check {node}")

    good = FILE.read_text()
    cards, _, wallet = entries()[-3:]
    for old, new, line in (("1@0,2@1", "1-2@1", cards), ("p256", "ed25519", wallet),
                           (" public", "", wallet), (wallet, "", wallet),
                           ("1@0,2@1 current=2", "1@0 current=1", cards.replace("t=2", "t=1"))):
        FILE.write_text(good.replace(old, new))
        found = json.loads(run(*f"app check --json {node}".split()).stdout)
        assert [problem["line"] for problem in found["problems"]] == [line] and found["error"]
    FILE.write_text(good)
    assert "app key retire" in ctl(f"key disable wallet --version 1 {node}")
    assert "version 1 of wallet is disabled" in ctl(f"app check {node}", OTHER)


def rotate_master_secret(user: User, world: Any, owner: str) -> str:
    """Returns the new generation's hash."""
    def reaches(name: str, newest: int) -> Callable[[], Any]:
        def state() -> Any:
            found = json.loads(user.run("rotate", "--status", "--json").stdout)
            return (found["state"], found["newest_generation"]) == (name, newest) and found
        return state

    eventually("a rotation can start", reaches("idle", 0), every_s=0.2)
    user.run("rotate", "--yes", "--json", *shlex.split(owner))
    for number in 1, 2:
        User(world, user.home / f"custodian-{number}", number).fetch()
    entry = eventually("it is ready", reaches("ready", 0), every_s=0.2)["transaction"]["entry"]
    world.cluster.net.append_generation(1, entry["hash"], entry["parent_hash"],
                                        entry["encrypted_parent"])
    eventually("the node uses it", reaches("idle", 1), every_s=0.2)
    return str(entry["hash"])


def test_the_printed_commands_follow_a_rotation(tmp_path: pathlib.Path) -> None:
    with small_world(tmp_path) as world:
        net = world.cluster.net
        user, owner = User(world, tmp_path / "home"), f"--identity {net.dir}/owner.key"
        pathlib.Path("kms.cluster").write_text(pathlib.Path(net.state["cluster_file"]).read_text())
        init = f"app init --new --cluster kms.cluster --app-id {net.state['sample_app']['app_id']}"
        assert "only the registry vouches" in ctl(f"{init} --app unproved")
        ctl(f"{init} --measurement {'12' * 32}", PERMISSION)
        assert "do not have" in ctl(f"{init} --signer {C}", PERMISSION)
        measured = f"--measurement {world.measurement(1)}"
        said = ctl(f"{init} {measured}").splitlines()
        note, = (line for line in said if re.search("generation|registry", line))
        assert "note: " in note and "has an administrator" in note
        assert FILE.read_text() == pathlib.Path("unproved").read_text()
        signer = json.loads(ctl("app show --json"))["signer"]
        ctl("app key add aws/secp256k1 --type secp256k1 --per-user")
        ctl("app key add cards --type xaes-256-gcm")
        rpc = f"--rpc-url {net.state['rpc_url']}"
        ctl("app init --new --app tutorial")
        values = {"APP_ID": net.state["sample_app"]["app_id"], "MEASUREMENT": world.measurement(1),
                  "RPC_URL": net.state["rpc_url"]}
        for line in manual.PIN, manual.CHECK:
            ctl(string.Template(line).substitute(values).removeprefix("novakmsctl") + " --app tutorial")
        assert "none compared" in ctl(f"app check {rpc}")
        assert "0 of the file's 2 keys" in ctl(f"app check {rpc} {owner}")
        assert "up to date" in ctl(f"app pin {rpc} --signer {signer}")

        newest_hash = rotate_master_secret(user, world, owner)
        assert "retired generation" in ctl(f"app pin {rpc} --signer {signer}", PERMISSION)
        unmeasured = ctl(f"app check {rpc}", OTHER)
        assert net.state["rpc_url"] not in unmeasured and '--measurement "$MEASUREMENT"' in unmeasured
        check = f"app check --cluster kms.cluster {measured}"
        text = ctl(check, OTHER)
        assert "Existing ids of aws/secp256k1 do not move" in text
        assert "Derived keys stay in generation 0" in text and measured in text
        steps = re.findall("(?m)^  (?:novakmsctl (.*)|# Commit.*)", text)
        assert [" ".join(step.split()[1:3]) or "deploy" for step in steps] == [
            "pin --app", *["key rotate"] * 2, "deploy", *["key activate"] * 2, "deploy",
            *["key retire"] * 2, "deploy"]
        commands = [step for step in steps if step]
        commands[-2:] = commands[-1], commands[-2]  # The former wallet may stay.
        while commands:
            ctl(commands.pop(0))
            assert re.findall("(?m)^  novakmsctl (.*)", ctl(check)) == [
                step for step in steps if step in commands]
            ctl(f"{check} --strict", OTHER if commands[1:] else DONE)
        assert entries()[-5:] == [
            "signer_generation=1", "derive_generation=0", "derive_kdf=nova-v2",
            "key='aws/secp256k1 secp256k1 per-user versions=1@0,2@1 current=2 retired=1'",
            "key='cards xaes-256-gcm versions=1@0,2@1 current=2 retired=1'"]

        net.append_generation(2, "0x" + "22" * 32, "0x" + "33" * 32, "0x" + "44" * 32)
        ctl(check)  # That entry does not descend from the master secret.
        net.append_generation(3, "0x" + "55" * 32, newest_hash, "0x" + "44" * 32)
        assert "the chain has generation 3" in ctl(check, UNAVAILABLE)
        skip = ["rotate", "--skip", "3", "--yes", *shlex.split(owner)]
        eventually("it is skipped", lambda: user.run(*skip, code=None).returncode == DONE, every_s=0.2)
        eventually("the skip counts", lambda: run(*shlex.split(check)).returncode == DONE,
                   every_s=0.2)
        assert "two branches" in ctl(f"app pin {rpc} {measured}", PERMISSION)
        signer = json.loads(ctl("app show --json"))["signer"]
        assert "up to date" in ctl(f"app pin {rpc} {measured} --signer {signer}")
