"""What a record comes to: each failure once, each promise as sure as its runs make it."""

from dataclasses import replace

import pytest

from splitbrain.harness.campaign.results import document, findings, promises
from splitbrain.harness.search.record import Call, Record
from splitbrain.harness.search.recorded_run import Failure, Run
from tests.harness.campaign.accounts import kill, lost, run_with
from tests.harness.campaign.runs import ERROR, FAIL, PASS, UNSURE, ran

OTHER = Failure("held", "duplicate", "an update was applied twice", "0" * 32)
SILENT_CRASH = Failure("no-crash", "crash", "db exited with SIGSEGV", "1" * 32, "db")
CALLS = (Call(1.0, ("raft",), 1), Call(2.0, ("raft",), 1))


def test_failures_are_one_whatever_the_seed_and_others_are_others() -> None:
    runs = [
        ran(1, FAIL, ops=300),
        ran(2),
        ran(3, FAIL, ops=200, nemeses=("clock",)),
        ran(4, FAIL, failures=(OTHER,)),
        ran(5, FAIL, ops=10, folder=""),
    ]
    stale, doubled = findings(runs)
    assert ([run.seed for run in stale.runs], [run.seed for run in doubled.runs]) == ([1, 3, 5], [4])
    told = stale.to_json(0)
    assert (told["times"], told["first_seed"], told["seed"]) == (3, 1, 3)  # the smallest of those that were kept
    assert told["message"] == "seed 3 read an old value"
    assert (told["run"], told["first_run"]) == (runs[2].folder, runs[0].folder)


@pytest.mark.parametrize("failure", [OTHER, replace(OTHER, subject="check"), replace(SILENT_CRASH, cause="panic")])
def test_a_failing_check_is_one_failure_whichever_faults_caused_it(failure: Failure) -> None:
    runs = [ran(1, FAIL, applied=(family,), failures=(failure,)) for family in ("kill", "pause", "clock")]
    [only] = findings(runs)
    assert (only.runs, only.needs, only.fingerprint) == (runs, set(), failure.fingerprint)


def test_the_hit_of_a_sweep_is_offered_before_a_smaller_run_that_needed_luck() -> None:
    hit = lost("api", "db", "PUT")
    timed = run_with([kill("db")], seed=1, verdict=FAIL, schedule="outages")
    mixed = run_with([kill("db"), hit], seed=2, verdict=FAIL, schedule="swarm")
    swept = run_with([hit], seed=3, verdict=FAIL, schedule="sweep")
    assert findings([timed, mixed, swept])[0].to_json(0)["run"] == swept.folder
    assert findings([timed, replace(swept, folder="")])[0].best is timed
    misses = [run_with([hit], seed=seed, schedule="sweep") for seed in range(4, 14)]
    assert findings([timed, swept, *misses])[0].best is timed


def test_the_offered_run_is_of_the_schedule_that_fails_most_often() -> None:
    seldom = [ran(seed, FAIL if seed < 4 else PASS, schedule="swarm") for seed in range(20)]
    always = [ran(seed, FAIL, schedule="blackout") for seed in (21, 22)]
    assert findings([*seldom, *always])[0].best is always[0]


def test_silent_crashes_without_a_kind_of_fault_in_common_are_distinct() -> None:
    faults = [("clock", "kill"), ("partition",), ("power",), ("pause", "clock")]
    runs = [ran(seed, FAIL, applied=applied, failures=(SILENT_CRASH,)) for seed, applied in enumerate(faults)]
    restart, outage = findings(runs)
    assert ([run.seed for run in restart.runs], restart.needs) == ([0, 2], {"a restart"})
    assert ([run.seed for run in outage.runs], outage.needs) == ([1, 3], {"a delay or an outage"})
    assert restart.fingerprint == runs[0].failures[0].fingerprint != outage.fingerprint
    [only] = findings([*runs, ran(9, FAIL, applied=(), failures=(SILENT_CRASH,))])
    assert (len(only.runs), only.needs) == (5, set())


def test_a_measuring_run_counts_only_if_it_fails() -> None:
    call = Call(1.0, ("raft",), 1, claims=(("raft", "register", "held"),))
    record = Record((call,), (ran(1, is_measuring=True, applied=()),))
    found = document("x", record, 0, 1.0)
    assert (found["verdict"], found["runs"], found["measuring"]["runs"], found["claims"]) == ("inconclusive", 0, 1, [])
    assert (len(found["unchecked"]), next(record.seeds())) == (1, 1)
    found = document("x", Record((call,), (ran(1, FAIL, is_measuring=True),)), 0, 1.0)
    assert (found["verdict"], len(found["failures"]), found["unchecked"]) == ("fail", 1, [])


def test_one_run_shows_a_failure_once() -> None:
    [found] = findings([ran(1, FAIL, failures=(OTHER, OTHER))])
    assert len(found.runs) == 1


def test_the_verdict_is_of_this_call_and_the_rest_is_remembered() -> None:
    record = Record(CALLS, (ran(1, FAIL, call=0), ran(2, call=1), ran(3, UNSURE, call=1)))
    found = document("x", record, 1, 2.0)
    assert (found["verdict"], found["exit_code"], found["runs"]) == ("pass", 0, 2)
    assert found["total"]["runs"] == 3
    [failure] = found["failures"]
    assert (failure["here"], failure["new"], failure["times"]) == (0, False, 1)
    [claim] = found["claims"]
    assert (claim["verdict"], claim["bound"], claim["sure"]) == ("pass", None, "violated in 1 of 3 runs")
    assert (claim["clean"], claim["violated"], claim["unanswered"], claim["here"]) == (1, 1, 1, 2)


def test_a_failure_wins_then_the_harness_then_a_claim_that_nobody_answered() -> None:
    def verdict(*runs: Run) -> str:
        return str(document("x", Record(CALLS[:1], runs), 0, 1.0)["verdict"])

    unsure = ran(4, UNSURE, nemeses=("kill",), claims={"other": UNSURE})
    assert verdict(ran(1), ran(2, FAIL), ran(3, ERROR, claims={}), unsure) == "fail"
    assert verdict(ran(1), ran(3, ERROR, claims={}), unsure) == "error"
    assert verdict(ran(1), unsure) == "inconclusive"
    assert verdict(ran(1), ran(2, UNSURE)) == "pass"
    assert verdict() == "inconclusive"


def test_how_sure_and_what_was_mixed() -> None:
    runs = tuple(ran(seed, limits={"limit": seed % 2 == 0}) for seed in range(59))
    found = document("x", Record(CALLS[:1], runs), 0, 1.0, {"raft": {"disk": "no disks"}})
    [claim] = found["claims"]
    assert claim["sure"] == "59 passing runs: under 5 % of runs violate it, at 95 % confidence"
    assert found["limits"] == [{"target": "raft", "claim": "limit", "runs": 59, "shown": 30}]
    assert found["coverage"] == {
        "workloads": {"register": 59},
        "faults": {"kill": {"runs": 59, "applied": 59}, "partition": {"runs": 59, "applied": 0}},
        "nodes": {"5": 59},
        "mixes": 1,
    }
    assert found["untried"] == [{"target": "raft", "family": "disk", "why": "no disks"}]
    assert found["verdicts"] == {"pass": 59, "inconclusive": 0, "error": 0, "fail": 0}


def test_limits_alone_are_no_pass() -> None:
    found = document("x", Record(CALLS[:1], (ran(1, UNSURE, claims={}, limits={"limit": True}),)), 0, 1.0)
    assert (found["verdict"], PASS.value) == ("inconclusive", "pass")


def test_runs_without_an_exit_count_for_no_crash() -> None:
    runs = [ran(), ran(verdict=FAIL, claims={"no-crash": FAIL}), ran(), ran(target="paxos")]
    [claim] = [one.to_json() for one in promises(runs, 0) if one.claim == "no-crash"]
    assert claim["sure"] == "violated in 1 of 3 runs"


def test_the_smallest_run_does_not_depend_on_which_ended_first() -> None:
    [found] = findings([ran(4, FAIL, ops=2, at_s=1.0), ran(3, FAIL, ops=2, at_s=2.0)])
    assert found.smallest.seed == found.best.seed == 3
