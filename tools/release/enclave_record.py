# SPDX-License-Identifier: Apache-2.0
"""The record beside an enclave image file: its measurement, its inputs and what it trusts. Also the
other files by which a custodian knows their cluster."""
import dataclasses
import filecmp
import hashlib
import itertools
import json
import os
import re
import shutil
from pathlib import Path

import trust_roots
from image_store import Failure
from verdicts import differing, say

BYTES_MAX = 4 * 1024 * 1024
LABELS = (*trust_roots.LABELS, "command", "ENV", "kernel options", "blob")


def is_table(value: object, of_lists: bool = False) -> bool:
    return isinstance(value, dict) and all(
        is_list(item) if of_lists else isinstance(item, str) for item in value.values())


def is_list(value: object) -> bool:
    return isinstance(value, list) and all(isinstance(item, str) for item in value)


@dataclasses.dataclass
class Record:
    """Stored as JSON under these names. Later releases may add fields."""

    measurement: str
    pcrs: list[str]
    blobs: dict[str, str]  # SHA-256 by name.
    commit: str
    snapshot: str  # The Dockerfile's SNAPSHOT.
    packages: dict[str, str]  # The versions in the toolchain.
    files: dict[str, str]  # SHA-256 by path.
    trusts: trust_roots.Roots  # By LABELS. The self-test has no trust roots.
    is_verified: bool = False  # By a custodian's run. Only such a record can vouch for the next image.
    reviewed: str = ""  # The commit whose code that run trusted.

    @classmethod
    def read(cls, path: Path) -> "Record":
        """Raises Failure or OSError."""
        with open(path, "rb") as file:
            text = file.read(BYTES_MAX + 1)
        try:
            stored = json.loads(text) if len(text) <= BYTES_MAX else {}
            record = cls(**{field.name: stored[field.name] for field in dataclasses.fields(cls)})
            if (re.fullmatch("0x[0-9a-f]{64}", record.measurement) and is_list(record.pcrs)
                    and is_list([record.commit, record.snapshot, record.reviewed])
                    and type(record.is_verified) is bool
                    and all(map(is_table, (record.blobs, record.packages, record.files)))
                    and is_table(record.trusts, of_lists=True)):
                return record
        except (ValueError, LookupError, TypeError, RecursionError):
            pass
        raise Failure(f"{path} is not a record that tools/release/enclave wrote (FILE.eif.json)")

    def digest(self) -> str:
        """Returns the hash of all that a review covers."""
        text = json.dumps([self.trusts, self.snapshot], sort_keys=True)
        return "0x" + hashlib.sha256(text.encode()).hexdigest()

    def inputs(self) -> dict[str, str]:
        """Returns what decides the measurement: first the causes, then the files that they lead to."""
        tables = {"blob": self.blobs, "package": self.packages, "file": self.files}
        return {"commit": self.commit, "SNAPSHOT": self.snapshot or "not set",
                **{label: " ".join(self.trusts.get(label, []))
                   for label in (*trust_roots.LABELS, "ENV")},
                **{f"{kind} {name}": value
                   for kind, table in tables.items() for name, value in table.items()}}

    def differences(self, other: "Record") -> list[str]:
        ours, theirs = self.inputs(), other.inputs()
        return [f"{name}: yours is {ours.get(name, 'missing')}, theirs {theirs.get(name, 'missing')}"
                for name in differing(theirs, ours)]


def read_anchor(path: Path) -> trust_roots.Roots | None:
    """Returns the cluster of a file that `novakmsctl anchor add` has written, or else None."""
    found = re.fullmatch(r"([0-9]+)-(0x[0-9a-f]{40})-([0-9]+)", path.name)
    if not found or b"anchor set" not in map(bytes.strip, path.read_bytes().lower().splitlines()):
        return None
    return {"chain": [found[1]], "NovaAppRegistry": [found[2]], "app id": [found[3]]}


def find_anchors() -> list[Path]:
    """Looks where novakmsctl does; under sudo, for the user who called it."""
    folder = os.getenv("NOVAKMS_ANCHOR_DIR") or f"~{os.getenv('SUDO_USER', '')}/.novakms/anchors"
    return sorted(filter(read_anchor, Path(os.path.expanduser(folder)).glob("*")))


def read_origin(path: Path) -> trust_roots.Roots:
    """Returns the cluster that an origin file names, without checking its proof."""
    names = {"chain": "chain_id", "NovaAppRegistry": "app_registry", "app id": "kms_app_id"}
    with open(path, "rb") as file:
        text = file.read(BYTES_MAX)
    try:
        stored = json.loads(text)
        return {label: [str(stored[name]).lower()] for label, name in names.items()}
    except (ValueError, LookupError, TypeError, RecursionError):
        raise Failure(f"{path} is not an origin file, such as kms.origin") from None


def path_of(image: Path) -> Path:
    return image.with_name(image.name + ".json")


def hand_over(path: Path) -> None:
    """Under sudo, a file belongs to the owner of its folder."""
    if os.geteuid() == 0:
        folder = path.parent.stat()
        os.chown(path, folder.st_uid, folder.st_gid, follow_symlinks=False)


def keep_earlier(out: Path) -> None:
    """Copies the image and its record, if any, to the first free name of NAME.1.eif, NAME.2.eif, ..."""
    for number in itertools.count(1):
        kept = out.with_name(f"{out.stem}.{number}{out.suffix}")
        if not os.path.lexists(kept) and not os.path.lexists(path_of(kept)):
            break
    for old, new in (out, kept), (path_of(out), path_of(kept)):
        if old.exists():
            shutil.copy2(old, new)
            hand_over(new)
            say(f"The earlier {old} is kept as {new}.")


def replace(path: Path, data: bytes) -> None:
    """Replaces or creates a file in one step. Never writes through a link."""
    partial = path.with_name(f".{path.name}.{os.urandom(8).hex()}")
    try:
        with open(partial, "xb") as file:
            file.write(data)
            file.flush()
            os.fsync(file.fileno())
        hand_over(partial)
        partial.replace(path)
    finally:
        partial.unlink(missing_ok=True)


def save(record: Record, image: Path, out: Path) -> None:
    """Puts a copy of the image and its record in place. Each file is replaced in one step, after the
    earlier ones have been kept, so an interruption loses nothing."""
    if not (out.exists() and filecmp.cmp(image, out, shallow=False) and path_of(out).exists()):
        keep_earlier(out)
    fields = {**dataclasses.asdict(record), "strict": trust_roots.strict_rule(record.trusts)}
    text = json.dumps(fields, indent=1) + "\n"
    replace(out, image.read_bytes())
    replace(path_of(out), text.encode())
