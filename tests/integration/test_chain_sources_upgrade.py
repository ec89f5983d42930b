# SPDX-License-Identifier: Apache-2.0
"""A cluster behind Helios adopts chain sources by an ordinary upgrade, on the simulated platform."""
import cluster as checks
from devnet_chain import KMS_APP_ID
from devnet_sources import COUNT, host_name
from harness import eventually

WRITES = 5  # That must be acknowledged in each state of the cluster.


def test_a_cluster_adopts_sources_node_by_node() -> None:
    def await_states(number: int, state: str) -> None:
        eventually(f"node-{number} reports its sources as {state}", lambda: [
            (source["host"], source["state"]) for source in cluster.page(number)["chain_sources"]
        ] == [(host_name(i + 1), state) for i in range(COUNT)], every_s=0.2)

    with checks.Cluster(2) as cluster:
        net = cluster.net
        cluster.await_voters()
        resets = cluster.resets()
        net.start_sources(delay_ms=0)
        net.enroll_version(KMS_APP_ID)
        with checks.Load(cluster, must_read=True) as load:
            for old in cluster.numbers:
                new = net.add_nodes(version=2)[0]["number"]
                cluster.await_ready(new)
                cluster.await_voters()
                await_states(new, "ok")
                assert not cluster.page(old).get("chain_sources")
                load.await_acked(WRITES)
                net.remove_node(cluster.node(old))
                cluster.await_voters()
            checks.check(cluster, load)
        assert cluster.resets() == resets
        assert not [process for process in net.state["processes"] if "helios" in process["name"]]
        cluster.order(new, "cut")  # The sources are behind the egress proxy.
        await_states(new, "failing")
