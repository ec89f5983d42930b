# SPDX-License-Identifier: Apache-2.0
"""Calls every method of proto/ as every kind of caller, and checks each refusal and its audit event.

The expectations come from the manual and the comments in proto/. Never derive them from the node's own
table, because this is the check of that table. A new method needs a row in RULES.

The tests share one node, which the test of a recovery replaces."""
import contextlib
import functools
import hashlib
import importlib
import json
import pathlib
import time
from collections.abc import Iterator
from typing import Any, NamedTuple

import pytest

import harness
from approvals import Custodians
from chain import ETHER, KMS_APP, SAMPLE_APP, ZERO_ADDRESS, Chain, LiveNode, Odyn, calldata
from handover import new_key
from harness import (CHAIN_ID, FAILED_PRECONDITION, INVALID_ARGUMENT, NOT_FOUND, OK, PERMISSION_DENIED,
                     UNAUTHENTICATED, UNAVAILABLE, CallError, Closed, Conn, Wallet, eventually,
                     reason_name)
from nova_enclave import der_of
from scenario import ctl
from test_owner import key_file

Fields = dict[str, Any]
Outcome = tuple[int, str]  # A status and a reason.

ANYBODY, INSTANCE, MEMBER, CUSTODIAN = "anybody", "an instance", "a member", "a custodian"
APP_OWNER, KMS_OWNER = "the app's owner", "KMSRegistry's owner"
INSTANCE_IF_CLAIMED = "anybody, but a certificate must be an instance's"
DEVELOPER = "anybody, but only on a development node"
OWNED_APP, OTHER_APP, REVOKED_APP = SAMPLE_APP + 1, SAMPLE_APP + 2, SAMPLE_APP + 3
HEAD_BYTES = 129  # Of a backup's chunk.
ENTRY = {"generation": 1, "hash": b"\1" * 32}
ENTRY_TEXT = ":generation=1:hash=0x" + "01" * 32
VALUE_DIGEST = hashlib.sha256(bytes(16) + b"value").digest()
VALUES_HASH = hashlib.sha256(VALUE_DIGEST).digest()


class Rule(NamedTuple):
    who: str
    scope: str = ""  # What a delegate needs. Empty: the method cannot be delegated.
    operation: str = ""  # These two are parts of the signed text (docs/reference/permissions.md).
    details: str = ""
    fields: Fields = {}


def each(service: str, methods: str, rule: Rule) -> dict[str, Rule]:
    return {service + "/" + method: rule for method in methods.split()}


RULES = {
    **each("KmsService", "Derive Put Get Delete List BatchDerive BatchGet BatchPut WhoAmI PutIf "
           "DeleteIf GetLatest GetUsage", Rule(INSTANCE)),
    **each("KeyService", "CreateKey DescribeKey ListKeys RotateKey DisableKey Encrypt Decrypt Rewrap "
           "GenerateDataKey BatchEncrypt BatchDecrypt BatchRewrap Sign GetPublicKey GetSecret "
           "ListSecrets SignSchnorr GetSchnorrKey ComputeMac VerifyMac ExportKey", Rule(INSTANCE)),
    "KeyService/ProveSigner": Rule(INSTANCE_IF_CLAIMED),
    "NodeService/Attest": Rule(INSTANCE_IF_CLAIMED),
    "AuditService/ReadAudit": Rule(INSTANCE),
    **each("PeerService", "Pull GetDigest FetchMasterSecret Vote", Rule(MEMBER)),
    **each("NodeService", "GetStatus ListNodes GetAttestation", Rule(ANYBODY)),
    "PublicKeyService/GetImportRecipient": Rule(ANYBODY, fields={"app_id": OWNED_APP}),
    "PublicKeyService/GetPublishedKey": Rule(ANYBODY, fields={"app_id": OWNED_APP, "name": "k"}),

    "OwnerService/GetOwner": Rule(ANYBODY, fields={"app_id": OWNED_APP}),
    "OwnerService/SetSecret": Rule(
        APP_OWNER, "secrets", "SetSecrets", ":names=A:values=" + VALUES_HASH.hex(),
        dict(names="A", values_hash=VALUES_HASH, digests=VALUE_DIGEST, salt=bytes(16), value=b"value")),
    "OwnerService/DeleteSecret": Rule(APP_OWNER, "secrets", "DeleteSecrets", ":names=B", {"names": "B"}),
    "OwnerService/ListSecrets": Rule(APP_OWNER, "secrets", "ListSecrets", "", {"request": {}}),
    "OwnerService/CreateKey": Rule(APP_OWNER, "keys", "CreateKey", ":name=k:type=secp256k1:public=no",
                                   {"request": {"name": "k", "type": "KEY_TYPE_SECP256K1"}}),
    "OwnerService/DescribeKey": Rule(APP_OWNER, "keys", "ShowKey", ":name=k",
                                     {"request": {"name": "k"}}),
    "OwnerService/GetPublicKey": Rule(APP_OWNER, "keys", "GetPublicKey", ":name=coming:version=2",
                                      {"name": "coming#a", "version": 2, "type": "KEY_TYPE_SECP256K1"}),
    "OwnerService/ListKeys": Rule(APP_OWNER, "keys", "ListKeys", "", {"request": {}}),
    "OwnerService/DisableKey": Rule(APP_OWNER, "keys", "DisableKey", ":name=k:through-version=1",
                                    {"request": {"name": "k", "version": 1}}),
    "OwnerService/EnableKey": Rule(APP_OWNER, "", "EnableKey", ":name=k:from-version=1",
                                   {"name": "k", "version": 1}),
    "OwnerService/ReadAudit": Rule(APP_OWNER, "audit", "ReadAudit", "",
                                   {"request": {"read_id": bytes(16)}}),
    "OwnerService/ReadAudit of the cluster": Rule(KMS_OWNER, "audit", "ReadAudit", "",
                                                  {"request": {"read_id": bytes(16)}}),

    **each("BackupService", "ReadBackup CheckBackup ConfirmBackup", Rule(KMS_OWNER, "backup", "Backup")),
    "BackupService/ShowBackup": Rule(ANYBODY),
    "BackupService/ShowBackup with a signature": Rule(KMS_OWNER, "", "Restore", ":{file_id}:0"),
    "BackupService/RestoreBackup": Rule(KMS_OWNER, "", "Restore", ":{file_id}:%d" % OTHER_APP,
                                        {"app_id": OTHER_APP, "restore_id": bytes(16)}),

    "RotationService/GetRotation": Rule(ANYBODY),
    "RotationService/AppendGeneration": Rule(DEVELOPER),
    # Not the next generation, so that no rotation starts.
    "RotationService/PrepareRotation": Rule(KMS_OWNER, "rotation", "Rotate", ":generation=2",
                                            {"generation": 2}),
    "RotationService/AbandonRotation": Rule(KMS_OWNER, "rotation", "AbandonRotation", ENTRY_TEXT,
                                            {"entry": ENTRY}),
    "RotationService/SkipGenerations": Rule(KMS_OWNER, "", "SkipGenerations", ENTRY_TEXT,
                                            {"entries": [ENTRY]}),

    **each("RecoveryService", "GetRecovery GetChallenge FetchShare", Rule(ANYBODY)),
    **each("RecoveryService", "ConfirmShare GiveShare", Rule(CUSTODIAN)),
    "RecoveryService/Resume": Rule(KMS_OWNER, "", "Resume"),
    **each("ApprovalService", "ListApprovals GetApprovalChallenge", Rule(ANYBODY)),
    "ApprovalService/SubmitApproval": Rule(CUSTODIAN),
}
# Only the test of a recovery has the state in which these can succeed.
FOR_RECOVERY = "RecoveryService/GiveShare", "RecoveryService/Resume"

# The caller was accepted, whatever the method then thought of the request.
ACCEPTED = [(code, "") for code in (OK, INVALID_ARGUMENT, NOT_FOUND, FAILED_PRECONDITION)]
NO_CERTIFICATE = [(UNAUTHENTICATED, "CERTIFICATE_REQUIRED")]


def denied(reason: str) -> list[Outcome]:
    return [(PERMISSION_DENIED, reason)]


@functools.cache
def sign(wallet: Wallet, text: str) -> bytes:
    return wallet.sign(text.encode())


class Signer(NamedTuple):
    wallet: Wallet
    lifetime_s: int = 3600
    granted_by: Wallet | None = None  # For a delegate.
    scope: str = ""
    permission_s: int = 3600


class World:
    def __init__(self, chain: Chain, directory: pathlib.Path, stack: contextlib.ExitStack) -> None:
        self.chain, self.stack, self.custodians = chain, stack, Custodians(directory)
        self.owners = {APP_OWNER: Wallet(), KMS_OWNER: Wallet()}
        self.owner_file = key_file(directory / "owner.key", self.owners[KMS_OWNER])
        self.other_owner, self.nobody, self.application, self.stopped, self.revoked = (
            Wallet() for _ in range(5))
        self.now_s = int(time.time())
        self.backup: Fields = {}
        self.hold_id = bytes(16)
        self.refusal_count = 0  # That the audit log must have.
        self.mismatches: list[str] = []

        chain.add_app(REVOKED_APP)
        chain.begin_register(self.application.text, SAMPLE_APP)
        chain.begin_register(self.stopped.text, SAMPLE_APP)
        chain.begin_register(self.revoked.text, REVOKED_APP)
        chain.begin(chain.apps, "setAppStatus(uint256,uint8)", REVOKED_APP, 2)
        chain.begin(chain.kms, "transferOwnership(address)", self.owners[KMS_OWNER].text)
        chain.deploy_generations()
        for owner, app in (self.owners[APP_OWNER], OWNED_APP), (self.other_owner, OTHER_APP):
            self.send(owner, chain.apps, "createAppWithId(uint256,address,string,address)", app,
                      ZERO_ADDRESS, "", ZERO_ADDRESS)
        chain.wait(self.send(self.owners[KMS_OWNER], chain.kms, "acceptOwnership()"))
        # The node keeps the first owner that it reads for minutes.
        owner_call = {"to": chain.kms, "data": calldata("owner()")}
        eventually("the light client has the new owner", lambda: self.owners[KMS_OWNER].text[2:] in str(
            chain.helios.ask("eth_call", owner_call, "latest")), every_s=0.1)
        self.start_node()
        self.node.await_ready()
        method = "BackupService/ReadBackup"
        taken = self.call(method, self.request(method, Signer(self.owners[KMS_OWNER])))
        assert taken.is_whole
        self.backup = {"header": taken.header, "end": taken.chunks[-HEAD_BYTES:]}

    def send(self, wallet: Wallet, to: str, *call: object) -> Any:
        self.chain.rpc("anvil_impersonateAccount", wallet.text)
        self.chain.rpc("anvil_setBalance", wallet.text, hex(ETHER))
        return self.chain.rpc("eth_sendTransaction", {
            "from": wallet.text, "to": to, "gas": hex(1_000_000), "data": calldata(*call)})

    def start_node(self) -> None:
        """The test knows the node's key, and so can call as a member."""
        self.member, odyn = Wallet(), Odyn()
        self.stack.callback(odyn.close)
        odyn.sim("wallet", private_key="0x" + self.member.key.hex())
        self.chain.fund(odyn.wallet)
        self.chain.register(odyn.wallet, KMS_APP, LiveNode.URL, odyn.tee_pubkey())
        self.node = LiveNode(self.chain, odyn, {
            "RECOVERY_CUSTODIANS": str(self.custodians.file), "AUDIT_PERIOD_SECONDS": "1",
            "RATE_LIMIT_PER_MINUTE": "0", "START_WAIT_SECONDS": "2"})
        self.stack.callback(self.node.stop)

    # --- requests

    def request(self, name: str, signer: Signer | None = None) -> Fields:
        """A request that is complete enough to be authorized. Without a signer it is unsigned."""
        rule = RULES[name]
        if rule.who == CUSTODIAN:
            return self.custodian_request(name, has_key=False)
        offered = dict(self.backup) if name != "BackupService/ReadBackup" else {}
        if rule.operation:
            offered.update(self.signed(name, signer))
        known = harness.messages(name.split()[0])[0].DESCRIPTOR.fields_by_name
        return {**{key: value for key, value in offered.items() if key in known}, **rule.fields}

    def signed(self, name: str, signer: Signer | None) -> Fields:
        rule, cluster = RULES[name], "v1:%d:%s" % (CHAIN_ID, self.chain.kms.lower())
        text = "NovaKMS:%s:%s" % (rule.operation, cluster)
        if rule.operation == "Resume":
            signature = sign(signer.wallet, text + ":" + self.hold_id.hex()) if signer else b""
            return {"hold_id": self.hold_id, "signature": signature}

        def signed_until(wallet: Wallet, start: str, seconds: int) -> Fields:
            until = self.now_s + seconds
            return {"until": until, "signature": sign(wallet, "%s:%d" % (start, until))}

        out: Fields = {}
        is_nested = name.startswith("OwnerService/")
        details = rule.details.format(file_id=self.backup.get("header", b"")[16:48].hex())
        if is_nested:
            out = {"app_id": OWNED_APP if rule.who == APP_OWNER else 0,
                   "issued_unix_ms": (self.now_s - 600) * 1000}
            details = ":app=%d%s:issued=%d" % (out["app_id"], details, out["issued_unix_ms"])
        if signer:
            out["pass"] = signed_until(signer.wallet, text + details, signer.lifetime_s)
        if signer and signer.granted_by:
            kind, rest = (("App", ":app=%d:scope=%s" % (OWNED_APP, signer.scope))
                          if rule.who == APP_OWNER
                          else ("Backup", "") if signer.scope == "backup"
                          else ("Cluster", ":scope=" + signer.scope))
            text = "NovaKMS:%sPermission:%s:%s%s" % (kind, cluster, signer.wallet.text, rest)
            out["permission"] = signed_until(signer.granted_by, text, signer.permission_s)
            out["scope"] = signer.scope
        return {"authorization": out} if is_nested else out

    def custodian_request(self, name: str, has_key: bool, number: int = 1) -> Fields:
        """Responds to a real challenge. Without the custodian's key, the response is a guess."""
        def decrypt(file: bytes) -> bytes:
            return self.custodians.decrypt(number, file) if has_key else bytes(32)

        who = {"recipient": self.custodians.recipients[number]}
        if name == "ApprovalService/SubmitApproval":
            until = self.now_s + 3600
            decision = {"decision": {**who, "measurement": b"\1" * 32, "until_unix_s": until}}
            asked = self.call("ApprovalService/GetApprovalChallenge", decision)
            return {**decision, "ticket": asked.ticket, "nonce": decrypt(asked.challenge)[-32:]}
        if name == "RecoveryService/ConfirmShare":
            got = self.call("RecoveryService/FetchShare", who)
            return {**who, "proof": hashlib.sha256(decrypt(got.challenge) + decrypt(got.share)).digest()}
        assert name == "RecoveryService/GiveShare"
        return {"number": number, "share": bytes(32),
                "nonce": decrypt(self.call("RecoveryService/GetChallenge", who).challenge)}

    # --- calls

    def call(self, name: str, fields: Fields, conn: Conn | None = None) -> Any:
        """By default on a new anonymous connection, because each has a rate limit."""
        def attempt() -> list[Any]:
            try:
                with contextlib.nullcontext(conn) if conn else self.node.connect() as used:
                    return [used.call(name.split()[0], **fields)]
            except CallError as error:
                # rotation.proto asks the caller to repeat while the node reads the registry.
                is_preparing = name == "RotationService/PrepareRotation" and error.code == UNAVAILABLE
                reason = reason_name(error.details.reason)
                if reason != "CHAIN_CHECK_PENDING" and not (is_preparing and reason != "NOT_READY"):
                    raise
                return []
        return eventually("the node has read the chain", attempt)[0]

    def expect(self, allowed: list[Outcome], name: str, fields: Fields,
               conn: Conn | None = None) -> None:
        status, reason, message = OK, 0, ""
        try:
            self.call(name, fields, conn)
        except CallError as error:
            status, reason, message = error.code, error.details.reason, error.message
        except Closed as closed:
            goaway = closed.goaway
            status, reason, message = goaway.status, goaway.error_reason, goaway.reason
        self.refusal_count += status == PERMISSION_DENIED
        outcome = status, reason_name(reason)
        if outcome not in allowed:
            self.mismatches.append("%s: %s (%s) is not in %s" % (name, outcome, message, allowed))

    def logged_count(self, detail: str = "") -> int:
        """The refusals in the audit log whose detail contains that text."""
        done = ctl("audit", "--json", "--kind", "caller", "--identity", self.owner_file, at=self.node,
                   code=None)
        self.events = [json.loads(line) for line in done.stdout.splitlines()]
        return sum(event["count"] for event in self.events
                   if event.get("kind") == "caller.refused" and detail in event["detail"])

    def check(self) -> None:
        """All outcomes were as expected, and each refusal is in the audit log exactly once."""
        mismatches, self.mismatches = self.mismatches, []
        expected = self.refusal_count
        with contextlib.suppress(AssertionError):  # The next assertions say more.
            eventually("the refusals are audited", lambda: self.logged_count() >= expected, every_s=0.5)
        self.refusal_count = self.logged_count()
        assert not mismatches, "\n".join(mismatches)
        assert self.refusal_count == expected, self.events[-10:]


@pytest.fixture(scope="module")
def world(chain: Chain, tmp_path_factory: pytest.TempPathFactory) -> Iterator[World]:
    with contextlib.ExitStack() as stack:
        yield World(chain, tmp_path_factory.mktemp("callers"), stack)


def methods(*who: str) -> list[str]:
    return [name for name, rule in RULES.items() if rule.who in who and name not in FOR_RECOVERY]


def test_every_method_has_a_rule() -> None:
    files = [importlib.import_module("novakms.v1.%s_pb2" % path.stem).DESCRIPTOR
             for path in (harness.ROOT / "proto/novakms/v1").glob("*.proto") if path.stem != "agent"]
    assert {name.split()[0] for name in RULES} == {
        service.name + "/" + method.name
        for file in files for service in file.services_by_name.values() for method in service.methods}


# --- who has connected ------------------------------------------------------------------------------

def call_all(world: World, conn: Conn | None, as_app: list[Outcome], as_member: list[Outcome]) -> None:
    """No certificate replaces a signature or a proof, nor does a signature by the caller's wallet."""
    expected = {ANYBODY: ACCEPTED, INSTANCE: as_app, MEMBER: as_member,
                INSTANCE_IF_CLAIMED: as_app if conn else ACCEPTED,
                CUSTODIAN: denied("PROOF_REFUSED"), APP_OWNER: denied("SIGNATURE_REFUSED"),
                KMS_OWNER: denied("SIGNATURE_REFUSED"), DEVELOPER: [(FAILED_PRECONDITION, "")]}
    signer = Signer(getattr(conn, "wallet", world.nobody))
    for name, rule in RULES.items():
        world.expect(expected[rule.who], name, world.request(name, signer), conn)
    world.check()


def test_an_anonymous_client(world: World) -> None:
    call_all(world, None, NO_CERTIFICATE, NO_CERTIFICATE)


def test_an_application(world: World) -> None:
    with world.node.connect_known(world.application) as conn:
        call_all(world, conn, ACCEPTED, denied("NOT_A_MEMBER"))


def test_a_member(world: World) -> None:
    with world.node.connect_known(world.member) as conn:
        call_all(world, conn, ACCEPTED, ACCEPTED)


def test_an_instance_that_is_stopped_while_connected(world: World) -> None:
    with world.node.connect_known(world.stopped) as conn:
        world.chain.stop_instance(world.stopped.text)
        with harness.fails(PERMISSION_DENIED):
            eventually("the instance is refused", lambda: conn.call("WhoAmI") is None, every_s=0.1)
        world.refusal_count += 1
        call_all(world, conn, denied("WALLET_NOT_PERMITTED"), denied("WALLET_NOT_PERMITTED"))


@pytest.mark.parametrize("wallet, reason", [("nobody", "WALLET_NOT_REGISTERED"),
                                            ("revoked", "WALLET_NOT_PERMITTED")])
def test_a_refused_wallet_reaches_no_method(world: World, wallet: str, reason: str) -> None:
    context = harness.tls_context(getattr(world, wallet).pem())
    for name in RULES:
        with Conn(("127.0.0.1", world.node.rpc_port()), context=context) as conn:
            world.expect(denied(reason), name, {}, conn)
    world.check()


# --- who has signed ---------------------------------------------------------------------------------

def try_signers(world: World, name: str) -> None:
    """The owner comes last, because that call may change the node's state."""
    rule, delegate = RULES[name], world.nobody
    owner = world.owners[rule.who]
    refused, expired = denied("SIGNATURE_REFUSED"), denied("SIGNATURE_EXPIRED")
    scopes = ("secrets", "keys", "audit") if rule.who == APP_OWNER else ("audit", "rotation")
    other_scopes = "+".join(scope for scope in scopes if scope != rule.scope)
    cases = [(Signer(delegate), refused), (Signer(world.other_owner), refused),
             (Signer(world.owners[KMS_OWNER if rule.who == APP_OWNER else APP_OWNER]), refused),
             (Signer(delegate, granted_by=owner, scope=other_scopes), refused)]
    if rule.operation != "Resume":  # Its text never expires.
        cases.append((Signer(owner, lifetime_s=-300), expired))
        cases.append((Signer(owner, lifetime_s=3 * 86400), refused))
    if rule.scope:
        permitted = Signer(delegate, granted_by=owner, scope=rule.scope)
        cases += [(permitted._replace(granted_by=world.other_owner), refused),
                  (permitted._replace(lifetime_s=-300), expired),
                  (permitted._replace(permission_s=-300), expired), (permitted, ACCEPTED)]
    if name != "BackupService/ShowBackup with a signature":
        world.expect(refused, name, world.request(name))
    for signer, allowed in [*cases, (Signer(owner), ACCEPTED)]:
        world.expect(allowed, name, world.request(name, signer))


@pytest.mark.parametrize("service", sorted({n.split("/")[0] for n in methods(APP_OWNER, KMS_OWNER)}))
def test_signers(world: World, service: str) -> None:
    other_count = world.refusal_count - world.logged_count("no valid signature")
    for name in methods(APP_OWNER, KMS_OWNER):
        if name.startswith(service):
            try_signers(world, name)
    world.check()
    assert world.logged_count("no valid signature") == world.refusal_count - other_count


@pytest.mark.parametrize("name", methods(CUSTODIAN))
def test_custodians(world: World, name: str) -> None:
    before = world.logged_count("proof of a custodian")
    world.expect(denied("PROOF_REFUSED"), name, world.custodian_request(name, has_key=False))
    world.expect([(OK, "")], name, world.custodian_request(name, has_key=True))
    world.check()
    assert world.logged_count("proof of a custodian") == before + 1


# --- out of service ---------------------------------------------------------------------------------

def call_unready(world: World) -> None:
    not_ready = [(UNAVAILABLE, "NOT_READY")]
    with world.node.connect_known(world.application) as conn:
        for name in methods(INSTANCE):
            world.expect(not_ready, name, {}, conn)
        world.expect(not_ready, "KeyService/ProveSigner", {}, conn)
        for name in methods(MEMBER):
            world.expect(denied("NOT_A_MEMBER"), name, {}, conn)
    # The rest is refused, unless an operator or a custodian needs it to bring the node back.
    needed = "GetStatus ListNodes GetAttestation GetRecovery GetChallenge GetRotation".split()
    for name in [*methods(ANYBODY, APP_OWNER, KMS_OWNER, CUSTODIAN), "RecoveryService/Resume"]:
        rule = RULES[name]
        signer = Signer(world.owners.get(rule.who, world.nobody))
        allowed = [(FAILED_PRECONDITION, "")] if name.endswith("Share") else not_ready
        if name.split("/")[1] in needed:
            allowed = ACCEPTED
        elif rule.operation in ("AbandonRotation", "SkipGenerations"):  # These need only the secret.
            allowed = [(UNAVAILABLE, "")]
        world.expect(allowed, name, {} if rule.who == CUSTODIAN else world.request(name, signer))


def test_a_node_that_awaits_shares_and_then_a_restore(world: World) -> None:
    shares = [world.call("RecoveryService/FetchShare", {"recipient": world.custodians.recipients[n]})
              for n in (1, 2)]
    world.node.stop()
    world.chain.begin(world.chain.apps, "stopInstance(address)", world.member.text)
    world.start_node()
    world.refusal_count = 0

    def recovery() -> Any:
        return world.call("RecoveryService/GetRecovery", {})

    world.node.eventually("the node awaits shares", lambda: recovery().is_waiting)
    call_unready(world)
    name = "RecoveryService/GiveShare"
    for got in shares:
        share = {"share": world.custodians.decrypt(got.number, got.share), "text": got.text}
        for has_key, allowed in (False, denied("PROOF_REFUSED")), (True, [(OK, "")]):
            world.expect(allowed, name, {**world.custodian_request(name, has_key, got.number), **share})

    world.hold_id = world.node.eventually("the node awaits a restore", lambda: recovery().hold_id)
    world.node.await_ready()
    with world.node.connect_known(world.application) as conn:
        world.expect([(OK, "")], "KmsService/Derive", {"path": b"p"}, conn)
        world.expect([(OK, "")], "KeyService/ProveSigner", {}, conn)
        for name in "Get", "Put", "Delete", "GetLatest":
            world.expect([(UNAVAILABLE, "AWAITING_RESTORE")], "KmsService/" + name, {"key": b"k"}, conn)
    try_signers(world, "RecoveryService/Resume")
    world.check()


def test_a_member_that_is_not_admitted(world: World) -> None:
    wallet, secret_hash = Wallet(), bytes.fromhex(world.chain.secret_hash()[2:])
    address = world.stack.enter_context(harness.held_address())
    world.chain.register(wallet.text, KMS_APP, "https://" + address)
    world.chain.confirm_registrations()
    state = {"state": {"incarnation": b"\1" * 16, "master_secret_hash": secret_hash,
                       "unix_ms": int(time.time() * 1000)}}
    unsigned = {"wanted_hash": secret_hash, "nonce": bytes(32),
                "ephemeral_key": der_of(new_key().public_key())}
    with world.node.connect_known(wallet) as conn:
        for name in "Pull", "GetDigest", "Vote":
            world.expect(denied(""), "PeerService/" + name, state, conn)
        world.expect(denied(""), "PeerService/FetchMasterSecret", {**state, **unsigned}, conn)
    assert not world.mismatches
    # Not the total: until the node had read the registration, it refused the wallet's connections.
    for detail, count in ("not an admitted member", 3), ("may not have the data", 1):
        eventually(detail, lambda: world.logged_count(detail) == count, every_s=0.5)
