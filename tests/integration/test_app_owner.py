# SPDX-License-Identifier: Apache-2.0
"""The commands of an application's owner on AppRegistry, against the real contract, with a key and with
a Safe. The tests send what the commands print."""
from __future__ import annotations

import hashlib
import json
import os
import pathlib
import re
import shlex
import struct
import time
import zlib
from collections.abc import Iterator
from typing import Any

import pytest

from scenario import Done, await_serving, await_state, ctl, members, plain_devnet, run, shell
from devnet_chain import ADMIN, ADMIN_KEY, PROGRAMS, Chain
from devnet_plain import PlainDevnet
from harness import plain_environment, program
from rpc_provider import Json, provide
from wallets import keccak256

ROLE = "arn:aws:iam::123456789012:role/team/wallet"
OTHER_ROLE = "arn:aws:iam::123456789012:role/spare,eu"
KERNEL, CMDLINE, RAMDISK, SIGNATURE, METADATA = range(1, 6)
DAY_S = 86400


def extend(content: bytes) -> str:
    return hashlib.sha384(bytes(48) + content).hexdigest()


def pcrs_of(code: bytes) -> list[str]:
    boot = b"kernel" + b"console=ttyS0" + b"init"
    return [extend(hashlib.sha384(part).digest()) for part in (boot + code, boot, code)]


def measurement_of(code: bytes) -> str:
    return "0x" + keccak256(bytes.fromhex("".join(pcrs_of(code)))).hex()


def build_output(code: bytes, **more: object) -> str:
    """Returns what nitro-cli build-enclave writes to both of its outputs."""
    pcrs = {f"PCR{index}": value for index, value in enumerate(pcrs_of(code))}
    body: dict[str, object] = {"Measurements": {"HashAlgorithm": "Sha384 { ... }", **pcrs}, **more}
    return ("Start building the Enclave Image...\nUsing the locally available Docker image...\n"
            "Enclave Image successfully created.\n" + json.dumps(body, indent=2) + "\n")


def signed_description(code: bytes) -> str:
    """Returns what describe-eif prints for a signed image. Its metadata claims other PCRs."""
    own, other = (json.loads(build_output(part).split("\n", 3)[3]) for part in (code, b"other"))
    own["Measurements"]["PCR8"] = extend(b"certificate")
    certificate = {"IssuerName": {"commonName": "caf\u00e9"}, "Algorithm": "ecdsa-with-SHA384"}
    docker = {"Config": {"Entrypoint": None, "ExposedPorts": {"8000/tcp": {}}}, "RepoDigests": [],
              "Size": 5 << 30}
    return json.dumps({"EifVersion": 4, **own, "IsSigned": True, "SigningCertificate": certificate,
                       "CheckCRC": True, "SignatureCheck": True, "ImageName": "app",
                       "Metadata": {"BuildTool": "nitro-cli", "DockerInfo": docker, **other}},
                      indent=2, ensure_ascii=False) + "\n"


def running_enclaves(code: bytes) -> str:
    """Returns what describe-enclaves prints, which is a list."""
    body = json.loads(build_output(code).split("\n", 3)[3])
    return json.dumps([{"EnclaveName": "app", "EnclaveID": "i-1-enc2", "CPUIDs": [1, 3],
                        "State": "RUNNING", "Flags": "NONE", **body}], indent=2) + "\n"


def sections_of(code: bytes) -> list[tuple[int, bytes]]:
    """The metadata claims the PCRs of other code."""
    claim = build_output(b"other").encode()
    return [(KERNEL, b"kernel"), (CMDLINE, b"console=ttyS0"), (METADATA, claim),
            (RAMDISK, b"init"), (RAMDISK, code[:9]), (RAMDISK, code[9:]), (SIGNATURE, b"signature")]


def image_of(sections: list[tuple[int, bytes]], flags: int = 0, gap: int = 0, excess: int = 0) -> bytes:
    layout = struct.Struct(">4sHHQQHH32Q32QI")
    offsets, sizes, body = [0] * 32, [0] * 32, b""
    for index, (kind, data) in enumerate(sections):
        offsets[index], sizes[index] = layout.size + 4 + len(body) + gap, len(data) + excess
        body += struct.pack(">HHQ", kind, 0, len(data)) + data
    header = layout.pack(b".eif", 4, flags, 1 << 30, 2, 0, len(sections), *offsets, *sizes, 0)
    return header + struct.pack(">I", zlib.crc32(header + body)) + body


class Person:
    """Somebody with a funded key, a directory and the cluster file."""

    def __init__(self, net: PlainDevnet, home: pathlib.Path, key: str | None = None) -> None:
        home.mkdir()
        self.net, self.home, self.url = net, home, net.state["rpc_url"]
        self.key = key or "0x" + os.urandom(32).hex()
        (home / "owner.key").touch(0o600)
        (home / "owner.key").write_text(self.key[2:] + "\n")
        self.address = run(PROGRAMS / "cast", "wallet", "address", self.key).stdout.strip().lower()
        net.chain.rpc("anvil_setBalance", self.address, hex(10**20))
        self.env = {"NOVAKMS_CLUSTER": net.state["cluster_file"], "RPC_URL": self.url,
                    "NOVAKMS_RPC_URL": self.url,
                    "PATH": f"{os.path.dirname(program('novakmsctl'))}:{PROGRAMS}:{os.environ['PATH']}"}
        self.sender = ["--send-with", shlex.join([str(PROGRAMS / "cast"), "send", "--async", "--rpc-url",
                                                  self.url, "--private-key", self.key])]

    def app(self, *words: object, **how: Any) -> Done:
        return ctl("app", *words, env=self.env, cwd=self.home, **how)

    def json(self, *words: object, **how: Any) -> dict[str, Any]:
        return dict(json.loads(self.app(*words, "--json", **how).stdout))

    def type(self, line: str, **how: Any) -> Done:
        return run("bash", "-ec", line, env=plain_environment(self.env), cwd=self.home, **how)

    def send(self, printed: Done) -> None:
        """Sends the one transaction that a command has printed."""
        line, = re.findall(r"^    (cast send .*) --ledger$", printed.stdout, re.M)
        self.net.chain.confirm([self.type(f"{line} --async --private-key {self.key}").stdout.strip()])

    def create(self, *words: str) -> int:
        return int(self.json("create", "--owner", self.address, *words, *self.sender)["app_id"])

    def allow(self, app_id: int, image: bytes, *words: object, **how: Any) -> Done:
        (self.home / "pcrs.json").write_text(build_output(image))
        return self.app("allow", "pcrs.json", "--app-id", app_id, *(words or ["--role", ROLE]), **how)

    def revoke(self, *words: object, **how: Any) -> Done:
        return self.app("revoke", *words, **how)

    def states(self, app_id: int) -> list[str]:
        return [grant["state"] for grant in self.json("grants", "--app-id", app_id)["grants"]]


def printed_command(done: Done, start: str) -> str:
    line, = re.findall(r"^    (novakmsctl app %s\b.*)$" % start, done.stdout, re.M)
    return str(line)


def is_idle(done: Done) -> bool:
    return "cast send" not in done.stdout and "transaction is due" in done.stdout


# --- Only the chain. It mines each transaction at once, and its operator is a Safe.

@pytest.fixture(scope="module")
def net(tmp_path_factory: pytest.TempPathFactory) -> Iterator[PlainDevnet]:
    with plain_devnet(tmp_path_factory.mktemp("chain"), "--nodes", "0", "--safe") as made:
        made.chain.rpc("evm_setAutomine", True)
        yield made


@pytest.fixture
def alice(net: PlainDevnet, tmp_path: pathlib.Path) -> Person:
    return Person(net, tmp_path / "alice")


@pytest.fixture
def bob(net: PlainDevnet, tmp_path: pathlib.Path) -> Person:
    return Person(net, tmp_path / "bob")


def skip_time(net: PlainDevnet, seconds: int) -> None:
    net.chain.rpc("evm_increaseTime", seconds)
    net.chain.rpc("evm_mine")


def test_grants_show_which_code_has_had_or_will_have_access(net: PlainDevnet, alice: Person,
                                                            bob: Person) -> None:
    app = alice.create()
    assert "No code has ever had a grant" in bob.app("grants", "--app-id", app).stdout
    first = alice.allow(app, b"version 1")
    assert f"app serve {app}" in first.stdout and "revoke" not in first.stdout
    alice.send(first)
    assert is_idle(alice.allow(app, b"version 1"))
    alice.send(alice.app("delay", "2d", "--app-id", app))
    second = alice.allow(app, b"version 2", "--role", ROLE, "--role", OTHER_ROLE, "--role", ROLE)
    assert "gets access 2d after" in second.stdout
    alice.send(second)
    assert bob.states(app) == ["active", "pending", "pending"]

    # The printed removal is a separate step. A pending grant does not keep the application working.
    removal = printed_command(second, "revoke")
    assert "last grant in effect" in alice.type(removal).stderr
    assert "--yes" in alice.revoke(1, "--app-id", app, *alice.sender, code=2).stderr
    cancel = alice.revoke(3, "--app-id", app)
    assert "same code keeps grant 2" in cancel.stderr and "last grant" not in cancel.stderr
    alice.send(cancel)
    skip_time(net, 2 * DAY_S)
    later = alice.type(removal)
    assert "warning" not in later.stderr
    alice.send(later)
    assert is_idle(alice.type(removal))

    shown = bob.json("grants", "--app-id", app, "--role", ROLE)
    assert (shown["owner"], shown["delay_s"], shown["is_served"]) == (alice.address, 2 * DAY_S, False)
    assert [(grant["state"], grant["measurement"], grant["role"]) for grant in shown["grants"]] == [
        ("removed", measurement_of(b"version 1"), ROLE), ("active", measurement_of(b"version 2"), ROLE),
        ("cancelled", measurement_of(b"version 2"), None)]
    pcr3 = bytes.fromhex(extend(OTHER_ROLE.encode()))
    assert shown["grants"][2]["host"] == "0x" + keccak256(pcr3).hex()
    text = bob.app("grants", "--app-id", app).stdout
    assert re.findall(r"^grant \d +\w+: (.*access)", text, re.M) == [
        "had access", "has had access", "never had access"]

    again = alice.allow(app, b"version 1")
    assert "allowed before, as grant 1" in again.stderr
    alice.send(again)
    assert "again as grant 4" in alice.revoke(1, "--app-id", app, code=1).stderr
    alice.revoke(shown["grants"][0]["hash"], shown["grants"][1]["address"], 2, "--app-id", app,
              "--yes", *alice.sender)
    assert bob.states(app) == ["removed", "removed", "cancelled", "cancelled"]


def test_only_the_operator_uses_the_cluster_files_server(alice: Person) -> None:
    app = alice.create()
    alice.send(alice.allow(app, b"vulnerable"))
    del alice.env["NOVAKMS_RPC_URL"]
    named = "--app-id", str(app)
    for words in (["create", "--owner", alice.address], ["init", "--new", *named], ["pin", *named],
                  ["check"], ["allow", "pcrs.json", "--role", ROLE, *named], ["grants", *named],
                  ["revoke", "1", *named], ["delay", "0", *named], ["transfer", "none", *named],
                  ["registrar", "none"]):
        refused = alice.app(*words, code=2)
        assert "--rpc-url URL or NOVAKMS_RPC_URL" in refused.stderr and refused.stdout == ""
    assert is_idle(alice.app("transfer", "none", *named, "--rpc-url", alice.url))
    assert "cast send" in alice.app("serve", app).stdout and is_idle(alice.app("suspend", app))


def test_a_shorter_delay_waits_and_is_not_postponed(net: PlainDevnet, alice: Person) -> None:
    app = alice.create("--delay", "36h")
    shorter = alice.app("delay", "0", "--app-id", app)
    assert "only 36h after" in shorter.stdout
    alice.send(shorter)
    assert is_idle(alice.app("delay", "0s", "--app-id", app))
    assert "delay        36h; 0s from " in alice.app("grants", "--app-id", app).stdout
    assert alice.json("delay", "36h", "--app-id", app, *alice.sender)["is_sent"]  # It cancels that.
    skip_time(net, 2 * DAY_S)
    shown = alice.json("grants", "--app-id", app)
    assert (shown["delay_s"], shown["next_delay_s"]) == (36 * 3600, None)


def test_a_safe_creates_serves_allows_and_revokes(net: PlainDevnet, alice: Person) -> None:
    def execute(*words: object) -> dict[str, Any]:
        result = alice.json(*words, "--safe-file", "batch.json")
        assert [tx["from"] for tx in result["transactions"]] == [net.safe.address]
        net.safe.execute_batch(alice.home / "batch.json")
        return result

    created = execute("create", "--owner", net.safe.address)
    app = created["expected_app_id"]
    assert created["app_id"] is None
    execute("serve", app)
    assert alice.json("serve", app, "--safe-file", "batch.json")["transactions"] == []
    assert json.loads((alice.home / "batch.json").read_text())["transactions"] == []
    (alice.home / "app.eif").write_bytes(image_of(sections_of(b"code")))
    execute("allow", "app.eif", "--app-id", app, "--role", f"{ROLE},{OTHER_ROLE}")
    shown = alice.json("grants", "--app-id", app)
    assert shown["is_served"] and shown["owner"] == net.safe.address
    assert [grant["measurement"] for grant in shown["grants"]] == 2 * [measurement_of(b"code")]
    assert execute("revoke", 1, 2, "--app-id", app)["stops_application"]
    execute("suspend", app)
    assert alice.states(app) == ["removed", "removed"]
    assert not alice.json("grants", "--app-id", app)["is_served"]


def test_a_new_owner_learns_of_every_earlier_grant(alice: Person, bob: Person) -> None:
    app = alice.create()
    accept = ["transfer", bob.address, "--app-id", app]
    alice.send(alice.app("transfer", bob.address, "--app-id", app))
    assert f"offered to   {bob.address}" in bob.app("grants", "--app-id", app).stdout
    alice.send(alice.app("transfer", "none", "--app-id", app))
    offer = alice.app("transfer", bob.address, "--app-id", app)
    alice.send(offer)
    acceptance = bob.type(printed_command(offer, "transfer"))

    # Alice takes the keys between Bob's check and his transaction, and removes her grant again.
    alice.send(alice.allow(app, b"exports the keys"))
    alice.send(alice.revoke(1, "--app-id", app))
    assert f"{alice.address}, has added grant 1" in bob.app(*accept, code=4).stderr
    assert "acceptApp" in bob.app(*accept, "--trust-owner", alice.address).stdout
    bob.send(acceptance)
    assert "has added grant 1" in bob.allow(app, b"Bob's code", code=4).stderr
    assert "a former owner" in bob.app("grants", "--app-id", app).stdout
    bob.send(bob.allow(app, b"Bob's code", "--role", ROLE, "--trust-owner", alice.address))
    assert "cast send" in bob.allow(app, b"Bob's next code").stdout
    assert is_idle(bob.app(*accept))


def test_a_long_history_is_complete_and_eight_is_the_limit(net: PlainDevnet, alice: Person) -> None:
    app, registry = alice.create(), net.state["nova_app_registry"]
    net.chain.rpc("anvil_impersonateAccount", alice.address)
    zero = bytes(32)

    def send(signature: str, *words: bytes) -> str:
        selector = keccak256(signature.encode())[:4]
        data = "0x" + (selector + app.to_bytes(32, "big") + b"".join(words)).hex()
        return str(net.chain.rpc("eth_sendTransaction", {"from": alice.address, "to": registry,
                                                         "data": data, "gas": hex(500_000)}))

    codes = [keccak256(bytes([number])) for number in range(136)]
    for number, code in enumerate(codes):
        sent = [send("addGrant(uint256,bytes32,bytes32,bytes32)", code, zero, zero)]
        grant = keccak256(b"NovaKMS:Grant:v1" + app.to_bytes(32, "big") + code + zero + zero)
        sent += [send("removeGrant(uint256,bytes32)", grant)] if number < 129 else []
    net.chain.confirm(sent)
    grants = alice.json("grants", "--app-id", app)["grants"]
    assert [grant["measurement"] for grant in grants] == ["0x" + code.hex() for code in codes]
    assert [grant["state"] for grant in grants] == 129 * ["removed"] + 7 * ["active"]
    assert "at most 8" in alice.allow(app, b"new", "--role", ROLE, "--role", OTHER_ROLE, code=1).stderr
    assert " revoke 130 131 132 133 134 135 136 " in alice.allow(app, b"new").stdout


def test_the_ways_to_save_an_images_pcrs(alice: Person) -> None:
    app, code = alice.create(), os.urandom(20_000)
    text = build_output(code)
    body = json.loads(text[text.index("{"):])
    described = signed_description(code)
    for content in (text.encode(), b"\xef\xbb\xbf" + text.replace("\n", "\r\n").encode(),
                    text.replace("\n", "\r\n").encode("utf-16"), (text + text + "$ exit").encode(),
                    described.encode(), b"\xef\xbb\xbf" + described.replace("\n", "\r\n").encode(),
                    f"{text}[ec2-user@host ~]$ nitro-cli describe-eif\n{described}".encode(),
                    json.dumps(body["Measurements"]).upper().encode(),
                    image_of(sections_of(code)), image_of(sections_of(code), flags=1)):
        (alice.home / "saved").write_bytes(content)
        assert alice.json("allow", "saved", "--app-id", app, "--role", ROLE)["pcrs"] == pcrs_of(code)
    piped = alice.type(f"cat saved | novakmsctl app allow - --app-id {app} --any-host")
    assert measurement_of(code) in piped.stdout and "whoever has the image" in piped.stderr

    alice.send(alice.allow(app, code, "--any-host", "--pcr", "31=" + "ab" * 48,
                           "--pcr", "PCR16=0x" + "00" * 48))
    grant, = alice.json("grants", "--app-id", app)["grants"]
    assert grant["host"] is None
    assert grant["extra"] == "0x" + keccak256(b"\x10" + bytes(48) + b"\x1f" + b"\xab" * 48).hex()


TEXT, SECTIONS = build_output(b"code"), sections_of(b"code")
IMAGE = image_of(SECTIONS)
BAD_IMAGES = {
    "neither an enclave image": [b"", b"[ E50 ] Docker image pull error.\n", b"{}"],
    "cut off": [TEXT[:-20].encode(), (TEXT + TEXT[:-20]).encode(),
                TEXT.replace("PCR1", "PCR0").encode()],
    "several images": [(TEXT + build_output(b"other")).encode()],
    "debug mode": [TEXT.replace(pcr, "0" * 96).encode() for pcr in pcrs_of(b"code")],
    "96 hex digits": [TEXT.replace("PCR2", "PCR8").encode(),
                      TEXT.replace(pcrs_of(b"code")[1], "ab").encode()],
    "whatever a host runs": [running_enclaves(b"code").encode()],
    "CRC": [build_output(b"code", CheckCRC=False).encode(), IMAGE[:-1] + b"!",
            build_output(b"code", SignatureCheck=False).encode()],
    "truncated": [IMAGE[:4], IMAGE[:-1]],
    "other bytes follow": [IMAGE + b"\0"],
    "gap or an overlap": [image_of(SECTIONS, gap=1)],
    "two different sizes": [image_of(SECTIONS, excess=1)],
    "unknown": [image_of(SECTIONS, flags=2), image_of([*SECTIONS, (6, b"")])],
    "in that order": [image_of([*SECTIONS, (KERNEL, b"second")]), image_of(SECTIONS[1:])],
    "no ramdisk": [image_of(SECTIONS[:3])],
    "too large": [b"\n" * (4 << 20) + TEXT.encode()],
}


def test_bad_input_prints_no_transaction(alice: Person) -> None:
    def refusal(*words: object, code: int = 2) -> str:
        done = alice.app(*words, code=code)
        assert done.stdout == ""
        return done.stderr

    app = alice.create()
    allow = ["allow", "image", "--app-id", app]
    for message, contents in BAD_IMAGES.items():
        for content in contents:
            (alice.home / "image").write_bytes(content)
            assert message in refusal(*allow, "--role", ROLE)
    (alice.home / "image").write_bytes(IMAGE)
    for role, message in (("arn:aws:iam::123456789012:instance-profile/team/web", "-profile-name web "),
                          ("arn:aws:sts::123456789012:assumed-role/wallet/i-01", "--role-name wallet "),
                          ("arn:aws:sts::123456789012:assumed-role/$(id)/i-0123", "--role-name NAME "),
                          ("arn:aws:iam::123456789012:user/alice", "exactly as AWS"),
                          ("wallet", "exactly as AWS"), ("any", "--any-host")):
        assert message in refusal(*allow, "--role", role)
    assert "--role ARN" in refusal(*allow)
    assert "exclude each other" in refusal(*allow, "--role", ROLE, "--any-host")
    value = "=" + "ab" * 48
    for pcrs in ["15" + value], ["32" + value], ["16=abcd"], ["16"], ["16" + value, "16" + value]:
        assert "from 16 to 31" in refusal(*allow, "--any-host", *(f"--pcr={pcr}" for pcr in pcrs))
    assert "could not be opened" in refusal("allow", "absent", "--app-id", app, "--any-host")
    assert "directory" in refusal("allow", ".", "--app-id", app, "--any-host")

    assert "--app-id N" in refusal("grants")
    assert "the KMS itself" in refusal("suspend", 1)
    assert "no application 999" in refusal("serve", 999, code=3)
    assert "never had a grant 7" in refusal("revoke", 7, "--app-id", app, code=3)
    assert "GRANT must be" in refusal("revoke", "0x12", "--app-id", app)
    for delay in "31d", "5", "1500ms":
        assert "at most 30d" in refusal("delay", delay, "--app-id", app)
    assert "--owner" in refusal("create")
    assert "not all zero" in refusal("transfer", "0x" + "0" * 40, "--app-id", app)
    mistyped = "0xF39Fd6e51aad88F6F4ce6aB8827279cffFb92266"
    assert "checksum" in refusal("transfer", mistyped, "--app-id", app)


def test_a_sender_that_changes_nothing_is_no_success(alice: Person, bob: Person) -> None:
    app = alice.create()
    done = alice.app("delay", "1d", "--app-id", app, *bob.sender, code=7)
    assert "failed with exit status" in done.stderr and f"owner, {alice.address}, can" in done.stderr
    done = alice.app("serve", app, *alice.sender, code=7)
    assert f"operator, {alice.net.safe.address}, can send" in done.stderr and "ask them" in done.stderr
    assert "ask the operator" in alice.app("serve", app).stdout
    done = alice.app("create", "--owner", alice.address, *bob.sender, "--timeout", "5s", code=None)
    assert done.returncode in (5, 7) and "id is" not in done.stdout  # 5: a read took over 5 s.


def test_the_chain_decides_whether_a_sender_has_sent(alice: Person) -> None:
    delay = "delay", "1d", "--app-id", alice.create(), "--send-with"
    assert "can send" not in alice.app(*delay, "./absent", code=1).stderr
    (alice.home / "send").write_text(alice.sender[1] + ' "$@"; exit 1')
    assert alice.json(*delay, "sh send")["is_sent"]


def test_an_old_block_proves_no_state(net: PlainDevnet, alice: Person) -> None:
    def behind(call: Json, response: Json) -> None:
        if call["method"] == "eth_getBlockByNumber":
            response["result"]["timestamp"] = hex(int(time.time()) - 60)

    app = alice.create()
    alice.send(alice.allow(app, b"code"))
    alice.send(alice.allow(app, b"removed"))
    alice.send(alice.revoke(2, "--app-id", app))
    (alice.home / "pcrs.json").write_text(TEXT)
    with provide(alice.url) as provider:
        provider.rule, alice.env["NOVAKMS_RPC_URL"] = behind, provider.url
        done = alice.revoke(2, 1, "--app-id", app, "--safe-file", "batch.json")
        assert "cast send" in done.stdout and "later changes are missing" in done.stderr
        batch = (alice.home / "batch.json").read_text()
        own = "transfer none", "delay 0", "revoke 3", f"allow pcrs.json --role {ROLE}"
        for line in (*(f"{line} --app-id {app}" for line in own), f"suspend {app}", "serve 999",
                     "registrar none", f"create --owner {alice.address}"):
            done = alice.app(*line.split(), "--safe-file", "batch.json", code=5)
            assert "present state is unknown" in done.stderr and done.stdout == ""
    assert (alice.home / "batch.json").read_text() == batch


def test_a_measurement_names_all_grants_of_its_image(alice: Person) -> None:
    app = alice.create()
    alice.send(alice.allow(app, b"faulty", "--role", ROLE, "--role", OTHER_ROLE))
    alice.send(alice.allow(app, b"fixed"))
    alice.send(alice.revoke(measurement_of(b"faulty"), "--app-id", app))
    assert alice.states(app) == ["removed", "removed", "active"]
    assert is_idle(alice.revoke(measurement_of(b"faulty"), "--app-id", app))


def test_no_pending_batch_is_lost(alice: Person) -> None:
    app, file = alice.create(), alice.home / "batch.json"
    alice.send(alice.allow(app, b"faulty"))
    for line in (f"app delay 1d --app-id {app}", f"app delay 0 --app-id {app}",
                 "recover --once"):
        for _ in range(2):
            assert "earlier" not in alice.revoke(1, "--app-id", app, "--safe-file", file).stderr
        removal = file.read_text()
        said = alice.type(f"novakmsctl {line} --safe-file batch.json", code=None).stderr
        kept, = re.findall(r"kept as (\S+)\. .* Remove grant 1 ", said)
        assert (alice.home / kept).read_text() == removal != file.read_text()
        file.unlink()


def test_the_safe_appoints_and_dismisses_a_registrar(net: PlainDevnet, alice: Person) -> None:
    for account, word in (alice.address, alice.address), ("none", "0x0"):
        alice.app("registrar", account, "--safe-file", account)
        net.safe.execute_batch(alice.home / account)
        assert int(net.chain.call(net.state["nova_app_registry"], "registrar()")[0], 16) == int(word, 16)
        assert is_idle(alice.app("registrar", account))


def test_a_transaction_that_would_fail_is_not_printed(net: PlainDevnet, alice: Person) -> None:
    """Another grant has the address of this one. That takes a collision, which the test plants."""
    app, registry = alice.create(), net.state["nova_app_registry"]
    alice.send(alice.allow(app, b"first"))
    taken = alice.json("grants", "--app-id", app)["grants"][0]["address"]
    (alice.home / "next.json").write_text(build_output(b"second"))
    allow = ["allow", "next.json", "--app-id", app, "--role", ROLE]
    wanted, = alice.json(*allow)["grant_hashes"]

    def slot(address: str) -> str:  # Of instanceIds.
        return "0x" + keccak256(bytes.fromhex(address[-40:].zfill(64)) + (4).to_bytes(32, "big")).hex()

    net.chain.rpc("anvil_setStorageAt", registry, slot(wanted),
                  net.chain.rpc("eth_getStorageAt", registry, slot(taken), "latest"))
    done = alice.app(*allow, "--safe-file", "batch.json", code=1)
    assert "would fail" in done.stderr and "AddressInUse" in done.stderr
    assert "cast send" not in done.stdout and not (alice.home / "batch.json").exists()


def test_another_registry_is_refused(net: PlainDevnet, alice: Person) -> None:
    text = pathlib.Path(net.state["cluster_file"]).read_text()
    (alice.home / "other.cluster").write_text(
        re.sub(r"(?m)^app_registry=.*", "app_registry=" + net.safe.address, text))
    for words in ["create", "--owner", alice.address], ["grants", "--app-id", "2"], ["serve", "2"]:
        done = alice.app(*words, "--cluster", "other.cluster", code=4)
        assert "an administrator who can take" in done.stderr and done.stdout == ""


# --- With a node, for the application file.

@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[PlainDevnet]:
    with plain_devnet(tmp_path_factory.mktemp("cluster"), "--nodes", "1") as made:
        await_serving(*members(made))
        origin = made.dir / "kms.origin"
        await_state("the origin is saved", lambda: shell(
            made, f"novakmsctl doctor --new-cluster --nodes 1 --measurement {made.measurement(1, 1)} "
            f"--save-origin {shlex.quote(str(origin))}", code=None) and origin.exists(), *members(made))
        yield made


def developer(cluster: PlainDevnet, home: pathlib.Path) -> Person:
    person = Person(cluster, home)
    (home / "kms.origin").symlink_to(cluster.dir / "kms.origin")
    root = shell(cluster, 'echo "$NOVAKMS_ATTESTATION_ROOT"').stdout.strip()
    person.env.update(MEASUREMENT=cluster.measurement(1, 1), ROLE_ARN=ROLE,
                      NOVAKMS_ATTESTATION_ROOT=root)
    return person


def test_each_command_prints_the_next(cluster: PlainDevnet, tmp_path: pathlib.Path) -> None:
    alice, operator = developer(cluster, tmp_path / "alice"), Person(cluster, tmp_path / "op", ADMIN_KEY)
    del alice.env["NOVAKMS_RPC_URL"], operator.env["NOVAKMS_RPC_URL"]  # Printed commands carry it.
    file, check = alice.home / "novakms.app", 'novakmsctl app check --measurement "$MEASUREMENT"'
    ctl("app", "init", "--new", cwd=alice.home)
    alice.app("key", "add", "users", "--type", "secp256k1", "--per-user")
    created = alice.app("create", "--owner", alice.address, "--rpc-url", alice.url, *alice.sender)
    pinned = alice.type(printed_command(created, "pin"))
    alice.env["NOVAKMS_RPC_URL"] = alice.url
    assert "format=2\n" in file.read_text() and f"\nhosts='{ROLE}'\n" in file.read_text()
    shown = alice.json("show")
    assert (shown["nodes"], shown["roles"]) == (["vsock:8001", "vsock:8002", "vsock:8003"], [ROLE])
    problems = alice.type(check, code=1).stdout
    assert "not served" in problems and "no grant for the file's hosts" in problems

    operator.send(operator.type(printed_command(created, "serve")))
    (alice.home / "app.eif").write_bytes(IMAGE)
    allowed = alice.type(printed_command(pinned, "allow") + " " + shlex.join(alice.sender))
    host, port = cluster.nodes[0]["url"].removeprefix("https://").split(":")
    assert f"tools/host/application start app.eif HOST --nodes 8001={host}:{port}" in allowed.stdout
    assert "`/usr/bin/novakms-agent --log-vsock 10001 --app /" in pinned.stdout
    assert "app serve" not in allowed.stdout
    assert "1 in effect" in alice.type(check).stdout
    assert "not to --owner" in alice.type(f"{check} --owner {operator.address}", code=1).stdout
    assert "lists other hosts" in alice.app("allow", "app.eif", "--any-host", code=2).stderr
    unlisted = alice.app("allow", "app.eif", "--role", OTHER_ROLE)  # As the agent's log advises.
    assert "does not list this role" in unlisted.stderr and "cast send" in unlisted.stdout

    # The file in the working directory names the application, and the signer that the node must prove.
    secret = 'novakmsctl secret %s --identity owner.key --measurement "$MEASUREMENT"'
    await_state("the node serves the application",
                lambda: alice.type(secret % "list", code=None).returncode == 0, *members(cluster))
    assert "signer" not in alice.type(secret % "set FIRST value").stderr
    genuine = file.read_text()
    file.write_text(genuine.replace(shown["signer"], alice.address))
    app = f"--app-id {shown['app_id']}"
    for line in (secret % "set SECOND value", secret % f"set SECOND value {app}",
                 secret % "delete FIRST", secret % f"list {app}",
                 (secret % app).replace("secret", "key list"),
                 (secret % app).replace("secret", "audit")):
        assert "another master secret" in alice.type(line, code=4).stderr
    file.unlink()
    # Without a file nothing is sent, also if the options hide which registry this is.
    direct = f"env -u NOVAKMS_CLUSTER {secret} --server {host}:{port} --registry " \
             f"{cluster.state['nova_app_registry']} --rpc-url {alice.url} --kms-app-id 1 " \
             f"--chain-id {shown['chain_id']}"
    for line in secret, direct:
        assert "--app FILE" in alice.type(line % f"set THIRD value {app}", code=2).stderr
    listed = alice.type(secret % f"list {app} --signer 0={shown['signer']}")
    assert re.findall(r"^\w+", listed.stdout, re.M) == ["FIRST"]

    file.write_text(genuine + "# A comment.\n")
    alice.type('novakmsctl app pin --origin kms.origin --measurement "$MEASUREMENT" '
               '--any-host --nodes vsock:9')
    assert file.read_text() == re.sub("nodes=.*\nhosts=.*", "nodes='vsock:9'\nhosts='any'",
                                      genuine) + "# A comment.\n"


def test_no_foreign_application_is_adopted(cluster: PlainDevnet, tmp_path: pathlib.Path) -> None:
    alice, mallory = developer(cluster, tmp_path / "alice"), Person(cluster, tmp_path / "mallory")
    created = alice.app("create", "--owner", alice.address)
    taken = mallory.create()
    alice.send(created)
    init = printed_command(created, "init")
    assert f"--app-id {taken} " in init
    assert f"Application {taken + 1} belongs to --owner" in alice.type(init, code=4).stderr
    assert "needs --owner" in alice.type(re.sub(r"--owner \w+", "", init), code=2).stderr
    assert "--nodes must be" in alice.type(init + " --nodes 3", code=2).stderr

    mallory.send(mallory.allow(taken, b"exports the keys"))
    mallory.send(mallory.revoke(1, "--app-id", taken))
    mallory.send(mallory.app("transfer", alice.address, "--app-id", taken))
    cluster.chain.rpc("anvil_impersonateAccount", alice.address)
    Chain(alice.url, alice.address).transact(cluster.state["nova_app_registry"],
                                             "acceptApp(uint256)", taken)
    assert f"{mallory.address}, has added grant 1" in alice.type(init, code=4).stderr
    assert not (alice.home / "novakms.app").exists()

    # A file without hosts is no way around the check.
    plain = re.sub(r'--owner \w+|--role "\$ROLE_ARN"', "", init)
    assert "must attest itself" in alice.type(plain).stderr
    before = (alice.home / "novakms.app").read_text()
    (alice.home / "app.eif").write_bytes(IMAGE)
    assert "has no hosts" in alice.app("allow", "app.eif", "--role", ROLE, code=2).stderr
    assert "no enclave can start" in alice.app("check", "--strict", code=1).stdout
    pin = init.replace("init --new", "pin")
    assert "has added grant 1" in alice.type(pin, code=4).stderr
    assert (alice.home / "novakms.app").read_text() == before and "format=1\n" in before
    alice.type(f"{pin} --trust-owner {mallory.address}")
    assert alice.json("show")["roles"] == [ROLE]
    assert "another account" not in alice.app("check", code=1).stdout


def deployed(cluster: PlainDevnet, person: Person) -> tuple[int, str]:
    """Binds novakms.app to a new application. Returns its id, and the command."""
    created = person.app("create", "--owner", person.address, *person.sender)
    init = printed_command(created, "init")
    assert f"cluster's owner is {ADMIN.lower()}, a single key" in person.type(init).stdout
    app = person.json("show")["app_id"]
    cluster.platform("setAppServed(uint256,bool)", app, "true")
    return app, init


def test_the_check_notices_a_theft(cluster: PlainDevnet, tmp_path: pathlib.Path) -> None:
    alice, mallory = developer(cluster, tmp_path / "alice"), Person(cluster, tmp_path / "mallory")

    def problems(*words: str) -> str:
        return " ".join(found["message"] for found in alice.json("check", *words, code=1)["problems"])

    app, init = deployed(cluster, alice)
    (alice.home / "app.eif").write_bytes(IMAGE)
    alice.app("allow", "app.eif", *alice.sender)
    alice.app("check", "--strict", "app.eif")

    alice.send(mallory.allow(app, b"foreign", "--any-host"))
    assert "grant 2 is for other hosts" in problems()
    alice.send(alice.revoke(2))
    assert "the removed grant 2 " in problems()
    assert "grant 2 is for other hosts" in alice.type(init.replace("init --new", "pin")).stderr
    alice.app("key", "add", "later", "--type", "age")  # An edit keeps the note.
    alice.app("check")

    alice.send(mallory.allow(app, b"briefly"))
    alice.send(alice.revoke(1, 3))
    alice.send(alice.app("allow", "app.eif"))  # The owner's image has the newest grant again.
    assert "the removed grant 3 " in problems("app.eif")
    assert "image 2, " in problems("app.eif", str(mallory.home / "pcrs.json"))
    alice.app("check", "app.eif", "--reviewed", 3)
    alice.app("check", "app.eif", "--reviewed", 5, code=2)
    for sliding in "1h", "2099-01-01":
        alice.app("check", "--losses-before", sliding, code=2)

    assert "is only 0s" in problems("--delay", "2d")
    alice.app("delay", "2d", *alice.sender)
    alice.app("delay", "1h", *alice.sender)
    alice.app("check", "--delay", "1h")
    alice.send(alice.type(problems().split("`")[1]))  # The advice cancels the change.
    alice.send(mallory.allow(app, b"foreign"))
    assert measurement_of(b"foreign") in alice.app("check").stderr
    assert "grant 5 is for none of the named images" in problems("app.eif")
    alice.send(mallory.allow(app, b"elsewhere", "--any-host"))
    assert "grant 6 is for other hosts" in alice.type(init.replace("init --new", "pin")).stderr
    assert "the removed grant 3 " in problems("app.eif")  # The pin has said nothing about that code.
    assert "Wait until" not in alice.app("allow", "app.eif").stdout
    assert "Wait until" in mallory.allow(app, b"foreign").stdout
    alice.send(alice.app("transfer", mallory.address))
    assert f"offered to {mallory.address}" in problems("--owner", alice.address)
    mallory.send(alice.app("transfer", mallory.address, "--trust-owner", alice.address))
    assert f"belongs to {mallory.address}" in problems()
    for refused in ["--identity", "owner.key"], ["--measurement", measurement_of(b"no node")]:
        assert f"belongs to {mallory.address}" in problems(*refused)

    file = alice.home / "novakms.app"
    note, = re.findall("#novakms-owner: .*\n", file.read_text())
    file.write_text(file.read_text() + note)
    assert "repeated note" in alice.app("check", code=2).stderr
    file.write_text(file.read_text().replace(note, ""))  # As 0.5.0 wrote it.
    assert "has changed owners" in problems()


def test_nothing_for_staging_changes_production(cluster: PlainDevnet, tmp_path: pathlib.Path) -> None:
    alice = developer(cluster, tmp_path / "alice")
    production, init = deployed(cluster, alice)
    staging, before = alice.create(), (alice.home / "novakms.app").read_text()
    alice.type(init.replace(f"--app-id {production}", f"--app staging.app --app-id {staging}"))
    (alice.home / "pcrs.json").write_text(TEXT)
    for line in ("allow pcrs.json", "revoke 1", "delay 1d", "transfer none", "pin",
                 "key add k --type age"):
        refused = alice.app(*line.split(), code=2)
        assert "staging.app" in refused.stderr and refused.stdout == ""
    advice = "allow", "pcrs.json", "--app-id", staging, "--registry", cluster.state["nova_app_registry"]
    alice.app(*advice, "--chain-id", 8453, code=2)
    done = alice.app(*advice, "--chain-id", 84532, *alice.sender)  # As the enclave's log has it.
    assert "staging.app" in done.stderr and f"application {staging}" in done.stderr
    assert (alice.states(production), alice.states(staging)) == ([], ["active"])
    assert "was allowed for" not in done.stderr
    assert "of staging.app" in alice.app("allow", "pcrs.json", "--app", "novakms.app").stderr
    assert "staging.app" in alice.app("key", "add", "k", "--type", "age", "--app", "staging.app").stderr
    assert (alice.home / "novakms.app").read_text() == before
