# SPDX-License-Identifier: Apache-2.0
"""Shares that release 0.2.0 wrote, of a rotated cluster with approval, recover that cluster. Its
only node then keeps its majority beside an instance that awaits approval."""
import re
import shutil
import types

from approvals import call
from cluster import QUORUM, Cluster
from devnet_chain import KMS_APP_ID
from harness import DEADLINE_S, ROOT, Wallet, eventually
from test_approval import set_hash
from users import User

RELEASED = ROOT / "tests/vectors/0ad05b44/shares"
DERIVED = ["0f903ea67b802f8d2b5d2a54140af2f67904b94dd9115f65dd828fbd9e3026e5",  # By generation.
           "b3bb02fab78759fb4c2180471506a9d721e47696fd2cf010e2eb8c6a98dc913a"]


def test_the_shares_bring_back_both_generations(tmp_path):
    text, = RELEASED.glob("1/*generation*.txt")
    fields = dict(re.findall(r"(?m)^([\w-]+): (.*)", text.read_text()))
    with Cluster(0, {"RECOVERY_CUSTODIANS": str(RELEASED / "custodians.txt"), "START_WAIT_SECONDS": "2"},
                 direct=True, generations=True) as cluster:
        node, = cluster.net.add_nodes(start=False)
        set_hash(cluster, node["wallet"], bytes.fromhex(fields["secret-keccak256"]))
        cluster.net.append_generation(1, *("0x" + word for word in (
            fields["generation-keccak256"], *fields["parent-of-1"].split())))
        cluster.start(1)
        cluster.net.await_node(node, DEADLINE_S, may_need_shares=True)
        eventually("the entry is confirmed", lambda: call(
            cluster, 1, "RecoveryService/GetRecovery").generations.missing == 1, every_s=0.2)
        world = types.SimpleNamespace(cluster=cluster, custodians=types.SimpleNamespace(
            key=lambda number: RELEASED / f"key-{number}.txt"))
        for number in 1, 2:
            user = User(world, tmp_path / str(number), number)
            shutil.copytree(RELEASED / str(number), user.shares)
            assert "no anchor" not in user.give(generation=1).stderr
            assert "has required approval" in user.run("anchor").stdout
        cluster.await_ready()
        assert cluster.ask(1, lambda conn: [conn.call("Derive", path=b"disk", generation=g).key.hex()
                                            for g in (0, 1)]) == DERIVED
        user.fetch()
        assert "text-tag: " in user.share(1).with_suffix(".txt").read_text()

        signed = re.findall(r"NovaKMS:[\w:]+", user.run("recovery", "resume").stdout)[0]
        signature = Wallet((cluster.net.dir / "owner.key").read_text()).sign(signed.encode())
        user.run("recovery", "resume", "--signature", "0x" + signature.hex())
        cluster.net.enroll_version(KMS_APP_ID)
        cluster.net.add_nodes(version=2)
        eventually("it waits", lambda: cluster.page(1)["approval"]["waiting_count"], every_s=0.2)
        cluster.ask(1, lambda conn: conn.call("Put", key=b"key", value=b"value", durability=QUORUM))
        user.approve(cluster.net.measurement(KMS_APP_ID, 2))
