# SPDX-License-Identifier: Apache-2.0
"""The run of tools/simulators/enclave as on the platform: builds or reads the image, starts the local
chain and the enclaves, and checks them."""
from __future__ import annotations

import argparse
import contextlib
import http.client
import json
import os
import pathlib
import re
import signal
import subprocess
import sys
import urllib.parse
from collections.abc import Callable
from typing import Any

import enclave_image
from devnet_base import ROOT, Failure, say
from enclave_checks import LOGS, Counts, GuestChecks, Plan, run_checks
from enclave_vm import Enclave, Parent, qemu_command

sys.path.append(str(ROOT / "tests/integration"))
from chain import KMS_APP, SAMPLE_APP, Chain, Host, derive  # noqa: E402
from harness import (BUILD, CHAIN_ID, DEADLINE_S, NOT_FOUND, UNAVAILABLE, CallError,  # noqa: E402
                     Closed, Conn, Wallet, eventually, kms_pb, parse_address)

# The Dockerfile's argument, the node's setting, and the value on a fresh local chain.
TRUST_ROOTS = [
    ("NOVA_KMS_CHAIN_ID", "CHAIN_ID", str(CHAIN_ID)),
    ("NOVA_KMS_APP_ID", "KMS_APP_ID", str(KMS_APP)),
    ("NOVA_KMS_APP_REGISTRY", "NOVA_APP_REGISTRY_ADDRESS", "0x5fbdb2315678afecb367f032d93f642f64180aa3"),
    ("NOVA_KMS_REGISTRY", "KMS_REGISTRY_ADDRESS", "0x9fe46736679d2d9a65f0992f2272de9f3c7fa6e0"),
    ("NOVA_KMS_GENERATIONS", "KMS_GENERATIONS_ADDRESS", "0x610178da211fef7d417bc0e6fed39f05609ad788")]
BUILD_ARGS = [f"--build-arg={argument}={value}" for argument, _, value in TRUST_ROOTS]
VALUE_BYTES = 600_000  # More than a vsock stream's window, so that it needs flow control.


class Node:
    """An enclave, reached as on the platform: through the reverse proxy, to port 8000."""

    def __init__(self, enclave: Enclave, host: Host) -> None:
        self.enclave, self.host = enclave, host
        self.url: str = host.publish(enclave.http_port)

    def wait(self, what: str, condition: Callable[[], Any]) -> Any:
        def attempt() -> Any:
            self.enclave.check_running()
            return condition()
        return eventually(what, attempt, every_s=0.5)

    def get(self, path: str, port: int | None = None) -> Any:
        """Returns a JSON page of the node or of another port, whatever its status."""
        def attempt() -> Any:
            conn = http.client.HTTPConnection("127.0.0.1", port or self.enclave.http_port, DEADLINE_S)
            with contextlib.closing(conn), contextlib.suppress(ConnectionError):  # Nothing listens yet.
                conn.request("GET", path)
                return json.load(conn.getresponse())
        return self.wait("a response to " + path, attempt)

    def register(self, chain: Chain) -> None:
        wallet = self.get("/v1/eth/address", self.enclave.odyn_port)["address"]
        key = self.get("/v1/encryption/public_key", self.enclave.odyn_port)["public_key_der"]
        chain.fund(wallet)
        chain.register(wallet, KMS_APP, self.url, bytes.fromhex(key[2:]))

    def call(self, caller: Wallet, request: Callable[[Conn], Any]) -> Any:
        """Runs request on a new connection. Retries the errors that a client would retry."""
        def attempt() -> list[Any]:
            name = urllib.parse.urlsplit(self.url).hostname
            try:
                with Conn(self.host.address, pem=caller.pem(), host=name) as kms:
                    return [request(kms)]
            except (CallError, Closed) as error:
                if isinstance(error, CallError) and error.code != UNAVAILABLE:
                    raise
                print(f"            retrying after: {error}", flush=True)
                return []
        return self.wait("a call succeeds", attempt)[0]


class Checks(GuestChecks):
    """The checks of a run as on the platform."""

    def __init__(self, chain: Chain, nodes: list[Node]) -> None:
        super().__init__([node.enclave for node in nodes])
        self.chain, self.nodes = chain, nodes
        self.caller = Wallet()
        self.key = self.value = b""

    def plan(self) -> Plan:
        checks = [(self.boot, True), (self.ready, True), (self.no_network, False),
                  (self.unprivileged, False), (self.memory_locked, False), (self.attestation, False),
                  (self.serve, True)]
        if len(self.nodes) > 1:
            checks.append((self.cluster, True))
        if len(self.nodes) > 2:
            checks.append((self.survive, True))
        return checks

    def boot(self) -> None:
        """the image boots, and the node waits for its registration"""
        self.chain.begin_register(self.caller.text, SAMPLE_APP)
        for node in self.nodes:
            node.wait("the enclave boots", node.enclave.has_booted.is_set)
            health = node.get("/health")
            assert health["status"] != "healthy", health
            start = node.wait("the node logs its start",
                              lambda: re.search(rb"node\.start .*\n", node.enclave.console.read_bytes()))
            assert b"build=production" in start[0], "the node is not a production build"

    def ready(self) -> None:
        """once registered, the node gets the master secret whose hash is on the chain"""
        for node in self.nodes:  # One at a time, as in docs/platform/deployment.md.
            node.register(self.chain)
            node.wait("the node is ready", lambda: node.get("/health") == {"status": "healthy"})
            held, on_chain = node.get("/status")["node"]["master_secret_hash"], self.chain.secret_hash()
            assert held == on_chain and int(on_chain, 16) != 0, (held, on_chain)

    def attestation(self) -> None:
        """the node reports that odyn-sim's documents do not come from AWS"""
        for node in self.nodes:
            node.wait("the node refuses the test root",
                      lambda: node.get("/status")["attestation"]["own"]["failed_step"] == "root")

    def serve(self) -> None:
        """an application derives a key and stores a value, through the reverse proxy"""
        self.key = self.nodes[0].call(self.caller, derive)
        assert len(self.key) == 32 and any(self.key), "the key is not 32 random bytes"
        self._write_and_read(self.nodes[0], self.nodes[:1])

    def cluster(self) -> None:
        """all nodes are voters, and serve the same key and value"""
        def is_complete(node: Node) -> bool:
            cluster = node.get("/status")["cluster"]
            return bool(cluster["seats"] == cluster["reachable"] + 1 == len(self.nodes))
        for node in self.nodes:
            node.wait("all voters are reachable", lambda: is_complete(node))
        self._write_and_read(self.nodes[0], self.nodes)

    def survive(self) -> None:
        """without the first enclave, the others keep the key and the value, and accept QUORUM writes"""
        first, *others = self.nodes
        self._write_and_read(first, [])
        first.enclave.terminate()
        self._read(others)
        self._write_and_read(others[0], others)

    def _write_and_read(self, writer: Node, readers: list[Node]) -> None:
        self.value = os.urandom(VALUE_BYTES)
        writer.call(self.caller, lambda kms: kms.call("Put", key=b"k", value=self.value,
                                                      durability=kms_pb.DURABILITY_QUORUM))
        self._read(readers)

    def _read(self, readers: list[Node]) -> None:
        def has_value(kms: Conn) -> bool:
            assert derive(kms) == self.key, "the derived key differs"
            try:
                return bool(kms.call("Get", key=b"k").value == self.value)
            except CallError as error:
                if error.code != NOT_FOUND:
                    raise
                return False
        for node in readers:  # A node outside the write's majority may get the value later.
            node.wait("the node has the value", lambda: node.call(self.caller, has_value))


def build_image(root: pathlib.Path) -> pathlib.Path:
    with subprocess.Popen([str(ROOT / "tools/release/image"), *BUILD_ARGS, "--keep", str(root)],
                          stdin=subprocess.DEVNULL, start_new_session=True) as build:
        try:
            if build.wait() != 0:
                raise Failure("tools/release/image failed")
        finally:
            if build.poll() is None:  # Interrupt it exactly once, and let it clean up.
                os.killpg(build.pid, signal.SIGINT)
                build.wait()
    return root


def odyn_port_of(image: enclave_image.Image) -> int:
    """Also checks that the image was built for the local chain."""
    settings = image.settings()
    for _, name, value in TRUST_ROOTS:
        if settings.get(name) != value:
            raise Failure(f"the image has {name}={settings.get(name, '')}, but the local chain needs "
                          f"{value}. Build it with: "
                          f"tools/release/image {' '.join(BUILD_ARGS)} --keep DIR")
    host, port = parse_address(settings["ODYN_URL"])
    if host != "127.0.0.1":
        raise Failure(f"the image expects Odyn on {host}, but the guest has it on 127.0.0.1")
    return int(port)


def run(options: argparse.Namespace, work: pathlib.Path) -> Counts:
    count = options.nodes or 3
    with contextlib.ExitStack() as stack:
        root = options.root or build_image(options.keep or work / "root")
        image = enclave_image.Image.read(root.resolve())
        odyn_port = odyn_port_of(image)
        boot = enclave_image.pack(image, odyn_port, BUILD / "bin")
        command = qemu_command(options.qemu, options.machine, boot, work)
        say(f"booting {count} x {options.machine} with {boot.kernel.name}")
        chain = stack.enter_context(contextlib.closing(Chain()))
        chain.deploy_generations()
        host = stack.enter_context(contextlib.closing(Host()))
        parent = Parent(parse_address(chain.helios.url), parse_address(host.env["https_proxy"]))
        nodes = []
        for number in range(1, count + 1):
            enclave = Enclave(command, parent, odyn_port, LOGS / f"enclave-{number}.log")
            stack.callback(enclave.terminate)
            nodes.append(Node(enclave, host))
        counts = run_checks(Checks(chain, nodes).plan(), [node.enclave.console for node in nodes])
    return counts
