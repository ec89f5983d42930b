# SPDX-License-Identifier: Apache-2.0
"""The rules, report and exit statuses that verify-image and enclave share."""
import argparse
import re
from collections.abc import Sequence
from typing import NamedTuple

import trust_roots

OK, FAILED, NOT_CHECKED = "ok", "FAILED", "NOT CHECKED"
UNFOLDED_COUNT_MAX = 3


class Check(NamedTuple):
    name: str
    result: str
    notes: list[str]


def escape(text: str) -> str:
    """Keeps the image from forging lines of the report, or sending controls to the terminal."""
    return text.encode("unicode_escape").decode()


def say(text: str = "") -> None:
    print(escape(text))


def hash_argument(text: str) -> str:
    if not re.fullmatch(r"(0x)?[0-9a-fA-F]{64}", text):
        raise argparse.ArgumentTypeError("expected 0x and 64 hex digits")
    return "0x" + text[-64:].lower()


def verdict(name: str, problems: list[str], success: str) -> Check:
    return Check(name, FAILED if problems else OK, problems or [success])


def differing(old: dict[str, str], new: dict[str, str]) -> list[str]:
    return [name for name in {**new, **old} if old.get(name) != new.get(name)]


def check_cluster(roots: trust_roots.Roots, old: trust_roots.Roots) -> Check:
    """A first KMSGenerations enables rotation, and only needs a review."""
    problems = [f"{label} is not {old[label][0]}: this image is for another cluster"
                for label in trust_roots.CLUSTER.values()
                if old.get(label) and roots.get(label) != old[label]]
    return verdict("cluster", problems, "the chain and the contracts of the previous image")


def pin_checks(roots: trust_roots.Roots, old: trust_roots.Roots | None,
               expected: str | None) -> list[Check]:
    """Only a new cluster's strict rule needs no --pin. Any other overrides what the chain says."""
    if expected:
        problems = [] if roots.get("pin") == [expected] else [f"the node does not pin {expected}"]
        return [verdict("pin", problems, expected)]
    rule = trust_roots.strict_rule(roots)
    if rule == "off" or (rule == "none,0" and not (old and old.get("pin"))):
        return []
    return [Check("pin", NOT_CHECKED, [
        "a false, outdated or removed pin could give a retired secret its authority back",
        "add --pin with the newest generation in your own records"])]


def unreviewed(roots: trust_roots.Roots, old: trust_roots.Roots, is_pin_checked: bool,
               labels: Sequence[str] = trust_roots.LABELS) -> list[str]:
    roots, old, notes = trust_roots.STRICT | roots, trust_roots.STRICT | old, []
    for label in labels:
        if label not in roots or label not in old:
            notes.append(f"cannot be compared: {label}")
        elif label == "CA" and set(roots[label]) == set(old[label]):  # Their order has no effect.
            continue
        elif roots[label] != old[label] and label != "pin":
            notes.append(f"changed: {label}")
        elif roots[label] != old[label] and not is_pin_checked:
            notes.append("changed: pin; check it with --pin")
    return notes


def fold_authorities(names: list[str], unchanged: set[str]) -> list[str]:
    """Prints one line for the unchanged roots of the release's list. Returns the other names."""
    released = set(trust_roots.default_roots().values())
    if len(folded := released & unchanged) <= UNFOLDED_COUNT_MAX:
        return names
    say(f"  {'CA':16} {len(folded)} of the release's {len(released)} roots")
    return [name for name in names if name not in folded]


def print_rule(roots: trust_roots.Roots) -> None:
    """Suggests no `--strict-rule off`, which must be each custodian's own decision."""
    if (rule := trust_roots.strict_rule(roots)) != "off":
        say(f"With this measurement, give `novakmsctl approve` or `anchor add`: --strict-rule {rule}")


def print_roots(roots: trust_roots.Roots, old: trust_roots.Roots | None,
                labels: Sequence[str] = trust_roots.LABELS) -> None:
    print("\nThe node trusts" + (":" if old is None else " (+ is new, - was in the previous image):"))
    for label in labels:
        now, before = ((trust_roots.STRICT | side).get(label, ["UNKNOWN"]) or ["none"]
                       for side in (roots, roots if old is None else old))
        if label in trust_roots.STRICT and now == before == ["none"]:
            continue
        values = [value for value in before if value not in now] + now
        for value in fold_authorities(values, set(now) & set(before)) if label == "CA" else values:
            mark = "-" if value not in now else " " if value in before else "+"
            say(f"{mark} {label:16} {value}")
    if roots.get("source") == []:
        print("Chain sources: none. The node trusts Helios and its execution RPC server.")


def conclude(checks: list[Check], refusal: str = "NOT VERIFIED") -> int:
    """Prints the checks, and the refusal unless all have passed. Returns the exit status."""
    say()
    for check in checks:
        for index, note in enumerate(check.notes):
            say(f"{check.result:12}{check.name:13}{note}" if index == 0 else " " * 25 + note)
    for result, status, text in (FAILED, 4, "Failed"), (NOT_CHECKED, 3, "Not checked"):
        if names := [check.name for check in checks if check.result == result]:
            say(f"{refusal}. {text}: {', '.join(names)}.")
            return status
    return 0
