# SPDX-License-Identifier: Apache-2.0
"""An application's enclave for tests of the HTTP API: its keys are at hand, and may do what Odyn never
does with them."""
import os
from typing import Optional

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.ciphers.aead import AESGCM
from cryptography.hazmat.primitives.kdf.hkdf import HKDF

from nova_runtime import Json
from wallets import Key


def der_of(key: ec.EllipticCurvePublicKey) -> bytes:
    return key.public_bytes(serialization.Encoding.DER,
                            serialization.PublicFormat.SubjectPublicKeyInfo)


def point_of(key: ec.EllipticCurvePublicKey) -> bytes:
    return key.public_bytes(serialization.Encoding.X962, serialization.PublicFormat.UncompressedPoint)


def envelope_key(own: ec.EllipticCurvePrivateKey, peer: ec.EllipticCurvePublicKey,
                 nonce: bytes, label: bytes = b"capsule-ecdh-aes256gcm-v1") -> bytes:
    low, high = sorted((point_of(own.public_key()), point_of(peer)))
    return HKDF(hashes.SHA256(), 32, low + high + nonce, label).derive(own.exchange(ec.ECDH(), peer))


class TestEnclave:
    __test__ = False

    def __init__(self, wallet: Optional[bytes] = None, tee: Optional[int] = None) -> None:
        self.wallet = Key(wallet)
        self.address: str = self.wallet.text
        self.tee = (ec.generate_private_key(ec.SECP384R1()) if tee is None
                    else ec.derive_private_key(tee, ec.SECP384R1()))
        self.tee_pubkey = der_of(self.tee.public_key()).hex()

    def sign(self, text: str) -> str:
        signature: bytes = self.wallet.sign(text.encode())
        return "0x" + signature[:64].hex() + "%02x" % (signature[64] - 27)

    def seal(self, plain: str, peer: str, nonce: Optional[bytes] = None) -> Json:
        key = serialization.load_der_public_key(bytes.fromhex(peer))
        assert isinstance(key, ec.EllipticCurvePublicKey)
        nonce = os.urandom(12) if nonce is None else nonce
        data = AESGCM(envelope_key(self.tee, key, nonce)).encrypt(nonce, plain.encode(), None)
        return {"sender_tee_pubkey": self.tee_pubkey, "nonce": nonce.hex(), "encrypted_data": data.hex()}

    def open(self, envelope: Json, peer: str) -> str:
        key = serialization.load_der_public_key(bytes.fromhex(peer))
        assert isinstance(key, ec.EllipticCurvePublicKey)
        nonce, data = (bytes.fromhex(str(envelope.get(name))) for name in ("nonce", "encrypted_data"))
        try:
            return AESGCM(envelope_key(self.tee, key, nonce)).decrypt(nonce, data, None).decode()
        except InvalidTag as error:
            raise ValueError("it does not open") from error
