# SPDX-License-Identifier: Apache-2.0
"""Runs the example in each SDK's README. test_languages.py has the SDKs' other tests."""
import pytest

import sdk_app
import sdk_keys
from harness import Node
from sdk_drivers import Project, agent, blocks, first_key


@pytest.fixture(scope="module")
def project(tmp_path_factory: pytest.TempPathFactory) -> Project:
    return Project(tmp_path_factory.mktemp("project"))


@pytest.mark.parametrize("language,folder", [("python", "python"), ("ts", "typescript"), ("go", "go")])
def test_the_example(project: Project, node: Node, language: str, folder: str) -> None:
    source, = blocks("src/sdk/%s/README.md" % folder, language)
    with agent(node, project.dir / "agent" / language, "--app", sdk_app.write_file(project.dir)) as path:
        printed = project.run_example(language, source, NOVAKMS_SOCKET=path).lower().split()
    assert printed[0] == sdk_keys.address_of(sdk_app.wallet_key("users#did%3Aprivy%3Aabc"))
    assert first_key(node) in printed
