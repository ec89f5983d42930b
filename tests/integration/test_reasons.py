# SPDX-License-Identifier: Apache-2.0
"""Errors carry a reason, and keep the phrases for which released programs search. test_callers.py has
the reasons for refusing a caller."""
import json
import re
import struct
from collections.abc import Callable
from typing import Any

import grpc
import pytest
from google.protobuf import any_pb2

import harness
from agent_process import Agent, method
from harness import Node, Wallet, fails
from test_grpc import fields
from test_owner import NOT_SERVED, PERMISSION, key_file, run

# What the programs of 0.2.0 search for in a node's messages. Earlier releases search for nothing.
PHRASES = {
    "APPROVAL_REQUIRED": "approval is on",  # A joining node; test_approval.py provokes it.
    "BACKUP_DAMAGED": "the backup is damaged",
    "CHAIN_CHECK_PENDING": "being checked on chain",
    "FRAME_TOO_LARGE": "allowed on this connection",
    "RATE_LIMITED": "try again in",
    "WALLET_NOT_REGISTERED": "wallet is not registered",
}


def check(expected: str, reason: int, message: str) -> None:
    assert harness.reason_name(reason) == expected and PHRASES[expected] in message


def test_a_goaway_has_a_reason(node: Node) -> None:
    with node.connect(Wallet()) as conn:
        goaway = conn.drain()
    check("WALLET_NOT_REGISTERED", goaway.error_reason, goaway.reason)
    with node.connect() as conn:
        conn.send(struct.pack(">I", harness.FRAME_BYTES_ANONYMOUS + 1))
        goaway = conn.drain()
    check("FRAME_TOO_LARGE", goaway.error_reason, goaway.reason)


def test_a_reason_arrives_over_frames_and_through_the_agent(make_node: Callable[..., Node]) -> None:
    node = make_node(RATE_LIMIT_PER_MINUTE=3)
    with node.new_app()[1] as conn, fails(harness.RESOURCE_EXHAUSTED) as failed:
        for _ in range(100):
            conn.call("WhoAmI")
    check("RATE_LIMITED", failed.error.details.reason, failed.error.message)

    with Agent("--dev-dir", node.dir) as agent, pytest.raises(grpc.RpcError) as raised:
        for _ in range(100):
            method(agent.channel, "WhoAmI")({})
    status = dict(raised.value.trailing_metadata())["grpc-status-details-bin"]
    details = harness.frame_pb.ErrorDetails()
    assert any_pb2.Any.FromString(fields(status, 3)[0]).Unpack(details)
    check("RATE_LIMITED", details.reason, raised.value.details())


def test_novakmsctl_gives_advice_by_reason(node: Node, tmp_path: Any) -> None:
    key = key_file(tmp_path / "key", Wallet())
    words = "whoami", "--registry", node.registry_path, "--identity", key
    assert "(have it registered" in run(*words, "--server", node.info["rpc"], code=PERMISSION).stderr
    told = run(*words, "--server", node.info["rpc"], "--json", code=PERMISSION).stdout
    assert json.loads(told)["error"]["reason"] == "WALLET_NOT_REGISTERED"
    with harness.held_address() as address:
        assert "(start the node" in run(*words, "--server", address, code=NOT_SERVED).stderr


@pytest.mark.parametrize("reason", ["BACKUP_DAMAGED", "CHAIN_CHECK_PENDING", "RATE_LIMITED"])
def test_every_message_of_a_reason_has_its_phrase(reason: str) -> None:
    """These reasons have several messages, some of which need an overloaded node. So read the source."""
    statements = []
    for folder in "node", "lib/registry", "lib/rpc":
        for path in (harness.ROOT / "src" / folder).rglob("*.c"):
            source = re.sub(r'"\s+"', "", path.read_text())
            statements += re.findall(r"(?s)\b(?:FAIL\w*|status_set)\(.*?\);\n(?: *\S+reason = \w+;)?",
                                     source)
    found = [statement for statement in statements if reason in statement]
    assert len(found) > 1 and [text for text in found if PHRASES[reason] not in text] == []
