# SPDX-License-Identifier: Apache-2.0
"""A node at a real execution client. Three relays add TLS, and change no byte."""
import contextlib
import pathlib
import re
import subprocess
from collections.abc import Iterator
from typing import Any, cast

import pytest

from chain import ETHER, Chain, LiveNode, await_refusal, derive
from devnet_sources import make_ca, prepare
from harness import ROOT, Conn, eventually, plain_environment

CHAIN_ID = 1337


class Geth(Chain):
    """Its development chain has a block every second, and no Multicall3."""

    def __init__(self, url: str) -> None:
        self.url, self.nonce, self.generations = url, 0, None
        self.helios = cast(Any, self)  # LiveNode passes on its URL, which the node ignores.
        self.owner = self.rpc("eth_accounts")[0]
        eventually("receipts are indexed", lambda: self.block()[0] > 1 and not self.rpc("eth_syncing"))
        self.deploy()
        self.deploy_generations()


class GethNode(LiveNode):
    def connect(self, wallet: Any = None) -> Conn:
        return Conn(("127.0.0.1", self.rpc_port()), pem=wallet.pem(chain_id=CHAIN_ID))


@contextlib.contextmanager
def running(log: pathlib.Path, ready: str, *command: str) -> Iterator[str]:
    """Yields the first group of the pattern, once the log has it."""
    with log.open("w") as out, subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=out,
                                                stderr=out, env=plain_environment()) as process:
        try:
            yield eventually(ready, lambda: re.search(ready, log.read_text()))[1]
        finally:
            process.kill()


@pytest.fixture
def geth(tmp_path: pathlib.Path) -> Iterator[Geth]:
    program = subprocess.check_output([ROOT / "tools/internal/build-geth"], text=True).strip()
    options = ("--dev --dev.period=1 --dev.gaslimit=60000000 --ipcdisable --nodiscover --nat=none "
               "--http --http.addr=127.0.0.1 --http.port=0 --rpc.batch-request-limit=3")
    ready = r"HTTP server started +endpoint=(\S+) auth=false"
    with running(tmp_path / "geth.log", ready, program, *options.split()) as at:
        yield Geth("http://" + at)


def test_deployment_service_and_revocation(geth: Geth, tmp_path: pathlib.Path) -> None:
    ca, urls, chain_id = make_ca(tmp_path), [], str(CHAIN_ID)
    with contextlib.ExitStack() as stack:
        for number in 1, 2, 3:
            prepare(ca, number, geth.url)
            name = tmp_path / f"source-{number}"
            urls.append("https://" + stack.enter_context(running(
                name, r"listening on AF=2 (\S+)", "socat", "-d", "-d",
                f"OPENSSL-LISTEN:0,bind=127.0.0.{number + 1},fork,verify=0,"
                f"cert={name}.pem,key={name}.key",
                geth.url.replace("http://", "TCP:"))))
        node = stack.enter_context(contextlib.closing(GethNode(geth, env={
            "CHAIN_SOURCES": ",".join(urls), "CHAIN_SOURCES_CA_FILE": str(ca), "CHAIN_ID": chain_id})))
        geth.wait(geth.send(node.odyn.wallet, value=ETHER))
        node.register()
        node.await_ready()
        assert int(geth.secret_hash(), 16) != 0
        with node.connect_app() as conn:
            assert derive(conn)
            geth.run(geth.apps, "stopInstance(address)", conn.wallet.text)
            assert "STOPPED" in await_refusal(node, conn).message
            assert "STOPPED" in str(node.refusal(conn.wallet))
        assert re.findall(r"chain_source_(?:failures|disagreements)_total\S+ (\d+)\n",
                          node.metrics()) == ["0"] * 6
