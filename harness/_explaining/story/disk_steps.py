"""The steps for a node's own work on the files of a subject: what it wrote, synced, removed and opened again."""

from __future__ import annotations

import math
from collections.abc import Collection, Iterator, Sequence
from itertools import takewhile

from splitbrain.harness._explaining.story.case import Case
from splitbrain.harness._explaining.story.copies import Copy, copies_in
from splitbrain.harness._explaining.story.disk_work import Contents, last_calls, work
from splitbrain.harness._explaining.story.steps import Step
from splitbrain.harness._explaining.story.storage import Storage
from splitbrain.harness._explaining.story.words import named
from splitbrain.harness.running._timeline.disk_calls import NAMELESS, DiskCall
from splitbrain.harness.running._timeline.entries import seconds

_OPENS_MAX = 4

_LATER_CALLS_MAX = 2
"""A sentence has the last four phrases, and the call that it is about must be among them."""

_UPKEEP_NS = 50_000_000
"""A compaction writes its output within this time before it removes its input."""

_REMOVALS = ("rename", "remove", "truncate")

_AT_ONCE_NS = 10_000_000
"""Calls within this time get one time in a story."""


def disk_steps(storage: Storage) -> Iterator[Step]:
    yield from _upkeep(storage)
    yield from _recovery(storage)
    yield from _storing(storage)


def overwriting_steps(case: Case) -> Iterator[Step]:
    """Yields how a node that was never stopped stored a value that it later missed, and the end of its last copy."""
    if not (case.trail.sought and case.subject.is_missed and case.answering):
        return
    node = case.answering[0]
    calls = case.records.disk_calls(node, case.begun_ns, case.subject.bad_ns)
    copies = copies_in(calls, case.trail.sought.name)
    if copies and all(copy.ended for copy in copies):
        ending = max((copy.ended for copy in copies if copy.ended), key=calls.index)
        for call in (copies[0].made, ending):
            yield Step(call.time_ns, f"{node} {work([call], Contents({case.name: copies}))}.", node)


def _storing(storage: Storage) -> Iterator[Step]:
    """Yields how a node stored the subject, or that it wrote nothing at all until it stopped."""
    records, name, stop_ns = storage.records, storage.case.name, storage.stop.start_ns
    if storage.copies:
        first = [copy for copy in storage.copies if copy.made.action == "write" and copy.made in storage.handling]
        first = first or storage.copies[:1]
        copy = max(first, key=lambda copy: copy.ended.time_ns if copy.ended else storage.case.subject.end_ns)
        what = f"{name} " if storage.is_found else ""
        yield storage.step(copy.made.time_ns, f"writes {what}to {named(copy.made.file)}{_syncing(storage, copy)}")
    elif storage.node in storage.case.reached_ns and storage.node in records.storing_nodes:
        is_idle = not any(call.action == "write" for call in storage.during(storage.reached_ns, stop_ns))
        is_seen = records.has_disk_calls(storage.reached_ns, stop_ns) and not any(c.is_mapped for c in storage.calls)
        if is_idle and is_seen:
            yield storage.step(stop_ns, f"has written nothing to its files since it first handled {name}")


def _syncing(storage: Storage, copy: Copy) -> str:
    """Says when a copy was synced. The disk log has every sync, so it also shows that there was none."""
    write, stop_ns = copy.made, storage.stop.start_ns
    later = storage.during(write.time_ns, stop_ns)
    syncs = [call for call in later[later.index(write) :] if "sync" in call.action] if write in later else []
    own = [sync for sync in syncs if sync.file in (write.file, copy.file)]
    if own and own[0].error:
        return ""  # the failure has its own step
    if copy.synced in storage.handling:
        return " and syncs it"
    if own and own[0] is not copy.synced and (own[0].began_ns or write.time_ns) < write.time_ns:
        sequel = "" if copy.synced or own[1:] else ", and does not sync it again"
        return f" during a sync that began at {seconds(own[0].began_ns or 0)}{sequel}"
    if copy.synced and copy.synced.time_ns <= stop_ns:
        return f", and syncs it at {seconds(copy.synced.time_ns)}"
    if own:
        return f"; its sync has not ended by {seconds(stop_ns)}" if own[0].action == "begin-sync" else ""
    if others := [sync for sync in syncs if sync in storage.handling]:
        return f", and syncs {named(others[0].file)} but not this file"
    return ", without a sync"


def _upkeep(storage: Storage) -> Iterator[Step]:
    """Yields the replacement of files that matters most, or else the work that the stop has interrupted."""
    stop_ns = storage.stop.start_ns
    before = [call for call in storage.calls if call.time_ns <= stop_ns and call.action not in ("loss", "open")]
    if event := _decisive_call(storage, before):
        has_ended_copy = bool(storage.contents.ended_by(event))
        calls = [event] if event in storage.handling and not has_ended_copy else _around(storage, before, event)
        age = _outdated(storage, calls) if has_ended_copy else ""
        yield storage.step(calls[-1].time_ns, storage.work(calls, is_ending=True) + age + _span(last_calls(calls)))
    elif not storage.copies and (recent := _recent(before, stop_ns)):
        yield storage.step(recent[-1].time_ns, storage.work(recent, is_ending=True) + _span(last_calls(recent)))


def _recent(calls: Sequence[DiskCall], stop_ns: int) -> list[DiskCall]:
    """Returns the last calls before a stop, but none from before splitbrain synced the whole disk.

    splitbrain does that when it erases a disk to repeat a first start. Unlike a program's sync, it takes no time.
    """

    def is_recent(call: DiskCall) -> bool:
        is_splitbrains = call.file == "/" and call.began_ns == call.time_ns
        return stop_ns - call.time_ns <= _UPKEEP_NS and not is_splitbrains

    return list(takewhile(is_recent, reversed(calls)))[::-1]


def _span(calls: Sequence[DiskCall]) -> str:
    """Gives the times of a series of calls, unless the one time of its step stands for all of them."""
    first_ns, last_ns = calls[0].time_ns, calls[-1].time_ns
    return (
        f". These calls take from {seconds(first_ns)} to {seconds(last_ns)}" if last_ns - first_ns > _AT_ONCE_NS else ""
    )


def _decisive_call(storage: Storage, calls: Sequence[DiskCall]) -> DiskCall | None:
    """Returns the last call that moved or ended a copy. Without one, it returns the likeliest of the other removals."""
    moves = {id(call) for copy in storage.copies for call in (copy.ended, *copy.renames)}
    if moving := [call for call in calls if id(call) in moves]:
        return moving[-1]
    removals = [call for call in calls if call.action in _REMOVALS]
    if storage.is_found and not storage.unrecovered:  # a checkpoint may have passed over the copy
        return next((call for call in removals if call.time_ns > storage.reached_ns), None)
    files = {copy.file.removesuffix(NAMELESS) for copy in storage.copies if copy.file.endswith(NAMELESS)}
    if not storage.is_found:
        files |= {loss.file for loss in storage.records.losses if loss.fault == storage.stop.id}
        files |= {call.new_name or call.file for call in removals if storage.stop.start_ns - call.time_ns <= _UPKEEP_NS}
    return next((call for call in reversed(removals) if (call.new_name or call.file) in files), None)


def _around(storage: Storage, calls: Sequence[DiskCall], event: DiskCall) -> list[DiskCall]:
    """Returns one round of making new files and removing old ones around a call, without the usual writes."""
    near = [call for call in calls if abs(call.time_ns - event.time_ns) <= _UPKEEP_NS]
    at = next(place for place, call in enumerate(near) if call is event)
    seen: set[tuple[str, str]] = {(event.action, event.new_name or event.file)}
    moves_copy = any(event in copy.renames for copy in storage.copies)

    def is_same_round(call: DiskCall) -> bool:
        """Another rename of the name that a copy had concerns another file."""
        return not (moves_copy and (call.action, call.file) == ("rename", event.file))

    before = _one_round(list(takewhile(is_same_round, near[:at][::-1])), seen)[::-1]
    after = _one_round(list(takewhile(is_same_round, near[at + 1 :])), seen)
    new_files = {call.file for call in (*before, event) if call.action in ("create", "rename")}
    of_copies = [call for copy in storage.copies for call in (copy.made, copy.synced)]

    def is_upkeep(call: DiskCall) -> bool:
        return call.action in _REMOVALS or call.is_on_directory

    kept_before = [call for call in before if is_upkeep(call) or call.file in new_files]
    kept_after = [call for call in after if is_upkeep(call) or call in of_copies]
    return [*kept_before, event, *kept_after[:_LATER_CALLS_MAX]]


def _one_round(calls: Sequence[DiskCall], seen: set[tuple[str, str]]) -> list[DiskCall]:
    """Returns the first calls, until one repeats a removal that was `seen`."""
    for place, call in enumerate(calls):
        if call.action in _REMOVALS:
            if (removal := (call.action, call.new_name or call.file)) in seen:
                return list(calls[:place])
            seen.add(removal)
    return list(calls)


def _outdated(storage: Storage, calls: Sequence[DiskCall]) -> str:
    """Says that a file which takes another's place was written before the subject arrived."""
    for rename in (call for call in calls if call.action == "rename" and storage.node in storage.case.reached_ns):
        writes = (call for call in reversed(storage.calls) if call.action == "write" and call.file == rename.file)
        write = next((call for call in writes if call.time_ns <= rename.time_ns), None)
        if write and write.time_ns < storage.reached_ns:
            return f"; it wrote {named(rename.file)} at {seconds(write.time_ns)}, before it got {storage.case.name}"
    return ""


def _recovery(storage: Storage) -> Iterator[Step]:
    """Yields the files that a node opened or changed when it started, and one with the subject that it ignored."""
    stop, restart = storage.stop, storage.restart(storage.stop)
    former_files = {copy.made.file for copy in storage.copies} | {copy.file for copy in storage.copies}
    calls = _recovering(restart, former_files)
    telling = [call for call in calls if call.file in former_files or storage.contents.held_in(call)]
    if not calls:
        return
    changes = [call for call in calls if call.action != "open"]
    shown = (calls if len(calls) <= _OPENS_MAX else telling or changes or calls)[:_OPENS_MAX]
    phrases = storage.work(shown) + (", among other calls" if len(shown) < len(calls) else "")
    opened = {call.file for call in storage.life_after(stop) if call.action == "open"}
    started_ns = max(stop.end_ns, restart[-1].time_ns)
    holders = {copy.file_at(stop.end_ns) for copy in storage.copies if copy.exists_at(started_ns)}
    is_complete = not storage.is_interrupted(stop) and storage.records.has_disk_calls(
        stop.end_ns, storage.case.subject.bad_ns
    )
    if storage.is_found and is_complete and holders and holders.isdisjoint(opened):
        phrases += f", but does not open {named(min(holders))}, which has {storage.case.name}"
    elif storage.is_found and not telling and all(call.action == "open" and not call.error for call in calls):
        return  # it has only opened files that do not concern the subject
    yield Step(shown[0].time_ns, f"After its restart, {storage.node} {phrases}{_span(shown)}.", storage.node)


def _recovering(restart: Sequence[DiskCall], former_files: Collection[str]) -> list[DiskCall]:
    """Returns the first call of each kind on each file that is not new.

    A write counts only before a removal. Without it, a checkpoint would look as if the node had discarded its log.
    Before a rename, only the file's last write or sync counts, because the story says whether the file was synced.
    """
    last_removal_ns = max((call.time_ns for call in restart if call.action in _REMOVALS), default=-math.inf)
    before_rename = _last_changes_before_renames(restart)
    seen, calls = set[tuple[str, str]](), []
    for call in restart:
        is_new = ("create", call.file) in seen or (call.action == "create" and call.file not in former_files)
        is_repair = call.action == "write" and call.time_ns < last_removal_ns and call.file not in before_rename
        is_told = is_repair or call.action in ("open", "create", *_REMOVALS)
        is_first = (call.action, call.file) not in seen
        if not is_new and ((is_told and is_first) or call is before_rename.get(call.file)):
            calls.append(call)
        seen.add((call.action, call.file))
    return calls


def _last_changes_before_renames(calls: Sequence[DiskCall]) -> dict[str, DiskCall]:
    """Returns the last write or sync of each file before its first rename."""
    latest, found = dict[str, DiskCall](), dict[str, DiskCall]()
    for call in calls:
        if call.action in ("write", "sync"):
            latest[call.file] = call
        elif call.action == "rename" and call.file in latest:
            found.setdefault(call.file, latest[call.file])
    return found
