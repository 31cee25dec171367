"""Names a node that counts as serving an update only because its refusals look like conflicts.

Such a node may be broken, or may have been unlucky, or have lost a role. `breadth` decides that where it can. It cannot
if the node had few successes before the faults, or if no other node is asked for the same keys.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from itertools import compress
from typing import TYPE_CHECKING

from splitbrain.harness.contracts._data_effects import READ
from splitbrain.harness.contracts.faults import FaultSpan, Status, phases, spans
from splitbrain.harness.contracts.observations import PROBE, markers
from splitbrain.harness.judging._pass_rule import attempts
from splitbrain.harness.judging._pass_rule.attempts import Attempt, Reply, function_of
from splitbrain.harness.judging._pass_rule.conditions import COMPARED
from splitbrain.harness.judging._pass_rule.members import removed_nodes
from splitbrain.harness.judging._pass_rule.rule import TRIED
from splitbrain.harness.judging.answers import client_answers
from splitbrain.harness.judging.common_errors import CHARS_MAX, error_text

if TYPE_CHECKING:
    from splitbrain.harness.contracts.history import History

_DECLINES_MIN = 3
"""One or two conflicts in a row are usual on any node."""


@dataclass(slots=True)
class _Ending:
    """The last success of one function on one node, and the refusals that followed it."""

    served_ns: int = -1
    declines: list[Attempt] = field(default_factory=list)

    def is_doubtful(self, faults: Sequence[FaultSpan], load_end_ns: int) -> bool:
        if len(self.declines) < _DECLINES_MIN or all(_has_met_fault(decline, faults) for decline in self.declines):
            return False
        healed_ns = max((fault.end_ns for fault in faults), default=0)
        has_declined_probe = self.declines[-1].invoked_ns > load_end_ns
        return self.served_ns < healed_ns or has_declined_probe or len(self.declines) >= TRIED


def _has_met_fault(attempt: Attempt, faults: Sequence[FaultSpan]) -> bool:
    return any(fault.injected_at_ns <= attempt.invoked_ns <= (fault.healed_at_ns or fault.end_ns) for fault in faults)


def assumption(history: History) -> str:
    """Describes the first node that ended by declining a kind of update which another node served. Otherwise ""."""
    answers, settle = client_answers(history), phases(history).get("settle")
    if settle is None or len(answers.nodes) < 2:
        return ""
    endings = _endings(history)
    faults = [fault for fault in spans(history) if fault.status is not Status.SKIPPED]
    doubtful = [pair for pair, ending in endings.items() if ending.is_doubtful(faults, settle.time)]
    served = [pair for pair, ending in endings.items() if ending.served_ns >= 0]
    writers = {node for _, node in served} - removed_nodes(history)  # the others are read replicas
    still_served = {f for f, node in served if (f, node) not in doubtful}
    for f, node in sorted(doubtful):
        if f in still_served and node in writers:
            declines = endings[f, node].declines
            return (
                f"{node} refused its last {len(declines):,} {f} operations, which was assumed to be due to the data or "
                f"to its role: {error_text(declines[-1].error)[:CHARS_MAX]}"
            )
    return ""


def _endings(history: History) -> dict[tuple[str, str], _Ending]:
    """Returns the ending of each pair of a node and an update that any client may make."""
    updates = {*COMPARED, *attempts.unconditional(history)}
    endings: defaultdict[tuple[str, str], _Ending] = defaultdict(_Ending)
    for attempt in _last_attempts(history):
        if (f := function_of(attempt.kind)) not in updates or attempt.effect is READ:
            continue
        if attempt.reply is Reply.SERVED:
            endings[f, attempt.node] = _Ending(attempt.invoked_ns)
        elif attempt.reply is Reply.DECLINED:
            endings[f, attempt.node].declines.append(attempt)
    return endings


def _last_attempts(history: History) -> Iterator[Attempt]:
    """Yields the operations from the last success of each function on each node, and then the probes."""
    answers = client_answers(history)
    pairs = zip(answers.f, answers.node, strict=True)
    last_served = {pair: row for row, pair in compress(enumerate(pairs), answers.served)}
    unserved = (row for row, is_served in enumerate(answers.served) if not is_served)
    later = [row for row in unserved if row > last_served.get((answers.f[row], answers.node[row]), -1)]
    yield from attempts.of_rows(history, sorted([*last_served.values(), *later]))
    yield from map(attempts.of_probe, markers(history, PROBE))
