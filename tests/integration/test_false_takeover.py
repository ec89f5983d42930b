# SPDX-License-Identifier: Apache-2.0
"""An instance that poses as an old node, beside a joiner whose giver never sends its data. Approval is
on. The tests share one chain, and the last one rotates its secret."""
import contextlib
import os
import pathlib
from collections.abc import Iterator
from typing import Any

import pytest

from earlier_node import EarlierNode, Response
from nova_runtime import Json, keccak256
from test_hostile_member import Hostile
from test_takeover import CUSTODIANS, World, entry_of, takeover_of

SECRET = os.urandom(32)
TAKEOVER = b"takeover" + os.urandom(8)
WRONG_SECRET = "its master secret does not match the hash on chain"


class Pretender(EarlierNode):
    """Accepts every HMAC, so it needs no master secret to deliver an empty snapshot."""

    def sync(self, headers: dict[str, str], envelope: Json) -> Response:
        return super().sync({**headers, "x-sync-signature": self.hmac_of(envelope)}, envelope)


@pytest.fixture(scope="module", name="world")
def make_world() -> Iterator[World]:
    with contextlib.closing(World()) as world:
        world.chain.deploy_generations()
        pretender = world.start_earlier(Pretender)
        pretender.secret = SECRET
        world.set_hash(pretender)
        pretender.secret = os.urandom(32)
        yield world


@contextlib.contextmanager
def joiner(world: World, directory: pathlib.Path) -> Iterator[Any]:
    (directory / "custodians.txt").write_text(CUSTODIANS + "approval on\n")
    node = world.start_node(RECOVERY_CUSTODIANS=str(directory / "custodians.txt"),
                            START_WAIT_SECONDS="1", no_proxy="127.0.0.1")
    try:
        yield node
    finally:
        node.stop()
        world.chain.stop_instance(node.odyn.wallet)


def has_secret(node: Any) -> bool:
    return bool(node.page("/status")[1]["node"]["master_secret_initialized"])


def give_only_the_secret(world: World, node: Any, hold: bytes) -> None:
    assert world.chain.generations is not None
    contract = bytes.fromhex(world.chain.generations[2:])

    class Giver(Hostile):
        def _call(self, method: str, payload: bytes) -> Any:
            self.hash, self.victim = keccak256(SECRET), node.odyn
            response = super()._call(method, payload)
            if method.endswith("/GetStatus"):
                response.generations_contract = contract
            return response

    def give(member: Any, request: Any) -> Any:
        response = member.sealed(request, secret=SECRET.hex())
        response.state.hold, response.state.generations_contract = hold, contract
        return response

    with contextlib.closing(Giver(world.chain, give, lambda *_: None)) as giver:
        node.eventually("the node has the secret", lambda: has_secret(node))
    world.chain.stop_instance(giver.wallet.text)


def recovery_of(node: Any) -> Any:
    with node.connect() as conn:
        return conn.call("RecoveryService/GetRecovery")


def assert_awaits_the_owner(node: Any) -> None:
    node.eventually("a wait for data", lambda: takeover_of(node) or recovery_of(node).is_data_held)
    assert takeover_of(node) is None


def test_a_failed_attempt_begins_no_takeover(world: World, tmp_path: pathlib.Path) -> None:
    with joiner(world, tmp_path) as node:
        node.await_reason(WRONG_SECRET)
        give_only_the_secret(world, node, bytes(16))
        assert_awaits_the_owner(node)


def test_a_snapshot_counts_only_from_a_holder_of_the_secret(world: World,
                                                            tmp_path: pathlib.Path) -> None:
    def judged() -> Json:
        entry = entry_of(node, world.earlier[0])
        return entry if entry and (entry["has_snapshot"] or WRONG_SECRET in entry["note"]) else {}

    with joiner(world, tmp_path) as node:
        give_only_the_secret(world, node, TAKEOVER)
        assert not node.eventually("the pretender is asked", judged)["has_snapshot"]
        assert takeover_of(node)["is_under_way"] and takeover_of(node)["is_blocked"]


def test_a_leaked_generation_0_begins_no_takeover(world: World, tmp_path: pathlib.Path) -> None:
    world.chain.append_generation(1, os.urandom(32), keccak256(SECRET), os.urandom(32))
    world.chain.mine(2)
    world.earlier[0].secret = SECRET
    with joiner(world, tmp_path) as node:
        node.eventually("the search ends", lambda: has_secret(node) or recovery_of(node).is_waiting)
        assert not has_secret(node)
        give_only_the_secret(world, node, TAKEOVER)
        assert_awaits_the_owner(node)
