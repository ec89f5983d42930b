# SPDX-License-Identifier: Apache-2.0
"""Nodes that have the data but cannot serve: docs/operators/runbooks/nodes-stranded.md."""
from __future__ import annotations

import time

import lifecycle_app as app
import lifecycle_backup as backup
import lifecycle_custodians as custodians
from devnet_demo import note
from lifecycle_losses import BRIEFLY, recover
from lifecycle_model import Violation
from lifecycle_observe import check_state
from lifecycle_site import ANY, DEADLINE_S, DONE, PERMISSION, UNAVAILABLE, Site
from lifecycle_upgrade import enroll

WARNING_S = 2  # A node must call itself degraded for at least this long before it stops serving.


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
    site.await_health("is not known")
    app.as_app(site, "derive", "path", *BRIEFLY, expect=(UNAVAILABLE, PERMISSION))


def chain_outage(site: Site) -> None:
    cut_chain(site)
    backup.save(site, [site.rng.choice(site.nodes)])
    site.net.order(site.net.state["provider"], "heal")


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
    proven = [found for found in model.backups if found.is_proven][-1]
    files = backup.save(site, stranded)
    if not files or proven.restore_count == model.restore_count:
        files.insert(0, proven)
    if not is_revoked:
        said = custodians.give(site, *min(site.shares[model.generation].items()), expect=ANY)
        model.require("stranded", said.status != DONE, f"no node serves, but give says {said.out}")
        site.revoke(old)
    site.stop_on_chain(stranded)
    site.version, site.nodes = enroll(site), []
    custodians.anchor(site, "add", site.version)
    custodians.anchor(site, "remove", old)
    site.start(site.size)
    recover(site, files)
    site.kill(stranded)
    custodians.fetch_all(site)
