# SPDX-License-Identifier: Apache-2.0
"""What callers and operators see when a node loses its light client, its Odyn or its majority."""
import contextlib
import dataclasses
import json
import pathlib
import subprocess
from collections.abc import Iterator

import pytest

import harness
from chain import KMS_APP, Chain, Cluster, Helios, LiveNode, Odyn, await_served, derive_or_error
from harness import DEADLINE_EXCEEDED, NOT_FOUND, UNAVAILABLE, fails

QUORUM = 2
SENT_AWAY = "view of the chain is about to expire"


@dataclasses.dataclass
class Pair:
    cluster: Cluster
    light_clients: list[Helios]

    def ctl(self, *words: object) -> str:
        chain = self.cluster.chain
        done = subprocess.run(
            [harness.program("novakmsctl"), "--rpc-url", chain.url, "--registry", chain.apps,
             "--kms-app-id", str(KMS_APP), *map(str, words)], capture_output=True, text=True,
            timeout=harness.DEADLINE_S, check=False,
            env=harness.plain_environment({**self.cluster.host.env, "no_proxy": "127.0.0.1"}))
        print(done.stderr)
        return done.stdout


def causes(node: LiveNode) -> list[str]:
    return [entry["cause"] for entry in node.page("/status")[1]["degraded"]]


@contextlib.contextmanager
def start_pair(**env: str) -> Iterator[Pair]:
    """Two voters, each with its own light client."""
    with contextlib.ExitStack() as stack:
        chain = stack.enter_context(contextlib.closing(Chain()))
        light_clients = [stack.enter_context(contextlib.closing(Helios(chain.url))) for _ in range(2)]
        cluster = stack.enter_context(contextlib.closing(Cluster(chain, 0)))
        for helios in light_clients:
            odyn = Odyn()
            cluster.nodes.append(LiveNode(chain, odyn, {
                **cluster.admit(odyn), "HELIOS_RPC_URL": helios.url, "START_WAIT_SECONDS": "2", **env}))
        for node in cluster.nodes:
            node.await_ready()
            node.eventually("both vote", lambda n=node: n.page("/status")[1]["cluster"]["seats"] == 2)
        yield Pair(cluster, light_clients)


@pytest.fixture(scope="module")
def pair() -> Iterator[Pair]:
    with start_pair(REGISTRY_REFRESH_SECONDS="6", REGISTRY_CACHE_TTL_SECONDS="22",
                    DATA_SYNC_INTERVAL_SECONDS="2") as made:
        yield made


def test_a_dead_odyn_is_reported(pair: Pair) -> None:
    node = pair.cluster.nodes[0]
    node.odyn.stop()
    try:
        node.eventually("it is degraded", lambda: "odyn_unreachable" in causes(node))
        assert 'nova_kms_degraded{cause="odyn_unreachable"} 1' in node.metrics()
        with node.connect_known(pair.cluster.caller) as kms:
            await_served(node, kms)
        found = {item["id"]: item for item in json.loads(pair.ctl("doctor", "--json"))["problems"]}
        assert "Start a replacement" in found["odyn-unreachable"]["action"]
    finally:
        node.odyn.start()
    node.eventually("it has recovered", lambda: "odyn_unreachable" not in causes(node))


def test_callers_are_sent_to_a_node_with_a_fresh_view(pair: Pair, tmp_path: pathlib.Path) -> None:
    fresh, stale = pair.cluster.nodes
    identity = tmp_path / "app.key"
    identity.touch(0o600)
    identity.write_text(pair.cluster.caller.key.hex())
    ports = [node.await_log(r"tls\.renew done .*port=(\d+)") for node in (stale, fresh)]
    with stale.connect_known(pair.cluster.caller) as kms:
        def is_sent_away() -> bool:
            """Repeats the outage if the view has expired between two calls."""
            code, health = stale.page("/health")
            is_reported = code == 503 and SENT_AWAY in health["reason"]
            pair.light_clients[1].set(follows=code != 200 and not is_reported)
            return is_reported and SENT_AWAY in str(derive_or_error(kms)[1])
        stale.eventually("it sends the caller away", is_sent_away)
        with fails(UNAVAILABLE):
            kms.call("Put", key=b"refused", value=b"x", durability=QUORUM)
        pair.ctl("--server", f"127.0.0.1:{ports[0]}", "--server", f"127.0.0.1:{ports[1]}", "--identity",
                 identity, "put", "moved", "x", "--durability", "local")
        with fresh.connect_known(pair.cluster.caller) as other:
            assert other.call("Get", key=b"moved").value == b"x"
        pair.light_clients[1].set(follows=True)
        await_served(stale, kms)
        with fails(NOT_FOUND):
            kms.call("Get", key=b"refused")


def test_nodes_that_all_lose_the_chain_serve_to_the_end(pair: Pair) -> None:
    nodes = pair.cluster.nodes
    for node in nodes:
        node.eventually("it is well", lambda n=node: not causes(n) and n.page("/health")[0] == 200)
    before = [node.output().count("sent_away=yes") for node in nodes]
    for helios in pair.light_clients:
        helios.set(follows=False)
    for node in nodes:
        node.await_reason("is not known")
    assert [node.output().count("sent_away=yes") for node in nodes] == before
    for node, helios in zip(nodes, pair.light_clients):
        helios.set(follows=True)
        node.await_ready()


def test_writes_do_not_queue_behind_one_that_has_no_majority() -> None:
    """A killed voter counts as responding for three sync intervals."""
    with start_pair(DATA_SYNC_INTERVAL_SECONDS="20") as made:
        node, other = made.cluster.nodes
        with node.connect_known(made.cluster.caller) as kms:
            other.kill()
            node.eventually("its pull has failed", lambda: "majority_lost" in causes(node))
            with fails(DEADLINE_EXCEEDED, "stored here"):
                kms.call("Put", 5000, key=b"first", value=b"x", durability=QUORUM)
            with fails(UNAVAILABLE, "an earlier write is still unacknowledged"):
                kms.call("Put", key=b"second", value=b"x", durability=QUORUM)
            with fails(NOT_FOUND):
                kms.call("Get", key=b"second")
            kms.call("Put", key=b"local", value=b"x")
