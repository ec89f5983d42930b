# SPDX-License-Identifier: Apache-2.0
"""The owner resets the master secret's hash while members hold the secret, and a node starts that does
not hear of it: it must make no other one; and if it does, the others keep theirs and go back to it."""
import contextlib

import pytest

from chain import ZERO_HASH, Cluster, LiveNode, Odyn, derive_or_error
from harness import eventually, held_address

QUORUM = 2
TICK_S = "10"  # Long enough for the node to be faster than those that hold the secret.


@pytest.fixture(scope="module")
def cluster(chain):
    with contextlib.closing(Cluster(chain, 2, KMS_NODE_TICK_SECONDS=TICK_S,
                                   START_WAIT_SECONDS="3")) as cluster:
        yield cluster


def derived(cluster, node):
    """Returns the first key that the node gives. Its light client lags, so a ready node may yet see the
    reset and leave service, although the chain has the hash again."""
    return node.eventually("the node derives", lambda: derived_or_none(cluster, node))


def adoptions(node):
    return node.output().count("bootstrap.secret")


def derived_or_none(cluster, node):
    with node.connect_known(cluster.caller) as kms:
        return derive_or_error(kms)[0]


@pytest.fixture
def cut_off():
    """A node's environment with which it reaches no member."""
    with held_address() as dead:
        yield {"https_proxy": "http://" + dead}


@pytest.mark.parametrize("is_cut_off", [False, True], ids=["signs late", "is cut off"])
def test_a_secret_that_members_hold_stays(chain, cluster, cut_off, is_cut_off):
    before, key = chain.secret_hash(), derived(cluster, cluster.nodes[0])
    adopted = [adoptions(node) for node in cluster.nodes]
    odyn = Odyn()
    own = cluster.admit(odyn)
    odyn.sim("fault", path="/v1/eth/sign", latency_ms=3000)
    chain.reset_hash()
    confirmed = chain.block()[0] + 1
    eventually("the reset is confirmed", lambda: chain.block()[0] >= confirmed, every_s=0.1)
    late = LiveNode(chain, odyn, {**own, "KMS_NODE_TICK_SECONDS": TICK_S,
                                  **(cut_off if is_cut_off else {})})
    with contextlib.closing(late):
        eventually("the hash is set again", lambda: chain.secret_hash() == before, every_s=0.2)
        for node in cluster.nodes:
            node.await_ready()
            assert derived(cluster, node) == key
        assert [adoptions(node) for node in cluster.nodes] == adopted
        if is_cut_off:
            late.await_reason("fetching the master secret with the hash on chain from a peer")
        else:
            late.await_ready()
            assert derived(cluster, late) == key
        assert "state=GENERATING" not in late.output()
    chain.stop_instance(odyn.wallet)


def test_no_member_loses_the_secret_to_a_new_node(chain, cluster, cut_off):
    """The holders cannot pay, and the newcomer reaches nobody: its own secret's hash is confirmed."""
    before, key = chain.secret_hash(), derived(cluster, cluster.nodes[0])
    with cluster.nodes[0].connect_known(cluster.caller) as kms:
        kms.call("Put", key=b"k", value=b"kept", durability=QUORUM)
    for node in cluster.nodes:
        chain.fund(node.odyn.wallet, 0)
    odyn = Odyn()
    own = cluster.admit(odyn)
    chain.reset_hash()
    newcomer = LiveNode(chain, odyn, {**own, "KMS_NODE_TICK_SECONDS": "1", **cut_off})
    with contextlib.closing(newcomer):
        eventually("it sets its own hash", lambda: chain.secret_hash() not in (before, ZERO_HASH))
        newcomer.await_ready()
        for node in cluster.nodes:
            node.eventually("another key", lambda n=node: derived_or_none(cluster, n) not in (
                None, key))
            status = node.page("/status")[1]["node"]
            assert status["former_master_secret_hashes"] == [before]
    # The way back: funds for one of them, and a reset.
    chain.fund(cluster.nodes[0].odyn.wallet)
    chain.reset_hash()
    eventually("the former hash is set", lambda: chain.secret_hash() == before, every_s=0.2)
    for node in cluster.nodes:
        node.eventually("the former key is back", lambda n=node: derived_or_none(cluster, n) == key)
        with node.connect_known(cluster.caller) as kms:
            assert kms.call("Get", key=b"k").value == b"kept"
    chain.stop_instance(odyn.wallet)
