"""A run that is cut off reports only the violations that more time could not have undone."""

import signal
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from random import Random
from typing import Any

import pytest

from splitbrain.harness.basics.errors import HarnessError, QuotaExceeded
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.checker import Claim
from splitbrain.harness.contracts.system import NodeService
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.history.faults import phase_marks
from splitbrain.harness.history.history import History
from splitbrain.harness.history.operation import Operation
from splitbrain.harness.plans.experiment import Experiment, resolve
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.running.assessment import assess
from splitbrain.harness.running.run import record_and_judge
from splitbrain.harness.verdicts.judge import ClaimVerdict
from splitbrain.targets.toy import EVERYTHING, Toy
from tests.quality.verdicts import slow_stores
from tests.quality.verdicts.test_generated import WORKLOADS
from tests.support.histories import INFO, Script
from tests.support.tiers import examples

_PLAN = {"target": "raft", "nodes": 3, "concurrency": 3, "time": 3, "timeout": 1, "settle": 1, "patience": 90}
_CUT = [{"at": 1, "lasts": 1.5, "partition": {"targets": ["n1"]}}]


def slow(workload: str, kind: str, delay_s: float, seed: int, expect: list[Any]) -> Experiment:
    load = {"name": workload, "rate": 30, **WORKLOADS[workload][1]}
    plan = Plan.build(_PLAN | {"workload": load, "script": _CUT, "seed": seed, "expect": expect})
    node_class = f"{slow_stores.__name__}:{slow_stores.KINDS[kind].__name__}"
    service = NodeService(node_class, packages=(), options={"delay_s": delay_s})
    return replace(resolve(plan), target=Toy("slow", service, (), EVERYTHING))


def beginnings(history: History, random: Random) -> Iterator[History]:
    """Cuts a history off at its start and at random events, as often after the load as during it."""
    marks = phase_marks(history)
    yield history.select(range(marks["load"].index + 1))
    for first, last in (("load", "heal"), ("heal", "end")):
        for _ in range(examples(4, 20)):
            yield history.select(range(random.randint(marks[first].index + 1, marks[last].index)))


def assert_no_beginning_fails(folder: Path, experiment: Experiment, random: Random) -> None:
    """Tries every checker of the workload that the whole run does not violate."""
    history, workload = record_and_judge(experiment, RunFolder.create(folder, "whole", 1)).history, experiment.workload
    assert history
    claims = [*experiment.claims, *(Claim.of(name, name, workload=workload.name) for name in workload.expectations)]
    verdicts = replace(experiment, claims=claims).judge(history)
    unrefuted = [claim for claim, judged in zip(claims, verdicts, strict=True) if judged.verdict is not Verdict.FAIL]
    assert unrefuted
    for beginning in beginnings(history, random):
        for judged in replace(experiment, claims=unrefuted).judge(beginning):
            assert judged.verdict is Verdict.INCONCLUSIVE, (len(beginning), judged.id, judged.why)


@pytest.mark.system
@pytest.mark.parametrize("seed", range(examples(1, 3)))
@pytest.mark.parametrize("workload", WORKLOADS)
def test_no_beginning_of_a_slow_run_fails(tmp_path: Path, workload: str, seed: int) -> None:
    random = Random(f"{workload}/{seed}")
    kind = random.choice(["catching-up", "cache", "index"])
    experiment = slow(workload, kind, random.uniform(4, 10), seed, [{"works-again": {"within": 60}}])
    assert_no_beginning_fails(tmp_path, experiment, random)


@pytest.mark.parametrize(("target", "workload"), [("dynamo", "siblings"), ("outbox", "orders"), ("crdt", "chat")])
def test_no_beginning_of_a_bundled_run_fails(tmp_path: Path, target: str, workload: str) -> None:
    script = [{"at": 0.5, "lasts": 0.5, "kill": {}}, {"at": 1.5, "lasts": 2, "partition": {}}]
    fields = {"target": target, "workload": {"name": workload, "keys": 3, "rate": 30}, "script": script}
    assert_no_beginning_fails(tmp_path, resolve(Plan.build(_PLAN | fields | {"settle": 0, "seed": 1})), Random(1))


class Cutter:
    """An observer that ends the run at the first event after a time."""

    def __init__(self, at_s: float, ending: str) -> None:
        self._at_ns = at_s * 1e9
        self._ending: str | None = ending

    def event(self, op: Operation) -> None:
        if op.time < self._at_ns:
            return
        ending, self._ending = self._ending, None
        match ending:
            case "quota":
                raise QuotaExceeded("too much CPU time", quota="cpu")
            case "error":
                raise HarnessError("the agent is gone")
            case "interrupt":
                signal.raise_signal(signal.SIGINT)

    def phase(self, name: str) -> None:
        pass

    def watch(self, watch: object) -> None:
        pass


@pytest.fixture
def interruptible() -> Iterator[None]:
    """A shell starts its background jobs with SIGINT ignored."""
    before = signal.signal(signal.SIGINT, signal.default_int_handler)
    yield
    signal.signal(signal.SIGINT, before)


@pytest.mark.usefixtures("interruptible")
@pytest.mark.parametrize("seed", range(examples(2, 10)))
@pytest.mark.parametrize("ending", ["quota", "error", "interrupt"])
def test_a_late_write_is_not_lost_however_the_run_ends(tmp_path: Path, ending: str, seed: int) -> None:
    random = Random(f"{ending}/{seed}")
    expect = ["set-full", "lost_writes", "converges", {"not": "set-final"}]
    experiment = slow("set", random.choice(["catching-up", "index"]), 60, seed, expect)
    folder, outcomes = RunFolder.create(tmp_path, "cut", 1), []
    with suppress(KeyboardInterrupt):
        outcomes.append(record_and_judge(experiment, folder, Cutter(random.uniform(1, 20), ending)))
    for outcome in (*outcomes, assess(experiment, folder)):
        assert {claim.verdict for claim in outcome.claims} == {Verdict.INCONCLUSIVE}
        assert not any(claim.anomalies or claim.is_outage for claim in outcome.claims)
        assert outcome.impact
        assert (outcome.impact.figures.lost_writes, outcome.impact.figures.replicas_agree) == (None, None)


def judged(script: Script, workload: str, expect: Any) -> ClaimVerdict:
    target = "dynamo" if workload == "siblings" else "raft"
    experiment = resolve(Plan.build({"target": target, "workload": workload, "expect": [expect]}))
    return experiment.judge(script.phase("load", 0).phase("heal", 5).phase("settle", 5).phase("final", 6).history())[0]


@pytest.mark.parametrize(
    ("workload", "f", "expect", "read", "anomaly"),
    [
        ("set", "add", "set-full", [9], "unexpected"),
        ("set", "add", {"set-full": {"linearizable": True}}, [], "lost"),
        ("chat", "send", "no_lost_message", [9], "unwanted-message"),
        ("cart", "add", "cart", [9], "unexpected"),
        ("register", "write", "linearizable", None, "stale-read"),
        ("register", "write", {"staleness": {"max": 1}}, None, "stale-read"),
    ],
)
def test_a_lasting_violation_stands(workload: str, f: str, expect: Any, read: Any, anomaly: str) -> None:
    claim = judged(Script().op(1, f=f, value=1).op(7, value=read), workload, expect)
    assert (claim.verdict, [found.type for found in claim.anomalies]) == (Verdict.FAIL, [anomaly])


def test_a_sibling_that_nobody_wrote_stands() -> None:
    script = Script().op(1, f="write", value={"value": 1, "over": []}).op(7, value={"values": [9]})
    assert [anomaly.type for anomaly in judged(script, "siblings", "siblings").anomalies] == ["phantom"]


def test_a_compare_and_set_proves_a_loss_without_a_wait() -> None:
    script = Script().op(1, f="write", value=1).op(2, f="write", value=2).op(3, f="cas", value=[1, 3])
    claim = judged(script.op(4, f="write", key="late", value=4).op(7, key="late"), "register", "lost_writes")
    assert (claim.verdict, claim.stats["lost"]) == (Verdict.FAIL, 1)


def test_a_loss_stands_if_only_the_probes_were_cut_off() -> None:
    script = Script().op(1, f="add", value=1).op(7, value=[]).nemesis(8, "probes", None, done=8)
    assert judged(script, "set", "set-full").verdict is Verdict.FAIL


def test_a_loss_is_undecided_if_the_extra_reads_were_cut_off() -> None:
    """The final reads may be repeated after the extra reads, but not after the probes have begun."""
    script = Script().op(1, f="add", value=1).op(7, value=[]).nemesis(8, "extra-reads", None, done=8)
    claim = judged(script, "set", "set-full")
    assert claim.verdict is Verdict.INCONCLUSIVE
    assert not claim.anomalies


@pytest.mark.parametrize(
    ("has_ended", "verdict", "anomalies"), [(False, Verdict.INCONCLUSIVE, []), (True, Verdict.FAIL, ["lost"])]
)
def test_a_message_that_was_not_polled_is_lost_only_if_the_run_has_ended(
    has_ended: bool, verdict: Verdict, anomalies: list[str]
) -> None:
    script = Script()
    for message in (1, 2):
        script.op(message, f="send", key=None, value=[["send", 0, message]])
    script.phase("catch-up", 7).op(8, f="poll", key=None, value=[["poll", {"0": [[1, 1]]}]])
    claim = judged(script.phase("end", 9) if has_ended else script, "log", "log")
    assert (claim.verdict, [found.type for found in claim.anomalies]) == (verdict, anomalies)


@pytest.mark.parametrize(
    ("workload", "f", "expect"),
    [("set", "add", "set-full"), ("chat", "send", "no_lost_message"), ("cart", "add", "cart")],
)
@pytest.mark.parametrize("is_answered", [False, True])
def test_a_stale_read_is_no_loss_if_every_final_read_of_its_key_fails(
    workload: str, f: str, expect: str, is_answered: bool
) -> None:
    script = Script().op(1, f=f, value=1).op(1.1, "n2", value=[]).op(7, type=INFO).phase("end", 9)
    script.op(2, f=f, key="other", value=2).op(7, key="other", value=[2])
    claim = judged(script.op(8, value=[]) if is_answered else script, workload, expect)
    assert claim.verdict is (Verdict.FAIL if is_answered else Verdict.INCONCLUSIVE)
    assert bool(claim.anomalies) == is_answered
