"""Finds plugins by name, spells their names, and adapts them to their base classes."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from contextvars import ContextVar
from functools import cache, partial
from importlib.metadata import EntryPoint, entry_points
from types import MappingProxyType
from typing import Any, Generic, TypeVar, cast

from splitbrain.harness.basics import text
from splitbrain.harness.basics.errors import HarnessError, UnknownName
from splitbrain.harness.basics.text import hyphenated, no_such

_Base = TypeVar("_Base")

# Discovery of targets, workloads, nemeses, checkers, clusters, protocols and reports by name, through entry points.
#
# The bundled plugins are declared in pyproject.toml exactly like third-party plugins. A plugin is imported only on
# request.

KINDS = ("targets", "workloads", "nemeses", "checkers", "clusters", "protocols", "reports", "outputs")
"""The kinds of plugin. Each kind has the entry-point group `splitbrain.<kind>`.

A `reports` plugin renders a run directory. An `outputs` plugin renders or serves any other result of a command. There
is one more group, `splitbrain.definitions`. The plugins in that group build a target from a definition written in a
plan (see `harness.plans.targets`).
"""


def names(kind: str) -> list[str]:
    """Returns the sorted names of the installed plugins of a kind."""
    return sorted(_points(kind))


def load(kind: str, name: str) -> Any:
    """Imports a plugin by its name or by a reference of the form `module:name`.

    Raises `UnknownName` if there is no such plugin, and `HarnessError` if an installed plugin cannot be imported.
    """
    points = _points(kind)
    is_reference = ":" in name and EntryPoint.pattern.match(name) and ARE_ALLOWED.get()
    point = EntryPoint(name, name, f"splitbrain.{kind}") if is_reference else points.get(spelled(kind, name))
    if point is None:
        offered = [text.hyphenated(known, points) if kind == "checkers" else known for known in points]
        raise UnknownName(no_such(_singular(kind), name, offered))
    try:
        return point.load()
    except (ImportError, AttributeError, SyntaxError) as problem:
        if point.dist is None:
            why = why_not_loaded(name, problem)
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
    return text.known_spelling(name, _points(kind))


# The names of checkers as people read them: with hyphens, as in `lost-writes`.
#
# Some checkers are installed under a name with underscores. Stored results, `--json` and the default IDs of claims keep
# that spelling, because programs and earlier runs depend on it. Input may have either spelling (see `text`).

_WORD = re.compile(r"(?<![\w.:])\w+(?![\w.:])")
"""A word that is not part of a reference such as `my_package.checks:lost_writes`."""


_PLAIN_WORDS = {
    "bank": "constant account totals",
    "catches-up": "catching up after faults",
    "converges": "convergence",
    "counter-bounds": "correct counters",
    "counter-final": "correct counters",
    "exit-codes": "the test commands",
    "healthy": "the health checks",
    "log": "intact message logs",
    "log-files": "no errors in the logs",
    "long-fork": "one order of writes for all readers",
    "loss-window": "the limit on lost writes",
    "lost-writes": "no lost writes",
    "no-crash": "no crashes",
    "replicas-agree": "equal replicas",
    "set-final": "no lost elements",
    "set-full": "no lost elements",
    "set-full-before-faults": "no loss of what was written before the faults",
    "total-queue": "queue deliveries",
    "works-again": "recovery after faults",
}
"""What the checkers demand whose names are no terms of the field, or read like the violation."""


def claim_in_words(claim: str, target: str, workload: str) -> str:
    """Names a claim for a reader who need not type it, as in `no lost elements (workload set)`.

    Bundled targets begin an ID with their own name and the workload's. An ID that the user chose stays as it is.
    """
    name = claim.removeprefix(f"{target}-{workload}-")
    words = _PLAIN_WORDS.get(printed_checker_name(name), printed_checker_name(name))
    return words if name == claim else f"{words} (workload {workload})"


_FAMILIES_IN_WORDS = {
    "clock": "wrong clocks",
    "corruption": "damaged files",
    "dependency": "slow or broken connections",
    "disk": "disk errors",
    "kill": "kills",
    "limits": "scarce resources",
    "membership": "changes of membership",
    "operator": "operator commands",
    "packet": "lost or slow packets",
    "partition": "partitions",
    "pause": "pauses",
    "power": "power losses",
    "restart": "planned stops",
    "surge": "surges of load",
    "sweep": "lost or late messages",
    "sweep-kill": "kills or stops during a request",
    "sweep-pause": "stalls or pauses during a request",
}


def family_in_words(family: str) -> str:
    """Returns a plural such as `wrong clocks`. A fault of another package keeps its own name."""
    return _FAMILIES_IN_WORDS.get(family, family)


def printed_checker_name(name: str) -> str:
    """Returns the printed form of a checker's name, or of a claim's ID that contains one, such as `not-lost_writes`."""
    if "_" not in name:
        return name
    checkers = names("checkers")
    return _WORD.sub(lambda word: hyphenated(word[0], checkers), name)


def printed_expectation(expect: object) -> object:
    """Returns the `expect` value of a claim with the printed name of its checker. Its options stay as they are."""
    if isinstance(expect, str):
        return printed_checker_name(expect)
    if isinstance(expect, Mapping):
        return {
            printed_checker_name(str(name)): printed_expectation(inner) if name == "not" else inner
            for name, inner in expect.items()
        }
    return expect


# References of the form `module:name`, which can import any code: whether they are allowed, and why one fails.

ARE_ALLOWED = ContextVar("are_references_allowed", default=True)


@contextmanager
def only_installed_plugins() -> Iterator[None]:
    """Within the block, a reference is an unknown name. Use it to read a plan that is not trusted."""
    token = ARE_ALLOWED.set(False)
    try:
        yield
    finally:
        ARE_ALLOWED.reset(token)


def why_not_loaded(reference: str, problem: Exception) -> str:
    """Returns the error of an import, with a remedy if the referenced module itself was not found."""
    module, _, _ = reference.partition(":")
    is_missing = isinstance(problem, ModuleNotFoundError) and f"{module}.".startswith(f"{problem.name}.")
    return f"{problem}; put its directory on PYTHONPATH" if is_missing else str(problem)


# Each kind of plugin has a base class with defaults (see `harness.contracts`), from which a plugin need not derive.

NO_ENTRIES: Mapping[str, Any] = MappingProxyType({})
"""The default of an attribute that is a mapping. It is read-only, because all plugins share it."""


def adapted(plugin: object, base: type[_Base] | Callable[..., _Base]) -> _Base:
    """Returns `plugin` as an instance of `base`, which supplies the attributes and methods that it lacks.

    The attributes are not copied, because a property may be costly or change during a run.
    """
    assert isinstance(base, type), "the annotation has a callable only so that it admits an abstract class"
    return cast("_Base", plugin if isinstance(plugin, base) else _adapter_class(base)(plugin))


@cache
def _adapter_class(base: type) -> type:
    return type(base.__name__, (_Adapter, base), {})


class _Adapter:
    """Prefers a plugin's attributes to its own. These include `__class__`, so `isinstance` accepts either class."""

    def __init__(self, plugin: object) -> None:
        object.__setattr__(self, "_plugin", plugin)

    def __getattribute__(self, name: str) -> Any:
        try:
            return getattr(object.__getattribute__(self, "_plugin"), name)
        except AttributeError:
            if getattr(getattr(type(self), name, None), "__isabstractmethod__", False) or not hasattr(type(self), name):
                raise
            return object.__getattribute__(self, name)

    def __setattr__(self, name: str, value: object) -> None:
        setattr(object.__getattribute__(self, "_plugin"), name, value)


class Wrapper(Generic[_Base]):
    """Behaves like `wrapped`, except for the attributes that a subclass defines."""

    def __init__(self, wrapped: _Base) -> None:
        self.wrapped = wrapped

    def __getattr__(self, name: str) -> Any:
        return getattr(self.wrapped, name)


# Tells the bundled plugins, whose abilities are known, from those of third parties.


def is_bundled(factory: object) -> bool:
    """Returns whether splitbrain defines a class or a function. A third party's subclass is not bundled."""
    defined = factory.func if isinstance(factory, partial) else factory
    return str(getattr(defined, "__module__", "")).startswith("splitbrain.")
