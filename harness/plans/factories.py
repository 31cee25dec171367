"""Creates single plugins from their names and options in a plan, and finds the clusters that suit a target."""

import os
import shutil
import sys
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import replace
from functools import cache
from pathlib import Path
from typing import Any

from pydantic import ValidationError

from splitbrain.harness.basics import files, invocation, plugins
from splitbrain.harness.basics.errors import Unsupported, UsageError
from splitbrain.harness.basics.options import options_of
from splitbrain.harness.basics.plugins import adapted
from splitbrain.harness.basics.text import name_list
from splitbrain.harness.basics.units import duration_s
from splitbrain.harness.contracts.cluster import Cluster, load_cluster
from splitbrain.harness.contracts.nemesis import Nemesis
from splitbrain.harness.contracts.system import CommandService, Daemon, LineService, system_of
from splitbrain.harness.contracts.target import Successor, Target
from splitbrain.harness.contracts.workload import Workload
from splitbrain.harness.images import downloads
from splitbrain.harness.images.downloads import Package
from splitbrain.harness.plans import nemesis_options
from splitbrain.harness.plans.loads import Offer
from splitbrain.harness.plans.plan import Plan, PluginSpec, call_factory, make_target, revealed_options
from splitbrain.harness.plans.targets import SCENARIO, Scenario


def checker_factory(name: str) -> Callable[..., Any]:
    """Returns the factory of the named checker. Raises `UnknownName`."""
    factory: Callable[..., Any] = plugins.load("checkers", name)
    return factory


def make(kind: str, part: PluginSpec, **given: Any) -> Any:
    """Creates a target, workload or nemesis with its options from the plan. Raises `UsageError`."""
    if kind == "targets":
        return make_target(part, **given)
    factory = plugins.load(kind, part.name)
    if kind == "nemeses":
        return _nemesis(factory, part, given)
    return adapted(call_factory(factory, part, **given), Workload)


def _nemesis(factory: Callable[..., Any], part: PluginSpec, given: dict[str, Any]) -> Any:
    def plugin(chosen: dict[str, Any]) -> Any:
        own = {name: value for name, value in chosen.items() if name not in nemesis_options.COMMON_OPTIONS}
        made = call_factory(factory, _with_interval_in_seconds(part.model_copy(update={"options": own})), **given)
        return adapted(made, Nemesis)

    if part.options.keys().isdisjoint(nemesis_options.TIMING_OPTIONS):
        return plugin(part.options)
    return nemesis_options.retimed(part.options, [option.name for option in options_of(factory)], plugin)


def scenario_of(target: PluginSpec) -> Scenario | None:
    """Returns the test that a target's options name, if any. Raises `PlanError`."""
    if SCENARIO not in target.options:
        return None
    with revealed_options(target) as revealed:
        return Scenario.of(revealed[SCENARIO])


def offer_of(target: PluginSpec) -> Offer:
    """Creates a target, and returns the loads that it offers. Raises `UsageError`."""
    return Offer.of(target, make("targets", target))


def _with_interval_in_seconds(part: PluginSpec) -> PluginSpec:
    """Converts the option `interval` to seconds. An invalid value is left for the nemesis to reject."""
    try:
        return part.model_copy(update={"options": {**part.options, "interval": duration_s(part.options["interval"])}})
    except KeyError, UsageError:
        return part


def first_workload(target: str | PluginSpec) -> str:
    """Returns a target's default workload, which is the first item of `target.workloads`. Raises `UnknownName`."""
    workloads = offer_of(PluginSpec.of(target) if isinstance(target, str) else target).workloads
    return workloads[0] if workloads else str(Plan.model_fields["workload"].default.name)


def needed_nodes(target: PluginSpec) -> int | None:
    """Returns the number of nodes that a target requires.

    Returns None if the target accepts any number, or if the target cannot be created.
    """
    try:
        return offer_of(target).nodes_needed or None
    except UsageError:
        return None


# Finds the version to which the nemesis `upgrade` moves the nodes.

_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
_INSTALLED, _OLD, _NEW = "the installed version", "the old version", "the new version"


def successor_of(plan: Plan, target: Target, nemesis: Nemesis, make: Callable[[PluginSpec], Target]) -> Successor:
    """Returns the next version of a plan's target. `make` creates a target. Raises `UsageError`."""
    if not isinstance(target.service, CommandService):
        raise Unsupported(f"upgrade: {target.name} has only one version, because its nodes run no installed programs")
    name, _, old = plan.target.name.partition("@")
    options = {**plan.target.options, **({} if nemesis.version is None else {"version": nemesis.version})}

    def made() -> Target:
        plain = make(PluginSpec(name=plan.target.name if nemesis.version is None else name, options=options))
        return (plain.upgraded and plain.upgraded()) or plain

    new = made()
    own = _service(new).downloads if nemesis.version else ()
    try:
        packages = [Package.model_validate(one) for one in (*nemesis.packages, *own)]
    except ValidationError as problem:
        raise UsageError(f"upgrade: packages: {problem.errors()[0]['msg']}") from None
    if not packages:
        return Successor(new, _changes(target, new, plan.node_names), lambda: _service(new))
    if plan.cluster.name in ("docker", "ssh") or any(node.container for node in system_of(new, plan.node_names).nodes):
        raise Unsupported("upgrade: the new version is a local download, which containers and ssh nodes cannot access")
    old = str(plan.target.options.get("version") or old or next((one.version for one in plan.packages), _INSTALLED))
    labels = dict.fromkeys(plan.node_names, (old, packages[0].version))
    variables = {"XDG_CACHE_HOME": str(files.cache().parent)}
    return Successor(new, labels, cache(lambda: _downloaded(made, packages)), variables)


def _service(target: Target) -> CommandService:
    assert isinstance(target.service, CommandService), "both versions of a target have the same kind of service"
    return target.service


def _changes(old: Target, new: Target, nodes: Sequence[str]) -> dict[str, tuple[str, str]]:
    """Returns the labels of the nodes whose image or programs differ. Raises `UsageError` if there is no such node."""
    addresses, labels = dict.fromkeys(nodes, "0.0.0.0"), {}
    for node in nodes:
        before, after = (system_of(one, nodes).node(node).container for one in (old, new))
        if before and after and before.image != after.image:
            labels[node] = before.source, after.source
        elif _service(old).daemons(node, addresses, "/data") != _service(new).daemons(node, addresses, "/data"):
            labels[node] = _OLD, _NEW
    if not labels:
        raise Unsupported(f"upgrade: the next version of {old.name} is the same as the current one on every node")
    return labels


def _downloaded(make: Callable[[], Target], packages: Sequence[Package]) -> CommandService:
    """Returns a service whose programs refer to `packages` by their paths, and so run beside another version."""
    with _preferred(packages) as (programs, modules):
        service = _service(make())
        found = tuple(filter(None, map(shutil.which, service.programs)))

    def pinned(daemon: Daemon) -> Daemon:
        path = os.pathsep.join([*programs, daemon.env.get("PATH", _PATH)])
        env = {**daemon.env, **({"PATH": path} if programs else {})}
        if modules and daemon.argv[0] == sys.executable:
            env["PYTHONPATH"] = os.pathsep.join([*modules, *filter(None, sys.path)])
        return replace(
            daemon, argv=(shutil.which(daemon.argv[0], path=path) or daemon.argv[0], *daemon.argv[1:]), env=env
        )

    def daemons(node: str, addresses: Mapping[str, str], data: str) -> list[Daemon]:
        with _preferred(packages):
            return list(map(pinned, service.daemons(node, addresses, data)))

    return replace(service, daemons=daemons, programs=(), files=(*service.files, *found, *programs, *modules))


@contextmanager
def _preferred(packages: Sequence[Package]) -> Iterator[tuple[list[str], list[str]]]:
    """Lets the packages replace those of the old version, and yields their directories of programs and of modules."""
    root, before = downloads.cache_directory(), list(sys.path)
    sys.path[:] = [entry for entry in before if not Path(entry).is_relative_to(root)]
    count = sum(package.modules is not None for package in packages)
    try:
        with downloads.preferring(packages, root):
            yield os.environ["PATH"].split(os.pathsep)[: len(packages) - count], sys.path[:count]
    finally:
        sys.path[:] = before


# Decides which clusters can run a target.

LOCAL = "local"
"""The name of the cluster that runs only Maelstrom nodes. Such nodes communicate on standard input and output."""


FOR_LINES = ("sim", LOCAL, "process")
"""The clusters that can run Maelstrom nodes."""


def cluster_class(part: PluginSpec, target: Target) -> type[Cluster]:
    """Returns the class of the named cluster for a target.

    Raises `UnknownName`, or `Unsupported` if the cluster cannot run the target's nodes.
    """
    loaded = load_cluster(part.name)
    if part.name not in (allowed := clusters_of(target)):
        raise Unsupported(f"cluster {part.name} cannot run the nodes of {target.name}: use one of {name_list(allowed)}")
    service = getattr(target, "service", None)
    if isinstance(service, LineService) and not service.argv[0]:
        raise UsageError(f"{target.name} needs a program: splitbrain maelstrom test -w echo --bin PROGRAM")
    found = loaded.kind_for(target, part.options)
    if needs := linux_needs(part.name, found, target):
        invocation.announce_need(needs, only_to_run=True)
    return found


def linux_needs(name: str, cluster: type[Cluster], target: Target) -> invocation.Needs | None:
    """Returns what a Linux container would need to run a target on a cluster, or None if any system can run it."""
    if name not in invocation.LINUX_CLUSTERS or (name == "sim" and not cluster.is_supervised):
        return None
    service = getattr(target, "service", None)
    if not isinstance(service, CommandService):
        return invocation.Needs(name)
    packages = () if name == "docker" else service.packages
    names = target.node_names
    containers = [node.container for node in system_of(target, names).nodes if node.container] if names else []
    paths = [mount.source for container in containers for mount in container.mounts if mount.source]
    return invocation.Needs(name, frozenset(packages), frozenset(paths))


def clusters_of(target: Target) -> list[str]:
    """Returns the installed clusters that can run a target. Maelstrom nodes need a cluster that routes messages."""
    is_maelstrom = isinstance(getattr(target, "service", None), LineService)
    return [name for name in plugins.names("clusters") if (name in FOR_LINES if is_maelstrom else name != LOCAL)]
