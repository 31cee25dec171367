"""Whether a system serves as widely at the end of a run as it did before the faults.

One rule applies to each *scope*, which is a kind of operation, on any key or on one: as many nodes must serve it as
before, and at least one, and no node may let it time out. The nodes need not be the same, because roles can move.

A node may decline an operation because of the data. If the operation has no condition, the other nodes must then
decline it too. A node that still serves it is a *witness* against that excuse, and the refusal counts as a failure.
Nor does the data excuse a system that declines all such operations of a kind. If the operation has a condition, it
takes many successes of a witness to refute the excuse (`conditions`).

`Breadth.doubted` tells the probes where evidence is missing. Only probes that keep failing turn a doubt into a `Loss`.
"""

from __future__ import annotations

import sys
from collections import Counter, defaultdict
from collections.abc import Sequence
from dataclasses import dataclass
from heapq import nlargest
from typing import TYPE_CHECKING, NamedTuple

from splitbrain.harness.contracts._data_effects import READ, UNKNOWN, usual_effect
from splitbrain.harness.contracts.faults import Status, phases, spans
from splitbrain.harness.contracts.observations import PROBE, PROBES_MIN, markers
from splitbrain.harness.contracts.operation import Operation
from splitbrain.harness.judging._pass_rule import attempts
from splitbrain.harness.judging._pass_rule.attempts import (
    ANSWERS,
    READING_TXN,
    TXN,
    Attempt,
    Reply,
    Scope,
    function_of,
)
from splitbrain.harness.judging._pass_rule.conditions import COMPARED, Trials
from splitbrain.harness.judging._pass_rule.members import removed_nodes
from splitbrain.harness.judging._pass_rule.rule import TRIED
from splitbrain.harness.judging._pass_rule.widths import Widths
from splitbrain.harness.judging.answers import client_answers
from splitbrain.harness.judging.common_errors import CHARS_MAX, error_text

if TYPE_CHECKING:
    from splitbrain.harness.contracts.history import History

SOUGHT = "sought"
"""The field of a probe's marker that lists the keys of the scopes for which it was sent."""

RELAPSE = "relapse"
"""The field of a probe's marker which says that only an earlier probe had raised the doubt."""

TRIAL = "trial"
"""The field of a probe's marker which says that operations with a condition were compared. Stored runs may lack it."""

_KEYS_DOUBTED = 3
"""The keys that are probed after a node has declined a probe. One would do, but it may be retired or sold out."""


@dataclass(slots=True)
class Place:
    """The latest state of one scope on one node. `failures` and `failed_probes` follow its last answer."""

    answered_ns: int = -1
    failures: int = 0
    failed_probes: tuple[Operation, ...] = ()
    reply: Reply | None = None
    reads_owed: int = 0
    """The reads that the load must still see succeed, because earlier ones have failed."""

    def add(self, reply: Reply, invoked_ns: int) -> None:
        self.reply = reply
        if reply in ANSWERS:
            self.answered_ns = invoked_ns
            self.failures = 0
            self.failed_probes = ()
            self.reads_owed = 0
        else:
            self.failures += 1

    def add_read_under_load(self, reply: Reply, invoked_ns: int) -> None:
        """After many failures, one success proves little, because it may have met a pause between the updates."""
        owed = self.reads_owed
        self.add(reply, invoked_ns)
        if reply in ANSWERS:
            self.reads_owed = max(owed - 1, 0)
        else:
            self.reads_owed = PROBES_MIN if self.failures >= TRIED else max(owed, 1)

    @property
    def needs_load(self) -> bool:
        """Whether reads were failing when the load ended, so that only one that follows an update shows they work."""
        return self.reads_owed > 0

    @property
    def hangs(self) -> bool:
        return self.reply is Reply.TIMED_OUT


class Loss(NamedTuple):
    """A scope that too few nodes serve. `probes` are the markers of the failed probes of `nodes`, in order."""

    scope: Scope
    nodes: Sequence[str]
    probes: Sequence[Operation]
    has_worked: bool
    has_ended: bool = False

    @property
    def is_relapse(self) -> bool:
        """Whether the service had recovered, and lasted until the probes began. Those may have used up a quota."""
        return bool(self.probes[-1].value.get(RELAPSE))

    def __str__(self) -> str:
        verb = "no longer served" if self.has_worked else "never served"
        error = error_text(self.probes[-1].value.get("error"))[:CHARS_MAX]
        return f"{', '.join(self.nodes)} {verb} {self.scope}: {len(self.probes)} probes failed, the last with {error}"


def losses(history: History) -> list[Loss]:
    """Returns the service that a run has lost, for good or for a while.

    The operations are read only if enough probes have failed.
    """
    aimed = [probe for probe in markers(history, PROBE) if probe.value.get(SOUGHT)]
    failed = [probe for probe in aimed if attempts.of_probe(probe).reply is not Reply.SERVED]
    if len(failed) < PROBES_MIN:
        return []
    breadth = Breadth(history, compares_conditions=any(probe.value.get(TRIAL) for probe in aimed))
    return [*(loss for scope in breadth.places if (loss := breadth.loss(scope))), *breadth.ended_losses.values()]


def failed_last_probes(history: History) -> dict[tuple[str, str], Reply]:
    """Returns the pairs of a node and a function whose latest probe failed, or was declined without a condition."""
    unconditional = attempts.unconditional(history)
    probes = map(attempts.of_probe, markers(history, PROBE))
    replies = {(probe.node, function_of(probe.kind)): probe.reply for probe in probes}
    return {
        (node, f): reply
        for (node, f), reply in replies.items()
        if reply is Reply.FAILED or (reply is Reply.DECLINED and f in unconditional)
    }


class Breadth:
    """Where each scope was served before the faults, and where it is served now."""

    def __init__(self, history: History, *, compares_conditions: bool = True) -> None:
        answers, settle = client_answers(history), phases(history).get("settle")
        faults = [fault for fault in spans(history) if fault.status is not Status.SKIPPED]
        self._first_fault_ns = min((fault.injected_at_ns for fault in faults), default=sys.maxsize)
        self._healed_ns = max((fault.healed_at_ns or fault.end_ns for fault in faults), default=0)
        self._load_end_ns = settle.time if settle else sys.maxsize
        self._removed = removed_nodes(history)
        self._nodes = sorted(set(answers.nodes) - self._removed)
        self._unconditional = attempts.unconditional(history)
        self._declined_in_a_row = Counter[str]()
        unknown = (f for f in answers.fs if f != TXN and usual_effect(f) is UNKNOWN)  # each may have a condition
        self.trials = {Scope(f): Trials() for f in (*COMPARED, *unknown) if compares_conditions}
        self.places: defaultdict[Scope, defaultdict[str, Place]] = defaultdict(lambda: defaultdict(Place))
        self.ended_losses: dict[Scope, Loss] = {}
        self._before = Widths()
        self.last_failure_ns: dict[str, int] = {}
        for attempt in attempts.of_rows(history, range(len(answers))):
            self._add_operation(attempt)
        for marker in markers(history, PROBE):
            self.add_probe(marker)

    def _add_operation(self, attempt: Attempt) -> None:
        self._count_declines(attempt)
        if attempt.completed_ns < self._first_fault_ns:
            self._before.add(attempt)
        if attempt.reply not in ANSWERS:
            self.last_failure_ns[attempt.node] = attempt.invoked_ns
        for key in (None, *attempt.keys):
            place = self.places[Scope(attempt.kind, key)][attempt.node]
            reply = self._compared(attempt, key)
            concerns_node = key is None or reply is Reply.DISPUTED
            if attempt.invoked_ns >= self._load_end_ns:
                if not place.needs_load:
                    place.add(reply, attempt.invoked_ns)
            elif concerns_node and attempt.effect is READ:
                place.add_read_under_load(reply, attempt.invoked_ns)
            else:
                place.add(reply, attempt.invoked_ns)
                place.reads_owed = 0

    def add_probe(self, marker: Operation) -> None:
        """Takes in a probe. Its failure counts only against the scopes for which it was sent."""
        attempt = attempts.of_probe(marker)
        self._count_declines(attempt)
        for key in (None, *attempt.keys):
            if (scope := Scope(attempt.kind, key)) not in self.places:
                continue
            place = self.places[scope][attempt.node]
            reply = self._compared(attempt, key)
            if reply is Reply.SERVED and len(place.failed_probes) >= PROBES_MIN and (loss := self.loss(scope)):
                self.ended_losses[scope] = loss._replace(has_ended=True)
            if key in marker.value.get(SOUGHT, ()):
                place.add(reply, attempt.invoked_ns)
                if place.failures:
                    place.failed_probes += (marker,)
            elif reply in ANSWERS and not place.needs_load:
                place.add(reply, attempt.invoked_ns)
            elif reply is Reply.FAILED and key is not None:
                place.failures += 1  # which raises a doubt about the key, but proves nothing

    def doubt(self, node: str, f: str, reply: Reply) -> list[Scope]:
        """Demands new evidence that a node serves a function, after this reply, and returns the scopes concerned.

        A witness can refute a refusal only on the same key, so the doubt covers the keys that the node served last.
        """
        scopes = [scope for scope in self.places if function_of(scope.kind) == f]
        served = [scope for scope in scopes if scope.key is None and self.serves(scope, node)]
        if reply is Reply.DECLINED:
            keyed = [scope for scope in scopes if scope.key is not None and scope.kind != READING_TXN]
            working = [scope for scope in keyed if self.place(scope, node).reply is Reply.SERVED]
            served += nlargest(_KEYS_DOUBTED, working, key=lambda scope: self.place(scope, node).answered_ns)
        for scope in served:
            self.places[scope][node].failures += 1
        return served

    def _count_declines(self, attempt: Attempt) -> None:
        if trials := self.trials.get(Scope(attempt.kind)):
            trials.add(attempt, is_before_faults=attempt.completed_ns < min(self._first_fault_ns, self._load_end_ns))
        if attempt.reply is Reply.DECLINED:
            self._declined_in_a_row[attempt.kind] += 1
        elif attempt.reply is Reply.SERVED:
            self._declined_in_a_row[attempt.kind] = 0

    def _compared(self, attempt: Attempt, key: str | None) -> Reply:
        """Returns what a reply means for one scope, given the replies of the other nodes on the same keys."""
        if attempt.reply is not Reply.DECLINED:
            return attempt.reply
        if trials := self.trials.get(Scope(attempt.kind, key)):
            return Reply.DISPUTED if trials.witnesses - {attempt.node} else Reply.DECLINED
        if function_of(attempt.kind) not in self._unconditional:
            return Reply.DECLINED
        if key is None and self._declined_in_a_row[attempt.kind] >= TRIED:
            return Reply.FAILED
        if key is None and attempt.keys:
            return Reply.DECLINED
        scopes = [Scope(attempt.kind, one) for one in attempt.keys] or [Scope(attempt.kind)]
        has_witnesses = all(self._witnesses(scope) - {attempt.node} for scope in scopes)
        return Reply.DISPUTED if has_witnesses else Reply.DECLINED

    def _witnesses(self, scope: Scope, since_ns: int = 0) -> set[str]:
        """Returns the nodes that served their last attempt, if that was made since the given time."""
        if trials := self.trials.get(scope):
            return trials.witnesses - self._removed
        places = self.places[scope].items() if scope in self.places else ()
        serving = {node for node, place in places if place.reply is Reply.SERVED and place.answered_ns >= since_ns}
        return serving - self._removed

    def _lacks_witness(self, scope: Scope, node: str) -> bool:
        """Returns whether the data may have changed between the last success and the probe that a node declined."""
        place = self.place(scope, node)
        if place.reply is not Reply.DISPUTED or not place.failed_probes:
            return False
        if trials := self.trials.get(scope):
            return not (trials.is_refuted(node) and trials.is_confirmed(node))
        return not self._witnesses(scope, place.failed_probes[-1].time)

    def is_on_trial(self, scope: Scope, node: str) -> bool:
        """Returns whether a node declines an operation with a condition, and the data may yet explain that."""
        trials = self.trials.get(scope)
        if trials is None or self.place(scope, node).reply is not Reply.DISPUTED:
            return False
        return not trials.is_refuted(node)

    def place(self, scope: Scope, node: str) -> Place:
        return self.places[scope].get(node) or Place()

    def serves(self, scope: Scope, node: str) -> bool:
        """Returns whether the node has answered the last attempt, and that followed the faults."""
        place = self.place(scope, node)
        return place.answered_ns >= self._healed_ns and not place.failures and not place.needs_load

    def doubted(self, scope: Scope) -> list[str]:
        """Returns the nodes whose answers could supply the evidence that a scope lacks.

        One node is enough for a key on which none has failed, or else each key would need a probe on every node.
        """
        unproven = [node for node in self._nodes if not self.serves(scope, node)]
        is_suspect = scope.key is None or any(self.place(scope, node).failures for node in unproven)
        needed = self._width(scope) if is_suspect else 1
        if len(self._nodes) - len(unproven) >= needed:
            return [node for node in unproven if self.place(scope, node).hangs]
        if any(self._lacks_witness(scope, node) for node in unproven):
            return sorted({*unproven, *self._witnesses(scope)})
        return unproven

    def loss(self, scope: Scope) -> Loss | None:
        """Returns the loss of a scope, if the probes leave too few nodes that may still serve it."""
        asked = [node for node in self._nodes if node in self.places[Scope(scope.kind)]]
        failed = [node for node in asked if len(self.place(scope, node).failed_probes) >= PROBES_MIN]
        failed = [node for node in failed if not self._lacks_witness(scope, node)]
        if failed and len(asked) - len(failed) >= self._width(scope):
            failed = [node for node in failed if self.place(scope, node).hangs]
        if not failed:
            return None
        former = [node for node in failed if self._has_worked(scope, node)]
        probes = [probe for node in former or failed for probe in self.place(scope, node).failed_probes]
        probes.sort(key=lambda probe: probe.time)
        return Loss(scope, former or failed, probes, has_worked=bool(former))

    def _has_worked(self, scope: Scope, node: str) -> bool:
        """A node that declines a whole kind is proved wrong on one key, which it may never have been asked before."""
        place = self.place(scope, node)
        if place.reply is Reply.DISPUTED:
            return self._before.has_served(scope.kind, node)
        return place.answered_ns >= 0

    def _width(self, scope: Scope) -> int:
        """Returns the number of nodes that must serve a scope."""
        side_by_side = self.trials[scope].width(self._before.refusing_shards(scope)) if scope in self.trials else 0
        return max(max(self._before.of(scope), side_by_side) - len(self._removed), 1)
