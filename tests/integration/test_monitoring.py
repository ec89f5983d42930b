# SPDX-License-Identifier: Apache-2.0
"""Alerts, dashboard and operators' pages agree with a node's metrics, settings and sources."""
import json
import re
import struct
import subprocess
import sys
import time

import pytest

import harness

sys.path.insert(0, str(harness.ROOT / "tools/internal"))

import monitoring_lib as monitoring  # noqa: E402

# Of these labels only values that were counted are shown.
SPARSE = {"code"}
# What Prometheus adds.
ADDED = {"job", "instance"}
METHODS = [f"novakms.v1.{service}/{method}" for path in harness.ROOT.glob("proto/novakms/v1/*.proto")
           if path.stem != "agent"  # Nodes do not serve it.
           for service, body in re.findall(r"(?ms)^service (\w+) \{(.*?)^\}", path.read_text())
           for method in re.findall(r"(?m)^ +rpc (\w+)", body)]


CUSTODIANS = """needed 2
age1re47yj6d3qedtkzph2z0hla2n5j766297cr0qhnp2utg4kh4a5eqdjl8d5 Alice
age1t3jexs6ex2umkucncqsev8xqcresx4x3qs4mk35vn7ncp8xnnu5stghtfv Bob
"""


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    """One that has something to say about everything."""
    directory = tmp_path_factory.mktemp("node")
    custodians = directory / "custodians.txt"
    custodians.write_text(CUSTODIANS)
    node = harness.Node(directory / "dev", env={"RECOVERY_CUSTODIANS": str(custodians)})
    yield node
    node.stop()


@pytest.fixture(scope="module")
def series(node):
    """{metric: [its labels]}"""
    wallet, conn = node.new_app()
    with conn:
        conn.call("Put", key=b"k", value=b"v")
    found = {}
    for line in node.get("/metrics")[2].decode().splitlines():
        if sample := re.match(r"(nova_kms_\w+)(?:\{(.*)\})? \S+$", line):
            found.setdefault(sample[1], []).append(
                dict(re.findall(r'(\w+)="([^"]*)"', sample[2] or "")))
        elif declared := re.match(r"# TYPE (nova_kms_chain_source_\w+)", line):
            found[declared[1]] = []  # This node has no sources. test_cli_sources sees the samples.
    return found


def matches(value, operator, wanted):
    if operator in ("=~", "!~"):
        return re.fullmatch(wanted, value) is not None
    return value == wanted


def check(expr, series):
    for name, matchers in monitoring.selectors(expr):
        assert name in series, f"the node has no {name}"
        for label, operator, wanted in matchers:
            values = {labels.get(label) for labels in series[name]} - {None}
            if label in ADDED:
                continue
            assert values, f"{name} has no label {label}"
            if label == "method":  # A development node has no peers.
                values |= {method for method in METHODS if ".PeerService/" in method}
            if label not in SPARSE:
                # Also of what is left out: a name that nothing has leaves out nothing.
                for part in wanted.split("|") if operator in ("=~", "!~") else [wanted]:
                    assert any(matches(v, operator, part) for v in values), \
                        f"no {label} of {name} is {part}: {sorted(values)}"


def test_the_files_were_understood():
    assert "novakms.v1.KeyService/Sign" in METHODS
    assert len(monitoring.alert_exprs()) > 30
    assert len(monitoring.dashboard_exprs()) > 50
    assert all("nova_kms_" in expr for name, expr in monitoring.alert_exprs().items()
               if name != "NovaKmsDown" and "nova_supervisor_" not in expr)


@pytest.mark.parametrize("alert", sorted(monitoring.alert_exprs()))
def test_alert(series, alert):
    check(monitoring.alert_exprs()[alert], series)


def test_dashboard(series):
    for expr in monitoring.dashboard_exprs() + monitoring.dashboard_queries():
        check(expr, series)


@pytest.mark.parametrize("service", sorted({method.split("/")[0] for method in METHODS}))
def test_every_service_is_watched(service):
    def watches(exprs, metric, **labels):
        return any(name == metric and all(
            matches(labels[label], operator, wanted) != operator.startswith("!")
            for label, operator, wanted in matchers if label not in ADDED)
            for expr in exprs for name, matchers in monitoring.selectors(expr))
    methods = [method for method in METHODS if method.startswith(service + "/")]
    for exprs in monitoring.alert_exprs().values(), monitoring.dashboard_exprs():
        assert all(watches(exprs, "nova_kms_calls_total", method=m, code="UNAVAILABLE") for m in methods)
        assert any(watches(exprs, "nova_kms_call_duration_seconds_bucket", method=m) for m in methods)


def test_every_cause_of_degradation_is_watched(series):
    for labels in series["nova_kms_degraded"]:
        for exprs in monitoring.alert_exprs().values(), monitoring.dashboard_exprs():
            assert any('cause="%s"' % labels["cause"] in expr for expr in exprs)


def test_a_development_node_lists_no_instance_to_stop(make_node, tmp_path):
    """Its clocks start 11 minutes behind, and then catch up."""
    if time.monotonic() < 700:
        pytest.skip("the monotonic clock is too young to be set back")
    clock = tmp_path / "clock"
    clock.write_bytes(struct.pack("=q", -660))
    node = make_node(**harness.preload("wallclock.so"), NOVA_WALLCLOCK=clock, NOVA_MONOTONIC_TOO=1)
    with clock.open("r+b") as file:
        file.write(struct.pack("=q", 0))
    node.enrol(harness.Wallet(), json.loads(node.get("/status")[2])["node"]["kms_app_id"])
    harness.eventually("it reads the list again", lambda: json.loads(
        node.get("/status")[2])["cluster"]["total_instances"] == 2)
    status = json.loads(node.get("/status")[2])
    assert status["uptime_seconds"] > 600
    assert status["cluster"]["silent_instances"] == {"count": 0, "stop": ""}
    assert status["degraded"] == []


def test_the_shipped_job_lists_both_slots_of_each_host():
    """Prometheus only computes the targets, and contacts none."""
    def listed():
        return json.loads(subprocess.check_output(
            ["promtool", "check", "service-discovery", "--timeout=300ms",
             monitoring.FOLDER / "prometheus.yml", "nova-kms"], env=harness.plain_environment()))
    names = "__scheme__", "instance", "kms_host", "kms_slot"
    targets = harness.eventually("targets", listed)
    assert {tuple(map(target["labels"].get, names)) for target in targets} == {
        ("http", f"host-{n}.example:{port}", f"host-{n}.example", slot)
        for n in (1, 2, 3) for slot, port in (("a", 8000), ("b", 8001))}


def test_the_platform_job_discovers_the_members(make_node, tmp_path):
    """With Prometheus's own discovery code, which asks the node for the list and scrapes nothing."""
    node = make_node()
    kms_app_id = json.loads(node.get("/status")[2])["node"]["kms_app_id"]
    for url in ("https://385.kms.example/", "https://386.kms.example/x", "https://other.example"):
        node.enrol(harness.Wallet(), kms_app_id, instanceUrl=url)
    harness.eventually("the new members", lambda: b"other.example" in node.get("/metrics/targets")[2])
    job = (monitoring.FOLDER / "prometheus-platform.yml").read_text()
    job, count = re.subn(r"url: https://[^/]+", "url: http://%s:%d" % node.http, job)
    assert count == job.count("url:") > 0
    (tmp_path / "prometheus.yml").write_text(job)

    def scraped():
        found = subprocess.check_output(
            ["promtool", "check", "service-discovery", "--timeout=300ms", tmp_path / "prometheus.yml",
             "nova-kms"], env=harness.plain_environment(), timeout=harness.DEADLINE_S)
        return [target["labels"] for target in json.loads(found) if target["labels"]]
    for labels in harness.eventually("a target", scraped):
        assert labels["instance"] == labels["__address__"] == "385.kms.example:443"
        assert (labels["job"], labels["__scheme__"], labels["__metrics_path__"]) == (
            "nova-kms", "https", "/metrics")


def test_guide(series):
    """Every metric that the manual names exists, and it names all of them."""
    pages = "".join(path.read_text() for path in harness.ROOT.glob("docs/**/*.md"))
    named = set(re.findall(r"nova_kms_\w+", pages))
    families = {re.sub(r"_(bucket|sum|count)$", "", name) for name in series}
    assert not named - families - set(series)
    assert not families - named


def test_guide_has_the_reasons():
    """Of a node on chain that is becoming ready, and the gates."""
    text = monitoring.TROUBLESHOOTING.read_text()
    source = (harness.ROOT / "src/core/bootstrap/goal.c").read_text()
    reasons = re.findall(r'\[BOOTSTRAP_\w+\] = "([^"]+)"', source)
    assert len(reasons) > 8
    gates = re.findall(r'^ +X\(\w+, "(\w+)"\)',
                       (harness.ROOT / "src/node/state/readiness.h").read_text(), re.M)
    assert len(gates) >= 8
    missing = [r for r in reasons if f"| {r} |" not in text]
    missing += [g for g in gates if f"| `{g}` |" not in text]
    assert not missing


def test_the_generated_pages_are_current():
    subprocess.run([harness.ROOT / "tools/internal/gen-reference", "--check",
                    harness.program("nova-kms")], check=True, timeout=harness.DEADLINE_S)


def test_security_page_warns_of_the_runtime_log():
    """No node can prevent this leak, so the manual's warning and its remedy are the only protection."""
    page = (harness.ROOT / "docs/platform/security.md").read_text()
    section = " ".join(page.split("\n### The runtime logs written values\n")[1].split("\n#")[0].split())
    assert "The runtime's KMS client logs each request before it encrypts it" in section
    assert "| a written value and its key | yes" in section
    assert re.search(r"\| values written through \[`novakms-agent`[^|]*\| no\b", section)
    assert "move the application to the agent" in section


def test_codes_exist():
    """The label that a node shows only once it was counted."""
    text = (harness.ROOT / "src/lib/base/status.h").read_text()
    names = set(re.findall(r"\bX\(STATUS_(\w+),", text))
    assert "RESOURCE_EXHAUSTED" in names
    for expr in [*monitoring.alert_exprs().values(), *monitoring.dashboard_exprs()]:
        for _, matchers in monitoring.selectors(expr):
            for label, _, wanted in matchers:
                assert label != "code" or set(wanted.split("|")) <= names, expr
