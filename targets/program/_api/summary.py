"""The report on what was learned."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from splitbrain.checkers._api.operations import UPDATE
from splitbrain.checkers.collection import count
from splitbrain.workloads._api.learned.model import Learned
from splitbrain.workloads._api.load.ledger import functions_of

_NOT_DESCRIBED = "the description has no "
"""The start of the notes that are not printed. The others may be bugs, which no run would report."""


def lines(learned: Learned, corrected: Sequence[str], ending: str) -> Iterator[str]:
    candidates = len({*learned.resources, *learned.unusable, *learned.skipped})
    yield f"learned {len(learned.resources)} of {count(candidates, 'resource')}:"
    for name, resource in learned.resources.items():
        updates = f"update ({', '.join(resource.fields)})"
        yield f"  + {name}: {', '.join(updates if f == UPDATE else f for f in functions_of(resource))}"
        yield from (f"      {note}" for note in resource.notes if not note.startswith(_NOT_DESCRIBED))
    yield from _unusable(learned)
    if corrected:
        yield f"kept your corrections of {', '.join(corrected)}"
    yield ending


def nothing_usable(learned: Learned) -> Iterator[str]:
    if learned.unusable:
        yield "no resource of the API can be used:"
        yield from _unusable(learned)
    elif learned.skipped:
        yield "`skip` leaves no resource of the API to test"
    else:
        yield "the description has no resource to test: a JSON request that creates an item, and a GET that reads it"


def _unusable(learned: Learned) -> Iterator[str]:
    for name, why in learned.unusable.items():
        yield f"  - {name}: {why.reason}"
        if why.answer:
            yield f"      {why.request} -> {why.answer}"
        if why.advice:
            yield f"      {why.advice}"
