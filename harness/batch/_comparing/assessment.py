# mypy: disallow-any-explicit
"""Labels a target from all of its runs. One violation refutes a property, but only a test confirms it."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from splitbrain.harness.batch._comparing import availability
from splitbrain.harness.batch._comparing.all_runs import AllRuns, ExtraRuns, conditions, is_extra, is_quick
from splitbrain.harness.batch._comparing.figure import Certainty, Figure
from splitbrain.harness.batch._comparing.finding import Finding, Stance, Status
from splitbrain.harness.batch._comparing.regions import ASKED_MIN
from splitbrain.harness.batch._comparing.rules import NEEDING_AGREEMENT, STRICT_MODELS
from splitbrain.harness.batch._comparing.visibility import NEVER_VISIBLE
from splitbrain.harness.batch._comparing.wording import SINGLE_SERVER
from splitbrain.harness.contracts._documents.comparison import RunFigures, TargetFigures
from splitbrain.harness.contracts._documents.fields import VerdictName
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.judging._impact.ladder import WRITES_LOST
from splitbrain.harness.judging._models.consistency_models import LADDER, Rung

DIVERGED = "its copies did not agree again"
_MAY_HAVE_DIVERGED = "its nodes' final reads differed, so its copies may not agree again"


@dataclass(frozen=True, slots=True)
class Assessment:
    """The findings follow from the pooled `figures`. The `runs` add where a fact was seen, and what was not tested."""

    figures: TargetFigures
    runs: AllRuns

    def to_json(self) -> TargetFigures:
        consistent, available = self._consistent(), self._available()
        if available.holds and not consistent.is_refuted and not self.figures["rule"]["is_invariant"]:
            # No store is both, so its clients reached the other side, or the runs missed the price.
            available = Finding(
                Status.UNTESTED, "both sides were served without a violation, so no client may have been cut off"
            )
        planned = AllRuns(self.runs.planned, ExtraRuns(omitted="they have other faults"))
        in_plan = _PlanAssessment(self.figures, planned)
        of_models = in_plan if self.figures.get("is_single_server") else self
        return {
            "stance": self._stance(consistent, available).value,
            "consistent": consistent.to_json(),
            "consistent_in_plan": in_plan._consistent().to_json(),
            "available": available.to_json(),
            "model_results": {rung.name: of_models._model(rung).to_json() for rung in LADDER},
            "outage": self._outage,
        }

    def verdicts(self) -> dict[str, VerdictName]:
        """Returns the worst verdict on each model that was checked."""
        verdicts: dict[str, VerdictName] = {}
        for rung in LADDER:
            checking = self.checking(rung.name)
            if self._refutation(rung):
                verdicts[rung.name] = Verdict.FAIL.value
            elif checking and all(rung.name in _models(run) for run in checking):
                verdicts[rung.name] = Verdict.worst(Verdict(_models(run)[rung.name]) for run in checking).value
        return verdicts

    def strongest(self) -> tuple[str | None, str | None]:
        """Returns the strongest model that is neither refuted nor undecided, and why a stronger one is undecided."""
        verdicts, undecided = self.verdicts(), None
        for rung in LADDER:
            if verdicts.get(rung.name) in (None, Verdict.FAIL.value):
                continue
            doubts = self._doubts(rung)
            if not doubts:
                return rung.name, undecided
            undecided = undecided or doubts[0]
        return None, undecided

    def checking(self, model: str | None) -> list[RunFigures]:
        """Returns the runs that can confirm a model. Any run can refute it.

        An application's workload checks few models, so the workload that shows its losses checks the others.
        """
        candidates = [self.runs.of_own_workload]
        if self.figures["rule"]["is_invariant"]:
            candidates.append(self.runs.of_other_workloads)
        return next((runs for runs in candidates if any(model in _models(run) for run in runs)), [])

    @property
    def _outage(self) -> str:
        return next((_placed(run, run["outage"]) for run in self.runs.recorded if run["outage"]), "")

    @property
    def _loss(self) -> str:
        return next((_placed(run, WRITES_LOST) for run in self.runs.recorded if run["lost_writes"]), "")

    @property
    def _divergence(self) -> str:
        return next((_placed(run, DIVERGED) for run in self.runs.recorded if run["converged"] is False), "")

    @property
    def _emptiness(self) -> str:
        return NEVER_VISIBLE if self.figures["writes_became_visible"] is False and not self._outage else ""

    def _stance(self, consistent: Finding, available: Finding) -> Stance:
        if self._outage:
            return Stance.OUTAGE
        if available.holds:
            return Stance.AP
        if self._divergence:
            return Stance.NEITHER
        if Status.UNTESTED in (consistent.status, available.status):
            return Stance.NOT_TESTED
        return Stance.CP if consistent.holds else Stance.NEITHER

    def _consistent(self) -> Finding:
        rule, own = self.figures["rule"], self.runs.of_own_workload
        if not rule["is_invariant"]:
            return self._model(next(rung for rung in LADDER if rung.name == rule["words"]))
        for run in own:
            if run["invariant"] and run["invariant"]["verdict"] == Verdict.FAIL.value:
                return Finding(Status.REFUTED, _placed(run, run["invariant"]["why"]))
        if why := self._emptiness:
            return Finding(Status.REFUTED, why)
        for run in self.runs.of_other_workloads:
            if run["lost_writes"]:
                return Finding(Status.REFUTED, _placed(run, WRITES_LOST))
        invariants = [run["invariant"] for run in own if run["invariant"]]
        doubts = [invariant["why"] for invariant in invariants if invariant["verdict"] != Verdict.PASS.value]
        doubts += filter(None, [self._divergence])
        if rule["hides_losses"] and not self.runs.of_other_workloads and not self.runs.extra.omitted:
            doubts.append("the invariant survives a lost write, and the target has no workload set to show one")
        return self._unrefuted(doubts)

    def _model(self, rung: Rung) -> Finding:
        if why := self._refutation(rung):
            return Finding(Status.REFUTED, why)
        recorded, verdicts = self.runs.recorded, self.verdicts()
        if recorded and rung.name not in verdicts:
            return Finding(Status.UNTESTED, f"the workload {self.figures['workload']} cannot test it")
        return self._unrefuted(self._doubts(rung))

    def _doubts(self, rung: Rung) -> list[str]:
        """Returns the reasons why a model that no run refuted is undecided, whichever faults the runs had."""
        recorded, verdicts = self.runs.recorded, self.verdicts()
        doubts = [run["doubts"][rung.name] for run in self.checking(rung.name) if rung.name in run["doubts"]]
        is_implied = any(verdicts.get(model) == Verdict.PASS.value for model in STRICT_MODELS)
        losses = [Figure.of(run, "lost_writes") for run in recorded]
        if rung.keeps_writes and not is_implied and all(lost.certainty is not Certainty.MEASURED for lost in losses):
            doubts += [lost.why for lost in losses]
        if not rung.allows_losses:  # a later write hid the loss, or its workload could not check this model
            doubts += filter(None, [self._loss])
        if rung.name in NEEDING_AGREEMENT and self._available().holds:
            doubts.append("no store that serves both sides keeps it, so the runs missed the violation")
        return [*filter(None, [self._emptiness]), *doubts]

    def _refutation(self, rung: Rung) -> str:
        if not self.checking(rung.name):
            return ""
        is_strict = rung.name in STRICT_MODELS
        for run in self.runs.recorded:
            if _models(run).get(rung.name) == Verdict.FAIL.value:
                return _placed(run, run["anomalies"].get(rung.name, "a violation"))
            if is_strict and Verdict.FAIL.value in map(_models(run).get, STRICT_MODELS):
                return _placed(run, "another strict model was violated")
        reasons = [self._loss, self._emptiness] if is_strict or rung.keeps_writes else []
        if is_strict or "converges" in rung.checkers:
            reasons.append(self._divergence)
        return next(filter(None, reasons), "")

    def _unrefuted(self, doubts: Sequence[str]) -> Finding:
        reasons = [*self._problems(), *filter(None, [self._outage]), *doubts, *self._gaps()]
        return Finding(Status.UNTESTED, reasons[0]) if reasons else Finding(Status.TESTED)

    def _problems(self) -> Iterator[str]:
        for run in (*self.runs.planned, *self.runs.extra.runs):
            if run["problem"] or run["models"] is None:
                yield _placed(run, run["problem"] or "nothing was recorded")

    def _gaps(self) -> Iterator[str]:
        """Yields a reason for each workload that was needed, and of which no run was a test."""
        recorded, omitted = self.runs.recorded, self.runs.extra.omitted
        if self.figures.get("is_single_server"):
            yield SINGLE_SERVER
        if omitted and not self.figures["is_partitioned"]:
            yield f"no run had a partition; {omitted}"
        for workload in dict.fromkeys(run["workload"] for run in recorded):
            gaps = [run["gap"] for run in recorded if run["workload"] == workload and not is_quick(run)]
            if all(gaps):
                yield "; ".join(filter(None, [gaps[-1], omitted]))
        if omitted:
            yield f"this workload can hide a lost write; {omitted}"

    def _available(self) -> Finding:
        """Answers count only if they come from a store: one that keeps writes, and whose copies meet again."""
        if why := self._outage or self._emptiness:
            return Finding(Status.REFUTED, why)
        if self.figures.get("is_single_server"):
            return Finding(Status.UNTESTED, SINGLE_SERVER)
        finding = availability.judged(self.figures["sides"], self.figures["nouns"])
        if finding.is_refuted:
            run = next(run for run in self.runs.for_availability if any(run["sides"].values()))
            return Finding(Status.REFUTED, _placed(run, finding.why))
        if why := self._divergence:
            return Finding(Status.REFUTED, f"it served both sides, but {why}" if finding.holds else why)
        doubts = (_placed(run, _MAY_HAVE_DIVERGED) for run in self.runs.recorded if run.get("may_have_diverged"))
        problem = next(self._problems(), "") or next(doubts, "")
        return Finding(Status.UNTESTED, problem) if problem else finding


class _PlanAssessment(Assessment):
    """Confirms a guarantee only for the faults that the plan applied, and so needs no partition."""

    def _gaps(self) -> Iterator[str]:
        with_faults = [run for run in self.runs.recorded if run["faults"]]
        if not with_faults:
            yield "no fault was confirmed"
        if sum(run["served_writes"] for run in with_faults) < ASKED_MIN:
            yield "too few writes were served"
        for family, nodes in self.figures["unrestarted"].items():
            if nodes:
                yield f"no {family} fault hit {', '.join(nodes)} after the first writes: raise --time or --seeds"
        if self.figures["rule"]["hides_losses"]:
            yield "the invariant survives a lost write, so compare with --workload set"


def _models(run: RunFigures) -> dict[str, VerdictName]:
    return run["models"] or {}


def _placed(run: RunFigures, fact: str) -> str:
    """Says where a fact was seen, unless that was under the plan's own partitions."""
    is_usual = not is_extra(run) and (run["is_partitioned"] or run["models"] is None)
    return fact if is_usual else f"{fact}, {conditions([run])}"
