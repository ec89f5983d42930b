# SPDX-License-Identifier: Apache-2.0
"""A node that reads one server does not serve a stopped instance again."""
from typing import Any

from chain import KMS_APP, SAMPLE_APP, Chain, await_refusal, await_served, derive_or_error, free_port
from chain_sources import Sources
from harness import PERMISSION_DENIED, Closed, Wallet


def key_of(node: Any, wallet: Wallet) -> Any:
    try:
        with node.connect(wallet) as kms:
            return derive_or_error(kms)[0]
    except (Closed, OSError):
        return None


def is_listed(node: Any, wallet: Wallet) -> bool:
    with node.connect() as conn:
        return any(row.wallet.hex() == wallet.text[2:].lower()
                   for row in conn.call("NodeService/ListNodes").nodes)


def assert_stays_refused(chain: Chain, node: Any, server: Any, wallet: Wallet) -> None:
    server.lie(chain.apps, SAMPLE_APP, wallet.text)
    goal = server.counts()["forged"] + 3

    def has_read_the_lie() -> bool:
        assert key_of(node, wallet) is None
        return bool(server.counts()["forged"] >= goal)
    node.eventually("the node has read the false state", has_read_the_lie)


def test_false_state_does_not_revive_an_instance(chain: Chain, make_live_node: Any) -> None:
    with Sources(chain, 1) as (server,):
        node = make_live_node(HELIOS_RPC_URL=server.plain)
        node.await_ready()
        with node.connect_app() as kms:
            await_served(node, kms)
            chain.stop_instance(kms.wallet.text)
            assert await_refusal(node, kms).code == PERMISSION_DENIED
        assert_stays_refused(chain, node, server, kms.wallet)

        member = Wallet()  # It never connects, so the node knows it only from the list.
        chain.register(member.text, KMS_APP, "https://127.0.0.1:%d" % free_port())
        node.eventually("the member is listed", lambda: is_listed(node, member))
        chain.stop_instance(member.text)
        node.eventually("the member has left", lambda: not is_listed(node, member))
        assert_stays_refused(chain, node, server, member)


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
