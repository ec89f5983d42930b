# SPDX-License-Identifier: Apache-2.0
"""The operator can force a loss of data, but the agent and `app check` report each one, and a salvage
needs the custodians. The tests are one story on a plain devnet."""
import json
import re
from collections.abc import Iterator

import pytest

from harness import Conn, parse_address
from owned_app import FRAME_BYTES, OwnedApp, backup_pb, owned_app
from scenario import await_state, members

SIGNED = " --identity owner.key --yes"


@pytest.fixture(scope="module")
def app(tmp_path_factory: pytest.TempPathFactory) -> Iterator[OwnedApp]:
    with owned_app(tmp_path_factory.mktemp("plain"), 3) as running:
        running.people.await_voters()
        running.people.fetch_shares()
        yield running


def await_report(app: OwnedApp, text: str) -> None:
    """Waits until the agent has logged a loss with this text. It must repeat none."""
    await_state("the agent reports the loss", lambda: text in app.log.read_text(), *members(app.net))
    logged = re.findall("agent.loss .*", app.log.read_text())
    assert len(logged) == len(set(logged)), logged
    done = app.owner("app check", code=None)
    message = next(line for line in logged if text in line).removeprefix("agent.loss ")
    assert (text if "majority" in text else message) in done.stdout + done.stderr  # With its dates.


def await_restore(app: OwnedApp) -> None:
    app.people.lose_all()
    app.people.give_shares()
    app.people.follow(app.people.recover_command, "awaiting-restore")


def test_a_lost_majority_is_reported(app: OwnedApp) -> None:
    assert "error" not in app.ask("kms.put('balance', '100')")
    for first in range(0, 20000, 250):  # More than one call of a restore writes.
        items = f"novakms.Item(str({first} + i), 'v') for i in range(250)"
        assert app.ask(f"any(kms.batch_put({items}))") == "False"
    app.people.take_backup()
    done = app.owner("app check")
    assert "loss" not in done.stdout + done.stderr and "agent.loss" not in app.log.read_text()
    *others, behind = app.net.nodes
    app.net.order(behind, "cut")
    await_state("a majority has the write", lambda: "error" not in app.ask("kms.put('balance', '0')"))
    for node in others:
        app.net.kill(node)
        app.net.stop_on_chain(node)
    app.people.nodes = [behind]
    app.net.order(behind, "heal")
    await_report(app, "lost a majority")


def test_a_node_without_the_data_does_not_deny_a_loss(app: OwnedApp) -> None:
    await_restore(app)
    done = app.owner("app check --strict", code=1)
    assert "cannot be ruled out" in done.stdout + done.stderr
    done = app.owner("restore ../operator/kms.backup --app novakms.app" + SIGNED, code=1)
    assert "the cluster's owner signs" in done.stderr


def interrupt_restore(app: OwnedApp) -> None:
    """Sends the operator's backup, and stops calling once the node has written some of its records."""
    text = json.loads(app.people.ctl("restore kms.backup --show-text --json"))["text"]
    request, parts = app.restore_request(
        "operator", text, terms={"hold_id": bytes.fromhex(re.findall(r"hold=(\w+)", text)[0])})
    with Conn(parse_address(app.people.nodes[0]["url"])) as conn:
        def has_written() -> bool:
            response = backup_pb.RestoreBackupResponse.FromString(
                conn.call_raw("BackupService/RestoreBackup", request.SerializeToString()))
            part = parts[response.left - 1] if response.left else b""
            request.head, request.body = part[4:FRAME_BYTES], part[FRAME_BYTES:]
            assert not response.is_done
            return bool(response.records)
        await_state("the node writes", has_written, every_s=0.01)


def test_the_operator_cannot_resume_with_half_a_backup(app: OwnedApp) -> None:
    interrupt_restore(app)
    refused = app.people.attempt("recovery resume" + SIGNED)
    assert refused.returncode != 0 and "only partly restored" in refused.stderr, refused.stderr


def test_a_full_restore_is_reported_with_its_date(app: OwnedApp) -> None:
    app.people.ctl("restore kms.backup" + SIGNED)
    app.people.follow(app.people.recover_command, "too-few-nodes",
                      {"instance-unreachable": app.people.send})
    await_report(app, "returned to the backup of 20")


def test_the_operator_alone_cannot_restore_a_trimmed_file(app: OwnedApp) -> None:
    people, file = app.people, app.people.home("operator") / "kms.backup"
    file.write_bytes(file.read_bytes()[:-10])
    await_restore(app)
    assert "incomplete" in people.attempt("restore kms.backup" + SIGNED).stderr
    refused = people.attempt("restore kms.backup --salvage" + SIGNED)
    assert refused.returncode != 0 and "only a part of the apps' data" in refused.stderr
    digest, = re.findall(r"0x\w{64}", people.ctl("backup --hash --salvage kms.backup"))
    for custodian in 1, 2, 3:
        people.ctl(f"approve --backup {digest} --identity key.txt --yes "
                   f"--text shares/share-{custodian}.txt", custodian)
    people.ctl("restore kms.backup --salvage" + SIGNED)
    await_report(app, "without a complete restore")
