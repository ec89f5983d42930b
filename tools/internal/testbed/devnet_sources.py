# SPDX-License-Identifier: Apache-2.0
"""Chain sources for the devnet and the integration tests: source-sim processes with certificates from a
test CA. Each has a loopback address of its own, because a node requires distinct hosts."""
from __future__ import annotations

import dataclasses
import json
import pathlib
import sys
from typing import Any

from devnet_base import ROOT, Failure, http, run

COUNT = 3
STYLES = ("geth", "reth", "nethermind")
READY = "source-sim ready "
NAME_PREFIX = "rpc.source-"
CONTROL_S = 60
FAULTS: dict[str, dict[str, Any]] = {  # Settings of source-sim.
    "ok": {},
    "slow": {"delay_ms": 3000},
    "lag": {"lag_blocks": 300},
    "state-lag": {"state_lag_blocks": 10},
    "stale": {"frozen": True},
    "limit": {"limited": True},
    "hang": {"hangs": True},
    "dead": {"dead": True},
    "fork": {"forked": True},
    "false-head": {"ahead_blocks": 1000},
    "false-time": {"time_shift_s": 3600},
}


def make_certificate(path: pathlib.Path, *options: str, is_rsa: bool = False) -> pathlib.Path:
    key = ["rsa:2048"] if is_rsa else ["ec", "-pkeyopt", "ec_paramgen_curve:prime256v1"]
    run("openssl", "req", "-x509", "-nodes", "-days", "30", "-newkey", *key, "-subj", "/CN=" + path.stem,
        "-out", str(path), "-keyout", str(path.with_suffix(".key")), *options)
    return path


def make_ca(directory: pathlib.Path) -> pathlib.Path:
    return make_certificate(directory / "sources-ca.pem", "-addext", "keyUsage=critical,keyCertSign")


def host_name(number: int) -> str:
    """Only the devnet's CONNECT proxies resolve it."""
    return "%s%d.test" % (NAME_PREFIX, number)


def prepare(ca: pathlib.Path, number: int, upstream: str) -> list[str]:
    """Issues the certificate of source 1, 2, ..., and returns its command. The addresses begin at
    127.0.0.2, because the platform's no_proxy exempts 127.0.0.1."""
    host = "127.0.0.%d" % (number + 1)
    certificate = make_certificate(
        ca.with_name("source-%d.pem" % number), "-CA", str(ca), "-CAkey", str(ca.with_suffix(".key")),
        "-addext", "basicConstraints=critical,CA:FALSE",
        "-addext", "subjectAltName=IP:%s,DNS:%s" % (host, host_name(number)),
        is_rsa=number == 2)  # Providers use both kinds of key.
    return [sys.executable, str(ROOT / "tools/simulators/source-sim"), "--upstream", upstream,
            "--host", host, "--style", STYLES[(number - 1) % len(STYLES)],
            "--certificate", str(certificate), "--key", str(certificate.with_suffix(".key"))]


@dataclasses.dataclass
class Source:
    """A running source-sim, whose --help explains the URLs, settings and counts."""
    url: str
    plain: str
    control: str

    @staticmethod
    def parse(line: str) -> Source:
        return Source(**dict(word.split("=", 1) for word in line.removeprefix(READY).split()))

    @property
    def address(self) -> str:
        return self.url.removeprefix("https://")

    @property
    def host(self) -> str:
        return self.address.split(":")[0]

    def post(self, route: str, values: dict[str, Any]) -> dict[str, Any]:
        status, body = http("%s/_sim/%s" % (self.control, route), values, CONTROL_S)
        if status != 200:
            raise Failure("the source %s refused %s: %s" % (self.host, values, body))
        return dict(json.loads(body))

    def set(self, **settings: Any) -> dict[str, Any]:
        return self.post("settings", settings)

    def heal(self) -> None:
        self.set(reset=True)

    def lie(self, registry: str, app: int, *wallets: str) -> None:
        """Shows the wallets as active instances of the app, even if unregistered or stopped."""
        self.set(registry=registry, forged=dict.fromkeys(wallets, app))

    def counts(self) -> dict[str, Any]:
        return self.post("counts", {})
