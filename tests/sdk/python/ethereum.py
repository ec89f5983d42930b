# SPDX-License-Identifier: Apache-2.0
"""The Python driver's order Ethereum: web3.py with a wallet or a KmsAccount."""
from typing import Any

from eth_account import Account
from eth_account.messages import encode_defunct
from web3 import Web3
from web3.middleware import SignAndSendRawMiddlewareBuilder

import novakms
from novakms.ethereum import KmsAccount


def signatures(account: Any, a: Any) -> list[str]:
    blob = {"chainId": a["chainId"], "nonce": 0, "to": a["to"], "gas": 21_000, "maxFeePerGas": 2,
            "maxPriorityFeePerGas": 1, "maxFeePerBlobGas": 1, "blobVersionedHashes": [b"\x01" * 32]}
    typed = a["typedData"]
    return [account.sign_message(encode_defunct(text=a["message"])).signature.hex(),
            account.sign_typed_data(full_message=typed).signature.hex(),
            account.sign_typed_data(typed["domain"], {"Order": typed["types"]["Order"]},
                                    typed["message"]).signature.hex(),
            account.unsafe_sign_hash(bytes(range(32))).signature.hex(),
            account.sign_transaction(blob).raw_transaction.hex()]


def run(signer: novakms.Signer, a: Any) -> dict[str, Any]:
    account: Any = signer if isinstance(signer, novakms.Wallet) else KmsAccount(signer)
    assert not hasattr(account, "key")
    w3 = Web3(Web3.HTTPProvider(a["url"], {"timeout": 120, "proxies": {"http": ""}}))
    w3.middleware_onion.inject(SignAndSendRawMiddlewareBuilder.build(account), layer=0)
    authorization = account.sign_authorization({"chainId": a["chainId"], "address": a["to"], "nonce": 4})
    kinds: list[Any] = [{"gasPrice": 10**10}, {"gasPrice": 10**10, "accessList": []}, {},
                        {"authorizationList": [authorization]}]
    common = {"from": account.address, "to": a["to"], "value": 1, "gas": 100_000}
    return {"address": account.address,
            "hashes": [w3.eth.send_transaction({**common, "nonce": nonce, **kind}).to_0x_hex()
                       for nonce, kind in enumerate(kinds)],
            "signatures": signatures(account, a),
            "expected": signatures(Account.from_key(a["privateKey"]), a)}


async def run_async(wallet: novakms.AsyncWallet, a: Any) -> dict[str, Any]:
    w3 = Web3(Web3.HTTPProvider(a["url"], {"timeout": 120, "proxies": {"http": ""}}))
    authorization = await wallet.sign_authorization({"chainId": a["chainId"], "address": a["to"],
                                                     "nonce": 1})
    signed = await wallet.sign_transaction({
        "chainId": a["chainId"], "nonce": 0, "to": a["to"], "value": 1, "gas": 100_000,
        "maxFeePerGas": 10**10, "maxPriorityFeePerGas": 1, "authorizationList": [authorization]})
    made = [await wallet.sign_message(encode_defunct(text=a["message"])),
            await wallet.sign_typed_data(full_message=a["typedData"])]
    return {"address": wallet.address,
            "hashes": [w3.eth.send_raw_transaction(signed.raw_transaction).to_0x_hex()],
            "signatures": [one.signature.hex() for one in made],
            "expected": signatures(Account.from_key(a["privateKey"]), a)[:2]}
