"""The loads in which the harness's own clients send the requests: that of a workload, and that of an API."""

import asyncio
import fcntl
import os
import time
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import replace
from pathlib import Path
from typing import Any

from splitbrain.harness.basics import invocation
from splitbrain.harness.basics.errors import HarnessError, HistoryError, UsageError
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.checker import Expectation, checker_attributes
from splitbrain.harness.contracts.client import Client
from splitbrain.harness.contracts.target import LEARN, Notebook
from splitbrain.harness.contracts.workload import (
    CLOSE_CLIENTS,
    NEW_CLIENTS,
    Workload,
    demand_on,
    effects_of,
    ends_with_new_clients,
    traits_of,
)
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.faults.timing import Until
from splitbrain.harness.generators import Context, Generator, clients, nemesis, on, phases, sleep
from splitbrain.harness.generators.protocol import Liftable
from splitbrain.harness.history.events import PROBE_TIMEOUT_S, STAND_INS
from splitbrain.harness.history.history import History
from splitbrain.harness.history.operation import Operation, Type, state_of
from splitbrain.harness.impact.losses import EXAMINATION, answered_final_reads, survivors
from splitbrain.harness.interpreter.clients import StandIns
from splitbrain.harness.interpreter.direct_reads import copies_of, node_of, readers_of, stored_key
from splitbrain.harness.interpreter.scheduler import interpret
from splitbrain.harness.loads import rehearsal
from splitbrain.harness.loads.commands import SuiteRun
from splitbrain.harness.loads.fault_api import FaultApi
from splitbrain.harness.loads.load import (
    HARNESS,
    SYSTEM_FIELDS,
    Load,
    Rehearse,
    Stage,
    after_first_starts,
    load_of,
    mark_of,
)
from splitbrain.harness.loads.rehearsal import unless_rejected, until_rejected
from splitbrain.harness.loads.scripted import scripted
from splitbrain.harness.native import Recorder
from splitbrain.harness.observers.live_checks import Standings
from splitbrain.harness.plans import targets
from splitbrain.harness.plans.experiment import Experiment, patience_s, resolve
from splitbrain.harness.plans.plan import Plan, PluginSpec
from splitbrain.harness.recovery.continued_load import Deferred
from splitbrain.harness.recovery.probes import Probes, after_opening
from splitbrain.harness.recovery.settling import FinalRounds, time_for_replicas_s
from splitbrain.harness.verdicts.failovers import retirements
from splitbrain.harness.verdicts.stalls import is_about_time

_FINAL_READERS_PER_NODE = 2
"""The clients of each node that make the final reads of a fixed load: as many as in a plan with the usual defaults."""


def load_class(workload: object) -> type[Load]:
    """Returns the kind of load of a workload, or of the workload with this name."""
    traits = traits_of(workload)
    return traits if issubclass(traits, Load) else ClientLoad


def _accepts_stand_ins(workload: Workload) -> bool:
    if workload.accepts_stand_ins is None:
        return not workload.blocking
    return workload.accepts_stand_ins


class ClientLoad(Load):
    """A workload's operations. They are followed by its final reads, the target's final commands, and the probes."""

    def __init__(self, stage: Stage) -> None:
        super().__init__(stage)
        self._experiment = experiment = stage.experiment
        self._recorder = stage.journal.recorder
        api = FaultApi(stage)
        self._checks = SuiteRun(experiment, stage.cluster, stage.journal, stage.monitors, is_load=False, api=api)
        self._probes = Probes(experiment, stage.journal, stage.spawn, stage.client)
        self._survivor = SurvivingPrimary(stage)
        self._rehearsal = rehearsal.Rehearsal.of(experiment)
        if experiment.plan.arrivals in ("sustained", "racing") and _accepts_stand_ins(experiment.workload):
            self.stand_ins = StandIns(
                concurrency=experiment.plan.concurrency,
                nodes=len(experiment.system.serving),
                timeout_ns=round(experiment.plan.timeout * 1e9),
                threads=experiment.workload.stand_in_threads,
                effect_of=effects_of(experiment.workload),
            )

    @classmethod
    def overtime_s(cls, experiment: Experiment) -> float:
        return rehearsal.overtime_s(experiment)

    async def begin(self) -> None:
        await self._checks.begin()

    def generator(self) -> Generator:
        """A plan with `operations` sends no probes before them."""
        experiment, stage, demand = self._experiment, self.stage, demand_on(self.stage.cluster)
        is_scripted = experiment.plan.operations is not None
        operations = self._probes.remembering(scripted(experiment) if is_scripted else experiment.workload.generator())
        load = load_of(experiment, stage.injectors, self._recorder, stage.takeovers, operations, self.stand_ins, demand)
        load = until_rejected(after_opening(experiment, load), experiment)
        if not is_scripted:
            load = self._probes.after_baseline(load, stage.recorder)
        return after_first_starts(stage.injectors, self._rehearsal.before(load) if self._rehearsal else load)

    def after_heal(self) -> list[Generator]:
        return [self._unless_violated(phase, has_final_reads=False) for phase in self._probes.after_heal()]

    def final(self) -> list[Generator]:
        return [
            *map(self._unless_rejected, self._new_clients()),
            self._unless_rejected(self._final_rounds()),
            *([nemesis(HARNESS, Operation(CLOSE_CLIENTS))] if self._experiment.load.has_clients else []),
            *self.replica_comparison(),
            self._survivor.phase(),
            *self._checks.final(HARNESS),
            *(self._unless_violated(phase, has_final_reads=True) for phase in self._probes.final(HARNESS)),
        ]

    def follow(self, op: Operation) -> None:
        self._checks.follow(op)
        self._survivor.follow(op)
        self._probes.follow(op)

    def _unless_rejected(self, requests: Generator) -> Generator:
        if self._rehearsal:
            return self._rehearsal.unless_given_up(requests)
        return unless_rejected(self._experiment.target, self._recorder, requests)

    def _unless_violated(self, recovery: Generator, *, has_final_reads: bool) -> Generator:
        """A plan with `operations` that has failed tests no recovery, whose load would be many times its own."""
        recovery = self._unless_rejected(recovery)
        if self._experiment.plan.operations is None:
            return recovery
        return Deferred(lambda _: None if self._is_violated(has_final_reads=has_final_reads) else recovery)

    def _is_violated(self, *, has_final_reads: bool) -> bool:
        """Returns whether the history so far violates a claim, whatever follows."""

        def is_decided(expect: Expectation) -> bool:
            is_due = has_final_reads or not checker_attributes(expect.name).judges_final_reads
            return is_due and not (expect.negated or is_about_time(expect.name))

        claims = [claim for claim in self._experiment.claims if is_decided(claim.expect)]
        verdicts = replace(self._experiment, claims=claims).judge(History(self._recorder.history()), is_running=True)
        decided = {claim.id for claim in claims}
        return any(verdict.verdict is Verdict.FAIL and verdict.id in decided for verdict in verdicts)

    def _new_clients(self) -> list[Generator]:
        """Returns the phase that replaces the last client of each node, if the workload needs that."""
        if not ends_with_new_clients(self._experiment.workload):
            return []
        concurrency, nodes = self._experiment.plan.concurrency, len(self._experiment.system.serving)
        return [nemesis(HARNESS, Operation(NEW_CLIENTS, value=list(range(concurrency)[-nodes:])))]

    def _final_rounds(self) -> Generator:
        servers = self._probes.baseline.of_kind
        return FinalRounds(self._experiment, self._recorder, self._final_reads, mark_of("final"), servers).generator()

    def _final_reads(self) -> Generator:
        """Returns the final reads. The many clients of a fixed load would only repeat each other."""
        plan, workload = self._experiment.plan, self._experiment.workload
        if ends_with_new_clients(workload):
            return clients(workload._final_after(History(self._recorder.history())))
        if plan.arrivals != "fixed" or workload.finishes_every_client:
            return clients(workload.final())
        readers = _FINAL_READERS_PER_NODE * len(self._experiment.system.serving)
        return clients(on(range(readers), workload.final()))


# The load of an API. It first learns how to use the system (see `harness.contracts.target`).

_LIMIT_S = 3600.0
"""The time after which learning is given up. A large API needs a few thousand requests."""

_LOOK_S = 1.0

_SETTING, _LEARNED = "api", "learned"
"""The place in the description of a target that holds what was learned."""


class ApiLoad(ClientLoad):
    needs_preparation = True
    clients_per_request = 3  # the clients of an episode

    @classmethod
    def lint(cls, experiment: Experiment) -> None:
        if notebook := _notebook_of(experiment):
            notebook.recall(_described(experiment.plan))

    @classmethod
    def prepare(cls, experiment: Experiment, rehearse: Rehearse) -> Experiment:
        """Adds what the target has learned. If that is nothing yet, the target learns now."""
        if not (notebook := _notebook_of(experiment)):
            return experiment
        plan = experiment.plan
        with _exclusively(notebook.file.parent):
            fields = notebook.recall(_described(plan))
            if fields is None:
                result = _learn(plan, rehearse)
                fields = notebook.store(_described(plan), result, experiment.confidential.hide)
        resolved = resolve(_with_description(plan, fields))
        return replace(resolved, inspect=experiment.inspect, message_log=experiment.message_log)

    @classmethod
    def inherit(cls, plan: Plan, earlier: Plan) -> Plan:
        own, inherited = _setting_of(plan.target), _setting_of(earlier.target)
        if not own or not inherited.get(_LEARNED):
            return plan
        return _with_description(plan, {**_described(plan), _SETTING: {**own, _LEARNED: inherited[_LEARNED]}})

    def _final_rounds(self) -> Generator:
        """Returns the audit. It changes the data, so it is not repeated; it asks again where an answer looks wrong."""
        workload, plan = self._experiment.workload, self._experiment.plan
        if workload.audit is None:
            return self._final_reads()
        return clients(workload.audit(max(patience_s(self._experiment) - plan.settle, 0)))


def _notebook_of(experiment: Experiment) -> Notebook | None:
    """Returns the notebook that the experiment's plan has yet to take in, if any."""
    if not _setting_of(experiment.plan.target):
        return None
    return experiment.target.notebook


def _setting_of(target: PluginSpec) -> Mapping[str, Any]:
    """Returns the setting that makes a target learn. It is empty for other targets."""
    kind = targets.defining_option(target.options)
    return (kind and target.options[kind].get(_SETTING)) or {}


def _kind(plan: Plan) -> str:
    return str(targets.defining_option(plan.target.options))


def _with_description(plan: Plan, fields: Mapping[str, Any]) -> Plan:
    options = {**plan.target.options, _kind(plan): fields}
    return plan.model_copy(update={"target": PluginSpec(name=plan.target.name, options=options)})


def _described(plan: Plan) -> Mapping[str, Any]:
    fields: Mapping[str, Any] = plan.target.options[_kind(plan)]
    return fields


@contextmanager
def _exclusively(directory: Path) -> Iterator[None]:
    """Makes other processes wait, so that they read the file instead of learning too."""
    with ExitStack() as stack:
        with (
            suppress(OSError),
            invocation.slow_step("waiting for another process to learn the API"),
        ):  # NFS may lack locks
            stack.callback(os.close, descriptor := os.open(directory, os.O_RDONLY))
            fcntl.flock(descriptor, fcntl.LOCK_EX)
        yield


def _learn(plan: Plan, rehearse: Rehearse) -> str:
    """Executes the run that learns, and returns its result. Its directory is kept only if it fails."""
    fields = {name: getattr(plan, name) for name in SYSTEM_FIELDS}
    fields |= {"workload": {"name": plan.workload.name, LEARN: True}, "expect": [plan.workload.name]}
    fields |= {"concurrency": 1, "time": _LIMIT_S, "timeout": _LIMIT_S, "settle": 0, "seed": 0}
    experiment = resolve(Plan.model_validate(fields))
    with ExitStack() as stack:
        try:
            folder = stack.enter_context(rehearse(experiment, lambda folder: _Progress(folder, stack)))
        except HarnessError as problem:
            raise HarnessError(f"the API could not be learned: {problem}") from problem
        news = _latest_news(folder)
        if "result" not in news:
            why = news.get("problem", f"it was not finished within {_LIMIT_S / 60:g} minutes")
            raise UsageError(f"the API could not be learned: {why}\nthe logs are in {folder.logs}")
    return str(experiment.confidential.masks.decode(news["result"]))


def _latest_news(folder: RunFolder) -> Mapping[str, str]:
    with suppress(HistoryError):  # nothing has been recorded yet
        for op in reversed(list(History.read(folder.history))):
            if op.f == LEARN and op.type is not Type.INVOKE:
                return dict(op.value) if op.type is Type.OK else {"problem": str(op.error)}
    return {}


class _Progress:
    """Shows the latest news as the current step. It is read from the history, which a simulation writes too."""

    def __init__(self, folder: RunFolder, stack: ExitStack) -> None:
        self._folder = folder
        self._stack = stack
        self._looked_s = time.monotonic()
        self._text = ""
        self.event: Callable[[Operation], None] | None = lambda _: self._look()
        self._show("starting the system")

    def phase(self, name: str) -> None:
        if name == "load":
            self._show("reading the description")

    def watch(self, watch: Standings) -> None:
        """Does nothing, because learning checks no claim."""

    def simulating(self, now_ns: int, is_loaded: bool, remark: str) -> None:
        self._look()

    def _look(self) -> None:
        if time.monotonic() - self._looked_s >= _LOOK_S:
            self._looked_s = time.monotonic()
            self._show(_latest_news(self._folder).get("progress", self._text))

    def _show(self, text: str) -> None:
        if text != self._text:
            self._text = text
            self._stack.enter_context(invocation.slow_step(f"learning the API: {text}"))


# Examines the primary that has taken over, because its data decides which writes were lost.
#
# The clients' final reads may all have gone elsewhere: to a deposed primary that still serves, or to a proxy. They are
# then repeated on the successor's own copy (see `harness.impact.losses`).

_PAUSE_S, _PAUSE_S_MAX = 0.5, 8.0
"""The pauses between questions double, because a primary that never steps down pays for each question."""

_READING_S_MAX = 60.0
"""The time for the reads. A copy that has not answered by then leaves the losses unmeasured."""


class SurvivingPrimary:
    def __init__(self, stage: Stage) -> None:
        self._stage = stage
        self._watch = stage.takeovers.watch
        self._examining: asyncio.Task[None] | None = None

    def phase(self) -> Generator:
        """Returns the phase that follows the final reads. It is empty unless there is something to examine."""
        return Deferred(self._if_needed)

    def follow(self, op: Operation) -> None:
        """Handles an operation of the harness's own thread."""
        if op.f == EXAMINATION:
            self._examining = self._stage.spawn(self._examine())

    def _if_needed(self, _: Context) -> Liftable:
        if self._watch.is_asking_finally:
            answered = Until(lambda: not self._watch.is_asking_finally, sleep(_READING_S_MAX))
            return phases(answered, Deferred(self._if_needed))
        if not (self._watch.rivals or self._unread()):
            return None
        limit_s = patience_s(self._stage.experiment) + 2 * _READING_S_MAX
        finished = Until(lambda: bool(self._examining and self._examining.done()), sleep(limit_s))
        return phases(nemesis(HARNESS, Operation(EXAMINATION)), finished)

    async def _examine(self) -> None:
        await self._await_abdication()
        with suppress(TimeoutError):
            async with asyncio.timeout(_READING_S_MAX):
                for node, make, reads in self._unread():
                    await self._read(node, make, reads)

    async def _await_abdication(self) -> None:
        """Gives a deposed primary the time to recover, in which a failover manager demotes it."""
        clock, pause_s = asyncio.get_running_loop().time, _PAUSE_S
        until_s = clock() + time_for_replicas_s(self._stage.experiment, self._history())
        if self._watch.rivals:
            await self._watch.ask()
        while self._watch.rivals and clock() < until_s:
            await asyncio.sleep(min(pause_s, until_s - clock()))
            await self._watch.ask()
            pause_s = min(2 * pause_s, _PAUSE_S_MAX)
        self._watch.record_rivals()

    def _unread(self) -> list[tuple[str, Callable[[], Client], Sequence[Operation]]]:
        """Returns each primary whose own copy can answer final reads that no primary has answered, with those reads."""
        history = self._history()
        if not (self._watch.takeovers or retirements(history)):
            return []
        primaries, reads = survivors(history).primaries, answered_final_reads(history)
        # Beside a rival, a client that does not name its server may have reached either of them.
        decided = set() if self._watch.rivals else {read.request for read in reads if read.answer.node in primaries}
        undecided = {read.request: read.invoked for read in reads if read.request not in decided}
        requests = [Operation(read.f, stored_key(read.key), read.value) for read in undecided.values()]
        readers = self._readers(primaries, history) if requests else []
        return [(node, make, requests) for node, make in readers]

    def _readers(self, primaries: Collection[str], history: History) -> list[tuple[str, Callable[[], Client]]]:
        experiment, cluster = self._stage.experiment, self._stage.cluster
        copies = copies_of(experiment, cluster)
        if copies is None:
            copies = experiment.target._confined_clients(experiment.plan.workload.name, cluster)
        readers = readers_of(experiment, copies, history) if copies else {}
        return [(node_of(server), make) for server, make in readers.items() if node_of(server) in primaries]

    async def _read(self, node: str, make: Callable[[], Client], reads: Sequence[Operation]) -> None:
        """Records only the node's own answers. A read may fail because its key belongs to another shard."""
        stage = self._stage
        invocations: list[Operation] = []
        process = 1 + max(process for process in self._history().column("process") if process < STAND_INS.start)

        readers: list[Client] = []

        def reader(_: str) -> Client:
            readers.append(make())
            return readers[-1]

        def record(event: Operation) -> None:
            if event.type is Type.INVOKE:
                invocations.append(event)
            elif event.type is Type.OK and state_of(readers[-1]).server in (None, node):
                self._record(invocations[-1]._replace(process=process), event)

        await interpret(
            clients(list(reads)),
            recorder=Recorder(),
            nodes=[node],
            concurrency=1,
            clients=reader,
            now=stage.journal.now,
            random=stage.experiment.load_streams.stream("survivor"),
            timeout_ns=round(max(stage.experiment.plan.timeout, PROBE_TIMEOUT_S) * 1e9),
            on_event=record,
        )

    def _record(self, read: Operation, answer: Operation) -> None:
        """Times never decrease in a history, so an event that was recorded during the read delays its invocation."""
        recorder, events = self._stage.recorder, self._stage.journal.recorder
        invoked_ns = max(read.time, History(events.tail(len(events) - 1))[0].time)
        index = recorder.invoke(invoked_ns, read.process or 0, read.f, read.key, read.value, read.node)
        recorder.complete(index, self._stage.journal.now(), Type.OK, answer.value, None)

    def _history(self) -> History:
        return History(self._stage.journal.recorder.history())
