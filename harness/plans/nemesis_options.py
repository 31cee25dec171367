"""The options that a plan can give to any nemesis: `roles`, `spare`, `turns`, `lasts` and `trigger`."""

import asyncio
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import replace
from random import Random
from typing import Any, cast

from splitbrain.harness.basics import options, plugins
from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.basics.options import options_of
from splitbrain.harness.basics.plugins import Wrapper
from splitbrain.harness.basics.text import did_you_mean, name_list
from splitbrain.harness.contracts import aimed_faults
from splitbrain.harness.contracts.abilities import AIMED_FAULTS
from splitbrain.harness.contracts.aimed_faults import (
    ANY_POINT,
    FAILED_CALL,
    OF_A_HIT,
    OF_POWER_LOSS,
    POWER_LOSS,
    SUMMARY,
    TRIGGER,
    Repetition,
    Trigger,
    TriggerHit,
    power_loss_survivors,
    triggers_of,
)
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.nemesis import (
    COMMAND,
    ELECTION,
    LED,
    ROLES,
    FaultImpact,
    Nemesis,
    Source,
    TooFewNodes,
)
from splitbrain.harness.contracts.system import System
from splitbrain.harness.contracts.target import Target
from splitbrain.harness.history.faults import (
    Effect,
    Evidence,
    Fault,
    FaultDescription,
    Injection,
    Status,
    description_of,
)
from splitbrain.harness.plans.plan import PluginSpec
from splitbrain.harness.plans.script import TURNS, nodes_called

# The options `lasts` and `trigger`, which change when the faults of any nemesis end and begin.
#
#     {name: power, interval: 3s, lasts: 50ms}
#     {name: power, trigger: {point: any}}
#     {name: partition, trigger: {log: became leader}}
#
# A plugin that has an option of its own with one of these names keeps it.

LASTS = "lasts"
TIMING_OPTIONS = (LASTS, TRIGGER)

_FIELDS = ("point", "outcome", "log", "nodes", "tried", "then", "first_start")
_SELECTORS = ("targets", "grudges")

_INTERVAL_S = 0.5
"""The default time between two hits, as in the sweep of requests."""

DOWNTIME_S, _DURATION_S = 0.05, 1.0
"""The default durations of a hit. A crash does its damage at once, whereas another fault must meet some requests."""

_HOLD_S_MAX = 0.01
"""The longest hold of a node during an injection. A slower one, such as a planned stop, needs the node to run."""

_TRIES_MAX = 10**9


def retimed(given: Mapping[str, Any], accepted: Collection[str], make: Callable[[dict[str, Any]], Nemesis]) -> Any:
    """Makes a plugin that has the options `accepted`, and applies `lasts` and `trigger`. Raises `UsageError`."""
    own = dict(given)
    lasts, trigger = (None if name in accepted else own.pop(name, None) for name in TIMING_OPTIONS)
    if trigger is None:
        return make(own) if lasts is None else _Retimed(make(own), lasts)
    if "interval" in accepted:
        own.setdefault("interval", _INTERVAL_S)
    if "targets" in accepted and not any(map(own.get, _SELECTORS)):
        own["targets"] = "one"
    return _Triggered(make(own), lasts, trigger, own)


class _Retimed(Wrapper[Nemesis]):
    """A nemesis whose scheduled faults last for `mean_duration_s`."""

    def __init__(self, nemesis: Nemesis, lasts: Any) -> None:
        super().__init__(nemesis)
        self.mean_duration_s: float | None = None
        if lasts is not None:
            self.mean_duration_s = options.duration(nemesis.family, LASTS, lasts, min_s=0.001, max_s=86_400)

    def meet(self, target: Target) -> None:
        self.wrapped.meet(target)
        self._check_timing(self.wrapped.draw(Random(0)))

    def unused_options(self, source: Source) -> Mapping[str, str]:
        unused = dict(self.wrapped.unused_options(source))
        if source == "script":
            unused[LASTS] = "among the options of a script's fault: it belongs next to `at`"
        elif source == "test":
            unused[LASTS] = "in a test, whose fault lasts until the test heals it"
        return unused

    def _check_timing(self, draw: Mapping[str, Any]) -> None:
        if draw.get("when") not in (None, ELECTION, COMMAND):
            raise UsageError(f"{self.family}: `{LASTS}` has no effect on faults that follow a schedule of their own")


class _Triggered(_Retimed):
    """A nemesis whose faults begin at a trigger. `given` holds its other options.

    `choose` returns the order for the simulator in the parameter `aim`, unless the fault is a hit already. A fault
    that is no hit has waited in vain, and is skipped.
    """

    def __init__(self, nemesis: Nemesis, lasts: Any, raw: Any, given: Mapping[str, Any]) -> None:
        super().__init__(nemesis, lasts)
        if not isinstance(raw, Mapping) or ("point" in raw) == ("log" in raw):
            raise self._error(f"expected either `point` or `log`, as in {{point: any}}, read {raw!r:.80}")
        if unknown := [name for name in raw if name not in _FIELDS]:
            raise self._error(f"unknown field {unknown[0]!r:.80}: expected {name_list(_FIELDS)}")
        self._point, self._log = raw.get("point", ""), raw.get("log", "")
        if "point" in raw and self._point != ANY_POINT and not aimed_faults.is_point_name(self._point):
            raise self._error(
                f"point: expected `any`, or an event and a file such as 'after-rename CURRENT', read "
                f"{self._point!r:.80}. The events are {', '.join(aimed_faults.POINT_EVENTS)}"
            )
        if "log" in raw and not (isinstance(self._log, str) and self._log and self._log.expandtabs().isprintable()):
            raise self._error(f"log: expected a part of a line, such as 'compacting', read {self._log!r:.80}")
        self._tried = self._rows(raw.get("tried", []))
        self._departures = [self._departure(entry) for entry in _as_list(raw.get("then"))]
        self._includes_first_start = options.flag(self.family, f"{TRIGGER}: first_start", raw.get("first_start", True))
        if "first_start" in raw and self._point != ANY_POINT:
            raise self._error("`first_start` has no effect unless `point` is any")
        self._outcome = raw.get("outcome", "")
        self._check_outcome()
        self._watched = _as_list(raw.get("nodes"))
        self._targets = given.get("targets")
        self._check_beside(given)

    @property
    def needs(self) -> frozenset[str]:
        return self.wrapped.needs | {AIMED_FAULTS}

    def meet_system(self, system: System) -> None:
        self.wrapped.meet_system(system)
        named = {str(name): nodes_called(str(name), system) for name in self._watched}
        if unknown := [name for name, nodes in named.items() if not nodes]:
            raise self._error(f"there is no role or node {unknown[0]!r:.80}: the nodes are {name_list(system.names)}")
        self._watched = [node for nodes in named.values() for node in nodes]

    def unused_options(self, source: Source) -> Mapping[str, str]:
        is_single = (self._tried or self._departures) and source != "schedule"
        single = {TRIGGER: "through `tried` on a single fault: a sweep belongs under `nemeses`"} if is_single else {}
        return {**super().unused_options(source), **single}

    def draw(self, random: Random) -> Mapping[str, Any]:
        return {**self.wrapped.draw(random), "when": TRIGGER}

    async def choose(self, cluster: Cluster, draw: Mapping[str, Any]) -> Mapping[str, Any]:
        if "key" in draw:
            return await self.wrapped.choose(cluster, _of_plugin(draw, cluster.nodes))
        nodes = self._watched or _named_by(self._targets, cluster.nodes) or cluster.nodes
        usual_s = DOWNTIME_S if description_of(self.wrapped).has(Effect.RESTARTS) else _DURATION_S
        repetition = Repetition(self.interval_s, seed=0, tried=self._tried)
        trigger = Trigger(nodes, self._point, self._log, self.family, self.mean_duration_s or usual_s, repetition)
        trigger = replace(trigger, outcomes=self.wrapped.outcomes, outcome=self._outcome)
        return {"aim": replace(trigger, departures=self._departures, includes_first_start=self._includes_first_start)}

    def toll(self, nodes: Sequence[str], draw: Mapping[str, Any]) -> FaultImpact:
        return self.wrapped.toll(nodes, _of_plugin(draw, nodes)) if "key" in draw else FaultImpact()

    async def inject(self, cluster: Cluster, fault: Fault) -> Injection:
        if "key" not in fault.draw:
            return Injection({}, dict.fromkeys(fault.draw["aim"].nodes, Evidence(Status.SKIPPED, why=self._missed())))
        triggers = triggers_of(cluster)
        [hit] = [hit for hit in triggers.hits() if hit.key == fault.draw["key"]]
        limit = asyncio.get_running_loop().call_later(_HOLD_S_MAX, triggers.resume, hit.key)
        injection = await self.wrapped.inject(cluster, replace(fault, draw=_of_plugin(fault.draw, cluster.nodes)))
        limit.cancel()
        triggers.resume(hit.key, is_alone=list(injection.nodes) == [hit.node])
        return self._described(injection, fault, hit)

    async def heal(self, cluster: Cluster, fault: Fault) -> Mapping[str, Evidence]:
        if "key" not in fault.draw:
            return {}
        try:
            return await self.wrapped.heal(cluster, replace(fault, draw=_of_plugin(fault.draw, cluster.nodes)))
        finally:
            triggers_of(cluster).release(fault.draw["key"])

    def _described(self, injection: Injection, fault: Fault, hit: TriggerHit) -> Injection:
        outcome = hit.outcome if hit.node in injection.nodes else ""
        moment = (
            aimed_faults.point_in_words(hit.point, outcome) if hit.point else f"just after `{self._log}` was logged"
        )
        if injection.resolved.get("nodes") == [hit.node]:
            summary = f"the {self.family} fault hit {hit.node} {moment}"
        else:
            moment += f" (on {hit.node})"
            summary = f"the {self.family} fault began {moment}"
        resolved = {"moment": moment, SUMMARY: summary}
        if hit.point:
            resolved |= {"point": hit.point, "point_role": hit.role, "file": hit.file}
        if outcome:
            resolved["outcome"] = outcome
        description = injection.description or description_of(self.wrapped, fault.draw)
        action = description.action or f"Inject {self.family} into {{nodes}}"
        description = replace(description, action=f"{action} {{moment}}")
        return replace(injection, resolved={**injection.resolved, **resolved}, description=description)

    def _missed(self) -> str:
        if self._log:
            return f"`{self._log}` was not logged"
        if self._point == ANY_POINT:
            return "no crash point was hit, because the nodes changed few files or none"
        state = f" with the outcome `{self._outcome}` among those that differ" if self._outcome else ""
        return f"the point `{self._point}` was not reached{state}"

    def _check_timing(self, draw: Mapping[str, Any]) -> None:
        if "when" in draw or "aim" in draw or self.wrapped.block_of:
            raise self._error("these faults already wait for a moment of their own, as with `when` or `aim`")

    def _check_beside(self, given: Mapping[str, Any]) -> None:
        if given.get(TURNS) is not None:
            raise self._error("it cannot be combined with `turns`: give each entry of a script its own options")
        for selector in _SELECTORS:
            if any(group in LED for group in _as_list(given.get(selector))):
                raise self._error(f"`{selector}` cannot depend on the leader, because a held node does not name it")

    def _check_outcome(self) -> None:
        outcomes, is_named = self.wrapped.outcomes, aimed_faults.is_point_name(self._point)
        if outcomes == FAILED_CALL and is_named and not aimed_faults.can_fail(self._point):
            raise self._error(
                f"point: only a write or a sync can fail, as at 'during-sync wal', read {self._point!r:.80}"
            )
        if self._outcome == "":
            return
        if outcomes != POWER_LOSS or not is_named:
            raise self._error("`outcome` needs a named `point`, and a power loss without `loses: all`")
        if not (isinstance(self._outcome, str) and power_loss_survivors(self._outcome)):
            raise self._error(f"outcome: expected one of {', '.join(OF_POWER_LOSS)}, read {self._outcome!r:.80}")

    def _departure(self, raw: Any) -> dict[str, Any]:
        if self._point != ANY_POINT:
            raise self._error("`then` has no effect unless `point` is any")
        if not (isinstance(raw, Mapping) and _is_row({**raw, "hits": {}}) and aimed_faults.is_point_name(raw["point"])):
            example = "{role: db, point: after-sync wal, outcome: names, tried: []}"
            raise self._error(f"then: expected a list of entries such as {example}, read {raw!r:.80}")
        return {**raw, "tried": self._rows(raw.get("tried", []))}

    def _rows(self, raw: Any) -> list[aimed_faults.Row]:
        if raw and self._point != ANY_POINT:
            raise self._error("`tried` has no effect unless `point` is any")
        for row in raw if isinstance(raw, list | tuple) else [None]:
            if not _is_row(row):
                example = "{role: db, point: after-sync wal, hits: {power: 2}}"
                raise self._error(f"tried: expected a list of entries such as {example}, read {row or raw!r:.80}")
        return aimed_faults.merged_points(raw)

    def _error(self, message: str) -> UsageError:
        return UsageError(f"{self.family}: {TRIGGER}: {message}")


def _of_plugin(draw: Mapping[str, Any], nodes: Sequence[str]) -> dict[str, Any]:
    """Returns the parameters of a hit as the plugin knows them. `one` node is the one at the trigger, if it may be."""
    own = {name: value for name, value in draw.items() if name != "when" and name not in OF_A_HIT}
    if own.get("targets") == "one" and draw["trigger_node"] in nodes:
        own["targets"] = [draw["trigger_node"]]
    return own


def _named_by(targets: Any, nodes: Sequence[str]) -> list[str]:
    """Returns the nodes in the option `targets`, unless it also has a group such as `one`."""
    names = [name for choice in _as_list(targets) for name in _as_list(choice)]
    return names if all(name in nodes for name in names) else []


def _as_list(raw: Any) -> list[Any]:
    if raw is None:
        return []
    return list(raw) if isinstance(raw, list | tuple) else [raw]


def _is_row(row: Any) -> bool:
    if not isinstance(row, Mapping) or not isinstance(hits := row.get("hits"), Mapping):
        return False
    has_counts = all(type(count) is int and 0 <= count <= _TRIES_MAX for count in (row.get("seen", 0), *hits.values()))
    return has_counts and all(
        isinstance(name, str) for name in (row.get("role"), row.get("point"), row.get("outcome", ""), *hits)
    )


# Restricts a nemesis to some nodes of a system.
#
# Every nemesis accepts two options. `roles` names the roles to aim at, and `spare` names roles or nodes to leave alone.
# A target can also spare nodes (`SystemNode.spared`). The nemesis then sees a cluster that has only the remaining
# nodes.

SPARE = "spare"
COMMON_OPTIONS = (ROLES, SPARE, TURNS)
"""The options that every nemesis accepts. `harness.plans.nemesis_options` implements the last."""


def aimed(nemesis: Nemesis, system: System, options: Mapping[str, Any]) -> Nemesis:
    """Restricts the nodes that a nemesis may affect. Both `options` and the system description must allow a node.

    Raises `UsageError` for an unknown role or node.
    """
    family = nemesis.family
    nemesis.meet_system(system)
    spared = named_nodes(system, family, SPARE, options.get(SPARE) or [])
    kinds = (family, *description_of(nemesis).like)
    allowed = [node.name for node in system.nodes if not any(map(node.is_spared, kinds)) and node.name not in spared]
    wanted = named_nodes(system, family, ROLES, options[ROLES]) if options.get(ROLES) else allowed
    nodes = [name for name in allowed if name in wanted]
    if nodes == system.names and len(system.roles) == 1:
        return nemesis
    nemesis.isolate_from([name for name in allowed if name not in nodes])
    return cast(Nemesis, Aimed(nemesis, nodes, list(system.roles.values())))


def named_nodes(system: System, family: str, option: str, raw: Any) -> list[str]:
    known = {name: [name] for name in system.names} | {role: nodes for role, nodes in system.roles.items() if role}
    names = raw if isinstance(raw, list) else [raw]
    for name in map(str, names):
        if name not in known:
            raise UsageError(
                f"{family}: {option}: there is no role or node {name!r}: {did_you_mean(name, known)}"
                f"expected one of {name_list(known)}"
            )
    return [node for name in names for node in known[str(name)]]


class Aimed(Wrapper[Nemesis]):
    """A nemesis whose faults affect only `nodes`. `roles` holds the nodes of each role.

    Each fault is recorded with the roles, so that checkers can count majorities from the history alone.
    """

    def __init__(self, nemesis: Nemesis, nodes: Sequence[str], roles: Sequence[Sequence[str]]) -> None:
        super().__init__(nemesis)
        self.nodes = tuple(nodes)
        self._roles = roles

    def check_nodes(self, nodes: Sequence[str]) -> None:
        if not self.nodes:
            raise TooFewNodes(f"{self.wrapped.family} can affect no node: all of its target nodes are spared")
        try:
            self.wrapped.check_nodes(self.nodes)
        except UsageError as problem:
            if len(self.nodes) == len(nodes):
                raise
            raise type(problem)(f"{problem} (the nemesis is limited to {name_list(self.nodes)})") from None

    async def choose(self, cluster: Cluster, draw: Mapping[str, Any]) -> Mapping[str, Any]:
        return await self.wrapped.choose(self._part(cluster), self._restricted(draw))

    def toll(self, nodes: Sequence[str], draw: Mapping[str, Any]) -> FaultImpact:
        return self.wrapped.toll(self.nodes, self._restricted(draw))

    async def setup(self, cluster: Cluster) -> None:
        await self.wrapped.setup(self._part(cluster))

    async def inject(self, cluster: Cluster, fault: Fault) -> Injection:
        injection = await self.wrapped.inject(self._part(cluster), replace(fault, draw=self._restricted(fault.draw)))
        return replace(injection, resolved={**injection.resolved, ROLES: self._roles})

    async def heal(self, cluster: Cluster, fault: Fault) -> Mapping[str, Evidence]:
        return await self.wrapped.heal(self._part(cluster), replace(fault, draw=self._restricted(fault.draw)))

    async def teardown(self, cluster: Cluster) -> None:
        await self.wrapped.teardown(self._part(cluster))

    def _restricted(self, draw: Mapping[str, Any]) -> dict[str, Any]:
        restricted = {**draw, ROLES: self._roles}
        if "primaries" in draw:
            restricted["primaries"] = [node for node in draw["primaries"] if node in self.nodes]
        return restricted

    def _part(self, cluster: Cluster) -> Cluster:
        return cast(Cluster, _Part(cluster, self.nodes))


class _Part(Wrapper[Cluster]):
    """A view of the cluster `whole` that lists only some of its nodes."""

    def __init__(self, whole: Cluster, nodes: Sequence[str]) -> None:
        super().__init__(whole)
        self.whole = whole
        self.nodes = nodes


# A nemesis whose faults have different options, for the option `turns` and for scripts.

TURN = "turn"
"""The parameter of a fault that holds the index of its options."""


class InTurn(Nemesis):
    """A nemesis that passes each fault to one of several nemeses of its family. `order` holds their indices."""

    def __init__(self, nemeses: Sequence[Nemesis], order: Sequence[int]) -> None:
        self.family, self.interval_s = nemeses[0].family, nemeses[0].interval_s
        self.description = description_of(nemeses[0])
        self.load_factor = max(nemesis.load_factor for nemesis in nemeses)
        self.mean_duration_s = nemeses[0].mean_duration_s
        self._nemeses = nemeses
        self._order = order
        self._collect_needs()

    def _collect_needs(self) -> None:
        """Takes the capabilities of all the nemeses. A nemesis may know its own only after it has met the target."""
        self.needs = frozenset().union(*(nemesis.needs for nemesis in self._nemeses))

    def draw(self, random: Random) -> Mapping[str, Any]:
        return self.draw_numbered(random, 1)

    def draw_numbered(self, random: Random, number: int) -> Mapping[str, Any]:
        turn = {TURN: (number - 1) % len(self._order)}
        return {**self._of(turn).draw(random), **turn}

    def describe(self, draw: Mapping[str, Any]) -> FaultDescription:
        return description_of(self._of(draw), draw)

    def meet(self, target: Target) -> None:
        for one in self._nemeses:
            one.meet(target)
        self._collect_needs()

    def check_nodes(self, nodes: Sequence[str]) -> None:
        for one in self._nemeses:
            one.check_nodes(nodes)

    async def choose(self, cluster: Cluster, draw: Mapping[str, Any]) -> Mapping[str, Any]:
        one = self._of(draw)
        return await one.choose(cluster, draw)

    def toll(self, nodes: Sequence[str], draw: Mapping[str, Any]) -> FaultImpact:
        return self._of(draw).toll(nodes, draw)

    async def setup(self, cluster: Cluster) -> None:
        for one in self._nemeses:
            await one.setup(cluster)

    async def inject(self, cluster: Cluster, fault: Fault) -> Injection:
        return await self._of(fault.draw).inject(cluster, fault)

    async def heal(self, cluster: Cluster, fault: Fault) -> Mapping[str, Evidence]:
        return await self._of(fault.draw).heal(cluster, fault)

    async def teardown(self, cluster: Cluster) -> None:
        for one in self._nemeses:
            await one.teardown(cluster)

    def _of(self, draw: Mapping[str, Any]) -> Nemesis:
        return self._nemeses[self._order[int(draw[TURN])]]


# The option `turns`, which gives the faults of one nemesis different options.
#
#     {name: dependency, behaviours: delay, turns: [{callees: db, delay: 1s}, {callees: cache, delay: 200ms}]}
#
# Fault 1 adds the first entry to the nemesis's other options, fault 2 the second, and so on in a cycle. The entry
# depends only on a fault's number, so that removing or moving one fault leaves the others unchanged.

_TURNS_MAX = 1000

_SHARED = ("interval", "when", TURNS)
"""The options that belong to the nemesis's schedule, and not to a fault."""


def configured(nemesis: Nemesis, part: PluginSpec, system: System, make: Callable[[PluginSpec], Nemesis]) -> Nemesis:
    """Applies the options that every nemesis accepts. `nemesis` was made from `part`. Raises `UsageError`."""
    entries = part.options.get(TURNS)
    if entries is None:
        return aimed(nemesis, system, part.options)
    if not (isinstance(entries, list) and 0 < len(entries) <= _TURNS_MAX and all(type(e) is dict for e in entries)):
        raise UsageError(f"{part.name}: turns must be a list of 1 to {_TURNS_MAX} mappings of options, not {entries!r}")
    has_own_lasts = any(LASTS in entry for entry in entries) and _accepts(part.name, LASTS)
    of_schedule = _SHARED if has_own_lasts else (*_SHARED, LASTS)
    if shared := [name for name in of_schedule for entry in entries if name in entry]:
        raise UsageError(f"{part.name}: turns: `{shared[0]}` applies to all faults; set it next to `turns`")
    if "when" in part.options or nemesis.meet_successor is not None:
        raise UsageError(f"{part.name}: `turns` cannot be combined with `when` or an upgrade, which order the faults")
    options = [{**part.options, **entry} for entry in entries]
    distinct = [one for place, one in enumerate(options) if one not in options[:place]]
    made = [aimed(make(PluginSpec(name=part.name, options=one)), system, one) for one in distinct]
    return InTurn(made, [distinct.index(one) for one in options])


def _accepts(family: str, name: str) -> bool:
    return any(option.name == name for option in options_of(plugins.load("nemeses", family)))
