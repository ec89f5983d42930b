# SPDX-License-Identifier: Apache-2.0
"""Calls the agent's AWS KMS port with plain HTTP, and isolates the AWS clients that tests run."""
import base64
import contextlib
import ctypes
import http.client
import json
import os
import subprocess
import sys
from typing import Any

from agent_process import Agent
from harness import DEADLINE_S, eventually

CONTENT_TYPE = "application/x-amz-json-1.1"
BINARY = "CiphertextBlob", "CiphertextForRecipient", "Plaintext", "Signature", "PublicKey"
KEYS = {"cards": "xaes-256-gcm", "wallet": "secp256k1", "tokens": "p256", "solana": "ed25519"}
OPTIONS = ["--aws-kms-port=0", *(f"--key={name}={kind}" for name, kind in KEYS.items())]
CLONE_NEWNET = 0x40000000
CLIENT_SETTINGS = {"AWS_ACCESS_KEY_ID": "dummy", "AWS_SECRET_ACCESS_KEY": "dummy",
                   "AWS_REGION": "us-east-1", "AWS_DEFAULT_REGION": "us-east-1",
                   "AWS_EC2_METADATA_DISABLED": "true"}


def isolate() -> None:
    """Afterwards, a client that ignores the endpoint can reach nothing else."""
    if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNET) != 0:
        sys.exit("cannot create a network namespace: " + os.strerror(ctypes.get_errno()))
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)


class Port:
    def __init__(self, agent: Agent, waits: bool = True) -> None:
        self.address = agent.logged(r"WARNING.* aws-kms=(\S+): every user")
        if waits:
            eventually("the keys exist", lambda: self.post("ListKeys", {})[0] == 200)

    def connect(self) -> "contextlib.closing[http.client.HTTPConnection]":
        return contextlib.closing(http.client.HTTPConnection(self.address, timeout=DEADLINE_S))

    def post(self, operation: str, body: object, **headers: str) -> tuple[int, Any]:
        with self.connect() as conn:
            send(conn, operation, body, **headers)
            return receive(conn)

    def call(self, operation: str, **fields: object) -> Any:
        status, response = self.post(operation, fields)
        assert status == 200, response
        return response

    def error(self, operation: str, body: object, **headers: str) -> str:
        status, response = self.post(operation, body, **headers)
        assert status == (500 if response.get("__type") == "KMSInternalException" else 400), response
        assert set(response) == {"__type", "message"} and response["message"]
        return str(response["__type"]).removesuffix("Exception")


def send(conn: http.client.HTTPConnection, operation: str, body: object, **headers: str) -> None:
    if not isinstance(body, bytes):
        body = json.dumps(body, default=lambda value: base64.b64encode(value).decode()).encode()
    conn.request("POST", "/", body,
                 {"Content-Type": CONTENT_TYPE, "X-Amz-Target": "TrentService." + operation, **headers})


def receive(conn: http.client.HTTPConnection) -> tuple[int, Any]:
    response = conn.getresponse()
    assert response.headers["Content-Type"] == CONTENT_TYPE
    return response.status, {name: base64.b64decode(value) if name in BINARY else value
                             for name, value in json.load(response).items()}


class Belongings:
    """The public keys and blobs that an application must never lose."""

    def __init__(self) -> None:
        self.public_keys: dict[str, bytes] = {}
        self.blobs: list[bytes] = []

    def check(self, port: Port) -> None:
        """Checks what earlier calls have seen, and adds new blobs."""
        for child in "", "#alice":
            found = port.call("GetPublicKey", KeyId="wallet" + child)["PublicKey"]
            assert self.public_keys.setdefault(child, found) == found
            signed = {"KeyId": "wallet" + child, "Message": b"m", "SigningAlgorithm": "ECDSA_SHA_256"}
            port.call("Verify", Signature=port.call("Sign", **signed)["Signature"], **signed)
            encrypted = port.call("Encrypt", KeyId="cards" + child, Plaintext=b"kept")
            self.blobs.append(encrypted["CiphertextBlob"])
        for blob in self.blobs:
            assert port.call("Decrypt", CiphertextBlob=blob)["Plaintext"] == b"kept"
