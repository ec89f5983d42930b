# SPDX-License-Identifier: Apache-2.0
"""The AWS KMS port's CreateKey, MACs, ReEncrypt, aliases, and the spelling NAME~USER."""
import contextlib
import json
import pathlib
import re
import subprocess
import uuid
from collections.abc import Iterator
from typing import Any

import botocore.config
import botocore.exceptions
import botocore.session
import pytest

import harness
from agent_process import Agent
from aws_port import Port
from harness import Node
from test_agent_app import CARDS, WALLET, app_file, message
from test_agent_aws import ARN, SIGN
from test_owner import run

VECTORS = json.loads((harness.ROOT / "tests/vectors/aws-kms.json").read_text())
NEW_WALLET = {"KeySpec": "ECC_SECG_P256K1", "KeyUsage": "SIGN_VERIFY"}
MAC: dict[str, Any] = {"Message": b"hello", "MacAlgorithm": "HMAC_SHA_256"}


@contextlib.contextmanager
def client(agent: Agent) -> Iterator[Any]:
    """boto3's client. With explicit credentials and settings it contacts only the port."""
    config = botocore.config.Config(proxies={}, defaults_mode="legacy",
                                    retries={"total_max_attempts": 1})
    with contextlib.closing(botocore.session.Session().create_client(
            "kms", "us-east-1", endpoint_url="http://" + Port(agent).address, config=config,
            aws_access_key_id="dummy", aws_secret_access_key="dummy")) as kms:
        yield kms


def raises(name: str) -> Any:
    return pytest.raises(botocore.exceptions.ClientError, match=rf"\({name}Exception\)")


def deploy(node: Node, folder: pathlib.Path, *keys: str) -> Agent:
    return Agent("--app", app_file(folder, *keys), "--dev-dir", node.dir, "--aws-kms-port=0")


def parent(kind: str, versions: str = "1 current=1") -> str:
    return f"aws/{kind} {kind} per-user versions={versions}"


def lose_data(node: Node) -> None:
    node.stop()
    (node.dir / "data.backup").unlink(missing_ok=True)
    node.start()


@pytest.fixture(scope="module")
def agent(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Agent]:
    folder = tmp_path_factory.mktemp("keys")
    node = Node(folder / "kms", env={"MASTER_SECRET_HEX": VECTORS["master_secret"]})
    try:
        with deploy(node, folder, WALLET, CARDS, "hooks hmac-sha256 versions=1-3 current=2 retired=1",
                    "users secp256k1 per-user versions=1 current=1",
                    parent("secp256k1", "1-255 current=1"), parent("p256", "1-2 current=1"),
                    *map(parent, ("ed25519", "hmac-sha256", "xaes-256-gcm"))) as agent:
            yield agent
    finally:
        node.stop()


@pytest.fixture(scope="module")
def kms(agent: Agent) -> Iterator[Any]:
    with client(agent) as kms:
        yield kms


def test_the_vectors_of_created_keys(kms: Any) -> None:
    for case in VECTORS["created_keys"]:
        key_id = case["id"]
        if case["generation"] != 0 or "cluster" in case:  # The id is another key's.
            with raises("NotFound"):
                kms.describe_key(KeyId=key_id)
        elif "public_key" in case:
            assert kms.get_public_key(KeyId=key_id)["PublicKey"].hex().endswith(case["public_key"])
        elif "mac_of_hello" in case:
            assert kms.generate_mac(KeyId=key_id, **MAC)["Mac"].hex() == case["mac_of_hello"]
        else:
            blob = kms.encrypt(KeyId=key_id, Plaintext=b"x")["CiphertextBlob"]
            assert blob[2:2 + blob[1]].decode() == case["name"]
            assert kms.decrypt(CiphertextBlob=blob)["KeyId"] == ARN + "key/" + key_id
            plain = "cards#%id-" + key_id  # An ordinary child, which is not reported as a UUID.
            other = kms.encrypt(KeyId=plain, Plaintext=b"x")["CiphertextBlob"]
            assert kms.decrypt(CiphertextBlob=other)["KeyId"] == ARN + "key/" + plain
            for name, error in ((case["name"].replace("-f0", "-e0"), "NotFound"),
                                (plain, "InvalidCiphertext")):
                renamed = b"N%c%s" % (len(name), name.encode()) + blob[2 + blob[1]:]
                with raises(error):
                    kms.decrypt(CiphertextBlob=renamed)


def test_a_user_has_the_same_key_as_in_the_sdks(agent: Agent, kms: Any) -> None:
    cases = [(case["id"], case["name"]) for case in VECTORS["spellings"]]
    users = json.loads((harness.ROOT / "tests/vectors/user-ids.json").read_text())["cases"]
    users = [(str(case["id"]), case["key"]) for case in users if case["name"] == "users"]
    users += [(user, "users#" + user) for user in ("bob@x.com", "bob~40x.com", "bob=40x.com")]
    page = (harness.ROOT / "docs/developers/aws-kms.md").read_text()
    python, javascript = re.findall('(?m)^    ("alias/wallet~" .*)', page)
    script = f"for (const user of JSON.parse(fs.readFileSync(0))) console.log({javascript})"
    spelled = subprocess.run(["node", "-e", script], input=json.dumps([user for user, _ in users]),
                             text=True, capture_output=True, check=True, timeout=harness.DEADLINE_S)
    for (user, name), key_id in zip(users, spelled.stdout.split(), strict=True):
        assert eval(python, {"re": re, "user": user}) == key_id
        cases.append((key_id.replace("alias/wallet", "users", 1), name))
    with pytest.raises(UnicodeEncodeError):
        eval(python, {"re": re, "user": "a\ud800"})
    lone = subprocess.run(["node", "-e", script], input=json.dumps(["a\ud800"]), text=True,
                          capture_output=True, check=False, timeout=harness.DEADLINE_S)
    assert lone.stdout == "" and "URIError" in lone.stderr
    with raises("NotFound"):
        kms.describe_key(KeyId="aws/secp256k1~alice")
    with raises("NotFound"):  # A URL encoder leaves the ~ as it is.
        kms.get_public_key(KeyId="users~bob~40x.com")
    for key_id, name in cases:
        found = kms.get_public_key(KeyId="alias/" + key_id)
        assert found["PublicKey"][-65:] == agent.call("KeyService/GetPublicKey", name=name).public_key
        assert found["KeyId"] == ARN + "key/" + key_id
    blob = kms.encrypt(KeyId="cards#Ada", Plaintext=b"x")["CiphertextBlob"]
    assert kms.decrypt(CiphertextBlob=blob, KeyId="cards~=41da")["KeyId"] == ARN + "key/cards~=41da"


def test_create_key_stores_nothing(agent: Agent, kms: Any) -> None:
    before, ids = agent.call("GetUsage").used_bytes, set()
    for spec, usage in (("SYMMETRIC_DEFAULT", "ENCRYPT_DECRYPT"), ("HMAC_256", "GENERATE_VERIFY_MAC"),
                        ("ECC_NIST_P256", "SIGN_VERIFY"), ("ECC_NIST_EDWARDS25519", "SIGN_VERIFY"),
                        *[("ECC_SECG_P256K1", "SIGN_VERIFY")] * 6):
        made = kms.create_key(KeySpec=spec, KeyUsage=usage)["KeyMetadata"]
        assert (made["KeySpec"], made["KeyUsage"], made["Enabled"]) == (spec, usage, True)
        assert str(uuid.UUID(made["KeyId"], version=4)) == made["KeyId"]
        assert kms.describe_key(KeyId=made["Arn"])["KeyMetadata"] == made
        ids.add(made["KeyId"])
    assert (len(ids), agent.call("GetUsage").used_bytes) == (10, before)
    mistyped = "e" + VECTORS["created_keys"][0]["id"][1:]
    assert re.match("NotFound.*mistyped", message(Port(agent), "Sign", {**SIGN, "KeyId": mistyped}))


def test_macs(agent: Agent, kms: Any) -> None:
    mac = kms.generate_mac(KeyId="alias/hooks", **MAC)["Mac"]
    versioned = agent.call("KeyService/ComputeMac", name="hooks", version=2, message=b"hello").mac
    assert mac == versioned[5:] and kms.verify_mac(KeyId="hooks:2", Mac=mac, **MAC)["MacValid"]
    for field, wrong in (("KeyId", "hooks:3"), ("KeyId", "hooks~a"), ("Message", b"other"),
                         ("Mac", versioned), ("Mac", bytes(32))):
        with raises("KMSInvalidMac"):
            kms.verify_mac(**{**MAC, "KeyId": "hooks", "Mac": mac, field: wrong})
    for key_id, error in (("hooks:1", "Disabled"), ("hooks:4", "NotFound"), ("cards", "InvalidKeyUsage"),
                          ("aws/hmac-sha256", "Validation")):
        with raises(error):
            kms.verify_mac(KeyId=key_id, Mac=mac, **MAC)


def test_a_mac_outlives_an_activation(make_node: Any, tmp_path: pathlib.Path) -> None:
    node = make_node()
    with deploy(node, tmp_path, "hooks hmac-sha256 versions=1-4 current=3 retired=1",
                "many hmac-sha256 versions=1-9 current=9") as agent, client(agent) as kms:
        def verify(key: str, version: int, suffix: str = "") -> None:
            mac = kms.generate_mac(KeyId=f"{key}:{version}", **MAC)["Mac"]
            assert kms.verify_mac(KeyId=f"alias/{key}{suffix}", Mac=mac, **MAC)["MacValid"]

        for key, version in ("hooks", 2), ("hooks", 3), ("hooks", 4), ("many", 2):
            verify(key, version)
        for wrong in ("hooks", 2, ":3"), ("many", 1, ""):
            with raises("KMSInvalidMac"):
                verify(*wrong)
        mac, current = (kms.generate_mac(KeyId=f"hooks:{n}", **MAC)["Mac"] for n in (2, 3))
        run("--dev-dir", node.dir, "key", "disable", "hooks", "--version", 2)
        with raises("KMSInvalidMac"):
            kms.verify_mac(KeyId="hooks", Mac=mac, **MAC)
        run("--dev-dir", node.dir, "key", "enable", "hooks", "--version", 2, "--app-id", 1001)
        assert kms.verify_mac(KeyId="hooks", Mac=mac, **MAC)["MacValid"]
        run("--dev-dir", node.dir, "key", "disable", "hooks", "--version", 3)
        verify("hooks", 4)
        with raises("Disabled"):
            kms.verify_mac(KeyId="hooks", Mac=current, **MAC)


def test_re_encrypt(kms: Any) -> None:
    context = {"row": "7"}
    blob = kms.encrypt(KeyId="cards", Plaintext=b"x" * 4096, EncryptionContext=context)["CiphertextBlob"]
    created = kms.create_key()["KeyMetadata"]["KeyId"]
    for key_id, new in ("cards", context), ("cards", {}), ("cards~a", context), (created, {"a": "b"}):
        request = {"CiphertextBlob": blob, "SourceEncryptionContext": context,
                   "DestinationKeyId": key_id, "DestinationEncryptionContext": new}
        moved = kms.re_encrypt(**request)
        assert (moved["SourceKeyId"], moved["KeyId"]) == (ARN + "key/cards", ARN + "key/" + key_id)
        opened = kms.decrypt(CiphertextBlob=moved["CiphertextBlob"], KeyId=key_id, EncryptionContext=new)
        assert opened["Plaintext"] == b"x" * 4096 and moved["CiphertextBlob"] != blob
        other_generation = blob[:11] + b"\1" + blob[12:]
        for wrong in blob[:-1], other_generation, b"N\7cards@0" + blob[7:]:
            with raises("InvalidCiphertext"):
                kms.re_encrypt(**{**request, "CiphertextBlob": wrong})
    for key_id, error in (("wallet", "InvalidKeyUsage"), ("other", "NotFound"),
                          ("cards:1", "Validation"), ("aws/xaes-256-gcm", "Validation")):
        with raises(error):
            kms.re_encrypt(**{**request, "DestinationKeyId": key_id})


def test_aliases_and_random_bytes(kms: Any) -> None:
    pages = list(kms.get_paginator("list_aliases").paginate(PaginationConfig={"PageSize": 4}))
    names = [key["KeyId"] for key in kms.list_keys()["Keys"]]
    assert [len(page["Aliases"]) for page in pages] == [4, 4, 1]
    assert [alias["AliasName"] for p in pages for alias in p["Aliases"]] == ["alias/" + n for n in names]
    assert kms.list_aliases(KeyId=ARN + "key/cards")["Aliases"] == [
        {"AliasName": "alias/cards", "AliasArn": ARN + "alias/cards", "TargetKeyId": "cards"}]
    assert kms.list_aliases(KeyId=VECTORS["created_keys"][0]["id"])["Aliases"] == []
    with raises("NotFound"):
        kms.list_aliases(KeyId="other")
    first, second = (kms.generate_random(NumberOfBytes=1024)["Plaintext"] for _ in range(2))
    assert len(first) == 1024 and first[-16:] != second[-16:]


def test_ids_outlive_a_rotation_and_a_loss(make_node: Any, tmp_path: pathlib.Path) -> None:
    node, wallets = make_node(), {}

    def release(versions: str) -> Agent:
        return deploy(node, tmp_path, parent("secp256k1", versions), parent("xaes-256-gcm", versions))

    def public_key(port: Port, key_id: str) -> bytes:
        return bytes(port.call("GetPublicKey", KeyId=key_id)["PublicKey"])

    with release("1 current=1") as agent:
        port = Port(agent)
        old = port.call("CreateKey", **NEW_WALLET)["KeyMetadata"]["KeyId"]
        cipher = port.call("CreateKey")["KeyMetadata"]["KeyId"]
        wallets[old] = public_key(port, old)
        blob = port.call("Encrypt", KeyId=cipher, Plaintext=b"x")["CiphertextBlob"]
        assert "app key add aws/p256 --type p256 --per-user" in message(
            port, "CreateKey", {**NEW_WALLET, "KeySpec": "ECC_NIST_P256"})
    with release("1-2 current=2") as agent:
        port = Port(agent)
        new = port.call("CreateKey", **NEW_WALLET)["KeyMetadata"]["KeyId"]
        assert (old[28:30], new[28:30]) == ("01", "02") and public_key(port, old) == wallets[old]
        through_socket = agent.call("KeyService/GetPublicKey", name="aws/secp256k1#%id-" + old)
        assert through_socket.public_key == wallets[old][-65:]
        wallets[new] = public_key(port, new)
        moved = port.call("ReEncrypt", CiphertextBlob=blob, DestinationKeyId=cipher)["CiphertextBlob"]
    lose_data(node)
    backward = {"CiphertextBlob": moved, "DestinationKeyId": cipher}
    with release("1-2 current=1") as agent:
        for context in {}, {"a": "b"}:
            request = {**backward, "DestinationEncryptionContext": context}
            assert Port(agent).error("ReEncrypt", request) == "KMSInvalidState"
        assert {key_id: public_key(Port(agent), key_id) for key_id in wallets} == wallets
    with release("1 current=1") as agent:
        assert Port(agent).error("Sign", {**SIGN, "KeyId": new}) == "NotFound"
    with release("1-2 current=2 retired=1") as agent:
        port = Port(agent)
        assert port.error("Sign", {**SIGN, "KeyId": old}) == "Disabled"
        assert port.error("ReEncrypt", {**backward, "CiphertextBlob": blob}) == "Disabled"
        assert port.call("Decrypt", CiphertextBlob=moved, KeyId=cipher)["Plaintext"] == b"x"
        run("--dev-dir", node.dir, "key", "disable", "aws/secp256k1", "--version", 2)
        assert port.error("CreateKey", NEW_WALLET) == "Disabled"


def test_without_a_file(make_node: Any) -> None:
    node, name = make_node(), VECTORS["created_keys"][0]["id"]
    with Agent("--dev-dir", node.dir, "--aws-kms-port=0", "--key=hooks=hmac-sha256",
               "--key=cards=xaes-256-gcm", f"--key={name}=p256") as agent:
        port = Port(agent)
        assert "novakmsctl app init" in message(port, "CreateKey", NEW_WALLET)
        assert port.call("GetPublicKey", KeyId=name)["KeySpec"] == "ECC_NIST_P256"
        mac = port.call("GenerateMac", KeyId="hooks", **MAC)["Mac"]
        blob = port.call("Encrypt", KeyId="cards", Plaintext=b"x")["CiphertextBlob"]
        for key in "hooks", "cards":
            agent.call("KeyService/RotateKey", name=key)
        port.call("VerifyMac", KeyId="hooks", Mac=mac, **MAC)
        assert port.call("GenerateMac", KeyId="hooks:2", **MAC)["Mac"] != mac
        moved = port.call("ReEncrypt", CiphertextBlob=blob, DestinationKeyId="cards")["CiphertextBlob"]
        assert agent.call("KeyService/Decrypt", name="cards", ciphertext=moved[7:]).version == 2
