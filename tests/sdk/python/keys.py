# SPDX-License-Identifier: Apache-2.0
"""The Python driver's orders for named keys and secrets."""
import base64
import json
from collections.abc import Callable
from datetime import datetime
from typing import Any

from google.protobuf.json_format import ParseDict

import novakms
from novakms.v1 import keys_pb2

TYPES = ["unknown", "xaes-256-gcm", "secp256k1", "ed25519", "p256", "age", "hmac-sha256"]
NETWORKS = ["mainnet", "testnet", "signet", "regtest"]
METHODS = {method.name: method for service in keys_pb2.DESCRIPTOR.services_by_name.values()
           for method in service.methods}


def unix_ms(moment: datetime | None) -> int:
    return round(moment.timestamp() * 1000) if moment else 0


def key_info(k: novakms.KeyInfo) -> dict[str, Any]:
    return dict(name=k.name, type=TYPES.index(k.type), is_public=k.public, generation=k.generation,
                newest_version=k.newest_version, lowest_enabled_version=k.lowest_enabled_version,
                created_unix_ms=unix_ms(k.created), changed_unix_ms=unix_ms(k.changed))


def secret_info(s: novakms.SecretInfo) -> dict[str, Any]:
    return dict(name=s.name, value_bytes=s.size, set_by=bytes.fromhex(s.set_by[2:]),
                owner=bytes.fromhex(s.owner[2:]), set_unix_ms=unix_ms(s.set_at))


def public_key(k: novakms.PublicKey) -> dict[str, Any]:
    fields: Any = {**vars(k), "type": TYPES.index(k.type),
                   "jwk": json.dumps(k.jwk, separators=(",", ":")),
                   "kms_registry": bytes.fromhex(k.kms_registry[2:])}
    fields["public_key"] = fields.pop("raw")
    return {"response": keys_pb2.GetPublicKeyResponse(**fields), "statement": k.statement}


def generation(request: Any) -> int | None:
    return int(request.generation) if request.HasField("generation") else None


def ciphertext(data: bytes) -> dict[str, Any]:
    return {"ciphertext": data, "version": novakms.ciphertext_version(data)}


def encoded(data: bytes) -> str:
    return base64.b64encode(data).decode()


def tweak(r: Any) -> dict[str, Any]:
    return {"version": r.version, "taproot": r.is_taproot, "script_root": r.script_root or None}


class Keys:
    def __init__(self, kms: Any, wait_for: Callable[[Any], Any]) -> None:
        self.kms = kms
        self.wait_for = wait_for
        self.signer: Any = None
        self.schnorr: Any = None

    def obey(self, order: Any) -> Any:
        """Returns None for an order that is not about named keys."""
        def call(function: Any, *arguments: Any, **options: Any) -> Any:
            return self.wait_for(function(*arguments, **options, timeout=order["timeoutMs"] / 1000))

        if order["method"] in METHODS:
            return self.single(METHODS[order["method"]], order["request"], call)
        a = order["request"]
        match order["method"]:
            case "Signer":
                expected = base64.b64decode(a["expected"]) if "expected" in a else None
                self.signer = call(self.kms.signer, a["name"], version=a["version"],
                                   expected_public_key=expected)
                return public_key(self.signer.public_key)
            case "SignerSign":
                signed = call(self.signer.sign, base64.b64decode(a["data"]), is_digest="isDigest" in a)
                return {"signature": encoded(signed)}
            case "Taproot":
                root = base64.b64decode(a["scriptRoot"]) if "scriptRoot" in a else None
                t = self.schnorr = call(self.signer.taproot, a["network"], script_root=root)
                return {"xOnlyKey": encoded(t.x_only_key), "outputScript": encoded(t.output_script),
                        "internalKey": encoded(t.internal_key), "hasOddY": t.has_odd_y,
                        "address": t.address}
            case "Schnorr":
                self.schnorr = self.signer.schnorr()
                return {"xOnlyKey": encoded(self.schnorr.x_only_key)}
            case "SchnorrSign":
                return {"signature": encoded(call(self.schnorr.sign, base64.b64decode(a["data"])))}
            case "VerifyStatement":
                from novakms.statement import verify
                if "signers" in a:
                    a["signer"] = {int(g): pin for g, pin in a.pop("signers").items()}
                if "appId" in a:
                    a["app_id"] = int(a.pop("appId"))
                return public_key(verify(**a))
            case "Ethereum":
                import ethereum
                if isinstance(self.signer, novakms.AsyncWallet):
                    return self.wait_for(ethereum.run_async(self.signer, a))
                return ethereum.run(self.signer, a)
            case "VerifyJwt":
                import jwt
                return jwt.decode(a["token"], jwt.PyJWK(a["jwk"]).key, algorithms=[a["algorithm"]])
        return None

    def single(self, method: Any, request: Any, call: Any) -> Any:
        kms, r = self.kms, ParseDict(request, getattr(keys_pb2, method.input_type.name)())
        aad = {"associated_data": r.associated_data} if hasattr(r, "associated_data") else {}
        made = None
        fields: dict[str, Any]
        match method.name:
            case "CreateKey":
                made = call(kms.create_key, r.name, TYPES[r.type], public=r.is_public,
                            expected_public_key=r.expected_public_key or None, generation=generation(r))
                fields = {"key": key_info(made), "created": made.is_new}
            case "DescribeKey":
                fields = {"key": key_info(call(kms.describe_key, r.name))}
            case "ListKeys":
                fields = {"keys": list(map(key_info, call(kms.list_keys)))}
            case "RotateKey":
                fields = {"key": key_info(call(kms.rotate_key, r.name, from_version=r.from_version,
                                               confirm_reuse=r.confirm_reuse,
                                               generation=generation(r)))}
            case "DisableKey":
                fields = {"key": key_info(call(kms.disable_key, r.name, r.version))}
            case "Encrypt":
                fields = ciphertext(call(kms.encrypt, r.name, r.plaintext, **aad))
            case "Decrypt":
                fields = {"plaintext": call(kms.decrypt, r.name, r.ciphertext, version=r.version, **aad)}
            case "Rewrap":
                fields = ciphertext(call(kms.rewrap, r.name, r.ciphertext, **aad))
            case "GenerateDataKey":
                made = call(kms.generate_data_key, r.name, length=r.length or 32, **aad)
                fields = vars(made)
            case "Sign":
                made = call(kms.sign, r.name, r.input, version=r.version, is_digest=r.is_digest)
                fields = {**vars(made), "type": TYPES.index(made.type)}
            case "SignSchnorr":
                fields = vars(call(kms.sign_schnorr, r.name, r.digest, **tweak(r)))
            case "GetSchnorrKey":
                fields = vars(call(kms.get_schnorr_key, r.name, network=NETWORKS[r.network], **tweak(r)))
            case "ComputeMac" if r.version:
                fields = {"mac": call(kms.compute_bare_mac, r.name, r.message, version=r.version)}
            case "ComputeMac":
                fields = {"mac": call(kms.compute_mac, r.name, r.message)}
            case "VerifyMac":
                call(kms.verify_mac, r.name, r.message, r.mac, version=r.version)
                fields = {}
            case "GetPublicKey":
                return public_key(call(kms.get_public_key, r.name, version=r.version))
            case "GetPublishedKey":
                return public_key(call(kms.get_published_key, r.app_id, r.name, version=r.version))
            case "GetSecret":
                made = call(kms.get_secret, r.name)
                fields = {"value": made.value, "secret": secret_info(made)}
            case "ListSecrets":
                fields = {"secrets": list(map(secret_info, call(kms.list_secrets)))}
            case batch:
                items = [novakms.CipherItem(e.input, e.associated_data) if e.associated_data else e.input
                         for e in r.entries]
                results = call(getattr(kms, batch.lower().replace("batch", "batch_")), r.name, items)
                fields = {"items": [{"status": {"code": x.code}} if isinstance(x, novakms.Error)
                                    else {"output": x} for x in results]}
        return {"response": getattr(keys_pb2, method.output_type.name)(**fields), "printed": repr(made)}
