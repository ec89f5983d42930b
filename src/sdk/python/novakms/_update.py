# SPDX-License-Identifier: Apache-2.0
"""Atomic read-modify-write of one key."""
import inspect
from collections.abc import Awaitable, Callable
from typing import cast

from . import _calls
from ._calls import Data
from ._conditions import Versioned
from ._errors import ConditionFailed, Error, InvalidArgument, NotFound
from ._retry import Retry, Steps

ATTEMPTS_DEFAULT = 64


def _read(key: Data, retry: Retry) -> Steps[Versioned | None]:
    try:
        return cast(Versioned, (yield _calls.get_latest(key, timeout=retry.seconds_left)))
    except NotFound:
        return None


def update(key: Data, function: Callable[[bytes | None], Data | Awaitable[Data]], ttl: float | None,
           attempts: int, retry: Retry) -> Steps[Versioned]:
    _calls.ttl_ms(ttl)  # Reject a bad argument before the function runs.
    if not attempts >= 1:
        raise InvalidArgument("attempts: must be at least 1")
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
        value = function(current.value if current else None)
        if inspect.isawaitable(value):
            value = yield value
        try:
            # No or_same: another caller may have computed the same value.
            write = _calls.put_if(key, cast(Data, value), current.version if current else "absent",
                                  ttl=ttl, timeout=retry.seconds_left)
            return cast(Versioned, (yield write))
        except Error as error:
            may_retry = error.retryable or isinstance(error, ConditionFailed)
            if attempts < 1 or error.maybe_executed or not may_retry:
                raise
            yield retry.pause(error)
