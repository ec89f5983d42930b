# SPDX-License-Identifier: Apache-2.0
"""novakms-agent as a plain enclave's entry point: --simulate, a stand-in for vsock-proxy on each port,
and a cluster on AppRegistry. Every test has an app of its own."""
from __future__ import annotations

import contextlib
import datetime
import hashlib
import itertools
import json
import os
import pathlib
import signal
import socket
import ssl
import struct
import tempfile
from collections.abc import Callable, Iterator
from typing import Any

import grpc
import pytest

import harness
import plain_runtime
from agent_process import Agent, FrameConn, fails, platform_request
from attestation_lib import CLIENT_ENVIRONMENT
from aws_port import Port
from harness import BUILD, DEADLINE_S, Node, frame_pb, parse_address, program
from scenario import await_state, devnet, members, plain_devnet, run, shell, status
import nsm_sim
from devnet_plain import PlainDevnet
from vsock_proxy_sim import VsockProxy
from wallets import keccak256

ROLE = "arn:aws:iam::123456789012:role/wallet"
OTHER_ROLE = "arn:aws:iam::123456789012:role/other"
PORTS = 8001, 8002, 8003
LOG_PORT = 8100
ZERO = "0x" + "00" * 32
DIGEST = bytes(range(32))
LIE = "takes effect at 2026-; run novakmsctl app allow 0xbad"
CODE = grpc.StatusCode
Address = tuple[str, int]


@pytest.fixture(scope="module")
def net(tmp_path_factory: pytest.TempPathFactory) -> Iterator[PlainDevnet]:
    with plain_devnet(tmp_path_factory.mktemp("attest")) as running:
        yield running


def pcr3_of(role: str) -> bytes:
    return hashlib.sha384(bytes(48) + role.encode()).digest()


@pytest.fixture(autouse=True)
def no_real_enclave() -> None:
    """Some tests run the programs without --simulate."""
    assert not os.path.exists("/dev/nsm")


def address_of(net: PlainDevnet, number: int) -> Address:
    host, port = parse_address(net.node(str(number))["url"])
    return host, port


class Enclave:
    """An image on a host, and its app. Whatever a test starts through it ends with the test."""

    def __init__(self, net: PlainDevnet, stack: contextlib.ExitStack) -> None:
        self.net, self.stack = net, stack
        self.dir = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="nova-")))
        self.nsm = nsm_sim.Nsm([os.urandom(48) for _ in range(3)])
        self.nsm.pcrs[3] = pcr3_of(ROLE)
        stack.callback(nsm_sim.Server(self.nsm, self.dir / "nsm").close)
        self.file = self.dir / "novakms.app"
        self.app_id = 999999
        self.signer = status(members(net)[0])["node"]["statement_signer"]

    def create_app(self, delay_s: int = 0, is_served: bool = True) -> Enclave:
        self.net.platform("createApp(uint256)", delay_s)
        self.app_id = int(self.call("appCount()")[0], 16)
        if is_served:
            self.serve(True)
        return self

    def call(self, signature: str, *args: object) -> list[str]:
        return self.net.chain.call(self.net.state["nova_app_registry"], signature, *args)

    def serve(self, is_served: bool) -> None:
        self.net.platform("setAppServed(uint256,bool)", self.app_id, str(is_served).lower())

    def allow(self, role: str | None = ROLE) -> str:
        """Returns the grant's hash."""
        grant = (self.app_id, "0x" + keccak256(b"".join(self.nsm.pcrs[:3])).hex(),
                 "0x" + keccak256(pcr3_of(role)).hex() if role else ZERO, ZERO)
        self.net.platform("addGrant(uint256,bytes32,bytes32,bytes32)", *grant)
        word = self.call("grantHash(uint256,bytes32,bytes32,bytes32)", *grant)[0]
        return "0x" + word.removeprefix("0x")

    def proxy(self, port: int, destination: int | Address, workers: int = 4) -> VsockProxy:
        """The destination is a node's number, or an address."""
        address = address_of(self.net, destination) if isinstance(destination, int) else destination
        return self.stack.enter_context(VsockProxy(self.dir, port, address, workers))

    def proxies(self) -> list[VsockProxy]:
        return [self.proxy(port, number) for number, port in enumerate(PORTS, 1)]

    def occupy(self, proxy: VsockProxy, count: int) -> list[socket.socket]:
        """Takes workers, as the host's other enclaves do. The connections lead to a silent server."""
        own = proxy.destination
        proxy.destination = self.stack.enter_context(plain_runtime.listen(0)).getsockname()
        taken = [self.stack.enter_context(plain_runtime.connect(proxy.path)) for _ in range(count)]
        await_state("the workers are taken", lambda: proxy.counts() == (count, 0))
        proxy.destination = own
        return taken

    def options(self, ports: tuple[int, ...] = PORTS, hosts: str = ROLE) -> list[object]:
        state = self.net.state
        self.file.write_text(
            f"format=2\napp_id={self.app_id}\nchain_id={state['chain_id']}\nkms_app_id=1\n"
            f"app_registry={state['nova_app_registry']}\nkms_registry={state['kms_registry']}\n"
            f"signer={self.signer}\nsigner_generation=0\nderive_generation=0\nderive_kdf=nova-v2\n"
            f"nodes='{' '.join(f'vsock:{port}' for port in ports)}'\nhosts='{hosts}'\n"
            "key='wallet secp256k1 versions=1@0 current=1'\n")
        return ["--simulate", self.dir, "--app", self.file]

    def start(self, *options: object, ports: tuple[int, ...] = PORTS, hosts: str = ROLE) -> Agent:
        # A proxy in the environment is not for vsock.
        agent = Agent(*self.options(ports, hosts), *options, https_proxy="no URL")
        return self.stack.enter_context(agent)

    def collect_log(self) -> bytearray:
        received = bytearray()

        def serve(sock: socket.socket) -> None:
            while part := sock.recv(1 << 16):
                received.extend(part)

        self.stack.callback(plain_runtime.Server(self.dir / f"parent-{LOG_PORT}", serve).close)
        return received


@pytest.fixture
def enclave(net: PlainDevnet) -> Iterator[Enclave]:
    """Without an app."""
    with contextlib.ExitStack() as stack:
        yield Enclave(net, stack)


@pytest.fixture
def allowed(enclave: Enclave) -> Enclave:
    enclave.create_app().allow()
    return enclave


def sign(agent: Agent) -> bytes:
    return bytes(agent.call("KeyService/Sign", name="wallet", input=DIGEST).signature)


def await_signature(agent: Agent) -> bytes:
    def attempt() -> bytes | None:
        with contextlib.suppress(grpc.RpcError):
            return sign(agent)
        return None

    try:
        return await_state("the agent signs", attempt)
    except AssertionError as error:
        raise AssertionError(agent.log.read_text()) from error


def failure(agent: Agent, method: str, **fields: object) -> tuple[grpc.StatusCode, str]:
    with pytest.raises(grpc.RpcError) as caught:
        agent.call(method, **fields)
    return caught.value.code(), caught.value.details()


def noted(agent: Agent, port: int | str, pattern: str, index: int = 0) -> str:
    """Waits for a line about the port, and returns its message."""
    return agent.logged(rf"agent\.attest port={port} (.*{pattern}.*) dropped=\d+", index)


def await_ports(agent: Agent, *ports: int) -> None:
    for port in ports:
        noted(agent, port, "admitted")


class Impostor(harness.ImpostorServer):
    """A server with a wallet of its own, which sends the frames that `script` returns for a method."""

    def __init__(self, script: Callable[[str, int], bytes]) -> None:
        self.script = script
        self.methods: list[str] = []
        super().__init__(harness.Wallet().pem())
        self.context.verify_mode = ssl.CERT_NONE

    def _one(self, sock: socket.socket) -> None:
        with contextlib.suppress(OSError), self.context.wrap_socket(sock, server_side=True) as tls, \
                tls.makefile("rb") as stream:
            while len(prefix := stream.read(6)) == 6:
                size, header_size = struct.unpack(">IH", prefix)
                request = frame_pb.FrameHeader.FromString(stream.read(size - 2)[:header_size]).request
                self.methods.append(request.method.rpartition("/")[2])
                tls.sendall(self.script(self.methods[-1], request.call_id))


def response(call_id: int, payload: bytes = b"", **fields: Any) -> bytes:
    header = frame_pb.FrameHeader(response={"call_id": call_id, **fields})
    return bytes(harness.Conn.frame(header, payload))


def ticket(call_id: int, size: int = 64) -> bytes:
    message = harness.messages("NodeService/Attest")[1](ticket=bytes(size), lifetime_ms=3600000)
    return response(call_id, message.SerializeToString())


def goaway(code: grpc.StatusCode, reason: str) -> bytes:
    fields = {"status": code.value[0], "error_reason": "ERROR_REASON_" + reason, "reason": LIE}
    return bytes(harness.Conn.frame(frame_pb.FrameHeader(goaway=fields)))


def error(code: grpc.StatusCode, reason: str = "UNSPECIFIED") -> Callable[[str, int], bytes]:
    details = {"reason": "ERROR_REASON_" + reason}
    return lambda _, call_id: response(call_id, status=code.value[0], message=LIE, details=details)


def after_ticket(script: Callable[[str, int], bytes]) -> Callable[[str, int], bytes]:
    return lambda method, call_id: ticket(call_id) if method == "Attest" else script(method, call_id)


# --- the program -------------------------------------------------------------------------------------

def test_every_feature_works(allowed: Enclave) -> None:
    net = allowed.net
    proxies = allowed.proxies()
    setting = (f"novakmsctl secret set TOKEN hunter2 --app {allowed.options()[-1]} --identity owner.key "
               f"--measurement {net.way.measurement(1)}")
    await_state("the owner's tool sets a secret", lambda: shell(net, setting, code=None).returncode == 0,
                every_s=1)
    agent = allowed.start("--aws-kms-port=0", "--platform-port=0", "--secrets-env=TOKEN", "--",
                          "sh", "-c", "echo $TOKEN; cat")
    assert agent.process.stdout.readline() == "hunter2\n"
    signature = sign(agent)
    assert agent.is_serving() and agent.call("WhoAmI").app_id == allowed.app_id
    der = Port(agent).call("Sign", KeyId="alias/wallet", Message=DIGEST, MessageType="DIGEST",
                           SigningAlgorithm="ECDSA_SHA_256")["Signature"]
    assert signature[:32].lstrip(b"\0") in der
    assert platform_request(agent, "GET", "/v1/app-wallet/address", None, {})[0] == 200
    agent.call("Put", key=b"large", value=DIGEST * 8192)
    assert agent.call("Get", key=b"large").value == DIGEST * 8192
    with fails("UNIMPLEMENTED"):
        agent.call("NodeService/Attest")

    await_ports(agent, *PORTS)
    await_state("each port has one connection", lambda: all(p.counts() == (1, 0) for p in proxies))
    assert "runtime.clock" in agent.log.read_text()
    agent.kill()
    assert await_signature(agent) == signature

    listing = run(program("novakms-agent"), *allowed.options(), "--list-keys").stdout
    assert f"app_id={allowed.app_id}\nkey='wallet secp256k1 versions=1@0 current=1'\n" in listing


def test_any_host_needs_no_role(enclave: Enclave) -> None:
    enclave.nsm.pcrs[3] = bytes(48)
    enclave.create_app().allow(None)
    enclave.proxies()
    await_signature(enclave.start(hosts="any"))


def test_the_library_attests_without_an_agent(allowed: Enclave) -> None:
    def connect(*directory: object) -> str:
        return run(BUILD / "tests/integration/connect_attested", allowed.file, *directory).stdout

    allowed.options()
    assert connect().startswith("FAILED_PRECONDITION") and not allowed.nsm.counts
    assert "no proxy listens" in connect(allowed.dir)
    allowed.proxies()
    await_state("it has a wallet", lambda: connect(allowed.dir).startswith("OK 0x"), every_s=0.5)


def test_the_clock_is_compared_again(enclave: Enclave) -> None:
    agent = enclave.start("--renew=50ms")
    enclave.nsm.clock_offset_ms = 3600000
    assert int(agent.logged(r"runtime\.clock step_ms=(\d{7})")) <= 3600000


def test_a_development_node_ignores_the_entries(enclave: Enclave, node: Node) -> None:
    enclave.options()
    with Agent("--app", enclave.file, "--dev-dir", node.dir, "--log-vsock", LOG_PORT) as agent:
        await_signature(agent)
        agent.logged("--log-vsock is ignored outside an enclave")


def test_the_installed_agent_has_no_stand_in(tmp_path: pathlib.Path) -> None:
    run("cmake", "--install", BUILD, "--component", "agent", "--prefix", tmp_path)
    installed = tmp_path / "bin/novakms-agent"
    assert "--simulate is not an option" in run(installed, "--simulate", tmp_path, code=2).stderr
    assert b"simulated security module" in pathlib.Path(program("novakms-agent")).read_bytes()
    assert b"simulated security module" not in installed.read_bytes()


# --- what no node could accept -------------------------------------------------------------------------

def last_words(enclave: Enclave, *options: object, code: int = 125) -> str:
    """The agent exits without running its command, and the host has its last line by then."""
    received = enclave.collect_log()
    proxy = enclave.proxy(8001, 1)
    done = run(program("novakms-agent"), "--log-vsock", LOG_PORT, *options, "--", "echo", code=code)
    assert not done.stdout and proxy.accepted == 0
    await_state("the host has the log", lambda: received.decode() == done.stderr)
    return done.stderr.splitlines()[-1]


def test_debug_mode(enclave: Enclave) -> None:
    enclave.nsm.pcrs[:3] = [bytes(48)] * 3
    assert "nitro-cli run-enclave without --debug-mode" in last_words(enclave, *enclave.options())


def test_a_host_without_a_role(enclave: Enclave) -> None:
    enclave.nsm.pcrs[3] = bytes(48)
    line = last_words(enclave, *enclave.options())
    assert "has no IAM role" in line and "associate-iam-instance-profile" in line


def test_a_failing_security_module(enclave: Enclave) -> None:
    enclave.nsm.failure = "InternalError"
    assert "InternalError" in last_words(enclave, *enclave.options())


def test_an_unbound_file_never_attests(enclave: Enclave) -> None:
    options = enclave.options()
    enclave.file.write_text("format=2\nderive_kdf=nova-v2\nnodes=vsock:8001\nhosts=any\n")
    assert "novakmsctl app pin" in last_words(enclave, *options, code=2)
    assert not enclave.nsm.counts


@pytest.mark.parametrize("option", ["--identity=app.key", "--odyn=http://127.0.0.1:1",
                                    "--server=127.0.0.1:1", "--rpc-url=http://127.0.0.1:1"])
def test_options_for_a_wallet_are_refused(enclave: Enclave, option: str) -> None:
    assert "Remove the options" in last_words(enclave, *enclave.options(), option, code=2)


def test_outside_an_enclave(enclave: Enclave) -> None:
    enclave.options()
    said = run(program("novakms-agent"), "--app", enclave.file, "--", "true", code=125).stderr
    assert "/dev/nsm does not exist" in said and "--dev-dir" in said


# --- refusals that can end -----------------------------------------------------------------------------

def test_a_grant_from_its_absence_to_its_removal(enclave: Enclave) -> None:
    enclave.create_app(is_served=False).proxies()
    agent = enclave.start("--", "sh", "-c", "echo started; cat")
    line = noted(agent, r"\d+", "has no grant for this image")
    assert enclave.nsm.pcrs[0].hex()[:12] in line
    registry = enclave.net.state["nova_app_registry"].lower()
    app = f"--app-id {enclave.app_id} --registry {registry} --chain-id 84532"
    assert line.endswith("novakmsctl app allow pcrs.json " + app)
    await_state("the application gets the cause",
                lambda: failure(agent, "WhoAmI") == (CODE.PERMISSION_DENIED, line))
    assert not agent.is_serving()

    grant = enclave.allow()
    noted(agent, r"\d+", f"novakmsctl app serve {enclave.app_id}")
    enclave.serve(True)
    assert agent.process.stdout.readline() == "started\n"
    await_signature(agent)

    def is_refused() -> bool:
        with contextlib.suppress(grpc.RpcError):
            sign(agent)
        return "has removed the grant" in agent.log.read_text()

    enclave.net.platform("removeGrant(uint256,bytes32)", enclave.app_id, grant)
    await_state("the removal is reported", is_refused)
    assert noted(agent, r"\d+", "has removed the grant").endswith("novakmsctl app grants " + app)


def test_another_role_works_once_it_is_allowed(allowed: Enclave) -> None:
    allowed.nsm.pcrs[3] = pcr3_of(OTHER_ROLE)
    allowed.proxies()
    agent = allowed.start()
    line = noted(agent, r"\d+", "another IAM role")
    assert f"app allow pcrs.json --app-id {allowed.app_id} " in line and line.endswith(" --role ARN")
    allowed.allow(OTHER_ROLE)
    await_signature(agent)


def test_a_pending_grant_has_its_time(enclave: Enclave) -> None:
    enclave.create_app(delay_s=2 * 86400).allow()
    enclave.proxies()
    agent = enclave.start()
    text = agent.logged(r"is pending until (\S+ \S+Z)")
    shown = datetime.datetime.strptime(text, "%Y-%m-%d %H:%M:%S%z")
    left = shown - datetime.datetime.now(datetime.timezone.utc)
    assert abs(left - datetime.timedelta(days=2)) < datetime.timedelta(minutes=10)
    assert agent.process.poll() is None


def test_a_wrong_signer_gets_no_call(allowed: Enclave) -> None:
    allowed.signer = "0x" + "11" * 20
    allowed.proxies()
    agent = allowed.start()
    assert noted(agent, r"\d+", "another master secret").endswith("novakmsctl app check")
    await_state("a write gets the cause",
                lambda: "another master secret" in failure(agent, "Put", key=b"k", value=b"v")[1])
    allowed.signer = status(members(allowed.net)[0])["node"]["statement_signer"]
    right = allowed.start()
    await_signature(right)
    with fails("NOT_FOUND"):
        right.call("Get", key=b"k")


IMPOSTORS = {
    "release 0.4.0": (error(CODE.UNIMPLEMENTED), "is skipped, because it has release 0.4.0"),
    "another cluster": (error(CODE.PERMISSION_DENIED, "OTHER_CLUSTER"), "belongs to another cluster"),
    "claims debug mode": (error(CODE.PERMISSION_DENIED, "DEBUG_MODE"), "does not accept this enclave's"),
    "wrong clock": (error(CODE.PERMISSION_DENIED, "DOCUMENT_EXPIRED"), "its clock is wrong"),
    "long ticket": (lambda _, call_id: ticket(call_id, 129), "malformed ticket"),
    "claims a removal": (after_ticket(lambda *_: goaway(CODE.PERMISSION_DENIED, "GRANT_REMOVED")),
                         "has removed the grant"),
    "claims a delay": (after_ticket(lambda *_: goaway(CODE.PERMISSION_DENIED, "GRANT_PENDING")),
                       "is pending until an unknown time"),
    "forgets tickets": (after_ticket(lambda *_: goaway(CODE.UNAUTHENTICATED, "TICKET_INVALID")),
                        "does not accept its own ticket"),
    "claims a missing key": (after_ticket(error(CODE.NOT_FOUND)), "is not ready"),
    "no proof": (after_ticket(lambda _, call_id: response(call_id)), "another master secret"),
}


@pytest.mark.parametrize("name", IMPOSTORS)
def test_an_impostor_gets_no_call_and_no_say(enclave: Enclave, name: str) -> None:
    script, cause = IMPOSTORS[name]
    impostor = enclave.stack.enter_context(Impostor(script))
    enclave.proxy(8001, impostor.address)
    agent = enclave.start(ports=(8001,))
    noted(agent, 8001, cause)
    code, message = failure(agent, "Get", key=b"k")
    assert code in (CODE.UNAVAILABLE, CODE.PERMISSION_DENIED, CODE.UNAUTHENTICATED)
    assert "0xbad" not in message + agent.log.read_text()
    assert set(impostor.methods) <= {"Attest", "ProveSigner"}
    if name == "forgets tickets":
        assert impostor.methods[:4] == ["Attest", "ProveSigner"] * 2


def test_an_impostor_cannot_succeed_a_node_with_that_nodes_proof(allowed: Enclave) -> None:
    """Anybody can get a node's proof. The port has led to that node a moment ago."""
    proxy = allowed.proxy(8001, 1)
    agent = allowed.start(ports=(8001,))
    await_signature(agent)
    with harness.Conn(address_of(allowed.net, 1)) as conn:
        proof = conn.call("KeyService/ProveSigner", int(DEADLINE_S * 1000)).SerializeToString()
    impostor = allowed.stack.enter_context(
        Impostor(after_ticket(lambda _, call_id: response(call_id, proof))))
    proxy.close()
    allowed.proxy(8001, impostor.address)

    def is_refused() -> bool:
        message = failure(agent, "Put", key=b"k", value=b"v")[1]
        assert set(impostor.methods) <= {"Attest", "ProveSigner"}
        return "another master secret" in message

    await_state("a write gets the cause", is_refused)


def test_a_measurement_is_required_too(allowed: Enclave) -> None:
    impostor = allowed.stack.enter_context(Impostor(after_ticket(error(CODE.NOT_FOUND))))
    allowed.proxy(8001, 1)
    allowed.proxy(8002, impostor.address)
    root = "--attestation-root=" + CLIENT_ENVIRONMENT["NOVAKMS_ATTESTATION_ROOT"]
    agent = allowed.start(root, "--measurement=0x" + "11" * 32, ports=PORTS[:2])
    noted(agent, 8001, "is not an accepted one")
    noted(agent, 8002, "gives no attestation document")
    assert not agent.is_serving() and "0xbad" not in agent.log.read_text()
    await_signature(allowed.start(root, "--measurement", allowed.net.way.measurement(1)))


def test_lies_on_two_ports_do_not_stop_the_third(allowed: Enclave) -> None:
    for port, name in (8001, "claims a removal"), (8002, "release 0.4.0"):
        allowed.proxy(port, allowed.stack.enter_context(Impostor(IMPOSTORS[name][0])).address)
    agent = allowed.start()
    noted(agent, 8001, "has removed the grant")
    noted(agent, 8002, "release 0.4.0")
    allowed.proxy(8003, 3)
    signature = await_signature(agent)
    assert [sign(agent) for _ in range(20)] == [signature] * 20


@pytest.mark.parametrize("first, cause", [("claims a removal", "has removed the grant"),
                                          ("release 0.4.0", "novakmsctl upgrade")])
def test_a_call_gets_one_whole_cause(enclave: Enclave, first: str, cause: str) -> None:
    """The last port has no proxy. It may return, so the error is transient."""
    for port, name in (8001, first), (8002, "release 0.4.0"):
        enclave.proxy(port, enclave.stack.enter_context(Impostor(IMPOSTORS[name][0])).address)
    agent = enclave.start("--timeout=2m")
    line = noted(agent, 8001, cause)
    noted(agent, 8002, "release 0.4.0")
    assert failure(agent, "Get", key=b"k") == (CODE.UNAVAILABLE, line)


def test_a_lost_refusal_blames_no_proxy(enclave: Enclave) -> None:
    """Only the second refusal arrives before its connection closes."""
    numbers = itertools.count(1)

    def refuse(*_: object) -> bytes:
        if next(numbers) != 2:
            raise ConnectionError
        return goaway(CODE.PERMISSION_DENIED, "GRANT_REMOVED")

    impostor = enclave.stack.enter_context(Impostor(after_ticket(refuse)))
    enclave.proxy(8001, impostor.address)
    agent = enclave.start("--timeout=2m", ports=(8001,))
    noted(agent, 8001, "has closed the connection without a response")
    line = noted(agent, 8001, "has removed the grant")
    await_state("another refusal is lost", lambda: len(impostor.methods) > 3)  # The first is Attest.
    assert failure(agent, "Get", key=b"k") == (CODE.PERMISSION_DENIED, line)
    assert "node is down" not in agent.log.read_text()


def test_a_busy_node_is_asked_again_on_the_same_connection(enclave: Enclave) -> None:
    busy = error(CODE.RESOURCE_EXHAUSTED, "RATE_LIMITED")
    impostor = enclave.stack.enter_context(Impostor(busy))
    proxy = enclave.proxy(8001, impostor.address)
    enclave.start(ports=(8001,))
    await_state("it asks again", lambda: len(impostor.methods) >= 3)
    assert proxy.accepted < len(impostor.methods)


# --- the host's proxies --------------------------------------------------------------------------------

def test_each_fault_of_a_proxy_is_named(allowed: Enclave) -> None:
    with harness.held_address() as dead:
        allowed.proxy(8002, parse_address(dead))
        full = allowed.proxy(8003, 3)
        taken = allowed.occupy(full, 4)
        agent = allowed.start()
        assert "tools/host/application start" in noted(agent, 8001, "no proxy listens")
        assert "novakmsctl nodes" in noted(agent, 8002, "its node is down or unreachable")
        assert "--num_workers" in noted(agent, 8003, "stays silent: it is full")
        taken[0].close()
        await_signature(agent)


def test_silent_ports_do_not_delay_the_start(allowed: Enclave) -> None:
    """The agent serves while its first connections to the silent ports are still waiting."""
    proxies = allowed.proxies()
    for proxy in proxies[:2]:
        allowed.occupy(proxy, 4)
    await_signature(allowed.start(ports=(8003,)))  # The node has read the grant.
    await_signature(allowed.start())
    assert all(proxy.accepted <= 4 + 1 for proxy in proxies[:2])


def test_a_call_leaves_silent_ports_when_another_port_returns(allowed: Enclave) -> None:
    """The agent's first call has tried every port. It would wait until a silent one is given up."""
    for port in PORTS[:2]:
        allowed.occupy(allowed.proxy(port, 1), 4)
    agent = allowed.start("--timeout=2m")
    noted(agent, 8003, "no proxy listens")
    for port in PORTS[:2]:
        noted(agent, port, "stays silent")
    allowed.proxy(8003, 3)
    agent.logged(r"agent\.ready")
    assert "agent.unready" not in agent.log.read_text()


def test_large_requests_and_responses_cross_in_a_proxy(allowed: Enclave) -> None:
    """A proxy reads no response while it cannot write a request, and a node reads no request while it
    cannot write its responses."""
    allowed.proxy(8001, 1)
    agent = allowed.start("--timeout=2m", ports=(8001,))
    await_signature(agent)
    value = os.urandom(1000000)
    agent.call("Put", key=b"large", value=value)
    reads = [agent.begin("Get", key=b"large") for _ in range(24)]
    writes = [agent.begin("Put", key=b"other", value=value) for _ in range(12)]
    assert all(call.result().value == value for call in reads)
    for call in writes:
        call.result()


def test_no_vsock_write_exceeds_16_kib(allowed: Enclave) -> None:
    allowed.proxy(8001, 1)
    with Agent(*allowed.options(ports=(8001,)), **harness.preload("smallwrites.so")) as agent:
        await_signature(agent)
        value = os.urandom(600000)
        agent.call("Put", key=b"large", value=value)
        assert agent.call("Get", key=b"large").value == value


def test_cancelled_calls_do_not_block_a_large_write(allowed: Enclave) -> None:
    """Their requests and responses are still under way, although no call awaits them."""
    allowed.proxy(8001, 1)
    agent = allowed.start("--timeout=2m", ports=(8001,))
    await_signature(agent)
    value = os.urandom(1000000)
    agent.call("Put", key=b"large", value=value)
    entries = [{"key": bytes([letter]), "value": value} for letter in b"abcd"]
    read = harness.messages("KmsService/Get")[0](key=b"large").SerializeToString()
    write = harness.messages("KmsService/BatchPut")[0](entries=entries).SerializeToString()
    with FrameConn(agent) as conn:
        frames: list[bytes] = []
        for method, request in [("Get", read)] * 100 + [("BatchPut", write)] * 4:
            frame, number = conn.request_frame("KmsService/" + method, request)
            frames += frame, conn.frame(frame_pb.FrameHeader(cancel={"call_id": number}))
        conn.send(b"".join(frames))
        conn.call("BatchPut", int(DEADLINE_S * 1000), entries=entries)
    assert agent.call("Get", key=b"d").value == value


@pytest.mark.parametrize("taken_count", [0, 3])
def test_no_call_fails_during_renewals(allowed: Enclave, taken_count: int) -> None:
    """There is no other port to fail over to, and other enclaves may have left one worker."""
    proxy = allowed.proxy(8001, 1)
    allowed.occupy(proxy, taken_count)
    agent = allowed.start("--renew=200ms", "--timeout=2m", ports=(8001,))
    signature = await_signature(agent)
    enough = proxy.accepted + 5

    def call_until_renewed() -> bool:
        signing = [agent.begin("KeyService/Sign", name="wallet", input=DIGEST) for _ in range(4)]
        agent.call("Put", key=b"k", value=b"v")
        assert all(call.result().signature == signature for call in signing)
        return proxy.accepted >= enough

    await_state("five tickets were renewed", call_until_renewed, every_s=0.02)
    assert proxy.peak - taken_count <= 4
    assert allowed.nsm.counts["Attestation"] >= 5


def test_a_stuck_security_module_blocks_no_call(allowed: Enclave) -> None:
    allowed.proxy(8001, 1)
    agent = allowed.start("--renew=100ms", ports=(8001,))
    signature = await_signature(agent)
    allowed.nsm.running.clear()
    try:
        before = allowed.nsm.counts["Attestation"]
        await_state("a request waits", lambda: sign(agent) and allowed.nsm._lock.locked())
        assert [sign(agent) for _ in range(50)] == [signature] * 50
        assert allowed.nsm.counts["Attestation"] <= before + 1
    finally:
        allowed.nsm.running.set()


def test_calls_fail_over_between_ports(allowed: Enclave) -> None:
    proxies = allowed.proxies()
    agent = allowed.start("--timeout=2m")
    signature = await_signature(agent)
    await_ports(agent, *PORTS)  # Each node has read the grant.
    for number, proxy in enumerate(proxies, 1):
        proxy.close()
        assert sign(agent) == signature
        if number == 2:
            allowed.proxy(8001, 1)


def test_one_node_behind_all_ports(allowed: Enclave) -> None:
    for port in PORTS:
        allowed.proxy(port, 2)
    agent = allowed.start()
    await_signature(agent)
    await_ports(agent, *PORTS)


def test_another_node_on_each_connection(allowed: Enclave) -> None:
    addresses = itertools.cycle([address_of(allowed.net, number) for number in (1, 2, 3)])

    class Balancer(VsockProxy):
        def next_destination(self) -> Address:
            return next(addresses)

    allowed.stack.enter_context(Balancer(allowed.dir, 8001, ("", 0)))
    await_signature(allowed.start(ports=(8001,)))


def test_a_node_is_restarted_behind_its_port(allowed: Enclave) -> None:
    net, old = allowed.net, allowed.net.node("3")
    allowed.proxy(8001, 3)
    agent = allowed.start(ports=(8001,))
    signature = await_signature(agent)
    devnet(net, "kill-instances", str(net.instance_id(old)))
    options = devnet(net, "start", old["url"]).stdout.splitlines()[-1]
    report = json.loads(shell(net, f"novakmsctl doctor --json {options}", code=None).stdout)
    net.send(next(p["transactions"][0] for p in report["problems"] if p["id"] == "unregistered"))
    devnet(net, "wait", "--ready-seconds", str(int(DEADLINE_S)))
    assert net.node("3")["wallet"] != old["wallet"]
    assert await_signature(agent) == signature


# --- the log -------------------------------------------------------------------------------------------

def test_the_host_gets_only_the_agents_log(allowed: Enclave) -> None:
    allowed.proxies()
    received = allowed.collect_log()
    done = run(program("novakms-agent"), *allowed.options(), "--log-vsock", LOG_PORT, "--", "sh", "-c",
               "echo private; echo private >&2; exit 7", code=7)
    assert done.stdout == "private\n" and "private\n" in done.stderr
    await_state("the host has the last line", lambda: received.endswith(b"agent.exit status=7\n"))
    assert b"agent.ready" in received and b"private" not in received


def test_the_owner_can_give_the_host_the_programs_output(allowed: Enclave) -> None:
    """Outside debug mode, --debug-without-keys does not start the program early."""
    allowed.proxies()
    received = allowed.collect_log()
    run(program("novakms-agent"), *allowed.options(), "--log-vsock", LOG_PORT, "--log-output",
        "--debug-without-keys", "--", "sh", "-c", "echo out; echo err >&2; exit 3", code=3)
    await_state("the host has the last line", lambda: received.endswith(b"agent.exit status=3\n"))
    assert received.index(b"agent.ready") < received.index(b"agent.exec")
    assert received.index(b"agent.exec") < received.index(b"\nout\n") < received.index(b"\nerr\n")


def test_debug_mode_gets_no_key_from_a_node(allowed: Enclave) -> None:
    allowed.proxies()
    allowed.nsm.pcrs[:3] = [bytes(48)] * 3
    agent = allowed.start("--debug-without-keys", "--", "cat")
    assert "debug mode" in agent.logged(r"agent\.unready (.*)")
    assert "debug mode" in failure(agent, "KeyService/Sign", name="wallet", input=DIGEST)[1]


def test_the_host_learns_of_a_missing_program(allowed: Enclave) -> None:
    allowed.proxies()
    received = allowed.collect_log()
    run(program("novakms-agent"), *allowed.options(), "--log-vsock", LOG_PORT, "--", "/missing",
        code=127)
    await_state("the host has the cause", lambda: b"/missing cannot be started" in received)


def test_the_log_waits_for_a_listener(allowed: Enclave) -> None:
    allowed.proxies()
    agent = allowed.start("--log-vsock", LOG_PORT)
    await_signature(agent)
    received = allowed.collect_log()
    await_state("the host has the first lines", lambda: b"agent.start" in received)
    os.killpg(agent.process.pid, signal.SIGTERM)
    assert agent.process.wait(DEADLINE_S) == 0
    await_state("the host has the last line", lambda: received.endswith(b"agent.exit status=0\n"))
