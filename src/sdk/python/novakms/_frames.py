# SPDX-License-Identifier: Apache-2.0
"""Calls in length-prefixed frames (docs/developers/agent.md, Frames on the socket)."""
import math
import socket
import struct
from collections.abc import Generator
from typing import Any

from . import _socket
from ._calls import Call
from ._connection import MESSAGE_BYTES_MAX, Connection, Wait, refusal, seconds_left, too_large
from ._errors import Error
from .v1.frame_pb2 import FrameHeader, Ping

_PREFIX = struct.Struct(">IH")  # The length of everything after the first four bytes, and the header's.
_OPENING_TOKEN = int.from_bytes(b"novakms1", "little")  # It selects frames however late it arrives.
# The agent sends a silent client these SETTINGS, which decide nothing.
_INVITATION_START = bytes.fromhex("00001e040000000000f04b")
_INVITATION_BYTES = 39


def _encode(header: FrameHeader, payload: bytes = b"") -> bytes:
    head: bytes = header.SerializeToString()
    length = 2 + len(head) + len(payload)
    if length > MESSAGE_BYTES_MAX:
        raise too_large(length)
    return _PREFIX.pack(length, len(head)) + head + payload


class FrameConnection(Connection):
    def __init__(self, path: str) -> None:
        super().__init__(path)
        self._header = FrameHeader()  # Reused, which is faster than building one for each call.
        self._request = self._header.request
        self._call_id = 0

    def establish(self, deadline: float) -> Generator[Wait, None, bool]:
        """Pings, so that no call is sent on a declined connection. Returns False if the agent does not
        respond with a frame."""
        self._send(_encode(FrameHeader(ping=Ping(token=_OPENING_TOKEN))))
        try:
            frame = None
            while not frame:
                yield self.sock.fileno(), False, seconds_left(deadline)
                self._read()
                if _INVITATION_START.startswith(self._input[:len(_INVITATION_START)]):
                    if len(self._input) < _INVITATION_BYTES:
                        continue
                    del self._input[:_INVITATION_BYTES]
                if self._input[4:6] == b"\0\0":  # HTTP/2's SETTINGS.
                    return False
                frame = self._next_frame()
        except ConnectionError:
            return False
        if not frame[0].ping.ack:
            raise _socket.declined(self._path, self._agent_uid, frame[0].goaway.reason)
        return True

    def is_alive(self) -> bool:
        try:
            self.sock.recv(1)  # Between calls, the agent sends only a goaway.
        except OSError as error:
            return isinstance(error, BlockingIOError)
        return False

    def exchange(self, call: Call[Any], request: bytes,
                 deadline: float) -> Generator[Wait, None, bytes | Error]:
        self.has_sent = False
        self._request.call_id = self._call_id = call_id = self._call_id + 1
        self._request.method = f"novakms.v1.{call.service}/{call.method}"
        self._request.timeout_ms = math.ceil(seconds_left(deadline) * 1000)
        rest: bytes | memoryview = _encode(self._header, request)
        self.is_idle = is_leaving = False
        while True:
            if rest:
                self.has_sent = True  # In case a signal handler raises right after the send.
                rest = self._send(rest)
                self.has_sent = not rest
            yield self.sock.fileno(), bool(rest), seconds_left(deadline)
            self._read()
            while frame := self._next_frame():
                header, payload = frame
                response = header.response
                if response.call_id == call_id:
                    self.is_idle = not (rest or is_leaving or self._input)
                    if not response.status:
                        return payload
                    if payload:
                        raise ValueError("the response has both a message and an error")
                    return refusal(call, response.status, response.message, response.details)
                if not header.HasField("goaway"):
                    raise ValueError("a frame does not belong to the call")
                is_leaving, self._reason = True, header.goaway.reason
                if header.goaway.last_call_id < call_id:
                    self.has_sent = False
                    raise ConnectionError(self._reason or "the call was refused")

    def _send(self, data: bytes | memoryview) -> bytes | memoryview:
        """Returns what the socket did not take."""
        try:
            count = self.sock.send(data, socket.MSG_NOSIGNAL)
        except (BlockingIOError, BrokenPipeError, ConnectionResetError):
            return data  # After a close, the agent's goaway may still wait to be read.
        return b"" if count == len(data) else memoryview(data)[count:]

    def _next_frame(self) -> tuple[FrameHeader, bytes] | None:
        buffered = self._input
        if len(buffered) < _PREFIX.size:
            return None
        length, header_len = _PREFIX.unpack_from(buffered)
        if not 2 + header_len <= length <= MESSAGE_BYTES_MAX:
            raise ValueError("a frame has an invalid length")
        if len(buffered) < 4 + length:
            return None
        frame = bytes(buffered[_PREFIX.size:4 + length])
        del buffered[:4 + length]
        return FrameHeader.FromString(frame[:header_len]), frame[header_len:]
