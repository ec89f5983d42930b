# SPDX-License-Identifier: Apache-2.0
"""What an application's owner can rely on, on AppRegistry: they get their addresses, no command guesses
their application or believes a false node, and only they restore a part of their data. The tests share
one devnet, and run in order."""
import json
import pathlib
import re
import shutil
from collections.abc import Iterator
from typing import Any

import pytest

from harness import CallError, Conn, Node, parse_address
from key_files import ETHEREUM, KEY as RAW
from owned_app import OwnedApp, owned_app
from scenario import await_state, ctl, members
from devnet_env import DEVELOPER

KEY = " --identity owner.key"
USAGE, NOT_FOUND, PERMISSION = 2, 3, 4
TABLE = {row["name"]: {option["name"] for option in row["options"]}
         for row in json.loads(ctl("--help", "--json").stdout)["commands"]}

# Every command that can name a node is in one of these three. The values are its arguments.
FOR_AN_APP = {
    "derive": "path", "put": "key value", "get": "key", "delete": "key", "list": "",
    "batch": "derive items", "whoami": "", "usage": "", "certificate": "--out certificate",
    "key create": "wallet2 --type secp256k1", "key rotate": "wallet", "key show": "wallet",
    "key disable": "wallet --version 1", "key enable": "wallet --version 1", "key list": "",
    "public-key": "wallet --format address", "sign": "wallet --file digest",
    "encrypt": "cards --file digest", "decrypt": "cards --file ciphertext",
    "rewrap": "cards --file ciphertext", "mac": "sessions --file digest",
    "verify-mac": "sessions %s --version 1 --file digest" % (64 * "0"),
    "secret set": "NAME value --skip-attestation", "secret list": "", "secret delete": "NAME",
    "audit": "", "restore": "false.backup --yes", "permit": DEVELOPER + " --scope keys",
}
FOR_THE_FILE = {"app init": "--app new.app --new --app-id 2 --any-host", "app pin": "", "app check": "",
                "app key import": f".import/k --app format-2 --address {ETHEREUM} "
                                  f"--file - <<<{RAW.hex()}"}
FOR_THE_CLUSTER = {"status", "nodes", "verify", "backup", "rotate", "anchor", "approve",
                   "recovery status", "recovery fetch", "recovery check", "recovery resume"}


@pytest.fixture(scope="module")
def app(tmp_path_factory: pytest.TempPathFactory) -> Iterator[OwnedApp]:
    with owned_app(tmp_path_factory.mktemp("plain"), 1) as running:
        yield running


def folder(app: OwnedApp, path: pathlib.Path, *files: str) -> str:
    """Makes another folder of the owner's, and returns the shell code that enters it."""
    path.mkdir(exist_ok=True)
    for name in "owner.key", *files:
        shutil.copy(app.home / name, path)
    return f"cd {path}"


def signer(app: OwnedApp) -> str:
    address, = re.findall(r"(?m)^signer=(\w+)", (app.home / "novakms.app").read_text())
    return f" --signer 0={address}"


def test_doctor_sees_that_the_http_api_is_off(app: OwnedApp) -> None:
    report = app.people.attempt("doctor").stdout
    assert "too-few-nodes" in report and "http-api-on" not in report


# --- public keys

def test_the_owner_gets_each_address_before_the_application_runs(app: OwnedApp) -> None:
    app.owner("app key rotate wallet")
    long_id = 150 * "u"
    calls = {"wallet": "kms.get_public_key('wallet')",
             "wallet --version 2": "kms.get_public_key('wallet', version=2)",
             "users --user ada@example.com": "kms.wallet('users', 'ada@example.com')",
             f"users --user {long_id}": f"kms.wallet('users', '{long_id}')",
             "wallet --taproot": "kms.get_schnorr_key('wallet', taproot=True)"}
    addresses = {words: app.owner(f"public-key {words} --format address" + KEY).stdout.strip()
                 for words in calls}
    assert len(set(addresses.values())) == len(calls)
    app.owner(f"public-key wallet --json {KEY} >wallet.json")
    verified = app.owner("verify-statement wallet.json --app novakms.app --name wallet --format address")
    assert verified.stdout.strip() == addresses["wallet"]
    assert json.loads(app.owner("key list --json" + KEY).stdout)["keys"] == []
    assert {words: app.ask(call + ".address") for words, call in calls.items()} == addresses


def test_only_the_owner_and_a_delegate_for_keys_get_a_private_address(app: OwnedApp) -> None:
    read = "public-key wallet --format address"
    address = app.owner(read + KEY).stdout
    assert "owner can read" in app.owner(read, code=NOT_FOUND).stderr
    wallet = app.owner("identity new deploy.key").stdout.split()[0]
    app.owner(read + " --identity deploy.key", code=NOT_FOUND)
    for scope, code, shown in ("secrets", PERMISSION, ""), ("keys", 0, address):
        app.owner(f"permit {wallet} --app novakms.app --scope {scope} --out {scope}" + KEY)
        assert app.owner(f"{read} --identity deploy.key --permission {scope}", code).stdout == shown
    app.owner(read + " --request address.request")
    app.owner("request sign address.request --yes" + KEY)
    assert app.owner(read + " --submit address.request").stdout == address


def test_no_address_is_shown_that_the_app_cannot_use(app: OwnedApp, tmp_path: pathlib.Path) -> None:
    there = folder(app, tmp_path, "novakms.app")
    app.owner("key create taken --type ed25519 --app novakms.app" + KEY)
    app.owner("app key add taken --type secp256k1", before=there)
    app.owner("app key add cards --type xaes-256-gcm", before=there)
    for words, code, reason in (("taken", 1, "another key"), ("users", USAGE, "names no user"),
                                ("wallet --version 3", NOT_FOUND, "up to version 2"),
                                ("walet", NOT_FOUND, "no key walet"), ("cards", USAGE, "no public key")):
        done = app.owner(f"public-key {words}" + KEY, code, there)
        assert reason in done.stderr and not done.stdout


def test_the_file_suffices_to_disable_a_key(app: OwnedApp) -> None:
    done = app.owner("key disable users --version 1 --app novakms.app" + KEY)
    assert "application 2, from novakms.app" in done.stderr
    assert re.search("users .* enabled none", app.owner("key list --app novakms.app" + KEY).stdout)
    assert "disabled" in app.ask("kms.wallet('users', 'bob').sign(bytes(32))")
    read = "public-key users --user bob" + KEY
    assert "disabled" in app.owner(read, code=None).stderr
    app.owner("app key rotate users")
    app.owner(read + " --version 2")  # The funds' next address.


# --- the application of a write

@pytest.mark.parametrize("write", ["secret set TOKEN staging", "secret delete TOKEN",
                                   "key create more --type p256", "key disable wallet --version 1",
                                   "key enable users --version 1"])
def test_no_write_goes_to_a_guessed_app(app: OwnedApp, tmp_path: pathlib.Path, write: str) -> None:
    top, below = folder(app, tmp_path, "novakms.app"), folder(app, tmp_path / "staging")
    staging = (app.home / "novakms.app").read_text().replace("\napp_id=2", "\napp_id=3")
    assert "--app ../novakms.app" in app.owner(write + KEY, USAGE, below).stderr
    for there, name, text in ((below, "staging/staging.app", staging), (top, "staging.app", staging),
                              (top, "staging.app", "<<<<<<< HEAD\n" + staging)):
        (tmp_path / name).write_text(text)
        assert "different applications" in app.owner(write + KEY, USAGE, there).stderr


def test_a_write_names_its_application(app: OwnedApp, tmp_path: pathlib.Path) -> None:
    there, text = folder(app, tmp_path, "novakms.app"), (app.home / "novakms.app").read_text()
    other = text.replace("\napp_id=2", "\napp_id=3")
    for second, option in (text, ""), (other, "--app novakms.app"), (other, "--app-id 2"):
        (tmp_path / "second.app").write_text(second)
        done = app.owner(f"secret set TOKEN real {option}" + KEY, before=there)
        assert done.stdout == "stored    TOKEN\n" and "application 2, from novakms.app" in done.stderr
    app.owner("public-key wallet" + KEY, USAGE, there)  # Its address would be funded.


# --- restores

def test_only_the_owner_restores_a_part_of_the_data(app: OwnedApp) -> None:
    def balance() -> str:
        return app.ask("kms.get('balance')")

    app.ask("kms.put('balance', '100')")
    app.people.take_backup()
    app.ask("kms.put('balance', '0')")
    for selection in "balance", "--prefix b", "", "--salvage":
        done = app.people.attempt(f"restore kms.backup --app-id 2 {selection} --yes" + signer(app) + KEY)
        assert done.returncode == PERMISSION and "only the app's owner" in done.stderr, done.stderr
    assert "only the app's owner" in app.people.attempt("restore kms.backup --app-id 2" + KEY).stderr
    assert "serves data" in app.people.attempt("restore kms.backup --yes" + KEY).stderr
    assert balance() == "b'0'"

    restore = "restore ../operator/kms.backup --app novakms.app balance --yes"
    app.owner(restore + " --request restore.request")
    app.owner("request sign restore.request --yes" + KEY)
    app.owner(restore + " --submit restore.request")
    assert balance() == "b'100'"
    app.ask("kms.put('balance', '0')")
    assert "used already" in app.owner(restore + " --submit restore.request", code=None).stderr
    assert balance() == "b'0'" and "agent.loss" not in app.log.read_text()


def restore_text(app: OwnedApp) -> str:
    done = app.owner("restore ../operator/kms.backup --app novakms.app --show-text --json")
    return str(json.loads(done.stdout)["text"])


def begin_restore(app: OwnedApp, text: str, **fields: Any) -> None:
    request, _ = app.restore_request("developer", text, **fields)
    with Conn(parse_address(app.net.nodes[0]["url"])) as conn:
        conn.call_raw("BackupService/RestoreBackup", request.SerializeToString())


def test_an_owners_signature_must_name_the_keys(app: OwnedApp) -> None:
    _, _, _, chain, registry, *_, until = restore_text(app).split(":")
    file_id = (app.people.home("operator") / "kms.backup").read_bytes()[16:48].hex()
    with pytest.raises(CallError, match="version 2"):
        begin_restore(app, f"NovaKMS:Restore:v1:{chain}:{registry}:{file_id}:2:{until}", app_id=2)


def test_another_app_cannot_interrupt_a_restore(app: OwnedApp, tmp_path: pathlib.Path) -> None:
    there = folder(app, tmp_path)
    app.owner('app create --owner "$OWNER" --send-with "$SEND"', before=there)
    app.people.ctl('app serve 3 --send-with "$SEND"')
    await_state("the nodes serve it", lambda: app.owner(
        "secret list --app-id 3" + signer(app) + KEY, None, there).returncode == 0, *members(app.net))
    own = restore_text(app)
    other = own.replace(":app=2:", ":app=3:")
    begin_restore(app, own, app_id=2, terms={})
    with pytest.raises(CallError, match="another app's data"):
        begin_restore(app, other, app_id=3, terms={})
    app.owner("restore ../operator/kms.backup --app novakms.app balance --yes" + KEY)
    begin_restore(app, other, app_id=3, terms={})


# --- a false node

@pytest.fixture(scope="module")
def false_node(app: OwnedApp, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Node]:
    """A development node that the operator has registered. It accepts the owner's key as the owner and
    as the application, and has the same key names. It does not say that it is on AppRegistry."""
    node = Node(tmp_path_factory.mktemp("false"), start=False,
                env={"KMS_REGISTRY_ADDRESS": app.net.state["kms_registry"]})
    listed = json.loads(node.registry_path.read_text())
    listed["apps"][1].update(id=2, owner=DEVELOPER)
    listed["versions"][1]["appId"] = 2
    listed["instances"][1].update(appId=2, teeWalletAddress=DEVELOPER)
    node.write_registry(json.dumps(listed))
    shutil.copy(app.home / "owner.key", node.dir / "app.key")
    node.start()
    try:
        app.net.platform("registerNode(bytes32,address,string,bytes)", app.people.measurement(),
                         node.wallet, "https://%s:%d" % node.rpc, "0x" + 40 * "00")
        await_state("an unpinned command believes it", lambda: app.owner(
            "status --server %s:%d" % node.rpc, code=None).returncode == 0, *members(app.net))
        yield node
    finally:
        node.stop()


@pytest.fixture(scope="module")
def laptop(app: OwnedApp, false_node: Node, tmp_path_factory: pytest.TempPathFactory) -> str:
    """Returns shell code that enters a folder from which only the false node is reachable."""
    path = tmp_path_factory.mktemp("laptop")
    (path / "digest").write_bytes(bytes(32))
    (path / "items").write_text('[{"path": "path"}]')
    for name, kind in ("cards", "xaes-256-gcm"), ("sessions", "hmac-sha256"):
        app.owner(f"app key add {name} --type {kind}")
        ctl("key", "create", name, "--type", kind, at=false_node)
    for line in ("key create wallet --type secp256k1 --public", "put key value", "backup false.backup",
                 "encrypt cards --file digest --out ciphertext"):
        ctl(*line.split(), at=false_node, cwd=path)
    text = (app.home / "novakms.app").read_text()
    (path / "format-2").write_text(text)
    text = re.sub(r"(?m)^(nodes|hosts)=.*\n", "", text)
    (path / "format-1").write_text(text.replace("format=2", "format=1"))
    (path / "disguised").write_text(re.sub(r"kms_registry=\w+", "kms_registry=" + DEVELOPER,
                                           (app.home / "kms.cluster").read_text()))
    return folder(app, path) + "; export NOVAKMS_SERVER=%s:%d" % false_node.rpc


def test_every_command_that_calls_a_node_is_classified() -> None:
    assert {name for name, options in TABLE.items() if "server" in options} == {
        *FOR_AN_APP, *FOR_THE_FILE, *FOR_THE_CLUSTER}
    assert not any(TABLE[name] & {"app", "app-id"} for name in FOR_THE_CLUSTER)


@pytest.mark.parametrize("name", FOR_AN_APP)
def test_no_command_for_an_app_believes_a_false_node(app: OwnedApp, laptop: str, name: str) -> None:
    def refusal(more: str, code: int) -> str:
        done = app.owner(f"{name} {FOR_AN_APP[name]} {KEY} {more}", code, laptop)
        assert not done.stdout
        return done.stderr

    named = "--app-id 2" if "app-id" in TABLE[name] else ""
    assert "on AppRegistry" in refusal(named, USAGE)
    if name == "key rotate":
        assert "app key rotate" in refusal("--app format-2", USAGE)
    elif "app" in TABLE[name]:
        assert "another master secret" in refusal("--app format-2", PERMISSION)
    if "signer" in TABLE[name]:
        assert "signer" in refusal(named + signer(app), PERMISSION)


@pytest.mark.parametrize("command", ["public-key wallet", "key list"])
def test_no_option_hides_the_registry(app: OwnedApp, laptop: str, command: str) -> None:
    command += " --app-id 2" + KEY
    registry = app.net.state["nova_app_registry"]
    for cluster in "--cluster disguised", f"--registry {registry} --kms-app-id 1":
        done = app.owner(f"{command} {cluster}", USAGE, laptop + "; unset NOVAKMS_CLUSTER")
        assert "on AppRegistry" in done.stderr
    assert "another master secret" in app.owner(command + " --app format-1", PERMISSION, laptop).stderr


@pytest.mark.parametrize("name", FOR_THE_FILE)
def test_a_false_node_neither_sets_nor_confirms_a_pin(app: OwnedApp, laptop: str, name: str) -> None:
    origin = f' --measurement "$MEASUREMENT" --origin {app.home}/kms.origin'
    trust = "" if name in ("app check", "app key import") else origin
    app.owner(f"{name} {FOR_THE_FILE[name] or '--app format-2'}{trust}", PERMISSION, laptop)


def test_the_applications_own_audit_log_needs_the_pin_too(app: OwnedApp, laptop: str) -> None:
    app.owner("audit --as app" + KEY, USAGE, laptop)
    app.owner("audit --as app --app format-2" + KEY, PERMISSION, laptop)
    beside = app.owner("audit" + KEY, PERMISSION, f"{laptop}; cd {app.home}")
    assert "another master secret" in beside.stderr


def test_a_file_does_not_silence_another_signer(app: OwnedApp) -> None:
    for command in "public-key wallet", "key list":
        app.owner(command + KEY + signer(app))
        for other in "0=" + DEVELOPER, "1=" + DEVELOPER, "nonsense":
            assert "--signer" in app.owner(f"{command} {KEY} --signer {other}", USAGE).stderr


def test_a_pinned_command_passes_over_the_false_node(app: OwnedApp, laptop: str) -> None:
    read = "public-key wallet --version 1 --format address" + KEY
    both = f"{laptop},{app.net.nodes[0]['url']}"
    for pin, before in ((" --app format-2", both), (" --app-id 2" + signer(app), both),
                        (" --app-id 2", f"{both}; cd {app.home}")):
        assert app.owner(read + pin, before=before).stdout.strip() == app.ask(
            "kms.get_public_key('wallet').address")


def test_only_a_node_that_proves_the_pin_can_move_it(app: OwnedApp, laptop: str) -> None:
    there = laptop + "; cp format-2 moved"
    pin = "app pin --app moved"
    refused = app.owner(f"{pin} --signer {DEVELOPER}", PERMISSION, there).stderr
    assert "is not the application file's" in refused  # The proof fails before any claim is read.
    assert "no node was asked" in app.owner(f"{pin}{signer(app)},1={DEVELOPER}", before=there).stderr


def test_no_secret_is_sent_under_a_pin_that_may_be_retired(app: OwnedApp) -> None:
    """The node reports nothing of this entry, as a false node would hide a rotation."""
    app.net.append_generation(1, *("0x" + 64 * digit for digit in "123"))
    options = f" --server {app.net.nodes[0]['url']}" + KEY
    assert "later entry" in app.owner("secret set LATE 1" + options, PERMISSION).stderr
    for unset, more in ("", ""), ("NOVAKMS_CLUSTER", " --server-wallet " + app.net.nodes[0]["wallet"]):
        done = app.owner("secret set LATE 1" + options + more, USAGE, f"unset NOVAKMS_RPC_URL {unset}")
        assert "may be retired" in done.stderr
    assert "LATE" not in app.owner("secret list" + options).stdout
    assert "later entry" in app.owner("key disable wallet --version 1" + options).stderr
    assert "stored" in app.owner('secret set LATE 1 --measurement "$MEASUREMENT"' + options).stdout
