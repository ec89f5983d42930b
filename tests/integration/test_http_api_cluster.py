# SPDX-License-Identifier: Apache-2.0
"""The platform's runtime (nova_runtime.py) with a cluster on the platform: what was
acknowledged is found at every node or none says that it is not there, and no wallet is replaced."""
import concurrent.futures
import contextlib
import functools
import json
import ssl
import threading
from typing import Any, Callable, Iterator, Optional

import pytest

import harness
from cluster import Cluster
from harness import eventually
from nova_enclave import TestEnclave
from nova_runtime import (WALLET, Answer, Failure, Http, Instance, NotFound, Refused, Runtime, Transport,
                          data_path)

SAMPLE_APP_ID = 1001


class World:
    def __init__(self, cluster: Any) -> None:
        self.cluster = cluster
        self.net = cluster.net
        self.transports: list[Http] = []
        self.enclave, self.second_enclave = self.enrol(), self.enrol()

    def enrol(self) -> TestEnclave:
        """An instance of the sample app, once all nodes have heard of it. The app is the namespace."""
        enclave = TestEnclave()
        instance = {"app_id": SAMPLE_APP_ID, "wallet": enclave.address, "url": "https://app.example",
                    "tee_pubkey": "0x" + enclave.tee_pubkey}
        self.net.chain.confirm([self.net.chain.send(*self.net.registration(instance, 1))])
        runtime = self.runtime(enclave)

        def is_known() -> bool:
            try:
                return all(runtime.ask(node, "GET", "kms/data") for node in self.instances())
            except Failure:
                return False
        eventually("the instance is known", is_known, every_s=0.2)
        return enclave

    def instances(self) -> list[Instance]:
        """All that the registry has as active: those that ended and were not stopped too."""
        return [Instance(n["url"], n["wallet"], n["tee_pubkey"].removeprefix("0x"))
                for n in [*self.net.state["nodes"], *self.net.state["past"]]]

    def runtime(self, enclave: Optional[TestEnclave] = None, only: Optional[int] = None) -> Runtime:
        """Its egress is a CONNECT proxy, behind which a web server terminates TLS. With `only`, it
        uses just the node with that number."""
        def registry() -> list[Instance]:
            return self.instances() if only is None else [self.instances()[only - 1]]

        host, port = harness.parse_address(self.net.state["proxy"])
        context = ssl.create_default_context(cafile=self.net.state["certificate"])
        self.transports.append(Http((host, port), context))
        return Runtime(enclave or self.enclave, registry, self.transports[-1])

    def directly(self, number: int) -> tuple[Runtime, Instance]:
        """Of a node that nobody else reaches: from its own machine."""
        node = self.net.node(str(number))
        instance = Instance("http://%s/" % node["http"], node["wallet"],
                            node["tee_pubkey"].removeprefix("0x"))
        self.transports.append(Http())
        return Runtime(self.enclave, lambda: [instance], self.transports[-1]), instance


@pytest.fixture(scope="module")
def world() -> Iterator[World]:
    with Cluster(3) as cluster:
        world = World(cluster)
        yield world
        for transport in world.transports:
            transport.close()


def test_every_node_answers_alike(world: World) -> None:
    runtime = world.runtime()
    runtime.put("shared", b"value")
    keys = set()
    for node in world.instances():
        assert runtime.ask(node, "GET", "kms/data/shared")["value"] == "dmFsdWU="
        keys.add(runtime.ask(node, "POST", "kms/derive", {"path": "s3/1/object"})["key"])
        with pytest.raises(Failure, match="KMS HTTP 404"):
            runtime.ask(node, "GET", "kms/data/absent")
    assert len(keys) == 1


class Intercepted:
    """A transport that passes the first PUT, which stores the private key, to `around`. That function
    receives a callable that sends the request and returns the response."""

    def __init__(self, inner: Transport, around: Callable[[Callable[[], Answer]], Answer]) -> None:
        self.inner, self.pending = inner, [around]

    def request(self, method: str, url: str, headers: dict[str, str], body: Optional[bytes]) -> Answer:
        send = functools.partial(self.inner.request, method, url, headers, body)
        return self.pending.pop()(send) if method == "PUT" and self.pending else send()


def obtain_wallet(runtime: Runtime) -> str:
    """Retries as an application does after 503. Any other error would stop the application."""
    def attempt() -> Optional[str]:
        try:
            return runtime.app_wallet()
        except Refused as refused:
            assert refused.status == 503, refused
            runtime.known.clear()
            return None
    return str(eventually("the wallet is there", attempt))


def two_instances(world: World) -> tuple[Runtime, Runtime]:
    """Deletes the wallet, and returns two instances that use only node 1 and only node 2."""
    world.cluster.await_voters()
    for name in ("private_key", "address"):
        with contextlib.suppress(NotFound):
            world.runtime(only=1).delete(WALLET + name)
    world.cluster.await_same()
    return world.runtime(only=1), world.runtime(world.second_enclave, only=2)


def check_one_wallet(world: World, addresses: list[str]) -> None:
    """Both instances got the same address, and every node has the private key of that address."""
    assert addresses[0] == addresses[1]
    world.cluster.await_same()
    for number in world.cluster.numbers:
        assert world.runtime(only=number).app_wallet() == addresses[0]


def test_two_instances_on_two_nodes_make_one_wallet(world: World) -> None:
    """Both find no wallet, and send their private keys at the same moment."""
    barrier = threading.Barrier(2, timeout=harness.DEADLINE_S)

    def together(send: Callable[[], Answer]) -> Answer:
        barrier.wait()
        return send()

    for _ in range(5):
        runtimes = two_instances(world)
        for runtime in runtimes:
            runtime.transport = Intercepted(runtime.transport, together)
        with concurrent.futures.ThreadPoolExecutor(2) as pool:
            check_one_wallet(world, list(pool.map(obtain_wallet, runtimes)))


def test_a_node_that_gets_late_responses_replaces_no_wallet(world: World) -> None:
    """The other nodes tell node 2 that there is no private key. Their responses arrive only after the
    first instance has made a wallet on node 1 and begun to use it."""
    first, second = two_instances(world)
    is_held = threading.Event()

    def with_late_responses(send: Callable[[], Answer]) -> Answer:
        world.cluster.order(2, "hold")
        is_held.set()
        return send()

    second.transport = Intercepted(second.transport, with_late_responses)
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        late = pool.submit(obtain_wallet, second)
        try:
            assert is_held.wait(harness.DEADLINE_S)
            in_use = obtain_wallet(first)
        finally:
            world.cluster.order(2, "heal")
        check_one_wallet(world, [in_use, late.result()])


@pytest.mark.parametrize("is_lost", [False, True], ids=["late", "lost"])
def test_an_instance_that_gets_a_late_response_shares_its_wallet(world: World, is_lost: bool) -> None:
    """The second instance starts while the first has stored its private key but not its address."""
    _, second = two_instances(world)
    first = world.runtime()  # After a timeout it avoids node 1, and repeats the PUT on node 2.
    addresses = []

    def with_late_response(send: Callable[[], Answer]) -> Answer:
        response = send()
        assert response.status == 200
        addresses.append(obtain_wallet(second))
        if is_lost:
            raise TimeoutError()
        return response

    first.transport = Intercepted(first.transport, with_late_response)
    addresses.append(obtain_wallet(first))
    check_one_wallet(world, addresses)


def test_a_stored_wallet_is_read_without_a_majority(world: World) -> None:
    """Deleting the wallet needs a majority."""
    address = obtain_wallet(world.runtime())
    world.cluster.await_same()
    runtime, node = world.directly(3)
    world.cluster.order(3, "cut")
    try:
        assert runtime.app_wallet() == address
        with pytest.raises(Failure, match="KMS HTTP 503.*out of sync"):
            runtime.ask(node, "DELETE", "kms/data", {"key": WALLET + "private_key"})
        assert runtime.app_wallet() == address
    finally:
        world.cluster.order(3, "heal")
    world.cluster.await_voters()
    check_one_wallet(world, [address, obtain_wallet(runtime)])


def test_a_node_that_is_cut_off_does_not_say_not_found(world: World) -> None:
    """The others acknowledge a wallet that it cannot know of; an application that was told that there is
    none would make another."""
    runtime, node = world.directly(1)
    world.cluster.order(1, "cut")
    try:
        put_in_time(world.runtime(), WALLET + "second", b"k" * 32)
        for key in [WALLET + "second", "absent"]:
            with pytest.raises(Failure, match="KMS HTTP 503.*out of sync"):
                runtime.ask(node, "GET", data_path(key))
        with pytest.raises(Failure, match="KMS HTTP 503.*out of sync"):
            runtime.ask(node, "PUT", "kms/data", {"key": WALLET + "third", "value": "dmFsdWU="})
    finally:
        world.cluster.order(1, "heal")
    found = eventually("it is level again", lambda: value_of(runtime, node, WALLET + "second"))
    assert found == "a2tr" * 10 + "a2s="


def put_in_time(runtime: Runtime, key: str, value: bytes) -> None:
    """As an application does that is told to try again."""
    def attempt() -> bool:
        try:
            runtime.put(key, value)
            return True
        except Refused as refused:
            assert refused.status == 503, refused
            runtime.known.clear()
            return False
    eventually("it is stored", attempt)


def value_of(runtime: Runtime, node: Instance, key: str) -> Optional[str]:
    """None while the node says that it cannot tell, or does not know its own key yet; that the value is
    not there is a failure."""
    try:
        return str(runtime.ask(node, "GET", data_path(key))["value"])
    except Failure as failure:
        assert "KMS HTTP 503" in str(failure) or "encryption key" in str(failure), failure
        return None


def test_an_instance_is_replaced(world: World) -> None:
    """The first by URL, which all applications use, is killed. While another takes its place, and after,
    the wallet is found; the new one says nothing about data that it does not have yet."""
    runtime = world.runtime()
    before = runtime.app_wallet()
    world.cluster.kill(1)
    assert runtime.app_wallet() == before
    world.net.start(world.net.node("1"))
    fresh, node = world.directly(1)
    seen = eventually("it serves the wallet", lambda: value_of(fresh, node, WALLET + "address"))
    assert seen
    status = json.loads(fresh.transport.request("GET", node.url + "status", {}, None).body)
    assert status["node"]["service_available"] is True
    assert world.runtime().app_wallet() == before
