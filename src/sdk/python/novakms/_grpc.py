# SPDX-License-Identifier: Apache-2.0
"""gRPC calls to the socket of an agent up to 0.2.0, which serves no frames.

This uses h2 instead of grpcio. grpcio has threads and global state, which a fork copies in an
inconsistent state if another thread is in a call, and it cannot check which user listens on a socket.
"""
import base64
import math
import socket
import struct
from collections.abc import Generator
from typing import Any
from urllib.parse import unquote

from google.rpc.status_pb2 import Status
from h2 import events
from h2.config import H2Configuration
from h2.connection import H2Connection
from h2.errors import ErrorCodes
from h2.exceptions import H2Error

from . import _socket
from ._calls import Call
from ._connection import MESSAGE_BYTES_MAX, Connection, Wait, refusal, seconds_left
from ._errors import Error
from .v1.frame_pb2 import ErrorDetails

_PREFIX = struct.Struct(">BI")  # Of a gRPC message: whether it is compressed, and its length.
_FRAME_HEAD_BYTES = 9  # RFC 9113, 4.1: three bytes of length, then the type.
_GOAWAY_TYPE = 7
_GOAWAY = struct.Struct(">II")  # The last stream id and the error code. A text follows.
# Agents of 0.3.0 and 0.4.0 choose gRPC if a ping arrives late. A connection is therefore
# replaced after this many calls, and its successor tries frames again.
_CALLS_MAX = 64


def _outcome(call: Call[Any], fields: dict[str, str], body: bytes) -> bytes | Error:
    """`fields` are the response's headers and trailers."""
    if fields["grpc-status"] == "0":
        if _PREFIX.unpack_from(body) != (0, len(body) - _PREFIX.size):
            raise ValueError("the answer is not one message")
        return body[_PREFIX.size:]
    if body:
        raise ValueError("the response has both a message and an error")
    status = Status.FromString(base64.b64decode(fields.get("grpc-status-details-bin", "") + "=="))
    details = ErrorDetails()
    for packed in status.details:
        packed.Unpack(details)
    return refusal(call, int(fields["grpc-status"]), unquote(fields.get("grpc-message", "")), details)


class GrpcConnection(Connection):
    def __init__(self, path: str) -> None:
        super().__init__(path)
        self._h2 = H2Connection(H2Configuration(header_encoding="utf-8"))
        self._h2.initiate_connection()
        self._output = bytearray()
        self._call_count = 0
        self._is_established = False  # The agent's SETTINGS have arrived.
        self._last_stream: int | None = None  # Of the agent's GOAWAY: it executes no later stream.

    def is_alive(self) -> bool:
        try:
            self._receive()
            self._receive()  # End of file takes a separate read.
        except (OSError, H2Error, struct.error):
            return False
        return self._last_stream is None and self._call_count < _CALLS_MAX

    def _receive(self) -> list[Any]:
        """Returns h2's events. GOAWAY is handled here: h2 would reject the response that follows it."""
        self._read()
        happened: list[Any] = []
        while len(self._input) >= (end := _FRAME_HEAD_BYTES + int.from_bytes(self._input[:3], "big")):
            frame = bytes(self._input[:end])
            del self._input[:end]
            if frame[3] == _GOAWAY_TYPE:
                self._last_stream = _GOAWAY.unpack_from(frame, _FRAME_HEAD_BYTES)[0] & 0x7fff_ffff
                self._reason = frame[_FRAME_HEAD_BYTES + _GOAWAY.size:].decode(errors="replace")
            else:
                happened += self._h2.receive_data(frame)
        if len(self._input) > _FRAME_HEAD_BYTES + self._h2.max_inbound_frame_size:
            raise ConnectionError("a frame is too large")
        return happened

    def _flush(self) -> None:
        self._output += self._h2.data_to_send()
        try:
            if self._output:
                del self._output[:self.sock.send(self._output, socket.MSG_NOSIGNAL)]
        except BlockingIOError:
            pass
        except (BrokenPipeError, ConnectionResetError):
            self._output.clear()  # The agent's response or GOAWAY may still wait to be read.

    def _establish(self, deadline: float) -> Generator[Wait, None, None]:
        """Waits for the agent's SETTINGS, so that a call on a declined connection is never sent."""
        try:
            while not self._is_established:
                self._flush()
                yield self.sock.fileno(), bool(self._output), seconds_left(deadline)
                self._is_established = any(isinstance(event, events.RemoteSettingsChanged)
                                           for event in self._receive())
        except ConnectionError:
            pass
        if not self._is_established or self._last_stream is not None:
            raise _socket.declined(self._path, self._agent_uid, self._reason)

    def _send(self, stream: int, rest: memoryview) -> memoryview:
        """Sends as much as the agent's window and the socket allow. Returns the rest of the request."""
        h2 = self._h2
        while rest and (size := min(h2.local_flow_control_window(stream),
                                    h2.max_outbound_frame_size)) > 0:
            self.has_sent = len(rest) <= size
            h2.send_data(stream, bytes(rest[:size]), end_stream=self.has_sent)
            rest = rest[size:]
        self._flush()
        return rest

    def exchange(self, call: Call[Any], request: bytes,
                 deadline: float) -> Generator[Wait, None, bytes | Error]:
        self.has_sent = False
        yield from self._establish(deadline)
        timeout_ms = math.ceil(seconds_left(deadline) * 1000)
        self.is_idle = False
        self._call_count += 1
        stream = self._h2.get_next_available_stream_id()
        self._h2.send_headers(stream, [
            (":method", "POST"), (":scheme", "http"), (":authority", "localhost"),
            (":path", f"/novakms.v1.{call.service}/{call.method}"), ("content-type", "application/grpc"),
            ("te", "trailers"), ("grpc-timeout", f"{timeout_ms}m")])
        rest = memoryview(_PREFIX.pack(0, len(request)) + request)
        fields: dict[str, str] = {}
        body = bytearray()
        while len(body) <= _PREFIX.size + MESSAGE_BYTES_MAX:
            rest = self._send(stream, rest)
            yield self.sock.fileno(), bool(self._output), seconds_left(deadline)
            for event in self._receive():
                if isinstance(event, (events.ResponseReceived, events.TrailersReceived)):
                    fields.update(event.headers)
                elif isinstance(event, events.DataReceived):
                    body += event.data
                    self._h2.acknowledge_received_data(event.flow_controlled_length, stream)
                elif isinstance(event, events.StreamReset):
                    self.has_sent &= event.error_code != ErrorCodes.REFUSED_STREAM
                    raise ConnectionError(self._reason or "the call was reset")
                elif isinstance(event, events.StreamEnded):
                    self.is_idle = self.has_sent and self._last_stream is None
                    return _outcome(call, fields, bytes(body))
            if self._last_stream is not None and stream > self._last_stream:
                self.has_sent = False
                raise ConnectionError(self._reason or "the call was refused")
        raise ValueError("the answer is too large")
