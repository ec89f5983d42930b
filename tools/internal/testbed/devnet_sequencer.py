# SPDX-License-Identifier: Apache-2.0
"""Makes anvil produce blocks at a steady interval, for the devnet and the integration tests. anvil's own
timer cannot resume with an interval below a second. As on Base, timestamps are whole seconds, so
several blocks may share a timestamp.

As a program, it takes anvil's URL, the interval in milliseconds, and the speed of catching up."""
from __future__ import annotations

import http.client
import json
import os
import sys
import threading
import time
import urllib.parse
from typing import Any

BLOCK_MS = int(os.environ.get("NOVA_BLOCK_MS", "200"))
CATCH_UP_SPEED = 10
# Otherwise anvil writes the state of each older block to disk, which is a megabyte per second.
ANVIL_OPTIONS = ("--prune-history", "500")


def call(anvil: http.client.HTTPConnection, method: str, *params: Any) -> Any:
    """Returns the result, or None after any failure."""
    body = json.dumps({"jsonrpc": "2.0", "id": 1, "method": method, "params": params})
    try:
        anvil.request("POST", "/", body.encode(), {"Content-Type": "application/json"})
        return json.loads(anvil.getresponse().read()).get("result")
    except (OSError, ValueError, http.client.HTTPException):
        anvil.close()  # The next request connects again.
        return None


def catch_up(anvil: http.client.HTTPConnection, block_ms: int, stop: threading.Event,
             speed: float) -> None:
    """An OP-stack chain skips no time. After a halt it produces the missed blocks, with their old
    timestamps, `speed` times as fast as usual. A busy machine makes fewer blocks in the same time."""
    halted_unix_s = int(call(anvil, "eth_getBlockByNumber", "latest", False)["timestamp"], 16)
    began_at = time.monotonic()
    while not stop.wait(block_ms / 1000 / speed):
        unix_s = halted_unix_s + speed * (time.monotonic() - began_at)
        if unix_s >= time.time():
            break
        call(anvil, "evm_mine", int(unix_s))
    call(anvil, "evm_setTime", int(time.time()))  # Each explicit timestamp has set anvil's clock back.


def produce(url: str, block_ms: int, stop: threading.Event, catch_up_speed: float = 0) -> None:
    """Mines until `stop` is set. Without a speed, the first block has the current time."""
    anvil = http.client.HTTPConnection(urllib.parse.urlsplit(url).netloc)
    if catch_up_speed:
        catch_up(anvil, block_ms, stop, catch_up_speed)
    due_at = time.monotonic()
    while not stop.is_set():
        call(anvil, "evm_mine")
        due_at = max(due_at + block_ms / 1000, time.monotonic())
        stop.wait(due_at - time.monotonic())
    anvil.close()


if __name__ == "__main__":
    produce(sys.argv[1], int(sys.argv[2]), threading.Event(), float(sys.argv[3]))
