# SPDX-License-Identifier: Apache-2.0
"""tools/stress/porcupine accepts the histories that kms.proto allows, and rejects the others."""
import json
import pathlib
import subprocess
from typing import Any

import pytest

from harness import ROOT

Operation = dict[str, Any]


def operation(kind: str, condition: str | int, outcome: str, version: int, **more: Any) -> Operation:
    """A number as the condition is the expected version."""
    op = {"kind": kind, "condition": condition, "outcome": outcome, "version": {"hlc": version}, **more}
    if isinstance(condition, int):
        op.update(condition="version", expected={"hlc": condition})
    return op


def put(value: str, condition: str | int, outcome: str, version: int = 0, **more: Any) -> Operation:
    return operation("put", condition, outcome, version, value=value, **more)


def delete(condition: str | int, outcome: str, version: int = 0) -> Operation:
    return operation("delete", condition, outcome, version)


def get(value: str = "", version: int = 0, **more: Any) -> Operation:
    return operation("get", "", "ok" if value else "absent", version, value=value, **more)


CREATED = put("a", "absent", "ok", 1)
OVERLAPPING: Operation = {"call_ns": 0, "return_ns": 1000}

# Operations follow each other in time unless they are OVERLAPPING.
ALLOWED = {
    "sequence": [get(), CREATED, put("b", "absent", "present", 1), put("c", 1, "ok", 2), get("c", 2),
                 delete(1, "present", 2), delete(2, "ok"), put("d", 2, "absent"),
                 delete("none", "absent"), put("e", "none", "ok", 3), delete("none", "ok")],
    "one winner": [put("b", "absent", "present", 1, **OVERLAPPING), CREATED],
    "read during a write": [CREATED, get(**OVERLAPPING)],
    "unknown write never applies": [put("a", "absent", "unknown"), get()],
    "unknown write applies late": [put("a", "absent", "unknown"), get(), get("a", 7)],
    "unknown write fails its condition": [CREATED, put("b", "absent", "unknown"), get("a", 1)],
    "unknown delete applies late": [CREATED, delete(1, "unknown"), get("a", 1), get()],
    "version revealed by a failure": [put("a", "absent", "ok"), put("b", "absent", "present", 4),
                                      put("b", 4, "ok", 5)],
    "retry with or_same": [put("a", "absent", "made"), put("a", "absent", "ok", 3, or_same=True)],
    "made write applies late": [put("a", "absent", "made"), get(), get("a", 7)],
    "refused write": [put("a", "absent", "refused"), get()],
}
FORBIDDEN = {
    "two winners": [put("a", "absent", "ok", **OVERLAPPING), put("b", "absent", "ok", **OVERLAPPING)],
    "two successors": [CREATED, put("b", 1, "ok", 2), put("c", 1, "ok", 3)],
    "stale read": [CREATED, put("b", 1, "ok", 2), get("a", 1)],
    "lost write": [CREATED, get()],
    "wrong value": [CREATED, get("b", 1)],
    "version changes": [CREATED, get("a", 2)],
    "version repeats after a delete": [CREATED, delete(1, "ok"), put("b", "absent", "ok", 1)],
    "deleted value returns": [CREATED, delete(1, "ok"), get("a", 1)],
    "delete of another version": [CREATED, put("b", 1, "ok", 2), delete(1, "ok")],
    "delete misses a value": [CREATED, delete("none", "absent")],
    "delete invents a value": [delete("none", "ok")],
    "true condition fails": [CREATED, put("b", 1, "present", 1)],
    "failure reports a stale version": [CREATED, put("b", 1, "ok", 2), put("c", "absent", "present", 1)],
    "failure reports absence": [CREATED, put("b", 1, "ok", 2), put("c", 1, "absent")],
    "refused write applies": [put("a", "absent", "refused"), get("a", 1)],
    "made write loses": [put("a", "absent", "made"), put("b", "absent", "ok", 2)],
    "unknown write applies twice": [put("a", "none", "unknown"), get("a", 1), delete(1, "ok"),
                                    get("a", 2)],
    "unknown write ignores its condition": [CREATED, put("b", "absent", "unknown"), get("b", 2)],
    "or_same with another value": [CREATED, put("b", "absent", "ok", 1, or_same=True)],
    "or_same fails on its own value": [CREATED, put("a", "absent", "present", 1, or_same=True)],
}


def check(path: pathlib.Path, keys: dict[str, list[Operation]]) -> subprocess.CompletedProcess[str]:
    path.write_text("".join(
        json.dumps({"key": key, "client": at, "call_ns": 10 * at, "return_ns": 10 * at + 5, **op}) + "\n"
        for key, ops in keys.items() for at, op in enumerate(ops)))
    return subprocess.run((ROOT / "tools/stress/porcupine/check", path), capture_output=True, text=True,
                          check=False)


def test_allowed_histories_pass(tmp_path: pathlib.Path) -> None:
    done = check(tmp_path / "history", ALLOWED)
    assert done.returncode == 0, done.stdout + done.stderr


def test_every_forbidden_history_fails(tmp_path: pathlib.Path) -> None:
    done = check(tmp_path / "history", FORBIDDEN)
    assert done.returncode == 1, done.stdout + done.stderr
    assert "not linearizable: %d of %d keys" % (len(FORBIDDEN), len(FORBIDDEN)) in done.stdout


def test_one_bad_key_among_good_ones_is_shown(tmp_path: pathlib.Path) -> None:
    done = check(tmp_path / "history", {**ALLOWED, "bad": FORBIDDEN["two winners"]})
    assert done.returncode == 1
    assert "key bad is not linearizable" in done.stdout and "put b if absent -> ok" in done.stdout
    assert (tmp_path / "history.html").exists()


@pytest.mark.parametrize("ops, message", [
    ([], "no operations"), ([put("a", "absent", "fine")], "no outcome"),
    ([delete("absent", "ok")], "no operation has"), ([get(colour="red")], "unknown field"),
    ([get(call_ns=9)], "before call_ns")])
def test_malformed_history(tmp_path: pathlib.Path, ops: list[Operation], message: str) -> None:
    done = check(tmp_path / "history", {"key": ops})
    assert done.returncode == 2 and message in done.stderr
