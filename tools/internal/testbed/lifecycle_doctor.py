# SPDX-License-Identifier: Apache-2.0
"""Waits for a diagnosis of `novakmsctl doctor`, `recover` or `upgrade`, and does what it prints.

The operator adds only what the manual leaves to people: decisions, confirmations, the owner's key, the
values of placeholders, and the work on the platform."""
from __future__ import annotations

import re
import shlex
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

from devnet_chain import GAS
from devnet_demo import note
from devnet_ways import Node
from lifecycle_model import Violation
from lifecycle_site import DONE, OTHER, Site, eventually


@dataclass
class Finding:
    """A problem that doctor reports, or the next step of a procedure."""
    site: Site
    said: dict[str, Any]
    nodes: list[Node]

    @property
    def id(self) -> str:
        return str(self.said["id"])

    def commands(self, start: str) -> list[list[str]]:
        """Returns the arguments of each printed command that starts with these words."""
        found = [shlex.split(entry["command"])[1:] for entry in self.said["commands"]
                 if entry["command"].startswith("novakmsctl " + start)]
        self.site.model.require("doctor", found, f"`{start}` is not printed: {self.said}")
        return found

    def command(self, start: str) -> list[str]:
        return self.commands(start)[0]

    def advises(self, pattern: str) -> re.Match[str]:
        match = re.search(pattern, self.said["action"])
        if match is None:
            raise Violation("doctor", f"the advice lacks {pattern!r}: {self.said}")
        return match

    def deploy(self) -> list[Node]:
        match = self.advises(rf"deploy (\d+) instances? of version {self.site.version.number}\b")
        return self.site.start(int(match[1]))

    def send(self) -> None:
        chain, transactions = self.site.net.chain, self.said["transactions"]
        self.site.model.require("doctor", transactions, f"no transaction is printed: {self.said}")
        # An estimate is too low if an earlier transaction of the same block changes the registry.
        calls = [{"gas": hex(GAS), **{name: tx[name] for name in ("from", "to", "data")}}
                 for tx in transactions]
        chain.confirm([chain.rpc("eth_sendTransaction", call) for call in calls])


def look(site: Site, procedure: Sequence[str] = ()) -> list[Finding]:
    """Returns doctor's problems, or the procedure's step. The nodes' free memory is this machine's."""
    words = procedure or ("doctor", "--nodes", str(site.size), "--ignore", "memory-low")
    said = site.ctl(*words, expect=(DONE, OTHER), is_advised=True)
    items = [said["step"]] if procedure else said["problems"]
    fails = items[0]["id"] == "refused" if procedure else bool(items)
    site.model.require("exit", (said.status == OTHER) == fails,
                       f"{words[0]} exits with {said.status} after {said.out}")
    nodes = {node["wallet"].lower(): node for node in site.net.nodes}
    by_id = {entry["instance_id"]: nodes[entry["wallet"].lower()] for entry in said["instances"]}
    return [Finding(site, item, [by_id[number] for number in item["instances"]]) for item in items]


def expect(site: Site, cause: str, nodes: Sequence[Node] = (), procedure: Sequence[str] = (),
           optional: Sequence[Node] = ()) -> Finding:
    """Waits until doctor, or the procedure, reports this id for these nodes, and for no other nodes
    than the optional ones."""
    def attempt() -> Finding:
        found = {finding.id: finding for finding in look(site, procedure)}
        site.model.see_diagnosis(
            {name: {node["name"] for node in finding.nodes if node not in optional}
             for name, finding in found.items()},
            cause, {node["name"] for node in nodes})
        return found[cause]

    finding = eventually(attempt)
    note(f"{procedure[0] if procedure else 'doctor'} reports {cause}")
    return finding


def finish(site: Site, procedure: Sequence[str]) -> None:
    done = expect(site, "done", procedure=procedure)
    site.ctl(*done.command("backup"), is_advised=True)
    for file in site.net.dir.glob("node-*.unproven"):
        done.advises(r"move the files node-\*\.unproven")
        file.unlink()  # The model has a copy.
