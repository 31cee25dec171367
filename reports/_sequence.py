"""Lays out the lifelines on which a report draws the steps of a story."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING

from splitbrain.reports.text import brief

if TYPE_CHECKING:
    from splitbrain.harness.contracts._documents.finding import StoryStep

_NAME_CHARS_MAX = 14
_CHAR_PX, _GAP_PX = 6, 12


@dataclass(frozen=True, slots=True)
class Lifelines:
    """The label and the horizontal position of each node, in the order of their first steps."""

    labels: Mapping[str, str]
    x: Mapping[str, int]
    width: int


def lifelines(steps: Sequence[StoryStep]) -> Lifelines:
    labels = {node: brief(node, _NAME_CHARS_MAX) for step in steps for node in (step["node"], step["peer"]) if node}
    x, width = {}, 0
    for node, label in labels.items():
        column = len(label) * _CHAR_PX + _GAP_PX
        x[node] = width + column // 2
        width += column
    return Lifelines(labels, x, width)
