# SPDX-License-Identifier: Apache-2.0
"""A socket in front of the agent at $NOVAKMS_SOCKET, which can lose responses and refuse frames."""
import contextlib
import os
import select
import socket
import socketserver
import tempfile
import threading
from typing import Any


def connect(ping: bytes) -> socket.socket:
    """Connects to the agent. With a ping, retries until it arrives in time to select frames."""
    for _ in range(1000):
        agent = socket.socket(socket.AF_UNIX)
        agent.connect(os.environ["NOVAKMS_SOCKET"])
        agent.sendall(ping)
        if not ping or any(agent.recv(6, socket.MSG_PEEK)[4:]):
            return agent
        agent.close()
    raise AssertionError("the agent serves no frames")


class Relay(socketserver.ThreadingUnixStreamServer):
    daemon_threads = True
    request_queue_size = 128

    def __init__(self) -> None:
        self.folder = tempfile.TemporaryDirectory(dir="/tmp")
        self.path = self.folder.name + "/socket"
        super().__init__(self.path, socketserver.BaseRequestHandler)
        self.mutes: bytes | None = None  # A request with these bytes is executed, but gets no response.
        self.serves_frames = True
        self.accepts = threading.Event()  # While this is clear, new connections stall.
        self.accepts.set()
        self.protocols: list[str] = []  # Of each connection that was passed on.
        self.muted = threading.Semaphore(0)  # Counts the lost responses.
        self.hung_up = threading.Event()  # A client has closed a connection after a lost response.
        threading.Thread(target=self.serve_forever, args=[0.01]).start()

    def __exit__(self, *_: object) -> None:
        self.shutdown()
        self.server_close()
        self.folder.cleanup()

    def await_muted(self, count: int = 1) -> None:
        """Waits for lost responses, and then lets later calls pass."""
        assert all(self.muted.acquire(timeout=120) for _ in range(count))
        self.mutes = None

    def finish_request(self, request: Any, client_address: object) -> None:
        with contextlib.ExitStack() as stack, contextlib.suppress(OSError):
            self.accepts.wait(120)
            has_frames = request.recv(1, socket.MSG_PEEK) == b"\0"
            if has_frames and not self.serves_frames:
                request.sendall(bytes.fromhex("000000040000000000"))  # SETTINGS, as from 0.2.0.
                return
            self.protocols.append("frames" if has_frames else "gRPC")
            agent = stack.enter_context(connect(request.recv(1 << 16) if has_frames else b""))
            is_muted = False
            while data := (source := select.select([agent, request], [], [])[0][0]).recv(1 << 16):
                if source is request:
                    mutes = self.mutes
                    is_muted |= mutes is not None and mutes in data
                    agent.sendall(data)
                elif is_muted:
                    self.muted.release()
                    request.recv(1)  # Until the client gives up.
                    self.hung_up.set()
                    return
                else:
                    request.sendall(data)
