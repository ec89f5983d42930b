# SPDX-License-Identifier: Apache-2.0
"""Keys under .export/ and .import/, at the node and behind the agent. Wrapped keys are made with stock
age, from the formulas of docs/reference/named-keys.md."""
import base64
import contextlib
import json
import os
import shutil
import struct
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.kdf.hkdf import HKDF

import agent_process
from agent_process import Agent
from chain import free_port
from child_keys import TYPES, private_key, public_key
from harness import (CHAIN_ID, FAILED_PRECONDITION, INVALID_ARGUMENT, MASTER_SECRET, NOT_FOUND,
                     UNAVAILABLE, UNIMPLEMENTED, CallError, Conn, Node, Wallet, eventually, fails,
                     program)
from scenario import Cluster, await_voters, ctl, run, run_bytes
from wallets import keccak256

OLD_NODE = os.environ.get("NOVA_OLD_NODE", "")
APP_ID = 1001
SIGNING = "secp256k1", "ed25519", "p256"
SECRET, OTHER, DIGEST = bytes(range(1, 33)), bytes(range(2, 34)), bytes(range(32))
TREASURY, USERS = ".import/treasury", ".export/users"
USERS_LINE = USERS + " secp256k1 per-user versions=1@0 current=1"
USES: dict[str, dict[str, Any]] = {"Sign": {"input": DIGEST}, "GetPublicKey": {}, "GetSchnorrKey": {},
                                   "SignSchnorr": {"digest": DIGEST, "is_taproot": True}}


def call(server: Agent | Conn, method: str, name: str, **fields: Any) -> Any:
    return server.call("KeyService/" + method, name=name, **fields)


def create(server: Agent | Conn, name: str, kind: str = "secp256k1", **fields: Any) -> None:
    call(server, "CreateKey", name, type=TYPES[kind], **fields)


def recipient_text(key: bytes) -> str:
    """Bech32 (BIP 173)."""
    digits = [int.from_bytes(key, "big") << 4 >> shift & 31 for shift in range(255, -1, -5)]
    check = 1
    for digit in [3, 3, 3, 0, 1, 7, 5, *digits, *[0] * 6]:
        top, check = check >> 25, (check & 0x1ffffff) << 5 ^ digit
        for bit, term in enumerate((0x3b6a57b2, 0x26508e6d, 0x1ea119fa, 0x3d4233dd, 0x2a1462b3)):
            check ^= term * (top >> bit & 1)
    digits += [(check ^ 1) >> shift & 31 for shift in range(25, -1, -5)]
    return "age1" + "".join("qpzry9x8gf2tvdw0s3jn54khce6mua7l"[digit] for digit in digits)


ANYBODY = recipient_text(public_key("age", OTHER))


def reserved_key(app_id: int, name: bytes) -> bytes:
    info = struct.pack(">I", len(name)) + name + struct.pack(">IIBIB", 10, 0, 0, 1, 0)
    return HKDF(SHA256(), 32, b"nova-kms:keys:app:%d" % app_id, info).derive(
        bytes.fromhex(MASTER_SECRET))


def wrap(app_id: int, name: str = TREASURY, kind: str = "secp256k1", secret: bytes = SECRET,
         recipient: bytes = b"") -> bytes:
    to = recipient_text(recipient or public_key("age", reserved_key(app_id, b".import")))
    plain = b"nova-kms import 1" + struct.pack(">QBB", app_id, TYPES[kind], len(name)) + name.encode()
    return run_bytes("age", "-r", to, stdin=plain + secret).stdout


@pytest.fixture(name="own")
def own_app(node: Node) -> Iterator[tuple[int, Conn]]:
    wallet, conn = node.new_app()
    with conn:
        yield wallet.app_id, conn


# --- export

@pytest.mark.parametrize("kind", SIGNING)
def test_stock_tools_read_an_export(own: tuple[int, Conn], tmp_path: Path, kind: str) -> None:
    (app_id, kms), identity = own, tmp_path / "user.key"
    run("age-keygen", "-o", identity)
    recipient, sizes = run("age-keygen", "-y", identity).stdout, set()
    create(kms, USERS, kind)
    for name in USERS, USERS + "#ada", USERS + "#bob":
        made = call(kms, "ExportKey", name, version=1, recipient=recipient)
        text = run_bytes("age", "-d", "-i", identity, stdin=made.age_file).stdout.decode()
        shown = call(kms, "GetPublicKey", name, version=1)
        secret = private_key(MASTER_SECRET, {"name": name, "generation": 0, "type": kind, "version": 1,
                                             "app_id": app_id})
        assert made.public_key == shown.public_key == public_key(kind, secret)
        if kind == "secp256k1":
            assert text == f"0x{secret.hex()}\n"
        elif kind == "ed25519":
            assert bytes(json.loads(text)) == secret + shown.public_key
        else:
            checked = run("openssl", "pkey", "-check", "-pubout", stdin=text).stdout
            assert checked == "Key is valid\n" + shown.pem
        sizes.add(len(made.age_file))
    assert len(sizes) == 1, "the file's size reveals something about the key"


def test_no_selector_exports_another_key(own: tuple[int, Conn]) -> None:
    """A development node accepts selectors as a cluster does after a loss of data."""
    kms = own[1]
    for name in "users", "export/users", USERS, TREASURY, ".export/x/../../users":
        create(kms, name)
    ordinary = call(kms, "GetPublicKey", "users").public_key
    for name in "users", "export/users", TREASURY, ".import", ".EXPORT/users", " " + USERS:
        for rest in "", "@0", "@0/ed25519", "@0x" + ordinary.hex(), "#" + USERS, "@0/" + USERS:
            with fails(FAILED_PRECONDITION, "begins with .export/"):
                call(kms, "ExportKey", name + rest, version=1, recipient=ANYBODY)
    for rest in "@0x" + ordinary.hex(), "@0/age":
        with fails(NOT_FOUND):
            call(kms, "ExportKey", USERS + rest, version=1, recipient=ANYBODY)
    for name in USERS, ".export/x/../../users":
        assert call(kms, "ExportKey", name, recipient=ANYBODY).public_key != ordinary


def test_an_export_needs_an_enabled_version_and_a_recipient(own: tuple[int, Conn]) -> None:
    app_id, kms = own
    create(kms, USERS)
    future = public_key("secp256k1", private_key(MASTER_SECRET, {
        "name": USERS, "generation": 0, "type": "secp256k1", "version": 2, "app_id": app_id}))
    for rest in "", "@0", "@0x" + future.hex():
        with fails(NOT_FOUND, "newest is 1"):
            call(kms, "ExportKey", USERS + rest, version=2, recipient=ANYBODY)
    for wrong in "", ANYBODY[:-1], recipient_text(bytes(32)), recipient_text(b"\1" + bytes(31)):
        with fails(INVALID_ARGUMENT, "recipient:"):
            call(kms, "ExportKey", USERS, recipient=wrong)
    call(kms, "RotateKey", USERS)
    call(kms, "DisableKey", USERS, version=1)
    for rest in "#ada", "@0/ed25519#ada":
        with fails(FAILED_PRECONDITION, "disabled"):
            call(kms, "ExportKey", USERS + rest, version=1, recipient=ANYBODY)
    assert call(kms, "ExportKey", USERS, recipient=ANYBODY).public_key == future
    call(kms, "DisableKey", USERS, version=2)
    with fails(FAILED_PRECONDITION, "disabled"):
        call(kms, "ExportKey", USERS + "@0/ed25519", version=2, recipient=ANYBODY)
    with fails(NOT_FOUND, "newest is 2"):
        call(kms, "ExportKey", USERS + "@0/ed25519", version=3, recipient=ANYBODY)


def test_each_export_is_logged_with_its_user_and_recipient(node: Node) -> None:
    def exports() -> list[str]:
        done = ctl("audit", "--json", "--as", "app", "--kind", "key.exported", at=node)
        return done.stdout.splitlines()

    name = (USERS + "#").ljust(255, "a")
    with Agent("--dev-dir", node.dir) as agent:
        create(agent, USERS)
        for _ in range(2):
            call(agent, "ExportKey", name, version=1, recipient=ANYBODY.upper())
    eventually("both are logged", lambda: sum(name in e and ANYBODY in e for e in exports()) == 2,
               every_s=0.3)
    assert all("secp256k1" in event for event in exports() if name in event)


# --- both prefixes

@pytest.mark.parametrize("name", [USERS, TREASURY])
def test_a_name_with_a_prefix_only_signs(own: tuple[int, Conn], name: str) -> None:
    kms, wrapped = own[1], wrap(own[0])
    for kind in TYPES.keys() - set(SIGNING):
        with fails(INVALID_ARGUMENT, "must have the type"):
            create(kms, name, kind)
    create(kms, name)
    batch = {"entries": [{"input": wrapped}]}
    methods: dict[str, dict[str, Any]] = {
        "Encrypt": {}, "GenerateDataKey": {}, "ComputeMac": {}, "VerifyMac": {"mac": bytes(32)},
        "Decrypt": {"ciphertext": wrapped}, "Rewrap": {"ciphertext": wrapped}, "BatchEncrypt": batch,
        "BatchDecrypt": batch, "BatchRewrap": batch}
    for method, fields in methods.items():
        for selected in name, ".import", ".import@0/age", *(f"{name}@0/{kind}" for kind in TYPES):
            with pytest.raises(CallError, match="name: "):
                call(kms, method, selected, version=int("@" in selected or "Mac" in method), **fields)
    with fails(INVALID_ARGUMENT, "must have 1 to 128"):
        call(kms, "GetSecret", name)
    for wrong in name[:8], name[:8] + TREASURY, name[:8] + USERS, name.ljust(129, "a"):
        with fails(INVALID_ARGUMENT, "must follow the prefix"):
            create(kms, wrong)


def test_such_names_are_listed_on_request(own: tuple[int, Conn]) -> None:
    def names(**fields: Any) -> list[str]:
        return [key.name for key in own[1].call("KeyService/ListKeys", **fields).keys]

    for name in USERS, TREASURY, "0":
        create(own[1], name)
    assert names(limit=1) == ["0"]
    assert names(include_all=True, limit=1) == [USERS]
    assert names(include_all=True, after=USERS) == [TREASURY, "0"]


# --- import

def test_the_recipients_statement(node: Node, own: tuple[int, Conn]) -> None:
    def hashed(*values: int | bytes) -> bytes:
        return keccak256(b"".join(v.to_bytes(32, "big") if isinstance(v, int) else keccak256(v)
                                  for v in values))

    create(own[1], "any")
    cluster = call(own[1], "GetPublicKey", "any")
    with node.connect() as anybody:
        got = anybody.call("PublicKeyService/GetImportRecipient", app_id=APP_ID)
        for code, app_id, generation in ((INVALID_ARGUMENT, 0, 0), (INVALID_ARGUMENT, 1 << 61, 0),
                                         (INVALID_ARGUMENT, 1, 129), (UNAVAILABLE, 1, 1)):
            with fails(code):
                anybody.call("PublicKeyService/GetImportRecipient", app_id=app_id, generation=generation)
    assert got.recipient == public_key("age", reserved_key(APP_ID, b".import"))
    digest = keccak256(b"\x19\x01" + hashed(
        b"EIP712Domain(string name,string version,uint256 chainId,address verifyingContract)",
        b"Nova KMS", b"1", cluster.chain_id, int.from_bytes(cluster.kms_registry, "big")) + hashed(
        b"ImportRecipient(uint32 generation,uint64 appId,bytes recipient)", 0, APP_ID, got.recipient))
    assert got.signature[:64] == Wallet(reserved_key(0, b"statement-signer")).sign_digest(digest)[:64]


@pytest.mark.parametrize("kind", SIGNING)
def test_an_imported_key_has_no_statement(own: tuple[int, Conn], kind: str) -> None:
    name = TREASURY.ljust(128, "a")
    create(own[1], name, kind)
    for secret in SECRET, OTHER:
        got = call(own[1], "GetPublicKey", name, wrapped_key=wrap(own[0], name, kind, secret))
        assert (got.public_key, got.signature) == (public_key(kind, secret), b"")


def test_only_the_right_wrapped_key_signs(own: tuple[int, Conn]) -> None:
    app_id, kms = own
    right, point = wrap(app_id), public_key("secp256k1", SECRET)
    wrong = [b"", right[:-1], right + b"\0", right * 2, wrap(APP_ID), wrap(app_id, ".import/treasurx"),
             wrap(app_id, kind="p256"),
             wrap(APP_ID, recipient=public_key("age", reserved_key(app_id, b".import"))),
             *(wrap(app_id, secret=s) for s in (bytes(32), b"\xff" * 32, SECRET[1:], SECRET + b"\0"))]
    for name in TREASURY, USERS, "users":
        create(kms, name)
    for method, fields in USES.items():
        for wrapped in wrong:  # The node has cached the right key.
            assert call(kms, method, TREASURY, wrapped_key=right, **fields).public_key == point
            with fails(INVALID_ARGUMENT, "wrapped_key:"):
                call(kms, method, TREASURY + "@0", version=1, wrapped_key=wrapped, **fields)
        for name in USERS, "users", "users#a", TREASURY + "#a", TREASURY + "@0x" + point.hex():
            with fails(INVALID_ARGUMENT):
                call(kms, method, name, version=1, wrapped_key=right, **fields)
        for rest, version in ("@0", 2), ("@0/age", 1):
            with fails(NOT_FOUND):
                call(kms, method, TREASURY + rest, version=version, wrapped_key=right, **fields)
    with fails(INVALID_ARGUMENT, "wrapped_key:"):
        call(kms, "Sign", TREASURY + "@0/p256", version=1, wrapped_key=right)
    signed = call(kms, "Sign", TREASURY, input=DIGEST, wrapped_key=right)
    assert signed.signature[:64] == Wallet(SECRET).sign_digest(DIGEST)[:64]
    with fails(INVALID_ARGUMENT, "only one version"):
        call(kms, "RotateKey", TREASURY)
    with fails(INVALID_ARGUMENT, "cannot be public"):
        create(kms, ".import/public", is_public=True)
    call(kms, "DisableKey", TREASURY, version=1)
    with fails(FAILED_PRECONDITION, "disabled"):
        call(kms, "Sign", TREASURY, input=DIGEST, wrapped_key=right)


def test_a_node_on_chain_has_no_stand_in_or_other_type(chain: Any, make_live_node: Any) -> None:
    node, wallet = make_live_node(), Wallet()
    chain.register(wallet.text, APP_ID)
    node.await_ready()
    await_voters(node)
    with node.connect_known(wallet) as kms:
        create(kms, TREASURY)
        with fails(INVALID_ARGUMENT, "wrapped_key: is damaged"):
            call(kms, "Sign", TREASURY, input=DIGEST, wrapped_key=b"stand-in")
        create(kms, USERS)
        with fails(NOT_FOUND, "knows of no loss"):
            call(kms, "ExportKey", USERS + "@0/ed25519", version=1, recipient=ANYBODY)


# --- the agent

def treasury_line(wrapped: bytes) -> str:
    return (f"{TREASURY} secp256k1 versions=1@0 current=1 public-key=0x"
            f"{public_key('secp256k1', SECRET).hex()} wrapped={base64.b64encode(wrapped).decode()}")


def app_file(folder: Path, *keys: str) -> list[object]:
    signer = Wallet(reserved_key(0, b"statement-signer")).text
    (folder / "novakms.app").write_text(
        f"format=1\napp_id={APP_ID}\nchain_id={CHAIN_ID}\napp_registry=0x{'11' * 20}\nkms_app_id=49\n"
        f"kms_registry=0x{'11' * 20}\nsigner={signer}\nsigner_generation=0\nderive_generation=0\n"
        "derive_kdf=nova-v2\n" + "".join(f"key='{key}'\n" for key in keys))
    return ["--app", folder / "novakms.app"]


def servers(*nodes: Node) -> list[object]:
    """Unlike --dev-dir, these options keep the file bound."""
    return ["--server", ",".join("%s:%d" % node.rpc for node in nodes),
            "--registry", nodes[0].registry_path, "--identity", nodes[0].dir / "app.key"]


def test_the_files_keys_survive_a_rotation_and_a_loss(tmp_path: Path) -> None:
    node = Node(tmp_path / "node", args=["--rpc", f"127.0.0.1:{free_port()}"])
    right, planted = wrap(APP_ID), wrap(APP_ID, secret=OTHER)
    app = app_file(tmp_path, treasury_line(right), USERS_LINE.replace("@0 current=1", "-2@0 current=2"))

    def use_both() -> bytes:
        with Agent(*app, *servers(node)) as agent:
            for method, fields in USES.items():
                for wrapped in b"", planted, b"stand-in":
                    got = call(agent, method, TREASURY, wrapped_key=wrapped, **fields)
                    assert got.public_key == public_key("secp256k1", SECRET)
            with agent_process.fails("INVALID_ARGUMENT", "names no user"):
                call(agent, "ExportKey", USERS, recipient=ANYBODY)
            exported = call(agent, "ExportKey", USERS + "#ada", recipient=ANYBODY)
            assert [key.name for key in agent.call("KeyService/ListKeys").keys] == [USERS, TREASURY]
            return bytes(exported.public_key)

    try:
        before = use_both()
        ctl("rotate", "--yes", at=node)
        node.kill()
        (node.dir / "data.backup").unlink(missing_ok=True)  # It may have saved its data already.
        with Agent("--dev-dir", node.start().dir) as careless:
            create(careless, USERS, "ed25519", generation=1)
            create(careless, TREASURY, "p256", generation=1)
            with agent_process.fails("INVALID_ARGUMENT", "wrapped_key:"):
                call(careless, "GetPublicKey", TREASURY + "@1/secp256k1", version=1, wrapped_key=right)
        assert use_both() == before
        with Agent("--dev-dir", node.dir) as direct:
            call(direct, "DisableKey", USERS, version=2)
            call(direct, "RotateKey", USERS, from_version=2, generation=1, confirm_reuse=True)
            with agent_process.fails("FAILED_PRECONDITION", "version 2 of the key is disabled"):
                call(direct, "ExportKey", USERS + "@0/secp256k1#ada", version=2, recipient=ANYBODY)
    finally:
        node.stop()


def test_a_wrong_line_starts_no_program(node: Node, tmp_path: Path) -> None:
    line = treasury_line(wrap(APP_ID))
    for wrong, code, text in [
            (treasury_line(wrap(APP_ID, secret=OTHER)), 125, "has another public key"),
            (treasury_line(wrap(APP_ID + 1)), 125, "belongs to another cluster, app"),
            (treasury_line(b"stand-in"), 125, "has another public key"),
            (treasury_line(bytes(513)), 2, "restore the line"),
            (line.partition(" wrapped")[0], 2, "restore the line"),
            (line.partition(" public-key")[0], 2, "only novakmsctl app key import"),
            (line.replace(".import", ".export"), 2, "only a key under .import/"),
            (line + " per-user", 2, "a single key"), (line.replace("1@0", "1-2@0"), 2, "a single key")]:
        done = run(program("novakms-agent"), *app_file(tmp_path, wrong), *servers(node), "--", "echo",
                   "started", code=code)
        assert text in done.stderr and not done.stdout


def test_development_uses_a_stable_stand_in(node: Node, tmp_path: Path) -> None:
    app, points = app_file(tmp_path, treasury_line(b"for production")), set()
    for method in "Sign", "GetPublicKey":
        with Agent(*app, "--dev-dir", node.dir) as agent:
            points.add(call(agent, method, TREASURY, **USES[method]).public_key)
            agent.logged("stand-in, which has another address")
    assert len(points) == 1


@pytest.mark.skipif(not OLD_NODE, reason="release 0.5.0 is not built")
def test_release_0_5_refuses_and_the_agent_tries_another_node(tmp_path: Path) -> None:
    new, wrapped = Node(tmp_path / "new", start=False), wrap(APP_ID)
    old = Node(shutil.copytree(new.dir, tmp_path / "old"), start=False)
    with contextlib.ExitStack() as stack:
        stack.callback(new.start().stop)
        stack.callback(old.start(OLD_NODE).stop)
        kms = stack.enter_context(old.connect(new.apps[0]))
        with fails(UNIMPLEMENTED):
            call(kms, "ExportKey", USERS, recipient=ANYBODY)
        with Agent(*servers(old)) as agent:
            for name in TREASURY, TREASURY + "@0/secp256k1", USERS, USERS + "@0/secp256k1#ada":
                for method, fields in USES.items():
                    with agent_process.fails("UNIMPLEMENTED", "no keys under .export/"):
                        call(agent, method, name, version=1, wrapped_key=wrapped, **fields)
            with agent_process.fails("UNIMPLEMENTED", "no keys under .export/"):
                create(agent, TREASURY)
        app = app_file(tmp_path, treasury_line(wrapped), USERS_LINE)
        for order in (old, new), (new, old):
            with Agent(*app, *servers(*order)) as agent:
                signed = call(agent, "Sign", TREASURY, input=DIGEST)
                assert signed.public_key == public_key("secp256k1", SECRET)
                assert call(agent, "ExportKey", USERS + "#ada", recipient=ANYBODY).age_file


@pytest.mark.skipif(not OLD_NODE, reason="release 0.5.0 is not built")
def test_release_0_5_keeps_the_records_but_uses_no_key() -> None:
    with Cluster(2, direct=True, program=OLD_NODE) as cluster:
        cluster.net.add_nodes(program=program("nova-kms"))
        cluster.await_ready()
        cluster.await_voters()
        with cluster.connect_known(1) as old, cluster.connect_known(3) as new:
            for name in USERS, TREASURY:
                create(new, name)
            assert call(new, "ExportKey", USERS, recipient=ANYBODY).age_file
            for name in USERS, TREASURY:
                assert name in [key.name for key in old.call("KeyService/ListKeys").keys]
                for method, fields in USES.items():
                    with fails(INVALID_ARGUMENT, "name:"):
                        call(old, method, name, **fields)
