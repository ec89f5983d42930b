# SPDX-License-Identifier: Apache-2.0
"""tools/devnet disaster: every node of a cluster under load is killed at once. Custodians bring the
master secret back to new instances, and the last backup the data: every key that was derived before must
be derived again, and every record of the backup must be there. A named wallet must keep its address,
and old ciphertexts must decrypt, also with --no-backup. With --rotate, a custodian leaves and the master
secret is rotated before the disaster (devnet_rotation.py)."""
from __future__ import annotations

import argparse
import base64
import contextlib
import functools
import itertools
import json
import pathlib
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any

import devnet_rotation
from devnet_base import Failure, say, until
from devnet_chain import ADMIN
from devnet_custody import (COUNT, GIVERS, NEEDED, key_file, make_custodians, other_host, owner_key,
                            share_file)
from devnet_demo import STEP_S, Client, Refused, note, value_of
from devnet_lib import Devnet

CALLS = 10          # Derivations, and as many writes, before the disaster.
KEY_RECORDS = 2     # Of the named keys, which a backup counts too.
BATCH_COUNT = 256   # The most items of a batch.
SERVED_S = 60       # Keys must be served so soon after the third share.


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--nodes", type=int, choices=range(2, 10), default=3, metavar="N",
                        help="2 to 9 (3)")
    kinds = parser.add_mutually_exclusive_group()
    kinds.add_argument("--no-backup", action="store_true", help="resume without a backup")
    kinds.add_argument("--rotate", action="store_true",
                       help="first replace a custodian and rotate the master secret, under load")
    parser.add_argument("--pause", type=float, default=0, metavar="SECONDS",
                        help="between the calls of each application (0)")
    parser.add_argument("--keep", action="store_true", help="keep the directory with the logs")


class Steps:
    """Says what is done, and at the end what took how long."""

    def __init__(self) -> None:
        self.taken: list[tuple[str, float]] = []

    @contextlib.contextmanager
    def step(self, text: str) -> Iterator[None]:
        say(text)
        began = time.monotonic()
        yield
        self.taken.append((text, time.monotonic() - began))
        note("done in %.1f s" % self.taken[-1][1])

    def show(self) -> None:
        print()
        for text, seconds in self.taken:
            print("  %6.1f s  %s" % (seconds, text))
        print(flush=True)


class Custodian:
    """A person with a key of age, and a directory for the share."""

    def __init__(self, net: Devnet, number: int, share: pathlib.Path | None = None) -> None:
        self.net, self.name = net, "Custodian %d" % number
        self.key, self.share = key_file(net.dir, number), share or share_file(net.dir, number)

    def fetch(self) -> None:
        Client(self.net, self.key).call("recovery", "fetch", "--out", str(self.share.parent))

    def give(self) -> Any:
        """The chain's own server and somebody's light client must agree."""
        return Client(self.net, self.key).call(
            "recovery", "give", str(self.share), "--yes", "--chain-rpc", self.net.state["rpc_url"],
            "--chain-rpc", other_host(self.net.nodes[-1]["helios_url"]))


class Load:
    """Derives keys and writes values, each in a thread, until it is stopped. Calls fail once the nodes
    are killed, so it only records failures."""

    def __init__(self, net: Devnet, pause_s: float) -> None:
        self.pause_s = pause_s
        self.server: str | None = None  # None: any member.
        self.keys: dict[str, str] = {}
        self.written: list[str] = []
        self.refusals: list[str] = []
        self.done = threading.Event()
        self.threads = [threading.Thread(target=self.work, args=(work, Client(net)))
                        for work in (self.derive, self.write)]
        for thread in self.threads:
            thread.start()

    def work(self, step: Callable[[Client, str], None], client: Client) -> None:
        for number in itertools.count(1):
            if self.done.wait(self.pause_s):
                return
            try:
                step(client, "drill/%05d" % number)
            except Refused as refused:
                self.refusals.append(str(refused))

    def derive(self, client: Client, name: str) -> None:
        self.keys[name] = client.call("derive", name, server=self.server)["key"]

    def write(self, client: Client, name: str) -> None:
        client.call("put", name, value_of(name).decode(), "--durability", "quorum",
                    server=self.server)
        self.written.append(name)

    def await_some(self, count: int = CALLS) -> None:
        """Waits for that many more successful calls of each kind."""
        keys, written = len(self.keys) + count, len(self.written) + count
        try:
            until("", lambda: len(self.keys) >= keys and len(self.written) >= written, STEP_S)
        except Failure:
            raise Failure("too few calls succeeded in %d s: %s"
                          % (STEP_S, "".join(self.refusals[-1:]) or "no answer")) from None

    def use_servers(self, servers: str | None) -> None:
        """Returns when no call to another server is in flight."""
        self.server = servers
        self.await_some(1)

    def stop(self) -> None:
        self.done.set()
        for thread in self.threads:
            thread.join()


def start_cluster(net: Devnet, options: argparse.Namespace, custodians: pathlib.Path) -> None:
    settings = [("KMS_NODE_TICK_SECONDS", "1"), ("RECOVERY_CUSTODIANS", str(custodians)),
                *(options.set or ())]
    net.up(argparse.Namespace(
        nodes=options.nodes, start=True, wires=True, together=True, set=settings, direct=False,
        build=options.build, call_ms=options.call_ms, register_after=options.register_after,
        generations=options.rotate))
    net.await_ready(STEP_S)


def kill_everything(net: Devnet) -> None:
    """The enclaves end with their nodes."""
    killers = [threading.Thread(target=net.way.kill, args=(node,)) for node in net.nodes]
    for killer in killers:
        killer.start()
    for killer in killers:
        killer.join()


def await_waiting(net: Devnet) -> None:
    """All nodes must have found out that nobody has the secret, and agree to whom shares are given."""
    wanted = "waiting for %d of %d custodians, none has given" % (NEEDED, COUNT)
    reasons: list[str | None] = []

    def all_wait() -> bool:
        reasons[:] = [net.unready(node) for node in net.nodes]
        collectors = {page and page["recovery"]["collector"] for page in map(net.page, net.nodes)}
        return all(reason == wanted for reason in reasons) and len(collectors) == 1

    try:
        until("", all_wait, STEP_S)
    except Failure:
        raise Failure("the nodes do not wait for custodians: %s" % reasons) from None


def give_shares(custodians: list[Custodian]) -> None:
    for count, custodian in enumerate(custodians, 1):
        answer = custodian.give()
        if (answer["given"], answer["needed"], answer["is_recovered"]) != (count, NEEDED,
                                                                           count == NEEDED):
            raise Failure("after %s's share: %s" % (custodian.name, answer))
        note("%s submits a share: %s" % (custodian.name, "the master secret is back"
                                         if answer["is_recovered"] else "%d of %d" % (count, NEEDED)))


def await_done(what: str, limit_s: float, call: Callable[[], Any]) -> None:
    """Makes a call until it succeeds."""
    last = ""

    def is_done() -> bool:
        nonlocal last
        try:
            call()
        except Failure as error:
            last = str(error)
            return False
        return True

    try:
        until("", is_done, limit_s)
    except Failure:
        raise Failure("%s within %d s: %s" % (what, limit_s, last)) from None


class Backup:
    """KMSRegistry's owner takes it, while applications go on writing, and restores it."""

    def __init__(self, net: Devnet, written: list[str]) -> None:
        self.file = net.dir / "kms.backup"
        self.owner = Client(net, owner_key(net.dir))
        self.written_before = set(written)
        self.records: int = self.owner.call("backup", str(self.file))["records"]
        note("it has %d records" % self.records)

    def restore(self) -> None:
        self.owner.call("restore", str(self.file), "--yes")
        for line in self.owner.stderr.splitlines():
            note(line)


class NamedKeys:
    """A wallet, and an encryption key with a ciphertext of each of its versions."""

    PLAINTEXT = b"4111 1111 1111 1111"

    def __init__(self, net: Devnet) -> None:
        self.net, self.client = net, Client(net)
        self.create()
        self.wallet = self.client.call("public-key", "wallet")
        self.files: list[str] = []
        self.encrypt()
        self.add_version()
        note("the wallet's address is %s" % self.wallet["address"])

    def encrypt(self) -> None:
        plain = self.net.dir / "card.txt"
        plain.write_bytes(self.PLAINTEXT)
        self.files.append(str(self.net.dir / ("card-%d.enc" % (len(self.files) + 1))))
        self.client.call("encrypt", "cards", "--file", str(plain), "--out", self.files[-1])

    def add_version(self) -> None:
        self.client.call("key", "rotate", "cards", "--from-version", str(len(self.files)))
        self.encrypt()

    def create(self, *wallet_options: str) -> None:
        """As an application does at every start. It waits for conditional writes to be available."""
        for words in (("wallet", "--type", "secp256k1", *wallet_options),
                      ("cards", "--type", "xaes-256-gcm")):
            await_done("no key was created", STEP_S,
                       functools.partial(self.client.call, "key", "create", *words))

    def check(self, has_records: bool) -> None:
        await_done("no keys were listed", STEP_S, lambda: self.client.call("key", "list"))
        newest = {key["name"]: key["newest_version"] for key in self.client.call("key", "list")["keys"]}
        if newest != ({"cards": len(self.files), "wallet": 1} if has_records else {}):
            raise Failure("the named keys have these versions: %s" % newest)
        self.create("--expected-public-key", self.wallet["public_key"])
        for node in self.net.nodes:
            if self.client.call("public-key", "wallet", server=node["url"]) != self.wallet:
                raise Failure("%s has another wallet or statement than before" % node["name"])
            for file in self.files:
                opened = self.client.call("decrypt", "cards", "--file", file, server=node["url"])
                if base64.b64decode(opened["plaintext"]) != self.PLAINTEXT:
                    raise Failure("%s decrypts %s to another text" % (node["name"], file))
        say("on all %d nodes the wallet has the same address, and old ciphertexts decrypt"
            % len(self.net.nodes))


def resume(net: Devnet) -> None:
    """The chain's server holds the owner's key, and signs the text as a wallet would."""
    client = Client(net, is_anonymous=True)
    text = client.call("recovery", "resume")["text"]
    signature = net.chain.rpc("personal_sign", "0x" + text.encode().hex(), ADMIN)
    client.call("recovery", "resume", "--signature", signature)


def bring_data_back(net: Devnet, backup: Backup | None) -> None:
    """Until then nobody may hear that a key holds nothing."""
    client = Client(net)
    try:
        client.call("get", "drill/00001")
        raise Failure("data is served that nobody has")
    except Refused as refused:
        note("data is not served: %s" % refused)
    if backup is None:
        resume(net)
    else:
        backup.restore()
    for node in net.nodes:  # The others have it from the one that it was given to.
        await_done("%s served no data" % node["name"], STEP_S,
                   functools.partial(client.call, "list", server=node["url"]))


def check_quorum(net: Devnet) -> None:
    """The registry still lists the dead ones; they do not count."""
    await_done("no write was acknowledged with QUORUM", STEP_S, lambda: Client(net).call(
        "put", "new", "x", "--durability", "quorum", "--timeout", "1s"))


def check_everywhere(net: Devnet, verb: str, field: str, wanted: dict[str, str]) -> None:
    """Each node must give all of these answers."""
    names, file = list(wanted), net.dir / "batch.json"
    for at in range(0, len(names), BATCH_COUNT):
        some = names[at:at + BATCH_COUNT]
        file.write_text(json.dumps([{"path" if verb == "derive" else "key": name} for name in some]))
        for node in net.nodes:
            items = Client(net).call("batch", verb, str(file), server=node["url"])["items"]
            for name, item in zip(some, items, strict=True):
                if item[field] != wanted[name]:
                    raise Failure("%s has another %s for %s than before" % (node["name"], field, name))


def check_data(net: Devnet, backup: Backup, written: list[str]) -> None:
    """What was written after the backup is lost, and nothing else."""
    entries = Client(net).call("list")["entries"]
    held = {entry["key"] for entry in entries}
    if len(held) != backup.records - KEY_RECORDS or not backup.written_before <= held:
        raise Failure("%d of the backup's %d records are there" % (len(held), backup.records))
    check_everywhere(net, "get", "value", {
        name: base64.b64encode(value_of(name)).decode() for name in held})
    say("all %d nodes hold every one of the backup's %d values"
        % (len(net.nodes), len(held)))
    note("%d that were written after it are lost" % len(set(written) - held))


def check_keys(net: Devnet, keys: dict[str, str]) -> None:
    check_everywhere(net, "derive", "key", keys)
    say("all %d nodes derive the same %d keys as before" % (len(net.nodes), len(keys)))


def rotate(net: Devnet, steps: Steps, load: Load) -> devnet_rotation.Rotation:
    """No call may fail from the upgrade to the switch."""
    rotation = devnet_rotation.Rotation(net)
    refused, served = len(load.refusals), len(load.keys) + len(load.written)
    with steps.step("a custodian leaves, and all nodes are upgraded to a new list"):
        devnet_rotation.upgrade(net, load.use_servers)
    with steps.step("the old version is revoked"):
        devnet_rotation.revoke_old_version(net)
    with steps.step("the owner rotates the master secret"):
        rotation.run()
        load.await_some(2)
    if load.refusals[refused:]:
        raise Failure("calls failed during the upgrade or the rotation: %s" % load.refusals[refused:])
    note("none of %d calls failed" % (len(load.keys) + len(load.written) - served))
    return rotation


def play(net: Devnet, options: argparse.Namespace) -> None:
    steps = Steps()
    with steps.step("%d custodians make their keys" % COUNT):
        listed = make_custodians(net.dir)
        custodians = [Custodian(net, number) for number in range(1, COUNT + 1)]
    with steps.step("a cluster of %d starts" % options.nodes):
        start_cluster(net, options, listed)
    with steps.step("an application creates a wallet, and encrypts with a named key"):
        named = NamedKeys(net)
    backup, rotation = None, None
    load = Load(net, options.pause)
    try:
        with steps.step("applications derive keys and write, while the custodians fetch their shares"):
            for custodian in custodians:
                custodian.fetch()
            load.await_some()
        if options.rotate:
            rotation = rotate(net, steps, load)
            named.add_version()
        if not options.no_backup:
            with steps.step("a backup is taken, while they go on"):
                backup = Backup(net, load.written)
        with steps.step("everything is killed at once"):
            kill_everything(net)
    finally:
        load.stop()
    note("%d keys were derived, and %d values written" % (len(load.keys), len(load.written)))
    if rotation and backup:
        with steps.step("an attacker has all old shares, the chain and the newest backup"):
            rotation.check_leak({number: custodian.share for number, custodian
                                 in enumerate(custodians, 1)}, backup.file, named.files)
    with steps.step("the platform starts new instances, which find nobody who has the master secret"):
        for node in net.nodes:
            net.start(node)
        await_waiting(net)
    with steps.step("%d custodians give their shares" % NEEDED):
        give_shares([custodians[number - 1] for number in GIVERS])
    if rotation:
        with steps.step("those were old shares, so no node serves"):
            devnet_rotation.check_incomplete(net)
        with steps.step("%d custodians give their new shares" % NEEDED):
            give_shares([Custodian(net, number, share) for number, share in rotation.shares.items()])
    with steps.step("keys are served again"):
        await_done("no keys were served", SERVED_S, lambda: Client(net).call("derive", "drill"))
    with steps.step("all nodes serve"):
        net.await_ready(STEP_S)
    with steps.step("the backup is restored" if backup else "the owner resumes without a backup"):
        bring_data_back(net, backup)
    with steps.step("every key and every record is compared"):
        check_keys(net, load.keys)
        if rotation:
            rotation.check_key()
        if backup:
            check_data(net, backup, load.written)
    with steps.step("writes with QUORUM succeed, though nobody has stopped the dead instances on chain"):
        check_quorum(net)
    with steps.step("the application creates its named keys, as at every start"):
        named.check(has_records=backup is not None)
    steps.show()
