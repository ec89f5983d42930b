# SPDX-License-Identifier: Apache-2.0
"""A development node in daily use: as a service, across restarts, and in a directory that is cleaned."""
import os
import pathlib
import shutil
import socket
import subprocess
import tempfile
from typing import Any

import pytest

import harness
from agent_process import Agent, fails
from harness import Node, eventually
from test_cli import DONE, PERMISSION, run

SERVICE_USER, OTHER_USER = 61234, 61235


def ctl(node: Node, *arguments: object) -> bytes:
    done = run("--dev-dir", node.dir, *arguments)
    assert done.returncode == DONE, done.stderr
    return bytes(done.stdout)


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root")
def test_root_calls_the_node_of_a_service_user(make_node: Any, tmp_path: pathlib.Path) -> None:
    """As systemd's DynamicUser leaves it: a link to a directory whose files are another user's."""
    node = make_node()
    for path in node.dir, *node.dir.iterdir():
        os.chown(path, SERVICE_USER, SERVICE_USER)
    link = tmp_path / "nova-kms"
    link.symlink_to(node.dir)
    for words in ["derive", "disk"], ["backup", f"{tmp_path}/backup"], ["permit", node.wallet]:
        assert run("--dev-dir", link, *words).returncode == DONE, words
    with Agent("--dev-dir", link) as agent:
        agent.call("WhoAmI")

    # The exception covers only that directory's owner, and only with --dev-dir.
    alone = run("--server", node.info["rpc"], "--server-wallet", node.wallet, "--identity",
                link / "app.key", "whoami")
    os.chown(link / "app.key", OTHER_USER, OTHER_USER)
    for done in alone, run("--dev-dir", link, "whoami"):
        assert done.returncode == PERMISSION and b"belongs to another user" in done.stderr


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root")
def test_another_user_is_not_told_to_start_the_node(node: Node) -> None:
    with open(harness.program("novakmsctl"), "rb") as program:  # Its directory may be closed too.
        done = subprocess.run([f"/proc/self/fd/{program.fileno()}", "--dev-dir", node.dir, "status"],
                              pass_fds=[program.fileno()], user=OTHER_USER, capture_output=True,
                              text=True, env=harness.plain_environment(), timeout=harness.DEADLINE_S)
    assert "only the development node's user and root" in done.stderr and "running" not in done.stderr
    assert done.returncode == PERMISSION


def occupied(address: tuple[str, int]) -> socket.socket:
    """Keeps a port from being assigned again, without listening on it."""
    held = socket.socket()
    held.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    held.bind(address)
    return held


def test_the_agent_follows_a_restarted_node(make_node: Any) -> None:
    node = make_node()
    with Agent("--dev-dir", node.dir) as agent:
        key = agent.call("Derive", path=b"disk").key
        agent.call("Put", key=b"kept", value=b"yes")
        node.stop()
        with occupied(node.rpc):
            with fails("UNAVAILABLE"):
                agent.call("WhoAmI")
            node.start()
            assert agent.call("Derive", path=b"disk").key == key
            assert agent.call("Get", key=b"kept").value == b"yes"

        node.stop()
        shutil.rmtree(node.dir)
        node.start()
        # The registry file is cached for a tenth of a second.
        eventually("the new node is accepted", lambda: agent.begin("WhoAmI").exception() is None)
        assert agent.call("WhoAmI").wallet.hex() in ctl(node, "whoami").decode()
        with fails("NOT_FOUND"):
            agent.call("Get", key=b"kept")


def refusal(name: str, *arguments: Any) -> str:
    done = subprocess.run([harness.program(name), *arguments], capture_output=True, text=True,
                          check=False, env=harness.plain_environment(), timeout=harness.DEADLINE_S)
    assert done.returncode != 0
    return done.stderr


def is_held(directory: pathlib.Path) -> bool:
    """Whether systemd-tmpfiles would skip it."""
    return subprocess.run(["flock", "--nonblock", directory, "true"], check=False).returncode == 1


def test_a_node_survives_the_loss_of_its_side_files(make_node: Any) -> None:
    node = make_node()
    ctl(node, "put", "kept", "yes")
    node.stop()
    node.start()
    assert is_held(node.dir)
    for name in "lock", "node.json", "data.backup":
        (node.dir / name).unlink()
    assert "another node runs" in refusal("nova-kms", "--dev", "--dir", node.dir, "--rpc",
                                          node.info["rpc"], "--http", "127.0.0.1:0")
    eventually("node.json is back", (node.dir / "node.json").exists)
    assert ctl(node, "get", "kept") == b"yes"
    node.stop()
    node.start()
    assert ctl(node, "get", "kept") == b"yes"


def test_the_agent_survives_the_loss_of_its_socket(node: Node) -> None:
    with Agent("--dev-dir", node.dir, "--", "cat") as agent:
        agent.logged("agent.ready")
        assert is_held(agent.socket.parent)
        moved = agent.socket.parent.rename(agent.socket.parent.with_suffix(".cleaned"))  # In one step.
        shutil.rmtree(moved)
        agent.logged("created again")
        agent.call("WhoAmI")
    assert not agent.socket.parent.exists()


def test_the_agent_starts_after_a_kill_without_its_lock_file(node: Node) -> None:
    with tempfile.TemporaryDirectory() as name:
        with socket.socket(socket.AF_UNIX) as killed:
            killed.bind(name + "/s")
        with Agent("--dev-dir", node.dir, "--socket", name + "/s") as agent:
            os.unlink(name + "/s.lock")
            assert "in use" in refusal("novakms-agent", "--dev-dir", node.dir, "--socket", name + "/s",
                                       "--", "true")
            agent.call("WhoAmI")


def status_page(node: Node) -> str:
    return str(node.get("/", headers={"Accept": "text/html"})[2].decode())


def test_the_page_and_the_log_report_no_false_problems(node: Node) -> None:
    page = status_page(node)
    assert "MASTER_SECRET_HEX" in page and "Saved in the node's directory" in page
    for untrue in "cannot be recovered", "lost", "on chain", "KMS registry":
        assert untrue not in page
    assert "node.unavailable" not in node.output()


def test_the_log_says_when_keys_change(tmp_path: pathlib.Path) -> None:
    node = Node(tmp_path / "kms", start=False)
    del node.env["MASTER_SECRET_HEX"]
    shutil.rmtree(node.dir)
    try:
        node.start()
        assert "new, and keys stay the same from now on" in node.output()
        assert "master.key" in status_page(node)
        key = ctl(node, "derive", "disk")
        (node.dir / "master.key").unlink()
        eventually("the warning", lambda: "was removed: keys change at the next start" in node.output())
        node.stop()
        node.start()
        assert ctl(node, "derive", "disk") != key
        assert "keys differ from earlier starts" in node.output() and "the same" not in node.output()
    finally:
        node.stop()


def test_a_restart_keeps_versions(make_node: Any) -> None:
    node = make_node()
    wallet, conn = node.new_app()
    with conn:
        plain = conn.call("Put", key=b"plain", value=b"v").stamp
        lock = conn.call("PutIf", key=b"lock", value=b"v", ttl_ms=3600000, condition=harness.IF_ABSENT)
    for _ in range(2):
        ctl(node, "delete", "other")
        node.stop()
        node.start()
    with node.connect(wallet) as conn:
        read = conn.call("GetLatest", key=b"plain", seen=lock.stamp)
        assert read.version == plain and not read.may_miss
        conn.call("DeleteIf", key=b"lock", condition=harness.IF_VERSION, version=lock.version)
        again = conn.call("PutIf", key=b"lock", value=b"v", condition=harness.IF_ABSENT)
        assert again.version.hlc > lock.version.hlc
    assert b" 0 of 200000" in ctl(node, "usage")  # Tombstones do not pile up over restarts.
