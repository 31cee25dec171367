"""A run records the changes of its primary, and a fault can wait for one."""

import shutil
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
import yaml

from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.nemesis import FaultImpact
from splitbrain.harness.explaining.runs import execute
from splitbrain.harness.faults.injector import InForce
from splitbrain.harness.faults.primaries import Succession
from splitbrain.harness.history.faults import fault_spans, phase_marks
from splitbrain.harness.history.history import History
from splitbrain.harness.impact.writes import writes_of
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.plans.variations import with_timed_faults
from splitbrain.harness.running.outcome import Outcome
from splitbrain.harness.verdicts import coverage
from splitbrain.harness.verdicts.failovers import Ending, Wait, failovers, waits
from tests.support.simulated import in_virtual_time
from tests.support.supervised import needs_supervisor

CUT = {"at": "1s", "until": "failover", "lasts": "2s", "partition": {"targets": "primaries"}}


def run(runs: Path, **fields: Any) -> tuple[Outcome, History]:
    plan = Plan.build({"seed": 1, "time": "5s", "settle": "1s", **fields})
    outcome = execute(resolve(plan), runs, with_replay=False)
    assert outcome.history is not None and not outcome.problem, outcome.problem
    return outcome, outcome.history


def pair(**options: Any) -> dict[str, Any]:
    return {"target": {"name": "standby_store:pair", **options}, "nodes": 2, "workload": {"name": "set", "rate": 40}}


def changes(history: History) -> list[tuple[str, str]] | None:
    seen = failovers(history)
    return seen if seen is None else [(failover.former, failover.successor) for failover in seen]


@pytest.mark.system
def test_the_wait_counts_neither_towards_the_time_nor_towards_later_entries(tmp_path: Path) -> None:
    later = {"at": "4s", "lasts": "100ms", "pause": {"targets": ["n1"]}}
    outcome, history = run(tmp_path, **pair(timer_s=30), script=[CUT, later], expect=["set-full"])
    [wait], (cut, pause) = waits(history), fault_spans(history)
    assert changes(history) == [("n1", "n2")], "the old primary, which still accepts writes, is one claimant of two"
    assert wait.ending is Ending.FAILOVER and 29 < wait.seconds < 32
    assert (cut.end_ns - cut.start_ns) / 1e9 == pytest.approx(wait.seconds + 2, abs=0.1)
    assert pause.start_ns / 1e9 == pytest.approx(wait.seconds + 4, abs=0.1)
    assert phase_marks(history)["heal"].time / 1e9 == pytest.approx(wait.seconds + 5, abs=0.1)
    writes = [write for write in writes_of(history) if 5e9 <= write.invoked_ns < 25e9]
    assert 80 <= len(writes) <= 101, "the load is thin, but not silent"
    assert outcome.verdict is Verdict.FAIL


@pytest.mark.system
@pytest.mark.parametrize("family", ["kill", "pause", "partition"])
def test_each_kind_of_fault_is_held_until_the_election_ends(tmp_path: Path, family: str) -> None:
    entry = {"at": "1s", "until": "failover", "lasts": "0s", family: {"targets": "primaries"}}
    _, history = run(tmp_path, target="raft", nodes=3, time="2s", script=[entry])
    [failover], [fault] = failovers(history) or [], fault_spans(history)
    assert failover.former != failover.successor and fault.start_ns < failover.time_ns <= fault.end_ns


@pytest.mark.system
def test_a_wait_ends_after_the_time_to_recover(tmp_path: Path) -> None:
    outcome, history = run(tmp_path, **pair(), script=[CUT], patience="7s", expect=["set-full", "no-crash"])
    [wait] = waits(history)
    assert (wait.ending, round(wait.seconds), changes(history)) == (Ending.TIME_UP, 7, [])
    for claim in outcome.claims:
        assert claim.verdict is Verdict.INCONCLUSIVE
        assert "no failover happened within 7 s of partition-1. To change that, raise `patience`" in claim.why


def test_a_violation_outranks_a_wait_in_vain(tmp_path: Path) -> None:
    outcome, _ = run(tmp_path, **pair(), script=[CUT], patience="3s", expect=["linearizable"])
    assert outcome.verdict is Verdict.FAIL


def test_a_scheduled_fault_may_wait_in_vain(tmp_path: Path) -> None:
    cuts = [{"name": "partition", "targets": "primaries", "interval": "300ms"}]
    outcome, history = run(tmp_path, **pair(), nemeses=cuts, await_failovers=1, patience="3s")
    assert ([wait.ending for wait in waits(history)], outcome.verdict) == ([Ending.TIME_UP], Verdict.PASS)


@pytest.mark.parametrize(
    ("ending", "fact"),
    [
        ({"ending": "failover"}, ""),
        ({"ending": "served"}, ""),
        ({"ending": "failover", "problem": "it was too late"}, ""),
        ({"ending": "served", "problem": "it failed"}, "no failover happened during partition-1 (it failed)"),
        (None, "partition-1 did not wait for its failover, because it had no effect or the load ended first"),
    ],
)
def test_what_else_makes_a_wait_prove_nothing(
    ending: dict[str, str] | None, fact: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    ended = [Wait("partition-1", 2, Ending(ending["ending"]), ending.get("problem", ""))] if ending else []
    monkeypatch.setattr(coverage, "waits", lambda _: ended)
    monkeypatch.setattr(coverage, "fault_spans", lambda _: [SimpleNamespace(id="partition-1")])
    assert "".join(gap.fact for gap in coverage.missing_failovers(None, ["partition-1"])) == fact


@pytest.mark.system
def test_without_a_reported_primary_the_clients_end_the_wait_and_no_failover_is_recorded(tmp_path: Path) -> None:
    _, history = run(tmp_path, **pair(timer_s=12, reports=False), script=[CUT], infer_leader=True)
    [wait] = waits(history)
    assert wait.ending is Ending.RESUMED and 11 < wait.seconds < 16 and changes(history) is None


@pytest.mark.system
def test_a_leaderless_store_has_nothing_to_wait_for(tmp_path: Path) -> None:
    _, history = run(tmp_path, target="crdt", workload="set", nodes=3, script=[CUT], infer_leader=True)
    [wait] = waits(history)
    assert wait.ending is Ending.SERVED and wait.seconds < 1 and changes(history) is None


@pytest.mark.system
def test_scheduled_faults_wait_for_as_many_failovers_as_the_plan_asks(tmp_path: Path) -> None:
    cuts = [{"name": "partition", "targets": "primaries", "interval": "300ms"}]
    outcome, history = run(tmp_path, **pair(timer_s=20), nemeses=cuts, await_failovers=1)
    assert [wait.ending for wait in waits(history)] == [Ending.FAILOVER] and changes(history) == [("n1", "n2")]
    repeated = with_timed_faults(outcome.experiment.plan, outcome.faults)
    assert changes(execute(resolve(repeated), tmp_path, with_replay=False).history) == [("n1", "n2")]


@pytest.mark.system
def test_a_recorded_script_keeps_the_wait_and_the_times_of_the_plan(tmp_path: Path) -> None:
    pauses = [{"name": "pause", "targets": ["n1"], "interval": "1s"}]
    outcome, _ = run(tmp_path, **pair(timer_s=30), script=[CUT], nemeses=pauses, extend="1s", expect=["set-full"])
    repeated = with_timed_faults(outcome.experiment.plan, outcome.faults)
    assert [entry.until for entry in repeated.script if entry.family == "partition"] == ["failover"]
    assert repeated.time < 8 and len(repeated.script) == len(outcome.faults)


def test_ordinary_faults_show_their_failovers(tmp_path: Path) -> None:
    kills = [{"name": "kill", "targets": "primaries", "interval": "1500ms"}]
    fields = {"target": "raft", "nodes": 3, "time": "8s", "workload": {"name": "register", "rate": 30}}
    _, tracked = run(tmp_path, **fields, nemeses=kills)
    assert len(changes(tracked) or ()) == len(fault_spans(tracked)) > 1


def test_a_replaced_primary_that_claims_its_role_again_has_not_taken_over() -> None:
    async def main() -> None:
        in_force = InForce(["n1", "n2", "n3"])
        succession = Succession(in_force)
        assert succession.follow(["n1"]) == []
        await in_force.enter("pause-1", FaultImpact.holding(["n1"]))
        assert [succession.follow(report) for report in ([], ["n2"], ["n1"])] == [[], [("n1", "n2")], []]
        in_force.leave("pause-1")
        assert [succession.follow(report) for report in (["n1", "n2"], ["n2"])] == [[], []]
        assert succession.follow(["n1", "n2"]) == [], "it may only have been starting"
        await in_force.enter("pause-2", FaultImpact.holding(["n2"]))
        assert succession.follow(["n1", "n2"]) == [("n2", "n1")], "it had stepped down"

    in_virtual_time(main())


@pytest.mark.system
def test_a_wait_promotes_the_standby_of_a_python_store(tmp_path: Path) -> None:
    _, history = run(tmp_path, **pair(manual=True), script=[CUT])
    assert changes(history) == [("n1", "n2")] and waits(history)[0].seconds < 2


def server(folder: Path, timer_s: float, **fields: Any) -> str:
    shutil.copy(Path(__file__).with_name("standby_server.py"), folder)
    command = f"/usr/bin/python3 standby_server.py {{address}} {{port}} {{first}} {timer_s}"
    (folder / "pair.yaml").write_text(yaml.safe_dump({"command": command, "count": 2, "ready": "/role", **fields}))
    return str(folder / "pair.yaml")


PROMOTION = {"operator": {"take-over": {"request": "POST /promote"}}, "promote": "take-over"}


@pytest.mark.system
@needs_supervisor
@pytest.mark.parametrize("leader", [{"leader": {"request": "GET /role"}}, {}], ids=["reported", "unreported"])
def test_a_wait_runs_the_promotion_of_a_target_file(tmp_path: Path, leader: dict[str, Any]) -> None:
    target = server(tmp_path, 3600, **PROMOTION, **leader)
    outcome, history = run(tmp_path, target=target, workload={"name": "read-write", "rate": 20}, script=[CUT])
    assert [wait.ending for wait in waits(history)] == [Ending.FAILOVER if leader else Ending.RESUMED]
    assert changes(history) == ([("n1", "n2")] if leader else None)
    assert outcome.verdict is Verdict.FAIL, "the two primaries diverge"
    assert not outcome.experiment.target.operator_commands, "no fault promotes a standby at a random time"


def test_an_unknown_promotion_is_refused(tmp_path: Path) -> None:
    target = server(tmp_path, 1, **PROMOTION | {"promote": "takeover"})
    with pytest.raises(UsageError, match=r"unknown operator command 'takeover'.*take-over"):
        resolve(Plan.build({"target": target}))


def test_until_accepts_only_failover() -> None:
    with pytest.raises(UsageError, match="failover"):
        Plan.build({"target": "raft", "script": [CUT | {"until": "election"}]})
