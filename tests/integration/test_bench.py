# SPDX-License-Identifier: Apache-2.0
"""The bench runs and reports; what it measures is nobody's pass or fail here."""

import contextlib
import json
import os
import pathlib
import socket
import struct
import subprocess
import threading

import pytest

import harness

ROOT = pathlib.Path(__file__).resolve().parents[2]
BUILD = pathlib.Path(os.environ.get("NOVA_BUILD_DIR", ROOT / "build")).resolve()


def bench(tmp_path, sections, *more):
    report = tmp_path / "report.json"
    done = subprocess.run(
        [BUILD / "bin/novakms-bench", "--node", BUILD / "bin/nova-kms", "--window-ms", "50",
         "--rounds", "1", "--json", report, *(f"--only={name}" for name in sections.split()), *more],
        capture_output=True, text=True, timeout=300, check=False)
    assert done.returncode == 0, done.stderr
    return json.loads(report.read_text())


def test_bench_reports_every_call(tmp_path):
    figures = bench(tmp_path, "peers grpc upgraded soak bulk", "--bytes", "1000000")
    for shape in ("1x1", "50x1", "50x16"):
        for call, peer in (("Derive", "grpc-echo"), ("Get", "redis"), ("Put", "redis")):
            row = figures["peers"][f"{call}_{shape}"]
            assert row["node"]["requests_per_second"] > 0
            for other in (row["echo"], row[peer]):
                ratio = row["node"]["server_cpu_us"] / other["server_cpu_us"]
                assert other["ratio"] == pytest.approx(ratio)
            assert figures["grpc"][f"{call}_{shape}"]["frames"]["ratio"] > 0
        assert figures["upgraded"][f"Derive_{shape}"]["direct"]["ratio"] > 0
    assert len(figures["soak"]["resident_mib"]) == 10
    assert figures["bulk"]["seconds"] > 0


def test_bench_reports_newcomers_and_another_node(tmp_path):
    figures = bench(tmp_path, "calls handshakes storm comeback", "--clients", "40", "--loads", "Get_1x1",
                    "--against", BUILD / "bin/nova-kms")
    assert {name: list(row) for name, row in figures["calls"].items()} == {"Get_1x1": ["node", "other"]}
    assert figures["handshakes"]["ratio"] > 0
    assert figures["storm"]["newcomers"] > 0
    assert figures["comeback"]["newcomers"] == 40


def test_bench_reports_named_keys(tmp_path):
    figures = bench(tmp_path, "named signers")
    assert list(figures["named"]) == ["xaes-256-gcm", "secp256k1", "ed25519", "p256", "schnorr",
                                      "taproot", "hmac-sha256"]
    for row in figures["named"].values():
        assert row["ratio"] == pytest.approx(row["server_cpu_us"] / row["base_cpu_us"])
        child = row["child"]
        assert child["ratio"] == pytest.approx(child["server_cpu_us"] / row["server_cpu_us"])
    assert sum("imported" in row for row in figures["named"].values()) == 5
    assert figures["signers"]["newcomers"] > 0


def test_bench_writes_each_key_once(node, tmp_path):
    port = str(node.rpc[1])
    figures = bench(tmp_path, "writes", "--port", port, "--port", port, "--connections", "3",
                    "--identity", node.dir / "app.key", "--count", "20", "--first-key", "900000")
    assert figures["writes"]["requests"] == 20
    with node.connect(harness.Wallet((node.dir / "app.key").read_text())) as conn:
        keys = [entry.key for entry in conn.call("List", prefix=b"bench/0000009").entries]
    assert keys == [b"bench/%012d" % n for n in range(900000, 900020)]


def test_the_baseline_uses_the_distributions_mbedtls():
    assert b"libmbedcrypto.so" in subprocess.check_output(["ldd", BUILD / "bin/novakms-bare"])


def test_bench_names_a_wrong_option():
    done = subprocess.run([BUILD / "bin/novakms-bench", "--rounds", "21"],
                          capture_output=True, text=True, timeout=30, check=False)
    assert done.returncode == 2
    assert "--rounds: 21 is not allowed" in done.stderr


def test_many_callers_and_past_instances_cost_little():
    """The short form of tools/bench/registry. A busy machine may take longer than its goal for the end
    of calls; what the node asks of the chain's server does not depend on that."""
    done = subprocess.run(
        [ROOT / "tools/bench/registry", "--wallets", "40", "--apps", "2", "--past", "200",
         "--call-ms", "250",
         "--set", "START_WAIT_SECONDS=5", "--settle", "2", "--seconds", "20", "--revocations", "1"],
        capture_output=True, text=True, timeout=500, check=False)
    assert done.returncode in (0, 1) and done.stdout, done.stderr
    figures = json.loads(done.stdout)
    assert 0 < figures["upstream_requests_per_second_of_a_node"] <= 10
    assert figures["revocation_s"][0] < 40


def test_the_costs_of_attestation_are_reported():
    """The short form of tools/bench/attestation. A busy machine may miss its goals."""
    done = subprocess.run(
        [ROOT / "tools/bench/attestation", "--nodes=1", "--starts=1", "--replicas=4", "--turns=1"],
        capture_output=True, text=True, timeout=500, check=False)
    assert done.returncode in (0, 1) and done.stdout, done.stderr
    figures = json.loads(done.stdout)
    for name in ("start_s_max", "replicas_s", "calls_cpu_ratio", "flood_p99_ratio",
                 "apart_flood_p99_ratio"):
        assert figures[name] > 0


# --- a node with too much to do resets connections in their handshake --------------------------------

class Records:
    """Finds TLS records in a stream."""

    HEADER_BYTES = 5
    APPLICATION_DATA = 0x17

    def __init__(self):
        self.stream = b""

    def has_data(self, piece):
        """Whether a record of application data has begun."""
        self.stream += piece
        while len(self.stream) >= self.HEADER_BYTES:
            if self.stream[0] == self.APPLICATION_DATA:
                return True
            end = self.HEADER_BYTES + int.from_bytes(self.stream[3:5], "big")
            if len(self.stream) < end:
                return False
            self.stream = self.stream[end:]
        return False


class ResettingProxy:
    """In front of a node: resets the first `count` connections, at their first bytes, or with
    `at_data` at their first encrypted ones: the client of TLS 1.2 has then finished its handshake,
    and that of TLS 1.3 is about to, and takes it for done."""

    def __init__(self, target, count, at_data=False):
        self.target, self.left, self.at_data = target, count, at_data
        self.resets = []  # Appended to by several threads.
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port = self.listener.getsockname()[1]
        self.threads = []
        self.is_closing = False
        self._begin(self._accept)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.is_closing = True
        with contextlib.suppress(OSError):
            socket.create_connection(("127.0.0.1", self.port), timeout=5).close()
        for thread in self.threads:
            thread.join(60)
        self.listener.close()

    def _begin(self, run, *args):
        thread = threading.Thread(target=run, args=args, daemon=True)
        self.threads.append(thread)
        thread.start()

    def _accept(self):
        while True:
            client, _ = self.listener.accept()
            if self.is_closing:
                client.close()
                return
            resets = self.left > 0
            self.left -= 1
            server = socket.create_connection(self.target)
            self._begin(self._up, client, server, resets)
            if not resets or self.at_data:
                self._begin(self._down, client, server)

    def _up(self, client, server, resets):
        records = Records()
        with client, server, contextlib.suppress(OSError):
            while data := client.recv(65536):
                if resets and (not self.at_data or records.has_data(data)):
                    self.resets.append(client)
                    client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER,
                                      struct.pack("ii", 1, 0))
                    client.shutdown(socket.SHUT_RD)  # Wakes the other thread's send, if it blocks.
                    server.shutdown(socket.SHUT_RDWR)
                    return
                server.sendall(data)
            server.shutdown(socket.SHUT_WR)

    @staticmethod
    def _down(client, server):
        with contextlib.suppress(OSError):
            while data := server.recv(65536):
                client.sendall(data)


def remote(node, port, connections):
    return subprocess.run(
        [BUILD / "bin/novakms-bench", "--only", "remote", "--port", str(port),
         "--identity", node.dir / "app.key", "--connections", str(connections), "--rate", "200",
         "--window-ms", "100"], capture_output=True, text=True, timeout=300, check=False)


# With several connections some may be answered before others have sent anything.
@pytest.mark.parametrize("connections, at_data", [(4, False), (1, True)])
def test_bench_connects_again_after_a_reset(node, connections, at_data):
    with ResettingProxy(node.rpc, 6, at_data) as proxy:
        done = remote(node, proxy.port, connections)
        assert done.returncode == 0, done.stderr
        assert len(proxy.resets) == 6


def test_bench_does_not_connect_for_ever(node):
    with ResettingProxy(node.rpc, 10**9) as proxy:
        done = remote(node, proxy.port, 4)
        assert done.returncode == 1
        assert len(proxy.resets) <= 4 * 17
