# SPDX-License-Identifier: Apache-2.0
"""A strict cluster keeps every key despite a late entry, a reorganization or a mistaken build."""
from __future__ import annotations

import pathlib
import time
from collections.abc import Iterator

import pytest

from devnet_attacker import Entry
from devnet_chain import SAMPLE_APP_ID
from harness import program
from scenario import Member, await_state, ctl, page, run, run_bytes, server_options, status
from strict_site import Site, strict_site
from users import User


@pytest.fixture(name="site")
def make_site(tmp_path: pathlib.Path) -> Iterator[Site]:
    with strict_site(tmp_path) as site:
        yield site


def back_up(site: Site, node: int) -> None:
    site.insist(node, "backup", site.directory / "backup", "--measurement", site.world.measurement(1))


def test_an_abandoned_rotation_reaches_the_chain_late(site: Site) -> None:
    abandoned = site.prepare(1)
    site.owner(1, "rotate", "--abandon", "--yes")
    assert site.prepare(1).hash != abandoned.hash
    site.append(abandoned)
    state = site.until(1, "it is pending", lambda state: state.pending.generation.is_on_chain)
    assert [held.entry.hash for held in state.held] == [abandoned.hash] and not state.newest_generation
    site.fetch()
    site.await_generation(1, 1)
    site.make_keys(1, 1)

    # The next one arrives when no node has its secret any more, and no custodian a share.
    forgotten = site.prepare(1)
    site.owner(1, "rotate", "--abandon", "--yes")
    back_up(site, 1)
    site.lose(1)
    site.append(forgotten)
    site.give(site.add(), generation=1)
    site.await_reason(2, "waiting for generation 2")
    for user in site.users:
        site.declare(user, abandoned.hash, 2)
    site.insist(2, "restore", site.directory / "backup", "--yes")
    site.assert_keys(2)


def rotate_and_reorganize(site: Site, entry: Entry) -> None:
    """Node 1 makes keys with the prepared generation, whose entry then leaves the chain."""
    chain = site.net.chain
    site.fetch()
    before = int(chain.rpc("eth_blockNumber"), 16)
    site.append(entry)
    site.await_generation(1, 1)
    site.make_keys(1, 1)
    site.net.stop_blocks()
    head = chain.rpc("eth_getBlockByNumber", "latest", False)
    chain.rpc("anvil_reorg", int(head["number"], 16) - before, [])
    chain.rpc("evm_mine", max(int(head["timestamp"], 16), int(time.time())))
    site.net.start_blocks()
    site.until(1, "the entry is gone", lambda state: state.entry_count == 0)
    site.assert_keys(1)


def test_a_reorganization_removes_a_generation_in_use(site: Site) -> None:
    entry = site.prepare(1)
    rotate_and_reorganize(site, entry)
    joiner = site.add()
    site.until(joiner, "the joiner holds the generation", lambda state: state.held)
    site.append(entry)
    site.await_generation(joiner, 1)
    site.cluster.await_voters()
    site.assert_keys(joiner)
    back_up(site, 1)
    site.lose(1, joiner)
    site.give(site.add(), generation=1)
    site.insist(3, "restore", site.directory / "backup", "--yes")
    site.assert_keys(3)


def test_another_entry_takes_the_place_of_a_generation_in_use(site: Site) -> None:
    back_up(site, 1)
    earlier = (site.directory / "backup").rename(site.directory / "earlier")
    abandoned = site.prepare(1)
    site.owner(1, "rotate", "--abandon", "--yes")
    rotate_and_reorganize(site, site.prepare(1))
    site.append(abandoned)
    site.until(1, "it has read the other entry", lambda state: state.entry_count == 1)
    site.assert_keys(1)
    assert "Keep the nodes running" in site.owner(1, "rotate", "--status").stdout
    for user in site.users:
        share = user.share(1).read_bytes()
        assert "off the line" in user.fetch(code=1).stderr
        user.run("custodian", "sync", *user.key, "--out", user.shares, code=1)
        assert user.share(1).read_bytes() == share

    # A new node would give out other keys under the same number.
    joiner = site.add()
    site.await_reason(joiner, "keep that member running")
    site.assert_keys(1)
    back_up(site, 1)
    signer = status(Member(site.net, 1))["node"]["statement_signers"]["1"]
    site.lose(1, joiner)
    assert_keys_after_exit(site, signer)

    # The runbook's way back: the cluster continues from the previous generation.
    del site.keys[1]
    for user in site.users:
        user.share(1).rename(user.home / "replaced.age")
    site.give(site.add())
    site.await_reason(3, "waiting for generation 1")
    for user in site.users:
        site.declare(user, site.world.hash, 1)
    site.insist(3, "restore", earlier, "--yes")
    site.assert_keys(site.add())


def assert_keys_after_exit(site: Site, signer: str) -> None:
    backup, kit, identity = (site.directory / name for name in ("backup", "kit", "exit-key"))
    run("age-keygen", "-o", identity)
    ctl("exit", "kit", *(word for user in site.users for word in (user.shares, user.key[1])),
        "--app-id", SAMPLE_APP_ID, "--recipient", run("age-keygen", "-y", identity).stdout.strip(),
        "--backup-file", backup, "--backup-hash", ctl("backup", "--hash", backup).stdout.strip(),
        "--out", kit)
    words = (program("novakmsctl"), "exit", "open", kit, "--identity", identity, "--out", "/dev/stdout",
             "--app-id", SAMPLE_APP_ID, "--signer", signer)
    for generation, (key, ciphertext) in site.keys.items():
        derived = run(*words, "derive", "p", "--kdf", "nova-v1", "--generation", generation)
        assert derived.stdout.strip() == key.hex()
        assert run_bytes(*words, "decrypt", f"key-{generation}", stdin=ciphertext).stdout == b"v"


def test_a_build_that_omits_a_generation_in_use_does_not_serve(site: Site) -> None:
    site.make_keys(1, site.rotate(1).generation)
    listed = site.directory / "reviewed.txt"
    listed.write_text(site.world.custodians.file.read_text() + "reviewed 1\n")
    joiner = site.add(settings={"RECOVERY_CUSTODIANS": str(listed)})
    state = site.until(joiner, "it refuses", lambda state: state.strict.refused_generation == 1)
    assert not state.is_complete and not state.held
    site.await_reason(joiner, "which this strict build refuses")
    site.assert_keys(1)


def test_a_declaration_permits_a_backup_during_a_halt(site: Site) -> None:
    site.append_wrong(1, site.world.hash)
    site.net.start_sources(0)
    node = Member(site.net, site.add(settings={"HEAD_STALL_SECONDS": "8"}))
    site.until(2, "it misses the entry", lambda state: state.missing)
    site.assert_keys(2)
    site.net.stop_blocks()
    await_state("it sees the halt", lambda: "chain_halted" in page(node, "/status")[1], node, every_s=1)
    assert "wrong-entry.md" in site.owner(
        2, "backup", site.directory / "refused", "--unproven", code=5).stderr

    root = "0x" + site.world.hash.hex()
    for user in site.users:
        words = "approve", "--yes", *user.key, *server_options(node)
        user.run(*words, "--final-generation", root, "--void-through", 1)
    back_up(site, 2)
    assert "has halted; retry" in User.run(user, *words, "--backup", root, code=5).stderr


def test_a_restore_records_no_lost_majority(site: Site) -> None:
    back_up(site, 1)
    site.lose(1)
    site.give(site.add())
    site.cluster.await_voters(2)
    site.append_wrong(1, b"\1" * 32)  # It blocks nothing. Meanwhile, the audit log sees these voters.
    site.until(2, "it has read the entry", lambda state: state.entry_count == 1)
    site.insist(2, "restore", site.directory / "backup", "--yes")
    site.add()
    site.cluster.await_voters(2, 3)
    log = site.owner(2, "audit", "--json").stdout
    assert "data-lost" in log and "majority-lost" not in log
