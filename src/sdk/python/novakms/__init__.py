# SPDX-License-Identifier: Apache-2.0
"""The Python client of Nova KMS: derives keys, signs, encrypts and stores data through the local
novakms-agent. Start with connect() or connect_async().

The modules novakms.ethereum and novakms.statement have optional dependencies."""
from ._calls import Data, DerivedKey, Durability, Entry, Identity, Item, Kdf, KeySpec, Usage, Value
from ._client import AsyncClient, Client, connect, connect_async
from ._conditions import Condition, Version, Versioned
from ._errors import (AlreadyExists, Code, ConditionFailed, DeadlineExceeded, Error, InvalidArgument,
                      KeyChanged, LockLost, NotFound, PermissionDenied, ResourceExhausted, Unavailable)
from ._keys import (BitcoinNetwork, CipherItem, CreatedKey, DataKey, KeyInfo, KeyType, PublicKey,
                    SchnorrKey, SchnorrSignature, Secret, SecretInfo, Signature, ciphertext_version)
from ._lock import AsyncLock, Lock
from ._schnorr import AsyncSchnorrSigner, AsyncTaprootSigner, SchnorrSigner, TaprootSigner
from ._signer import AsyncSigner, Signer
from ._users import UserId
from ._version import __version__
from ._wallet import AsyncWallet, Wallet

__all__ = ["AlreadyExists", "AsyncClient", "AsyncLock", "AsyncSchnorrSigner", "AsyncSigner",
           "AsyncTaprootSigner", "AsyncWallet", "BitcoinNetwork", "CipherItem", "Client", "Code",
           "Condition", "ConditionFailed", "CreatedKey", "Data", "DataKey", "DeadlineExceeded",
           "DerivedKey", "Durability", "Entry", "Error", "Identity", "InvalidArgument", "Item", "Kdf",
           "KeyChanged", "KeyInfo", "KeySpec", "KeyType", "Lock", "LockLost", "NotFound",
           "PermissionDenied", "PublicKey", "ResourceExhausted", "SchnorrKey", "SchnorrSignature",
           "SchnorrSigner", "Secret", "SecretInfo", "Signature", "Signer", "TaprootSigner",
           "Unavailable", "Usage", "UserId", "Value", "Version", "Versioned", "Wallet", "__version__",
           "ciphertext_version", "connect", "connect_async"]
