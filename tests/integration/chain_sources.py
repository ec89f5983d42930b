# SPDX-License-Identifier: Apache-2.0
"""Chain sources in front of a test's chain, with a CA of their own.

    with Sources(chain) as sources:
        node = make_live_node(**sources.env)
        sources[0].set(frozen=True)  # source-sim --help lists the settings.
        sources[1].lie(chain.apps, SAMPLE_APP, wallet.text)
        sources.heal()
"""
from __future__ import annotations

import contextlib
import pathlib
import socket
import subprocess
import tempfile

from chain import Chain  # Also puts the testbed on the path.
from devnet_sources import COUNT, Source, make_ca, prepare
from harness import plain_environment


class Sources(list[Source]):
    def __init__(self, chain: Chain, count: int = COUNT) -> None:
        with contextlib.ExitStack() as stack:
            directory = stack.enter_context(tempfile.TemporaryDirectory(prefix="nova-sources-"))
            self.ca_file = make_ca(pathlib.Path(directory))
            for number in range(1, count + 1):
                process = stack.enter_context(subprocess.Popen(
                    prepare(self.ca_file, number, chain.url), stdin=subprocess.DEVNULL,
                    stdout=subprocess.PIPE, text=True, env=plain_environment()))
                stack.callback(process.kill)
                assert process.stdout
                self.append(Source.parse(process.stdout.readline()))
            no_helios = stack.enter_context(socket.socket())  # Refuses connections.
            no_helios.bind(("127.0.0.1", 0))
            self.stack = stack.pop_all()
        self.urls = ",".join(source.url for source in self)
        self.plain_urls = ",".join(source.plain for source in self)  # For a client's --rpc-url.
        self.env = {"CHAIN_SOURCES": self.urls, "CHAIN_SOURCES_CA_FILE": str(self.ca_file),
                    "HELIOS_RPC_URL": "http://%s:%d" % no_helios.getsockname()}

    def heal(self) -> None:
        for source in self:
            source.heal()

    def close(self) -> None:
        self.stack.close()

    def __enter__(self) -> Sources:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
