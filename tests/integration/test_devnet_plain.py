# SPDX-License-Identifier: Apache-2.0
"""tools/devnet up --plain: a cluster on AppRegistry, under nova-runtime."""
from __future__ import annotations

import json
import pathlib
import re
from collections.abc import Iterator

import pytest

from harness import BUILD, DEADLINE_S
from scenario import await_state, devnet, members, plain_devnet, shell, status
from devnet_base import listens
from devnet_plain import PlainDevnet
from wallets import keccak256


@pytest.fixture(scope="module")
def net(tmp_path_factory: pytest.TempPathFactory) -> Iterator[PlainDevnet]:
    with plain_devnet(tmp_path_factory.mktemp("plain")) as running:
        yield running
        nodes = running.nodes
    assert not any(listens(node["http"]) for node in nodes)


def refusal(net: PlainDevnet, command: str) -> str:
    """Returns all that a command prints. It must fail."""
    done = shell(net, command, code=None)
    assert done.returncode != 0, done
    return done.stdout + done.stderr


def signers(net: PlainDevnet) -> list[str]:
    return [status(node)["node"]["statement_signer"] for node in members(net)]


def test_a_cluster_serves_without_the_platforms_stand_ins(net: PlainDevnet) -> None:
    assert len(signers(net)) == 3 and len(set(signers(net))) == 1 and all(signers(net))
    shown = devnet(net, "show").stdout
    assert not re.search("odyn|helios|caddy|sample", shown, re.I)
    assert all(node["url"] in shown for node in net.nodes)
    assert "runtime.start" in (net.dir / "node-1.log").read_text()
    measurement, = re.findall(r"--measurement (\w+)", shown)
    shell(net, f"novakmsctl backup kms.backup --identity owner.key --measurement {measurement}")
    shell(net, f"novakmsctl doctor --new-cluster --measurement {measurement}")
    shell(net, f"novakmsctl recovery fetch --identity key.txt --out shares --origin kms.origin "
          f"--measurement {measurement}", "--custodian", "2")


def test_a_node_reads_a_grant(net: PlainDevnet) -> None:
    """Nobody has the key of a grant's address. The test fakes such a collision in the contract's
    storage, and the node's refusals show how far it gets: in the end only the ticket is missing."""
    def slot(key: int, base: int) -> int:
        return int.from_bytes(keccak256(key.to_bytes(32, "big") + base.to_bytes(32, "big")), "big")

    def store(position: int, value: int) -> None:
        net.chain.rpc("anvil_setStorageAt", registry, hex(position), "0x%064x" % value)

    def await_refusal(text: str) -> None:
        command = ("env -u NOVAKMS_CLUSTER novakmsctl whoami --identity grant.key "
                   "--server {url} --server-wallet {wallet}".format(**net.nodes[0]))
        await_state(text, lambda: text in refusal(net, command), *members(net, 1), every_s=1)

    registry = net.state["nova_app_registry"]
    wallet = int(shell(net, "novakmsctl identity new grant.key").stdout.split()[0], 16)
    net.platform("createApp(uint256)", 86400)
    net.platform("addGrant(uint256,bytes32,bytes32,bytes32)", 2, *3 * ["0x" + 64 * "1"])
    instance_id = int(net.chain.call(registry, "instanceCount()")[0], 16)
    grant = int.from_bytes(keccak256((slot(2, 2) + 3).to_bytes(32, "big")), "big")  # apps[2].grants[0]
    store(grant, wallet)  # Its hash.
    store(slot(wallet, 4), instance_id)  # instanceIds[wallet]
    await_refusal("instance is not zk-verified")
    store(grant + 4, 1 | instance_id << 64)  # The same ids, with activeAt in the past.
    await_refusal("app is REVOKED")
    net.platform("setAppServed(uint256,bool)", 2, "true")
    await_refusal("only an enclave with a ticket can use")
    net.platform("removeGrant(uint256,bytes32)", 2, "0x%064x" % wallet)
    await_refusal("instance is STOPPED")


def test_a_restarted_node_serves_once_the_operator_registers_it(net: PlainDevnet) -> None:
    signer, before = signers(net)[0], net.node("3")
    devnet(net, "kill-instances", str(net.instance_id(before)))
    options = devnet(net, "start", before["url"]).stdout.splitlines()[-1]
    after = net.node("3")
    assert after["url"] == before["url"] and after["wallet"] != before["wallet"]
    assert re.search(r"instance node-3 +not registered\n +instance node-3.1 +ACTIVE",
                     devnet(net, "status").stdout)
    report = json.loads(refusal(net, f"novakmsctl doctor --json {options} 2>/dev/null"))
    transaction, = next(p["transactions"] for p in report["problems"] if p["id"] == "unregistered")
    net.send(transaction)
    devnet(net, "wait", "--ready-seconds", str(int(DEADLINE_S)))
    assert signers(net) == 3 * [signer]


def test_another_image_starts_unregistered_with_its_own_measurement(net: PlainDevnet) -> None:
    _, url, _, measurement = devnet(net, "add-node", "--version", "2").stdout.splitlines()[-1].split()
    assert measurement != net.way.measurement(1)
    output = refusal(net, f"novakmsctl doctor --add {url} --measurement {net.way.measurement(1)}")
    assert measurement in output and "cast send" not in output
    devnet(net, "remove-node", url)


def test_commands_that_make_no_sense_say_so(net: PlainDevnet, tmp_path: pathlib.Path) -> None:
    assert "add-node --version" in devnet(net, "enroll-version", "kms", code=1).stderr
    assert "use kill" in devnet(net, "stop", "1", code=1).stderr
    assert "sample app" in devnet(net, "source", "1", "lie", code=1).stderr
    assert "--direct cannot be combined" in devnet(PlainDevnet(tmp_path), "up", "--plain", "--direct",
                                                   "--build", BUILD, code=1).stderr


def test_a_developer_gets_the_origin_during_an_upgrade(tmp_path: pathlib.Path) -> None:
    with plain_devnet(tmp_path, "--nodes", "1") as net:
        devnet(net, "add-node", "--version", "2")
        assert shell(net, "cat kms.origin", "--developer").stdout.strip()
