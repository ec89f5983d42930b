# SPDX-License-Identifier: Apache-2.0
"""Reads tests/vectors/client-cases.json, and holds a client's answers against it."""
import base64
import json
import time
from collections.abc import Callable
from typing import Any

from google.protobuf.json_format import MessageToDict, ParseDict

import harness
from sdk_drivers import ctl

TABLE = json.loads((harness.ROOT / "tests/vectors/client-cases.json").read_text())
CASES, CONDITIONAL_CASES = TABLE["cases"], TABLE["conditional_cases"]
BYTES_FIELDS = ("path", "context", "key", "keys", "value", "prefix")
Caller = Callable[[str, Any], Any]


def expand(value: Any, field: str = "", n: int = 0) -> Any:
    """The table's short forms, written out."""
    if isinstance(value, list):
        return [expand(item, field, n) for item in value]
    if isinstance(value, dict):
        if "hex" in value:
            return bytes.fromhex(value["hex"]) * value.get("times", 1)
        if "each" in value:
            return [expand(value["each"], field, n) for n in range(value["count"])]
        return {name: expand(item, name, n) for name, item in value.items()}
    return value.replace("{n}", "%03d" % n).encode() if field in BYTES_FIELDS else value


def compare(got: Any, want: Any, began_ms: int) -> None:
    if isinstance(want, list):
        for got_item, want_item in zip(got, want, strict=True):
            compare(got_item, want_item, began_ms)
    elif isinstance(want, dict) and "from_now" in want:
        # A node's date is that of its loop's wake-up, from two clocks that are each rounded.
        assert began_ms - 1000 <= got - want["from_now"] <= time.time() * 1000 + 1000
    elif isinstance(want, dict):
        for name in want:
            compare(getattr(got, name), want[name], began_ms)
    else:
        is_same = got == want  # By itself: pytest would spend minutes on showing how megabytes differ.
        assert is_same, "%.200r is not %.200r" % (got, want)


def with_versions(fields: Any, kept: dict[str, Any], convert: Callable[[Any], Any]) -> Any:
    """Returns a request or a response in which {kept} is replaced by that version."""
    if "version" not in fields:
        return fields
    return {**fields, "version": convert(kept[fields["version"]["kept"]])}


def check_error(answer: Any, step: Any, kept: dict[str, Any], reads_details: bool) -> None:
    assert answer.get("code") == getattr(harness, step["error"]), answer
    assert step["says"] in answer["message"]
    assert not answer.get("retryable") and not answer.get("maybeExecuted")
    if "version" in step and reads_details:
        expected = step["version"] and MessageToDict(kept[step["version"]["kept"]])
        assert answer.get("version") == expected, answer


def run(case: Any, call: Caller, kms: harness.Conn, reads_details: bool = True) -> None:
    """kms is a connection of the same application, which stores the case's data. A client that
    reads_details reports the version of a failed condition as "version", in protobuf's JSON."""
    kept: dict[str, Any] = {}
    case = expand(case)
    while entries := kms.call("List").entries:
        for entry in entries:
            kms.call("Delete", key=entry.key)
    for entry in case.get("given", []):
        kms.call("Put", **entry)
    began_ms = int(time.time() * 1000)
    for step in case["steps"]:
        answer = call(step["method"], with_versions(step["request"], kept, MessageToDict))
        if "error" in step:
            check_error(answer, step, kept, reads_details)
            continue
        assert "response" in answer, answer
        response = ParseDict(answer["response"], getattr(harness.kms_pb, step["method"] + "Response")(),
                             ignore_unknown_fields=True)
        while token := getattr(response, "next_page_token", None):
            page = call("List", {**step["request"], "page_token": token})["response"]
            response.ClearField("next_page_token")
            response.MergeFrom(ParseDict(page, type(response)()))
        compare(response, with_versions(step["response"], kept, lambda version: version), began_ms)
        if "keep" in step:
            assert response.version.hlc > max((version.hlc for version in kept.values()), default=0)
            kept[step["keep"]] = response.version


def version_text(version: Any) -> str:
    """Converts a version from protobuf's JSON to novakmsctl's text."""
    return "%s-%s" % (version["hlc"], base64.b64decode(version["writer"]).hex())


def version_fields(told: Any) -> Any:
    """Returns the version in novakmsctl's output, if there is one, as a field of protobuf's JSON."""
    if not told.get("version"):
        return {}
    hlc, writer = told["version"].split("-")
    return {"version": {"hlc": hlc, "writer": base64.b64encode(bytes.fromhex(writer)).decode()}}


def failure(told: Any) -> Any:
    error = told["error"]
    return {"code": getattr(harness, error["code"]), "message": error["message"],
            **version_fields(error)}


def call_ctl_batch(node: harness.Node, kind: str, r: Any) -> Any:
    fields: dict[str, Callable[[Any], Any]] = {
        "path": bytes.decode, "context": bytes.decode, "length": int, "kdf": word, "key": bytes.hex,
        "value": lambda value: base64.b64encode(value).decode(), "ttl_ms": lambda ttl: "%dms" % ttl}
    requests = [{"key": key} for key in r["keys"]] if kind == "get" else r.get("entries", r.get("items"))
    items = [{name.removesuffix("_ms"): fields[name](item[name]) for name in item} for item in requests]
    told = ctl(node, "batch", kind, "-", "--format", "base64", "--key-format", "hex",
               stdin=json.dumps(items).encode())
    if "error" in told:
        return failure(told)
    results = [{"status": failure(item)} if "error" in item else item for item in told["items"]]
    return {"response": {"items": results}}


def call_ctl(node: harness.Node, method: str, r: Any) -> Any:
    """novakmsctl as a driver."""
    if method.startswith("Batch"):
        return call_ctl_batch(node, method.removeprefix("Batch").lower(), r)
    options: dict[str, Callable[[Any], list[Any]]] = {
        "path": lambda path: [path],
        "key": lambda key: [key.hex(), "--key-format", "hex"],
        "value": lambda _: ["-"],
        "context": lambda context: ["--context", context],
        "prefix": lambda prefix: ["--prefix", base64.b64encode(prefix), "--key-format", "base64"],
        "length": lambda length: ["--length", str(length)],
        "ttl_ms": lambda ttl: ["--ttl", "%dms" % ttl],
        "only_new": lambda _: ["--only-new"],
        "or_same": lambda _: ["--or-same"],
        "condition": lambda name: {"CONDITION_ABSENT": ["--if-version", "absent"],
                                   "CONDITION_NONE": ["--if-version", "any"]}.get(name, []),
        "version": lambda version: ["--if-version", version_text(version)],
        "proven_absence": lambda _: ["--proven-absence"],
        "kdf": lambda name: ["--kdf", word(name)],
        "durability": lambda name: ["--durability", word(name)]}
    words = [w for field, value in r.items() for w in options[field](value)]
    if method in ("Derive", "Get", "GetLatest"):
        words += ["--format", "base64"]
    command = ["get", "--consistent"] if method == "GetLatest" else [method.removesuffix("If").lower()]
    told = ctl(node, *command, *words, stdin=r.get("value", b""))
    if "error" in told:
        return failure(told)
    if "wallet" in told:
        told["wallet"] = base64.b64encode(bytes.fromhex(told["wallet"][2:])).decode()
    return {"response": {**told, **version_fields(told)}}


def word(name: str) -> str:
    """KDF_NOVA_V2 is nova-v2."""
    return name.split("_", 1)[1].lower().replace("_", "-")
