# SPDX-License-Identifier: Apache-2.0
"""Concurrent clients that race for a few keys on all nodes of a cluster (cluster.py), and record each
call and response for the linearizability checker. tools/stress/porcupine/model.go defines the record."""
from __future__ import annotations

import collections
import itertools
import json
import pathlib
import random
import threading
import time
from typing import Any

from harness import (ALREADY_EXISTS, ALWAYS, DEADLINE_EXCEEDED, FAILED_PRECONDITION, IF_ABSENT,
                     IF_VERSION, NOT_FOUND, UNAVAILABLE, UNKNOWN, CallError, Closed, eventually,
                     frame_pb, kms_pb)

Operation = dict[str, Any]

CALL_MS = 3000
PAUSE_S = 0.01  # The longest pause between two calls of a client.
RETRY_S = 0.05  # The pause after a call without a result.
# The checker's search grows with the length of a key's history, and doubles with each unknown outcome.
# A key is therefore replaced by a new one at these limits.
CALLS_PER_KEY_MAX = 150
UNKNOWN_PER_KEY_MAX = 5
CONDITIONS = {"absent": IF_ABSENT, "version": IF_VERSION, "none": ALWAYS}
CONNECTION_ERRORS = (OSError, Closed, AssertionError)  # Conn reports a timeout as AssertionError.


def version_of(stamp: Any) -> dict[str, Any]:
    return {"hlc": stamp.hlc, "writer": stamp.writer.hex()}


def send(conn: Any, op: Operation, method: str) -> Operation:
    """Makes the call. Returns the fields that a successful response adds to the record."""
    request: dict[str, Any] = {"key": op["key"].encode(), "timeout_ms": CALL_MS}
    if op["kind"] == "put":
        request.update(value=op["value"].encode(), or_same=op.get("or_same", False))
    if method == "Put":
        request.update(only_new=True, durability=kms_pb.DURABILITY_QUORUM)
    elif op["kind"] != "get":
        request["condition"] = CONDITIONS[op["condition"]]
    if "expected" in op:
        request["version"] = frame_pb.Stamp(
            hlc=op["expected"]["hlc"], writer=bytes.fromhex(op["expected"]["writer"]))
    response = conn.call(method, **request)
    result: Operation = {"outcome": "absent" if method == "DeleteIf" and not response.existed else "ok"}
    if op["kind"] == "get":
        result["value"] = response.value.decode()
    if method in ("PutIf", "GetLatest"):
        if response.version.hlc == 0:
            raise ValueError("the response to %s has no version" % method)
        result["version"] = version_of(response.version)
    return result


def classify(error: Any, op: Operation, method: str) -> Operation:
    """Returns the fields that an error adds to the record. Raises an error that kms.proto rules out."""
    failed_condition = {"absent": ALREADY_EXISTS, "version": FAILED_PRECONDITION}
    if error.code == failed_condition.get(op.get("condition", "")):
        if error.version is not None:
            return {"outcome": "present", "version": version_of(error.version)}
        # Put on a node of an older release reports no version.
        return {"outcome": "present" if method == "Put" else "absent"}
    if error.code == NOT_FOUND and op["kind"] == "get":
        return {"outcome": "absent"}
    if error.code == UNAVAILABLE:
        return {"outcome": "refused", "error": error.message}
    if error.code in (UNKNOWN, DEADLINE_EXCEEDED):
        is_made = op["kind"] != "get" and error.details.HasField("stamp")
        return {"outcome": "made" if is_made else "unknown", "error": error.message}
    raise error


class Recorder:
    """Runs two clients per node within a `with` block. One connects from outside. The other connects
    from the node's own machine, so it keeps calling a node that is cut off from the rest.

    With `only_new`, the clients call nothing but Put with only_new, which older releases have too."""

    def __init__(self, cluster: Any, seed: int, only_new: bool = False) -> None:
        self.cluster, self.only_new = cluster, only_new
        self.began_ns = time.monotonic_ns()
        self.done = threading.Event()
        self.lock = threading.Lock()  # Guards the fields below.
        self.operations: list[Operation] = []
        self.errors: list[str] = []  # Why clients stopped early.
        self.writes: collections.Counter[int] = collections.Counter()  # Successful ones, by node.
        self.calls: collections.Counter[str] = collections.Counter()  # By key.
        self.unknown: collections.Counter[str] = collections.Counter()  # Writes, by key.
        self.keys: list[str] = []
        self.contended = [self.new_key() for _ in range(1 if only_new else 3)]
        places = itertools.product((False, True), cluster.numbers)
        self.clients = [Client(self, index, number, is_local, random.Random("%d-%d" % (seed, index)))
                        for index, (is_local, number) in enumerate(places)]

    def __enter__(self) -> Recorder:
        for client in self.clients:
            client.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    def stop(self) -> None:
        self.done.set()
        for client in self.clients:
            client.join()

    def new_key(self) -> str:
        self.keys.append("key-%d" % len(self.keys))
        return self.keys[-1]

    def choose_key(self, rng: random.Random) -> str:
        """Mostly a contended key; sometimes an old one, which has been through more faults."""
        with self.lock:
            key = rng.choice(self.keys)
            if rng.random() < 0.1 and self.unknown[key] < UNKNOWN_PER_KEY_MAX:
                return key
            return rng.choice(self.contended)

    def perform(self, conn: Any, op: Operation, method: str) -> Operation:
        """Makes one call and records it. Returns the record, with "lost" as the error if the
        connection broke."""
        op = {**op, "call_ns": time.monotonic_ns() - self.began_ns}
        try:
            op.update(send(conn, op, method))
        except CallError as error:
            op.update(classify(error, op, method))
        except CONNECTION_ERRORS:
            op.update(outcome="unknown", error="lost")
        op["return_ns"] = time.monotonic_ns() - self.began_ns
        self.record(op)
        return op

    def record(self, op: Operation) -> None:
        key, is_write = op["key"], op["kind"] != "get"
        with self.lock:
            self.operations.append(op)
            self.calls[key] += 1
            self.unknown[key] += is_write and op["outcome"] in ("unknown", "made")
            self.writes[op["node"]] += is_write and op["outcome"] == "ok"
            is_used_up = (self.calls[key] >= CALLS_PER_KEY_MAX
                          or self.unknown[key] >= UNKNOWN_PER_KEY_MAX
                          or self.only_new and op["outcome"] in ("ok", "present"))
            if is_used_up and key in self.contended:
                self.contended[self.contended.index(key)] = self.new_key()

    def check_clients(self) -> None:
        assert not self.errors, self.errors[0]

    def await_writes(self, count: int, numbers: list[int]) -> None:
        """Waits until each of these nodes has acknowledged `count` more writes."""
        goals = {number: self.writes[number] + count for number in numbers}

        def reached() -> bool:
            self.check_clients()
            return all(self.writes[number] >= goal for number, goal in goals.items())

        eventually("nodes %s acknowledge %d more writes each" % (numbers, count), reached)

    def read_all_keys(self) -> None:
        """Reads every key after the clients have stopped, so that a lost write cannot go unnoticed."""
        method = "GetLatest"
        if self.only_new:
            method = "Get"  # Once all nodes hold the same data, a plain read is current.
            self.cluster.await_same()
        numbers = self.cluster.numbers
        for index, number in enumerate(numbers):
            with self.cluster.connect_known(number) as conn:
                for key in self.keys[index::len(numbers)]:
                    op = {"client": len(self.clients), "node": number, "key": key, "kind": "get"}
                    eventually("node-%d reads %s" % (number, key),
                               lambda: "error" not in self.perform(conn, op, method))

    def counts(self) -> collections.Counter[str]:
        """How often each kind of call had each outcome, such as "put version: ok"."""
        return collections.Counter(
            "%s: %s" % (" ".join(filter(None, (op["kind"], op.get("condition")))), op["outcome"])
            for op in self.operations)

    def save(self, path: pathlib.Path) -> None:
        path.write_text("".join(json.dumps(op) + "\n" for op in self.operations))


class Client(threading.Thread):
    """Makes random calls on one node, one at a time, and reconnects when the connection breaks."""

    def __init__(self, recorder: Recorder, index: int, number: int, is_local: bool,
                 rng: random.Random) -> None:
        super().__init__(daemon=True)
        self.recorder, self.index, self.number, self.is_local = recorder, index, number, is_local
        self.random = rng
        self.values = ("%d.%d" % (index, count) for count in itertools.count())
        self.versions: dict[str, dict[str, Any]] = {}  # The last version seen of each key.
        self.retry: tuple[Operation, str] | None = None  # A put to repeat with or_same.

    def run(self) -> None:
        try:
            while not self.recorder.done.is_set():
                self.use_one_connection()
                self.recorder.done.wait(RETRY_S)
        except Exception as error:  # The main thread reports it.
            with self.recorder.lock:
                self.recorder.errors.append("a client of node-%d stopped: %r" % (self.number, error))

    def use_one_connection(self) -> None:
        try:
            with self.recorder.cluster.connect(self.number, self.is_local,
                                               timeout_s=CALL_MS / 1000 + 2) as conn:
                # A node that does not know the app yet closes the connection at the first call.
                conn.call("NodeService/GetStatus")
                while not self.recorder.done.is_set() and self.step(conn):
                    pass
        except CONNECTION_ERRORS:
            pass
        except CallError as error:
            if error.code != UNAVAILABLE:
                raise

    def step(self, conn: Any) -> bool:
        """Makes one call. Returns whether the connection is still usable."""
        op, method = self.retry or self.choose()
        result = self.recorder.perform(conn, op, method)
        if "version" in result:
            self.versions[op["key"]] = result["version"]
        may_retry = (op["kind"] == "put" and op["condition"] != "none" and "or_same" not in op
                     and result["outcome"] in ("unknown", "made"))
        self.retry = ({**op, "or_same": True}, method) if may_retry else None
        self.recorder.done.wait(RETRY_S if "error" in result else self.random.uniform(0, PAUSE_S))
        return result.get("error") != "lost"

    def choose(self) -> tuple[Operation, str]:
        """Returns a random operation and its method."""
        key = self.recorder.choose_key(self.random)
        choices = [("Put", "put", "absent")]
        if not self.recorder.only_new:
            choices += [("PutIf", "put", "absent"), ("PutIf", "put", "none"),
                        ("DeleteIf", "delete", "none")] + 3 * [("GetLatest", "get", "")]
            if key in self.versions:
                choices += 4 * [("PutIf", "put", "version")] + 2 * [("DeleteIf", "delete", "version")]
        method, kind, condition = self.random.choice(choices)
        op: Operation = {"client": self.index, "node": self.number, "key": key, "kind": kind,
                         "condition": condition}
        if kind == "put":
            op["value"] = next(self.values)
        if condition == "version":
            op["expected"] = self.versions[key]
        return op, method
