# SPDX-License-Identifier: Apache-2.0
"""How every SDK's conditional writes, update and lock react to failures, request by request.

Each script runs an SDK's driver against the scripted agent. An unexpected request fails the next
expectation, or leaves the driver without a result."""
import base64
import signal
from collections.abc import Callable
from typing import Any

from harness import (ALREADY_EXISTS, CANCELLED, DEADLINE_EXCEEDED, FAILED_PRECONDITION, INVALID_ARGUMENT,
                     NOT_FOUND, PERMISSION_DENIED, RESOURCE_EXHAUSTED, UNAVAILABLE, UNIMPLEMENTED,
                     UNKNOWN)
from sdk_drivers import Driver

TTL_MS = 3_600_000
SKEW_MS = 5000
ABSENT = {"condition": "CONDITION_ABSENT"}
SCRIPTS: list[Callable[["Stage"], None]] = []
script = SCRIPTS.append


def encoded(value: bytes) -> str:
    return base64.b64encode(value).decode()


def version(n: int) -> dict[str, str]:
    """The hlc fits neither a double nor a signed integer."""
    return {"hlc": str(2 ** 63 + n), "writer": encoded(bytes([n]) * 16)}


def at(n: int) -> dict[str, Any]:
    return {"condition": "CONDITION_VERSION", "version": version(n)}


def ok(n: int, value: str = "") -> dict[str, Any]:
    return {"response": {"version": version(n), **({"value": value} if value else {})}}


def fails(code: int, **details: Any) -> dict[str, Any]:
    return {"code": code, "message": "scripted", "details": details}


DELETED = {"response": {"existed": True}}


class Stage:
    def __init__(self, sdk: Driver, agent: Driver) -> None:
        self.sdk = sdk
        self.agent = agent

    def expect(self, method: str, reply: dict[str, Any], **fields: Any) -> Any:
        """Checks all fields of the next request and replies. Returns the value, which is only checked
        if it is given."""
        heard = self.agent.hear()
        request = heard["request"]
        value = request.get("value") if "value" in fields else request.pop("value", None)
        assert (heard["method"], request) == (method, {"key": encoded(b"k"), **fields})
        self.agent.say(**reply)
        return value

    def lock_write(self, reply: dict[str, Any], **fields: Any) -> Any:
        return self.expect("PutIf", reply, ttl_ms=str(TTL_MS), or_same=True, **fields)

    def settling_write(self, reply: dict[str, Any], value: str) -> None:
        self.expect("PutIf", reply, value=value, ttl_ms="2000", or_same=True, **ABSENT)

    def acquire(self) -> Any:
        """Acquires the lock with version 1. Returns its value."""
        self.sdk.begin("Acquire", key="k", ttlMs=TTL_MS)
        value = self.lock_write(ok(1), **ABSENT)
        self.holds(1)
        return value

    def holds(self, n: int) -> int:
        """Checks that the result is a lease with the token of version n. Returns its remainingMs."""
        result = self.sdk.hear()
        assert result.get("token") == version(n)["hlc"], result
        return int(result["remainingMs"])

    def failed(self, code: int, *flags: str) -> Any:
        error = self.sdk.hear()
        names = "retryable", "maybeExecuted", "conditionFailed", "lockLost"
        assert (error.get("code"), {name for name in names if error.get(name)}) == (code, set(flags))
        return error


# --- single calls ------------------------------------------------------------------------------------

@script
def no_key_of_another_generation_is_returned(s: Stage) -> None:
    """An older agent or node responds with a key and no generation."""
    asked = {"path": encoded(b"p"), "length": 32, "generation": 2}
    key: dict[str, Any] = {"key": encoded(b"the key")}

    def call(method: str, request: Any, response: Any) -> Any:
        s.sdk.begin(method, request)
        assert s.agent.hear()["request"] == request
        s.agent.say(response=response)
        return s.sdk.hear()

    batch = {"items": [{"path": encoded(b"p"), "length": 32}, asked]}
    for wrong in key, {**key, "generation": 1}:
        for error in call("Derive", asked, wrong), call("BatchDerive", batch, {"items": [key, wrong]}):
            assert error.get("code") == UNIMPLEMENTED and "upgrade" in error["message"], error
    right = {**key, "generation": 2}
    result = call("Derive", asked, {**right, "newestGeneration": 3})["response"]
    assert sorted(map(str, result.values())) == ["2", "3", key["key"]] and result["generation"] == 2
    items = call("BatchDerive", batch, {"items": [key, right]})["response"]["items"]
    assert items[1]["key"] == key["key"]
    refused = call("BatchDerive", batch, {"items": [key, {"status": {"code": INVALID_ARGUMENT}}]})
    assert refused["response"]["items"][1]["status"]["code"] == INVALID_ARGUMENT


@script
def a_failed_condition_carries_the_version(s: Stage) -> None:
    for method, fields, code in [("PutIf", ABSENT, ALREADY_EXISTS),
                                 ("PutIf", at(1), FAILED_PRECONDITION),
                                 ("DeleteIf", at(1), FAILED_PRECONDITION),
                                 ("Put", {"only_new": True}, ALREADY_EXISTS)]:
        for current in version(2), None:
            s.sdk.begin(method, {"key": b"k", **fields})
            s.expect(method, fails(code, version=current), **fields)
            assert s.failed(code, "conditionFailed").get("version") == current
    # For Put, this code means that the cluster cannot provide the durability.
    s.sdk.begin("Put", {"key": b"k", "only_new": True})
    s.expect("Put", fails(FAILED_PRECONDITION), only_new=True)
    s.failed(FAILED_PRECONDITION)


@script
def only_new_is_not_retried(s: Stage) -> None:
    s.sdk.begin("Put", {"key": b"k", "only_new": True})
    s.expect("Put", fails(UNKNOWN), only_new=True)
    s.failed(UNKNOWN, "maybeExecuted")


@script
def bad_arguments_send_nothing(s: Stage) -> None:
    orders: list[tuple[str, dict[str, Any]]] = [
        ("PutIf", {}), ("DeleteIf", {}), ("Increment", {"attempts": -1}),
        ("Acquire", {"ttlMs": SKEW_MS}), ("TryAcquire", {"ttlMs": 100, "skewMs": 100})]
    for method, arguments in orders:
        s.sdk.begin(method, key="k", **arguments)
        s.failed(INVALID_ARGUMENT)


# --- update ------------------------------------------------------------------------------------------

@script
def update_retries_what_was_not_executed(s: Stage) -> None:
    s.sdk.begin("Increment", key="k", ttlMs=1500)
    s.expect("GetLatest", fails(DEADLINE_EXCEEDED))
    s.expect("GetLatest", fails(NOT_FOUND))
    s.expect("PutIf", fails(ALREADY_EXISTS), value=encoded(b"1"), ttl_ms="1500", **ABSENT)
    for reply in fails(FAILED_PRECONDITION, version=version(2)), fails(UNAVAILABLE), ok(3):
        s.expect("GetLatest", ok(1, encoded(b"41")))
        s.expect("PutIf", reply, value=encoded(b"42"), ttl_ms="1500", **at(1))
    assert s.sdk.hear() == {"value": "42", "calls": 4}


@script
def update_stops_at_an_unknown_outcome_and_at_a_permanent_error(s: Stage) -> None:
    for reply in (fails(UNKNOWN), fails(DEADLINE_EXCEEDED), fails(UNAVAILABLE, stamp=version(2)),
                  fails(RESOURCE_EXHAUSTED), fails(UNIMPLEMENTED)):
        s.sdk.begin("Increment", key="k")
        s.expect("GetLatest", fails(NOT_FOUND))
        s.expect("PutIf", reply, **ABSENT)
        is_permanent = reply["code"] in (RESOURCE_EXHAUSTED, UNIMPLEMENTED)
        s.failed(reply["code"], *([] if is_permanent else ["maybeExecuted"]))


@script
def update_is_bounded_by_attempts_and_by_time(s: Stage) -> None:
    s.sdk.begin("Increment", key="k", attempts=2)
    for _ in range(2):
        s.expect("GetLatest", fails(NOT_FOUND))
        s.expect("PutIf", fails(ALREADY_EXISTS), **ABSENT)
    s.failed(ALREADY_EXISTS, "conditionFailed")
    s.sdk.begin("Increment", key="k", seconds=200)
    s.expect("GetLatest", fails(RESOURCE_EXHAUSTED, retryAfterMs=200_000))
    s.failed(RESOURCE_EXHAUSTED, "retryable")


# --- locks -------------------------------------------------------------------------------------------

@script
def the_lease_starts_with_the_first_request_that_may_have_been_executed(s: Stage) -> None:
    def resolve(n: int, condition: dict[str, Any]) -> Any:
        value = s.lock_write(fails(UNKNOWN), **condition)
        s.lock_write(fails(RESOURCE_EXHAUSTED, retryAfterMs=100), value=value, **condition)
        s.lock_write(ok(n), value=value, **condition)
        assert TTL_MS / 2 < s.holds(1) <= TTL_MS - SKEW_MS - 99
        return value

    s.sdk.begin("Acquire", key="k", ttlMs=TTL_MS)
    acquired = resolve(1, ABSENT)
    s.sdk.begin("Renew")
    renewed = resolve(2, at(1))
    assert len({acquired, renewed, s.acquire()}) == 3


@script
def acquire_waits_for_the_holder_and_try_acquire_does_not(s: Stage) -> None:
    s.sdk.begin("TryAcquire", key="k", ttlMs=TTL_MS)
    s.lock_write(fails(UNAVAILABLE), **ABSENT)
    s.lock_write(fails(ALREADY_EXISTS, version=version(1)), **ABSENT)
    assert s.sdk.hear() == {"busy": True}
    s.sdk.begin("Acquire", key="k", ttlMs=TTL_MS)
    s.lock_write(fails(ALREADY_EXISTS, version=version(1)), **ABSENT)
    s.lock_write(ok(2), **ABSENT)
    s.holds(2)


@script
def acquire_does_not_return_a_lease_that_is_used_up(s: Stage) -> None:
    """The lease is 100 ms. The second value renews the first and fails, so the third starts again."""
    s.sdk.begin("Acquire", key="k", ttlMs=TTL_MS, skewMs=TTL_MS - 100)
    first = s.lock_write(fails(UNKNOWN), **ABSENT)
    s.lock_write(fails(RESOURCE_EXHAUSTED, retryAfterMs=51), **ABSENT)
    s.lock_write(ok(1), **ABSENT)
    second = s.lock_write(fails(FAILED_PRECONDITION), **at(1))
    third = s.lock_write(fails(PERMISSION_DENIED), **ABSENT)
    s.failed(PERMISSION_DENIED)
    assert len({first, second, third}) == 3


@script
def acquire_that_gives_up_deletes_only_its_own_value(s: Stage) -> None:
    for is_own in True, False:
        s.sdk.begin("Acquire", key="k", ttlMs=TTL_MS)
        value = s.lock_write(fails(DEADLINE_EXCEEDED), **ABSENT)
        s.lock_write(fails(RESOURCE_EXHAUSTED, retryAfterMs=TTL_MS), **ABSENT)
        s.settling_write(fails(RESOURCE_EXHAUSTED if is_own else ALREADY_EXISTS), value)
        s.expect("GetLatest", ok(1, value if is_own else encoded(b"0" * 32 + b":0")))
        if is_own:
            s.expect("DeleteIf", DELETED, **at(1))
        s.failed(RESOURCE_EXHAUSTED, "maybeExecuted")


@script
def a_cancelled_acquire_cleans_up(s: Stage) -> None:
    s.sdk.begin("Acquire", key="k", ttlMs=TTL_MS)
    value = s.agent.hear()["request"]["value"]
    s.sdk.process.send_signal(signal.SIGUSR2)
    # The agent has one thread, so the cleanup waits until this request is finished.
    s.agent.say(hang=True)
    assert s.agent.hear() == {"ended": True}
    # A read would miss a write that is still pending on the voters.
    for reply in fails(UNAVAILABLE), fails(UNKNOWN), ok(1):
        s.settling_write(reply, value)
    s.expect("DeleteIf", DELETED, **at(1))
    assert s.sdk.hear()["code"] == CANCELLED


@script
def release_finds_a_renewal_whose_outcome_was_unknown(s: Stage) -> None:
    s.acquire()
    s.sdk.begin("Renew")
    renewed = s.lock_write(fails(UNKNOWN), **at(1))
    s.lock_write(fails(RESOURCE_EXHAUSTED, retryAfterMs=TTL_MS), **at(1))
    s.failed(RESOURCE_EXHAUSTED, "maybeExecuted")
    assert s.sdk.call("Lease")["remainingMs"] > 0
    s.sdk.begin("Release")
    s.expect("DeleteIf", fails(FAILED_PRECONDITION, version=version(2)), **at(1))
    s.expect("GetLatest", ok(2, renewed))
    s.expect("DeleteIf", DELETED, **at(2))
    assert s.holds(1) == 0


@script
def release_leaves_the_next_holder_alone(s: Stage) -> None:
    other = s.acquire()
    s.acquire()
    s.sdk.begin("Release")
    s.expect("DeleteIf", fails(UNKNOWN), **at(1))
    s.expect("DeleteIf", fails(FAILED_PRECONDITION, version=version(2)), **at(1))
    s.expect("GetLatest", ok(2, other))
    assert s.holds(1) == 0
    s.sdk.begin("Release")
    s.holds(1)
    s.sdk.begin("Renew")
    s.failed(FAILED_PRECONDITION, "lockLost")


@script
def a_failed_release_ends_the_lease_and_can_be_retried(s: Stage) -> None:
    s.acquire()
    s.sdk.begin("Release")
    s.expect("DeleteIf", fails(RESOURCE_EXHAUSTED, retryAfterMs=TTL_MS), **at(1))
    s.failed(RESOURCE_EXHAUSTED, "retryable")
    assert s.sdk.call("Lease")["remainingMs"] == 0
    s.sdk.begin("Release")
    s.expect("DeleteIf", DELETED, **at(1))
    s.holds(1)


@script
def a_lost_lock_is_reported(s: Stage) -> None:
    s.acquire()
    s.sdk.begin("Release")
    s.expect("DeleteIf", fails(FAILED_PRECONDITION, version=version(2)), **at(1))
    s.failed(FAILED_PRECONDITION, "lockLost")
    s.acquire()
    s.sdk.begin("Renew")
    s.lock_write(fails(FAILED_PRECONDITION), **at(1))
    s.failed(FAILED_PRECONDITION, "lockLost")
    assert s.sdk.call("Lease")["remainingMs"] == 0
    for method in "Renew", "Release":
        s.sdk.begin(method)
        s.failed(FAILED_PRECONDITION, "lockLost")
