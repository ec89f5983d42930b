# SPDX-License-Identifier: Apache-2.0
"""An attested application on a plain devnet, whose owner is not the operator."""
import contextlib
import importlib
import os
import pathlib
import re
import subprocess
from collections.abc import Iterator
from typing import Any

from harness import ROOT, Wallet, eventually
from scenario import Done, await_state, members, plain_devnet
import devnet_example
from devnet_env import enter_developer
from devnet_people import People
from devnet_plain import PlainDevnet
from lifecycle_net import SETTINGS

backup_pb = importlib.import_module("novakms.v1.backup_pb2")

HEADER_BYTES, FRAME_BYTES = 97, 133
# The nodes' timers are short, but a stall of the machine is no outage.
TIMERS = {**SETTINGS, "REGISTRY_CACHE_TTL_SECONDS": "180"}
PROGRAM = """
import sys, novakms
kms = novakms.connect()
for line in sys.stdin:
    try:
        print("result:", eval(line), flush=True)
    except Exception as error:
        print("result: error", error, flush=True)
"""


class OwnedApp:
    """Application 2, which has no image until `ask` is called."""

    def __init__(self, net: PlainDevnet, stack: contextlib.ExitStack) -> None:
        self.net, self.stack, self.people = net, stack, People(net, pause_s=0.5)
        self.home = self.people.home("developer")
        self.output, self.log = net.dir / "app.out", net.dir / "app.log"
        self.process: subprocess.Popen[str] | None = None
        self.people.save_origin()
        self.people.develop("unset NOVAKMS_CLUSTER; novakmsctl app init --new; "
                            "novakmsctl app key add wallet --type secp256k1; "
                            "novakmsctl app key add users --type secp256k1 --per-user")
        devnet_example.create_app(self.people)
        await_state("the nodes serve the application", lambda: self.owner(
            "secret list --identity owner.key", code=None).returncode == 0, *members(net), every_s=0.5)

    def owner(self, command: str, code: int | None = 0, before: str = "") -> Done:
        """Runs novakmsctl in the owner's shell, after the shell code `before`."""
        line = f"{before}\nnovakmsctl {command}"
        done = self.people.type("developer", enter_developer(self.net), line)
        assert code in (None, done.returncode), f"{command}: {done.stdout}{done.stderr}"
        return done

    def restore_request(self, signer: str, text: str, **fields: Any) -> tuple[Any, list[bytes]]:
        """Returns a first request for the operator's backup, signed by that person, and the parts."""
        data, at, parts = (self.people.home("operator") / "kms.backup").read_bytes(), HEADER_BYTES, []
        while at < len(data):
            parts.append(data[at:at + FRAME_BYTES + int.from_bytes(data[at:at + 4], "big")])
            at += len(parts[-1])
        wallet = Wallet((self.people.home(signer) / "owner.key").read_text().strip().removeprefix("0x"))
        fields["pass"] = {"until": int(text.split(":")[-1]), "signature": wallet.sign(text.encode())}
        return backup_pb.RestoreBackupRequest(header=data[:HEADER_BYTES], end=parts[-1][4:],
                                              restore_id=bytes(16), **fields), parts

    def start(self) -> subprocess.Popen[str]:
        devnet_example.write(self.home)
        (self.home / "app.py").write_text(PROGRAM)
        self.people.develop("devnet enclave build novakms-agent --app novakms.app -- "
                            "/usr/bin/python3 app.py >pcrs.json")
        image = self.home / "pcrs.json"
        devnet_example.allow(self.people, image)
        with self.output.open("w") as output, self.log.open("w") as log:
            process = self.stack.enter_context(subprocess.Popen(
                [ROOT / "tools/devnet", "--dir", self.net.dir, "enclave", "run", image],
                text=True, stdin=subprocess.PIPE, stdout=output, stderr=log, env=os.environ))
        self.stack.callback(process.terminate)
        return process

    def ask(self, expression: str) -> str:
        """Evaluates an expression in the application, whose client is `kms`."""
        def results() -> list[str]:
            assert process.poll() is None, self.log.read_text()
            return re.findall(r"(?m)^result: (.*)\n", self.output.read_text())

        process = self.process = self.process or self.start()
        count = len(results())
        print(expression, file=process.stdin, flush=True)
        return str(eventually("the application responds", lambda: results()[count:])[0])


@contextlib.contextmanager
def owned_app(directory: pathlib.Path, node_count: int) -> Iterator[OwnedApp]:
    options = [f"--set={name}={value}" for name, value in TIMERS.items()]
    with plain_devnet(directory, f"--nodes={node_count}", *options) as net:
        with contextlib.ExitStack() as stack:
            yield OwnedApp(net, stack)
