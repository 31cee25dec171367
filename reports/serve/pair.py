"""A page that shows the claims and charts of several runs side by side. The charts use common scales.

Unlike `splitbrain compare`, the page shows only recorded results. The page can therefore compare any runs, such as one
store before and after a change, or two seeds of one plan.
"""

import os
import re
import stat
from collections.abc import Sequence
from contextlib import suppress
from typing import Any

from markupsafe import Markup

from splitbrain.harness.basics.errors import UsageError
from splitbrain.reports import figures, lanes
from splitbrain.reports.backdrop import Backdrop
from splitbrain.reports.data import ClaimRecord, RunData
from splitbrain.reports.html import expectation, tiles
from splitbrain.reports.series import Series, series
from splitbrain.reports.serve import links
from splitbrain.reports.serve.store import Missing, RunName, Store, entries
from splitbrain.reports.serve.stored_runs import load_run

RUNS_MAX = 4
PAGES_MAX = 200

_OPENING = re.compile(
    rb'<p class="kicker">([^\n]{0,1000}?)</p>\s*<h1 id="headline">([^\n]{0,4000}?)</h1>'
    rb'(?:\s*<p class="lead">([^\n]{0,1000}?)</p>)?'
)
_OPENING_BYTES_MAX = 256 << 10
"""The headline of a page follows its style sheet, which has less than a quarter of this."""


def context(store: Store, names: Sequence[RunName]) -> dict[str, Any]:  # type: ignore[explicit-any]  # for a template
    """Returns the template context for comparing the named runs.

    Raises `UsageError` for too few or too many runs, and `Missing` if a run cannot be loaded.
    """
    if not 2 <= len(names) <= RUNS_MAX:
        raise UsageError(f"select between 2 and {RUNS_MAX} runs to compare")
    runs = [load_run(store, name) for name in names]
    back, panels = side_by_side(runs, list(map(links.report_address, names)))
    claims = dict.fromkeys(claim.id for run in runs for claim in run.claims)
    return {
        "names": names,
        "runs": runs,
        "back": back,
        "panels": panels,
        "legend": {words: key for _, drawn in panels for one in drawn for key, words in one.legend},
        "tiles": list(zip(*(tiles(run, series(run.history, run.faults)) for run in runs), strict=True)),
        "claims": [(id, [_claim(run, id) for run in runs]) for id in claims],
        "expectation": expectation,
        "same_plan": len({run.plan for run in runs}) == 1,
    }


def side_by_side(
    runs: Sequence[RunData], reports: Sequence[str | None]
) -> tuple[Backdrop | None, list[tuple[RunData, list[figures.Figure]]]]:
    """Returns a shared `Backdrop` and the charts of each run, drawn on common scales.

    `reports` has the address of each run's report. The backdrop is None if `runs` is empty.
    """
    counted = [series(run.history, run.faults) for run in runs]
    width_ns = max((one.width_ns for one in counted), default=1)
    counted = [
        one if one.width_ns == width_ns else series(run.history, run.faults, width_ns=width_ns)
        for run, one in zip(runs, counted, strict=True)
    ]
    if not counted:
        return None, []
    faults = [fault for run in runs for fault in run.faults]
    back = Backdrop.of(counted[0], faults, max(one.span_ns for one in counted))
    return back, [(run, _panel(run, reports[position], position, counted, back)) for position, run in enumerate(runs)]


def _panel(
    run: RunData, report: str | None, position: int, every: Sequence[Series], shared: Backdrop
) -> list[figures.Figure]:
    one = every[position]
    back = Backdrop(shared.time, run.faults, shared.families, one.phases.get("heal"))
    high = max(figures.peak_rate(other) for other in every)
    drawn = [
        figures.throughput(one, back, f"throughput-{position}", height=110, high=high),
        figures.latency(one, back, f"latency-{position}", height=100, bounds=figures.latency_bounds(every)),
        lanes.service(one, back, f"service-{position}"),
    ]
    return [lanes.fault_lanes(back, f"lanes-{position}", report), *drawn] if shared.families else drawn


def _claim(run: RunData, id: str) -> ClaimRecord | None:
    return next((claim for claim in run.claims if claim.id == id), None)


def pages(store: Store) -> list[tuple[str, float]]:
    """Returns the names and modification times of the saved comparison pages, newest first."""
    with store.folder() as folder:
        found = [
            (entry, os.stat(entry, dir_fd=folder, follow_symlinks=False)) for entry in entries(folder) if is_page(entry)
        ]
    written = [(name, status.st_mtime) for name, status in found if stat.S_ISREG(status.st_mode)]
    return sorted(written, key=lambda page: page[1], reverse=True)[:PAGES_MAX]


def opening(store: Store, name: str) -> tuple[str, str]:
    """Returns what a saved comparison has compared, and its conclusion. Both are empty if the page lacks them."""
    with suppress(Missing), store.file(name) as descriptor:
        if found := _OPENING.search(os.read(descriptor, _OPENING_BYTES_MAX)):
            kicker, headline, lead = (Markup(part.decode(errors="replace")).striptags() for part in found.groups(b""))
            return lead or kicker, headline
    return "", ""


def is_page(name: str) -> bool:
    return re.fullmatch(r"compare-[A-Za-z0-9._-]+\.html", name) is not None
