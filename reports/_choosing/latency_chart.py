"""The chart that sets each target's latency against the consistency that it kept."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from itertools import cycle, groupby

from markupsafe import Markup

from splitbrain.harness.batch._comparing import cells
from splitbrain.harness.batch._comparing.figure import extremes_at
from splitbrain.harness.contracts._data_effects import READ
from splitbrain.harness.contracts._documents.comparison import TargetFigures, Targets
from splitbrain.harness.judging._models.consistency_models import LADDER
from splitbrain.harness.judging._pass_rule.attempts import effect_of_kind
from splitbrain.reports.charts import PALETTE, Scale, chart, decades, join, label, tag
from splitbrain.reports.figures import Figure, Table
from splitbrain.reports.text import show

COLOURS = ("blue", "vermillion", "green", "purple", "orange", "sky", "yellow", "grey")
"""The colours of the regions, in the order of the plan."""

_TEXT_PX = 20
_MARK_PX = 13
_LATENCY_MS_MIN = 0.01  # a logarithmic axis cannot show 0
_EVERYWHERE = "all clients"


@dataclass(frozen=True, slots=True)
class _Point:
    """The median latency of one operation in one region, and the lowest and highest median of the runs."""

    region: str
    f: str
    ms: float
    low_ms: float
    high_ms: float


def latency_chart(targets: Targets) -> Figure | None:
    """Draws one row for each target, grouped by model. Returns None if no latency was measured."""
    points = {name: found for name, figures in targets.items() if (found := list(_points(figures)))}
    if not points:
        return None
    every = [point for of_target in points.values() for point in of_target]
    ticks = decades(max(min(p.low_ms for p in every), _LATENCY_MS_MIN), max(p.high_ms for p in every) + _LATENCY_MS_MIN)
    x = Scale(ticks[0], ticks[-1], 0, 100, log=True)
    regions = cells.region_names(targets.values()) or [_EVERYWHERE]
    colours = dict(zip(regions, cycle(COLOURS), strict=False))
    rows: list[Markup] = []
    y = 0
    ranked = sorted(points, key=lambda name: _rank(targets[name]))
    for model, names in groupby(ranked, key=lambda name: _kept(targets[name])):
        rows += [tag("line", x1=0, x2="100%", y1=y, y2=y, class_="axis", stroke="#999")]
        rows += [label(model, 0, y + 16, class_="model", font_weight=650)]
        y += _TEXT_PX
        for name in names:
            rows.append(label(name, 0, y + 14, class_="lane"))
            y += _TEXT_PX
            rows += [_mark(p, x, y + 4 + _MARK_PX * regions.index(p.region), colours[p.region]) for p in points[name]]
            y += _MARK_PX * len(regions) + 4
            rows.append(tag("line", x1=0, x2="100%", y1=y, y2=y, class_="grid", stroke="#ddd"))
    title = "Latency against the consistency that was kept"
    caption = "Median without faults, on a logarithmic scale. Stronger models are higher; lines span the runs."
    svg = chart(y + _TEXT_PX, _axis(ticks, x, y), *rows, id="choice", title=title, desc=caption)
    table = Table(
        ("target", "model", "region", "operation", "median ms"),
        [
            (show(name), _kept(targets[name]), p.region, p.f, cells.digits(p.ms))
            for name in ranked
            for p in points[name]
        ],
    )
    legend = [(_key(_dot(9, 6, colour, is_read=False)), region) for region, colour in colours.items()]
    legend += [(_key(_dot(9, 6, "grey", is_read=True)), "hollow: reads")]
    legend += [(_key(_dot(9, 6, "grey", is_read=False)), "filled: other operations")]
    return Figure("choice", title, caption, svg, legend, table)


def _points(figures: TargetFigures) -> Iterator[_Point]:
    for region, path in cells.latency_paths([figures]).items():
        for f, ms in cells.medians(figures, path).items():
            low_ms, high_ms = extremes_at(figures, *path, f, "p50") or (ms, ms)
            yield _Point(region or _EVERYWHERE, f, ms, low_ms, high_ms)


def _kept(figures: TargetFigures) -> str:
    """Names what a target kept. A model that was not put to the test was not kept."""
    if cells.at(figures, "rule", "is_invariant") or not cells.model_doubt(figures):
        return cells.kept(figures)
    return f"not tested ({figures['strongest_model']} was not refuted)"


def _rank(figures: TargetFigures) -> tuple[bool, int, str]:
    """Sorts by the strength of the model, the untested ones last. Invariants are in alphabetical order."""
    model = None if cells.at(figures, "rule", "is_invariant") else figures["strongest_model"]
    place = next((place for place, rung in enumerate(LADDER) if rung.name == model), len(LADDER))
    return model is None or bool(cells.model_doubt(figures)), place, _kept(figures)


def _axis(ticks: list[float], x: Scale, height: int) -> Markup:
    parts = []
    for ms in ticks:
        anchor = "start" if ms == ticks[0] else "end" if ms == ticks[-1] else "middle"
        parts.append(tag("line", x1=x.percent(ms), x2=x.percent(ms), y1=0, y2=height, class_="grid", stroke="#ddd"))
        parts.append(label(f"{ms:,g} ms", x.percent(ms), height + 15, text_anchor=anchor))
    return join(parts)


def _mark(point: _Point, x: Scale, y: int, colour: str) -> Markup:
    ends = {"x1": x.percent(point.low_ms), "x2": x.percent(point.high_ms)}
    return tag(
        "g",
        tag("title", show(f"{point.f} in {point.region}: {cells.digits(point.ms)} ms")),
        tag("line", **ends, y1=y, y2=y, class_=f"ink-{colour}", stroke=PALETTE[colour], stroke_opacity=0.6),
        _dot(x.percent(point.ms), y, colour, is_read=effect_of_kind(point.f) is READ),
    )


def _dot(x: object, y: int, colour: str, *, is_read: bool) -> Markup:
    """Draws a ring for reads, and a smaller disc otherwise, so that both show if their latencies are equal."""
    if is_read:
        return tag(
            "circle", cx=x, cy=y, r=5.2, fill="none", class_=f"ink-{colour}", stroke=PALETTE[colour], stroke_width=1.5
        )
    return tag("circle", cx=x, cy=y, r=3.3, class_=f"fill-{colour}", fill=PALETTE[colour])


def _key(mark: Markup) -> Markup:
    return tag("svg", mark, class_="swatch", width=18, height=12, aria_hidden="true")
