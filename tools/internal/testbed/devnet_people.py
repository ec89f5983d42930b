# SPDX-License-Identifier: Apache-2.0
"""The operator and the custodians of a plain devnet, who follow the operators' main pages.

Every transaction is one that novakmsctl has printed. Each person works in their own directory, as after
`tools/devnet env`. The commands and their output are appended to commands.log."""
from __future__ import annotations

import json
import os
import pathlib
import shlex
import subprocess
import time
from collections.abc import Callable, Collection, Iterable, Mapping
from typing import Any

import devnet_env
from devnet_base import Failure, is_running, say, until
from devnet_chain import CHAIN_ID
from devnet_custody import COUNT, GIVERS, HOMES
from devnet_folder import rule
from devnet_plain import KMS_APP_ID, PlainDevnet
from devnet_ways import Node

UNAVAILABLE, UNKNOWN = 5, 7  # The exit statuses of novakmsctl's transient errors.
WAIT_S = 300
SYNC = "custodian sync --identity key.txt --out shares"
GIVE = 'recovery give %s --identity key.txt --chain-rpc "$RPC1" --chain-rpc "$RPC2" --yes'
OWNER = " --identity owner.key"
BACKUP_KEY = " --identity backup.key --permission permission"

Step = dict[str, Any]  # A problem that doctor reports, or the next step of a procedure.


def require(condition: object, message: str) -> None:
    if not condition:
        raise Failure(message)


class People:
    """`nodes` are those that are meant to run. `pause_s` passes between two looks at the cluster, each
    of which costs every node a handshake."""

    def __init__(self, net: PlainDevnet, pause_s: float = 1) -> None:
        self.net, self.pause_s = net, pause_s
        self.log = net.dir / "commands.log"
        self.log.touch()
        self.nodes = [node for node in net.nodes if is_running(net.find_process(node["name"]))]
        self.recover_command = ""

    # --- commands

    def attempt(self, command: str, custodian: int | None = None) -> subprocess.CompletedProcess[str]:
        """Runs novakmsctl once, as a custodian or the operator."""
        for node in self.nodes:
            self.net.running(node)
        who = "operator" if custodian is None else f"custodian {custodian}"
        return self.type(who, devnet_env.enter(self.net, custodian), "novakmsctl " + command)

    def type(self, who: str, prelude: str, line: str) -> subprocess.CompletedProcess[str]:
        done = subprocess.run(["bash", "-ec", prelude + line], stdin=subprocess.DEVNULL, text=True,
                              env={"PATH": os.defpath, "HOME": str(self.net.dir),
                                   "NOVAKMS_TIMEOUT": "30s"}, capture_output=True, timeout=WAIT_S)
        with self.log.open("a") as log:
            log.write(f"{time.strftime('%T')} {who}$ {line}\n{done.stdout}{done.stderr}"
                      f"exit status {done.returncode}\n")
        return done

    def retry(self, command: str, attempt: Callable[[], subprocess.CompletedProcess[str]]) -> str:
        """Returns the output of a command that must succeed. Retries transient errors."""
        def once() -> list[str]:
            done = attempt()
            require(done.returncode in (0, UNAVAILABLE, UNKNOWN),
                    f"{command}: {done.stdout}{done.stderr}")
            return [] if done.returncode else [done.stdout]
        return until(f"{command} did not succeed", once, WAIT_S, self.pause_s)[0]

    def ctl(self, command: str, custodian: int | None = None) -> str:
        return self.retry("novakmsctl " + command, lambda: self.attempt(command, custodian))

    def develop(self, line: str) -> str:
        """Like ctl, for a line in the developer's shell."""
        prelude = devnet_env.enter_developer(self.net)
        return self.retry(line, lambda: self.type("developer", prelude, line))

    def look(self, command: str) -> list[Step]:
        """Returns doctor's problems or a procedure's step, each with the nodes that it names."""
        done = self.attempt(command + " --json")
        said = json.loads(done.stdout or "{}")
        if "instances" not in said:
            require(done.returncode in (UNAVAILABLE, UNKNOWN), f"{command}: {done.stdout}{done.stderr}")
            return [{"id": "unavailable"}]
        wallets = {entry["instance_id"]: entry["wallet"].lower() for entry in said["instances"]}
        return [{**step, "wallets": [wallets[number] for number in step["instances"]]}
                for step in ([said["step"]] if "step" in said else said["problems"])]

    def follow(self, command: str, goal: str,
               chores: Mapping[str, Callable[[Step], object]] | None = None) -> Step:
        """Does the chore of each step that has one, until the goal is reported. Doctor's goal "" is a
        report without problems."""
        found: list[Step] = []

        def attempt() -> list[Step]:
            found[:] = self.look(command) or [{"id": ""}]
            reached = [step for step in found if step["id"] == goal]
            for step in [] if reached else found:
                (chores or {}).get(step["id"], lambda _: None)(step)
            return reached
        try:
            return until(f"novakmsctl {command} did not report '{goal}'", attempt, WAIT_S,
                         self.pause_s)[0]
        except Failure as failure:
            raise Failure(f"{failure}; its last report was {json.dumps(found)}") from None

    # --- steps that several procedures share

    def measurement(self, version: int | None = None) -> str:
        """By default that of the newest node."""
        require(version or self.nodes, "no node runs")
        return self.net.way.measurement(version or self.nodes[-1]["version"])

    def send(self, step: Step) -> None:
        require(step["transactions"], f"no transaction is printed: {step}")
        for transaction in step["transactions"]:
            self.net.send(transaction)

    def register(self, command: str, nodes: list[Node]) -> None:
        """One transaction must register all of them."""
        urls = ",".join(node["url"] for node in nodes)

        def attempt() -> list[Step]:
            step = self.follow(f"{command} --add {urls}", "unregistered")
            data = "".join(transaction["data"] for transaction in step["transactions"]).lower()
            return [step] if all(node["wallet"][2:].lower() in data for node in nodes) else []
        step, = until("no transaction registered all nodes", attempt, WAIT_S, self.pause_s)
        require(len(step["transactions"]) == 1, f"several transactions are printed: {step}")
        self.send(step)

    def sync(self, _: Step | None = None) -> None:
        for custodian in range(1, COUNT + 1):
            self.ctl(SYNC, custodian)

    def take_backup(self) -> None:
        """Leaves the key and the permission that the manual's backup commands name."""
        home = self.home("operator")
        if not (home / "backup.key").exists():
            self.ctl("identity new backup.key")
        if not (home / "permission").exists():
            wallet = json.loads(self.ctl("identity show backup.key --json"))["wallet"]
            self.ctl(f"permit {wallet} --out permission" + OWNER)
        self.ctl(f"backup kms.backup --measurement {self.measurement()}" + BACKUP_KEY)

    def await_reason(self, nodes: Collection[Node], text: str) -> None:
        for node in nodes:
            until(f"{node['name']} did not report '{text}'",
                  lambda: text in (self.net.unready(node) or ""), WAIT_S, self.pause_s)

    def await_voters(self) -> None:
        """Waits until the nodes are the voters, and reach each other."""
        def is_settled() -> bool:
            clusters = [(self.net.page(node) or {}).get("cluster") for node in self.nodes]
            return all(cluster and cluster["seats"] == cluster["reachable"] + 1 == len(self.nodes)
                       for cluster in clusters)
        until(f"the nodes did not become {len(self.nodes)} voters", is_settled, WAIT_S, self.pause_s)

    def home(self, name: str) -> pathlib.Path:
        return self.net.dir / HOMES / name

    # --- deployment

    def save_origin(self) -> None:
        """Needs only the node that generated the master secret, so an upgrade may be in progress."""
        file = self.home("operator") / "kms.origin"
        if file.exists():
            return
        require(any(node["version"] == 1 for node in self.nodes),
                "the first nodes stopped before the secret's origin was saved; start a new devnet")
        command = f"doctor --new-cluster --measurement {self.measurement(1)}"

        def is_saved() -> bool:
            self.look(command)
            return file.exists()
        until(f"novakmsctl {command} saved no origin (see {self.log})", is_saved, WAIT_S, self.pause_s)

    def fetch_shares(self) -> None:
        self.save_origin()
        for custodian in range(1, COUNT + 1):
            self.ctl(f"anchor add {self.measurement()} --kms-app-id {KMS_APP_ID} --chain-id {CHAIN_ID} "
                     f"--strict-rule {rule(self.net, 1)} --registry "
                     + self.net.state["nova_app_registry"], custodian)
            self.ctl(SYNC + " --origin kms.origin", custodian)

    # --- an upgrade to the next version

    def upgrade_command(self, version: int) -> str:
        old, new = self.measurement(version - 1), self.measurement(version)
        return f"upgrade {version} --measurement {old},{new}"

    def start_upgrade(self, version: int) -> None:
        """Starts as many new nodes as there are old ones. They then wait for approval."""
        new = self.net.add_nodes(len(self.nodes), version=version)
        self.nodes += new
        self.register(self.upgrade_command(version), new)
        self.follow(self.upgrade_command(version), "awaiting-approval")
        self.await_reason(new, "custodians to approve")

    def finish_upgrade(self, version: int) -> None:
        self.approve(version)
        self.stop_old_nodes(version)

    def approve(self, version: int) -> None:
        for custodian in range(1, COUNT + 1):
            self.ctl(f"approve {self.measurement(version)} --strict-rule {rule(self.net, version)} "
                     f"--identity key.txt --text shares/share-{custodian}.txt --yes", custodian)

    def stop_old_nodes(self, version: int) -> None:
        def shut_down(step: Step) -> None:
            for node in [node for node in self.nodes if node["wallet"].lower() in step["wallets"]]:
                require(node["version"] < version, f"the guide stops a new node: {step}")
                self.nodes.remove(node)
                self.net.kill(node)
            self.send(step)

        self.follow(self.upgrade_command(version), "done",
                    {"stop": shut_down, "custodian-not-ready": self.sync})
        self.await_voters()

    # --- a total loss

    def lose_all(self, unreachable: Iterable[Node] = ()) -> None:
        """Terminates every node, and starts new ones on the same hosts. They then wait for shares.
        The operator believes that the `unreachable` nodes have exited too."""
        gone = ",".join(str(self.net.instance_id(node)) for node in (*self.nodes, *unreachable))
        for node in self.nodes:
            self.net.kill(node)
        for node in self.nodes:
            self.net.start(node)
        self.recover_command = f"recover --gone {gone} --measurement {self.measurement()}"
        self.register(self.recover_command, self.nodes)
        self.follow(self.recover_command, "awaiting-shares")
        self.await_reason(self.nodes, "custodians")

    def give_shares(self, path: str = "shares") -> None:
        """In the path, {} stands for the custodian's number."""
        until("the nodes did not name the same collector", lambda: len(
            {(self.net.page(node) or {}).get("recovery", {}).get("collector") or node["name"]
             for node in self.nodes}) == 1, WAIT_S, self.pause_s)
        for custodian in GIVERS:
            self.ctl(GIVE % shlex.quote(path.format(custodian)), custodian)

    def recover(self, has_backup: bool) -> None:
        self.give_shares()
        self.follow(self.recover_command, "awaiting-restore")
        self.ctl(("restore kms.backup" if has_backup else "recovery resume") + OWNER + " --yes")
        self.follow(self.recover_command, "done", {"instance-unreachable": self.send})
        self.await_voters()

    # --- a rotation, and a fork

    def rotate(self, generation: int, fetch: Callable[[], object]) -> None:
        def reach(state: str, options: str) -> Any:
            def attempt() -> Any:
                said = json.loads(self.attempt("rotate --json " + options).stdout or "{}")
                return said if said.get("state") == state else None
            return until(f"the rotation did not become {state}", attempt, WAIT_S, self.pause_s)

        reach("waiting", f"--yes --generation {generation}" + OWNER)
        fetch()
        self.net.send({"value": "0", **reach("ready", "--status")["transaction"]})
        reach("idle", "--status")

    def fork(self) -> None:
        """Makes generations 1 and 2 children of generation 0, by a mistake of the operator: while the
        last node with generation 1 is unreachable, they recover from old shares, skip it, and rotate."""
        require(rule(self.net, self.nodes[0]["version"] if self.nodes else 1) == "off",
                "a strict cluster cannot fork; start a devnet with --no-strict")
        require(len(self.nodes) >= 3, "a fork needs three running nodes")
        require(not self.net.generation_count(), "this devnet has been rotated; start a new one")
        say("the custodians fetch shares, and the operator takes a backup")
        self.fetch_shares()
        self.await_voters()
        self.take_backup()
        say("the operator rotates to generation 1")
        self.rotate(1, self.sync)
        survivor = self.nodes.pop()
        say(f"{survivor['name']} becomes unreachable, and the other nodes are lost")
        self.net.order(survivor, "cut")
        self.lose_all([survivor])
        say("new nodes get the old shares, and the operator skips generation 1 and resumes")
        self.give_shares("shares/share-{}.age")
        self.await_reason(self.nodes, "generation 1")
        self.ctl("rotate --skip 1 --yes" + OWNER)
        self.ctl("recovery resume --yes" + OWNER)
        for instance in self.net.state["past"]:
            self.net.stop_on_chain(instance)
        self.await_voters()
        say("the operator rotates to generation 2; the custodians fetch it into the folder new-shares")
        fetch = "recovery fetch --identity key.txt --out new-shares --origin kms.origin"
        self.rotate(2, lambda: [self.ctl(fetch, custodian) for custodian in range(1, COUNT + 1)])
        say(f"{survivor['name']} returns with generation 1")
        self.net.order(survivor, "heal")
        # A node reports its sources' faults for a while after their end.
        until(f"{survivor['name']} did not reach its chain sources", lambda: {
            source["state"] for source in (self.net.page(survivor) or {}).get("chain_sources", [])
        } == {"ok"}, WAIT_S, self.pause_s)
        self.follow(f"doctor --measurement {self.measurement()}", "two-clusters")
