# SPDX-License-Identifier: Apache-2.0
"""One history's cluster: its nodes, the version that they run, and novakmsctl as its users call it."""
from __future__ import annotations

import functools
import json
import pathlib
import random
import shlex
import subprocess
import time
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass
from typing import Any, TypeVar

from attestation_lib import CLIENT_ENVIRONMENT
from devnet_base import ROOT, Failure, program, run, stop
from devnet_chain import KMS_APP_ID
from devnet_custody import owner_key
from devnet_lib import Devnet
from devnet_ways import Node
from lifecycle_model import FINAL_RULES, Model, Violation

DONE, OTHER, USAGE, NOT_FOUND, PERMISSION, UNAVAILABLE, CONDITION, UNKNOWN = range(8)  # Exit statuses.
ANY = range(8)
DEADLINE_S = 120  # For anything that must happen eventually.

Thing = TypeVar("Thing")


def eventually(attempt: Callable[[], Thing]) -> Thing:
    """Retries until nothing is violated. No delay excuses a changed key or a successful attack."""
    end, pause_s = time.monotonic() + DEADLINE_S, 0.1
    while True:
        try:
            return attempt()
        except Violation as violation:
            if violation.rule in FINAL_RULES or time.monotonic() > end:
                raise
        time.sleep(pause_s)
        pause_s = min(1.5 * pause_s, 1)


@functools.cache
def is_0_2_0(build: str) -> bool:
    """That release has no anchors and no NAME@GENERATION, so its own manual applies."""
    return run(program(build, "novakmsctl"), "--version").split()[1] == "0.2.0"


@dataclass(frozen=True)
class Version:
    """An enrolled image."""
    number: int
    build: str
    custodians: tuple[int, ...]
    has_approval: bool

    @property
    def threshold(self) -> int:
        return len(self.custodians) // 2 + 1


@dataclass
class Result:
    status: int
    out: str
    err: str
    may_be_repeat: bool  # An earlier attempt had an unknown outcome.

    def __getitem__(self, name: str) -> Any:
        return json.loads(self.out)[name]


class Site:
    def __init__(self, net: Devnet, version: Version, size: int, build: str) -> None:
        self.net, self.version, self.size = net, version, size
        self.build = build  # Of every later version.
        self.client_build = version.build
        self.version_count = 1
        self.nodes: list[Node] = []  # Those that are meant to serve.
        self.model = Model()
        self.rng = random.Random(0)
        self.owner = owner_key(net.dir)  # Of KMSRegistry, and of both apps.
        self.app = net.dir / "sample.key"
        self.shares: dict[int, dict[int, pathlib.Path]] = {}  # By generation, then by custodian.
        self.first_shares: dict[int, pathlib.Path] = {}
        self.backup_log: dict[str, int] = {}  # Each hash that `backup` has printed, with its generation.
        self.has_had_approval = version.has_approval
        self.pause_s = 2.0  # Between the calls of the background load.

    @property
    def is_protected(self) -> bool:
        """The build under test runs with approval on."""
        version = self.version
        return version.has_approval and version.build == self.build and not is_0_2_0(self.build)

    # --- commands

    def command(self, words: Sequence[object], who: pathlib.Path | None,
                is_advised: bool = False) -> dict[str, Any]:
        """Returns the arguments for subprocess. All custodians have one anchor, and others none.
        is_advised: the command is doctor or was printed by it, so 0.2.0 cannot run it."""
        state, build = self.net.state, self.client_build
        if is_advised:
            build = str(ROOT / "build") if is_0_2_0(self.build) else self.build
        is_custodian = words[0] == "anchor" or who not in (None, self.owner, self.app)
        anchors = self.net.dir / ("anchors" if is_custodian else "no-anchors")
        anchors.mkdir(exist_ok=True)
        environment = {
            **CLIENT_ENVIRONMENT, "NOVAKMS_REGISTRY": state["nova_app_registry"],
            "NOVAKMS_KMS_APP_ID": str(KMS_APP_ID), "NOVAKMS_RPC_URL": self.net.client_rpc_urls,
            "NOVAKMS_ANCHOR_DIR": str(anchors)}
        if "proxy" in state:
            environment["https_proxy"] = "http://" + state["proxy"]
        if "--server-wallet" in words and not is_advised:
            environment = {**CLIENT_ENVIRONMENT, "NOVAKMS_ANCHOR_DIR": environment["NOVAKMS_ANCHOR_DIR"]}
        return {"args": [program(build, "novakmsctl"), *map(str, words),
                         *(["--identity", who.name] if who and "--identity" not in words else [])],
                "env": environment, "cwd": self.net.dir, "text": True, "start_new_session": True}

    def ctl(self, *words: object, who: pathlib.Path | None = None, on: Node | None = None,
            expect: Collection[int] = (DONE,), stdin: str = "", as_json: bool = True,
            is_advised: bool = False) -> Result:
        """Runs novakmsctl, and retries after an unexpected transient error, as a user would."""
        words += ("--json",) if as_json else ()
        if on is not None:
            words += ("--server", on["listen"], "--server-wallet", on["wallet"])
        command = self.command(words, who, is_advised)
        line = "novakmsctl " + shlex.join(command["args"][1:])
        statuses: list[int] = []

        def attempt() -> Result:
            done = subprocess.run(**command, input=stdin, capture_output=True, timeout=2 * DEADLINE_S)
            result = Result(done.returncode, done.stdout, done.stderr, UNKNOWN in statuses)
            statuses.append(result.status)
            with open(self.net.dir / "commands.log", "a", encoding="utf-8") as log:
                log.write(f"{time.strftime('%T')} $ {line}\n{result.out[-2000:]}{result.err}"
                          f"exit status {result.status}\n")
            if result.status in (UNAVAILABLE, UNKNOWN) and result.status not in expect:
                raise Violation("service", f"{line} keeps failing: {result.err}")
            return result

        result = eventually(attempt)
        if result.status not in expect and not (result.may_be_repeat and result.status == CONDITION):
            raise Violation("exit", f"{line} exits with {result.status}, not one of {list(expect)}: "
                            + (result.err or result.out))
        if words[0] == "backup" and as_json and result.status == DONE:
            said = json.loads(result.out)
            if "hash" in said and "generation" in said:
                self.backup_log[said["hash"]] = said["generation"]
        return result

    # --- nodes

    def list_file(self, version: Version) -> pathlib.Path:
        return self.net.dir / f"custodians-{version.number}.txt"

    def measurement(self, version: Version) -> str:
        return self.net.measurement(KMS_APP_ID, version.number)

    def start(self, count: int, version: Version | None = None,
              settings: dict[str, str] | None = None) -> list[Node]:
        version = version or self.version
        settings = {"RECOVERY_CUSTODIANS": str(self.list_file(version)), **(settings or {})}
        nodes = self.net.add_nodes(count, settings=settings, version=version.number,
                                   program=program(version.build, "nova-kms"))
        self.nodes = self.nodes + nodes
        return nodes

    def kill(self, nodes: list[Node]) -> None:
        """Kills the enclaves at once. Their instances stay listed."""
        stop([self.net.find_process(f"{kind}-{node['number']}")
              for kind in ("node", "odyn", "helios", "wire") for node in nodes], 0)
        self.nodes = [node for node in self.nodes if node not in nodes]

    def revoke(self, version: Version) -> None:
        self.net.platform("revokeVersion(uint256,uint256)", KMS_APP_ID, version.number)

    def page(self, node: Node) -> dict[str, Any]:
        self.net.running(node)
        page = self.net.page(node)
        if page is None:
            raise Violation("service", f"{node['name']} has no status page")
        return page

    def await_health(self, reason: str | None, nodes: list[Node] | None = None) -> None:
        """Waits until each node is out of service with this text in its reason, or serves (None)."""
        def check(node: Node) -> None:
            found = self.net.unready(node)
            if found and found.startswith("it has ended"):
                raise Failure(f"{node['name']}: {found}")
            if not (found is None if reason is None else reason in (found or "")):
                raise Violation("service", f"{node['name']} reports '{found or 'healthy'}' instead of "
                                f"'{reason or 'healthy'}'")
        for node in nodes or self.nodes:
            eventually(functools.partial(check, node))

    def await_voters(self) -> None:
        """The manual's check before a change: all nodes serve, vote, and reach each other."""
        def check() -> None:
            for node in self.nodes:
                cluster = self.page(node)["cluster"]
                if (cluster["seats"], cluster["reachable"] + 1) != (len(self.nodes),) * 2 or not (
                        cluster["conditional_writes"]["available"]):
                    raise Violation("service", f"{node['name']} has not settled: {cluster}")
        self.await_health(None)
        eventually(check)
