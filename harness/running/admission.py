"""Prepares for a run: checks the machine and the nodes, downloads packages, and gives hints on a weak plan."""

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace

from splitbrain.harness.basics import invocation
from splitbrain.harness.basics.errors import Unsupported, UsageError
from splitbrain.harness.basics.units import format_duration
from splitbrain.harness.contracts.abilities import AIMED_FAULTS, CLOCK_RATE, EXCHANGES, NEW_ADDRESS, ONE_PROCESS
from splitbrain.harness.contracts.nemesis import AlwaysSkipped, Nemesis
from splitbrain.harness.faults.schedules import first_start_s
from splitbrain.harness.history.faults import STOPPING, Effect, description_of
from splitbrain.harness.images import downloads
from splitbrain.harness.images.downloads import Package
from splitbrain.harness.loads.clients import load_class
from splitbrain.harness.plans.experiment import Experiment, packages_of, resolve
from splitbrain.harness.plans.factories import linux_needs
from splitbrain.harness.plans.nemeses import PACKAGES
from splitbrain.harness.plans.plan import Plan, about

# Checks that an experiment can run on its nodes, and on this machine.

_ONLY_SIMULATED = {
    EXCHANGES: "only the simulator sees single requests: use the cluster `sim`",
    AIMED_FAULTS: "`aim` and `trigger` need real programs on the cluster `sim`",
    ONE_PROCESS: "`processes: one` needs real programs on the cluster `sim`",
    NEW_ADDRESS: "`address: new` needs real programs on the cluster `sim`",
    CLOCK_RATE: "only the simulator can change the rate of monotonic clocks: use the cluster `sim`",
}


def check_nodes(experiment: Experiment) -> None:
    """Raises `UsageError` if a fault cannot apply to the plan's nodes.

    This check is separate from `resolve` so that stored runs with such a fault can still be judged.
    """
    skipped = []
    with about("nemeses", "nodes"):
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
    nemesis.check_nodes(plan.node_names)
    if plan.keep_quorum and plan.nodes < 3 and description_of(nemesis).has(*STOPPING):
        raise AlwaysSkipped(
            f"{nemesis.family} with keep_quorum needs at least 3 nodes, but this cluster has {plan.nodes}: "
            "every fault would be skipped"
        )


def check_commands(experiment: Experiment) -> None:
    """Raises `UsageError` if a test command cannot run, or if simulated runs would share its report."""
    for command in experiment.target.command_suite(experiment.plan.node_names).commands:
        if experiment.plan.cluster.name != "sim" or not (command.report or "").startswith("/"):
            continue
        if any(experiment.system.node(node).container is None for node in command.nodes):
            raise UsageError(
                f"test: the report {command.report} of {command.name} is not among the node's own files: "
                "write it below {data}"
            )


def _check_place(experiment: Experiment) -> None:
    if needs := linux_needs(experiment.plan.cluster.name, experiment.cluster_class, experiment.target):
        invocation.announce_need(needs)
        if reason := invocation.cluster_obstacle(needs.cluster):
            raise Unsupported(f"cluster {needs.cluster} cannot be used here: {reason}")


def admit(experiment: Experiment) -> None:
    """Checks that this machine can execute the experiment.

    Raises `Unsupported` if a cluster capability is missing, and `UsageError` if a referenced secret is missing.
    """
    _check_place(experiment)
    experiment.confidential.require()
    check_nodes(experiment)
    check_commands(experiment)
    load_class(experiment.workload).admit(experiment)
    cluster, capabilities = experiment.plan.cluster.name, experiment.cluster_class.probe()
    if reason := capabilities.get("available"):
        raise Unsupported(f"cluster {cluster} cannot be used here: {reason}")
    has_distances = experiment.cluster_class.delay_links and experiment.layout.delays_ms()
    if has_distances and (reason := capabilities.get("delay")):
        raise Unsupported(f"cluster {cluster} cannot delay the links between regions here: {reason}")
    for nemesis in (*experiment.nemeses, *experiment.prepared):
        for need in sorted(nemesis.needs):
            if reason := capabilities.get(need, _ONLY_SIMULATED.get(need, "it does not support this fault")):
                raise Unsupported(f"cluster {cluster} does not support {nemesis.family}: {reason}")


# Hints for plans that are valid but test little.

INTERVALS_S = (0.05, 0.1, 0.2, 0.5, 1, 2, 5, 10, 20, 30, 60, 120, 300)
"""The fault intervals that a hint may suggest."""

FAULTS = 4
"""When a hint suggests a shorter fault interval, at least this many intervals must fit into the run."""

FAMILIES_MAX = 3


def hints_before_run(experiment: Experiment) -> str:
    """Returns a warning if a nemesis would inject no fault because the run is too short.

    Returns an empty string otherwise.
    """
    plan = experiment.plan
    late = (
        []
        if plan.faults or plan.timed_faults
        else [one for one in experiment.nemeses if _first_s(one, experiment) >= plan.time]
    )
    if not late:
        return ""
    interval_s = max(nemesis.interval_s for nemesis in late)
    shorter_s = max((one for one in INTERVALS_S if one * FAULTS <= plan.time), default=INTERVALS_S[0])
    return (
        f"no {' and no '.join(nemesis.family for nemesis in late)} will occur: --time {format_duration(plan.time)} is "
        f"too short for --interval {format_duration(interval_s)}. Use a shorter interval, such as "
        f"{format_duration(shorter_s)}, or a longer time, such as {format_duration(3 * interval_s)}"
    )


def faults_to_try(experiment: Experiment) -> str:
    """Returns a `--fault` value to suggest after a run without faults.

    Faults that the target's claims cover are preferred.
    """
    workload, claims = experiment.plan.workload.name, experiment.offer.claims
    promised = [claim.nemeses for claim in claims if claim.workload == workload and not claim.expect.negated]
    most = max(promised, key=len, default=frozenset())
    if len(experiment.system.nodes) == 1:  # no network lies between nodes
        return ",".join(family for family in ("kill", "pause") if family in most) or "kill"
    usual = [family for family in PACKAGES["standard"] if family in most]
    return ",".join(usual[:FAMILIES_MAX] or sorted(most)[:FAMILIES_MAX] or ["partition"])


def _first_s(nemesis: Nemesis, experiment: Experiment) -> float:
    return experiment.plan.warm_up + first_start_s(nemesis, experiment.streams)


# Makes the downloaded packages of a run available to its nodes.


@contextmanager
def with_packages(experiment: Experiment) -> Iterator[Experiment]:
    """Downloads the packages that a run needs, and yields an experiment that uses them.

    Processes started in the block find these packages first. Raises the errors of `downloads.fetch`.
    """
    named = packages_of(experiment.plan, experiment.target)
    if not named:
        yield experiment
        return
    with downloads.preferring([Package.model_validate(one) for one in named], downloads.cache_directory()):
        # Targets may look for their programs when they are created.
        yield replace(experiment, target=resolve(experiment.plan).target)


def download_packages(experiment: Experiment) -> None:
    """Downloads the packages of an experiment into the cache. Raises the errors of `downloads.fetch`."""
    with with_packages(experiment):
        pass
