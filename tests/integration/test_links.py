# SPDX-License-Identifier: Apache-2.0
"""Checks the relative links and anchors of all Markdown files, and the docs/ paths in all files."""
import os
import re
import subprocess
from collections import Counter
from pathlib import Path

import pytest

from harness import ROOT

FENCED = re.compile(r"^ *```.*?^ *```", re.M | re.S)
RELEASED = "docs/released-pages.txt"
MAIN_PATH = re.compile(r"README\.md|docs/(concepts|verify|operators/.*|reference/security)\.md")
CHAPTERS = "docs/platform/", "docs/older/"


def anchors(text: str) -> set[str]:
    """The anchors that GitHub generates for a page's headings."""
    counts: Counter[str] = Counter()
    for heading in re.findall(r"^#+ +(.*)", FENCED.sub("", text), re.M):
        words = re.sub(r"\]\([^)]*\)", "", heading).strip().lower()
        counts[re.sub(r"[^\w\- ]", "", words).replace(" ", "-")] += 1
    return {name + (f"-{i}" if i else "") for name, count in counts.items() for i in range(count)}


def references(name: str, text: str) -> list[str]:
    """The paths that a file refers to, from the root: relative links, and every docs/ path."""
    found = [path.rstrip(".") for path in re.findall(r"(?<![\w/.-])docs/[\w/.-]*(?:#[\w-]+)?", text)]
    if name.endswith(".md"):
        prose = re.sub(r"`[^`\n]*`", "", FENCED.sub("", text))
        for link in re.findall(r"\]\(([^)\s]+)", prose) + re.findall(r"^\[[^]]+\]: +(\S+)", prose, re.M):
            if not re.match(r"[a-z]+:", link):
                found.append(name + link if link[0] == "#" else f"{Path(name).parent}/{link}")
    return found


def linked_pages(name: str, text: str) -> set[str]:
    return {os.path.normpath(reference.partition("#")[0]) for reference in references(name, text)}


def moved(files: dict[str, str]) -> set[str]:
    """The pages that only forward the readers of a released program's message."""
    return {name for name, text in files.items() if text.startswith("# Moved: ")}


def broken_references(files: dict[str, str]) -> list[str]:
    targets = {*files, *(str(parent) for name in files for parent in Path(name).parents)}
    broken = []
    for name, text in files.items():
        for reference in dict.fromkeys(references(name, text)):
            path, _, anchor = reference.partition("#")
            path = os.path.normpath(path)
            if path not in targets or (anchor and anchor not in anchors(files.get(path, ""))):
                broken.append(f"{name}: {reference}")
    return broken


@pytest.fixture(scope="module")
def tracked() -> dict[str, str]:
    """The text of every tracked file. Binary files, and this one with its examples, count as empty."""
    names = subprocess.run(["git", "-C", ROOT, "ls-files", "-z"], capture_output=True, text=True,
                           check=True).stdout.split("\0")
    contents = {name: (ROOT / name).read_bytes() for name in names if (ROOT / name).is_file()}
    contents["tests/integration/test_links.py"] = b""
    return {name: "" if b"\0" in data else data.decode(errors="replace")
            for name, data in contents.items()}


def test_every_link_and_path_exists(tracked: dict[str, str]) -> None:
    broken = broken_references(tracked)
    assert not broken, "\n".join(broken)


def test_broken_links_are_found() -> None:
    page = ("# A `b_c`, d\n## E\n## E\n```\n# Comment\n[x](fenced.md)\n```\n"
            "[x](#a-b_c-d) [x](#e-1) [x](../src/a.c) [x](../src) [x](https://a.test/b) `[x](code.md)`\n"
            "[x](#comment) [two\nlines](b.md) [x](a.md#e-2)\n")
    source = "/* docs/a.md. See docs/a.md#e, docs/a.md#f, docs/old.md and https://a.test/docs/b. */"
    assert broken_references({"docs/a.md": page, "src/a.c": source}) == [
        "docs/a.md: docs/a.md#comment", "docs/a.md: docs/b.md", "docs/a.md: docs/a.md#e-2",
        "src/a.c: docs/a.md#f", "src/a.c: docs/old.md"]


def test_the_indexes_list_every_page(tracked: dict[str, str]) -> None:
    """Runbooks have an index of their own."""
    indexes = "README.md", "docs/README.md", "docs/operators/runbooks/README.md"
    listed = {os.path.normpath(path) for name in indexes for path in references(name, tracked[name])}
    assert {name for name in tracked if re.fullmatch(r"docs/.*\.md", name)} - listed == moved(tracked)


def test_only_released_programs_lead_to_a_forwarding_page(tracked: dict[str, str]) -> None:
    """The first test of this file checks that each of their pages and anchors exists."""
    forwarding = moved(tracked)
    assert forwarding <= linked_pages(RELEASED, tracked[RELEASED])
    assert all(linked_pages(name, tracked[name]) for name in forwarding)
    assert [(name, page) for name, text in tracked.items() if name.endswith(".md")
            for page in linked_pages(name, text) & forwarding] == []


def test_the_main_path_needs_neither_chapter(tracked: dict[str, str]) -> None:
    """Only a block quote, which sends other readers away, may link to the chapters."""
    pages = set(filter(MAIN_PATH.fullmatch, tracked)) - moved(tracked)
    assert [(name, page) for name in sorted(pages)
            for page in linked_pages(name, re.sub(r"(?m)^ *>.*", "", tracked[name]))
            if page.startswith(CHAPTERS)] == []


# What the security model says that a party cannot do, and the tests that attempt it.
PROTECTIONS = {
    "take an existing secret": [
        "test_approval.py::test_the_registry_alone_gets_no_secret_no_data_and_no_vote"],
    "take a share": [
        "test_false_node.py::test_the_false_node_gets_no_share_when_it_is_the_only_collector",
        "test_anchor.py::test_a_false_node_cannot_change_or_strip_a_text",
        "test_anchor.py::test_a_text_that_was_stripped_earlier_gives_no_share_away"],
    "pose as a node": [
        "test_false_node.py::test_a_false_node_gets_nothing_and_changes_nothing",
        "test_verify.py::test_the_agent_follows_the_wallet_at_an_address"],
    "end a wait for data without the secret": [
        "test_false_takeover.py::test_a_failed_attempt_begins_no_takeover",
        "test_recovery.py::test_only_the_owner_can_resume"],
    "get an application's keys": [
        "test_approval.py::test_an_unapproved_member_gets_nothing_of_an_application"],
    "read a backup": [
        "test_backup.py::test_nothing_is_in_the_clear"],
    "act as an application's owner": [
        "test_owner.py::test_no_owner_has_the_powers_of_another"],
    "make running nodes serve another secret": [
        "test_approval.py::test_a_node_keeps_its_secret_while_the_hash_names_another"],
    "take over running or pinned nodes with a retired generation": [
        "test_branches.py::test_shares_without_a_threshold_of_custodians_switch_no_node",
        "test_branches.py::test_a_deceived_joiner_exchanges_nothing_with_the_cluster",
        "test_branches.py::test_a_joiner_with_a_pinned_generation_cannot_be_deceived",
        "test_authority.py::test_whoever_supplies_generation_0_chooses_no_voters"],
    "reach other applications or the master secret": [
        "test_owner.py::test_no_owner_has_the_powers_of_another",
        "test_services.py::test_apps_do_not_see_each_other",
        "test_services.py::test_derive_differs_between_apps_and_not_within_one",
        "test_cluster.py::test_only_members_replicate"],
    "act with fewer custodians": [
        "test_recovery.py::test_two_of_three_never_suffice",
        "test_approval.py::test_a_withdrawal_holds_on_a_partitioned_node"],
    "read or alter calls": [
        "test_hostile_proxy.py::test_the_proxy_sees_identities_but_no_data",
        "test_hostile_proxy.py::test_tampering_is_detected",
        "test_cluster.py::test_no_secret_in_a_log"],
    "revive a revoked caller": [
        "test_chain_clock.py::test_set_back_with_the_head_frozen"],
    "forge the registry": [
        "test_chain_sources.py::test_the_fastest_source_forges_the_registry",
        "test_grants.py::test_one_source_cannot_forge_a_grant"],
    "plant a secret": [
        "test_origin_file.py::test_a_secret_from_the_operators_own_shares_has_no_origin",
        "test_origin_file.py::test_a_true_origin_does_not_bless_a_secret_that_is_planted_later"],
    "act for an attested application": [
        "test_grants.py::test_the_operator_cannot_act_for_an_application"],
    "bring back a removed grant": [
        "test_grants.py::test_a_restore_undoes_no_removal_and_the_application_sees_it"],
    "use a relayed document or a stolen ticket": [
        "test_grants.py::test_a_relayed_document_or_a_stolen_ticket_is_useless"],
    "run other code with its keys": [
        "test_grants.py::test_only_the_granted_code_host_and_app_are_admitted",
        "test_grants.py::test_documents_that_get_no_ticket"],
    "give other code a measurement that you have verified": [
        "test_verify.py::test_each_fault_fails_its_step"],
}


def test_each_claimed_protection_has_a_test_that_exists() -> None:
    pages = [(ROOT / "docs" / part / "security.md").read_text() for part in ("reference", "platform")]
    section = "".join(page.split("## Who can still do what")[1].split("\n## ")[0] for page in pages)
    table = "".join(re.findall(r"(?m)^\|.*", section))
    claims = ", ".join(re.findall(r"(?i)cannot ([^.|]*)", table))
    assert set(re.split(", (?:or )?", claims)) == set(PROTECTIONS)
    for tests in PROTECTIONS.values():
        assert tests
        for file, name in (test.split("::") for test in tests):
            assert f"\ndef {name}(" in (ROOT / "tests/integration" / file).read_text(), name
