# SPDX-License-Identifier: Apache-2.0
"""The events of tools/bench/failover, and their goals. Any event can follow any other."""
from __future__ import annotations

import argparse
import functools
import json
import re
import subprocess
import time
from collections.abc import Callable
from typing import Any, NamedTuple

import devnet_custody
import devnet_env
from devnet_agent import AgentApplication, Call
from devnet_base import SERVERS, Failure, http, is_running, stop, until
from devnet_chain import KMS_APP_ID, SAMPLE_APP_ID
from devnet_demo import note
from devnet_lib import START_S, Devnet
from devnet_sequencer import CATCH_UP_SPEED
from devnet_sources import COUNT, NAME_PREFIX
from devnet_ways import Node, start_helios
from pause import paused

RATE = 21  # Calls a second.
LIMIT_S = 1.0
UNKNOWN_WRITES_MAX = 5
REVOCATION_S = 15
NODE_COUNT = 3
FAULT_S = 12  # Longer than a call's timeout, and than the nodes' interval between registry reads.
MEMBERS_S = 35  # An agent reads the list of nodes every 30 s.
COUNTING_S = 60  # A multiple of the intervals at which nodes and agents read the chain.
DAY_S = 86400


class Rig:
    """The cluster and the application, with what the current event has found."""

    def __init__(self, net: Devnet, options: argparse.Namespace) -> None:
        self.net, self.options, self.version = net, options, 1
        net.up(argparse.Namespace(
            nodes=1, start=True, wires=True, together=False, direct=False, set=(), custodians=True,
            generations=True, build=options.build, call_ms=750, register_after=0,
            sources=None if options.helios else options.source_ms))
        net.await_ready(START_S)
        self.helios = start_helios(net, "helios-app") if options.helios else ""
        self.providers = [net.start_source(COUNT + 1 + i) for i in range(len(net.sources))]
        urls = self.helios or ",".join(provider.plain for provider in self.providers)
        self.application = AgentApplication(net, urls, RATE)
        self.ctl("permit $(novakmsctl identity new backup.key) --ttl 90d --identity owner.key "
                 "--out permission")

    def ctl(self, line: str, custodian: int | None = None) -> str:
        """Runs novakmsctl in the shell of a custodian, or of the operator."""
        script = devnet_env.enter(self.net, custodian) + "novakmsctl " + line
        done = subprocess.run(["bash", "-ec", script], stdin=subprocess.DEVNULL, capture_output=True,
                              text=True, check=False, start_new_session=True)
        if done.returncode != 0:
            raise Failure(f"novakmsctl {line} failed: {(done.stderr or done.stdout).strip()}")
        return done.stdout

    def register_caller(self) -> str:
        """Registers a new wallet as the identity of put(), and returns its address."""
        self.key_file = f"caller-{time.monotonic_ns()}.key"
        wallet = self.ctl("identity new " + self.key_file).split()[0]
        self.net.chain.transact(*self.net.registration({
            "app_id": SAMPLE_APP_ID, "wallet": wallet, "url": "https://app.example",
            "tee_pubkey": "0x"}, 1))
        time.sleep(2)  # Helios sees a block up to a second late.
        return wallet

    def put(self, node: Node | None) -> None:
        """Without a node, novakmsctl finds the nodes on chain."""
        server = f"--server {node['url']} --server-wallet {node['wallet']}" if node else ""
        self.ctl(f"put key value --durability quorum --identity {self.key_file} {server}")

    def await_voters(self) -> None:
        def is_settled(node: Node) -> bool:
            cluster = (self.net.page(node) or {}).get("cluster", {})
            return bool(self.net.unready(node) is None and cluster.get("seats") == len(self.net.nodes)
                        == cluster["reachable"] + 1 and cluster["conditional_writes"]["available"])
        until("the nodes did not settle", lambda: all(map(is_settled, self.net.nodes)), 2 * START_S)

    def count_signatures(self, node: Node) -> float:
        page = http(f"http://{node['http']}/metrics")[1]
        return sum(map(float, re.findall(r'^nova_kms_calls_total\{.*Sign".*\} (\S+)', page, re.M)))

    def prepare(self) -> None:
        """Restores three voters that the agent has had time to find, and looks which one it uses."""
        net, known_at = self.net, 0.0
        for node in net.nodes:
            if not is_running(net.find_process(node["name"])):
                net.remove_node(node)
        if len(net.nodes) < NODE_COUNT:
            net.add_nodes(NODE_COUNT - len(net.nodes), version=self.version)
            known_at = time.monotonic() + MEMBERS_S
        self.second_odyn = self.application.register("odyn-second")
        self.await_voters()
        time.sleep(max(known_at - time.monotonic(), 0))
        before = {node["name"]: self.count_signatures(node) for node in net.nodes}
        time.sleep(2 * LIMIT_S)
        self.used, *self.others = sorted(
            net.nodes, key=lambda node: before[node["name"]] - self.count_signatures(node))
        self.misses: list[str] = []
        self.judged_from_at = self.restarted_unix_s = 0.0

    def hold(self, seconds: float, restart_after_s: float = 1) -> None:
        """Waits, and meanwhile starts a second instance of the application."""
        time.sleep(restart_after_s)
        (self.net.dir / "restarted").unlink(missing_ok=True)
        self.restarted_unix_s = time.time()
        self.application.start_agent("agent-second", self.second_odyn, "--", "touch", "restarted")
        time.sleep(seconds - restart_after_s)

    def end_restart(self) -> str:
        stop([self.net.find_process(name) for name in ("agent-second", "odyn-second")])
        mark = self.net.dir / "restarted"
        if not self.restarted_unix_s:
            return "-"
        return f"{mark.stat().st_mtime - self.restarted_unix_s:.1f} s" if mark.exists() else "not yet"

    def excuse(self, recovery_s: float) -> None:
        """Calls had to fail until now, so only those after the recovery are judged."""
        self.judged_from_at = time.monotonic() + recovery_s
        note(f"calls are judged only from {recovery_s} s after the fault's end")
        time.sleep(recovery_s)


# --- nodes

def kill_used(rig: Rig) -> None:
    rig.net.kill(rig.used)
    rig.hold(FAULT_S)


def freeze(rig: Rig, nodes: list[Node]) -> None:
    children = {child.pid: child for child in SERVERS}
    with paused(*(children[rig.net.running(node)["pid"]] for node in nodes)):
        rig.hold(FAULT_S)
    if len(nodes) > NODE_COUNT // 2:
        rig.excuse(2)


def replace(rig: Rig, nodes: list[Node]) -> None:
    for node in nodes:
        rig.net.add_nodes(version=rig.version)
        rig.await_voters()
        rig.net.remove_node(node)
        rig.await_voters()


def distant(rig: Rig) -> None:
    for node in rig.net.nodes:
        rig.net.order(node, "delay 150")
    rig.hold(2 * FAULT_S)
    for node in rig.net.nodes:
        rig.net.order(node, "delay 0")


def upgrade(rig: Rig) -> None:
    rig.net.enroll_version(KMS_APP_ID)
    rig.version += 1
    replace(rig, [*rig.others, rig.used])
    rig.net.platform("revokeVersion(uint256,uint256)", KMS_APP_ID, rig.version - 1)


def rotate(rig: Rig) -> None:
    def step(options: str = "--yes --identity owner.key") -> Any:
        time.sleep(1)
        try:
            return json.loads(rig.ctl("rotate --json " + options))
        except Failure as failure:
            note(str(failure))
            return {}

    def generations() -> list[int]:
        return [node["generation"] for node in step("--status").get("nodes", ())]

    new = max(until("the nodes reported no generation", generations, START_S)) + 1
    until("the rotation did not start", lambda: bool(step().get("pending")), START_S)
    for number in range(1, devnet_custody.COUNT + 1):
        rig.ctl("recovery fetch --identity key.txt --out shares --measurement "
                + rig.net.measurement(KMS_APP_ID, rig.version), number)
    entry = until("the rotation was not ready", lambda: dict(step().get("transaction") or {}),
                  START_S)["entry"]
    rig.net.append_generation(new, entry["hash"], entry["parent_hash"], entry["encrypted_parent"])
    until("the nodes did not rotate", lambda: generations() == [new] * NODE_COUNT, 2 * START_S)


# --- the chain

def hold_helios(rig: Rig, url: str, seconds: float, **settings: Any) -> None:
    before = json.loads(http(url + "/_sim/settings", {})[1])
    http(url + "/_sim/settings", settings)
    rig.hold(seconds, seconds / 2)
    http(url + "/_sim/settings", before)


def stall_node(rig: Rig) -> None:
    seconds = rig.options.stall_seconds
    if rig.helios:
        hold_helios(rig, rig.used["helios_url"], seconds, follows=False)
        return
    rig.net.order(rig.used, "withhold " + NAME_PREFIX)
    rig.hold(seconds, seconds / 2)
    rig.net.order(rig.used, "heal")


def break_providers(rig: Rig, seconds: float, fault: str, **helios_settings: Any) -> None:
    if rig.helios:
        hold_helios(rig, rig.helios, seconds, **helios_settings)
        return
    for provider in rig.providers:
        rig.net.set_fault(provider, fault)
    rig.hold(seconds, seconds / 2)
    for provider in rig.providers:
        rig.net.set_fault(provider, "ok")


def break_source(fault: str, rig: Rig) -> None:
    """Also revokes a caller during the fault. A liar hides that revocation."""
    def is_revoked() -> bool:
        time.sleep(0.25)
        try:
            rig.put(rig.used)
        except Failure as failure:
            return "STOPPED" in str(failure)
        return False

    sources, wallet = (rig.net.sources[0], rig.providers[0]), rig.register_caller()
    rig.put(rig.used)
    for source in sources:
        rig.net.set_fault(source, fault, wallet)
    rig.net.platform("stopInstance(address)", wallet)
    revoked_at = time.monotonic()
    try:
        until("a revoked caller was not refused", is_revoked, REVOCATION_S)
        note(f"a revoked caller is refused after {time.monotonic() - revoked_at:.1f} s")
    except Failure as failure:
        rig.misses.append(str(failure))
    rig.hold(FAULT_S)
    for source in sources:
        rig.net.set_fault(source, "ok")


def back_up(rig: Rig) -> None:
    when = f"a backup with a head of {rig.net.head_age_s():.0f} s ago"
    try:
        rig.ctl("backup kms.backup --identity backup.key --permission permission")
        note(when + " succeeds")
    except Failure as failure:
        rig.misses.append(f"{when}: {failure}")


def halt(rig: Rig) -> None:
    """Behind Helios, nodes serve for only three minutes of a halt, so the backup comes early."""
    net, seconds = rig.net, rig.options.halt_seconds
    backup_after_s = min(seconds, 60) if rig.helios else seconds
    net.stop_blocks()
    rig.hold(backup_after_s, backup_after_s / 2)
    back_up(rig)
    time.sleep(seconds - backup_after_s)
    net.start_blocks(CATCH_UP_SPEED)
    if not rig.helios:
        time.sleep(seconds / CATCH_UP_SPEED / 2)
        back_up(rig)
    until("the chain did not catch up", lambda: net.head_age_s() < 2, seconds + START_S)
    if rig.helios:
        rig.await_voters()
        rig.excuse(FAULT_S)
    else:
        time.sleep(2 * FAULT_S)


# --- costs

def first_call(rig: Rig) -> None:
    """Each time includes starting novakmsctl, and its handshakes through the platform's proxy."""
    def time_put(node: Node | None) -> float:
        rig.register_caller()
        began_at = time.monotonic()
        rig.put(node)
        return time.monotonic() - began_at

    net = rig.net
    for text, times in (("to a named node", [time_put(node) for node in net.nodes]),
                        ("with finding the nodes", [time_put(None) for _ in net.nodes])):
        note(f"a first Put, {text}: " + ", ".join(f"{seconds:.2f} s" for seconds in sorted(times)))
        if max(times) > LIMIT_S and not rig.helios:
            rig.misses.append(f"a first Put, {text}, took over {LIMIT_S} s")


def count_requests(rig: Rig) -> None:
    def totals() -> list[tuple[int, int]]:
        counts = [source.counts() for source in (*rig.net.sources, *rig.providers)]
        return [(count["requests"], sum(count["calls"].values())) for count in counts]

    before = totals()
    time.sleep(COUNTING_S)
    for index, (old, new) in enumerate(zip(before, totals())):
        who, share = ("each node", NODE_COUNT) if index < COUNT else ("the agent", 1)
        requests, calls = ((b - a) * DAY_S // COUNTING_S // share for a, b in zip(old, new))
        note(f"provider {index % COUNT + 1} gets {requests:,} HTTP requests with {calls:,} calls a day "
             f"from {who}")


class Event(NamedTuple):
    group: str
    text: str
    play: Callable[[Rig], None]
    loses_node: bool = False
    needs_sources: bool = False

    def judge(self, calls: list[Call]) -> list[str]:
        """Returns the goals that these calls miss."""
        unknown = sum(call.is_write and call.maybe_executed for call in calls)
        limits = (
            ("calls failed", sum(bool(call.error) for call in calls) - unknown, 0),
            ("writes have an unknown outcome", unknown, UNKNOWN_WRITES_MAX if self.loses_node else 0),
            (f"calls took over {LIMIT_S} s", sum((call.seconds or 0) > LIMIT_S for call in calls), 0))
        return [f"{count} {text}" for text, count, count_max in limits if count > count_max]


EVENTS = {
    "quiet": Event("nodes", "nothing happens", lambda rig: rig.hold(FAULT_S)),
    "kill-used": Event("nodes", "the node in use is killed", kill_used, loses_node=True),
    "freeze-used": Event("nodes", "the node in use is frozen", lambda rig: freeze(rig, [rig.used]),
                         loses_node=True),
    "freeze-other": Event("nodes", "another node is frozen", lambda rig: freeze(rig, rig.others[:1])),
    "freeze-two": Event("nodes", "both other nodes are frozen", lambda rig: freeze(rig, rig.others)),
    "replace": Event("nodes", "the node in use is replaced", lambda rig: replace(rig, [rig.used]),
                     loses_node=True),
    "distant": Event("nodes", "150 ms of round trip to and between the nodes", distant),
    "upgrade": Event("procedures", "all nodes are replaced", upgrade, loses_node=True),
    "rotate": Event("procedures", "the master secret is rotated", rotate),
    "node-stalls": Event("chain", "the node in use sees no new blocks", stall_node),
    "app-stalls": Event("chain", "the application sees no new blocks", lambda rig: break_providers(
        rig, rig.options.stall_seconds, "stale", follows=False)),
    "app-hangs": Event("chain", "the application's reads of the chain hang for 60 s",
                       lambda rig: break_providers(rig, 60, "hang", call_ms=60000)),
    "halt": Event("chain", "the chain halts and catches up, with backups meanwhile", halt),
    **{"source-" + fault: Event(
        "sources", f"one provider has this fault; a revocation takes under {REVOCATION_S} s",
        functools.partial(break_source, fault), needs_sources=True)
       for fault in ("dead", "hang", "limit", "stale", "fork", "lie")},
    "requests": Event("costs", "requests a day at each provider", count_requests, needs_sources=True),
    "first-call": Event("costs", "a new caller's first call; under 1 s with sources", first_call),
}
