# SPDX-License-Identifier: Apache-2.0
"""Installs packages and units, and reserves CPUs and memory. Runs on the host, with Python 3.9.

Every step can be repeated, and none affects a running enclave."""
import hashlib
import pathlib
import shutil

from slots import ROOT, SLOTS, STATE, Failure, Slot, is_active, run, say, sync_folder, write

FILES = pathlib.Path(__file__).with_name("files")
ENABLED = ROOT / "etc/systemd/system/multi-user.target.wants"
PACKAGES = {"nitro-cli": "aws-nitro-enclaves-cli", "socat": "socat", "squid": "squid",
            "haproxy": "haproxy"}
PROXY = "nova-kms-proxy.service"
CLIENTS = "nova-kms-clients.service"
RESTARTS = [f"nova-kms-restart@{slot.name}.service" for slot in SLOTS]
SHARED_RELAYS = "nova-kms-egress.service", "nova-kms-log.service"
ALLOCATOR = "nitro-enclaves-allocator.service"


def dnf_install(*packages: str) -> None:
    if not shutil.which("dnf"):
        raise Failure(f"this is not Amazon Linux 2023; install the equivalent of {', '.join(packages)}")
    say(f"installing {', '.join(packages)}")
    run("dnf", "install", "--assumeyes", *packages)


def programs(*names: str) -> None:
    missing = [PACKAGES[name] for name in names if not shutil.which(name)]
    if missing:
        dnf_install(*missing)
    if "#define WITH_VSOCK 1" not in run("socat", "-V"):
        raise Failure("socat lacks vsock; install version 1.7.4 or later")
    if not (ROOT / "dev/nitro_enclaves").exists():
        raise Failure("/dev/nitro_enclaves is missing; launch the instance with Nitro Enclaves enabled")


def load(record: str, sources: list[pathlib.Path], *commands: list[str]) -> None:
    """Runs the systemctl commands, unless they have already succeeded for these sources."""
    version = hashlib.sha256(b"".join(source.read_bytes() for source in sources)).hexdigest()
    if not (STATE / record).exists() or (STATE / record).read_text() != version:
        for command in commands:
            run("systemctl", *command)
        write(STATE / record, version.encode())


def units() -> None:
    """Installs files/. After a change, the slots' relays restart without closing their connections.
    The client port does close them, so it restarts only if its own files have changed."""
    sources = [*sorted(FILES.iterdir()), FILES.with_name("slots.py"), FILES.with_name("restart.py")]
    for source in sources:
        folder = "etc/systemd/system" if source.suffix == ".service" else "usr/local/lib/nova-kms"
        write(ROOT / folder / source.name, source.read_bytes(), 0o644 if source.suffix else 0o755)
    run("systemctl", "daemon-reload")
    load("loaded-version", sources, ["try-reload-or-restart", PROXY],
         ["try-restart", *SHARED_RELAYS, *RESTARTS, *(unit for slot in SLOTS for unit in slot.relays)])
    load("loaded-clients-version", [FILES / CLIENTS, FILES / "haproxy.cfg"], ["try-restart", CLIENTS])


def services(used: list[Slot]) -> None:
    """Runs what these slots need, now and after every reboot."""
    run("systemctl", "enable", "--no-reload", ALLOCATOR)
    run("systemctl", "enable", "--no-reload", "--now", PROXY, *SHARED_RELAYS, CLIENTS, *RESTARTS,
        *(unit for slot in used for unit in slot.relays))
    sync_folder(ENABLED)
    for slot in set(SLOTS) - set(used):
        close_ports(slot)


def close_ports(slot: Slot) -> None:
    """The relays of a free slot would log an error for every health check."""
    if slot.settings():
        run("systemctl", "disable", "--no-reload", "--now", *slot.relays)


def check_services() -> None:
    """A node responds even without egress, and systemd calls a unit started once it has forked."""
    for unit in PROXY, *SHARED_RELAYS, CLIENTS, *RESTARTS:
        if not is_active(unit):
            raise Failure(f"the enclave runs, but {unit} does not. See 'journalctl -u {unit}'")


def whole_gib(memory_mib: int) -> int:
    """Returns the MiB that an enclave may occupy. AWS's allocator prefers pages of 1 GiB, and nitro-cli
    takes whole pages."""
    return -(-memory_mib // 1024) * 1024


def pages() -> dict[int, int]:
    """Returns the number of reserved pages of each size in KiB."""
    return {int(folder.name[len("hugepages-"):-len("kB")]): int((folder / "nr_hugepages").read_text())
            for folder in (ROOT / "sys/kernel/mm/hugepages").iterdir()}


def pool() -> tuple[int, int]:
    """Returns the CPUs and the MiB that are reserved for enclaves, whether in use or not."""
    cpus = (ROOT / "sys/module/nitro_enclaves/parameters/ne_cpus").read_text().strip()
    ranges = [part.split("-") for part in cpus.split(",") if part[:1].isdigit()]
    kib = sum(size * count for size, count in pages().items())
    return sum(int(ends[-1]) - int(ends[0]) + 1 for ends in ranges), kib // 1024


def reserve(cpus: int, memory_mib: int, slot_count: int) -> None:
    """Makes room for a new enclave, and on an idle host for slot_count of them. Never shrinks the pool,
    and cannot change it while any enclave runs."""
    have_cpus, have_mib = pool()
    running = [slot.settings() for slot in SLOTS if slot.is_running()]
    if running or any((ROOT / "run/nitro_enclaves").glob("*.sock")):
        free_cpus = have_cpus - sum(int(settings["CPUS"]) for settings in running)
        used_mib = [int(settings["MEMORY_MIB"]) for settings in running]
        free_mib = have_mib - sum(used_mib if pages().get(2048) else map(whole_gib, used_mib))
        if free_cpus < cpus or free_mib < memory_mib:
            raise Failure(f"the enclave needs {cpus} CPUs and {memory_mib} MiB, but the pool has only "
                          f"{free_cpus} and {free_mib} left. It cannot grow while an enclave runs. "
                          "Choose a smaller size or another host, or first stop this host's enclave")
        return
    cpus = max(have_cpus, cpus * slot_count)
    memory_mib = max(have_mib, whole_gib(memory_mib) * slot_count)
    if (cpus, memory_mib) == (have_cpus, have_mib):
        return
    say(f"reserving {cpus} CPUs and {memory_mib} MiB for enclaves")
    path = ROOT / "etc/nitro_enclaves/allocator.yaml"
    former = path.read_bytes()
    write(path, f"---\nmemory_mib: {memory_mib}\ncpu_count: {cpus}\n".encode())
    try:
        run("systemctl", "restart", ALLOCATOR)
    except Failure:
        write(path, former)
        raise Failure(f"cannot reserve {cpus} CPUs and {memory_mib} MiB for enclaves, and leave a core "
                      f"to the host. Use a larger instance; "
                      f"'journalctl -u {ALLOCATOR}' has the cause")
    run("systemctl", "enable", ALLOCATOR)  # After a reboot, memory is reserved before it fragments.
