# SPDX-License-Identifier: Apache-2.0
"""The tests of `src/sdk/install-check --packages`: the packages with the static programs, used as the
manual says. They fetch the SDKs' dependencies and pytest as a user would, unpinned."""
import json
import os
import shutil
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

import harness
import manual
from sdk_drivers import BUILD_SECONDS_MAX, blocks, first_key, shell

PACKAGES = Path(os.environ["NOVA_PACKAGES"])
TESTING = "docs/developers/testing.md"
PIP_INSTALL, NPM_INSTALL, GO_INSTALL = blocks(TESTING, "sh")
NOBODY = 65534
# The application sends SIGTERM to the agent, and exits with 7 when the agent has forwarded it.
SIGNAL = """
status=0
novakms-agent --dev-dir none -- node -e '
    process.on("SIGTERM", () => process.exit(7));
    process.kill(process.ppid);
    setTimeout(() => {}, 120_000)' || status=$?
echo "status $status"
"""


class User:
    """A user who is not root and has no compiler, in an empty project outside the checkout."""

    def __init__(self, home: Path) -> None:
        self.home = home
        self.project = home / "project"
        self.project.mkdir()
        shutil.copytree(PACKAGES, home / "packages", ignore=shutil.ignore_patterns("*.deb", "*.git"))
        (home / "bin").mkdir()
        for name in "bash", "sh", "node", "npm", "prlimit":
            (home / "bin" / name).symlink_to(shutil.which(name) or name)
        self.identity: dict[str, Any] = {}
        if os.geteuid() == 0:
            subprocess.run(["chown", "-hR", f"{NOBODY}:{NOBODY}", home], check=True)
            self.identity = {"user": NOBODY, "group": NOBODY, "extra_groups": []}

    def run(self, script: str) -> str:
        # The rest of the environment may say how to reach the registries.
        env = {name: value for name, value in os.environ.items()
               if not name.startswith(("NOVA", "PYTHON", "XDG_", "NODE_PATH", "TMPDIR"))}
        env.update(HOME=str(self.home), PATH=f"{self.home}/bin", PACKAGES=f"{self.home}/packages",
                   PIP_ONLY_BINARY=":all:", npm_config_audit="false", npm_config_update_notifier="false")
        done = subprocess.run(["prlimit", "--memlock=65536", "bash", "-ec", script], cwd=self.project,
                              env=env, capture_output=True, text=True, timeout=BUILD_SECONDS_MAX,
                              check=False, **self.identity)
        assert done.returncode == 0, script + done.stdout + done.stderr
        return str(done.stdout)


@pytest.fixture
def user() -> Iterator[User]:
    with tempfile.TemporaryDirectory(dir="/tmp") as home:  # pytest's directories are private.
        yield User(Path(home))


def has_the_programs(folder: Path) -> bool:
    """True if the commands are the programs themselves, not wrappers."""
    return all((folder / name).read_bytes() == (harness.BUILD / "bin" / name).read_bytes()
               for name in ("novakms-agent", "nova-kms", "novakmsctl"))


def test_pip_install_and_pytest(user: User) -> None:
    assert [PIP_INSTALL] == blocks("src/sdk/python/testing/README.md", "sh")
    (user.project / "test_app.py").write_text(blocks(TESTING, "python")[0])
    printed = user.run("/usr/bin/python3 -m venv env; . env/bin/activate\n" + PIP_INSTALL + SIGNAL)
    assert "status 7" in printed and has_the_programs(user.project / "env/bin")
    assert list(user.project.glob("env/lib/*/*/novakms-*.dist-info/notices/novakms-agent/NOTICE"))
    assert "1 passed" in user.run("env/bin/pytest test_app.py")  # The programs are not on the PATH.


def test_the_readmes_extras_name_the_wheel_with_the_agent(tmp_path: Path) -> None:
    """uv replaces an installed wheel by another file of the same version."""
    readme = (harness.ROOT / "src/sdk/python/README.md").read_text()
    wheel = readme.split("with an extra, as in `pip install ")[1].split("[")[0] + '"'
    listed = shell("/usr/bin/python3 -m zipfile -l " + wheel, tmp_path, PACKAGES=PACKAGES)
    assert "scripts/novakms-agent" in listed


def test_npm_install_and_node_test(user: User) -> None:
    assert [NPM_INSTALL] == blocks("src/sdk/typescript/testing/README.md", "sh")
    (user.project / "app.test.mjs").write_text(blocks(TESTING, "ts")[0])
    printed = user.run("echo {} >package.json\n" + NPM_INSTALL + "PATH=node_modules/.bin:$PATH" + SIGNAL)
    assert "status 7" in printed and has_the_programs(user.project / "node_modules/.bin")
    assert (user.project / "node_modules/novakms-agent-linux-x64/notices/novakms-agent/NOTICE").exists()
    assert "pass 1\n" in user.run("node --test app.test.mjs")


def test_the_archive_for_go(tmp_path: Path) -> None:
    """test_languages.py runs the Go helper with programs on the PATH."""
    found = shell(GO_INSTALL + "command -v nova-kms", tmp_path, PACKAGES=PACKAGES)
    assert tmp_path in Path(found).parents and has_the_programs(Path(found).parent)


def build_image(dockerfile: str, context: Path, stages: Path) -> tuple[Path, list[str]]:
    """Follows a Dockerfile without Docker. Returns the last stage's directory and the entry point.

    A directory stands for each stage, and this machine for its base image."""
    root = workdir = stages
    entrypoint: list[str] = []
    for line in filter(None, dockerfile.replace("\\\n", "").splitlines()):
        instruction, rest = line.split(" ", 1)
        words = rest.split()
        if instruction == "FROM":
            root = workdir = stages / (words[2] if len(words) > 1 else "last")
        elif instruction == "WORKDIR":
            workdir = root / rest.lstrip("/")
            workdir.mkdir(parents=True)
        elif instruction == "COPY":
            origin = stages / words.pop(0).removeprefix("--from=") if "--from=" in rest else context
            target = (root if words[-1].startswith("/") else workdir) / words[-1].lstrip("/")
            assert words[-1].endswith("/")
            target.mkdir(parents=True, exist_ok=True)
            for name in words[:-1]:
                source = Path(name) if name.startswith("/etc/") else origin / name.lstrip("/")
                if source.is_dir():
                    shutil.copytree(source, target, symlinks=True, dirs_exist_ok=True)
                else:
                    shutil.copy(source, target)
        elif instruction == "RUN":
            shell(rest, workdir)
        else:
            assert instruction == "ENTRYPOINT"
            entrypoint = [f"{root}{word}" if word.startswith("/") else word for word in json.loads(rest)]
    return root, entrypoint


@pytest.mark.parametrize("index,folder,language,file,begin", [
    (0, "python", "python", "app.py", ""),
    (1, "typescript", "ts", "app.mjs", "echo {} >package.json\n"),
    (2, "go", "go", "main.go", "go mod init app\n")], ids=["python", "typescript", "go"])
def test_the_tutorials_dockerfile(make_node: Any, tmp_path: Path, index: int, folder: str, language: str,
                                  file: str, begin: str) -> None:
    context = tmp_path / "context"
    context.mkdir()
    (context / file).write_text(blocks(f"src/sdk/{folder}/README.md", language)[0])
    shell(begin + manual.COPY_PACKAGES[index], context, PACKAGES=PACKAGES)
    if folder == "typescript":  # A development dependency, whose file the image's build cannot see.
        shell('''cp "$PACKAGES"/testing/linux-x64/*.tgz ../testing.tgz
                 npm install --save-dev ../testing.tgz && rm ../testing.tgz''',
              context, PACKAGES=PACKAGES)
    root, entrypoint = build_image(blocks(manual.TUTORIAL, "dockerfile")[index], context, tmp_path)
    assert not [*root.rglob("bin/nova-kms"), *root.rglob("bin/novakmsctl")]
    node = make_node()
    printed = manual.run_before_registration(entrypoint, node)
    assert first_key(node) in printed.split()
