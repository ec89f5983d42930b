# SPDX-License-Identifier: Apache-2.0
"""Runs buildah on a private image store, without a daemon or a container registry. The base images
come from debootstrap, so a build trusts only Debian's archive keys. Needs root."""
import contextlib
import fcntl
import hashlib
import json
import os
import re
import shlex
import shutil
import subprocess
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[2]
CACHE = Path(os.environ.get("NOVA_CACHE") or  # As in tools/internal/lib.sh.
             Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache", "nova-kms"), "image")
PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
AGE_S_MAX = 24 * 3600
SUITES = {"12": "bookworm", "13": "trixie"}
# The configuration of Debian's slim images, as far as a build notices it.
SLIM = {"etc/dpkg/dpkg.cfg.d/slim": "force-unsafe-io\npath-exclude /usr/share/man/*\n"
                                    "path-exclude /usr/share/locale/*\npath-exclude /usr/share/doc/*\n"
                                    "path-include /usr/share/doc/*/copyright\n",
        "etc/apt/apt.conf.d/slim": 'Acquire::Languages "none";\n'
                                   'APT::Keep-Downloaded-Packages "false";\n'}
# Build stages inherit these from the base image, so the Dockerfile needs no lines for ccache.
BASE_ENV = [f"PATH={PATH}", "CMAKE_C_COMPILER_LAUNCHER=ccache", "CCACHE_DIR=/mnt", "CCACHE_MAXSIZE=1G",
            "CCACHE_COMPILERCHECK=content", "CCACHE_DEPEND=1"]
# In these namespaces, no mount and no process outlives the command, even if it is killed.
UNSHARE = ["unshare", "--mount", "--pid", "--mount-proc", "--kill-child"]


class Failure(Exception):
    """Exits with an error message."""


def run(*words: str | Path) -> str:
    """Returns the command's standard output."""
    passed = "http_proxy", "https_proxy", "no_proxy", "STORAGE_DRIVER", "TMPDIR"
    env = {"PATH": PATH, **{name: os.environ[name] for name in passed if os.environ.get(name)}}
    done = subprocess.run([*UNSHARE, *words], env=env, stdin=subprocess.DEVNULL, capture_output=True,
                          errors="replace", umask=0o022, check=False)
    if done.returncode != 0:
        lines = [line for line in done.stdout.splitlines()
                 if not re.match(r"\[\d+/\d+\] (?!STEP)", line)]
        raise Failure("\n".join([f"{words[0]} failed with status {done.returncode}:", *lines[-60:],
                                 *done.stderr.splitlines()[-30:]]))
    return done.stdout


@contextlib.contextmanager
def locked(path: Path) -> Iterator[None]:
    with open(path, "w") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        yield


def arguments(context: Path) -> dict[str, str]:
    """Returns the defaults of the Dockerfile's build arguments."""
    text = (context / "Dockerfile").read_text(errors="replace")
    return {name: value.strip("\"'") for name, value in re.findall(r"^ARG (\w+)=?(\S*)", text, re.M)}


class Store:
    """Images and cached layers. Methods return an image's id or name, and raise Failure."""

    def __init__(self, directory: Path, objects: Path) -> None:
        self.dir, self.objects = directory, objects
        self.buildah = ["buildah", f"--root={directory}/images", f"--runroot={directory}/run"]

    def build(self, context: Path, *options: str) -> str:
        with tempfile.TemporaryDirectory() as work:
            run(*self.buildah, "build", "--isolation=chroot", "--pull=never", "--layers", "--force-rm",
                f"--volume={self.objects}:/mnt", f"--iidfile={work}/id", *options, context)
            return Path(work, "id").read_text().removeprefix("sha256:")

    def stage(self, context: Path, target: str | None, given: dict[str, str]) -> str:
        """Builds a stage of this project's Dockerfile, by default the last, with the given arguments."""
        defaults = arguments(context)
        if given.keys() - defaults:  # buildah only warns, and would keep the default trust root.
            raise Failure("the Dockerfile has no ARG " + ", ".join(sorted(given.keys() - defaults)))
        given = {**given, "BASE": self.debian(given.get("BASE", defaults["BASE"]))}
        # Without --file and --ignorefile, buildah prefers files that Docker does not read.
        return self.build(context, f"--file={context}/Dockerfile",
                          f"--ignorefile={context}/.dockerignore", f"--target={target or ''}",
                          *(f"--build-arg={name}={value}" for name, value in given.items()))

    def programs_arm64(self, context: Path, given: dict[str, str]) -> str:
        """Cross-compiles the agent and novakmsctl. The arguments are those of stage()."""
        given = {**given, "TOOLCHAIN": self.stage(context, "toolchain", given)}
        return self.build(context, f"--file={context}/tools/release/arm64/Dockerfile",
                          f"--ignorefile={context}/.dockerignore",
                          *(f"--build-arg={name}={value}" for name, value in given.items()))

    def extend(self, image: str, instructions: str) -> str:
        with tempfile.TemporaryDirectory() as context:
            Path(context, "Dockerfile").write_text(f"FROM {image}\n{instructions}\n")
            return self.build(Path(context))

    def config(self, image: str) -> dict[str, Any]:
        """Returns Env, Entrypoint and the other settings, as the OCI image format names them."""
        return dict(json.loads(run(*self.buildah, "inspect", "--type=image", image))["OCIv1"]["config"])

    @contextlib.contextmanager
    def container(self, image: str) -> Iterator[str]:
        name = run(*self.buildah, "from", "--pull=never", f"--name={os.urandom(8).hex()}", image).strip()
        try:
            yield name
        finally:
            run(*self.buildah, "rm", name)

    def mounted(self, container: str, script: str, path: Path) -> None:
        """Runs a shell script with the container's files in $root, and the path in $1."""
        buildah = shlex.join(self.buildah)
        run("sh", "-ec", f'root=$({buildah} mount "$0"); {script}; {buildah} umount "$0"',
            container, path)

    def export(self, image: str, target: Path) -> None:
        """Copies the image's files to a new directory."""
        with self.container(image) as container:
            self.mounted(container, 'cp -aT --reflink=auto "$root" "$1"; chmod 755 "$1"', target)

    def debian(self, image: str) -> str:
        """Returns the equivalent of one of Debian's slim images."""
        match = re.fullmatch(r"debian:(\d+)(\.\d+)?-slim(@sha256:[0-9a-f]{64})?", image)
        if not match or match[1] not in SUITES:
            raise Failure(f"{image}: this script can make only debian:12-slim and debian:13-slim")
        if match[2] or match[3]:
            print(f"    debootstrap makes the mirror's current release, not {image}")
        suite, mirror = SUITES[match[1]], os.environ.get("NOVA_DEBIAN_MIRROR", "").split()
        inputs = hashlib.sha256(repr((mirror, SLIM, BASE_ENV)).encode()).hexdigest()[:16]
        name, done = f"localhost/{suite}:{inputs}", self.dir / f"{suite}.{inputs}"
        with locked(self.dir / f"{suite}.lock"):
            if not done.exists():
                self.bootstrap(suite, mirror, name)
                done.touch()
        return name

    def bootstrap(self, suite: str, mirror: list[str], name: str) -> None:
        print(f"    debootstrap {suite}", flush=True)
        with tempfile.TemporaryDirectory(dir=self.dir) as work, self.container("scratch") as container:
            root = Path(work, "root")
            for path, text in SLIM.items():
                (root / path).parent.mkdir(parents=True)
                (root / path).write_text(text)
            run("debootstrap", "--variant=minbase", "--force-check-gpg", suite, root, *mirror)
            self.mounted(container, 'rm "$1"/var/cache/apt/archives/*.deb; cp -aT "$1" "$root"', root)
            run(*self.buildah, "config", *(f"--env={item}" for item in BASE_ENV), container)
            run(*self.buildah, "commit", container, name)

    def interpreters(self) -> str:
        """Returns Debian 13 with Python and Node.js, which replaces the tutorial's base images."""
        with locked(self.dir / "interpreters.lock"):
            return self.extend(self.debian("debian:13-slim"),
                               "RUN apt-get update && DEBIAN_FRONTEND=noninteractive apt-get install -y "
                               "--no-install-recommends ca-certificates python3-venv nodejs npm")


@contextlib.contextmanager
def open_store(cache: Path = CACHE) -> Iterator[Store]:
    """Concurrent builds share the store. It is emptied when it is a day old, after the running builds
    have finished, so that images get Debian's security updates and old layers do not pile up."""
    if os.geteuid() != 0:
        raise Failure("debootstrap and chroot need root")
    for tool in "buildah", "debootstrap", "unshare", "readelf":
        if shutil.which(tool, path=PATH) is None:
            raise Failure(f"{tool} is missing: run tools/setup --release")
    cache = cache.resolve()
    for folder in reversed(cache.parents):
        if not folder.exists():  # Under sudo -E, the user's other tools must still write there.
            folder.mkdir(exist_ok=True)
            os.chown(folder, folder.parent.stat().st_uid, folder.parent.stat().st_gid)
    cache.mkdir(mode=0o700, exist_ok=True)  # The images contain set-user-ID programs.
    store = Store(cache / "store", cache / "ccache")
    store.objects.mkdir(exist_ok=True)
    created = store.dir / "created"
    with open(cache / "users.lock", "w") as users:
        with locked(cache / "open.lock"):
            if not created.exists() or time.time() - created.stat().st_mtime > AGE_S_MAX:
                fcntl.flock(users, fcntl.LOCK_EX)
                run("rm", "-rf", "--one-file-system", store.dir)
                store.dir.mkdir()
                created.touch()
            fcntl.flock(users, fcntl.LOCK_SH)
        yield store
