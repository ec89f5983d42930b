# SPDX-License-Identifier: Apache-2.0
"""The operator can force a loss of data, but the agent and `app check` report each one, and a salvage
needs the custodians. The tests are one story on a plain devnet."""
import re
from collections.abc import Iterator

import pytest

from owned_app import OwnedApp, owned_app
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
    assert text in done.stdout + done.stderr


def await_restore(app: OwnedApp) -> None:
    app.people.lose_all()
    app.people.give_shares()
    app.people.follow(app.people.recover_command, "awaiting-restore")


def test_a_lost_majority_is_reported(app: OwnedApp) -> None:
    assert "error" not in app.ask("kms.put('balance', '100')")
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


def test_a_full_restore_is_reported_with_its_date(app: OwnedApp) -> None:
    await_restore(app)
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
