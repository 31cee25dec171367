"""What a run has recorded, as its stories need it. Each file is read once, and only on demand."""

from __future__ import annotations

import sys
from bisect import bisect_left, bisect_right
from collections import defaultdict
from contextlib import suppress
from dataclasses import replace
from functools import cached_property
from operator import attrgetter

from splitbrain.harness._explaining.diagnosis.disk_losses import DiskLoss, disk_losses
from splitbrain.harness._explaining.story.calls import Call, calls_of
from splitbrain.harness._explaining.story.fault_names import nodes_of
from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.contracts.faults import Effect, FaultSpan, phases, spans
from splitbrain.harness.contracts.history import History
from splitbrain.harness.running._timeline import disk_calls, exchanges
from splitbrain.harness.running._timeline.disk_calls import DiskCall, DiskCalls
from splitbrain.harness.running._timeline.entries import LOG, PROGRAM, Entry
from splitbrain.harness.running._timeline.log_lines import LogLines
from splitbrain.harness.running.planning import plan_file
from splitbrain.harness.running.run_directory import RunFolder

_LOG_BYTES_MAX = 8 << 20
_TIME = attrgetter("time_ns")

_POINTS_AT_NAMES = ("after-create", "before-rename", "after-rename", "after-remove")
"""The crash points at calls that name their file. The other calls use a file that is already open."""


class Records:
    """The faults, losses, exchanges, disk calls and log lines of one run. A period includes both of its ends."""

    def __init__(self, run: RunFolder | None, history: History) -> None:
        self.run = run
        self.history = history
        self._stops: dict[str, list[FaultSpan]] = {}

    @cached_property
    def all_faults(self) -> list[FaultSpan]:
        """The faults of the history, including those that were not applied."""
        return [self._with_current_file_name(fault) for fault in spans(self.history)]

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
            return plan_file.read(self.run).value_size if self.run else 0
        return 0

    @cached_property
    def losses(self) -> list[DiskLoss]:
        return sorted(disk_losses(self.history), key=_TIME)

    @cached_property
    def calls(self) -> list[Call]:
        load = phases(self.history).get("load")
        return calls_of(self._recording[0], self.faults, load_start_ns=load.time if load else 0)

    def hit_by(self, fault: FaultSpan) -> Call | None:
        """Returns the call at which a fault was aimed, if any."""
        return next((call for call in self.calls if call.hit and call.hit.id == fault.id), None)

    @property
    def has_gaps(self) -> bool:
        """Whether some exchanges were left out, so that the absence of one shows nothing."""
        return any(exchanges.OMITTED in note for note in self._recording[1])

    @cached_property
    def log(self) -> list[Entry]:
        return LogLines(self.run, _LOG_BYTES_MAX).entries if self.run else []

    def logged(self, start_ns: int, end_ns: int) -> list[Entry]:
        lines = (line for line in self.log if line.time_ns is not None and start_ns <= line.time_ns <= end_ns)
        return sorted((line for line in lines if line.kind == LOG), key=_TIME)

    def stops(self, node: str, start_ns: int, end_ns: int) -> list[FaultSpan]:
        """Returns the faults that stopped a node within a period, after which it started from its disk.

        A fault that impairs a node stops it later, if at all. Such a fault is returned with that time as its start.
        """
        if node not in self._stops:
            own = (self._as_stop(fault, node) for fault in self.faults if node in nodes_of(fault))
            self._stops[node] = sorted(filter(None, own), key=attrgetter("start_ns"))
        return [fault for fault in self._stops[node] if start_ns <= fault.start_ns <= end_ns]

    def _as_stop(self, fault: FaultSpan, node: str) -> FaultSpan | None:
        if not fault.has(Effect.IMPAIRS):
            return fault if fault.has(Effect.RESTARTS) else None
        exits_ns = [line.time_ns or 0 for line in self._exits if line.node == node]
        during = [time_ns for time_ns in exits_ns if fault.injected_at_ns <= time_ns <= (fault.healed_at_ns or 0)]
        if during or fault.has(Effect.RESTARTS):
            return replace(fault, start_ns=during[-1] if during else fault.end_ns)
        return None

    @cached_property
    def _exits(self) -> list[Entry]:
        return [line for line in self.log if line.kind == PROGRAM and line.is_error]

    def disk_calls(self, node: str, start_ns: int, end_ns: int) -> list[DiskCall]:
        calls = self._calls_by_node[node]
        return calls[bisect_left(calls, start_ns, key=_TIME) : bisect_right(calls, end_ns, key=_TIME)]

    def has_disk_calls(self, start_ns: int, end_ns: int) -> bool:
        """Returns whether all disk calls of a period were recorded."""
        return self.disk.start_ns <= start_ns and end_ns <= self.disk.end_ns

    @cached_property
    def storing_nodes(self) -> set[str]:
        return {call.node for call in self.disk.calls if call.action == "write"}

    def stop_at(self, node: str, time_ns: int) -> FaultSpan | None:
        """Returns the fault that stopped a node at a time. A fault starts when its injection has been confirmed."""
        return next(iter(self.stops(node, time_ns, sys.maxsize)), None)

    @cached_property
    def disk(self) -> DiskCalls:
        return disk_calls.read(self.run) if self.run else DiskCalls()

    @cached_property
    def _calls_by_node(self) -> defaultdict[str, list[DiskCall]]:
        calls = defaultdict(list)
        for call in self.disk.calls:
            calls[call.node].append(call)
        return calls

    @cached_property
    def _recording(self) -> tuple[list[Entry], list[str]]:
        return exchanges.read(self.run) if self.run else ([], [])
