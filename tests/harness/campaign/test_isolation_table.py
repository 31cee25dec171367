"""The isolation table, as it follows from a campaign's record."""

import json
from dataclasses import replace
from itertools import count, pairwise
from pathlib import Path

import pytest

from splitbrain.checkers import levels
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.campaign.isolation import (
    PHENOMENA_HEADINGS,
    Survey,
    isolation_table,
    name_at_level,
    phenomena_by_target,
    tables_by_target,
)
from splitbrain.harness.impact.isolation import ISOLATION_MODELS, Reading
from splitbrain.harness.plans.plan import PluginSpec
from splitbrain.harness.search.goals import Seeds
from splitbrain.harness.search.record import Call, Record
from splitbrain.harness.search.recorded_run import Run
from splitbrain.harness.search.space import Bounds, menu
from splitbrain.reports.campaign.page import write_isolation
from tests.support.supervised import needs_supervisor

RUN = Run(1, "db", "append", (), (), 1, Verdict.PASS, {}, {}, (), "", "", "", 0, 0.0, 0.0)
SKEW = {"refuted": 2, "refuted_by": "G2-item", "anomalies": {"G2-item": 3}}


def ran(seed: int, *faults: str, level: str = "serializable", **reading) -> Run:
    target = "db" if level == "serializable" else name_at_level("db", level)
    isolation = Reading(requested=level, **reading)
    return replace(
        RUN, seed=seed, target=target, nemeses=faults, applied=faults, folder=f"db/{seed}", isolation=isolation
    )


def rows(*runs: Run) -> list[dict]:
    return isolation_table(Record((Call(0, ("db",), 1, levels={"db": ("serializable", "repeatable-read")}),), runs))


def texts(*runs: Run) -> list[list[str]]:
    return [[cell.text for cell in row] for row in tables_by_target(rows(*runs))["db"]]


def test_each_model_implies_the_next() -> None:
    assert all(levels.forbidden(strong) > levels.forbidden(weak) for strong, weak in pairwise(ISOLATION_MODELS))


def test_what_no_run_has_tested_has_no_model_and_no_zero() -> None:
    assert texts(ran(1, transactions=90, lost_writes=0), ran(2, "kill")) == [
        ["serializable", "strict serializable", "not tested", "none", "0 without faults"],
        ["repeatable read", "not tested", "not tested", "not tested", "not measured"],
    ]


def test_a_refutation_without_faults_also_counts_with_them() -> None:
    level = "repeatable-read"
    _, row = rows(ran(1, level=level, transactions=90, **SKEW), ran(2, "kill", level=level, transactions=7))
    cell = row["with_faults"]
    assert (cell["model"], cell["transactions"], cell["seeds"]) == ("snapshot-isolation", 7, [2])
    assert cell["refutation"] == {"model": "serializable", "anomaly": "G2-item", "seed": 1, "run": "db/1"}


def test_an_inconclusive_run_refutes_but_tests_nothing() -> None:
    runs = ran(1, transactions=90), ran(2, "kill", lost_writes=4, **SKEW)
    assert texts(*runs)[0] == ["serializable", "strict serializable", "not tested", "G2-item", "4"]
    assert rows(*runs)[0]["anomalies"][0]["needs_faults"]
    assert texts(*runs, ran(3, "kill", transactions=5))[0][2] == "snapshot isolation"


def test_real_time_anomalies_are_listed_only_for_a_serializable_system() -> None:
    stale = ran(1, transactions=9, refuted=1, anomalies={"G-single-item-realtime": 1})
    assert texts(stale)[0][1:4:2] == ["serializable", "G-single-item-realtime"]
    assert texts(stale, ran(2, transactions=9, **SKEW))[0][3] == "G2-item"


def test_a_phenomenon_counts_if_any_run_shows_it() -> None:
    calm = ran(1, transactions=9, phenomena={"G0": "no", "PMP": "no", "G2": "no"})
    skewed = ran(2, transactions=9, phenomena={"G0": "no", "PMP": "writers", "G2": "yes"})
    tested, untested = phenomena_by_target(rows(calm, skewed))["db"]
    cells = dict(zip(PHENOMENA_HEADINGS, tested, strict=True))
    assert [cells[name].text for name in ("G0", "PMP", "G2", "P4")] == ["no", "writers", "yes", "not tested"]
    assert [proof.run for proof in cells["G2"].proofs] == ["db/2"]
    assert {cell.text for cell in untested[1:]} == {"not tested"}
    assert not phenomena_by_target(rows(ran(1, transactions=9)))


def test_the_record_keeps_a_reading_and_ignores_a_damaged_one() -> None:
    run = ran(1, transactions=9, **SKEW)
    line = json.loads(json.dumps(run.to_json()))
    assert Run.from_json(line, 0) == run
    line["isolation"]["refuted"] = 99
    assert Run.from_json(line, 0) == replace(run, isolation=None)
    assert "isolation" not in RUN.to_json()
    assert isolation_table(Record((Call(0, ("db",), 1),), (RUN,))) == []


def test_the_write_up_keeps_text_from_the_record_as_text(tmp_path: Path) -> None:
    hostile = replace(ran(1, transactions=9, anomalies={"a|[b](c)<i>": 1}), folder="../..")
    written = write_isolation(tmp_path / "isolation.md", rows(hostile), tmp_path).read_text()
    assert r"| a\|\[b\](c)\<i\> " in written
    assert "../" not in written


@pytest.mark.system
@needs_supervisor
def test_a_bundled_database_has_one_row_and_leaves_every_seed_to_the_search() -> None:
    survey = Survey([menu(PluginSpec(name="postgresql", options={"isolation": "repeatable-read"}), Bounds())])
    assert survey.rows == {"postgresql": ["repeatable-read"]}
    assert not survey.claims() and not any(survey.table({}, Seeds(count())).due([]))
    assert not Survey([menu(PluginSpec(name="raft"), Bounds())]).rows
