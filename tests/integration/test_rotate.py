# SPDX-License-Identifier: Apache-2.0
"""novakmsctl rotate, on a development node and on a cluster without custodians. The drill in
test_histories.py has custodians, and test_ctl_rotate.c has nodes that disagree."""
import concurrent.futures
import json
import os
import pathlib
import subprocess
from collections.abc import Iterator
from typing import Any

import pytest

import harness
from chain import CONTRACTS, KMS_APP, Chain, Cluster
from devnet_chain import ADMIN_KEY
from harness import Wallet, eventually
from scenario import Done, ctl

DONE, OTHER, USAGE, _, PERMISSION = range(5)
OWNER = Wallet(ADMIN_KEY[2:])


def test_a_development_node_rotates(make_node: Any) -> None:
    rotate = "--dev-dir", make_node().dir, "rotate"
    assert "use --yes" in ctl(*rotate, code=OTHER).stderr
    assert "needs no signature" in ctl(*rotate, "--yes", "--show-text", code=USAGE).stderr
    assert "the next generation is 1, not 2" in ctl(*rotate, "--yes", "--generation", 2,
                                                    code=OTHER).stderr
    assert "Generation 0 is in use, and no rotation" in ctl(*rotate, "--status").stdout
    assert "Every responding node uses generation 1." in ctl(*rotate, "--yes").stdout
    assert "uses generation 1." in ctl(*rotate, "--yes", "--generation", 1).stdout
    state = json.loads(ctl(*rotate, "--yes", "--json").stdout)
    assert (state["state"], state["newest_generation"], state["generation"]) == ("idle", 2, 3)
    assert "no rotation is in progress" in ctl(*rotate, "--abandon").stdout
    assert "no node reports entry 1 as missing" in ctl(*rotate, "--skip", 1, code=OTHER).stderr
    for wrong in ("--skip 0", "--skip 1,129", "--skip x", "--skip ,", "--status --abandon",
                  "--generation 0", "--abandon --generation 3", "--signature 0x00", "--until 1",
                  "--skip 1 --permission file"):
        ctl(*rotate, *wrong.split(), code=USAGE)


class Owner:
    """KMSRegistry's owner, with a cluster of two nodes."""

    def __init__(self, cluster: Cluster, directory: pathlib.Path) -> None:
        self.cluster, self.chain, self.dir = cluster, cluster.chain, directory
        self.signs = "--identity", self.key_file(OWNER), "--yes"

    def key_file(self, wallet: Wallet) -> pathlib.Path:
        path = self.dir / wallet.text
        path.touch(0o600)
        path.write_text(wallet.key.hex())
        return path

    def ctl(self, *words: object, code: int | None = DONE) -> Done:
        return ctl("--rpc-url", self.chain.url, "--registry", self.chain.apps, "--kms-app-id", KMS_APP,
                   *words, code=code, env=self.cluster.host.env)

    def rotate(self, *words: object) -> Any:
        return json.loads(self.ctl("rotate", "--json", *words).stdout)

    def await_state(self, name: str, newest: int) -> Any:
        def found() -> Any:
            state = self.rotate("--status")
            return (state["state"], state["newest_generation"]) == (name, newest) and state
        return eventually(name, found, every_s=0.4)

    def signed_elsewhere(self, *words: object) -> tuple[object, ...]:
        shown = self.rotate(*words)
        return (*words, "--until", shown["until"], "--signature",
                "0x" + OWNER.sign(shown["text"].encode()).hex())

    def send(self, state: Any) -> Any:
        """As a multisig does."""
        return self.chain.wait(self.chain.send(state["transaction"]["to"], state["transaction"]["data"]))

    def make(self, target: str, **variables: str) -> str:
        env = {**os.environ, "RPC_URL": self.chain.url, "GENERATIONS_ADDRESS": self.chain.generations,
               "PRIVATE_KEY": ADMIN_KEY, "ETH_POLL_INTERVAL": "1", **variables}
        done = subprocess.run(["make", "-s", "-C", str(CONTRACTS), target], env=env, text=True,
                              capture_output=True, check=False, timeout=harness.DEADLINE_S)
        assert done.returncode == 0, done
        self.chain.nonce = int(self.chain.rpc("eth_getTransactionCount", OWNER.text, "latest"), 16)
        return done.stdout


@pytest.fixture(scope="module")
def owner(chain: Chain, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Owner]:
    chain.deploy_generations()
    cluster = Cluster(chain, 2)
    yield Owner(cluster, tmp_path_factory.mktemp("owner"))
    cluster.close()


def start(owner: Owner, *words: object) -> Any:
    """Starts a rotation, and returns the state when it is ready."""
    newest = owner.rotate("--status")["newest_generation"]
    owner.rotate(*words)
    return owner.await_state("ready", newest)


def test_a_delegate_starts_and_abandons(owner: Owner) -> None:
    delegate, permission = Wallet(), owner.dir / "permission"
    alone = "--identity", owner.key_file(delegate), "--yes"
    owner.await_state("idle", 0)
    owner.ctl("rotate", *alone, code=PERMISSION)
    owner.ctl("permit", delegate.text, *owner.signs[:2], "--scope", "rotation", "--out", permission)
    first = start(owner, *alone, "--permission", permission)
    assert [voter["holds_secret"] for voter in first["pending"]["voters"]] == [True, True]
    assert owner.rotate()["transaction"] == first["transaction"]  # Continuing needs no signature.
    owner.ctl("rotate", "--abandon", code=DONE)  # Only shows the text.
    assert owner.rotate("--status")["state"] == "ready"
    assert owner.rotate("--abandon", *alone, "--permission", permission)["state"] == "idle"


def test_a_wrong_entry_is_skipped(owner: Owner) -> None:
    """The entry has the right hash, but one digit of its ciphertext is wrong."""
    state = owner.await_state("idle", 0)
    number = state["generation"]
    entry = start(owner, *owner.signed_elsewhere())["transaction"]["entry"]
    wrong = "0x%064x" % (int(entry["encrypted_parent"], 16) ^ 1)
    owner.make("append-generation", ENTRY=f"{number} {entry['hash']} {entry['parent_hash']} {wrong}")
    assert owner.make("show-generations").split()[-11:] == [
        str(number), "generation", str(number), "hash:", entry["hash"], "parent", "hash:",
        entry["parent_hash"], "encrypted", "parent:", wrong]
    owner.await_state("missing", 0)
    # Only a node that has read the entry is sent the skip; another hears of it later.
    eventually("each node has read the entry", lambda: all(
        owner.rotate("--status", "--server", node["server"])["state"] == "missing"
        for node in state["nodes"]), every_s=0.4)
    assert f"--skip {number}" in owner.ctl("rotate", *owner.signs, code=OTHER).stderr
    assert "everything under it is lost" in owner.ctl("rotate", "--skip", number).stdout
    skip = owner.signed_elsewhere("--skip", number)
    for _ in range(2):
        assert owner.rotate(*skip)["skipped"] == [number]


def test_two_rotations_at_once_and_a_reorganization(owner: Owner) -> None:
    idle = owner.await_state("idle", 0)
    number = idle["generation"]

    def is_current(server: str) -> bool:
        """The cluster's state is that of the best-informed node; another may not have read the chain."""
        state = owner.rotate("--status", "--server", server)
        return (state["state"], state["generation"]) == ("idle", number)

    eventually("each node has read the last entry",
               lambda: all(is_current(node["server"]) for node in idle["nodes"]), every_s=0.4)
    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        for started in [pool.submit(owner.rotate, *owner.signs, "--server", node["server"])
                        for node in idle["nodes"]]:
            assert started.result()["generation"] == number
    ready = owner.await_state("ready", 0)
    block = int(owner.send(ready)["blockNumber"], 16)
    assert f"uses generation {number}." in owner.ctl("rotate", "--generation", number).stdout
    assert [node["generation"] for node in owner.rotate("--status")["nodes"]] == [number, number]

    owner.chain.freeze()
    owner.chain.reorganise(owner.chain.block()[0] - block + 1)
    owner.chain.thaw()
    again = owner.await_state("reappend", number)
    assert again["transaction"] == ready["transaction"]
    shown = owner.ctl("rotate", "--status").stdout
    assert "must be appended again" in shown and f"Its hash is {ready['pending']['hash']}" in shown
    owner.send(again)
    assert owner.await_state("idle", number)["generation"] == number + 1
