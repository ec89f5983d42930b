# SPDX-License-Identifier: Apache-2.0
"""Child keys as docs/reference/named-keys.md defines them, without the project's code, and the load of
tools/stress/child-wallets."""
import struct
from typing import Any

from cryptography.hazmat.primitives import cmac, hashes
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, utils, x25519
from cryptography.hazmat.primitives.ciphers import aead, algorithms
from cryptography.hazmat.primitives.kdf.hkdf import HKDF
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

import harness

TYPES = {"xaes-256-gcm": 1, "secp256k1": 2, "ed25519": 3, "p256": 4, "age": 5, "hmac-sha256": 6}
DIGEST = bytes(range(32))
PIPELINE = 100
GROWTH_KIB_MAX = 1024


def private_key(master: str, key: dict[str, Any]) -> bytes:
    name = key["name"].encode()
    info = struct.pack(">I", len(name)) + name + struct.pack(
        ">IIBIB", 10, key["generation"], TYPES[key["type"]], key["version"], 0)
    salt = b"nova-kms:keys:app:%d" % key["app_id"]
    return HKDF(hashes.SHA256(), 32, salt, info).derive(bytes.fromhex(master))


def public_key(kind: str, secret: bytes) -> bytes:
    if kind in ("secp256k1", "p256"):
        curve = ec.SECP256R1() if kind == "p256" else ec.SECP256K1()
        point = ec.derive_private_key(int.from_bytes(secret, "big"), curve).public_key()
        return point.public_bytes(Encoding.X962, PublicFormat.UncompressedPoint)
    maker: Any = x25519.X25519PrivateKey if kind == "age" else ed25519.Ed25519PrivateKey
    public = maker.from_private_bytes(secret).public_key()
    return bytes(public.public_bytes(Encoding.Raw, PublicFormat.Raw))


def encrypt(key: dict[str, Any], nonce: bytes) -> bytes:
    subkey = b""
    for counter in 1, 2:  # https://c2sp.org/XAES-256-GCM
        mac = cmac.CMAC(algorithms.AES(bytes.fromhex(key["private_key"])))
        mac.update(struct.pack(">H", counter) + b"X\0" + nonce[:12])
        subkey += mac.finalize()
    header = struct.pack(">BII", 1, key["generation"], key["version"])
    bound = header + struct.pack(">QB", key["app_id"], len(key["name"])) + key["name"].encode()
    return header + nonce + aead.AESGCM(subkey).encrypt(
        nonce[12:], bytes.fromhex(key["plaintext"]), bound + bytes.fromhex(key["associated_data"]))


def sign_with_many(node: harness.Node, count: int) -> str:
    """Signs with `count` children, and returns a report. All public keys must differ, and the app's
    usage and the node's memory must not grow. One signature of each pipeline is verified."""
    wallet, conn = node.new_app()
    request, response = harness.messages("KeyService/Sign")

    def sign(names: list[str]) -> set[bytes]:
        frames = [conn.request_frame("KeyService/Sign", request(
            name=name, version=1, input=DIGEST).SerializeToString(), 100_000) for name in names]
        conn.send(b"".join(data for data, _ in frames))
        signed = [response.FromString(conn.payload_of(call_id)) for _, call_id in frames]
        secret = private_key(harness.MASTER_SECRET, {
            "app_id": wallet.app_id, "name": names[0], "type": "secp256k1",
            "generation": 0, "version": 1})
        r, s = (int.from_bytes(signed[0].signature[at:at + 32], "big") for at in (0, 32))
        ec.derive_private_key(int.from_bytes(secret, "big"), ec.SECP256K1()).public_key().verify(
            utils.encode_dss_signature(r, s), DIGEST, ec.ECDSA(utils.Prehashed(hashes.SHA256())))
        return {each.public_key for each in signed}

    with conn:
        conn.call("KeyService/CreateKey", name="users", type=TYPES["secp256k1"])
        seen = sign(["users"] * PIPELINE)
        usage, before_kib = conn.call("GetUsage"), node.memory_kib()
        for first in range(0, count, PIPELINE):
            seen |= sign([f"users#{n}" for n in range(first, min(first + PIPELINE, count))])
        after_kib = node.memory_kib()
        assert len(seen) == count + 1
        assert conn.call("GetUsage") == usage
    assert harness.sanitized() or after_kib - before_kib <= GROWTH_KIB_MAX, (before_kib, after_kib)
    return (f"{count} distinct children signed. The app used {usage.used_bytes} bytes before and after. "
            f"The node used {before_kib} KiB before and {after_kib} KiB after.")
