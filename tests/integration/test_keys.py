# SPDX-License-Identifier: Apache-2.0
"""KeyService and PublicKeyService on one node, through generated messages. OpenSSL verifies the
signatures, and age encrypts the files. test_keys_cluster.py has the cases with several nodes."""
import hashlib
import json
import os
import pathlib
import struct
import subprocess
from collections.abc import Callable, Iterator
from typing import Any

import pytest
from cryptography.hazmat.primitives.asymmetric.utils import encode_dss_signature

import harness
from h2_client import Client, message
from harness import (ALREADY_EXISTS, FAILED_PRECONDITION, INVALID_ARGUMENT, NOT_FOUND, OK,
                     RESOURCE_EXHAUSTED, ROOT, UNAUTHENTICATED, Conn, Node, Wallet, fails)

VECTORS = json.loads((ROOT / "tests/vectors/named-keys.json").read_text())
TYPES = {"xaes-256-gcm": 1, "secp256k1": 2, "ed25519": 3, "p256": 4, "age": 5}
XAES, SECP256K1, ED25519, P256, AGE = TYPES.values()
PUBLISHED = "PublicKeyService/GetPublishedKey"
MIB = 1024 * 1024
DIGEST = bytes(range(32))


class Keys:
    """An application's view of KeyService: keys.Sign(name=..., input=...)."""

    def __init__(self, conn: Conn, app_id: int = 0) -> None:
        self.conn, self.app_id = conn, app_id

    def __getattr__(self, method: str) -> Callable[..., Any]:
        return lambda name=None, **fields: self.conn.call(
            "KeyService/" + method, **fields, **({} if name is None else {"name": name}))


def new_keys(node: Node) -> Keys:
    wallet, conn = node.new_app()
    return Keys(conn, wallet.app_id)


@pytest.fixture
def keys(node: Node) -> Iterator[Keys]:
    made = new_keys(node)
    with made.conn:
        yield made


def versions(info: Any) -> tuple[int, int]:
    return info.lowest_enabled_version, info.newest_version


def age_encrypt(recipient: str, plain: bytes, *options: str) -> bytes:
    return subprocess.run(["age", "-r", recipient, *options], input=plain, capture_output=True,
                          check=True).stdout


def test_the_published_vectors(make_node: Any) -> None:
    node = make_node(MASTER_SECRET_HEX=VECTORS["master_secret"],
                     KMS_REGISTRY_ADDRESS=VECTORS["kms_registry"])
    wallet = Wallet()
    node.enrol(wallet, app_id=7)
    keys = Keys(node.connect_until_known(wallet))
    signer = keys.conn.call("NodeService/GetStatus").statement_signer
    assert signer.hex() == VECTORS["signer"][2:].lower()
    assert json.loads(node.get("/status")[2])["node"]["statement_signer"] == VECTORS["signer"]
    assert VECTORS["signer"].encode() in node.get("/", headers={"Accept": "text/html"})[2]
    reachable = [v for v in VECTORS["keys"] if v["app_id"] == 7 and "statement" in v
                 and (v["name"], v["type"]) != ("wallet", "ed25519")]  # A name has one type.
    assert {v["type"] for v in reachable} == {"secp256k1", "ed25519", "p256"}
    for v in reachable:
        name, version = v["name"], v["version"]
        for _ in range(keys.CreateKey(name, type=TYPES[v["type"]], is_public=True).key.newest_version,
                       version):
            keys.RotateKey(name)
        for _ in range(2):  # Derived, then cached.
            got = keys.GetPublicKey(name, version=version)
            assert (got.public_key.hex(), got.pem, got.jwk, got.address) == (
                v["public_key"], v["pem"], v["jwk"], v.get("address", ""))
            assert "0x" + got.signature.hex() == v["statement"]["signature"]
        page = json.loads(node.get(f"/keys/7/{name}?version={version}")[2])
        assert {k: str(page[k]).lower() for k in v["statement"]} == {
            k: str(value).lower() for k, value in v["statement"].items()}
        if v["type"] in ("secp256k1", "ed25519"):
            signed = keys.Sign(name, version=version, input=bytes.fromhex(v["input"]))
            assert (signed.signature.hex(), signed.public_key) == (v["signature"], got.public_key)
    keys.CreateKey("orders", type=XAES)
    for v in VECTORS["ciphertexts"][:2]:
        assert keys.Decrypt("orders", ciphertext=bytes.fromhex(v["ciphertext"]),
                            associated_data=bytes.fromhex(v["associated_data"])
                            ).plaintext.hex() == v["plaintext"]


def test_create_is_idempotent_and_never_changes_a_key(keys: Keys) -> None:
    first = keys.CreateKey("wallet", type=SECP256K1)
    assert first.created and versions(first.key) == (1, 1)
    public_key = keys.GetPublicKey("wallet").public_key
    rotated = keys.RotateKey("wallet").key
    assert rotated.changed_unix_ms > first.key.changed_unix_ms == rotated.created_unix_ms
    again = keys.CreateKey("wallet", type=SECP256K1, expected_public_key=public_key)
    assert not again.created and again.key == rotated == keys.DescribeKey("wallet").key
    for other in ({"type": P256}, {"type": SECP256K1, "is_public": True}):
        with fails(ALREADY_EXISTS, "has the type secp256k1 and is not public"):
            keys.CreateKey("wallet", **other)
    with fails(FAILED_PRECONDITION, "another public key"):
        keys.CreateKey("other", type=SECP256K1, expected_public_key=public_key)
    with fails(NOT_FOUND):
        keys.DescribeKey("other")
    assert keys.GetPublicKey("wallet", version=1).public_key == public_key
    assert keys.GetPublicKey("wallet").public_key != public_key


def test_rotate_disable_and_rewrap(keys: Keys) -> None:
    keys.CreateKey("k", type=XAES)
    old = keys.Encrypt("k", plaintext=b"secret", associated_data=b"row 1")
    assert (old.version, len(old.ciphertext)) == (1, 6 + 49)
    assert keys.Encrypt("k", plaintext=b"secret", associated_data=b"row 1").ciphertext != old.ciphertext
    assert versions(keys.RotateKey("k", from_version=1).key) == (1, 2)
    with fails(FAILED_PRECONDITION, "newest version is 2"):
        keys.RotateKey("k", from_version=1)
    new = keys.Rewrap("k", ciphertext=old.ciphertext, associated_data=b"row 1")
    disabled = keys.DisableKey("k", version=1).key
    repeated = keys.DisableKey("k", version=1).key
    assert repeated.disabled_unix_ms >= disabled.disabled_unix_ms > 0
    repeated.disabled_unix_ms = disabled.disabled_unix_ms  # A repeated disable records only its time.
    assert versions(disabled) == (2, 2) and repeated == disabled
    for method in (keys.Decrypt, keys.Rewrap):
        with fails(FAILED_PRECONDITION, "version 1 of the key is disabled"):
            method("k", ciphertext=old.ciphertext, associated_data=b"row 1")
    opened = keys.Decrypt("k", ciphertext=new.ciphertext, associated_data=b"row 1")
    assert (opened.plaintext, opened.version, new.version) == (b"secret", 2, 2)
    assert versions(keys.DisableKey("k", version=2).key) == (3, 2)
    assert versions(keys.CreateKey("k", type=XAES).key) == (3, 2)
    for method in (keys.Encrypt, keys.GenerateDataKey):
        with fails(FAILED_PRECONDITION, "all versions"):
            method("k")
    keys.RotateKey("k")
    assert keys.Encrypt("k").version == 3
    with fails(FAILED_PRECONDITION, "disabled"):
        keys.Decrypt("k", ciphertext=new.ciphertext, associated_data=b"row 1")


def test_a_ciphertext_is_bound_to_app_name_and_associated_data(node: Node, keys: Keys) -> None:
    other = new_keys(node)
    with fails(NOT_FOUND):
        keys.CreateKey("a", type=XAES)
        other.Encrypt("a")
    other.CreateKey("a", type=XAES)
    keys.CreateKey("b", type=XAES)
    good = keys.Encrypt("a", plaintext=b"x", associated_data=b"d").ciphertext
    for who, name, data in ((other, "a", b"d"), (keys, "b", b"d"), (keys, "a", b"e"), (keys, "a", b"")):
        with fails(INVALID_ARGUMENT, "belongs to another key, app or associated data"):
            who.Decrypt(name, ciphertext=good, associated_data=data)
    for at in range(len(good)):
        for bad in (good[:at], good[:at] + bytes([good[at] ^ 2]) + good[at + 1:]):
            with fails(INVALID_ARGUMENT, "ciphertext: "):
                keys.Decrypt("a", ciphertext=bad, associated_data=b"d")
    with fails(INVALID_ARGUMENT, "names generation 1, but version 1 of the key has generation 0"):
        keys.Decrypt("a", ciphertext=good[:4] + b"\1" + good[5:], associated_data=b"d")


def test_the_data_methods_and_derive_do_not_reach_a_key(keys: Keys) -> None:
    keys.CreateKey("w", type=SECP256K1)
    before = keys.GetPublicKey("w")
    assert not keys.conn.call("List").entries
    for key in (b"w", b"kw"):
        with fails(NOT_FOUND):
            keys.conn.call("Get", key=key)
        keys.conn.call("Put", key=key, value=b"v")
        keys.conn.call("Delete", key=key)
    assert keys.GetPublicKey("w") == before
    context = struct.pack(">IBIB", 0, SECP256K1, 1, 0)
    for kdf in ("KDF_NOVA_V1", "KDF_NOVA_V2"):
        derived = keys.conn.call("Derive", path=b"w", context=context, kdf=kdf).key
        assert Wallet(derived).text.lower() != before.address.lower()


def test_data_keys_and_the_largest_inputs(keys: Keys) -> None:
    keys.CreateKey("k", type=XAES)
    made = [keys.GenerateDataKey("k", length=n, associated_data=b"f") for n in (0, 0, 16, 1024)]
    assert [len(m.plaintext) for m in made] == [32, 32, 16, 1024]
    assert made[0].plaintext != made[1].plaintext
    for m in made:
        assert keys.Decrypt("k", ciphertext=m.ciphertext, associated_data=b"f").plaintext == m.plaintext
    plain, data = os.urandom(MIB), os.urandom(65536)
    large = keys.Encrypt("k", plaintext=plain, associated_data=data).ciphertext
    large = keys.Rewrap("k", ciphertext=large, associated_data=data).ciphertext
    assert keys.Decrypt("k", ciphertext=large, associated_data=data).plaintext == plain


def test_items_of_a_batch_fail_independently(keys: Keys) -> None:
    keys.CreateKey("k", type=XAES)
    old = keys.Encrypt("k").ciphertext
    keys.RotateKey("k")
    plains = [os.urandom(4093) for _ in range(256)]  # With the associated data, exactly 1 MiB.
    made = keys.BatchEncrypt("k", entries=[{"input": p, "associated_data": b"%03d" % n}
                                           for n, p in enumerate(plains)]).items
    keys.RotateKey("k")
    keys.DisableKey("k", version=1)
    entries = [{"input": item.output, "associated_data": b"%03d" % n} for n, item in enumerate(made)]
    assert [item.output for item in keys.BatchDecrypt("k", entries=entries).items] == plains
    mixed = [entries[0], {"input": old}, {"input": b"short"}, {"input": made[1].output}, entries[2]]
    for method, version in ((keys.BatchDecrypt, 2), (keys.BatchRewrap, 3)):
        items = method("k", entries=mixed).items
        assert [(i.status.code, i.version, bool(i.output)) for i in items] == [
            (OK, version, True), (FAILED_PRECONDITION, 0, False), (INVALID_ARGUMENT, 0, False),
            (INVALID_ARGUMENT, 0, False), (OK, version, True)]
    assert keys.Decrypt("k", ciphertext=items[4].output, associated_data=b"002").plaintext == plains[2]


@pytest.mark.parametrize("kind, is_digest",
                         [(SECP256K1, True), (ED25519, False), (P256, False), (P256, True)])
def test_openssl_verifies(keys: Keys, tmp_path: pathlib.Path, kind: int, is_digest: bool) -> None:
    keys.CreateKey("s", type=kind)
    text = os.urandom(65536)
    digest = hashlib.sha256(text).digest()
    signed = keys.Sign("s", input=digest if is_digest else text, is_digest=is_digest)
    assert (signed.type, signed.version) == (kind, 1)
    signature = signed.signature
    if kind != ED25519:
        signature = encode_dss_signature(int(signature[:32].hex(), 16), int(signature[32:64].hex(), 16))
    (tmp_path / "signature").write_bytes(signature)
    (tmp_path / "input").write_bytes(text if kind == ED25519 else digest)
    keys.RotateKey("s")
    for version, code in ((1, 0), (2, 1)):
        (tmp_path / "key").write_text(keys.GetPublicKey("s", version=version).pem)
        assert subprocess.run(
            "openssl pkeyutl -verify -pubin -inkey key -sigfile signature -in input".split()
            + ["-rawin"] * (kind == ED25519), cwd=tmp_path, capture_output=True).returncode == code
    keys.DisableKey("s", version=1)
    with fails(FAILED_PRECONDITION, "disabled"):
        keys.Sign("s", version=1, input=digest)
    with fails(FAILED_PRECONDITION, "disabled"):
        keys.GetPublicKey("s", version=1)


def test_age_encrypts_to_the_application(keys: Keys) -> None:
    keys.CreateKey("inbox", type=AGE)
    recipient = keys.GetPublicKey("inbox").address
    plain = os.urandom(MIB)
    for text, options in ((b"", ()), (plain, ()), (plain, ("--armor",))):
        assert keys.Decrypt("inbox", ciphertext=age_encrypt(recipient, text, *options)).plaintext == text
    with fails(INVALID_ARGUMENT, "at most 1 MiB"):
        keys.Decrypt("inbox", ciphertext=age_encrypt(recipient, plain + b"!"))
    file = age_encrypt(recipient, b"token")
    with fails(INVALID_ARGUMENT, "damaged"):
        keys.Decrypt("inbox", ciphertext=file[:-1])
    for _ in range(7):
        keys.RotateKey("inbox")
    assert keys.Decrypt("inbox", ciphertext=file).version == 1
    keys.RotateKey("inbox")
    with fails(INVALID_ARGUMENT, "the 8 newest are tried"):
        keys.Decrypt("inbox", ciphertext=file)
    assert keys.Decrypt("inbox", ciphertext=file, version=1).plaintext == b"token"
    second = age_encrypt(keys.GetPublicKey("inbox", version=2).address, b"token")
    keys.DisableKey("inbox", version=2)
    with fails(INVALID_ARGUMENT, "disabled"):
        keys.Decrypt("inbox", ciphertext=second)
    with fails(FAILED_PRECONDITION, "disabled"):
        keys.Decrypt("inbox", ciphertext=second, version=2)


def test_wrong_input_gets_a_clear_error(keys: Keys) -> None:
    for name, kind in TYPES.items():
        keys.CreateKey(name, type=kind)
    keys.CreateKey("_" + "a./-" * 31 + "Z09", type=XAES)
    xaes = "xaes-256-gcm"
    rows: list[Any] = [
        *[("CreateKey", name, {"type": XAES}, INVALID_ARGUMENT, "name: must have 1 to 128")
          for name in ("", "a" * 129, "-a", "a b", "é")],
        *[("CreateKey", "n", {"type": kind}, INVALID_ARGUMENT, "type: is") for kind in (0, 7, -1)],
        ("CreateKey", "n", {"type": XAES, "is_public": True}, INVALID_ARGUMENT, "has no public key"),
        ("CreateKey", "n", {"type": P256, "expected_public_key": DIGEST}, INVALID_ARGUMENT, "has 65"),
        *[(method, "n", {}, NOT_FOUND, "no such key")
          for method in ("DescribeKey", "RotateKey", "Encrypt", "Decrypt", "Sign", "GetPublicKey")],
        ("Sign", "ed25519\0x", {}, INVALID_ARGUMENT, "name: must not contain a NUL"),
        ("RotateKey", "a" * 129, {}, INVALID_ARGUMENT, "name: must have"),
        ("ListKeys", None, {"limit": 1001}, INVALID_ARGUMENT, "limit: is 1001"),
        ("ListKeys", None, {"after": "a" * 129}, INVALID_ARGUMENT, "after: must have"),
        ("DisableKey", xaes, {}, INVALID_ARGUMENT, "version: is required"),
        ("DisableKey", xaes, {"version": 2}, NOT_FOUND, "newest is 1"),
        ("Encrypt", xaes, {"plaintext": bytes(MIB + 1)}, INVALID_ARGUMENT, "at most 1048576"),
        ("Encrypt", xaes, {"associated_data": bytes(65537)}, INVALID_ARGUMENT, "at most 65536"),
        ("Encrypt", "p256", {}, FAILED_PRECONDITION, "type p256 cannot encrypt"),
        ("Encrypt", "age", {}, FAILED_PRECONDITION, "encrypt to its recipient"),
        ("Decrypt", "ed25519", {}, FAILED_PRECONDITION, "cannot decrypt"),
        ("Decrypt", xaes, {"version": 1}, INVALID_ARGUMENT, "version: must be 0"),
        ("Decrypt", xaes, {"ciphertext": b"A" * 80}, INVALID_ARGUMENT, "not hex or base64"),
        ("Decrypt", "age", {"associated_data": b"d"}, INVALID_ARGUMENT, "must be empty"),
        ("Decrypt", "age", {}, INVALID_ARGUMENT, "not an age file"),
        ("Decrypt", "age", {"version": 65536}, NOT_FOUND, "newest is 1"),
        ("Rewrap", "age", {}, FAILED_PRECONDITION, "cannot rewrap"),
        *[("GenerateDataKey", xaes, {"length": n}, INVALID_ARGUMENT, "16 to 1024") for n in (15, 1025)],
        *[("BatchEncrypt", xaes, {"entries": [{}] * n}, INVALID_ARGUMENT, "1 to 256") for n in (0, 257)],
        ("BatchEncrypt", xaes, {"entries": [{"input": bytes(MIB)}, {"associated_data": b"d"}]},
         INVALID_ARGUMENT, "a batch has at most"),
        *[("Sign", name, {}, FAILED_PRECONDITION, "cannot sign") for name in (xaes, "age")],
        ("Sign", "secp256k1", {"input": b"text"}, INVALID_ARGUMENT, "digest of 32 bytes"),
        ("Sign", "p256", {"is_digest": True}, INVALID_ARGUMENT, "digest of 32 bytes"),
        ("Sign", "ed25519", {"input": DIGEST, "is_digest": True}, INVALID_ARGUMENT, "is_digest: "),
        ("Sign", "ed25519", {"input": bytes(65537)}, INVALID_ARGUMENT, "at most 65536"),
        ("Sign", "ed25519", {"version": 2}, NOT_FOUND, "newest is 1"),
        ("GetPublicKey", xaes, {}, FAILED_PRECONDITION, "cannot have a public key"),
    ]
    for method, name, fields, code, text in rows:
        with fails(code, text):
            getattr(keys, method)(name, **fields)


def test_a_list_has_pages_in_byte_order(keys: Keys) -> None:
    assert not keys.ListKeys().keys
    names = [f"{prefix}{n}" for prefix in ("a/", "B", "_") for n in range(45)]
    for name in names:
        keys.CreateKey(name, type=ED25519)
    first = keys.ListKeys()
    rest = keys.ListKeys(after=first.keys[-1].name, limit=35)
    assert (len(first.keys), first.has_more, rest.has_more) == (100, True, False)
    assert [info.name for info in (*first.keys, *rest.keys)] == sorted(names)


def test_more_keys_than_the_cache_holds(keys: Keys) -> None:
    keys.CreateKey("k", type=XAES)
    made: list[dict[str, bytes]] = []
    for _ in range(300):
        made.append({"input": keys.Encrypt("k", plaintext=b"%d" % len(made)).ciphertext})
        keys.RotateKey("k")
    items = [item for at in (0, 150) for item in keys.BatchDecrypt("k", entries=made[at:at + 150]).items]
    assert [(item.output, item.version) for item in items] == [(b"%d" % n, n + 1) for n in range(300)]


def test_anybody_reads_a_public_key_and_nobody_detects_a_private_one(node: Node, keys: Keys) -> None:
    keys.CreateKey("eth/hot", type=SECP256K1, is_public=True)
    keys.CreateKey("private", type=SECP256K1)
    keys.CreateKey("cipher", type=XAES)
    keys.RotateKey("eth/hot")
    keys.DisableKey("eth/hot", version=1)
    keys.DisableKey("private", version=1)
    own, base = keys.GetPublicKey("eth/hot"), f"/keys/{keys.app_id}/"
    with node.connect() as anybody:
        assert anybody.call(PUBLISHED, app_id=keys.app_id, name="eth/hot") == own
        with fails(UNAUTHENTICATED):
            anybody.call("KeyService/GetPublicKey", name="eth/hot")
        with fails(INVALID_ARGUMENT, "app_id"):
            anybody.call(PUBLISHED, app_id=keys.app_id | 6 << 61, name="eth/hot")
        refusals = set()
        for name in ("private", "cipher", "missing"):
            with fails(NOT_FOUND) as failed:
                anybody.call(PUBLISHED, app_id=keys.app_id, name=name, version=1)
            refusals.add((str(failed.error), str(failed.error.details), node.get(base + name)[::2]))
        assert len(refusals) == 1 and refusals.pop()[2][0] == 404
        calls = [anybody.send_call(PUBLISHED, app_id=keys.app_id, name="eth/hot") for _ in range(200)]
        with fails(RESOURCE_EXHAUSTED, "without a certificate"):
            for call in calls:
                call()
    code, headers, body = node.get(base + "eth%2Fhot")
    page = json.loads(body)
    assert (code, headers["Access-Control-Allow-Origin"]) == (200, "*")
    assert (page["version"], page["pem"], page["jwk"], page["address"], page["signature"]) == (
        2, own.pem, json.loads(own.jwk), own.address, "0x" + own.signature.hex())
    assert node.get(base + "eth/hot?format=pem")[2].decode() == own.pem
    assert node.get(base + "eth/hot?version=2&format=jwk")[2].decode() == own.jwk
    for path, code in (("eth/hot?version=1", 409), ("eth/hot?version=3", 404), ("", 400),
                       ("eth/hot?version=x", 400), ("eth/hot?format=der", 400), ("eth/hot?v=1", 400),
                       ("a" * 129, 400), ("eth/hot%00", 400), ("eth/hot%2", 400)):
        answer = node.get(base + path)
        assert answer[0] == code and json.loads(answer[2])["error"], path
    assert [node.get(path)[0] for path in ("/keys/", "/keys/x/y", "/keys/0/y")] == [400] * 3


def test_grpc_has_the_same_methods_and_metrics(make_node: Any) -> None:
    node = make_node()
    wallet = node.apps.pop()

    def call(pem: bytes | None, method: str, **fields: Any) -> Any:
        request, response = harness.messages(method)
        with Conn(node.rpc, context=harness.tls_context(pem, alpn=("h2",))) as conn:
            answer = Client(conn.tls).call("/novakms.v1." + method,
                                           message(request(**fields).SerializeToString()))
        return response.FromString(answer.body[5:]) if answer.status[0] == OK else answer.status[0]

    assert call(wallet.pem(), "KeyService/CreateKey", name="w", type=ED25519, is_public=True).created
    signed = call(wallet.pem(), "KeyService/Sign", name="w")
    assert call(None, PUBLISHED, app_id=wallet.app_id, name="w").public_key == signed.public_key
    assert call(None, "KeyService/Sign", name="w") == UNAUTHENTICATED
    harness.eventually("the call is counted", lambda: (
        b'calls_total{method="novakms.v1.KeyService/Sign",code="UNAUTHENTICATED"} 1\n'
        in node.get("/metrics")[2]))


def test_keys_share_the_apps_quota_and_rate_limit(make_node: Any) -> None:
    node = make_node(MAX_APP_STORAGE=65536, MAX_VALUE_SIZE=64000, RATE_LIMIT_PER_MINUTE=100)
    keys = new_keys(node)
    keys.conn.call("Put", key=b"large", value=bytes(62000))
    with fails(RESOURCE_EXHAUSTED, "MAX_APP_STORAGE"):
        for n in range(20):
            keys.CreateKey(f"{n:02}", type=XAES)
    with fails(RESOURCE_EXHAUSTED, "MAX_APP_STORAGE"):
        keys.conn.call("Put", key=b"k", value=bytes(100))
    keys.RotateKey("00")
    assert versions(keys.DisableKey("00", version=1).key) == (2, 2)
    other = new_keys(node)
    for n in range(5):
        other.CreateKey(str(n), type=XAES)
    with fails(RESOURCE_EXHAUSTED, "MAX_APP_STORAGE"):  # The app's first value.
        other.conn.call("Put", key=b"large", value=bytes(64000))
    assert keys.conn.call("NodeService/GetStatus").data_store.namespaces == 2
    with fails(RESOURCE_EXHAUSTED, "RATE_LIMIT_PER_MINUTE"):
        for _ in range(1000):
            keys.Encrypt("00")


def test_a_lost_record_brings_back_the_same_keys(tmp_path: pathlib.Path) -> None:
    nodes = [Node(tmp_path / name) for name in ("before", "after")]  # The same secret and app ids.
    try:
        before, after = (new_keys(node) for node in nodes)
        for name, kind in (("w", SECP256K1), ("c", XAES), ("a", AGE)):
            before.CreateKey(name, type=kind)
        wallet = before.GetPublicKey("w")
        for name in ("c", "c", "a"):
            before.RotateKey(name)
        third = before.Encrypt("c", plaintext=b"old").ciphertext
        file = age_encrypt(before.GetPublicKey("a").address, b"old")
        assert after.CreateKey("w", type=SECP256K1, expected_public_key=wallet.public_key).created
        assert after.GetPublicKey("w") == wallet
        after.CreateKey("c", type=XAES)
        after.CreateKey("a", type=AGE)
        assert after.Decrypt("a", ciphertext=file, version=2).plaintext == b"old"
        opened = after.Decrypt("c", ciphertext=third)
        assert (opened.plaintext, opened.version) == (b"old", 3)
        after.DisableKey("c", version=1)
        with fails(FAILED_PRECONDITION, "all versions"):
            after.Decrypt("c", ciphertext=third)
        nodes[1].stop()  # A development node keeps the record over a restart.
        nodes[1].start()
        again = Wallet()
        nodes[1].enrol(again, app_id=after.app_id)
        assert versions(Keys(nodes[1].connect_until_known(again)).DescribeKey("c").key) == (2, 1)
    finally:
        for node in nodes:
            node.stop()


def test_a_deep_pipeline_of_signatures_lets_other_calls_pass(keys: Keys) -> None:
    """All requests arrive in one TLS record. test_named_keys.c tests the order among several apps."""
    keys.CreateKey("k", type=P256)
    sign = harness.messages("KeyService/Sign")[0](name="k").SerializeToString()
    frames = [keys.conn.request_frame("KeyService/Sign", sign, 100_000) for _ in range(200)]
    frames.append(keys.conn.request_frame("KmsService/WhoAmI"))
    keys.conn.send(b"".join(data for data, _ in frames))
    responses = [keys.conn.read_frame()[0].response for _ in frames]
    order = [response.call_id for response in responses]
    assert all(response.status == OK for response in responses)
    assert order.index(frames[-1][1]) < 100
    assert [call_id for call_id in order if call_id != frames[-1][1]] == [i for _, i in frames[:-1]]
