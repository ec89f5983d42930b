# SPDX-License-Identifier: Apache-2.0
"""Stand-ins for the relays and the proxy that tools/host/application installs."""
from __future__ import annotations

import contextlib
import pathlib
import re
import socket
import threading
from collections.abc import Callable, Iterator

CHUNK_BYTES = 16384
Address = pathlib.Path | tuple[str, int]


def connect(address: Address) -> socket.socket:
    if isinstance(address, tuple):
        return socket.create_connection(address)
    with socket.socket(socket.AF_UNIX) as sock:
        sock.connect(str(address))
        return sock.dup()


def copy(source: socket.socket, sink: socket.socket) -> None:
    with contextlib.suppress(OSError):
        while chunk := source.recv(CHUNK_BYTES):
            sink.sendall(chunk)
    with contextlib.suppress(OSError):
        sink.shutdown(socket.SHUT_WR)


def forward(address: Address, client: socket.socket, greeting: bytes = b"") -> None:
    with connect(address) as server:
        client.sendall(greeting)
        back = threading.Thread(target=copy, args=(server, client), daemon=True)
        back.start()
        copy(client, server)
        back.join()


def tunnel(client: socket.socket) -> None:
    """Like the hosts' Squid, it serves only CONNECT, to port 443 or from 1024. It does not restrict
    addresses, because a devnet's servers are on loopback."""
    head = b""
    while not head.endswith(b"\r\n\r\n") and len(head) < CHUNK_BYTES and (byte := client.recv(1)):
        head += byte
    found = re.match(rb"CONNECT ([\w.-]+):(\d{1,5}) ", head)
    if not found or not (int(found[2]) == 443 or 1024 <= int(found[2]) < 65536):
        client.sendall(b"HTTP/1.1 403 Forbidden\r\n\r\n")
        return
    try:
        forward((found[1].decode(), int(found[2])), client, b"HTTP/1.1 200 OK\r\n\r\n")
    except OSError:
        client.sendall(b"HTTP/1.1 503 Service Unavailable\r\n\r\n")


@contextlib.contextmanager
def serving(address: Address, serve: Callable[[socket.socket], None]) -> Iterator[socket.socket]:
    """Calls serve on a thread for each connection. Yields the listener."""
    def run(client: socket.socket) -> None:
        with client, contextlib.suppress(OSError):
            serve(client)

    def accept() -> None:
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=run, args=(listener.accept()[0],), daemon=True).start()

    with (socket.create_server(address) if isinstance(address, tuple)
          else socket.create_server(str(address), family=socket.AF_UNIX)) as listener:
        threading.Thread(target=accept, daemon=True).start()
        try:
            yield listener
        finally:
            listener.shutdown(socket.SHUT_RDWR)
