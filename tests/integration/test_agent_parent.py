# SPDX-License-Identifier: Apache-2.0
"""novakms-agent as an image's entry point: command line, socket, children, signals, exit status."""
import contextlib
import os
import pathlib
import re
import signal
import socket
import subprocess
import sys
import tempfile
from collections.abc import Iterator

import pytest

import harness
from agent_process import Agent, fails
from harness import DEADLINE_S, Node, eventually


def run(*arguments: object, **env: str) -> "subprocess.CompletedProcess[str]":
    environment = harness.plain_environment(env)
    # These are for novakmsctl; the agent has no such settings.
    del environment["NOVAKMS_ATTESTATION_ROOT"], environment["NOVAKMS_ANCHOR_DIR"]
    return subprocess.run([harness.program("novakms-agent"), *map(str, arguments)], text=True,
                          capture_output=True, timeout=DEADLINE_S, env=environment)


def refused(code: int, text: str, *arguments: object) -> None:
    done = run(*arguments)
    assert (done.returncode, done.stdout) == (code, "")
    assert re.fullmatch(f"novakms-agent: .*{text}.*\n", done.stderr), done.stderr


@pytest.fixture
def empty() -> Iterator[pathlib.Path]:
    """A directory without a node, whose path leaves room for a socket's."""
    with tempfile.TemporaryDirectory() as name:
        yield pathlib.Path(name)


def test_usage(empty: pathlib.Path) -> None:
    refused(2, "no node given")
    refused(2, "no identity given", "--registry", empty)
    for line, text in {"app": "Write -- before", "--": "needs a COMMAND", "--wait 5": "a time",
                       "--wait": "needs a value", "--grpc-port 65536": "a port",
                       "--odyn u --identity f": "one identity"}.items():
        refused(2, text, "--dev-dir", empty, *line.split())


def test_the_man_page_names_everything() -> None:
    page = (harness.ROOT / "src/client/agent/novakms-agent.1").read_text().replace("\\-", "-")
    words = re.findall(r"--[a-z][a-z-]+|NOVAKMS_\w+", run("--help").stdout)
    assert "--wait" in words and [word for word in words if word not in page] == []


def test_an_unsafe_or_occupied_socket_path_is_refused(empty: pathlib.Path) -> None:
    (empty / "open").mkdir()
    (empty / "open").chmod(0o750)
    (empty / "link").symlink_to(empty)
    (empty / "file").touch()
    with socket.socket(socket.AF_UNIX) as other, Agent("--dev-dir", empty, "--socket", empty / "s"):
        other.bind(str(empty / "other"))
        for name, text in 2 * [("open/s", "0700"), ("link/t", "no link"), ("x" * 108, "allows 107"),
                               ("file", "in use"), ("other", "in use"), ("s", "another agent")]:
            refused(125, text, "--dev-dir", empty, "--socket", empty / name, "--", "echo", "started")


def has_ended(pid: int) -> bool:
    with contextlib.suppress(OSError):
        return ") Z " in pathlib.Path(f"/proc/{pid}/stat").read_text()
    return True


def test_a_killed_parent_leaves_nothing_in_the_way(node: Node, empty: pathlib.Path) -> None:
    options = "--dev-dir", node.dir, "--socket", empty / "s"
    with Agent(*options, "--", "sh", "-c", "echo $$; exec cat") as first:
        children = first.pid(), int(first.process.stdout.readline())
        first.process.kill()
        first.process.wait()
        eventually("its children end", lambda: all(map(has_ended, children)))
    with Agent(*options) as second:
        second.call("WhoAmI")


def test_the_exit_status_is_the_applications(empty: pathlib.Path) -> None:
    for code, *command in [(0, "true"), (42, "sh", "-c", "exit 42"), (143, "sh", "-c", "kill $$"),
                           (126, empty), (127, empty / "missing")]:
        assert run("--dev-dir", empty, "--", *command).returncode == code


def test_the_application_inherits_only_the_socket(empty: pathlib.Path) -> None:
    shown = run("--", "env", NOVAKMS_DEV_DIR=str(empty), NOVAKMS_TIMEOUT="1s", OWN="kept").stdout
    assert re.findall(r"^NOVAKMS\w+", shown, re.M) == ["NOVAKMS_SOCKET"] and "OWN=kept\n" in shown
    for command in ["ls", "/proc/self/fd"], ["grep", "^Sig[BI]", "/proc/self/status"]:
        alone = subprocess.check_output(command, text=True)
        assert run("--dev-dir", empty, "--grpc-port", 0, "--", *command).stdout == alone


LISTENER = """
import signal
signal.pthread_sigmask(signal.SIG_BLOCK, signal.valid_signals())
print(0, flush=True)
while (number := signal.sigwait(signal.valid_signals())) != signal.SIGUSR2:
    print(int(number), flush=True)
"""


def test_signals_are_forwarded_and_keys_served_until_the_exit(node: Node) -> None:
    with Agent("--dev-dir", node.dir, "--", sys.executable, "-c", LISTENER) as agent:
        agent.process.stdout.readline()
        for number in signal.SIGTERM, signal.SIGINT, signal.SIGHUP, signal.SIGUSR1:
            agent.process.send_signal(number)
            assert int(agent.process.stdout.readline()) == number
        os.killpg(agent.process.pid, signal.SIGTERM)
        agent.call("WhoAmI")
        agent.process.send_signal(signal.SIGUSR2)


def test_orphans_are_reaped(empty: pathlib.Path) -> None:
    script = "exec 3<&0; echo $(cat <&3 >/dev/null & echo $!); exec cat"
    with Agent("--dev-dir", empty, "--", "sh", "-c", script) as agent:
        orphan = int(agent.process.stdout.readline())
        status = pathlib.Path(f"/proc/{orphan}/status")
        assert f"PPid:\t{agent.process.pid}\n" in status.read_text()
        os.kill(orphan, signal.SIGKILL)
        eventually("no zombie stays", lambda: not os.path.exists(status))


def test_wait_holds_the_application_back(node: Node, empty: pathlib.Path) -> None:
    later = empty / "later"
    with Agent("--dev-dir", later, "--wait", "1d", "--", "test", "-e", later) as agent:
        agent.kill()
        with fails("UNAVAILABLE", "is `nova-kms --dev` running?"):
            agent.call("WhoAmI")
        later.symlink_to(node.dir)


def test_waiting_ends(empty: pathlib.Path) -> None:
    done = run("--dev-dir", empty, "--wait", "10ms", "--", "echo", "started")
    assert (done.returncode, done.stdout) == (0, "started\n") and "no keys within" in done.stderr
    with Agent("--dev-dir", empty, "--wait", "1d", "--", "echo", "started") as agent:
        agent.process.terminate()
        assert (agent.process.wait(DEADLINE_S), agent.process.stdout.read()) == (143, "")
