"""A whole small run as a sequence diagram: a lifeline for the clients and for each node, and a row for each step.

The diagram is a table, so its sentences can be searched and read aloud. `workspace/sequence.css` draws the arrows.
"""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from splitbrain.harness.explaining.story import Step, Story
from splitbrain.harness.timeline.packets import CLIENT

LIFELINES_MAX = 12
"""More lifelines would leave no room for the sentences, which name their nodes anyway."""


class Diagram(NamedTuple):
    """Each row has a step, and the CSS classes of its cell on each lifeline."""

    lifelines: Sequence[str]
    rows: Sequence[tuple[Step, Sequence[str]]]
    scope: str


def sequence_diagram(story: Story, nodes: Sequence[str]) -> Diagram:
    active = dict.fromkeys(name for step in story.steps for name in (step.node, *step.peers) if name)
    lifelines = [name for name in dict.fromkeys([CLIENT, *nodes, *active]) if name in active][:LIFELINES_MAX]
    return Diagram(lifelines, [(step, _cells(step, lifelines)) for step in story.steps], story.scope)


def _cells(step: Step, lifelines: Sequence[str]) -> list[str]:
    if step.node not in lifelines:
        return [""] * len(lifelines)
    source = lifelines.index(step.node)
    targets = [lifelines.index(peer) for peer in step.peers if peer in lifelines]
    return [" ".join(_classes(step, place, source, targets)) for place in range(len(lifelines))]


def _classes(step: Step, place: int, source: int, targets: Sequence[int]) -> Iterator[str]:
    """A cell has half of an arrow's shaft on each side of its lifeline, and a dot, a head or a cross on it."""
    first, last = min([source, *targets]), max([source, *targets])
    if first < place <= last:
        yield "west"
    if first <= place < last:
        yield "east"
    if place == source:
        yield "source"
    elif place in targets:
        yield "missed" if step.is_lost else "rightwards" if place > source else "leftwards"
