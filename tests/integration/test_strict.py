# SPDX-License-Identifier: Apache-2.0
"""With `strict on`, a wrong entry costs an upgrade and never a key. The tests continue one story."""
from __future__ import annotations

import importlib
import time
from collections.abc import Iterator

import pytest

from approvals import call
from devnet_chain import KMS_APP_ID
from harness import FAILED_PRECONDITION, INVALID_ARGUMENT, PERMISSION_DENIED, UNAVAILABLE, fails, program
from scenario import run
from strict_site import Site, strict_site

approval_pb = importlib.import_module("novakms.v1.approval_pb2")


@pytest.fixture(scope="module", name="site")
def make_site(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Site]:
    with strict_site(tmp_path_factory.mktemp("strict")) as site:
        yield site


def test_a_strict_production_build_has_no_code_for_branches() -> None:
    def files(name: str) -> set[str]:
        lines = run("nm", "--debug-syms", program(name)).stdout.splitlines()
        return {line.split()[-1] for line in lines if line}

    omitted = {"rules_branch.c", "skip.c", "rotation_skip", "adoption_allows_branch"}
    assert omitted <= files("nova-kms-unprotected")
    assert not omitted & files("nova-kms-protected")


def test_a_node_restarts_while_a_wrong_entry_stands(site: Site) -> None:
    other = site.add()
    site.cluster.await_voters()
    site.insist(1, "backup", site.directory / "backup", "--measurement", site.world.measurement(1))
    site.append_wrong(1, site.world.hash)
    site.until(1, "it has read the entry", lambda state: state.strict.blocking_entry == 1)
    with fails(FAILED_PRECONDITION, "skips no entry"):
        call(site.cluster, 1, "RotationService/SkipGenerations")
    site.cluster.kill(other)
    site.cluster.start(other)
    site.assert_keys(other)
    site.cluster.await_voters()
    with fails(UNAVAILABLE, "has a later entry"):
        site.world.approvals(other)
    assert "exports nothing under a retired one" in site.owner(
        1, "backup", site.directory / "refused", "--unproven", code=5).stderr


def test_shares_alone_do_not_pass_a_wrong_entry(site: Site) -> None:
    site.append_wrong(2, b"\1" * 32)
    site.lose(1, 2)
    site.give(site.add())
    site.await_reason(3, "custodians void it")


def test_declarations_count_only_for_their_own_entries(site: Site) -> None:
    world = site.world
    fields = {"recipient": world.custodians.recipients[3], "until_unix_s": int(time.time()) + 3600}
    final = [approval_pb.ApprovalDecision(final_generation_hash=world.hash, last_voided_entry=last,
                                          **fields) for last in range(4)]
    with fails(FAILED_PRECONDITION, "a strict build needs it"):
        world.respond(3, 3, final[0])
    with fails(FAILED_PRECONDITION, "entry 3 is not confirmed"):
        world.respond(3, 3, final[3])
    with fails(INVALID_ARGUMENT, "needs final_generation_hash"):
        world.respond(3, 3, approval_pb.ApprovalDecision(
            backup_hash=world.hash, last_voided_entry=1, **fields))
    with fails(UNAVAILABLE, "not in service"):
        world.respond(3, 3, approval_pb.ApprovalDecision(backup_hash=world.hash, **fields))
    response = world.respond(3, 3, final[1])
    with fails(PERMISSION_DENIED, "nonce"):
        world.submit(3, **{**response, "decision": final[2]})
    world.submit(3, **response)
    site.declare(site.users[0], world.hash, 2)
    listed = call(site.cluster, 3, "ApprovalService/ListApprovals", final_generations=True).approvals
    assert [(one.last_voided_entry, len(one.custodians)) for one in listed] == [(1, 1), (2, 1)]
    assert not site.state(3).is_complete


def test_a_declaration_completes_the_recovery(site: Site) -> None:
    site.declare(site.users[1], site.world.hash, 2)
    assert site.state(3).strict.last_voided_entry == 2
    site.insist(3, "restore", site.directory / "backup", "--yes")
    site.assert_keys(3)
    site.owner(3, "backup", site.directory / "later", "--measurement", site.world.measurement(1))
    assert "a build that has reviewed it" in site.state(3).obstacle


def test_an_upgrade_allows_rotation_again(site: Site) -> None:
    listed = site.directory / "reviewed.txt"
    listed.write_text(site.world.custodians.file.read_text() + "reviewed 2\n")
    site.cluster.await_voters(3)
    site.net.enroll_version(KMS_APP_ID)
    for user in site.users:
        user.approve(site.world.measurement(2), "--strict-rule", "none,2")
    new = site.add(version=2, settings={"RECOVERY_CUSTODIANS": str(listed)})
    site.cluster.await_voters(3, new)
    site.net.stop_on_chain(site.cluster.node(3))
    site.cluster.await_voters(new)
    site.net.platform("revokeVersion(uint256,uint256)", KMS_APP_ID, 1)
    site.make_keys(new, site.rotate(new).generation)
    site.assert_keys(new)
    site.until(3, "the child ends the declaration", lambda state: not state.strict.last_voided_entry)
