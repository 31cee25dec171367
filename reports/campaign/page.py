"""Adds the pictures of a campaign to its outline, and writes its page and its isolation table."""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from urllib.parse import quote

from splitbrain.harness.basics.files import write
from splitbrain.harness.basics.outline import Block, Detail, Outline, Row, Section, Span
from splitbrain.harness.campaign import summary, tables
from splitbrain.harness.documents.campaign import CampaignDocument, IsolationRow
from splitbrain.harness.search.profile import Profile
from splitbrain.reports import markdown
from splitbrain.reports.campaign import diagram
from splitbrain.reports.campaign.system import System
from splitbrain.reports.campaign.tallies import Grid, entries
from splitbrain.reports.outline import macro_chart, page

STYLE = "campaign/campaign.css"

_MARKS, _DIAGRAM = "campaign/marks.html.j2", "campaign/diagram.html.j2"

_TARGETS_MAX = 40

_CAUTION = (
    "An experiment is one claim, judged under one fault at one place. Tried does not mean safe: a bug may need rare "
    "timing, or several faults together. A failed experiment need not be the cause, because a run has many faults."
)
_NO_ACCOUNT = (
    "This record has no account of experiments, so it does not say which claims were judged under which faults. "
    "Continue the campaign to begin one."
)
_ABOUT_CLAIMS = (
    "A fraction counts the places at which the claim was judged under the fault. A dash means that the campaign does "
    "not combine the two, as when the claim does not cover the fault."
)
_ABOUT_PLACES = (
    "The same tables for each service and dependency. A fraction counts tried experiments: one for each kind of "
    "request or crash point under a fault, and one for each claim at either."
)


def write_campaign(path: Path, document: CampaignDocument, runs_root: Path) -> Path:
    """Writes the page of a campaign to a file in `runs_root/campaigns/NAME`. Raises `RecordingError`."""
    return write(path, page(illustrated(document), partial(report_address, runs_root), [STYLE]))


def write_isolation(path: Path, rows: Sequence[IsolationRow], runs_root: Path) -> Path:
    """Writes the isolation tables as Markdown to a file in `runs_root/campaigns/NAME`. Raises `RecordingError`."""
    outline = Outline("", "", "Isolation", "", list(tables.isolation_tables(rows, runs_root)))
    return write(path, markdown.drawn(outline, partial(report_address, runs_root), Detail.PAGE))


def report_address(runs_root: Path, folder: str, smallest: str = "") -> str:
    """Returns the relative address of a run's report, or "" if the run is gone or lies outside `runs_root`."""
    parts = folder.split("/")
    if len(parts) != 2 or not set(parts).isdisjoint(("", ".", "..")):
        return ""
    with suppress(OSError):  # such as a name that is too long
        if (runs_root / (report := Path(folder, smallest, "report.html"))).is_file():
            return f"../../{quote(report.as_posix())}"
    return ""


def illustrated(document: CampaignDocument) -> Outline:
    """Returns the outline of a campaign with the pictures of its first targets."""
    numbers = {failure["fingerprint"]: number for number, failure in enumerate(summary.listed_failures(document), 1)}
    names = tables.targets_of(document)
    pictures: list[Block] = [macro_chart(_MARKS, "shapes")]
    for number, name in enumerate(names[:_TARGETS_MAX], 1):
        pictures += _pictures(document, name, f"target-{number}", numbers)
    if others := names[_TARGETS_MAX:]:
        pictures.append(Row("", f"{len(others):,} more targets have no pictures."))
    return summary.outline(document, summary.Invocation(), pictures)


def _pictures(document: CampaignDocument, name: str, anchor: str, numbers: Mapping[str, int]) -> Iterator[Section]:
    """`numbers` has the number of each failure, by its fingerprint."""
    account, of_target = document["experiments"].get(name), f": {name}" if tables.targets_of(document)[1:] else ""
    experiments = entries(account["each"]) if account else []
    system = System(anchor, Profile.from_json(document.get("profiles", {}).get(name)) or Profile(), experiments)
    card = {"width": diagram.WIDTH, "row": diagram.ROW}
    picture = macro_chart(_DIAGRAM, "system", name, diagram.diagram(system), system.whole, card, bool(account))
    note = Row("", Span(_CAUTION if account else _NO_ACCOUNT, "note"))
    yield Section(f"the system{of_target}", [picture, note], id=anchor)
    if experiments:
        grid = Grid.of("Fault", experiments, lambda entry: (entry.fault, entry.claim))
        claims = macro_chart(_MARKS, "grid", grid, f"Faults and claims of {name}", numbers)
        yield Section(f"faults and claims{of_target}", [claims], caption=_ABOUT_CLAIMS, id=f"{anchor}-claims")
        places = macro_chart(_MARKS, "places", system.parts, numbers)
        yield Section(f"places{of_target}", [places], caption=_ABOUT_PLACES, id=f"{anchor}-places")
