# SPDX-License-Identifier: Apache-2.0
"""The agent when its node freezes, when the chain has halted, and when no node has the master secret."""
import contextlib
import pathlib
from typing import Any

import harness
from agent_process import Agent, fails
from chain import KMS_APP, SAMPLE_APP, Chain
from harness import Node
from pause import paused
from test_agent_app import ADDRESS, app_file, binding
from test_agent_parent import refused
from test_app_file import calls_of, dev_agent, file_text, twins
from test_owner import key_file


def test_calls_leave_a_frozen_node(tmp_path: pathlib.Path) -> None:
    with twins(tmp_path) as nodes, nodes[0].connect() as anybody:
        with dev_agent(tmp_path, list(nodes), file_text(anybody, []), nodes[0].dir / "app.key") as agent:
            agent.logged("agent.standby")
            key = agent.call("Derive", path=b"p").key
            standby, used = sorted(nodes, key=lambda node: calls_of(node)["Derive"])
            with paused(used.process):
                assert agent.call("Derive", path=b"p").key == key
                agent.logged("agent.failover")
                agent.call("Put", key=b"k", value=b"v")
            assert (calls_of(standby)["Put"], calls_of(used)["Put"]) == (1, 0)


def test_a_pinned_agent_starts_during_a_halt(node: Node, tmp_path: pathlib.Path) -> None:
    with contextlib.closing(Chain(behind_s=1800)) as chain, node.connect() as anybody:
        chain.register(node.wallet, KMS_APP, "https://%s:%d" % node.rpc)
        chain.freeze()
        path = tmp_path / "novakms.app"
        path.write_text(file_text(anybody, [], (chain.apps, ADDRESS)))
        where = "--rpc-url", chain.url, "--identity", node.dir / "app.key"
        unpinned = "--registry", chain.apps, "--kms-app-id", KMS_APP
        for options in ("--app", path), (*unpinned, "--registry-ttl=1h"):
            with Agent(*where, *options) as agent:
                agent.logged("agent.registry the list of nodes expires in")
                assert agent.call("Derive", path=b"p").key
        for options in ("--app", path, "--registry-ttl=10m"), unpinned:
            with Agent(*where, *options) as agent, fails("UNAVAILABLE", " s old"):
                agent.call("Derive", path=b"p")


def test_the_lists_lifetime_is_bounded() -> None:
    for value in "0s", "25h":
        refused(2, "at most 1d", "--registry-ttl", value)


def test_a_node_without_the_secret_says_so(chain: Any, make_live_node: Any,
                                           tmp_path: pathlib.Path) -> None:
    first, wallet = make_live_node(), harness.Wallet()
    chain.register(wallet.text, SAMPLE_APP)
    first.await_ready()
    first.stop()
    node = make_live_node()
    with Agent("--app", app_file(tmp_path, settings=binding(ADDRESS, 0)),
               "--server", "127.0.0.1:" + node.await_log(r"tls\.renew done .*port=(\d+)"),
               "--server-wallet", node.odyn.wallet,
               "--identity", key_file(tmp_path / "app.key", wallet)) as agent:
        agent.logged("is not ready: it cannot yet prove .* awaits a recovery")
