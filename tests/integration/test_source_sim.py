# SPDX-License-Identifier: Apache-2.0
"""The faults of tools/simulators/source-sim must be real, or tests that survive them prove nothing."""
import json
import ssl
import time
import urllib.error
import urllib.request
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest

from chain import SAMPLE_APP, Chain, calldata, post
from chain_sources import Sources
from devnet_sources import Source
from harness import CHAIN_ID, DEADLINE_S, Wallet, eventually


@pytest.fixture(scope="module")
def started(chain: Chain) -> Iterator[Sources]:
    with Sources(chain) as sources:
        yield sources


@pytest.fixture
def sources(chain: Chain, started: Sources) -> Sources:
    chain.freeze()
    started.heal()
    return started


def request(method: str, *params: Any) -> dict[str, Any]:
    return {"jsonrpc": "2.0", "id": 1, "method": method, "params": params}


def ask(source: Source, method: str, *params: Any) -> Any:
    response = post(source.plain, request(method, *params))
    return response.get("error") or response["result"]


def block(source: Source, name: str = "latest") -> Any:
    return ask(source, "eth_getBlockByNumber", name, False)


def read(chain: Chain, source: Source, at: Any, *call: Any) -> Any:
    return ask(source, "eth_call", {"to": chain.apps, "data": calldata(*call or ["nextAppId()"])},
               {"blockHash": at["hash"]})


def test_styles_agree_on_values_but_not_on_texts(chain: Chain, sources: Sources) -> None:
    heads = [block(source) for source in sources]
    assert len({head["hash"] for head in heads}) == 1 and len(set(map(str, heads))) == 3
    assert {read(chain, source, heads[0]) for source in sources} == {"0x%064x" % 1}
    reverts = {str(read(chain, source, heads[0], "missing()")).lower() for source in sources}
    assert len(reverts) == 3 and all("revert" in text for text in reverts)


def test_https_serves_batches_of_at_most_three(sources: Sources) -> None:
    def send(count: int) -> Any:
        body = json.dumps([request("eth_chainId")] * count).encode()
        with urllib.request.urlopen(
                urllib.request.Request(sources[0].url, body, {"Content-Type": "application/json"}),
                timeout=DEADLINE_S, context=ssl.create_default_context(cafile=sources.ca_file)) as reply:
            return json.load(reply)

    assert [response["result"] for response in send(3)] == [hex(CHAIN_ID)] * 3
    with pytest.raises(OSError, match="500"):
        send(4)
    counts = sources[0].counts()
    assert (counts["tls_requests"], counts["tls_calls"]) == (2, 7)


@pytest.mark.parametrize("setting, value, behind", [
    ("lag_blocks", 2, 2), ("frozen", True, 3), ("state_lag_blocks", 2, 0), ("forked", True, 0)])
def test_a_source_lacks_the_newest_state(chain: Chain, sources: Sources, setting: str, value: Any,
                                         behind: int) -> None:
    faulty, honest, _ = sources
    old = block(honest)
    faulty.set(**{setting: value})
    chain.mine(3)
    new = block(honest)
    assert int(new["number"], 16) - int(block(faulty)["number"], 16) == behind
    assert (block(faulty, new["number"]) is None) == (behind > 0)
    assert (block(faulty)["hash"] == new["hash"]) == (setting == "state_lag_blocks")
    assert read(chain, faulty, new) == {"code": -32000, "message": "header not found"}
    assert read(chain, faulty, old) == read(chain, honest, old)


def test_a_replaced_block_has_no_state(chain: Chain, sources: Sources) -> None:
    source = sources[0]
    chain.mine(3)
    old = block(source)
    assert read(chain, source, old).startswith("0x")
    chain.rpc("anvil_rollback", 2)
    assert block(source, old["number"]) is None
    assert read(chain, source, old) == {"code": -32000, "message": "header not found"}
    chain.fund(Wallet().text)  # So that the new blocks differ.
    chain.mine(3)
    assert read(chain, source, old) == {"code": -32000, "message": "header not found"}


def test_only_its_inventor_knows_a_false_head(chain: Chain, sources: Sources) -> None:
    liar, honest, _ = sources
    liar.set(ahead_blocks=1, time_shift_s=60)
    false, true = block(liar), block(honest)
    assert false["parentHash"] == true["hash"]
    assert int(false["timestamp"], 16) == int(true["timestamp"], 16) + 60
    assert read(chain, liar, false) == read(chain, honest, true) != read(chain, honest, false)


def test_a_liar_hides_a_stop_and_invents_an_instance(chain: Chain, sources: Sources) -> None:
    def instance(source: Source, wallet: str) -> Any:
        return read(chain, source, block(source), "getInstanceByWallet(address)", wallet)

    liar, honest, _ = sources
    stopped, unknown = Wallet().text, Wallet().text
    chain.thaw()
    chain.register(stopped, SAMPLE_APP)
    active = instance(honest, stopped)
    chain.stop_instance(stopped)
    liar.lie(chain.apps, SAMPLE_APP, stopped, unknown)
    assert instance(liar, stopped) == active != instance(honest, stopped)
    assert unknown[2:].lower() in instance(liar, unknown)
    assert liar.counts()["forged"] == 2


def test_a_source_limits_dies_hangs_and_recovers(sources: Sources) -> None:
    source = sources[0]
    for setting, error in ("limited", "429"), ("dead", "refused"):
        source.set(**{setting: True})
        with pytest.raises(urllib.error.URLError, match=error):
            block(source)
    source.set(reset=True, hangs=True)
    before = source.counts()
    with ThreadPoolExecutor() as pool:
        pending = pool.submit(block, source)
        eventually("the request arrives", lambda: source.counts()["requests"] > before["requests"])
        assert source.counts()["calls"] == before["calls"]
        source.heal()
        assert pending.result()["hash"]


def test_a_chain_catches_up_with_old_timestamps() -> None:
    chain = Chain(behind_s=3600)
    try:
        chain.freeze()
        halted = chain.block()[0]
        chain.thaw(catch_up_speed=10)
        eventually("blocks resume", lambda: chain.block()[0] > halted + 10)
        assert chain.block(hex(halted + 10))[1] < time.time() - 1800
        goal_unix_s = time.time()
        chain.thaw(catch_up_speed=3600)
        eventually("the chain has caught up", lambda: chain.block()[1] >= goal_unix_s)
        assert chain.block()[1] <= time.time() + 1
    finally:
        chain.close()
