# mypy: disallow-any-explicit
"""Measures a store's trade-off between two costs: refused requests and incorrect responses.

A partitioned store can refuse orders, or accept orders at the risk of overselling. The business decides which is worse,
so both are counted. Refusals are counted in the same way for every workload that describes its operations in business
terms (`AsksFor`). The workload's checkers count the damage (`harness.contracts.checker.HasFigures`).
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Protocol, runtime_checkable

from splitbrain.harness.batch._comparing.figure import Figure
from splitbrain.harness.batch._comparing.wording import damage_by_experiment, listed
from splitbrain.harness.contracts._documents.comparison import RefusalCounts, TargetFigures
from splitbrain.harness.contracts._load.arrivals import SPARE_PROCESS
from splitbrain.harness.contracts.faults import load_end_ns
from splitbrain.harness.contracts.operation import Type
from splitbrain.harness.judging import flows
from splitbrain.harness.judging.answers import client_answers

if TYPE_CHECKING:
    from splitbrain.harness.contracts.history import History

Refusals = dict[str, RefusalCounts]
"""Maps each kind of request, such as "orders", to its counts of `asked`, `refused` and `unanswered` requests."""


@runtime_checkable
class AsksFor(Protocol):
    """A workload that describes its operations in business terms, such as "orders"."""

    asks_for: Mapping[str, str]
    """Maps each operation name to a plural noun, such as "orders". If the workload has flows, names are `flow/f`."""


def refusals(workload: object, history: History) -> Refusals:
    """Counts the requests that were sent during the load phase and were not served.

    A rejection that reports the store's state, such as "sold out", counts as served. A request without a response is
    indeterminate and is counted as `unanswered`. So is a request that found every client still waiting for a response.
    """
    events = zip(history.column("index"), history.column("process"), strict=True)
    unsent = {index for index, process in events if process >= SPARE_PROCESS}
    found: Refusals = {}
    for name, noun in (workload.asks_for if isinstance(workload, AsksFor) else {}).items():
        flow, _, f = name.rpartition("/")
        answers = client_answers(flows.select(history, flow or None)).of(f)
        load = answers.between(0, load_end_ns(history))
        lacking = [row for row in load if not answers.served[row]]
        refused = sum(answers.outcome[row] == Type.FAIL and answers.index[row] not in unsent for row in lacking)
        found[noun] = {"asked": len(load), "refused": refused, "unanswered": len(lacking) - refused}
    return found


def sentence(target: str, column: TargetFigures) -> str:
    """Summarizes in one sentence how many requests a target refused and what damage it did, such as lost writes.

    The worst damage is listed first. The summary is empty if there were no refusals and no damage.
    """
    refused = [f"{turned_away(counts)} {noun}" for noun, counts in column["refusals"].items()]
    conditions = column.get("conditions", {})
    spared = [f"no {words}" for words in column["figures"] if Figure.of(column, "figures", words) == Figure(0)]
    parts = [*damage_by_experiment(column), *([(conditions.get("figures", ""), spared)] if spared else [])]
    damage = "; ".join(f"{listed(harm, 'and')} {how}".rstrip() for how, harm in parts)
    if not refused:
        return f"{target}: {damage}" if damage else ""
    service = f"{target} refused or left unanswered {listed(refused, 'and')} {conditions.get('refusals', '')}".rstrip()
    return f"{service}: {damage}" if damage else service


def turned_away(counts: RefusalCounts) -> str:
    """Formats the number of refused or unanswered requests, such as `12 of 1,020`."""
    number = counts["refused"] + counts["unanswered"]
    return f"{f'{number:,}' if number else 'none'} of {counts['asked']:,}"
