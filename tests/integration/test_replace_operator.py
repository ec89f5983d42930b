# SPDX-License-Identifier: Apache-2.0
"""Follows docs/operators/runbooks/replace-operator.md. The custodians' Safe, from Safe's released
contracts, owns the cluster. Its registrar stops every node and vanishes."""
from __future__ import annotations

import hashlib
import json
import pathlib
import re
import shlex
import shutil

from harness import ROOT
from scenario import plain_devnet, run
from sdk_drivers import blocks
import devnet_env
import devnet_example
from devnet_chain import ADMIN, PROGRAMS, Chain, cast
from devnet_people import BACKUP_KEY, GIVE, People, Step
from devnet_safe import THRESHOLD, signing_program
from lifecycle_net import SETTINGS

PAGE = ROOT / "docs/operators/runbooks/replace-operator.md"
PRECAUTIONS, = blocks("docs/developers/tutorial.md#10-before-funds-arrive", "sh")
SUCCESSOR = "0x3C44CdDdB6a900fa2b585dd299e03d12FA4293BC"  # Another of anvil's accounts.
TIMERS = {**SETTINGS, "REGISTRY_CACHE_TTL_SECONDS": "180"}
COUNT_STARTS = 'print("start", int(kms.update("starts", lambda old: str(int(old or 0) + 1)).value))\n'


class Runbook:
    """The page's commands, in order."""

    def __init__(self, measurement: str) -> None:
        text = "".join(re.findall(r"(?s)```sh\n(.*?)```", PAGE.read_text()))
        values = {"OPERATOR": ADMIN, "NEW_OPERATOR": SUCCESSOR, "MEASUREMENT": measurement}
        for name, value in values.items():
            text = text.replace("0x" + name, value)
        self.left = [command for line in text.splitlines() if (command := line.split("#")[0].strip())]

    def take(self, start: str) -> str:
        line = self.left.pop(0).removeprefix("novakmsctl ")
        assert line.startswith(start), line
        return line


class Successors(People):
    def send(self, step: Step) -> None:
        """The new operator's own account sends each transaction of a guide."""
        for tx in step["transactions"]:
            assert tx["registrar"] == SUCCESSOR.lower()
            self.net.chain.confirm([self.net.chain.rpc("eth_sendTransaction", {
                "from": SUCCESSOR, "to": tx["to"], "data": tx["data"], "value": hex(int(tx["value"]))})])

    def execute(self, command: str) -> None:
        """A custodian writes the batch that the command names last, and the Safe executes it."""
        self.ctl(command, 1)
        self.net.safe.execute_batch(self.home("custodian-1") / command.split()[-1])

    def signers(self) -> list[str]:
        return ["--sign-with " + shlex.quote(signing_program(key))
                for key in self.net.safe.key_files[:THRESHOLD]]

    def run_image(self) -> tuple[str, int]:
        """Returns the address that has signed, and the number of starts in the store."""
        printed = self.develop("devnet enclave run pcrs.json")
        (address, signature), = re.findall(r"(?m)^(0x\w{40}) (\w{130})$", printed)
        digest = hashlib.sha256(devnet_example.README_MESSAGE).hexdigest()
        cast("wallet", "verify", "--address", address, "--no-hash", "0x" + digest, "0x" + signature)
        return address, int(re.findall(r"(?m)^start (\d+)$", printed)[0])


def deploy_application(people: Successors) -> None:
    home, safe = people.home("developer"), people.net.safe
    devnet_example.declare_keys(people)
    devnet_example.write(home)
    (home / "app.py").write_text((home / "app.py").read_text() + COUNT_STARTS)
    people.develop('novakmsctl app create --owner "$OWNER" --send-with "$SEND"')
    people.execute("app serve 2 --safe-file serve.json")
    pinned = people.develop('novakmsctl app pin --app-id 2 --owner "$OWNER" --origin kms.origin '
                            '--measurement "$MEASUREMENT" --role "$ROLE_ARN" --json')
    assert json.loads(pinned)["cluster_owner"] == {
        "address": safe.address, "kind": "safe", "threshold": THRESHOLD, "signers": sorted(safe.owners),
        "registrar": ADMIN.lower()}
    people.develop("devnet enclave build novakms-agent --app novakms.app -- /usr/bin/python3 app.py "
                   ">pcrs.json")
    devnet_example.allow(people, home / "pcrs.json")


def take_backup(people: Successors) -> None:
    people.ctl("identity new backup.key", 1)
    wallet = json.loads(people.ctl("identity show backup.key --json", 1))["wallet"]
    people.ctl(f"permit {wallet} --out permission " + " ".join(people.signers()), 1)
    people.ctl("backup kms.backup" + BACKUP_KEY, 1)


def replace_operator(people: Successors, page: Runbook) -> None:
    net = people.net
    people.execute(page.take("app registrar"))
    assert "no transaction is due" in people.ctl(page.take("app registrar"), 1)
    page.take("tools/host/enclaves start")
    people.nodes = net.add_nodes(3, version=1)
    net.save()
    recover = page.take("recover --add URLS").replace(" --add URLS", "")
    page.take("cast send")
    people.register(recover, people.nodes)
    people.follow(recover, "awaiting-shares")
    people.await_reason(people.nodes, "custodians")
    assert page.take("recovery give") + " --yes" == GIVE % "shares"
    people.give_shares()
    people.follow(recover, "awaiting-restore")
    people.ctl(page.take("restore") + " --yes", 1)
    sign = page.take("request sign").split("--sign-with")[0]
    for signer in people.signers():
        people.ctl(sign + signer + " --yes", 1)
    people.ctl(page.take("restore") + " --yes", 1)
    people.follow(recover, "done")
    assert page.left == []


def test_the_custodians_replace_an_operator_who_has_vanished(tmp_path: pathlib.Path) -> None:
    timers = [f"--set={name}={value}" for name, value in TIMERS.items()]
    with plain_devnet(tmp_path, "--safe", "--nodes", "1", *timers) as net:
        people, registry = Successors(net, pause_s=0.5), net.state["nova_app_registry"]
        page = Runbook(people.measurement())
        people.fetch_shares()
        people.execute(page.take("app registrar"))
        deploy_application(people)
        address, _ = people.run_image()
        precautions = PRECAUTIONS.replace("--user ada ", "--user ada@example.com ")  # The README's user.
        assert address.lower() in people.develop(precautions).lower()
        take_backup(people)

        former = people.nodes.pop()
        Chain(net.state["rpc_url"], ADMIN).transact(registry, "stopInstance(address)", former["wallet"])
        net.kill(former)
        shutil.rmtree(people.home("operator"))
        replace_operator(people, page)

        assert people.run_image() == (address, 2)
        stop = run(PROGRAMS / "cast", "call", "--rpc-url", net.state["rpc_url"], "--from", ADMIN,
                   registry, "stopInstance(address)", people.nodes[0]["wallet"], code=1)
        assert "revert" in stop.stderr

        # The application's owner learns of the loss, and accepts it.
        assert json.loads(people.develop("novakmsctl app check --json"))["losses"]
        check = "novakmsctl app check pcrs.json "
        done = people.type("developer", devnet_env.enter_developer(net), check)
        assert done.returncode == 1
        people.develop(check + re.findall(r"--losses-before \S+", done.stdout)[-1])
