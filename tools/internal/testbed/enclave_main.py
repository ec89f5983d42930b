# SPDX-License-Identifier: Apache-2.0
"""The command line of tools/simulators/enclave, which documents the options."""
from __future__ import annotations

import argparse
import importlib
import os
import pathlib
import shutil
import signal
import sys
import tempfile

import enclave_blobs
from devnet_base import Failure
from enclave_checks import LOGS, WAIT_S, Counts
from enclave_plain import PROGRAMS, QEMU

SIGNALS = signal.SIGINT, signal.SIGTERM, signal.SIGHUP


def interrupt(number: int, _: object) -> None:
    for other in SIGNALS:
        signal.signal(other, signal.SIG_IGN)  # A second signal must not stop the cleanup.
    sys.exit(128 + number)


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="tools/simulators/enclave", add_help=False, allow_abbrev=False)
    source = parser.add_mutually_exclusive_group()
    for name in "--root", "--keep", "--write-blobs":
        source.add_argument(name, type=pathlib.Path, metavar="DIR")
    for name in "--eif", "--self-test":
        source.add_argument(name, type=pathlib.Path, metavar="FILE")
    for name in "--simulate", "--application", "--tutorial":
        source.add_argument(name, action="store_true")
    parser.add_argument("--plain", action="store_true")
    parser.add_argument("--nodes", type=int, choices=range(1, 6))
    parser.add_argument("--machine", choices=("microvm", "nitro-enclave"), default="microvm")
    parser.add_argument("--qemu", default=QEMU, metavar="PROGRAM")
    options = parser.parse_args()
    if options.plain and (options.root or options.keep or options.nodes or options.machine != "microvm"):
        parser.error("--root, --keep, --nodes and --machine do not apply to --plain")
    needs_plain = options.eif or options.self_test or options.simulate or options.application
    if (needs_plain or options.tutorial) and not options.plain:
        parser.error("--eif, --self-test, --simulate, --application and --tutorial need --plain")
    return options


def run(options: argparse.Namespace) -> Counts:
    if shutil.which(options.qemu) is None:
        raise Failure(f"{options.qemu} was not found")
    os.environ["NOVA_QEMU"] = options.qemu  # For the enclaves that are processes of a devnet.
    os.environ.setdefault("NOVA_TEST_DEADLINE_SECONDS", str(WAIT_S))  # Read when harness is imported.
    name = ("boot" if options.eif else "self_test" if options.self_test
            else "tutorial" if options.tutorial else "cluster" if options.plain else "platform")
    with tempfile.TemporaryDirectory(prefix="nova-enclave-") as work:
        counts: Counts = importlib.import_module("enclave_" + name).run(options, pathlib.Path(work))
    return counts


def main() -> int:
    options = parse_arguments()
    for number in SIGNALS:
        signal.signal(number, interrupt)
    LOGS.mkdir(parents=True, exist_ok=True)
    try:
        if options.write_blobs:
            enclave_blobs.write(options.write_blobs, PROGRAMS)
            return 0
        passed, failed, skipped = run(options)
    except (Failure, OSError) as failure:
        print(f"enclave: {failure}", file=sys.stderr, flush=True)
        passed, failed, skipped = 0, 1, 0
    print(f"{passed} passed, {failed} failed, {skipped} skipped")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
