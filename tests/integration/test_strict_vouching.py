# SPDX-License-Identifier: Apache-2.0
"""A genuine strict node, the carrier, collects the real and a false generation before it reads their
entries. It must not bring the real one to the false branch. The test has the owner's key and the retired
generation 0."""
from __future__ import annotations

import contextlib
import http.server
import json
import os
import threading
import types
from collections.abc import Iterator
from typing import Any

import pytest

from approvals import Intruder, call
import devnet_base
from devnet_attacker import Entry, combine, keccak256, key_stream, xor
from strict_site import Site, strict_site


class ChainServer(http.server.ThreadingHTTPServer):
    """Relays the devnet's chain. Unless `entries` is None, KMSGenerations seems to have those."""

    def __init__(self, site: Site, entries: list[Entry] | None) -> None:
        super().__init__(("127.0.0.1", 0), Relay)
        self.state, self.entries = site.net.state, entries
        self.settings = {"HELIOS_RPC_URL": f"http://127.0.0.1:{self.server_port}"}
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def server_close(self) -> None:
        self.shutdown()
        super().server_close()


class Relay(http.server.BaseHTTPRequestHandler):
    server: ChainServer

    def do_POST(self) -> None:
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        entries, first = self.server.entries, int.from_bytes(keccak256(bytes(32)), "big")
        for request in body if isinstance(body, list) else [body]:
            if entries is not None and request["method"] == "eth_call":
                words = [word for entry in entries for word in entry[1:]]
                slots = {f"0x{first + i:064x}": "0x" + word.hex() for i, word in enumerate(words)}
                slots[f"0x{0:064x}"] = f"0x{len(entries):064x}"
                request["params"].append({self.server.state["kms_generations"]: {"stateDiff": slots}})
        with contextlib.suppress(OSError, devnet_base.Failure):
            status, text = devnet_base.http(self.server.state["rpc_url"], body)
            self.send_response(status)
            self.end_headers()
            self.wfile.write(text.encode())

    def log_message(self, *_: Any) -> None:
        pass


class Fork:
    """On the true chain, entry 1 is ignored, 2 is real, and 3 is a second child of generation 0.
    The forged chain makes a false entry 1 the first child, and 4 is its child."""

    def __init__(self, site: Site) -> None:
        self.site, root = site, site.world.hash
        self.secrets = {root: combine({user.number: site.world.custodians.decrypt(
            user.number, user.share().read_bytes()) for user in site.users})}
        site.append_wrong(1, os.urandom(32))
        site.until(1, "it has read the entry", lambda state: state.entry_count == 1)
        self.real = site.rotate(1)
        site.make_keys(1, 2)
        self.second, self.low = self.child(3, root), self.child(1, root)
        self.high = self.child(4, self.low.hash)
        site.append(self.second)

    def child(self, number: int, parent: bytes) -> Entry:
        secret = os.urandom(32)
        entry = Entry(number, keccak256(secret), parent, b"")
        self.secrets[entry.hash] = secret
        return entry._replace(encrypted_parent=xor(self.secrets[parent], key_stream(secret, entry)))

    def reach(self, *nodes: int) -> None:
        """Only these nodes accept calls of other nodes."""
        for node in sorted(self.site.cluster.numbers, key=lambda node: node in nodes):
            self.site.cluster.order(node, "heal" if node in nodes else "cut")

    def deceive(self, settings: dict[str, str], *entries: Entry) -> int:
        """Starts a node that reaches only a false member, and waits until it uses these entries."""
        site = self.site
        status, report = call(site.cluster, 1, "NodeService/GetStatus"), site.state(1)
        del report.held[:]
        for entry in entries:
            report.held.add(entry=entry._asdict(), is_used=True)
        member = Intruder(site.cluster, 1)
        self.reach()
        node, = site.net.add_nodes(start=False, settings=settings)
        member.victim = types.SimpleNamespace(
            wallet=node["wallet"].lower(),
            tee_pubkey=lambda: bytes.fromhex(node["tee_pubkey"].removeprefix("0x")))
        member.hash = site.world.hash
        member.lie = lambda _, asked: member.sealed(asked, secret=self.secrets[asked.wanted_hash].hex())
        member.handlers = {"GetStatus": lambda _: status, "GetRotation": lambda _: report}
        try:
            site.net.start(node)
            site.await_generation(node["number"], entries[-1].generation)
        finally:
            member.leave()
        return int(node["number"])

    def load_carrier(self, server: ChainServer, deceived: int) -> int:
        site = self.site
        self.reach(deceived)
        carrier = site.add(settings=server.settings)
        site.until(carrier, "it holds the false branch", lambda state: state.held)
        self.reach(1, carrier)
        site.until(carrier, "it holds the real generation", lambda state: 2 in held(state))
        self.reach(deceived, carrier)
        return carrier


def held(state: Any) -> list[int]:
    return [one.entry.generation for one in state.held]


@pytest.fixture(name="fork")
def make_fork(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Fork]:
    with strict_site(tmp_path_factory.mktemp("fork")) as site:
        yield Fork(site)
        site.lose(*site.cluster.numbers)


def test_on_the_true_chain_the_carrier_wipes_the_second_child(fork: Fork) -> None:
    """No strict node takes that child, so an admitted node without the setting supplies it."""
    site = fork.site
    listed = site.directory / "not-strict.txt"
    listed.write_text(site.world.custodians.file.read_text().replace("strict on", ""))
    deceived = fork.deceive({"RECOVERY_CUSTODIANS": str(listed)}, fork.second)
    fork.reach(deceived)
    joiner = site.add()
    state = site.until(joiner, "a joiner refuses", lambda state: state.strict.refused_generation == 3)
    assert not state.held and not state.is_complete
    with ChainServer(site, []) as server:
        carrier = fork.load_carrier(server, deceived)
        server.entries = None
        assert held(site.until(carrier, "it has entries", lambda state: state.entry_count)) == [2]
        assert held(site.state(deceived)) == [3]


def test_on_a_forged_chain_the_carrier_wipes_the_real_generation(fork: Fork) -> None:
    site, forged = fork.site, [fork.low, fork.real, fork.second, fork.high]
    with ChainServer(site, forged) as lying, ChainServer(site, []) as server:
        deceived = fork.deceive(lying.settings, fork.low, fork.high)
        carrier = fork.load_carrier(server, deceived)
        server.entries = forged
        assert held(site.until(carrier, "it has entries", lambda state: state.entry_count)) == [1, 4]
        assert held(site.state(deceived)) == [1, 4]
