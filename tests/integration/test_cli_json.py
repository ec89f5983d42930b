# SPDX-License-Identifier: Apache-2.0
"""novakmsctl --json writes exactly one object, for every command in its table and for every failure."""
import json
import pathlib
import subprocess
from typing import Any

import pytest

import harness
from harness import Node, program
from kits import RECIPIENT
from test_cli import DONE, UNAVAILABLE, USAGE, run
from test_custodians import ALICE, BOB, recipient

VECTORS = json.loads((harness.ROOT / "tests/vectors/named-keys.json").read_text())
# What follows each command, in an order in which they work against a development node.
ARGUMENTS = {
    "derive": "db", "put": "key value", "get": "key", "list": "", "batch": "derive batch.json",
    "usage": "", "cluster init": "kms.cluster",
    "whoami": "", "status": "", "nodes": "", "identity": "new taker.key", "certificate": "--out tls",
    "backup": "backup", "delete": "key", "restore": "backup --app-id 1001 --yes",
    "permit": "0x" + "12" * 20, "audit": "--out log.audit", "recovery status": "",
    "custodian sync": "--identity age.key --out shares",
    "recovery fetch": "--identity age.key --out shares", "recovery check": "shares --identity age.key",
    "recovery give": "shares/share-1.age --identity age.key", "recovery resume": "",
    "request show": "request", "request sign": "request --identity taker.key --yes",
    "key create": "cards --type xaes-256-gcm", "encrypt": "cards --out card", "key rotate": "cards",
    "rewrap": "cards --file card --out card", "key disable": "cards --version 1",
    "decrypt": "cards --file card", "key show": "cards", "key list": "", "sign": "tokens",
    "public-key": "tokens", "key enable": "cards --version 1", "secret set": "TOKEN value",
    "approve": "", "verify": "", "secret list": "", "secret delete": "TOKEN", "rotate": "--yes",
    "anchor": f"add {'12' * 32} --registry 0x{'12' * 20} --kms-app-id 1",
    "app init": "--new", "app key add": "k --type age", "app key rotate": "k", "app key activate": "k",
    "app key retire": "k --version 1", "app show": "", "app pin": "", "app check": "",
    "app key sync": "--like novakms.app", "app key import": ".import/k --file k --public-key p",
    "app create": f"--owner 0x{'12' * 20}", "app allow": "app.eif", "app grants": "", "app revoke": "1",
    "app delay": "1d", "app transfer": "none", "app serve": "2", "app suspend": "2",
    "app registrar": "none",
    "mac": "hooks --file batch.json", "verify-mac": "hooks {mac} --file batch.json",
    "doctor": "", "upgrade": "1", "recover": "",
    "verify-statement": f"statement.json --signer {VECTORS['signer']} --app-id 7 --name wallet",
    "exit kit": "vectors/c50593f9/shares/1 vectors/c50593f9/shares/key-1.txt vectors/c50593f9/shares/2 "
                f"vectors/c50593f9/shares/key-2.txt --app-id 7 --recipient {RECIPIENT} --out kit",
    "exit open": "vectors/kit-1/app.kit --identity vectors/kit-1/key.txt "
                 "--app vectors/d4b7c48f/novakms.app",
}
OFFLINE = {"exit open", "request show", "request sign", "verify-statement", "anchor"}
# app init and exit kit are offline too, but fail when they are repeated.
OFFLINE |= {"app show", "app key add", "app key rotate", "app key activate", "app key retire",
            "app key sync", "app check"}
# These succeed only on a chain. test_approval.py, test_recovery.py and test_verify.py run them.
NEED_A_CHAIN = {"recovery check", "custodian sync",
                "cluster init", "approve", "verify", "recovery give", "recovery resume"}
NEED_A_CHAIN |= {"doctor", "upgrade", "recover"}  # test_doctor.py
NEED_A_CHAIN |= {"app key import"}  # test_exit_devnet.py
NEED_A_CHAIN |= {"app pin"}  # test_cli_app.py
NEED_A_CHAIN |= {"app create", "app allow", "app grants", "app revoke", "app delay", "app transfer",
                 "app serve", "app suspend", "app registrar"}  # test_app_owner.py


def one_object(*arguments: object, **env: str) -> tuple[int, dict[str, Any]]:
    done = run(*arguments, "--json", **env)
    assert done.stdout.count(b"\n") == 1 and done.stdout.endswith(b"\n"), (arguments, done)
    found = json.loads(done.stdout)
    assert (done.returncode == DONE) == ("error" not in found), (arguments, done)
    assert done.returncode == DONE or found["error"]["message"]
    return done.returncode, found


def test_every_command(make_node: Any, tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    (tmp_path / "age.key").symlink_to(ALICE)
    (tmp_path / "vectors").symlink_to(harness.ROOT / "tests/vectors")
    (tmp_path / "custodians").write_text(f"needed 2\n{recipient(ALICE)} Alice\n{recipient(BOB)} Bob\n")
    (tmp_path / "batch.json").write_text('[{"path": "db"}]')
    node = make_node(RECOVERY_CUSTODIANS=tmp_path / "custodians")
    (tmp_path / "statement.json").write_text(json.dumps(VECTORS["keys"][0]["statement"]))
    assert run("--dev-dir", node.dir, "key", "create", "tokens", "--type", "p256").returncode == DONE
    assert run("--dev-dir", node.dir, "backup", "backup", "--request", "request").returncode == DONE
    assert run("--dev-dir", node.dir, "key", "create", "hooks", "--type=hmac-sha256").returncode == DONE
    mac = one_object("--dev-dir", node.dir, "mac", "hooks", "--file", "batch.json")[1]["mac"]
    table = one_object("--help")[1]["commands"]
    assert sorted(command["name"] for command in table) == sorted(ARGUMENTS)
    for name, arguments in ARGUMENTS.items():
        words = f"{name} {arguments}".format(mac=mac).split()
        code, _ = one_object(*words, NOVAKMS_DEV_DIR=str(node.dir))
        assert (code == DONE) == (name not in NEED_A_CHAIN), name
        assert (one_object(*words, NOVAKMS_DEV_DIR=str(tmp_path))[0] == DONE) == (name in OFFLINE), name
        assert one_object(*words, "--unknown")[0] == USAGE
        own = one_object(*words, "--help")[1]["commands"]
        assert own == [command for command in table if command["name"] == name]


def test_the_version_and_a_wrong_flag() -> None:
    assert one_object("--version")[1] == {"version": run("--version").stdout.split()[1].decode()}
    assert "takes no value" in json.loads(run("status", "--json=true").stdout)["error"]["message"]


def test_nothing_else_goes_to_standard_output(node: Node) -> None:
    assert run("--dev-dir", node.dir, "put", "key", "value").returncode == DONE
    for words in ["get", "key", "--out"], ["permit", "0x" + "12" * 20, "--out"], ["backup"]:
        assert one_object("--dev-dir", node.dir, *words, "/dev/stdout")[0] == USAGE


def test_a_list_is_streamed(make_node: Any) -> None:
    """The first page arrives before the next is requested, so memory does not grow with the list."""
    node = make_node()
    keys = ["%04d" % i + "." * 200 for i in range(1024)]
    for at in range(0, len(keys), 256):
        items = json.dumps([{"key": key, "value": "v"} for key in keys[at:at + 256]])
        assert run("--dev-dir", node.dir, "batch", "put", "-", stdin=items.encode()).returncode == DONE
    assert [entry["key"] for entry in one_object("--dev-dir", node.dir, "list")[1]["entries"]] == keys
    assert one_object("--dev-dir", node.dir, "list", "--prefix", "none")[1] == {"entries": []}

    # A page is larger than the pipe, so the command cannot request the second until the first is read.
    with subprocess.Popen([program("novakmsctl"), "--dev-dir", node.dir, "list", "--json"], bufsize=0,
                          pipesize=4096, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL,
                          env=harness.plain_environment()) as listing:
        assert listing.stdout is not None
        first = listing.stdout.read(1)
        node.kill()
        found = json.loads(first + listing.stdout.read())
    assert listing.returncode == UNAVAILABLE and found["error"]["code"] == "UNAVAILABLE"
    assert [entry["key"] for entry in found["entries"]] == keys[:1000]
