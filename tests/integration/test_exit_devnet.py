# SPDX-License-Identifier: Apache-2.0
"""A devnet with two applications and a rotation is destroyed with its chain. The custodians and one
owner then follow docs/operators/exit.md without a network, and get what the nodes had returned."""
import base64
import json
import os
import shutil
from pathlib import Path
from typing import Any

import pytest

import child_keys
from agent_process import Agent, platform_request
from approvals import Custodians
from aws_port import Port
from finality import finalized_at
from harness import BUILD, Node
from key_files import ETHEREUM, KEY
from kits import NOT_FOUND, OTHER, PERMISSION, USAGE, Kit, address_of, read_kit
from scenario import Cluster, await_state, ctl, members, run
from sdk_drivers import blocks
from devnet_chain import KMS_APP_ID, NOBODY, PROGRAMS, cast
from devnet_enclave import ISOLATE

KEYS = {"treasury": "secp256k1", "solana": "ed25519", "tokens": "p256", "inbox": "age",
        "hooks": "hmac-sha256", "users": "secp256k1 --per-user", "cards": "xaes-256-gcm --per-user",
        "aws/secp256k1": "secp256k1 --per-user", "aws/xaes-256-gcm": "xaes-256-gcm --per-user",
        ".export/users": "ed25519 --per-user"}
PAIRS = "treasury", "solana", "tokens", "inbox", "users --user zoë", ".export/users --user ada"
CONTEXT = {"table": "cards", "row": "7"}
APP, OTHER_APP = 1001, 1002
UNAVAILABLE = 5
IMPORT = f"app key import --file - --address {ETHEREUM} --json .import/"


class Life:
    """Uses a cluster, and keeps its responses for each version of the keys."""

    def __init__(self, cluster: Cluster, custodians: Custodians, home: Path) -> None:
        self.net, self.custodians, self.home = cluster.net, custodians, home
        self.owner = f"--identity {self.net.dir}/owner.key"
        self.app = f"--app {home}/novakms.app --identity {self.net.dir}/sample.key"
        self.env = {"NOVAKMS_RPC_URL": self.net.state["rpc_url"], "NOVAKMS_KMS_APP_ID": str(KMS_APP_ID),
                    "NOVAKMS_REGISTRY": self.net.state["nova_app_registry"],
                    "NOVAKMS_ANCHOR_DIR": str(home)}
        self.measurement = "--measurement " + self.net.measurement(KMS_APP_ID, 1)
        self.seen: dict[int, dict[str, Any]] = {}

    def ctl(self, line: str, **how: Any) -> str:
        return ctl(*line.split(), env=self.env, cwd=self.home, **how).stdout.strip()

    def reach(self, line: str, member: str, value: object) -> Any:
        def attempt() -> Any:
            said = json.loads(self.ctl(line + " --json", code=None))
            return said if said.get(member) == value else None
        return await_state(line, attempt, *members(self.net), every_s=0.5)

    def add_other_app(self) -> None:
        net, wallet = self.net, self.ctl("identity new other.key").split()[0]
        net.state["measurements"][str(OTHER_APP)] = "0x" + 32 * "12"
        instance = {**net.state["sample_app"], "app_id": OTHER_APP, "wallet": wallet}
        net.chain.confirm([*net.create_app(OTHER_APP, NOBODY),
                           net.chain.send(*net.registration(instance, 1))])
        self.reach("whoami --identity other.key", "app_id", OTHER_APP)
        for line in "put card foreign", "put foreign value", "key create foreign --type p256":
            self.ctl(line + " --identity other.key")
        self.ctl(f"secret set token foreign --app-id {OTHER_APP} {self.owner}")

    def fetch_shares(self) -> None:
        for number, name in enumerate(["alice", "bob", "carol"], 1):
            (self.home / name).mkdir(exist_ok=True)
            shutil.copy(self.custodians.key(number), self.home / name / "key.txt")
            self.ctl(f"recovery fetch --identity {name}/key.txt --out {name}/shares")

    def pin(self) -> None:
        self.ctl(f"app pin --cluster {self.net.dir}/kms.cluster --app-id {APP} {self.measurement}")

    def with_final(self, block: str, line: str, code: int = 0) -> str:
        """Returns the command's warnings and errors."""
        with finalized_at(self.net.state["rpc_url"], block) as url:
            return ctl(*f"{line} {self.measurement} --rpc-url {url}".split(), env=self.env,
                       cwd=self.home, stdin=KEY.hex(), code=code).stderr

    def rotate(self) -> None:
        before = self.net.chain.rpc("eth_blockNumber")
        self.reach(f"rotate --yes --generation 1 {self.owner}", "state", "waiting")
        self.fetch_shares()
        transaction = self.reach("rotate --status", "state", "ready")["transaction"]
        self.net.chain.confirm([self.net.chain.rpc("eth_sendTransaction", {
            "from": self.net.chain.sender, "to": transaction["to"], "data": transaction["data"]})])
        self.reach("rotate --status", "state", "idle")
        assert "may have leaked" in self.with_final("latest", IMPORT + "2", PERMISSION)
        for block, reason in (before, "is not final"), ("0xffffffff", "may not be final"):
            assert reason in self.with_final(block, "app pin")
            assert reason in self.with_final(block, IMPORT + "2", UNAVAILABLE)
        assert "final" not in self.with_final("latest", "app pin")
        for name in KEYS:
            self.ctl("app key rotate " + name)
            self.ctl("app key activate " + name)

    def use(self, version: int) -> None:
        seen = self.seen[version] = {}
        self.with_final("latest", IMPORT + str(version))
        with Agent(*self.app.split(), "--rpc-url", self.net.state["rpc_url"], "--aws-kms-port=0",
                   "--platform-port=0") as agent:
            port = Port(agent)
            seen["id"] = port.call("CreateKey", KeySpec="ECC_SECG_P256K1",
                                   KeyUsage="SIGN_VERIFY")["KeyMetadata"]["Arn"]
            seen["spki"] = port.call("GetPublicKey", KeyId=seen["id"])["PublicKey"]
            seen["cipher"] = port.call("CreateKey")["KeyMetadata"]["KeyId"]
            seen["blob"] = port.call("Encrypt", KeyId=seen["cipher"], Plaintext=b"blob",
                                     EncryptionContext=CONTEXT)["CiphertextBlob"]
            seen["wallet"] = platform_request(agent, "GET", "/v1/app-wallet/address", None, {})[1]
        for name in PAIRS:
            seen[name] = json.loads(self.ctl(f"public-key {name} --json {self.app}"))
        seen["mac"] = self.ctl(f"mac hooks {self.app}", stdin="message")
        seen["card"] = self.ctl(f"encrypt cards --user ada --associated-data row {self.app}",
                                stdin="4111")
        seen["derived"] = self.ctl(f"derive disk --context c --length 48 --generation {version - 1} "
                                   + self.app)

    def live(self) -> str:
        """Returns the hash of the last backup."""
        self.add_other_app()
        self.fetch_shares()
        ctl("app", "init", "--new", cwd=self.home)
        for name, kind in KEYS.items():
            self.ctl(f"app key add {name} --type {kind}")
        self.pin()
        self.use(1)
        self.rotate()
        self.use(2)
        for line in (f"put card {self.seen[1]['card']} --format base64", "put gone deleted",
                     "delete gone", "key disable treasury --version 1"):
            self.ctl(f"{line} --identity {self.net.dir}/sample.key")
        for line in "set token s3cret", "set gone deleted", "delete gone":
            self.ctl(f"secret {line} --app-id {APP} {self.owner}")
        return str(json.loads(self.ctl(f"backup kms.backup --json {self.owner}"))["hash"])


class Ended:
    """What is left after the runbook."""

    def __init__(self, home: Path) -> None:
        custodians = Custodians(home)
        with Cluster(1, {"RECOVERY_CUSTODIANS": str(custodians.without_approval),
                         "START_WAIT_SECONDS": "2"}, direct=True, generations=True) as cluster:
            cluster.await_voters()
            life = Life(cluster, custodians, home)
            backup_hash = life.live()
        (home / "password.txt").write_text("pass wörd\n")
        (home / "users.txt").write_text("ada\nzoë\n")
        prepare, *steps = blocks("docs/operators/exit.md", "sh")
        script = f"RECIPIENT=$({prepare})\n" + "".join(steps)
        self.printed = run(*ISOLATE, "bash", "-ec", script, cwd=home, env={
            "PATH": f"{BUILD}/bin:{PROGRAMS}:{os.environ['PATH']}", "HOME": str(home),
            "APP_ID": str(APP), "BACKUP_HASH": backup_hash}).stdout
        self.home, self.seen = home, life.seen
        self.kit = Kit(home / "app.kit", "--app", home / "novakms.app", identity=home / "exit-key.txt")


@pytest.fixture(scope="module")
def ended(tmp_path_factory: pytest.TempPathFactory) -> Ended:
    return Ended(tmp_path_factory.mktemp("exit"))


def test_the_runbook_leads_to_wallets_and_data(ended: Ended) -> None:
    home, seen = ended.home, ended.seen[2]
    signature = ended.printed.split()[-1]
    cast("wallet", "verify", "--address", seen["treasury"]["address"], "recovered", signature)
    assert all(version["treasury"]["address"] in ended.printed for version in ended.seen.values())
    user = json.loads((home / "users.jsonl").read_text().splitlines()[1])
    assert address_of(user["private_key"]) == seen["users --user zoë"]["address"]
    pair = bytes(json.loads((home / "solana.json").read_text()))
    assert "0x" + pair[32:].hex() == seen["solana"]["public_key"]
    assert [(home / name).read_text() for name in ("token.txt", "card.txt")] == ["s3cret", "4111"]
    assert address_of(ended.kit.get("wallet")).lower() == seen["wallet"]["address"].lower()


def test_the_kit_has_nothing_of_the_other_application_and_nothing_deleted(ended: Ended) -> None:
    plain = read_kit(ended.kit.path, ended.kit.identity)[2]
    assert b"s3cret" in plain and not any(word in plain for word in (b"foreign", b"gone", b"deleted"))
    assert {key["name"] for key in ended.kit.json()["keys"]} == {*KEYS, ".import/1", ".import/2"}


@pytest.mark.parametrize("version", [1, 2])
def test_every_type_of_key(ended: Ended, version: int) -> None:
    kit, seen = ended.kit, ended.seen[version]
    for name in PAIRS:
        secret = bytes.fromhex(kit.get(f"key {name} --form hex --version {version}"))
        assert seen[name]["generation"] == version - 1
        assert "0x" + child_keys.public_key(seen[name]["type"], secret).hex() == seen[name]["public_key"]
    assert kit.get(f"key .import/{version}") == KEY.hex()
    letter = run("age", "-a", "-r", seen["inbox"]["address"], stdin="letter").stdout
    assert kit.get("decrypt inbox", stdin=letter) == "letter"
    assert kit.get("decrypt cards --user ada --associated-data row", stdin=seen["card"]) == "4111"
    assert kit.get("mac hooks --version", version, stdin="message") == seen["mac"]
    kit.run("verify-mac hooks", seen["mac"], stdin="message")
    assert kit.get("derive disk --context c --length 48 --generation", version - 1) == seen["derived"]


@pytest.mark.parametrize("version", [1, 2])
def test_aws_key_ids_and_blobs(ended: Ended, version: int) -> None:
    kit, seen = ended.kit, ended.seen[version]
    uuid = seen["id"][-36:]
    for name in f"--aws {seen['id']}", f"--aws {uuid.upper()}", f"aws/secp256k1#%id-{uuid}":
        assert kit.json("address " + name)["public_key"] == seen["spki"][-65:].hex()
    assert seen["spki"][-65:].hex() in kit.get("key --aws --users -", stdin=uuid)
    assert kit.get(f"address --aws alias/treasury:{version}") == seen["treasury"]["address"]
    kit.refuses(NOT_FOUND, "address --aws", uuid[:-1] + "01"[uuid[-1] == "0"])
    kit.refuses(USAGE, "address aws/secp256k1 --user", uuid)
    (ended.home / "blob").write_bytes(seen["blob"])
    context = "--encryption-context", json.dumps(CONTEXT)
    text = base64.b64encode(seen["blob"]).decode()
    assert kit.get("decrypt", *context, "--file", ended.home / "blob") == "blob"
    assert kit.get("decrypt --aws", seen["cipher"], *context, stdin=text) == "blob"
    kit.refuses(USAGE, "decrypt", stdin=text)
    kit.refuses(USAGE, "decrypt cards --user ada", *context, stdin=text)


def test_no_other_command_replaces_a_kit(ended: Ended, node: Node) -> None:
    ctl("put", "key", "value", at=node)
    assert "is a kit" in ctl("get", "key", "--out", ended.kit.path, at=node, code=OTHER).stderr
