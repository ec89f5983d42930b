# SPDX-License-Identifier: Apache-2.0
"""An RPC server that fails the calls of one contract function, and forwards all others."""
import contextlib
import http.server
import json
import threading
from collections.abc import Iterator

from chain import calldata, post

NO_STATE: dict[str, object] = {"error": {"code": -32000, "message": "missing trie node"}}


@contextlib.contextmanager
def failing_server(url: str, function: str, failure: dict[str, object]) -> Iterator[str]:
    """Yields the URL of a server that responds to the function with these fields."""
    class Handler(http.server.BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            text = self.rfile.read(int(self.headers["Content-Length"]))
            request = json.loads(text)
            fails = calldata(function).removeprefix("0x").encode() in text
            body = json.dumps({"jsonrpc": "2.0", "id": request["id"], **failure} if fails
                              else post(url, request)).encode()
            self.send_response(200)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        try:
            yield "http://127.0.0.1:%d" % server.server_port
        finally:
            server.shutdown()
