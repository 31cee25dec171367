"""What a run has recorded, as its stories need it. Each file is read once, and only on demand."""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections import defaultdict
from functools import cached_property
from operator import attrgetter

from splitbrain.harness.contracts.faults import Effect, FaultSpan, spans
from splitbrain.harness.contracts.history import History
from splitbrain.harness.running._timeline import disk_calls, exchanges
from splitbrain.harness.running._timeline.affected_nodes import affected
from splitbrain.harness.running._timeline.diagnosis.disk_losses import DiskLoss, disk_losses
from splitbrain.harness.running._timeline.disk_calls import DiskCall, is_same_file
from splitbrain.harness.running._timeline.entries import LOG, Entry
from splitbrain.harness.running._timeline.log_lines import LogLines
from splitbrain.harness.running._timeline.story.calls import Call, calls_of
from splitbrain.harness.running.run_directory import RunFolder

_LOG_BYTES_MAX = 8 << 20
_TIME = attrgetter("time_ns")


class Records:
    """The faults, losses, exchanges, disk calls and log lines of one run. A period includes both of its ends."""

    def __init__(self, run: RunFolder | None, history: History) -> None:
        self.run = run
        self.history = history

    @cached_property
    def faults(self) -> list[FaultSpan]:
        return sorted((fault for fault in spans(self.history) if fault.applied), key=attrgetter("start_ns"))

    @cached_property
    def losses(self) -> list[DiskLoss]:
        return sorted(disk_losses(self.history), key=_TIME)

    @cached_property
    def calls(self) -> list[Call]:
        return calls_of(self._recording[0], self.faults)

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
        """Returns the faults that stopped a node within a period, after which it started from its disk."""
        stopping = (fault for fault in self.faults if fault.has(Effect.RESTARTS) and node in nodes_of(fault))
        return [fault for fault in stopping if start_ns <= fault.start_ns <= end_ns]

    def has_restart(self, start_ns: int, end_ns: int) -> bool:
        """Returns whether any node has such a stop."""
        return any(start_ns <= fault.start_ns <= end_ns and fault.has(Effect.RESTARTS) for fault in self.faults)

    def disk_calls(self, node: str, start_ns: int, end_ns: int) -> list[DiskCall]:
        return _during(self._calls_by_node[node], start_ns, end_ns)

    def may_have_repaired(self, node: str, file: str, start_ns: int, end_ns: int) -> bool:
        """Returns whether a node cut or replaced a file within a period, or did so to a file of unknown name."""
        repairs = (call for call in _during(self._repairs, start_ns, end_ns) if call.node == node)
        return any(not call.file or is_same_file(call.file, file) for call in repairs)

    def has_disk_calls_since(self, time_ns: int) -> bool:
        return bool(self._disk_calls) and self._disk_calls[0].time_ns <= time_ns

    @cached_property
    def _disk_calls(self) -> list[DiskCall]:
        return disk_calls.read(self.run) if self.run else []

    @cached_property
    def _calls_by_node(self) -> defaultdict[str, list[DiskCall]]:
        calls = defaultdict(list)
        for call in self._disk_calls:
            calls[call.node].append(call)
        return calls

    @cached_property
    def _repairs(self) -> list[DiskCall]:
        return [call for call in self._disk_calls if call.action in ("truncate", "create", "rename") and not call.error]

    @cached_property
    def _recording(self) -> tuple[list[Entry], list[str]]:
        return exchanges.read(self.run) if self.run else ([], [])


def _during(calls: list[DiskCall], start_ns: int, end_ns: int) -> list[DiskCall]:
    return calls[bisect_left(calls, start_ns, key=_TIME) : bisect_right(calls, end_ns, key=_TIME)]


def nodes_of(fault: FaultSpan) -> list[str]:
    return affected(fault.resolved, fault.nodes)


def cuts(fault: FaultSpan, sender: str, receiver: str) -> bool:
    return fault.has(Effect.CUTS) and sender in fault.resolved.get("drops", {}).get(receiver, ())
