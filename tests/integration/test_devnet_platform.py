# SPDX-License-Identifier: Apache-2.0
"""tools/devnet runs nodes as the platform runs every app."""
import json
import pathlib
import re
import ssl
import urllib.error
import urllib.request
from collections.abc import Iterator
from typing import Any

import pytest

from harness import DEADLINE_S, Closed, Conn, Wallet, eventually, parse_address
from test_devnet import Net, end, run_shown

IMAGE = {"NODE_RPC_LISTEN", "NODE_HTTP_LISTEN", "ODYN_URL", "HELIOS_RPC_URL", "CHAIN_ID", "KMS_APP_ID",
         "NOVA_APP_REGISTRY_ADDRESS", "KMS_REGISTRY_ADDRESS", "KMS_NODE_TICK_SECONDS",
         "REGISTRY_REFRESH_SECONDS", "HASH_CONFIRMATIONS", "START_WAIT_SECONDS", "RECOVERY_CUSTODIANS",
         "CONFIRMATION_SECONDS", "KMS_GENERATIONS_ADDRESS", "ATTESTATION_ROOT_SHA256"}
PROXY = {"http_proxy", "https_proxy", "HTTP_PROXY", "HTTPS_PROXY", "no_proxy", "NO_PROXY"}


@pytest.fixture(scope="module")
def net(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Net]:
    """Two nodes that look at the chain every second."""
    net = Net(tmp_path_factory.mktemp("devnet"), "--ready-seconds", str(int(DEADLINE_S)),
              "--nodes", "2", "--register-after", "0", "--call-ms", "100",
              "--set", "KMS_NODE_TICK_SECONDS=1", "--set", "REGISTRY_REFRESH_SECONDS=1",
              "--set", "HASH_CONFIRMATIONS=1", "--set", "CONFIRMATION_SECONDS=0",
              "--set", "START_WAIT_SECONDS=3")
    yield net
    end(net)


def state(net: Net) -> Any:
    """What devnet.json says now."""
    return json.loads((net.dir / "devnet.json").read_text())


def ask(net: Net, url: str, body: bytes | None = None) -> tuple[int, bytes]:
    """As any client of the platform does: by name, through a proxy, with the certificate checked."""
    opener = urllib.request.build_opener(
        urllib.request.ProxyHandler({"https": "http://" + net.state["proxy"]}),
        urllib.request.HTTPSHandler(
            context=ssl.create_default_context(cafile=net.state["certificate"])))
    try:
        with opener.open(url, data=body, timeout=DEADLINE_S) as answer:
            return answer.status, answer.read()
    except urllib.error.HTTPError as error:
        with error:
            return error.code, error.read()


def test_a_node_is_told_nothing_but_its_image(net: Net) -> None:
    pid, = (p["pid"] for p in net.state["processes"] if p["name"] == "node-1")
    words = pathlib.Path("/proc/%d/environ" % pid).read_text().strip("\0").split("\0")
    names = {word.partition("=")[0] for word in words}
    assert {n for n in names if not n.endswith("SAN_OPTIONS")} == IMAGE | PROXY
    assert pathlib.Path("/proc/%d/cmdline" % pid).read_text().count("\0") == 1


def test_a_node_learns_its_url_from_the_registry(net: Net) -> None:
    assert [node["url"] for node in net.state["nodes"]] == [
        "https://384.devnet.test/", "https://385.devnet.test/"]
    status, page = ask(net, net.node["url"] + "status")
    assert status == 200
    assert json.loads(page)["node"]["node_url"].rstrip("/") == "https://384.devnet.test"


def test_the_printed_commands_work_when_pasted(net: Net) -> None:
    pages = run_shown(net, r"https_proxy=\S+ curl ")
    assert len(pages) == 4
    assert json.loads(pages[0]) == {"status": "healthy"}
    whoami, key = run_shown(net, r"https_proxy=\S+ \S*novakmsctl ")
    assert net.state["sample_app"]["wallet"] in whoami
    assert re.fullmatch("[0-9a-f]{64}", key)


def test_the_attestation_is_odyns(net: Net) -> None:
    status, document = ask(net, net.node["url"] + ".well-known/attestation", b"{}")
    assert status == 200
    assert bytes.fromhex(net.node["tee_pubkey"].removeprefix("0x")) in document


def enter(net: Net, node: Any) -> Conn:
    key = pathlib.Path(net.state["sample_app"]["key_file"]).read_text()
    return Conn(parse_address(net.state["caddy"]), pem=Wallet(key).pem(),
                host="%d.devnet.test" % node["deployment"])


def test_a_proxy_reload_closes_upgraded_connections(net: Net) -> None:
    with enter(net, net.node) as conn:
        assert conn.call("WhoAmI").app_id == 1001
        net.do("reload-proxy")
        with pytest.raises(Closed):
            conn.read_frame()
    with enter(net, net.node) as conn:
        assert conn.call("WhoAmI").app_id == 1001


def test_a_partition_between_the_proxy_and_the_node(net: Net) -> None:
    with enter(net, net.node) as conn:
        conn.call("WhoAmI")
        net.do("cut", "1")
        assert conn.drain() is None
    assert ask(net, net.node["url"] + "health")[0] == 502
    assert ask(net, net.state["nodes"][1]["url"] + "health")[0] == 200
    net.do("heal", "1")
    assert ask(net, net.node["url"] + "health")[0] == 200


def test_each_start_is_a_new_instance(net: Net) -> None:
    """And nobody stops the one before on the chain, unless somebody asks for it."""
    former = net.state["nodes"][1]
    assert "ends node-2 without a signal" in net.refused("stop", "2")
    net.do("restart", "2", "--ready-seconds", str(int(DEADLINE_S)))
    present = state(net)["nodes"][1]
    net.pids += [p["pid"] for p in state(net)["processes"]]
    assert present["url"] == "https://386.devnet.test/"
    assert all(present[key] != former[key] for key in ("wallet", "tee_pubkey"))
    assert ask(net, former["url"] + "health")[0] == 502
    eventually("it serves", lambda: ask(net, present["url"] + "health")[0] == 200, every_s=0.2)
    assert net.instance(former["wallet"])[8] == 0  # ACTIVE
    net.do("stop-instance", "node-2.1")
    assert net.instance(former["wallet"])[8] == 1  # STOPPED
    eventually("two members", lambda: json.loads(ask(net, net.node["url"] + "status")[1])[
        "cluster"]["total_instances"] == 2, every_s=0.2)
