# SPDX-License-Identifier: Apache-2.0
"""Reads a cluster's configuration folder (docs/reference/configuration-folder.md).

A custodian gets the folder from the operator, and reads it as root. So each file is read once, and no
byte of it is copied: the build gets texts that are written anew from the parsed values. Comments,
spelling and later changes therefore cannot reach the image. No message quotes a value.

This is the folder's only parser. novakmsctl only replaces lines (commands/cluster/folder.c)."""
import base64
import contextlib
import dataclasses
import datetime
import os
import re
import ssl
import stat
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

import trust_roots
from image_store import Failure
from verdicts import escape

SETTINGS, CUSTODIANS = "settings.env", "custodians.txt"
AUTHORITIES, BLOBS = "chain-sources.pem", "blobs.sha256"
FILES = SETTINGS, CUSTODIANS, AUTHORITIES, BLOBS
EMBEDDED = {CUSTODIANS: "src/node/keys/custodians.txt", AUTHORITIES: "src/node/config/chain-sources.pem"}
FILE_BYTES_MAX = 512 * 1024
# The day of Debian's packages for this release. Move it with each release.
RELEASE_SNAPSHOT = "20270101T000000Z"
LATEST = "latest"

FIXED_ARGUMENTS = {"NOVA_KMS_LEGACY": "OFF", "NOVA_KMS_TAKEOVER": "OFF"}
FIXED_ENV = {"NODE_REQUIRE_TEE_KEY": "true", "NODE_HTTP_API": "false"}
FIXED_NAMES = {*FIXED_ENV, "NODE_CONNECTIONS_MAX"}  # The Dockerfile's stage "enclave" sets the last.


class Rule(NamedTuple):
    pattern: str
    allowed: str  # Completes "must be ...".


NUMBER = Rule(r"[1-9]\d{0,17}", "a positive number")
ADDRESS = Rule(r"(?i)0x(?!0{40})[0-9a-f]{40}", "a contract's address: 0x and 40 hex digits")
HASH = Rule(r"(?i)(0x)?(?!0{64})[0-9a-f]{64}", "a generation's hash: 0x and 64 hex digits")
SWITCH = Rule("on|off", "on or off")
URL = r"https://[-\w.]*[A-Za-z0-9]\.?(:\d{1,5})?([/?]((?!://)[-\w.:/?=&%+~])*)?"
VALUE = Rule(r"[-\w.:/?=&%+~,@*\[\]]*", "made of letters, digits and -_.:/?=&%+~,@*[]")
PIN, SOURCES, SNAPSHOT = "PINNED_GENERATION_HASH", "CHAIN_SOURCES", "SNAPSHOT"
# The settings that become the Dockerfile's build arguments. All others become the node's variables.
ARGUMENTS = {
    "CHAIN_ID": ("NOVA_KMS_CHAIN_ID", NUMBER),
    "KMS_APP_ID": ("NOVA_KMS_APP_ID", NUMBER),
    "NOVA_APP_REGISTRY_ADDRESS": ("NOVA_KMS_APP_REGISTRY", ADDRESS),
    "KMS_REGISTRY_ADDRESS": ("NOVA_KMS_REGISTRY", ADDRESS),
    "KMS_GENERATIONS_ADDRESS": ("NOVA_KMS_GENERATIONS", ADDRESS),
    SOURCES: ("NOVA_KMS_CHAIN_SOURCES", Rule(
        rf"(?!.*[^,]{{257}}){URL}(,{URL}){{2,4}}",
        "3 to 5 https:// URLs, each of at most 256 letters, digits and -_.:/?=&%+~")),
    PIN: ("NOVA_KMS_PINNED_GENERATION", HASH),
    SNAPSHOT: ("SNAPSHOT", Rule(rf"\d{{8}}T\d{{6}}Z|{LATEST}", f"a time such as {RELEASE_SNAPSHOT}")),
}
OPTIONAL = PIN, SNAPSHOT
# The lines of custodians.txt beside the custodians. The node checks the result again, in the build.
KEYWORDS = {"approval": Rule("on", "on"), "needed": Rule("[2-9]|1[0-6]", "from 2 to 16"),
            "strict": SWITCH, "reviewed": Rule(r"[1-9]?\d|1[01]\d|12[0-8]", "from 0 to 128"),
            "detached": HASH}
DEFAULTS = "strict off", "reviewed 0"
CUSTODIAN_COUNT_MAX = DETACHED_COUNT_MAX = 16
NAME_BYTES_MAX, LINE_LEN_MAX = 63, 4096
BECH32 = "qpzry9x8gf2tvdw0s3jn54khce6mua7l"
# An editor or a terminal would show other lines than those that count.
CONTROLS = re.compile("[\0-\x08\x0b-\x1f\x7f-\x9f\u2028-\u202e\u2066-\u2069]")


class Line(NamedTuple):
    path: Path
    number: int
    text: str  # Trimmed, and not empty.

    def error(self, message: str) -> Failure:
        return Failure(f"{self.path}, line {self.number}: {message}")

    def check(self, name: str, value: str, rule: Rule) -> str:
        """Returns the value in its one spelling."""
        if not re.fullmatch(rule.pattern, value, re.A):
            raise self.error(f"{name} must be {rule.allowed}")
        return trust_roots.normalize(value)[0] if rule in (ADDRESS, HASH) else value

    def claim(self, name: str, seen: dict[str, "Line"]) -> None:
        if seen.setdefault(name, self) is not self:
            raise self.error(f"it repeats the entry of line {seen[name].number}")


@dataclasses.dataclass
class Configuration:
    settings: dict[str, str]  # Without the empty ones.
    lines: dict[str, Line]  # Where each setting stands.
    texts: dict[str, str]  # Of the EMBEDDED files.
    blobs: dict[str, str] | None  # SHA-256 by name. None before the operator's first build.

    def arguments(self) -> dict[str, str]:
        snapshot = self.settings.get(SNAPSHOT, RELEASE_SNAPSHOT)
        values = {**self.settings, SNAPSHOT: "" if snapshot == LATEST else snapshot}
        return {**{argument: values.get(name, "") for name, (argument, _) in ARGUMENTS.items()},
                **FIXED_ARGUMENTS}

    def env(self) -> dict[str, str]:
        return {**{name: value for name, value in self.settings.items() if name not in ARGUMENTS},
                **FIXED_ENV}

    def embed(self, source: Path) -> None:
        """Replaces the two data files in a copy of the release."""
        for name, path in EMBEDDED.items():
            (source / path).parent.mkdir(parents=True, exist_ok=True)
            (source / path).unlink(missing_ok=True)
            (source / path).write_bytes(self.texts[name].encode())

    def development_env(self, directory: Path) -> dict[str, str]:
        """Returns the variables with which a development node acts like the image's. Writes the files
        that they name below the directory."""
        self.embed(directory)
        return {**{name: value for name, value in self.settings.items() if name != SNAPSHOT},
                **FIXED_ENV, "RECOVERY_CUSTODIANS": str(directory / EMBEDDED[CUSTODIANS]),
                "CHAIN_SOURCES_CA_FILE": str(directory / EMBEDDED[AUTHORITIES])}


def read_lines(path: Path) -> list[Line]:
    """Follows no link, and opens no pipe or device. Raises Failure or OSError."""
    # O_PATH names the file without opening it, so it cannot be exchanged after the check.
    handle = os.open(path, os.O_PATH | os.O_NOFOLLOW)
    try:
        if not stat.S_ISREG(os.fstat(handle).st_mode):
            raise Failure(f"{path} must be a regular file, and not a link")
        with open(f"/proc/self/fd/{handle}", "rb") as file:
            data = file.read(FILE_BYTES_MAX + 1)
    except OSError as error:
        raise Failure(f"{path} cannot be read: {error.strerror}") from None
    finally:
        os.close(handle)
    if len(data) > FILE_BYTES_MAX:
        raise Failure(f"{path} is larger than {FILE_BYTES_MAX} bytes")
    lines = []
    for number, raw in enumerate(data.splitlines(), 1):
        try:
            text = raw.decode()
        except UnicodeDecodeError:
            raise Line(path, number, "").error("save the file as UTF-8") from None
        line = Line(path, number, text.replace("\ufeff", "").strip())
        if CONTROLS.search(text):
            raise line.error("it has a control character; save the file as plain text in UTF-8")
        if len(text) > LINE_LEN_MAX:
            raise line.error(f"it is longer than {LINE_LEN_MAX} characters")
        if re.search("(?i)AGE-SECRET-KEY-|PRIVATE KEY-----", text):
            raise line.error("it has a private key, which its owner must replace")
        lines += [line] if line.text else []
    return lines


def entries(lines: list[Line]) -> Iterator[Line]:
    return (line for line in lines if not line.text.startswith("#"))


def node_settings(release: Path) -> set[str]:
    """Returns the names in the node's table, so that a typing error is found before a long build."""
    table = (release / "src/node/config/config.c").read_text()
    return set(re.findall(r'^    (?:\{ |NUMBER\(\s*)"(\w+)",', table, re.M))


def read_value(line: Line, name: str, text: str) -> str:
    text = re.sub(r"\s#.*", "", text).strip()
    if len(text) > 1 and text[0] == text[-1] and text[0] in "\"'":
        text = text[1:-1]
    if not (value := ",".join(text.replace(",", " ").split())):
        return ""
    value = line.check(name, value, ARGUMENTS[name][1] if name in ARGUMENTS else VALUE)
    if name == SOURCES and len(set(map(trust_roots.host_of, value.split(",")))) <= value.count(","):
        raise line.error("two chain sources have the same host")
    if name == SNAPSHOT and value != LATEST:
        try:
            datetime.datetime.fromisoformat(value)
        except ValueError:
            raise line.error(f"{name} is not a valid time") from None
        if value < RELEASE_SNAPSHOT:
            raise line.error(f"{name} is before this release's, {RELEASE_SNAPSHOT}, and so lacks "
                             "security updates; `novakmsctl upgrade VERSION --pin` writes today's")
    return value


def parse_settings(path: Path, lines: list[Line],
                   release: Path) -> tuple[dict[str, str], dict[str, Line]]:
    known, values = node_settings(release) | ARGUMENTS.keys(), {}
    seen: dict[str, Line] = {}
    for line in entries(lines):
        if not (found := re.fullmatch(r"(?:export\s+)?(\w{1,64})\s*=(.*)", line.text, re.A)):
            raise line.error("it must be NAME=VALUE")
        name = found[1]
        if name in FIXED_NAMES:
            raise line.error(f"the release decides {name}, so remove this line")
        if name not in known:
            raise line.error(f"{name} is unknown; docs/reference/configuration-folder.md has the names")
        line.claim(name, seen)
        if value := read_value(line, name, found[2]):
            values[name] = value
    for name in ARGUMENTS:
        if name not in values and name not in OPTIONAL:
            raise seen[name].error(f"{name} is empty") if name in seen else Failure(
                f"{path} lacks {name}, which `novakmsctl cluster init` writes")
    return values, seen


def is_recipient(word: str) -> bool:
    """Checks an age key's Bech32 checksum (BIP 173)."""
    if not re.fullmatch(f"age1[{BECH32}]{{58}}", word):
        return False
    state = 1
    for digit in 3, 3, 3, 0, 1, 7, 5, *map(BECH32.index, word[4:]):  # The first seven stand for "age".
        top, state = state >> 25, (state & 0x1FFFFFF) << 5 ^ digit
        for bit, term in enumerate((0x3B6A57B2, 0x26508E6D, 0x1EA119FA, 0x3D4233DD, 0x2A1462B3)):
            state ^= term * (top >> bit & 1)
    return state == 1


def parse_custodians(path: Path, lines: list[Line]) -> str:
    """The custodians keep their order, on which their shares depend."""
    rules, needed = [], 0
    listed: list[str] = []
    seen: dict[str, Line] = {}
    for line in entries(lines):
        word = line.text.split()[0]
        word, rest = word.lower(), line.text[len(word):].strip()
        if word in KEYWORDS:
            if "#" in rest:
                raise line.error("a comment needs a line of its own")
            rules.append(f"{word} {line.check(word, rest.lower(), KEYWORDS[word])}")
            line.claim(rules[-1] if word == "detached" else word, seen)
            if sum(rule.startswith("detached") for rule in rules) > DETACHED_COUNT_MAX:
                raise line.error(f"there are at most {DETACHED_COUNT_MAX} detached generations")
            needed = int(rest) if word == "needed" else needed
            continue
        if not is_recipient(word):
            raise line.error(f"it must begin with {', '.join(KEYWORDS)}, or an X25519 public key "
                             "exactly as age-keygen prints it")
        if len(rest.encode()) > NAME_BYTES_MAX or "\t" in rest:
            raise line.error(f"a name has at most {NAME_BYTES_MAX} bytes, and no tab")
        if len(listed) == CUSTODIAN_COUNT_MAX:
            raise line.error(f"there are at most {CUSTODIAN_COUNT_MAX} custodians")
        line.claim(word, seen)
        listed.append(f"{word} {rest}".strip())
    for line in lines:  # age-keygen prints the public key as a comment.
        keys = set(re.findall(r"age1\w{16,}", line.text[1:].lower()))
        if keys - seen.keys() if line.text[0] == "#" else keys:
            raise line.error('each key needs a line of its own, "age1... NAME"')
    for word, example in ("approval", "on"), ("needed", "N"):
        if word not in seen:
            raise Failure(f'{path} needs the line "{word} {example}", and a line "age1... NAME" for '
                          "each custodian")
    if needed > len(listed):
        raise seen["needed"].error(f"the threshold is above the number of custodians, {len(listed)}")
    for name, line in seen.items():
        if name.startswith(("reviewed", "detached")) and "strict on" not in rules:
            raise line.error('it needs the line "strict on"')
    return "".join(text + "\n" for text in sorted(rules) + listed if text not in DEFAULTS)


def certificate(begin: Line, body: str) -> str:
    """Returns PEM. A certificate is one DER sequence, with nothing after it."""
    with contextlib.suppress(ValueError, ssl.SSLError):
        der = base64.b64decode(body, validate=True)
        if der[:2] == b"\x30\x82" and int.from_bytes(der[2:4], "big") == len(der) - 4:
            ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).load_verify_locations(cadata=der)
            return ssl.DER_cert_to_PEM_cert(der)
    raise begin.error("this certificate is damaged")


def parse_authorities(path: Path, lines: list[Line]) -> str:
    seen: dict[str, Line] = {}
    block: list[Line] = []
    for line in entries(lines):
        if not block and line.text != "-----BEGIN CERTIFICATE-----":
            raise line.error("only certificates in PEM are allowed, and comments that begin with #")
        block.append(line)
        if line.text == "-----END CERTIFICATE-----":
            block[0].claim(certificate(block[0], "".join(part.text for part in block[1:-1])), seen)
            block = []
    if block:
        raise block[0].error("this certificate has no end")
    if not seen:
        raise Failure(f"{path} has no certificate; without this file, the release's list applies")
    return "".join(sorted(seen))


def parse_blobs(lines: list[Line]) -> dict[str, str]:
    hashes = {}
    seen: dict[str, Line] = {}
    for line in entries(lines):
        if not (found := re.fullmatch(r"([0-9a-fA-F]{64})\s+\*?([-\w.]{1,64})", line.text, re.A)):
            raise line.error("it must be a SHA-256 and a file's name, as sha256sum prints them")
        line.claim(found[2], seen)
        hashes[found[2]] = found[1].lower()
    return hashes


def read(folder: Path, release: Path) -> Configuration:
    """`release` is the top of a checkout. Raises Failure or OSError."""
    if not folder.is_dir():
        raise Failure(f"{folder} is not a folder; `novakmsctl cluster init` writes kms.config")
    names = set(os.listdir(folder))
    if others := names.difference(FILES):
        raise Failure(f"{folder} may contain only {', '.join(FILES)}; remove {escape(min(others))}")
    if missing := {SETTINGS, CUSTODIANS} - names:
        raise Failure(f"{folder} lacks {min(missing)}")
    roots = folder / AUTHORITIES if AUTHORITIES in names else release / trust_roots.DEFAULT_ROOTS
    return Configuration(
        *parse_settings(folder / SETTINGS, read_lines(folder / SETTINGS), release),
        {CUSTODIANS: parse_custodians(folder / CUSTODIANS, read_lines(folder / CUSTODIANS)),
         AUTHORITIES: parse_authorities(roots, read_lines(roots))},
        parse_blobs(read_lines(folder / BLOBS)) if BLOBS in names else None)
