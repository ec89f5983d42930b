# SPDX-License-Identifier: Apache-2.0
"""Atomic read-modify-write of one key. A client queues its updates of a key, which would otherwise
conflict with each other. The queue only saves retries: the write's condition provides the atomicity."""
import contextlib
import inspect
from collections.abc import Awaitable, Callable
from contextvars import ContextVar
from typing import cast

from . import _calls
from ._calls import Data
from ._conditions import Versioned
from ._errors import ConditionFailed, DeadlineExceeded, Error, InvalidArgument, NotFound
from ._retry import Retry, Steps, Turn
from ._turns import KeyQueues, Ticket

ATTEMPTS_DEFAULT = 64
_Function = Callable[[bytes | None], Data | Awaitable[Data]]
_TURN_S_MAX = 1.0  # Then the next update starts, because the running function may be waiting for it.
_IS_NESTED = ContextVar("novakms_update_is_nested", default=False)
_NO_TURN = "the update timed out while it waited behind this client's other updates of the key"


class Updates:
    """One client's updates. A key has a queue only while it has updates."""

    def __init__(self) -> None:
        self._waiting = KeyQueues()
        self._running = KeyQueues()  # The running update, and behind it the first that waits.

    def run(self, key: Data, function: _Function, ttl: float | None, attempts: int,
            retry: Retry) -> Steps[Versioned]:
        key = _calls.as_bytes("key", key)
        _calls.ttl_ms(ttl)  # Reject a bad argument before the function runs.
        if not attempts >= 1:
            raise InvalidArgument("attempts: must be at least 1")
        if _IS_NESTED.get():
            return (yield from _update(key, function, ttl, attempts, retry))
        front = self._running.of(key)
        waiting, running = Ticket(self._waiting.of(key)), Ticket(front)
        try:
            if not (waiting.enter() or (yield Turn(waiting, retry.seconds_to_start))):
                raise DeadlineExceeded(_NO_TURN)
            if not running.enter():
                yield Turn(running, min(retry.seconds_to_start, _TURN_S_MAX))
                if retry.seconds_to_start <= 0:
                    raise DeadlineExceeded(_NO_TURN)
                front[:] = [running]
            waiting.leave()
            return (yield from _update(key, function, ttl, attempts, retry))
        finally:
            running.leave()
            waiting.leave()


def _apply(function: _Function, current: bytes | None) -> Steps[Data]:
    outer = _IS_NESTED.set(True)
    try:
        value = function(current)
        return cast(Data, (yield value) if inspect.isawaitable(value) else value)
    finally:
        with contextlib.suppress(ValueError):  # The garbage collector runs in another context.
            _IS_NESTED.reset(outer)


def _read(key: Data, retry: Retry) -> Steps[Versioned | None]:
    try:
        return cast(Versioned, (yield _calls.get_latest(key, timeout=retry.seconds_left)))
    except NotFound:
        return None


def _update(key: Data, function: _Function, ttl: float | None, attempts: int,
            retry: Retry) -> Steps[Versioned]:
    while True:
        attempts -= 1
        try:
            current = yield from _read(key, retry)
        except Error as error:
            if attempts < 1 or not error.retryable:
                raise
            yield retry.pause(error)
            continue
        # Outside both try blocks: an error from the function's own calls is not a reason to retry.
        value = yield from _apply(function, current.value if current else None)
        try:
            # No or_same: another caller may have computed the same value.
            write = _calls.put_if(key, value, current.version if current else "absent",
                                  ttl=ttl, timeout=retry.seconds_left)
            return cast(Versioned, (yield write))
        except Error as error:
            may_retry = error.retryable or isinstance(error, ConditionFailed)
            if attempts < 1 or error.maybe_executed or not may_retry:
                raise
            yield retry.pause(error)
