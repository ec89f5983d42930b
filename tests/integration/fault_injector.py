# SPDX-License-Identifier: Apache-2.0
"""Kills, restarts, partitions and clock skew for a cluster of real nodes (cluster.py), as
tools/stress/faults and tools/stress/linearizability inject them."""
import collections
import random
import time
from collections.abc import Callable, Sequence
from typing import Any

SKEW_S = 2  # In each direction: two nodes differ by less than MAX_CLOCK_SKEW_MS.


class Faults:
    """Injects faults into a Cluster. `broken` are the nodes that are down, recovering or cut off.
    `callers` are the cluster.Caller threads that may be sent to a node that is cut off."""

    def __init__(self, cluster: Any, callers: Sequence[Any], rng: random.Random,
                 say: Callable[[str], None]) -> None:
        self.cluster, self.callers, self.random, self.say = cluster, callers, rng, say
        self.down: set[int] = set()
        self.recovering: set[int] = set()
        self.cut: set[int] = set()
        self.counts: collections.Counter[str] = collections.Counter()

    @property
    def broken(self) -> set[int]:
        return self.down | self.recovering | self.cut

    def settle(self) -> None:
        """Nodes that serve again are no longer recovering."""
        for number in list(self.recovering):
            if self.cluster.serves(number):
                self.say("node-%d serves again" % number)
                self.recovering.discard(number)
            elif not self.cluster.is_up(self.cluster.node(number)):
                raise AssertionError("node-%d stopped by itself: %s" % (
                    number, self.cluster.log(self.cluster.node(number))[-2000:]))

    def do(self, what: str, number: int) -> None:
        self.say("%s node-%d" % (what, number))
        self.counts[what] += 1
        getattr(self, what)(number)

    def kill(self, number: int) -> None:
        self.cluster.kill(number)
        self.down.add(number)

    def stop(self, number: int) -> None:
        self.cluster.stop(number)
        self.down.add(number)

    def start(self, number: int) -> None:
        self.cluster.start(number)
        self.down.discard(number)
        self.recovering.add(number)

    def cut_off(self, number: int) -> None:
        """One caller stays with the node, which must not acknowledge a write that only it has."""
        self.cluster.order(number, "cut")
        self.cut.add(number)
        if self.callers:
            self.random.choice(self.callers).visit = number

    def hang(self, number: int) -> None:
        self.cluster.order(number, "hang")
        self.cut.add(number)

    def heal(self, number: int) -> None:
        self.cluster.order(number, "heal")
        self.cut.discard(number)

    def skew(self, number: int) -> None:
        self.cluster.set_clock(number, self.random.randint(-SKEW_S, SKEW_S))

    def step(self) -> None:
        """Applies one random fault or repair that leaves a majority of the nodes intact."""
        self.settle()
        numbers = self.cluster.numbers
        allowed = (len(numbers) - 1) // 2
        choices = [("heal", n) for n in self.cut]
        # A node that starts while cut off would serve without the others' data: a durability reset.
        choices += [("start", n) for n in self.down - self.cut]
        # Killing a node that is cut off destroys whatever it acknowledged alone.
        choices += [("kill", n) for n in self.cut - self.down - self.recovering]
        if self.cluster.clocks:
            choices += [("skew", n) for n in numbers]
        if len(self.broken) < allowed:
            whole = [n for n in numbers if n not in self.broken]
            kinds = ["kill", "cut_off", "hang"]
            if self.cluster.net.state["direct"]:  # The platform has no signal but SIGKILL.
                kinds.append("stop")
            choices += [(what, n) for n in whole for what in kinds]
        if choices:
            names = sorted({what for what, _ in choices})
            what = self.random.choice(names)
            self.do(what, self.random.choice([n for w, n in choices if w == what]))

    def repair(self) -> None:
        for number in sorted(self.cut):
            self.do("heal", number)
        for number in sorted(self.down):
            self.do("start", number)
        self.cluster.await_ready()
        self.recovering.clear()

    def run(self, minutes: float, pause_s: Sequence[float], check: Callable[[], None]) -> None:
        """Applies random steps, with a pause between pause_s[0] and pause_s[1] before each, and then
        repairs the cluster. check() runs before each step and may raise to end the run."""
        end = time.monotonic() + minutes * 60
        while time.monotonic() < end:
            time.sleep(self.random.uniform(*pause_s))
            check()
            self.step()
        self.repair()
        self.say("faults: %s" % ", ".join("%s %d" % pair for pair in sorted(self.counts.items())))
