# SPDX-License-Identifier: Apache-2.0
"""Runs tests/vectors/transport-failures.json: a mock agent that sends HTTP/2 frames as a case says."""
import contextlib
import json
import socket
import socketserver
import struct
import threading
from pathlib import Path
from typing import Any

import hpack

import h2_client as h2
import harness
from sdk_drivers import Driver

TABLE = json.loads((harness.ROOT / "tests/vectors/transport-failures.json").read_text())
ERROR_CODES = {"NO_ERROR": 0, "PROTOCOL_ERROR": 1, "INTERNAL_ERROR": 2, "FLOW_CONTROL_ERROR": 3,
               "REFUSED_STREAM": 7, "CANCEL": 8, "ENHANCE_YOUR_CALM": 11, "INADEQUATE_SECURITY": 12}
STATUS_CODES = {"OK": 0, "UNKNOWN": 2, "RESOURCE_EXHAUSTED": 8, "UNAVAILABLE": 14}
# The GOAWAY makes the client use a new connection for the next case.
RECOVERY = {"frames": [{"goaway": "NO_ERROR", "covers_call": True, "text": ""}, {"headers": {}},
                       {"data": "0000000000"}, {"trailers": {"grpc-status": "0"}}]}


def encode(frame: Any, stream: int, encoder: Any) -> bytes:
    if "settings" in frame:
        return h2.frame(h2.SETTINGS)
    if "data" in frame:
        return h2.frame(h2.DATA, 0, stream, bytes.fromhex(frame["data"]))
    if "reset" in frame:
        return h2.number(h2.RST_STREAM, stream, ERROR_CODES[frame["reset"]])
    if "goaway" in frame:
        last = stream if frame["covers_call"] else max(stream - 2, 0)
        payload = struct.pack(">II", last, ERROR_CODES[frame["goaway"]]) + frame["text"].encode()
        return h2.frame(h2.GOAWAY, 0, 0, payload)
    fields = frame.get("trailers") or {":status": "200", "content-type": "application/grpc",
                                       **frame["headers"]}
    end = h2.END_STREAM if "trailers" in frame or frame.get("end") else 0
    return h2.frame(h2.HEADERS, h2.END_HEADERS | end, stream, encoder.encode(list(fields.items())))


class MockAgent(socketserver.ThreadingUnixStreamServer):
    daemon_threads = True

    def __init__(self, path: Path) -> None:
        super().__init__(str(path), socketserver.BaseRequestHandler)
        self.case: Any = RECOVERY
        self.request_count = 0
        threading.Thread(target=self.serve_forever, args=[0.01]).start()

    def __exit__(self, *_: object) -> None:
        self.shutdown()
        self.server_close()

    def finish_request(self, request: Any, client_address: object) -> None:
        with contextlib.suppress(OSError):  # Clients close connections at any time.
            self.serve(request)

    def serve(self, connection: socket.socket) -> None:
        encoder = hpack.Encoder()

        def play(case: Any, stream: int) -> bool:
            connection.sendall(b"".join(encode(frame, stream, encoder) for frame in case["frames"]))
            return not case.get("close")

        if (case := self.case).get("on_accept"):
            play(case, 0)
            return
        connection.sendall(h2.frame(h2.SETTINGS))
        with connection.makefile("rb") as reader:
            reader.read(len(h2.PREFACE))
            while len(head := reader.read(9)) == 9:
                length_and_kind, flags, stream = struct.unpack(">IBI", head)
                kind, payload = length_and_kind & 0xff, reader.read(length_and_kind >> 8)
                if kind in (h2.SETTINGS, h2.PING) and not flags & h2.ACK:
                    connection.sendall(h2.frame(kind, h2.ACK, 0, payload if kind == h2.PING else b""))
                elif kind == h2.DATA and flags & h2.END_STREAM:
                    self.request_count += 1
                    if not play(self.case, stream):
                        return


def run(sdk: Driver, mock: MockAgent) -> list[str]:
    """Runs every case as a read and as a write. Returns a line for each wrong result."""
    wrong = []
    for case in TABLE["cases"]:
        for kind, method in ("read", "Get"), ("write", "Put"):
            mock.case, mock.request_count = case, 0
            result = sdk.call(method)
            flags = "".join(name for name in ("retryable", "maybeExecuted") if result.get(name))
            allowed = [(STATUS_CODES[code], flag)
                       for code, flag in (TABLE["outcomes"][name][kind] for name in case["outcomes"])]
            where = "%s, %s: " % (case["name"], kind)
            if ((result.get("code", 0), flags) not in allowed
                    or case.get("says", "") not in result.get("message", "")):
                wrong.append(where + "%s %s %s" % (result.get("code", 0), flags, result.get("message")))
            may_repeat = kind == "read" and "unknown" in case["outcomes"]
            counts = range(1, 5) if may_repeat else [1]
            if "not executed" not in case["outcomes"] and mock.request_count not in counts:
                wrong.append(where + "the request arrived %d times" % mock.request_count)
            mock.case = RECOVERY
            if "response" not in (result := sdk.call("Get")):
                wrong.append(where + "the next call failed: " + result["message"])
    return wrong
