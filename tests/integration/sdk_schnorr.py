# SPDX-License-Identifier: Apache-2.0
"""Schnorr signatures and MACs in every SDK. test_languages.py runs each check with each driver.

These orders have their arguments in "request". The first two use the signer of sdk_keys.py.

    Taproot (network, scriptRoot)   {"xOnlyKey", "address", "outputScript", "internalKey", "hasOddY"}
    Schnorr                         {"xOnlyKey"}
    SchnorrSign (data)              {"signature"}, by the result of the latest of those two
    Spend (address, leaf, witness)  only Go, with btcd: the address's {"script"}, the {"sighash"} of a
                                    transaction that spends from it, and whether its witness {"isValid"}

ComputeMac with a version returns the bare MAC. The responses of both MAC calls have no version.
"""
import hashlib
import hmac
import struct
from typing import Any

from harness import FAILED_PRECONDITION, INTERNAL, INVALID_ARGUMENT, UNAVAILABLE, UNIMPLEMENTED
from sdk_drivers import Driver
from sdk_keys import APP_ID, TYPES, App, Caller, decoded, private_key
from sdk_scripts import encoded, fails

PREFIXES = {"mainnet": "bc1p", "testnet": "tb1p", "signet": "tb1p", "regtest": "bcrt1p"}
LEAF_VERSION = 0xc0


def expected_mac(name: str, version: int, message: bytes) -> bytes:
    key = private_key(APP_ID, name, TYPES["hmac-sha256"], version)
    return struct.pack(">BI", 1, version) + hmac.digest(key, message, "sha256")


def leaf_hash(script: bytes) -> bytes:
    tag = hashlib.sha256(b"TapLeaf").digest()
    return hashlib.sha256(tag + tag + bytes([LEAF_VERSION, len(script)]) + script).digest()


def check_taproot_spends(call: Caller, btcd: Caller) -> None:
    """The driver is connected. The wallets' version 1 is not the application file's current version."""
    def is_valid(output: Any, *script_path: bytes) -> bool:
        spend = {"address": output["address"], "leaf": script_path[0] if script_path else None}
        unsigned = btcd("Spend", spend)
        assert unsigned["script"] == output["outputScript"] and not unsigned["isValid"]
        signature = call("SchnorrSign", {"data": unsigned["sighash"]})["signature"]
        return bool(btcd("Spend", {**spend, "witness": [signature, *script_path]})["isValid"])

    parities = set()
    for user, (network, prefix) in enumerate(PREFIXES.items()):
        call("Wallet", {"name": "users", "id": user, "version": user % 2 + 1})
        plain = call("Taproot", {"network": network})
        assert plain["address"].startswith(prefix) and is_valid(plain)

        leaf = b"\x20" + decoded(plain["internalKey"]) + b"\xac"  # The key, and OP_CHECKSIG.
        scripted = call("Taproot", {"network": network, "scriptRoot": leaf_hash(leaf)})
        assert is_valid(scripted) and not is_valid(plain)

        assert call("Schnorr") == {"xOnlyKey": plain["internalKey"]}
        control = bytes([LEAF_VERSION | scripted["hasOddY"]]) + decoded(scripted["internalKey"])
        assert is_valid(scripted, leaf, control) and not is_valid(plain)
        parities.add(scripted["hasOddY"])
    assert parities == {False, True}

    for wrong in {"network": "main"}, {"network": ""}, {"network": "mainnet", "scriptRoot": b""}:
        assert call("Taproot", wrong)["code"] == INVALID_ARGUMENT
    assert call("SchnorrSign", {"data": bytes(33)})["code"] == INVALID_ARGUMENT
    call("Wallet", {"name": "logins", "id": 42})
    assert call("Schnorr")["code"] == call("Taproot", {"network": "mainnet"})["code"] == INVALID_ARGUMENT


def check_the_clients_schnorr_calls(app: App) -> None:
    app.create("coins", "secp256k1")
    raw = app.ok("GetPublicKey", "coins")["publicKey"]
    app.ok("RotateKey", "coins")
    assert app.ok("GetSchnorrKey", "coins")["version"] == 2
    tweaks: list[dict[str, Any]] = [{}, {"is_taproot": True},
                                    {"is_taproot": True, "script_root": bytes(32)}]
    keys = [app.ok("GetSchnorrKey", "coins", version=1, **tweak) for tweak in tweaks]
    assert [key.get("address", "")[:4] for key in keys] == ["", "bc1p", "bc1p"]
    assert len({key["xOnlyKey"] for key in keys}) == 3
    for key, tweak in zip(keys, tweaks):
        signed = app.ok("SignSchnorr", "coins", digest=bytes(32), version=1, **tweak)
        assert len(decoded(signed.pop("signature"))) == 64 and signed.items() <= key.items()
        assert signed == {"version": 1, "publicKey": raw, "xOnlyKey": key["xOnlyKey"]}
    assert app.error("SignSchnorr", "coins", digest=bytes(32), script_root=bytes(32)) == INVALID_ARGUMENT


def check_macs(app: App) -> None:
    def compute(**more: Any) -> bytes:
        return decoded(app.ok("ComputeMac", "hooks", message=b"paid", **more)["mac"])

    def verify(mac: bytes, message: bytes = b"paid", **more: Any) -> int:
        return int(app.call("VerifyMac", "hooks", message=message, mac=mac, **more).get("code", 0))

    assert app.create("hooks", "hmac-sha256")["key"]["type"] == "KEY_TYPE_HMAC_SHA256"
    old = compute()
    app.ok("RotateKey", "hooks")
    new, bare = compute(), compute(version=1)
    assert [old, new] == [expected_mac(app.sdk + "/hooks", version, b"paid") for version in (1, 2)]
    assert bare == old[5:] and verify(old) == verify(new) == verify(bare, version=1) == 0
    refusals = {verify(old, b"unpaid"), verify(old, version=2), verify(bare), verify(bare, version=2),
                verify(old[:-1]), verify(b""), verify(new[:5] + bare),
                verify(b"\x01\0\0\0\x09" + bare), verify(b"\x01\0\0\0\0" + new[5:])}
    assert refusals == {INVALID_ARGUMENT}
    app.ok("DisableKey", "hooks", version=1)
    assert (verify(old), verify(new)) == (FAILED_PRECONDITION, 0)


CHECKS = [check_the_clients_schnorr_calls, check_macs]


def check_failures(sdk: Driver, agent: Driver) -> None:
    """The agent is scripted, and serves gRPC as old agents do. A fallback to Sign would show here."""
    def play(order: str, request: Any, method: str, reply: Any) -> Any:
        sdk.begin(order, request)
        assert agent.hear()["method"] == method
        agent.say(**reply)
        return sdk.hear()

    requests: dict[str, Any] = {"SignSchnorr": {"digest": bytes(32)}, "GetSchnorrKey": {},
                                "ComputeMac": {}, "VerifyMac": {"mac": bytes(37)}}
    for method, request in requests.items():
        error = play(method, {"name": "k", **request}, method, fails(UNIMPLEMENTED))
        assert error["code"] == UNIMPLEMENTED and "upgrade novakms-agent and every" in error["message"]
        error = play(method, {"name": "k", **request}, method, fails(UNAVAILABLE))
        assert (error["code"], error["retryable"]) == (UNAVAILABLE, True)
    for made in {"mac": bytes(37), "version": 2}, {"mac": bytes(32), "version": 1}:
        error = play("ComputeMac", {"name": "k", "version": 1}, "ComputeMac", {"response": made})
        assert error["code"] == INTERNAL
    for asked, verdict in (0, {}), (1, {}), (1, {"version": 2}):
        request = {"name": "k", "mac": bytes(37), "version": asked}
        assert play("VerifyMac", request, "VerifyMac", {"response": verdict})["code"] == INTERNAL

    pinned: Any = {"version": 5, "publicKey": b"\x04" * 65}
    key = {**pinned, "type": "KEY_TYPE_SECP256K1", "name": "k", "kmsRegistry": bytes(20)}
    assert "response" in play("Signer", {"name": "k", "version": 0}, "GetPublicKey", {"response": key})

    def taproot(**changes: Any) -> Any:
        output = {**pinned, "xOnlyKey": b"q" * 32, "address": "bc1p", **changes}
        return play("Taproot", {"network": "mainnet"}, "GetSchnorrKey", {"response": output})

    def sign(**changes: Any) -> Any:
        signed = {**pinned, "xOnlyKey": b"q" * 32, "signature": bytes(64), **changes}
        return play("SchnorrSign", {"data": bytes(32)}, "SignSchnorr", {"response": signed})

    assert taproot(publicKey=b"\x05" * 65)["keyChanged"] and taproot(version=6)["keyChanged"]
    assert taproot(address="")["code"] == taproot(xOnlyKey=b"")["code"] == INTERNAL
    assert taproot()["address"] == "bc1p"
    for error in sign(publicKey=b"\x05" * 65), sign(version=6), sign(xOnlyKey=b"\x04" * 32):
        assert error["keyChanged"]
    assert sign(signature=bytes(65))["code"] == INTERNAL
    assert sign() == {"signature": encoded(bytes(64))}
