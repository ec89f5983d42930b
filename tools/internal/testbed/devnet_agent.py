# SPDX-License-Identifier: Apache-2.0
"""An application that signs and stores through novakms-agent, for tools/devnet demo and
tools/bench/failover. It has an application file and its own Odyn, and it retries nothing."""
from __future__ import annotations

import dataclasses
import itertools
import json
import os
import pathlib
import socket
import subprocess
import threading
import time
from collections.abc import Callable, Sequence
from typing import Any

from attestation_lib import CLIENT_ENVIRONMENT
from devnet_base import Failure, Process, http, until
from devnet_chain import KMS_APP_ID, SAMPLE_APP_ID
from devnet_lib import START_S, Devnet

TIMEOUT_S = 10  # The SDKs' default.
KINDS = ("sign", "put", "put_if", "sign", "put", "put_if", "get")
USER_COUNT = 50
UNKNOWN_STATUSES = (2, 4)  # After UNKNOWN or DEADLINE_EXCEEDED, a write may have been made.


@dataclasses.dataclass
class Call:
    number: int
    kind: str
    due_at: float
    late_s: float  # How long after due_at the call was sent.
    seconds: float | None = None  # From due_at to the response; None while it is in flight.
    error: str = ""
    maybe_executed: bool = False

    @property
    def is_write(self) -> bool:
        return self.kind.startswith("put")

    def finish(self, error: str = "", maybe_executed: bool = False) -> None:
        self.error, self.maybe_executed = error, maybe_executed
        self.seconds = time.monotonic() - self.due_at


class OpenLoop:
    """Starts `rate` calls a second, whether or not earlier calls have returned."""

    def __init__(self, rate: float, kinds: Sequence[str], begin: Callable[[Call], None]) -> None:
        self.calls: list[Call] = []
        self.done = threading.Event()
        self.thread = threading.Thread(target=self.pace, args=(rate, kinds, begin), daemon=True)
        self.thread.start()

    def pace(self, rate: float, kinds: Sequence[str], begin: Callable[[Call], None]) -> None:
        began_at = time.monotonic()
        for number, kind in enumerate(itertools.cycle(kinds)):
            due_at = began_at + number / rate
            if self.done.wait(due_at - time.monotonic()):
                return
            self.calls.append(Call(number, kind, due_at, time.monotonic() - due_at))
            try:
                begin(self.calls[-1])
            except OSError as error:
                self.calls[-1].finish(str(error))

    def count(self, kind: str, since_at: float = 0) -> int:
        """Counts successful calls."""
        return sum(call.kind == kind and call.due_at >= since_at and call.seconds is not None
                   and not call.error for call in self.calls)

    def collect(self, since_at: float) -> list[Call]:
        """Returns the calls that were due until now, once each has finished or is overdue."""
        calls = [call for call in self.calls if call.due_at >= since_at]
        for call in calls:
            while call.seconds is None:
                if time.monotonic() > call.due_at + 2 * TIMEOUT_S:
                    call.finish("no response")
                time.sleep(0.05)
        return calls

    def stop(self) -> None:
        self.done.set()
        self.thread.join()
        self.collect(0)


class AgentApplication(OpenLoop):
    def __init__(self, net: Devnet, rpc_urls: str, rate: float) -> None:
        from agent_process import FrameConn  # Compiles the protocol's messages, which takes a while.

        self.net, self.rpc_urls = net, rpc_urls
        self.ctl = pathlib.Path(net.state["programs"]["novakmsctl"])
        self.environment = {**CLIENT_ENVIRONMENT, "PATH": os.environ["PATH"], "HOME": str(net.dir),
                            "https_proxy": "http://" + net.state["proxy"]}
        self.write_file()
        self.start_agent("agent", self.register("odyn-agent"))
        until("the agent did not listen", (net.dir / "agent.sock").exists, START_S)
        connector: Any = self  # FrameConn needs only connect().
        self.conn = FrameConn(connector)
        until("the application's first calls did not succeed", self.is_served, START_S)
        self.pending: dict[int, Call] = {}
        threading.Thread(target=self.receive, daemon=True).start()
        super().__init__(rate, KINDS, self.begin)

    def write_file(self) -> None:
        measurement = self.net.measurement(KMS_APP_ID, 1)
        for words in ("init --new", "key add users --type secp256k1 --per-user",
                      f"pin --cluster kms.cluster --app-id {SAMPLE_APP_ID} --measurement {measurement}"):
            done = subprocess.run([str(self.ctl), "app", *words.split()], cwd=self.net.dir, text=True,
                                  env=self.environment, capture_output=True, check=False)
            if done.returncode != 0:
                raise Failure(f"novakmsctl app {words} failed: {done.stderr.strip()}")

    def register(self, name: str) -> str:
        """Starts and registers an enclave's Odyn. Returns its URL."""
        net = self.net
        words = net.start_server(name, [net.state["programs"]["odyn-sim"], "--port", "0"],
                                 "odyn-sim ready ")
        odyn = dict(word.split("=", 1) for word in words.split())
        key = json.loads(http(odyn["url"] + "/v1/encryption/public_key")[1])["public_key_der"]
        net.chain.transact(*net.registration({"app_id": SAMPLE_APP_ID, "wallet": odyn["wallet"],
                                              "url": "https://app.example", "tee_pubkey": key}, 1))
        return odyn["url"]

    def start_agent(self, name: str, odyn_url: str, *more: str) -> Process:
        return self.net.start_process(name, [
            str(self.ctl.with_name("novakms-agent")), "--app", "novakms.app", "--odyn", odyn_url,
            "--rpc-url", self.rpc_urls, "--socket", name + ".sock", *more], self.environment)

    def connect(self) -> socket.socket:
        sock = socket.socket(socket.AF_UNIX)
        directory = os.open(self.net.dir, os.O_PATH)  # A socket's path has at most 107 bytes.
        try:
            sock.connect(f"/proc/self/fd/{directory}/agent.sock")
        finally:
            os.close(directory)
        return sock

    def frame(self, kind: str, number: int) -> tuple[bytes, int]:
        """Returns a request and its call id."""
        from harness import messages

        user = number % USER_COUNT
        requests: dict[str, tuple[str, dict[str, Any]]] = {
            "sign": ("KeyService/Sign", {"name": f"users#{user}", "input": bytes(32)}),
            "get": ("KmsService/Get", {"key": b"users/0"}),
            "put": ("KmsService/Put", {"key": b"users/%d" % user, "value": b"v",
                                       "durability": "DURABILITY_QUORUM"}),
            "put_if": ("KmsService/PutIf", {"key": b"locks/%d" % number, "value": b"v", "ttl_ms": 60000,
                                            "condition": "CONDITION_ABSENT"})}
        method, fields = requests[kind]
        payload = messages(method)[0](**fields).SerializeToString()
        data, call_id = self.conn.request_frame(method, payload, 1000 * TIMEOUT_S)
        return data, call_id

    def is_served(self) -> bool:
        for kind in "put", "sign":
            data, call_id = self.frame(kind, 0)
            self.conn.send(data)
            if self.conn.finish(call_id)[0].status:
                return False
        return True

    def begin(self, call: Call) -> None:
        data, call_id = self.frame(call.kind, call.number)
        self.pending[call_id] = call
        self.conn.sock.sendall(data)

    def receive(self) -> None:
        from harness import Closed

        while True:
            try:
                response = self.conn.read_frame()[0].response
            except Closed:  # Later calls fail when they are sent.
                return
            if call := self.pending.pop(response.call_id, None):
                call.finish(f"status {response.status}: {response.message}" if response.status else "",
                            response.status in UNKNOWN_STATUSES or response.details.HasField("stamp"))
