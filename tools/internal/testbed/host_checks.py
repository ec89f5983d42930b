# SPDX-License-Identifier: Apache-2.0
"""The checks of tools/simulators/host: one host's life, from version 0.5.0 on. They run in order."""
from __future__ import annotations

import argparse
import contextlib
import os
import pathlib
import re
import shutil
import socket
import subprocess
import sys
from collections.abc import Callable

import nsm_sim
from devnet_base import ROOT, Failure, until
from enclave_checks import LOGS, run_checks
from enclave_plain import PROGRAMS, connect
from host_guest import ADDRESS, WAIT_S, Guest
from hosts import TOOLS

sys.path.append(str(TOOLS))
import remote  # noqa: E402
from slots import CLIENT_PORT, SELF_TEST, SLOTS  # noqa: E402

RELEASE = "d4b7c48f"  # 0.5.0
A, B, APPLICATION = SLOTS[0].cid, SLOTS[1].cid, 19
BULK = b"x" * 512 * 1024 + b"\n"
# The guest has no chain. This cast shows whether the service can read its key.
CAST = f"""#!/bin/sh
case $* in
"wallet new"*) echo key >registrar ;;
*--keystore*) for word; do case $word in /*) cat "$word" >/dev/null || exit ;; esac; done
    echo 0x{"11" * 20} ;;
*) echo 1 ;;
esac
"""


def ask(sock: socket.socket, line: bytes) -> bytes:
    sock.settimeout(WAIT_S)
    sock.sendall(line)
    with sock.makefile("rb") as lines:
        return lines.readline()


def wait(failure: str, condition: Callable[[], object]) -> None:
    until(failure, condition, WAIT_S, pause_s=1)


class Checks:
    def __init__(self, guest: Guest) -> None:
        self.guest = guest
        os.environ["PATH"] = guest.env["PATH"]
        self.host = remote.Host("guest", argparse.Namespace(user="root", identity=None))
        shutil.copytree(TOOLS, guest.root / "root/tools/host")
        guest.write("root/contracts/node_modules/.bin/cast", CAST)
        guest.write("root/build/bin/novakmsctl", "#!/bin/sh\nexit 5\n")
        guest.write("root/kms.cluster", "rpc_url = http://127.0.0.1:1\n")

    def run(self, tool: str, *args: str | pathlib.Path, status: int = 0) -> str:
        done = self.guest.run(tool, *args, timeout_s=WAIT_S)
        assert done.returncode == status, done.stdout + done.stderr
        return done.stdout

    def dial(self, port: int) -> socket.socket:
        return self.guest.session(f"socat -b 262144 -t 0 - TCP4:127.0.0.1:{port}; echo closed")

    def await_port(self, port: int, cid: int) -> None:
        def reaches() -> bool:
            with self.dial(port) as sock:
                return ask(sock, b"cid\n") == b"%d\n" % cid
        wait(f"enclave {cid} did not start", lambda: cid in self.guest.running())
        wait(f"port {port} did not reach enclave {cid}", reaches)

    def await_console(self, pattern: str) -> None:
        wait(f"the journal lacks {pattern}",
             lambda: re.search(pattern, self.guest.consoles[-1].read_text(errors="replace")))

    def crash(self, cid: int) -> None:
        self.guest.enclaves[cid].kill()
        self.guest.enclaves[cid].wait()

    def released(self) -> None:
        """the guest boots, and version 0.5.0 starts a node"""
        archive = subprocess.check_output(["git", "-C", ROOT, "archive", RELEASE, "tools/host",
                                           "tools/release"])
        subprocess.run(["tar", "-x", "-C", self.guest.folder], input=archive, check=True)
        self.guest.boot()
        self.run(f"{self.guest.folder}/tools/host/enclaves", "start", self.guest.image("old"), "guest")

    def install(self) -> None:
        """installing this release adds the client port, and keeps the enclave and its connections"""
        before = self.guest.running()
        with self.dial(SLOTS[0].tls_port) as caller:
            assert ask(caller, BULK) == BULK
            assert self.guest.vsock.largest_packet_bytes > 32000, "0.5.0's large packets were not seen"
            self.run("enclaves", "install", "guest")
            assert ask(caller, b"again\n") == b"again\n"
        self.await_port(CLIENT_PORT, A)
        assert not self.guest.succeeds(f"systemctl restart {SLOTS[0].unit}")
        assert self.guest.succeeds("systemctl restart nova-kms-restart@a")
        assert self.guest.running() == before

    def relays(self) -> None:
        """bulk data crosses the egress, Squid and the client port in packets of at most 16 KiB"""
        self.guest.vsock.largest_packet_bytes = 0
        with connect(self.guest.sockets(A) / "parent-10000") as sock:
            assert b" 200 " in ask(sock, f"CONNECT {ADDRESS}:{CLIENT_PORT} HTTP/1.1\r\n\r\n".encode())
            assert ask(sock, BULK) == BULK
        assert 0 < self.guest.vsock.largest_packet_bytes <= 16384
        with connect(self.guest.sockets(A) / "parent-10001") as sock:
            sock.sendall(b"a line of the log\n")
            self.await_console(r"nova-kms-a\[\d+\]: a line of the log")

    def self_test(self) -> None:
        """the self-test runs beside the node, and shows the console of a silent enclave"""
        image, folder = self.guest.image("test"), self.guest.sockets(SELF_TEST.cid)
        module = nsm_sim.Nsm([bytes.fromhex(pcr) for pcr in remote.read_image(image).pcrs])
        before = self.guest.running()
        self.guest.commands[SELF_TEST.cid] = [f"{PROGRAMS}/nova-self-test", "--simulate", str(folder)]
        with contextlib.closing(nsm_sim.Server(module, folder / "nsm")):
            report = self.run("self-test", "guest", "--image", image, status=1)
        assert {"vsock-out", "vsock-in", "exit"} <= set(re.findall(r"passed +(\S+)", report)), report
        self.guest.commands[SELF_TEST.cid] = ["echo", "Kernel panic"]
        report = self.run("self-test", "guest", "--image", image, status=1)
        assert "  | Kernel panic" in report and self.guest.running() == before, report

    def upgrade(self) -> None:
        """after an upgrade, the client port reaches the other slot"""
        self.run("enclaves", "start", self.guest.image("new"), "guest")
        self.run("enclaves", "stop", "guest:8443")
        self.await_port(CLIENT_PORT, B)

    def restarts(self) -> None:
        """a crashed enclave restarts in its slot, later each time"""
        for delay_s in 2, 4:
            self.crash(B)
            self.await_console(f"slot b; starting its image in {delay_s} s")
            self.await_port(CLIENT_PORT, B)

    def supervisor(self) -> None:
        """the supervisor's unit, installed as in the manual, reads its key and serves its metrics"""
        page = (ROOT / "docs/operators/supervisor.md").read_text()
        steps = page.partition("## Install it")[2].partition("\n## ")[0]
        commands = " && ".join(re.findall(r"(?m)^ +((?:sudo|echo) (?!journalctl).*)", steps))
        assert self.guest.succeeds("cd /root && " + commands.replace("0xMEASUREMENT", "0x" + "ab" * 32))
        self.await_supervisor()

    def await_supervisor(self) -> None:
        self.await_console("metrics: http://127.0.0.1:9750/metrics|nova-kms-supervisor.service: Failed")
        assert "nova_supervisor_page" in self.guest.output("curl -s http://127.0.0.1:9750/metrics")

    def reboot(self) -> None:
        """after a reboot, the node and the supervisor return, and the stopped slot stays free"""
        before = self.host.survey(WAIT_S)
        self.host.reboot(before)
        self.guest.machine.qemu.wait(WAIT_S)
        self.await_console("reboot: Restarting system")
        self.guest.boot()
        self.await_port(CLIENT_PORT, B)
        after = self.host.survey(WAIT_S)
        assert after["boot_id"] != before["boot_id"] and list(self.guest.running()) == [B]
        assert after["slots"][0]["is_free"] and after["slots"][1]["restart_count"] == 3, after
        self.await_supervisor()

    def application(self) -> None:
        """an application's enclave has its relays, and restarts after a crash"""
        self.run("enclaves", "stop", "--destroy", self.host.survey(WAIT_S)["slots"][1]["id"],
                 "guest:8444")
        # The application's own published port stands in for a node.
        self.run("application", "start", self.guest.image("application"), "guest", "--wait=0",
                 "--publish=443:8443", "--nodes=localhost:443")
        self.await_application()
        self.crash(APPLICATION)
        self.await_application()

    def await_application(self) -> None:
        self.await_port(443, APPLICATION)
        with connect(self.guest.sockets(APPLICATION) / "parent-8001") as sock:
            assert ask(sock, BULK) == BULK
        assert self.guest.vsock.largest_packet_bytes <= 16384

    def power_failure(self) -> None:
        """after a power failure, the application returns, and no stopped node does"""
        self.guest.boot()
        self.await_application()
        assert all(slot["is_free"] for slot in self.host.survey(WAIT_S)["slots"])
        self.run("application", "stop", "guest")
        wait("the application did not stop", lambda: not self.guest.running())


def main() -> int:
    os.umask(0o022)
    LOGS.mkdir(parents=True, exist_ok=True)
    with contextlib.closing(Guest(LOGS)) as guest:
        checks = Checks(guest)
        counts = run_checks([
            (checks.released, True), (checks.install, True), (checks.relays, False),
            (checks.self_test, False), (checks.upgrade, True), (checks.restarts, True),
            (checks.supervisor, False), (checks.reboot, False), (checks.application, True),
            (checks.power_failure, True)], guest.consoles)
    print("%d passed, %d failed, %d skipped" % counts)
    return int(counts[1] > 0)


if __name__ == "__main__":
    try:
        sys.exit(main())
    except Failure as failure:
        sys.exit(f"error: {failure}")
