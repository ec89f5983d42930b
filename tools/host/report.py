# SPDX-License-Identifier: Apache-2.0
"""Judges the record of probe.py, and writes the self-test's report. A check passes only on evidence."""
import hashlib
import re
import textwrap
from typing import NamedTuple, Optional

from remote import Image, one_line
from slots import Json

CLOCK_TOLERANCE_S = 30
KERNEL_MIN = [6, 6, 62]
# In the order of the report, with the advice for a failure.
CHECKS = {
    "boot": "See the console below, if any, and the host's /var/log/nitro_enclaves. To try nitro-cli's "
            "kernel, omit --blobs.",
    "kernel": "Nodes need Linux 6.6.62 or later, because vsock can leak memory or deadlock in older "
              "ones. For --blobs, run 'nix-build -A all' at the tag v6.6.79 of "
              "aws/aws-nitro-enclaves-sdk-bootstrap, and copy result/x86_64.",
    "vsock-out": "See 'journalctl -u nova-kms-self-test-egress'. It needs vsock port 10002 and TCP "
                 "port 10082.",
    "vsock-in": "See 'journalctl -u nova-kms-ingress@self-test'. It needs CID 18 and TCP port 8445.",
    "loopback": "The kernel in --blobs needs IPv4 and a loopback device.",
    "locked-memory": "A production node refuses to start without locked memory.",
    "device": "Check that nsm.ko in --blobs belongs to the kernel beside it.",
    "pcrs": "Do not enroll a measurement from this build: no node would prove it.",
    "clock-read": "The runtime cannot correct the enclave's clock.",
    "clock-set": "The runtime cannot correct the enclave's clock.",
    "clock-offset": "Check the host's clock with 'chronyc tracking'.",
    "signature": "Production nodes would refuse each other. This is expected in an emulator.",
    "entropy": "The runtime cannot get random bytes from the module.",
    "kernel-entropy": "The kernel in --blobs needs CONFIG_HW_RANDOM, and its own nsm.ko.",
    "exit": "systemd would not notice a node that has exited.",
}
ROLE_ADVICE = ("A grant for this role would not admit this host's enclaves. Compare the ARN, including "
               "its path, with the role of the instance's profile.")
OF_THE_HOST = "boot", "kernel", "pcrs", "role", "clock-offset", "exit"


class Result(NamedTuple):
    outcome: str  # "passed", "failed" or "skipped".
    text: str


def verdict(has_passed: bool, text: str) -> Result:
    return Result("passed" if has_passed else "failed", text)


def read_lines(record: Json) -> tuple[dict[str, Result], dict[str, tuple[float, str]], bool]:
    """Returns the enclave's results, its facts with their times of arrival, and whether it finished."""
    results: dict[str, Result] = {}
    facts, has_finished = {}, False
    stopped = "the enclave exited" if record.get("has_exited") else "timed out"
    for arrival, line in max((found["lines"] for found in record["connections"].values()), key=len):
        word, name, text = (line.split(" ", 2) + ["", ""])[:3]
        if word == "begin":
            results[name] = Result("failed", f"{stopped} during this check")
        elif word in ("passed", "failed", "skipped"):
            results[name] = Result(word, text)
        elif word == "fact":
            facts[name] = arrival, text
        has_finished = word == "end"
    return {name: results[name] for name in results if name not in OF_THE_HOST}, facts, has_finished


def judge_transfer(connection: Json) -> Result:
    if connection["lines"][0][1] != "challenge " + connection["sha256"]:
        return Result("failed", "bytes were changed on their way into the enclave")
    if connection["echo_sha256"] != connection["sha256"]:
        return Result("failed", "bytes were changed or lost on their way out of the enclave, or the "
                                "image is of version 0.5.0")
    return Result("passed", "512 KiB crossed unchanged in each direction")


def judge_role(pcr3: Optional[str], role: str) -> Result:
    if pcr3 is None:
        return Result("skipped", "the enclave did not report PCR3")
    predicted = hashlib.sha384(bytes(48) + role.encode()).hexdigest()
    found = pcr3 if pcr3.strip("0") else "zero: the host has no role"
    return verdict(pcr3 == predicted, f"PCR3      {found}\npredicted {predicted}")


def judge(record: Json, image: Image, role: Optional[str] = None) -> dict[str, Result]:
    if not record.get("has_booted"):
        return {"boot": Result("failed", record["failure"])}
    if not any(connection["lines"] for connection in record["connections"].values()):
        return {"boot": Result("failed", record.get("failure") or
                               "init has signaled the host, but the enclave's program sent nothing")}
    results, facts, has_finished = read_lines(record)
    results["boot"] = Result("passed", "init has signaled the host")
    if "kernel" in facts:
        version = [int(number) for number in re.findall("[0-9]+", facts["kernel"][1])[:3]]
        results["kernel"] = verdict(version >= KERNEL_MIN, f"Linux {facts['kernel'][1]}; only the "
                                    "version is checked, not whether it has AWS's vsock patch")
    for name, connection in record["connections"].items():
        if not connection["lines"]:
            cause = results[name].text if name in results else "the enclave's program sent nothing"
            results[name] = Result("failed", "; ".join(filter(None, (cause, connection["error"]))))
        else:
            results[name] = judge_transfer(connection)
    if role:
        results["role"] = judge_role(facts["pcr3"][1] if "pcr3" in facts else None, role)
    if all(f"pcr{index}" in facts for index in range(3)):
        wrong = [f"PCR{index} is {facts[f'pcr{index}'][1]}, not {pcr}"
                 for index, pcr in enumerate(image.pcrs) if facts[f"pcr{index}"][1] != pcr]
        results["pcrs"] = verdict(not wrong, "; ".join(wrong) or "PCR0, PCR1 and PCR2 are as predicted")
    if "time" in facts and facts["time"][1].isdecimal():
        offset_s = int(facts["time"][1]) / 1000 - facts["time"][0]
        results["clock-offset"] = verdict(abs(offset_s) <= CLOCK_TOLERANCE_S,
                                          f"module minus host: {offset_s:+.1f} s")
    if "failure" in record:
        results["exit"] = Result("failed", record["failure"])
    elif has_finished:
        results["exit"] = (Result("passed", "the unit stopped with the enclave") if record["has_exited"]
                           else Result("failed", "the program has finished, but the unit stayed active"))
    return results


def render(facts: dict[str, str], results: dict[str, Result], console: str = "") -> tuple[str, bool]:
    """Returns the report, without instance ids, and whether every check has passed."""
    lines = ["Nova KMS self-test", "", *(f"{name:24} {value}" for name, value in facts.items()), ""]
    counts = {"passed": 0, "failed": 0, "skipped": 0}
    checks = {**CHECKS, "role": ROLE_ADVICE} if "role" in results else CHECKS
    for name, advice in checks.items():
        outcome, text = results.get(name, Result("skipped", "an earlier failure prevented it"))
        counts[outcome] += 1
        label = {"passed": "passed", "failed": "FAILED", "skipped": "NOT RUN"}[outcome]
        parts = text.split("\n") + (textwrap.wrap(advice, 90) if outcome == "failed" else [])
        lines += [f"{label:8} {name:15} {parts[0]}", *(" " * 25 + part for part in parts[1:])]
    if console:
        lines += ["", "The console of a second boot, in debug mode:",
                  *("  | " + line for line in console.splitlines())]
    role = "" if "role" in results else "PCR3 (see --role), "
    lines += ["", f"Not tested: {role}nova-runtime, Squid, the client port, and a second enclave.",
              "{passed} passed, {failed} failed, {skipped} not run".format(**counts)]
    report = re.sub(r"\bi-[0-9a-f]{8,17}(-enc[0-9a-f]+)?|\bip(-\d+){4}[\w.-]*", "[id]",
                    "\n".join(map(one_line, lines)))
    return report, counts["passed"] == len(checks)
