# SPDX-License-Identifier: Apache-2.0
"""A node's calls to a provider with the default timers: idle, watched, flooded, and in failures.
Run it with -s for the figures of docs/operators/cost.md. A slow machine only lowers the rates."""
import collections
import contextlib
import itertools
import os
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest

from chain import SAMPLE_APP, Chain, LiveNode, await_refusal, derive
from chain_sources import Sources
from devnet_sources import Source
from harness import CallError, Wallet

DEFAULTS = dict.fromkeys(("KMS_NODE_TICK_SECONDS", "REGISTRY_REFRESH_SECONDS", "HASH_CONFIRMATIONS",
                          "REGISTRY_CACHE_TTL_SECONDS", "CONFIRMATION_SECONDS"))
IDLE, BUDGET = 20, 38  # Calls a minute.
SLACK = 7  # A window can hold an additional refresh, and the reads of every fifth minute.


@pytest.fixture(scope="module")
def sources(chain: Chain) -> Iterator[Sources]:
    with Sources(chain) as sources:
        yield sources


@pytest.fixture(scope="module")
def node(chain: Chain, sources: Sources) -> Iterator[LiveNode]:
    """Its cluster belongs to a multisig, whose signatures only the chain can check."""
    chain.deploy_generations()
    multisig = chain.create("DevMultisig", *sorted(Wallet().text.lower() for _ in range(3)))
    chain.begin(chain.kms, "transferOwnership(address)", multisig)
    chain.run(multisig, "acceptOwnership(address)", chain.kms)
    with contextlib.closing(LiveNode(chain, env={**sources.env, **DEFAULTS})) as node:
        chain.fund(node.odyn.wallet)
        node.register()
        node.await_ready()
        yield node


def rate(what: str, source: Source, settle_s: int) -> float:
    """Returns the calls of one minute, after the time that the budget's bursts need to run out."""
    time.sleep(settle_s)
    began, before = time.monotonic(), int(source.counts()["tls_calls"])
    time.sleep(60)
    count = (int(source.counts()["tls_calls"]) - before) * 60 / (time.monotonic() - began)
    print(f"{what}: {count:.0f} calls a minute")
    return count


@contextlib.contextmanager
def repeating(action: Callable[[], object]) -> Iterator[None]:
    def work() -> None:
        while not done.wait(0.5):
            action()

    done = threading.Event()
    with ThreadPoolExecutor() as pool:
        working = pool.submit(work)
        try:
            yield
        finally:
            done.set()
        working.result()


def visit(node: LiveNode, method: str, **fields: Any) -> str:
    with node.connect() as conn:
        try:
            conn.call(method, **fields)
        except CallError as error:
            return str(error.message)
    return ""


def check_revocation(chain: Chain, node: LiveNode) -> None:
    """The next refresh finds the stop. The limit leaves time for another, and for a slow machine."""
    began = time.monotonic()
    with node.connect_app() as conn:
        derive(conn)
        print(f"a new application is served after {time.monotonic() - began:.1f} s")
        chain.stop_instance(conn.wallet.text)
        began = time.monotonic()
        assert "STOPPED" in await_refusal(node, conn).message
        print(f"its revocation takes {time.monotonic() - began:.1f} s")
        assert time.monotonic() - began < 25


def test_a_guide_causes_no_calls(chain: Chain, node: LiveNode, sources: Sources) -> None:
    check_revocation(chain, node)
    idle = rate("idle", sources[2], 5)
    with repeating(lambda: (visit(node, "RotationService/GetRotation"), node.page("/status"))):
        watched = rate("watched", sources[2], 0)
    assert idle + watched <= 2 * IDLE + SLACK


def test_visitors_cannot_exceed_the_budget(chain: Chain, node: LiveNode, sources: Sources) -> None:
    app_ids, said = itertools.count(5000), set()
    waiting: collections.deque[Any] = collections.deque()

    def flood() -> None:
        forged = {"until": int(time.time()) + 600, "signature": os.urandom(130)}
        said.add(visit(node, "OwnerService/GetOwner", app_id=next(app_ids)))
        said.add(visit(node, "RotationService/PrepareRotation", generation=1, **{"pass": forged}))
        waiting.append(node.connect(Wallet()))
        if len(waiting) > 4:
            waiting.popleft().close()

    with node.connect_app() as conn, repeating(lambda: derive(conn)), repeating(flood):
        flooded = rate("flooded", sources[2], 75)
        check_revocation(chain, node)
        began = time.monotonic()
        node.eventually("an owner", lambda: not visit(node, "OwnerService/GetOwner", app_id=SAMPLE_APP))
        assert time.monotonic() - began < 30
    for conn in waiting:
        conn.close()
    assert IDLE < flooded < BUDGET + SLACK
    assert any("too many signatures" in text for text in said), said


def test_refusals_lower_the_rate(node: LiveNode, sources: Sources) -> None:
    for source in sources[:2]:
        source.set(limited=True)
    with ThreadPoolExecutor() as pool:
        rates = list(pool.map(rate, ("refusing", "healthy"), sources[1:], (15, 15)))
    sources.heal()
    assert max(rates) < IDLE
    with node.connect_app() as conn:
        derive(conn)


def test_missing_state_stays_within_the_budget(node: LiveNode, sources: Sources) -> None:
    """This failure causes the most retries."""
    for source in sources[:2]:
        source.set(state_lag_blocks=1000)
    assert rate("without state", sources[1], 90) < BUDGET + SLACK
    node.await_reason("")
    sources.heal()
    began = time.monotonic()
    node.await_ready()
    assert time.monotonic() - began < 30
