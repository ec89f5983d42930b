# SPDX-License-Identifier: Apache-2.0
"""novakmsctl's conditional writes: versions as text, exit codes and batches."""
import json
import pathlib
import re
from typing import Any

import pytest

from harness import Node
from test_agent import LARGE, Tap
from test_cli import DONE, NOT_FOUND, OTHER, USAGE, as_json, fails, run

CONDITION_FAILED, OUTCOME_UNKNOWN = 6, 7
WRITER = "ab" * 16


def output(node: Node, *words: Any, code: int = DONE, stdin: bytes = b"") -> bytes:
    done = run("--dev-dir", node.dir, *words, stdin=stdin)
    assert done.returncode == code, done.stderr
    return bytes(done.stdout)


def version_of(printed: bytes) -> str:
    assert re.fullmatch(rb"[1-9]\d*-[0-9a-f]{32}\n", printed), printed
    return printed.decode().strip()


def batch(node: Node, words: str, items: list[dict[str, str]], code: int = DONE) -> Any:
    return as_json(output(node, "batch", *words.split(), "-", code=code,
                          stdin=json.dumps(items).encode()))["items"]


def test_a_version_round_trips(node: Node, tmp_path: pathlib.Path) -> None:
    first = version_of(output(node, "put", "k", "one", "--if-version", "absent"))
    for out in "-", "/dev/stdout":
        done = run("--dev-dir", node.dir, "get", "k", "--consistent", "--out", out)
        assert (done.stdout, done.stderr.decode()) == (b"one", f"version: {first}\n")
    assert version_of(output(node, "get", "k", "--consistent", "--out", tmp_path / "value")) == first
    assert (tmp_path / "value").read_bytes() == b"one"
    second = as_json(output(node, "put", "k", "two", "--if-version", first, "--json"))["version"]
    assert as_json(output(node, "get", "k", "--consistent", "--json"))["version"] == second
    assert output(node, "delete", "k", "--if-version", second) == b""
    fails(NOT_FOUND, "--dev-dir", node.dir, "get", "k", "--consistent")


def test_a_failed_condition_shows_the_current_version(node: Node) -> None:
    current = version_of(output(node, "put", "taken", "v", "--if-version", "any"))
    stale = "1-" + WRITER
    for words in (["put", "taken", "w", "--if-version", "absent"],
                  ["put", "taken", "w", "--if-version", stale],
                  ["delete", "taken", "--if-version", stale]):
        assert f"(current version: {current})" in fails(CONDITION_FAILED, "--dev-dir", node.dir, *words)
    told = output(node, "delete", "none", "--if-version", stale, "--json", code=CONDITION_FAILED)
    assert as_json(told)["error"]["version"] is None
    assert current in fails(OTHER, "--dev-dir", node.dir, "put", "taken", "w", "--only-new")
    assert output(node, "get", "taken") == b"v"


def test_a_lost_response_is_reported_and_or_same_resolves_it(node: Node) -> None:
    put = ["put", "lost", "-", "--if-version", "absent", "--json"]
    with Tap(node, cuts=True) as tap:
        told = as_json(output(node, *put, "--server", tap.address, stdin=LARGE, code=OUTCOME_UNKNOWN))
    assert told["error"]["maybe_executed"] and tap.cut_count == 1
    stored = as_json(output(node, *put, stdin=LARGE, code=CONDITION_FAILED))["error"]["version"]
    assert as_json(output(node, *put, "--or-same", stdin=LARGE))["version"] == stored


def test_a_batch_continues_after_a_failed_condition(node: Node) -> None:
    create = [{"key": key, "value": key, "if_version": "absent"} for key in ("b/1", "b/1", "b/2")]
    made, refused, last = batch(node, "put", create, CONDITION_FAILED)
    assert (refused["error"]["code"], refused["error"]["version"]) == ("ALREADY_EXISTS", made["version"])
    assert batch(node, "put --or-same", create) == [made, made, last]
    replaced, = batch(node, "put", [{"key": "b/1", "value": "\1", "if_version": made["version"],
                                     "ttl": "1h"}])
    absent, read = batch(node, "get --consistent --format hex", [{"key": "b/0"}, {"key": "b/1"}],
                         NOT_FOUND)
    assert absent["error"]["code"] == "NOT_FOUND"
    assert (read["value"], read["version"]) == ("01", replaced["version"]) and read["expires_unix_ms"]


def test_a_batch_stops_at_an_unknown_outcome(node: Node) -> None:
    items = [{"key": "s/1", "value": "v", "if_version": "1-" + WRITER},
             {"key": "s/2", "value": LARGE.decode(), "if_version": "absent"},
             {"key": "s/3", "value": "v", "if_version": "absent"}]
    with Tap(node, cuts=True) as tap:
        results = batch(node, "put --server " + tap.address, items, OUTCOME_UNKNOWN)
    assert [(item["error"]["code"], item["error"]["maybe_executed"]) for item in results] == [
        ("FAILED_PRECONDITION", False), ("UNAVAILABLE", True), ("ABORTED", False)]
    assert output(node, "list", "--prefix", "s/") == b"s/2\n"


@pytest.mark.parametrize("version", [
    "", "none", "1", "1-", "-" + WRITER, "0-" + WRITER, f"{2 ** 64}-{WRITER}", "1-" + WRITER[2:],
    "1-" + WRITER + "00", "1-" + "zz" * 16])
def test_a_malformed_version_is_refused(node: Node, version: str) -> None:
    assert "--if-version must be" in fails(USAGE, "--dev-dir", node.dir, "put", "unsent", "v",
                                           "--if-version", version)


@pytest.mark.parametrize("words, text, says", [
    ("put unsent v --or-same", "", "needs --if-version"),
    ("put unsent v --only-new --if-version any", "", "exclude each other"),
    ("delete unsent --if-version absent", "", "a version or any"),
    ("batch put - --or-same", '[{"key": "unsent", "value": ""}]', "items with if_version"),
    ("batch put - --consistent", '[{"key": "unsent", "value": ""}]', "needs batch get"),
    ("batch put -", '[{"key": "unsent", "value": "", "if_version": 5}]', "the if_version of item 1"),
    ("batch put -", '[{"key": "unsent", "value": ""}, {"key": "k", "value": "", "if_version": "any"}]',
     "every item or none")])
def test_misused_options_send_nothing(node: Node, words: str, text: str, says: str) -> None:
    assert says in fails(USAGE, "--dev-dir", node.dir, *words.split(), stdin=text.encode())
    fails(NOT_FOUND, "--dev-dir", node.dir, "get", "unsent")
