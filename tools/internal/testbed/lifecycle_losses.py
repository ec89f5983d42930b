# SPDX-License-Identifier: Apache-2.0
"""Losing nodes, and the way back: docs/operators/recovery.md and runbooks/quorum-lost.md."""
from __future__ import annotations

import lifecycle_app as app
import lifecycle_backup as backup
import lifecycle_custodians as custodians
import lifecycle_rotation as rotation
from devnet_demo import note
from lifecycle_load import Load
from lifecycle_model import Backup
from lifecycle_observe import check_derived, check_nodes, check_state
from lifecycle_site import UNAVAILABLE, Site, eventually, is_0_2_0
from lifecycle_upgrade import enroll

BRIEFLY = ("--timeout", "1s")  # For calls that must fail.


def lose_node(site: Site) -> None:
    """The node dies right after it has acknowledged a write."""
    dead = site.rng.choice(site.nodes)
    value = site.model.data.values["last-write"] = app.some_text(site)
    app.as_app(site, "put", "last-write", value, "--durability", "quorum", on=dead)
    site.kill([dead])
    app.lock(site)
    check_nodes(site)
    site.await_health(None, site.start(1))
    site.stop_on_chain([dead])


def lose_majority(site: Site) -> None:
    survivor, *dead = site.rng.sample(site.nodes, site.size)
    site.kill(dead)
    site.model.has_had_loss = True
    app.as_app(site, "get", "lock", "--consistent", *BRIEFLY, expect=(UNAVAILABLE,))
    eventually(lambda: check_state(site, survivor, "the majority is lost"))
    eventually(lambda: check_derived(site, survivor))
    backup.save(site, [survivor])
    if site.rng.random() < 0.5:
        note("new nodes start before the dead ones are stopped on chain")
        site.await_health(None, site.start(len(dead)))
        eventually(lambda: check_state(site, survivor, "new nodes alone bring no majority back"))
        site.stop_on_chain(dead)
    else:
        site.stop_on_chain(dead)
        site.await_voters()
        site.start(len(dead))


def give_old_shares(site: Site) -> None:
    """The shares of the first list and generation must not start a cluster that has rotated."""
    custodians.give_threshold(site, site.first_shares)
    rotation.await_state(site, "missing", 0)
    site.await_health("waiting for generation")
    for node in site.nodes:
        app.as_app(site, "derive", "path", *BRIEFLY, on=node, expect=(UNAVAILABLE,))
        note(f"{node['name']} does not serve: {site.net.unready(node)}")


def recover(site: Site, backups: list[Backup], tries_old_shares: bool = False) -> None:
    """Steps 3 to 7 of the recovery, on new nodes. Then the application starts again."""
    custodians.await_collector(site)
    if tries_old_shares and site.model.generation > 0:
        give_old_shares(site)
    custodians.give_threshold(site, site.shares[site.model.generation])
    site.await_health(None)
    eventually(lambda: check_derived(site, site.nodes[0]))
    refused = app.as_app(site, "get", "lock", *BRIEFLY, expect=(UNAVAILABLE,))
    note("data is not served: " + refused["error"]["message"])
    backup.restore(site, backups)
    check_nodes(site)
    app.restart(site)
    app.lock(site)
    app.write(site)


def lose_all(site: Site, backups: list[Backup], tries_old_shares: bool) -> None:
    """The dead instances stay listed until the end, and must not count toward a majority."""
    dead = site.nodes
    with Load(site, may_fail=True) as load:
        load.move_to(dead)
        site.kill(dead)
    note("everything is killed at once")
    site.start(site.size)
    recover(site, backups, tries_old_shares)
    site.stop_on_chain(dead)


def lose_all_midway(site: Site, backups: list[Backup]) -> None:
    """The loss may interrupt a rotation, or the custodians' review of a new version."""
    moment = site.rng.choice(("idle", "rotation", "review"))
    if moment == "review" and site.version.has_approval and not is_0_2_0(site.version.build):
        note("an instance of a new version awaits approval, and survives")
        serving, version = site.nodes, enroll(site)
        waiting = site.start(1, version)
        site.await_health("custodians to approve", waiting)
        site.nodes = serving
        lose_all(site, backups, tries_old_shares=False)
        site.kill(waiting)
        site.stop_on_chain(waiting)
        site.revoke(version)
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
