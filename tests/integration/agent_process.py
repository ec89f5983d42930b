# SPDX-License-Identifier: Apache-2.0
"""novakms-agent as tests start it, with a stock gRPC client."""
import contextlib
import http.client
import json
import os
import pathlib
import re
import signal
import socket
import subprocess
import tempfile
from collections.abc import Iterator
from typing import Any

import grpc

import harness
from harness import DEADLINE_S, eventually


def method(channel: Any, name: str) -> Any:
    name = name if "/" in name else "KmsService/" + name
    request, response = harness.messages(name)
    return channel.unary_unary("/novakms.v1." + name, lambda f: request(**f).SerializeToString(),
                               response.FromString)


@contextlib.contextmanager
def fails(code: str, text: str = "") -> Iterator[None]:
    try:
        yield
    except grpc.RpcError as error:
        assert error.code().name == code and text in error.details(), error
    else:
        raise AssertionError("the call succeeded, and should have been " + code)


class Agent:
    """Its application's standard input and output are pipes. Unless a test has waited for its end, it
    must end well."""

    def __init__(self, *arguments: object, **env: str) -> None:
        self.dir = tempfile.TemporaryDirectory(prefix="nova-agent-")
        self.log = pathlib.Path(self.dir.name, "log")
        self.has_command = "--" in arguments
        if not self.has_command:
            env.setdefault("NOVAKMS_SOCKET", self.dir.name + "/run/agent.sock")
        with self.log.open("wb") as log:
            self.process: Any = subprocess.Popen(
                [harness.program("novakms-agent"), *map(str, arguments)], stdin=subprocess.PIPE,
                stdout=subprocess.PIPE, stderr=log, text=True, env=harness.plain_environment(env),
                start_new_session=True)
        self.socket = pathlib.Path(self.logged(r"socket=(\S+)"))
        self.channel = grpc.insecure_channel(f"unix:{self.socket}")

    def __enter__(self) -> "Agent":
        return self

    def __exit__(self, *_: object) -> None:
        self.channel.close()
        self.process.stdin.close()
        with self.dir, self.process.stdout:
            if self.process.returncode is None:
                if not self.has_command:
                    self.process.terminate()
                harness.check_end(self.process, self.log.read_text)
                assert not self.socket.exists()
            killed = re.findall(r"agent.end pid=\d+ status=(\d+)", self.log.read_text())
            assert killed == ["137"] * self.kill_count, self.log.read_text()

    kill_count = 0

    def logged(self, pattern: str, index: int = 0) -> str:
        """Waits for a line of the log."""
        return str(eventually(pattern, lambda: re.findall(pattern, self.log.read_text())[index:])[0])

    def pid(self) -> int:
        """Of the process that serves."""
        return int(self.logged(r"agent.start pid=(\d+)", self.kill_count))

    def kill(self) -> None:
        os.kill(self.pid(), signal.SIGKILL)
        self.kill_count += 1
        self.pid()

    def connect(self) -> Any:
        sock = socket.socket(socket.AF_UNIX)
        sock.connect(str(self.socket))
        sock.settimeout(DEADLINE_S)
        return sock

    def begin(self, name: str, /, **fields: Any) -> Any:
        return method(self.channel, name).future(fields, timeout=DEADLINE_S)

    def call(self, name: str, /, **fields: Any) -> Any:
        return method(self.channel, name)(fields, timeout=DEADLINE_S)

    def is_serving(self) -> bool:
        answer = self.channel.unary_unary("/grpc.health.v1.Health/Check")(b"", timeout=DEADLINE_S)
        return {b"\x08\x01": True, b"\x08\x02": False}[answer]


class FrameConn(harness.Conn):
    """Length-prefixed frames on the agent's socket."""

    def __init__(self, agent: Agent) -> None:
        self.input, self.next_id, self.responses, self.goaway, self.pings = b"", 1, {}, None, []
        eventually("the ping is in time", lambda: self.greet(agent))
        self.read_frame()

    def greet(self, agent: Agent) -> bool:
        self.sock = self.tls = agent.connect()
        self.send_frame(harness.frame_pb.FrameHeader(ping={"token": 1}))
        if self.sock.recv(6, socket.MSG_PEEK)[4:] != bytes(2):
            return True
        self.close()
        return False


def platform(agent: Agent) -> "contextlib.closing[http.client.HTTPConnection]":
    """A connection to the agent's platform port."""
    address = agent.logged(r"WARNING.* platform=(\S+): every user")
    return contextlib.closing(http.client.HTTPConnection(address, timeout=DEADLINE_S))


def platform_request(agent: Agent, verb: str, path: str, body: object,
                     headers: dict[str, str]) -> tuple[int, Any]:
    """Returns the status, and the response's JSON or text. A body of None is not sent."""
    with platform(agent) as conn:
        conn.request(verb, path, None if body is None else json.dumps(body), headers)
        response = conn.getresponse()
        assert response.headers["Retry-After"] == ("10" if response.status == 503 else None)
        is_json = response.headers["Content-Type"] == "application/json"
        return response.status, json.load(response) if is_json else response.read().decode()
