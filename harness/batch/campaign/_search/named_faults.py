"""The faults of `--nemesis`, which a campaign must inject before it can pass."""

from __future__ import annotations

from collections.abc import Sequence

from splitbrain.harness.batch._overload.subject import Subject
from splitbrain.harness.batch.campaign._recording.record import NamedFault
from splitbrain.harness.batch.campaign._search.search_space import SearchSpace, expanded_families, nodes_min
from splitbrain.harness.running.planning.plan import Plan, PluginSpec

_UNCLAIMED = "no claim covers it"


def named_faults(
    named: Sequence[str] | None, spaces: Sequence[SearchSpace], subjects: Sequence[Subject]
) -> list[NamedFault]:
    """Returns each named family, once for each target that can have it.

    A family that no target can have is returned with its obstacle, unless it was named only as a member of a group.
    """
    faults: list[NamedFault] = []
    for family in expanded_families(named or ()) or ():
        attempts = [NamedFault(space.target.name, family, _obstacle(space, family)) for space in spaces]
        for subject in subjects:
            is_trigger = any(trigger.family == family for trigger in subject.triggers())
            attempts.append(NamedFault(subject.experiment.plan.target.name, family, "" if is_trigger else _UNCLAIMED))
        possible = [attempt for attempt in attempts if not attempt.obstacle]
        faults += possible or (attempts[:1] if family in (named or ()) else [])
    return list(dict.fromkeys(faults))


def _obstacle(space: SearchSpace, family: str) -> str:
    if not any(family in regime for regimes in space.regimes.values() for regime in regimes):
        return _UNCLAIMED
    nodes = space.bounds.nodes or max(Plan.model_fields["nodes"].default, nodes_min(family))
    return space.refusal(PluginSpec(name=family), nodes)
