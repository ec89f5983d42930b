# SPDX-License-Identifier: Apache-2.0
"""The pytest fixtures. pytest loads this module through the package's entry point."""
import os
from collections.abc import Generator, Iterator, Mapping
from typing import TYPE_CHECKING, Any

import pytest

from ._dev_kms import DevKms

if TYPE_CHECKING:
    import novakms


@pytest.fixture
def kms_settings() -> Mapping[str, object]:
    """The node's settings, such as MASTER_SECRET_HEX. Override or parametrize this fixture."""
    return {}


@pytest.fixture
def kms_app() -> str | os.PathLike[str] | None:
    """The path of the application file, or None. Override or parametrize this fixture."""
    return None


@pytest.fixture
def dev_kms(kms_settings: Mapping[str, object],
            kms_app: str | os.PathLike[str] | None) -> Iterator[DevKms]:
    """A development node and agent for this test alone. NOVAKMS_SOCKET names the agent's socket."""
    with DevKms(kms_settings, app=kms_app) as started, pytest.MonkeyPatch.context() as patch:
        patch.setenv("NOVAKMS_SOCKET", started.socket)
        yield started


@pytest.fixture
def kms(dev_kms: DevKms) -> "novakms.Client":
    """A client of dev_kms: from novakms.connect with kms_app, and otherwise with nova-v2 and quorum."""
    return dev_kms.client()


@pytest.hookimpl(hookwrapper=True)  # type: ignore[misc]
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, Any, None]:
    """Adds the programs' log to the report of a failed test."""
    report = (yield).get_result()
    started = (getattr(item, "funcargs", None) or {}).get("dev_kms")
    if report.failed and isinstance(started, DevKms):
        report.sections.append(("log of nova-kms and novakms-agent", started.log()))
