# SPDX-License-Identifier: Apache-2.0
"""gRPC frame by frame, so that it can do everything wrong; and the floods that HTTP/2 is known for."""
import contextlib
import dataclasses
import socket
import struct
import urllib.parse
from collections.abc import Callable, Iterable
from typing import Any

import hpack

import harness

DATA, HEADERS, PRIORITY, RST_STREAM, SETTINGS, _, PING, GOAWAY, WINDOW_UPDATE, CONTINUATION = range(10)
END_STREAM = ACK = 1
END_HEADERS = 4
PROTOCOL_ERROR, REFUSED_STREAM, CANCEL, ENHANCE_YOUR_CALM = 1, 7, 8, 11
PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
KMS = "/novakms.v1.KmsService/"
STATUS = "/novakms.v1.NodeService/GetStatus"
HEALTH = "/grpc.health.v1.Health/"
REFLECTION = "/grpc.reflection.v1.ServerReflection/ServerReflectionInfo"


def frame(kind: int, flags: int = 0, stream: int = 0, payload: bytes = b"") -> bytes:
    return struct.pack(">IBI", len(payload) << 8 | kind, flags, stream) + payload


def number(kind: int, stream: int, value: int) -> bytes:
    return frame(kind, 0, stream, struct.pack(">I", value))


def message(payload: bytes = b"") -> bytes:
    return struct.pack(">BI", 0, len(payload)) + payload


def string(field: int, text: bytes) -> bytes:
    """A protobuf field of fewer than 128 bytes."""
    return bytes([field << 3 | 2, len(text)]) + text


@dataclasses.dataclass
class Answer:
    fields: dict[str, str] = dataclasses.field(default_factory=dict)
    body: bytes = b""
    window: int = 0  # What the server has added to the first.
    reset: int | None = None
    is_over: bool = False

    @property
    def status(self) -> tuple[int, str]:
        return int(self.fields["grpc-status"]), urllib.parse.unquote(self.fields.get("grpc-message", ""))


class Client:
    def __init__(self, tls: Any, window: int = 1 << 30) -> None:
        self.tls = tls
        self.encoder, self.decoder = hpack.Encoder(), hpack.Decoder()
        self.input = b""
        self.last = -1  # The newest stream.
        self.answers: dict[int, Answer] = {}
        self.goaway: tuple[int, str] | None = None
        self.last_accepted: int | None = None  # The last stream that the GOAWAY names.
        self.pongs = 0
        self.pings = 0  # From the server. They are not acknowledged.
        self.is_closed = False
        self.send(PREFACE + frame(SETTINGS, 0, 0, struct.pack(">HI", 4, window))
                  + frame(SETTINGS, ACK) + number(WINDOW_UPDATE, 0, 1 << 30))

    def close(self) -> None:
        self.tls.close()

    def send(self, data: bytes) -> None:
        with contextlib.suppress(OSError):  # Why the server has hung up is read next.
            self.tls.sendall(data)

    def block(self, path: str, changes: dict[str, str] | None = None) -> bytes:
        """The header fields of a new stream."""
        self.last += 2
        self.answers[self.last] = Answer()
        fields = {":method": "POST", ":scheme": "https", ":path": path, ":authority": "localhost",
                  "content-type": "application/grpc", "te": "trailers", **(changes or {})}
        return bytes(self.encoder.encode(list(fields.items()), huffman=False))

    def head(self, path: str, changes: dict[str, str] | None = None) -> bytes:
        block = self.block(path, changes)
        return frame(HEADERS, END_HEADERS, self.last, block)

    def request(self, path: str, body: bytes = message(),
                changes: dict[str, str] | None = None) -> bytes:
        return self.head(path, changes) + frame(DATA, END_STREAM, self.last, body)

    def call(self, path: str, body: bytes = message(), changes: dict[str, str] | None = None) -> Answer:
        self.send(self.request(path, body, changes))
        return self.finish(self.last)

    def finish(self, stream: int) -> Answer:
        self.until(lambda: self.answers[stream].is_over)
        return self.answers[stream]

    def settle(self) -> None:
        """Until all that the server has to say to what was sent is here. A pong may overtake that."""
        for goal in (self.pongs + 1, self.pongs + 2):
            self.send(frame(PING, 0, 0, bytes(8)))
            self.until(lambda: self.pongs >= goal)

    def end(self) -> tuple[int, str] | None:
        """Until the server hangs up; gives its GOAWAY."""
        self.until(lambda: self.is_closed)
        return self.goaway

    def until(self, condition: Callable[[], object]) -> None:
        while not condition():
            assert not self.is_closed, "the server has hung up: %r" % (self.goaway,)
            self._read()

    def _read(self) -> None:
        try:
            data = self.tls.recv(1 << 18)
        except socket.timeout:
            raise
        except OSError:
            data = b""
        self.is_closed = not data
        self.input += data
        while len(self.input) >= (end := 9 + int.from_bytes(self.input[:3], "big")):
            kind, flags, stream = struct.unpack(">BBI", self.input[3:9])
            self._take(kind, flags, self.answers.get(stream, Answer()), self.input[9:end])
            self.input = self.input[end:]

    def _take(self, kind: int, flags: int, answer: Answer, payload: bytes) -> None:
        if kind == HEADERS:
            answer.fields.update(self.decoder.decode(payload))
            answer.is_over = bool(flags & END_STREAM)
        elif kind == DATA:
            answer.body += payload
        elif kind == RST_STREAM:
            answer.reset, answer.is_over = int.from_bytes(payload, "big"), True
        elif kind == WINDOW_UPDATE:
            answer.window += int.from_bytes(payload, "big")
        elif kind == GOAWAY:
            self.goaway = int.from_bytes(payload[4:8], "big"), payload[8:].decode()
            self.last_accepted = int.from_bytes(payload[:4], "big")
        elif kind == PING and flags & ACK:
            self.pongs += 1
        elif kind == PING:
            self.pings += 1


def connect(address: tuple[str, int], pem: bytes | None = None, window: int = 1 << 30) -> Client:
    return Client(harness.Conn(address, context=harness.tls_context(pem, alpn=("h2",))).tls, window)


# --- floods: what begins each, and what it repeats -------------- -----------------------------------

def _open_block(client: Client) -> bytes:
    block = client.block(STATUS)
    return frame(HEADERS, 0, client.last, block)


def _bomb(client: Client) -> bytes:
    """A long field, and then one byte for each time it is said again."""
    block = client.block(STATUS, {"x": "y" * 3000})
    return frame(HEADERS, END_HEADERS, client.last, block + b"\xbe" * 10000)


def _nothing(_: Client) -> bytes:
    return b""


FLOODS: dict[str, tuple[Callable[[Client], bytes], Callable[[Client], bytes]]] = {
    "pings": (_nothing, lambda c: frame(PING, 0, 0, bytes(8))),
    "settings": (_nothing, lambda c: frame(SETTINGS)),
    "resets": (_nothing, lambda c: c.head(STATUS) + number(RST_STREAM, c.last, CANCEL)),
    "provoked resets": (_nothing, lambda c: c.head(STATUS, {"connection": "close"})),
    "windows": (_nothing, lambda c: number(WINDOW_UPDATE, 0, 1)),
    "priorities": (_nothing, lambda c: frame(PRIORITY, 0, 99, bytes(5))),
    "unknown frames": (_nothing, lambda c: frame(200)),
    "empty data": (lambda c: c.head(STATUS), lambda c: frame(DATA, 0, c.last)),
    "streams": (_nothing, lambda c: c.head(STATUS)),
    "continuations": (_open_block, lambda c: frame(CONTINUATION, 0, c.last)),
    "header bomb": (_bomb, _nothing),
}


def flood(client: Client, name: str, count: int) -> bytes:
    begin, piece = FLOODS[name]
    return begin(client) + b"".join(piece(client) for _ in range(count))


def pieces(stream: int, body: bytes) -> Iterable[bytes]:
    """The frames of a body, to its end."""
    for at in range(0, len(body), 16384):
        yield frame(DATA, END_STREAM if at + 16384 >= len(body) else 0, stream, body[at:at + 16384])
