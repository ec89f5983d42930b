# SPDX-License-Identifier: Apache-2.0
"""tools/devnet up --plain: a cluster on plain Nitro. It has AppRegistry, three chain sources, custodians
whose approval is required, and nodes under nova-runtime (devnet_hosts.py). A developer creates the
applications, and runs them with devnet_enclave.py.

As on real hosts, a node starts unregistered. Only the nodes of `up` itself are registered for you."""
from __future__ import annotations

import argparse
import json
import os
import shutil
import subprocess
from typing import Any

import devnet_custody
import devnet_folder
import devnet_safe
from attestation_lib import TEST_ROOT
from devnet_base import Failure, is_running, run, say
from devnet_chain import ADMIN, ADMIN_KEY, CONTRACTS
from devnet_enclave import IMAGES
from devnet_hosts import Hosts
from devnet_lib import START_S, Devnet
from devnet_ways import Node

KMS_APP_ID = 1
NODE_COUNT = 3
SOURCE_MS = 50

GUIDES = "the operator sends the transactions that novakmsctl doctor, upgrade and recover print"
REFUSED = {  # The commands that make no sense here, and why.
    "enroll-version": "add-node --version N starts another image, and " + GUIDES,
    "register-instance": "a wallet is registered only once, and " + GUIDES,
    "deprecate-version": GUIDES,
    "revoke-version": GUIDES,
    "fail-instance": "there is no administrator; use stop-instance",
    "set-app-status": "the operator uses novakmsctl app serve and app suspend",
    "reload-proxy": "no proxy terminates the nodes' TLS",
}


def check_options(options: argparse.Namespace) -> None:
    conflicts = {"--direct": options.direct, "--no-start": not options.start,
                 "--no-custodians": not options.custodians, "--no-generations": not options.generations,
                 "--no-wires": options.wires is False}
    for name, is_given in conflicts.items():
        if is_given:
            raise Failure("%s cannot be combined with --plain" % name)


class PlainDevnet(Devnet):
    PROGRAM_NAMES = ("nova-kms", "nova-runtime", "novakmsctl")
    # "direct": clients reach the nodes without a proxy.
    KIND = {"plain": True, "direct": True, "kms_app_id": KMS_APP_ID}

    @property
    def way(self) -> Hosts:
        return Hosts(self)

    @property
    def apps(self) -> dict[str, int]:
        return {"kms": KMS_APP_ID}

    def measurement(self, app_id: int, version_id: int) -> str:
        """Of the image that `add-node --version` names. On chain it may have another version id."""
        return self.way.measurement(version_id)

    def up(self, options: Any) -> None:
        check_options(options)
        own = {"nodes": 0, "sources": SOURCE_MS if options.sources is None else options.sources,
               "approval": "RECOVERY_CUSTODIANS" not in dict(options.set or ())}
        super().up(argparse.Namespace(**{**vars(options), **own}))
        shutil.rmtree(self.dir / IMAGES, ignore_errors=True)  # They were built for another cluster.
        if own["approval"]:
            devnet_folder.write(self, options.strict)
        if options.nodes > 0:
            say("starting the enclaves")
            self.register(self.add_nodes(options.nodes))

    def deploy_contracts(self, has_generations: bool, has_safe: bool) -> None:
        if has_safe:
            self.state["safe"] = devnet_safe.deploy(self.state["rpc_url"], self.dir)
            self.impersonate(self.safe.address)
            devnet_custody.owner_key(self.dir).unlink()
        output = run("make", "--silent", "-C", str(CONTRACTS), "deploy-cluster",
                     RPC_URL=self.state["rpc_url"], PRIVATE_KEY=ADMIN_KEY, SALT="0",
                     OWNER=self.safe.address if has_safe else ADMIN)
        printed = dict(line.split() for line in output.split("\n") if len(line.split()) == 2)
        self.state.update(nova_app_registry=printed["AppRegistry:"],
                          kms_registry=printed["KMSRegistry:"],
                          kms_generations=printed["KMSGenerations:"])

    def register_apps(self) -> None:
        """The contract creates the KMS's app."""

    def send(self, transaction: dict[str, str]) -> None:
        """Sends a transaction as the operator. It has `to`, `data`, and `value` in decimal wei."""
        if "safe" in self.state:
            self.safe.execute(transaction)
            return
        fields = {"from": ADMIN, "to": transaction["to"], "data": transaction["data"],
                  "value": hex(int(transaction["value"]))}
        self.chain.confirm([self.chain.rpc("eth_sendTransaction", fields)])

    def register(self, nodes: list[Node]) -> None:
        """Registers the first nodes of a new cluster, with the transaction that doctor prints."""
        say("registering the nodes")
        done = subprocess.run([
            self.state["programs"]["novakmsctl"], "doctor", "--new-cluster", "--json",
            "--cluster", self.state["cluster_file"], "--attestation-root", TEST_ROOT,
            "--anchor-dir", str(devnet_custody.anchor_dir(self.dir)), "--timeout", "%ds" % START_S,
            *self.additions(nodes)], capture_output=True, text=True, check=False,
            env={k: v for k, v in os.environ.items() if k.endswith("SAN_OPTIONS")})
        problems = json.loads(done.stdout or "{}").get("problems", [])
        found = [p["transactions"][0] for p in problems if p["id"] == "unregistered"]
        if not found:
            raise Failure("doctor printed no transaction: %s" % (problems or done.stderr.strip()))
        self.send(found[0])

    def additions(self, nodes: list[Node]) -> list[str]:
        """The options with which a guide registers nodes of one image."""
        return ["--add", ",".join(node["url"] for node in nodes),
                "--measurement", self.way.measurement(nodes[0]["version"])]

    def await_started(self, nodes: list[Node], limit_s: float) -> None:
        """The nodes respond already, and do nothing else until they are registered."""
        if (rule := devnet_folder.rule(self, nodes[0]["version"])) != "off":
            say("custodians accept this version with --strict-rule " + rule)
        say("not registered yet; add this to novakmsctl doctor, upgrade or recover:")
        print("    " + " ".join(self.additions(nodes)))

    def instance_id(self, node: Node) -> int:
        return super().instance_id(node) if "wallet" in node else 0

    def generation_count(self) -> int:
        return int(self.chain.call(self.state["kms_generations"], "count()")[0], 16)

    def stop_on_chain(self, node: Node) -> None:
        if self.instance_id(node) != 0:
            super().stop_on_chain(node)

    def down(self) -> None:
        for node in self.nodes:
            if is_running(self.find_process(node["name"])):
                self.way.kill(node)
        super().down()
