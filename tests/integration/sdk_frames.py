# SPDX-License-Identifier: Apache-2.0
"""What an SDK that uses frames reports when they fail. The outcomes are those of sdk_transport.py."""
import select
import signal
import socket
import struct
from pathlib import Path
from typing import Any

from harness import CANCELLED, DEADLINE_EXCEEDED, DEADLINE_S
from sdk_drivers import Driver
from sdk_transport import STATUS_CODES, TABLE

RESPONSE, CANCEL, PING, GOAWAY = 2, 3, 4, 5  # The kinds of a FrameHeader.
# These SDKs share a connection among calls, send cancel frames, and repeat a call where that is safe.
MULTIPLEXING = ["go", "typescript"]
SDKS = ["python", "asyncio", *MULTIPLEXING]
ATTEMPTS_MAX = 5


def frame(kind: int, fields: str, payload: bytes = b"") -> bytes:
    header = bytes([kind << 3 | 2, len(bytes.fromhex(fields))]) + bytes.fromhex(fields)
    return struct.pack(">IH", 2 + len(header) + len(payload), len(header)) + header + payload


# The agent's SETTINGS for a silent client. test_agent.py compares them with the real agent's.
INVITATION = bytes.fromhex("00001e040000000000f04b").ljust(39, b"\0")
OPENING = frame(PING, "09" + b"novakms1".hex())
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
# The cases of an agent that stops or crashes.
RESTARTS = {"a goaway excludes the call", "no response follows a goaway", "nothing", "half a response"}


def verdict(result: Any) -> tuple[int, str]:
    return result.get("code", 0), "".join(n for n in ("retryable", "maybeExecuted") if result.get(n))


class MockAgent:
    def __init__(self, sdk: Driver, listener: socket.socket) -> None:
        self.sdk, self.listener = sdk, listener
        self.greeting = b""

    def accept(self, method: str) -> socket.socket:
        """Returns the next connection when its call has arrived."""
        connection = self.listener.accept()[0]
        connection.settimeout(DEADLINE_S)
        ping = connection.recv(4096)
        assert ping == OPENING
        for byte in self.greeting:
            connection.sendall(bytes([byte]))
        connection.sendall(frame(PING, ping[8:].hex() + "1001"))
        assert method.encode() in connection.recv(4096)
        return connection

    def play(self, method: str, first: bytes, later: bytes, request: Any = None) -> tuple[Any, int]:
        """Responds to each attempt of a call, and closes. Returns the verdict and the attempts."""
        self.sdk.begin(method, request)
        attempts = 0
        waited: list[Any] = [self.listener, self.sdk.process.stdout]
        while self.listener in select.select(waited, [], [], DEADLINE_S)[0]:
            with self.accept(method) as connection:
                connection.sendall(later if attempts else first)
            attempts += 1
            assert attempts <= ATTEMPTS_MAX
        return verdict(self.sdk.hear()), attempts


def expected(outcome: str, kind: str) -> tuple[int, str]:
    code, flag = TABLE["outcomes"][outcome][kind]
    return STATUS_CODES[code], flag


def check_cases(agent: MockAgent, repeats: bool) -> None:
    for name, sent, outcome in CASES:
        for kind, method in ("read", "Get"), ("write", "Put"):
            is_safe = outcome == "not executed" or (outcome, kind) == ("unknown", "read")
            result, attempts = agent.play(method, sent, sent)
            assert result == expected(outcome, kind), (name, kind)
            assert attempts == 1 or repeats and is_safe, (name, kind)
            if repeats and is_safe and name in RESTARTS:
                assert agent.play(method, sent, OK) == (expected("success", kind), 2), (name, kind)
    if repeats:  # An idempotent write is repeated. If that fails, the first attempt may still have run.
        request = {"name": "k", "type": "KEY_TYPE_XAES_256_GCM"}
        result, attempts = agent.play("CreateKey", b"", frame(RESPONSE, "0801 100e"), request)
        assert (result, attempts) == (expected("unknown", "write"), 2)


def run(sdk: Driver, path: Path, multiplexes: bool) -> None:
    with socket.socket(socket.AF_UNIX) as listener:
        listener.bind(str(path))
        listener.listen()
        listener.settimeout(DEADLINE_S)
        agent = MockAgent(sdk, listener)
        check_cases(agent, repeats=multiplexes)
        agent.greeting = INVITATION  # From here on, every ping is late.

        sdk.begin("Put")
        with listener.accept()[0] as connection:
            connection.sendall(frame(GOAWAY, "1008 1a04" + b"full".hex()))
        error = sdk.hear()
        assert verdict(error) == (STATUS_CODES["UNAVAILABLE"], "retryable")
        assert "(full)" in error["message"]

        sdk.begin("Put")
        with agent.accept("Put") as connection:
            sdk.process.send_signal(signal.SIGUSR2)
            assert sdk.hear()["code"] == CANCELLED
            assert connection.recv(4096) == (frame(CANCEL, "0801") if multiplexes else b"")
            if multiplexes:  # A response that crossed the cancel frame does not reach the next call.
                sdk.begin("Get")
                assert b"Get" in connection.recv(4096)
                connection.sendall(OK + frame(RESPONSE, "0802 1008"))
                assert verdict(sdk.hear()) == expected("over a limit", "read")

        sdk.begin("Put")
        with agent.accept("Put") as connection:
            connection.sendall(OK)
            sdk.hear()
            # Under load, the deadline may pass before the write is sent.
            assert any(verdict(sdk.call("Put", seconds=0.1)) == (DEADLINE_EXCEEDED, "maybeExecuted")
                       for _ in range(100))
