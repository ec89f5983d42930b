# SPDX-License-Identifier: Apache-2.0
"""An acquired lock, for threads and for asyncio. The protocol is in _lease."""
import asyncio
import inspect
import threading
import weakref
from collections.abc import Callable, Coroutine
from typing import Any

from . import _tasks
from ._errors import Error
from ._lease import CLEANUP_S_MAX, Lease
from ._retry import Retry, Steps

OnLost = Callable[[], object]


class _Base:
    _lost: threading.Event | asyncio.Event

    def __init__(self, lease: Lease, retry: Callable[[float | None], Retry]) -> None:
        self._lease = lease
        self._retry = retry
        self._is_watched = False

    @property
    def token(self) -> int:
        """The fencing token: 64 bits, above that of every earlier holder, unchanged by renewals."""
        return self._lease.token

    @property
    def remaining(self) -> float:
        """Seconds for which the holder may still rely on the lock; 0 if expired, lost or released."""
        return self._lease.remaining

    def _watch(self, keep_alive: bool, on_lost: OnLost | None) -> None:
        """Runs Lease.watch in the background, and then reports a loss. Must not keep `self` alive."""
        raise NotImplementedError

    def _refresh_lost(self) -> None:
        # The watcher may not have run yet, for example while the holder blocks the event loop.
        if self._lease.is_inherited or (self.remaining == 0 and self._lease.give_up()):
            self._lost.set()
        elif not self._is_watched:
            self._watch(False, None)


class Lock(_Base):
    """Returned by Client.acquire. Thread-safe. Leaving a `with` block releases the lock.

    The lock belongs to the process that acquired it: a forked child can neither release nor renew it."""

    _lost: threading.Event

    def __init__(self, lease: Lease, retry: Callable[[float | None], Retry],
                 perform: Callable[[Steps[None]], None]) -> None:
        super().__init__(lease, retry)
        self._perform = perform
        self._lost = threading.Event()

    @property
    def lost(self) -> threading.Event:
        """Set when a renewal finds the lock lost, or its lease runs out. A release does not set it."""
        self._refresh_lost()
        return self._lost

    def renew(self, *, timeout: float | None = None) -> None:
        """Starts a new lease, or raises LockLost. After any other error the previous lease applies."""
        self._perform(self._lease.renew(self._retry(timeout)))

    def release(self, *, timeout: float | None = None) -> None:
        """Releases the lock. Raises LockLost if it was lost before. A second release does nothing.

        An interrupt, such as KeyboardInterrupt, is delayed by up to 2 s to complete the release."""
        try:
            self._perform(self._lease.release(self._retry(timeout)))
        except Error:
            raise
        except BaseException:
            _tasks.clean_up_blocking(lambda: self._perform(self._lease.release(Retry(CLEANUP_S_MAX))))
            raise

    def __enter__(self) -> "Lock":
        return self

    def __exit__(self, raised: type[BaseException] | None, *_: object) -> None:
        try:
            self.release()
        except Error:
            if raised is None:  # Otherwise the block's own exception takes precedence.
                raise

    def _watch(self, keep_alive: bool, on_lost: OnLost | None) -> None:
        lease, perform, lost, lock = self._lease, self._perform, self._lost, weakref.ref(self)

        def watch() -> None:
            try:
                perform(lease.watch(keep_alive, lock))
            finally:
                if lease.give_up():
                    lost.set()
                    if on_lost:
                        on_lost()

        threading.Thread(target=watch, name="novakms-lock", daemon=True).start()
        self._is_watched = True


class AsyncLock(_Base):
    """Returned by AsyncClient.acquire. As Lock, for `await` and `async with`."""

    _lost: asyncio.Event

    def __init__(self, lease: Lease, retry: Callable[[float | None], Retry],
                 perform: Callable[[Steps[None]], Coroutine[Any, Any, None]]) -> None:
        super().__init__(lease, retry)
        self._perform = perform
        self._lost = asyncio.Event()

    @property
    def lost(self) -> asyncio.Event:
        """As Lock.lost."""
        self._refresh_lost()
        return self._lost

    async def renew(self, *, timeout: float | None = None) -> None:
        """As Lock.renew."""
        await self._perform(self._lease.renew(self._retry(timeout)))

    async def release(self, *, timeout: float | None = None) -> None:
        """As Lock.release. A cancellation by asyncio or AnyIO does not stop the release."""
        if not self._lease.is_inherited:
            retry = self._retry(timeout)
            self._lease.stop()
            await _tasks.finish(lambda: self._perform(self._lease.release(retry)))

    async def __aenter__(self) -> "AsyncLock":
        return self

    async def __aexit__(self, raised: type[BaseException] | None, *_: object) -> None:
        try:
            await self.release()
        except Error:
            if raised is None:
                raise

    def _watch(self, keep_alive: bool, on_lost: OnLost | None) -> None:
        lease, perform, lost, lock = self._lease, self._perform, self._lost, weakref.ref(self)

        async def watch() -> None:
            try:
                await perform(lease.watch(keep_alive, lock))
            finally:  # Also when the loop shuts down, because nothing renews the lock then.
                if is_lost := lease.give_up():
                    lost.set()
            if is_lost and on_lost and inspect.isawaitable(result := on_lost()):
                await result

        _tasks.spawn(watch())
        self._is_watched = True
