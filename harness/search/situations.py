# mypy: disallow-any-explicit
"""The situations that an operator asks about, such as a killed primary, and what a run shows about its own."""

from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Annotated, NamedTuple, Self

from pydantic import BaseModel, ConfigDict, Field

from splitbrain.harness.basics.json_types import Json, JsonObject
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.abilities import STALLS
from splitbrain.harness.contracts.nemesis import ONE_PRIMARY, PRIMARIES
from splitbrain.harness.documents import reading
from splitbrain.harness.history.events import markers
from splitbrain.harness.history.faults import (
    STARTING,
    Effect,
    FaultDocument,
    Status,
    fault_spans,
    installed_description,
    nemesis_ops,
)
from splitbrain.harness.impact.figures import Impact
from splitbrain.harness.search.scripts import HELD_S
from splitbrain.harness.verdicts.crashes import RESTART, errors_by_node
from splitbrain.harness.verdicts.failovers import PRIMARY, waits
from splitbrain.harness.verdicts.models import LADDER, TRANSACTIONAL, implies

if TYPE_CHECKING:
    from splitbrain.harness.history.history import History
    from splitbrain.harness.running.outcome import Outcome


# What really happened when a run tried to bring about its situation.

TEXT_CHARS_MAX = 300

_Text = Annotated[str, Field(max_length=TEXT_CHARS_MAX)]


class Circumstances(BaseModel):  # type: ignore[explicit-any]  # in Pydantic's base class
    """A field of a run's line in the record.

    Attributes:
        primaries: The number of primaries that the target reported, or 0 if it reported none.
        vain_wait_s: The time for which the script's fault waited for a failover that did not come.
        is_promoted: Whether the operator's command promoted a standby.
        problem: The reason why that command failed, or why the fault had no effect.
        missed: The situation that the run would have had if its fault had taken effect.
        combined: The situations of the single faults, in a run that counts as "other faults".
        stayed_down: A sentence about the nodes that a fault stopped, and that never started again.
    """

    model_config = ConfigDict(frozen=True, defer_build=True)

    primaries: int = Field(default=0, ge=0, lt=1 << 31)
    vain_wait_s: Annotated[float, Field(ge=0, lt=1 << 63, allow_inf_nan=False)] | None = None
    is_promoted: bool = False
    problem: _Text = ""
    missed: _Text = ""
    combined: tuple[_Text, ...] = Field(default=(), max_length=100)
    stayed_down: _Text = ""

    @classmethod
    def from_json(cls, raw: Json) -> Self:
        """Returns the defaults for invalid input."""
        return reading.instance(cls, raw) or cls()


# What a finished run contributes to the table. A worker reads it, before the run's directory is removed.


class Observation(NamedTuple):
    """The fields of a run's line in the record that have the same names."""

    impact: Impact | None = None
    situation: str = ""
    is_controlled: bool = False
    is_down_at_heal: bool = False
    circumstances: Circumstances = Circumstances()
    reach: Mapping[str, str] = {}

    @classmethod
    def of(cls, outcome: Outcome) -> Observation:
        applied = [fault for fault in outcome.faults if fault["status"] == Status.APPLIED.value]
        situation = situation_of(outcome.experiment.plan.families, applied)
        if not situation and outcome.impact and outcome.impact.figures.lost_writes:
            situation = OTHER.name  # no fault is known to have taken effect, but the table must not hide the loss
        is_controlled = outcome.experiment.measures_models and _has_only_its_fault(outcome, situation)
        is_down_at_heal = is_controlled and _is_down_at_heal(outcome, applied)
        circumstances = _circumstances(outcome, situation, applied)
        if outcome.history is not None:
            circumstances = circumstances.model_copy(update={"stayed_down": stayed_down(outcome.history)})
        return cls(_impact(outcome), situation, is_controlled, is_down_at_heal, circumstances, _reach(outcome, applied))


def _reach(outcome: Outcome, applied: Sequence[FaultDocument]) -> dict[str, str]:
    """Tells a blackout from a crash that the other replicas should have covered. Only a run with harm needs that."""
    nodes = len(outcome.experiment.plan.node_names)
    is_harmed = outcome.verdict is Verdict.FAIL or (outcome.impact and outcome.impact.figures.lost_writes)
    reach = {}
    for family in {fault["family"] for fault in applied} if is_harmed and nodes > 1 else ():
        hits = [fault["nodes"] for fault in applied if fault["family"] == family]
        if not installed_description(family).has(Effect.RESTARTS):
            continue
        if any(len(hit) == nodes for hit in hits):
            reach[family] = "all nodes at once"
        elif 0 < 2 * len({node for hit in hits for node in hit}) < nodes:
            reach[family] = "a minority"
    return dict(sorted(reach.items()))


def _circumstances(outcome: Outcome, situation: str, applied: Sequence[FaultDocument]) -> Circumstances:
    families, history = outcome.experiment.plan.families, outcome.history
    if not situation and outcome.faults:
        missed = situation_of(families, outcome.faults)
        return Circumstances(missed=missed, problem=outcome.faults[0]["why"][:TEXT_CHARS_MAX])
    if situation == OTHER.name:
        return Circumstances(combined=tuple(sorted({situation_of(families, [fault]) for fault in applied})))
    if history is None or not applied:
        return Circumstances()
    first_report = next(iter(markers(history, PRIMARY)), None)
    ended = waits(history)
    awaiting = outcome.experiment.planned.awaiting_failovers
    vain = next((wait for wait in ended if wait.fault in awaiting and wait.is_in_vain), None)
    return Circumstances(
        primaries=len(first_report.value.get("primaries", ())) if first_report else 0,
        vain_wait_s=round(vain.seconds, 1) if vain else None,
        is_promoted=any(wait.is_promoted for wait in ended),
        problem=vain.problem[:TEXT_CHARS_MAX] if vain else "",
    )


def stayed_down(history: History) -> str:
    """Names the nodes whose last start after a fault failed, with the first one's reason. Returns "" if none did."""
    healed = {index: fault for fault in fault_spans(history) if fault.has(*STARTING) for index in fault.ops}
    reasons: dict[str, str] = {}
    for op in nemesis_ops(history):
        is_heal = op.index in healed and op.f.startswith("stop-")
        if not (is_heal or op.f == RESTART) or not isinstance(op.value, Mapping):
            continue
        for node, evidence in (op.value.get("nodes") or {}).items():
            if evidence["status"] == Status.APPLIED:
                reasons.pop(node, None)
            elif evidence["status"] == Status.INDETERMINATE and is_heal:
                reasons[node] = evidence.get("why", "")
        reasons |= errors_by_node(op.error, healed[op.index]) if is_heal else {}
    if not reasons:
        return ""
    reason = next(iter(reasons.values())).partition("\n")[0]
    return (f"{', '.join(sorted(reasons))} did not start again" + f": {reason}" * bool(reason))[:TEXT_CHARS_MAX]


def _has_only_its_fault(outcome: Outcome, situation: str) -> bool:
    """Returns whether a run had the situation's fault once, for the usual time. Another time means another outage."""
    plan = outcome.experiment.plan
    if situation in ("", NO_FAULT.name):
        return bool(situation)
    return [entry.lasts for entry in plan.script] == [BY_NAME[situation].lasts_s]


def _is_down_at_heal(outcome: Outcome, applied: Sequence[FaultDocument]) -> bool:
    """Returns whether the longest outage had not ended when the fault did."""
    facts = outcome.impact.facts if outcome.impact else None
    outage = facts.outage if facts else None
    return outage is not None and any(outage.is_unresolved_at(fault["end_ns"]) for fault in applied)


def _impact(outcome: Outcome) -> Impact | None:
    """A run of the search does not measure models. Those that it has refuted anyway must not be shown as kept."""
    if outcome.impact is None:
        return None
    figures = outcome.impact.figures
    if outcome.experiment.plan.cluster.options.get(STALLS):  # its pauses are those of the simulator
        figures = figures.model_copy(update={"outage_s": None, "refused_clients": None})
    if figures.models:
        return figures
    violated = [claim.expect for claim in outcome.claims if claim.verdict is Verdict.FAIL]
    refuted = [rung for rung in LADDER if not rung.needs_losses and any(name in violated for name in rung.checkers)]
    facts = outcome.impact.facts
    if facts and outcome.isolation and outcome.experiment.workload.model in TRANSACTIONAL:  # these are checked already
        ladder = facts.ladder
        refuted += [rung for rung in ladder.rungs if rung.is_isolation and ladder.checked(rung).verdict is Verdict.FAIL]
    names = [rung.name for rung in LADDER if rung in refuted or any(implies(rung, weaker) for weaker in refuted)]
    return figures.model_copy(update={"models": dict.fromkeys(names, False)})


# The situations that an operator asks about. Each is one fault in an otherwise healthy system.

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

    @property
    def families(self) -> tuple[str, ...]:
        return (self.family,) if self.family else ()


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
