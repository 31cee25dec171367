"""Histories: the ordered record of every event of a run, and the only input of checkers.

`History` wraps columns stored in Rust (`History.core`). An `Operation` is created, and its JSON parsed, only on access.
Checkers that scan millions of events read whole columns (`column`, `types`) or pass `core` to Rust.

The output formats are `arrow` (an Arrow IPC stream, used in run directories), `jsonl` (one JSON object per line), `edn`
(Jepsen's format) and `csv`. `arrow` and `jsonl` are lossless. `csv` cannot be read back. The format of an input file is
detected from the file's content. docs/formats.md lists the input formats.

Values are stored as canonical text: `1.0` becomes 1, and maps and sets have a fixed order.

EDN keywords are read as strings. A string is written as a keyword only where other tools expect one, namely in map keys
and as the function of a micro-operation (`[[:append 1 2] [:r 1 nil]]`). Values recorded by splitbrain therefore survive
a round trip through EDN. EDN calls every nemesis `:nemesis`, so negative processes are read back as -1.
"""

import json
import os
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, Any, Protocol, cast

from splitbrain.harness import native
from splitbrain.harness.basics.errors import HistoryError
from splitbrain.harness.history.operation import Operation, Type

if TYPE_CHECKING:
    from collections.abc import Buffer

    import pandas


PROBLEMS_MAX = 100
"""The maximum number of problems reported for one history. Keeps the output short if every line is invalid."""

_ROWS_AT_ONCE = 4096
_ANSWERS = (Type.OK.value, Type.FAIL.value)

_operation: partial[Operation] = partial(tuple.__new__, Operation)


@dataclass(frozen=True, slots=True)
class Problem:
    """A structural defect in a history, such as a completion without an invocation.

    `line` is the event's 1-based line in a text file. A problem is `fatal` if invocations and completions cannot be
    matched. Decreasing times are not fatal (see `History.in_order`).
    """

    event: int
    message: str
    line: int | None
    fatal: bool

    def refusal(self, file: str) -> HistoryError:
        """Returns a `HistoryError` that reports the problem in `file`."""
        message = f"{_place(file, self.line)}: event {self.event}: {self.message}"
        return HistoryError(message, event=self.event, line=self.line)


@dataclass(frozen=True, slots=True)
class Ordered:
    """A history sorted by `History.in_order`, with a description of what was corrected.

    `note` describes how the order of events was corrected, if at all. If times decrease by too much to correct, the
    events keep their recorded order and `problem` is set.
    """

    history: History
    note: str | None
    problem: Problem | None


class History:
    """An immutable sequence of events: the invocations and completions of a run's operations.

    Row `i` is the event with index `i`, except in a history returned by `select`. `has_times` is false if all events
    have the same time or the file has no times. Without times, each event's `time` is its index. `truncated` is true if
    the file was incomplete and was read up to its last whole event or batch. `notes` lists the corrections that the
    reader made.
    """

    __slots__ = ("__weakref__", "_indices", "core")

    def __init__(self, core: native.History) -> None:
        self.core = core
        self._indices: Buffer | None = None

    @classmethod
    def read(cls, path: str | os.PathLike[str], format: str | None = None, *, lenient: bool = False) -> History:
        """Reads a history file or a Jepsen run directory. `format` overrides format detection.

        Raises `HistoryError`, with file and line, if the file cannot be opened, is not a history, or has a fatal
        problem. With `lenient`, fatal problems are reported by `problems()` instead.
        """
        name = os.fspath(path)
        try:
            history = cls(native.read_history(name, format))
        except OSError as error:
            raise HistoryError(f"{name}: cannot be read: {error.strerror or error}") from error
        except native.MalformedHistory as error:
            message, line, *_ = error.args
            raise HistoryError(f"{_place(name, line)}: {message}", line=line) from None
        if not lenient and (problems := history.problems(limit=1)) and problems[0].fatal:
            first = problems[0]
            raise first.refusal(name)
        return history

    @property
    def has_times(self) -> bool:
        return self.core.has_times

    @property
    def truncated(self) -> bool:
        return self.core.truncated

    @property
    def notes(self) -> list[str]:
        """Returns messages about the corrections made while the file was read, one for each kind of correction.

        A message names the first affected line, if that line is known.
        """
        return [message if line is None else f"line {line}: {message}" for line, message in self.core.notes]

    @property
    def is_answered(self) -> bool:
        """Returns whether any client operation completed with `ok` or `fail`. If not, the history proves nothing."""
        processes = self.column("process")
        for row, kind in enumerate(self.types()):  # noqa: SIM110 - a generator expression would more than double the cost
            if kind in _ANSWERS and processes[row] >= 0:
                return True
        return False

    def __len__(self) -> int:
        return len(self.core)

    def __getitem__(self, row: int) -> Operation:
        """Returns the event in a row. Negative rows count from the end. Raises IndexError if out of range."""
        return _operation(self.core.row(row + len(self) if row < 0 else row))

    def __iter__(self) -> Iterator[Operation]:
        for start in range(0, len(self), _ROWS_AT_ONCE):
            yield from map(_operation, self.core.rows(start, start + _ROWS_AT_ONCE))

    def __repr__(self) -> str:
        return f"<History of {len(self)} events{', truncated' if self.truncated else ''}>"

    def pairs(self) -> Iterator[tuple[Operation, Operation | None]]:
        """Yields (invocation, completion) pairs in invocation order. A missing completion is None.

        Completions without an invocation, such as nemesis markers, are omitted.
        """
        types, completions = self.types(), self.column("completion")
        for row in range(len(self)):
            if types[row] == 0:
                completion = completions[row]
                yield self[row], None if completion < 0 else self[completion]

    def completion(self, row: int) -> int | None:
        """Returns the row that completes the invocation in `row`, or None."""
        return self.core.completion(row)

    def invocation(self, row: int) -> int | None:
        """Returns the row of the invocation that the event in `row` completes, or None."""
        return self.core.invocation(row)

    def types(self) -> memoryview[int]:
        """Returns the `type` column: 0 invoke, 1 ok, 2 fail, 3 info."""
        return self.column("type")

    def column(self, name: str) -> memoryview[int]:
        """Returns a read-only numeric column that numpy accepts, without copying where possible.

        The columns are `time` (ns), `process`, `type`, `index`, `completion` and `invocation`. The last two hold rows,
        or -1 for none. `type` is unsigned 8-bit, and the others are signed 64-bit. Raises ValueError for any other
        name.
        """
        if name != "index":
            return cast("memoryview[int]", memoryview(self.core.column(name)))
        if self._indices is None:  # the core builds this column anew, and each search for an event needs it
            self._indices = self.core.column(name)
        return cast("memoryview[int]", memoryview(self._indices))

    def keys(self) -> list[str]:
        """Returns the distinct keys in order of first appearance."""
        return self.core.keys()

    def for_key(self, key: str) -> History:
        """Returns a history of only the events with the given key (see `select`)."""
        return History(self.core.for_key(key))

    @property
    def has_tuples(self) -> bool:
        """Returns whether the values look like the `[key, value]` tuples of Jepsen's `independent` generator.

        The result is true if three conditions hold. No event has a key. The value of every client invocation is a
        two-element list. At least one of those lists is `[key, null]`.
        """
        return self.core.has_tuples()

    def independent(self) -> History:
        """Returns the history with each `[key, value]` tuple split into key and value.

        Raises `HistoryError` if the value of a client invocation is not such a tuple.
        """
        try:
            return History(self.core.untupled())
        except native.MalformedHistory as error:
            message, line, *_ = error.args
            raise HistoryError(message if line is None else f"line {line}: {message}", line=line) from None

    def select(self, rows: Iterable[int]) -> History:
        """Returns a history of only the given rows. Raises ValueError unless the rows are strictly ascending.

        Rows are renumbered from 0, but `Operation.index` and the `index` column keep their original values. An
        invocation stays paired with its completion if both are selected.
        """
        return History(self.core.select(list(rows)))

    def problems(self, *, limit: int = PROBLEMS_MAX) -> list[Problem]:
        """Returns up to `limit` problems in the structure of the history, fatal problems first.

        Three things count as problems: a process invokes an operation while another is open, a process completes an
        operation that it never invoked, or time decreases.
        """
        return [_problem(*problem) for problem in self.core.problems(limit)]

    def in_order(self) -> Ordered:
        """Returns the events in the real-time order that checkers rely on.

        Events are ordered by time, and events with equal times keep their recorded order. Operations of one process
        never overlap. Operations that were logged as pairs on completion are also ordered by time.

        Events of different processes may have been recorded a few milliseconds out of order. In that case, one
        operation precedes another only if the times and the recorded order both say so.
        """
        core, note, problem = self.core.in_order()
        return Ordered(History(core) if core else self, note, _problem(*problem) if problem else None)

    def mended(self) -> tuple[History, list[int], list[int]]:
        """Repairs a history whose invocations and completions do not match up.

        Returns the repaired history, the dropped events, and the invocations whose completions were discarded.

        A completion without an invocation is omitted. If a process invokes a second operation while the first is open,
        the completions of that process cannot be matched. The open operation and all later operations of the process
        are then treated as incomplete. Each of those operations gets its own process number.
        """
        core, left_out, unanswered = self.core.mended()
        return History(core), left_out, unanswered

    def write(self, path: str | os.PathLike[str], format: str) -> None:
        """Writes the history deterministically as `arrow`, `jsonl`, `edn` or `csv`.

        Raises OSError if writing fails, and ValueError for any other format.
        """
        self.core.write(os.fspath(path), format)

    def text(self, format: str) -> Iterator[bytes]:
        """Serializes the history in a text format, and yields the bytes in chunks."""
        yield self.core.header(format)
        for start in range(0, len(self), _ROWS_AT_ONCE):
            yield self.core.render(format, start, start + _ROWS_AT_ONCE)

    def to_pandas(self) -> pandas.DataFrame:
        """Returns a data frame with one row per event, indexed by the event index.

        `type`, `f`, `key` and `node` are categorical. `value` and `error` are parsed, and equal values share one
        object.
        """

        return data_frame(self)

    def __arrow_c_stream__(self, requested_schema: object | None = None) -> object:
        """Exports the columns without copying them, through the Arrow PyCapsule interface. Libraries such as pyarrow,
        polars and duckdb call this method."""
        return self.core.__arrow_c_stream__(requested_schema)


def _problem(event: int, line: int | None, message: str, fatal: bool) -> Problem:
    return Problem(event, message, line, fatal)


def _place(name: str, line: int | None) -> str:
    return name if line is None else f"{name}:{line}"


# Conversion of a history to a pandas data frame. pandas is imported on first use.

_TYPES = [type.label for type in Type]


class _Columns(Protocol):
    core: native.History

    def column(self, name: str) -> memoryview[int]: ...


def data_frame(history: _Columns) -> pandas.DataFrame:
    """Converts a history to a data frame with one row per event (see `History.to_pandas`)."""
    import numpy as np
    import pandas as pd

    def category(name: str) -> Any:
        codes, texts = history.core.codes(name)
        return pd.Categorical.from_codes(np.asarray(codes), pd.Index(texts, dtype=object))

    def parsed(name: str) -> Any:
        codes, texts = history.core.codes(name)
        values = [*json.loads(f"[{','.join(texts)}]"), None]  # the last entry is for the code -1
        return np.fromiter(values, dtype=object)[np.asarray(codes)]

    return pd.DataFrame(
        {
            "time": np.asarray(history.column("time")),
            "process": np.asarray(history.column("process")),
            "type": pd.Categorical.from_codes(np.asarray(history.column("type")), pd.Index(_TYPES, dtype=object)),
            "f": category("f"),
            "key": category("key"),
            "value": parsed("value"),
            "node": category("node"),
            "error": parsed("error"),
        },
        index=pd.Index(np.asarray(history.column("index")), name="index"),
    )
