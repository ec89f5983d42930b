# SPDX-License-Identifier: Apache-2.0
"""The methods of both clients for named keys and secrets, in the manner of _calls.

With `user`, a call uses that user's child of the key `name`."""
import json
import re
from collections.abc import Iterable
from datetime import datetime, timezone
from typing import Any, TypeVar, cast

from ._calls import Call, Data, as_bytes, batch, item_failure, unsigned
from ._errors import Code, Error, InvalidArgument, error_of
from ._keys import (BitcoinNetwork, CipherItem, CreatedKey, DataKey, KeyInfo, KeyType, PublicKey,
                    SchnorrKey, SchnorrSignature, Secret, SecretInfo, Signature, key_changed,
                    solana_address)
from ._users import OMITTED, UserId, user_key
from .v1 import keys_pb2 as pb

T = TypeVar("T")
Page = tuple[list[T], str]  # The str is where the next page starts, or empty after the last page.

_TYPES = {"xaes-256-gcm": pb.KEY_TYPE_XAES_256_GCM, "secp256k1": pb.KEY_TYPE_SECP256K1,
          "ed25519": pb.KEY_TYPE_ED25519, "p256": pb.KEY_TYPE_P256, "age": pb.KEY_TYPE_AGE,
          "hmac-sha256": pb.KEY_TYPE_HMAC_SHA256}
_NETWORKS = {"mainnet": pb.BITCOIN_NETWORK_MAINNET, "testnet": pb.BITCOIN_NETWORK_TESTNET,
             "signet": pb.BITCOIN_NETWORK_SIGNET, "regtest": pb.BITCOIN_NETWORK_REGTEST}
_TYPE_NAMES = {number: name for name, number in _TYPES.items()}
_METHODS = {method.name: method for service in pb.DESCRIPTOR.services_by_name.values()
            for method in service.methods}
_PAGE_NAMES = 250
_MAC_BYTES = 37
_BARE_MAC_BYTES = 32


class _KeyCall(Call[T]):
    @property
    def service(self) -> str:
        return str(_METHODS[self.method].containing_service.name)

    @property
    def compares_version(self) -> bool:
        return self.method == "RotateKey" and self.request.from_version != 0

    def read(self, answer: bytes) -> T:
        return self.result(getattr(pb, _METHODS[self.method].output_type.name).FromString(answer))


def checked_name(name: str) -> str:
    # The agent would cut a name at a NUL, and so use another key. The message omits the name, which
    # may be a plaintext in the wrong position.
    parent, mark, context = name.partition("#") if isinstance(name, str) else ("", "", "")
    if mark and (len(name) > 255 or not re.fullmatch(r'[!"$-9;-~]+', context)):
        raise InvalidArgument("name: a child key is NAME#CONTEXT, with at most 255 bytes; the context "
                              "has printable ASCII characters except space, : and #")
    if len(parent) > 128 or not re.fullmatch(r"(\.(ex|im)port/)?\w[\w./-]*", parent, re.ASCII):
        raise InvalidArgument("name: must be 1 to 128 characters from A-Z a-z 0-9 . _ - / "
                              "and start with a letter, a digit or _")
    return name


def _optional(what: str, number: int | None) -> int:
    return 0 if number is None else unsigned(what, number)


def _generation(number: int | None) -> int | None:
    return None if number is None else unsigned("generation", number)


def _type(number: int) -> KeyType:
    return cast(KeyType, _TYPE_NAMES.get(cast(Any, number), "unknown"))  # A later node may have more.


def _moment(unix_ms: int) -> datetime:
    return datetime.fromtimestamp(unix_ms / 1000, timezone.utc)


def refuse_selector(call: Call[Any]) -> None:
    if isinstance(call, _KeyCall) and "@" in getattr(call.request, "name", "").partition("#")[0]:
        raise InvalidArgument("name: has an @, which would select another key. Pass a user's id to "
                              "wallet(), or as `user`")


def _name(name: str, user: UserId = OMITTED) -> str:
    """Also accepts @GENERATION and @0xPUBLIC_KEY before any #. The node decides which calls do."""
    if user is not OMITTED:
        return checked_name(user_key(name, user))
    selector = r"\A([^#@]*)@[0-9a-fA-Fx]{1,132}(/[a-z0-9-]{1,16})?(?=#|\Z)"
    checked_name(re.sub(selector, r"\1", name) if isinstance(name, str) else name)
    return name


def _associated(data: Data | int) -> bytes:
    """An integer means its decimal digits, as in a user's id."""
    if isinstance(data, int) and not isinstance(data, bool):
        return b"%d" % data
    return as_bytes("associated_data", data)  # type: ignore[arg-type]  # It refuses a bool.


def _key_info(key: pb.KeyInfo) -> KeyInfo:
    return KeyInfo(key.name, _type(key.type), key.is_public, key.newest_version,
                   key.lowest_enabled_version, key.generation, _moment(key.created_unix_ms),
                   _moment(key.changed_unix_ms))


def _secret_info(secret: pb.SecretInfo) -> SecretInfo:
    return SecretInfo(secret.name, secret.value_bytes, "0x" + secret.set_by.hex(),
                      "0x" + secret.owner.hex(), _moment(secret.set_unix_ms))


def _public_key(r: pb.GetPublicKeyResponse) -> PublicKey:
    address = solana_address(r.public_key) if r.type == pb.KEY_TYPE_ED25519 else r.address
    return PublicKey(r.chain_id, "0x" + r.kms_registry.hex(), r.generation, r.app_id, r.name,
                     _type(r.type), r.version, r.public_key, r.signature, r.pem,
                     json.loads(r.jwk or "{}"), address)


def create_key(name: str, type: KeyType, *, public: bool = False,
               expected_public_key: bytes | None = None, generation: int | None = None,
               timeout: float | None = None) -> Call[CreatedKey]:
    """Creates a named key. Succeeds if it exists with the same `type` and `public`, so call it at every
    start; otherwise raises AlreadyExists.

    With `public`, anybody may read its public keys. With `expected_public_key`, fails unless version 1
    has that raw public key. `generation` is that of version 1, and the newest by default. In a cluster
    that has rotated and has lost data, a key without a record needs one of the two."""
    if type not in _TYPES:
        raise InvalidArgument(f"type: must be one of {', '.join(_TYPES)}")
    request = pb.CreateKeyRequest(name=_name(name), type=_TYPES[type], is_public=public,
                                  expected_public_key=expected_key(expected_public_key),
                                  generation=_generation(generation))
    return _KeyCall("CreateKey", request,
                    lambda r: CreatedKey(**vars(_key_info(r.key)), is_new=r.created), timeout)


def expected_key(raw: bytes | None) -> bytes:
    """Empty bytes are rejected: on the wire they would turn the check off."""
    if raw is not None and (not isinstance(raw, (bytes, bytearray, memoryview)) or not raw):
        raise InvalidArgument("expected_public_key: must be the bytes of a raw public key")
    return bytes(raw or b"")


def describe_key(name: str, *, timeout: float | None = None) -> Call[KeyInfo]:
    """Returns a named key's type and versions, or raises NotFound."""
    return _KeyCall("DescribeKey", pb.DescribeKeyRequest(name=_name(name)),
                    lambda r: _key_info(r.key), timeout)


def rotate_key(name: str, *, from_version: int | None = None, generation: int | None = None,
               confirm_reuse: bool = False, timeout: float | None = None) -> Call[KeyInfo]:
    """Adds a version. With `from_version`, raises ConditionFailed unless that is the newest version,
    which makes the call safe to retry. Without it, a retry after maybe_executed can rotate twice.

    The version uses the newest generation. Pass `generation` to bring back a version that was lost.
    If its number may have named another key before a loss of data, raises InvalidArgument unless you
    pass `confirm_reuse`, with `from_version` and `generation`."""
    request = pb.RotateKeyRequest(name=_name(name),
                                  from_version=_optional("from_version", from_version),
                                  generation=_generation(generation), confirm_reuse=confirm_reuse)
    return _KeyCall("RotateKey", request, lambda r: _key_info(r.key), timeout)


def disable_key(name: str, version: int, *, timeout: float | None = None) -> Call[KeyInfo]:
    """Disables a version and all older ones. Only the application's owner can enable them again."""
    request = pb.DisableKeyRequest(name=_name(name), version=unsigned("version", version))
    return _KeyCall("DisableKey", request, lambda r: _key_info(r.key), timeout)


def encrypt(name: str, plaintext: Data, *, associated_data: Data | int = b"", user: UserId = OMITTED,
            timeout: float | None = None) -> Call[bytes]:
    """Encrypts up to 1 MiB with the current version of an xaes-256-gcm key, or of one `user`'s key.
    Decryption needs the same `associated_data` and `user`."""
    request = pb.EncryptRequest(name=_name(name, user), plaintext=as_bytes("plaintext", plaintext),
                                associated_data=_associated(associated_data))
    return _KeyCall("Encrypt", request, lambda r: bytes(r.ciphertext), timeout)


def decrypt(name: str, ciphertext: Data, *, associated_data: Data | int = b"",
            version: int | None = None, user: UserId = OMITTED,
            timeout: float | None = None) -> Call[bytes]:
    """Decrypts a result of encrypt, or an age file. Raises InvalidArgument if it is not authentic.

    `version` is only for an age key. Without it, the node tries the 8 newest enabled versions."""
    request = pb.DecryptRequest(name=_name(name, user), ciphertext=as_bytes("ciphertext", ciphertext),
                                associated_data=_associated(associated_data),
                                version=_optional("version", version))
    return _KeyCall("Decrypt", request, lambda r: bytes(r.plaintext), timeout)


def rewrap(name: str, ciphertext: Data, *, associated_data: Data | int = b"", user: UserId = OMITTED,
           timeout: float | None = None) -> Call[bytes]:
    """Re-encrypts a ciphertext with the current version. The plaintext stays in the node."""
    request = pb.RewrapRequest(name=_name(name, user), ciphertext=as_bytes("ciphertext", ciphertext),
                               associated_data=_associated(associated_data))
    return _KeyCall("Rewrap", request, lambda r: bytes(r.ciphertext), timeout)


def generate_data_key(name: str, *, length: int = 32, associated_data: Data | int = b"",
                      user: UserId = OMITTED, timeout: float | None = None) -> Call[DataKey]:
    """Returns a random key of 16 to 1024 bytes, and a ciphertext from which decrypt recovers it."""
    if not unsigned("length", length):
        raise InvalidArgument("length: must be 16 to 1024 bytes")
    request = pb.GenerateDataKeyRequest(name=_name(name, user), length=length,
                                        associated_data=_associated(associated_data))
    return _KeyCall("GenerateDataKey", request, lambda r: DataKey(r.plaintext, r.ciphertext, r.version),
                    timeout)


def _batch(method: str, name: str, items: Iterable[CipherItem | Data], user: UserId,
           timeout: float | None) -> Call[list[bytes | Error]]:
    request = pb.BatchCipherRequest(name=_name(name, user))
    for given in batch("items", items):
        item = given if isinstance(given, CipherItem) else CipherItem(given)
        request.entries.add(input=as_bytes("data", item.data),
                            associated_data=_associated(item.associated_data))
    return _KeyCall(method, request, lambda r: [item_failure(i.status) or i.output for i in r.items],
                    timeout)


def batch_encrypt(name: str, items: Iterable[CipherItem | Data], *, user: UserId = OMITTED,
                  timeout: float | None = None) -> Call[list[bytes | Error]]:
    """Encrypts 1 to 256 items in one call. Returns the ciphertext or the error of each, in order."""
    return _batch("BatchEncrypt", name, items, user, timeout)


def batch_decrypt(name: str, items: Iterable[CipherItem | Data], *, user: UserId = OMITTED,
                  timeout: float | None = None) -> Call[list[bytes | Error]]:
    """Decrypts 1 to 256 items in one call. Returns the plaintext or the error of each, in order."""
    return _batch("BatchDecrypt", name, items, user, timeout)


def batch_rewrap(name: str, items: Iterable[CipherItem | Data], *, user: UserId = OMITTED,
                 timeout: float | None = None) -> Call[list[bytes | Error]]:
    """Rewraps 1 to 256 items in one call. Returns the ciphertext or the error of each, in order."""
    return _batch("BatchRewrap", name, items, user, timeout)


def sign(name: str, data: Data, *, version: int | None = None, is_digest: bool = False,
         user: UserId = OMITTED, timeout: float | None = None) -> Call[Signature]:
    """Signs with `version`, or with the current version: the application file's, or else the newest.

    For secp256k1, `data` is a digest of 32 bytes. For ed25519 and p256 it is a message, or for p256 with
    `is_digest` its SHA-256 digest."""
    request = pb.SignRequest(name=_name(name, user), version=_optional("version", version),
                             input=as_bytes("data", data), is_digest=is_digest)
    return _KeyCall("Sign", request,
                    lambda r: Signature(r.signature, r.version, _type(r.type), r.public_key), timeout)


def get_public_key(name: str, *, version: int | None = None, user: UserId = OMITTED,
                   timeout: float | None = None) -> Call[PublicKey]:
    """Returns the public key of `version`, or of the current version, with the cluster's statement."""
    request = pb.GetPublicKeyRequest(name=_name(name, user), version=_optional("version", version))
    return _KeyCall("GetPublicKey", request, _public_key, timeout)


def export(name: str, key: PublicKey, recipient: str, timeout: float | None) -> Call[bytes]:
    """The call of Signer.export."""
    # The agent would cut it at a NUL. The message omits it, because it may be the user's secret key.
    if not isinstance(recipient, str) or not re.fullmatch(r"\s*age1\w+\s*", recipient, re.A | re.I):
        raise InvalidArgument("recipient: must be one age recipient, age1...")

    def result(r: pb.ExportKeyResponse) -> bytes:
        if (r.public_key, r.version) != (key.raw, key.version):
            raise key_changed(key)
        return r.age_file

    request = pb.ExportKeyRequest(name=name, version=key.version, recipient=recipient)
    return _KeyCall("ExportKey", request, result, timeout)


def _bytes32(what: str, value: bytes) -> bytes:
    if not isinstance(value, (bytes, bytearray, memoryview)) or len(bytes(value)) != 32:
        raise InvalidArgument(f"{what}: must be a bytes object of length 32")
    return bytes(value)


def _tweak(taproot: bool, script_root: bytes | None) -> dict[str, Any]:
    """Empty bytes are rejected: on the wire they would select the output without scripts."""
    if not isinstance(taproot, bool):
        raise InvalidArgument("taproot: must be True or False")
    return {"is_taproot": taproot,
            "script_root": b"" if script_root is None else _bytes32("script_root", script_root)}


def sign_schnorr(name: str, digest: bytes, *, taproot: bool = False, script_root: bytes | None = None,
                 version: int | None = None, user: UserId = OMITTED,
                 timeout: float | None = None) -> Call[SchnorrSignature]:
    """Signs 32 bytes with a secp256k1 key, as in BIP 340. With `taproot`, signs with the output key of
    BIP 341, which commits to `script_root` if there is one.

    Prefer a signer's taproot() and schnorr(), which cannot mix up versions or tweaks."""
    request = pb.SignSchnorrRequest(name=_name(name, user), version=_optional("version", version),
                                    digest=_bytes32("digest", digest), **_tweak(taproot, script_root))
    return _KeyCall("SignSchnorr", request,
                    lambda r: SchnorrSignature(r.signature, r.version, r.public_key, r.x_only_key),
                    timeout)


def get_schnorr_key(name: str, *, taproot: bool = False, script_root: bytes | None = None,
                    network: BitcoinNetwork = "mainnet", version: int | None = None,
                    user: UserId = OMITTED, timeout: float | None = None) -> Call[SchnorrKey]:
    """Returns the x-only key that verifies sign_schnorr, and with `taproot` the output's address."""
    if network not in _NETWORKS:
        raise InvalidArgument(f"network: must be one of {', '.join(_NETWORKS)}")
    request = pb.GetSchnorrKeyRequest(name=_name(name, user), version=_optional("version", version),
                                      network=_NETWORKS[network], **_tweak(taproot, script_root))
    return _KeyCall("GetSchnorrKey", request,
                    lambda r: SchnorrKey(r.version, r.public_key, r.x_only_key, r.has_odd_y, r.address),
                    timeout)


def _mac(name: str, message: Data, version: int, size: int, timeout: float | None) -> Call[bytes]:
    def result(r: pb.ComputeMacResponse) -> bytes:
        if len(r.mac) != _MAC_BYTES or version not in (0, r.version):
            raise error_of(Code.INTERNAL, "the node's MAC has the wrong length or version")
        return r.mac[-size:]

    request = pb.ComputeMacRequest(name=name, version=version, message=as_bytes("message", message))
    return _KeyCall("ComputeMac", request, result, timeout)


def compute_mac(name: str, message: Data, *, user: UserId = OMITTED,
                timeout: float | None = None) -> Call[bytes]:
    """Authenticates up to 1 MiB with the current version of an hmac-sha256 key, or of one `user`'s key.
    The 37 bytes name that version, so verify_mac accepts them after a rotation."""
    return _mac(_name(name, user), message, 0, _MAC_BYTES, timeout)


def compute_bare_mac(name: str, message: Data, *, version: int, user: UserId = OMITTED,
                     timeout: float | None = None) -> Call[bytes]:
    """Returns the 32 bytes of HMAC-SHA-256, for a format that has no room for more. They do not name
    their `version`, so verify_mac needs it too."""
    if not _optional("version", version):
        raise InvalidArgument("version: a bare MAC needs a version of 1 or more")
    return _mac(_name(name, user), message, version, _BARE_MAC_BYTES, timeout)


def verify_mac(name: str, message: Data, mac: bytes, *, version: int | None = None,
               user: UserId = OMITTED, timeout: float | None = None) -> Call[None]:
    """Raises InvalidArgument if the MAC is not authentic. The code is FAILED_PRECONDITION if its version
    is retired or disabled. Other errors are no verdict on the MAC.

    A bare MAC needs `version`. For another MAC, it is the only version that is accepted."""
    if not isinstance(mac, (bytes, bytearray, memoryview)):
        raise InvalidArgument("mac: must be bytes; decode hex or base64 first")
    request = pb.VerifyMacRequest(name=_name(name, user), version=_optional("version", version),
                                  message=as_bytes("message", message), mac=bytes(mac))

    def result(r: pb.VerifyMacResponse) -> None:
        # An empty message parses as any response, and must not count as a verification.
        if r.version == 0 or request.version not in (0, r.version):
            raise error_of(Code.INTERNAL, "the node's response lacks the MAC's version, or has another")

    return _KeyCall("VerifyMac", request, result, timeout)


def get_published_key(app_id: int, name: str, *, version: int | None = None,
                      timeout: float | None = None) -> Call[PublicKey]:
    """As get_public_key, for any application. Raises NotFound unless the key was created as public.
    The default version is the newest, whatever an application file says."""
    request = pb.GetPublishedKeyRequest(app_id=unsigned("app_id", app_id, 64), name=_name(name),
                                        version=_optional("version", version))
    return _KeyCall("GetPublishedKey", request, _public_key, timeout)


def get_secret(name: str, *, timeout: float | None = None) -> Call[Secret]:
    """Returns a secret that the application's owner or a delegate has stored, or raises NotFound."""
    return _KeyCall("GetSecret", pb.GetSecretRequest(name=_name(name)),
                    lambda r: Secret(**vars(_secret_info(r.secret)), value=r.value), timeout)


def _next_page(entries: Any, has_more: bool) -> str:
    return str(entries[-1].name) if has_more and entries else ""


def page_of_keys(after: str, timeout: float | None) -> Call[Page[KeyInfo]]:
    return _KeyCall("ListKeys", pb.ListKeysRequest(after=after, limit=_PAGE_NAMES),
                    lambda r: (list(map(_key_info, r.keys)), _next_page(r.keys, r.has_more)), timeout)


def page_of_secrets(after: str, timeout: float | None) -> Call[Page[SecretInfo]]:
    return _KeyCall("ListSecrets", pb.ListSecretsRequest(after=after, limit=_PAGE_NAMES),
                    lambda r: (list(map(_secret_info, r.secrets)), _next_page(r.secrets, r.has_more)),
                    timeout)
