# SPDX-License-Identifier: Apache-2.0
"""What `tools/devnet enclave` takes from a Dockerfile, and the root in which it runs such an image.
The developer's folder stands for the last WORKDIR, and this machine's other files for the base image."""
from __future__ import annotations

import json
import os
import pathlib
import re
import shlex
from collections.abc import Iterator
from typing import NamedTuple

from devnet_base import Failure

DOCKER_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"


class Settings(NamedTuple):
    command: list[str]
    env: dict[str, str] = {"PATH": DOCKER_PATH}
    workdir: str | None = None  # None: there is no Dockerfile, and the folder stands for /.


def read_dockerfile(path: pathlib.Path) -> Settings:
    def expand(value: str) -> str:
        return re.sub(r"\$(?:(\w+)|\{(\w+)\})",
                      lambda name: env.get(str(name[1] or name[2]), ""), value)

    try:
        text = re.sub(r"(?m)^\s*#.*\n", "", path.read_text("utf-8-sig", "replace"))
    except OSError as error:
        raise Failure(f"cannot read the Dockerfile: {error.strerror}. Write one as in "
                      "docs/developers/tutorial.md, or give the image's command") from None
    stage = re.split(r"(?im)^\s*FROM\s", re.sub(r"\\\s*\n", " ", text))[-1]
    env, workdir, commands = {"PATH": DOCKER_PATH}, "/", {}
    for word, rest in re.findall(r"(?im)^\s*(ENV|WORKDIR|ENTRYPOINT|CMD)\s+(.*\S)", stage):
        try:
            if word.upper() == "ENV":
                pairs = ([item.split("=", 1) for item in shlex.split(rest)] if "=" in rest.split()[0]
                         else [rest.split(None, 1)])
                env.update({name: expand(value) for name, value in pairs})
            elif word.upper() == "WORKDIR":
                workdir = os.path.normpath(os.path.join(workdir, expand(rest.strip('"'))))
            else:
                commands[word.upper()] = list(map(str, json.loads(rest)))
        except (TypeError, ValueError):
            raise Failure(f"Dockerfile: {word} {rest}: write ENV NAME=VALUE, and a command as a "
                          "JSON array") from None
    if commands.get("CMD") and commands.get("ENTRYPOINT"):
        raise Failure("Dockerfile: nitro-cli uses CMD instead of ENTRYPOINT; move the words of CMD to "
                      "the end of ENTRYPOINT")
    command = commands.get("CMD") or commands.get("ENTRYPOINT")
    if not command or not command[0].startswith("/"):
        raise Failure("Dockerfile: ENTRYPOINT must begin with the agent's absolute path, because an "
                      "enclave's init ignores PATH and WORKDIR")
    return Settings(command, env, workdir)


def mounts(source: pathlib.Path, target: pathlib.Path, workdir: str) -> Iterator[str]:
    """Gives the target an entry for each of the source's that it lacks. Yields the commands that mount
    them, which must run in a private mount namespace."""
    for path in sorted(source.iterdir()):
        own = target / path.name
        if os.path.lexists(own):
            if own.is_dir() and not own.is_symlink() and path.is_dir() and str(path) != workdir:
                yield from mounts(path, own, workdir)
        elif path.is_symlink():
            own.symlink_to(os.path.realpath(path))
        elif os.access(path, os.R_OK):
            own.mkdir() if path.is_dir() else own.touch()
            yield shlex.join(["mount", "--rbind", str(path), str(own)])


def enter(root: pathlib.Path, workdir: str) -> list[str]:
    """Returns the words that run the rest of a command line in the root, as root of a user namespace or
    of the machine. No mount is visible outside, so deleting the root afterwards is safe."""
    script = [*mounts(pathlib.Path("/"), root, workdir), 'exec chroot "$0" "$@"']
    return ["unshare", "--mount", "--propagation=private", "sh", "-ec", "\n".join(script), str(root)]
