# SPDX-License-Identifier: Apache-2.0
"""`novakmsctl app allow` warns of an image whose command cannot start the agent. It does so before it
reads the chain, so these tests name none."""
import gzip
import json
import os
import pathlib

import pytest

from harness import program
from platform_image import FILE
from scenario import run
from enclave_image import Boot, cpio

AGENT = "/app/bin/novakms-agent"
COMMANDS = [
    (f"{AGENT} --app /app/novakms.app -- server --app other.app", ""),
    (f"/bin/sh -c {AGENT}", ""),
    ("novakms-agent --app /app/novakms.app", "ignores the image's PATH"),
    ("./bin/novakms-agent --app /app/novakms.app", "not find ./bin/novakms-agent."),
    (f"{AGENT} --app novakms.app", "not find novakms.app."),
    (f"{AGENT} --app=novakms.app", "not find novakms.app."),
    ("python\x1b[2J app.py", "is python\\x1b[2J, not novakms-agent")]


def check(file: pathlib.Path, expected: str) -> None:
    said = run(program("novakmsctl"), "app", "allow", file, cwd=file.parent, code=2).stderr
    assert "cannot be used" not in said and expected in said and ("warning" in said) == bool(expected)


def image(folder: pathlib.Path, command: str, config: object = None, agent: str = AGENT) -> pathlib.Path:
    """With Docker's settings, the ramdisk is compressed, so that only they can be read."""
    archive = cpio([("rootfs" + agent, FILE, os.urandom(8001)), ("rootfs/app/novakms.app", FILE, b"x"),
                    ("cmd", FILE, command.replace(" ", "\n").encode() + b"\n")])
    (folder / "kernel").write_text("kernel")
    boot = Boot(folder / "kernel", "quiet", [cpio([]), gzip.compress(archive) if config else archive])
    (folder / "app.eif").write_bytes(boot.eif({"Config": config}))
    return folder / "app.eif"


@pytest.mark.parametrize("command, expected", [
    *COMMANDS, ("/usr/bin/novakms-agent", "not find /usr/bin/novakms-agent."),
    ("app/bin/novakms-agent --app app/novakms.app", ""), (AGENT + " x" * 5000, "")],
    ids=lambda text: str(text)[:60])
def test_the_ramdisk(tmp_path: pathlib.Path, command: str, expected: str) -> None:
    check(image(tmp_path, command), expected)


@pytest.mark.parametrize("command", ["novakms-agent", "/bin/novakms-agent"])
def test_init_finds_the_agent_in_usr_bin(tmp_path: pathlib.Path, command: str) -> None:
    check(image(tmp_path, command, agent="/usr/bin/novakms-agent"), "")


@pytest.mark.parametrize("command, expected", COMMANDS)
def test_dockers_settings(tmp_path: pathlib.Path, command: str, expected: str) -> None:
    config = {"Entrypoint": command.split(" "), "Cmd": None, "WorkingDir": "/app"}
    check(image(tmp_path, command, config), expected)


def test_a_cmd_replaces_the_entrypoint(tmp_path: pathlib.Path) -> None:
    config = {"Entrypoint": [AGENT, "--"], "Cmd": ["server"]}
    check(image(tmp_path, "server", config), "uses CMD instead of ENTRYPOINT")
    (tmp_path / "described.json").write_text(json.dumps({
        "Measurements": {f"PCR{n}": "ab" * 48 for n in range(3)},
        "Metadata": {"DockerInfo": {"Config": config}}}))
    check(tmp_path / "described.json", "uses CMD instead of ENTRYPOINT")
