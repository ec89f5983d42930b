# SPDX-License-Identifier: Apache-2.0
"""Everyday input and slips: pasted secrets, repeated options, and outputs with the wrong name."""
import base64
import json
import pathlib
import shutil
import subprocess
from typing import Any

import pytest

import harness
from harness import Node
from test_cli import DONE, OTHER, USAGE, run

RELEASED = harness.ROOT / "tests/vectors/03c4a16"
Path = pathlib.Path
PEM = b"Bag Attributes\n-----BEGIN PRIVATE KEY-----\nAAAA\n-----END PRIVATE KEY-----\n"


@pytest.fixture(scope="module")
def ctl(node: Node) -> Any:
    def call(*words: object, code: int = DONE, says: str | None = None, stdin: bytes = b"") -> bytes:
        done = run("--dev-dir", node.dir, *words, stdin=stdin)
        assert done.returncode == code, done.stderr
        assert b"warning" not in done.stderr if says is None else says in done.stderr.decode()
        assert b"s3cret" not in done.stderr
        return bytes(done.stdout)

    call("key", "create", "files", "--type", "xaes-256-gcm")
    call("key", "create", "wallet", "--type", "secp256k1")
    call("put", "k", "v")
    return call


def start(name: str, *words: Any) -> subprocess.CompletedProcess[str]:
    return subprocess.run([harness.program(name), *words], capture_output=True, text=True, check=True,
                          env=harness.plain_environment(), timeout=harness.DEADLINE_S)


def test_wrapped_base64_is_refused(ctl: Any) -> None:
    assert not ctl("secret", "set", "--env-file", "-", stdin=b"A=" + b"q83v" * 16 + b"\ns3cretXYZw==\n",
                   code=USAGE, says="line 2 looks like the end of a base64 value")
    ctl("secret", "set", "--env-file", "-", stdin=b"A=" + b"q83v" * 16 + b"\n\ns3cretXYZwA=\n",
        code=USAGE, says="line 3 looks like")


@pytest.mark.parametrize("width,rest", [(38, "\nredisPass="), (64, "\n\nLICENSE=")])
def test_an_empty_entry_may_follow_a_token(ctl: Any, width: int, rest: str) -> None:
    ctl("secret", "set", "--env-file", "-", stdin=f"A={'q' * width}{rest}\n".encode(), says="")


@pytest.mark.parametrize("value,cause", [
    ("s3cret\u00a0", "no-break"), ("\u00a0's3cret'", "no-break"), ("\u201es3cret\u201c", "quotes"),
    ("\u201ds3cret\u201d", "quotes"), ("\u00abs3cret\u00bb", "quotes"), (r"'a\\s3cret'", "backslashes"),
    (r"a\ns3cret", "line break"), ("ENC[AES256_GCM,data:s3cret]", "sops"),
    ('{"a": "b #s3cret"}', "ends at a #"), (" #s3cret", "ends at a #"), ('{"a": 1} # note', None),
    ('"encrypted:s3cret"', "dotenvx"), (r'"a\\b\n"', None), (r"'a\n'", None)])
def test_a_doubtful_entry_gets_a_warning(ctl: Any, value: str, cause: str | None) -> None:
    ctl("secret", "set", "--env-file", "-", stdin=f"A={value}\n".encode(), says=cause)


@pytest.mark.parametrize("encoding,cause", [("utf-8-sig", "byte-order mark"), ("utf-16", "UTF-16"),
                                            ("utf-16-be", "UTF-16")])
def test_a_doubtful_file_gets_a_warning(ctl: Any, encoding: str, cause: str) -> None:
    value = "s3cret".encode(encoding)
    ctl("secret", "set", "A", "-", stdin=value, says=cause)
    ctl("secret", "set", "A", value.hex(), "--format", "hex")


def test_env_files_combine(ctl: Any, node: Node, tmp_path: Path) -> None:
    (tmp_path / "env").write_text("X=1\nY=1\n")
    ctl("secret", "set", "--env-file", tmp_path / "env", "--env-file", "-", stdin=b"Y=2\nZ=2\n")
    assert start("novakms-agent", "--dev-dir", node.dir, "--wait", "20s", "--secrets-env", "X,Y,Z", "--",
                 "printenv", "X", "Y", "Z").stdout.split() == ["1", "2", "2"]


def test_kinds_combine(ctl: Any) -> None:
    audit = "audit", "--as", "app", "--kind"
    harness.eventually("the event is written", lambda: b"key.created" in ctl(*audit, "key"))
    for first, second in ("key", "secret"), ("secret", "key"):
        assert b"key.created" in ctl(*audit, first, "--kind", second)


def test_a_wrappers_default_is_overridden(ctl: Any) -> None:
    ciphertext = ctl("encrypt", "files", "--associated-data=s3cret", "--associated-data=b", stdin=b"x",
                     says="--associated-data is repeated")
    assert ctl("decrypt", "files", "--associated-data=b", stdin=ciphertext) == b"x"
    ctl("restore", "missing", "--app-id=1001", "--prefix=a", "--prefix=b", code=OTHER,
        says="--prefix is repeated")


def test_other_repeats_keep_the_last_value(ctl: Any, node: Node) -> None:
    assert ctl("list", "--prefix=s3cret", "--prefix=k", says="--prefix is repeated") == b"k\n"
    ciphertext = ctl("encrypt", "files", "--associated-data=b", stdin=b"x")
    ctl("decrypt", "files", "--associated-data=a", "--associated-data=b", stdin=ciphertext, says="last")
    assert "--dev-dir is repeated" in start("novakms-agent", "--dev-dir=none", "--dev-dir", node.dir,
                                            "--", "true").stderr
    assert "--rpc is repeated" in start("nova-kms", "--rpc=a", "--rpc=b", "--version").stderr


def kept(file: Path) -> list[bytes]:
    return [copy.read_bytes() for copy in sorted(file.parent.glob("*.kept-*"))]


@pytest.mark.parametrize("name", ["app.odyn", "kms.backup", "share-1.age", "share-1.txt", "age"])
def test_no_output_replaces_what_cannot_be_made_again(ctl: Any, node: Node, tmp_path: Path,
                                                      name: str) -> None:
    made = {"age": subprocess.check_output("age-keygen"),
            "app.odyn": b'{"wallet":"0x%s","encryption":"0x%s"}\n' % (b"1" * 64, b"2" * 96)}
    content = made.get(name) or [*RELEASED.rglob(name)][0].read_bytes()
    file = tmp_path / name
    file.write_bytes(content)
    (tmp_path / "client.key").symlink_to(name)
    for words in (["get", "k"], ["encrypt", "files"], ["sign", "wallet"], ["permit", node.wallet],
                  ["audit"], ["certificate"]):
        out = tmp_path if words == ["certificate"] else tmp_path / "client.key"
        ctl(*words, "--out", out, stdin=bytes(32), code=OTHER, says="not replaced")
    ctl("encrypt", "files", "--out", file, code=OTHER, says="not replaced")
    assert file.read_bytes() == content and not kept(file)


def test_no_output_replaces_a_key_in_use(ctl: Any, node: Node, tmp_path: Path) -> None:
    shutil.copy(node.dir / "app.key", tmp_path / "mine")
    ctl("get", "k", "--identity", f"{tmp_path}/./mine", "--out", tmp_path / "mine", code=OTHER,
        says="identity in use")
    for name in "app.key", "node.key":
        ctl("get", "k", "--out", node.dir / name, code=OTHER, says="identity in use")


def test_a_token_is_refreshed_and_each_old_one_is_kept_once(ctl: Any, tmp_path: Path) -> None:
    file = tmp_path / "token"
    for digit, says in ("1", None), ("1", None), ("2", "kept-1"), ("1", "kept-2"), ("3", "kept-1"):
        ctl("put", "token", digit * 64)
        ctl("get", "token", "--out", file, says=says)
        assert file.read_text() == digit * 64
        file.chmod(0o640)
    ctl("decrypt", "files", "--out", file, stdin=ctl("encrypt", "files", stdin=b"4" * 64), says="kept-3")
    assert file.read_text() == "4" * 64 and kept(file) == [b"1" * 64, b"2" * 64, b"3" * 64]
    assert {path.stat().st_mode & 0o777 for path in tmp_path.iterdir()} == {0o640}


def test_what_may_be_a_key_is_kept(ctl: Any, tmp_path: Path) -> None:
    file = tmp_path / ("f" * 255)
    age_key = subprocess.check_output("age-keygen").splitlines()[-1]
    generate = "openssl", "genpkey", "-quiet", "-outform", "DER", "-algorithm"
    keys = [subprocess.check_output([*generate, "ed25519"]), subprocess.check_output([*generate, "rsa"]),
            b'{"crypto": {"kdf": "scrypt", "kdfparams": {}}, "version": 3}', b"key: " + age_key,
            [*RELEASED.rglob("share-1.age")][0].read_bytes(), PEM * 999 + b"a", PEM * 999 + b"b"]
    for key in keys:
        file.write_bytes(key)
        ctl("get", "k", "--out", file, says="is kept as")
        assert file.read_text() == "v"
    file.write_bytes(b"SOPS_AGE_KEY=" + age_key)
    ctl("get", "k", "--out", file)
    assert kept(file) == keys


def test_a_link_is_no_copy(ctl: Any, tmp_path: Path) -> None:
    file = tmp_path / "key"
    file.write_bytes(PEM)
    (tmp_path / "key.kept-1").symlink_to("key")
    (tmp_path / "key.kept-2").hardlink_to(file)
    (tmp_path / "key.kept-3").symlink_to("missing")
    (tmp_path / "link").symlink_to("key")
    ctl("get", "k", "--out", tmp_path / "link", says="key.kept-4")
    assert file.read_text() == "v" and (tmp_path / "key.kept-4").read_bytes() == PEM


def test_a_key_that_cannot_be_copied_stays(ctl: Any, node: Node, tmp_path: Path) -> None:
    file = tmp_path / "key"
    file.write_bytes(PEM * 99)
    # The limit on a file's size leaves room for the new value, but not for the copy.
    limited = "sh", "-c", 'trap "" XFSZ; ulimit -f 1; exec "$@"', "sh", harness.program("novakmsctl")
    done = subprocess.run([*limited, "--dev-dir", node.dir, "get", "k", "--out", file],
                          capture_output=True, text=True, check=False, env=harness.plain_environment(),
                          timeout=harness.DEADLINE_S)
    assert done.returncode == OTHER and "cannot be copied (File too large)" in done.stderr
    assert file.read_bytes() == PEM * 99 and not kept(file)


def test_no_copy_is_left_where_nothing_is_lost(ctl: Any, tmp_path: Path) -> None:
    file = tmp_path / "file"
    for key in PEM, b"1" * 64:
        file.write_bytes(key)
        for command in "encrypt", "decrypt":
            ctl(command, "files", "--file", file, "--out", file)
        ctl("certificate", "--out", tmp_path)
        assert file.read_bytes() == key and not kept(file)


def test_a_rewrap_drops_no_member_of_an_envelope(ctl: Any, tmp_path: Path) -> None:
    file = tmp_path / "envelope"
    text = json.dumps({"ciphertext": ctl("encrypt", "files", stdin=b"x").decode().strip(), "data": "y"})
    file.write_text(text)
    ctl("rewrap", "files", "--file", file, "--out", file, code=OTHER, says="is JSON")
    assert file.read_text() == text


def test_empty_input_keeps_the_old_file(ctl: Any, tmp_path: Path) -> None:
    file = tmp_path / "f"
    ctl("key", "create", "notes", "--type", "ed25519")
    ctl("encrypt", "files", "--out", file, stdin=b"x")
    ctl("encrypt", "files", "--out", file, says="warning: standard input is empty")
    assert ctl("decrypt", "files", "--file", file) == b""
    ctl("sign", "notes", "--out", file, says="kept-2")
    ctl("sign", "notes", "--out", file, says="is empty")
    assert [ctl("decrypt", "files", stdin=copy) for copy in kept(file)] == [b"x", b""]


def test_an_encoded_digest_is_recognized(ctl: Any) -> None:
    for text, advice in ((b"ab" * 32 + b"  -\n", "in hex"), (b"0x" + b"ab" * 32, "in hex"),
                         (base64.b64encode(bytes(32)), "in base64"), (b"hello", "hash the message")):
        ctl("sign", "wallet", stdin=text, code=USAGE, says=advice)


def test_forms_of_a_ciphertext(ctl: Any) -> None:
    encrypt = "encrypt", "files"
    unpadded = base64.urlsafe_b64encode(ctl(*encrypt, "--format=raw", stdin=b"abc")).rstrip(b"=")
    assert len(unpadded) % 4
    for text in (unpadded, b'"%s"\r\n' % unpadded, ctl(*encrypt, "--json", stdin=b"abc"),
                 ctl(*encrypt, "--json", "--format=hex", stdin=b"abc")):
        assert ctl("decrypt", "files", stdin=text) == b"abc"
    assert ctl("decrypt", "files", stdin=ctl("rewrap", "files", stdin=unpadded)) == b"abc"
    ctl("decrypt", "files", stdin=b'{"other": 1}', code=USAGE, says="JSON")


def test_a_document_in_json() -> None:
    document = bytes.fromhex("8444a1013822a041a05860") + bytes(96)
    wrapped = json.dumps({"attestation": base64.b64encode(document).decode()}).encode()
    plain, in_object, in_list = (run("verify", "--document", "-", stdin=text)
                                 for text in (document, wrapped, str(list(document)).encode()))
    assert in_object.stderr == plain.stderr and b"JSON" in in_list.stderr


def test_a_hyphen_is_standard_input(ctl: Any) -> None:
    for words in ["put", "p"], ["secret", "set", "A"], ["encrypt", "files"], ["sign", "wallet"]:
        ctl(*words, "--file", "-", stdin=b"x" * 32)
    ctl("encrypt", "files", "--associated-data-file", "-", stdin=b"x", code=USAGE, says="both")


def test_the_real_limit_is_named(ctl: Any) -> None:
    for words in (["secret", "set", "A", "-"], ["secret", "set", "A", "-", "--format=hex"],
                  ["sign", "wallet"], ["sign", "wallet", "--input-format=hex"]):
        ctl(*words, stdin=b"a" * 2000000, code=USAGE, says="at most 65536")


def test_help() -> None:
    for command in "sign", "public-key", "decrypt", "rewrap":
        assert b"NAME@GENERATION" in run(command, "--help").stdout
    for command in "anchor", "whoami", "identity":
        assert b"options:\n\n" not in run(command, "--help").stdout + b"\n"


def test_a_wrong_checksum_is_refused(ctl: Any) -> None:
    right = "0x5FbDB2315678afecb367f032d93F642f64180aa3"
    wrong = right[:-1] + "4"
    for address in right, wrong.lower(), wrong.upper():
        ctl("permit", address, says="")
    for words in (("permit", wrong), ("status", "--server-wallet", f"{right},{wrong}"),
                  ("anchor", "--registry", f"'{wrong}'"),
                  ("cluster", "init", "f", "--kms-registry", wrong),
                  ("verify-statement", "f", "--signer", f"0={right},1={wrong}")):
        ctl(*words, code=USAGE, says="checksum")


def test_a_blob_of_the_aws_port_is_named(ctl: Any) -> None:
    blob = b"N\5files" + base64.b64decode(ctl("encrypt", "files", stdin=b"x"))
    for form in blob, base64.b64encode(blob), blob.hex().encode():
        ctl("decrypt", "files", stdin=form, code=USAGE, says="AWS KMS port")
