"""The gate over the history of a repository. Everything is real except the runs, whose results a `Build` decides."""

import json
import re
import subprocess
from dataclasses import dataclass, field
from pathlib import Path
from random import Random
from types import SimpleNamespace

import pytest
from click.testing import CliRunner

from splitbrain.harness.basics import process
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.batch import budget, machines
from splitbrain.harness.batch.failure_identity import Identification, Judged, JudgedRun, KnownFailure, Violation
from splitbrain.harness.batch.pool import Done, Pool
from splitbrain.harness.cli.declarations import gate as command
from splitbrain.harness.documents.gate import GateDocument
from splitbrain.harness.failures.record import FIRST_VARIATION, FailureRate
from splitbrain.harness.gate.recheck import VARIATIONS
from splitbrain.harness.gate.terminal import GateProgress
from splitbrain.harness.gate.wording import earlier_failure
from splitbrain.harness.history.events import COMMAND, Property
from splitbrain.harness.plans.plan import Plan
from tests.harness.documents.declared import assert_declared
from tests.harness.gate.observed import observed
from tests.support.tiers import examples, needs

HISTORIES = examples(3, 60)
CLAIMS = """\
defaults: {target: raft, time: 4s, seeds: 2}
claims:
  - {id: crashes, expect: linearizable, nemeses: [kill]}
  - {id: cuts, expect: linearizable, nemeses: [{name: partition, interval: 1s}]}
"""
SUITE = Property(COMMAND, "suite", hit=True)
FAULT_OF = {"crashes": "kill", "cuts": "partition"}


@dataclass
class Build:
    """`bugs` has the share of the runs of each claim that fail. Every edit changes which runs those are."""

    bugs: dict = field(default_factory=dict)
    edits: int = 0
    verdict: Verdict = Verdict.PASS
    interrupts_after: int | None = None
    plans: list = field(default_factory=list)

    def run(self, plan, expects):
        if len(self.plans) == self.interrupts_after:
            raise KeyboardInterrupt
        self.plans.append(plan)
        rate = sum(rate for claim, rate in self.bugs.items() if FAULT_OF[claim] in plan.families)
        judged = Judged("linearizable", False, self.verdict, "a reason")
        if Random(f"{self.edits} {plan.seed} {plan.load_seed}").random() < rate:
            judged = Judged("linearizable", False, Verdict.FAIL, "stale", (Violation("stale-read", "stale", ()),))
        return judged


def fault(family):
    """Returns an entry of faults.jsonl."""
    times = {"start_ns": 10**9, "end_ns": 2 * 10**9}
    return {"id": f"{family}-1", "family": family, "status": "applied", "nodes": ["n1"], "draw": {}, **times}


class Builder(Pool):
    """Gives each run to a `Build`. Runs end in a random order."""

    def __init__(self, count, build):
        super().__init__(count)
        self._build, self._running, self._random = build, [], Random(count)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        pass

    @property
    def tags(self):
        return [tag for tag, *_ in self._running]

    def begin(self, tag, _function, job, *_):
        self._running.append((tag, job.plan, job.expects))

    def _next_to_end(self):
        return self._random.randrange(len(self._running))

    def done(self, timeout_s=None):
        tag, plan, expects = self._running.pop(self._next_to_end())
        judged = (self._build.run(plan, expects),) * len(expects)
        has_faults = tag.tag.planned.purpose.name in ("REPLAY", "WRITTEN")
        seen = list(map(fault, plan.families)) if has_faults else observed(tag.tag.planned)
        yield Done(tag, JudgedRun(plan.seed, judged, "", "", 1, 1.0, 1.0, seen=seen, properties=(SUITE,), cpu_s=1.0))


@pytest.fixture
def build():
    return Build()


@pytest.fixture
def gate(build, tmp_path, monkeypatch):
    """Returns a function that runs the command, and returns its JSON."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(machines, "choose_pool", lambda _ray, jobs, _plans: (jobs or 1, lambda n: Builder(n, build)))
    # Only the scripted runs cost CPU time, so a budget is an exact number of runs.
    monkeypatch.setattr(process, "process_cpu_s", lambda: 0.0)
    monkeypatch.setattr(process, "_account", process._Account())
    monkeypatch.setattr(budget, "size_by_duration", lambda _plan: 1)
    Path("claims.yaml").write_text(CLAIMS)
    Path("known.yaml").write_text("accepted: []\n")

    def run(*flags, file="claims.yaml", interrupts_after=None):
        build.plans.clear()
        build.interrupts_after = interrupts_after
        words = [file, "--json", "--no-github", "--baseline", "known.yaml", *map(str, flags)]
        done = CliRunner().invoke(command, words, standalone_mode=False, catch_exceptions=False)
        answer = json.loads(done.stdout.splitlines()[-1])
        assert_declared(GateDocument, answer)
        assert answer["exit_code"] == done.return_value
        return answer | {"stderr": done.stderr}

    return run


def states(answer):
    return {failure["case"]: failure["state"] for failure in answer["earlier_failures"]}


def remembered():
    return list(Path("runs/gates/failures").glob("*.json"))


def fail_once(gate, build, claim="crashes"):
    """Lets the gate find a bug, and then hides it from every run."""
    build.bugs[claim] = 1
    assert gate("--only", claim)["exit_code"] == 1
    build.bugs.clear()


@pytest.mark.system
@pytest.mark.parametrize("seed", range(HISTORIES))
def test_no_gate_passes_silently_while_a_bug_that_was_found_remains(gate, build, seed):
    random = Random(seed)
    found = set()
    for _ in range(16):
        claim = random.choice(list(FAULT_OF))
        step = random.choice(["plant", "plant", "edit", "edit", "fix", "accept", "only", "interrupt", "budget"])
        flags, interrupts_after = ["--jobs", random.choice([1, 3])], None
        match step:
            case "plant":
                build.bugs.setdefault(claim, random.choice([0.2, 0.4]))
                flags += ["--seed", random.randrange(1000)]
            case "edit":
                build.edits += 1
            case "fix":
                build.bugs.pop(claim, None)
                found.discard(claim)
            case "accept":
                flags += ["--update-baseline"]
            case "only":
                flags += ["--only", claim]
            case "interrupt":
                interrupts_after = random.randrange(8)
            case "budget":
                flags += ["--cpu-budget", f"{random.randrange(1, 12)}s", "--inconclusive", "warn"]
        unaccepted = {name for name in found if f"claim: {name}" not in Path("known.yaml").read_text()}
        answer = gate(*flags, interrupts_after=interrupts_after)
        failed = {case["name"] for case in answer["cases"] if case["verdict"] == "fail"}
        unseen = {failure["case"] for failure in answer["earlier_failures"] if failure["state"] == "unseen"}
        assert failed <= build.bugs.keys(), "a false alarm"
        assert unaccepted <= failed | unseen
        if step not in ("only", "interrupt", "budget"):
            assert unaccepted <= failed
        found |= failed
    build.bugs.clear()
    assert any(gate()["exit_code"] == 0 and not remembered() for _ in range(20))


@pytest.mark.system
def test_a_fixed_failure_is_gone_once_its_variations_have_passed(gate, build):
    fail_once(gate, build)
    answer = gate()
    assert (answer["exit_code"], states(answer)) == (0, {"crashes": "gone"})
    assert len({plan.load_seed for plan in build.plans if (plan.load_seed or 0) >= FIRST_VARIATION}) == VARIATIONS
    assert answer["runs"] == len(build.plans)
    assert states(gate()) == {}


@pytest.mark.system
def test_variations_move_faults_only_if_the_claim_leaves_their_timing_open(gate, build):
    fail_once(gate, build, "crashes")
    fail_once(gate, build, "cuts")
    gate()
    varied = [plan for plan in build.plans if plan.load_seed]
    assert len({plan.script[0].at for plan in varied if plan.families == ["kill"]}) > 20
    assert {(plan.time, plan.nemeses[0].options["interval"]) for plan in varied if "kill" not in plan.families} == {
        (4, "1s")
    }


@pytest.mark.system
def test_later_gates_go_on_where_a_budget_ended(gate, build):
    fail_once(gate, build)
    first = gate("--only", "crashes", "--cpu-budget", "40s")
    tried = {plan.load_seed for plan in build.plans} - {None}
    assert (first["exit_code"], states(first)) == (0, {"crashes": "unseen"})
    assert first["earlier_failures"][0]["why"].startswith(f"{len(tried)} of the {VARIATIONS} similar runs")
    assert "not confirmed yet" in first["cases"][0]["why"]
    assert states(gate()) == {"crashes": "gone"}
    assert tried.isdisjoint(plan.load_seed for plan in build.plans)


@pytest.mark.system
def test_inconclusive_variations_prove_no_fix(gate, build):
    fail_once(gate, build)
    build.verdict = Verdict.INCONCLUSIVE
    [failure] = gate()["earlier_failures"]
    assert (failure["state"], failure["why"].endswith("the last was inconclusive: a reason")) == ("unseen", True)
    assert remembered()


def test_an_interrupted_gate_names_what_it_has_decided(gate, build):
    build.bugs["crashes"] = 1
    answer = gate("--update-baseline", "--only", "cuts", interrupts_after=1)
    assert (answer["exit_code"], answer["verdict"]) == (130, "inconclusive")
    answer = gate(interrupts_after=2)
    assert (answer["exit_code"], [case["verdict"] for case in answer["cases"]]) == (1, ["fail", "inconclusive"])
    assert "the gate was interrupted" in answer["cases"][1]["why"]
    assert remembered()


@pytest.mark.system
def test_the_baseline_keeps_an_entry_until_its_failure_is_gone(gate, build):
    build.bugs["crashes"] = 1
    gate("--update-baseline")
    build.bugs.clear()
    assert gate("--update-baseline", "--cpu-budget", "30s")["baseline"][0]["state"] == "untried"
    assert gate("--update-baseline")["baseline"][0]["state"] == "absent"


@pytest.mark.system
def test_an_update_of_the_baseline_says_what_it_did(gate, build):
    build.bugs["crashes"] = 1
    added = gate("--update-baseline")
    assert added["exit_code"] == 1
    assert "wrote the baseline known.yaml; this gate still exits with 1, because" in added["stderr"]
    repeated = gate("--update-baseline")
    assert repeated["exit_code"] == 0
    assert repeated["stderr"].endswith("the baseline known.yaml is unchanged\n")
    build.bugs.clear()
    assert "baseline" not in gate("--update-baseline", interrupts_after=1)["stderr"]
    assert gate("--update-baseline")["stderr"].endswith("wrote the baseline known.yaml\n")


@pytest.mark.system
def test_a_failure_follows_a_renamed_claim_and_a_renamed_file(gate, build):
    fail_once(gate, build)
    Path("claims.yaml").unlink()
    Path("promises.yaml").write_text(CLAIMS.replace("crashes", "durable"))
    assert states(gate(file="promises.yaml")) == {"durable": "gone"}


@pytest.mark.system
def test_another_file_with_the_same_name_leaves_a_failure_alone(gate, build):
    fail_once(gate, build)
    Path("other").mkdir()
    Path("other/claims.yaml").write_text(CLAIMS)
    assert states(gate(file="other/claims.yaml")) == {}
    assert states(gate()) == {"crashes": "gone"}


@pytest.mark.system
@pytest.mark.parametrize(
    ("edited", "why"),
    [
        (CLAIMS.replace("[kill]", "[pause]"), "has changed"),
        (CLAIMS.replace("crashes", "calm").replace("[kill]", "[]"), "was removed"),
        (CLAIMS.replace("time: 4s", "time: 2s"), "has altered its plan"),
    ],
    ids=["changed", "removed", "shortened"],
)
def test_a_failure_of_a_withdrawn_claim_is_named_once(gate, build, edited, why):
    fail_once(gate, build)
    Path("claims.yaml").write_text(edited)
    [failure] = gate()["earlier_failures"]
    assert (failure["state"], why in failure["why"]) == ("unseen", True)
    assert states(gate()) == {}


@pytest.mark.system
def test_a_failure_that_recurs_after_an_edit_of_its_claim_belongs_to_the_new_claim(gate, build):
    fail_once(gate, build)
    Path("claims.yaml").write_text(CLAIMS.replace("crashes, expect: linearizable", "crashes, expect: lost-writes"))
    fail_once(gate, build)
    assert states(gate()) == {"crashes": "gone"}


def test_a_failure_on_another_cluster_waits_for_that_cluster(gate, build):
    fail_once(gate, build)
    [file] = remembered()
    file.write_text(file.read_text().replace('"cluster": "sim"', '"cluster": "docker"'))
    assert "--cluster docker" in gate()["earlier_failures"][0]["why"]
    assert remembered() == [file]


@pytest.mark.system
def test_a_damaged_failure_prevents_a_pass_until_it_is_deleted(gate, build):
    fail_once(gate, build)
    [file] = remembered()
    file.write_text("{")
    answer = gate("--inconclusive", "warn")
    assert (answer["verdict"], answer["exit_code"]) == ("inconclusive", 3)
    [objection] = answer["objections"]
    assert file.name in objection["why"]
    assert "restore the file, or delete it" in answer["stderr"]
    assert remembered() == [file]
    file.unlink()
    assert gate()["exit_code"] == 0


def test_a_damaged_failure_that_recurs_is_stored_again(gate, build):
    fail_once(gate, build)
    [file] = remembered()
    file.write_text("{")
    build.bugs["crashes"] = 1
    answer = gate()
    assert (answer["exit_code"], answer["objections"]) == (1, [])
    assert json.loads(file.read_text())["case"] == "crashes"


def test_claims_that_share_their_runs_count_each_once(gate, build):
    Path("claims.yaml").write_text("defaults: {target: raft, seeds: 1}\nclaims: [linearizable, no-crash, works-again]")
    answer = gate()
    assert answer["runs"] == len(build.plans) < 3
    assert answer["cases"][0]["why"] == "1 passing run"


def forget(id):
    Path("claims.yaml").write_text(CLAIMS.replace("id: crashes,", f"id: crashes, forget: [{id}],"))


@pytest.mark.system
def test_a_claim_can_forget_one_failure(gate, build):
    fail_once(gate, build)
    fail_once(gate, build, "cuts")
    unseen, _ = gate("--only", "crashes", "--cpu-budget", "9s")["earlier_failures"]
    assert earlier_failure(unseen).endswith(f"; to forget it, add `forget: [{unseen['id']}]` to its claim")
    forget(unseen["id"])
    assert "lists it under `forget`" in gate("--only", "crashes")["earlier_failures"][0]["why"]
    assert not any(plan.load_seed for plan in build.plans)
    assert states(gate("--only", "crashes")) == {"cuts": "unseen"}


@pytest.mark.system
def test_a_claim_can_forget_a_damaged_failure(gate, build):
    fail_once(gate, build)
    [file] = remembered()
    file.write_text("{")
    forget(file.name)
    assert (gate()["exit_code"], remembered()) == (0, [])


@pytest.mark.system
@pytest.mark.parametrize("jobs", [1, 3])
def test_a_budget_that_is_just_enough_for_a_harmless_change_is_enough_for_a_fix(gate, build, jobs):
    runs = gate()["runs"]
    assert gate("--cpu-budget", f"{runs - 1}s")["exit_code"] == 3
    build.bugs["crashes"] = 1
    gate("--only", "crashes", "--seed", 77)
    build.bugs.clear()
    fixed = gate("--cpu-budget", f"{runs}s", "--jobs", jobs)
    assert (fixed["exit_code"], states(fixed)) == (0, {"crashes": "unseen"})
    assert fixed["runs"] < runs + jobs
    why = fixed["earlier_failures"][0]["why"]
    assert f"because the CPU budget of {runs} s ended (" in why
    assert "s for the earlier failures of crashes" in why


@pytest.mark.system
def test_the_plan_of_an_earlier_failure_stands_in_for_a_run_only_if_the_budget_ends(gate, build):
    def with_budget(runs):
        [case] = gate("--only", "crashes", "--cpu-budget", f"{runs}s")["cases"]
        assert len(build.plans) == runs
        return case

    usual_runs = gate("--only", "crashes")["runs"]
    build.bugs["crashes"] = 1
    gate("--only", "crashes", "--seed", 77)
    build.bugs.clear()
    assert with_budget(1)["verdict"] == "inconclusive"
    tight = with_budget(2)
    assert tight["verdict"] == "pass"
    assert tight["why"].startswith("1 of 2 passing runs, and 1 run that had failed before; the CPU budget of 2 s ended")
    assert with_budget(usual_runs + 2)["why"].startswith("2 passing runs")


@pytest.mark.system
def test_the_plan_of_an_earlier_failure_does_not_stand_in_for_inconclusive_runs(gate, build):
    Path("claims.yaml").write_text(CLAIMS.replace("seeds: 2", "seeds: 1"))
    build.bugs["crashes"] = 1
    gate("--only", "crashes", "--seed", 77)
    build.run = lambda plan, _: Judged("", False, Verdict.PASS if plan.seed == 77 else Verdict.INCONCLUSIVE, "no load")
    assert gate("--only", "crashes", "--cpu-budget", "9s")["exit_code"] == 3


def test_a_short_run_that_had_failed_does_not_stand_in_for_a_whole_one(gate, build):
    stale = Judged("linearizable", False, Verdict.FAIL, "stale", (Violation("stale-read", "stale", ()),))
    build.run = lambda plan, _: stale if plan.time < 4 else Judged("", False, Verdict.PASS, "")
    assert "(short run)" in gate("--only", "crashes")["cases"][0]["why"]
    del build.run
    assert gate("--only", "crashes", "--cpu-budget", "2s")["exit_code"] == 3


@pytest.mark.system
@pytest.mark.parametrize("effort", ["seeds: 2", "rate: 0.5"])
@pytest.mark.parametrize("is_accepted", [False, True], ids=["unaccepted", "accepted"])
def test_many_fixed_failures_take_one_run_each_and_do_not_block_the_gate(gate, build, effort, is_accepted):
    Path("claims.yaml").write_text(CLAIMS.replace("seeds: 2", effort))
    runs = gate("--only", "crashes")["runs"]
    stale = Judged("linearizable", False, Verdict.FAIL, "stale", (Violation("stale-read", "stale", ()),))
    for seed in range(100, 104):
        build.run = lambda plan, _, seed=seed: stale if plan.seed == seed else Judged("", False, Verdict.PASS, "")
        gate("--only", "crashes", "--seed", seed, "--cpu-budget", "3s")
    del build.run
    assert len(remembered()) == 4
    if is_accepted:
        Path("known.yaml").write_text("accepted: [{claim: crashes, anomaly: stale-read, reason: rare}]")
    fixed = gate("--only", "crashes", "--cpu-budget", f"{runs + 4}s")
    assert (fixed["exit_code"], len(remembered())) == (0, 4)
    assert {100, 101, 102, 103} <= {plan.seed for plan in build.plans}
    assert fixed["runs"] <= runs + 4


@pytest.mark.system
def test_a_claim_does_not_pass_because_the_budget_has_ended_before_the_plan_that_fails(gate, build):
    Path("claims.yaml").write_text(CLAIMS.replace("seeds: 2", "rate: 0.5"))
    runs = gate("--only", "crashes")["runs"]
    stale = Judged("linearizable", False, Verdict.FAIL, "stale", (Violation("stale-read", "stale", ()),))
    build.run = lambda plan, _: stale if plan.seed == 100 else Judged("", False, Verdict.PASS, "")
    gate("--only", "crashes", "--seed", 100, "--cpu-budget", "1s")
    answer = gate("--only", "crashes", "--cpu-budget", f"{runs}s")
    assert (answer["exit_code"], answer["runs"]) == (3, runs)
    assert "before the plan of an earlier failure was tried" in answer["cases"][0]["why"]
    assert gate("--only", "crashes", "--cpu-budget", f"{runs + 1}s")["exit_code"] == 1


@pytest.mark.system
def test_the_plan_of_an_earlier_failure_does_not_stand_in_for_itself(gate, build):
    Path("claims.yaml").write_text(CLAIMS.replace("seeds: 2", "seeds: 3"))
    gate("--only", "crashes")
    plans = list(build.plans)
    second = plans[-2]
    stale = Judged("linearizable", False, Verdict.FAIL, "stale", (Violation("stale-read", "stale", ()),))
    build.run = lambda plan, _: stale if plan == second else Judged("", False, Verdict.PASS, "")
    assert gate("--only", "crashes")["exit_code"] == 1
    del build.run
    assert gate("--only", "crashes", "--cpu-budget", f"{len(plans)}s")["exit_code"] == 3


def test_only_the_first_run_of_a_known_failure_is_saved(gate, build, monkeypatch):
    saved, begin = [], Builder.begin

    def recording(pool, tag, function, job, *_):
        saved.append([job.keeping.wants(SimpleNamespace(problem=""), [result]) for result in (known, new)])
        begin(pool, tag, function, job)

    known, new = suite(A="failed"), suite(A="failed", B="failed")
    monkeypatch.setattr(Builder, "begin", recording)
    Path("known.yaml").write_text("accepted: [{claim: crashes, anomaly: command-failed, cause: A, reason: known}]")
    build.run = lambda *_: known
    assert gate("--only", "crashes")["exit_code"] == 0
    assert (saved[0], saved[-1]) == ([True, True], [False, True])


def with_rate_of_reduction(**timing):
    """Gives the remembered failure a reliable plan, of whose variations 8 of 8 have failed."""
    script = [{"at": 1, "lasts": 1, "kill": {"targets": ["n1"]}, **timing}]
    plan = Plan.build({"target": "raft", "script": script, "time": 3, "seed": 1})
    rate = FailureRate.of(KnownFailure("linearizable", "linearizable"), plan)
    [file] = remembered()
    file.write_text(json.dumps(json.loads(file.read_text()) | {"rate": rate.model_dump() | {"tried": 8, "failed": 8}}))


def ending_as(judged, condition):
    return lambda plan, _: judged if condition(plan) else Judged("linearizable", False, Verdict.PASS, "")


def failing_if(condition):
    stale = Judged("linearizable", False, Verdict.FAIL, "stale", (Violation("stale-read", "stale", ()),))
    return ending_as(stale, condition)


@pytest.mark.system
def test_a_frequent_failure_needs_few_passes(gate, build):
    fail_once(gate, build)
    with_rate_of_reduction()
    [gone] = gate("--only", "crashes")["earlier_failures"]
    assert "nor do 12 of its variations: 8 of 8 had failed" in gone["why"]


@pytest.mark.system
@pytest.mark.parametrize("claim", FAULT_OF)
def test_gates_that_see_a_failure_again_measure_the_rate_that_no_reduction_has_given(gate, build, claim):
    build.bugs[claim] = 1
    assert [gate("--only", claim)["runs"] for _ in range(4)] == [1, 5, 3, 1]
    build.bugs.clear()
    [gone] = gate("--only", claim)["earlier_failures"]
    assert "nor do 12 of its variations: 6 of 6 had failed" in gone["why"]


def test_the_samples_of_an_earlier_release_still_count(gate, build):
    fail_once(gate, build)
    [file] = remembered()
    file.write_text(json.dumps(json.loads(file.read_text()) | {"samples": [True] * 8}))
    [unseen] = gate("--only", "crashes", "--cpu-budget", "3s")["earlier_failures"]
    assert " of the 12 similar runs" in unseen["why"]


@pytest.mark.system
def test_a_partial_fix_voids_the_rate(gate, build):
    fail_once(gate, build)
    with_rate_of_reduction()
    build.run = failing_if(lambda plan: plan.load_seed == 1005)
    assert states(gate("--only", "crashes")) == {"crashes": "recurred"}
    del build.run
    [gone] = gate("--only", "crashes")["earlier_failures"]
    assert int(re.search(r"nor do (\d+)", gone["why"])[1]) >= VARIATIONS


@pytest.mark.system
@pytest.mark.parametrize("claim", FAULT_OF)
def test_a_failure_that_only_a_longer_load_still_shows_is_not_gone(gate, build, claim):
    fail_once(gate, build, claim)
    build.run = failing_if(lambda plan: 10 < plan.time < 20)
    answer = gate("--only", claim, "--jobs", 3)
    assert (answer["exit_code"], states(answer)) == (1, {claim: "recurred"})


@pytest.mark.system
def test_the_variations_of_an_earlier_build_do_not_close_a_failure_that_has_returned(gate, build):
    fail_once(gate, build)
    with_rate_of_reduction()
    assert states(gate("--only", "crashes", "--cpu-budget", "18s")) == {"crashes": "unseen"}
    build.run = failing_if(lambda plan: (plan.load_seed or 0) >= 1000)
    assert states(gate("--only", "crashes")) == {"crashes": "recurred"}


def has_frequent_crashes(plan):
    return len(plan.script) > 20


@pytest.mark.system
def test_a_variation_that_hangs_is_repeated_by_the_next_gate(gate, build):
    fail_once(gate, build)
    with_rate_of_reduction()
    hang = Judged("linearizable", False, Verdict.INCONCLUSIVE, "it hung", is_outage=True)
    build.run = ending_as(hang, lambda plan: plan.load_seed == 1005)
    for _ in range(2):
        answer = gate("--only", "crashes")
        assert (answer["exit_code"], states(answer)) == (3, {"crashes": "unseen"})


@pytest.mark.system
def test_an_error_does_not_spare_half_of_a_fix_the_frequent_crashes(gate, build):
    fail_once(gate, build)
    with_rate_of_reduction()
    build.run = ending_as(Judged("linearizable", False, Verdict.ERROR, "the disk is full"), has_frequent_crashes)
    assert gate("--only", "crashes")["exit_code"] == 4
    build.run = failing_if(has_frequent_crashes)
    assert states(gate("--only", "crashes")) == {"crashes": "recurred"}


@pytest.mark.system
def test_several_workers_confirm_a_fix_after_which_no_failover_comes(gate, build, monkeypatch):
    fail_once(gate, build)
    with_rate_of_reduction(until="failover")
    monkeypatch.setattr(Builder, "_next_to_end", lambda _: 0)
    undecided = Judged("linearizable", False, Verdict.INCONCLUSIVE, "no failover came")
    build.run = ending_as(undecided, lambda plan: any(entry.until for entry in plan.script))
    assert states(gate("--only", "crashes", "--jobs", 3, "--cpu-budget", "100s")) == {"crashes": "gone"}


def git(*words):
    identity = ["-c", "user.name=team", "-c", "user.email=team@example.test", "-c", "commit.gpgsign=false"]
    subprocess.run(["git", *identity, *words], check=True, capture_output=True)


def commit_on(branch, *start):
    git("checkout", "-B", branch, *start)
    git("commit", "--allow-empty", "-m", branch)


@needs("git")
def test_a_failure_belongs_to_the_branches_that_have_its_commit(gate, build):
    def is_tried():
        return bool(states(gate("--only", "crashes", "--cpu-budget", "1s")))

    git("init")
    commit_on("trunk")
    commit_on("buggy")
    fail_once(gate, build)
    commit_on("harmless", "trunk")
    assert not is_tried()
    commit_on("merged", "buggy")
    assert is_tried()
    git("checkout", "buggy")
    git("commit", "--amend", "--allow-empty", "-m", "amended")
    assert is_tried()
    commit_on("squashed", "trunk")
    git("branch", "-D", "merged", "buggy")
    assert is_tried()


@needs("git")
def test_a_fix_on_one_branch_leaves_the_failure_of_another(gate, build):
    git("init")
    for branch in ("trunk", "buggy"):
        commit_on(branch)
        fail_once(gate, build)
    commit_on("fixed", "trunk")
    assert [states(gate("--only", "crashes")) for _ in range(2)] == [{"crashes": "gone"}, {}]
    git("checkout", "buggy")
    assert states(gate("--only", "crashes", "--cpu-budget", "1s")) == {"crashes": "unseen"}


def states_of_one_run(gate):
    return states(gate("--only", "crashes", "--cpu-budget", "1s"))


@pytest.fixture
def failed_trunk(gate, build):
    """A repository whose only branch has a remembered failure."""
    git("init")
    Path("store.py").write_text("a bug")
    git("add", "store.py")
    commit_on("trunk")
    fail_once(gate, build)


@needs("git")
@pytest.mark.system
@pytest.mark.usefixtures("failed_trunk")
@pytest.mark.parametrize("is_committed", [True, False], ids=["committed", "uncommitted"])
def test_a_confirmed_fix_counts_only_for_the_branches_that_have_it(gate, is_committed):
    git("checkout", "-b", "fixed")
    Path("store.py").write_text("a fix")
    if is_committed:
        git("commit", "-am", "the fix")
    assert [states(gate("--only", "crashes")) for _ in range(2)] == [{"crashes": "gone"}, {}]
    git("commit", "--allow-empty", "-am", "the rest")
    git("checkout", "-b", "unrelated", "trunk")
    Path("store.py").write_text("a bug, and a feature")
    git("commit", "-am", "a feature")
    assert states_of_one_run(gate) == {"crashes": "unseen"}
    git("checkout", "trunk")
    assert states_of_one_run(gate) == {"crashes": "unseen"}
    git("merge", "fixed")
    assert not states_of_one_run(gate)
    assert remembered(), "the unrelated branch still has the bug"
    git("branch", "-D", "unrelated")
    git("checkout", "fixed")
    assert not states_of_one_run(gate)
    assert not remembered()


@needs("git")
@pytest.mark.system
@pytest.mark.usefixtures("failed_trunk")
def test_an_uncommitted_fix_may_be_edited_but_not_withdrawn(gate):
    Path("store.py").write_text("a fix")
    assert states(gate("--only", "crashes")) == {"crashes": "gone"}
    git("stash")
    assert states_of_one_run(gate) == {"crashes": "unseen"}
    git("stash", "pop")
    Path("store.py").write_text("a fix, and a comment")
    assert not states_of_one_run(gate)
    git("commit", "-am", "the fix")
    assert not states_of_one_run(gate)
    assert not remembered()


@needs("git")
@pytest.mark.system
@pytest.mark.usefixtures("failed_trunk")
def test_a_failure_that_returns_after_its_fix_is_remembered_again(gate, build):
    commit_on("fixed")
    assert states(gate("--only", "crashes")) == {"crashes": "gone"}
    fail_once(gate, build)
    assert states_of_one_run(gate) == {"crashes": "unseen"}


@needs("git")
def test_a_squash_merge_brings_the_failure_of_a_branch_that_still_exists(gate, build):
    def edit_on(branch, text, *start):
        commit_on(branch, *start)
        Path("store.py").write_text(text)
        git("add", "store.py")
        git("commit", "-m", text)

    git("init")
    edit_on("trunk", "correct")
    edit_on("buggy", "a bug")
    fail_once(gate, build)
    edit_on("buggy", "a hidden bug")
    edit_on("harmless", "still correct", "trunk")
    assert not states(gate("--only", "crashes", "--cpu-budget", "1s"))
    git("checkout", "trunk")
    git("merge", "--squash", "buggy")
    git("commit", "-m", "squashed")
    edit_on("trunk", "a hidden bug, and a comment")
    assert states(gate("--only", "crashes", "--cpu-budget", "1s"))


@needs("git")
def test_the_reference_of_an_earlier_pipeline_is_no_other_branch(gate, build):
    git("init")
    commit_on("trunk")
    git("checkout", "--detach")
    git("commit", "--allow-empty", "-m", "buggy")
    git("update-ref", "refs/pipelines/1", "HEAD")
    fail_once(gate, build)
    git("commit", "--amend", "--allow-empty", "-m", "amended")
    assert states(gate("--only", "crashes", "--cpu-budget", "1s"))


def suite(**results):
    """Returns the result of a run whose tests have the given results."""
    violations = tuple(
        Violation(
            "command-failed",
            name,
            (),
            "suite",
            (name,),
            None,
            Identification((name,), messages=("no",), has_report=True),
        )
        for name, result in results.items()
        if result == "failed"
    )
    tests = {"suite": {name: {result: 1} for name, result in results.items()}}
    return Judged("exit-codes", False, Verdict.FAIL if violations else Verdict.PASS, "", violations, tests=tests)


@pytest.mark.system
def test_a_deleted_test_is_reported_once_and_does_not_take_another_with_it(gate, build):
    build.run = lambda *_: suite(A="failed", B="failed", C="passed")
    gate("--only", "crashes")
    build.run = lambda *_: suite(C="passed")
    for name in "AB":
        [failure] = gate("--only", "crashes")["earlier_failures"]
        assert f"({name}, seed 0) was not seen: its test no longer runs" in earlier_failure(failure)
    assert not remembered()


@pytest.mark.system
def test_a_test_that_only_some_runs_select_is_not_called_deleted(gate, build):
    build.run = lambda *_: suite(A="failed")
    gate("--only", "crashes")
    build.run = lambda plan, _: suite(A="passed") if plan.seed else suite(B="passed")
    assert "the test A did not run" in gate("--only", "crashes")["earlier_failures"][0]["why"]
    assert remembered()


@pytest.mark.system
def test_the_accepted_failure_of_another_test_does_not_stand_for_a_fixed_one(gate, build):
    build.run = lambda *_: suite(A="failed", B="failed")
    gate("--only", "crashes", "--update-baseline")
    build.run = lambda *_: suite(A="passed", B="failed")
    answer = gate("--only", "crashes")
    assert (states(answer), [entry["state"] for entry in answer["baseline"]]) == (
        {"crashes": "gone"},
        ["absent", "unexplained"],
    )


@pytest.mark.system
@pytest.mark.parametrize("recorded", ["rate: 1 of 3", "severity: {violations: 0.333}"])
def test_an_occasional_failure_that_has_become_constant_fails_the_gate(gate, build, recorded):
    entry = f"claim: crashes, anomaly: command-failed, cause: A, {recorded}, reason: rare"
    Path("known.yaml").write_text(f"accepted:\n  - {{{entry}}}\n")
    build.run = lambda plan, _: suite(A="failed" if plan.seed == 1 else "passed")
    assert gate("--only", "crashes")["exit_code"] == 0
    build.run = lambda *_: suite(A="failed")
    assert gate("--only", "crashes", "--cpu-budget", "2s")["exit_code"] == 3
    assert gate("--cpu-budget", "9s")["exit_code"] == 1, "the other claim must wait"
    worse = gate("--only", "crashes", "--update-baseline")
    assert worse["exit_code"] == 1
    assert "a known violation has become worse (in " in worse["cases"][0]["why"]
    assert gate("--only", "crashes")["exit_code"] == 0


@pytest.mark.parametrize("flags", [(), ("--seed", 77)], ids=["usual seeds", "other seeds"])
def test_a_failure_that_now_follows_every_fault_fails_the_gate(gate, build, flags):
    entry = "claim: crashes, anomaly: command-failed, cause: A, rate: 1 of 5, reason: rare"
    Path("known.yaml").write_text(f"accepted:\n  - {{{entry}}}\n")
    build.run = lambda plan, _: suite(A="failed" if plan.families else "passed")
    [case] = gate("--only", "crashes", *flags)["cases"]
    assert "a known violation has become worse (in " in case["why"]


@pytest.mark.system
def test_the_failure_of_another_test_is_not_blamed_on_a_fix(gate, build):
    def with_failing(*names):
        violations = tuple(
            Violation("command-failed", f"{name} failed", (), "suite", (name,), None, Identification((name,)))
            for name in names
        )
        tests = {"suite": {name: {"failed": 1} for name in names}}
        build.run = lambda *_: Judged("exit-codes", False, Verdict.FAIL, "", violations, tests=tests)
        return gate("--only", "crashes")

    assert with_failing(*"ABCDE")["cases"][0]["why"] == "seed 0: A failed; also failed: B, C, D and 1 more"
    assert states(with_failing("B", "A")) == {"crashes": "recurred"}
    [failure] = with_failing("B")["earlier_failures"]
    assert earlier_failure(failure).endswith("has changed: the claim now fails because of B, not A")
    assert states(with_failing("B")) == {"crashes": "recurred"}


@pytest.mark.system
def test_a_skipped_test_confirms_no_fix(gate, build):
    def with_result(result, verdict, *violations):
        tests = {"suite": {"A": {result: 1}, "B": {"passed": 1}}}
        build.run = lambda *_: Judged("exit-codes", False, verdict, "", violations, tests=tests)
        return gate("--only", "crashes")

    violation = Violation(
        "command-failed", "A failed", (), "suite", ("A",), None, Identification(("A",), messages=("no",))
    )
    with_result("failed", Verdict.FAIL, violation)
    skipping = with_result("skipped", Verdict.PASS)
    assert (skipping["exit_code"], states(skipping)) == (0, {"crashes": "unseen"})
    assert skipping["earlier_failures"][0]["why"].endswith("the test A was skipped")
    assert states(with_result("passed", Verdict.PASS)) == {"crashes": "gone"}


@pytest.mark.system
def test_the_progress_says_when_a_fix_is_being_confirmed(gate, build, monkeypatch):
    lines, watch = [], GateProgress.watch

    def recording(progress, *state):
        watch(progress, *state)
        lines.append(progress.line())

    monkeypatch.setattr(GateProgress, "watch", recording)
    fail_once(gate, build)
    assert not any("confirming" in line for line in lines)
    gate()
    assert any("confirming the fix of an earlier failure, 30 to go" in line for line in lines)
