# SPDX-License-Identifier: Apache-2.0
"""The cluster file, and a custodian's folder. The tests of the folder are one story, in their order."""
import json
import pathlib
import re

import pytest

from devnet_chain import KMS_APP_ID
from harness import ROOT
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
    user.init(*start)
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
