# SPDX-License-Identifier: Apache-2.0
"""An application with an application file. Its agent starts once, and nobody does anything for it."""
from __future__ import annotations

import contextlib
import functools
import socket
from typing import Any, cast

import agent_process
import harness
from attestation_lib import CLIENT_ENVIRONMENT
from devnet_base import Failure, program, run
from devnet_chain import SAMPLE_APP_ID
from devnet_demo import note
from lifecycle_model import FILE_KEYS, Violation
from lifecycle_observe import DIGEST, call, signer
from lifecycle_site import DEADLINE_S, Site, eventually

USERS, CARDS = FILE_KEYS
SOCKET = "agent.sock"  # Relative, because a socket's path has at most 107 bytes.


@functools.cache
def has_application_files(build: str) -> bool:
    with contextlib.suppress(Failure):
        return "--app FILE" in run(program(build, "novakms-agent"), "--help")
    return False


class Application:
    """Both of its keys have a retired version 1, and a current version 2."""

    def __init__(self, site: Site, stores: bool = False) -> None:
        self.site, self.stores = site, stores
        self.is_started = False
        self.ciphertexts: dict[bytes, str] = {}  # One from each step, with its key's name.
        self.retired = b""

    def connect(self) -> socket.socket:
        sock = socket.socket(socket.AF_UNIX)
        sock.settimeout(DEADLINE_S)
        with contextlib.chdir(self.site.net.dir):
            sock.connect(SOCKET)
        return sock

    def start(self) -> None:
        site, state, generation = self.site, self.site.net.state, self.site.model.generation
        signers = call(site, site.nodes[0], "NodeService/GetStatus").statement_signers
        address, = (found.address for found in signers if found.generation == generation)
        versions = f"versions=1-2@{generation} current=2 retired=1"
        settings = {
            "format": 1, "app_id": SAMPLE_APP_ID, "app_registry": state["nova_app_registry"],
            **{name: state[name] for name in ("chain_id", "kms_app_id", "kms_registry")},
            "signer": "0x" + address.hex(), "signer_generation": generation,
            "derive_generation": generation, "derive_kdf": "nova-v2"}
        (site.net.dir / "novakms.app").write_text(
            "".join(f"{name}={value}\n" for name, value in settings.items())
            + f"key='{CARDS} xaes-256-gcm {versions}'\nkey='{USERS} secp256k1 per-user {versions}'\n")
        proxy = {"https_proxy": "http://" + state["proxy"]} if "proxy" in state else {}
        site.net.start_process("agent", [
            program(site.build, "novakms-agent"), "--app", "novakms.app", "--identity", str(site.app),
            "--rpc-url", site.net.client_rpc_urls],
            {**CLIENT_ENVIRONMENT, **proxy, "NOVAKMS_SOCKET": SOCKET})
        self.retired = eventually(lambda: bytes(call(
            site, site.nodes[0], "KeyService/Encrypt", name=f"{CARDS}@{generation}/xaes-256-gcm",
            version=1).ciphertext))
        self.is_started = True
        note(f"an application starts with a file of generation {generation}")

    def use(self, conn: Any) -> None:
        model = self.site.model
        for user in "ada", "grace":
            signed = conn.call("KeyService/Sign", name=f"{USERS}#{user}", input=DIGEST.encode())
            model.see_user(user, signer(signed.public_key, signed.signature))
        name = f"{CARDS}#{len(self.ciphertexts)}"
        if self.stores:
            conn.call("Put", key=name.encode(), value=name.encode(), durability="DURABILITY_QUORUM")
            model.data.values[name] = name
        made = conn.call("KeyService/Encrypt", name=name, plaintext=name.encode())
        self.ciphertexts[made.ciphertext] = name
        for ciphertext, name in self.ciphertexts.items():
            opened = conn.call("KeyService/Decrypt", name=name, ciphertext=ciphertext).plaintext
            model.require("file", opened == name.encode(), f"a ciphertext of {name} has changed")
        for method, fields in (("Sign", {"name": USERS + "#ada", "version": 1, "input": bytes(32)}),
                               ("Decrypt", {"name": CARDS, "ciphertext": self.retired})):
            try:
                conn.call("KeyService/" + method, **fields)
                model.see_retired_use(method, "")
            except harness.CallError as error:
                model.see_retired_use(method, error.message)

    def attempt(self) -> None:
        try:
            with agent_process.FrameConn(cast(Any, self)) as conn:  # It needs only connect().
                self.use(conn)
        except (harness.CallError, harness.Closed, OSError) as error:
            raise Violation("service", f"the application with a file fails: {error}") from None

    def check(self) -> None:
        """Call it while the cluster serves. The application starts when all nodes can prove a signer."""
        site, build = self.site, self.site.build
        if not self.is_started and site.version.build == build and has_application_files(build):
            self.start()
        if self.is_started:
            eventually(self.attempt)
            site.model.data.file_record_count = len(FILE_KEYS)
