# SPDX-License-Identifier: Apache-2.0
"""The host's side of tools/host/enclaves and tools/host/self-test. Runs as root, with Python 3.9.

remote.py copies it to a temporary folder, with request.json and sometimes image.eif. It prints its
result as JSON, and its progress on standard error. One request runs on a host at a time."""
import base64
import contextlib
import json
import os
import pathlib
import time
from typing import Callable, Optional

import install
import probe
from slots import (CLIENT_PORT, ROOT, SELF_TEST, SLOTS, Failure, Json, Slot, host_lock, is_active,
                   journal, run)

HERE = pathlib.Path(__file__).parent
BLOBS = ROOT / "usr/share/nitro_enclaves/blobs"
NODE_WAIT_S = 120


def survey(request: Json) -> Json:
    return {"boot_id": (ROOT / "proc/sys/kernel/random/boot_id").read_text().strip(),
            "client_port": CLIENT_PORT if is_active(install.CLIENTS) else None,
            "slots": [slot.describe() for slot in SLOTS]}


def free_slot() -> Slot:
    slot = next((slot for slot in SLOTS if slot.is_free()), None)
    if slot is None:
        raise Failure("both slots are in use; 'tools/host/enclaves list' shows them")
    if SELF_TEST.is_running():  # Its command was interrupted, or this request would not have the lock.
        SELF_TEST.stop()
    return slot


def wait_for_node(slot: Slot) -> None:
    deadline = time.monotonic() + NODE_WAIT_S
    while slot.status() is None:
        if not slot.is_running():
            raise Failure(f"the enclave has exited. The log of slot {slot.name} ends with:\n"
                          f"{journal('--identifier=nova-kms-' + slot.name, '--identifier=nova-kms')}")
        if time.monotonic() > deadline:
            raise Failure(f"the enclave in slot {slot.name} runs, but its node has not responded for "
                          f"{NODE_WAIT_S} s. See 'journalctl -t nova-kms-{slot.name} -u \"nova-kms-*\"'")
        time.sleep(0.5)


def install_files() -> list[Slot]:
    """Returns the slots in use."""
    if (install.ENABLED / "nova-kms-app.service").exists():
        raise Failure("this host runs an application, and a node needs all reserved memory for its "
                      "upgrades. Use another host, or run 'tools/host/application stop' first")
    install.programs("nitro-cli", "socat", "squid", "haproxy")
    install.units()
    return [slot for slot in SLOTS if not slot.is_free()]


def keep_running(used: list[Slot]) -> None:
    """Also enables the restarts of enclaves that version 0.5.0 has started."""
    for slot in used:
        slot.enable_restarts()
    install.check_services()


def update(request: Json) -> Json:
    used = install_files()
    install.services(used)
    keep_running(used)
    return {}


def start(request: Json) -> Json:
    used = install_files()
    copies = [slot for slot in used if slot.settings().get("MEASUREMENT") == request["measurement"]]
    running = [slot for slot in copies if slot.is_running()]
    is_new = len(running) < request["copies"]
    if is_new:  # A slot that waits to restart this image is started at once.
        waiting = [slot for slot in copies if slot not in running]
        slot = waiting[0] if waiting else free_slot()
        install.reserve(request["cpus"], request["memory_mib"], len(SLOTS))
        slot.prepare(HERE / "image.eif", request)
    else:
        slot = max(running, key=lambda copy: int(copy.settings()["STARTED_UNIX_MS"]))
    used = sorted({*used, slot})
    install.services(used)
    if is_new:
        slot.start()
    wait_for_node(slot)
    keep_running(used)  # An image that has never responded is not restarted.
    return {**slot.describe(), "is_new": is_new}


def objection(node: Optional[Json], other: Optional[Json]) -> Optional[str]:
    """Says why stopping a node could lose data, from its /status and that of the host's other node."""
    if node is None:
        return "it does not respond, so nobody can tell what it holds"
    own = node.get("node", {})
    if own.get("master_secret_initialized") is False and own.get("former_master_secret_hashes") == []:
        return None
    if other is None or other["status"] != "healthy":
        return "no node serves in the host's other slot"
    if any(not node.get(part, {}).get(field) or node[part][field] != other.get(part, {}).get(field)
           for part, field in (("cluster", "registry_address"), ("node", "master_secret_hash"))):
        return "the node in the host's other slot has another cluster or master secret"
    if other["cluster"].get("no_quorum"):
        return f"the cluster has no quorum ({other['cluster']['no_quorum']})"
    return None


def stop(request: Json) -> Json:
    slot, other = SLOTS if request["port"] == SLOTS[0].tls_port else reversed(SLOTS)
    found = slot.describe()
    if found["is_running"] and request["id"] is None:
        reason = objection(slot.status(), other.status() if other.is_running() else None)
        if reason:
            return {**found, "objection": reason}
    elif found["is_running"] and request["id"] != found["id"]:
        raise Failure("the enclave at this URL is not the one that --destroy names; "
                      "nothing was stopped")
    slot.stop()
    install.close_ports(slot)
    return {**found, "was_stopped": not found["is_free"]}


def reboot(request: Json) -> Json:
    """The caller has decided that the cluster can spare the enclaves of an earlier survey."""
    now = survey({})
    if (now["boot_id"], [slot["id"] for slot in now["slots"]]) != (request["boot_id"], request["ids"]):
        raise Failure("it was not rebooted, because its enclaves have changed since they were checked")
    for slot, unit in zip(now["slots"], install.RESTARTS):
        if slot["is_running"] and not (slot["will_restart"] and is_active(unit)):
            raise Failure(f"it was not rebooted, because slot {slot['name']} would not restart. "
                          "Run 'tools/host/enclaves install' for this host first")
    run("systemctl", "--no-block", "reboot")
    return {}


def blobs(request: Json) -> Json:
    if not BLOBS.is_dir():
        install.dnf_install("aws-nitro-enclaves-cli-devel")
    return {path.name: base64.b64encode(path.read_bytes()).decode()
            for path in BLOBS.iterdir() if path.name in request["names"]}


def self_test(request: Json) -> Json:
    free_slot()
    install.programs("nitro-cli", "socat")
    install.units()
    install.reserve(request["cpus"], request["memory_mib"], 1)
    SELF_TEST.prepare(HERE / "image.eif", request)
    return probe.run_enclave(request["timeout_s"])


def serve(actions: dict[str, Callable[[Json], Json]]) -> None:
    """Performs request.json. Only a survey runs without the host's lock."""
    os.umask(0o022)
    request = json.loads((HERE / "request.json").read_text())
    try:
        with contextlib.ExitStack() as held:
            if request["action"] != "survey":
                # After a wait, the cluster may no longer be able to spare this host.
                held.enter_context(host_lock(may_wait=request["action"] != "reboot"))
            result = actions[request["action"]](request)
    except (Failure, OSError) as error:
        result = {"error": str(error)}
    print("\n" + json.dumps(result))


if __name__ == "__main__":
    serve({action.__name__: action
           for action in (survey, update, start, stop, reboot, blobs, self_test)})
