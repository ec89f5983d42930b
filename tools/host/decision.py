# SPDX-License-Identifier: Apache-2.0
"""Decides what the supervisor does next, and whether a host may be rebooted. Pure: no I/O and no clock.

An action rests only on the registry, and on what nodes of the configured code say over their own TLS
connections. A host can alter everything else, which may therefore prevent an action but never cause one.

The nodes count only the latest instance at each URL. A registration therefore evicts the predecessor
as a stop does, and needs the same evidence. docs/operators/supervisor.md explains each rule."""
import urllib.parse
from typing import Iterable, NamedTuple, Optional

RESTART_WINDOW_S = 3600
# Enclaves that exit before they join stay listed. The registry holds only 256 active instances.
LISTED_PER_URL_MAX = 8
# The problems of `doctor` with which its list of instances cannot be relied on.
REGISTRY_PROBLEMS = frozenset({"chain-halted", "app-inactive", "too-many-instances",
                               "registry-not-genuine", "contract-mismatch"})
PAGES = {
    "no-secret": "no node of the configured code serves data",
    "no-majority": "no majority of the voters responds",
    "too-few-nodes": "too few nodes are registered, and the supervisor only replaces active instances",
    "other-code": "an enclave is refused, or does not prove the configured measurement",
    "restarts": "an enclave restarts repeatedly",
    "registry": "the chain has halted, or the contracts are not as expected",
    "not-registrar": "the supervisor's key is not the cluster's registrar",
}


class Instance(NamedTuple):
    """An active instance of the registry."""
    id: int
    version: int
    wallet: str
    url: str
    responds: bool = False  # It has proved its wallet.
    is_verified: bool = False  # It has proved the configured code.
    is_heard: bool = False  # A verified node has had contact with it recently.
    # The rest is the instance's own report, and is empty unless it is verified.
    serves: bool = False  # With the data, and the master secret whose hash is on chain.
    voters: frozenset[str] = frozenset()
    is_voting: bool = False  # It is a voter, has the previous set's data, and reaches a majority.
    reaches_all: bool = False


class Enclave(NamedTuple):
    """An unregistered enclave that responds at an instance's URL."""
    url: str
    wallet: str
    is_verified: bool


class View(NamedTuple):
    instances: tuple[Instance, ...]
    enclaves: tuple[Enclave, ...] = ()
    problems: frozenset[str] = frozenset()  # The ids that `doctor` reports.


class Restart(NamedTuple):
    """An enclave that the supervisor has tried to register."""
    url: str
    wallet: str
    unix_s: float


class Register(NamedTuple):
    url: str
    wallet: str
    version: int


class Stop(NamedTuple):
    url: str
    wallet: str
    id: int


class Decision(NamedTuple):
    state: str  # "idle", "repairing" or "paused"
    pages: frozenset[str] = frozenset()  # Keys of PAGES.
    actions: tuple[Register | Stop, ...] = ()  # Do one of them, and then decide again.


def host_of(url: str) -> str:
    return urllib.parse.urlsplit(url).hostname or ""


def majority_of(view: View) -> list[Instance]:
    """Returns the voting nodes if they agree on the voter set and are a majority of it, or else none."""
    voting = [node for node in view.instances if node.serves and node.is_voting]
    sets = {node.voters for node in voting}
    return voting if len(sets) == 1 and 2 * len(voting) > len(voting[0].voters) else []


def is_whole(view: View) -> bool:
    """Returns true if the active instances are exactly the voters, and all reach each other."""
    wallets = {node.wallet for node in view.instances}
    return len(majority_of(view)) == len(wallets) > 0 and all(
        node.reaches_all and node.voters == wallets for node in view.instances)


def has_left(view: View, node: Instance) -> bool:
    """Returns true if the instance shows no sign of life, and a majority has voted it out."""
    majority = majority_of(view)
    return bool(majority) and not (node.responds or node.is_heard or node.wallet in majority[0].voters)


def recent(restarts: Iterable[Restart], now_unix_s: float) -> list[Restart]:
    return [restart for restart in restarts if abs(now_unix_s - restart.unix_s) < RESTART_WINDOW_S]


def decide(view: View, restarts: list[Restart], restart_limit: int) -> Decision:
    """`restarts` are the recent ones. Each URL may have restart_limit of them."""
    if view.problems & REGISTRY_PROBLEMS:
        return Decision("repairing", frozenset({"registry"}))
    responding = [node for node in view.instances if node.responds]
    if responding and len({node.version for node in view.instances}) > 1:
        return Decision("paused")
    has_other_code = not all(node.is_verified for node in responding)
    if not any(node.serves for node in view.instances):
        return Decision("repairing", frozenset({"other-code" if has_other_code else "no-secret"}))
    if is_whole(view) and "too-few-nodes" in view.problems:
        return Decision("repairing", frozenset({"too-few-nodes"}))

    majority = majority_of(view)
    pages = set() if majority else {"no-majority"}
    if has_other_code or not all(enclave.is_verified for enclave in view.enclaves):
        pages.add("other-code")
    if any(sum(other.url == one.url for other in restarts) >= restart_limit for one in restarts):
        pages.add("restarts")

    actions: list[Register | Stop] = []
    for enclave in view.enclaves:
        earlier = [node for node in view.instances if node.url == enclave.url]
        count = sum(one.url == enclave.url and one.wallet != enclave.wallet for one in restarts)
        if count >= restart_limit or len(earlier) >= LISTED_PER_URL_MAX:
            pages.add("restarts")
        elif enclave.is_verified and earlier and all(has_left(view, node) for node in earlier):
            actions.append(Register(enclave.url, enclave.wallet, earlier[0].version))
    for node in view.instances:
        if has_left(view, node) and any(other.url == node.url for other in majority):
            actions.append(Stop(node.url, node.wallet, node.id))
    return Decision("idle" if is_whole(view) else "repairing", frozenset(pages), tuple(actions))


def size_obstacle(view: View, host: str) -> Optional[str]:
    """Says why even a healthy cluster with these URLs could not spare the host."""
    urls = {node.url for node in view.instances}
    staying = sum(host_of(url) != host for url in urls)
    if staying == len(urls):
        return f"no node is registered with the host name {host}"
    if len({node.version for node in view.instances}) > 1:
        return "two versions are registered, so the supervisor would register no node"
    # The largest read quorum (rule C6), without which the others cannot vote the host's nodes out.
    needed = len(urls) - (len(urls) + 1) // 4
    if staying < needed:
        return f"without {host}, only {staying} of {len(urls)} nodes would run, and {needed} must"
    return None


def reboot_obstacle(view: View, host: str) -> Optional[str]:
    """Says why the other nodes cannot spare the host now."""
    if view.problems:
        return "'novakmsctl doctor' reports " + ", ".join(sorted(view.problems))
    if not is_whole(view):
        return "not all nodes vote and reach each other"
    return size_obstacle(view, host)
