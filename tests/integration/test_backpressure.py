# SPDX-License-Identifier: Apache-2.0
"""Clients that write faster than they read: every call completes, on each port."""
import contextlib
import os
import socket
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import pytest

import h2_client as h2
import harness
from agent_process import Agent, FrameConn
from harness import DEADLINE_S, Node
from pause import paused

VALUE = os.urandom(1 << 20)
GET = h2.string(1, b"large")
# Four of these fill the room for requests. The last key counts, so the agent forwards only GET.
PADDED_GET = harness.kms_pb.GetRequest(key=bytes((4 << 20) - 1000)).SerializeToString() + GET


@pytest.fixture(scope="module")
def agent(node: Node) -> Iterator[Agent]:
    with Agent("--dev-dir", node.dir, "--grpc-port", 0) as started:
        started.call("Put", key=b"large", value=VALUE)
        yield started


def connect(agent: Agent, node: Node, port: str) -> "contextlib.closing[h2.Client]":
    if port == "node":
        wallet = harness.Wallet(bytes.fromhex((node.dir / "app.key").read_text()))
        return contextlib.closing(h2.connect(node.rpc, harness.Binding(wallet).make()))
    if port == "socket":
        return contextlib.closing(h2.Client(agent.connect()))
    address = "127.0.0.1", int(agent.logged(r" grpc=127.0.0.1:(\d+)"))
    return contextlib.closing(h2.Client(socket.create_connection(address, DEADLINE_S)))


def send_gets(client: h2.Client, count: int) -> None:
    timeout = {"grpc-timeout": "5M"}
    client.send(b"".join(client.request(h2.KMS + "Get", h2.message(GET), timeout) for _ in range(count)))


@pytest.mark.parametrize("port", ["socket", "grpc-port", "node"])
def test_a_client_need_not_read_while_it_writes(agent: Agent, node: Node, port: str) -> None:
    """As Node.js does. The requests fit their windows, but not the kernel's buffers."""
    put = h2.message(harness.kms_pb.PutRequest(key=b"small", value=VALUE[:16000]).SerializeToString())
    with connect(agent, node, port) as client:
        for option in socket.SO_SNDBUF, socket.SO_RCVBUF:
            client.tls.setsockopt(socket.SOL_SOCKET, option, 1 << 17)
        send_gets(client, 8)
        client.until(lambda: client.answers[1].body)
        client.tls.sendall(b"".join(client.request(h2.KMS + "Put", put) for _ in range(240)))
        assert {client.finish(stream).status for stream in client.answers} == {(0, "")}


@pytest.mark.parametrize("port", ["socket", "node"])
def test_a_call_cancelled_before_it_was_sent_fails_no_other(agent: Agent, node: Node, port: str) -> None:
    """grpcio 1.51 resets the stream without having opened it."""
    with connect(agent, node, port) as client:
        before = client.request(h2.KMS + "List")
        client.last += 2
        client.send(before + h2.number(h2.RST_STREAM, 3, h2.CANCEL) + client.request(h2.KMS + "List"))
        assert client.finish(1).status == client.finish(5).status == (0, "")


def test_unread_responses_fail_no_call(agent: Agent, node: Node) -> None:
    """Together they exceed the agent's memory for connections."""
    with connect(agent, node, "socket") as client, FrameConn(agent) as conn:
        send_gets(client, 70)
        frames = [conn.request_frame("KmsService/Get", GET, 300000) for _ in range(40)]
        conn.send(b"".join(frame for frame, _ in frames))
        assert agent.call("Get", key=b"large").value == VALUE
        # Both are read at once, because the agent closes a connection that reads nothing for 30 s.
        with ThreadPoolExecutor(1) as pool:
            framed = pool.submit(lambda: all(VALUE in conn.payload_of(call_id) for _, call_id in frames))
            for stream in client.answers:
                assert client.finish(stream).status == (0, "") and VALUE in client.answers[stream].body
            assert framed.result()


def test_large_requests_wait_for_a_slow_node(agent: Agent, node: Node) -> None:
    """Together they exceed the queue of the agent's connection to the node."""
    def put() -> None:
        with FrameConn(agent) as conn:
            conn.call("Put", timeout_ms=300000, key=b"large", value=VALUE)

    with ThreadPoolExecutor(24) as pool:
        with paused(node.process):
            calls = [agent.begin("Put", key=b"large", value=VALUE) for _ in range(24)]
            calls += [pool.submit(put) for _ in range(24)]
            assert all(agent.is_serving() for _ in range(20))
        for call in calls:
            call.result()


def test_abandoned_requests_free_their_room(agent: Agent) -> None:
    with contextlib.ExitStack() as stack:
        for _ in range(8):
            stack.enter_context(FrameConn(agent)).send((4 << 20).to_bytes(4, "big"))
        agent.call("Put", key=b"small", value=b"never waits")
        call = agent.begin("Put", key=b"large", value=VALUE)
    call.result()


def test_paused_senders_block_nobody(agent: Agent) -> None:
    """If the Put had to wait for their timeout, they could not finish afterwards."""
    with contextlib.ExitStack() as stack:
        conns = [stack.enter_context(FrameConn(agent)) for _ in range(4)]
        for conn in conns:
            frame, call_id = conn.request_frame("KmsService/Get", PADDED_GET, 300000)
            conn.send(frame[:1 << 19])
        agent.call("Put", key=b"other", value=VALUE[:50000])
        for conn in conns:
            conn.send(frame[1 << 19:])
        assert all(VALUE in conn.payload_of(call_id) for conn in conns)


def test_paused_grpc_senders_block_nobody(agent: Agent, node: Node) -> None:
    """The fifth gets its window at the expense of the first, which must then wait for room."""
    first, *rest = h2.pieces(1, h2.message(PADDED_GET))
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(connect(agent, node, "socket")) for _ in range(5)]
        for client in clients:
            client.send(client.head(h2.KMS + "Get", {"grpc-timeout": "5M"}) + first)
            client.until(lambda: client.answers[1].window)
        with paused(node.process):
            for client in clients[:0:-1]:
                client.send(b"".join(rest))
            clients[0].tls.settimeout(0.3)
            body, sent = memoryview(b"".join(rest)), 0
            with pytest.raises(TimeoutError):
                while sent < len(body):
                    sent += clients[0].tls.send(body[sent:])
        clients[0].tls.settimeout(DEADLINE_S)
        clients[0].tls.sendall(body[sent:])
        assert all(VALUE in client.finish(1).body for client in clients)


def test_postponed_reads_block_no_request(agent: Agent, node: Node) -> None:
    with FrameConn(agent) as conn:
        with paused(node.process):
            calls = [conn.begin("KmsService/Get", get, 300000) for get in [GET] * 7 + [PADDED_GET] * 4]
        agent.call("Put", key=b"other", value=VALUE[:50000])
        assert all(VALUE in conn.payload_of(call_id) for call_id in calls)


def test_buffered_requests_block_no_read(agent: Agent, node: Node) -> None:
    """Each incomplete request has a buffer of 16 KiB, and together they take half of the memory."""
    begun = h2.message(bytes(9000))[:8200]
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(connect(agent, node, "socket")) for _ in range(17)]
        for client in clients:
            client.send(b"".join(client.head(h2.KMS + "Get") + h2.frame(h2.DATA, 0, client.last, begun)
                                 for _ in range(250)))
            client.settle()
        assert agent.call("Get", key=b"large").value == VALUE
        for client in clients:  # None had to time out.
            client.settle()
