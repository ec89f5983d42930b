# SPDX-License-Identifier: Apache-2.0
"""cluster init, doctor and app pin tell the released AppRegistry from every imitation, and a production
build for it insists on its protections."""
import contextlib
import json
import os
import pathlib
import re
import subprocess
from collections.abc import Iterator
from typing import Any

import pytest

from chain import B32, KMS_APP, Chain, calldata, encode, word
from chain_sources import Sources
from failing_server import NO_STATE, failing_server
from harness import CHAIN_ID, DEADLINE_S, ROOT, plain_environment, program
from wallets import keccak256

FACTORY = "0x4e59b44847b379578588920ca78fbf26c0b4956c"
RELEASED = bytes.fromhex((ROOT / "src/lib/registry/app-registry-1.hex").read_text())
CUSTODIANS = "src/node/keys/custodians.txt"
ADMINISTRATOR = "an administrator who can take the applications' keys"
SIGNER = "0=0x" + "11" * 20
Done = subprocess.CompletedProcess[str]


def created(creator: str, nonce: int) -> str:
    return "0x" + keccak256(b"\xd6\x94" + bytes.fromhex(creator[2:]) + bytes([nonce]))[12:].hex()


def create2(chain: Chain, salt: bytes, code: bytes) -> str:
    chain.wait(chain.send(FACTORY, "0x" + (salt + code).hex()))
    return "0x" + keccak256(b"\xff" + bytes.fromhex(FACTORY[2:]) + salt + keccak256(code))[12:].hex()


def deploy(chain: Chain, code: bytes = RELEASED) -> str:
    salt = B32(os.urandom(32))
    return create2(chain, salt, code + encode(chain.owner, salt))


def contracts_of(registry: str) -> dict[str, Any]:
    return {"app_registry": registry, "kms_app_id": 1, "kms_registry": created(registry, 1),
            "kms_generations": created(registry, 2)}


def view(chain: Chain, to: str, signature: str, *values: object) -> str:
    return str(chain.rpc("eth_call", {"to": to, "data": calldata(signature, *values)}, "latest"))


@pytest.fixture(scope="module")
def chain() -> Iterator[Chain]:
    with contextlib.closing(Chain()) as made:
        yield made


@pytest.fixture(scope="module")
def sources(chain: Chain) -> Iterator[Sources]:
    with Sources(chain) as made:
        yield made


@pytest.fixture(scope="module")
def genuine(chain: Chain) -> str:
    return deploy(chain)


class User:
    """Somebody in a clone of Nova KMS."""

    def __init__(self, home: pathlib.Path, chain: Chain, sources: Sources) -> None:
        self.home, self.rpc_url, self.sources = home, chain.url, sources
        for name in "Dockerfile", "src/node/config/chain-sources.pem", CUSTODIANS:
            (home / name).parent.mkdir(parents=True, exist_ok=True)
            (home / name).write_bytes((ROOT / name).read_bytes())

    def files(self) -> dict[pathlib.Path, bytes]:
        return {path: path.read_bytes() for path in self.home.rglob("*") if path.is_file()}

    def run(self, code: int, *words: object) -> Done:
        before = self.files()
        done = subprocess.run([program("novakmsctl"), *map(str, words)], cwd=self.home, text=True,
                              env=plain_environment({"HOME": str(self.home)}), capture_output=True,
                              timeout=DEADLINE_S, check=False)
        print(words, done.stdout, done.stderr)
        assert done.returncode == code
        assert code < 2 or self.files() == before
        return done

    def init(self, code: int, *words: object) -> Done:
        return self.run(code, "cluster", "init", "kms.cluster", "--timeout", "60s", "--rpc-url",
                        self.rpc_url, "--chain-sources", self.sources.urls, "--chain-ca",
                        self.sources.ca_file, *words)

    def receive(self, contracts: dict[str, object]) -> None:
        """Gets a cluster file from the operator."""
        values = {"chain_id": CHAIN_ID, "rpc_url": self.rpc_url, **contracts}
        (self.home / "given.cluster").write_text("".join("%s=%s\n" % item for item in values.items()))

    def doctor(self, *words: str) -> tuple[str, bool]:
        """Returns the kind of the registry, and whether that is a problem. No node runs."""
        report = json.loads(self.run(1, "doctor", "--cluster", "given.cluster", "--json", *words).stdout)
        return report["registry"], "registry-not-genuine" in [item["id"] for item in report["problems"]]

    def bind(self, code: int, *words: str) -> str:
        return self.run(code, "app", "init", "--new", "--cluster", "given.cluster", "--app-id", 2,
                        "--rpc-url", self.rpc_url, "--signer", SIGNER, *words).stderr

    def is_refused(self, contracts: dict[str, object], text: str) -> bool:
        """No option makes these contracts acceptable."""
        self.receive(contracts)
        assert text in self.run(1, "doctor", "--cluster", "given.cluster").stdout.replace("\n  ", " ")
        assert self.doctor("--new-cluster", "--administrator", "allow") == ("false", True)
        assert text in self.bind(4, "--origin", "kms.origin")
        return text in self.run(4, "app", "init", "--new", "--cluster", "given.cluster", "--app-id", 2,
                                "--rpc-url", self.rpc_url, "--administrator", "allow").stderr


@pytest.fixture
def user(tmp_path: pathlib.Path, chain: Chain, sources: Sources) -> User:
    return User(tmp_path, chain, sources)


def test_the_registrys_address_is_enough_for_a_protected_build(user: User, genuine: str) -> None:
    for names in ("--registry", genuine), ("--kms-registry", created(genuine, 1)):
        said = user.run(2, "cluster", "init", "kms.cluster", "--rpc-url", user.rpc_url, *names).stderr
        assert "needs --chain-sources" in said
    done = user.init(0, "--registry", genuine, "--json")
    assert "is the released AppRegistry, which has no administrator" in done.stderr
    shown = json.loads(done.stdout)
    assert shown.items() >= {**contracts_of(genuine), "registry": "genuine"}.items()
    assert shown["protections"] == {
        "approval": True, "NODE_REQUIRE_TEE_KEY": True, "NODE_HTTP_API": False,
        "NOVA_KMS_TAKEOVER": False, "NOVA_KMS_LEGACY": False}
    folder = user.home / shown["config"]
    assert f"\nCHAIN_SOURCES={user.sources.urls}\n" in (folder / "settings.env").read_text()
    assert (folder / "custodians.txt").read_text().endswith("\napproval on\nstrict on\n")
    assert (user.home / "Dockerfile").read_text() == (ROOT / "Dockerfile").read_text()
    written = user.files()
    user.init(0, "--registry", genuine)
    user.init(0, "--kms-registry", created(genuine, 1))
    assert user.files() == written

    (user.home / "kms.cluster").rename(user.home / "given.cluster")
    assert user.doctor() == ("genuine", False)
    said = user.bind(2)
    assert "needs --origin FILE" in said and "doctor --new-cluster" in said
    (folder / "custodians.txt").write_text("approval off\n")
    assert "refuses to start" in user.init(1, "--registry", genuine).stderr


def test_only_the_sources_of_this_clusters_folder_change(user: User, genuine: str) -> None:
    def change(code: int) -> str:
        before = user.files()
        said = user.run(code, "cluster", "init", "kms.cluster", "--timeout", "60s", "--chain-sources",
                        urls + "/new").stderr
        assert code == 0 or user.files() == before
        return said
    user.init(0, "--registry", genuine)
    file, urls = user.home / "kms.config/settings.env", user.sources.urls
    text = "\ufeff" + file.read_text().replace("\n", "\r\n").replace(
        f"CHAIN_ID={CHAIN_ID}", f'export CHAIN_ID = "{CHAIN_ID}" # Ours.')
    file.write_text(text)
    before = user.files()
    change(0)
    assert user.files() == {**before, file: text.replace(urls, urls + "/new").encode()}
    for name in ("CHAIN_ID", "KMS_APP_ID", "NOVA_APP_REGISTRY_ADDRESS", "KMS_REGISTRY_ADDRESS",
                 "KMS_GENERATIONS_ADDRESS"):
        file.write_text(re.sub(name + ".*", name + "=7", text))
        assert f"another {name} than" in change(1)
    assert "kms.config has another" in user.run(1, "doctor", "--cluster", "kms.cluster").stderr
    file.write_text(text)
    file.symlink_to(file.rename(user.home / "elsewhere"))
    assert "only regular files" in change(1)


def test_a_fork_of_the_cluster_gets_no_folder(user: User, genuine: str) -> None:
    file = user.home / "Dockerfile"
    file.write_text(re.sub("(?<=ARG NOVA_KMS_REGISTRY=).*", created(genuine, 1), file.read_text()))
    assert json.loads(user.init(0, "--registry", genuine, "--json").stdout)["config"] is None
    assert "NOVA_KMS_CHAIN_SOURCES=" + user.sources.urls in file.read_text()
    assert re.search(r"\nARG SNAPSHOT=\d{8}T", file.read_text())
    assert not (user.home / "kms.config").exists()


def test_modified_creation_code(user: User, chain: Chain) -> None:
    selector = keccak256(b"setRegistrar(address)")[:4]
    assert selector in RELEASED
    registry = deploy(chain, RELEASED.replace(selector, b"\xde\xad\xbe\xef"))
    assert "was not created from" in user.init(4, "--registry", registry).stderr
    assert "was not created from" in user.init(4, "--kms-generations", created(registry, 2)).stderr
    assert user.is_refused(contracts_of(registry), ADMINISTRATOR)


def test_a_constructor_that_plants_an_entry_and_returns_the_genuine_code(user: User,
                                                                         chain: Chain) -> None:
    salt, measurement, helper = B32(os.urandom(32)), B32(os.urandom(32)), "0x" + os.urandom(20).hex()
    chain.rpc("anvil_setCode", helper, "0x" + (RELEASED + encode(chain.owner, salt)).hex())
    # Runs the released constructor by DELEGATECALL, sets a key in each mapping, and returns the result.
    planting = "".join("60017f%s55" % keccak256(measurement + word(slot)).hex() for slot in range(4))
    constructor = "5f5f5f5f73%s5af450%s3d5f5f3e3d5ff3" % (helper[2:], planting)
    registry = create2(chain, salt, bytes.fromhex(constructor))
    assert int(view(chain, registry, "versionIdOf(bytes32)", measurement), 16) == 1
    honest = create2(chain, salt, RELEASED + encode(chain.owner, salt))
    code = chain.rpc("eth_getCode", registry, "latest")
    for nonce in 1, 2:
        code = code.replace(created(registry, nonce)[2:], created(honest, nonce)[2:])
    assert code == chain.rpc("eth_getCode", honest, "latest")
    user.init(4, "--registry", registry)
    assert user.is_refused(contracts_of(registry), "was not created from")


def test_a_registry_that_reports_the_deployment_of_a_genuine_one(user: User, chain: Chain,
                                                                 genuine: str) -> None:
    registry = deploy(chain)
    chain.rpc("anvil_setCode", registry, chain.rpc("eth_getCode", genuine, "latest"))
    assert view(chain, registry, "deployment()") == view(chain, genuine, "deployment()")
    user.init(4, "--registry", registry)
    assert user.is_refused(contracts_of(registry), "was not created from")
    assert user.is_refused({**contracts_of(genuine), "app_registry": registry}, "was not created from")


def test_the_genuine_registry_with_other_contracts(user: User, chain: Chain, genuine: str) -> None:
    kms = chain.create("KMSRegistry", genuine)
    chain.begin(kms, "setKmsAppId(uint256)", 1)
    generations = chain.create("KMSGenerations", created(genuine, 1))
    chain.run(genuine, "createApp(uint256)", 0)
    assert "does not use its KMSRegistry" in user.init(4, "--kms-registry", kms).stderr
    assert "does not use its KMSGenerations" in user.init(4, "--kms-generations", generations).stderr
    for change, part in (({"kms_registry": kms}, "KMSRegistry"), ({"kms_app_id": 2}, "app id"),
                         ({"kms_generations": generations}, "KMSGenerations"),
                         ({"kms_generations": ""}, "KMSGenerations")):
        assert user.is_refused({**contracts_of(genuine), **change}, "does not use its " + part)


def test_a_registry_like_the_platforms_is_a_note_unless_the_user_insists(user: User,
                                                                         chain: Chain) -> None:
    assert "no released AppRegistry at" in user.init(4, "--registry", chain.apps).stderr
    assert "no released AppRegistry at" in user.init(4, "--registry", "0x" + "12" * 20).stderr
    assert ADMINISTRATOR in user.init(4, "--kms-registry", chain.kms, "--administrator", "refuse").stderr
    assert ADMINISTRATOR in user.init(0, "--kms-registry", chain.kms).stderr
    assert ADMINISTRATOR in user.init(0, "--registry", chain.apps).stderr  # Only changes the sources.
    user.init(4, "--registry", chain.apps, "--administrator", "refuse")

    user.receive({"app_registry": chain.apps, "kms_app_id": KMS_APP, "kms_registry": chain.kms})
    assert user.doctor() == ("other", False)
    assert ADMINISTRATOR in user.run(1, "doctor", "--cluster", "given.cluster").stdout
    assert user.doctor("--administrator", "refuse") == ("other", True)
    assert user.doctor("--new-cluster", "--origin", "kms.origin") == ("other", True)
    user.run(2, "doctor", "--cluster", "given.cluster", "--ignore", "registry-not-genuine")
    assert "--administrator allow" in user.bind(4, "--origin", "kms.origin")
    assert ADMINISTRATOR in user.bind(4, "--administrator", "refuse")
    assert ADMINISTRATOR in user.bind(0)


@pytest.mark.parametrize("failure", [NO_STATE, {"result": None}])
def test_an_unreadable_chain_is_neither_answer(user: User, chain: Chain, genuine: str,
                                               failure: dict[str, object]) -> None:
    with failing_server(chain.url, "deployment()", failure) as user.rpc_url:
        user.receive(contracts_of(genuine))
        said = [user.init(5, "--registry", genuine).stderr, user.bind(5),
                user.run(5, "doctor", "--cluster", "given.cluster").stderr]
        user.receive({"app_registry": chain.apps, "kms_app_id": KMS_APP, "kms_registry": chain.kms})
        assert user.doctor() == ("unknown", False)
        said += [user.bind(5, "--origin", "kms.origin"),
                 user.init(0, "--kms-registry", chain.kms).stderr]
        assert all("the chain cannot be read" in text and "administrator" not in text for text in said)
        user.rpc_url += "," + chain.url
        user.receive(contracts_of(genuine))
        assert user.doctor() == ("genuine", False)


@pytest.mark.parametrize("flags", [["--check-config"], []])
def test_a_production_build_for_the_registry_needs_every_protection(flags: list[str]) -> None:
    done = subprocess.run([program("nova-kms-unprotected"), *flags], env=plain_environment(), text=True,
                          capture_output=True, timeout=DEADLINE_S, check=False)
    assert (done.returncode, done.stdout) == (2, "")
    for need in ("approval on", "NODE_REQUIRE_TEE_KEY=true", "NOVA_KMS_CHAIN_SOURCES",
                 "NOVA_KMS_LEGACY=OFF", "NOVA_KMS_APP_ID=1", "NOVA_KMS_GENERATIONS"):
        assert need in done.stderr


def test_a_production_build_with_every_protection_is_accepted() -> None:
    def check(value: str) -> Done:
        return subprocess.run([program("nova-kms-protected"), "--check-config"], text=True, check=False,
                              env=plain_environment({"NODE_REQUIRE_TEE_KEY": value}),
                              capture_output=True)
    assert check("true").returncode == 0
    assert "AppRegistry needs NODE_REQUIRE_TEE_KEY=true; " in check("false").stderr
