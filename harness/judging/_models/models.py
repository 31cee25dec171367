"""Selects the checker for `splitbrain check --model M --level L`.

A model is one of:

- the name of a checker for one data type (`list-append`, `set-full`, `bank`); the level is passed as an option;
- the name of a data type (`cas-register`, `queue`), checked by `linearizable` or by the checker named after the level;
- a user-defined model, given as `MODULE:NAME` and checked by `linearizable`.

Underscores and hyphens are interchangeable, and `ALIASES` lists the names that other tools use. An option that the
model does not have is rejected by name (`harness.contracts.option_signatures`).
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from importlib import import_module
from typing import Any

from splitbrain.harness.contracts import option_signatures, plugins
from splitbrain.harness.contracts._checker_names import printed
from splitbrain.harness.contracts._plugin_options import spelled_options
from splitbrain.harness.contracts._plugin_references import why_not_loaded
from splitbrain.harness.contracts.checker import Checker
from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.contracts.history import History
from splitbrain.harness.contracts.suggestions import did_you_mean
from splitbrain.harness.judging._models.stored_tests import WORKLOADS, Translating

ALIASES: Mapping[str, str] = {
    "fifo-queue": "queue",
    "lock": "mutex",
    "append": "list-append",
    "wr": "rw-register",
    "adya": "adya-g2",
    "lost-writes": "lost_writes",
    **WORKLOADS,
}

LEVELS = (
    "linearizable",
    "sequential",
    "causal",
    "pram",
    "read-your-writes",
    "monotonic-reads",
    "monotonic-writes",
    "writes-follow-reads",
    "staleness",
    "converges",
)
"""The consistency levels of a single object, strongest first.

`staleness` measures how stale reads are. `converges` measures how long replicas diverge.
"""

_LINEARIZABLE = "linearizable"
_IMPLIED: Mapping[str, Mapping[str, Any]] = {"g-counter": {"exact": True}, "pn-counter": {"exact": True}}
"""For each Maelstrom workload, the checker options that reproduce Maelstrom's verdicts."""

_TRANSLATED = ("echo", "set-final", "set-full")
_REGISTERS = ("register", "cas-register")


def checker_for(model: str | object, level: str | None, options: Mapping[str, Any]) -> Checker:
    """Creates the checker for a model and level. Raises `UsageError` for an unknown level or option."""
    if not isinstance(model, str):
        return _of_object(model, level, options)
    if ":" in model:
        return _of_object(_imported(model), level, options)
    name = _named(model)
    spelled = model.lower().replace("_", "-")
    options = {**_IMPLIED.get(spelled, {}), **options}
    if name in plugins.names("checkers") and name not in LEVELS:
        if level is not None and "level" in options:
            raise UsageError(f"{name}: the level is given twice, as {level!r} and as {options['level']!r}")
        checker = _made(name, options if level is None else {**options, "level": level})
        return Translating(checker) if name in _TRANSLATED else checker
    if name in LEVELS and name != _LINEARIZABLE and level is None:
        return _made(name, options)
    return _of_object(name, level, options)


def options_of(model: str) -> tuple[option_signatures.Option, ...]:
    """Returns the options of a model or checker. Raises `UnknownName`."""
    name = _named(model)
    factory = _data_types().get(name) or plugins.load("checkers", name)
    return option_signatures.options_of(factory)


def independent(history: History, model: str | object, wanted: bool | None) -> History:
    """Splits each `[key, value]` tuple of a history into a key and a value, if `wanted` is true.

    If `wanted` is None, tuples are split only if they are unambiguous (see `History.has_tuples`). Tuples are never
    split automatically for a user-defined model, because such a model may give a two-element list another meaning.
    """
    if wanted is None:
        wanted = (
            isinstance(model, str)
            and ":" not in model
            and ((model == "lin-kv" and not history.keys()) or history.has_tuples)
        )
    return history.independent() if wanted else history


def _of_object(model: object, level: str | None, options: Mapping[str, Any]) -> Checker:
    asked = _LINEARIZABLE if level is None else level.replace("_", "-").lower()
    if asked == _LINEARIZABLE:
        data_type = _data_types().get(model) if isinstance(model, str) else None
        if data_type and (why := option_signatures.misfit(str(model), data_type, (), options)):
            raise UsageError(why)
        return _made(_LINEARIZABLE, {**options, "model": model})
    if asked not in LEVELS:
        raise UsageError(
            f"{level!r} is not a consistency level of single objects: {did_you_mean(asked, LEVELS)}choose one of "
            + ", ".join(LEVELS)
        )
    if model not in _REGISTERS:
        raise UsageError(f"{asked} can be checked for {' and '.join(_REGISTERS)} only, not for {model}")
    return _made(asked, options)


def _data_types() -> Mapping[str, Callable[..., Any]]:
    """Returns a factory for each data type that `linearizable` supports.

    A factory's parameters are the type's options.
    """
    types: Mapping[str, Callable[..., Any]] = plugins.load("checkers", _LINEARIZABLE).data_types
    return types


def _named(model: str) -> str:
    known = plugins.names("checkers")
    name = plugins.spelled("checkers", model if model in known else model.lower())
    name = name if name in known else name.replace("_", "-")
    return ALIASES.get(name, name)


def _made(name: str, options: Mapping[str, Any]) -> Checker:
    factory = plugins.load("checkers", name)
    options = spelled_options(factory, options)
    if why := option_signatures.misfit(printed(name), factory, (), options):
        raise UsageError(why)
    try:
        checker: Checker = factory(**options)
    except TypeError as problem:  # an option has a type that the plugin did not expect or validate
        raise UsageError(f"invalid options {dict(options)} for {printed(name)}: {problem}") from problem
    return checker


def _imported(reference: str) -> Any:
    module, _, name = reference.partition(":")
    try:
        found = getattr(import_module(module), name)
    except (ImportError, AttributeError, ValueError) as problem:
        raise UsageError(f"--model {reference}: {why_not_loaded(reference, problem)}") from problem
    return found() if isinstance(found, type) else found
