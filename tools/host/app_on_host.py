# SPDX-License-Identifier: Apache-2.0
"""The host's side of tools/host/application. Runs like on_host.py: as root, with Python 3.9.

The proxy, its relay and the log are the units of a node's host. app-files/ has the others."""
import contextlib
import hashlib
import pathlib
import platform
import time

import install
from on_host import serve
from slots import ROOT, SLOTS, STATE, Failure, Json, is_active, journal, run, say, write

HERE = pathlib.Path(__file__).parent
UNITS = ROOT / "etc/systemd/system"
ENCLAVE, DEBUG = "nova-kms-app.service", "nova-kms-app-debug.service"
SHARED = install.PROXY, *install.SHARED_RELAYS
SETTINGS, RELAYS = STATE / "app.env", STATE / "app-relays"
CONFIRMED = STATE / "app-confirmed"  # Exists once the current image has started its program.
CID = 19  # As in the units.
TCP_OPTIONS = "nodelay,keepalive,keepidle=60,keepintvl=10"
# log-to-journal uses the second name if the enclave has already exited.
LOG = "--identifier=nova-kms-app", "--identifier=nova-kms"
LOG_LINES_MAX, SHOWN_LINES = 10000, 40
SETTLE_S = 3  # Most programs that cannot start have exited by then.


def relay_unit(name: str) -> str:
    return f"nova-kms-app-relay@{name}.service"


def has_text(path: pathlib.Path, text: str) -> bool:
    return path.exists() and path.read_text() == text


def wanted_relays(request: Json) -> dict[str, str]:
    """Returns the settings of each relay, by its name."""
    relays = {f"node-{vsock}": f"LISTEN=VSOCK-LISTEN:{vsock}\n"
                               f"CONNECT=TCP4:{name}:{port},connect-timeout=10,{TCP_OPTIONS}\n"
              for vsock, name, port in request["nodes"]}
    for port, address, exposed in request["published"]:
        relays[f"port-{port}"] = (f"LISTEN=TCP4-LISTEN:{port},bind={address},reuseaddr,{TCP_OPTIONS}\n"
                                  f"CONNECT=VSOCK-CONNECT:{CID}:{exposed}\n")
    return relays


def set_relays(wanted: dict[str, str]) -> None:
    """Leaves unchanged relays running. A file outlasts its relay, so an interruption orphans none."""
    for path in RELAYS.glob("[a-z]*"):
        if path.read_text() != wanted.get(path.name):
            run("systemctl", "disable", "--now", relay_unit(path.name))
            path.unlink()
    for name, text in wanted.items():
        write(RELAYS / name, text.encode())
    if wanted:
        run("systemctl", "enable", "--now", *map(relay_unit, wanted))


def check(request: Json, image: bytes) -> None:
    if hashlib.sha256(image).hexdigest() != request["sha256"]:
        raise Failure("the image was damaged on its way to the host; repeat the command")
    if request["machine"] != platform.machine():
        raise Failure(f"the image is for {request['machine']}, but the host is {platform.machine()}")
    if not all(slot.is_free() for slot in SLOTS):
        raise Failure("this host runs a node, which needs all reserved memory for its upgrades; give "
                      "the application a host of its own")
    if request["is_debug"] and is_active(ENCLAVE):
        raise Failure("debug mode would replace the running application with one that has no keys. "
                      "Use another host, or run 'tools/host/application stop' first")


def check_nodes(request: Json, relays: dict[str, str], former: dict[str, str]) -> None:
    """A relay starts even if its node is unreachable, which would cut a running application off."""
    changed = {name for name, _ in relays.items() ^ former.items() if name.startswith("node-")}
    if not changed or request["wait_s"] == 0 or not is_active(ENCLAVE):
        return
    for _, name, port in request["nodes"]:
        try:
            run("socat", "-u", "/dev/null", f"TCP4:{name}:{port},connect-timeout=10")
            return
        except Failure:
            say(f"cannot connect to {name}:{port}")
    raise Failure("the host reaches none of --nodes, so the application keeps its image and relays. "
                  "Check the names and the nodes' firewall; --wait 0 skips this check")


def replace_image(request: Json, image: bytes, settings: str) -> None:
    was_active = is_active(ENCLAVE)
    run("systemctl", "stop", ENCLAVE, DEBUG)  # The pool cannot grow while an enclave runs.
    try:
        install.reserve(request["cpus"], request["memory_mib"], 1)
        CONFIRMED.unlink(missing_ok=True)
        write(STATE / "app.eif", image)
        write(SETTINGS, settings.encode())
    except (Failure, OSError):
        if was_active:
            say("starting the former image again")
            with contextlib.suppress(Failure):  # The pool may be intact anyway.
                run("systemctl", "restart", install.ALLOCATOR)
            run("systemctl", "start", ENCLAVE)
        raise


def wait_for_agent(since: str, wait_s: int) -> None:
    def failure(text: str) -> Failure:
        return Failure(f"{text}. Its log ends with:\n{journal(*LOG, since, lines=SHOWN_LINES)}")

    deadline, is_ready = time.monotonic() + wait_s, False
    while time.monotonic() < deadline:
        time.sleep(0.5)
        if not is_active(ENCLAVE):
            raise failure("the enclave has exited, and restarts until 'tools/host/application stop'. "
                          "If the log shows no cause, stop it, and start it with --debug-mode")
        if not is_ready and "agent.exec" in journal(*LOG, since, lines=LOG_LINES_MAX):
            deadline, is_ready = time.monotonic() + SETTLE_S, True
    if not is_ready:
        raise failure(f"the enclave keeps running, but has not logged agent.exec within {wait_s} s. "
                      "It waits for a node, a key or a secret, or its agent lacks --log-vsock 10001")
    write(CONFIRMED, b"")


def start(request: Json) -> Json:
    image, relays = (HERE / "image.eif").read_bytes(), wanted_relays(request)
    check(request, image)
    install.programs("nitro-cli", "socat", "squid")
    for source in (HERE / "app-files").iterdir():
        write(UNITS / source.name, source.read_bytes())
    install.units()
    settings = f"CPUS={request['cpus']}\nMEMORY_MIB={request['memory_mib']}\n"
    run("systemctl", "enable", install.ALLOCATOR)
    run("systemctl", "enable", "--now", *SHARED)
    former = {path.name: path.read_text() for path in RELAYS.glob("[a-z]*")}
    check_nodes(request, relays, former)
    waits = request["wait_s"] > 0 and not request["is_debug"]
    is_new = not (is_active(ENCLAVE) and has_text(SETTINGS, settings)
                  and (STATE / "app.eif").read_bytes() == image and (CONFIRMED.exists() or not waits))
    try:
        set_relays(relays)
        if is_new:
            replace_image(request, image, settings)
    except (Failure, OSError):
        set_relays(former)
        raise
    run("systemctl", "disable" if request["is_debug"] else "enable", ENCLAVE)
    enclave, since = DEBUG if request["is_debug"] else ENCLAVE, f"--since=@{time.time():.3f}"
    try:
        run("systemctl", "start", enclave)
    except Failure:
        raise Failure(f"the enclave did not start:\n{journal('--unit=' + enclave, since)}")
    is_ready = is_new and waits
    if is_ready:
        wait_for_agent(since, request["wait_s"])
    else:  # systemd calls most units started as soon as it has forked.
        time.sleep(SETTLE_S if request["is_debug"] else 0.5)
    for unit in (enclave, *SHARED, *map(relay_unit, relays)):
        if not is_active(unit):
            raise Failure(f"{unit} has exited:\n{journal('--unit=' + unit, lines=SHOWN_LINES)}")
    return {"is_new": is_new, "is_ready": is_ready}


def stop(request: Json) -> Json:
    if (UNITS / ENCLAVE).exists():
        run("systemctl", "disable", "--now", ENCLAVE)
        run("systemctl", "stop", DEBUG)
    set_relays({})
    return {}


def survey(request: Json) -> Json:
    return {"log": journal(*LOG, lines=request["lines"]),
            "is_running": is_active(ENCLAVE) or is_active(DEBUG)}


if __name__ == "__main__":
    serve({action.__name__: action for action in (start, stop, survey)})
