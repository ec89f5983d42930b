# SPDX-License-Identifier: Apache-2.0
"""Clients of every language behind one face. A driver (tests/sdk/) is a program that answers each line
of JSON with one:

    {"method": "Get", "request": {...}, "timeoutMs": 1000}    messages are in protobuf's JSON
    {"response": {...}}   or   {"code": 5, "message": "..."}

An SDK's driver adds reason, retryable, retryAfterMs, maybeExecuted, mayMiss, conditionFailed, version
and lockLost to an error. It responds to List with all pages, and cancels its call at SIGUSR2. It also
takes these compound methods, whose arguments are beside "method":

    Increment (key, ttlMs, attempts)           updates a decimal counter: {"value", "calls"}
    Acquire, TryAcquire (key, ttlMs, skewMs)   {"token", "remainingMs"}, or {"busy": true}
    Renew, Release, Lease                      the same, for the latest lock; Lease only reports
    BecomeUser (uid)                           calls setuid: {"uid"}, or {"disabled": why}

A failed item of BatchPut has a stamp if it is maybeExecuted. sdk_keys.py describes the orders for named
keys, sdk_app.py those for a connected client, and sdk_schnorr.py and sdk_features.py some more.

A stock client's driver also takes the methods Identity (use the certificates in "dir" from now on), Load
(write without end, four at a time) and Count (how those went).
"""
import base64
import contextlib
import json
import os
import re
import select
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import harness
from harness import DEADLINE_S, ROOT, program

SDK = ROOT / "src/sdk"
DRIVERS = ROOT / "tests/sdk"
PYTHON = ROOT / ".cache/sdk/venv/bin/python"
# The Python drivers' path. Bytecode is written for it, because compiling web3.py takes seconds.
PYTHON_ENV = {"PYTHONPATH": f"site:{ROOT}/.cache/sdk/ecosystems", "PYTHONDONTWRITEBYTECODE": ""}
BUILD_SECONDS_MAX = 900  # Go compiles gRPC when its cache is empty.


def shell(script: str, cwd: Path, **env: Any) -> str:
    """Runs lines as a reader would, with the SDKs' tools and the built programs on the path."""
    built = [str(harness.BUILD / "bin")]
    env = {**os.environ, "PATH": ":".join([*built, os.environ["PATH"]]), **env}
    done = subprocess.run(["bash", "-ec", '. "$0"\n' + script, SDK / "env.sh"], cwd=cwd, env=env,
                          capture_output=True, text=True, timeout=BUILD_SECONDS_MAX, check=False)
    assert done.returncode == 0, script + done.stdout + done.stderr
    return done.stdout


def page_text(page: str) -> str:
    """A page, or for PATH#ANCHOR one of its second-level sections."""
    path, _, anchor = page.partition("#")
    text = (ROOT / path).read_text()
    if not anchor:
        return text
    section, = (part for part in text.split("\n## ")[1:]
                if re.sub(r"[^\w -]", "", part.split("\n")[0]).lower().replace(" ", "-") == anchor)
    return section


def blocks(page: str, language: str) -> list[str]:
    """The fenced examples of a page or section in one language."""
    return re.findall(r"^```%s\n(.*?)^```" % language, page_text(page), re.M | re.S)


def ctl(node: harness.Node, *words: Any, stdin: bytes = b"") -> Any:
    command = [program("novakmsctl"), "--dev-dir", node.dir, "--json", "--timeout", "2m", *words]
    return json.loads(subprocess.run(command, input=stdin, capture_output=True, timeout=DEADLINE_S,
                                     env=harness.plain_environment(), check=False).stdout)


def first_key(node: harness.Node) -> str:
    """What every page's example prints."""
    return str(ctl(node, "derive", "signing-key", "--context", "payments", "--kdf", "nova-v2")["key"])


@contextlib.contextmanager
def running(*command: Any, **options: Any) -> Iterator["subprocess.Popen[str]"]:
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
                          **options) as process:
        try:
            yield process
        finally:
            process.terminate()


@contextlib.contextmanager
def agent(node: harness.Node, socket: Path, *options: Any) -> Iterator[Path]:
    """A real agent, from when it has keys to give."""
    with running(program("novakms-agent"), "--dev-dir", node.dir, "--socket", socket, "--wait", "2m",
                 *options, "--", "sh", "-c", "echo {}; exec cat",
                 env=harness.plain_environment()) as process:
        Driver(process).hear()
        yield socket


class Driver:
    def __init__(self, process: "subprocess.Popen[str]") -> None:
        self.process = process
        self.unread = b""  # Buffered here, because select does not see into a file object's buffer.

    def say(self, **line: Any) -> None:
        print(json.dumps(line, default=lambda data: base64.b64encode(data).decode()),
              file=self.process.stdin, flush=True)

    def has_spoken(self) -> bool:
        return bool(self.unread or select.select([self.process.stdout], [], [], 0)[0])

    def hear(self) -> Any:
        assert self.process.stdout
        while b"\n" not in self.unread:
            assert select.select([self.process.stdout], [], [], DEADLINE_S)[0], "no line came in time"
            data = os.read(self.process.stdout.fileno(), 1 << 20)
            assert data, "the process has exited"
            self.unread += data
        line, self.unread = self.unread.split(b"\n", 1)
        return json.loads(line)

    def begin(self, method: str, request: Any = None, seconds: float = DEADLINE_S, **more: Any) -> None:
        self.say(method=method, request=request or {}, timeoutMs=int(seconds * 1000), **more)

    def call(self, method: str, request: Any = None, **more: Any) -> Any:
        self.begin(method, request, **more)
        return self.hear()


class Project:
    """A folder in which programs of each language find their SDK, without a network: Python and Node
    that of src/sdk/package, Go that of the checkout."""

    def __init__(self, folder: Path) -> None:
        self.dir = folder
        shell('''"$SDK/package" packages
                 /usr/bin/python3 -m zipfile -e packages/*.whl site
                 /usr/bin/python3 -m zipfile -e packages/testing/*.whl site
                 mkdir -p node_modules/novakms{,-testing}
                 tar -xf packages/testing/*.tgz -C node_modules/novakms-testing --strip-components=1
                 tar -xf packages/*.tgz -C node_modules/novakms --strip-components=1
                 ln -s "$SDK"/typescript/node_modules/{@*,ethers,viem} node_modules/''', folder)

    def run_example(self, language: str, source: str, **env: Any) -> str:
        """Compiles and runs a whole program; gives its output."""
        name, script = {
            "python": ("app.py", 'PYTHONDONTWRITEBYTECODE= "$VENV/bin/python" app.py'),
            "js": ("app.mjs", "node app.mjs"),
            "ts": ("app.mts", "tsc --strict --skipLibCheck --module node16 --target es2022 app.mts\n"
                              "node app.mjs"),
            "go": ("app.go", '(cd "$ROOT/tests/sdk/go"\n'
                             'go build -ldflags=-w -o "$OLDPWD/app" "$OLDPWD/app.go"); ./app')}[language]
        (self.dir / name).write_text(source)
        return shell(script, self.dir, **PYTHON_ENV, **env)


class Workshop(Project):
    """A project that also has other libraries, and a driver for each client."""

    def __init__(self, folder: Path) -> None:
        super().__init__(folder)
        shutil.copytree(DRIVERS / "node", folder, dirs_exist_ok=True)
        shell('''"$SDK/setup"
                 ln -s "$ROOT"/.cache/sdk/node-libraries/node_modules/{esbuild,jose} node_modules/
                 ln -s "$ROOT"/.cache/sdk/node-libraries/node_modules/{bitcoinjs-lib,nostr-tools} \\
                     "$ROOT"/.cache/sdk/node-libraries/node_modules/tiny-secp256k1 node_modules/
                 cd "$ROOT/tests/sdk/go" && go build -ldflags=-w -o "$OLDPWD/driver" ./driver''', folder)
        self.commands: dict[str, list[Any]] = {
            "python": [PYTHON, DRIVERS / "python/sdk.py"],
            "asyncio": [PYTHON, DRIVERS / "python/sdk.py", "async"],
            "typescript": ["node", "sdk.mjs"],
            "go": ["./driver"],
            "grpcio": [PYTHON, DRIVERS / "python/stock.py"],
            "grpc-js": ["node", "stock.mjs"],
            "grpc-go": ["./driver"],
            "scripted": [PYTHON, DRIVERS / "python/scripted_agent.py"]}

    @contextlib.contextmanager
    def start(self, name: str, *arguments: Any, **env: Any) -> Iterator[Driver]:
        env = harness.plain_environment({**PYTHON_ENV, **env})
        with running(*self.commands[name], *arguments, cwd=self.dir, env=env) as process:
            yield Driver(process)
