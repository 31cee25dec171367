"""The story of a node that crashed after a restart."""

from __future__ import annotations

import posixpath
import re
from collections.abc import Iterator

from splitbrain.harness._explaining.diagnosis.disk_losses import DiskLoss
from splitbrain.harness._explaining.story.damage import is_corrupted_by, lasting_damage
from splitbrain.harness._explaining.story.file_work import INTERRUPTED_CALLS_MAX, named
from splitbrain.harness._explaining.story.records import Records
from splitbrain.harness._explaining.story.restarts import Restart, first_steps, last_steps, stop_steps
from splitbrain.harness._explaining.story.steps import Cause, Step, Story, fault_step, in_order, near
from splitbrain.harness.contracts.checker import Anomaly
from splitbrain.harness.contracts.observations import FAILED_RESTART
from splitbrain.harness.running._timeline.disk_calls import DiskCall
from splitbrain.harness.running._timeline.entries import LOG, Entry, seconds
from splitbrain.harness.running._timeline.history_entries import moment_ns
from splitbrain.harness.running._timeline.search import looks_like_error

_WORD = re.compile(r"""([/'"`]?)([\w.-]+)""")


def crash_story(records: Records, anomaly: Anomaly) -> Story | None:
    """Returns None unless the node failed to start, or its error names a file that a fault had damaged."""
    node, crash_ns = str(anomaly.details.get("node")), moment_ns(records.history, anomaly)
    stops = records.stops(node, 0, crash_ns)
    if not stops:
        return None
    latest = Restart(stops[-1], node)
    inquest = _Inquest(records, latest, crash_ns)
    cause = inquest.named_damage(anomaly)
    if anomaly.type == FAILED_RESTART:
        cause = cause or inquest.opened_damage()
    elif cause is None:
        return None
    harmful = next((fault for fault in stops if cause and fault.id in cause.faults), latest.fault)
    steps = [
        *last_steps(records, Restart(harmful, node), 0),
        *(fault_step(fault) for fault in records.faults if cause and fault.id in cause.faults),
        *stop_steps(records, latest),
        *(step for step in first_steps(records, latest, crash_ns) if not _is_quoted(step, anomaly)),
        Step(crash_ns, node, trouble="fails to start" if anomaly.type == FAILED_RESTART else "crashes"),
    ]
    return Story(node, in_order(steps), cause=cause, near=near(inquest.losses, (), cause))


class _Inquest:
    """The evidence on the files of a node that crashed at `crash_ns`, after the restart `latest`."""

    def __init__(self, records: Records, latest: Restart, crash_ns: int) -> None:
        self._records = records
        self._stop, self._node = latest
        self._crash_ns = crash_ns
        self._calls = records.disk_calls(latest.node, records.disk.start_ns, crash_ns)
        self.losses = [loss for loss in records.losses if loss.node == latest.node and loss.time_ns <= crash_ns]

    def named_damage(self, anomaly: Anomaly) -> Cause | None:
        """The latest error comes first, because the end of a log can also have the errors of an earlier process."""
        lines = [Entry(None, LOG, "", "", str(line)) for line in anomaly.details.get("log") or ()]
        errors = [anomaly.message, *(line.text for line in reversed(lines) if looks_like_error(line))]
        names_by_error = [set(_file_names(error)) for error in errors]
        files = dict.fromkeys([*(loss.file for loss in reversed(self.losses)), *(call.file for call in self._calls)])
        suspects = (file for names in names_by_error for file in files if posixpath.basename(file) in names)
        causes = (self._harm(file, f"The error of {self._node} names {named(file)}.", self.losses) for file in suspects)
        return next(filter(None, causes), None)

    def opened_damage(self) -> Cause | None:
        """The node has started since any earlier loss, so only lasting damage counts, or the latest loss."""
        opens = [call for call in self._calls if call.action == "open" and call.time_ns > self._stop.start_ns]
        if not opens:
            return None
        file, verb = opens[-1].file, "looked for" if opens[-1].error else "opened"
        losses = [loss for loss in self.losses if loss.fault == self._stop.id]
        return self._harm(file, f"{self._node} failed to start after it had {verb} {named(file)}.", losses)

    def _harm(self, file: str, connection: str, losses: list[DiskLoss]) -> Cause | None:
        if is_corrupted_by(self._stop, self._node, file):
            return Cause(f"{connection} {self._stop.id} had corrupted that file.", (self._stop.id,))
        loss = self._lasting([loss for loss in losses if file in loss.names])
        origin = self._origin(file, is_lost=loss is not None or self._was_changed_by_stop(file))
        damage = lasting_damage(self._records, self._node, file, self._crash_ns)
        if damage and not origin:
            return damage[0].cause(self._records, connection)
        if loss and loss.is_name_lost and loss.evidence.get("ever_synced"):
            return Cause.of_loss(f"{connection} {self._node} had synced that file, but not its directory.", loss)
        if loss:
            return Cause.of_loss(f"{connection}{origin}", loss)
        return Cause(f"{connection}{origin}", (self._stop.id,)) if origin else None

    def _lasting(self, losses: list[DiskLoss]) -> DiskLoss | None:
        """Returns the latest loss, unless the file was cut or written anew since."""
        loss = max(losses, key=lambda loss: loss.time_ns, default=None)
        if loss is None:
            return None
        later = (call for call in self._calls if loss.time_ns < call.time_ns <= self._stop.start_ns and not call.error)
        changed = {call.new_name or call.file for call in later if call.action in ("create", "truncate", "rename")}
        return None if loss.file in changed else loss

    def _was_changed_by_stop(self, file: str) -> bool:
        losses = (call for call in self._calls if call.action == "loss" and call.file == file)
        return any(self._records.stop_at(self._node, loss.time_ns) is self._stop for loss in losses)

    def _origin(self, file: str, *, is_lost: bool) -> str:
        """Returns a sentence if the node had made or removed the file without a sync when it was last stopped.

        If nothing of the file was lost, a sync would not have helped, unless the stop interrupted its writing.
        """
        synced: set[str] = set()
        earlier = [call for call in self._calls if call.time_ns <= self._stop.start_ns and not call.error]
        for place in reversed(range(len(earlier))):
            call = earlier[place]
            if call.action == "sync":
                synced.add(call.file)
            elif call.action in ("create", "truncate", "rename", "remove") and file == (call.new_name or call.file):
                is_harmed = is_lost or call.action == "remove" or _is_interrupted(call, earlier[place + 1 :])
                return self._unfinished(call, earlier[:place], is_synced=file in synced) if is_harmed else ""
        return ""

    def _unfinished(self, call: DiskCall, earlier: list[DiskCall], *, is_synced: bool) -> str:
        begun, stop = f" At {seconds(call.time_ns)}, {self._node} had", self._stop.id
        if call.action == "remove":
            return f"{begun} removed that file, which it still needed after {stop}."
        if is_synced:
            return ""
        if call.action == "rename":
            last = next((other for other in reversed(earlier) if other.file == call.file), None)
            is_unsynced = last is not None and last.action == "write"
            return f"{begun} renamed {named(call.file)} to that name without syncing its data first." * is_unsynced
        if call.action == "truncate":
            return f"{begun} emptied that file to rewrite it in place, and {stop} came before a sync." * (not call.size)
        return f"{begun} created that file under its final name, and {stop} came before its first sync."


def _is_interrupted(beginning: DiskCall, later: list[DiskCall]) -> bool:
    """Returns whether a file that was created or emptied was still empty, or being written, when its node stopped."""
    is_written = [call.action == "write" and call.file == beginning.file for call in later]
    return beginning.action != "rename" and (not any(is_written) or any(is_written[-INTERRUPTED_CALLS_MAX:]))


def _is_quoted(step: Step, anomaly: Anomaly) -> bool:
    """Returns whether a step is a line of the error, which the violation shows already."""
    line = step.text.removeprefix("logs: ").strip()
    return line in anomaly.message or line.startswith(("raise ", "throw ", "at "))


def _file_names(text: str) -> Iterator[str]:
    """Yields the possible names of files. An ordinary word, such as "log", counts only in a path or in quotes."""
    for mark, word in _WORD.findall(text):
        name = word.rstrip(".")
        if name and (mark or not (name.isalpha() and name.islower())):
            yield name
