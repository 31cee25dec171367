"""The table of what each fault costs: `situations` of `campaign --json`."""

from __future__ import annotations

from typing import NotRequired, TypedDict

from splitbrain.harness.contracts._documents.isolation_table import ProvingRun
from splitbrain.harness.contracts._documents.run import RefusedClientsDocument


class FailoverCell(ProvingRun):
    """The failovers of all runs together. `run` is the one with the most."""

    count: int


class OutageCell(ProvingRun):
    """The longest outage of writes, among the runs that had nothing but this situation's fault, once."""

    seconds: float
    is_lower_bound: bool
    lasts_until_heal: bool
    """Whether writes resumed only after the fault, so that the figure merely says how long that was held."""
    share: NotRequired[float]
    """The share of the keys that the outage affected, if other keys were served meanwhile."""


class RefusalCell(ProvingRun):
    """Whose writes were refused in the worst run that had nothing but this situation's fault, once."""

    sides: list[RefusedClientsDocument]


class LossCell(ProvingRun):
    """The acknowledged writes that were lost in the worst run with a single fault, or else in the worst of all."""

    count: int
    acknowledged: int
    is_lower_bound: bool
    duration_s: NotRequired[float]
    """The longest time for which that run acknowledged writes that it lost around one fault."""
    is_violation: bool
    """Whether a run of the row that lost writes has violated a claim."""


class StrongestModelCell(ProvingRun):
    """The strongest model that a run has tested, and that none has refuted. `run` refutes the next one, if any."""

    model: str | None
    """Null if each model is refuted or undecided."""
    refuted: str | None
    """The weakest model that is refuted."""
    is_undecided: bool
    """Whether a stronger model than `model` was checked without a result."""


class AgreementCell(ProvingRun):
    """Whether the replicas agreed at the end of every run that compared them."""

    agreed: bool
    rival_primaries: NotRequired[list[str]]
    """The nodes that all still acted as the primary at the end of `run`. `agreed` is then false."""


class Remark(ProvingRun):
    """Something else that happened under a fault which no claim covers, such as a node that did not start again."""

    text: str


class SituationRow(TypedDict):
    """What one situation costs a target. A cell is null if no run has measured it."""

    target: str
    situation: str
    label: NotRequired[str]
    """The row's name, which says what was hit, such as "1 of 3 primaries killed"."""
    notes: NotRequired[list[str]]
    """What else a reader of the figures must know about the fault, such as that no failover came."""
    workload: str
    """The workload of the situation's own runs, to which `model` refers."""
    runs: int
    """The runs in which the situation occurred, or 0 if it is not tested."""
    combined_runs: NotRequired[int]
    """The runs that had its fault together with others. They count for the row `other`."""
    obstacle: str
    """The reason why the campaign cannot bring the situation about, or why its attempts had no effect."""
    faults: list[str]
    failovers: FailoverCell | None
    outage: OutageCell | None
    refused_clients: NotRequired[RefusalCell | None]
    lost_writes: LossCell | None
    model: StrongestModelCell | None
    replicas: AgreementCell | None
    remarks: list[Remark]
