# SPDX-License-Identifier: Apache-2.0
"""connect(), wallets and users in every SDK. test_languages.py runs each check with each driver.

These orders have their arguments in "request". All but the first use the connected client.

    Connect (socket)             {"ok"}
    Wallet (name, id, version)   {"name", "address"}; the wallet becomes the signer of sdk_keys.py
    Export (name, id, recipient) the wallet's age file, in {"hex"}
    CurrentSigner (name)         {"version"} of a signer that names none
    ForUser (name, id)           uses every call that takes a user: {"ciphertexts", "plaintexts",
                                 "publicKeys", "macs"}. The first ciphertext has the associated data
                                 "row". The second MAC is bare, of version 1.
    Defaults (kdf, generation)   a Derive with these options, a BatchDerive with and without, and a Put
    BadIds                       the {"codes"} of calls with the language's values that are not ids,
                                 and of bare MACs without a version
"""
import json
from pathlib import Path
from typing import Any

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

from devnet_chain import PROGRAMS
from harness import FAILED_PRECONDITION, INVALID_ARGUMENT, NOT_FOUND, ROOT, UNIMPLEMENTED
from scenario import run, run_bytes
from sdk_drivers import Driver
from sdk_keys import APP_ID, TYPES, Caller, address_of, base58, decoded, private_key
from sdk_schnorr import expected_mac
from sdk_scripts import encoded
from wallets import keccak256

VECTORS = json.loads((ROOT / "tests/vectors/user-ids.json").read_text())
# Version 2 of "users" has been activated, and version 3 not yet.
FILE = f"""format=1
derive_kdf=nova-v2
key='.export/posts ed25519 per-user versions=1 current=1'
key='.export/users secp256k1 per-user versions=1-3 current=2'
key='cards xaes-256-gcm versions=1 current=1'
key='hooks hmac-sha256 versions=1 current=1'
key='{"k" * 128} secp256k1 per-user versions=1 current=1'
key='logins p256 per-user versions=1 current=1'
key='posts ed25519 per-user versions=1 current=1'
key='sdk/notes xaes-256-gcm per-user versions=1 current=1'
key='sessions hmac-sha256 per-user versions=1-3 current=2'
key='treasury secp256k1 versions=1-3 current=2'
key='users secp256k1 per-user versions=1-3 current=2'
"""
# It has the keys of the READMEs' examples, and names a cluster that the tests do not have.
PRODUCTION_FILE = f"""format=1
app_id=7
chain_id=8453
app_registry=0x{"11" * 20}
kms_app_id=49
kms_registry=0x{"22" * 20}
signer=0x{"33" * 20}
signer_generation=1
derive_generation=1
derive_kdf=nova-v1
key='cards xaes-256-gcm versions=1@0,2@1 current=2'
key='users secp256k1 per-user versions=1@0,2@1 current=2'
"""


def write_file(folder: Path, text: str = FILE) -> Path:
    (folder / "novakms.app").write_text(text)
    return folder / "novakms.app"


def wallet_key(name: str, version: int = 2) -> bytes:
    return private_key(APP_ID, name, TYPES["secp256k1"], version)


def check_the_vectors(call: Caller) -> None:
    for case in VECTORS["cases"]:
        wallet = call("Wallet", {"name": case["name"], "id": case["id"]})
        key = wallet_key(case["key"], 2 if case["name"] == "users" else 1)
        assert (wallet["name"], wallet["address"].lower()) == (case["key"], address_of(key))
    for name in VECTORS["refused_names"]:
        assert call("Wallet", {"name": name, "id": "42"})["code"] == INVALID_ARGUMENT, name
    assert set(call("BadIds")["codes"]) == {INVALID_ARGUMENT}


def check_versions_and_types(call: Caller) -> None:
    former = call("Wallet", {"name": "users", "id": 42, "version": 1})
    assert former["address"].lower() == address_of(wallet_key("users#42", 1))
    assert len(decoded(call("SignerSign", {"data": bytes(32)})["signature"])) == 65
    assert call("Wallet", {"name": "users", "id": 42, "version": 4})["code"] == NOT_FOUND
    assert call("CurrentSigner", {"name": "treasury"}) == {"version": 2}
    assert call("CurrentSigner", {"name": "users"})["code"] == INVALID_ARGUMENT
    posts = Ed25519PrivateKey.from_private_bytes(private_key(APP_ID, "posts#42", TYPES["ed25519"], 1))
    solana = base58(posts.public_key().public_bytes(Encoding.Raw, PublicFormat.Raw))
    for name, address in ("logins", ""), ("posts", solana):
        assert call("Wallet", {"name": name, "id": 42}) == {"name": name + "#42", "address": address}
        assert len(decoded(call("SignerSign", {"data": b"message"})["signature"])) == 64
    assert call("Wallet", {"name": "sdk/notes", "id": 42})["code"] == FAILED_PRECONDITION


def check_export(call: Caller, folder: Path) -> tuple[str, str]:
    """Returns a Solana wallet's key file and address."""
    def export(name: str, to: str) -> Any:
        made = call("Export", {"name": name, "id": "josé", "recipient": to})
        return made.get("code") or run_bytes("age", "-d", "-i", identity,
                                             stdin=bytes.fromhex(made["hex"])).stdout.decode()

    identity = folder / "user.key"
    run("age-keygen", "-o", identity)
    recipient = run("age-keygen", "-y", identity).stdout
    shown = run(PROGRAMS / "cast", "wallet", "address", export(".export/users", recipient).strip())
    assert shown.stdout.strip().lower() == address_of(wallet_key(".export/users#jos%C3%A9"))
    assert export("users", recipient) == FAILED_PRECONDITION
    for wrong in "", recipient[:-2], recipient * 2, recipient.strip() + "\0x", identity.read_text():
        assert export(".export/users", wrong) == INVALID_ARGUMENT
    address = call("Wallet", {"name": ".export/posts", "id": "josé"})["address"]
    return export(".export/posts", recipient), address


def check_encryption_for_a_user(call: Caller) -> None:
    """Decrypt uses the driver's other client. Its node has the same master secret."""
    call("CreateKey", {"name": "sdk/notes", "type": TYPES["xaes-256-gcm"]})
    for user, context in (42, "42"), ("did:privy:josé", "did%3Aprivy%3Ajos%C3%A9"):
        made = call("ForUser", {"name": "sdk/notes", "id": user})
        assert made["plaintexts"] == [encoded(b"text")] * 2
        for ciphertext, row in zip(made["ciphertexts"], [b"row", b"", b""], strict=True):
            request = {"ciphertext": ciphertext, "associated_data": row}
            assert "response" in call("Decrypt", {"name": "sdk/notes#" + context, **request})
            assert call("Decrypt", {"name": "sdk/notes#43", **request})["code"] == INVALID_ARGUMENT
        addresses = ["0x" + keccak256(decoded(key)[1:])[12:].hex() for key in made["publicKeys"]]
        assert addresses == [address_of(wallet_key("users#" + context))] * 4
        current, former = (expected_mac("sessions#" + context, version, b"text") for version in (2, 1))
        assert made["macs"] == [encoded(current), encoded(former[5:])]


CHECKS = [check_the_vectors, check_versions_and_types, check_encryption_for_a_user]


def check_settings(sdk: Driver, agent: Driver, socket: Path) -> None:
    """The agent is scripted, so the test sees each request, and that a selector causes none."""
    def connect(**script: Any) -> Any:
        sdk.begin("Connect", {"socket": str(socket)})
        assert agent.hear()["method"] == "GetApplication"
        agent.say(**script)
        return sdk.hear()

    def settings(request: Any) -> Any:
        return request.get("kdf", "KDF_NOVA_V1"), request.get("generation", 0)

    error = connect(code=UNIMPLEMENTED, message="unknown method", details={})
    assert error["code"] == UNIMPLEMENTED and "novakms-agent is too old" in error["message"]
    assert connect(response={"deriveKdf": "KDF_NOVA_V2", "deriveGeneration": 3}) == {"ok": True}
    error = sdk.call("CurrentSigner", {"name": "treasury@0"})
    assert error["code"] == INVALID_ARGUMENT and "would select another key" in error["message"]

    rows: list[tuple[Any, str, int]] = [({}, "KDF_NOVA_V2", 3), ({"generation": 0}, "KDF_NOVA_V2", 0),
                                        ({"kdf": "nova-v1"}, "KDF_NOVA_V1", 3)]
    for named, kdf, generation in rows:
        sdk.begin("Defaults", named)
        assert settings(agent.hear()["request"]) == (kdf, generation)
        agent.say(response={"generation": generation})
        items = agent.hear()["request"]["items"]
        assert list(map(settings, items)) == [(kdf, generation), ("KDF_NOVA_V2", 3)]
        agent.say(response={"items": [{"generation": generation}, {"generation": 3}]})
        assert agent.hear()["request"]["durability"] == "DURABILITY_QUORUM"
        agent.say(response={})
        assert sdk.hear() == {"ok": True}
