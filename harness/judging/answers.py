"""The client operations of a history as columns of times, outcomes, nodes and keys.

Availability, recovery, coverage and counts can be computed without the values of operations. A million operations take
30 MB as arrays, but would take twenty times as much as Python objects.
"""

from __future__ import annotations

import json
from array import array
from bisect import bisect_left
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field
from functools import cache
from itertools import compress
from typing import Any
from weakref import WeakKeyDictionary

from splitbrain.harness.contracts._data_effects import DataEffect
from splitbrain.harness.contracts.history import History
from splitbrain.harness.contracts.operation import Type
from splitbrain.harness.judging._recorded_effects import recorded_effects

OPEN = -1
"""The completion time stored for an operation that never completed."""

NO_NODE = -1
"""The node index stored for an operation that is not bound to a node."""


@dataclass(frozen=True, slots=True)
class Answers:
    """The client operations of a history in invocation order, with one row per operation.

    `index` is the position of the invocation in the history. If an operation never completed, `completed_ns` is `OPEN`
    and `outcome` is `Type.INVOKE`. `served` is 1 if the operation ended `ok`, or was a rejected compare-and-set that
    reported the current value. `node`, `f` and `key` are indices into `nodes`, `fs` and `keys`. An index of -1 means
    that the operation lacks that field.
    """

    index: array[int]
    invoked_ns: array[int]
    completed_ns: array[int]
    outcome: bytearray
    served: bytearray
    node: array[int]
    f: array[int]
    key: array[int]
    nodes: list[str]
    fs: list[str]
    keys: list[str]
    _effects: Callable[[], list[DataEffect]] = field(default=list, repr=False, compare=False)

    @property
    def effect(self) -> list[DataEffect]:
        """What each operation does to the data. It is computed on demand, because transactions must be parsed."""
        return self._effects()

    def __len__(self) -> int:
        return len(self.index)

    def of(self, name: str) -> Answers:
        return self.keeping(bytes(self.fs[f] == name for f in self.f))

    def decided_by(self, moments: Iterable[int]) -> Answers:
        """Returns a copy without the operations that were in flight at any of the given times."""
        mine = bytearray(b"\1" * len(self))
        for moment in moments:
            for row in range(bisect_left(self.invoked_ns, moment)):
                if self.completed_ns[row] == OPEN or self.completed_ns[row] > moment:
                    mine[row] = 0
        return self.keeping(mine)

    def keeping(self, mine: bytes | bytearray) -> Answers:
        """Returns the operations that the mask `mine` selects. A nonzero byte selects the operation in the same row."""

        def kept(column: array[int]) -> array[int]:
            return array("q", compress(column, mine))

        return Answers(
            kept(self.index),
            kept(self.invoked_ns),
            kept(self.completed_ns),
            bytearray(compress(self.outcome, mine)),
            bytearray(compress(self.served, mine)),
            kept(self.node),
            kept(self.f),
            kept(self.key),
            self.nodes,
            self.fs,
            self.keys,
            cache(lambda: list(compress(self.effect, mine))),
        )

    def between(self, start_ns: int, end_ns: int | None) -> range:
        """Returns the rows of the operations invoked in `[start_ns, end_ns)`. If `end_ns` is None, the interval has no
        end."""
        stop = len(self) if end_ns is None else bisect_left(self.invoked_ns, end_ns)
        return range(bisect_left(self.invoked_ns, start_ns), stop)


_known: WeakKeyDictionary[History, Answers] = WeakKeyDictionary()


def client_answers(history: History) -> Answers:
    """Returns the client operations of a history. Checkers and reports share the result, and must not change it."""
    if history not in _known:
        _known[history] = _answers(history)
    return _known[history]


def _answers(history: History) -> Answers:
    kinds, processes, times = history.types(), history.column("process"), history.column("time")
    rows = array("q", (row for row, kind in enumerate(kinds) if not kind and processes[row] >= 0))
    completions = array("q", map(history.column("completion").__getitem__, rows))
    outcome = bytearray(0 if row < 0 else kinds[row] for row in completions)
    node, nodes = _compact(history, "node", rows)
    f, fs = _compact(history, "f", rows)
    key, keys = _compact(history, "key", rows)
    events = array("q", map(history.column("index").__getitem__, rows))
    core = history.core  # a reference to the history itself would keep it in `_known` for ever
    return Answers(
        events,
        array("q", map(times.__getitem__, rows)),
        array("q", (OPEN if row < 0 else times[row] for row in completions)),
        outcome,
        _served(history, completions, outcome),
        node,
        f,
        key,
        nodes,
        fs,
        keys,
        cache(lambda: list(recorded_effects(History(core), events, [fs[code] for code in f]))),
    )


def refused(error: Any) -> bool:
    """Returns whether the error is from a rejected compare-and-set that reported the current value."""
    return isinstance(error, Mapping) and "current" in error


def _compact(history: History, name: str, rows: Iterable[int]) -> tuple[array[int], list[str]]:
    """Dictionary-encodes some rows of a text column. Returns the code of each row, and the text of each code."""
    column, texts = history.core.codes(name)
    codes = array("q", map(memoryview(column).__getitem__, rows))
    used = {code: place for place, code in enumerate(code for code in dict.fromkeys(codes) if code >= 0)}
    used[NO_NODE] = NO_NODE
    return array("q", map(used.__getitem__, codes)), [texts[code] for code in used if code >= 0]


def _served(history: History, completions: Iterable[int], outcome: bytearray) -> bytearray:
    column, texts = history.core.codes("error")
    errors = memoryview(column)
    refusals = bytes(refused(json.loads(text)) for text in texts) + b"\0"  # the last entry is for -1 (no error)
    return bytearray(
        kind == _OK or (kind == _FAIL and refusals[errors[row]]) for kind, row in zip(outcome, completions, strict=True)
    )


_OK, _FAIL = Type.OK, Type.FAIL
