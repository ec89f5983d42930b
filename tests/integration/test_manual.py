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


def test_the_readmes_commands_and_program(reader: manual.Reader, node: Node) -> None:
    (reader.clone / "app.py").write_text(blocks("README.md", "python")[0])
    commands = "".join(blocks("README.md", "sh")).replace("build/env/", f"{reader.dir}/env/")
    *_, signed, card = shell(commands, reader.clone).splitlines()
    address, signature = signed.split()
    wallet = ctl(node, "public-key", "users#ada@example.com", "--version", "1")
    assert address == wallet["address"] and card == "4111 1111 1111 1111"
    key = ecdsa.VerifyingKey.from_string(bytes.fromhex(wallet["public_key"][2:]), ecdsa.SECP256k1)
    assert key.verify(bytes.fromhex(signature)[:64], b"paid in full", hashlib.sha256)


def test_the_way_to_an_image_needs_no_manual_key_management() -> None:
    pages = "README.md", "docs/concepts.md", manual.TUTORIAL
    text = "".join((ROOT / page).read_text() for page in pages)
    assert re.findall(r"(?i)generation|kdf|durability|confirm.?reuse|selector|\w@\d", text) == []


@pytest.mark.parametrize("warning", ["rewind the store", "forge a grant", "test networks end",
                                     "to other contracts"])
def test_the_limits_that_can_cost_funds_are_named(warning: str) -> None:
    for page in "README.md", "docs/reference/security.md":
        assert warning in " ".join((ROOT / page).read_text().lower().split())


def test_the_tutorial(reader: manual.Reader) -> None:
    reader.follow_tutorial()


@pytest.mark.parametrize("dockerfile", manual.DOCKERFILES, ids=["python", "node", "go"])
def test_the_tutorials_images_need_only_the_application_file(dockerfile: str) -> None:
    """sdk_install_static.py builds and runs them."""
    program, *words = json.loads(dockerfile.split("ENTRYPOINT")[1])
    assert re.fullmatch("/.*/novakms-agent", program) and "\nCMD " not in dockerfile
    assert " ".join(words).replace(" --log-output", "").startswith(
        "--log-vsock 10001 --app /app/novakms.app --expose 8000 --egress 10000 --chdir /app "
        "--debug-without-keys -- ")
    assert re.search(r"\nWORKDIR /app\n(.*\n)*COPY .*novakms.app \./\n", dockerfile.split("FROM ")[-1])
    production = (ROOT / "Dockerfile").read_text()
    assert all("\nWORKDIR /" in text.split("\nFROM ")[-1] for text in (dockerfile, production))
    # The platform's runtime may apply USER, and only root can lock memory in an enclave.
    assert all("\nUSER " not in text for text in (dockerfile, production))


def test_the_agents_options_name_the_production_cluster() -> None:
    words = (ROOT / "docs/reference/manual-keys.md").read_text().split()
    production = (ROOT / "Dockerfile").read_text()
    for option, argument in ("--registry", "APP_REGISTRY"), ("--kms-app-id", "APP_ID"):
        assert f"ARG NOVA_KMS_{argument}={words[words.index(option) + 1]}\n" in production


def test_the_image_starts_before_registration(reader: manual.Reader,
                                              make_node: Callable[[], Node]) -> None:
    dockerfile = manual.DOCKERFILES[0].replace('"/app', f'"{reader.dir}')
    _, *words, _ = json.loads(dockerfile.split("ENTRYPOINT")[1])
    entrypoint = [harness.program("novakms-agent"), *words, "-Bc", *blocks("README.md", "python")]
    assert manual.run_before_registration(entrypoint, make_node()).endswith("4111 1111 1111 1111\n")


def test_the_cookbook(reader: manual.Reader) -> None:
    check = """if True:
        assert private_key is None
        assert next_invoice_number() == 3 and deposit("payment-18", 2) == 7
    """
    printed = reader.run_recipes([*manual.recipes(offline=True), check])
    assert re.fullmatch(r"paying ada with token (\d+)\npaying grace with token \1\nwriting the report\n",
                        printed)
    reader.run_test_recipe("-p novakms_testing.plugin")  # Only an installed package has entry points.
