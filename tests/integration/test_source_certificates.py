# SPDX-License-Identifier: Apache-2.0
"""A node refuses a chain source whose certificates are weak, although a listed CA has issued them, and
says why. The libcurl of the release verifies with mbedTLS, and Debian's with OpenSSL."""
import contextlib
import http.server
import re
import ssl
import subprocess
import threading
from collections.abc import Iterator
from pathlib import Path

import pytest

from chain import Chain, LiveNode

TLS12, TLS13 = ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3
HOSTS = "127.0.0.2", "127.0.0.3", "127.0.0.4"  # A node needs three distinct hosts.
# A certificate's key, and the hash with which its issuer signs it.
EC, RSA = "P-256 sha256", "2048 sha256"
WEAK_KEY = "unacceptable key|key too weak"
WEAK_HASH = "unacceptable hash|digest algorithm too weak"
WEAK_CURVE = "curve is unsupported|key too weak"


def openssl(*words: str | Path) -> None:
    subprocess.run(["openssl", *words], check=True)


class Certificates:
    """Issues a chain, in which `root` signs itself. Keeps the keys in `keys`, because RSA's are slow."""

    def __init__(self, keys: Path, directory: Path, root: str, intermediate: str, leaf: str) -> None:
        issuer: list[str | Path] = []
        for role, kind in ("root", root), ("intermediate", intermediate), ("leaf", leaf):
            size, digest = kind.split()
            self.key = keys / f"{role}-{size}"
            if not self.key.exists():
                name, option = ("RSA", "rsa_keygen_bits") if size.isdigit() else ("EC", "group")
                openssl("genpkey", "-quiet", "-algorithm", name, "-pkeyopt", f"{option}:{size}",
                        "-out", self.key)
            openssl("req", "-x509", "-key", self.key, "-" + digest, *issuer, "-out", directory / role,
                    "-subj", "/CN=" + role,
                    "-addext", f"basicConstraints=critical,CA:{str(role != 'leaf').upper()}",
                    "-addext", "subjectAltName=" + ",".join("IP:" + host for host in HOSTS))
            issuer = ["-CA", directory / role, "-CAkey", self.key]
        self.dir = directory

    def pem(self, *roles: str) -> str:
        return "".join((self.dir / role).read_text() for role in roles)


class Forbid(http.server.BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        self.rfile.read(int(self.headers["Content-Length"]))
        self.send_error(403)


@contextlib.contextmanager
def source(host: str, version: ssl.TLSVersion, key: Path, sent: Path) -> Iterator[str]:
    """Yields the URL of a server that responds 403, which shows that the node has accepted it."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.set_ciphers("DEFAULT:@SECLEVEL=0")
    context.maximum_version = version
    context.load_cert_chain(sent, key)
    with http.server.HTTPServer((host, 0), Forbid) as server:
        server.socket = context.wrap_socket(server.socket, server_side=True)
        thread = threading.Thread(target=server.serve_forever, args=(0.02,))
        thread.start()
        try:
            yield f"https://{host}:{server.server_port}/"
        finally:
            server.shutdown()
            thread.join()


def details(chain: Chain, certificates: Certificates) -> list[str]:
    """Returns what /status says of three sources: TLS 1.2, TLS 1.3, and one that also sends the root."""
    short, whole = certificates.dir / "short", certificates.dir / "whole"
    short.write_text(certificates.pem("leaf", "intermediate"))
    whole.write_text(certificates.pem("leaf", "intermediate", "root"))
    with contextlib.ExitStack() as stack:
        urls = [stack.enter_context(source(host, version, certificates.key, sent))
                for host, version, sent in zip(HOSTS, (TLS12, TLS13, TLS13), (short, short, whole))]
        node = stack.enter_context(contextlib.closing(LiveNode(chain, env={
            "CHAIN_SOURCES": ",".join(urls), "CHAIN_SOURCES_CA_FILE": str(certificates.dir / "root")})))

        def finished() -> list[str]:
            found = [row["detail"] for row in node.page("/status")[1]["chain_sources"]
                     if re.search("request failed|403", row.get("detail") or "")]  # Not a timeout.
            return found if len(found) == len(HOSTS) else []
        outcomes = list(node.eventually("the outcome of each handshake", finished))
    return outcomes


@pytest.fixture(scope="module")
def keys(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return tmp_path_factory.mktemp("keys")


@pytest.mark.parametrize("root, intermediate, leaf", [
    (RSA, "2048 sha384", "2048 sha512"),
    ("P-384 sha384", "P-256 sha384", EC),
    ("2048 sha1", RSA, EC),  # As several public roots. Nothing relies on a root's own signature.
])
def test_common_certificates_are_accepted(chain: Chain, keys: Path, tmp_path: Path, root: str,
                                          intermediate: str, leaf: str) -> None:
    found = details(chain, Certificates(keys, tmp_path, root, intermediate, leaf))
    assert all(re.search("HTTP.* 403", detail) for detail in found), found


@pytest.mark.parametrize("root, intermediate, leaf, reason", [
    (EC, EC, "1024 sha256", WEAK_KEY),
    (EC, "1024 sha256", EC, WEAK_KEY),
    ("1024 sha256", EC, EC, WEAK_KEY),
    (EC, RSA, "P-256 sha1", WEAK_HASH),
    (EC, "P-256 sha1", EC, WEAK_HASH),
    (EC, RSA, "P-256 md5", WEAK_HASH),
    (RSA, "P-256 md5", EC, WEAK_HASH),
    (EC, "P-192 sha256", EC, WEAK_CURVE),
    (EC, EC, "P-192 sha256", "handshake"),  # The node does not offer the curve, so the server gives up.
])
def test_weak_certificates_are_refused(chain: Chain, keys: Path, tmp_path: Path, root: str,
                                       intermediate: str, leaf: str, reason: str) -> None:
    found = details(chain, Certificates(keys, tmp_path, root, intermediate, leaf))
    assert all(re.search(reason, detail) for detail in found), found
