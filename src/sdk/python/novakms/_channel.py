# SPDX-License-Identifier: Apache-2.0
"""The connections to the agent. Each uses frames if the agent serves them, and otherwise gRPC."""
import contextlib
import os
import socket
import struct
from collections.abc import Generator
from typing import TypeVar

from google.protobuf.message import DecodeError
from h2.exceptions import H2Error

from ._calls import Call
from ._connection import MESSAGE_BYTES_MAX, Connection, Wait, too_large
from ._errors import Code, DeadlineExceeded, error_of
from ._frames import FrameConnection
from ._grpc import GrpcConnection
from ._wallet_cache import WalletCache

T = TypeVar("T")


class Channel:
    """One process's connection pool. Thread-safe; the caller limits concurrent calls."""

    def __init__(self, path: str) -> None:
        self._path = path
        self._pid = os.getpid()
        self._idle: list[Connection] = []
        self._is_closed = False
        self._socket_id: object = None
        self.wallets = WalletCache()

    def _pop(self) -> Connection | None:
        try:
            return self._idle.pop()  # Atomic: there is no lock that a fork could inherit.
        except IndexError:
            return None

    def close(self) -> None:
        """Sends nothing, so that a child can drop the connections of its parent."""
        self._is_closed = True
        while connection := self._pop():
            connection.sock.close()

    __del__ = close

    def _disconnect(self, connection: Connection) -> None:
        """The agent would not notice a mere close while a forked child has a copy of the socket."""
        if self._pid == os.getpid():  # A child must not cancel its parent's call.
            with contextlib.suppress(OSError):
                connection.sock.shutdown(socket.SHUT_RDWR)
        connection.sock.close()
        self._socket_id = None

    def _check_agent(self) -> None:
        """Another agent may have another file. Wallets stay known only if the pool merely grows."""
        socket_id = None
        with contextlib.suppress(OSError, ValueError):
            file = os.stat(self._path)
            socket_id = file.st_ino, file.st_ctime_ns
        if socket_id is None or socket_id != self._socket_id:
            self.wallets = WalletCache()
        self._socket_id = socket_id

    def _take(self) -> Connection:
        while connection := self._pop():
            if connection.is_alive():
                return connection
            self._disconnect(connection)
        self._check_agent()
        return FrameConnection(self._path)

    def call(self, call: Call[T], deadline: float) -> Generator[Wait, None, T]:
        """Closing the generator cancels the call."""
        request = call.request.SerializeToString()
        if len(request) > MESSAGE_BYTES_MAX:
            raise too_large(len(request))
        connection = self._take()
        try:
            if not connection.is_idle and isinstance(connection, FrameConnection):  # It is new.
                if not (yield from connection.establish(deadline)):
                    connection.sock.close()
                    connection = GrpcConnection(self._path)
            response = yield from connection.exchange(call, request, deadline)
            if isinstance(response, bytes):
                return call.read(response)
            error = response
        except DeadlineExceeded as late:
            late.maybe_executed = call.is_write and connection.has_sent
            raise
        except (OSError, H2Error, DecodeError, KeyError, ValueError, struct.error) as why:
            connection.is_idle = False
            is_undecided = call.is_write and connection.has_sent
            error = error_of(Code.UNKNOWN if is_undecided else Code.UNAVAILABLE,
                             f"the connection to novakms-agent failed during the call ({why})")
            error.maybe_executed = is_undecided
        finally:
            if call.method == "DisableKey":
                self.wallets = WalletCache()
            if connection.is_idle and not self._is_closed:
                self._idle.append(connection)
            else:
                self._disconnect(connection)
        raise error
