"""The facts about what faults did to the files of a subject: failed calls, losses and lasting damage."""

from __future__ import annotations

import sys
from collections.abc import Iterator, Sequence

from splitbrain.harness._explaining.diagnosis.disk_losses import DiskLoss
from splitbrain.harness._explaining.story.damage import is_corrupted_by, is_erased_by, lasting_damage
from splitbrain.harness._explaining.story.steps import Fact, Harm, Hit, Step, Weight
from splitbrain.harness._explaining.story.storage import PAUSE_NS, Storage
from splitbrain.harness._explaining.story.words import joined, named
from splitbrain.harness.contracts.faults import Effect, FaultSpan
from splitbrain.harness.running._timeline.disk_calls import DiskCall
from splitbrain.harness.running._timeline.entries import seconds

_LOSSES_MAX = 2


def loss_facts(storage: Storage) -> Iterator[Fact]:
    for failed in [call for call in storage.handling if call.error and call.action != "open"][:1]:
        yield _failure(storage, failed)
    yield from _damage(storage)
    yield from [fact for stop in storage.stops for fact in _losses(storage, stop)][:_LOSSES_MAX]


def _failure(storage: Storage, failed: DiskCall) -> Fact:
    """Tells of a failed call, and of the node's next call on that file."""
    calls = [call for call in storage.during(failed.time_ns, failed.time_ns + PAUSE_NS) if call.file == failed.file]
    place = calls.index(failed)
    retry = [call for call in calls[place + 1 : place + 2] if call.action == failed.action == "sync"]
    ending = ", and then syncs it again without a new write" if retry and not retry[0].error else ""
    step = Step(failed.time_ns, f"{storage.node} {storage.work([failed])}{ending}.", storage.node, is_trouble=True)
    fault = storage.records.impairment(failed)
    deed = f"made a {failed.action} of {named(failed.file)} fail on {storage.node}"
    return Fact(Weight.HIT, step, Hit(fault, Harm.AIMED, deed) if fault else None)


def _losses(storage: Storage, stop: FaultSpan) -> Iterator[Fact]:
    """Yields what a stop did to the copies of the subject, and to files that the failure names or the node needed."""
    node, records = storage.node, storage.records
    if is_erased_by(stop, node):
        yield Fact(Weight.HIT, None, Hit(stop, Harm.DESTROYED, f"erased the disk of {node}"))
    files = {copy.file_at(stop.start_ns) for copy in storage.copies if copy.exists_at(stop.start_ns)}
    for file in sorted(file for file in files | storage.named_files if is_corrupted_by(stop, node, file))[:1]:
        yield Fact(Weight.HIT, None, Hit(stop, Harm.AIMED, f"corrupted {named(file)} on {node}"))
    remains = [call for call in storage.calls if call.action == "loss" and records.stop_at(node, call.time_ns) is stop]
    restart = storage.restart(stop)
    opened = {call.file for call in restart if call.action == "open"}
    opened -= {call.file for call in restart if call.action == "create"}
    losses = [loss for loss in records.losses if (loss.fault, loss.node) == (stop.id, node) and loss.file]
    takers = dict.fromkeys(copy.ended for copy in storage.copies if copy.ended and copy.ended in remains)
    for left in takers:
        yield _loss(storage, stop, records.loss_behind(left) or _unlisted(stop, left), left)
    is_decisive = stop is storage.stops[0 if storage.inquiry.name else -1]
    told = [records.loss_behind(left) for left in takers]  # an undone rename leaves a remainder under each name
    for loss in (loss for loss in losses if loss not in told):
        remainder = next((call for call in remains if call.file.rstrip("/") in loss.names), None)
        is_needed = remainder and not opened.isdisjoint(loss.names) and not (loss.end_bytes and storage.copies)
        is_named = not storage.named_files.isdisjoint(loss.names) and not _is_rewritten(storage, loss)
        if remainder not in takers and (is_named or (is_needed and is_decisive)):
            yield _loss(storage, stop, loss, remainder)
        elif is_decisive and not records.has_disk_calls(stop.start_ns, stop.start_ns):  # nothing connects it
            yield Fact(Weight.CONTEXT, _loss(storage, stop, loss, None).step)


def _unlisted(stop: FaultSpan, left: DiskCall) -> DiskLoss:
    """Describes a loss that only the disk log has. A fault's evidence names only the first files."""
    evidence = {"file": left.file, "undone": ["creation"] * (left.size is None)}
    return DiskLoss(stop.start_ns, stop.id, left.node, f"a file on {left.node} lost unsynced data", evidence)


def _is_rewritten(storage: Storage, loss: DiskLoss) -> bool:
    later = storage.during(loss.time_ns + 1, storage.stops[-1].start_ns)
    changes = (call for call in later if call.action in ("create", "truncate", "rename") and not call.error)
    return any(loss.file == (call.new_name or call.file) for call in changes)


def _damage(storage: Storage) -> Iterator[Fact]:
    """Yields the first damage that lay before a copy of the subject at the last stop, and the next write behind it."""
    records, stop_ns = storage.records, storage.stops[-1].start_ns
    places = {copy.file_at(stop_ns): copy.offset for copy in storage.copies if copy.exists_at(stop_ns)}
    places = places or dict.fromkeys(storage.named_files, sys.maxsize)
    lasting = (damage for file in places for damage in lasting_damage(records, storage.node, file, stop_ns))
    kept = storage.inquiry.subject.kept
    marks = [mark for call in storage.calls for mark in call.values if kept and mark.value == kept.sought.name]
    for damage in [damage for damage in lasting if damage.start <= places[damage.origin.file]][:1]:
        origin, file = damage.origin, named(damage.origin.file)
        if damage.start == damage.end and marks and all(mark.offset > damage.start for mark in marks):
            return  # the node has recovered a value from behind it
        if failed := origin if origin.error else damage.failed_sync:
            yield _failure(storage, failed)
        stop = records.stop_at(storage.node, origin.time_ns)
        if stop and origin.action == "loss":
            yield _loss(storage, stop, records.loss_behind(origin) or _unlisted(stop, origin), origin)
        elif stop and not origin.error:
            fact = storage.fact(Weight.HIT, origin.time_ns, f"writes to {file}, and is stopped before its sync")
            yield fact._replace(hit=Hit(stop, Harm.DAMAGED, f"interrupted the writing of {file} on {storage.node}"))
        later = (call for call in storage.during(origin.time_ns + 1, stop_ns) if call.file == origin.file)
        writes = (call for call in later if call.action == "write" and not call.error)
        for write in [call for call in writes if call.offset >= damage.start][:1]:
            phrases = f"cuts nothing off {file}, and writes on behind that place, from byte {write.offset:,}"
            yield storage.fact(Weight.DIFFERENCE, write.time_ns - 1, phrases)


def _loss(storage: Storage, stop: FaultSpan, loss: DiskLoss, left: DiskCall | None) -> Fact:
    """Tells of the loss in one file. `left` is what the disk log has of it."""
    node, file, name = storage.node, named(loss.file), storage.inquiry.name
    earlier = [call for call in storage.during(storage.records.disk.start_ns, stop.start_ns) if not call.error]
    own = [call for call in earlier if call.file in loss.names]
    synced = max((place for place, call in enumerate(own) if call.action == "sync"), default=-1)
    unsynced = [call for call in own[synced + 1 :] if call.action == "write"]
    taken = [copy for copy in storage.copies if left and copy.ended is left]
    unevenness = _unevenness(unsynced, left) if left and not taken else ""
    sentence = f"{file} on {node} {unevenness or loss.changes}"
    if stop.has(Effect.IMPAIRS):  # its own step is at its beginning, long before the loss
        sentence += " in a power loss"
    if taken:
        sentence += f", including {name if storage.is_found else f'the write of {seconds(taken[0].made.time_ns)}'}"
    has_synced_disk = any(call.file == "/" and call.time_ns > 0 for call in earlier)  # splitbrain syncs it at 0
    has_other_syncs = has_synced_disk or any(call.new_name and call.new_name in loss.names for call in earlier)
    if loss.is_name_lost and synced >= 0 and not unsynced:
        sentence += "; the file was synced, but its directory was not"
    elif unsynced and synced < 0 and not has_other_syncs and storage.records.has_disk_calls(0, stop.start_ns):
        sentence += "; the program never synced it"
    deed = f"took {name if taken and storage.is_found else 'unsynced changes'} from {file} on {node}"
    deed = f"interrupted the writing of {file} on {node}" if unevenness else deed
    is_last = taken and not any(copy.exists_at(stop.start_ns + 1) for copy in storage.copies)
    hit = Hit(stop, Harm.DESTROYED if is_last else Harm.AIMED if unevenness else Harm.DAMAGED, deed)
    return Fact(Weight.HIT, Step(stop.start_ns, f"{sentence}.", node, is_trouble=True), hit)


def _unevenness(unsynced: Sequence[DiskCall], left: DiskCall) -> str:
    """Describes a loss that kept a later write but not an earlier one, or that tore a write."""
    size = left.size or 0
    lost = [
        write
        for write in unsynced
        if write.end > size or any(start < write.end and write.offset < end for start, end in left.lost)
    ]
    if lost and unsynced[-1] not in lost:
        places = joined(f"{write.offset:,}" for write in lost[:2])
        return f"kept its last write, at byte {unsynced[-1].offset:,}, but lost earlier unsynced data, at {places}"
    is_torn = any(write.offset < size < write.end for write in lost)
    return f"was cut off in the middle of a write, at byte {size:,}" if is_torn else ""
