"""What a campaign says that it has tried, and has not."""

import json
from dataclasses import replace
from typing import Any

import pytest

from splitbrain.harness.campaign.caveats import advice
from splitbrain.harness.campaign.gaps import describe_gap
from splitbrain.harness.campaign.summary import listed_failures
from splitbrain.harness.search.candidates import Outcome
from splitbrain.harness.search.experiments import Attempt, FaultCount, Place, PlaceKind
from splitbrain.harness.search.recorded_run import Failure
from tests.harness.campaign.accounts import DRIFT, STEPS, answer, kill, lost, random_system, run_with, scope
from tests.harness.campaign.runs import FAIL, PASS, UNSURE, ran
from tests.harness.terminal.snapshots import campaign_screen


def account_of(found: dict[str, Any]) -> dict[str, Any]:
    return found["experiments"]["raft"]


def test_untried_faults_are_listed_apart_from_impossible_ones() -> None:
    found = answer([run_with([STEPS])], scope([STEPS, kill("db")]))
    assert [(fault["family"], fault["is_possible"]) for fault in found["untried"]] == [("kill", True)]
    assert [fault["family"] for fault in account_of(found)["impossible"]] == ["membership"]


def test_a_fault_that_the_table_has_measured_is_not_called_untried() -> None:
    searched = run_with([STEPS])
    measuring = replace(searched, attempt=None, is_measuring=True, applied=("kill",), situation="all-killed")
    found = answer([searched, measuring], scope([STEPS, kill("db")]))
    assert account_of(found)["gaps"][0]["measured"] == ["kill"]
    assert "tried only for the table: kills" in campaign_screen(found)


def test_the_account_says_why_an_experiment_is_untried() -> None:
    in_vain = ran(attempt=Attempt(claims=("held",), faults=(FaultCount.of(DRIFT, is_aimed=True),)))
    unjudged = ran(2, UNSURE, attempt=run_with([STEPS], ["held"]).attempt)
    found = answer([in_vain, unjudged], scope([STEPS, DRIFT], claims=["held"]))
    assert account_of(found)["why_untried"] == {Outcome.NO_EFFECT: 1, Outcome.UNJUDGED: 1}
    assert len(advice(account_of(found))) == 2


def test_many_untried_variants_are_counted_by_their_faults() -> None:
    variants = [fault._replace(variant=str(number)) for fault in (STEPS, kill("db")) for number in range(5)]
    [gap] = account_of(answer([run_with([STEPS, kill("db")])], scope(variants)))["gaps"]
    assert describe_gap(gap, 4) == "10 variants of clock, kill, with any claim"


def test_a_complete_account_has_no_gap() -> None:
    assert account_of(answer([run_with([STEPS])], scope([STEPS])))["gaps"] == []


def test_crashes_do_not_crowd_out_a_loss_of_data() -> None:
    found = answer([ran(1, FAIL)])
    [failure] = found["failures"]
    found["failures"] = [*[failure | {"anomaly": "failed-restart"}] * 400, failure | {"anomaly": "lost"}]
    assert listed_failures(found)[0]["anomaly"] == "lost"


def test_a_dependency_is_not_untouched_if_one_of_its_requests_was_disturbed() -> None:
    get = lost("web", "db", "GET")
    planned = [get, lost("web", "db", "PUT"), get._replace(place=Place(PlaceKind.DEPENDENCY, "web", "db"))]
    gaps = answer([run_with([get])], scope(planned))["experiments"]["raft"]["gaps"]
    assert [(gap["kind"], gap["places"]) for gap in gaps] == [("request", ["web → db `PUT`"]), ("combination", [])]


@pytest.mark.parametrize("seed", range(8))
def test_the_gaps_count_every_untried_experiment_once_and_name_no_tried_one(seed: int) -> None:
    account = json.loads(json.dumps(random_system(1 + seed, seed)))["experiments"]["raft"]
    assert sum(gap["experiments"] for gap in account["gaps"]) == account["untried"] > 0
    for tried in (experiment for experiment in account["each"] if experiment["state"] != "untried"):
        place = Place(**tried["place"] | {"kind": PlaceKind(tried["place"]["kind"])})
        names = {
            "claims": {tried["claim"]},
            "faults": {tried["family"], f"{tried['family']} ({tried['variant']})"},
            "places": {str(place)},
        }
        for gap in (gap for gap in account["gaps"] if gap["kind"] != "combination"):
            assert any(gap[field] and names[field].isdisjoint(gap[field]) for field in names), (gap, tried)


def test_a_failed_experiment_names_its_own_failure() -> None:
    doubled = run_with([kill("db")], verdict=FAIL, failures=(Failure("held", "duplicate", "", "0" * 32),))
    runs = [run_with([STEPS], verdict=FAIL), doubled, run_with([DRIFT], verdict=PASS)]
    found = answer(runs, scope([STEPS, DRIFT, kill("db")]))
    failed = [experiment for experiment in found["experiments"]["raft"]["each"] if experiment["state"] == "failed"]
    assert len(failed) == 2
    assert [experiment["failures"] for experiment in failed] == [[shown["fingerprint"]] for shown in found["failures"]]


def test_the_summary_of_a_large_system_fits_a_screen() -> None:
    assert campaign_screen(random_system(40, seed=1)).count("\n") <= 24


def test_a_failure_under_a_fault_that_is_not_installed_is_shown() -> None:
    [failure] = answer([ran(1, FAIL, applied=("of-a-plugin",))])["failures"]
    assert failure["needs"] == ["of-a-plugin"]


def test_runs_without_an_account_are_not_counted() -> None:
    assert answer([ran()])["experiments"] == {}
    account = account_of(answer([ran(nemeses=("clock",), applied=("clock",))], scope([STEPS])))
    assert (account["tried"], account["total"], account["unaccounted_runs"]) == (0, 2, 1)
