# SPDX-License-Identifier: Apache-2.0
"""An RPC server whose finalized block the test chooses, so that no test races with the chain."""
import contextlib
import http.server
import threading
import urllib.request
from collections.abc import Iterator

from harness import DEADLINE_S


@contextlib.contextmanager
def finalized_at(rpc_url: str, block: str) -> Iterator[str]:
    """Yields the URL of a relay to rpc_url. `block` is a tag, or a number in hex."""
    class Relay(http.server.BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            body = self.rfile.read(int(self.headers["Content-Length"]))
            request = urllib.request.Request(rpc_url, body.replace(b"finalized", block.encode()),
                                             {"Content-Type": "application/json"})
            with opener.open(request, timeout=DEADLINE_S) as response:
                body = response.read()
            self.send_response_only(200)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Relay) as server:
        threading.Thread(target=server.serve_forever, args=(0.05,)).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()
