# mypy: disallow-any-explicit
"""The figures of one run: its failovers, its longest outage, its lost writes, its replicas, and its models."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Annotated, Self, get_args

from pydantic import AfterValidator, BaseModel, ConfigDict, Field, ValidationError

from splitbrain.harness.contracts._documents.run import RefusedClientsDocument, SideName
from splitbrain.harness.judging._models.consistency_models import LADDER

if TYPE_CHECKING:
    from splitbrain.harness.contracts._documents.fields import Json

_Count = Annotated[int, Field(ge=0, lt=1 << 63)]
_Node = Annotated[str, Field(pattern=r"^[A-Za-z0-9_.-]+$")]
_Seconds = Annotated[float, Field(ge=0, lt=1 << 63, allow_inf_nan=False)]
_Share = Annotated[float, Field(gt=0, le=1)]

SIDES: tuple[SideName, ...] = get_args(SideName)


def _in_order(models: dict[str, bool | None]) -> dict[str, bool | None]:
    """Leaves out unknown names, so that a stored file cannot put its own text into a table or a claims file."""
    return {rung.name: models[rung.name] for rung in LADDER if rung.name in models}


class RefusedClients(BaseModel):  # type: ignore[explicit-any]  # in Pydantic's base class
    """The longest refusal of writes on one side of a run's faults. `RefusedClientsDocument` describes the fields."""

    model_config = ConfigDict(frozen=True, defer_build=True)

    side: SideName
    nodes: tuple[_Node, ...]
    seconds: _Seconds
    is_open: bool = False
    lasts_until_heal: bool = False

    def to_json(self) -> RefusedClientsDocument:
        return {
            "side": self.side,
            "nodes": list(self.nodes),
            "seconds": self.seconds,
            "is_open": self.is_open,
            "lasts_until_heal": self.lasts_until_heal,
        }


class Impact(BaseModel):  # type: ignore[explicit-any]  # in Pydantic's base class
    """The field `impact` of a run's verdict, and of its line in a campaign's record. None means "not measured".

    Attributes:
        failovers: The number of times that another node took over as the primary.
        outage_s: The longest outage of writes (see `harness.judging._impact.outage`).
        is_outage_open: Whether that outage lasted until the end of the load.
        outage_share: The share of the keys that it affected. None unless other keys were served meanwhile.
        refused_clients: The longest refusal on each side that had one (see `harness.judging._impact.refused_clients`).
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
    refused_clients: tuple[RefusedClients, ...] | None = None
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
        try:
            return None if raw is None else cls.model_validate(raw)
        except ValidationError:
            return None

    def refused_clients_json(self) -> list[RefusedClientsDocument] | None:
        return None if self.refused_clients is None else [refused.to_json() for refused in self.refused_clients]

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
