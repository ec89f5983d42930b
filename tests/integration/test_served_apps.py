# SPDX-License-Identifier: Apache-2.0
"""SERVED_APP_IDS, on every path by which a call can act for an app."""
import contextlib
import subprocess
from typing import Any

import pytest

import harness
from chain import SAMPLE_APP
from harness import PERMISSION_DENIED, Node
from nova_enclave import TestEnclave
from nova_runtime import Failure, Http, Instance, Runtime

REFUSAL = "add the app to SERVED_APP_IDS"


def as_owner(node: Node, app: Any, *words: str) -> subprocess.CompletedProcess[str]:
    """A development node's wallet owns the apps."""
    return subprocess.run(
        [harness.program("novakmsctl"), "--server", node.info["rpc"], "--registry", node.registry_path,
         "--app-id", str(app.app_id), "--identity", node.dir / "node.key", *words], text=True,
        capture_output=True, timeout=harness.DEADLINE_S, check=False, env=harness.plain_environment())


def restart(node: Node, served: str) -> None:
    node.stop()
    node.env["SERVED_APP_IDS"] = served
    node.start()


def check_served(node: Node, app: Any) -> None:
    with node.connect(app) as conn:
        assert conn.call("KeyService/GetSecret", name="A").value == b"kept"
    assert as_owner(node, app, "secret", "set", "B", "new").returncode == 0
    assert node.get(f"/keys/{app.app_id}/k")[0] == 200


def test_an_unlisted_app_is_refused_and_keeps_its_data(make_node: Any) -> None:
    node = make_node()
    listed, unlisted = node.apps[:2]
    for app in listed, unlisted:
        as_owner(node, app, "secret", "set", "A", "kept").check_returncode()
        as_owner(node, app, "key", "create", "k", "--type", "ed25519", "--public").check_returncode()

    restart(node, "7, " * 127 + str(listed.app_id))
    check_served(node, listed)
    with node.connect(unlisted) as conn:
        goaway = conn.drain()
    assert goaway.status == PERMISSION_DENIED and REFUSAL in str(goaway)
    for command in "secret set A lost", "secret delete A", "key list", "audit --as owner":
        done = as_owner(node, unlisted, *command.split())
        assert done.returncode == 4 and REFUSAL in done.stderr, done
    status, _, body = node.get(f"/keys/{unlisted.app_id}/k")
    assert status == 403 and REFUSAL in body.decode()

    restart(node, "")
    check_served(node, unlisted)


def test_the_http_api_refuses_an_unlisted_app(chain: Any, make_live_node: Any) -> None:
    listed, unlisted = TestEnclave(), TestEnclave()
    chain.wait(chain.add_app(7))
    chain.register(listed.address, 7, tee_pubkey=bytes.fromhex(listed.tee_pubkey))
    chain.register(unlisted.address, SAMPLE_APP, tee_pubkey=bytes.fromhex(unlisted.tee_pubkey))
    node = make_live_node(SERVED_APP_IDS="7")
    node.await_ready()
    instance = Instance("http://%s:%d/" % node.http, node.odyn.wallet, node.odyn.tee_pubkey().hex())

    def list_keys(enclave: TestEnclave) -> Any:
        with contextlib.closing(Http()) as http:
            return Runtime(enclave, lambda: [instance], http).ask(instance, "GET", "kms/data")

    def is_served() -> bool:
        with contextlib.suppress(Failure):
            return bool(list_keys(listed)["app_id"] == 7)
        return False
    node.eventually("the HTTP API has its key", is_served)
    with pytest.raises(Failure, match=r"\b403\b"):
        list_keys(unlisted)
    assert REFUSAL in node.output()
