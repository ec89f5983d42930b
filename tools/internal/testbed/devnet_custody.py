# SPDX-License-Identifier: Apache-2.0
"""The people of a devnet who are needed after a disaster: five custodians, and KMSRegistry's owner."""
from __future__ import annotations

import pathlib
from collections.abc import Iterable

from devnet_base import run
from devnet_chain import ADMIN_KEY

NEEDED, COUNT = 3, 5
GIVERS = (1, 3, 5)  # Any three will do.
FIRST_LIST = "devnet-custodians.txt"
HOMES = "devnet-homes"  # Holds a working directory for the operator and for each custodian.


def key_file(directory: pathlib.Path, number: int) -> pathlib.Path:
    return directory / ("custodian-%d.key" % number)


def share_file(directory: pathlib.Path, number: int) -> pathlib.Path:
    return directory / ("custodian-%d" % number) / ("share-%d.age" % number)


def anchor_dir(directory: pathlib.Path) -> pathlib.Path:
    """All devnets have the same addresses, so each keeps anchors of its own. Creates the directory."""
    (directory / "anchors").mkdir(parents=True, exist_ok=True)
    return directory / "anchors"


def other_host(url: str) -> str:
    """`recovery give` needs two hosts. Here both names lead to this machine, which protects nothing."""
    return url.replace("127.0.0.1", "localhost")


def make_custodians(directory: pathlib.Path, numbers: Iterable[int] = range(1, COUNT + 1),
                    name: str = FIRST_LIST, needed: int = NEEDED) -> pathlib.Path:
    """Writes the custodians' keys, and returns their list. With the first list, shares and anchors of an
    earlier devnet in this directory are deleted: its chain is gone."""
    lines = ["needed %d" % needed]
    for path in anchor_dir(directory).glob("*-0x*") if name == FIRST_LIST else ():
        path.unlink()
    for number in numbers:
        key, share = key_file(directory, number), share_file(directory, number)
        for path in share.parent.glob("share-*") if name == FIRST_LIST else ():
            path.unlink()
        if not key.exists():
            run("age-keygen", "-o", str(key))
        lines.append("%s Custodian %d" % (run("age-keygen", "-y", str(key)), number))
    path = directory / name
    path.write_text("\n".join(lines) + "\n")
    return path


def owner_key(directory: pathlib.Path) -> pathlib.Path:
    return directory / "owner.key"


def write_owner_key(directory: pathlib.Path) -> None:
    owner_key(directory).touch(0o600)
    owner_key(directory).write_text(ADMIN_KEY[2:] + "\n")
