"""A stall of the harness excuses what it can explain, and nothing else."""

import asyncio
from collections.abc import Sequence
from pathlib import Path
from random import Random
from types import SimpleNamespace
from typing import Any

import pytest

from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.compare import measure as compare_measure
from splitbrain.harness.compare.measure import Measure
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.history.faults import Fault
from splitbrain.harness.history.history import History
from splitbrain.harness.history.operation import REPLICAS, Operation
from splitbrain.harness.impact.measuring import measure_run
from splitbrain.harness.interpreter.journal import Journal
from splitbrain.harness.native import Recorder
from splitbrain.harness.observers import monitors
from splitbrain.harness.plans.experiment import Experiment, resolve
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.running import corrections, lifecycle
from splitbrain.harness.running.withdrawals import RecordedRun
from splitbrain.harness.verdicts.stalls import STALL, Stall, Stalls
from tests.quality.verdicts.test_generated import judged as judged_store
from tests.support.histories import FAIL, INFO, OK, Script, ns

LOAD_S, TIMEOUT_S = 20, 2
TIMEOUT = {"type": "timeout", "after_ms": 1000 * TIMEOUT_S}
Period = tuple[float, float]


def marked(script: Script, at: float, f: str, value: Any, node: str | None = None) -> Script:
    script.events.append((Operation(f, None, value, -50, INFO, ns(at), node), None))
    return script


def stalled(script: Script, start: float, end: float, **fields: str) -> Script:
    return marked(script, end, STALL, {"since_ns": ns(start), **fields})


def ended(script: Script, at: float = LOAD_S + 5) -> Script:
    return script.phase("load", 0).phase("heal", at).phase("settle", at).phase("final", at + 1).phase("end", at + 2)


def load(stalls: Sequence[Period] = (), outage: Period = (0, 0)) -> Script:
    """One client writes five times a second. It sends nothing in a stall, and its request then times out."""
    script, at, number = Script(), 0.1, 0
    while at < LOAD_S:
        number += 1
        is_down = outage[0] <= at < outage[1]
        end = at + (TIMEOUT_S if is_down else 0.19)
        end = next((until for since, until in stalls if since <= end < until), end)
        is_late = is_down or end - at >= TIMEOUT_S
        error = TIMEOUT if is_late else None
        script.op(at, "n1", INFO if is_late else OK, f="write", value=number, error=error, took=end - at)
        at = next((until for since, until in stalls if since <= end + 0.01 < until), end + 0.01)
    for since, until in stalls:
        stalled(script, since, until)
    return ended(script, at)


def experiment_of(expect: Any, workload: str = "read-write") -> Experiment:
    return resolve(Plan.build({"target": "raft", "nodes": 1, "workload": workload, "expect": [expect]}))


def judged(script: Script, expect: Any, workload: str = "read-write") -> tuple[Verdict, corrections.Corrected]:
    """Returns the verdict of the rule, and the final one."""
    run = RecordedRun(experiment_of(expect, workload), script.history(), RunFolder(Path("absent")), {})
    ruled = run.experiment.judge(run.history)
    return ruled[0].verdict, corrections.corrected(ruled, run)


def verdicts(script: Script, expect: Any, workload: str = "read-write") -> tuple[Verdict, Verdict]:
    ruled, final = judged(script, expect, workload)
    return ruled, final.claims[0].verdict


WITHDRAWN, STANDING = (Verdict.FAIL, Verdict.INCONCLUSIVE), (Verdict.FAIL, Verdict.FAIL)


@pytest.mark.parametrize("expect", [{"outage": "3s"}, "availability"], ids=["outage", "availability"])
def test_a_violation_within_a_stall_is_inconclusive_and_names_the_stall(expect: Any) -> None:
    ruled, ([claim], notes, _) = judged(load([(5, 9)]), expect)
    assert (ruled, claim.verdict) == WITHDRAWN
    assert not (claim.anomalies or claim.stats or claim.is_outage)
    assert all("splitbrain itself stalled for 4.0 s at 5.0 s" in text for text in (claim.why, *notes)) and notes


def test_a_stall_confirms_no_known_limit() -> None:
    assert verdicts(load([(5, 9)]), {"not": {"outage": "3s"}}) == (Verdict.PASS, Verdict.INCONCLUSIVE)


@pytest.mark.system
def test_an_outage_fails_if_and_only_if_it_is_too_long_without_the_stalls() -> None:
    for seed in range(8):
        random = Random(seed)
        since = random.uniform(0.5, 14)
        stall = since, since + random.uniform(0.2, 5)
        assert verdicts(load([stall]), {"outage": "1s"})[1] is not Verdict.FAIL, seed
        script = load([stall], outage=(4, 16)).fault("pause-1", 3.9, 16, ["n1"])
        assert verdicts(script, {"outage": "3s"}) == STANDING, seed
    script = load([(6, 12)], outage=(4, 13)).fault("pause-1", 3.9, 13, ["n1"])
    assert verdicts(script, {"outage": "6s"}) == WITHDRAWN


def test_a_standing_violation_has_the_figure_without_the_stall() -> None:
    script = load([(1, 9)], outage=(12, 15.9)).fault("pause-1", 11.9, 15.9, ["n1"])
    [claim] = judged(script, {"outage": "3s"})[1].claims
    assert claim.verdict is Verdict.FAIL and 4 <= claim.stats["outage_s"] < 5
    assert "leave out the stalls" in claim.why


def test_many_short_stalls_do_not_hide_requests_that_hang() -> None:
    script = load([(second + 0.5, second + 0.65) for second in range(LOAD_S)], outage=(4, 14))
    assert verdicts(script, {"outage": "4s"}) == verdicts(script, {"availability": {"min": 0.8}}) == STANDING


@pytest.mark.parametrize(("has_fault", "expected"), [(False, WITHDRAWN), (True, STANDING)])
def test_an_election_after_a_stall_is_excused_unless_a_fault_has_come(has_fault: bool, expected: Any) -> None:
    script = load([(5, 9)], outage=(9, 10.5))
    assert verdicts(script.fault("kill-1", 9, 10.5, ["n1"]) if has_fault else script, {"outage": "1s"}) == expected


def test_a_late_heal_does_not_count_as_an_outage() -> None:
    script = stalled(load(outage=(4, 14)), 7, 14, heal="clock-1")
    ruled, ([claim], _, _) = judged(script, {"outage": "5s"})
    assert (ruled, claim.verdict) == WITHDRAWN and "healed clock-1 7.0 s late" in claim.why


def test_a_stale_read_violates_linearizability_whatever_the_stall_but_not_a_bound_on_its_age() -> None:
    script = Script().op(1, f="write", value=1).op(2, f="write", value=2).op(6.2, value=1)
    stalled(ended(script), 2.1, 6.1)
    assert verdicts(script, "linearizable") == STANDING
    assert verdicts(script, {"staleness": {"max": "1s"}}) == WITHDRAWN


@pytest.mark.parametrize(
    ("stall", "expected"),
    [((2, 6), WITHDRAWN), ((8, 12), STANDING), ((3, 3.2), STANDING)],
    ids=["while held", "later", "too short"],
)
def test_a_lease_may_expire_during_a_stall(stall: Period, expected: Any) -> None:
    script = Script().op(1, f="acquire", value=1).op(7, f="acquire", value=2)
    assert verdicts(stalled(ended(script), *stall), "linearizable", "lock") == expected


@pytest.mark.parametrize(("stall_s", "expected"), [(40, WITHDRAWN), (2, STANDING)])
def test_a_wait_that_a_stall_has_shortened_proves_nothing(stall_s: float, expected: Any) -> None:
    script = Script().op(1, f="write", value=1).phase("load", 0).phase("heal", 5).phase("settle", 5).phase("final", 6)
    different = {"x": {"n1": "1", "n2": None}}
    compared = {
        "answered": ["n1", "n2"],
        "unanswered": [],
        "same": 0,
        "left_out": 0,
        "different": different,
        "has_waited": True,
    }
    script.nemesis(7, REPLICAS, None, done=96, result=compared).phase("end", 97)
    marked(script, 96.5, "health", {"state": "unhealthy", "text": "it is not ready", "waited_s": 90}, "n1")
    stalled(script, 10, 10 + stall_s)
    assert verdicts(script, "replicas-agree") == verdicts(script, "healthy") == expected


def test_no_table_shows_a_stall_as_an_outage() -> None:
    def outage_of(script: Script) -> tuple[float | None, str]:
        impact = measure_run(Measure(experiment_of("linearizable"), script.history()).facts, with_models=False)
        return impact.figures.outage_s, impact.doubts.get("outage", "")

    assert outage_of(load([(5, 9)])) == (None, "splitbrain itself stalled for 4.0 s at 5.0 s")
    assert outage_of(load([(1, 4)], outage=(10, 15.9))) == (pytest.approx(6.2, abs=0.1), "")
    assert outage_of(load([(12.5, 12.8)], outage=(10, 15.9))) == (pytest.approx(5.9, abs=0.1), "")
    latency_ms = Measure(experiment_of("linearizable"), load([(5, 6.5)]).history()).latencies()["calm"]["p99"]
    assert latency_ms is not None and latency_ms < 250


def refusing(outage: Period, stall: Period) -> Script:
    """One client writes four times a second, but not in the stall. Each request is answered after 20 ms."""
    script = Script()
    for number in range(1, 4 * LOAD_S):
        at = number / 4
        if not stall[0] <= at < stall[1]:
            is_down = outage[0] <= at < outage[1]
            error = {"status": 503} if is_down else None
            script.op(at, "n1", FAIL if is_down else OK, f="write", value=number, error=error, took=0.02)
    return stalled(ended(script, LOAD_S), *stall)


@pytest.mark.parametrize(("outage", "expected"), [((5, 14), Verdict.INCONCLUSIVE), ((0, 0), Verdict.PASS)])
def test_a_stall_is_no_served_time(outage: Period, expected: Verdict) -> None:
    script = refusing(outage, stall=(4.3, 13.2)).fault("partition-1", 4, 14, ["n1"])
    assert verdicts(script, {"availability": {"min": 0.85}}) == (Verdict.PASS, expected)


def test_a_recovery_within_a_stall_is_only_a_lower_bound() -> None:
    script = refusing(outage=(4, 10), stall=(6.1, 11)).fault("partition-1", 4, 6, ["n1"])
    measure = Measure(experiment_of("linearizable"), script.history())
    impact = measure_run(measure.facts, with_models=False).figures
    figures = compare_measure.bounded_fields(measure, measure.unstalled.of_service, impact, is_outage=False)
    assert figures["lower_bounds"]["recovery_s"] == "splitbrain itself stalled for 4.9 s at 6.1 s"


def test_the_requests_during_a_late_heal_do_not_seem_to_take_no_time() -> None:
    script = stalled(load(), 3, 17, heal="clock-1").fault("packet-1", 1, 19, ["n1"])
    assert Measure(experiment_of("linearizable"), script.history()).latencies()["faults"]["p50"] == pytest.approx(190)


def test_the_unstalled_clock_agrees_with_counting() -> None:
    for seed in range(30):
        random = Random(seed)
        starts = [random.randrange(60) for _ in range(random.randrange(5))]
        stalls = Stalls(Stall(start, start + random.randint(1, 15)) for start in starts)
        running = [tick for tick in range(200) if not any(stall.start_ns <= tick < stall.end_ns for stall in stalls)]
        start, duration = random.randrange(70), random.randint(1, 40)
        assert stalls.unstalled_ns(start) == sum(tick < start for tick in running), seed
        assert stalls.deadline_ns(start, duration) == [tick for tick in running if tick >= start][duration - 1] + 1


@pytest.mark.parametrize(
    ("family", "took_s", "expected"),
    [("clock", 20, [Stall(ns(2), ns(20), "clock-1")]), ("clock", 1, []), ("kill", 20, [])],
)
def test_a_heal_is_late_only_if_it_need_not_wait_for_the_system(family: str, took_s: float, expected: Any) -> None:
    clock = SimpleNamespace(now_ns=0)

    async def heal(op: Operation) -> dict[str, Any]:
        clock.now_ns = ns(took_s)
        return {}

    [nemesis] = resolve(Plan.build({"target": "raft", "nemeses": [family]})).nemeses
    fault = Fault(f"{family}-1", family, nemesis.draw(Random(1)))
    injector: Any = SimpleNamespace(nemesis=nemesis, in_force=[fault], perform=heal)
    journal = Journal(Recorder(), lambda: clock.now_ns, lambda value: value, -50, stalls=[])
    asyncio.run(monitors.perform_on_time(journal, injector, Operation(f"stop-{family}", value={"fault": fault.id})))
    assert list(Stalls.of(History(journal.recorder.history()))) == journal.stalls == expected


def test_a_simulation_is_not_watched() -> None:
    assert not monitors.is_in_real_time(experiment_of("linearizable"))


@pytest.fixture
def stall_after_load(monkeypatch: pytest.MonkeyPatch) -> None:
    """Records a stall of 8 s in a simulated run, whose load ends after 4 s."""

    async def watch_timers(journal: Journal) -> None:
        await asyncio.sleep(14)
        monitors._record(journal, journal.now() - ns(8))

    monkeypatch.setattr(lifecycle, "is_in_real_time", lambda experiment: True)
    monkeypatch.setattr(lifecycle, "watch_timers", watch_timers)


@pytest.mark.system
@pytest.mark.usefixtures("stall_after_load")
@pytest.mark.parametrize(("lasts_s", "fails"), [(1e6, True), (22, False)])
def test_the_probes_make_up_for_a_stall(tmp_path: Path, lasts_s: float, fails: bool) -> None:
    store = {"effect": "refuses", "extent": "writes", "beginning": "fault", "lasts_s": lasts_s}
    [claim] = judged_store(tmp_path, "read-write", store, expect=[{"works-again": {"within": "15s"}}], patience=1)
    assert (claim.verdict is Verdict.FAIL) is fails, claim.why


@pytest.mark.usefixtures("stall_after_load")
def test_the_final_reads_make_up_for_a_stall_and_a_lost_write_still_fails(tmp_path: Path) -> None:
    store = {"effect": "diverges", "extent": "node", "began_s": 1}
    [claim] = judged_store(tmp_path, "set", store, expect=["set-full"], patience=15)
    assert claim.verdict is Verdict.FAIL and "splitbrain waited 23 s" in claim.anomalies[0].message
