# SPDX-License-Identifier: Apache-2.0
"""tools/host/application on a simulated host, with the real units and socat. The enclave only logs, and
the tests play its ports. `tools/simulators/enclave --plain --tutorial` runs a real image."""
import contextlib
import pathlib
import platform
import re
import zlib
from collections.abc import Iterator

import pytest

from harness import DEADLINE_S, ROOT, eventually
from plain_runtime import accept, connect, listen
from scenario import run
import host_sim
from hosts import Hosts

GUEST = """\
say() {{ echo "$1" | socat -u - UNIX-CONNECT:{folder}/parent-10001,retry=600,interval=0.1; }}
if grep -q crashing {image}; then
    say 'Traceback\033[2J'
    until grep -qs Traceback "$NOVA_HOST_ROOT/journal/nova-kms"; do sleep 0.1; done
    exit 1
fi
echo console
grep -q refused {image} && say agent.ready || say agent.exec
exec sleep 600
"""
NODES = "--nodes", "127.0.0.1,8005=https://127.0.0.1:8443"


class Site:
    def __init__(self, hosts: Hosts) -> None:
        self.hosts, self.root = hosts, hosts.add("app.test", ["sh", "-c", GUEST], vcpus=4)

    def tool(self, *words: str | pathlib.Path, code: int = 0) -> str:
        done = self.hosts.run("application", *words, "app.test", timeout_s=3 * DEADLINE_S)
        assert done.returncode == code and "most recent call" not in done.stderr, done.stderr
        return done.stdout + done.stderr

    def start(self, name: str, *words: str, code: int = 0, is_native: bool = True) -> str:
        path = self.hosts.image(name)
        image = bytearray(path.read_bytes())
        image[7] = (platform.machine() == "aarch64") == is_native
        image[544:548] = zlib.crc32(image[:544] + image[548:]).to_bytes(4, "big")
        path.write_bytes(image)
        return self.tool("start", *NODES, "--cpus=2", *words, path, code=code)

    def pids(self) -> list[int]:
        return [enclave["ProcessID"] for enclave in host_sim.enclaves(self.root)]

    def is_open(self, port: str) -> bool:
        with contextlib.suppress(OSError), connect(self.root / port):
            return True
        return False

    def check_relay(self, source: str, target: str) -> None:
        """The first connection finds no target, which must not stop the relay."""
        (self.root / target).unlink(missing_ok=True)
        eventually(source, lambda: self.is_open(source))
        with listen(self.root / target) as listener, connect(self.root / source) as client:
            client.sendall(b"x")

            def arrives() -> bool:
                with accept(listener) as server:
                    return server.recv(1) == b"x"
            assert arrives() or arrives()

    def reboot(self) -> None:
        run(self.root / "bin/systemctl", "reboot",
            env={"NOVA_HOST_ROOT": str(self.root), "PATH": str(self.root / "bin")})


@pytest.fixture
def site() -> Iterator[Site]:
    with contextlib.closing(Hosts()) as hosts:
        yield Site(hosts)


def test_a_fresh_host_serves_through_a_reboot_until_it_is_stopped(site: Site) -> None:
    said = site.start("first", "--publish=8000", "--publish=0.0.0.0:443:8001")
    assert "a node has accepted it" in said and "127.0.0.1:8000 leads" in said
    assert "bind=127.0.0.1," in (site.root / "var/lib/nova-kms/app-relays/port-8000").read_text()
    site.reboot()
    pid, = site.pids()
    for source, target in (("vsock/parent-8001", "tcp/8442"), ("vsock/parent-8005", "tcp/8443"),
                           ("vsock/parent-10000", "tcp/10080"), ("tcp/8000", "vsock/19/enclave-8000"),
                           ("tcp/443", "vsock/19/enclave-8001")):
        site.check_relay(source, target)
    assert "already runs" in site.start("first", "--publish=8000:8002")
    assert site.pids() == [pid] and not site.is_open("tcp/443")
    site.check_relay("tcp/8000", "vsock/19/enclave-8002")
    site.tool("stop")
    assert not site.pids()
    site.reboot()
    assert "No enclave runs" in site.tool("log") and not site.is_open("tcp/8000")


def test_only_a_usable_image_replaces_the_running_one(site: Site) -> None:
    site.start("first", "--wait=0", "--publish=8000")
    before = site.pids()
    assert "but the host is" in site.start("second", is_native=False, code=1)
    assert "has no keys" in site.start("second", "--debug-mode", code=1)
    assert "reaches none" in site.start("first", "--nodes=8009=127.0.0.1:1", code=1)
    assert site.pids() == before and not site.is_open("vsock/parent-8009")
    with listen(site.root / "tcp/1"):
        assert "larger instance" in site.start("second", "--nodes=8009=127.0.0.1:1", "--cpus=4", code=1)
    site.check_relay("tcp/8000", "vsock/19/enclave-8000")
    assert "already runs" in site.start("first", "--wait=0")
    site.start("second", "--wait=0", "--memory=2500")
    assert [enclave["MemoryMiB"] for enclave in host_sim.enclaves(site.root)] == [3072]


def test_a_failure_shows_its_cause(site: Site) -> None:
    said = site.start("crashing", code=1)
    assert "has exited" in said and "Traceback?[2J" in said and "Traceback?[2J" in site.tool("log")
    for _ in range(2):  # A retry must not take the waiting enclave for a success.
        assert "has not logged agent.exec" in site.start("refused", "--wait=1", code=1)
    site.tool("stop")
    site.start("refused", "--debug-mode")
    console = site.root / "journal/nova-kms-app-debug.service"
    eventually("the console is in the journal", lambda: "console" in console.read_text())
    site.reboot()
    assert not site.pids()


@pytest.mark.parametrize("option, code", [
    ("--nodes=a;b", 2), ("--nodes=a:0", 2), ("--nodes=", 2), ("--nodes=10001=a", 1), ("--nodes=a", 1),
    ("--publish=1.2.3:80", 2), ("--publish=70000", 2), ("--memory=-1", 2)])
def test_a_wrong_option_changes_nothing(site: Site, option: str, code: int) -> None:
    assert option.split("=")[0] in site.start("first", option, code=code).splitlines()[-1]
    assert not (site.root / "var").exists()


def test_a_truncated_image_is_refused(site: Site) -> None:
    path = site.hosts.image("first")
    path.write_bytes(path.read_bytes()[:-1])
    assert "not a whole enclave image" in site.tool("start", *NODES, path, code=1)


@pytest.mark.parametrize("name", ["nova-kms-app", "nova-kms-app-relay@"])
def test_systemd_never_gives_up(name: str) -> None:
    unit = host_sim.read_unit((ROOT / f"tools/host/app-files/{name}.service").read_text())
    assert (unit["Restart"], unit["StartLimitIntervalSec"]) == (["always"], ["0"])
    assert "socat" not in unit["ExecStart"][0] or " -b 16384 " in unit["ExecStart"][0]


def test_the_agent_reaches_its_limit_before_the_relay() -> None:
    """Only the agent can close silent connections to make room."""
    unit = (ROOT / "tools/host/app-files/nova-kms-app-relay@.service").read_text()
    agents, = re.findall(r"CONN_COUNT_MAX (\d+)u", (ROOT / "src/client/agent/network.c").read_text())
    assert f"max-children={2 * int(agents)}," in unit
