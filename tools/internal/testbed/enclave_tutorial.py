# SPDX-License-Identifier: Apache-2.0
"""tools/simulators/enclave --plain --tutorial: the tutorial's program, Dockerfile and commands, as the
page has them. These parts stand in for what needs Docker or AWS:

    docker build              buildah, on Debian's Python in place of the base image
    the wheel's agent         the development build, whose libraries the base image gets
    nitro-cli build-enclave   eif_pack.py, with nitro-cli's choice of the command
    the instance              hosts.py, with the real units and socat; QEMU runs the enclave
    Squid, the RPC server     devnet_relays.tunnel, and a chain source whose CA the base image trusts"""
from __future__ import annotations

import argparse
import contextlib
import functools
import json
import os
import pathlib
import platform
import re
import shlex
import shutil
import subprocess
import sys
import urllib.parse

import devnet_main
import enclave_blobs
import enclave_plain
from devnet_base import ROOT, until
from devnet_enclave import HOST_PORTS, PORTS, ROLE, agent_program
from devnet_env import enter, enter_developer
from devnet_example import tutorial, tutorial_service
from devnet_people import People
from devnet_plain import PlainDevnet
from devnet_relays import forward, serving, tunnel
from enclave_checks import WAIT_S, Counts, run_checks
from enclave_devnet import add_file, add_libraries
from hosts import Hosts

sys.path.append(str(ROOT / "tools/release"))
import eif_pack  # noqa: E402
from image_store import open_store  # noqa: E402

HOST, CID, SQUID_PORT, CLIENT_PORT = "wallets.test", 19, 10080, 8442
CERTIFICATES = "/etc/ssl/certs/ca-certificates.crt"
# Files in an image have no times, so the bytecode must be of a kind that does not check them.
PYTHON = """\
RUN apt-get update && apt-get install -y --no-install-recommends ca-certificates python3-venv \\
    && python3 -m compileall -qf --invalidation-mode unchecked-hash /usr/lib/python3.* \\
    && rm -r /var/lib/apt/lists /var/cache
ENV SOURCE_DATE_EPOCH=0
CMD ["python3"]"""
WHEEL = """\
mkdir -p "$PACKAGES"/{linux-x64,added/bin} && cd "$PACKAGES"
strip -o added/bin/novakms-agent "$(command -v novakms-agent)"
(cd "$CLONE/src/sdk/python" && "$CLONE/.cache/sdk/venv/bin/python" -Bm flit_core.wheel -o "$PACKAGES")
python3 "$CLONE/src/sdk/add_programs.py" ./*.whl added linux-x64"""


class Reader:
    def __init__(self, net: PlainDevnet, stack: contextlib.ExitStack) -> None:
        self.net, self.home, self.address = net, People(net).home("developer"), ""
        self.store = stack.enter_context(open_store())
        self.images: dict[str, str] = {}
        self.hosts = stack.enter_context(contextlib.closing(Hosts()))
        self.host = self.hosts.add(HOST, [
            "env", f"NOVA_BUILD_DIR={enclave_plain.PROGRAMS.parent}", f"NOVA_ROLE={ROLE}",
            "NOVA_QEMU=" + os.environ["NOVA_QEMU"], sys.executable, "-B", enclave_plain.__file__,
            "{folder}", "{image}"], vcpus=4)
        self.console = self.host / f"vsock/{CID}/console.log"
        self.console.parent.mkdir()
        for port in *PORTS, *HOST_PORTS.values():
            self.console.with_name(f"parent-{port}").symlink_to(f"../parent-{port}")
        self.console.touch()
        node = urllib.parse.urlsplit(net.nodes[0]["url"])
        relay = functools.partial(forward, (node.hostname, node.port))
        stack.enter_context(serving(self.host / f"tcp/{CLIENT_PORT}", relay))
        stack.enter_context(serving(self.host / f"tcp/{SQUID_PORT}", tunnel))

    def shell(self, script: str, may_fail: bool = False) -> str:
        is_operator = script.startswith("novakmsctl app serve")
        prelude = enter_developer(self.net) + (enter(self.net, None) if is_operator else "")
        env = {"PATH": f"{self.hosts.folder}/.bin:{os.defpath}", "NOVA_HOSTS": str(self.hosts.folder),
               "HOME": str(self.net.dir), "CLONE": str(ROOT), "PACKAGES": f"{self.net.dir}/packages",
               "HOST": HOST, "NODES": ",".join(["127.0.0.1"] * len(PORTS)), "NOVAKMS_TIMEOUT": "30s"}
        done = subprocess.run(["bash", "-ec", prelude + script], env=env, text=True, timeout=2 * WAIT_S,
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        assert done.returncode == 0 or may_fail, f"{script}\n{done.stdout}"
        return done.stdout

    @functools.cached_property
    def base(self) -> str:
        debian = self.store.debian(f"debian:{platform.freedesktop_os_release()['VERSION_ID']}-slim")
        context = self.net.dir / "base"
        add_libraries(context / "usr", agent_program(self.net))
        trusted = add_file(context, CERTIFICATES, CERTIFICATES)
        trusted.write_text(trusted.read_text() + pathlib.Path(self.net.state["sources_ca"]).read_text())
        index = shlex.quote(os.environ.get("PIP_INDEX_URL", "https://pypi.org/simple"))
        (context / "Dockerfile").write_text(
            f"FROM {self.store.extend(debian, PYTHON)}\nCOPY usr/lib /usr/lib\nCOPY etc /etc\n"
            f"ENV PIP_INDEX_URL={index} PIP_CERT={CERTIFICATES}\n")
        return self.store.build(context)

    def docker_build(self, tag: str) -> None:
        name, = re.findall(r"(?m)^FROM (\S+)", (self.home / "Dockerfile").read_text())
        self.images[tag] = self.store.build(self.home,
                                            f"--build-context={name}=container-image://{self.base}")

    def build_enclave(self, blobs: str, tag: str, file: str) -> None:
        root, config = self.net.dir / "rootfs", self.store.config(self.images[tag])
        self.store.export(self.images[tag], root)
        shutil.rmtree(root / "dev")
        eif_pack.pack(eif_pack.read_blobs(self.home / blobs), root,
                      config.get("Cmd") or config["Entrypoint"],
                      dict(item.split("=", 1) for item in config["Env"]), self.home / file)
        shutil.rmtree(root)

    def type(self, *patterns: str, may_fail: bool = False) -> str:
        """Runs the commands of step 7 that contain any of the patterns, and returns their output."""
        said = ""
        for line in "".join(tutorial("sh", 7)).replace("\\\n", "").splitlines():
            if not any(pattern in line for pattern in patterns):
                continue
            if found := re.fullmatch(r"docker build -t (\S+) \.", line):
                self.docker_build(found[1])
            elif found := re.fullmatch(r'NITRO_CLI_BLOBS="\$PWD/(\S+)" nitro-cli build-enclave '
                                       r"--docker-uri (\S+) --output-file (\S+) >pcrs.json", line):
                self.build_enclave(*found.groups())
            else:
                said += self.shell(line.replace('" start ', f'" start --wait {WAIT_S} '), may_fail)
        return said

    def await_log(self, text: str) -> str:
        until(f"the log lacks {text!r}", lambda: text in self.type('" log '), WAIT_S, 3)
        return self.type('" log ')

    def request(self, command: str) -> dict[str, object]:
        return dict(json.loads(self.shell(f"{command.strip()} --unix-socket {self.host}/tcp/8000")))

    # --- the checks

    def build(self) -> None:
        """the tutorial's Dockerfile gives an image, which is allowed without a warning"""
        self.shell("unset NOVAKMS_CLUSTER\n" + tutorial("sh", 2)[1])
        (self.home / "app.py").write_text(tutorial_service(self.net.sources[0].url))
        (self.home / "Dockerfile").write_text(tutorial("dockerfile", 5)[0])
        self.shell(WHEEL)
        self.shell(tutorial("sh", 6)[0])
        enclave_blobs.write(self.home / "blobs", enclave_plain.PROGRAMS)
        self.type("app create", "app serve", "app pin", "build")
        assert "the image's" not in (said := self.type("app allow")), said

    def start(self) -> None:
        """one command prepares a fresh host, and runs the image"""
        assert "a node has accepted it" in self.type('" start ')
        self.await_log("listening on")

    def respond(self) -> None:
        """the service responds to the host, with the address that the owner gets from the cluster"""
        response = self.request(tutorial("sh", 4)[1])
        self.address = str(response["address"])
        known = self.shell("novakmsctl public-key users --user ada --format address "
                           "--identity owner.key")
        assert response["card_ends_in"] == "1234" and self.address in known.split(), (response, known)

    def call_rpc(self) -> None:
        """the service reads a balance from an RPC server, over TLS"""
        self.net.chain.rpc("anvil_setBalance", self.address, hex(1234))
        command = re.sub('-d ".*"', "", tutorial("sh", 4)[1])
        until("the balance is wrong", lambda: self.request(command) == {"wei": 1234}, WAIT_S, 1)

    def crash(self) -> None:
        """the next image crashes, and the host's log has its traceback"""
        (self.home / "app.py").write_text('open("settings.json")\n')
        self.type("build", "app allow")
        self.type('" start ', may_fail=True)
        log = self.await_log("agent.exit status=1")
        assert re.search(r'(?s)Traceback.*"/app/app.py", line 1.*FileNotFoundError', log), log


def run(options: argparse.Namespace, work: pathlib.Path) -> Counts:
    net = PlainDevnet(work)
    with contextlib.ExitStack() as stack:
        stack.callback(net.down)
        net.up(devnet_main.parse(["up", "--plain", "--nodes", "1", "--build",
                                  str(enclave_plain.PROGRAMS.parent)]))
        People(net).save_origin()
        reader = Reader(net, stack)
        checks = reader.build, reader.start, reader.respond, reader.call_rpc, reader.crash
        counts = run_checks([(check, True) for check in checks], [reader.console])
    return counts
