# SPDX-License-Identifier: Apache-2.0
"""The hand-over of the master secret between enclaves whose runtimes encrypt differently.
test_hostile_member.py and test_wrong_secret.py cover the exchange with nodes up to 0.2.0."""
import contextlib
import json
import os
import urllib.request
from collections.abc import Callable, Iterator
from typing import Any

import pytest
from cryptography.hazmat.primitives.serialization import load_der_public_key

from chain import Odyn, derive
from handover import Claim, cipher, new_key
from harness import INVALID_ARGUMENT, PERMISSION_DENIED, CallError, Wallet, eventually, fails
from nova_enclave import der_of
from test_hostile_member import Hostile, counter, make_node, peer_pb
from wallets import keccak256

OTHER_KEY, OTHER_WALLET = new_key().public_key(), Wallet()
# Each makes a signature one of another exchange.
CHANGES: list[dict[str, Any]] = [
    {"giver": OTHER_WALLET.text}, {"requester": OTHER_WALLET.text}, {"hash": bytes(32)},
    {"nonce": bytes(32)}, {"requester_key": OTHER_KEY}, {"giver_key": OTHER_KEY}]
UNSIGNED = "its wallet has not signed its key for this request"


@pytest.fixture(scope="module")
def giver(chain: Any) -> Iterator[Any]:
    with contextlib.closing(make_node(chain, Odyn(), NODE_REQUIRE_TEE_KEY="true")) as node:
        node.await_ready()
        yield node


def new_member(chain: Any, respond: Callable[[Any, Any], Any] = lambda *_: None) -> Any:
    member = Hostile(chain, respond, lambda *_: None)
    member.hash = bytes.fromhex(chain.secret_hash()[2:])
    chain.confirm_registrations()
    return member


@pytest.fixture(scope="module")
def member(chain: Any, giver: Any) -> Iterator[Any]:
    with contextlib.closing(new_member(chain)) as made:
        yield made


def fetch(giver: Any, member: Any, **fields: bytes) -> Any:
    with giver.connect_known(member.wallet) as conn:
        return conn.call("PeerService/FetchMasterSecret", state=member.state(), **fields)


def test_only_the_signed_key_opens_a_response(giver: Any, member: Any) -> None:
    key = new_key()
    request = Claim(giver.odyn.wallet, member.wallet.text, member.hash, key.public_key()).request(
        member.wallet)

    def attempt() -> Any:
        with contextlib.suppress(CallError):
            return fetch(giver, member, **request)

    first = eventually("the registration is confirmed", attempt, every_s=1)
    text = json.loads(cipher(key, load_der_public_key(first.sender_public_key), first.seal_nonce)
                      .decrypt(first.seal_nonce, first.sealed, None))
    assert keccak256(bytes.fromhex(text["secret"][2:])) == member.hash
    assert fetch(giver, member, **request).sender_public_key != first.sender_public_key


def test_a_request_with_an_unsigned_key_gets_nothing(chain: Any, giver: Any) -> None:
    with contextlib.closing(new_member(chain)) as member:  # With a rate limit of its own.
        claim = Claim(giver.odyn.wallet, member.wallet.text, member.hash, new_key().public_key())
        good = claim.request(member.wallet)
        for signature in (b"", good["key_signature"] + b"\0", claim.sign(OTHER_WALLET),
                          *(claim.sign(member.wallet, **change) for change in CHANGES)):
            with fails(PERMISSION_DENIED, "has not signed this key"):
                fetch(giver, member, **{**good, "key_signature": signature})
        for key in b"", good["ephemeral_key"][:-48] + bytes(48):
            with fails(INVALID_ARGUMENT, "ephemeral_key"):
                fetch(giver, member, **{**good, "ephemeral_key": key})


def false_response(requester: str, signed: dict[str, Any], sent: dict[str, bytes],
                   signer: Any = None) -> Callable[[Any, Any], Any]:
    """Responds with another secret, and with these changes to the claim and the message."""
    def respond(member: Any, request: Any) -> Any:
        key, nonce = new_key(), os.urandom(12)
        claim = Claim(member.wallet.text, requester, request.wanted_hash,
                      load_der_public_key(request.ephemeral_key), request.nonce, key.public_key())
        text = '{"secret":"0x%s","hash":"0x%s","nonce":"0x%s","from":"%s","to":"%s"}' % (
            "11" * 32, claim.hash.hex(), claim.nonce.hex(), claim.giver, requester)
        return peer_pb.FetchMasterSecretResponse(state=member.state(), seal_nonce=nonce, **{
            "sender_public_key": der_of(key.public_key()),
            "sealed": cipher(key, claim.requester_key, nonce).encrypt(nonce, text.encode(), None),
            "key_signature": claim.sign(signer or member.wallet, **signed), **sent})
    return respond


def test_a_node_with_another_label_joins_and_reports_it(chain: Any, giver: Any, member: Any) -> None:
    odyn = Odyn(label="another-label")
    odyn.sim("fault", path="/v1/encryption/encrypt", status=503, count=3)  # The first check fails.
    with contextlib.closing(make_node(chain, odyn, NODE_REQUIRE_TEE_KEY="true")) as joiner:
        joiner.await_ready()
        with giver.connect_known(member.wallet) as old, joiner.connect_known(member.wallet) as new:
            assert derive(old) == derive(new)
        joiner.eventually("the scheme is checked", lambda: counter(joiner, "runtime_scheme_unknown"))
        for node, is_unknown in (giver, False), (joiner, True):
            scheme = node.page("/status")[1]["tee_key"]["runtime_scheme"]
            assert scheme == ("unknown" if is_unknown else "known")
            assert counter(node, "runtime_scheme_unknown") == is_unknown
            assert ("identity.scheme unknown" in node.output()) == is_unknown
            with urllib.request.urlopen(urllib.request.Request(
                    "http://%s:%d/" % node.http, headers={"Accept": "text/html"})) as page:
                assert (b"Unknown encryption scheme" in page.read()) == is_unknown


def test_false_responses_are_refused(chain: Any, giver: Any) -> None:
    odyn = Odyn(label="another-label")
    wallet = odyn.wallet
    cases: list[tuple[Callable[[Any, Any], Any], str]] = [
        (false_response(wallet, {}, {}), "the secret in its envelope has another hash"),
        (false_response(wallet, {"giver_key": None}, {}), UNSIGNED),  # The requester's role.
        (false_response(wallet, {}, {}, OTHER_WALLET), UNSIGNED),
        (false_response(wallet, {}, {"key_signature": b""}), "not the one in the registry"),
        (false_response(wallet, {}, {"key_signature": bytes(66)}), "fields of the wrong size"),
        (false_response(wallet, {}, {"sealed": bytes(350)}), "does not decrypt"),
        (false_response(wallet, {}, {"sealed": bytes(351)}), "is malformed"),
        (Hostile.sealed, "its runtime may have another encryption scheme")]
    giver.odyn.sim("fault", path="/v1/eth/sign", status=400)  # So that every member is asked.
    with contextlib.ExitStack() as stack:
        members = [stack.enter_context(contextlib.closing(new_member(chain, respond)))
                   for respond, _ in cases]
        members[-1].victim = odyn
        joiner = stack.enter_context(contextlib.closing(make_node(chain, odyn)))
        for member, (_, reason) in zip(members, cases):
            joiner.await_log(r'(failed from=%s reason="[^"]*%s)' % (member.wallet.text, reason))
        assert "secret.fetched" not in joiner.output()
        giver.odyn.sim("clear")
        assert joiner.await_log(r"secret\.fetched from=(\w{42})") == giver.odyn.wallet
