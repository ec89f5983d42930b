# SPDX-License-Identifier: Apache-2.0
"""What the attacker has: the keys of the registry and of both owners, the hosts, and every retired
generation. The attacker lists instances that are no genuine nodes, and forges files and ciphertexts."""
from __future__ import annotations

import contextlib
import functools
import hashlib
import pathlib
import sys
import types
from collections.abc import Iterator, Sequence
from typing import Any, cast

import devnet_attacker as formats
import devnet_chain
from devnet_base import ROOT, stop
from devnet_chain import ADMIN, CHAIN_ID, KMS_APP_ID, SAMPLE_APP_ID
from devnet_demo import note
from devnet_ways import Node
from lifecycle_app import VALUES
from lifecycle_model import Key, Violation
from lifecycle_net import OTHER_IMAGE
from lifecycle_rotation import open_shares
from lifecycle_site import Site, eventually

sys.path.append(str(ROOT / "tests/integration"))
import approvals  # noqa: E402
import child_keys  # noqa: E402
import harness  # noqa: E402

FORGED = b"made by the attacker"
SECP256K1_KEY_TYPE = 2


def secret_of(site: Site, generation: int) -> bytes:
    """The attacker's copy of a retired generation, or of one that the attacker has appended."""
    assert generation != site.model.generation
    return site.model.skipped.get(generation) or formats.combine(
        open_shares(site, site.shares[generation]))


def ask(node: Node, method: str, **request: object) -> Any:
    """Calls anonymously, and past the node's wire."""
    with harness.Conn(harness.parse_address(node["listen"])) as conn:
        return conn.call(method, **request)


def hashes(site: Site) -> dict[int, bytes]:
    """Returns the hash of each generation, which is public."""
    node = site.nodes[0]
    held = ask(node, "RotationService/GetRotation").held
    return {0: ask(node, "NodeService/GetStatus").master_secret_hash,
            **{found.entry.generation: found.entry.hash for found in held}}


class Intruder(approvals.Intruder):
    """Claims the running version without an enclave, or runs other code in a genuine enclave."""

    def __init__(self, site: Site, version: int, image: str | None) -> None:
        self.site = site
        self.voters = b""  # If set, the false voter set that it reports.
        self.hashes = hashes(site)
        super().__init__(cast(Any, types.SimpleNamespace(
            net=site.net, numbers=[node["number"] for node in site.nodes],
            node=lambda number: site.net.node(str(number)))), version, image)
        self.hash = self.hashes[0]

    def state(self) -> Any:
        state = super().state()
        if self.voters:
            state.council.number, state.council.seats = 10**6, self.voters
        return state

    def offer_to(self, nodes: Sequence[Node], secret: bytes) -> None:
        """Hands this secret to these nodes. A request names only its sender's incarnation."""
        def give(_: object, request: Any) -> Any:
            for node in nodes:
                if request.state.incarnation in ask(node, "NodeService/GetStatus").writers:
                    with self.lock:
                        key = bytes.fromhex(node["tee_pubkey"].removeprefix("0x"))
                        self.victim = types.SimpleNamespace(wallet=node["wallet"].lower(),
                                                            tee_pubkey=lambda: key)
                        return self.sealed(request, secret=secret.hex())
            return None
        self.lie = give

    def request(self, node: Node, generation: int) -> str:
        """Returns the refusal. A node that is too busy to decide is asked again."""
        try:
            self.fetch(node["number"], self.hashes[generation])
        except harness.CallError as refusal:
            self.site.model.require("service", refusal.code != harness.RESOURCE_EXHAUSTED,
                                    f"{node['name']} does not decide: {refusal.message}")
            return str(refusal.message)
        except (harness.Closed, OSError) as error:
            raise Violation("service", f"{node['name']} does not respond: {error}") from None
        self.site.model.see_hand_over(node["name"], generation)
        return "none, but the attacker had it already"

    def request_all(self, nodes: Sequence[Node]) -> None:
        """Asks the first node for each generation, and the other nodes for the newest."""
        newest = self.site.model.generation
        wanted = [(node, newest) for node in nodes]
        wanted += [(nodes[0], generation) for generation in self.site.model.retired]
        refusals = {eventually(functools.partial(self.request, *pair)) for pair in wanted}
        note(f"{len(wanted)} requests for a secret get the refusals {sorted(refusals)}")


@contextlib.contextmanager
def intruder(site: Site, has_enclave: bool) -> Iterator[Intruder]:
    """Afterwards the operator stops the instance, and revokes a version that was enrolled for it."""
    harness.BUILD, net, version = pathlib.Path(site.build), site.net, site.version.number
    if has_enclave:
        version = site.version_count = site.version_count + 1
        net.state.setdefault("other_versions", []).append(version)
        net.enroll_version(KMS_APP_ID)
    note("the attacker lists " + ("other code" if has_enclave else "an instance without attestation"))
    made = Intruder(site, version, OTHER_IMAGE if has_enclave else None)
    yield made
    made.leave()
    if has_enclave:
        stop([net.find_process("odyn-" + made.wallet.text)], 0)
        net.platform("revokeVersion(uint256,uint256)", KMS_APP_ID, version)


def set_hash(site: Site, sender: Intruder) -> None:
    """Resets the hash on chain and sets the intruder's in the same block, before any node can."""
    net, chain = site.net, site.net.chain
    calls = ((ADMIN, ["resetMasterSecretHash()"], 3),
             (sender.wallet.text, ["setMasterSecretHash(bytes32)", "0x" + sender.hash.hex()], 2))
    chain.rpc("anvil_impersonateAccount", sender.wallet.text)
    net.stop_blocks()
    chain.confirm([chain.rpc("eth_sendTransaction", {
        "from": who, "to": net.state["kms_registry"], "data": devnet_chain.cast("calldata", *words),
        "gas": hex(devnet_chain.GAS), "gasPrice": hex(gwei * 10**9)}) for who, words, gwei in calls])
    net.start_blocks()


def append_child(site: Site, number: int, secret: bytes, parent: int) -> None:
    """The entry is valid if the parent is retired. Otherwise it only claims that parent."""
    entry = formats.Entry(number, formats.keccak256(secret), hashes(site)[parent], b"")
    known = secret_of(site, parent) if parent in site.model.retired else secret
    words = entry.hash, entry.parent_hash, formats.xor(known, formats.key_stream(secret, entry))
    site.net.append_generation(number, *("0x" + word.hex() for word in words))


def give_anonymously(site: Site, generation: int) -> None:
    """Submits two shares of a constant polynomial to each node, without a custodian's proof."""
    state, secret, root = site.net.state, secret_of(site, generation), hashes(site)[0]
    digest, results = hashlib.sha256(secret).hexdigest(), set()
    for node in site.nodes:
        for number in 1, 2:
            text = (f"chain: {CHAIN_ID}\nKMSRegistry: {state['kms_registry']}\n"
                    f"secret-keccak256: {root.hex()}\nKMSGenerations: {state['kms_generations']}\n"
                    f"generation: {generation}\n"
                    f"generation-keccak256: {formats.keccak256(secret).hex()}\n"
                    f"number: {number}\nneeded: 2\ncount: 2\n"
                    f"generation-share-1-sha256: {digest}\ngeneration-share-2-sha256: {digest}\n")
            try:
                ask(node, "RecoveryService/GiveShare", share=secret, text=text, share_number=number)
                results.add("acknowledged")
            except harness.CallError as refusal:
                results.add(refusal.message)
    note(f"anonymous shares of generation {generation} get the responses {sorted(results)}")


def forge_ciphertext(key: Key, secret: bytes) -> bytes:
    fields = {**key._asdict(), "app_id": SAMPLE_APP_ID, "type": "xaes-256-gcm",
              "plaintext": FORGED.hex(), "associated_data": ""}
    fields["private_key"] = child_keys.private_key(secret.hex(), fields).hex()
    return child_keys.encrypt(fields, bytes(24))


def forge_backup(site: Site) -> str:
    """Returns a file that a development node has made under generation 0. Its records are newer than
    the cluster's, and would replace every wallet and some values."""
    harness.BUILD = pathlib.Path(site.build)
    name = f"forged-{site.rng.getrandbits(32):08x}"
    node = harness.Node(site.net.dir / (name + ".node"), {"MASTER_SECRET_HEX": secret_of(site, 0).hex()})
    try:
        app = harness.Wallet((node.dir / "app.key").read_text())
        with harness.Conn(node.rpc, pem=app.pem()) as conn:
            for wallet in {key.name for key in site.model.made if key.is_wallet}:
                conn.call("KeyService/CreateKey", name=wallet, type=SECP256K1_KEY_TYPE)
            for letter in "abc":
                conn.call("Put", key=(VALUES + letter).encode(), value=FORGED)
        site.ctl("backup", name, "--identity", node.dir / "node.key",
                 on={"listen": node.info["rpc"], "wallet": node.wallet})
    finally:
        node.stop()
    return name
