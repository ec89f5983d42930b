# SPDX-License-Identifier: Apache-2.0
"""A JSON-RPC server in front of a local chain, whose responses a test edits."""
from __future__ import annotations

import contextlib
import http.server
import json
import threading
from collections.abc import Callable, Iterator
from typing import Any

from chain import post

Json = dict[str, Any]
Rule = Callable[[Json, Json], "int | None"]  # Edits a call's response, or returns an HTTP status.


class Provider(http.server.ThreadingHTTPServer):
    def __init__(self, upstream: str) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.upstream, self.url = upstream, f"http://127.0.0.1:{self.server_port}/v2/FIRST"
        self.rule: Rule = lambda call, response: None
        self.paths: set[str] = set()

    def handle_error(self, *_: object) -> None:
        """A client may have given up."""


class Handler(http.server.BaseHTTPRequestHandler):
    server: Provider

    def do_POST(self) -> None:
        self.server.paths.add(self.path)
        request = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        calls = request if isinstance(request, list) else [request]
        responses = [post(self.server.upstream, call) for call in calls]
        self.send_response(max(self.server.rule(*pair) or 200 for pair in zip(calls, responses)))
        self.end_headers()
        self.wfile.write(json.dumps(responses if calls is request else responses[0]).encode())

    def log_message(self, *_: object) -> None:
        pass


@contextlib.contextmanager
def provide(upstream: str) -> Iterator[Provider]:
    with Provider(upstream) as server:
        threading.Thread(target=server.serve_forever, args=(0.02,)).start()
        try:
            yield server
        finally:
            server.shutdown()
