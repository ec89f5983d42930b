# SPDX-License-Identifier: Apache-2.0
"""What the two protocols of the agent's socket share. A connection carries one call at a time.

Nothing here blocks: a call is a generator that yields what it waits for, so the same code serves threads
and asyncio."""
import time
from collections.abc import Generator
from typing import Any

from . import _socket
from ._calls import Call
from ._conditions import version_of
from ._errors import (UNDECIDED, Code, ConditionFailed, DeadlineExceeded, Error, ResourceExhausted,
                      error_of)
from .v1.frame_pb2 import ErrorDetails, ErrorReason

MESSAGE_BYTES_MAX = 4 << 20
_REASONS = {number: name.removeprefix("ERROR_REASON_") for name, number in ErrorReason.items() if number}
_AFTER_0_3 = {"SignSchnorr", "GetSchnorrKey", "ComputeMac", "VerifyMac"}

Wait = tuple[int, bool, float]
"""(fd, writes, seconds): resume when fd can be read, with `writes` also when it can be written, or after
`seconds`."""


def seconds_left(deadline: float) -> float:
    left = deadline - time.monotonic()
    if left <= 0:
        raise DeadlineExceeded("novakms-agent did not respond before the timeout")
    return left


def too_large(size: int) -> Error:
    return ResourceExhausted(f"the request has {size} bytes; at most 4 MiB are allowed")


def refusal(call: Call[Any], code: int, message: str, details: ErrorDetails) -> Error:
    """The error for a status that the agent sent."""
    if code == Code.UNIMPLEMENTED and call.method in _AFTER_0_3:
        message = ("Schnorr signatures and MACs need 0.4.0 or later: upgrade novakms-agent and "
                   f"every node ({message})")
    error = error_of(code, message, compares_version=call.compares_version)
    error.reason = _REASONS.get(details.reason, "")
    error.retry_after = details.retry_after_ms / 1000
    error.may_miss = details.may_miss
    error.maybe_executed = call.is_write and (error.code in UNDECIDED or details.HasField("stamp"))
    if isinstance(error, ConditionFailed) and details.HasField("version"):
        error.version = version_of(details.version)
    return error


class Connection:
    def __init__(self, path: str) -> None:
        self.sock, self._agent_uid = _socket.connect(path)
        self.is_idle = False  # Between calls, and reusable.
        self.has_sent = False  # The agent may execute the request.
        self._path = path
        self._input = bytearray()  # An incomplete frame.
        self._reason = ""  # The text of the agent's goaway.

    def is_alive(self) -> bool:
        """Reads pending input, so that no request is sent to an agent that has exited."""
        raise NotImplementedError

    def exchange(self, call: Call[Any], request: bytes,
                 deadline: float) -> Generator[Wait, None, bytes | Error]:
        """Returns the response message or the agent's error. Raises if the transport fails."""
        raise NotImplementedError

    def _read(self) -> None:
        """Appends what has arrived to the input. Raises ConnectionError at the end of file."""
        try:
            data = self.sock.recv(1 << 16)
        except BlockingIOError:
            return
        except ConnectionResetError:
            data = b""
        if not data:
            raise ConnectionError(self._reason or "it was closed")
        self._input += data
