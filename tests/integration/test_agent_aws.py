# SPDX-License-Identifier: Apache-2.0
"""The agent's AWS KMS port, --key and --app-id."""
import base64
import contextlib
import hashlib
import json
import os
import subprocess
import sys
from collections.abc import Iterator
from typing import Any

import pytest
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, utils

import aws_port
import harness
from agent_process import Agent, fails
from aws_port import KEYS, OPTIONS, Port
from harness import DEADLINE_S, Node, Wallet, eventually
from scenario import ctl
from test_agent import Tap
from test_privileges import OWN_NETWORK, need

ARN = "arn:aws:kms:us-east-1:000000001001:"
ENCRYPT: dict[str, Any] = {"KeyId": "cards", "Plaintext": b"x"}
SIGN: dict[str, Any] = {"KeyId": "wallet", "Message": b"m", "SigningAlgorithm": "ECDSA_SHA_256"}
SECP256K1_ORDER = 2 ** 256 - 0x14551231950b75fc4402da1732fc9bebf


@pytest.fixture(scope="module")
def agent(node: Node) -> Iterator[Agent]:
    with Agent("--dev-dir", node.dir, *OPTIONS, "--key", "inbox=age,public", "--app-id", 1001) as agent:
        yield agent
        assert "repeated" not in agent.log.read_text()


@pytest.fixture(scope="module")
def port(agent: Agent) -> Port:
    return Port(agent)


def test_boto3_and_cast_follow_the_manual() -> None:
    need(OWN_NETWORK)
    subprocess.run([sys.executable, harness.ROOT / "tools/stress/aws-kms-clients", "--quick"],
                   check=True, timeout=5 * DEADLINE_S)


def test_the_vectors(make_node: Any) -> None:
    vectors = json.loads((harness.ROOT / "tests/vectors/aws-kms.json").read_text())
    with Agent("--dev-dir", make_node(MASTER_SECRET_HEX=vectors["master_secret"]).dir,
               "--key", "db/users.v1=xaes-256-gcm", *OPTIONS) as agent:
        port = Port(agent)
        for case in vectors["blobs"]:
            blob, plain = bytes.fromhex(case["blob"]), bytes.fromhex(case["plaintext"])
            name, context = case["name"], case["context"]
            opened = port.call("Decrypt", CiphertextBlob=blob, EncryptionContext=context)
            assert (opened["Plaintext"], opened["KeyId"]) == (plain, ARN + "key/" + name)
            made = port.call("Encrypt", KeyId=name, Plaintext=plain,
                             EncryptionContext=dict(reversed(context.items())) or None)["CiphertextBlob"]
            at = 2 + len(name)
            assert made[:at] == blob[:at]
            assert plain == agent.call("KeyService/Decrypt", name=name, ciphertext=made[at:],
                                       associated_data=bytes.fromhex(case["associated_data"])).plaintext


def test_key_ids(port: Port) -> None:
    for name in "wallet", "wallet:1", "wallet#a@b.test", "wallet:1#" + '"' * 248:
        for prefix in "", "alias/", ARN + "alias/", ARN + "key/":
            assert port.call("GetPublicKey", KeyId=prefix + name)["KeyId"] == ARN + "key/" + name
        metadata = port.call("DescribeKey", KeyId=name)["KeyMetadata"]
        assert (metadata["KeyId"], metadata["Arn"]) == (name, ARN + "key/" + name)
        assert (metadata["KeySpec"], metadata["KeyState"]) == ("ECC_SECG_P256K1", "Enabled")
    scope = "AWS4-HMAC-SHA256 Credential=dummy/20260101/eu-west-3/kms/aws4_request, Signature=0"
    for key_id, region in ("cards", "eu-west-3"), (ARN + "key/cards", "us-east-1"):
        response = port.post("Encrypt", {**ENCRYPT, "KeyId": key_id}, Authorization=scope)[1]
        assert response["KeyId"].split(":")[3] == region
    for wrong in ("wallet@0", "wallet@0#a", "wallet:0", "wallet:", "wallet:01", "wallet:2", "wallet\0",
                  "wallet#", "wallet#" + "c" * 249, "alias/", ARN + "wallet",
                  ARN.replace("1001", "1002") + "key/wallet"):
        for operation in "GetPublicKey", "DescribeKey":
            assert port.error(operation, {"KeyId": wrong}) == "NotFound", wrong


def test_other_partitions_and_content_types(port: Port) -> None:
    for partition in "aws-cn", "aws-us-gov":
        arn = ARN.replace("aws", partition) + "key/cards"
        assert port.call("Encrypt", **{**ENCRYPT, "KeyId": arn})["KeyId"] == arn
    assert port.error("DescribeKey", {"KeyId": ARN.replace("aws", "awsx") + "key/cards"}) == "NotFound"
    charset = {"Content-Type": aws_port.CONTENT_TYPE + " ; charset=utf-8"}
    assert port.post("ListKeys", {}, **charset)[0] == 200


def test_a_refusal_names_its_cause(port: Port) -> None:
    blob = port.call("Encrypt", **ENCRYPT)["CiphertextBlob"]
    for wrong, cause in ((base64.b64encode(blob) + b"\n", "base64"), (blob.hex().encode(), "hex"),
                         (blob[7:], "format differs"), (base64.b64encode(blob[7:]), "format differs"),
                         (b"abcd", "damaged")):
        assert cause in port.post("Decrypt", {"CiphertextBlob": wrong})[1]["message"]
    with port.connect() as conn:
        conn.request("POST", "/", headers={"Content-Length": "3000000", "Expect": "100-continue"})
        assert "too large" in json.load(conn.getresponse())["message"]


def test_a_user_id_cannot_name_another_users_key(port: Port) -> None:
    assert len({port.call("Sign", **{**SIGN, "KeyId": name})["Signature"]
                for name in ("wallet#alice", "wallet:1#alice")}) == 1
    for prefix in "", "alias/", ARN + "alias/", ARN + "key/":
        for name in "wallet#alice:1", "wallet:1#alice:1", "wallet#:1", "wallet:1#", "wallet:#alice":
            assert port.error("Sign", {**SIGN, "KeyId": prefix + name}) == "NotFound", name


def test_only_listed_keys_are_served(agent: Agent, port: Port) -> None:
    agent.call("KeyService/CreateKey", name="cards2", type="KEY_TYPE_XAES_256_GCM")
    blob = b"N\6cards2" + agent.call("KeyService/Encrypt", name="cards2", plaintext=b"x").ciphertext
    assert port.error("Decrypt", {"CiphertextBlob": blob}) == "NotFound"
    for name in "cards2", "cards2#alice":
        assert port.error("Encrypt", {**ENCRYPT, "KeyId": name}) == "NotFound"
    first = port.call("ListKeys", Limit=3)
    rest = port.call("ListKeys", Marker=first["NextMarker"])
    assert (len(first["Keys"]), first["Truncated"], rest["Truncated"]) == (3, True, False)
    assert first["Keys"] + rest["Keys"] == [{"KeyId": n, "KeyArn": ARN + "key/" + n} for n in KEYS]


@pytest.mark.parametrize("name", ["wallet", "tokens", "solana", "wallet#alice", "solana#alice"])
def test_signatures(agent: Agent, port: Port, name: str) -> None:
    public = port.call("GetPublicKey", KeyId=name)
    pem = agent.call("KeyService/GetPublicKey", name=name, version=1).pem
    assert public["PublicKey"] == base64.b64decode(pem.split("-----")[2])
    key: Any = serialization.load_der_public_key(public["PublicKey"])
    message = os.urandom(4096)
    requests = [{"KeyId": name, "Message": message, "SigningAlgorithm": public["SigningAlgorithms"][0]}]
    ecdsa = [] if name.startswith("solana") else [ec.ECDSA(hashes.SHA256())]
    if ecdsa:
        digest = hashlib.sha256(message).digest()
        requests += [{**requests[0], "Message": digest, "MessageType": "DIGEST"}]
    for request in requests:
        signature = port.call("Sign", **request)["Signature"]
        key.verify(signature, message, *ecdsa)
        request["Signature"] = signature
        assert port.call("Verify", **request)["SignatureValid"] is True
        for field, bad in ("Message", bytes(32)), ("Signature", signature + b"\0"), ("Signature", b"0"):
            assert port.error("Verify", {**request, field: bad}) == "KMSInvalidSignature"


def test_verify_accepts_a_high_s(port: Port) -> None:
    r, s = utils.decode_dss_signature(port.call("Sign", **SIGN)["Signature"])
    port.call("Verify", Signature=utils.encode_dss_signature(r, SECP256K1_ORDER - s), **SIGN)


@pytest.mark.parametrize("size, length", [({"KeySpec": "AES_128"}, 16), ({"KeySpec": "AES_256"}, 32),
                                          ({"NumberOfBytes": 1024}, 1024)])
def test_data_keys(port: Port, size: dict[str, object], length: int) -> None:
    common = {"KeyId": "cards", "EncryptionContext": {"a": "b"}, "GrantTokens": [], "DryRun": False}
    for suffix in "", "WithoutPlaintext":
        made = port.call("GenerateDataKey" + suffix, **size, **common)
        plain = port.call("Decrypt", CiphertextBlob=made["CiphertextBlob"], **common)["Plaintext"]
        assert len(plain) == length and made.get("Plaintext") == (None if suffix else plain)


def test_a_blob_is_bound_to_its_key_and_context(port: Port) -> None:
    request: dict[str, Any] = {"EncryptionContext": {"ab": "c"}}
    blob = port.call("Encrypt", KeyId="cards#a", Plaintext=bytes(4096), **request)["CiphertextBlob"]
    for wrong in (blob[:1], blob[:5], blob[:20], blob[:-1], b"M" + blob[1:], b"N\7cards#b" + blob[9:],
                  b"N\5cards" + blob[9:], b"N\11cards@0#a" + blob[9:]):
        assert port.error("Decrypt", {**request, "CiphertextBlob": wrong}) == "InvalidCiphertext"
    request["CiphertextBlob"] = blob
    for context in None, {"a": "bc"}, {"ab": "c", "": ""}:
        assert port.error("Decrypt", {**request, "EncryptionContext": context}) == "InvalidCiphertext"
    for name in "cards", "cards#b":
        assert port.error("Decrypt", {**request, "KeyId": name}) == "IncorrectKey"
    assert port.call("Decrypt", **request)["Plaintext"] == bytes(4096)


@pytest.mark.parametrize("error, operation, body", [
    ("UnsupportedOperation", "CreateKey", {}),
    ("UnsupportedOperation", "CreateAlias", {}),
    ("UnsupportedOperation", "Sign", {**SIGN, "DryRun": True}),
    ("UnsupportedOperation", "Sign", {**SIGN, "EncryptionContext": {}}),
    ("UnsupportedOperation", "GenerateDataKey",
     {"KeyId": "cards", "KeySpec": "AES_256", "Recipient": {}}),
    ("Serialization", "ListKeys", b""),
    ("Serialization", "DescribeKey", b'{"KeyId": "cards", "K\\u0065yId": "wallet"}'),
    ("InvalidMarker", "ListKeys", {"Marker": "x"}),
    ("InvalidKeyUsage", "Encrypt", {**ENCRYPT, "KeyId": "wallet"}),
    ("InvalidKeyUsage", "Encrypt", {**ENCRYPT, "EncryptionAlgorithm": "RSAES_OAEP_SHA_256"}),
    ("InvalidKeyUsage", "Decrypt", {"CiphertextBlob": b"N\5inboxage-encryption.org/v1"}),
    ("InvalidKeyUsage", "GetPublicKey", {"KeyId": "cards"}),
    ("InvalidKeyUsage", "Sign", {**SIGN, "SigningAlgorithm": "ECDSA_SHA_384"}),
    ("Validation", "Sign", {**SIGN, "SigningAlgorithm": ""}),
    ("Validation", "Sign", {**SIGN, "MessageType": "DIGEST"}),
    ("Validation", "Sign", {**SIGN, "MessageType": "EXTERNAL_MU"}),
    ("Validation", "Sign", {"KeyId": "solana", "SigningAlgorithm": "ED25519_SHA_512",
                            "Message": bytes(32), "MessageType": "DIGEST"}),
    ("Validation", "Encrypt", {**ENCRYPT, "KeyId": "cards:1"}),
    ("Validation", "Encrypt", {**ENCRYPT, "Plaintext": bytes(4097)}),
    ("Validation", "Encrypt", {**ENCRYPT, "Plaintext": "not base64"}),
    ("Validation", "Encrypt", {**ENCRYPT, "EncryptionContext": "{"}),
    ("Validation", "Encrypt", {**ENCRYPT, "EncryptionContext": ["a"]}),
    ("Validation", "Encrypt", {**ENCRYPT, "EncryptionContext": {"a": 1}}),
    ("Validation", "Encrypt", {**ENCRYPT, "EncryptionContext": {"a": "b" * 65528}}),
    ("Validation", "Encrypt",
     b'{"KeyId": "cards", "Plaintext": "eA==", "EncryptionContext": {"a": "1", "\\u0061": "2"}}'),
    ("Validation", "GenerateDataKey", {"KeyId": "cards"}),
    ("Validation", "GenerateDataKey", {"KeyId": "cards", "NumberOfBytes": 0}),
    ("Validation", "GenerateDataKey", {"KeyId": "cards", "NumberOfBytes": 32, "KeySpec": "AES_256"}),
])
def test_refused_requests(port: Port, error: str, operation: str, body: object) -> None:
    assert port.error(operation, body) == error


def test_web_pages_and_proxies_are_refused(port: Port) -> None:
    for name in ("Origin", "Host", "Forwarded", "Via", "X-Forwarded-For", "x-forwarded-host",
                 "X-Forwarded-Proto", "X-Real-IP"):
        assert port.error("Sign", SIGN, **{name: "example.test"}) == "AccessDenied"
    for header in {"Content-Type": "application/json"}, {"X-Amz-Target": ""}:
        assert port.error("Sign", SIGN, **header) == "UnknownOperation"


def test_512_connections_are_served(agent: Agent, port: Port) -> None:
    agent.kill()  # The next agent has no connections, and serves at once.
    with contextlib.ExitStack() as stack:
        *conns, surplus = (stack.enter_context(port.connect()) for _ in range(513))
        for conn in *conns, surplus:
            aws_port.send(conn, "Encrypt", ENCRYPT)
        assert surplus.getresponse().status == 503
        assert len({aws_port.receive(conn)[1]["CiphertextBlob"] for conn in conns}) == 512
        for conn in conns[:20]:  # These clients leave before their responses.
            aws_port.send(conn, "Sign", SIGN)
            conn.close()


def test_rotations_change_nothing_until_a_version_is_disabled(make_node: Any) -> None:
    node, belongings = make_node(), aws_port.Belongings()
    with Agent("--dev-dir", node.dir, *OPTIONS) as agent:
        port = Port(agent)
        belongings.check(port)
        ctl("--dev-dir", node.dir, "rotate", "--yes")
        for name in "wallet", "cards":
            assert agent.call("KeyService/RotateKey", name=name).key.generation == 1
        belongings.check(port)
        for name in "wallet", "cards":
            agent.call("KeyService/DisableKey", name=name, version=1)
    with Agent("--dev-dir", node.dir, *OPTIONS) as agent:
        port = Port(agent)
        for name in "wallet", "wallet#alice":
            assert port.error("Sign", {**SIGN, "KeyId": name}) == "Disabled"
            assert port.error("GetPublicKey", {"KeyId": name}) == "Disabled"
            assert port.call("DescribeKey", KeyId=name)["KeyMetadata"]["KeyState"] == "Disabled"
            port.call("Sign", **{**SIGN, "KeyId": name.replace("wallet", "wallet:2")})
        assert port.error("Decrypt", {"CiphertextBlob": belongings.blobs[0]}) == "Disabled"
        port.call("Decrypt", CiphertextBlob=belongings.blobs[-1])
        assert port.call("DescribeKey", KeyId="cards")["KeyMetadata"]["Enabled"]
    # The refused calls have scheduled a check, which could verify version 1 before the next Sign.
    with Agent("--dev-dir", node.dir, *OPTIONS) as agent:
        port = Port(agent)
        for name in "wallet", "cards":
            ctl("--dev-dir", node.dir, "key", "enable", name, "--version", 1, "--app-id", 1001)
        assert port.error("Sign", SIGN) == "KMSInternal"
        eventually("version 1 is verified", lambda: port.post("Sign", SIGN)[0] == 200)
        belongings.check(port)


def test_a_key_id_selects_its_version(make_node: Any) -> None:
    with Agent("--dev-dir", make_node().dir, *OPTIONS) as agent:
        port = Port(agent)
        for _ in range(2):
            agent.call("KeyService/RotateKey", name="wallet")
        for child in "", "#alice":
            expected = agent.call("KeyService/GetPublicKey", name="wallet" + child, version=2).public_key
            public = port.call("GetPublicKey", KeyId="wallet:2" + child)["PublicKey"]
            assert public[-65:] == expected
            signature = port.call("Sign", **{**SIGN, "KeyId": "wallet:2" + child})["Signature"]
            key: Any = serialization.load_der_public_key(public)
            key.verify(signature, SIGN["Message"], ec.ECDSA(hashes.SHA256()))


def test_the_rate_limit_throttles(make_node: Any) -> None:
    with Agent("--dev-dir", make_node(RATE_LIMIT_PER_MINUTE=10).dir, "--timeout=3s", *OPTIONS) as agent:
        port = Port(agent)
        eventually("a limit", lambda: port.post("Sign", SIGN)[1].get("__type") == "ThrottlingException")


@pytest.mark.optimized
def test_plaintexts_are_wiped(node: Node) -> None:
    if harness.sanitized():
        pytest.skip("a sanitizer keeps copies")
    with Agent("--dev-dir", node.dir, *OPTIONS, **harness.preload("dumpable.so")) as agent:
        port, plain = Port(agent), os.urandom(48)
        made = port.call("GenerateDataKey", KeyId="cards", NumberOfBytes=48)
        blob = port.call("Encrypt", KeyId="cards", Plaintext=plain * 50)["CiphertextBlob"]
        port.call("Decrypt", CiphertextBlob=blob)
        port.call("ReEncrypt", CiphertextBlob=blob, DestinationKeyId="cards~a")
        random = port.call("GenerateRandom", NumberOfBytes=48)["Plaintext"]
        assert harness.memory_has(agent.pid(), b"cards=xaes")
        eventually("all is wiped", lambda: not any(
            harness.memory_has(agent.pid(), form) for secret in (plain, made["Plaintext"], random)
            for form in (secret, base64.b64encode(secret))))


# --- starting the application ------------------------------------------------------------------------

def start(node: Node, *words: str, **env: str) -> "subprocess.CompletedProcess[str]":
    return subprocess.run([harness.program("novakms-agent"), "--dev-dir", node.dir, *words, "--", "env"],
                          env=harness.plain_environment(env), capture_output=True, text=True,
                          timeout=DEADLINE_S, check=False)


def test_the_application_gets_the_endpoint_and_no_credentials(node: Node) -> None:
    done = start(node, *OPTIONS, AWS_ENDPOINT_URL_KMS="inherited", NO_PROXY="example.test")
    lines = done.stdout.splitlines()
    endpoint, = (line for line in lines if line.startswith("AWS"))
    assert endpoint.replace("AWS_ENDPOINT_URL_KMS=http://", "aws-kms=") in done.stderr
    assert {"no_proxy=example.test,127.0.0.1", "NO_PROXY=example.test,127.0.0.1"} <= set(lines)


@pytest.mark.parametrize("hosts,added", [("localhost 127.0.0.1", True), ("a\n127.0.0.1", True),
                                         ("127.0.0.10", True), ("a,127.0.0.1,b", False)])
def test_only_commas_exempt_the_port_from_a_proxy(node: Node, hosts: str, added: bool) -> None:
    assert f"no_proxy={hosts}{',127.0.0.1' * added}\n" in start(node, *OPTIONS, no_proxy=hosts).stdout


def test_an_ignored_endpoint_gets_a_warning(node: Node, tmp_path: Any) -> None:
    name, config = "AWS_IGNORE_CONFIGURED_ENDPOINT_URLS", tmp_path / "config"
    config.write_text("[default]\nignore_configured_endpoint_urls = true\n")
    for env, warns in (({name: "True"}, True), ({"AWS_CONFIG_FILE": str(config)}, True),
                       ({name: "false", "AWS_CONFIG_FILE": str(config)}, False)):
        assert (name in start(node, *OPTIONS, **env).stderr) == warns


def test_a_healthy_start_with_secrets_warns_of_nothing(node: Node) -> None:
    ctl("--dev-dir", node.dir, "secret", "set", "TOKEN", "value")
    done = start(node, "--app-id", "1001", "--secrets-env", "TOKEN")
    assert "TOKEN=value" in done.stdout and "waiting for" not in done.stderr


@pytest.mark.parametrize("words", [
    "--key=a", "--key=a=rsa", "--key=a#b=p256", "--key=a=p256 --key=a=p256",
    "--key=a=xaes-256-gcm,public", "--app-id=0", "--aws-kms-port=0 --key=a=p256 --secrets-env=no_proxy",
    "--key=a=p256,public-key=0x04", "--key=a=p256,generation=129", "--key=a=p256,version=1",
    "--aws-kms-port=0", "--aws-kms-port=0 --key=alias/a=p256",
    pytest.param(" ".join(f"--key={n}=p256" for n in range(65)), id="65 keys")])
def test_wrong_options(node: Node, words: str) -> None:
    assert start(node, *words.split()).returncode == 2


@pytest.mark.usefixtures("port")
def test_the_application_starts_only_with_its_keys(node: Node, agent: Agent) -> None:
    public_key = agent.call("KeyService/GetPublicKey", name="wallet").public_key.hex()
    assert agent.call("KeyService/DescribeKey", name="inbox").key.is_public
    assert start(node, f"--key=wallet=secp256k1,generation=0,public-key=0x{public_key}").returncode == 0
    for key, reason in (("wallet=p256", "has the type secp256k1"),
                        ("wallet=secp256k1,generation=1", "has generation 0"),
                        (f"other=secp256k1,public-key={public_key}", "has another public key")):
        with Agent("--dev-dir", node.dir, "--key", key, "--aws-kms-port=0", "--", "env") as waiting:
            waiting.logged("waiting for --key .*" + reason)
            status, response = Port(waiting, waits=False).post("Sign", SIGN)
            assert status == 500 and reason in response["message"]
            waiting.process.terminate()
            assert (waiting.process.wait(DEADLINE_S), waiting.process.stdout.read()) == (143, "")
    for option in "--key=wallet=p256", "--app-id=1002":
        done = start(node, option, "--wait=200ms")
        assert (done.returncode, done.stdout) == (125, "")


def test_another_app_gets_no_call(node: Node, agent: Agent) -> None:
    with Agent("--dev-dir", node.dir, "--app-id=1002", "--key=never=p256", "--aws-kms-port=0") as other:
        reason = other.logged("registered under app 1001, but --app-id is 1002")
        with fails("UNAVAILABLE", reason):
            other.call("Derive", path=b"p")
        assert Port(other, waits=False).error("ListKeys", {}) == "KMSInternal"
        assert not other.is_serving()
    eventually("the right app is served", agent.is_serving)
    with fails("NOT_FOUND"):
        agent.call("KeyService/DescribeKey", name="never")


# --- changes under a running agent -------------------------------------------------------------------

@contextlib.contextmanager
def tapped(node: Node, *words: str) -> Iterator[tuple[Tap, Agent]]:
    with Tap(node, holds=False) as tap:
        with Agent("--dev-dir", node.dir, "--server", tap.address, *words) as agent:
            yield tap, agent


@contextlib.contextmanager
def losing_data(tap: Tap) -> Iterator[None]:
    """Restarts the node, which the agent reaches only after the block."""
    node, tap.node = tap.node, None
    node.stop()
    (node.dir / "data.backup").unlink(missing_ok=True)
    node.start()
    yield
    tap.node = node


def becomes_invalid(port: Port, operation: str, body: object) -> None:
    eventually(f"{operation} of {body} is refused",
               lambda: port.post(operation, body)[1].get("__type") == "KMSInvalidStateException")


def test_lost_keys_are_created_again_as_they_were(make_node: Any) -> None:
    node, belongings = make_node(), aws_port.Belongings()
    key = "--dev-dir", node.dir, "key"
    ctl(*key, "create", "leaked", "--type", "p256")
    ctl(*key, "disable", "leaked", "--version", 1)
    with tapped(node, "--key=leaked=p256", *OPTIONS) as (tap, agent):
        port = Port(agent)
        belongings.check(port)
        with losing_data(tap):
            ctl("--dev-dir", node.dir, "rotate", "--yes")
        eventually("the node responds", lambda: port.post("DescribeKey", {"KeyId": "leaked"})[0] == 400)
        agent.logged("--key leaked: the key is lost")

        def signs() -> bool:
            status = port.post("Sign", {**SIGN, "KeyId": "wallet#alice"})[0]
            assert status != 400, "clients would not retry"
            return bool(status == 200)
        eventually("the wallet is back", signs)
        eventually("the socket's key is back",
                   lambda: not agent.begin("KeyService/Encrypt", name="cards").exception())
        belongings.check(port)
        assert port.error("DescribeKey", {"KeyId": "leaked"}) == "NotFound"


@pytest.mark.parametrize("attribute", ["", ",generation=0"])
def test_another_key_under_the_name_changes_no_address(make_node: Any, attribute: str) -> None:
    node, child = make_node(), {**SIGN, "KeyId": "wallet#alice"}
    options = "--aws-kms-port=0", "--key=wallet=secp256k1" + attribute, "--key=tokens=p256"
    with tapped(node, *options) as (tap, agent):
        port = Port(agent)
        signed, public = port.call("Sign", **child), port.call("GetPublicKey", KeyId="wallet#alice")
        with losing_data(tap):
            ctl("--dev-dir", node.dir, "rotate", "--yes")
            for name in "wallet", "tokens":
                ctl("--dev-dir", node.dir, "key", "create", name, "--type", "secp256k1")
            agent.kill()  # The next agent process must remember the keys.
        agent.logged("--key wallet: .*has generation 1")
        assert port.call("Sign", **child) == signed
        assert port.call("GetPublicKey", KeyId="wallet#alice") == public
        port.call("Verify", Signature=signed["Signature"], **child)
        for name in "wallet", "wallet:1", "tokens", "tokens#alice":
            assert port.error("Sign", {**SIGN, "KeyId": name}) == "KMSInvalidState"
            assert port.error("GetPublicKey", {"KeyId": name}) == "KMSInvalidState"


def test_a_key_that_was_disabled_since_startup_is_not_created_again(make_node: Any) -> None:
    node = make_node()
    with tapped(node, *OPTIONS) as (tap, agent):
        port = Port(agent)
        ctl("--dev-dir", node.dir, "key", "disable", "wallet", "--version", 1)
        assert port.error("Sign", SIGN) == "Disabled"
        agent.logged("version 1 of wallet is disabled")
        with losing_data(tap):
            pass
        eventually("the node responds", lambda: port.post("Sign", SIGN)[0] != 500)
        agent.logged("--key wallet: the key is lost")
        assert port.error("Sign", SIGN) == "NotFound"


def test_children_of_another_master_secret_are_refused(make_node: Any) -> None:
    node = make_node()
    with tapped(node, *OPTIONS) as (tap, agent):
        port = Port(agent)
        node.env["MASTER_SECRET_HEX"] = "5a" * 32
        with losing_data(tap):
            ctl("--dev-dir", node.dir, "key", "create", "wallet", "--type", "secp256k1")
            agent.kill()
        agent.logged("waiting for --key wallet: .*another public key")
        becomes_invalid(port, "GetPublicKey", {"KeyId": "wallet#alice"})


def test_a_disabled_version_1_does_not_hide_another_master_secret(make_node: Any) -> None:
    node = make_node(MASTER_SECRET_HEX="a5" * 32)
    dev = "--dev-dir", node.dir

    def create(name: str, *words: str) -> None:
        ctl(*dev, "key", "create", name, "--type", "secp256k1", *words)
        ctl(*dev, "key", "rotate", name)

    names = "unpinned", "pinned", "published"
    requests = [{**SIGN, "KeyId": name + ":2#alice"} for name in names]
    for name in names:
        create(name)
    public_key = ctl(*dev, "public-key", "unpinned", "--version", 1, "--format", "hex").stdout.strip()
    ctl(*dev, "key", "disable", "unpinned", "--version", 1)
    with tapped(node, "--aws-kms-port=0", f"--key=unpinned=secp256k1,public-key={public_key}",
                "--key=pinned=secp256k1", "--key=published=secp256k1") as (tap, agent):
        port = Port(agent)
        signed = [port.call("Sign", **request) for request in requests]
        node.env["MASTER_SECRET_HEX"] = "5a" * 32
        with losing_data(tap):
            create("unpinned")
            create("pinned")
            create("published", "--public")  # CreateKey fails before it compares public keys.
            for name in names[1:]:
                ctl(*dev, "key", "disable", name, "--version", 1)
            agent.kill()
        for request in requests:
            becomes_invalid(port, "Sign", request)
        node.env["MASTER_SECRET_HEX"] = "a5" * 32
        with losing_data(tap):
            for name in names:
                create(name)
        eventually("the keys are back", lambda: [port.post("Sign", r)[1] for r in requests] == signed)


def test_another_type_or_a_cipher_of_another_generation_is_refused(make_node: Any) -> None:
    node = make_node()
    with tapped(node, "--key=notes=xaes-256-gcm", *OPTIONS) as (tap, agent):
        port = Port(agent)
        blob = port.call("Encrypt", **ENCRYPT)["CiphertextBlob"]
        with losing_data(tap):
            ctl("--dev-dir", node.dir, "rotate", "--yes")
            for name, kind in (("cards", "xaes-256-gcm"), ("notes", "p256"), ("wallet", "xaes-256-gcm"),
                               ("tokens", "ed25519")):
                ctl("--dev-dir", node.dir, "key", "create", name, "--type", kind)
        becomes_invalid(port, "Decrypt", {"CiphertextBlob": blob})
        for name in "cards", "cards#alice", "notes":
            becomes_invalid(port, "Encrypt", {**ENCRYPT, "KeyId": name})
        for name in "wallet", "tokens":
            becomes_invalid(port, "Sign", {**SIGN, "KeyId": name})
        assert agent.call("KeyService/Decrypt", name="cards@0", ciphertext=blob[7:]).plaintext == b"x"
    option = "--key=cards=xaes-256-gcm,generation=1"
    with Agent("--dev-dir", node.dir, "--aws-kms-port=0", option) as new:
        Port(new).call("Encrypt", **ENCRYPT)


def test_another_master_secret_is_noticed_before_the_name_exists_again(make_node: Any) -> None:
    node, child = make_node(), {"KeyId": "wallet#alice"}
    with tapped(node, *OPTIONS) as (tap, agent):
        port = Port(agent)
        node.env["MASTER_SECRET_HEX"] = "5a" * 32
        with losing_data(tap):
            agent.kill()
        agent.logged("waiting for --key wallet: .*another public key")
        eventually("the error is final", lambda: port.post("GetPublicKey", child)[0] == 400)
        ctl("--dev-dir", node.dir, "key", "create", "wallet", "--type", "secp256k1")
        assert port.error("GetPublicKey", child) == "KMSInvalidState"


@pytest.mark.parametrize("is_replaced", [False, True])
def test_a_key_pair_guards_ciphers_against_another_master_secret(make_node: Any,
                                                                 is_replaced: bool) -> None:
    node = make_node(MASTER_SECRET_HEX="a5" * 32)
    create = "--dev-dir", node.dir, "key", "create", "wallet", "--type"
    options = "--aws-kms-port=0", "--key=wallet=secp256k1", "--key=cards=xaes-256-gcm"
    with tapped(node, *options) as (tap, agent):
        port = Port(agent)
        blob = {"CiphertextBlob": port.call("Encrypt", **ENCRYPT)["CiphertextBlob"]}
        node.env["MASTER_SECRET_HEX"] = "5a" * 32
        with losing_data(tap):
            if is_replaced:
                ctl(*create, "secp256k1", "--public")
        becomes_invalid(port, "Encrypt", ENCRYPT)
        assert port.error("Encrypt", {**ENCRYPT, "KeyId": "cards#alice"}) == "KMSInvalidState"
        assert port.error("Decrypt", blob) == "KMSInvalidState"
        node.env["MASTER_SECRET_HEX"] = "a5" * 32
        with losing_data(tap):
            if is_replaced:
                ctl(*create, "p256")  # Its public key differs, but that says nothing about the secret.
        eventually("the blob decrypts", lambda: port.post("Decrypt", blob)[0] == 200)


def test_children_in_a_later_generation(make_node: Any) -> None:
    node = make_node()
    ctl("--dev-dir", node.dir, "rotate", "--yes")
    with Agent("--dev-dir", node.dir, *OPTIONS) as agent:
        port = Port(agent)
        aws_port.Belongings().check(port)
        child, older, parent = (agent.call("KeyService/GetPublicKey", name=name, version=1)
                                for name in ("wallet#alice", "wallet@0#alice", "wallet"))
        assert child.generation == 1 and child.public_key not in (older.public_key, parent.public_key)
        assert port.call("GetPublicKey", KeyId="wallet#alice")["PublicKey"].endswith(child.public_key)


@pytest.mark.parametrize("option", ["--app-id=1001", "--key=a=p256"])
def test_calls_stop_until_the_app_is_confirmed_again(make_node: Any, option: str) -> None:
    node = make_node(REGISTRY_REFRESH_SECONDS=1)
    wallet = Wallet(bytes.fromhex((node.dir / "app.key").read_text()))
    with tapped(node, option, "--timeout=2s") as (tap, agent):
        def error() -> str:
            failure = agent.begin("WhoAmI").exception()
            return str(failure.details()) if failure else ""

        eventually("the agent serves", agent.is_serving)
        with losing_data(tap):
            eventually("a failed probe stops calls", lambda: "cannot call yet" in error())
        eventually("the agent serves again", lambda: not error())
        node.change_instance(wallet, status="STOPPED")
        eventually("a call is refused", lambda: "STOPPED" in error())
        assert "cannot call yet" in error()
        with node.edit() as registry:
            registry["instances"] = [i for i in registry["instances"] if i["status"] != "STOPPED"]
            harness.add_instance(registry, wallet, 1002)
        eventually("the other app is refused", lambda: "registered under app 1002, but" in error())
