# SPDX-License-Identifier: Apache-2.0
"""The files of a plain cluster of release 0.5.0 recover that cluster, and its attested application gets
the same keys and data. The README beside the files describes them."""
import json
import pathlib
import re
import shutil
import sys
from collections.abc import Iterator

import pytest

from harness import DEADLINE_S, ROOT
from scenario import await_serving, ctl, members, plain_devnet, shell
import devnet_example
from devnet_chain import ADMIN
from devnet_custody import HOMES, key_file
from devnet_plain import PlainDevnet

sys.path.append(str(ROOT / "tools/release"))
from enclave_record import Record  # noqa: E402

RELEASED = ROOT / "tests/vectors/d4b7c48f"
CUSTODIANS = ROOT / "tests/vectors/0ad05b44/shares"
ORIGIN = json.loads((RELEASED / "kms.origin").read_text())
MEASUREMENT = "0xe479bd22a5438f3b09e9bf82e3cf5281a3652bf05e0a7a74a40067a93895132e"
REVIEW_DIGEST = "0x5c0b3c0abb8a9ae7941b01e5ae2b0cdc6fd93932ceffefb4aaa22930b02797dd"


def copy_homes(net: PlainDevnet) -> None:
    """Hands out the released files. Only paths and RPC servers are replaced."""
    for name in "operator", "developer":
        shutil.copytree(RELEASED, net.dir / HOMES / name)
        file = net.dir / HOMES / name / "kms.cluster"
        file.write_text(re.sub("rpc_url=.*", "rpc_url=" + net.client_rpc_urls, file.read_text()))
    for number in 1, 2:
        home = net.dir / HOMES / f"custodian-{number}"
        shutil.copytree(RELEASED / home.name, home)
        shutil.copy(CUSTODIANS / f"key-{number}.txt", key_file(net.dir, number))
        file, = home.glob("anchors/.sync-*")
        file.write_text(json.dumps({**json.loads(file.read_text()), "identity": str(home / "key.txt"),
                                    "out": str(home / "shares"), "rpc_url": net.client_rpc_urls}))


def replay_chain(net: PlainDevnet) -> None:
    """Leaves the chain as after the loss of all nodes. The operator's wallet acts as the first node."""
    registry, kms_registry = ORIGIN["app_registry"], ORIGIN["kms_registry"]
    assert net.state["nova_app_registry"].lower() == registry, "AppRegistry's creation code has changed"
    shell(net, 'novakmsctl app create --owner "$OWNER" --send-with "$SEND"', "--developer")
    shell(net, f"""
        $SEND {registry} 'enrollVersion(bytes32)' {MEASUREMENT}
        $SEND {registry} 'registerNode(bytes32,address,string,bytes)' {MEASUREMENT} {ADMIN} lost \
            0x{33 * '01'}
        $SEND {kms_registry} 'setMasterSecretHash(bytes32)' {ORIGIN['secret_hash']}
        $SEND {registry} 'stopInstance(address)' {ADMIN}
        novakmsctl app serve 2 --send-with "$SEND" """)


@pytest.fixture(scope="module")
def net(tmp_path_factory: pytest.TempPathFactory) -> Iterator[PlainDevnet]:
    with plain_devnet(tmp_path_factory.mktemp("plain"), "--nodes", "0", "--set", "START_WAIT_SECONDS=2",
                      "--set", f"RECOVERY_CUSTODIANS={CUSTODIANS}/custodians.txt") as running:
        copy_homes(running)
        replay_chain(running)
        node, = running.add_nodes()
        running.save()
        running.register([node])
        running.await_node(node, DEADLINE_S, may_need_shares=True)
        for number in "1", "2":
            shell(running, 'novakmsctl recovery give shares --yes --identity key.txt '
                  '--chain-rpc "$RPC1" --chain-rpc "$RPC2"', "--custodian", number)
        running.await_node(node, DEADLINE_S)
        shell(running, "novakmsctl restore kms.backup --yes --identity owner.key "
              f"--measurement {MEASUREMENT}")
        await_serving(*members(running))
        yield running


def test_the_origin_file_verifies(net: PlainDevnet) -> None:
    done = shell(net, f"novakmsctl doctor --new-cluster --origin kms.origin --measurement {MEASUREMENT}")
    assert "The origin is verified" in done.stdout


def test_a_custodian_keeps_their_anchor_and_settings(net: PlainDevnet) -> None:
    said = shell(net, "novakmsctl anchor; novakmsctl custodian sync", "--custodian", "1").stdout
    assert MEASUREMENT in said and said.endswith("Nothing to do.\n")


def test_an_image_gets_the_same_grant(net: PlainDevnet) -> None:
    shown = shell(net, 'novakmsctl app allow pcrs.json --send-with "$SEND" >&2\n'
                  "novakmsctl app grants --json", "--developer").stdout
    released, = json.loads((RELEASED / "grants.json").read_text())["grants"]
    assert released["hash"] in [grant["hash"] for grant in json.loads(shown)["grants"]]


def test_the_application_gets_the_same_keys_and_data(net: PlainDevnet) -> None:
    home = net.dir / HOMES / "developer"
    devnet_example.write(home)  # For the SDK.
    shutil.copy(RELEASED / "app.py", home)
    done = shell(net, """
        devnet enclave build novakms-agent --app novakms.app -- /usr/bin/python3 app.py >pcrs-new.json
        novakmsctl app allow pcrs-new.json --send-with "$SEND"
        devnet enclave run pcrs-new.json""", "--developer")
    assert done.stdout.endswith((RELEASED / "output.txt").read_text())


def test_the_application_file_is_edited_without_loss(tmp_path: pathlib.Path) -> None:
    file, released = tmp_path / "novakms.app", (RELEASED / "novakms.app").read_text()
    file.write_text(released)
    shown = json.loads(ctl("app", "show", "--json", "--app", file).stdout)
    assert shown["nodes"] == ["vsock:8001", "vsock:8002", "vsock:8003"]
    assert shown["roles"] == ["arn:aws:iam::123456789012:role/wallet"]
    ctl("app", "key", "add", "orders", "--type", "ed25519", "--app", file)
    assert set(released.splitlines()) < set(file.read_text().splitlines())


def test_the_audit_export_verifies() -> None:
    done = ctl("audit", "--file", RELEASED / "cluster.audit", "--signer", ORIGIN["signer"])
    assert "backup" in done.stdout


def test_the_image_record_keeps_what_a_custodian_has_reviewed() -> None:
    record = Record.read(RELEASED / "image-record.json")
    assert record.is_verified and record.digest() == REVIEW_DIGEST
