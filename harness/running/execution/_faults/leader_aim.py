"""Records how well the leader was known, for a nemesis that the plan aims at leaders or followers.

Without a leader, a random node stands in. The rule for a pass must know that, because it is not what was asked for.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

from splitbrain.harness.contracts._draws.parameters import LED, is_led
from splitbrain.harness.contracts.optional_attributes import OfTarget
from splitbrain.harness.judging._pass_rule.planned import INFERRED, LEADER, RANDOM, UNKNOWN
from splitbrain.harness.running.execution._faults.injector import FaultInjector
from splitbrain.harness.running.planning._nemeses.aiming import TURNS

if TYPE_CHECKING:
    from splitbrain.harness.contracts.cluster import Cluster
    from splitbrain.harness.contracts.nemesis import Nemesis
    from splitbrain.harness.contracts.operation import Operation
    from splitbrain.harness.contracts.target import Target
    from splitbrain.harness.running.execution._faults.active_faults import InForce
    from splitbrain.harness.running.execution._faults.primaries import PrimaryWatch
    from splitbrain.harness.running.execution._observing.traffic import InferredLeaders
    from splitbrain.harness.running.planning._resolving.experiment import Experiment
    from splitbrain.harness.running.planning.plan import Plan


def asks_for_leader(family: str, plan: Plan) -> bool:
    """Returns whether the plan's author, and not a search or a recording, aims a fault of a family by the leader."""
    if plan.extend or len(plan.node_names) == 1:
        return _needs_leader(family, plan)
    return any(group in LED for group in groups_of(family, plan, with_recorded=False))


def groups_of(family: str, plan: Plan, *, with_recorded: bool = True) -> list[Any]:
    """Returns the choices of nodes, such as `minority`, that a plan gives the faults of a family."""
    listed = [nemesis.options for nemesis in plan.nemeses if nemesis.name == family]
    turns = [turn for options in listed for turn in options.get(TURNS) or ()]
    entries = [entry for entry in plan.script if entry.family == family]
    scripted = [entry.options for entry in entries if with_recorded or entry.draw is None]
    aims = [options.get(name) for options in (*listed, *turns, *scripted) for name in ("targets", "grudges")]
    return [group for aim in aims for group in (aim if isinstance(aim, list | tuple) else [aim])]


def _needs_leader(family: str, plan: Plan) -> bool:
    """Returns whether the plan aims every fault of a family by the leader, and there is a choice of nodes.

    A search, whose plans have `extend`, draws random lists of choices also for systems that have no leader.
    """
    aims: list[Any] = list(LED)
    if not plan.extend:
        aims += [[group] for group in LED]
    options = next((nemesis.options for nemesis in plan.nemeses if nemesis.name == family), {})
    return len(plan.node_names) > 1 and (options.get("targets") in aims or options.get("grudges") in aims)


class KnownLeaders:
    """A callable that returns the current leaders. `doubt` is empty from the target's first report of one.

    `watch` receives the target's reports.
    """

    def __init__(self, target: Target, cluster: Cluster, inferred: InferredLeaders | None, watch: PrimaryWatch) -> None:
        self._watch = watch
        self._target = target
        self._cluster = cluster
        self._inferred = inferred
        self.doubt = UNKNOWN

    async def __call__(self) -> Sequence[str]:
        leaders = await (self._inferred() if self._inferred else self._target.primaries(self._cluster))
        if leaders:
            is_inferred = self._inferred is not None and not self._inferred.is_reported
            self.doubt = INFERRED if is_inferred or OfTarget(self._target).infers_leader else ""
            if not self.doubt:
                self._watch.note(leaders)
        return leaders


class LeaderInjector(FaultInjector):
    """An injector that records any doubt about the leader with each fault."""

    def __init__(
        self, nemesis: Nemesis, cluster: Cluster, experiment: Experiment, in_force: InForce, leaders: KnownLeaders
    ) -> None:
        super().__init__(nemesis, cluster, experiment.target, in_force, leaders, experiment.plan.await_recovery)
        self._known = leaders
        self._accepts_any_node = not _needs_leader(nemesis.family, experiment.plan)

    async def perform(self, op: Operation) -> dict[str, Any]:
        done = await super().perform(op)
        drawn = op.value.get("draw", {})  # a script or a turn may have replaced the nemesis's targets
        if self._known.doubt and is_led(drawn) and done.get("resolved"):
            is_random = self._known.doubt == UNKNOWN and self._accepts_any_node
            done["resolved"][LEADER] = RANDOM if is_random else self._known.doubt
        return done
