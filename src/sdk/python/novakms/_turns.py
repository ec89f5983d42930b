# SPDX-License-Identifier: Apache-2.0
"""A first-come, first-served queue for threads and tasks.

A queue is a list of tickets, of which the first few have a turn. Every change is one atomic list
operation, so there is no mutex that a fork could inherit or a signal handler could wait for."""
import asyncio
import contextlib
import math
import threading
from collections.abc import Callable
from weakref import WeakValueDictionary


async def wait_for_event(event: asyncio.Event, seconds: float) -> None:
    """Sets the event after `seconds`. Before Python 3.12, asyncio.wait_for can lose a cancellation."""
    timer = asyncio.get_running_loop().call_later(seconds, event.set)
    try:
        await event.wait()
    finally:
        timer.cancel()


class Ticket:
    """One place in a queue. Call `enter` inside a try block whose finally clause calls `leave`."""
    __slots__ = ("_queue", "_turns", "_wake")

    def __init__(self, queue: list["Ticket"], turns: int = 1) -> None:
        self._queue = queue
        self._turns = turns
        self._wake: Callable[[], None] | None = None

    def enter(self) -> bool:
        """Returns True if there is no need to wait."""
        self._queue.append(self)
        return len(self._queue) <= self._turns

    def leave(self) -> None:
        try:
            self._queue.remove(self)
        except ValueError:
            pass  # The ticket has not entered, or has already left.
        for ticket in self._queue[:self._turns]:
            if wake := ticket._wake:
                with contextlib.suppress(RuntimeError):  # The waiter's event loop is closed.
                    wake()
                ticket._wake = None

    def _has_turn(self) -> bool:
        return self in self._queue[:self._turns]

    def block(self, seconds: float) -> bool:
        """Returns False if the turn did not come in time."""
        woken = threading.Event()
        self._wake = woken.set
        return self._has_turn() or woken.wait(min(seconds, threading.TIMEOUT_MAX))

    async def wait(self, seconds: float) -> bool:
        """As block, for a task."""
        woken = asyncio.Event()
        self._wake = woken.set
        if not self._has_turn():
            await wait_for_event(woken, seconds)
        return self._has_turn()


class _Queue(list[Ticket]):
    """Unlike a plain list, this can be referenced weakly."""
    seen_held_at = -math.inf  # For a lock's waiters: when one of them last found it held, or took it.


class KeyQueues:
    """A queue for each key, which exists only while a ticket or a caller refers to it."""

    def __init__(self) -> None:
        self._queues: WeakValueDictionary[bytes, _Queue] = WeakValueDictionary()

    def __len__(self) -> int:
        """Counts the keys with tickets. A traceback can keep an empty queue alive."""
        return sum(1 for ref in self._queues.valuerefs() if ref())

    def of(self, key: bytes) -> _Queue:
        return self._queues.setdefault(key, _Queue())
