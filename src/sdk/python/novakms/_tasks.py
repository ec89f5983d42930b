# SPDX-License-Identifier: Apache-2.0
"""Tasks and threads that outlive the cancellation of their caller."""
import asyncio
import contextlib
import sys
import threading
import time
from collections.abc import Callable, Coroutine
from typing import Any

from ._errors import Error

_Work = Callable[[], Coroutine[Any, Any, None]]  # It has a deadline, and is safe to start again.
_GRACE_S = 2.0  # How long a caller that has failed or was cancelled waits for its cleanup.
_RUNNING: set["asyncio.Task[Any]"] = set()  # An event loop has only weak references to its tasks.


def spawn(work: Coroutine[Any, Any, Any]) -> "asyncio.Task[Any]":
    task = asyncio.create_task(work)
    _RUNNING.add(task)
    task.add_done_callback(_RUNNING.discard)
    return task


def _anyio_shield() -> Any:
    """AnyIO cancels a task again in every iteration of the loop, so waiting would spin without this."""
    anyio = sys.modules.get("anyio")
    return anyio.CancelScope(shield=True) if anyio else contextlib.nullcontext()


async def _attempt(work: _Work) -> Error | None:
    try:
        await work()
    except Error as failure:
        return failure  # asyncio would log an exception that nobody waits for.
    return None


async def _linger(task: "asyncio.Task[Any]", work: _Work) -> None:
    """Waits for the task within the grace period, because the caller may close the client or the loop
    next. Only then raises a cancellation."""
    deadline, cancellation = time.monotonic() + _GRACE_S, None
    with _anyio_shield():
        while (task.cancelled() or not task.done()) and (left := deadline - time.monotonic()) > 0:
            if task.cancelled():  # A loop that shuts down cancels all of its tasks.
                task = spawn(_attempt(work))
            try:
                await asyncio.wait([task], timeout=left)
            except asyncio.CancelledError as error:
                cancellation = error
    if cancellation:
        raise cancellation


async def finish(work: _Work) -> None:
    """Runs `work` and raises its error. After a cancellation, continues as clean_up does."""
    task = spawn(_attempt(work))
    try:
        error = await asyncio.shield(task)
    except asyncio.CancelledError:
        await _linger(task, work)
        raise
    if error:
        raise error


async def clean_up(work: _Work) -> None:
    """Runs `work` despite cancellation, and ignores its error. After the grace period, the work
    continues in the background."""
    await _linger(spawn(_attempt(work)), work)


def clean_up_blocking(work: Callable[[], None]) -> None:
    """As clean_up, with a thread."""
    def attempt() -> None:
        with contextlib.suppress(Error):
            work()

    thread = threading.Thread(target=attempt, name="novakms-cleanup", daemon=True)
    try:
        thread.start()
    except RuntimeError:  # The interpreter is exiting, or the process is at its thread limit.
        attempt()
    else:
        thread.join(_GRACE_S)
