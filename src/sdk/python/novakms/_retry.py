# SPDX-License-Identifier: Apache-2.0
"""Operations that consist of several calls, and the backoff between their attempts.

An operation is a generator, so that one implementation serves threads and asyncio. It yields steps.
The client performs each step, and sends the result or throws the exception back into the generator."""
import math
import random
import time
from collections.abc import Awaitable, Generator
from typing import Any, NamedTuple, TypeVar

from ._calls import Call
from ._errors import Error, InvalidArgument
from ._turns import Ticket

T = TypeVar("T")
_BACKOFF_S_MIN = 0.01
_BACKOFF_S_MAX = 0.5
_SHARED_BACKOFF_S_MIN = 0.02  # About 100 attempts a second.
_RESERVE_S_MAX = 1.0
_JITTER = random.SystemRandom()  # Independent of the application's seed.


class Sleep(NamedTuple):
    seconds: float


class Turn(NamedTuple):
    """Waits for the ticket's turn. The result is False if `seconds` pass first."""
    ticket: Ticket
    seconds: float


Step = Call[Any] | Sleep | Turn | Awaitable[Any]
Steps = Generator[Step, Any, T]


class Retry:
    """The deadline of one operation, and its exponential backoff with jitter."""

    def __init__(self, timeout: float) -> None:
        if math.isnan(timeout):
            raise InvalidArgument("timeout: must be a number of seconds")
        self._deadline = time.monotonic() + timeout
        # No retry starts this close to the deadline: a write that is cut short has an unknown outcome.
        self._reserve = min(timeout / 10, _RESERVE_S_MAX)
        self._backoff = _BACKOFF_S_MIN

    @property
    def seconds_left(self) -> float:
        return self._deadline - time.monotonic()

    @property
    def seconds_to_start(self) -> float:
        """The time within which another attempt may start."""
        return self.seconds_left - self._reserve

    def share(self, callers: int, keys: int) -> None:
        """Shortens the next pause, to retry as often as that many callers would together.

        The `keys` that a client polls share one limit."""
        self._backoff = min(self._backoff, max(_BACKOFF_S_MAX / callers, _SHARED_BACKOFF_S_MIN * keys))

    def pause(self, error: Error) -> Sleep:
        """Returns the pause before the next attempt. Raises `error` if there is no time for one."""
        available = self.seconds_to_start
        if available <= error.retry_after:
            raise error
        seconds = error.retry_after + _JITTER.uniform(0, self._backoff)
        self._backoff = min(2 * self._backoff, _BACKOFF_S_MAX)
        return Sleep(min(seconds, available))
