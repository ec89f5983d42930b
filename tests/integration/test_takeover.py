# SPDX-License-Identifier: Apache-2.0
"""Taking over a running cluster of earlier nodes."""
import base64
import contextlib
import functools
import hashlib
import itertools
import json
import os
import pathlib
import ssl
import subprocess
import threading
import time
from typing import Any, Callable, Iterator, Optional

import pytest

import chain as chains
from earlier_node import EarlierNode, PythonNode, Response, canonical
from harness import CHAIN_ID, DEADLINE_S, eventually, parse_address, plain_environment, program
from nova_enclave import TestEnclave
from nova_runtime import (Failure, Http, Instance, Json, Refused, Runtime, data_path, keccak256,
                          wallet_of)

VECTORS_DIR = pathlib.Path(__file__).resolve().parents[1] / "vectors"
VECTORS: Json = json.loads((VECTORS_DIR / "nova-http-api.json").read_text())


# --- the stand-in for an earlier node, against vectors ------------------------------------------------

def enclave_of(name: str) -> TestEnclave:
    keys = VECTORS["keys"][name]
    return TestEnclave(bytes.fromhex(keys["wallet_private_key"]), int(keys["tee"]["private_scalar"], 16))


class VectorRegistry:
    def members(self) -> list[Instance]:
        return [Instance("", e.address, e.tee_pubkey) for e in map(enclave_of, ("node", "new_member"))]

    def app(self, wallet: str) -> tuple[int, str]:
        raise KeyError(wallet)


def vector_node() -> EarlierNode:
    """It has the secret of the vectors, and knows the member that asks."""
    now = float(VECTORS["peer_pop"]["timestamp"])
    node = EarlierNode(VectorRegistry(), enclave_of("node"), clock=lambda: now)
    node.refresh()
    node.secret = bytes.fromhex(VECTORS["master_secret"]["secret"])
    return node


def sync(node: EarlierNode, name: str, **changes: str) -> tuple[int, bytes, dict[str, str]]:
    """Sends it a vector's request."""
    case, proof = VECTORS[name], VECTORS["peer_pop"]
    node.nonces[proof["nonce"]] = node.clock()
    headers = {"content-type": "application/json", **proof["headers"], **changes}
    if "x_sync_signature" in case:
        headers.setdefault("x-sync-signature", case["x_sync_signature"])
    return node.handle("POST", "/sync", headers, canonical(case["envelope"]).encode())


def opened(answer: tuple[int, bytes, dict[str, str]]) -> Json:
    status, body, headers = answer
    assert status == 200, body
    assert headers["x-kms-peer-signature"] == VECTORS["peer_pop"]["response_signature"]["signature"]
    plain = enclave_of("new_member").open(json.loads(body), enclave_of("node").tee_pubkey)
    said: Json = json.loads(plain)
    return said


def test_the_stand_in_speaks_as_the_vectors() -> None:
    node, case = vector_node(), VECTORS["data_record"]
    assert opened(sync(node, "sync_delta")) == {
        "status": "ok", "total": 2, "merged": 2, "skipped": 0, "rejected": 0, "skip_reasons": {}}
    assert opened(sync(node, "sync_delta"))["skip_reasons"] == {"ignored_equal_version": 2}
    assert opened(sync(node, "sync_snapshot_request")) == json.loads(
        VECTORS["sync_snapshot_answer"]["plaintext"])
    assert node.unseal(case["app_id"], case["record"]).hex() == case["plaintext_hex"]
    assert set(opened(sync(node, "sync_master_secret_request"))["sealed"]) == {
        "ephemeral_pubkey", "encrypted_data", "nonce"}


def test_the_stand_in_refuses_as_an_earlier_node() -> None:
    node = vector_node()

    def refusal(name: str = "sync_snapshot_request", **changes: str) -> tuple[int, str]:
        status, body, _ = sync(node, name, **changes)
        return status, json.loads(body)["message"]

    assert refusal(**{"x-sync-signature": "00"}) == (403, "Invalid HMAC signature")
    assert refusal(**{"x-kms-timestamp": "1"}) == (403, "Stale timestamp")
    assert refusal(**{"x-kms-timestamp": "soon"}) == (403, "Invalid x-kms-timestamp")
    assert refusal(**{"x-kms-nonce": "?"}) == (403, "Invalid nonce encoding")
    assert refusal(**{"x-kms-signature": "0x00"}) == (403, "Invalid signature format")
    assert refusal(**{"x-kms-wallet": "0x" + "1" * 40}) == (
        403, "KMS wallet header does not match signature")
    node.peers = []
    assert refusal()[1].endswith("not found in PeerCache")
    node.secret = None
    assert refusal() == (503, "master secret not initialized")
    assert node.handle("GET", "/novakms", {"upgrade": "novakms"}, b"") == (404, b"", {})
    assert node.handle("GET", "/kms/data/", {}, b"") == (404, b"", {})
    assert node.handle("GET", "/sync", {}, b"") == (405, b"", {"allow": "POST"})
    assert [node.handle("GET", "/nonce", {}, b"")[0] for _ in range(31)] == [200] * 30 + [429]


def test_the_stand_in_has_the_recorded_status() -> None:
    def shape(value: Any) -> Any:
        return {k: shape(v) for k, v in value.items()} if isinstance(value, dict) else type(value)

    recorded = json.loads((VECTORS_DIR / "nova-status.json").read_text())["status"]
    assert shape(json.loads(vector_node().handle("GET", "/status", {}, b"")[1])) == shape(recorded)


# --- on the platform ---------------------------------------------------------------------------------

APP = 1001


class World:
    """A chain, a host, earlier nodes, and ours beside them."""

    def __init__(self) -> None:
        self.chain = chains.Chain()
        self.host = chains.Host()
        self.instances: dict[str, Instance] = {}
        self.apps: dict[str, tuple[int, str]] = {}
        self.earlier: list[EarlierNode] = []
        self.nodes: list[Any] = []
        self.transports: list[Http] = []
        self.enclave = TestEnclave()
        self.chain.register(self.enclave.address, APP, "", bytes.fromhex(self.enclave.tee_pubkey))
        self.apps[self.enclave.address] = APP, self.enclave.tee_pubkey

    def close(self) -> None:
        for earlier in self.earlier:
            earlier.close()
        for transport in self.transports:
            transport.close()
        with contextlib.ExitStack() as stack:
            for closing in [self.chain, self.host, *self.nodes]:
                stack.callback(closing.close)

    # What the earlier nodes and the applications read on the chain.

    def members(self) -> list[Instance]:
        said = self.chain.rpc("eth_call", {"to": self.chain.apps, "data": chains.calldata(
            "getActiveInstances(uint256)", chains.KMS_APP)}, "latest")[2:]
        wallets = ["0x" + said[at + 24:at + 64] for at in range(128, len(said), 64)]
        return sorted((self.instances[w] for w in wallets if w in self.instances), key=lambda i: i.url)

    def app(self, wallet: str) -> tuple[int, str]:
        return self.apps[wallet]

    def transport(self) -> Http:
        """Through the host's way out, which alone knows the names."""
        host, port = parse_address(self.host.env["https_proxy"])
        context = ssl.create_default_context(cafile=str(self.host.dir / "caddy.pem"))
        self.transports.append(Http((host, port), context))
        return self.transports[-1]

    def runtime(self) -> Runtime:
        return Runtime(self.enclave, self.members, self.transport())

    # Nodes.

    def enrol(self, wallet: str, tee_pubkey: str, port: int, version: int = 1) -> None:
        url = self.host.publish(port)
        self.instances[wallet] = Instance(url, wallet, tee_pubkey)
        self.chain.begin_register(wallet, chains.KMS_APP, url, bytes.fromhex(tee_pubkey), version)

    def start_earlier(self, kind: type[EarlierNode] = EarlierNode) -> Any:
        """The first one makes the master secret."""
        node, port = kind(self, transport=self.transport()), chains.free_port()
        if not self.earlier:
            node.secret = os.urandom(32)
        self.earlier.append(node)
        node.serve(port, every_s=0.3)
        self.enrol(node.enclave.address, node.enclave.tee_pubkey, port)
        if node.secret is not None:
            eventually("the first node serves", lambda: not node.why)
        return node

    def set_hash(self, node: EarlierNode) -> None:
        """As its wallet would."""
        wallet, secret = node.enclave.address, node.secret
        assert secret is not None
        self.chain.fund(wallet)
        self.chain.rpc("anvil_impersonateAccount", wallet)
        data = chains.calldata("setMasterSecretHash(bytes32)", chains.B32(keccak256(secret)))
        self.chain.wait(self.chain.rpc("eth_sendTransaction", {
            "from": wallet, "to": self.chain.kms, "data": data, "gas": hex(1_000_000)}))

    def start_node(self, version: int = 1, **env: str) -> Any:
        odyn, port = chains.Odyn(version), chains.free_port()
        self.chain.fund(odyn.wallet)
        self.enrol(odyn.wallet, odyn.tee_pubkey().hex(), port, version)
        self.nodes.append(chains.LiveNode(self.chain, odyn, {
            "NODE_URL": None, "NODE_HTTP_LISTEN": "127.0.0.1:%d" % port, **self.host.env,
            "DATA_SYNC_INTERVAL_SECONDS": "1", "START_WAIT_SECONDS": "4",
            "TAKEOVER_SETTLE_SECONDS": "1", "NODE_REQUIRE_TEE_KEY": "true", **env}))
        return self.nodes[-1]

    def instance(self, node: Any) -> Instance:
        return self.instances[node.odyn.wallet]


@pytest.fixture
def world() -> Iterator[World]:
    world = World()
    yield world
    world.close()


class Caller(threading.Thread):
    """An application at work. It remembers what was acknowledged, and each derivation that failed."""

    def __init__(self, runtime: Runtime) -> None:
        super().__init__(daemon=True)
        self.runtime = runtime
        self.written: dict[str, list[tuple[bytes, bool]]] = {}
        self.acked = 0
        self.keys: dict[str, bytes] = {}
        self.failed: list[str] = []
        self.done = threading.Event()

    def run(self) -> None:
        for count in itertools.count():
            if self.done.wait(0.05):
                return
            self.write("once/%d" % count, b"%d" % count)
            self.write("again/%d" % (count % 5), b"%d" % count)
            path = "path/%d" % (count % 3)
            try:
                key = self.runtime.derive(path)
                if self.keys.setdefault(path, key) != key:
                    self.failed.append("another key for " + path)
            except Refused as refused:
                self.failed.append(str(refused))

    def write(self, key: str, value: bytes) -> None:
        is_acked = False
        with contextlib.suppress(Refused):
            self.runtime.put(key, value)
            is_acked = True
        self.written.setdefault(key, []).append((value, is_acked))
        self.acked += is_acked

    def await_writes(self) -> None:
        goal = self.acked + 3
        eventually("writes", lambda: self.acked >= goal)

    def lost(self, read: Callable[[str], Optional[bytes]]) -> list[str]:
        """Keys whose value is older than the last that was acknowledged."""
        found = []
        for key, attempts in self.written.items():
            last = max((i for i, (_, is_acked) in enumerate(attempts) if is_acked), default=None)
            if last is not None and read(key) not in [value for value, _ in attempts[last:]]:
                found.append(key)
        return found


def takeover_of(node: Any) -> Json:
    status: Json = node.page("/status")[1]["takeover"]
    return status


def entry_of(node: Any, old: EarlierNode) -> Json:
    """Empty if the node does not list the old one."""
    entries = {m["wallet"]: m for m in (takeover_of(node) or {}).get("earlier_nodes", [])}
    entry: Json = entries.get(old.enclave.address, {})
    return entry


def await_note(node: Any, old: EarlierNode, note: str) -> None:
    """Until the node says this of the earlier one."""
    def is_said() -> bool:
        return note in entry_of(node, old).get("note", "")
    node.eventually(note, is_said)


def test_three_earlier_nodes_are_replaced_under_calls(world: World) -> None:
    earlier = [world.start_earlier() for _ in range(3)]
    world.set_hash(earlier[0])
    ended = TestEnclave().address
    world.enrol(ended, "01", chains.free_port())
    eventually("the earlier nodes serve", lambda: not any(node.why for node in earlier))
    wallet = world.runtime().app_wallet()
    caller = Caller(world.runtime())
    caller.start()
    nodes = [world.start_node() for _ in range(3)]
    for node in nodes:
        node.await_ready()
    failed = len(caller.failed)
    origins = {node.page("/status")[1]["node"]["master_secret"]["origin"] for node in nodes}
    assert origins - {"member"} == {"takeover"}

    # Data is with the earlier ones, and theirs alone to write.
    with pytest.raises(Failure, match="KMS HTTP 503: .*out of sync"):
        world.runtime().ask(world.instance(nodes[1]), "GET", data_path("key"))
    with contextlib.suppress(ssl.SSLEOFError, ConnectionError):  # It may not read all that is pushed.
        url = world.instance(nodes[1]).url + "sync"
        assert world.transport().request("POST", url, {}, bytes(10 << 20)).status in (404, 413)

    # The leading node crashes after one old node is done.
    for stopped in (earlier[:1], earlier[1:]):
        for old in earlier:
            nodes[-1].eventually("an old node is listed", lambda: entry_of(nodes[-1], old))
        caller.await_writes()
        world.chain.stop_instance(*(old.enclave.address for old in stopped))
        for old in stopped:
            await_note(nodes[-1], old, "its enclave may be shut down")
            old.close()
        if len(nodes) == 3:
            first = nodes.pop(0)
            first.kill()
    nodes[0].eventually("a note", lambda: "silent instances: 2" in takeover_of(nodes[0])["note"])
    world.chain.stop_instance(ended, first.odyn.wallet)
    for node in nodes:
        node.eventually("the end", lambda: not takeover_of(node)["is_under_way"])
    caller.await_writes()
    caller.done.set()
    caller.join()

    assert caller.failed[failed:] == []
    assert world.runtime().app_wallet() == wallet
    for node in nodes:
        runtime, instance = world.runtime(), world.instance(node)

        def read(key: str) -> Optional[bytes]:
            return base64.b64decode(runtime.ask(instance, "GET", data_path(key))["value"])
        assert caller.lost(read) == []


# --- diverged old nodes behind a faulty proxy -------------------------------------------------------

CUSTODIANS = """needed 2
age1re47yj6d3qedtkzph2z0hla2n5j766297cr0qhnp2utg4kh4a5eqdjl8d5 Alice
age1t3jexs6ex2umkucncqsev8xqcresx4x3qs4mk35vn7ncp8xnnu5stghtfv Bob
"""
WALLET = "wallet/eth/app/main/"
DENIED = 4  # The exit status of novakmsctl.


class FaultyNode(EarlierNode):
    """All of its pushes are lost. `fault` names what its proxy does to the responses."""
    fault = ""
    held_back: Callable[[], Json] = dict  # Returns an unused envelope, which the proxy substitutes.

    def push(self) -> None:
        pass

    def handle(self, method: str, target: str, headers: dict[str, str], body: bytes) -> Response:
        status, said, more = super().handle(method, target, headers, body)
        fault = self.fault
        if fault == "upgrade":
            return (101, b"", {"connection": "upgrade", "upgrade": "novakms"}) if (
                target == "/novakms") else (503, b"", {})
        if target == "/status" and fault == "no secret":
            page = json.loads(said)
            page["node"].update(master_secret_initialized=False, service_available=False)
            return status, canonical(page).encode(), more
        if target != "/sync" or not fault:
            return status, said, more
        envelope = json.loads(body)
        if "snapshot_request" not in self.enclave.open(envelope, envelope["sender_tee_pubkey"]):
            return status, said, more
        if fault == "substituted":
            return status, canonical(self.held_back()).encode(), more
        if fault == "oversized":
            return status, said + b" " * (11 << 20), more
        if fault == "unsigned":
            return status, said, {}
        return 503 if fault == "no secret" else 500, b"", {}

    def store(self, key: str, value: bytes, ttl_ms: int = 0) -> None:
        with self.lock:
            self.write(APP, key, value, ttl_ms)

    def create_wallet(self) -> bytes:
        private_key = os.urandom(32)
        self.store(WALLET + "private_key", private_key)
        self.store(WALLET + "address", wallet_of(private_key).encode())
        return private_key


def resume(world: World, *words: str, code: int = 0) -> str:
    done = subprocess.run(
        [program("novakmsctl"), "recovery", "resume", "--rpc-url", world.chain.url, "--registry",
         world.chain.apps, "--kms-app-id", str(chains.KMS_APP), *words], capture_output=True, text=True,
        check=False, timeout=DEADLINE_S, env=plain_environment(world.host.env))
    assert done.returncode == code, done.stdout + done.stderr
    return done.stdout + done.stderr


def sign_loss(world: World, node: Any, signer: str) -> str:
    text = "NovaKMS:Resume:v1:%d:%s:%s" % (CHAIN_ID, world.chain.kms,
                                           takeover_of(node)["loss"]["id"])
    signature: str = world.chain.rpc("eth_sign", signer, "0x" + text.encode().hex())
    return signature


def await_takeover(node: Any, what: str, holds: Callable[[Json], Any]) -> None:
    node.eventually(what, lambda: holds(takeover_of(node)))


def check_only_a_current_snapshot_counts(node: Any, old: FaultyNode) -> None:
    """The old node is stopped on chain, and its proxy is faulty already."""
    with old.lock:
        stale = old.snapshot()
    old.store("late", b"written after the stop")
    key = node.odyn.tee_pubkey().hex()
    for fault, inner, note in [
            ("no secret", None, "reports that it has no master secret"),
            ("unsigned", None, "not signed by the registered wallet"),
            ("oversized", None, "its snapshot is too large"),
            ("substituted", {"status": "ok", "data": stale}, "its snapshot is not current"),
            ("substituted", {"type": "delta", "data": {}}, "its response is not a snapshot")]:
        old.held_back = functools.partial(old.enclave.seal, canonical(inner), key)
        old.fault = fault

        def is_refused() -> bool:
            entry = entry_of(node, old)
            assert entry["state"] != "done" and not entry["has_snapshot"]
            return note in entry["note"]
        node.eventually(note, is_refused)
        assert takeover_of(node)["is_blocked"]


def test_nothing_is_lost_unless_the_owner_accepts_it(world: World, tmp_path: pathlib.Path) -> None:
    chain = world.chain
    old: list[FaultyNode] = [world.start_earlier(FaultyNode) for _ in range(3)]
    first, second, hidden = old
    eventually("the old nodes serve", lambda: not any(node.why for node in old))
    hidden.fault = "upgrade"
    older_key = second.create_wallet()
    first.store("x" * 1025, b"the key is too long")
    for _ in range(3):
        first.store("code", b"old")
        first.store("lease", b"first holder")
    second.merge({str(APP): [r for r in first.snapshot()[str(APP)] if len(r["key"]) < 9]})

    # The old nodes have the secret, so the new one neither makes its own nor waits for custodians.
    (tmp_path / "custodians.txt").write_text(CUSTODIANS)
    chain.wait(chain.begin_enroll(2))
    node = world.start_node(version=2, RECOVERY_CUSTODIANS=str(tmp_path / "custodians.txt"),
                            NODE_REQUIRE_TEE_KEY="false")
    node.await_reason("waiting for the member that holds a master secret")
    world.set_hash(first)

    # No takeover begins while a wallet signature alone is an identity.
    node.await_reason("a takeover from Python or Rust nodes needs NODE_REQUIRE_TEE_KEY=true")
    assert takeover_of(node) is None and not node.page("/status")[1]["node"]["master_secret_initialized"]
    node.stop()
    node.env["NODE_REQUIRE_TEE_KEY"] = "true"
    node.start()
    node.await_ready()

    # Everything is reported while the old nodes still run.
    node.eventually("a snapshot", lambda: entry_of(node, first).get("records") == 3)
    assert entry_of(node, first)["unmigratable"] == [
        {"app_id": APP, "reason": "key_length", "records": 1}]
    assert entry_of(node, first)["state"] == "active"
    newer_key = first.create_wallet()
    await_takeover(node, "a conflict", lambda t: t["wallet_conflicts"] == [
        {"app_id": APP, "reason": "wallet_conflict", "records": 1}])
    assert not entry_of(node, hidden)["has_snapshot"]
    for line in ["under_way 1", "blocked 1", 'nodes{state="active"} 3', "unmigratable_records 1",
                 "wallet_conflicts 1"]:
        assert "\nnova_kms_takeover_%s\n" % line in node.metrics()
    assert "records that cannot be migrated: 1" in resume(world)
    other = chain.rpc("eth_accounts")[1]
    assert "owner" in resume(world, "--signature", sign_loss(world, node, other), code=DENIED)
    first_signature = sign_loss(world, node, chain.owner)
    assert "the loss is accepted" in resume(world, "--signature", first_signature)
    await_takeover(node, "accepted", lambda t: t["loss"]["is_accepted"])

    # Two values are overwritten and expire between two snapshots. One key is then written again.
    with first.lock:
        for key in ("code", "lease"):
            first.store(key, b"short-lived", ttl_ms=1)
        eventually("expiry", lambda: all(r["ttl_ms"] == 0 for r in first.snapshot()[str(APP)]))
        first.store("lease", b"second holder")

    second.fault = "failed"
    await_note(node, second, "responded 500")
    chain.stop_instance(*(o.enclave.address for o in old))
    hidden.close()
    node.eventually("the stop is seen", lambda: entry_of(node, second)["state"] != "active")
    check_only_a_current_snapshot_counts(node, second)
    second.fault = ""

    # The hidden node never gave a snapshot. The first signature does not cover that.
    await_takeover(node, "two are done", lambda t: sorted(
        m["state"] for m in t["earlier_nodes"]) == ["done", "done", "lost"])
    takeover = takeover_of(node)
    assert takeover["is_under_way"] and takeover["is_blocked"] and takeover["loss"]["nodes"] == 1
    resume(world, "--signature", first_signature, code=DENIED)
    resume(world, "--signature", sign_loss(world, node, chain.owner))
    await_takeover(node, "the end", lambda t: not t["is_under_way"])

    app = world.runtime()
    conflict = "wallet/eth/conflict/%s/main/" % hashlib.sha256(newer_key).hexdigest()[:16]
    expected = {WALLET + "private_key": older_key, WALLET + "address": wallet_of(older_key).encode(),
                conflict + "private_key": newer_key, conflict + "address": wallet_of(newer_key).encode(),
                "lease": b"second holder", "late": b"written after the stop"}

    def list_keys() -> Any:
        with contextlib.suppress(Failure):  # Until the node has founded its voter set.
            return app.ask(world.instance(node), "GET", "kms/data")["keys"]
    assert sorted(node.eventually("a list", list_keys)) == sorted(expected)
    assert {key: app.get(key) for key in expected} == expected
    assert "takeover.record app=%d reason=wallet_conflict" % APP in node.output()


def test_a_takeover_with_approval_on(world: World, tmp_path: pathlib.Path) -> None:
    world.chain.deploy_generations()
    world.chain.begin_enroll(2)
    old = world.start_earlier(FaultyNode)
    world.set_hash(old)
    old.store("kept", b"value")
    key = world.runtime().derive("path")
    custodians = tmp_path / "custodians.txt"
    custodians.write_text(CUSTODIANS + "approval on\n")
    nodes = [world.start_node(version=2, RECOVERY_CUSTODIANS=str(custodians)) for _ in range(2)]
    for node in nodes:
        node.eventually("a snapshot", lambda: entry_of(node, old).get("records") == 1)
        assert takeover_of(node)["is_under_way"]
    world.chain.stop_instance(old.enclave.address)
    app = world.runtime()

    def read() -> Any:
        with contextlib.suppress(Failure):
            return app.ask(world.instance(node), "GET", data_path("kept"))["value"]
    for node in nodes:
        assert base64.b64decode(node.eventually("it serves data", read)) == b"value"
        node.eventually("admitted", lambda: node.page("/status")[1]["approval"]["admitted_count"] == 1)
    assert app.derive("path") == key


# --- Python nodes -----------------------------------------------------------------------------------

class BusyNode(PythonNode):
    """`is_taken` says whether applications have used up the allowance just before a request."""
    is_taken: Callable[[str], bool] = staticmethod(lambda target: False)

    def admits(self, target: str) -> bool:
        return not self.is_taken(target) and super().admits(target)


def start_python_node(world: World) -> BusyNode:
    world.chain.begin_enroll(2)
    old: BusyNode = world.start_earlier(BusyNode)
    world.set_hash(old)
    world.runtime().put("key", b"value")
    return old


def test_a_rate_limit_raises_no_alarm(world: World, tmp_path: pathlib.Path) -> None:
    old = start_python_node(world)
    old.is_taken = lambda target: True
    (tmp_path / "custodians.txt").write_text(CUSTODIANS)
    node = world.start_node(version=2, RECOVERY_CUSTODIANS=str(tmp_path / "custodians.txt"))
    node.await_reason("its rate limit is used up")
    assert "of 2 custodians" not in node.output()

    # Two of three requests for a nonce fail. A final snapshot needs an unbroken run of successes.
    turns = itertools.cycle([True, True, False])
    old.request_refill_s /= 60  # The node's timers are that much faster.
    old.is_taken = lambda target: target == "/nonce" and next(turns)
    old.syncs_after_stop = True
    node.eventually("a snapshot", lambda: entry_of(node, old).get("records") == 1)
    world.chain.stop_instance(old.enclave.address)
    await_note(node, old, "its enclave may be shut down")


def test_a_starting_takeover_is_quiet(world: World) -> None:
    old = start_python_node(world)
    seen: list[tuple[str, float]] = []

    def record(target: str) -> bool:
        seen.append((target, time.monotonic()))
        return False

    def times(path: str) -> list[float]:
        return [at for target, at in seen if target == path]
    old.is_taken = record
    node = world.start_node(version=2, TAKEOVER_SETTLE_SECONDS="600")
    takeover = node.eventually("the takeover begins", lambda: takeover_of(node))
    assert not takeover["is_blocked"] and "do not stop an old node yet" in takeover["note"]

    # One probe, and three attempts to connect with pauses of at least 2 and 4 seconds.
    node.eventually("four upgrade requests", lambda: len(times("/novakms")) >= 4)
    assert len(times("/status")) == 1
    assert times("/novakms")[3] - times("/novakms")[0] > 5.9


def test_a_stopped_node_that_refuses_snapshots_is_a_loss_to_accept(world: World) -> None:
    old = start_python_node(world)
    old.request_refill_s /= 60  # The node's timers are that much faster.
    node = world.start_node(version=2)
    node.eventually("a snapshot", lambda: entry_of(node, old).get("records") == 1)
    world.chain.stop_instance(old.enclave.address)
    await_takeover(node, "a loss", lambda t: t["loss"])
    await_note(node, old, "responded 503")
    assert entry_of(node, old)["state"] == "lost"
    with pytest.raises(Failure, match="KMS HTTP 503"):
        world.runtime().ask(world.instance(node), "GET", data_path("unknown"))
    resume(world, "--signature", sign_loss(world, node, world.chain.owner))
    app = world.runtime()

    def read() -> Any:
        with contextlib.suppress(Failure):
            return app.ask(world.instance(node), "GET", data_path("key"))["value"]
    assert base64.b64decode(node.eventually("the last snapshot is served", read)) == b"value"
