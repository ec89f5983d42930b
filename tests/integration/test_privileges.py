# SPDX-License-Identifier: Apache-2.0
"""The node drops root and its capabilities. The tests read what the kernel reports for each thread."""
import contextlib
import os
import pathlib
import re
import resource
import signal
import subprocess
import sys
from collections.abc import Callable, Iterator
from typing import Any

import pytest

import harness
from harness import DEADLINE_S, Node, eventually, program

Started = tuple[subprocess.Popen[bytes], Callable[[], str]]
Start = Callable[..., Started]

ID = 65532
DAC_OVERRIDE, FOWNER, NET_BIND_SERVICE, IPC_LOCK, SYS_RESOURCE = (1 << n for n in (1, 3, 10, 14, 24))
LIMITED = ["setpriv", "--bounding-set", "-sys_resource", "prlimit", "--memlock=65536:65536"]
ONE_ID = ["unshare", "--user", "--map-root-user"]
# With a network namespace of its own, in which only loopback exists.
OWN_NETWORK = ["unshare", "--net", sys.executable, "-c", """if True:
    import fcntl, os, socket, struct, sys
    fcntl.ioctl(socket.socket(), 0x8914, struct.pack("16sh22x", b"lo", 1))  # SIOCSIFFLAGS, IFF_UP
    os.execvp(sys.argv[1], sys.argv[1:])"""]


def need(prefix: list[str]) -> list[str]:
    done = subprocess.run([*prefix, "true"], capture_output=True, text=True, check=False)
    if done.returncode != 0:
        pytest.skip("this machine does not allow it: " + done.stderr)
    return prefix


def fields(path: pathlib.Path | str) -> dict[str, Any]:
    return {name: value.split() for name, _, value in (
        line.partition(":") for line in pathlib.Path(path).read_text().splitlines())}


HELD = int(fields("/proc/self/status")["CapEff"][0], 16)
pytestmark = pytest.mark.skipif(
    not HELD & IPC_LOCK or "4294967295" not in pathlib.Path("/proc/self/uid_map").read_text(),
    reason="needs root with all its privileges, outside a user namespace")


def check_threads(pid: int, user: int, capabilities: int,
                  is_bounded: bool = True) -> list[dict[str, Any]]:
    """CAP_IPC_LOCK is expected in addition if the process locks its memory under a finite limit."""
    limits = pathlib.Path(f"/proc/{pid}/limits").read_text()
    is_unlimited = re.search(r"^Max locked memory +unlimited", limits, re.M)
    threads = []
    for task in pathlib.Path(f"/proc/{pid}/task").iterdir():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # The thread has exited.
            threads.append(fields(task / "status"))
    assert len(threads) >= 5
    if is_unlimited:
        capabilities &= ~IPC_LOCK
    for thread in threads:
        assert thread["Uid"] == thread["Gid"] == [str(user)] * 4
        assert thread["NoNewPrivs"] == ["1"]
        sets = {name: int(thread["Cap" + name][0], 16) for name in ("Eff", "Prm", "Inh", "Amb")}
        assert sets == {"Eff": capabilities, "Prm": capabilities, "Inh": 0, "Amb": 0}
        assert int(thread["CapBnd"][0], 16) == 0 or not is_bounded
    return threads


@pytest.fixture
def start(tmp_path: pathlib.Path) -> Iterator[Start]:
    """Starts nodes without --dev. Their chain and Odyn are down, so they run but do not serve."""
    started: list[subprocess.Popen[bytes]] = []

    def start_one(prefix: list[str], **env: str) -> Started:
        log = tmp_path / f"log-{len(started)}"
        env = {"HELIOS_RPC_URL": url, "ODYN_URL": url, "NODE_WORKERS": "2",
               "NODE_RPC_LISTEN": "127.0.0.1:0", "NODE_HTTP_LISTEN": "127.0.0.1:0", **env}
        # By descriptor, because another user may be unable to reach the build directory.
        with log.open("wb") as out, open(program("nova-kms"), "rb") as node:
            process = subprocess.Popen(
                [*need(prefix), f"/proc/self/fd/{node.fileno()}"], pass_fds=[node.fileno()], stdout=out,
                stderr=out, stdin=subprocess.DEVNULL, env=harness.plain_environment(env))
        started.append(process)
        eventually("the node starts",
                   lambda: process.poll() is not None or "node.start" in log.read_text())
        return process, log.read_text

    with harness.held_address() as address:
        url = "http://" + address
        yield start_one
        for process in started:
            process.kill()
            process.wait()


def stop(process: subprocess.Popen[bytes], output: Callable[[], str]) -> None:
    process.terminate()
    harness.check_end(process, output)


def test_a_serving_node_is_unprivileged(make_live_node: Any) -> None:
    node = make_live_node()
    node.await_log(r"(node\.ready)")
    check_threads(node.process.pid, ID, IPC_LOCK)
    assert f"node.privileges uid={ID} gid={ID} " in node.output()
    tasks = os.listdir(f"/proc/{node.process.pid}/task")
    own = os.getpriority(os.PRIO_PROCESS, 0)
    assert min(own + 7, 19) in {os.getpriority(os.PRIO_PROCESS, int(task)) for task in tasks}


@pytest.mark.optimized
def test_the_master_secret_is_only_between_guard_pages(make_node: Any) -> None:
    secret = os.urandom(32)
    node = make_node(MASTER_SECRET_HEX=secret.hex())
    process = pathlib.Path(f"/proc/{node.process.pid}")
    rows = [line.split() for line in (process / "maps").read_text().splitlines()]
    areas = [(int(row[0].split("-")[0], 16), int(row[0].split("-")[1], 16), row[1]) for row in rows]
    guard_edges = {edge for begin, end, access in areas if access == "---p" for edge in (begin, end)}
    holders = []
    with open(process / "mem", "rb", buffering=0) as memory:
        for begin, end, access in areas:
            # A larger area is a sanitizer's shadow memory. An area may have been unmapped meanwhile.
            with contextlib.suppress(OSError):
                is_data = access == "rw-p" and end - begin <= 64 << 20
                if is_data and secret in os.pread(memory.fileno(), end - begin, begin):
                    holders.append({begin, end})
    assert len(holders) == 1 and holders[0] <= guard_edges


def test_groups_and_inherited_capabilities_are_dropped(start: Start) -> None:
    node, output = start(["setpriv", "--groups", "4,6",
                          "--inh-caps", "+chown", "--ambient-caps", "+chown"])
    assert all(thread["Groups"] == [] for thread in check_threads(node.pid, ID, IPC_LOCK))
    stop(node, output)


@pytest.mark.optimized
def test_memory_stays_locked_under_a_limit_that_cannot_be_raised(start: Start) -> None:
    node, output = start(LIMITED)
    thread, *_ = check_threads(node.pid, ID, IPC_LOCK)
    # The files of a process that cannot be dumped belong to root.
    assert os.stat(f"/proc/{node.pid}/mem").st_uid == 0
    if not harness.sanitized():
        # The threads' stacks, of 8 MiB each, were mapped after the change of user.
        assert int(thread["VmSize"][0]) - int(thread["VmLck"][0]) < 1024
    stop(node, output)


def test_the_descriptor_limit_is_raised_first(start: Start) -> None:
    hard = 1024 if HELD & SYS_RESOURCE else resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    node, output = start(["prlimit", f"--nofile=512:{hard}"], NODE_CONNECTIONS_MAX="1000")
    limits = pathlib.Path(f"/proc/{node.pid}/limits").read_text()
    assert re.search(r"^Max open files +2512 ", limits, re.M)
    assert "node.connections" not in output()
    stop(node, output)


@pytest.mark.parametrize("name, device, before, after", [
    ("capsule-runtime", "nsm", "1024:4096", 16384 if HELD & SYS_RESOURCE else 4096),
    ("odyn", "nsm", "1024:17000", 16384), ("odyn", "nsm", "17000:17000", 17000),
    ("capsule-runtime", "other", "1024:4096", 1024), ("supervisor", "nsm", "1024:4096", 1024)])
def test_only_an_enclave_runtime_gets_more_descriptors(start: Start, name: str, device: str, before: str,
                                                       after: int) -> None:
    """The parent is a shell with that name and a /dev of its own. The node exits with it."""
    script = (f"mount -t tmpfs none /dev; touch /dev/{device}; printf {name} >/proc/$$/comm; "
              'setpriv --pdeathsig KILL "$@"; exit')
    parent, output = start(["prlimit", "--nofile=" + before, "unshare", "--mount", "--propagation",
                            "private", "sh", "-ec", script, "sh"])
    assert resource.prlimit(parent.pid, resource.RLIMIT_NOFILE)[0] == after
    logged = re.findall(r"node\.runtime (\S+)", output())
    assert logged == ([] if after == 1024 else [f"descriptors={after}"])


@pytest.mark.parametrize("setting", ["NODE_HTTP_LISTEN", "NODE_RPC_LISTEN"])
def test_a_port_below_1024_keeps_its_capability(start: Start, setting: str) -> None:
    node, output = start(OWN_NETWORK, **{setting: "127.0.0.1:443"})
    check_threads(node.pid, ID, IPC_LOCK | NET_BIND_SERVICE)
    assert ("http=127.0.0.1:443" in output()) == (setting == "NODE_HTTP_LISTEN")
    stop(node, output)


def test_another_user_stays_and_loses_needless_capabilities(start: Start) -> None:
    granted = "+ipc_lock,+net_raw,+net_bind_service"
    node, output = start(["setpriv", "--reuid=10001", "--regid=10001", "--clear-groups",
                          "--inh-caps", granted, "--ambient-caps", granted])
    check_threads(node.pid, 10001, IPC_LOCK, is_bounded=False)
    assert "remains root" not in output()
    stop(node, output)


def test_a_service_without_capabilities(start: Start) -> None:
    """As the systemd unit starts it."""
    node, output = start(["setpriv", "--reuid=10001", "--regid=10001", "--clear-groups",
                          "--bounding-set", "-all", "--no-new-privs"])
    check_threads(node.pid, 10001, 0)
    stop(node, output)


@pytest.mark.parametrize("prefix, kept, reason", [
    (["setpriv", "--bounding-set", "-setuid"], IPC_LOCK, "started without CAP_SETUID"),
    (["setpriv", "--bounding-set", "-kill"], IPC_LOCK, "or CAP_KILL"),
    (["setpriv", "--groups", "4", *ONE_ID], 0, "its user namespace does not map")],
    ids=["setuid", "kill", "one_id"])
@pytest.mark.optimized
def test_a_node_that_must_remain_root_warns_and_drops_capabilities(
        start: Start, prefix: list[str], kept: int, reason: str) -> None:
    node, output = start(prefix)
    if harness.sanitized():
        kept = IPC_LOCK  # mlock does nothing there, so it seems to exceed the limit.
    check_threads(node.pid, 0, kept)
    assert re.search(r"WARNING.* node\.privileges .*remains root: .*" + reason, output())
    stop(node, output)


def test_a_refused_step_stops_the_node(start: Start) -> None:
    node, output = start(["setpriv", "--securebits", "+keep_caps_locked"])
    assert node.wait(DEADLINE_S) == 1
    assert "nova-kms: cannot drop privileges: prctl(PR_SET_KEEPCAPS) failed: " in output()
    assert "node.start" not in output()


def test_the_parents_death_signal_survives_the_change_of_user(start: Start) -> None:
    parent, output = start(["sh", "-c", '"$@" & echo pid=$!; wait', "sh",
                            "setpriv", "--pdeathsig", "TERM"])
    node = os.pidfd_open(int(re.findall(r"pid=(\d+)", output())[0]))
    try:
        assert f"uid={ID}" in output()
        parent.kill()
        eventually("the node stops", lambda: "node.drained" in output())
    finally:
        with contextlib.suppress(ProcessLookupError):
            signal.pidfd_send_signal(node, signal.SIGKILL)
        os.close(node)


@pytest.mark.parametrize("prefix, owner", [([], 0), ([], 10001), (ONE_ID, 0)],
                         ids=["root", "other_owner", "one_id"])
@pytest.mark.optimized
def test_a_development_node_keeps_its_directory(
        tmp_path: pathlib.Path, prefix: list[str], owner: int) -> None:
    node = Node(tmp_path / "node", start=False, prefix=need(prefix))
    os.chown(node.dir, owner, owner)
    node.start()
    assert node.process is not None
    can_lock = not prefix or harness.sanitized()
    check_threads(node.process.pid, 0, DAC_OVERRIDE | FOWNER | (IPC_LOCK if can_lock else 0))
    wallet = harness.Wallet()
    node.enrol(wallet)
    with node.connect_until_known(wallet) as conn:
        conn.call("Put", key=b"k", value=b"kept")
    node.stop()
    with node.start().connect_until_known(wallet) as conn:
        assert conn.call("Get", key=b"k").value == b"kept"
    node.stop()
