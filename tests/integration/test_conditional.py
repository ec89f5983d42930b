# SPDX-License-Identifier: Apache-2.0
"""Conditional writes on one node: arguments, limits, and the rules for wallets in every method."""
from typing import Any

import pytest

import harness
from harness import (ALREADY_EXISTS, FAILED_PRECONDITION, INVALID_ARGUMENT, NOT_FOUND, OK,
                     RESOURCE_EXHAUSTED, Conn, fails, frame_pb, kms_pb)

ABSENT, VERSION, NONE = kms_pb.CONDITION_ABSENT, kms_pb.CONDITION_VERSION, kms_pb.CONDITION_NONE
SOME_VERSION = frame_pb.Stamp(hlc=2 ** 64 - 1, writer=b"w" * 16)
# The well-known address of the private key 1.
PRIVATE_KEY = (1).to_bytes(32, "big")
ADDRESS = b"0x7E5F4552091A69125d5DfCb7b8C2659029395Bdf"
OTHER_ADDRESS = b"0x" + b"1" * 40


@pytest.fixture
def wallet(request: Any) -> tuple[bytes, bytes]:
    """The names of a new wallet's private key and address."""
    stem = b"wallet/eth/app/" + request.node.name.encode()
    return stem + b"/private_key", stem + b"/address"


def failure(kms: Conn, method: str, **fields: Any) -> tuple[int, Any]:
    with pytest.raises(harness.CallError) as caught:
        kms.call(method, **fields)
    assert not caught.value.details.HasField("stamp")
    return caught.value.code, caught.value.version


def test_versions_increase_and_a_failed_condition_names_the_current_one(kms: Conn) -> None:
    plain = kms.call("Put", key=b"k", value=b"0").stamp
    assert kms.call("GetLatest", key=b"k").version == plain
    first = kms.call("PutIf", key=b"k", value=b"1", condition=VERSION, version=plain).version
    stale = {"key": b"k", "condition": VERSION, "version": plain}
    assert failure(kms, "PutIf", value=b"2", **stale) == (FAILED_PRECONDITION, first)
    assert failure(kms, "Put", key=b"k", value=b"2", only_new=True) == (ALREADY_EXISTS, first)
    assert kms.call("PutIf", value=b"1", or_same=True, **stale).version == first
    assert kms.call("DeleteIf", key=b"k", condition=VERSION, version=first).existed
    assert failure(kms, "DeleteIf", key=b"k", condition=VERSION, version=first) == (
        FAILED_PRECONDITION, None)
    assert not kms.call("DeleteIf", key=b"k", condition=NONE).existed
    assert plain.hlc < first.hlc < kms.call("PutIf", key=b"k", value=b"", condition=ABSENT).version.hlc


@pytest.mark.parametrize("method,fields,word", [
    ("PutIf", {}, "condition"),
    ("PutIf", {"condition": 4}, "condition"),
    ("PutIf", {"condition": VERSION}, "version"),
    ("PutIf", {"condition": NONE, "version": SOME_VERSION}, "version"),
    ("PutIf", {"condition": VERSION, "version": frame_pb.Stamp(hlc=1, writer=b"short")}, "version"),
    ("PutIf", {"condition": NONE, "ttl_ms": 2 ** 63}, "ttl_ms"),
    ("DeleteIf", {}, "condition"),
    ("DeleteIf", {"condition": ABSENT}, "condition"),
])
def test_bad_arguments_write_nothing(kms: Conn, method: str, fields: Any, word: str) -> None:
    kms.call("Put", key=b"kept", value=b"v")
    with fails(INVALID_ARGUMENT, word):
        kms.call(method, key=b"kept", **fields)
    assert kms.call("GetLatest", key=b"kept").value == b"v"


def test_the_quota_applies(make_node: Any) -> None:
    _, conn = make_node(MAX_APP_STORAGE=65536, MAX_VALUE_SIZE=40000).new_app()
    with conn:
        conn.call("PutIf", key=b"a", value=b"v" * 40000, condition=ABSENT)
        with fails(RESOURCE_EXHAUSTED, "MAX_APP_STORAGE"):
            conn.call("PutIf", key=b"b", value=b"v" * 40000, condition=ABSENT)
        with fails(NOT_FOUND):
            conn.call("GetLatest", key=b"b")


def test_no_method_replaces_a_wallet(kms: Conn, wallet: tuple[bytes, bytes]) -> None:
    key, _ = wallet
    stamp = kms.call("Put", key=key, value=PRIVATE_KEY).stamp
    assert kms.call("Put", key=key, value=PRIVATE_KEY).stamp == stamp
    assert failure(kms, "Put", key=key, value=b"x")[0] == ALREADY_EXISTS
    assert failure(kms, "PutIf", key=key, value=b"x", condition=NONE)[0] == ALREADY_EXISTS
    with fails(INVALID_ARGUMENT, "wallet"):
        kms.call("PutIf", key=key, value=b"x", condition=VERSION, version=stamp)
    assert kms.call("Get", key=key).value == PRIVATE_KEY
    assert kms.call("Delete", key=key).existed
    kms.call("Put", key=key, value=b"x")


def test_a_batch_creates_a_wallet_once(kms: Conn, wallet: tuple[bytes, bytes]) -> None:
    key, address = wallet
    pairs = [(b"before", b"1"), (key, PRIVATE_KEY), (key, b"x"), (address, OTHER_ADDRESS),
             (b"after", b"2")]
    items = kms.call("BatchPut", entries=[kms_pb.BatchPutEntry(key=k, value=v) for k, v in pairs]).items
    assert [item.status.code for item in items] == [OK, OK, ALREADY_EXISTS, ALREADY_EXISTS, OK]
    assert items[0].stamp.hlc < items[1].stamp.hlc < items[4].stamp.hlc
    items = kms.call("BatchGet", keys=[key, address, key + b"-missing", b"after"]).items
    assert [(item.status.code, item.value) for item in items] == [
        (OK, PRIVATE_KEY), (OK, ADDRESS.lower()), (NOT_FOUND, b""), (OK, b"2")]


def test_a_missing_address_follows_from_the_key(kms: Conn, wallet: tuple[bytes, bytes]) -> None:
    key, address = wallet
    with fails(NOT_FOUND):
        kms.call("Get", key=address)
    kms.call("Put", key=key, value=PRIVATE_KEY)
    with fails(ALREADY_EXISTS, "another address"):
        kms.call("Put", key=address, value=OTHER_ADDRESS)
    for method in ("Get", "GetLatest"):
        assert kms.call(method, key=address).value == ADDRESS.lower()
    kms.call("Put", key=address, value=ADDRESS)
    assert kms.call("Get", key=address).value == ADDRESS


def test_a_wrong_address_is_corrected_and_logged(
        node: harness.Node, kms: Conn, wallet: tuple[bytes, bytes]) -> None:
    key, address = wallet
    kms.call("Put", key=address, value=OTHER_ADDRESS)
    assert kms.call("Get", key=address).value == OTHER_ADDRESS
    kms.call("Put", key=key, value=PRIVATE_KEY)
    assert kms.call("Get", key=address).value == ADDRESS.lower()
    harness.eventually("it is logged", lambda: "service.wallet_mismatch" in node.output())
