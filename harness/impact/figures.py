# mypy: disallow-any-explicit
"""The figures of one run, and their wording: failovers, longest outage, lost writes, replicas and models."""

from collections.abc import Callable, Mapping, Sequence
from typing import TYPE_CHECKING, Annotated, Self, get_args

from pydantic import AfterValidator, BaseModel, ConfigDict, Field

from splitbrain.harness.documents import reading
from splitbrain.harness.documents.run import RefusedClientsDocument, SideName
from splitbrain.harness.verdicts.models import LADDER

if TYPE_CHECKING:
    from splitbrain.harness.basics.json_types import Json


_Count = Annotated[int, Field(ge=0, lt=1 << 63)]
_Node = Annotated[str, Field(pattern=r"^[A-Za-z0-9_.-]+$")]
_Seconds = Annotated[float, Field(ge=0, lt=1 << 63, allow_inf_nan=False)]
_Share = Annotated[float, Field(gt=0, le=1)]

SIDES: tuple[SideName, ...] = get_args(SideName)


def _in_order(models: dict[str, bool | None]) -> dict[str, bool | None]:
    """Leaves out unknown names, so that a stored file cannot put its own text into a table or a claims file."""
    return {rung.name: models[rung.name] for rung in LADDER if rung.name in models}


class Impact(BaseModel):  # type: ignore[explicit-any]  # in Pydantic's base class
    """The field `impact` of a run's verdict, and of its line in a campaign's record. None means "not measured".

    Attributes:
        failovers: The number of times that another node took over as the primary.
        outage_s: The longest time in which writes to some keys were requested, and none was acknowledged and kept.
        is_outage_open: Whether that outage lasted until the end of the load.
        outage_share: The share of the keys that it affected. None unless other keys were served meanwhile.
        refused_clients: The longest refusal on each side that had one. It counts a lost write as served.
        acknowledged_writes: The writes that the system acknowledged. None if it is unknown which operations write,
            unless `lost_writes` was counted among those that are known to.
        lost_writes: The acknowledged writes that were lost.
        loss_duration_s: The longest time for which the system acknowledged writes that it lost around one fault.
        is_loss_exact: False if more may have been lost, as when a later write to a register hides a loss.
        replicas_agree: Whether all copies were equal in the end. None unless at least two were read.
        rival_primaries: The nodes that all still acted as the primary in the end, although one had replaced another.
        models: The models of the workload, strongest first: true if the run tested a model and did not refute it, false
            if it refuted the model, and None if it is undecided. Empty unless the run was asked to measure them.
    """

    model_config = ConfigDict(frozen=True, defer_build=True)

    failovers: _Count | None = None
    outage_s: _Seconds | None = None
    is_outage_open: bool = False
    outage_share: _Share | None = None
    refused_clients: list[RefusedClientsDocument] | None = None
    acknowledged_writes: _Count | None = 0
    lost_writes: _Count | None = None
    loss_duration_s: _Seconds | None = None
    is_loss_exact: bool = False
    replicas_agree: bool | None = None
    rival_primaries: tuple[_Node, ...] = ()
    models: Annotated[dict[str, bool | None], AfterValidator(_in_order)] = {}

    @classmethod
    def from_json(cls, raw: Json) -> Self | None:
        """Returns None for invalid input."""
        return None if raw is None else reading.instance(cls, raw)

    @property
    def is_outage_exact(self) -> bool:
        """False if the outage had not ended, or if writes that ended it may be among further losses."""
        return not self.is_outage_open and (self.is_loss_exact or not self.lost_writes)


def strongest_model(impacts: Sequence[Impact]) -> str | None:
    """Returns the strongest model that some run of a workload has kept and none has refuted.

    A loss in any run leaves only the models that allow it.
    """
    has_loss = any(impact.lost_writes for impact in impacts)
    for rung in LADDER:
        results = {impact.models.get(rung.name) for impact in impacts}
        if True in results and False not in results and (rung.allows_losses or not has_loss):
            return rung.name
    return None


# Puts the figures of a run into words. A lower bound is named as one, and what was not measured is not zero.

NOT_MEASURED = "not measured"

_NODES_NAMED_MAX = 3


def seconds_in_words(value: float) -> str:
    if value < 1:
        return f"{value * 1000:.0f} ms" if value >= 0.01 else f"{value * 1000:.1f} ms"
    return f"{value:,.1f} s"


def affected_in_words(share: float | None) -> str:
    """Returns the words that follow the length of an outage. They are empty if it hit all keys."""
    return "" if share is None else f" for {min(max(round(share * 100), 1), 99)} % of the keys"


def lasting_in_words(loss_duration_s: float | None) -> str:
    """Returns the words that follow the number of lost writes. The loss of a single write has no duration."""
    return f", in {seconds_in_words(loss_duration_s)}" if loss_duration_s else ""


def time_refused(refused: RefusedClientsDocument) -> str:
    return "at least " * refused["is_open"] + seconds_in_words(refused["seconds"])


def _by_nodes(refused: RefusedClientsDocument, preposition: str = "") -> str:
    """That a node which is down or cut off serves only after the heal goes without saying."""
    nodes = refused["nodes"]
    named = f"{len(nodes)} nodes" if len(nodes) > _NODES_NAMED_MAX else "+".join(nodes) or "clients"
    duration = preposition + time_refused(refused)
    if refused["side"] != "connected":
        return f"{named} ({refused['side']}) {duration}"
    return f"{named} {duration}" + " (until the heal)" * (refused["lasts_until_heal"] and not refused["is_open"])


def refusals_in_words(
    sides: Sequence[RefusedClientsDocument] | None, describe: Callable[[RefusedClientsDocument], str] = _by_nodes
) -> str:
    """Says whose writes were refused, and for how long, as in `n1 (cut off) 6.0 s, n2+n3 713 ms`."""
    return NOT_MEASURED if sides is None else ", ".join(map(describe, sides)) or "none"


def summary_line(
    impact: Impact, doubts: Mapping[str, str], *, has_one_node: bool = False, with_uncounted: bool = True
) -> str:
    """States the failovers, the longest outage, the losses, the refusals, and a disagreement of the replicas.

    Unless it is `with_uncounted`, it says nothing about losses if none was seen and some could have been missed.
    """
    has_losses = with_uncounted or impact.lost_writes or impact.is_loss_exact or not impact.acknowledged_writes
    parts = [
        "" if has_one_node else _failovers(impact),
        _outage(impact, doubts.get("outage", "")),
        losses_in_words(impact, doubts.get("lost_writes", "")) + lasting_in_words(impact.loss_duration_s)
        if has_losses
        else "",
    ]
    if impact.refused_clients and not has_one_node:
        sides = refusals_in_words(impact.refused_clients, lambda refused: _by_nodes(refused, "for "))
        parts.append(f"writes refused by {sides}")
    if impact.rival_primaries:
        parts.append(rivalry_in_words(impact.rival_primaries))
    elif impact.replicas_agree is False:
        parts.append("the replicas did not agree again")
    return "; ".join(filter(None, parts))


def summary_rows(
    impact: Impact, doubts: Mapping[str, str], *, has_one_node: bool = False
) -> list[tuple[str, str, str]]:
    """Returns the label and the text of each figure, and the reason why it is missing or a lower bound."""
    agreement = {True: "yes", False: "no", None: NOT_MEASURED}[impact.replicas_agree]
    outage_doubt = "until the load ended" if impact.is_outage_open else doubts.get("outage", "")
    lost = _lost_share(impact) + lasting_in_words(impact.loss_duration_s)
    found = [
        ("longest outage of writes", _duration(impact), outage_doubt),
        ("acknowledged writes lost", lost, doubts.get("lost_writes", "")),
    ]
    if impact.refused_clients is not None and not has_one_node:
        found.insert(0, ("writes refused", refusals_in_words(impact.refused_clients), ""))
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


def rivalry_in_words(primaries: Sequence[str]) -> str:
    *others, last = primaries
    return f"{', '.join(others)} and {last} {'both' if len(others) == 1 else 'all'} still act as the primary"


def _failovers(impact: Impact) -> str:
    if impact.failovers is None:
        return ""
    return {0: "no failover", 1: "1 failover"}.get(impact.failovers, f"{impact.failovers:,} failovers")


def _duration(impact: Impact) -> str:
    if impact.outage_s is None:
        return NOT_MEASURED
    duration = seconds_in_words(impact.outage_s) + affected_in_words(impact.outage_share)
    return duration if impact.is_outage_exact else f"at least {duration}"


def _outage(impact: Impact, doubt: str) -> str:
    if impact.outage_s is None:
        return f"the outage of writes was not measured ({doubt})" if doubt else "no write was requested"
    return f"longest outage of writes {_duration(impact)}" + (", until the load ended" if impact.is_outage_open else "")


def _lost_share(impact: Impact) -> str:
    if impact.lost_writes is None:
        return NOT_MEASURED
    if not impact.lost_writes and not impact.is_loss_exact:
        return f"none seen among {impact.acknowledged_writes:,}"
    return f"{'' if impact.is_loss_exact else 'at least '}{impact.lost_writes:,} of {impact.acknowledged_writes:,}"


def losses_in_words(impact: Impact, doubt: str) -> str:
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
