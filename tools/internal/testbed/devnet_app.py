# SPDX-License-Identifier: Apache-2.0
"""An HTTP API client, for tools/devnet demo: it runs in an enclave of its own, whose runtime speaks
the nodes' HTTP API."""
from __future__ import annotations

import random
import ssl
import sys
import threading
import time

from devnet_base import ROOT
from devnet_chain import KMS_APP_ID, SAMPLE_APP_ID
from devnet_lib import Devnet

sys.path.append(str(ROOT / "tests/integration"))
from nova_runtime import Http, Instance, Odyn, Refused, Runtime  # noqa: E402

REGISTRY_S = 5  # How often it looks who is a node.
PAUSE_S = 0.5   # Between its steps, whose signatures Python makes slowly.


class Application:
    """Stores values, reads them, and asks for its wallet, until it is stopped."""

    def __init__(self, net: Devnet) -> None:
        self.net = net
        words = net.start_server("odyn-app", [net.state["programs"]["odyn-sim"], "--port", "0"],
                                 "odyn-sim ready url=")
        enclave = Odyn(words.split()[0])
        net.chain.transact(*net.registration({
            "app_id": SAMPLE_APP_ID, "wallet": enclave.address, "url": "https://app.example",
            "tee_pubkey": "0x" + enclave.tee_pubkey}, 1))
        host, port = net.state["proxy"].split(":")
        self.http = Http((host, int(port)),
                         ssl.create_default_context(cafile=net.state["certificate"]))
        self.runtime = Runtime(enclave, self.registry, self.http)
        self.nodes: list[Instance] = []
        self.looked_at = -float(REGISTRY_S)
        self.wallet = ""
        self.stored: list[str] = []
        self.refused = 0
        self.last_refusal = ""
        self.failures: list[str] = []
        self.done = threading.Event()
        self.thread = threading.Thread(target=self.work)

    def registry(self) -> list[Instance]:
        """The instances that are active on the chain, whether they run or not."""
        if time.monotonic() >= self.looked_at + REGISTRY_S:
            self.looked_at = time.monotonic()
            words = self.net.chain.call(self.net.state["nova_app_registry"],
                                        "getActiveInstances(uint256)", KMS_APP_ID)
            active = {"0x" + word[24:] for word in words[2:]}
            self.nodes = [Instance(i["url"], i["wallet"], i["tee_pubkey"].removeprefix("0x"))
                          for i in self.net.instances if i["wallet"].lower() in active and i["url"]]
        return self.nodes

    def work(self) -> None:
        try:
            while not self.done.wait(PAUSE_S):
                try:
                    self.step()
                except Refused as refused:  # It would try again later.
                    self.refused += 1
                    self.last_refusal = str(refused)
        except Exception as error:  # A thread must not end unheard.
            self.failures.append("the application: %s: %s" % (type(error).__name__, error))

    def step(self) -> None:
        wallet = self.runtime.app_wallet()
        if self.wallet and wallet != self.wallet:
            self.failures.append("the application's wallet was replaced")
        self.wallet = wallet
        key = "demo/app/%05d" % (len(self.stored) + self.refused)
        self.runtime.put(key, key.encode())
        self.stored.append(key)
        self.check(random.choice(self.stored))

    def check(self, key: str) -> None:
        value = self.runtime.get(key)
        if value != key.encode():
            self.failures.append("the application reads %r for %s" % (value, key))

    def start(self) -> None:
        self.thread.start()

    def stop(self) -> None:
        """And looks at everything once more."""
        self.done.set()
        self.thread.join()
        for key in self.stored:
            self.check(key)
        if self.runtime.app_wallet() != self.wallet:
            self.failures.append("the application's wallet was replaced")
        self.http.close()
