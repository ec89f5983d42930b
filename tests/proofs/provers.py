# SPDX-License-Identifier: Apache-2.0
"""Runs CBMC and halmos on a copy of the sources, and reads their verdicts."""
from __future__ import annotations

import dataclasses
import json
import os
import re
import shlex
import shutil
import subprocess
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
CPU_SECONDS_MAX = 300  # For each process. A limit on elapsed time would depend on the machine's load.


class Undecided(Exception):
    """A tool failed or gave up, so a claim is neither proved nor refuted."""


@dataclasses.dataclass
class Job:
    """One proof of one copy of the sources."""
    name: str
    tree: Path
    log: Path

    def run(self, *command: object, codes: tuple[int, ...] = (0,)) -> str:
        """Runs a tool in the copy, and logs and returns its output."""
        words = [str(word) for word in command]
        done = subprocess.run(["prlimit", f"--cpu={CPU_SECONDS_MAX}", "--core=0", *words], cwd=self.tree,
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              text=True, check=False)
        with self.log.open("a") as log:
            log.write(f"$ {shlex.join(words)}\n{done.stdout}")
        if done.returncode < 0:
            raise Undecided(f"a tool crashed, or exceeded {CPU_SECONDS_MAX} CPU seconds")
        if done.returncode not in codes:
            raise Undecided(f"a tool exited with status {done.returncode}")
        return done.stdout


def cbmc_program(name: str) -> list[object]:
    """Returns the command that starts a program of CBMC with Debian 13's libraries."""
    usr = ROOT / ".cache/cbmc/usr"
    loader, = usr.glob("lib/*/ld-linux*")
    return [loader, "--library-path", f"{loader.parent}:{usr}/lib", usr / "bin" / name]


@dataclasses.dataclass
class Cbmc:
    """The function prove_NAME in a C file of this folder."""
    harness: str
    sources: list[str]  # In src/lib.
    unwind: int  # Above every loop's iterations. CBMC proves that it is.
    unwind_loops: str = ""  # LOOP:N,... for exceptions.
    stubs: tuple[str, ...] = ()  # Calls of F go to stub_F. A static function is FILE:F.
    tool = "cbmc"

    def copy_sources(self, tree: Path) -> None:
        shutil.copytree(ROOT / "src/lib", tree / "src/lib")

    def compile(self, job: Job) -> None:
        # A header's static function keeps its name only in the first file, so the sources come first.
        job.run(*cbmc_program("goto-cc"), "-DPROOF_CBMC", "-Isrc/lib", f"-I{ROOT}/gen", "-o", "model",
                "--export-file-local-symbols", "--function", "prove_" + job.name,
                *("src/lib/" + path for path in [*self.sources, "base/bytes.c"]),
                HERE / self.harness, HERE / "proof.c")
        options = []
        for stub in self.stubs:
            file, _, function = stub.rpartition(":")
            prefix = f"__CPROVER_file_local_{file.replace('.', '_')}_" if file else ""
            options += ["--replace-calls", f"{prefix}{function}:stub_{function}"]
        if options:
            job.run(*cbmc_program("goto-instrument"), *options, "model", "model")

    def refuted(self, job: Job, only: str | None) -> set[str]:
        """Returns the claims that have a counterexample. `only` restricts the search to one claim."""
        self.compile(job)
        command = [*cbmc_program("cbmc"), "model", "--no-malloc-may-fail", "--drop-unused-functions",
                   "--slice-formula", "--pointer-overflow-check", "--object-bits", 12,
                   "--unwinding-assertions", "--unwind", self.unwind]
        if self.unwind_loops:
            command += ["--unwindset", self.unwind_loops]
        if only:
            listing = job.run(*command, "--show-properties")
            for name in re.findall(rf"^Property (\S+):\n.*\n  {re.escape(only)}$", listing, re.M):
                command += ["--property", name]
        output = job.run(*command, codes=(0, 10))
        results = re.findall(r"^\[\S+\] (?:line \d+ )?(.*): ([A-Z]+)$", output, re.M)
        failed = [claim for claim, verdict in results if verdict == "FAILURE"]
        if f"** {len(failed)} of {len(results)} failed" not in output:
            raise Undecided("CBMC's summary differs from its results")
        refuted = set(failed) - {"REACHABLE"}
        if not refuted:
            if any(verdict not in ("SUCCESS", "FAILURE") for _, verdict in results):
                raise Undecided("CBMC left a claim open")
            if not only and (not failed or ("REACHABLE", "SUCCESS") in results):
                raise Undecided("no input gets to a REACHABLE()")
        return refuted


class Halmos:
    """The function prove_NAME in AppRegistryProofs.sol. Its only claim is called NAME."""
    tool = "halmos"

    def copy_sources(self, tree: Path) -> None:
        contracts = tree / "contracts"
        shutil.copytree(ROOT / "contracts/src", contracts / "src")
        shutil.copytree(ROOT / "contracts/node_modules/@openzeppelin",
                        contracts / "node_modules/@openzeppelin",
                        ignore=shutil.ignore_patterns("*.json"))
        shutil.copy(ROOT / "contracts/foundry.toml", contracts)
        (contracts / "solc").symlink_to(ROOT / "contracts/solc")
        (contracts / "test").mkdir()
        for file in ROOT / "contracts/test/Vm.sol", HERE / "AppRegistryProofs.sol":
            shutil.copy(file, contracts / "test")

    def refuted(self, job: Job, only: str | None) -> set[str]:
        """Returns the claim if it has a counterexample."""
        venv, report = ROOT / ".cache/halmos/bin", job.tree / "report.json"
        job.run("env", "-C", "contracts",
                f"PATH={venv}:{ROOT}/contracts/node_modules/.bin:{os.environ['PATH']}",
                venv / "python", venv / "halmos", "--function", "prove_" + job.name, "--no-status",
                "--statistics", "--json-output", report, "--early-exit", "--solver-threads", 1,
                "--solver-timeout-assertion", 0, "--solver-timeout-branching", 0,
                "--loop", 4, "--array-lengths", "url=1,teePubkey=33,calls=0", codes=(0, 1))
        try:
            (result,), = json.loads(report.read_text())["test_results"].values()
        except (OSError, ValueError, AttributeError) as error:
            raise Undecided("halmos did not run the proof") from error
        if result["exitcode"] == 1 and any(model["is_valid"] for model in result["models"]):
            return {job.name}
        if result["exitcode"] != 0 or result["num_bounded_loops"] != 0:
            raise Undecided("halmos did not decide every path")
        return set()
