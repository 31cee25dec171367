"""What a run has recorded, as events. Each file of the run is read once, and only on demand."""

import re
from bisect import bisect_left, bisect_right
from collections import defaultdict
from contextlib import suppress
from dataclasses import replace
from functools import cached_property
from itertools import islice
from operator import attrgetter

from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.contracts.abilities import REPLACED
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.explaining.calls import Call, calls_of
from splitbrain.harness.explaining.diagnosis import DiskLoss, disk_losses
from splitbrain.harness.explaining.events import Exit, Line
from splitbrain.harness.explaining.fault_words import nodes_of
from splitbrain.harness.explaining.work import Work, work_of
from splitbrain.harness.history.faults import Effect, FaultSpan, fault_spans, phase_marks
from splitbrain.harness.history.history import History
from splitbrain.harness.history.operation import Type
from splitbrain.harness.plans import stored
from splitbrain.harness.timeline import exchanges, logs
from splitbrain.harness.timeline.entries import LOG, PROGRAM, Entry
from splitbrain.harness.timeline.logs import DiskCall, DiskCalls, LogLines
from splitbrain.harness.timeline.packets import CLIENT

_TIME = attrgetter("time_ns")
_LOG_BYTES_MAX = 8 << 20

_SHORT_OPERATIONS = 60
"""A reduction leaves some twenty operations, all of which may matter. It sometimes ends early."""

_POINTS_AT_NAMES = ("after-create", "before-rename", "after-rename", "after-remove")
"""The crash points at calls that name their file. The other calls use a file that is already open."""

_OF_SIMULATOR = re.compile(r"-- (?:start, incarnation|end of incarnation|paused|resumed after)\b")
"""Matches what the simulator of Python stores adds to a node's log. The faults tell of the same events."""


class Records:
    """The faults, losses, exchanges, disk calls and log lines of one run. A period includes both of its ends."""

    def __init__(self, run: RunFolder | None, history: History) -> None:
        self.run = run
        self.history = history

    @cached_property
    def is_short(self) -> bool:
        """Whether the load has had few operations."""
        history, heal = self.history, phase_marks(self.history).get("heal")
        rows = range(heal.index if heal else len(history))
        of_clients = (row for row in rows if history[row].type is Type.INVOKE and (history[row].process or 0) >= 0)
        return next(islice(of_clients, _SHORT_OPERATIONS, None), None) is None

    @cached_property
    def all_faults(self) -> list[FaultSpan]:
        """The faults of the history, including those that were not applied."""
        return [self._with_current_file_name(fault) for fault in fault_spans(self.history)]

    @cached_property
    def faults(self) -> list[FaultSpan]:
        return sorted((fault for fault in self.all_faults if fault.applied), key=attrgetter("start_ns"))

    def _with_current_file_name(self, fault: FaultSpan) -> FaultSpan:
        """Follows the renames of the open file at which a fault was aimed. Its record has the name at the opening."""
        opened, point = str(fault.resolved.get("file", "")), str(fault.resolved.get("point", ""))
        if not opened or point.startswith(_POINTS_AT_NAMES):
            return fault
        name = opened
        for call in self._calls_by_node[fault.draw.get("trigger_node") or next(iter(nodes_of(fault)), "")]:
            if call.time_ns > fault.injected_at_ns:
                break
            if call.action == "rename" and call.file == name:
                name = call.new_name
            elif opened in (call.file, call.new_name):  # another file has taken the name
                name = opened
        moment = str(fault.resolved.get("moment", "")).replace(f"`{opened}`", f"`{name}`", 1)
        return fault if name == opened else replace(fault, resolved={**fault.resolved, "moment": moment})

    @cached_property
    def value_size(self) -> int:
        """The number of bytes to which the workload's values were padded, or 0."""
        with suppress(UsageError, OSError):
            return stored.read_plan(self.run).value_size if self.run else 0
        return 0

    @cached_property
    def losses(self) -> list[DiskLoss]:
        return sorted(disk_losses(self.history), key=_TIME)

    @cached_property
    def calls(self) -> list[Call]:
        return calls_of(self._recording[0], self.faults)

    @cached_property
    def replies_ns(self) -> dict[tuple[str, int | None], int | None]:
        """The time at which each reply to a client was sent, by its node and the time of its arrival."""
        requests = (call.entry for call in self.calls if call.node == CLIENT)
        replies = (call.entry for call in self.calls if call.peer == CLIENT)  # a Python store's are messages
        sent_ns = {(entry.peer, entry.answered_ns): entry.replied_ns for entry in requests}
        return sent_ns | {(one.node, one.arrived_ns): one.time_ns for one in replies}

    @cached_property
    def has_gaps(self) -> bool:
        """Whether some exchanges were left out, so that the absence of one shows nothing."""
        return any(exchanges.OMITTED_NOTE in note for note in self._recording[1])

    @cached_property
    def lines(self) -> list[Line]:
        """The lines of the nodes' logs. A finding quotes the output of a test by itself."""
        logged = (line for line in self._log if line.kind == LOG and not line.source.startswith("command-"))
        own = (line for line in logged if line.text.strip() and not _OF_SIMULATOR.match(line.text))
        return [Line.of(line.time_ns, line.node, line.text) for line in own if line.time_ns is not None]

    @cached_property
    def exits(self) -> list[Exit]:
        """The abnormal ends of programs, apart from those by the signals of faults."""
        ends = (line for line in self._log if line.kind == PROGRAM and line.is_error)
        own = (line for line in ends if not line.text.endswith(("signal 9", "signal 15")))
        return [Exit(line.time_ns or 0, f"On {line.node}, {line.text}", line.node) for line in own]

    @cached_property
    def work(self) -> list[Work]:
        sent_ns = defaultdict(list)
        for call in self.calls if self.disk.calls else ():
            sent_ns[call.node].append(call.sent_ns)
            if call.entry.replied_ns is not None:
                sent_ns[call.peer].append(call.entry.replied_ns)
        events = []
        for node, calls in list(self._calls_by_node.items()):
            stops = self.stops(node, self.disk.end_ns)
            stops_ns = [stop.end_ns if stop.has(Effect.IMPAIRS) else stop.start_ns for stop in stops]
            events += work_of(calls, sorted(sent_ns[node]), sorted(stops_ns))
        return events

    def stops(self, node: str, until_ns: int) -> list[FaultSpan]:
        """Returns the faults after which a node started from its disk."""
        stops = (fault for fault in self.faults if fault.has(Effect.RESTARTS) and fault.start_ns <= until_ns)
        return [stop for stop in stops if node in nodes_of(stop) and node not in stop.resolved.get(REPLACED, ())]

    def disk_calls(self, node: str, start_ns: int, end_ns: int) -> list[DiskCall]:
        calls = self._calls_by_node[node]
        return calls[bisect_left(calls, start_ns, key=_TIME) : bisect_right(calls, end_ns, key=_TIME)]

    def has_disk_calls(self, start_ns: int, end_ns: int) -> bool:
        """Returns whether all disk calls of a period were recorded."""
        return self.disk.start_ns <= start_ns and end_ns <= self.disk.end_ns

    @cached_property
    def disk(self) -> DiskCalls:
        return logs.read_disk_calls(self.run) if self.run else DiskCalls()

    @cached_property
    def _calls_by_node(self) -> defaultdict[str, list[DiskCall]]:
        calls = defaultdict(list)
        for call in self.disk.calls:
            calls[call.node].append(call)
        return calls

    @cached_property
    def _recording(self) -> tuple[list[Entry], list[str]]:
        return exchanges.read_exchanges(self.run) if self.run else ([], [])

    @cached_property
    def _log(self) -> list[Entry]:
        return LogLines(self.run, _LOG_BYTES_MAX).entries if self.run else []
