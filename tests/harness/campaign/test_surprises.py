"""Violations that no claim forbids: how runs are sorted into failures and surprises, and what the screen says."""

import json
from dataclasses import replace
from pathlib import Path

import pytest

from splitbrain.harness.batch.failure_identity import Judged, JudgedRun, Violation
from splitbrain.harness.campaign.recording import summary, without_verdicts
from splitbrain.harness.campaign.results import document
from splitbrain.harness.campaign.situations import Sample, model_of
from splitbrain.harness.campaign.summary import Invocation, outline
from splitbrain.harness.documents.campaign import CampaignDocument
from splitbrain.harness.documents.campaign_record import ExcuseEntry, ProspectsEntry
from splitbrain.harness.impact.figures import Impact
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.search.excursions import EXCUSE
from splitbrain.harness.search.record import Call, Record
from splitbrain.harness.search.recorded_run import Failure, Run
from splitbrain.harness.terminal.show import draw
from splitbrain.reports.campaign.page import write_campaign
from tests.harness.campaign.runs import FAIL, PASS, UNSURE, ran

UNSYNCED: ExcuseEntry = {
    "target": "raft",
    "workload": "",
    "faults": ["power"],
    "promise": "it syncs every two minutes",
    "remedy": "set `sync: always`",
    "source": "https://vendor.example/sync",
}
PROSPECTS: ProspectsEntry = {
    "excuses": [UNSYNCED],
    "gaps": {"set": ["corruption", "power"], "lock": ["corruption", ""]},
}
PLAN = Plan.build({"target": "raft", "seed": 1, "ideals": ["sequential"]})


def excursion(seed: int, *faults: str, anomaly: str = "", lost: int = 0, reach: str = "") -> Run:
    surprises = (Failure(f"no-{anomaly}", anomaly, f"a {anomaly}", ""),) if anomaly else ()
    return ran(
        seed,
        UNSURE,
        claims={},
        workload="set",
        nemeses=faults,
        applied=faults,
        is_measuring=True,
        folder=f"raft/{seed}",
        ideal=FAIL if anomaly or lost else PASS,
        surprises=surprises,
        impact=Impact(acknowledged_writes=97, lost_writes=lost, is_loss_exact=True),
        reach={"power": reach} if reach else {},
    )


def answer(*runs: Run, **prospects: object) -> CampaignDocument:
    line = {"target": "raft", "prospects": {**PROSPECTS, **prospects}}
    return document("nightly", Record((Call(0, ("raft",), 1),), (ran(), *runs), profiles=(line,)), 0, 1.0)


def judged(claim: str, anomaly: str = "") -> Judged:
    return Judged(claim, False, FAIL if anomaly else PASS, "", (Violation(anomaly, "text", ()),) if anomaly else ())


def ended(*claims: Judged) -> JudgedRun:
    return JudgedRun(1, claims, "", "", ops=9, virtual_s=1, wall_s=1)


def test_ideals_are_checked_beside_the_claims_but_not_beside_an_expectation() -> None:
    claimed = [claim.id for claim in resolve(PLAN.model_copy(update={"ideals": []})).claims]
    assert [claim.id for claim in resolve(PLAN).claims] == [*claimed, "ideal:sequential"]
    assert [claim.id for claim in resolve(PLAN.model_copy(update={"expect": ["causal"]})).claims] == ["causal"]


def test_a_violated_ideal_has_no_part_in_the_verdict() -> None:
    run = summary(PLAN, ended(judged("held"), judged("ideal:sequential", "stale-read")), Path())
    assert (run.verdict, run.claims, run.failures, run.ideal) == (PASS, {"held": PASS}, (), FAIL)
    assert [(one.claim, one.anomaly) for one in run.surprises] == [("sequential", "stale-read")]


def test_a_surprise_does_not_hide_a_defect_of_the_same_run() -> None:
    run = summary(PLAN, ended(judged("held", "lost"), judged("ideal:sequential", "lost")), Path())
    found = answer(run)
    assert (found["exit_code"], [one["claim"] for one in found["failures"]], found["surprises"]) == (1, ["held"], [])


def test_every_violation_of_a_run_without_claims_is_a_surprise() -> None:
    found = replace(ended(judged("sequential", "stale-read")), unclaimed=(Violation("crash", "n1 exited", ()),))
    run = without_verdicts(summary(PLAN, found, Path()), PLAN, found)
    assert (run.failures, run.ideal, [one.anomaly for one in run.surprises]) == ((), FAIL, ["stale-read", "crash"])


@pytest.mark.parametrize(("is_strict", "lost", "exit_code"), [(False, 3, 0), (True, 3, 1), (True, 0, 0)])
def test_a_surprise_fails_only_a_strict_campaign(is_strict: bool, lost: int, exit_code: int) -> None:
    assert answer(excursion(2, "power", lost=lost), is_strict=is_strict)["exit_code"] == exit_code


def test_the_screen_and_the_page_say_what_was_seen_when_and_how_to_avoid_it(
    capsys: pytest.CaptureFixture[str], tmp_path: Path
) -> None:
    found = answer(excursion(2, "power", lost=3, reach="all nodes at once"))
    [surprise] = found["surprises"]
    assert surprise["seen"] == "3 of 97 acknowledged writes were lost"
    assert surprise["when"] == "under power losses of all nodes at once, with the workload set"
    assert (surprise["promise"], surprise["remedy"]) == (UNSYNCED["promise"], UNSYNCED["remedy"])
    draw(outline(found, Invocation(Path("runs"))))
    first_lines = "\n".join(capsys.readouterr().out.splitlines()[:9])
    page = write_campaign(tmp_path / "page.html", found, tmp_path).read_text()
    for text in (surprise["seen"], surprise["when"], surprise["promise"], "sync: always", "damaged files"):
        assert text in first_lines and text in page


def test_a_surprise_is_shown_with_its_fewest_faults() -> None:
    runs = excursion(2, "kill", "pause", anomaly="stale-read"), excursion(3, "pause", anomaly="stale-read")
    assert [(one["applied"], one["times"], one["run"]) for one in answer(*runs)["surprises"]] == [
        (["pause"], 2, "raft/3")
    ]


def test_a_known_surprise_hides_neither_another_anomaly_nor_a_smaller_crash() -> None:
    runs = (
        excursion(2, anomaly="stale-read"),
        excursion(3, "corruption", anomaly="stale-read", lost=1),
        excursion(4, "power", lost=9, reach="all nodes at once"),
        excursion(5, "power", "pause", lost=2, reach="a minority"),
    )
    shown = [(one["seed"], one["anomalies"], bool(one["promise"])) for one in answer(*runs)["surprises"]]
    loss = ["lost-write"]
    assert shown == [(4, loss, True), (5, loss, True), (2, ["stale-read"], False), (3, loss, False)]


def test_crashes_with_the_same_excuse_and_reach_are_one_surprise() -> None:
    killed = replace(excursion(2, "kill", lost=3), reach={"kill": "all nodes at once"})
    runs = killed, excursion(3, "power", lost=3, reach="all nodes at once")
    found = answer(*runs, excuses=[{**UNSYNCED, "faults": ["kill", "power"]}])
    assert [(one["applied"], one["times"]) for one in found["surprises"]] == [(["kill"], 2)]


@pytest.mark.parametrize(("anomaly", "remedy", "unseen"), [("", "", 1), ("stale-read", ", and read the leader", 0)])
def test_a_surprise_has_every_excuse_that_predicts_it(anomaly: str, remedy: str, unseen: int) -> None:
    stale = {**UNSYNCED, "workload": "set", "promise": "reads are local", "remedy": "read the leader"}
    found = answer(excursion(2, "power", anomaly=anomaly, lost=3), excuses=[UNSYNCED, stale])
    assert [one["remedy"] for one in found["surprises"]] == [UNSYNCED["remedy"] + remedy]
    assert len(found["unexplored"][0]["excuses"]) == unseen


def test_a_run_that_has_only_refuted_models_does_not_name_the_strongest() -> None:
    run = replace(excursion(2), schedule=EXCUSE, situation="no-fault")
    samples = [Sample(run, Impact(models={"serializable": False}))]
    assert model_of("set", samples, samples) is None


def test_no_fault_is_blamed_for_an_ideal_that_fails_without_it() -> None:
    calm = excursion(2, anomaly="stale-read")
    other_symptom = replace(excursion(3, "power"), surprises=(replace(calm.surprises[0], anomaly="G1c"),))
    assert [(one["seed"], one["promise"]) for one in answer(calm, other_symptom)["surprises"]] == [(2, "")]


def test_what_no_run_has_decided_is_untried() -> None:
    def left(*runs: Run) -> tuple[object, ...]:
        [item] = answer(*runs)["unexplored"]
        return [excuse["runs"] for excuse in item["excuses"]], item["faults"], item["workloads"]

    assert left() == left(replace(excursion(2, "power"), ideal=UNSURE)) == ([0], ["corruption", "power"], ["lock"])
    assert left(excursion(2, "power"), excursion(3, "corruption")) == ([1], [], ["lock"])
    assert left(excursion(2, "power", lost=1))[0] == []


def test_the_record_keeps_a_surprise() -> None:
    run = excursion(2, "power", anomaly="lost", reach="a minority")
    assert Run.from_json(json.loads(json.dumps(run.to_json())), 0) == run
