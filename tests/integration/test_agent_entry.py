# SPDX-License-Identifier: Apache-2.0
"""The options that make novakms-agent a service's whole entry point. The enclave is simulated and in
debug mode, so the tests need no cluster. They play the host, and often the program too."""
import contextlib
import os
import pathlib
import signal
import socket
import sys
import tempfile
from collections.abc import Iterator

import pytest

from agent_process import Agent
from chain import free_port
from harness import DEADLINE_S, Node, eventually, program
from plain_runtime import Server, accept, connect, listen, read_all
from scenario import Done, run
import nsm_sim

ADDRESS = "0x" + "11" * 20
FILE = (f"format=2\napp_id=2\nchain_id=1\nkms_app_id=1\napp_registry={ADDRESS}\nkms_registry={ADDRESS}\n"
        f"signer={ADDRESS}\nsigner_generation=0\nderive_generation=0\nderive_kdf=nova-v2\n"
        "nodes=vsock:8001\nhosts=any\n")
LAST_RESPONSE = """\
import socket, sys
server = socket.create_server(("127.0.0.1", int(sys.argv[1])))
print("listening", flush=True)
client = server.accept()[0]
client.sendall(client.recv(1) * 2000000)
"""


class Enclave:
    def __init__(self, stack: contextlib.ExitStack) -> None:
        self.stack, self.keep = stack, stack.enter_context
        self.dir = pathlib.Path(self.keep(tempfile.TemporaryDirectory(prefix="nova-")))
        self.nsm = nsm_sim.Nsm([bytes(48)] * 3)
        stack.callback(nsm_sim.Server(self.nsm, self.dir / "nsm").close)
        (self.dir / "novakms.app").write_text(FILE)
        self.options = "--simulate", self.dir, "--app", self.dir / "novakms.app", "--debug-without-keys"

    def start(self, *words: object) -> Agent:
        agent = self.keep(Agent(*self.options, *words))
        agent.logged("agent.relay pid")
        return agent

    def run(self, *words: object, code: int = 0, **env: str) -> Done:
        return run("env", *(f"{name}={value}" for name, value in env.items()), program("novakms-agent"),
                   *self.options, *words, code=code)


@pytest.fixture
def enclave() -> Iterator[Enclave]:
    with contextlib.ExitStack() as stack:
        yield Enclave(stack)


def exchange(address: pathlib.Path | int, listener: socket.socket) -> None:
    request, response = os.urandom(50000), os.urandom(50000)
    with connect(address) as client:
        client.sendall(request)
        client.shutdown(socket.SHUT_WR)
        with accept(listener) as server:
            assert read_all(server) == request
            server.sendall(response)
        assert read_all(client) == response


def test_only_the_exposed_ports_lead_in(enclave: Enclave) -> None:
    servers = {sock.getsockname()[1]: sock for sock in (enclave.keep(listen(0)) for _ in range(8))}
    agent = enclave.start(*(f"--expose={port}" for port in servers), "--grpc-port=0", "--egress",
                          free_port(), "--", "cat")
    assert {path.name for path in enclave.dir.glob("enclave-*")} == {f"enclave-{n}" for n in servers}
    for port, server in servers.items():
        exchange(enclave.dir / f"enclave-{port}", server)
    assert "repeated" not in agent.log.read_text()


def test_the_proxy_leads_out_also_after_the_relay_was_killed(enclave: Enclave) -> None:
    port = free_port()
    proxy = enclave.keep(listen(enclave.dir / f"parent-{port}"))
    agent = enclave.start("--egress", port, "--", "cat")
    exchange(port, proxy)
    os.kill(int(agent.logged(r"agent.relay pid=(\d+)")), signal.SIGKILL)
    agent.logged("agent.relay status=137")
    exchange(port, proxy)


def test_the_last_response_outlasts_the_program(enclave: Enclave) -> None:
    port = free_port()
    agent = enclave.start("--expose", port, "--", sys.executable, "-c", LAST_RESPONSE, port)
    assert agent.process.stdout.readline() == "listening\n"
    with connect(enclave.dir / f"enclave-{port}") as client:
        client.sendall(b"x")
        assert len(read_all(client)) == 2000000
    assert agent.process.wait(DEADLINE_S) == 0


@pytest.mark.parametrize("option", ["--grpc-port", "--platform-port", "--aws-kms-port", "--egress"])
def test_no_port_of_the_agent_can_be_exposed(enclave: Enclave, option: str) -> None:
    port = free_port()
    done = enclave.run("--expose=1", "--expose", port, option, port, "--", "echo", code=125)
    assert "names a port of the agent" in done.stderr and not done.stdout
    assert not (enclave.dir / f"enclave-{port}").exists()


def test_neither_loopback_nor_plain_http_goes_to_the_host(enclave: Enclave) -> None:
    port = free_port()
    printed = enclave.run("--egress", port, "--aws-kms-port=0", "--", "env", NO_PROXY="db,127.0.0.1",
                          https_proxy="old").stdout
    assert sorted(line for line in printed.lower().splitlines() if "_proxy=" in line) == [
        f"https_proxy=http://127.0.0.1:{port}"] * 2 + [
        "no_proxy=db,127.0.0.1,127.0.0.1,localhost,::1"] * 2


def test_the_directory(enclave: Enclave) -> None:
    assert enclave.run("--chdir", enclave.dir, "--", "cat", "novakms.app").stdout == FILE
    assert "--chdir /missing: No such" in enclave.run("--chdir=/missing", "--", "true", code=126).stderr


@pytest.mark.parametrize("options", [[], ["--log-output"]])
def test_a_traceback_reaches_the_host_only_on_request(enclave: Enclave, options: list[str]) -> None:
    logs: list[bytes] = []
    server = Server(enclave.dir / "parent-10001", lambda sock: logs.append(read_all(sock)))
    enclave.stack.callback(server.close)
    done = enclave.run("--log-vsock=10001", *options, "--", sys.executable, "-c", "1 / 0", code=1)
    log, = eventually("the host has the log", lambda: logs)
    assert "ZeroDivisionError" in done.stderr and (b"ZeroDivisionError" in log) == bool(options)


def test_debug_mode_has_no_secret(enclave: Enclave) -> None:
    done = enclave.run("--secrets-env=TOKEN", "--", "env", TOKEN="inherited")
    assert "NOVAKMS_SOCKET=" in done.stdout and "TOKEN" not in done.stdout


def test_only_debug_mode_starts_without_keys(enclave: Enclave) -> None:
    enclave.nsm.pcrs[:3] = [b"\1" * 48] * 3
    assert not enclave.run("--wait=50ms", "--", "echo", code=125).stdout
    enclave.nsm.failure = "InternalError"
    assert not enclave.run("--", "echo", code=125).stdout


def test_the_same_command_works_on_a_development_node(enclave: Enclave, node: Node) -> None:
    done = enclave.run("--dev-dir", node.dir, "--expose=8000", "--egress=10000", "--", "env")
    assert "are ignored" in done.stderr and "https_proxy" not in done.stdout
    assert not list(enclave.dir.glob("enclave-*"))


@pytest.mark.parametrize("words, text", [
    ("--expose 0 -- true", "from 1 to 65535"),
    ("--expose 1 --expose 1 -- true", "different ports"),
    ("".join(f"--expose {port} " for port in range(1, 10)) + "-- true", "up to 8"),
    ("--expose 1", "need a COMMAND"),
    ("--log-output -- true", "needs --log-vsock"),
    ("--egress 8001 -- true", "must differ"),
    ("--egress 1 --secrets-env no_proxy -- true", "remove them")])
def test_wrong_options(enclave: Enclave, words: str, text: str) -> None:
    assert text in enclave.run(*words.split(), code=2).stderr
