# SPDX-License-Identifier: Apache-2.0
"""An operator and a custodian who run tools/release/enclave, with a stand-in for buildah's work."""
import json
import re
import shlex
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from harness import ROOT, plain_environment, program
from scenario import ctl

sys.path.append(str(ROOT / "tools/release"))

import enclave_command  # noqa: E402
import trust_roots  # noqa: E402

CUSTODIANS, CAS = "src/node/keys/custodians.txt", "src/node/config/chain-sources.pem"
INPUTS = ("Dockerfile", ".dockerignore", CUSTODIANS, CAS, "src/node/config/config.c",
          trust_roots.DEFAULT_ROOTS)
LISTED = (ROOT / "tests/vectors/03c4a16/shares/custodians.txt").read_text()
SOURCES = "https://a.example,https://b.example/v1?key=1,https://c.example"
CMDLINE = "reboot=k panic=30 pci=off nomodules console=ttyS0"
ELF = b"\x7fELF" + bytes(14) + b"\x3e\0"
TEE_KEY, LAST_STAGE = "ENV NODE_REQUIRE_TEE_KEY=true\n", "EXPOSE 8000 8443\n"
PIN, OTHER = "0x" + "cd" * 32, "0x" + "ef" * 32
# An address, and those of the first two contracts that it creates (cast compute-address).
REGISTRY = "0x5fbdb2315678afecb367f032d93f642f64180aa3"
KMS_REGISTRY = "0xa16e02e87b7454126e5e10d957a927a7f5b5d2be"
GENERATIONS = "0xb7a5bd0345ef1cc5e66bf61bdec17d2461fbd968"


def kernel(release: str) -> bytes:
    """The header of Linux's x86 boot protocol: the magic number, and a pointer to the version."""
    return bytes(0x202) + b"HdrS" + bytes(8) + b"\x20\0" + bytes(16) + release.encode() + b"\0"


def write_blobs(folder: Path) -> Path:
    folder.mkdir()
    for name, data in {"bzImage": kernel("6.6.62+ (nixbld)"), "cmdline": CMDLINE.encode() + b"\n",
                       "init": ELF + b"init", "nsm.ko": ELF + b"nsm", "linuxkit": b"unused"}.items():
        (folder / name).write_bytes(data)
    return folder


def write_anchor(folder: Path, registry: str) -> Path:
    folder.mkdir(exist_ok=True)
    ctl("anchor", "add", OTHER, "--registry", registry, "--kms-app-id", 1, "--anchor-dir", folder)
    return folder / f"84532-{registry}-1"


class Clone:
    """Somebody's clone, which is also their working directory."""

    def __init__(self, path: Path, world: "World", origin: Path | None = None) -> None:
        self.path, self.world = path, world
        path.mkdir()
        self.git(*(["clone", str(origin), "."] if origin else ["init", "--quiet"]))

    def git(self, *words: str) -> str:
        git = ["git", "-c", "user.name=a", "-c", "user.email=a@example.com"]
        return subprocess.check_output(git + list(words), cwd=self.path, text=True).strip()

    def write(self, name: str, text: str) -> None:
        (self.path / name).parent.mkdir(parents=True, exist_ok=True)
        (self.path / name).write_text(text)

    def edit(self, name: str, old: str, new: str) -> None:
        text = (self.path / name).read_text()
        assert old in text
        self.write(name, text.replace(old, new))

    def set(self, **arguments: str) -> None:
        for name, value in arguments.items():
            text = (self.path / "Dockerfile").read_text()
            self.edit("Dockerfile", re.findall(f"ARG {name}=.*\n", text)[0], f"ARG {name}={value}\n")

    def commit(self) -> str:
        self.git("add", "--all")
        self.git("commit", "--allow-empty", "--message=change")
        return self.git("rev-parse", "HEAD")

    def run(self, *words: str, status: int = 0) -> str:
        """Returns the output, with single blanks."""
        self.world.patch.chdir(self.path)
        self.world.capsys.readouterr()
        code = enclave_command.main(["--blobs", str(self.world.blobs), *words], self.path)
        text = re.sub(" +", " ", "".join(self.world.capsys.readouterr()))
        assert code == status, text
        return text

    def release(self) -> list[str]:
        """Commits and builds. Returns the options that the operator sends to the custodians."""
        commit = self.commit()
        self.run()
        return ["--commit", commit, "--measurement", self.record()["measurement"]]

    def accept(self, *words: str) -> None:
        self.run(*words, "--accept", re.findall(r"--accept (0x\w+)", self.run(*words, status=3))[0])

    def record(self, name: str = "nova-kms.eif") -> dict[str, str]:
        return dict(json.loads((self.path / f"{name}.json").read_text()))

    def images(self) -> dict[str, bytes]:
        return {path.name: path.read_bytes() for path in self.path.glob("*.eif*")}


class World:
    """A custodian who has cloned a release, and an operator who has configured a cluster on it."""

    def __init__(self, home: Path, patch: pytest.MonkeyPatch,
                 capsys: pytest.CaptureFixture[str]) -> None:
        self.patch, self.capsys, self.blobs = patch, capsys, write_blobs(home / "blobs")
        self.builds: list[dict[str, bytes]] = []  # The files that each build was given.
        self.gcc = "14.2"
        patch.setattr(enclave_command, "build", self.build)
        self.operator = operator = Clone(home / "operator", self)
        for name in ".gitignore", *INPUTS:
            operator.write(name, (ROOT / name).read_text())
        operator.write("src/main.c", "released")
        operator.commit()
        self.custodian = Clone(home / "custodian", self, operator.path)
        operator.set(NOVA_KMS_CHAIN_SOURCES=SOURCES, NOVA_KMS_LEGACY="OFF", SNAPSHOT="20261201T000000Z",
                     NOVA_KMS_GENERATIONS=GENERATIONS, NOVA_KMS_REGISTRY=KMS_REGISTRY,
                     NOVA_KMS_APP_REGISTRY=REGISTRY, NOVA_KMS_APP_ID="1")
        operator.edit("Dockerfile", LAST_STAGE, LAST_STAGE + TEE_KEY)
        operator.write(CUSTODIANS, "approval on\n" + LISTED)
        operator.write(CAS, (trust_roots.PUBLIC_ROOTS / "ISRG_Root_X1.crt").read_text())

    def build(self, source: Path, target: str, folder: Path,
              arguments: dict[str, str]) -> enclave_command.Built:
        """A development node and a script around it stand for the production node."""
        self.builds.append({str(path.relative_to(source)): path.read_bytes()
                            for path in source.rglob("*") if path.is_file()})
        (folder / "usr/local/bin").mkdir(parents=True)
        if target == "self-test":
            shutil.copy("/bin/true", folder / "usr/local/bin/nova-self-test")
            return enclave_command.Built(folder, ["/usr/local/bin/nova-self-test"], {}, {})
        text = (source / "Dockerfile").read_text()
        defaults = dict(re.findall(r"^ARG (\w+)=(.*)", text, re.M))
        assert arguments.keys() <= defaults.keys()
        values = {name.removeprefix("NOVA_KMS_"): value
                  for name, value in (defaults | arguments).items() if value}
        names = {"CHAIN_ID": "CHAIN_ID", "REGISTRY": "KMS_REGISTRY_ADDRESS", "ODYN_URL": "ODYN_URL",
                 "GENERATIONS": "KMS_GENERATIONS_ADDRESS", "CHAIN_SOURCES": "CHAIN_SOURCES",
                 "PINNED_GENERATION": "PINNED_GENERATION_HASH", "APP_ID": "KMS_APP_ID",
                 "APP_REGISTRY": "NOVA_APP_REGISTRY_ADDRESS"}
        fixed = {names[name]: values[name] for name in values.keys() & names.keys()}
        fixed.update(RECOVERY_CUSTODIANS=CUSTODIANS, CHAIN_SOURCES_CA_FILE=CAS)
        listing = folder / trust_roots.LISTING.lstrip("/")
        listing.parent.mkdir(parents=True)
        listing.write_bytes(subprocess.check_output([program("nova-kms"), "--trust-roots"], cwd=source,
                                                    env=plain_environment(fixed)))
        refusal = 'test "$NODE_HTTP_API" != true || { echo built without the HTTP API >&2; exit 2; }'
        node = folder / enclave_command.NODE
        node.write_text(f"#!/bin/sh\n# {self.gcc} {(source / 'src/main.c').read_text()}\n"
                        f"{refusal if values['LEGACY'] == 'OFF' else ''}\n"
                        f'exec {shlex.quote(program("nova-kms"))} "$@"\n')
        node.chmod(0o755)
        shutil.copy(source / CUSTODIANS, folder)  # The real node embeds every byte of it.
        stage = text.split("\nFROM ")[-2 if arguments else -1]
        env = dict(re.findall(r"^ENV (\w+)=(.*)", stage, re.M))
        return enclave_command.Built(folder, ["/" + enclave_command.NODE], env, {"gcc-14": self.gcc})
