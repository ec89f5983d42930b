# SPDX-License-Identifier: Apache-2.0
"""The registrar's account. Foundry's cast holds its key, and sends its transactions."""
import contextlib
import json
import os
import pathlib
import re

from cluster_view import execute
from decision import host_of
from slots import Failure, Json

REPLACEMENT_GAS = 400_000  # One registration and one stop.
RECEIPT_WAIT_S = 60
RPC_WAIT_S = 15


def rpc_urls(cluster_file: str) -> list[str]:
    """Returns the servers that novakmsctl uses."""
    found = re.search(r"(?m)^\s*rpc_url\s*=(.*)", pathlib.Path(cluster_file).read_text())
    text = os.environ.get("NOVAKMS_RPC_URL") or (found[1] if found else "")
    urls = text.replace(",", " ").split()
    if not urls:
        raise Failure(f"{cluster_file} has no rpc_url; set NOVAKMS_RPC_URL")
    return urls


def hide_url(text: str, url: str) -> str:
    """Any long word of the URL may be an API key, which a provider's error message can quote."""
    text = re.sub(r"\w+://[^\s)]+", "URL", text)
    for word in re.findall(r"[\w-]{8,}", url):
        text = text.replace(word, "...")
    return text


class Registrar:
    def __init__(self, cluster_file: str, wallet_options: list[str]) -> None:
        self.urls, self.wallet_options = rpc_urls(cluster_file), wallet_options
        self.address = self.cast("wallet", "address", *wallet_options).lower()

    def cast(self, *words: str) -> str:
        """After a failure, the next call uses the next server."""
        done = execute(["cast", *words],
                       {"ETH_RPC_URL": self.urls[0], "ETH_RPC_TIMEOUT": str(RPC_WAIT_S)})
        if done.returncode != 0 or not done.stdout.strip():
            text = hide_url(" ".join(done.stderr.split()), self.urls[0])
            self.urls.append(self.urls.pop(0))
            where = "" if words[0] == "wallet" else " at " + host_of(self.urls[-1])
            raise Failure(f"cast {words[0]} failed{where}: {text[:400]}")
        return done.stdout.strip()

    def read(self, *words: str) -> int:
        """Tries each server once."""
        for _ in range(len(self.urls) - 1):
            with contextlib.suppress(Failure):
                return int(self.cast(*words))
        return int(self.cast(*words))

    def next_nonce(self) -> int:
        """Ignores pending transactions, so a new transaction replaces one and never queues behind it."""
        return self.read("nonce", self.address, "--block", "latest")

    def affordable_replacements(self) -> int:
        price_wei = max(self.read("gas-price"), 1)
        return self.read("balance", self.address) // (price_wei * REPLACEMENT_GAS)

    def send(self, transaction: Json, nonce: int) -> str:
        """Returns the hash once the transaction has succeeded. After a failure it may still be mined."""
        receipt = json.loads(self.cast(
            "send", transaction["to"], transaction["data"], "--chain", str(transaction["chain_id"]),
            "--nonce", str(nonce), "--timeout", str(RECEIPT_WAIT_S), "--json", *self.wallet_options))
        if receipt["status"] != "0x1":
            raise Failure(f"the transaction {receipt['transactionHash']} has reverted")
        return str(receipt["transactionHash"])
