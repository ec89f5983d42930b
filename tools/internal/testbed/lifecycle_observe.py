# SPDX-License-Identifier: Apache-2.0
"""Shows the model what every node holds and says.

Keys and data are read with the tests' protocol client, because a check makes about a hundred calls."""
from __future__ import annotations

import functools
import json
import pathlib
import sys
import time
from collections import Counter
from typing import Any

from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec, utils

from devnet_base import ROOT
from devnet_chain import SAMPLE_APP_ID
from devnet_ways import Node
from lifecycle_model import FILE_KEYS, Event, Key, Violation
from lifecycle_net import other_measurement
from lifecycle_site import ANY, DONE, Site, eventually, is_0_2_0

sys.path.append(str(ROOT / "tests/integration"))
import harness  # noqa: E402

DIGEST = "thirty-two bytes of some payment"
BATCH_COUNT = 256


@functools.cache
def credential(key_file: pathlib.Path) -> Any:
    return harness.Wallet(key_file.read_text()).pem(not_after=int(time.time()) + 12 * 3600)


@functools.lru_cache(maxsize=16)
def connection(address: str, key_file: pathlib.Path) -> Any:
    return harness.Conn(harness.parse_address(address), pem=credential(key_file))


def call(site: Site, node: Node, method: str, **request: object) -> Any:
    """Calls as the application. An error is a Violation, so that eventually() retries."""
    try:
        return connection(node["listen"], site.app).call(method, **request)
    except (harness.CallError, harness.Closed, OSError) as error:
        if not isinstance(error, harness.CallError):
            connection.cache_clear()
            site.net.running(node)
        raise Violation("service", f"{method} fails on {node['name']}: {error}") from None


@functools.cache
def signer(public_key: bytes, signature: bytes) -> bytes | str:
    """Returns the public key if it has signed DIGEST, or else an error message."""
    r, s = (int.from_bytes(signature[at:at + 32], "big") for at in (0, 32))
    try:
        ec.EllipticCurvePublicKey.from_encoded_point(ec.SECP256K1(), public_key).verify(
            utils.encode_dss_signature(r, s), DIGEST.encode(),
            ec.ECDSA(utils.Prehashed(hashes.SHA256())))
    except InvalidSignature:
        return "an invalid signature"
    return public_key


def reachable_keys(site: Site) -> dict[Key, str]:
    """Returns the name under which the manual reaches each key. A key needs a record, which the
    application creates at its start. With 0.2.0, it must also rotate up to a lost version."""
    model, names = site.model, {}
    for key in (key for key in model.made if key.name in model.data.records):
        if not model.is_in_record(key) and not is_0_2_0(site.version.build):
            selector = "0x" + model.made[key].hex() if key.is_wallet else key.generation
            names[key] = f"{key.name}@{selector}"
        elif key.version <= model.newest(key.name).version:
            names[key] = key.name
    return names


def use_key(site: Site, node: Node, key: Key, name: str) -> bytes | str:
    ask = functools.partial(call, site, node, name=name)
    try:
        if not key.is_wallet:
            return bytes(ask("KeyService/Decrypt", ciphertext=site.model.made[key]).plaintext)
        signed = ask("KeyService/Sign", version=key.version, input=DIGEST.encode())
        statement = ask("KeyService/GetPublicKey", version=key.version)
    except Violation as refusal:
        return str(refusal)
    site.model.see_statement(key._replace(generation=statement.generation),
                             statement.SerializeToString())
    return signer(signed.public_key, signed.signature)


def read_values(site: Site, node: Node) -> dict[str, str]:
    values, token = {}, b""
    while True:
        page = call(site, node, "List", limit=BATCH_COUNT, page_token=token)
        names = [entry.key for entry in page.entries]
        items = call(site, node, "BatchGet", keys=names).items if names else []
        for name, item in zip(names, items, strict=True):
            values[name.decode()] = item.value.decode()
        token = page.next_page_token
        if not token:
            return values


def check_derived(site: Site, node: Node) -> None:
    inputs = list(site.model.derived)
    for at in range(0, len(inputs), BATCH_COUNT):
        some = inputs[at:at + BATCH_COUNT]
        items = call(site, node, "BatchDerive", items=[
            {"path": path.encode(), "generation": generation} for path, generation in some]).items
        for (path, generation), item in zip(some, items, strict=True):
            site.model.require("service", item.key, f"{path} is not derived: {item.status.message}")
            site.model.see_derived(path, generation, item.key.hex())


def list_approvers(site: Site, node: Node) -> set[int]:
    """Returns the custodians who approve the code that the attacker runs."""
    return {int(custodian.name.split()[-1])
            for found in call(site, node, "ApprovalService/ListApprovals").approvals
            if "0x" + found.measurement.hex() == other_measurement() for custodian in found.custodians}


def check_claims(site: Site, node: Node) -> None:
    """Compares what /status says with three calls. A read of an absent key has worked."""
    def works(method: str, **request: object) -> bool:
        try:
            call(site, node, method, **request)
        except Violation as refusal:
            return f"status {harness.NOT_FOUND}:" in str(refusal)
        return True

    if is_0_2_0(site.version.build):
        return
    page = site.page(node)
    serves, causes = page["status"] == "healthy", {entry["cause"] for entry in page.get("degraded", ())}
    claimed = (serves, serves and "awaiting_restore" not in causes,
               serves and page["cluster"]["conditional_writes"]["available"])
    found = works("Derive", path=b"probe"), works("List", limit=1), works("GetLatest", key=b"lock")
    is_consistent = not (claimed[2] and causes & {"majority_lost", "awaiting_restore"})
    site.model.require("state", claimed == found and is_consistent,
                       f"/status of {node['name']} claims {claimed} with {causes}, but a derivation, "
                       f"a plain read and a linearizable read give {found}")


def check_node(site: Site, node: Node) -> None:
    ask = functools.partial(call, site, node)
    check_derived(site, node)
    check_claims(site, node)
    site.model.see_data(
        read_values(site, node),
        {secret.name: ask("KeyService/GetSecret", name=secret.name).value.decode()
         for secret in ask("KeyService/ListSecrets").secrets},
        {key.name: (key.newest_version, key.generation, key.lowest_enabled_version)
         for key in ask("KeyService/ListKeys").keys if key.name not in FILE_KEYS})
    for key, name in reachable_keys(site).items():
        site.model.see_use(key, use_key(site, node, key, name))
    if site.is_protected:
        site.model.see_approvers(node["name"], list_approvers(site, node))
    site.model.see_state(f"/status of {node['name']}", bool(site.page(node).get("degraded")), None)


def check_nodes(site: Site) -> None:
    """Replication is asynchronous, so a node may take time to agree with the model."""
    for node in site.nodes:
        eventually(functools.partial(check_node, site, node))


def check_state(site: Site, node: Node, fault: str | None) -> None:
    """fault: why the node must call itself degraded."""
    for words in ("status",), ("recovery", "status"):
        said = site.ctl(*words, on=node, as_json=False, expect=ANY if fault else (DONE,))
        site.model.see_state("novakmsctl " + " ".join(words), "degraded" in said.out, fault)
    site.model.see_state("/status", bool(site.page(node).get("degraded")), fault)


def check_audit(site: Site, node: Node) -> tuple[Counter[Event], bool]:
    """Reads the log as the app's owner. Returns its events, and whether it is called complete."""
    # The model knows only changes. A long load derives so many paths that the log drops some uses.
    kinds = "key.created,key.rotated,key.disabled,key.enabled,secret.set,secret.deleted"
    read = site.ctl("audit", "--as", "owner", "--app-id", SAMPLE_APP_ID, "--kind", kinds,
                    who=site.owner, on=node)
    shown = Counter((event.get("kind"), event.get("name"), event.get("key_version", 0))
                    for event in map(json.loads, read.out.splitlines()))
    claims_complete = "No event is missing" in read.err
    site.model.see_audit_verdict(shown, claims_complete)
    return shown, claims_complete


def await_audit(site: Site) -> None:
    """Waits until every node has the event of every change. A killed node may lose its last second."""
    for node in site.nodes:
        eventually(lambda: site.model.see_settled_audit(*check_audit(site, node)))
