# SPDX-License-Identifier: Apache-2.0
"""asyncio tasks that outlive the cancellation of their caller."""
import asyncio
import contextlib
import sys
import time
from collections.abc import Callable, Coroutine
from typing import Any

from ._errors import Error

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


async def finish(work: Callable[[], Coroutine[Any, Any, None]], grace: float) -> None:
    """Runs `work`, which must have a deadline and be safe to start again, despite cancellation.

    A cancellation is raised when the work is done, because the caller may close the client or the loop
    next. After `grace` seconds it is raised anyway, and the work continues in the background."""
    async def attempt() -> Error | None:
        try:
            await work()
        except Error as failure:
            return failure  # asyncio would log an exception that nobody waits for.
        return None

    task = spawn(attempt())
    try:
        error = await asyncio.shield(task)
    except asyncio.CancelledError:
        deadline = time.monotonic() + grace
        with _anyio_shield():
            while (task.cancelled() or not task.done()) and (left := deadline - time.monotonic()) > 0:
                if task.cancelled():  # A loop that shuts down cancels all of its tasks.
                    task = spawn(attempt())
                with contextlib.suppress(asyncio.CancelledError):
                    await asyncio.wait([task], timeout=left)
        raise
    if error:
        raise error
