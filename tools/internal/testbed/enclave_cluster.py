# SPDX-License-Identifier: Apache-2.0
"""tools/simulators/enclave --plain: three enclaves go through the operators' main pages. They are
deployed, upgraded, lost and recovered, and must have the same statement signer throughout. An
application in a fourth enclave must keep its address."""
from __future__ import annotations

import argparse
import contextlib
import json
import pathlib
import shutil

import devnet_main
from devnet_base import is_running, say
from devnet_people import People
from devnet_plain import NODE_COUNT, PlainDevnet
from enclave_application import Application
from enclave_checks import LOGS, Counts, Plan, run_checks
from enclave_devnet import EmulatedDevnet
from enclave_plain import PROGRAMS

PAUSE_S = 2  # Emulated nodes are slow.


class Checks(People):
    def __init__(self, net: PlainDevnet) -> None:
        super().__init__(net, PAUSE_S)
        self.signer = ""

    def signer_of_all(self) -> str:
        """Returns the statement signer, which three verified voters of one version must have."""
        assert len(self.nodes) == NODE_COUNT, self.nodes
        self.await_voters()
        results = json.loads(self.ctl(f"verify --json --measurement {self.measurement()}"))
        signers = {result["wallet"].lower(): result["statement_signer"] for result in results["results"]}
        assert signers.keys() == {node["wallet"].lower() for node in self.nodes}, signers
        assert len(set(signers.values())) == 1, signers
        signer: str = signers.popitem()[1]
        assert int(signer, 16) != 0, "the statement signer is zero"
        return signer

    def plan(self, application: Application | None, is_short: bool) -> Plan:
        first, upgraded, recovered = application.plans() if application else ([], [], [])
        if is_short:
            return [(self.deploy, True), *first]
        return [(self.deploy, True), (self.shares, True), *first, (self.unapproved, True),
                (self.upgrade, True), *upgraded, (self.total_loss, True), (self.recovery, True),
                *recovered]

    def deploy(self) -> None:
        """doctor's transaction registers three enclaves, which form a cluster"""
        self.nodes = self.net.add_nodes(NODE_COUNT, version=1)
        self.register(f"doctor --new-cluster --measurement {self.measurement()}", self.nodes)
        self.follow(f"doctor --new-cluster --measurement {self.measurement()}", "")
        self.signer = self.signer_of_all()
        print(f"            the statement signer is {self.signer}")

    def shares(self) -> None:
        """the custodians fetch their shares, and the operator takes a backup"""
        self.fetch_shares()
        self.take_backup()

    def unapproved(self) -> None:
        """three enclaves with another measurement are registered, and wait for approval"""
        self.start_upgrade(2)
        assert self.measurement(2) != self.measurement(1)

    def upgrade(self) -> None:
        """after the custodians' approval, they replace the old nodes with the same signer"""
        self.finish_upgrade(2)
        assert self.measurement() == self.measurement(2) and self.signer_of_all() == self.signer
        self.sync()
        self.take_backup()

    def total_loss(self) -> None:
        """all enclaves are terminated; recover registers new ones, which wait for shares"""
        self.lose_all()

    def recovery(self) -> None:
        """three shares and the backup bring back a healthy cluster with the same signer"""
        self.recover(has_backup=True)
        assert self.signer_of_all() == self.signer
        self.take_backup()
        self.follow(f"doctor --measurement {self.measurement()}", "")


def run(options: argparse.Namespace, work: pathlib.Path) -> Counts:
    net = (PlainDevnet if options.simulate or options.application else EmulatedDevnet)(work)
    try:
        net.up(devnet_main.parse(["up", "--plain", "--nodes", "0", "--build", str(PROGRAMS.parent)]))
        say("running the nodes " + ("in emulated enclaves" if isinstance(net, EmulatedDevnet)
                                    else "without QEMU"))
        checks = Checks(net)
        if options.simulate:
            return run_checks(checks.plan(None, False), [checks.log])
        with contextlib.closing(Application(checks, options.qemu)) as application:
            return run_checks(checks.plan(application, options.application),
                              [checks.log, *application.logs])
    finally:
        if any(map(is_running, net.state.get("processes", ()))):
            net.down()
        kept = LOGS / "enclave-cluster"
        shutil.rmtree(kept, ignore_errors=True)
        kept.mkdir()
        for log in *work.glob("*.log"), *work.glob("enclave-*/console.log"):
            shutil.copy(log, kept / "-".join(log.relative_to(work).parts))
