# SPDX-License-Identifier: Apache-2.0
"""The lock protocol (docs/developers/sdk.md, Locks).

A lock is a key with a TTL. Its value is "HOLDER:N": a random holder id and a sequence number. Each
acquisition or renewal has its own N, so or_same recognizes exactly that write, and a write with an
unknown outcome can be retried. Deletes name a version, so they cannot remove another holder's lock."""
import contextlib
import logging
import math
import os
import secrets
import time
from collections.abc import Callable

from . import _calls
from ._calls import Data
from ._conditions import Version
from ._errors import ConditionFailed, DeadlineExceeded, Error, InvalidArgument, LockLost, NotFound
from ._retry import Retry, Steps, Turn
from ._turns import KeyQueues, Ticket

MAX_CLOCK_SKEW_S_DEFAULT = 5.0
_CALL_S_MAX = 10.0  # A call that hangs is retried instead of using up a long timeout.
CLEANUP_S_MAX = 60.0  # Of a cleanup in the background.
_SETTLE_TTL_S = 2.0
_NOTICE_S_MAX = 0.1  # A loss is reported this long before the lease runs out, because timers are late.
_PAUSE_S_MAX = 0.5  # After a background renewal has failed.
_SEEN_HELD_S_MAX = 1.0  # How long the result of a poll also applies to the other waiters.
_BUSY = "another holder had the lock until the timeout"
_SLOW = "writing the lock took over half of its lease: use a longer ttl"
_LOST = "the lock was lost: it expired, or another client deleted or replaced it"
_DROPPED = ("the lock %r was garbage-collected without a release, and is no longer renewed: keep a "
            "reference to it until you release it")


def _call_timeout(retry: Retry) -> float:
    return min(retry.seconds_left, _CALL_S_MAX)


def _in_turn(queue: list[Ticket], retry: Retry, steps: Steps[None]) -> Steps[None]:
    ticket = Ticket(queue)
    try:
        if not (ticket.enter() or (yield Turn(ticket, retry.seconds_left))):
            raise DeadlineExceeded("the call timed out while it waited for another call on this lock")
        yield from steps
    finally:
        ticket.leave()


class Lease:
    """One holder's state. Thread-safe once acquired.

    Renewals run one at a time, and so do releases. A release does not wait for a renewal, which may
    hang. It treats that renewal as a write with an unknown outcome."""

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
        self._is_given_up = False
        self._overtook_renewal = False
        self._pid = os.getpid()
        self._renewals: list[Ticket] = []
        self._releases: list[Ticket] = []
        self._watchers: list[Ticket] = []  # They wait behind _held, which leaves at a release or loss.
        self._held = Ticket(self._watchers)
        self._held.enter()

    @property
    def is_inherited(self) -> bool:
        """True in a forked child of the holder."""
        return self._pid != os.getpid()

    @property
    def may_be_stored(self) -> bool:
        return self._version is not None or self._unknown_since is not None

    @property
    def _has_unresolved_write(self) -> bool:
        return self._unknown_since is not None or self._overtook_renewal

    @property
    def remaining(self) -> float:
        if self._released_in_time is not None or self._is_given_up or self.is_inherited:
            return 0.0
        return max(self._valid_until - time.monotonic(), 0.0)

    def acquire(self, retry: Retry, waiters: KeyQueues, *, waits: bool) -> Steps[bool]:
        """Returns False if another holder has the lock and `waits` is False. Unless the result is True,
        the caller must run `abandon`."""
        if retry.seconds_left <= 0:
            raise DeadlineExceeded("timeout: leaves no time to ask for the lock; to acquire a lock only "
                                   "if it is free, call try_acquire without a timeout")
        if not waits:
            return (yield from self._extend(retry))
        # Only the first waiter polls. Together they would use up the rate limit, which renewals need.
        queue = waiters.of(self._key)
        ticket, entered_at = Ticket(queue), time.monotonic()
        try:
            has_turn = ticket.enter() or (yield Turn(ticket, retry.seconds_to_start))
            recently = max(entered_at, time.monotonic() - _SEEN_HELD_S_MAX)
            if not has_turn and queue.seen_held_at >= recently:
                raise DeadlineExceeded(_BUSY)
            # Without a turn, this makes one attempt: the lock may be free, or the agent unreachable.
            while True:
                is_acquired = yield from self._extend(retry)
                queue.seen_held_at = time.monotonic()
                if is_acquired:
                    return True
                retry.share(len(queue), len(waiters))
                yield from self._back_off(DeadlineExceeded(_BUSY), retry)
        finally:
            ticket.leave()

    def abandon(self) -> Steps[None]:
        """Removes what a failed acquisition may have stored. If that fails too, the TTL removes it."""
        self.stop()
        retry = Retry(CLEANUP_S_MAX)
        with contextlib.suppress(Error):
            yield from self._settle(retry)
        with contextlib.suppress(Error):
            yield from self._remove(retry)

    def renew(self, retry: Retry) -> Steps[None]:
        if self.is_inherited:
            raise LockLost("the lock belongs to the parent process: renew it there, or acquire it after "
                           "the fork")
        yield from _in_turn(self._renewals, retry, self._renew(retry))

    def watch(self, renews: bool, lock: Callable[[], object]) -> Steps[None]:
        """Returns when the lock is released, lost or about to expire. With `renews`, renews it whenever
        a third of the lease has passed, unless the weak reference `lock` is dead by then."""
        notice = min(self._duration / 20, _NOTICE_S_MAX)
        ended = Ticket(self._watchers)
        try:
            ended.enter()
            while (left := self.remaining - notice) > 0:
                pause = self.remaining - self._duration * 2 / 3 if renews else left
                if pause > 0:
                    yield Turn(ended, pause)
                    continue
                if lock() is None:
                    # The value is left to expire, because the holder may still be at work.
                    if self.give_up():
                        logging.getLogger("novakms").warning(_DROPPED, self._key)
                    return
                try:
                    # A renewal that hangs leaves time for another.
                    yield from self.renew(Retry(min(left, self._duration / 3)))
                except Error:
                    yield Turn(ended, min(self.remaining - notice, self._duration / 20, _PAUSE_S_MAX))
        finally:
            ended.leave()

    def give_up(self) -> bool:
        """Makes the loss final, unless the lock was released in time. Returns whether it is lost."""
        if not self._released_in_time and not self.is_inherited:
            self._is_given_up = True
        return self._is_given_up

    def stop(self) -> None:
        """Ends the lease and its renewals, without a call."""
        if self._released_in_time is None:
            self._released_in_time = self.remaining > 0
            self._overtook_renewal = bool(self._renewals)  # A later renewal sees the line above.
        self._held.leave()

    def release(self, retry: Retry) -> Steps[None]:
        if not self.is_inherited:
            self.stop()
            yield from _in_turn(self._releases, retry, self._release(retry))

    def _renew(self, retry: Retry) -> Steps[None]:
        self._check_not_ended()
        if self._version is None or not (yield from self._extend(retry)) or self._is_given_up:
            self._held.leave()
            raise LockLost(_LOST)

    def _release(self, retry: Retry) -> Steps[None]:
        if self._is_removed:
            return
        was_held = self._version is not None and (yield from self._remove(retry))
        self._is_removed = True
        # After an unknown outcome, this holder's own write may be what changed the key.
        was_held |= bool(self._released_in_time and self._has_unresolved_write)
        if self._is_given_up or not was_held:
            raise LockLost(_LOST)

    def _check_not_ended(self) -> None:
        if self._released_in_time is not None:
            raise LockLost("the lock was released")
        if self._is_given_up:
            raise LockLost(_LOST)

    def _extend(self, retry: Retry) -> Steps[bool]:
        """Writes until at least half of a lease remains. Returns False if the condition fails."""
        while True:
            self._check_not_ended()
            try:
                yield from self._write(self._ttl, retry)
            except Error as error:
                if isinstance(error, ConditionFailed) and not error.maybe_executed:
                    self._forget()
                    return False
                yield from self._back_off(error, retry)
                continue
            if self._valid_until - time.monotonic() >= self._duration / 2:
                return True
            yield from self._back_off(DeadlineExceeded(_SLOW), retry)

    def _settle(self, retry: Retry) -> Steps[None]:
        """Retries an unresolved first write until it succeeds, or raises ConditionFailed.

        Voters may hold that write as a pending proposal. A read ignores the proposal, whereas a write
        completes or supersedes it. For a renewal, the delete by version has that effect. The TTL is
        short, in case this request is what stores the value and no delete follows."""
        while self._version is None:
            try:
                yield from self._write(min(self._ttl, _SETTLE_TTL_S), retry)
            except Error as error:
                yield from self._back_off(error, retry)

    def _write(self, ttl: float, retry: Retry) -> Steps[None]:
        write = _calls.put_if(self._key, b"%s%d" % (self._holder, self._sequence),
                              self._version or "absent", ttl=ttl, or_same=True,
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
                if error.version is None or not self._has_unresolved_write:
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
