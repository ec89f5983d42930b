# SPDX-License-Identifier: Apache-2.0
"""A node behind a web server that ends TLS. It carries the node's TLS, and is trusted with nothing: what
it can do to a client and a node, and what it cannot."""
import contextlib
import re
import socket
import ssl
import subprocess
from typing import Any, Callable, Optional

import pytest

import harness
from harness import DEADLINE_S, ImpostorServer, Wallet, program
from test_proxy import Proxy
from web_server import SWITCHED, Change, WebServer, chain_pem

Serve = Callable[[WebServer, ssl.SSLSocket], None]
Edit = Callable[[bytes], bytes]
Version = Optional[ssl.TLSVersion]

TLS12 = ssl.TLSVersion.TLSv1_2
VERSIONS = pytest.mark.parametrize("version", [TLS12, None], ids=["1.2", "newest"])


def ctl(node: harness.Node, url: str, *words: str, wallet: Optional[str] = None, timeout: str = "10s",
        **environment: str) -> tuple[int, str, str]:
    """Exit code, standard output, standard error."""
    command = [program("novakmsctl"), "--server", url, "--server-wallet", wallet or node.wallet,
               "--identity", str(node.dir / "app.key"), "--chain-id", str(harness.CHAIN_ID),
               "--timeout", timeout, *words]
    done = subprocess.run(command, capture_output=True, text=True, timeout=DEADLINE_S, check=False,
                          stdin=subprocess.DEVNULL, env=harness.plain_environment(environment))
    return done.returncode, done.stdout, done.stderr


def assert_works(node: harness.Node, url: str, **options: str) -> None:
    code, out, err = ctl(node, url, "whoami", **options)
    assert (code, err) == (0, ""), err
    assert "1001" in out


def assert_sentence(err: str, text: str = "") -> None:
    assert re.fullmatch(r"novakmsctl: [^\n]+\n", err), err
    assert text in err


# --- the way -----------------------------------------------------------------------------------------

@VERSIONS
@pytest.mark.parametrize("kind", ["rsa", "ec"])
def test_any_reverse_proxy_carries_the_tunnel(node: harness.Node, kind: str, version: Version) -> None:
    with WebServer(node.http, pem=chain_pem(kind), version=version) as web:
        assert_works(node, web.url)
    assert web.heads == [("GET /novakms HTTP/1.1\r\nHost: %s:%d\r\nConnection: Upgrade\r\n"
                          "Upgrade: novakms\r\n\r\n" % web.address).encode()]
    # The probe's connection carries the tunnel. test_tls_versions.py counts those of TLS 1.2.
    assert web.connections == 1 or version == TLS12


def test_only_the_connect_proxy_knows_the_name(node: harness.Node) -> None:
    with WebServer(node.http) as web, Proxy(web.address, Proxy.join) as proxy:
        assert_works(node, "https://384.example.test/", https_proxy="http://" + proxy.address)
    assert len(proxy.heads) == 1
    assert proxy.heads[0].startswith(b"CONNECT 384.example.test:443 HTTP/1.1\r\n")
    assert web.names == ["384.example.test"]
    assert b"\r\nHost: 384.example.test\r\n" in web.heads[0]


def test_a_node_behind_a_url_is_asked_itself(node: harness.Node) -> None:
    assert_works(node, "https://%s:%d/" % node.rpc)
    with Proxy(node.rpc, Proxy.join) as proxy:
        assert_works(node, "https://385.example.test", https_proxy="http://" + proxy.address)
    assert len(proxy.heads) == 2


# --- what is no way ----------------------------------------------------------------------------------

def answer(data: bytes) -> Serve:
    return lambda _, tls: tls.sendall(data)


@pytest.mark.parametrize("serve, text", [
    (answer(b"HTTP/1.1 502 Bad Gateway\r\n\r\n"), "the server answers 502: it cannot reach the node"),
    (answer(b"HTTP/1.1 404 Not Found\r\n\r\n"), "the server answers 404: there is no node"),
    (answer(b"HTTP/1.1 200 OK\r\n\r\n<html>"), "the server answers 200 with a page"),
    (answer(b"HTTP/1.1 301 X\r\nLocation: https://127.0.0.1/\r\n\r\n"), "301: a redirect"),
    (answer(b""), "the server closed the connection without responding"),
    (answer(SWITCHED + b"\x16\x03\x03"), "the server sent something before the node could"),
    (answer(b"\x16\x03\x03" + SWITCHED), "the server does not answer in HTTP"),
    (lambda _, tls: tls.recv(1), " ms: it is down, or a firewall blocks it"),
], ids=["bad_gateway", "old_node", "page", "redirect", "hangs_up", "smuggles_after", "smuggles_before",
        "hangs"])
def test_a_failure_prints_one_error(node: harness.Node, serve: Serve, text: str) -> None:
    with WebServer(node.http, serve) as web:
        code, _, err = ctl(node, web.url, "whoami", timeout="500ms" if "firewall" in text else "10s")
    assert code == 5
    assert_sentence(err, text)
    assert set(web.sent.values()) == {b""}


# --- reading -----------------------------------------------------------------------------------------

def test_the_proxy_sees_identities_but_no_data(node: harness.Node) -> None:
    secret = "open-sesame-%s" % Wallet().text
    with WebServer(node.http) as web:
        code, _, err = ctl(node, web.url, "put", "k", secret)
        assert code == 0, err
        code, out, err = ctl(node, web.url, "get", "k")
        assert code == 0 and secret in out, err
    for said in web.sent.values():
        assert len(said) > 500
        assert secret.encode() not in said and b"KmsService" not in said


# --- replaying, swapping, changing -------------------------------------------------------------------

def test_a_replayed_call_is_rejected(node: harness.Node) -> None:
    with WebServer(node.http) as web:
        assert ctl(node, web.url, "put", "replayed", "old")[0] == 0
        recorded = web.sent["client"]
        assert ctl(node, web.url, "put", "replayed", "new")[0] == 0
        with socket.create_connection(node.rpc, timeout=DEADLINE_S) as far:
            far.sendall(recorded)
            with contextlib.suppress(OSError):
                while far.recv(1 << 16):
                    pass  # Until the node has enough of it.
        assert ctl(node, web.url, "get", "replayed")[1].strip() == "new"


def test_a_replayed_response_is_rejected(node: harness.Node) -> None:
    with WebServer(node.http) as web:
        assert ctl(node, web.url, "get", "k")[0] in (0, 3)
        recorded = web.sent["node"]

    def replay(_: WebServer, tls: ssl.SSLSocket) -> None:
        tls.sendall(SWITCHED)
        tls.recv(1 << 16)
        tls.sendall(recorded)
        tls.recv(1 << 16)

    with WebServer(node.http, replay) as web:
        code, out, err = ctl(node, web.url, "get", "k")
    assert (code, out) == (5, "")
    assert_sentence(err)


def after_handshake(who: str, what: Edit) -> Serve:
    """Does `what` to each record of that side which is not part of the inner handshake."""
    def change(side: str, data: bytes) -> bytes:
        is_open = side == who and data[0] == 0x17
        return what(data) if is_open else data
    return lambda web, tls: web.join(tls, change)


@pytest.mark.parametrize("who", ["client", "node"])
@pytest.mark.parametrize("what", [
    lambda data: data[:-1] + bytes([data[-1] ^ 1]),
    lambda data: data + data,
    lambda data: data[:5] + data[5:][::-1],
], ids=["changed", "twice", "swapped"])
def test_tampering_is_detected(node: harness.Node, who: str, what: Edit) -> None:
    with WebServer(node.http, after_handshake(who, what)) as web:
        code, out, err = ctl(node, web.url, "derive", "p")
        good = ctl(node, "%s:%d" % node.rpc, "derive", "p")[1]
    assert good
    if code == 0:
        assert out == good  # What came twice was found after the answer.
    else:
        assert out == ""
        assert_sentence(err)


# --- posing ------------------------------------------------------------------------------------------

@VERSIONS
def test_joined_to_another_node(node: harness.Node, version: Version) -> None:
    """The wallet is checked before the client shows who it is."""
    with ImpostorServer(Wallet().pem(), version) as other:
        with WebServer(other.address) as web:
            web.is_asked = False
            code, _, err = ctl(node, web.url, "derive", "p")
        assert code == 4
        assert_sentence(err, "is refused: ")
        assert other.connections >= 1
        assert (other.certificates, other.received) == (0, b"")


@VERSIONS
def test_a_proxy_that_poses_as_a_node(node: harness.Node, version: Version) -> None:
    """A certificate with a wallet in it is held to that wallet, and nothing is asked of it before."""
    with ImpostorServer(Wallet().pem(), version) as other:
        other.context.set_alpn_protocols(["http/1.1", harness.ALPN])
        code, _, err = ctl(node, "https://%s:%d/" % other.address, "derive", "p")
        assert code == 4
        assert_sentence(err, "is refused: ")
        assert (other.certificates, other.received) == (0, b"")


@pytest.mark.parametrize("changes, text", [
    ({"chain_id": 1}, "did not sign this TLS key"),
    ({"not_before": 1, "not_after": 3600}, "expired at 1970-01-01 01:00:00Z"),
    ({"value": b"\xff" * 50}, "wallet binding"),
], ids=["other_chain", "expired", "noise"])
def test_a_fault_in_a_nodes_certificate_is_the_error(node: harness.Node, changes: dict[str, Any],
                                                     text: str) -> None:
    wallet = Wallet()
    with ImpostorServer(wallet.pem(**changes)) as other:
        other.context.set_alpn_protocols(["http/1.1", harness.ALPN])
        code, _, err = ctl(node, "https://%s:%d/" % other.address, "whoami", wallet=wallet.text)
    assert code == 4
    assert_sentence(err, "is refused: ")
    assert text in err
    assert other.received == b""


# --- cutting and delaying ----------------------------------------------------------------------------

def cut_after(byte_count: int, times: int = 1) -> Serve:
    """Ends so many connections after the node's first bytes; later ones stay."""
    def cutter(tls: ssl.SSLSocket) -> Change:
        left = [byte_count]

        def change(who: str, data: bytes) -> Optional[bytes]:
            if who == "client" or left[0] > len(data):
                left[0] -= len(data) if who == "node" else 0
                return data
            tls.sendall(data[:left[0]])
            return None
        return change

    def serve(web: WebServer, tls: ssl.SSLSocket) -> None:
        if len(web.heads) <= times:
            web.join(tls, cutter(tls))
        else:
            web.join(tls)
    return serve


def test_a_cut_anywhere_costs_a_connection_and_no_call(node: harness.Node) -> None:
    """As when a proxy loads its configuration again. What may be repeated is, at once."""
    sizes: list[int] = []

    def measure(who: str, data: bytes) -> bytes:
        if who == "node" and len(data) > 50:  # Not a goodbye.
            sizes.append(len(data))
        return data

    with WebServer(node.http, lambda web, tls: web.join(tls, measure)) as web:
        assert_works(node, web.url)
    whole = sum(sizes)
    in_answer = whole - sizes[-1] // 2
    for count in [*range(1, whole - sizes[-1], whole // 6), in_answer]:
        with WebServer(node.http, cut_after(count)) as web:
            assert_works(node, web.url)
            assert web.connections == 2
    with WebServer(node.http, cut_after(in_answer)) as web:
        code, _, err = ctl(node, web.url, "put", "k", "v")
        if code != 0:
            assert_sentence(err, "may have been")


def test_repeated_disconnects_print_one_error(node: harness.Node) -> None:
    with WebServer(node.http, cut_after(100, times=100)) as web:
        code, out, err = ctl(node, web.url, "whoami")
    assert (code, out) == (5, "")
    assert_sentence(err, "cannot connect to ")
