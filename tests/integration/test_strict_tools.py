# SPDX-License-Identifier: Apache-2.0
"""novakmsctl with a strict cluster. The tests are one story: a rotation, a second child of generation 0,
a wrong first child, and a total loss."""
import json
import pathlib
import re
from collections.abc import Iterator
from typing import Any

import pytest

from devnet_chain import KMS_APP_ID, SAMPLE_APP_ID
from harness import eventually, held_address
from key_files import ETHEREUM, FILES
from scenario import Done
from strict_site import Site, strict_site
from users import User

RULE = "--strict-rule"
CODE, OTHER = "0x" + "11" * 32, "0x" + "22" * 32


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Site]:
    with strict_site(tmp_path_factory.mktemp("site")) as made:
        yield made


def rules(user: User) -> dict[str, Any]:
    entries = json.loads(user.run("anchor", "--json").stdout)["entries"]
    return {entry["measurement"]: entry.get("strict") for entry in entries}


def newest(site: Site) -> bytes:
    return bytes(site.state(1).held[0].entry.hash)


def advice(done: Done) -> str:
    said = done.stdout + done.stderr
    assert not re.search("skip|branch|fork", said), said
    return str(said)


def set_beside_a_silent_node(site: Site, code: int) -> Done:
    with held_address() as silent:
        return site.users[0].run("secret", "set", "NAME", "1", "--app-id", SAMPLE_APP_ID, "--server",
                                 f"{site.cluster.node(1)['url']},{silent}", "--identity",
                                 site.net.dir / "owner.key", code=code)


def test_an_anchor_stays_strict_until_its_owner_says_off(site: Site, tmp_path: pathlib.Path) -> None:
    user = User(site.world, tmp_path)
    user.anchor("add", CODE, RULE, f"{OTHER},3,{CODE}")
    user.anchor("add", CODE)
    assert rules(user) == {CODE: f"{OTHER},3,{CODE}"}
    user.anchor("remove", CODE)
    assert RULE + " off" in user.run("anchor", "add", OTHER, code=1).stderr
    assert "lacks the code" in user.fetch("--measurement", site.world.measurement(1), code=2).stderr
    for words in (OTHER, RULE, "on"), (f"{CODE},{OTHER}", RULE, "off"):
        user.run("anchor", "add", *words, code=2)
    user.anchor("add", OTHER, RULE, "off")
    user.anchor("add", site.world.measurement(1))
    assert "lacks its rule" in user.run("custodian", "sync", *user.key, "--out", "shares", code=1).stdout
    user.run("anchor", "add", CODE, code=1)
    assert set(rules(user).values()) == {None}  # The node's rule has not entered it.


def test_going_back_needs_the_option(site: Site, tmp_path: pathlib.Path) -> None:
    for user in User(site.world, tmp_path, 3), site.users[0]:  # The first has no anchor.
        assert "nothing was approved" in user.approve(CODE, code=2).stderr
    assert site.world.approvals(1) == {}
    assert "switches" in user.approve(CODE, RULE, "off").stderr
    user.approve(CODE, "--withdraw")
    user.run("anchor", "add", OTHER, code=1)


def test_older_shares_are_obsolete_only_after_finality(site: Site) -> None:
    site.rotate(1)
    User(site.world, site.directory / "home-3", 3).fetch()
    eventually("a share is obsolete", lambda: json.loads(
        site.users[0].fetch("--json").stdout)["obsolete"], every_s=1)
    count = {"to": site.net.state["kms_generations"], "data": "0x06661abd"}
    assert int(site.net.chain.rpc("eth_call", count, "finalized"), 16) == 1


def test_a_second_child_disturbs_nobody(site: Site) -> None:
    user = site.users[0]
    site.append_wrong(2, site.world.hash)
    site.until(1, "it has read the entry", lambda state: state.entry_count == 2)
    advice(user.run("recovery", "check", *user.key, "shares"))
    advice(set_beside_a_silent_node(site, code=0))
    user.run("app", "init", "--new", "--cluster", site.net.state["cluster_file"],
             "--app-id", SAMPLE_APP_ID)
    assert site.cluster.page(1)["node"]["statement_signers"]["1"].lower() in (
        user.home / "novakms.app").read_text().lower()


def test_the_custodians_rule_decides_and_not_the_nodes(site: Site, tmp_path: pathlib.Path) -> None:
    """Under this rule, entry 2 is the first child."""
    user = User(site.world, tmp_path)
    user.anchor("add", site.world.measurement(1), RULE, "none,1")
    assert "off the line" in user.fetch(code=1).stderr and not user.shares.exists()
    assert "would lose generation 1" in user.approve(CODE, RULE, "none,1", code=4).stderr
    assert site.world.approvals(1) == {} and CODE not in user.anchor()


def test_a_wrong_entry_is_left_to_the_custodians(site: Site) -> None:
    user = site.users[0]
    site.append_wrong(3, newest(site))
    site.until(1, "it misses the entry", lambda state: state.missing)
    assert "--void-through 3" in advice(user.run("rotate", "--status"))
    for done in (site.owner(1, "rotate", "--yes", code=1), user.run("doctor", code=1),
                 site.owner(1, "rotate", "--skip", "3", "--yes", code=1),
                 user.give(generation=1, code=4),
                 user.run("custodian", "sync", *user.key, "--out", "shares", code=1)):
        assert "wrong-entry.md" in advice(done) and "generations.md" not in advice(done)
    advice(user.run("recovery", "status"))
    assert "nothing was sent" in advice(set_beside_a_silent_node(site, code=1))
    assert "--void-through" in user.run("approve", "--final-generation", newest(site).hex(), "--yes",
                                        *user.key, code=2).stderr
    assert "is retired" in site.declare(user, site.world.hash, 3, code=4).stderr
    for user in site.users:
        site.declare(user, newest(site), 3)
    assert "declared final" in advice(user.run("rotate", "--status"))
    assert "do not use" in site.users[0].run("app", "key", "import", ".import/k", "--address", ETHEREUM,
                                             "--file", FILES / "hex", code=4).stderr
    assert "would wait for entry 3" in user.approve(CODE, RULE, "none,0", code=4).stderr
    said = " ".join(advice(user.run("doctor", code=1)).split())
    assert "entry-voided" in said and "`reviewed 3`" in said
    user.run("recovery", "check", *user.key, "shares")


def test_upgrade_stops_a_build_that_would_lose_a_generation(site: Site) -> None:
    """It has reviewed the wrong entry, but lacks the pin."""
    listed = site.directory / "unpinned.txt"
    listed.write_text(site.world.custodians.file.read_text() + "reviewed 3\n")
    site.insist(1, "backup", site.directory / "kms.backup")
    site.net.enroll_version(KMS_APP_ID)
    node = site.add(version=2, settings={"RECOVERY_CUSTODIANS": str(listed)})
    site.await_reason(node, "approv")
    operator = User(site.world, site.directory / "operator")
    step = json.loads(operator.run("upgrade", "2", "--json", code=None).stdout)["step"]
    assert step["id"] == "wrong-rule" and "would lose generation 1" in step["detail"], step
    assert not step["commands"]
    site.lose(node)


def test_a_share_goes_only_where_the_rule_allows(site: Site) -> None:
    site.lose(1)
    node = site.add(version=1)
    site.await_reason(node, "custodians")
    assert "off the line" in site.users[0].give(RULE, "none,1", generation=1, code=4).stderr
    for user in site.users:
        said = advice(user.run("recovery", "give", "shares", "--yes", *user.key, *user.witnesses))
    assert "the custodians void it" in said
    site.await_generation(node, 1)
