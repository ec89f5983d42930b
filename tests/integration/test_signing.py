# SPDX-License-Identifier: Apache-2.0
"""The ways to sign of docs/operators/signing.md: a key on a development node, and a real Safe."""
import json
import pathlib
import shlex
import shutil
from collections.abc import Iterator
from typing import Any

import pytest

from chain import KMS_APP, SAMPLE_APP
from attestation_lib import TEST_ROOT
from devnet_chain import cast
from devnet_custody import GIVERS, other_host
from devnet_lib import Devnet
from devnet_safe import private_key, signing_program
from harness import Node, Wallet, eventually
from scenario import ctl
from test_devnet import Net, devnet
from test_owner import DONE, OTHER, PERMISSION, USAGE, App, Done, key_file, read

REQUEST = pathlib.Path("request")


@pytest.fixture(autouse=True)
def own_directory(tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


@pytest.fixture
def owned(node: Node, tmp_path: pathlib.Path) -> App:
    return App(node, tmp_path)


def sign(key: object, request: object = REQUEST, code: int = DONE) -> Any:
    done = ctl("request", "sign", request, "--identity", key, "--yes", "--json", code=code)
    return json.loads(done.stdout)


def test_every_signed_command_has_every_way() -> None:
    for row in json.loads(ctl("--help", "--json").stdout)["commands"]:
        names = {option["name"] for option in row["options"]}
        if "signature" in names and row["name"] != "request sign":
            assert names >= {"identity", "sign-with", "request", "submit", "show-text"}, row["name"]


def test_one_key_signs_by_program_and_by_request(owned: App) -> None:
    owned.conn.call("Put", key=b"k", value=b"v")
    of_cluster = ("--dev-dir", owned.node.dir), owned.node.dir / "node.key"
    of_app = owned.where, owned.key
    for (where, key), command, result in (
            (of_app, "key create k --type p256", "p256"), (of_app, "secret set A 1", "stored"),
            (of_app, "audit", "key.created"), (of_cluster, "backup file", "record"),
            (of_cluster, f"restore file --app-id {owned.id} --yes", "restored"),
            (of_cluster, f"permit {Wallet().text} --ttl 1d", " 0x")):
        words, request = (*where, *command.split()), command.split()[0]
        assert "Nothing is done yet" in ctl(*words, "--request", request).stdout
        assert "has no signature" in ctl(*words, "--submit", request, code=PERMISSION).stderr
        assert sign(key, request)["missing_signers"] == 0
        for way in ("--submit", request), ("--sign-with", signing_program(str(key))):
            eventually(command, lambda: result in ctl(*words, *way).stdout, every_s=0.3)


def test_a_returned_request_cannot_extend_the_expiry(owned: App) -> None:
    for command in "secret list", f"permit {Wallet().text} --scope audit --ttl 1d":
        words = *owned.where, *command.split()
        submit = *words, "--submit", REQUEST, "--identity", owned.key
        text = json.loads(ctl(*words, "--request", REQUEST, "--json").stdout)["text"]
        assert text in ctl(*submit).stderr
        until = text[-10:]
        REQUEST.write_text(REQUEST.read_text().replace(until, str(int(until) + 86400)))
        assert "was altered" in ctl(*submit, code=USAGE).stderr
        REQUEST.unlink()


def test_a_signer_refuses_hidden_and_future_dates(owned: App) -> None:
    for command in f"permit {Wallet().text} --scope audit --ttl 90d", "secret delete A":
        REQUEST.unlink(missing_ok=True)
        ctl(*owned.where, *command.split(), "--request", REQUEST)
        honest = REQUEST.read_text()
        fields = json.loads(honest)
        sign(owned.key)
        altered = {json.dumps({**fields, "until": 0}),
                   honest.replace(str(fields["until"]), str(fields["until"] + 3600)),
                   honest.replace(f"issued={fields['issued']}", f"issued={fields['issued'] + 3600000}")}
        for text in altered - {honest}:
            REQUEST.write_text(text)
            sign(owned.key, code=USAGE)


def test_signing_keeps_what_happened_to_the_file_meanwhile(owned: App) -> None:
    ctl(*owned.where, "secret", "delete", "A", "--request", REQUEST)
    ctl(*owned.where, "secret", "delete", "B", "--request", "other")
    fields = json.loads(REQUEST.read_text())
    fields["texts"][0]["signatures"] = theirs = ["0x" + "11" * 65]
    pathlib.Path("cosigned").write_text(json.dumps(fields))
    pathlib.Path("wallet").write_text(f'cp "$1" {REQUEST}\n{signing_program(str(owned.key))} "$2"\n')
    words = "request", "sign", REQUEST, "--yes", "--sign-with"
    ctl(*words, "sh wallet cosigned")
    saved = json.loads(REQUEST.read_text())["texts"][0]["signatures"]
    assert len(saved) == 2 and saved[:1] == theirs
    assert "not saved" in ctl(*words, "sh wallet other", code=OTHER).stderr
    assert REQUEST.read_text() == pathlib.Path("other").read_text()


def test_a_request_that_cannot_be_used_gets_its_cause(owned: App) -> None:
    def refusal(name: object) -> str:
        return str(ctl("request", "sign", name, "--identity", owned.key, "--yes", stdin=text,
                       code=USAGE).stderr)

    ctl(*owned.where, "secret", "delete", "A", "--request", "-", code=USAGE)
    assert not pathlib.Path("-").exists()
    ctl(*owned.where, "secret", "delete", "A", "--request", REQUEST)
    text = REQUEST.read_text()
    assert "regular file" in refusal("/dev/stdin")
    issued = json.loads(text)["issued"]
    for content, cause in ((text.encode("utf-16"), "UTF-16"),
                           (text.replace("NovaKMS:", "NovaKMS:\n").encode(), "in line "),
                           (text.replace(str(issued), str(issued + 420000)).encode(), "clock shows 20")):
        REQUEST.write_bytes(content)
        assert cause in refusal(REQUEST)


def test_a_signing_program_gets_words_and_no_shell(owned: App) -> None:
    script = pathlib.Path("my signer")
    script.write_text('#!/bin/sh\nprintf "%s\\n" "$@" > words\ncat > input\necho Confirm on the device\n'
                      + signing_program(str(owned.key)) + ' "$4"\n')
    script.chmod(0o700)
    words = *owned.where, "secret", "list", "--sign-with"
    shown = ctl(*words, """'./my signer' $HOME;* "it's" '' """, stdin="not for the signer").stderr
    *given, text = pathlib.Path("words").read_text().splitlines()
    assert given == ["$HOME;*", "it's", ""] and text.startswith("NovaKMS:ListSecrets:") and text in shown
    assert pathlib.Path("input").read_text() == ""
    other = signing_program(str(key_file(pathlib.Path("other"), Wallet())))
    for program, code, message in (
            ("./absent hunter2", OTHER, "could not be run"), ("false hunter2", OTHER, "exit status 1"),
            ("echo hunter2", OTHER, "last line"), ("true", OTHER, "last line"), ("yes", OTHER, "failed"),
            ("'hunter2", USAGE, "quotes"), ("x " * 65, USAGE, "fewer"),
            (other, PERMISSION, "app's owner")):
        error = ctl(*words, program, code=code).stderr
        assert message in error and "hunter2" not in error


def test_only_what_was_signed_is_submitted(owned: App) -> None:
    words = *owned.where, "secret", "set", "A"
    shown = ctl(*words, "hunter2", "--request", REQUEST, "--json").stdout
    unsigned, salt = REQUEST.read_text(), pathlib.Path("request.salt").read_text()
    assert all(secret not in unsigned + shown for secret in ("hunter2", salt))
    sign(key_file(pathlib.Path("other"), Wallet()), code=PERMISSION)
    ctl("request", "sign", REQUEST, "--identity", owned.key, code=OTHER)  # Nobody confirms.
    assert "exists" in ctl(*words, "x", "--request", REQUEST, code=OTHER).stderr
    assert REQUEST.read_text() == unsigned
    sign(owned.key, shutil.copy(REQUEST, "returned"))
    both = "--submit", "returned", "--submit", REQUEST
    assert "returned.salt" in ctl(*words, "hunter2", *both[:2], code=USAGE).stderr
    for other in "set A hunter3", "set B hunter2", "delete A":
        assert "another request" in ctl(*owned.where, "secret", *other.split(), *both, code=OTHER).stderr
    for conflict in "--request new", "--show-text", "--issued 1":
        ctl(*words, "hunter2", *both, *conflict.split(), code=USAGE)
    assert owned.names() == []
    ctl(*words, "hunter2", *both)
    assert read(owned.conn, "A").value == b"hunter2"

    text, until = json.loads(shown)["text"], str(json.loads(unsigned)["until"])
    for old, new in ((text, "0x" + "12" * 32), (text, f"NovaKMS:TLS:v1:1:{'12' * 32}:1:{until}"),
                     (":app=", "\\u001b:app="), (":" + until, ":9" + until), ("[]", "[1]"),
                     ('"unknown"', '"safe"'), (unsigned, "")):
        REQUEST.write_text(unsigned.replace(old, new))
        sign(owned.key, code=USAGE)
    REQUEST.write_text(unsigned.replace(until, "1000"))
    assert "expired" in sign(owned.key, code=PERMISSION)["error"]["message"]
    REQUEST.write_text("\ufeff" + unsigned, newline="\r\n")
    assert "needs 1 more signer" in ctl("request", "show", REQUEST).stdout


def test_a_wrong_signature_replaces_no_permission(owned: App) -> None:
    delegate, file = Wallet(), pathlib.Path("permission")
    key = key_file(pathlib.Path("delegate"), delegate)
    for where, owner in ((owned.where[:4], owned.node.dir / "node.key"),
                         ((*owned.where, "--scope", "secrets"), owned.key)):
        words = *where, "permit", delegate.text, "--out", file
        until = json.loads(ctl(*words, "--identity", owner, "--json").stdout)["until"]
        working = file.read_text()
        for wrong in ("--signature", "0x12"), ("--signature", "0x"), ("--identity", key):
            ctl(*words, "--until", until, *wrong, code=PERMISSION)
        assert file.read_text() == working
    listing = *owned.where, "secret", "list", "--permission", file
    assert "The delegate signs" in ctl(*listing, "--request", REQUEST).stdout
    sign(key)
    ctl(*listing, "--submit", REQUEST)


class Site:
    """A devnet of one node, with approval on and a Safe as the owner."""

    def __init__(self, directory: pathlib.Path) -> None:
        self.net = Net(directory, "--direct", "--safe", "--approval", "--set", "START_WAIT_SECONDS=1")
        self.dir, self.state, self.safe = directory, self.net.state, Devnet(directory).safe
        self.keys = self.safe.key_files
        self.owners = [word for key in self.keys[:2] for word in ("--sign-with", signing_program(key))]
        self.cluster = ("--registry", self.state["nova_app_registry"], "--kms-app-id", KMS_APP,
                        "--measurement", self.state["measurements"][str(KMS_APP)],
                        "--attestation-root", TEST_ROOT, "--anchor-dir", directory / "anchors")

    def ctl(self, *words: object, code: int | None = DONE) -> Done:
        return ctl("--rpc-url", self.safe.url, *self.cluster, *words, code=code)

    def collect(self, *words: object) -> Done:
        """Requests, has two owners sign, and submits."""
        REQUEST.unlink(missing_ok=True)
        self.ctl(*words, "--request", REQUEST)
        assert [sign(key)["missing_signers"] for key in self.keys[1:]] == [1, 0]
        return self.ctl(*words, "--submit", REQUEST)

    def fetch(self) -> None:
        for number in GIVERS:
            self.ctl("recovery", "fetch", "--identity", self.dir / f"custodian-{number}.key",
                     "--out", number)

    def lose_and_recover(self) -> None:
        self.net.do("kill", "1")
        self.net.do("start", "1")
        url = self.state["rpc_url"]
        for number in GIVERS:
            ctl("recovery", "give", f"{number}/share-{number}.age", *self.cluster, "--yes",
                "--chain-rpc", url, "--chain-rpc", other_host(url),
                "--identity", self.dir / f"custodian-{number}.key")
        self.net.do("wait")


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Site]:
    directory = tmp_path_factory.mktemp("safe")
    try:
        yield Site(directory)
    finally:
        devnet(directory, "down")


def test_a_safes_owners_sign_in_every_way(site: Site) -> None:
    words = "secret", "list", "--app-id", SAMPLE_APP
    shown = json.loads(site.ctl(*words, "--request", REQUEST, "--json").stdout)
    digest = shown["safe"]["message_hash"]
    assert digest == cast("call", "--rpc-url", site.safe.url, site.safe.address, "getMessageHash(bytes)",
                          cast("hash-message", shown["text"]))
    assert digest in ctl("request", "show", REQUEST).stdout
    for name, key in zip("abc", site.keys):
        sign(key, shutil.copy(REQUEST, name))
    twice = site.ctl(*words, "--submit", "a", "--submit", "a", code=PERMISSION)
    assert "only 1 of the 2" in twice.stderr
    sign(site.state["sample_app"]["key_file"], "a", code=PERMISSION)
    for first, second in ("a", "b"), ("b", "a"), ("c", "a"):
        site.ctl(*words, "--submit", first, "--submit", second)
    site.ctl(*words, "--submit", "a", "--identity", site.keys[2])
    site.ctl(*words, *site.owners)

    # Safe's web application has the owners sign typed data. Some devices return a v of 0 or 1.
    one, two = (cast("wallet", "sign", "--no-hash", "--private-key", private_key(key), digest)
                for key in site.keys[:2])
    for signatures in one + two[2:], two + one[2:], f"{one},{two[:-2]}{int(two[-2:], 16) - 27:02}":
        site.ctl(*words, "--issued", shown["issued"], "--signature", signatures)
        site.ctl(*words, "--submit", REQUEST, "--signature", signatures)

    site.ctl(*words, "--submit", REQUEST, code=PERMISSION)
    site.net.do("safe-approve", str(REQUEST.absolute()))
    eventually("the node has the approval",
               lambda: site.ctl(*words, "--submit", REQUEST, code=None).returncode == DONE, every_s=1)


def test_a_safe_permits_restores_and_resumes(site: Site) -> None:
    taker, file = Wallet(), pathlib.Path("permission")
    key = key_file(pathlib.Path("taker"), taker)
    app = "--identity", site.state["sample_app"]["key_file"]
    permit = "permit", taker.text, "--out", file
    site.collect(*permit)
    working = file.read_text()
    site.ctl(*permit, "--identity", site.keys[0], code=PERMISSION)
    site.ctl(*permit, "--until", working.split()[0], "--signature", "0x" + "12" * 130, code=PERMISSION)

    node = site.net.node
    without_chain = "--server", node["url"], "--server-wallet", node["wallet"], *permit[:3]
    assert "not replaced" in ctl(*without_chain, file, "--identity", key, code=OTHER).stderr
    assert "not checked" in ctl(*without_chain, "joined", "--submit", REQUEST).stderr
    assert file.read_text() == pathlib.Path("joined").read_text() == working
    for ttl in "1d", "2d":  # The same key may renew.
        ctl(*without_chain, "renewed", "--identity", key, "--ttl", ttl)

    site.fetch()
    assert "approval: on" in pathlib.Path("1/share-1.txt").read_text()
    site.ctl("backup", "older", "--identity", key, "--permission", file)
    site.ctl("put", "greeting", "hello", *app)
    site.ctl("backup", "newer", *site.owners)
    site.lose_and_recover()
    site.collect("restore", "older", "newer", "--yes")
    assert site.ctl("get", "greeting", *app).stdout == "hello"

    site.lose_and_recover()
    stale = site.ctl("restore", "older", "newer", "--yes", "--submit", REQUEST, code=OTHER)
    assert "another request" in stale.stderr
    assert "nothing was changed" in site.ctl("recovery", "resume", *site.owners, code=OTHER).stderr
    site.ctl("recovery", "resume", "--request", "resume")
    sign(site.keys[0], "resume")
    last = site.ctl("recovery", "resume", "--submit", "resume", "--identity", site.keys[1], code=OTHER)
    assert "nothing was changed" in last.stderr
    assert "served again" in site.collect("recovery", "resume").stdout


def test_a_safe_rotates_with_a_transaction_file(site: Site) -> None:
    batch = pathlib.Path("batch.json").absolute()

    def status() -> Any:
        return json.loads(site.ctl("rotate", "--status", "--json", "--safe-file", batch).stdout)

    eventually("a rotation can start", lambda: status()["state"] == "idle", every_s=0.3)
    site.ctl("rotate", "--request", "unsigned")
    assert "nothing was changed" in site.ctl(
        "rotate", "--submit", "unsigned", *site.owners, code=OTHER).stderr
    site.collect("rotate", "--json", "--safe-file", batch)
    assert not batch.exists()
    site.fetch()
    transaction = eventually("it is ready", lambda: status()["transaction"], every_s=0.3)
    assert cast("calldata", *shlex.split(transaction["command"])[3:8]) == transaction["data"]
    site.net.do("safe-execute", str(batch))
    eventually("the node switches", lambda: status()["newest_generation"] == 1, every_s=0.3)
    assert "has no transactions" in site.net.refused("safe-execute", str(batch))
