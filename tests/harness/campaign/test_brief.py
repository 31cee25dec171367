"""The answer of `splitbrain test` hides nothing, agrees with itself, and gives only advice that can help."""

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from splitbrain.harness.campaign import recording
from splitbrain.harness.campaign.coverage import coverage_rows
from splitbrain.harness.campaign.fixes import _is_settled
from splitbrain.harness.campaign.recording import _shortened
from splitbrain.harness.campaign.results import LAST_FAILURE, document
from splitbrain.harness.campaign.runner import Settings
from splitbrain.harness.campaign.summary import Invocation, larger_limit, step_after_no_violation
from splitbrain.harness.plans.inputs import sha256
from splitbrain.harness.search import recorded_run
from splitbrain.harness.search.experiments import Disturbance, Place, Scope
from splitbrain.harness.search.record import Call, Essential, NamedFault, Record
from splitbrain.harness.search.recorded_run import Run
from splitbrain.reports.campaign.page import illustrated
from splitbrain.reports.outline import page
from tests.harness.campaign.accounts import CLAIMS, STEPS, answer, kill, run_with, scope
from tests.harness.campaign.runs import FAIL, UNSURE, ran
from tests.harness.campaign.situations.test_situation_table import CALL, measured
from tests.harness.documents.test_campaign_documents import record_of
from tests.harness.terminal.snapshots import as_test, campaign_screen
from tests.support.observations import Script


def printed(found: dict[str, Any]) -> str:
    return campaign_screen(as_test(found))


def all_views(found: dict[str, Any]) -> list[str]:
    return [printed(found), campaign_screen(found), campaign_screen(found, verbose=True), page(illustrated(found))]


def test_a_pass_names_the_excused_exits_and_the_refused_features() -> None:
    script = Script()
    for at_s in (1, 2):
        script.exit(at_s, expected=True, cause=f"TypeError: socket {at_s} is null")
    refused = {"n1.app": ["io_uring_setup"], "harness": ["kcmp"]}
    outcome = SimpleNamespace(history=script.history(), stats={"simulation": {"refused": refused}})
    run = run_with([STEPS], exits=recorded_run.excused_exits(outcome), refused=recorded_run.refused_features(outcome))
    found = answer([run, run])
    sentences = [
        "n1 exited 4 times in 2 runs, which its restart policy allows: TypeError: socket 1 is null",
        "the simulator lacks io_uring_setup, which the program requested, so it may act differently on Linux",
    ]
    assert found["verdict"] == "pass"
    assert all(sentence in view for view in all_views(found) for sentence in sentences)


def test_a_claim_that_covers_no_fault_does_not_seem_to_have_met_one() -> None:
    calm, claims = Disturbance("", "usual load", Place()), (*CLAIMS, "linearizable")
    planned = (*scope([STEPS]).planned, *scope([calm], claims=claims).planned)
    found = answer([run_with([STEPS]), run_with([calm], claims, applied=())], Scope(target="raft", planned=planned))
    assert "passed   held, linearizable without faults, recovery after faults\n" in printed(found)


@pytest.mark.parametrize(("applied", "words"), [(("kill",), "under kills, in"), ((), "under kills, disk errors, in")])
def test_a_fault_without_an_effect_is_named_only_if_no_other_had_one(applied, words: str) -> None:
    run = run_with([kill("db")], verdict=FAIL, nemeses=("kill", "disk"), applied=applied)
    assert words in printed(answer([run], scope([kill("db")])))


def called(**fields: Any) -> Call:
    return Call(1.0, ("raft",), 1, **{"is_test": True, "needs_fault": True} | fields)


def latest(*runs: Run, calls: Sequence[Call] = (called(),)) -> dict[str, Any]:
    record = Record(tuple(calls), runs, scopes={"raft": scope([STEPS, kill("db")])})
    return document("raft", record, len(calls) - 1, 1.0)


@pytest.mark.parametrize("runs", [(), (run_with([STEPS], call=1),)], ids=["no run", "a pass"])
def test_no_budget_makes_up_for_a_deleted_failure(runs: tuple[Run, ...]) -> None:
    failed = run_with([STEPS], verdict=FAIL)
    calls = called(), called(repeats=(failed.folder,), unrepeatable=(failed.folder,))
    output = printed(latest(failed, *runs, calls=calls))
    assert output.startswith("? inconclusive") and "the run was deleted" in output
    assert "give a new --name" in output and "budget" not in output


@pytest.mark.parametrize(
    ("later", "is_passed"),
    [({}, False), ({"changes": {"raft": "it has changed"}}, True)],
    ids=["same build", "other build"],
)
def test_a_repetition_forgets_no_outage_and_no_exit(later: dict[str, Any], is_passed: bool) -> None:
    exits = (recorded_run.Exits("n1", "TypeError", 1),)
    outage = run_with([STEPS], verdict=UNSURE, is_outage=True, doubt="n1 keeps exiting", exits=exits, folder="raft/1")
    output = printed(latest(outage, run_with([STEPS], seed=2, call=1), calls=[called(), called(**later)]))
    assert output.startswith("✓ pass") is is_passed
    for text in "n1 keeps exiting", "n1 exited once", "next     read runs/raft/1/report.html":
        assert (text in output) is not is_passed


def test_an_interrupt_before_the_search_does_not_deny_the_first_runs() -> None:
    record = Record((called(stopped=UNSURE),), (run_with([STEPS], is_measuring=True),))
    assert "nothing yet" not in printed(document("raft", record, 0, 1.0))


def test_no_budget_injects_an_impossible_fault() -> None:
    call = called(faults=(NamedFault("raft", "disk", "it has no files"),))
    output = printed(latest(run_with([STEPS]), calls=[call]))
    assert "next     remove the fault" in output and "budget" not in output


def test_the_advice_of_an_inconclusive_run_is_whole_and_names_no_budget() -> None:
    advice = "To change that, check that the system starts"
    run = ran(1, UNSURE, is_measuring=True, doubt=_shortened(f"{'no write succeeded; ' * 100}{advice}"))
    output = printed(latest(run))
    assert advice in output and "budget" not in output


@pytest.mark.parametrize(
    ("obstacle", "advice"),
    [("", "repeat the command, which begins with what is missing"), ("no request", "--keep all")],
)
def test_a_missing_essential_is_named_and_a_budget_is_advised_only_if_it_can_help(obstacle: str, advice: str) -> None:
    essentials = [
        Essential("fault", "a kill", "kill", role, obstacle=obstacle * (role == "db")) for role in ("api", "db")
    ]
    output = printed(latest(run_with([kill("api")]), calls=[called(essentials=essentials)]))
    assert (
        output.startswith("? inconclusive")
        and "missing  a kill of db\n" in output
        and "tried    a kill of api" in output
    )
    assert advice in output and obstacle in output and ("budget" in output) == (not obstacle)


def test_the_suggested_limit_is_larger_than_the_one_that_ended_the_search() -> None:
    def suggested(**limits: float) -> str:
        return larger_limit(Settings(Path("runs"), 1, **limits), seeded_runs=3)

    assert suggested(budget_s=60) == "--budget 10m"
    assert suggested(cpu_budget_s=1800) == "--cpu-budget 300m"
    assert suggested(budget_s=60, runs_max=3) == "--seeds 30"


def test_a_repetition_is_not_said_to_go_on_if_it_redoes_the_essentials() -> None:
    advice = step_after_no_violation(latest(run_with([STEPS])), Invocation(redoes_essentials=True))
    assert advice.startswith("--budget 10m leaves time") and "goes on" not in advice


def test_the_runs_of_an_earlier_build_are_no_evidence_but_its_failures_stay() -> None:
    earlier = run_with([kill("db")]), run_with([STEPS], verdict=FAIL), measured()
    again = called(tours=CALL.tours, claims=(("raft", "register", "held"),))
    same, changed = (
        latest(*earlier, calls=[again, replace(again, changes=changes)]) for changes in ({}, {"raft": "it has changed"})
    )
    assert same["experiments"]["raft"]["tried"] == 4 and not same["unchecked"]
    assert changed["experiments"]["raft"]["tried"] == 0 and changed["unchecked"] and not changed["claims"]
    assert not any(row["runs"] for row in changed["situations"]) and len(changed["failures"]) == 1
    output = printed(changed | {"failures": []})
    assert "changed  it has changed, so" in output and "earlier commands" not in output


def after_a_failure_under_kills(*between: Run, **fields: Any) -> dict[str, Any]:
    """Returns the answer of a second invocation, which passes under a wrong clock."""
    failed = run_with([kill("db")], verdict=FAIL, nemeses=("kill",), applied=("kill",))
    return latest(failed, *between, run_with([STEPS], call=1), calls=[called(), called(**fields)])


def test_every_output_of_a_pass_names_an_open_failure_of_its_build() -> None:
    found = after_a_failure_under_kills()
    [failure] = found["failures"]
    assert (found["verdict"], failure["state"], failure["open_under"]) == ("pass", "open", ["kill"])
    for view in all_views(found):
        assert "1 earlier failure is still open" in view and "this build has violated held under kills" in view


def test_the_faults_of_an_open_failure_are_neither_tried_nor_untried() -> None:
    rows = dict(coverage_rows(after_a_failure_under_kills()))
    assert rows["tried"] == "wrong clocks" and "kills" not in " ".join(rows.values())


def test_a_failure_of_an_earlier_build_is_named_until_its_plan_has_passed() -> None:
    found = after_a_failure_under_kills(changes={"raft": "it has changed"})
    output = printed(found)
    assert found["failures"][0]["state"] == "of-earlier-build"
    assert "earlier  held was violated before" in output and "open" not in output


def test_a_failure_whose_plan_has_passed_is_not_open() -> None:
    repeated = run_with([kill("db")], call=1, schedule=LAST_FAILURE, nemeses=("kill",), applied=("kill",))
    found = after_a_failure_under_kills(repeated)
    assert found["failures"][0]["state"] == "passed-since" and "kills" in dict(coverage_rows(found))["tried"]


@pytest.mark.parametrize("is_finished", [True, False])
def test_a_fix_is_tested_again_until_a_command_has_finished_its_search(is_finished: bool) -> None:
    failed = run_with([kill("db")], verdict=FAIL, nemeses=("kill",), applied=("kill",))
    repeated = run_with([kill("db")], call=1, schedule=LAST_FAILURE, nemeses=("kill",), applied=("kill",))
    calls = called(), called(stopped=None if is_finished else UNSURE)
    record = Record(calls, (failed, repeated, run_with([STEPS], call=1)), scopes={"raft": scope([STEPS, kill("db")])})
    assert _is_settled(failed, record) is is_finished


def test_the_headline_counts_all_runs_that_its_rows_cover() -> None:
    runs = run_with([kill("db")]), run_with([kill("db")]), run_with([STEPS], call=1)
    assert "in 1 run (1 s), after 2 of earlier commands" in printed(latest(*runs, calls=[called(), called()]))


def test_a_change_of_a_file_or_of_the_settings_is_noticed_once(tmp_path: Path) -> None:
    program = tmp_path / "store.py"
    program.write_text("old")
    call = {"at_s": 1, "targets": ["raft"], "from_seed": 1, "settings": {"raft": "a"}}
    files = recording.KnownFiles(Record()).news("raft", {str(program): sha256(program), "/only/on/a/worker": "0"})
    lines = [{"call": call}, *({"profile": entry} for entry in files)]
    assert recording.changes_since(record_of(*lines), {"raft": "a"}) == {}
    assert "settings" in recording.changes_since(record_of(*lines), {"raft": "b"})["raft"]
    assert recording.changes_since(record_of(*lines), {"raft": "a"}, "process") == {"raft": "the cluster has changed"}
    program.write_text("new")
    changes = recording.changes_since(record_of(*lines), {"raft": "a"})
    assert changes == {"raft": "store.py has changed"}
    assert recording.changes_since(record_of(*lines, {"call": call | {"changes": changes}}), {"raft": "a"}) == {}
