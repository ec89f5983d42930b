# SPDX-License-Identifier: Apache-2.0
"""The runtime of a Nova application, as far as it speaks to the KMS: what stands in every enclave
and turns an application's calls into requests of the HTTP API. Written from a description of it, not
from our server, and as hard to please: it compares hex as text, searches the texts of errors, and makes
a new wallet when it is told that there is none.

The wallet and the encryption key are the enclave's, which signs, seals and opens at a URL: an odyn-sim.
Only Python's standard library is needed, so that tools/devnet can use it too."""
import base64
import dataclasses
import http.client
import json
import os
import select
import socket
import ssl
import time
import urllib.parse
from typing import Any, Callable, Iterable, Optional, Protocol

REQUEST_S = 10.0
ROUNDS = 3
PAUSE_S = 0.15
STATUS_S = 30.0  # How long a node's wallet and key are believed, and that it can be used.
AVOID_S = 10.0
WALLET = "wallet/eth/app/main/"

# What the texts of errors are searched for, in lower case.
NOT_FOUND = ("kms http 404", "key not found")
AVOID = ("error sending request for url", "connection refused", "connection reset", "timed out",
         "timeout", "dns error", "tcp connect", "channel closed", "broken pipe",
         "network is unreachable")
PASSING = ("out of sync",)

Json = dict[str, Any]


# --- signatures: secp256k1 and Keccak-256, as small as they can be --------------------------------

P = 2 ** 256 - 2 ** 32 - 977
ORDER = 0xFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFEBAAEDCE6AF48A03BBFD25E8CD0364141
Point = tuple[int, int, int]  # Jacobian; at infinity when the last is 0.
G: Point = (0x79BE667EF9DCBBAC55A06295CE870B07029BFCDB2DCE28D959F2815B16F81798,
            0x483ADA7726A3C4655DA4FBFC0E1108A8FD17B448A68554199C47D08FFB10D4B8, 1)


def double(point: Point) -> Point:
    x, y, z = point
    s, m = 4 * x * y * y, 3 * x * x
    x_out = (m * m - 2 * s) % P
    return x_out, (m * (s - x_out) - 8 * y ** 4) % P, 2 * y * z % P


def add(a: Point, b: Point) -> Point:
    if a[2] == 0 or b[2] == 0:
        return b if a[2] == 0 else a
    za, zb = a[2] ** 2 % P, b[2] ** 2 % P
    u, s = a[0] * zb % P, a[1] * zb * b[2] % P
    h, r = (b[0] * za - u) % P, (b[1] * za * a[2] - s) % P
    if h == 0:
        return double(a) if r == 0 else (0, 1, 0)
    v, h3 = u * h * h % P, h ** 3 % P
    x = (r * r - h3 - 2 * v) % P
    return x, (r * (v - x) - s * h3) % P, h * a[2] * b[2] % P


def multiply(point: Point, factor: int) -> Point:
    result: Point = (0, 1, 0)
    for bit in bin(factor)[2:]:
        result = double(result)
        if bit == "1":
            result = add(result, point)
    return result


def address_of(point: Point) -> str:
    z = pow(point[2], -1, P)
    x, y = point[0] * z * z % P, point[1] * z ** 3 % P
    return "0x" + keccak256(x.to_bytes(32, "big") + y.to_bytes(32, "big"))[12:].hex()


def wallet_of(key: bytes) -> str:
    return address_of(multiply(G, int.from_bytes(key, "big")))


def turn(word: int, by: int) -> int:
    return (word << by | word >> (64 - by)) & (2 ** 64 - 1)


def permute(lanes: list[int]) -> list[int]:
    """Keccak-f[1600]."""
    register = 1
    for _ in range(24):
        columns = [lanes[x] ^ lanes[x + 5] ^ lanes[x + 10] ^ lanes[x + 15] ^ lanes[x + 20]
                   for x in range(5)]
        lanes = [lane ^ columns[(i + 4) % 5] ^ turn(columns[(i + 1) % 5], 1)
                 for i, lane in enumerate(lanes)]
        x, y, moving = 1, 0, lanes[1]
        for step in range(24):
            x, y = y, (2 * x + 3 * y) % 5
            moving, lanes[x + 5 * y] = lanes[x + 5 * y], turn(moving, (step + 1) * (step + 2) // 2 % 64)
        lanes = [lane ^ (~lanes[i - i % 5 + (i + 1) % 5] & lanes[i - i % 5 + (i + 2) % 5])
                 for i, lane in enumerate(lanes)]
        for j in range(7):
            register = (register << 1 ^ (register >> 7) * 0x71) % 256
            if register & 2:
                lanes[0] ^= 1 << (1 << j) - 1
    return lanes


def keccak256(data: bytes) -> bytes:
    """With the original padding, which hashlib's SHA-3 does not have."""
    padded = bytearray(data + b"\1" + bytes(135 - len(data) % 136))
    padded[-1] |= 0x80
    lanes = [0] * 25
    for at in range(0, len(padded), 136):
        for i in range(17):
            lanes[i] ^= int.from_bytes(padded[at + 8 * i:at + 8 * i + 8], "little")
        lanes = permute(lanes)
    return b"".join(lane.to_bytes(8, "little") for lane in lanes[:4])


def message_digest(text: bytes) -> bytes:
    return keccak256(b"\x19Ethereum Signed Message:\n%d" % len(text) + text)


def signer_of(text: bytes, signature: bytes) -> str:
    """The wallet that signed, if v is 0 or 1 and s is low: another form is not looked at."""
    if len(signature) != 65 or signature[64] > 1:
        raise ValueError("the signature has another v than 0 and 1")
    r, s = int.from_bytes(signature[:32], "big"), int.from_bytes(signature[32:64], "big")
    if not 0 < s <= ORDER // 2:
        raise ValueError("the signature has a high s")
    y = pow(r ** 3 + 7, (P + 1) // 4, P)
    if not 0 < r < ORDER or (y * y - r ** 3 - 7) % P != 0:
        raise ValueError("the signature is nobody's")
    if y % 2 != signature[64]:
        y = P - y
    inverse = pow(r, -1, ORDER)
    digest = int.from_bytes(message_digest(text), "big")
    return address_of(add(multiply((r, y, 1), s * inverse % ORDER),
                          multiply(G, -digest * inverse % ORDER)))


# --- HTTP --------------------------------------------------------------------------------------------

@dataclasses.dataclass
class Answer:
    status: int
    headers: dict[str, str]  # Names in lower case.
    body: bytes


class Transport(Protocol):
    def request(self, method: str, url: str, headers: dict[str, str], body: Optional[bytes]) -> Answer:
        """OSError or http.client.HTTPException when there is no whole answer."""


def compact(value: Json) -> bytes:
    """How it writes JSON: what fits into a body depends on it."""
    return json.dumps(value, separators=(",", ":"), ensure_ascii=False).encode()


class Http:
    """HTTP/1.1 with connections that are kept, over the enclave's way out: a CONNECT proxy for https."""

    def __init__(self, proxy: Optional[tuple[str, int]] = None, context: Optional[ssl.SSLContext] = None,
                 timeout_s: float = REQUEST_S) -> None:
        self.proxy, self.context, self.timeout_s = proxy, context, timeout_s
        self.kept: dict[str, http.client.HTTPConnection] = {}
        self.opened = 0

    def close(self) -> None:
        for conn in self.kept.values():
            conn.close()
        self.kept.clear()

    def _connect(self, url: urllib.parse.SplitResult) -> http.client.HTTPConnection:
        assert url.hostname is not None
        self.opened += 1
        if url.scheme == "http":
            return http.client.HTTPConnection(url.hostname, url.port, timeout=self.timeout_s)
        host, port = self.proxy or (url.hostname, url.port or 443)
        conn = http.client.HTTPSConnection(host, port, timeout=self.timeout_s, context=self.context)
        if self.proxy:
            conn.set_tunnel(url.hostname, url.port or 443)
        return conn

    def _take(self, base: str, url: urllib.parse.SplitResult) -> http.client.HTTPConnection:
        conn = self.kept.pop(base, None)
        if conn is not None and conn.sock is not None:
            if not select.select([conn.sock], [], [], 0)[0]:
                return conn
            conn.close()  # The server has closed it meanwhile.
        return self._connect(url)

    def request(self, method: str, url: str, headers: dict[str, str], body: Optional[bytes]) -> Answer:
        parts = urllib.parse.urlsplit(url)
        base = "%s://%s" % (parts.scheme, parts.netloc)
        conn = self._take(base, parts)
        try:
            conn.request(method, url[len(base):], body, headers)
            answer = conn.getresponse()
            data = answer.read()
        except BaseException:
            conn.close()
            raise
        assert not 300 <= answer.status < 400, "a redirect makes it send its headers to somebody else"
        if answer.will_close:
            conn.close()
        else:
            self.kept[base] = conn
        return Answer(answer.status, {k.lower(): v for k, v in answer.getheaders()}, data)


def text_of(error: Exception) -> str:
    """How the runtime's HTTP library would say it."""
    reason = str(error) or type(error).__name__
    if isinstance(error, (socket.timeout, TimeoutError)):
        reason = "operation timed out"
    elif isinstance(error, (ConnectionResetError, http.client.RemoteDisconnected)):
        reason = "connection reset by peer"
    return "error sending request for url: " + reason


# --- the enclave ------------------------------------------------------------------------------------

class Enclave(Protocol):
    """Its keys, which an application never sees."""
    address: str
    tee_pubkey: str  # DER in lower-case hex.

    def sign(self, text: str) -> str:
        """A personal message; 65 bytes in hex."""

    def seal(self, plain: str, peer: str) -> Json:
        """A new envelope to the key `peer`, DER in hex."""

    def open(self, envelope: Json, peer: str) -> str:
        """ValueError when it does not open."""


class Odyn:
    """What the enclave's runtime offers at a URL."""

    def __init__(self, url: str) -> None:
        self.url, self.http = url, Http()
        self.address = str(self._ask("GET", "/v1/eth/address")["address"])
        key = str(self._ask("GET", "/v1/encryption/public_key")["public_key_der"])
        self.tee_pubkey = key.removeprefix("0x").lower()

    def close(self) -> None:
        self.http.close()

    def _ask(self, method: str, path: str, fields: Optional[Json] = None) -> Json:
        body = None if fields is None else compact(fields)
        answer = self.http.request(method, self.url + path, {"content-type": "application/json"}, body)
        if answer.status != 200:
            raise ValueError("%s: %s" % (path, answer.body.decode(errors="replace")))
        value: Json = json.loads(answer.body)
        return value

    def sign(self, text: str) -> str:
        return str(self._ask("POST", "/v1/eth/sign", {"message": text})["signature"])

    def seal(self, plain: str, peer: str) -> Json:
        said = self._ask("POST", "/v1/encryption/encrypt",
                         {"plaintext": plain, "client_public_key": peer})
        return {"sender_tee_pubkey": self.tee_pubkey, "nonce": said["nonce"],
                "encrypted_data": said["encrypted_data"]}

    def open(self, envelope: Json, peer: str) -> str:
        fields = {"nonce": envelope.get("nonce"), "client_public_key": peer,
                  "encrypted_data": envelope.get("encrypted_data")}
        return str(self._ask("POST", "/v1/encryption/decrypt", fields)["plaintext"])


# --- what an application is told ---------------------------------------------------------------------

class Refused(Exception):
    """400: no use in trying again. 503: in `retry_after` seconds."""

    def __init__(self, status: int, text: str) -> None:
        super().__init__("%d: %s" % (status, text))
        self.status, self.text = status, text
        self.retry_after = 10 if status == 503 else None


class NotFound(Refused):
    """For a read this is an answer, `found: false`."""


class Failure(Exception):
    """One request to one node failed."""


def judge(texts: Iterable[str]) -> Refused:
    """What comes of the failures of all tries."""
    text = "; ".join(texts)
    lower = text.lower()
    if any(words in lower for words in NOT_FOUND):
        return NotFound(400, text)
    passing = any(words in lower for words in AVOID + PASSING)
    return Refused(503 if passing else 400, text)


# --- nodes -------------------------------------------------------------------------------------------

@dataclasses.dataclass
class Instance:
    """What the registry says of an active, verified instance of the KMS app."""
    url: str
    wallet: str
    tee_pubkey: str  # DER in lower-case hex.


@dataclasses.dataclass
class Known:
    """What the runtime has found out about a URL."""
    checked_at: float = -STATUS_S  # When its /status was compared with the registry.
    usable_until: float = 0.0
    avoided_until: float = 0.0


def form_encode(key: str) -> str:
    """application/x-www-form-urlencoded, as its URL library writes it."""
    return urllib.parse.quote_plus(key, safe="*").replace("~", "%7E")


def data_path(key: str) -> str:
    """Its URL parser takes "." and ".." for steps up."""
    text = form_encode(key)
    return {".": "kms/data/", "..": "kms/"}.get(text, "kms/data/" + text)


class Runtime:
    def __init__(self, enclave: Enclave, registry: Callable[[], list[Instance]], transport: Transport,
                 clock: Callable[[], float] = time.monotonic,
                 pause: Callable[[float], None] = time.sleep) -> None:
        self.enclave, self.registry, self.transport = enclave, registry, transport
        self.clock, self.pause = clock, pause
        self.known: dict[str, Known] = {}
        self.tries: list[str] = []  # Of the last call: what each try came to, "" for success.

    # Which node.

    def order(self) -> list[Instance]:
        """Those that can be used, then those it knows nothing of, each by URL; not those it avoids."""
        now = self.clock()
        nodes = [n for n in sorted(self.registry(), key=lambda n: n.url)
                 if self._about(n).avoided_until <= now]
        return sorted(nodes, key=lambda n: self._about(n).usable_until <= now)

    def _about(self, node: Instance) -> Known:
        return self.known.setdefault(node.url, Known())

    def avoids(self, node: Instance) -> bool:
        return self._about(node).avoided_until > self.clock()

    def probe(self) -> None:
        """What it does in the background, every 20 seconds."""
        for node in self.registry():
            about = self._about(node)
            try:
                usable = 200 <= self._http("GET", node, "status").status < 300
            except Failure:
                usable = False
            about.usable_until = self.clock() + STATUS_S if usable else 0.0
            about.avoided_until = 0.0 if usable else self.clock() + AVOID_S

    # One request.

    def _http(self, method: str, node: Instance, path: str, headers: Optional[dict[str, str]] = None,
              body: Optional[bytes] = None) -> Answer:
        url = node.url.rstrip("/") + "/" + path
        try:
            return self.transport.request(method, url, headers or {}, body)
        except (OSError, http.client.HTTPException) as error:
            raise Failure(text_of(error)) from error

    def _json(self, answer: Answer) -> Json:
        if not 200 <= answer.status < 300:
            raise Failure("KMS HTTP %d: %s" % (answer.status, answer.body.decode(errors="replace")))
        try:
            value = json.loads(answer.body)
        except ValueError as error:
            raise Failure("the answer is not JSON") from error
        if not isinstance(value, dict):
            raise Failure("the answer is not an object")
        return value

    def _check_node(self, node: Instance) -> None:
        about = self._about(node)
        if self.clock() - about.checked_at < STATUS_S:
            return
        said = self._json(self._http("GET", node, "status")).get("node", {})
        if str(said.get("tee_wallet", "")).lower() != node.wallet.lower():
            raise Failure("the node's wallet is not the registry's")
        if str(said.get("tee_pubkey", "")).removeprefix("0x") != node.tee_pubkey:
            raise Failure("the node's encryption key is not the registry's")
        about.checked_at = self.clock()

    def proof(self, node: Instance, nonce: str, timestamp: Optional[int] = None) -> dict[str, str]:
        """The headers of a signed request."""
        stamp = str(int(time.time()) if timestamp is None else timestamp)
        text = "NovaKMS:AppAuth:%s:%s:%s" % (nonce, node.wallet.lower(), stamp)
        return {"x-app-signature": self.enclave.sign(text), "x-app-nonce": nonce,
                "x-app-timestamp": stamp, "x-app-wallet": self.enclave.address}

    def nonce(self, node: Instance) -> str:
        value = self._json(self._http("GET", node, "nonce")).get("nonce")
        if not isinstance(value, str):
            raise Failure("there is no nonce in the answer")
        return value

    def open_answer(self, node: Instance, headers: dict[str, str], answer: Answer) -> Json:
        """Checks who answers, and to which request; gives what is in the envelope."""
        envelope = self._json(answer)
        text = "NovaKMS:Response:%s:%s" % (headers["x-app-signature"], node.wallet.lower())
        said = answer.headers.get("x-kms-response-signature", "")
        try:
            signer = signer_of(text.encode(), bytes.fromhex(said.removeprefix("0x")))
        except ValueError as error:
            raise Failure("the answer is not signed well: %s" % error) from error
        if signer != node.wallet.lower():
            raise Failure("the answer is not signed by the node")
        if envelope.get("sender_tee_pubkey") != node.tee_pubkey:
            raise Failure("the answer's envelope is not of the node's key")
        try:
            plain = json.loads(self.enclave.open(envelope, node.tee_pubkey))
        except ValueError as error:
            raise Failure("the answer's envelope does not open") from error
        if not isinstance(plain, dict):
            raise Failure("the envelope holds no object")
        return plain

    def ask(self, node: Instance, method: str, path: str, fields: Optional[Json] = None) -> Json:
        """One try at one node; Failure."""
        self._check_node(node)
        headers = self.proof(node, self.nonce(node))
        body = None
        if fields is not None:
            headers["content-type"] = "application/json"
            body = compact(self.enclave.seal(compact(fields).decode(), node.tee_pubkey))
        return self.open_answer(node, headers, self._http(method, node, path, headers, body))

    # One call of the application.

    def call(self, method: str, path: str, fields: Optional[Json] = None) -> Json:
        """Every node in turn, three times, after any failure."""
        nodes, self.tries = self.order(), []
        for number in range(ROUNDS):
            if number > 0:
                self.pause(PAUSE_S)
            for node in nodes:
                try:
                    answer = self.ask(node, method, path, fields)
                except Failure as failure:
                    self.tries.append(str(failure))
                    if any(words in str(failure).lower() for words in AVOID):
                        self._about(node).avoided_until = self.clock() + AVOID_S
                else:
                    self.tries.append("")
                    return answer
        raise judge(self.tries or ["no usable KMS node"])

    def derive(self, path: str, context: str = "", length: int = 32) -> bytes:
        if not path.strip() or path.startswith("wallet/eth/app/"):
            raise Refused(400, "the path is reserved or blank")
        fields = {"path": path, "context": context, "length": length}
        return base64.b64decode(self.call("POST", "kms/derive", fields)["key"], validate=True)

    def get(self, key: str) -> Optional[bytes]:
        """None: there is none."""
        if not key.strip():
            raise Refused(400, "the key is blank")
        try:
            return base64.b64decode(self.call("GET", data_path(key))["value"], validate=True)
        except NotFound:
            return None

    def put(self, key: str, value: bytes, ttl_ms: int = 0) -> None:
        if not key.strip() or not value:
            raise Refused(400, "key or value is blank")
        self.call("PUT", "kms/data", {"key": key, "value": base64.b64encode(value).decode(),
                                      "ttl_ms": ttl_ms})

    def delete(self, key: str) -> None:
        if not key.strip():
            raise Refused(400, "the key is blank")
        self.call("DELETE", "kms/data", {"key": key})

    def app_wallet(self) -> str:
        """The application's own wallet, its address. A new one is made when neither key nor address is
        found, and must be there when it is read back."""
        key, address = self.get(WALLET + "private_key"), self.get(WALLET + "address")
        if key is None and address is None:
            key = os.urandom(32)
            address = wallet_of(key).encode()
            self.put(WALLET + "private_key", key)
            self.put(WALLET + "address", address)
            if (self.get(WALLET + "private_key"), self.get(WALLET + "address")) != (key, address):
                raise Refused(400, "the wallet that was stored is not the one that is read")
        if key is None or address is None or wallet_of(key) != address.decode().lower():
            raise Refused(400, "key and address of the wallet do not fit")
        return address.decode()
