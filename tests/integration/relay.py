# SPDX-License-Identifier: Apache-2.0
"""Passes TCP connections on to a server, unchanged."""
import contextlib
import socket
import socketserver
import threading
import urllib.parse
from collections.abc import Callable, Iterator


def pass_on(source: socket.socket, sink: socket.socket) -> None:
    with contextlib.suppress(OSError):
        while data := source.recv(1 << 16):
            sink.sendall(data)
    with contextlib.suppress(OSError):  # After a reset too, or the sink's peer would wait for ever.
        sink.shutdown(socket.SHUT_WR)


def relay_both_ways(near: socket.socket, far: socket.socket) -> None:
    """Returns once neither socket is in use. A thread that outlived them could read from the next
    connection that gets the descriptor."""
    back = threading.Thread(target=pass_on, args=(far, near), daemon=True)
    back.start()
    pass_on(near, far)
    back.join()


@contextlib.contextmanager
def relay(route: Callable[[], str | None], at: tuple[str, int] = ("127.0.0.1", 0)) -> Iterator[str]:
    """Gives its address. Each connection goes to the URL that `route` returns, or is closed."""
    class Handler(socketserver.BaseRequestHandler):
        def handle(self) -> None:
            if (url := route()) is not None:
                parts = urllib.parse.urlsplit(url)
                with socket.create_connection((parts.hostname, parts.port or 443)) as far:
                    relay_both_ways(self.request, far)

    class Server(socketserver.ThreadingTCPServer):
        allow_reuse_address = daemon_threads = True

    with Server(at, Handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        try:
            yield "%s:%d" % server.socket.getsockname()
        finally:
            server.shutdown()
