# SPDX-License-Identifier: Apache-2.0
"""One port for all: a connection of the plain port becomes one of the TLS port."""
import socket
import ssl
from typing import cast

import harness

REQUEST = (b"GET /novakms HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: novakms\r\n"
           b"X-Forwarded-For: 192.0.2.7\r\n\r\n")


class Upgrading:
    """A TLS context that asks for the upgrade first, as a client behind a proxy does."""

    def __init__(self, context: ssl.SSLContext) -> None:
        self.context = context

    def wrap_socket(self, sock: socket.socket) -> ssl.SSLSocket:
        sock.sendall(REQUEST)
        head = b""
        while not head.endswith(b"\r\n\r\n"):
            part = sock.recv(1)
            assert part, head
            head += part
        assert head.startswith(b"HTTP/1.1 101 "), head
        return self.context.wrap_socket(sock)


def upgrade(node: harness.Node, wallet: harness.Wallet) -> harness.Conn:
    context = cast(ssl.SSLContext, Upgrading(harness.tls_context(wallet.pem())))
    return harness.Conn(node.http, context=context)


def test_a_wallet_is_the_same_on_both_ports(node: harness.Node) -> None:
    wallet, direct = node.new_app()
    with direct, upgrade(node, wallet) as conn:
        assert conn.call("WhoAmI") == direct.call("WhoAmI")
        assert conn.call("Derive", path=b"p") == direct.call("Derive", path=b"p")
        conn.call("Put", key=b"k", value=b"v" * 100000)
        assert direct.call("Get", key=b"k").value == b"v" * 100000
        assert conn.tls.selected_alpn_protocol() == harness.ALPN


def test_authenticated_clients_have_no_address_limit(node: harness.Node) -> None:
    """Many enclaves share one host's address."""
    wallet, direct = node.new_app()
    with direct:
        conns = [upgrade(node, wallet) for _ in range(200)]
        for conn in conns:
            conn.call("Derive", path=b"p")
        for conn in conns:
            conn.close()


def test_health_while_handshakes_hang(node: harness.Node) -> None:
    """More than the pool takes at once, none of which ends."""
    socks: list[socket.socket] = []
    try:
        for _ in range(300):
            socks.append(socket.create_connection(node.rpc, timeout=harness.DEADLINE_S))
            socks[-1].sendall(b"\x16\x03\x01")
        assert node.get("/health")[0] == 200
    finally:
        for sock in socks:
            sock.close()
