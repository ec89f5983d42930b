# SPDX-License-Identifier: Apache-2.0
"""docs/developers/import-export.md as typed, with new keys of cast, OpenSSL and Solana's library. They
keep their addresses through a rotation and a total loss without a backup. The tests are one story."""
import hashlib
import json
import shlex
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from agent_process import Agent
from aws_port import Port
from key_files import ETHEREUM, KEY
from scenario import Done, await_serving, await_state, await_status, await_voters, members, run
from sdk_drivers import PYTHON, PYTHON_ENV, Project, blocks, shell
from users import User, small_world
from devnet_chain import cast

PAGE = "docs/developers/import-export.md#"
DIGEST = hashlib.sha256(b"hello").digest()
OTHER, USAGE, PERMISSION = 1, 2, 4
IMPORT = f"app key import --file key.hex --address {ETHEREUM} .import/"


class Story:
    def __init__(self, world: Any, home: Path) -> None:
        self.cluster, self.net, self.home = world.cluster, world.cluster.net, home
        self.custodians = [User(world, home / str(number), number) for number in (1, 2, 3)]
        self.user, self.project = User(world, home), Project(home)
        self.user.env["NOVAKMS_ANCHOR_DIR"] = str(home)
        self.owner = f" --identity {self.net.dir}/owner.key"
        self.binding = (f" --cluster {self.net.dir}/kms.cluster --app-id 1001 "
                        f"--measurement {world.measurement(1)}")
        (home / "password.txt").write_text("pass wörd\n")
        (home / "key.hex").write_text(KEY.hex())
        cast("wallet", "new", str(home), "keystore.json", "--unsafe-password", "pass wörd")
        self.treasury = cast("wallet", "address", "--keystore", str(home / "keystore.json"),
                             "--password-file", str(home / "password.txt"))
        self.payer = self.solana(
            "k = Keypair(); open('id.json', 'w').write(k.to_json()); print(k.pubkey())")
        self.sh("openssl ecparam -genkey -name prime256v1 -out private.pem\n"
                "openssl pkey -in private.pem -pubout -out public.pem")
        self.ctl("app init --new" + self.binding)
        self.ctl("anchor add " + world.measurement(1))
        self.fetch_shares()

    def solana(self, source: str) -> str:
        return run(PYTHON, "-c", "from solders.keypair import Keypair\n" + source, cwd=self.home,
                   env=PYTHON_ENV).stdout.strip()

    def sh(self, script: str) -> str:
        env = {name: value for name, value in self.user.env.items() if name.startswith("NOVAKMS_")}
        return shell(script, self.home, PAYER=self.payer, TREASURY=self.treasury, **env).strip()

    def ctl(self, line: str, code: int | None = 0) -> Done:
        return self.user.run(*shlex.split(line), code=code)

    def fetch_shares(self) -> None:
        for custodian in self.custodians:
            custodian.fetch()

    def rotation(self, words: str, state: str) -> Any:
        def attempt() -> Any:
            said = json.loads(self.ctl("rotate --json " + words, None).stdout)
            return said if said.get("state") == state else None
        return await_state("the rotation is " + state, attempt, *members(self.net), every_s=0.5)

    def agent(self) -> Agent:
        return Agent("--app", self.home / "novakms.app", "--identity", self.net.dir / "sample.key",
                     "--rpc-url", self.net.state["rpc_url"], "--aws-kms-port=0")

    def check_signatures(self) -> None:
        """Each key's own tool verifies them."""
        def sign(name: str, algorithm: str) -> bytes:
            return bytes(port.call("Sign", KeyId="alias/.import/" + name, Message=b"hello",
                                   MessageType="RAW", SigningAlgorithm=algorithm)["Signature"])

        with self.agent() as agent:
            port = Port(agent)
            for language in "python", "js", "go":
                signature = self.project.run_example(language, *blocks(PAGE + "sign-with-it", language),
                                                     NOVAKMS_SOCKET=agent.socket).strip()
                cast("wallet", "verify", "--no-hash", "--address", self.treasury, "0x" + DIGEST.hex(),
                     signature)
            r, s = (bytes.fromhex(signature[at:at + 64]).lstrip(b"\0") for at in (0, 64))
            der = sign("treasury", "ECDSA_SHA_256")
            assert r in der and s in der
            assert sign("payer", "ED25519_SHA_512").hex() == self.solana(
                "print(bytes(Keypair.from_json(open('id.json').read()).sign_message(b'hello')).hex())")
            (self.home / "signature").write_bytes(sign("tokens", "ECDSA_SHA_256"))
            self.sh("printf hello | openssl dgst -sha256 -verify public.pem -signature signature")


@pytest.fixture(scope="module")
def story(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Story]:
    with small_world(tmp_path_factory.mktemp("world")) as world:
        yield Story(world, tmp_path_factory.mktemp("home"))


def test_imported_keys_sign(story: Story) -> None:
    shown = story.sh(*blocks(PAGE + "import-a-key", "sh"))
    assert shown.count(story.treasury) == shown.count(story.payer) == 2
    story.check_signatures()
    assert "3 of the file's 3 keys" in story.ctl("app check --strict" + story.owner).stdout
    assert story.ctl("public-key .import/tokens --app novakms.app").stdout == (
        story.home / "public.pem").read_text()


def test_a_user_takes_a_wallet(story: Story) -> None:
    section = PAGE + "export-a-users-wallet"
    declare, prepare, decrypt = blocks(section, "sh")
    story.sh(declare)
    with story.agent() as agent:
        Port(agent)
        address = story.project.run_example("python", *blocks(section, "python"),
                                            NOVAKMS_SOCKET=agent.socket, RECIPIENT=story.sh(prepare))
    assert cast("wallet", "address", story.sh(decrypt)) == address.strip()
    assert address == story.ctl("public-key .export/users --user 42 --format address --app novakms.app "
                                "--app-id 1001" + story.owner).stdout


def test_a_file_without_the_imports_is_reported(story: Story) -> None:
    listing = story.ctl("key list --listing --app-id 1001" + story.owner).stdout
    (story.home / "keys").write_text(listing)
    made = story.ctl("app init --app adopted --from keys --kdf nova-v2 --generation 0" + story.binding)
    assert made.stderr.count("is left out") == 3 and "listing's 1 key" in made.stdout
    report = story.ctl("app check --app adopted --like novakms.app" + story.owner, OTHER).stdout
    assert report.count("restore its line") == report.count("app key import") == 3


def test_after_a_rotation(story: Story) -> None:
    story.rotation("--yes --generation 1" + story.owner, "waiting")
    story.fetch_shares()
    call, chain = story.rotation("--status", "ready")["transaction"], story.net.chain
    chain.confirm([chain.rpc("eth_sendTransaction",
                             {"from": chain.sender, "to": call["to"], "data": call["data"]})])
    story.rotation("--status", "idle")
    story.ctl("app pin" + story.binding)
    await_state("it is final", lambda: story.ctl(IMPORT + "later", None).returncode == 0, every_s=1)
    assert "is the same key" in story.ctl(IMPORT + "twice").stderr
    story.check_signatures()


def test_after_a_total_loss_without_a_backup(story: Story) -> None:
    story.fetch_shares()
    story.cluster.kill(1)
    story.cluster.start(1)
    node, = members(story.net)
    await_status("it collects shares", lambda shown: "waiting for 2" in json.dumps(shown), node)
    for custodian in story.custodians[:2]:
        custodian.give(generation=1)
    story.cluster.await_ready()
    story.ctl("recovery resume --yes" + story.owner)
    await_serving(node)
    await_voters(node)
    assert story.ctl("key list --app-id 1001" + story.owner).stdout == ""
    story.check_signatures()


def test_the_check_fails_until_the_old_imports_are_retired(story: Story) -> None:
    steps = json.loads(story.ctl("app check --json").stdout)["steps"]
    story.sh("\n".join(steps))
    assert story.ctl("app check --strict", OTHER).stdout.count("move the funds") == 3
    story.sh("\n".join(step[1:] for step in steps if step.startswith("#   novakmsctl")))
    story.ctl("app check --strict")


def test_a_later_entry_on_chain_stops_an_import(story: Story) -> None:
    signer = json.loads(story.ctl("app show --json").stdout)["signer"]
    story.net.append_generation(2, *("0x" + 32 * byte for byte in ("11", "22", "33")))
    assert "do not use" in story.ctl(IMPORT + "last", PERMISSION).stderr
    assert "--signer" in story.ctl(IMPORT + "last --signer " + ETHEREUM, USAGE).stderr
    assert "Imported" in story.ctl(IMPORT + "last --signer " + signer).stdout
