# SPDX-License-Identifier: Apache-2.0
"""nova-runtime with Unix sockets in place of vsock and /dev/nsm: its API, relays, log, clock and
child. The tests play the node and the host. test_runtime_cluster.py runs real nodes."""
import base64
import concurrent.futures
import contextlib
import json
import os
import pathlib
import random
import re
import resource
import select
import signal
import socket
import subprocess

import cbor2
import pytest
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.ciphers.aead import AESGCM
from cryptography.hazmat.primitives.kdf.hkdf import HKDF

from harness import DEADLINE_S, eventually, preload, program, sanitized, spki_der, with_descriptors
from plain_runtime import PCRS, Runtime, accept, connect, listen, read_all
from test_odyn_sim import recover
from wallets import keccak256

needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="only root can inspect the runtime")
# With so many descriptors, the runtime relays 32 connections on each ingress port, and 8 for egress.
FEW_DESCRIPTORS, INGRESS_MAX, EGRESS_MAX = 128 + 8 * 18, 32, 8


@pytest.fixture(scope="module")
def shared():
    with Runtime() as runtime:
        yield runtime.started()


@pytest.fixture
def runtime():
    with Runtime() as made:
        yield made


@pytest.fixture
def keep():
    """keep(socket) closes it after the test."""
    with contextlib.ExitStack() as stack:
        yield stack.enter_context


# --- the API -----------------------------------------------------------------------------------------

def test_the_wallet_signs_messages(shared):
    address = shared.call("/v1/eth/address")
    point = bytes.fromhex(address["public_key"].removeprefix("0x04"))
    assert address["address"] == shared.wallet == "0x" + keccak256(point)[12:].hex()
    for message in ("hello", "line\nbreak \"quoted\" \\ \u20ac\U0001f600", "\x01" * 4096):
        signed = shared.call("/v1/eth/sign", {"message": message, "include_attestation": False})
        text = message.encode()
        digest = keccak256(b"\x19Ethereum Signed Message:\n%d%s" % (len(text), text))
        assert recover(digest, bytes.fromhex(signed["signature"][2:])) == shared.wallet
        assert (signed["address"], signed["attestation"]) == (shared.wallet, None)


TX = {"kind": "structured", "chain_id": "0x14a34", "nonce": "0x0", "max_priority_fee_per_gas": "0x1",
      "max_fee_per_gas": "0x3b9aca00", "gas_limit": "0x5208", "to": "0x" + "ab" * 20, "value": "0x100",
      "data": "0x1234", "access_list": []}


def test_the_wallet_signs_transactions(shared):
    fields = bytes.fromhex("83014a34 80 01 843b9aca00 825208 94" + "ab" * 20 + "820100 821234 c0")
    signed = shared.call("/v1/eth/sign-tx", {"include_attestation": False, "payload": TX})
    raw, signature = (bytes.fromhex(signed[name][2:]) for name in ("raw_transaction", "signature"))
    assert recover(keccak256(bytes([2, 0xc0 + len(fields)]) + fields), signature) == shared.wallet
    assert raw[:2] == b"\x02\xf8" and raw[3:].startswith(fields)
    assert raw.endswith(signature[32:64].lstrip(b"\0"))
    assert signed["transaction_hash"] == "0x" + keccak256(raw).hex()


def cipher(own, peer_der, nonce):
    peer = serialization.load_der_public_key(peer_der)
    salt = b"".join(sorted([spki_der(own.public_key())[-97:], peer_der[-97:]])) + nonce
    kdf = HKDF(hashes.SHA256(), 32, salt, b"capsule-ecdh-aes256gcm-v1")
    return AESGCM(kdf.derive(own.exchange(ec.ECDH(), peer)))


OWN = ec.generate_private_key(ec.SECP384R1())
OWN_HEX = "0x" + spki_der(OWN.public_key()).hex()


def test_encryption(shared):
    key = shared.tee_pubkey()
    pem = shared.call("/v1/encryption/public_key")["public_key_pem"]
    assert spki_der(serialization.load_pem_public_key(pem.encode())) == key
    text = "\x01" * 4093 + "\u20ac"
    sent = shared.call("/v1/encryption/encrypt", {"plaintext": text, "client_public_key": OWN_HEX})
    nonce = bytes.fromhex(sent["nonce"])
    assert sent["enclave_public_key"] == key.hex()
    encrypted = bytes.fromhex(sent["encrypted_data"])
    assert cipher(OWN, key, nonce).decrypt(nonce, encrypted, None) == text.encode()

    def message(plain):
        nonce = os.urandom(12)
        return {"nonce": "0x" + nonce.hex(), "client_public_key": OWN_HEX,
                "encrypted_data": cipher(OWN, key, nonce).encrypt(nonce, plain, None).hex()}
    good = message(text.encode())
    forged = {**good, "encrypted_data": good["encrypted_data"][2:]}
    path = "/v1/encryption/decrypt"
    assert shared.request(path, forged) == (400, b"cannot decrypt: authentication failed")
    assert shared.call(path, good) == {"plaintext": text}
    assert shared.request(path, good) == (400, b"this client_public_key has used the nonce before")
    assert shared.request(path, message(b"\xff")) == (400, b"the plaintext is not UTF-8")


@pytest.mark.parametrize("size", [0, 1, 23, 24, 255, 256, 512])
def test_a_document_names_both_keys_and_the_nonce(shared, size):
    nonce = os.urandom(size)
    request = {"nonce": base64.b64encode(nonce).decode()} if size else {}
    status, body = shared.request("/v1/attestation", request)
    assert status == 200, body
    document = cbor2.loads(cbor2.loads(body)[2])
    assert document["nonce"] == (nonce or None)
    assert document["public_key"] == shared.tee_pubkey()
    assert json.loads(document["user_data"]) == {"eth_addr": shared.wallet}
    assert [document["pcrs"][i] for i in range(3)] == PCRS


def tx(**changes):
    return {"payload": {name: value for name, value in {**TX, **changes}.items() if value is not None}}


@pytest.mark.parametrize("path, value, status, text", [
    ("attestation", {"public_key": "mine"}, 400, "does not support"),
    ("attestation", {"user_data": {"eth_addr": "0x" + "11" * 20}}, 400, "does not support"),
    ("attestation", ["AA==", "mine", {}], 400, "one JSON object"),
    ("attestation", b'{"nonce":"AA==","nonce":"AQ=="}', 400, "repeated"),
    ("attestation", b"{} {}", 400, "one JSON object"),
    ("attestation", {"nonce": base64.b64encode(bytes(513)).decode()}, 400, "at most 512"),
    ("attestation", {"nonce": "!"}, 400, "base64"),
    ("eth/sign", {"message": ""}, 400, "1 to 4096"),
    ("eth/sign", {"message": "x" * 4097}, 400, "1 to 4096"),
    ("eth/sign", {"message": "x" * 40000}, 413, "too large"),
    ("eth/sign", {"message": 1}, 400, "must be a string"),
    ("eth/sign", b'{"message":"\xff"}', 400, "one JSON object"),
    ("eth/sign", {"message": "x", "include_attestation": True}, 400, "must be false"),
    ("eth/sign", None, 405, "not allowed"),
    ("eth/sign-tx", {"payload": "{}"}, 400, "must be an object"),
    ("eth/sign-tx", tx(kind="raw_rlp"), 400, "structured"),
    ("eth/sign-tx", tx(access_list=[{}]), 400, "access_list"),
    ("eth/sign-tx", tx(nonce="0x1" + "0" * 16), 400, "nonce must be 0x and 1 to 16"),
    ("eth/sign-tx", tx(gas_limit="0x0x" + "1" * 14), 400, "gas_limit"),
    ("eth/sign-tx", tx(value="12"), 400, "value"),
    ("eth/sign-tx", tx(to=None), 400, "to must"),
    ("eth/sign-tx", tx(data="00" * 4097), 400, "data must"),
    ("encryption/encrypt", {"plaintext": "x", "client_public_key": OWN_HEX[:-96] + "00" * 48},
     400, "not a P-384 key"),
    ("encryption/decrypt", {"nonce": "00" * 12, "client_public_key": OWN_HEX,
                            "encrypted_data": "00" * 16},
     400, "17 to"),
    ("s3/get", {}, 404, "nothing at this path"),
])
def test_refusals(shared, path, value, status, text):
    got, body = shared.request("/v1/" + path, value)
    assert got == status and text in body.decode(), body


def test_random_bytes_and_keys_are_new_each_time(shared, runtime):
    before = shared.nsm.counts["GetRandom"]
    values = {shared.call("/v1/random")["random_bytes"] for _ in range(3)}
    assert len(values) == 3 and all(re.fullmatch("0x[0-9a-f]{64}", value) for value in values)
    assert shared.nsm.counts["GetRandom"] == before + 3
    runtime.started()
    assert runtime.wallet != shared.wallet and runtime.tee_pubkey() != shared.tee_pubkey()


@pytest.mark.parametrize("failure", ["InternalError", "empty", "truncated", "garbage"])
def test_a_failing_security_module(runtime, failure):
    runtime.started()
    runtime.nsm.failure = failure
    for path, value in (("/v1/attestation", {}), ("/v1/random", None)):
        status, body = runtime.request(path, value)
        assert status == 503 and b"security module" in body
    runtime.nsm.failure = None
    assert runtime.request("/v1/attestation", {})[0] == 200


def test_a_hung_security_module_delays_only_its_own_requests(runtime, keep):
    runtime.started()
    runtime.nsm.running.clear()
    callers = [keep(connect(runtime.api_port)) for _ in range(17)]
    for caller in callers:
        caller.sendall(b"GET /v1/random HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n")
    refused, = select.select(callers, [], [], DEADLINE_S)[0]
    assert re.match(rb"HTTP/1.1 503 .*16 requests are waiting", read_all(refused), re.S)
    callers.remove(refused)
    assert runtime.call("/v1/eth/sign", {"message": "x"})["address"] == runtime.wallet
    for caller in callers[::2]:
        caller.close()
    runtime.nsm.running.set()
    assert all(read_all(caller).startswith(b"HTTP/1.1 200 ") for caller in callers[1::2])
    runtime.nsm.running.clear()
    keep(connect(runtime.api_port)).sendall(b"GET /v1/random HTTP/1.1\r\nHost: x\r\n\r\n")
    runtime.process.terminate()
    assert runtime.wait() == 128 + signal.SIGTERM


def test_the_api_limits_its_connections(runtime, keep):
    runtime.started()
    held = [keep(connect(runtime.api_port)) for _ in range(64)]
    assert read_all(keep(connect(runtime.api_port))) == b""
    held[0].sendall(b"GET /v1/eth/address HTTP/1.0\r\n\r\n")
    assert runtime.wallet.encode() in read_all(held[0])
    held[0].close()

    def has_room():
        with contextlib.suppress(ConnectionError):
            return runtime.call("/v1/eth/address")
    eventually("a connection is accepted again", has_room)


# --- the relays --------------------------------------------------------------------------------------

class Route:
    """Both ends of one relay."""

    def __init__(self, runtime, name, keep):
        self.entry, self.exit = {"rpc": (runtime.rpc, runtime.rpc_port),
                                 "http": (runtime.http, runtime.http_port),
                                 "egress": (runtime.egress_port, runtime.dir / "parent-10000")}[name]
        self.keep, self.listener = keep, None

    def listen(self):
        self.listener = self.keep(listen(self.exit))
        return self

    def connect(self):
        return self.keep(connect(self.entry))

    def open(self):
        """Returns the client's and the server's socket, after a request and a response."""
        client = self.connect()
        client.sendall(b"?")
        server = self.keep(accept(self.listener))
        assert server.recv(1) == b"?"
        server.sendall(b"!")
        assert client.recv(1) == b"!"
        return client, server


def works(client, server):
    client.sendall(b"a")
    server.sendall(b"b")
    return server.recv(1) + client.recv(1) == b"ab"


def fill(sock):
    """Sends until the socket has taken nothing for a while, or 64 MiB. Returns the number of bytes."""
    total = 0
    while total < 64 << 20 and select.select([], [sock], [], 0.2)[1]:
        total += sock.send(bytes(1 << 16))
    return total


ROUTES = ["rpc", "http", "egress"]


@pytest.mark.parametrize("name", ROUTES)
def test_bytes_pass_both_ways_at_once(runtime, keep, name):
    ends = Route(runtime.started(), name, keep).listen().open()
    data = [random.randbytes(5_000_000) for _ in ends]

    def send(sock, what):
        sock.sendall(what)
        sock.shutdown(socket.SHUT_WR)
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        pool.map(send, ends, data)
        received = list(pool.map(read_all, ends))
    assert [hash(got) for got in received[::-1]] == [hash(sent) for sent in data]


@pytest.mark.parametrize("name", ["rpc", "egress"])
@pytest.mark.parametrize("first", [0, 1], ids=["client", "server"])
def test_a_half_close_leaves_the_other_direction_open(runtime, keep, name, first):
    ends = Route(runtime.started(), name, keep).listen().open()
    ends[first].sendall(b"last words")
    ends[first].shutdown(socket.SHUT_WR)
    assert read_all(ends[1 - first]) == b"last words"
    ends[1 - first].sendall(b"reply")
    ends[1 - first].close()
    assert read_all(ends[first]) == b"reply"


@pytest.mark.parametrize("name", ["rpc", "egress"])
def test_a_destination_that_does_not_listen_yet(runtime, keep, name):
    route = Route(runtime.started(), name, keep)
    client = route.connect()
    client.sendall(b"?")
    assert read_all(client) == b""
    runtime.await_log("cannot reach the node" if name == "rpc" else "check the host's egress proxy")
    assert works(*route.listen().open())


@pytest.mark.parametrize("sender", [0, 1], ids=["client", "server"])
def test_a_receiver_that_does_not_read_stops_the_sender(runtime, keep, sender):
    route = Route(runtime.started(), "rpc", keep).listen()
    ends = route.open()
    sent = fill(ends[sender])
    assert sent < 16 << 20
    assert works(*route.open())
    ends[sender].shutdown(socket.SHUT_WR)
    assert len(read_all(ends[1 - sender])) == sent


@needs_root
def test_stalled_connections_are_closed_and_idle_ones_are_not(runtime, keep):
    route = Route(runtime.started(options=["--wait-ms", "2000"]), "rpc", keep).listen()
    idle = route.open()
    before = runtime.descriptors()
    route.connect()
    route.connect().sendall(b"never answered")
    keep(accept(route.listener))
    route.open()[1].close()  # The client never closes its end.
    with contextlib.suppress(ConnectionError):
        fill(route.open()[1])  # The client never reads.
    assert runtime.descriptors() > before
    eventually("only the idle connection remains", lambda: runtime.descriptors() == before)
    assert works(*idle)
    assert not select.select([route.listener], [], [], 0)[0], "the silent client has reached the node"


def test_only_16_stalled_connections_keep_unread_bytes(runtime, keep):
    route = Route(runtime.started(), "rpc", keep).listen()
    established = route.open()
    clients = []
    for _ in range(17):
        client = route.connect()
        client.sendall(b"never answered")
        keep(accept(route.listener))
        clients.append(client)

    def one_is_closed():
        for client in clients:
            client.setblocking(False)
            with contextlib.suppress(BlockingIOError, ConnectionError):
                client.send(bytes(1 << 18))
        return "closed=clogged" in runtime.log()
    eventually("the node reads none of them", one_is_closed)
    assert len(select.select(clients, [], [], DEADLINE_S)[0]) == 1
    assert works(*established)


def test_a_flood_displaces_only_itself(runtime, keep):
    runtime.started(prefix=with_descriptors(FEW_DESCRIPTORS))
    runtime.await_log("connections=%d " % INGRESS_MAX)
    rpc, http, egress = (Route(runtime, name, keep).listen() for name in ROUTES)
    established = [route.open() for route in (rpc, http, egress)]
    for route in (rpc, http):
        flood = [route.connect() for _ in range(10 * INGRESS_MAX)]
        assert read_all(flood[-INGRESS_MAX]) == b""
    assert all(works(*ends) for ends in established)
    assert all(works(*route.open()) for route in (rpc, http, egress))
    assert runtime.request("/v1/attestation", {})[0] == 200
    runtime.await_log(r"runtime\.full port=rpc connections=%d closed=stalled" % INGRESS_MAX)
    assert "runtime.accept" not in runtime.log()


def test_every_port_can_be_full_at_once(runtime, keep):
    runtime.started(prefix=with_descriptors(FEW_DESCRIPTORS))
    routes = [Route(runtime, name, keep).listen() for name in ROUTES]
    held = [[route.open() for _ in range(count)]
            for route, count in zip(routes, (INGRESS_MAX, INGRESS_MAX, EGRESS_MAX))]
    for _ in range(63):
        keep(connect(runtime.api_port))
    assert runtime.request("/v1/attestation", {})[0] == 200
    for route, pairs in zip(routes, held):
        assert read_all(route.connect()) == b""
        assert all(works(*ends) for ends in pairs)


def test_a_failed_accept_is_retried_without_spinning(runtime, keep):
    route = Route(runtime.started(), "rpc", keep).listen()
    established = route.open()
    limits = resource.prlimit(runtime.process.pid, resource.RLIMIT_NOFILE)
    resource.prlimit(runtime.process.pid, resource.RLIMIT_NOFILE, (3, limits[1]))
    waiting, caller = route.connect(), keep(connect(runtime.api_port))
    waiting.sendall(b"?")
    caller.sendall(b"GET /v1/eth/address HTTP/1.0\r\n\r\n")
    eventually("accepting has failed often", lambda: runtime.log().count("runtime.accept port=") > 20)
    assert all(int(count) < 100 for count in re.findall(r"open files. dropped=(\d+)", runtime.log()))
    assert works(*established)
    resource.prlimit(runtime.process.pid, resource.RLIMIT_NOFILE, limits)
    assert keep(accept(route.listener)).recv(1) == b"?"
    assert runtime.wallet.encode() in read_all(caller)


# --- the log -----------------------------------------------------------------------------------------

@pytest.mark.parametrize("host", ["absent", "not reading"])
def test_the_log_never_blocks_the_node_and_counts_what_it_drops(runtime, keep, host):
    count, done = 400_000, runtime.dir / "done"
    listener = keep(listen(runtime.dir / "parent-10001")) if host != "absent" else None
    # Whole lines, as the node writes them. Otherwise the runtime's own line could land inside one.
    script = 'read go; stdbuf -oL seq -f "line %%.0f" %d; touch "$0"; read go' % count
    runtime.start(["sh", "-c", script, str(done)], collect_log=False)
    runtime.process.stdin.write(b"\n")
    runtime.process.stdin.flush()
    eventually("the node has written everything", done.exists)
    lines = keep(keep(accept(listener or keep(listen(runtime.dir / "parent-10001")))).makefile())
    numbers, lost = [], 0
    while len(numbers) + lost < count:
        line = lines.readline()
        if found := re.search(r"runtime\.log_lost lines=(\d+)\n", line):
            lost += int(found[1])
        elif " nova-kms.runtime: " not in line:
            numbers.append(int(re.fullmatch(r"line (\d+)\n", line)[1]))
    assert lost > 0 and numbers[0] == 1 and numbers == sorted(set(numbers))
    assert len(numbers) + lost <= count + 1  # The runtime's own line may be among the dropped ones.


def test_no_vsock_write_exceeds_16_kib(runtime, keep):
    node = keep(listen(runtime.rpc_port))
    printed = runtime.dir / "printed"
    runtime.start(["sh", "-c", f"seq 30000; : >{printed}; exec cat"], env=preload("smallwrites.so"),
                  collect_log=False)
    eventually("the log has a backlog", printed.exists)
    runtime.collect_log()
    runtime.await_log(r"30000\n")
    client = keep(connect(runtime.rpc))
    client.sendall(b"?")
    response = os.urandom(100000)
    with accept(node) as server:
        assert server.recv(1) == b"?"
        server.sendall(response)
    assert read_all(client) == response


def test_the_log_reconnects(runtime, keep):
    listener = keep(listen(runtime.dir / "parent-10001"))
    runtime.start(["sh", "-c", 'read go; echo error >&2; printf "%5000s" unfinished'], collect_log=False)
    with accept(listener) as first, first.makefile() as lines:
        while "runtime.start" not in lines.readline():
            pass
    second = keep(accept(listener))
    runtime.process.stdin.write(b"\n")
    runtime.process.stdin.flush()
    assert re.match(rb"error\n {4096}\n {894}unfinished.*runtime\.exit status=0\n$", read_all(second))


# --- the clock ---------------------------------------------------------------------------------------

@pytest.mark.parametrize("offset_ms", [3_600_000, -3_600_000])
def test_the_clock_is_set_before_the_node_starts(runtime, offset_ms):
    runtime.nsm.clock_offset_ms = offset_ms
    assert runtime.start(["echo", "the node"]).wait() == 0
    found = re.search(r"step_ms=(\S+) call_ms=(\d+)\n(?s:.*)the node\n", runtime.log())
    step_ms, call_ms = int(found[1]), int(found[2])
    assert step_ms * offset_ms > 0 and -2 <= abs(offset_ms) - abs(step_ms) <= call_ms + 2


def test_later_a_small_error_is_slewed_and_a_large_one_stepped(runtime):
    runtime.started(options=["--clock-ms", "20"])
    for offset_ms, failure, line in ((-1900, None, r"slew_ms=-1\d\d\d "),
                                     (60_000, None, r" step_ms=(59|60)\d\d\d "),
                                     (0, "InternalError", "the clock is not corrected: .*InternalError"),
                                     (1900, None, r"slew_ms=1\d\d\d ")):
        runtime.nsm.clock_offset_ms, runtime.nsm.failure = offset_ms, failure
        runtime.await_log(line)


def test_a_slow_security_module_does_not_move_the_clock(runtime):
    runtime.nsm.delay_ms = 300
    runtime.started()
    steps_ms = re.findall(r"step_ms=(\S+)", runtime.log())
    assert len(steps_ms) == 5 and all(abs(int(step_ms)) <= 1 for step_ms in steps_ms)


# --- the node's process ------------------------------------------------------------------------------

def test_the_node_gets_only_the_runtimes_proxy(runtime):
    env = {"no_proxy": "127.0.0.1", "NO_PROXY": "*", "HTTPS_PROXY": "http://127.0.0.1:1",
           "https_proxy": "x", "all_proxy": "x", "KEPT": "a_proxy=1"}
    assert runtime.start(["env"], env=env).wait() == 0
    assert sorted(line for line in runtime.log().splitlines() if "_proxy=" in line.lower()) == [
        "KEPT=a_proxy=1", "https_proxy=http://127.0.0.1:%d" % runtime.egress_port]


@needs_root
def test_the_node_inherits_no_descriptor_and_no_blocked_signal(runtime):
    at = pathlib.Path("/proc/%d" % runtime.started().node_pid)
    eventually("only the standard descriptors", lambda: sorted(os.listdir(at / "fd")) == ["0", "1", "2"])
    assert re.search(r"SigBlk:\s+0+\n", (at / "status").read_text())


@pytest.mark.parametrize("name", ["TERM", "INT", "QUIT", "HUP"])
def test_signals_and_the_exit_status_pass(runtime, name):
    script = "from signal import *; import os; signal(SIG%s, lambda *_: os._exit(7)); input('trap\\n')"
    runtime.started(["/usr/bin/python3", "-S", "-c", script % name]).await_log("trap\n")
    runtime.process.send_signal(signal.Signals["SIG" + name])
    assert runtime.wait() == 7
    assert runtime.log().endswith("runtime.exit status=7\n")


def test_the_node_does_not_outlive_the_runtime(runtime):
    node = os.pidfd_open(runtime.started().node_pid)
    runtime.process.kill()
    assert select.select([node], [], [], DEADLINE_S)[0]
    os.close(node)


def test_a_missing_program_is_reported(runtime):
    assert runtime.start(["/nonexistent"]).wait() == 127
    assert "cannot execute /nonexistent: No such file" in runtime.log()


def test_no_node_starts_without_a_working_security_module(runtime):
    runtime.nsm.failure = "InternalError"
    assert runtime.start(["echo", "the node"]).wait() == 1
    assert b"refused Attestation: InternalError" in runtime.process.stderr.read()
    assert "runtime.failed" in runtime.log() and "the node" not in runtime.log()


@needs_root
@pytest.mark.optimized
def test_after_leaving_root_it_serves_and_the_nodes_user_cannot_read_it(runtime, keep):
    as_node = ["setpriv", "--reuid=65532", "--regid=65532", "--clear-groups"]
    runtime.started([*as_node, "sh", "-c", "echo changed; exec cat"], ["--drop-root"])
    runtime.await_log("changed\n")
    assert works(*Route(runtime, "egress", keep).listen().open())
    assert runtime.request("/v1/attestation", {})[0] == 200
    at = pathlib.Path("/proc/%d" % runtime.process.pid)
    for task in (at / "task").iterdir():
        status = (task / "status").read_text()
        assert re.search(r"Uid:(\s+65531){4}\nGid:(\s+65531){4}\n", status)
        assert int(re.search(r"CapPrm:\s+(\w+)", status)[1], 16) & ~(1 << 25 | 1 << 14 | 1 << 5) == 0
    assert int(re.search(r"VmLck:\s+(\d+)", (at / "status").read_text())[1]) > 0 or sanitized()
    assert (at / "mem").stat().st_uid == 0, "the process is dumpable"
    reader = subprocess.run([*as_node, "cat", at / "maps"], capture_output=True)
    assert b"Permission denied" in reader.stderr
    runtime.process.terminate()
    assert runtime.wait() == 128 + signal.SIGTERM


@pytest.mark.parametrize("arguments, text", [
    ([], "expected the program to run"),
    (["--ports", "1,2,3,4", "true"], "but got --ports"),
    (["--simulate", "x", "--ports", "1,2,3", "true"], "--ports: "),
    (["--simulate", "x" * 100, "true"], "use a shorter one"),
])
def test_wrong_arguments(arguments, text):
    done = subprocess.run([program("nova-runtime"), *arguments], capture_output=True, text=True,
                          timeout=DEADLINE_S)
    assert done.returncode == 2 and text in done.stderr
