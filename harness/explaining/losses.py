"""What faults did to files, and the files with a value that a node ignored afterwards."""

import sys
from collections.abc import Iterator, Sequence

from splitbrain.harness.explaining.copies import Copy
from splitbrain.harness.explaining.diagnosis import DiskLoss
from splitbrain.harness.explaining.events import Harm
from splitbrain.harness.explaining.fault_words import nodes_of
from splitbrain.harness.explaining.records import Records
from splitbrain.harness.explaining.words import file_in_words, joined
from splitbrain.harness.history.faults import FaultSpan
from splitbrain.harness.timeline.logs import DiskCall

TORN = "was cut off in the middle of a write"


def losses_of(records: Records, fault: FaultSpan, name: str, copies: Sequence[Copy]) -> Iterator[Harm]:
    """Yields the losses of a fault, and says which of them took one of the `copies` of the value `name`."""
    for node in nodes_of(fault):
        during = records.disk_calls(node, fault.injected_at_ns, fault.healed_at_ns or fault.end_ns)
        remains = {call.file: call for call in during if call.action == "loss"}
        taken = {left.file for left in remains.values() if any(copy.ended is left for copy in copies)}
        listed = [loss for loss in records.losses if (loss.fault, loss.node) == (fault.id, node)]
        # The evidence names only the first files, so the disk log stands in for the others.
        unlisted = sorted(taken.difference(*(loss.names for loss in listed)))
        for loss in (*listed, *(_unlisted(fault, remains[file]) for file in unlisted)):
            is_taken = not taken.isdisjoint(loss.names)
            is_kept = any(copy.made.node == node and copy.is_in(loss.file, fault.end_ns) for copy in copies)
            earlier = records.disk_calls(node, -sys.maxsize, loss.time_ns)
            unevenness = "" if loss.is_renamed_back else _unevenness(earlier, remains.get(loss.file))
            sentence = _sentence(loss, name if is_taken else "", unevenness)
            sentence += f"; it still has {name}" if is_kept and not is_taken else ""
            if (is_taken or loss.is_renamed_back or not name) and records.has_disk_calls(0, loss.time_ns):
                sentence += _missing_sync(earlier, loss)
            yield Harm(loss.time_ns, sentence, node, fault=fault.id, has_taken_subject=is_taken)


def _unlisted(fault: FaultSpan, left: DiskCall) -> DiskLoss:
    evidence = {"file": left.file, "undone": ["creation"] * (left.size is None)}
    return DiskLoss(left.time_ns, fault.id, left.node, f"a file on {left.node} lost unsynced data", evidence)


def _sentence(loss: DiskLoss, taken: str, unevenness: str) -> str:
    if not loss.file:
        return loss.what
    file = f"{file_in_words(loss.file)} on {loss.node}"
    if not taken:
        sentence = f"{file} {unevenness or loss.changes}"
    elif loss.is_name_lost:
        sentence = f"{file}, which had {taken}, {loss.changes}"
    else:
        sentence = f"{file} {loss.changes}, including {taken}"
    return f"A rename was undone: {sentence}" if loss.is_renamed_back else sentence


def _missing_sync(calls: Sequence[DiskCall], loss: DiskLoss) -> str:
    """Names the sync that the disk log lacks. splitbrain itself syncs the whole disk before the load."""
    syncs = [call for call in calls if "sync" in call.action and not (call.file == "/" and call.time_ns <= 0)]
    names = {*loss.names, "/", *(call.file for call in calls if call.new_name and call.new_name in loss.names)}
    is_written = any(call.action == "write" and call.file in names for call in calls)
    if is_written and not any(sync.file in names for sync in syncs):
        return f"; {loss.node} never synced it"
    of_file = [sync.action for sync in syncs if sync.file in names]
    if of_file[-1:] == ["begin-sync"]:  # the program had no chance to sync the directory yet
        return ""
    own = (call for call in calls if loss.file == (call.new_name or call.file))
    namings = [call for call in own if call.action in ("create", "rename")]
    if loss.is_name_lost and namings:
        since = [sync for sync in syncs if sync.is_on_directory and sync.time_ns >= namings[-1].time_ns]
        event = "rename" if namings[-1].new_name else "file's creation"
        return "" if since else f"; {loss.node} had not synced the directory since the {event}"
    return ""


def _unevenness(calls: Sequence[DiskCall], left: DiskCall | None) -> str:
    """Describes a loss that kept a later write but not an earlier one, or that tore a write."""
    if left is None or not left.size:
        return ""
    writes = [call for call in _calls_on(left.file, calls) if call.action == "write"]
    is_last_kept = writes and not any(start < writes[-1].end and writes[-1].offset < end for start, end in left.lost)
    if left.lost and is_last_kept and writes[-1].end <= left.size:
        holes = joined(f"{start:,} to {end:,}" for start, end in left.lost[:2])
        return f"kept its last write, at byte {writes[-1].offset:,}, but lost earlier unsynced data, at bytes {holes}"
    last = next((write for write in reversed(writes) if write.offset <= left.size < write.end), None)
    is_torn = last and last.offset < left.size and not last.is_mapped
    return f"{TORN}, at byte {left.size:,}" if is_torn else ""


def _calls_on(name: str, calls: Sequence[DiskCall]) -> list[DiskCall]:
    """Returns the successful calls on the file that has a name in the end, and none on earlier files of that name."""
    own = []
    for call in reversed([call for call in calls if not call.error]):
        if call.action == "rename" and call.new_name == name:
            name = call.file
        elif call.file == name:
            if call.action in ("create", "rename", "remove"):
                break
            own.append(call)
    return own[::-1]


def ignored_files(records: Records, node: str, end_ns: int, name: str, copies: Sequence[Copy]) -> Iterator[Harm]:
    """Says that a node has opened no file with a value between its last restart and `end_ns`, although one has it."""
    for stop in records.stops(node, end_ns)[-1:]:
        lasting = [copy for copy in copies if copy.made.node == node and copy.made.time_ns <= stop.end_ns]
        lasting = [copy for copy in lasting if copy.exists_at(end_ns)]
        opens = [call for call in records.disk_calls(node, stop.end_ns, end_ns) if call.action == "open"]
        is_opened = any(copy.is_in(call.file, call.time_ns) for call in opens for copy in lasting)
        if lasting and not is_opened and stop.end_ns < end_ns and records.has_disk_calls(stop.end_ns, end_ns):
            file = file_in_words(lasting[-1].file_at(end_ns))
            sentence = f"After its restart, {node} does not open {file}, which has {name}"
            yield Harm(opens[0].time_ns if opens else stop.end_ns, sentence, node)
