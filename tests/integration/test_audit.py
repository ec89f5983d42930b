# SPDX-License-Identifier: Apache-2.0
"""The audit log as its readers see it: on a development node, in exported files, and on a cluster."""
import json
import os
import pathlib
import re
import select
import subprocess
import time
from collections.abc import Iterator
from typing import Any

import pytest

import harness
from chain import Chain, LiveNode
from harness import Node, Wallet, eventually
from scenario import ctl
from test_lost_data import add_node, open_cluster
from test_owner import OTHER, PERMISSION, USAGE, App, key_file

Event = dict[str, Any]
BUDGET_BYTES = 262144
SECP256K1 = 2
RELEASED = harness.ROOT / "tests/vectors/0ad05b44"


@pytest.fixture(scope="module")
def audited(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Node]:
    node = Node(tmp_path_factory.mktemp("audit"),
                env={"AUDIT_PERIOD_SECONDS": "1", "AUDIT_BYTES": str(BUDGET_BYTES)})
    yield node
    node.stop()


def events(*words: object) -> list[Event]:
    return [json.loads(line) for line in ctl("audit", "--json", *words).stdout.splitlines()]


def gaps(*words: object) -> set[str]:
    """Returns the causes of the gaps, and checks that the verdict agrees."""
    done = ctl("audit", "--json", *words)
    causes = {e["cause"] for e in map(json.loads, done.stdout.splitlines()) if e["kind"] == "audit.gap"}
    assert ("No event is missing" in done.stderr) == (not causes) != ("may be missing" in done.stderr)
    return causes


def total(found: list[Event], kind: str, **fields: object) -> int:
    return sum(e["count"] for e in found if e["kind"] == kind and fields.items() <= e.items())


def as_owner(app: App) -> tuple[object, ...]:
    return (*app.where, "--identity", app.key)


def await_total(reader: tuple[object, ...], count: int, kind: str, **fields: object) -> list[Event]:
    eventually(kind, lambda: total(events(*reader), kind, **fields) >= count, every_s=0.3)
    found = events(*reader)
    assert total(found, kind, **fields) == count
    return found


def await_cluster_events(chain: Chain, node: LiveNode, *kinds: str) -> list[Event]:
    """Reads as KMSRegistry's owner, whose key only the chain has, until each kind has occurred."""
    words = "audit", "--json", "--kind", ",".join(kinds)
    shown = json.loads(ctl(*words, "--show-text", at=node).stdout)
    signature = chain.rpc("eth_sign", chain.owner, "0x" + shown["text"].encode().hex())

    def read() -> list[Event]:
        done = ctl(*words, "--issued", shown["issued"], "--signature", signature, at=node)
        found = [json.loads(line) for line in done.stdout.splitlines()]
        return found if all(total(found, kind) for kind in kinds) else []
    return list(eventually("the log has " + words[-1], read, every_s=0.3))


def details(found: list[Event], kind: str) -> set[str]:
    return {e["detail"] for e in found if e["kind"] == kind}


def metric(node: Node, name: str) -> int:
    text = node.get("/metrics")[2].decode()
    return int(re.findall("(?m)^nova_kms_" + re.escape(name) + r" (\d+)$", text)[0])


def test_each_reader_sees_what_is_theirs(audited: Node, tmp_path: pathlib.Path) -> None:
    app, other = App(audited, tmp_path), Wallet()
    with app.conn:
        app.conn.call("KeyService/CreateKey", name="orders", type=SECP256K1)
        app.conn.call("KeyService/CreateKey", name="orders", type=SECP256K1)
        app.conn.call("KeyService/RotateKey", name="orders")
        app.conn.call("KeyService/DisableKey", name="orders", version=1)
        app.ctl("key", "enable", "orders", "--version", 1)
        app.ctl("secret", "set", "TOKEN", "tok-123")
        app.conn.call("KeyService/GetSecret", name="TOKEN")
        with harness.fails(harness.NOT_FOUND):
            app.conn.call("KeyService/Sign", name="missing", input=bytes(32))
        app.conn.call("Put", key=b"private-key", value=b"private-value")
        app.conn.call("BatchDerive", items=[{"path": b"a b\n\x1b[2J\\"}] * 2)
        for _ in range(3):
            app.conn.call("Get", key=b"private-key")
            app.conn.call("KeyService/Sign", name="orders", input=bytes(32))
        instance = app.conn.call("WhoAmI")
    # Repeats are logged when the period ends, which can be after the first uses of the key.
    await_total(as_owner(app), 3, "store.called", method="get")
    found = await_total(as_owner(app), 3, "key.used", name="orders", method="sign", key_version=2,
                        instance_id=instance.instance_id, version_id=instance.version_id)
    assert [(e["kind"], e["name"], e.get("key_version")) for e in found if e["kind"] in (
        "key.created", "key.rotated", "key.disabled", "key.enabled", "secret.set")] == [
        ("key.created", "orders", 1), ("key.rotated", "orders", 2), ("key.disabled", "orders", 1),
        ("key.enabled", "orders", 1), ("secret.set", "TOKEN", None)]
    assert total(found, "secret.set", wallet=app.owner.text) == total(found, "secret.read") == 1
    assert total(found, "path.derived", name="a b\\x0a\\x1b[2J\\x5c") == 2
    assert total(found, "store.called", method="get") == 3
    assert total(found, "call.failed", method="sign") == 1
    assert not re.search("private-|tok-123", json.dumps(found))
    assert "name=a\\x20b\\x0a\\x1b[2J\\x5c generation=0" in ctl("audit", *as_owner(app)).stdout

    where = app.where[:4]
    own = events(*where, "--identity", key_file(tmp_path / "app.key", app.instance), "--kind", "key")
    assert own == [e for e in found if e["kind"].startswith("key.")]
    cluster = "--dev-dir", audited.dir, "--app-id", app.id
    assert total(events(*cluster), "key.used") == 3
    ctl("audit", *cluster, "--out", tmp_path / "counts")
    assert not re.search(b"orders|TOKEN", (tmp_path / "counts").read_bytes())
    assert not events(*as_owner(app), "--before", "2020-02-29T10:00:00+01:00")
    assert total(events(*as_owner(app), "--since", "1h"), "key.created") == 1
    assert total(events(*as_owner(app), "--since", "2020-01-01"), "key.created") == 1

    delegate = "--identity", key_file(tmp_path / "other.key", other)
    ctl("audit", *app.where, *delegate, code=PERMISSION)
    ctl("audit", *app.where[:5], 1001, "--identity", tmp_path / "app.key", code=PERMISSION)
    for scope, code in ("keys", PERMISSION), ("audit", 0):
        app.ctl("permit", other.text, "--scope", scope, "--out", tmp_path / scope)
        ctl("audit", *app.where, *delegate, "--permission", tmp_path / scope, code=code)
    ctl("audit", *where, *delegate, "--permission", tmp_path / "audit", code=PERMISSION)
    for scope, code in ("rotation", PERMISSION), ("audit", 0):
        ctl("permit", other.text, "--dev-dir", audited.dir, "--scope", scope, "--out", tmp_path / scope)
        ctl("audit", *where, *delegate, "--permission", tmp_path / scope, code=code)
    found = await_total(("--dev-dir", audited.dir), 1, "permission.used", wallet=other.text, app_id=0)
    assert total(found, "caller.refused") > 0
    for bad in ("--kind", "keys"), ("--since", "2026-02-30"), ("--file", "x"), ("--follow", "--out=x"):
        ctl("audit", "--dev-dir", audited.dir, *bad, code=USAGE)


def test_an_export_is_verified_offline(audited: Node, tmp_path: pathlib.Path) -> None:
    app, path = App(audited, tmp_path), tmp_path / "export"
    with app.conn:
        app.conn.call("KeyService/CreateKey", name="first-key", type=SECP256K1)
        app.conn.call("BatchDerive", items=[{"path": b"path-%03d" % i} for i in range(100)])
    found = await_total((*as_owner(app), "--kind", "key,path"), 100, "path.derived")
    signer = re.findall("0x[0-9a-f]{40}", ctl("audit", *as_owner(app), "--kind", "key,path",
                                              "--out", path).stderr)[0]
    assert signer in ctl("status", "--dev-dir", audited.dir).stdout.lower()
    offline = "--file", path, "--signer", signer
    assert events(*offline, "--kind", "key,path") == found
    assert "is not signed by" in ctl("audit", *offline[:3], Wallet().text, code=OTHER).stderr

    whole = path.read_bytes()
    page = whole[21:]
    starts = [m.start() for m in re.finditer(re.escape(b"\1" + app.id.to_bytes(8, "big")), page)]
    usage = [at for at in starts if page[at + 9] == 2 and b"path.derived" in page[at + 199:at + 230]]
    assert len(usage) >= 3

    def problems(changed: bytes) -> str:
        path.write_bytes(whole[:17] + len(changed).to_bytes(4, "big") + changed)
        return ctl("audit", *offline, code=OTHER).stderr
    assert re.search(r"events \d+ to \d+ of chain \w+ of app %d were altered" % app.id,
                     problems(page.replace(b"path-050", b"path-051")))
    assert "were removed" in problems(page[:usage[1]] + page[usage[2]:])
    assert re.search("to 100 of chain .* were removed", problems(page[:usage[-1]]))
    assert "has not signed" in problems(page + b"x")
    path.write_bytes(whole[:-1])
    assert "truncated" in ctl("audit", *offline, code=OTHER).stderr
    path.write_bytes(whole[:17])
    assert "the last page is missing" in ctl("audit", *offline, code=OTHER).stderr


def test_a_flood_of_paths_pushes_out_only_its_own(audited: Node, tmp_path: pathlib.Path) -> None:
    quiet = App(audited, tmp_path)
    (tmp_path / "flood").mkdir()
    flood = App(audited, tmp_path / "flood")
    with quiet.conn, flood.conn:
        quiet.conn.call("Derive", path=b"before")
        flood.conn.call("KeyService/CreateKey", name="kept", type=SECP256K1)
        records = metric(audited, "store_keys")

        def send_paths() -> None:
            for _ in range(4):
                flood.conn.call("BatchDerive", items=[{"path": os.urandom(40).hex().encode()}
                                                      for _ in range(256)])

        def is_trimmed() -> bool:
            send_paths()
            return "over the budget" in ctl("audit", *as_owner(flood)).stderr
        send_paths()
        eventually("the drops are counted", every_s=0.3, condition=lambda: total(
            events(*as_owner(flood), "--kind", "audit"), "audit.dropped", method="batch_derive"))
        assert "dropped" in gaps(*as_owner(flood), "--kind", "path")
        eventually("the oldest events are deleted", is_trimmed, every_s=0.5)
        quiet.conn.call("Derive", path=b"during")
    found = await_total(as_owner(quiet), 2, "path.derived")
    assert [e["name"] for e in found if e["kind"] == "path.derived"] == ["before", "during"]
    assert total(found, "audit.dropped") == 0
    assert not gaps(*as_owner(quiet)) and not gaps(*as_owner(flood), "--kind", "key.created")
    assert "trimmed" in gaps(*as_owner(flood), "--kind", "path", "--since", "1h")
    assert total(events(*as_owner(flood)), "key.created") == 1
    assert metric(audited, 'audit_dropped_events_total{lane="usage"}') > 0
    eventually("the log is within its budget", lambda: metric(audited, "audit_bytes") < BUDGET_BYTES)
    assert (metric(audited, "store_keys"), metric(audited, "store_tombstones")) == (records, 0)


def test_drops_are_admitted_before_their_count(make_node: Any, tmp_path: pathlib.Path) -> None:
    app = App(make_node(AUDIT_PERIOD_SECONDS=3600, MAX_CLOCK_SKEW_MS=1000), tmp_path)
    with app.conn:
        for batch in range(4):
            app.conn.call("BatchDerive", items=[{"path": b"%d-%d" % (batch, i)} for i in range(200)])
    first = eventually("the first drops are written", lambda: [
        e for e in events(*as_owner(app)) if e["kind"] == "audit.dropped"], every_s=0.3)[0]
    for later_s, causes in (100, {"dropped"}), (1000, set()):
        since = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(first["unix_ms"] // 1000 + later_s))
        assert gaps(*as_owner(app), "--kind", "path", "--since", since) == causes


def test_an_instance_cannot_push_out_its_owners_events(audited: Node, tmp_path: pathlib.Path) -> None:
    app, name = App(audited, tmp_path), "k" * 128
    app.ctl("secret", "set", "TOKEN", "tok-123")
    with app.conn:
        app.conn.call("KeyService/CreateKey", name=name, type=SECP256K1)
        await_total(as_owner(app), 1, "key.created")
        for _ in range(400):
            app.conn.call("KeyService/RotateKey", name=name)
    eventually("the lane is trimmed", lambda: not total(events(*as_owner(app)), "key.created"),
               every_s=0.3)
    assert total(events(*as_owner(app)), "secret.set") == 1
    assert not gaps(*as_owner(app), "--kind", "secret")
    for reader in as_owner(app), ("--dev-dir", audited.dir):
        assert "trimmed" in gaps(*reader, "--kind", "key.created", "--since", "1h")
    export = events(*as_owner(app), "--out", tmp_path / "export")[0]
    assert not export["complete"] and export["gaps"][0]["lane"] == "instances"
    assert "trimmed" in gaps("--file", export["file"], "--signer", export["signer"])


def test_an_export_says_what_it_does_not_cover(audited: Node, tmp_path: pathlib.Path) -> None:
    app = App(audited, tmp_path)
    app.conn.close()
    kind, since = ("--kind", "secret"), ("--since", "2020-01-01")
    export = events(*as_owner(app), *kind, *since, "--out", tmp_path / "export")[0]
    offline = "--file", export["file"], "--signer", export["signer"]
    assert not gaps(*offline, "--kind", "secret.set", "--since", "1h")
    for question in ((), kind, ("--kind", "key", *since), (*kind, *since, "--app-id", app.id + 1),
                     (*kind, "--since", "2100-01-01"), (*kind, *since, "--before", "2100-01-01")):
        assert gaps(*offline, *question) == {"filtered"}


def test_an_export_of_0_2_0_cannot_show_that_it_is_complete() -> None:
    signers = json.loads((RELEASED / "signers.json").read_text())
    assert gaps("--file", RELEASED / "app.audit", "--signer", signers["1"]) == {"unknown"}


@pytest.mark.optimized
def test_a_small_export_needs_little_memory() -> None:
    program = pathlib.Path(harness.program("novakmsctl"))
    if re.search(b"__[amt]san_init", program.read_bytes()):
        pytest.skip("a sanitizer reserves terabytes")
    signer = json.loads((RELEASED / "signers.json").read_text())["1"]
    subprocess.run(["sh", "-c", 'ulimit -v 500000 && exec "$@"', "sh", program, "audit", "--file",
                    RELEASED / "app.audit", "--signer", signer], check=True, timeout=harness.DEADLINE_S,
                   env=harness.plain_environment())


def test_refusals_selectors_and_confirmations_are_named(audited: Node, tmp_path: pathlib.Path) -> None:
    app = App(audited, tmp_path)
    with app.conn as conn:
        conn.call("KeyService/CreateKey", name="cards", type="KEY_TYPE_XAES_256_GCM")
        old = conn.call("KeyService/Encrypt", name="cards").ciphertext
        conn.call("KeyService/RotateKey", name="cards", from_version=1, generation=0, confirm_reuse=True)
        conn.call("KeyService/DisableKey", name="cards", version=1)
        conn.call("KeyService/BatchDecrypt", name="cards", entries=[{"input": old}] * 2)
        for name in "cards", "cards@0", "cards@0/xaes-256-gcm", "misplaced secret":
            with pytest.raises(harness.CallError):
                conn.call("KeyService/Decrypt", name=name, ciphertext=old)
        found = await_total(as_owner(app), 4, "call.failed", method="decrypt")
        refused = [e for e in found if "version 1 of the key is disabled" in e.get("detail", "")]
        assert total(refused, "call.failed", name="cards", method="decrypt") == 1
        assert total(refused, "call.failed", name="cards@0") == 2 and "misplaced" not in str(found)
        new = conn.call("KeyService/Encrypt", name="cards").ciphertext
        conn.call("KeyService/Decrypt", name="cards@0", ciphertext=new)
    await_total(as_owner(app), 2, "call.failed", name="cards", method="batch_decrypt")
    await_total(as_owner(app), 1, "key.used", name="cards", detail="selector=generation generation=0")
    assert details(found, "key.rotated") == {"confirm_reuse=yes"}


def test_children_count_as_their_parent(audited: Node, tmp_path: pathlib.Path) -> None:
    app = App(audited, tmp_path)
    with app.conn as conn:
        conn.call("KeyService/CreateKey", name="cards", type="KEY_TYPE_XAES_256_GCM")
        for n in range(700):  # More names than an app's budget holds.
            conn.call("KeyService/Encrypt", name=f"cards#{n}@example.com")
            with pytest.raises(harness.CallError):
                conn.call("KeyService/Decrypt", name=f"cards#{n}@example.com")
    await_total(as_owner(app), 700, "call.failed", name="cards")
    found = await_total(as_owner(app), 700, "key.used", name="cards", detail="child=yes")
    assert "example.com" not in str(found)


def test_failures_do_not_name_a_childs_public_key(audited: Node, tmp_path: pathlib.Path) -> None:
    app = App(audited, tmp_path)
    with app.conn as conn:
        conn.call("KeyService/CreateKey", name="users", type="KEY_TYPE_SECP256K1")
        keys = [conn.call("KeyService/GetPublicKey", name=f"users#{n}", version=1).public_key.hex()
                for n in range(3)]
        conn.call("KeyService/RotateKey", name="users", from_version=1)
        conn.call("KeyService/DisableKey", name="users", version=1)
        for n, key in enumerate(keys):
            with pytest.raises(harness.CallError, match="disabled"):
                conn.call("KeyService/Sign", name=f"users@0x{key}#{n}", version=1, input=bytes(32))
    found = await_total(as_owner(app), 3, "call.failed", method="sign")
    assert total(found, "call.failed", name="users") == 3
    assert not any(key[:32] in str(found) for key in keys)


def test_follow_prints_each_event_once(audited: Node, tmp_path: pathlib.Path) -> None:
    app = App(audited, tmp_path)
    command = [harness.program("novakmsctl"), "audit", "--follow", "--json", "--kind", "path",
               *map(str, as_owner(app))]
    with app.conn, subprocess.Popen(command, stdout=subprocess.PIPE, bufsize=0,
                                    env=harness.plain_environment()) as process:
        assert process.stdout is not None
        try:
            for name in "one", "two":
                app.conn.call("Derive", path=name.encode())
                assert select.select([process.stdout], [], [], harness.DEADLINE_S)[0]
                assert json.loads(process.stdout.readline())["name"] == name
        finally:
            process.terminate()


def test_a_stop_and_a_rotation_keep_the_events(tmp_path: pathlib.Path) -> None:
    node = Node(tmp_path / "node", env={"AUDIT_PERIOD_SECONDS": "3600"})
    dev = "--dev-dir", node.dir
    try:
        ctl("put", "k", "v", *dev)
        ctl("backup", tmp_path / "backup", *dev)
        assert total(events(*dev), "backup.taken") == 1  # It was logged before it proceeded.
        ctl("restore", tmp_path / "backup", "k", "--app-id", 1001, "--yes", *dev)
        assert sorted(e["app_id"] for e in events(*dev) if e["kind"] == "restore.started") == [0, 1001]
        assert total(events(*dev, "--as", "app"), "restore.started") == 1
        ctl("derive", "p", *dev)
        await_total((*dev, "--as", "app"), 1, "path.derived")
        ctl("derive", "p", *dev)
        node.stop()
        node.start()
        assert total(events(*dev, "--as", "app"), "path.derived", name="p") == 2

        ctl("rotate", "--yes", *dev)
        await_total(dev, 1, "rotation.switched", detail="generation=1")
        assert total(events(*dev), "backup.taken") == 1  # Generation 0 has signed it.
        signers = re.findall(r"(?m)^signers +(\S+)", ctl("status", *dev).stdout)[0]
        assert not gaps(*dev, "--signer", signers)  # Neither the restart nor that restore lost events.
        first = signers.split(",")[0]
        assert "new generation" in ctl("audit", *dev, "--follow", "--signer", first, code=OTHER).stderr
    finally:
        node.stop()


def test_a_member_keeps_the_events_of_a_node_that_has_stopped(tmp_path: pathlib.Path) -> None:
    owner = Wallet()
    key = key_file(tmp_path / "owner.key", owner)
    with open_cluster(owner.text) as cluster:
        old = add_node(cluster, AUDIT_PERIOD_SECONDS="3600")
        old.await_ready()
        new = add_node(cluster)
        new.await_ready()

        def read() -> list[Event]:
            lines = ctl("audit", "--json", "--identity", key, at=new).stdout.splitlines()
            return [json.loads(line) for line in lines]
        giver, joiner = old.odyn.wallet.lower(), new.odyn.wallet.lower()
        with old.connect_known(cluster.caller) as kms:
            kms.call("Derive", path=b"p")
            new.eventually("the first use arrives", lambda: total(read(), "path.derived"))
            for _ in range(4):
                kms.call("Derive", path=b"p")
        new.eventually("the voter is logged", lambda: total(read(), "voter.added", wallet=joiner))
        old.stop()
        found = read()
        assert total(found, "master-secret.given", node=giver, wallet=joiner) == 1
        assert total(found, "path.derived") == 5 and not any("name" in e for e in found)
