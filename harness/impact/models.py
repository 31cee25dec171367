# mypy: disallow-any-explicit
"""Decides which consistency models a history refutes or could have refuted, and whether its copies agree."""

import time
from collections import Counter, defaultdict
from collections.abc import Callable, Mapping
from dataclasses import replace
from typing import NamedTuple

from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.checker import Loss, Result
from splitbrain.harness.contracts.target import recorded_comparison
from splitbrain.harness.history.answers import client_answers
from splitbrain.harness.history.events import arrival_keys, markers
from splitbrain.harness.history.faults import fault_spans, load_end_ns
from splitbrain.harness.history.history import History
from splitbrain.harness.history.operation import READ, WRITE, Type
from splitbrain.harness.impact.losses import answered_final_reads, loss_checkers
from splitbrain.harness.impact.writes import final_reads
from splitbrain.harness.verdicts import recovery
from splitbrain.harness.verdicts.judge import Checks
from splitbrain.harness.verdicts.models import LADDER, TRANSACTIONAL, Rung, has_levels, implies, ladder_of

# Whether a history could have refuted the models that it keeps.
#
# A store that replicates in the background, or isolates nothing, keeps every model while its requests are far apart. A
# run has tried a model that orders operations only if writes raced with other writes, and were read at once through
# other nodes.

_TRIALS_MIN = 5
"""A replica that lags fails almost every prompt read, so a few are enough. The light load has one or two by chance."""

_PROMPT_NS_MIN = 1_000_000
"""A read is prompt if it begins within the write's own latency, which is about a round trip, or within this time."""

_ADVICE = "set `arrivals: racing`"


class _Write(NamedTuple):
    process: int | None
    node: str | None
    invoked_ns: int
    keys: frozenset[str]
    written: frozenset[str]


def only_tried(results: Mapping[str, Result], checks: Checks, loss: Loss) -> dict[str, Result]:
    """Returns the results of the models, in which one that the history could not have refuted is inconclusive."""
    kept = [rung for rung in LADDER if rung.name in results and results[rung.name].verdict is Verdict.PASS]
    doubts = {}
    if loss.count == 0 and not loss.is_exact and not any(rung.keeps_writes and not rung.needs_losses for rung in kept):
        # A hidden loss would leave these models undecided (see `Ladder.result`). Isolation levels ignore losses.
        has_isolation = has_levels(checks.workload)
        doubted = (rung for rung in kept if rung.needs_losses or not (rung.allows_losses or has_isolation))
        doubts = {rung.name: loss.why for rung in doubted}
    keeps_order = any(CONVERGES not in rung.checkers and rung.name not in doubts for rung in kept)
    if keeps_order and (why := why_untried(checks.history)):
        doubts = {rung.name: why for rung in kept}  # a weaker model alone would understate the system
    return {**results, **{name: Result(Verdict.INCONCLUSIVE, name, why=why) for name, why in doubts.items()}}


def why_untried(history: History) -> str:
    """Returns what the load lacked, or "" if it has tried the models. Under faults, it counts from the first one."""
    since_ns = min((span.start_ns for span in fault_spans(history) if span.applied), default=0)
    trials = _trials(history, since_ns)
    when = " since the first fault" if since_ns else ""
    if trials[READ] < _TRIALS_MIN:
        return f"too few reads ({trials[READ]}{when}) came right after a write of their key: {_ADVICE}"
    if trials[WRITE] < _TRIALS_MIN:
        return f"too few writes ({trials[WRITE]}{when}) overlapped with another of their key: {_ADVICE}"
    return ""


def _trials(history: History, since_ns: int) -> Counter[str]:
    """Counts the prompt reads and the rival writes, until there are enough of both."""
    answers, end_ns = client_answers(history), load_end_ns(history)
    effects = dict(zip(answers.index, answers.effect, strict=True))
    has_other_nodes = len(answers.nodes) > 1
    in_flight: dict[int | None, _Write] = {}
    fresh: dict[str, tuple[_Write, int]] = {}  # the last write of each key, and the time until which a read is prompt
    trials: Counter[str] = Counter()
    for op in history:
        if op.time > end_ns or min(trials[READ], trials[WRITE]) >= _TRIALS_MIN:
            break
        if op.type is not Type.INVOKE:
            if (write := in_flight.pop(op.process, None)) and op.type is Type.OK:
                until_ns = op.time + max(op.time - write.invoked_ns, _PROMPT_NS_MIN)
                fresh |= dict.fromkeys(write.written, (write, until_ns))
        elif effects.get(op.index) is WRITE:
            write = _Write(op.process, op.node, op.time, arrival_keys(op), arrival_keys(op, only_written=True))
            trials[WRITE] += op.time >= since_ns and any(write.keys & other.keys for other in in_flight.values())
            in_flight[op.process] = write
        elif effects.get(op.index) is READ and op.time >= since_ns:
            recent = [fresh[key][0] for key in arrival_keys(op) if key in fresh and op.time <= fresh[key][1]]
            trials[READ] += any(
                write.node != op.node if has_other_nodes else write.process != op.process for write in recent
            )
    return trials


# Decides which of a workload's consistency models a history refutes.

WRITES_LOST = "acknowledged writes were lost"

_SECONDS_MAX = 10.0
"""The time for all checks. They decide no claim, and a search for a serial order of registers can take very long."""

_SECONDS_MIN = 1.0
"""The time for a check after a search has used up the rest. The checks of weaker models need no search."""


class Ladder:
    """Checks a model when it is asked for, unless a stronger one holds. `loss` and `agreement` are called if needed."""

    def __init__(self, checks: Checks, loss: Callable[[], Loss], agreement: Callable[[], Result]) -> None:
        self._checks = checks
        self._loss = loss
        self._agreement = agreement
        self._left_s = min(checks.budget.seconds, _SECONDS_MAX)
        self._checked: dict[str, Result] = {}
        has_losses = bool(loss_checkers(checks.workload))
        self.rungs = [rung for rung in ladder_of(checks.workload) if has_losses or not rung.needs_losses]

    def results(self) -> dict[str, Result]:
        """Returns the result of every model whose checker could read the history, strongest first."""
        results = {rung.name: self.result(rung) for rung in self.rungs}
        return {name: result for name, result in results.items() if result.verdict is not Verdict.ERROR}

    def result(self, rung: Rung) -> Result:
        """A lost write refutes a model that forbids it, and a refuted model refutes an undecided stronger one.

        The other models are undecided after a loss, except `eventual`. Their checkers accept it only because they may
        order the write before an older one, and a read in the right place would have refuted them.
        """
        own = self.checked(rung)
        if own.verdict is Verdict.FAIL:
            return own
        loss = self._loss()
        if loss.count and rung.keeps_writes:
            return Result(Verdict.FAIL, rung.name, [loss.example] if loss.example else [])
        if own.verdict is Verdict.INCONCLUSIVE:
            weaker = (self.checked(other) for other in self.rungs if implies(rung, other))
            return next((result for result in weaker if result.verdict is Verdict.FAIL), own)
        if loss.count and not rung.allows_losses and own.verdict is Verdict.PASS:
            return Result(Verdict.INCONCLUSIVE, rung.name, why=WRITES_LOST)
        if rung.needs_losses and loss.count is None and not self._holding_above(rung):
            return Result(Verdict.INCONCLUSIVE, rung.name, why=loss.why)
        return own

    def checked(self, rung: Rung) -> Result:
        """Returns what the model's own checker says, or the pass of a stronger model."""
        if rung.name not in self._checked:
            self._checked[rung.name] = self._check(rung)
        return self._checked[rung.name]

    def _check(self, rung: Rung) -> Result:
        if CONVERGES in rung.checkers:
            agreement = self._agreement()
            is_open = agreement.verdict is Verdict.INCONCLUSIVE
            return (self._holding_above(rung) if is_open else None) or agreement
        if holding := self._holding_above(rung):
            return holding
        model, began = self._checks.workload.model, time.monotonic()
        name, options = (model, {"level": rung.level}) if model in TRANSACTIONAL else (rung.checkers[0], {})
        result = self._checks.result(name, options, max(self._left_s, min(_SECONDS_MIN, self._checks.budget.seconds)))
        self._left_s -= time.monotonic() - began
        return replace(result, why="") if result.verdict is Verdict.PASS else result

    def _holding_above(self, rung: Rung) -> Result | None:
        stronger = (self.checked(other) for other in self.rungs if implies(other, rung))
        return next((result for result in stronger if result.verdict is Verdict.PASS), None)


# Whether the copies of the data were equal at the end of a run.

CONVERGES, _REPLICAS_AGREE = "converges", "replicas-agree"

_ONE_COPY = Result(Verdict.INCONCLUSIVE, CONVERGES, why="one server answered all final reads")


def agreement_of(checks: Checks, *, has_waited: bool) -> Result:
    """Compares the final reads, and the nodes' own copies. A difference counts only if the run waited for it to end."""
    names = [*checks.names, *([CONVERGES] if has_levels(checks.workload) else [])]
    results = {name: checks.result(name) for name in (CONVERGES, _REPLICAS_AGREE) if name in names}
    has_awaited_copies = (recorded_comparison(checks.history) or {}).get("has_waited")
    if CONVERGES in results and results[CONVERGES].verdict is Verdict.FAIL and _has_equal_sets(checks):
        results[CONVERGES] = Result(Verdict.PASS, CONVERGES)
    differences = {name: result for name, result in results.items() if result.verdict is Verdict.FAIL}
    for name, result in differences.items():
        if has_waited or name in checks.claimed or (name == _REPLICAS_AGREE and has_awaited_copies):
            return result
    if _REPLICAS_AGREE in results and results[_REPLICAS_AGREE].verdict is Verdict.PASS:
        return Result(Verdict.PASS, CONVERGES)
    if differences:
        return Result(Verdict.INCONCLUSIVE, CONVERGES, why="the copies differed, but the run did not wait for them")
    if any(result.verdict is Verdict.PASS for result in results.values()):
        return Result(Verdict.PASS, CONVERGES) if _has_read_several(checks.history) else _ONE_COPY
    why = next((result.why for result in results.values()), f"the workload {checks.workload.name} cannot test it")
    return Result(Verdict.INCONCLUSIVE, CONVERGES, why=why)


def _has_read_several(history: History) -> bool:
    """Clients that find the primary by themselves all read the same copy."""
    servers = {read.answer.node for read in answered_final_reads(history)}
    return len(servers) != 1 or any(markers(history, recovery.EXTRA_READ))


def _has_equal_sets(checks: Checks) -> bool:
    """Returns whether the nodes' last reads of each set differ at most in the order of the elements."""
    if "set-full" not in checks.names:
        return False
    last_reads: dict[object, dict[str | None, tuple[str, ...]]] = defaultdict(dict)
    for _, op in final_reads(checks.history, "read"):
        last_reads[str(op.key)][op.node] = tuple(sorted(map(repr, op.value or ())))
    return all(len(set(by_node.values())) == 1 for by_node in last_reads.values())
