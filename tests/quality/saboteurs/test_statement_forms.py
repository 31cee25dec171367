"""A server with a defect in only one form of statement fails the default claims, and the failure leads to that form."""

import json
from contextlib import contextmanager
from pathlib import Path
from typing import NamedTuple
from unittest.mock import patch

import pytest

from splitbrain import Verdict
from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.clusters.sim.cluster import SimCluster
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.failures.failing_run import FailingRun
from splitbrain.harness.failures.reduction import Reduction
from splitbrain.harness.history.events import FORMS
from splitbrain.harness.plans import stored
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.plans.loads import forms_of
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.running.outcome import Outcome
from splitbrain.harness.running.run import prepare, record_and_judge
from splitbrain.harness.terminal.progress import probed_plan
from splitbrain.harness.verdicts.witness import quoted_log
from tests.harness.failures.test_reduction import FAILURE, System
from tests.quality.saboteurs.cluster import WireCluster
from tests.quality.saboteurs.forms import Server
from tests.quality.saboteurs.saboteur import HARMLESS, Saboteur

INSERTING = {"name": "append", "keys": 3, "writes_per_key": 3, "rate": 500}
UPDATING = {"name": "append", "keys": 3, "writes_per_key": 24, "rate": 500}
SHORT = {"name": "append", "keys": 2, "rate": 100}

SEEDS = 10
"""About half of them choose a given form."""


class Defect(NamedTuple):
    """A defect of `forms.Server`, the form that reveals it, and the words of that form in a quoted statement."""

    name: str
    form: str
    words: str
    workload: dict = INSERTING
    level: str = "serializable"
    fails_trial: bool = False
    """Whether even a single transaction gets a wrong result, as in the probe."""


DEFECTS = [
    Defect("unprotected index", "index-reads", "WHERE sk = "),
    Defect("empty index", "index-reads", "WHERE sk = ", SHORT, fails_trial=True),
    Defect("no gap locks", "range-reads", " BETWEEN "),
    Defect("no predicate locks", "predicate-reads", " % 97 "),
    Defect("ignores locks", "for-update", " FOR UPDATE", UPDATING, "read-committed"),
    Defect("shared lock hides own writes", "for-share", " FOR SHARE", SHORT, fails_trial=True),
    Defect("update overwrites", "update-insert", "; UPDATE ", SHORT, fails_trial=True),
    Defect("counts a skipped insert", "insert-update", " DO NOTHING", SHORT, fails_trial=True),
    Defect("merge overwrites", "merge", "MERGE ", SHORT, fails_trial=True),
    Defect("replace skips", "replace", "REPLACE ", {**SHORT, "name": "txn"}, fails_trial=True),
    Defect("repeats", "autocommit", "SERIALIZABLE; INSERT", SHORT),
    Defect("forgets when idle", "pauses", "pause of", SHORT),
]


class Bench:
    def __init__(self, folder: Path) -> None:
        self._folder = folder
        (folder / "db.yaml").write_text(json.dumps({"command": ["true"], "count": 1, "client": "postgresql"}))

    def plan(self, level: str = "serializable", defect: str = "", refuses: str | None = None, **fields) -> Plan:
        usual = {"workload": INSERTING, "time": 1, "settle": 0, "seed": 1, "statements": list(FORMS)}
        with _serving(defect, refuses=refuses):
            plan = Plan.build({"target": f"{self._folder}/db.yaml:isolation={level}", **usual, **fields})
            return probed_plan(plan, self._folder)

    def run(self, plan: Plan, defect: str = "", act: str | None = None) -> Outcome:
        with _serving(defect, act):
            experiment = prepare(resolve(plan), self._folder)
            folder = RunFolder.create(self._folder, "db", plan.seed)
            stored.write_plan(folder, experiment.plan)
            outcome = record_and_judge(experiment, folder)
        folder.write(folder.verdict, json.dumps(outcome.to_json()))
        return outcome


@contextmanager
def _serving(defect: str, act: str | None = None, refuses: str | None = None):
    server = type("Server", (Server,), {"defect": defect, "refuses": refuses})
    settings = {"server": server, "port": 5432, "new_saboteur": lambda: Saboteur(act)}
    kinds = {"programs": type("Cluster", (WireCluster,), settings)}
    with patch.object(SimCluster, "kinds", staticmethod(lambda: kinds)):
        yield


@pytest.fixture
def bench(tmp_path: Path) -> Bench:
    return Bench(tmp_path)


@pytest.mark.system
@pytest.mark.parametrize("level", ["serializable", "read-committed"])
def test_a_correct_server_passes(bench: Bench, level: str) -> None:
    outcome = bench.run(bench.plan(level))
    assert outcome.verdict is Verdict.PASS, outcome.result.why
    phenomena = outcome.isolation.reading.phenomena
    assert (phenomena["OTV"], phenomena["G2"]) == ("no", "no" if level == "serializable" else "yes")


def test_every_form_has_a_defect() -> None:
    assert {defect.form for defect in DEFECTS} == set(FORMS)


@pytest.mark.system
@pytest.mark.parametrize("defect", DEFECTS, ids=lambda defect: defect.name.replace(" ", "-"))
def test_the_default_statements_find_a_defect(bench: Bench, defect: Defect) -> None:
    """The probe sees the defective server too. The same run passes on a server without the defect."""
    usual = bench.plan(defect.level, defect.name, workload=defect.workload, statements=None)
    target = resolve(usual).target
    assert any(f"result for `{defect.form}`" in note for note in target.claim_reasons) == defect.fails_trial
    plans = (usual.model_copy(update={"seed": seed}) for seed in range(SEEDS))
    outcomes = (bench.run(plan, defect.name) for plan in plans if defect.form in forms_of(plan, target))
    failure = next(outcome for outcome in outcomes if outcome.verdict is Verdict.FAIL)
    quoted = (line for claim in failure.claims for anomaly in claim.anomalies for line in quoted_log(anomaly))
    assert any(defect.words in line for line in quoted)
    twin = bench.run(failure.experiment.plan)
    assert twin.verdict is Verdict.PASS, twin.result.why


@pytest.mark.system
@pytest.mark.parametrize(
    "defect", [defect for defect in DEFECTS if not defect.fails_trial], ids=lambda defect: defect.form
)
def test_a_defect_is_found_only_with_its_form(bench: Bench, defect: Defect) -> None:
    others = [form for form in FORMS if form != defect.form]
    plan = bench.plan(defect.level, workload=defect.workload, statements=others)
    assert bench.run(plan, defect.name).verdict is Verdict.PASS


@pytest.mark.system
def test_a_plain_upsert_that_loses_the_old_value_is_not_replaced(bench: Bench) -> None:
    plan = bench.plan(defect="upsert overwrites", workload=SHORT, statements=None)
    outcome = bench.run(plan, "upsert overwrites")
    assert outcome.verdict is Verdict.FAIL


@pytest.mark.system
def test_a_server_that_locks_only_rows_shows_only_the_anomalies_of_predicates(bench: Bench) -> None:
    phenomena = bench.run(bench.plan(), "no gap locks").isolation.reading.phenomena
    assert {name for name, seen in phenomena.items() if seen != "no"} <= {"PMP", "G2"}
    assert (phenomena["G2"], len(phenomena)) == ("yes", 10)


@pytest.mark.system
def test_a_server_that_shows_a_commit_table_by_table_lets_transactions_vanish(bench: Bench) -> None:
    outcome = bench.run(bench.plan(workload=UPDATING), "lagging table")
    assert outcome.verdict is Verdict.FAIL
    assert outcome.isolation.reading.phenomena["OTV"] == "yes"


@pytest.mark.system
@pytest.mark.parametrize("act", ["drop", "duplicate", "forge", "garble", "hide"])
def test_the_forms_hide_no_damage_to_the_data(bench: Bench, act: str) -> None:
    plan = bench.plan("read-committed", workload=SHORT, patience=1)
    assert bench.run(plan, act=act).verdict is Verdict.FAIL


@pytest.mark.system
@pytest.mark.parametrize("act", HARMLESS)
def test_the_forms_turn_no_nuisance_into_a_failure(bench: Bench, act: str) -> None:
    outcome = bench.run(bench.plan(workload={**SHORT, "rate": 30}, time=8), act=act)
    assert outcome.verdict is Verdict.PASS, outcome.result.why


@pytest.mark.system
def test_shrinking_keeps_only_the_form_with_the_defect(bench: Bench) -> None:
    usual = bench.plan(statements=None, workload={"name": "append", "keys": 2, "length": 1, "rate": 40})
    plans = (usual.model_copy(update={"seed": seed}) for seed in range(20))
    plan = next(plan for plan in plans if {"autocommit", "pauses"} < set(forms_of(plan, resolve(plan).target)))
    system = System(lambda plan, _: bench.run(plan, "repeats").verdict is Verdict.FAIL)
    reduction = Reduction(FAILURE, FailingRun(plan, [], load_s=plan.time, violated_s=plan.time))
    with _serving(""):
        reduction.shrink(system, lambda _share: True, 12, None, lambda _attempt: None)
    assert reduction.smallest.plan.statements == ["autocommit"]


@pytest.mark.system
def test_the_seed_chooses_among_the_accepted_forms(bench: Bench) -> None:
    accepted = {"index-reads", "range-reads", "for-update", "update-insert", "insert-update", "autocommit", "pauses"}
    plan = bench.plan(refuses=" % |SHARE|MERGE|REPLACE|UPSERT", statements=None)
    target = resolve(plan).target
    chosen = {tuple(forms_of(plan.model_copy(update={"seed": seed}), target)) for seed in range(1200)}
    assert len(chosen) == 2 ** len(accepted)
    assert {form for forms in chosen for form in forms} == accepted


@pytest.mark.system
def test_a_form_that_the_target_lacks_is_refused(bench: Bench) -> None:
    with pytest.raises(UsageError, match="db does not accept merge; it accepts index-reads"):
        bench.run(bench.plan(refuses="MERGE", statements=["merge"]))
    with pytest.raises(UsageError, match=r"raft does not accept .*only the clients `postgresql` and `mysql`"):
        resolve(Plan.build({"target": "raft", "statements": list(FORMS)}))
