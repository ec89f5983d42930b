# SPDX-License-Identifier: Apache-2.0
"""novakmsctl's help, suggestions, man page and completion, which all come from its tables."""
import json
import pathlib
import re
import shlex
import subprocess

import pytest

from harness import DEADLINE_S, ROOT, program
from test_cli import DONE, GROUPS, USAGE, complete, run

TABLE = json.loads(run("--help", "--json").stdout)["commands"]
CLUSTER = "cluster registry kms-app-id chain-id timeout anchor-dir"
NODES = f"{CLUSTER} server server-wallet rpc-url dev-dir measurement attestation-root"
CALLER = f"{NODES} identity"
USER = f"{CALLER} app user"
SIGNING = "sign-with request submit show-text signature"
OWNER = f"{SIGNING} app-id permission issued"
CHECKS = f"{CLUSTER} rpc-url measurement attestation-root nodes client-port ignore"
ORIGIN = "origin origin-measurement administrator"
HOSTS = "role any-host nodes owner trust-owner"
SENDING = f"{CLUSTER} rpc-url send-with safe-file"
# Scripts rely on these, so an option is never removed.
OPTIONS = {
    "derive": f"{CALLER} app context format generation kdf length",
    "put": f"{CALLER} durability file format if-version key-format only-new or-same ttl",
    "get": f"{CALLER} consistent format key-format out proven-absence",
    "delete": f"{CALLER} durability if-version key-format",
    "list": f"{CALLER} key-format limit prefix",
    "batch": f"{CALLER} app consistent durability format generation kdf key-format or-same",
    "app init": f"{NODES} {ORIGIN} {HOSTS} app app-id signer new like from kdf generation current",
    "app pin": f"{NODES} {ORIGIN} {HOSTS} app app-id signer",
    "app show": "app",
    "app check": f"{CALLER} {SIGNING} app like strict owner permission issued role trust-owner "
                 "losses-before delay reviewed",
    "app create": f"{SENDING} owner delay",
    "app allow": f"{SENDING} app app-id role any-host pcr trust-owner",
    "app grants": f"{CLUSTER} rpc-url app app-id role",
    "app revoke": f"{SENDING} app app-id yes",
    "app delay": f"{SENDING} app app-id",
    "app transfer": f"{SENDING} app app-id trust-owner",
    "app serve": SENDING,
    "app suspend": SENDING,
    "app registrar": SENDING,
    "app key add": "app type per-user public",
    "app key import": f"{NODES} app file address public-key password-file signer",
    "app key rotate": "app",
    "app key activate": "app version",
    "app key retire": "app version",
    "app key sync": "app like",
    "key create": f"{CALLER} app {OWNER} expected-public-key generation public type signer",
    "key rotate": f"{CALLER} app confirm-reuse from-version generation signer",
    "key disable": f"{CALLER} app {OWNER} version signer",
    "key enable": f"{CALLER} app {OWNER} version signer",
    "key show": f"{CALLER} signer app {OWNER}",
    "key list": f"{CALLER} {OWNER} app listing signer",
    "public-key": f"{USER} {OWNER} signer format network schnorr script-root taproot version",
    "verify-statement": "app app-id format name signer user version",
    "sign": f"{USER} der digest file format input-format out schnorr script-root taproot version",
    "encrypt": f"{USER} associated-data associated-data-file file format input-format out",
    "decrypt": f"{USER} associated-data associated-data-file file format input-format out version",
    "rewrap": f"{USER} associated-data associated-data-file file format input-format out",
    "mac": f"{USER} bare file format input-format out version",
    "verify-mac": f"{USER} file input-format version",
    "secret set": f"{CALLER} {OWNER} app env-file file format salt skip-attestation signer",
    "secret list": f"{CALLER} {OWNER} app signer",
    "secret delete": f"{CALLER} {OWNER} app signer",
    "doctor": f"{CHECKS} {ORIGIN} add new-cluster safe-file save-origin",
    "upgrade": f"{CHECKS} add give-up gone once pin revoke revoke-newer safe-file stop-with "
               "vulnerable yes",
    "recover": f"{CHECKS} add give-up gone once safe-file",
    "whoami": f"{CALLER}",
    "usage": f"{CALLER}",
    "status": f"{CALLER}",
    "nodes": f"{CALLER}",
    "verify": f"{NODES} at document image save",
    "identity": "",
    "cluster init": "rpc-url kms-registry kms-generations chain-id registry kms-app-id timeout "
                    "chain-sources chain-ca administrator",
    "certificate": f"{CALLER} lifetime out",
    "backup": f"{CALLER} {SIGNING} check hash permission salvage unproven until signer",
    "restore": f"{CALLER} {SIGNING} app app-id key-format nonce prefix salvage until yes signer",
    "permit": f"{CALLER} {SIGNING} app signer app-id out scope ttl until",
    "request show": "",
    "request sign": "identity sign-with signature yes",
    "rotate": f"{CALLER} {SIGNING} abandon generation permission safe-file skip status until yes",
    "anchor": f"{CLUSTER} dev-dir rpc-url server server-wallet strict-rule",
    "approve": f"{CALLER} backup final-generation recipient sync text ttl withdraw yes "
               "strict-rule void-through",
    "audit": f"{CALLER} {OWNER} app as before file follow kind out signer since",
    "recovery status": f"{NODES}",
    "recovery fetch": f"{CALLER} {ORIGIN} out recipient trust-unproved-secret strict-rule",
    "custodian sync": f"{CLUSTER} rpc-url measurement attestation-root identity recipient out wait "
                      f"{ORIGIN} trust-unproved-secret",
    "recovery check": f"{CALLER} recipient strict-rule",
    "recovery give": f"{CLUSTER} attestation-root chain-rpc confirm-generation identity measurement "
                     "recipient skip-attestation strict-rule switch-branch text without-text yes",
    "exit kit": "allow-missing app app-id backup-file backup-hash out recipient",
    "exit open": "app app-id associated-data associated-data-file aws bare context encryption-context "
                 "file form format generation identity input-format kdf key-format length network out "
                 "password-file script-root signer taproot type user users version",
    "recovery resume": f"{CALLER} {SIGNING} yes",
}


def help_of(name: str) -> str:
    done = run(*name.split(), "--help")
    assert done.returncode == DONE
    return str(done.stdout.decode())


def test_each_command_keeps_its_options() -> None:
    assert {row["name"]: sorted(option["name"] for option in row["options"]) for row in TABLE} == {
        name: sorted(["json", *options.split()]) for name, options in OPTIONS.items()}


def test_help_fits_100_columns_and_has_an_example() -> None:
    for name in ["", *GROUPS, *OPTIONS]:
        text = help_of(name)
        assert max(map(len, text.splitlines())) <= 100, name
        assert name not in OPTIONS or f"example:\n  novakmsctl {name} " in text


def test_the_overview_fits_one_screen() -> None:
    lines = help_of("").splitlines()
    assert len(lines) < 24 and max(map(len, lines)) <= 80
    assert run("help").stdout.decode() == run("-h").stdout.decode() == help_of("")
    assert set(re.findall('"(.*?)"', help_of(""))) <= set(OPTIONS)


def test_the_overview_starts_with_commands_that_work(tmp_path: pathlib.Path) -> None:
    lines = re.findall("^  novakmsctl (app .*)", help_of(""), re.M)
    assert lines[0] == "app init --new" and f"novakmsctl {lines[0]}" in (ROOT / "README.md").read_text()
    for line in lines:
        done = run(*line.split(), "--app", tmp_path / "novakms.app")
        assert done.returncode == DONE, done.stderr
    assert b"users" in done.stdout and b"cards" in done.stdout


def listed(text: str) -> list[str]:
    return re.findall(r"^  ([a-z]\S*(?: \S+){0,2})  ", text, re.M)


def test_the_overview_leads_to_every_command() -> None:
    topics = re.findall(r"^  novakmsctl help (\w+)", help_of(""), re.M)
    assert topics == ["developer", "owner", "operator", "custodian", "options", "all"]
    texts = {topic: help_of("help " + topic) for topic in topics}
    assert max(len(line) for text in texts.values() for line in text.splitlines()) <= 100
    roles = {topic: listed(texts[topic]) for topic in topics[:4]}
    assert listed(texts["all"]) == [name for names in roles.values() for name in names]
    assert set(listed(texts["all"])) == set(OPTIONS)
    for name, expected in (("sign", "developer"), ("secret set", "owner"), ("rotate", "operator"),
                           ("recovery give", "custodian")):
        assert [role for role in roles if name in roles[role]] == [expected]
    for topic in "options", "all":
        assert "[NOVAKMS_CLUSTER]" in texts[topic] and "exit status:" in texts[topic]
    rows = json.loads(help_of("help owner --json"))["commands"]
    assert [row["name"] for row in rows] == roles["owner"]
    assert help_of("help application") == texts["developer"]


def test_a_topic_hides_no_command() -> None:
    assert run("help", "custodian", "sync").stdout.decode() == help_of("custodian sync")
    assert listed(help_of("custodian")) == ["custodian sync"]
    assert help_of("help custodian --json") == help_of("custodian --json")
    for line in "operator", "help operators", "help owner operator", "help key owner":
        done = run(*line.split())
        assert (done.returncode, done.stdout) == (USAGE, b"") and b"help all" in done.stderr


def test_help_leads_to_the_application_file() -> None:
    assert listed(help_of("help developer"))[0] == "app init"
    assert re.findall(r"[\w ]*rotate", help_of("")) == ["app key rotate"]
    assert "app key rotate" in help_of("rotate") and "app key rotate" in help_of("key rotate")


def test_help_is_about_its_own_command() -> None:
    assert run("help", "sign").stdout.decode() == help_of("sign")
    assert not re.search("audit|share|custodian|certificates|derive", help_of("sign"))
    assert "NOVAKMS_IDENTITY" in help_of("sign") and "NOVAKMS_IDENTITY" not in help_of("recovery fetch")


def test_the_examples_parse() -> None:
    """With --help after it, an example is parsed but not run."""
    for row in TABLE:
        example = re.sub(r"\$(CONTRACT|OWNER)", "0x" + "12" * 20, row["example"])
        words = shlex.split(example.replace("$MEASUREMENT", "0x" + "12" * 32))[1:]
        assert json.loads(run(*words, "--help", "--json").stdout) == {"commands": [row]}
        named = {word[2:] for word in words if word[:2] == "--"}
        assert named <= {"json", *OPTIONS[row["name"]].split()}


@pytest.mark.parametrize("line, meant", [
    ("rotate cards", ["app key rotate", "key rotate"]),
    ("create cards", ["app create", "key create"]), ("lsit", ["list"]),
    ("key rotat cards", ["key rotate"]), ("key sign k", ["sign"]), ("publickey k", ["public-key"]),
    ("list secrets", ["secret list"]), ("secrets", ["secret set", "secret list", "secret delete"]),
    ("key delete k", []), ("delete a b", []), ("frobnicate", []),
    pytest.param("x" * 500, [], id="long")])
def test_the_command_that_was_meant_is_suggested(line: str, meant: list[str]) -> None:
    done = run(*line.split())
    assert (done.returncode, done.stdout) == (USAGE, b"")
    assert re.findall('"(.*?)"', done.stderr.decode().partition("Did you mean")[2]) == meant


def test_the_man_page_and_the_completion_are_current() -> None:
    subprocess.run([ROOT / "tools/internal/gen-ctl", "--check", program("novakmsctl")], check=True,
                   timeout=DEADLINE_S)


def test_completion_follows_the_tables(tmp_path: pathlib.Path) -> None:
    (tmp_path / "file").touch()
    assert complete("--unproven", "bac") == ["backup"]
    assert complete("--timeout", "=", "1s", "who") == ["whoami"]
    assert complete("--kdf", "") == complete("derive", "--kdf", "=", "n") == ["nova-v1", "nova-v2"]
    assert complete("delete", "k", "--if-version", "") == ["any"]
    assert complete("permit", "--scope", "r") == ["rotation"]
    assert complete("he") == ["help"] and complete("help", "op") == ["operator", "options"]
    assert complete("help", "who") == ["whoami"] and complete("help", "custodian", "") == ["sync"]
    assert complete("anchor", "") == ["add", "remove"]
    for words in ["backup", "--check"], ["recovery", "give"], ["get", "k", "--out"], ["batch", "put"]:
        assert complete(*words, f"{tmp_path}/") == [f"{tmp_path}/file"]
    for words in ["certificate", "--out"], ["put"], ["restore", "--nonce"]:
        assert complete(*words, f"{tmp_path}/") == []
