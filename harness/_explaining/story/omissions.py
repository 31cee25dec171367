"""Finds the request that is missing from a story, by comparing its ID with others that took the same path."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import replace
from itertools import islice

from splitbrain.harness._explaining.story.calls import Call, between
from splitbrain.harness._explaining.story.clues import Clue, tokens_in
from splitbrain.harness._explaining.story.mentions import mentions

_OTHERS_MIN, _OTHERS_MAX = 2, 8
_USUAL_SHARE = 0.6
"""Faults have cut short some of the other paths too."""

_PATH_NS = 3_000_000_000
"""The time for which another ID is followed."""


def missing_request(calls: Sequence[Call], found: Sequence[Call], clue: Clue) -> tuple[Call, Clue] | None:
    """Returns the first change that usually follows the last one in `found` but never names its ID.

    The result is an example of that request, with the ID that it concerns.
    """
    last = next((call for call in reversed(found) if call.is_change), None)
    if last is None:
        return None
    sent = {call.kind for call in calls if clue.id in call.text and clue.pattern.search(call.text)}
    others = list(islice(_others(calls, last, clue), _OTHERS_MAX))
    counts: Counter[tuple[str, str]] = Counter()
    examples: dict[tuple[str, str], tuple[Call, Clue]] = {}
    for start, other in others:
        path = mentions(between(calls, start.time_ns - _PATH_NS, start.time_ns + _PATH_NS), other).calls
        later = [call for call in path if call.time_ns > start.time_ns and call.is_change and call.kind not in sent]
        changes = {call.kind: call for call in later if other.pattern.search(call.text)}
        counts.update(changes.keys())
        for kind, call in changes.items():
            examples.setdefault(kind, (call, other))
    needed = max(_OTHERS_MIN, _USUAL_SHARE * len(others))
    return next((example for kind, example in examples.items() if counts[kind] >= needed), None)


def _others(calls: Sequence[Call], model: Call, clue: Clue) -> Iterator[tuple[Call, Clue]]:
    """Yields the undisturbed calls of the same kind, each with what it has in the place of the ID."""
    tokens = tokens_in(f"{model.text} {model.reply}")
    place = max((place for place, token in enumerate(tokens) if clue.pattern.search(token)), default=None)
    if place is None:
        return
    prefix, suffix = clue.pattern.split(tokens[place], maxsplit=1)  # as in `order-17`
    seen = {clue.id, ""}
    for call in calls:
        if call.kind == model.kind and not call.is_disturbed:
            token = "".join(tokens_in(f"{call.text} {call.reply}")[place : place + 1])
            if (id := token.removeprefix(prefix).removesuffix(suffix)) not in seen:
                seen.add(id)
                yield call, replace(clue, id=id, values=frozenset())
