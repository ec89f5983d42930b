# SPDX-License-Identifier: Apache-2.0
"""The steps that `tools/devnet disaster --rotate` adds: a custodian leaves, the cluster is upgraded to a
list without them, and the owner rotates the master secret as docs/operators/rotation.md describes."""
from __future__ import annotations

import base64
import pathlib
import re
import shlex
import subprocess
from collections.abc import Callable

import devnet_attacker
from devnet_base import Failure, run, until
from devnet_chain import ADMIN_KEY, KMS_APP_ID, SAMPLE_APP_ID, cast
from devnet_custody import COUNT, NEEDED, key_file, make_custodians, owner_key
from devnet_demo import STEP_S, Client, Refused, note
from devnet_lib import Devnet

LEAVER = COUNT
NEW_LIST = (*range(1, LEAVER), COUNT + 1)
NEW_PATH = "drill/new"


def new_folder(net: Devnet, number: int) -> pathlib.Path:
    return net.dir / ("custodian-%d-new" % number)


def await_voters(net: Devnet) -> None:
    def all_vote() -> bool:
        pages = [(net.page(node) or {}).get("cluster", {}) for node in net.nodes]
        return all((page.get("seats"), page.get("reachable")) == (len(pages), len(pages) - 1)
                   for page in pages)

    until("the nodes did not become the voters", all_vote, STEP_S)


def upgrade(net: Devnet, use_servers: Callable[[str | None], None]) -> None:
    """Replaces every node by one of version 2. A write to a node that is being killed has an unknown
    outcome, so the applications move to the new nodes first."""
    listed = make_custodians(net.dir, NEW_LIST, "devnet-custodians-new.txt")
    old = net.nodes
    net.enroll_version(KMS_APP_ID)
    new = net.add_nodes(len(old), settings={"RECOVERY_CUSTODIANS": str(listed)}, version=2)
    net.await_ready(STEP_S)
    await_voters(net)
    use_servers(",".join(node["url"] for node in new))
    for node in old:
        net.remove_node(node)
        await_voters(net)
    use_servers(None)


def revoke_old_version(net: Devnet) -> None:
    """An instance of version 1 would hand the new secret's shares to the old list."""
    owner = Client(net, owner_key(net.dir))
    try:
        owner.call("rotate", "--yes")
        raise Failure("a rotation has started, although version 1 is not revoked")
    except Refused as refused:
        note("rotate refuses: %s" % refused)
    net.platform("revokeVersion(uint256,uint256)", KMS_APP_ID, 1)
    until("the nodes did not notice the revocation",
          lambda: bool(owner.call("rotate", "--status")["state"] == "idle"), STEP_S)


class Rotation:
    """The owner's `novakmsctl rotate`, and what the others do meanwhile."""

    def __init__(self, net: Devnet) -> None:
        self.net = net
        self.log = net.dir / "rotate.log"
        self.shares: dict[int, pathlib.Path] = {}  # Of generation 1, by the custodian's key.
        self.key = ""  # Derived from generation 1.

    def await_output(self, process: subprocess.Popen[bytes], pattern: str) -> str:
        def found() -> re.Match[str] | None:
            has_exited = process.poll() is not None
            match = re.search(pattern, self.log.read_text(), re.M)
            if match is None and has_exited:
                raise Failure("novakmsctl rotate has exited:\n" + self.log.read_text())
            return match

        match = until("novakmsctl rotate did not print %r" % pattern, found, STEP_S)
        assert match is not None
        return match.group(0)

    def fetch(self, number: int) -> None:
        fetched = Client(self.net, key_file(self.net.dir, number)).call(
            "recovery", "fetch", "--out", str(new_folder(self.net, number)))
        if not fetched["pending"]:
            raise Failure("Custodian %d got no share of the new generation" % number)
        self.shares[number] = pathlib.Path(fetched["pending"]["share"])

    def gather_shares(self, process: subprocess.Popen[bytes]) -> None:
        self.await_output(process, r"voters: (\d+) of \1 hold")
        self.await_output(process, r"waiting for  Custodian %d$" % NEW_LIST[-1])
        try:
            self.fetch(LEAVER)
            raise Failure("Custodian %d has left, but got a share" % LEAVER)
        except Refused as refused:
            note("Custodian %d has left, and is refused: %s" % (LEAVER, refused))
        for count, number in enumerate(NEW_LIST[-NEEDED:], 1):
            if "cast send" in self.log.read_text():
                raise Failure("the transaction was printed before enough shares were fetched")
            self.fetch(number)
            self.await_output(process, r"custodians: %d fetched" % count)

    def run(self) -> None:
        owner = Client(self.net, owner_key(self.net.dir))
        command = [word for word in owner.base if word != "--json"] + ["rotate", "--yes"]
        with open(self.log, "wb") as log, subprocess.Popen(
                command, env=owner.environment, stdin=subprocess.DEVNULL, stdout=log,
                stderr=log) as process:
            try:
                self.gather_shares(process)
                line = self.await_output(process, r"^ +cast send .* --ledger$")
                note("the owner runs: " + line.strip()[:80] + " ...")
                words = [self.net.state["rpc_url"] if word == "$RPC_URL" else word
                         for word in shlex.split(line)[1:-1]]
                cast(*words, "--private-key", ADMIN_KEY, "--async")
                note(self.await_output(process, r"^Every responding node uses generation 1\.$"))
                if process.wait(STEP_S) != 0:
                    raise Failure("novakmsctl rotate failed:\n" + self.log.read_text())
            finally:
                process.kill()
        self.key = Client(self.net).call("derive", NEW_PATH, "--generation", "1")["key"]

    def check_key(self) -> None:
        for node in self.net.nodes:
            found = Client(self.net).call("derive", NEW_PATH, "--generation", "1", server=node["url"])
            if found["key"] != self.key:
                raise Failure("%s derives another key from generation 1 than before" % node["name"])
        note("the key of generation 1 is the same too")

    def open_shares(self, files: dict[int, pathlib.Path]) -> dict[int, bytes]:
        """Decrypts shares with the age program, and returns them by their numbers."""
        opened = {}
        for custodian, file in files.items():
            plain = self.net.dir / "share.bin"
            run("age", "-d", "-i", str(key_file(self.net.dir, custodian)), "-o", str(plain), str(file))
            opened[int(file.stem.split("-")[1])] = plain.read_bytes()
            plain.unlink()
        return opened

    def check_leak(self, old_files: dict[int, pathlib.Path], backup: pathlib.Path,
                   ciphertexts: list[str]) -> None:
        """The ciphertexts are of the key "cards". The first has generation 0, and the last 1."""
        net = self.net
        words = [bytes.fromhex(word) for word in net.chain.call(
            net.state["kms_generations"], "entries(uint256)", 0)[2:]]
        chain = [devnet_attacker.Entry(1, *words)]
        old, new = (base64.b64decode(pathlib.Path(ciphertexts[at]).read_bytes()) for at in (0, -1))
        file = backup.read_bytes()
        targets: dict[str, Callable[[bytes], bool]] = {
            "an old ciphertext": lambda s: devnet_attacker.opens_ciphertext(
                s, SAMPLE_APP_ID, b"cards", old),
            "the newest backup": lambda s: devnet_attacker.opens_backup(s, file),
            "a new ciphertext": lambda s: devnet_attacker.opens_ciphertext(
                s, SAMPLE_APP_ID, b"cards", new),
            "a new derived key": lambda s: devnet_attacker.derives(
                s, SAMPLE_APP_ID, NEW_PATH.encode(), bytes.fromhex(self.key))}
        for name, files, wanted in (("old", old_files, list(targets)[:1]),
                                    ("new", self.shares, list(targets))):
            secrets = devnet_attacker.guesses([self.open_shares(files)], chain)
            if chain[0].parent_hash not in map(devnet_attacker.keccak256, secrets):
                raise Failure("the %s shares do not yield the old master secret" % name)
            opened = [target for target, opens in targets.items() if any(map(opens, secrets))]
            note("the %s shares and the chain yield %d candidates, which open: %s"
                 % (name, len(secrets), ", ".join(opened) or "nothing"))
            if opened != wanted:
                raise Failure("the %s shares must open exactly: %s" % (name, ", ".join(wanted)))


def check_incomplete(net: Devnet) -> None:
    """All nodes have generation 0 from the old shares, and none may serve."""
    def all_wait() -> bool:
        state = Client(net, is_anonymous=True).call("rotate", "--status")
        responding = [node["generation"] for node in state["nodes"] if node["error"] is None]
        return bool(state["state"] == "missing" and responding == [0] * len(net.nodes))

    until("the nodes did not report the missing generation", all_wait, STEP_S)
    for node in net.nodes:
        reason = until("%s did not wait for generation 1" % node["name"],
                       lambda: re.search("^.*generation 1.*$", net.unready(node) or ""), STEP_S)
        try:
            Client(net).call("derive", NEW_PATH, "--timeout", "1s", server=node["url"])
            raise Failure("%s serves without generation 1" % node["name"])
        except Refused:
            note("%s does not serve: %s" % (node["name"], reason and reason.group(0)))
