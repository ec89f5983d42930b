# SPDX-License-Identifier: Apache-2.0
"""The operator's side of a request to a host: reads an image, and runs on_host.py over ssh."""
import argparse
import contextlib
import hashlib
import io
import json
import os
import pathlib
import re
import select
import shlex
import shutil
import subprocess
import sys
import tarfile
import tempfile
import threading
import time
from typing import IO, Iterator, NamedTuple, Optional, Sequence

from slots import CLIENT_PORT, SLOTS, Failure, Json

HERE = pathlib.Path(__file__).resolve().parent
HOST_FILES = "on_host.py", "install.py", "probe.py", "restart.py", "slots.py", "files"
DEFAULT_USER = "ec2-user"
LINE_LETTERS_MAX = 4096
ERROR_LINES_MAX = 50
STDERR_WAIT_S = 5
REPORT_WAIT_S = 60
RESPONSE_BYTES_MAX = 64 * 1024 * 1024  # The blobs are the largest response.
# What a host may report about a slot, as patterns for the JSON of each value.
SLOT_FIELDS = {**dict.fromkeys(("is_running", "will_restart", "is_free"), "true|false"),
               **dict.fromkeys(("started_unix_ms", "restart_count", "port"), r"\d{1,14}"),
               "name": '"[ab]"', "id": '"([0-9a-f]{8})?"', "measurement": '"(0x[0-9a-f]{64})?"',
               "health": 'null|".*"', "wallet": 'null|"(0x[0-9a-fA-F]{40})?"'}
BOOTSTRAP = ('d=$(mktemp -d) || exit; trap \'rm -rf "$d"\' EXIT; '
             'tar -x -m --no-same-owner -f - -C "$d" && python3 "$d/$0"')
sys.path.append(str(HERE.parent / "release"))


class NoResponse(Failure):
    """The host may have done any part of the request."""


def one_line(text: object) -> str:
    """Text from a host must not add lines that look like this program's."""
    return printable(str(text)[:LINE_LETTERS_MAX]).replace("\n", "?")


def printable(text: str) -> str:
    """Text from a host must not control the terminal."""
    return "".join(letter if letter.isprintable() or letter == "\n" else "?" for letter in text)


@contextlib.contextmanager
def printable_stderr(name: str) -> Iterator[int]:
    """Yields a descriptor whose text reaches standard error at once, through printable().
    Each line begins with the name, so that a host cannot pose as this program."""
    source, sink = os.pipe()

    def copy() -> None:
        with open(source, errors="replace") as text:
            while line := text.readline(LINE_LETTERS_MAX):
                print(f"{name} | {printable(line.rstrip())}", file=sys.stderr, flush=True)

    copier = threading.Thread(target=copy, daemon=True)
    copier.start()
    try:
        yield sink
    finally:
        os.close(sink)
        copier.join(STDERR_WAIT_S)  # A persistent master connection of ssh keeps the pipe open.


class Image(NamedTuple):
    content: bytes
    pcrs: list[str]
    measurement: str
    blobs: dict[str, str]

    def request(self, cpus: int, memory_mib: int) -> Json:
        return {"sha256": hashlib.sha256(self.content).hexdigest(), "pcrs": self.pcrs,
                "measurement": self.measurement, "cpus": cpus, "memory_mib": memory_mib}


def read_image(path: pathlib.Path) -> Image:
    """Checks that the file is the one that the build described in FILE.json."""
    try:
        import eif
    except ImportError as error:
        raise Failure(f"{error}; run tools/setup --nitro")
    try:
        content = path.read_bytes()
        registers = eif.pcrs(eif.parse(content))
        built = json.loads(pathlib.Path(f"{path}.json").read_text())
        image = Image(content, [pcr.hex() for pcr in registers], eif.measurement(registers),
                      built["blobs"])
        is_described = (built["pcrs"], built["measurement"]) == (image.pcrs, image.measurement)
    except (OSError, eif.Malformed, ValueError, KeyError, TypeError) as error:
        raise Failure(f"cannot use {path} and {path}.json, which tools/release/enclave writes: {error}")
    if not is_described:
        raise Failure(f"{path} is not the image that {path}.json describes; build it again")
    return image


def add_ssh_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--user", default=DEFAULT_USER,
                        help="the ssh user, who needs sudo without a password (default: %(default)s)")
    parser.add_argument("-i", "--identity", metavar="FILE", help="the ssh key, if ssh does not find it")


class Host:
    def __init__(self, text: str, options: argparse.Namespace) -> None:
        user, _, name = text.rpartition("@")
        self.user, self.name, self.identity = user or options.user, name.lower(), options.identity
        if not re.fullmatch(r"\w[\w.-]*@[a-z0-9][a-z0-9.-]*", f"{self.user}@{self.name}"):
            raise Failure(f"{text!r} is not a host; write [USER@]NAME, with a DNS name or IPv4 address")

    def url(self, slot: Json) -> str:
        return f"https://{self.name}:{int(slot['port'])}"

    def client_url(self) -> str:
        return self.url({"port": CLIENT_PORT})

    def checked_slot(self, slot: object) -> Json:
        """Returns the known fields of a host's report on a slot, safe to print, and the slot's URL."""
        if not isinstance(slot, dict) or not all(
                name in slot and re.fullmatch(pattern, json.dumps(slot[name]))
                for name, pattern in SLOT_FIELDS.items()) or \
                (slot["name"], slot["port"]) not in [(known.name, known.tls_port) for known in SLOTS]:
            raise Failure(f"{self.name}: its report on a slot is malformed")
        return {**{name: slot[name] for name in SLOT_FIELDS}, "url": self.url(slot),
                "health": slot["health"] and one_line(slot["health"])}

    def survey(self, timeout_s: Optional[float] = REPORT_WAIT_S) -> Json:
        """Returns the report that docs/reference/plain-nitro.md describes. Only its form is checked."""
        found = self.call("survey", {}, timeout_s=timeout_s)
        listed, boot_id = found.get("slots"), found.get("boot_id")
        slots = [self.checked_slot(slot) for slot in listed] if isinstance(listed, list) else []
        if [slot["name"] for slot in slots] != [slot.name for slot in SLOTS] or \
                not re.fullmatch('"[0-9a-f-]{1,36}"', json.dumps(boot_id)):
            raise Failure(f"{self.name}: its report is malformed")
        return {"boot_id": boot_id, "client_port": CLIENT_PORT if found.get("client_port") else None,
                "slots": slots}

    def reboot(self, survey: Json) -> None:
        """Asks for a reboot, which destroys the enclaves of the survey. The host refuses if they have
        changed, or would not restart. The reboot can cut the response off, so only a new boot_id shows
        that it has happened."""
        request = {"boot_id": survey["boot_id"], "ids": [slot["id"] for slot in survey["slots"]]}
        with contextlib.suppress(NoResponse):
            self.call("reboot", request, timeout_s=REPORT_WAIT_S)

    def command(self, action: str, *arguments: str) -> str:
        """Returns a command of tools/host/enclaves that reaches this host."""
        options = ["--user", self.user] if self.user != DEFAULT_USER else []
        options += ["--identity", self.identity] if self.identity else []
        return shlex.join(["tools/host/enclaves", action, *options, *arguments])

    def call(self, action: str, request: Json, image: Optional[Image] = None,
             timeout_s: Optional[float] = None, program: str = "on_host.py",
             files: Sequence[str] = ()) -> Json:
        """Runs the program as root, beside HOST_FILES and the further files of this folder.
        If this fails, the host may still have done any part of the request."""
        added = {"image.eif": image.content if image else b"",
                 "request.json": json.dumps({"action": action, **request}).encode()}
        with tempfile.TemporaryFile() as archive:
            with tarfile.open(fileobj=archive, mode="w") as tar:
                for name in sorted({*HOST_FILES, program, *files}):
                    tar.add(HERE / name, name)
                for name, content in added.items():
                    member = tarfile.TarInfo(name)
                    member.size = len(content)
                    tar.addfile(member, io.BytesIO(content))
            archive.seek(0)
            status, output = self.ssh(["sudo", "-n", "sh", "-c", BOOTSTRAP, program], archive, timeout_s)
        try:  # A login script may print lines first.
            result: Json = dict(json.loads(output.rstrip().rpartition(b"\n")[2]))
        except (RecursionError, TypeError, ValueError):
            cause = "the ssh connection failed" if status == 255 else "the command failed"
            raise NoResponse(f"{self.name}: {cause} (exit status {status})")
        if "error" in result:
            lines = str(result["error"]).split("\n", ERROR_LINES_MAX - 1)
            raise Failure(f"{self.name}: " + "\n  | ".join(map(one_line, lines)))
        return result

    def ssh(self, command: list[str], stdin: IO[bytes], timeout_s: Optional[float]) -> tuple[int, bytes]:
        """Returns the exit status and the standard output."""
        # With a forwarded agent, one host could log in to the others.
        ssh = ["ssh", "-T", "-o", "ConnectTimeout=20", "-o", "ServerAliveInterval=15", "-o",
               "ForwardAgent=no", "-o", "ForwardX11=no", "-o", "ClearAllForwardings=yes",
               "-l", self.user, *(["-i", self.identity] if self.identity else []), self.name]
        if not shutil.which("ssh"):
            raise Failure("ssh is not installed; on Debian, install openssh-client")
        began_at, output = time.monotonic(), bytearray()

        def left_s() -> Optional[float]:
            return None if timeout_s is None else max(0, began_at + timeout_s - time.monotonic())

        with printable_stderr(self.name) as stderr, subprocess.Popen(
                [*ssh, shlex.join(command)], stdin=stdin, stdout=subprocess.PIPE, stderr=stderr,
                bufsize=0) as process:
            assert process.stdout is not None
            try:
                while select.select([process.stdout], [], [], left_s())[0] and \
                        (chunk := process.stdout.read(65536)):
                    output += chunk
                    if len(output) > RESPONSE_BYTES_MAX:
                        raise NoResponse(f"{self.name}: its response is too long")
                return process.wait(left_s()), bytes(output)
            except subprocess.TimeoutExpired:
                raise NoResponse(f"{self.name}: no response within {timeout_s} s")
            finally:
                process.kill()
