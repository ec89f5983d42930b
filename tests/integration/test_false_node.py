# SPDX-License-Identifier: Apache-2.0
"""Every command of novakmsctl beside a listed node that runs unapproved code. The commands come from the
program's own table, so a new command fails here until it has a row in USES."""
import importlib
import json
import re
import shlex
import struct
import subprocess

import pytest

from approvals import Intruder, connect
from devnet_chain import KMS_APP_ID
from harness import UNIMPLEMENTED, CallError, eventually, frame_pb, node_pb, program
from key_files import ETHEREUM, KEY
from test_approval import recovery_pb
from users import User, small_world

rotation_pb = importlib.import_module("novakms.v1.rotation_pb2")
TABLE = json.loads(subprocess.run([program("novakmsctl"), "--help", "--json"], check=True,
                                  capture_output=True).stdout)["commands"]
OFFLINE = {"request show", "request sign", "cluster init", "identity", "verify-statement", "anchor"}
OFFLINE |= {"exit kit", "exit open"}
OFFLINE |= {"app show", "app key add", "app key rotate", "app key activate", "app key retire",
            "app key sync"}
OFFLINE |= {"app create", "app allow", "app grants", "app revoke", "app delay", "app transfer",
            "app serve", "app suspend", "app registrar"}  # They read only the chain.
SURVEYS = {"doctor": "", "upgrade": "2", "recover": ""}  # They always ask all instances.
PUBLIC = {"GetAttestation", "GetStatus", "GetRecovery", "GetRotation"}  # Nodes ask for these too.
WITHDRAWAL = {"ListApprovals", "GetApprovalChallenge", "SubmitApproval"}
FORGED = "forged by the false node"
CODE = "0x" + "c0" * 32
# Each use can be repeated. With "=", it prints the same every time.
USES = {
    "derive": ["= disk {app}"],
    "put": ["other value {app}"],
    "get": ["= key {app}", "key --out value {app}"],
    "delete": ["other {app}"],
    "list": ["= --prefix key {app}"],
    "batch": ["= derive batch.json {app}"],
    "app init": ["--new --app {nonce}.app --cluster {cluster} --app-id {app_id}"],
    "app pin": ["="],
    "app check": ["="],
    "app key import": [".import/{nonce} --app imports --file key.hex --address " + ETHEREUM],
    "key create": ["signer --type ed25519 --public {app}", "signer --type ed25519 --public {app_owner}"],
    "key rotate": ["spare {app}"],
    "key disable": ["spare --version 1 {app}"],
    "key enable": ["spare --version 1 {app_owner}"],
    "key show": ["= signer {app}"],
    "key list": ["= {app}"],
    "public-key": ["= signer {app}", "= signer --app-id {app_id}"],
    "sign": ["= signer --file batch.json {app}"],
    "encrypt": ["cipher --file batch.json {app}"],
    "decrypt": ["= cipher --file ciphertext {app}"],
    "rewrap": ["cipher --file ciphertext {app}"],
    "mac": ["= hooks --file batch.json {app}"],
    "verify-mac": ["= hooks {mac} --file batch.json {app}"],
    "secret set": ["TOKEN value {app_owner}"],
    "secret list": ["= {app_owner}"],
    "secret delete": ["TOKEN {app_owner}"],
    "usage": ["{app}"],
    "whoami": ["{app}"],
    "status": [""],
    "nodes": ["="],
    "verify": [""],
    "certificate": ["--out tls {app}"],
    "backup": ["new.backup {owner}", "--check kms.backup {owner}"],
    "restore": ["kms.backup key --app-id {app_id} --nonce {nonce} --yes {owner}"],
    "permit": ["0x" + "11" * 20 + " --out permission {owner}"],
    "rotate": ["--status"],
    "approve": ["", CODE + " --yes {custodian}", CODE + " --withdraw {custodian}"],
    "audit": ["--out log {owner}", "--as app {app}"],
    "recovery status": [""],
    "recovery fetch": ["= --out shares {custodian}"],
    "recovery check": ["= shares {custodian}"],
    "recovery give": ["= shares/share-1.age --yes {custodian} {witnesses}"],
    "recovery resume": ["="],
}
STATUS = {"recovery resume": 1}  # No node awaits a restore.
STATUS["recovery check"] = 1  # Only one custodian has fetched.
VERIFY_STATUS = {"omits": 5, "relays": 4, "alters": 4}  # Its purpose is to report such a node.


class FalseNode(Intruder):
    """`relays` passes on everything, including node 1's document. `omits` gives no document.
    `alters` proves its own code, and claims to collect shares for other custodians without approval.
    `forges` reports another signer, and `strays` another master secret. `is old` lacks ProveSigner and
    GetImportRecipient. `substitutes` responds to the latter with `statement`."""
    statement = None
    conduct = "omits"
    received: frozenset[str] = frozenset()

    def _answer(self, tls, header, payload):
        if self.conduct == "is old" and re.search("ProveSigner|GetImport", str(header.request.method)):
            out = frame_pb.FrameHeader()
            out.response.call_id, out.response.status = header.request.call_id, UNIMPLEMENTED
            head = out.SerializeToString()
            tls.sendall(struct.pack(">IH", 2 + len(head), len(head)) + head)
        else:
            super()._answer(tls, header, payload)

    def _call(self, method, payload):
        name = method.rsplit("/", 1)[1]
        with self.lock:
            self.received |= {name}
        if name == "GetAttestation" and self.conduct != "relays":
            return None if self.conduct == "omits" else super()._call(method, payload)
        if self.conduct == "substitutes" and name == "GetImportRecipient":
            return self.statement
        try:
            with connect(self.cluster, 1) as conn:
                response = conn.call_raw(method.removeprefix("novakms.v1."), payload)
        except (CallError, OSError):
            return None
        if self.conduct == "alters" and name == "GetStatus":
            response = node_pb.GetStatusResponse(reason=FORGED, version=FORGED, collecting=9,
                                                 wallet=self.wallet.address)
        if self.conduct == "forges" and name == "GetStatus":
            response = node_pb.GetStatusResponse.FromString(response)
            response.statement_signer = response.statement_signers[0].address = self.wallet.address
        if self.conduct == "strays" and name == "GetStatus":
            response = node_pb.GetStatusResponse.FromString(response)
            response.master_secret_hash = b"\1" * 32
        if self.conduct == "alters" and name == "GetRecovery":
            response = recovery_pb.GetRecoveryResponse.FromString(response)
            response.is_waiting, response.requires_approval = True, False
            response.collector, response.hold_id = self.wallet.address, bytes(16)
            response.custodians[0].name = response.custodians[2].recipient = FORGED
        if self.conduct == "alters" and name == "GetRotation":
            response = rotation_pb.GetRotationResponse.FromString(response)
            response.obstacle = FORGED
        return response


class Scene:
    def __init__(self, world, directory):
        self.world, self.nonce, self.mac = world, 0, ""
        self.user = User(world, directory / "home")
        for command, use in (("put", "key value {app}"), ("key create", USES["key create"][0]),
                             ("key create", "spare --type ed25519 {app}"),
                             ("key rotate", "spare {app}"),
                             ("key create", "cipher --type xaes-256-gcm {app}"),
                             ("key create", "hooks --type hmac-sha256 {app}"),
                             ("encrypt", "cipher --out ciphertext {app}"),
                             ("app init", "--new --cluster {cluster} --app-id {app_id}"),
                             ("backup", "kms.backup {owner}"),
                             ("recovery fetch", "--out shares {custodian}")):
            self.run(command, use, [], code=0)
        (self.user.home / "key.hex").write_text(KEY.hex())
        (self.user.home / "imports").write_text((self.user.home / "novakms.app").read_text())
        (self.user.home / "batch.json").write_text('[{"path": "disk"}]')
        self.mac = self.run("mac", USES["mac"][0], [], code=0).stdout.strip()
        self.user.run("anchor", "add", world.measurement(1), "--anchor-dir", "anchored", code=None)
        world.cluster.net.enroll_version(KMS_APP_ID)
        self.false = FalseNode(world.cluster, 2, "version-2")
        eventually("the node lists it", lambda: self.false.node["url"] in self.user.run(
            "nodes", "--server", world.cluster.node(1)["url"]).stdout, every_s=0.2)

    def run(self, command, use, nodes, *options, code):
        """The nodes are tried in their order. recovery give always asks all listed nodes."""
        net = self.world.cluster.net
        app, owner = net.state["sample_app"], shlex.join(["--identity", str(net.dir / "owner.key")])
        self.nonce += 1
        words = shlex.split(use.lstrip("=").format(
            app=shlex.join(["--identity", app["key_file"]]), app_id=app["app_id"], owner=owner,
            app_owner=f"{owner} --app-id {app['app_id']}", custodian=shlex.join(self.user.key),
            witnesses=shlex.join(self.user.witnesses), nonce=self.nonce, mac=self.mac,
            cluster=shlex.quote(net.state["cluster_file"])))
        if nodes and command != "recovery give":
            words += ["--server", ",".join(node["url"] for node in nodes)]
        return self.user.run(*command.split(), *words, *options, code=code)


@pytest.fixture(scope="module")
def scene(tmp_path_factory):
    directory = tmp_path_factory.mktemp("false-node")
    with small_world(directory) as world:
        world.cluster.await_conditional_writes()
        world.cluster.ask(1, lambda conn: conn.call("Derive", path=b"disk"))
        made = Scene(world, directory)
        yield made
        made.false.close()


@pytest.mark.parametrize("policy", ["option", "anchor"])
@pytest.mark.parametrize("command", [row["name"] for row in TABLE
                                     if row["name"] not in {*OFFLINE, *SURVEYS, "custodian sync"}])
def test_a_false_node_gets_nothing_and_changes_nothing(scene, command, policy):
    false, real = scene.false, scene.world.cluster.node(1)
    options = ("--measurement", scene.world.measurement(1)) if policy == "option" else (
        "--anchor-dir", "anchored")
    for use in USES[command]:
        false.received = frozenset()
        expected = scene.run(command, use, [real], *options, code=STATUS.get(command, 0))
        text = (scene.user.shares / "share-1.txt").read_text()
        for false.conduct in "omits", "relays", "alters":
            status = VERIFY_STATUS[false.conduct] if command == "verify" else expected.returncode
            done = scene.run(command, use, [false.node, real], *options, code=status)
            assert FORGED not in done.stdout + done.stderr
            assert done.stdout == expected.stdout or not use.startswith("=")
            assert (scene.user.shares / "share-1.txt").read_text() == text
        if command != "recovery give":
            files = scene.user.files()
            scene.run(command, use, [false.node], *options, code=4)
            assert scene.user.files() == files
        assert "GetAttestation" in false.received
        assert false.received - PUBLIC == (WITHDRAWAL if "--withdraw" in use else set())


@pytest.mark.parametrize("command", SURVEYS)
def test_a_survey_reports_the_false_node_and_believes_nothing(scene, command):
    false = scene.false
    false.received = frozenset()
    for false.conduct in "omits", "relays", "alters":
        done = scene.run(command, SURVEYS[command], [], "--json", "--anchor-dir", "anchored", code=None)
        assert [node["state"] for node in json.loads(done.stdout)["instances"]] == ["serving", "unknown"]
        assert FORGED not in done.stdout + done.stderr and "cast send" not in done.stdout
        assert command == "recover" or '"id":"attestation-' in done.stdout
    assert false.received <= PUBLIC


def test_a_sync_takes_nothing_from_the_false_node(scene):
    false, use = scene.false, "--out shares {custodian} --anchor-dir anchored"
    scene.run("custodian sync", use, [], "--measurement", scene.world.measurement(2), code=2)
    false.received, files = frozenset(), None
    for false.conduct in "omits", "relays", "alters":
        done = scene.run("custodian sync", use, [], code=1)
        assert "for version 1." in done.stdout and "Decide: version 2" in done.stdout
        assert FORGED not in done.stdout + done.stderr
        texts = {path: data for path, data in scene.user.files().items() if path.suffix != ".age"}
        assert files in (None, texts)
        files = texts
    assert "GetAttestation" in false.received and false.received <= PUBLIC


def test_without_a_policy_the_false_node_is_believed(scene):
    scene.false.conduct = "alters"
    assert FORGED in scene.run("status", "", [scene.false.node], code=None).stdout


def test_a_false_signer_is_not_pinned(scene):
    false, real, use = scene.false, scene.world.cluster.node(1), USES["app init"][0]
    false.conduct, forged = "forges", false.wallet.address.hex()
    measured = "--measurement", scene.world.measurement(1)
    assert forged not in scene.run("app init", use, [false.node, real], *measured, code=0).stdout
    assert "different signers" in scene.run("app init", use, [false.node, real], code=4).stderr
    done = scene.run("app init", use, [false.node], code=0)
    assert forged in done.stdout and "only the registry vouches" in done.stderr
    false.conduct = "strays"
    assert "KMSRegistry names" in scene.run("app init", use, [false.node], code=4).stderr


def test_a_key_is_encrypted_only_to_the_recipient_of_its_app(scene):
    """The user has approved the false node's code, so only the statement protects the key."""
    false, files = scene.false, scene.user.files()
    use = f"{USES['app key import'][0]} --measurement " + ",".join(map(scene.world.measurement, (1, 2)))
    with connect(scene.world.cluster, 1) as conn:
        own, other = (conn.call("PublicKeyService/GetImportRecipient", app_id=n)
                      for n in (1001, KMS_APP_ID))
    false.conduct = "substitutes"
    for false.statement in (other, type(own)(recipient=other.recipient, signature=own.signature),
                            type(own)(recipient=own.recipient), type(own)()):
        assert "has not signed" in scene.run("app key import", use, [false.node], code=4).stderr
    assert scene.user.files() == files
    false.conduct = "is old"
    assert "to upgrade" in scene.run("app key import", use, [false.node], code=1).stderr
    scene.run("app key import", use, [false.node, scene.world.cluster.node(1)], code=0)


def test_no_import_rests_on_a_nodes_word(scene):
    use, real = USES["app key import"][0], [scene.world.cluster.node(1)]
    text = (scene.user.home / "novakms.app").read_text()
    (scene.user.home / "older").write_text(re.sub("kms_generations=.*\n", "", text))
    signer = " --signer " + re.findall(r"signer=(\w+)", text)[0]
    older = use.replace("imports", "older") + " --anchor-dir anchored"
    for line, reason in (use, "Add --measurement"), (older, "could hide a rotation"):
        assert reason in scene.run("app key import", line, real, code=4).stderr
        scene.run("app key import", line + signer, real, code=0)
    scene.run("app key import", older + " --cluster {cluster}", real, code=0)


def test_a_node_that_cannot_prove_the_signer_is_reported(scene):
    scene.false.conduct = "is old"
    assert scene.run("app pin", "", [], code=0).stderr.count("too old to prove") == 1
    assert "no node can prove" in scene.run("app check", "", [scene.false.node], code=1).stdout


@pytest.mark.parametrize("hosts", ["", "nodes=vsock:8001\nhosts=any\n"])
def test_a_node_that_claims_to_be_old_gets_no_secret(scene, hosts):
    text = (scene.user.home / "novakms.app").read_text()
    text = text.replace("format=1", "format=2") + hosts if hosts else text
    (scene.user.home / "own.app").write_text(text)
    scene.false.conduct, scene.false.received = "is old", frozenset()
    uses = [("secret set", "NAME value"), ("secret list", ""), ("audit", "")]
    for command, use in uses + [("key list", "")] * bool(hosts):
        done = scene.run(command, use + " --app own.app {app_owner}", [scene.false.node], code=4)
        assert "too old to prove" in done.stderr
    assert scene.false.received <= PUBLIC


def test_the_false_node_gets_no_share_when_it_is_the_only_collector(scene):
    with connect(scene.world.cluster, 1) as conn:
        state = conn.call("RecoveryService/GetRecovery")
    state.is_waiting = True
    with scene.world.intruder(2) as collector:
        state.collector, collector.hash = collector.wallet.address, b""
        collector.handlers = {"GetRecovery": lambda _: state}
        scene.world.cluster.kill(1)
        pinned = "--measurement", scene.world.measurement(1)
        for options in (), pinned, ("--anchor-dir", "anchored"), (*pinned, "--skip-attestation"):
            assert "is ignored" in scene.user.give(*options, code=4).stderr
        assert set(collector.other_calls) <= PUBLIC
