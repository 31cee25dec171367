"""The wait between the last heal and the reads that count as final.

`patience_s` is the time that every run allows. `settle_time` fills the plan's `settle` time with the observations that
claims with a time limit need. Without them, the verdict would depend on that time instead of the system.

`FinalRounds` then repeats the final reads until the system has settled, so that a slow replica is not mistaken for a
lost write. It waits for the checks that such a replica would fail, and for the nodes that do not answer yet:

- Each round begins the phase "final" anew, and only the last round counts as final. A system that has settled by the
  first round therefore has the history that it would have without the wait.
- A round that only lacks answers is not begun anew, but continued with a pass over those reads. Under a rate limit, no
  single pass may get all answers. A standby may never answer, so the wait for it leaves time for the probes.
- The stalls of the harness do not count as waiting.

`with_time_waited` says in a violation how long the run has waited.
"""

from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from itertools import compress
from typing import Any

from splitbrain.harness.basics import plugins
from splitbrain.harness.basics.units import duration_s
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.checker import NO_CLAIM, Checker, Claim, checker_attributes
from splitbrain.harness.contracts.target import TRANSACTIONAL
from splitbrain.harness.faults.injector import FaultInjector, IfConnected
from splitbrain.harness.generators import Answer, Context, Generator, clients, concat, phases, sleep, time_limit
from splitbrain.harness.generators import any as in_parallel
from splitbrain.harness.generators.protocol import NOTHING, Liftable, node
from splitbrain.harness.history import faults
from splitbrain.harness.history.answers import Answers, client_answers
from splitbrain.harness.history.events import PROBE_TIMEOUT_S
from splitbrain.harness.history.history import History
from splitbrain.harness.history.operation import PHASE, READ, REPLICAS, Operation, Type
from splitbrain.harness.observers.live_checks import Recorded
from splitbrain.harness.plans.experiment import _CONVERGES, Experiment, patience_s, stated_bound_s
from splitbrain.harness.recovery.continued_load import Deferred
from splitbrain.harness.verdicts import attempts, recovery, rule
from splitbrain.harness.verdicts.crashes import down_for_good
from splitbrain.harness.verdicts.failovers import removed_nodes
from splitbrain.harness.verdicts.judge import ClaimVerdict
from splitbrain.harness.verdicts.stalls import Stalls


def claims_on_replicas(experiment: Experiment) -> list[Claim]:
    """Returns the claims for which a run waits until the nodes' own copies are equal."""
    claims = experiment.claims if patience_s(experiment) else ()
    return [claim for claim in claims if claim.expect.name == "replicas-agree"]


_STEP_S_MAX, _LAST_READS_S = 120.0, 30.0


def step_limit_s(experiment: Experiment) -> float:
    """Returns the longest time for a step of the harness, such as a heal or the comparison of the replicas.

    That comparison waits for the time to recover, which is longer after a slow failover, and then reads once more.
    """
    return max(_STEP_S_MAX, patience_s(experiment) + _LAST_READS_S)


def time_for_replicas_s(experiment: Experiment, history: History) -> float:
    """Returns the patience that is left for the nodes' own copies to become equal, or 0 if the run does not wait.

    The comparison is a measurement even if no claim judges it.
    """
    waited_ns = history[len(history) - 1].time - faults.phase_marks(history)["settle"].time
    return max(patience_s(experiment) - waited_ns / 1e9, 0)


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


_Nodes = defaultdict[tuple[int, int], set[int]]
"""The nodes of each request, which is a kind of operation and a key. All are indices into `Answers`."""


Responses = frozenset[tuple[Type, str]]
"""The distinct completions of a round: the outcome, and a text of the node, the request and the value."""


def awaited_claims(experiment: Experiment) -> list[Claim]:
    """Returns the claims that judge the final reads, without negation: slowness does not confirm a known loss either.

    A plan that states its `patience` also waits for the workload's other checks, from which a comparison takes figures.
    One that claims nothing waits at least until the nodes agree.
    """
    plan, checks = experiment.plan, set(experiment.workload.expectations)
    if plan.workload.name in TRANSACTIONAL:
        checks.add(_CONVERGES)
    if not plan.patience:
        checks &= {_CONVERGES} if plan.expect == [NO_CLAIM] else set()
    claims = [replace(claim, expect=replace(claim.expect, negated=False)) for claim in experiment.claims]
    unclaimed = checks.intersection(plugins.names("checkers")) - {claim.expect.name for claim in claims}
    claims += [Claim.of(name, name, workload=plan.workload.name, nemeses=()) for name in sorted(unclaimed)]
    return [claim for claim in claims if _checker(claim).judges_final_reads or _checker(claim).unseen_writes]


def is_unsettled(claim: Claim, judged: ClaimVerdict) -> bool:
    """Returns whether the final reads so far violate an awaited claim, or have yet to show an acknowledged write."""
    checker = _checker(claim)
    is_violated = checker.judges_final_reads and judged.verdict is Verdict.FAIL
    return is_violated or bool(judged.stats.get(checker.unseen_writes))


def _checker(claim: Claim) -> Checker:
    return checker_attributes(claim.expect.name)


def without_bound(claim: Claim) -> Claim:
    """Returns the claim that the nodes agree now. With its bound, a difference is no violation until the deadline."""
    if stated_bound_s(claim.expect) is None:
        return claim
    options = {name: value for name, value in claim.expect.options.items() if name != "within"}
    return replace(claim, expect=replace(claim.expect, options=options))


def _responses(history: History, first_row: int) -> Responses:
    events = (history[row] for row in range(first_row, len(history)))
    completions = (op for op in events if op.type is not Type.INVOKE and op.process is not None and op.process >= 0)
    return frozenset((op.type, repr((op.node, op.f, op.key, op.value))) for op in completions)


def has_failures(responses: Responses) -> bool:
    return any(outcome is not Type.OK for outcome, _ in responses)


def is_silent(history: History, since_ns: int) -> bool:
    """Returns whether requests were made since a time, and none was served."""
    answers = client_answers(history)
    rows = answers.between(since_ns, None)
    return bool(rows) and not any(answers.served[rows.start :])


def lacks_answers(
    history: History, since_ns: int, servers: Callable[[str], int], down: set[str], *, needs_every_node: bool
) -> bool:
    """Returns whether a member has failed a request since a time, and may yet serve it.

    Unless the caller `needs_every_node`, a failure is put down to the node's role if as many nodes serve the request
    as before the faults. `servers` returns that number for a kind of operation. Nodes that are `down` are ignored.
    """
    answers, removed = client_answers(history), down.union(removed_nodes(history))
    members = {node for node, name in enumerate(answers.nodes) if name not in removed}
    rows = answers.between(since_ns, None)
    asked, serving = _nodes(answers, rows), _serving(answers, rows)
    failing = [request for request, nodes in asked.items() if (nodes & members) - serving[request]]
    if not failing or needs_every_node:
        return bool(failing)
    first_fault_ns = min((fault.injected_at_ns for fault in faults.fault_spans(history)), default=since_ns)
    before = _serving(answers, answers.between(0, first_fault_ns))
    if any(len(serving[request]) < max(len(before[request] & members), 1) for request in failing):
        return True
    row_of = {(answers.f[row], answers.key[row]): row for row in rows}
    kinds = {request: attempts.subject_in(history, row_of[request])[0] for request in failing}
    return any(len(serving[request]) < servers(kind) - len(removed) for request, kind in kinds.items())


def _serving(answers: Answers, rows: range) -> _Nodes:
    return _nodes(answers, list(compress(rows, answers.served[rows.start : rows.stop])))


def _nodes(answers: Answers, rows: Sequence[int]) -> _Nodes:
    nodes: _Nodes = defaultdict(set)
    for row in rows:
        nodes[answers.f[row], answers.key[row]].add(answers.node[row])
    return nodes


_SKIPS_MAX = 10_000
"""Ends a poll of a generator that would repeat an answered read until some time, which does not pass during a poll."""

_Request = tuple[str | None, str, str, str]


def only_unanswered(reads: Generator, history: History, first_row: int, nodes: Sequence[str]) -> Generator:
    """Returns `reads` without those that a node has answered since `first_row`. `nodes` are those of the clients."""
    answers = {}
    for row in range(first_row, len(history)):
        if history.types()[row] == Type.OK and (invocation := history.invocation(row)) is not None:
            read = history[invocation]
            answers[_request(read.node, read)] = history[row].value
    return _Unanswered(answers, nodes, reads) if answers else reads


def _request(node: str | None, read: Operation) -> _Request:
    return node, read.f, str(read.key), repr(read.value)


@node
class _Unanswered(Generator):
    """Tells `child` the earlier answer to a read, instead of making it."""

    answers: Mapping[_Request, Any]
    nodes: Sequence[str]
    child: Generator

    def op(self, ctx: Context) -> Answer:
        op, child = self.child.op(ctx)
        for _ in range(_SKIPS_MAX):
            if child is None or not isinstance(op, Operation) or op.process is None:
                break
            request = _request(self.nodes[ctx.thread(op.process) % len(self.nodes)], op)
            if request not in self.answers or ctx.crew.effect_of(op) is not READ:
                break
            answer = op._replace(type=Type.OK, value=self.answers[request])
            op, child = child.update(ctx, op).update(ctx, answer).op(ctx)
        return op, child and _Unanswered(self.answers, self.nodes, child)

    def update(self, ctx: Context, event: Operation) -> Generator:
        return _Unanswered(self.answers, self.nodes, self.child.update(ctx, event))


_PAUSE_S, _PAUSE_GROWTH, _PAUSE_S_MAX = 1.0, 4, 32.0
"""The pauses between rounds grow fast, because a system that never settles pays for each round: six by default."""

_CONFIRMATIONS = 2
"""The further rounds that must be right after a wrong one. Behind a load balancer, a round may miss a stale replica."""

_LAST_PASS_NS = 2_000_000_000
"""The part of the probes' time that a last pass may take. Only a node that still refuses its reads needs longer."""


def longest_wait_s(experiment: Experiment) -> float:
    """Returns the latest time after the last heal at which a pass over the reads may begin."""
    bounds_s = (stated_bound_s(claim.expect) or 0 for claim in experiment.claims)
    return max([patience_s(experiment), *bounds_s]) + (1 + _CONFIRMATIONS) * patience_s(experiment)


@dataclass(frozen=True, slots=True)
class _Progress:
    """What the rounds so far leave for the next. A poll may be discarded, so this state is passed on, not changed."""

    pause_s: float = _PAUSE_S
    confirmations: int = 0
    responses: Responses | None = None
    violated: Sequence[Claim] = ()
    """The claims that the latest round violated with its `responses`."""
    is_deciding: bool = False
    """Whether the previous round was wrong, so that the answers of this one decide between slow and lost."""
    cutoff_ns: int | None = None
    """The time at which the next pass ends, even if it has reads left."""


class FinalRounds:
    """`reads` creates one round. `mark` begins the phase "final", which the caller does for the first round.

    `servers` returns the number of nodes that served a kind of operation before the faults.
    """

    def __init__(
        self,
        experiment: Experiment,
        recorded: Recorded,
        reads: Callable[[], Generator],
        mark: Generator,
        servers: Callable[[str], int] = lambda _: 1,
    ) -> None:
        self._servers = servers
        self._experiment = experiment
        self._recorded = recorded
        self._reads = reads
        self._mark = mark
        self._claims = awaited_claims(experiment)
        self._compares_nodes = any(claim.expect.name == "converges" for claim in experiment.claims)

    def generator(self) -> Generator:
        return self._round(_Progress())

    def _round(self, progress: _Progress) -> Generator:
        """Returns one pass over the reads, and whatever must follow it."""
        return Deferred(partial(self._pass, progress))

    def _pass(self, progress: _Progress, start: Context) -> Generator:
        pass_began_ns = start.time
        history, nodes = History(self._recorded.history()), self._experiment.system.serving
        reads = only_unanswered(self._reads(), history, faults.phase_marks(history)["final"].index, nodes)
        if progress.cutoff_ns is not None:
            reads = time_limit(max(progress.cutoff_ns - pass_began_ns, 0) / 1e9, reads)
            progress = replace(progress, cutoff_ns=None)
        return phases(reads, Deferred(lambda end: self._after_pass(progress, pass_began_ns, end.time)))

    def _after_pass(self, progress: _Progress, pass_began_ns: int, now_ns: int) -> Liftable:
        history = History(self._recorded.history())
        marks = faults.phase_marks(history)
        began_ns, allowed_ns = marks["final"].time, round(patience_s(self._experiment) * 1e9)
        patience_ns = Stalls.of(history).deadline_ns(marks["settle"].time, allowed_ns)
        responses = _responses(history, marks["final"].index)
        if responses != progress.responses:  # the same responses would get the same verdicts
            progress = replace(progress, responses=responses, violated=self._violated(history))
        if progress.violated:
            deadlines_ns = [_bound_ns(claim, history) or patience_ns for claim in progress.violated]
            ahead_ns = [deadline_ns for deadline_ns in deadlines_ns if deadline_ns > began_ns]
            doubting = replace(progress, confirmations=_CONFIRMATIONS, is_deciding=True)
            return self._after_pause(doubting, min(ahead_ns) - now_ns, self._mark) if ahead_ns else None
        if has_failures(responses) and self._lacks_answers(history, began_ns):
            deadline_ns = began_ns + allowed_ns if progress.is_deciding else patience_ns
            if not progress.is_deciding and self._delays_probes(history, began_ns):
                wait_s = max(self._experiment.plan.recovery - PROBE_TIMEOUT_S, 0)
                deadline_ns = Stalls.of(history).deadline_ns(recovery.last_heal_ns(history), round(wait_s * 1e9))
                progress = replace(progress, cutoff_ns=deadline_ns + _LAST_PASS_NS)
            return self._after_pause(progress, deadline_ns - now_ns) if deadline_ns > pass_began_ns else None
        return self._confirmation(progress, is_overdue=now_ns >= patience_ns)

    def _after_pause(self, progress: _Progress, left_ns: int, *mark: Generator) -> Generator:
        """Returns the next pass. It begins after a pause, or at the deadline if that comes first."""
        following = replace(progress, pause_s=min(_PAUSE_GROWTH * progress.pause_s, _PAUSE_S_MAX))
        return phases(sleep(min(progress.pause_s, max(left_ns, 0) / 1e9)), *mark, self._round(following))

    def _confirmation(self, progress: _Progress, *, is_overdue: bool) -> Generator | None:
        """Returns the round that follows a right one, if any. At the plan's `recovery`, the probes are due instead."""
        if not progress.confirmations or (is_overdue and self._experiment.plan.recovery):
            return None
        return phases(self._mark, self._round(replace(progress, confirmations=progress.confirmations - 1)))

    def _violated(self, history: History) -> Sequence[Claim]:
        """Returns the claims that would fail, or lack a write, if the latest round were the last."""
        if not self._claims:
            return []
        unbounded = replace(self._experiment, claims=list(map(without_bound, self._claims)))
        verdicts = unbounded.judge(history, is_running=True)
        return [claim for claim, judged in zip(self._claims, verdicts, strict=True) if is_unsettled(claim, judged)]

    def _lacks_answers(self, history: History, since_ns: int) -> bool:
        down = down_for_good(history, self._experiment.system)
        if not self._claims:
            return is_silent(history, since_ns) and not down.issuperset(self._experiment.system.serving)
        needs_every_node = self._compares_nodes or self._experiment.plan.recovery > 0
        return lacks_answers(history, since_ns, self._servers, down, needs_every_node=needs_every_node)

    def _delays_probes(self, history: History, since_ns: int) -> bool:
        """Returns whether roles explain the missing answers, while a kind of operation has yet to meet the deadline."""
        if not self._experiment.plan.recovery or self._compares_nodes:
            return False
        down = down_for_good(history, self._experiment.system)
        if lacks_answers(history, since_ns, self._servers, down, needs_every_node=False):
            return False
        return bool(rule.unconfirmed_functions(history, client_answers(history)))


def _bound_ns(claim: Claim, history: History) -> int | None:
    """Returns the time at which a round decides a claim that states its own bound."""
    bound_s = stated_bound_s(claim.expect)
    if bound_s is None:
        return None
    return Stalls.of(history).deadline_ns(recovery.left_alone_ns(history), round((bound_s + JUST_AFTER_S) * 1e9))


def with_time_waited(verdicts: list[ClaimVerdict], experiment: Experiment, history: History) -> list[ClaimVerdict]:
    """Returns the verdicts, with the time in each violation that the run tried to wait out."""
    if not any(verdict.anomalies for verdict in verdicts):
        return verdicts
    ends_ns = _ends_of_waits_ns(experiment, history)
    return [
        with_sentence(verdict, _time_waited(ends_ns[verdict.id] - faults.phase_marks(history)["settle"].time))
        if verdict.anomalies and verdict.id in ends_ns
        else verdict
        for verdict in verdicts
    ]


def _ends_of_waits_ns(experiment: Experiment, history: History) -> dict[str, int]:
    """Returns the time of the last observation for each claim that was waited for and states no bound of its own."""
    events = list(faults.nemesis_ops(history))
    rounds_ns = [op.time for op in events if (op.f, op.value, op.type) == (PHASE, "final", Type.INVOKE)]
    comparisons_ns = [op.time for op in events if op.f == REPLICAS]
    ends_ns: dict[str, int] = {}
    if len(rounds_ns) > 1:
        unbounded = (claim for claim in awaited_claims(experiment) if not stated_bound_s(claim.expect))
        ends_ns |= {claim.id: rounds_ns[-1] for claim in unbounded}
    if comparisons_ns:
        ends_ns |= {claim.id: comparisons_ns[-1] for claim in claims_on_replicas(experiment)}
    return ends_ns


def time_to_settle_s(history: History) -> float:
    """Returns the time from the last heal to the round of final reads that counts, or 0 if there is none."""
    marks = faults.phase_marks(history)
    return (marks["final"].time - marks["settle"].time) / 1e9 if "final" in marks else 0


def _time_waited(waited_ns: int) -> str:
    return f"splitbrain waited {waited_ns / 1e9:.0f} s for the system to settle"


def with_sentence(verdict: ClaimVerdict, sentence: str) -> ClaimVerdict:
    """Extends the first anomaly, and the reason if it quotes that anomaly."""
    first, *others = verdict.anomalies
    message = f"{first.message.removesuffix('.')}; {sentence}"
    why = verdict.why.replace(first.message, message)
    return replace(verdict, why=why, anomalies=[replace(first, message=message), *others])
