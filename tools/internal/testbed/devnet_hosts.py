# SPDX-License-Identifier: Apache-2.0
"""How a devnet runs its nodes with --plain: as an operator does on their own Nitro hosts.

An enclave is `nova-runtime --simulate` with nsm-sim. Unix sockets in the folder enclave-N replace vsock.
The host relays the enclave's TLS port, its pages and its log, and gives it a CONNECT proxy. The TLS port
and the proxy pass through a devnet-wire, so that they can be cut."""
from __future__ import annotations

import contextlib
import os
import shutil
import signal
from typing import TYPE_CHECKING

import devnet_folder
from attestation_lib import image_of, measured_pcrs
from devnet_base import ROOT, Failure, free_ports, is_running, last_line, stop, until
from devnet_chain import cast
from devnet_ways import START_S, Node, chain_access, start_wire, trust_roots

if TYPE_CHECKING:
    from devnet_lib import Devnet

PCR_BYTES = 48
# What the image of a cluster on plain Nitro must have, in the settings of a development build.
IMAGE_SETTINGS = {"NODE_REQUIRE_TEE_KEY": "true", "NODE_HTTP_API": "false"}


def pcrs_of(version: int) -> list[str]:
    joined = measured_pcrs(image_of(version))
    return [joined[at:at + PCR_BYTES].hex() for at in range(0, len(joined), PCR_BYTES)]


def folder_of(node: Node) -> str:
    """Relative to the devnet's directory, where its processes run: a socket's path must be short."""
    return "enclave-%d" % node["number"]


class Hosts:
    """Each node has a host of its own, and keeps its URL. Every start makes a new wallet, which is not
    registered. An enclave is terminated without a signal."""

    DRAIN_S = 0
    BOOT_S = START_S

    def __init__(self, net: Devnet) -> None:
        self.net = net

    # --- the enclave

    def measurement(self, version: int) -> str:
        return cast("keccak", "0x" + "".join(pcrs_of(version)))

    def environment(self, node: Node) -> dict[str, str]:
        """The image's variables, among them what a production build has built in."""
        return {**IMAGE_SETTINGS, **chain_access(self.net, node), **trust_roots(self.net),
                **devnet_folder.settings(self.net, node["version"]), **self.net.state["settings"],
                **node["settings"]}

    def start_enclave(self, node: Node, folder: str, environment: dict[str, str]) -> None:
        """Starts the process that has the node's name, and listens in the folder."""
        programs = self.net.state["programs"]
        self.net.start_server("nsm-%d" % node["number"], [
            str(ROOT / "tools/simulators/nsm-sim"), "--socket", folder + "/nsm",
            "--pcrs", ",".join(pcrs_of(node["version"]))], "nsm-sim ready")
        ports = free_ports(4)  # All enclaves share this machine's loopback device.
        addresses = {"ODYN_URL": "http://127.0.0.1:%d" % ports[0],
                     "NODE_RPC_LISTEN": "127.0.0.1:%d" % ports[2],
                     "NODE_HTTP_LISTEN": "127.0.0.1:%d" % ports[3]}
        node["inner"] = addresses["NODE_RPC_LISTEN"]  # For benchmarks, which bypass the relays.
        # What a sanitizer's build writes its reports by.
        passed = {k: v for k, v in os.environ.items() if k.endswith("SAN_OPTIONS")}
        self.net.start_process(node["name"], [
            programs["nova-runtime"], "--simulate", folder, "--ports", ",".join(map(str, ports)),
            node.get("program", programs["nova-kms"])], {**passed, **addresses, **environment})

    def kill(self, node: Node) -> None:
        """The runtime's process group includes the node."""
        process = self.net.find_process(node["name"])
        if process is not None and is_running(process):
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process["pid"], signal.SIGKILL)
        stop([process, self.net.find_process("nsm-%d" % node["number"])], 0)

    def stop(self, node: Node) -> None:
        raise Failure("a host terminates %s without a signal: use kill" % node["name"])

    def end(self, node: Node) -> None:
        self.kill(node)

    # --- the host

    def prepare(self) -> None:
        if shutil.which("socat") is None:
            raise Failure("socat is missing: tools/setup --devnet installs it")

    def prepare_host(self, node: Node) -> None:
        """Each host has a loopback address of its own."""
        net, number, folder = self.net, node["number"], folder_of(node)
        shutil.rmtree(net.dir / folder, ignore_errors=True)
        (net.dir / folder).mkdir()
        (net.dir / (node["name"] + ".log")).unlink(missing_ok=True)
        node["wire"] = start_wire(net, "wire-%d" % number, "--target", folder + "/enclave-8443",
                                  "--host", "127.0.1.%d" % ((number - 1) % 254 + 1))
        net.order(node, "open %s/parent-10000 %s" % (folder, node["wire"]["proxy"]))
        port, = free_ports(1)
        node.update(url="https://" + node["wire"]["forward"], http="127.0.0.1:%d" % port)
        net.start_process("pages-%d" % number, [
            "socat", "-t", "30", "TCP-LISTEN:%d,bind=127.0.0.1,reuseaddr,fork" % port,
            "UNIX-CONNECT:%s/enclave-8000" % folder])
        net.start_process("log-%d" % number, [
            "socat", "-u", "UNIX-LISTEN:%s/parent-10001,fork" % folder,
            "OPEN:%s.log,creat,append" % node["name"]])
        until("the host of %s did not listen" % node["name"], (net.dir / folder / "parent-10001").exists,
              START_S)

    def launch(self, node: Node) -> None:
        for name in ("nsm", "enclave-8443", "enclave-8000"):
            (self.net.dir / folder_of(node) / name).unlink(missing_ok=True)
        self.start_enclave(node, folder_of(node), self.environment(node))

    def await_wallet(self, node: Node) -> None:
        """Waits until the node responds through its host."""
        def identity() -> Node | None:
            process = self.net.find_process(node["name"])
            if process is not None and not is_running(process):
                raise Failure("%s stopped: %s" % (node["name"], last_line(process["log"])))
            shown: Node = (self.net.page(node) or {}).get("node", {})
            # The page can show the key before the wallet.
            return shown if shown.get("tee_pubkey") and int(shown["tee_wallet"], 16) != 0 else None

        shown = until("%s did not respond" % node["name"], identity, self.BOOT_S) or {}
        node.update(wallet=shown["tee_wallet"], tee_pubkey=shown["tee_pubkey"])
        self.net.save()

    def add(self, nodes: list[Node], start: bool = True) -> None:
        for node in nodes:
            node.setdefault("version", 1)
            devnet_folder.settings(self.net, node["version"])  # A faulty folder starts nothing.
            self.prepare_host(node)
            self.net.state["nodes"].append(node)
            self.launch(node)
        for node in nodes:
            self.await_wallet(node)

    def start_again(self, node: Node) -> None:
        """The previous instance stays registered until the operator stops it on chain."""
        past = self.net.state["past"]
        if "wallet" in node:
            count = sum(p["name"].startswith(node["name"] + ".") for p in past)
            past.append({"name": "%s.%d" % (node["name"], count + 1), "wallet": node.pop("wallet"),
                         "url": node["url"]})
        self.kill(node)
        self.launch(node)
        self.await_wallet(node)
