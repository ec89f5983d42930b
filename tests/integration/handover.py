# SPDX-License-Identifier: Apache-2.0
"""The hand-over of the master secret between ephemeral keys, following proto/novakms/v1/peer.proto."""
import dataclasses
import os
from typing import Any

from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from nova_enclave import der_of, envelope_key, point_of
from wallets import Key


def new_key() -> ec.EllipticCurvePrivateKey:
    return ec.generate_private_key(ec.SECP384R1())


def cipher(own: ec.EllipticCurvePrivateKey, peer: Any, nonce: bytes) -> AESGCM:
    return AESGCM(envelope_key(own, peer, nonce, b"NovaKMS:Secret:v1"))


@dataclasses.dataclass
class Claim:
    """What a wallet signs. It belongs to a response if it has the giver's key."""
    giver: str
    requester: str
    hash: bytes
    requester_key: Any
    nonce: bytes = dataclasses.field(default_factory=lambda: os.urandom(32))
    giver_key: Any = None

    def text(self) -> bytes:
        text = "NovaKMS:Secret%s:v1:from=%s:to=%s:hash=0x%s:nonce=0x%s:to_key=0x%s" % (
            "Response" if self.giver_key else "Request", self.giver.lower(), self.requester.lower(),
            self.hash.hex(), self.nonce.hex(), point_of(self.requester_key).hex())
        if self.giver_key:
            text += ":from_key=0x" + point_of(self.giver_key).hex()
        return text.encode()

    def sign(self, wallet: Key, **changes: Any) -> bytes:
        return wallet.sign(dataclasses.replace(self, **changes).text())

    def request(self, wallet: Key) -> dict[str, bytes]:
        """Returns the fields of a FetchMasterSecretRequest other than the state."""
        return {"wanted_hash": self.hash, "nonce": self.nonce, "key_signature": self.sign(wallet),
                "ephemeral_key": der_of(self.requester_key)}
