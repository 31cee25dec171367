"""The table of what each fault costs, as it follows from a campaign's record."""

import json
from dataclasses import replace
from pathlib import Path

import pytest

from splitbrain.harness.campaign import situations
from splitbrain.harness.campaign.results import document
from splitbrain.harness.campaign.situations import situation_table
from splitbrain.harness.campaign.summary import Invocation, outline
from splitbrain.harness.campaign.surprises import distinct_surprises
from splitbrain.harness.impact.figures import Impact
from splitbrain.harness.search.record import Call, Record
from splitbrain.harness.search.recorded_run import Run
from splitbrain.harness.search.situations import situation_of
from splitbrain.harness.terminal.show import draw
from splitbrain.reports.campaign.page import write_campaign
from tests.harness.campaign.runs import FAIL, PASS, ran

CALL = Call(0, ("raft",), 1, tours={"raft": {"workload": "set", "obstacles": {"damaged-files": "it cannot"}}})
KEPT = {"linearizable": True, "strong eventual": True, "eventual": True}
LOSSY = {"linearizable": False, "strong eventual": False, "eventual": True}


def measured(seed: int = 1, situation: str = "primary-cut-off", *, is_measuring: bool = True, **figures) -> Run:
    usual = {"failovers": 1, "outage_s": 11.0, "acknowledged_writes": 646, "lost_writes": 0, "is_loss_exact": True}
    impact = Impact(**usual | {"replicas_agree": True, "models": KEPT if is_measuring else {}} | figures)
    faults = () if situation == "no-fault" else ("partition",)
    fields = {"workload": "set", "nemeses": faults, "applied": faults, "folder": f"raft/{seed}", "impact": impact}
    return ran(seed, is_measuring=is_measuring, situation=situation, is_controlled=is_measuring, **fields)


def shown(*runs: Run) -> situations.Table:
    return situations.by_target(situation_table(Record((CALL,), runs)))["raft"]


def cells(*runs: Run, row: str = "primary cut off") -> list[str]:
    return next([cell.text for cell in cells[1:]] for cells in shown(*runs).rows if cells[0].text == row)


def test_each_cell_is_that_of_the_worst_run_and_leads_to_it() -> None:
    runs = measured(1, outage_s=28.1), measured(2, lost_writes=217, models=LOSSY), measured(3, replicas_agree=False)
    assert cells(*runs) == ["3", "28.1 s", "217 of 646", "eventual", "no"]
    [row] = [row for row in shown(*runs).rows if row[0].text == "primary cut off"]
    assert [cell.proofs[0].run for cell in row[2:]] == ["raft/1", "raft/2", "raft/2", "raft/3"]


def test_what_no_run_has_tested_or_measured_is_not_zero() -> None:
    silent = measured(failovers=0, outage_s=None, lost_writes=None, replicas_agree=None, models={})
    assert cells(silent, row="primary cut off (no failover)") == ["0", *["not measured"] * 4]
    assert cells(silent, row="primary killed") == ["not tested"] * 5
    assert shown(silent).impossible == ["damaged files: it cannot"]


def test_the_row_without_faults_has_a_model_if_another_row_has_one() -> None:
    calm = measured(situation="no-fault", models={})
    assert cells(calm, row="no fault")[3] == "not measured"
    assert cells(calm, measured(2), row="no fault")[3] == "linearizable"
    assert any("no run has tested a stronger one" in note for note in shown(calm, measured(2, models=LOSSY)).notes)


def test_an_undecided_model_is_not_shown_as_kept() -> None:
    assert cells(measured(models={"linearizable": False, "sequential": None, "eventual": True}))[3] == "eventual"
    assert cells(measured(models={"linearizable": False, "sequential": None}))[3] == "undecided"
    assert cells(measured(models={"linearizable": False, "sequential": False}))[3] == "none"


def test_a_run_of_the_search_adds_its_damage_but_not_its_outage() -> None:
    searched = measured(2, is_measuring=False, outage_s=80, lost_writes=900, acknowledged_writes=2000)
    assert cells(measured(1), searched) == ["2", "11.0 s", "900 of 2,000", "eventual", "yes"]
    assert cells(measured(1, lost_writes=5, models=LOSSY), searched)[2] == "5 of 646"
    refuting = measured(2, is_measuring=False, models={"linearizable": False})
    assert cells(measured(1), refuting)[3] == "strong eventual"
    assert cells(refuting)[3] == "not measured"


def test_what_is_refuted_without_a_fault_is_refuted_under_each() -> None:
    stale = measured(2, "no-fault", models=KEPT | {"linearizable": False})
    assert cells(measured(1), stale)[3] == "strong eventual"


def test_an_outage_that_only_the_heal_ends_has_no_length_of_its_own() -> None:
    assert cells(replace(measured(), is_down_at_heal=True))[:2] == ["1", "until the heal"]
    assert cells(measured(outage_s=0.004))[1] == "4.0 ms"
    assert cells(measured(is_outage_open=True))[1] == "at least 11.0 s"


def test_the_outage_of_one_shard_comes_with_its_share() -> None:
    assert cells(measured(outage_share=0.3))[1] == "11.0 s for 30 % of the keys"
    assert cells(replace(measured(outage_share=0.3), is_down_at_heal=True))[1] == "until the heal for 30 % of the keys"


def test_a_served_minority_does_not_hide_a_refused_majority() -> None:
    majority = {"side": "connected", "nodes": ["n1", "n2"], "seconds": 96, "is_open": False, "lasts_until_heal": True}
    refused = measured(2, outage_s=1.3, refused_clients=(majority,), lost_writes=9, loss_duration_s=10)
    assert cells(measured(refused_clients=()))[1] == "none"
    assert cells(measured(refused_clients=()), refused)[1:3] == [
        "n1+n2 96.0 s (until the heal)",
        "9 of 646, in 10.0 s",
    ]
    assert Run.from_json(json.loads(json.dumps(refused.to_json())), 0) == refused


def test_a_register_shows_only_a_lower_bound() -> None:
    assert cells(measured(is_loss_exact=False))[2] == "none seen"
    assert cells(measured(lost_writes=3, is_loss_exact=False))[2] == "at least 3 of 646"
    assert cells(measured(1, is_loss_exact=False), measured(2))[2] == "0 of 646"
    assert cells(measured(1, is_loss_exact=False), measured(2, failovers=0))[2] == "none seen"


def test_no_row_names_a_primary_that_no_run_knew() -> None:
    assert cells(measured(failovers=None), row="one node cut off")[0] == "not measured"


def test_a_loss_is_a_measurement_unless_a_claim_forbids_it(capsys: pytest.CaptureFixture[str]) -> None:
    lossy = measured(lost_writes=217, models=LOSSY)
    answer = document("nightly", Record((CALL,), (lossy, ran(2, PASS))), 0, 1.0)
    draw(outline(answer, Invocation(Path("runs"))))
    printed = capsys.readouterr().out
    assert "217 of 646 acknowledged writes were lost" in printed and "runs/raft/1/report.html" in printed
    assert answer["exit_code"] == 0
    assert not distinct_surprises(Record((CALL,), (replace(lossy, verdict=FAIL, failures=ran(1, FAIL).failures),)))


def test_a_failure_does_not_hide_the_rows_that_are_known(capsys: pytest.CaptureFixture[str]) -> None:
    answer = document("nightly", Record((CALL,), (measured(), ran(2, FAIL))), 0, 1.0)
    draw(outline(answer | {"essentials": []}, Invocation()))
    printed = capsys.readouterr().out
    assert "primary cut off" in printed and "0 of 646" in printed and "primary killed" not in printed


@pytest.mark.parametrize(
    ("faults", "situation"),
    [
        ([("kill", {"targets": "primaries"})], "primary-killed"),
        ([("kill", {"targets": "all"})] * 2, "all-killed"),
        ([("partition", {"grudge": "primaries"})], "primary-cut-off"),
        ([("power", {"targets": "one"})], "power-losses"),
        ([("kill", {"targets": "primaries"}), ("kill", {"targets": "one"})], "other"),
        ([("power", {}), ("clock", {})], "other"),
        ([], ""),
    ],
)
def test_the_row_of_a_run(faults: list[tuple[str, dict]], situation: str) -> None:
    assert (
        situation_of(["kill"], [{"family": family, "draw": draw, "resolved": {}} for family, draw in faults])
        == situation
    )


def test_the_record_keeps_the_figures_and_ignores_damaged_ones() -> None:
    run = replace(measured(lost_writes=217), remark="n2 did not start again")
    line = json.loads(json.dumps(run.to_json()))
    assert Run.from_json(line, 0) == run
    line["impact"]["lost_writes"] = -1
    assert Run.from_json(line, 0) == replace(run, impact=None)


def test_the_page_keeps_text_from_the_record_as_text(tmp_path: Path) -> None:
    hostile = replace(measured(), remark="<script>alert(1)</script>", folder="../..")
    page = write_campaign(tmp_path / "page.html", document("x", Record((CALL,), (hostile,)), 0, 1.0), tmp_path)
    section = page.read_text().partition('id="costs-1"')[2].partition("</section>")[0]
    assert "&lt;script&gt;" in section and "<script" not in section and "href" not in section


@pytest.mark.parametrize(
    ("needs_fault", "fields", "verdict"),
    [
        (True, {}, "inconclusive"),
        (False, {}, "pass"),
        (True, {"has_own_faults": True}, "pass"),
        (True, {"applied": ("kill",)}, "pass"),
    ],
)
def test_a_campaign_without_a_fault_passes_only_on_request(
    needs_fault: bool, fields: dict, verdict: str, capsys: pytest.CaptureFixture[str]
) -> None:
    record = Record((Call(0, ("raft",), 1, needs_fault=needs_fault),), (ran(1, **{"applied": (), **fields}),))
    answer = document("nightly", record, 0, 1.0)
    draw(outline(answer, Invocation(Path("runs"))))
    assert answer["verdict"] == verdict
    assert ("missing  any fault that takes effect" in capsys.readouterr().out) == (verdict != "pass")
