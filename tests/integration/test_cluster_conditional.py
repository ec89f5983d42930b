# SPDX-License-Identifier: Apache-2.0
"""Conditional writes on three real nodes behind the platform's proxy. The tests share the cluster.
Wallets are in test_http_api_cluster.py, and histories under faults in test_linearizability.py."""
import concurrent.futures
import contextlib
import time
from collections.abc import Callable, Iterator
from typing import Any

import pytest

from agent_process import Agent, FrameConn
from cluster import Cluster
from harness import (ALREADY_EXISTS, ALWAYS, DEADLINE_EXCEEDED, FAILED_PRECONDITION, IF_ABSENT,
                     IF_VERSION, NOT_FOUND, UNAVAILABLE, UNKNOWN, CallError, Conn, eventually, fails,
                     kms_pb)

# A healthy cluster may return these errors too, if the machine is overloaded.
TRANSIENT = (UNAVAILABLE, UNKNOWN, DEADLINE_EXCEEDED)
HOUR_MS = 3600 * 1000


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    with Cluster(3) as cluster:
        yield cluster


@pytest.fixture
def conns(cluster: Cluster) -> Iterator[list[Conn]]:
    """One connection to each node."""
    cluster.await_conditional_writes()
    with contextlib.ExitStack() as stack:
        yield [stack.enter_context(cluster.connect_known(number)) for number in cluster.numbers]


def outcome(call: Callable[[], Any]) -> Any:
    """Returns the response or the error."""
    try:
        return call()
    except CallError as error:
        return error


def code_of(result: Any) -> int:
    return int(result.code) if isinstance(result, CallError) else 0


def settled(conn: Conn, method: str, **arguments: Any) -> Any:
    """Retries a call after transient errors. Returns the response or the final error."""
    def attempt() -> list[Any]:
        result = outcome(lambda: conn.call(method, **arguments))
        return [] if code_of(result) in TRANSIENT else [result]
    return eventually("%s has a result" % method, attempt)[0]


def latest(conn: Conn, key: bytes) -> Any:
    return settled(conn, "GetLatest", key=key)


def race_to_create(conns: list[Conn], keys: list[bytes], method: str, **condition: Any) -> None:
    """Sends a creation of each key to every node before reading any response."""
    values = [b"from node %d" % index for index in range(len(conns))]
    sent = {key: [conn.send_call(method, key=key, value=value, **condition)
                  for conn, value in zip(conns, values)] for key in keys}
    for key, calls in sent.items():
        results = [outcome(call) for call in calls]
        for index, conn in enumerate(conns):
            if code_of(results[index]) in TRANSIENT:
                results[index] = settled(conn, method, key=key, value=values[index], or_same=True,
                                         **condition)
        codes = [code_of(result) for result in results]
        assert sorted(codes) == [0, ALREADY_EXISTS, ALREADY_EXISTS], (key, results)
        winner = codes.index(0)
        stored = latest(conns[winner - 1], key)
        assert stored.value == values[winner]
        for conn, result in zip(conns, results):
            if method == "PutIf" or code_of(result) != 0:  # PutResponse has no version.
                assert result.version == stored.version
            assert conn.call("Get", key=key).value == values[winner]


def test_a_thousand_simultaneous_creations_have_one_winner_each(conns: list[Conn]) -> None:
    for batch in range(50):
        keys = [b"race/%d/%d" % (batch, index) for index in range(20)]
        race_to_create(conns, keys[:10], "Put", only_new=True)
        race_to_create(conns, keys[10:], "PutIf", condition=IF_ABSENT)


def count(conn: Conn, times: int) -> tuple[list[int], int]:
    """Increments the counter. Returns the numbers obtained, and how many writes had an unknown outcome:
    each of those may have used up a number."""
    numbers: list[int] = []
    unknown = 0

    def increment() -> bool:
        nonlocal unknown
        current = latest(conn, b"counter")
        number = int(current.value) + 1
        code = code_of(outcome(lambda: conn.call("PutIf", key=b"counter", value=b"%d" % number,
                                                 condition=IF_VERSION, version=current.version)))
        assert code in (0, FAILED_PRECONDITION, *TRANSIENT)
        unknown += code in (UNKNOWN, DEADLINE_EXCEEDED)
        if code == 0:
            numbers.append(number)
        return code == 0

    for _ in range(times):
        eventually("an increment succeeds", increment, every_s=0)
    return numbers, unknown


def test_two_counters_hand_out_distinct_values(conns: list[Conn]) -> None:
    assert code_of(settled(conns[2], "PutIf", key=b"counter", value=b"0", condition=IF_ABSENT,
                           or_same=True)) == 0
    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        (ours, our_unknown), (theirs, their_unknown) = pool.map(count, conns[:2], (1000, 1000))
    assert len(set(ours + theirs)) == 2000
    assert 2000 <= int(latest(conns[2], b"counter").value) <= 2000 + our_unknown + their_unknown


def create(conn: Conn, key: bytes, value: bytes, ttl_ms: int = 0) -> Any:
    """Returns the response or the final error."""
    return settled(conn, "PutIf", key=key, value=value, ttl_ms=ttl_ms, condition=IF_ABSENT, or_same=True)


def test_a_batch_waits_for_each_wallet_key(conns: list[Conn]) -> None:
    key, address = b"wallet/eth/app/batch/private_key", b"wallet/eth/app/batch/address"
    pairs = [(b"before", b"1"), (key, b"k" * 32), (key, b"x"), (address, b"wrong"), (b"after", b"2")]
    entries = [kms_pb.BatchPutEntry(key=k, value=v) for k, v in pairs]
    items = conns[0].call("BatchPut", entries=entries).items
    assert [item.status.code for item in items] == [0, 0, ALREADY_EXISTS, ALREADY_EXISTS, 0]
    items = conns[1].call("BatchGet", keys=[key + b"-missing", key, address], wrote=items[4].stamp).items
    assert [(item.status.code, len(item.value)) for item in items] == [(NOT_FOUND, 0), (0, 32), (0, 42)]


def test_the_largest_values_are_decided(conns: list[Conn]) -> None:
    keys = [b"large-%d" % index for index in range(3)]
    value = b"v" * 1048576
    # A node gives up after half of the timeout, which is 10 s by default.
    sent = [conns[0].send_call("PutIf", 120000, key=key, value=value, condition=IF_ABSENT)
            for key in keys]
    for key, call in zip(keys, sent):
        assert call().version == latest(conns[2], key).version


def test_the_agent_repeats_reads_that_overflow_a_node(cluster: Cluster, conns: list[Conn]) -> None:
    """Their responses are deferred, and together exceed what the node buffers for a connection."""
    value, node = bytes(1 << 20), cluster.node(1)
    create(conns[0], b"overflow", value)
    request = kms_pb.GetLatestRequest(key=b"overflow").SerializeToString()
    with Agent("--server", node["listen"], "--server-wallet", node["wallet"], "--identity",
               cluster.net.state["sample_app"]["key_file"]) as agent, FrameConn(agent) as conn:
        eventually("the agent serves", agent.is_serving)

        def all_reads_succeed() -> bool:
            frames = [conn.request_frame("KmsService/GetLatest", request, 300000) for _ in range(32)]
            conn.send(b"".join(frame for frame, _ in frames))
            responses = [conn.finish(call_id) for _, call_id in frames]
            for header, payload in responses:
                assert header.status in TRANSIENT or payload.count(0) >= len(value), header
            return all(header.status == 0 for header, _ in responses)

        eventually("a burst without a transient error", all_reads_succeed)


def test_a_node_without_a_majority_refuses(cluster: Cluster, conns: list[Conn]) -> None:
    """The majority goes on. A write that was refused with UNAVAILABLE never appears."""
    version = create(conns[0], b"cut/stored", b"before").version
    writes: list[tuple[str, dict[str, Any]]] = [
        ("PutIf", {"key": b"cut/absent", "value": b"cut", "condition": IF_ABSENT}),
        ("PutIf", {"key": b"cut/always", "value": b"cut", "condition": ALWAYS}),
        ("Put", {"key": b"cut/only_new", "value": b"cut", "only_new": True}),
        ("DeleteIf", {"key": b"cut/stored", "condition": IF_VERSION, "version": version})]
    with cluster.connect_known(1, past_the_wire=True) as alone:
        cluster.order(1, "cut")
        try:
            sent = [alone.send_call(method, **arguments) for method, arguments in writes]
            reads = [alone.send_call("GetLatest", key=key) for key in (b"cut/stored", b"cut/absent")]
            # No other voter received these writes, so the node knows that they cannot take effect.
            assert [code_of(outcome(call)) for call in sent + reads] == 6 * [UNAVAILABLE]
            assert alone.call("Get", key=b"cut/stored").value == b"before"
            elsewhere = create(conns[1], b"cut/elsewhere", b"majority").version
        finally:
            cluster.order(1, "heal")
        cluster.await_conditional_writes()
        for conn in (alone, *conns[1:]):
            assert latest(conn, b"cut/elsewhere").version == elsewhere
            assert latest(conn, b"cut/stored").version == version
            for _, arguments in writes[:3]:
                assert code_of(latest(conn, arguments["key"])) == NOT_FOUND
    assert {key for key in cluster.await_same() if key.startswith(b"cut/")} == {
        b"cut/stored", b"cut/elsewhere"}


def test_a_lock_is_free_only_after_its_ttl(conns: list[Conn]) -> None:
    held = create(conns[0], b"lock", b"first", ttl_ms=1000)

    def acquire() -> Any:
        result = create(conns[1], b"lock", b"second", ttl_ms=HOUR_MS)
        if code_of(result) == 0:
            return result
        assert (result.code, result.version) == (ALREADY_EXISTS, held.version)
        return None

    taken = eventually("the lock expires", acquire)
    assert time.time() * 1000 >= held.expires_unix_ms > 0
    assert taken.version.hlc > held.version.hlc
    release = settled(conns[0], "DeleteIf", key=b"lock", condition=IF_VERSION, version=held.version)
    assert (code_of(release), release.version) == (FAILED_PRECONDITION, taken.version)
    stored = latest(conns[2], b"lock")
    assert stored.value == b"second" and stored.expires_unix_ms >= taken.expires_unix_ms


def test_an_expired_value_is_absent_on_every_node(conns: list[Conn]) -> None:
    version = create(conns[0], b"expiring", b"value", ttl_ms=200).version
    eventually("the value expires", lambda: code_of(latest(conns[1], b"expiring")) == NOT_FOUND)
    for conn in conns:
        renewal = settled(conn, "PutIf", key=b"expiring", value=b"renewed", condition=IF_VERSION,
                          version=version)
        assert (code_of(renewal), renewal.version) == (FAILED_PRECONDITION, None)


def test_versions_survive_a_restart_of_each_node(cluster: Cluster, conns: list[Conn]) -> None:
    """At the end no node is left that took part in the first writes."""
    leased = create(conns[0], b"restart/leased", b"holder", ttl_ms=HOUR_MS)
    versions = [create(conns[0], b"restart/chain", b"0").version]
    deleted = create(conns[0], b"restart/deleted", b"gone").version
    assert code_of(settled(conns[0], "DeleteIf", key=b"restart/deleted", condition=ALWAYS)) == 0

    def advance(conn: Conn) -> None:
        assert latest(conn, b"restart/chain").version == versions[-1]
        written = settled(conn, "PutIf", key=b"restart/chain", value=b"%d" % len(versions),
                          condition=IF_VERSION, version=versions[-1], or_same=True)
        assert code_of(written) == 0 and written.version.hlc > versions[-1].hlc
        versions.append(written.version)

    for number in cluster.numbers:
        cluster.kill(number)
        cluster.ask(number % 3 + 1, advance)
        cluster.start(number)
        cluster.await_ready(number)
        cluster.await_conditional_writes()
        cluster.ask(number, advance)
    with cluster.connect_known(1) as conn:
        stored = latest(conn, b"restart/leased")
        assert stored.version == leased.version and stored.expires_unix_ms >= leased.expires_unix_ms
        assert create(conn, b"restart/deleted", b"again").version.hlc > deleted.hlc
    with fails(FAILED_PRECONDITION) as failed:
        cluster.ask(2, lambda conn: conn.call("DeleteIf", key=b"restart/chain", condition=IF_VERSION,
                                              version=versions[0]))
    assert failed.error.version == versions[-1]
    assert cluster.resets() == 0
