# SPDX-License-Identifier: Apache-2.0
"""tools/release/enclave, which has the usage: builds a release with a configuration folder, or a fork's
commit, packs it, and checks the result."""
import argparse
import hashlib
import os
import signal
import stat
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import NamedTuple

from Cryptodome.Hash import keccak

import configuration
import eif_pack
import enclave_record
import image_store
import remarks
import trust_roots
from configuration import Configuration
from enclave_record import LABELS, Record
from enclave_source import FULL_HASH, Repository
from image_store import ROOT, Failure
from verdicts import (FAILED, NOT_CHECKED, OK, Check, check_cluster, conclude, differing, escape,
                      hash_argument, pin_checks, print_roots, print_rule, say, unreviewed, verdict)

NODE = "usr/local/bin/nova-kms"
ODYN_URL = "http://127.0.0.1:18000"
REQUIRED = {"NODE_REQUIRE_TEE_KEY": "true"}
USUAL_FOLDER = "kms.config"
NO_SOURCES = ("there are no chain sources, and a plain enclave has no Helios: add --config with the "
              "folder that novakmsctl cluster init writes")
NAME_CLUSTER = ("name your cluster: add --anchor with its file in ~/.novakms/anchors, or before "
                "your first sync --origin FILE")
NO_UPGRADE = "never approve it as an upgrade, because that cluster's owner would get every key"
NEW_CLUSTER = 'if you are a custodian of both, follow "A second cluster" in docs/verify.md'
# The vsock driver of AWS's earlier kernels leaks memory, and can deadlock under load. All nodes have the
# same kernel and a similar load, so they would fail together.
KERNEL_MIN = 6, 6, 62
NAME_COUNT_MAX = 20  # Of a list in the report. The rest is counted.


class Built(NamedTuple):
    """A stage of the Dockerfile."""

    root: Path
    command: list[str]
    env: dict[str, str]
    packages: dict[str, str]


class Identity(NamedTuple):
    """The custodian's cluster, and the file that names it."""

    path: Path
    roots: trust_roots.Roots
    is_foreign: bool  # The file is an origin file, and all anchors are for other clusters.


def build(source: Path, target: str, folder: Path, arguments: dict[str, str]) -> Built:
    """Builds the stage "enclave" or "self-test" into a new folder. A fork has no arguments."""
    if (machine := os.uname().machine) != "x86_64":
        raise Failure(f"the image is for x86-64, and this machine would compile it for {machine}")
    with image_store.open_store() as store:
        image = store.stage(source, target, arguments)
        store.export(image, folder)
        configs = [store.config(image)]
        if target == "enclave" and not arguments:  # A fork's settings are in the last stage.
            configs.insert(0, store.config(store.stage(source, None, {})))
    env = dict(item.partition("=")[::2] for config in configs for item in config.get("Env") or [])
    env.pop("PATH", None)  # Some builders add it.
    packages = dict(line.split("\t") for line in (folder / "packages").read_text().splitlines())
    return Built(folder / "rootfs", configs[-1]["Entrypoint"], env, packages)


def pack(built: Built, blobs: eif_pack.Blobs, commit: str, snapshot: str, image: Path) -> Record:
    packed = eif_pack.pack(blobs, built.root, built.command, built.env, image)
    listing = built.root / trust_roots.LISTING.lstrip("/")
    trusts = {**(trust_roots.from_listing(listing.read_bytes()) if listing.exists() else {}),
              "command": [" ".join(built.command)],
              "ENV": [f"{name}={value}" for name, value in sorted(built.env.items())],
              "kernel options": [eif_pack.cmdline(blobs)],
              "blob": [f"{digest} {name}" for name, digest in packed.blobs.items()]}
    files = {name: hashlib.sha256(data).hexdigest()
             for name, mode, data in eif_pack.tree(built.root, "") if not stat.S_ISDIR(mode)}
    return Record(*packed, commit, snapshot, built.packages, files, trusts)


def shorten(names: list[str]) -> list[str]:
    more = len(names) - NAME_COUNT_MAX
    return names[:NAME_COUNT_MAX] + [f"and {more} more"] * (more > 0)


def settings(built: Built, env: dict[str, str]) -> tuple[dict[str, str], str]:
    """Returns the settings as the image's node understands them, or else why it refuses them."""
    done = subprocess.run([built.root / NODE, "--check-config"], env=env, stdin=subprocess.DEVNULL,
                          capture_output=True, errors="replace", check=False)
    if done.returncode != 0:
        return {}, done.stderr.strip() or f"status {done.returncode}"
    return dict(line.partition("=")[::2] for line in done.stdout.splitlines()), ""


def unsafe_settings(built: Built) -> list[str]:
    known, refusal = settings(built, REQUIRED)
    # Some variables act on the C library before the node starts, so the node runs with no unknown name.
    if not refusal and (unknown := sorted(built.env.keys() - known.keys())):
        return [f"ENV {name} is not a setting of the node: remove it from the Dockerfile"
                for name in unknown]
    used, refusal = ({}, refusal) if refusal else settings(built, built.env)
    if refusal:
        return ["the node refuses its settings:", *refusal.split("\n")]
    return [f"the Dockerfile's last stage needs ENV {name}={value}"
            for name, value in REQUIRED.items() if used.get(name) != value]


def check_protections(built: Built, record: Record) -> Check:
    """AppRegistry verifies no attestation, so nothing else protects the keys from the operator."""
    problems = [] if record.trusts.get("source") else [NO_SOURCES]
    if record.trusts.get("approval") != ["on"]:
        problems.append('src/node/keys/custodians.txt needs the line "approval on"')
    if record.trusts.get("Odyn") != [ODYN_URL]:  # Another port could lead to the host.
        problems.append(f"the Dockerfile needs ARG NOVA_KMS_ODYN_URL={ODYN_URL}, nova-runtime's port")
    # Only a node without the HTTP API's code refuses this setting, and the takeover needs that code.
    if "built without the HTTP API" not in settings(built, {**REQUIRED, "NODE_HTTP_API": "true"})[1]:
        problems.append("the node has legacy code: the Dockerfile needs ARG NOVA_KMS_LEGACY=OFF")
    return verdict("protections", problems + unsafe_settings(built),
                   "chain sources, approval, the enclave key, no legacy code")


def check_values(built: Built, config: Configuration) -> None:
    """Only the node knows the limits of its settings. Raises Failure with the line that it refuses."""
    for refusal in settings(built, built.env)[1].split("\n"):
        if line := config.lines.get(refusal.partition("=")[0].strip()):
            raise line.error(refusal.strip())


def check_contracts(record: Record, identity: Identity | None, is_unchanged: bool) -> Check:
    """Anybody can deploy an AppRegistry, and own every app id there. Other tools ask for the secret's
    origin only if the node's contracts are those that the registry creates."""
    registry = bytes.fromhex("".join(record.trusts.get("NovaAppRegistry", []))[2:])
    wanted = {"app id": "1"}
    for nonce, label in enumerate(("KMSRegistry", "KMSGenerations"), 1):
        creation = b"\xd6\x94" + registry + bytes([nonce])  # The RLP list that CREATE hashes.
        wanted[label] = "0x" + keccak.new(digest_bits=256, data=creation).hexdigest()[-40:]
    problems = [f"{label} is not {value}, so the registry may have an administrator"
                for label, value in wanted.items() if record.trusts.get(label) != [value]]
    if identity:
        others = [f"{label} is not {value[0]}, as in {identity.path}: it is for another cluster"
                  for label, value in identity.roots.items() if record.trusts.get(label) != value]
        problems += [*others, NO_UPGRADE, NEW_CLUSTER] if others else []
        if identity.is_foreign and not problems:
            return Check("contracts", NOT_CHECKED, [
                f"{identity.path} is for another cluster than your anchors", NO_UPGRADE, NEW_CLUSTER])
        return verdict("contracts", problems, f"those of {identity.path}")
    if problems:
        return Check("contracts", FAILED, problems)
    if is_unchanged:
        return Check("contracts", "unchanged", ["since your last verification", NAME_CLUSTER])
    return Check("contracts", NOT_CHECKED, [
        "they may be another cluster's, whose owner would get every key", NAME_CLUSTER])


def check_kernel(blobs: eif_pack.Blobs) -> Check:
    version = eif_pack.kernel_version(blobs)
    found, needed = (".".join(map(str, numbers)) for numbers in (version, KERNEL_MIN))
    if version >= KERNEL_MIN:
        other = [f"this is not AWS's {eif_pack.AWS_TAG}: check that it has AWS's patches and settings"]
        return Check("kernel", OK, [f"Linux {found}", *other * (f"v{found}" != eif_pack.AWS_TAG)])
    return Check("kernel", FAILED, [
        f"it is Linux {found or 'of an unknown version'}, and a node needs {needed} or later, because "
        "older vsock drivers leak memory and can deadlock", eif_pack.WHERE])


def check_blobs(blobs: eif_pack.Blobs, config: Configuration, options: argparse.Namespace) -> Check:
    path, own = options.config / configuration.BLOBS, eif_pack.hashes(blobs)
    if config.blobs is None:
        return Check("blobs", FAILED, [
            f"{path} is missing: ask for the folder as it is after the operator's build"])
    problems = shorten([f"{name}: yours is {own.get(name, 'missing')}, the folder's "
                        f"{config.blobs.get(name, 'missing')}" for name in differing(config.blobs, own)])
    advice = ("the blobs can read every key, so never take the operator's" if options.verifies else
              f"to change the blobs deliberately, delete {path}")
    return verdict("blobs", problems and [*problems, advice, eif_pack.WHERE], f"those of {path}")


def check_code(repository: Repository, reviewed: str, commit: str, previous: Record | None) -> Check:
    if not repository.is_own(reviewed):  # The operator may have named their own commit as the release.
        return Check("code", NOT_CHECKED, [
            f"nothing was built, because {reviewed} is on no branch of this clone or of its origin",
            "if it is a new release, check that `git fetch origin` works, and repeat this command",
            f"if you have reviewed it yourself, run: git branch reviewed-{reviewed[:8]} {reviewed}"])
    if previous and previous.reviewed and not repository.is_ancestor(previous.reviewed, reviewed):
        return Check("code", NOT_CHECKED, [
            f"nothing was built, because {reviewed} does not contain {previous.reviewed},",
            "which you verified last, so it may lack security fixes",
            "check out that release or a later one; for a fork, add --reviewed with it",
            "for a deliberate rollback, add --previous with your record of that older release,",
            "or without such a record, name a new --out, and review the image like a first one"])
    if changed := repository.changed_code(reviewed, commit):
        return Check("code", NOT_CHECKED, [
            f"nothing was built, because the commit has other code than {reviewed}:",
            *shorten([f"  {path}" for path in changed]),
            "if it is a release that you trust, add --reviewed with the hash that its authors publish",
            f"otherwise review: git diff {reviewed} {commit}", f"then add --reviewed {commit}"])
    return Check("code", OK, [f"that of {reviewed}"])


def check_measurement(record: Record, expected: str, theirs: Record | None) -> Check:
    if record.measurement == expected:
        return Check("measurement", OK, [expected])
    notes = [f"it is {record.measurement}, not {expected}"]
    if theirs is None:
        notes.append("to find the input that differs, add --compare with the operator's FILE.eif.json")
    elif theirs.measurement != expected:
        notes.append(f"--compare is the record of yet another image, {theirs.measurement}")
    else:
        notes += shorten(record.differences(theirs)) or [
            "the records name the same inputs: either the operator's is false, or your tools/release "
            "packs differently; check out the reviewed commit, and run this again"]
    if not record.snapshot:
        notes.append("SNAPSHOT is not set, so Debian's packages may differ from the operator's")
    return Check("measurement", FAILED, notes)


def print_remarks(built: Built, record: Record, config: Configuration | None) -> None:
    chosen = {name: value for name, value in built.env.items() if not config or name in config.settings}
    for index, note in enumerate(remarks.of_image(record, chosen, settings(built, REQUIRED)[0])):
        print("\n" * (index == 0) + escape(f"remark      {note}"))


def check_review(record: Record, previous: Record | None, options: argparse.Namespace) -> Check:
    if options.accept:
        problems = [] if record.digest() == options.accept else ["it is not what --accept names"]
        return verdict("trust", problems, "accepted by you")
    if previous is None:
        notes = ["there is no earlier record to compare with"]
    elif not previous.is_verified:
        notes = ["the previous record was not written by a verification, so it vouches for nothing"]
    elif previous.measurement == record.measurement and options.previous:
        notes = ["--previous is the same image, which cannot vouch for itself"]
    else:
        notes = unreviewed(record.trusts, previous.trusts, bool(options.pin), LABELS)
        if record.snapshot != previous.snapshot and not "" < previous.snapshot < record.snapshot:
            notes.append(f"changed: SNAPSHOT was {previous.snapshot or 'not set'}; an older one lacks "
                         "security updates")
        if record.snapshot > remarks.days_ago(0):
            notes.append("changed: SNAPSHOT")
        if not notes:
            return Check("trust", OK, [f"as in {previous.measurement}"])
    return Check("trust", NOT_CHECKED, [
        *notes, "review what the image trusts, and the remarks (docs/verify.md), then add",
        f"--accept {record.digest()}"])


def print_report(record: Record, previous: Record | None, options: argparse.Namespace) -> None:
    say()
    say(f"measurement {record.measurement}")
    for index, register in enumerate(record.pcrs):
        say(f"PCR{index}        {register}")
    say(f"commit      {record.commit}")
    say(f"SNAPSHOT    {record.snapshot or 'not set'}")
    if previous:
        say(f"previous    {previous.measurement}, commit {previous.commit}")
    labels = [label for label in LABELS if label in record.trusts or not options.self_test]
    print_roots(record.trusts, previous.trusts if previous else None, labels)
    if previous and previous.blobs != record.blobs:
        say("THE BLOBS HAVE CHANGED. They can read every key, so take the new ones only from AWS.")
    if not record.snapshot and not options.self_test:
        where, keyword = ((f"{configuration.SETTINGS},\n", "") if options.config else
                          ("the Dockerfile,\ncommit, ", "ARG "))
        print("\nwarning: SNAPSHOT is not set, so the next update of Debian's packages can change the "
              "measurement,\nand then nobody can verify it. Before this image runs, the operator "
              f"should set this line in {where}and build again:\n\n"
              f"    {keyword}SNAPSHOT={remarks.days_ago(1)[:8]}T000000Z")


def parse_arguments(words: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="tools/release/enclave", add_help=False, allow_abbrev=False,
                                     usage="%(prog)s --blobs DIR [OPTION...]; --help lists the options")
    parser.add_argument("--blobs", type=Path, required=True)
    parser.add_argument("--self-test", action="store_true")
    for name in "--config", "--out", "--previous", "--compare":
        parser.add_argument(name, type=Path)
    cluster = parser.add_mutually_exclusive_group()
    for name in "--anchor", "--origin":
        cluster.add_argument(name, type=Path)
    for name in "--measurement", "--pin", "--accept":
        parser.add_argument(name, type=hash_argument)
    for name in "--commit", "--reviewed":
        parser.add_argument(name)
    parser.add_argument("--from", dest="remote")
    options = parser.parse_args(words)
    options.verifies = options.commit is not None or options.measurement is not None
    if "" in (options.commit, options.reviewed, options.remote):
        parser.error("--commit, --reviewed and --from cannot be empty")
    # The operator's history can supply a tag, or a commit with the same first digits.
    if options.reviewed and not FULL_HASH.fullmatch(options.reviewed):
        parser.error("--reviewed needs all digits of the hash that the release's authors publish")
    if options.self_test and (options.verifies or options.previous or options.pin or options.config):
        parser.error("--self-test builds HEAD, and takes only --blobs and --out")
    if options.config and (options.commit or options.reviewed or options.remote):
        parser.error("--config builds the checked-out release; --commit, --reviewed and --from are for "
                     "a fork")
    # novakmsctl then maintains the folder, so a converted fork has an outdated pin.
    if not (options.config or options.commit or options.self_test) and os.path.isdir(USUAL_FOLDER):
        parser.error(f"add --config {USUAL_FOLDER}, or move that folder away to build a fork")
    if not options.verifies and (options.reviewed or options.remote or options.accept):
        parser.error("--reviewed, --from and --accept need --commit or --measurement")
    if not options.verifies and (options.anchor or options.origin):
        parser.error("--anchor and --origin need --commit or --measurement")
    if options.compare and not options.measurement:
        parser.error("--compare needs --measurement")
    # A custodian's default is not the operator's, so a copy of the operator's record is never trusted.
    name = "nova-self-test" if options.self_test else "verified" if options.verifies else "nova-kms"
    options.out = options.out or Path(name + ".eif")
    if options.out.is_dir() or not options.out.parent.is_dir():
        parser.error(f"--out must name a file in an existing folder: {options.out}")
    if options.config and options.out.parent.resolve() == Path(os.path.realpath(options.config)):
        parser.error("--out must be outside the configuration folder")
    return options


def read_previous(repository: Repository, options: argparse.Namespace) -> Record | None:
    path = options.previous or enclave_record.path_of(options.out)
    if options.self_test or not (options.previous or os.path.lexists(path)):
        return None
    if options.verifies and repository.is_tracked(path):
        raise Failure(f"{path} is part of the checked-out commit, so it may not be your own record")
    return Record.read(path)


def read_identity(repository: Repository, options: argparse.Namespace) -> Identity | None:
    anchor, origin = options.anchor, options.origin
    anchors = [] if anchor else enclave_record.find_anchors()
    if not anchor and not origin:
        if len(anchors) == 1:
            anchor = anchors[0]
        elif not anchors and os.path.lexists("kms.origin"):
            origin = Path("kms.origin")
        else:  # An image for one of several clusters could be submitted to another.
            return None
    if repository.is_tracked(anchor or origin):
        raise Failure(f"{anchor or origin} is part of the checked-out commit, so it may not be your own")
    roots = enclave_record.read_anchor(anchor) if anchor else enclave_record.read_origin(origin)
    if roots is None:
        raise Failure(f"{anchor} is not an anchor: copy it from ~/.novakms/anchors, and keep its name")
    is_foreign = bool(anchors) and roots not in map(enclave_record.read_anchor, anchors)
    return Identity(anchor or origin, roots, is_foreign)


def check_identity(record: Record, identity: Identity | None, previous: Record | None,
                   options: argparse.Namespace) -> list[Check]:
    compared = [check_cluster(record.trusts, previous.trusts)] if previous else []
    if not options.verifies:
        return compared
    failed = [check for check in compared if check.result != OK]
    is_unchanged = bool(previous and previous.is_verified and not failed
                        and not (options.previous and previous.measurement == record.measurement))
    return [check_contracts(record, identity, is_unchanged), *(compared if identity else failed)]


def save(record: Record, image: Path, config: Configuration | None, options: argparse.Namespace) -> None:
    if config and config.blobs is None:
        text = "".join(f"{digest}  {name}\n" for name, digest in record.blobs.items())
        enclave_record.replace(options.config / configuration.BLOBS, text.encode())
        say(f"Recorded the blobs' hashes in {options.config / configuration.BLOBS}.")
    enclave_record.save(record, image, options.out)
    if options.verifies:
        print_rule(record.trusts)
        say(f"Verified: {record.measurement}. Approve no other measurement. Keep "
            f"{enclave_record.path_of(options.out)} for the next run.")
    else:
        say(f"Wrote {options.out} and its record. The measurement is {record.measurement}.")


def run(repository: Repository, options: argparse.Namespace, work: Path) -> int:
    refusal = "NOT VERIFIED" if options.verifies else "NOT WRITTEN"
    if options.verifies and repository.is_tracked(options.blobs):
        raise Failure(f"{options.blobs} is part of the checked-out commit: take the blobs from AWS")
    config = configuration.read(options.config, repository.root) if options.config else None
    blobs = eif_pack.read_blobs(options.blobs)
    previous = read_previous(repository, options)
    identity = read_identity(repository, options) if options.verifies else None
    theirs = Record.read(options.compare) if options.compare else None
    commit = repository.resolve(options.commit or "HEAD", options.remote or "origin")
    kernel, checks = check_kernel(blobs), []
    if not options.self_test:
        checks.append(kernel)
    elif kernel.result != OK:
        print("warning: the kernel is fit only for a self-test: " + ". ".join(kernel.notes))
    if config and (options.verifies or config.blobs is not None):
        checks.append(check_blobs(blobs, config, options))
    if options.verifies:
        reviewed = repository.resolve(options.reviewed or "HEAD", options.remote or "origin")
        checks.append(check_code(repository, reviewed, commit, previous))
    reads_tree = config or not (options.verifies or options.self_test)
    if reads_tree and (changed := repository.uncommitted(repository.inputs(commit))):
        raise Failure("an image is built from a commit, so commit or remove these changes first: "
                      + ", ".join(shorten(changed)))
    if any(check.result != OK for check in checks):  # Unreviewed code is not even exported.
        return conclude(checks, refusal)
    repository.export(commit, work / "source")
    given = config.arguments() if config else {}
    arguments = {**image_store.arguments(work / "source"), **given}
    if not options.self_test and arguments.get("NOVA_KMS_CHAIN_SOURCES") == "":  # Saves a useless build.
        return conclude([*checks, Check("protections", FAILED, [NO_SOURCES])], refusal)

    print(f"==> building {commit}; the first build of a day takes several minutes", flush=True)
    if config:
        config.embed(work / "source")
    target = "self-test" if options.self_test else "enclave"
    built = build(work / "source", target, work / "stage", given)
    if config:
        built.env.update(config.env())
        check_values(built, config)
    record = pack(built, blobs, commit, arguments.get("SNAPSHOT", ""), work / "image")
    print_report(record, previous, options)
    if not options.self_test:
        print_remarks(built, record, config)
        checks.append(check_protections(built, record))
    checks += check_identity(record, identity, previous, options)
    checks += [check_measurement(record, options.measurement, theirs)] if options.measurement else []
    if options.pin or options.verifies:
        checks += pin_checks(record.trusts, previous.trusts if previous else None, options.pin)
    checks += [check_review(record, previous, options)] if options.verifies else []
    if status := conclude(checks, refusal):
        results = {check[:2] for check in checks}
        if ("cluster", FAILED) in results and (not options.verifies or ("contracts", OK) in results):
            say("Each cluster needs its own --out.")
        return status
    if options.verifies:
        record.is_verified, record.reviewed = True, reviewed
    save(record, work / "image", config, options)
    return 0


def main(words: list[str], root: Path = ROOT) -> int:
    options = parse_arguments(words)
    try:
        with tempfile.TemporaryDirectory(dir=os.getenv("TMPDIR", "/var/tmp")) as work:
            return run(Repository(root), options, Path(work))
    except (Failure, OSError) as error:
        print("enclave: " + "\n".join(map(escape, str(error).split("\n"))), file=sys.stderr)
        return 1


if __name__ == "__main__":
    for number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, lambda *_: sys.exit(1))
    os.umask(0o022)
    try:
        sys.exit(main(sys.argv[1:]))
    except KeyboardInterrupt:
        sys.exit(130)
