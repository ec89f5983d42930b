# SPDX-License-Identifier: Apache-2.0
"""The Debian packages of this build, installed by dpkg into a root of their own, and used from there."""
import hashlib
import pathlib
import re
import subprocess

import pytest

import harness
from harness import ROOT
from test_sdk import app_file

VERSION = re.findall(r"project\(nova-kms VERSION (\S+)", (ROOT / "CMakeLists.txt").read_text())[0]
NAMES = ["libnovakms-dev", "libnovakms0", "nova-kms", "novakms-tools"]
pytestmark = pytest.mark.optimized  # tools/package refuses a build with a sanitizer.


def run(*command: object, **env: str) -> str:
    done = subprocess.run(list(map(str, command)), capture_output=True, text=True, check=False,
                          timeout=harness.DEADLINE_S, env=harness.plain_environment(env))
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def dpkg(root: pathlib.Path, *arguments: object) -> None:
    """What the packages depend on is this machine's, outside that root."""
    (root / "var/lib/dpkg").mkdir(parents=True, exist_ok=True)
    run("dpkg", f"--root={root}", f"--log={root}/log",
        "--force-depends,not-root,bad-path,script-chrootless", "--path-include=*", *arguments)


@pytest.fixture(scope="module")
def packages(tmp_path_factory: pytest.TempPathFactory) -> dict[str, pathlib.Path]:
    out = tmp_path_factory.mktemp("packages")
    run(ROOT / "tools/package", "--build", harness.BUILD, "--out", out, "--no-sdks", NOVA_SETUP="no")
    sums = {f"{hashlib.sha256(path.read_bytes()).hexdigest()}  {path.name}"
            for path in out.glob("*.deb")}
    assert set((out / "SHA256SUMS").read_text().splitlines()) == sums
    return {path.name.split("_")[0]: path for path in out.iterdir() if path.name != "SHA256SUMS"}


@pytest.fixture(scope="module")
def root(packages: dict[str, pathlib.Path], tmp_path_factory: pytest.TempPathFactory) -> pathlib.Path:
    path = tmp_path_factory.mktemp("root")
    dpkg(path, "--install", *packages.values())
    return path


def test_all_have_one_version(packages: dict[str, pathlib.Path], root: pathlib.Path) -> None:
    assert sorted(packages) == NAMES
    for path in packages.values():
        assert run("dpkg-deb", "--field", path, "Version") == VERSION + "\n"
        assert "libuv1" in run("dpkg-deb", "--field", path, "Depends")
    for name in "nova-kms", "novakmsctl", "novakms-agent":
        assert run(root / "usr/bin" / name, "--version").split()[1] == VERSION
        assert (root / f"usr/share/man/man1/{name}.1.gz").exists()


def test_the_agent_has_no_stand_in_for_an_enclave(root: pathlib.Path) -> None:
    agent = root / "usr/bin/novakms-agent"
    assert b"simulate" not in agent.read_bytes() and "--log-vsock" in run(agent, "--help")


def test_a_program_is_built_with_the_library(root: pathlib.Path, node: harness.Node) -> None:
    page = (ROOT / "docs/developers/libnovakms.md").read_text()
    example = re.findall(r"```c\n(.*?)```", page, re.S)[0]
    (root / "app.c").write_text(example)
    flags = run("pkg-config", "--cflags", "--libs", "novakms",
                PKG_CONFIG_PATH=f"{root}/usr/lib/pkgconfig")
    run("cc", "-o", root / "app", root / "app.c", *flags.split())
    command = root / "app", app_file(root), node.dir
    assert "has a card" in run(*command, LD_LIBRARY_PATH=f"{root}/usr/lib")
    flags = run("pkg-config", "--cflags", "--libs", "--static", "novakms",
                PKG_CONFIG_PATH=f"{root}/usr/lib/pkgconfig").replace("-lnovakms", "-l:libnovakms.a")
    run("cc", "-o", root / "app", root / "app.c", *flags.split())
    assert "has a card" in run(*command)


def test_the_node_takes_what_unit_and_settings_say(root: pathlib.Path) -> None:
    text = (root / "usr/lib/systemd/system/nova-kms.service").read_text()
    unit = dict(re.findall(r"^(\w+)=(.*)", text, re.M))
    settings = dict(re.findall(r"^#(\w+)=(.*)", (root / unit["EnvironmentFile"][1:]).read_text(), re.M))
    program, variable = unit["ExecStart"].split()
    flags = settings.pop(variable[1:]).replace("/var/lib/" + unit["StateDirectory"], str(root)).split()
    assert str(root) in flags
    run(root / program[1:], "--check-config", *flags, **settings)
    defaults = run(root / program[1:], "--check-config")
    assert settings.pop("MAX_STORE_BYTES") == str(1 << 30)  # Lowered on a machine with little memory.
    for name, value in settings.items():
        assert re.search(rf"{name}\W+{re.escape(value)}\b", defaults), defaults


def test_settings_stay_until_a_purge(packages: dict[str, pathlib.Path], tmp_path: pathlib.Path) -> None:
    settings = tmp_path / "etc/default/nova-kms"
    dpkg(tmp_path, "--install", packages["nova-kms"])
    settings.write_text("LOG_LEVEL=DEBUG\n")
    dpkg(tmp_path, "--install", packages["nova-kms"])
    dpkg(tmp_path, "--remove", "nova-kms")
    assert settings.read_text() == "LOG_LEVEL=DEBUG\n" and not (tmp_path / "usr").exists()
    dpkg(tmp_path, "--purge", "nova-kms")
    assert not settings.exists()
