"""Finds the version to which the nemesis `upgrade` moves the nodes."""

from __future__ import annotations

import os
import shutil
import sys
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import replace
from functools import cache
from pathlib import Path

from pydantic import ValidationError

from splitbrain.harness.contracts import files
from splitbrain.harness.contracts.errors import Unsupported, UsageError
from splitbrain.harness.contracts.service import CommandService, Daemon, system_of
from splitbrain.harness.contracts.target import Target
from splitbrain.harness.contracts.versions import HasUpgrade, Successor, Upgrades
from splitbrain.harness.downloads import fetching
from splitbrain.harness.downloads.package import Package
from splitbrain.harness.running.planning.plan import Plan, PluginSpec

_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
_INSTALLED, _OLD, _NEW = "the installed version", "the old version", "the new version"


def successor_of(plan: Plan, target: Target, nemesis: Upgrades, make: Callable[[PluginSpec], Target]) -> Successor:
    """Returns the next version of a plan's target. `make` creates a target. Raises `UsageError`."""
    if not isinstance(target.service, CommandService):
        raise Unsupported(f"upgrade: {target.name} has only one version, because its nodes run no installed programs")
    name, _, old = plan.target.name.partition("@")
    options = {**plan.target.options, **({} if nemesis.version is None else {"version": nemesis.version})}

    def made() -> Target:
        plain = make(PluginSpec(name=plan.target.name if nemesis.version is None else name, options=options))
        return (plain.upgraded() if isinstance(plain, HasUpgrade) else None) or plain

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
    root, before = fetching.cache(), list(sys.path)
    sys.path[:] = [entry for entry in before if not Path(entry).is_relative_to(root)]
    count = sum(package.modules is not None for package in packages)
    try:
        with fetching.preferred(packages, root):
            yield os.environ["PATH"].split(os.pathsep)[: len(packages) - count], sys.path[:count]
    finally:
        sys.path[:] = before
