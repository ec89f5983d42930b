# SPDX-License-Identifier: Apache-2.0
"""Chooses the steps of all histories from one seed, before any of them runs. It does no I/O."""
from __future__ import annotations

import itertools
import random
from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence

OPERATOR_SHARE = 0.2  # Of all steps. An operator's action takes about ten times as long as another.
CUSTODY_SHARE = 0.12  # The attacker's moves, and the custodians' approvals.

Pair = tuple[str, str]


def plan(seed: int, history_count: int, step_count: int, operator: Sequence[str],
         application: Mapping[str, int], custody: Sequence[str]) -> list[list[str]]:
    """Returns the actions of each history. application has each action's weight. Every move of
    custody occurs once before any occurs again."""
    rng = random.Random(seed)
    seen: Counter[Pair] = Counter()

    def follow(last: str) -> str:
        """Prefers the rarest pair, and then the action that begins the most unseen pairs."""
        action = min(rng.sample(operator, len(operator)), key=lambda action: (
            seen[last, action], sum(seen[action, other] > 0 for other in operator)))
        if last:
            seen[last, action] += 1
        return action

    moves = itertools.chain.from_iterable(rng.sample(custody, len(custody)) for _ in itertools.count())
    histories = []
    for _ in range(history_count):
        steps = rng.choices(list(application), list(application.values()), k=step_count)
        last = ""
        for at in sorted(rng.sample(range(step_count), round(OPERATOR_SHARE * step_count))):
            last = steps[at] = follow(last)
        free = [at for at, step in enumerate(steps) if step in application]
        for at in sorted(rng.sample(free, round(CUSTODY_SHARE * step_count))):
            steps[at] = next(moves)
        histories.append(steps)
    return histories


def count_pairs(histories: Iterable[Sequence[str]], operator: Collection[str]) -> Counter[Pair]:
    """Counts (A, B) where B is the next operator's action after A in one history."""
    return Counter(pair for steps in histories
                   for pair in itertools.pairwise(step for step in steps if step in operator))


def describe_pairs(histories: Iterable[Sequence[str]], operator: Sequence[str]) -> str:
    seen = count_pairs(histories, operator)
    lines = ["first \\ next".ljust(22) + "".join(f"{n + 1:3}" for n in range(len(operator)))]
    for number, first in enumerate(operator, 1):
        counts = "".join(f"{seen[first, then] or '.':>3}" for then in operator)
        lines.append(f"{number:2} {first:19}{counts}")
    both = [seen[a, b] > 0 and seen[b, a] > 0 for a, b in itertools.combinations(operator, 2)]
    lines.append(f"{sum(both)} of {len(both)} pairs of operator's actions occurred in both orders")
    return "\n".join(lines)
