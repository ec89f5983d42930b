# SPDX-License-Identifier: Apache-2.0
"""tools/devnet disaster: one fixed history of tools/stress/lifecycle, with its actions and its model,
on the simulated platform and with the nodes' default timers.

Every node of a cluster under load is killed at once. Custodians bring the master secret back to new
instances, and the last backup the data. With --rotate, a custodian leaves and the master secret is
rotated first. With --sources, an application also signs and stores through one agent after each step."""
from __future__ import annotations

import argparse
import functools
import time
from collections.abc import Callable

from devnet_base import Failure, say
from devnet_custody import COUNT
from devnet_demo import note
from devnet_lib import Devnet
from lifecycle_model import FAULTS_OF_0_2_0, Violation
from lifecycle_site import Site, Version, is_0_2_0


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--nodes", type=int, choices=range(2, 10), default=3, metavar="N",
                        help="2 to 9 (3)")
    kinds = parser.add_mutually_exclusive_group()
    kinds.add_argument("--no-backup", action="store_true", help="resume without a backup")
    kinds.add_argument("--rotate", action="store_true",
                       help="first replace a custodian and rotate the master secret, under load")
    parser.add_argument("--pause", type=float, default=0, metavar="SECONDS",
                        help="between the calls of the application (0)")
    parser.add_argument("--keep", action="store_true", help="keep the directory with the logs")


def list_steps(site: Site, options: argparse.Namespace) -> list[tuple[str, Callable[[], None]]]:
    # These compile the protocol's messages, which the other commands of tools/devnet need not wait for.
    from lifecycle_app import rotate_key
    from lifecycle_history import ACTIONS, Action, deploy, take_step
    from lifecycle_losses import lose_all

    new_version = Action(lambda _: rotate_key(site, "cards-0"), "rotate an encryption key", 1)
    actions = [new_version]
    if options.rotate:
        actions += [ACTIONS["change-custodians"], ACTIONS["rotate-master"], new_version]
    if not options.no_backup:
        actions.append(ACTIONS["backup"])
    actions.append(Action(
        lambda _: lose_all(site, [] if options.no_backup else site.model.backups[-1:], options.rotate),
        ACTIONS["resume" if options.no_backup else "restore-new"].text))
    settings = {"KMS_NODE_TICK_SECONDS": "1", **dict(options.set or ())}
    return [(f"start {site.size} nodes; {COUNT} custodians fetch shares; an application creates keys",
             functools.partial(deploy, site, settings, options.call_ms, options.register_after,
                               options.block_ms, source_ms=options.sources)),
            *((action.text, functools.partial(take_step, site, action)) for action in actions)]


def play(net: Devnet, options: argparse.Namespace) -> None:
    from lifecycle_agent import Application  # Late, as in list_steps.

    version = Version(1, options.build, tuple(range(1, COUNT + 1)), has_approval=False)
    site = Site(net, version, options.nodes, options.build)
    site.pause_s = options.pause
    if is_0_2_0(options.build):
        site.model.ignored = set(FAULTS_OF_0_2_0 - {"usable", "reuse"})
    times, application = [], Application(site, stores=True)
    for text, do in list_steps(site, options):
        say(text)
        began = time.monotonic()
        try:
            do()
            if net.sources:
                application.check()
                note("the application signs and stores through its agent")
        except Violation as violation:
            raise Failure(str(violation)) from None
        seconds = time.monotonic() - began
        note(f"done in {seconds:.1f} s")
        times.append(f"  {seconds:6.1f} s  {text}")
    say(f"all {site.size} nodes derive the same {len(site.model.derived)} keys as before")
    if not options.no_backup:
        say(f"all {site.size} nodes hold every one of the backup's "
            f"{site.model.backups[-1].record_count} records")
    say(f"on all {site.size} nodes the wallet has the same address, and old ciphertexts decrypt")
    print("", *times, "", sep="\n", flush=True)
