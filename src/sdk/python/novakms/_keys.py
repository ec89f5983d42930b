# SPDX-License-Identifier: Apache-2.0
"""The arguments and results of calls with named keys and secrets."""
import base64
import hashlib
import json
import struct
from dataclasses import dataclass, field
from datetime import datetime
from typing import Literal

from ._calls import Data, as_bytes
from ._errors import InvalidArgument, KeyChanged

KeyType = Literal["xaes-256-gcm", "secp256k1", "ed25519", "p256", "age", "hmac-sha256"]
BitcoinNetwork = Literal["mainnet", "testnet", "signet", "regtest"]
_HEADER = struct.Struct(">BII")  # Of a ciphertext: format, generation, version.
_CIPHERTEXT_BYTES_MIN = 49
_BASE58_DIGITS = "123456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz"


@dataclass(frozen=True)
class KeyInfo:
    """A named key. Versions below lowest_enabled_version are disabled."""
    name: str
    type: KeyType
    public: bool
    newest_version: int
    lowest_enabled_version: int
    generation: int
    created: datetime
    changed: datetime


@dataclass(frozen=True)
class CreatedKey(KeyInfo):
    """The result of create_key. is_new is false if the key existed, or if the agent had to retry."""
    is_new: bool


@dataclass(frozen=True)
class CipherItem:
    """One plaintext of batch_encrypt, or one ciphertext of batch_decrypt or batch_rewrap."""
    data: Data = field(repr=False)
    associated_data: Data | int = field(default=b"", repr=False)


@dataclass(frozen=True)
class DataKey:
    """A random key, and the same key encrypted with this version of the named key."""
    plaintext: bytes = field(repr=False)
    ciphertext: bytes
    version: int


@dataclass(frozen=True)
class Signature:
    """The result of sign, with the version that signed and its raw public key."""
    signature: bytes
    version: int
    type: KeyType
    public_key: bytes


@dataclass(frozen=True)
class SchnorrSignature:
    """The result of sign_schnorr. x_only_key verifies the 64 bytes; public_key is as PublicKey.raw."""
    signature: bytes
    version: int
    public_key: bytes
    x_only_key: bytes


@dataclass(frozen=True)
class SchnorrKey:
    """The result of get_schnorr_key. public_key is as PublicKey.raw."""
    version: int
    public_key: bytes
    x_only_key: bytes
    """The 32 bytes that verify the signatures. With `taproot`, the output key."""
    has_odd_y: bool
    address: str
    """Empty without `taproot`."""


@dataclass(frozen=True)
class PublicKey:
    """The public key of one version of a named key, and the cluster's signature over these facts.

    An imported key's signature is empty."""
    chain_id: int
    kms_registry: str
    generation: int
    app_id: int
    name: str
    type: KeyType
    version: int
    raw: bytes
    """An uncompressed SEC 1 point for secp256k1 and p256, otherwise 32 bytes."""
    signature: bytes
    pem: str
    jwk: dict[str, str] = field(hash=False)
    address: str
    """Ethereum's address for secp256k1, Solana's for ed25519, the recipient for age, otherwise empty."""

    @property
    def kid(self) -> str:
        """The key id in a JWKS: the version, in decimal."""
        return str(self.version)

    @property
    def thumbprint(self) -> str:
        """The key's SHA-256 thumbprint (RFC 7638)."""
        required = {name: self.jwk[name] for name in ("crv", "kty", "x", "y") if name in self.jwk}
        digest = hashlib.sha256(json.dumps(required, separators=(",", ":")).encode()).digest()
        return base64.urlsafe_b64encode(digest).rstrip(b"=").decode()

    @property
    def statement(self) -> str:
        """The signed statement as JSON. Anybody can check it with novakms.statement.verify.

        Empty for an imported key."""
        if self.name.startswith(".import/"):
            return ""
        return json.dumps({
            "chain_id": self.chain_id, "kms_registry": self.kms_registry, "generation": self.generation,
            "app_id": self.app_id, "name": self.name, "type": self.type, "version": self.version,
            "public_key": "0x" + self.raw.hex(), "signature": "0x" + self.signature.hex()})


@dataclass(frozen=True)
class SecretInfo:
    """A secret without its value. set_by is the wallet that stored it: the owner or a delegate."""
    name: str
    size: int
    set_by: str
    owner: str
    """The application's owner when the secret was stored."""
    set_at: datetime


@dataclass(frozen=True)
class Secret(SecretInfo):
    """The result of get_secret."""
    value: bytes = field(repr=False)


def solana_address(raw: bytes) -> str:
    number, text = int.from_bytes(raw, "big"), ""
    while number:
        number, digit = divmod(number, 58)
        text = _BASE58_DIGITS[digit] + text
    return "1" * (len(raw) - len(raw.lstrip(b"\0"))) + text


def key_changed(key: PublicKey) -> KeyChanged:
    return KeyChanged(f'version {key.version} of the key "{key.name}" does not have the expected public '
                      "key: check the app id, and that the cluster has its original master secret")


def ciphertext_version(ciphertext: Data) -> int:
    """Returns the key version that a ciphertext names, without a call. Only decryption proves it."""
    ciphertext = as_bytes("ciphertext", ciphertext)
    if len(ciphertext) < _CIPHERTEXT_BYTES_MIN or ciphertext[0] != 1:
        raise InvalidArgument("ciphertext: must be a result of encrypt, rewrap or generate_data_key")
    return int(_HEADER.unpack_from(ciphertext)[2])
