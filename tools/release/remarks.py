# SPDX-License-Identifier: Apache-2.0
"""Points out what a reviewer of an enclave image could overlook. A remark fails no check."""
import collections
import datetime
import re

import eif_pack
import trust_roots
from enclave_record import Record

# The words of AWS's command lines for x86-64.
USUAL_OPTIONS = ("reboot=k panic=30 pci=off nomodules console=ttyS0 i8042.noaux i8042.nomux i8042.nopnp "
                 "i8042.dumbkbd random.trust_cpu=on").split()
MAIN_NETWORKS = {"1": "Ethereum", "10": "OP Mainnet", "8453": "Base", "42161": "Arbitrum One"}
TEST_NETWORKS = {"84532": "Base Sepolia", "11155111": "Sepolia", "11155420": "OP Sepolia",
                 "421614": "Arbitrum Sepolia", "17000": "Holesky", "560048": "Hoodi", "31337": "anvil"}
SNAPSHOT_DAYS_MAX = 30


def days_ago(days: int) -> str:
    """Returns a time in the form of SNAPSHOT."""
    return f"{datetime.datetime.now(datetime.timezone.utc) - datetime.timedelta(days):%Y%m%dT%H%M%SZ}"


def of_chain(trusts: trust_roots.Roots) -> list[str]:
    chain = "".join(trusts.get("chain", []))
    if chain in TEST_NETWORKS:
        return [f"chain {chain} is a TEST NETWORK, {TEST_NETWORKS[chain]}, and a cluster cannot move "
                "to another chain"]
    return [] if chain in MAIN_NETWORKS else [
        f"chain {chain} is none of {', '.join(MAIN_NETWORKS.values())}: check who controls it"]


def of_sources(trusts: trust_roots.Roots) -> list[str]:
    """Finds a domain as novakmsctl does (commands/cluster/sources.c)."""
    notes, domains = [], []
    for host in map(trust_roots.host_of, trusts.get("source", [])):
        if re.search(r"(^|\.)(\d+|0x[0-9a-f]*)$", host):
            notes.append(f"the chain source {host} is an address, which does not show its provider")
        else:
            count = 3 if re.search(r"\.(ac|co|com|ne|net|or|org)\.\w\w$", host) else 2
            domains.append(".".join(host.split(".")[-count:]))
    notes += [f"{count} chain sources are under ONE DOMAIN, {domain}, whose owner has {count} votes"
              for domain, count in collections.Counter(domains).items() if count > 1]
    others = set(trusts.get("CA", [])).difference(trust_roots.default_roots().values())
    if any(name.startswith(trust_roots.NOT_PUBLIC) for name in others):
        notes.append("a certificate authority of the chain sources is NOT A PUBLIC ROOT")
    elif others:
        notes.append(f"certificate authorities beyond the release's list: {len(others)}")
    return notes


def of_generations(trusts: trust_roots.Roots) -> list[str]:
    if trusts.get("strict") != ["on"]:
        return ["strict is off, so the cluster's owner can start a branch from a retired secret"]
    notes = [f"reviewed {number} voids each child of the pin up to that entry: the pin must be the "
             "newest real generation" for number in trusts.get("reviewed", []) if number != "0"]
    return notes + [f"detached {value} must be in your own records, and must not be your newest"
                    for value in trusts.get("detached", [])]


def of_image(record: Record, env: dict[str, str], defaults: dict[str, str]) -> list[str]:
    """`defaults` has the node's settings without any variable."""
    notes = of_chain(record.trusts) + of_sources(record.trusts) + of_generations(record.trusts)
    if record.snapshot > days_ago(0):
        notes.append("SNAPSHOT is in the future, so the measurement will change")
    elif "" < record.snapshot < days_ago(SNAPSHOT_DAYS_MAX):
        notes.append(f"SNAPSHOT is over {SNAPSHOT_DAYS_MAX} days old, and may lack security updates")
    notes += [f"ENV {name}={value} replaces the default, {defaults[name] or 'not set'}"
              for name, value in sorted(env.items()) if defaults.get(name, value) != value]
    notes += [f"unusual kernel option: {word}"
              for word in record.trusts["kernel options"][0].split() if word not in USUAL_OPTIONS]
    return notes + [f"unusual kernel module: {name}"
                    for name in record.blobs if name.endswith(".ko") and name != eif_pack.DRIVER]
