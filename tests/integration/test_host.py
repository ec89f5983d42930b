# SPDX-License-Identifier: Apache-2.0
"""tools/host/enclaves and tools/host/self-test, on the simulated hosts of testbed/hosts.py."""
import argparse
import contextlib
import copy
import hashlib
import json
import os
import re
import shlex
import signal
import socket
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from harness import DEADLINE_S, ROOT, Node, eventually, program

sys.path += [str(ROOT / "tools" / name) for name in ("release", "host")]
import host_sim  # noqa: E402
import nsm_sim  # noqa: E402
import on_host  # noqa: E402
import report  # noqa: E402
import restart  # noqa: E402
from hosts import SERVING, Hosts  # noqa: E402
from remote import Host, read_image  # noqa: E402
from slots import Failure, Slot  # noqa: E402


class Operator(Hosts):
    def enclaves(self, *args: str | Path, status: int = 0) -> str:
        done = self.run("enclaves", *args, timeout_s=DEADLINE_S)
        assert done.returncode == status and "Traceback" not in done.stderr, done.stdout + done.stderr
        return done.stdout + done.stderr


@pytest.fixture
def operator() -> Iterator[Operator]:
    hosts = Operator()
    yield hosts
    hosts.close()


def pids(root: Path) -> dict[str, int]:
    return {found["EnclaveName"].removeprefix("nova-kms-"): found["ProcessID"]
            for found in host_sim.enclaves(root)}


def echoes(connection: socket.socket) -> bool:
    connection.sendall(b"call\n")
    return connection.recv(5) == b"call\n"


def test_deployment_and_upgrade(operator: Operator) -> None:
    roots = [operator.host(name) for name in ("one", "two")]
    old, new = operator.image("old"), operator.image("new")
    old_code, new_code = read_image(old).measurement, read_image(new).measurement
    assert ("novakmsctl doctor --new-cluster --add https://one:8443,https://two:8443 "
            f"--measurement {old_code}\n") in operator.enclaves("start", old, "one", "admin@TWO")
    before = [pids(root) for root in roots]

    with socket.socket(socket.AF_UNIX) as caller:
        caller.settimeout(DEADLINE_S)
        caller.connect(str(roots[0] / "tcp/8443"))
        assert echoes(caller)
        relay = roots[0] / "units/nova-kms-ingress@a.service.json"
        former = relay.read_text()
        (roots[0] / "var/lib/nova-kms/loaded-version").write_text("of an earlier release")
        printed = operator.enclaves("start", new, "one", "two")
        assert (f"--add https://one:8444,https://two:8444 --measurement 0xOLD,{new_code} --revoke "
                "--stop-with 'tools/host/enclaves stop'") in printed
        assert relay.read_text() != former and echoes(caller)
    both = [pids(root) for root in roots]
    assert [{"a": found["a"]} for found in both] == before

    fresh = operator.host("three")
    third = operator.image("third")
    assert "one has no free slot" in operator.enclaves("start", third, "three", "one", status=1)
    assert "one node at a time" in operator.enclaves("stop", "one:8443", "two:8443", status=1)
    assert [pids(root) for root in (*roots, fresh)] == [*both, {}]

    assert "https://one:8443 stopped" in operator.enclaves("stop", "https://one:8443/")
    assert "was not running" in operator.enclaves("stop", "one:8443")
    assert pids(roots[0]) == {"b": both[0]["b"]}
    assert re.search(f"8443 slot a: free .*\n.*8444 slot b: running .*{new_code}, healthy",
                     operator.enclaves("list", "one"))
    assert "https://one:8444 already runs this image" in operator.enclaves("start", new, "one")
    assert "https://one:8443 started" in operator.enclaves("start", "--second", new, "one")
    assert "https://one:8443 already runs" in operator.enclaves("start", "--second", new, "one")


def test_a_dead_proxy_is_reported_and_a_host_cannot_control_the_terminal(operator: Operator) -> None:
    root, image = operator.host("one"), operator.image("old")
    for fault in "squid", "banner":
        (root / "fault" / fault).touch()
    assert "one | Welcome?[2J\n" in operator.enclaves("list", "one")

    def is_reported() -> bool:
        done = operator.run("enclaves", "start", image, "one", timeout_s=DEADLINE_S)
        return done.returncode == 1 and "but nova-kms-proxy.service does not" in done.stderr
    eventually("the proxy has exited", is_reported)
    (root / "fault/squid").unlink()
    assert "already runs" in operator.enclaves("start", image, "one")


def test_start_can_be_repeated_after_each_failure(operator: Operator) -> None:
    root, image = operator.host("one"), operator.image("old")
    for fault, message in (("unreachable", "Nothing was started"), ("dnf", "Failed to download"),
                           ("corrupt", "damaged on its way"), ("pcrs", "the build predicted"),
                           ("systemctl-enable", "Failed to connect to bus"), ("boot", "E36"),
                           ("node", "ends with:\n  | the node cannot start?[2J"),
                           ("disconnect", "the ssh connection failed")):
        assert pids(root) == {}
        (root / "fault" / fault).touch()
        assert message in operator.enclaves("start", image, "one", status=1)
        (root / "fault" / fault).unlink()
    started = pids(root)
    assert "https://one:8443 already runs" in operator.enclaves("start", image, "one")
    assert pids(root) == started and list(started) == ["a"]

    (root / "fault/systemctl-show").touch()  # An unknown state is not an empty slot.
    assert "may still be running" in operator.enclaves("list", "one", status=1)
    operator.enclaves("stop", "https://one:8443", status=1)
    (root / "fault/systemctl-show").unlink()
    assert "cannot grow" in operator.enclaves("start", "--memory=6000", operator.image("new"), "one",
                                              status=1)


def test_a_running_enclave_occupies_whole_pages(operator: Operator) -> None:
    root = operator.host("one")
    operator.enclaves("start", "--memory=512", operator.image("old"), "one")
    for size_kib, count in (2048, 0), (1024 * 1024, 1):  # As version 0.5.0 reserved them.
        folder = root / f"sys/kernel/mm/hugepages/hugepages-{size_kib}kB"
        folder.mkdir(exist_ok=True)
        (folder / "nr_hugepages").write_text(str(count))
    assert "only 2 and 0 left" in operator.enclaves("start", "--memory=512", operator.image("new"),
                                                    "one", status=1)


def connect(root: Path, port: int = 8442) -> socket.socket:
    caller = socket.socket(socket.AF_UNIX)
    caller.settimeout(DEADLINE_S)
    caller.connect_ex(str(root / f"tcp/{port}"))
    return caller


def slot_of(caller: socket.socket) -> str | None:
    with contextlib.suppress(OSError):
        caller.sendall(b"cid\n")
        return {b"16\n": "a", b"17\n": "b"}.get(caller.recv(3))
    return None


def await_client_port(root: Path, slot: str) -> None:
    def reaches() -> bool:
        with connect(root) as caller:
            return slot_of(caller) == slot
    eventually(f"the client port reaches slot {slot}", reaches)


@pytest.fixture
def one(operator: Operator, monkeypatch: pytest.MonkeyPatch) -> Host:
    """The host "one", as the supervisor reaches it."""
    for name in "PATH", "NOVA_HOSTS":
        monkeypatch.setenv(name, operator.env[name])
    return Host("one", argparse.Namespace(user="admin", identity=None))


def test_the_client_port_survives_an_upgrade_a_crash_and_a_reboot(operator: Operator, one: Host) -> None:
    root, new = operator.host("one"), operator.image("new")
    # Each enclave takes two whole pages of 1 GiB.
    assert "https://one:8442" in operator.enclaves("start", "--memory=1536", operator.image("o"), "one")
    await_client_port(root, "a")
    operator.enclaves("start", "--memory=1536", new, "one")
    operator.enclaves("stop", "one:8443")
    await_client_port(root, "b")

    before, crashed = one.survey(), pids(root)
    os.kill(crashed["b"], signal.SIGKILL)
    eventually("slot b restarts", lambda: pids(root) not in ({}, crashed))
    await_client_port(root, "b")
    assert "8444 already runs" in operator.enclaves("start", new, "one")
    pytest.raises(Failure, one.reboot, before).match("have changed")

    before = one.survey()
    one.reboot(before)
    await_client_port(root, "b")
    pytest.raises(Failure, one.reboot, before)
    after, = json.loads(operator.enclaves("list", "--json", "one"))["hosts"]
    a, b = after["slots"]
    assert after["boot_id"] != before["boot_id"] and after["client_port"] == 8442 and a["is_free"]
    assert (b["restart_count"], b["measurement"]) == (2, read_image(new).measurement)


def test_clients_are_moved_to_the_slot_that_serves(operator: Operator) -> None:
    root = operator.host("one")
    for name in "old", "new":
        operator.enclaves("start", operator.image(name), "one")
    running, log = pids(root), root / "journal/nova-kms-clients.service"

    def set_status(cid: int, status: str) -> None:
        host_sim.save(root / f"vsock/{cid}/status.json", changed("", status=status))

    eventually("both slots serve", lambda: "clients/b is UP" in log.read_text())
    # While neither slot serves, the first one that runs can tell the reason.
    for former, cid, status, later in (("a", 16, "unavailable", "b"), ("b", 17, "unavailable", "a"),
                                       ("a", 17, "healthy", "b")):
        with connect(root) as caller, connect(root, 8443) as direct:
            assert slot_of(caller) == former
            set_status(cid, status)
            assert caller.recv(1) == b"" and slot_of(direct) == "a"
        await_client_port(root, later)
    assert pids(root) == running


def test_a_waiting_slot_keeps_its_image_until_it_is_stopped(operator: Operator, one: Host) -> None:
    root, old = operator.host("one"), operator.image("old")
    operator.enclaves("start", old, "one")
    operator.enclaves("start", operator.image("new"), "one")
    (root / "fault/boot").touch()
    os.kill(pids(root)["a"], signal.SIGKILL)
    log = root / "journal/nova-kms-restart@a.service"
    eventually("the delay grows", lambda: re.search("(?s)in 2 s.*E36.*in 4 s", log.read_text()))
    assert "slot a: waiting to restart" in operator.enclaves("list", "one")
    assert "no free slot" in operator.enclaves("start", operator.image("third"), "one", status=1)
    assert "8443 stopped" in operator.enclaves("stop", "one:8443")
    assert "slot a: free (its enclave of " in operator.enclaves("list", "one")

    (root / "fault/systemctl-kill").touch()  # The restarts are disabled before the signal.
    operator.enclaves("stop", "--destroy", one.survey()["slots"][1]["id"], "one:8444", status=1)
    assert re.search("(?s)will not restart.*enclaves install one", operator.enclaves("list", "one"))
    pytest.raises(Failure, one.reboot, one.survey()).match("slot b would not restart")
    running = pids(root)
    operator.enclaves("install", "one")
    assert [slot["will_restart"] for slot in one.survey()["slots"]] == [False, True]
    assert pids(root) == running


def test_the_backoff_is_bounded() -> None:
    assert [restart.delay_s(count) for count in (0, 1, 4, 5, 10**9)] == [2, 4, 32, 60, 60]


def test_a_host_cannot_add_lines_or_stall_its_caller(operator: Operator, one: Host) -> None:
    response, text = operator.host("one") / "fault/response", "x\nforged"
    survey = one.survey()
    a, b = survey["slots"]
    a.update(is_running=True, is_free=False)
    for name in (*a, "error", "objection"):
        slot = {**a, "objection": "x", name: text}
        response.write_text(json.dumps({**survey, **slot, "slots": [slot, b]}))
        for command in ("list", "one"), ("stop", "one:8443"):
            done = operator.run("enclaves", *command, timeout_s=DEADLINE_S)
            assert not re.search("(?m)^(forged|Traceback)", done.stdout + done.stderr), name
    for malformed in "{}", "[" * 100000, json.dumps({**survey, "slots": [b, b]}):
        response.write_text(malformed)
        pytest.raises(Failure, one.survey)
    response.unlink()
    os.mkfifo(response)
    pytest.raises(Failure, one.survey, 0.5).match("no response within")
    response.unlink()
    response.symlink_to("/dev/zero")
    pytest.raises(Failure, one.survey).match("too long")


def test_start_refuses_unsuitable_hosts_and_images(operator: Operator) -> None:
    root, image = operator.host("small", vcpus=4), operator.image("old")
    settings = (root / "etc/nitro_enclaves/allocator.yaml").read_text()
    assert "Use a larger instance" in operator.enclaves("start", image, "small", status=1)
    assert (root / "etc/nitro_enclaves/allocator.yaml").read_text() == settings
    (root / "dev/nitro_enclaves").unlink()
    assert "with Nitro Enclaves enabled" in operator.enclaves("start", image, "small", status=1)
    enabled = root / "etc/systemd/system/multi-user.target.wants"
    enabled.mkdir()
    (enabled / "nova-kms-app.service").touch()
    assert "runs an application" in operator.enclaves("start", image, "small", status=1)
    (operator.folder / "alias").symlink_to(root)
    assert "the same host" in operator.enclaves("start", image, "small", "alias", status=1)
    assert "is not a host" in operator.enclaves("start", image, "--", "-oProxyCommand=x", status=1)
    assert "not a node's URL" in operator.enclaves("stop", "https://small:8000", status=1)
    image.write_bytes(operator.image("new").read_bytes())
    assert "is not the image that" in operator.enclaves("start", image, "small", status=1)


def test_the_last_node_stops_only_by_its_id(operator: Operator) -> None:
    root, image = operator.host("one"), operator.image("old")
    operator.enclaves("start", image, "one")
    refusal = operator.enclaves("stop", "--user", "admin", "https://one:8443", status=1)
    assert "no node serves in the host's other slot" in refusal and pids(root)
    printed = shlex.split(refusal.splitlines()[-1])
    assert printed[:4] == ["tools/host/enclaves", "stop", "--user", "admin"]
    operator.enclaves(*printed[1:])
    assert not pids(root)
    operator.enclaves("start", image, "one")
    assert "nothing was stopped" in operator.enclaves(*printed[1:], status=1) and pids(root)


def changed(part: str, **fields: object) -> dict[str, Any]:
    status = copy.deepcopy(SERVING)
    (status[part] if part else status).update(fields)
    return status


@pytest.mark.parametrize("target, other, reason", [
    (SERVING, SERVING, None),
    (changed("", status="unavailable"), SERVING, None),
    (changed("node", master_secret_initialized=False), None, None),
    (changed("node", master_secret_initialized=False, former_master_secret_hashes=["0x33"]),
     None, "no node"),
    (changed("", status="unavailable"), None, "no node serves"),
    (SERVING, changed("", status="unavailable"), "no node serves"),
    (None, SERVING, "does not respond"),
    ({"status": "healthy"}, {"status": "healthy"}, "another cluster"),
    (SERVING, changed("cluster", registry_address="0x33"), "another cluster"),
    (SERVING, changed("node", master_secret_hash="0x33"), "another cluster"),
    (SERVING, changed("cluster", no_quorum="1 of 3 voters"), "no quorum")])
def test_when_a_node_may_be_stopped(target: Any, other: Any, reason: str | None) -> None:
    found = on_host.objection(target, other)
    assert found is None if reason is None else reason in str(found)


def test_a_real_node_has_the_fields_that_stop_reads(node: Node) -> None:
    status = Slot("a", 16, pages_port=node.http[1]).status()
    assert status and status["status"] == SERVING["status"]
    for part in "node", "cluster":
        assert all(type(status[part][name]) is type(value) for name, value in SERVING[part].items())


@pytest.fixture
def nsm(operator: Operator) -> Iterator[nsm_sim.Nsm]:
    """The security module of the host "one", whose self-test runs the real program."""
    folder = operator.host("one") / "vsock/18"
    folder.mkdir()
    (folder / "parent-10002").symlink_to("../parent-10002")
    module = nsm_sim.Nsm([bytes.fromhex(pcr) for pcr in read_image(operator.image("test")).pcrs])
    server = nsm_sim.Server(module, folder / "nsm")
    yield module
    module.running.set()
    server.close()


def self_test(operator: Operator, *args: str, image: str = "test") -> dict[str, str]:
    """Returns each check's line. Without AWS's signature, no run succeeds."""
    root = operator.folder / "one"
    guest = [str(program("nova-self-test")), "--simulate", "{folder}"]
    (root / "guest.json").write_text(json.dumps(guest))
    before = pids(root)
    done = operator.run("self-test", "one", "--image", operator.image(image), *args,
                        timeout_s=DEADLINE_S)
    lines = {found[1]: found[0]
             for found in re.finditer(r"(?m)^(?:passed|FAILED|NOT RUN) +(\S+).*", done.stdout)}
    expected = [*report.CHECKS, *["role"] * ("--role" in args)]
    assert done.returncode == 1 and list(lines) == expected, done.stdout + done.stderr
    assert pids(root) == before and "i-0123" not in done.stdout
    return lines


def outcomes(lines: dict[str, str], *names: str) -> set[str]:
    return {lines[name][:8].strip() for name in names}


def test_self_test_beside_a_node(operator: Operator, nsm: nsm_sim.Nsm) -> None:
    operator.enclaves("start", operator.image("old"), "one")
    role = "arn:aws:iam::123456789012:role/Webserver"
    nsm.pcrs[3] = hashlib.sha384(bytes(48) + role.encode()).digest()
    lines = self_test(operator, "--role", role)
    assert re.match(f"passed .*{nsm.pcrs[3].hex()}", lines["role"])
    assert outcomes(lines, "boot", "vsock-out", "vsock-in", "loopback", "device", "pcrs", "clock-read",
                    "entropy", "exit") == {"passed"}, lines
    assert re.match("FAILED .* AWS has not signed the document", lines["signature"])
    assert re.match("FAILED .* moved the clock by -?[0-9]{1,3} ms", lines["clock-set"])  # As simulated.

    nsm.clock_offset_ms = 3_600_000
    lines = self_test(operator, "--role", role + "2", image="other")
    assert outcomes(lines, "pcrs", "clock-offset", "role") == {"FAILED"}


def test_self_test_shows_the_console_of_a_silent_enclave(operator: Operator) -> None:
    operator.add("one", ["echo", "Kernel panic in i-0123456789abcdef0"])
    done = operator.run("self-test", "one", "--image", operator.image("test"), timeout_s=DEADLINE_S)
    assert done.returncode == 1 and re.findall(r"FAILED +(\S+)", done.stdout) == ["boot"]
    assert "  | Kernel panic in [id]\n" in done.stdout


def test_self_test_never_passes_what_did_not_run(operator: Operator, nsm: nsm_sim.Nsm) -> None:
    dependent = "pcrs", "clock-read", "clock-set", "clock-offset", "signature", "entropy"
    nsm.failure = "InternalError"
    lines = self_test(operator)
    assert re.match("FAILED .*InternalError", lines["device"])
    assert outcomes(lines, *dependent) == {"NOT RUN"}

    nsm.running.clear()
    lines = self_test(operator, "--timeout=2")
    assert outcomes(lines, "exit", *dependent) == {"NOT RUN"} and outcomes(lines, "device") != {"passed"}

    (operator.folder / "one/fault/boot").touch()
    lines = self_test(operator)
    assert outcomes(lines, "boot") == {"FAILED"} and outcomes(lines, *list(lines)[1:]) == {"NOT RUN"}


def test_the_report_needs_evidence_for_every_check(operator: Operator) -> None:
    image = read_image(operator.image("test"))
    sent = ["challenge ab", *(f"fact pcr{index} {pcr}" for index, pcr in enumerate(image.pcrs)),
            "fact time 5000", "fact kernel 6.6.62",
            *(f"passed {name} yes" for name in report.CHECKS
              if name not in report.OF_THE_HOST and "vsock" not in name), "end"]

    def render(lines: list[str], inbound: bool = True, echo: str = "ab") -> tuple[str, bool]:
        timed = [(5, line) for line in lines]
        record = {"has_booted": True, "has_exited": "end" in lines, "connections": {
            "vsock-out": {"sha256": "ab", "echo_sha256": echo, "lines": timed, "error": ""},
            "vsock-in": {"sha256": "ab", "echo_sha256": "ab", "lines": timed if inbound else [],
                         "error": "reset"}}}
        return report.render({}, report.judge(record, image))

    assert render(sent)[1]
    assert re.search("FAILED +vsock-out .*out of the enclave", render(sent, echo="cd")[0])
    assert not any(render(sent[:index] + sent[index + 1:])[1] for index in range(len(sent)))
    for old in "4.14.256-209.484.amzn2.x86_64", "6.6.61":
        assert re.search("FAILED +kernel ", render([line.replace("6.6.62", old) for line in sent])[0])
    assert re.search("FAILED +vsock-in .*reset", render(sent, inbound=False)[0])
    assert re.search("FAILED +device +timed out during this check\n +Check that nsm.ko",
                     render([sent[0], "begin device"])[0])


def test_self_test_falls_back_to_the_packaged_blobs(operator: Operator, tmp_path: Path) -> None:
    """The builder refuses these blobs."""
    operator.host("one")
    (tmp_path / "release").mkdir()
    subprocess.run(["cp", "-r", ROOT / "tools/host", tmp_path], check=True)
    (tmp_path / "release/enclave").write_text('#!/bin/sh\necho "built $*"; cat "$3/init"; exit 1\n')
    (tmp_path / "release/enclave").chmod(0o755)
    (operator.folder / ".bin/sudo").write_text('#!/bin/sh\nexec "$@"\n')
    (operator.folder / ".bin/sudo").chmod(0o755)
    tool = str(tmp_path / "host/self-test")
    done = operator.run(tool, "one", "--blobs", tmp_path / "missing", timeout_s=DEADLINE_S)
    assert done.returncode == 1 and "sdk-bootstrap" in done.stderr
    assert not (tmp_path / "missing").exists()
    done = operator.run(tool, "one", timeout_s=DEADLINE_S)
    assert done.returncode == 1 and done.stdout == "" and "no check has run" in done.stderr
    assert re.search("(?s)may be too old.*built --self-test --blobs .* --out .*AWS's init", done.stderr)
