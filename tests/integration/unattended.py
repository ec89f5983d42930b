# SPDX-License-Identifier: Apache-2.0
"""A plain devnet with a registrar and supervisors, and an attested application that signs and writes
throughout. For test_supervisor.py and tools/bench/healing."""
import contextlib
import json
import os
import pathlib
import re
import signal
import subprocess
import time
from collections.abc import Iterator
from typing import Any

from harness import DEADLINE_S, ROOT
from owned_app import OwnedApp
from scenario import Done, plain_devnet, run
import devnet_env
from devnet_base import http, until
from devnet_chain import cast
from devnet_plain import PlainDevnet
from devnet_ways import Node

# The third account of anvil's well-known mnemonic.
REGISTRAR = "0x3C44CdDdB6a900fa2b585dd299e03d12FA4293BC"
REGISTRAR_KEY = "0x5de4111afa1a4b94908f83103eb1f1706367c2e68ca870fc3fb9a804cdab365a"
WAIT_S = 4 * DEADLINE_S
# Runs in the application, and retries nothing.
LOAD = """
import itertools, json, threading, time
signer, done, failed = kms.signer("wallet"), {"sign": [], "put": []}, {"sign": [], "put": []}

def repeat(kind, call, pause_s):
    for number in itertools.count():
        try:
            call(number)
            done[kind].append(number)
        except Exception as error:
            failed[kind].append(time.strftime("%T ") + str(error))
        time.sleep(pause_s)

def is_stored(number):
    try:
        return kms.get(str(number)) == b"%d" % number
    except novakms.NotFound:
        return False

def tally():
    written = done["put"][:]
    time.sleep(1)  # A plain read may reach the one node that lags.
    return json.dumps({"signed": len(done["sign"]), "written": len(written), "failed": failed,
                       "lost": [number for number in written if not is_stored(number)]})

for arguments in (("sign", lambda n: signer.sign(bytes(32)), 0.25),
                  ("put", lambda n: kms.put(str(n), str(n), durability="quorum"), 0.5)):
    threading.Thread(target=repeat, args=arguments, daemon=True).start()
"""


class Supervisor:
    def __init__(self, command: list[str], log: pathlib.Path) -> None:
        self.log = log
        with log.open("w") as out:
            self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=out, stderr=out,
                                            env={"PATH": os.defpath}, start_new_session=True)

    def close(self) -> None:
        if self.process.poll() is None:
            os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()

    def await_log(self, pattern: str) -> str:
        def found() -> list[str]:
            assert self.process.poll() is None, self.log.read_text()
            return re.findall(pattern, self.log.read_text())
        return until(f"{self.log} did not show '{pattern}'", found, WAIT_S, 0.2)[0]

    def metrics(self) -> dict[str, int]:
        text = http(self.await_log(r"metrics: (\S+)\n"))[1]
        return {name: int(value) for name, value in re.findall(r"(?m)^nova_supervisor_(\S+) (.*)", text)}


class Site:
    def __init__(self, net: PlainDevnet, stack: contextlib.ExitStack) -> None:
        self.net, self.app = net, OwnedApp(net, stack)
        self.people = self.app.people
        self.version = 1
        self.supervisor_count = 0
        self.people.ctl(f'app registrar {REGISTRAR} --rpc-url "$RPC_URL" --send-with "$SEND"')
        home = self.people.home("operator")
        (home / "password").write_text("secret\n")
        cast("wallet", "import", "registrar", "--keystore-dir", str(home),
             "--private-key", REGISTRAR_KEY, "--unsafe-password", "secret")
        self.people.await_voters()
        assert self.app.ask(f"exec({LOAD!r}, globals())") == "None"
        assert self.tally()["losses"] == []

    def command(self, tool: str, options: str, before: str = "") -> list[str]:
        """A command of tools/host in the operator's shell, after the shell code `before`."""
        return ["bash", "-ec", "\n".join([
            devnet_env.enter(self.net, None), before,
            "export NOVAKMS_RPC_URL=$RPC_URL",  # The simulated sources lack methods that cast uses.
            f"exec /usr/bin/python3 -B {ROOT}/tools/host/{tool} "
            f"--measurement {self.people.measurement(self.version)} {options}"])]

    def run(self, tool: str, options: str, code: int | None = 0, before: str = "") -> Done:
        try:
            return run(*self.command(tool, options, before), code=code, env={"PATH": os.defpath},
                       deadline_s=3 * WAIT_S)
        finally:
            self.net.reload()
            self.people.nodes = [self.net.node(node["name"]) for node in self.people.nodes]

    def supervisor(self, options: str = "--interval 2",
                   before: str = "") -> contextlib.closing[Supervisor]:
        self.supervisor_count += 1
        name = f"supervisor-{self.supervisor_count}"
        command = self.command("supervisor", f"--listen 127.0.0.1:0 --state {name}.json {options} -- "
                               "--keystore ./registrar --password-file password", before)
        return contextlib.closing(Supervisor(command, self.net.dir / f"{name}.log"))

    def transaction_count(self, sender: str = REGISTRAR) -> int:
        return int(self.net.chain.rpc("eth_getTransactionCount", sender, "latest"), 16)

    def await_transactions(self, count: int) -> None:
        until(f"the registrar did not reach {count} transactions",
              lambda: self.transaction_count() >= count, WAIT_S, 0.5)
        assert self.transaction_count() == count

    def crash(self, node: Node, earlier_count: int = 0) -> None:
        """The slot's pause is the one that follows so many recent crashes."""
        node.update(crash_count=earlier_count, started_unix_s=time.time())
        self.net.way.crash(node)

    def crash_and_heal(self, node: Node, earlier_count: int = 0) -> tuple[float, float]:
        """Returns the seconds until the successor votes, and until the old instance is stopped."""
        count, began_at = self.transaction_count(), time.monotonic()
        self.crash(node, earlier_count)
        until(f"{node['name']} did not serve", lambda: self.net.unready(node) is None, WAIT_S, 0.5)
        self.people.await_voters()
        voter_s = time.monotonic() - began_at
        self.await_transactions(count + 2)
        return voter_s, time.monotonic() - began_at

    def tally(self) -> Any:
        """Returns the application's counts, and the losses that the cluster has recorded."""
        report = json.loads(self.app.owner("app check --json", code=None).stdout)
        return {**json.loads(self.app.ask("tally()")), "losses": report["losses"]}


@contextlib.contextmanager
def unattended_site(directory: pathlib.Path, *options: str) -> Iterator[Site]:
    with plain_devnet(directory, *options) as net, contextlib.ExitStack() as stack:
        yield Site(net, stack)
