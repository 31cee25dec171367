# mypy: disallow-any-explicit
"""States the measurements of an explanation in a few sentences, each with the number of runs that it rests on."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence

from splitbrain.harness._explaining.cause import replays_in_words
from splitbrain.harness.contracts._documents.run import FaultDocument
from splitbrain.harness.contracts._draws.requests import SUMMARY, cause_of
from splitbrain.harness.contracts._load.own_faults import of_plan
from splitbrain.harness.running.results.explanation import Explanation

_NAMED_MAX = 6

Spans = Mapping[str, FaultDocument]
"""The entries of the recorded run's faults.jsonl, by fault ID."""


def sentences(found: Explanation, spans: Spans) -> list[str]:
    """Returns the sentences. If there are telling lines, the last sentence introduces them."""
    return [*_faults(found, spans), *_moment(found), *_ending(found), *_lines(found)]


def _faults(found: Explanation, spans: Spans) -> Iterator[str]:
    other = ""
    if len(of_plan(spans.values())) < len(spans):
        other = "other "
        yield "The test injects its own faults in every run."
    if not found.injected:
        if found.with_needed.runs:
            yield f"No {other}fault was injected. With other seeds, {found.with_needed} failed too."
        return
    if found.without_faults.failed:
        yield f"No {other}fault is needed: {found.without_faults} without {other}faults failed too."
        if found.with_needed.runs:
            yield f"With other seeds, {found.with_needed} failed."
        return
    names = [_named(spans[id]) if id in spans else id for id in found.needed[:_NAMED_MAX]]
    names += [f"{more} more"] if (more := len(found.needed) - _NAMED_MAX) > 0 else []
    if len(found.needed) < len(found.injected):
        verb = "is" if len(names) == 1 else "are"
        yield f"Of the {len(found.injected)} faults, {_joined(names)} {verb} enough for the failure."
    yield from _hits([spans[id] for id in found.needed if id in spans])
    if found.without_faults.runs:
        yield f"Without {other}faults, {found.without_faults} failed."
    if found.cause and found.cause["trials"]:
        is_confirmed = found.cause["standing"] == "confirmed"
        yield f"The cause is {'confirmed' if is_confirmed else 'not confirmed'}: {replays_in_words(found.cause)}."
    if found.untested:
        number = len(found.untested)
        untested = _joined(found.untested) if number <= _NAMED_MAX else f"{number} of the faults"
        yield f"It remains to be tested whether the failure needs {untested}."


def _hits(needed: Sequence[FaultDocument]) -> Iterator[str]:
    """Says what the hits among the necessary faults did. Hits with the same summary share a sentence."""
    groups: dict[str, list[FaultDocument]] = {}
    for span in needed:
        if summary := span.get("resolved", {}).get(SUMMARY):
            groups.setdefault(str(summary), []).append(span)
    if len(groups) > _NAMED_MAX:  # the search has not narrowed them down
        return
    for summary, hits in groups.items():
        if len(hits) == 1:
            yield f"In {hits[0]['id']}, {cause_of(hits[0])}."
        else:
            yield f"In {len(hits)} of these faults, {summary}."


def _named(span: FaultDocument) -> str:
    nodes = span.get("resolved", {}).get("nodes")
    affected = "".join(f"{node}, " for node in nodes) if isinstance(nodes, Iterable) else ""
    return f"{span['id']} ({affected}{span['start_ns'] / 1e9:.2f} to {span['end_ns'] / 1e9:.2f} s)"


def _joined(words: list[str]) -> str:
    return " and ".join(filter(None, (", ".join(words[:-1]), words[-1])))


def _moment(found: Explanation) -> Iterator[str]:
    points = sorted(found.continuations, key=lambda one: one.at_s)
    before = next((one for one in reversed(points) if not one.is_likely), None)
    after = next((one for one in points if one.is_likely), None)
    if before and after:
        yield (
            f"The failure became likely between {before.at_s:.3f} s and {after.at_s:.3f} s: when the run continued "
            f"with other seeds, {before} failed from the first time, and {after} from the second."
        )
    elif after:
        yield f"The failure is not rare: with the same faults and other requests, {after} failed."
    elif before:
        yield (
            f"The failure was still unlikely at {before.at_s:.3f} s: when the run continued from there with other "
            f"seeds, {before} failed."
        )


def _ending(found: Explanation) -> Iterator[str]:
    if not found.is_complete:
        runs = "1 run" if found.runs == 1 else f"{found.runs} runs"
        yield f"The experiments were stopped after {runs}; a larger budget may narrow this down."


def _lines(found: Explanation) -> Iterator[str]:
    if found.lines:
        yield (
            f"Lines like these occur in this run and in most of {found.failing} other failing runs, but in none of "
            f"{found.passing} runs with the same faults and no violation:"
        )
