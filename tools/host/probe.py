# SPDX-License-Identifier: Apache-2.0
"""Runs the self-test's enclave, and records what it sends. Runs on the host, with Python 3.9.

It uses the nodes' units for the enclave and the relays, so that it tests those too.
src/runtime/self_test/report.h describes the exchange, and report.py judges the record."""
import contextlib
import hashlib
import os
import platform
import re
import subprocess
import threading
import time
from typing import Optional

from install import FILES
from slots import ROOT, SELF_TEST, Failure, Json, journal, run, say, write

CHALLENGE_BYTES = 512 * 1024
LINE_BYTES_MAX = 1024
LINE_COUNT_MAX = 100
EXIT_WAIT_S = 30
CONSOLE_LINE_COUNT = 60
EGRESS, CONSOLE = "nova-kms-self-test-egress.service", "nova-kms-self-test-console.service"
RELAYS = EGRESS, SELF_TEST.relays[0]
ADDRESSES = {"vsock-out": "TCP4-LISTEN:10082,bind=127.0.0.1,reuseaddr",
             "vsock-in": f"TCP4:127.0.0.1:{SELF_TEST.tls_port}"}


class Connection(threading.Thread):
    """Retries until the enclave has sent something, or until close()."""

    def __init__(self, address: str) -> None:
        super().__init__(daemon=True)
        self.address, self.challenge = address, os.urandom(CHALLENGE_BYTES)
        self.lines: list[tuple[float, str]] = []  # With the time of their arrival.
        self.error, self.echo = "", b""
        self.lock, self.closed = threading.Lock(), threading.Event()
        self.socat: Optional[subprocess.Popen[bytes]] = None

    def run(self) -> None:
        while not self.lines and not self.closed.wait(0.2):
            self.attempt()

    def attempt(self) -> None:
        with self.lock, open(os.memfd_create("challenge"), "w+b") as challenge:
            if self.closed.is_set():
                return
            challenge.write(self.challenge)
            challenge.seek(0)
            # One large write fills the relay's buffer, so that the relay makes its largest writes.
            self.socat = socat = subprocess.Popen(
                ["socat", "-b", str(CHALLENGE_BYTES), "-t", "3600", "-", self.address + ",shut-none"],
                stdin=challenge, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        assert socat.stdout is not None
        while len(self.lines) < LINE_COUNT_MAX and (line := socat.stdout.readline(LINE_BYTES_MAX)):
            self.lines.append((time.time(), line.decode(errors="replace").rstrip("\n")))
            if line == b"echo\n":
                self.echo = socat.stdout.read(CHALLENGE_BYTES)
            if line == b"end\n":
                break
        socat.kill()
        self.error = socat.communicate()[1].decode(errors="replace").strip() or self.error

    def has_ended(self) -> bool:
        return bool(self.lines) and not self.is_alive()

    def close(self) -> Json:
        with self.lock:
            self.closed.set()
            if self.socat is not None:
                self.socat.kill()
        if self.is_alive():
            self.join()
        return {"sha256": hashlib.sha256(self.challenge).hexdigest(), "lines": self.lines,
                "echo_sha256": hashlib.sha256(self.echo).hexdigest(), "error": self.error}


def host_facts() -> dict[str, str]:
    """Nothing in them identifies the account or the instance."""
    product, release = ROOT / "sys/class/dmi/id/product_name", ROOT / "etc/system-release"
    return {"instance type": product.read_text().strip() if product.exists() else "unknown",
            "system": release.read_text().strip() if release.exists() else "unknown",
            "host kernel": platform.release(),
            "nitro-cli": run("nitro-cli", "--version").strip(),
            "socat": run("socat", "-V").partition("socat version ")[2].split(" ")[0]}


def start_relays() -> None:
    """Nodes may be using the egress unit, so a copy of it runs on other ports, and without Squid."""
    unit = re.sub(r"(?m)^(Wants|After)=.*\n", "", (FILES / "nova-kms-egress.service").read_text())
    write(ROOT / "run/systemd/system" / EGRESS,
          unit.replace(":10000,", ":10002,").replace(":10080,", ":10082,").encode())
    run("systemctl", "daemon-reload")
    run("systemctl", "start", *RELAYS)


def console() -> str:
    """Boots the image again, in debug mode, and returns the end of its console."""
    say("the enclave sent nothing; booting it again with a console")
    since = f"--since=@{int(time.time())}"
    with contextlib.suppress(Failure):  # The journal has the cause.
        run("systemctl", "start", CONSOLE)
    run("journalctl", "--sync")
    return journal("--unit=" + CONSOLE, since, lines=CONSOLE_LINE_COUNT)


def run_enclave(timeout_s: float) -> Json:
    """Always leaves the enclave stopped."""
    record: Json = {"facts": host_facts()}
    connections = {name: Connection(address) for name, address in ADDRESSES.items()}
    try:
        connections["vsock-out"].start()
        start_relays()
        SELF_TEST.start()
        record["has_booted"] = True
        connections["vsock-in"].start()
        deadline = time.monotonic() + timeout_s
        while SELF_TEST.is_running():
            if any(connection.has_ended() for connection in connections.values()):
                deadline = min(deadline, time.monotonic() + EXIT_WAIT_S)
            if time.monotonic() > deadline:
                break
            time.sleep(0.5)
        record["has_exited"] = not SELF_TEST.is_running()
        for connection in connections.values():
            if record["has_exited"] and connection.lines:
                connection.join(EXIT_WAIT_S)
    except Failure as error:
        record["failure"] = str(error)
    finally:
        record["connections"] = {name: connection.close() for name, connection in connections.items()}
        SELF_TEST.stop()
        run("systemctl", "stop", *RELAYS)
    if not any(connection.lines for connection in connections.values()):
        record["console"] = console()
    return record
