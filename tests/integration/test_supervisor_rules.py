# SPDX-License-Identifier: Apache-2.0
"""tools/host/decision.py, case by case and in seeded random histories of a model cluster."""
import collections
import dataclasses
import pathlib
import random
import sys
from typing import Any

import pytest

from harness import ROOT

sys.path.append(str(ROOT / "tools/host"))
from decision import (LISTED_PER_URL_MAX, RESTART_WINDOW_S, Decision, Enclave, Instance,  # noqa: E402
                      Register, Restart, Stop, View, decide, host_of, reboot_obstacle, recent)
from registrar import Registrar, hide_url  # noqa: E402
from slots import Failure  # noqa: E402

LIMIT = 3
SEED_COUNT = 300
STEP_COUNT = 150


def url(host: object) -> str:
    return f"https://{str(host).lower()}:8443"


def dead(name: str, **fields: Any) -> Instance:
    """Instance "C" is the successor of instance "c", on host "c"."""
    return Instance(ord(name), 1, name, url(name))._replace(**fields)


def voter(name: str, voters: str, **fields: Any) -> Instance:
    return dead(name, responds=True, is_verified=True, is_heard=True, serves=True, is_voting=True,
                reaches_all=True, voters=frozenset(voters))._replace(**fields)


def voting(names: str, voters: str = "") -> tuple[Instance, ...]:
    return tuple(voter(name, voters or names) for name in names)


NEW = Enclave(url("c"), "C", True),
REGISTER, STOP = Register(url("c"), "C", 1), Stop(url("c"), "c", ord("c"))
VOTED_OUT = *voting("ab"), dead("c")
CASES = {
    "healthy": (View(voting("abc")), "idle", "", None),
    "shrunk": (View(voting("a"), (), frozenset({"too-few-nodes"})), "repairing", "too-few-nodes", None),
    "one short": (View(VOTED_OUT, NEW, frozenset({"too-few-nodes"})), "repairing", "", REGISTER),
    "no successor": (View(VOTED_OUT), "repairing", "", None),
    "still a voter": (View((*voting("ab", "abc"), dead("c")), NEW), "repairing", "", None),
    "still heard": (View((*voting("ab"), dead("c", is_heard=True)), NEW), "repairing", "", None),
    "voted out": (View(VOTED_OUT, NEW), "repairing", "", REGISTER),
    "other code": (View(VOTED_OUT, (Enclave(url("c"), "C", False),)), "repairing", "other-code", None),
    "halted": (View(VOTED_OUT, NEW, frozenset({"chain-halted"})), "repairing", "registry", None),
    "two versions": (View((*VOTED_OUT, dead("d", version=2)), NEW), "paused", "", None),
    "joining": (View((*VOTED_OUT, voter("C", "ab", is_voting=False))), "repairing", "", None),
    "replaced": (View((*voting("abC"), dead("c"))), "repairing", "", STOP),
    "returned": (View((*voting("abC"), dead("c", responds=True, is_verified=True))),
                 "repairing", "", None),
    "half": (View((*voting("aC", "abdC"), *map(dead, "bcd"))), "repairing", "no-majority", None),
    "two voter sets": (View((*voting("aC"), *voting("b"), dead("c"))), "repairing", "no-majority", None),
    "one survivor": (View((voter("a", "abc", is_voting=False), *map(dead, "bc")), NEW),
                     "repairing", "no-majority", None),
    "total loss": (View(tuple(map(dead, "abc")), NEW), "repairing", "no-secret", None),
    "total loss in an upgrade": (View((dead("c"), dead("d", version=2)), NEW),
                                 "repairing", "no-secret", None),
    "upgraded": (View((dead("a", responds=True), dead("c")), NEW), "repairing", "other-code", None),
    "none joins": (View((*voting("ab"), *[dead("c")] * LISTED_PER_URL_MAX), NEW),
                   "repairing", "restarts", None),
}


@pytest.mark.parametrize("name", CASES)
def test_decision(name: str) -> None:
    view, state, pages, action = CASES[name]
    assert decide(view, [], LIMIT) == Decision(state, frozenset(pages.split()),
                                               (action,) if action else ())


def test_a_crash_loop_pages_and_waits() -> None:
    def after(wallets: str, now_s: int = RESTART_WINDOW_S - 1) -> tuple[bool, bool]:
        restarts = recent([Restart(url("c"), wallet, 0) for wallet in wallets], now_s)
        decision = decide(View(VOTED_OUT, NEW), restarts, LIMIT)
        return REGISTER in decision.actions, "restarts" in decision.pages

    assert after("xy") == after("xyz", RESTART_WINDOW_S) == (True, False)
    assert after("xyC") == (True, True)  # A failed transaction is retried.
    assert after("xyz") == (False, True)


@pytest.mark.parametrize("view, reason", [
    (View(voting("abc")), "None"),
    (View(voting("bcd")), "no node is registered"),
    (View(voting("ab")), "only 1 of 2"),
    (View((*voting("abcd", "abcdA"), voter("A", "abcdA", url="https://a:8444"))), "only 3 of 5"),
    (View((*voting("ab", "abc"), voter("c", "abc", version=2))), "two versions"),
    (View((*voting("ab", "abc"), voter("c", "abc", reaches_all=False))), "not all nodes"),
    (View(voting("abc", "abcd")), "not all nodes"),
    (View(voting("abc"), problems=frozenset({"backup-old"})), "backup-old")])
def test_reboot(view: View, reason: str) -> None:
    assert reason in str(reboot_obstacle(view, "a"))


def test_an_error_shows_no_api_key() -> None:
    address = "https://rpc.example/v2/Ab3-d_f9xyz"
    assert hide_url(f"({address}): bad key Ab3-d_f9xyz", address) == "(URL): bad key ..."


def test_a_refusing_server_is_skipped(tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "cast").write_text('#!/bin/sh\ncase $1$ETH_RPC_URL in wallet*|nonce*b.*) echo 7; esac\n')
    (tmp_path / "cast").chmod(0o755)
    (tmp_path / "cluster").write_text("rpc_url=https://a.invalid/key,https://b.invalid/key\n")
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.delenv("NOVAKMS_RPC_URL", raising=False)
    registrar = Registrar(str(tmp_path / "cluster"), [])
    assert registrar.next_nonce() == 7
    with pytest.raises(Failure, match="gas-price failed at a.invalid:"):
        registrar.affordable_replacements()


# --- random histories

@dataclasses.dataclass(eq=False)
class Node:
    id: int
    url: str
    is_genuine: bool = True
    is_alive: bool = True
    status: str = "new"  # Then "active" and "stopped".
    is_cut: bool = False
    has_data: bool = False
    voters: frozenset[str] = frozenset()  # Outdated while it is cut off.

    @property
    def wallet(self) -> str:
        return str(self.id)


class World:
    """Enclaves, the voter set, the chain and two supervisors. Every event is a step of its own, so a
    transaction can be mined long after its decision, or never."""

    def __init__(self, seed: int, seen: collections.Counter[str]) -> None:
        self.random, self.seen = random.Random(seed), seen
        count = self.random.choice((3, 5))
        self.voters = frozenset(map(str, range(count)))
        self.nodes = [Node(i, url(i), status="active", has_data=True, voters=self.voters)
                      for i in range(count)]
        self.registered = list(self.nodes)
        self.routes = {node.url: node for node in self.nodes}
        self.restarts: tuple[list[Restart], ...] = [], []
        self.pending: list[Register | Stop] = []  # All have the same nonce.

    def members(self) -> list[Node]:
        """As on the nodes, a later instance at the same URL supersedes an earlier one."""
        return list({node.url: node for node in self.registered if node.status == "active"}.values())

    def connected(self) -> list[Node]:
        return [node for node in self.members() if node.is_alive and not node.is_cut]

    def working(self) -> list[Node]:
        return [node for node in self.connected() if node.wallet in self.voters]

    def has_majority(self) -> bool:
        return 2 * len(self.working()) > len(self.voters)

    def hide(self) -> Node:
        """A lying host presents a new enclave, and keeps the old one running."""
        old = self.random.choice(list(self.routes.values()))
        self.nodes.append(Node(len(self.nodes), old.url, self.random.random() < 0.9))
        self.routes[old.url] = self.nodes[-1]
        return old

    def crash(self) -> None:
        self.hide().is_alive = False

    def reroute(self) -> None:
        node = self.random.choice(self.nodes)
        self.routes[node.url] = node

    def cut(self) -> None:
        self.random.choice(self.nodes).is_cut = True

    def heal(self) -> None:
        for node in self.nodes:
            node.is_cut = False

    def replicate(self) -> None:
        """The voter set changes by one voter, and only with a majority."""
        nodes = self.connected()
        changes = sorted(self.voters ^ {node.wallet for node in nodes if node.has_data})
        if changes and self.has_majority():
            self.voters ^= {self.random.choice(changes)}
        for node in nodes if any(node.has_data for node in nodes) else ():
            node.has_data, node.voters = True, self.voters

    def view(self, miss_rate: float) -> View:
        """The supervisor's own network can fail for any URL."""
        reached = [n for n in self.routes.values() if n.is_alive and self.random.random() >= miss_rate]
        connected, working = self.connected(), self.working() if self.has_majority() else []
        instances = []
        for node in (node for node in self.nodes if node.status == "active"):
            entry = Instance(node.id, 1, node.wallet, node.url, is_heard=node in connected and any(
                other in connected and other is not node for other in reached))
            instances.append(entry if node not in reached else entry._replace(
                responds=True, is_verified=True, serves=node.has_data, voters=node.voters,
                is_voting=node in working and node.voters == self.voters,
                reaches_all=len(working) == len(self.voters)))
        return View(tuple(instances), tuple(Enclave(n.url, n.wallet, n.is_genuine and n.status == "new")
                                            for n in reached if n.status != "active"))

    def supervise(self, miss_rate: float = 0.1) -> Decision:
        restarts, view = self.random.choice(self.restarts), self.view(miss_rate)
        decision = decide(view, restarts, LIMIT)
        self.seen.update(decision.pages)
        assert decision.pages or self.has_majority()
        for action in decision.actions:
            self.check(action)
        for address in self.routes if decision.state == "idle" else ():
            if reboot_obstacle(view, host_of(address)) is None:
                assert 2 * sum(node.url != address for node in self.working()) > len(self.voters)
        for action in decision.actions[:1]:
            if isinstance(action, Register) and Restart(action.url, action.wallet, 0) not in restarts:
                restarts.append(Restart(action.url, action.wallet, 0))
                assert sum(restart.url == action.url for restart in restarts) <= LIMIT
            if self.random.random() < 0.8:  # Otherwise it is killed first.
                self.pending.append(action)
        return decision

    def check(self, action: Register | Stop) -> None:
        node = self.nodes[int(action.wallet)]
        if isinstance(action, Stop):
            assert self.has_majority() and node.wallet not in self.voters
            assert any(other.url == node.url and other.has_data for other in self.working())
            return
        assert node.is_genuine and any(other.is_alive and other.has_data for other in self.nodes)
        assert not any(other.url == node.url and other.wallet in self.voters for other in self.members())

    def mine(self) -> None:
        if self.pending:
            action, self.pending = self.random.choice(self.pending), []
            self.nodes[int(action.wallet)].status = "stopped" if isinstance(action, Stop) else "active"
            if isinstance(action, Register):
                self.registered.append(self.nodes[int(action.wallet)])
            self.seen[type(action).__name__] += 1
        # The nodes record a loss when more than half of the voters are no members.
        assert 2 * len(self.voters - {node.wallet for node in self.members()}) <= len(self.voters)

    def settle(self) -> Decision:
        """All faults end."""
        self.heal()
        self.mine()
        for address, node in self.routes.items():
            if not node.is_alive or not node.is_genuine or (
                    node.status != "new" and node not in self.members()):
                self.nodes.append(Node(len(self.nodes), address))
                self.routes[address] = self.nodes[-1]
        for node in self.nodes:
            node.is_alive = self.routes[node.url] is node
        self.restarts = [], []
        for _ in range(40):
            self.replicate()
            decision = self.supervise(miss_rate=0)
            self.mine()
        return decision


def test_random_histories() -> None:
    seen: collections.Counter[str] = collections.Counter()
    for seed in range(SEED_COUNT):
        world = World(seed, seen)
        weights = {"crash": world.random.choice((1, 6)), "hide": 1, "reroute": 1, "cut": 2, "heal": 2,
                   "replicate": 20, "supervise": 15, "mine": world.random.choice((3, 20))}
        try:
            for event in world.random.choices(list(weights), list(weights.values()), k=STEP_COUNT):
                getattr(world, event)()
            decision = world.settle()
            assert (decision.state == "idle") == world.has_majority(), decision
        except AssertionError as error:
            raise AssertionError(f"seed {seed}") from error
        seen[decision.state] += 1
    assert all(seen[name] >= 20 for name in (
        "Register", "Stop", "idle", "no-majority", "no-secret", "other-code", "restarts")), seen
