"""The base class of the rounds of probes. It tells `probing.Probing` what to send."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Sequence
from enum import IntEnum, auto
from typing import Any

from splitbrain.harness.contracts._conditions import UNJUSTIFIED
from splitbrain.harness.contracts._data_effects import EffectOf
from splitbrain.harness.contracts.observations import PROBES_MIN
from splitbrain.harness.contracts.operation import Operation, Type
from splitbrain.harness.judging._pass_rule.attempts import (
    READING_TXN,
    WRITING_TXN,
    Attempt,
    is_unconditional,
    subject_of,
)
from splitbrain.harness.judging._stalls import Stalls
from splitbrain.harness.judging.answers import refused
from splitbrain.harness.running.execution._probes.supplies import Supplies
from splitbrain.harness.running.execution.journal import Journal

DETOURS_MAX = 10
"""The number of other operations after which a node gives up on those that the workload does not offer it."""

_PAUSE_NS, PAUSE_NS_MAX = 100_000_000, 5_000_000_000
"""The first and the longest pause of a node after a failure. Each pause is twice as long as the one before."""

_LAST_CALL_NS = 500_000_000
"""A pause ends this long before the deadline, so that a system which has recovered by then is seen to work in time."""


class Worth(IntEnum):
    USELESS = auto()
    USEFUL = auto()
    IDEAL = auto()


class Agenda(ABC):
    """What a round of probes has yet to find out.

    For each node, `asking` has the probe in flight, `due_ns` the end of its pause, and `preparations` the operation
    that was sent to prepare its next probe.

    A refusal gets `refusal_ns` to end, even beyond the deadline, because the run's own reads may have used up a quota.
    A stall of the harness postpones the deadline. `supplies` is set for a workload that uses something up.
    """

    def __init__(self, journal: Journal, effect_of: EffectOf, deadline_ns: int, refusal_ns: int) -> None:
        self._effect_of = effect_of
        self._journal = journal
        self._planned_deadline_ns = deadline_ns
        self._began_ns = journal.now() if journal.stalls is not None else 0
        self._refusal_ns = refusal_ns
        self.supplies: Supplies | None = None
        self.asking: dict[str, Operation] = {}
        self.due_ns: dict[str, int] = {}
        self.preparations: dict[str, Operation] = {}

    @abstractmethod
    def nodes(self) -> set[str]:
        """Returns the nodes that need another probe."""

    @abstractmethod
    def worth(self, at: str, op: Operation) -> Worth:
        """Rates an operation as the next probe of a node."""

    @abstractmethod
    def _seeks_any_key(self, at: str, op: Operation) -> bool:
        """Returns whether a node has yet to serve this kind of operation, on whichever key."""

    def probe(self, at: str, op: Operation) -> Operation:
        """Returns what a node is asked in place of an operation of the workload."""
        return self.supplies.affordable(op) if self.supplies and self._seeks_any_key(at, op) else op

    @abstractmethod
    def _complete(self, at: str, invoked: Operation, event: Operation, *, is_unjustified: bool) -> None:
        """Records a probe that has ended. It `is_unjustified` if it has failed although the data allowed it."""

    def take(self, event: Operation) -> None:
        at = str(event.node)
        is_unjustified = self.supplies is not None and self.supplies.take(event)
        if event.type is Type.INVOKE:
            self.asking[at] = event
        else:
            self._complete(at, self.asking.pop(at), event, is_unjustified=is_unjustified)

    @property
    def _deadline_ns(self) -> int:
        if not self._journal.stalls:
            return self._planned_deadline_ns
        return Stalls(self._journal.stalls).deadline_ns(self._began_ns, self._planned_deadline_ns - self._began_ns)

    def _subject_of(self, invoked: Operation) -> tuple[str, list[str]]:
        return subject_of(invoked, self._effect_of(invoked))

    def _has_had_its_time(self, probes: Sequence[Attempt]) -> bool:
        """Returns whether another probe would add nothing to these consecutive ones."""
        if len(probes) < PROBES_MIN or probes[-1].invoked_ns < self._deadline_ns:
            return False
        return not probes[-1].is_refusal or probes[-1].invoked_ns >= probes[0].invoked_ns + self._refusal_ns

    def _pause(self, at: str, now_ns: int, earlier_failures: int) -> None:
        end_ns = now_ns + min(_PAUSE_NS << min(earlier_failures, 16), PAUSE_NS_MAX)
        last_call_ns = self._deadline_ns - _LAST_CALL_NS
        self.due_ns[at] = min(end_ns, last_call_ns) if now_ns < last_call_ns else end_ns


def marker_value(
    invoked: Operation, event: Operation, kind: str, key: str | None = None, *, is_unjustified: bool = False
) -> dict[str, Any]:
    """Returns the value of a probe's marker. `key` is the key to which the first round returned on purpose."""
    is_served = event.type is Type.OK or (refused(event.error) and not is_unjustified)
    value: dict[str, Any] = {"f": event.f, "at_ns": invoked.time, "served": is_served}
    if key is not None:
        value["key"] = key
    if is_unjustified:
        value[UNJUSTIFIED] = True
    if kind not in (event.f, READING_TXN, WRITING_TXN):  # the workload has declared what the name does not tell
        value |= {"kind": kind, "type": event.type.label}
    is_declined = event.type is Type.FAIL and is_unconditional(kind)
    if is_declined or not is_served:
        value |= {"type": event.type.label, "error": event.error}
    return value
