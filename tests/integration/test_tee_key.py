# SPDX-License-Identifier: Apache-2.0
"""Proof of the enclave key in the TLS identity. The proofs here follow docs/reference/protocol.md."""
import contextlib
import hashlib
import json
import types
from collections.abc import Callable, Iterator
from typing import Any

import pytest
from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import ec

import agent_process
import chain
import h2_client as h2
import harness
from agent_process import Agent
from harness import PERMISSION_DENIED, Binding, Conn, Node, eventually, fails
from nova_enclave import TestEnclave, der_of, point_of
from nova_runtime import Http, Instance, Runtime

OFFER_OID, PROOF_OID = harness.OID[:-1] + "2", harness.OID[:-1] + "3"
ABSENT, OTHER_KEY = "sent none", "is not the teePubkey"
INVALID = ("proof is not valid for its certificate and this node's; "
           "its enclave runtime may have an encryption scheme that this node does not know")


class World:
    """A node, and what is registered there."""

    def __init__(self, node: Node, odyn: Any) -> None:
        self.node = node
        self.app, self.member, self.keyless = TestEnclave(), TestEnclave(), TestEnclave()
        self.app_id = self.enrol(self.app.address, self.app.tee_pubkey)
        self.odyn_app_id = self.enrol(odyn.wallet, odyn.tee_pubkey().hex())
        self.enrol(self.member.address, self.member.tee_pubkey, app_id=49)
        self.enrol(self.keyless.address, "")
        node.start()
        with node.connect() as conn:
            certificate = x509.load_der_x509_certificate(conn.tls.getpeercert(binary_form=True))
        extension: Any = certificate.extensions.get_extension_for_oid(x509.ObjectIdentifier(OFFER_OID))
        self.offer: bytes = extension.value.value

    def enrol(self, wallet: str, tee_pubkey: str, **more: int) -> Any:
        return self.node.enrol(types.SimpleNamespace(text=wallet), teePubkey="0x" + tee_pubkey, **more)

    def proof(self, binding: Any, enclave: TestEnclave) -> bytes:
        hashed = harness.spki_der(binding.tls_key.public_key()) + binding.extension()
        offered = ec.EllipticCurvePublicKey.from_encoded_point(ec.SECP384R1(), self.offer[1:])
        sealed = enclave.seal("NovaKMS:TEE:v1:" + hashlib.sha256(hashed).hexdigest(),
                              der_of(offered).hex())
        return point_of(enclave.tee.public_key()) + bytes.fromhex(
            sealed["nonce"] + sealed["encrypted_data"])

    def status(self) -> Any:
        return json.loads(self.node.get("/status")[2])

    def unproven(self) -> dict[str, tuple[int, int]]:
        return {row["app_id"]: (row["open"], row["total"])
                for row in self.status()["tee_key"]["unproven"]}


def binding_of(enclave: TestEnclave) -> Any:
    """Made with nothing but a signature of the enclave's wallet."""
    binding: Any = Binding(enclave.wallet)
    binding.value = binding.extension()
    return binding


def pem_of(binding: Any, proof: bytes | None) -> Any:
    binding.extensions = [] if proof is None else [(PROOF_OID, proof)]
    return binding.make()


@pytest.fixture(scope="module")
def odyn() -> Iterator[Any]:
    with contextlib.closing(chain.Odyn()) as started:
        yield started


def run_world(factory: pytest.TempPathFactory, odyn: Any, **env: str) -> Iterator[World]:
    node = Node(factory.mktemp("node"), env=env, start=False)
    try:
        yield World(node, odyn)
    finally:
        node.stop()


@pytest.fixture(scope="module")
def strict(tmp_path_factory: pytest.TempPathFactory, odyn: Any) -> Iterator[World]:
    yield from run_world(tmp_path_factory, odyn, NODE_REQUIRE_TEE_KEY="true")


@pytest.fixture(scope="module")
def default(tmp_path_factory: pytest.TempPathFactory, odyn: Any) -> Iterator[World]:
    yield from run_world(tmp_path_factory, odyn)


# --- what a node accepts -----------------------------------------------------------------------------

def over_frames(node: Node, pem: bytes) -> tuple[int, str]:
    with Conn(node.rpc, pem) as conn:
        header, _ = conn.finish(conn.begin("KmsService/WhoAmI"))
        return header.status, header.message


def over_grpc(node: Node, pem: bytes) -> tuple[int, str]:
    with contextlib.closing(h2.connect(node.rpc, pem, 1 << 30)) as client:
        return client.call(h2.KMS + "WhoAmI", h2.message(b"")).status


Call = Callable[[Node, bytes], tuple[int, str]]
both_wires = pytest.mark.parametrize("call", [over_frames, over_grpc], ids=["frames", "grpc"])


def faulty_certificates(world: World, other_node: World) -> Iterator[tuple[str, Any, str]]:
    """Each has a valid binding of the application's wallet. Yields name, certificate and reason."""
    app = world.app
    binding = binding_of(app)
    good = world.proof(binding, app)
    yield "signature alone", pem_of(binding, None), ABSENT
    yield "proof seen on another connection", pem_of(binding_of(app), good), INVALID
    yield "proof for another node", pem_of(binding, other_node.proof(binding, app)), INVALID
    longer = Binding(app.wallet, lifetime_s=7200)
    longer.tls_key = binding.tls_key
    yield "same TLS key with later dates", pem_of(longer, good), INVALID
    foreign = world.proof(binding, world.member)
    yield "another enclave's key", pem_of(binding, foreign), OTHER_KEY
    yield "the right key only named", pem_of(binding, good[:97] + foreign[97:]), INVALID
    yield "point off the curve", pem_of(binding, b"\x04" + bytes(96) + good[97:]), INVALID
    yield "changed tag", pem_of(binding, good[:-1] + bytes([good[-1] ^ 1])), INVALID
    for size in 0, len(good) - 1, len(good) + 1:
        yield "%d bytes" % size, pem_of(binding, (good + b"\0")[:size]), INVALID
    binding = binding_of(world.keyless)
    yield "no key in the registry", pem_of(binding, world.proof(binding, world.keyless)), OTHER_KEY


@both_wires
def test_only_the_registered_key_passes(strict: World, default: World, call: Call) -> None:
    binding = binding_of(strict.app)
    assert call(strict.node, pem_of(binding, strict.proof(binding, strict.app))) == (0, "")
    for name, pem, reason in faulty_certificates(strict, default):
        code, message = call(strict.node, pem)
        assert code == PERMISSION_DENIED, name
        assert "NODE_REQUIRE_TEE_KEY" in message and reason in message, (name, message)


def test_the_offer_says_whether_a_proof_is_required(strict: World, default: World) -> None:
    assert (strict.offer[0], default.offer[0]) == (1, 0)
    assert strict.status()["tee_key"]["is_required"] and not default.status()["tee_key"]["is_required"]
    assert b"\nnova_kms_tee_key_required 1\n" in strict.node.get("/metrics")[2]


def test_only_application_calls_over_tls_need_it(strict: World) -> None:
    with Conn(strict.node.rpc, pem_of(binding_of(strict.member), None)) as member:
        assert member.call("WhoAmI").app_id == 49
    # Owners and custodians use public services, as this one is.
    with Conn(strict.node.rpc, pem_of(binding_of(strict.app), None)) as app:
        with fails(PERMISSION_DENIED, ABSENT):
            app.call("Put", key=b"k", value=b"v")
        assert app.call("NodeService/GetStatus").version
    key = eventually("the node has a key", lambda: strict.status()["node"]["tee_pubkey"])
    instance = Instance("http://%s:%d/" % strict.node.http, strict.node.wallet, key.removeprefix("0x"))
    with contextlib.closing(Http()) as http:
        runtime = Runtime(strict.app, lambda: [instance], http)
        assert len(runtime.derive("p")) == 32 and runtime.get("k") is None


def test_by_default_callers_without_it_are_served_and_shown(default: World, strict: World) -> None:
    node, app_id = default.node, str(default.app_id)
    binding = binding_of(default.app)
    assert over_frames(node, pem_of(binding, default.proof(binding, default.app))) == (0, "")
    assert app_id not in default.unproven()
    faulty = [pem for _, pem, _ in faulty_certificates(default, strict)][:-1]
    assert {over_frames(node, pem) for pem in faulty} == {(0, "")}
    total = len(faulty) + 1
    with Conn(node.rpc, faulty[0]) as conn:
        conn.call("WhoAmI")
        conn.call("WhoAmI")
        eventually("one is open", lambda: default.unproven().get(app_id) == (1, total))
        metrics = node.get("/metrics")[2].decode()
        assert 'nova_kms_tee_key_unproven_connections{app_id="%s"} 1\n' % app_id in metrics
        assert 'unproven_connections_total{app_id="%s"} %d\n' % (app_id, total) in metrics
        page = node.get("/", headers={"Accept": "text/html"})[2].decode()
        assert "app %s: 1 open, %d in total" % (app_id, total) in page
    eventually("none is open", lambda: default.unproven()[app_id] == (0, total))


# --- what the library sends --------------------------------------------------------------------------

def test_the_agent_proves_its_key_as_soon_as_odyn_encrypts(strict: World, odyn: Any) -> None:
    odyn.sim("fault", path="/v1/encryption/encrypt", status=503, count=1)
    with Agent("--dev-dir", strict.node.dir, "--odyn", odyn.url) as agent:
        assert "/v1/encryption/encrypt" in agent.logged(r"agent\.sign.*")
        eventually("the agent serves", agent.is_serving)
        assert agent.call("WhoAmI").app_id == strict.odyn_app_id
    assert str(strict.odyn_app_id) not in strict.unproven()


def test_the_agent_goes_on_without_a_proof_that_is_optional(default: World, odyn: Any) -> None:
    app_id = default.odyn_app_id
    with Agent("--dev-dir", default.node.dir, "--odyn", odyn.url) as agent:
        assert agent.call("WhoAmI").app_id == app_id
    assert b'app_id="%d"' % app_id not in default.node.get("/metrics")[2]
    odyn.sim("fault", path="/v1/encryption/encrypt", status=503, count=1)
    with Agent("--dev-dir", default.node.dir, "--odyn", odyn.url) as agent:
        assert agent.call("WhoAmI").app_id == app_id
    assert b'app_id="%d"' % app_id in default.node.get("/metrics")[2]


def test_an_agent_with_a_key_file_is_told_what_to_do(strict: World) -> None:
    with Agent("--dev-dir", strict.node.dir) as agent:
        with agent_process.fails("PERMISSION_DENIED", "novakms-agent --odyn"):
            agent.call("WhoAmI")


def test_the_list_of_applications_is_bounded(make_node: Any) -> None:
    node = make_node()
    for wallet in node.apps[:34]:
        with node.connect(wallet) as conn:
            conn.call("WhoAmI")
    rows = [line for line in node.get("/metrics")[2].decode().splitlines()
            if line.startswith("nova_kms_tee_key_unproven_connections_total{")]
    assert len(rows) == 33 and rows[-1].endswith('{app_id="other"} 2')
    assert rows[31].endswith('{app_id="%d"} 1' % node.apps[31].app_id)
