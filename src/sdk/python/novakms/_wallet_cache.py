# SPDX-License-Identifier: Apache-2.0
"""Lets a busy program open known wallets without a call (docs/developers/sdk.md, Signers).

All users of a key share its versions and disables. One user's public key from a node therefore confirms
the known keys of all others, for a moment."""
import time
from dataclasses import dataclass

from ._keys import PublicKey

WALLETS_MAX = 10_000
_CONFIRMED_S = 0.01
_CONFIRMING_S = 0.1  # The limit while another caller is asking a node.


@dataclass
class _Parent:
    identity: tuple[int, str, int, int]
    confirmed_at: float = 0.0
    is_confirming: bool = False
    is_doubted: bool = False


class WalletCache:
    """`name` is a user's child key, and `version` is 0 for the current version. Thread-safe without a
    lock, which a fork could inherit: a lost update only causes another call."""

    def __init__(self) -> None:
        self._parents: dict[tuple[str, int], _Parent] = {}
        self._wallets: dict[tuple[str, int], tuple[_Parent, PublicKey]] = {}

    def find(self, name: str, version: int) -> PublicKey | None:
        """Returns None if the caller must ask a node, and then call add or doubt."""
        parent, key = self._wallets.get((name, version), (None, None))
        if parent is None or parent.is_doubted:
            return None
        age = time.monotonic() - parent.confirmed_at  # A test's clock may stand still, or go back.
        if 0 < age < (_CONFIRMING_S if parent.is_confirming else _CONFIRMED_S):
            return key
        parent.is_confirming = True
        return None

    def add(self, name: str, version: int, key: PublicKey) -> None:
        if len(self._wallets) > WALLETS_MAX:
            self._parents, self._wallets = {}, {}
        parent_id = name.partition("#")[0], version
        identity = key.app_id, key.type, key.version, key.generation
        parent = self._parents.setdefault(parent_id, _Parent(identity))
        known_parent, known = self._wallets.get((name, version), (None, key))
        if parent.identity != identity or known_parent is parent and known.raw != key.raw:
            parent.is_doubted = True  # Nothing confirms its wallets again.
            parent = self._parents[parent_id] = _Parent(identity)
        parent.confirmed_at, parent.is_confirming, parent.is_doubted = time.monotonic(), False, False
        self._wallets[name, version] = parent, key

    def doubt(self, name: str, version: int) -> None:
        """Hides all wallets of this parent until a node returns one."""
        if parent := self._parents.get((name.partition("#")[0], version)):
            parent.is_doubted = True
