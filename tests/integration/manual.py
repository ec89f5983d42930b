# SPDX-License-Identifier: Apache-2.0
"""Follows the tutorial and the cookbook as a reader would. test_manual.py does so offline, with the
libraries that are installed. sdk_install.py also runs the pages' pip commands, and the recipes that
need what these install."""
import hmac
import json
import os
import re
import select
import shlex
import subprocess
import tempfile
from pathlib import Path
from typing import Any

import harness
from harness import ROOT, Node
from sdk_drivers import blocks, ctl, running, shell

TUTORIAL = "docs/developers/tutorial.md"
COOKBOOK = "docs/developers/cookbook.md"
ENTER, CALL, INSTALL, START, REQUEST, *COPY_PACKAGES = blocks(TUTORIAL, "sh")


class Reader:
    """A built clone whose ./kms is the node's directory, and the application's directory beside it."""

    def __init__(self, folder: Path, node: Node) -> None:
        self.node = node
        self.clone = folder / "nova-kms"
        self.clone.mkdir()
        for name, target in ("build", harness.BUILD), ("kms", node.dir), ("src", ROOT / "src"):
            (self.clone / name).symlink_to(target)
        self.dir = Path(shell(ENTER + "pwd", self.clone).strip())

    def run(self, script: str, **env: Any) -> str:
        return shell(script, self.dir, **{"CLONE": self.clone, **env})

    def visit(self) -> dict[str, object]:
        """Starts the tutorial's application on a free port, sends the request, and stops it."""
        (self.dir / "app.py").write_text(blocks(TUTORIAL, "python")[0])
        env = harness.plain_environment({"CLONE": str(self.clone), "PORT": "0",
                                         "PATH": f"{harness.BUILD}/bin:{os.environ['PATH']}"})
        with subprocess.Popen(["bash", "-c", "exec " + START], cwd=self.dir, env=env, text=True,
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE) as agent:
            try:
                assert agent.stdout and select.select([agent.stdout], [], [], harness.DEADLINE_S)[0]
                url = agent.stdout.readline().split()[-1]
                assert "http://127.0.0.1:8000/" in REQUEST
                return dict(json.loads(self.run(REQUEST.replace("http://127.0.0.1:8000", url),
                                                no_proxy="127.0.0.1")))
            finally:
                agent.terminate()

    def follow_tutorial(self) -> None:
        """Steps 2 and 4. The caller has provided env/bin/python."""
        key = ctl(self.node, "derive", "receipts", "--kdf", "nova-v2")["key"]
        printed = self.run(CALL).split()
        assert "1001" in printed and key in printed
        for count in 1, 2:
            receipt = hmac.digest(bytes.fromhex(key), b"%d" % count, "sha256").hex()
            assert self.visit() == {"greeting": "Hello", "visit": count, "receipt": receipt}

    def run_recipes(self, recipes: list[str], *arguments: str) -> str:
        """Runs the recipes as one program under the agent; returns its output."""
        (self.dir / "recipes.py").write_text("".join(recipes))
        return self.run(START.strip().replace("app.py", shlex.join(["recipes.py", *arguments])))

    def run_test_recipe(self, options: str = "") -> None:
        (self.dir / "test_app.py").write_text(blocks(COOKBOOK, "python")[-1])
        command = f"env/bin/python -m pytest -q -p no:cacheprovider {options} test_app.py"
        assert "1 passed" in self.run(command)


def run_before_registration(entrypoint: list[str], node: Node, *prefix: str) -> str:
    """Runs an image's entry point on a new development node, which registers the instance only after it
    has refused the agent. The prefix enters the image. Returns the application's output."""
    complete = node.registry_path.read_text()
    with node.edit() as registry:
        registry["instances"] = [i for i in registry["instances"] if int(i["appId"]) != 1001]
    harness.eventually("the instance is unknown", lambda: "app_id" not in ctl(node, "whoami"),
                       every_s=0.2)
    end, marker = entrypoint.index("--") + 1, node.dir / "registered"
    # Without the marker, an application that started early could pass by being slow.
    command = [*prefix, entrypoint[0], "--dev-dir", str(node.dir), *entrypoint[1:end],
               "sh", "-c", 'test -e "$0" && exec "$@"', str(marker), *entrypoint[end:]]
    for option in "--odyn", "--rpc-url", "--registry", "--kms-app-id":
        del command[command.index(option):command.index(option) + 2]
    with tempfile.NamedTemporaryFile() as file, running(
            *command, stderr=file, env=harness.plain_environment({"KEY_GENERATION": "0"})) as agent:
        log = Path(file.name)
        harness.eventually("the node refuses the instance",
                           lambda: "agent.unready" in log.read_text() or agent.poll() is not None)
        marker.touch()
        node.write_registry(complete)
        printed = agent.communicate(timeout=harness.DEADLINE_S)[0]
        assert agent.returncode == 0, log.read_text()
    return printed


def recipes(offline: bool) -> list[str]:
    """The cookbook's examples in order, without the last one, which is a file for pytest."""
    return [source for source in blocks(COOKBOOK, "python")[:-1]
            if not (offline and re.search(r"^from eth_account\b", source, re.M))]
