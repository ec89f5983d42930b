# SPDX-License-Identifier: Apache-2.0
"""Reads a cluster through novakmsctl's JSON, for tools/host/supervisor and tools/host/reboot."""
import argparse
import json
import os
import re
import subprocess
from typing import Optional

from decision import Enclave, Instance, View
from slots import Failure, Json

COMMAND_WAIT_S = 180


def measurement(text: str) -> str:
    if not re.fullmatch(r"0x[0-9a-fA-F]{64}", text):
        raise argparse.ArgumentTypeError("it must be one measurement: 0x and 64 hex digits")
    return text


def positive(text: str) -> int:
    if not text.isdecimal() or int(text) == 0:
        raise argparse.ArgumentTypeError("it must be a whole number above 0")
    return int(text)


def add_cluster_options(parser: argparse.ArgumentParser) -> None:
    cluster = os.environ.get("NOVAKMS_CLUSTER") or None
    parser.add_argument("--cluster", metavar="FILE", default=cluster, required=cluster is None,
                        help="the cluster file (default: $NOVAKMS_CLUSTER)")
    parser.add_argument("--measurement", type=measurement, required=True, metavar="0x...",
                        help="of the running image, from your own build")
    parser.add_argument("--nodes", type=positive, default=3, metavar="N",
                        help="how many nodes the cluster should have (default: %(default)s)")
    parser.add_argument("--interval", type=positive, default=10, metavar="SECONDS",
                        help="the pause between two checks (default: %(default)s)")


def execute(command: list[str],
            variables: Optional[dict[str, str]] = None) -> subprocess.CompletedProcess[str]:
    try:
        return subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True,
                              errors="replace", timeout=COMMAND_WAIT_S,
                              env={**os.environ, **(variables or {})})
    except OSError as error:
        raise Failure(f"cannot run {command[0]}: {error.strerror}")
    except subprocess.TimeoutExpired:  # Its message has the arguments, which may include a key.
        raise Failure(f"{command[0]} has not finished in {COMMAND_WAIT_S} s") from None


def examine(options: argparse.Namespace, *words: str) -> Json:
    """Returns the report of `doctor` or `recover`."""
    done = execute(["novakmsctl", *words, "--json", "--cluster", options.cluster,
                    "--measurement", options.measurement, "--nodes", str(options.nodes)])
    try:
        report: Json = json.loads(done.stdout)
    except ValueError:
        report = {}
    if "instances" not in report:
        if "--client-port" not in execute(["novakmsctl", "doctor", "--help"]).stdout:
            raise Failure("the novakmsctl on the PATH is too old; this needs 0.6.0 or later")
        raise Failure(done.stderr.strip() or f"novakmsctl has exited with status {done.returncode}")
    if "registrar" not in report:
        raise Failure("this needs a cluster on AppRegistry, and novakmsctl 0.6.0 or later")
    serving = [entry for entry in report["instances"] if (entry["attested"] or {}).get("serves")]
    if any(entry["release"].startswith("0.5.") and not entry["attested"]["voters"] for entry in serving):
        raise Failure("nodes of 0.5.0 do not report their voters; upgrade the cluster first")
    return report


def findings_of(report: Json) -> list[Json]:
    return [report["step"]] if "step" in report else list(report["problems"])


def instance_of(entry: Json) -> Instance:
    node = Instance(entry["instance_id"], entry["version_id"], entry["wallet"], entry["url"],
                    responds=entry["responds"], is_heard=entry["heard"])
    own = entry["attested"]
    if own is None:
        return node
    return node._replace(is_verified=True, serves=own["serves"], voters=frozenset(own["voters"]),
                         is_voting=own["voting"], reaches_all=own["reaches_all"])


def view_of(report: Json) -> View:
    return View(tuple(map(instance_of, report["instances"])),
                tuple(Enclave(entry["url"], entry["wallet"], entry["state"] == "verified")
                      for entry in report["new_enclaves"] if entry["state"] in ("verified", "refused")),
                frozenset(finding["id"] for finding in findings_of(report)))
