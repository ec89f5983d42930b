# SPDX-License-Identifier: Apache-2.0
"""gRPC on the node's port, frame by frame: what it answers, and what it does not put up with."""
import base64
import contextlib
import os
import pathlib
import re
import signal
import socket
import struct
import subprocess
import time
from collections.abc import Callable, Iterator
from typing import Any

import pytest
from google.protobuf import any_pb2, descriptor_pb2

import h2_client as h2
import harness
from h2_client import HEALTH, KMS, REFLECTION, STATUS, Client, frame, message, string
from harness import INVALID_ARGUMENT, NOT_FOUND, RESOURCE_EXHAUSTED, UNIMPLEMENTED, Node, Wallet
from pause import paused
from sdk_drivers import blocks, shell

Connect = Callable[..., Client]
SERVING, NOT_SERVING, SERVICE_UNKNOWN = (message(bytes([8, n])) for n in (1, 2, 3))
MIB = 1 << 20


@pytest.fixture
def connect(node: Node) -> Iterator[Connect]:
    with contextlib.ExitStack() as stack:
        def make(wallet: Wallet | None = None, to: Node = node, window: int = 1 << 30,
                 **changes: Any) -> Client:
            pem = wallet.pem(**changes) if wallet else None
            return stack.enter_context(contextlib.closing(h2.connect(to.rpc, pem, window)))
        yield make


def body(method: str, **arguments: Any) -> bytes:
    return message(harness.messages("KmsService/" + method)[0](**arguments).SerializeToString())


def fields(data: bytes, wanted: int) -> list[Any]:
    """The values of one field of a message that has only numbers and strings."""
    rest = iter(data)

    def varint() -> int:
        byte = next(rest)
        return byte if byte < 128 else byte - 128 + 128 * varint()

    found = [(tag >> 3, bytes(next(rest) for _ in range(varint())) if tag & 7 else varint())
             for tag in rest]
    return [value for number, value in found if number == wanted]


def details(answer: h2.Answer) -> Any:
    status = base64.b64decode(answer.fields["grpc-status-details-bin"])
    assert (fields(status, 1)[0], fields(status, 2)[0].decode()) == answer.status
    out = harness.frame_pb.ErrorDetails()
    assert any_pb2.Any.FromString(fields(status, 3)[0]).Unpack(out)
    return out


# --- calls -------------------------------------------------------------------------------------------

def test_grpc_and_frames_serve_the_same_data(connect: Connect, app: Wallet, kms: Any) -> None:
    client = connect(app)
    answer = client.call(KMS + "Derive", body("Derive", path=b"p"), {"grpc-timeout": "99999999H"})
    assert answer.status == (0, "")
    assert answer.body == message(kms.call("Derive", path=b"p").SerializeToString())
    assert client.call(KMS + "Put", body("Put", key=b"k", value=b"v")).status == (0, "")
    assert kms.call("Get", key=b"k").value == b"v"
    deleted = kms.call("Delete", key=b"k")
    answer = client.call(KMS + "Get", body("Get", key=b"k"))
    assert answer.status[0] == NOT_FOUND and details(answer).stamp == deleted.stamp


def test_a_failed_condition_has_the_version(connect: Connect, app: Wallet, kms: Any) -> None:
    client = connect(app)
    version = kms.call("PutIf", key=b"c", condition=harness.IF_ABSENT).version
    answer = client.call(KMS + "PutIf", body("PutIf", key=b"c", condition=harness.IF_ABSENT))
    assert answer.status[0] == harness.ALREADY_EXISTS
    assert details(answer) == harness.frame_pb.ErrorDetails(version=version)


def test_the_manuals_conditional_writes(node: Node, tmp_path: pathlib.Path) -> None:
    """With grpcurl, which knows the messages only from reflection."""
    (tmp_path / "kms").symlink_to(node.dir)
    certificates, grpcurl = blocks("docs/developers/grpc.md#calling-a-node", "sh")
    example, _ = blocks("docs/developers/grpc.md", "bash")
    create = example.splitlines()[0]
    script = f"{certificates}{grpcurl.splitlines()[0]}\n{example}{create}\n! {create} 2>&1"
    printed, error = shell(script, tmp_path).split("AlreadyExists")
    assert '"existed": true' in printed
    assert re.findall(r'"version": {\s*"hlc": "(\d+)"', printed)[-1] in error


def test_the_manuals_named_keys(node: Node, tmp_path: pathlib.Path) -> None:
    (tmp_path / "kms").symlink_to(node.dir)
    certificates, grpcurl = blocks("docs/developers/grpc.md#calling-a-node", "sh")
    _, example = blocks("docs/developers/grpc.md", "bash")
    printed = shell(f"{certificates}{grpcurl.splitlines()[0]}\n{example}", tmp_path)
    signing, published = re.findall(r'"public_?[kK]ey": "(.+)"', printed)
    assert signing == published and "BEGIN PUBLIC KEY" in printed


def test_inside_an_upgraded_connection(node: Node, app: Wallet) -> None:
    with socket.create_connection(node.http, harness.DEADLINE_S) as sock:
        sock.sendall(b"GET /novakms HTTP/1.1\r\nHost: n\r\nConnection: Upgrade\r\n"
                     b"Upgrade: novakms\r\n\r\n")
        assert sock.recv(4096).startswith(b"HTTP/1.1 101 ")
        with harness.tls_context(app.pem(), alpn=("h2",)).wrap_socket(sock) as tls:
            assert app.address in Client(tls).call(KMS + "WhoAmI").body


def test_browsers_keep_their_pages(node: Node) -> None:
    with node.connect(context=harness.tls_context(alpn=("h2", "http/1.1"))) as conn:
        assert conn.tls.selected_alpn_protocol() == "http/1.1"


@pytest.mark.parametrize("path, sent, changes, http, code, text", [
    (KMS + "100%", message(), {}, 200, UNIMPLEMENTED, '100%" here'),
    ("/novakms.v1.PeerService/Pull", message(), {}, 200, UNIMPLEMENTED, "no method"),
    (STATUS, message(), {":method": "GET"}, 405, INVALID_ARGUMENT, "HTTP/1.1"),
    (STATUS, message(), {"content-type": "application/grpc-web"}, 415, INVALID_ARGUMENT, "only gRPC"),
    (STATUS, message(), {"grpc-timeout": "5s"}, 200, INVALID_ARGUMENT, "grpc-timeout"),
    (STATUS, message(), {"grpc-timeout": "100000000m"}, 200, INVALID_ARGUMENT, "grpc-timeout"),
    (STATUS, b"\1\0\0\0\0", {"grpc-encoding": "gzip"}, 200, UNIMPLEMENTED, "compression"),
    (STATUS, b"\1\0\0\0\0", {}, 200, harness.INTERNAL, "compressed flag"),
    (STATUS, b"\1\0\0\0\0", {"grpc-encoding": "identity"}, 200, harness.INTERNAL, "compressed flag"),
    (STATUS, b"\2\0\0\0\0", {"grpc-encoding": "gzip"}, 200, harness.INTERNAL, "compressed flag"),
    (STATUS, b"", {}, 200, INVALID_ARGUMENT, "ends before"),
    (STATUS, struct.pack(">BI", 0, 4 * MIB), {}, 200, INVALID_ARGUMENT, "ends before"),
    (STATUS, struct.pack(">BI", 0, 4 * MIB + 1), {}, 200, RESOURCE_EXHAUSTED, "may have 4194304"),
    (STATUS, message() * 2, {}, 200, INVALID_ARGUMENT, "one message"),
    (STATUS, message(b"\xff"), {}, 200, INVALID_ARGUMENT, "not a valid message"),
    (HEALTH + "Check", message(b"\xff"), {}, 200, INVALID_ARGUMENT, "not a valid message"),
    (HEALTH + "Check", message(string(1, b"novakms.v1.Stamp")), {}, 200, NOT_FOUND, "no such service"),
    (REFLECTION, message(string(7, b"")) + message(), {}, 200, INVALID_ARGUMENT, "not a valid message"),
    (REFLECTION, message(bytes(1025)), {}, 200, RESOURCE_EXHAUSTED, "may have 1024"),
], ids=lambda value: str(value)[-16:])
def test_a_bad_call_fails_alone(connect: Connect, app: Wallet, path: str, sent: bytes,
                                changes: dict[str, str], http: int, code: int, text: str) -> None:
    client = connect(app)
    answer = client.call(path, sent, changes)
    assert (int(answer.fields[":status"]), answer.status[0]) == (http, code)
    assert text in answer.status[1]
    assert client.call(STATUS).status == (0, "")


@pytest.mark.parametrize("sent, code", [(b"\1\0\0\0\0", UNIMPLEMENTED), (message(), 0)])
def test_a_client_that_names_gzip_learns_what_is_accepted(connect: Connect, sent: bytes,
                                                          code: int) -> None:
    answer = connect().call(STATUS, sent, {"grpc-encoding": "gzip"})
    assert (answer.status[0], answer.fields["grpc-accept-encoding"]) == (code, "identity")


@pytest.mark.parametrize("field", [{"x": "a\r\nb"}, {"x": "a\0b"}, {"x y": "a"}])
def test_an_invalid_field_is_a_reset(connect: Connect, app: Wallet, field: dict[str, str]) -> None:
    client = connect(app)
    answer = client.call(KMS + "Put", body("Put", key=b"malformed", value=b"v"), field)
    assert (answer.reset, answer.fields) == (h2.PROTOCOL_ERROR, {})
    assert client.call(KMS + "Get", body("Get", key=b"malformed")).status[0] == NOT_FOUND


def test_metadata_may_have_spaces_around_it(connect: Connect) -> None:
    assert connect().call(STATUS, changes={"x": " a "}).status == (0, "")


def test_an_unknown_method_is_answered_before_its_request_ends(connect: Connect) -> None:
    client = connect()
    client.send(client.head("/some.Stream/Chat"))
    client.until(lambda: client.answers[1].reset == 0)
    assert client.answers[1].status[0] == UNIMPLEMENTED


def test_a_write_past_its_deadline_is_not_made(connect: Connect, app: Wallet, kms: Any) -> None:
    client = connect(app)
    client.send(client.head(KMS + "Put", {"grpc-timeout": "1n"}))
    client.settle()
    over = time.monotonic() + 0.02
    harness.eventually("the deadline", lambda: time.monotonic() > over)
    client.send(frame(h2.DATA, h2.END_STREAM, 1, body("Put", key=b"late", value=b"v")))
    assert client.finish(1).status[0] == harness.DEADLINE_EXCEEDED
    with harness.fails(NOT_FOUND):
        kms.call("Get", key=b"late")


def test_a_rate_limit_says_when_to_try_again(connect: Connect, make_node: Callable[..., Node]) -> None:
    node = make_node(RATE_LIMIT_PER_MINUTE=1)
    client = connect(node.apps[0], node)
    answer = [client.call(KMS + "WhoAmI") for _ in range(3)][-1]
    assert answer.status[0] == RESOURCE_EXHAUSTED
    assert int(answer.fields["grpc-retry-pushback-ms"]) == details(answer).retry_after_ms > 0


# --- who calls ---------------------------------------------------------------------------------------

def test_a_refused_client_gets_a_status(connect: Connect, app: Wallet) -> None:
    for wallet, chain_id, code, text in [
            (Wallet(), harness.CHAIN_ID, harness.PERMISSION_DENIED, "not registered"),
            (app, 1, harness.UNAUTHENTICATED, "not sign")]:
        client = connect(wallet, chain_id=chain_id)
        status = client.call(KMS + "WhoAmI").status
        assert status[0] == code and text in status[1]
        assert client.end() == (0, status[1])


def test_limits_of_unauthenticated_clients(connect: Connect) -> None:
    client = connect()
    assert client.call(STATUS).status == (0, "")
    refusal = client.call(KMS + "WhoAmI")
    assert refusal.status[0] == harness.UNAUTHENTICATED
    assert harness.reason_name(details(refusal).reason) == "CERTIFICATE_REQUIRED"
    assert "may have 16384" in client.call(STATUS, struct.pack(">BI", 0, 16385)).status[1]
    answer = client.call(REFLECTION, message(string(7, b"")) * 200)
    assert answer.status == (RESOURCE_EXHAUSTED,
                             "at most 20 calls a second without a certificate; try again in 1 s")


def test_a_connection_closes_when_its_identity_expires(connect: Connect, app: Wallet) -> None:
    goaway = connect(app, not_after=int(time.time())).end()
    assert goaway and goaway[0] == 0 and "expired" in goaway[1]


def test_a_goaway_that_names_the_clients_own_stream_is_no_fault(connect: Connect, app: Wallet) -> None:
    """grpc-go sends this frame when an application closes its connection."""
    client = connect(app)
    client.call(KMS + "WhoAmI")
    client.send(h2.frame(h2.GOAWAY, 0, 0, struct.pack(">II", client.last, 0)))
    assert client.end() == (0, "")


def test_a_stop_finishes_what_has_begun(connect: Connect, make_node: Callable[..., Node]) -> None:
    node = make_node()
    client = connect(node.apps[0], node, window=0)
    client.send(client.request(KMS + "WhoAmI") + client.head(KMS + "Put")
                + client.request(HEALTH + "Watch"))
    client.settle()
    assert node.process
    node.process.send_signal(signal.SIGTERM)
    client.until(lambda: client.goaway)
    client.send(h2.number(h2.WINDOW_UPDATE, 1, 999) + h2.number(h2.WINDOW_UPDATE, 5, 999))
    assert client.end() == (0, "the node is stopping")
    assert client.answers[1].status == (0, "") and node.apps[0].address in client.answers[1].body
    assert client.answers[3].reset == h2.REFUSED_STREAM
    assert client.answers[5].status == (harness.UNAVAILABLE, "the node is stopping")
    client.close()
    node.stop(None)


# --- health and reflection ---------------------------------------------------------------------------

def test_health_follows_the_node(connect: Connect, make_node: Callable[..., Node]) -> None:
    node = make_node()
    client = connect(to=node)
    client.send(client.request(HEALTH + "Watch")
                + client.request(HEALTH + "Watch", message(string(1, b"other"))))
    assert client.call(HEALTH + "Check").body == SERVING
    node.change_instance(Wallet((node.dir / "node.key").read_text()), status="STOPPED")
    client.until(lambda: client.answers[1].body == SERVING + NOT_SERVING)
    assert client.answers[3].body == SERVICE_UNKNOWN
    for name, health in [(b"novakms.v1.KmsService", NOT_SERVING), (b"novakms.v1.NodeService", SERVING)]:
        assert client.call(HEALTH + "Check", message(string(1, name))).body == health


@pytest.mark.parametrize("path", [REFLECTION, REFLECTION.replace("v1", "v1alpha")])
def test_reflection(connect: Connect, app: Wallet, path: str) -> None:
    client = connect(app)
    client.send(client.head(path))
    answer = client.answers[1]

    def ask(field: int, name: bytes, told: int) -> list[Any]:
        answer.body = b""
        request = string(field, name) + string(1, b"h" * 120) * 7  # Together more than a window.
        client.send(frame(h2.DATA, 0, 1, message(request)))
        client.until(lambda: answer.body)
        assert fields(answer.body[5:], 2) == [request]
        return fields(fields(answer.body[5:], told)[0], 1)

    def files(field: int, name: bytes) -> list[str]:
        return [descriptor_pb2.FileDescriptorProto.FromString(f).name for f in ask(field, name, 4)]

    for _ in range(2):
        assert [fields(service, 1)[0] for service in ask(7, b"", 6)] == [
            b"novakms.v1.KmsService", b"novakms.v1.KeyService", b"novakms.v1.PublicKeyService",
            b"novakms.v1.NodeService", b"grpc.health.v1.Health"]
        for name in (b"KmsService", b"KmsService.Derive", b"Kdf", b"PutRequest.value",
                     b"KmsService.PutIf", b"Condition"):
            assert files(4, b"novakms.v1." + name) == ["novakms/v1/kms.proto", "novakms/v1/frame.proto"]
        assert files(4, b"novakms.v1.KeyService.Sign") == [
            "novakms/v1/keys.proto", "novakms/v1/kms.proto"]
        assert files(3, b"novakms/v1/node.proto") == ["novakms/v1/node.proto"]
        assert ask(6, b"novakms.v1.Stamp", 5) == [b"novakms.v1.Stamp"]
        for field, name in [(3, b"x"), (4, b"novakms.v1.Kms"), (4, b"novakms.v1.KmsService."), (4, b""),
                            (5, b""), (6, b"x")]:
            assert ask(field, name, 7) == [NOT_FOUND]
    client.send(frame(h2.DATA, h2.END_STREAM, 1))
    assert client.finish(1).status == (0, "")


# --- bounds ------------------------------------------------------------------------------------------

def test_large_requests_are_let_in_one_after_the_other(connect: Connect, app: Wallet) -> None:
    """Together they are more than a wallet's buffers hold."""
    client = connect(app)
    first, *rest = range(1, 81, 2)
    sent = body("Put", key=b"large", value=bytes(MIB))
    for stream in (first, *rest):
        client.send(client.head(KMS + "Put") + frame(h2.DATA, 0, stream, sent[:16384]))
    assert client.call(KMS + "WhoAmI").status == (0, "")
    assert [stream for stream, answer in client.answers.items() if answer.window] == [1, 3, 5]
    client.send(h2.number(h2.RST_STREAM, first, h2.CANCEL))
    for stream in rest:
        client.until(lambda: client.answers[stream].window)
        client.send(b"".join(h2.pieces(stream, sent[16384:])))
    assert {client.finish(stream).status for stream in rest} == {(0, "")}


def test_unread_responses_hold_back_calls(connect: Connect, app: Wallet, kms: Any) -> None:
    value = os.urandom(MIB)
    kms.call("Put", key=b"large", value=value)
    client = connect(app, window=0)
    client.send(b"".join(client.request(KMS + "Get", body("Get", key=b"large")) for _ in range(40)))
    client.settle()
    assert sum(bool(answer.fields) for answer in client.answers.values()) == 1
    client.send(frame(h2.SETTINGS, 0, 0, struct.pack(">HI", 4, 2 * MIB)))
    assert all(value in client.finish(stream).body for stream in client.answers)


def test_a_stalled_stream_closes_its_connection(connect: Connect, app: Wallet) -> None:
    slow, deaf, patient = connect(app), connect(app, window=0), connect(app)
    patient.send(patient.request(HEALTH + "Watch") + patient.head(REFLECTION)
                 + frame(h2.DATA, 0, 3, message(string(7, b""))))
    patient.settle()
    slow.send(slow.head(STATUS) + frame(h2.DATA, 0, 1, b"\0\0"))
    deaf.send(deaf.request(STATUS))
    # The idle timeout without a certificate is as long, so this test also covers a silent Watch.
    live, dead = connect(), connect()
    for watcher in live, dead:
        watcher.send(watcher.request(HEALTH + "Watch"))
        watcher.settle()
    live.until(lambda: live.pings)
    live.send(frame(h2.PING, h2.ACK, 0, bytes(8)))
    assert dead.end() == (0, "idle for too long") and dead.pings == 1
    assert live.call(STATUS).status == (0, "") and not live.answers[1].is_over
    assert "not finished in time" in str(slow.end())
    assert "not taken in time" in str(deaf.end())
    assert patient.call(STATUS).status == (0, "")


@pytest.mark.parametrize("name", h2.FLOODS)
@pytest.mark.parametrize("is_admitted", [False, True])
def test_a_flood_closes_its_connection(connect: Connect, app: Wallet, is_admitted: bool,
                                       name: str) -> None:
    client = connect(app if is_admitted else None)
    client.send(h2.flood(client, name, 10000 if is_admitted else 1000))
    text = {"streams": "concurrent streams", "provoked resets": "concurrent streams|no call",
            "continuations": "less metadata", "header bomb": "less metadata"}.get(name, "no call")
    assert re.search(text, str(client.end()))


@pytest.mark.parametrize("kind", ["frames", "reflection"])
def test_calls_overtake_a_registered_flood(node: Node, connect: Connect, app: Wallet, kind: str) -> None:
    """One wallet has one worker, which finds both waiting when it wakes."""
    caller, flooder = connect(app), connect(app)
    caller.settle()
    flooder.settle()
    flood = h2.flood(flooder, "resets", 400) if kind == "frames" else b"".join(
        flooder.request(REFLECTION, message(string(4, b"novakms.v1.KmsService")) * 5) for _ in range(40))
    with paused(node.process):
        flooder.send(flood + flooder.request(KMS + "Put", body("Put", key=b"last", value=b"flooder")))
        caller.send(caller.request(KMS + "Put", body("Put", key=b"last", value=b"caller")))
    assert flooder.finish(flooder.last).status == caller.finish(caller.last).status == (0, "")
    assert b"flooder" in caller.call(KMS + "Get", body("Get", key=b"last")).body


def test_completed_calls_earn_pings_and_cancels(connect: Connect, app: Wallet) -> None:
    client = connect(app)
    for _ in range(40):
        client.send(b"".join(h2.flood(client, "pings", 2) + h2.flood(client, "resets", 1)
                             + client.request(KMS + "WhoAmI") for _ in range(100)))
        assert client.finish(client.last).status == (0, "")


def test_cancelling_calls_that_wait_costs_no_credit(connect: Connect, app: Wallet) -> None:
    """Each call waits for a write that never arrives. With its pings it costs seven frames."""
    client = connect(app)
    for _ in range(10):
        first = client.last + 2
        seen = {"hlc": int(time.time() * 1000) << 16, "writer": os.urandom(16)}
        client.send(b"".join(client.request(KMS + "Get", body("Get", key=b"k", seen=seen))
                             for _ in range(200)))
        client.settle()
        client.send(b"".join(h2.number(h2.RST_STREAM, stream, h2.CANCEL) + h2.flood(client, "pings", 4)
                             for stream in range(first, client.last + 1, 2)))
        assert client.call(KMS + "WhoAmI").status == (0, "")


def test_invalid_http2(node: Node, connect: Connect) -> None:
    client = connect()
    client.send(frame(h2.DATA, 0, 1, bytes(16385))[:4])
    assert "may have at most 16384" in str(client.end())
    with node.connect(context=harness.tls_context(alpn=("h2",))) as conn:
        conn.send(b"GET /health HTTP/1.1\r\nHost: n\r\n\r\n")
        assert "not HTTP/2" in str(Client(conn.tls).end())


def test_hostile_clients_for_a_while() -> None:
    done = subprocess.run([harness.ROOT / "tools/bench/hostile-h2", "--rounds", "1", "--window-ms",
                           "1000"], capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


# --- secrets -----------------------------------------------------------------------------------------

def test_no_copy_of_a_value_stays(connect: Connect, make_node: Callable[..., Node]) -> None:
    node = make_node(**harness.preload("dumpable.so"))
    assert node.process
    client = connect(node.apps[0], node)
    mark = os.urandom(100)  # Longer than a register.
    client.send(client.head(KMS + "Put") + frame(h2.DATA, 0, 1, message(mark * 50)[:-1]))
    client.settle()
    assert harness.memory_has(node.process.pid, mark)
    client.send(h2.number(h2.RST_STREAM, 1, h2.CANCEL))
    assert client.call(KMS + "Put", body("Put", key=b"k", value=mark * 50)).status == (0, "")
    assert mark in client.call(KMS + "Get", body("Get", key=b"k")).body
    client.settle()
    assert not harness.memory_has(node.process.pid, mark)
