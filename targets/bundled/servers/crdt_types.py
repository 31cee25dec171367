"""Replicated data types. Each type stores a map of entries, and defines how to join two versions of an entry.

If a join is associative, commutative and idempotent, messages may be reordered, repeated and batched. Servers that have
received the same changes hold the same state (Shapiro, Preguica, Baquero, Zawirski, "Conflict-free Replicated Data
Types", SSS 2011). Every join in this module has these properties for each entry separately. A change therefore sends
only the entries that it modified (Almeida, Shoker, Baquero, "Delta State Replicated Data Types", JPDC 2018). A server
can also compare and repair entries without interpreting them.

The cost is space. A counter gains an entry for each server after each restart. A removed element leaves a permanent
tombstone. Deleting a tombstone would be safe only if every server had a copy and no delayed message could restore the
element.

The argument `replica` names a server, and changes at every restart. Otherwise a server could reuse a number that it had
sent but not persisted before a crash. The argument `stamp` is a logical timestamp, greater than every stamp that the
server has seen.
"""

from __future__ import annotations

import json
from typing import Any, Protocol

Entry = list[Any]
Entries = dict[str, Entry]


class Type(Protocol):
    def join(self, mine: Entry, theirs: Entry) -> Entry:
        """Merges two versions of an entry, and returns the merged version (their least upper bound)."""
        ...

    def value(self, entries: Entries) -> Any: ...

    def change(self, entries: Entries, replica: str, stamp: int, what: str, argument: Any) -> tuple[Any, Entries]:
        """Evaluates one transaction step, and returns the result and the changed entries. Does not modify `entries`."""
        ...


class Counter:
    """A PN-counter, which stores the totals of each replica's increments and decrements."""

    def join(self, mine: Entry, theirs: Entry) -> Entry:
        return [max(mine[0], theirs[0]), max(mine[1], theirs[1])]

    def value(self, entries: Entries) -> int:
        total: int = sum(plus - minus for plus, minus in entries.values())
        return total

    def change(self, entries: Entries, replica: str, stamp: int, what: str, argument: Any) -> tuple[Any, Entries]:
        plus, minus = entries.get(replica, [0, 0])
        changed = {replica: [plus + max(argument, 0), minus + max(-argument, 0)]}
        return self.value(entries) + argument, changed


class Register:
    """A last-writer-wins register, stored as a single entry `[time, replica, value]`."""

    def join(self, mine: Entry, theirs: Entry) -> Entry:
        return max(mine, theirs, key=lambda entry: (entry[0], entry[1], json.dumps(entry[2], sort_keys=True)))

    def value(self, entries: Entries) -> Any:
        return entries[""][2] if entries else None

    def change(self, entries: Entries, replica: str, stamp: int, what: str, argument: Any) -> tuple[Any, Entries]:
        return argument, {"": [stamp, replica, argument]}


class Set:
    """An observed-remove set.

    Each addition is an entry `[element, removed]` with a unique tag. A removal marks only the tags that the removing
    server has seen, so a concurrent addition wins.
    """

    def join(self, mine: Entry, theirs: Entry) -> Entry:
        return [mine[0], mine[1] or theirs[1]]

    def value(self, entries: Entries) -> list[Any]:
        there = {json.dumps(element): element for element, removed in entries.values() if not removed}
        return [there[text] for text in sorted(there)]

    def change(self, entries: Entries, replica: str, stamp: int, what: str, argument: Any) -> tuple[Any, Entries]:
        if what == "put":
            return argument, {f"{stamp}.{replica}": [argument, False]}
        gone = {
            tag: [element, True] for tag, (element, removed) in entries.items() if element == argument and not removed
        }
        return bool(gone), gone


class Sequence:
    """A replicated growable array (Roh et al., "Replicated abstract data types", JPDC 2011).

    Each element is an entry `[stamp, predecessor, value, removed]`. Among elements with the same predecessor, the
    newest comes first.
    """

    def join(self, mine: Entry, theirs: Entry) -> Entry:
        return [*mine[:3], mine[3] or theirs[3]]

    def value(self, entries: Entries) -> list[Any]:
        return [entries[name][2] for name in self._visible(entries)]

    def change(self, entries: Entries, replica: str, stamp: int, what: str, argument: Any) -> tuple[Any, Entries]:
        there = self._visible(entries)
        if what == "pop":
            return (entries[there[0]][2], {there[0]: [*entries[there[0]][:3], True]}) if there else (None, {})
        place, element = (len(there), argument) if what == "append" else argument
        behind = there[place - 1] if place else ""
        return element, {f"{stamp}.{replica}": [stamp, behind, element, False]}

    def _visible(self, entries: Entries) -> list[str]:
        """Returns the IDs of the sequence's visible elements, in order.

        An element is hidden if it was removed, or if its predecessor has not arrived yet.
        """
        behind: dict[str, list[str]] = {}
        for name in sorted(entries, key=lambda name: (entries[name][0], name)):
            behind.setdefault(entries[name][1], []).append(name)
        found: list[str] = []
        waiting = list(behind.get("", ()))
        while waiting:
            name = waiting.pop()
            if not entries[name][3]:
                found.append(name)
            waiting += behind.get(name, ())
        return found


TYPES: dict[str, Type] = {"counter": Counter(), "register": Register(), "set": Set(), "sequence": Sequence()}

STEPS = {
    "w": "register",
    "add": "counter",
    "put": "set",
    "drop": "set",
    "append": "sequence",
    "insert": "sequence",
    "pop": "sequence",
}
"""A map from each kind of transaction step to the data type that the step changes.

An insertion has the form `["insert", key, [place, value]]`.
"""
