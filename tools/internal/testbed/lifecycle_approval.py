# SPDX-License-Identifier: Apache-2.0
"""Custodians approve other code, and withdraw their approvals: docs/operators/approval.md.

The attacker runs that code only while the model says that it is not approved."""
from __future__ import annotations

import lifecycle_custodians as custodians
import lifecycle_upgrade as upgrade
from devnet_demo import note
from lifecycle_net import other_measurement
from lifecycle_observe import list_approvers
from lifecycle_site import ANY, DONE, Site, eventually


def switch_on(site: Site) -> None:
    """Upgrades, unless the build under test already runs with approval."""
    if not site.is_protected:
        upgrade.upgrade(site, has_approval=True)


def decide(site: Site, number: int, *options: str, may_fail: bool = False) -> bool:
    words = "approve", other_measurement(), "--yes", *options
    return custodians.run(site, number, words, False, expect=ANY if may_fail else (DONE,)).status == DONE


def approve(site: Site) -> None:
    switch_on(site)
    model = site.model
    for number in site.rng.sample(site.version.custodians, site.version.threshold):
        decide(site, number)
        model.approvers.add(number)
        eventually(lambda: model.require("exit", number in list_approvers(site, site.nodes[0]),
                                         f"the approval of Custodian {number} is not listed"))
    note(f"the custodians {sorted(model.approvers)} approve other code")


def withdraw_enough(site: Site) -> None:
    """Custodians withdraw until fewer than a threshold remain."""
    approvers = site.model.approvers
    while len(approvers) >= site.version.threshold:
        number = site.rng.choice(sorted(approvers))
        decide(site, number, "--withdraw")
        approvers.remove(number)
        note(f"Custodian {number} withdraws")


def withdraw(site: Site) -> None:
    if not site.is_protected or len(site.model.approvers) < site.version.threshold:
        approve(site)
    withdraw_enough(site)
