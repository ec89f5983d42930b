# SPDX-License-Identifier: Apache-2.0
"""An application that keeps deriving keys and writing new values while an operator works."""
from __future__ import annotations

import threading
from concurrent.futures import ThreadPoolExecutor

from devnet_demo import note
from devnet_ways import Node
from lifecycle_site import ANY, DONE, Site


class Load:
    """Runs during a `with` block, and then tells the model. It retries nothing, and no call may fail."""

    def __init__(self, site: Site, may_fail: bool = False) -> None:
        self.site, self.may_fail = site, may_fail
        self.prefix = "load/%08x/" % site.rng.getrandbits(32)
        self.servers: tuple[str, ...] = ()
        self.derived: dict[str, str] = {}
        self.written: dict[str, str] = {}
        self.errors: list[str] = []
        self.round_count = 0
        self.done = threading.Event()
        self.caller = ThreadPoolExecutor(1)  # Runs one round at a time, in order.
        self.timer = ThreadPoolExecutor(1)

    def __enter__(self) -> Load:
        self.running = self.timer.submit(self.work)
        return self

    def __exit__(self, error: object, *_: object) -> None:
        self.done.set()
        self.timer.shutdown()
        self.caller.shutdown()
        if error is not None:
            return
        self.running.result()
        model = self.site.model
        model.data.values.update(self.written)
        for path, key in self.derived.items():
            model.see_derived(path, 0, key)
        if not self.may_fail:
            model.require("service", not self.errors, f"calls failed meanwhile: {self.errors}")
            note(f"none of {2 * self.round_count} calls failed")

    def work(self) -> None:
        while True:
            self.caller.submit(self.call_both).result()
            if self.done.wait(self.site.pause_s):
                return

    def call_both(self) -> None:
        self.round_count += 1
        name = self.prefix + str(self.round_count)
        calls = ("put", name, name, "--durability", "quorum"), ("derive", name)
        written, derived = (self.site.ctl(*words, *self.servers, who=self.site.app, expect=ANY)
                            for words in calls)
        if written.status == DONE:
            self.written[name] = name
        if derived.status == DONE:
            self.derived[name] = derived["key"]
        self.errors += [result.err for result in (written, derived) if result.status != DONE]

    def move_to(self, nodes: list[Node]) -> None:
        """Returns when these nodes have been called, and no call to another node is in flight."""
        self.servers = ("--server", ",".join(node["url"] for node in nodes))
        self.caller.submit(self.call_both).result()
