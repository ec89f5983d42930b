# SPDX-License-Identifier: Apache-2.0
"""Wallets: signers of one user's key. Importing this module does not import eth_account."""
import functools
from collections.abc import Callable
from typing import Any

from ._calls import Call
from ._errors import InvalidArgument
from ._keys import PublicKey, Signature
from ._signer import AsyncSigner, Signer


def _account(signer: Signer) -> Any:
    from .ethereum import KmsAccount
    return KmsAccount(signer)


class Wallet(Signer):
    """The result of Client.wallet. Thread-safe.

    The sign_* methods are those of eth_account's LocalAccount. They need a secp256k1 key and the extra
    "ethereum". With both, the wallet is a LocalAccount, which web3.py's signing middleware accepts."""

    @property
    def address(self) -> str:
        """Ethereum's address for a secp256k1 key, Solana's for an ed25519 key, otherwise empty."""
        return self._key.address

    def sign_transaction(self, transaction_dict: Any, blobs: Any = None) -> Any:
        return _account(self).sign_transaction(transaction_dict, blobs)

    def sign_message(self, signable_message: Any) -> Any:
        return _account(self).sign_message(signable_message)

    def sign_typed_data(self, domain_data: Any = None, message_types: Any = None,
                        message_data: Any = None, full_message: Any = None) -> Any:
        return _account(self).sign_typed_data(domain_data, message_types, message_data, full_message)

    def sign_authorization(self, authorization: Any) -> Any:
        return _account(self).sign_authorization(authorization)


@functools.cache
def _ethereum_class() -> type[Wallet]:
    try:
        from .ethereum import _EthereumWallet
    except ImportError:
        return Wallet
    return _EthereumWallet


def wallet_of(key: PublicKey, run: Callable[[Call[Any]], Any], name: str) -> Wallet:
    kind: type[Wallet] = _ethereum_class() if key.type == "secp256k1" else Wallet
    return kind(key, run, name)


class _Suspended(Exception):
    """Interrupts eth_account when it asks for a signature. Its argument is the call."""


class AsyncWallet(AsyncSigner):
    """The result of AsyncClient.wallet. It has Wallet's methods for `await`. It is not a LocalAccount,
    whose interface blocks: with AsyncWeb3, pass a signed transaction to send_raw_transaction."""

    @property
    def address(self) -> str:
        """Ethereum's address for a secp256k1 key, Solana's for an ed25519 key, otherwise empty."""
        return self._key.address

    async def sign_transaction(self, transaction_dict: Any, blobs: Any = None) -> Any:
        return await self._with_account("sign_transaction", transaction_dict, blobs)

    async def sign_message(self, signable_message: Any) -> Any:
        return await self._with_account("sign_message", signable_message)

    async def sign_typed_data(self, domain_data: Any = None, message_types: Any = None,
                              message_data: Any = None, full_message: Any = None) -> Any:
        return await self._with_account("sign_typed_data", domain_data, message_types, message_data,
                                        full_message)

    async def sign_authorization(self, authorization: Any) -> Any:
        return await self._with_account("sign_authorization", authorization)

    async def _with_account(self, method: str, *arguments: Any) -> Any:
        """eth_account cannot await, so it runs twice: to compute the digest, and with the signature."""
        def attempt(run: Callable[[Call[Signature]], Signature]) -> Any:
            return getattr(_account(Signer(self._key, run, self._name)), method)(*arguments)

        def suspend(call: Call[Signature]) -> Signature:
            raise _Suspended(call)

        def resume(call: Call[Signature]) -> Signature:
            if call.request != first.request:
                raise InvalidArgument(f"{method}: an argument changed during the call")
            return signature

        try:
            return attempt(suspend)
        except _Suspended as suspended:
            first = suspended.args[0]
        signature: Signature = await self._run(first)
        return attempt(resume)
