"""Episodes: each follows one item through its life, and sends conflicting requests at the same time."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence

from splitbrain.checkers._api.operations import DELETE, UPDATE
from splitbrain.harness.contracts.operation import Operation, Type
from splitbrain.workloads._api.learned.items import UnknownValue
from splitbrain.workloads._api.load.ledger import Ledger, Record
from splitbrain.workloads._api.load.script import Call, Dice, Reply, Task

_TWIN_SHARE = 0.25
"""The share of creates that are sent twice at once. Such an item shows nothing else, so they must stay a minority."""

_BACK_OFF_S, _BACK_OFF_S_MAX = 0.1, 1.0
"""The pause after a failed create, which doubles. The audit must examine every create that an outage interrupts."""

_SECOND_LOOK_S = 0.5
"""The time after which a read that looks wrong is repeated, because a replica may have been behind."""

_SUSPECTS_MAX = 2
"""The items with a lost update that a resource keeps as proof. If it kept all, it might never get to a delete."""

_REFUSALS_MAX = 3
"""The creates in a row that a server may refuse before the parents are replaced: they may be lost, or full."""


class Episodes:
    """Produces the episodes of one run. `pause_s` is the mean time that an episode waits for each request."""

    def __init__(self, ledger: Ledger, dice: Dice, pause_s: float) -> None:
        self._ledger = ledger
        self._dice = dice
        self._pause_s = pause_s
        self._failures = Counter[str]()
        self._refusals = Counter[str]()
        self._kept = Counter[str]()
        self._suspects = Counter[str]()
        self._latency_s: dict[tuple[str, str], float] = {}

    def endless(self, turns: Iterator[str]) -> Task[None]:
        for name in turns:
            yield from self.episode(name)

    def episode(self, name: str) -> Task[None]:
        """Creates an item, updates its fields at once, reads it, and then keeps it, or deletes it during an update."""
        resource, random = self._ledger.learned.resources[name], self._dice.random
        has_twin = resource.unique_names and random.random() < _TWIN_SHARE
        record = yield from self.create(name, copies=1 + has_twin)
        if record is None:
            return
        try:
            # A late twin could rightly reset the fields. If updates get lost, some episodes must still reach a delete.
            if resource.fields and not has_twin and not (self._suspects[name] and random.random() < 0.5):
                yield from self.send(record, self.updates(record))
            is_sound = yield from self._look(record)
            if not is_sound or not resource.delete or record.may_be_created_again:
                return
            # Fewer and fewer items are kept, so that every fault meets some and the lists stay short.
            if self._dice.random.random() < 1 / (2 + self._kept[name]):
                self._kept[name] += 1
                return
            rivals = [] if has_twin or resource.updates_create else self.updates(record)[:2]
            yield from self.send(record, [record.delete(), *rivals])
            [read] = yield from self.send(record, [record.read()])
            if read.ok and record.contradicts(read.event.value):
                record.thread = read.thread
        except UnknownValue:  # the response to the create lacks the address; a pass needs a read of each resource
            return

    def updates(self, record: Record) -> list[Operation]:
        places = list(record.resource.fields)
        self._dice.random.shuffle(places)
        return [record.update(place, self._ledger.number()) for place in places]

    def create(self, name: str, copies: int = 1, delay_s: float = 0.0) -> Task[Record | None]:
        """Creates an item, and first the parents that are missing. Returns None unless that is acknowledged."""
        ledger, chosen = self._ledger, dict[str, Record]()
        for ancestor in ledger.learned.ancestors(name):
            fixture = ledger.fixtures.get(ancestor)
            if fixture is None or any(chosen[above] is not record for above, record in fixture.ancestors.items()):
                above = {other: chosen[other] for other in ledger.learned.ancestors(ancestor)}
                fixture = yield from self._create_under(ancestor, above, 1, delay_s)
                if fixture is None:
                    return None
                ledger.fixtures[ancestor], delay_s = fixture, 0.0
            chosen[ancestor] = fixture
        return (yield from self._create_under(name, chosen, copies, delay_s))

    def _create_under(
        self, name: str, ancestors: Mapping[str, Record], copies: int, delay_s: float
    ) -> Task[Record | None]:
        if failures := self._failures[name]:
            delay_s += min(_BACK_OFF_S * 2 ** min(failures, 8), _BACK_OFF_S_MAX)
        try:
            record = self._ledger.draft(name, ancestors)
        except UnknownValue:  # the response to the create of a parent lacks a value
            self._replace(ancestors)
            return None
        self._ledger.records.append(record)
        replies = yield from self.send(record, [record.create()] * copies, delay_s)
        if all(reply.event.type is Type.FAIL for reply in replies):
            self._ledger.records.remove(record)
        self._failures[name] = 0 if record.exists else failures + 1
        is_refused = all(400 <= reply.status < 500 for reply in replies)
        self._refusals[name] = self._refusals[name] + 1 if is_refused else 0
        if self._refusals[name] >= _REFUSALS_MAX:
            self._refusals[name] = 0
            self._replace(ancestors)
        return record if record.exists else None

    def _replace(self, fixtures: Mapping[str, Record]) -> None:
        for name in fixtures:
            self._ledger.fixtures.pop(name, None)

    def send(self, record: Record, operations: Sequence[Operation], delay_s: float = 0.0) -> Task[list[Reply]]:
        """Sends operations on an item together, after the usual pause."""
        random = self._dice.random
        delay_s += random.expovariate(1) * self._pause_s * len(operations)
        # A race may need one request to arrive anywhere within the other, or both to arrive at once.
        spread_s = max(self._latency_s.get((record.name, op.f), 0.0) for op in operations) * random.choice((0, 0.3, 1))
        before = record.exists
        for op in operations:
            if op.f == UPDATE:
                record.fields.pop(op.value["field"], None)
            elif op.f == DELETE:
                record.exists, record.was_deleted = None, True
        replies = yield [Call(op, delay_s + random.uniform(0, spread_s)) for op in operations]
        for reply in replies:
            self._ledger.note(record, reply)
            if reply.ok:
                self._latency_s[record.name, reply.event.f] = reply.latency_s
            elif reply.event.f == UPDATE and reply.event.type is Type.INFO:
                record.may_be_created_again |= record.resource.updates_create
            elif reply.event.f == DELETE and reply.event.type is Type.FAIL:
                record.exists = before
        return replies

    def _look(self, record: Record) -> Task[bool]:
        """Reads and lists an item. Returns false if it must be left as it is, for the audit to examine."""
        listing = record.resource.list
        read, *lists = yield from self.send(record, [record.read(), *([record.listing()] if listing else [])])
        if read.ok and record.contradicts(read.event.value):
            [read] = yield [Call(record.read(), _SECOND_LOOK_S, read.thread)]
        if not read.ok:
            return False
        if record.contradicts(read.event.value):
            record.thread = read.thread
            self._suspects[record.name] += 1
            return read.event.value["found"] and self._suspects[record.name] > _SUSPECTS_MAX
        if listing and lists[0].ok:
            value = lists[0].event.value
            times = value["items"].count(record.number)
            if times > 1 or (not times and value["complete"] and not listing.eventual):
                record.thread = lists[0].thread
                return False
        return True
