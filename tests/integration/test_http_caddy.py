# SPDX-License-Identifier: Apache-2.0
"""The plain port behind a real Caddy, which shares its connections to the node among its clients."""
from __future__ import annotations

import contextlib
import http.client
import json
import select
import socket
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

import chain
import harness
from test_proxy import Proxy

OWN = harness.ROOT / ".cache/bin/caddy"  # Where tools/setup has put it, if it did.
PLACE = b"GET /health/live HTTP/1.1\r\nHost: x\r\n\r\n"


@contextlib.contextmanager
def caddy_before(upstream: str, folder: Path) -> Iterator[tuple[str, int]]:
    """Its address. All as it is by default, but that HTTP/2 needs no TLS here."""
    address = ("127.0.0.1", chain.free_port())
    handler = {"handler": "reverse_proxy", "upstreams": [{"dial": upstream}]}
    server = {"listen": ["%s:%d" % address], "protocols": ["h1", "h2c"],
              "routes": [{"handle": [handler]}]}
    config = {"admin": {"disabled": True, "config": {"persist": False}},
              "storage": {"module": "file_system", "root": str(folder)},
              "apps": {"http": {"servers": {"front": server}}}}
    (folder / "caddy.json").write_text(json.dumps(config))
    with open(folder / "log", "wb") as log:
        process = subprocess.Popen([str(OWN) if OWN.exists() else "caddy", "run", "--config",
                                    str(folder / "caddy.json")], stdout=log, stderr=log)

    def listens() -> bool:
        assert process.poll() is None, (folder / "log").read_text()
        with socket.socket() as sock:
            return sock.connect_ex(address) == 0
    try:
        harness.eventually("Caddy listens", listens)
        yield address
    finally:
        process.kill()
        process.wait()


@pytest.fixture(scope="module")
def caddy(node: harness.Node, tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple[str, int]]:
    with caddy_before("%s:%d" % node.http, tmp_path_factory.mktemp("caddy")) as address:
        yield address


def ask(address: tuple[str, int], path: str, method: str = "GET", body: bytes | None = None,
        headers: dict[str, str] | None = None) -> tuple[int, bytes]:
    conn = http.client.HTTPConnection(*address, timeout=harness.DEADLINE_S)
    try:
        conn.request(method, path, body, headers or {})
        answer = conn.getresponse()
        return answer.status, answer.read()
    finally:
        conn.close()


@pytest.mark.parametrize("method,path,headers,want", [
    ("GET", "/health", {}, 413), ("POST", "/status", {}, 405), ("PUT", "/none", {}, 404),
    ("GET", "/novakms", {"Connection": "Upgrade", "Upgrade": "novakms"}, 404),
    ("GET", "/health", {"Connection": "Upgrade", "Upgrade": "h2c"}, 413),
    ("POST", "/none", {"Expect": "100-continue"}, 404), ("POST", "/none", {"Expect": "tea"}, 417)])
def test_responses_are_never_mixed_up(caddy: tuple[str, int], method: str, path: str,
                                      headers: dict[str, str], want: int) -> None:
    """One client hides a request in a body. The next ones come over the same connection to the node,
    if there still is one, and must not get its answer."""
    for _ in range(3):
        status, _ = ask(caddy, path, method, PLACE * 20, headers)
        assert status == want
        for _ in range(3):
            assert ask(caddy, "/health") == (200, b'{"status":"healthy"}\n')


def test_a_body_without_length(caddy: tuple[str, int]) -> None:
    """What comes over HTTP/2 like this reaches the node in chunks."""
    done = subprocess.run(
        ["curl", "-sS", "--http2-prior-knowledge", "-T", "-", "http://%s:%d/status" % caddy],
        input=b"z" * 300000, capture_output=True, timeout=harness.DEADLINE_S, check=True)
    assert b"method is not allowed" in done.stdout
    assert ask(caddy, "/health")[0] == 200


def test_a_kept_connection(node: harness.Node, tmp_path: Path) -> None:
    """The node ends none that it has answered well on: Caddy's next request would be lost.
    Caddy may open a spare connection, or close one, so their exact number proves nothing."""
    ended_by = []

    def relay(proxy: Proxy, near: socket.socket) -> None:
        with socket.create_connection(node.http) as far:
            far.sendall(proxy.heads[-1])
            while True:
                source = select.select([far, near], [], [])[0][0]
                data = b""
                with contextlib.suppress(ConnectionResetError):
                    data = source.recv(1 << 16)
                if not data:
                    ended_by.append("node" if source is far else "Caddy")
                    return
                (near if source is far else far).sendall(data)

    with Proxy(node.http, relay) as proxy, caddy_before(proxy.address, tmp_path) as caddy:
        for _ in range(50):
            assert ask(caddy, "/health")[0] == 200
        assert "node" not in ended_by and len(proxy.heads) < 10


def test_a_body_that_is_too_large(caddy: tuple[str, int]) -> None:
    """Its sender is told so, and not that the gateway is bad."""
    for _ in range(3):
        status, text = ask(caddy, "/kms/derive", "POST", b"z" * 5000000)
        assert (status, text) == (413, b"Failed to buffer the request body: length limit exceeded")
