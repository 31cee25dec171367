# mypy: disallow-any-explicit
"""The situations that an operator asks about. Each is one fault in an otherwise healthy system."""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass

from splitbrain.harness.batch.campaign._search.failover_waits import HELD_S
from splitbrain.harness.contracts._documents.fields import Json, JsonObject
from splitbrain.harness.contracts._documents.run import FaultDocument
from splitbrain.harness.contracts._draws.parameters import ONE_PRIMARY, PRIMARIES

_DOWN_S = 3.0
"""The downtime of any other crash. It is part of the outage, and the shortest with which a run follows the primary."""

_LASTS_S = 5.0
"""The duration of any other fault. It outlasts a request's timeout."""


def _at_one_primary(fault: FaultDocument) -> bool:
    return _aim(fault) in (ONE_PRIMARY, PRIMARIES) and not _at_several_primaries(fault)


def _at_several_primaries(fault: FaultDocument) -> bool:
    """Such a fault has other effects: the primaries of all shards stay connected, or take the quorum with them."""
    if _aim(fault) != PRIMARIES:
        return False
    drops, nodes = fault["resolved"].get("drops"), fault["resolved"].get("nodes")
    if isinstance(drops, dict):  # a node that is cut off alone is the only sender that the others drop
        return all(isinstance(senders, list) and len(senders) > 1 for senders in drops.values())
    return isinstance(nodes, list) and len(nodes) > 1


def _aim(fault: FaultDocument) -> Json:
    return fault["draw"].get("targets") or fault["draw"].get("grudge")


def _at_all_nodes(fault: FaultDocument) -> bool:
    return fault["draw"].get("targets") == "all"


@dataclass(frozen=True, slots=True)
class Situation:
    """A row of the table, and the fault that brings it about.

    Attributes:
        name: Its name in the record, in the JSON document and in the IDs of claims.
        label: Its name in the table.
        family: The fault family, or "" if there is no fault.
        forms: The options of the fault. The situation's runs have one after another.
        awaits_failover: Whether `lasts_s` counts only from the moment at which another node has taken over.
        includes: Whether a fault of the family, from any run, is an instance of the situation.
    """

    name: str
    label: str
    family: str = ""
    forms: Sequence[JsonObject] = ({},)
    lasts_s: float = _LASTS_S
    awaits_failover: bool = False
    includes: Callable[[FaultDocument], bool] = lambda fault: not _at_several_primaries(fault)


def _of_the_primary(name: str, label: str, family: str) -> Situation:
    forms = [{"targets": ONE_PRIMARY}]
    return Situation(name, label, family, forms, HELD_S, awaits_failover=True, includes=_at_one_primary)


NO_FAULT = Situation("no-fault", "no fault")
PRIMARY_KILLED = _of_the_primary("primary-killed", "primary killed", "kill")
PRIMARY_PAUSED = _of_the_primary("primary-paused", "primary paused", "pause")
PRIMARY_CUT_OFF = _of_the_primary("primary-cut-off", "primary cut off", "partition")
FAILOVERS = (PRIMARY_KILLED, PRIMARY_PAUSED, PRIMARY_CUT_OFF)
"""The situations whose rows state the cost of a failover."""

NO_FAILOVER = " (no failover)"
"""The end of such a row's label if none of its runs had one."""

ALL_KILLED = Situation("all-killed", "all nodes killed", "kill", [{"targets": "all"}], _DOWN_S, includes=_at_all_nodes)

# A node that keeps its power would repair the others. The files of the first start are synced, because many systems
# do not sync them, and their loss would hide that of the writes.
POWER_LOSSES = Situation(
    "power-losses",
    "power losses",
    "power",
    [{"targets": "all", "loses": loses, "sync_setup": True} for loses in ("all", "some")],
    _DOWN_S,
)
WRONG_CLOCKS = Situation(
    "wrong-clocks",
    "wrong clocks",
    "clock",
    [
        {"targets": targets, "kinds": ["bump"], "offset": "60s", "direction": direction}
        for targets in (ONE_PRIMARY, "one")
        for direction in ("forward", "backward")
    ],
)
FAILING_DISK = Situation(
    "failing-disk",
    "a failing disk",
    "disk",
    [{"targets": ONE_PRIMARY, "kinds": [kind]} for kind in ("error", "full", "read-only", "hang")],
    HELD_S,
    awaits_failover=True,
)
DAMAGED_FILES = Situation(
    "damaged-files",
    "damaged files",
    "corruption",
    [{"targets": targets, "kinds": [kind]} for targets in (ONE_PRIMARY, "one") for kind in ("flip", "truncate")],
    _DOWN_S,
)
OTHER = Situation("other", "other faults")
"""Any other fault, and any combination of faults."""

ROWS = (
    NO_FAULT,
    PRIMARY_KILLED,
    PRIMARY_PAUSED,
    PRIMARY_CUT_OFF,
    ALL_KILLED,
    POWER_LOSSES,
    WRONG_CLOCKS,
    FAILING_DISK,
    DAMAGED_FILES,
)
"""The situations in the order of the table. `OTHER` follows if a run has had it."""

BY_URGENCY = (
    PRIMARY_CUT_OFF,
    NO_FAULT,
    PRIMARY_KILLED,
    POWER_LOSSES,
    PRIMARY_PAUSED,
    ALL_KILLED,
    FAILING_DISK,
    WRONG_CLOCKS,
    DAMAGED_FILES,
)
"""The situations in the order of their runs. A short campaign reaches those that most often lose writes, and
the run without a fault, which refutes the most models."""

BY_NAME = {situation.name: situation for situation in (*ROWS, OTHER)}


def situation_of(families: Collection[str], applied: Sequence[FaultDocument]) -> str:
    """Returns the name of a run's row, given the families of its plan and its applied faults, or "" if it has none."""
    if not applied:
        return "" if families else NO_FAULT.name
    matching = (
        situation
        for situation in ROWS
        if all(fault["family"] == situation.family and situation.includes(fault) for fault in applied)
    )
    return next(matching, OTHER).name
