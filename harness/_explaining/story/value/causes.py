"""Connects a fault or a loss to a missed value, by the rules for files and those for replicas."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import replace
from itertools import chain

from splitbrain.harness._explaining.story.records import Records
from splitbrain.harness._explaining.story.restarts import Restart, contacts
from splitbrain.harness._explaining.story.steps import Cause
from splitbrain.harness._explaining.story.value import disk_causes
from splitbrain.harness._explaining.story.value.journey import Journey
from splitbrain.harness._explaining.story.value.replica_causes import Replication
from splitbrain.harness._explaining.story.value.storage import Storage
from splitbrain.harness.contracts.faults import FaultSpan
from splitbrain.harness.running._timeline.entries import seconds
from splitbrain.harness.running._timeline.missed import MissedValue

_Rule = Callable[[Storage, FaultSpan], Iterator[Cause]]

LOSSES: tuple[_Rule, ...] = (
    disk_causes.damaged_by_the_fault,
    disk_causes.lost_with_the_power,
    disk_causes.written_to_removed_file,
    disk_causes.never_written,
    disk_causes.behind_damage,
    disk_causes.behind_an_earlier_stop,
)
_DECISIONS: tuple[_Rule, ...] = (disk_causes.removed_by_the_node, disk_causes.ignored_after_restart)
"""A replica may rightly discard what the others have dropped, so these rules come after those for replicas."""


class Inquiry:
    """The evidence on one value."""

    def __init__(self, records: Records, value: MissedValue, journey: Journey) -> None:
        self._records = records
        self._value = value
        self._journey = journey
        self._holders = journey.holders_at(value.write.end_ns)
        self.storages = {node: Storage(records, value, node, since) for node, since in journey.reached_ns.items()}
        self.restarts = self._restarts()
        """The restarts of the nodes that had the value, between its last sighting and the read."""

    def cause(self) -> tuple[Cause | None, Restart | None]:
        """Returns the most specific cause, and the restart in which the value disappeared, if it is known."""
        decisive = list(filter(self._is_decisive, self.restarts))
        between_nodes = ((cause, None) for cause in Replication(self._records, self._value, self._journey).causes())
        causes = chain(
            self._by(LOSSES, decisive), between_nodes, self._by(_DECISIONS, decisive), self._forgotten(decisive)
        )
        cause, restart = next(causes, (None, None))
        return cause and replace(cause, text=self._value.in_own_terms(cause.text)), restart

    def _by(self, rules: tuple[_Rule, ...], restarts: list[Restart]) -> Iterator[tuple[Cause, Restart]]:
        for restart in restarts:
            for rule in rules:
                for cause in rule(self.storages[restart.node], restart.fault):
                    yield self._with_others(cause, restart), restart

    def _with_others(self, cause: Cause, restart: Restart) -> Cause:
        """Adds what the other nodes had. If one of them kept the value, the restarted node should have fetched it."""
        fault, node = restart
        others = sorted(other for other in self.storages if other != node and not self._has_only_passed_on(other))
        stopped = {other.node for other in self.restarts}
        running = [other for other in others if other not in stopped and self.storages[other].reached_ns < fault.end_ns]
        if not running:
            sentence = f" {' and '.join(others)} had received the value too, and had been stopped as well."
            return replace(cause, text=cause.text + sentence) if stopped.issuperset(others) and others else cause
        text = (
            f"{node} came back from {fault.id} without the value, and served without first getting it from "
            f"{' or '.join(running)}, which had it. {cause.text}"
        )
        for other in running:
            if (dropped_ns := self.storages[other].dropped_ns()) and dropped_ns > fault.start_ns:
                text += f" At {seconds(dropped_ns)}, {other} dropped its copy too."
                return replace(cause, text=text, steps=contacts(self._records, restart, other, dropped_ns)[-1:])
        return replace(
            cause, text=text, steps=contacts(self._records, restart, running[0], self._value.read.end_ns)[:1]
        )

    def _restarts(self) -> list[Restart]:
        restarts = (
            Restart(fault, node)
            for node, reached_ns in self._journey.reached_ns.items()
            for fault in self._records.stops(node, max(reached_ns, self._value.last_known_ns), self._value.read.end_ns)
        )
        return sorted(restarts, key=lambda restart: restart.fault.start_ns)

    def _is_decisive(self, restart: Restart) -> bool:
        """Returns whether the read depended on what a node remembered. One replica of several may forget freely."""
        if self._has_only_passed_on(restart.node) or restart.fault.end_ns > self._value.read.end_ns:
            return False
        storing = {node for node in self._holders if not self._has_only_passed_on(node)}
        has_stopped_all = storing | self._journey.asked <= {node for _, node in self.restarts}
        return restart.node in self._journey.asked or has_stopped_all or self._has_lost_everywhere(restart, storing)

    def _has_lost_everywhere(self, restart: Restart, storing: set[str]) -> bool:
        """Returns whether the only node that stored the value came back without it, before another one had it."""
        is_alone = storing == {restart.node} and set(self._journey.reached_ns) - storing <= set(self._holders)
        return is_alone and self._value.read.node in self._holders

    def _has_only_passed_on(self, node: str) -> bool:
        """Returns whether a node has forwarded the value, and keeps no values in files although another one does."""
        has_forwarded = any(delivery.sender == node for delivery in self._journey.of_value)
        if not has_forwarded or self.storages[node].copies:
            return False
        is_asking = node == self._value.read.node and len(self._journey.asked) > 1
        is_stored_elsewhere = any(storage.copies for storage in self.storages.values())
        return is_asking or (is_stored_elsewhere and not self.storages[node].is_exact)

    def _forgotten(self, restarts: list[Restart]) -> Iterator[tuple[Cause, Restart]]:
        """Blames the only fault across which the value has disappeared."""
        if len({restart.fault.id for restart in restarts}) == 1:
            fault, node = restart = max(restarts, key=self._rank)
            text = f"{node} had the value before {fault.id}, but it was gone after the restart."
            yield self._with_others(Cause(text, (fault.id,), is_vague=True), restart), restart

    def _rank(self, restart: Restart) -> tuple[bool, bool, int]:
        node = restart.node
        return bool(self.storages[node].copies), node in self._journey.asked, self._journey.reached_ns[node]
