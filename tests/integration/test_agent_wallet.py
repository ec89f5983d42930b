# SPDX-License-Identifier: Apache-2.0
"""The agent's /v1/app-wallet/ routes: responses, stored records and concurrent creation."""
import contextlib
import json
from collections.abc import Iterator
from typing import Any

import pytest

import harness
from agent_process import Agent, fails, platform, platform_request
from harness import Node
from nova_runtime import WALLET
from pause import paused
from wallets import Key

KEY, ADDRESS = (WALLET + "private_key").encode(), (WALLET + "address").encode()
VECTORS = json.loads((harness.ROOT / "tests/vectors/app-wallet.json").read_text())
STRUCTURED = VECTORS["cases"][0]["payload"]
TO = STRUCTURED["to"]


@pytest.fixture(scope="module")
def started(node: Node) -> Iterator[Agent]:
    with Agent("--dev-dir", node.dir, "--platform-port", 0) as agent:
        yield agent


@pytest.fixture
def agent(started: Agent) -> Agent:
    """An agent whose application has no wallet."""
    for record in KEY, ADDRESS:
        started.call("Delete", key=record)
    return started


def ask(agent: Agent, route: str, body: object = None, **headers: str) -> tuple[int, Any]:
    verb = "GET" if route == "address" else "POST"
    return platform_request(agent, verb, "/v1/app-wallet/" + route, body, headers)


def stored(agent: Agent) -> list[bytes]:
    return [entry.key for entry in agent.call("List", prefix=WALLET.encode()).entries]


def test_the_first_request_creates_the_runtimes_records(agent: Agent, node: Node) -> None:
    response = ask(agent, "address")
    assert stored(agent) == [ADDRESS, KEY]
    key, address = (agent.call("Get", key=record) for record in (KEY, ADDRESS))
    assert len(key.value) == 32 and address.value.decode() == Key(key.value).text
    assert not key.expires_unix_ms and not address.expires_unix_ms
    assert response == ask(agent, "address") == (200, {
        "address": Key(key.value).text, "app_id": 0,
        "instance_wallet": Key((node.dir / "app.key").read_text()).text})


def test_concurrent_requests_create_one_wallet(agent: Agent, node: Node) -> None:
    """The node is stopped until every request has reached an agent, so all of them find no wallet."""
    with contextlib.ExitStack() as stack:
        other = stack.enter_context(Agent("--dev-dir", node.dir, "--platform-port", 0))
        other.logged("agent.ready")
        conns = [stack.enter_context(platform(one)) for one in [agent, other] * 4]
        with paused(node.process):
            for conn in conns:
                conn.request("POST", "/v1/app-wallet/sign", '{"message": "m"}')
            assert [ask(one, "sign", {})[0] for one in (agent, other)] == [400, 400]
        responses = [conn.getresponse() for conn in conns]
        assert {response.status for response in responses} == {200}
        addresses = {json.load(response)["address"] for response in responses}
    assert addresses == {Key(agent.call("Get", key=KEY).value).text}
    assert stored(agent) == [ADDRESS, KEY]


@pytest.mark.parametrize("form", ["raw", "hex", "0x"])
def test_an_existing_key_signs_messages(agent: Agent, form: str) -> None:
    """The address record is missing, as it is after a creator was interrupted."""
    key, message = Key(), 'é "\n\0'
    text = {"hex": key.key.hex(), "0x": "0x" + key.key.hex().upper()}.get(form)
    agent.call("Put", key=KEY, value=text.encode() if text else key.key)
    signature = key.sign(message.encode())
    assert ask(agent, "sign", {"message": message, "include_attestation": True, "unknown": 1}) == (200, {
        "signature": "0x%s%02x" % (signature[:64].hex(), signature[64] - 27), "address": key.text,
        "app_id": 0})


def test_transactions_match_an_independent_signer(agent: Agent) -> None:
    agent.call("Put", key=KEY, value=bytes.fromhex(VECTORS["private_key"]))
    for case in VECTORS["cases"]:
        expected = {name: case[name] for name in ("raw_transaction", "transaction_hash", "signature")}
        for payload in case["payload"], {"kind": "raw_rlp", "raw_payload": case["raw_payload"]}:
            assert ask(agent, "sign-tx", {"payload": payload}) == (
                200, {**expected, "address": VECTORS["address"], "app_id": 0}), case["name"]


@pytest.mark.parametrize("records, text", [
    ({ADDRESS: TO.encode()}, "private_key is missing"),
    ({ADDRESS: b"no address"}, "does not hold an address"),
    ({KEY: bytes(32)}, "does not hold a secp256k1"),
    ({KEY: b"short"}, "does not hold a secp256k1"),
    ({KEY: b"01" * 32, ADDRESS: TO.encode()}, "does not match")])
def test_a_damaged_wallet_is_not_replaced(agent: Agent, records: dict[bytes, bytes], text: str) -> None:
    for record, value in records.items():
        agent.call("Put", key=record, value=value)
    status, message = ask(agent, "address")
    assert status == 503 and message.startswith("App wallet service unavailable: ") and text in message
    assert {record: agent.call("Get", key=record).value for record in stored(agent)} == records


def test_bad_requests_create_no_wallet(agent: Agent) -> None:
    def tx(**changes: object) -> object:
        return {"payload": {**STRUCTURED, **changes}}

    def raw(payload: str) -> object:
        return {"payload": {"kind": "raw_rlp", "raw_payload": payload}}

    unsigned, with_list = (VECTORS["cases"][i]["raw_payload"] for i in (0, 6))
    for route, body, text in [
            ("sign", [], "JSON object"), ("sign", {"message": ""}, "empty"),
            ("sign", {"message": 1}, "message must be a string"),
            ("sign", {"message": "m", "include_attestation": "no"}, "true or false"),
            ("sign-tx", {}, "payload must be"), ("sign-tx", {"payload": "{}"}, "payload must be"),
            ("sign-tx", tx(kind="legacy"), "kind must be"), ("sign-tx", tx(chain_id="0x0"), "zero"),
            ("sign-tx", tx(nonce=7), "nonce must be a string"),
            ("sign-tx", tx(gas_limit="0x1" + "0" * 16), "gas_limit must fit in 64"),
            ("sign-tx", tx(value="0x1" + "0" * 64), "value must fit in 256"),
            ("sign-tx", tx(to=""), "to must have 20"), ("sign-tx", tx(to=TO + "00"), "to must have 20"),
            ("sign-tx", tx(data="0x0x12"), "data must be hex"), ("sign-tx", tx(data=None), "data must"),
            ("sign-tx", tx(access_list={}), "must be an array"),
            ("sign-tx", tx(access_list=[[]]), "an entry"), ("sign-tx", tx(access_list=[{}]), "address"),
            ("sign-tx", tx(access_list=[{"address": TO, "storage_keys": ["0x1"]}]), "32 bytes"),
            ("sign-tx", raw(""), "raw_payload"), ("sign-tx", raw("0x01" + unsigned[4:]), "raw_payload"),
            ("sign-tx", raw(unsigned + "00"), "raw_payload"),
            ("sign-tx", raw(VECTORS["cases"][0]["raw_transaction"]), "raw_payload"),
            ("sign-tx", raw(with_list.replace("a0%064x" % 8, "9f%062x01" % 8)), "raw_payload")]:
        status, message = ask(agent, route, body)
        assert status == 400 and text in message, body
    for route in "address", "sign", "sign-tx":
        assert ask(agent, route, Origin="null")[0] == ask(agent, route, Host="page.test")[0] == 403
    with fails("NOT_FOUND"):
        agent.call("Get", key=KEY)
