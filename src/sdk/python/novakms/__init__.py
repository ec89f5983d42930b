# SPDX-License-Identifier: Apache-2.0
"""Keys and data of an enclave application, from Nova KMS through novakms-agent."""
from ._calls import Data, Durability, Entry, Identity, Item, Kdf, KeySpec, Value
from ._client import AsyncClient, Client
from ._errors import (AlreadyExists, Code, DeadlineExceeded, Error, InvalidArgument, NotFound,
                      PermissionDenied, ResourceExhausted, Unavailable)
from ._version import __version__

__all__ = ["AlreadyExists", "AsyncClient", "Client", "Code", "Data", "DeadlineExceeded", "Durability",
           "Entry", "Error", "Identity", "InvalidArgument", "Item", "Kdf", "KeySpec", "NotFound",
           "PermissionDenied", "ResourceExhausted", "Unavailable", "Value", "__version__"]
