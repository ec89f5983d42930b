# SPDX-License-Identifier: Apache-2.0
"""What an SDK that uses frames reports when they fail. The outcomes are those of sdk_transport.py."""
import signal
import socket
import struct
from pathlib import Path
from typing import Any

from harness import CANCELLED, DEADLINE_EXCEEDED, DEADLINE_S
from sdk_drivers import Driver
from sdk_transport import STATUS_CODES, TABLE

RESPONSE, PING, GOAWAY = 2, 4, 5  # The kinds of a FrameHeader.


def frame(kind: int, fields: str, payload: bytes = b"") -> bytes:
    header = bytes([kind << 3 | 2, len(bytes.fromhex(fields))]) + bytes.fromhex(fields)
    return struct.pack(">IH", 2 + len(header) + len(payload), len(header)) + header + payload


OK = frame(RESPONSE, "0801")
# What the agent sends after call 1, before it closes the connection.
CASES = [("a response", OK, "success"),
         ("a goaway precedes the response", frame(GOAWAY, "0801") + OK, "success"),
         ("a goaway follows the response", OK + frame(GOAWAY, "0801"), "success"),
         ("a goaway excludes the call", frame(GOAWAY, ""), "not executed"),
         ("no response follows a goaway", frame(GOAWAY, "0801 1008"), "unknown"),
         ("nothing", b"", "unknown"),
         ("half a response", OK[:-1], "unknown"),
         ("the response to another call", frame(RESPONSE, "0802"), "unknown"),
         ("a frame that is too large", b"\x7f" + OK[1:], "unknown"),
         ("a header beyond its frame", OK[:4] + b"\x01" + OK[5:], "unknown"),
         ("a header that is not protobuf", frame(RESPONSE, "ff"), "unknown"),
         ("a message that is not protobuf", frame(RESPONSE, "0801", b"\xff"), "unknown"),
         ("an error with a message", frame(RESPONSE, "0801 100e", b"x"), "unknown"),
         ("the agent's error", frame(RESPONSE, "0801 1008"), "over a limit"),
         ("an unknown status", frame(RESPONSE, "0801 1063"), "unknown status")]


def verdict(result: Any) -> tuple[int, str]:
    return result.get("code", 0), "".join(n for n in ("retryable", "maybeExecuted") if result.get(n))


def run(sdk: Driver, path: Path) -> None:
    def accept(method: str, **options: Any) -> socket.socket:
        sdk.begin(method, **options)
        connection = listener.accept()[0]
        connection.settimeout(DEADLINE_S)
        ping = connection.recv(4096)
        assert ping[6] >> 3 == PING
        connection.sendall(frame(PING, ping[8:].hex() + "1001"))
        assert method.encode() in connection.recv(4096)
        return connection

    with socket.socket(socket.AF_UNIX) as listener:
        listener.bind(str(path))
        listener.listen()
        listener.settimeout(DEADLINE_S)
        for name, sent, outcome in CASES:
            for kind, method in ("read", "Get"), ("write", "Put"):
                with accept(method) as connection:
                    connection.sendall(sent)
                code, flag = TABLE["outcomes"][outcome][kind]
                assert verdict(sdk.hear()) == (STATUS_CODES[code], flag), (name, kind)

        sdk.begin("Put")
        with listener.accept()[0] as connection:
            connection.sendall(frame(GOAWAY, "1008 1a04" + b"full".hex()))
        error = sdk.hear()
        assert verdict(error) == (STATUS_CODES["UNAVAILABLE"], "retryable")
        assert "(full)" in error["message"]

        with accept("Put") as connection:
            sdk.process.send_signal(signal.SIGUSR2)
            assert sdk.hear()["code"] == CANCELLED and connection.recv(1) == b""

        with accept("Put") as connection:
            connection.sendall(OK)
            sdk.hear()
            # Under load, the deadline may pass before the write is sent.
            assert any(verdict(sdk.call("Put", seconds=0.1)) == (DEADLINE_EXCEEDED, "maybeExecuted")
                       for _ in range(100))
