# SPDX-License-Identifier: Apache-2.0
"""Makes anvil produce blocks at a steady interval, for the devnet and the integration tests. anvil's own
timer cannot resume with an interval below a second. As on Base, timestamps are whole seconds, so
several blocks may share a timestamp.

As a program, it takes anvil's URL and the interval in milliseconds."""
from __future__ import annotations

import http.client
import os
import sys
import threading
import time
import urllib.parse

BLOCK_MS = int(os.environ.get("NOVA_BLOCK_MS", "200"))
# Otherwise anvil writes the state of each older block to disk, which is a megabyte per second.
ANVIL_OPTIONS = ("--prune-history", "500")
MINE = b'{"jsonrpc":"2.0","id":1,"method":"evm_mine","params":[]}'


def produce(url: str, block_ms: int, stop: threading.Event) -> None:
    """Mines until `stop` is set. After a delay, it does not make up for the blocks that it missed."""
    anvil = http.client.HTTPConnection(urllib.parse.urlsplit(url).netloc)
    due_at = time.monotonic()
    while not stop.is_set():
        try:
            anvil.request("POST", "/", MINE, {"Content-Type": "application/json"})
            anvil.getresponse().read()
        except (OSError, http.client.HTTPException):
            anvil.close()  # The next request connects again.
        due_at = max(due_at + block_ms / 1000, time.monotonic())
        stop.wait(due_at - time.monotonic())
    anvil.close()


if __name__ == "__main__":
    produce(sys.argv[1], int(sys.argv[2]), threading.Event())
