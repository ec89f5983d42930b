# SPDX-License-Identifier: Apache-2.0
"""A host's slots, each of which holds at most one enclave. Runs on the host, with Python 3.9.

systemd alone says whether an enclave runs, and the file slot-NAME.restarts whether restart.py will start
it again. Nothing here sends a command to a running enclave through nitro-cli, for the reason given in
files/nova-kms-enclave@.service."""
import contextlib
import fcntl
import hashlib
import json
import os
import pathlib
import subprocess
import sys
import time
from typing import Any, Iterator, NamedTuple, Optional

ROOT = pathlib.Path(os.environ.get("NOVA_HOST_ROOT", "/"))  # Tests set it.
STATE = ROOT / "var/lib/nova-kms"
START_WAIT_S, STOP_WAIT_S = 300, 120
CLIENT_PORT = 8442  # Reaches whichever slot serves.
Json = dict[str, Any]


class Failure(Exception):
    """The message says what went wrong, and what to do."""


def say(text: str) -> None:
    print(text, file=sys.stderr, flush=True)


def run(*command: str, timeout_s: Optional[float] = None) -> str:
    """Returns the standard output."""
    try:
        done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True,
                              errors="replace", timeout=timeout_s)
    except subprocess.TimeoutExpired:
        raise Failure(f"'{' '.join(command)}' has not finished after {timeout_s} s")
    except OSError as error:
        raise Failure(f"cannot run {command[0]}: {error.strerror}")
    if done.returncode != 0:
        raise Failure(f"'{' '.join(command)}' failed: {(done.stderr or done.stdout).strip()}")
    return done.stdout


def sync_folder(folder: pathlib.Path) -> None:
    """Makes the creation, renaming or removal of its files survive a power failure."""
    descriptor = os.open(folder, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


def write(path: pathlib.Path, content: bytes, mode: int = 0o644) -> None:
    """Replaces the file atomically and durably."""
    path.parent.mkdir(parents=True, exist_ok=True)
    partial = path.with_name(f".{path.name}.partial")
    with partial.open("wb") as file:
        file.write(content)
        os.fchmod(file.fileno(), mode)
        file.flush()
        os.fsync(file.fileno())
    partial.replace(path)
    sync_folder(path.parent)


@contextlib.contextmanager
def host_lock(may_wait: bool = True) -> Iterator[None]:
    """Whatever changes a slot holds this lock."""
    STATE.mkdir(parents=True, exist_ok=True)
    with (STATE / "lock").open("w") as lock:
        os.fchmod(lock.fileno(), 0o600)  # A reader could hold the lock too.
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            if not may_wait:
                raise Failure("another command or a restart is in progress on this host; try again")
            say("waiting for another command on this host")
            fcntl.flock(lock, fcntl.LOCK_EX)
        yield


def journal(*selection: str, lines: int = 20) -> str:
    return run("journalctl", "--no-pager", "--output=cat", f"--lines={lines}", *selection).strip()


def is_active(unit: str) -> bool:
    return "ActiveState=active" in run("systemctl", "show", "--property=ActiveState", unit).split()


class Slot(NamedTuple):
    name: str
    cid: int
    tls_port: int = 0
    pages_port: int = 0

    @property
    def unit(self) -> str:
        return f"nova-kms-enclave@{self.name}.service"

    @property
    def relays(self) -> list[str]:
        return [f"nova-kms-{kind}@{self.name}.service" for kind in ("ingress", "pages")]

    def file(self, suffix: str) -> pathlib.Path:
        return STATE / f"slot-{self.name}.{suffix}"

    def properties(self) -> dict[str, str]:
        shown = run("systemctl", "show", "--property=ActiveState,InvocationID", self.unit)
        return dict(line.split("=", 1) for line in shown.splitlines())

    def is_running(self) -> bool:
        return self.properties()["ActiveState"] not in ("inactive", "failed")

    def will_restart(self) -> bool:
        return self.file("restarts").exists()

    def is_free(self) -> bool:
        return not self.will_restart() and not self.is_running()

    def restarts(self) -> tuple[int, int]:
        """Returns the number of automatic starts, and the Unix time of the latest in milliseconds."""
        try:
            count, started_unix_ms = map(int, self.file("restarts").read_text().split())
        except (FileNotFoundError, ValueError):
            return 0, 0
        return count, started_unix_ms

    def enable_restarts(self) -> None:
        if not self.will_restart():
            write(self.file("restarts"), b"0 0\n")

    def count_restart(self) -> None:
        write(self.file("restarts"), f"{self.restarts()[0] + 1} {int(time.time() * 1000)}\n".encode())

    def settings(self) -> dict[str, str]:
        """Returns what the latest enclave was started with, or nothing."""
        if not self.file("env").exists():
            return {}
        return dict(line.split("=", 1) for line in self.file("env").read_text().splitlines())

    def prepare(self, image: pathlib.Path, request: Json) -> None:
        """Checks the copy of the image, and stores it with the settings of the slot's units."""
        assert not self.is_running()
        content = image.read_bytes()
        if hashlib.sha256(content).hexdigest() != request["sha256"]:
            raise Failure("the image was damaged on its way to the host; repeat the command")
        found = json.loads(run("nitro-cli", "describe-eif", "--eif-path", str(image)))["Measurements"]
        pcrs = [found[f"PCR{index}"] for index in range(3)]
        if pcrs != request["pcrs"]:
            raise Failure(f"nitro-cli computes the PCRs {pcrs}, but the build predicted "
                          f"{request['pcrs']}. Please report this as a bug")
        settings = {"CID": self.cid, "TLS_PORT": self.tls_port, "PAGES_PORT": self.pages_port,
                    "CPUS": request["cpus"], "MEMORY_MIB": request["memory_mib"],
                    "MEASUREMENT": request["measurement"], "STARTED_UNIX_MS": int(time.time() * 1000)}
        write(self.file("eif"), content)
        write(self.file("env"),
              "".join(f"{name}={value}\n" for name, value in settings.items()).encode())

    def start(self) -> None:
        """Returns when the enclave's kernel has booted. Does nothing to a running enclave."""
        try:
            run("systemctl", "start", self.unit, timeout_s=START_WAIT_S)
        except Failure:
            raise Failure(f"the enclave did not start:\n{journal('--unit=' + self.unit)}")

    def stop(self) -> None:
        """Returns when the enclave is gone, and will not be restarted."""
        self.file("restarts").unlink(missing_ok=True)
        sync_folder(STATE)
        try:
            run("systemctl", "kill", "--signal=SIGTERM", self.unit)
        except Failure:
            if self.is_running():
                raise
        deadline = time.monotonic() + STOP_WAIT_S
        while self.is_running():
            if time.monotonic() > deadline:
                raise Failure(f"the enclave still runs after {STOP_WAIT_S} s; "
                              f"see 'systemctl status {self.unit}'")
            time.sleep(0.2)

    def status(self) -> Optional[Json]:
        """Returns the node's /status, read through its relay, or None if it does not respond."""
        request = b"GET /status HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\n\r\n"
        address = f"TCP4:127.0.0.1:{self.pages_port},shut-none"
        try:
            done = subprocess.run(["socat", "-t", "10", "-", address], input=request,
                                  capture_output=True, timeout=15)
            status = json.loads(done.stdout.partition(b"\r\n\r\n")[2])
        except (subprocess.TimeoutExpired, ValueError):
            return None
        return status if isinstance(status, dict) and "status" in status else None

    def describe(self) -> Json:
        properties, settings = self.properties(), self.settings()
        is_running = properties["ActiveState"] not in ("inactive", "failed")
        will_restart, (restart_count, restarted_unix_ms) = self.will_restart(), self.restarts()
        status = self.status() if is_running else None
        return {"name": self.name, "port": self.tls_port, "is_running": is_running,
                "will_restart": will_restart, "is_free": not is_running and not will_restart,
                "id": properties["InvocationID"][:8] if is_running else "",
                "measurement": settings.get("MEASUREMENT", ""), "restart_count": restart_count,
                "started_unix_ms": max(int(settings.get("STARTED_UNIX_MS", 0)), restarted_unix_ms),
                "health": status and (status.get("reason") or status["status"]),
                "wallet": status and status.get("node", {}).get("tee_wallet")}


SLOTS = Slot("a", 16, 8443, 8000), Slot("b", 17, 8444, 8001)
SELF_TEST = Slot("self-test", 18, 8445)  # It borrows the CPUs and the memory of a free slot.
