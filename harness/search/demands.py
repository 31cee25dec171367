# mypy: disallow-any-explicit
"""The items of the checklist that follow from the command alone: its claims, and the faults that it names."""

from collections.abc import Collection, Sequence

from splitbrain.harness.basics.plugins import claim_in_words, family_in_words
from splitbrain.harness.plans.plan import Plan, PluginSpec
from splitbrain.harness.search.measuring import workloads_of
from splitbrain.harness.search.overload import Subject
from splitbrain.harness.search.record import ClaimKey, Essential, NamedFault
from splitbrain.harness.search.space import SearchSpace, expanded_families, measures_time, nodes_min

_UNCLAIMED = "no claim covers it"


def of_claim(key: ClaimKey) -> Essential:
    target, workload, claim = key
    return Essential("judged", claim_in_words(claim, target, workload), workload=workload, claim=claim, target=target)


def of_fault(fault: NamedFault, *, is_claimed: bool = True) -> Essential:
    """A fault that no claim covers needs only to take effect."""
    text = family_in_words(fault.family)
    return Essential(
        "judged" if is_claimed else "injected", text, fault.family, obstacle=fault.obstacle, target=fault.target
    )


def of_any_fault(target: str) -> Essential:
    return Essential("injected", "any fault that takes effect, unless you give --nemesis none", target=target)


def required_claims(spaces: Sequence[SearchSpace]) -> list[ClaimKey]:
    """Returns the claims that the campaign's options do not exclude."""
    required = []
    for space in spaces:
        for claim in space.claims:
            usable = {family for families in space.regimes[claim.workload] for family in families}
            is_vacuous = claim.expect.name == "replicas-agree" and space.bounds.nodes == 1
            is_excluded = bool(space.bounds.families) and usable.isdisjoint(claim.nemeses)
            if not (is_vacuous or is_excluded):
                required.append((space.target.name, claim.workload, claim.id))
    return list(dict.fromkeys(required))


def first_claims(spaces: Sequence[SearchSpace]) -> list[ClaimKey]:
    """Returns the required claims of the first workload, which the first runs and the essentials check.

    Claims about time, and those that cover no fault, need mild runs of their own. They count only for a target that has
    no others.
    """
    claims: list[ClaimKey] = []
    for space in spaces:
        need_mild_runs = (claim for claim in space.claims if measures_time(claim) or not claim.nemeses)
        left_out = {(space.target.name, claim.workload, claim.id) for claim in need_mild_runs}
        required = required_claims([space])
        preferred = [claim for claim in required if claim not in left_out] or required
        first = min((workload for _, workload, _ in preferred), key=workloads_of(space).index, default=None)
        claims += [(target, workload, claim) for target, workload, claim in preferred if workload == first]
    return claims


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
