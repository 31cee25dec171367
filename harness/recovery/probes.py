"""The steps of a run that measure whether the system recovers.

1. Before the load, `Baseline` counts the nodes that serve the workload's probe.
2. After the last heal, the load goes on if it has ended in a shortfall, because an idle system may recover.
   If it has ended during a fault, at first only its reads do. Another run tries the writes (`batch.longer_runs`).
3. After all other checks, `Counting` repeats the probe, and then the load goes on until it has no shortfall.

The operations of the last step are markers, so no checker of data sees them. They come last, because a write could
hide a loss from the final reads.
"""

import asyncio
from collections.abc import Awaitable, Callable, Collection, Coroutine, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import cached_property, partial
from typing import Any

from splitbrain.harness import generators
from splitbrain.harness.basics.units import duration_s
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.abilities import is_noisy
from splitbrain.harness.contracts.workload import Workload, effects_of
from splitbrain.harness.faults.timing import Until
from splitbrain.harness.generators import (
    Context,
    Generator,
    clients,
    concat,
    cycle,
    nemesis,
    phases,
    sleep,
    stagger,
    synchronize,
    time_limit,
)
from splitbrain.harness.generators.protocol import Liftable
from splitbrain.harness.history.answers import client_answers
from splitbrain.harness.history.events import PROBE_TIMEOUT_S, PROBES_MIN, PROBING, RECOVERY_S, STAND_INS, WORKS_AGAIN
from splitbrain.harness.history.faults import Effect, fault_spans, load_end_ns, phase_marks
from splitbrain.harness.history.history import History
from splitbrain.harness.history.operation import READ, Operation, Type
from splitbrain.harness.interpreter.journal import Journal, Spawn
from splitbrain.harness.interpreter.scheduler import OperationRecorder
from splitbrain.harness.plans.experiment import Experiment, patience_s
from splitbrain.harness.recovery.clients import Clients, ProbeLog, Replies, Wait
from splitbrain.harness.recovery.continued_load import (
    LAST_WAITS,
    LONG_SAMPLE,
    SAMPLE_MIN,
    Continuation,
    Continued,
    Deferred,
    Load,
    Remembering,
    Reporting,
    UntilServed,
)
from splitbrain.harness.recovery.serving_nodes import Baseline, Counting
from splitbrain.harness.verdicts import attempts, recovery, rule
from splitbrain.harness.verdicts.attempts import TXN
from splitbrain.harness.verdicts.comparison import SAMPLE_MAX, RecordedLoad, Sample
from splitbrain.harness.verdicts.coverage import coverage
from splitbrain.harness.verdicts.crashes import down_for_good
from splitbrain.harness.verdicts.failovers import removed_nodes
from splitbrain.harness.verdicts.judge import PROBES, has_wrong_answer

_Step = Callable[[], Coroutine[Any, Any, None]]

_OVERDUE_S = 1.0
"""The time for which the load goes on after a bound, so that an operation is seen to fail after it."""

_ONCE_PER_CLIENT = ("assign",)
"""The kinds of operation that more load would not repeat. The final reads do."""

_SECOND_CHANCE_S = 10.0
"""The longest time for which the load goes on for a rare kind of operation that has not succeeded yet."""

_SHORT_LOAD = 5000
"""Without faults, only a load of fewer operations may miss a kind by bad luck."""

_OVERTIME_S = 300.0
"""The time that a step gets beyond its waits, for the timeouts of its requests."""

_WAITS_MAX = 4 + LAST_WAITS
"""The last step may wait three times for the probes, once for the load, and then for its last sample."""

_RECOVERIES = 10
"""Without a bound, a plan with a `patience` of 0 allows this multiple of the target's recovery time, or a minute."""

_UNTRIED_GAPS = 10
"""The run stops waiting for a kind of operation that the workload has not drawn in this many of its mean gaps."""

_START_POLL_NS = 1_000_000
"""The load begins at most this long after the first probes, so that its faults keep their times as far as possible."""


def longest_s(experiment: Experiment) -> float:
    """Returns the time that all steps together may take."""
    return 3 * _step_limit_s(experiment)


def _step_limit_s(experiment: Experiment) -> float:
    return _WAITS_MAX * _allowed_s(experiment) + PROBES_MIN * experiment.plan.timeout + _OVERTIME_S


def _allowed_s(experiment: Experiment) -> float:
    """Returns the time that a shortfall gets to end. A short bound does not shorten it, and it is never 0."""
    stated_s = max(bound_s(experiment), patience_s(experiment))
    return stated_s or max(RECOVERY_S, _RECOVERIES * (experiment.target.recovery_s or 0))


def bound_s(experiment: Experiment) -> float:
    """Returns the time after the last heal by which operations must work, or 0 if the run does not check that."""
    if claimed := _claimed_bounds_s(experiment):
        return max(claimed)
    is_disturbed = experiment.nemeses or is_noisy(experiment.plan.cluster.options)
    is_default = is_disturbed and WORKS_AGAIN not in experiment.target.dropped_claims
    return experiment.plan.recovery if is_default else 0.0


def _claimed_bounds_s(experiment: Experiment) -> list[float]:
    own = [claim.expect.options for claim in experiment.claims if claim.expect.name == WORKS_AGAIN]
    return [duration_s(options.get("within", RECOVERY_S)) for options in own]


def lacks_busy_recovery(experiment: Experiment, history: History) -> bool:
    """Returns whether a system may have recovered only because the load ended before, or soon after, the last heal.

    The latest calm period with enough requests stands in for that heal, if each family of faults has preceded it, and
    it ended without a shortfall.
    """
    faults = recovery.injected_faults(history)
    may_wait = (bound_s(experiment) or patience_s(experiment)) and experiment.load.has_clients
    is_damaged = any(fault.has(Effect.DAMAGES) for fault in faults)
    if not (faults and may_wait) or is_damaged or experiment.plan.recovery_check == "busy":
        return False
    load = RecordedLoad(history, experiment.workload)
    if len(load.between(recovery.last_heal_ns(history), load_end_ns(history), limit=SAMPLE_MIN)) == SAMPLE_MIN:
        return False
    for calm in reversed(list(attempts.calm_periods(faults, load_end_ns(history)))):
        sent = load.between(calm.start_ns, calm.end_ns, limit=SAMPLE_MAX)
        sample = [request for request in sent if request.attempt.completed_ns < calm.end_ns][-SAMPLE_MIN:]
        if len(sample) == SAMPLE_MIN:
            earlier = {fault.family for fault in faults if fault.injected_at_ns < calm.start_ns}
            return earlier != {fault.family for fault in faults} or any(load.shortfalls(sample))
    return True


class Probes:
    """Remembers the state of the workload during the load, and supplies the phases that measure recovery."""

    def __init__(self, experiment: Experiment, journal: Journal, spawn: Spawn, clients: Callable[[str], Any]) -> None:
        self.baseline = Baseline(experiment)
        self._experiment = experiment
        self._bound_s = bound_s(experiment)
        self._allowed_s = _allowed_s(experiment)
        self._journal = journal
        self._spawn = spawn
        self._clients = partial(Clients, experiment, journal, spawn, clients)
        self._load = Load()
        operations = (experiment.workload.rate or 0) * experiment.plan.time
        is_wanted = self._bound_s or experiment.nemeses or operations < _SHORT_LOAD
        self._is_active = bool(is_wanted) and experiment.load.has_clients
        self._running: asyncio.Task[None] | None = None
        self._next_step: _Step | None = None
        self._has_baseline = False
        self._under_load: Continuation | None = None

    def after_baseline(self, load: Generator, recorder: OperationRecorder) -> Generator:
        """Returns a generator that measures the baseline, and then runs `load` with its faults."""
        if self.baseline.is_known or not (self.baseline.prober and self._experiment.load.has_clients):
            return load
        clients = self._clients(first_process=PROBING.start, timeout_s=self._experiment.plan.timeout, recorder=recorder)

        def measuring(_: Context) -> Liftable:
            self._running = self._running or self._spawn(self._measure_baseline(clients))
            return Until(lambda: self._has_baseline, sleep(_step_limit_s(self._experiment)), _START_POLL_NS)

        return concat(Deferred(measuring), load)

    async def _measure_baseline(self, clients: Clients) -> None:
        await self.baseline.measure(clients, self._journal.on_event)
        self._has_baseline = True
        if self._experiment.may_have_faults:
            faults = len(fault_spans(self._history()))  # faults in the first start precede the probes
            await self.baseline.await_slow_nodes(
                clients, self._journal.on_event, is_calm=lambda: len(fault_spans(self._history())) == faults
            )

    def remembering(self, operations: Generator) -> Generator:
        """Returns a generator that behaves like the workload's `operations`, and remembers their latest state."""
        return Remembering(self._load, operations)

    def after_heal(self) -> list[Generator]:
        """Returns the phases that continue the load, as ordinary operations, for evidence that probes cannot give.

        That is a success within a bound that passes before the probes can begin, the end of a shortfall under load,
        and the first success of a rare kind of operation.
        """
        if not self._is_active:
            return []
        patience = patience_s(self._experiment)
        probes_begin_s = max(self._experiment.plan.settle, patience) + PROBE_TIMEOUT_S
        early = [within_s for within_s in _claimed_bounds_s(self._experiment) if within_s < probes_begin_s]
        in_time = [self._until_served(_not_served_since_heal, max(early) + _OVERDUE_S)] if early else []
        under_load = [generators.clients(Deferred(self._while_short))] if self._bound_s or patience else []
        return [*in_time, *under_load, self._until_served(_unlucky, _SECOND_CHANCE_S)]

    def _while_short(self, ctx: Context) -> Liftable:
        """Writes would hide what the last fault has lost, unless the load has had its chance to overwrite that."""
        history = self._history()
        if not (faults := recovery.injected_faults(history)) or self._needs_no_wait(history):
            return None
        load, healed_ns = self._recorded(history), recovery.last_heal_ns(history)
        since_heal = load.between(healed_ns, None, limit=SAMPLE_MAX)
        collapses = recovery.collapses_until(load_end_ns(history), client_answers(history), faults)
        operations: Generator | None = self._resumed()
        if self._experiment.plan.recovery_check == "busy" or any(collapse.is_last for collapse in collapses):
            fewest = SAMPLE_MIN
        elif len(since_heal) >= SAMPLE_MIN:
            fewest = 0
        else:
            operations, since_heal, fewest = self._latest_reads(history), [], PROBES_MIN
        if operations is None:
            return None
        wait = Wait(self._journal, max(healed_ns, load_end_ns(history)), self._allowed_s)
        self._under_load = Continuation(load, wait, removed_nodes(history), since_heal, fewest)
        replies = Replies(self._experiment.workload, history)
        replies.on_attempt = self._under_load.take
        return None if self._under_load.is_over else Reporting(replies, Continued(self._under_load, operations))

    def _latest_reads(self, history: History) -> Generator | None:
        """Repeats the reads among the load's last requests, at its whole rate, if many of those requests have failed.

        Only a workload with a probe is known to allow operations that its generator has not drawn.
        """
        answers, rate = client_answers(history), self._experiment.workload.rate
        if not self.baseline.prober or answers.served[-SAMPLE_MIN:].count(0) < PROBES_MIN:
            return None
        unconditional, effect_of = attempts.unconditional_functions(history), effects_of(self._experiment.workload)
        invoked = (op for op in self._load.latest if effect_of(op) is READ)
        if not (reads := [Operation(op.f, op.key, op.value) for op in invoked if op.f in unconditional]):
            return None
        reading_s = max(self._allowed_s - self._experiment.plan.settle, 0) / 2  # writes must meet the deadline too
        return concat(time_limit(reading_s, stagger(1 / rate, cycle(reads)) if rate else cycle(reads)), self._resumed())

    def _recorded(self, history: History) -> RecordedLoad:
        return RecordedLoad(history, self._experiment.workload, self._experiment.plan.recovery_check)

    def _resumed(self) -> Generator:
        return Deferred(lambda ctx: self.remembering(self._load.resumed(ctx)))

    def _until_served(self, kinds_of: Callable[[History], Collection[str]], limit_s: float) -> Generator:
        """Continues the load until some kinds of operation are served. It awaits none that the load never makes."""

        def continued(ctx: Context) -> Liftable:
            if not (kinds := frozenset(kinds_of(self._history())) - _never_drawn(self._experiment.workload)):
                return None
            return UntilServed(kinds, self._resumed())

        return time_limit(limit_s, generators.clients(Deferred(continued)))

    def final(self, thread: str) -> list[Generator]:
        """Returns the phases that follow all other checks. `thread` is the harness's thread."""
        return [
            self._if_needed(thread, self._extra_reads, recovery.EXTRA_READS_START),
            self._if_needed(thread, self._comparison, PROBES),
        ]

    def _if_needed(self, thread: str, step_of: Callable[[], _Step | None], start: str) -> Generator:
        def phase(_: Context) -> Liftable:
            self._next_step = step_of()
            if self._next_step is None:
                return None
            limit = sleep(_step_limit_s(self._experiment))
            finished = Until(lambda: bool(self._running and self._running.done()), limit)
            return generators.phases(nemesis(thread, Operation(start)), finished)

        return Deferred(phase)

    def _needs_no_wait(self, history: History) -> bool:
        """A system may stop for good after damage to its files, and cannot serve if all serving nodes stay down.

        After a wrong answer, the run has failed anyway. Without a wait, no shortfall is recorded.
        """
        is_damaged = any(fault.has(Effect.DAMAGES) for fault in recovery.injected_faults(history))
        system = self._experiment.system
        if is_damaged or down_for_good(history, system).issuperset(system.serving):
            return True
        return any(has_wrong_answer(claim.expect, history) for claim in self._experiment.claims)

    def _history(self) -> History:
        return History(self._journal.recorder.history())

    def follow(self, op: Operation) -> None:
        """Handles an operation of the harness's own thread, such as the start of a phase."""
        if self._running and (op.f == PROBES or op.value in ("heal", "end")):
            self._running.cancel()
        if op.value == "settle" and self._under_load:
            self._record(self._under_load)
        if op.f in (PROBES, recovery.EXTRA_READS_START) and self._next_step:
            self._running = self._spawn(self._next_step())

    def _record(self, continuation: Continuation) -> None:
        for shortfall in continuation.shortfalls():
            self._journal.mark(recovery.SHORTFALL, shortfall._asdict())

    @cached_property
    def _late_clients(self) -> Clients:
        used = (process for process in self._history().column("process") if process < STAND_INS.start)
        timeout_s = max(self._experiment.plan.timeout, PROBE_TIMEOUT_S)
        return self._clients(first_process=max(used), timeout_s=timeout_s)

    def _extra_reads(self) -> _Step | None:
        unread = UnreadNodes(self._experiment, self._journal, lambda *reads: self._late_clients.perform(*reads))
        return unread.read if unread.nodes else None

    def _comparison(self) -> _Step | None:
        """A plan without any time to settle is meant to end with its load. Only missing evidence prolongs it."""
        if not self._experiment.load.has_clients:
            return None
        history = self._history()
        answers = client_answers(history)
        has_changed = bool(fault_spans(history)) or not all(answers.served)
        may_wait = (
            self._experiment.plan.settle or _keeps_failing(history) or rule.unconfirmed_functions(history, answers)
        )
        is_needed = self._bound_s or (has_changed and may_wait and not self._needs_no_wait(history))
        return partial(self._compare, history) if is_needed and any(answers.served) else None

    async def _compare(self, history: History) -> None:
        """Records the end of the comparison even if a shortfall has cut it short."""
        log, prober = ProbeLog(self._journal, self._experiment.workload, history), self.baseline.prober
        allowed_s = 0 if self._needs_no_wait(history) else self._allowed_s
        load, may_pass, keys = self._recorded(history), True, 0
        if prober:
            deadline = Wait(self._journal, recovery.last_heal_ns(history), self._bound_s)
            counting = Counting(self.baseline, prober, log, history, load, allowed_s, deadline)
            async with self._late_clients.session(log.take) as ask:
                may_pass = await counting.has_recovered(ask)
            keys = counting.probed_keys
        may_go_on = may_pass and allowed_s and not recovery.lasting_shortfalls(history)
        sample = await self._continue_load(load, log) if may_go_on else Sample()
        assumptions = list(self._not_compared(history))
        compared = recovery.Comparison(keys, len(prober.keys) if prober else 0, assumptions, list(sample))
        self._journal.mark(recovery.RECOVERY, compared._asdict())

    async def _continue_load(self, load: RecordedLoad, log: ProbeLog) -> Sample:
        """Without faults, there is nothing to compare, and the load only tries the kinds that have yet to succeed."""
        history, plan = self._history(), self._experiment.plan
        answers, has_faults = client_answers(history), bool(recovery.injected_faults(history))
        unserved = _not_served_since(history, recovery.last_heal_ns(history) if self._bound_s or has_faults else 0)
        awaited = {f: _UNTRIED_GAPS * len(answers) / answers.f.count(answers.fs.index(f)) for f in unserved}
        wait = Wait.from_now(self._journal, self._allowed_s)
        fewest = LONG_SAMPLE if plan.recovery_check == "long" else SAMPLE_MIN
        continuation = Continuation(load, wait, removed_nodes(history), (), fewest if has_faults else 0, awaited)
        log.on_attempt = continuation.take
        nodes = self._experiment.system.serving
        await self._late_clients.perform(Continued(continuation, self._resumed()), nodes, plan.concurrency, log.take)
        self._record(continuation)
        return continuation.sample()

    def _not_compared(self, history: History) -> Iterator[str]:
        """Says what only a probe could have compared, or a second run, which a real cluster does not get."""
        if self._experiment.plan.cluster.name != "sim" and lacks_busy_recovery(self._experiment, history):
            yield "the system was not seen to recover under load, which `recovery_check: busy` would test"
        nodes = ["nodes"] if len(self.baseline.nodes) > 1 else []
        keys = ["keys"] if (self._experiment.workload.keys or 0) > 1 else []
        if not self.baseline.prober and fault_spans(history) and (nodes or keys):
            parts = " and ".join([*nodes, *keys])
            yield f"the workload has no probe, so single {parts} were not compared before and after the faults"


def _not_served_since(history: History, since_ns: int) -> list[str]:
    """Returns the functions that once worked, and have not since a time."""
    latest = rule.latest_of_operations(history, client_answers(history))
    return [f for f, last in latest.items() if 0 <= last.served_ns < since_ns]


def _not_served_since_heal(history: History) -> list[str]:
    return [f for f in _not_served_since(history, recovery.last_heal_ns(history)) if f not in _ONCE_PER_CLIENT]


def _never_drawn(workload: Workload) -> set[str]:
    """Returns the kinds of operation that have no share in a workload's mix. Only probes and final reads make them."""
    mix = workload.mix
    return {f for f, share in mix.items() if not share} if isinstance(mix, Mapping) else set()


def _keeps_failing(history: History) -> bool:
    answers = client_answers(history)
    since_faults = answers.between(max((fault.end_ns for fault in fault_spans(history)), default=0), None)
    return answers.served.count(0, since_faults.start) >= PROBES_MIN


def _unlucky(history: History) -> list[str]:
    """Returns the kinds of operation that failed each of their few tries.

    If no update succeeded at all, the faults met no data, and a later success would prove nothing about them.
    """
    answers = client_answers(history)
    tested = coverage(answers, (), ())
    updates = {answers.fs[f] for f, effect in zip(answers.f, answers.effect, strict=True) if effect is not READ}
    has_updates = not updates.issubset(tested.vain)
    return [f for f in tested.vain if has_updates and tested.may_be_bad_luck(f)]


# Makes the final reads on the nodes that have no client, because a claim is about every node.

_PAUSE_S = 1.0
"""The first pause before the reads are repeated. Each pause is twice as long as the one before."""

_Perform = Callable[[Generator, Sequence[str], int, Callable[[Operation], None]], Awaitable[None]]


class UnreadNodes:
    """The nodes that the final reads have missed. `perform` executes operations outside the history."""

    def __init__(self, experiment: Experiment, journal: Journal, perform: _Perform) -> None:
        expectations = ((claim, claim.expect) for claim in experiment.claims)
        claims = [claim for claim, expect in expectations if expect.name == "converges" and not expect.negated]
        self._experiment = replace(experiment, claims=claims)
        self._journal = journal
        self._perform = perform
        self._invoked_ns: dict[str | None, int] = {}
        unread = experiment.system.serving[experiment.plan.concurrency :]
        self.nodes = unread if unread and (claims or self._has_comparable_reads()) else []

    def _has_comparable_reads(self) -> bool:
        """Returns whether the final operations change nothing, and should have the same results on every node."""
        if not self._experiment.load.has_clients:
            return False
        history = History(self._journal.recorder.history())
        answers = client_answers(history)
        rows = answers.between(phase_marks(history)["final"].time, None)
        if {answers.effect[row] for row in rows} != {READ}:
            return False
        are_transactions = all(answers.fs[answers.f[row]] == TXN for row in rows)
        return are_transactions or "converges" in self._experiment.workload.expectations

    async def read(self) -> None:
        """Reads the nodes until they agree with the others, or until the system has had its time to recover."""
        pause_s = _PAUSE_S
        while True:
            await self._perform(clients(self._experiment.workload.final()), self.nodes, len(self.nodes), self._record)
            history = History(self._journal.recorder.history())
            left_s = patience_s(self._experiment) - (self._journal.now() - phase_marks(history)["settle"].time) / 1e9
            if left_s < _PAUSE_S or self._agree(history):
                return
            await asyncio.sleep(min(pause_s, left_s))
            pause_s *= 2

    def _agree(self, history: History) -> bool:
        if recovery.extra_read_objection(history):
            return False
        return all(claim.verdict is not Verdict.FAIL for claim in self._experiment.judge(history, is_running=True))

    def _record(self, event: Operation) -> None:
        if event.type is Type.INVOKE:
            self._invoked_ns[event.node] = event.time
        else:
            value = recovery.extra_read_value(self._invoked_ns[event.node], event)
            self._journal.mark(recovery.EXTRA_READ, value, event.node)


# Supplies the evidence for a claim that judges only the time before the first fault, however early that comes.

_SETS_MAX = 10
"""The default number of sets. More would only delay the load."""

_FIRST_ELEMENT = 1_000_000_000
"""A load numbers its elements from 1, and no history can hold this many."""


def after_opening(experiment: Experiment, load: Generator) -> Generator:
    """Returns `load`, with its faults. If such a claim needs it, an element is first added to each set and read."""
    plan = experiment.plan
    is_needed = any(claim.expect.options.get("before_faults") for claim in experiment.claims)
    if not (is_needed and plan.families and plan.workload.name == "set"):
        return load
    keys = range(min(experiment.workload.keys_to_write, _SETS_MAX))
    adds = [Operation("add", key, _FIRST_ELEMENT + key) for key in keys]
    reads = [Operation("read", key) for key in keys]
    return concat(phases(clients(adds), clients(reads)), synchronize(load))
