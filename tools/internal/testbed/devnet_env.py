# SPDX-License-Identifier: Apache-2.0
"""`tools/devnet env`: a directory and variables in which the manual's pages work as they are written.
Each person has their own files and anchor, as they would on their own machine."""
from __future__ import annotations

import pathlib
import shlex
import shutil

import devnet_folder
from attestation_lib import TEST_ROOT
from devnet_base import ROOT, Failure
from devnet_chain import ADMIN_KEY, PROGRAMS
from devnet_custody import HOMES, key_file, other_host, owner_key
from devnet_enclave import ROLE, SOURCE
from devnet_lib import Devnet

# The second account of anvil's well-known mnemonic.
DEVELOPER = "0x70997970C51812dc3A010C7d01b50e0d17dc79C8"
DEVELOPER_KEY = "0x59c6995e998f97a5a0044966f0945389dc9e86dae88c7a8412f4603b6b78690d"


def placeholders(net: Devnet) -> dict[str, str]:
    state = net.state
    values = {"0xAPP_REGISTRY": state["nova_app_registry"], "APP_ID": str(state["kms_app_id"]),
              "0xKMS_REGISTRY": state["kms_registry"], "BLOCK": "0",
              "0xMEASUREMENT": net.measurement(state["kms_app_id"], 1)}
    if state.get("plain"):
        values.update({"0xOWNER": net.chain.sender, "0xGENERATIONS": state["kms_generations"]})
        if net.nodes:  # Until then, the operator may still edit the folder.
            values["RULE"] = devnet_folder.rule(net, 1)
    return values


def shell_code(net: Devnet, home: pathlib.Path, files: dict[str, str], own: dict[str, str]) -> str:
    """Copies the files that the directory lacks. Returns shell code that enters it."""
    state = net.state
    (home / "anchors").mkdir(parents=True, exist_ok=True)
    origin = net.dir / HOMES / "operator/kms.origin"  # The operator passes it on once doctor saved it.
    if origin.exists():
        files = {**files, origin.name: str(origin)}
    for name, source in {**files, "kms.cluster": state["cluster_file"]}.items():
        if not (home / name).exists():
            shutil.copy(source, home / name)
    values = {"NOVAKMS_CLUSTER": home / "kms.cluster", "NOVAKMS_ANCHOR_DIR": home / "anchors",
              "NOVAKMS_ATTESTATION_ROOT": TEST_ROOT, "RPC_URL": state["rpc_url"], **own}
    if "client_port" in state:
        values["NOVAKMS_CLIENT_PORT"] = state["client_port"]
    if not state["direct"]:
        values["https_proxy"] = "http://" + state["proxy"]
    path = f"{pathlib.Path(state['programs']['novakmsctl']).parent}:{PROGRAMS}"
    return "\n".join([
        shlex.join(["cd", str(home)]),
        shlex.join(["export", *(f"{name}={value}" for name, value in values.items())]),
        f'export PATH={shlex.quote(path)}:"$PATH"',
        'devnet() { %s "$@"; }\n' % shlex.join([str(ROOT / "tools/devnet"), "--dir", str(net.dir)])])


def sender(net: Devnet, key: str) -> str:
    """A value for --send-with, in place of a hardware wallet."""
    return f"cast send --rpc-url {net.state['rpc_url']} --private-key {key}"


def enter(net: Devnet, custodian: int | None) -> str:
    """Prepares the directory of a custodian, or of the operator. Returns shell code that enters it."""
    state, url = net.state, net.state["rpc_url"]
    if custodian is None:
        keys = net.safe.key_files if "safe" in state else [str(owner_key(net.dir))]
        files = {pathlib.Path(key).name: key for key in keys}
        return shell_code(net, net.dir / HOMES / "operator", files,
                          {} if "safe" in state else {"SEND": sender(net, ADMIN_KEY)})
    if not key_file(net.dir, custodian).exists():
        raise Failure(f"there is no custodian {custodian}; enroll-version --custodians adds one")
    return shell_code(net, net.dir / HOMES / f"custodian-{custodian}",
                      {"key.txt": str(key_file(net.dir, custodian))},
                      {"NOVAKMS_RPC_URL": net.client_rpc_urls, "RPC1": url, "RPC2": other_host(url)})


def developer_values(net: Devnet) -> dict[str, str]:
    """The app id is that of the first app. The measurement is that of the newest node."""
    version = net.nodes[-1]["version"] if net.nodes else 1
    return {"OWNER": DEVELOPER, "APP_ID": str(net.state["kms_app_id"] + 1), "ROLE_ARN": ROLE,
            "MEASUREMENT": net.measurement(net.state["kms_app_id"], version)}


def enter_developer(net: Devnet, folder: pathlib.Path | None = None) -> str:
    """Like enter, for an application's owner on a plain devnet. Their directory gets a copy of the
    folder's application file, so that no real one is pinned to a devnet. The other files stay in the
    folder, where `enclave build` reads them."""
    home = net.dir / HOMES / "developer"
    home.mkdir(parents=True, exist_ok=True)
    if folder is not None:
        if not folder.is_dir() or home.resolve().is_relative_to(folder.resolve()):
            raise Failure(f"{folder} must be the application's own folder, outside the devnet's")
        home.with_name(SOURCE).write_text(str(folder.resolve()))
        for file in folder.glob("*.app"):
            if file.is_file() and not (home / file.name).exists():
                shutil.copy(file, home)
    if not (home / "owner.key").exists():
        (home / "owner.key").touch(0o600)
        (home / "owner.key").write_text(DEVELOPER_KEY[2:] + "\n")
    return shell_code(net, home, {}, {**developer_values(net), "SEND": sender(net, DEVELOPER_KEY),
                                      "NOVAKMS_RPC_URL": net.state["rpc_url"]})


def show(net: Devnet, custodian: int | None) -> None:
    print(enter(net, custodian), end="")
    for name, value in placeholders(net).items():
        print(f"echo '{name:15} {value}'")


def show_developer(net: Devnet, folder: pathlib.Path | None) -> None:
    home = net.dir / HOMES / "developer"
    if folder is not None and folder.resolve() == home.resolve():  # The command was repeated.
        folder = None
    print(enter_developer(net, folder), end="")
    if folder is not None:
        print("echo", shlex.quote(f"Edit your programs in {folder}. The devnet keeps its own copy of "
                                  f"the application file in {home}."))
    for name, value in developer_values(net).items():
        print(f"echo '{name:15} {value}'")
