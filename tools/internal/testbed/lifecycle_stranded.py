# SPDX-License-Identifier: Apache-2.0
"""Nodes that have the data but cannot serve: docs/operators/runbooks/nodes-stranded.md."""
from __future__ import annotations

import json
import subprocess
import time

import lifecycle_app as app
import lifecycle_backup as backup
import lifecycle_custodians as custodians
import lifecycle_doctor as doctor
import lifecycle_upkeep as upkeep
from devnet_chain import ADMIN
from devnet_demo import note
from lifecycle_losses import BRIEFLY, recover
from lifecycle_model import Backup, Violation
from lifecycle_observe import check_state
from lifecycle_site import ANY, DEADLINE_S, DONE, PERMISSION, UNAVAILABLE, Site, eventually
from lifecycle_upgrade import enroll, retire, revoke

WARNING_S = 2  # A node must call itself degraded for at least this long before it stops serving.


def heed_warning(site: Site) -> None:
    """A node has called itself degraded. A failure counts only if all nodes still serve afterwards.
    The new backup is discarded, so that only the stranded nodes have the last writes."""
    file = site.net.dir / "kms.backup"
    former = file.read_bytes()
    try:
        found = {finding.id: finding for finding in doctor.look(site)}
        site.model.require("doctor", "chain-stale" in found, f"chain-stale is not among {list(found)}")
        taken = site.ctl(*found["chain-stale"].command("backup"), expect=ANY, is_advised=True)
        site.model.require("doctor", taken.status == DONE, f"the printed backup fails: {taken.err}")
        note("doctor reports chain-stale, and the backup is taken")
    except Violation as violation:
        if not any(map(site.net.unready, site.nodes)):
            raise
        note(f"the nodes left service too early for doctor's warning: {violation}")
    file.write_bytes(former)


def cut_chain(site: Site) -> None:
    """Returns when no node serves. A slow machine may miss the warning, so only a response from the
    last moments of service counts against the node."""
    node, fault = site.nodes[0], "its view of the chain was about to expire"
    site.net.order(site.net.state["provider"], "cut")
    end, has_warned = time.monotonic() + DEADLINE_S, False
    silence: tuple[float, Violation] | None = None
    while not has_warned and (asked_at := time.monotonic()) < end:
        try:
            site.model.see_state("/status", bool(site.page(node).get("degraded")), fault)
            check_state(site, node, fault)
            has_warned = True
        except Violation as violation:
            if site.net.unready(node) is not None:
                break
            silence = asked_at, violation
            time.sleep(0.5)
    if not has_warned and silence and time.monotonic() - silence[0] < WARNING_S:
        raise silence[1]
    if site.page(node).get("degraded"):
        heed_warning(site)
    site.await_health("is not known")
    app.as_app(site, "derive", "path", *BRIEFLY, expect=(UNAVAILABLE, PERMISSION))


def chain_outage(site: Site) -> None:
    cut_chain(site)
    problem = doctor.expect(site, "nodes-stranded", site.nodes)
    backup.save(site, problem)
    problem.advises("fix the chain sources or Helios's servers")
    site.net.order(site.net.state["provider"], "heal")
    site.await_voters()
    doctor.finish(site, problem.advises("run `(recover)`").groups())


def save_while_watched(site: Site, procedure: list[str],
                       step: doctor.Finding) -> tuple[list[Backup], list[dict[str, str]]]:
    """Returns the files and the stops. `recover` accepts only files that are taken while it waits."""
    batch, output = site.net.dir / "stops.json", site.net.dir / "give-up.log"
    command = site.command([*procedure, "--safe-file", batch.name], None, is_advised=True)

    def await_step(name: str) -> None:
        eventually(lambda: site.model.require(
            "doctor", f"step: {name}" in output.read_text(), f"{output} lacks the step {name}"))

    with output.open("w") as log, subprocess.Popen(**command, stdout=log, stderr=log) as guide:
        try:
            await_step("save")
            files = backup.save(site, step)
            if files:
                await_step("stop")
        finally:
            guide.terminate()
    stops = json.loads(batch.read_text())["transactions"] if files else []
    site.model.require("doctor", len(stops) == len(files), f"{len(files)} nodes are saved: {stops}")
    return files, [{**stop, "from": ADMIN} for stop in stops]


def strand(site: Site) -> None:
    model, old, stranded = site.model, site.version, site.nodes
    app.write(site)  # No backup has this write.
    is_revoked = site.rng.random() < 0.5
    note("the running version is revoked" if is_revoked else "the chain's provider is gone for good")
    if is_revoked:
        site.revoke(old)
        site.await_health("not a member")
    else:
        cut_chain(site)
        site.net.way.prepare()
    problem = doctor.expect(site, "version-revoked" if is_revoked else "nodes-stranded", stranded)
    procedure = problem.command("recover")
    step = doctor.expect(site, "save", stranded, procedure)
    files, stops = save_while_watched(site, procedure, step)
    proven = [found for found in model.backups if found.is_proven][-1]
    if not files or proven.restore_count == model.restore_count:
        backup.put_back(site, proven)
    if not files:
        files = [proven]
        procedure = step.command("recover")
        stops = doctor.expect(site, "stop", stranded, procedure).said["transactions"]
    if not is_revoked:
        said = custodians.give(site, *min(site.shares[model.generation].items()), expect=ANY)
        model.require("stranded", said.status != DONE, f"no node serves, but give says {said.out}")
    doctor.Finding(site, {"transactions": stops}, stranded).send()
    count = doctor.expect(site, "no-node-responds", procedure=procedure).advises(
        r"deploy (\d+) instances of an ENROLLED version that the custodians accept")[1]
    site.version, site.nodes = enroll(site), []
    custodians.anchor(site, "add", site.version)
    if is_revoked:
        custodians.anchor(site, "remove", old)
    site.start(int(count))
    recover(site, procedure, files)
    doctor.finish(site, procedure)
    site.kill(stranded)
    upkeep.settle(site, upkeep.SHARES)
    if is_revoked:
        custodians.fetch_all(site)
    else:
        revoke(site, retire(site, ["upgrade", str(site.version.number)], []))
