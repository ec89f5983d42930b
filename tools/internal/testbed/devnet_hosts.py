# SPDX-License-Identifier: Apache-2.0
"""How a devnet runs its nodes with --plain: as an operator does on their own Nitro hosts.

An enclave is `nova-runtime --simulate` with nsm-sim. Unix sockets in the folder enclave-N replace vsock.
The host relays the enclave's TLS port, its pages and its log, and gives it a CONNECT proxy. The TLS port
and the proxy pass through a devnet-wire, so that they can be cut.

A host has a loopback address, two slots, and HAProxy with the real configuration on its client port. A
slot is a link to an enclave's folder. Unlike on a real host, each node has a TLS port of its own."""
from __future__ import annotations

import contextlib
import os
import shutil
import signal
import sys
import time
from typing import TYPE_CHECKING, Any

import devnet_folder
from attestation_lib import image_of, measured_pcrs
from devnet_base import ROOT, Failure, free_ports, is_running, last_line, listens, stop, until
from devnet_chain import cast
from devnet_ways import START_S, Node, chain_access, start_wire, trust_roots

sys.path.append(str(ROOT / "tools/host"))
import restart  # noqa: E402

if TYPE_CHECKING:
    from devnet_lib import Devnet

Host = dict[str, Any]  # name, address, client_url, and slots: the name of each slot's latest node.
HAPROXY = shutil.which("haproxy", path=f"{ROOT}/.cache/bin:{os.environ.get('PATH', '')}:/usr/sbin")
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
    """A node keeps its host and its URL. Every start makes a new wallet, which is not registered. An
    enclave is terminated without a signal.

    Only `crash` and `reboot` restart an enclave. One that exits by itself has a bug, and stays down."""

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
        if not HAPROXY:
            raise Failure("haproxy is missing: tools/setup --devnet installs it")
        self.net.state.update(hosts=[], client_port=free_ports(1)[0])

    def host(self, name: str) -> Host:
        """By number, name or address."""
        hosts: list[Host] = self.net.state["hosts"]
        for host in hosts:
            if host["name"] in (name, "host-" + name) or host["address"] == name:
                return host
        raise Failure("'%s' is no host here: it must be one of %s"
                      % (name, ", ".join(host["name"] for host in hosts)))

    def running_on(self, host: Host) -> dict[str, Node]:
        """By slot."""
        return {slot: self.net.node(name) for slot, name in host["slots"].items()
                if is_running(self.net.find_process(name))}

    def start_proxy(self, host: Host) -> None:
        address = host["client_url"].removeprefix("https://")
        sockets = {"%s_%s" % (slot.upper(), kind): "unix@%s-%s/%s" % (host["name"], slot, file)
                   for slot in host["slots"]
                   for kind, file in (("TLS", "wire"), ("PAGES", "enclave-8000"))}
        self.net.start_process(host["name"] + "-clients", [
            str(HAPROXY), "-db", "-n", "256", "-f", str(ROOT / "tools/host/files/haproxy.cfg")],
            {"CLIENT_ADDRESS": address, **sockets})
        until("the client port of %s did not open" % host["name"], lambda: listens(address), START_S)

    def choose_host(self, version: int) -> Host:
        """The first that has a free slot and does not run this image, or else a new one."""
        hosts: list[Host] = self.net.state["hosts"]
        for host in hosts:
            versions = [node["version"] for node in self.running_on(host).values()]
            if len(versions) < len(host["slots"]) and version not in versions:
                return host
        address = "127.0.1.%d" % (len(hosts) + 1)
        hosts.append({"name": "host-%d" % (len(hosts) + 1), "address": address,
                      "client_url": "https://%s:%d" % (address, self.net.state["client_port"]),
                      "slots": {"a": "", "b": ""}})
        for stale in self.net.dir.glob(hosts[-1]["name"] + "-[ab]"):  # From an earlier devnet.
            stale.unlink()
        self.start_proxy(hosts[-1])
        return hosts[-1]

    def take_slot(self, node: Node) -> None:
        """The node's earlier slot, or else the first free one."""
        host = self.host(node["host"])
        free = [slot for slot in host["slots"] if slot not in self.running_on(host)]
        if not free:
            raise Failure("both slots of %s are in use" % host["name"])
        slot = next((name for name in free if host["slots"][name] == node["name"]), free[0])
        host["slots"][slot] = node["name"]
        link = self.net.dir / ("%s-%s" % (host["name"], slot))
        link.unlink(missing_ok=True)
        link.symlink_to(folder_of(node))

    def prepare_host(self, node: Node) -> None:
        """Chooses the node's host, and starts its relays."""
        for other in self.net.state["hosts"]:  # A removed node may have had this name and folder.
            for slot in [slot for slot, name in other["slots"].items() if name == node["name"]]:
                other["slots"][slot] = ""
                (self.net.dir / ("%s-%s" % (other["name"], slot))).unlink()
        host = self.choose_host(node["version"])
        node["host"] = host["name"]
        net, number, folder = self.net, node["number"], folder_of(node)
        shutil.rmtree(net.dir / folder, ignore_errors=True)
        (net.dir / folder).mkdir()
        (net.dir / (node["name"] + ".log")).unlink(missing_ok=True)
        node["wire"] = start_wire(net, "wire-%d" % number, "--target", folder + "/enclave-8443",
                                  "--host", host["address"])
        net.order(node, "open %s/wire %s" % (folder, node["wire"]["forward"]))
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
        self.take_slot(node)
        node["started_unix_s"] = time.time()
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

    def crash(self, node: Node) -> None:
        """Kills the enclave. Its slot starts the image again, after the same pause as on a real host."""
        self.net.kill(node)
        has_run_long = time.time() - node["started_unix_s"] >= restart.STABLE_S
        count = 0 if has_run_long else node.get("crash_count", 0)
        node["crash_count"] = count + 1
        time.sleep(restart.delay_s(count))
        self.start_again(node)

    def reboot(self, host: Host) -> list[Node]:
        """Returns the nodes that came back, which are those that ran."""
        nodes = list(self.running_on(host).values())
        for node in nodes:
            self.net.kill(node)
        stop([self.net.find_process(host["name"] + "-clients")], 0)
        self.start_proxy(host)
        for node in nodes:
            node["crash_count"] = 0
            self.start_again(node)
        return nodes
