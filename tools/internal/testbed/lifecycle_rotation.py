# SPDX-License-Identifier: Apache-2.0
"""Rotating the master secret under load, as in docs/operators/rotation.md, and what old shares open."""
from __future__ import annotations

import pathlib
import re
import shlex
import subprocess
from collections.abc import Callable

import devnet_attacker as attacker
import lifecycle_app as app
import lifecycle_backup as backup
import lifecycle_custodians as custodians
from devnet_base import run, until
from devnet_chain import ADMIN_KEY, SAMPLE_APP_ID, cast
from devnet_custody import key_file
from devnet_demo import note
from lifecycle_load import Load
from lifecycle_model import Key, Violation
from lifecycle_site import DEADLINE_S, DONE, Site, eventually

NEW_PATH = "path/new"


def await_state(site: Site, state: str, generation: int) -> None:
    """Waits until `rotate --status` reports the state, with every node at this generation."""
    def check() -> None:
        said = site.ctl("rotate", "--status")
        found = [node["generation"] for node in said["nodes"] if node["error"] is None]
        site.model.require("service", said["state"] == state and found == [generation] * len(site.nodes),
                           f"the rotation is not {state} at generation {generation}: {said.out}")
    eventually(check)


def prepare(site: Site) -> None:
    """Starts a rotation, and leaves it unfinished."""
    await_state(site, "idle", site.model.generation)
    site.ctl("rotate", "--yes", who=site.owner)
    custodians.fetch(site, site.version.custodians[0])


def follow(site: Site, process: subprocess.Popen[str], log: pathlib.Path) -> None:
    """Does what the owner's running `novakmsctl rotate` asks for."""
    def await_output(pattern: str) -> str:
        def find() -> list[str]:
            has_exited = process.poll() is not None
            found = [match.group(0) for match in re.finditer(pattern, log.read_text(), re.M)]
            if has_exited and not found:
                raise Violation("service", "novakmsctl rotate has exited:\n" + log.read_text())
            return found
        return until(f"novakmsctl rotate did not print {pattern!r}", find, DEADLINE_S)[0]

    model, version = site.model, site.version
    await_output(r"voters: (\d+) of \1 hold")
    await_output(rf"waiting for  Custodian {version.custodians[-1]}$")
    custodians.check_leavers(site)
    for count, number in enumerate(site.rng.sample(version.custodians, version.threshold), 1):
        model.require("exit", "cast send" not in log.read_text(),
                      "the transaction was printed before enough shares were fetched")
        model.require("exit", custodians.fetch(site, number)["pending"],
                      f"Custodian {number} got no share of the new generation")
        await_output(rf"custodians: {count} fetched")
    line = await_output(r"^ +cast send .* --ledger$")
    note("the owner runs: " + line.strip()[:80] + " ...")
    words = [site.net.state["rpc_url"] if word == "$RPC_URL" else word
             for word in shlex.split(line)[1:-1]]
    site.net.chain.confirm([cast(*words, "--private-key", ADMIN_KEY, "--async")])
    model.rotate()
    note(await_output(rf"^Every responding node uses generation {model.generation}\.$"))
    model.require("exit", process.wait(DEADLINE_S) == DONE, "rotate failed:\n" + log.read_text())


def rotate(site: Site) -> None:
    model, log = site.model, site.net.dir / "rotate.log"
    app.create(site, f"cards-{model.generation}")
    await_state(site, "idle", model.generation)
    with Load(site) as load, open(log, "wb") as out, subprocess.Popen(
            **site.command(("rotate", "--yes"), site.owner), stdin=subprocess.DEVNULL, stdout=out,
            stderr=out) as process:
        try:
            follow(site, process, log)
        finally:
            process.kill()
        load.move_to(site.nodes)
    backup.take(site)
    custodians.fetch_all(site)
    app.create(site, f"cards-{model.generation}")
    model.see_derived(NEW_PATH, model.generation,
                      app.as_app(site, "derive", NEW_PATH, "--generation", model.generation)["key"])
    check_leak(site)


def open_shares(site: Site, files: dict[int, pathlib.Path]) -> dict[int, bytes]:
    """Decrypts shares with the age program, and returns them by their numbers."""
    opened, plain = {}, site.net.dir / "share.bin"
    for custodian, file in files.items():
        run("age", "-d", "-i", str(key_file(site.net.dir, custodian)), "-o", str(plain), str(file))
        opened[int(file.stem.split("-")[1])] = plain.read_bytes()
        plain.unlink()
    return opened


def check_leak(site: Site) -> None:
    """The new shares must open everything, which shows that the attempts with the old ones are sound."""
    model, net, new = site.model, site.net, site.model.generation
    old = model.retired[-1]
    words = net.chain.call(net.state["kms_generations"], "entries(uint256)", new - 1)[2:]
    entry = attacker.Entry(new, *map(bytes.fromhex, words))
    file = (net.dir / model.backups[-1].file).read_bytes()

    def ciphertext(generation: int) -> Callable[[bytes], bool]:
        key = Key(f"cards-{generation}", 1, generation)
        return lambda s: attacker.opens_ciphertext(s, SAMPLE_APP_ID, key.name.encode(), model.made[key])

    targets: dict[str, Callable[[bytes], bool]] = {
        "an old ciphertext": ciphertext(old),
        "the newest backup": lambda s: attacker.opens_backup(s, file),
        "a new ciphertext": ciphertext(new),
        "a new derived key": lambda s: attacker.derives(
            s, SAMPLE_APP_ID, NEW_PATH.encode(), bytes.fromhex(model.derived[NEW_PATH, new]))}
    for name, generation, wanted in ("old", old, list(targets)[:1]), ("new", new, list(targets)):
        secrets = attacker.guesses([open_shares(site, files) for files in (
            site.first_shares, site.shares[generation])], [entry])
        model.require("leak", entry.parent_hash in map(attacker.keccak256, secrets),
                      f"the {name} shares do not yield the old master secret")
        opened = [target for target, opens in targets.items() if any(map(opens, secrets))]
        note(f"the {name} shares and the chain yield {len(secrets)} candidates, which open: "
             + ", ".join(opened))
        model.require("leak", opened == wanted, f"the {name} shares open {opened}, not {wanted}")
