# SPDX-License-Identifier: Apache-2.0
"""tools/host/supervisor and tools/host/reboot. The tests are one story on a plain devnet, in which an
attested application with fixed proxies signs and writes."""
import contextlib
import itertools
import json
from collections.abc import Iterator

import pytest

from harness import ROOT
from owned_app import TIMERS
from unattended import WAIT_S, Site, unattended_site
from devnet_base import stop, until
from devnet_env import DEVELOPER
from hosts import SERVING, Hosts

# Runs a program, and kills the supervisor after its Nth call of any.
KILLER = """#!/bin/sh
PATH=${PATH#*:} "${0##*/}" "$@"
status=$?
echo >>calls
[ "$(wc -l <calls)" -lt "$N" ] || kill -9 $PPID
exit $status
"""


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Site]:
    options = [f"--set={name}={value}" for name, value in TIMERS.items()]
    with unattended_site(tmp_path_factory.mktemp("plain"), *options) as made:
        made.people.pause_s = 2
        made.people.fetch_shares()
        made.people.take_backup()
        yield made


@pytest.fixture
def unnoticed(site: Site) -> Iterator[None]:
    """No signature fails, no write is lost, and the application's owner sends nothing."""
    before, count = site.tally(), site.transaction_count(DEVELOPER)
    yield
    after = site.tally()
    assert after["signed"] > before["signed"] and after["written"] > before["written"]
    assert after["failed"]["sign"] == before["failed"]["sign"]
    assert after["lost"] == after["losses"] == []
    assert site.transaction_count(DEVELOPER) == count


def reboot_options(site: Site) -> str:
    hosts = " ".join(host["address"] for host in site.net.state["hosts"])
    return f"--interval 4 --reboot-with '{ROOT}/tools/devnet --dir {site.net.dir} reboot' {hosts}"


def wallets(site: Site) -> set[str]:
    return {node["wallet"] for node in site.people.nodes}


def reboot_all(site: Site) -> None:
    old, count = wallets(site), site.transaction_count(site.net.chain.sender)
    with site.supervisor():
        assert site.run("reboot", reboot_options(site)).stdout.count("its new node votes") == 3
    assert not old & wallets(site) and site.transaction_count(site.net.chain.sender) == count


def dry_run_until(site: Site, text: str, options: str = "") -> str:
    def look() -> str:
        printed = site.run("supervisor", "--dry-run " + options, code=None).stderr
        return printed if text in printed else ""
    return until(f"the dry run did not print '{text}'", look, WAIT_S, 2)


def test_doctor_checks_each_client_port(site: Site) -> None:
    def failing() -> list[str]:
        problems = site.people.look("doctor --measurement " + site.people.measurement())
        return [wallet for found in problems if found["id"] == "client-port"
                for wallet in found["wallets"]]

    host, node = site.net.way.host("2"), site.net.node("2")
    assert failing() == []
    stop([site.net.find_process("host-2-clients")], 0)
    assert failing() == [node["wallet"].lower()]
    assert "client-port" in site.run("reboot", "--dry-run " + reboot_options(site), code=1).stderr
    (site.net.dir / "host-2-a").unlink()
    (site.net.dir / "host-2-a").symlink_to("enclave-1")  # Another host's node.
    site.net.way.start_proxy(host)
    assert failing() == [node["wallet"].lower()]
    (site.net.dir / "host-2-a").unlink()
    (site.net.dir / "host-2-a").symlink_to("enclave-2")


def test_only_the_registrars_key_is_accepted(site: Site) -> None:
    assert site.run("supervisor", "--dry-run").stderr.startswith("idle: ")
    as_owner = site.run("supervisor", '--dry-run -- --private-key "$(cat owner.key)"', code=1)
    assert "page not-registrar" in as_owner.stderr


def test_two_supervisors_replace_a_crashed_node_once(site: Site, unnoticed: None) -> None:
    with site.supervisor() as first, site.supervisor():
        site.crash_and_heal(site.people.nodes[0])
        until("the supervisor did not become idle", lambda: not first.metrics()["repairing"], WAIT_S, 1)
        assert {name for name, value in first.metrics().items() if value} == {
            "check_timestamp_seconds", "affordable_replacements"}
    assert site.transaction_count() == 2


def test_each_host_is_rebooted(site: Site, unnoticed: None) -> None:
    reboot_all(site)


def test_it_pauses_for_an_upgrade(site: Site, unnoticed: None) -> None:
    count = site.transaction_count()
    site.people.start_upgrade(2)
    with site.supervisor("--interval 10") as supervisor:
        supervisor.await_log("paused: ")
        assert "two versions" in site.run("reboot", reboot_options(site), code=1).stderr
        site.people.approve(2)
        stop([site.net.find_process("host-2-clients")], 0)
        site.people.follow(site.people.upgrade_command(2), "client-port")
        site.net.way.start_proxy(site.net.way.host("2"))
        site.people.stop_old_nodes(2)
    assert "page other-code" in site.run("supervisor", "--dry-run", code=1).stderr
    assert site.transaction_count() == count and len(site.net.state["hosts"]) == 3
    site.version = 2
    site.people.sync()


def test_each_host_is_rebooted_after_the_upgrade(site: Site, unnoticed: None) -> None:
    reboot_all(site)


def test_without_a_supervisor_only_one_host_is_rebooted(site: Site, unnoticed: None) -> None:
    old, count = wallets(site), site.transaction_count()
    for _ in range(2):
        site.run("reboot", "--wait 1 " + reboot_options(site), code=1)
        assert len(old - wallets(site)) == 1
    dry_run_until(site, "would send: Register", "-- --keystore ./registrar --password-file password")
    assert site.transaction_count() == count


def test_it_may_be_killed_at_any_step(site: Site, unnoticed: None) -> None:
    home = site.people.home("operator")
    (home / "killers").mkdir()
    for name in "cast", "novakmsctl":
        (home / "killers" / name).write_text(KILLER)
        (home / "killers" / name).chmod(0o755)
    for action in "Register", "Stop":
        dry_run_until(site, "would send: " + action)
        count = site.transaction_count()
        for step in itertools.takewhile(lambda _: site.transaction_count() == count, range(1, 12)):
            with site.supervisor("--interval 1 --state killed.json",
                                 f"rm -f calls; export N={step} PATH=$PWD/killers:$PATH") as supervisor:
                assert supervisor.process.wait(WAIT_S) == -9
        assert site.transaction_count() == count + 1
    assert len(json.loads((home / "killed.json").read_text())) == 1
    dry_run_until(site, "idle: ")


def test_a_crash_loop_pages(site: Site, unnoticed: None) -> None:
    count = site.transaction_count()
    site.crash(site.people.nodes[0])
    dry_run_until(site, "would send: Register")
    printed = site.run("supervisor", "--dry-run --state killed.json --restart-limit 1", code=1).stderr
    assert "page restarts" in printed and "would send" not in printed
    with site.supervisor():
        site.await_transactions(count + 1)
        site.crash(site.people.nodes[0])  # While it joins.
        site.await_transactions(count + 4)
    dry_run_until(site, "idle: ")


def test_a_hosts_report_can_veto_a_replacement_and_a_reboot(site: Site) -> None:
    def run_as(wallet: str, tool: str, options: str, code: int) -> str:
        """The simulated host reports this wallet."""
        for path in root.rglob("status.json"):
            path.write_text(json.dumps({**SERVING, "node": {**SERVING["node"], "tee_wallet": wallet}}))
        return site.run(tool, options, code, with_ssh).stderr

    count, node = site.transaction_count(), site.people.nodes[0]
    old, name = node["wallet"], site.net.way.host(node["host"])["address"]
    with contextlib.closing(Hosts()) as hosts:
        with_ssh = f"export NOVA_HOSTS={hosts.folder} PATH={hosts.folder}/.bin:$PATH"
        site.crash(node)
        with site.supervisor("--interval 2 --ask-hosts", with_ssh) as supervisor:
            supervisor.await_log("postponed: Register.*ssh")  # The host does not respond.
        root = hosts.host(name)
        assert hosts.run("enclaves", "start", hosts.image("any"), name, timeout_s=WAIT_S).returncode == 0
        assert "may be the old instance" in run_as(old, "supervisor", "--dry-run --ask-hosts", 0)
        assert "would send" in run_as(node["wallet"], "supervisor", "--dry-run --ask-hosts", 0)
        assert site.transaction_count() == count
        with site.supervisor("--interval 2 --ask-hosts", with_ssh):
            site.await_transactions(count + 2)

        boot_id = root / "proc/sys/kernel/random/boot_id"
        first_boot = boot_id.read_text()
        assert "exactly its registered nodes" in run_as(old, "reboot", "--interval 2 " + name, 1)
        assert boot_id.read_text() == first_boot
        printed = run_as(node["wallet"], "reboot", "--interval 2 --wait 4 admin@" + name, 1)
        assert f"Not known to be rebooted: admin@{name}\n" in printed  # The devnet's node still runs.
        until("the host did not reboot", lambda: boot_id.read_text() != first_boot, WAIT_S)


def test_a_partition_stops_nothing(site: Site) -> None:
    count, nodes = site.transaction_count(), site.people.nodes
    with site.supervisor() as supervisor:
        site.net.order(nodes[0], "cut")
        supervisor.await_log(r"instance \d+ unreachable")
        site.net.order(nodes[1], "cut")
        supervisor.await_log("page no-majority")
        for node in nodes:
            site.net.order(node, "heal")
        dry_run_until(site, "idle: ")
    tally = site.tally()
    assert (site.transaction_count(), tally["lost"], tally["losses"]) == (count, [], [])


def test_a_host_that_fakes_a_restart_achieves_nothing(site: Site) -> None:
    count, node = site.transaction_count(), site.people.nodes[0]
    decoy, = site.net.add_nodes(1, version=site.version)
    port = site.net.dir / f"enclave-{node['number']}/enclave-8443"
    hidden = port.rename(port.with_name("hidden"))
    port.symlink_to(f"../enclave-{decoy['number']}/enclave-8443")
    printed = dry_run_until(site, f"new enclave at {node['url']} verified")
    assert "heard-by-others" in printed and "would send" not in printed and "postponed" not in printed
    hidden.replace(port)
    site.net.remove_node(decoy)
    assert site.transaction_count() == count


def test_without_a_majority_it_pages_and_evicts_no_voter(site: Site) -> None:
    count, nodes = site.transaction_count(), site.people.nodes[:2]
    for node in nodes:
        site.net.kill(node)
    for node in nodes:
        site.net.start(node)
    with site.supervisor() as supervisor:
        supervisor.await_log(r"(?:unreachable.*){2}(?:verified.*){2}\npage no-majority")
        assert supervisor.metrics()['page{reason="no-majority"}'] == 1
        assert "Register" not in site.run("supervisor", "--dry-run", code=1).stderr
    assert site.transaction_count() == count
    problems = site.people.look("doctor " + " ".join(site.net.additions(nodes)))
    assert [found["transactions"] for found in problems if found["id"] == "unregistered"] == [[]]
    assert "majority-lost" in [found["id"] for found in problems]  # No new voter set was founded.


def test_after_a_total_loss_it_pages_and_waits(site: Site) -> None:
    for node in site.people.nodes:
        site.net.kill(node)
    for node in site.people.nodes:
        site.net.start(node)
    printed = site.run("supervisor", "--dry-run", code=1).stderr
    assert printed.count(" verified") == 3 and "page no-secret" in printed and "Register" not in printed
