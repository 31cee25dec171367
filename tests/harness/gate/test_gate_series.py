"""Which runs a claim gets. The plans are made, but not executed."""

import json
from dataclasses import replace
from datetime import date
from random import Random

import pytest

from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.batch.failure_identity import Judged, JudgedRun
from splitbrain.harness.gate.baseline import Accepted
from splitbrain.harness.gate.claims_file import load
from splitbrain.harness.gate.memory import Memory
from splitbrain.harness.gate.plans import Purpose
from splitbrain.harness.gate.scheduler import Settings, status_of
from splitbrain.harness.gate.series import plan_to_execute, series_of
from splitbrain.harness.gate.tried import Experiments
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.search.chooser import Chooser
from tests.harness.gate.observed import observed

TODAY = date(2027, 1, 15)
FAULTS = ["partition", "kill", "pause"]


@pytest.fixture
def play(tmp_path):
    """Returns a function that plays a gate whose runs end in a random order. It returns the status and the runs."""

    def played(
        verdict_of=lambda run: Verdict.PASS,
        workers=1,
        previous=None,
        flags=None,
        accepted=(),
        has_outage=lambda run: False,
        **fields,
    ):
        file = tmp_path / "claims.yaml"
        file.write_text(json.dumps({"claims": [{"target": "raft", "expect": "linearizable", **fields}]}))
        [case] = load(file, **flags or {})
        memory = Memory(tmp_path, file, [case])
        if previous:
            memory.update(previous)
        standing = status_of(case, Settings(tmp_path, workers, accepted=accepted, today=TODAY, memory=memory))
        every = series_of([standing])
        random, running, runs = Random(workers), [], []
        for _ in range(1000):
            series = next((series for series in every if series.wants), every[0])
            if len(running) < workers and (run := series.upcoming()):
                running.append(series.start(run))
                runs.append(running[-1].planned)
            elif running:
                started = running.pop(random.randrange(len(running)))
                judged = Judged("linearizable", False, verdict_of(started.planned), "a reason")
                if has_outage(started.planned):
                    judged = replace(judged, verdict=Verdict.INCONCLUSIVE, is_outage=True)
                applied, seen = tuple(started.planned.plan.families), observed(started.planned)
                started.series.end(started, JudgedRun(started.planned.seed, (judged,), "", "", 1, 1, 1, applied, seen))
        assert not standing.wants
        return standing, runs

    return played


def searched(runs):
    plans = [run.plan for run in runs if run.purpose is Purpose.SEARCHED]
    assert plans
    return plans


def fails_from(seed):
    return lambda run: Verdict.FAIL if run.seed >= seed else Verdict.PASS


@pytest.mark.system
def test_an_open_claim_is_searched_within_its_faults(play):
    standing, runs = play(nemeses=FAULTS)
    assert runs[0].plan == standing.case.plan
    assert {family for plan in searched(runs) for family in plan.families} == set(FAULTS)
    assert {"deposed-leader", "failover", "rotation"} <= set(standing.experiments.tried)
    assert (standing.verdict, standing.bound) == (Verdict.PASS, None)
    assert "; tried " in standing.why
    assert "confidence" not in standing.why


@pytest.mark.system
def test_a_claim_does_not_pass_without_its_essentials(play):
    def verdict_of(run):
        return Verdict.INCONCLUSIVE if run.intent and "kill" in run.plan.families else Verdict.PASS

    standing, runs = play(verdict_of, nemeses=["kill"])
    assert (standing.verdict, standing.clean >= standing.case.wanted) == (Verdict.INCONCLUSIVE, True)
    assert standing.why.startswith("no passing run had a kill; a reason; ")
    assert play(verdict_of, workers=4, nemeses=["kill"])[1] == runs
    assert play(verdict_of, nemeses=["kill"], seeds=2)[0].verdict is Verdict.PASS


def test_a_short_search_says_what_it_has_not_tried(play):
    standing, _ = play(nemeses=FAULTS, seeds=2)
    untried = set(standing.experiments.untried) - {"no-faults"}
    assert untried
    assert standing.why == f"2 passing runs; tried 1 of {1 + len(untried)} ways to inject the faults"


def test_a_schedule_without_its_failover_is_only_left_untried():
    experiments = Experiments(schedules=["cut-leader", "cut-new-leader"], searched=["cut-new-leader"])
    assert experiments.clauses(has_faults=True) == ["tried the faults only as the claim states them"]
    experiments.searched.append("cut-leader")
    experiments.whole.add("cut-leader")
    assert experiments.clauses(has_faults=True) == ["tried 1 of 2 ways to inject the faults"]
    assert experiments.untried == ["cut-new-leader"]


@pytest.mark.parametrize("workers", [1, 4])
def test_schedules_that_leave_no_evidence_do_not_use_up_the_tries_of_a_claim_that_has_passed(play, workers):
    def passes_rarely(run):
        return Verdict.PASS if run.seed % 4 == 1 else Verdict.INCONCLUSIVE

    standing, _ = play(passes_rarely, workers, nemeses=["partition"], seeds=3)
    assert (standing.verdict, standing.clean, standing.tried) == (Verdict.PASS, 3, 10)


@pytest.mark.parametrize("passing_seeds", [[], [1]])
def test_a_claim_whose_runs_stay_inconclusive_is_given_up(play, passing_seeds):
    def verdict_of(run):
        return Verdict.PASS if run.seed in passing_seeds else Verdict.INCONCLUSIVE

    standing, _ = play(verdict_of, nemeses=["partition"], seeds=3)
    further_tries = len(standing.experiments.schedules) if passing_seeds else 0
    assert (standing.verdict, standing.tried) == (Verdict.INCONCLUSIVE, 6 + further_tries)


def test_a_claim_without_faults_counts_no_fault_patterns(play):
    standing, _ = play(seeds=3)
    assert "contention" in standing.experiments.tried
    assert standing.why == "3 passing runs"


STATEMENTS = {
    "time": "9s",
    "nodes": 4,
    "timeout": "700ms",
    "concurrency": 8,
    "settle": "1s",
    "recovery": 0,
    "keep_quorum": True,
    "arrivals": "fixed",
}
OPTIONS = [{}, {"interval": "3s"}, {"targets": ["n4"]}, {"when": "election"}]


@pytest.mark.parametrize("seed", range(6))
def test_whatever_a_claim_states_is_kept(play, seed):
    random = Random(seed)
    fields = {name: value for name, value in STATEMENTS.items() if random.random() < 0.5}
    options = {family: random.choice(OPTIONS) for family in FAULTS}
    plugins = {
        "nemeses": [{"name": family, **stated} for family, stated in options.items()],
        "workload": {"name": "register", "keys": 7},
        "cluster": {"name": "sim", "latency_ms_max": 0.5},
    }
    standing, runs = play(seed=seed, seeds=12, **fields, **plugins)
    for plan in searched(runs):
        resolve(plan).cluster("run")
        assert all(getattr(plan, name) == getattr(standing.case.plan, name) for name in fields)
        assert (plan.workload.options["keys"], plan.cluster.options["latency_ms_max"]) == (7, 0.5)
        for fault in plan.nemeses:
            stated = options[fault.name]
            assert stated.items() <= fault.options.items()
            assert not stated or fault.options.get("when") == stated.get("when")
            assert not ("targets" in stated and "grudges" in fault.options)
        for entry in plan.script:
            assert options[entry.family].keys() <= {"targets"}
            assert options[entry.family].items() <= entry.options.items()


def test_a_script_is_kept_under_other_loads(play):
    standing, runs = play(script=[{"at": "1s", "lasts": "2s", "partition": {"targets": ["n5"]}}], seeds=6)
    written = standing.case.plan
    for plan in searched(runs):
        assert (plan.script, plan.nemeses, plan.nodes, plan.time) == (written.script, [], 5, written.time)
    assert len({plan.workload.options["rate"] for plan in searched(runs)}) > 1


@pytest.mark.system
@pytest.mark.parametrize("verdict_of", [fails_from(6), fails_from(1000)], ids=["fails", "passes"])
def test_the_result_does_not_depend_on_the_workers(play, verdict_of):
    alone, runs_alone = play(verdict_of, nemeses=FAULTS)
    together, runs_together = play(verdict_of, workers=12, nemeses=FAULTS)
    assert (together.why, together.tried) == (alone.why, alone.tried)
    assert runs_together[: len(runs_alone)] == runs_alone


@pytest.mark.system
def test_a_rate_is_confirmed_by_runs_of_one_plan_and_is_searched_too(play):
    standing, runs = play(nemeses=["partition"], rate=0.01)
    samples = [run for run in runs if run.purpose is Purpose.WRITTEN]
    assert len({run.seed for run in samples}) == standing.clean == 299
    assert all(run.plan == standing.case.plan_of(run.seed) for run in samples)
    assert standing.why.startswith("299 passing runs: under 1 % of runs violate it, at 95 % confidence; tried ")
    assert play(fails_from(2), nemeses=["partition"], rate=0.01)[0].shown.choice


@pytest.mark.system
def test_a_fault_without_a_clean_run_prevents_a_pass(play):
    standing, _ = play(
        lambda run: Verdict.INCONCLUSIVE if "pause" in run.plan.families else Verdict.PASS, nemeses=FAULTS
    )
    assert standing.verdict is Verdict.INCONCLUSIVE
    assert standing.why.startswith("no passing run had pause")


@pytest.mark.system
@pytest.mark.parametrize("effort", [{}, {"seeds": 2}], ids=["default", "short"])
def test_each_fault_gets_a_run_if_all_together_are_inconclusive(play, effort):
    def verdict_of(run):
        return Verdict.INCONCLUSIVE if run.purpose is Purpose.WRITTEN else Verdict.PASS

    faults = [*FAULTS, "packet", "clock", "power", "disk", "membership"]
    alone, runs_alone = play(verdict_of, nemeses=faults, **effort)
    assert alone.verdict is Verdict.PASS, alone.why
    assert play(verdict_of, workers=12, nemeses=faults, **effort)[1] == runs_alone


@pytest.mark.system
def test_an_accepted_violation_that_only_a_replay_shows_is_not_forgotten(play):
    def verdict_of(run):
        return Verdict.FAIL if run.seed == 503 else Verdict.PASS

    entry = Accepted("linearizable", "linearizable", "a rare bug")
    previous, _ = play(verdict_of, id="linearizable", flags={"seed": 500}, nemeses=FAULTS)
    for _ in range(2):
        previous, _ = play(verdict_of, id="linearizable", previous=previous, accepted=[entry], nemeses=FAULTS, seeds=1)
        assert (previous.verdict, list(previous.known)) == (Verdict.PASS, [entry])


@pytest.mark.system
def test_the_plan_that_failed_is_replayed_first_on_the_new_build(play):
    failed, runs = play(fails_from(3), target="raft:bug=votes-twice", nemeses=FAULTS)
    repaired, [replay, *_] = play(previous=failed, flags={"seed": 500}, nemeses=FAULTS, seeds=2)
    assert replay.plan.model_dump(exclude={"target"}) == runs[-1].plan.model_dump(exclude={"target"})
    assert "bug" not in replay.plan.target.options
    assert repaired.clean == 2


def test_a_plan_is_not_replayed_for_a_claim_that_has_changed(play):
    failed, _ = play(fails_from(3), nemeses=FAULTS)
    _, [first] = play(previous=failed, nemeses=["clock"], seeds=1)
    assert first.plan.families == ["clock"]


def test_flags_replace_the_cluster_and_the_seed(play):
    _, [run] = play(flags={"cluster": "docker", "seed": 40}, cluster={"sim": {"sync_ms_max": 9}}, seed=3, seeds=1)
    assert (run.plan.cluster.plain(), run.plan.seed) == ("docker", 40)


def test_the_default_workload_is_the_targets_own(play):
    assert play(target="quorum", seeds=1)[0].case.plan.workload.name == "read-write"


def test_a_share_of_the_fault_windows_keeps_its_faults(play):
    standing, runs = play(nemeses=["partition"], time="16s", expect={"availability": {"min": 0.8}})
    assert runs[0].plan == standing.case.plan
    assert all(plan.nemeses == standing.case.plan.nemeses for plan in searched(runs))


def test_only_a_claim_that_is_checked_during_the_run_stops_it(play):
    assert play(stop_on_violation=True, seeds=1)[0].case.plan.stop_on_violation
    assert not play(stop_on_violation=True, seeds=1, expect="recovers")[0].case.plan.stop_on_violation


def test_a_plan_is_replayed_for_an_edited_claim_that_still_allows_it(play):
    failed, runs = play(fails_from(3), nemeses=FAULTS)
    _, [replay, *_] = play(previous=failed, nemeses=[*FAULTS, "clock"], seeds=1)
    assert replay.plan == runs[-1].plan


def test_a_measuring_run_that_failed_is_replayed_as_it_was(play):
    failed, runs = play(lambda run: Verdict.FAIL if run.purpose.measures else Verdict.PASS, nemeses=FAULTS)
    _, [replay, *_] = play(previous=failed, nemeses=FAULTS, seeds=1)
    assert replay.plan == runs[-1].plan


def test_a_known_limit_begins_with_a_short_run_unless_its_time_is_stated(play):
    _, [short] = play(expect={"not": "lost-writes"}, nemeses=FAULTS, workers=4)
    _, [stated] = play(expect={"not": "converges"}, nemeses=FAULTS, time="40s")
    assert (short.plan.time, stated.plan.time) == (15, 40)


def test_a_known_limit_with_a_threshold_keeps_its_faults_under_a_lighter_load(play):
    limit = {"expect": {"not": "availability"}, "nemeses": FAULTS}
    standing, [light] = play(**limit)
    assert light.plan.model_dump(exclude={"workload"}) == standing.case.plan.model_dump(exclude={"workload"})
    assert light.plan.workload.options == {"rate": 20}
    standing, [stated] = play(**limit, workload={"name": "register", "rate": 70})
    assert stated.plan == standing.case.plan


def test_a_known_limit_that_the_short_run_misses_gets_all_other_runs(play):
    standing, runs = play(lambda run: Verdict.INCONCLUSIVE, expect={"not": "converges"}, nemeses=FAULTS)
    assert runs[1].plan == standing.case.plan
    assert standing.tried >= standing.case.wanted


@pytest.mark.parametrize(
    ("fields", "stops"),
    [
        ({}, True),
        ({"expect": {"not": "linearizable"}}, True),
        ({"expect": "set-full", "workload": "set"}, True),
        ({"expect": "converges"}, False),
        ({"stop_on_violation": False}, False),
        ({"accepted": [Accepted("linearizable", "stale-read", "a known bug")]}, False),
    ],
    ids=["claim", "known limit", "suspected loss", "checked at the end", "stated", "baseline"],
)
def test_a_run_stops_at_a_violation_only_if_that_decides_its_claim(play, fields, stops):
    standing, [run] = play(seeds=1, **fields)
    assert plan_to_execute(run, [standing]).stop_on_violation is stops


@pytest.mark.parametrize("stated", [{"time": "10m"}, {"script": [{"at": "1s", "lasts": "1s", "kill": {}}]}])
@pytest.mark.parametrize(("expect", "stops"), [("set-full", False), ("linearizable", True)])
def test_only_a_violation_takes_away_the_time_that_a_claim_gives_a_slow_replica(play, stated, expect, stops):
    standing, [run] = play(seeds=1, workload="set", expect=expect, **stated)
    assert plan_to_execute(run, [standing]).stop_on_violation is stops


def test_a_run_that_another_claim_needs_does_not_stop(play):
    linearizable, [run] = play(seeds=1)
    serves, _ = play(seeds=1, expect="no-crash")
    assert not plan_to_execute(run, [linearizable, serves]).stop_on_violation


def test_a_searched_plan_may_replay_an_earlier_run_with_its_seed(play, monkeypatch):
    fresh = Chooser.plan
    monkeypatch.setattr(Chooser, "plan", lambda *args: fresh(*args).model_copy(update={"seed": 0}))
    standing, runs = play(nemeses=["kill"], seeds=3)
    assert (standing.verdict, {plan.seed for plan in searched(runs)}) == (Verdict.PASS, {0})


def test_an_outage_ends_the_essentials(play):
    _, runs = play(nemeses=["kill", "pause"])
    assert any(run.purpose is Purpose.ESSENTIAL for run in runs)
    standing, runs = play(nemeses=["kill", "pause"], has_outage=lambda run: run.purpose is Purpose.WRITTEN)
    assert standing.verdict is Verdict.INCONCLUSIVE
    assert not any(run.purpose is Purpose.ESSENTIAL for run in runs)
