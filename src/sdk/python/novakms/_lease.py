# SPDX-License-Identifier: Apache-2.0
"""The lock protocol (docs/developers/sdk.md, Locks).

A lock is a key with a TTL. Its value is "HOLDER:N": a random holder id and a sequence number. Each
acquisition or renewal has its own N, so or_same recognizes exactly that write, and a write with an
unknown outcome can be retried. Deletes name a version, so they cannot remove another holder's lock."""
import contextlib
import math
import secrets
import time

from . import _calls
from ._calls import Data
from ._conditions import Version
from ._errors import ConditionFailed, DeadlineExceeded, Error, InvalidArgument, LockLost, NotFound
from ._retry import Retry, Steps

MAX_CLOCK_SKEW_S_DEFAULT = 5.0
_CALL_S_MAX = 10.0  # A call that hangs is retried instead of using up a long timeout.
_CLEANUP_S_MAX = 2.0
_BUSY = "another holder had the lock until the timeout"
_SLOW = "writing the lock took over half of its lease: use a longer ttl"
_LOST = "the lock was lost: it expired, or another client deleted or replaced it"


def _call_timeout(retry: Retry) -> float:
    return min(retry.seconds_left, _CALL_S_MAX)


class Lease:
    """One holder's state. Run one operation at a time; any thread may read `token` and `remaining`."""

    def __init__(self, key: Data, ttl: float, max_clock_skew: float) -> None:
        if not 0 <= max_clock_skew < ttl:
            raise InvalidArgument("ttl: must be above max_clock_skew (5 s by default), "
                                  "which must not be negative")
        self.token = 0
        self._key = _calls.as_bytes("key", key)
        self._ttl = ttl
        self._duration = ttl - max_clock_skew
        self._holder = secrets.token_hex(16).encode() + b":"
        self._sequence = 0
        self._version: Version | None = None  # Of the last write that is known to have succeeded.
        self._valid_until = -math.inf
        self._unknown_since: float | None = None  # Start of the first unresolved write.
        self._released_in_time: bool | None = None  # None until release is called.
        self._is_removed = False

    @property
    def remaining(self) -> float:
        if self._released_in_time is not None:
            return 0.0
        return max(self._valid_until - time.monotonic(), 0.0)

    def acquire(self, retry: Retry, *, waits: bool) -> Steps[bool]:
        """Returns False if another holder has the lock and `waits` is False."""
        try:
            while not (yield from self._extend(retry)):
                if not waits:
                    yield from self._abandon()
                    return False
                yield from self._back_off(DeadlineExceeded(_BUSY), retry)
            return True
        except GeneratorExit:
            raise
        except BaseException:
            yield from self._abandon()
            raise

    def renew(self, retry: Retry) -> Steps[None]:
        if self._released_in_time is not None:
            raise LockLost("the lock was released")
        if self._version is None or not (yield from self._extend(retry)):
            raise LockLost(_LOST)

    def release(self, retry: Retry) -> Steps[None]:
        if self._is_removed:
            return
        if self._released_in_time is None:
            self._released_in_time = self.remaining > 0
        was_held = self._version is not None and (yield from self._remove(retry))
        self._is_removed = True
        # After an unknown outcome, this holder's own write may be what changed the key.
        if not was_held and not (self._released_in_time and self._unknown_since is not None):
            raise LockLost(_LOST)

    def _extend(self, retry: Retry) -> Steps[bool]:
        """Writes until at least half of a lease remains. Returns False if the condition fails."""
        while True:
            try:
                yield from self._write(retry)
            except Error as error:
                if isinstance(error, ConditionFailed) and not error.maybe_executed:
                    self._forget()
                    return False
                yield from self._back_off(error, retry)
                continue
            if self.remaining >= self._duration / 2:
                return True
            yield from self._back_off(DeadlineExceeded(_SLOW), retry)

    def _write(self, retry: Retry) -> Steps[None]:
        write = _calls.put_if(self._key, b"%s%d" % (self._holder, self._sequence),
                              self._version or "absent", ttl=self._ttl, or_same=True,
                              timeout=_call_timeout(retry))
        # The lease starts with the first request that may have stored this value.
        since = time.monotonic() if self._unknown_since is None else self._unknown_since
        try:
            stored = yield write
        except BaseException as error:
            self._note_failure(error, since)
            raise
        if self._version is None:
            self.token = stored.version.hlc
        self._version = stored.version
        self._sequence += 1
        self._unknown_since = None
        self._valid_until = since + self._duration

    def _forget(self) -> None:
        """Handles a failed condition. A pending acquisition may still succeed; a renewal cannot."""
        if self._version is not None:
            self._version = self._unknown_since = None
            self._sequence += 1
            self._valid_until = -math.inf

    def _remove(self, retry: Retry) -> Steps[bool]:
        """Deletes this holder's value. Returns True if the last known version was still there."""
        version = self._version
        while True:
            try:
                if version is None:
                    latest = yield _calls.get_latest(self._key, timeout=_call_timeout(retry))
                    if not latest.value.startswith(self._holder):
                        return False
                    version = latest.version
                yield from self._delete(version, retry)
                return version == self._version
            except NotFound:
                return False
            except ConditionFailed as error:
                if error.version is None or self._unknown_since is None:
                    return False
                version = None  # The current version may be that of an unresolved renewal.
            except Error as error:
                yield from self._back_off(error, retry)

    def _delete(self, version: Version, retry: Retry) -> Steps[None]:
        try:
            yield _calls.delete_if(self._key, version, timeout=_call_timeout(retry))
        except BaseException as error:
            self._note_failure(error, time.monotonic())
            raise

    def _abandon(self) -> Steps[None]:
        """Removes what a failed acquisition may have stored. If that fails too, the TTL removes it."""
        if self._version is not None or self._unknown_since is not None:
            with contextlib.suppress(Error):
                yield from self._remove(Retry(_CLEANUP_S_MAX))

    def _note_failure(self, error: BaseException, since: float) -> None:
        # Any other exception, such as a cancellation, may have interrupted a write that was sent.
        if self._unknown_since is None and (not isinstance(error, Error) or error.maybe_executed):
            self._unknown_since = since

    def _back_off(self, error: Error, retry: Retry) -> Steps[None]:
        """Pauses before the next attempt, or raises `error` as the result of the whole operation."""
        may_retry = error.retryable or error.maybe_executed
        error.maybe_executed |= self._unknown_since is not None
        if not may_retry:
            raise error
        yield retry.pause(error)
