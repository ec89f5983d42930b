# SPDX-License-Identifier: Apache-2.0
"""The origin file on AppRegistry. Its operator has every key and host, and still cannot make a custodian
or an application's owner accept a master secret that somebody has chosen."""
import base64
import contextlib
import http.server
import json
import os
import pathlib
import re
import struct
import subprocess
import threading
import types
import urllib.request
from collections.abc import Callable, Iterator
from typing import Any

import pytest

import harness
from approvals import Custodians, Intruder, call, ctl
from cluster import Cluster
import devnet_base
from attestation_lib import image_of
from devnet_chain import ADMIN, ADMIN_KEY, CONTRACTS, cast
from devnet_custody import other_host
from devnet_lib import FUNDS_WEI, Devnet, kms_measurement
from harness import eventually
from test_approval import await_refusal, set_hash
from wallets import keccak256

FIRST, SECOND = kms_measurement(1), kms_measurement(2)
Done = subprocess.CompletedProcess[str]


class RegistryDevnet(Devnet):
    """AppRegistry with odyn-sim's nodes, whose faults and documents a test can choose."""

    KIND = {"kms_app_id": 1}
    admits = True

    def deploy_contracts(self, has_generations: bool, has_safe: bool) -> None:
        self.state.update(self.deploy_cluster(0))

    def deploy_cluster(self, salt: int) -> dict[str, str]:
        printed = devnet_base.run(
            "make", "--silent", "-C", str(CONTRACTS), "deploy-cluster", RPC_URL=self.state["rpc_url"],
            PRIVATE_KEY=ADMIN_KEY, OWNER=ADMIN, SALT=str(salt)).split()
        labels = {"nova_app_registry": "AppRegistry:", "kms_registry": "KMSRegistry:",
                  "kms_generations": "KMSGenerations:"}
        return {key: printed[printed.index(label) + 1] for key, label in labels.items()}

    def register_apps(self) -> None:
        (self.dir / "sample.key").write_text(os.urandom(32).hex())
        self.state["sample_app"] = {"key_file": str(self.dir / "sample.key")}

    def admit(self, nodes: list[dict[str, Any]]) -> None:
        for node in nodes if self.admits else ():
            self.fund(node)
            self.register(node)

    def fund(self, node: dict[str, Any]) -> None:
        self.chain.rpc("anvil_setBalance", node["wallet"], hex(FUNDS_WEI))

    def register(self, node: dict[str, Any]) -> None:
        registry, measurement = self.state["nova_app_registry"], kms_measurement(node.get("version", 1))
        if int(self.chain.call(registry, "versionIdOf(bytes32)", measurement)[0], 16) == 0:
            self.chain.transact(registry, "enrollVersion(bytes32)", measurement)
        self.chain.transact(registry, "registerNode(bytes32,address,string,bytes)", measurement,
                            node["wallet"], node["url"], node["tee_pubkey"])


class World(Cluster):
    """A cluster without nodes. Version 1 has the real custodians, and version 2 has others."""

    DEVNET = RegistryDevnet
    net: RegistryDevnet

    def __init__(self, home: pathlib.Path) -> None:
        self.home = home
        self.custodians = {}
        for version in 1, 2:
            (home / str(version)).mkdir()
            self.custodians[version] = Custodians(home / str(version))
        super().__init__(0, {"START_WAIT_SECONDS": "2"}, direct=True, wires=False, generations=True)
        (home / "kms.cluster").write_text(pathlib.Path(self.net.state["cluster_file"]).read_text())
        self.origin, self.app = home / "kms.origin", home / "novakms.app"

    def add(self, version: int) -> dict[str, Any]:
        settings = {"RECOVERY_CUSTODIANS": str(self.custodians[version].file)}
        return self.net.add_nodes(settings=settings, version=version)[0]

    def await_secret(self, node: dict[str, Any]) -> Any:
        eventually("the node has a secret", lambda: self.page(node["number"]).get("node", {}).get(
            "master_secret", {}).get("origin"), every_s=0.2)
        return call(self, node["number"], "NodeService/GetStatus")

    def run(self, *words: object, **environment: str) -> Done:
        if words[0] == "app" and "--cluster" in words:  # The owner chooses that server, even if it lies.
            text = (self.home / str(words[words.index("--cluster") + 1])).read_text()
            environment["NOVAKMS_RPC_URL"], = re.findall(r"(?m)^rpc_url='?([^'\n]*)", text)
        done = subprocess.run(
            [harness.program("novakmsctl"), *map(str, words)], cwd=self.home, text=True, check=False,
            env=harness.plain_environment({"HOME": str(self.home), **environment}), capture_output=True)
        print(words, done.stdout, done.stderr)
        return done

    def problems(self, *words: object) -> dict[str, str]:
        done = self.run("doctor", "--new-cluster", "--cluster", "kms.cluster", "--json", *words)
        found = {item["id"]: item["detail"] for item in json.loads(done.stdout)["problems"]}
        assert done.returncode == (1 if found else 0)
        return found

    def bind(self, code: int, *words: object, origin: str = "kms.origin", cluster: str = "kms.cluster",
             **environment: str) -> Done:
        """Binds a new application file."""
        self.app.unlink(missing_ok=True)
        done = self.run("app", "init", "--new", "--cluster", cluster, "--app-id", 2, "--origin", origin,
                        *words, **environment)
        assert (done.returncode, self.app.exists()) == (code, code == 0)
        return done

    def fetch_shares(self, node: dict[str, Any], *words: object) -> None:
        for number in 1, 2:
            custodians = self.custodians[node["version"]]
            done = self.run("recovery", "fetch", "--cluster", "kms.cluster", "--measurement",
                            kms_measurement(node["version"]), "--identity", custodians.key(number),
                            "--out", custodians.directory / ("shares-%d" % number), *words)
            assert done.returncode == 0, done.stderr

    def recover(self, lost: dict[str, Any], version: int) -> dict[str, Any]:
        """Replaces the only node by one of that version, with the lost node's shares."""
        custodians, url = self.custodians[lost["version"]], self.net.state["rpc_url"]
        self.kill(lost["number"])
        self.net.stop_on_chain(lost)
        node = self.add(version)
        self.net.await_node(node, harness.DEADLINE_S, may_need_shares=True)
        for number in 1, 2:
            shares = (custodians.directory / ("shares-%d" % number)).glob("*.age")
            share = max(shares, key=lambda path: len(path.name))  # Of the newest generation.
            done = self.run("recovery", "give", share, "--yes", "--identity", custodians.key(number),
                            "--chain-rpc", url, "--chain-rpc", other_host(url), "--measurement",
                            kms_measurement(version))
            assert done.returncode == 0
        self.await_ready(node["number"])
        return node


@contextlib.contextmanager
def lying_server(world: World, ask: Callable[[str], str] = str,
                 reply: Callable[[str, str], str] = lambda _, text: text) -> Iterator[str]:
    """Yields the URL of an RPC server that edits each call to the chain, and each response to a call."""
    def relay(call: Any) -> Any:
        text = ask(json.dumps(call).lower().replace(call["method"].lower(), call["method"]))
        request = urllib.request.Request(world.net.state["rpc_url"], text.encode(),
                                         {"content-type": "application/json"})
        with urllib.request.urlopen(request, timeout=harness.DEADLINE_S) as response:
            return json.loads(reply(text, response.read().decode()))

    class Handler(http.server.BaseHTTPRequestHandler):
        def log_message(self, *_: Any) -> None:
            pass

        def do_POST(self) -> None:
            calls = json.loads(self.rfile.read(int(self.headers["content-length"])))
            body = json.dumps(list(map(relay, calls)) if isinstance(calls, list) else relay(calls))
            self.send_response(200)
            self.send_header("content-type", "application/json")
            self.send_header("content-length", str(len(body)))
            self.end_headers()
            self.wfile.write(body.encode())

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield "http://127.0.0.1:%d" % server.server_port
        finally:
            server.shutdown()


def selector(signature: str) -> str:
    return "0x" + keccak256(signature.encode())[:4].hex()


def plant(world: World) -> Intruder:
    """Registers an instance that offers the newest node a secret which the operator knows."""
    secret, intruder = os.urandom(32), Intruder(world, 1)
    intruder.hash = keccak256(secret)

    def give(_: Intruder, request: Any) -> Any:
        node = world.node(world.numbers[-1])
        intruder.victim = types.SimpleNamespace(
            wallet=node["wallet"].lower(), tee_pubkey=lambda: bytes.fromhex(node["tee_pubkey"][2:]))
        return intruder.sealed(request, secret=secret.hex())
    intruder.lie = give
    world.net.fund(intruder.node)
    return intruder


@pytest.fixture(scope="module")
def world(tmp_path_factory: pytest.TempPathFactory) -> Iterator[World]:
    with World(tmp_path_factory.mktemp("origin")) as made:
        yield made


@pytest.fixture(scope="module")
def saved(world: World) -> dict[str, Any]:
    """Starts the first node while Odyn fails and other code asks for the secret. Returns the file."""
    world.net.admits = False
    node = world.add(1)
    world.net.admits = True
    eventually("the node waits", lambda: "is registered" in (world.net.unready(node) or ""), every_s=0.2)
    fault = {"path": "/v1/eth/sign", "status": 400, "count": 2}
    assert devnet_base.http(node["odyn_url"] + "/_sim/fault", fault)[0] == 200
    world.net.register(node)
    status = world.await_secret(node)  # Without funds, it cannot set the hash.
    assert len(status.secret_origin_signature) == 65
    intruder = Intruder(world, 2, image_of(2))
    await_refusal(intruder, 1, status.master_secret_hash, "approval")
    intruder.leave()
    assert "secret-origin" in world.problems("--measurement", FIRST) and not world.origin.exists()

    world.net.fund(node)
    world.await_ready(1)
    assert "secret-origin" in world.problems() and not world.origin.exists()
    done = world.run("doctor", "--new-cluster", "--cluster", "kms.cluster", "--measurement", FIRST)
    assert done.returncode == 0 and "It is saved in kms.origin" in done.stdout
    return dict(json.loads(world.origin.read_text()))


def test_doctor_saves_a_signed_claim_and_replaces_no_file(world: World, saved: dict[str, Any]) -> None:
    state, status = world.net.state, call(world, 1, "NodeService/GetStatus")
    text = "NovaKMS:SecretOrigin:v1:%d:%s:app=1:registry=%s:generations=%s:secret=0x%s:signer=0x%s" % (
        state["chain_id"], state["nova_app_registry"].lower(), state["kms_registry"].lower(),
        state["kms_generations"].lower(), status.master_secret_hash.hex(), status.statement_signer.hex())
    text += ":approval=on:threshold=2" + "".join(
        "\n%s Custodian %d" % (key, number) for number, key in world.custodians[1].recipients.items())
    cast("wallet", "verify", "--address", world.node(1)["wallet"], text, saved["signature"])
    forged = cast("wallet", "sign", "--private-key", ADMIN_KEY, text)
    (world.home / "forged.origin").write_text(json.dumps({**saved, "signature": forged}))
    assert "has not signed" in world.bind(4, "--measurement", FIRST, origin="forged.origin").stderr

    before = world.origin.read_bytes()
    assert world.problems("--measurement", FIRST) == {} and world.origin.read_bytes() == before
    other = world.home / "other.origin"
    for content in "notes\n", json.dumps({**saved, "document": "AAAA"}):
        other.write_text(content)
        assert "was kept" in world.problems("--measurement", FIRST, "--save-origin",
                                            other)["origin-unsaved"]
        assert other.read_text() == content
    assert "origin-unsaved" in world.problems("--measurement", FIRST, "--save-origin",
                                              "missing/kms.origin")


def test_pinning_shows_the_custodians_and_needs_known_code(world: World, saved: dict[str, Any]) -> None:
    done = world.bind(0, "--measurement", FIRST)
    assert "signer=" + saved["signer"] in world.app.read_text()
    assert "any 2 of these 3" in done.stdout and "other custodians" not in done.stderr
    for number, key in world.custodians[1].recipients.items():
        assert "%s Custodian %d" % (key, number) in done.stdout
    pin = "app", "pin", "--cluster", "kms.cluster", "--measurement", FIRST
    shown = json.loads(world.run(*pin, "--origin", "kms.origin", "--json").stdout)["origin"]
    assert (shown["measurement"], shown["custodians"]) == (FIRST, saved["custodians"])
    done = world.run(*pin)
    assert done.returncode == 2 and "If it is lost" in done.stderr
    assert world.run(*pin, "--signer", saved["signer"]).returncode == 0

    assert "needs --measurement" in world.bind(2).stderr
    assert "needs --measurement" in world.bind(2, "--origin-measurement", FIRST).stderr
    assert "which you do not accept" in world.bind(4, "--measurement", SECOND).stderr
    assert FIRST in world.bind(4, "--measurement", FIRST, "--origin-measurement", SECOND).stderr
    assert "root" in world.bind(4, "--measurement", FIRST, NOVAKMS_ATTESTATION_ROOT="").stderr
    other = "0x" + "11" * 20
    assert "another master secret" in world.bind(4, "--measurement", FIRST, "--signer",
                                                 "0=" + other).stderr
    world.bind(2, "--measurement", FIRST, "--signer", "0=%s,1=%s" % (saved["signer"], other))


def test_the_file_outlives_its_certificates(world: World, saved: dict[str, Any]) -> None:
    clock = world.home / "clock"
    clock.write_bytes(struct.pack("=q", 30 * 365 * 86400))
    later = {**harness.preload("wallclock.so"), "NOVA_WALLCLOCK": str(clock)}
    world.bind(0, "--measurement", FIRST, "--signer", "0=" + saved["signer"], **later)


def test_edited_and_truncated_files_are_refused(world: World, saved: dict[str, Any]) -> None:
    def bind(code: int, text: str) -> str:
        (world.home / "edited.origin").write_bytes(text.encode())
        return world.bind(code, "--measurement", FIRST, origin="edited.origin").stderr

    first, second, third = saved["custodians"]
    own = {**third, "recipient": world.custodians[2].recipients[1]}
    address = "0x" + "11" * 20
    changes: list[dict[str, Any]] = [
        {"chain_id": 1}, {"kms_app_id": 2}, {"app_registry": address}, {"kms_registry": address},
        {"kms_generations": address}, {"signer": address}, {"secret_hash": "0x" + "11" * 32},
        {"approval": False}, {"threshold": 3}, {"signature": "0x" + "00" * 65},
        {"custodians": [first, second]}, {"custodians": [first, second, own]},
        {"custodians": [first, second, {**third, "name": "X"}]}]
    for change in changes:
        assert "edited or forged" in bind(4, json.dumps({**saved, **change}))
    # A line end in a name could hide a custodian, and leave the signed text as it is.
    assert "custodians" in bind(2,
                                json.dumps({**saved, "custodians": [first, {**second, "name": "a\nb"}]}))
    assert "unknown member" in bind(2, json.dumps({**saved, "administrator": "allow"}))
    assert "newer novakmsctl" in bind(2, json.dumps({**saved, "origin_format": 2}))
    for name in saved:
        assert name in bind(2, json.dumps({key: value for key, value in saved.items() if key != name}))
    text = world.origin.read_text()
    for length in 0, 100, len(text) - 2:
        assert "not complete JSON" in bind(2, text[:length])
    document = base64.b64decode(saved["document"])
    for damaged in document[:-1], document[:-1] + bytes([document[-1] ^ 1]):
        changed = json.dumps({**saved, "document": base64.b64encode(damaged).decode()})
        assert "attestation document is not valid" in bind(4, changed)
    bind(0, "\ufeff" + text.replace("\n", "\r\n"))


def test_the_origin_of_another_cluster_is_refused(world: World, saved: dict[str, Any]) -> None:
    text = (world.home / "kms.cluster").read_text()
    for key, address in world.net.deploy_cluster(1).items():
        text = text.replace(world.net.state[key], address)
    (world.home / "other.cluster").write_text(text)
    done = world.bind(4, "--measurement", FIRST, "--signer", "0=" + saved["signer"],
                      cluster="other.cluster")
    assert "of another cluster" in done.stderr


@pytest.mark.parametrize("key", ["nova_app_registry", "kms_registry"])
def test_a_cluster_file_cannot_disguise_the_registry(world: World, saved: dict[str, Any],
                                                     key: str) -> None:
    """With an alias for one address, and the operator's RPC server, it looks like the platform's."""
    real, alias = world.net.state[key].lower()[2:], "ab" * 20
    entry = key.removeprefix("nova_")

    def ask(text: str) -> str:
        return text.replace(alias, real).replace(selector("deployment()"), "0xdeadbeef")
    with lying_server(world, ask, lambda _, text: text.replace(real, alias)) as url:
        text = re.sub(real, alias, (world.home / "kms.cluster").read_text(), flags=re.I)
        (world.home / "alias.cluster").write_text(text.replace(world.net.state["rpc_url"], url))
        cluster = "--cluster", "alias.cluster", "--measurement", FIRST

        def assert_refused(*words: object) -> None:
            done = world.run("app", *words, *cluster)
            assert done.returncode == 4 and "another contract than the file's " + entry in done.stderr

        world.app.unlink(missing_ok=True)
        for more in (), ("--signer", saved["signer"]), ("--server", world.node(1)["url"]):
            assert_refused("init", "--new", "--app-id", 2, *more)
        assert world.run("app", "init", "--new").returncode == 0
        assert_refused("pin", "--app-id", 2)
        # A numbered signer is the owner's own word, and no node is asked until later.
        assert world.run("app", "pin", "--app-id", 2, "--signer", "0=" + saved["signer"],
                         *cluster).returncode == 0
        assert_refused("pin")
        assert_refused("check")
        done = world.run("doctor", "--new-cluster", "--json", *cluster)
        assert done.returncode == 1
        assert "contract-mismatch" in [item["id"] for item in json.loads(done.stdout)["problems"]]


def test_the_file_holds_after_an_upgrade_a_rotation_and_a_recovery(world: World,
                                                                   saved: dict[str, Any]) -> None:
    net, first = world.net, world.node(1)
    world.bind(0, "--measurement", FIRST)
    node = world.add(2)
    for number in 1, 2:
        assert world.run("approve", SECOND, "--yes", "--cluster", "kms.cluster", "--measurement", FIRST,
                         "--identity", world.custodians[1].key(number)).returncode == 0
    world.await_voters()
    assert world.await_secret(node).secret_origin_signature == b""
    net.remove_node(first)
    net.platform("revokeVersion(uint256,uint256)", 1, 1)

    def rotation(*words: str) -> Any:
        return json.loads(ctl(node, "rotate", "--json", *words).stdout or "{}")
    eventually("the rotation starts", lambda: rotation(
        "--yes", "--identity", str(net.dir / "owner.key")).get("pending"), every_s=0.5)
    # These custodians join after the upgrade.
    world.fetch_shares(node, "--origin", "kms.origin", "--origin-measurement", FIRST)
    entry = eventually("it is ready", lambda: rotation("--status").get("transaction"),
                       every_s=0.5)["entry"]
    net.append_generation(1, entry["hash"], entry["parent_hash"], entry["encrypted_parent"])
    eventually("the node switches", lambda: "1" in world.page(2)["node"]["statement_signers"],
               every_s=0.2)
    world.fetch_shares(node)
    node = world.recover(node, 2)
    signer = eventually("the node has the generation", lambda: world.page(
        node["number"])["node"]["statement_signers"].get("1"), every_s=0.2)

    assert "--origin FILE" in world.run("doctor", "--new-cluster", "--cluster", "kms.cluster",
                                        "--measurement", SECOND).stdout.replace("\n  ", " ")
    check = "--origin", "kms.origin", "--measurement", SECOND
    assert "--origin-measurement" in world.problems(*check)["secret-origin"]
    assert ctl(node, "recovery", "resume", "--yes", "--identity",
               str(net.dir / "owner.key")).returncode == 0
    eventually("the node serves", lambda: not world.problems(*check, "--origin-measurement", FIRST),
               every_s=0.5)
    advice = world.run("app", "check", "--cluster", "kms.cluster", "--measurement", SECOND).stdout
    assert 'app pin --origin "$ORIGIN" --origin-measurement "$FIRST_MEASUREMENT"' in advice
    done = world.run("app", "pin", "--cluster", "kms.cluster", *check, "--origin-measurement", FIRST)
    assert done.returncode == 0 and "signer=" + signer.lower() in world.app.read_text().lower()
    assert world.custodians[1].recipients[1] in done.stdout
    assert "other custodians" in done.stderr and world.custodians[2].recipients[1] in done.stderr

    child, parent = entry["hash"][-64:], saved["secret_hash"][-64:]
    with lying_server(world, str, lambda _, text: text.replace(child + parent, child + "1" * 64)) as url:
        done = world.bind(4, "--measurement", SECOND, "--origin-measurement", FIRST, "--rpc-url", url)
    assert "does not descend" in done.stderr


def test_a_true_origin_does_not_bless_a_secret_that_is_planted_later(tmp_path: pathlib.Path) -> None:
    with World(tmp_path) as world:
        first = world.add(1)
        world.await_ready(1)
        assert world.problems("--measurement", FIRST) == {}
        true_origin = world.origin.read_bytes()
        true_hash = json.loads(true_origin)["secret_hash"]
        state = world.net.state
        own = ("--anchor-dir", "anchors", "--registry", state["nova_app_registry"], "--kms-app-id", 1,
               "--chain-id", state["chain_id"])
        assert world.run("anchor", "add", FIRST, *own).returncode == 0

        def save(code: int, out: str, *words: object, command: str = "custodian sync") -> Done:
            before = {path: path.read_bytes() for path in (tmp_path / out).rglob("*")}
            done: Done = world.run(*command.split(), *own, "--cluster", "kms.cluster",
                                   "--identity", world.custodians[1].key(1), "--out", out,
                                   "--rpc-url", state["rpc_url"], *words)
            after = {path: path.read_bytes() for path in (tmp_path / out).rglob("*")}
            assert done.returncode == code and (after if code == 0 else after == before)
            return done

        said = save(2, "shares").stderr
        for option in "--origin FILE", "--origin-measurement", "--trust-unproved-secret":
            assert option in said
        done = save(0, "shares", "--origin", "kms.origin")
        assert "is the released AppRegistry" in done.stderr
        assert all(key in done.stdout for key in world.custodians[1].recipients.values())
        assert json.loads(save(0, "shares", "--origin", "kms.origin", "--json").stdout)["is_ready"]
        save(0, "shares")

        # A hash that only doctor's server shows is not confirmed: no node serves with it.
        world.net.chain.rpc("anvil_setBalance", first["wallet"], "0x0")
        world.net.chain.transact(state["kms_registry"], "resetMasterSecretHash()")
        eventually("the node stops serving", lambda: not call(world, 1, "NodeService/GetStatus").serving,
                   every_s=0.2)
        with lying_server(world, reply=lambda asked, text: text.replace("0x" + "00" * 32, true_hash)
                          if selector("masterSecretHash()") in asked else text) as url:
            found = world.problems("--measurement", FIRST, "--origin", "kms.origin", "--rpc-url", url)
        assert "may not be confirmed" in found["secret-origin"]

        intruder = plant(world)
        try:
            world.kill(1)
            set_hash(world, intruder.node["wallet"], intruder.hash)
            node = world.add(1)
            status = world.await_secret(node)
        finally:
            intruder.leave()
        world.net.remove_node(first)
        assert (status.master_secret_hash, status.secret_origin_signature) == (intruder.hash, b"")

        def assert_refused() -> None:
            assert "the nodes have another master secret" in world.bind(4, "--measurement", FIRST).stderr
            world.bind(4, "--measurement", FIRST, "--signer", "0x" + status.statement_signer.hex())
            found = world.problems("--measurement", FIRST, "--origin", "kms.origin")
            assert "but KMSRegistry names 0x" + intruder.hash.hex() in found["secret-origin"]
            assert "secret-origin" in world.problems("--measurement", FIRST, "--save-origin",
                                                     "new.origin")
            assert not (tmp_path / "new.origin").exists() and world.origin.read_bytes() == true_origin
        assert_refused()

        world.await_ready(node["number"])
        for command in "custodian sync", "recovery fetch":
            save(2, "empty", command=command)
            assert "than the origin file" in save(4, "empty", "--origin", "kms.origin",
                                                  command=command).stderr
            assert "than your shares" in save(4, "shares", command=command).stderr
            save(4, "empty", "--trust-unproved-secret", true_hash, command=command)
        assert not any(custodian.has_fetched for custodian in call(
            world, node["number"], "RecoveryService/GetRecovery").custodians)
        assert "nothing proves" in save(0, "unproved", "--trust-unproved-secret", intruder.hash.hex(),
                                        command="recovery fetch").stderr

        # After a reset, the genuine node itself sets the planted secret's hash.
        chain, registry = world.net.chain, world.net.state["kms_registry"]
        chain.transact(registry, "resetMasterSecretHash()")
        eventually("the hash returns", lambda: chain.call(
            registry, "masterSecretHash()") == [intruder.hash.hex()], every_s=0.2)
        assert int(chain.rpc("eth_getTransactionCount", node["wallet"], "latest"), 16) == 1
        assert call(world, node["number"], "NodeService/GetStatus").secret_origin_signature == b""
        assert_refused()


def test_a_secret_from_the_operators_own_shares_has_no_origin(tmp_path: pathlib.Path) -> None:
    """The operator's own build generates a secret, and its custodians give that to the genuine code."""
    with World(tmp_path) as world:
        node = world.add(2)
        world.await_ready(1)
        assert world.problems("--measurement", SECOND) == {}
        world.fetch_shares(node, "--origin", "kms.origin")
        status = world.await_secret(world.recover(node, 1))
        assert (status.secret_origin, status.secret_origin_signature) == ("custodians", b"")
        assert "secret-origin" in world.problems("--measurement", FIRST)
        assert SECOND in world.problems("--measurement", FIRST, "--origin",
                                        "kms.origin")["secret-origin"]
        assert "which you do not accept" in world.bind(4, "--measurement", FIRST).stderr
        # An owner who accepts that build too sees whose shares exist.
        done = world.bind(0, "--measurement", FIRST + "," + SECOND)
        assert world.custodians[2].recipients[1] in done.stdout and "other custodians" in done.stderr
