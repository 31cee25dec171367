"""Makes the observations that claims with a time limit need after the last heal, when the load has ended.

Without them, the verdict would depend on the plan's `settle` time instead of the system.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from splitbrain.harness.contracts.generators import Context, Generator, clients, concat, sleep, time_limit
from splitbrain.harness.contracts.generators import any as in_parallel
from splitbrain.harness.contracts.generators.protocol import NOTHING, Answer, node
from splitbrain.harness.contracts.operation import Operation, Type
from splitbrain.harness.contracts.units import duration_s
from splitbrain.harness.running.execution._faults.after_load import IfConnected
from splitbrain.harness.running.execution._faults.injector import FaultInjector
from splitbrain.harness.running.planning._resolving.experiment import Experiment

JUST_AFTER_S = 0.001
"""A read violates a time limit only if it begins after the deadline, not at it."""

_POLLS_BEYOND = 1.5
"""Nodes are polled for this multiple of their time limit, so that a failed request also follows the deadline."""


def settle_time(experiment: Experiment, injectors: Sequence[FaultInjector]) -> Generator:
    """Returns the generator of the plan's `settle` time. Deadlines that come later are observed by the final reads."""
    workload, settle_s = experiment.workload, experiment.plan.settle
    observations = [
        concat(sleep(limit_s + JUST_AFTER_S), clients(workload.final()))
        for limit_s in sorted(set(_limits_s(experiment, "converges", "catches-up")))
        if limit_s < settle_s
    ]
    if (limit_s := max(_limits_s(experiment, "recovers"), default=0)) and settle_s:
        nodes = frozenset(experiment.system.serving[: experiment.plan.concurrency])
        polls = _UntilAnswered(nodes, clients(workload.final()))
        observations.append(time_limit(min(limit_s * _POLLS_BEYOND, settle_s), polls))
    if not observations:
        return sleep(settle_s)
    return in_parallel(sleep(settle_s), *(IfConnected(injectors, observation) for observation in observations))


def _limits_s(experiment: Experiment, *checkers: str) -> Iterator[float]:
    for claim in experiment.claims:
        limit = claim.expect.options.get("within")
        if claim.expect.name.replace("_", "-") in checkers and limit is not None:
            yield duration_s(limit)


@node
class _UntilAnswered(Generator):
    """Runs `child` until each of the `silent` nodes has answered."""

    silent: frozenset[str]
    child: Generator

    def op(self, ctx: Context) -> Answer:
        op, child = self.child.op(ctx)
        return op, None if child is None else _UntilAnswered(self.silent, child)

    def update(self, ctx: Context, event: Operation) -> Generator:
        silent = self.silent - {event.node} if event.type is Type.OK else self.silent
        return _UntilAnswered(silent, self.child.update(ctx, event)) if silent else NOTHING
