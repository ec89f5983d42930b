# SPDX-License-Identifier: Apache-2.0
"""Named keys on three real nodes: changes that other nodes see at once, races, and a partition.
The tests share the cluster."""
import concurrent.futures
import json
import threading
import time
import urllib.request
from collections.abc import Callable, Iterator
from typing import Any

import pytest

from cluster import Cluster
from harness import (ALREADY_EXISTS, DEADLINE_S, FAILED_PRECONDITION, NOT_FOUND, OK, UNAVAILABLE,
                     CallError, Conn, eventually, fails)
from test_cluster_conditional import TRANSIENT, code_of, outcome, settled
from test_keys import DIGEST, ED25519, P256, PUBLISHED, SECP256K1, XAES
from test_owner import run

BOUND_S = 3  # After a disable, as docs/reference/named-keys.md promises.


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    with Cluster(3) as cluster:
        yield cluster


@pytest.fixture
def conns(cluster: Cluster) -> Iterator[list[Conn]]:
    """One connection to each node, which a partition does not cut."""
    cluster.await_conditional_writes()
    made = [cluster.connect_known(number, past_the_wire=True) for number in cluster.numbers]
    yield made
    for conn in made:
        conn.close()


def call(conn: Conn, method: str, name: str, **fields: Any) -> Any:
    """Retries after transient errors, so the call must be idempotent."""
    result = settled(conn, method if "/" in method else "KeyService/" + method, name=name, **fields)
    if isinstance(result, CallError):
        raise result
    return result


def rotate(conn: Conn, name: str, from_version: int) -> None:
    """An attempt with an unknown outcome makes the next one fail its condition."""
    result = settled(conn, "KeyService/RotateKey", name=name, from_version=from_version)
    assert code_of(result) in (OK, FAILED_PRECONDITION), result


def test_a_new_key_or_version_works_at_once_on_every_node(cluster: Cluster, conns: list[Conn]) -> None:
    app_id = conns[0].call("WhoAmI").app_id
    for turn in range(9):
        first, second, third = (conns[(turn + n) % 3] for n in range(3))
        name = f"new/{turn}"
        with fails(NOT_FOUND):
            call(second, PUBLISHED, name, app_id=app_id)
        call(first, "CreateKey", name, type=SECP256K1, is_public=True)
        published = call(second, PUBLISHED, name, app_id=app_id)
        assert call(third, "Sign", name, input=DIGEST).public_key == published.public_key
        rotate(second, name, 1)
        assert call(third, "Sign", name, input=DIGEST, version=2).public_key != published.public_key
        assert call(first, "DescribeKey", name).key.newest_version == 2
    assert len({conn.call("NodeService/GetStatus").statement_signer for conn in conns} - {b""}) == 1
    url = f"http://{cluster.node(1)['http']}/keys/{app_id}/"
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with opener.open(url + "new/0", timeout=DEADLINE_S) as page:
        assert json.load(page)["address"] == call(conns[2], "GetPublicKey", "new/0").address
    with pytest.raises(urllib.error.HTTPError, match="404"):
        opener.open(url + "missing", timeout=DEADLINE_S)
    assert [cluster.page(number)["data_store"]["namespaces"] for number in cluster.numbers] == [1] * 3


def test_a_mac_of_any_version_verifies_at_once_on_every_node(conns: list[Conn]) -> None:
    call(conns[0], "CreateKey", "hooks", type="KEY_TYPE_HMAC_SHA256")
    macs: list[bytes] = []
    for turn in range(3):
        first, second, third = (conns[(turn + n) % 3] for n in range(3))
        macs.append(call(first, "ComputeMac", "hooks#a", version=turn + 1, message=b"text").mac)
        rotate(second, "hooks", turn + 1)
        for version, mac in enumerate(macs, 1):
            assert call(third, "VerifyMac", "hooks#a", message=b"text", mac=mac).version == version


def race(conns: list[Conn], method: str, fields: Callable[[int], dict[str, Any]]) -> list[Any]:
    """Sends a call to every node before reading any response."""
    sent = [conn.send_call("KeyService/" + method, **fields(n)) for n, conn in enumerate(conns)]
    return [outcome(finish) for finish in sent]


def test_simultaneous_changes_on_all_nodes(conns: list[Conn]) -> None:
    types = [SECP256K1, ED25519, P256]
    for turn in range(10):
        name = f"race/{turn}"
        race(conns, "CreateKey", lambda n: {"name": name, "type": types[n]})
        codes = [code_of(settled(conn, "KeyService/CreateKey", name=name, type=kind))
                 for conn, kind in zip(conns, types)]
        assert sorted(codes) == [OK, ALREADY_EXISTS, ALREADY_EXISTS]
        results = race(conns, "RotateKey", lambda _: {"name": name, "from_version": 1})
        assert [code_of(result) for result in results].count(OK) <= 1
        rotate(conns[0], name, 1)
        # No rotation or disable overwrites another.
        sent = conns[0].send_call("KeyService/DisableKey", name=name, version=2)
        results = race(conns, "RotateKey", lambda _: {"name": name})
        disabled = outcome(sent)
        assert all(code_of(result) in (OK, *TRANSIENT) for result in (disabled, *results))
        made = [result.key.newest_version for result in results if code_of(result) == OK]
        key = call(conns[turn % 3], "DescribeKey", name).key
        assert len(set(made)) == len(made) and max(made, default=2) <= key.newest_version <= 5
        assert key.lowest_enabled_version == 3 or code_of(disabled) != OK


def test_instances_on_all_nodes_cannot_starve_the_owner(cluster: Cluster, conns: list[Conn]) -> None:
    app_id, is_over = conns[0].call("WhoAmI").app_id, threading.Event()
    call(conns[0], "CreateKey", "busy", type=XAES)
    for version in range(1, 7):
        rotate(conns[0], "busy", version)

    def keep_rotating(conn: Conn) -> None:
        sent = [conn.send_call("KeyService/RotateKey", name="busy") for _ in range(64)]
        for finish in sent:
            outcome(finish)
            if not is_over.is_set() and len(sent) < 20000:
                sent.append(conn.send_call("KeyService/RotateKey", name="busy"))

    with concurrent.futures.ThreadPoolExecutor(3) as pool:
        floods = [pool.submit(keep_rotating, conn) for conn in conns]
        try:
            for version in range(1, 7):
                node = cluster.node(1 + version % 3)
                run("key", "disable", "busy", "--version", version, "--app-id", app_id, "--server",
                    node["listen"], "--server-wallet", node["wallet"], "--timeout", "30s", "--identity",
                    cluster.net.dir / "owner.key")
        finally:
            is_over.set()
    for flood in floods:
        flood.result()
    key = call(conns[0], "DescribeKey", "busy").key
    assert key.lowest_enabled_version == 7 < key.newest_version


def test_a_partitioned_node_refuses_a_disabled_version_within_the_bound(
        cluster: Cluster, conns: list[Conn]) -> None:
    alone, second, third = conns
    call(second, "CreateKey", "cut", type=XAES)
    ciphertext = call(alone, "Encrypt", "cut", plaintext=b"x").ciphertext
    rotate(second, "cut", 1)
    for conn in conns:  # Each node now has a lease.
        call(conn, "Decrypt", "cut", ciphertext=ciphertext)
    cluster.order(1, "cut")
    try:
        call(second, "DisableKey", "cut", version=1)
        bound = time.monotonic() + BOUND_S
        call(second, "CreateKey", "unseen", type=XAES)

        def is_refused() -> bool:
            """Keeps using the key, as would renew a lease. Returns true once the bound has passed."""
            is_late = time.monotonic() > bound
            codes = [code_of(outcome(lambda: conn.call(
                "KeyService/Decrypt", 500, name="cut", ciphertext=ciphertext))) for conn in conns]
            assert not (is_late and OK in codes), codes
            return is_late

        eventually("the bound passes", is_refused, every_s=0.1)
        for conn in (second, third):
            with fails(FAILED_PRECONDITION, "disabled"):
                call(conn, "Decrypt", "cut", ciphertext=ciphertext)
        sent = [alone.send_call("KeyService/Encrypt", name=name) for name in ("cut", "unseen")]
        sent.append(alone.send_call("KeyService/ListKeys"))
        assert [code_of(outcome(finish)) for finish in sent] == [UNAVAILABLE] * 3
    finally:
        cluster.order(1, "heal")
    with fails(FAILED_PRECONDITION, "disabled"):
        call(alone, "Decrypt", "cut", ciphertext=ciphertext)
    assert call(alone, "Encrypt", "unseen").version == 1
