# SPDX-License-Identifier: Apache-2.0
"""A devnet that is cheap enough to start hundreds of instances: without proxies or simulated delays."""
from __future__ import annotations

import functools
import pathlib
import re

from attestation_lib import measured_pcrs
from devnet_base import free_ports, until
from devnet_chain import KMS_APP_ID, Chain, cast
from devnet_lib import START_S, Devnet
from devnet_ways import Direct, Node, start_odyn, start_wire

SETTINGS = {"KMS_NODE_TICK_SECONDS": "1", "REGISTRY_REFRESH_SECONDS": "1", "HASH_CONFIRMATIONS": "1",
            "CONFIRMATION_SECONDS": "0",
            "DATA_SYNC_INTERVAL_SECONDS": "2", "START_WAIT_SECONDS": "4", "NODE_WORKERS": "1",
            "REGISTRY_CACHE_TTL_SECONDS": "20", "RATE_LIMIT_PER_MINUTE": "0"}
OTHER_IMAGE = "other-code"  # What custodians approve and withdraw, and the attacker runs.


@functools.cache
def other_measurement() -> str:
    return cast("keccak", "0x" + measured_pcrs(OTHER_IMAGE).hex())


class EagerChain(Chain):
    def confirm(self, hashes: list[str]) -> None:
        """Mines the transactions' block and its confirmation at once."""
        for _ in range(2):
            self.rpc("evm_mine")
        super().confirm(hashes)


class Light(Direct):
    """As on the platform, each start is a new instance that is registered when it listens. Its TLS port
    is published. The nodes read the chain through a shared wire, which stands for their provider."""

    DRAIN_S = 0

    def prepare(self) -> None:
        """Starts a provider, which all nodes use that are added from now on."""
        state = self.net.state
        name = "provider-%d" % len(state["processes"])
        state["provider"] = {"name": name, "wire": start_wire(
            self.net, name, "--target", state["rpc_url"].removeprefix("http://"))}
        state["settings"]["HELIOS_RPC_URL"] = "http://" + state["provider"]["wire"]["forward"]

    def add(self, nodes: list[Node], start: bool) -> None:
        for node in nodes:
            start_odyn(self.net, node, is_new=True)
            node.update(url="", listen="127.0.0.1:0", http="127.0.0.1:0")
            if self.net.state["has_wires"]:
                node["listen"] = "127.0.0.1:%d" % free_ports(1)[0]
                node["wire"] = start_wire(self.net, "wire-%d" % node["number"],
                                          "--target", node["listen"])
            environment, command = self.start_command(node)
            del environment["NODE_URL"]
            self.net.start_process(node["name"], command, environment)
        for node in nodes:
            node["http"] = self.await_log(node, r"node\.start .*http=(\S+)\s")
            node["listen"] = "127.0.0.1:" + self.await_log(node, r"tls\.renew done .*port=(\d+)\s")
            node["url"] = "https://" + (node["wire"]["forward"] if "wire" in node else node["listen"])
        self.net.state["nodes"] += nodes
        self.net.admit(nodes)

    def await_log(self, node: Node, pattern: str) -> str:
        def find() -> list[str]:
            return re.findall(pattern, pathlib.Path(self.net.running(node)["log"]).read_text())
        return until("%s did not listen" % node["name"], find, START_S)[0]


class LightDevnet(Devnet):
    @property
    def chain(self) -> Chain:
        return EagerChain(self.state["rpc_url"])

    @property
    def way(self) -> Light:
        return Light(self)

    def measurement(self, app_id: int, version_id: int) -> str:
        if app_id == KMS_APP_ID and version_id in self.state.get("other_versions", ()):
            return other_measurement()
        return super().measurement(app_id, version_id)
