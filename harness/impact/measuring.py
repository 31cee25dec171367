# mypy: disallow-any-explicit
"""Computes the figures of a run from its history, each once, with their proofs."""

from bisect import bisect_left
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from typing import TYPE_CHECKING

from pydantic import ConfigDict

from splitbrain.harness.basics.json_types import Json, JsonObject, required_except
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.checker import Anomaly, AnomalyDocument, Loss, Result
from splitbrain.harness.contracts.target import detached_nodes
from splitbrain.harness.documents.run import RefusedClientsDocument
from splitbrain.harness.history.faults import phase_marks
from splitbrain.harness.impact.figures import Impact
from splitbrain.harness.impact.losses import loss_duration_s, loss_of, recorded_rivals, rivals_seen_by_clients
from splitbrain.harness.impact.models import CONVERGES, Ladder, agreement_of, only_tried
from splitbrain.harness.impact.outage import Outage, longest_outage, outages, refused_clients, why_unmeasurable
from splitbrain.harness.impact.writes import Write, has_restart_since, why_writes_are_unknown, writes_of
from splitbrain.harness.verdicts.coverage import true_refusals
from splitbrain.harness.verdicts.failovers import failovers
from splitbrain.harness.verdicts.judge import Checks
from splitbrain.harness.verdicts.models import expectations_of
from splitbrain.harness.verdicts.stalls import LONG_STALL_NS, MATERIAL_SHARE, Stalls

if TYPE_CHECKING:
    from splitbrain.harness.history.history import History


_HOLDS = {Verdict.PASS: True, Verdict.FAIL: False}

_STRICT = ("linearizable", "strict-serializable")

Correct = Callable[[Mapping[str, tuple[Json, Result]]], dict[str, Result]]
"""Applies a run's corrections to named results, each of which comes with its expectation."""


def _unchanged(results: Mapping[str, tuple[Json, Result]]) -> dict[str, Result]:
    return {name: result for name, (_, result) in results.items()}


class Facts:
    """What one history shows. Each fact is computed when it is first needed.

    Unless the run `has_waited` for slow replicas, a write that may only be late is not lost, and copies that still
    differ have not diverged. A system that `has_one_node` cannot get back a write that it lacks after a restart.
    """

    def __init__(
        self, checks: Checks, *, has_waited: bool, has_one_node: bool = False, correct: Correct = _unchanged
    ) -> None:
        self.correct = correct
        self.checks = checks
        self.history = checks.history
        self.ladder = Ladder(checks, lambda: self.loss, lambda: self.agreement)
        self._has_waited = has_waited
        self._has_one_node = has_one_node

    @cached_property
    def models(self) -> dict[str, Result]:
        """The result of every model that applies, strongest first."""
        workload, results = self.checks.workload, self.ladder.results()
        return self.correct({name: (expectations_of(name, workload)[0], result) for name, result in results.items()})

    @cached_property
    def writes(self) -> list[Write]:
        return writes_of(self.history)

    @cached_property
    def loss(self) -> Loss:
        loss = loss_of(self.checks)
        if not loss.may_be_late or self._has_waited:
            return loss
        if self._has_one_node and loss.events and has_restart_since(self.history, min(loss.events)):
            return loss
        return Loss(None, f"{loss.count:,} acknowledged writes were still missing, but the run did not wait for them")

    @cached_property
    def why_writes_are_unknown(self) -> str:
        return why_writes_are_unknown(self.history)

    @cached_property
    def why_outage_is_unknown(self) -> str:
        return why_unmeasurable(self.history, self.loss) or self._why_stalls_hide_outage()

    @cached_property
    def outage(self) -> Outage | None:
        return None if self.why_outage_is_unknown else longest_outage(self._outages)

    @cached_property
    def refused_clients(self) -> list[RefusedClientsDocument] | None:
        if self.why_writes_are_unknown or not self.writes or self._why_stalls_hide_outage():
            return None
        return refused_clients(self.history, self.writes, self._true_refusals)

    @cached_property
    def _true_refusals(self) -> Collection[int]:
        return true_refusals(self.history, self.checks.workload)

    @cached_property
    def _stalls(self) -> Stalls:
        return Stalls.of(self.history)

    @cached_property
    def _outages(self) -> list[Outage]:
        found = outages(self.history, self.writes, self.loss.events, self._true_refusals)
        if not self._stalls:
            return found
        return [replace(outage, stalled_ns=self._stalls.lost_ns(outage.start_ns, outage.end_ns)) for outage in found]

    def _why_stalls_hide_outage(self) -> str:
        """Nobody knows whether the system would have served in a stall, so the figure must not depend on that."""
        certain = longest_outage(self._outages) if self._stalls else None
        if certain is None:
            return ""
        possible = max(self._outages, key=lambda outage: outage.end_ns - outage.start_ns)
        doubtful_ns = possible.end_ns - possible.start_ns - certain.seconds * 1e9
        is_hidden = doubtful_ns >= max(LONG_STALL_NS, MATERIAL_SHARE * certain.seconds * 1e9)
        return str(self._stalls.between(possible.start_ns, possible.end_ns)) if is_hidden else ""

    @cached_property
    def agreement(self) -> Result:
        result = self._agreement_by_the_rule()
        return self.correct({CONVERGES: ("replicas-agree", result)})[CONVERGES] if result.anomalies else result

    def _agreement_by_the_rule(self) -> Result:
        """The final reads of a linearizable store differ if an indeterminate write takes effect between them."""
        result = agreement_of(self.checks, has_waited=self._has_waited)
        if result.verdict is not Verdict.FAIL or not all(map(self._is_between_clients, result.anomalies)):
            return result
        strict = [rung for rung in self.ladder.rungs if set(rung.checkers).intersection(_STRICT)]
        return Result(Verdict.PASS, CONVERGES) if any(_is_pass(self.ladder.checked(one)) for one in strict) else result

    @cached_property
    def rivals(self) -> Sequence[str]:
        """The nodes that still act as the primary, if a replaced one that serves clients is among them."""
        has_diverged = self.agreement.verdict is Verdict.FAIL
        rivals = recorded_rivals(self.history) or (rivals_seen_by_clients(self.history) if has_diverged else [])
        served = [node for node in rivals if node not in detached_nodes(self.history)]
        return served if len(served) > 1 else []

    def _is_between_clients(self, difference: Anomaly) -> bool:
        indices, processes = self.history.column("index"), self.history.column("process")
        return bool(difference.ops) and all(processes[bisect_left(indices, event)] >= 0 for event in difference.ops)


class RunImpact(Impact):  # type: ignore[explicit-any]  # in Pydantic's base class
    """The figures of a run with their evidence, by `outage`, `lost_writes`, `replicas_agree` or the name of a model."""

    model_config = ConfigDict(
        json_schema_extra=required_except("outage_share", "refused_clients", "loss_duration_s", "rival_primaries")
    )

    proofs: dict[str, AnomalyDocument]
    doubts: dict[str, str]
    """Why a figure is missing, undecided, or a lower bound."""


@dataclass(frozen=True, slots=True)
class Measurement:
    """The `figures` of a run, and the `facts` behind them.

    `proofs` maps `outage`, `lost_writes`, `replicas_agree` and the name of each refuted model to an example. `doubts`
    maps the same names to the reason why a figure is open, or only a lower bound.
    """

    figures: Impact
    proofs: Mapping[str, Anomaly]
    doubts: Mapping[str, str]
    facts: Facts | None = field(default=None, compare=False, repr=False)

    def __reduce__(self) -> tuple[type[Measurement], tuple[object, ...]]:
        """Leaves out the facts, because their history cannot pass to another process."""
        return Measurement, (self.figures, self.proofs, self.doubts)

    def to_json(self) -> JsonObject:
        proofs = {name: proof.to_json() for name, proof in self.proofs.items()}
        return {**self.figures.model_dump(mode="json"), "proofs": proofs, "doubts": dict(self.doubts)}

    def undecided(self, why: str) -> Measurement:
        """Returns only what is certain in a run that lacks the evidence for a pass: it keeps no model."""
        unproven = [name for name, holds in self.figures.models.items() if holds]
        models = self.figures.models | dict.fromkeys(unproven)
        doubts = {**self.doubts, **dict.fromkeys(unproven, why)}
        return replace(self, figures=self.figures.model_copy(update={"models": models}), doubts=doubts)


def measure_run(facts: Facts, *, with_models: bool) -> Measurement:
    """Measures a run. Its models hold only if it also has the evidence for a pass, which the caller decides."""
    loss, outage = facts.loss, facts.outage
    models = only_tried(facts.models, facts.checks, loss) if with_models else {}
    changes = failovers(facts.history)
    acknowledged = sum(write.steps for write in facts.writes if write.is_acknowledged)
    figures = Impact(
        failovers=None if changes is None else len(changes),
        outage_s=outage.seconds if outage else None,
        is_outage_open=bool(outage and outage.is_open),
        outage_share=_share_of_keys(outage, loss),
        refused_clients=facts.refused_clients,
        acknowledged_writes=None if facts.why_writes_are_unknown and loss.count is None else acknowledged,
        lost_writes=loss.count,
        loss_duration_s=loss_duration_s(facts.history, facts.writes, loss),
        is_loss_exact=loss.is_exact,
        replicas_agree=_HOLDS.get(facts.agreement.verdict),
        rival_primaries=tuple(facts.rivals),
        models={name: _HOLDS.get(result.verdict) for name, result in models.items()},
    )
    results = {"replicas_agree": facts.agreement, **models}
    examples = {
        "outage": outage.proof(facts.history) if outage else None,
        "lost_writes": loss.example,
        **{name: next(iter(one.anomalies), None) for name, one in results.items() if one.verdict is Verdict.FAIL},
    }
    doubts = {name: one.why for name, one in results.items() if one.verdict is Verdict.INCONCLUSIVE}
    if facts.why_outage_is_unknown:
        doubts["outage"] = facts.why_outage_is_unknown
    if loss.why:
        doubts["lost_writes"] = loss.why
    return Measurement(figures, {name: proof for name, proof in examples.items() if proof}, doubts, facts)


def has_waited(history: History, patience_s: float) -> bool:
    """Returns whether the last final reads began only after the time that a plan allows for slow replicas."""
    marks = phase_marks(history)
    if not patience_s or "settle" not in marks or "final" not in marks:
        return False
    return marks["final"].time - marks["settle"].time >= round(patience_s * 1e9)


def _share_of_keys(outage: Outage | None, loss: Loss) -> float | None:
    """If some losses may be hidden, the other keys may only seem to have been served."""
    may_hide_losses = bool(loss.count) and not loss.is_exact
    return outage.share if outage and not may_hide_losses else None


def _is_pass(result: Result | None) -> bool:
    return result is not None and result.verdict is Verdict.PASS
