# SPDX-License-Identifier: Apache-2.0
"""The cluster file, and a custodian's folder. The tests of the folder are one story, in their order."""
import json
import pathlib
import re
import shutil

import pytest

from devnet_chain import KMS_APP_ID, SAMPLE_APP_ID
from harness import ROOT, eventually
from test_anchor import await_reason, edit, without
from test_approval import NOBODY
from users import User, small_world

CODE, ADDRESS = "0x" + "c0" * 32, "0x" + "12" * 20


class FileUser(User):
    """Has a copy of the devnet's cluster file instead of the three variables."""

    def __init__(self, world, home, number=1):
        super().__init__(world, home, number)
        self.rpc = "--rpc-url", self.env.pop("NOVAKMS_RPC_URL")
        self.named = ("--registry", self.env.pop("NOVAKMS_REGISTRY"),
                      "--kms-app-id", self.env.pop("NOVAKMS_KMS_APP_ID"))
        self.text = pathlib.Path(world.cluster.net.state["cluster_file"]).read_text()
        self.file = home / "kms.cluster"
        self.file.write_text(self.text)
        self.env["NOVAKMS_CLUSTER"] = str(self.file)

    def change(self, name, value):
        self.file.write_text(re.sub(f"(?m)^{name}=.*\n", "", self.text) + f"{name}={value}\n")

    def check(self, *words, code=1):
        """Returns the verdict, and the causes of the problems."""
        found = json.loads(self.run("recovery", "check", "shares", *self.key, "--json", *words,
                                    code=code).stdout)
        return [found["verdict"], *(problem["cause"] for problem in found["problems"])]

    def give_folder(self, *words, code=0):
        return self.run("recovery", "give", "shares/", "--yes", *self.key, *self.witnesses, *words,
                        code=code)

    def init(self, *words, code=0):
        return self.run("cluster", "init", self.file, *self.rpc, *words, code=code)


@pytest.fixture(scope="module")
def world(tmp_path_factory):
    with small_world(tmp_path_factory.mktemp("world")) as made:
        yield made


@pytest.fixture
def user(world, tmp_path):
    return FileUser(world, tmp_path)


def test_init_needs_one_address_and_replaces_no_file(world, user):
    state = world.cluster.net.state
    start = "--kms-generations", state["kms_generations"]
    assert "check app" not in user.init(*start).stderr
    assert "exists" in user.init("--kms-registry", state["kms_registry"], code=1).stderr
    assert user.file.read_text() == user.text
    user.file.unlink()
    for wrong in ((), ("--kms-registry", ADDRESS), ("--kms-generations", state["kms_registry"]),
                  (*start, "--kms-registry", ADDRESS), (*start, "--chain-id", 1),
                  (*start, "--registry", ADDRESS), (*start, "--rpc-url", state["rpc_url"] + "/'")):
        user.init(*wrong, code=2)
        assert not user.files()
    lines = json.loads(user.init(*start, "--json").stdout)["dockerfile"].splitlines()
    assert lines == [f"ARG NOVA_KMS_{name}={str(state[key]).lower()}" for name, key in (
        ("CHAIN_ID", "chain_id"), ("APP_ID", "kms_app_id"), ("APP_REGISTRY", "nova_app_registry"),
        ("REGISTRY", "kms_registry"), ("GENERATIONS", "kms_generations"))]
    assert all(line.split("=")[0] + "=" in (ROOT / "Dockerfile").read_text() for line in lines)
    assert world.cluster.node(1)["url"] in user.run("nodes").stdout


@pytest.mark.parametrize("app_id,warning", [(4949, "has no app"), (SAMPLE_APP_ID, "dappContract")])
def test_init_warns_of_a_wrong_app_id(world, user, app_id, warning):
    net = world.cluster.net
    registry, = net.make("deploy", NOVA_APP_REGISTRY_PROXY=net.state["nova_app_registry"])
    net.make("set-app-id", CONTRACT_ADDRESS=registry, KMS_APP_ID=str(app_id))
    user.file.unlink()
    assert warning in user.init("--kms-registry", registry).stderr


def test_init_writes_the_build_files_and_keeps_the_users_values(world, user):
    net = world.cluster.net
    registry, = net.make("deploy", NOVA_APP_REGISTRY_PROXY=net.state["nova_app_registry"])
    assert "Helios" in user.init("--kms-registry", registry, code=2).stderr
    net.make("set-app-id", CONTRACT_ADDRESS=registry, KMS_APP_ID="4949")
    user.file.unlink()
    assert "top of your clone" in user.init("--kms-registry", registry).stdout
    dockerfile, listed = user.home / "Dockerfile", user.home / "src/node/keys/custodians.txt"
    released = (ROOT / "Dockerfile").read_bytes().replace(b"\n", b"\r\n")
    dockerfile.write_bytes(released)
    assert "custodians.txt" in user.init("--kms-registry", registry, code=1).stderr
    assert dockerfile.read_bytes() == released
    listed.parent.mkdir(parents=True)
    listed.write_text("# approval on\nneeded 2")
    printed = json.loads(user.init("--kms-registry", registry, "--json").stdout)
    written = dockerfile.read_bytes().decode().split("\r\n")
    assert printed["is_build_configured"] and written[-2].startswith("ENTRYPOINT")
    wanted = {line.lower() for line in printed["dockerfile"].splitlines()}
    lowered = {line.lower() for line in written}
    assert lowered - set(released.decode().lower().split("\r\n")) <= wanted <= lowered
    assert listed.read_text() == "approval on\n# approval on\nneeded 2"
    dockerfile.write_text(dockerfile.read_text().replace("NODE_HTTP_API=false", "NODE_HTTP_API=true"))
    chosen = dockerfile.read_bytes()
    assert "replace the lines" not in user.init("--kms-registry", registry).stdout
    user.file.unlink()
    assert "was not changed" in user.init("--kms-registry", net.state["kms_registry"]).stderr
    assert dockerfile.read_bytes() == chosen


def test_init_names_the_protections_that_a_cluster_with_a_secret_lacks(world, user):
    for name in "Dockerfile", "src/node/keys/custodians.txt":
        (user.home / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(ROOT / name, user.home / name)
    done = user.init("--kms-generations", world.cluster.net.state["kms_generations"])
    assert done.stdout.split()[-9::2] == ["off", "false", "true", "ON", "ON"]
    assert "approval is not on" in done.stderr and "somebody else chose" in done.stderr


def test_the_next_rpc_server_replaces_one_that_fails(world, user):
    good, bad = user.rpc[1], "http://" + world.cluster.node(1)["http"]
    for urls, warns in (f"{bad}/?a,b,{good}", True), (f"'{bad} {good}'", True), (f"{good},{bad}", False):
        user.change("rpc_url", urls)
        assert user.run("nodes").stderr.count("next RPC server") == warns
    user.file.unlink()
    user.rpc = "--rpc-url", f"{bad},{good}"
    user.init("--kms-registry", world.cluster.net.state["kms_registry"])
    assert f"{bad},{good}" in user.file.read_text()
    user.change("kms_registry", "0x5FbDB2315678afecb367f032d93F642f64180aa4")
    assert "checksum" in user.run("nodes", code=2).stderr


def test_ordinary_spellings_are_accepted(user):
    for text in ("\ufeff" + user.text.replace("\n", "\r\n"), user.text.strip().upper(),
                 re.sub("(.*)=(.*)", r'\n# note\n  \1 = "\2"  # note', user.text)):
        (user.home / "a b").write_bytes(text.encode())
        user.run("nodes", "--cluster", "a b\r")


def test_a_file_cannot_switch_a_check_off(user):
    for name, value in (("measurement", CODE), ("attestation_root", CODE), ("NOVAKMS_ANCHOR_DIR", "x"),
                        ("skip_attestation", 1), ("app_registry", "registry.json"), ("rpc_url", ""),
                        ("rpc_url", "file:///x"), ("kms_app_id", 0), ("CHAIN_ID", 1), ("rpc_url", "'")):
        user.change(name, value)
        assert "is invalid: line" in user.run("nodes", code=2).stderr
    for content in b"", user.text.encode("utf-16"), user.text.encode() + b"#" * 8192:
        user.file.write_bytes(content)
        assert "the cluster file" in user.run("nodes", code=2).stderr
    user.run("identity", "new", "key")


def test_the_users_own_options_are_never_overridden(world, user):
    node = world.cluster.node(1)
    pinned = "--server", node["url"], "--server-wallet", node["wallet"]
    for words in ("--kms-app-id", 7), ("--chain-id", 1), ("--registry", ADDRESS), pinned:
        user.run("nodes", "--cluster", user.file, *words, code=2)
    user.change("rpc_url", "http://" + node["http"])
    assert user.run("nodes", "--timeout", "300ms", code=None).returncode != 0
    user.run("nodes", *user.rpc)
    user.file.unlink()
    user.run("nodes", *pinned)


def test_a_file_neither_creates_nor_evades_nor_chooses_an_anchor(world, user):
    assert "never creates" in user.run("anchor", "add", CODE, code=4).stderr
    user.anchor("add", CODE, *user.named)
    assert "not in your anchor" in user.fetch(code=4).stderr
    user.anchor("add", world.measurement(1))
    for name, value in ("chain_id", 1), ("app_registry", ADDRESS), ("kms_app_id", 7):
        user.change(name, value)
        files = user.files()
        for done in user.fetch(code=4), user.approve(CODE, code=4), user.run("status", code=4):
            assert "which anchor applies" in done.stderr
        user.run("anchor", "add", CODE, code=4)
        user.run("anchor", "add", CODE, *user.named, code=4 if name == "chain_id" else 2)
        assert user.files() == files
    user.anchor("add", CODE, *user.named[:3], 7)
    user.change("kms_app_id", KMS_APP_ID)
    user.run("status")
    user.run("anchor", "remove", CODE, code=4)
    user.approve(CODE, code=4)
    user.fetch(*user.named)


def test_a_file_does_not_decide_where_a_share_goes(user):
    assert "only the cluster file vouches" in user.fetch().stderr
    assert "two independent" in user.run("recovery", "give", user.share(), *user.key, code=2).stderr
    user.change("kms_app_id", 7)
    assert "only to its own cluster" in user.give(code=4).stderr
    user.share().with_suffix(".txt").unlink()
    assert "your own records" in user.give("--without-text", code=2).stderr


def test_nothing_is_signed_for_another_contract_than_the_files(world, user):
    owner = "--identity", world.cluster.net.dir / "owner.key"
    for name, words in (("kms_registry", ("permit", ADDRESS, *owner, "--out", "made")),
                        ("kms_registry", ("permit", ADDRESS, "--request", "made")),
                        ("kms_registry", ("rotate", "--status")),
                        ("kms_generations", ("rotate", "--yes", *owner))):
        user.change(name, ADDRESS)
        assert f"{name} in the cluster file" in user.run(*words, code=4).stderr
        assert not (user.home / "made").exists()


def test_a_batch_replaces_no_other_file(user):
    user.run("permit", ADDRESS, "--request", "request")
    files = user.files()
    for name in user.file, "request":
        assert "not replaced" in user.run("rotate", "--status", "--safe-file", name, code=1).stderr
    assert user.files() == files


# --- the folder

@pytest.fixture(scope="module")
def pair(world, tmp_path_factory):
    users = [FileUser(world, tmp_path_factory.mktemp("home"), number) for number in (1, 2)]
    for one in users:
        one.anchor("add", world.measurement(1), *one.named)
        one.shares.mkdir()
    return users


def test_check_needs_an_intact_share_its_key_and_a_threshold(pair):
    first, second = pair
    first.fetch()
    assert second.check() == ["not_ready", "no_share", "threshold"]
    assert first.check() == ["not_ready", "threshold"]
    second.give_folder(code=3)
    second.fetch()
    files = first.files()
    assert "can recover" in first.run("recovery", "check", "shares", *first.key).stdout
    assert first.check(code=0) == ["ready"] and first.files() == files
    assert "unusable" in first.check(*second.key)
    assert first.check("--measurement", CODE, code=4) == ["unknown"]
    first.run("recovery", "check", "missing", *first.key, code=2)
    for damage in (lambda: first.share().write_bytes(files[first.share()][:-1]),
                   lambda: edit(first.share(), lambda text: text.replace("gfcombine", "curl"))):
        damage()
        assert first.check() == ["not_ready", "unusable"]
        first.fetch()


def test_a_bad_copy_does_not_hide_a_good_share(world, pair, user):
    contract = re.compile(world.cluster.net.state["kms_registry"], re.IGNORECASE)
    for folder in user.shares, user.shares / "list-00000000":
        shutil.copytree(pair[0].shares, folder)
    user.anchor("add", world.measurement(1), *user.named)
    bad = user.share()
    for damage in (lambda: bad.write_bytes(b"damaged"),
                   lambda: edit(bad, lambda text: contract.sub(ADDRESS, text)),
                   lambda: edit(bad, lambda text: without("text-tag", text))):
        damage()
        assert "using shares/list-00000000/" in user.give_folder().stderr
        shutil.copytree(pair[0].shares, user.shares, dirs_exist_ok=True)
    # Texts of an older release, of which the first names a contract that cannot be read.
    for share in user.shares.rglob("*.age"):
        edit(share, lambda text: without("[a-z]+-tag|measurement|approval", text))
    edit(bad, lambda text: contract.sub(ADDRESS, text))
    assert "no share is needed" in user.give_folder(code=5).stdout


def test_a_folder_of_an_older_release_on_a_new_machine(pair, user):
    shutil.copytree(pair[0].shares, user.shares)
    edit(user.share(), lambda text: without("text-tag|NovaAppRegistry|app-id", text))
    user.check(code=0)
    assert "your own records" in user.give_folder(code=2).stderr
    del user.env["NOVAKMS_CLUSTER"]
    assert "name no app" in user.give_folder(code=2).stderr
    assert "no share is needed" in user.give_folder(*user.named).stdout
    user.anchor("add", CODE, *user.named[:3], 7)
    assert user.check(*user.named, *user.rpc) == ["not_ready", "code"]
    user.give_folder(*user.named, code=2)


def test_check_and_give_follow_a_rotation(world, pair, tmp_path):
    first, net = pair[0], world.cluster.net

    def state(*words):
        return json.loads(first.run("rotate", "--json", *words, code=None).stdout)

    eventually("a rotation starts", lambda: state(
        "--yes", "--identity", net.dir / "owner.key").get("pending"), every_s=0.5)
    assert first.check() == ["not_ready", "no_pending"]
    for one in *pair, FileUser(world, tmp_path, 3):
        one.fetch()
    first.check(code=0)
    assert "using shares/share-1.age" in first.give_folder().stderr
    entry = eventually("it is ready", lambda: state("--status").get("transaction"), every_s=0.5)["entry"]
    net.append_generation(1, entry["hash"], entry["parent_hash"], entry["encrypted_parent"])
    eventually("the node switches", lambda: "Destroy" in first.fetch(*first.rpc, code=None).stdout,
               every_s=0.5)
    first.share(1).unlink()
    assert first.check() == ["not_ready", "old_generation"]
    assert "not the cluster file's" in first.fetch().stdout
    first.check(code=0)


def test_one_folder_holds_the_shares_of_two_lists(world, pair):
    first, net = pair[0], world.cluster.net
    listed = first.home / "custodians.txt"
    listed.write_text(world.custodians.file.read_text().replace(world.custodians.recipients[3], NOBODY))
    net.enroll_version(KMS_APP_ID)
    for one in pair:
        one.approve(world.measurement(2))
    net.add_nodes(version=2, settings={"RECOVERY_CUSTODIANS": str(listed)})
    world.cluster.await_ready(2)
    eventually("the new node has the data", lambda: "threshold" in first.check(), every_s=0.3)
    assert first.check() == ["not_ready", "old_list", "anchor_lapses", "threshold"]
    old = first.share(1).read_bytes()
    for one in first, *pair:
        assert "shares/list-" in one.fetch().stdout
    assert first.share(1).read_bytes() == old and len(list(first.shares.rglob("*.age"))) == 3
    first.check(code=0)


def test_folders_recover_the_cluster(world, pair):
    first, second = pair
    world.cluster.net.remove_node(world.cluster.node(1))
    world.cluster.kill(2)
    assert first.check("--timeout", "1s", code=5) == ["unknown"]
    world.cluster.start(2)
    await_reason(world, 2, "waiting for 2 of 3")
    del first.env["NOVAKMS_CLUSTER"]
    stray = first.shares / "share-1-generation-1-00000000.age"
    for suffix, source in [(end, first.share(1).with_suffix(end)) for end in (".age", ".txt")]:
        shutil.copy(source, stray.with_suffix(suffix))
    edit(stray, lambda text: without("text-tag", text).replace("app-id: ", "app-id: 1"))
    assert "several clusters" in first.give_folder(code=2).stderr
    # As after an abandoned rotation, it has the number of the generation on chain.
    edit(stray, lambda text: re.sub("(generation-keccak256: ).{8}", r"\g<1>00000000",
                                    text.replace("app-id: 1", "app-id: ")))
    first.give_folder("--without-text", code=2)
    first.give_folder("--measurement", CODE, code=4)
    done = first.give_folder("--json")
    assert json.loads(done.stdout).items() >= {"given": 1, "needed": 2, "is_recovered": False}.items()
    assert done.stderr.count("using ") == 2 and stray.name not in done.stderr
    second.share(1).write_bytes(b"damaged")
    assert second.give_folder().stdout.endswith("the master secret is back\n")


def test_only_a_cluster_without_a_secret_gets_the_settings_for_a_new_one(world, pair, user):
    net = world.cluster.net
    start = "--kms-generations", net.state["kms_generations"]
    assert "TAKEOVER" not in user.init(*start).stdout
    world.cluster.kill(2)
    change = net.state["kms_registry"], "setNovaAppRegistry(address)"
    net.chain.transact(*change, net.state["verifier"])
    assert "registry" in pair[1].check("--timeout", "1s")
    net.chain.transact(*change, net.state["nova_app_registry"])
    net.chain.transact(net.state["kms_registry"], "resetMasterSecretHash()")
    assert {"ARG NOVA_KMS_TAKEOVER=OFF", "ENV NODE_REQUIRE_TEE_KEY=true", "ENV NODE_HTTP_API=false",
            "approval on"} <= set(user.init(*start).stdout.splitlines())
    assert pair[1].check("--timeout", "1s") == ["not_ready", "no_share"]
