# SPDX-License-Identifier: Apache-2.0
"""A cluster with `strict on`, its owner and two custodians, and the keys that it must keep."""
from __future__ import annotations

import contextlib
import os
import pathlib
from collections.abc import Callable, Iterator
from typing import Any

from approvals import Custodians, call
from cluster import Cluster
from devnet_attacker import Entry
from devnet_people import UNAVAILABLE
from scenario import Done, Member, await_serving, await_state, ctl
from test_approval import World
from users import User


class PatientUser(User):
    """Retries transient errors: the tools confirm an entry later than the devnet's nodes do."""

    def run(self, *words: object, code: int | None = 0) -> Done:
        def attempt() -> Done | None:
            done = User.run(self, *words, code=None)
            print(done.stderr, end="")
            return None if done.returncode == UNAVAILABLE else done

        done = await_state(f"{words} has a result", attempt, every_s=1)
        assert code in (None, done.returncode), done.stdout + done.stderr
        return done


class Site:
    def __init__(self, world: World, directory: pathlib.Path) -> None:
        self.world, self.cluster, self.net = world, world.cluster, world.cluster.net
        self.directory = directory
        self.users = [PatientUser(world, directory / f"home-{number}", number) for number in (1, 2)]
        self.keys: dict[int, tuple[bytes, bytes]] = {}  # By generation: a derived key and a ciphertext.

    def state(self, node: int) -> Any:
        return call(self.cluster, node, "RotationService/GetRotation")

    def until(self, node: int, what: str, holds: Callable[[Any], object]) -> Any:
        """Waits for a state of the node's generations, and returns it."""
        def look() -> Any:
            with contextlib.suppress(ConnectionError):  # It may not listen yet.
                state = self.state(node)
                return state if holds(state) else None
        return await_state(what, look, Member(self.net, node), every_s=0.3)

    def await_reason(self, node: int, text: str) -> None:
        await_state(text, lambda: text in (self.net.unready(self.cluster.node(node)) or ""),
                    Member(self.net, node), every_s=0.3)

    def owner(self, node: int, *words: object, code: int | None = 0) -> Done:
        return ctl(*words, "--identity", self.net.dir / "owner.key", at=Member(self.net, node),
                   code=code)

    def insist(self, node: int, *words: object) -> None:
        """Repeats a command of the owner until the node is ready for it."""
        def attempt() -> bool:
            done = self.owner(node, *words, code=None)
            print(done.stderr, end="")
            return done.returncode == 0
        await_state(f"{words} succeeds", attempt, Member(self.net, node), every_s=1)

    def add(self, **how: Any) -> int:
        return int(self.net.add_nodes(**how)[0]["number"])

    def lose(self, *nodes: int) -> None:
        for node in nodes:
            self.cluster.kill(node)
            self.net.stop_on_chain(self.cluster.node(node))

    def fetch(self) -> None:
        for user in self.users:
            user.fetch()

    def prepare(self, node: int) -> Entry:
        self.insist(node, "rotate", "--json", "--yes")
        entry = self.state(node).pending.generation.entry
        return Entry(entry.generation, entry.hash, entry.parent_hash, entry.encrypted_parent)

    def append(self, entry: Entry) -> None:
        self.net.append_generation(entry.generation, *("0x" + word.hex() for word in entry[1:]))

    def append_wrong(self, number: int, parent: bytes) -> Entry:
        entry = Entry(number, os.urandom(32), parent, os.urandom(32))
        self.append(entry)
        return entry

    def await_generation(self, node: int, number: int) -> None:
        self.until(node, f"it uses generation {number}", lambda state: state.newest_generation == number)

    def rotate(self, node: int) -> Entry:
        entry = self.prepare(node)
        self.fetch()
        self.append(entry)
        self.await_generation(node, entry.generation)
        return entry

    def declare(self, user: User, generation: bytes, last: int, code: int = 0) -> Done:
        return user.run("approve", "--final-generation", "0x" + generation.hex(), "--void-through", last,
                        "--yes", *user.key, code=code)

    def give(self, node: int, generation: int = 0) -> None:
        self.await_reason(node, "custodians")
        for user in self.users:
            user.give(generation=generation)

    def use(self, node: int, method: str, **fields: Any) -> Any:
        return self.cluster.ask(node, lambda conn: conn.call(method, **fields))

    def make_keys(self, node: int, generation: int) -> None:
        name = f"key-{generation}"
        self.use(node, "KeyService/CreateKey", name=name, type=1, generation=generation)
        encrypted = self.use(node, "KeyService/Encrypt", name=name, plaintext=b"v").ciphertext
        self.keys[generation] = self.use(node, "Derive", path=b"p", generation=generation).key, encrypted

    def assert_keys(self, node: int) -> None:
        await_serving(Member(self.net, node))
        assert self.keys
        for generation, (key, ciphertext) in self.keys.items():
            assert self.use(node, "Derive", path=b"p", generation=generation).key == key
            assert self.use(node, "KeyService/Decrypt", name=f"key-{generation}",
                            ciphertext=ciphertext).plaintext == b"v"


@contextlib.contextmanager
def strict_site(directory: pathlib.Path) -> Iterator[Site]:
    """One node, with keys of generation 0, whose shares the custodians have."""
    custodians = Custodians(directory)
    custodians.file.write_text(custodians.file.read_text() + "strict on\n")
    with Cluster(1, {"RECOVERY_CUSTODIANS": str(custodians.file), "START_WAIT_SECONDS": "2"},
                 direct=True, generations=True) as cluster:
        cluster.await_voters()
        site = Site(World(cluster, custodians), directory)
        for user in site.users:
            user.run("anchor", "add", site.world.measurement(1), "--strict-rule", "none,0")
        site.fetch()
        site.make_keys(1, 0)
        yield site
