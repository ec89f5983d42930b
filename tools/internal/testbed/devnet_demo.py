# SPDX-License-Identifier: Apache-2.0
"""tools/devnet demo: a cluster under load loses a node, gets it back, has another cut off, heals,
and is then asked whether all nodes hold the same data and every write that was acknowledged.

With --sources, an application also signs and stores through an agent, and one chain source dies."""
from __future__ import annotations

import argparse
import base64
import contextlib
import hashlib
import json
import os
import pathlib
import random
import shutil
import subprocess
import tempfile
import threading
import time
from collections.abc import Callable
from typing import Any

from devnet_agent import AgentApplication
from devnet_app import Application
from attestation_lib import CLIENT_ENVIRONMENT
from devnet_base import Failure, say, until
from devnet_chain import KMS_APP_ID
from devnet_custody import anchor_dir
from devnet_lib import Devnet
from devnet_sources import host_name
from devnet_ways import Node

WRITES = 10       # Acknowledged ones that each step waits for.
STEP_S = 60       # How long a step may take.
CALL_S = 10       # A call's own limit.
PAUSE_S = 0.2     # Between a client's calls, which are a process each.

Stamp = tuple[int, str]


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--nodes", type=int, choices=range(3, 10), default=3, metavar="N",
                        help="3 to 9 (3)")
    parser.add_argument("--keep", action="store_true", help="keep the directory with the logs")


class Refused(Failure):
    """A call that did not succeed: novakmsctl's exit code and sentence."""

    def __init__(self, code: int, sentence: str) -> None:
        super().__init__(sentence)
        self.code = code


class Client:
    """The sample app with novakmsctl, which finds the nodes in the registry."""

    def __init__(self, net: Devnet) -> None:
        self.base = [net.state["programs"]["novakmsctl"], "--json", "--timeout", "%ds" % CALL_S,
                     "--registry", net.state["nova_app_registry"], "--kms-app-id", str(KMS_APP_ID),
                     "--identity", net.state["sample_app"]["key_file"]]
        self.environment = {**os.environ, **CLIENT_ENVIRONMENT, "NOVAKMS_RPC_URL": net.client_rpc_urls,
                            "NOVAKMS_ANCHOR_DIR": str(anchor_dir(net.dir)),
                            "https_proxy": "http://" + net.state["proxy"]}

    def call(self, *words: str, server: str | None = None) -> Any:
        """On one server, or on the first that answers."""
        chosen = ["--server", server] if server else []
        done = subprocess.run([*self.base, *chosen, *words], capture_output=True, text=True,
                              check=False, timeout=6 * CALL_S, env=self.environment)
        if done.returncode != 0:
            with contextlib.suppress(ValueError, KeyError):
                raise Refused(done.returncode, json.loads(done.stdout)["error"]["message"])
            raise Refused(done.returncode, (done.stderr or done.stdout).strip())
        return json.loads(done.stdout)


def value_of(key: str) -> bytes:
    return b"value of " + key.encode()


def note(text: str) -> None:
    print("    " + text, flush=True)


def stamp_of(answer: Any) -> Stamp:
    return int(answer["stamp"]["hlc"]), answer["stamp"]["writer"]


class Load:
    """Writes with QUORUM and reads what was acknowledged, each in a thread, until stopped."""

    def __init__(self, net: Devnet) -> None:
        self.acked: dict[str, Stamp] = {}
        self.unacked = 0
        self.reads = 0
        self.stale = 0       # Reads that had to be made again: the node had not heard of it yet.
        self.failures: list[str] = []
        self.last_refusal = ""
        self.done = threading.Event()
        self.application = Application(net)
        self.signer = AgentApplication(net, net.client_rpc_urls, 1 / PAUSE_S) if net.sources else None
        self.threads = [threading.Thread(target=self.guard, args=(work, Client(net)))
                        for work in (self.write, self.read)]
        for thread in self.threads:
            thread.start()
        self.application.start()

    def guard(self, work: Callable[[Client], None], client: Client) -> None:
        try:
            while not self.done.wait(PAUSE_S):
                work(client)
        except Exception as error:  # A thread must not end unheard.
            self.failures.append("%s: %s" % (type(error).__name__, error))

    def write(self, client: Client) -> None:
        key = "demo/%05d" % (len(self.acked) + self.unacked)
        try:
            answer = client.call("put", key, value_of(key).decode(), "--durability", "quorum")
            self.acked[key] = stamp_of(answer)
        except Refused as error:
            self.unacked += 1
            self.last_refusal = str(error)

    def read(self, client: Client) -> None:
        if not self.acked:
            time.sleep(0.05)
            return
        key, stamp = random.choice(list(self.acked.items()))
        end = time.monotonic() + STEP_S
        while True:
            try:
                answer = client.call("get", key, "--format", "base64")
                if stamp_of(answer) >= stamp:
                    if base64.b64decode(answer["value"]) != value_of(key):
                        self.failures.append("%s reads %r" % (key, answer["value"]))
                    self.reads += 1
                    return
            except Refused as error:
                if error.code != 3:  # Not "not found".
                    self.failures.append("the read of %s: %s" % (key, error))
                    return
            self.stale += 1
            if time.monotonic() > end:
                self.failures.append("%s cannot be read" % key)
                return

    def await_writes(self, count: int) -> None:
        """So many more acknowledged writes."""
        goal, app = len(self.acked) + count, self.application
        began_at = time.monotonic()
        app_goal = len(app.stored) + count // 4

        def reached() -> bool:
            return len(self.acked) >= goal and len(app.stored) >= app_goal

        try:
            until("", lambda: reached() or self.failures or app.failures, STEP_S)
        except Failure:
            refusal = self.last_refusal if len(self.acked) < goal else app.last_refusal
            raise Failure("too few writes were acknowledged in %d s: %s"
                          % (STEP_S, refusal or "no answer")) from None
        self.check_failures()
        note("novakmsctl: %d writes acknowledged by a quorum, %d not, %d reads, none failed"
             % (len(self.acked), self.unacked, self.reads))
        note("an HTTP API client: %d values stored, %d refused, one wallet"
             % (len(app.stored), app.refused))
        if self.signer:
            signer = self.signer
            until("the agent stored nothing", lambda: signer.count("put", began_at), STEP_S)
            note("an application with an agent: %d values stored, %d signatures"
                 % (signer.count("put"), signer.count("sign")))

    def check_failures(self) -> None:
        for failure in self.failures + self.application.failures:
            raise Failure(failure)
        for call in self.signer.calls if self.signer else ():
            if call.error and not call.is_write:
                raise Failure("the agent's %s failed: %s" % (call.kind, call.error))

    def stop(self) -> None:
        self.done.set()
        for thread in self.threads:
            thread.join()
        if self.signer:
            self.signer.stop()
        self.application.stop()


def contents(client: Client, node: Node) -> dict[str, Stamp]:
    """What a node holds."""
    entries = client.call("list", "--prefix", "demo/", server=node["url"])["entries"]
    return {e["key"]: stamp_of(e) for e in entries}


def digest(held: dict[str, Stamp]) -> str:
    text = "".join("%s %d %s\n" % (key, *stamp) for key, stamp in sorted(held.items()))
    return hashlib.sha256(text.encode()).hexdigest()[:16]


def same_key_everywhere(net: Devnet) -> None:
    client = Client(net)
    keys = {node["name"]: client.call("derive", "demo", server=node["url"])["key"]
            for node in net.nodes}
    if len(set(keys.values())) != 1:
        raise Failure("the nodes derive different keys")
    shown = hashlib.sha256(next(iter(keys.values())).encode()).hexdigest()[:16]
    note("all nodes derive the same key (its SHA-256 begins with %s)" % shown)


def lose_a_source(net: Devnet) -> None:
    """The first source is the one that clients prefer."""
    def is_reported(node: Node) -> bool:
        return any((source["host"], source["state"]) == (host_name(1), "failing")
                   for source in (net.page(node) or {}).get("chain_sources", ()))

    say("a chain source dies, and stays dead")
    net.set_fault(net.sources[0], "dead")
    until("the nodes did not report it", lambda: all(map(is_reported, net.nodes)), STEP_S)
    note("all nodes report %s as failing" % host_name(1))


def lose_a_node(net: Devnet, load: Load, node: Node) -> None:
    say("killing %s (SIGKILL)" % node["name"])
    net.kill(node)
    load.await_writes(WRITES)
    say("another instance takes the place of %s: its memory is empty, and it asks the others for all "
        "of it" % node["name"])
    former = node["wallet"]
    began = time.monotonic()
    net.start(node)
    net.await_node(node, STEP_S)
    note("it serves after %.1f s" % (time.monotonic() - began))
    load.await_writes(WRITES)
    say("stopping the instance that it was on the chain, where it still counts as a member")
    net.platform("stopInstance(address)", former)


def cut_a_node_off(net: Devnet, load: Load, node: Node) -> dict[str, Stamp]:
    """The node goes on serving who is on its side; gives what was written there."""
    say("cutting %s off: from the other nodes and from the client" % node["name"])
    net.order(node, "cut")
    client = Client(net)
    alone = client.call("put", "demo/alone", "written while cut off", server=node["listen"])
    note("on its side it takes a LOCAL write")
    try:
        client.call("put", "demo/alone-quorum", "x", "--durability", "quorum", "--timeout", "2s",
                    server=node["listen"])
        raise Failure("%s acknowledged a QUORUM write while it was alone" % node["name"])
    except Refused as refused:
        note("and refuses a QUORUM write: %s" % refused)
    load.await_writes(WRITES)
    say("healing the cable of %s" % node["name"])
    net.order(node, "heal")
    load.await_writes(WRITES)
    return {"demo/alone": stamp_of(alone)}


def check(net: Devnet, written: dict[str, Stamp]) -> None:
    """Waits until all nodes hold the same, and compares that with what was acknowledged."""
    client, nodes = Client(net), net.nodes
    held: dict[str, dict[str, Stamp]] = {}

    def same() -> bool:
        for node in nodes:
            held[node["name"]] = contents(client, node)
        return len(set(map(digest, held.values()))) == 1

    try:
        until("", same, STEP_S)
    finally:
        print("  node    keys   digest of keys and stamps")
        for name, entries in held.items():
            print("  %-6s  %5d  %s" % (name, len(entries), digest(entries)), flush=True)
    lost = [(name, key) for name, entries in held.items() for key, stamp in written.items()
            if entries.get(key, (0, "")) < stamp]
    if lost:
        raise Failure("%d acknowledged writes are missing, the first is %s on %s"
                      % (len(lost), lost[0][1], lost[0][0]))
    say("all %d nodes hold the same, and every one of %d acknowledged writes"
        % (len(nodes), len(written)))


def play(net: Devnet, options: argparse.Namespace) -> None:
    say("a chain, and a first node, which makes the master secret")
    net.up(argparse.Namespace(
        nodes=1, start=True, wires=True, together=False, set=[("KMS_NODE_TICK_SECONDS", "1")],
        direct=False, build=options.build, call_ms=options.call_ms, sources=options.sources,
        register_after=options.register_after, block_ms=options.block_ms))
    net.await_ready(STEP_S)
    for _ in range(options.nodes - 1):
        say("one more node registers, and fetches the master secret and all data")
        node, = net.add_nodes()
        net.await_node(node, STEP_S)
    same_key_everywhere(net)
    say("novakmsctl writes with QUORUM and reads, and so does an application, through the HTTP "
        "API; both go to the next node when one fails")
    load = Load(net)
    try:
        load.await_writes(WRITES)
        if net.sources:
            lose_a_source(net)
        lose_a_node(net, load, net.nodes[1])
        written = cut_a_node_off(net, load, net.nodes[2])
    finally:
        load.stop()
    say("the clients stop; the nodes are compared")
    load.check_failures()
    check(net, {**load.acked, **written})
    same_key_everywhere(net)


def run(options: argparse.Namespace, what: str = "demo",
        act: Callable[[Devnet, argparse.Namespace], None] = play) -> None:
    """In a directory of its own. Exit code 0 by returning, 1 by Failure."""
    directory = pathlib.Path(tempfile.mkdtemp(prefix="nova-%s-" % what))
    net = Devnet(directory)
    ok = False
    try:
        act(net, options)
        ok = True
    finally:
        if net.state:
            net.down()
        if ok and not options.keep:
            shutil.rmtree(directory, ignore_errors=True)
        else:
            say("the logs are in %s" % directory)
    say("the %s passed" % what)
