# SPDX-License-Identifier: Apache-2.0
"""Follows the tutorial and the cookbook as a reader would. test_manual.py does so offline, with the
libraries that are installed. sdk_install.py also runs the pages' pip commands, and the recipes that
need what these install."""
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
TESTING = "docs/developers/testing.md#test-your-application"
COOKBOOK = "docs/developers/store.md"
ENTER, DECLARE, INSTALL, START, REQUEST = blocks(TUTORIAL, "sh")[:5]
IMAGES = "docs/developers/images.md"
# For Python, Node.js and Go.
COPY_PACKAGES = blocks(TUTORIAL + "#6-get-the-agent-and-the-kernel", "sh") + blocks(IMAGES, "sh")
DOCKERFILES = [text.replace("\\\n", "") for page in (TUTORIAL, IMAGES)
               for text in blocks(page, "dockerfile")]
PIN, = blocks("docs/platform/applications.md#deploy", "sh")
CHECK, = blocks(TUTORIAL + "#9-check-the-file-in-ci", "sh")


class Reader:
    """A built clone whose ./kms is the node's directory, and beside it the application's directory,
    which has the tutorial's application file."""

    def __init__(self, folder: Path, node: Node) -> None:
        self.node = node
        self.clone = folder / "nova-kms"
        self.clone.mkdir()
        for name, target in ("build", harness.BUILD), ("kms", node.dir), ("src", ROOT / "src"):
            (self.clone / name).symlink_to(target)
        self.dir = Path(shell(ENTER + "pwd", self.clone).strip())
        self.run(DECLARE)

    def run(self, script: str, **env: Any) -> str:
        return shell(script, self.dir, **{"CLONE": self.clone, **env})

    def visit(self, request: str) -> dict[str, object]:
        """Starts the tutorial's application on a free port, sends the request, and stops it."""
        (self.dir / "app.py").write_text(blocks(TUTORIAL, "python")[0])
        env = harness.plain_environment({"CLONE": str(self.clone), "PORT": "0",
                                         "PATH": f"{harness.BUILD}/bin:{os.environ['PATH']}"})
        with subprocess.Popen(["bash", "-c", "exec " + START], cwd=self.dir, env=env, text=True,
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE) as agent:
            try:
                assert agent.stdout and select.select([agent.stdout], [], [], harness.DEADLINE_S)[0]
                url = agent.stdout.readline().split()[-1]
                assert "http://127.0.0.1:8000/" in request
                return dict(json.loads(self.run(request.replace("http://127.0.0.1:8000", url),
                                                no_proxy="127.0.0.1")))
            finally:
                agent.terminate()

    def follow_tutorial(self) -> None:
        """Step 4. The caller has provided env/bin/python."""
        stored = self.visit(REQUEST)
        address = ctl(self.node, "public-key", "users#ada", "--version", "1")["address"]
        assert stored == {"address": address, "card_ends_in": "1234"}
        assert self.visit(re.sub('-d ".*"', '-d ""', REQUEST)) == stored
        assert "4111 1111" not in self.run('novakmsctl --dev-dir "$CLONE/kms" get cards/ada | cat -v')

    def run_recipes(self, recipes: list[str], *arguments: str) -> str:
        """Runs the recipes as one program under the agent; returns its output."""
        (self.dir / "recipes.py").write_text("".join(recipes))
        return self.run(START.strip().replace("app.py", shlex.join(["recipes.py", *arguments])))

    def run_test_recipe(self, options: str = "") -> None:
        (self.dir / "test_app.py").write_text(blocks(TESTING, "python")[0])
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
    with tempfile.NamedTemporaryFile() as file, running(
            *command, stderr=file, env=harness.plain_environment()) as agent:
        log = Path(file.name)
        harness.eventually("the node refuses the instance",
                           lambda: "agent.unready" in log.read_text() or agent.poll() is not None)
        marker.touch()
        node.write_registry(complete)
        printed = agent.communicate(timeout=harness.DEADLINE_S)[0]
        assert agent.returncode == 0, log.read_text()
    return printed


def recipes(offline: bool) -> list[str]:
    """The cookbook's examples in order."""
    return [source for source in blocks(COOKBOOK, "python")
            if not (offline and re.search(r"^from eth_account\b", source, re.M))]
