"""Tries each kind of operation on each node again after the faults. The `works-again` checker reads the results.

The probes continue the workload, and follow all other checks, because a write could hide a loss from the final reads.
They are recorded as markers and not as operations, so no other checker sees them. A success on one key does not show
that the others work, so the probes also return to the keys on which an operation was last left unanswered.

Without that claim, the first round (`needs`) probes only the kinds that have not succeeded since the last fault ended.
The second round (`doubts`) probes the nodes and keys for which the rule for a pass still lacks evidence.
A third follows up the nodes that served until a probe failed. It comes last, so that it cannot take the time in which
another loss would be proved.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Collection, Coroutine, Sequence
from functools import cached_property, partial
from itertools import compress
from typing import Any

from splitbrain.harness._core import Recorder
from splitbrain.harness.contracts import generators
from splitbrain.harness.contracts._data_effects import READ
from splitbrain.harness.contracts._declared_effects import effects_of
from splitbrain.harness.contracts.faults import Effect, Status, load_end_ns, phases, spans
from splitbrain.harness.contracts.generators import Context, Generator, nemesis, sleep, time_limit
from splitbrain.harness.contracts.generators.protocol import Liftable
from splitbrain.harness.contracts.history import History
from splitbrain.harness.contracts.observations import PROBE_TIMEOUT_S, PROBES_MIN, RECOVERY_S, WORKS_AGAIN
from splitbrain.harness.contracts.operation import Operation, Type
from splitbrain.harness.contracts.optional_attributes import OfTarget, OfWorkload
from splitbrain.harness.contracts.units import duration_s
from splitbrain.harness.judging._pass_rule import collapses, extra_reads, outcomes
from splitbrain.harness.judging._pass_rule.breadth import Breadth, failed_last_probes, losses
from splitbrain.harness.judging._pass_rule.coverage import coverage
from splitbrain.harness.judging._pass_rule.unfinished import PROBES
from splitbrain.harness.judging._stalls import Stalls
from splitbrain.harness.judging.answers import Answers, client_answers
from splitbrain.harness.judging.flows import HasFlows
from splitbrain.harness.running.execution._loads.commands.generators import Until
from splitbrain.harness.running.execution._probes.agenda import Agenda
from splitbrain.harness.running.execution._probes.doubts import Doubts
from splitbrain.harness.running.execution._probes.needs import Needs
from splitbrain.harness.running.execution._probes.probing import Probing
from splitbrain.harness.running.execution._probes.resuming import Deferred, Load, Remembering, UntilServed
from splitbrain.harness.running.execution._probes.supplies import Supplies
from splitbrain.harness.running.execution._probes.unread_nodes import UnreadNodes
from splitbrain.harness.running.execution._settling.patience import patience_s
from splitbrain.harness.running.execution.background import Spawn
from splitbrain.harness.running.execution.interpreter import interpret
from splitbrain.harness.running.execution.journal import Journal
from splitbrain.harness.running.planning._resolving.experiment import Experiment

_Round = Callable[[], Coroutine[Any, Any, None]]

_SUSPECTS_MAX = 3
"""The number of unanswered keys that are tried for each node and kind of operation."""

_OVERDUE_S = 1.0
"""The time for which the load goes on after a bound, so that an operation is seen to fail after it."""

_ONCE_PER_CLIENT = ("assign",)
"""The kinds of operation for which more load would wait in vain. The final reads repeat them."""

_SECOND_CHANCE_S = 10.0
"""The longest time for which the load goes on for a rare kind of operation that has not succeeded yet."""

_SHORT_LOAD = 5000
"""Without faults, only a load of fewer operations may miss a kind by bad luck."""

_OVERTIME_S = 120.0
"""The time that the probes get beyond the bound, for their pauses and for a workload with a low rate."""

_RECOVERIES = 10
"""Without a bound, a plan with a `patience` of 0 allows this multiple of the target's recovery time, or a minute."""


def longest_s(experiment: Experiment) -> float:
    """Returns the time that one round of probes may take."""
    waiting_s = max(_time_to_serve_s(experiment), _refusal_s(experiment))
    return waiting_s + PROBES_MIN * max(experiment.plan.timeout, PROBE_TIMEOUT_S) + _OVERTIME_S


def _refusal_s(experiment: Experiment) -> float:
    """Returns the time that a refusal gets to end. Only its end reveals a rate limit, however short the bound is."""
    return max(bound_s(experiment), patience_s(experiment))


def _allowed_s(experiment: Experiment) -> float:
    """Returns the time after the last heal for which a run waits until each kind of operation works again."""
    return bound_s(experiment) or patience_s(experiment)


def _time_to_serve_s(experiment: Experiment) -> float:
    """Returns the time after the last heal by which the system must serve as widely as before. It is never 0."""
    return _allowed_s(experiment) or max(RECOVERY_S, _RECOVERIES * (OfTarget(experiment.target).recovery_s or 0))


def bound_s(experiment: Experiment) -> float:
    """Returns the time after the last heal by which operations must work, or 0 if the run does not check that."""
    if claimed := _claimed_bounds_s(experiment):
        return max(claimed)
    is_default = experiment.nemeses and WORKS_AGAIN not in OfTarget(experiment.target).dropped_claims
    return experiment.plan.recovery if is_default else 0.0


def _claimed_bounds_s(experiment: Experiment) -> list[float]:
    own = [claim.expect.options for claim in experiment.claims if claim.expect.name == WORKS_AGAIN]
    return [duration_s(options.get("within", RECOVERY_S)) for options in own]


class Probes:
    """Remembers the state of the workload during the load, and continues the workload after the faults."""

    def __init__(self, experiment: Experiment, journal: Journal, spawn: Spawn, clients: Callable[[str], Any]) -> None:
        self._experiment = experiment
        self._bound_s = bound_s(experiment)
        self._first_round_s = _allowed_s(experiment)
        self._refusal_ns = round(_refusal_s(experiment) * 1e9)
        self._timeout_s = max(experiment.plan.timeout, PROBE_TIMEOUT_S)
        self._journal = journal
        self._effect_of = effects_of(experiment.workload)
        self._spawn = spawn
        self._clients = clients
        self._load = Load()
        operations = getattr(experiment.workload, "rate", 0) * experiment.plan.time
        is_wanted = self._bound_s or experiment.nemeses or operations < _SHORT_LOAD
        self._is_active = bool(is_wanted) and experiment.load.has_clients
        self._running: asyncio.Task[None] | None = None
        self._next_round: _Round | None = None
        self._last_process = 0

    def remembering(self, operations: Generator) -> Generator:
        """Returns a generator that behaves like the workload's `operations`, and remembers their latest state."""
        return Remembering(self._load, operations)

    def after_heal(self) -> list[Generator]:
        """Returns the phases that continue the load, as ordinary operations, for evidence that probes cannot give.

        That is a success within a bound that passes before the probes can begin, the end of a collapse under load, and
        the first success of a rare kind of operation.
        """
        plan = self._experiment.plan
        probes_begin_s = max(plan.settle, patience_s(self._experiment)) + PROBE_TIMEOUT_S
        early = [within_s for within_s in _claimed_bounds_s(self._experiment) if within_s < probes_begin_s]
        in_time = [self._until_served(self._not_served_since_heal, max(early) + _OVERDUE_S)] if early else []
        under_load = [self._until_served(_collapsed, self._first_round_s)] if self._first_round_s else []
        return [*in_time, *under_load, self._until_served(_unlucky, _SECOND_CHANCE_S)] if self._is_active else []

    def _until_served(self, kinds_of: Callable[[History], Collection[str]], limit_s: float) -> Generator:
        def continued(ctx: Context) -> Liftable:
            if not (kinds := frozenset(kinds_of(self._history()))):
                return None
            return UntilServed(kinds, Remembering(self._load, self._load.resumed(ctx)))

        return time_limit(limit_s, generators.clients(Deferred(continued)))

    def _not_served_since_heal(self, history: History) -> list[str]:
        healed_ns = max((fault.healed_at_ns or 0 for fault in spans(history)), default=self._journal.now())
        latest = outcomes.of_operations(history, client_answers(history))
        return [f for f, last in latest.items() if 0 <= last.served_ns < healed_ns and f not in _ONCE_PER_CLIENT]

    def final(self, thread: str) -> list[Generator]:
        """Returns the phases that run the probes. `thread` is the harness's thread."""
        limit_s = max(self._first_round_s, _refusal_s(self._experiment)) + PROBES_MIN * self._timeout_s + _OVERTIME_S
        return [
            self._if_needed(thread, self._extra_reads, longest_s(self._experiment), extra_reads.START),
            self._if_needed(thread, self._first_round, limit_s),
            self._if_needed(thread, self._second_round, longest_s(self._experiment)),
            self._if_needed(thread, self._third_round, longest_s(self._experiment)),
        ]

    def _if_needed(
        self, thread: str, round_of: Callable[[], _Round | None], limit_s: float, start: str = PROBES
    ) -> Generator:
        def phase(_: Context) -> Liftable:
            self._next_round = round_of()
            if self._next_round is None:
                return None
            finished = Until(lambda: bool(self._running and self._running.done()), sleep(limit_s))
            return generators.phases(nemesis(thread, Operation(start)), finished)

        return Deferred(phase)

    def _history(self) -> History:
        return History(self._journal.recorder.history())

    def follow(self, op: Operation) -> None:
        """Handles an operation of the harness's own thread, such as the start of a phase."""
        if self._running and (op.f == PROBES or op.value == "end"):
            self._running.cancel()
        if op.f in (PROBES, extra_reads.START) and self._next_round:
            self._running = self._spawn(self._next_round())

    def _extra_reads(self) -> _Round | None:
        unread = UnreadNodes(self._experiment, self._journal, self._perform)
        return unread.read if unread.nodes else None

    def _first_round(self) -> _Round | None:
        """Probes until everything that worked before works again, or has still failed after the bound."""
        if not self._is_active:
            return None
        history = self._history()
        answers, nodes = client_answers(history), self._experiment.system.serving
        if self._bound_s:
            served = compress(zip(answers.node, answers.f, strict=True), answers.served)
            pairs = {(answers.nodes[at], answers.fs[f]) for at, f in set(served) if at >= 0}
            # A node that has taken over may never have served a write.
            pairs |= {(at, f) for at in answers.nodes if at in nodes for f in outcomes.unconfirmed(history, answers)}
            suspects = _suspects(answers, OfWorkload(self._experiment.workload).blocking)
        else:
            unconfirmed = outcomes.unconfirmed(history, answers)
            if not unconfirmed:
                return None
            pairs, suspects = {(at, f) for at in nodes for f in unconfirmed}, {}
        deadline_ns = _deadline_ns(history, self._first_round_s)
        needs = Needs(
            pairs, suspects, self._journal, self._effect_of, deadline_ns, self._refusal_ns, each_node=self._bound_s > 0
        )
        return partial(self._probe, needs)

    def _second_round(self) -> _Round | None:
        """Probes until the system is seen to serve as widely as before, or has had its time.

        A plan without any time to settle is meant to end with its load. Only repeated failures prolong it.
        """
        history = self._history()
        if not self._experiment.load.has_clients or not _may_have_narrowed(history):
            return None
        if _has_stopped(history) and not isinstance(self._experiment.workload, HasFlows):  # another flow might pass
            return None
        may_wait = self._experiment.plan.settle or self._bound_s
        if not may_wait and not _keeps_failing(history):
            return None
        deadline_ns = _deadline_ns(history, _time_to_serve_s(self._experiment))
        breadth = Breadth(history)
        blocking = OfWorkload(self._experiment.workload).blocking
        doubts = Doubts(breadth, blocking, self._journal, self._effect_of, deadline_ns, self._refusal_ns)
        return partial(self._probe, doubts) if doubts.nodes() else None

    def _third_round(self) -> _Round | None:
        """Probes until a relapse ends. No bound applies to it, because the node had recovered."""
        history = self._history()
        failing = failed_last_probes(history)
        if not failing or _may_stop_for_good(history) or _has_stopped(history) or losses(history):
            return None
        breadth = Breadth(history)
        scopes = [scope for node, f in sorted(failing) for scope in breadth.doubt(node, f, failing[node, f])]
        deadline_ns = self._journal.now() + round(patience_s(self._experiment) * 1e9)
        blocking = OfWorkload(self._experiment.workload).blocking
        doubts = Doubts(breadth, blocking, self._journal, self._effect_of, deadline_ns, refusal_ns=0, relapsed=scopes)
        return partial(self._probe, doubts) if scopes and doubts.nodes() else None

    @cached_property
    def _supplies(self) -> Supplies | None:
        return Supplies.after(self._history(), self._experiment.workload)

    async def _probe(self, agenda: Agenda) -> None:
        agenda.supplies = self._supplies
        nodes = self._experiment.system.serving
        probing = Deferred(lambda ctx: Probing(agenda, nodes, self.remembering(self._load.resumed(ctx))))
        await self._perform(probing, nodes, self._experiment.plan.concurrency, agenda.take)

    async def _perform(
        self, operations: Generator, nodes: Sequence[str], concurrency: int, on_event: Callable[[Operation], None]
    ) -> None:
        """Performs operations outside the history. Its clients are new, so they get unused process numbers."""
        last = max(self._last_process, max(self._history().column("process")))
        first = (last // concurrency + 1) * concurrency
        tally = await interpret(
            operations,
            recorder=Recorder(),
            nodes=nodes,
            concurrency=concurrency,
            clients=self._clients,
            now=self._journal.now,
            random=self._experiment.load_streams.stream("probes"),
            timeout_ns=round(self._timeout_s * 1e9),
            processes=range(first, first + concurrency),
            on_event=on_event,
            effect_of=self._effect_of,
        )
        self._last_process = max(tally.processes)


def _deadline_ns(history: History, allowed_s: float) -> int:
    return Stalls.of(history).deadline_ns(phases(history)["settle"].time, round(allowed_s * 1e9))


def _may_have_narrowed(history: History) -> bool:
    """Returns false if nothing has happened to the system, or if it may stop for good."""
    if not spans(history) and all(client_answers(history).served):
        return False
    return not _may_stop_for_good(history)


def _may_stop_for_good(history: History) -> bool:
    return any(fault.has(Effect.DAMAGES) and fault.status is not Status.SKIPPED for fault in spans(history))


def _has_stopped(history: History) -> bool:
    """Returns whether a kind of operation works nowhere, which already rules out a pass."""
    latest = outcomes.of_operations(history, client_answers(history))
    return any(last.served_ns < 0 for last in latest.values()) or bool(outcomes.lapsed(latest, spans(history)))


def _keeps_failing(history: History) -> bool:
    answers = client_answers(history)
    since_faults = answers.between(max((fault.end_ns for fault in spans(history)), default=0), None)
    return answers.served.count(0, since_faults.start) >= PROBES_MIN


def _collapsed(history: History) -> list[str]:
    """Returns the kinds of operation that once worked, if all requests have hung through the last heals."""
    if not collapses.hanging_at(load_end_ns(history), history):
        return []
    return [f for f, last in outcomes.of_operations(history, client_answers(history)).items() if last.served_ns >= 0]


def _unlucky(history: History) -> list[str]:
    """Returns the kinds of operation that failed each of their few tries.

    If no update succeeded at all, the faults met no data, and a later success would prove nothing about them.
    """
    answers = client_answers(history)
    tested = coverage(answers, (), ())
    updates = {answers.fs[f] for f, effect in zip(answers.f, answers.effect, strict=True) if effect is not READ}
    has_updates = not updates.issubset(tested.vain)
    return [f for f in tested.vain if has_updates and tested.may_be_bad_luck(f)]


def _suspects(answers: Answers, blocking: Collection[str]) -> dict[tuple[str, str], list[str]]:
    """Returns, for each node and kind of operation, the latest keys that once worked and were last left unanswered."""
    unanswered: dict[tuple[int, int, int], None] = {}
    worked = set(compress(zip(answers.f, answers.key, strict=True), answers.served))
    for at, f, key, outcome in zip(answers.node, answers.f, answers.key, answers.outcome, strict=True):
        unanswered.pop((at, f, key), None)
        if outcome in (Type.INFO, Type.INVOKE) and min(at, key) >= 0 and (f, key) in worked:
            unanswered[at, f, key] = None
    found: dict[tuple[str, str], list[str]] = {}
    for at, f, key in unanswered:
        found.setdefault((answers.nodes[at], answers.fs[f]), []).append(answers.keys[key])
    return {pair: keys[-_SUSPECTS_MAX:] for pair, keys in found.items() if pair[1] not in blocking}
