# SPDX-License-Identifier: Apache-2.0
"""An application at its quota and at the tombstone limit: its usage, and its locks."""
import json
import pathlib
from typing import Any

import harness
from agent_process import Agent
from cluster import Cluster
from harness import IF_ABSENT, IF_VERSION, RESOURCE_EXHAUSTED, CallError, Conn, eventually, fails
from test_dev_node import ctl

QUOTA = 65536
LIMITS = {"MAX_APP_STORAGE": str(QUOTA), "MAX_VALUE_SIZE": "32768", "MAX_TOMBSTONES_PER_APP": "2"}
HOLDER = b"0" * 32 + b":"
HOUR_MS = 3600000


def acquire(kms: Conn, key: bytes) -> Any:
    return kms.call("PutIf", key=key, value=HOLDER + b"9", ttl_ms=HOUR_MS, condition=IF_ABSENT,
                    or_same=True).version


def fill(kms: Conn) -> None:
    """Uses up the quota to the last byte."""
    kms.call("Put", key=b"large", value=bytes(32768))
    size = 0
    for bit in reversed(range(15)):
        try:
            kms.call("Put", key=b"rest", value=bytes(size + 2 ** bit))
            size += 2 ** bit
        except CallError as error:
            assert "MAX_APP_STORAGE" in str(error)


def test_usage(make_node: Any) -> None:
    node = make_node(RATE_LIMIT_PER_MINUTE=5000, **LIMITS)
    ctl(node, "put", "k", "value")
    ctl(node, "delete", "gone")
    with node.new_app()[1] as other:
        fill(other)
        assert other.call("GetUsage").used_bytes == QUOTA
    assert json.loads(ctl(node, "usage", "--json")) == {
        "used_bytes": 302, "quota_bytes": QUOTA, "keys_and_secrets_bytes": 0, "value_count": 1,
        "tombstone_count": 1, "max_tombstones": 2, "tombstone_retention_ms": 86400000,
        "max_value_bytes": 32768, "rate_limit_per_minute": 5000}
    ctl(node, "key", "create", "k", "--type", "p256")
    with Agent("--dev-dir", node.dir) as agent:
        usage = agent.call("GetUsage")
    assert usage.keys_and_secrets_bytes == usage.used_bytes - 302 > 0


def test_a_lock_is_renewed_and_released_at_the_quota(make_node: Any) -> None:
    with make_node(**LIMITS).new_app()[1] as kms:
        held = {"key": b"lock", "condition": IF_VERSION, "version": acquire(kms, b"lock")}
        fill(kms)
        held["version"] = kms.call("PutIf", value=HOLDER + b"10", ttl_ms=HOUR_MS, **held).version
        for size, ttl_ms in (57, HOUR_MS), (40, 0):
            with fails(RESOURCE_EXHAUSTED):
                kms.call("PutIf", value=bytes(size), ttl_ms=ttl_ms, **held)
        assert kms.call("DeleteIf", **held).existed


def test_the_quota_bounds_released_locks(make_node: Any, tmp_path: pathlib.Path) -> None:
    node = make_node(**LIMITS)
    with node.new_app()[1] as kms:
        kms.call("Put", key=b"plain", value=b"")
        with fails(RESOURCE_EXHAUSTED, "MAX_APP_STORAGE"):
            for count in range(QUOTA // 256 + 3):
                key = b"%d" % count
                kms.call("DeleteIf", key=key, condition=IF_VERSION, version=acquire(kms, key))
        assert kms.call("GetUsage").tombstone_count == count > 200
        with fails(RESOURCE_EXHAUSTED, "MAX_TOMBSTONES_PER_APP"):
            kms.call("Delete", key=b"plain")
        kms.call("Put", key=b"plain", value=b"", ttl_ms=HOUR_MS)
        assert kms.call("Delete", key=b"plain").existed
    ctl(node, "backup", tmp_path / "backup")
    node.stop()
    node.start()  # Its own file has more tombstones than the limit.
    assert "unreadable" not in node.output()


def test_every_node_releases_beyond_the_tombstone_limit() -> None:
    with Cluster(3, settings={"MAX_TOMBSTONES_PER_APP": "1"}) as cluster:
        cluster.await_conditional_writes()
        for n in cluster.numbers:
            key = b"lock%d" % n
            cluster.ask(cluster.numbers[0], lambda kms: acquire(kms, key))
            cluster.ask(n, lambda kms: kms.call("DeleteIf", key=key, condition=harness.ALWAYS))
        for n in cluster.numbers:
            eventually("the node has every tombstone",
                       lambda: cluster.ask(n, lambda kms: kms.call("GetUsage")).tombstone_count == 3)
