"""The search space of a campaign: the combinations of workload and faults that a target's claims cover.

A campaign combines only faults that a claim covers and the cluster supports, so every run has a claim to check. If
the user requests a fault family that the cluster does not support, the campaign reports an error instead of skipping
the family.
"""

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import product
from typing import Any

from splitbrain.harness.basics.errors import Unsupported, UsageError
from splitbrain.harness.basics.json_types import Json, JsonObject
from splitbrain.harness.contracts.aimed_faults import FAILED_CALL
from splitbrain.harness.contracts.checker import Claim
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.system import NodeService, System, system_of
from splitbrain.harness.contracts.target import Target, Trial
from splitbrain.harness.contracts.workload import LOST_WRITES
from splitbrain.harness.history.faults import Effect, covered_families, covers, installed_description
from splitbrain.harness.plans import capacity
from splitbrain.harness.plans.factories import cluster_class, make, offer_of
from splitbrain.harness.plans.loads import Offer, large_value_workloads
from splitbrain.harness.plans.nemeses import ALL, PACKAGES
from splitbrain.harness.plans.nemesis_options import aimed
from splitbrain.harness.plans.plan import Plan, PluginSpec
from splitbrain.harness.plans.regions import Regions, layout_of, node_count, with_nodes
from splitbrain.harness.plans.targets import defining_option
from splitbrain.harness.search.overload import share_claims
from splitbrain.harness.search.schedule import AT_RANDOM, Alternatives, Episode, RandomSchedule, ScriptedSchedule


class NothingClaimed(UsageError):
    """No claim of a target is within the bounds."""


@dataclass(frozen=True, slots=True)
class Bounds:
    """The settings shared by all runs of a campaign.

    A setting that is None is chosen at random. The workload is chosen at random if `workloads` is empty. `families`
    lists fault families or nemesis packages; an empty tuple disables faults. `time_s` is the load duration.
    `interval_s` is the mean time between nemesis events. `regions` is the field of that name of every plan. `paced`
    lists the fault families whose timing the caller sets in each plan.
    """

    cluster: str = "sim"
    workloads: tuple[str, ...] = ()
    families: tuple[str, ...] | None = None
    nodes: int | None = None
    time_s: float | None = None
    interval_s: float | None = None
    regions: Regions = field(default_factory=dict, hash=False)
    paced: tuple[str, ...] = ()

    def to_json(self) -> dict[str, Json]:
        """Returns the bounds as JSON for the campaign record. Omits settings that the campaign chooses at random."""
        fields: dict[str, Json] = {"cluster": self.cluster, "nodes": self.nodes, "time_s": self.time_s}
        fields |= {"interval_s": self.interval_s}
        fields |= {"workloads": list(self.workloads) or None}
        fields |= {"nemeses": None if self.families is None else list(self.families)}
        fields |= {"regions": {name: region.model_dump() for name, region in self.regions.items()} or None}
        return {name: value for name, value in fields.items() if value is not None}


@dataclass(frozen=True, slots=True, eq=False)
class SearchSpace:
    """The search space of one target.

    `regimes` maps each workload to the sets of fault families that its claims cover, as sorted tuples and without the
    families that cannot be used. `trials` are the target's default tests. `missing` gives the reason why each unusable
    family was left out. `loads` maps each workload to candidate options, and `revealing` to the options that it
    recommends. `recovery_s` is the target's declared recovery time, if any. `variants` are other options of the target,
    under which the same claims hold. `cluster` is the class of the cluster. `system` has the nodes and their roles, if
    the number of nodes is fixed. `detects` maps each workload to the symptoms that it detects well. `claims` are the
    claims that must hold. `can_inject` tells whether a fault is possible with a number of nodes, and `refusal` gives
    the reason if it is not. `admits` tells whether the caller has left open what a fault's options choose.
    `has_capacity` and `of_overload` say what the plans must leave to the search for a tipping point: the target's
    capacity, and its claims about a share. `has_programs` is false if the nodes are Python objects, and `has_promotion`
    is true if the target can promote a standby. `racing` maps a workload to the options with which its requests race
    most. `deletions` has the workloads whose clients can delete keys. `is_database` is true for a bundled real
    database, and for a target whose client is a protocol. `may_reuse_disks` is true if the target leaves that to a
    trial. `has_stated_claims` is true if the user has written the claims, instead of leaving them to the target.
    """

    target: PluginSpec
    bounds: Bounds
    regimes: Mapping[str, Sequence[tuple[str, ...]]]
    trials: Sequence[Trial]
    missing: Mapping[str, str]
    loads: Mapping[str, Sequence[JsonObject]] = field(default_factory=dict)
    recovery_s: float | None = None
    revealing: Mapping[str, Sequence[JsonObject]] = field(default_factory=dict)
    variants: Sequence[JsonObject] = ()
    cluster: type[Cluster] | None = None
    system: System | None = None
    detects: Mapping[str, Collection[str]] = field(default_factory=dict)
    claims: Sequence[Claim] = ()
    is_standalone: bool = False
    reuses_disks: bool = False
    large_values: Sequence[str] = ()
    can_inject: Callable[[PluginSpec, int], bool] = field(default=lambda fault, nodes: True)
    refusal: Callable[[PluginSpec, int], str] = field(default=lambda fault, nodes: "")
    admits: Callable[[PluginSpec], bool] = field(default=lambda fault: True)
    has_capacity: bool = False
    of_overload: Sequence[Claim] = ()
    racing: Mapping[str, JsonObject] = field(default_factory=dict)
    has_programs: bool = False
    has_promotion: bool = False
    deletions: Sequence[str] = ()
    is_database: bool = False
    may_reuse_disks: bool = False
    has_stated_claims: bool = False

    @property
    def runs_programs(self) -> bool:
        """Whether the runs simulate real programs, which takes far more CPU time than simulating Python objects."""
        return self.cluster is not None and self.cluster.is_supervised

    def system_with(self, nodes: int) -> System:
        """Returns the system's nodes and roles. `nodes` applies if their number is not fixed."""
        return self.system or System.of_equals(numbered(nodes))

    def exposed(self, family: str, role: str | None = None) -> int | None:
        """Returns how many nodes a fault family may affect, or None if the number varies. `role` filters the nodes."""
        return _exposed(self.system, family, role) if self.system else None


def _exposed(system: System, family: str, role: str | None = None) -> int:
    kinds = (family, *installed_description(family).like)
    return sum(not any(map(node.is_spared, kinds)) and role in (None, node.role) for node in system.nodes)


def nodes_min(family: str) -> int:
    """Returns the size of the smallest cluster that a campaign chooses for the fault family.

    A pause tests more if a second node responds meanwhile.
    """
    description = installed_description(family)
    return max(description.nodes_min, 2 if description.has(Effect.PAUSES) else 1)


def menu(
    asked: PluginSpec, bounds: Bounds, *, only: Claim | None = None, cluster: PluginSpec | None = None
) -> SearchSpace:
    """Returns a target's search space. `only` replaces its claims and trials, and `cluster` adds the cluster's options.

    Raises `UnknownName`, `Unsupported` or `UsageError` if nothing can be tested within the bounds.
    """
    target: Target = make("targets", asked)
    own_offer = Offer.of(asked, target)
    of_overload = [] if only else share_claims(own_offer.claims)
    others = [claim for claim in own_offer.claims if claim not in of_overload]
    unclaimed = set(bounds.workloads) - {claim.workload for claim in own_offer.claims}
    others += [claim for claim in own_offer.refutable_claims if claim.workload in unclaimed]
    offer = replace(own_offer, claims=[only], trials=()) if only else replace(own_offer, claims=others)
    cluster = cluster or PluginSpec(name=bounds.cluster)
    bounds = replace(bounds, workloads=tuple(map(offer.named, bounds.workloads)))
    if needed := offer.nodes_needed:
        bounds = replace(bounds, nodes=bounds.nodes or needed)
    elif bounds.regions:
        usual = Plan.model_fields["nodes"].default
        bounds = replace(bounds, nodes=bounds.nodes or node_count(bounds.regions) or usual)
    named = None if bounds.families is None else expanded_families(bounds.families)
    for workload in bounds.workloads:
        offer.require(workload, asked.name)
    missing = _missing(target, offer, cluster, named)
    if named and (impossible := [name for name in named if name in missing]):
        raise Unsupported(f"cluster {bounds.cluster} cannot inject {impossible[0]}: {missing[impossible[0]]}")
    is_limited = not only and has_capacity(target, bounds.nodes)
    if is_limited:
        missing["limits"] = "it serves only as a trigger of overload"
    names = target.node_names or numbered(bounds.nodes or 0)
    system = system_of(target, names) if names else None
    if system:
        layout_of(bounds.regions, system)  # reports a wrong layout
    if named is None and system:
        missing |= _too_few_nodes(offer, system)
    claims = {name: _claims(offer, name) for name in bounds.workloads or offer.workloads}
    promised = {name: [covered_families(one.nemeses, named or ()) for one in each] for name, each in claims.items()}
    regimes = {workload: found for workload, sets in promised.items() if (found := _regimes(sets, missing, named))}
    if not regimes:
        raise NothingClaimed(
            f"{asked.name} has no claim for {', '.join(bounds.workloads) or 'any workload'} under "
            f"{', '.join(named or ()) or 'no faults'}: a campaign needs at least one claim"
        )
    trials = offer.trials
    if bounds.nodes == 2:
        trials = tuple(map(_with_default_grudges, trials))
    cluster_type = cluster_class(cluster, target)
    injectable = _Injectable(target, cluster_type.probe(), bounds.regions)
    return SearchSpace(
        asked,
        bounds,
        regimes,
        trials,
        missing,
        loads={workload: loads(target, workload) for workload in regimes},
        recovery_s=target.recovery_s or None,
        revealing={workload: revealing(target, workload) for workload in regimes},
        racing={workload: racing(target, workload) for workload in regimes},
        variants=[one for one in target.variants if _keeps_claims(own_offer, asked, one)],
        cluster=cluster_type,
        system=system,
        detects={workload: detected(workload) for workload in regimes},
        claims=[claim for name in regimes for claim in claims[name]],
        is_standalone=bool(offer.standalone)
        and not bounds.nodes
        and not (only and only.expect.name == "replicas-agree"),
        reuses_disks=bool(target.reuse_disks) and cluster_type.is_supervised,
        may_reuse_disks=target.reuse_disks is None and cluster_type.is_supervised,
        large_values=[name for name in large_value_workloads(target) if name in regimes],
        can_inject=injectable,
        refusal=injectable.refusal,
        has_capacity=is_limited,
        of_overload=of_overload,
        has_programs=not isinstance(target.service, NodeService),
        deletions=target.deletions,
        has_promotion=target.promotion is not None,
        is_database=target.is_database,
        has_stated_claims=_states_claims(asked),
    )


def _states_claims(target: PluginSpec) -> bool:
    description = defining_option(target.options)
    return description is not None and bool(target.options[description].get("claims"))


def has_capacity(target: Target, nodes: int | None) -> bool:
    """Returns whether a target gives a capacity to one of its nodes."""
    names = target.node_names or numbered(nodes or Plan.model_fields["nodes"].default)
    return bool(capacity.of_nodes(system_of(target, names)))


class _Injectable:
    """A function that tells whether the cluster supports a fault, and the target has the nodes that the fault needs."""

    def __init__(self, target: Target, capabilities: Mapping[str, str | None], regions: Regions) -> None:
        self._regions = regions
        self._target = target
        self._capabilities = capabilities
        self._systems: dict[int, System] = {}
        self._refusals: dict[str, str] = {}

    def __call__(self, fault: PluginSpec, nodes: int) -> bool:
        return not self.refusal(fault, nodes)

    def refusal(self, fault: PluginSpec, nodes: int) -> str:
        """Returns the reason why a fault is impossible, or "" if it is possible."""
        key = f"{nodes} {fault.plain()}"
        if key not in self._refusals:
            self._refusals[key] = self._refusal(fault, nodes)
        return self._refusals[key]

    def _refusal(self, fault: PluginSpec, nodes: int) -> str:
        if nodes not in self._systems:
            self._systems[nodes] = system_of(self._target, self._target.node_names or numbered(nodes))
        system = self._systems[nodes]
        try:
            fault = with_nodes(fault, layout_of(self._regions, system), system)
            nemesis = aimed(make("nemeses", fault), system, fault.options)
            nemesis.meet(self._target)
            nemesis.check_nodes(system.names)
        except UsageError as problem:
            return str(problem)
        reasons = (self._capabilities.get(need, "the cluster does not support it") for need in sorted(nemesis.needs))
        return next(filter(None, reasons), "")


def numbered(nodes: int) -> list[str]:
    """Returns the names of the nodes of a target that does not name them."""
    return [f"n{number + 1}" for number in range(nodes)]


def measures_time(claim: Claim) -> bool:
    """Returns whether the claim's verdict depends on how fast the system responds or recovers."""
    return claim.expect.measures_time


def is_timed(claim: Claim) -> bool:
    """Returns whether the claim depends on timing, so that a slow network, slow disk or many clients can violate it."""
    return measures_time(claim) or claim.nemeses.isdisjoint(("pause", "packet"))


def _keeps_claims(offer: Offer, asked: PluginSpec, variant: JsonObject) -> bool:
    """Returns whether the options in `variant` can be added to the user's options without weakening the claims.

    A variant may promise more, unless that depends on timing: a plan's conditions follow from the usual claims.
    Returns False if the target rejects the combination.
    """
    try:
        varied = offer_of(PluginSpec(name=asked.name, options={**variant, **asked.options}))
    except UsageError:
        return False
    usual, others = list(offer.claims), list(varied.claims)
    changed = [claim for claim in (*usual, *others) if (claim in usual) != (claim in others)]
    if any(claim.expect.negated or is_timed(claim) for claim in changed):
        return False
    return all(any(_implies(other, claim) for other in others) for claim in usual)


def _implies(stronger: Claim, claim: Claim) -> bool:
    return stronger.nemeses >= claim.nemeses and replace(stronger, nemeses=claim.nemeses) == claim


def _with_default_grudges(trial: Trial) -> Trial:
    """Returns a copy of a predefined test (trial) that uses the default partition shapes.

    The trial's own shapes may need three nodes, whereas the default shapes also work with two nodes.
    """
    parts = [
        PluginSpec(name=part.name, options={name: value for name, value in part.options.items() if name != "grudges"})
        for part in map(PluginSpec.of, trial.fields.get("nemeses", trial.nemeses))
    ]
    return replace(trial, fields={**trial.fields, "nemeses": parts})


def _claims(offer: Offer, workload: str) -> list[Claim]:
    """Returns the claims about a workload.

    Skips claims that expect a violation (`{not: X}`), because those claims need no runs of their own.
    """
    return [claim for claim in offer.claims if claim.workload == workload and not claim.expect.negated]


def _regimes(
    promised: Sequence[frozenset[str]], missing: Collection[str], named: Collection[str] | None
) -> list[tuple[str, ...]]:
    usable = (
        sorted(family for family in families if family not in missing and (named is None or family in named))
        for families in promised
    )
    faulty = sorted({tuple(families) for families in usable if families})
    if faulty:
        return faulty
    return [()] if promised and not named else []


def _missing(target: Target, offer: Offer, cluster: PluginSpec, named: Collection[str] | None) -> dict[str, str]:
    """Returns the reason why each unusable fault family cannot be injected.

    Only the families in the target's claims and in `named` are considered.
    """
    capabilities = cluster_class(cluster, target).probe()
    if reason := capabilities.get("available"):
        raise Unsupported(f"cluster {cluster.name} cannot be used here: {reason}")
    found = {}
    for family in sorted(_claimed(offer) | set(named or ())):
        nemesis = make("nemeses", PluginSpec(name=family))
        reasons = [
            why for need in sorted(nemesis.needs) if (why := capabilities.get(need, "it does not support this fault"))
        ]
        try:
            nemesis.meet(target)
        except Unsupported as refusal:
            reasons.append(str(refusal))
        if reasons:
            found[family] = reasons[0]
    return found


def _claimed(offer: Offer) -> set[str]:
    return {family for listed in {claim.nemeses for claim in offer.claims} for family in covered_families(listed)}


def _too_few_nodes(offer: Offer, system: System) -> dict[str, str]:
    found = {}
    for family in sorted(_claimed(offer)):
        least, exposed = installed_description(family).nodes_min, _exposed(system, family)
        if len(system.nodes) < least:
            found[family] = f"it needs at least {least} nodes"
        elif exposed < installed_description(family).nodes_min:  # a spared node can respond during a pause
            found[family] = f"the target spares {len(system.nodes) - exposed} of its {len(system.nodes)} nodes"
    return found


def expanded_families(named: Sequence[str]) -> tuple[str, ...] | None:
    """Expands nemesis packages to their fault families. Returns None if all families are requested."""
    if ALL in named:
        return None
    return tuple(dict.fromkeys(family for name in named for family in PACKAGES.get(name, (name,))))


# Variations of a workload's options, from which a campaign chooses the load of each run.

CLIENTS = 5
FAVOURED = 3
"""A workload variant can favour one operation. That operation's weight is multiplied by this factor."""

_COMPLETE_MODELS = ("list-append", "set")
"""The data types that show every lost write. Lists come first, because they also tell the isolation levels apart."""


def loads(target: Target, workload: str) -> list[dict[str, Any]]:
    """Returns sets of workload options that both the workload and the target accept.

    The default options come first. The variants that follow use fewer keys, make one operation more frequent, or change
    the transaction length. No variant adds an operation to the default mix.
    """
    usual = make("workloads", PluginSpec(name=workload), concurrency=CLIENTS)
    keys, mix = usual.keys, usual.mix
    shares = {f: share for f, share in mix.items() if share} if isinstance(mix, Mapping) else {}
    candidates: list[list[dict[str, Any]]] = [
        [{"keys": fewer} for fewer in (keys // 2, keys // 5) if fewer] if isinstance(keys, int) else [],
        [{"mix": {**shares, f: FAVOURED * share}} for f, share in shares.items()],
        [{"length": 2}, {"length": 8}],
    ]
    combined = (a | b | c for a, b, c in product(*([{}, *some] for some in candidates)))
    return [
        options
        for options in combined
        if not options or is_accepted(target, PluginSpec(name=workload, options=options))
    ]


def revealing(target: Target, workload: str) -> list[dict[str, Any]]:
    """Returns the option sets that a workload lists in its attribute `revealing`. Omits sets that the target rejects.

    A workload lists options there if its default load can hide a kind of defect.
    """
    listed = make("workloads", PluginSpec(name=workload), concurrency=CLIENTS).revealing
    return [dict(one) for one in listed if is_accepted(target, PluginSpec(name=workload, options=one))]


def racing(target: Target, workload: str) -> dict[str, Any]:
    """Returns the first option set in a workload's attribute `_racing` that the target accepts, or else none."""
    listed = getattr(make("workloads", PluginSpec(name=workload), concurrency=CLIENTS), "_racing", ())
    return next((dict(one) for one in listed if is_accepted(target, PluginSpec(name=workload, options=one))), {})


def detected(workload: str) -> tuple[str, ...]:
    """Returns the symptoms that a workload lists in its attribute `detects`."""
    return tuple(make("workloads", PluginSpec(name=workload), concurrency=CLIENTS).detects)


def by_sight_of_losses(workloads: Iterable[str]) -> list[str]:
    """Returns workloads in the order in which they show lost writes, the best first. Equals keep their order."""

    def rank(name: str) -> list[bool]:
        model = make("workloads", PluginSpec(name=name), concurrency=CLIENTS).model
        return [*(model == complete for complete in _COMPLETE_MODELS), LOST_WRITES in detected(name)]

    return sorted(workloads, key=rank, reverse=True)


def is_accepted(target: Target, part: PluginSpec, clients: int = CLIENTS) -> bool:
    """Returns whether both the workload and the target accept the workload's options."""
    try:
        made = make("workloads", part, concurrency=clients)
        target.meet(made)
    except UsageError:
        return False
    return True


# Decides which faults a run may have if it is to check a given claim.

_STAND_INS = {"power": "kill", "kill": "power"}
"""The family that replaces another. Both crash a node, at the same moments."""

_POWER_OPTIONS = ("loses", "sync_setup")


@dataclass(frozen=True, slots=True)
class Permitted:
    """The faults that a claim covers, the campaign's options allow, and a cluster of `nodes` nodes supports."""

    space: SearchSpace
    claim: Claim
    nodes: int

    @property
    def workload(self) -> str:
        return self.claim.workload

    def usual_families(self) -> list[str]:
        """Returns the permitted families, without those that are injected only where a schedule names them."""
        usable = {family for families in self.space.regimes[self.workload] for family in families}
        return [family for family in sorted(usable) if covers(self.claim.nemeses, family)]

    def fault_for(self, wanted: PluginSpec) -> PluginSpec | None:
        """Returns the wanted fault, or else its stand-in, or None if neither is permitted."""
        return next(iter(self.faults_among([wanted])), None)

    def faults_among(self, wanted: Alternatives) -> list[PluginSpec]:
        """Returns the permitted ones of some faults. If there is none, returns their permitted stand-ins."""
        return self._filtered(wanted) or self._filtered([_stand_in(fault) for fault in wanted])

    def injectable(self, fault: PluginSpec) -> PluginSpec | None:
        """Returns the fault in a form that the cluster and the target support, whatever the claim says, or None."""
        if fault.name in self.space.bounds.paced:  # the caller has set how long the faults last
            fault = PluginSpec(name=fault.name, options=_without(fault.options, "lasts"))
        if not self.space.admits(fault):
            return None
        options = {name: value for name, value in fault.options.items() if value != []}
        any_size = _without(options, "grudges")  # the defaults fit any size
        forms = (PluginSpec(name=fault.name, options=form) for form in (options, any_size))
        return next((form for form in forms if self.space.can_inject(form, self.nodes)), None)

    def _filtered(self, faults: Alternatives) -> list[PluginSpec]:
        forms = [self.injectable(fault) for fault in faults if all(map(self._allows, _families_in(fault)))]
        return [form for form in forms if form]

    def _allows(self, family: str) -> bool:
        if not covers(self.claim.nemeses, family):
            return False
        if any(family in families for families in self.space.regimes[self.workload]):
            return True
        return self.space.bounds.families is None and installed_description(family).on_request


def _families_in(fault: PluginSpec) -> list[str]:
    """Returns the families that a claim must cover. A failed call ends with a power loss."""
    return [fault.name, "power"] if fault.options.get("kinds") == FAILED_CALL else [fault.name]


def _stand_in(fault: PluginSpec) -> PluginSpec:
    if fault.name not in _STAND_INS:
        return fault
    return PluginSpec(name=_STAND_INS[fault.name], options=_without(fault.options, *_POWER_OPTIONS))


def _without(options: Mapping[str, Any], *names: str) -> dict[str, Any]:
    return {name: value for name, value in options.items() if name not in names}


# Changes to a script, for runs that cannot have it as it is written.


def script_fits(schedule: ScriptedSchedule, bounds: Bounds) -> bool:
    """Returns whether the user has left the times of faults open, and the load long enough for the script."""
    if bounds.interval_s or any(episode.fault.name in bounds.paced for episode in schedule.script):
        return False
    return bounds.time_s is None or all(episode.end_s <= bounds.time_s for episode in schedule.script)


def at_random(schedule: ScriptedSchedule) -> RandomSchedule:
    """Returns a schedule in which a fault of each of the script's families recurs at random times."""
    by_family: dict[str, list[PluginSpec]] = {}
    for episode in schedule.script:
        if not episode.prepares:
            by_family.setdefault(episode.fault.name, []).append(episode.fault)
    return RandomSchedule(
        schedule.name,
        list(by_family.values()),
        about=schedule.about,
        variant=AT_RANDOM,
        load=schedule.load,
        conditions=schedule.conditions,
    )


def with_faults(replacements: Sequence[tuple[Episode, PluginSpec | None]]) -> list[Episode]:
    """Returns a script in which each episode has the fault that it is paired with, in the order of their times.

    An episode without a fault is left out. Later episodes then move up, unless it overlaps one that stays.
    """
    script, saved_s, previous_end_s = [], 0.0, 0.0
    for group in _overlapping(replacements):
        end_s = max(episode.end_s for episode, _ in group)
        kept = [replace(episode, fault=fault, at_s=episode.at_s - saved_s) for episode, fault in group if fault]
        if not kept:
            saved_s += end_s - previous_end_s
        script += kept
        previous_end_s = end_s
    return script


def _overlapping(
    replacements: Sequence[tuple[Episode, PluginSpec | None]],
) -> list[list[tuple[Episode, PluginSpec | None]]]:
    """Groups the episodes so that no two groups overlap in time."""
    groups: list[list[tuple[Episode, PluginSpec | None]]] = []
    end_s = 0.0
    for episode, fault in sorted(replacements, key=lambda pair: pair[0].at_s):
        if not groups or episode.at_s >= end_s:
            groups.append([])
        groups[-1].append((episode, fault))
        end_s = max(end_s, episode.end_s)
    return groups
