# SPDX-License-Identifier: Apache-2.0
"""Nodes on the platform that end without a word and start again as new instances, while nobody stops the
old ones on chain.

NOVA_RESTARTS (4) is how many: 60 with a node every minute take an hour."""
import os
import re
import time

import devnet_base
import devnet_chain
import devnet_lib
from cluster import QUORUM, Cluster, Load, check
from harness import UNAVAILABLE, eventually, fails
from wallets import keccak256

RESTARTS = int(os.environ.get("NOVA_RESTARTS", "4"))
EVERY_S = float(os.environ.get("NOVA_RESTART_EVERY", "0"))


def test_restarts_leave_old_instances_registered() -> None:
    with Cluster(3) as cluster:
        numbers = cluster.numbers
        eventually("all count", lambda: cluster.has_voters(numbers))
        with Load(cluster, keys=50) as load:
            load.await_acked(5)
            for i in range(RESTARTS):
                began = time.monotonic()
                number = numbers[i % len(numbers)]
                cluster.kill(number)
                load.await_acked(5)
                cluster.net.start(cluster.node(number))
                cluster.await_ready(number)
                eventually("only the living count", lambda: cluster.has_voters(numbers))
                load.await_acked(5)
                time.sleep(max(0, began + EVERY_S - time.monotonic()))
            check(cluster, load)
        assert cluster.resets() == 0
        assert cluster.page(numbers[0])["cluster"]["total_instances"] >= len(numbers) + RESTARTS


def stop_on_chain(cluster: Cluster, numbers: list[int]) -> None:
    for number in numbers:
        cluster.net.platform("stopInstance(address)", cluster.node(number)["wallet"])


def test_two_of_three_crash_and_are_stopped_on_chain() -> None:
    """The third names them and refuses QUORUM, until it is the only one listed. No key is another one,
    nothing that it has is lost, and that others may have had more is counted."""
    with Cluster(3) as cluster:
        first, *others = cluster.numbers
        eventually("all count", lambda: cluster.has_voters(cluster.numbers))
        with cluster.connect_known(first) as conn:
            conn.call("Put", key=b"of/three", value=b"1", durability=QUORUM)
            key = conn.call("Derive", path=b"p").key
        for number in others:
            cluster.kill(number)
        reason = eventually("it names them", lambda: re.fullmatch(
            r".*instances \d+ \d+", cluster.page(first)["cluster"]["no_quorum"]))[0]
        lost, = cluster.page(first)["degraded"]
        assert lost["fails"].startswith("Signing, decryption and every other use")
        assert "for id in %s; do cast send" % reason.split("instances ")[1] in lost["action"]
        metrics = devnet_base.http("http://%s/metrics" % cluster.node(first)["http"])[1]
        assert "\nnova_kms_conditional_writes_enabled 1\n" in metrics
        assert "\nnova_kms_conditional_writes_available 0\n" in metrics
        registry = cluster.net.state["nova_app_registry"]
        assert {int(word) for word in reason.split("instances ")[1].split()} == {
            int(cluster.net.chain.call(registry, "getInstanceByWallet(address)",
                                       cluster.node(number)["wallet"])[1], 16) for number in others}
        with cluster.connect_known(first) as conn:
            with fails(UNAVAILABLE, "stop on chain those that have exited"):
                conn.call("Put", key=b"of/one", value=b"2", durability=QUORUM)
            conn.call("Put", key=b"here", value=b"3")
        stop_on_chain(cluster, others)
        cluster.ask(first, lambda conn: conn.call("Put", key=b"of/one", value=b"4", durability=QUORUM))
        eventually("it is counted", lambda: cluster.resets() == 1)
        for number in others:
            cluster.net.start(cluster.node(number))
        cluster.await_ready()
        eventually("all count again", lambda: cluster.has_voters(cluster.numbers))
        for number in cluster.numbers:
            assert cluster.ask(number, lambda conn: conn.call("Derive", path=b"p").key) == key
            assert [cluster.value(number, k) for k in (b"of/three", b"of/one", b"here")] == [
                b"1", b"4", b"3"]


def leave_behind(net: devnet_lib.Devnet, count: int) -> None:
    """Instances of former nodes, which nobody stopped. The call that registers one is encoded once."""
    wallet, url, key = 20 * b"\xab", "https://0000.past.test/", b"\x02" * 120
    past = {"app_id": devnet_chain.KMS_APP_ID, "wallet": "0x" + wallet.hex(), "url": url,
            "tee_pubkey": "0x" + key.hex()}
    registry, signature, *arguments = net.registration(past, 1)
    call = bytes.fromhex(devnet_chain.cast("calldata", signature, *map(str, arguments))[2:])
    measurement = bytes.fromhex(net.state["measurements"][str(devnet_chain.KMS_APP_ID)][2:])

    def proof(of: bytes) -> bytes:
        return keccak256(measurement + bytes(12) + of + keccak256(key))

    net.chain.rpc("evm_setBlockGasLimit", hex(10**9))  # Room for them all.
    sent = []
    for i in range(count):
        new = (0x10000 + i).to_bytes(20, "big")
        data = call.replace(proof(wallet), proof(new)).replace(wallet, new).replace(
            url.encode(), url.replace("0000", "%04d" % i).encode())
        sent.append(net.chain.rpc("eth_sendTransaction", {
            "from": devnet_chain.ADMIN, "to": registry, "data": "0x" + data.hex(),
            "gas": hex(700000)}))
    net.chain.confirm(sent)


def test_a_thousand_past_instances_change_nothing() -> None:
    """Writes wait for QUORUM as before, and a node that starts has all data and waits for none."""
    with Cluster(2) as cluster:
        with Load(cluster, keys=50) as load:
            load.await_acked(5)
            leave_behind(cluster.net, 1000)
            eventually("the registry lists them", lambda: cluster.page(1)["cluster"][
                "total_instances"] > 1000)
            load.await_acked(20)
            cluster.net.add_nodes()
            cluster.await_ready(3)
            eventually("three count", lambda: cluster.has_voters(cluster.numbers))
            load.await_acked(20)
            check(cluster, load)
        assert cluster.resets() == 0
