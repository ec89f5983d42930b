# SPDX-License-Identifier: Apache-2.0
"""Finds the programs and runs them under supervise.sh."""
import contextlib
import importlib.metadata
import os
import selectors
import shutil
import subprocess
import tempfile
from collections.abc import Mapping
from pathlib import Path
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    import novakms

_HERE = Path(__file__).parent
_DISTRIBUTIONS = {"nova-kms": "novakms-testing", "novakms-agent": "novakms"}


class StartError(Exception):
    """The node or the agent did not start. The message includes their log."""


def _installed_in(name: str) -> list[str]:
    """Returns the directories into which the program's wheel may have installed it."""
    try:
        distribution = importlib.metadata.distribution(_DISTRIBUTIONS[name])
    except importlib.metadata.PackageNotFoundError:
        return []
    for file in distribution.files or []:
        if file.name == name:
            # pip install --target moves the program to bin/ without correcting the list of files.
            return [os.path.dirname(str(file.locate())), str(distribution.locate_file("bin"))]
    return []


def _find(name: str, programs: str | os.PathLike[str] | None) -> str:
    folders = [os.fspath(programs)] if programs else [*_installed_in(name), *os.get_exec_path()]
    for folder in folders:
        if path := shutil.which(os.path.join(os.path.abspath(folder), name)):
            return path
    if programs:
        raise StartError(f"{name} is not in {os.fspath(programs)}")
    raise StartError(f"{name} was not found. Only the linux-x64 wheel of {_DISTRIBUTIONS[name]} "
                     "includes it: install that file, or build the program and put it on the PATH")


class DevKms:
    """A running development node and its agent, with a new master secret and an empty store.

    They get a temporary directory, free ports and a private socket, and none of this process's
    environment. They stop at close(), at the end of a `with` block, or when this process dies.
    """

    socket: str
    """For novakms.connect and novakms.Client, or as NOVAKMS_SOCKET of another program."""
    dev_dir: Path
    """For novakmsctl --dev-dir."""

    def __init__(self, settings: Mapping[str, object] | None = None, *,
                 app: str | os.PathLike[str] | None = None,
                 programs: str | os.PathLike[str] | None = None, timeout: float = 60.0) -> None:
        """Returns when keys are available. Raises StartError otherwise, at the latest after `timeout`
        seconds.

        `app` is the path of an application file, which may be bound to a production cluster.
        `settings` are the node's, such as MASTER_SECRET_HEX or MAX_VALUE_SIZE. `programs` is the
        directory of nova-kms and novakms-agent; by default those of the wheels, or else of the PATH.
        """
        paths = [_find(name, programs) for name in _DISTRIBUTIONS]
        self._has_app = app is not None
        if app is not None:
            paths.append(os.path.abspath(app))
        script = (_HERE / "supervise.sh").read_text()
        env = {"PATH": os.environ.get("PATH", ""),
               **{name: str(value).lower() if isinstance(value, bool) else str(value)
                  for name, value in (settings or {}).items()}}
        self._dir = Path(tempfile.mkdtemp(prefix="novakms-test-")).absolute()
        self._pid = os.getpid()
        self.dev_dir = self._dir / "kms"
        with contextlib.ExitStack() as stack:
            stack.callback(shutil.rmtree, self._dir, ignore_errors=True)
            with open(self._dir / "log", "ab") as log:
                process = subprocess.Popen(
                    ["/bin/sh", "-c", script, "novakms-testing", self._dir, *paths], env=env, bufsize=0,
                    stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, start_new_session=True)
            stack.callback(self._stop, process)
            self.socket = self._read_socket(process, timeout)
            self._stack = stack.pop_all()

    def _read_socket(self, process: "subprocess.Popen[bytes]", timeout: float) -> str:
        assert process.stdout
        with selectors.DefaultSelector() as selector:
            selector.register(process.stdout, selectors.EVENT_READ)
            if not selector.select(timeout):
                why = f"no keys within {timeout:g} s"
            elif line := process.stdout.readline():
                return os.fsdecode(line.removesuffix(b"\n"))
            else:
                why = "a program exited"
        raise StartError(f"the development node and agent did not start: {why}\n{self.log()}")

    @staticmethod
    def _stop(process: "subprocess.Popen[bytes]") -> None:
        assert process.stdin
        # Closing the pipe is not enough while a forked child still has it open.
        with process, contextlib.suppress(BrokenPipeError):
            process.stdin.write(b"\n")

    def client(self) -> "novakms.Client":
        """Returns a new client, which close() closes. With an application file it is a result of
        novakms.connect. Otherwise it uses nova-v2 and quorum by default."""
        # Not at the top: pytest imports this module in every run, also where the SDK is missing.
        import novakms
        if self._has_app:
            return self._stack.enter_context(novakms.connect(self.socket))
        return self._stack.enter_context(novakms.Client(self.socket, kdf="nova-v2", durability="quorum"))

    def log(self) -> str:
        """Returns what the programs have logged so far. It is empty after close()."""
        try:
            return (self._dir / "log").read_text(errors="replace")
        except FileNotFoundError:
            return ""

    def close(self) -> None:
        """Stops the programs and removes their directory. Further calls do nothing, and neither does a
        call in a forked child."""
        if self._pid == os.getpid():
            self._stack.close()

    def __enter__(self) -> "DevKms":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
