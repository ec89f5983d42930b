# SPDX-License-Identifier: Apache-2.0
"""What an application's owner and delegates do: secrets, keys and permissions, with novakmsctl and with
requests that follow docs/reference/permissions.md. Also the agent's --secrets-env."""
import concurrent.futures
import contextlib
import hashlib
import json
import os
import pathlib
import re
import subprocess
import sys
import time
from collections.abc import Iterator
from typing import Any

import pytest

import harness
from agent_process import Agent
from chain import B32, ETHER, KMS_APP, MEASUREMENT, SAMPLE_APP, ZERO_ADDRESS, Chain, Cluster, calldata
from harness import (FAILED_PRECONDITION, INVALID_ARGUMENT, NOT_FOUND, PERMISSION_DENIED, UNAVAILABLE,
                     CallError, Conn, Node, Wallet, eventually, fails)
from sdk_drivers import blocks
from test_backup import FrayedWire

DONE, OTHER, USAGE, MISSING, PERMISSION, NOT_SERVED, CONDITION, UNKNOWN = range(8)
Done = subprocess.CompletedProcess[str]
DAY_S = 86400


def run(*words: object, code: int | None = DONE, stdin: str = "") -> Done:
    done = subprocess.run([harness.program("novakmsctl"), *map(str, words)], input=stdin, text=True,
                          capture_output=True, timeout=harness.DEADLINE_S, check=False,
                          env=harness.plain_environment())
    assert code in (None, done.returncode), done
    return done


def key_file(path: pathlib.Path, wallet: Wallet) -> pathlib.Path:
    path.touch(0o600)
    path.write_text(wallet.key.hex())
    return path


def read(conn: Conn, name: str) -> Any:
    return conn.call("KeyService/GetSecret", name=name)


class App:
    """An application of the development node, with an owner of its own."""

    def __init__(self, node: Node, directory: pathlib.Path) -> None:
        self.node, self.dir, self.owner = node, directory, Wallet()
        self.instance, self.conn = node.new_app()
        self.id = self.instance.app_id
        self.set(owner=self.owner.text)
        self.key = key_file(directory / "owner.key", self.owner)
        self.where = "--server", node.info["rpc"], "--registry", node.registry_path, "--app-id", self.id

    def set(self, **fields: str) -> None:
        with self.node.edit() as registry:
            next(app for app in registry["apps"] if int(app["id"]) == self.id).update(fields)
        owner = bytes.fromhex(fields.get("owner", "0x")[2:])

        def is_seen() -> bool:
            with contextlib.suppress(CallError), self.node.connect() as conn:
                return bool(conn.call("OwnerService/GetOwner", app_id=self.id).owner == owner)
            return False
        eventually("the node has read the owner", lambda: not owner or is_seen(), every_s=0.1)

    def ctl(self, *words: object, **options: Any) -> Done:
        """As the owner."""
        return run(*self.where, "--identity", self.key, *words, **options)

    def presign(self, *words: object) -> tuple[object, ...]:
        """Returns a command line with a signature that was made elsewhere."""
        shown = json.loads(run(*self.where, *words, "--show-text", "--json").stdout)
        assert shown["owner"] == self.owner.text
        salt = ("--salt", shown["salt"]) if "salt" in shown else ()
        return (*self.where, *words, "--issued", shown["issued"], *salt, "--signature",
                "0x" + self.owner.sign(shown["text"].encode()).hex())

    def names(self) -> list[str]:
        return [secret.name for secret in self.conn.call("KeyService/ListSecrets").secrets]


@pytest.fixture
def owned(node: Node, tmp_path: pathlib.Path) -> Iterator[App]:
    app = App(node, tmp_path)
    with app.conn:
        yield app


# --- secrets ----------------------------------------------------------------------------------------

def test_the_application_reads_what_its_owner_stores(owned: App) -> None:
    large = os.urandom(65536)
    (owned.dir / "large").write_bytes(large)
    assert owned.ctl("secret", "set", "TOKEN", "tok-123").stdout.split() == ["stored", "TOKEN"]
    owned.ctl("secret", "set", "tls/key", "--file", owned.dir / "large")
    assert "ends with a newline" in owned.ctl("secret", "set", "PIPED", "-", stdin="a\n").stderr
    owned.ctl("secret", "set", "EMPTY", "")
    assert [read(owned.conn, name).value for name in ("TOKEN", "tls/key", "PIPED", "EMPTY")] == [
        b"tok-123", large, b"a\n", b""]
    info = read(owned.conn, "TOKEN").secret
    assert (info.set_by, info.owner, info.value_bytes) == (owned.owner.address, owned.owner.address, 7)
    listed = json.loads(owned.ctl("secret", "list", "--json").stdout)["secrets"]
    assert [item["name"] for item in listed] == owned.names() == ["EMPTY", "PIPED", "TOKEN", "tls/key"]
    assert "tok-123" not in json.dumps(listed) + owned.ctl("secret", "list").stdout + owned.node.output()

    # Secrets are not values, and belong to one application.
    assert not owned.conn.call("List").entries
    for key in b"TOKEN", b"sTOKEN":
        owned.conn.call("Put", key=key, value=b"forged")
    assert read(owned.conn, "TOKEN").value == b"tok-123"
    with owned.node.new_app()[1] as other, fails(NOT_FOUND):
        read(other, "TOKEN")

    done = owned.ctl("secret", "delete", "EMPTY", "PIPED", "NEVER")
    assert done.stdout.split() == ["deleted", "EMPTY", "deleted", "PIPED", "absent", "NEVER"]
    assert owned.ctl("secret", "delete", "EMPTY", "NEVER").stdout.split()[::2] == ["absent", "absent"]
    with fails(NOT_FOUND, "has not set a secret PIPED"):
        read(owned.conn, "PIPED")
    page = owned.conn.call("KeyService/ListSecrets", limit=1)  # It starts after the deleted names.
    assert [secret.name for secret in page.secrets] == ["TOKEN"] and page.has_more


def test_a_change_whose_connection_always_breaks_has_an_unknown_outcome(owned: App) -> None:
    class AlwaysCut(FrayedWire):
        def carry(self, client: Any, server: Any) -> None:
            self.has_cut = False
            with contextlib.suppress(ConnectionError):
                super().carry(client, server)

    wire = AlwaysCut(owned.node.rpc[1], 30000)
    with wire.listener:
        done = run("--server", "127.0.0.1:%d" % wire.port, *owned.where[2:], "--identity", owned.key,
                   "secret", "set", "A", "-", stdin="x" * 65536, code=UNKNOWN)
    assert done.stdout.split() == ["unknown", "A"]


def test_wrong_input_stores_nothing_and_shows_no_value(owned: App) -> None:
    for words, stdin, message in (
            (["A", "-"], "", "is empty"),
            (["A", "-"], "hunter2" * 9400, "at most 65536 bytes"),
            (["A=hunter2"], "", "exactly one of"),
            (["hunter2!", "A"], "", "NAME must have"),
            (["A", "-hunter2"], "", "write -- before"),
            (["A", "hunter2", "--signature", "0x12"], "", "--salt go together"),
            (["--env-file", "-"], "A=1\nB=hunter2#3\n", "line 2 has a #"),
            (["--env-file", "-"], "A=hunter2\n\nA=2\n", "line 3 sets the same name as line 1"),
            (["--env-file", "-"], "# hunter2\n", "has no line NAME=VALUE"),
            (["--env-file", "-"], "".join(f"N{i}=hunter2\n" for i in range(257)), "at most 256 names")):
        done = owned.ctl("secret", "set", *words, stdin=stdin, code=USAGE)
        assert message in done.stderr and "hunter2" not in done.stdout + done.stderr, done.stderr
    assert "needs a signature" in run(*owned.where, "secret", "set", "A", "1", code=USAGE).stderr
    assert "has no app 77" in owned.ctl("secret", "list", "--app-id", 77, code=MISSING).stderr
    run("--server", owned.node.info["rpc"], "--server-wallet", Wallet().text, "--app-id", owned.id,
        "--identity", owned.key, "secret", "set", "A", "1", code=PERMISSION)
    assert owned.names() == []


def test_an_env_file_needs_one_signature(owned: App) -> None:
    example, = blocks("docs/developers/secrets.md#store-a-secret", "sh")
    more = "".join(f"NAME_{i:026}=value {i}\n" for i in range(252))
    path = owned.dir / ".env"
    path.write_bytes(("\ufeff" + example + more).replace("\n", "\r\n").encode())
    shown = run(*owned.where, "secret", "set", "--env-file", path, "--show-text").stdout
    assert ":names=DATABASE_URL,PASSWORD," in shown and "postgres" not in shown and owned.names() == []
    run(*owned.presign("secret", "set", "--env-file", path))
    assert len(owned.ctl("secret", "list").stdout.splitlines()) == 256
    assert [read(owned.conn, name).value for name in ("DATABASE_URL", "PASSWORD", "GREETING")] == [
        b"postgres://app@db.example/main", b"pa$$w#rd\\", b"two\nlines"]
    assert read(owned.conn, "SIGNING_KEY").value.count(b"-\nMC4") == 1


def test_a_failure_halfway_says_what_was_stored(make_node: Any) -> None:
    node = make_node(MAX_APP_STORAGE=65536, MAX_VALUE_SIZE=41000)
    file = f"A={'a' * 40000}\nB={'b' * 40000}\nC=c\n"
    done = run("--dev-dir", node.dir, "secret", "set", "--env-file", "-", "--json", stdin=file,
               code=OTHER)
    report = json.loads(done.stdout)
    assert [(item["name"], item["result"]) for item in report["secrets"]] == [
        ("A", "stored"), ("B", "unchanged"), ("C", "unchanged")]
    assert "MAX_APP_STORAGE" in report["error"]["message"]
    done = run("--dev-dir", node.dir, "secret", "set", "D", "d" * 41000, code=USAGE)
    assert "MAX_VALUE_SIZE" in done.stderr
    node.stop()
    node.start()
    stored, = json.loads(run("--dev-dir", node.dir, "secret", "list", "--json").stdout)["secrets"]
    assert (stored["name"], stored["set_by"]) == ("A", node.wallet)


def test_a_large_secret_survives_a_lost_connection(owned: App) -> None:
    wire = FrayedWire(owned.node.rpc[1], 30000)
    with wire.listener:
        owned.ctl("secret", "set", "A", "a" * 60000, "--server", f"127.0.0.1:{wire.port}")
    assert wire.has_cut and read(owned.conn, "A").value == b"a" * 60000


def test_a_repeated_request_undoes_nothing(owned: App) -> None:
    (owned.dir / ".env").write_text("A=old\nB=old\n")
    old = owned.presign("secret", "set", "--env-file", owned.dir / ".env")
    delete = owned.presign("secret", "delete", "A")
    owned.ctl("secret", "set", "A", "new")
    assert run(*old, code=CONDITION).stdout.split() == ["unchanged", "A", "stored", "B"]
    assert run(*old, code=CONDITION).stdout.split() == ["unchanged", "A", "stored", "B"]
    run(*delete, code=CONDITION)
    assert read(owned.conn, "A").value == b"new"
    owned.ctl("secret", "delete", "B")
    assert "B was deleted by a request that was issued later" in run(*old, code=CONDITION).stderr
    assert owned.names() == ["A"]
    (owned.dir / ".env").write_text("A=old\nB=other\n")
    run(*old, code=PERMISSION)


def test_requests_as_the_reference_describes_them(owned: App) -> None:
    salt, values = os.urandom(16), [b"one", b"two"]
    digests = b"".join(hashlib.sha256(salt + value).digest() for value in values)
    values_hash, now = hashlib.sha256(digests).digest(), int(time.time())

    def call(method: str, **fields: Any) -> Any:
        def attempt() -> list[Any]:
            try:
                with owned.node.connect() as conn:
                    return [conn.call("OwnerService/" + method, **fields)]
            except CallError as error:
                if error.code != UNAVAILABLE:
                    raise
                return []
        return eventually("the owner is read", attempt)[0]

    registry = call("GetOwner", app_id=owned.id).kms_registry.hex()

    def store(issued_s: int = now, until: int = now + 600, app_id: int = owned.id,
              **changes: Any) -> Any:
        text = (f"NovaKMS:SetSecrets:v1:{harness.CHAIN_ID}:0x{registry}:app={app_id}:names=A,B:"
                f"values={values_hash.hex()}:issued={issued_s}000:{until}")
        signed = {"until": until, "signature": owned.owner.sign(text.encode())}
        return call("SetSecret", **{
            "authorization": {"app_id": owned.id, "issued_unix_ms": issued_s * 1000, "pass": signed},
            "names": "A,B", "values_hash": values_hash, "digests": digests, "salt": salt, "index": 1,
            "value": b"two", **changes})

    other = hashlib.sha256(salt + b"other").digest()
    refusals: list[tuple[int, str, dict[str, Any]]] = [
        (PERMISSION_DENIED, "not the value that was signed", {"value": b"other"}),
        (PERMISSION_DENIED, "not the value that was signed", {"index": 0}),
        (PERMISSION_DENIED, "not the value that was signed", {"value": b"other", "digests": other * 2}),
        (PERMISSION_DENIED, "is not the app's owner", {"names": "A,C"}),
        (PERMISSION_DENIED, "is not the app's owner", {"app_id": owned.id + 1}),
        (PERMISSION_DENIED, "needs the signature", {"authorization": None}),
        (PERMISSION_DENIED, "has expired", {"issued_s": now - 600, "until": now - 300}),
        (PERMISSION_DENIED, "ahead of this node's clock", {"issued_s": now + 3600, "until": now + 7200}),
        (PERMISSION_DENIED, "within 2 days of issued", {"issued_s": now - 2 * DAY_S}),
        (INVALID_ARGUMENT, "only 2 names", {"index": 2}),
        (INVALID_ARGUMENT, "digests 32 for each name", {"digests": digests[:32]}),
        (INVALID_ARGUMENT, "salt must have 16", {"salt": b"short"})]
    for code, message, changes in refusals:
        with fails(code, message):
            store(**changes)
    for method in "CreateKey", "DescribeKey", "DisableKey", "EnableKey", "DeleteSecret":
        with fails(INVALID_ARGUMENT, "name"):
            call(method, authorization={"app_id": owned.id, "pass": {"until": now}})
    with fails(INVALID_ARGUMENT, "app_id"):
        call("GetOwner")
    assert owned.names() == []
    assert store().secret.name == "B" and read(owned.conn, "B").value == b"two"


# --- keys and permissions ---------------------------------------------------------------------------

def is_enabled(app: App) -> bool:
    try:
        return bool(app.conn.call("KeyService/Sign", name="k", version=1, input=b"m").signature)
    except CallError as error:
        assert error.code == FAILED_PRECONDITION
        return False


def test_the_owner_manages_keys(owned: App) -> None:
    created = json.loads(owned.ctl("key", "create", "k", "--type", "ed25519", "--json").stdout)
    assert created["created"] and is_enabled(owned)
    owned.ctl("key", "create", "k", "--type", "p256", code=CONDITION)
    assert "ed25519" in owned.ctl("key", "show", "k").stdout
    assert [k["name"] for k in json.loads(owned.ctl("key", "list", "--json").stdout)["keys"]] == ["k"]

    disable = owned.presign("key", "disable", "k", "--version", 1)
    owned.conn.call("KeyService/RotateKey", name="k")  # The application cannot void the signature.
    run(*disable)
    assert not is_enabled(owned)
    enable = owned.presign("key", "enable", "k", "--version", 1)
    run(*enable)
    run(*enable)
    run(*disable, code=CONDITION)
    assert is_enabled(owned)
    unused = owned.presign("key", "enable", "k", "--version", 1)
    owned.conn.call("KeyService/DisableKey", name="k", version=1)
    for request in enable, unused:
        assert "was disabled after" in run(*request, code=CONDITION).stderr
    assert not is_enabled(owned)


def test_an_older_enable_does_not_undo_a_repeated_disable(owned: App) -> None:
    owned.conn.call("KeyService/CreateKey", name="k", type="KEY_TYPE_ED25519")
    owned.conn.call("KeyService/DisableKey", name="k", version=1)
    enable = owned.presign("key", "enable", "k", "--version", 1)
    owned.conn.call("KeyService/DisableKey", name="k", version=1)
    assert "was disabled after" in run(*enable, code=CONDITION).stderr
    assert not is_enabled(owned)
    owned.ctl("key", "enable", "k", "--version", 1)
    assert is_enabled(owned)


def test_no_owner_has_the_powers_of_another(make_node: Any, tmp_path: pathlib.Path) -> None:
    node, kms_owner = make_node(), Wallet()
    with node.edit() as registry:
        next(app for app in registry["apps"] if int(app["id"]) == KMS_APP)["owner"] = kms_owner.text
    (tmp_path / "other").mkdir()
    victim, other = App(node, tmp_path), App(node, tmp_path / "other")
    app_owners = other.key, key_file(tmp_path / "kms.key", kms_owner)
    registry_owner = node.dir / "node.key"  # On a development node.
    where = "--server", node.info["rpc"], "--registry", node.registry_path
    with victim.conn, other.conn:
        victim.ctl("key", "create", "k", "--type", "ed25519")
        for key in *app_owners, registry_owner:
            for words in ("secret", "set", "A", "v"), ("key", "disable", "k", "--version", "1"):
                done = run(*victim.where, "--identity", key, *words, code=PERMISSION)
                assert "is not the app's owner" in done.stderr
        assert victim.names() == [] and is_enabled(victim)
    backup = "backup", tmp_path / "backup"
    run(*where, "--identity", registry_owner, *backup)
    for key in app_owners:
        assert "KMSRegistry's owner" in run(*where, "--identity", key, *backup, code=PERMISSION).stderr
        run(*where, "--identity", key, "derive", "p", code=PERMISSION)


def test_a_delegate_has_a_scope_and_loses_it_with_the_owner(owned: App) -> None:
    delegate = Wallet()
    key = key_file(owned.dir / "delegate.key", delegate)

    def permit(scope: str) -> pathlib.Path:
        owned.ctl("permit", delegate.text, "--scope", scope, "--out", owned.dir / scope)
        return owned.dir / scope

    def act(permission: pathlib.Path, *words: object, code: int | None = DONE) -> Done:
        return run(*owned.where, "--identity", key, "--permission", permission, *words, code=code)

    secrets, both = permit("secrets"), permit("secrets,keys")
    assert "has no permission" in run(*owned.where, "--identity", key, "secret", "list",
                                      code=PERMISSION).stderr
    act(secrets, "secret", "set", "A", "1")
    info = read(owned.conn, "A").secret
    assert (info.set_by, info.owner) == (delegate.address, owned.owner.address)
    assert "this call needs keys" in act(secrets, "key", "list", code=PERMISSION).stderr
    assert "this call needs secrets" in act(permit("keys"), "secret", "list", code=PERMISSION).stderr
    act(both, "key", "create", "k", "--type", "ed25519")
    act(both, "key", "disable", "k", "--version", 1)
    assert "never a delegate" in act(both, "key", "enable", "k", "--version", 1, code=PERMISSION).stderr
    assert not is_enabled(owned)

    widened = owned.dir / "widened"
    widened.write_text(secrets.read_text().replace("secrets", "secrets+keys"))
    assert "has not signed it" in act(widened, "key", "list", code=PERMISSION).stderr
    act(both, "secret", "list", "--app-id", 1001, code=PERMISSION)
    run("--dev-dir", owned.node.dir, "permit", delegate.text, "--out", owned.dir / "backups")
    assert "for backups" in act(owned.dir / "backups", "secret", "list", code=USAGE).stderr

    owned.set(owner=Wallet().text)
    act(both, "secret", "list", code=PERMISSION)
    owned.ctl("secret", "delete", "A", code=PERMISSION)
    assert read(owned.conn, "A").secret.owner == owned.owner.address
    owned.set(owner=owned.owner.text)
    owned.set(status="REVOKED")
    eventually("the app is revoked", lambda: "revoked" in owned.ctl("secret", "list", code=None).stderr,
               every_s=0.3)


# --- the agent --------------------------------------------------------------------------------------

PRINT_ENVIRONMENT = sys.executable, "-Ic", "import json, os; print(json.dumps(dict(os.environ)))"


def test_the_agent_waits_for_the_listed_secrets_and_passes_no_others(node: Node) -> None:
    def store(*words: str) -> None:
        run("--dev-dir", node.dir, "secret", "set", *words)

    store("FIRST", "outdated")
    store("NODE_OPTIONS", "--", "--require=evil")
    with Agent("--dev-dir", node.dir, "--secrets-env", "FIRST, SECOND,THIRD", "--", *PRINT_ENVIRONMENT,
               FIRST="inherited", KEPT="kept", NOVAKMS_SECRETS_ENV="NODE_OPTIONS") as agent:
        agent.logged(r"waiting for SECOND \(not set\), THIRD \(not set\)")
        store("SECOND", "610062", "--format", "hex")
        agent.logged(r"waiting for SECOND \(has a NUL byte")
        agent.kill()
        store("FIRST", "two\nlines=é")
        store("SECOND", "")
        agent.logged(r"waiting for THIRD \(not set\)\n")
        assert agent.process.poll() is None
        store("THIRD", "hunter2")
        seen = json.loads(agent.process.stdout.readline())
        assert [seen.get(name) for name in ("FIRST", "SECOND", "THIRD", "KEPT", "NODE_OPTIONS")] == [
            "two\nlines=é", "", "hunter2", "kept", None]
        assert not re.search("hunter2|outdated|lines", agent.log.read_text())


def test_the_agent_never_starts_the_application_without_its_secrets(node: Node) -> None:
    def agent(*words: str) -> Done:
        return subprocess.run([harness.program("novakms-agent"), "--dev-dir", str(node.dir), *words],
                              capture_output=True, text=True, timeout=harness.DEADLINE_S, check=False,
                              env=harness.plain_environment({"MISSING": "inherited"}))

    done = agent("--secrets-env", "MISSING", "--wait", "200ms", "--", "echo", "started")
    assert (done.returncode, done.stdout) == (125, "") and "is not started" in done.stderr
    for names in "", "A,A", "1A", "A=1", "a/b", "NOVAKMS_SOCKET", "A" * 129:
        assert agent("--secrets-env", names, "--", "true").returncode == USAGE, names
    assert agent("--secrets-env", "A", "--secrets-env", "B", "--", "true").returncode == USAGE
    assert "needs a COMMAND" in agent("--secrets-env", "A").stderr


# --- on chain ---------------------------------------------------------------------------------------

def test_a_multisig_owns_an_app_on_a_cluster(chain: Chain, tmp_path: pathlib.Path) -> None:
    signers = sorted((Wallet() for _ in range(3)), key=lambda signer: signer.address)
    multisig, app_id = chain.create("DevMultisig", *(signer.text for signer in signers)), SAMPLE_APP + 1
    chain.wait(chain.last)
    chain.rpc("anvil_impersonateAccount", multisig)
    chain.rpc("anvil_setBalance", multisig, hex(ETHER))

    def send(function: str, *values: object) -> object:
        return chain.rpc("eth_sendTransaction", {"from": multisig, "to": chain.apps,
                                                 "gas": hex(1_000_000),
                                                 "data": calldata(function, *values)})
    chain.wait(send("createAppWithId(uint256,address,string,address)", app_id, ZERO_ADDRESS, "",
                    ZERO_ADDRESS))

    def sign(text: str, count: int = 2) -> str:
        return "0x" + b"".join(signer.sign(text.encode()) for signer in signers[:count]).hex()

    with contextlib.closing(Cluster(chain, 2, START_WAIT_SECONDS="2")) as cluster:
        first, second = [("--server", f"127.0.0.1:{node.rpc_port()}", "--rpc-url", chain.url,
                          "--registry",
                          chain.apps, "--kms-app-id", KMS_APP, "--app-id", app_id)
                         for node in cluster.nodes]

        def presign(value: str, count: int = 2) -> tuple[object, ...]:
            shown = json.loads(run(*first, "secret", "set", "A", value, "--show-text", "--json").stdout)
            assert shown["owner"] == multisig
            return ("secret", "set", "A", value, "--issued", shown["issued"], "--salt", shown["salt"],
                    "--signature", sign(shown["text"], count))

        def settle(*words: object) -> int:
            """Repeats a command while its outcome is unknown."""
            return int(eventually("an outcome", lambda: [code for code in [
                run(*words, code=None).returncode] if code != UNKNOWN], every_s=0.3)[0])

        # The app has neither a version nor an instance yet.
        assert settle(*first, *presign("one signer", 1)) == PERMISSION
        older, newer = presign("older"), presign("newer")
        with concurrent.futures.ThreadPoolExecutor(2) as pool:
            codes = list(pool.map(lambda words: settle(*words), [(*first, *older), (*second, *newer)]))
        assert codes in ([DONE, DONE], [CONDITION, DONE])
        assert (settle(*second, *older), settle(*first, *newer)) == (CONDITION, DONE)

        delegate = Wallet()
        words = "permit", delegate.text, "--scope", "secrets"
        shown = json.loads(run(*first, *words, "--json").stdout)
        run(*first, *words, "--until", shown["until"], "--signature", sign(shown["text"]), "--out",
            tmp_path / "permit")
        assert settle(*second, "secret", "set", "B", "delegated", "--permission", tmp_path / "permit",
                      "--identity", key_file(tmp_path / "delegate.key", delegate)) == DONE

        # A permission that is approved on chain is public, but serves only its delegate.
        chain.approve(multisig, shown["text"], sign(shown["text"]))
        run(*first, *words, "--until", shown["until"], "--signature", "0x", "--out", tmp_path / "public")
        listing = *first, "secret", "list", "--permission", tmp_path / "public", "--identity"
        eventually("a list", lambda: settle(*listing, tmp_path / "delegate.key") == DONE, every_s=0.3)
        assert settle(*listing, key_file(tmp_path / "other.key", Wallet())) == PERMISSION
        assert settle(*first, *presign("not approved", 0)) == PERMISSION

        instance = Wallet()
        send("setVerifier(uint256,address)", app_id, chain.verifier)
        send("enrollVersion(uint256,string,bytes32,string)", app_id, "v1", B32(MEASUREMENT), "image")
        chain.wait(send(*chain.registration(instance.text, app_id)))
        for node in cluster.nodes:
            with node.connect_known(instance) as conn:
                a, b = read(conn, "A"), read(conn, "B")
            assert (a.value, "0x" + a.secret.set_by.hex()) == (b"newer", multisig)
            assert (b.value, b.secret.set_by, b.secret.owner) == (b"delegated", delegate.address,
                                                                  a.secret.owner)

        cluster.nodes[0].eventually("both nodes are voters", lambda: all(
            node.page("/status")[1]["cluster"]["seats"] == 2 for node in cluster.nodes))
        cluster.nodes[1].kill()
        done = run(*first, "secret", "delete", "A", "B", "--identity", tmp_path / "delegate.key",
                   "--permission", tmp_path / "permit", code=NOT_SERVED)
        assert done.stdout.split() == ["unchanged", "A", "unchanged", "B"]
