"""The facts about a node's own work on the files of a subject: what it wrote, synced, removed and opened again."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from splitbrain.harness._explaining.story.calls import between
from splitbrain.harness._explaining.story.copies import copies_in
from splitbrain.harness._explaining.story.damage import is_erased_by
from splitbrain.harness._explaining.story.inquiry import Inquiry
from splitbrain.harness._explaining.story.loss_facts import loss_facts
from splitbrain.harness._explaining.story.steps import Fact, Harm, Hit, Step, Weight
from splitbrain.harness._explaining.story.storage import PAUSE_NS, Storage, storages_of
from splitbrain.harness._explaining.story.words import named
from splitbrain.harness.contracts.faults import FaultSpan
from splitbrain.harness.running._timeline.disk_calls import NAMELESS, DiskCall
from splitbrain.harness.running._timeline.entries import seconds

_OPENS_MAX = 4
_SIMILAR_MAX = 3

_UPKEEP_NS = 50_000_000
"""A compaction writes its output within this time before it removes its input."""

_UPKEEP = ("create", "rename", "remove", "truncate")


def disk_facts(inquiry: Inquiry) -> Iterator[Fact]:
    """A node's own work matters less if the wrong answer came from the files of another."""
    for place, storage in enumerate(storages_of(inquiry)):
        losses = list(loss_facts(storage))
        hits = [stop for stop in storage.stops for fact in losses if fact.hit and fact.hit.fault is stop]
        stop = next(iter(hits), storage.stops[0 if inquiry.name else -1])
        answering = [node for node in inquiry.answering if node in inquiry.records.storing_nodes]
        seeing = [cited.node for cited in inquiry.subject.cited if cited.is_needed and not cited.is_wrong]
        is_decisive = place == 0 and (bool(losses) or storage.node in [*answering, storage.node][:1] + seeing)
        upkeep = list(_upkeep(storage))
        if any(fact.hit for fact in upkeep) or _is_long_gone(storage):
            losses = [fact for fact in losses if not fact.hit or fact.hit.harm is not Harm.DAMAGED]
        else:
            upkeep += _last_work(storage, stop)
        work = [*_storing(storage), *upkeep, *_first_work(storage, stop)]
        yield from (fact if place == 0 else fact._replace(weight=Weight.CONTEXT) for fact in losses)
        yield from (fact if is_decisive else fact._replace(weight=Weight.ROUTINE) for fact in work)


def _is_long_gone(storage: Storage) -> bool:
    """Returns whether a node removed its last copy, and did the same work twice more before a stop could disturb it."""
    endings = [copy.ended for copy in storage.copies if copy.ended and copy.ended.action in _UPKEEP]
    if not storage.is_found or len(endings) < len(storage.copies):
        return False
    last = max(endings, key=lambda call: call.time_ns)
    later = storage.during(last.time_ns + 1, storage.stops[0].start_ns)
    return sum((call.action, call.file) == (last.action, last.file) for call in later) > 1


def _storing(storage: Storage) -> Iterator[Fact]:
    """Yields how a node stored the subject, or that it wrote nothing at all until it stopped."""
    records, name, stop_ns = storage.records, storage.inquiry.name, storage.stops[0].start_ns
    if not storage.copies:
        is_known = records.has_disk_calls(storage.reached_ns, stop_ns) and storage.node in records.storing_nodes
        is_idle = not any(call.action == "write" for call in storage.during(storage.reached_ns, stop_ns))
        if name and is_known and is_idle and not any(call.is_mapped for call in storage.calls):
            yield storage.fact(Weight.DIFFERENCE, stop_ns, f"has written nothing to its files since it got {name}")
        return
    first = storage.copies[0]
    later = storage.handling[storage.handling.index(first.made) + 1 :] if first.made in storage.handling else []
    syncs = [call for call in later if call.action == "sync"]
    phrases = storage.work([first.made])
    if any(call.error for call in syncs):
        pass  # the failure has its own step
    elif first.synced in syncs:
        phrases = storage.work([first.made, first.synced])
    elif any(sync.file == first.made.file for sync in syncs):
        phrases += ", during a sync that had begun earlier"
    elif syncs:
        phrases += f", but syncs only {named(syncs[0].file)}"
    elif first.synced and first.synced.time_ns <= stop_ns:
        phrases += f", and syncs it at {seconds(first.synced.time_ns)}"
    else:
        phrases += ", without a sync"
    yield storage.fact(Weight.DIFFERENCE, first.made.time_ns, phrases)


def _upkeep(storage: Storage) -> Iterator[Fact]:
    """Yields the work in which a node removed its last durable copy of the subject, or else copied the older value,
    or else last replaced a file that the failure names.
    """
    end_ns = storage.inquiry.subject.end_ns
    is_erased = any(is_erased_by(stop, storage.node) for stop in storage.stops)
    lasting = [copy.synced.time_ns for copy in storage.copies if copy.exists_at(end_ns) and copy.synced]
    removals = [copy.ended for copy in storage.copies if copy.ended and copy.ended.action != "loss" and not is_erased]
    removals = [call for call in removals if call.time_ns < min(lasting, default=end_ns)]
    copyings = [copy.made for copy in storage.older_copies if copy.made.action != "loss"]
    copyings = [write for write in copyings if write.time_ns > storage.reached_ns]
    nameless = {copy.file.removesuffix(NAMELESS) for copy in storage.copies if copy.file.endswith(NAMELESS)}
    upkeep = (call for call in storage.calls if call.action in _UPKEEP and call.time_ns <= storage.stops[-1].start_ns)
    renewals = [call for call in upkeep if (call.new_name or call.file) in nameless | storage.named_files]
    restarts = {id(call) for stop in storage.stops for call in storage.restart(stop) if call.action != "rename"}
    events = sorted(removals, key=lambda call: call.time_ns)[-1:] or copyings[:1] or renewals[-1:]
    for event in (event for event in events if id(event) not in restarts):
        for calls in _divided_by_storing(storage, _around(storage, event)):
            is_ending = event not in calls or calls.index(event) >= len(calls) // 2
            phrases = storage.work(calls, is_ending=is_ending) + _outdated(storage, calls)
            hit = _dropped(storage, event) if event in calls else None
            yield storage.fact(Weight.DIFFERENCE, calls[-1].time_ns, phrases)._replace(hit=hit)


def _divided_by_storing(storage: Storage, calls: list[DiskCall]) -> list[list[DiskCall]]:
    """Divides upkeep in the middle of which the node stored the subject, so that the steps keep the order of a race."""
    stored_ns = storage.copies[0].made.time_ns if storage.copies else 0
    before = [call for call in calls if call.time_ns < stored_ns]
    after = calls[len(before) :]
    has_replaced_file = any(call.action in _UPKEEP and call.action != "create" for call in before)
    return [before, after] if has_replaced_file and after else [calls]


def _dropped(storage: Storage, removal: DiskCall) -> Hit | None:
    """Returns the hit of a stop that found no copy left. The search must find other values that the node has copied."""
    inquiry, stop, name = storage.inquiry, storage.stops[0], storage.inquiry.name
    writes = [write for write in (inquiry.subject.kept, *(trail.write for trail in inquiry.similar)) if write]
    copies = ((copy, write) for write in writes for copy in copies_in(storage.calls, write.sought.name))
    is_legible = any(
        copy.made.action == "write" and copy.made.time_ns > write.end_ns + PAUSE_NS for copy, write in copies
    )
    is_gone = not any(copy.exists_at(stop.start_ns - 1) for copy in storage.copies)
    if not (is_legible and is_gone and name in storage.contents.ended_by(removal)):
        return None
    file = named(removal.new_name or removal.file)
    return Hit(stop, Harm.DESTROYED, f"stopped {storage.node}, which had itself discarded {name} with {file}")


def _outdated(storage: Storage, calls: Sequence[DiskCall]) -> str:
    """Says that a file which takes another's place was written before the subject arrived."""
    for rename in (call for call in calls if call.action == "rename"):
        writes = (call for call in reversed(storage.calls) if call.action == "write" and call.file == rename.file)
        write = next((call for call in writes if call.time_ns <= rename.time_ns), None)
        if write and write.time_ns < storage.reached_ns:
            return f"; it wrote {named(rename.file)} at {seconds(write.time_ns)}, before it got {storage.inquiry.name}"
    return ""


def _last_work(storage: Storage, stop: FaultSpan) -> Iterator[Fact]:
    """Yields the upkeep that a stop has interrupted, or the request for which the node usually does more."""
    recent = [call for call in storage.during(stop.start_ns - PAUSE_NS, stop.start_ns) if _is_change(call)]
    requests = between(storage.records.calls, 0, stop.start_ns)
    received = [call for call in requests if call.entry.peer == storage.node and call.is_change]
    if upkeep := [call for call in recent if call.action in _UPKEEP]:
        calls = _around(storage, upkeep[-1])
        yield storage.fact(Weight.DIFFERENCE, calls[-1].time_ns, storage.work(calls, is_ending=True))
    elif recent and received and (last := received[-1]).entry.is_error and last in storage.inquiry.trail.calls:
        calls = [call for call in recent if call.time_ns >= last.time_ns]
        similar = [call for call in received if call.kind == last.kind and not call.is_disturbed][-_SIMILAR_MAX:]
        usual = min((_syncs(storage.during(call.time_ns, call.end_ns)) for call in similar), default=0)
        if usual > _syncs(calls) > 0:
            phrases = f"{storage.work(calls, is_ending=True)}; for such a request, it usually syncs {usual} times"
            yield storage.fact(Weight.DIFFERENCE, calls[-1].time_ns, phrases)
    elif recent and not storage.copies:
        yield storage.fact(Weight.ROUTINE, recent[-1].time_ns, storage.work(recent, is_ending=True))


def _first_work(storage: Storage, stop: FaultSpan) -> Iterator[Fact]:
    """Yields the files that a node opened, cut or removed when it started, and one with the subject that it ignored."""
    restart, contents, name = storage.restart(stop), storage.contents, storage.inquiry.name
    opens = {call.file: call for call in reversed(restart) if call.action == "open"}
    made_ns = {call.file: call.time_ns for call in reversed(restart) if call.action == "create"}
    # The opening of a file that the node has just created shows nothing of what it found.
    calls = [
        call
        for call in restart
        if (call is opens.get(call.file) and call.time_ns <= made_ns.get(call.file, call.time_ns))
        or (call.action in ("remove", "truncate") and call.file not in made_ns)
    ]
    telling = [call for call in calls if contents.concerning(call) or call.file in storage.named_files]
    if not calls:
        return
    phrases = storage.work((telling if len(calls) > _OPENS_MAX and telling else calls)[:_OPENS_MAX])
    holders = {copy.file_at(stop.end_ns) for copy in storage.copies if copy.exists_at(stop.end_ns) and storage.is_found}
    if holders and holders.isdisjoint(opens):
        phrases += f", but not {named(min(holders))}, which has {name}"
    weight = Weight.DIFFERENCE if telling or holders else Weight.CONTEXT
    yield Fact(weight, Step(calls[0].time_ns, f"After its restart, {storage.node} {phrases}.", storage.node))


def _around(storage: Storage, event: DiskCall) -> list[DiskCall]:
    """Returns the making of new files and the removal of old ones around a call, without the usual writes."""
    stops_ns = [stop.start_ns for stop in storage.records.stops(storage.node, 0, storage.inquiry.subject.end_ns)]
    restarts_ns = [time_ns + 1 for time_ns in stops_ns if time_ns < event.time_ns]
    start_ns = max([event.time_ns - _UPKEEP_NS, min(event.time_ns, 0), *restarts_ns])
    end_ns = min([event.time_ns + PAUSE_NS, *(time_ns for time_ns in stops_ns if time_ns >= event.time_ns)])
    near = [call for call in storage.during(start_ns, end_ns) if _is_change(call)]
    at = next(place for place, call in enumerate(near) if call is event)
    seen: set[tuple[str, str]] = {(event.action, event.new_name or event.file)}
    before, after = _one_round(near[:at][::-1], seen)[::-1], _one_round(near[at + 1 :], seen)
    last = max((place for place, call in enumerate(after, 1) if call.action in _UPKEEP), default=0)
    new = {call.file for call in (*before, event, *after) if call.action in ("rename", "create")}
    done = [*before, event, *after[:last]]
    kept = [call for call in done if call is event or call.action in _UPKEEP or call.file in new]
    return kept + [call for call in after[last:] if call.is_on_directory or call.file in new][:2]


def _one_round(calls: Sequence[DiskCall], seen: set[tuple[str, str]]) -> list[DiskCall]:
    """Returns the first calls, until one repeats a step of upkeep that was `seen`."""
    for place, call in enumerate(calls):
        if call.action in _UPKEEP and call.action != "create":
            step = call.action, call.new_name or call.file
            if step in seen:
                return list(calls[:place])
            seen.add(step)
    return list(calls)


def _is_change(call: DiskCall) -> bool:
    return call.action not in ("open", "loss")


def _syncs(calls: Sequence[DiskCall]) -> int:
    return sum(call.action == "sync" for call in calls)
