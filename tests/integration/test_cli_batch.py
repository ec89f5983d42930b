# SPDX-License-Identifier: Apache-2.0
"""novakmsctl batch: what it reads, and what it says. Its results are in the table of all clients."""
import json
import pathlib

import pytest

from harness import Node
from test_cli import DONE, NOT_FOUND, OTHER, USAGE, fails, run

GOOD = '[{"key": "unsent", "value": "hush"}, '


def test_a_file_from_windows_and_an_item_that_fails(node: Node, tmp_path: pathlib.Path) -> None:
    file = tmp_path / "items.json"
    file.write_bytes('\ufeff[\r\n{"key": "é", "value": "a\\u0000"}\r\n]\r\n'.encode())
    assert run("--dev-dir", node.dir, "batch", "put", file).returncode == DONE
    done = run("--dev-dir", node.dir, "batch", "get", "-", "--format", "hex", "--json",
               stdin='[{"key": "é"}, {"key": "none"}, {"key": ""}]'.encode())
    assert (done.returncode, done.stderr) == (NOT_FOUND, b"novakmsctl: item 2: key: holds no value\n")
    assert [item.get("value") or item["error"]["code"] for item in json.loads(done.stdout)["items"]] == [
        "6100", "NOT_FOUND", "INVALID_ARGUMENT"]
    assert "member" in fails(OTHER, "--dev-dir", node.dir, "batch", "put", file,
                             "--durability", "one-peer")


@pytest.mark.parametrize("words, text, says", [
    ("delete", "[]", "derive, get or put"),
    ("get --format raw", "[]", "hex or base64"),
    ("put", "", "not a JSON array"),
    ("put", "[" * 100, "nested too deeply"),
    ("put", "{}", "1 to 256 items"),
    ("put", GOOD + "\nhush]", "line 2 column 4"),
    ("put", GOOD + '"hush"]', "item 2 must be an object with: key, value"),
    ("put", GOOD + '{"key": "k"}]', "item 2 must be an object with: key, value"),
    ("put", GOOD + '{"key": "k", "value": "", "hush": 1}]', "only these fields: key, value, ttl"),
    ("put", GOOD + '{"key": "k", "value": 1}]', "the value of item 2 must be a string"),
    ("put", GOOD + '{"key": "k", "value": "", "ttl": 5}]', "the ttl of item 2 must be a time"),
    ("put", GOOD + '{"key": "k", "value": "", "ttl": "5m\\u0000s"}]', "the ttl of item 2"),
    ("put --format hex", GOOD + "{}]", "the value of item 1"),
    ("derive", '[{"path": "p", "length": 4294967312}]', "a number from 1 to 1024"),
    ("derive", '[{"path": "p", "kdf": null}]', "nova-v1 or nova-v2"),
])
def test_bad_input_is_neither_sent_nor_quoted(node: Node, words: str, text: str, says: str) -> None:
    said = fails(USAGE, "--dev-dir", node.dir, "batch", *words.split(), "-", stdin=text.encode())
    assert says in said and "hush" not in said
    fails(NOT_FOUND, "--dev-dir", node.dir, "get", "unsent")
