# SPDX-License-Identifier: Apache-2.0
"""Versions of values, and the conditions that a write can put on them."""
from dataclasses import dataclass, field
from datetime import datetime
from typing import Literal

from .v1.frame_pb2 import Stamp


@dataclass(frozen=True, order=True)
class Version:
    """Identifies one value of one key. `hlc` strictly increases per key, also across deletes."""
    hlc: int
    writer: bytes


Condition = Version | Literal["absent", "none"]
"""The key has this version; the key holds no value; or no condition."""


@dataclass(frozen=True)
class Versioned:
    """A value with its version. may_miss: the node may lack an earlier plain write of this
    application."""
    value: bytes = field(repr=False)
    version: Version
    expires: datetime | None
    may_miss: bool


def version_of(stamp: Stamp) -> Version:
    return Version(stamp.hlc, stamp.writer)
