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
    assert {name for name in tracked if re.fullmatch(r"docs/.*\.md", name)} - listed == set()


def test_each_claimed_protection_names_a_test_that_exists() -> None:
    section = (ROOT / "docs/reference/security.md").read_text().split("## Who can still do what")[1]
    claims, tests = section.split("\n## ")[0].split("| | Tests")
    rows = dict(re.findall(r"(?m)^\| \[(\d+)\] (.*::.*)", tests))
    assert set(re.findall(r"\[(\d+)\]", claims)) == set(rows)
    for cell in claims.split("|")[1:]:
        assert re.search(r"\[\d+\]", cell) or "cannot" not in cell.lower(), cell
    for file, name in re.findall(r"`(\w+\.py)::(\w+)`", tests):
        assert f"\ndef {name}(" in (ROOT / "tests/integration" / file).read_text(), name
