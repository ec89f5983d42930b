# SPDX-License-Identifier: Apache-2.0
"""The tests of `src/sdk/install-check --packages`: the packages with the static programs, used as the
manual says. They fetch the SDKs' dependencies and pytest as a user would, unpinned."""
import json
import os
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

import harness
import manual
import sdk_app
from sdk_drivers import BUILD_SECONDS_MAX, blocks, first_key, shell

sys.path.append(str(harness.ROOT / "tools/release"))

from image_store import PATH, UNSHARE, Store, open_store  # noqa: E402

CERTIFICATES = "/etc/ssl/certs/ca-certificates.crt"
REGISTRIES = "PIP_INDEX_URL", "npm_config_registry", "NPM_CONFIG_REGISTRY", "GOPROXY"
PACKAGES = Path(os.environ["NOVA_PACKAGES"])
TESTING = "docs/developers/testing.md#test-your-application"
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
    sdk_app.write_file(user.project)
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
    sdk_app.write_file(user.project)
    (user.project / "app.test.mjs").write_text(blocks(TESTING, "ts")[0])
    printed = user.run("echo {} >package.json\n" + NPM_INSTALL + "PATH=node_modules/.bin:$PATH" + SIGNAL)
    assert "status 7" in printed and has_the_programs(user.project / "node_modules/.bin")
    assert (user.project / "node_modules/novakms-agent-linux-x64/notices/novakms-agent/NOTICE").exists()
    assert "pass 1\n" in user.run("node --test app.test.mjs")


def test_the_archive_for_go(tmp_path: Path) -> None:
    """test_languages.py runs the Go helper with programs on the PATH."""
    found = shell(GO_INSTALL + "command -v nova-kms", tmp_path, PACKAGES=PACKAGES)
    assert tmp_path in Path(found).parents and has_the_programs(Path(found).parent)


@pytest.fixture(scope="module")
def store() -> Iterator[Store]:
    if os.geteuid() != 0:
        pytest.skip("debootstrap and chroot need root")
    with open_store() as opened:
        yield opened


def build_image(store: Store, context: Path) -> str:
    """Builds the context's Dockerfile. Debian 13's Python and Node.js replace the base images, and this
    machine's Go is mounted with its caches, because compiling gRPC takes a minute."""
    go = json.loads(shell("go env -json GOROOT GOCACHE GOMODCACHE", context))
    # Debian's GOROOT links to files in /usr/share.
    read_only = {go["GOROOT"], str(Path(go["GOROOT"], "src").resolve().parent), CERTIFICATES}
    volumes = [go["GOCACHE"], go["GOMODCACHE"], *read_only]
    env = {**go, "PATH": f"{go['GOROOT']}/bin:{PATH}", "PIP_CERT": CERTIFICATES,
           "NODE_EXTRA_CA_CERTS": CERTIFICATES, "npm_config_audit": "false",
           **{name: os.environ[name] for name in REGISTRIES if name in os.environ}}
    settings = " ".join(f"{name}={shlex.quote(value)}" for name, value in env.items())
    base = store.extend(store.interpreters(), "ENV " + settings)
    options = [f"--volume={path}:{path}:{'ro' if path in read_only else 'rw'}" for path in volumes]
    for name in re.findall(r"^FROM (\S+)", (context / "Dockerfile").read_text(), re.M):
        image = store.debian(name) if name.startswith("debian:") else base
        options.append(f"--build-context={name}=container-image://{image}")
    return store.build(context, "--layers=false", *options)


@pytest.mark.parametrize("index,folder,language,file,begin", [
    (0, "python", "python", "app.py", ""),
    (1, "typescript", "ts", "app.mjs", "echo {} >package.json\n"),
    (2, "go", "go", "main.go", "go mod init app\n")], ids=["python", "typescript", "go"])
def test_the_tutorials_dockerfile(make_node: Any, store: Store, tmp_path: Path, index: int, folder: str,
                                  language: str, file: str, begin: str) -> None:
    context = tmp_path / "context"
    context.mkdir()
    sdk_app.write_file(context)
    (context / file).write_text(blocks(f"src/sdk/{folder}/README.md", language)[0])
    shell(begin + manual.COPY_PACKAGES[index], context, PACKAGES=PACKAGES)
    if folder == "typescript":  # A development dependency, whose file the image's build cannot see.
        shell('''cp "$PACKAGES"/testing/linux-x64/*.tgz ../testing.tgz
                 npm install --save-dev ../testing.tgz && rm ../testing.tgz''',
              context, PACKAGES=PACKAGES)
    (context / "Dockerfile").write_text(manual.DOCKERFILES[index])
    image, node = build_image(store, context), make_node()
    with store.container(image) as container:
        # unshare ignores SIGTERM, which timeout follows with SIGKILL.
        inside = ["timeout", "--foreground", "--kill-after=1", str(BUILD_SECONDS_MAX), *UNSHARE,
                  *store.buildah, "run", "--isolation=chroot", "--cap-add=CAP_IPC_LOCK",
                  f"--volume={node.dir}:{node.dir}", container, "--"]
        files = subprocess.check_output([*inside, "find", "/app", CERTIFICATES], text=True)
        assert "bin/novakms-agent\n" in files and not re.search(r"bin/(nova-kms|novakmsctl)\n", files)
        printed = manual.run_before_registration(store.config(image)["Entrypoint"], node, *inside)
    assert first_key(node) in printed.split()
