# SPDX-License-Identifier: Apache-2.0
"""The operator's configuration folder on a plain devnet. The release's own parser reads it when the
first node of a version starts. Like an image, that version keeps the result."""
from __future__ import annotations

import pathlib
import shutil
import sys
from typing import TYPE_CHECKING

from devnet_base import ROOT, Failure, run
from devnet_custody import HOMES
from devnet_ways import chain_access, trust_roots

if TYPE_CHECKING:
    from devnet_lib import Devnet

sys.path.append(str(ROOT / "tools/release"))
import configuration  # noqa: E402
import image_store  # noqa: E402
from trust_roots import from_listing, strict_rule  # noqa: E402


def write(net: Devnet, is_strict: bool) -> None:
    """Does the work of `novakmsctl cluster init`, which cannot resolve the sources' names, and moves the
    devnet's custodians into the folder."""
    folder = net.dir / HOMES / "operator/kms.config"
    folder.mkdir(parents=True)
    values = {**trust_roots(net), **chain_access(net, {"wire": None})}
    (folder / configuration.SETTINGS).write_text(
        "".join(f"{name}={values.get(name, '')}\n" for name in configuration.ARGUMENTS))
    listed = pathlib.Path(net.state["settings"].pop("RECOVERY_CUSTODIANS")).read_text()
    (folder / configuration.CUSTODIANS).write_text(listed + "strict on\n" * is_strict)
    shutil.copy(net.state["sources_ca"], folder / configuration.AUTHORITIES)
    net.state.update(config=str(folder), config_by_version={})
    net.save()


def settings(net: Devnet, version: int) -> dict[str, str]:
    """Returns none on a devnet without a folder, whose user has set RECOVERY_CUSTODIANS."""
    if "config" not in net.state:
        return {}
    built = net.state["config_by_version"]
    if str(version) not in built:
        try:
            config = configuration.read(pathlib.Path(net.state["config"]), ROOT)
        except (image_store.Failure, OSError) as error:
            raise Failure(str(error)) from None
        built[str(version)] = config.development_env(net.dir / HOMES / f"build-{version}")
    return dict(built[str(version)])


def rule(net: Devnet, version: int) -> str:
    """Returns the value of --strict-rule that a custodian's verification would print, or "off"."""
    env = {**settings(net, version), **net.state["settings"]}
    listing = run("env", "-i", *(f"{name}={value}" for name, value in env.items()),
                  net.state["programs"]["nova-kms"], "--trust-roots")
    return strict_rule(from_listing(listing.encode()))
