# SPDX-License-Identifier: Apache-2.0
"""A stand-in for the Rust node, written from a description of its behaviour and from recorded responses
(tests/vectors/nova-*.json). It is as strict as the real node and has its faults: it asks one member for
data and serves without any if that fails, keeps dead members in its list, sends a record only once, and
waits for a silent member without a time limit. Not modelled: GET / and /nodes, which no program reads,
and the check of the master secret against the chain."""
import base64
import contextlib
import copy
import hashlib
import hmac
import http.server
import json
import os
import re
import threading
import time
import urllib.parse
from typing import Callable, Optional, Protocol

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.ciphers.aead import AESGCM
from cryptography.hazmat.primitives.kdf.hkdf import HKDF

from nova_enclave import TestEnclave, der_of
from nova_runtime import ORDER, Http, Instance, Json, signer_of

BODY_BYTES_MAX = 2 * 1024 * 1024
CAPSULE_BYTES_MAX = 10 * 1024 * 1024  # A request of the enclave's runtime.
SKEW_S = 120
DELETED_KEEP_MS = 24 * 3600 * 1000
NONCE_COUNT, NONCE_S = 4096, 120
NONCE_BURST = 30
REQUEST_BURST = 120  # Of a Python node, which refills as many in a minute.
APP_BYTES_MAX = 10 * 1024 * 1024
VALUE_BYTES_MAX = 1024 * 1024
TOMBSTONE_COUNT_MAX = 10000
METHODS = {"/health": "GET,HEAD", "/status": "GET,HEAD", "/nonce": "GET,HEAD", "/sync": "POST",
           "/kms/derive": "POST", "/kms/data": "GET,HEAD,PUT,DELETE", "/kms/data/KEY": "GET,HEAD"}

Response = tuple[int, bytes, dict[str, str]]  # Status, body, headers.


def canonical(value: object) -> str:
    return json.dumps(value, sort_keys=True, separators=(",", ":"), ensure_ascii=False)


def derive(secret: bytes, app_id: int, info: str, length: int = 32) -> bytes:
    return HKDF(hashes.SHA256(), length, b"nova-kms:app:%d" % app_id, info.encode()).derive(secret)


def seal_secret(secret: bytes, receiver: str) -> Json:
    """To a key that the receiver has made for this alone."""
    key = serialization.load_der_public_key(bytes.fromhex(receiver))
    assert isinstance(key, ec.EllipticCurvePublicKey)
    own, nonce = ec.generate_private_key(ec.SECP384R1()), os.urandom(12)
    sealer = HKDF(hashes.SHA256(), 32, b"nova-kms:sealed-master-secret",
                  b"aes-gcm-key").derive(own.exchange(ec.ECDH(), key))
    return {"ephemeral_pubkey": der_of(own.public_key()).hex(), "nonce": nonce.hex(),
            "encrypted_data": AESGCM(sealer).encrypt(nonce, secret, None).hex()}


class Registry(Protocol):
    """What the chain says."""

    def members(self) -> list[Instance]:
        """The active, verified instances of the KMS's app."""

    def app(self, wallet: str) -> tuple[int, str]:
        """An application's id, and its instance's key; KeyError."""


class Refusal(Exception):
    def __init__(self, status: int, code: str, text: str) -> None:
        super().__init__(text)
        self.status, self.body = status, canonical({"code": code, "message": text})


def denied(text: str) -> Refusal:
    return Refusal(403, "unauthorized", text)


def bad(text: str) -> Refusal:
    return Refusal(400, "bad_request", text)


def text_field(fields: Json, name: str) -> str:
    value = fields.get(name)
    if not isinstance(value, str):
        raise bad("Missing '%s' field" % name)
    return value


def recover(text: str, signature: str) -> str:
    """Accepts every form of v, and a high s."""
    if not re.fullmatch("(0x)?[0-9a-fA-F]{130}", signature):
        raise denied("Invalid signature format")
    raw = bytes.fromhex(signature.removeprefix("0x"))
    s, v = int.from_bytes(raw[32:64], "big"), raw[64]
    v = (v - 35) % 2 if v >= 35 else v - 27 if v >= 27 else v
    if ORDER // 2 < s < ORDER:
        s, v = ORDER - s, v ^ 1
    try:
        return signer_of(text.encode(), raw[:32] + s.to_bytes(32, "big") + bytes([v]))
    except ValueError as error:
        raise denied("Invalid signature") from error


def relation(new: Json, old: Json) -> str:
    """Of two versions: "newer", "older", "equal" or "neither"."""
    names = set(new) | set(old)
    ahead = any(new.get(n, 0) > old.get(n, 0) for n in names)
    behind = any(new.get(n, 0) < old.get(n, 0) for n in names)
    return ("neither" if behind else "newer") if ahead else "older" if behind else "equal"


class EarlierNode:
    """Its requests come from `handle`; `serve` puts that behind a port of loopback. In reality it reads
    the registry every 60 seconds, pushes every 10, and refills a nonce every 2."""

    def __init__(self, registry: Registry, enclave: Optional[TestEnclave] = None,
                 transport: Optional[Http] = None, clock: Callable[[], float] = time.time) -> None:
        self.registry, self.enclave = registry, enclave or TestEnclave()
        self.transport, self.clock = transport or Http(timeout_s=3600), clock
        self.secret: Optional[bytes] = None
        self.why = "initializing"  # It is not in service; "" when it is.
        self.peers: list[Instance] = []
        self.is_operator = False
        self.url, self.synced_from = "", ""
        self.cluster: Json = {"kms_app_id": 49, "registry_address": "0x" + "0" * 40}
        self.nonces: dict[str, float] = {}  # When each was issued.
        self.nonce_refill_s = 2.0
        self.nonces_full_at: dict[str, float] = {}  # By client address.
        self.data: dict[int, dict[str, Json]] = {}
        self.pushed_ms = 0
        self.lock = threading.RLock()
        self.stopping = threading.Event()
        self.is_hung = threading.Event()  # Its requests are taken, and not answered.
        self.server: Optional[http.server.ThreadingHTTPServer] = None
        self.threads: list[threading.Thread] = []

    # --- life

    def serve(self, port: int, every_s: float) -> None:
        node = self
        self.nonce_refill_s = 0.002  # Tests call far more often than applications do.

        class Handler(http.server.BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"

            def handle(self) -> None:
                with contextlib.suppress(ConnectionError):
                    super().handle()

            def answer(self) -> None:
                body = self.rfile.read(int(self.headers.get("content-length", 0)))
                if node.is_hung.is_set():
                    node.stopping.wait()
                headers = {k.lower(): v for k, v in self.headers.items()}
                status, said, more = node.handle(self.command, self.path, headers, body)
                self.send_response(status)
                for name, value in more.items():
                    self.send_header(name, value)
                self.send_header("content-length", str(len(said)))
                self.end_headers()
                self.wfile.write(b"" if self.command == "HEAD" else said)

            do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = answer

            def log_message(self, *_: object) -> None:
                pass

        self.server = http.server.ThreadingHTTPServer(("127.0.0.1", port), Handler)
        self.server.daemon_threads, self.server.block_on_close = True, False
        self.threads = [threading.Thread(target=self.server.serve_forever, args=(0.05,), daemon=True),
                        threading.Thread(target=self._work, args=(every_s,), daemon=True)]
        for thread in self.threads:
            thread.start()

    def close(self) -> None:
        """As its enclave ends: without a word."""
        self.stopping.set()
        if self.server is not None:
            self.server.shutdown()
            self.server.server_close()
        self.transport.close()

    def _work(self, every_s: float) -> None:
        while not self.stopping.wait(every_s):
            self.refresh()
            if self.secret is None:
                self.join()
            elif not self.why:
                self.push()

    def refresh(self) -> None:
        """Reads the list of members. One that does not answer stays in it."""
        members = self.registry.members()
        own = [m for m in members if m.wallet == self.enclave.address]
        self.is_operator = bool(own)
        self.url = own[0].url if own else self.url
        self.peers = [m for m in members if m.wallet != self.enclave.address]
        if self.secret is not None:
            self.why = "" if self.is_operator else "self not in KMS node list"

    def join(self) -> None:
        """The first member gives the secret, whatever it is, and its data. Without that it goes into
        service all the same, and never asks again."""
        if not self.peers:
            return
        peer, key = self.peers[0], ec.generate_private_key(ec.SECP384R1())
        said = self.ask(peer, {"type": "master_secret_request",
                               "ecdh_pubkey": der_of(key.public_key()).hex()})
        if said is None:
            self.why = "master secret sync failed"
            return
        sealed = said["sealed"]
        sender = serialization.load_der_public_key(bytes.fromhex(sealed["ephemeral_pubkey"]))
        assert isinstance(sender, ec.EllipticCurvePublicKey)
        opener = HKDF(hashes.SHA256(), 32, b"nova-kms:sealed-master-secret",
                      b"aes-gcm-key").derive(key.exchange(ec.ECDH(), sender))
        self.secret = AESGCM(opener).decrypt(bytes.fromhex(sealed["nonce"]),
                                             bytes.fromhex(sealed["encrypted_data"]), None)
        self.synced_from = peer.url
        snapshot = self.ask(peer, {"type": "snapshot_request"})
        if snapshot is not None:
            self.merge(snapshot["data"])

    def push(self) -> None:
        """Sends every member what is new since the last push, which is everything at first. What fails,
        or was written while it knew no member, is never sent again."""
        with self.lock:
            self.drop_old()
            since, self.pushed_ms = self.pushed_ms, self.now_ms() - 1
            data = {str(app): [r for r in records.values() if r["updated_at_ms"] > since]
                    for app, records in self.data.items()}
        for peer in self.peers if any(data.values()) else []:
            self.ask(peer, {"type": "delta", "data": data})

    def ask(self, peer: Instance, fields: Json) -> Optional[Json]:
        """What a member's /sync answers; None when anything fails."""
        try:
            url = peer.url.rstrip("/")
            nonce = json.loads(self.transport.request("GET", url + "/nonce", {}, None).body)["nonce"]
            stamp = str(int(self.clock()))
            proof = self.enclave.sign("NovaKMS:Auth:%s:%s:%s" % (nonce, peer.wallet, stamp))
            fields = {**fields, "sender_wallet": self.enclave.address}
            envelope = self.enclave.seal(canonical(fields), peer.tee_pubkey)
            headers = {"content-type": "application/json", "x-kms-signature": proof,
                       "x-kms-nonce": nonce, "x-kms-timestamp": stamp,
                       "x-kms-wallet": self.enclave.address}
            if fields["type"] != "master_secret_request":
                headers["x-sync-signature"] = self.hmac_of(envelope)
            answer = self.transport.request("POST", url + "/sync", headers,
                                            canonical(envelope).encode())
            if answer.status != 200:
                return None
            said: Json = json.loads(self.enclave.open(json.loads(answer.body), peer.tee_pubkey))
            return said
        except Exception:  # Whatever it is: it goes on with the next one.
            return None

    # --- requests

    def handle(self, method: str, target: str, headers: dict[str, str], body: bytes) -> Response:
        url = urllib.parse.urlsplit(target)
        key = url.path.removeprefix("/kms/data/")
        route = "/kms/data/KEY" if key not in ("", url.path) else url.path
        if route not in METHODS:
            return 404, b"", {}
        if method not in METHODS[route].split(","):
            return 405, b"", {"allow": METHODS[route]}
        try:
            if method not in ("GET", "HEAD"):
                return self.handle_body(method, route, headers, body)
            if route == "/kms/data/KEY":
                return self.app_call(headers, None, lambda app, _: self.get(
                    app, urllib.parse.unquote(key)))
            if route == "/kms/data":
                keys = urllib.parse.parse_qs(url.query, keep_blank_values=True).get("key")
                return self.app_call(headers, None, lambda app, _: (
                    self.get(app, keys[-1]) if keys else self.list_keys(app)))
            said = (self.get_nonce(headers) if route == "/nonce" else
                    self.get_status() if route == "/status" else {"status": "healthy"})
            return 200, canonical(said).encode(), {"content-type": "application/json"}
        except Refusal as refusal:
            return refusal.status, refusal.body.encode(), {"content-type": "application/json"}

    def handle_body(self, method: str, route: str, headers: dict[str, str], body: bytes) -> Response:
        if not re.fullmatch(r"application/(.+\+)?json *(;.*)?", headers.get("content-type", "")):
            return 415, b"Expected request with `Content-Type: application/json`", {}
        if len(body) > BODY_BYTES_MAX:
            return 413, b"Failed to buffer the request body: length limit exceeded", {}
        try:
            envelope, _ = json.JSONDecoder().raw_decode(body.decode().lstrip())
        except ValueError as error:
            return 400, b"Failed to parse the request body as JSON: %s" % str(error).encode(), {}
        envelope = envelope if isinstance(envelope, dict) else {}
        if route == "/sync":
            return self.sync(headers, envelope)
        calls = {"POST": self.derive, "PUT": self.put, "DELETE": self.delete}
        return self.app_call(headers, envelope, calls[method])

    def get_nonce(self, headers: dict[str, str]) -> Json:
        client, now = headers.get("x-forwarded-for", "").split(",")[0], self.clock()
        nonce = base64.b64encode(os.urandom(16)).decode()
        with self.lock:
            full_at = max(now, self.nonces_full_at.get(client, now)) + self.nonce_refill_s
            if full_at - now > NONCE_BURST * self.nonce_refill_s:
                raise Refusal(429, "rate_limited", "Rate limit exceeded")
            self.nonces_full_at[client] = full_at
            self.nonces[nonce] = now
            if len(self.nonces) > NONCE_COUNT:
                del self.nonces[next(iter(self.nonces))]
        return {"nonce": nonce}

    def get_status(self) -> Json:
        with self.lock:
            self.drop_old()
            records = [r for app in self.data.values() for r in app.values() if not r["tombstone"]]
        state = "uninitialized" if self.secret is None else "synced" if self.synced_from else "generated"
        return {"node": {"tee_wallet": self.enclave.address, "tee_pubkey": self.enclave.tee_pubkey,
                         "node_url": self.url, "is_operator": self.is_operator,
                         "service_available": not self.why,
                         "master_secret": {"state": state, "synced_from": self.synced_from or None},
                         "master_secret_initialized": self.secret is not None},
                "cluster": {**self.cluster, "total_instances": len(self.peers) + self.is_operator},
                "data_store": {"namespaces": len(self.data), "total_keys": len(records),
                               "total_bytes": sum(len(r["value"]) // 2 for r in records)}}

    def prove(self, headers: dict[str, str], who: str, text: str) -> str:
        """Returns the wallet that has signed; `who` is "app" or "kms"."""
        names = ["x-%s-signature" % who, "x-%s-timestamp" % who, "x-%s-nonce" % who]
        for name in names:
            if name not in headers:
                raise denied("Missing " + name if who == "kms" else "Missing PoP authentication headers")
        signature, stamp, nonce = (headers[name] for name in names)
        if not stamp.isdigit():
            raise denied("Invalid " + names[1])
        if abs(int(stamp) - self.clock()) > SKEW_S:
            raise denied("Stale timestamp")
        try:
            base64.b64decode(nonce, validate=True)
        except ValueError as error:
            raise denied("Invalid nonce encoding") from error
        with self.lock:
            issued = self.nonces.pop(nonce, None)
        if issued is None or self.clock() - issued > NONCE_S:
            raise denied("Invalid or expired nonce")
        signer = recover("%s:%s:%s:%s" % (text, nonce, self.enclave.address, stamp), signature)
        wallet = headers.get("x-%s-wallet" % who, signer).lower()
        if not re.fullmatch("(0x)?[0-9a-f]{40}", wallet):
            raise denied("Invalid wallet address")
        if wallet[-40:] != signer[2:]:
            raise denied("%s wallet header does not match signature" % {"kms": "KMS", "app": "App"}[who])
        return signer

    def open(self, envelope: Json, key: str) -> Json:
        names = ("sender_tee_pubkey", "nonce", "encrypted_data")
        if not set(names) <= set(envelope):
            raise bad("Request must be E2E encrypted. Plaintext fallback is disabled.")
        for name in names:
            if not isinstance(envelope[name], str):
                raise bad("Missing " + name)
        if envelope["sender_tee_pubkey"].lower().removeprefix("0x") != key:
            raise Refusal(403, "forbidden", "sender_tee_pubkey does not match on-chain registration")
        try:
            plain = self.enclave.open(envelope, key)
        except ValueError as error:
            raise Refusal(500, "internal_error", "decryption failed") from error
        try:
            fields = json.loads(plain)
        except ValueError:
            fields = None
        if not isinstance(fields, dict):
            raise bad("Invalid sync payload")
        return fields

    def reply(self, fields: Json, key: str, name: str, proof: str) -> Response:
        plain = canonical(fields)
        if len(canonical(plain)) > CAPSULE_BYTES_MAX:
            raise Refusal(500, "internal_error", "encryption failed")
        signature = self.enclave.sign("NovaKMS:Response:%s:%s" % (proof, self.enclave.address))
        return (200, canonical(self.enclave.seal(plain, key)).encode(),
                {"content-type": "application/json", name: signature})

    # --- members

    def hmac_of(self, envelope: Json) -> str:
        assert self.secret is not None
        key = derive(self.secret, 0, "sync_hmac_key")
        return hmac.new(key, canonical(envelope).encode(), hashlib.sha256).hexdigest()

    def sync(self, headers: dict[str, str], envelope: Json) -> Response:
        if self.secret is None:
            raise Refusal(503, "service_unavailable", "master secret not initialized")
        signer = self.prove(headers, "kms", "NovaKMS:Auth")
        peer = next((p for p in self.peers if p.wallet == signer), None)
        if peer is None:
            raise Refusal(403, "forbidden", "Peer %s not found in PeerCache" % signer)
        fields = self.open(envelope, peer.tee_pubkey)
        kind = fields.get("type")
        if fields.get("sender_wallet", signer).lower() != signer:
            raise denied("sender_wallet does not match PoP signature")
        if kind != "master_secret_request":
            if "x-sync-signature" not in headers:
                raise denied("Missing HMAC signature")
            if headers["x-sync-signature"] != self.hmac_of(envelope):
                raise denied("Invalid HMAC signature")
        if kind == "master_secret_request":
            said: Json = {"status": "ok", "sealed": seal_secret(self.secret, fields["ecdh_pubkey"])}
        elif kind == "snapshot_request":
            said = {"status": "ok", "data": self.snapshot()}
        elif kind == "delta":
            said = {"status": "ok", **self.merge(fields["data"])}
        else:
            raise Refusal(400, "bad_request", "Unknown sync type: %s" % kind)
        return self.reply(said, peer.tee_pubkey, "x-kms-peer-signature", headers["x-kms-signature"])

    def now_ms(self) -> int:
        return int(self.clock() * 1000)

    def drop_old(self) -> None:
        now = self.now_ms()
        for records in self.data.values():
            for key, r in list(records.items()):
                ttl = DELETED_KEEP_MS if r["tombstone"] else r["ttl_ms"]
                if ttl and now > (r["updated_at_ms"] + ttl) % 2 ** 64:
                    del records[key]
            tombstones = sorted((r["updated_at_ms"], k) for k, r in records.items() if r["tombstone"])
            for _, key in tombstones[:-TOMBSTONE_COUNT_MAX]:
                del records[key]

    def snapshot(self) -> Json:
        with self.lock:
            self.drop_old()
            return {str(app): [copy.deepcopy(r) for r in records.values()]
                    for app, records in self.data.items()}

    def fits(self, app: int, record: Json) -> bool:
        """Whether it is taken at all: later than 15 s from now, or one that does not open, is not."""
        if record["updated_at_ms"] > self.now_ms() + 15000:
            return False
        try:
            return record["tombstone"] or len(self.unseal(app, record)) <= VALUE_BYTES_MAX + 100
        except (InvalidTag, ValueError):
            return False

    def merge(self, data: Json) -> Json:
        counts = {"total": 0, "merged": 0, "skipped": 0, "rejected": 0}
        reasons: dict[str, int] = {}
        with self.lock:
            for app, records in data.items():
                for record in records:
                    record = {"value": None, "version": {}, "updated_at_ms": 0, "tombstone": False,
                              "ttl_ms": 0, **record}
                    if "key" not in record or (record["value"] is None and not record["tombstone"]):
                        continue
                    counts["total"] += 1
                    if not self.fits(int(app), record):
                        counts["rejected"] += 1
                        continue
                    reason = self.merge_one(self.data.setdefault(int(app), {}), record)
                    counts["skipped" if reason.startswith("ignored") else "merged"] += 1
                    reasons[reason] = reasons.get(reason, 0) + 1
        return {**counts, "skip_reasons": {k: v for k, v in reasons.items() if k.startswith("ignored")}}

    @staticmethod
    def merge_one(records: dict[str, Json], record: Json) -> str:
        old = records.get(record["key"])
        if old is None:
            records[record["key"]] = record
            return "inserted"
        how = relation(record["version"], old["version"])
        if how == "newer":
            records[record["key"]] = record
            return "replaced_by_version"
        if how != "neither":
            return "ignored_equal_version" if how == "equal" else "ignored_existing_newer_version"
        if ((record["updated_at_ms"], record["value"] or "")
                <= (old["updated_at_ms"], old["value"] or "")):
            return "ignored_concurrent_tie_break"
        both = {n: max(record["version"].get(n, 0), old["version"].get(n, 0))
                for n in {**record["version"], **old["version"]}}
        records[record["key"]] = {**record, "version": both}
        return "replaced_by_concurrent_lww"

    # --- applications

    def app_call(self, headers: dict[str, str], envelope: Optional[Json],
                 call: Callable[[int, Json], Json]) -> Response:
        if self.why:
            raise Refusal(503, "service_unavailable", self.why)
        try:
            app, key = self.registry.app(self.prove(headers, "app", "NovaKMS:AppAuth"))
        except KeyError as error:
            raise denied("Instance not found") from error
        fields = {} if envelope is None else self.open(envelope, key)
        with self.lock:
            self.drop_old()
            self.data.setdefault(app, {})  # A snapshot names every app that has called.
            said = call(app, fields)
        return self.reply({"app_id": app, **said}, key, "x-kms-response-signature",
                          headers["x-app-signature"])

    def derive(self, app: int, fields: Json) -> Json:
        assert self.secret is not None
        path = text_field(fields, "path")
        context, length = fields.get("context", ""), fields.get("length", 32)
        if not path.strip():
            raise bad("Derive path must not be empty")
        if not isinstance(context, str):
            raise bad("'context' must be a string")
        if not re.fullmatch(r"-?\d+", str(length)):
            raise bad("'length' must be an integer")
        if not 1 <= int(length) <= 1024:
            raise bad("'length' must be in range 1..1024")
        key = derive(self.secret, app, path + (":" + context if context else ""), int(length))
        return {"path": path, "length": len(key), "key": base64.b64encode(key).decode()}

    def unseal(self, app: int, record: Json) -> bytes:
        assert self.secret is not None
        data = bytes.fromhex(record["value"].removeprefix("0x"))
        return AESGCM(derive(self.secret, app, "data_key")).decrypt(data[:12], data[12:], None)

    def write(self, app: int, key: str, value: Optional[bytes], ttl_ms: int = 0) -> int:
        """None: it is deleted. Gives the time."""
        assert self.secret is not None
        records, me = self.data.setdefault(app, {}), self.enclave.address
        version = records.pop(key)["version"] if key in records else {}
        nonce, now = os.urandom(12), self.now_ms()
        sealed = None if value is None else (
            nonce + AESGCM(derive(self.secret, app, "data_key")).encrypt(nonce, value, None)).hex()
        records[key] = {"key": key, "value": sealed, "version": {**version, me: version.get(me, 0) + 1},
                        "updated_at_ms": now, "tombstone": value is None, "ttl_ms": ttl_ms}
        if sum(len(r["value"] or "") // 2 for r in records.values()) > APP_BYTES_MAX:
            del records[key]  # A full store evicts the record that was used last.
        return now

    def live(self, app: int, key: str) -> Json:
        record = self.data.get(app, {}).get(key)
        if record is None or record["tombstone"]:
            raise Refusal(404, "not_found", "Key not found: " + key)
        return record

    def get(self, app: int, key: str) -> Json:
        record = self.live(app, key)
        self.data[app][key] = self.data[app].pop(key)  # The order is that of the last use.
        return {"key": key, "updated_at_ms": record["updated_at_ms"],
                "value": base64.b64encode(self.unseal(app, record)).decode()}

    def list_keys(self, app: int) -> Json:
        keys = [key for key, record in reversed(self.data[app].items()) if not record["tombstone"]]
        return {"keys": keys, "count": len(keys)}

    def put(self, app: int, fields: Json) -> Json:
        key, ttl = text_field(fields, "key"), fields.get("ttl_ms")
        try:
            value = base64.b64decode(text_field(fields, "value"), validate=True)
        except ValueError as error:
            raise bad("Invalid base64 value") from error
        ttl_ms = ttl if type(ttl) is int and 0 < ttl < 2 ** 64 else 0
        return {"key": key, "updated_at_ms": self.write(app, key, value, ttl_ms)}

    def delete(self, app: int, fields: Json) -> Json:
        key = text_field(fields, "key")
        self.live(app, key)
        self.write(app, key, None)
        return {"key": key, "deleted": True}


class PythonNode(EarlierNode):
    """Adds what the Python node ff957a9 does differently. One rate limit covers all callers and all
    paths except /health, and /sync is refused once the node has seen its own stop on chain."""
    request_refill_s = 60 / REQUEST_BURST
    requests_full_at = 0.0
    syncs_after_stop = False  # True from commit 6433325 on.

    def admits(self, target: str) -> bool:
        with self.lock:
            now = self.clock()
            full_at = max(now, self.requests_full_at) + self.request_refill_s
            if full_at - now > REQUEST_BURST * self.request_refill_s:
                return False
            self.requests_full_at = full_at
            return True

    def handle(self, method: str, target: str, headers: dict[str, str], body: bytes) -> Response:
        fields = {"content-type": "application/json"}
        if target != "/health" and not self.admits(target):
            return 429, b'{"detail":"Rate limit exceeded. Try again later."}', fields
        if target == "/sync" and self.why and not self.syncs_after_stop:
            return 503, b"{}", fields
        return super().handle(method, target, headers, body)
