"""Creates the nemeses of a plan from its nemesis packages, its fault families and its script."""

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from random import Random
from typing import Any, cast

from splitbrain.harness.basics import plugins
from splitbrain.harness.basics.errors import UnknownName, Unsupported, UsageError
from splitbrain.harness.basics.text import name_list, no_such
from splitbrain.harness.basics.units import format_duration
from splitbrain.harness.contracts.aimed_faults import AT_REQUEST, TRIGGER
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.nemesis import PRIMARIES, Nemesis, TooFewNodes, opening_draw
from splitbrain.harness.contracts.system import Layout, NodeService, System, system_of
from splitbrain.harness.contracts.target import Target
from splitbrain.harness.contracts.workload import traits_of
from splitbrain.harness.history.faults import covered_families, installed_description
from splitbrain.harness.plans import nemesis_options, regions
from splitbrain.harness.plans.loads import Offer
from splitbrain.harness.plans.nemesis_options import DOWNTIME_S, LASTS, TURN, InTurn, aimed
from splitbrain.harness.plans.plan import Plan, PluginSpec
from splitbrain.harness.plans.regions import layout_of, with_nodes
from splitbrain.harness.plans.script import TURNS, Entry, by_id, number_of, with_present_nodes

MakeNemesis = Callable[[PluginSpec], Nemesis]


def nemeses_of(plan: Plan, system: System, layout: Layout, make: MakeNemesis) -> Iterator[tuple[Nemesis, Nemesis]]:
    """Yields, for each fault family, its plugin and the nemesis that a run calls. Raises `UsageError`."""
    listed = {part.name: part for part in plan.nemeses}
    script = by_id(plan.script)
    for entry in script.values():
        _check(entry, plan, _shared(listed, entry.family))
    for family in plan.families:
        own = {number_of(id): entry for id, entry in script.items() if entry.family == family}
        if own:
            faults = _faults(own, _shared(listed, family), system, layout, make)
            yield next(iter(faults.values())).plugin, cast(Nemesis, _Scripted(faults, system))
        else:
            part = regions.with_nodes(listed[family], layout, system)
            plugin = make(part)
            yield plugin, nemesis_options.configured(plugin, part, system, make)


def _shared(listed: Mapping[str, PluginSpec], family: str) -> Mapping[str, Any]:
    """Returns the options that the field `nemeses` gives to all entries of a family."""
    return listed[family].options if family in listed else {}


def _check(entry: Entry, plan: Plan, shared: Mapping[str, Any]) -> None:
    if entry.at >= plan.time + plan.extend:
        raise entry.error(f"the load ends after {format_duration(plan.time)}: lower `at`, or raise `time`")
    if TURNS in shared or TURNS in entry.options:
        raise entry.error("`turns` cannot be combined with a script: give each entry its own options")
    if entry.until and not traits_of(plan.workload.name).has_clients:
        raise entry.error(
            f"`until` needs a workload with clients, not {plan.workload.name}: remove it, and raise `lasts`"
        )
    options = {**shared, **entry.options}
    if plan.failover_waits and (TRIGGER in options or options.get("when") == AT_REQUEST):
        raise entry.error("a fault at a request or a crash point cannot be combined with `until`: use two plans")


@dataclass(frozen=True, slots=True)
class _Fault:
    """An entry with its nemesis. Entries with equal options share the nemesis, which may keep state between faults."""

    entry: Entry
    options: Mapping[str, Any]
    plugin: Nemesis
    nemesis: Nemesis


def _faults(
    entries: Mapping[int, Entry], shared: Mapping[str, Any], system: System, layout: Layout, make: MakeNemesis
) -> dict[int, _Fault]:
    faults: dict[int, _Fault] = {}
    for number, entry in entries.items():
        with entry.blamed():
            plugins.load("nemeses", entry.family)  # reports an unknown name
            part = PluginSpec(name=entry.family, options={**shared, **entry.options})
            options = with_present_nodes(regions.with_nodes(part, layout, system).options, system)
        if twin := next((fault for fault in faults.values() if fault.options == options), None):
            faults[number] = _Fault(entry, options, twin.plugin, twin.nemesis)
            continue
        with entry.blamed():
            plugin = make(PluginSpec(name=entry.family, options=options))
            if faults and plugin.meet_successor is not None:
                raise UsageError("all steps of an upgrade need the same options")
            faults[number] = _Fault(entry, options, plugin, aimed(plugin, system, options))
    return faults


class _Scripted(InTurn):
    """The nemesis of a family in a script. `faults` holds its entries by their numbers.

    It draws the same parameters as a nemesis whose `turns` are the options of the entries.
    """

    def __init__(self, faults: Mapping[int, _Fault], system: System) -> None:
        self._faults, self._system = faults, system
        self._first = next(iter(faults))
        distinct = {id(fault.nemesis): fault.nemesis for fault in faults.values()}
        super().__init__(list(distinct.values()), ())

    def draw_numbered(self, random: Random, number: int) -> Mapping[str, Any]:
        known = number if number in self._faults else self._first
        fault = self._faults[known]
        if len(self._nemeses) > 1:
            drawn = {**fault.nemesis.draw(random), TURN: known - 1}
        else:
            drawn = dict(draw_for_number(fault.nemesis, random, number))
        if fault.entry.draw is None:
            return drawn
        return repeated_draw(drawn, with_present_nodes(fault.entry.draw, self._system))

    def meet(self, target: Target) -> None:
        for fault in self._faults.values():
            with fault.entry.blamed():
                fault.nemesis.meet(target)
        self._collect_needs()

    def check_nodes(self, nodes: Sequence[str]) -> None:
        for fault in self._faults.values():
            with fault.entry.blamed():
                fault.nemesis.check_nodes(nodes)
                if fault.entry.draw is not None:
                    check_draw(with_present_nodes(fault.entry.draw, self._system), fault.nemesis, nodes)

    def _of(self, draw: Mapping[str, Any]) -> Nemesis:
        return self._faults[int(draw[TURN]) + 1 if TURN in draw else self._first].nemesis


# Nemesis packages: names that stand for several fault families in a plan.
#
#     nemeses: [standard]                             # partition, kill, pause, clock
#     nemeses: [{name: all, interval: 5s}, {name: kill, targets: majority}]
#
# The options of a package apply to each member, unless the plan has a separate entry for that member. `all` selects
# every installed family that the cluster and the target support. If the plan has no expectations, `all` selects only
# the families that the target's claims cover. A family that is injected only on request is selected only if a claim
# lists it. The stored plan lists the individual families, so that the run can be replayed on another machine.

PACKAGES: Mapping[str, tuple[str, ...]] = {
    "standard": ("partition", "kill", "pause", "clock"),
    "process": ("kill", "pause"),
    "network": ("partition", "packet"),
    "storage": ("disk", "power"),
}

ALL = "all"

Make = Callable[[str, Any], Any]


def check_nemesis_names(plan: Plan) -> None:
    """Raises `UnknownName` if a nemesis of the plan is neither installed nor a package."""
    known = {*plugins.names("nemeses"), *PACKAGES, ALL}
    if unknown_names := [part.name for part in plan.nemeses if part.name not in known]:
        raise UnknownName(no_such("nemesis", unknown_names[0], known))


def expand_packages(plan: Plan, target: Target, cluster: type[Cluster], make: Make) -> Plan:
    """Returns the plan with each nemesis package replaced by its members.

    Raises `UnknownName` for an unknown nemesis, and `UsageError` if a member rejects an option or if `all` selects no
    family.
    """
    check_nemesis_names(plan)
    if not any(part.name in PACKAGES or part.name == ALL for part in plan.nemeses):
        return plan
    alone = {part.name: part for part in plan.nemeses if part.name not in PACKAGES and part.name != ALL}
    parts: dict[str, PluginSpec] = {}
    for part in plan.nemeses:
        if part.name == ALL:
            members: Collection[str] = _possible(part, plan, target, cluster, make)
        else:
            members = PACKAGES.get(part.name, (part.name,))
        for name in members:
            parts.setdefault(name, alone.get(name) or part.model_copy(update={"name": name}))
    return plan.model_copy(update={"nemeses": list(parts.values())})


def _possible(part: PluginSpec, plan: Plan, target: Target, cluster: type[Cluster], make: Make) -> list[str]:
    capabilities = cluster.probe()
    claims = Offer.of(plan.target, target).claims_for(plan.workload.name)
    claimed = {family for claim in claims for family in covered_families(claim.nemeses)}
    system = system_of(target, plan.node_names)
    layout = layout_of(plan.regions, system, needs_round_trips=False)
    found = []
    for name in plugins.names("nemeses"):
        description = installed_description(name)
        if plan.nodes < description.nodes_min or (name not in claimed and (description.on_request or not plan.expect)):
            continue
        member = with_nodes(part.model_copy(update={"name": name}), layout, system)
        nemesis = aimed(make("nemeses", member), system, member.options)
        if any(capabilities.get(need, "unknown") for need in nemesis.needs) or not _applies(nemesis, target, plan):
            continue
        found.append(name)
    if not found:
        raise UsageError(
            f"`nemeses: all` selects nothing: none of the faults that {plan.cluster.name} supports is covered by "
            f"a claim of {target.name}; see `splitbrain doctor`, or set `expect`"
        )
    return found


def _applies(nemesis: Any, target: Target, plan: Plan) -> bool:
    try:
        nemesis.meet(target)
        nemesis.check_nodes(plan.node_names)
    except Unsupported, TooFewNodes:
        return False
    return True


# The field `draw` of an entry, which repeats the random parameters that a fault had in an earlier run.
#
# The seed cannot do that: naming the nodes of a fault changes its options, and with them all its random choices.

_FROM_OPTIONS = ("targets", "grudge", "when", "number", TURN)
"""The parameters that follow from an entry's options and position, and that `draw` therefore omits."""

_SAMPLES = 2000
"""The number of draws with which a recorded one is compared. It finds a kind of fault that one draw in 200 has."""

_SAMPLES_OF_A_CONSTANT = 30
"""A parameter that has one value in this many draws is taken to be set by an option."""


def draw_for_number(nemesis: Nemesis, random: Random, number: int) -> Mapping[str, Any]:
    """Draws the parameters of a fault as a schedule does."""
    return opening_draw(nemesis, random) if number == 1 else nemesis.draw(random)


def draw_to_record(draw: Mapping[str, Any]) -> dict[str, Any]:
    return {name: value for name, value in draw.items() if name not in _FROM_OPTIONS}


def repeated_draw(drawn: Mapping[str, Any], recorded: Mapping[str, Any]) -> dict[str, Any]:
    """Returns the recorded parameters, with the choice of nodes from a new draw."""
    return {name: value for name, value in drawn.items() if name in _FROM_OPTIONS} | dict(recorded)


def check_draw(recorded: Mapping[str, Any], nemesis: Nemesis, nodes: Sequence[str]) -> None:
    """Raises `UsageError` unless the nemesis could have drawn the recorded parameters."""
    parameters = dict(recorded)
    leaders = parameters.pop(PRIMARIES, [])
    for node in leaders if isinstance(leaders, list) else [leaders]:
        if node not in nodes:
            raise UsageError(f"there is no node {node!r}: the nodes are {name_list(nodes)}")
    alike = _alike(parameters, nemesis)
    if not alike:
        raise UsageError(f"its options cannot produce the draw {parameters!r:.200}: correct or remove `draw`")
    for name, value in parameters.items():
        is_constant = len(alike) == _SAMPLES_OF_A_CONSTANT and all(draw[name] == alike[0][name] for draw in alike)
        if is_constant and value != alike[0][name]:
            raise UsageError(f"its options set {name} to {alike[0][name]}, not to {value}: correct or remove `draw`")


def _alike(parameters: Mapping[str, Any], nemesis: Nemesis) -> list[dict[str, Any]]:
    """Returns some draws that have the same parameters, with equal words and values of the same kinds."""
    random, wanted, alike = Random(0), _outline(parameters), []
    for _ in range(_SAMPLES):
        draw = draw_to_record(nemesis.draw(random))
        if _outline(draw) == wanted:
            alike.append(draw)
        if len(alike) == _SAMPLES_OF_A_CONSTANT:
            break
    return alike


def _outline(draw: Mapping[str, Any]) -> dict[str, Any]:
    return {name: _kind(value) for name, value in draw.items()}


def _kind(value: Any) -> Any:
    if isinstance(value, int | float):
        return float
    if isinstance(value, Mapping):
        return dict
    return list if isinstance(value, list | tuple) else value


# Shortens the crashes of a single simulated server that has several kinds of them.
#
# By default, each nemesis keeps its node down for half of the time, in which the faults of the others are skipped. A
# short run would often have its only kill while the power is off. A lone server's downtime itself tests nothing.

_CRASHES = frozenset({"kill", "power"})
_TIMING = frozenset({"interval", LASTS, "when", "turns", "trigger"})


def has_lone_crashes(plan: Plan) -> bool:
    """Returns whether a single simulated node has several kinds of crash, whose timing the plan leaves open."""
    if plan.nodes != 1 or plan.cluster.name != "sim" or plan.timed_faults:
        return False
    crashes = [fault for fault in plan.nemeses if fault.name in _CRASHES]
    return len(crashes) > 1 and not any(fault.options.keys() & _TIMING for fault in crashes)


def with_short_crashes(plan: Plan, target: Target) -> Plan:
    """Returns the plan from which the nemeses are made. Any timing that the plan states is kept."""
    is_program = not isinstance(getattr(target, "service", None), NodeService)
    if not (is_program and has_lone_crashes(plan)):
        return plan
    nemeses = [
        PluginSpec(name=fault.name, options=fault.options | {LASTS: DOWNTIME_S}) if fault.name in _CRASHES else fault
        for fault in plan.nemeses
    ]
    return plan.model_copy(update={"nemeses": nemeses})
