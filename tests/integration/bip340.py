# SPDX-License-Identifier: Apache-2.0
"""BIP 340 signatures, and Taproot's keys and addresses (BIP 341 and 350), in plain arithmetic. It shares
no code with the node or libsecp256k1, and is for public test keys only."""
import hashlib

Point = tuple[int, int]
P = 2**256 - 2**32 - 977
N = 0xFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFEBAAEDCE6AF48A03BBFD25E8CD0364141
INFINITY = 0, 0
DIGITS = "qpzry9x8gf2tvdw0s3jn54khce6mua7l"
GENERATOR = 0x3B6A57B2, 0x26508E6D, 0x1EA119FA, 0x3D4233DD, 0x2A1462B3


def number(data: bytes) -> int:
    return int.from_bytes(data, "big")


def lift(x: int) -> Point:
    y = pow(x**3 + 7, (P + 1) // 4, P)
    assert x < P and y * y % P == (x**3 + 7) % P, "not on the curve"
    return x, P - y if y % 2 else y


G = lift(0x79BE667EF9DCBBAC55A06295CE870B07029BFCDB2DCE28D959F2815B16F81798)


def add(a: Point, b: Point) -> Point:
    if INFINITY in (a, b):
        return a if b == INFINITY else b
    if a[0] == b[0] and a != b:
        return INFINITY
    rise, run = (3 * a[0]**2, 2 * a[1]) if a == b else (b[1] - a[1], b[0] - a[0])
    slope = rise * pow(run, -1, P)
    x = (slope**2 - a[0] - b[0]) % P
    return x, (slope * (a[0] - x) - a[1]) % P


def multiply(point: Point, scalar: int) -> Point:
    result: Point = INFINITY
    for bit in bin(scalar)[2:]:
        result = add(add(result, result), point if bit == "1" else INFINITY)
    return result


def tagged(tag: bytes, data: bytes) -> int:
    return number(hashlib.sha256(2 * hashlib.sha256(tag).digest() + data).digest())


def verifies(key: bytes, message: bytes, signature: bytes) -> bool:
    r, s = number(signature[:32]), number(signature[32:])
    challenge = tagged(b"BIP0340/challenge", signature[:32] + key + message) % N
    point = add(multiply(G, s), multiply(lift(number(key)), N - challenge))
    return len(signature) == 64 and s < N and point != INFINITY and point[1] % 2 == 0 and point[0] == r


def output_key(internal: bytes, script_root: bytes) -> tuple[bytes, bool]:
    """Returns the x-only output key, and whether its y is odd."""
    x, y = add(lift(number(internal)), multiply(G, tagged(b"TapTweak", internal + script_root)))
    return x.to_bytes(32, "big"), y % 2 == 1


def address(prefix: str, key: bytes) -> str:
    data = [1, *(number(key) << 4 >> shift & 31 for shift in range(255, -1, -5))]
    total = 1
    for digit in [*(ord(c) >> 5 for c in prefix), 0, *(ord(c) & 31 for c in prefix), *data, *[0] * 6]:
        top, total = total >> 25, (total & 0x1FFFFFF) << 5 ^ digit
        for bit, term in enumerate(GENERATOR):
            total ^= term * (top >> bit & 1)
    data += [(total ^ 0x2BC830A3) >> shift & 31 for shift in range(25, -1, -5)]
    return prefix + "1" + "".join(DIGITS[digit] for digit in data)
