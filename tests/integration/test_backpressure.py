# SPDX-License-Identifier: Apache-2.0
"""Clients that write faster than they read: every call completes, on each port."""
import contextlib
import os
import signal
import socket
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import pytest

import h2_client as h2
import harness
from agent_process import Agent, FrameConn
from harness import DEADLINE_S, Node

VALUE = os.urandom(1 << 20)
GET = h2.string(1, b"large")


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

    assert node.process
    with ThreadPoolExecutor(24) as pool:
        node.process.send_signal(signal.SIGSTOP)
        try:
            calls = [agent.begin("Put", key=b"large", value=VALUE) for _ in range(24)]
            calls += [pool.submit(put) for _ in range(24)]
            assert all(agent.is_serving() for _ in range(20))
        finally:
            node.process.send_signal(signal.SIGCONT)
        for call in calls:
            call.result()


def test_abandoned_requests_free_their_room(agent: Agent) -> None:
    with contextlib.ExitStack() as stack:
        for _ in range(8):
            stack.enter_context(FrameConn(agent)).send((4 << 20).to_bytes(4, "big"))
        agent.call("Put", key=b"small", value=b"never waits")
        call = agent.begin("Put", key=b"large", value=VALUE)
    call.result()
