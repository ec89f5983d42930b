# SPDX-License-Identifier: Apache-2.0
"""An account for eth_account and web3.py whose key stays in the KMS. Needs the extra "ethereum"."""
import functools
from typing import Any, NoReturn

try:
    from eth_account import Account
    from eth_account.signers.local import LocalAccount
    from eth_keys.datatypes import PrivateKey, PublicKey, Signature
except ImportError as missing:
    raise ImportError('novakms.ethereum needs: pip install "eth-account>=0.13.7"') from missing

from . import _keys
from ._errors import InvalidArgument
from ._signer import Signer
from ._wallet import Wallet
from ._wallet_cache import WALLETS_MAX

__all__ = ["KmsAccount"]


class _HashedKey(PublicKey):  # type: ignore[misc]
    """Computes its address once, which costs more than the rest of opening a known wallet."""

    def __init__(self, raw: bytes) -> None:
        super().__init__(raw[1:])
        self._checksum_address = super().to_checksum_address()

    def to_checksum_address(self) -> Any:
        return self._checksum_address


_hashed_key = functools.lru_cache(WALLETS_MAX)(_HashedKey)


class _RemoteKey(PrivateKey):  # type: ignore[misc]
    """Takes the place of a private key, so that eth_account does all hashing and encoding itself."""

    def __init__(self, signer: Signer) -> None:
        self._signer = signer
        self._raw_key = b""
        self.public_key = _hashed_key(signer.public_key.raw)

    def sign_msg_hash(self, message_hash: bytes) -> Signature:
        return Signature(self._signer.sign(message_hash))


class KmsAccount(LocalAccount):  # type: ignore[misc]
    """Signs transactions, messages, typed data and EIP-7702 authorizations with a secp256k1 Signer.

    It is a LocalAccount because web3.py's signing middleware accepts no other account. That interface
    blocks, also in AsyncWeb3, so the signer must come from the blocking Client."""

    def __init__(self, signer: Signer) -> None:
        if not isinstance(signer, Signer):
            raise TypeError("signer: must be a result of the blocking Client's signer()")
        if signer.public_key.type != "secp256k1":
            raise InvalidArgument("signer: an Ethereum account needs a key of the type secp256k1")
        self._remote = _RemoteKey(signer)
        super().__init__(self._remote, Account)

    def __repr__(self) -> str:
        return f"<KmsAccount {self.address}>"

    @property
    def key(self) -> NoReturn:
        raise AttributeError("the private key of a KmsAccount cannot leave the KMS")

    def sign_transaction(self, transaction_dict: Any, blobs: Any = None) -> Any:
        return Account.sign_transaction(transaction_dict, self._remote, blobs=blobs)

    def sign_message(self, signable_message: Any) -> Any:
        return Account.sign_message(signable_message, self._remote)

    def sign_typed_data(self, domain_data: Any = None, message_types: Any = None,
                        message_data: Any = None, full_message: Any = None) -> Any:
        return Account.sign_typed_data(self._remote, domain_data, message_types, message_data,
                                       full_message)

    def sign_authorization(self, authorization: Any) -> Any:
        return Account.sign_authorization(authorization, self._remote)

    def unsafe_sign_hash(self, message_hash: Any) -> Any:
        return Account.unsafe_sign_hash(message_hash, self._remote)


class _EthereumWallet(KmsAccount, Wallet):
    """What Client.wallet returns for a secp256k1 key."""

    def __init__(self, key: _keys.PublicKey, run: Any, name: str) -> None:
        Wallet.__init__(self, key, run, name)
        KmsAccount.__init__(self, Signer(key, run, name))

    def __repr__(self) -> str:
        return f"<Wallet {self._key.name} version {self._key.version}>"
