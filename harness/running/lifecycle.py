"""Executes a run on a cluster: creates the cluster, applies load and faults, heals, and removes the cluster.

One generator describes the run: load and faults in parallel, healing, a pause, and the final reads. A marker
operation in the history starts each phase, so checkers can identify the phases from the history alone. After a
failure or interruption, the faults are healed, the logs collected and the cluster removed, in that order. Each step
is attempted even if the previous step failed.
"""

import asyncio
import json
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import asdict, dataclass, replace
from functools import partial
from typing import Any, Protocol, cast

from splitbrain.harness.basics.errors import HarnessError, HealError, NodeError, RecordingError
from splitbrain.harness.basics.randomness import BranchingStreams
from splitbrain.harness.contracts.abilities import Pacer, Signal
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.system import Command, Finished
from splitbrain.harness.contracts.workload import effects_of
from splitbrain.harness.documents.run_directory import Epoch, RunFolder
from splitbrain.harness.faults import distant_clients
from splitbrain.harness.faults.failover import Fenced, Reconnecting, Takeovers
from splitbrain.harness.faults.injector import AfterLoad, FaultInjector, IfConnected, InForce, healing
from splitbrain.harness.faults.primaries import PrimaryWatch
from splitbrain.harness.generators import Generator, any, concat, phases
from splitbrain.harness.history import operation
from splitbrain.harness.history.history import History
from splitbrain.harness.history.operation import PHASE, REPLICAS, Operation
from splitbrain.harness.interpreter import clients
from splitbrain.harness.interpreter.clients import MarkingEffects, PayloadClient
from splitbrain.harness.interpreter.direct_reads import copies_of
from splitbrain.harness.interpreter.journal import Journal, Spawn, background
from splitbrain.harness.interpreter.scheduler import interpret
from splitbrain.harness.loads.clients import load_class
from splitbrain.harness.loads.load import HARNESS, Load, Stage, injectors_of, mark_of
from splitbrain.harness.native import Recorder
from splitbrain.harness.observers.health import WATCHDOG, Watchdog
from splitbrain.harness.observers.live_checks import Standings, Stop, Watch, Watched, until_violation
from splitbrain.harness.observers.monitors import (
    Monitors,
    is_in_real_time,
    perform_on_time,
    watch_timers,
    within_quotas,
)
from splitbrain.harness.observers.network import record_if_unconnected
from splitbrain.harness.observers.replicas import compare_copies, compare_replicas
from splitbrain.harness.plans.experiment import Experiment, patience_s
from splitbrain.harness.recovery.settling import settle_time, step_limit_s, time_for_replicas_s
from splitbrain.harness.running.starting import RunningSystem
from splitbrain.harness.secrets.confidential import RedactingRecorder
from splitbrain.harness.verdicts.failovers import retired_nodes
from splitbrain.harness.verdicts.stalls import Stall

FLUSH_S = 0.5
"""The interval at which the history is flushed and the claims are checked during a run.

The recorder also flushes by itself under load. In simulated runs the interval is virtual time, so a given seed always
stops at the same event.
"""


HISTORY_SHARE = 0.25
"""The maximum size of the history, as a fraction of the checkers' memory budget.

The limit keeps ever-growing responses from exhausting the machine. Reading a history needs three times as much memory
as the file's size.
"""


class Progress(Protocol):
    """An observer of a run. The optional callback `event` receives each event of the history."""

    event: Callable[[Operation], None] | None

    def phase(self, name: str) -> None:
        """Reports the start of a phase."""

    def watch(self, watch: Standings) -> None:
        """Called before the run starts, with the object that reports the live status of the claims."""


def run_on_cluster(
    experiment: Experiment,
    folder: RunFolder,
    progress: Progress | None,
    watched: Mapping[str, Watched] | None = None,
) -> Stop | None:
    """Creates the cluster, executes the run, writes `folder.history` and removes the cluster.

    The claims in `watched` are checked during the run. If the plan sets `stop_on_violation`, the first violation ends
    the load, and this function returns that violation.

    Raises `HarnessError` for failures outside the target. The partial history is retained.
    """
    cluster = experiment.cluster(folder.path.name)
    cluster.enforce(experiment.plan.quotas_of_run)
    try:
        recorder = Recorder(str(folder.history))
    except OSError as problem:
        raise RecordingError(f"cannot record to {folder.history}: {problem.strerror}") from problem
    watch = Watch(recorder, watched or {})
    if progress:
        progress.watch(watch)
    lifecycle = _Lifecycle(experiment, folder, cluster, recorder, progress, watch)
    try:
        with operation.payload_size(experiment.plan.value_size), clients.recording_statements(experiment, folder):
            cluster.run(lifecycle.record)
        recorder.close()
    except OSError as problem:
        raise RecordingError(f"the history could not be written completely: {problem.strerror}") from problem
    finally:
        with suppress(OSError):  # an earlier error is already being raised
            recorder.close()
    return watch.stop if experiment.plan.stop_on_violation else None


@dataclass(frozen=True, slots=True)
class _Lifecycle:
    """The lifecycle of one run on one cluster."""

    experiment: Experiment
    folder: RunFolder
    cluster: Cluster
    recorder: Recorder
    progress: Progress | None
    watch: Watch

    async def record(self) -> None:
        """Starts the system, runs the phases and tears the cluster down."""
        is_set_up = self.experiment.plan.reuse_disks is True and self.cluster.is_supervised
        system = replace(self.experiment.system, setup=()) if is_set_up else self.experiment.system
        running = RunningSystem(self.experiment, self.cluster, system=system)
        injectors: list[FaultInjector] = []  # until the system runs, a failed heal would only hide why it does not
        try:
            self._report_phase("creating")
            async with within_quotas(self.experiment.plan.quotas, self.cluster):
                await running.start(self.experiment.needs)
                primaries = PrimaryWatch(self.experiment, self.cluster, running.in_force)
                injectors += injectors_of(self.experiment, self.cluster, running.in_force, primaries, running.set_up)
                for injector in injectors:
                    await injector.nemesis.setup(self.cluster)
                await self._run_phases(injectors, running.in_force, primaries)
            await record_if_unconnected(self.experiment, self.cluster, self.folder)
        finally:
            await running.stop_restarting()
            await self._tear_down(injectors)

    async def _run_phases(self, to_heal: list[FaultInjector], in_force: InForce, primaries: PrimaryWatch) -> None:
        """Executes the phases of the run. The load adds the injectors of its own faults to `to_heal`."""
        injectors = tuple(to_heal)
        plan, hidden = self.experiment.plan, self.experiment.confidential
        hide = hidden.masks.encode_record
        epoch = self.cluster.now()
        self.folder.write_epoch(Epoch(epoch, time.time_ns()))
        on_event = self.progress.event if self.progress else None
        changes, flushes = self.cluster.changes, Pacer()
        if changes:
            recorded = Signal()
            on_event, flushes = _announcing(on_event, recorded), Pacer(recorded)

        def now() -> int:
            return self.cluster.now() - epoch

        async def mark(op: Operation) -> Any:
            takeovers.follow_phase(op.value)
            await primaries.follow_phase(op.value)
            if op.value == "end":
                watchdog.end()
            await monitors.follow(op)
            load.follow(op)
            return await self._mark(op)

        async with background() as spawn:
            stalls = list[Stall]() if is_in_real_time(self.experiment) else None
            process = -3 - len(injectors)  # after the nemeses below
            journal = Journal(self.recorder, now, hide, process, on_event, stalls)
            monitors = Monitors(self.experiment, self.cluster, journal, spawn, epoch, in_force)
            watchdog = Watchdog(self.cluster, in_force, now, restart=plan.watchdog, is_crash=monitors.exits.is_crash)
            primaries.begin(journal, spawn)
            takeovers = Takeovers(self.experiment, self.cluster, in_force, primaries, journal, spawn)
            client = self._clients(in_force, takeovers, spawn)
            effect_of = effects_of(self.experiment.workload)
            redacting = RedactingRecorder(self.recorder, hidden) if hidden.masks else self.recorder
            stage = Stage(
                self.experiment,
                self.cluster,
                self.folder,
                journal,
                spawn,
                monitors,
                in_force,
                client,
                injectors,
                to_heal,
                takeovers,
                MarkingEffects(redacting, journal, effect_of),
            )
            load = load_class(self.experiment.workload)(stage)
            faults = {
                injector.nemesis.family: takeovers.around(partial(perform_on_time, journal, injector))
                for injector in injectors
            }
            spawn(self._flush_for_ever(flushes))
            monitors.begin()
            await load.begin()
            spawn(watchdog.watch())
            if plan.branch:
                spawn(branch_seed(self.experiment, self.cluster, now))
            question = question_in(self.folder)
            asking = spawn(answer_question(question, self.cluster, self.folder, now)) if question else None
            if stalls is not None:
                spawn(watch_timers(journal))
            await interpret(
                any(self._schedule(injectors, load), watchdog.operations()),
                recorder=stage.recorder,
                nodes=self.experiment.system.serving,
                servers=self.cluster.nodes,
                concurrency=plan.concurrency,
                clients=client,
                nemeses={HARNESS: mark, **faults, WATCHDOG: watchdog.perform},
                now=now,
                random=self.experiment.load_streams.stream("ops"),
                timeout_ns=round(plan.timeout * 1e9),
                nemesis_timeout_ns=round(step_limit_s(self.experiment) * 1e9),
                on_event=on_event,
                latest_ns=self._latest_ns if plan.arrivals == "fixed" else None,
                findings=changes.findings if changes else None,
                stand_ins=load.stand_ins,
                effect_of=effect_of,
            )
            if asking:
                await asking

    def _schedule(self, injectors: Sequence[FaultInjector], load: Load) -> Generator:
        load_phase = load.generator()
        healed = concat(
            until_violation(self.watch, load_phase) if self.experiment.plan.stop_on_violation else load_phase,
            AfterLoad(injectors, [WATCHDOG], mark_of("heal")),
            AfterLoad(injectors, [WATCHDOG], healing(injectors)),
        )
        return phases(
            mark_of("load"),
            healed,
            *load.after_heal(),
            mark_of("settle"),
            settle_time(self.experiment, injectors),
            mark_of("final"),
            IfConnected(injectors, phases(*load.final())),
            mark_of("end"),
        )

    def _latest_ns(self) -> int:
        """Returns the time of the latest event. There is one, because the start of the load is recorded."""
        return History(self.recorder.tail(len(self.recorder) - 1))[0].time

    def _clients(self, in_force: InForce, takeovers: Takeovers, spawn: Spawn) -> Callable[[str], Any]:
        """Returns a function that creates a client for a node, in that node's region."""
        experiment, plan = self.experiment, self.experiment.plan
        may_retire = experiment.target.promotion is not None
        cluster = cast("Cluster", Fenced(self.cluster, in_force)) if may_retire else self.cluster
        views = distant_clients.views(cluster, experiment.layout, experiment.system.serving, in_force, spawn)

        keeps_position = experiment.workload.finishes_every_client

        def bound_to(home: str, node: str) -> Any:
            client = experiment.target.client(plan.workload.name, views[node], home)
            return PayloadClient(client, home) if plan.value_size else client

        def make(node: str) -> Any:
            if not (plan.failover_waits or may_retire):
                return bound_to(node, node)
            return Reconnecting(partial(bound_to, node=node), node, in_force, takeovers, keeps_position=keeps_position)

        return make

    async def _mark(self, op: Operation) -> Any:
        if op.f == REPLICAS:
            compared = await self._compare_replicas(History(self.recorder.history()))
            has_waited = patience_s(self.experiment) > 0
            return {**compared, "has_waited": True} if compared["different"] and has_waited else compared
        if op.f == PHASE:
            self._report_phase(op.value)
        if op.value == "heal":
            self.watch.end()
            if self.experiment.inspect:
                await self.experiment.inspect(self.cluster)
        return op.value

    async def _compare_replicas(self, history: History) -> dict[str, Any]:
        if copies := copies_of(self.experiment, self.cluster):
            return await compare_copies(self.experiment, self.cluster, copies, history)
        target, system = self.experiment.target, self.experiment.system
        holders = system.select(target.replica_nodes) or system.serving
        nodes = [node for node in holders if node not in retired_nodes(history)]
        may_extend = self.experiment.plan.extend > 0
        left_s = time_for_replicas_s(self.experiment, history)
        return await compare_replicas(target, self.cluster, may_extend=may_extend, nodes=nodes, patience_s=left_s)

    async def _flush_for_ever(self, pacer: Pacer) -> None:
        """Periodically flushes and checks the history.

        Raises `RecordingError` if the history exceeds the size limit.
        """
        budget = self.experiment.budget.memory_bytes
        while True:
            await pacer.wait(FLUSH_S)
            with suppress(OSError):  # recording the next event reports the same error
                self.recorder.flush()
            self.watch.look()
            size = self.folder.history.stat().st_size
            if size > budget * HISTORY_SHARE:
                raise RecordingError(
                    f"the history exceeds a quarter of the memory budget (budget.memory: {budget / 1e6:,.0f} MB): "
                    f"{size / 1e6:,.0f} MB after {len(self.recorder):,} events, {size / len(self.recorder):,.0f} bytes "
                    "each: reduce the size of the responses, shorten the run, or increase the budget"
                )

    async def _tear_down(self, injectors: Sequence[FaultInjector]) -> None:
        """Heals the faults, collects the logs and removes the cluster.

        A failed step does not prevent the later steps.
        """
        self._report_phase("removing")
        problems: list[str] = []
        for injector in sorted(injectors, key=lambda one: not one.affects_network):
            await _try(injector.heal_all(), problems)
        unhealed = len(problems)
        if injectors:
            await _try(self._collect_clock_flaws(), problems)
        await _try(self._collect_logs(), problems)
        await _try(self.cluster.destroy(), problems)
        if problems:
            raise (HealError if len(problems) == unhealed else HarnessError)("; ".join(problems))

    async def _collect_clock_flaws(self) -> None:
        clocks = self.cluster.clocks
        if clocks and (epoch := self.folder.epoch()):
            asked_ns = self.cluster.now() - epoch.cluster_ns  # a slow answer makes a flaw seem earlier, never later
            flaws = {
                f"on {node}, {flaw}": asked_ns - round(age_s * 1e9)
                for node, ages in (await clocks.flaws()).items()
                for flaw, age_s in ages.items()
            }
            if flaws:
                self.folder.write_clock_flaws(flaws)

    async def _collect_logs(self) -> None:
        await self.cluster.collect_logs(self.folder.logs)
        target, files = self.experiment.target, self.cluster.files
        if files is not None:
            for node in self.cluster.nodes:
                for path in target.log_files:
                    with suppress(NodeError):  # it was never written
                        text = await files.get(node, path)
                        self.folder.write(self.folder.logs / node / path.replace("/", "_"), text)
        self.experiment.confidential.masks.encode_files(self.folder.logs)

    def _report_phase(self, phase: str) -> None:
        if self.progress:
            self.progress.phase(phase)


def _announcing(on_event: Callable[[Operation], None] | None, recorded: Signal) -> Callable[[Operation], None]:
    def announce(op: Operation) -> None:
        recorded.fire()
        if on_event:
            on_event(op)

    return announce


async def _try(step: Any, problems: list[str]) -> None:
    try:
        await step
    except (HarnessError, OSError) as problem:
        problems.append(str(problem))


# Interventions in a repeated run. Each waits until a given time, so the run is unchanged until then.

_QUESTION, _ANSWER = "question.json", "answer.json"


@dataclass(frozen=True, slots=True)
class Question:
    """A command to run on a node at a time of the history.

    The harness inside a simulation shares only files with the process that asks, so the question and its answer are
    files in the directory of the repeated run.
    """

    at_ns: int
    node: str
    argv: list[str]
    timeout_s: float

    def put(self, folder: RunFolder) -> None:
        folder.write(folder.path / _QUESTION, json.dumps(asdict(self)))


def answer_in(folder: RunFolder) -> Finished | None:
    """Returns the result of the question's command, or None until it has ended. Raises `NodeError` if it cannot run."""
    try:
        answer = json.loads((folder.path / _ANSWER).read_text(encoding="utf-8"))
    except FileNotFoundError:
        return None
    if "error" in answer:
        raise NodeError(answer["error"])
    return Finished(**answer)


def question_in(folder: RunFolder) -> Question | None:
    file = folder.path / _QUESTION
    return Question(**json.loads(file.read_text(encoding="utf-8"))) if file.exists() else None


async def answer_question(question: Question, cluster: Cluster, folder: RunFolder, now: Callable[[], int]) -> None:
    """Runs a question's command at its time, and stores the answer."""
    await asyncio.sleep((question.at_ns - now()) / 1e9)
    try:
        command = Command(tuple(question.argv), timeout_s=question.timeout_s)
        answer = asdict(await cluster.execute(question.node, command))
    except NodeError as problem:
        answer = {"error": str(problem)}
    folder.write(folder.path / _ANSWER, json.dumps(answer))


async def branch_seed(experiment: Experiment, cluster: Cluster, now: Callable[[], int]) -> None:
    """Replaces the seed of everything except the faults at the time of the plan's `branch_seed`."""
    point, streams = experiment.plan.branch, experiment.load_streams
    assert point is not None, "called only for a plan with a branch"
    assert isinstance(streams, BranchingStreams), "`resolve` gives such a plan these streams"
    await asyncio.sleep(point.at - now() / 1e9)
    streams.reseed(point.load_seed)
    cluster.reseed(point.load_seed)
