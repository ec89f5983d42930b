# SPDX-License-Identifier: Apache-2.0
"""The short form of tools/stress/lifecycle, its plans, and false observations for its model."""
import itertools
import os
import pathlib
import subprocess
from collections import Counter
from collections.abc import Callable

import pytest

from harness import BUILD, DEADLINE_S, ROOT
from lifecycle_history import ACTIONS, APPLICATION, CUSTODY, OPERATOR
from lifecycle_model import Backup, Key, Model, Violation
from lifecycle_plan import count_pairs, describe_pairs, plan

FIRST, LOST, USURPER = Key("wallet", 1, 0), Key("wallet", 2, 0), Key("wallet", 2, 1)
VALUES, SECRETS, RECORDS = {"a": "saved"}, {"S": "saved"}, {"wallet": (1, 0, 2)}


def run_tool(directory: pathlib.Path, *words: object) -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        [str(ROOT / "tools/stress/lifecycle"), *map(str, words)], capture_output=True, text=True,
        env={**os.environ, "TMPDIR": str(directory)}, timeout=8 * DEADLINE_S, check=False)


def test_a_short_history_passes(tmp_path: pathlib.Path) -> None:
    """With this seed, approval is on, a wallet's version is lost, and old shares are tried first.
    Then the attacker forges ciphertexts and a file with generation 0."""
    done = run_tool(tmp_path, "--build", BUILD, "--seed", 14, "--keep", "--play",
                    "rotate-key,secret,derive,change-custodians,rotate-master,create-key,restore-old,"
                    "rotate-key,use-key,disable-key,enable-key,restore-selected,"
                    "forge-ciphertexts,forge-selected")
    assert done.returncode == 0 and "14 steps passed" in done.stdout, done.stdout + done.stderr
    rest = steps = next(tmp_path.glob("*/steps.log")).read_text()
    for text in ("an application starts with a file", "rotate refuses: ", " has left, and is refused",
                 "Every responding node uses generation 1.", " calls failed",
                 "which open: an old ciphertext\n",
                 "which open: an old ciphertext, the newest backup, a new ciphertext, a new derived key",
                 "the master secret is back", " does not serve: waiting for generation 1",
                 "doctor reports generation-missing",
                 "the master secret is back", "custodians accept kms.backup", "version 2 of wallet-0",
                 "with a confirmation", "forged ciphertexts are refused", "refuses the forged file"):
        assert text in rest, f"{text!r} is missing:\n{steps}"
        rest = rest.partition(text)[2]


def test_stranded_data_merges_with_a_backup_from_before_a_lost_majority(tmp_path: pathlib.Path) -> None:
    done = run_tool(tmp_path, "--build", BUILD, "--seed", 14, "--play", "lose-majority,strand")
    assert done.returncode == 0 and "2 steps passed" in done.stdout, done.stdout + done.stderr


def test_a_failure_says_how_to_repeat_it(tmp_path: pathlib.Path) -> None:
    done = run_tool(tmp_path, "--build", tmp_path, "--seed", 7, "--histories", 2)
    assert done.returncode == 1
    for text in "is not built", "--seed 7 --histories 2 --only 2\n", "\n0 of ", "; 2 of 2 histories":
        assert text in done.stdout


def test_a_seed_fixes_a_plan_with_every_action_and_pair() -> None:
    first, again, other = (plan(seed, 10, 100, OPERATOR, APPLICATION, list(CUSTODY))
                           for seed in (1, 1, 2))
    assert first == again != other
    assert set(itertools.chain(*first)) == set(ACTIONS)
    assert set(count_pairs(first, OPERATOR)) >= set(itertools.permutations(OPERATOR, 2))


def test_a_pair_counts_only_neighbours_in_one_history() -> None:
    assert count_pairs(["AxBC", "BA"], "ABC") == {("A", "B"): 1, ("B", "C"): 1, ("B", "A"): 1}
    assert "1 of 3 pairs" in describe_pairs(["AxBC", "BA"], "ABC")


@pytest.fixture
def model() -> Model:
    """After a restore that has lost the wallet's version 2, and a rotation of the master secret."""
    made = Model()
    made.add_version(FIRST, b"first")
    made.data.records["wallet"].lowest_enabled = 2
    made.data.values["a"] = made.data.secrets["S"] = "saved"
    made.backups.append(Backup("file", 0, True, 3, made.snapshot(), {"concurrent": "x"}))
    made.add_version(LOST, b"lost")
    made.data.values["a"] = "later"
    made.see_derived("path", 0, "key")
    made.see_statement(LOST, b"statement")
    made.see_token(5)
    made.see_user("ada", b"wallet")
    made.restore(made.backups[0])
    made.generation = 1
    return made


def test_the_model_accepts_the_truth(model: Model) -> None:
    model.see_data(VALUES, SECRETS, RECORDS)
    model.see_audit_verdict(model.data.events, claims_complete=False)
    model.see_caution("wallet")
    model.add_version(USURPER, b"other", is_confirmed=True)
    model.see_use(LOST, b"lost")
    model.see_use(FIRST, "version 1 is disabled")
    model.see_token(6)
    model.see_user("ada", b"wallet")
    model.see_retired_use("Sign", "version 1 of the key is retired")
    model.see_hand_over("node", 0)
    model.see_voters("joiner", 0, 3)
    model.see_forged_ciphertext(Key("wallet", 3, 1), is_accepted=True)


def test_a_rotation_passes_over_the_attackers_entry_and_voids_approvals(model: Model) -> None:
    model.skipped[2], model.approvers = b"secret", {1}
    model.see_approvers("node", {1})
    model.rotate()
    assert (model.generation, model.retired, model.approvers) == (3, [0, 1], set())
    with pytest.raises(Violation, match="forgery"):
        model.see_forged_ciphertext(Key("wallet", 2, 2), is_accepted=True)


FALSEHOODS: dict[str, Callable[[Model], None]] = {
    "stable: another derived key": lambda m: m.see_derived("path", 0, "other"),
    "stable: another statement": lambda m: m.see_statement(LOST, b"other"),
    "stable: another public key": lambda m: m.add_version(LOST, b"other"),
    "reuse: without a confirmation": lambda m: m.add_version(USURPER, b"other"),
    "usable: refused": lambda m: m.see_use(LOST, "not found"),
    "usable: another signer": lambda m: m.see_use(LOST, b"other"),
    "usable: although disabled": lambda m: m.see_use(FIRST, b"first"),
    "usable: an outage is no disable": lambda m: m.see_use(FIRST, "unavailable"),
    "file: another wallet": lambda m: m.see_user("ada", b"other"),
    "file: a retired version": lambda m: m.see_retired_use("Sign", ""),
    "rewrap: to an older version": lambda m: m.see_rewrap(LOST, 1),
    "data: a lost value": lambda m: m.see_data({}, SECRETS, RECORDS),
    "data: an extra value": lambda m: m.see_data({**VALUES, "b": ""}, SECRETS, RECORDS),
    "data: another secret": lambda m: m.see_data(VALUES, {"S": "other"}, RECORDS),
    "data: a lost disable": lambda m: m.see_data(VALUES, SECRETS, {"wallet": (1, 0, 1)}),
    "data: a wrong count": lambda m: m.restore(m.backups[0], ["concurrent"]),
    "data: a lost event": lambda m: m.see_settled_audit(Counter(), claims_complete=False),
    "fencing: the same token": lambda m: m.see_token(5),
    "custody: the newest generation": lambda m: m.see_hand_over("node", 1),
    "approval: withdrawn": lambda m: m.see_approvers("node", {1}),
    "forgery: a file": lambda m: m.see_forgery("a file", is_accepted=True),
    "forgery: a voter set": lambda m: m.see_voters("node", 1, 3),
    "forgery: another generation": lambda m: m.see_forged_ciphertext(Key("wallet", 1, 1), True),
    "usable: a disabled ciphertext": lambda m: m.see_forged_ciphertext(FIRST, True),
    "usable: in a minority": lambda m: m.see_isolated_use(FIRST, b"first"),
    "exit: a skipped version": lambda m: m.add_version(Key("wallet", 3, 1), b"third"),
    "exit: a needless refusal": lambda _: Model().see_caution("wallet"),
    "doctor: another cause": lambda m: m.see_diagnosis({"partition": {"a"}}, "majority-lost", {"a"}),
    "doctor: another node": lambda m: m.see_diagnosis({"partition": {"a", "b"}}, "partition", {"a"}),
    "state: green": lambda m: m.see_state("status", False, "the majority is lost"),
    "state: a false alarm": lambda m: m.see_state("status", True, None),
    "audit: called complete": lambda m: m.see_audit_verdict(m.data.events, claims_complete=True),
    "audit: a false alarm": lambda _: Model().see_settled_audit(Counter(), claims_complete=False),
}


@pytest.mark.parametrize("name", FALSEHOODS)
def test_the_model_rejects(model: Model, name: str) -> None:
    with pytest.raises(Violation) as caught:
        FALSEHOODS[name](model)
    assert caught.value.rule == name.split(":")[0]
