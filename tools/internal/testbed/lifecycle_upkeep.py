# SPDX-License-Identifier: Apache-2.0
"""The backups and shares that doctor asks for after an incident, or during an upgrade."""
from __future__ import annotations

from collections.abc import Collection, Sequence

import lifecycle_custodians as custodians
import lifecycle_doctor as doctor
from devnet_demo import note
from lifecycle_site import Site, eventually

SHARES = "too-few-shares", "share-not-fetched"


def fix(site: Site, finding: doctor.Finding) -> None:
    """The model does not list these backups, so that no seeded choice depends on their timing."""
    note(f"{finding.id} is fixed as printed")
    if finding.id in SHARES:
        finding.command("custodian sync")  # These custodians share one anchor, so they only fetch.
        custodians.fetch_all(site)
    else:
        site.ctl(*finding.command("backup"), is_advised=True)


def settle(site: Site, chores: Collection[str] = (), procedure: Sequence[str] = (),
           goals: Collection[str] = ()) -> list[doctor.Finding]:
    """Waits until doctor reports no problem, or the procedure's step is one of the goals. Each chore is
    done at most once. A backup can grow old at any time, and a rotation may stay due."""
    left = {*chores, "backup-old", "backup-due", "backup-retired"}

    def attempt() -> list[doctor.Finding]:
        found = doctor.look(site, procedure)
        for finding in found:
            if finding.id in left:
                fix(site, finding)
                left.remove(finding.id)
        others = [finding.said for finding in found if finding.id not in (*goals, "rotation-due")]
        site.model.require("doctor", not others, f"the cluster is healthy, but the report is {others}")
        return found
    return eventually(attempt)
