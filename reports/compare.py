"""The page of a comparison: its outline, which opens with the picture of one cut for each example and target.

A comparison measures more than a run's claims do, so a run's report would not know its figures. The page therefore
stores them in the directory of each run, whose report then shows them under the anchors that the page links to.
"""

import json
import os
import re
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import quote

from splitbrain.harness.basics.files import write
from splitbrain.harness.basics.outline import Section
from splitbrain.harness.basics.text import listed
from splitbrain.harness.compare import rules, view
from splitbrain.harness.compare.evidence import SERVED
from splitbrain.harness.compare.rules import Count, Figure
from splitbrain.harness.documents.comparison import ComparisonDocument, Lane, PictureSide, RunFigures, TargetFigures
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.reports.data import CITED_FILE, DAMAGE
from splitbrain.reports.html import write_report
from splitbrain.reports.outline import AddressOf, chart, no_address, page
from splitbrain.reports.text import neutral

_UNSAFE = re.compile(r"[^A-Za-z0-9._-]+")

_CAPTION = (
    "Each stroke is a request, and time runs to the right. The network is split during the shaded band. "
    "The lines below each picture count the cost for both sides together. Each figure links to its run."
)


def write_comparison(document: ComparisonDocument, folder: Path) -> Path:
    """Writes the page of `compare --json` into `folder`, and returns its path. Raises `RecordingError`."""
    examples = view.examples_in(document)
    for column in (column for example in examples for column in example["targets"].values()):
        for run in view.runs_of(column):
            _cite(run, dict(_lane_figures(column)) if run.get("run") == column.get("run") else {})
        for cited in map(Path, column.get("overload_runs", {}).values()):
            if RunFolder(cited).verdict.is_file():
                write_report(cited)

    def address_of(run: str, _smallest: str) -> str:
        report = RunFolder(Path(run)).report
        return link(os.path.relpath(report, folder)) if report.is_file() else ""

    labels = dict.fromkeys(label for example in examples for label in example["targets"])
    name = "-".join(["compare", *(_UNSAFE.sub("_", label) for label in labels)])[:120]
    several = "" if document["targets"] else "-examples"
    return write(folder / f"{name}{several}-{document['seed']}.html", comparison(document, address_of))


def comparison(document: ComparisonDocument, address_of: AddressOf = no_address) -> str:
    """Renders the page."""
    helpers = {
        "city": _city,
        "control_of": view.control_of,
        "counts": view.counts_of,
        "damage": rules.damage,
        "drawn_lanes": _drawn_lanes,
        "place_of": view.place_of,
    }
    pictures = [
        chart("compare_partition.html.j2", example=example, address_of=address_of, **helpers)
        for example in view.examples_in(document)
        if any(column.get("picture") for column in example["targets"].values())
    ]
    outline = view.outline(document)
    opening = Section("", pictures, caption=_CAPTION, id="trade-off", look="bare")
    return page(outline._replace(blocks=[opening, *outline.blocks]), address_of, styles=("compare.css",))


def link(report: str) -> str:
    """Converts a relative path to a URL, escaped so that it cannot refer to another scheme or host."""
    return "./" + quote(neutral(report).lstrip("/"), safe="/._-~")


def _cite(run: RunFigures, of_picture: dict[str, str]) -> None:
    """Stores a run's figures in its directory, and writes its report. A run that is gone is left out."""
    folder = RunFolder(Path(run.get("run", "")))
    if not (run.get("run") and folder.verdict.is_file()):
        return
    cited = {DAMAGE: ", ".join(harm)} if (harm := rules.in_words(rules.damage(run))) else {}
    if violation := run.get("violation"):
        cited["proof"] = violation["message"]
    folder.write(folder.path / CITED_FILE, json.dumps(cited | view.figures_of(run) | of_picture, indent=1) + "\n")
    write_report(folder.path)


def _lane_figures(column: TargetFigures) -> Iterator[tuple[str, str]]:
    picture = column.get("picture")
    for side in picture["sides"] if picture else ():
        yield from ((label, text) for _, _, label, text in _drawn_lanes(column, side))


def _drawn_lanes(column: TargetFigures, side: PictureSide) -> Iterator[tuple[str, Lane, str, str]]:
    """Yields the name, the marks, the label and the count of each lane that has a request."""
    for name, lane in side["lanes"].items():
        if lane["count"] or name == SERVED:
            count = Count(Figure(lane["count"], "" if lane["is_exact"] else "more may be hidden"), lane["among"])
            yield name, lane, f"clients of {_city(column, side)}: {name}", count.text


def _city(column: TargetFigures, side: PictureSide) -> str:
    """Names a side by its regions, or by its nodes if the cut runs through a region."""
    nodes = set(side["nodes"])
    regions = {name: set(region["nodes"]) for name, region in column["regions"].items() if nodes & set(region["nodes"])}
    is_whole = bool(regions) and set().union(*regions.values()) == nodes
    return listed(list(regions) if is_whole else side["nodes"], "and")
