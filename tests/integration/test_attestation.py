# SPDX-License-Identifier: Apache-2.0
"""Nodes serve their attestation documents, verify their own and each other's, and report the result.

The tests share one cluster and run in order: each may add a member."""
import json
import os
import urllib.request
from collections.abc import Iterator
from typing import Any

import pytest

from chain import KMS_APP, MEASUREMENT, Chain, Cluster, LiveNode, Odyn, derive, measurement_of
from harness import (FAILED_PRECONDITION, INVALID_ARGUMENT, RESOURCE_EXHAUSTED, UNAVAILABLE, CallError,
                     Node, Wallet, fails)
from test_odyn_sim import document

METHOD = "NodeService/GetAttestation"


@pytest.fixture(scope="module")
def cluster(chain: Chain) -> Iterator[Cluster]:
    started = Cluster(chain, 2)
    yield started
    started.close()


def join(cluster: Cluster, odyn: Odyn, version: int = 1, **env: Any) -> LiveNode:
    node = LiveNode(cluster.chain, odyn, {**cluster.admit(odyn, version), "START_WAIT_SECONDS": "1",
                                          "DATA_SYNC_INTERVAL_SECONDS": "1", **env})
    cluster.nodes.append(node)
    node.await_ready()
    return node


def await_result(node: LiveNode, wallet: str, result: str, step: str = "", reason: str = "") -> Any:
    """Returns what the node reports about a member or itself, once it is as expected."""
    def found() -> Any:
        report = node.page("/status")[1]["attestation"]
        return next((row for row in (report["own"], *report["members"])
                     if (row["tee_wallet"], row["result"], row["failed_step"]) == (wallet, result, step)
                     and reason in row["reason"]), None)
    return node.eventually("%s is %s %s" % (wallet, result, step), found)


def status_page(node: LiveNode) -> str:
    request = urllib.request.Request("http://%s:%d/" % node.http, headers={"Accept": "text/html"})
    with urllib.request.urlopen(request) as response:
        return str(response.read().decode())


def test_members_verify_themselves_and_each_other(cluster: Cluster) -> None:
    for node in cluster.nodes:
        for member in cluster.nodes:
            row = await_result(node, member.odyn.wallet, "verified")
            assert (row["measurement"], row["reason"]) == ("0x" + MEASUREMENT.hex(), "")
        metrics = node.metrics()
        assert 'nova_kms_attestation_own{result="verified"} 1\n' in metrics
        assert 'nova_kms_attestation_members{result="verified"} 1\n' in metrics
        assert "Other members verified: 1 of 1" in status_page(node)
        assert node.output().count("attestation.verified") == 2


def test_anybody_gets_a_document(cluster: Cluster) -> None:
    node, nonce = cluster.nodes[0], os.urandom(512)
    with node.connect() as anybody:
        cached = anybody.call(METHOD).document
        fresh = document(anybody.call(METHOD, nonce=nonce).document)
        assert anybody.call(METHOD).document == cached and document(cached)["nonce"] is None
        with fails(INVALID_ARGUMENT, "nonce: has 513 bytes"):
            anybody.call(METHOD, nonce=nonce + b"x")
    assert (fresh["nonce"], fresh["public_key"]) == (nonce, node.odyn.tee_pubkey())
    assert json.loads(fresh["user_data"]) == {"eth_addr": node.odyn.wallet}


def test_a_development_node_has_no_document(node: Node) -> None:
    with node.connect() as anybody, fails(FAILED_PRECONDITION, "development node runs in no enclave"):
        anybody.call(METHOD)
    assert json.loads(node.get("/status")[2])["attestation"] is None


def test_a_flood_and_a_failing_odyn_stop_neither_members_nor_workers(cluster: Cluster) -> None:
    node, member = cluster.nodes[0], Wallet()
    cluster.chain.register(member.text, KMS_APP)
    with node.connect_known(cluster.caller) as app, node.connect_known(member) as peer:
        node.odyn.sim("fault", path="/v1/attestation", hang=True, count=1)
        codes = []
        calls = [app.send_call(METHOD, nonce=b"%d" % i, timeout_ms=100_000) for i in range(100)]
        assert derive(app) and app.call(METHOD).document
        own = peer.send_call(METHOD, nonce=b"member", timeout_ms=100_000)
        peer.ping(1)  # The node has read the request.
        node.odyn.stop()  # Ends the call that hangs.
        node.odyn.start()
        for finish in (*calls, own):
            try:
                finish()
                codes.append(0)
            except CallError as error:
                assert error.code == UNAVAILABLE or error.details.retry_after_ms > 0
                codes.append(error.code)
        assert codes.count(RESOURCE_EXHAUSTED) >= 50 and UNAVAILABLE in codes
        assert codes[-1] != RESOURCE_EXHAUSTED
        assert document(peer.call(METHOD, nonce=b"again").document)["nonce"] == b"again"
    cluster.chain.stop_instance(member.text)


def test_a_member_that_fails_is_reported_and_joins(cluster: Cluster) -> None:
    """Its registry entry claims version 1, but it runs other code."""
    joiner = join(cluster, Odyn(image="other code"))
    wallet, observer = joiner.odyn.wallet, cluster.nodes[1]
    for node in cluster.nodes:
        row = await_result(node, wallet, "failed", "measurement")
        assert measurement_of("other code").hex() in row["reason"] and row["measurement"] == ""
    assert 'nova_kms_attestation_members{result="failed"} 1\n' in observer.metrics()
    assert 'nova_kms_attestation_own{result="failed"} 1\n' in joiner.metrics()
    assert wallet + " failed: the enclave" in status_page(observer)
    assert "attestation.failed wallet=%s step=measurement" % wallet in observer.output()
    with joiner.connect_known(cluster.caller) as new, observer.connect_known(cluster.caller) as old:
        assert derive(new) == derive(old)

    joiner.odyn.sim("attestation", image="version-1", indefinite_map=True)
    await_result(observer, wallet, "verified")  # A failed check is repeated.


@pytest.mark.parametrize("step, fault", [("wallet", "wallet"), ("key", "key"), ("freshness", "nonce")])
def test_a_document_must_be_bound(cluster: Cluster, step: str, fault: str) -> None:
    """The node passes the member's wallet, its registered key and its own nonce to the verifier."""
    odyn = Odyn()
    odyn.sim("attestation", fault=fault)
    node = LiveNode(cluster.chain, odyn, cluster.admit(odyn))
    try:
        await_result(cluster.nodes[1], odyn.wallet, "failed", step)
    finally:
        node.kill()
        node.close()


def test_a_member_whose_odyn_hangs_joins(cluster: Cluster) -> None:
    """It runs another version, and trusts only AWS's root, as a production build does."""
    odyn = Odyn(version=2)
    cluster.chain.begin_enroll(2)
    odyn.sim("fault", path="/v1/attestation", hang=True)
    joiner = join(cluster, odyn, 2, ATTESTATION_ROOT_SHA256=None)
    await_result(cluster.nodes[0], odyn.wallet, "pending")
    with joiner.connect() as anybody, fails(UNAVAILABLE, "has not supplied an attestation document"):
        anybody.call(METHOD)
    odyn.stop()
    odyn.start()
    row = await_result(cluster.nodes[0], odyn.wallet, "verified")
    assert row["measurement"] == "0x" + measurement_of("version-2").hex()
    await_result(joiner, odyn.wallet, "failed", "root", "is not AWS's")
