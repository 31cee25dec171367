"""The steps of a value in one node's files: its copies, their syncs, and the calls that removed them."""

from __future__ import annotations

from collections.abc import Iterator

from splitbrain.harness._explaining.story.file_work import first_work, named, upkeep
from splitbrain.harness._explaining.story.steps import Step
from splitbrain.harness._explaining.story.value.copies import Copy
from splitbrain.harness._explaining.story.value.storage import Storage
from splitbrain.harness.running._timeline.entries import seconds

_UPKEEP_NS = 1_000_000_000
"""The work that leads to a removal is shown from this long before."""


def first_copy(storage: Storage) -> Iterator[Step]:
    """Yields the first write of the value, or else what the node did while it handled the value."""
    if not storage.is_exact:
        yield from first_work(storage.handling)
    elif storage.copies:
        yield _written(storage, storage.copies[0])


def later_copies(storage: Storage, until_ns: int) -> Iterator[Step]:
    """Yields the latest copy until a time, and the last removal of one by the node itself."""
    if not storage.is_exact:
        return
    written = [copy for copy in storage.copies if copy.made.action == "write" and copy.made.time_ns <= until_ns]
    if len(written) > 1:
        yield _written(storage, written[-1])
    endings = (copy.ended for copy in storage.copies if copy.ended and copy.ended.time_ns <= until_ns)
    removals = (ending for ending in endings if ending.action != "loss")
    if removal := max(removals, key=lambda call: call.time_ns, default=None):
        stops = storage.records.stops(storage.node, removal.time_ns - _UPKEEP_NS, removal.time_ns)
        since_ns = max(removal.time_ns - _UPKEEP_NS, storage.begun_ns(removal) + 1, *(stop.start_ns for stop in stops))
        steps = list(upkeep(storage.calls(since_ns, removal.time_ns))) or first_work([removal])
        is_replaced = any(copy.synced for copy in storage.survivors(removal.time_ns))
        for step in steps:
            yield Step(
                removal.time_ns, step.node, text=step.text, trouble="" if is_replaced else "no synced copy is left"
            )


def _written(storage: Storage, copy: Copy) -> Step:
    text = f"writes {storage.value.write.value} to {named(copy.made.file)} at byte {copy.offset:,}"
    if copy.made.is_mapped:
        text = f"has stored {storage.value.write.value} in the mapped file {named(copy.made.file)}"
    if copy.synced:
        return Step(copy.made.time_ns, storage.node, text=f"{text}; synced at {seconds(copy.synced.time_ns)}")
    return Step(copy.made.time_ns, storage.node, text=f"{text}; not synced")
