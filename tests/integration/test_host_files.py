# SPDX-License-Identifier: Apache-2.0
"""The files of tools/host: the real Squid and socat with the units' commands, in a network namespace
that has only a loopback device, and what keeps the units and the template from stopping an enclave."""
import contextlib
import ctypes
import os
import re
import resource
import runpy
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from unittest import mock

import pytest
import yaml

from harness import DEADLINE_S, ROOT, eventually

sys.path.append(str(ROOT / "tools/host"))
from host_sim import Unit, command_of, read_unit  # noqa: E402
from slots import CLIENT_PORT, SLOTS  # noqa: E402

FILES = ROOT / "tools/host/files"
CLONE_NEWNET = 0x40000000
PUBLIC, METADATA, METADATA_6 = "192.0.2.1", "169.254.169.254", "fd00:ec2::254"
PROXY = "127.0.0.1", 10080


def unit(name: str) -> Unit:
    return read_unit((FILES / f"nova-kms-{name}.service").read_text(), "a")


@pytest.fixture
def stack() -> Iterator[contextlib.ExitStack]:
    """Moves this thread, and what it starts, into a new network namespace."""
    libc = ctypes.CDLL(None)
    with open("/proc/thread-self/ns/net") as former, contextlib.ExitStack() as cleanup:
        if os.geteuid() != 0 or libc.unshare(CLONE_NEWNET) != 0:
            pytest.skip("a network namespace needs root")
        cleanup.callback(libc.setns, former.fileno(), CLONE_NEWNET)
        assert os.readlink("/proc/thread-self/ns/net") != os.readlink(f"/proc/self/fd/{former.fileno()}")
        subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
        yield cleanup


def spawn(stack: contextlib.ExitStack, command: list[str]) -> subprocess.Popen[bytes]:
    process = stack.enter_context(subprocess.Popen(command, start_new_session=True))
    stack.callback(os.killpg, process.pid, signal.SIGKILL)
    return process


def connect(address: tuple[str, int]) -> socket.socket:
    def attempt() -> socket.socket | None:
        with contextlib.suppress(ConnectionRefusedError):
            return socket.create_connection(address, timeout=DEADLINE_S)
        return None
    connection: socket.socket = eventually("the port is open", attempt)
    return connection


def receive(connection: socket.socket) -> bytes:
    connection.settimeout(DEADLINE_S)  # An accepted socket does not inherit its listener's timeout.
    return connection.recv(1)


def relays(one: socket.socket, other: socket.socket) -> bool:
    one.sendall(b"?")
    other.sendall(b"!")
    return (receive(other), receive(one)) == (b"?", b"!")


def test_the_proxy_only_opens_tunnels_to_other_machines(stack: contextlib.ExitStack) -> None:
    for address in PUBLIC, METADATA, METADATA_6:
        subprocess.run(["ip", "address", "add", address, "dev", "lo"], check=True)
    servers = {port: stack.enter_context(socket.create_server(("::", port), family=socket.AF_INET6,
                                                              dualstack_ipv6=True))
               for port in (22, 80, 443, 8444)}
    folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
    folder.chmod(0o755)
    (folder / "hosts").write_text(f"{PUBLIC} node.test\n127.0.0.1 self.test\n{METADATA} metadata.test\n")
    shutil.copy(shutil.which("squid", path=f"{ROOT}/.cache/bin:/usr/sbin") or "squid", folder)
    shutil.copy(FILES / "squid.conf", folder)
    for path in folder.iterdir():
        path.chmod(0o755)
    command = [re.sub("^/usr/.*/", f"{folder}/", word) for word in command_of(unit("proxy"), {})]
    mounts = f'mount -t tmpfs tmpfs /dev/shm && mount --bind {folder}/hosts /etc/hosts && exec "$@"'
    squid = spawn(stack, ["unshare", "--mount", "sh", "-c", mounts, "sh",
                          "setpriv", "--reuid=65534", "--regid=65534", "--clear-groups", *command])

    def request(line: str) -> tuple[int, socket.socket]:
        connection = stack.enter_context(connect(PROXY))
        connection.sendall(f"{line} HTTP/1.1\r\nHost: node.test\r\n\r\n".encode())
        return int(connection.recv(65536).split()[1]), connection

    for server in servers.values():
        server.settimeout(DEADLINE_S)
    tunnels = []
    for name, port in (PUBLIC, 443), ("node.test", 8444):
        status, connection = request(f"CONNECT {name}:{port}")
        assert status == 200
        tunnels.append((connection, stack.enter_context(servers[port].accept()[0])))
        assert relays(*tunnels[-1])

    names = ("127.0.0.1", "127.8.9.10", "0.0.0.0", "[::1]", "[::]", "[::ffff:127.0.0.1]", "2130706433",
             "self.test", METADATA, f"[::ffff:{METADATA}]", "0xa9fea9fe", f"[{METADATA_6}]",
             "metadata.test")
    refused = [*(f"CONNECT {name}:443" for name in names), f"CONNECT {METADATA}:80",
               f"CONNECT {PUBLIC}:22", f"GET http://{PUBLIC}:8444/",
               f"PUT http://{METADATA}/latest/api/token",
               "GET http://nova-kms-host:10080/squid-internal-mgr/info"]
    assert {line: status for line in refused if (status := request(line)[0]) not in (400, 403)} == {}
    for server in servers.values():
        server.setblocking(False)
        pytest.raises(BlockingIOError, server.accept)
    listening = subprocess.check_output(["ss", "-Hltnp"], text=True).splitlines()
    assert [line.split()[3] for line in listening if "squid" in line] == ["127.0.0.1:10080"]
    assert "TCP4:127.0.0.1:10080," in unit("egress")["ExecStart"][0]

    with (folder / "squid.conf").open("a") as settings:
        settings.write("http_port 127.0.0.1:10081\n")
    squid.send_signal(signal.SIGHUP)
    connect(("127.0.0.1", 10081)).close()
    assert all(relays(*tunnel) for tunnel in tunnels)


def ingress(stack: contextlib.ExitStack, name: str) -> tuple[subprocess.Popen[bytes], socket.socket]:
    """Starts a unit's socat on port 8443, and returns it with the listener that replaces the enclave."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    command = command_of(unit(name), {"TLS_PORT": "8443", "PAGES_PORT": "8443", "CID": "16"})
    assert re.fullmatch(r"VSOCK-CONNECT:16:\d+", command.pop())
    enclave = stack.enter_context(socket.create_server(("127.0.0.1", 9000), backlog=4096))
    enclave.settimeout(DEADLINE_S)
    socat = spawn(stack, ["prlimit", "--nofile=1024", *command, "TCP4:127.0.0.1:9000"])
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
    stack.callback(resource.setrlimit, resource.RLIMIT_NOFILE, (soft, hard))
    return socat, enclave


def call(stack: contextlib.ExitStack, enclave: socket.socket) -> tuple[socket.socket, socket.socket]:
    return stack.enter_context(connect(("127.0.0.1", 8443))), stack.enter_context(enclave.accept()[0])


def test_ingress_serves_callers_under_2000_idle_connections(stack: contextlib.ExitStack) -> None:
    socat, enclave = ingress(stack, "ingress@")
    established = call(stack, enclave)
    for _ in range(2000):
        call(stack, enclave)
    assert relays(*established) and relays(*call(stack, enclave))
    socat.terminate()  # As a restart does, with KillMode=process.
    socat.wait()
    assert relays(*established)


def test_connections_beyond_the_limit_wait(stack: contextlib.ExitStack) -> None:
    _, enclave = ingress(stack, "pages@")
    pairs = [call(stack, enclave) for _ in range(256)]
    waiting = [stack.enter_context(connect(("127.0.0.1", 8443))) for _ in range(100)]
    assert relays(*pairs[0])
    assert subprocess.check_output(["ss", "-Hltn", "sport = 8443"], text=True).split()[1] == "100"
    for place, connection in enumerate(waiting):
        connection.sendall(bytes([place]))
    for end in pairs[1]:
        end.close()
    # socat 1.8 admits two connections whenever one closes, and either can reach the enclave first.
    admitted = stack.enter_context(enclave.accept()[0])
    if receive(admitted) != bytes([0]):
        admitted = stack.enter_context(enclave.accept()[0])
        assert receive(admitted) == bytes([0])
    assert relays(waiting[0], admitted)


@pytest.mark.parametrize("name", ["ingress@", "pages@", "egress", "log"])
def test_a_relay_keeps_its_connections(name: str) -> None:
    relay = unit(name)
    assert relay["KillMode"] + relay["OOMPolicy"] + relay["Restart"] == ["process", "continue", "always"]
    children = re.findall(r"max-children=(\d+)", relay["ExecStart"][0])[0]
    # socat exits if it cannot fork, and the children of the former listener count too.
    assert "TasksMax" not in relay or int(relay["TasksMax"][0]) > 2 * int(children)


@pytest.mark.parametrize("name", ["ingress@", "pages@", "egress"])
def test_a_relay_writes_at_most_16_kib(name: str) -> None:
    """A SEQPACKET socket in place of vsock shows the size of a write."""
    command = command_of(unit(name), {"TLS_PORT": "", "PAGES_PORT": "", "CID": ""})[:-2]
    near, far = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    near.settimeout(DEADLINE_S)
    with far, subprocess.Popen([*command, "-u", "OPEN:/dev/zero", "STDOUT"], stdout=far.fileno()), near:
        assert 0 < len(near.recv(65536)) <= 16384


def test_nothing_in_systemd_stops_an_enclave() -> None:
    enclave = unit("enclave@")
    assert set(enclave) == {"Description", "After", "RefuseManualStop", "IgnoreOnIsolate", "Type",
                            "StartLimitIntervalSec", "EnvironmentFile", "RuntimeDirectory", "ExecStart",
                            "Environment", "TimeoutStartSec", "Restart", "OOMScoreAdjust", "OOMPolicy"}
    assert enclave["RefuseManualStop"] + enclave["Restart"] + enclave["Type"] == ["yes", "no", "forking"]
    assert enclave["Environment"] == ["NITRO_CLI_SOCKETS_PATH=/run/nova-kms-enclave-a"]
    assert enclave["TimeoutStartSec"] == ["infinity"]
    assert not re.search("debug|console", enclave["ExecStart"][0])
    for path in FILES.glob("*.service"):
        assert "enclave@" not in str(read_unit(path.read_text()))


def test_the_log_names_each_slot() -> None:
    name_of = runpy.run_path(str(FILES / "log-to-journal"))["name_of"]
    for slot in SLOTS:
        assert name_of(mock.Mock(getpeername=lambda: (slot.cid, 1234))) == "nova-kms-" + slot.name


@pytest.fixture(scope="module")
def template() -> Any:
    Loader: Any = type("Loader", (yaml.SafeLoader,), {})
    Loader.add_multi_constructor("!", lambda loader, tag, node: {
        tag: node.value if isinstance(node, yaml.ScalarNode)
        else loader.construct_sequence(node, deep=True)})
    return yaml.load((ROOT / "tools/host/cloudformation.yaml").read_text(), Loader)


def of_type(template: Any, name: str) -> dict[str, Any]:
    return {key: found.get("Properties") for key, found in template["Resources"].items()
            if found["Type"] == "AWS::EC2::" + name}


def test_no_parameter_can_stop_or_replace_a_host(template: Any) -> None:
    assert "resolve:" not in str(template) and "SSM" not in str(template)
    users = {name: [key for key, found in template["Resources"].items()
                    if f"'Ref': '{name}'" in str(found) or "${" + name + "}" in str(found)]
             for name in template["Parameters"]}
    assert users == {**dict.fromkeys(("ImageId", "KeyName", "InstanceType", "Note"), ["Settings"]),
                     **dict.fromkeys(("OperatorCidr", "ClientCidr", "ClientPrefixList"), ["Firewall"]),
                     **{f"Host{number}Version": [f"Host{number}"] for number in "123"}}
    for name, host in of_type(template, "Instance").items():
        assert set(host) == {"LaunchTemplate", "NetworkInterfaces", "Tags"}
        assert host["LaunchTemplate"] == {"LaunchTemplateId": {"Ref": "Settings"},
                                          "Version": {"Ref": name + "Version"}}
        # The interface is in use while the old instance exists, so no replacement can launch.
        assert host["NetworkInterfaces"] == [{"DeviceIndex": "0",
                                              "NetworkInterfaceId": {"Ref": "Interface" + name[-1]}}]
    settings = template["Resources"]["Settings"]["Properties"]["LaunchTemplateData"]
    assert settings["DisableApiStop"] is True and settings["DisableApiTermination"] is True
    for found in template["Resources"].values():
        assert found["DeletionPolicy"] == found["UpdateReplacePolicy"] == "Retain"
        assert "Condition" not in found


def test_three_hosts_in_three_zones(template: Any) -> None:
    resources = {name: found.get("Properties") for name, found in template["Resources"].items()}
    assert list(of_type(template, "Instance")) == ["Host1", "Host2", "Host3"]
    for number in 1, 2, 3:
        subnet = resources[resources[f"Interface{number}"]["SubnetId"]["Ref"]]
        assert subnet["AvailabilityZone"] == {"Select": [number - 1, {"GetAZs": ""}]}
        assert resources[f"AddressAssociation{number}"] == {
            "AllocationId": {"GetAtt": f"Address{number}.AllocationId"},
            "NetworkInterfaceId": {"Ref": f"Interface{number}"}}
    settings = resources["Settings"]["LaunchTemplateData"]
    assert settings["EnclaveOptions"] == {"Enabled": True}
    assert settings["MetadataOptions"]["HttpTokens"] == "required"
    sizes = template["Parameters"]["InstanceType"]
    assert [name for name in (sizes["Default"], "m7a.4xlarge", "c6i.xlarge", "c7g.2xlarge", "t3.2xlarge")
            if re.fullmatch(sizes["AllowedPattern"], name)] == [sizes["Default"], "m7a.4xlarge"]
    *rules, optional = resources["Firewall"]["SecurityGroupIngress"]
    listed = optional["If"][1]
    assert (listed["FromPort"], listed["ToPort"]) == (CLIENT_PORT, SLOTS[1].tls_port)
    opened = {(rule["FromPort"], rule["ToPort"], *rule["CidrIp"].values()) for rule in rules}
    sources = "ClientCidr", "${Address1}/32", "${Address2}/32", "${Address3}/32"
    assert opened == {(22, 22, "OperatorCidr"), (CLIENT_PORT, CLIENT_PORT, "OperatorCidr"),
                      (CLIENT_PORT, SLOTS[0].tls_port, "ClientCidr"),
                      (SLOTS[0].pages_port, SLOTS[1].pages_port, "OperatorCidr"),
                      *((slot.tls_port, slot.tls_port, "OperatorCidr") for slot in SLOTS),
                      *((SLOTS[0].tls_port, SLOTS[1].tls_port, source) for source in sources)}
