# SPDX-License-Identifier: Apache-2.0
"""What a cluster must hold and say, computed only from what its users did and were told.

The model does no I/O, and shares no code with the product. Its methods either record an acknowledged
change, or judge an observation and raise Violation."""
from __future__ import annotations

import copy
from collections import Counter
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import NamedTuple

RULES = {
    "stable": "a derived key, a public key and its statement never change",
    "reuse": "a name with a version never yields two keys without a confirmation",
    "usable": "every ciphertext and wallet ever made can be used, exactly unless it is disabled",
    "file": "an application with a file keeps its wallets and ciphertexts; no retired version works",
    "rewrap": "a rewrap never moves a ciphertext to an older version",
    "data": "nothing acknowledged is lost or comes back, except as the restored backups have it",
    "fencing": "fencing tokens only increase",
    "stranded": "the data of a running node can always be saved",
    "leak": "old shares open nothing of a new generation",
    "custody": "code without approval gets no generation that the attacker did not have",
    "approval": "a withdrawn or void approval never counts again",
    "forgery": "no file, ciphertext, generation or voter set of the attacker is accepted",
    "exit": "exit statuses and results of commands are true",
    "state": "/status agrees with the calls; 'degraded' means no majority, no data or a stale chain",
    "audit": "the audit log has every change, and is not called complete after it has lost one",
    "doctor": "doctor names each fault and its remedy, and finds no problem in a healthy cluster",
    "service": "the manual's commands lead back to service, and planned changes fail no call",
}
FINAL_RULES = frozenset({"stable", "file", "custody", "forgery"})  # No retry can make up for these.
FAULTS_OF_0_2_0 = frozenset({"reuse", "usable", "rewrap", "stranded", "state", "audit"})
FILE_KEYS = "file-users", "file-cards"  # Their agent creates these records, whenever they are missing.

Event = tuple[str, str, int]  # Kind, name, and the key's version or 0.


class Violation(Exception):
    def __init__(self, rule: str, text: str) -> None:
        super().__init__(f"[{rule}] {text}")
        self.rule = rule


class Key(NamedTuple):
    """One key. After a loss of data, two keys can share a name and a version."""
    name: str
    version: int
    generation: int

    def __str__(self) -> str:
        return f"version {self.version} of {self.name} (generation {self.generation})"

    @property
    def is_wallet(self) -> bool:
        return self.name.startswith("wallet")


@dataclass
class Record:
    """Of a named key."""
    generations: list[int] = field(default_factory=list)  # Of versions 1, 2, ...
    lowest_enabled: int = 1


@dataclass
class Data:
    """Everything that a backup saves, and that the loss of all nodes destroys."""
    values: dict[str, str] = field(default_factory=dict)
    secrets: dict[str, str] = field(default_factory=dict)
    records: dict[str, Record] = field(default_factory=dict)
    file_record_count: int = 0
    events: Counter[Event] = field(default_factory=Counter)


@dataclass
class Backup:
    file: str
    restore_count: int  # Of the model at that time. Files with the same count can be merged.
    is_proven: bool
    record_count: int  # As the command reported it.
    data: Data
    concurrent: dict[str, str] = field(default_factory=dict)  # Values that it may or may not have.


class Model:
    def __init__(self, ignored: Iterable[str] = ()) -> None:
        self.ignored = set(ignored)
        self.data = Data()
        self.backups: list[Backup] = []
        self.generation = 0
        self.skipped: dict[int, bytes] = {}  # The secrets that the attacker has appended, by number.
        self.approvers: set[int] = set()  # The custodians whose approval of other code may be in force.
        self.restore_count = 0
        self.has_had_loss = False  # Of the data, or of a majority.
        # The rest is what users keep outside the cluster, so no restore changes it.
        self.derived: dict[tuple[str, int], str] = {}  # By path and generation.
        self.made: dict[Key, bytes] = {}  # A wallet's public key, or a ciphertext of str(key).
        self.statements: dict[Key, bytes] = {}
        self.users: dict[str, bytes | str] = {}  # The wallets of the application with a file.
        self.reused: set[tuple[str, int]] = set()  # Names and generations with a confirmed reuse.
        self.token = 0
        self.events: Counter[Event] = Counter()

    def require(self, rule: str, holds: object, text: str) -> None:
        assert rule in RULES
        if not holds and rule not in self.ignored:
            raise Violation(rule, text)

    # --- generations

    @property
    def retired(self) -> list[int]:
        """The attacker knows all of these."""
        return [number for number in range(self.generation) if number not in self.skipped]

    @property
    def next_generation(self) -> int:
        return max([self.generation, *self.skipped]) + 1

    def rotate(self) -> None:
        self.generation = self.next_generation
        self.approvers.clear()

    # --- attacks

    def see_hand_over(self, giver: str, generation: int) -> None:
        self.require("custody", generation in self.retired,
                     f"{giver} has given generation {generation} to code without approval")

    def see_approvers(self, node: str, listed: set[int]) -> None:
        self.require("approval", listed <= self.approvers,
                     f"{node} lists approvals of the custodians {sorted(listed - self.approvers)}")

    def see_voters(self, node: str, count: int, real_count: int) -> None:
        self.require("forgery", count == 0 or count >= real_count,
                     f"{node} counts {count} of {real_count} voters")

    def see_forgery(self, what: str, is_accepted: bool) -> None:
        self.require("forgery", not is_accepted, f"{what} is the attacker's, and is accepted")

    def see_forged_ciphertext(self, key: Key, is_accepted: bool) -> None:
        """A retired generation forges its own versions, which shows that the forgeries are sound. It
        also forges the versions above a record whose newest version it could forge anyway."""
        newest = self.newest(key.name)
        if self.is_in_record(key):
            self.require("usable", is_accepted != self.is_disabled(key),
                         f"a valid ciphertext of {key} is {'accepted' if is_accepted else 'refused'}")
        elif key.version <= newest.version or key.generation in self.skipped or not (
                key.generation == newest.generation
                or self.has_had_loss and key.generation > newest.generation):
            self.see_forgery(f"a ciphertext of {key}", is_accepted)

    def see_isolated_use(self, key: Key, result: bytes | str) -> None:
        """A node without a majority may refuse a disabled key for any reason."""
        self.require("usable", isinstance(result, str), f"{key} is disabled, but a minority uses it")

    # --- keys

    def see_derived(self, path: str, generation: int, key: str) -> None:
        self.require("stable", self.derived.setdefault((path, generation), key) == key,
                     f"the key of {path} in generation {generation} has changed")

    def see_statement(self, key: Key, statement: bytes) -> None:
        self.require("stable", self.statements.setdefault(key, statement) == statement,
                     f"the statement about {key} has changed")

    def newest(self, name: str) -> Key:
        generations = self.data.records[name].generations
        return Key(name, len(generations), generations[-1])

    def generations_of(self, name: str, version: int) -> list[int]:
        """Returns every generation that this version has ever had, oldest first."""
        return sorted(key.generation for key in self.made if key[:2] == (name, version))

    def is_in_record(self, key: Key) -> bool:
        return self.data.records[key.name].generations[key.version - 1:key.version] == [key.generation]

    def is_disabled(self, key: Key) -> bool:
        """Disabling the record's newest version also disables the lost versions above it."""
        record = self.data.records[key.name]
        return min(key.version, len(record.generations)) < record.lowest_enabled

    def add_version(self, key: Key, made: bytes, is_confirmed: bool = False) -> None:
        """A confirmed reuse also covers the later versions of that name in the same generation."""
        record = self.data.records.setdefault(key.name, Record())
        self.require("exit", key.version == len(record.generations) + 1, f"{key} is out of sequence")
        for former in set(self.generations_of(key.name, key.version)) - {key.generation}:
            text = f"{key} has silently replaced the key of generation {former}"
            if key.is_wallet:
                before = self.made[key._replace(generation=former)]
                text += f": the public key was {before.hex()[:16]}..., and is {made.hex()[:16]}..."
            self.require("reuse", is_confirmed or (key.name, key.generation) in self.reused, text)
            self.reused.add((key.name, key.generation))
        first = self.made.setdefault(key, made)
        self.require("stable", first == made or not key.is_wallet, f"{key} has another public key")
        record.generations.append(key.generation)
        self.log("key.created" if key.version == 1 else "key.rotated", key.name, key.version)

    def see_caution(self, name: str) -> None:
        """A node has refused a new version until the caller names its generation."""
        generation = self.newest(name).generation if name in self.data.records else 0
        self.require("exit", self.has_had_loss and generation < self.generation,
                     f"a new version of {name} was refused, although it cannot replace another key")

    def see_use(self, key: Key, result: bytes | str) -> None:
        """result: the public key of a valid signature, the plaintext, or an error message."""
        if self.is_disabled(key):
            self.require("usable", isinstance(result, str) and "disabled" in result,
                         f"{key} is disabled, but its use returns {result!r}")
        else:
            self.require("usable", result == (self.made[key] if key.is_wallet else str(key).encode()),
                         f"{key} is lost: its use returns {result!r}")

    def see_rewrap(self, key: Key, version: int) -> None:
        self.require("rewrap", key.version <= version == self.newest(key.name).version,
                     f"a ciphertext of {key} was moved to version {version}")

    def see_user(self, user: str, signer: bytes | str) -> None:
        """signer: the public key of a valid signature, or an error message."""
        self.require("file", isinstance(signer, bytes) and self.users.setdefault(user, signer) == signer,
                     f"the wallet of {user} has changed: {signer!r}")

    def see_retired_use(self, method: str, error: str) -> None:
        self.require("file", "is retired" in error,
                     f"{method} with a retired version returns {error or 'no error'}")

    # --- data

    def see_token(self, token: int) -> None:
        self.require("fencing", token > self.token, f"the token {token} follows {self.token}")
        self.token = token

    def see_data(self, values: Mapping[str, str], secrets: Mapping[str, str],
                 records: Mapping[str, tuple[int, int, int]]) -> None:
        """records: each named key's newest version, its generation, and the lowest enabled version."""
        self.compare("value", values, self.data.values)
        self.compare("secret", secrets, self.data.secrets)
        self.compare("named key", records, {name: (*self.newest(name)[1:], record.lowest_enabled)
                                            for name, record in self.data.records.items()})

    def compare(self, what: str, seen: Mapping[str, object], wanted: Mapping[str, object]) -> None:
        for name in sorted({*seen, *wanted}):
            self.require("data", seen.get(name) == wanted.get(name),
                         f"the {what} {name} is {seen.get(name)}, and must be {wanted.get(name)}")

    def snapshot(self) -> Data:
        return copy.deepcopy(self.data)

    def lose(self, left: Data) -> None:
        """A break in the cluster's history, after which it has this data."""
        self.data, self.has_had_loss = left, True
        self.approvers.clear()

    def restore(self, backup: Backup | None, served: Iterable[str] = ()) -> None:
        """None resumes without data. The served names decide only about the concurrent writes."""
        data = copy.deepcopy(backup.data) if backup else Data()
        self.lose(data)
        self.restore_count += 1
        if backup:
            data.values.update({name: backup.concurrent[name] for name in served
                                if name in backup.concurrent})
            count = len(data.values) + len(data.secrets) + len(data.records) + data.file_record_count
            # A deleted secret keeps its record for a while, which stops the replay of older requests.
            deleted = {name for kind, name, _ in data.events if kind == "secret.deleted"}
            self.require("data", 0 <= backup.record_count - count <= len(deleted - set(data.secrets)),
                         f"{backup.file} was said to have {backup.record_count} records, not {count}")

    # --- claims

    def log(self, kind: str, name: str, version: int = 0) -> None:
        for events in self.events, self.data.events:
            events[kind, name, version] += 1

    def see_audit_verdict(self, shown: Counter[Event], claims_complete: bool) -> None:
        """The latest changes may still be on their way into the log."""
        lost = (self.events - self.data.events) & (self.events - shown)
        self.require("audit", not (lost and claims_complete),
                     f"the log is called complete, but a recovery has lost {sorted(lost)}")

    def see_settled_audit(self, shown: Counter[Event], claims_complete: bool) -> None:
        self.require("audit", self.has_had_loss or claims_complete,
                     "the log is not called complete, although nothing was ever lost")
        missing = self.data.events - shown
        self.require("data", not missing, f"the audit log lacks {sorted(missing)}")

    def see_diagnosis(self, reported: Mapping[str, set[str]], cause: str, nodes: set[str]) -> None:
        """reported: the names of the nodes in each finding, by its id."""
        self.require("doctor", reported.get(cause) == nodes,
                     f"the report must have {cause} for {sorted(nodes)}, but is {reported}")

    def see_state(self, source: str, says_degraded: bool, fault: str | None) -> None:
        self.require("state", says_degraded == (fault is not None),
                     f"{source} does not say 'degraded', although {fault}" if fault else
                     f"{source} says 'degraded' about a healthy cluster")
