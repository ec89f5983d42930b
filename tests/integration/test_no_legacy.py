# SPDX-License-Identifier: Apache-2.0
"""A node that is linked without the HTTP API and the takeover, as -DNOVA_KMS_LEGACY=OFF builds it,
and one without the takeover alone (-DNOVA_KMS_TAKEOVER=OFF)."""
import json
import pathlib
import subprocess
from typing import Any, Iterator

import pytest

import harness
from nova_runtime import Http

PROGRAM = "nova-kms-no-legacy"
NO_TAKEOVER = "nova-kms-no-takeover"


def legacy_symbols(program: str) -> set[str]:
    listed = subprocess.check_output(["nm", "-j", harness.program(program)], text=True)
    return {name for name in listed.split() if name.startswith(("http_api_", "takeover_"))}


def check_config(program: str = PROGRAM, /, **env: str) -> "subprocess.CompletedProcess[str]":
    return subprocess.run([harness.program(program), "--check-config"], capture_output=True, text=True,
                          env=harness.plain_environment(env), timeout=harness.DEADLINE_S)


@pytest.fixture(scope="module")
def lean(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Any]:
    directory = tmp_path_factory.mktemp("lean")
    node = harness.Node(directory / "node", start=False).start(PROGRAM)
    yield node
    node.stop()


def request(node: Any, verb: str, path: str) -> Any:
    http = Http()
    try:
        return http.request(verb, "http://%s:%d%s" % (*node.http, path), {}, None)
    finally:
        http.close()


def test_it_contains_no_legacy_code() -> None:
    assert {"http_api_init", "takeover_init"} <= legacy_symbols("nova-kms")
    assert legacy_symbols(PROGRAM) == set()


def test_the_http_api_is_off_by_default() -> None:
    for done in check_config(), check_config(NODE_HTTP_API="false"):
        assert done.returncode == 0, done.stderr
        assert "NODE_HTTP_API=false\n" in done.stdout


@pytest.mark.parametrize("name, value", [("NODE_HTTP_API", "true"), ("TAKEOVER_SETTLE_SECONDS", "60")])
def test_it_refuses_legacy_settings(name: str, value: str) -> None:
    done = check_config(**{name: value})
    assert done.returncode == 2
    assert name in done.stderr and "NOVA_KMS_LEGACY=OFF" in done.stderr


def test_it_serves_keys_and_data(lean: Any) -> None:
    with lean.connect(lean.apps[0]) as conn:
        assert len(conn.call("Derive", path=b"a").key) == 32
        conn.call("Put", key=b"k", value=b"v")
        assert conn.call("Get", key=b"k").value == b"v"


def test_its_pages_report_no_takeover(lean: Any) -> None:
    assert json.loads(request(lean, "GET", "/status").body)["takeover"] is None
    metrics = request(lean, "GET", "/metrics").body
    assert b"nova_kms_serving 1" in metrics and b"nova_kms_takeover_" not in metrics


@pytest.mark.parametrize("verb, path", [("GET", "/nonce"), ("GET", "/nodes"), ("POST", "/kms/derive"),
                                        ("PUT", "/kms/data"), ("GET", "/kms/data/key")])
def test_the_paths_of_the_http_api_never_say_not_found(lean: Any, verb: str, path: str) -> None:
    answer = request(lean, verb, path)
    assert (answer.status, json.loads(answer.body)["code"]) == (503, "service_unavailable")


def test_the_takeover_alone_can_be_left_out(tmp_path: pathlib.Path) -> None:
    assert not [name for name in legacy_symbols(NO_TAKEOVER) if name.startswith("takeover_")]
    done = check_config(NO_TAKEOVER, TAKEOVER_SETTLE_SECONDS="60")
    assert done.returncode == 2 and "NOVA_KMS_TAKEOVER=OFF" in done.stderr
    node = harness.Node(tmp_path / "node", start=False).start(NO_TAKEOVER)
    try:
        assert request(node, "GET", "/nonce").status == 200
        assert json.loads(request(node, "GET", "/status").body)["takeover"] is None
    finally:
        node.stop()


def test_the_takeover_follows_the_legacy_option_in_an_existing_build(tmp_path: pathlib.Path) -> None:
    (tmp_path / "CMakeLists.txt").write_text(
        'cmake_minimum_required(VERSION 3.20)\nproject(options NONE)\ninclude("%s")\n'
        'message("takeover=${NOVA_HAS_TAKEOVER}")\n'
        % (harness.ROOT / "tools/internal/cmake/legacy.cmake"))
    for option, expected in [("LEGACY=ON", "takeover=ON"), ("LEGACY=OFF", "takeover=OFF"),
                             ("TAKEOVER=ON", "not allowed"), ("LEGACY=ON", "takeover=ON"),
                             ("TAKEOVER=off", "takeover=OFF"), ("TAKEOVER=OF", "not allowed"),
                             ("TAKEOVER=", "takeover=ON")]:
        done = subprocess.run(["cmake", "-G", "Ninja", "-B", "build", "-DNOVA_KMS_" + option],
                              cwd=tmp_path, capture_output=True, text=True, timeout=harness.DEADLINE_S)
        assert expected in done.stderr, option
