# mypy: disallow-any-explicit
"""Puts the figures of a run into words. A lower bound is named as one, and what was not measured is not zero."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence

from splitbrain.harness.contracts._documents.run import RefusedClientsDocument
from splitbrain.harness.judging._impact.impact import Impact, strongest_model

NOT_MEASURED = "not measured"

_NODES_NAMED_MAX = 3


def seconds(value: float) -> str:
    if value < 1:
        return f"{value * 1000:.0f} ms" if value >= 0.01 else f"{value * 1000:.1f} ms"
    return f"{value:,.1f} s"


def affected(share: float | None) -> str:
    """Returns the words that follow the length of an outage. They are empty if it hit all keys."""
    return "" if share is None else f" for {min(max(round(share * 100), 1), 99)} % of the keys"


def lasting(loss_duration_s: float | None) -> str:
    """Returns the words that follow the number of lost writes. The loss of a single write has no duration."""
    return f", in {seconds(loss_duration_s)}" if loss_duration_s else ""


def time_refused(refused: RefusedClientsDocument) -> str:
    return "at least " * refused["is_open"] + seconds(refused["seconds"])


def _by_nodes(refused: RefusedClientsDocument, preposition: str = "") -> str:
    """That a node which is down or cut off serves only after the heal goes without saying."""
    nodes = refused["nodes"]
    named = f"{len(nodes)} nodes" if len(nodes) > _NODES_NAMED_MAX else "+".join(nodes) or "clients"
    duration = preposition + time_refused(refused)
    if refused["side"] != "connected":
        return f"{named} ({refused['side']}) {duration}"
    return f"{named} {duration}" + " (until the heal)" * (refused["lasts_until_heal"] and not refused["is_open"])


def refusals(
    sides: Sequence[RefusedClientsDocument] | None, describe: Callable[[RefusedClientsDocument], str] = _by_nodes
) -> str:
    """Says whose writes were refused, and for how long, as in `n1 (cut off) 6.0 s, n2+n3 713 ms`."""
    return NOT_MEASURED if sides is None else ", ".join(map(describe, sides)) or "none"


def line(impact: Impact, doubts: Mapping[str, str], *, has_one_node: bool = False, with_uncounted: bool = True) -> str:
    """States the failovers, the longest outage, the losses, the refusals, and a disagreement of the replicas.

    Unless it is `with_uncounted`, it says nothing about losses if none was seen and some could have been missed.
    """
    has_losses = with_uncounted or impact.lost_writes or impact.is_loss_exact or not impact.acknowledged_writes
    parts = [
        "" if has_one_node else _failovers(impact),
        _outage(impact, doubts.get("outage", "")),
        losses(impact, doubts.get("lost_writes", "")) + lasting(impact.loss_duration_s) if has_losses else "",
    ]
    if impact.refused_clients and not has_one_node:
        sides = refusals(impact.refused_clients_json(), lambda refused: _by_nodes(refused, "for "))
        parts.append(f"writes refused by {sides}")
    if impact.rival_primaries:
        parts.append(rivalry(impact.rival_primaries))
    elif impact.replicas_agree is False:
        parts.append("the replicas did not agree again")
    return "; ".join(filter(None, parts))


def rows(impact: Impact, doubts: Mapping[str, str], *, has_one_node: bool = False) -> list[tuple[str, str, str]]:
    """Returns the label and the text of each figure, and the reason why it is missing or a lower bound."""
    agreement = {True: "yes", False: "no", None: NOT_MEASURED}[impact.replicas_agree]
    outage_doubt = "until the load ended" if impact.is_outage_open else doubts.get("outage", "")
    lost = _lost_share(impact) + lasting(impact.loss_duration_s)
    found = [
        ("longest outage of writes", _duration(impact), outage_doubt),
        ("acknowledged writes lost", lost, doubts.get("lost_writes", "")),
    ]
    if impact.refused_clients is not None and not has_one_node:
        found.insert(0, ("writes refused", refusals(impact.refused_clients_json()), ""))
    if not has_one_node:
        found.insert(0, ("failovers", NOT_MEASURED if impact.failovers is None else f"{impact.failovers:,}", ""))
        found.append(("replicas agreed again", agreement, doubts.get("replicas_agree", "")))
    if impact.rival_primaries:
        found.append(("primaries in the end", ", ".join(impact.rival_primaries), "a replaced one has not stepped down"))
    if impact.models:
        undecided = [f"{name} is undecided: {doubts[name]}" for name in impact.models if name in doubts]
        strongest = strongest_model([impact]) or ("undecided" if undecided else "none")
        found.append(("strongest model not refuted", strongest, next(iter(undecided), "")))
    return found


def rivalry(primaries: Sequence[str]) -> str:
    *others, last = primaries
    return f"{', '.join(others)} and {last} {'both' if len(others) == 1 else 'all'} still act as the primary"


def _failovers(impact: Impact) -> str:
    if impact.failovers is None:
        return ""
    return {0: "no failover", 1: "1 failover"}.get(impact.failovers, f"{impact.failovers:,} failovers")


def _duration(impact: Impact) -> str:
    if impact.outage_s is None:
        return NOT_MEASURED
    duration = seconds(impact.outage_s) + affected(impact.outage_share)
    return duration if impact.is_outage_exact else f"at least {duration}"


def _outage(impact: Impact, doubt: str) -> str:
    if impact.outage_s is None:
        return f"the outage of writes was not measured ({doubt})" if doubt else "no write was requested"
    return f"longest outage of writes {_duration(impact)}" + (", until the load ended" if impact.is_outage_open else "")


def _lost_share(impact: Impact) -> str:
    if impact.lost_writes is None:
        return NOT_MEASURED
    if not impact.lost_writes and not impact.is_loss_exact:
        return f"could not be counted among {impact.acknowledged_writes:,}"
    return f"{'' if impact.is_loss_exact else 'at least '}{impact.lost_writes:,} of {impact.acknowledged_writes:,}"


def losses(impact: Impact, doubt: str) -> str:
    if not impact.acknowledged_writes:
        return "" if impact.outage_s is None else "no write was acknowledged"
    reason = f" ({doubt})" if doubt else ""
    if impact.lost_writes is None:
        return f"lost writes were not measured{reason}"
    if impact.lost_writes:
        return f"{_lost_share(impact)} acknowledged writes {'was' if impact.lost_writes == 1 else 'were'} lost"
    acknowledged = f"{impact.acknowledged_writes:,} acknowledged writes"
    if impact.is_loss_exact:
        return f"none of {acknowledged} was lost"
    return f"the losses among {acknowledged} could not be counted{reason}"
