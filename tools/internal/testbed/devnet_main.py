# SPDX-License-Identifier: Apache-2.0
"""Nova KMS as it is deployed, on this machine: an EVM chain (anvil) with the contracts, a proxy that
terminates TLS as the platform's does (Caddy), and for each node a nova-kms, registered and funded, with
stand-ins for its enclave's Odyn and Helios. Each node has a network link that can be cut
(devnet-wire). Everything listens on loopback, on free ports, and lives in one directory. The commands
cut and hang leave Helios, Odyn and the node's pages reachable, but not the chain sources. hang lasts
until heal, even across a restart.

With --sources there is no Helios. Nodes read the chain from three simulated providers, over HTTPS and
through their link, and clients get the list of these providers.

With --direct nodes are run as somebody does who runs the image himself: their TLS port is published,
they know their URL, SIGTERM ends them, and they come back with the same wallet.

With --plain the cluster runs as on plain AWS Nitro: on AppRegistry, with chain sources and approval, and
under nova-runtime. Nodes that are added or restarted wait until the operator registers them. The command
enclave builds and runs an application that the nodes attest. Each host has two slots and a client port,
and a node of a new version starts beside an old one.

tools/devnet run             in the foreground (also without a command); Ctrl-C stops everything
tools/devnet up              in the background
tools/devnet down            stops it
tools/devnet demo            three nodes, one killed, one cut off, and a check that nothing is lost
tools/devnet disaster        all nodes killed, the master secret brought back by custodians

The other commands do what an operator does, and what happens to nodes: see tools/devnet --help."""
from __future__ import annotations

import argparse
import fcntl
import os
import pathlib
import signal
import sys
import time
from collections.abc import Callable
from typing import Any

sys.dont_write_bytecode = True
import devnet_demo  # noqa: E402
import devnet_disaster  # noqa: E402
import devnet_enclave  # noqa: E402
import devnet_env  # noqa: E402
import devnet_plain  # noqa: E402
import devnet_show  # noqa: E402
import devnet_sources  # noqa: E402
from devnet_base import ROOT, Failure, Process, is_running, last_line, program, reap, say  # noqa: E402
from devnet_chain import APP_STATUS, KMS_APP_ID, SAMPLE_APP_ID  # noqa: E402
from devnet_lib import Devnet  # noqa: E402
from devnet_people import People  # noqa: E402
from devnet_sequencer import BLOCK_MS, CATCH_UP_SPEED  # noqa: E402
from devnet_ways import Platform  # noqa: E402

Options = argparse.Namespace
Do = Callable[[Devnet, Options], None]  # What a command does.
SIGNALS: list[int] = []  # Those received. Python drops an exception raised in a finalizer.


# --- commands -------------------------------------------------------------------------------------

def start(net: Devnet, options: Options) -> None:
    """Starts everything, or leaves nothing behind."""
    net.dir.mkdir(parents=True, exist_ok=True, mode=0o700)
    with open(net.dir / "lock", "w") as lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            raise Failure("another tools/devnet is starting in %s" % net.dir) from None
        before = net.state
        try:
            net.up(options)
        except BaseException:
            if net.state is not before:
                stop_everything(net)
            raise


def stop_everything(net: Devnet) -> None:
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.SIG_IGN)  # A second Ctrl-C would leave some behind.
    net.down()


def grow(net: Devnet, options: Options) -> Failure | None:
    """Waits until all nodes serve; without --together each joins when those before it do. Gives what
    went wrong, or None."""
    try:
        if options.start:
            net.await_ready(options.ready_seconds)
        while options.start and len(net.state["nodes"]) < options.nodes:
            with net.changing():
                node, = net.add_nodes()
            net.await_node(node, options.ready_seconds)
    except Failure as failure:
        return failure
    return None


def command_up(net: Devnet, options: Options) -> None:
    start(net, options)
    failure = grow(net, options)
    devnet_show.show(net)
    if failure is not None:
        raise Failure("%s; the rest runs until tools/devnet down" % failure)


def command_run(net: Devnet, options: Options) -> None:
    start(net, options)
    try:
        failure = grow(net, options)
        devnet_show.show(net)
        if failure is not None:
            say(str(failure))
        say("runs until Ctrl-C")
        watched: dict[str, Process] = {}
        while not SIGNALS:
            reap()
            net.reload()  # Commands in other terminals stop and start nodes.
            if not net.state:
                return
            for process in [p for p in watched.values() if not is_running(p)]:
                del watched[process["name"]]
                say("%s stopped: %s" % (process["name"], last_line(process["log"])))
            watched.update((p["name"], p) for p in net.state["processes"] if is_running(p))
            time.sleep(0.5)
    finally:
        say("stopping")
        net.reload()
        if net.state:
            stop_everything(net)


def command_down(net: Devnet, _: Options) -> None:
    if not net.state:
        raise Failure("no devnet runs in %s" % net.dir)
    stop_everything(net)


def app_number(text: str) -> int:
    number = {"kms": KMS_APP_ID, "sample": SAMPLE_APP_ID}.get(text)
    if number is None:
        raise argparse.ArgumentTypeError("'%s': it must be kms or sample" % text)
    return number


def add_starting(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--nodes", type=int, choices=range(0, 10), metavar="N",
                        help="how many nodes, 0 to 9 (1, or 3 with --plain)")
    parser.add_argument("--plain", action="store_true",
                        help="run as on plain Nitro: AppRegistry, nova-runtime, chain sources, approval")
    parser.add_argument("--no-strict", dest="strict", action="store_false",
                        help='with --plain: leave "strict on" out of the configuration folder')
    add_way(parser)
    parser.add_argument("--no-start", dest="start", action="store_false",
                        help="register the nodes, but print how to start nova-kms instead")
    parser.add_argument("--together", action="store_true",
                        help="start all nodes at once, not each when those before it serve")
    parser.add_argument("--direct", action="store_true",
                        help="publish the TLS port of the nodes, without the platform's proxy")
    parser.add_argument("--wires", action=argparse.BooleanOptionalAction,
                        help="with --direct: a network link for each node (with more than one node)")
    parser.add_argument("--custodians", action=argparse.BooleanOptionalAction, default=True,
                        help="make five custodians, three of whom can recover the cluster")
    parser.add_argument("--generations", action=argparse.BooleanOptionalAction, default=True,
                        help="deploy KMSGenerations, so that the master secret can be rotated")
    parser.add_argument("--safe", action="store_true",
                        help="make a 2-of-3 Safe the owner of KMSRegistry and of both apps")
    parser.add_argument("--approval", action="store_true",
                        help="require the custodians' approval of new code")
    add_settings(parser)
    add_ready(parser)


def add_settings(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--set", action="append", type=setting, metavar="NAME=VALUE",
                        help="a variable of every node's image")


def add_way(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--build", default=str(ROOT / "build"), metavar="DIR",
                        help="where the programs were built (build)")
    parser.add_argument("--call-ms", type=int, default=750, metavar="N",
                        help="how long an eth_call takes for a node on the platform (750)")
    parser.add_argument("--sources", type=int, nargs="?", const=50, metavar="MS",
                        help="three chain sources in place of Helios, with this round trip (50)")
    parser.add_argument("--block-ms", type=int, default=BLOCK_MS, metavar="N",
                        help="the chain's block interval (%(default)s)")
    parser.add_argument("--register-after", type=float, default=2, metavar="SECONDS",
                        help="how long after its start the platform registers an instance (2)")


def setting(text: str) -> tuple[str, str]:
    name, sign, value = text.partition("=")
    if not name or not sign:
        raise argparse.ArgumentTypeError("'%s': it must be NAME=VALUE" % text)
    return name, value


def add_ready(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--ready-seconds", type=int, default=60, metavar="N",
                        help="how long a node may take to become ready (60)")


def command_start(net: Devnet, options: Options) -> None:
    with net.changing():
        node = net.node(options.node)
        if options.version is not None and not net.state.get("plain"):
            raise Failure("--version needs a devnet that was started with --plain; use add-node")
        if options.command == "restart":
            net.running(node)
            net.way.end(node)
        net.start(node, options.version)
    net.await_started([node], options.ready_seconds)


def command_add(net: Devnet, options: Options) -> None:
    own = {"program": program(options.build, "nova-kms")} if options.build else {}
    with net.changing():
        nodes = net.add_nodes(options.count, True, dict(options.set or ()), version=options.version,
                              **own)
    for node in nodes:
        say("%s is at %s" % (node["name"], node["url"]))
    net.await_started(nodes, options.ready_seconds)


def numbers(text: str) -> list[int]:
    return [int(word) for word in text.split(",")]


def command_status(net: Devnet, options: Options) -> None:
    net.require()
    if options.once or not sys.stdout.isatty():
        devnet_show.status(net)
    else:
        devnet_show.watch(net)


def reload_proxy(net: Devnet, _: Options) -> None:
    if not isinstance(net.way, Platform):
        raise Failure("no proxy stands before nodes that were started with --direct")
    net.way.reload()


def set_source(net: Devnet, options: Options) -> None:
    if not net.sources:
        raise Failure("this devnet has no chain sources; start it with --sources")
    net.set_fault(net.sources[options.number - 1], options.fault, options.wallet)


def speed(text: str) -> float:
    if not (float(text) == 0 or 1 < float(text) <= 1000):
        raise argparse.ArgumentTypeError("'%s': it must be above 1 and at most 1000, or 0" % text)
    return float(text)


def plain(net: Devnet, command: str) -> devnet_plain.PlainDevnet:
    if not isinstance(net, devnet_plain.PlainDevnet):
        raise Failure("%s needs a devnet that was started with --plain" % command)
    return net


def command_crash(net: Devnet, options: Options) -> None:
    node = net.node(options.node)
    plain(net, options.command).way.crash(node)
    say("%s runs again at %s, as a new enclave" % (node["name"], node["url"]))


def command_reboot(net: Devnet, options: Options) -> None:
    hosts = plain(net, options.command).way
    for node in hosts.reboot(hosts.host(options.host)):
        say("%s runs again at %s, as a new enclave" % (node["name"], node["url"]))


def people(net: Devnet, command: str) -> People:
    if "safe" in net.state:
        raise Failure("%s signs as the operator, so it needs a devnet without --safe" % command)
    return People(plain(net, command))


def command_env(net: Devnet, options: Options) -> None:
    if options.developer is None:
        devnet_env.show(net, options.custodian)
        return
    if options.custodian is not None:
        raise Failure("--developer and --custodian name different people; give only one")
    People(plain(net, "--developer")).save_origin()
    devnet_env.show_developer(net, pathlib.Path(options.developer) if options.developer else None)


def command_enclave(net: Devnet, options: Options) -> None:
    options.act(plain(net, "enclave"), options)


def command_shares(net: Devnet, options: Options) -> None:
    team = people(net, options.command)
    team.fetch_shares()
    team.take_backup()
    say("each custodian has a share, and the operator has kms.backup, backup.key and permission")


def changes(do: Do) -> Do:
    """A command of OPERATIONS or FAULTS that changes what devnet.json says."""
    def command(net: Devnet, options: Options) -> None:
        with net.changing():
            do(net, options)
    return command


def obey(word: str) -> Do:
    def do(net: Devnet, options: Options) -> None:
        net.order(net.node(options.node), word)
    return do


Operand = tuple[str, dict[str, Any]]
Command = tuple[str, str, tuple[Operand, ...], Do]
NODE: Operand = ("node", {"help": "1, 2, ..., node-1, ..., or its URL"})
FAULTS: tuple[Command, ...] = (
    ("kill", "end a node with SIGKILL; it stays down", (NODE,),
     lambda net, o: net.kill(net.node(o.node))),
    ("crash", "kill a node, whose host then restarts it as a new enclave (with --plain)", (NODE,),
     command_crash),
    ("reboot", "reboot a host, which restarts the enclaves that ran (with --plain)",
     (("host", {"help": "1, 2, ..., host-1, ..., or its address"}),), command_reboot),
    ("kill-instances", "kill nodes by the instance ids that novakmsctl prints",
     (("ids", {"type": numbers, "help": "such as 2,3"}),), lambda net, o: net.kill_instances(o.ids)),
    ("stop", "end a node with SIGTERM: it hands over what only it has (with --direct)", (NODE,),
     lambda net, o: net.stop(net.node(o.node))),
    ("cut", "cut a node's network: drop its connections, and refuse new ones", (NODE,),
     obey("cut")),
    ("hang", "drop a node's traffic, but keep its connections open", (NODE,), obey("hang")),
    ("heal", "reconnect a node's network", (NODE,), obey("heal")),
    ("block-sources", "withhold the chain sources' responses from a node, until heal", (NODE,),
     obey("withhold " + devnet_sources.NAME_PREFIX)),
    ("source", "set the fault of a chain source (with --sources)", (
        ("number", {"type": int, "choices": range(1, devnet_sources.COUNT + 1)}),
        ("fault", {"choices": [*devnet_sources.FAULTS, "lie"]}),
        ("--wallet", {"help": "the wallet that lie shows as an active instance of the sample app, "
                      "even if it is stopped or unregistered (the sample app's own)"})), set_source),
    ("halt-chain", "stop producing blocks", (), lambda net, o: net.stop_blocks()),
    ("resume-chain", "produce the missed blocks with their old timestamps, as an OP-stack chain does",
     (("--speed", {"type": speed, "default": CATCH_UP_SPEED, "metavar": "FACTOR",
                   "help": "relative to real time; 0 skips the missed blocks (%(default)s)"}),),
     lambda net, o: net.start_blocks(o.speed)),
    ("fork", "fork the generations: the operator skips one that an unreachable node holds, and rotates "
     "(with --plain --no-strict); it takes minutes, and only that node keeps the data", (),
     lambda net, o: people(net, o.command).fork()),
    ("reload-proxy", "let the platform's proxy reload, which ends upgraded connections", (),
     reload_proxy),
    ("remove-node", "stop a node, on the chain too, and forget it", (NODE,),
     lambda net, o: net.remove_node(net.node(o.node))),
)
APP: Operand = ("app", {"type": app_number, "help": "kms or sample"})
VERSION: Operand = ("version", {"type": int, "help": "1, 2, ..."})
INSTANCE: Operand = ("instance", {"help": "node-1, ..., sample, or node-1.1: the first one that "
                                  "node-1 was, before another took its place"})
STATUS: Operand = ("status", {"choices": [s.lower() for s in APP_STATUS]})
CUSTODIANS: Operand = ("--custodians", {"type": numbers, "metavar": "N,N,...", "help":
                                        "another list for the KMS; its threshold is a majority"})
OPERATIONS: tuple[Command, ...] = (
    ("stop-instance", "stop an instance on chain", (INSTANCE,), lambda net, o: net.platform(
        "stopInstance(address)", net.instance(o.instance)["wallet"])),
    ("fail-instance", "mark an instance as failed", (INSTANCE,), lambda net, o: net.platform(
        "failInstance(address)", net.instance(o.instance)["wallet"])),
    ("register-instance", "register an instance that ended again", (INSTANCE, VERSION),
     lambda net, o: net.chain.transact(*net.registration(net.instance(o.instance), o.version))),
    ("enroll-version", "enroll the next version of an app", (APP, CUSTODIANS),
     changes(lambda net, o: net.enroll_version(o.app, o.custodians))),
    ("deprecate-version", "no new instances of a version", (APP, VERSION),
     lambda net, o: net.platform("deprecateVersion(uint256,uint256)", o.app, o.version)),
    ("revoke-version", "trust no instance of a version", (APP, VERSION),
     lambda net, o: net.platform("revokeVersion(uint256,uint256)", o.app, o.version)),
    ("set-app-status", "set the status of an app", (APP, STATUS),
     lambda net, o: net.set_app_status(o.app, o.status)),
    ("reset-hash", "forget the master secret's hash on the chain", (),
     lambda net, o: net.reset_hash()),
    ("safe-execute", "have the Safe's owners execute a file of novakmsctl --safe-file", (("file", {}),),
     lambda net, o: net.safe.execute_batch(o.file)),
    ("safe-approve", "have the Safe approve a file of novakmsctl --request on chain", (("file", {}),),
     lambda net, o: net.safe.approve_request(o.file)),
    ("shares-and-backup", "have the custodians fetch shares, and take a backup (with --plain)", (),
     command_shares),
    ("env", "print shell code for following the manual as the operator, a custodian or a developer",
     (("--custodian", {"type": int, "metavar": "N"}),
      ("--developer", {"nargs": "?", "const": "", "metavar": "FOLDER", "help":
                       "with --plain: an application's owner; their directory gets a copy of FOLDER's "
                       "application file, and `enclave build` takes the other files from FOLDER"})),
     command_env),
    ("show", "what runs where, and commands to paste", (), lambda net, o: devnet_show.show(net)),
)


def there(do: Do) -> Do:
    """A command for a devnet that runs."""
    def command(net: Devnet, options: Options) -> None:
        net.require()
        do(net, options)
    return command


def parse(arguments: list[str]) -> Options:
    parser = argparse.ArgumentParser(prog="tools/devnet", description=__doc__.split("\n\n")[0])
    parser.add_argument("--dir", default=os.environ.get("NOVA_DEVNET_DIR", ROOT / "build/devnet"),
                        help="where everything is kept (NOVA_DEVNET_DIR, or build/devnet)")
    commands = parser.add_subparsers(metavar="COMMAND", title="commands")
    for name, text, do in (("run", "start in the foreground; what no command means", command_run),
                           ("up", "start in the background", command_up)):
        command = commands.add_parser(name, help=text)
        add_starting(command)
        command.set_defaults(do=do)
    commands.add_parser("down", help="stop everything").set_defaults(do=command_down)
    command = commands.add_parser("status", help="what the chain and the nodes say now; the nodes "
                                  "again and again on a terminal")
    command.add_argument("--once", action="store_true", help="once, also on a terminal")
    command.set_defaults(do=command_status)
    for name, text in (("start", "start a node that has ended; on the platform as a new instance"),
                       ("restart", "end a node and start it")):
        command = commands.add_parser(name, help=text)
        command.add_argument(NODE[0], **NODE[1])
        command.add_argument("--version", type=int, metavar="N",
                             help="with --plain: the number of another image, for the same URL")
        add_ready(command)
        command.set_defaults(do=command_start, command=name)
    command = commands.add_parser("add-node", help="one more node, started and, except with --plain, "
                                  "registered")
    command.add_argument("--count", type=int, choices=range(1, 10), default=1, metavar="N",
                         help="how many nodes (1)")
    command.add_argument("--version", type=int, default=1, metavar="N",
                         help="the enrolled version to register it with; with --plain, the number of "
                         "its image, which decides the measurement (1)")
    command.add_argument("--build", metavar="DIR", help="where its nova-kms was built (as the devnet's)")
    command.add_argument("--set", action="append", type=setting, metavar="NAME=VALUE",
                         help="a variable of this node's image")
    add_ready(command)
    command.set_defaults(do=command_add)
    command = commands.add_parser("wait", help="wait until all nodes serve that were not shut down")
    add_ready(command)
    command.set_defaults(do=there(lambda net, o: net.await_ready(o.ready_seconds)))
    for name, text, operands, act in FAULTS + OPERATIONS:
        command = commands.add_parser(name, help=text, description=text)
        for operand, settings in operands:
            command.add_argument(operand, **settings)
        is_fault = (name, text, operands, act) in FAULTS
        command.set_defaults(do=there(changes(act) if is_fault else act), command=name)
    command = commands.add_parser("enclave", help="build or run an application's enclave (with --plain)")
    devnet_enclave.add_commands(command)
    command.set_defaults(do=there(command_enclave))
    command = commands.add_parser("demo", help="three nodes in a directory of their own, one killed "
                                  "and one cut off under load; 0 if nothing was lost")
    add_way(command)
    devnet_demo.add_options(command)
    command.set_defaults(do=lambda _, options: devnet_demo.run(options))
    command = commands.add_parser("disaster", help="all nodes killed at once, and the master secret "
                                  "brought back by custodians; 0 if every key is as before")
    add_way(command)
    add_settings(command)
    devnet_disaster.add_options(command)
    command.set_defaults(
        do=lambda _, options: devnet_demo.run(options, "disaster", devnet_disaster.play))
    for command in commands.choices.values():  # Also after the command.
        command.add_argument("--dir", default=argparse.SUPPRESS, help=argparse.SUPPRESS)
    options = parser.parse_args(arguments)
    return options if "do" in options else parser.parse_args([*arguments, "run"])


def open_devnet(options: Options) -> Devnet:
    """The kind that the options ask for, or else the kind that runs."""
    net = Devnet(options.dir)
    is_plain = options.plain if "plain" in options else net.state.get("plain")
    if "plain" in options and options.nodes is None:
        options.nodes = devnet_plain.NODE_COUNT if is_plain else 1
    if not is_plain:
        return net
    if reason := devnet_plain.REFUSED.get(getattr(options, "command", "")):
        raise Failure("%s makes no sense with --plain: %s" % (options.command, reason))
    return devnet_plain.PlainDevnet(options.dir)


def interrupt(number: int, _: object) -> None:
    SIGNALS.append(number)
    raise KeyboardInterrupt() if number == signal.SIGINT else SystemExit(0)


def main() -> None:
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, interrupt)
    options = parse(sys.argv[1:])
    try:
        options.do(open_devnet(options), options)
    except Failure as failure:
        sys.exit("devnet: %s" % failure)
    except KeyboardInterrupt:
        sys.exit(0 if options.do is command_run else 130)


if __name__ == "__main__":
    main()
