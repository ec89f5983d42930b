# SPDX-License-Identifier: Apache-2.0
"""The Python client of Nova KMS: derives keys and stores data through the local novakms-agent."""
from ._calls import Data, Durability, Entry, Identity, Item, Kdf, KeySpec, Value
from ._client import AsyncClient, Client
from ._conditions import Condition, Version, Versioned
from ._errors import (AlreadyExists, Code, ConditionFailed, DeadlineExceeded, Error, InvalidArgument,
                      LockLost, NotFound, PermissionDenied, ResourceExhausted, Unavailable)
from ._lock import AsyncLock, Lock
from ._version import __version__

__all__ = ["AlreadyExists", "AsyncClient", "AsyncLock", "Client", "Code", "Condition", "ConditionFailed",
           "Data", "DeadlineExceeded", "Durability", "Entry", "Error", "Identity", "InvalidArgument",
           "Item", "Kdf", "KeySpec", "Lock", "LockLost", "NotFound", "PermissionDenied",
           "ResourceExhausted", "Unavailable", "Value", "Version", "Versioned", "__version__"]
