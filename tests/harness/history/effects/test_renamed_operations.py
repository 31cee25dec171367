"""The figures and the verdict of a run do not depend on what a plugin calls its operations."""

from pathlib import Path
from random import Random
from typing import Any

import pytest

from splitbrain.checkers.liveness.outage import OutageBound
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.compare.evidence import is_write
from splitbrain.harness.contracts.checker import Budget
from splitbrain.harness.explaining.runs import execute
from splitbrain.harness.history.answers import client_answers
from splitbrain.harness.history.faults import phase_marks
from splitbrain.harness.history.history import History
from splitbrain.harness.impact import figures as impact_figures
from splitbrain.harness.impact.writes import writes_of
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.running.outcome import Outcome
from splitbrain.harness.verdicts import attempts
from splitbrain.harness.verdicts.failovers import Ending, waits

USUAL = ("read", "write", "txn", "r", "w")
UNUSUAL = ("fetch", "store", "batch", "look", "keep")
KILL = {"at": "1s", "lasts": "4s", "kill": {"targets": ["n1"]}}


def run(runs: Path, names: Any, *, declares: bool = True, store: Any = None, **fields: Any) -> Outcome:
    plan = {
        "target": {"name": "mirror_store:pair", **(store or {})},
        "workload": {"name": "mirror_store:Named", "names": list(names), "declares": declares},
        "nodes": 2,
        "concurrency": 4,
        "seed": 1,
        "time": "7s",
        "patience": "10s",
        "script": [KILL],
        "expect": [{"outage": "3s"}],
    }
    outcome = execute(resolve(Plan.build(plan | fields)), runs, with_replay=False)
    assert outcome.history is not None and not outcome.problem, outcome.problem
    return outcome


def scenario(random: Random) -> dict[str, Any]:
    """Draws a fault, a takeover that may never come, and nodes that may stop accepting writes."""
    fault = {"at": "1s", "lasts": f"{random.choice((1, 4))}s", random.choice(("kill", "pause")): {"targets": ["n1"]}}
    if random.getrandbits(1):
        fault["until"] = "failover"
    store = {
        "takeover_s": random.choice((0, 2.5, 6, 1e6)),
        "stuck": random.choice(([], [], ["n1"], ["n2"], ["n1", "n2"])),
        "stuck_s": random.choice((0, 0.8, 2, 6)),
    }
    expect = random.choice(([{"outage": "3s"}], [{"availability": {"min": 0.2}}], ["works-again"]))
    return {"seed": random.randrange(1000), "script": [fault], "store": store, "expect": expect}


def drawn_names(random: Random) -> list[str]:
    """Half of the names are usual ones, most of which then mislead."""
    names = random.sample(("read", "write", "poll", "add", "subscribe", "fetch", "store", "batch", "lookup", "x"), 3)
    return [*names, *random.choice((USUAL, UNUSUAL))[3:]]


def figures(outcome: Outcome) -> Any:
    history = outcome.history
    answers = client_answers(history)
    load = answers.between(0, phase_marks(history)["heal"].time)
    availability = sum(answers.served[row] for row in load) / len(load)
    return outcome.impact.figures, waits(history), availability, [answers.effect[row] for row in load]


@pytest.mark.system
@pytest.mark.parametrize("seed", range(8))
def test_renaming_changes_no_figure_and_produces_no_pass(tmp_path: Path, seed: int) -> None:
    random = Random(seed)
    fields = scenario(random)
    usual, renamed = run(tmp_path, USUAL, **fields), run(tmp_path, drawn_names(random), **fields)
    undeclared = run(tmp_path, UNUSUAL, declares=False, **fields)
    assert figures(renamed) == figures(usual)
    assert usual.verdict is Verdict.PASS or Verdict.PASS not in (renamed.verdict, undeclared.verdict)
    assert usual.verdict is not Verdict.PASS or renamed.verdict is Verdict.PASS


@pytest.mark.system
@pytest.mark.parametrize("declares", [True, False])
def test_a_node_that_never_accepts_an_unusual_write_again_does_not_pass(tmp_path: Path, declares: bool) -> None:
    """The node gets stuck without a fault too, so that is an outage for which no fault is blamed."""
    store = {"takeover_s": 0, "stuck": ["n2"], "stuck_s": 1.5}
    result = run(tmp_path, UNUSUAL, declares=declares, store=store, expect=["works-again"]).result
    assert (result.verdict, result.is_outage) == (Verdict.INCONCLUSIVE, True), result.why


@pytest.mark.parametrize("declares", [True, False])
def test_a_healthy_pair_passes_under_unusual_names(tmp_path: Path, declares: bool) -> None:
    assert run(tmp_path, UNUSUAL, declares=declares, expect=["works-again"]).verdict is Verdict.PASS


@pytest.mark.parametrize(
    ("names", "declares"), [(("get", "put", *USUAL[2:]), False), (UNUSUAL, True)], ids=["usual", "declared"]
)
def test_the_reads_of_a_standby_do_not_hide_an_outage(tmp_path: Path, names: Any, declares: bool) -> None:
    outcome = run(tmp_path, names, declares=declares)
    assert outcome.verdict is Verdict.FAIL and outcome.impact.figures.outage_s == pytest.approx(4, abs=0.5)


def test_unknown_effects_leave_the_figures_unmeasured_and_say_what_to_declare(tmp_path: Path) -> None:
    outcome = run(tmp_path, ("fetch", *USUAL[1:]), declares=False)
    impact, [claim] = outcome.impact, outcome.claims
    assert outcome.verdict is Verdict.INCONCLUSIVE
    assert "whether `fetch` is a write" in claim.result.why and "`effect_of`" in claim.result.why
    assert impact.figures.outage_s is None and impact.figures.acknowledged_writes is None
    assert "was not measured (it is unknown whether `fetch`" in impact_figures.summary_line(
        impact.figures, impact.doubts
    )


def test_an_unknown_operation_does_not_end_the_wait_for_a_failover(tmp_path: Path) -> None:
    outcome = run(tmp_path, UNUSUAL, declares=False, script=[KILL | {"until": "failover"}])
    assert [wait.ending for wait in waits(outcome.history)] == [Ending.TIME_UP]


@pytest.mark.parametrize("format", ["arrow", "jsonl", "edn"])
def test_an_export_has_the_effects_and_the_outage_of_its_run(tmp_path: Path, format: str) -> None:
    outcome = run(tmp_path, UNUSUAL)
    outcome.history.write(tmp_path / "export", format)
    exported = History.read(tmp_path / "export").in_order().history
    assert client_answers(exported).effect == client_answers(outcome.history).effect
    assert writes_of(exported) == writes_of(outcome.history)
    assert OutageBound(max="3s").check(exported, budget=Budget()).why == outcome.claims[0].result.why


def test_a_comparison_tells_the_reads_from_the_writes(tmp_path: Path) -> None:
    history = run(tmp_path, UNUSUAL).history
    kinds = {attempt.kind for attempt in attempts.of_rows(history, range(len(client_answers(history))))}
    assert {kind: is_write(kind) for kind in kinds} == {
        "read-only fetch": False,
        "read-only batch": False,
        "writing batch": True,
        "writing store": True,
    }
