# SPDX-License-Identifier: Apache-2.0
"""Post-quantum age keys, and files for them, are reported as not supported, with what to do."""
import base64
import pathlib
import subprocess

import pytest

from harness import DEADLINE_S, ROOT, Node, plain_environment, program

KEY, FILE = (ROOT / "tests/vectors/age-pq" / name for name in ("key.txt", "share.age"))
RECIPIENT, IDENTITY = KEY.read_text().split()[-2:]
X25519_KEY, SHARE = (ROOT / "tests/vectors/03c4a16/shares" / name
                     for name in ("key-1.txt", "share-1.age"))
UNSUPPORTED = "a post-quantum age key, which is not supported"


def run(name: str, *words: object, stdin: bytes = b"", fails: bool = True,
        env: dict[str, str] | None = None) -> str:
    done = subprocess.run([program(name), *map(str, words)], input=stdin, capture_output=True,
                          check=False, timeout=DEADLINE_S, env=plain_environment(env))
    said = (done.stdout + done.stderr).decode()
    assert done.returncode >= 0 and (done.returncode > 0) == fails, said
    assert "damaged" not in said and IDENTITY[-40:-20] not in said
    return said


def give(share: pathlib.Path, key: object, *words: object) -> str:
    return run("novakmsctl", "recovery", "give", share, "--identity", key, *words)


def check_list(path: object) -> str:
    return run("nova-kms", "--check-config", env={"RECOVERY_CUSTODIANS": str(path)})


@pytest.mark.parametrize("content", [KEY.read_text(), IDENTITY, IDENTITY.lower(), RECIPIENT],
                         ids=["file", "identity", "lower", "recipient"])
def test_an_identity_file(content: str, tmp_path: pathlib.Path) -> None:
    (tmp_path / "key").write_text(content)
    said = give(SHARE, tmp_path / "key")
    assert UNSUPPORTED in said and "without -pq" in said


def test_an_x25519_identity_in_the_same_file_is_used(tmp_path: pathlib.Path) -> None:
    (tmp_path / "key").write_text(KEY.read_text() + X25519_KEY.read_text())
    assert give(SHARE, tmp_path / "key") == give(SHARE, X25519_KEY)


def test_the_recipient_option() -> None:
    assert "--recipient is " + UNSUPPORTED in give(SHARE, X25519_KEY, "--recipient", RECIPIENT)


def test_a_share(tmp_path: pathlib.Path) -> None:
    text = base64.b64encode(FILE.read_bytes()).decode()
    (tmp_path / "armored").write_text("\n".join([
        "-----BEGIN AGE ENCRYPTED FILE-----", *(text[at:at + 64] for at in range(0, len(text), 64)),
        "-----END AGE ENCRYPTED FILE-----"]))
    for share in FILE, tmp_path / "armored":
        assert "is encrypted to " + UNSUPPORTED in give(share, X25519_KEY)


@pytest.mark.parametrize("lines", [RECIPIENT, f"{RECIPIENT} Alice\n" * 16, "# public key: " + RECIPIENT],
                         ids=["one", "sixteen", "comment"])
def test_the_list_of_custodians(lines: str, tmp_path: pathlib.Path) -> None:
    (tmp_path / "list").write_text("needed 2\n" + lines)
    said = check_list(tmp_path / "list")
    assert "line 2 has " + UNSUPPORTED in said and "without -pq" in said


def test_a_misplaced_private_key_is_named_and_not_echoed() -> None:
    assert "line 3 has a private key" in check_list(KEY)
    assert "in place of a path" in check_list(IDENTITY)
    assert "not the key itself" in give(SHARE, IDENTITY)
    assert "PQ-1***" in give(SHARE, X25519_KEY, "--text", IDENTITY)


def test_a_file_for_a_named_key(node: Node) -> None:
    run("novakmsctl", "--dev-dir", node.dir, "key", "create", "inbox", "--type", "age", fails=False)
    assert UNSUPPORTED in run("novakmsctl", "--dev-dir", node.dir, "decrypt", "inbox",
                              stdin=FILE.read_bytes())
