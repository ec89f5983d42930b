# SPDX-License-Identifier: Apache-2.0
"""`tools/devnet enclave`: stand-ins for building an application's enclave image and running it on a
Nitro host, for a plain devnet.

An image is a snapshot of a folder, and a command that begins with novakms-agent. The enclave is the
development agent with --simulate, in a temporary copy of the snapshot. Unix sockets replace vsock and
the security module, and it has no other network."""
from __future__ import annotations

import argparse
import contextlib
import functools
import hashlib
import json
import os
import pathlib
import re
import shutil
import socketserver
import subprocess
import sys
import tempfile
import threading
import urllib.parse
from collections.abc import Iterator, Sequence

from devnet_base import Failure, program, say, shown, started_at, stop
from devnet_custody import HOMES
from devnet_image import DOCKER_PATH, Settings, enter, read_dockerfile
from devnet_lib import Devnet
from devnet_relays import forward, serving, tunnel
from nsm_sim import Nsm, Server
from vsock_proxy_sim import VsockProxy

AGENT = "novakms-agent"
ROLE = "arn:aws:iam::123456789012:role/wallet"
PORTS = 8001, 8002, 8003
HOST_PORTS = {"--egress": 10000, "--log-vsock": 10001}  # Those of tools/host/application.
SOURCE = "developer-folder"  # Beside the developer's directory: names the folder of their programs.
IMAGES = "devnet-images"
LEFT_OUT = "owner.key", "pcrs*.json", ".git", "__pycache__"
PCR_BYTES = 48
# Runs the rest of a command line in a network namespace with only loopback.
ISOLATE = ["unshare", "--net", *(["--map-root-user"] if os.geteuid() else []),
           "sh", "-ec", 'PATH=$PATH:/usr/sbin ip link set lo up; exec "$@"', "sh"]


def extend(data: bytes) -> bytes:
    """Returns a register that was extended once, as the hypervisor does with an image or a role."""
    return hashlib.sha384(bytes(PCR_BYTES) + data).digest()


def report(pcrs: Sequence[bytes]) -> str:
    """Returns what `nitro-cli build-enclave` prints."""
    registers = {f"PCR{index}": pcr.hex() for index, pcr in enumerate(pcrs)}
    return json.dumps({"Measurements": {"HashAlgorithm": "Sha384 { ... }", **registers}}, indent=2)


def measure(root: pathlib.Path, settings: Settings) -> list[bytes]:
    """As in a real image, PCR1 covers the kernel, PCR2 the application, and PCR0 both."""
    entries: list[object] = [settings]
    for path in sorted(root.rglob("*")):
        content = (os.readlink(path) if path.is_symlink() else "" if path.is_dir()
                   else hashlib.sha384(path.read_bytes()).hexdigest())
        entries.append([str(path.relative_to(root)), path.lstat().st_mode, content])
    kernel, application = b"the devnet's kernel", json.dumps(entries).encode()
    covered = kernel + application, kernel, application
    return [extend(hashlib.sha384(part).digest()) for part in covered]


def copy_folder(folder: pathlib.Path, target: pathlib.Path, *left_out: str) -> None:
    if target.resolve().is_relative_to(folder.resolve()):
        raise Failure(f"{folder} contains the devnet; give the application a folder of its own")
    try:
        shutil.copytree(folder, target, symlinks=True, ignore=shutil.ignore_patterns(*left_out))
    except OSError as error:
        shutil.rmtree(target, ignore_errors=True)
        raise Failure(f"cannot copy {folder}: {error}") from None


def key_names(file: pathlib.Path) -> set[str]:
    text = file.read_text(errors="replace") if file.is_file() else ""
    return set(re.findall(r"""(?m)^key=['"]?(\S+)""", text))


def snapshot(net: Devnet, folder: pathlib.Path, target: pathlib.Path) -> None:
    """The developer's directory gets the files that it lacks from their own folder."""
    source = net.dir / HOMES / SOURCE
    if source.exists() and str(folder.resolve()) == source.read_text() and not any(
            net.state["kms_registry"].lower().encode() in file.read_bytes().lower()
            for file in folder.glob("*.app") if file.is_file()):
        raise Failure(f"this folder's application file is not for the devnet. Build in "
                      f"{source.with_name('developer')}, which takes your other files from here")
    copy_folder(folder, target, *LEFT_OUT)
    if source.exists() and folder.resolve() == source.with_name("developer").resolve():
        copy_folder(pathlib.Path(source.read_text()), target.with_name("source"), *LEFT_OUT)
        for path in list(target.with_name("source").iterdir()):
            if not os.path.lexists(target / path.name):
                path.rename(target / path.name)
            elif path.suffix == ".app" and (lacking := key_names(path) - key_names(target / path.name)):
                print(f"warning: the devnet's {path.name} lacks your keys {', '.join(sorted(lacking))}; "
                      "add or import them in this directory too", file=sys.stderr)
        shutil.rmtree(target.with_name("source"))


def build(net: Devnet, folder: pathlib.Path, command: Sequence[str]) -> list[bytes]:
    """Stores the image under its PCR0, and returns PCR0 to PCR2. No command means the Dockerfile's."""
    (net.dir / IMAGES).mkdir(exist_ok=True)
    with tempfile.TemporaryDirectory(dir=net.dir / IMAGES) as work:
        image = pathlib.Path(work, "image")
        snapshot(net, folder, image / "root")
        settings = Settings(list(command)) if command else read_dockerfile(image / "root/Dockerfile")
        if os.path.basename(settings.command[0]) != AGENT:
            raise Failure(f"the command must begin with the agent, as in: /usr/bin/{AGENT} "
                          "--app novakms.app -- python3 app.py")
        pcrs = measure(image / "root", settings)
        (image / "image.json").write_text(json.dumps({**settings._asdict(),
                                                      "pcrs": [pcr.hex() for pcr in pcrs]}))
        if not (net.dir / IMAGES / pcrs[0].hex()).exists():
            image.rename(net.dir / IMAGES / pcrs[0].hex())
    return pcrs


def find_image(net: Devnet, report_file: pathlib.Path) -> pathlib.Path:
    try:
        pcr0 = bytes.fromhex(json.loads(report_file.read_text())["Measurements"]["PCR0"])
    except OSError as error:
        raise Failure(f"cannot read {report_file}: {error.strerror}") from None
    except (ValueError, LookupError, TypeError):
        raise Failure(f"{report_file} is not the output of `enclave build`") from None
    if len(pcr0) != PCR_BYTES or not (net.dir / IMAGES / pcr0.hex()).is_dir():
        raise Failure(f"this devnet has not built the image of {report_file}; run `enclave build`")
    return net.dir / IMAGES / pcr0.hex()


def ports_of(option: str, command: Sequence[str]) -> list[int]:
    """Returns the values of one of the agent's options. The agent itself reports invalid ones."""
    own = command[:command.index("--")] if "--" in command else command
    words = [part for word in own for part in word.split("=", 1)]
    return [int(port) for name, port in zip(words, words[1:])
            if name == option and port.isdecimal() and int(port) < 65536]


class Parent:
    """What an application's host runs, as sockets in a directory. Each port leads to the client port of
    one of the nodes' hosts, and is never changed."""

    def __init__(self, net: Devnet, directory: pathlib.Path, ports: Sequence[int] = PORTS) -> None:
        self.directory, self.stack = directory, contextlib.ExitStack()
        self.urls = {port: host["client_url"]
                     for port, host in zip(ports, Devnet(net.dir).state.get("hosts", ()))}
        self.proxies: dict[int, VsockProxy] = {}
        for port, url in self.urls.items():
            address = urllib.parse.urlsplit(url)
            self.proxies[port] = VsockProxy(directory, port, (address.hostname, address.port))

    def publish(self, own: int, exposed: int) -> int:
        """Relays a port of loopback to the enclave. Returns that port, which 0 leaves to the system."""
        relay = functools.partial(forward, self.directory / f"enclave-{exposed}")
        try:
            return int(self.stack.enter_context(serving(("127.0.0.1", own), relay)).getsockname()[1])
        except OSError as error:
            raise Failure(f"cannot listen on port {own}: {error.strerror}; choose another with "
                          f"--publish PORT:{exposed}") from None

    def keep_log(self, port: int | str, path: pathlib.Path) -> None:
        """Appends to a file what the enclave sends to the port."""
        class Handler(socketserver.BaseRequestHandler):
            def handle(self) -> None:
                with path.open("ab", buffering=0) as file, contextlib.suppress(ConnectionError):
                    while data := self.request.recv(65536):
                        file.write(data)

        server = socketserver.ThreadingUnixStreamServer(str(self.directory / f"parent-{port}"), Handler)
        self.stack.callback((self.directory / f"parent-{port}").unlink)
        self.stack.enter_context(server)
        self.stack.callback(server.shutdown)
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()

    def close(self) -> None:
        """Call it after the enclave has stopped: it waits for the end of the log."""
        for proxy in self.proxies.values():
            proxy.close()
        self.stack.close()


@contextlib.contextmanager
def security_module(directory: pathlib.Path, pcrs: Sequence[bytes], role: str) -> Iterator[Nsm]:
    """An empty role is a host without one."""
    nsm = Nsm(pcrs)
    if role:
        nsm.pcrs[3] = extend(role.encode())
    with contextlib.closing(Server(nsm, directory / "nsm")):
        yield nsm


def agent_program(net: Devnet) -> str:
    return program(str(pathlib.Path(net.state["programs"]["novakmsctl"]).parent), AGENT)


def open_ports(net: Devnet, parent: Parent, command: Sequence[str], options: argparse.Namespace) -> None:
    targets = dict(parent.urls)
    for option, usual in HOST_PORTS.items():
        for port in ports_of(option, command)[-1:]:
            if port in options.ports or port in targets:
                raise Failure(f"{option} {port} is the port of a proxy; choose another")
            if port != usual:
                say(f"warning: on a host of tools/host/application, only {option} {usual} works")
            if option == "--egress":
                parent.stack.enter_context(serving(parent.directory / f"parent-{port}", tunnel))
            else:
                parent.keep_log(port, net.dir / "enclave.log")
            targets[port] = "an HTTPS proxy" if option == "--egress" else shown(net.dir / "enclave.log")
    for port, target in sorted(targets.items()):
        say(f"vsock port {port} leads to {target}")
    for own, exposed in options.publish:
        if exposed not in ports_of("--expose", command):
            raise Failure(f"the image's agent lacks --expose {exposed}, so nothing can reach that port")
        say(f"127.0.0.1:{parent.publish(own, exposed)} leads to the enclave's port {exposed}")


def isolation(settings: Settings, root: pathlib.Path, is_wanted: bool | None) -> list[str]:
    """Returns the words that precede the agent's command."""
    if is_wanted is not False:
        tried = subprocess.run([*ISOLATE, "true"], capture_output=True, text=True, check=False)
        if tried.returncode == 0:
            return [*ISOLATE, *(enter(root, settings.workdir) if settings.workdir else ())]
        say(f"cannot create namespaces: {tried.stderr.strip()}")
    if is_wanted or settings.workdir:
        raise Failure("this needs namespaces: run it as root, or in a privileged container. Without "
                      "them, give `enclave build` a command with relative paths")
    say("warning: unlike a real enclave, this one shares the machine's network")
    return []


def run(net: Devnet, options: argparse.Namespace) -> int:
    """Returns the agent's exit status."""
    image = find_image(net, options.file)
    described = json.loads((image / "image.json").read_text())
    pcrs = [bytes(PCR_BYTES) if options.debug_mode else bytes.fromhex(pcr)
            for pcr in described.pop("pcrs")]
    settings = Settings(**described)
    with contextlib.ExitStack() as stack:
        # Not in the devnet's directory, because a socket's path must be short.
        work = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="nova-enclave-")))
        copy_folder(image / "root", work / "root" / (settings.workdir or "").lstrip("/"))
        stack.enter_context(security_module(work, pcrs, options.role))
        parent = stack.enter_context(contextlib.closing(Parent(net, work, options.ports)))
        open_ports(net, parent, settings.command, options)
        if "--log-output" not in settings.command and not options.debug_mode:
            say("warning: a real host sees the program's output only with the agent's --log-output")
        env = {**{name: value for name, value in os.environ.items() if name.endswith("SAN_OPTIONS")},
               **settings.env}
        if not settings.workdir:  # Such an image has the agent on its PATH.
            (work / AGENT).symlink_to(agent_program(net))
            env["PATH"] += f":{work}"
        agent = subprocess.Popen(
            [*isolation(settings, work / "root", options.isolate), "setpriv", "--pdeathsig", "KILL",
             "prlimit", "--nofile=1024:", "env", "-i", *map("=".join, env.items()), agent_program(net),
             "--simulate", str(work), *settings.command[1:]],
            cwd=work / "root", env={"PATH": DOCKER_PATH}, start_new_session=True)
        stack.callback(stop, [{"pid": agent.pid, "started": started_at(agent.pid)}])
        status = agent.wait()
    return status if status >= 0 else 128 - status


def ports(text: str) -> list[int]:
    found = [int(word) for word in text.split(",") if word]
    if len(set(found)) < len(found) or not all(0 < port < 2**32 for port in found):
        raise argparse.ArgumentTypeError(f"'{text}': it must list different vsock ports")
    return found


def published(text: str) -> tuple[int, int]:
    found = [int(word) for word in text.split(":", 1)]
    if not all(0 <= port < 65536 for port in found):
        raise ValueError
    return found[0], found[-1]


def command_build(net: Devnet, options: argparse.Namespace) -> None:
    words = options.words[options.words[:1] == ["--"]:]
    print(report(build(net, pathlib.Path.cwd(), words)))


def command_run(net: Devnet, options: argparse.Namespace) -> None:
    raise SystemExit(run(net, options))


def add_commands(parser: argparse.ArgumentParser) -> None:
    """Sets the option `act` to the function of the chosen command."""
    commands = parser.add_subparsers(metavar="COMMAND", required=True)
    text = ("in place of docker build and nitro-cli build-enclave: take a snapshot of the current "
            f"directory, without {', '.join(LEFT_OUT)}, and print its measurements. The snapshot "
            "becomes the Dockerfile's WORKDIR, and ENV and ENTRYPOINT apply; RUN and COPY do not. "
            "After `env --developer FOLDER`, files that the directory lacks come from FOLDER")
    command = commands.add_parser("build", help=text, description=text)
    command.add_argument("words", nargs=argparse.REMAINDER, metavar=f"{AGENT} ...",
                         help="in place of a Dockerfile: the command of an image with the snapshot at /")
    command.set_defaults(act=command_build)
    text = ("in place of tools/host/application start: run an image in the foreground, with a "
            "simulated security module")
    command = commands.add_parser("run", help=text, description=text)
    command.add_argument("file", type=pathlib.Path, help="what build has printed, such as pcrs.json")
    command.add_argument("--role", default=ROLE, metavar="ARN",
                         help="the host's IAM role, or '' for none (%(default)s)")
    command.add_argument("--debug-mode", action="store_true", help="as nitro-cli's: zero the PCRs")
    command.add_argument("--ports", type=ports, default=PORTS, metavar="N,N,...",
                         help="the vsock ports that have a proxy (8001,8002,8003)")
    command.add_argument("--publish", type=published, action="append", default=[],
                         metavar="[HOST_PORT:]PORT", help="relay a port of 127.0.0.1 to an exposed port")
    command.add_argument("--isolate", action=argparse.BooleanOptionalAction,
                         help="give the enclave only a loopback device, as on Nitro (where possible)")
    command.set_defaults(act=command_run)
