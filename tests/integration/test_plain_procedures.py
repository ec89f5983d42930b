# SPDX-License-Identifier: Apache-2.0
"""Counts and runs the commands of the operators' main pages, in order, on one cluster of
`tools/devnet up --plain`. The pages supply every command, and the guides every transaction. The devnet
stands in for the hosts and the image's build."""
import contextlib
import json
import os
import re
import shlex
import shutil
import subprocess
import time
from collections.abc import Iterable, Iterator
from typing import Any

import pytest

from harness import BUILD, DEADLINE_S, ROOT, eventually, plain_environment
import devnet_env
import devnet_folder
import devnet_hosts
import devnet_main
import devnet_safe
from devnet_base import free_ports, is_running
from devnet_chain import ADMIN, ADMIN_KEY, CONTRACTS, Chain, cast
from devnet_custody import FIRST_LIST, HOMES
from devnet_plain import PlainDevnet
from devnet_ways import Node
from lifecycle_net import SETTINGS, EagerChain
from test_doctor import read_until
from test_procedures import commands_in

# Each procedure's page in docs/operators, its first heading, and the heading after its end.
PROCEDURES = {"Deploy": ("deployment", "## Step 2", "## Step 6"),
              "Shares": ("deployment", "### Shares", "### Backups"),
              "Backups": ("deployment", "### Backups", "## "),
              "Upgrade": ("upgrade", "## Upgrade", "## "),
              "Replace or restart a node": ("cluster", "## Replace or restart a node", "## "),
              "Recover from a total loss": ("recovery", "## Recover the cluster", "## ")}
CUSTODIANS = 1, 2, 3, 4, 5
NOT_RUN = ("git ", "ninja ", "editor ", "sudo tools/release/", "tools/host/self-test ",
           "tools/host/enclaves list ", "crontab ")
CONFIRMED = "novakmsctl (approve|recovery give|request sign|restore)"
BACKUP = "novakmsctl backup kms.backup --identity backup.key --permission permission"
OTHER_WALLET = "0x" + "11" * 20


def page(name: str) -> str:
    return (ROOT / f"docs/operators/{name}.md").read_text()


def commands(procedure: str) -> list[tuple[str, str]]:
    name, start, end = PROCEDURES[procedure]
    return commands_in(page(name).split("\n" + start)[1].split("\n" + end)[0])


def open_terminal(stack: contextlib.ExitStack) -> list[Any]:
    """Returns the keyboard, and a program's standard input."""
    return [stack.enter_context(open(fd, "wb", 0)) for fd in os.openpty()]


class Reader(PlainDevnet):
    """The operator, whose key is in a file, and the custodians."""

    def __init__(self, directory: str) -> None:
        super().__init__(directory)
        self.home = self.dir / HOMES / "operator"
        self.left: list[tuple[str, str]] = []
        self.values = {"0xDEPLOYER_KEY": ADMIN_KEY}
        self.exports = ""
        self.signer = ""
        self.is_broken = False

    @property
    def chain(self) -> Chain:
        return EagerChain(self.state["rpc_url"], super().chain.sender)

    @contextlib.contextmanager
    def reading(self, heading: str) -> Iterator[None]:
        assert not self.is_broken, "the previous section must pass first"
        self.left = [entry for entry in commands(heading) if not entry[1].startswith(NOT_RUN)]
        self.is_broken = True
        yield
        assert self.left == []
        self.is_broken = False

    def take(self, who: str = "operator") -> str:
        typist, line = self.left.pop(0)
        assert typist == who, line
        for name, value in self.values.items():
            line = re.sub(rf"\b{name}\b", value, line)
        return line + (" --yes" if re.match(CONFIRMED, line) else "")

    def terminal(self, line: str, custodian: int | None = None) -> dict[str, Any]:
        print(custodian or "", "$", line)
        line = line.replace("--ledger", "--private-key " + ADMIN_KEY)
        start = devnet_env.enter(self, custodian) + ("" if custodian else self.exports)
        return {"args": ["bash", "-ec", f"{start}exec timeout {5 * DEADLINE_S} env {line}"],
                "env": plain_environment({}), "text": True,
                "stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE}

    def run(self, line: str, custodian: int | None = None, status: int | None = 0,
            **options: Any) -> str:
        done = subprocess.run(**{**self.terminal(line, custodian), **options}, check=False)
        print(done.stdout)
        assert status in (None, done.returncode), line
        return str(done.stdout)

    def until(self, line: str, text: str) -> str:
        """Repeats a check, because nodes learn of a change later than this test types."""
        def look() -> str:
            printed = self.run(line, status=None)
            return printed if text in printed else ""
        return str(eventually(text, look, every_s=1))

    def report(self, line: str) -> Any:
        return json.loads(self.run(line + " --json", status=None))

    def custodians(self, numbers: Iterable[int]) -> None:
        line = self.take("custodian")
        for number in numbers:
            self.run(line, number)

    @contextlib.contextmanager
    def follow(self, line: str, custodian: int | None = None, **options: Any) -> Iterator[Iterator[str]]:
        with subprocess.Popen(**{**self.terminal(line, custodian), **options}) as process:
            try:
                assert process.stdout is not None
                yield iter(process.stdout)
                print(process.stdout.read())
                assert process.wait() == 0
            finally:
                process.terminate()

    def cast(self, printed: Iterator[str]) -> list[str]:
        """Sends the next transaction as it is printed, and returns the first word of each call."""
        assert self.take() == "cast send ..."
        read_until(printed, "One transaction")
        calls = []
        while (line := next(printed)).strip():
            calls.append(line.split()[1])
        self.run(read_until(printed, "^    cast send") + " --async")
        for _ in range(2):
            self.chain.rpc("evm_mine")
        return calls

    def start_enclaves(self, count: int, version: int) -> list[Node]:
        assert self.take().startswith("tools/host/enclaves start ")
        nodes = self.add_nodes(count, version=version)
        self.save()
        self.values.update(URLS=",".join(node["url"] for node in nodes), NEW_URL=nodes[0]["url"],
                           RULE=devnet_folder.rule(self, version))
        return nodes

    def restart(self, node: Node, version: int) -> None:
        assert self.take().startswith("tools/host/enclaves start ")
        node["version"] = version
        self.start(node)
        self.save()

    @property
    def alive(self) -> list[Node]:
        return [node for node in self.nodes if is_running(self.find_process(node["name"]))]

    def secret_hash(self) -> str:
        return "0x" + self.chain.call(self.state["kms_registry"], "masterSecretHash()")[0][-64:]

    def statement_signer(self) -> str:
        found = re.findall(r"signer\W+(0x\w{40})", self.run("novakmsctl status"))
        assert len(set(found)) == 1
        return str(found[0])


@pytest.fixture(scope="module")
def reader(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Reader]:
    made = Reader(str(tmp_path_factory.mktemp("plain")))
    settings = {**SETTINGS, "REGISTRY_CACHE_TTL_SECONDS": "60"}  # A stall is no outage.
    try:
        made.up(devnet_main.parse(["up", "--plain", "--nodes", "0", "--sources", "0",
                                   "--build", str(BUILD),
                                   *(f"--set={name}={value}" for name, value in settings.items())]))
        made.values.update(devnet_env.placeholders(made))
        made.values["https://sepolia.base.org"] = made.state["rpc_url"]
        yield made
    finally:
        if made.state:
            made.down()


def test_the_page_has_few_commands() -> None:
    assert [who for who, _ in commands("Deploy")] == ["operator"] * 10
    assert sum(len(CUSTODIANS) if who == "custodian" else 1 for who, _ in commands("Upgrade")) == 22
    text = "".join(page(name) for name, _, _ in PROCEDURES.values())
    assert not re.search("git (commit|merge|pull|push)", text)
    assert not re.search(r"[;&|`]|\$\(", "".join(line for _, line in commands_in(text)))


def test_a_custodian_has_one_page_with_the_commands_of_the_others() -> None:
    asked = {line for name in PROCEDURES for who, line in commands(name) if who == "custodian"}
    assert asked == {line for _, line in commands_in(page("custodian"))}


def test_an_enclave_that_fails_a_check_is_in_no_transaction(reader: Reader,
                                                            monkeypatch: pytest.MonkeyPatch) -> None:
    other_code, = reader.add_nodes(1, version=9)
    other_cluster, = reader.add_nodes(1, settings={"KMS_GENERATIONS_ADDRESS": OTHER_WALLET})
    with monkeypatch.context() as patch:
        patch.setattr(devnet_hosts, "pcrs_of", lambda _: ["00" * 48] * 3)
        debug, = reader.add_nodes(1)
    urls = [node["url"] for node in (other_code, other_cluster, debug)]
    urls.append("127.0.0.1:%d" % free_ports(1)[0])
    line = "novakmsctl doctor --new-cluster --add " + ",".join(urls)
    accepted = f" --measurement {reader.values['0xMEASUREMENT']},{cast('keccak', '0x' + '00' * 144)}"
    for options, reasons in ((accepted, ["not in --measurement", "other contracts", "debug mode"]),
                             ("", ["add --measurement"] * 3)):
        report = reader.report(line + options)
        assert [found["state"] for found in report["new_enclaves"]] == ["refused"] * 3 + ["unreachable"]
        assert all(reason in found["reason"] for reason, found in zip(reasons, report["new_enclaves"]))
        assert [(problem["id"], problem["transactions"]) for problem in report["problems"]] == [
            ("unregistered", [])]
    for node in other_code, other_cluster, debug:
        reader.remove_node(node)


def test_deployment(reader: Reader) -> None:
    devnet_env.enter(reader, None)
    (reader.home / "contracts").symlink_to(CONTRACTS)
    shutil.rmtree(reader.home / "kms.config")  # The nodes get the folder that cluster init writes.
    reader.state["config_by_version"].clear()
    with reader.reading("Deploy"):
        reader.exports = reader.take() + "\n"
        assert reader.values["0xAPP_REGISTRY"] in reader.run(reader.take())
        reader.values["SOURCES"] = "%s --chain-ca %s" % (
            ",".join(source.url for source in reader.sources), reader.state["sources_ca"])
        reader.run("sh -c " + shlex.quote("rm kms.cluster; " + reader.take()))  # The devnet's copy.
        assert re.search(r"\nSNAPSHOT=\d{8}T", (reader.home / "kms.config/settings.env").read_text())
        with open(reader.home / "kms.config/custodians.txt", "a") as listed:
            listed.write((reader.dir / FIRST_LIST).read_text().replace("approval on", ""))
        reader.state["cluster_file"] = str(reader.home / "kms.cluster")
        nodes = reader.start_enclaves(3, version=1)
        line = reader.take()

        # An earlier attempt has registered the first node, without funds.
        problem, = reader.report(line.replace(reader.values["URLS"], nodes[0]["url"])
                                 .replace("--new-cluster ", ""))["problems"]
        reader.send(*problem["transactions"])
        problem, = reader.report(line + " --safe-file batch.json")["problems"]
        batch = json.loads((reader.home / "batch.json").read_text())
        (tx,), (written,) = problem["transactions"], batch["transactions"]
        assert (written["data"], written["value"]) == (tx["data"], tx["value"]) and int(tx["value"]) > 0
        checksum, batch["meta"]["name"] = batch["meta"].pop("checksum"), None
        assert checksum == cast("keccak", devnet_safe.checksummed_form(batch))
        words = shlex.split(tx["command"])
        assert tx["data"] == cast("calldata", *words[3:5])

        printed = reader.run(line, status=1)
        assert reader.cast(iter(printed.splitlines())) == ["Send"] + ["Register", "Send"] * 2
        reader.until(reader.take(), "No problem was found")
        assert "cast send" not in reader.run(line)
    with reader.reading("Shares"):
        for _ in range(2):
            reader.custodians(CUSTODIANS)
    with reader.reading("Backups"):
        reader.values["0xBACKUP_WALLET"] = reader.run(reader.take()).split()[0]
        for who in "operator", "signer", "operator":
            reader.run(reader.take(who))
        reader.until(reader.take() + " --json", '"hash"')
        reader.until(reader.take(), "No problem was found")
    reader.signer = reader.statement_signer()


def test_a_fork_is_pinned_too(reader: Reader) -> None:
    fork = reader.home / "fork"
    listed, line = fork / "src/node/keys/custodians.txt", "-C fork novakmsctl upgrade 2 --pin"
    listed.parent.mkdir(parents=True)
    listed.write_text("strict on\r\nreviewed 7\r\n# Ours.\r\n")
    shutil.copy(reader.home / "kms.cluster", fork)
    file = fork / "Dockerfile"
    shutil.copy(ROOT / "Dockerfile", file)
    reader.run(line + " --cluster kms.cluster", status=1)
    registry = reader.state["kms_registry"]
    file.write_text(re.sub("(?<=ARG NOVA_KMS_REGISTRY=).*", registry, file.read_text()))
    assert "lacks the line" not in reader.run(line + " --cluster kms.cluster 2>&1")
    assert f"ARG NOVA_KMS_PINNED_GENERATION={reader.secret_hash()}\n" in file.read_text()
    assert re.search(r"\nARG SNAPSHOT=\d{8}T", file.read_text())
    assert listed.read_bytes() == b"strict on\r\n# Ours.\r\n"
    listed.write_text("stict on\n")
    assert 'lacks the line "strict on"' in reader.run(line + " --cluster kms.cluster 2>&1")


def test_upgrade(reader: Reader) -> None:
    old = reader.alive
    stop = reader.home / "tools/host/enclaves"
    stop.parent.mkdir(parents=True)
    stop.write_text(f'#!/bin/sh\nexec {ROOT}/tools/devnet --dir {reader.dir} kill "$2"\n')
    stop.chmod(0o755)
    reader.values.update({"VERSION": "2", "0xOLD": reader.way.measurement(1)})
    reader.values["0xNEW"] = reader.values["0xMEASUREMENT"] = reader.way.measurement(2)
    with reader.reading("Upgrade"), contextlib.ExitStack() as stack:
        file, listed = (reader.home / "kms.config" / name for name in ("settings.env", "custodians.txt"))
        file.write_text(re.sub(r"SNAPSHOT=\d{4}", "SNAPSHOT=2020", file.read_text()))
        listed.write_text(listed.read_text() + "Reviewed 7")
        shutil.copy(reader.home / "kms.cluster", reader.home.parent)  # No folder is beside this copy.
        reader.run("-C .. novakmsctl upgrade 2 --pin --cluster kms.cluster", status=1)
        assert "SNAPSHOT=2020" in file.read_text()
        days = {time.strftime("%Y%m%d", time.gmtime())}
        reader.run(reader.take())
        days.add(time.strftime("%Y%m%d", time.gmtime()))
        assert any(f"\nSNAPSHOT={day}T000000Z\n" in file.read_text() for day in days)
        new = reader.start_enclaves(3, version=2)
        assert reader.values["RULE"] == reader.secret_hash() + ",0"
        keyboard, terminal = open_terminal(stack)
        line = reader.take()
        with reader.follow(line, stdin=terminal) as guide:
            assert reader.cast(guide) == ["Enroll"] + ["Register"] * 3
            assert read_until(guide, "novakmsctl approve").endswith('--strict-rule "$STRICT" --sync')
            approve = reader.take("custodian")
            for number in CUSTODIANS:
                read_until(stack.enter_context(reader.follow(approve, number)), "Waiting for")
            read_until(guide, "step: stop")
            reader.run(reader.take())
            other_keyboard, other_terminal = open_terminal(stack)
            other_keyboard.write(b"no\n")
            asked = reader.run(line + " --safe-file batch.json", status=1, stdin=other_terminal)
            assert "step: stop" in asked
            assert json.loads((reader.home / "batch.json").read_text())["transactions"] == []
            assert reader.alive == old + new
            keyboard.write(b"yes\n")
            read_until(guide, "Now start one more")
            assert reader.alive == new
            reader.restart(old[0], version=2)
            read_until(guide, "step: unregistered")
            assert reader.cast(guide) == ["Register"] + ["Stop"] * 3
            read_until(guide, "to an extra node")
            assert len(reader.alive) == 4
            extra_id = reader.instance_id(old[0])
            keyboard.write(b"yes\n")
            read_until(guide, "step: revoke")
            assert reader.alive == new
            # A repeated command asks again.
            other_keyboard.write(b"no\n")
            gone = " --gone %d" % extra_id
            reader.run(line + gone + " --safe-file batch.json", status=1, stdin=other_terminal)
            assert json.loads((reader.home / "batch.json").read_text())["transactions"] == []
            assert reader.cast(guide) == ["Revoke", "Stop"]
            read_until(guide, "step: done")
    assert reader.values["0xOLD"] not in reader.run("novakmsctl anchor", CUSTODIANS[0])
    reader.until("novakmsctl doctor", "No problem was found")
    assert reader.statement_signer() == reader.signer


def test_a_restarted_enclave_replaces_only_an_instance_that_is_declared_gone(reader: Reader) -> None:
    node = reader.alive[0]
    reader.values.update(ID=str(reader.instance_id(node)), URLS=node["url"])
    reader.chain.transact(reader.state["nova_app_registry"], "setRegistrar(address)", OTHER_WALLET)
    reader.kill(node)
    with reader.reading("Replace or restart a node"):
        reader.restart(node, version=2)
        line = reader.take()
        report = reader.report("novakmsctl recover --measurement " + reader.values["0xNEW"])
        assert [found["state"] for found in report["new_enclaves"]] == ["verified"]
        assert report["step"]["transactions"] == [] and "as after a restart" in report["step"]["action"]
        with reader.follow(line) as guide:
            read_until(guide, "step: unregistered")
            tx, = reader.report(line.replace(" --add " + node["url"], ""))["step"]["transactions"]
            assert (tx["from"], tx["registrar"], len(tx["calls"])) == (ADMIN.lower(), OTHER_WALLET, 2)
            assert reader.cast(guide) == ["Register", "Stop"]
            read_until(guide, "step: done")


def test_total_loss(reader: Reader) -> None:
    reader.run(BACKUP)
    nodes = reader.alive
    for node in nodes:
        reader.kill(node)
    with reader.reading("Recover from a total loss"):
        reader.values["IDS"], = re.findall(r"--gone ([\d,]+)", reader.run(reader.take(), status=1))
        reader.restart(nodes[0], version=2)
        for node in nodes[1:]:
            reader.start(node)
        reader.values["URLS"] = ",".join(node["url"] for node in nodes)
        with reader.follow(reader.take()) as guide:
            assert reader.cast(guide) == ["Register"] * 3
            read_until(guide, "novakmsctl recovery give")
            for node in nodes:
                reader.await_node(node, DEADLINE_S, may_need_shares=True)
            reader.custodians(CUSTODIANS[2:])
            read_until(guide, "step: awaiting-restore")
            reader.until("novakmsctl status --json", '"awaiting_restore"')
            reader.run(reader.take())
            read_until(guide, "step: instance-unreachable")
            assert reader.cast(guide) == ["Stop"] * 3
            read_until(guide, "step: done")
        reader.run(reader.take())
        reader.until(reader.take(), "No problem was found")
    assert reader.statement_signer() == reader.signer


def test_a_stopped_wallet_is_refused_and_a_hostile_url_reaches_no_command(reader: Reader) -> None:
    node = reader.alive[0]
    registry, url = reader.state["nova_app_registry"], "https://a';$(id)'.invalid:1"
    reader.chain.transact(registry, "stopInstance(address)", node["wallet"])
    reader.chain.transact(registry, "registerNode(bytes32,address,string,bytes)", reader.values["0xNEW"],
                          OTHER_WALLET, url, "0x" + "22" * 120)
    report = reader.report("novakmsctl recover --add %s --measurement %s"
                           % (node["url"], reader.values["0xNEW"]))
    found, = report["new_enclaves"]
    assert found["state"] == "refused" and "stopped on chain" in found["reason"]
    assert report["step"]["transactions"] == [] and report["instances"][-1]["url"] == ""
    assert "$(id)" not in json.dumps(report["step"])
