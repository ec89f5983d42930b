# SPDX-License-Identifier: Apache-2.0
"""An attested application keeps its address through everything that happens to it and to its cluster.
The tests are one story on a plain devnet. It begins with the tutorial's commands, and its programs are
the README's and an unchanged signer for AWS KMS (devnet_example.py)."""
import contextlib
import itertools
import json
import os
import pathlib
import re
import subprocess
from collections.abc import Iterator

import pytest

from harness import BUILD, DEADLINE_S, ROOT, eventually
from scenario import Done, await_state, devnet, members, plain_devnet, run
from sdk_drivers import blocks
import devnet_example
from devnet_enclave import ISOLATE
from devnet_env import DEVELOPER, enter_developer
from devnet_image import DOCKER_PATH
from devnet_people import People
from devnet_plain import PlainDevnet
from lifecycle_net import SETTINGS

REHEARSAL = "docs/developers/tutorial.md#5-attest-it-on-a-devnet"
DEPLOYMENT = "docs/developers/tutorial.md#7-deploy-it-on-plain-nitro"
DOCKERFILE, = blocks(REHEARSAL, "dockerfile")
# The nodes' timers are short, but a stall of the machine is no outage.
TIMERS = {**SETTINGS, "REGISTRY_CACHE_TTL_SECONDS": "180"}


def commands(section: str, with_operator: bool = False) -> list[str]:
    text = "".join(block for block in blocks(section, "sh")
                   if with_operator or not block.startswith("# The operator"))
    return [" ".join(line.split(" # ")[0].split()) for line in text.replace("\\\n", "").splitlines()]


class Enclave:
    """`devnet enclave run`, with a file for its output and another for its log."""

    def __init__(self, stack: contextlib.ExitStack, net: PlainDevnet, image: pathlib.Path,
                 *options: str) -> None:
        self.net, self.output, self.log = net, image.with_suffix(".out"), image.with_suffix(".log")
        self.messages = (f"message {number}" for number in itertools.count())
        with self.output.open("w") as output, self.log.open("w") as log:
            self.process = stack.enter_context(subprocess.Popen(
                [ROOT / "tools/devnet", "--dir", net.dir, "enclave", "run", image, *options], text=True,
                stdin=subprocess.PIPE, stdout=output, stderr=log, env=os.environ))
        stack.callback(self.process.terminate)

    def results(self) -> list[str]:
        assert self.process.poll() is None, self.log.read_text()
        return re.findall(r"(?m)^result:.*\n", self.output.read_text())

    def await_refusal(self, cause: str) -> None:
        def is_refused() -> bool:
            has_exited, log = self.process.poll() is not None, self.log.read_text()
            assert cause in log or not has_exited, log
            return cause in log
        eventually("the agent logs " + cause, is_refused)
        assert not re.search("0x|result:", self.output.read_text())

    def signer(self) -> str:
        """Runs the programs until both succeed, because the agent may still be finding new nodes."""
        def attempt() -> str | None:
            message, count = next(self.messages), len(self.results())
            print(message, file=self.process.stdin, flush=True)
            result, = eventually("the programs have run", lambda: self.results()[count:])
            return devnet_example.address_in(result, message)
        try:
            return await_state("the programs succeed", attempt, *members(self.net), every_s=1)
        finally:
            print(self.log.read_text())


class Story:
    def __init__(self, net: PlainDevnet, stack: contextlib.ExitStack) -> None:
        self.net, self.stack, self.people = net, stack, People(net, pause_s=0.5)
        self.folder = self.home = self.people.home("developer")
        self.address = ""
        self.enclave: Enclave | None = None

    def develop(self, script: str) -> Done:
        return run("bash", "-ec", enter_developer(self.net) + script, env={"PATH": os.defpath})

    def transaction_counts(self) -> list[str]:
        return [self.net.chain.rpc("eth_getTransactionCount", sender, "pending")
                for sender in (DEVELOPER, self.net.chain.sender)]

    def check_running_enclave(self) -> None:
        assert self.enclave is not None, "the earlier tests must pass first"
        assert self.enclave.signer() == self.address


@pytest.fixture(scope="module")
def story(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Story]:
    if run(*ISOLATE, "true", code=None, env=os.environ).returncode != 0:
        pytest.skip("a network namespace needs root")  # It keeps the AWS client from AWS.
    options = [f"--set={name}={value}" for name, value in TIMERS.items()]
    directory = tmp_path_factory.mktemp("plain")
    with plain_devnet(directory, *options) as net, contextlib.ExitStack() as stack:
        yield Story(net, stack)


def printed_address(done: Done) -> str:
    address, = re.findall(rf"(?m)^(0x\w{{40}}) \w{{130}}\n{devnet_example.README_CARD}$", done.stdout)
    return str(address)


def test_a_deployment_takes_at_most_eight_commands() -> None:
    typed = commands(DEPLOYMENT)
    assert len(typed) <= 8 and typed[-2].startswith('"$CLONE/tools/host/application" start ')
    assert not re.search(r"[;&|`]|\$\(", "".join(typed))
    # The next test runs the rehearsal, and with it each of these.
    rehearsed = "\n".join(commands(REHEARSAL)).replace("serve 2", 'serve "$APP_ID"')
    own = [line for line in commands(DEPLOYMENT, with_operator=True) if line.startswith("novakmsctl")]
    assert own == re.findall(r"novakmsctl [^)\n]*", rehearsed.replace("pcrs.json", "app.eif"))


def test_the_tutorial_leads_to_a_signature(story: Story, tmp_path: pathlib.Path) -> None:
    devnet_example.write(tmp_path)
    story.folder = tmp_path
    # Without --log-output, so that the program's output is apart from the log.
    (tmp_path / "Dockerfile").write_text(DOCKERFILE.replace(' "--log-output",', ""))
    (tmp_path / "env/bin").mkdir(parents=True)
    (tmp_path / "env/bin/python").symlink_to("/usr/bin/python3")
    programs = pathlib.Path(story.net.state["programs"]["novakmsctl"]).parent
    for line in devnet_example.key_commands():
        run("sh", "-ec", f"{programs}/{line}", cwd=tmp_path)
    unpinned = (tmp_path / "novakms.app").read_text()
    up, *lines = (line.replace("--publish 8000", "--publish 0:8000") for line in commands(REHEARSAL))
    assert up == '"$CLONE/tools/devnet" up --plain'
    done = run("bash", "-ec", "\n".join(lines), cwd=tmp_path, deadline_s=3 * DEADLINE_S,
               env={"PATH": os.defpath, "CLONE": str(ROOT), "NOVA_DEVNET_DIR": str(story.net.dir),
                    "HOME": str(story.net.dir)})
    story.address = printed_address(done)
    assert (tmp_path / "novakms.app").read_text() == unpinned
    assert not (story.home / "app.py").exists()  # Nobody can edit a copy by mistake.


def test_an_image_is_its_files_and_its_command(story: Story) -> None:
    build, = (line.split(" >")[0] for line in commands(REHEARSAL) if "enclave build" in line)
    first, program = (story.home / "pcrs.json").read_text(), story.folder / "app.py"
    assert story.develop(build).stdout == first
    assert story.develop(build + " novakms-agent -- more").stdout != first
    assert story.develop(f"echo 'raise SystemExit(1)' >>{program}; {build}").stdout != first
    before = story.transaction_counts()
    assert printed_address(story.develop("devnet enclave run pcrs.json")) == story.address
    assert story.transaction_counts() == before  # A restart needs no transaction.
    story.develop(f"sed -i '$d' {program}")
    assert "must begin with the agent" in devnet(story.net, "enclave", "build", "sh", code=1).stderr
    assert "not the output" in devnet(story.net, "enclave", "run", program, code=1).stderr


def test_the_two_application_files_are_not_confused(story: Story) -> None:
    done = story.develop(f"""(cd {story.folder}; novakmsctl app key add later --type p256
                              ! devnet enclave build); devnet enclave build""")
    assert "is not for the devnet" in done.stderr and "lacks your keys later;" in done.stderr


def build_variant(story: Story, old: str, new: str) -> Done:
    """Builds the tutorial's Dockerfile with one change."""
    assert old in DOCKERFILE
    (story.home / "Dockerfile").write_text(DOCKERFILE.replace(old, new))
    return story.develop("devnet enclave build >pcrs-variant.json || echo refused; rm Dockerfile")


def test_the_tutorials_service_responds_and_calls_an_rpc_server(story: Story) -> None:
    (story.folder / "service.py").write_text(
        f"import os\nos.environ['SSL_CERT_FILE'] = {story.net.state['sources_ca']!r}\n"
        + devnet_example.tutorial_service(story.net.sources[0].url))
    build_variant(story, '"app.py"]', '"service.py"]')
    story.net.chain.rpc("anvil_setBalance", story.address, hex(1234))
    devnet_example.allow(story.people, story.home / "pcrs-variant.json")
    with contextlib.ExitStack() as stack:
        enclave = Enclave(stack, story.net, story.home / "pcrs-variant.json", "--publish=0:8000")
        eventually("the service listens", lambda: "listening on" in enclave.log.read_text())
        address, = re.findall(r"(\S+) leads to the enclave's port", enclave.output.read_text())
        response = run("curl", "-sS", f"http://{address}/ada@example.com").stdout
        assert json.loads(response) == {"wei": 1234}


def test_the_rehearsal_is_no_kinder_than_an_enclave(story: Story) -> None:
    script = "pwd; ulimit -n; echo $PATH; grep -c : /proc/net/dev; ls /app/app.py; cat app.py"
    build_variant(story,
                  '"--chdir", "/app", "--debug-without-keys", "--", "env/bin/python", "app.py"',
                  f'"--debug-without-keys", "--", "sh", "-c", "{script}"')
    devnet(story.net, "enclave", "run", story.home / "pcrs-variant.json", "--debug-mode", code=1)
    log = (story.net.dir / "enclave.log").read_text().split("without keys or secrets\n")[1]
    devices = run(*ISOLATE, "grep", "-c", ":", "/proc/net/dev", env=os.environ).stdout.strip()
    assert {"/", "1024", DOCKER_PATH, devices, "/app/app.py"} <= set(log.splitlines())
    assert "app.py: No such file" in log
    for old, new, cause in (('"--", ', '"--"]\nCMD [', "uses CMD instead"),
                            ("/app/env/bin/novakms-agent", "novakms-agent", "absolute path")):
        done = build_variant(story, old, new)
        assert done.stdout == "refused\n" and cause in done.stderr


@pytest.mark.parametrize("option, cause", [
    ("--debug-mode", "runs in debug mode"),
    ("--role=arn:aws:iam::123456789012:role/other", "has another IAM role"),
    ("--ports=", "no proxy listens")])
def test_a_developer_can_rehearse_a_refusal(story: Story, option: str, cause: str) -> None:
    with contextlib.ExitStack() as stack:
        Enclave(stack, story.net, story.home / "pcrs.json", option).await_refusal(cause)


def test_a_new_image_has_the_same_address_once_it_is_allowed(story: Story) -> None:
    story.develop("devnet enclave build novakms-agent %s --log-vsock 10001 -- " % " ".join(
        devnet_example.AGENT_OPTIONS) + 'env PATH="$PATH" sh sign.sh >pcrs-2.json')
    (story.net.dir / "enclave.log").unlink(missing_ok=True)
    enclave = Enclave(story.stack, story.net, story.home / "pcrs-2.json", "--isolate")
    enclave.await_refusal("novakmsctl app allow")
    log = story.net.dir / "enclave.log"
    eventually("the log arrives over vsock", lambda: log.exists() and "app allow" in log.read_text())
    devnet_example.allow(story.people, story.home / "pcrs-2.json")
    assert enclave.signer() == story.address
    story.enclave = enclave


def test_the_address_survives_an_upgrade_that_replaces_every_node(story: Story) -> None:
    old = {node["url"] for node in story.people.nodes}
    devnet(story.net, "shares-and-backup")
    story.people.start_upgrade(2)
    story.people.finish_upgrade(2)
    assert not old & {node["url"] for node in story.people.nodes}
    story.check_running_enclave()


def test_the_address_survives_a_recovery_without_a_backup(story: Story) -> None:
    story.people.lose_all()
    story.people.recover(has_backup=False)
    story.check_running_enclave()
    assert printed_address(story.develop("devnet enclave run pcrs.json")) == story.address


def test_the_next_devnet_keeps_the_developers_files(story: Story) -> None:
    (story.home / "notes.py").write_text("an afternoon of work")
    story.stack.close()
    devnet(story.net, "down")
    said = devnet(story.net, "up", "--plain", "--nodes", "0", "--build", BUILD).stdout
    kept, = story.net.dir.rglob("notes.py")
    assert kept.parent.name in said and (kept.parent / "novakms.app").exists()
