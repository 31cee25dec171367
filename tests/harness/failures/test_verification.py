"""What `verify` and a regression test accept as evidence of a fix."""

import json
from collections.abc import Callable, Iterable, Iterator
from dataclasses import replace
from itertools import cycle
from pathlib import Path
from typing import Any

import pytest

from splitbrain.harness.basics import process as basics_process
from splitbrain.harness.basics.errors import PlanError
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.batch.attempts import Attempt, try_plan
from splitbrain.harness.batch.budget import Budget
from splitbrain.harness.batch.failure_identity import KnownFailure
from splitbrain.harness.batch.judged_run import Job, execute
from splitbrain.harness.contracts.checker import Expectation
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.failures import new_build, record
from splitbrain.harness.failures.verify import FixTest, Verification
from splitbrain.harness.gate import claims_file
from splitbrain.harness.history.history import History
from splitbrain.harness.plans import stored, syntax
from splitbrain.harness.plans import stored as plans_stored
from splitbrain.harness.plans.plan import Plan, PluginSpec
from splitbrain.harness.verdicts.rule import TOO_LITTLE, RunResult
from tests.harness.batch.evidence import evidence_in
from tests.support.histories import INFO, OK, Script

FAILURE = KnownFailure("linearizable", "linearizable")
SCRIPT = [{"at": "500ms", "lasts": "1s", "partition": {"targets": ["n1"]}}]
PLAN = Plan.build({"target": "raft", "script": SCRIPT, "time": 2, "seed": 1, "expect": ["linearizable"]})

UNSERVED = {"verdict": Verdict.INCONCLUSIVE, "lacks_only_success_in_faults": True}

RESULTS: dict[str, dict[str, Any]] = {
    "pass": {"verdict": Verdict.PASS},
    "assuming": {"verdict": Verdict.PASS, "assumptions": ["a standby may lack data"] * 2},
    "fail": {"verdict": Verdict.FAIL, "failed": True},
    "undecided": {"verdict": Verdict.INCONCLUSIVE, "why": "too few reads"},
    "unserved": UNSERVED | {"why": f"{TOO_LITTLE}: none of 8 succeeded"},
    "blind": UNSERVED | {"why": "too few reads"},
    "thin": {"verdict": Verdict.INCONCLUSIVE, "why": f"{TOO_LITTLE}: no final read was answered"},
    "hang": {"verdict": Verdict.INCONCLUSIVE, "why": "it hung", "is_outage": True},
    "crash": {"verdict": Verdict.FAIL, "why": "no-crash: n1 exited", "violated": "no-crash"},
}


class Pool:
    """Gives each variation the next of some results, in a cycle. A run costs one CPU second."""

    def __init__(self, results: str) -> None:
        self._results = cycle(results.split())

    def of(self, plans: Iterable[Plan]) -> Iterator[Attempt]:
        for plan in plans:
            basics_process.report_worker_cpu(1)
            yield Attempt(plan, **RESULTS[next(self._results)])


def verified(
    tmp_path: Path, results: str, cpu_budget_s: float = 500, recorded: Plan = PLAN, **rate: Any
) -> Verification:
    folder = RunFolder.create(tmp_path, "raft", 1)
    plans_stored.write_plan(folder, recorded)
    stored = record.FailureRate.of(FAILURE, PLAN).model_copy(update={"tried": 12, "failed": 12, **rate})
    (folder.path / "failure-rate.json").write_text(stored.model_dump_json())
    verification = Verification(folder, FAILURE, PLAN, 0.95)
    verification.run(Pool(results), 3600, cpu_budget_s)  # type: ignore[arg-type]
    return verification


@pytest.mark.parametrize(
    ("at_full_length", "conclusion"),
    [
        ("pass", "fixed"),
        ("undecided pass", "fixed"),
        ("fail", "still failing"),
        ("crash", "failing in another way"),
        ("hang", "not enough evidence"),
        ("undecided undecided undecided", "not enough evidence"),
    ],
)
def test_a_shrunk_plan_must_also_pass_with_the_recorded_time(tmp_path: Path, at_full_length: str, conclusion: str):
    recorded = PLAN.model_copy(update={"time": 30})
    assert verified(tmp_path, "pass " * 11 + at_full_length, recorded=recorded).conclusion == conclusion


@pytest.mark.parametrize(
    ("results", "conclusion", "exit_code"),
    [
        ("pass", "fixed", 0),
        ("pass pass fail", "still failing", 1),
        ("pass pass pass crash", "failing in another way", 1),
        ("pass pass pass hang", "not enough evidence", 3),
        ("pass pass undecided", "not enough evidence", 3),
        ("undecided", "not enough evidence", 3),
        ("undecided" + " pass" * 30, "fixed", 0),
    ],
)
def test_passes_do_not_make_up_for_another_symptom(
    tmp_path: Path, results: str, conclusion: str, exit_code: int
) -> None:
    found = verified(tmp_path, results).to_json()
    assert (found["conclusion"], found["exit_code"]) == (conclusion, exit_code)


def test_a_needless_fault_that_had_no_effect_is_left_out_of_the_recorded_plan(tmp_path: Path) -> None:
    verification = verified(tmp_path, "pass")
    unused = {"n1": {"status": "indeterminate", "why": "no effect", "measured": {}}}
    script = Script().fault("partition-1", 1, 2, unused).fault("packet-1", 3, 4, unused).fault("kill-1", 5, 6, ["n1"])
    script.history().write(verification.folder.history, "arrow")
    recorded = PLAN.model_copy(update={"nemeses": [PluginSpec(name="packet"), PluginSpec(name="kill")]})
    assert set(verification.passable(recorded).families) == {"partition", "kill"}


class HalfFixed:
    """Fails only the plans for which a condition holds."""

    def __init__(self, still_fails: Callable[[Plan], bool]) -> None:
        self.still_fails = still_fails

    def of(self, plans: Iterable[Plan]) -> Iterator[Attempt]:
        return (Attempt(plan, **RESULTS["fail" if self.still_fails(plan) else "pass"]) for plan in plans)


@pytest.mark.parametrize(
    ("claim", "still_fails", "conclusion"),
    [
        ("raft-register-linearizable", lambda plan: plan.script[0].at > 5, "still failing"),
        ("raft-register-linearizable", lambda plan: set(plan.families) == {"partition", "kill"}, "still failing"),
        (
            "raft-register-linearizable",
            lambda plan: any("lasts" in one.options for one in plan.nemeses),
            "still failing",
        ),
        ("raft-register-linearizable", lambda plan: "partition" not in plan.families, "fixed"),
        ("linearizable", lambda plan: "kill" in plan.families, "fixed"),
    ],
    ids=[
        "needs more data",
        "needs a second fault",
        "needs a restart",
        "the cause stays",
        "no claim covers a second fault",
    ],
)
def test_half_of_a_fix_meets_a_longer_load_and_a_second_fault(tmp_path: Path, claim, still_fails, conclusion):
    assert conclusion_of_half_a_fix(tmp_path, PLAN, KnownFailure(claim, "linearizable"), still_fails) == conclusion


@pytest.mark.parametrize(
    ("script", "checker", "conclusion"),
    [([], "linearizable", "still failing"), (PLAN.script, "linearizable", "fixed"), ([], "availability", "fixed")],
    ids=["a race", "a failure that needs a fault", "a claim about time"],
)
def test_half_of_the_fix_of_a_race_meets_more_clients_and_keys(tmp_path: Path, script, checker, conclusion):
    def still_fails(plan: Plan) -> bool:
        return plan.concurrency > 20 and plan.workload.options["keys"] > 20

    plan = PLAN.model_copy(update={"script": script, "nemeses": []})
    assert conclusion_of_half_a_fix(tmp_path, plan, KnownFailure(checker, checker), still_fails) == conclusion


@pytest.mark.parametrize(("serves", "runs"), [(True, 8), (False, 1)])
def test_frequent_crashes_go_on_while_the_system_serves_between_them(serves: bool, runs: int) -> None:
    plan = Plan.build(PLAN.model_dump() | {"script": [{"at": 1, "lasts": 1, "kill": {"targets": ["n1"]}}]})
    rules = {"expect": Expectation.parse("linearizable"), "claimed": ["kill"], "first": 0, "enough": 1}
    test = FixTest(progress=record.FixProgress(), old=None, reduced=plan, recorded=plan, **rules)
    crashing = []
    while test.wants:
        crashes = len(next(test.plans()).script)
        crashing += [crashes] if crashes > 1 else []
        test.note(RunResult(Verdict.PASS if serves or crashes == 1 else Verdict.INCONCLUSIVE))
    assert (crashing, test.verdict) == ([32] * runs, Verdict.PASS)


def conclusion_of_half_a_fix(runs: Path, plan: Plan, failure: KnownFailure, still_fails: Callable[[Plan], bool]) -> str:
    folder = RunFolder.create(runs, "raft", 1)
    plans_stored.write_plan(folder, plan)
    rate = record.FailureRate.of(failure, plan).model_copy(update={"tried": 12, "failed": 12})
    pool = HalfFixed(still_fails)
    pool.budget = Budget()
    verification = Verification(folder, failure, plan, 0.95, old=rate)
    verification.test_new_build(pool)
    return verification.conclusion


def test_the_stored_runs_of_a_test_without_kills_do_not_stand_for_those_with_kills(tmp_path: Path) -> None:
    class Simulated(HalfFixed):
        budget = Budget()

        def of(self, plans: Iterable[Plan]) -> Iterator[Attempt]:
            return (replace(attempt, calls_hash="the same") for attempt in super().of(plans))

    failure, folder = KnownFailure("raft-register-linearizable", "linearizable"), RunFolder.create(tmp_path, "raft", 1)
    plans_stored.write_plan(folder, PLAN)
    rate = record.FailureRate.of(failure, PLAN).model_copy(update={"tried": 12, "failed": 12})
    pool = Simulated(lambda plan: any(one.name == "kill" and "lasts" not in one.options for one in plan.nemeses))
    for second_faults, conclusion in (([], "fixed"), (["kill"], "still failing")):
        verification = Verification(folder, failure, PLAN, 0.95, old=rate, second_faults=second_faults)
        verification.test_new_build(pool)
        assert verification.conclusion == conclusion


def test_runs_that_are_undecided_as_often_as_before_need_no_more_passes(tmp_path: Path) -> None:
    verification = verified(tmp_path, "pass pass undecided", tried=18)
    assert (verification.conclusion, verification.passed) == ("fixed", 11)


@pytest.mark.parametrize(
    ("result", "is_known", "conclusion"),
    [
        ("unserved", True, "fixed"),
        ("unserved", False, "not enough evidence"),
        ("thin", True, "not enough evidence"),
        ("blind", True, "not enough evidence"),
    ],
)
def test_a_run_without_a_success_in_its_faults_hides_nothing_if_the_old_build_has_failed_so(
    tmp_path: Path, result: str, is_known: bool, conclusion: str
) -> None:
    verification = verified(tmp_path, f"pass pass {result}", shows_without_success_in_faults=is_known)
    assert verification.conclusion == conclusion


def test_a_plan_that_waits_for_a_failover_tests_a_system_that_has_none(tmp_path: Path) -> None:
    class WithoutFailover(Pool):
        def of(self, plans: Iterable[Plan]) -> Iterator[Attempt]:
            return (Attempt(plan, **RESULTS["undecided" if plan.failover_waits else "pass"]) for plan in plans)

    plan = Plan.build(PLAN.model_dump() | {"script": [SCRIPT[0] | {"until": "failover"}]})
    folder = RunFolder.create(tmp_path, "raft", 1)
    plans_stored.write_plan(folder, plan)
    old = record.FailureRate.of(FAILURE, plan).model_copy(update={"tried": 6, "failed": 6})
    verification, pool = Verification(folder, FAILURE, plan, 0.95, old=old), WithoutFailover("")
    pool.budget = Budget()
    verification.test_new_build(pool)
    assert verification.conclusion == "fixed" and verification.passable(plan).script[0].lasts == 91


def test_the_cpu_budget_ends_a_verification(tmp_path: Path) -> None:
    verification = verified(tmp_path, "pass", cpu_budget_s=5)
    assert (verification.conclusion, verification.tried) == ("not enough evidence", 5)


@pytest.mark.system
def test_a_rate_of_an_earlier_simulator_is_measured_again(tmp_path: Path) -> None:
    failing = verified(tmp_path / "failing", "fail", revision=3)
    assert list(failing.lines()) == [
        "this build: 12 of 12 runs failed, with the same faults and other seeds",
        "these counts are stored; fix the system, and run this command again",
    ]
    assert record.FailureRate.read(failing.folder, FAILURE).revision > 3
    unreachable = verified(tmp_path / "unreachable", "pass", revision=3)
    assert unreachable.conclusion == "not enough evidence" and "must be measured again" in unreachable.obstacle


@pytest.mark.system
def test_a_run_that_violates_another_claim_is_no_pass(tmp_path: Path) -> None:
    fields = {"target": "multi-leader", "workload": {"name": "register", "rate": 50, "keys": 1}, "settle": 2}
    plan = Plan.build(fields | {"script": SCRIPT, "time": 3, "seed": 1, "expect": ["converges"]})
    failure = KnownFailure("converges", "converges")
    assert try_plan(plan, failure, others=[]).passed
    other = try_plan(plan, failure, others=["linearizable"])
    assert (other.passed, other.failed, other.violated) == (False, False, "linearizable")
    regression = plan.model_copy(update={"expect": ["linearizable"]})
    judged, _ = execute(Job(regression, ["converges"], subjects=[""])).judged
    assert judged.verdict is Verdict.FAIL and judged.sightings[0].message.startswith("linearizable was violated")


@pytest.mark.parametrize("serves_again", [True, False])
def test_a_crash_that_became_a_hang_is_not_fixed(serves_again: bool) -> None:
    script = Script().op(0.5).fault("kill-1", 1, 2, ["n1"]).phase("final", 4).op(5, type=OK if serves_again else INFO)
    failure = KnownFailure("no-crash", "no-crash")
    found = evidence_in(script.history(), failure)
    assert (found.verdict is Verdict.PASS) is serves_again
    assert found.is_outage is not serves_again
    assert evidence_in(Script().op(1, type=INFO).history(), failure).verdict is not Verdict.PASS


KILLED = {"type": "killed", "text": "timeout"}


@pytest.mark.parametrize(
    ("executions", "fault_lasts_s", "why", "is_outage"),
    [
        ([(0, 3, "ok", None)], 1, "", False),
        ([], 1, "did not run", False),
        ([(0, 3, "info", {"type": "exit", "status": 3})], 1, "did not exit with 0", False),
        ([(0, 0.5, "ok", None)], 1, "after the first fault", False),
        ([(0, 0.5, "ok", None), (3, 9, "info", KILLED), (9, 9.5, "ok", None)], 1, "hung", True),
        ([(1, 6, "info", KILLED), (8, 8.5, "ok", None)], 6, "", False),
        ([(3, 6, "ok", None), (6, 8, "info", KILLED)], 1, "", False),
    ],
)
def test_the_command_that_failed_must_be_seen_to_succeed(
    tmp_path: Path, executions: list[Any], fault_lasts_s: float, why: str, is_outage: bool
) -> None:
    applied = {"fault": "partition-1", "draw": {}, "nodes": {"store": {"status": "applied", "measured": {"cut": 1}}}}
    events = [
        (time_s, {"process": -2, "type": type, "f": f, "value": applied})
        for time_s, f in ((1, "start-partition"), (1 + fault_lasts_s, "stop-partition"))
        for type in ("invoke", "info")
    ]
    for process, (start_s, end_s, type, error) in enumerate(executions):
        command = {"process": process, "f": "command", "key": "check", "node": "tests"}
        events += [(start_s, command | {"type": "invoke"}), (end_s, command | {"type": type, "error": error})]
    lines = (
        json.dumps(event | {"time": round(at_s * 1e9)}) for at_s, event in sorted(events, key=lambda pair: pair[0])
    )
    (tmp_path / "history.jsonl").write_text("\n".join(lines) + "\n")
    found = evidence_in(History.read(tmp_path / "history.jsonl"), KnownFailure("exit-codes", "exit-codes", "check"))
    assert why in found.why and (found.verdict is Verdict.PASS) == (not why)
    assert found.is_outage == is_outage


def roles_file(folder: Path, *roles: str) -> Path:
    client = {"command": ["cat"], "workloads": ["register"]}
    described = {
        "roles": {role: {"command": "sleep 1"} for role in roles},
        "client": client,
        "claims": ["linearizable"],
    }
    (folder / "kv.yaml").write_text(json.dumps(described))
    return folder / "kv.yaml"


def test_a_target_file_keeps_its_options_but_no_password(tmp_path: Path) -> None:
    file = roles_file(tmp_path, "db")
    environment = {"MODE": "${MODE}", "SIZE": "1", "DB_PASSWORD": "hunter-two"}
    (tmp_path / "plan.yaml").write_text(json.dumps({"target": {"name": "kv.yaml", "environment": environment}}))
    plan = Plan.build({}, tmp_path / "plan.yaml")
    plan = plan.model_copy(update={"target": PluginSpec(name="kv", options=plan.target.options | {"variant": "small"})})
    assert "hunter-two" not in plan.to_yaml()
    assert new_build.target_to_test(plan, f"{file}:environment={{SIZE: 2}}", is_portable=True) == {
        "name": str(file),
        "environment": {"MODE": "${MODE}", "SIZE": "2", "DB_PASSWORD": "${DB_PASSWORD}"},
        "variant": "small",
    }


@pytest.mark.parametrize(
    ("name", "options"), [("kv", {}), ("other", {}), ("kv", {"environment": {"SIZE": "1"}})], ids=str
)
def test_a_regression_test_gets_the_target_file_that_a_plan_has_named(tmp_path: Path, name: str, options: Any) -> None:
    file = roles_file(tmp_path, "db")
    file.write_text(json.dumps(json.loads(file.read_text()) | {"name": name}))
    (tmp_path / "plan.yaml").write_text(json.dumps({"target": {"name": "kv.yaml", **options}}))
    target = new_build.target_to_test(Plan.build({}, tmp_path / "plan.yaml"), None, is_portable=True)
    assert syntax.name_and_options(target) == (str(file), options)


def test_a_regression_test_gets_the_description_that_a_plan_has_held(tmp_path: Path) -> None:
    described = json.loads(roles_file(tmp_path, "db").read_text())
    (tmp_path / "plan.yaml").write_text(json.dumps({"target": {"name": "own", "program": described}, "seed": 1}))
    plan = Plan.build({}, tmp_path / "plan.yaml")
    claims_file.add(tmp_path / "claims.yaml", FAILURE, plan, new_build.target_to_test(plan, None, is_portable=True), 1)
    [case] = claims_file.load(tmp_path / "claims.yaml")
    assert case.plan.target == plan.target
    assert str(tmp_path) not in (tmp_path / "claims.yaml").read_text()


def test_an_older_regression_plan_runs_with_more_nodes_but_cannot_pass(tmp_path: Path) -> None:
    (tmp_path / "old.yaml").write_text("nodes: 2\nnemeses: [kill]\nfault_times: {kill-1: {at: 1s, lasts: 1s}}\nseed: 1")
    (tmp_path / "claims.yaml").write_text("claims: [{id: a, target: kv.yaml, plan: old.yaml, expect: linearizable}]")
    roles_file(tmp_path, "db", "web")
    assert claims_file.load(tmp_path / "claims.yaml")[0].obstacle == ""
    roles_file(tmp_path, "db", "web", "cache")
    [case] = claims_file.load(tmp_path / "claims.yaml")
    assert case.plan.nodes == 3 and "has changed from 2 to 3" in case.obstacle


def test_a_claim_accepts_every_field_of_a_plan(tmp_path: Path) -> None:
    assert set(Plan.model_fields) <= set(claims_file.Entry.model_fields)
    file = tmp_path / "claims.yaml"
    text = "defaults: {recovery: 9s}\nclaims:\n- id: a\n  target: raft\n  expect: linearizable\n  script:\n"
    file.write_text(text + "  - {at: 1s, lasts: 1s, kill: {targets: [n1]}}\n")
    [case] = claims_file.load(file)
    assert (case.plan.recovery, case.plan.families) == (9, ["kill"])
    file.write_text(file.read_text() + "  - {at: 3s, lasts: 1s, kill: {targets: [n9]}}\n")
    with pytest.raises(PlanError, match=r"claims.yaml:8: script: kill at 3s: there is no node 'n9'"):
        claims_file.load(file)


@pytest.mark.parametrize(
    "setting",
    [{"reuse_disks": True}, {"first_node": 0}, {"budget": {"check": 5}}, {"script": SCRIPT}, {"load_seed": 0}],
)
def test_the_printed_command_drops_no_setting(setting: dict[str, Any]) -> None:
    usual = {"target": "raft", "seed": 1, "watchdog": True}
    assert stored.command_line(Plan.build(usual)) == "splitbrain run raft --time 60s --watchdog --seed 1"
    assert "--plan plan.yaml" in stored.command_line(Plan.build(usual | setting))


def test_a_fix_names_what_its_passes_assumed(tmp_path: Path) -> None:
    verification = verified(tmp_path, "pass assuming")
    assert verification.conclusion == "fixed"
    assert list(verification.lines()).count("in a passing run: a standby may lack data") == 1
