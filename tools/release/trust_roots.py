# SPDX-License-Identifier: Apache-2.0
"""Reads what the node of an image trusts, without running it.

An image contains the output of its own `nova-kms --trust-roots`. Images of 0.4.0 and older do not, so
their values come from the node's constant data."""
import hashlib
import re
import struct
from pathlib import Path

Roots = dict[str, list[str]]  # The values by their label. A label that is missing is unknown.

LISTING = "/usr/share/doc/nova-kms/trust-roots.txt"
PUBLIC_ROOTS = Path("/usr/share/ca-certificates/mozilla")
DEFAULT_ROOTS = "src/lib/ethereum/default-roots.pem"
NOT_PUBLIC = "NOT A PUBLIC ROOT"
LISTING_BYTES_MAX = 1024 * 1024
CLUSTER = {"CHAIN_ID": "chain", "KMS_APP_ID": "app id", "NOVA_APP_REGISTRY_ADDRESS": "NovaAppRegistry",
           "KMS_REGISTRY_ADDRESS": "KMSRegistry", "KMS_GENERATIONS_ADDRESS": "KMSGenerations"}
SETTINGS = {**CLUSTER, "PINNED_GENERATION_HASH": "pin", "ATTESTATION_ROOT_SHA256": "attestation root",
            "ODYN_URL": "Odyn"}
# Only a strict build has these labels, so that other builds compare as equal with those of 0.5.0.
STRICT: Roots = {"strict": ["off"], "reviewed": [], "detached": []}
LINES = *STRICT, "approval", "threshold", "custodian", "source"
LABELS = (*SETTINGS.values(), *LINES, "CA")
RECIPIENT = r"age1[0-9a-z]{58}"


def normalize(value: str) -> list[str]:
    """Gives addresses and hashes one spelling. Zero means none."""
    if found := re.fullmatch(r"(?:0x)?([0-9a-f]{40,64})", value.lower()):
        return ["0x" + found[1]] if int(found[1], 16) else []
    return [value] if value else []


def pem_bodies(text: bytes) -> list[bytes]:
    """Returns every block, wherever it begins, so that none can hide in a comment."""
    return [b"".join(block.partition(b"-----END")[0].split()) for block in text.split(b"-----BEGIN")[1:]]


def host_of(url: str) -> str:
    return re.split("[:/?]", url.partition("://")[2])[0].lower().rstrip(".")


def default_roots() -> dict[bytes, str]:
    """Returns the names of the release's certificate authorities, from the verifier's own copy."""
    text = (Path(__file__).resolve().parents[2] / DEFAULT_ROOTS).read_bytes()
    names = re.findall(r"# (\S+)\s+-----BEGIN", text.decode())
    return dict(zip(pem_bodies(text), names, strict=True))


def authorities(pem: bytes) -> list[str]:
    """Names certificates by the release's list, or else by this machine's copy of Mozilla's."""
    names = {body: path.stem for path in PUBLIC_ROOTS.glob("*.crt")
             for body in pem_bodies(path.read_bytes())} | default_roots()
    # mbedTLS reads a file with an early NUL as one DER certificate, whatever PEM follows.
    bodies = [] if b"\0" in pem else pem_bodies(pem)
    return [names.get(body) or f"{NOT_PUBLIC} {hashlib.sha256(body).hexdigest()}"
            for body in bodies or [pem]]


def from_listing(data: bytes) -> Roots:
    if len(data) > LISTING_BYTES_MAX:
        return {}
    head, _, pem = data.partition(b"\n\n")
    roots: Roots = {"custodian": [], "source": []}
    for line in head.decode(errors="replace").split("\n"):
        name, _, value = line.partition("=")
        if name in SETTINGS or name in LINES:
            roots.setdefault(SETTINGS.get(name, name), []).extend(normalize(value.strip()))
    if roots.get("strict") == ["off"]:
        roots = {label: values for label, values in roots.items() if label not in STRICT}
    return {**roots, "CA": authorities(pem) if roots["source"] else []}


def strict_rule(roots: Roots) -> str:
    """Returns the value of novakmsctl's --strict-rule, which puts the build's rule into an anchor."""
    if roots.get("strict") != ["on"]:
        return "off"
    return ",".join((roots.get("pin") or ["none"]) + roots.get("reviewed", ["0"])
                    + roots.get("detached", []))


def fixed_setting(node: bytes, name: str) -> str:
    """Finds a struct config_row: the name's address, two more words, and the value's address. In the
    released programs, a string's address equals its offset in the file."""
    at = node.find(b"\0" + name.encode() + b"\0") + 1
    # The second word is a small enum, which tells the row from its relocation.
    rows = re.findall(re.escape(struct.pack("<Q", at)) + b".\0{7}.{8}(.{8})", node, re.S) if at else []
    if len(rows) != 1:
        return ""
    start = int.from_bytes(rows[0], "little")
    return node[start:start + 256].partition(b"\0")[0].decode(errors="replace")


def embedded_custodians(node: bytes) -> Roots:
    """Other data may adjoin the list's first line, so a doubtful approval counts as on."""
    texts = [text.replace("\r", "\n") for text in node.decode(errors="replace").split("\0")
             if "age1" in text and re.search(RECIPIENT, text)]
    if len(texts) != 1:
        return {}
    listed = dict(re.findall(rf"(?m)^[ \t]*({RECIPIENT})(.*)", texts[0]))
    if listed.keys() != set(re.findall(RECIPIENT, texts[0])):
        return {}
    return {"approval": ["on" if re.search(r"(?im)approval[ \t]+on\s*$", texts[0]) else "off"],
            "threshold": re.findall(r"(?im)^[ \t]*needed[ \t]+(\d+)", texts[0]),
            "custodian": [f"{key} {name.strip()}".strip() for key, name in listed.items()]}


def from_old_node(node: bytes) -> Roots:
    roots = {label: normalize(fixed_setting(node, name)) for name, label in SETTINGS.items()}
    if not roots["KMSRegistry"]:
        return {}
    if b"CHAIN_SOURCES" not in node:  # Otherwise somebody has removed the listing of a later release.
        roots.update(embedded_custodians(node), source=[], CA=[])
    return roots
