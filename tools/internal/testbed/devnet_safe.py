# SPDX-License-Identifier: Apache-2.0
"""A 2-of-3 Safe on a local chain, from Safe's released contracts, and what its owners do in Safe's web
application. The owners' keys are public."""
from __future__ import annotations

import dataclasses
import hashlib
import json
import pathlib
import shlex
from typing import Any

from devnet_base import Failure
from devnet_chain import CHAIN_ID, CONTRACTS, NOBODY, PROGRAMS, Chain, cast

ARTIFACTS = CONTRACTS / "node_modules/@safe-global/safe-contracts/build/artifacts/contracts"
THRESHOLD, OWNER_COUNT = 2, 3
RELAYER = "0xa0Ee7A142d267C1f36714E4a8F75612F20a79720"  # anvil's last account pays for the gas.
DELEGATE_CALL = 1
TRANSACTION = "address,uint256,bytes,uint8,uint256,uint256,uint256,address,address"


def private_key(key_file: str) -> str:
    return pathlib.Path(key_file).read_text().strip()


def signing_program(key_file: str) -> str:
    """A value for --sign-with, in place of a hardware wallet."""
    return shlex.join([str(PROGRAMS / "cast"), "wallet", "sign", "--private-key", private_key(key_file)])


def create(chain: Chain, *names: str, argument: str = "") -> list[str]:
    sent = []
    for name in names:
        paths = list(ARTIFACTS.rglob(name + ".json"))
        if not paths:
            raise Failure("Safe's contracts are not installed: make -B -C contracts build")
        code = json.loads(paths[0].read_text())["bytecode"]
        sent.append(chain.rpc("eth_sendTransaction", {"from": RELAYER, "data": code + argument}))
    chain.confirm(sent)
    return [chain.rpc("eth_getTransactionReceipt", tx)["contractAddress"] for tx in sent]


def deploy(url: str, directory: pathlib.Path) -> dict[str, Any]:
    """Writes safe-owner-N.key, and returns the fields of Safe after the URL."""
    chain = Chain(url, RELAYER)
    files = [directory / f"safe-owner-{number}.key" for number in range(1, OWNER_COUNT + 1)]
    for file in files:
        file.touch(0o600)
        file.write_text(hashlib.sha256(file.name.encode()).hexdigest() + "\n")
    owners = [cast("wallet", "address", private_key(str(file))).lower() for file in files]
    singleton, handler, multi_send, sign_message = create(
        chain, "SafeL2", "CompatibilityFallbackHandler", "MultiSendCallOnly", "SignMessageLib")
    address, = create(chain, "SafeProxy", argument=singleton[2:].zfill(64))
    chain.transact(address, "setup(address[],uint256,address,bytes,address,address,uint256,address)",
                   "[%s]" % ",".join(owners), THRESHOLD, NOBODY, "0x", handler, NOBODY, 0, NOBODY)
    return {"address": address, "owners": owners, "key_files": [str(file) for file in files],
            "multi_send": multi_send, "sign_message": sign_message}


def checksummed_form(value: Any) -> str:
    """The text whose hash is the Transaction Builder's checksum."""
    if isinstance(value, list):
        return "[%s]" % ",".join(map(checksummed_form, value))
    if isinstance(value, dict):
        keys = sorted(value)
        values = "".join(checksummed_form(value[key]) + "," for key in keys)
        return "{%s%s}" % (checksummed_form(keys), values)
    return json.dumps(value, ensure_ascii=False)


def read_json(path: str | pathlib.Path, member: str) -> Any:
    try:
        content = json.loads(pathlib.Path(path).read_text())
    except (OSError, ValueError) as error:
        raise Failure(f"{path}: {error}") from None
    if not isinstance(content, dict) or not content.get(member):
        raise Failure(f"{path} has no {member}")
    return content


@dataclasses.dataclass
class Safe:
    url: str
    address: str
    owners: list[str]
    key_files: list[str]
    multi_send: str
    sign_message: str

    def run_library(self, library: str, function: str, argument: str) -> None:
        """Two owners sign a transaction of the Safe, which is then executed."""
        chain = Chain(self.url, RELAYER)
        fields = library, 0, cast("calldata", function, argument), DELEGATE_CALL, 0, 0, 0, NOBODY, NOBODY
        nonce = int(chain.call(self.address, "nonce()")[0], 16)
        digest, = chain.call(self.address, f"getTransactionHash({TRANSACTION},uint256)", *fields, nonce)
        signatures = [cast("wallet", "sign", "--no-hash", "--private-key", private_key(file), digest)
                      for _, file in sorted(zip(self.owners, self.key_files))[:THRESHOLD]]
        chain.transact(self.address, f"execTransaction({TRANSACTION},bytes)", *fields,
                       "0x" + "".join(signature[2:] for signature in signatures))

    def execute(self, *transactions: dict[str, str]) -> None:
        """Executes all or none. Each has `to`, `value` and `data`."""
        packed = "".join("00%s%064x%064x%s" % (tx["to"][2:], int(tx["value"]), len(tx["data"]) // 2 - 1,
                                               tx["data"][2:]) for tx in transactions)
        self.run_library(self.multi_send, "multiSend(bytes)", "0x" + packed)

    def execute_batch(self, path: str | pathlib.Path) -> None:
        batch = read_json(path, "transactions")
        meta = batch.setdefault("meta", {})
        checksum, meta["name"] = meta.pop("checksum", None), None
        if checksum != cast("keccak", checksummed_form(batch)) or batch["chainId"] != str(CHAIN_ID):
            raise Failure(f"{path} has a wrong checksum, or is for another chain")
        self.execute(*batch["transactions"])

    def approve_request(self, path: str | pathlib.Path) -> None:
        for item in read_json(path, "texts")["texts"]:
            self.run_library(self.sign_message, "signMessage(bytes)", cast("hash-message", item["text"]))
