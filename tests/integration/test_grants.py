# SPDX-License-Identifier: Apache-2.0
"""Who gets an application's keys on a cluster with grants: Attest, tickets, and the real AppRegistry.

The client here implements the formats from proto/ and the contract, and shares no code with the agent.
The nodes have the weakest settings, because no setting may relax the rule for grants. The tests share
one cluster, and each has its own applications. NOVA_OLDER_NODE may name the nova-kms of 0.4.0."""
from __future__ import annotations

import base64
import contextlib
import dataclasses
import hashlib
import json
import os
import re
import socket
import ssl
import struct
import time
import urllib.error
import urllib.request
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import cbor2
import ecdsa
import pytest
from cryptography import x509
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec

import h2_client
import harness
import nsm_sim
from chain import Odyn
from harness import (CHAIN_ID, DEADLINE_S, INVALID_ARGUMENT, NOT_FOUND, PERMISSION_DENIED,
                     UNAUTHENTICATED, CallError, Closed, Conn, Wallet, fails, reason_name)
from plain_runtime import PCRS, Runtime
from scenario import (Member, await_serving, await_state, await_status, members, page, plain_devnet,
                      shell, status)
from wallets import keccak256
from devnet_base import DIRECT, Failure
from devnet_chain import Chain
from devnet_plain import PlainDevnet

OLDER_NODE = os.environ.get("NOVA_OLDER_NODE", "")
TICKET_OID = harness.OID.removesuffix("1") + "4"
ROLE = "arn:aws:iam::123456789012:role/wallet"
DAY_S = 86400
CALL_MS = int(DEADLINE_S * 1000)
ADMITTED = "admitted"
# The storage slots of the contract's mappings.
APPS_SLOT, INSTANCE_IDS_SLOT = 2, 4


def role_pcr(arn: str) -> bytes:
    return hashlib.sha384(bytes(48) + arn.encode()).digest()


def word(value: int) -> bytes:
    return value.to_bytes(32, "big")


def text(value: bytes) -> str:
    return "0x" + value.hex()


def slot_of(*parts: int) -> int:
    return int.from_bytes(keccak256(b"".join(map(word, parts))), "big")


@dataclasses.dataclass
class Enclave:
    """What an application's enclave is, and what it claims."""
    registry: bytes
    app_id: int
    pcrs: dict[int, bytes]
    counts_host: bool = True
    chain_id: int = CHAIN_ID
    key: ec.EllipticCurvePrivateKey = dataclasses.field(
        default_factory=lambda: ec.generate_private_key(ec.SECP256R1()))

    def but(self, **changes: Any) -> Enclave:
        """Another enclave, with its own TLS key."""
        pcrs = {**self.pcrs, **changes.pop("pcrs", {})}
        key = ec.generate_private_key(ec.SECP256R1())
        return dataclasses.replace(self, pcrs=pcrs, key=key, **changes)

    @property
    def grant(self) -> tuple[bytes, bytes, bytes]:
        upper = b"".join(bytes([i]) + pcr for i, pcr in sorted(self.pcrs.items()) if i >= 16)
        return (keccak256(self.pcrs[0] + self.pcrs[1] + self.pcrs[2]),
                keccak256(self.pcrs[3]) if self.counts_host else bytes(32),
                keccak256(upper) if upper else bytes(32))

    @property
    def hash(self) -> bytes:
        return keccak256(b"NovaKMS:Grant:v1" + word(self.app_id) + b"".join(self.grant))

    @property
    def address(self) -> bytes:
        return self.hash[12:]

    @property
    def user_data(self) -> bytes:
        return b"\xffNovaKMS:Bind:v1" + struct.pack(
            ">Q20sQ?32s", self.chain_id, self.registry, self.app_id, self.counts_host,
            hashlib.sha256(harness.spki_der(self.key.public_key())).digest())

    def document(self, age_s: int = 0, **fields: bytes) -> bytes:
        nsm = nsm_sim.Nsm([self.pcrs[i] for i in range(3)])
        for index, pcr in self.pcrs.items():
            nsm.pcrs[index] = pcr
        nsm.locked_pcrs = sorted({*nsm.locked_pcrs, *self.pcrs})
        nsm.clock_offset_ms = -1000 * age_s
        response = nsm.respond(cbor2.dumps({"Attestation": {"user_data": self.user_data, **fields}}))
        return bytes(cbor2.loads(response)["Attestation"]["document"])

    def pem(self, ticket: bytes, wallet: Wallet | None = None) -> bytes:
        return bytes((wallet or Wallet()).pem(tls_key=self.key, extensions=[(TICKET_OID, ticket)]))


class World:
    def __init__(self, net: PlainDevnet) -> None:
        self.net = net
        self.registry = net.state["nova_app_registry"]
        self.key = Wallet()  # Of the applications' owner, who is not the operator.
        self.owner = Chain(net.state["rpc_url"], self.key.text)
        net.impersonate(self.key.text)
        self.node, self.other = members(net, 1, 2)
        await_serving(self.node, self.other)

    def create(self, delay_s: int = 0, is_served: bool = True) -> Enclave:
        """Returns an enclave of a new app, which has no grant yet."""
        self.owner.transact(self.registry, "createApp(uint256)", delay_s)
        app_id = int(self.owner.call(self.registry, "appCount()")[0], 16)
        if is_served:
            self.serve(app_id, True)
        return Enclave(bytes.fromhex(self.registry[2:]), app_id,
                       {**dict(enumerate(PCRS)), 3: role_pcr(ROLE)})

    def serve(self, app_id: int, is_served: bool) -> None:
        self.net.platform("setAppServed(uint256,bool)", app_id, str(is_served).lower())

    def allow(self, enclave: Enclave, sender: Chain | None = None) -> Enclave:
        (sender or self.owner).transact(self.registry, "addGrant(uint256,bytes32,bytes32,bytes32)",
                                        enclave.app_id, *map(text, enclave.grant))
        return enclave

    def remove(self, enclave: Enclave) -> None:
        self.owner.transact(self.registry, "removeGrant(uint256,bytes32)", enclave.app_id,
                            text(enclave.hash))

    def register(self, wallet: str, url: str = "https://127.0.0.1:1", key: str = "04" * 33) -> None:
        """As the operator, registers a node of the cluster's version."""
        self.net.platform("registerNode(bytes32,address,string,bytes)", self.net.way.measurement(1),
                          wallet, url, "0x" + key.removeprefix("0x"))

    @contextlib.contextmanager
    def false_member(self, wallet: bytes) -> Iterator[None]:
        def lists() -> bool:
            with connect(self.node) as conn:
                return wallet in [n.wallet for n in conn.call("NodeService/ListNodes", CALL_MS).nodes]

        self.register(text(wallet))
        try:
            await_state("the node lists the wallet", lists, self.node)
            yield
        finally:
            with contextlib.suppress(Failure):  # A grant may have displaced it.
                self.net.platform("stopInstance(address)", text(wallet))
            await_state("the node has dropped the wallet", lambda: not lists(), self.node)

    @contextlib.contextmanager
    def new_node(self, **own: Any) -> Iterator[Member]:
        entry, = self.net.add_nodes(**own)
        self.register(entry["wallet"], entry["url"], entry["tee_pubkey"])
        try:
            node, = members(self.net, entry["number"])
            await_serving(node)
            yield node
        finally:
            self.net.remove_node(self.net.node(entry["name"]))

    def store(self, slot: int, value: bytes) -> None:
        self.net.chain.rpc("anvil_setStorageAt", self.registry, hex(slot), text(value))


def grant_slot(app_id: int) -> int:
    """Of apps[app_id].grants[0].hash. The grant's ids and times are four slots later."""
    return slot_of(slot_of(app_id, APPS_SLOT) + 3)


@pytest.fixture(scope="module")
def world(tmp_path_factory: pytest.TempPathFactory) -> Iterator[World]:
    rule = ["--no-strict"] if OLDER_NODE else []  # Release 0.4.0 cannot read "strict on".
    with plain_devnet(tmp_path_factory.mktemp("grants"), "--nodes", "2", "--set", "NODE_HTTP_API=true",
                      "--set", "NODE_REQUIRE_TEE_KEY=false", "--set", "AUDIT_PERIOD_SECONDS=1",
                      *rule) as net:
        yield World(net)


@pytest.fixture(scope="module")
def app(world: World) -> Enclave:
    """An enclave whose grant both nodes know. No test changes that grant."""
    enclave = world.allow(world.create())
    for node in world.node, world.other:
        log_in(node, enclave).close()
    return enclave


# --- the client

def connect(node: Member, pem: bytes | None = None, **tls: Any) -> Conn:
    address = harness.parse_address(node.entry["url"])
    return Conn(address, context=harness.tls_context(pem, **tls))


def attest(node: Member, document: bytes, **fields: int) -> Any:
    with connect(node) as conn:
        return conn.call("NodeService/Attest", CALL_MS, document=document, **fields)


def ticketed(node: Member, enclave: Enclave, **fields: int) -> bytes:
    """Returns a certificate with this node's ticket, and its key."""
    response = attest(node, enclave.document(), **fields)
    assert response.grant_hash == enclave.hash
    return enclave.pem(response.ticket)


def document_refusal(node: Member, document: bytes) -> str:
    with fails(PERMISSION_DENIED) as failed:
        attest(node, document)
    return str(reason_name(failed.error.details.reason))


def outcome(node: Member, pem: bytes) -> str:
    """Returns ADMITTED, or the reason of the node's refusal. Waits while the node cannot decide."""
    def attempt() -> str | None:
        with connect(node, pem) as conn:
            try:
                conn.call("WhoAmI", CALL_MS)
                return ADMITTED
            except CallError as error:
                code, reason = error.code, error.details.reason
            except Closed as closed:
                code, reason = closed.goaway.status, closed.goaway.error_reason
        is_refused = code in (PERMISSION_DENIED, UNAUTHENTICATED)
        return (reason_name(reason) or "no reason") if is_refused else None
    return await_state("the node decides", attempt, node)


def await_outcome(node: Member, pem: bytes, expected: str) -> None:
    await_state(expected, lambda: outcome(node, pem) == expected, node, every_s=0.3)


def log_in(node: Member, enclave: Enclave) -> Conn:
    pem = ticketed(node, enclave)
    await_outcome(node, pem, ADMITTED)
    return connect(node, pem)


def served(conn: Conn, method: str, **fields: Any) -> Any:
    """Calls until the node is in service."""
    def attempt() -> list[Any]:
        try:
            return [conn.call(method, CALL_MS, **fields)]
        except CallError as error:
            if error.code != harness.UNAVAILABLE:
                raise
            return []
    return await_state(method + " is served", attempt)[0]


def root_key(conn: Conn) -> bytes:
    return bytes(served(conn, "Derive", path=b"root").key)


def last_words(conn: Conn) -> tuple[int, str]:
    """Waits until the node closes an idle connection."""
    goaway = conn.drain()
    return goaway.status, reason_name(goaway.error_reason)


def grpc_client(node: Member, pem: bytes) -> contextlib.closing[h2_client.Client]:
    return contextlib.closing(h2_client.Client(connect(node, pem, alpn=("h2",)).tls))


def as_owner(world: World, app_id: int) -> str:
    """Returns the options of novakmsctl for the application's owner."""
    path = world.net.dir / "app-owner.key"
    path.touch(0o600)
    path.write_text(world.key.key.hex())
    signer = status(world.node)["node"]["statement_signers"]["0"]
    return f"--app-id {app_id} --signer 0={signer} --identity {path}"


def audit(world: World, app_id: int, kinds: str) -> list[dict[str, Any]]:
    """Returns the application's own events, as its owner reads them."""
    command = f"novakmsctl audit --json --kind {kinds} {as_owner(world, app_id)}"
    done = shell(world.net, command, code=None)
    return [event for event in map(json.loads, done.stdout.splitlines()) if "kind" in event]


# --- an enclave that has a grant

def test_an_enclave_acts_as_its_grant(world: World, app: Enclave) -> None:
    response = attest(world.node, app.document())
    assert response.lifetime_ms == DAY_S * 1000
    assert [response.grant_hash.hex()] == world.owner.call(
        world.registry, "grantHash(uint256,bytes32,bytes32,bytes32)", app.app_id, *map(text, app.grant))
    assert attest(world.node, app.document(), lifetime_ms=2**32 - 1).lifetime_ms == DAY_S * 1000
    pem = app.pem(response.ticket)
    with connect(world.node, pem) as conn, log_in(world.other, app.but()) as replica:
        me = served(conn, "WhoAmI")
        assert (me.wallet, me.app_id, me.version_id) == (app.address, app.app_id, 1)
        assert root_key(conn) == root_key(replica)
        with grpc_client(world.node, pem) as client:
            assert client.call(h2_client.KMS + "WhoAmI").body[5:] == me.SerializeToString()
    events = await_state("it is audited", lambda: audit(world, app.app_id, "path"), every_s=1)
    assert {(e["wallet"].lower(), e["version_id"], e["instance_id"]) for e in events} == {
        (text(app.address), 1, me.instance_id)}


def test_a_renewal_may_name_a_new_key(world: World, app: Enclave) -> None:
    successor = app.but()
    with log_in(world.node, app) as conn:
        ticket = conn.call("NodeService/Attest", CALL_MS, document=successor.document()).ticket
    assert outcome(world.node, successor.pem(ticket)) == ADMITTED
    assert outcome(world.node, app.pem(ticket)) == "TICKET_INVALID"


def test_endless_renewals_do_not_keep_a_new_enclave_out(world: World, app: Enclave) -> None:
    pem, document = ticketed(world.node, app), app.document()
    with contextlib.ExitStack() as stack, ThreadPoolExecutor(1) as pool:
        def renew(conn: Conn) -> tuple[Conn, Any]:
            return conn, conn.send_call("NodeService/Attest", CALL_MS, document=document)

        conns = [stack.enter_context(connect(world.node, pem)) for _ in range(12)]
        waiting = list(map(renew, conns))
        newcomer = pool.submit(attest, world.node, document)
        while not newcomer.done():
            conn, finish = waiting.pop(0)
            assert finish().grant_hash == app.hash
            waiting.append(renew(conn))
        assert newcomer.result().grant_hash == app.hash


def test_a_hundred_replicas_share_a_grant(world: World, app: Enclave) -> None:
    """They start at once, from one address, and none is turned away."""
    def start(replica: Enclave, document: bytes) -> Conn:
        def attempt() -> bytes | None:
            with contextlib.suppress(Closed):  # A slow machine may reach the idle timeout.
                return bytes(attest(world.node, document).ticket)
            return None
        return connect(world.node, replica.pem(await_state("it has a ticket", attempt)))

    replicas = [app.but() for _ in range(100)]
    documents = [replica.document() for replica in replicas]
    with contextlib.ExitStack() as stack, ThreadPoolExecutor(len(replicas)) as pool:
        conns = [stack.enter_context(conn) for conn in pool.map(start, replicas, documents)]
        assert len({root_key(conn) for conn in conns}) == 1


def test_a_node_proves_its_signer_without_a_certificate(world: World) -> None:
    def hashed(*parts: bytes) -> bytes:
        return keccak256(b"".join(map(keccak256, parts)))

    with connect(world.node) as conn:
        signature = served(conn, "KeyService/ProveSigner", app_id=7).signature
        signer = conn.call("NodeService/GetStatus", CALL_MS).statement_signer
        key = x509.load_der_x509_certificate(conn.tls.getpeercert(binary_form=True)).public_key()
    domain = hashed(b"EIP712Domain(string name,string version)", b"Nova KMS", b"1")
    message = hashed(b"TlsKey(bytes publicKey)", harness.spki_der(key))
    digest = keccak256(b"\x19\x01" + domain + message)
    assert signer in [keccak256(found.to_string())[12:] for found in
                      ecdsa.VerifyingKey.from_public_key_recovery_with_digest(
                          signature[:64], digest, ecdsa.SECP256k1)]


# --- documents

def test_documents_that_get_no_ticket(world: World, app: Enclave) -> None:
    good = app.document()
    other_root = cbor2.loads(good)
    payload = cbor2.loads(other_root[2])
    other_root[2] = cbor2.dumps({**payload, "cabundle": payload["cabundle"][1:]})
    cases = {
        "old": (app.document(age_s=3600), "DOCUMENT_EXPIRED"),
        "with expired certificates": (app.document(age_s=DAY_S), "DOCUMENT_EXPIRED"),
        "from the future": (app.document(age_s=-3600), "DOCUMENT_EXPIRED"),
        "debug mode": (app.but(pcrs=dict.fromkeys(range(3), bytes(48))).document(), "DEBUG_MODE"),
        "another chain": (app.but(chain_id=8453).document(), "OTHER_CLUSTER"),
        "another registry": (app.but(registry=bytes(19) + b"\1").document(), "OTHER_CLUSTER"),
        "no role": (app.but(pcrs={3: bytes(48)}).document(), "HOST_WITHOUT_ROLE"),
        "another key put in": (good.replace(app.user_data, app.but().user_data), "DOCUMENT_INVALID"),
        "another root": (cbor2.dumps(other_root), "DOCUMENT_INVALID"),
        "cut short": (good[:-1], "DOCUMENT_INVALID"),
        "more user_data": (app.document(user_data=app.user_data + b"\0"), "DOCUMENT_INVALID"),
        "the binding elsewhere": (app.document(user_data=b"", nonce=app.user_data,
                                               public_key=app.user_data), "DOCUMENT_INVALID"),
    }
    assert {name: document_refusal(world.node, document) for name, (document, _) in cases.items()} == {
        name: reason for name, (_, reason) in cases.items()}
    with fails(INVALID_ARGUMENT, "document: has 0 bytes"):
        attest(world.node, b"")


def test_a_runtime_makes_no_document_that_passes(world: World) -> None:
    """Both runtimes have the PCRs of a grant, and a visitor chooses all that their routes allow."""
    def assert_refused(document: bytes) -> None:
        pcrs = cbor2.loads(cbor2.loads(document)[2])["pcrs"]
        assert [pcrs[i] for i in range(3)] == PCRS
        with fails(PERMISSION_DENIED, "user_data does not bind a TLS key"):
            attest(world.node, document)

    visitor = world.allow(world.create().but(counts_host=False))
    log_in(world.node, visitor).close()
    nonce = base64.b64encode(visitor.user_data).decode()
    key = visitor.key.public_key().public_bytes(
        serialization.Encoding.PEM, serialization.PublicFormat.SubjectPublicKeyInfo).decode()
    data = {"binding": visitor.user_data.hex()}
    with contextlib.closing(Odyn()) as odyn:
        for path, fields in (("/v1/attestation", {"nonce": nonce, "public_key": key, "user_data": data}),
                             ("/.well-known/attestation", [nonce, key, data])):
            request = urllib.request.Request(odyn.url + path, json.dumps(fields).encode())
            with DIRECT.open(request, timeout=DEADLINE_S) as response:
                assert_refused(response.read())
    with Runtime().started() as runtime:
        assert_refused(runtime.request("/v1/attestation", {"nonce": nonce})[1])
        for name, value in ("user_data", nonce), ("user_data", data), ("public_key", key):
            assert runtime.request("/v1/attestation", {name: value})[0] == 400


def test_only_the_granted_code_host_and_app_are_admitted(world: World, app: Enclave) -> None:
    other_role, tenant = {3: role_pcr(ROLE + "2")}, {16: b"a" * 48}
    first = world.create()
    anywhere = world.allow(first.but(counts_host=False, pcrs={2: b"b" * 48}))
    hosted = world.allow(first.but(pcrs=tenant))
    with log_in(world.node, hosted) as conn, log_in(world.node, app) as another_app:
        assert root_key(conn) != root_key(another_app)
    for enclave in anywhere.but(pcrs=other_role), anywhere.but(pcrs={3: bytes(48)}):
        assert outcome(world.node, ticketed(world.node, enclave)) == ADMITTED
    cases = {
        **{"PCR%d" % i: app.but(pcrs={i: b"x" * 48}) for i in range(3)},
        "another role": app.but(pcrs=other_role), "any host": app.but(counts_host=False),
        "an upper PCR": app.but(pcrs=tenant), "a zero upper PCR": app.but(pcrs={31: bytes(48)}),
        "another tenant": hosted.but(pcrs={16: b"c" * 48}),
        "another index": first.but(pcrs={17: b"a" * 48}),
        "another app": first, "no such app": app.but(app_id=10**6), "the KMS": app.but(app_id=1),
        "app 0": app.but(app_id=0)}
    assert {name: outcome(world.node, ticketed(world.node, enclave))
            for name, enclave in cases.items()} == dict.fromkeys(cases, "GRANT_NOT_FOUND")


# --- tickets

def test_a_relayed_document_or_a_stolen_ticket_is_useless(world: World, app: Enclave) -> None:
    attacker = app.but()
    document = app.document(public_key=harness.spki_der(attacker.key.public_key()))
    ticket = attest(world.node, document).ticket
    assert outcome(world.node, attacker.pem(ticket)) == "TICKET_INVALID"
    with grpc_client(world.node, attacker.pem(ticket)) as client:
        assert client.call(h2_client.KMS + "WhoAmI").status[0] == UNAUTHENTICATED
    assert outcome(world.node, app.pem(ticket)) == ADMITTED
    assert outcome(world.other, app.pem(ticket)) == "TICKET_INVALID"


def test_a_changed_ticket_is_refused(world: World, app: Enclave) -> None:
    """The attacker runs an enclave of their own, and makes its ticket name the app's grant."""
    attacker = app.but(pcrs={0: b"x" * 48})
    ticket = attest(world.node, attacker.document()).ticket
    renamed = ticket.replace(attacker.hash, app.hash)
    assert renamed != ticket
    for changed in renamed, ticket[:-1], ticket + b"\0", b"", bytes(len(ticket)):
        assert outcome(world.node, attacker.pem(changed)) == "TICKET_INVALID"


def test_a_ticket_expires(world: World, app: Enclave) -> None:
    for lifetime_ms in (1000 << i for i in range(8)):  # Until this machine is fast enough to connect.
        pem = ticketed(world.node, app, lifetime_ms=lifetime_ms)
        with connect(world.node, pem) as conn, contextlib.suppress(Closed, CallError):
            conn.call("WhoAmI", CALL_MS)
            closing = last_words(conn)
            break
    assert closing == (UNAUTHENTICATED, "TICKET_INVALID")
    assert outcome(world.node, pem) == "TICKET_INVALID"


def test_a_session_cannot_be_resumed(world: World, app: Enclave) -> None:
    for version in ssl.TLSVersion.TLSv1_2, None:
        context = harness.tls_context(ticketed(world.node, app), version=version)
        address = harness.parse_address(world.node.entry["url"])
        with Conn(address, context=context) as conn:
            served(conn, "WhoAmI")
            session = conn.tls.session
        assert not session.has_ticket
        with socket.create_connection(address, DEADLINE_S) as sock, \
                context.wrap_socket(sock, session=session) as again:
            assert not again.session_reused


def test_a_ticket_is_no_member(world: World, app: Enclave) -> None:
    with log_in(world.node, app) as conn:
        for method in "Pull", "GetDigest", "FetchMasterSecret", "Vote":
            with fails(PERMISSION_DENIED) as failed:
                conn.call("PeerService/" + method, CALL_MS)
            assert reason_name(failed.error.details.reason) == "NOT_A_MEMBER"
    enclave = world.create()
    pem = ticketed(world.node, enclave)
    with world.false_member(enclave.address):
        assert outcome(world.node, pem) == "GRANT_NOT_FOUND"
        with grpc_client(world.node, pem) as client:
            assert client.call("/novakms.v1.PeerService/GetDigest").status[0] == PERMISSION_DENIED
        world.allow(enclave)  # The operator cannot block a grant's address.
        await_outcome(world.node, pem, ADMITTED)
        with connect(world.node, pem) as conn:
            me = served(conn, "WhoAmI")
        assert (me.app_id, me.is_kms_member) == (enclave.app_id, False)


def test_a_collision_of_addresses_gains_nothing(world: World) -> None:
    """The test changes the contract's storage, because finding such a collision takes 2^80 steps."""
    enclave, wallet = world.allow(world.create()), Wallet()
    pem = ticketed(world.node, enclave)
    await_outcome(world.node, pem, ADMITTED)
    world.store(grant_slot(enclave.app_id), bytes(12) + enclave.address)
    await_outcome(world.node, pem, "GRANT_NOT_FOUND")

    world.store(grant_slot(enclave.app_id), bytes(12) + wallet.address)
    world.store(slot_of(int(wallet.text, 16), INSTANCE_IDS_SLOT),
                bytes.fromhex(world.owner.call(world.registry, "instanceCount()")[0]))
    await_outcome(world.node, wallet.pem(), "ENCLAVE_KEY_UNPROVEN")
    with grpc_client(world.node, wallet.pem()) as client:
        assert "only an enclave with a ticket" in client.call(h2_client.KMS + "WhoAmI").status[1]
    nonce, now = json.loads(page(world.node, "/nonce")[1])["nonce"], int(time.time())
    signed = "NovaKMS:AppAuth:%s:%s:%d" % (nonce, world.node.entry["wallet"].lower(), now)
    request = urllib.request.Request("http://%s:%d/kms/data" % world.node.http, headers={
        "x-app-signature": text(wallet.sign(signed.encode())), "x-app-nonce": nonce,
        "x-app-timestamp": str(now)})
    with pytest.raises(urllib.error.HTTPError) as raised:
        DIRECT.open(request, timeout=DEADLINE_S)
    with raised.value as response:
        assert response.code == 403 and b"does not permit this instance" in response.read()


# --- a grant's life

def test_a_pending_grant_takes_effect_by_itself(world: World) -> None:
    for delay_s in (3 << i for i in range(6)):  # Until this machine is fast enough to see it pending.
        enclave = world.create(delay_s)
        pem = ticketed(world.node, enclave)
        world.allow(enclave)
        seen = await_state("the node has the grant",
                           lambda: {outcome(world.node, pem)} - {"GRANT_NOT_FOUND"}, world.node)
        if seen == {"GRANT_PENDING"}:
            break
    else:
        pytest.fail("the grant was never pending")
    await_outcome(world.node, pem, ADMITTED)


def test_removal_and_suspension_close_open_connections(world: World, app: Enclave) -> None:
    enclave = world.allow(world.create(is_served=False))
    pem = ticketed(world.node, enclave)
    await_outcome(world.node, pem, "APP_NOT_SERVED")
    world.serve(enclave.app_id, True)
    with log_in(world.node, enclave) as conn, log_in(world.node, app) as bystander:
        key = root_key(conn)
        world.serve(enclave.app_id, False)
        assert last_words(conn) == (PERMISSION_DENIED, "APP_NOT_SERVED")
        assert served(bystander, "WhoAmI").app_id == app.app_id
    world.serve(enclave.app_id, True)
    with log_in(world.node, enclave) as conn, grpc_client(world.node, pem) as client:
        served(conn, "WhoAmI")
        client.call(h2_client.KMS + "WhoAmI")
        world.remove(enclave)
        assert last_words(conn) == (PERMISSION_DENIED, "GRANT_REMOVED")
        assert "has removed this grant" in str(client.end())
    assert outcome(world.node, pem) == "GRANT_REMOVED"
    world.allow(enclave)
    await_outcome(world.node, pem, ADMITTED)
    with connect(world.node, pem) as conn:
        assert (root_key(conn), served(conn, "WhoAmI").version_id) == (key, 2)


def test_a_restore_undoes_no_removal_and_the_application_sees_it(world: World) -> None:
    old = world.allow(world.create())
    new = world.allow(old.but(pcrs={2: b"n" * 48}))
    options = "--identity owner.key --measurement " + world.net.way.measurement(1)
    with log_in(world.node, old) as conn:
        served(conn, "Put", key=b"k", value=b"old", durability="DURABILITY_QUORUM")
        shell(world.net, f"novakmsctl backup before-removal.backup {options}")
        served(conn, "Put", key=b"k", value=b"new", durability="DURABILITY_QUORUM")
        world.remove(old)
        assert last_words(conn) == (PERMISSION_DENIED, "GRANT_REMOVED")
    shell(world.net, f"novakmsctl restore before-removal.backup --yes {as_owner(world, old.app_id)}")
    with world.new_node() as fresh:  # It has never seen the grant in effect.
        with log_in(fresh, new) as conn:
            await_state("it is rewound", lambda: bool(served(conn, "Get", key=b"k").value == b"old"),
                        fresh)
        for node in world.node, fresh:
            assert outcome(node, ticketed(node, old)) == "GRANT_REMOVED"
    await_state("the application's log has the restore", lambda: [
        event["kind"] for event in audit(world, old.app_id, "restore")] == [
            "restore.started", "restore.finished"], every_s=1)


def test_a_suspension_delays_a_restore_and_keeps_the_log(world: World) -> None:
    app = world.allow(world.create())
    verified = "--measurement " + world.net.way.measurement(1)
    restore = f"novakmsctl restore suspension.backup --yes {verified} {as_owner(world, app.app_id)}"
    with log_in(world.node, app) as conn:
        served(conn, "Put", key=b"k", value=b"old", durability="DURABILITY_QUORUM")
        root_key(conn)
    shell(world.net, f"novakmsctl backup suspension.backup --identity owner.key {verified}")
    before = await_state("it is audited", lambda: audit(world, app.app_id, "path"), every_s=1)

    world.serve(app.app_id, False)
    read = f"novakmsctl audit {as_owner(world, app.app_id)}"
    await_state("the owner is told why, and what to do", lambda: re.search(
        f"cannot read its audit log.*app serve {app.app_id}", shell(world.net, read, code=None).stderr),
        every_s=1)
    restore += " --server " + world.node.entry["url"]
    read += " --server " + world.node.entry["url"]
    await_state("it is suspended", lambda: shell(world.net, read, code=None).returncode == 4, every_s=1)
    assert "not served" in shell(world.net, restore, code=4).stderr

    world.serve(app.app_id, True)
    await_state("it is served", lambda: shell(world.net, read, code=None).returncode != 4, every_s=1)
    terminal = shell(world.net, f"script -qec '{restore}' /dev/null").stdout
    drawn = re.findall(r"restore: (\d+) % \r", terminal)
    assert drawn[-1] == "100" and len(drawn) == len(set(drawn))
    date, clock = re.findall(r"(\d{4}-\d\d-\d\d) (\d\d:\d\d:\d\dZ) \(", terminal)[0]
    await_state("both events date the backup", lambda: 2 * [f"taken={date}T{clock}"] == [
        event["detail"].split()[-1] for event in audit(world, app.app_id, "restore")], every_s=1)
    await_state("earlier events are kept", lambda: before[0] in audit(world, app.app_id, "path"),
                every_s=1)


# --- the operator and the chain's sources

def test_the_operator_cannot_act_for_an_application(world: World, app: Enclave) -> None:
    with log_in(world.node, app) as conn:
        key = root_key(conn)
        served(conn, "Put", key=b"private", value=b"v")
    with pytest.raises(Failure, match="refused"):
        world.allow(app.but(pcrs={0: b"x" * 48}), world.net.chain)
    with pytest.raises(Failure, match="refused"):
        world.register(text(app.address))
    wallet = Wallet()
    with world.false_member(wallet.address):
        await_outcome(world.node, wallet.pem(), ADMITTED)
        with connect(world.node, wallet.pem()) as conn:
            assert served(conn, "WhoAmI").app_id == 1 and root_key(conn) != key
            with fails(NOT_FOUND):
                served(conn, "Get", key=b"private")
            with pytest.raises(CallError):
                conn.call("PeerService/FetchMasterSecret", CALL_MS)
        # A ticket does not add to the wallet's rights, and a bad one does not fall back on them.
        attacker = app.but(pcrs={0: b"x" * 48})
        ticket = attest(world.node, attacker.document()).ticket
        assert outcome(world.node, attacker.pem(ticket, wallet)) == "GRANT_NOT_FOUND"
        assert outcome(world.node, app.but().pem(ticket, wallet)) == "TICKET_INVALID"


def test_one_source_cannot_forge_a_grant(world: World) -> None:
    """The lie is that a pending grant has taken effect. From two sources, the node believes it."""
    enclave = world.allow(world.create(30 * DAY_S))
    pem = ticketed(world.node, enclave)
    await_outcome(world.node, pem, "GRANT_PENDING")
    slot = text(word(grant_slot(enclave.app_id) + 4))
    times = world.net.chain.rpc("eth_getStorageAt", world.registry, slot, "latest")
    with connect(world.node, pem) as conn:
        active_at = time.gmtime(int(times, 16) >> 128)
        assert time.strftime("takes effect at %Y-%m-%d %H:%M:%SZ", active_at) in conn.drain().reason
    lie = {"registry": world.registry, "storage": {slot: text(word(int(times, 16) % 2**128))}}
    first, second, _ = world.net.sources
    try:
        first.set(**lie)
        lie_count = first.counts()["forged"]

        def has_lied_often() -> bool:
            assert outcome(world.node, pem) == "GRANT_PENDING"
            return bool(first.counts()["forged"] >= lie_count + 2)

        await_state("the source has lied", has_lied_often, world.node, every_s=0.3)
        second.set(**lie)
        await_outcome(world.node, pem, ADMITTED)
    finally:
        first.heal()
        second.heal()
    await_outcome(world.node, pem, "GRANT_PENDING")


@pytest.mark.skipif(not OLDER_NODE, reason="NOVA_OLDER_NODE is not set")
def test_a_node_of_release_0_4_exposes_nothing(world: World, app: Enclave) -> None:
    with world.new_node(program=OLDER_NODE) as older:
        with fails(harness.UNIMPLEMENTED):
            attest(older, app.document())
        assert outcome(older, ticketed(world.node, app)) == "WALLET_NOT_REGISTERED"
        key_count = status(older)["data_store"]["total_keys"]
        with log_in(world.node, app) as conn:
            served(conn, "Put", key=b"replicated", value=b"v")
        await_status("it has the value", lambda s: s["data_store"]["total_keys"] > key_count, older)

        state, file = world.net.state, world.net.dir / "attested.app"
        file.write_text(
            f"format=2\napp_id={app.app_id}\nchain_id={state['chain_id']}\nkms_app_id=1\n"
            f"app_registry={world.registry}\nkms_registry={state['kms_registry']}\n"
            f"signer={status(older)['node']['statement_signers']['0']}\nsigner_generation=0\n"
            f"derive_generation=0\nderive_kdf=nova-v2\nnodes=vsock:8001\nhosts={ROLE}\n")
        check = f'novakmsctl app check --app {file} --rpc-url "$RPC_URL"'
        assert "needs release 0.5.0" in shell(world.net, check).stderr
        alone = shell(world.net, f"{check} --server {older.entry['url']}", code=5)
        assert "needs release 0.5.0" in alone.stderr
        key = world.net.dir / "app-owner.key"
        key.touch(0o600)
        key.write_text(world.key.key.hex())
        listing = f"novakmsctl secret list --app {file} --identity {key} --server {older.entry['url']}"
        assert "needs release 0.5.0" in shell(world.net, listing, code=5).stderr


def test_the_platforms_registry_has_no_grants(make_live_node: Any) -> None:
    node = make_live_node()
    node.await_ready()
    enclave = Enclave(bytes.fromhex(node.chain.apps[2:]), 2, dict(enumerate(PCRS)), counts_host=False)
    with node.connect() as conn, fails(harness.FAILED_PRECONDITION, "registry has no grants"):
        conn.call("NodeService/Attest", document=enclave.document())
    with Conn(("127.0.0.1", node.rpc_port()), enclave.pem(bytes(80))) as conn:
        assert last_words(conn) == (UNAUTHENTICATED, "TICKET_INVALID")
