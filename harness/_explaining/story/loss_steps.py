"""The steps for what faults did to files: failed calls, lost data, and damage that a node has left in place."""

from __future__ import annotations

import sys
from collections.abc import Iterator, Sequence

from splitbrain.harness._explaining.diagnosis.disk_losses import DiskLoss
from splitbrain.harness._explaining.story.case import Case
from splitbrain.harness._explaining.story.disk_work import Contents, work
from splitbrain.harness._explaining.story.fault_names import nodes_of
from splitbrain.harness._explaining.story.records import Records
from splitbrain.harness._explaining.story.steps import Step
from splitbrain.harness._explaining.story.storage import Storage
from splitbrain.harness._explaining.story.words import joined, named
from splitbrain.harness.contracts.faults import Effect, FaultSpan
from splitbrain.harness.running._timeline.disk_calls import DiskCall

_FILES_MAX = 2


def subject_losses(storage: Storage) -> Iterator[Step]:
    """Yields what faults did to the files of the subject."""
    records, stop = storage.records, storage.stop
    yield from [failure_step(records, call) for call in storage.handling if _has_failed(call)][:1]
    takers = [
        copy.ended for copy in storage.copies if copy.ended and copy.ended in _remains(records, storage.node, stop)
    ]
    for left in list(dict.fromkeys(reversed(takers)))[:_FILES_MAX]:
        yield _loss_step(records, stop, _loss_behind(records, stop, left), storage.contents.ended_by(left))
    yield from _lasting_damage(storage)
    named_losses = [loss for loss in records.losses if loss.node == storage.node and loss.file in storage.named_files]
    for loss in [loss for loss in named_losses if loss.time_ns <= storage.stops[-1].start_ns][-1:]:
        yield from (_loss_step(records, one, loss) for one in storage.stops if one.id == loss.fault and not takers)


def fault_losses(case: Case, fault: FaultSpan, told: Sequence[Step]) -> Iterator[Step]:
    """Yields the first call that a fault made fail, and the data that it took, unless the `told` steps have that."""
    records = case.records
    troubles_ns = [step.time_ns for step in told if step.is_trouble and step.node and not step.peer]
    if fault.has(Effect.IMPAIRS) and not any(fault.injected_at_ns <= time_ns < fault.end_ns for time_ns in troubles_ns):
        during = (
            call for node in nodes_of(fault) for call in records.disk_calls(node, fault.injected_at_ns, fault.end_ns)
        )
        yield from [failure_step(records, call) for call in during if _has_failed(call)][:1]
    losses = [loss for loss in records.losses if loss.fault == fault.id and loss.time_ns not in troubles_ns]
    losses.sort(key=lambda loss: loss.node not in case.answering)
    files_max = 1 if case.subject.write else _FILES_MAX
    yield from (_loss_step(records, fault, loss) for loss in losses[:files_max] if loss.file or loss is losses[0])


def failure_step(records: Records, failed: DiskCall) -> Step:
    """Tells of a failed call. A second sync succeeds without writing the data that the first has dropped."""
    later = records.disk_calls(failed.node, failed.time_ns, sys.maxsize)
    following = next((call for call in later[later.index(failed) + 1 :] if call.file == failed.file), None)
    is_retried = following is not None and following.action == failed.action == "sync" and not following.error
    ending = ", and then syncs it again without a new write" if is_retried else ""
    return Step(failed.time_ns, f"{failed.node} {work([failed], Contents({}))}{ending}.", failed.node, is_trouble=True)


def _has_failed(call: DiskCall) -> bool:
    return bool(call.error) and call.error != "ENOENT"


def _lasting_damage(storage: Storage) -> Iterator[Step]:
    """Yields the first damage that lay before a copy of the subject at the stop, and the next write behind it."""
    records, stop_ns = storage.records, storage.stop.start_ns
    places = {copy.file_at(stop_ns): copy.offset for copy in storage.copies if copy.exists_at(stop_ns)}
    for file, place in (places or dict.fromkeys(storage.named_files, sys.maxsize)).items():
        calls = [call for call in storage.calls if call.time_ns <= stop_ns and file in (call.file, call.new_name)]
        damage = [(start, origin) for start, origin in _unrepaired(calls) if start <= place]
        for start, origin in damage[:1]:
            if origin.error:
                yield failure_step(records, origin)
            elif stop := records.stop_at(storage.node, origin.time_ns):
                yield _loss_step(records, stop, _loss_behind(records, stop, origin))
            writes = (call for call in calls if call.action == "write" and call.time_ns > origin.time_ns)
            for write in [call for call in writes if call.offset >= start and not call.error][:1]:
                yield storage.step(write.time_ns - 1, f"writes on behind the damage at byte {start:,} of {named(file)}")
            return


def _unrepaired(calls: Sequence[DiskCall]) -> list[tuple[int, DiskCall]]:
    """Returns the places at which the calls on one file have left a torn write or a hole, each with its origin."""
    damage: list[tuple[int, DiskCall]] = []
    writes: list[DiskCall] = []
    for call in calls:
        damage = [(start, origin) for start, origin in damage if not _repairs(call, start, origin)]
        if call.action == "write" and call.error and call.size:  # only a short write has a size
            damage.append((call.offset, call))
        elif call.action == "write":
            writes.append(call)
        elif call.action == "loss" and call.size is not None:
            damage += [(start, call) for start, _ in call.lost]
            damage += [(call.size, call)] * any(write.offset < call.size < write.end for write in writes)
            writes = []
    return sorted(damage, key=lambda pair: pair[0])


def _repairs(call: DiskCall, start: int, origin: DiskCall) -> bool:
    if call.error:
        return False
    if call.action == "write":
        is_rest_of_write = bool(origin.error) and (call.offset, call.size) == (origin.offset, origin.size)
        is_hole = any(start == hole for hole, _ in origin.lost)
        return is_rest_of_write or call.offset < start < call.end or (is_hole and call.offset == start)
    if call.action == "truncate":
        return (call.size or 0) <= start
    if call.action == "loss":
        return (call.size or 0) < start
    return call.action in ("create", "remove", "rename")


def _remains(records: Records, node: str, stop: FaultSpan) -> list[DiskCall]:
    """Returns what the disk log says that a stop has left of the files that it changed."""
    losses = (call for call in records.disk_calls(node, stop.injected_at_ns, stop.healed_at_ns or stop.end_ns))
    return [call for call in losses if call.action == "loss"]


def _loss_behind(records: Records, stop: FaultSpan, left: DiskCall) -> DiskLoss:
    """Returns a fault's evidence on a file. It names only the first files, so the disk log stands in for the others."""
    own = (loss for loss in records.losses if (loss.fault, loss.node) == (stop.id, left.node))
    evidence = {"file": left.file, "undone": ["creation"] * (left.size is None)}
    unlisted = DiskLoss(stop.start_ns, stop.id, left.node, f"a file on {left.node} lost unsynced data", evidence)
    return next((loss for loss in own if left.file.rstrip("/") in loss.names), unlisted)


def _loss_step(records: Records, stop: FaultSpan, loss: DiskLoss, taken: Sequence[str] = ()) -> Step:
    """Tells of the loss in one file, which included the `taken` values."""
    if not loss.file:
        return Step(loss.time_ns, f"{loss.what}.", loss.node, is_trouble=True)
    earlier = [call for call in records.disk_calls(loss.node, -sys.maxsize, loss.time_ns) if not call.error]
    remains = [call for call in _remains(records, loss.node, stop) if call.file == loss.file]
    file = f"{named(loss.file)} on {loss.node}"
    if taken and loss.is_name_lost:
        sentence = f"{file}, which had {taken[0]}, {loss.changes}"
    elif taken:
        sentence = f"{file} {loss.changes}, including {taken[0]}"
    else:
        sentence = f"{file} {_unevenness(earlier, remains[0]) if remains else ''}".rstrip()
        sentence += f" {loss.changes}" * (sentence == file)
    if records.has_disk_calls(0, loss.time_ns):
        sentence += _missing_sync(earlier, loss)
    return Step(loss.time_ns, f"{sentence}.", loss.node, is_trouble=True)


def _missing_sync(calls: Sequence[DiskCall], loss: DiskLoss) -> str:
    """Names the sync that the disk log lacks. splitbrain itself syncs the whole disk before the load."""
    syncs = [call for call in calls if "sync" in call.action and not (call.file == "/" and call.time_ns <= 0)]
    names = {*loss.names, "/", *(call.file for call in calls if call.new_name and call.new_name in loss.names)}
    is_written = any(call.action == "write" and call.file in names for call in calls)
    if is_written and not any(sync.file in names for sync in syncs):
        return f"; {loss.node} never synced it"
    namings = [
        call for call in calls if call.action in ("create", "rename") and loss.file == (call.new_name or call.file)
    ]
    if loss.is_name_lost and namings:
        since = [sync for sync in syncs if sync.is_on_directory and sync.time_ns >= namings[-1].time_ns]
        event = "rename" if namings[-1].new_name else "file's creation"
        return "" if since else f"; {loss.node} had not synced the directory since the {event}"
    return ""


def _unevenness(calls: Sequence[DiskCall], left: DiskCall) -> str:
    """Describes a loss that kept a later write but not an earlier one, or that tore a write."""
    size = left.size or 0
    writes = [call for call in calls if call.action == "write" and call.file == left.file]
    is_last_kept = writes and not any(start < writes[-1].end and writes[-1].offset < end for start, end in left.lost)
    if left.lost and is_last_kept and writes[-1].end <= size:
        holes = joined(f"{start:,} to {end:,}" for start, end in left.lost[:2])
        return f"kept its last write, at byte {writes[-1].offset:,}, but lost earlier unsynced data, at bytes {holes}"
    crossing = [write for write in writes if write.offset <= size < write.end]
    return f"was cut off in the middle of a write, at byte {size:,}" if crossing and crossing[-1].offset < size else ""
