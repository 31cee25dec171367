# mypy: disallow-any-explicit
"""Whether a history could have refuted the models that it keeps.

A store that replicates in the background, or isolates nothing, keeps every model while its requests are far apart. A
run has tried a model that orders operations only if writes raced with other writes, and were read at once through other
nodes.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping
from typing import TYPE_CHECKING, NamedTuple

from splitbrain.harness.contracts._data_effects import READ, WRITE
from splitbrain.harness.contracts._load.arrivals import keys_of
from splitbrain.harness.contracts.checker import Result
from splitbrain.harness.contracts.faults import load_end_ns, spans
from splitbrain.harness.contracts.operation import Type
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.judging._impact.agreement import CONVERGES
from splitbrain.harness.judging._models.consistency_models import LADDER, has_levels
from splitbrain.harness.judging.answers import client_answers

if TYPE_CHECKING:
    from splitbrain.harness.contracts.history import History
    from splitbrain.harness.judging._impact.checks import Checks
    from splitbrain.harness.judging._impact.losses import Loss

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
    since_ns = min((span.start_ns for span in spans(history) if span.applied), default=0)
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
            write = _Write(op.process, op.node, op.time, keys_of(op), keys_of(op, only_written=True))
            trials[WRITE] += op.time >= since_ns and any(write.keys & other.keys for other in in_flight.values())
            in_flight[op.process] = write
        elif effects.get(op.index) is READ and op.time >= since_ns:
            recent = [fresh[key][0] for key in keys_of(op) if key in fresh and op.time <= fresh[key][1]]
            trials[READ] += any(
                write.node != op.node if has_other_nodes else write.process != op.process for write in recent
            )
    return trials
