# SPDX-License-Identifier: Apache-2.0
"""The TLS versions that a server sees in our ClientHellos: one on each connection, and TLS 1.2 only
after TLS 1.3 was refused. With mbedTLS 2, which lacks TLS 1.3, only libcurl has a choice."""
import contextlib
import functools
import io
import os
import socket
import ssl
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest

import harness
from harness import DEADLINE_S, ImpostorServer, Node, Wallet, program
from test_hostile_proxy import Version, answer, assert_works, ctl
from relay import relay_both_ways
from test_proxy import Proxy
from web_server import Address, WebServer

TLS12, TLS13 = ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3
Offers = list[list[int]]
BOTH: Offers = [[TLS13], [TLS12]]  # Two connections.
ALERT = bytes.fromhex("15030300020228")  # handshake_failure
SUPPORTED_VERSIONS = 43
FORBIDDEN = b"HTTP/1.1 403 Forbidden\r\nContent-Length: 0\r\n\r\n"
Refuse = Callable[[socket.socket], object]


@functools.lru_cache(None)
def has_tls13() -> bool:
    return b"\nmbedtls 2." not in subprocess.check_output([program("novakmsctl"), "--version"])


@pytest.fixture
def tls13() -> None:
    if not has_tls13():
        pytest.skip("mbedTLS 2 has no TLS 1.3")


def versions_in(hello: bytes) -> list[int]:
    """RFC 8446, sections 4.1.2 and 4.2.1."""
    rest = io.BytesIO(hello[4:])

    def number(size: int) -> int:
        return int.from_bytes(rest.read(size), "big")

    legacy_version = number(2)
    rest.read(32)
    for size in 1, 2, 1:  # The session id, the suites and the compression methods.
        rest.read(number(size))
    rest = io.BytesIO(rest.read(number(2)))
    while kind := rest.read(2):
        size = number(2)
        if int.from_bytes(kind, "big") == SUPPORTED_VERSIONS:
            return [number(2) for _ in range(number(1) // 2)]
        rest.read(size)
    return [legacy_version]


class Tap(Proxy):
    """Records the versions of each hello, and relays the connection to the target. If `refuse` is
    given, it handles the connections that offer TLS 1.3 instead."""

    def __init__(self, target: Address, refuse: Refuse | None = None) -> None:
        self.offers: Offers = []
        self.refuse = refuse
        super().__init__(target, None)
        self.url = "https://%s/" % self.address
        self.at = harness.parse_address(self.address)

    def _one(self, conn: socket.socket) -> None:
        with conn, contextlib.suppress(OSError):
            header = conn.recv(5, socket.MSG_WAITALL)
            hello = conn.recv(int.from_bytes(header[3:], "big"), socket.MSG_WAITALL)
            versions = versions_in(hello)
            self.offers.append(versions)
            if self.refuse and TLS13 in versions:
                self.refuse(conn)
                return
            with socket.create_connection(self.target, DEADLINE_S) as far:
                far.sendall(header + hello)
                relay_both_ways(conn, far)


def alert(conn: socket.socket) -> None:
    conn.sendall(ALERT)


def disconnect(_: socket.socket) -> None:
    pass


# --- to a node ---------------------------------------------------------------------------------------

@pytest.mark.parametrize("form, count", [("address", 1), ("url", 2)])
def test_a_node_is_offered_only_the_newest_version(node: Node, form: str, count: int) -> None:
    with Tap(node.rpc) as tap:
        assert_works(node, getattr(tap, form))
    assert tap.offers == [[TLS13 if has_tls13() else TLS12]] * count


@pytest.mark.parametrize("is_carried", [False, True], ids=["direct", "carried"])
def test_a_node_without_tls13_is_offered_tls12(tls13: None, node: Node, is_carried: bool) -> None:
    """The server cannot accept our certificate, but sees it only in a handshake that we accepted."""
    wallet = Wallet()
    with ImpostorServer(wallet.pem(), TLS12) as server, Tap(server.address) as tap:
        with WebServer(tap.at) as web:
            web.is_asked = False
            ctl(node, web.url if is_carried else tap.address, "whoami", wallet=wallet.text)
    assert server.certificates >= 1
    assert tap.offers == BOTH * server.certificates


@pytest.mark.skipif("NOVA_HOST_NODE" not in os.environ, reason="tools/release/build-and-test runs it")
def test_a_node_with_the_distributions_mbedtls_serves(tls13: None, tmp_path: Path) -> None:
    path = os.environ["NOVA_HOST_NODE"]
    is_old = b"\nmbedtls 2." in subprocess.check_output([path, "--version"])
    node = Node(tmp_path, start=False).start(path)
    try:
        with Tap(node.rpc) as tap:
            assert_works(node, tap.address)
    finally:
        node.stop()
    assert tap.offers == (BOTH if is_old else [[TLS13]])


def test_the_second_connection_checks_the_wallet(tls13: None, node: Node) -> None:
    with ImpostorServer(Wallet().pem(), TLS12) as server, Tap(server.address) as tap:
        code, _, err = ctl(node, tap.address, "whoami")
    assert code != 0 and "is refused: " in err, err
    assert (tap.offers, server.certificates) == (BOTH, 0)


def test_a_rejected_server_gets_no_second_connection(tls13: None, node: Node) -> None:
    with ImpostorServer(Wallet().pem()) as server, Tap(server.address) as tap:
        code, _, err = ctl(node, tap.address, "whoami")
    assert code != 0 and "is refused: " in err, err
    assert tap.offers == [[TLS13]]


def test_a_lost_connection_is_no_reason_for_tls12(tls13: None, node: Node) -> None:
    with Tap(node.rpc, disconnect) as tap:
        assert ctl(node, tap.address, "whoami")[0] != 0
    assert tap.offers and [TLS12] not in tap.offers


def test_a_forged_refusal_does_not_expose_the_wallet(tls13: None, node: Node) -> None:
    """TLS 1.2 sends the client's certificate in the clear."""
    wallet = Wallet()
    with ImpostorServer(wallet.pem()) as server, Tap(server.address, alert) as tap:
        ctl(node, tap.address, "whoami", wallet=wallet.text)
    assert (tap.offers[:2], server.certificates) == (BOTH, 0)
    with Tap(node.rpc, alert) as tap:
        code, _, err = ctl(node, tap.address, "whoami")
    assert code != 0 and "the server supports TLS 1.3, but" in err, err


# --- to a reverse proxy ------------------------------------------------------------------------------

@pytest.mark.parametrize("refuse", [None, disconnect], ids=["alert", "disconnect"])
def test_a_reverse_proxy_without_tls13_is_offered_tls12(node: Node, refuse: Refuse | None) -> None:
    with WebServer(node.http, version=TLS12) as web, Tap(web.address, refuse) as tap:
        assert_works(node, tap.url)
    assert tap.offers == (BOTH if has_tls13() else [[TLS12]])
    assert len(web.heads) == 1


def test_a_reverse_proxy_is_not_asked_twice(node: Node) -> None:
    with WebServer(node.http, lambda *_: None) as web, Tap(web.address) as tap:
        assert ctl(node, tap.url, "whoami")[0] != 0
    assert web.heads and tap.offers == [[TLS13 if has_tls13() else TLS12]] * len(web.heads)


# --- with libcurl ------------------------------------------------------------------------------------

# The release's libcurl parses its CA file for each connection. Under ASan, all public roots would take
# much of the time that a connection may need.
ONE_ROOT = "/usr/share/ca-certificates/mozilla/ISRG_Root_X1.crt"


def read_chain(node: Node, url: str, trusted: Path | None = None, **environment: str) -> str:
    """Returns the error of a command that reads the registry through this URL."""
    command = [program("novakmsctl"), "whoami", "--identity", str(node.dir / "app.key"), "--kms-app-id",
               "49", "--registry", "0x" + "11" * 20, "--rpc-url", url]
    if trusted:  # A distribution's libcurl ignores SSL_CERT_FILE.
        script = 'mount --bind "$0" /etc/ssl/certs/ca-certificates.crt && exec "$@"'
        command = ["unshare", "--map-root-user", "--mount", "sh", "-c", script, str(trusted), *command]
    else:
        environment["SSL_CERT_FILE"] = ONE_ROOT
    done = subprocess.run(command, capture_output=True, text=True, timeout=DEADLINE_S, check=False,
                          env=harness.plain_environment(environment))
    if done.stderr.startswith("unshare:"):
        pytest.skip("this machine does not allow it: " + done.stderr)
    assert done.returncode > 0
    return done.stderr


@pytest.fixture(scope="module")
def certificate(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A self-signed certificate for localhost and chain.test. The file `pem` beside it adds the key."""
    home = tmp_path_factory.mktemp("certificate")
    subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=chain",
                    "-addext", "subjectAltName=DNS:chain.test,DNS:localhost", "-keyout", "key",
                    "-out", "crt"], cwd=home, capture_output=True, check=True)
    (home / "pem").write_bytes((home / "key").read_bytes() + (home / "crt").read_bytes())
    return home / "crt"


ROUTES = pytest.mark.parametrize("is_tunneled", [False, True], ids=["direct", "tunneled"])
SERVERS = pytest.mark.parametrize("version, offers", [(None, [[TLS13]]), (TLS12, BOTH)],
                                  ids=["newest", "1.2"])


def repeats(seen: Offers, offers: Offers) -> bool:
    """The command repeats a read that fails. A timeout may end one repetition early."""
    starts = [at for at, offer in enumerate(seen) if offer == offers[0]]
    reads = [seen[at:end] for at, end in zip(starts, [*starts[1:], len(seen)])]
    return (starts[:1] == [0] and offers in reads and sum(read != offers for read in reads) <= 1
            and all(read == offers[:len(read)] for read in reads))


def read_through(node: Node, tap: Tap, is_tunneled: bool, trusted: Path | None = None) -> str:
    with Proxy(tap.at, Proxy.join) as proxy:
        url = "https://chain.test/" if is_tunneled else "https://localhost:%d/" % tap.at[1]
        return read_chain(node, url, trusted, https_proxy="http://" + proxy.address)


@ROUTES
@SERVERS
@pytest.mark.parametrize("response", [FORBIDDEN, b""], ids=["response", "none"])
def test_the_version_that_works_is_kept(node: Node, certificate: Path, version: Version, offers: Offers,
                                        is_tunneled: bool, response: bytes) -> None:
    """The command repeats a read that fails. A lost response is no reason to change the version."""
    pem = certificate.with_name("pem").read_bytes()
    with WebServer(node.http, answer(response), pem, version) as web, Tap(web.address) as tap:
        err = read_through(node, tap, is_tunneled, certificate)
    assert (" 403" in err) == bool(response), err  # The port may contain these digits too.
    later = tap.offers[len(offers):]
    assert web.heads and tap.offers == offers + offers[-1:] * len(later)
    assert len(web.heads) in (len(later), len(later) + 1)  # One connection may time out.


@ROUTES
@SERVERS
def test_an_untrusted_certificate_is_final(node: Node, version: Version, offers: Offers,
                                           is_tunneled: bool) -> None:
    with WebServer(node.http, version=version) as web, Tap(web.address) as tap:
        err = read_through(node, tap, is_tunneled)
    assert "cert" in err, err
    assert repeats(tap.offers, offers) and not web.heads


def test_an_https_proxy_is_offered_one_version(node: Node) -> None:
    with WebServer(node.http, version=TLS12) as web, Tap(web.address) as tap:
        read_chain(node, "https://chain.test/", https_proxy=tap.url)
    assert repeats(tap.offers, BOTH) and not web.heads


@ROUTES
def test_a_server_that_refuses_every_hello_is_given_up(node: Node, is_tunneled: bool) -> None:
    with Tap(node.http) as tap:  # This port has no TLS.
        read_through(node, tap, is_tunneled)
    assert repeats(tap.offers, BOTH)
