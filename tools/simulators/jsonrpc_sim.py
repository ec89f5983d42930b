# SPDX-License-Identifier: Apache-2.0
"""What helios-sim and source-sim share: an Ethereum JSON-RPC server with /_sim/ routes for tests, and a
client for the EVM node behind it."""
import asyncio
import contextlib
import dataclasses
import json
import re
import urllib.parse
from typing import Any, Protocol

BODY_BYTES_MAX = 10 * 1024 * 1024
HEAD_BYTES_MAX = 64 * 1024
UPSTREAM_S = 60  # How long the upstream node may take to answer.
OTHER_TAGS = ("safe", "finalized", "pending", "earliest")

# What each method must be given. More is ignored, less is refused.
METHODS = {
    "eth_blockNumber": (),
    "eth_call": ("object", "block"),
    "eth_chainId": (),
    "eth_createAccessList": ("object", "block"),
    "eth_estimateGas": ("object", "block"),
    "eth_gasPrice": (),
    "eth_getBalance": ("address", "block"),
    "eth_getBlockByHash": ("hash", "bool"),
    "eth_getBlockByNumber": ("number", "bool"),
    "eth_getCode": ("address", "block"),
    "eth_getLogs": ("object",),
    "eth_getProof": ("address", "quantities", "block"),
    "eth_getStorageAt": ("address", "quantity", "block"),
    "eth_getTransactionByHash": ("hash",),
    "eth_getTransactionCount": ("address", "block"),
    "eth_getTransactionReceipt": ("hash",),
    "eth_maxPriorityFeePerGas": (),
    "eth_sendRawTransaction": ("bytes",),
    "eth_syncing": (),
    "net_version": (),
    "web3_clientVersion": (),
}
TEXTS = {
    "address": re.compile("0x[0-9a-fA-F]{40}"),
    "bytes": re.compile("0x([0-9a-fA-F]{2})*"),
    "hash": re.compile("0x[0-9a-fA-F]{64}"),
    "number": re.compile("0x[0-9a-fA-F]{1,16}|latest|" + "|".join(OTHER_TAGS)),
    "quantity": re.compile("0x[0-9a-fA-F]{1,64}"),
}
TYPES = {"bool": bool, "object": dict}


# asyncio allocates 256 KiB for each read and then shrinks the block, so that malloc maps and unmaps
# memory every time. After a larger block has been freed, glibc takes such blocks from its heap.
bytearray(4 * 1024 * 1024)


class Refusal(Exception):
    """A JSON-RPC error."""

    def __init__(self, code: int, message: str, data: Any = None) -> None:
        super().__init__(message)
        self.code, self.message, self.data = code, message, data

    def error(self) -> dict[str, Any]:
        return {"code": self.code, "message": self.message, **({"data": self.data} if self.data else {})}


def fits(kind: str, value: Any) -> bool:
    """Whether a parameter can be read as what the method wants."""
    if kind == "block" and isinstance(value, dict):
        return fits("hash", value.get("blockHash")) or fits("number", value.get("blockNumber"))
    if kind == "quantities":
        return isinstance(value, list) and all(fits("quantity", slot) for slot in value)
    if kind in TYPES:
        return isinstance(value, TYPES[kind])
    pattern = TEXTS["number" if kind == "block" else kind]
    return isinstance(value, str) and pattern.fullmatch(value) is not None


def check_params(method: str, params: Any) -> list[Any]:
    """Returns the parameters that the method uses."""
    kinds = METHODS.get(method)
    if kinds is None:
        raise Refusal(-32601, "Method not found")
    given = params or []
    if (not isinstance(given, list) or len(given) < len(kinds)
            or not all(map(fits, kinds, given))):
        raise Refusal(-32602, "Invalid params")
    return given[:len(kinds)]


def revert_reason(data: str) -> str:
    """The text of a revert with one, or the data in hex."""
    raw = bytes.fromhex(data[2:])
    if raw[:4] == bytes.fromhex("08c379a0") and len(raw) >= 68:  # Error(string)
        size = int.from_bytes(raw[36:68], "big")
        return raw[68:68 + size].decode(errors="replace")
    return raw.hex()


@dataclasses.dataclass
class Changeable:
    """Settings that /_sim/settings can change."""

    def change(self, values: dict[str, Any]) -> dict[str, Any]:
        for name, value in values.items():
            if value.__class__ is not getattr(self, name, None).__class__:
                raise ValueError("no setting is called so, or it is of another type: " + name)
        for name, value in values.items():
            setattr(self, name, value)
        return dataclasses.asdict(self)


# --- the EVM node ---------------------------------------------------------------------------------

Stream = tuple[asyncio.StreamReader, asyncio.StreamWriter]


async def read_head(reader: asyncio.StreamReader) -> tuple[str, dict[str, str]]:
    """The first line, and the fields in lower case."""
    first, *lines = (await reader.readuntil(b"\r\n\r\n")).decode("latin-1").split("\r\n")
    fields = (line.partition(":") for line in lines if line)
    return first, {name.strip().lower(): value.strip() for name, _, value in fields}


class Upstream:
    """JSON-RPC over kept connections."""

    def __init__(self, url: str) -> None:
        parts = urllib.parse.urlsplit(url)
        self.host, self.port = parts.hostname or "127.0.0.1", parts.port or 80
        self.idle: list[Stream] = []

    async def call(self, method: str, *params: Any) -> Any:
        body = json.dumps({"jsonrpc": "2.0", "id": 1, "method": method, "params": params}).encode()
        try:
            async with asyncio.timeout(UPSTREAM_S):
                answer = json.loads(await self.post(body))
        except (OSError, EOFError, ValueError, asyncio.TimeoutError) as error:
            raise Refusal(1, "error sending request for url (http://%s:%d/): %s"
                          % (self.host, self.port, error or type(error).__name__)) from None
        if "error" in answer:
            said = answer["error"]
            raise Refusal(said["code"], said["message"], said.get("data"))
        return answer["result"]

    async def post(self, body: bytes) -> bytes:
        while self.idle:
            stream = self.idle.pop()
            with contextlib.suppress(OSError, EOFError):  # It was closed while it was idle.
                return await self.exchange(stream, body)
        return await self.exchange(await asyncio.open_connection(self.host, self.port), body)

    async def exchange(self, stream: Stream, body: bytes) -> bytes:
        reader, writer = stream
        try:
            writer.write(b"POST / HTTP/1.1\r\nHost: upstream\r\nContent-Type: application/json\r\n"
                         b"Content-Length: %d\r\n\r\n" % len(body) + body)
            _, fields = await read_head(reader)
            answer = await reader.readexactly(int(fields["content-length"]))
        except BaseException:
            writer.close()
            raise
        self.idle.append(stream)
        return answer


# --- JSON-RPC over HTTP ---------------------------------------------------------------------------

class Backend(Protocol):
    async def answer(self, method: str, params: Any) -> Any:
        """Returns a call's result, or raises a Refusal."""

    async def configure(self, values: dict[str, Any]) -> dict[str, Any]:
        """Serves /_sim/settings."""

    def counts(self) -> dict[str, Any]:
        """Serves /_sim/counts."""


class Server:
    def __init__(self, backend: Backend) -> None:
        self.backend = backend
        self.connections: set[asyncio.StreamWriter] = set()

    async def admit(self, writer: asyncio.StreamWriter) -> tuple[str, str] | None:
        """May delay a request, or refuse it by returning an HTTP status and a body."""
        return None

    def screen(self, fields: dict[str, str], body: bytes) -> tuple[str, str] | None:
        """Like admit, for a request's content. Header lines may follow the status."""
        return None

    async def accepted(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self.connections.add(writer)
        try:
            while await self.exchange(reader, writer):
                pass
        except (OSError, EOFError, ValueError, asyncio.LimitOverrunError):
            pass  # The client has gone, or speaks no HTTP.
        finally:
            self.connections.remove(writer)
            writer.close()

    async def exchange(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> bool:
        """One request and its answer; gives whether the connection can take another."""
        first, fields = await read_head(reader)
        verb, path, _ = first.split(" ")
        if fields.get("expect", "").lower() == "100-continue":
            writer.write(b"HTTP/1.1 100 Continue\r\n\r\n")
        body = await read_body(reader, fields)
        if path.startswith("/_sim/"):
            status, said = await self.control(path, body or b"{}")
        elif refused := await self.admit(writer) or self.screen(fields, body or b""):
            status, said = refused
        elif verb != "POST":
            status, said = "405 Method Not Allowed", "POST is required"
        elif not fields.get("content-type", "").lower().startswith("application/json"):
            status, said = "415 Unsupported Media Type", "application/json is required"
        elif body is None:
            status = "413 Payload Too Large"
            said = response(None, error=Refusal(-32007, "Request is too big").error())
        else:
            status, said = "200 OK", await self.read(body)
        goes_on = body is not None and fields.get("connection", "").lower() != "close"
        content = said.encode()
        writer.write(b"HTTP/1.1 %s\r\nContent-Type: application/json\r\nContent-Length: %d\r\n"
                     % (status.encode(), len(content))
                     + (b"\r\n" if goes_on else b"Connection: close\r\n\r\n") + content)
        await writer.drain()
        return goes_on

    async def control(self, path: str, body: bytes) -> tuple[str, str]:
        try:
            if path == "/_sim/counts":
                return "200 OK", json.dumps(self.backend.counts())
            if path == "/_sim/settings":
                return "200 OK", json.dumps(await self.backend.configure(json.loads(body)))
            raise KeyError(path)
        except (KeyError, ValueError, AttributeError, Refusal) as error:
            return "400 Bad Request", json.dumps({"error": str(error)})

    async def read(self, body: bytes) -> str:
        """The answer to a call, or to several, which run side by side."""
        try:
            asked = json.loads(body)
        except ValueError:
            return response(None, error=Refusal(-32700, "Parse error").error())
        if not isinstance(asked, list):
            return await self.one(asked)
        if not asked:
            return response(None, error=Refusal(-32600, "Invalid request").error())
        return await self.batch(asked)

    async def batch(self, calls: list[Any]) -> str:
        return "[%s]" % ",".join(await asyncio.gather(*map(self.one, calls)))

    async def one(self, call: Any) -> str:
        if (not isinstance(call, dict) or call.get("jsonrpc") != "2.0" or "id" not in call
                or not isinstance(call.get("method"), str)):
            return response(None, error=Refusal(-32600, "Invalid request").error())
        try:
            result = await self.backend.answer(call["method"], call.get("params"))
        except Refusal as refusal:
            return response(call["id"], error=refusal.error())
        said = response(call["id"], result=result)
        if len(said) > BODY_BYTES_MAX:
            return response(call["id"], error=Refusal(-32008, "Response is too big").error())
        return said


def response(call_id: Any, **what: Any) -> str:
    return json.dumps({"jsonrpc": "2.0", "id": call_id, **what}, separators=(",", ":"))


async def read_body(reader: asyncio.StreamReader, fields: dict[str, str]) -> bytes | None:
    """None: it is too big, and was not read."""
    if fields.get("transfer-encoding", "").lower() == "chunked":
        body = b""
        while size := int((await reader.readline()).split(b";")[0], 16):
            if len(body) + size > BODY_BYTES_MAX:
                return None
            body += await reader.readexactly(size)
            await reader.readline()
        await reader.readline()
        return body
    size = int(fields.get("content-length", "0"))
    return None if size > BODY_BYTES_MAX else await reader.readexactly(size)
