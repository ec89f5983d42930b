# SPDX-License-Identifier: Apache-2.0
"""Counts and runs the commands of the platform's pages, in order, on one cluster with approval on and a
Safe as the owner. The pages supply every command; the tests supply the platform and the placeholders."""
import argparse
import contextlib
import itertools
import json
import re
import shlex
import shutil
import subprocess
from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from typing import Any

import pytest

from harness import BUILD, DEADLINE_S, ROOT, eventually, plain_environment
import devnet_env
import devnet_safe
from chain_sources import Sources
from devnet_chain import ADMIN_KEY, CONTRACTS, KMS_APP_ID, Chain, deployed_addresses
from devnet_custody import FIRST_LIST, HOMES
from lifecycle_net import SETTINGS, EagerChain, LightDevnet
from test_doctor import read_until

LIMITS = {"deployment": 15, "upgrade": 7, "runbooks/custodian-leaves": 9, "recovery": 6}
LAST_STEP_ROTATES = "[Rotate the master secret](../../operators/rotation.md#rotate)"
SYNC = "novakmsctl custodian sync"
NOT_RUN = "git ", "crontab "  # They count, but would change this machine.
CONFIRMED = "novakmsctl (approve|request sign|recovery give|(restore|rotate) .*--submit)"
FIRST, SECOND = (1, 2, 3, 4, 5), (1, 3, 4, 5, 6)  # The lists of custodians.


def commands_in(text: str) -> list[tuple[str, str]]:
    """Returns who types each line of the text's sh blocks, and the line."""
    text = text.replace("\\\n", "")
    return [(who or "operator", line.split(" # ")[0].strip())
            for who, block in re.findall(r"```sh\n(?: *# Each (\w+)\n)?(.*?)\n *```", text, re.S)
            for line in block.splitlines()]


def commands(page: str, chapter: str = "platform") -> list[tuple[str, str]]:
    text = (ROOT / f"docs/{chapter}/{page}.md").read_text()
    return commands_in(text) + (commands("rotation", "operators") if LAST_STEP_ROTATES in text else [])


class Reader(LightDevnet):
    """A devnet whose contracts come from the deployment page, and the people who follow the pages."""

    def __init__(self, directory: str) -> None:
        super().__init__(directory)
        self.left: list[tuple[str, str]] = []
        self.values = {"0xDEPLOYER_KEY": ADMIN_KEY, "APP_ID": str(KMS_APP_ID)}
        self.exports = ""
        self.home = self.dir / HOMES / "operator"
        self.pages_done = 0
        self.typed: Counter[int | str] = Counter()  # On this page: by custodian, or by role.
        self.batch_count = 0

    @property
    def chain(self) -> Chain:
        return EagerChain(self.state["rpc_url"], super(LightDevnet, self).chain.sender)

    @contextlib.contextmanager
    def reading(self, page: str) -> Iterator[None]:
        assert list(LIMITS)[self.pages_done] == page, "the previous page must pass first"
        self.left = [entry for entry in commands(page) if not entry[1].startswith(NOT_RUN)]
        self.typed = Counter(who for who, _ in commands(page) if who == "operator")
        self.batch_count = 0
        yield
        assert self.left == []
        self.pages_done += 1

    def take(self, who: str = "operator") -> str:
        typist, line = self.left.pop(0)
        assert typist == who, line
        for name, value in self.values.items():
            line = re.sub(rf"\b{name}\b", value, line)
        return line + (" --yes" if re.match(CONFIRMED, line) else "")

    def terminal(self, line: str, custodian: int | None = None) -> dict[str, Any]:
        print(custodian or "", "$", line)
        start = devnet_env.enter(self, custodian) if "cluster_file" in self.state else ""
        start += "" if custodian else self.exports
        env = plain_environment({})
        env["PATH"] = f"{BUILD}/bin:{env['PATH']}"
        return {"args": ["bash", "-ec", f"{start}exec timeout {5 * DEADLINE_S} env {line}"],
                "env": env, "cwd": self.dir, "text": True,
                "stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE}

    def run(self, line: str, custodian: int | None = None, status: int | None = 0) -> str:
        done = subprocess.run(**self.terminal(line, custodian), check=False)
        print(done.stdout)
        assert status in (None, done.returncode), line
        return str(done.stdout)

    def until(self, line: str, text: str, custodian: int | None = None) -> str:
        """Repeats a check, because nodes learn of a change later than this test types."""
        def look() -> str:
            printed = self.run(line, custodian, None)
            return printed if text in printed else ""
        return str(eventually(text, look, every_s=1))

    def type(self, count: int = 1) -> str:
        return "".join(self.run(self.take()) for _ in range(count))

    def custodians(self, numbers: Iterable[int]) -> None:
        line = self.take("custodian")
        for number in numbers:
            self.run(line.replace("SHARE_TEXT", f"shares/share-{number}.txt"), number)
            self.typed[number] += 1

    @contextlib.contextmanager
    def syncing(self, numbers: Iterable[int], last_line: str) -> Iterator[dict[int, str]]:
        """Keeps the custodians' command running. The result has their output after the block."""
        line, printed = self.take("custodian"), dict[int, str]()
        with contextlib.ExitStack() as stack:
            running = {}
            for number in numbers:
                running[number] = stack.enter_context(subprocess.Popen(**self.terminal(line, number)))
                stack.callback(running[number].terminate)
                self.typed[number] += 1
            for process in running.values():
                read_until(iter(process.stdout or ()), "Waiting for")
            yield printed
            for number, process in running.items():
                printed[number] = "".join(process.stdout or ())
                assert printed[number].splitlines()[-1].startswith(last_line), printed
                assert process.wait() == last_line.startswith("Decide")

    def sign(self) -> None:
        line = self.take("signer")
        for key in self.safe.key_files[1:]:
            self.run(line.replace("--ledger", "--private-key " + devnet_safe.private_key(key)))
            self.typed["signer"] += 1

    @contextlib.contextmanager
    def follow(self) -> Iterator[Iterator[str]]:
        with subprocess.Popen(**self.terminal(self.take())) as process:
            try:
                assert process.stdout is not None
                yield iter(process.stdout)
                assert process.wait() == 0
            finally:
                process.terminate()

    def check_list(self, name: str) -> None:
        """Runs the page's check on this list of custodians, and on a damaged copy."""
        line = self.take().replace("build/bin", f"{BUILD}/bin")
        listed = self.home / "src/node/keys/custodians.txt"
        listed.parent.mkdir(parents=True, exist_ok=True)
        for extra, status in ("", 0), ("age1typo Eve\n", 2):
            listed.write_text((self.dir / name).read_text() + extra)
            self.run(line, status=status)

    def cron(self) -> None:
        """Runs the jobs of the backup page's crontab once, in another directory."""
        jobs = re.findall(r"\* \* \* \* (.*)", (ROOT / "docs/operators/backup.md").read_text())
        before = (self.home / "kms.backup").read_bytes()
        for job in jobs:
            self.run(f"-C / -u NOVAKMS_CLUSTER KMS_DIR={self.home} sh -c {shlex.quote(job)}")
        hourly, = self.home.glob("kms.backup.[0-2][0-9]")
        assert before != hourly.read_bytes() == (self.home / "kms.backup").read_bytes()

    def as_app(self, words: str) -> str:
        return self.run(f"novakmsctl {words} --identity {self.dir}/sample.key")

    def configure_build(self) -> None:
        custodians, cas = "src/node/keys/custodians.txt", "src/node/config/chain-sources.pem"
        for name in "Dockerfile", custodians, cas:
            (self.dir / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(ROOT / name, self.dir / name)
        chain: Any = argparse.Namespace(url=self.state["rpc_url"])
        with Sources(chain) as sources:
            self.values["SOURCES"] = f"{sources.urls} --chain-ca {sources.ca_file}"
            self.chain.rpc("evm_mine")  # The sequencer has not started, and the head must be fresh.
            self.type()
            assert sources.ca_file.read_text() in (self.dir / cas).read_text()
        assert f"CHAIN_SOURCES={sources.urls}\n" in (self.dir / "Dockerfile").read_text()
        assert (self.dir / custodians).read_text().startswith("approval on\n")

    def deploy_kms(self, has_generations: bool, has_safe: bool) -> None:
        (self.dir / "contracts").symlink_to(CONTRACTS)
        self.state["safe"] = devnet_safe.deploy(self.state["rpc_url"], self.dir)
        self.values.update({"0xOWNER": self.safe.address, "https://sepolia.base.org": self.safe.url,
                            "0xAPP_REGISTRY": self.state["nova_app_registry"]})
        self.exports = self.take() + "\n"
        assert f" RPC_URL={self.safe.url} " in self.exports
        for field, name in ("kms_registry", "0xKMS_REGISTRY"), ("kms_generations", "0xGENERATIONS"):
            self.state[field] = self.values[name] = deployed_addresses(self.type())[0]
        self.configure_build()
        self.type()
        data, = re.findall(r"the data `(\w+)`", (ROOT / "docs/platform/deployment.md").read_text())
        self.safe.execute({"to": self.state["kms_registry"], "value": "0", "data": data})
        self.impersonate(self.safe.address)

    def write_cluster_file(self) -> None:
        self.state["cluster_file"] = str(self.dir / "kms.cluster")

    def expect_next(self, guide: Iterator[str], count: int = 1) -> None:
        """The guide's next commands for custodians must be the page's next ones."""
        for _, line in self.left[:count]:
            printed = read_until(guide, r"(^   |runs:) novakmsctl (approve|custodian|recovery [fg])")
            wanted = line.replace("0xNEW", '"$MEASUREMENT"').replace("SHARE_TEXT", '"$SHARE_TEXT"')
            assert printed.endswith(wanted)

    def newest_hash(self) -> str:
        """Returns the hash that a custodian expects as the pin."""
        texts = "".join(p.read_text() for p in self.home.parent.glob("custodian-1/shares/**/*.txt"))
        found = re.findall(r"(?m)^(generation|secret)-keccak256: (\w+)", texts)
        return str(min(found)[1])

    def enroll(self, version: int, options: str = "") -> None:
        self.save()
        self.run(f"{ROOT}/tools/devnet --dir {self.dir} enroll-version kms {options}")
        self.reload()
        self.values.update({"VERSION": str(version), "0xNEW": self.measurement(KMS_APP_ID, version),
                            "0xOLD": self.measurement(KMS_APP_ID, version - 1)})

    def deploy_three(self, guide: Iterator[str]) -> None:
        read_until(guide, "deploy 3 instances")
        nodes = self.add_nodes(3, version=int(self.values["VERSION"]),
                               settings={"PINNED_GENERATION_HASH": self.newest_hash()})
        self.values["NEW_URL"] = nodes[0]["url"]

    def await_new_nodes(self) -> None:
        for node in self.nodes[-3:]:
            self.await_node(node, DEADLINE_S)

    def batch(self, name: str = "batch.json") -> Any:
        """Copies the file, which the guide keeps rewriting, and returns its transactions."""
        def load() -> Any:
            text = (self.home / name).read_text() if (self.home / name).exists() else "{}"
            (self.dir / "loaded.json").write_text(text)
            return json.loads(text).get("transactions")
        return eventually(name, load)

    def execute(self, name: str = "batch.json") -> None:
        self.batch(name)
        self.batch_count += name == "batch.json"
        self.safe.execute_batch(self.dir / "loaded.json")

    def retire_three(self, guide: Iterator[str], sync_late: Callable[[], None] | None = None) -> None:
        """With sync_late, a custodian syncs only when the guide waits for that."""
        stopped: set[int] = set()
        while len(stopped) < 3:
            if len(stopped) == 2 and sync_late is not None:
                read_until(guide, "step: custodian-not-ready")
                sync_late()
                sync_late = None
            step = read_until(guide, "step: (stop|instance-unreachable)")
            assert "step: stop" in step, "the guide has forgotten the nodes that it had shut down"
            ids = set(map(int, re.findall(r"\d+", step))) - stopped
            self.kill_instances(list(ids))
            stopped |= ids
        assert {int(tx["data"][10:74], 16) for tx in self.batch()} == stopped
        self.execute()

    def revoke(self, guide: Iterator[str]) -> None:
        read_until(guide, "step: revoke")
        self.execute()
        read_until(guide, "step: done")


@pytest.fixture(scope="module")
def reader(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Reader]:
    made = Reader(str(tmp_path_factory.mktemp("procedures")))
    yield made
    if made.state:
        made.down()


@pytest.mark.parametrize("page", LIMITS)
def test_the_operator_types_few_commands(page: str) -> None:
    typed = [line for who, line in commands(page) if who == "operator"]
    assert 0 < len(typed) <= LIMITS[page]
    assert not re.search(r"[;&|`]|\$\(", "".join(typed))


def test_a_custodian_has_one_page_with_the_commands_of_the_others() -> None:
    own = {line for _, line in commands("custodian")}
    for page in "upgrade", "runbooks/custodian-leaves", "recovery":
        assert {line for who, line in commands(page) if who == "custodian"} <= own


def test_deployment(reader: Reader) -> None:
    with reader.reading("deployment"):
        keygen = reader.take("custodian")  # It needs a directory, which the devnet creates.
        reader.up(argparse.Namespace(
            build=str(BUILD), direct=True, nodes=1, wires=False, call_ms=0, start=True,
            set={**SETTINGS, "REGISTRY_CACHE_TTL_SECONDS": "60"},  # A stall is no outage.
            register_after=0, together=False, custodians=True, approval=True))
        reader.values.update(devnet_env.placeholders(reader))
        reader.run(keygen)  # The key of the custodian who joins later.
        (reader.home / "key.txt").rename(reader.dir / "custodian-6.key")
        reader.check_list(FIRST_LIST)
        reader.await_new_nodes()
        reader.add_nodes(2)
        reader.await_new_nodes()
        assert "origin: generated" in reader.type()
        reader.custodians(FIRST)  # anchor add
        reader.custodians(FIRST)  # doctor
        reader.custodians(FIRST)  # sync
        reader.values["0xBACKUP_WALLET"] = reader.type().split()[0]
        reader.type()
        reader.sign()
        reader.type(2)
        reader.until(reader.take(), "No problem was found")
    key = reader.as_app("derive disk --kdf nova-v2").strip()
    reader.as_app(f"put kept {key} --durability quorum")


def test_upgrade(reader: Reader) -> None:
    with reader.reading("upgrade"), contextlib.ExitStack() as custodians:
        reader.values["VERSION"] = "2"
        with reader.follow() as guide:
            assert reader.newest_hash() in read_until(guide, "NOVA_KMS_PINNED_GENERATION=")
            reader.enroll(2)
            reader.deploy_three(guide)
            read_until(guide, "step: awaiting-approval")
            reader.expect_next(guide, 2)
            asked = reader.run(SYNC, FIRST[0], status=1).splitlines()[-1]
            assert "novakmsctl approve" in asked and reader.values["0xNEW"] not in asked
            assert reader.values["0xNEW"] not in reader.run("novakmsctl anchor", FIRST[0])
            reader.custodians(FIRST)  # approve
            late = reader.dir / "late"
            shutil.copytree(next((reader.home.parent / "custodian-1").rglob("anchors")), late)
            sync = reader.left[0]
            printed = [custodians.enter_context(reader.syncing(FIRST[:-1], "Nothing to do."))]
            reader.await_new_nodes()
            reader.type()
            reader.left.insert(0, sync)
            reader.retire_three(guide, lambda: printed.append(
                custodians.enter_context(reader.syncing(FIRST[-1:], "Nothing to do."))))
            assert "Revoke version" not in "".join(guide)
        reader.run(f"{ROOT}/tools/devnet --dir {reader.dir} wait")  # Skips the killed instances.
        assert "pin-outdated" not in reader.run("novakmsctl doctor --json", status=None)
        reader.cron()
        reader.type()
        reader.add_nodes(1, version=2)
        reader.await_new_nodes()
        assert "custodian-not" not in reader.until(reader.take(), "No problem was found")
        reader.values["ID"] = str(int(reader.chain.call(
            reader.state["nova_app_registry"], "getInstanceByWallet(address)",
            reader.nodes[-4]["wallet"])[1], 16))
        reader.kill(reader.nodes[-4])
        assert "does not exist" in reader.run("novakmsctl upgrade 2 --revoke-newer 3", status=1)
        with reader.follow() as guide:
            reader.revoke(guide)
        reader.until("novakmsctl doctor", "No problem was found")
    assert all(reader.values["0xOLD"] in text for group in printed for text in group.values())
    assert reader.run("novakmsctl anchor", FIRST[0]).split("accepts")[1].split()[:2] == [
        reader.values["0xNEW"], "This"]
    # No old node is left to vouch for the new code. The revoked entry is the only lasting one.
    assert "Decide: your approval" in reader.run(f"{SYNC} --anchor-dir {late}", FIRST[0], status=1)
    kept, = (path.read_text() for path in late.glob("[0-9]*"))
    assert f"{reader.values['0xOLD']}\n{reader.values['0xNEW']} until" in kept
    reader.run(f"novakmsctl recovery fetch --identity key.txt --out shares --anchor-dir {late}r "
               f"--measurement {reader.values['0xNEW']}", FIRST[0])
    assert not late.with_name("later").exists()
    assert reader.typed.total() <= 18 and max(reader.typed[number] for number in FIRST) <= 2
    assert reader.batch_count == 2


def test_a_custodian_leaves(reader: Reader) -> None:
    with reader.reading("runbooks/custodian-leaves"):
        reader.enroll(3, "--custodians " + ",".join(map(str, SECOND)))
        reader.check_list("list-3.txt")
        with reader.follow() as guide:
            reader.deploy_three(guide)
            read_until(guide, "step: awaiting-approval")
            reader.expect_next(guide, 2)
            reader.custodians(SECOND[:-1])  # approve
            with reader.syncing(SECOND[:-1], "Update your second copy"):
                reader.await_new_nodes()
                rest, reader.left = reader.left, [("custodian", c) for _, c in commands("custodian")[:2]]
                reader.custodians(SECOND[-1:])  # anchor add
                reader.custodians(SECOND[-1:])  # sync
                reader.left = rest
                reader.retire_three(guide)
                reader.revoke(guide)
        assert "rotation-due" in reader.run("novakmsctl doctor", status=1)
        reader.until("novakmsctl rotate --status", "no rotation is in progress")
        reader.type()
        reader.sign()
        with reader.follow() as guide:
            read_until(guide, "voters: 3 of 3")
            reader.expect_next(guide)
            reader.expect_next(iter(reader.run("novakmsctl doctor", status=1).splitlines()))
            assert "Next, the custodians" in reader.run("novakmsctl doctor", status=1)
            with reader.syncing(SECOND, "Decide: destroy") as printed:
                reader.execute("rotate.json")
            assert "Custodian 2" not in "".join(guide)
        for number, text in printed.items():
            for name in re.findall(r"(?m)^    (\S+)$", text):
                (reader.home.parent / f"custodian-{number}" / name).unlink()
        assert "warning: backup-retired" in reader.run("novakmsctl doctor", status=1)
        assert "generation 1" in reader.type(2)
        assert reader.newest_hash() in reader.until(reader.take(), "No problem was found")
    # The new custodian's age-keygen is the one more.
    assert reader.typed.total() + 1 <= 27 and max(reader.typed[number] for number in SECOND) <= 3
    assert reader.batch_count == 2
    bare = "-C / -u NOVAKMS_CLUSTER -u NOVAKMS_RPC_URL " + SYNC
    assert reader.run(bare, SECOND[0]).endswith("Nothing to do.\n")
    folder = reader.home.parent / f"custodian-{SECOND[1]}/shares"
    folder.rename(folder.with_name("unmounted"))
    assert reader.run(bare, SECOND[1], status=1) == "" and not folder.exists()


def test_a_lost_majority_can_become_a_total_loss_once_both_ways_back_are_checked(reader: Reader) -> None:
    for node in reader.nodes[-2:]:
        reader.kill(node)
    gone, = re.findall(r"--gone [\d,]+", reader.until("novakmsctl recover --once", "majority-lost"))
    assert reader.run(SYNC, SECOND[0]).endswith("Nothing to do.\n")  # The offer needs recent reports.
    offered = reader.until(f"novakmsctl recover --once {gone}", "--give-up")
    line, = re.findall(r"novakmsctl recover .*--give-up.*", offered)
    with subprocess.Popen(**reader.terminal(line)) as process:
        try:
            guide = iter(process.stdout or ())
            reader.run(read_until(guide, "novakmsctl backup node-"))
            read_until(guide, "step: restart")
            said = " ".join("".join(guide).split())
            assert "every key is lost" in said and "cast send" not in said
        finally:
            process.terminate()
    saved, = reader.home.glob("node-*.unproven")
    saved.unlink()  # The next page restores the scheduled backup.


def test_total_loss(reader: Reader) -> None:
    with reader.reading("recovery"):
        reader.kill(reader.nodes[-3])
        reader.exports = "unset NOVAKMS_CLUSTER\n" + reader.take() + "\n"
        reader.values["IDS"], = re.findall(r"--gone ([\d,]+)", reader.run(reader.take(), status=1))
        with reader.follow() as guide:
            reader.deploy_three(guide)
            reader.expect_next(guide)
            for node in reader.nodes[-3:]:
                reader.await_node(node, DEADLINE_S, may_need_shares=True)
            reader.custodians(SECOND[2:])
            assert "do not fit" not in "".join(itertools.takewhile(
                lambda line: "step: awaiting-restore" not in line, guide))
            reader.until("novakmsctl status --json", '"awaiting_restore"')
            reader.until("novakmsctl recovery check shares --identity key.txt", "can recover", SECOND[0])
            reader.type()
            reader.sign()
            reader.type()
            read_until(guide, "step: instance-unreachable")
            reader.execute()
            read_until(guide, "step: done")
        assert "backup-due" in reader.run("novakmsctl doctor", status=1)
        reader.run("novakmsctl backup kms.backup --identity backup.key --permission permission")
        reader.until(reader.take(), "No problem was found")
    assert reader.as_app("get kept --consistent").split() == reader.as_app(
        "derive disk --kdf nova-v2").split()
