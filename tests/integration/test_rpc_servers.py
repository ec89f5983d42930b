# SPDX-License-Identifier: Apache-2.0
"""novakmsctl behind RPC servers that fail, lag, are slow or report a halt."""
from __future__ import annotations

import json
import pathlib
import re
import threading
import time
from collections.abc import Iterator

import pytest

from devnet_custody import other_host
from rpc_provider import Json, Provider, Rule, provide
from test_approval import World
from test_cluster_file import FileUser
from users import small_world


def limited(call: Json, _: Json) -> int:
    return 429 if call["method"] == "eth_call" else 200


def behind(call: Json, response: Json, age_s: int = 7200) -> None:
    if call["method"] == "eth_getBlockByNumber":
        response["result"]["timestamp"] = hex(int(response["result"]["timestamp"], 16) - age_s)


def other_chain(call: Json, response: Json) -> None:
    if call["method"] == "eth_chainId":
        response["result"] = "0x1"


@pytest.fixture(scope="module")
def world(tmp_path_factory: pytest.TempPathFactory) -> Iterator[World]:
    with small_world(tmp_path_factory.mktemp("world")) as made:
        yield made


@pytest.fixture
def user(world: World, tmp_path: pathlib.Path) -> FileUser:
    return FileUser(world, tmp_path)


@pytest.fixture
def provider(user: FileUser) -> Iterator[Provider]:
    with provide(user.rpc[1]) as server:
        yield server


@pytest.mark.parametrize("rule", [limited, behind, other_chain])
def test_a_failed_read_moves_on(world: World, user: FileUser, provider: Provider, rule: Rule) -> None:
    provider.rule = rule
    state = world.cluster.net.state
    urls = "--rpc-url", f"{provider.url},{provider.upstream}/?SECOND"
    init = ("cluster", "init", "new", "--chain-id", state["chain_id"],
            "--kms-registry", state["kms_registry"])
    for words, code in (("nodes",), 0), (("recovery", "status"), 0), (("doctor",), 1), (init, 0):
        done = user.run(*words, *urls, code=code)
        assert done.stderr.count(f"next RPC server after http://127.0.0.1:{provider.server_port}/") == 1
        assert not re.search("FIRST|SECOND|halted|check app", done.stdout + done.stderr)
    assert provider.paths == {"/v2/FIRST"}


def test_commands_wait_out_a_rate_limit(user: FileUser, provider: Provider) -> None:
    """The limit outlasts the pauses between ordinary retries."""
    times: list[float] = []

    def briefly_limited(call: Json, response: Json) -> int:
        if call["method"] == "eth_call":
            times.append(time.monotonic())
        return limited(call, response) if times and times[-1] - times[0] < 2.5 else 200

    provider.rule = briefly_limited
    for command, code in ("nodes", 0), ("doctor", 1):
        times.clear()
        assert "rate limit" in user.run(command, "--rpc-url", provider.url, code=code).stderr


@pytest.mark.parametrize("rest", [";http://127.0.0.1:1/SECOND", ",wss://127.0.0.1:1/SECOND"])
def test_a_mistyped_list_is_sent_to_nobody(user: FileUser, provider: Provider, rest: str) -> None:
    for command, code in ("nodes", 2), ("doctor", 5):
        error = user.run(command, "--rpc-url", provider.url + rest, code=code).stderr
        assert "URL" in error and "SECOND" not in error
    user.change("rpc_url", provider.url + rest)
    assert "commas" in user.run("nodes", code=2).stderr
    assert not provider.paths


def test_a_server_may_take_longer_than_a_call(user: FileUser, provider: Provider) -> None:
    delays_s = [10.5]

    def slow(call: Json, _: Json) -> None:
        if call["method"] == "eth_call" and delays_s:
            threading.Event().wait(delays_s.pop())

    provider.rule = slow
    user.run("nodes", "--rpc-url", provider.url)


def test_backups_and_diagnosis_name_a_halt(world: World, user: FileUser, provider: Provider) -> None:
    provider.rule = behind
    user.change("rpc_url", provider.url)
    owner = "--identity", world.cluster.net.dir / "owner.key"
    for words in ("nodes",), ("status",), ("recovery", "status"), ("backup", "kms.backup", *owner):
        assert user.run(*words).stderr.count("the chain has halted") == 1
    assert (user.home / "kms.backup").exists()
    for options in (), ("--new-cluster",):
        report = json.loads(user.run("doctor", "--json", *options, code=1).stdout)
        assert report["problems"][0]["id"] == "chain-halted" and len(report["instances"]) == 1
    step = user.run("recover", "--once").stdout
    assert "The chain has halted" in step and "novakmsctl backup" in step


def test_a_server_that_is_days_behind_serves_only_diagnosis(
        world: World, user: FileUser, provider: Provider) -> None:
    provider.rule = lambda call, response: behind(call, response, 2 * 86400)
    user.change("rpc_url", provider.url)
    owner = "--identity", world.cluster.net.dir / "owner.key"
    user.run("nodes")
    user.run("backup", "kms.backup", "--unproven", *owner)
    assert "s old" in user.run("backup", "kms.backup", *owner, code=5).stderr
    assert not (user.home / "kms.backup").exists()


def test_an_old_block_vouches_for_no_node(world: World, user: FileUser, provider: Provider) -> None:
    owner = "--identity", world.cluster.net.dir / "owner.key"
    user.anchor("add", world.measurement(1), *user.named)
    user.fetch()
    before = user.files()
    provider.rule = behind
    user.env["NOVAKMS_RPC_URL"] = provider.url
    for words in (("approve", "0x" + "c0" * 32, "--yes", *user.key),
                  ("verify",), ("upgrade", "1", "--once"),
                  ("custodian", "sync", "--out", "shares", *user.key),
                  ("recovery", "fetch", "--out", "shares", *user.key),
                  ("recovery", "give", user.share(), "--yes", *user.key, "--chain-rpc", provider.url,
                   "--chain-rpc", other_host(provider.url)),
                  ("secret", "set", "name", "--file", user.file, "--app-id", "1", *owner)):
        error = user.run(*words, code=5).stderr
        assert "the chain has halted" in error and "Using the registry" not in error
    assert user.files() == before
    node = world.cluster.node(1)
    user.fetch("--server", node["url"], "--server-wallet", node["wallet"])  # As the runbook says.
    # One provider must not become both witnesses.
    user.witnesses = ("--chain-rpc", provider.url,
                      "--chain-rpc", f"{other_host(provider.url)},{provider.upstream}")
    assert "have the host 127.0.0.1" in user.give(code=2).stderr
