"""A pass says what a field of its plan kept the run from showing, but only if that mattered."""

from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.batch.judged_run import _caveats
from splitbrain.harness.contracts.checker import Claim
from splitbrain.harness.contracts.target import OUTDATED_PROBE
from splitbrain.harness.plans.experiment import Experiment, resolve
from splitbrain.harness.plans.migrations import Recording
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.running import corrections
from splitbrain.harness.verdicts.judge import ClaimVerdict
from tests.quality.verdicts.test_few_successes import MOVED, load
from tests.support.histories import Script


def planned(target: str, *, compares_copies: bool = True, is_systematic: bool = True, **fields: Any) -> Experiment:
    recording = Recording(compares_copies=compares_copies, has_systematic_crashes=is_systematic)
    return replace(resolve(Plan.build({"target": target, "nodes": 3, **fields})), recording=recording)


def assumed(experiment: Experiment, script: Script) -> str:
    """Returns what a gate prints beside a pass of the first claim."""
    experiment = replace(experiment, claims=experiment.claims[:1])
    passed = ClaimVerdict("claim", None, Verdict.PASS, "it holds", {})
    [verdict] = corrections.with_assumptions([passed], experiment, script.history(), Path())
    assert verdict.why == "; ".join(filter(None, ["it holds", _caveats(verdict)]))
    return _caveats(verdict)


@pytest.mark.parametrize(("one_in", "is_said"), [(12, True), (3, False)])
def test_a_low_served_min_is_named_if_the_usual_one_would_not_pass(one_in: int, is_said: bool) -> None:
    experiment = planned("raft", workload="append", expect=["serializable"], served_min=0)
    sentence = assumed(experiment, load(MOVED, one_in=one_in))
    assert sentence.startswith("`served_min: 0` accepts that only 50 of 600") if is_said else not sentence


@pytest.mark.parametrize(
    ("target", "fields", "is_said"),
    [
        ("redis", {"compares_copies": False}, True),
        ("redis", {}, False),
        ("redis", {"compares_copies": False, "nodes": 1}, False),
        ("crdt", {"compares_copies": False}, False),
    ],
)
def test_unread_standbys_are_named_if_there_may_be_any(target: str, fields: dict[str, Any], is_said: bool) -> None:
    experiment = planned(target, workload="set", expect=["set-final"], **fields)
    assert ("did not compare the servers' own copies" in assumed(experiment, Script().op(1))) is is_said


@pytest.mark.parametrize(
    ("target", "family", "is_systematic", "is_said"),
    [
        ("etcd", "power", False, True),
        ("etcd", "power", True, False),
        ("etcd", "kill", False, False),
        ("raft", "power", False, False),
    ],
)
def test_mild_crashes_are_named_if_a_program_has_lost_power(
    target: str, family: str, is_systematic: bool, is_said: bool
) -> None:
    experiment = planned(target, nemeses=[family], is_systematic=is_systematic)
    script = Script().op(1).fault(f"{family}-1", 2, 3, ["n1"])
    assert ("power losses spared /tmp" in assumed(experiment, script)) is is_said


@pytest.mark.parametrize(("promised", "is_said"), [("replicas-agree", True), ("no-crash", False)])
def test_unread_standbys_are_named_for_any_claim_if_the_target_promises_that_they_agree(
    monkeypatch: pytest.MonkeyPatch, promised: str, is_said: bool
) -> None:
    experiment = planned("redis", workload="set", expect=["no-crash"], compares_copies=False)
    monkeypatch.setattr(experiment.target, "claims", [Claim.of("own", promised, workload="set", nemeses=())])
    assert ("did not compare the servers' own copies" in assumed(experiment, Script().op(1))) is is_said


def test_the_probe_of_an_earlier_release_is_named(monkeypatch: pytest.MonkeyPatch) -> None:
    experiment = planned("redis", workload="set", expect=["set-final"])
    monkeypatch.setattr(experiment.target, "claim_reasons", [OUTDATED_PROBE])
    assert assumed(experiment, Script().op(1)).startswith("an earlier release probed the servers")


def test_a_failure_without_patience_says_that_a_node_may_only_lag() -> None:
    experiment = planned("raft", workload="set", expect=["set-full"], patience=0)
    script = Script().op(1, f="add", value=7).phase("settle", 4).phase("final", 5)
    history = script.op(6, "n2", value=[]).op(7, "n1", value=[7]).history()
    [verdict] = corrections.with_assumptions(experiment.judge(history), experiment, history, Path())
    assert verdict.verdict is Verdict.FAIL and "the node may only lag" in verdict.why
