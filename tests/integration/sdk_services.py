# SPDX-License-Identifier: Apache-2.0
"""Three web services under load while nodes are replaced. tools/stress/sdk-services runs the full form.

A service (tests/sdk/*/service*) runs under its own agent, creates its keys and prints its port. For
POST /pay?account=N&hold=0 it locks the account, reads its counter, signs and encrypts the body, writes
the incremented counter, and releases the lock. With hold=1 it keeps the lock after that write, until the
client disconnects. The response has JSON lines:

    {"token", "count"}                                     after the increment
    {"signature", "ciphertext"} or {"error", "retryable"}  after the release

An increment is a GetLatest and a PutIf on that version. "count" is the value that was read, or null if
the write's outcome is unknown. Such a write can take effect late and fail the next holder's condition.
The counter has then advanced too, so every holder must read more than the holders before it.

Locks have a TTL of an hour and calls a timeout of five minutes, so neither limit hides a fault. Each
account has one client of each service, so the SDKs compete for the same locks."""
import asyncio
import collections
import contextlib
import dataclasses
import itertools
import json
import random
import resource
import time
from collections.abc import Iterator
from typing import Any, NamedTuple

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PublicKey

import harness
from cluster import Cluster
from harness import DEADLINE_S, ROOT
from sdk_drivers import DRIVERS, PYTHON, Driver, Workshop, running, shell

COMMANDS: dict[str, list[Any]] = {"FastAPI": [PYTHON, DRIVERS / "python/service.py"],
                                  "Express": ["node", "service.mjs"], "net/http": ["./service"]}
SETTINGS = {"RATE_LIMIT_PER_MINUTE": "60000"}  # The default, which Cluster would turn off.
ORDER_BYTES = 10000
# A client reads the whole response, disconnects while it has the lock, or disconnects at a random time.
STAYS, LEAVES_HOLDING, LEAVES_ANY_TIME = range(3)


class Form(NamedTuple):
    clients: int  # Of each service.
    replacements: int
    pause_s_max: float  # Between a client's requests.
    behaviours: list[int]  # Each client cycles through them.


FULL = Form(200, 1, 0, [STAYS, LEAVES_HOLDING, STAYS, LEAVES_ANY_TIME, STAYS])
# An SDK has a limited time to clean up after a cancelled acquire, so that case depends on speed.
SHORT = Form(12, 1, 0.5, [STAYS, LEAVES_HOLDING])


@dataclasses.dataclass
class Client:
    service: str
    port: int
    account: int
    completed: int = 0
    disconnects: int = 0
    longest_s: float = 0
    tokens: list[int] = dataclasses.field(default_factory=list)
    counts: dict[int, int] = dataclasses.field(default_factory=dict)  # By token.
    errors: list[str] = dataclasses.field(default_factory=list)
    last: tuple[bytes, bytes] = b"", b""  # An order and its ciphertext.

    async def request(self, behaviour: int, key: Ed25519PublicKey) -> None:
        order = random.randbytes(ORDER_BYTES)
        reader, writer = await asyncio.open_connection("127.0.0.1", self.port)
        with contextlib.closing(writer):
            writer.write(b"POST /pay?account=%d&hold=%d HTTP/1.0\r\nContent-Length: %d\r\n"
                         b"Content-Type: application/octet-stream\r\n\r\n%s"
                         % (self.account, behaviour == LEAVES_HOLDING, len(order), order))
            if behaviour == LEAVES_ANY_TIME:
                await asyncio.sleep(10 ** random.uniform(-3, 0))
                self.disconnects += 1
                return
            head = await reader.readuntil(b"\r\n\r\n")
            assert head.split()[1] == b"200", (self.service, head)
            line = json.loads(await reader.readline())
            if "token" in line:
                self.tokens.append(int(line["token"]))
                if line["count"] is not None:
                    self.counts[self.tokens[-1]] = line["count"]
                if behaviour == LEAVES_HOLDING:
                    self.disconnects += 1
                    return
                line = json.loads(await reader.readline())
        if "error" in line:
            assert line["retryable"], (self.service, line)
            self.errors.append(line["error"])
            return
        key.verify(bytes.fromhex(line["signature"]), order)
        self.last = order, bytes.fromhex(line["ciphertext"])
        self.completed += 1

    async def run(self, form: Form, key: Ed25519PublicKey, stop: asyncio.Event) -> None:
        for behaviour in itertools.islice(itertools.cycle(form.behaviours), self.account, None):
            began = time.monotonic()
            try:
                await asyncio.wait_for(self.request(behaviour, key), DEADLINE_S)
            except asyncio.TimeoutError:
                raise AssertionError(f"{self.service}: locks/{self.account}: a request hangs") from None
            self.longest_s = max(self.longest_s, time.monotonic() - began)
            if stop.is_set():
                return
            await asyncio.sleep(random.uniform(0, form.pause_s_max))


@contextlib.contextmanager
def serve(name: str, shop: Workshop, cluster: Cluster) -> Iterator[int]:
    """Starts a service as an image's entry point does, and yields its port."""
    state = cluster.net.state
    env = harness.plain_environment({"PYTHONPATH": f"site:{ROOT}/.cache/sdk/fastapi"})
    with (cluster.net.dir / (name.replace("/", "-") + ".log")).open("w") as log, running(
            harness.program("novakms-agent"), "--identity", state["sample_app"]["key_file"],
            "--rpc-url", state["rpc_url"], "--registry", state["nova_app_registry"],
            "--kms-app-id", str(state["kms_app_id"]), "--wait", "1d", "--", *COMMANDS[name],
            cwd=shop.dir, env=env, stderr=log) as process:
        yield Driver(process).hear()


def add_node(cluster: Cluster) -> None:
    cluster.net.add_nodes()
    cluster.await_ready()
    cluster.await_conditional_writes()


def replace_oldest(cluster: Cluster) -> None:
    """Follows docs/platform/cluster.md. The platform stops an enclave without a signal."""
    add_node(cluster)
    number = cluster.numbers[0]
    cluster.kill(number)
    cluster.net.remove_node(cluster.node(number))
    cluster.await_voters()
    print(f"node-{number} is replaced", flush=True)


async def await_progress(clients: list[Client]) -> None:
    before, deadline = [client.completed for client in clients], time.monotonic() + 2 * DEADLINE_S
    while idle := [client for client, count in zip(clients, before) if client.completed == count]:
        assert time.monotonic() < deadline, f"{idle[0].service} keeps failing: {idle[0].errors[-1:]}"
        await asyncio.sleep(0.1)


async def load(cluster: Cluster, clients: list[Client], form: Form, key: Ed25519PublicKey) -> None:
    async def operate() -> None:
        await await_progress(clients)
        for _ in range(form.replacements):
            await asyncio.to_thread(replace_oldest, cluster)
            await await_progress(clients)
        stop.set()

    stop = asyncio.Event()
    try:
        await asyncio.gather(operate(), *(client.run(form, key, stop) for client in clients))
    finally:
        stop.set()  # Python 3.11's wait_for can swallow the cancellation of a client.


def call(cluster: Cluster, method: str, **fields: Any) -> Any:
    return cluster.ask(cluster.numbers[-1], lambda conn: conn.call(method, **fields))


def take(cluster: Cluster, name: bytes) -> bool:
    """Returns whether the lock was free. A read would miss an acquisition that is still pending."""
    try:
        call(cluster, "PutIf", key=name, value=b"checked", condition="CONDITION_ABSENT", or_same=True)
    except harness.CallError:
        return False
    return True


def check(cluster: Cluster, clients: list[Client]) -> None:
    for name in {b"locks/%d" % client.account for client in clients}:
        harness.eventually(f"{name!r} is released", lambda: take(cluster, name), every_s=0.2)
    grants = [(client.account, token) for client in clients for token in client.tokens]
    assert len(set(grants)) == len(grants), "two holders had the same fencing token"
    assert {client.service for client in clients if client.counts} == set(COMMANDS)
    reads = sorted((client.account, *read) for client in clients for read in client.counts.items())
    for (account, _, count), (next_account, _, next_count) in itertools.pairwise(reads):
        assert account != next_account or count < next_count, f"locks/{account} had two holders at once"
    for client in clients:
        assert client.tokens == sorted(client.tokens), "a fencing token decreased"
        order, ciphertext = client.last
        decrypted = call(cluster, "KeyService/Decrypt", name="orders", ciphertext=ciphertext)
        assert decrypted.plaintext == order


def report(name: str, clients: list[Client]) -> None:
    errors = collections.Counter(error for client in clients for error in client.errors)
    print(f"{name}: {len(clients)} clients, {sum(c.completed for c in clients)} requests completed, "
          f"{sum(c.disconnects for c in clients)} disconnects, {errors.total()} retryable errors; "
          f"the longest request took {max(c.longest_s for c in clients):.1f} s")
    for error, count in errors.most_common(3):
        print(f"    {count} times: {error}")


def run(shop: Workshop, form: Form) -> None:
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (max(soft, min(hard, 4096)), hard))
    shell('''ln -sf "$ROOT/.cache/sdk/node-libraries/node_modules/express" node_modules/
             cd "$ROOT/tests/sdk/go" && go build -ldflags=-w -o "$OLDPWD/service" ./service''', shop.dir)
    # The agents start while there is one node, so all of them use the first node to be replaced.
    with Cluster(1, SETTINGS, direct=True, wires=False) as cluster, contextlib.ExitStack() as stack:
        try:
            cluster.await_conditional_writes()
            ports = {name: stack.enter_context(serve(name, shop, cluster)) for name in COMMANDS}
            add_node(cluster)
            add_node(cluster)
            clients = [Client(*service, n) for service in ports.items() for n in range(form.clients)]
            for name in ports:
                stack.callback(report, name, [client for client in clients if client.service == name])
            public_key = call(cluster, "KeyService/Sign", name="receipts").public_key
            asyncio.run(load(cluster, clients, form, Ed25519PublicKey.from_public_bytes(public_key)))
            check(cluster, clients)
        except Exception:
            print("the logs are in", cluster.keep_logs(ROOT / "build/logs/sdk-services"))
            raise
