# SPDX-License-Identifier: Apache-2.0
"""Background renewal, queued updates and key sets in every SDK. Drivers take these orders, whose
arguments are beside "method":

    Hold (key, ttlMs, skewMs)   acquires with keep_alive, waits for both `lost` and on_lost, and reports
                                as Lease does. Later orders use this lock.
    Increments (key, count)     runs that many Increments at once: {"values", "calls"}
    Jwks (name)                 {"jwks", "kid"}; the kid is that of a signer of the newest version
"""
import base64
import hashlib
import json
import time
from typing import Any

from google.protobuf.json_format import ParseDict

import harness
from harness import FAILED_PRECONDITION, NOT_FOUND, Node, eventually
from pause import paused
from sdk_drivers import Driver

TTL_MS = 3_600_000
LEASE_MS = 1200
CALL_MS_MAX = 10_000  # The longest timeout of a call that an SDK makes for a lock.


def await_renewals(sdk: Driver, kms: harness.Conn, key: str, count: int) -> None:
    """Starts to hold a lock, and starts again if the machine stalls for a whole lease."""
    def is_renewed() -> bool:
        if sdk.has_spoken():
            assert sdk.hear()["remainingMs"] == 0
            sdk.call("Release")
            sdk.begin("Hold", key=key, ttlMs=TTL_MS, skewMs=TTL_MS - LEASE_MS)
        value = kms.call("BatchGet", keys=[key.encode()]).items[0].value
        return int(value.partition(b":")[2] or 0) >= count

    sdk.begin("Hold", key=key, ttlMs=TTL_MS, skewMs=TTL_MS - LEASE_MS)
    eventually("renewals", is_renewed)


def keep_alive_renews_until_the_lock_is_taken(sdk: Driver, _: Node, kms: harness.Conn, key: str) -> None:
    await_renewals(sdk, kms, key, 2)
    kms.call("PutIf", key=key.encode(), value=b"next", condition="CONDITION_NONE")
    assert sdk.hear()["remainingMs"] == 0
    assert sdk.call("Release")["lockLost"]
    assert kms.call("GetLatest", key=key.encode()).value == b"next"


def a_loss_is_reported_while_a_renewal_hangs(sdk: Driver, node: Node, kms: harness.Conn,
                                             key: str) -> None:
    """An SDK that waits for the renewal's own timeout is late in every attempt. A stall of the machine
    only costs another attempt."""
    def is_reported_in_time() -> bool:
        await_renewals(sdk, kms, key, 1)
        stopped_at = time.monotonic()
        with paused(node.process):
            assert sdk.hear()["remainingMs"] == 0
            elapsed_ms = 1000 * (time.monotonic() - stopped_at)
        assert sdk.call("Release")["lockLost"]
        return elapsed_ms < CALL_MS_MAX - LEASE_MS

    eventually("a loss before the renewal's timeout", is_reported_in_time)


def updates_of_one_client_do_not_conflict(sdk: Driver, _: Node, kms: harness.Conn, key: str) -> None:
    result = sdk.call("Increments", key=key, count=200)
    assert sorted(map(int, result["values"])) == list(range(1, 201))
    assert result["calls"] < 220  # An update that stalls for a second may be overtaken.


def a_key_set_has_the_enabled_versions(sdk: Driver, _: Node, kms: harness.Conn, prefix: str) -> None:
    def jwk(name: str, version: int) -> Any:
        key = sdk.call("GetPublicKey", {"name": name, "version": version})["response"]
        return json.loads(key["jwk"])

    for kind, algorithm in ("P256", "ES256"), ("SECP256K1", "ES256K"), ("ED25519", "EdDSA"):
        name = prefix + kind
        sdk.call("CreateKey", {"name": name, "type": "KEY_TYPE_" + kind})
        for version in 1, 2:
            sdk.call("RotateKey", {"name": name, "from_version": version})
        sdk.call("DisableKey", {"name": name, "version": 1})
        keys = [{**jwk(name, n), "kid": str(n), "alg": algorithm, "use": "sig"} for n in (2, 3)]
        assert sdk.call("Jwks", name=name) == {"jwks": {"keys": keys}, "kid": "3"}
        for key, version in zip(keys, (2, 3)):  # RFC 7638.
            text = json.dumps(jwk(name, version), sort_keys=True, separators=(",", ":")).encode()
            key["kid"] = base64.urlsafe_b64encode(hashlib.sha256(text).digest()).decode().rstrip("=")
        assert sdk.call("Thumbprints", name=name) == {"jwks": {"keys": keys}, "kid": keys[1]["kid"]}
    assert sdk.call("Jwks", name=prefix)["code"] == NOT_FOUND
    sdk.call("CreateKey", {"name": prefix, "type": "KEY_TYPE_AGE"})
    assert sdk.call("Jwks", name=prefix)["code"] == FAILED_PRECONDITION


def usage_is_the_nodes(sdk: Driver, _: Node, kms: harness.Conn, key: str) -> None:
    def agrees() -> bool:  # Another test's value may expire between the two calls.
        expected = kms.call("GetUsage")
        return bool(ParseDict(sdk.call("GetUsage")["response"], type(expected)()) == expected)

    kms.call("Put", key=key.encode(), value=b"v")
    eventually("the same usage", agrees)


CHECKS = [keep_alive_renews_until_the_lock_is_taken, a_loss_is_reported_while_a_renewal_hangs,
          updates_of_one_client_do_not_conflict, a_key_set_has_the_enabled_versions, usage_is_the_nodes]
