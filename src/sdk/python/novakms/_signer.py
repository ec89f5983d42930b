# SPDX-License-Identifier: Apache-2.0
"""Signers: one version of a named key, whose public key is checked with every signature."""
from collections.abc import Awaitable, Callable
from dataclasses import replace
from typing import Any

from . import _key_calls
from ._calls import Call, Data, unsigned
from ._errors import Code, error_of
from ._keys import BitcoinNetwork, PublicKey, Signature, key_changed
from ._schnorr import (AsyncSchnorrSigner, AsyncTaprootSigner, SchnorrSigner, TaprootSigner, tweaked,
                       untweaked)

_SIGNATURE_BYTES = {"secp256k1": 65, "ed25519": 64, "p256": 64}


def check_can_sign(name: str, kind: str) -> None:
    if kind not in _SIGNATURE_BYTES:
        raise error_of(Code.FAILED_PRECONDITION,
                       f'the key "{name}" has the type {kind}, which cannot sign')


def pin(name: str, version: int, expected_public_key: bytes | None,
        timeout: float | None) -> Call[PublicKey]:
    """The call that fetches a signer's public key."""
    expected = _key_calls.expected_key(expected_public_key)
    call = _key_calls.get_public_key(name, version=unsigned("version", version),
                                     timeout=timeout)

    def result(response: object) -> PublicKey:
        key = call.result(response)
        check_can_sign(name, key.type)
        if expected and key.raw != expected:
            raise key_changed(key)
        return key

    return replace(call, result=result)


class _Base:
    def __init__(self, key: PublicKey, name: str) -> None:
        self._key = key
        self._name = name or key.name  # The caller's may select a generation.

    @property
    def public_key(self) -> PublicKey:
        """The pinned version and public key."""
        return self._key

    @property
    def kid(self) -> str:
        """The key id for a JWT's header, under which Client.jwks lists the pinned version."""
        return self._key.kid

    def __repr__(self) -> str:
        return f"<{type(self).__name__} {self._key.name} version {self._key.version}>"

    def _call(self, data: Data, is_digest: bool, timeout: float | None) -> Call[Signature]:
        return _key_calls.sign(self._name, data, version=self._key.version, is_digest=is_digest,
                               timeout=timeout)

    def _checked(self, signed: Signature) -> bytes:
        key = self._key
        if (signed.public_key, signed.version, signed.type) != (key.raw, key.version, key.type):
            raise key_changed(key)
        if len(signed.signature) != _SIGNATURE_BYTES[key.type]:
            raise error_of(Code.INTERNAL, "the node's signature has the wrong length")
        return signed.signature


class Signer(_Base):
    """The result of Client.signer. Thread-safe."""

    def __init__(self, key: PublicKey, run: Callable[[Call[Any]], Any], name: str = "") -> None:
        super().__init__(key, name)
        self._run = run

    def sign(self, data: Data, *, is_digest: bool = False, timeout: float | None = None) -> bytes:
        """As Client.sign. Raises KeyChanged if the node signed with another key than the pinned key."""
        return self._checked(self._run(self._call(data, is_digest, timeout)))

    def export(self, recipient: str, *, timeout: float | None = None) -> bytes:
        """Returns the private key as a binary age file. Only a key under ".export/" allows that.

        `recipient` ("age1...") gets the wallet for good, so check first that it is the user's."""
        return bytes(self._run(_key_calls.export(self._name, self._key, recipient, timeout)))

    def taproot(self, network: BitcoinNetwork, *, script_root: bytes | None = None,
                timeout: float | None = None) -> TaprootSigner:
        """Returns the Taproot address of the pinned version, with the signer that spends from it.

        `script_root` is the Merkle root of the output's scripts. Omit it if there are none (BIP 86)."""
        pinned = self._run(tweaked(untweaked(self._name, self._key), network, script_root, timeout))
        return TaprootSigner(pinned, self._run)

    def schnorr(self) -> SchnorrSigner:
        """Returns a BIP 340 signer of the untweaked key: for Nostr, or for a Taproot script path."""
        return SchnorrSigner(untweaked(self._name, self._key), self._run)


class AsyncSigner(_Base):
    """The result of AsyncClient.signer."""

    def __init__(self, key: PublicKey, run: Callable[[Call[Any]], Awaitable[Any]],
                 name: str = "") -> None:
        super().__init__(key, name)
        self._run = run

    async def sign(self, data: Data, *, is_digest: bool = False, timeout: float | None = None) -> bytes:
        """As Signer.sign."""
        return self._checked(await self._run(self._call(data, is_digest, timeout)))

    async def export(self, recipient: str, *, timeout: float | None = None) -> bytes:
        """As Signer.export."""
        return bytes(await self._run(_key_calls.export(self._name, self._key, recipient, timeout)))

    async def taproot(self, network: BitcoinNetwork, *, script_root: bytes | None = None,
                      timeout: float | None = None) -> AsyncTaprootSigner:
        """As Signer.taproot."""
        call = tweaked(untweaked(self._name, self._key), network, script_root, timeout)
        return AsyncTaprootSigner(await self._run(call), self._run)

    def schnorr(self) -> AsyncSchnorrSigner:
        """As Signer.schnorr. It makes no call, so it needs no `await`."""
        return AsyncSchnorrSigner(untweaked(self._name, self._key), self._run)
