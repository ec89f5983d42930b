# SPDX-License-Identifier: Apache-2.0
"""The SDKs through the agent, and stock gRPC clients against a node itself: the table of cases, what
an application sees when things fail, and the examples of the pages."""
import base64
import contextlib
import functools
import itertools
import json
import operator
import os
import re
import shutil
import signal
import socket
import sys
import tempfile
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest

import chain as chains
import harness
import sdk_app
import sdk_cases
import sdk_features
import sdk_frames
import sdk_helpers
import sdk_keys
import sdk_load
import sdk_schnorr
import sdk_scripts
import sdk_services
import sdk_transport
import sdk_verifiers
from harness import (CANCELLED, DEADLINE_EXCEEDED, NOT_FOUND, PERMISSION_DENIED, RESOURCE_EXHAUSTED,
                     ROOT, UNAVAILABLE, Node, eventually)
from pause import paused
from sdk_drivers import Driver, Workshop, agent, blocks, ctl, first_key, page_text, running, shell

SDKS = ["python", "asyncio", "typescript", "go"]
STOCK = ["grpcio", "grpc-js", "grpc-go"]
UNKNOWN, ABORTED = 2, 10
NOBODY = 65534
WRITES: dict[str, dict[str, Any]] = {
    **dict.fromkeys(["Put", "Delete", "BatchPut"], {"durability": "DURABILITY_QUORUM"}),
    "PutIf": {"condition": "CONDITION_ABSENT", "or_same": True, "ttl_ms": "1500"},
    "DeleteIf": {"condition": "CONDITION_NONE"}}


@pytest.fixture(scope="module")
def shop(tmp_path_factory: pytest.TempPathFactory, node: Node) -> Workshop:
    made = Workshop(tmp_path_factory.mktemp("shop"))
    (made.dir / "kms").symlink_to(node.dir)
    return made


@pytest.fixture(scope="module")
def agent_socket(shop: Workshop, node: Node) -> Iterator[Path]:
    with agent(node, shop.dir / "agent/socket") as path:
        yield path


def certify(driver: Driver, node: Node, folder: Path, lifetime: str = "1h") -> float:
    """Gives a stock client new certificates; gives the time at which they end."""
    told = ctl(node, "certificate", "--out", folder, "--lifetime", lifetime)
    driver.call("Identity", dir=str(folder))
    return float(told["expires_unix_ms"] / 1000)


# --- the table ---------------------------------------------------------------------------------------

@pytest.fixture(scope="module")
def callers(shop: Workshop, node: Node, agent_socket: Path) -> Iterator[dict[str, sdk_cases.Caller]]:
    with contextlib.ExitStack() as stack:
        # An enclave has a proxy in its environment, which is not the way to the agent.
        proxy = "http://" + stack.enter_context(harness.held_address())
        drivers = {name: stack.enter_context(shop.start(
            name, NOVAKMS_SOCKET=agent_socket, https_proxy=proxy, http_proxy=proxy)) for name in SDKS}
        for name in STOCK:
            drivers[name] = stack.enter_context(shop.start(name, "%s:%d" % node.rpc, ROOT / "proto"))
            certify(drivers[name], node, shop.dir / name)
        yield {"novakmsctl": functools.partial(sdk_cases.call_ctl, node),
               **{name: driver.call for name, driver in drivers.items()}}


@pytest.fixture(scope="module")
def app(node: Node) -> harness.Wallet:
    """The application of --dev-dir, in place of conftest's."""
    return harness.Wallet((node.dir / "app.key").read_text())


@pytest.mark.parametrize("client,case", [
    pytest.param(client, case, id="%s: %s" % (client, case["name"]))
    for client in [*SDKS, *STOCK, "novakmsctl"]
    for case in sdk_cases.CASES + sdk_cases.CONDITIONAL_CASES])
def test_the_table(callers: Any, kms: harness.Conn, client: str, case: Any) -> None:
    sdk_cases.run(case, callers[client], kms, reads_details=client not in STOCK)


def test_all_show_the_wallet(callers: Any, app: harness.Wallet) -> None:
    for call in callers.values():
        assert base64.b64decode(call("WhoAmI", {})["response"]["wallet"]) == app.address


@pytest.mark.parametrize("script", [
    'PYTHONPATH=site "$VENV/bin/python" "$ROOT/tests/sdk/python/native.py"',
    "node native.mjs",
    'cd "$ROOT/tests/sdk/go" && CGO_ENABLED=1 go test -race -count=1 -vet=off ./native'],
    ids=["python", "typescript", "go"])
def test_language_specific_behavior(shop: Workshop, agent_socket: Path, script: str) -> None:
    shell(script, shop.dir, NOVAKMS_SOCKET=agent_socket)


def test_go_under_synctest(agent_socket: Path) -> None:
    """With the Go on the caller's path. The other tests use Debian's, which may be too old."""
    go = shutil.which("go") or "go"
    if "go1.25" not in shell('"$GO" list -f {{context.ReleaseTags}} unsafe', ROOT, GO=go):
        pytest.skip("testing/synctest needs Go 1.25")
    shell('"$GO" test -count=2 -vet=off ./bubbles', ROOT / "tests/sdk/go", GO=go,
          NOVAKMS_SOCKET=agent_socket)


@pytest.mark.parametrize("how", ["concurrency.py", "-m gevent.monkey concurrency.py Threads"],
                         ids=["threads_and_tasks", "gevent"])
def test_pythons_concurrency(shop: Workshop, agent_socket: Path, how: str) -> None:
    shell('"$VENV/bin/python" -B ' + how, ROOT / "tests/sdk/python", NOVAKMS_SOCKET=agent_socket,
          PYTHONPATH=f"{shop.dir}/site:{ROOT}/.cache/sdk/runtimes")


@pytest.mark.parametrize("topic", ["concurrency", "frames", "codec", "runtime"])
def test_typescripts_own_tests(shop: Workshop, agent_socket: Path, topic: str) -> None:
    shell(f"node {topic}.mjs", shop.dir, NOVAKMS_SOCKET=agent_socket)


def test_typescript_with_other_libraries(shop: Workshop, agent_socket: Path) -> None:
    shell("node libraries.mjs", shop.dir, NOVAKMS_SOCKET=agent_socket,
          SIGNER=sdk_keys.statement_signer(), LIBRARIES=ROOT / ".cache/sdk/node-libraries/node_modules")


# --- update and locks, shared by all languages -------------------------------------------------------

def in_all_sdks(callers: Any, work: Any) -> list[Any]:
    """Runs work(call) with every SDK at once, 25 times each. Returns all results."""
    with ThreadPoolExecutor(len(SDKS)) as pool:
        return sum(pool.map(lambda name: [work(callers[name]) for _ in range(25)], SDKS), [])


def test_concurrent_updates_count_every_number_once(callers: Any) -> None:
    results = in_all_sdks(callers, lambda call: call("Increment", key="counter", attempts=1000))
    assert sorted(int(result["value"]) for result in results) == list(range(1, len(results) + 1))


def test_a_lock_has_one_holder_and_its_tokens_grow(callers: Any) -> None:
    holders: list[int] = []
    tokens: list[int] = []

    def hold(call: Any) -> None:
        token = call("Acquire", key="contended", ttlMs=3_600_000)["token"]
        holders.append(token)
        assert call("Renew")["token"] == token
        tokens.append(int(token))
        assert holders == [token]
        holders.clear()
        assert call("Release") == {"token": token, "remainingMs": 0}

    in_all_sdks(callers, hold)
    assert tokens == sorted(set(tokens))


@pytest.mark.parametrize("name", SDKS)
def test_a_held_lock_is_refused_to_others(callers: Any, name: str) -> None:
    holder, other = callers[SDKS[SDKS.index(name) - 1]], callers[name]
    lock = {"key": "held/" + name, "ttlMs": 3_600_000}
    first = holder("TryAcquire", **lock)
    assert other("TryAcquire", **lock) == {"busy": True}
    assert other("Acquire", **lock, seconds=0.1)["code"] == DEADLINE_EXCEEDED
    assert holder("Renew")["token"] == first["token"]


def test_an_expired_lock_goes_to_the_next_holder(callers: Any, kms: harness.Conn) -> None:
    # A node reads its clock when its loop wakes up, which can be before the SDK starts the lease.
    tokens = {name: callers[name]("Acquire", key="brief/" + name, ttlMs=2000, skewMs=1000)["token"]
              for name in SDKS}
    for name, step in zip(SDKS, ["Renew", "Release"] * 2):
        key = b"brief/" + name.encode()
        taken = eventually("the lock's expiry", lambda: callers["grpc-go"](
            "PutIf", {"key": key, "value": b"next", "condition": "CONDITION_ABSENT"}).get("response"))
        assert int(taken["version"]["hlc"]) > int(tokens[name])
        assert callers[name]("Lease")["remainingMs"] == 0
        assert callers[name](step)["lockLost"]
        assert kms.call("GetLatest", key=key).value == b"next"


@pytest.mark.parametrize("check", sdk_features.CHECKS)
@pytest.mark.parametrize("name", SDKS)
def test_features(callers: Any, node: Node, kms: harness.Conn, name: str, check: Any) -> None:
    check(callers[name].__self__, node, kms, f"features/{name}/{check.__name__}")


# --- an agent in trouble -----------------------------------------------------------------------------

@pytest.fixture
def path(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return tmp_path_factory.mktemp("s") / "socket"


@pytest.fixture(params=SDKS)
def sdk(request: Any, shop: Workshop, path: Path) -> Iterator[Driver]:
    with shop.start(request.param, NOVAKMS_SOCKET=path) as driver:
        yield driver


@pytest.fixture
def scripted(shop: Workshop, path: Path) -> Iterator[Driver]:
    with shop.start("scripted", NOVAKMS_SOCKET=path) as driver:
        driver.hear()
        yield driver


def verdict(error: Any) -> tuple[int, str]:
    return error["code"], "".join(name for name in ("retryable", "maybeExecuted") if error[name])


def test_options_arrive_and_errors_say_what_to_retry(sdk: Driver, scripted: Driver) -> None:
    def play(method: str, request: Any, **script: Any) -> Any:
        sdk.begin(method, request, seconds=250)
        heard = scripted.hear()
        assert heard["request"] == request and 100 < heard["seconds"] < 260
        scripted.say(**script)
        return sdk.hear()

    assert play("Get", {"proven_absence": True}, response={"mayMiss": True})["response"]["mayMiss"]
    rows: list[tuple[int, dict[str, Any], str, str]] = [
        (UNAVAILABLE, {}, "retryable", "retryable"),
        (UNAVAILABLE, {"stamp": {"hlc": 1}}, "retryable", "maybeExecuted"),
        (ABORTED, {}, "retryable", "retryable"),
        (RESOURCE_EXHAUSTED, {"retryAfterMs": 1500}, "retryable", "retryable"),
        (RESOURCE_EXHAUSTED, {}, "", ""),
        (DEADLINE_EXCEEDED, {}, "retryable", "maybeExecuted"),
        (UNKNOWN, {}, "", "maybeExecuted"),
        (PERMISSION_DENIED, {"stamp": {"hlc": 1}}, "", "maybeExecuted"),
        (NOT_FOUND, {"mayMiss": True}, "", "")]
    for code, details, of_read, of_write in rows:
        for method in ["Get", "GetLatest", *WRITES]:
            request = WRITES.get(method, {})
            error = play(method, request, code=code, message="100 % «so»", details=details)
            assert verdict(error) == (code, of_write if method in WRITES else of_read)
            assert error.items() >= {"message": "100 % «so»", "mayMiss": "mayMiss" in details,
                                     "retryAfterMs": details.get("retryAfterMs", 0)}.items()

    for sent, shown in ("ERROR_REASON_NOT_READY", "NOT_READY"), (0, ""), (999, ""):
        error = play("Get", {}, code=UNAVAILABLE, message="m", details={"reason": sent})
        assert error["reason"] == shown

    # A failed item of a batch may have been stored, too. Drivers report maybeExecuted as a stamp.
    items = [{"status": {"code": DEADLINE_EXCEEDED}}, {"status": {"code": RESOURCE_EXHAUSTED}},
             {"status": {"code": PERMISSION_DENIED}, "stamp": {"hlc": 1}}]
    results = play("BatchPut", WRITES["BatchPut"], response={"items": items})["response"]["items"]
    assert ["stamp" in result for result in results] == [True, False, True]


def test_the_table_of_transport_failures(sdk: Driver, path: Path) -> None:
    with sdk_transport.MockAgent(path) as mock:
        wrong = sdk_transport.run(sdk, mock)
    assert not wrong, "\n".join(wrong)


@pytest.mark.parametrize("name", sdk_frames.SDKS)
def test_the_failures_of_frames(shop: Workshop, path: Path, name: str) -> None:
    with shop.start(name, NOVAKMS_SOCKET=path) as sdk:
        sdk_frames.run(sdk, path, multiplexes=name in sdk_frames.MULTIPLEXING)


def test_update_and_locks_after_failures(sdk: Driver, scripted: Driver) -> None:
    """One test runs all scripts, because starting the two processes is the slow part."""
    for script in sdk_scripts.SCRIPTS:
        script(sdk_scripts.Stage(sdk, scripted))


def test_calls_end_when_cancelled_and_at_their_deadline(sdk: Driver, scripted: Driver) -> None:
    sdk.begin("Put", seconds=300)
    scripted.hear()
    scripted.say(hang=True)
    sdk.process.send_signal(signal.SIGUSR2)
    error = sdk.hear()
    assert error["code"] == CANCELLED and error.get("maybeExecuted", True)
    assert scripted.hear() == {"ended": True}
    assert verdict(sdk.call("Put", seconds=0)) == (DEADLINE_EXCEEDED, "retryable")
    sdk.begin("Put")  # Leaves an open connection: a stopped agent completes no handshake.
    scripted.hear()
    scripted.say(response={})
    assert "response" in sdk.hear()
    # A stopped agent leaves the deadline to the SDK. Under load it may pass before the write left.
    with paused(scripted.process):
        eventually("a write that was sent",
                   lambda: verdict(sdk.call("Put", seconds=0.1)) == (DEADLINE_EXCEEDED, "maybeExecuted"))
        scripted.process.kill()


@pytest.mark.parametrize("method,want", [("Get", (UNAVAILABLE, "retryable")),
                                         ("Put", (UNKNOWN, "maybeExecuted"))], ids=["read", "write"])
def test_an_agent_is_killed_during_a_call(sdk: Driver, scripted: Driver, method: str, want: Any) -> None:
    sdk.begin(method)
    scripted.hear()
    scripted.process.kill()
    assert verdict(sdk.hear()) == want


def test_a_client_reconnects_to_each_new_agent(sdk: Driver, node: Node, path: Path) -> None:
    def is_told_what_to_start() -> None:
        error = sdk.call("Put")
        assert verdict(error) == (UNAVAILABLE, "retryable")
        assert re.fullmatch(r"no agent answers at %s \(.+\): start .*`novakms-agent .*`" % path,
                            error["message"])

    is_told_what_to_start()
    with socket.socket(socket.AF_UNIX) as left_behind:
        left_behind.bind(str(path))
    is_told_what_to_start()
    path.unlink()
    for _ in range(2):
        with agent(node, path):
            assert "response" in sdk.call("Put", {"key": b"k"})


@pytest.mark.parametrize("name", SDKS[1:])
@pytest.mark.parametrize("wrong", ["file/socket", "s" * 108], ids=["below_a_file", "too_long"])
def test_an_impossible_socket_path_is_not_blamed_on_the_agent(shop: Workshop, path: Path, name: str,
                                                              wrong: str) -> None:
    path.with_name("file").touch()
    with shop.start(name, NOVAKMS_SOCKET=path.parent / wrong) as sdk:
        error = sdk.call("Put")
    assert verdict(error) == (harness.INVALID_ARGUMENT, "") and "set NOVAKMS_SOCKET" in error["message"]


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can become another user")
@pytest.mark.parametrize("name", SDKS[1:])
def test_an_application_that_dropped_root_is_told_so(shop: Workshop, node: Node, name: str) -> None:
    with (tempfile.TemporaryDirectory(dir="/tmp") as folder, agent(node, Path(folder, "socket")) as path,
          shop.start(name, NOVAKMS_SOCKET=path) as sdk):
        became = sdk.call("BecomeUser", uid=NOBODY)
        if "disabled" in became:
            pytest.skip("no application can drop root in this runtime: " + became["disabled"])
        # The directory refuses the user, then the socket, then the agent.
        for folder_mode, socket_mode in (0o700, 0o600), (0o755, 0o600), (0o755, 0o666):
            path.parent.chmod(folder_mode)
            path.chmod(socket_mode)
            error = sdk.call("Put")
            assert verdict(error) == (PERMISSION_DENIED, ""), error
            assert "runs as user %d" % NOBODY in error["message"]


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can listen as another user")
def test_another_users_socket_gets_nothing(sdk: Driver, path: Path) -> None:
    with socket.socket(socket.AF_UNIX) as listener:
        listener.bind(str(path))
        os.chown(path, NOBODY, NOBODY)
        listen = "import socket; socket.socket(fileno=%d).listen(); print({})" % listener.fileno()
        with running(sys.executable, "-c", listen, user=NOBODY, pass_fds=[listener.fileno()]) as other:
            Driver(other).hear()
        error = sdk.call("Put", {"key": b"k", "value": b"secret"})
        assert verdict(error) == (PERMISSION_DENIED, "") and "user %d" % NOBODY in error["message"]
        listener.setblocking(False)
        with contextlib.suppress(BlockingIOError), listener.accept()[0] as connection:
            assert connection.recv(1) == b""


# --- named keys and secrets --------------------------------------------------------------------------

@pytest.mark.parametrize("check", sdk_keys.CHECKS + sdk_schnorr.CHECKS)
@pytest.mark.parametrize("name", SDKS)
def test_named_keys(callers: Any, node: Node, tmp_path: Path, name: str, check: Any) -> None:
    check(sdk_keys.App(callers, name, node, tmp_path))


@pytest.mark.parametrize("library", sdk_keys.LIBRARIES)
def test_a_named_keys_transactions_are_mined(callers: Any, node: Node, chain: chains.Chain,
                                             tmp_path: Path, library: str) -> None:
    app = sdk_keys.App(callers, sdk_keys.LIBRARIES[library][0], node, tmp_path)
    sdk_keys.check_transactions_are_mined(app, chain, library)


@pytest.mark.parametrize("name", ["python", "typescript", "go"])
def test_statements_are_verified_offline(shop: Workshop, path: Path, name: str, capfd: Any) -> None:
    with shop.start(name, NOVAKMS_SOCKET=path) as sdk:
        sdk_keys.check_statements(sdk)
        sdk_verifiers.check(sdk)
    assert capfd.readouterr().err.count("no user id yields") == 1


def test_named_keys_after_failures(sdk: Driver, scripted: Driver) -> None:
    sdk_schnorr.check_failures(sdk, scripted)
    sdk_keys.check_failures(sdk, scripted)


# --- an application file -----------------------------------------------------------------------------

@pytest.fixture(scope="module")
def app_socket(shop: Workshop, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Path]:
    """It has its own node, because the cookbooks create other versions of the file's keys."""
    node = Node(tmp_path_factory.mktemp("node"))
    with agent(node, shop.dir / "agent/app", "--app", sdk_app.write_file(shop.dir)) as path:
        yield path
    node.stop()


@pytest.mark.parametrize("name", SDKS)
def test_connect_and_wallets(callers: Any, agent_socket: Path, app_socket: Path, name: str) -> None:
    error = callers[name]("Connect", {"socket": str(agent_socket)})
    assert error["code"] == harness.FAILED_PRECONDITION and "no application file" in error["message"]
    assert callers[name]("Connect", {"socket": str(app_socket)}) == {"ok": True}
    for check in sdk_app.CHECKS:
        check(callers[name])


@pytest.mark.parametrize("name", SDKS)
def test_btcd_accepts_a_wallets_taproot_spends(callers: Any, app_socket: Path, name: str) -> None:
    callers[name]("Connect", {"socket": str(app_socket)})
    sdk_schnorr.check_taproot_spends(callers[name], callers["go"])


@pytest.mark.parametrize("name", SDKS)
def test_other_tools_read_an_exported_wallet(callers: Any, app_socket: Path, tmp_path: Path,
                                             shop: Workshop, name: str) -> None:
    callers[name]("Connect", {"socket": str(app_socket)})
    key_file, address = sdk_app.check_export(callers[name], tmp_path)
    source = f"from solders.keypair import Keypair; print(Keypair.from_json({key_file!r}).pubkey())"
    assert shop.run_example("python", source).strip() == address


def test_an_imported_key_has_no_statement(shop: Workshop, make_node: Any, tmp_path: Path) -> None:
    line = f"key='.import/k ed25519 versions=1@0 current=1 public-key={'11' * 32} wrapped=AAAA'\n"
    file = sdk_app.write_file(tmp_path, sdk_app.PRODUCTION_FILE + line)
    with agent(make_node(), shop.dir / "agent/page", "--app", file) as path:
        for name in SDKS:
            with shop.start(name, NOVAKMS_SOCKET=path) as driver:
                assert driver.call("GetPublicKey", {"name": ".import/k"})["statement"] == ""


def test_known_wallets_follow_the_file_and_disables(callers: Any, make_node: Any, path: Path) -> None:
    def wallets(name: str, **more: Any) -> list[Any]:
        found = [callers[name]("Wallet", {"name": "users", "id": n, **more}) for n in (1, 2) * 3]
        return [wallet.get("code") or wallet["address"].lower() for wallet in found]

    def addresses(version: int) -> list[str]:
        return [sdk_keys.address_of(sdk_app.wallet_key(f"users#{n}", version)) for n in (1, 2)] * 3

    node = make_node()
    for current in 2, 3:
        file = sdk_app.write_file(path.parent, sdk_app.FILE.replace("current=2", f"current={current}"))
        with agent(node, path, "--app", file):
            for name in SDKS:
                if current == 2:
                    callers[name]("Connect", {"socket": str(path)})
                assert wallets(name) == addresses(current)
                assert wallets(name, version=current - 1) == addresses(current - 1)
            ctl(node, "key", "disable", "users", "--version", str(current - 1))
            for name in SDKS:
                refused = harness.FAILED_PRECONDITION
                assert callers[name]("SignerSign", {"data": bytes(32)})["code"] == refused
                eventually("refusals", lambda: wallets(name, version=current - 1) == [refused] * 6)


def test_pythons_known_wallets(shop: Workshop, make_node: Any, path: Path) -> None:
    with agent(make_node(), path, "--app", sdk_app.write_file(path.parent)):
        shell('PYTHONPATH=site "$VENV/bin/python" "$ROOT/tests/sdk/python/known_wallets.py"', shop.dir,
              NOVAKMS_SOCKET=path)


def test_connect_uses_the_files_settings(callers: Any, scripted: Driver, path: Path) -> None:
    for name in SDKS:
        sdk_app.check_settings(callers[name].__self__, scripted, path)


@pytest.mark.parametrize("library", sdk_keys.WALLET_LIBRARIES)
def test_a_wallets_transactions_are_mined(callers: Any, app_socket: Path, chain: chains.Chain,
                                          library: str) -> None:
    call = callers[sdk_keys.WALLET_LIBRARIES[library][0]]
    call("Connect", {"socket": str(app_socket)})
    address = call("Wallet", {"name": "users", "id": library})["address"]
    key = sdk_app.wallet_key("users#" + library)
    sdk_keys.check_the_signers_transactions(call, chain, library, key, address)


# --- stock clients over time -------------------------------------------------------------------------

def test_stock_clients_renew_under_load_and_outlive_a_node(shop: Workshop, make_node: Any,
                                                           tmp_path: Path) -> None:
    def await_calls(driver: Driver) -> None:
        goal = driver.call("Count")["calls"] + 20
        eventually("more calls", lambda: driver.call("Count")["calls"] >= goal)

    def goes_on(driver: Driver) -> None:
        await_calls(driver)
        assert driver.call("Count")["failures"] == []

    def start(name: str) -> Driver:
        driver = stack.enter_context(shop.start(name, address, ROOT / "proto"))
        driver.call("Count")  # Waits for the start, which must not use up a certificate's lifetime.
        return driver

    def start_and_renew(name: str) -> Driver | None:
        """Returns None if the machine stalled, so that the first certificate expired before its
        renewal. Calls must fail then."""
        driver = start(name)
        expiry = certify(driver, node, tmp_path, "10s")
        driver.call("Load")
        await_calls(driver)
        certify(driver, node, tmp_path)
        return driver if time.time() < expiry else None

    node = make_node()
    address = "%s:%d" % node.rpc
    with contextlib.ExitStack() as stack:
        drivers = [eventually("a renewal", functools.partial(start_and_renew, name)) for name in STOCK]
        for driver in drivers * 2:
            goes_on(driver)
            certify(driver, node, tmp_path)
        # This certificate expires last. When the node refuses it, the others' first ones have expired.
        unrenewed = start("grpc-go")
        end = certify(unrenewed, node, tmp_path, "10s")
        eventually("the end of an identity", every_s=0.2, condition=lambda: (
            time.time() > end and unrenewed.call("WhoAmI").get("code") == harness.UNAUTHENTICATED))
        for driver in drivers:
            goes_on(driver)

        request = {"path": b"p"}
        before = drivers[0].call("Derive", request)["response"]
        node.kill()
        node.args = ["--rpc", address]
        node.start()
        for driver in drivers:
            assert driver.call("Derive", request)["code"] == UNAVAILABLE, "the old pin must not fit"
            certify(driver, node, tmp_path)
            assert eventually("a key", lambda: driver.call("Derive", request).get("response")) == before


# --- the helpers for applications' tests -------------------------------------------------------------

@pytest.fixture(scope="module", params=["python", "typescript", "go"])
def helper(request: Any, shop: Workshop) -> sdk_helpers.Helper:
    return sdk_helpers.Helper(shop, request.param)


@pytest.mark.parametrize("check", sdk_helpers.CHECKS)
def test_the_test_helper(helper: sdk_helpers.Helper, check: Any, tmp_path: Path) -> None:
    check(helper, tmp_path)


def test_a_wheel_gets_programs(shop: Workshop, tmp_path: Path) -> None:
    """With a script for a program: only sdk_install_static.py has static programs."""
    (tmp_path / "added/bin").mkdir(parents=True)
    (tmp_path / "added/bin/novakms-agent").write_text("#!/bin/sh\necho the agent\n")
    assert "the agent" in shell(
        '''"$VENV/bin/python" "$SDK/add_programs.py" "$SHOP"/packages/*.whl added .
        "$VENV/bin/python" -m pip install --quiet --no-index --no-deps --no-compile --target site \\
            --only-binary :all: --platform musllinux_1_1_x86_64 ./*manylinux_2_17_x86_64*.whl
        site/bin/novakms-agent''', tmp_path, SHOP=shop.dir)


def test_the_packages_include_the_manual_and_the_api(shop: Workshop) -> None:
    listed = shell("tar -tf packages/novakms-manual-*.tar.gz", shop.dir)
    assert "/docs/developers/sdk.md\n" in listed and "/proto/novakms/v1/kms.proto\n" in listed


def test_dynamic_programs_are_not_packaged(tmp_path: Path) -> None:
    (tmp_path / "bin").mkdir()
    (tmp_path / "bin/novakms-agent").symlink_to("/bin/sh")
    printed = shell('! "$SDK/package" --programs . out 2>&1', tmp_path)
    assert re.search("novakms-agent is (dynamically linked|not built for x86-64)", printed)
    assert not (tmp_path / "out").exists()


def test_web_services_while_a_node_is_replaced(shop: Workshop) -> None:
    sdk_services.run(shop, sdk_services.SHORT)


# --- the pages ---------------------------------------------------------------------------------------

COOKBOOK = "docs/developers/named-keys.md#recipes"


def run_with_file(shop: Workshop, node: Node, folder: Path, language: str, source: str,
                  **env: Any) -> str:
    """Runs a program under a new agent with the folder's application file, as a deployment does."""
    with agent(node, shop.dir / "agent/page", "--app", folder / "novakms.app") as path:
        return shop.run_example(language, source, NOVAKMS_SOCKET=path, **env)


def test_the_cookbook_of_named_keys(shop: Workshop, make_node: Any, tmp_path: Path,
                                    chain: chains.Chain) -> None:
    node = make_node()
    env = {"RPC_URL": chain.url, "SIGNER": sdk_keys.statement_signer(), "no_proxy": "127.0.0.1"}
    wallet = sdk_keys.address_of(sdk_keys.private_key(sdk_keys.APP_ID, "wallet", 2, 1))
    chain.fund(wallet)
    (_, install), (_, declare), (_, start), *rest = re.findall(
        r"^```(\w+)\n(.*?)^```", page_text(COOKBOOK), re.M | re.S)
    pins = (ROOT / "tests/sdk/python/ecosystems.txt").read_text().lower()
    assert all(f"\n{package}==" in pins for package in install.split()[2:])
    shell(declare, tmp_path)
    printed = ""
    # Python's blocks are one program until another language interrupts them.
    for language, group in itertools.groupby(rest, operator.itemgetter(0)):
        sources = [source for _, source in group]
        for source in [start + "".join(sources)] if language == "python" else sources:
            if language == "sh":
                shell(source, shop.dir, **env)
            else:
                output = run_with_file(shop, node, tmp_path, language, source, **env).lower()
                for sent in re.findall(wallet + r" (0x\w{64})", output):
                    assert chain.wait(sent)["from"] == wallet
                printed += output
    assert int(chain.rpc("eth_getTransactionCount", wallet, "latest"), 16) == 4
    assert f"pay to {wallet}\n" in printed


def test_a_wallet_for_each_user(shop: Workshop, make_node: Any, tmp_path: Path) -> None:
    page, node = "docs/developers/named-keys.md#a-wallet-for-each-user", make_node()
    wallet = sdk_keys.address_of(sdk_keys.private_key(sdk_keys.APP_ID, "users#42", 2, 1))
    (declare, verify), (python,), (js,) = (blocks(page, name) for name in ("sh", "python", "js"))
    shell("novakmsctl app init --new\n" + declare, tmp_path)
    python += 'open("deposit.json", "w").write(kms.get_public_key("users", user=42).statement)'
    assert run_with_file(shop, node, tmp_path, "python", python).lower() == wallet + " buy milk\n"
    assert run_with_file(shop, node, tmp_path, "js", js).lower().split()[0] == wallet
    assert shell(verify, shop.dir, SIGNER=sdk_keys.statement_signer()).lower() == wallet + "\n"


def test_the_examples_of_taproot_and_macs(shop: Workshop, make_node: Any, tmp_path: Path) -> None:
    taproot, macs = ("docs/developers/named-keys.md#" + section
                     for section in ("bitcoin-taproot-and-nostr", "macs"))
    run = functools.partial(run_with_file, shop, make_node(), tmp_path)
    shell("novakmsctl app init --new\n" + "".join(blocks(taproot, "sh") + blocks(macs, "sh")), tmp_path)
    (js,), (python,) = blocks(taproot, "js"), blocks(macs, "python")
    js += """import { verifyEvent } from "nostr-tools/pure";
console.log(address.slice(0, 4), psbt.data.inputs[0].tapKeySig.length, verifyEvent(event));"""
    assert run("js", js, TXID="11" * 32) == "bc1p 64 true\n"
    assert run("python", python + 'kms.verify_mac("receipts", "order 7 is paid", mac)') == "forged\n"


def test_the_solana_recipe(shop: Workshop, make_node: Any, tmp_path: Path) -> None:
    """LiteSVM is Solana's runtime. It checks the signature, and executes the transfer."""
    page = "docs/developers/named-keys.md#solana"
    (declare,), (python,) = blocks(page, "sh"), blocks(page, "python")
    shell("novakmsctl app init --new\n" + declare, tmp_path)
    assert run_with_file(shop, make_node(), tmp_path, "python", python + """
from solders.litesvm import LiteSVM
svm, to = LiteSVM(), Pubkey.new_unique()
svm.airdrop(Pubkey(kms.wallet("solana", 42).public_key.raw), 10 ** 9)
svm.send_transaction(pay(42, to, 5_000_000, svm.latest_blockhash()))
print(svm.get_balance(to))""") == "5000000\n"


def recipe(*markers: str) -> str:
    """The cookbook's first Python block, and then the first block with each marker."""
    sources = blocks(COOKBOOK, "python")
    return "".join(next(source for source in sources if marker in source) for marker in ("", *markers))


def test_rewrapping_many_and_large_rows(shop: Workshop, make_node: Any, tmp_path: Path) -> None:
    run = functools.partial(run_with_file, shop, make_node(), tmp_path, "python")
    shell(blocks(COOKBOOK, "sh")[1], tmp_path)
    run(recipe('rows = {"ada"') + """
import pickle
for n, size in enumerate([0] * 300 + [5000] * 300 + [1 << 20]):
    rows[str(n)] = kms.encrypt("cards", bytes(size), associated_data=str(n))
Path("rows").write_bytes(pickle.dumps(rows))
""")
    shell("novakmsctl app key rotate cards; novakmsctl app key activate cards", tmp_path)
    run(recipe("def rewrap_rows") + """
import pickle
rows = pickle.loads(Path("rows").read_bytes())
rows = {user: memoryview(row).cast("c") for user, row in rows.items()}  # As psycopg2 returns bytea.
assert (rewrap_rows(1), rewrap_rows(1)) == (602, 0)
assert {novakms.ciphertext_version(row) for row in rows.values()} == {2}
assert kms.decrypt("cards", rows["ada"], associated_data="ada") == b"4111 1111 1111 1111"
""")


def test_tokens_follow_a_rotation(shop: Workshop, make_node: Any, tmp_path: Path) -> None:
    run = functools.partial(run_with_file, shop, make_node(), tmp_path)
    python = recipe("def issue(", "import jwt")
    js, = (block for block in blocks(COOKBOOK, "js") if "jose" in block)
    go, = (block for block in blocks(COOKBOOK, "go") if "func issue(" in block)
    shell(blocks(COOKBOOK, "sh")[1], tmp_path)
    old = run("python", python + 'print(issue("old"))').strip()
    js += f"""
for (const token of [await issue("new"), "{old}"])
  console.log(await subjectOf(token, await kms.jwks("tokens")).catch((error) => error.code));
"""
    shell("novakmsctl app key rotate tokens; novakmsctl app key activate tokens", tmp_path)
    assert run("js", js).split() == ["ada", "new", "old"]
    shell("novakmsctl app key retire tokens --version 1", tmp_path)
    assert run("js", js).split() == ["ada", "new", "ERR_JWKS_NO_MATCHING_KEY"]
    token, jwks = run("go", go).split()
    assert run("python", python + f"print(subject_of({token!r}, {jwks}))") == "ada\n"


def test_moving_keys_by_hand(shop: Workshop, make_node: Any, path: Path) -> None:
    node = make_node()
    start, *moves = blocks("docs/reference/manual-keys.md", "python")
    before = """
kms.create_key("cards", "xaes-256-gcm", generation=0)
kms.put("note", encrypt_note(b"pay ada", generation=0))
"""
    check = """
assert kms.get("note")[0] == 1 and decrypt_note(kms.get("note"), oldest_generation=1) == b"pay ada"
assert move_key("cards") == 2 and kms.describe_key("cards").generation == 1
kms.create_key("later", "xaes-256-gcm")
assert move_key("later") == 1
"""
    with agent(node, path):
        shop.run_example("python", start + before, NOVAKMS_SOCKET=path)
        ctl(node, "rotate", "--yes")
        # Every step is safe to run again.
        shop.run_example("python", start + ("".join(moves) + check) * 2, NOVAKMS_SOCKET=path)


def test_the_lines_for_stock_tools(shop: Workshop, node: Node) -> None:
    certificates, grpcurl = blocks("docs/developers/grpc.md#calling-a-node", "sh")
    address = shell(certificates + 'echo "$NODE"', shop.dir).split()[-1]
    assert address == "%s:%d" % node.rpc
    printed = shell(grpcurl, shop.dir, NODE=address)
    assert {"novakms.v1.KmsService", "novakms.v1.NodeService"} <= set(printed.splitlines())
    assert "rpc Derive ( .novakms.v1.DeriveRequest )" in printed and '"SERVING"' in printed
    assert base64.b64decode(json.loads(printed[printed.rindex("{"):])["key"]).hex() == first_key(node)
    for language in "python", "go":
        source, = blocks("docs/developers/grpc.md", language)
        assert shop.run_example(language, source, NODE=address).strip() == first_key(node)


@pytest.mark.parametrize("name", ["asyncio", "threads", "grpcio", "typescript", "go"])
def test_the_short_load_table(shop: Workshop, make_node: Any, name: str) -> None:
    if name == "go":
        shell('cd "$ROOT/tests/sdk/go" && go build -ldflags=-w -o "$OLDPWD/load" ./load', shop.dir)
    sdk_load.run(make_node(), sdk_load.commands()[name], shop.dir,
                 sdk_load.SHORT + sdk_load.restart_rows(name))
