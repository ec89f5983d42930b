# SPDX-License-Identifier: Apache-2.0
"""The page on moving from AWS KMS, and the port's Recipient. Another node's agent stands in for AWS."""
import base64
import contextlib
import functools
import hashlib
import http.client
import http.server
import json
import os
import socket
import ssl
import threading
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import botocore.exceptions
import cbor2
import pytest
from cryptography.hazmat.primitives import serialization as forms
from cryptography.hazmat.primitives.asymmetric import ec, rsa

import aws_port
import chain
import harness
from agent_process import Agent
from aws_port import Port
from key_files import ETHEREUM, KEY
from nsm_sim import Nsm
from scenario import run
from sdk_drivers import blocks, running

PAGE = "docs/developers/from-aws-kms.md#"
AWS_HEADER = base64.b64decode("AQICAHg=")
NSM = Nsm([bytes([number]) * 48 for number in (1, 2, 3)])
# What responses of AWS KMS have in common, for RSA-2048 and 32 bytes. The numbers are the lengths of the
# key's id, the encrypted key, the IV and the content.
AWS_LAYOUT = [
    ("308006092a864886f70d010703a08030800201023182016b308201670201028020", 32),
    ("303c06092a864886f70d010107302fa00f300d06096086480165030402010500a11c301a06092a864886f70d010108"
     "300d0609608648016503040201050004820100", 256),
    ("308006092a864886f70d010701301d060960864801650304012a0410", 16), ("a0800430", 48), ("00" * 10, 0)]


def serve(folder: Path, *options: str) -> Iterator[Agent]:
    node = harness.Node(folder / "kms", env={"MASTER_SECRET_HEX": os.urandom(32).hex()})
    try:
        with Agent("--dev-dir", node.dir, *aws_port.OPTIONS, *options) as agent:
            yield agent
    finally:
        node.stop()


@pytest.fixture(scope="module")
def new(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Agent]:
    yield from serve(tmp_path_factory.mktemp("new"), "--aws-kms-any-recipient")


@pytest.fixture(scope="module")
def old(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Agent]:
    yield from serve(tmp_path_factory.mktemp("old"))


@pytest.fixture(scope="module")
def port(new: Agent) -> Port:
    return Port(new)


@pytest.fixture
def aws_url(old: Agent) -> Iterator[str]:
    """Decrypts the old agent's blobs, if AWS's header precedes them."""
    class Handler(http.server.BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            fields = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
            fields["CiphertextBlob"] = base64.b64decode(fields["CiphertextBlob"])[len(AWS_HEADER):]
            with Port(old).connect() as conn:
                aws_port.send(conn, "Decrypt", fields)
                response = conn.getresponse()
                self.send_response(response.status)
                self.end_headers()
                self.wfile.write(response.read())

    with http.server.HTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=[0.02]).start()
        yield f"http://127.0.0.1:{server.server_port}"
        server.shutdown()


def environment(port: Port, home: Path, **more: str) -> dict[str, str]:
    return {**aws_port.CLIENT_SETTINGS, "AWS_ENDPOINT_URL_KMS": "http://" + port.address,
            "HOME": str(home), "PATH": f"{harness.BUILD}/bin:{chain.ANVIL.parent}:/usr/bin", **more}


@functools.cache
def private_key(bits: int) -> rsa.RSAPrivateKey:
    return rsa.generate_private_key(65537, bits)


def spki(key: Any) -> bytes:
    return bytes(key.public_bytes(forms.Encoding.DER, forms.PublicFormat.SubjectPublicKeyInfo))


def public_key(bits: int) -> bytes:
    """Nobody needs its private key, which would take long to generate."""
    return spki(rsa.RSAPublicNumbers(65537, 2**bits - 1).public_key())


def recipient(key: bytes | None) -> dict[str, Any]:
    response = cbor2.loads(NSM.respond(cbor2.dumps({"Attestation": {"public_key": key}})))
    return {"AttestationDocument": response["Attestation"]["document"],
            "KeyEncryptionAlgorithm": "RSAES_OAEP_SHA_256"}


def opened(response: dict[str, Any], key: rsa.RSAPrivateKey, folder: Path) -> bytes:
    assert "Plaintext" not in response
    (folder / "ciphertext-for-recipient").write_bytes(response["CiphertextForRecipient"])
    (folder / "private.pem").write_bytes(
        key.private_bytes(forms.Encoding.PEM, forms.PrivateFormat.PKCS8, forms.NoEncryption()))
    command, = blocks(PAGE + "programs-that-send-recipient", "sh")
    run("sh", "-c", command.strip() + " >opened", cwd=folder)
    return (folder / "opened").read_bytes()


@pytest.mark.parametrize("bits,length", [*((2048, n) for n in (1, 111, 112, 239, 240)), (3072, 4096)])
def test_openssl_opens_a_plaintext(port: Port, tmp_path: Path, bits: int, length: int) -> None:
    key, plaintext = private_key(bits), os.urandom(length)
    blob = port.call("Encrypt", KeyId="cards~alice", Plaintext=plaintext)["CiphertextBlob"]
    response = port.call("Decrypt", CiphertextBlob=blob, Recipient=recipient(spki(key.public_key())))
    assert opened(response, key, tmp_path) == plaintext


def test_data_keys_and_random_bytes(port: Port, tmp_path: Path) -> None:
    key = private_key(2048)
    to = recipient(spki(key.public_key()))
    del to["KeyEncryptionAlgorithm"]  # It is optional.
    made = port.call("GenerateDataKey", KeyId="cards", KeySpec="AES_256", Recipient=to)
    stored = port.call("Decrypt", CiphertextBlob=made["CiphertextBlob"], Recipient=None)
    assert opened(made, key, tmp_path) == stored["Plaintext"]
    random = opened(port.call("GenerateRandom", NumberOfBytes=1024, Recipient=to), key, tmp_path)
    assert len(random) == 1024 and len(set(random)) > 200


def test_the_encoding_is_that_of_aws(port: Port) -> None:
    """It makes more calls than PSA has slots for keys."""
    to, values = recipient(public_key(2048)), set()
    for _ in range(40):
        rest = port.call("GenerateRandom", NumberOfBytes=32, Recipient=to)["CiphertextForRecipient"]
        for fixed, length in AWS_LAYOUT:
            assert rest.hex().startswith(fixed)
            rest = rest[len(fixed) // 2:]
            values.add(rest[:length])
            rest = rest[length:]
        assert not rest
    assert len(values - {b"", hashlib.sha256(public_key(2048)).digest()}) == 3 * 40


def test_the_largest_key(port: Port) -> None:
    small, large = (port.call("GenerateRandom", NumberOfBytes=1, Recipient=recipient(public_key(bits)))
                    for bits in (2048, 4096))
    assert len(large["CiphertextForRecipient"]) == len(small["CiphertextForRecipient"]) + 256


def test_a_bad_recipient_is_refused(port: Port) -> None:
    key = public_key(2048)
    good = recipient(key)
    keys = [None, public_key(1024), public_key(2040), public_key(4104), key[:-1], key + b"\0", key[24:],
            key[:-1] + b"\2", key[:-6] + b"\2" + key[-5:],  # An even exponent, and an even modulus.
            spki(ec.generate_private_key(ec.SECP384R1()).public_key())]
    cases: list[tuple[object, str]] = [
        *((recipient(bad), "must be an RSA key") for bad in keys),
        *((bad, "one AttestationDocument") for bad in ({}, [good], "{}", 1, False, {**good, "A": 1})),
        ({**good, "KeyEncryptionAlgorithm": "RSAES_OAEP_SHA_1"}, "RSAES_OAEP_SHA_256"),
        ({"AttestationDocument": good["AttestationDocument"][:-1]}, "COSE_Sign1"),
        ({"AttestationDocument": ""}, "not empty"), ({"AttestationDocument": "!"}, "base64"),
        ({"AttestationDocument": bytes(262144)}, "bytes")]
    for bad, text in cases:
        _, error = port.post("GenerateRandom", {"NumberOfBytes": 1, "Recipient": bad})
        assert error.get("__type") == "ValidationException" and text in error["message"], (bad, error)
    for operation in "Encrypt", "Sign", "ReEncrypt", "GenerateDataKeyWithoutPlaintext":
        assert port.error(operation, {"Recipient": good}) == "UnsupportedOperation"
    assert port.error("GenerateRandom", {"NumberOfBytes": 1, **good}) == "UnsupportedOperation"


def test_a_recipient_needs_the_option(old: Agent) -> None:
    fields = {"NumberOfBytes": 1, "Recipient": recipient(public_key(2048))}
    _, error = Port(old).post("GenerateRandom", fields)
    assert error["__type"] == "UnsupportedOperationException"
    assert "--aws-kms-any-recipient" in error["message"]


def test_blobs_are_re_encrypted(old: Agent, port: Port, aws_url: str, tmp_path: Path,
                                monkeypatch: pytest.MonkeyPatch) -> None:
    row, key = {"row": "7"}, "alias/cards~alice"
    made = Port(old).call("GenerateDataKey", KeyId="cards", KeySpec="AES_256", EncryptionContext=row)
    blob = AWS_HEADER + made["CiphertextBlob"]
    assert "looks like a blob of AWS KMS" in port.post("Decrypt", {"CiphertextBlob": blob})[1]["message"]
    page: dict[str, Any] = {}
    with monkeypatch.context() as patch, contextlib.ExitStack() as stack:
        patch.setattr(os, "environ", environment(port, tmp_path, OLD_KMS_URL=aws_url, OLD_KEY="cards"))
        exec(blocks(PAGE + "re-encrypt-blobs", "python")[0], page)
        stack.callback(page["nova"].close)
        stack.callback(page["aws"].close)
        moved = page["move"](blob, key, row)
        assert page["move"](moved, key, row) == moved
        assert page["decrypt"](blob, key, row) == page["decrypt"](moved, key, row) == made["Plaintext"]
        for wrong in (blob, key, {}), (moved[:-1], key, row), (moved, "alias/cards~bob", row):
            with pytest.raises(botocore.exceptions.ClientError, match="InvalidCiphertext|IncorrectKey"):
                page["move"](*wrong)
    found = port.call("Decrypt", CiphertextBlob=moved, EncryptionContext=row)
    assert found["Plaintext"] == made["Plaintext"]


def test_funds_move(old: Agent, new: Agent, port: Port, tmp_path: Path) -> None:
    old_url = "http://" + Port(old).address
    before, after = (agent.call("KeyService/GetPublicKey", name="wallet").address
                     for agent in (old, new))
    payee = harness.Wallet().text
    with contextlib.closing(chain.Chain()) as local:
        local.fund(before)
        env = environment(port, tmp_path, ETH_RPC_URL=local.url, OLD_KMS_URL=old_url, NEW_ADDRESS=after,
                          OLD_KEY="alias/wallet", AMOUNT="0.001ether", AWS_KMS_KEY_ID="alias/wallet")
        run("sh", "-ec", blocks(PAGE + "move-the-funds", "sh")[0], env=env)
        assert int(local.rpc("eth_getBalance", after, "latest"), 16) == 10**15
        run("cast", "send", "--aws", "--value", "7", payee, env=env)
        assert int(local.rpc("eth_getBalance", payee, "latest"), 16) == 7


@pytest.mark.parametrize("stored", [KEY, b"0x" + KEY.hex().encode()], ids=["bytes", "hex"])
def test_an_encrypted_key_reaches_the_import(old: Agent, port: Port, aws_url: str, tmp_path: Path,
                                             stored: bytes) -> None:
    """The sample file already has the key, so the command compares it, and needs no cluster."""
    vectors = harness.ROOT / "tests/vectors"
    app = (vectors / "d4b7c48f/novakms.app").read_text() + (vectors / "kit-1/imports.txt").read_text()
    (tmp_path / "novakms.app").write_text(app.replace(".import/secp256k1", ".import/treasury"))
    blob = Port(old).call("Encrypt", KeyId="cards", Plaintext=stored)["CiphertextBlob"]
    (tmp_path / "key.blob").write_bytes(AWS_HEADER + blob)
    done = run("sh", "-ec", blocks(PAGE + "import-a-key", "sh")[0], cwd=tmp_path,
               env=environment(port, tmp_path, OLD_KMS_URL=aws_url, OLD_KEY="cards", ADDRESS=ETHEREUM))
    assert "already has .import/treasury" in done.stdout + done.stderr


def test_the_tls_relay(port: Port, tmp_path: Path) -> None:
    number = chain.free_port()

    def listens() -> bool:
        with socket.socket() as sock:
            return sock.connect_ex(("127.0.0.1", number)) == 0

    with running("sh", "-ec", blocks(PAGE + "programs-that-need-more", "sh")[0], cwd=tmp_path,
                 env=environment(port, tmp_path, TLS_PORT=str(number))):
        harness.eventually("the relay listens", listens)
        trust = ssl.create_default_context(cafile=tmp_path / "relay.crt")
        with contextlib.closing(http.client.HTTPSConnection(
                "localhost", number, context=trust, timeout=harness.DEADLINE_S)) as conn:
            aws_port.send(conn, "GetPublicKey", {"KeyId": "wallet"})
            assert aws_port.receive(conn) == (200, port.call("GetPublicKey", KeyId="wallet"))
