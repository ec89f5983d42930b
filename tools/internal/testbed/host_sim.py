#!/usr/bin/python3 -IS
# SPDX-License-Identifier: Apache-2.0
"""Stand-ins for the programs that tools/host runs: ssh, sudo, dnf, systemd's tools, nitro-cli and Squid.

hosts.py links this file under each name. A host is a folder, which ssh passes on as NOVA_HOST_ROOT.
systemctl runs the installed unit files. socat and HAProxy are real, with Unix sockets in that folder in
place of vsock and TCP. The file fault/NAME switches a fault on.

nitro-cli follows the sources of aws-nitro-enclaves-cli: run-enclave leaves a daemon that exits with the
enclave and on SIGTERM, and the allocator fails while an enclave runs. Exit statuses and the wording of
messages are approximate."""
import contextlib
import json
import os
import re
import shlex
import signal
import subprocess
import sys
import time
from pathlib import Path
from typing import Any, NoReturn, Optional

ROOT = Path(os.environ.get("NOVA_HOST_ROOT", "/nonexistent"))
SELF = Path(__file__).resolve()
PROGRAMS = {"aws-nitro-enclaves-cli": "nitro-cli", "socat": "socat", "squid": "squid",
            "haproxy": "haproxy"}
ALLOCATOR = "nitro-enclaves-allocator.service"
WANTED = ROOT / "etc/systemd/system/multi-user.target.wants"
CPU_POOL = ROOT / "sys/module/nitro_enclaves/parameters/ne_cpus"
PAGES = ROOT / "sys/kernel/mm/hugepages/hugepages-2048kB/nr_hugepages"
Unit = dict[str, list[str]]


def fail(text: str, status: int = 1) -> NoReturn:
    print(text, file=sys.stderr)
    sys.exit(status)


def has_fault(name: str, root: Path = ROOT) -> bool:
    return (root / "fault" / name).exists()


def read_unit(text: str, instance: str = "") -> Unit:
    unit: Unit = {}
    for line in text.replace("\\\n", " ").replace("%i", instance).splitlines():
        if re.match(r"\w+=", line):
            key, value = line.split("=", 1)
            unit.setdefault(key, []).append(value)
    return unit


def command_of(unit: Unit, env: dict[str, str]) -> list[str]:
    return [re.sub(r"\$\{(\w+)\}", lambda found: env[str(found[1])], word)
            for word in shlex.split(unit["ExecStart"][0])]


def is_alive(pid: int) -> bool:
    try:
        return Path(f"/proc/{pid}/stat").read_text().rpartition(") ")[2][0] != "Z"
    except OSError:
        return False


def enclaves(root: Path = ROOT) -> list[dict[str, Any]]:
    found = [json.loads(path.read_text()) for path in sorted(root.glob("enclaves/*.json"))]
    return [enclave for enclave in found if is_alive(enclave["ProcessID"])]


def save(path: Path, value: object) -> None:
    path.with_suffix(".new").write_text(json.dumps(value))
    path.with_suffix(".new").replace(path)


def ssh(args: list[str]) -> None:
    while args[0].startswith("-"):
        args = args[1 if args[0] == "-T" else 2:]
    root = Path(os.environ["NOVA_HOSTS"], args[0]).resolve()
    if not root.is_dir() or has_fault("unreachable", root):
        fail(f"ssh: connect to host {args[0]} port 22: Connection timed out", 255)
    if has_fault("banner", root):
        print("Welcome\x1b[2J", file=sys.stderr)
    sent = sys.stdin.buffer.read()
    if has_fault("response", root):
        os.execv("/bin/cat", ["cat", f"{root}/fault/response"])
    if has_fault("corrupt", root):
        sent = sent.replace(b"the kernel", b"the kerneL")
    env = {"NOVA_HOST_ROOT": str(root), "PATH": str(root / "bin"), "TMPDIR": str(root / "tmp")}
    done = subprocess.run(["/bin/sh", "-c", " ".join(args[1:])], input=sent, env=env,
                          stdout=subprocess.PIPE)
    if has_fault("disconnect", root) and b'"action": "survey"' not in sent:
        fail(f"Connection to {args[0]} closed by remote host.", 255)
    sys.stdout.buffer.write(b"Text of a login script" + done.stdout)
    sys.exit(done.returncode)


def sudo(args: list[str]) -> None:
    assert args[0] == "-n"
    os.execvp(args[1], args[1:])


def dnf(args: list[str]) -> None:
    assert args[:2] == ["install", "--assumeyes"]
    if has_fault("dnf"):
        fail("Error: Failed to download metadata for repo 'amazonlinux'")
    for package in args[2:]:
        if package == "aws-nitro-enclaves-cli-devel":
            (ROOT / "usr/share/nitro_enclaves/blobs").mkdir(parents=True)
            for name in "bzImage", "bzImage.config", "cmdline", "init", "linuxkit", "nsm.ko":
                (ROOT / "usr/share/nitro_enclaves/blobs" / name).write_text("AWS's " + name)
        else:
            (ROOT / "bin" / PROGRAMS[package]).symlink_to(SELF)


def haproxy(args: list[str]) -> None:
    env = {name: re.sub(r"^[\d.]+:", "unix@tcp/", value) for name, value in os.environ.items()}
    os.chdir(ROOT)
    os.execvpe("haproxy", ["haproxy", "-n", "256", *args],
               {**env, "PATH": f"{SELF.parents[3]}/.cache/bin:/usr/sbin"})


def socat(args: list[str]) -> None:
    for pattern, path in ((r"VSOCK-LISTEN:(\d+)", r"LISTEN:vsock/parent-\1,unlink-early,unlink-close=0"),
                          (r"VSOCK-CONNECT:(\d+):(\d+)", r"CONNECT:vsock/\1/enclave-\2"),
                          (r"TCP4-LISTEN:(\d+)", r"LISTEN:tcp/\1,unlink-early,unlink-close=0"),
                          (r"TCP4:127.0.0.1:(\d+)", r"CONNECT:tcp/\1")):
        args = [re.sub(pattern, "UNIX-" + path, word) for word in args]
    args = [re.sub(r",(nodelay|keep\w+=\d+|bind=[\d.]+)", "", word) for word in args]
    assert not any(re.match("VSOCK|TCP", word, re.IGNORECASE) for word in args)
    os.chdir(ROOT)
    os.execv("/usr/bin/socat", ["socat", *args])


def squid(args: list[str]) -> None:
    if has_fault("squid"):
        fail("FATAL: Bungled squid.conf")
    signal.signal(signal.SIGHUP, signal.SIG_IGN)
    os.execv("/usr/bin/sleep", ["sleep", "3600"])


def systemd_cat(args: list[str]) -> None:
    with (ROOT / "journal" / args[-1].removeprefix("--identifier=")).open("ab", buffering=0) as file:
        for line in sys.stdin.buffer:
            file.write(line)


def journalctl(args: list[str]) -> None:
    for word in args:
        path = ROOT / "journal" / word.partition("=")[2]
        if word.startswith(("--unit=", "--identifier=")) and path.exists():
            print(path.read_text(), end="")


def allocate() -> None:
    if enclaves():
        fail("Error: Could not re-online CPUs because there is at least one enclave currently running.")
    lines = (ROOT / "etc/nitro_enclaves/allocator.yaml").read_text().partition("---\n")[2].splitlines()
    wanted = {line.split(": ")[0]: int(line.split(": ")[1]) for line in lines}
    cores = int((ROOT / "vcpus").read_text()) // 2
    if wanted["cpu_count"] % 2 or wanted["cpu_count"] // 2 >= cores:
        fail("Job for nitro-enclaves-allocator.service failed because the control process exited.")
    taken = range(1, wanted["cpu_count"] // 2 + 1)
    CPU_POOL.write_text(",".join(f"{core},{core + cores}" for core in taken))
    PAGES.write_text(str(wanted["memory_mib"] // 2))


class Service:
    def __init__(self, name: str) -> None:
        self.name, self.path = name, ROOT / "units" / f"{name}.json"
        self.state = json.loads(self.path.read_text()) if self.path.exists() else {}
        instance = name.partition("@")[2].removesuffix(".service")
        loaded = ROOT / "loaded" / re.sub("@.*", "@.service", name)
        self.unit: Optional[Unit] = read_unit(loaded.read_text(), instance) if loaded.exists() else None

    def is_active(self) -> bool:
        return "pid" in self.state and is_alive(self.state["pid"])

    def start(self) -> None:
        if self.unit is None:
            fail(f"Failed to start {self.name}: Unit {self.name} not found.", 5)
        if self.is_active():
            return
        lines = [line for path in self.unit.get("EnvironmentFile", [])
                 for line in (ROOT / path[1:]).read_text().splitlines()]
        lines += self.unit.get("Environment", [])
        env = {**os.environ, **dict(line.split("=", 1) for line in lines)}
        for name in self.unit.get("RuntimeDirectory", []):
            (ROOT / "run" / name).mkdir(exist_ok=True)
        program, *args = command_of(self.unit, env)
        args = [re.sub(r"(^|:)/(var|usr/local)/", rf"\1{ROOT}/\2/", word) for word in args]
        with (ROOT / "journal" / self.name).open("a") as log:
            process = subprocess.Popen([Path(program).name, *args], env=env, start_new_session=True,
                                       stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        with (ROOT / "sessions").open("a") as sessions:
            print(process.pid, file=sessions)
        pid = process.pid
        if self.unit.get("Type") == ["oneshot"]:
            sys.exit(process.wait())
        if self.unit.get("Type") == ["forking"]:
            if process.wait() != 0:
                save(self.path, {"has_failed": True})
                fail(f"Job for {self.name} failed because the control process exited with error code.")
            pid = json.loads((ROOT / f"enclaves/{pid}.json").read_text())["ProcessID"]
        save(self.path, {"pid": pid, "id": os.urandom(16).hex()})

    def stop(self) -> None:
        assert self.unit is not None
        if self.unit.get("RefuseManualStop") == ["yes"]:
            fail(f"Failed to stop {self.name}: Operation refused, unit {self.name} may be requested "
                 "by dependency only (it is configured to refuse manual start/stop).", 4)
        pid = self.state["pid"]
        os.kill(pid if self.unit.get("KillMode") == ["process"] else -os.getpgid(pid), signal.SIGTERM)
        while self.is_active():
            time.sleep(0.01)


def end_processes(root: Path) -> None:
    """Kills what the host's units have started, including what those start meanwhile."""
    while True:
        groups, found = set(map(int, (root / "sessions").read_text().split())), False
        for process in Path("/proc").glob("[0-9]*"):
            with contextlib.suppress(OSError):  # Ids are reused, so check the environment too.
                if os.getpgid(int(process.name)) in groups and \
                        bytes(root) in (process / "environ").read_bytes():
                    os.kill(int(process.name), signal.SIGKILL)
                    found = True
        if not found:
            return


def reboot() -> None:
    end_processes(ROOT)
    for path in (*ROOT.glob("units/*"), *ROOT.glob("enclaves/*")):
        path.unlink()
    CPU_POOL.write_text("\n")
    PAGES.write_text("0\n")
    (ROOT / "proc/sys/kernel/random/boot_id").write_text(os.urandom(16).hex())
    for path in sorted(WANTED.glob("*")):
        allocate() if path.name == ALLOCATOR else Service(path.name).start()


def systemctl(args: list[str]) -> None:
    verb, *names = [word for word in args if not word.startswith("--")]
    if has_fault("systemctl-" + verb):
        fail("Failed to connect to bus: Connection timed out")
    if verb == "reboot":
        reboot()
    if verb == "daemon-reload":
        for path in ROOT.glob("*/systemd/system/*.service"):
            (ROOT / "loaded" / path.name).write_text(path.read_text())
    if verb in ("enable", "disable"):
        WANTED.mkdir(parents=True, exist_ok=True)
        for name in names:
            (WANTED / name).touch() if verb == "enable" else (WANTED / name).unlink(missing_ok=True)
        verb, names = "start" if verb == "enable" else "stop", names if "--now" in args else []
    for service in map(Service, names):
        is_active = service.is_active()
        if service.name == ALLOCATOR:
            allocate() if verb == "restart" else None
        elif verb == "show":
            state = "active" if is_active else "failed" if "has_failed" in service.state else "inactive"
            print(f"ActiveState={state}\nInvocationID={service.state['id'] if is_active else ''}")
        elif verb == "start":
            service.start()
        elif verb == "stop":
            service.stop() if is_active else None
        elif verb == "kill" and "--signal=SIGTERM" in args:
            os.kill(service.state["pid"], signal.SIGTERM) if is_active else None
        elif verb in ("restart", "try-restart"):
            service.stop() if is_active else None
            service.start() if is_active or verb == "restart" else None
        elif verb == "try-reload-or-restart":
            os.kill(service.state["pid"], signal.SIGHUP) if is_active else None
        else:
            fail(f"Unknown command verb {verb}.")


def run_enclave(options: dict[str, str], has_console: bool) -> None:
    assert set(options) == {"--eif-path", "--enclave-name", "--enclave-cid", "--cpu-count", "--memory"}
    cid, cpus, memory = (int(options[name]) for name in ("--enclave-cid", "--cpu-count", "--memory"))
    others = enclaves()
    if not (ROOT / os.environ.get("NITRO_CLI_SOCKETS_PATH", "/run/nitro_enclaves")[1:]).is_dir():
        fail("[ E09 ] Disk read failure.", 9)
    pool = re.findall(r"\d+", CPU_POOL.read_text())
    if cpus + sum(other["NumberOfCPUs"] for other in others) > len(pool):
        fail("[ E22 ] Insufficient CPUs available in the pool.", 22)
    if 2 * int(PAGES.read_text()) % 1024 == 0:  # The pool has only pages of 1 GiB.
        memory += -memory % 1024
    if memory + sum(other["MemoryMiB"] for other in others) > 2 * int(PAGES.read_text()):
        fail("[ E27 ] Insufficient memory available.", 27)
    if cid <= 3 or any(other["EnclaveCID"] == cid for other in others):
        fail("[ E29 ] Ioctl failure.", 29)
    print("Start allocating memory...", file=sys.stderr, flush=True)
    if has_fault("boot"):
        fail("[ E36 ] Enclave boot failure of i-0123456789abcdef0-enc18f0c2d4a5b6c7d.", 36)
    folder = ROOT / f"vsock/{cid}"
    if not folder.exists():
        folder.mkdir()
        for port in 10000, 10001, 10002:
            (folder / f"parent-{port}").symlink_to(f"../parent-{port}")
    for stale in folder.glob("enclave-*"):
        stale.unlink()
    command = [word.format(folder=folder, image=options["--eif-path"])
               for word in json.loads((ROOT / "guest.json").read_text())]
    daemon = subprocess.Popen(command, env={"PATH": os.defpath, "NOVA_HOST_ROOT": str(ROOT)})
    info = {"EnclaveName": options["--enclave-name"], "ProcessID": daemon.pid, "EnclaveCID": cid,
            "NumberOfCPUs": cpus, "MemoryMiB": memory}
    save(ROOT / f"enclaves/{os.getpid()}.json", info)
    print(json.dumps(info, indent=2))
    if has_console:
        daemon.wait()


def nitro_cli(args: list[str]) -> None:
    if args == ["--version"]:
        print("Nitro CLI 1.4.2")
    elif args[0] == "run-enclave":
        has_console = args[-2:] == ["--debug-mode", "--attach-console"]
        args = args[:-2] if has_console else args
        assert len(args) % 2 == 1
        run_enclave(dict(zip(args[1::2], args[2::2])), has_console)
    elif args[:2] == ["describe-eif", "--eif-path"]:
        import hashlib
        import struct
        data = Path(args[2]).read_bytes()
        count, *table = struct.unpack_from(">26xH64Q", data)
        parts = [data[at + 12:at + 12 + size] for at, size in zip(table[:count], table[32:])
                 if data[at + 1] <= 3]
        parts += [b"more"] if has_fault("pcrs") else []
        pcrs = {"HashAlgorithm": "Sha384 { ... }"}
        for index, covered in enumerate((parts, parts[:3], parts[3:])):
            digest = hashlib.sha384(b"".join(covered)).digest()
            pcrs[f"PCR{index}"] = hashlib.sha384(bytes(48) + digest).hexdigest()
        print(json.dumps({"EifVersion": 4, "Measurements": pcrs}, indent=2))
    else:  # The others talk to running enclaves, which exit if the command is interrupted.
        fail(f"the stand-in refuses nitro-cli {args[0]}")


def fake_node(args: list[str]) -> None:
    """Serves the file status.json in its folder on port 8000. Port 8443 echoes lines, and responds to
    the line "cid" with its CID."""
    import socket
    import socketserver
    import threading
    folder = Path(args[0])

    class Handler(socketserver.StreamRequestHandler):
        def handle(self) -> None:
            with contextlib.suppress(ConnectionError):
                self.page() if self.connection.getsockname().endswith("8000") else self.echo()

        def echo(self) -> None:
            for line in self.rfile:
                self.wfile.write(folder.name.encode() + b"\n" if line == b"cid\n" else line)

        def page(self) -> None:
            request = self.rfile.readline()
            while self.rfile.readline().strip():
                pass
            status = (folder / "status.json").read_bytes()
            code = 503 if b" /health " in request and b'"healthy"' not in status else 200
            self.wfile.write(b"HTTP/1.1 %d -\r\n\r\n%s" % (code, status))

    if has_fault("node"):
        with socket.socket(socket.AF_UNIX) as log:
            while log.connect_ex(str(folder / "parent-10001")):
                time.sleep(0.05)
            log.sendall(b"the node cannot start\x1b[2J\n")
        while not any(path.read_text() for path in ROOT.glob("journal/nova-kms")):
            time.sleep(0.05)
        return
    (folder / "status.json").write_bytes((ROOT / "status.json").read_bytes())
    for port in 8443, 8000:
        server = socketserver.ThreadingUnixStreamServer(str(folder / f"enclave-{port}"), Handler)
        threading.Thread(target=server.serve_forever, args=(3600,)).start()


if __name__ == "__main__":
    globals()[Path(sys.argv[0]).name.replace("-", "_")](sys.argv[1:])
