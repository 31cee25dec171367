"""The faults of `--nemesis`, which a campaign must inject before it can pass."""

from __future__ import annotations

from collections.abc import Collection, Sequence

from splitbrain.harness.batch._overload import Subject
from splitbrain.harness.batch.campaign._recording.call import NamedFault
from splitbrain.harness.batch.campaign._search.search_space import SearchSpace, expanded_families, nodes_min
from splitbrain.harness.running.planning.plan import Plan, PluginSpec

_UNCLAIMED = "no claim covers it"


def named_faults(
    named: Sequence[str] | None,
    spaces: Sequence[SearchSpace],
    subjects: Sequence[Subject],
    measured: Collection[str] = (),
) -> list[NamedFault]:
    """Returns each named family, once for each target that can have it.

    A family that no target can have is returned with its obstacle, unless it was named only as a member of a group.
    `measured` are the targets that get a fault even if no claim covers it. It is required unless a group has named it.
    """
    faults: list[NamedFault] = []
    for family in expanded_families(named or ()) or ():
        needs_no_claim = measured if family in (named or ()) else ()
        attempts = [NamedFault(space.target.name, family, _obstacle(space, family, needs_no_claim)) for space in spaces]
        for subject in subjects:
            is_trigger = any(trigger.family == family for trigger in subject.triggers())
            attempts.append(NamedFault(subject.experiment.plan.target.name, family, "" if is_trigger else _UNCLAIMED))
        possible = [attempt for attempt in attempts if not attempt.obstacle]
        faults += possible or (attempts[:1] if family in (named or ()) else [])
    return list(dict.fromkeys(faults))


def _obstacle(space: SearchSpace, family: str, needs_no_claim: Collection[str]) -> str:
    is_claimed = any(family in regime for regimes in space.regimes.values() for regime in regimes)
    if not is_claimed and space.target.name not in needs_no_claim:
        return _UNCLAIMED
    nodes = space.bounds.nodes or max(Plan.model_fields["nodes"].default, nodes_min(family))
    return space.refusal(PluginSpec(name=family), nodes)
