# SPDX-License-Identifier: Apache-2.0
"""Losing nodes, and the way back that `novakmsctl doctor` and `recover` print."""
from __future__ import annotations

import lifecycle_app as app
import lifecycle_backup as backup
import lifecycle_custodians as custodians
import lifecycle_doctor as doctor
import lifecycle_rotation as rotation
import lifecycle_upkeep as upkeep
from devnet_demo import note
from devnet_ways import Node
from lifecycle_load import Load
from lifecycle_model import Backup
from lifecycle_observe import check_claims, check_derived, check_nodes, check_state
from lifecycle_site import UNAVAILABLE, Site, eventually, is_0_2_0
from lifecycle_upgrade import enroll, retire, revoke

BRIEFLY = ("--timeout", "1s")  # For calls that must fail.


def lose_node(site: Site) -> None:
    """The node dies right after it has acknowledged a write."""
    dead = site.rng.choice(site.nodes)
    value = site.model.data.values["last-write"] = app.some_text(site)
    app.as_app(site, "put", "last-write", value, "--durability", "quorum", on=dead)
    site.kill([dead])
    app.lock(site)
    check_nodes(site)
    procedure = doctor.expect(site, "instance-unreachable", [dead]).command("recover")
    site.await_health(None, doctor.expect(site, "too-few-nodes").deploy())
    doctor.expect(site, "instance-unreachable", [dead], procedure).send()
    doctor.finish(site, procedure)


def lose_majority(site: Site) -> None:
    survivor, *dead = site.rng.sample(site.nodes, site.size)
    site.kill(dead)
    site.model.lose(site.model.data)
    app.as_app(site, "get", "lock", "--consistent", *BRIEFLY, expect=(UNAVAILABLE,))
    eventually(lambda: check_state(site, survivor, "the majority is lost"))
    eventually(lambda: check_derived(site, survivor))
    eventually(lambda: check_claims(site, survivor))
    problem = doctor.expect(site, "majority-lost", [survivor])
    backup.save(site, problem)
    procedure = problem.command("recover")
    if site.rng.random() < 0.5:
        note("new nodes start before the dead ones are stopped on chain")
        site.await_health(None, doctor.expect(site, "too-few-nodes").deploy())
        eventually(lambda: check_state(site, survivor, "new nodes alone bring no majority back"))
    joined = [node for node in site.nodes if node != survivor]  # They are not voters yet.
    doctor.expect(site, "majority-lost", [survivor], procedure, optional=joined).send()
    if len(site.nodes) < site.size:
        site.await_voters()
        doctor.expect(site, "too-few-nodes", procedure=procedure).deploy()
    site.await_voters()
    doctor.finish(site, procedure)


def give_old_shares(site: Site, step: doctor.Finding) -> None:
    """The shares of the first list and generation must not start a cluster that has rotated."""
    custodians.give_threshold(site, step.command("recovery give"), site.first_shares)
    rotation.await_state(site, "missing", 0)
    site.await_health("waiting for generation")
    for node in site.nodes:
        app.as_app(site, "derive", "path", *BRIEFLY, on=node, expect=(UNAVAILABLE,))
        note(f"{node['name']} does not serve: {site.net.unready(node)}")


def recover(site: Site, procedure: list[str], backups: list[Backup],
            tries_old_shares: bool = False) -> None:
    """Brings the secret and the data to new nodes. Then the application starts again."""
    def diagnose(cause: str) -> doctor.Finding:
        doctor.expect(site, cause, site.nodes)
        return doctor.expect(site, cause, site.nodes, procedure)

    custodians.await_collector(site)
    step = diagnose("awaiting-shares")
    eventually(lambda: check_claims(site, site.nodes[0]))
    if tries_old_shares and site.model.generation > 0:
        give_old_shares(site, step)
        step = diagnose("generation-missing")
    custodians.give_threshold(site, step.command("recovery give"))
    site.await_health(None)
    eventually(lambda: check_derived(site, site.nodes[0]))
    eventually(lambda: check_claims(site, site.nodes[0]))
    refused = app.as_app(site, "get", "lock", *BRIEFLY, expect=(UNAVAILABLE,))
    note("data is not served: " + refused["error"]["message"])
    backup.restore(site, diagnose("awaiting-restore"), backups)
    check_nodes(site)
    app.restart(site)
    app.lock(site)
    app.write(site)
    if backups in ([], site.model.backups[:1]):  # Any later file has the date of an earlier backup.
        upkeep.fix(site, doctor.expect(site, "no-backup"))


def lose_all(site: Site, backups: list[Backup], tries_old_shares: bool,
             unapproved: list[Node] | None = None) -> None:
    """The dead instances stay listed until the end, and must not count toward a majority."""
    dead = site.nodes
    with Load(site, may_fail=True) as load:
        load.move_to(dead)
        site.kill(dead)
    note("everything is killed at once")
    if backups:
        backup.put_back(site, backups[-1])
    cause, named = ("awaiting-shares", unapproved) if unapproved else ("no-node-responds", dead)
    procedure = doctor.expect(site, cause, named).command("recover")
    doctor.expect(site, cause, named, procedure).deploy()
    recover(site, procedure, backups, tries_old_shares)
    doctor.expect(site, "instance-unreachable", dead, procedure).send()
    doctor.finish(site, procedure)
    if unapproved:
        rollback = doctor.expect(site, "awaiting-approval", unapproved).advises("`(upgrade .*?)`")
        revoke(site, retire(site, [*rollback[1].split(), "--nodes", str(site.size)], unapproved),
               was_accepted=False)
    upkeep.settle(site, upkeep.SHARES)


def lose_all_midway(site: Site, backups: list[Backup]) -> None:
    """The loss may interrupt a rotation, or the custodians' review of a new version."""
    moment = site.rng.choice(("idle", "rotation", "review"))
    if moment == "review" and site.version.has_approval and not is_0_2_0(site.version.build):
        note("an instance of a new version awaits approval, and survives")
        serving, version = site.nodes, enroll(site)
        waiting = site.start(1, version)
        site.await_health("custodians to approve", waiting)
        site.nodes = serving
        lose_all(site, backups, tries_old_shares=False, unapproved=waiting)
        return
    if moment == "rotation":
        note("a rotation is prepared, and is never appended")
        rotation.prepare(site)
    lose_all(site, backups, tries_old_shares=site.rng.random() < 0.5)


def restore_new(site: Site) -> None:
    lose_all_midway(site, site.model.backups[-1:])


def restore_old(site: Site) -> None:
    if len(site.model.backups) == 1:
        backup.take(site)
    lose_all_midway(site, [site.rng.choice(site.model.backups[:-1])])


def resume(site: Site) -> None:
    lose_all_midway(site, [])
