# SPDX-License-Identifier: Apache-2.0
"""The only code of the tests and tools that stops a process with a signal."""
import contextlib
import os
import signal
import subprocess
from collections.abc import Iterator
from typing import Any


@contextlib.contextmanager
def paused(*processes: subprocess.Popen[Any] | None) -> Iterator[None]:
    """No thread of these child processes runs within the block. They continue however it is left."""
    with contextlib.ExitStack() as stack:
        for process in processes:
            assert process and process.poll() is None, "the process is not running"
            stack.callback(process.send_signal, signal.SIGCONT)
            process.send_signal(signal.SIGSTOP)
            # The signal is asynchronous: until the stop is reported, a thread can still respond.
            event = os.waitid(os.P_PID, process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)
            assert event and event.si_code == os.CLD_STOPPED, "the process has exited"
        yield
