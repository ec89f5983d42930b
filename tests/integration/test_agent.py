# SPDX-License-Identifier: Apache-2.0
"""What an application gets from novakms-agent: calls, who may make them, and what a death does."""
import base64
import contextlib
import os
import pathlib
import resource
import select
import shutil
import socket
import socketserver
import struct
import subprocess
import sys
import threading
import time
import types
from collections.abc import Iterator
from typing import Any

import grpc
import pytest

import chain
import h2_client as h2
import harness
import sdk_frames
from agent_process import Agent, FrameConn, fails, method, platform, platform_request
from harness import DEADLINE_S, Node, eventually
from scenario import run_bytes, server_options
from test_proxy import Proxy
from web_server import WebServer

LARGE = b"x" * 100000
as_root = pytest.mark.skipif(os.geteuid() != 0, reason="only root can see this")


@pytest.fixture(scope="module")
def agent(node: Node) -> Iterator[Agent]:
    with Agent("--dev-dir", node.dir, "--grpc-port", 0, "--platform-port", 0) as started:
        yield started


def printed(node: Node, *words: str) -> bytes:
    return run_bytes(harness.program("novakmsctl"), *server_options(node), *words, "--format", "raw",
                     code=None).stdout


def test_through_both_proxies_of_the_platform(node: Node) -> None:
    with WebServer(node.http) as web, Proxy(web.address, Proxy.join) as proxy:
        with Agent("--server", "https://384.example.test/", "--server-wallet", node.wallet, "--identity",
                   node.dir / "app.key", "--chain-id", harness.CHAIN_ID,
                   https_proxy="http://" + proxy.address) as agent:
            assert agent.call("Derive", path=b"p").key == printed(node, "derive", "p")
    assert proxy.heads[0].startswith(b"CONNECT 384.example.test:443 ")
    assert b"Upgrade: novakms" in web.heads[0]


def test_every_method_is_passed_on(agent: Agent, node: Node) -> None:
    key = printed(node, "derive", "p")
    assert agent.call("Derive", path=b"p").key == key
    assert agent.call("BatchDerive", items=[{"path": b"p"}]).items[0].key == key
    value = os.urandom(1 << 20)
    stamp = agent.call("Put", key=b"m/1", value=value).stamp
    assert agent.call("Get", key=b"m/1").value == value
    assert agent.call("BatchGet", keys=[b"m/1"]).items[0].stamp == stamp
    agent.call("BatchPut", entries=[{"key": b"m/2", "value": b"v"}])
    assert agent.call("Delete", key=b"m/1").existed
    assert [entry.key for entry in agent.call("List", prefix=b"m/").entries] == [b"m/2"]
    assert agent.call("WhoAmI").app_id == 1001
    assert agent.call("NodeService/GetStatus").wallet.hex() == node.wallet[2:]
    assert agent.call("NodeService/ListNodes").nodes[0].is_self
    with fails("ALREADY_EXISTS"):
        agent.call("Put", key=b"m/2", value=b"w", only_new=True)
    ask = agent.channel.stream_stream("/grpc.reflection.v1.ServerReflection/ServerReflectionInfo")
    services, = ask(iter([b"\x3a\x00"]), timeout=DEADLINE_S)
    assert all(b"novakms.v1.%sService" % name in services for name in (b"Kms", b"Key", b"PublicKey"))
    assert b"PeerService" not in services


def test_named_keys_are_passed_on(agent: Agent, node: Node) -> None:
    def call(method: str, **fields: Any) -> Any:
        return agent.call("KeyService/" + method, **fields)

    assert call("CreateKey", name="cards", type="KEY_TYPE_XAES_256_GCM").created
    plaintext = os.urandom(1 << 20)
    first = call("Encrypt", name="cards", plaintext=plaintext).ciphertext
    assert call("RotateKey", name="cards").key.newest_version == 2
    second = call("Rewrap", name="cards", ciphertext=first).ciphertext
    assert call("DisableKey", name="cards", version=1).key == call("DescribeKey", name="cards").key
    assert call("Decrypt", name="cards", ciphertext=second).plaintext == plaintext
    with fails("FAILED_PRECONDITION", "disabled"):
        call("Decrypt", name="cards", ciphertext=first)
    data = call("GenerateDataKey", name="cards").plaintext
    done = data
    for name in "BatchEncrypt", "BatchRewrap", "BatchDecrypt":
        done = call(name, name="cards", entries=[{"input": done}]).items[0].output
    assert done == data and len(data) == 32
    call("CreateKey", name="tokens", type="KEY_TYPE_ED25519", is_public=True)
    published = agent.call("PublicKeyService/GetPublishedKey", app_id=1001, name="tokens")
    assert published == call("GetPublicKey", name="tokens")
    assert call("Sign", name="tokens").public_key == published.public_key
    assert published.public_key == printed(node, "public-key", "tokens")
    assert [key.name for key in call("ListKeys", limit=2).keys] == ["cards", "tokens"]


def test_the_environment_never_changes_an_applications_key(agent: Agent, node: Node) -> None:
    with Agent("--dev-dir", node.dir, NOVAKMS_KDF="nova-v2") as other:
        v1, v2 = (other.call("Derive", path=b"p", kdf=kdf).key for kdf in ("KDF_NOVA_V1", "KDF_NOVA_V2"))
    assert agent.call("Derive", path=b"p").key == v1 != v2


def test_errors_keep_their_details(agent: Agent) -> None:
    stamp = agent.call("Delete", key=b"gone").stamp
    error = agent.begin("Get", key=b"gone").exception()
    assert error.code().name == "NOT_FOUND"
    assert stamp.SerializeToString() in dict(error.trailing_metadata())["grpc-status-details-bin"]


def test_conditional_writes_keep_their_versions(agent: Agent) -> None:
    version = agent.call("PutIf", key=b"c", value=b"v", condition="CONDITION_ABSENT").version
    assert agent.call("GetLatest", key=b"c").version == version
    error = agent.begin("PutIf", key=b"c", value=b"w", condition="CONDITION_ABSENT").exception()
    assert error.code().name == "ALREADY_EXISTS"
    details = harness.frame_pb.ErrorDetails(version=version).SerializeToString()
    assert details in dict(error.trailing_metadata())["grpc-status-details-bin"]
    deleted = agent.call("DeleteIf", key=b"c", condition="CONDITION_VERSION", version=version)
    assert deleted.existed and not deleted.may_miss


@pytest.mark.parametrize("stamp", [{"hlc": 2 ** 63, "writer": bytes(16)}, {"hlc": 1, "writer": b"x"}])
def test_a_wrong_stamp_spoils_only_its_call(agent: Agent, stamp: dict[str, Any]) -> None:
    assert "seen" in agent.begin("Put", key=b"s", value=b"v", seen=stamp).exception().details()
    assert not agent.call("Put", key=b"s", value=b"v").may_miss


def frames(agent: Agent) -> "contextlib.closing[h2.Client]":
    return contextlib.closing(h2.Client(agent.connect()))


def test_a_silent_client_gets_settings(agent: Agent) -> None:
    with agent.connect() as sock:
        assert sock.recv(9)[3] == h2.SETTINGS


def invited(agent: Agent) -> socket.socket:
    """A connection that has been silent until the agent's SETTINGS, which are still unread."""
    sock: socket.socket = agent.connect()
    assert sock.recv(11, socket.MSG_PEEK) == sdk_frames.INVITATION[:11]
    return sock


def test_a_late_client_still_chooses_its_protocol(agent: Agent) -> None:
    with invited(agent) as sock, sock.makefile("rb") as file:
        for byte in sdk_frames.OPENING:
            sock.sendall(bytes([byte]))
        file.read(len(sdk_frames.INVITATION))
        ack = sdk_frames.frame(sdk_frames.PING, sdk_frames.OPENING[8:].hex() + "1001")
        assert file.read(len(ack)) == ack
    with contextlib.closing(h2.Client(invited(agent))) as client:
        for _ in range(2):  # The second call follows the acknowledgement of the SETTINGS.
            assert client.call(h2.KMS + "WhoAmI").status == (0, "")
    # An older client concludes from SETTINGS that its request was not executed.
    with invited(agent) as sock, sock.makefile("rb") as file:
        sock.sendall(harness.Conn.frame(harness.Conn.request_header(1, h2.KMS[1:] + "WhoAmI")))
        assert b"this is not HTTP/2" in file.read()


def test_the_socket_serves_frames_too(agent: Agent) -> None:
    with FrameConn(agent) as conn:
        for token in range(100):  # More pings and calls than an unauthenticated client may send.
            conn.send_frame(harness.frame_pb.FrameHeader(ping={"token": token}))
            assert conn.call("WhoAmI").app_id == 1001
        assert conn.pings == list(range(100))
        value = os.urandom(1 << 20)
        conn.call("Put", key=b"framed", value=value)
        assert conn.call("Get", key=b"framed").value == agent.call("Get", key=b"framed").value == value
        assert conn.finish(conn.begin("PeerService/Pull"))[0].status == harness.UNIMPLEMENTED
        conn.send(struct.pack(">I", (4 << 20) + 1))
        assert conn.drain().status == harness.INVALID_ARGUMENT


def test_the_grpc_port_serves_no_frames(agent: Agent) -> None:
    port = int(agent.logged(r" grpc=127.0.0.1:(\d+)"))
    with socket.create_connection(("127.0.0.1", port), DEADLINE_S) as sock, sock.makefile("rb") as file:
        sock.sendall(harness.Conn.frame(harness.Conn.request_header(1, h2.KMS[1:] + "WhoAmI")))
        response = file.read()
    assert response[4:6] == bytes(2) and b"this is not HTTP/2" in response


def test_the_application_may_cancel_without_limit(agent: Agent) -> None:
    with frames(agent) as client:
        client.send(h2.flood(client, "resets", 5000))
        assert client.call(h2.KMS + "WhoAmI").status == (0, "")
        client.send(h2.flood(client, "continuations", 8))
        assert "less metadata" in str(client.end())


def test_a_full_agent_says_that_nothing_was_executed(node: Node) -> None:
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (max(soft, 2048), hard))
    with contextlib.ExitStack() as stack, Agent("--dev-dir", node.dir) as agent:
        held = [stack.enter_context(frames(agent)) for _ in range(1024)]
        with frames(agent) as surplus:
            surplus.send(surplus.request(h2.KMS + "WhoAmI"))
            assert surplus.end() == (h2.REFUSED_STREAM, "too many connections; close some, or try later")
            assert surplus.last_accepted == 0
        with FrameConn(agent) as conn:
            assert conn.drain().status == harness.RESOURCE_EXHAUSTED
        assert held[-1].call(h2.KMS + "WhoAmI").status == (0, "")
        stack.close()
        eventually("a new connection is served", lambda: not agent.begin("WhoAmI").exception())


# --- who may call ------------------------------------------------------------------------------------

@as_root
def test_another_user_is_refused_whatever_the_modes(node: Node) -> None:
    greet = ("import socket, sys; s = socket.socket(socket.AF_UNIX); s.connect(sys.argv[1]);"
             "s.send(b'PRI * HTTP/2.0\\r\\n\\r\\nSM\\r\\n\\r\\n'); assert s.recv(9)")
    with Agent("--dev-dir", node.dir) as agent:
        assert agent.socket.parent.stat().st_mode & 0o777 == 0o700
        assert "127.0.0.1" not in agent.log.read_text()
        for path in agent.socket, *agent.socket.parents[:2]:
            path.chmod(0o777)
        for user, code in (0, 0), (65534, 1):
            # With user= Python forks, and grpcio's handlers for that may hang.
            assert subprocess.call(["setpriv", f"--reuid={user}", sys.executable, "-c", greet,
                                    agent.socket]) == code
        agent.logged("agent.refuse uid=65534")


def test_the_grpc_port_refuses_web_pages(agent: Agent) -> None:
    address = agent.logged(r"WARNING.* grpc=(\S+): every user")
    direct = [("grpc.enable_http_proxy", 0)]
    with grpc.insecure_channel(address, direct) as channel:
        assert method(channel, "WhoAmI")({}).app_id == 1001
        with fails("PERMISSION_DENIED"):
            method(channel, "WhoAmI")({}, metadata=[("origin", "http://localhost")])
    with grpc.insecure_channel(address, [*direct, ("grpc.default_authority", "page.test")]) as channel:
        with fails("PERMISSION_DENIED"):
            method(channel, "WhoAmI")({})


# --- the platform's routes ---------------------------------------------------------------------------

def post(agent: Agent, route: str, body: object, **headers: str) -> tuple[int, Any]:
    return platform_request(agent, "POST", "/v1/kms/" + route, body, headers)


def b64(data: bytes) -> str:
    return base64.b64encode(data).decode()


def test_the_platforms_routes(agent: Agent, node: Node) -> None:
    key = b64(printed(node, "derive", "p", "--context", "c", "--length", "16"))
    assert post(agent, "derive", {"path": "p", "context": "c", "length": 16}) == (200, {"key": key})
    value, done = b64(os.urandom(1 << 20)), (200, {"success": True})
    assert post(agent, "kv/put", {"key": "é", "value": value, "ttl_ms": 10 ** 8}) == done
    assert agent.call("Get", key="é".encode()).expires_unix_ms
    assert post(agent, "kv/get", {"key": "é"}) == (200, {"found": True, "value": value})
    assert post(agent, "kv/delete", {"key": "é"}, Host="localhost") == done
    assert post(agent, "kv/get", {"key": "é"}) == (404, {"found": False, "value": None})


@pytest.mark.parametrize("route, body, text", [
    ("derive", [], "JSON object"), ("derive", {"path": "wallet/eth/app/main"}, "reserved"),
    ("derive", {"path": "p", "length": "16"}, "integer"),
    ("derive", {"path": "p", "length": 1025}, "1024"), ("kv/get", {"key": " "}, "blank"),
    ("kv/get", {"key": "k" * 1025}, "1024"), ("kv/put", {"key": "k", "value": "?"}, "base64"),
    ("kv/put", {"key": "k", "value": ""}, "empty"), ("kv/delete", {"key": "never"}, "not found")])
def test_the_routes_refuse_what_the_platform_refuses(agent: Agent, route: str, body: object,
                                                     text: str) -> None:
    status, sentence = post(agent, route, body)
    assert status == 400 and text in sentence


def test_the_routes_ignore_unknown_fields(agent: Agent) -> None:
    for route in "derive", "kv/put", "kv/get", "kv/delete":
        assert post(agent, route, {"path": "p", "key": "extra", "value": "dg==", "note": [1]})[0] == 200


def test_the_routes_tell_an_instance_to_wait_for_the_registry(node: Node,
                                                              tmp_path: pathlib.Path) -> None:
    wallet = harness.Wallet()
    (tmp_path / "app.key").touch(0o600)
    (tmp_path / "app.key").write_text(wallet.key.hex())
    with Agent("--dev-dir", node.dir, "--identity", tmp_path / "app.key", "--platform-port", 0) as agent:
        status, text = post(agent, "derive", {"path": "p"})
        assert status == 503 and "not registered" in text


def test_the_routes_refuse_web_pages_and_upgrades(agent: Agent) -> None:
    for header in {"Origin": "null"}, {"Host": "page.test"}, {"Host": "127.0.0.1.page.test:80"}:
        assert post(agent, "derive", {"path": "p"}, **header)[0] == 403
    with platform(agent) as conn:
        conn.request("GET", "/novakms", headers={"Connection": "Upgrade", "Upgrade": "novakms"})
        assert conn.getresponse().status == 404


def test_http_connections_are_bounded_and_do_not_block_the_exit(node: Node) -> None:
    with contextlib.ExitStack() as stack, Agent("--dev-dir", node.dir, "--platform-port", 0) as agent:
        conns = [stack.enter_context(platform(agent)) for _ in range(129)]
        for conn in conns:
            conn.connect()
        conns[128].request("POST", "/v1/kms/derive", '{"path": "p"}')
        refusal = conns[128].getresponse()
        assert refusal.status == 503 and b"too many connections" in refusal.read()
        conns[127].request("POST", "/v1/kms/derive", '{"path": "p"}')
        assert conns[127].getresponse().status == 200


@pytest.mark.optimized
@pytest.mark.skipif(harness.sanitized(), reason="a sanitizer's shadow memory is too large to search")
def test_no_key_outlasts_its_call(node: Node) -> None:
    env = harness.preload("dumpable.so")
    with Agent("--dev-dir", node.dir, "--platform-port", 0, **env) as agent:
        value = os.urandom(32)
        for count in 10000, 1:
            agent.call("Put", key=b"wiped", value=value * count)
            agent.call("Get", key=b"wiped")
        plaintext = os.urandom(32)
        agent.call("KeyService/CreateKey", name="wiped", type="KEY_TYPE_XAES_256_GCM")
        for count in 10000, 1:
            encrypted = agent.call("KeyService/Encrypt", name="wiped", plaintext=plaintext * count)
            agent.call("KeyService/Decrypt", name="wiped", ciphertext=encrypted.ciphertext)
        text = post(agent, "derive", {"path": "wiped"})[1]["key"].encode()
        assert platform_request(agent, "POST", "/v1/app-wallet/sign", {"message": "m"}, {})[0] == 200
        wallet = printed(node, "get", "wallet/eth/app/main/private_key")
        key = agent.call("Derive", path=b"wiped").key
        # Past those calls and the loop's first tick, where libuv on Debian 13 spills registers.
        ticked = time.monotonic() + 0.5
        eventually("a tick", lambda: time.monotonic() > ticked)
        identity = bytes.fromhex((node.dir / "app.key").read_text())
        for pid, expected in (agent.pid(), [identity]), (agent.process.pid, []):
            secrets = identity, value, plaintext, text, key, wallet
            eventually("all else is wiped", lambda: expected == [
                s for s in secrets if harness.memory_has(pid, s)], deadline_s=10)


# --- identity ----------------------------------------------------------------------------------------

def test_the_agent_waits_for_odyn_and_renews_its_certificate(make_node: Any) -> None:
    node = make_node(REGISTRY_REFRESH_SECONDS=1)
    clock = node.dir / "clock"
    clock.write_bytes(struct.pack("q", -13 * 3600))
    with contextlib.closing(chain.Odyn()) as odyn:
        app_id = node.enrol(types.SimpleNamespace(text=odyn.wallet))
        odyn.stop()
        with Agent("--dev-dir", node.dir, "--odyn", odyn.url, "--platform-port", 0,
                   NOVA_WALLCLOCK=str(clock), **harness.preload("wallclock.so")) as agent:
            with fails("UNAVAILABLE", "Odyn"):
                agent.call("WhoAmI")
            assert not agent.is_serving() and post(agent, "derive", {"path": "p"})[0] == 503
            assert platform_request(agent, "GET", "/v1/app-wallet/address", None, {})[0] == 503
            odyn.start()
            agent.logged("agent.unready .* is refused")  # It has a certificate, of 13 hours ago.
            with clock.open("r+b") as file:
                file.write(bytes(8))
            eventually("the agent serves", agent.is_serving)
            assert agent.call("WhoAmI").app_id == app_id


# --- deaths ------------------------------------------------------------------------------------------

class Tap(socketserver.ThreadingTCPServer):
    """The way to a node. It holds back the answers of a connection that has carried a LARGE request.
    With cuts, it closes that connection when the first such response arrives."""

    daemon_threads = True

    def __init__(self, node: Any, holds: bool = True, cuts: bool = False) -> None:
        super().__init__(("127.0.0.1", 0), socketserver.BaseRequestHandler)
        self.node, self.holds, self.is_holding = node, holds, threading.Event()
        self.cuts, self.cut_count = cuts, 0
        self.address = f"127.0.0.1:{self.server_address[1]}"
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def __exit__(self, *_: object) -> None:
        self.shutdown()
        self.server_close()

    def finish_request(self, request: Any, client_address: object) -> None:
        if self.node is None or self.node.process is None:
            return
        with contextlib.suppress(OSError), socket.create_connection(self.node.rpc) as far:
            sent = 0
            while data := (source := select.select([request, far], [], [])[0][0]).recv(65536):
                if source is request:
                    sent += len(data)
                    far.sendall(data)
                elif sent < len(LARGE) or not self.holds:
                    request.sendall(data)
                elif self.cuts:
                    self.cut_count += 1
                    return
                else:
                    self.is_holding.set()


@pytest.fixture
def tap(node: Node, tmp_path: pathlib.Path) -> Iterator[Tap]:
    """To a second node with the same wallet and secret, which shares no data."""
    shutil.copytree(node.dir, tmp_path / "twin", ignore=lambda _, names: [
        name for name in names if name not in ("node.key", "app.key", "registry.json")])
    twin = Node(tmp_path / "twin")
    with Tap(twin) as started:
        yield started
    twin.stop()


@pytest.fixture
def pair(node: Node, tap: Tap) -> Iterator[Agent]:
    """An agent that calls the tap's node, and can reach the other."""
    with Tap(None, holds=False) as second:
        with Agent("--dev-dir", node.dir, "--server", f"{tap.address},{second.address}") as started:
            started.logged("agent.ready")
            second.node = node
            yield started


def test_a_node_is_killed_during_a_read(pair: Agent, tap: Tap) -> None:
    call = pair.begin("BatchDerive", items=[{"path": LARGE[:1000]}] * 100)
    assert tap.is_holding.wait(DEADLINE_S)
    tap.node.kill()
    assert len(call.result().items[99].key) == 32


def test_a_node_is_killed_during_a_write(pair: Agent, tap: Tap) -> None:
    call = pair.begin("Put", key=b"once", value=LARGE)
    assert tap.is_holding.wait(DEADLINE_S)
    tap.node.kill()
    with fails("UNKNOWN", "may have been made"):
        call.result()
    with fails("NOT_FOUND"):  # The other node answers, and the write was not repeated there.
        pair.call("Get", key=b"once")


@pytest.mark.parametrize("name, fields", [("PutIf", {"condition": "CONDITION_ABSENT"}),
                                          ("Put", {"only_new": True})])
def test_a_conditional_write_is_not_retried(node: Node, name: str, fields: dict[str, Any]) -> None:
    request = {"key": name.encode(), "value": LARGE, **fields}
    with Tap(node, cuts=True) as tap, Agent("--dev-dir", node.dir, "--server", tap.address) as agent:
        agent.logged("agent.ready")  # Otherwise the tap may cut at the response to the first probe.
        with fails("UNKNOWN", "may still take effect"):
            agent.call(name, **request)
        assert tap.cut_count == 1
        tap.cuts = tap.holds = False
        with fails("ALREADY_EXISTS"):
            agent.call(name, **request)
        agent.call(name, **request, or_same=True)


def test_a_wallet_survives_a_lost_response(node: Node) -> None:
    wallet = {"key": "wallet/eth/app/lost/blob", "value": b64(LARGE)}
    with Tap(node, cuts=True) as tap:
        with Agent("--dev-dir", node.dir, "--server", tap.address, "--platform-port", 0) as agent:
            agent.logged("agent.ready")
            status, message = post(agent, "kv/put", wallet)
            assert status == 500 and "may still take effect" in message and tap.cut_count == 1
            tap.cuts = tap.holds = False
            assert post(agent, "kv/put", {**wallet, "value": b64(b"other")})[0] == 503
            assert post(agent, "kv/put", wallet) == (200, {"success": True})
            assert post(agent, "kv/get", {"key": wallet["key"]})[1]["value"] == wallet["value"]


def test_the_only_node_is_killed_and_comes_back(node: Node, tap: Tap) -> None:
    with Agent("--dev-dir", node.dir, "--server", tap.address) as agent:
        eventually("the agent serves", agent.is_serving)
        tap.node.kill()
        for name in "Get", "Put":
            with fails("UNAVAILABLE", tap.address):
                agent.call(name, key=b"k")
        eventually("health says so", lambda: not agent.is_serving())
        tap.node = node
        eventually("the agent serves again", agent.is_serving)
        agent.call("Put", key=b"k")


def test_the_agent_is_killed_during_a_write(node: Node, tap: Tap) -> None:
    with Agent("--dev-dir", node.dir, "--server", tap.address, "--", "cat") as agent:
        agent.logged("agent.ready")
        call = agent.begin("Put", key=b"made", value=LARGE)
        assert tap.is_holding.wait(DEADLINE_S)
        agent.kill()
        assert call.code().name == "UNAVAILABLE" and not call.trailing_metadata()
        assert agent.call("Get", key=b"made").value == LARGE
        print("alive", file=agent.process.stdin, flush=True)
        assert agent.process.stdout.readline() == "alive\n"


def test_the_next_agent_knows_of_earlier_writes(pair: Agent, tap: Tap) -> None:
    pair.call("Put", key=b"lost", value=b"v")
    tap.node.kill()
    pair.kill()
    eventually("the client has noticed", lambda: not pair.begin("WhoAmI").exception())
    assert [pair.call("List", prefix=b"lost").may_miss for _ in range(2)] == [True, False]


WRITER = """
import grpc, os, sys
print(os.getpid(), flush=True)
channel = grpc.insecure_channel("unix:" + os.environ["NOVAKMS_SOCKET"])
channel.unary_unary("/novakms.v1.KmsService/Put")(open(sys.argv[1], "rb").read(), timeout=300)
"""


def test_the_application_is_killed_during_a_write(node: Node, tap: Tap, tmp_path: pathlib.Path) -> None:
    request = tmp_path / "request"
    request.write_bytes(harness.kms_pb.PutRequest(key=b"last", value=LARGE).SerializeToString())
    with Agent("--dev-dir", node.dir, "--server", tap.address, "--", sys.executable, "-c", WRITER,
               request) as agent:
        assert tap.is_holding.wait(DEADLINE_S)
        os.kill(int(agent.process.stdout.readline()), 9)
        assert agent.process.wait(DEADLINE_S) == 137
        assert not agent.socket.parent.exists() and not os.path.exists(f"/proc/{agent.pid()}")
    assert printed(tap.node, "get", "last") == LARGE


def test_calls_that_wait_are_bounded_and_can_be_cancelled(node: Node) -> None:
    with socket.create_server(("127.0.0.1", 0)) as mute, contextlib.ExitStack() as stack:
        url = "http://127.0.0.1:%d" % mute.getsockname()[1]
        agent = stack.enter_context(Agent("--identity", node.dir / "app.key", "--rpc-url", url,
                                          "--registry", node.wallet, "--kms-app-id", 49))
        channels = [stack.enter_context(grpc.insecure_channel(f"unix:{agent.socket}", [("own", i)]))
                    for i in range(5)]

        def is_refused() -> bool:
            calls = [method(channels[i % 5], "WhoAmI").future({}, DEADLINE_S) for i in range(1025)]
            first = eventually("an answer", lambda: [call for call in calls if call.done()])[0]
            for call in calls:
                call.cancel()
            return first.code().name == "RESOURCE_EXHAUSTED" and "1024" in first.details()

        eventually("one call too many is refused", is_refused)
        eventually("there is room again", lambda: method(agent.channel, "WhoAmI").future(
            {}, 0.2).code().name != "RESOURCE_EXHAUSTED")
