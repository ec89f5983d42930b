# SPDX-License-Identifier: Apache-2.0
"""A node with three chain sources and no Helios: no single source can deceive it or stop it."""
import contextlib
import pathlib
import re
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest

from chain import SAMPLE_APP, Chain, LiveNode, await_refusal, derive, derive_or_error
from chain_sources import Sources
from devnet_sources import FAULTS, Source, make_ca
from harness import PERMISSION_DENIED, Closed, Wallet

# Cached results and heads outlive every wait, so only a successful read can explain a revocation.
SETTINGS = {"REGISTRY_CACHE_TTL_SECONDS": "3600", "HEAD_STALL_SECONDS": "600",
            "RATE_LIMIT_PER_MINUTE": "0"}
STATES = {"stale": {"behind"}, "limit": {"failing"}, "hang": {"failing"}, "dead": {"failing"},
          "fork": {"disagrees"}, "false-time": {"disagrees"}}


@pytest.fixture(scope="module")
def sources(chain: Chain) -> Iterator[Sources]:
    with Sources(chain) as sources:
        yield sources


@pytest.fixture(scope="module")
def started(chain: Chain, sources: Sources) -> Iterator[LiveNode]:
    """Creates the master secret, and publishes its hash, while the first source is dead."""
    sources[1].set(needs_user_agent=True)
    sources[0].set(dead=True)
    with contextlib.closing(LiveNode(chain, env={
            **sources.env, **SETTINGS, "HELIOS_RPC_URL": chain.helios.url})) as node:
        chain.fund(node.odyn.wallet)
        node.register()
        node.await_ready()
        yield node
    assert chain.helios.counts()["calls"] == {}


@pytest.fixture
def node(started: LiveNode, sources: Sources) -> LiveNode:
    sources.heal()
    for source in sources:
        await_state(started, source, {"ok"})
    started.await_ready()
    return started


def await_state(node: LiveNode, source: Source, states: set[str]) -> Any:
    reports: list[Any] = []

    def find() -> Any:
        reports[:] = node.page("/status")[1]["chain_sources"]
        return [row for row in reports if row["host"] == source.host and row["state"] in states]
    try:
        return node.eventually(f"{source.host} is {states}", find)[0]
    except AssertionError as error:
        raise AssertionError(f"{reports}\n{error}") from None


def metric(node: LiveNode, name: str, source: Source) -> int:
    value, = re.findall(rf'nova_kms_chain_source_{name}{{source="{source.host}"}} (\d+)', node.metrics())
    return int(value)


def key_of(node: LiveNode, wallet: Wallet) -> Any:
    """Returns None if the wallet is refused."""
    with contextlib.suppress(Closed), node.connect(wallet) as conn:
        return derive_or_error(conn)[0]


@contextlib.contextmanager
def application(node: LiveNode) -> Iterator[None]:
    """Signs, stores and reads in the background, and once more at the end. No call may fail."""
    def use() -> None:
        signature = conn.call("KeyService/Sign", name=name, version=1, input=bytes(32)).signature
        conn.call("Put", key=b"signature", value=signature, durability="DURABILITY_QUORUM")
        assert conn.call("Get", key=b"signature").value == signature

    def work() -> None:
        while not done.wait(0.1):
            use()
        use()

    done = threading.Event()
    with node.connect_app() as conn, ThreadPoolExecutor() as pool:
        name = conn.wallet.text.lower()
        conn.call("KeyService/CreateKey", name=name, type="KEY_TYPE_SECP256K1")
        working = pool.submit(work)
        try:
            yield
        finally:
            done.set()
        working.result()


def check_revocation(chain: Chain, node: LiveNode, conn: Any) -> None:
    derive(conn)
    chain.stop_instance(conn.wallet.text)
    error = await_refusal(node, conn)
    assert error.code == PERMISSION_DENIED and "STOPPED" in error.message
    assert key_of(node, conn.wallet) is None


@pytest.mark.parametrize("index, fault", enumerate(name for name in FAULTS if name != "ok"))
def test_one_faulty_source_changes_nothing(chain: Chain, sources: Sources, node: LiveNode, index: int,
                                           fault: str) -> None:
    source = sources[index % len(sources)]
    with application(node), node.connect_app() as revoked:
        source.set(**FAULTS[fault])
        with node.connect_app() as newcomer:
            assert derive(newcomer) == derive(revoked)
        assert key_of(node, Wallet()) is None
        check_revocation(chain, node, revoked)
        if fault in STATES:
            assert await_state(node, source, STATES[fault])["detail"]
            node.eventually("the source is down", lambda: metric(node, "up", source) == 0)
        for other in sources:
            if other != source:
                await_state(node, other, {"ok"})


@pytest.mark.parametrize("index", range(3))
def test_the_fastest_source_forges_the_registry(chain: Chain, sources: Sources, node: LiveNode,
                                                index: int) -> None:
    liar, attacker = sources[index], Wallet()
    forged_count, disagreements = liar.counts()["forged"], metric(node, "disagreements_total", liar)
    with application(node), node.connect_app() as revoked:
        for source in sources:
            source.set(delay_ms=0 if source == liar else 50)
        liar.lie(chain.apps, SAMPLE_APP, attacker.text, revoked.wallet.text)
        assert key_of(node, attacker) is None
        check_revocation(chain, node, revoked)

        def is_noticed() -> bool:  # On a busy machine, a lie can arrive after the decision.
            another = Wallet()
            liar.lie(chain.apps, SAMPLE_APP, another.text)
            assert key_of(node, another) is None
            return metric(node, "disagreements_total", liar) > disagreements
        node.eventually("the lie is counted", is_noticed)
        await_state(node, liar, {"disagrees"})
    assert liar.counts()["forged"] > forged_count


def test_the_forgery_works_with_a_majority(chain: Chain, sources: Sources, node: LiveNode) -> None:
    """The control for the other tests, and the limit of what the vote protects."""
    attacker = Wallet()
    for source in sources[:2]:
        source.lie(chain.apps, SAMPLE_APP, attacker.text)
    with node.connect_app() as conn:
        assert node.eventually("the attacker is served", lambda: key_of(node, attacker)) == derive(conn)


@pytest.mark.parametrize("dead_count", [1, 2])
def test_dead_sources_give_a_liar_no_majority(chain: Chain, sources: Sources, node: LiveNode,
                                              dead_count: int) -> None:
    attacker = Wallet()
    sources[0].lie(chain.apps, SAMPLE_APP, attacker.text)
    for source in sources[-dead_count:]:
        source.set(dead=True)
        await_state(node, source, {"failing"})
    assert key_of(node, attacker) is None


def test_a_refusing_source_is_left_alone(chain: Chain, sources: Sources, node: LiveNode) -> None:
    source = sources[2]
    began = time.monotonic()
    source.set(limited=True, retry_after_s=4)
    before = source.counts()["tls_requests"]
    assert "over rate limit" in await_state(node, source, {"failing"})["detail"]
    with node.connect_app() as conn:
        check_revocation(chain, node, conn)
    assert source.counts()["tls_requests"] - before <= 1 + (time.monotonic() - began) / 4


def test_good_heads_do_not_end_the_backoff(sources: Sources, node: LiveNode) -> None:
    """The source limits only eth_call. Its pause doubles five times, up to three seconds."""
    source, began = sources[2], time.monotonic()
    source.set(calls_per_window=1, window_s=3600)
    before = metric(node, "failures_total", source)
    node.eventually("seven refusals", lambda: metric(node, "failures_total", source) >= before + 7)
    assert time.monotonic() - began > 6


def test_sources_of_another_ca_are_refused(chain: Chain, tmp_path: pathlib.Path) -> None:
    """Even if the variables that TLS libraries read name their CA."""
    with Sources(chain) as sources, contextlib.closing(LiveNode(chain, env={
            **sources.env, "CHAIN_SOURCES_CA_FILE": str(make_ca(tmp_path)),
            "SSL_CERT_FILE": str(sources.ca_file), "CURL_CA_BUNDLE": str(sources.ca_file)})) as node:
        for source in sources:
            assert "certificate" in await_state(node, source, {"failing"})["detail"]
            assert source.counts()["requests"] == 0
        assert node.page("/health")[0] == 503


def test_the_ca_is_found_among_public_roots(chain: Chain, tmp_path: pathlib.Path) -> None:
    roots = sorted(pathlib.Path("/usr/share/ca-certificates/mozilla").glob("*.crt"))
    assert len(roots) > 50
    with Sources(chain) as sources:
        bundle = tmp_path / "bundle.pem"
        bundle.write_text("".join("# A comment\n" + path.read_text()
                                  for path in [*roots, sources.ca_file]))
        with contextlib.closing(LiveNode(chain, env={
                **sources.env, "CHAIN_SOURCES_CA_FILE": str(bundle)})) as node:
            for source in sources:
                await_state(node, source, {"ok"})
            node.await_reason("is registered")
