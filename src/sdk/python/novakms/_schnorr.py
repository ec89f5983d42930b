# SPDX-License-Identifier: Apache-2.0
"""BIP 340 signers. Each fixes a key's version and its tweak, so that every signature fits the public
key or address that it shows. The node computes keys and addresses."""
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, replace
from typing import Any

from . import _key_calls
from ._calls import Call
from ._errors import Code, InvalidArgument, error_of
from ._keys import BitcoinNetwork, PublicKey, SchnorrKey, key_changed

_SIGNATURE_BYTES = 64
_KEY_BYTES = 32
_WITNESS_V1 = b"\x51\x20"  # OP_1, and a push of 32 bytes.


@dataclass(frozen=True)
class Pin:
    """`output` is None for the key itself."""
    name: str
    key: PublicKey
    output: SchnorrKey | None = None
    script_root: bytes | None = None


def untweaked(name: str, key: PublicKey) -> Pin:
    if key.type != "secp256k1":
        raise InvalidArgument("signer: Schnorr signatures need a key of the type secp256k1")
    return Pin(name, key)


def tweaked(pin: Pin, network: BitcoinNetwork, script_root: bytes | None,
            timeout: float | None) -> Call[Pin]:
    """The call that fetches a Taproot output."""
    call: Call[Any] = _key_calls.get_schnorr_key(pin.name, taproot=True, script_root=script_root,
                                                 network=network, version=pin.key.version,
                                                 timeout=timeout)

    def result(response: object) -> Pin:
        output = call.result(response)
        if (output.public_key, output.version) != (pin.key.raw, pin.key.version):
            raise key_changed(pin.key)
        if len(output.x_only_key) != _KEY_BYTES or not output.address:
            raise error_of(Code.INTERNAL, "the node's response has no Taproot output")
        return replace(pin, output=output, script_root=call.request.script_root or None)

    return replace(call, result=result)


class _Base:
    def __init__(self, pin: Pin) -> None:
        self._pin = pin

    @property
    def x_only_key(self) -> bytes:
        """The 32 bytes that verify the signatures: a Nostr public key, or a Taproot output key."""
        return self._pin.output.x_only_key if self._pin.output else self._pin.key.raw[1:33]

    def __repr__(self) -> str:
        return f"<{type(self).__name__} {self._pin.key.name} version {self._pin.key.version}>"

    def _call(self, digest: bytes, timeout: float | None) -> Call[bytes]:
        pin, key = self._pin, self._pin.key
        call: Call[Any] = _key_calls.sign_schnorr(pin.name, digest, taproot=pin.output is not None,
                                                  script_root=pin.script_root, version=key.version,
                                                  timeout=timeout)

        def result(response: object) -> bytes:
            signed = call.result(response)
            if (signed.public_key, signed.version, signed.x_only_key) != (key.raw, key.version,
                                                                          self.x_only_key):
                raise key_changed(key)
            if len(signed.signature) != _SIGNATURE_BYTES:
                raise error_of(Code.INTERNAL, "the node's signature has the wrong length")
            return bytes(signed.signature)

        return replace(call, result=result)


class SchnorrSigner(_Base):
    """The result of Signer.schnorr. Thread-safe."""

    def __init__(self, pin: Pin, run: Callable[[Call[bytes]], bytes]) -> None:
        super().__init__(pin)
        self._run = run

    def sign(self, digest: bytes, *, timeout: float | None = None) -> bytes:
        """Signs 32 bytes, and returns 64. Raises KeyChanged if the node signed with another key."""
        return self._run(self._call(digest, timeout))


class AsyncSchnorrSigner(_Base):
    """The result of AsyncSigner.schnorr."""

    def __init__(self, pin: Pin, run: Callable[[Call[bytes]], Awaitable[bytes]]) -> None:
        super().__init__(pin)
        self._run = run

    async def sign(self, digest: bytes, *, timeout: float | None = None) -> bytes:
        """As SchnorrSigner.sign."""
        return await self._run(self._call(digest, timeout))


class _Output(_Base):
    @property
    def _output(self) -> SchnorrKey:
        assert self._pin.output
        return self._pin.output

    @property
    def address(self) -> str:
        """The address whose funds this signer can spend."""
        return self._output.address

    @property
    def output_script(self) -> bytes:
        """The scriptPubKey of that address."""
        return _WITNESS_V1 + self.x_only_key

    @property
    def internal_key(self) -> bytes:
        """The x-only key before the tweak, for a PSBT or a control block."""
        return self._pin.key.raw[1:33]

    @property
    def has_odd_y(self) -> bool:
        """The parity of the output key, for the control block of a script path."""
        return self._output.has_odd_y


class TaprootSigner(SchnorrSigner, _Output):
    """The result of Signer.taproot. It signs the signature hash of a key path spend. Thread-safe."""


class AsyncTaprootSigner(AsyncSchnorrSigner, _Output):
    """The result of AsyncSigner.taproot."""
