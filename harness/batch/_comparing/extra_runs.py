# mypy: disallow-any-explicit
"""Makes the experiments that a label needs, if the plan did not (see `evidence`)."""

from __future__ import annotations

from collections.abc import Callable, Generator, Sequence
from dataclasses import dataclass
from pathlib import Path

from splitbrain.harness.batch._comparing import comparison, plans
from splitbrain.harness.batch._comparing.all_runs import ExtraRuns
from splitbrain.harness.batch._comparing.evidence import Gap
from splitbrain.harness.batch._comparing.finding import Finding
from splitbrain.harness.batch._comparing.pooling import pooled
from splitbrain.harness.batch._experiments import conduct
from splitbrain.harness.batch.campaign._situations.catalogue import PRIMARY_CUT_OFF
from splitbrain.harness.contracts._documents.comparison import FindingName, RunFigures
from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.running.planning._resolving.experiment import Experiment, resolve
from splitbrain.harness.running.planning.plan import Plan, PluginSpec

_Runs = Generator[Plan, RunFigures]


class _NothingToLearn(Exception):
    """A run ended with an error or an outage, as further ones would."""


def needed(plan: Plan, runs: Sequence[RunFigures]) -> list[PluginSpec]:
    """Returns the workloads that must still be tested after the plan's own runs, before consistency can hold."""
    if all(run["models"] is None for run in runs):
        return []
    own = [plan.workload] if all(run["gap"] for run in runs) else []
    for_losses = plans.loss_workload(resolve(plan))
    return [*own, for_losses] if for_losses else own


def execute(
    plan: Plan, planned: Sequence[RunFigures], runs_root: Path, tell: Callable[[tuple[str, float]], None]
) -> ExtraRuns:
    """Executes the runs that a contender needs after its `planned` ones. They end with an error or an outage."""
    return conduct(experiment(plan, planned), lambda extra: comparison.measured_again(extra, runs_root, tell))


def experiment(plan: Plan, planned: Sequence[RunFigures]) -> Generator[Plan, RunFigures, ExtraRuns]:
    """Yields the plan of each extra run, and receives its figures."""
    if all(run["models"] is None or run["outage"] for run in planned):
        return ExtraRuns()
    runs: list[RunFigures] = []
    try:
        yield from _Inquiry(resolve(plan), planned, runs).experiments()
    except _NothingToLearn:
        pass
    except UsageError as problem:
        return ExtraRuns(runs, f"an extra run is impossible: {problem}" if needed(plan, planned) else "")
    return ExtraRuns(runs)


@dataclass(frozen=True, slots=True)
class _Inquiry:
    """Chooses each next run from what is known so far, and adds its figures to `runs`."""

    contender: Experiment
    planned: Sequence[RunFigures]
    runs: list[RunFigures]

    def experiments(self) -> _Runs:
        if self._finding("consistent").is_refuted:
            yield from self._for_inconsistent()
            return
        own = self.contender.plan.workload
        gaps = {run["gap"] for run in self.planned}
        if None not in gaps and not (Gap.FAILOVER in gaps and plans.has_full_cuts(self.contender)):
            yield from self._each_node_cut(own)
            gaps.add(self._last_gap)
        if self._may_be_cp() and (brief := plans.brief_cuts(self.contender)):
            self._add((yield brief), "repeated reads across brief cuts")
        is_slow = None not in gaps and Gap.FAILOVER in gaps and not self._finding("consistent").is_refuted
        if is_slow:
            yield from self._for_slow_failover()
        yield from self._for_losses(is_slow=is_slow)
        if self._may_be_cp() and not is_slow and plans.fails_over_quickly(self.contender, self.planned):
            self._add((yield plans.failovers(self.contender)), "quick failovers")

    def _for_inconsistent(self) -> _Runs:
        """Yields the runs that show whether the target loses writes, and whether it serves any node that is cut off."""
        yield from self._for_losses(is_slow=False)
        was_each_cut = any(run["gap"] in (None, Gap.FAILOVER) for run in self.planned)
        available = self._finding("available")
        if not available.is_refuted and not (available.holds and was_each_cut):
            yield from self._each_node_cut(self.contender.plan.workload)

    def _for_slow_failover(self) -> _Runs:
        """Waits for the failover of a known primary. If that is no test, any node may be a leader."""
        is_led = all(run["failovers"] is not None for run in self.planned)
        if is_led:
            yield from self._primary_cut_off(plans.contended_failover(self.contender))
        if not is_led or self._last_gap:
            yield from self._each_node_cut(self.contender.plan.workload, is_long=True)

    def _for_losses(self, *, is_slow: bool) -> _Runs:
        """Yields the campaign's situation, and then the cuts of each node if that may have missed the leader."""
        workload = plans.loss_workload(self.contender)
        if workload is None or any(run["lost_writes"] for run in (*self.planned, *self.runs)):
            return
        yield from self._primary_cut_off(plans.primary_cut_off(self.contender, workload))
        if self._last_gap:
            yield from self._each_node_cut(workload, is_long=is_slow)
        if self._last_gap == Gap.FAILOVER and not is_slow and not self._finding("consistent").is_refuted:
            yield from self._each_node_cut(workload, is_long=True)

    def _primary_cut_off(self, plan: Plan) -> _Runs:
        """Other runs cut off the followers. If no primary is known, this one is a test only if it shows a loss."""
        run = yield plan
        name = "one node cut off" if run["failovers"] is None else PRIMARY_CUT_OFF.label
        gap = None if run["gap"] == Gap.FOLLOWERS or run["lost_writes"] else run["gap"]
        self._add(run | {"situation": PRIMARY_CUT_OFF.name, "gap": gap}, name)

    def _each_node_cut(self, workload: PluginSpec, *, is_long: bool = False) -> _Runs:
        with_followers = not is_long and not self._finding("available").is_refuted
        plan = plans.each_node_cut(self.contender, workload, is_long=is_long, with_followers=with_followers)
        name = f"each node cut off for {plan.script[0].lasts:g} s"
        wait = ", the leader after a wait for a failover" if plan.failover_waits else ""
        self._add((yield plan), name + wait, cuts_each_node=True)

    def _add(self, run: RunFigures, name: str, *, cuts_each_node: bool = False) -> None:
        self.runs.append(run | {"experiment": name, "cuts_each_node": cuts_each_node})
        if run["models"] is None or run["problem"] or run["outage"]:
            raise _NothingToLearn

    @property
    def _last_gap(self) -> str | None:
        return self.runs[-1]["gap"]

    def _may_be_cp(self) -> bool:
        return not self._finding("consistent").is_refuted and not self._finding("available").holds

    def _finding(self, name: FindingName) -> Finding:
        return Finding.of(pooled("", self.planned, ExtraRuns(self.runs))[name])
