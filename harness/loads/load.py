"""The interface of a load, which drives the system during a run, and the load phase, which adds the faults."""

import asyncio
from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import AbstractContextManager
from dataclasses import dataclass
from itertools import compress
from typing import Any

from splitbrain.harness import generators
from splitbrain.harness.contracts.abilities import IDLE_NS
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.nemesis import ONE_PRIMARY, Nemesis
from splitbrain.harness.contracts.workload import Demand, LoadTraits
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.faults.failover import HeldFaults, OnPlanClock, PlanClock, Requests, Takeovers
from splitbrain.harness.faults.injector import Acknowledging, AfterLoad, FaultInjector, InForce, healing
from splitbrain.harness.faults.primaries import (
    InferredLeaders,
    KnownLeaders,
    LeaderInjector,
    PrimaryWatch,
    asks_for_leader,
    groups_of,
)
from splitbrain.harness.faults.schedules import paced, schedule, when_of
from splitbrain.harness.faults.sweeps import (
    FirstStartInjector,
    HitInjector,
    SetUp,
    SweepInjector,
    TriggerInjector,
    can_hit_first_start,
    has_triggers,
    sweeps,
)
from splitbrain.harness.faults.timing import POLL_NS, Until, timed_faults, timing_of
from splitbrain.harness.generators import (
    Generator,
    clients,
    concat,
    nemesis,
    phases,
    protocol,
    sleep,
    synchronize,
    time_limit,
)
from splitbrain.harness.generators.protocol import Answer, Context, Pending, node
from splitbrain.harness.history.answers import client_answers
from splitbrain.harness.history.faults import family_of
from splitbrain.harness.history.history import History
from splitbrain.harness.history.operation import PHASE, REPLICAS, WRITE, Operation, Type
from splitbrain.harness.interpreter.clients import StandIns
from splitbrain.harness.interpreter.direct_reads import copies_of
from splitbrain.harness.interpreter.journal import Journal, Spawn
from splitbrain.harness.interpreter.scheduler import OperationRecorder
from splitbrain.harness.loads.arrivals import Racing, StandingIn, fixed_arrivals, holding, rereading
from splitbrain.harness.observers.health import WATCHDOG
from splitbrain.harness.observers.live_checks import Recorded
from splitbrain.harness.observers.monitors import Monitors
from splitbrain.harness.plans.experiment import Experiment
from splitbrain.harness.plans.loads import REGISTERS, checks_losses, fixed_rate
from splitbrain.harness.plans.nemesis_options import Aimed
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.verdicts import judge
from splitbrain.harness.verdicts.rule import Planned

HARNESS = "harness"
"""The name of the nemesis thread that records the start of each phase. Its process number in the history is -1."""

SYSTEM_FIELDS = ("target", "cluster", "nodes", "first_node", "regions", "quotas", "packages")
"""The fields of a plan that say how to run the system, as opposed to how to test it."""

Rehearse = Callable[[Experiment, Callable[[RunFolder], Any]], AbstractContextManager[RunFolder]]
"""Executes a run without judging it. The second argument creates its observer of progress.

The run's directory is removed after the `with` block, unless there was an error.
"""


def mark_of(phase: str) -> Generator:
    """Returns the generator that records the start of a phase."""
    return nemesis(HARNESS, Operation(PHASE, value=phase))


@dataclass(frozen=True, slots=True)
class Stage:
    """The running system, and the means with which a load acts on it."""

    experiment: Experiment
    cluster: Cluster
    folder: RunFolder
    journal: Journal
    spawn: Spawn
    monitors: Monitors
    in_force: InForce
    client: Callable[[str], Any]
    """Creates a client for a node."""
    injectors: Sequence[FaultInjector]
    """The injectors of the plan's faults."""
    to_heal: list[FaultInjector]
    """The injectors that are healed when the run ends. A load adds those of its own faults."""
    takeovers: Takeovers
    recorder: OperationRecorder
    """Records the operations of clients."""


class Load(LoadTraits):
    """One kind of load. A workload plugin selects it with the attribute `_load_class`; the default is `ClientLoad`.

    The class methods are called before a run. An instance takes one run through its phases, in the order of the other
    methods. Without overrides, it injects the plan's faults, and then checks the health of the nodes.
    """

    @classmethod
    def admit(cls, experiment: Experiment) -> None:
        """Raises `UsageError` if the load cannot run on this machine or cluster."""

    @classmethod
    def lint(cls, experiment: Experiment) -> None:
        """Raises `UsageError` if a file that `prepare` would read is invalid."""

    @classmethod
    def prepare(cls, experiment: Experiment, rehearse: Rehearse) -> Experiment:
        """Adds what the load must know about the system to the options of the plan's target, unless they have it.

        It is called only if the load `needs_preparation`. Raises `UsageError` or `HarnessError`.
        """
        return experiment

    @classmethod
    def inherit(cls, plan: Plan, earlier: Plan) -> Plan:
        """Returns the plan with the preparation of an earlier plan, so that both send the same requests."""
        return plan

    @classmethod
    def overtime_s(cls, experiment: Experiment) -> float:
        """Returns the virtual time that the load may take beyond the plan's. A simulation does not end before that."""
        return 0.0

    @classmethod
    def libraries(cls) -> Mapping[str, str]:
        """Returns the versions of the libraries on which the history depends. They explain a replay that diverges."""
        return {}

    def __init__(self, stage: Stage) -> None:
        self.stage = stage
        self.stand_ins: StandIns | None = None

    async def begin(self) -> None:
        """Returns once the load phase can begin. Raises `HarnessError`."""

    def generator(self) -> Generator:
        """Returns the generator of the load phase, including the plan's faults."""
        return load_of(self.stage.experiment, self.stage.injectors, self.stage.journal.recorder, self.stage.takeovers)

    def after_heal(self) -> list[Generator]:
        """Returns the phases between the last heal and the plan's `settle` time."""
        return []

    def final(self) -> list[Generator]:
        """Returns the phases that examine the final state."""
        return self.stage.monitors.final(HARNESS)

    def follow(self, op: Operation) -> None:
        """Handles an operation of the thread `HARNESS`, such as the start of a phase."""

    def replica_comparison(self) -> list[Generator]:
        """Returns the phase for `final` that compares the replicas, if the target shows them."""
        experiment = self.stage.experiment
        if experiment.target.replica is not None or copies_of(experiment, self.stage.cluster):
            return [nemesis(HARNESS, Operation(REPLICAS))]
        return []


# Assembles the load phase of a run: the clients' operations and the fault schedules, in parallel.

_OVERWRITING = (*REGISTERS, "dns", "catalog")
"""The workloads in which a write can hide the loss of an earlier one."""


def injectors_of(
    experiment: Experiment, cluster: Cluster, in_force: InForce, watch: PrimaryWatch, set_up: SetUp | None = None
) -> list[FaultInjector]:
    """Returns an injector for each nemesis of the experiment. Hits in the first start need `set_up`."""
    target, plan = experiment.target, experiment.plan
    largest_role = max(experiment.system.roles.values(), key=len, default=cluster.nodes)
    inferred = InferredLeaders(target, cluster, largest_role) if plan.infer_leader else None
    leaders = KnownLeaders(target, cluster, inferred, watch)

    def injector_of(nemesis: Nemesis) -> FaultInjector:
        if sweeps(nemesis, experiment):
            return SweepInjector(nemesis, cluster, experiment, in_force)
        if has_triggers(nemesis, experiment):
            if set_up and can_hit_first_start(nemesis, experiment):
                return FirstStartInjector(nemesis, cluster, experiment, in_force, leaders, set_up)
            return TriggerInjector(nemesis, cluster, experiment, in_force, leaders)
        if asks_for_leader(nemesis.family, plan):
            return LeaderInjector(nemesis, cluster, experiment, in_force, leaders)
        return FaultInjector(nemesis, cluster, target, in_force, leaders, plan.await_recovery)

    return [injector_of(nemesis) for nemesis in experiment.nemeses]


def after_first_starts(injectors: Sequence[FaultInjector], load: Generator) -> Generator:
    """Returns the hits in the first start, if a nemesis can have any, followed by `load`."""
    openings = [injector.opening() for injector in injectors if isinstance(injector, FirstStartInjector)]
    return phases(*openings, load) if openings else load


def load_of(
    experiment: Experiment,
    injectors: Sequence[FaultInjector],
    recorded: Recorded,
    takeovers: Takeovers,
    workload: Generator | None = None,
    stand_ins: StandIns | None = None,
    demand: Demand | None = None,
) -> Generator:
    """Returns the generator of the load phase, which ends after the plan's `time` and any extension.

    `workload` replaces the generator of the experiment's workload.
    """
    plan = experiment.plan
    faults = [_faults(experiment, injector) for injector in injectors]
    workload = workload or experiment.workload.generator()
    requests = _requests(experiment, injectors, workload, stand_ins, demand or Demand())
    listening = [injector for injector in injectors if ONE_PRIMARY in groups_of(injector.nemesis.family, plan)]
    if listening and experiment.load.has_clients:
        requests = Acknowledging(tuple(injector.acknowledgements for injector in listening), requests)
    keys = experiment.workload.keys_to_write

    def is_covered() -> bool:
        return has_coverage(History(recorded.history()), plan.families, keys, experiment.planned)

    def limited(load: Generator) -> Generator:
        return extended(load, plan.time, plan.extend, is_covered, takes_turns=plan.await_recovery > 0)

    if not (plan.failover_waits and experiment.load.has_clients):
        return limited(generators.any(requests, *faults))
    clock = PlanClock(takeovers)
    requests = Requests(clock, requests, thins=not fixed_rate(plan, experiment.workload))
    return OnPlanClock(clock, limited(generators.any(requests, *(HeldFaults(clock, one) for one in faults))))


def _requests(
    experiment: Experiment,
    injectors: Sequence[FaultInjector],
    workload: Generator,
    stand_ins: StandIns | None,
    demand: Demand,
) -> Generator:
    """Returns the clients' operations. The timing of a fault may pause them, unless their arrivals are fixed."""
    plan = experiment.plan
    if plan.operations is not None:  # they already are what the generators below had made of a workload
        steps = StandingIn(stand_ins, clients(workload)) if stand_ins else clients(workload)
        return generators.any(steps, sleep(plan.time))
    if plan.workload.name in _OVERWRITING and (
        "lost_writes" in experiment.workload.invariants or checks_losses(experiment.claims)
    ):
        workload = holding(workload)
    if rate := fixed_rate(plan, experiment.workload):
        demand.nodes, streams = experiment.system.serving, experiment.load_streams
        return fixed_arrivals(workload, rate=rate, concurrency=plan.concurrency, streams=streams, demand=demand)
    if plan.arrivals == "racing":
        workload = Racing(workload, len(experiment.system.serving))
    operations = clients(workload)
    triggered = [injector.nemesis.family for injector in injectors if isinstance(injector, TriggerInjector)]
    if triggered and plan.workload.name in REGISTERS:
        operations = rereading(operations, triggered)
    if stand_ins:
        operations = StandingIn(stand_ins, operations)
    for injector in injectors:
        operations = timing_of(when_of(injector.nemesis, experiment.streams)).load(operations)
    return operations


def _faults(experiment: Experiment, injector: FaultInjector) -> Generator:
    """Returns the generator of one nemesis's faults, for the planned load and its extension.

    Failovers and rotations always keep a fault active. Other nemeses would get no turn during the extension, and some
    systems would never recover, so an ordinary schedule takes over.
    """
    if isinstance(injector, HitInjector):
        return injector.operations()
    plan, streams, nemesis = experiment.plan, experiment.streams, injector.nemesis
    timing = timing_of(when_of(nemesis, streams))
    groups = _exposed_roles(experiment, nemesis)
    peers = [node for group in groups for node in group] if timing.visits_all_roles else max(groups, key=len)
    planned = timed_faults(nemesis, streams, plan.faults, plan.timed_faults, plan.await_recovery, peers)
    if plan.warm_up and nemesis.family not in map(family_of, plan.timed_faults):
        planned = concat(sleep(plan.warm_up), planned)
    if plan.timed_faults or not plan.extend or not timing.never_heals_all:
        return planned

    def ordinary(_: object) -> Generator:
        seeded = schedule(nemesis, streams, plan.faults, first=injector.last_number + 1)
        return paced(seeded, nemesis, plan.await_recovery) if plan.await_recovery else seeded

    return concat(time_limit(plan.time, planned), healing([injector]), ordinary)


def _exposed_roles(experiment: Experiment, nemesis: Nemesis) -> list[list[str]]:
    """Returns, for each role, the nodes that the nemesis may affect."""
    exposed = nemesis.nodes if isinstance(nemesis, Aimed) else experiment.plan.node_names
    return [[node for node in role if node in exposed] for role in experiment.system.roles.values()]


# Extends the load phase until the run has enough coverage to pass (`harness.verdicts.coverage`).
#
# Coverage is usually missing because overlapping faults left the system no time to serve requests. If a plan waits for
# recovery, its faults therefore take turns during the extension. A nemesis then starts a fault only if no other nemesis
# is active, and only if a request has succeeded since the last heal.

CHECKS = 20
"""The maximum number of coverage checks while the load phase is extended. Each check reads the whole history."""


def has_coverage(history: History, families: Collection[str], keys: int = 0, planned: Planned | None = None) -> bool:
    """Returns whether the history so far has enough coverage for the run to pass.

    Writes must also have succeeded on at least `keys` different keys.
    """
    answers = client_answers(history)
    served = compress(zip(answers.key, answers.effect, strict=True), answers.served) if keys else ()
    written = {key for key, effect in served if effect is WRITE}
    return len(written) >= keys and not judge.load_evidence(history, answers, families, planned or Planned()).missing()


def extended(
    load: protocol.Generator,
    time_s: float,
    extend_s: float,
    is_covered: Callable[[], bool],
    *,
    takes_turns: bool = False,
) -> protocol.Generator:
    """Runs `load` for `time_s` seconds, and then extends it until `is_covered` returns true.

    The extension lasts at most `extend_s` seconds. If `takes_turns` is true, nemeses take turns during it.
    """
    if not extend_s:
        return time_limit(time_s, load)
    step_ns = max(round(extend_s * 1e9 / CHECKS), 1)
    faults = _Faults() if takes_turns else None
    return time_limit(time_s + extend_s, _UntilCovered(load, is_covered, round(time_s * 1e9), step_ns, -1, faults))


@dataclass(frozen=True, slots=True)
class _Faults:
    """The active faults, each as its nemesis thread and its ID, and whether a request succeeded since the last heal."""

    active: frozenset[tuple[int, str]] = frozenset()
    has_recovered: bool = True

    def after(self, ctx: Context, event: Operation) -> _Faults:
        if (event.process or 0) >= 0:
            return _Faults(self.active) if event.type is Type.OK and not self.has_recovered else self
        if not (isinstance(event.value, dict) and "fault" in event.value):
            return self
        fault = ctx.thread(event.process or 0), event.value["fault"]
        if event.f.startswith("start"):
            return _Faults(self.active | {fault}, self.has_recovered)
        return self if event.type is Type.INVOKE else _Faults(self.active - {fault}, has_recovered=False)

    def waiting(self, ctx: Context) -> int:
        """Returns the mask of the nemesis threads that must not start a fault now."""
        if self.has_recovered and not self.active:
            return 0
        return ctx.nemeses & ~sum({1 << thread for thread, _ in self.active})


@node
class _UntilCovered(protocol.Generator):
    """A generator that runs `load` until `is_covered` returns true.

    Coverage is checked after `first_ns`, and then every `step_ns`. `first_ns` is 0 once the extension has begun. `due`
    is the time of the next check, or -1 before the first poll. `faults` is None if nemeses do not take turns.
    """

    load: protocol.Generator
    is_covered: Callable[[], bool]
    first_ns: int
    step_ns: int
    due: int
    faults: _Faults | None

    def op(self, ctx: Context) -> Answer:
        first_ns, due = self.first_ns, self.due if self.due >= 0 else ctx.time + self.first_ns
        if ctx.time >= due:
            if self.is_covered():
                return None, None
            first_ns, due = 0, ctx.time + self.step_ns
        free = ctx.free if first_ns or self.faults is None else ctx.free & ~self.faults.waiting(ctx)
        op, load = self.load.op(ctx if free == ctx.free else Context(ctx.time, free, ctx.threads, ctx.random, ctx.crew))
        if isinstance(op, Pending) and op.until > due:
            op = Pending(due)
        if load is None:
            return op, None
        return op, _UntilCovered(load, self.is_covered, first_ns, self.step_ns, due, self.faults)

    def update(self, ctx: Context, event: Operation) -> protocol.Generator:
        load, faults = self.load.update(ctx, event), self.faults and self.faults.after(ctx, event)
        return _UntilCovered(load, self.is_covered, self.first_ns, self.step_ns, self.due, faults)


# The faults that a plan or a campaign adds to those of a test.

FAULTS_STOPPED = "faults-stopped"
"""The name (`f`) of the operation that follows the last heal of the plan's faults."""


class PlannedFaults:
    """Lets the plan's faults run until `stop`, or for `time_s`. `healed` is set once they have all been healed."""

    def __init__(self, cluster: Cluster, injectors: Sequence[FaultInjector], time_s: float) -> None:
        self._injectors = tuple(injectors)
        self._time_s = time_s
        self._changes = cluster.changes
        self.poll_ns = IDLE_NS if self._changes else POLL_NS
        self._is_stopped = False
        self._has_begun = False
        self.healed = asyncio.Event()
        if not injectors:
            self.healed.set()

    @property
    def is_under_way(self) -> bool:
        return self._has_begun and not self.healed.is_set()

    def follow(self, op: Operation) -> None:
        """Handles an operation of the harness's thread."""
        if op.value == "load":
            self._has_begun = True
        elif op.f == FAULTS_STOPPED or op.value == "settle":
            self.healed.set()

    def generator(self, load: Generator, thread: str) -> Generator:
        """Returns a generator that injects the faults of `load`, and then heals them. `thread` is the harness's."""
        if not self._injectors:
            return concat()
        until_stopped = Until(lambda: self._is_stopped, load, self.poll_ns)
        return concat(time_limit(self._time_s, until_stopped), self.ending(thread))

    def stoppable(self, load: Generator, thread: str) -> Generator:
        """Returns `load`, unchanged until `stop`. Its faults are then healed, and the rest of its time passes idly."""
        if not self._injectors:
            return load
        return _Stoppable(lambda: self._is_stopped, load, self.ending(thread), round(self._time_s * 1e9))

    def ending(self, thread: str) -> Generator:
        """Returns a generator that heals the faults, and records that they have ended."""
        return concat(
            AfterLoad(self._injectors, [WATCHDOG], healing(self._injectors)),
            synchronize(nemesis(thread, Operation(FAULTS_STOPPED))),
        )

    def stop(self) -> None:
        self._is_stopped = True
        self.wake_generators()

    def advice(self, stopping_call: str = "system.stop_faults()") -> str:
        """Returns what to tell the author of a test that fails now, and has not stopped these faults."""
        if active := [fault.id for injector in self._injectors for fault in injector.in_force]:
            state = f"faults were active when it failed: {', '.join(active)}"
        elif any(injector.last_number for injector in self._injectors):
            state = "no fault was active when it failed, but the nodes may not have recovered from the last"
        else:
            return ""
        return f"{state}; call {stopping_call} before assertions that need a recovered system"

    def wake_generators(self) -> None:
        if self._changes:
            self._changes.findings.fire()


@node
class _Stoppable(Generator):
    """A generator that runs `child`. Once `is_stopped` returns true, it runs `ending`, and rests until `time_ns` is up.

    `began_ns` is the time of the first poll.
    """

    is_stopped: Callable[[], bool]
    child: Generator
    ending: Generator
    time_ns: int
    began_ns: int | None = None

    def op(self, ctx: Context) -> Answer:
        began_ns = ctx.time if self.began_ns is None else self.began_ns
        if self.is_stopped():
            return concat(self.ending, sleep(max(began_ns + self.time_ns - ctx.time, 0) / 1e9)).op(ctx)
        op, child = self.child.op(ctx)
        return op, None if child is None else _Stoppable(self.is_stopped, child, self.ending, self.time_ns, began_ns)

    def update(self, ctx: Context, event: Operation) -> Generator:
        return _Stoppable(self.is_stopped, self.child.update(ctx, event), self.ending, self.time_ns, self.began_ns)
