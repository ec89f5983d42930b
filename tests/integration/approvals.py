# SPDX-License-Identifier: Apache-2.0
"""Custodians who approve code, and members that whoever controls the registry has made up."""
from __future__ import annotations

import base64
import functools
import json
import pathlib
import subprocess
import threading
import types
import urllib.request
from collections.abc import Callable
from typing import Any

import harness
import scenario
from cluster import Cluster  # It makes the devnet's modules importable.
import devnet_base
from harness import Conn, node_pb, parse_address
from test_hostile_member import Hostile


class Custodians:
    """Three custodians, numbered from 1. Two of them approve."""

    def __init__(self, directory: pathlib.Path) -> None:
        self.directory = directory
        self.recipients = {}
        for number in 1, 2, 3:
            devnet_base.run("age-keygen", "-o", str(self.key(number)))
            self.recipients[number] = devnet_base.run("age-keygen", "-y", str(self.key(number)))
        lines = ["needed 2"] + ["%s Custodian %d" % (r, n) for n, r in self.recipients.items()]
        self.without_approval = directory / "custodians-off.txt"
        self.without_approval.write_text("\n".join(lines) + "\n")
        self.file = directory / "custodians.txt"
        self.file.write_text("\n".join([*lines, "approval on"]) + "\n")

    def key(self, number: int) -> pathlib.Path:
        return self.directory / ("custodian-%d.key" % number)

    def decrypt(self, number: int, file: bytes) -> bytes:
        return subprocess.run(["age", "-d", "-i", str(self.key(number))], input=file, check=True,
                              stdout=subprocess.PIPE).stdout


def ctl(node: dict[str, Any], *words: str) -> subprocess.CompletedProcess[str]:
    """Runs novakmsctl against one node."""
    return scenario.ctl(*words, "--server", node["url"], "--server-wallet", node["wallet"], code=None)


def connect(cluster: Cluster, number: int, pem: bytes | None = None) -> Conn:
    """Connects to a node directly, so that its wire does not matter."""
    return Conn(parse_address(cluster.node(number)["listen"]), pem=pem)


def call(cluster: Cluster, number: int, method: str, /, **fields: Any) -> Any:
    with connect(cluster, number) as conn:
        return conn.call(method, **fields)


class Intruder(Hostile):
    """An instance with a forged zkVerified flag. Without an image it has no enclave, and responds to
    GetAttestation with `document`. With one it is other code in a genuine enclave."""

    def __init__(self, cluster: Cluster, version: int, image: str | None = None) -> None:
        self.cluster, self.version, self.image = cluster, version, image
        self.document: Callable[[bytes], bytes | None] = self.own_document
        self.handlers: dict[str, Callable[[bytes], Any]] = {}
        self.node: dict[str, Any] = {}
        self.odyn_url = ""
        self.names_generation = True  # Generation 0, which is on every branch.
        self.other_calls: list[str] = []
        self.lock = threading.Lock()
        super().__init__(types.SimpleNamespace(register=self.prepare), lambda *_: None, lambda *_: None)
        cluster.net.admit([self.node])
        for number in cluster.numbers:
            harness.eventually("node-%d knows the intruder" % number,
                               functools.partial(self.is_known, number), every_s=0.3)

    def state(self) -> Any:
        state = super().state()
        state.generations_contract = bytes.fromhex(self.cluster.net.state["kms_generations"][2:])
        state.generation_hash = state.master_secret_hash if self.names_generation else b""
        return state

    def is_known(self, number: int) -> bool:
        try:
            with connect(self.cluster, number, self.wallet.pem()) as conn:
                conn.call("NodeService/GetStatus")
        except harness.Closed:
            return False
        return True

    def prepare(self, wallet: str, app_id: int, url: str, tee_pubkey: bytes) -> None:
        self.node = {"wallet": wallet, "app_id": app_id, "url": url, "version": self.version,
                     "tee_pubkey": "0x" + tee_pubkey.hex()}
        if self.image is None:
            return
        words = self.cluster.net.start_server("odyn-" + wallet, [
            harness.program("odyn-sim"), "--port", "0", "--image", self.image], "odyn-sim ready ")
        self.odyn_url = dict(word.split("=", 1) for word in words.split())["url"]
        tee_key = self.tee.private_numbers().private_value.to_bytes(48, "big")
        for route, key in ("wallet", self.wallet.key), ("encryption_key", tee_key):
            status, body = devnet_base.http("%s/_sim/%s" % (self.odyn_url, route),
                                            {"private_key": "0x" + key.hex()})
            assert status == 200, body

    def own_document(self, nonce: bytes) -> bytes | None:
        if self.image is None:
            return None
        request = urllib.request.Request(self.odyn_url + "/v1/attestation", json.dumps(
            {"nonce": base64.b64encode(nonce).decode()}).encode(), {"Content-Type": "application/json"})
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request) as response:
            return bytes(response.read())

    def _call(self, method: str, payload: bytes) -> Any:
        name = method.rsplit("/", 1)[1]
        if name in self.handlers:
            return self.handlers[name](payload)
        if name == "GetAttestation":
            document = self.document(node_pb.GetAttestationRequest.FromString(payload).nonce)
            return None if document is None else node_pb.GetAttestationResponse(document=document)
        self.other_calls.append(name)
        response = super()._call(method, payload)
        if name == "GetStatus":  # A node on AppRegistry ignores a member without this contract.
            response.generations_contract = self.state().generations_contract
        return response

    def call(self, number: int, method: str, **fields: Any) -> Any:
        """Calls a method of PeerService, and claims to hold the secret with `self.hash`."""
        with connect(self.cluster, number, self.wallet.pem()) as conn:
            return conn.call("PeerService/" + method, state=self.state(), **fields)

    def fetch(self, number: int, wanted: bytes) -> Any:
        """Like a joiner, it first waits until its registration is confirmed."""
        def attempt() -> list[Any]:
            try:
                return [self.call(number, "FetchMasterSecret", wanted_hash=wanted, nonce=bytes(32))]
            except harness.CallError as error:
                if "was registered less than" not in error.message:
                    raise
            return []
        return harness.eventually("the registration is confirmed", attempt, every_s=0.3)[0]

    def offer(self, secret: bytes) -> None:
        """From now on hands this secret to the cluster's nodes."""
        nodes = {}
        for number in self.cluster.numbers:
            for writer in call(self.cluster, number, "NodeService/GetStatus").writers:
                nodes[writer] = self.cluster.node(number)

        def give(_: Hostile, request: Any) -> Any:
            node = nodes[request.state.incarnation]
            with self.lock:
                self.victim = types.SimpleNamespace(
                    wallet=node["wallet"].lower(),
                    tee_pubkey=lambda: bytes.fromhex(node["tee_pubkey"].removeprefix("0x")))
                return self.sealed(request, secret=secret.hex())

        self.lie = give

    def leave(self) -> None:
        self.close()
        self.cluster.net.platform("stopInstance(address)", self.node["wallet"])
