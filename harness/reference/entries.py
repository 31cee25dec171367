# mypy: disallow-any-explicit
"""Describes a plugin, using the plugin's signature, docstrings and attributes.

Plugins are not trusted. A plugin may lack newer attributes, and may raise any exception when it is imported or created.
In a list of plugins, a load failure is reported as that plugin's summary.
"""

from __future__ import annotations

import inspect
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import cast

from splitbrain.harness.contracts import option_signatures, plugins
from splitbrain.harness.contracts._documents.fields import Json
from splitbrain.harness.contracts._documents.listings import DeclaredClaim, OptionDocument, PluginDocument, PluginFacts
from splitbrain.harness.contracts.cluster import HasKinds
from splitbrain.harness.contracts.errors import HarnessError, SplitbrainError
from splitbrain.harness.contracts.option_signatures import REQUIRED
from splitbrain.harness.contracts.optional_attributes import OfTarget
from splitbrain.harness.contracts.target import Target
from splitbrain.harness.judging._models import models
from splitbrain.harness.reference import docstrings
from splitbrain.harness.running.planning._nemeses.nemesis_packages import ALL, PACKAGES
from splitbrain.harness.running.planning._resolving.clusters import clusters_of

KINDS = tuple(kind for kind in plugins.KINDS if kind not in ("reports", "outputs"))
"""The kinds of plugin that can be selected in a plan."""

_Factory = Callable[[], object]
"""The class or function that creates a plugin. This module never passes options to it."""

_GIVEN = {"clusters": ("nodes", "streams", "run_id"), "workloads": ("concurrency",), "protocols": ("accepted",)}
"""For each kind of plugin, the arguments that the harness takes from the plan."""

_COMMON = {
    ("targets", "bug"): "Plants one of the target's bugs, by name.",
    ("nemeses", "interval"): "Mean duration of a fault, and of the pause between two faults.",
    ("workloads", "rate"): "Operations per second, over all clients.",
}
"""Default descriptions of the options that have the same meaning in all plugins of a kind."""


@dataclass(frozen=True, slots=True)
class Setting:
    """An option of a plugin.

    `takes` describes the accepted values, and `meaning` describes the option. Each is empty if the plugin does not
    document it.
    """

    name: str
    default: Json = None
    required: bool = False
    takes: str = ""
    meaning: str = ""


@dataclass(frozen=True, slots=True)
class Entry:
    """The description of a plugin or nemesis package. `facts` holds the details that depend on its kind."""

    kind: str
    name: str
    summary: str
    text: str = ""
    options: Sequence[Setting] = ()
    facts: PluginFacts = field(default_factory=PluginFacts)

    def to_json(self) -> PluginDocument:
        """Returns the entry as a JSON object, with the facts at the top level."""
        return {
            "kind": self.kind,
            "name": self.name,
            "summary": self.summary,
            "text": self.text,
            "options": [_option_document(option) for option in self.options],
            **self.facts,
        }


def _option_document(option: Setting) -> OptionDocument:
    return {
        "name": option.name,
        "default": option.default,
        "required": option.required,
        "takes": option.takes,
        "meaning": option.meaning,
    }


def names(kind: str) -> list[str]:
    """Returns the names of the installed plugins of a kind. Nemesis packages are listed after the nemeses."""
    return plugins.names(kind) + ([*PACKAGES, ALL] if kind == "nemeses" else [])


def summary(kind: str, name: str) -> str:
    """Returns a one-line description of a plugin. If the plugin fails to load, returns the error message instead."""
    if kind == "nemeses" and name in (*PACKAGES, ALL):
        return _package(name).summary
    try:
        return docstrings.of(_loaded(kind, name)).summary
    except HarnessError as problem:
        return " ".join(str(problem).split())


def is_teaching_store(name: str) -> bool:
    """Returns whether a target is one of the stores that were written for splitbrain, and not a real system."""
    try:
        return _loaded("targets", name).__module__.startswith("splitbrain.targets.bundled.")
    except HarnessError:
        return False


def describe(kind: str, name: str) -> Entry:
    """Returns the full description of a plugin.

    Raises `UnknownName` for an unknown plugin, and `HarnessError` if the plugin fails to load.
    """
    if kind == "nemeses" and name in (*PACKAGES, ALL):
        return _package(name)
    factory = _loaded(kind, name)
    text = docstrings.of(factory)
    found = models.options_of(name) if kind == "checkers" else option_signatures.options_of(factory)
    options = {option.name: _setting(kind, option, text) for option in found if option.name not in _GIVEN.get(kind, ())}
    plugin: object = factory
    if isinstance(plugin, HasKinds):
        for what, each in plugin.kinds().items():
            options |= {name: only for name, only in _only_for(what, kind, each).items() if name not in options}
    if _takes_any(factory):
        options |= {
            each: Setting(each, meaning=meaning) for each, meaning in text.arguments.items() if each not in options
        }
    return Entry(kind, name, text.summary, text.body, tuple(options.values()), _FACTS[kind](factory))


def _only_for(what: str, kind: str, factory: _Factory) -> dict[str, Setting]:
    """Returns the options of one variant of a plugin, with a note such as "Real programs only" on each option."""
    text = docstrings.of(factory)
    settings = [_setting(kind, option, text) for option in option_signatures.options_of(factory)]
    return {
        each.name: replace(each, meaning=f"{each.meaning} Real {what} only.")
        for each in settings
        if each.name not in _GIVEN[kind]
    }


def _loaded(kind: str, name: str) -> _Factory:
    """Loads a plugin, converting any exception from its import to `HarnessError`."""
    try:
        factory: _Factory = plugins.load(kind, name)
    except SplitbrainError:
        raise
    except (Exception, SystemExit) as problem:
        raise HarnessError(f"{name!r} does not load: {type(problem).__name__}: {problem}") from problem
    return factory


def _setting(kind: str, option: option_signatures.Option, text: docstrings.Text) -> Setting:
    meaning = text.arguments.get(option.name) or option.meaning or _COMMON.get((kind, option.name), "")
    required = option.default is REQUIRED
    takes = option.kind.expected if option.kind else ""
    return Setting(option.name, None if required else option.default, required, takes, meaning)


def _takes_any(factory: _Factory) -> bool:
    """Returns whether a plugin accepts `**kwargs`. The options of such a plugin are listed only in its docstring."""
    return any(each.kind is each.VAR_KEYWORD for each in inspect.signature(factory).parameters.values())


def _package(name: str) -> Entry:
    if name == ALL:
        summary = "Every fault that the cluster and the target support and that one of the target's claims covers."
        return Entry("nemeses", ALL, summary, facts={"members": plugins.names("nemeses")})
    members = list(PACKAGES[name])
    summary = f"Short for {', '.join(members[:-1])} and {members[-1]}."
    return Entry(
        "nemeses", name, summary, "The options of a package apply to each of its members.", facts={"members": members}
    )


def _of_target(factory: _Factory) -> PluginFacts:
    target = cast("Target | None", _made(factory))
    if target is None:
        return {}
    claims: list[DeclaredClaim] = [
        {
            "id": claim.id,
            "expect": claim.expect.to_json(),
            "workload": claim.workload,
            "nemeses": sorted(claim.nemeses),
        }
        for claim in target.claims
    ]
    return {
        "workloads": list(target.workloads),
        "clusters": clusters_of(target),
        "claims": claims,
        "bugs": [
            {"name": bug.name, "story": bug.story, "shows_as": list(bug.shows_as)} for bug in OfTarget(target).bugs
        ],
    }


def _of_workload(factory: _Factory) -> PluginFacts:
    return {
        "model": getattr(factory, "model", None),
        "expectations": list(getattr(factory, "expectations", ())),
    }


def _of_protocol(factory: _Factory) -> PluginFacts:
    return {"workloads": list(getattr(_made(factory), "workloads", ()))}


def _of_nemesis(factory: _Factory) -> PluginFacts:
    return {"needs": sorted(getattr(_made(factory), "needs", ()))}


def _of_checker(factory: _Factory) -> PluginFacts:
    types: Mapping[str, _Factory] = getattr(factory, "data_types", {})
    if not types:
        return {}
    nothing = docstrings.Text()
    return {
        "models": {
            name: [
                _option_document(_setting("checkers", option, nothing)) for option in option_signatures.options_of(made)
            ]
            for name, made in types.items()
        }
    }


_FACTS: Mapping[str, Callable[[_Factory], PluginFacts]] = {
    "targets": _of_target,
    "workloads": _of_workload,
    "nemeses": _of_nemesis,
    "checkers": _of_checker,
    "clusters": lambda _: {},
    "protocols": _of_protocol,
}


def _made(factory: _Factory) -> object:
    """Creates a plugin with default options. Returns None if the factory raises an exception."""
    try:
        return factory()
    except Exception, SystemExit:
        return None
