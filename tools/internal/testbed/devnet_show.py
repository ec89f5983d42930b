# SPDX-License-Identifier: Apache-2.0
"""What tools/devnet prints about a devnet, and the commands to paste."""
from __future__ import annotations

import shlex
import sys
import time

from attestation_lib import TEST_ROOT
from devnet_base import ROOT, Failure, Process, is_running, shown, table
from devnet_chain import ADMIN, APP_STATUS, INSTANCE_STATUS, KMS_APP_ID, PROGRAMS, VERSION_STATUS
from devnet_custody import COUNT, GIVERS, NEEDED, anchor_dir, key_file, other_host, owner_key, share_file
from devnet_hosts import Hosts
from devnet_lib import Devnet
from devnet_safe import signing_program
from devnet_sources import host_name
from devnet_ways import Node

Steps = list[tuple[str, list[list[str]]]]
KDF = ["--kdf", "nova-v2"]


def quoted(word: str) -> str:
    return '"%s"' % word if word.endswith(")") else shlex.quote(word)


def through(net: Devnet) -> list[str]:
    """What a command needs before it to find the names of the nodes."""
    return [] if net.state["direct"] else ["https_proxy=http://" + net.state["proxy"]]


def pages(net: Devnet) -> list[list[str]]:
    if net.state["direct"]:
        return [["curl", "http://%s/%s" % (n["http"], p)] for n in net.nodes
                for p in ("health", "status")]
    return [[*through(net), "curl", "--cacert", shown(net.state["certificate"]), n["url"] + p]
            for n in net.nodes for p in ("health", "status")]


def commands(net: Devnet) -> Steps:
    """What to paste: the deployment guide's steps, then the sample app."""
    state, cast = net.state, shown(PROGRAMS / "cast")
    rpc = ["--rpc-url", state["rpc_url"]]

    def call(*words: str) -> list[str]:
        return [cast, "call", state["kms_registry"], *words, *rpc]

    steps: Steps = [("step 2, the contracts", [call("kmsAppId()"), call("OWNER()")])]
    if net.nodes:
        steps.append(("step 5, the nodes", pages(net)))
    steps.append(("step 5, the registration",
                  [call("isOperator(address)", n["wallet"]) for n in net.nodes] +
                  [call("getOperators()"), call("masterSecretHash()")]))
    if net.nodes:
        ctl = [*through(net), shown(state["programs"]["novakmsctl"]), "--rpc-url", net.client_rpc_urls,
               "--registry", state["nova_app_registry"], "--kms-app-id", str(KMS_APP_ID), "--identity",
               shown(state["sample_app"]["key_file"])]
        steps.append(("the sample app", [ctl + ["whoami"], ctl + ["derive", "disk", *KDF]]))
    return steps


def drill(net: Devnet) -> list[str]:
    """The lines of a shell session that does what `tools/devnet disaster` does."""
    state = net.state
    devnet = [shown(ROOT / "tools/devnet")]
    devnet += [] if net.dir == ROOT / "build/devnet" else ["--dir", shown(net.dir)]
    where = ["NOVAKMS_RPC_URL=" + net.client_rpc_urls, "NOVAKMS_REGISTRY=" + state["nova_app_registry"],
             "NOVAKMS_KMS_APP_ID=%d" % KMS_APP_ID, "NOVAKMS_ATTESTATION_ROOT=" + TEST_ROOT,
             "NOVAKMS_ANCHOR_DIR=" + shown(anchor_dir(net.dir))]
    app = ["--identity", shown(state["sample_app"]["key_file"])]
    owner = ["--identity", shown(owner_key(net.dir))]
    if "safe" in state:
        first, second = state["safe"]["key_files"][:2]
        owner = ["--identity", shown(first), "--sign-with", signing_program(second)]
    backup = shown(state["drill_backup"])
    servers = ["--chain-rpc", state["rpc_url"], "--chain-rpc", other_host(state["rpc_url"])]
    compare = [["ctl", "derive", "disk", *KDF, *app], ["ctl", "get", "greeting", *app]]

    def custodian(number: int) -> list[str]:
        return ["--identity", shown(key_file(net.dir, number))]

    def former_name(node: Node) -> str:
        """The instance that runs now, after another has taken its place."""
        count = sum(past["name"].startswith(node["name"] + ".") for past in state["past"])
        return "%s.%d" % (node["name"], count + 1)

    steps: Steps = [
        ("each custodian fetches a share",
         [["ctl", "recovery", "fetch", *custodian(number), "--out",
           shown(share_file(net.dir, number).parent)] for number in range(1, COUNT + 1)]),
        ("the application writes, and the owner of KMSRegistry takes a backup",
         [["ctl", "put", "greeting", "hello", "--durability", "quorum", *app], *compare,
          ["ctl", "backup", backup, *owner]]),
        ("all nodes die, and new ones start",
         [[*devnet, verb, str(node["number"])] for verb in ("kill", "start") for node in net.nodes]
         + [["ctl", "recovery", "status"]]),
        ("any %d custodians give their shares; each is asked to type yes" % NEEDED,
         [["ctl", "recovery", "give", shown(share_file(net.dir, number)), *custodian(number), *servers]
          for number in GIVERS] + [[*devnet, "wait"]]),
        ("the owner restores the backup; the key and the value are as before",
         [["ctl", "restore", backup, *owner], *compare])]
    if state.get("has_approval"):
        steps.insert(0, ("the custodians accept the running code",
                         [["ctl", "anchor", "add", net.measurement(KMS_APP_ID, 1)]]))
    if not state["direct"]:
        steps.append(("the dead instances are stopped on chain",
                      [[*devnet, "stop-instance", former_name(node)] for node in net.nodes]))
    lines = ["# a disaster, by hand (docs/operators/recovery.md); paste it line by line, this one first",
             '    ctl() { %s "$@"; }' % shlex.join(
                 ["env", *through(net), *where, shown(state["programs"]["novakmsctl"])])]
    for number, (title, step) in enumerate(steps, 1):
        lines += ["# %d. %s" % (number, title), *("    " + shlex.join(words) for words in step)]
    return lines


def places(net: Devnet) -> dict[str, str]:
    """Where each process can be found."""
    where = {"anvil": net.state["rpc_url"],
             "sequencer": "a block every %s ms" % net.state.get("block_ms")}
    if not net.state["direct"]:
        where["caddy"] = "https://*.devnet.test/ at %s" % net.state["caddy"]
        where["proxy"] = "http://%s, which knows these names" % net.state["proxy"]
    for number, source in enumerate(net.sources, 1):
        where["source-%d" % number] = "https://%s/, and %s" % (host_name(number), source.plain)
    for host in net.state.get("hosts", ()):
        where[host["name"] + "-clients"] = host["client_url"] + ", the client port"
    for node in net.nodes:
        if "url" not in node:
            raise Failure("%s is still starting; try again in a moment" % node["name"])
        where[node["name"]] = "%s, pages at http://%s" % (node["url"], node["http"])
        where.update(plain_places(node) if net.state.get("plain") else {})
        where["odyn-%d" % node["number"]] = node.get("odyn_url", "")
        where["helios-%d" % node["number"]] = node.get("helios_url", "")
        where["wire-%d" % node["number"]] = ("%s to %s" % (node["rpc"], node["listen"])
                                             if "rpc" in node else "between node and host")
    return where


def plain_places(node: Node) -> dict[str, str]:
    return {"nsm-%d" % node["number"]: "the security module of image %d" % node["version"],
            "pages-%d" % node["number"]: "relays http://" + node["http"],
            "log-%d" % node["number"]: "writes %s.log" % node["name"]}


def show_plain(net: Devnet) -> None:
    measurement = net.measurement(net.state["kms_app_id"], net.nodes[-1]["version"] if net.nodes else 1)
    devnet = shlex.join([shown(ROOT / "tools/devnet"), "--dir", shown(net.dir)])
    print('# become the operator\n    eval "$(%s env)"' % devnet)
    if net.nodes:
        print("# check the cluster\n    novakmsctl doctor --measurement " + measurement)
        print("# or become a developer, in a copy of the application's folder "
              '(docs/developers/tutorial.md)\n    eval "$(%s env --developer FOLDER)"' % devnet)
    else:
        print("# start three enclaves, and give their URLs to novakmsctl doctor --new-cluster --add\n"
              "    devnet add-node --count 3")
    print("\nTo rehearse the procedures, follow docs/operators/devnet.md, with `devnet add-node "
          "--version N`\nand `devnet kill URL` in place of tools/host/enclaves.\n", flush=True)


def show(net: Devnet) -> None:
    state, where, way = net.state, places(net), net.way
    print("\nDevnet in %s, chain id %d\n" % (shown(net.dir), state["chain_id"]))
    table(("process", "where", "pid", "log"), [
        (p["name"], where[p["name"]], str(p["pid"]) if is_running(p) else "stopped", shown(p["log"]))
        for p in state["processes"]])
    rows = [("AppRegistry" if state.get("plain") else "NovaAppRegistry (stand-in)",
             state["nova_app_registry"]), ("KMSRegistry", state["kms_registry"])]
    if "kms_generations" in state:
        rows.append(("KMSGenerations", state["kms_generations"]))
    if "safe" in state:
        rows.append(("the owner, a Safe", state["safe"]["address"]))
    rows.append(("the operator", net.chain.sender) if state.get("plain")
                else ("the administrator", ADMIN))
    rows += [("%s, wallet" % i["name"].replace("sample", "sample app"), i["wallet"])
             for i in net.instances]
    table(("on the chain", "address"), rows)
    if "cluster_file" in state:
        print("Cluster file, for novakmsctl --cluster: %s\n" % shown(state["cluster_file"]))
    if isinstance(way, Hosts):
        show_plain(net)
        return
    for title, lines in commands(net):
        print("# " + title)
        for words in lines:
            print("    " + " ".join(map(quoted, words)))
    for node in net.nodes:
        if net.find_process(node["name"]) is None:
            print("# " + node["name"])
            environment, command = way.start_command(node)
            print("    env %s %s" % (" ".join("%s=%s" % kv for kv in environment.items()),
                                     shlex.join([shown(command[0]), *command[1:]])))
    if net.nodes and "drill_backup" in state:
        print("\n" + "\n".join(drill(net)))
    if "safe" in state:
        print("\nTo rehearse the manual's procedures instead, follow "
              "docs/platform/deployment.md#rehearse-on-a-devnet.")
    print(flush=True)


def status(net: Devnet) -> None:
    """What the chain and the nodes say now."""
    state, call = net.state, net.chain.call
    platform, kms = state["nova_app_registry"], state["kms_registry"]
    head = net.chain.rpc("eth_getBlockByNumber", "latest", False)
    age = time.time() - int(head["timestamp"], 16)
    secret_hash = int(call(kms, "masterSecretHash()")[0], 16)
    rows = [("head", "block %d, %d s old" % (int(head["number"], 16), age)),
            ("master secret hash", "0x%064x" % secret_hash if secret_hash else "not set"),
            ("operators", str(int(call(kms, "operatorCount()")[0], 16)))]
    for name, app_id in net.apps.items():
        # Word 0 of an answer says where the struct starts.
        app = call(platform, "getApp(uint256)", app_id)[1:]
        versions = []
        for version_id in range(1, int(app[5], 16) + 1):
            version = call(platform, "getVersion(uint256,uint256)", app_id, version_id)[1:]
            versions.append("%d %s" % (version_id, VERSION_STATUS[int(version[7], 16)]))
        rows.append(("app %s (%d)" % (name, app_id), "%s; versions: %s"
                     % (APP_STATUS[int(app[7], 16)], ", ".join(versions) or "none")))
    for instance in net.instances:
        words = call(platform, "getInstanceByWallet(address)", instance["wallet"])[1:]
        rows.append(("instance " + instance["name"], "not registered" if int(words[0], 16) == 0
                     else "%s; version %d; %s" % (
                         INSTANCE_STATUS[int(words[8], 16)], int(words[2], 16),
                         "verified" if int(words[7], 16) else "not verified")))
    for process in state["processes"]:
        rows.append((process["name"], process_status(net, process)))
    table(("what", "now"), rows)
    node_table(net)


def process_status(net: Devnet, process: Process) -> str:
    for node in net.nodes:
        if node["name"] == process["name"]:
            reason = net.unready(node)
            return "ready" if reason is None else "not ready: " + reason
    for number, source in enumerate(net.sources, 1):
        if process["name"] == "source-%d" % number and is_running(process):
            settings = ["%s=%s" % pair for pair in source.set().items() if pair[1]]
            return "; ".join(["%d requests" % source.counts()["requests"], *settings])
    return "running" if is_running(process) else "stopped"


def node_table(net: Devnet) -> None:
    """What each node says of itself; "-" for what it cannot."""
    head = ("node", "state", "cable", "keys", "peers", "lag", "resets", "why not")
    table(head, [node_row(net, node) for node in net.nodes])


def node_row(net: Devnet, node: Node) -> tuple[str, ...]:
    reason = net.unready(node)
    page = net.page(node) or {}
    state = "ready" if reason is None else "not ready" if page else "stopped"
    cable = net.order(node, "state").split()[0] if "wire" in node else "-"
    cluster = page.get("cluster", {})
    members = [m for m in cluster.get("members", []) if not m.get("is_self")]
    reached = sum(1 for m in members if m.get("reachable"))
    lags = [m["lag_ms"] for m in members if m.get("reachable") and "lag_ms" in m]
    return (node["name"], state, cable, str(page.get("data_store", {}).get("total_keys", "-")),
            "%d of %d" % (reached, len(members)) if members else "-",
            "%d ms" % max(lags) if lags else "-", str(cluster.get("durability_resets", "-")),
            (reason or "")[:70])


def watch(net: Devnet) -> None:
    """The table of nodes, again and again, until it is interrupted."""
    while True:
        net.reload()
        net.require()
        try:
            head = "block %d" % int(net.chain.rpc("eth_blockNumber"), 16)
        except Failure as failure:
            head = str(failure)
        print("\x1b[H\x1b[2J%s  %s\n" % (time.strftime("%H:%M:%S"), head))
        node_table(net)
        sys.stdout.flush()
        time.sleep(1)
