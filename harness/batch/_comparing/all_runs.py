# mypy: disallow-any-explicit
"""All runs of one target: the body of evidence, and the rule for which of them speak for each kind of figure.

A label rests on all runs, but a figure on one experiment: the plan with all its seeds, or a single extra run.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass

from splitbrain.harness.batch._comparing import availability
from splitbrain.harness.batch._comparing.figure import Certainty, Figure, number_at
from splitbrain.harness.batch._comparing.wording import under
from splitbrain.harness.contracts._documents.comparison import RunFigures


@dataclass(frozen=True, slots=True)
class ExtraRuns:
    """The results of a target's extra runs. `omitted` says why a run that was needed is missing."""

    runs: Sequence[RunFigures] = ()
    omitted: str = ""


@dataclass(frozen=True, slots=True)
class AllRuns:
    """The properties return only runs that recorded a history."""

    planned: Sequence[RunFigures]
    extra: ExtraRuns

    @property
    def recorded(self) -> list[RunFigures]:
        return [run for run in (*self.planned, *self.extra.runs) if run["models"] is not None]

    @property
    def of_plan(self) -> list[RunFigures]:
        """The runs that have the same load for all contenders, and so give the latencies."""
        return [run for run in self.recorded if not is_extra(run)]

    @property
    def of_own_workload(self) -> list[RunFigures]:
        return [run for run in self.recorded if run["workload"] == self.planned[0]["workload"]]

    @property
    def of_other_workloads(self) -> list[RunFigures]:
        return [run for run in self.recorded if run["workload"] != self.planned[0]["workload"]]

    def selected(self, *, is_partitioned: bool) -> AllRuns:
        planned = [run for run in self.planned if run["is_partitioned"] == is_partitioned]
        return AllRuns(planned, ExtraRuns([run for run in self.extra.runs if run["is_partitioned"] == is_partitioned]))

    @property
    def for_availability(self) -> list[RunFigures]:
        """The first experiment in which a side was not served, or else the first in which both were."""
        cuts = [[run] for run in self.of_own_workload if run.get("cuts_each_node")]

        def weight(runs: Sequence[RunFigures]) -> tuple[bool, ...]:
            finding = availability.judged(availability.total([run["sides"] for run in runs]), {})
            return finding.is_refuted, finding.holds, any(run["is_partitioned"] for run in runs)

        return max([self.of_plan, *cuts], key=weight)

    @property
    def for_recovery(self) -> list[RunFigures]:
        """The plan's runs, unless an extra run had an outage. Its low rate would otherwise distort the time."""
        return self._showing(lambda run: bool(run["outage"])) or self.of_plan

    @property
    def for_agreement(self) -> list[RunFigures]:
        diverging = self._showing(lambda run: run["converged"] is False)
        return diverging or self._showing(lambda run: bool(run["converged"])) or self.of_plan

    @property
    def for_own_counts(self) -> list[RunFigures]:
        return self._showing(lambda run: sum(filter(None, run["figures"].values()))) or self.of_plan

    def for_damage(self, *path: str) -> list[RunFigures]:
        """Returns the experiment that showed a kind of damage, or else one that could have, but did not."""
        showing = self._showing(lambda run: number_at(run, *path) or 0)
        exact = self._showing(lambda run: not is_quick(run) and Figure.of(run, *path).certainty is Certainty.MEASURED)
        return showing or exact or self.of_plan

    def _showing(self, amount: Callable[[RunFigures], float]) -> list[RunFigures]:
        """Returns the plan's runs if one of them shows something, or else the extra run that shows the most, if any."""
        if any(map(amount, self.of_plan)):
            return self.of_plan
        showing = list(filter(amount, self.recorded))
        return [max(showing, key=amount)] if showing else []


def is_extra(run: RunFigures) -> bool:
    return "experiment" in run


def is_quick(run: RunFigures) -> bool:
    """Returns whether the faults followed each other so quickly that the run can only refute consistency."""
    return is_extra(run) and not run["cuts_each_node"] and "situation" not in run


def conditions(runs: Sequence[RunFigures]) -> str:
    """Names the runs of one experiment: an extra run by its workload and faults, and the plan's by their faults."""
    if is_extra(runs[0]):
        return f"in an extra run of {runs[0]['workload']}, {runs[0]['experiment']}"
    faults = {family for run in runs for family in run["faults"]}
    parts = [under(faults)] if faults else []
    calm = [run for run in runs if not run["faults"]]
    if calm:
        parts.append("without confirmed faults" if any(run["unconfirmed_faults"] for run in calm) else "without faults")
    return " and ".join(parts)
