# mypy: disallow-any-explicit
"""The lines in which `splitbrain campaign` tells what it has tried, what it has not, and what it cannot try."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping

from splitbrain.harness.batch.campaign._results.crash_points import points_tried
from splitbrain.harness.batch.campaign._results.gaps import describe
from splitbrain.harness.batch.campaign._results.remarks import advice, impossible
from splitbrain.harness.contracts._documents.campaign import CampaignCoverage, CampaignDocument
from splitbrain.harness.contracts._documents.experiments import AccountDocument

_GAPS_MAX = 6
_NAMES_MAX = 4
"""These limits keep the lines of a target within a third of a screen. The page has everything."""

_Line = tuple[str, str]
"""A label and its text."""


def experiment_lines(found: CampaignDocument) -> Iterator[_Line]:
    """Yields the lines for all targets of a campaign's JSON document."""
    accounts = found.get("experiments", {})
    yield from _runs(found["coverage"], accounts)
    for target, account in accounts.items():
        yield "experiments", f"{target}: {_totals(account)}"
        if points := points_tried([account]):
            yield "", points
        yield from _gaps(account)
        yield from (("", sentence) for sentence in advice(account))
    for target, sentences in impossible(found).items():
        yield from (("impossible", f"{target}: {sentence}") for sentence in sentences)


def _runs(coverage: CampaignCoverage, accounts: Mapping[str, AccountDocument]) -> Iterator[_Line]:
    """Counts the runs. A fault that took effect in every run may still have untried experiments, which follow it."""
    experiments = (experiment for account in accounts.values() for experiment in account["each"])
    untried = Counter(experiment["family"] for experiment in experiments if experiment["state"] == "untried")
    faults = [
        f"{family} {runs['applied']}/{runs['runs']}" + (f" ({untried[family]:,} untried)" if untried[family] else "")
        for family, runs in coverage["faults"].items()
    ]
    workloads = ", ".join(f"{name} {runs}" for name, runs in coverage["workloads"].items())
    nodes = ", ".join(f"{nodes} in {runs}" for nodes, runs in coverage["nodes"].items())
    yield "workloads", f"{workloads};  nodes: {nodes}" if workloads else "none"
    yield "faults", f"{', '.join(faults)};  runs in which it took effect / runs that had it" if faults else "none"


def _totals(account: AccountDocument) -> str:
    failed = f", {account['failed']:,} of them in failing runs" if account["failed"] else ""
    unaccounted = account["unaccounted_runs"]
    uncounted = f"; runs of an earlier version that are not counted: {unaccounted:,}" if unaccounted else ""
    return f"{account['tried']:,} of {account['total']:,} tried{failed}{uncounted}"


def _gaps(account: AccountDocument) -> Iterator[_Line]:
    for gap in account["gaps"][:_GAPS_MAX]:
        yield "not tried", describe(gap, _NAMES_MAX)
    if others := sum(gap["experiments"] for gap in account["gaps"][_GAPS_MAX:]):
        yield "not tried", f"{others:,} more, which the page and --json list"
