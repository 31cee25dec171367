"""Discovery of targets, workloads, nemeses, checkers, clusters, protocols and reports by name, through entry points.

The bundled plugins are declared in pyproject.toml exactly like third-party plugins. A plugin is imported only on
request.
"""

from __future__ import annotations

from functools import cache
from importlib.metadata import EntryPoint, entry_points
from typing import Any

from splitbrain.harness.contracts import _plugin_references, _spelling
from splitbrain.harness.contracts.errors import HarnessError, UnknownName
from splitbrain.harness.contracts.suggestions import no_such

KINDS = ("targets", "workloads", "nemeses", "checkers", "clusters", "protocols", "reports", "outputs")
"""The kinds of plugin. Each kind has the entry-point group `splitbrain.<kind>`.

A `reports` plugin renders a run directory. An `outputs` plugin renders or serves any other result of a command. There
is one more group, `splitbrain.definitions`. The plugins in that group build a target from a definition written in a
plan (see `harness.running.planning._targets.target_files`).
"""


def names(kind: str) -> list[str]:
    """Returns the sorted names of the installed plugins of a kind."""
    return sorted(_points(kind))


def load(kind: str, name: str) -> Any:
    """Imports a plugin by its name or by a reference of the form `module:name`.

    Raises `UnknownName` if there is no such plugin, and `HarnessError` if an installed plugin cannot be imported.
    """
    points = _points(kind)
    is_reference = ":" in name and EntryPoint.pattern.match(name) and _plugin_references.ARE_ALLOWED.get()
    point = EntryPoint(name, name, f"splitbrain.{kind}") if is_reference else points.get(spelled(kind, name))
    if point is None:
        offered = [_spelling.hyphenated(known, points) if kind == "checkers" else known for known in points]
        raise UnknownName(no_such(_singular(kind), name, offered))
    try:
        return point.load()
    except (ImportError, AttributeError, SyntaxError) as problem:
        if point.dist is None:
            why = _plugin_references.why_not_loaded(name, problem)
            raise UnknownName(f"{_singular(kind)} {name} does not load: {why}") from problem
        raise HarnessError(
            f"{_singular(kind)} {name!r} of {point.dist.name} does not load from {point.value}: {problem}"
        ) from problem


def _singular(kind: str) -> str:
    return "nemesis" if kind == "nemeses" else kind.removesuffix("s")


def _points(kind: str) -> dict[str, EntryPoint]:
    return _installed()[kind]


@cache
def _installed() -> dict[str, dict[str, EntryPoint]]:
    """Returns the entry points by kind and name. The result is cached, because finding entry points reads a file of
    every installed package."""
    found: dict[str, dict[str, EntryPoint]] = {kind: {} for kind in (*KINDS, "definitions")}
    points = entry_points()
    for group in points.groups:
        if group.startswith("splitbrain."):
            # A third party's plugin keeps its name when a later release bundles a plugin with the same name.
            ranked = sorted(points.select(group=group), key=lambda point: not point.value.startswith("splitbrain."))
            found[group.removeprefix("splitbrain.")] = {point.name: point for point in ranked}
    return found


def spelled(kind: str, name: str) -> str:
    """Returns the installed plugin name that equals `name`, treating hyphens and underscores as the same character.
    Returns `name` itself if nothing matches."""
    return _spelling.spelled(name, _points(kind))
