# SPDX-License-Identifier: Apache-2.0
"""The tests of src/sdk/install-check. They fetch the SDKs' dependencies as a user would, unpinned, and
so are not among those of tools/test."""
import re
from pathlib import Path
from typing import Callable

import pytest

import manual
import sdk_app
from harness import ROOT, Node, Wallet
from sdk_drivers import blocks, ctl, first_key, shell

# By folder: the example's language and file, what makes an empty project, and what runs the example.
PROJECTS = {
    "python": ("python", "app.py", "/usr/bin/python3 -m venv env; . env/bin/activate", "python app.py"),
    "typescript": ("ts", "app.mjs", "npm init --yes", "node app.mjs"),
    "go": ("go", "main.go", "go mod init app", "go run .")}
# Go takes no file: URL, so git is told that a name of no host means the local repository.
GO_REPOSITORY = "git.invalid/nova-kms"


@pytest.fixture(scope="module")
def packages(tmp_path_factory: pytest.TempPathFactory) -> Path:
    out = tmp_path_factory.mktemp("packages")
    shell('"$SDK/package" .; git init --bare --initial-branch=main nova-kms', out)
    shell('git push "$TO" HEAD:refs/heads/main', ROOT, TO=out / "nova-kms")
    return out


@pytest.mark.parametrize("way", [0, 1], ids=["package", "git"])
@pytest.mark.parametrize("folder", PROJECTS)
def test_installed_as_its_readme_says(node: Node, packages: Path, tmp_path: Path, folder: str,
                                      way: int) -> None:
    language, file, begin, run = PROJECTS[folder]
    page = "src/sdk/%s/README.md" % folder
    url = (packages / "nova-kms").as_uri()
    (tmp_path / file).write_text(blocks(page, language)[0])
    sdk_app.write_file(tmp_path)
    lines = [begin, blocks(page, "sh")[way],
             'novakms-agent --app novakms.app --dev-dir "$KMS" --socket "$PWD/a/socket" -- ' + run]
    printed = shell("\n".join(lines), tmp_path, KMS=node.dir, PACKAGES=packages,
                    REPOSITORY=GO_REPOSITORY if folder == "go" else url, GIT_ALLOW_PROTOCOL="file:https",
                    GIT_CONFIG_COUNT="1", GIT_CONFIG_KEY_0="url.%s.insteadOf" % url,
                    GIT_CONFIG_VALUE_0="https://" + GO_REPOSITORY)
    assert first_key(node) in printed.split()


@pytest.mark.parametrize("runner", ["vitest@2.1.9", "jest@29.7.0"])
def test_the_test_helper_in_other_runners(packages: Path, tmp_path: Path, runner: str) -> None:
    source = blocks(manual.TESTING, "ts")[0]
    sdk_app.write_file(tmp_path)
    if runner.startswith("vitest"):
        (tmp_path / "app.test.mjs").write_text(source.replace("node:test", "vitest"))
    else:
        source = re.sub(r"import (.*) from (.*);", r"const \1 = require(\2);", source)
        (tmp_path / "app.test.js").write_text(re.sub(r".*node:test.*", "", source))
    printed = shell(f"""echo {{}} >package.json
                        npm install "$PACKAGES"/novakms-*.tgz "$PACKAGES"/testing/*.tgz {runner}
                        node_modules/.bin/{runner.partition("@")[0]} 2>&1""",
                    tmp_path, PACKAGES=packages, CI="1", NO_COLOR="1")
    assert re.search(r"Tests:? +1 passed", printed), printed


def test_the_tutorial_and_the_whole_cookbook(make_node: Callable[[], Node], tmp_path: Path) -> None:
    node = make_node()  # The recipes expect an empty store.
    reader = manual.Reader(tmp_path, node)
    reader.run("PATH=/usr/bin:$PATH\n" + manual.INSTALL + blocks(manual.COOKBOOK, "sh")[0])
    reader.follow_tutorial()
    reader.run('env/bin/pip install "$CLONE/src/sdk/python/testing" pytest')
    reader.run_test_recipe()
    check = "assert Account.recover_transaction(signed.raw_transaction) == account.address"
    key = ctl(node, "derive", "wallets/ethereum", "--context", "treasury", "--kdf", "nova-v2")["key"]
    printed = reader.run_recipes([*manual.recipes(offline=False), check])
    assert printed.split()[0].lower() == "0x" + Wallet(key).address.hex()


@pytest.mark.parametrize("extra", ["ethereum", "statement"])
def test_an_extra_installs_what_its_module_needs(packages: Path, tmp_path: Path, extra: str) -> None:
    use = {"ethereum": "", "statement": ".keccak(b'')"}[extra]  # Keccak loads its backend on first use.
    shell(f"""/usr/bin/python3 -m venv env
          env/bin/pip install "$(echo "$PACKAGES"/novakms-*.whl)[{extra}]"
          env/bin/python -c "import novakms.{extra}; novakms.{extra}{use}" """,
          tmp_path, PACKAGES=packages)


def test_the_go_ethereum_adapter_is_installed_as_the_readme_says(packages: Path, tmp_path: Path) -> None:
    page = "src/sdk/go/README.md"
    (tmp_path / "main.go").write_text(blocks("docs/developers/named-keys.md#recipes", "go")[0])
    for_go_1_19, = re.findall(r"With Go 1.19, .* `(.*)`", (ROOT / page).read_text())
    shell("\n".join(["go mod init app", for_go_1_19, blocks(page, "sh")[-1], "go vet ."]), tmp_path,
          PACKAGES=packages)
