"""The picture of a layout: the regions with their nodes, and the round trips between them."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from itertools import combinations, cycle

from markupsafe import Markup

from splitbrain.harness.contracts._documents.comparison import RegionFigures
from splitbrain.reports._choosing.latency_chart import COLOURS
from splitbrain.reports.charts import PALETTE, chart, figure, label, tag
from splitbrain.reports.figures import Figure, Table

Position = tuple[float, float]
"""A horizontal position in percent, and a vertical one in pixels."""

_BOX_PERCENT, _BOX_PX = 30, 46
_LABELLED_REGIONS_MAX = 5
"""With more regions, the labels of the links would cover each other, so only the table has the round trips."""

_NODE_CHARS_MAX = 18


def layout_picture(regions: Mapping[str, RegionFigures]) -> Figure | None:
    """Draws the field `regions` of a target's figures. Returns None if there are no regions."""
    if not regions:
        return None
    height = _BOX_PX + 4 if len(regions) < 3 else 80 * len(regions)
    positions = dict(zip(regions, _positions(len(regions), height), strict=True))
    round_trips = {pair: _round_trip(regions[pair[0]], pair[1]) for pair in combinations(regions, 2)}
    parts = [_link(positions[region], positions[other]) for region, other in round_trips]
    if len(regions) <= _LABELLED_REGIONS_MAX:
        parts += [_link_label(text, positions[pair[0]], positions[pair[1]]) for pair, text in round_trips.items()]
    parts += [_box(name, regions[name], positions[name], colour) for name, colour in zip(regions, cycle(COLOURS))]
    title = "The layout"
    caption = "Nodes and round trips. Every region has clients of its own nodes; a dashed region was cut off."
    description = "; ".join(f"{name}: {', '.join(region['nodes'])}" for name, region in regions.items())
    table = Table(("between", "round trip"), [(" and ".join(pair), text) for pair, text in round_trips.items()])
    return Figure(
        "layout", title, caption, chart(height, *parts, id="layout", title=title, desc=description), (), table
    )


def _positions(count: int, height: int) -> list[Position]:
    """Spaces the regions evenly on an ellipse that fills the picture."""
    angles = [2 * math.pi * place / count - (math.pi / 2 if count == 2 else 0) for place in range(count)]
    across = _stretched([math.sin(angle) for angle in angles], _BOX_PERCENT / 2 + 1, 99 - _BOX_PERCENT / 2)
    down = _stretched([-math.cos(angle) for angle in angles], _BOX_PX / 2 + 2, height - _BOX_PX / 2 - 2)
    return list(zip(across, down, strict=True))


def _stretched(values: Sequence[float], start: float, end: float) -> list[float]:
    low, extent = min(values), max(values) - min(values)
    return [start + (end - start) * ((value - low) / extent if extent > 1e-9 else 0.5) for value in values]


def _round_trip(region: RegionFigures, other: str) -> str:
    ms = region["round_trip_ms"].get(other)
    return "not stated" if ms is None else f"{ms:,g} ms"


def _link(start: Position, end: Position) -> Markup:
    return tag("line", x1=_percent(start[0]), y1=start[1], x2=_percent(end[0]), y2=end[1], class_="axis", stroke="#999")


def _link_label(text: str, start: Position, end: Position) -> Markup:
    share = 0.5 if math.isclose(start[1], end[1]) else 0.42  # two diagonals cross in the middle
    x, y = (begin + share * (finish - begin) for begin, finish in zip(start, end, strict=True))
    return label(text, _percent(x), y + 4, class_="said", text_anchor="middle")


def _box(name: str, region: RegionFigures, position: Position, colour: str) -> Markup:
    x, y = position
    nodes = ", ".join(region["nodes"])
    frame = tag(
        "rect",
        x=_percent(x - _BOX_PERCENT / 2),
        y=y - _BOX_PX / 2,
        width=_percent(_BOX_PERCENT),
        height=_BOX_PX,
        rx=9,
        class_=f"region ink-{colour}",
        fill="#fff",
        stroke=PALETTE[colour],
        stroke_width=2,
        stroke_dasharray="6 4" if region["cut_off"]["asked"] else None,
    )
    members = nodes if len(nodes) <= _NODE_CHARS_MAX else f"{len(region['nodes'])} nodes"
    heading = label(name, _percent(x), y - 3, class_="model", text_anchor="middle", font_weight=650)
    return tag("g", frame, heading, label(members, _percent(x), y + 13, text_anchor="middle"))


def _percent(x: float) -> str:
    return f"{figure(x)}%"
