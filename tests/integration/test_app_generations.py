# SPDX-License-Identifier: Apache-2.0
"""What an application, its owner and a verifier see of a rotated master secret: novakmsctl and the agent
against a development node. The keys are computed independently, from the node's files."""
import json
from pathlib import Path
from typing import Any

import pytest

import agent_process
import harness
from agent_process import Agent
from harness import Node, Wallet
from test_kdf import hkdf
from test_owner import CONDITION, DONE, PERMISSION, USAGE, App, run

UNAVAILABLE = 5
APP_ID = 1001


def ctl(node: Node, line: str, code: int = DONE, stdin: str = "") -> Any:
    return json.loads(run("--dev-dir", node.dir, "--json", *line.split(), code=code, stdin=stdin).stdout)


@pytest.fixture(scope="module")
def secrets(node: Node) -> list[bytes]:
    """Rotates twice. Before that, the keys "old" and "kept" are created."""
    for name in "old", "kept":
        assert ctl(node, f"key create {name} --type secp256k1")["generation"] == 0
    assert ctl(node, "derive disk --generation 0")["newest_generation"] == 0
    for _ in range(2):
        run("--dev-dir", node.dir, "rotate", "--yes")
    files = sorted(Path(node.dir).glob("generation-*.key"))
    return [bytes.fromhex(text[:64]) for text in (harness.MASTER_SECRET, *map(Path.read_text, files))]


def disk_key(secret: bytes) -> str:
    return str(hkdf(secret, b"nova-kms:app:%d" % APP_ID, b"disk", 32).hex())


def test_novakmsctl_derives_from_each_generation(node: Node, secrets: list[bytes]) -> None:
    for option, number in [("", 0), *((f"--generation {n}", n) for n in range(3))]:
        assert ctl(node, "derive disk " + option) == {"key": disk_key(secrets[number]), "format": "hex",
                                                      "generation": number, "newest_generation": 2}
    items = json.dumps([{"path": "disk"}, *({"path": "disk", "generation": n} for n in (0, 2))])
    batch = ctl(node, "batch derive - --generation 1", stdin=items)
    assert [item["key"] for item in batch["items"]] == [disk_key(secrets[n]) for n in (1, 0, 2)]
    assert batch["newest_generation"] == 2
    for line in "derive disk --generation 3", "batch derive - --generation 3":
        assert "its newest is 2" in ctl(node, line, UNAVAILABLE, items)["error"]["message"]
    for line in "derive p --generation 129", "derive p --generation -1", "batch get - --generation 1":
        assert "generation" in ctl(node, line, USAGE)["error"]["message"]


def test_the_agent_relays_the_generation(node: Node, secrets: list[bytes]) -> None:
    with Agent("--dev-dir", node.dir) as agent:
        derive = agent_process.method(agent.channel, "Derive")
        for generation in 2, 0, 1, 2:
            got = derive({"path": b"disk", "generation": generation}, timeout=harness.DEADLINE_S)
            assert (got.key.hex(), got.generation) == (disk_key(secrets[generation]), generation)
            assert got.newest_generation == 2
        with agent_process.fails("UNAVAILABLE", "does not use generation 3"):
            derive({"path": b"disk", "generation": 3}, timeout=harness.DEADLINE_S)


def test_each_generation_has_its_signer(node: Node, secrets: list[bytes]) -> None:
    def signer(generation: int) -> str:
        info = b"\0\0\0\x10statement-signer\0\0\0\x0a\0\0\0%c\0\0\0\0\1\0" % generation
        key = hkdf(secrets[generation], b"nova-kms:keys:app:0", info, 32)
        return str(Wallet(key.hex()).text.lower())

    for status in ctl(node, "status"), json.loads(node.get("/status")[2])["node"]:
        listed = {number: address.lower() for number, address in status["statement_signers"].items()}
        assert listed == {str(n): signer(n) for n in range(3)}
        assert status["statement_signer"].lower() == signer(0)
    assert signer(2).encode() in node.get("/", headers={"Accept": "text/html"})[2].lower()
    lines = run("--dev-dir", node.dir, "status").stdout.splitlines()
    pins, = (line.split()[1] for line in lines if line.startswith("signers "))

    assert ctl(node, "key rotate old --generation 1")["generation"] == 1
    assert ctl(node, "key rotate old")["generation"] == 2
    for version in 3, 1, 2:
        statement = json.dumps(ctl(node, f"public-key old --version {version}"))
        for pinned, code in (pins, DONE), (signer(version - 1), DONE), (signer(version % 3), USAGE):
            run("verify-statement", "-", "--signer", pinned, "--app-id", APP_ID, "--name", "old",
                stdin=statement, code=code)


def test_a_key_is_created_in_a_generation(node: Node, secrets: list[bytes]) -> None:
    assert ctl(node, "key create kept --type secp256k1")["generation"] == 0
    assert ctl(node, "key create new --type secp256k1")["generation"] == len(secrets) - 1
    assert ctl(node, "key create zero --type secp256k1 --generation 0")["generation"] == 0
    refused = ctl(node, "key create new --type secp256k1 --generation 0", CONDITION)
    assert "version 1 has generation 2" in refused["error"]["message"]


@pytest.mark.usefixtures("secrets")
def test_the_owners_signature_covers_the_generation(node: Node, tmp_path: Path) -> None:
    app = App(node, tmp_path)
    with app.conn:
        create = "key", "create", "wallet", "--type", "p256"
        shown = run(*app.where, *create, "--generation", 0, "--show-text").stdout
        assert ":name=wallet:type=p256:public=no:generation=0:issued=" in shown
        signed = app.presign(*create, "--generation", 0)
        at = signed.index("--generation")
        for changed in (*signed[:at], *signed[at + 2:]), (*signed, "--generation", 1):
            run(*changed, code=PERMISSION)
        assert json.loads(run(*signed, "--json").stdout)["generation"] == 0
