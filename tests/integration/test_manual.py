# SPDX-License-Identifier: Apache-2.0
"""Runs the commands and examples of the README, the tutorial and the cookbook."""
import hashlib
import json
import re
from collections.abc import Callable

import ecdsa
import pytest

import harness
import manual
from harness import ROOT, Node
from sdk_drivers import PYTHON, SDK, blocks, ctl, shell


@pytest.fixture(scope="module")
def reader(tmp_path_factory: pytest.TempPathFactory, node: Node) -> manual.Reader:
    """In place of pip, env/bin/python has the checkout's SDK, its pinned dependencies and the system's
    packages."""
    made = manual.Reader(tmp_path_factory.mktemp("reader"), node)
    made.run('"$SDK/setup" python; /usr/bin/python3 -m venv --without-pip env')
    site, = made.dir.glob("env/lib/*/site-packages")
    pinned, = PYTHON.parent.parent.glob("lib/*/site-packages")
    (site / "offline.pth").write_text(
        f"{SDK / 'python'}\n{SDK / 'python/testing'}\n{pinned}\n/usr/lib/python3/dist-packages\n")
    return made


def test_the_readmes_commands_and_program_use_one_wallet(reader: manual.Reader, node: Node) -> None:
    commands, = blocks("README.md", "sh")
    printed = shell(commands, reader.clone).split()
    address, signature = reader.run_recipes(blocks("README.md", "python")).split()
    wallet = ctl(node, "public-key", "wallet")
    assert printed[-1] == address == wallet["address"]
    key = ecdsa.VerifyingKey.from_string(bytes.fromhex(wallet["public_key"][2:]), ecdsa.SECP256k1)
    assert key.verify(bytes.fromhex(signature)[:64], b"paid in full", hashlib.sha256)


def test_the_tutorial(reader: manual.Reader) -> None:
    reader.follow_tutorial()


@pytest.mark.parametrize("dockerfile", blocks(manual.TUTORIAL, "dockerfile"),
                         ids=["python", "node", "go"])
def test_the_tutorials_entry_points_fit_the_agent(reader: manual.Reader, dockerfile: str) -> None:
    """sdk_install_static.py runs the other steps."""
    dockerfile = dockerfile.replace("\\\n", "")
    program, *words = json.loads(dockerfile.split("ENTRYPOINT")[1])
    options = words[:words.index("--"):2]
    assert program.endswith("/novakms-agent")
    assert options and set(options) <= set(reader.run("novakms-agent --help").split())
    assert words[words.index("--wait") + 1] == "1d"
    production = (ROOT / "Dockerfile").read_text()
    assert all("\nWORKDIR /" in text.split("\nFROM ")[-1] for text in (dockerfile, production))
    # The platform's runtime may apply USER, and only root can lock memory in an enclave.
    assert all("\nUSER " not in text for text in (dockerfile, production))
    for option, argument in ("--registry", "APP_REGISTRY"), ("--kms-app-id", "APP_ID"):
        assert f"ARG NOVA_KMS_{argument}={words[words.index(option) + 1]}\n" in production


def test_the_recipes_start_before_registration(reader: manual.Reader,
                                               make_node: Callable[[], Node]) -> None:
    dockerfile = blocks(manual.TUTORIAL, "dockerfile")[0].replace("\\\n", "")
    _, *options, _, _ = json.loads(dockerfile.split("ENTRYPOINT")[1])
    start, *recipes = blocks("docs/developers/cookbook-keys.md", "python")
    source = start + "".join(re.findall(r"^kms.create_key.*\n", "".join(recipes), re.M))
    source += "print(*(key.name for key in kms.list_keys()))"
    entrypoint = [harness.program("novakms-agent"), *options, f"{reader.dir}/env/bin/python", "-Bc",
                  source]
    assert {"cards", "wallet"} < set(manual.run_before_registration(entrypoint, make_node()).split())


def test_the_rust_page_shows_the_tested_program() -> None:
    source = (ROOT / "tools/stress/rust-example/src/main.rs").read_text()
    assert blocks("docs/developers/rust.md", "rust") == [source.split("\n", 1)[1]]


def test_the_cookbook(reader: manual.Reader) -> None:
    check = """if True:
        assert private_key is None
        assert next_invoice_number() == 3 and deposit("payment-18", 2) == 7
    """
    printed = reader.run_recipes([*manual.recipes(offline=True), check])
    assert re.fullmatch(r"paying ada with token (\d+)\npaying grace with token \1\nwriting the report\n",
                        printed)
    reader.run_test_recipe("-p novakms_testing.plugin")  # Only an installed package has entry points.
