# SPDX-License-Identifier: Apache-2.0
"""The parent's side of an emulated enclave's vsock: a virtio socket device (VIRTIO 1.2, section 5.10)
that joins the guest's streams to ordinary sockets. It never uses the host's AF_VSOCK.

The usual backend, vhost-device-vsock, is not in Debian and needs a newer Rust than Debian 12 has. Over
Unix sockets it also drops what a guest sends to CID 3, the address of an enclave's parent."""
from __future__ import annotations

import asyncio
import collections
import contextlib
import functools
import itertools
import pathlib
import socket
import struct
import threading
from collections.abc import Callable
from typing import NamedTuple

from enclave_vhost import Backend

PARENT_CID, GUEST_CID = 3, 16
STREAM = 1
REQUEST, RESPONSE, RESET, SHUTDOWN, DATA, CREDIT_UPDATE, CREDIT_REQUEST = range(1, 8)
NO_RECEIVE, NO_SEND = 1, 2  # The flags of SHUTDOWN.
WINDOW_BYTES = 256 * 1024  # What the guest may send on a stream before the socket has taken it.
# Older Linux parents return credit this late. A guest that sends less before it waits stalls for good.
UNANNOUNCED_BYTES_MAX = WINDOW_BYTES - 64 * 1024
FIRST_OWN_PORT = 1 << 16  # Above the ports that the guest connects to.
U32 = 0xFFFFFFFF

HEADER = struct.Struct("<QQIIIHHIII")
Ports = tuple[int, int]  # A stream's port on the parent, and its port in the guest.


class Header(NamedTuple):
    src_cid: int
    dst_cid: int
    src_port: int
    dst_port: int
    size: int
    kind: int
    op: int
    flags: int
    buf_alloc: int
    fwd_cnt: int


def served_by(serve: Callable[[socket.socket], None]) -> Callable[[], socket.socket]:
    """Returns a dialer for Device.provide() that runs serve on a thread for each connection."""
    def run(sock: socket.socket) -> None:
        with sock, contextlib.suppress(ConnectionError):
            serve(sock)

    def dial() -> socket.socket:
        near, far = socket.socketpair()
        threading.Thread(target=run, args=(far,), daemon=True).start()
        return near
    return dial


class Stream:
    """One connection. Credit bounds what is buffered in each direction."""

    def __init__(self, device: Device, ports: Ports) -> None:
        self.device, self.ports = device, ports
        self.sent_bytes = self.forwarded_bytes = self.credit_bytes = 0
        self.has_credit = asyncio.Event()
        self.incoming: asyncio.Queue[tuple[Header, bytes]] = asyncio.Queue()

    def send(self, op: int, flags: int = 0, data: bytes = b"") -> None:
        self.device.outgoing.append((self, op, flags, data))
        self.device.flush()

    def receive(self, header: Header, data: bytes) -> None:
        self.credit_bytes = header.buf_alloc - ((self.sent_bytes - header.fwd_cnt) & U32)
        self.has_credit.set()
        if header.op == CREDIT_REQUEST:
            self.send(CREDIT_UPDATE)
        elif header.op in (DATA, SHUTDOWN, RESET):
            self.incoming.put_nowait((header, data))

    async def join(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        """Passes bytes and half-closes until the guest closes the stream or the socket fails."""
        sender = asyncio.create_task(self._to_guest(reader))
        try:
            with contextlib.suppress(OSError):
                await self._from_guest(writer)
        finally:
            sender.cancel()
            writer.close()

    async def _to_guest(self, reader: asyncio.StreamReader) -> None:
        with contextlib.suppress(OSError):  # The guest sees a reset as the end of the input.
            while True:
                while self.credit_bytes <= 0:  # Also until the guest has accepted the stream.
                    self.has_credit.clear()
                    await self.has_credit.wait()
                data = await reader.read(self.credit_bytes)
                if not data:
                    break
                self.sent_bytes += len(data)
                self.credit_bytes -= len(data)
                self.send(DATA, data=data)
        self.send(SHUTDOWN, NO_SEND)

    async def _from_guest(self, writer: asyncio.StreamWriter) -> None:
        closed = announced_bytes = 0
        while closed != NO_RECEIVE | NO_SEND:
            header, data = await self.incoming.get()
            if header.op == RESET:
                return
            if header.op == SHUTDOWN:
                closed |= header.flags
                if closed & NO_SEND:
                    writer.write_eof()
                continue
            writer.write(data)
            await writer.drain()
            self.forwarded_bytes += len(data)
            if self.forwarded_bytes - announced_bytes > UNANNOUNCED_BYTES_MAX:
                announced_bytes = self.forwarded_bytes
                self.send(CREDIT_UPDATE)


class Device:
    """The device of one guest, on a thread of its own. Declare the ports, then call start()."""

    def __init__(self) -> None:
        self.backend = Backend(struct.pack("<Q", GUEST_CID), 2, self._on_buffers)
        self.to_guest, self.from_guest = self.backend.queues
        self.outgoing: collections.deque[tuple[Stream, int, int, bytes]] = collections.deque()
        self.streams: dict[Ports, Stream] = {}
        self.tasks: set[asyncio.Task[None]] = set()  # The loop keeps only weak references.
        self.listeners: dict[int, socket.socket] = {}
        self.dialers: dict[int, Callable[[], socket.socket]] = {}
        self.own_ports = itertools.count(FIRST_OWN_PORT)

    def expose(self, guest_port: int) -> int:
        """Returns a loopback TCP port of the host that leads to a vsock port of the guest."""
        self.listeners[guest_port] = socket.create_server(("127.0.0.1", 0))
        return int(self.listeners[guest_port].getsockname()[1])

    def expose_at(self, guest_port: int, path: pathlib.Path) -> None:
        """Makes a Unix socket that leads to a vsock port of the guest."""
        path.unlink(missing_ok=True)
        self.listeners[guest_port] = socket.create_server(str(path), family=socket.AF_UNIX)

    def provide(self, parent_port: int, dial: Callable[[], socket.socket]) -> None:
        """Joins each of the guest's connections to this port to a socket that dial returns."""
        self.dialers[parent_port] = dial

    def start(self, qemu: socket.socket) -> threading.Thread:
        """Takes ownership of the socket. The thread closes all sockets and exits when QEMU does."""
        thread = threading.Thread(target=lambda: asyncio.run(self._run(qemu)), daemon=True)
        thread.start()
        return thread

    async def _run(self, qemu: socket.socket) -> None:
        servers = [await asyncio.start_server(functools.partial(self._connect, port), sock=listener)
                   for port, listener in self.listeners.items()]
        with qemu:
            try:
                await self.backend.serve(qemu)
            finally:
                for server in servers:
                    server.close()

    def _connect(self, guest_port: int, reader: asyncio.StreamReader,
                 writer: asyncio.StreamWriter) -> None:
        stream = Stream(self, (next(self.own_ports), guest_port))
        stream.send(REQUEST)
        self._track(stream, asyncio.create_task(stream.join(reader, writer)))

    async def _accept(self, stream: Stream) -> None:
        try:
            sock = await asyncio.to_thread(self.dialers[stream.ports[0]])
            reader, writer = await asyncio.open_connection(sock=sock)
        except OSError:
            return
        stream.send(RESPONSE)
        await stream.join(reader, writer)

    def _track(self, stream: Stream, task: asyncio.Task[None]) -> None:
        def forget(_: object) -> None:
            self.tasks.remove(task)
            del self.streams[stream.ports]
            stream.send(RESET)  # Also the acknowledgement of an orderly close.
        self.streams[stream.ports] = stream
        self.tasks.add(task)
        task.add_done_callback(forget)

    def _on_buffers(self) -> None:
        while parts := self.from_guest.peek():
            packet = b"".join(parts)
            self.from_guest.finish(0)
            self.from_guest.interrupt()
            header = Header(*HEADER.unpack_from(packet))
            self._dispatch(header, packet[HEADER.size:HEADER.size + header.size])
        self.flush()

    def _dispatch(self, header: Header, data: bytes) -> None:
        ports = header.dst_port, header.src_port
        if header.dst_cid != PARENT_CID:
            return
        if ports not in self.streams and header.op == REQUEST and header.dst_port in self.dialers:
            stream = Stream(self, ports)
            self._track(stream, asyncio.create_task(self._accept(stream)))
        if ports in self.streams:
            self.streams[ports].receive(header, data)
        elif header.op != RESET:
            Stream(self, ports).send(RESET)

    def addresses(self, stream: Stream) -> tuple[int, int, int, int]:
        """Returns the CIDs and the ports of a packet to the guest, as its header has them."""
        return PARENT_CID, GUEST_CID, *stream.ports

    def flush(self) -> None:
        """Moves outgoing packets into the buffers that the guest offers, and splits data to fit."""
        before = self.to_guest.next
        while self.outgoing and (parts := self.to_guest.peek()):
            stream, op, flags, data = self.outgoing.popleft()
            size = min(len(data), sum(map(len, parts)) - HEADER.size)
            if size < len(data):
                self.outgoing.appendleft((stream, op, flags, data[size:]))
            packet = HEADER.pack(*self.addresses(stream), size, STREAM, op, flags,
                                 WINDOW_BYTES, stream.forwarded_bytes & U32) + data[:size]
            for part in parts:
                part[:min(len(part), len(packet))], packet = packet[:len(part)], packet[len(part):]
            self.to_guest.finish(HEADER.size + size)
        if self.to_guest.next != before:
            self.to_guest.interrupt()
