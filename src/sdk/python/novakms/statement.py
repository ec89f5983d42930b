# SPDX-License-Identifier: Apache-2.0
"""Verifies the cluster's statement that a public key belongs to an application. Needs no agent and no
network, but the SDK's extra "statement". docs/reference/named-keys.md defines the format."""
import base64
import json
import os
import re
import textwrap
import warnings
from collections.abc import Mapping
from typing import Any

try:
    from eth_keys.datatypes import PublicKey as EthereumKey, Signature
    from eth_keys.exceptions import BadSignature
    from eth_utils import keccak
except ImportError as missing:
    raise ImportError(
        'novakms.statement needs: pip install eth-keys "eth-hash[pycryptodome]"') from missing

from ._app_file import AppFile
from ._calls import Data, as_bytes, unsigned
from ._errors import InvalidArgument
from ._key_calls import checked_name
from ._keys import PublicKey, solana_address
from ._users import OMITTED, UserId, is_of_an_id, user_key

__all__ = ["verify"]

_STATEMENT_BYTES_MAX = 16384
_HALF_ORDER = 0x7fffffffffffffffffffffffffffffff5d576e7357a4501ddfe92f46681b20a0  # Of secp256k1.
_DOMAIN_TYPE = b"EIP712Domain(string name,string version,uint256 chainId,address verifyingContract)"
_STATEMENT_TYPE = (b"PublicKey(uint32 generation,uint64 appId,string name,string keyType,uint32 version,"
                   b"bytes publicKey)")
# By type: the raw key's length, JWK's name of the curve, and the DER that precedes the raw key in a
# SubjectPublicKeyInfo.
_FORMATS = {"secp256k1": (65, "secp256k1", "3056301006072a8648ce3d020106052b8104000a034200"),
            "p256": (65, "P-256", "3059301306072a8648ce3d020106082a8648ce3d030107034200"),
            "ed25519": (32, "Ed25519", "302a300506032b6570032100"),
            "age": (32, "X25519", "302a300506032b656e032100")}
_BECH32_DIGITS = "qpzry9x8gf2tvdw0s3jn54khce6mua7l"
_BECH32_GENERATOR = (0x3b6a57b2, 0x26508e6d, 0x1ea119fa, 0x3d4233dd, 0x2a1462b3)


def verify(statement: Data, *, name: str, user: UserId = OMITTED, app: Data | os.PathLike[str] = OMITTED,
           signer: str | Mapping[int, str] = OMITTED, app_id: int = OMITTED,
           version: int | None = None) -> PublicKey:
    """Returns the public key in a statement (JSON), if `signer` signed it for this app id, name, and any
    `user` and `version`. Otherwise raises InvalidArgument.

    `app` is an application file's content or Path. The file must declare the key, and supplies the
    defaults of `signer`, `app_id` and `version`.
    `signer` is the address of the cluster's statement signer, or has the signer of each accepted
    generation, as a map or as "0=0x...,1=0x...". Never take it or the file from the statement's sender.
    The result's pem, jwk and address are computed from the signed key."""
    file = None if app is OMITTED else AppFile(app)
    app_id = unsigned("app_id", file.app_id() if file and app_id is OMITTED else app_id, 64)
    name = checked_name(name if user is OMITTED else user_key(name, user))
    key = _parse(statement)
    pinned = file.signer(key.generation) if file and signer is OMITTED else _pin(signer, key.generation)
    if _recover(key) != _hex("signer", pinned, 20):
        raise InvalidArgument(f"statement: it was altered, or not signed by {pinned}")
    if (key.app_id, key.name) != (app_id, name):
        raise InvalidArgument(f'statement: it is not for the key "{name}" of app {app_id}')
    if version is not None and unsigned("version", version) not in (0, key.version):
        raise InvalidArgument(f"statement: it is for version {key.version}, not {version}")
    if file:
        file.check(key, must_be_current=not version)
    if not is_of_an_id(name):
        warnings.warn("name: no user id yields this context, so wallet() never opens this key. Pass the "
                      "id as `user`", stacklevel=2)
    return key


def _pin(signer: str | Mapping[int, str], generation: int) -> str:
    if isinstance(signer, str) and "=" in signer:
        pins = [re.fullmatch("([0-9]{1,10})=(0x[0-9a-fA-F]{40})", pin) for pin in signer.split(",")]
        signer = {int(pin[1]): pin[2] for pin in pins if pin}
        if len(signer) != len(pins):
            raise InvalidArgument("signer: a list must be like 0=0x...,1=0x..., with each "
                                  "generation once")
    pinned = signer.get(generation) if isinstance(signer, Mapping) else signer
    if pinned is None:
        raise InvalidArgument(f"signer: none is pinned for generation {generation}")
    return pinned


def _hex(what: str, text: Any, length: int) -> bytes:
    if not isinstance(text, str) or not re.fullmatch("0x[0-9a-fA-F]{%d}" % (2 * length), text):
        raise InvalidArgument(f"{what}: must be 0x and {2 * length} hex digits")
    return bytes.fromhex(text[2:])


def _parse(statement: Data) -> PublicKey:
    fields: Any = None
    if len(statement) <= _STATEMENT_BYTES_MAX:
        try:
            fields = json.loads(as_bytes("statement", statement))
        except (ValueError, RecursionError):
            pass
    if not isinstance(fields, dict):
        raise InvalidArgument("statement: must be a JSON object of at most 16 KiB")
    kind: Any = fields.get("type")
    if kind not in list(_FORMATS):
        raise InvalidArgument(f"type: must be one of {', '.join(_FORMATS)}")
    length, curve, der_prefix = _FORMATS[kind]
    raw = _hex("public_key", fields.get("public_key"), length)
    if length == 65 and raw[0] != 4:
        raise InvalidArgument("public_key: must be an uncompressed point")

    def number(member: str, bits: int) -> int:
        return unsigned(member, fields.get(member), bits)

    return PublicKey(
        chain_id=number("chain_id", 64),
        kms_registry="0x" + _hex("kms_registry", fields.get("kms_registry"), 20).hex(),
        generation=number("generation", 32), app_id=number("app_id", 64),
        name=checked_name(fields.get("name", "")), type=kind, version=number("version", 32), raw=raw,
        signature=_hex("signature", fields.get("signature"), 65),
        pem=_pem(bytes.fromhex(der_prefix) + raw), jwk=_jwk(curve, raw), address=_address(kind, raw))


def _hash_struct(*members: int | bytes) -> bytes:
    """EIP-712's hashStruct. The first member is the type."""
    return bytes(keccak(b"".join(m.to_bytes(32, "big") if isinstance(m, int) else keccak(m)
                                 for m in members)))


def _recover(key: PublicKey) -> bytes | None:
    """Returns the address that signed the statement."""
    r, s = (int.from_bytes(key.signature[at:at + 32], "big") for at in (0, 32))
    if s > _HALF_ORDER or key.signature[64] not in (27, 28):
        raise InvalidArgument("signature: must have a low s, and a v of 27 or 28")
    domain = _hash_struct(_DOMAIN_TYPE, b"Nova KMS", b"1", key.chain_id, int(key.kms_registry, 16))
    message = _hash_struct(_STATEMENT_TYPE, key.generation, key.app_id, key.name.encode(),
                           key.type.encode(), key.version, key.raw)
    try:
        signature = Signature(vrs=(key.signature[64] - 27, r, s))
        signer = signature.recover_public_key_from_msg_hash(keccak(b"\x19\x01" + domain + message))
    except BadSignature:
        return None
    return bytes(signer.to_canonical_address())


def _pem(der: bytes) -> str:
    lines = textwrap.wrap(base64.b64encode(der).decode(), 64)
    return "\n".join(["-----BEGIN PUBLIC KEY-----", *lines, "-----END PUBLIC KEY-----\n"])


def _jwk(curve: str, raw: bytes) -> dict[str, str]:
    def encode(part: bytes) -> str:
        return base64.urlsafe_b64encode(part).rstrip(b"=").decode()

    if len(raw) == 32:
        return {"crv": curve, "kty": "OKP", "x": encode(raw)}
    return {"crv": curve, "kty": "EC", "x": encode(raw[1:33]), "y": encode(raw[33:])}


def _address(kind: str, raw: bytes) -> str:
    if kind == "secp256k1":
        return str(EthereumKey(raw[1:]).to_checksum_address())
    if kind == "ed25519":
        return solana_address(raw)
    return _age_recipient(raw) if kind == "age" else ""


def _age_recipient(raw: bytes) -> str:
    """Bech32 (BIP 173) with the prefix "age"."""
    def groups(number: int, count: int) -> list[int]:
        return [number >> 5 * at & 31 for at in reversed(range(count))]

    data = groups(int.from_bytes(raw, "big") << 4, 52)
    checksum = 1
    for value in [*(c >> 5 for c in b"age"), 0, *(c & 31 for c in b"age"), *data, *[0] * 6]:
        top, checksum = checksum >> 25, (checksum & 0x1ffffff) << 5 ^ value
        for bit, term in enumerate(_BECH32_GENERATOR):
            checksum ^= term if top >> bit & 1 else 0
    return "age1" + "".join(_BECH32_DIGITS[value] for value in data + groups(checksum ^ 1, 6))
