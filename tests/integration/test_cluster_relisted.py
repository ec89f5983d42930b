# SPDX-License-Identifier: Apache-2.0
"""The registry lists two voters in turn, so that the second misses what the first did alone."""
import pytest

from cluster import Cluster
from harness import FAILED_PRECONDITION, CallError, eventually, fails
from test_keys import DIGEST, SECP256K1


def refusal_of_version_2(cluster: Cluster, number: int) -> str:
    """The message shows whether the node has recorded a loss."""
    with pytest.raises(CallError) as refused:
        cluster.ask(number, lambda conn: conn.call(
            "KeyService/GetPublicKey", name="wallet@0", version=2))
    return str(refused.value)


def test_a_relisted_voter_records_the_loss_of_a_disable() -> None:
    with Cluster(2, {"START_WAIT_SECONDS": "1"}, direct=True) as cluster:
        net, first, second = cluster.net, cluster.node(1), cluster.node(2)
        cluster.await_conditional_writes()
        cluster.ask(1, lambda conn: conn.call("KeyService/CreateKey", name="wallet", type=SECP256K1))
        net.platform("stopInstance(address)", second["wallet"])
        cluster.await_voters(1)
        eventually("node 2 is out of service", lambda: not cluster.serves(2), every_s=0.1)
        cluster.ask(1, lambda conn: conn.call("KeyService/DisableKey", name="wallet", version=1))
        with fails(FAILED_PRECONDITION, "disabled"):
            cluster.ask(1, lambda conn: conn.call("KeyService/Sign", name="wallet", input=DIGEST))
        assert "knows of no loss" in refusal_of_version_2(cluster, 1)

        net.platform("stopInstance(address)", first["wallet"])
        net.chain.transact(*net.registration(second, 1))
        cluster.await_voters(2)
        assert "If the version was lost" in refusal_of_version_2(cluster, 2)
