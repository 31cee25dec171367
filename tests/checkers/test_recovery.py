"""Recovery times of hand-made histories."""

from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from splitbrain.checkers.liveness.heals import stretches
from splitbrain.checkers.recovery import Recovery
from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.checker import Budget, Result
from splitbrain.harness.history.faults import fault_spans
from splitbrain.harness.history.history import History
from splitbrain.harness.history.operation import Operation, Type
from tests.checkers.closed_load import load
from tests.support.histories import FAIL, INFO, Script, applied, ns, skipped

NODES = ["n1", "n2", "n3"]


def check(script: Script, **options: Any) -> Result:
    return Recovery(**options).check(script.history(), budget=Budget())


def slow_recovery() -> Script:
    """n1 is killed from 10 s to 20 s and answers again from 23 s on; the others answer all the time."""
    script = Script().fault("kill-1", 10, 20, ["n1"]).phase("heal", 40)
    script.steady(0, 40, ["n2", "n3"]).steady(0, 10, ["n1"]).steady(10, 23, ["n1"], FAIL).steady(23, 40, ["n1"])
    return script


def test_recovery_is_when_the_last_node_answered_again() -> None:
    result = check(slow_recovery())
    assert (result.verdict, result.stats["worst_s"], result.stats["worst_node"]) == (Verdict.PASS, 3.0, "n1")
    assert result.stats["worst_faults"] == ["kill-1"]
    assert result.why == "1 of 1 heals were measured, the slowest took 3.000 s (node n1)"


def test_a_promise_holds_to_the_moment_and_not_beyond() -> None:
    assert check(slow_recovery(), within="3s").verdict is Verdict.PASS
    result = check(slow_recovery(), within=2.9)
    assert result.verdict is Verdict.FAIL
    [anomaly] = result.anomalies
    assert anomaly.message == "after kill-1 was healed, node n1 answered only after 3.000 s; required: within 2.9 s"
    history = slow_recovery().history()
    assert {(history[index].node, history[index].time >= ns(20)) for index in anomaly.ops} == {("n1", True)}


def test_an_answer_to_what_was_asked_before_the_heal_is_no_recovery() -> None:
    script = Script().fault("pause-1", 10, 20, ["n1"]).phase("heal", 40)
    script.op(19, "n1", took=1.5).op(24, "n1")
    assert check(script).stats["worst_s"] == 4.0


def test_a_refused_compare_and_set_is_an_answer() -> None:
    script = Script().fault("pause-1", 10, 20, ["n1"]).phase("heal", 40)
    script.op(21, "n1", FAIL, error={"code": 11}).op(22, "n1", FAIL, f="cas", error={"current": 1}).op(30, "n1")
    assert check(script).stats["worst_s"] == 2.0


def test_faults_that_overlap_are_measured_from_the_last_heal() -> None:
    script = Script().fault("kill-1", 10, 20, ["n1"], worker=0).fault("pause-1", 15, 25, ["n2"], worker=1)
    script.phase("heal", 40).steady(0, 26, NODES, FAIL).steady(26, 40, NODES)
    [heal] = check(script).stats["heals"]
    assert (heal["faults"], heal["healed_s"], heal["seconds"]) == (["kill-1", "pause-1"], 25.01, 1.0)


def test_every_heal_is_measured_and_the_worst_told() -> None:
    script = Script().fault("kill-1", 10, 12, ["n1"]).fault("kill-2", 20, 22, ["n1"]).phase("heal", 40)
    script.steady(12.51, 20, NODES, every=0.5).steady(23.01, 40, NODES, every=0.5)
    result = check(script)
    assert [heal["seconds"] for heal in result.stats["heals"]] == [0.51, 1.01]
    assert result.stats["worst_faults"] == ["kill-2"]


def test_a_node_that_never_answers_again_breaks_the_promise_to_recover_at_all() -> None:
    script = Script().fault("kill-1", 10, 20, ["n1"]).phase("heal", 30).steady(0, 30, ["n2", "n3"])
    script.steady(20, 30, ["n1"], INFO, every=1, took=2).phase("final", 35).op(36, "n1", INFO, took=2)
    result = check(script)
    assert result.verdict is Verdict.FAIL
    assert result.why == "after kill-1 was healed, node n1 was not seen to answer again"
    script.op(39, "n1")
    assert check(script).verdict is Verdict.INCONCLUSIVE, "the final read was answered, and the load does not say when"


def test_a_skipped_fault_is_neither_measured_nor_in_the_way() -> None:
    script = Script().fault("kill-1", 10, 20, ["n1"]).fault("pause-1", 20.5, 30, {"n1": skipped()}, worker=1)
    script.phase("heal", 40).steady(22, 40, NODES)
    assert check(script).stats["worst_s"] == 2.0


@pytest.mark.parametrize(
    ("script", "options", "why"),
    [
        (Script().op(1), {}, "no heal was followed by a period without faults"),
        (
            Script().op(1).fault("kill-1", 10, None, ["n1"]).phase("heal", 20),
            {},
            "no heal was followed by a period without faults",
        ),
        (
            Script().op(25).fault("kill-1", 10, 20, ["n1"]).phase("heal", 20),
            {"within": 1},
            "none of 1 heals could be measured: n1 was healed when the load had ended",
        ),
        (
            Script().op(1).fault("kill-1", 10, 20, ["n1"]).phase("heal", 30),
            {"within": 5},
            "none of 1 heals could be measured: n1 received no request before the next fault",
        ),
        (
            Script().op(24.5).fault("kill-1", 10, 20, ["n1"]).phase("heal", 30),
            {"within": 4},
            "none of 1 heals could be measured: n1 received its first request too late for a measurement",
        ),
        (
            Script().op(20.5, type=FAIL).op(25).fault("kill-1", 10, 20, ["n1"]).fault("kill-2", 21, None, ["n1"]),
            {"within": 4},
            "none of 1 heals could be measured: n1 had not answered when the next fault began or the load ended",
        ),
        (
            Script().op(21, None).fault("kill-1", 10, 20, ["n1"]).phase("heal", 30),
            {},
            "none of 1 heals could be measured: no client is bound to a node",
        ),
    ],
)
def test_what_cannot_be_told_is_inconclusive_with_the_reason(script: Script, options: dict[str, Any], why: str) -> None:
    result = check(script, **options)
    assert (result.verdict, result.why) == (Verdict.INCONCLUSIVE, why)


@pytest.mark.parametrize("options", [{"within": 0}, {"within": "soon"}, {"within": -1}])
def test_malformed_options_are_refused(options: dict[str, Any]) -> None:
    with pytest.raises(UsageError):
        Recovery(**options)


@pytest.mark.system
@given(st.lists(st.tuples(st.integers(0, 40), st.integers(0, 8)), max_size=6))
def test_stretches_are_the_moments_without_faults_after_the_first(faults: list[tuple[int, int]]) -> None:
    script = Script()
    for number, (at, length) in enumerate(faults):
        script.fault(f"kill-{number}", at, at + length + 1, ["n1"], took=0.5, worker=number)
    free = stretches(fault_spans(script.history()), ns(60))
    for half in range(120):
        at = half / 2 + 0.25
        held = any(one <= at < one + length + 1.5 for one, length in faults)
        later = any(one <= at for one, _ in faults)
        inside = [stretch for stretch in free if stretch.healed_ns <= ns(at) < stretch.end_ns]
        assert len(inside) == (later and not held)


def exited(script: Script, node: str, at: float, *, expected: bool = False) -> History:
    value = {"program": "kv", "status": 1, "at_ns": ns(at), "expected": expected}
    marker = Operation("exit", None, value, -9, Type.INVOKE, ns(at), node)
    script.events.append((marker, marker._replace(type=INFO)))
    return script.history()


@pytest.mark.parametrize("node", ["n1", "without-clients"])
@pytest.mark.parametrize("options", [{}, {"within": "5s"}])
def test_a_node_that_answers_and_then_dies_has_not_recovered(node: str, options: dict[str, str]) -> None:
    script = Script().fault("pause-1", 10, 20, ["n1"]).phase("heal", 40).steady(0, 30, NODES)
    result = Recovery(**options).check(exited(script, node, 35), budget=Budget())
    assert (result.verdict, result.why) == (Verdict.FAIL, f"node {node} exited at 35.000 s, and stayed down")


@pytest.mark.parametrize("revival", ["policy", "answer", "restart"])
def test_a_node_that_came_back_after_an_exit_has_recovered(revival: str) -> None:
    script = Script().fault("pause-1", 10, 20, ["n1"]).phase("heal", 40).steady(0, 40, NODES)
    if revival == "restart":
        script.fault("kill-1", 30, 32, ["db"])
    history = exited(script, "n1" if revival == "answer" else "db", 25, expected=revival == "policy")
    assert Recovery().check(history, budget=Budget()).verdict is Verdict.PASS


def test_earlier_heals_do_not_excuse_a_node_that_is_silent_after_the_last() -> None:
    script = Script().fault("kill-1", 10, 12, ["n1"]).fault("kill-2", 30, 41, ["n1"]).phase("heal", 40)
    script.steady(0, 30, NODES).steady(50, 51, ["n2", "n3"]).steady(50, 51, ["n1"], FAIL)
    assert check(script, within="5s").verdict is Verdict.FAIL
    assert check(script, within="15s").verdict is Verdict.INCONCLUSIVE, "the node was not asked after the limit"


def test_a_fault_that_was_never_healed_prevents_a_pass() -> None:
    script = Script().fault("kill-1", 10, 12, ["n1"]).fault("kill-2", 30, None, ["n1"]).phase("heal", 40)
    result = check(script.steady(0, 30, NODES))
    assert (result.verdict, result.why) == (Verdict.INCONCLUSIVE, "kill-2 was never healed")


@pytest.mark.parametrize("at", [15, 20.2])
def test_a_harmless_fault_neither_hides_nor_shortens_a_slow_recovery(at: float) -> None:
    result = check(slow_recovery().fault("clock-1", at, 30, ["n2"], worker=1), within=1)
    assert (result.verdict, result.stats["worst_s"]) == (Verdict.INCONCLUSIVE, 3.0)
    assert result.why.startswith("after kill-1 was healed, n1 did not answer in time during clock-1")


def test_a_heal_of_one_family_does_not_stand_in_for_another() -> None:
    script = Script().fault("pause-1", 5, 6, ["n1"]).fault("kill-1", 15, 20, ["n1"]).phase("heal", 20)
    result = check(script.steady(0, 15, NODES).steady(25, 26, NODES), within=1)
    assert (result.verdict, result.why[:28]) == (Verdict.INCONCLUSIVE, "no heal of kill was measured")
    assert check(script.steady(20.1, 20.2, NODES), within=1).verdict is Verdict.PASS


def test_a_heal_after_which_the_clients_hang_is_not_left_out() -> None:
    script = Script().fault("kill-1", 5, 6, ["n1"]).fault("kill-2", 15, 16, ["n1"]).phase("heal", 30)
    script.steady(0, 15, NODES).steady(15.9, 16, NODES, INFO, took=2).steady(18, 30, NODES)
    result = check(script, within=1)
    assert result.verdict is Verdict.INCONCLUSIVE
    assert "received no request in time; shorten the timeout" in result.why


def test_a_node_that_the_next_fault_stops_is_excused() -> None:
    script = Script().fault("kill-1", 5, 6, ["n1"]).fault("kill-2", 6.1, 10, ["n1"]).phase("heal", 20)
    script.steady(0, 20, ["n2", "n3"]).steady(5, 10.5, ["n1"], FAIL).steady(10.5, 20, ["n1"])
    assert check(script, within=1).verdict is Verdict.PASS


def test_writes_that_recover_later_than_reads_are_reported_and_can_be_judged() -> None:
    script = Script().fault("kill-1", 5, 6, ["n1"]).phase("heal", 20).steady(0, 20, ["n1"])
    for step in range(40):
        script.op(step / 2 + 0.25, type=Type.OK if step >= 28 else FAIL, f="write", value=step)
    result = check(script, within=1)
    assert (result.verdict, result.stats["worst_s_by_f"]) == (Verdict.PASS, {"write": 8.25})
    assert result.why.endswith("but no write succeeded for 8.250 s, which `of: write` would judge")
    assert check(script, within=1, of="write").why.startswith("after kill-1 was healed, node n1 answered a write only")
    assert check(script, within=1, of="read").verdict is Verdict.PASS
    assert check(script, of="wirte").why == "no wirte operation was invoked; the history has read, write"


@pytest.mark.parametrize(("timeout", "verdict"), [(0.2, Verdict.FAIL), (30, Verdict.INCONCLUSIVE)])
def test_a_long_timeout_does_not_hide_writes_that_hang_for_good(timeout: float, verdict: Verdict) -> None:
    script = Script().fault("kill-1", 1, 1.5, ["n3"]).fault("kill-2", 4, 6, ["n3"])
    load(script, lambda asked: asked.at >= 4 and (asked.node, asked.f) == ("n3", "write"), timeout=timeout, nodes=NODES)
    assert check(script.phase("final", 50).steady(50, 50.1, NODES), of="write").verdict is verdict


@pytest.mark.parametrize(("within", "verdict"), [("1s", Verdict.FAIL), ("5s", Verdict.PASS)])
def test_the_time_until_a_restarted_program_listens_counts(within: str, verdict: Verdict) -> None:
    script = Script().fault("kill-1", 5, 20, ["n1"], healed={"n1": applied(start_ms=4000)}, took=4).phase("heal", 40)
    script.steady(0, 9, ["n1"]).steady(9, 24, ["n1"], FAIL).steady(24, 40, ["n1"])
    assert check(script, within=within).verdict is verdict
