# SPDX-License-Identifier: Apache-2.0
"""A web server in front of a node, as the platform has one: it ends TLS with a certificate of its own,
and carries what is inside an upgraded request to the node. It does nothing beyond what a test says."""
import contextlib
import datetime
import functools
import select
import socket
import ssl
import tempfile
import threading
from typing import Callable, Optional, Union

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, rsa

from harness import DEADLINE_S

Address = tuple[str, int]
Key = Union[rsa.RSAPrivateKey, ec.EllipticCurvePrivateKey]
# Whose bytes and which; gives what is passed on of them, None to end the connection.
Change = Callable[[str, bytes], Optional[bytes]]

UPGRADE = (b"GET /novakms HTTP/1.1\r\nHost: a.example\r\nConnection: Upgrade\r\n"
           b"Upgrade: novakms\r\nX-Forwarded-For: 192.0.2.1\r\n\r\n")
SWITCHED = b"HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: novakms\r\n\r\n"


@functools.lru_cache(None)
def chain_pem(kind: str) -> bytes:
    """A key and the certificates of a public authority's kind, some KB: a leaf and those above it."""
    key: Key = ec.generate_private_key(ec.SECP256R1())
    if kind == "rsa":
        key = rsa.generate_private_key(65537, 2048)

    def name(i: int) -> x509.Name:
        return x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, "%s %d" % (kind, i))])

    now = datetime.datetime(2020, 1, 1)
    out = key.private_bytes(serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8,
                            serialization.NoEncryption())
    for i in range(3):
        names = x509.SubjectAlternativeName([x509.DNSName("node%d.example" % j) for j in range(60)])
        cert = (x509.CertificateBuilder().subject_name(name(i)).issuer_name(name(i + 1))
                .public_key(key.public_key()).serial_number(i + 1)
                .not_valid_before(now).not_valid_after(now + datetime.timedelta(days=90))
                .add_extension(names, critical=False)
                .sign(key, hashes.SHA256()))
        out += cert.public_bytes(serialization.Encoding.PEM)
    return out


def same(_: str, data: bytes) -> bytes:
    return data


class WebServer:
    """Gives each request, after its head was read, to `serve(web, tls)` on a thread of its own. The
    target is a node's plain port, or with `is_asked` False one that speaks the inner TLS at once."""

    is_asked = True

    def __init__(self, target: Address,
                 serve: "Optional[Callable[[WebServer, ssl.SSLSocket], None]]" = None,
                 pem: Optional[bytes] = None, version: Optional[ssl.TLSVersion] = None) -> None:
        self.target, self.serve = target, serve or WebServer.join
        self.context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        with tempfile.NamedTemporaryFile() as file:
            file.write(pem or chain_pem("rsa"))
            file.flush()
            self.context.load_cert_chain(file.name)
        self.context.set_alpn_protocols(["h2", "http/1.1"])
        self.names: list[Optional[str]] = []
        self.context.sni_callback = self._on_name
        if version is not None:
            self.context.minimum_version = self.context.maximum_version = version
        self.heads: list[bytes] = []
        self.sent = {"client": b"", "node": b""}  # What each side said after the 101.
        self.connections = 0
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.address = self.listener.getsockname()
        self.url = "https://%s:%d/" % self.address
        threading.Thread(target=self._accept, daemon=True).start()

    def __enter__(self) -> "WebServer":
        return self

    def __exit__(self, *_: object) -> None:
        with contextlib.suppress(OSError):
            self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()

    def _on_name(self, _: object, name: Optional[str], __: object) -> None:
        self.names.append(name)

    def _accept(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                conn = self.listener.accept()[0]
                self.connections += 1
                threading.Thread(target=self._one, args=(conn,), daemon=True).start()

    def _one(self, conn: socket.socket) -> None:
        conn.settimeout(DEADLINE_S)
        conn.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        with conn, contextlib.suppress(OSError):
            with self.context.wrap_socket(conn, server_side=True) as tls:
                head = b""
                while b"\r\n\r\n" not in head:
                    data = tls.recv(4096)
                    if not data:
                        return
                    head += data
                self.heads.append(head)
                self.serve(self, tls)

    @staticmethod
    def _ask(far: socket.socket) -> bytes:
        far.sendall(UPGRADE)
        answer = b""
        while not answer.endswith(b"\r\n\r\n"):
            answer += far.recv(1) or b"\r\n\r\n"
        return answer

    def join(self, tls: ssl.SSLSocket, change: Change = same) -> None:
        """Asks the node, and carries what both sides say then, or what `change` makes of it."""
        with socket.create_connection(self.target) as far:
            far.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            tls.sendall(self._ask(far) if self.is_asked else SWITCHED)
            while True:
                sides: list[socket.socket] = [tls]
                if not tls.pending():
                    sides = select.select([tls, far], [], [], DEADLINE_S)[0]
                for side in sides:
                    said = side.recv(1 << 16)
                    who = "client" if side is tls else "node"
                    self.sent[who] += said
                    passed = change(who, said) if said else None
                    if not passed:
                        return
                    (far if side is tls else tls).sendall(passed)
