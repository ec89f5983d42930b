# SPDX-License-Identifier: Apache-2.0
"""Named keys and secrets in every SDK. test_languages.py runs each check with each driver.

Drivers take the methods of keys.proto, and return all pages of a list. They add "statement" to a public
key, "printed" (the language's usual renderings) to a secret and a data key, and keyChanged to an error.
These orders have their arguments in "request":

    VerifyStatement (statement, signer, appId, name)   the result is as for GetPublicKey; "signers"
                                                       replaces "signer" to pin several
    Signer (name, version, expected)                   the same; later orders use this signer
    SignerSign (data, isDigest)                        {"signature"}
    Ethereum (library, ...)                            sends a transaction of each type: {"address",
                                                       "hashes"}. "signatures" has other signatures, and
                                                       "expected" those of the library's own wallet.
    CryptoSigner (algorithm, message)                  only Go: {"certificate", "token"}
    VerifyJwt (token, jwk, algorithm)                  only Python: the claims, as PyJWT returns them
"""
import base64
import hashlib
import hmac
import json
import os
import struct
import subprocess
from collections.abc import Callable
from pathlib import Path
from typing import Any

import ecdsa

import chain as chains
import harness
from harness import (ALREADY_EXISTS, CHAIN_ID, DEADLINE_S, FAILED_PRECONDITION, INVALID_ARGUMENT,
                     NOT_FOUND, ROOT, UNAVAILABLE, UNKNOWN, Node, Wallet)
from sdk_drivers import Driver, ctl
from sdk_scripts import encoded, fails
from wallets import keccak256

APP_ID = 1001
VECTORS = json.loads((ROOT / "tests/vectors/named-keys.json").read_text())
GENERATIONS = json.loads((ROOT / "tests/vectors/generations.json").read_text())
TYPES = {"xaes-256-gcm": 1, "secp256k1": 2, "ed25519": 3, "p256": 4, "age": 5, "hmac-sha256": 6}
CURVE_ORDER = int(ecdsa.SECP256k1.order)
Caller = Callable[..., Any]
decoded = base64.b64decode


def private_key(app_id: int, name: str, type_number: int, version: int) -> bytes:
    """The derivation of docs/reference/named-keys.md, with the test node's master secret."""
    context = struct.pack(">IBIB", 0, type_number, version, 0)
    info = struct.pack(">I", len(name)) + name.encode() + struct.pack(">I", len(context)) + context
    extracted = hmac.digest(b"nova-kms:keys:app:%d" % app_id, bytes.fromhex(harness.MASTER_SECRET),
                            "sha256")
    return hmac.digest(extracted, info + b"\x01", "sha256")


def address_of(key: bytes) -> str:
    return "0x" + str(Wallet(key.hex()).address.hex())


def base58(data: bytes) -> str:
    digits, number = "123456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz", int(data.hex(), 16)
    text = "".join(digits[number // 58 ** place % 58] for place in reversed(range(44))).lstrip("1")
    return "1" * (len(data) - len(data.lstrip(b"\0"))) + text


def statement_signer() -> str:
    return address_of(private_key(0, "statement-signer", 0, 1))


def run(*command: Any, stdin: bytes = b"") -> bytes:
    return subprocess.run(command, input=stdin, stdout=subprocess.PIPE, timeout=DEADLINE_S,
                          check=True).stdout


class App:
    """One SDK's driver on a real node. The drivers share an app, so each prefixes its names."""

    def __init__(self, callers: dict[str, Caller], sdk: str, node: Node, folder: Path) -> None:
        self.callers, self.sdk, self.node, self.folder = callers, sdk, node, folder

    def call(self, method: str, name: str, **request: Any) -> Any:
        return self.callers[self.sdk](method, {"name": f"{self.sdk}/{name}", **request})

    def ok(self, method: str, name: str, **request: Any) -> Any:
        result = self.call(method, name, **request)
        assert "code" not in result, result
        return result.get("response", result)

    def error(self, method: str, name: str, **request: Any) -> int:
        result = self.call(method, name, **request)
        assert "code" in result and not result["retryable"] and not result["maybeExecuted"], result
        return int(result["code"])

    def create(self, name: str, kind: str, **more: Any) -> Any:
        return self.ok("CreateKey", name, type=TYPES[kind], **more)

    def listed(self, method: str, field: str) -> Any:
        return {entry["name"]: entry for entry in self.callers[self.sdk](method)["response"][field]}

    def file(self, name: str, content: bytes) -> Path:
        (self.folder / name).write_bytes(content)
        return self.folder / name


def assert_hidden(secret: bytes, printed: str) -> None:
    start = secret[:8]
    forms = [repr(start)[2:-1], start.hex(), start.hex(" "), encoded(secret[:6]),
             *(between.join(map(str, start)) for between in (" ", ",", ", "))]
    assert printed and not [form for form in forms if form in printed], printed


def check_the_life_of_a_key(app: App) -> None:
    made = app.create("life", "ed25519", is_public=True)
    key = made["key"]
    assert made["created"] and int(key["createdUnixMs"]) > 0
    assert key.items() >= {"name": app.sdk + "/life", "type": "KEY_TYPE_ED25519", "isPublic": True,
                           "newestVersion": 1, "lowestEnabledVersion": 1}.items()
    first = app.ok("GetPublicKey", "life")
    assert app.create("life", "ed25519", is_public=True,
                      expected_public_key=first["publicKey"]) == {"key": key}
    assert app.error("CreateKey", "life", type=TYPES["p256"]) == ALREADY_EXISTS
    assert app.error("CreateKey", "other", type=TYPES["ed25519"],
                     expected_public_key=first["publicKey"]) == FAILED_PRECONDITION
    assert app.error("DescribeKey", "other") == NOT_FOUND

    assert app.ok("RotateKey", "life", from_version=1)["key"]["newestVersion"] == 2
    assert app.call("RotateKey", "life", from_version=1)["conditionFailed"]
    assert app.ok("RotateKey", "life")["key"]["newestVersion"] == 3
    assert app.ok("GetPublishedKey", "life", app_id=APP_ID, version=1) == first
    signed = app.ok("Sign", "life", input=b"m", version=1)
    assert signed.items() >= {"version": 1, "type": key["type"], "publicKey": first["publicKey"]}.items()

    key = app.ok("DisableKey", "life", version=2)["key"]
    assert (key["lowestEnabledVersion"], key["newestVersion"]) == (3, 3)
    assert app.ok("DescribeKey", "life")["key"] == key == app.listed("ListKeys", "keys")[key["name"]]
    refusal = app.call("Sign", "life", input=b"m", version=2)
    assert refusal["code"] == FAILED_PRECONDITION
    assert not refusal["conditionFailed"] and not refusal["keyChanged"]
    assert app.error("DisableKey", "life") == INVALID_ARGUMENT
    for suffix in "\0", "\n", "é", "x" * 128:
        assert app.error("DescribeKey", "life" + suffix) == INVALID_ARGUMENT


def check_encryption(app: App) -> None:
    def decrypt(ciphertext: str, **more: Any) -> bytes:
        return decoded(app.ok("Decrypt", "data", ciphertext=ciphertext, **more)["plaintext"])

    app.create("data", "xaes-256-gcm")
    plaintext, bound = b"4111 1111 1111 1111", {"associated_data": b"row 1"}
    old = app.ok("Encrypt", "data", plaintext=plaintext, **bound)
    assert old["version"] == 1
    refusal = app.call("Decrypt", "data", ciphertext=old["ciphertext"], associated_data=b"row 2")
    assert refusal["code"] == INVALID_ARGUMENT
    assert_hidden(plaintext, refusal["message"])
    large = os.urandom(1 << 20)
    encrypted = app.ok("Encrypt", "data", plaintext=large)["ciphertext"]
    is_same = decrypt(encrypted) == large
    assert is_same

    app.ok("RotateKey", "data")
    new = app.ok("Rewrap", "data", ciphertext=old["ciphertext"], **bound)
    assert new["version"] == 2
    assert decrypt(new["ciphertext"], **bound) == plaintext

    result = app.call("GenerateDataKey", "data", length=48, **bound)
    key = result["response"]
    assert (len(decoded(key["plaintext"])), key["version"]) == (48, 2)
    assert decrypt(key["ciphertext"], **bound) == decoded(key["plaintext"])
    assert_hidden(decoded(key["plaintext"]), result["printed"])

    def batch(method: str, *entries: Any) -> list[Any]:
        return [item.get("status", {}).get("code") or decoded(item.get("output", ""))
                for item in app.ok(method, "data", entries=entries)["items"]]

    one, empty = batch("BatchEncrypt", {"input": b"one", **bound}, {"input": b""})
    rewrapped, code = batch("BatchRewrap", {"input": old["ciphertext"], **bound}, {"input": one})
    assert code == INVALID_ARGUMENT
    app.ok("DisableKey", "data", version=1)
    ciphertexts = [{"input": data, **bound} for data in (one, old["ciphertext"], rewrapped)]
    assert batch("BatchDecrypt", {"input": empty}, *ciphertexts) == [b"", b"one", FAILED_PRECONDITION,
                                                                     plaintext]
    assert app.error("Signer", "data", version=1) == FAILED_PRECONDITION


def verified_key(app: App, name: str) -> Any:
    """Returns what a third party gets from the key's statement, which equals what the node computed."""
    published = app.call("GetPublishedKey", name, app_id=APP_ID)
    key = app.ok("VerifyStatement", name, statement=published["statement"], signer=statement_signer(),
                 appId=str(APP_ID))
    assert key == published["response"]
    return key


def check_stock_age_encrypts_to_the_app(app: App) -> None:
    app.create("inbox", "age", is_public=True)
    recipient, plaintext = verified_key(app, "inbox")["address"], os.urandom(100_000)
    app.ok("RotateKey", "inbox")
    for options in (), ("--armor",):
        file = run("age", "--recipient", recipient, *options, stdin=plaintext)
        is_same = decoded(app.ok("Decrypt", "inbox", ciphertext=file)["plaintext"]) == plaintext
        assert is_same
    assert app.error("Decrypt", "inbox", ciphertext=file, version=2) == INVALID_ARGUMENT
    assert app.error("Signer", "inbox", version=1) == FAILED_PRECONDITION


def check_a_jwt_library_accepts_tokens(app: App) -> None:
    def part(data: bytes) -> str:
        return base64.urlsafe_b64encode(data).rstrip(b"=").decode()

    claims = json.dumps({"sub": "ada"})
    for kind, algorithm in ("p256", "ES256"), ("ed25519", "EdDSA"):
        app.create(kind, kind, is_public=True)
        key = verified_key(app, kind)
        assert app.ok("Signer", kind, version=0, expected=key["publicKey"]) == key
        app.ok("RotateKey", kind)  # The signer keeps its version.
        signed = (part(json.dumps({"alg": algorithm}).encode()) + "." + part(claims.encode())).encode()
        ways: list[dict[str, Any]] = [{"data": signed}]
        if kind == "p256":
            ways.append({"data": hashlib.sha256(signed).digest(), "isDigest": True})
        tokens = [signed.decode() + "." + part(decoded(app.ok("SignerSign", kind, **way)["signature"]))
                  for way in ways]
        if app.sdk == "go":
            made = app.ok("CryptoSigner", kind, algorithm=algorithm, message=claims)
            tokens.append(made["token"])
            certificate = app.file("certificate.pem", made["certificate"].encode())
            run("openssl", "verify", "-check_ss_sig", "-CAfile", certificate, certificate)
            assert run("openssl", "x509", "-in", certificate, "-pubkey", "-noout").decode() == key["pem"]
        for token in tokens:
            request = {"token": token, "jwk": json.loads(key["jwk"]), "algorithm": algorithm}
            assert app.callers["python"]("VerifyJwt", request) == json.loads(claims)
        assert app.call("Signer", kind, version=2, expected=key["publicKey"])["keyChanged"]


def check_the_owners_secret(app: App) -> None:
    value = b"a token " + os.urandom(8)
    assert app.error("GetSecret", "token") == NOT_FOUND
    assert "error" not in ctl(app.node, "secret", "set", app.sdk + "/token", "-", stdin=value)
    result = app.call("GetSecret", "token")
    info = result["response"]["secret"]
    assert decoded(result["response"]["value"]) == value and int(info["valueBytes"]) == len(value)
    assert info["setBy"] == info["owner"] == encoded(bytes.fromhex(app.node.wallet[2:]))
    assert int(info["setUnixMs"]) > 0
    assert app.listed("ListSecrets", "secrets")[app.sdk + "/token"] == info
    assert_hidden(value, result["printed"])


def check_child_keys(app: App) -> None:
    app.create("users", "secp256k1")
    app.create("notes", "xaes-256-gcm")
    for context in "ada@example.com", '"\\$1@0', "x" * (255 - len(app.sdk + "/users#")):
        name = "users#" + context
        secret = private_key(APP_ID, f"{app.sdk}/{name}", TYPES["secp256k1"], 1)
        statement = app.call("GetPublicKey", name, version=1)["statement"]
        claim = {"statement": statement, "signer": statement_signer(), "appId": str(APP_ID)}
        assert app.ok("VerifyStatement", name, **claim)["address"].lower() == address_of(secret)
        assert app.error("VerifyStatement", "users", **claim) == INVALID_ARGUMENT
        for spelling in name, "users@0/secp256k1#" + context:
            app.ok("Signer", spelling, version=1)
            signature = decoded(app.ok("SignerSign", name, data=encoded(b"d" * 32))["signature"])
            public = ecdsa.SigningKey.from_string(secret, ecdsa.SECP256k1).verifying_key
            assert public.verify_digest(signature[:64], b"d" * 32)
    assert app.error("Signer", "users#a", version=0) == INVALID_ARGUMENT
    note = app.ok("Encrypt", "notes#a", plaintext=b"hello")["ciphertext"]
    assert decoded(app.ok("Decrypt", "notes#a", ciphertext=note)["plaintext"]) == b"hello"
    assert app.error("Decrypt", "notes#b", ciphertext=note) == INVALID_ARGUMENT
    for context in "", "a\0", "a\n", "a:1", "a#", "é", "x" * 255:
        assert app.error("Encrypt", "notes#" + context, plaintext=b"hello") == INVALID_ARGUMENT


CHECKS = [check_the_life_of_a_key, check_encryption, check_stock_age_encrypts_to_the_app,
          check_a_jwt_library_accepts_tokens, check_the_owners_secret, check_child_keys]


# --- Ethereum ----------------------------------------------------------------------------------------

# The SDK, and the types of transactions that the library sends. The pinned go-ethereum is older than
# EIP-7702, because Go 1.19 must compile it.
LIBRARIES = {"web3.py": ("python", [0, 1, 2, 4]), "viem": ("typescript", [0, 1, 2, 4]),
             "ethers": ("typescript", [0, 1, 2, 4]), "go-ethereum": ("go", [0, 1, 2, 4])}
WALLET_LIBRARIES = {**LIBRARIES, "eth-account": ("asyncio", [4])}
TYPED_DATA = {
    "types": {"EIP712Domain": [{"name": "name", "type": "string"},
                               {"name": "chainId", "type": "uint256"}],
              "Order": [{"name": "item", "type": "string"}, {"name": "buyer", "type": "address"}]},
    "primaryType": "Order", "domain": {"name": "shop", "chainId": CHAIN_ID},
    "message": {"item": "tea", "buyer": "0x" + "11" * 20}}


def check_transactions_are_mined(app: App, chain: chains.Chain, library: str) -> None:
    app.create(library, "secp256k1", is_public=True)
    address = verified_key(app, library)["address"]
    app.ok("Signer", library, version=1)
    app.ok("RotateKey", library)
    key = private_key(APP_ID, f"{app.sdk}/{library}", TYPES["secp256k1"], 1)
    check_the_signers_transactions(app.callers[app.sdk], chain, library, key, address)


def check_the_signers_transactions(call: Caller, chain: chains.Chain, library: str, key: bytes,
                                   address: str) -> None:
    types = WALLET_LIBRARIES[library][1]
    to = "0x%040d" % int.from_bytes(keccak256(key)[:16], "big")  # Digits need no checksum.
    chain.fund(address)
    result = call("Ethereum", dict(library=library, url=chain.url, chainId=CHAIN_ID, to=to,
                                   message="grüß dich", typedData=TYPED_DATA,
                                   privateKey="0x" + key.hex()))
    assert result["address"] == address and address.lower() == address_of(key)
    assert result["signatures"] == result["expected"]
    receipts = [chain.wait(tx) for tx in result["hashes"]]
    assert [(int(r["type"], 16), r["from"]) for r in receipts] == [(t, address.lower()) for t in types]
    assert int(chain.rpc("eth_getBalance", to, "latest"), 16) == len(types)
    if 4 in types:  # The chain accepted the authorization, too.
        assert chain.rpc("eth_getCode", address, "latest") == "0xef0100" + to[2:]


# --- statements --------------------------------------------------------------------------------------

def signed(statement: dict[str, Any]) -> dict[str, Any]:
    """Returns the statement with a new signature of the vectors' signer."""
    def hash_struct(*members: Any) -> bytes:
        return keccak256(b"".join(keccak256(m) if isinstance(m, bytes) else chains.word(m)
                                  for m in members))

    s = statement
    domain = hash_struct(b"EIP712Domain(string name,string version,uint256 chainId,address "
                         b"verifyingContract)", b"Nova KMS", b"1", s["chain_id"], s["kms_registry"])
    message = hash_struct(b"PublicKey(uint32 generation,uint64 appId,string name,string keyType,uint32 "
                          b"version,bytes publicKey)", s["generation"], s["app_id"], s["name"].encode(),
                          s["type"].encode(), s["version"], bytes.fromhex(s["public_key"][2:]))
    digest = keccak256(b"\x19\x01" + domain + message)
    return {**s, "signature": "0x" + Wallet(VECTORS["signer_private_key"]).sign_digest(digest).hex()}


def check_statements(sdk: Driver) -> None:
    def verify(statement: Any, **expected: Any) -> Any:
        text = statement if isinstance(statement, str) else json.dumps(statement)
        return sdk.call("VerifyStatement", {"statement": text, "signer": VECTORS["signer"], "appId": "7",
                                            "name": "wallet", **expected})

    def refused(says: str, statement: Any, **expected: Any) -> None:
        result = verify(statement, **expected)
        assert result.get("code") == INVALID_ARGUMENT and says in result["message"], (statement, result)

    vectors = [vector for vector in VECTORS["keys"] if "statement" in vector]
    assert len(vectors) == 7
    for vector in vectors:
        forged: Any = {**vector["statement"], "pem": "forged", "jwk": {"x": 1.5},
                       "address": "0x" + "11" * 20}
        result = verify(forged, appId=str(vector["app_id"]), name=vector["name"])
        if forged["type"] == "ed25519":
            vector = {**vector, "address": base58(bytes.fromhex(forged["public_key"][2:]))}
        forms = "pem", "jwk", "address"
        assert [result["response"].get(form, "") for form in forms] == [vector[form] for form in forms]
        assert json.loads(result["statement"]) == {**vector["statement"],
                                                   "kms_registry": VECTORS["kms_registry"].lower()}

    pins = {str(row["generation"]): row["signer"] for row in GENERATIONS["generations"]}
    for statement in (row["statement"] for row in GENERATIONS["keys"]):
        own = str(statement["generation"])
        for signers, says in [(pins, ""), ({g: pins[g] for g in pins if g != own}, "none is pinned"),
                              ({**pins, own: vectors[0]["address"], "9": pins[own]}, "not signed by")]:
            result = sdk.call("VerifyStatement", {"statement": json.dumps(statement), "signers": signers,
                                                  "appId": "7", "name": "wallet"})
            assert says in result.get("message", "") and ("response" in result) == (not says), result

    good = vectors[0]["statement"]
    assert "response" in verify("\ufeff" + json.dumps(good, indent=1).replace("\n", "\r\n") + "\r\n",
                                signer=VECTORS["signer"].lower())
    wide = signed({**good, "app_id": 2 ** 64 - 1, "generation": 2 ** 32 - 1})  # No double holds this id.
    result = verify(wide, appId=str(2 ** 64 - 1))
    assert json.loads(result["statement"])["app_id"] == 2 ** 64 - 1
    refused("not for the key", wide, appId=str(2 ** 64 - 2))
    refused("not for the key", vectors[2]["statement"])
    refused("not for the key", good, name="wallet2")
    refused("not signed by", good, signer=vectors[0]["address"])
    refused("signer: must be", good, signer="")
    for member, value in {"chain_id": 1, "kms_registry": "0x" + "11" * 20, "generation": 1, "app_id": 8,
                          "name": "other", "type": "p256", "version": 2,
                          "public_key": vectors[1]["statement"]["public_key"]}.items():
        refused("not signed by", {**good, member: value})

    r, s, v = (int(good["signature"][at:at + 64], 16) for at in (2, 66, 130))
    for says, signature in [("low s", (r, CURVE_ORDER - s, 55 - v)), ("low s", (r, 2 ** 256 - 1, v)),
                            ("27 or 28", (r, s, v - 27)), ("27 or 28", (r, s, v + 4)),
                            ("not signed by", (0, s, v)), ("not signed by", (r, 0, v)),
                            ("not signed by", (5, s, v)), ("not signed by", (2 ** 256 - 1, s, v))]:
        refused(says, {**good, "signature": "0x%064x%064x%02x" % signature})

    for member in good:
        refused(member + ": must be", {name: good[name] for name in good if name != member})
        for wrong in None, True, [good[member]], -1, 1.0, 2 ** 64, "0x0\n":
            refused(member + ": must be", {**good, member: wrong})
    refused("version: must be", {**good, "version": "1"})
    refused("version: must be", {**good, "version": 2 ** 32 + 1})
    refused("type: must be", signed({**good, "type": "xaes-256-gcm"}))
    refused("public_key: must be", signed({**good, "type": "ed25519"}))
    refused("uncompressed", signed({**good, "public_key": "0x06" + good["public_key"][4:]}))
    for text in "", "null", "7", '"text"', "[]", "[" * 16000, json.dumps(good) + "x", " " * 16384 + "{}":
        refused("JSON object", text)


# --- with a scripted agent ---------------------------------------------------------------------------

def check_failures(sdk: Driver, agent: Driver) -> None:
    """A request that the SDK repeated would arrive in place of the next expected request."""
    def expect(method: str, reply: Any, **request: Any) -> None:
        heard = agent.hear()
        assert (heard["method"], heard["request"]) == (method, request)
        agent.say(**reply)

    calls: list[tuple[str, dict[str, Any], bool]] = [
        ("RotateKey", {}, True), ("RotateKey", {"from_version": 3}, True),
        ("CreateKey", {"type": "KEY_TYPE_AGE"}, True), ("DisableKey", {"version": 1}, True),
        ("CreateKey", {"type": "KEY_TYPE_AGE", "generation": 0}, True),
        ("RotateKey", {"generation": 0}, True), ("RotateKey", {"confirm_reuse": True}, True),
        ("Sign", {"version": 1}, False), ("Encrypt", {}, False), ("GetSecret", {}, False)]
    for method, request, is_write in calls:
        for code in UNKNOWN, harness.DEADLINE_EXCEEDED, UNAVAILABLE, FAILED_PRECONDITION:
            sdk.begin(method, {"name": "k", **request})
            expect(method, fails(code), name="k", **request)
            error = sdk.hear()
            is_undecided = is_write and code in (UNKNOWN, harness.DEADLINE_EXCEEDED)
            assert (error["code"], error["maybeExecuted"]) == (code, is_undecided)
            is_refused = code == FAILED_PRECONDITION
            assert error["retryable"] == (code != UNKNOWN and not is_refused and not is_undecided)
            assert error["conditionFailed"] == (is_refused and "from_version" in request)

    for method, field in ("ListKeys", "keys"), ("ListSecrets", "secrets"):
        wallets = dict.fromkeys(["setBy", "owner"] if field == "secrets" else [], encoded(bytes(20)))
        a, b, c = ({"name": name, **wallets} for name in "abc")
        last_pages: list[Any] = [{"response": {field: [c]}}, fails(UNAVAILABLE)]
        for last in last_pages:
            sdk.begin(method)
            expect(method, {"response": {field: [a, b], "hasMore": True}}, limit=250)
            expect(method, last, after="b", limit=250)
            result = sdk.hear()
            assert result.get("code") == last.get("code")
            assert "code" in last or result["response"][field] == [a, b, c]

    pinned: Any = {"type": "KEY_TYPE_SECP256K1", "version": 5, "publicKey": encoded(b"\x04" * 65)}
    sdk.begin("Signer", {"name": "k", "version": 0})
    expect("GetPublicKey", {"response": {**pinned, "name": "k", "kmsRegistry": encoded(bytes(20))}},
           name="k")
    assert "response" in sdk.hear()

    def sign(name: str = "k", **changes: Any) -> Any:
        sdk.begin("SignerSign", {"data": b"d"})
        response = {**pinned, "signature": encoded(bytes(65)), **changes}
        expect("Sign", {"response": response}, name=name, version=5, input=encoded(b"d"))
        return sdk.hear()

    for error in sign(publicKey=encoded(b"\x04" * 64 + b"\x05")), sign(publicKey=""), sign(version=6):
        assert error["keyChanged"] and error["code"] == FAILED_PRECONDITION and not error["retryable"]
    assert sign(signature=encoded(bytes(64)))["code"] == harness.INTERNAL
    assert sign() == {"signature": encoded(bytes(65))}

    # The statement lacks the selector, but a signer keeps it.
    for name in "k@0", "k@0/secp256k1", "k@0x" + "aB" * 65:
        sdk.begin("Signer", {"name": name, "version": 5})
        expect("GetPublicKey", {"response": {**pinned, "name": "k", "kmsRegistry": encoded(bytes(20))}},
               name=name, version=5)
        assert "response" in sdk.hear()
        assert sign(name) == {"signature": encoded(bytes(65))}
    for name in "k@", "@0", "k\0@0", "k@0\0", "k@0\n", "k@0@0", "k#", "k#a\0", "k#a\n", "k@#a", "k#a#b":
        assert sdk.call("Sign", {"name": name})["code"] == INVALID_ARGUMENT

    sdk.begin("RotateKey", {"name": "k"})
    agent.hear()
    agent.process.kill()
    error = sdk.hear()
    assert (error["code"], error["maybeExecuted"], error["retryable"]) == (UNKNOWN, True, False)
