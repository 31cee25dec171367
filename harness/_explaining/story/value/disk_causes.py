"""The causes of a missed value that lie in one node's files. Each rule says only what was observed.

Each rule takes the node's storage and a restart before which the node had the value, and yields at most one cause.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

from splitbrain.harness._explaining.story.damage import Damage, is_corrupted_by, is_erased_by, lasting_damage
from splitbrain.harness._explaining.story.file_work import INTERRUPTED_CALLS_MAX, failure, named
from splitbrain.harness._explaining.story.steps import Cause
from splitbrain.harness._explaining.story.value.copies import Copy
from splitbrain.harness._explaining.story.value.storage import Storage
from splitbrain.harness.contracts.faults import FaultSpan
from splitbrain.harness.running._timeline.disk_calls import NAMELESS, DiskCall
from splitbrain.harness.running._timeline.entries import duration, seconds

_CHANGES = ("write", "truncate", "create", "rename")


def damaged_by_the_fault(storage: Storage, stop: FaultSpan) -> Iterator[Cause]:
    """Such a fault changes files from outside, so the calls of the node do not show what is left."""
    node = storage.node
    if is_erased_by(stop, node):
        yield Cause(f"{stop.id} erased the disk of {node}, which then started empty.", (stop.id,))
    elif copy := next((c for c in storage.survivors(stop.start_ns) if is_corrupted_by(stop, node, c.file)), None):
        text = f"{stop.id} corrupted {named(copy.file)}, which had the value at byte {copy.offset:,}."
        yield Cause(f"{text} {node} started nevertheless, without the value.", (stop.id,))


def never_written(storage: Storage, stop: FaultSpan) -> Iterator[Cause]:
    node, records = storage.node, storage.records
    if not storage.is_recorded or any(copy.made.time_ns <= stop.start_ns for copy in storage.copies):
        return
    if failed := next((call for call in storage.handling if call.error and call.action == "write"), None):
        text = f"At {seconds(failed.time_ns)}, {failure(failed)}, but {node} went on without writing the value again."
        yield Cause(f"{text} {_acknowledgement(storage)}", (*records.impairments(failed), stop.id), None, failed)
        return
    writes = [call for call in storage.calls(records.disk.start_ns, stop.start_ns) if call.action == "write"]
    is_unchanged = not writes or writes[-1].time_ns < storage.reached_ns
    if (storage.is_exact or is_unchanged) and not records.maps_files(node):
        waited = duration(stop.start_ns - storage.reached_ns)
        text = (
            f"{node} had the value only in memory: it had not written it to any file when {stop.id} came {waited} later"
        )
        last = f"; its last write, to {named(writes[-1].file)}, was at {seconds(writes[-1].time_ns)}" if writes else ""
        yield Cause(f"{text}{last}.", (stop.id,))


def written_to_removed_file(storage: Storage, stop: FaultSpan) -> Iterator[Cause]:
    if not storage.copies or not all(copy.is_nameless for copy in storage.copies):
        return
    first = storage.copies[0]
    name = first.file.removesuffix(NAMELESS)
    earlier = reversed(storage.calls(storage.records.disk.start_ns, first.made.time_ns))
    removal = next((call for call in earlier if name in (call.new_name, call.action == "remove" and call.file)), None)
    if removal:
        text = (
            f"{storage.node} {_removal(removal)} at {seconds(removal.time_ns)}, but went on writing to the old file, "
            f"which no longer had a name. The value went only there, and was gone after {stop.id}."
        )
        yield Cause(text, (stop.id,))


def lost_with_the_power(storage: Storage, stop: FaultSpan) -> Iterator[Cause]:
    records = storage.records
    losses = [(copy, copy.ended) for copy in storage.copies if copy.ended and copy.ended.action == "loss"]
    own = [(copy, remains) for copy, remains in losses if records.stop_at(storage.node, remains.time_ns) is stop]
    if not own or storage.survivors(stop.start_ns):
        return
    copy, remains = max(own, key=lambda pair: pair[0].synced is not None)
    loss = records.loss_behind(remains)
    if failed := _failed_sync(storage, copy):
        retry = "retried the sync, which cannot bring the data back," if copy.synced else "went on"
        text = f"At {seconds(failed.time_ns)}, {failure(failed)}. {storage.node} {retry} without a new write."
        yield Cause(f"{text} {_acknowledgement(storage)}", (*records.impairments(failed), stop.id), loss, failed)
        return
    is_name_lost = remains.size is None or bool(loss and loss.is_name_lost)
    if copy.synced and not is_name_lost:
        return
    flaw = _unsynced_name(copy) if copy.synced else ""
    if removal := _removal_of_durable_copy(storage, copy):
        flaw = flaw or f"had not yet synced the new copy in {named(copy.file)}"
        text = (
            f"{storage.node} {_removal(removal)} at {seconds(removal.time_ns)}, which had the synced copy of the value"
        )
        yield Cause(f"{text}, but it {flaw}.", (stop.id,), loss)
    else:
        yield Cause(f"{storage.node} {flaw}." if flaw else _missing_sync(storage, copy, stop), (stop.id,), loss)


def behind_damage(storage: Storage, stop: FaultSpan) -> Iterator[Cause]:
    """Damage is cleared if the read has returned something from behind it, unless the value adjoins the damage."""
    for copy in storage.survivors(stop.start_ns):
        for damage in lasting_damage(storage.records, storage.node, copy.file, stop.start_ns):
            if damage.start <= copy.offset and not _is_overcome(storage, damage, copy, stop):
                stored = "is" if storage.is_exact else "was written"
                text = (
                    f"The value {stored} behind that place, at byte {copy.offset:,}, and was missing after {stop.id}."
                )
                cause = damage.cause(storage.records, text)
                yield replace(cause, faults=tuple(dict.fromkeys([*cause.faults, stop.id])))
                return


def behind_an_earlier_stop(storage: Storage, stop: FaultSpan) -> Iterator[Cause]:
    """Blames the place at which a file ended after an earlier stop, if the read has only what lies before it.

    A record that takes several writes can be torn between them, which no single call shows.
    """
    kept = [copy for copy in storage.kept_copies if copy.exists_at(stop.start_ns)]
    for copy in storage.survivors(stop.start_ns):
        if not kept or any(other.file != copy.file for other in kept):
            continue
        for earlier in storage.records.stops(storage.node, kept[-1].made.time_ns, copy.made.time_ns)[:1]:
            calls = storage.calls(earlier.start_ns + 1, copy.made.time_ns)
            changes = [call for call in calls if copy.file in (call.file, call.new_name) and call.action in _CHANGES]
            is_appended = all(call.action == "write" for call in changes) and _ended_unsynced(storage, copy, earlier)
            if changes and is_appended and kept[-1].end <= changes[0].offset <= copy.offset:
                text = (
                    f"{earlier.id} interrupted the writing of {named(copy.file)}, and {storage.node} went on at byte "
                    f"{changes[0].offset:,} without cutting anything off. The value is behind that place, and after "
                    f"{stop.id} the read had only what lies before it, so a torn record may have hidden the rest."
                )
                yield Cause(text, (earlier.id, stop.id))


def _ended_unsynced(storage: Storage, copy: Copy, stop: FaultSpan) -> bool:
    """Returns whether a stop left the file of a copy with an unsynced end, and the node then appended to that."""
    own = [call for call in storage.calls(storage.records.disk.start_ns, stop.start_ns) if call.file == copy.file]
    last = next((call for call in reversed(own) if call.action in ("write", "sync")), None)
    later = (call for call in storage.calls(stop.start_ns + 1, copy.made.time_ns) if call.file == copy.file)
    resumed = next((call.offset for call in later if call.action == "write"), None)
    if last is None or last.action != "write":
        return False
    synced_end = max((call.end for call in own[: _last_sync(own)] if call.action == "write"), default=0)
    end = (own[-1].size or 0) if own[-1].action == "loss" else last.end
    return resumed == end > synced_end


def _last_sync(calls: list[DiskCall]) -> int:
    return max((place for place, call in enumerate(calls) if call.action == "sync"), default=0)


def removed_by_the_node(storage: Storage, stop: FaultSpan) -> Iterator[Cause]:
    endings = [(copy, copy.ended) for copy in storage.copies if copy.ended]
    if not endings or storage.survivors(storage.value.read.end_ns):
        return
    copy, removal = max(endings, key=lambda pair: pair[1].time_ns)
    if removal.action == "loss" or removal.time_ns > _next_stop_ns(storage, stop):
        return
    deed = f"{storage.node} {_removal(removal)} at {seconds(removal.time_ns)}"
    if not _sees_all_copies(storage):
        yield from _removed_before_sync(storage, stop, copy, removal)
    elif removal.time_ns > stop.start_ns:
        text = f"The value had survived {stop.id} in {named(copy.file)}, at byte {copy.offset:,}."
        yield Cause(f"{text} After its restart, {deed}, and so discarded the only copy.", (stop.id,))
    elif (successor := _successor(storage, copy, removal)) and successor.time_ns > storage.begun_ns(removal):
        when = "before the value arrived" if successor.time_ns < storage.reached_ns else "without the value"
        text = f"{deed}, which had the only copy of the value."
        written = f"It had written {named(successor.file)} at {seconds(successor.time_ns)}, {when}."
        yield Cause(f"{text} {written} The value was then only in memory until {stop.id}.", (stop.id,))
    elif len(storage.calls(removal.time_ns + 1, stop.start_ns)) <= INTERRUPTED_CALLS_MAX:
        text = f"{deed}, which had the only copy of the value, and {stop.id} came before it had written a new one."
        yield Cause(text, (stop.id,))
    else:
        yield Cause(f"{deed}, which had the only copy of the value. It was gone after {stop.id}.", (stop.id,))


def ignored_after_restart(storage: Storage, stop: FaultSpan) -> Iterator[Cause]:
    survivors = storage.survivors(stop.start_ns)
    if not (storage.is_exact and survivors) or _next_stop_ns(storage, stop) < storage.value.read.end_ns:
        return
    openings = [(copy, opening) for copy in survivors if (opening := storage.opening(copy, stop.start_ns))]
    copy, opening = openings[-1] if openings else (survivors[-1], None)
    text = f"The value survived {stop.id} in {named(copy.file)}, at byte {copy.offset:,}"
    opened = {call.file for call in storage.calls(stop.start_ns, storage.value.read.end_ns) if call.action == "open"}
    losses = (loss for loss in storage.records.losses if (loss.fault, loss.node) == (stop.id, storage.node))
    loss = next((loss for loss in losses if opened.intersection(loss.names)), None)
    if opening is None and (removal := _removal_of_durable_copy(storage, copy)) and removal.time_ns <= stop.start_ns:
        deed = f"{storage.node} {_removal(removal)} at {seconds(removal.time_ns)}, which had the value"
        unused = f"{storage.node} did not open that file after its restart"
        yield Cause(f"{deed}, before {named(copy.file)} had taken its place. {text}, but {unused}.", (stop.id,), loss)
    elif opening is None:
        yield Cause(f"{text}, but {storage.node} did not open that file after its restart.", (stop.id,), loss)
    elif rival := _opened_later(storage, opening, stop):
        order = (
            f"{storage.node} opened that file before {named(rival.file)}, which has the older value that it returned"
        )
        yield Cause(f"{text}. After its restart, {order}.", (stop.id,), loss)
    else:
        unused = f"{storage.node} opened that file after its restart, but did not recover the value"
        yield Cause(f"{text}. {unused}.", (stop.id,), loss, is_vague=loss is None)


def _acknowledgement(storage: Storage) -> str:
    write = storage.value.write
    return f"The write was {'acknowledged' if write.is_ok else 'visible'} at {seconds(write.end_ns)}."


def _removal(call: DiskCall) -> str:
    """Describes a call that has ended a copy."""
    file = named(call.file)
    return {
        "remove": f"removed {file}",
        "rename": f"replaced {named(call.new_name)} with {file}",
        "truncate": f"truncated {file} to {call.size or 0:,} bytes",
    }.get(call.action, f"overwrote {file} from byte {call.offset:,}")


def _failed_sync(storage: Storage, copy: Copy) -> DiskCall | None:
    """Returns the first sync of a copy if it failed, unless the node had acknowledged without waiting for it."""
    is_first = copy is storage.copies[0] and copy.made.time_ns <= storage.value.write.end_ns
    until_ns = storage.value.write.end_ns if is_first else storage.value.read.end_ns
    names = copy.file, copy.made.file
    syncs = (call for call in storage.calls(copy.made.time_ns, until_ns) if call.action == "sync")
    own = (sync for sync in syncs if sync.file in names and (sync.error or sync is copy.synced))
    return next((sync for sync in [next(own, None)] if sync and sync.error), None)


def _unsynced_name(copy: Copy) -> str:
    change = f"renamed the file from {named(copy.renamed.file)}" if copy.renamed else "created the file"
    return f"had synced {named(copy.file)} with the value, but not its directory after it had {change}"


def _removal_of_durable_copy(storage: Storage, lost: Copy) -> DiskCall | None:
    endings = (copy.ended for copy in storage.copies if copy.synced and copy is not lost)
    removals = (ending for ending in endings if ending and ending.action != "loss")
    return max(removals, key=lambda removal: removal.time_ns, default=None)


def _missing_sync(storage: Storage, copy: Copy, stop: FaultSpan) -> str:
    node, write, file = storage.node, storage.value.write, named(copy.file)
    if copy.made.time_ns > write.end_ns and copy is storage.copies[0] and not copy.made.is_mapped:
        written = f"{node} wrote the value to {file} only at {seconds(copy.made.time_ns)}, and had not synced it."
        return f"{_acknowledgement(storage)} {written}"
    text = (
        f"{node} had not synced {file} since it {'wrote the value there' if storage.is_exact else 'received the value'}"
    )
    earlier = storage.calls(storage.records.disk.start_ns, stop.start_ns)
    syncs = [call for call in earlier if call.action in ("sync", "begin-sync") and not call.error]
    own = [sync for sync in syncs if sync.file in (copy.file, copy.made.file)]
    meanwhile = [sync for sync in syncs if copy.made.time_ns <= sync.time_ns <= write.end_ns and sync.action == "sync"]
    if any(sync in own for sync in meanwhile):
        return f"{text}: the sync that ended before the acknowledgement had begun before that write, or left it out."
    if own and own[-1].action == "begin-sync":
        return (
            f"{text}: the sync that it began at {seconds(own[-1].time_ns)} had not ended. {_acknowledgement(storage)}"
        )
    if meanwhile:
        return f"{text}: before the acknowledgement, it synced only {named(meanwhile[-1].file)}."
    return f"{text}; its last sync of that file was at {seconds(own[-1].time_ns)}." if own else f"{text}."


def _is_overcome(storage: Storage, damage: Damage, copy: Copy, stop: FaultSpan) -> bool:
    if damage.start == damage.end == copy.made.offset:
        return False
    kept = (other for other in storage.kept_copies if other.exists_at(stop.start_ns))
    is_behind = [other.file == copy.file and other.offset >= damage.start for other in kept]
    return bool(is_behind) and all(is_behind)


def _next_stop_ns(storage: Storage, stop: FaultSpan) -> int:
    end_ns = storage.value.read.end_ns
    return min([end_ns, *(later.start_ns for later in storage.records.stops(storage.node, stop.start_ns + 1, end_ns))])


def _sees_all_copies(storage: Storage) -> bool:
    """Returns false if the node has returned a value that is in no file either, as with compressed snapshots.

    A hard link is not followed either.
    """
    if any(call.action == "link" for call in storage.calls(storage.reached_ns, storage.value.read.end_ns)):
        return False
    has_kept = any(copy.exists_at(storage.value.read.start_ns) for copy in storage.kept_copies)
    return storage.is_exact and (storage.value.kept is None or has_kept)


def _successor(storage: Storage, copy: Copy, removal: DiskCall) -> DiskCall | None:
    """Returns the write of the latest other file that has taken over values, or else that was made before a removal."""
    others = (kept.made for kept in storage.kept_copies if kept.exists_at(removal.time_ns) and kept.file != copy.file)
    if taken_over := [write for write in others if write.action == "write"]:
        return taken_over[-1]
    calls = storage.calls(copy.made.time_ns, removal.time_ns)
    renamed = {call.file for call in calls if call.action == "rename"}
    earlier = reversed(storage.calls(storage.records.disk.start_ns, removal.time_ns))
    return next((call for call in earlier if call.action == "write" and call.file in renamed), None)


def _removed_before_sync(storage: Storage, stop: FaultSpan, copy: Copy, removal: DiskCall) -> Iterator[Cause]:
    """Blames the loss of a file that was written between a copy and its removal, and so may have taken its place."""
    calls = storage.calls(copy.made.time_ns + 1, removal.time_ns if removal.action != "truncate" else stop.start_ns)
    new = {call.new_name or call.file for call in calls if call.action in ("create", "rename", "truncate")}
    for loss in storage.records.losses:
        if (loss.fault, loss.node) == (stop.id, storage.node) and loss.file in new and not loss.end_bytes:
            text = (
                f"{storage.node} {_removal(removal)} at {seconds(removal.time_ns)}, to which it had written the value"
            )
            yield Cause.of_loss(f"{text}, but the newer {named(loss.file)} was not yet durable.", loss)
            return


def _opened_later(storage: Storage, opening: DiskCall, stop: FaultSpan) -> Copy | None:
    """Returns a copy of the register's older value in another file that the node opened after the value's."""
    for older in storage.kept_copies if storage.value.older else ():
        later = storage.opening(older, stop.start_ns) if older.exists_at(stop.start_ns) else None
        if later and later.time_ns > opening.time_ns:
            return older
    return None
