# SPDX-License-Identifier: Apache-2.0
"""The HTTP API, used by the platform's runtime (nova_runtime.py): all that it does, with
good answers and wrong ones, on one node."""
import base64
import json
import pathlib
import socket
import subprocess
import time
import types
from typing import Any, Callable, Iterator, Optional

import pytest

import harness
from harness import eventually
from nova_enclave import TestEnclave, envelope_key
from nova_runtime import (AVOID, Answer, Enclave, Failure, Http, Instance, Json, NotFound, Odyn,
                          Refused, Runtime, Transport, data_path, keccak256, message_digest, signer_of,
                          wallet_of)
from test_audit import events

VECTORS: Json = json.loads(
    (pathlib.Path(__file__).resolve().parents[1] / "vectors/nova-http-api.json").read_text())
APP_ID: int = VECTORS["keys"]["app"]["app_id"]
KMS_APP_ID = 49


def enclave_of(name: str) -> TestEnclave:
    keys = VECTORS["keys"][name]
    return TestEnclave(bytes.fromhex(keys["wallet_private_key"]), int(keys["tee"]["private_scalar"], 16))


class World:
    """A node, and applications whose keys it knows."""

    def __init__(self, node: Any) -> None:
        """Registers them all before the node starts: it would hear of them later."""
        self.node = node
        self.http = Http()
        self.app, self.member = enclave_of("app"), TestEnclave()
        self.spare = [TestEnclave() for _ in range(15)]
        self.enrol(self.app, APP_ID)
        self.enrol(self.member, KMS_APP_ID)
        self.process = subprocess.Popen([harness.program("odyn-sim"), "--port", "0"],
                                        stdout=subprocess.PIPE, text=True)
        assert self.process.stdout is not None
        self.odyn = Odyn(self.process.stdout.readline().split("url=")[1].split()[0])
        apps: list[Enclave] = [*self.spare, self.odyn]
        for enclave in apps:
            self.enrol(enclave)
        node.start()
        self.url = "http://%s:%d/" % node.http

    def enrol(self, enclave: Enclave, app_id: Optional[int] = None) -> None:
        wallet = types.SimpleNamespace(text=enclave.address)
        self.node.enrol(wallet, app_id=app_id, teePubkey="0x" + enclave.tee_pubkey)

    def close(self) -> None:
        self.http.close()
        self.odyn.close()
        self.process.terminate()
        self.process.communicate()
        self.node.stop()

    def status(self) -> Json:
        value: Json = json.loads(self.http.request("GET", self.url + "status", {}, None).body)
        return value

    def instance(self) -> Instance:
        """As the registry has it; a development node registers no key, and so it is taken from it."""
        key = eventually("the node has a key", lambda: self.status()["node"]["tee_pubkey"])
        return Instance(self.url, self.node.wallet, key.removeprefix("0x"))

    def runtime(self, enclave: Optional[Enclave] = None,
                transport: Optional[Transport] = None) -> Runtime:
        """Of an app that nobody has used, unless one is given."""
        node = self.instance()
        return Runtime(enclave or self.spare.pop(), lambda: [node], transport or self.http,
                       pause=lambda _: None)


@pytest.fixture(scope="module")
def world(tmp_path_factory: pytest.TempPathFactory) -> Iterator[World]:
    node = harness.Node(tmp_path_factory.mktemp("node"), start=False,
                        env={"MASTER_SECRET_HEX": VECTORS["master_secret"]["secret"],
                             "MAX_APP_STORAGE": str(1600 * 1000)})
    world = World(node)
    yield world
    world.close()


@pytest.fixture(scope="module")
def known(world: World) -> Runtime:
    """Of the app of the vectors."""
    return world.runtime(world.app)


# --- vectors: the runtime itself ---------------------------------------------------------------------

def test_keccak_vectors() -> None:
    path = pathlib.Path(__file__).resolve().parents[1] / "vectors/keccak256.json"
    for case in json.loads(path.read_text())["cases"]:
        assert keccak256(bytes.fromhex(case["msg"])).hex() == case["keccak256"].removeprefix("0x")


def test_proof_vectors() -> None:
    app, case = enclave_of("app"), VECTORS["app_pop"]
    assert app.address == VECTORS["keys"]["app"]["wallet"] == wallet_of(app.wallet.key)
    assert app.tee_pubkey == VECTORS["keys"]["app"]["tee"]["public_der"]
    node = Instance("", case["node_wallet"], "")
    runtime = Runtime(app, lambda: [], Http())
    assert runtime.proof(node, case["nonce"], case["timestamp"]) == case["headers"]
    assert "0x" + message_digest(case["message"].encode()).hex() == case["digest"]
    case = VECTORS["response_signature"]
    assert signer_of(case["message"].encode(), bytes.fromhex(case["signature"][2:])) == node.wallet
    with pytest.raises(ValueError, match="another v"):
        signer_of(case["message"].encode(), bytes.fromhex(case["signature_v27"][2:]))


@pytest.mark.parametrize("name, sender, receiver",
                         [("derive_request", "app", "node"), ("derive_answer", "node", "app")])
def test_envelope_vectors(name: str, sender: str, receiver: str) -> None:
    case, own, peer = VECTORS[name], enclave_of(sender), enclave_of(receiver)
    nonce = bytes.fromhex(case["gcm_nonce"])
    assert envelope_key(own.tee, peer.tee.public_key(), nonce).hex() == case["aes_key"]
    assert own.seal(case["plaintext"], peer.tee_pubkey, nonce) == case["envelope"]
    assert peer.open(case["envelope"], own.tee_pubkey) == case["plaintext"]


@pytest.mark.parametrize("case", VECTORS["key_in_path"], ids=str)
def test_path_vectors(case: Json) -> None:
    assert "/" + data_path(case["key"]) == case["path"]


# --- derive ------------------------------------------------------------------------------------------

def test_derive_vectors(world: World, known: Runtime) -> None:
    runtimes = {APP_ID: known, KMS_APP_ID: world.runtime(world.member)}
    for case in VECTORS["derive"]:
        runtime = runtimes[case["app_id"]]
        fields = {"path": case["path"], "context": case["context"], "length": case["length"]}
        assert runtime.call("POST", "kms/derive", fields) == {
            "app_id": case["app_id"], "path": case["path"], "key": case["key_base64"],
            "length": case["length"]}
        assert runtime.derive(case["path"], case["context"], case["length"]).hex() == case["key_hex"]
        assert runtime.tries == [""]


def test_derive_fields(known: Runtime) -> None:
    case = VECTORS["fixed_keys"]["data_key"]
    good: list[Json] = [{}, {"length": "32"}, {"context": "", "length": 32}]
    for fields in good:
        answer = known.call("POST", "kms/derive", {"path": "data_key", **fields})
        assert base64.b64decode(answer["key"]).hex() == case["key"]
    bad: list[Json] = [{}, {"path": ""}, {"path": " \t"}, {"path": 5}, {"path": "a", "context": None},
                       {"path": "a", "length": 0}, {"path": "a", "length": 1025},
                       {"path": "a", "length": 32.0}, {"path": "a", "length": "x"},
                       {"path": "a", "more": 1}]
    for fields in bad:
        with pytest.raises(Refused) as refused:
            known.call("POST", "kms/derive", fields)
        assert refused.value.status == 400 and "KMS HTTP 400" in refused.value.text, fields


def test_derivations_are_in_the_audit_log(world: World, tmp_path: pathlib.Path) -> None:
    enclave = world.spare.pop()
    world.runtime(enclave).derive("over/http", "private-context", 32)
    key = tmp_path / "app.key"
    key.touch(0o600)
    key.write_text(enclave.wallet.key.hex())
    reader = "--server", world.node.info["rpc"], "--registry", world.node.registry_path
    event, = eventually("it is logged", every_s=0.3, condition=lambda: events(
        *reader, "--identity", key, "--as", "app", "--kind", "path"))
    assert (event["name"], event["count"], event["wallet"]) == ("over/http", 1, enclave.address.lower())
    assert "private-context" not in json.dumps(event)


# --- data --------------------------------------------------------------------------------------------

KEYS = ["config/service_token", "two words", "two+words", "100%", "a~b*c-d.e_f", ".", "..",
        "\u00fc\u20ac\U0001f600", "?key=x&y#z", "session_timeout", "connection refused", "\x01",
        "a" * 1024]


def test_keys(world: World) -> None:
    """Each is a key of its own, through every form of asking."""
    runtime = world.runtime()
    for i, key in enumerate(KEYS):
        runtime.put(key, b"value %d" % i)
    node = runtime.order()[0]
    for i, key in enumerate(KEYS):
        value = base64.b64encode(b"value %d" % i).decode()
        if key not in (".", ".."):
            assert runtime.get(key) == b"value %d" % i, key
        query = "kms/data?key=first&key=" + data_path(key + "x")[len("kms/data/"):-1]
        answer = runtime.ask(node, "GET", query)
        assert (answer["key"], answer["value"]) == (key, value)
    # The demo client's way.
    assert runtime.ask(node, "GET", "kms/data/config/service_token")["key"] == KEYS[0]
    answer = runtime.ask(node, "GET", "kms/data")
    assert sorted(answer["keys"]) == sorted(KEYS) and answer["count"] == len(KEYS)
    runtime.delete("two words")
    assert runtime.get("two words") is None
    assert runtime.get("two+words") == b"value 2"


def test_a_long_list(tmp_path: pathlib.Path) -> None:
    """The limit is the size of the response: 2 MiB."""
    node = harness.Node(tmp_path, start=False, env={"MAX_APP_STORAGE": str(32 << 20)})
    wallet = harness.Wallet()
    node.enrol(wallet, app_id=APP_ID)
    world = World(node)
    try:
        runtime, keys = world.runtime(world.app), ["%040d" % i for i in range(49000)]
        with node.connect(wallet) as conn:
            conn.call("NodeService/GetStatus")

            def put(batch: list[str]) -> None:
                for at in range(0, len(batch), 250):
                    conn.call("BatchPut", entries=[{"key": key.encode(), "value": b"v"}
                                                   for key in batch[at:at + 250]])
            put(keys[:48000])
            assert sorted(runtime.call("GET", "kms/data")["keys"]) == keys[:48000]
            put(keys[48000:])
        with pytest.raises(Failure, match="KMS HTTP 400: .*too large"):
            runtime.ask(world.instance(), "GET", "kms/data")
    finally:
        world.close()


def test_a_missing_key(world: World) -> None:
    """Whatever its name is: the runtime searches the text of the error."""
    runtime = world.runtime()
    node = runtime.order()[0]
    for key in ["none", "session_timeout", "connection refused", "dns error", "out of sync"]:
        assert runtime.get(key) is None
        assert len(runtime.tries) == 3
        assert not any(key in text for text in runtime.tries)
        assert not runtime.avoids(node)
    with pytest.raises(NotFound):
        runtime.delete("none")


def test_values(world: World) -> None:
    """Up to the largest that its runtime gets into a body of 2 MiB."""
    runtime = world.runtime()
    largest = bytes(range(256)) * 3072
    for value in [b"\0", b"x" * 1000, largest[:786267]]:
        runtime.put("k" * 10, value)
        assert runtime.get("k" * 10) == value
    with pytest.raises(Refused) as refused:
        runtime.put("k" * 10, largest[:786268])
    assert "KMS HTTP 413: Failed to buffer the request body: length limit" in refused.value.text
    assert runtime.get("k" * 10) == largest[:786267]


def test_ttl(world: World) -> None:
    runtime = world.runtime()
    runtime.put("soon", b"v", ttl_ms=300)
    runtime.put("late", b"v", ttl_ms=600000)
    runtime.put("ever", b"v", ttl_ms=2 ** 64 - 1)
    eventually("it expires", lambda: runtime.get("soon") is None)
    assert runtime.get("late") == runtime.get("ever") == b"v"
    for ttl in ["5", -1, 1.5, None, True]:
        with pytest.raises(Refused):
            runtime.call("PUT", "kms/data", {"key": "bad", "value": "dg==", "ttl_ms": ttl})
    assert runtime.get("bad") is None


def test_put_fields(world: World) -> None:
    runtime = world.runtime()
    bad: list[Json] = [{"key": "a"}, {"value": "dg=="}, {"key": 1, "value": "dg=="},
                       {"key": "a", "value": "dg"}, {"key": "a", "value": "d\ng=="},
                       {"key": "a", "value": "dg==", "ttl": 1}]
    for fields in bad:
        with pytest.raises(Refused) as refused:
            runtime.call("PUT", "kms/data", fields)
        assert "KMS HTTP 400" in refused.value.text, fields
    assert runtime.call("GET", "kms/data")["count"] == 0


def test_a_full_store_keeps_what_it_has(world: World) -> None:
    """What is over an app's room is refused, and nothing gives way."""
    runtime = world.runtime()
    value = b"v" * 500000
    for name in ("a", "b", "c"):
        runtime.put(name, value)
    with pytest.raises(Refused) as refused:
        runtime.put("d", value)
    assert refused.value.status == 400
    with pytest.raises(Refused):
        runtime.put("a", value + b"v" * 100000)
    assert runtime.get("a") == runtime.get("c") == value
    assert runtime.get("d") is None
    runtime.delete("b")
    runtime.put("d", value)


# --- the application's wallet ------------------------------------------------------------------------

def test_app_wallet(world: World) -> None:
    enclave = world.spare.pop()
    address = world.runtime(enclave).app_wallet()
    assert world.runtime(enclave).app_wallet() == address


def test_a_runtime_in_an_enclave(world: World) -> None:
    """Whose keys nobody has but Odyn."""
    runtime = world.runtime(world.odyn)
    runtime.put("k", "\u00fc \"quoted\"\n".encode())
    assert runtime.get("k") == "\u00fc \"quoted\"\n".encode()
    assert len(runtime.derive("path", length=64)) == 64
    assert runtime.app_wallet() == runtime.app_wallet()


def test_a_wallet_is_never_replaced(world: World) -> None:
    """By a runtime that was told that there is none. It hears of a passing fault, and finds the wallet
    when it tries again."""
    runtime = world.runtime()
    address = runtime.app_wallet()
    key = runtime.get("wallet/eth/app/main/private_key")
    assert key is not None
    for name, value in [("private_key", b"k" * 32), ("address", b"0x" + b"0" * 40)]:
        with pytest.raises(Refused) as refused:
            runtime.put("wallet/eth/app/main/" + name, value)
        assert refused.value.status == 503
        assert not runtime.avoids(runtime.order()[0])
    runtime.put("wallet/eth/app/main/private_key", key)  # Its answer may have been lost.
    assert runtime.app_wallet() == address
    assert runtime.get("wallet/eth/app/main/private_key") == key


# --- wrong answers on the way ------------------------------------------------------------------------

class Between:
    """A proxy on the way that may do something to an answer, or lose it."""

    def __init__(self, transport: Transport) -> None:
        self.transport = transport
        self.change: Callable[[str, Answer], Answer] = lambda _, answer: answer
        self.seen: list[tuple[str, str, Optional[bytes]]] = []

    def request(self, method: str, url: str, headers: dict[str, str],
                body: Optional[bytes]) -> Answer:
        self.seen.append((method, url, body))
        return self.change(url, self.transport.request(method, url, headers, body))


def once(then: Callable[[Answer], Answer]) -> Callable[[str, Answer], Answer]:
    """For the first answer to a call; the others are left as they are."""
    done: list[bool] = []

    def change(url: str, answer: Answer) -> Answer:
        if "/kms/" not in url or done:
            return answer
        done.append(True)
        return then(answer)
    return change


def lose(_: Answer) -> Answer:
    raise socket.timeout()


def test_a_lost_response(world: World) -> None:
    """What was done is sent again, freshly sealed."""
    between = Between(world.http)
    runtime = world.runtime(transport=between)
    node = runtime.order()[0]

    def again(call: Callable[[], object]) -> object:
        between.change = once(lose)
        try:
            return call()
        finally:
            assert runtime.avoids(node)
            runtime.known.clear()

    again(lambda: runtime.put("a", b"1"))
    bodies = [body for method, _, body in between.seen if method == "PUT"]
    assert len(bodies) == len(set(bodies)) == 2
    again(lambda: runtime.put("wallet/eth/app/other", b"1"))
    assert again(lambda: runtime.get("a")) == b"1"
    with pytest.raises(NotFound):
        again(lambda: runtime.delete("a"))
    assert runtime.get("a") is None


def changed(**fields: str) -> Callable[[Answer], Answer]:
    def change(answer: Answer) -> Answer:
        body = {**json.loads(answer.body), **fields}
        return Answer(answer.status, answer.headers, json.dumps(body).encode())
    return change


@pytest.mark.parametrize("change", [
    lambda a: Answer(a.status, {}, a.body),
    lambda a: Answer(a.status, {**a.headers, "x-kms-response-signature": "0x" + "11" * 65}, a.body),
    lambda a: Answer(a.status, a.headers, b"<html>"),
    lambda a: Answer(502, {}, b""),
    changed(nonce="00" * 12), changed(encrypted_data="00" * 40), changed(sender_tee_pubkey="00"),
], ids=["unsigned", "other_signature", "page", "bad_gateway", "nonce", "data", "key"])
def test_a_changed_response(world: World, known: Runtime, change: Callable[[Answer], Answer]) -> None:
    """Is not believed, and the next one is."""
    between = Between(world.http)
    between.change = once(change)
    runtime = world.runtime(world.app, between)
    assert runtime.derive("changed") == known.derive("changed")
    assert len(runtime.tries) == 2 and runtime.tries[0]


# --- proofs ------------------------------------------------------------------------------------------

class Asker:
    """Requests by hand."""

    def __init__(self, world: World, runtime: Runtime) -> None:
        self.world, self.runtime = world, runtime
        self.node = runtime.order()[0]

    def headers(self, **changes: Optional[str]) -> dict[str, str]:
        """A good proof with changes (x_app_nonce="..."; None: left out)."""
        headers = {**self.runtime.proof(self.node, self.runtime.nonce(self.node)),
                   "content-type": "application/json"}
        for name, value in changes.items():
            headers.pop(name.replace("_", "-"))
            if value is not None:
                headers[name.replace("_", "-")] = value
        return headers

    def seal(self, text: str) -> str:
        return json.dumps(self.runtime.enclave.seal(text, self.node.tee_pubkey))

    def send(self, method: str, path: str, headers: dict[str, str],
             body: Optional[str] = None) -> Answer:
        return self.world.http.request(method, self.world.url + path, headers,
                                       None if body is None else body.encode())

    def refused(self, status: int, code: str, headers: dict[str, str],
                body: Optional[str] = None) -> str:
        """Of a derive call; gives the message."""
        answer = self.send("POST", "kms/derive", headers,
                           self.seal('{"path":"a"}') if body is None else body)
        assert answer.status == status, answer
        assert answer.headers["content-type"] == "application/json"
        said = json.loads(answer.body)
        assert set(said) == {"code", "message"} and said["code"] == code, said
        assert not any(word in said["message"].lower() for word in AVOID), said
        message: str = said["message"]
        return message


@pytest.fixture(scope="module")
def asker(world: World) -> Asker:
    return Asker(world, world.runtime())


def test_proofs(asker: Asker, world: World) -> None:
    headers = asker.headers()
    good = bytes.fromhex(headers["x-app-signature"][2:])
    assert asker.send("GET", "kms/data", headers).status == 200
    asker.refused(403, "unauthorized", headers)  # The nonce was used.
    for v in (27, 28):  # Accepted in this form too, with the v that belongs to it.
        headers = asker.headers()
        good = bytes.fromhex(headers["x-app-signature"][2:])
        if good[64] == v - 27:
            headers["x-app-signature"] = (good[:64] + bytes([v])).hex()
        assert asker.send("GET", "kms/data", headers).status == 200
    other = world.spare.pop()
    bad: list[dict[str, Optional[str]]] = [
        {"x_app_signature": None}, {"x_app_nonce": None}, {"x_app_timestamp": None},
        {"x_app_timestamp": "now"}, {"x_app_timestamp": "%d" % (time.time() - 200)},
        {"x_app_timestamp": "%d" % (time.time() + 200)}, {"x_app_nonce": "!"},
        {"x_app_nonce": base64.b64encode(bytes(16)).decode()}, {"x_app_signature": "0x00"},
        {"x_app_signature": "0x" + "00" * 65}, {"x_app_signature": "0x" + good.hex()},
        {"x_app_wallet": other.address}, {"x_app_wallet": "me"}]
    for changes in bad:
        asker.refused(403, "unauthorized", asker.headers(**changes))
    headers = asker.headers()
    del headers["x-app-wallet"]
    assert asker.send("GET", "kms/data", headers).status == 200


def test_an_unregistered_wallet_is_refused(world: World) -> None:
    """A wallet that the registry does not have."""
    asker = Asker(world, world.runtime(TestEnclave()))
    asker.refused(403, "unauthorized", asker.headers())


def test_envelopes(asker: Asker, world: World) -> None:
    good = json.loads(asker.seal('{"path":"a"}'))
    for body in ["{}", "[]", json.dumps({**good, "nonce": 1}), '{"path":"a"}']:
        asker.refused(400, "bad_request", asker.headers(), body)
    stranger = TestEnclave().seal('{"path":"a"}', asker.node.tee_pubkey)
    asker.refused(403, "forbidden", asker.headers(), json.dumps(stranger))
    asker.refused(500, "internal_error", asker.headers(), json.dumps({**good, "nonce": "00" * 12}))
    for text in ["x", "[]", '{"path":"a"} x', '{"path":"a","path":"b"}', '{"path":"\\ud800"}']:
        asker.refused(400, "bad_request", asker.headers(), asker.seal(text))


def test_a_write_is_not_replayed(asker: Asker) -> None:
    """The proof covers neither path nor body: who sees requests could use a new proof of the app for an
    old envelope, or a PUT's as a DELETE."""
    put = asker.seal('{"key":"replay","value":"dg==","ttl_ms":0}')
    assert asker.send("PUT", "kms/data", asker.headers(), put).status == 200
    assert asker.send("PUT", "kms/data", asker.headers(), put).status >= 400
    again = asker.seal('{"key":"replay","value":"dg==","ttl_ms":0}')
    assert asker.send("DELETE", "kms/data", asker.headers(), again).status == 400
    assert asker.runtime.get("replay") == b"v"


# --- routes ------------------------------------------------------------------------------------------

def ask(world: World, method: str, path: str, kind: str = "", body: bytes = b"") -> Answer:
    return world.http.request(method, world.url + path, {"content-type": kind} if kind else {},
                              body or None)


def test_routes(world: World) -> None:
    for path in ["nonce/", "kms/derive/", "kms/data/", "kms", "kms/other", "sync"]:
        assert ask(world, "GET", path).status == 404, path
    for method, path in [("POST", "nonce"), ("GET", "kms/derive"), ("POST", "kms/data"),
                         ("PUT", "status")]:
        answer = ask(world, method, path)
        assert answer.status == 405 and answer.headers["allow"], path
    assert ask(world, "HEAD", "nonce").status == 200
    nonces = {json.loads(ask(world, "GET", "nonce").body)["nonce"] for _ in range(100)}
    assert len(nonces) == 100 and all(base64.b64decode(n, validate=True) for n in nonces)


def test_bodies(world: World) -> None:
    """What is refused before anybody looks at who asks."""
    answer = ask(world, "POST", "kms/derive", "text/plain", b"{}")
    assert (answer.status, answer.body) == (
        415, b"Expected request with `Content-Type: application/json`")
    answer = ask(world, "POST", "kms/derive", "application/json", b"{")
    assert answer.status == 400
    assert answer.body.startswith(b"Failed to parse the request body as JSON: ")
    assert ask(world, "POST", "kms/derive", "application/nova+json", b"{}").status == 403
    answer = ask(world, "PUT", "kms/data", "application/json", b" " * (2 * 1024 * 1024 + 1))
    assert (answer.status, answer.body) == (
        413, b"Failed to buffer the request body: length limit exceeded")


def test_nodes(world: World) -> None:
    answer = world.http.request("GET", world.url + "nodes", {}, None)
    said = json.loads(answer.body)
    assert answer.status == 200 and said["count"] == len(said["operators"])
    instances = {o["operator"].lower(): o["instance"] for o in said["operators"]}
    assert set(instances) == {world.node.wallet, world.member.address}
    assert instances[world.node.wallet]["instance_status"] == {"value": 0, "name": "ACTIVE"}


def test_connections_are_kept(world: World) -> None:
    """By the runtime, and by the node for longer than a web server keeps them."""
    runtime = world.runtime(transport=Http())
    assert isinstance(runtime.transport, Http)
    for i in range(5):
        runtime.put("k%d" % i, b"v")
    assert runtime.transport.opened == 1
    runtime.transport.close()


def test_turned_off(tmp_path: pathlib.Path) -> None:
    node = harness.Node(tmp_path / "node", env={"NODE_HTTP_API": "false"})
    try:
        http = Http()
        for path in ["nonce", "kms/data"]:
            answer = http.request("GET", "http://%s:%d/%s" % (*node.http, path), {}, None)
            assert answer.status == 503
        http.close()
    finally:
        node.stop()
