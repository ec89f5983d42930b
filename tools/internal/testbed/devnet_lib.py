# SPDX-License-Identifier: Apache-2.0
"""A devnet: what runs in one directory, and what can be done to it. See tools/devnet."""
from __future__ import annotations

import contextlib
import fcntl
import functools
import hashlib
import json
import os
import pathlib
import shutil
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from typing import Any

import devnet_custody
import devnet_safe
import devnet_sequencer
import devnet_sources
from attestation_lib import image_of, measured_pcrs
from devnet_base import (SERVERS, Failure, Process, http, is_running, last_line, program, reap, run, say,
                         started_at, stop, until)
from devnet_chain import (ADMIN, ADMIN_KEY, APP_STATUS, CHAIN_ID, CONTRACTS, KMS_APP_ID, MULTICALL,
                          NOBODY, PROGRAMS, SAMPLE_APP_ID, Chain, artifact, cast, deployed_addresses)
from devnet_hosts import Hosts
from devnet_sources import Source
from devnet_ways import Direct, Node, Platform

FUNDS_WEI = 10**18
START_S = 120
ORDER_S = 10  # How long a wire may take to obey.


@functools.cache
def kms_measurement(version_id: int) -> str:
    return cast("keccak", "0x" + measured_pcrs(image_of(version_id)).hex())


class Devnet:
    """What runs in one directory. `state` is devnet.json, written after each step."""

    PROGRAM_NAMES: tuple[str, ...] = ("nova-kms", "odyn-sim", "novakmsctl")
    KIND: dict[str, Any] = {}  # What a subclass adds to the first state.

    def __init__(self, directory: str | pathlib.Path) -> None:
        self.dir = pathlib.Path(directory).absolute()
        self.file = self.dir / "devnet.json"
        self.state: dict[str, Any] = {}
        self.reload()

    def reload(self) -> None:
        self.state = json.loads(self.file.read_text()) if self.file.exists() else {}

    def save(self) -> None:
        new = self.dir / "devnet.json.new"
        new.write_text(json.dumps(self.state, indent=2) + "\n")
        new.replace(self.file)

    def require(self) -> None:
        if "cluster_file" not in self.state:
            raise Failure("no devnet runs in %s; start one with tools/devnet up" % self.dir)

    @contextlib.contextmanager
    def changing(self) -> Iterator[None]:
        """One command at a time changes what runs; it sees what the others did."""
        with open(self.dir / "lock", "w", encoding="ascii") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            self.reload()
            self.require()
            yield
            self.save()

    @property
    def chain(self) -> Chain:
        return Chain(self.state["rpc_url"], self.state.get("safe", {}).get("address", ADMIN))

    @property
    def safe(self) -> devnet_safe.Safe:
        if "safe" not in self.state:
            raise Failure("this devnet has no Safe; start it with --safe")
        return devnet_safe.Safe(self.state["rpc_url"], **self.state["safe"])

    @property
    def way(self) -> Direct | Platform | Hosts:
        """How nodes are run here."""
        return Direct(self) if self.state["direct"] else Platform(self)

    @property
    def apps(self) -> dict[str, int]:
        return {"kms": KMS_APP_ID, "sample": SAMPLE_APP_ID}

    @property
    def nodes(self) -> list[Node]:
        return list(self.state["nodes"])

    @property
    def sources(self) -> list[Source]:
        """Empty if the nodes read the chain through Helios."""
        return [Source(**source) for source in self.state.get("sources", ())]

    @property
    def client_rpc_urls(self) -> str:
        """The value of --rpc-url. A distribution's libcurl trusts only the system's CAs, so clients use
        the sources' plain ports."""
        return ",".join(source.plain for source in self.sources) or str(self.state["rpc_url"])

    # --- processes

    def start_process(self, name: str, command: list[str],
                      environment: dict[str, str] | None = None) -> Process:
        """One that was started before goes on in its log. Without an environment it has ours, but for
        what would lead its connections elsewhere."""
        log = self.dir / (name + ".log")
        before = self.find_process(name)
        if environment is None:
            environment = {k: v for k, v in os.environ.items() if not k.lower().endswith("_proxy")}
            environment["HOME"] = str(self.dir)  # Some keep files there.
        if not before:
            log.write_bytes(b"")
        with open(log, "ab") as out:  # Another process may append to it too.
            # A session of its own: Ctrl-C reaches devnet alone, which then stops all in order.
            child = subprocess.Popen(command, cwd=self.dir, env=environment,
                                     stdin=subprocess.DEVNULL, stdout=out, stderr=out,
                                     start_new_session=True)
        SERVERS.append(child)
        process = {"name": name, "pid": child.pid, "started": started_at(child.pid),
                   "log": str(log)}
        if before:
            before.update(process, is_shut_down=False)
        else:
            self.state["processes"].append(process)
        self.save()
        return before or process

    def find_process(self, name: str) -> Process | None:
        found: list[Process] = [p for p in self.state["processes"] if p["name"] == name]
        return found[0] if found else None

    def await_line(self, process: Process, start: str, since: int = 0) -> str:
        """The rest of the first line that begins so, from a byte of the log on."""
        log = pathlib.Path(process["log"])

        def look() -> list[str]:
            reap()
            lines = log.read_bytes()[since:].decode(errors="replace").split("\n")
            found = [line[len(start):] for line in lines[:-1] if line.startswith(start)]
            if not found and not is_running(process):
                raise Failure("%s stopped: %s" % (process["name"], last_line(log)))
            return found

        return until("%s did not start" % process["name"], look, START_S)[0]

    def start_server(self, name: str, command: list[str], start: str) -> str:
        """Starts what prints a line when it is ready; gives the rest of that line."""
        log = self.dir / (name + ".log")
        since = log.stat().st_size if self.find_process(name) and log.exists() else 0
        return self.await_line(self.start_process(name, command), start, since)

    # --- starting and stopping everything

    def up(self, options: Any) -> None:
        programs = {name: program(options.build, name) for name in self.PROGRAM_NAMES}
        if any(map(is_running, self.state.get("processes", ()))):
            raise Failure("a devnet runs in %s already; tools/devnet down stops it" % self.dir)
        say("building the contracts; the first run downloads Foundry with npm")
        run("make", "-C", str(CONTRACTS), "build")
        self.state = {"chain_id": CHAIN_ID, "kms_app_id": KMS_APP_ID, "programs": programs,
                      "admin": {"address": ADMIN, "private_key": ADMIN_KEY},
                      "direct": options.direct, "settings": dict(options.set or ()),
                      "has_wires": options.nodes > 1 if options.wires is None else options.wires,
                      "call_ms": options.call_ms, "register_after_s": options.register_after,
                      "block_ms": getattr(options, "block_ms", devnet_sequencer.BLOCK_MS),
                      "nodes": [], "past": [], "processes": [], **self.KIND}
        devnet_custody.write_owner_key(self.dir)
        if (developer := self.dir / devnet_custody.HOMES / "developer").exists():  # It may have edits.
            kept = developer.rename(tempfile.mkdtemp(prefix="former-developer-", dir=self.dir))
            say(f"the developer's files of the last devnet are now in {kept}")
        shutil.rmtree(self.dir / devnet_custody.HOMES, ignore_errors=True)  # Their chain is gone.
        if getattr(options, "custodians", False) and "RECOVERY_CUSTODIANS" not in self.state["settings"]:
            listed = devnet_custody.make_custodians(self.dir)
            if getattr(options, "approval", False):
                self.state["has_approval"] = True
                listed.write_text(listed.read_text() + "approval on\n")
            self.state["settings"]["RECOVERY_CUSTODIANS"] = str(listed)
            # `backup` refuses to replace the file of an earlier devnet, which had another secret.
            self.state["drill_backup"] = str(self.dir / time.strftime("kms-%Y%m%d-%H%M%S.backup"))
        elif getattr(options, "approval", False):
            raise Failure("--approval needs the devnet's own custodians")
        self.start_chain()
        if getattr(options, "sources", None) is not None:
            self.start_sources(options.sources)
        self.way.prepare()
        self.deploy(getattr(options, "generations", False), getattr(options, "safe", False))
        self.register_apps()
        self.write_cluster_file()
        count = options.nodes
        if options.start and not options.together:
            count = min(count, 1)  # The others join when it serves.
        if count > 0:
            self.add_nodes(count, options.start)
        self.save()

    def write_cluster_file(self) -> None:
        """Does the work of `novakmsctl cluster init`, which older releases lack."""
        values = {"app_registry": self.state["nova_app_registry"], **self.state,
                  "rpc_url": self.client_rpc_urls}
        names = "chain_id", "app_registry", "kms_app_id", "kms_registry", "kms_generations", "rpc_url"
        path = self.dir / "kms.cluster"
        path.write_text("".join("%s=%s\n" % (name, values.get(name, "")) for name in names))
        self.state["cluster_file"] = str(path)

    def start_chain(self) -> None:
        say("starting the chain")
        self.state["rpc_url"] = "http://" + self.start_server(
            "anvil", [str(PROGRAMS / "anvil"), "--port", "0", "--chain-id", str(CHAIN_ID),
                      *devnet_sequencer.ANVIL_OPTIONS], "Listening on ")

    def start_sources(self, delay_ms: int) -> None:
        say("starting the chain sources")
        self.state.update(sources_ca=str(devnet_sources.make_ca(self.dir)), source_ms=delay_ms)
        self.state["sources"] = [vars(self.start_source(i + 1)) for i in range(devnet_sources.COUNT)]

    def start_source(self, number: int) -> Source:
        state = self.state
        command = devnet_sources.prepare(pathlib.Path(state["sources_ca"]), number, state["rpc_url"])
        return Source.parse(self.start_server(
            "source-%d" % number, [*command, "--delay-ms", str(state["source_ms"])],
            devnet_sources.READY))

    def set_fault(self, source: Source, fault: str, wallet: str | None = None) -> None:
        """Replaces the source's fault by one of FAULTS, or by "lie": the source then shows the wallet as
        an active instance of the sample app. By default that is the sample app's own wallet."""
        if fault != "lie":
            settings = devnet_sources.FAULTS[fault]
        elif "sample_app" in self.state:
            settings = {"registry": self.state["nova_app_registry"],
                        "forged": {wallet or self.state["sample_app"]["wallet"]: SAMPLE_APP_ID}}
        else:
            raise Failure("lie forges an instance of the sample app, which this devnet does not have")
        source.set(**{"reset": True, "delay_ms": self.state["source_ms"], **settings})

    def head_age_s(self) -> float:
        head = self.chain.rpc("eth_getBlockByNumber", "latest", False)
        return time.time() - int(head["timestamp"], 16)

    def start_blocks(self, catch_up_speed: float = 0) -> None:
        if is_running(self.find_process("sequencer")):
            raise Failure("the chain is not halted")
        self.start_process("sequencer", [
            sys.executable, devnet_sequencer.__file__, self.state["rpc_url"],
            str(self.state["block_ms"]), str(catch_up_speed)])

    def stop_blocks(self) -> None:
        """Transactions stay pending until start_blocks."""
        stop([p for p in self.state["processes"] if p["name"] == "sequencer"])

    def deploy(self, has_generations: bool, has_safe: bool = False) -> None:
        say("deploying the contracts")
        self.chain.rpc("anvil_setCode", MULTICALL, artifact("Multicall")["deployedBytecode"]["object"])
        self.deploy_contracts(has_generations, has_safe)
        # Until here a block for each transaction: forge looks for receipts only every 7 seconds.
        self.chain.rpc("evm_setAutomine", False)
        self.start_blocks()

    def make(self, target: str, **variables: str) -> list[str]:
        """Runs a target of contracts/Makefile, and returns the addresses that it has deployed."""
        return deployed_addresses(run(
            "make", "--no-print-directory", "-C", str(CONTRACTS), "RPC_URL=" + self.state["rpc_url"],
            target, PRIVATE_KEY=ADMIN_KEY, **variables))

    def deploy_contracts(self, has_generations: bool, has_safe: bool) -> None:
        self.state["nova_app_registry"], self.state["verifier"] = self.make("deploy-dev")
        self.deploy_kms(has_generations, has_safe)

    def deploy_kms(self, has_generations: bool, has_safe: bool) -> None:
        """Step 2 of docs/platform/deployment.md."""
        registry, = self.make("deploy", NOVA_APP_REGISTRY_PROXY=self.state["nova_app_registry"])
        self.state["kms_registry"] = registry
        self.make("set-app-id", CONTRACT_ADDRESS=registry, KMS_APP_ID=str(KMS_APP_ID))
        if has_generations:
            self.state["kms_generations"], = self.make("deploy-generations", CONTRACT_ADDRESS=registry)
        if has_safe:
            self.hand_over_to_safe()

    def impersonate(self, address: str) -> None:
        self.chain.rpc("anvil_impersonateAccount", address)
        self.chain.rpc("anvil_setBalance", address, hex(10_000 * FUNDS_WEI))

    def hand_over_to_safe(self) -> None:
        """The Safe owns KMSRegistry and both apps. The devnet's own commands stand for the platform, and
        impersonate it."""
        safe = devnet_safe.deploy(self.state["rpc_url"], self.dir)
        self.chain.transact(self.state["kms_registry"], "transferOwnership(address)", safe["address"])
        self.impersonate(safe["address"])
        self.state["safe"] = safe
        self.chain.transact(self.state["kms_registry"], "acceptOwnership()")
        devnet_custody.owner_key(self.dir).unlink()

    def down(self) -> None:
        """Nodes first, so that they can still finish what they ask of chain and Odyn."""
        processes = self.state["processes"]
        stop([p for p in processes if p["name"].startswith("node-")], self.way.DRAIN_S)
        stop(processes)
        self.file.unlink(missing_ok=True)

    # --- apps and instances on the chain

    def register_apps(self) -> None:
        say("registering the apps")
        sample_code = hashlib.sha256(b"a sample application")
        key_file = self.dir / "sample.key"
        ctl = self.state["programs"]["novakmsctl"]
        verb = "show" if key_file.exists() else "new"
        wallet = run(ctl, "identity", verb, str(key_file)).split()[0]
        self.state["measurements"] = {str(KMS_APP_ID): kms_measurement(1),
                                      str(SAMPLE_APP_ID): "0x" + sample_code.hexdigest()}
        # It runs in no enclave, so that it has no key of one.
        sample = {"name": "sample", "app_id": SAMPLE_APP_ID, "wallet": wallet,
                  "key_file": str(key_file), "tee_pubkey": "0x", "url": "https://sample.example"}
        sent = (self.create_app(KMS_APP_ID, self.state["kms_registry"])
                + self.create_app(SAMPLE_APP_ID, NOBODY))
        self.chain.confirm([*sent, self.chain.send(*self.registration(sample, 1))])
        self.state["sample_app"] = sample

    def measurement(self, app_id: int, version_id: int) -> str:
        """A version's codeMeasurement. For the KMS app it matches the PCRs of its odyn-sim."""
        if app_id == KMS_APP_ID and version_id > 1:
            return kms_measurement(version_id)
        return str(self.state["measurements"][str(app_id)])

    def create_app(self, app_id: int, contract: str) -> list[str]:
        platform, send = self.state["nova_app_registry"], self.chain.send
        return [
            send(platform, "createAppWithId(uint256,address,string,address)", app_id, contract,
                 "devnet", NOBODY),
            send(platform, "setVerifier(uint256,address)", app_id, self.state["verifier"]),
            send(platform, "enrollVersion(uint256,string,bytes32,string)", app_id, "1.0.0",
                 self.state["measurements"][str(app_id)], "devnet"),
        ]

    def admit(self, nodes: list[Node]) -> None:
        """Funds nodes and registers them."""
        sent = []
        for node in nodes:
            sent += [self.chain.send(node["wallet"], value_wei=FUNDS_WEI),
                     self.chain.send(*self.registration(node, node.get("version", 1)))]
        self.chain.confirm(sent)

    def registration(self, instance: dict[str, Any], version_id: int) -> tuple[Any, ...]:
        """The call that registers an instance, with the proof that the verifier wants."""
        key_hash = cast("keccak", instance["tee_pubkey"])
        measurement = self.measurement(instance["app_id"], version_id)
        proof = cast("keccak", cast("abi-encode", "f(bytes32,address,bytes32)", measurement,
                                    instance["wallet"], key_hash))
        return (self.state["nova_app_registry"],
                "registerInstance(uint256,uint256,address,string,bytes,bytes)", instance["app_id"],
                version_id, instance["wallet"], instance["url"], instance["tee_pubkey"], proof)

    # --- nodes

    def add_nodes(self, count: int = 1, start: bool = True,
                  settings: dict[str, str] | None = None, **own: Any) -> list[Node]:
        """So many more, registered and, unless told otherwise, started. own: their `version` on chain
        and their `program`, if these are not the devnet's."""
        last = max((int(n["name"][5:]) for n in self.nodes), default=0)
        image = self.state.get("version_settings", {}).get(str(own.get("version")), {})
        nodes: list[Node] = [
            {"name": "node-%d" % number, "number": number, "app_id": self.state["kms_app_id"],
             "settings": {**image, **(settings or {})}, **own}
            for number in range(last + 1, last + 1 + count)]
        self.way.add(nodes, start)
        return nodes

    def node(self, name: str) -> Node:
        """By number, name or URL."""
        name = "node-" + name if name.isdecimal() else name.rstrip("/")
        for node in self.nodes:
            if name in (node["name"], node.get("url", node["name"]).rstrip("/")):
                return node
        raise Failure("'%s' is no node here: it must be one of %s"
                      % (name, ", ".join(n["name"] for n in self.nodes)))

    def running(self, node: Node) -> Process:
        process = self.find_process(node["name"])
        if process is None or not is_running(process):
            raise Failure("%s does not run" % node["name"])
        return process

    def kill(self, node: Node) -> None:
        self.running(node)["is_shut_down"] = True
        self.way.kill(node)
        self.save()

    def instance_id(self, node: Node) -> int:
        """0 if the node is not registered."""
        registry = self.state["nova_app_registry"]
        return int(self.chain.call(registry, "getInstanceByWallet(address)", node["wallet"])[1], 16)

    def kill_instances(self, ids: list[int]) -> None:
        """Kills nodes by their ids in the registry, which novakmsctl prints."""
        running = {self.instance_id(n): n for n in self.nodes
                   if is_running(self.find_process(n["name"]))}
        running.pop(0, None)
        if not set(ids) <= set(running):
            raise Failure("the running instances are %s" % sorted(running))
        for number in set(ids):
            self.kill(running[number])

    def stop(self, node: Node) -> None:
        self.running(node)["is_shut_down"] = True
        self.way.stop(node)
        self.save()

    def start(self, node: Node, version: int | None = None) -> None:
        if is_running(self.find_process(node["name"])):
            raise Failure("%s runs already" % node["name"])
        if version is not None:
            node["version"] = version
        self.way.start_again(node)

    def stop_on_chain(self, node: Node) -> None:
        self.platform("stopInstance(address)", node["wallet"])

    def remove_node(self, node: Node) -> None:
        """It leaves the registry too."""
        if is_running(self.find_process(node["name"])):
            self.way.end(node)
        self.stop_on_chain(node)
        names = [p["name"] for p in self.state["processes"]
                 if p["name"].endswith("-%d" % node["number"]) and not p["name"].startswith("source-")]
        stop([self.find_process(name) for name in names])
        self.state["nodes"].remove(node)
        self.state["processes"] = [p for p in self.state["processes"] if p["name"] not in names]
        self.save()

    def order(self, node: Node, word: str) -> str:
        """Tells a node's wire something, and gives its answer."""
        if "wire" not in node:
            raise Failure("%s has no cable to cut: start with --wires" % node["name"])
        host, port = node["wire"]["control"].split(":")
        try:
            with socket.create_connection((host, int(port)), ORDER_S) as control:
                control.sendall(word.encode() + b"\n")
                return control.makefile().readline().strip()
        except OSError as error:
            raise Failure("the wire of %s does not answer: %s" % (node["name"], error)) from None

    def await_ready(self, limit_s: float) -> None:
        """Waits until all nodes serve, except those that were shut down. A crash is a failure."""
        end = time.monotonic() + limit_s
        nodes = [n for n in self.nodes if not (self.find_process(n["name"]) or {}).get("is_shut_down")]
        if self.nodes and not nodes:
            raise Failure("all nodes are shut down; start one, or use add-node")
        for node in nodes:
            self.await_node(node, max(end - time.monotonic(), 0))

    def await_started(self, nodes: list[Node], limit_s: float) -> None:
        """Waits until nodes that have just started serve, or need people."""
        for node in nodes:
            self.await_node(node, limit_s, may_need_shares=True)

    def await_node(self, node: Node, limit_s: float, may_need_shares: bool = False) -> None:
        """Waits until the node serves. With may_need_shares it is enough that it waits for custodians,
        and that all waiting nodes name the same collector, or that it awaits approval."""
        def collector(other: Node) -> str | None:
            page = self.page(other) or {}
            return page.get("recovery", {}).get("collector") or None

        end = time.monotonic() + limit_s
        while (reason := self.unready(node)) is not None:
            if may_need_shares and "custodians to approve" in reason:
                say("%s is up: %s" % (node["name"], reason))
                return
            # A new node may wait for a moment although a member serves, until that member knows it.
            if (may_need_shares and collector(node)
                    and len(set(map(collector, self.nodes)) - {None}) == 1
                    and all(self.unready(other) is not None for other in self.nodes)):
                say("%s is up: %s" % (node["name"], self.unready(node)))
                return
            if not is_running(self.find_process(node["name"])) or time.monotonic() > end:
                raise Failure("%s is not ready: %s" % (node["name"], reason))
            time.sleep(0.1)
        say(node["name"] + " is ready")

    def unready(self, node: Node) -> str | None:
        """None when the node serves, or why it does not."""
        reap()
        process = self.find_process(node["name"])
        if process is None:
            return "it was not started"
        if not is_running(process):
            return "it has ended; the end of its log: " + last_line(process["log"])
        try:
            status, body = http("http://%s/health" % node["http"])
            return None if status == 200 else str(json.loads(body).get("reason", body))
        except (Failure, ValueError) as error:
            return str(error)

    def page(self, node: Node) -> dict[str, Any] | None:
        """What /status of a node says, None when it does not answer."""
        if not is_running(self.find_process(node["name"])):
            return None
        with contextlib.suppress(Failure, ValueError):
            page: dict[str, Any] = json.loads(http("http://%s/status" % node["http"])[1])
            return page
        return None

    # --- what an operator does

    @property
    def instances(self) -> list[dict[str, Any]]:
        """All that ever had a wallet here, by the names that commands take."""
        sample = [self.state["sample_app"]] if "sample_app" in self.state else []
        return [i for i in (*self.state["nodes"], *self.state["past"], *sample) if "wallet" in i]

    def instance(self, name: str) -> dict[str, Any]:
        for instance in self.instances:
            if instance["name"] == name:
                return instance
        raise Failure("'%s' is no instance here: it must be one of %s"
                      % (name, ", ".join(i["name"] for i in self.instances)))

    def platform(self, signature: str, *args: Any) -> None:
        self.chain.transact(self.state["nova_app_registry"], signature, *args)

    def enroll_version(self, app_id: int, custodians: list[int] | None = None) -> None:
        """A version of the KMS keeps the custodians of the previous version, unless others are given."""
        app = self.chain.call(self.state["nova_app_registry"], "getApp(uint256)", app_id)[1:]
        version_id = int(app[5], 16) + 1
        self.platform("enrollVersion(uint256,string,bytes32,string)", app_id, "next",
                      self.measurement(app_id, version_id), "devnet")
        if app_id == KMS_APP_ID:
            settings = self.state.setdefault("version_settings", {})
            settings[str(version_id)] = settings.get(str(version_id - 1), {})
            if custodians:
                listed = devnet_custody.make_custodians(self.dir, custodians, "list-%d.txt" % version_id,
                                                        max(2, len(custodians) // 2 + 1))
                if self.state.get("has_approval"):
                    listed.write_text(listed.read_text() + "approval on\n")
                settings[str(version_id)] = {"RECOVERY_CUSTODIANS": str(listed)}
        say("version %d is enrolled, with the measurement %s"
            % (version_id, self.measurement(app_id, version_id)))

    def set_app_status(self, app_id: int, status: str) -> None:
        self.platform("setAppStatus(uint256,uint8)", app_id, APP_STATUS.index(status.upper()))

    def append_generation(self, generation: int, *entry: str) -> None:
        """Appends as the owner. entry: the hash, the parent's hash and the encrypted parent, in hex."""
        self.chain.transact(self.state["kms_generations"], "append(uint32,bytes32,bytes32,bytes32)",
                            generation, *entry)

    def reset_hash(self) -> None:
        if "safe" in self.state:
            self.chain.transact(self.state["kms_registry"], "resetMasterSecretHash()")
            return
        run("make", "-C", str(CONTRACTS), "RPC_URL=" + self.state["rpc_url"], "reset-secret-hash",
            PRIVATE_KEY=ADMIN_KEY, CONTRACT_ADDRESS=self.state["kms_registry"])
