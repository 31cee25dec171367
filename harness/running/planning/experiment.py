"""Creates the plugins that a plan names, and checks that they are compatible before anything starts.

All usage errors are detected at this stage: unknown names and options, faults that the cluster cannot inject, and
expectations that no checker supports. `resolve` depends only on the plan, so a stored run can also be judged on another
machine. Only the nemesis package `all` depends on the machine, and a stored plan never contains `all`. `admit` checks
the current machine. Any later failure is caused by the harness or the target.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import Any, cast

from splitbrain.harness.clusters.two_versions import TwoVersions
from splitbrain.harness.contracts import options, plugins
from splitbrain.harness.contracts._layout import DelaysLinks, FollowsLayout, Layout
from splitbrain.harness.contracts.checker import Budget, ReadsLogs
from splitbrain.harness.contracts.claims import Claim
from splitbrain.harness.contracts.cluster import ChecksOptions, Cluster, HasKinds, SupervisedCluster
from splitbrain.harness.contracts.command_suite import HasCommandSuite
from splitbrain.harness.contracts.errors import Unsupported, UsageError
from splitbrain.harness.contracts.faults import family_of
from splitbrain.harness.contracts.faults.description import STOPPING, Effect, description_of
from splitbrain.harness.contracts.nemesis import AlwaysSkipped, ChecksNodes, MeetsTarget, Nemesis
from splitbrain.harness.contracts.randomness import BranchingStreams, Streams
from splitbrain.harness.contracts.service import system_of
from splitbrain.harness.contracts.suggestions import did_you_mean, listed
from splitbrain.harness.contracts.system import System
from splitbrain.harness.contracts.target import LineService, MeetsWorkload, Target, optional
from splitbrain.harness.contracts.units import duration_s
from splitbrain.harness.contracts.versions import Upgrades
from splitbrain.harness.contracts.workload import Workload
from splitbrain.harness.judging import judge
from splitbrain.harness.judging._pass_rule.planned import Planned
from splitbrain.harness.running.planning import (
    _fixed_load,
    _narrower_workloads,
    _regions,
    aiming,
    large_values,
    nemesis_packages,
    target_files,
)
from splitbrain.harness.running.planning._script import nemeses as planned_nemeses
from splitbrain.harness.running.planning._script.entries import by_id
from splitbrain.harness.running.planning._secrets import unmasked
from splitbrain.harness.running.planning._secrets.confidential import Confidential
from splitbrain.harness.running.planning._secrets.withholding import SECRETS
from splitbrain.harness.running.planning.plan import Plan, PluginSpec
from splitbrain.harness.running.planning.successor import successor_of

LOCAL = "local"
"""The name of the cluster that runs only Maelstrom nodes. Such nodes communicate on standard input and output."""

FOR_LINES = ("sim", LOCAL, "process")
"""The clusters that can run Maelstrom nodes."""


@dataclass(frozen=True, slots=True)
class Experiment:
    """The plan and plugins of one run.

    `cluster(run_id)` creates the cluster object, but does not create the nodes yet. `streams` are the random streams
    for faults. `load_streams` are the random streams for everything else.
    """

    plan: Plan
    target: Target
    workload: Workload
    nemeses: Sequence[Nemesis]
    claims: Sequence[Claim]
    streams: Streams
    load_streams: Streams
    cluster: Callable[[str], Cluster]
    cluster_class: type[Cluster]
    inspect: Callable[[Cluster], Awaitable[None]] | None = None
    """A function that may examine the cluster when the load has ended. It is not called inside a supervisor."""
    message_log: Path | None = None
    """A file in which a simulation of real programs logs its messages, so that a failed run needs no replay."""

    @property
    def budget(self) -> Budget:
        return Budget(self.plan.budget.check, self.plan.budget.memory)

    @property
    def system(self) -> System:
        """The roles of the plan's nodes."""
        return system_of(self.target, self.plan.node_names)

    @property
    def layout(self) -> Layout:
        """The regions of the plan's nodes and of their clients."""
        return _regions.layout_of(self.plan.regions, self.system, needs_round_trips=False)

    @property
    def planned(self) -> Planned:
        """The facts of the plan that the rule for a pass needs."""
        listed = self.plan.families if self.plan.faults else set(map(family_of, self.plan.timed_faults))
        scripted = [id for id in by_id(self.plan.script) if not self.plan.faults or id in self.plan.faults]
        return Planned(list(self.system.roles.values()), listed, marks_end=True, scripted=scripted)

    @property
    def confidential(self) -> Confidential:
        """The secrets that must not be stored."""
        return secrets_of(self.plan)

    def judge(self, history: Any, logs: Path | None = None) -> list[judge.ClaimVerdict]:
        """Judges every claim of the experiment from the stored history and node logs, with their secrets restored."""
        masks = self.confidential.masks
        reads_logs = any(_may_read_logs(claim.expect.name) for claim in self.claims)
        with unmasked.logs(logs if reads_logs else None, masks) as original_logs:
            verdicts = judge.judge(
                unmasked.history(history, masks),
                self.claims,
                workload=self.workload,
                families=self.plan.families,
                checkers=checker_factory,
                budget=self.budget,
                logs=original_logs or logs,
                planned=self.planned,
            )
        return [unmasked.masked_again(verdict, masks) for verdict in verdicts]


def _may_read_logs(checker: str) -> bool:
    factory = checker_factory(checker) if checker in plugins.names("checkers") else None
    return not isinstance(factory, type) or issubclass(factory, ReadsLogs)


def checker_factory(name: str) -> Callable[..., Any]:
    """Returns the factory of the named checker. Raises `UnknownName`."""
    factory: Callable[..., Any] = plugins.load("checkers", name)
    return factory


def resolve(plan: Plan) -> Experiment:
    """Loads and creates every plugin of a plan.

    Raises `UsageError` for an invalid plan. The error's `fields` attribute names the invalid plan fields.
    """
    with _about("target"):
        target: Target = make("targets", plan.target)
    plan = _narrower_workloads.widened(plan, target)
    if (names := list(optional(target, "node_names") or ())) != list(plan.names):
        plan = plan.model_copy(update={"names": names})
    with _about("cluster"):
        found: Any = cluster_class(plan.cluster, target)
        if isinstance(found, ChecksOptions):
            found.check_options(plan.node_names, plan.cluster.options)
    _check_cluster(plan, target)
    with _about("target"):
        system = system_of(target, plan.node_names)
    layout = _layout(plan, system, found)
    if layout and isinstance(target, FollowsLayout):
        target = target.for_layout(layout, plan.target.options)
    with _about("nemeses"):
        plan = nemesis_packages.expand(plan, target, found, make)
    for field, fault in [*(("faults", id) for id in plan.faults), *(("fault_times", id) for id in plan.fault_times)]:
        if family_of(fault) not in plan.families:
            raise UsageError(
                f"{field}: {fault} does not match any nemesis of this plan; its nemeses are {listed(plan.families)}"
            )
    with _about("workload"):
        plan, workload = _with_workload(plan, layout, system, found)
    if plan.workload.name not in target.workloads:
        with _about("workload", "target"):
            raise Unsupported(
                f"target {plan.target.name!r} has no client for workload {plan.workload.name!r}: "
                f"{did_you_mean(plan.workload.name, target.workloads)}it has {listed(target.workloads)}"
            )
    if plan.value_size:
        with _about("value_size", "workload"):
            large_values.require(target, plan.workload.name)
    if isinstance(target, MeetsWorkload):
        with _about("workload", "target"):
            target.meet(workload)
    with _about("nemeses", "target"):
        created = list(planned_nemeses.of_plan(plan, system, layout, partial(make, "nemeses")))
        made, nemeses = [plugin for plugin, _ in created], [nemesis for _, nemesis in created]
        for nemesis in nemeses:
            if isinstance(nemesis, MeetsTarget):
                nemesis.meet(target)
        successor = None
        if upgrades := next((one for one in made if isinstance(one, Upgrades)), None):
            upgrades.meet_successor(successor := successor_of(plan, target, upgrades, partial(make, "targets")))
    with _about("expect"):
        claims = claims_of(plan, target)
        judge.validate(claims, workload, checker_factory)
    load = (BranchingStreams if plan.branch else Streams)(plan.seed if plan.load_seed is None else plan.load_seed)

    def cluster(run_id: str) -> Cluster:
        def with_nodes(nodes: Sequence[str]) -> Any:
            created = call(found, plan.cluster, nodes=nodes, streams=load, run_id=run_id)
            if isinstance(created, DelaysLinks) and (delays := layout.delays_ms()):
                created.delay_links(delays)
            return created

        nodes = plan.node_names
        return cast(Cluster, TwoVersions(with_nodes, nodes, successor) if successor else with_nodes(nodes))

    return Experiment(plan, target, workload, nemeses, claims, Streams(plan.seed), load, cluster, found)


def _layout(plan: Plan, system: System, cluster: type[Cluster]) -> Layout:
    """Checks and returns the plan's layout. On a real network, the regions are only labels."""
    is_real = getattr(cluster, "has_real_network", False)
    layout = _regions.layout_of(plan.regions, system, needs_round_trips=not is_real)
    if layout.delays_ms() and not is_real and not issubclass(cluster, DelaysLinks):
        with _about("cluster", "regions"):
            raise Unsupported(f"cluster {plan.cluster.name} cannot delay the links between regions: use --cluster sim")
    return layout


def _with_workload(plan: Plan, layout: Layout, system: System, cluster: type[Cluster]) -> tuple[Plan, Workload]:
    """Creates the workload. Fixed arrivals get the clients that they need, unless the plan sets their number."""
    workload: Workload = make("workloads", plan.workload, concurrency=plan.concurrency)
    rate = _fixed_load.fixed_rate(plan, workload)
    if rate is None or "concurrency" in plan.model_fields_set:
        return plan, workload
    are_free = plan.cluster.name == "sim" and not issubclass(cluster, SupervisedCluster)
    concurrency = _fixed_load.clients_needed(plan, rate, layout, len(system.serving), are_free=are_free)
    workload = make("workloads", plan.workload, concurrency=concurrency)
    return plan.model_copy(update={"concurrency": concurrency}), workload


def _check_cluster(plan: Plan, target: Target) -> None:
    needed = optional(target, "nodes_needed")
    if needed and plan.nodes != needed:
        with _about("nodes"):
            nodes = "one node" if needed == 1 else f"{needed} nodes"
            fix = "its file sets the number of nodes, so leave out --nodes" if plan.names else f"add --nodes {needed}"
            raise UsageError(f"{plan.target.name} runs on {nodes}, not on {plan.nodes}: {fix}")
    if packages_of(plan, target) and plan.cluster.name in ("docker", "ssh"):
        with _about("cluster", "target"):
            raise Unsupported(
                f"{plan.target.name} is a local download, which {plan.cluster.name} nodes cannot access: "
                "use --cluster sim or process"
            )


def packages_of(plan: Plan, target: Target) -> Sequence[Any]:
    """Returns the packages to download for a run.

    These are the plan's packages and the packages that the target needs.
    """
    return [*plan.packages, *getattr(getattr(target, "service", None), "downloads", ())]


def cluster_class(part: PluginSpec, target: Target) -> type[Cluster]:
    """Returns the class of the named cluster for a target.

    Raises `UnknownName`, or `Unsupported` if the cluster cannot run the target's nodes.
    """
    loaded: Any = plugins.load("clusters", part.name)
    if part.name not in (allowed := clusters_of(target)):
        raise Unsupported(f"cluster {part.name} cannot run the nodes of {target.name}: use one of {listed(allowed)}")
    service = getattr(target, "service", None)
    if isinstance(service, LineService) and not service.argv[0]:
        raise UsageError(f"{target.name} needs a program: splitbrain maelstrom test -w echo --bin PROGRAM")
    if isinstance(loaded, HasKinds):
        return loaded.kind_for(target, part.options)
    found: type[Cluster] = loaded
    return found


def clusters_of(target: Target) -> list[str]:
    """Returns the installed clusters that can run a target. Maelstrom nodes need a cluster that routes messages."""
    is_maelstrom = isinstance(getattr(target, "service", None), LineService)
    return [name for name in plugins.names("clusters") if (name in FOR_LINES if is_maelstrom else name != LOCAL)]


@contextmanager
def _about(*fields: str) -> Iterator[None]:
    """Attaches the names of plan fields to any `UsageError` that the `with` block raises."""
    try:
        yield
    except UsageError as problem:
        problem.fields = problem.fields or fields
        raise


def first_workload(target: str | PluginSpec) -> str:
    """Returns a target's default workload, which is the first item of `target.workloads`. Raises `UnknownName`."""
    made: Target = make("targets", PluginSpec.of(target) if isinstance(target, str) else target)
    return made.workloads[0] if made.workloads else str(Plan.model_fields["workload"].default.name)


def needed_nodes(target: PluginSpec) -> int | None:
    """Returns the number of nodes that a target requires.

    Returns None if the target accepts any number, or if the target cannot be created.
    """
    try:
        return optional(make("targets", target), "nodes_needed") or None
    except UsageError:
        return None


def make(kind: str, part: PluginSpec, **given: Any) -> Any:
    """Creates a plugin with its options from the plan. Raises `UsageError` for an invalid option."""
    if kind == "targets" and target_files.definition(part.options):
        with _revealed(part, in_templates=True) as revealed:
            return target_files.make(part.name, {name: one for name, one in revealed.items() if name != SECRETS})
    if kind == "targets" and "@" in part.name:  # etcd@3.5.1 is short for the option `version`
        name, _, version = part.name.partition("@")
        part = part.model_copy(update={"name": name, "options": {**part.options, "version": version}})
    factory = plugins.load(kind, part.name)
    if kind == "nemeses":
        own = {name: value for name, value in part.options.items() if name not in aiming.OPTIONS}
        part = _with_interval_in_seconds(part.model_copy(update={"options": own}))
    return call(factory, part, **given)


def call(factory: Callable[..., Any], part: PluginSpec, **given: Any) -> Any:
    """Calls a plugin factory with its options from the plan. Raises `UsageError` for an invalid option."""
    if why := options.misfit(part.name, factory, given, part.options):
        raise UsageError(why)
    with _revealed(part) as revealed:
        try:
            return factory(**given, **revealed)
        except TypeError as problem:  # an option has a type that the plugin did not expect or validate
            raise UsageError(f"invalid options {part.options} for {part.name}: {problem}") from problem


@contextmanager
def _revealed(part: PluginSpec, *, in_templates: bool = False) -> Iterator[dict[str, Any]]:
    """Yields a plugin's options with their secrets, and masks the secrets in a `UsageError` from the `with` block."""
    confidential = Confidential.of(part.options)
    try:
        yield confidential.reveal(part.options, in_templates=in_templates)
    except UsageError as problem:
        if (hidden := confidential.hide(str(problem))) == str(problem):
            raise
        raise UsageError(hidden) from None


def _with_interval_in_seconds(part: PluginSpec) -> PluginSpec:
    """Converts the option `interval` to seconds. An invalid value is left for the nemesis to reject."""
    try:
        return part.model_copy(update={"options": {**part.options, "interval": duration_s(part.options["interval"])}})
    except (KeyError, UsageError):
        return part


def claims_of(plan: Plan, target: Target) -> list[Claim]:
    """Returns the claims to check.

    If the plan has expectations, each expectation becomes a claim. Otherwise, returns the target's claims that cover
    the plan's workload and faults.
    """
    if plan.expect:
        named = zip(_claim_ids(plan.expect), plan.expect, strict=True)
        return [_spelled(Claim.of(id, raw, workload=plan.workload.name, nemeses=plan.families)) for id, raw in named]
    claims = [claim for claim in target.claims if claim.speaks_for(plan.workload.name, plan.families)]
    ids = [claim.id for claim in target.claims]
    if strange := [id for id in plan.skip if id not in ids]:
        raise UsageError(f"skip: {plan.target.name} has no claim {strange[0]!r}; its claims are {listed(ids)}")
    claims = [claim for claim in claims if claim.id not in plan.skip]
    if plan.nodes == 1:  # there are no replicas to compare
        claims = [claim for claim in claims if claim.expect.name != "replicas-agree"] or claims
    if not claims:
        raise UsageError(
            f"{plan.target.name} has no claim for workload {plan.workload.name!r} "
            f"(faults: {', '.join(plan.families) or 'none'}): specify an expectation, for example --expect linearizable"
        )
    return claims


def _spelled(claim: Claim) -> Claim:
    """Returns the claim with its checker name spelled as in the plugin registry.

    Hyphens and underscores are interchangeable, as in `lost-writes` and `lost_writes`.
    """
    return replace(claim, expect=replace(claim.expect, name=plugins.spelled("checkers", claim.expect.name)))


def _claim_ids(expect: Sequence[Any]) -> list[str]:
    """Returns an id for each expectation: its name, with a numeric suffix if the name occurs more than once."""
    names = [_claim_id(raw) for raw in expect]
    before = [names[:place].count(name) for place, name in enumerate(names)]
    return [f"{name}-{count + 1}" if count else name for name, count in zip(names, before, strict=True)]


def _claim_id(raw: Any) -> str:
    if isinstance(raw, str):
        return raw
    [(name, inner)] = raw.items()
    return f"not-{_claim_id(inner)}" if name == "not" else str(name)


def secrets_of(plan: Plan) -> Confidential:
    """Looks up the secrets that the options of a plan's plugins refer to."""
    parts = (plan.target, plan.cluster, plan.workload, *plan.nemeses)
    settings = [*(part.options for part in parts), *(entry.options for entry in plan.script)]
    return Confidential.of([*settings, [part.name for part in parts], plan.node_names])


def check_nodes(experiment: Experiment) -> None:
    """Raises `UsageError` if a fault cannot apply to the plan's nodes.

    This check is separate from `resolve` so that stored runs with such a fault can still be judged.
    """
    skipped = []
    with _about("nemeses", "nodes"):
        for nemesis in experiment.nemeses:
            try:
                _check_nemesis(nemesis, experiment.plan)
            except AlwaysSkipped as problem:
                skipped.append(problem)
        waiting = [part.name for part in experiment.plan.nemeses if part.options.get("when") == "command"]
        waiting += [entry.family for entry in experiment.plan.script if entry.options.get("when") == "command"]
        operates = any(description_of(nemesis).has(Effect.OPERATES) for nemesis in experiment.nemeses)
        if waiting and not operates and not experiment.plan.faults:  # shrinking may remove all commands
            raise UsageError(f"{waiting[0]}: `when: command` waits for an operator command: add the nemesis operator")
        if skipped and len(skipped) == len(experiment.nemeses):
            raise skipped[0]


def _check_nemesis(nemesis: Nemesis, plan: Plan) -> None:
    if isinstance(nemesis, ChecksNodes):
        nemesis.check_nodes(plan.node_names)
    elif plan.nodes < (least := description_of(nemesis).nodes_min):
        raise AlwaysSkipped(f"{nemesis.family} needs at least {least} nodes, but this cluster has {plan.nodes}")
    if plan.keep_quorum and plan.nodes < 3 and description_of(nemesis).has(*STOPPING):
        raise AlwaysSkipped(
            f"{nemesis.family} with keep_quorum needs at least 3 nodes, but this cluster has {plan.nodes}: "
            "every fault would be skipped"
        )


def admit(experiment: Experiment) -> None:
    """Checks that this machine can execute the experiment.

    Raises `Unsupported` if a cluster capability is missing, and `UsageError` if a referenced secret is missing.
    """
    experiment.confidential.require()
    check_nodes(experiment)
    if isinstance(experiment.target, HasCommandSuite):
        experiment.target.command_suite(experiment.plan.node_names)
    cluster, capabilities = experiment.plan.cluster.name, experiment.cluster_class.probe()
    if reason := capabilities.get("available"):
        raise Unsupported(f"cluster {cluster} cannot be used here: {reason}")
    has_distances = issubclass(experiment.cluster_class, DelaysLinks) and experiment.layout.delays_ms()
    if has_distances and (reason := capabilities.get("delay")):
        raise Unsupported(f"cluster {cluster} cannot delay the links between regions here: {reason}")
    for nemesis in experiment.nemeses:
        for need in sorted(nemesis.needs):
            if reason := capabilities.get(need, "it does not support this fault"):
                raise Unsupported(f"cluster {cluster} does not support {nemesis.family}: {reason}")
