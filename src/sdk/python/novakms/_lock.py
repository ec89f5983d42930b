# SPDX-License-Identifier: Apache-2.0
"""An acquired lock, for threads and for asyncio. The protocol is in _lease."""
import asyncio
import threading
from collections.abc import Awaitable, Callable

from ._errors import Error
from ._lease import Lease
from ._retry import Retry, Steps


class _Base:
    def __init__(self, lease: Lease, retry: Callable[[float | None], Retry]) -> None:
        self._lease = lease
        self._retry = retry

    @property
    def token(self) -> int:
        """The fencing token: 64 bits, above that of every earlier holder, unchanged by renewals."""
        return self._lease.token

    @property
    def remaining(self) -> float:
        """Seconds for which the holder may still rely on the lock; 0 if expired, lost or released."""
        return self._lease.remaining


class Lock(_Base):
    """Returned by Client.acquire. Thread-safe. Leaving a `with` block releases the lock."""

    def __init__(self, lease: Lease, retry: Callable[[float | None], Retry],
                 perform: Callable[[Steps[None]], None]) -> None:
        super().__init__(lease, retry)
        self._perform = perform
        self._mutex = threading.Lock()

    def renew(self, *, timeout: float | None = None) -> None:
        """Starts a new lease, or raises LockLost. After any other error the previous lease applies."""
        with self._mutex:
            self._perform(self._lease.renew(self._retry(timeout)))

    def release(self, *, timeout: float | None = None) -> None:
        """Releases the lock. Raises LockLost if it was lost before. A second release does nothing."""
        with self._mutex:
            self._perform(self._lease.release(self._retry(timeout)))

    def __enter__(self) -> "Lock":
        return self

    def __exit__(self, raised: type[BaseException] | None, *_: object) -> None:
        try:
            self.release()
        except Error:
            if raised is None:  # Otherwise the block's own exception takes precedence.
                raise


class AsyncLock(_Base):
    """Returned by AsyncClient.acquire. As Lock, for `await` and `async with`."""

    def __init__(self, lease: Lease, retry: Callable[[float | None], Retry],
                 perform: Callable[[Steps[None]], Awaitable[None]]) -> None:
        super().__init__(lease, retry)
        self._perform = perform
        self._mutex = asyncio.Lock()

    async def renew(self, *, timeout: float | None = None) -> None:
        """As Lock.renew."""
        async with self._mutex:
            await self._perform(self._lease.renew(self._retry(timeout)))

    async def release(self, *, timeout: float | None = None) -> None:
        """As Lock.release."""
        async with self._mutex:
            await self._perform(self._lease.release(self._retry(timeout)))

    async def __aenter__(self) -> "AsyncLock":
        return self

    async def __aexit__(self, raised: type[BaseException] | None, *_: object) -> None:
        try:
            await self.release()
        except Error:
            if raised is None:
                raise
