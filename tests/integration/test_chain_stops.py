# SPDX-License-Identifier: Apache-2.0
"""A node that reads one server does not serve a stopped instance again."""
from typing import Any

from chain import SAMPLE_APP, Chain, await_refusal, await_served, derive_or_error
from chain_sources import Sources
from harness import PERMISSION_DENIED, Closed, Wallet


def key_of(node: Any, wallet: Wallet) -> Any:
    try:
        with node.connect(wallet) as kms:
            return derive_or_error(kms)[0]
    except (Closed, OSError):
        return None


def test_false_state_does_not_revive_an_instance(chain: Chain, make_live_node: Any) -> None:
    with Sources(chain, 1) as (server,):
        node = make_live_node(HELIOS_RPC_URL=server.plain)
        node.await_ready()
        with node.connect_app() as kms:
            await_served(node, kms)
            chain.stop_instance(kms.wallet.text)
            assert await_refusal(node, kms).code == PERMISSION_DENIED
        server.lie(chain.apps, SAMPLE_APP, kms.wallet.text)

        def is_refused_after_lies() -> bool:
            assert key_of(node, kms.wallet) is None
            return bool(server.counts()["forged"] >= 4)
        node.eventually("the node has read the false state", is_refused_after_lies)


def test_a_reorganization_undoes_an_unconfirmed_stop(chain: Chain, make_live_node: Any) -> None:
    node = make_live_node(HEAD_STALL_SECONDS="600", REGISTRY_CACHE_TTL_SECONDS="900")
    node.await_ready()
    with node.connect_app() as kms:
        await_served(node, kms)
        chain.freeze()
        try:
            chain.begin(chain.apps, "stopInstance(address)", kms.wallet.text)
            chain.mine()
            assert await_refusal(node, kms).code == PERMISSION_DENIED
            chain.reorganise(1)
        finally:
            chain.thaw()
    node.eventually("the instance is served again", lambda: key_of(node, kms.wallet))
