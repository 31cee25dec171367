"""A plugin as a plan names it, and the call of its factory, to which alone its secrets are revealed.

A plan takes defaults from its target, so targets are created here, below `plan`. `factories` creates any plugin.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

from splitbrain.harness.contracts import options, plugins
from splitbrain.harness.contracts._plugin_options import spelled_options
from splitbrain.harness.contracts._validation import Strict
from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.running.planning._loads.scenario.description import SCENARIO
from splitbrain.harness.running.planning._reading.spellings import name_and_options
from splitbrain.harness.running.planning._secrets.confidential import Confidential
from splitbrain.harness.running.planning._secrets.withholding import SECRETS
from splitbrain.harness.running.planning._targets import target_files


class PluginSpec(Strict):
    """A plugin name with its options, written as `raft`, `{name: raft, ...}` or `{raft: {...}}`."""

    name: str
    options: dict[str, Any] = {}  # noqa: RUF012  (pydantic copies mutable defaults)

    @classmethod
    def of(cls, raw: object) -> PluginSpec:
        """Parses any of the forms that a plan may use. Raises `ValueError`."""
        if isinstance(raw, PluginSpec):
            return raw
        name, options = name_and_options(raw)
        return cls(name=name, options=options)

    def plain(self) -> Any:
        """Returns the shortest form that a plan may use for this plugin and its options."""
        return {"name": self.name} | self.options if self.options else self.name


def make_target(part: PluginSpec, **given: Any) -> Any:
    """Creates a target with its options from the plan. Raises `UsageError` for an invalid option."""
    if SCENARIO in part.options:
        part = part.model_copy(update={"options": target_files.of_system(part.options)})
    if target_files.definition(part.options):
        with revealed_options(part, in_templates=True) as revealed:
            return target_files.make(part.name, {name: one for name, one in revealed.items() if name != SECRETS})
    if "@" in part.name:  # etcd@3.5.1 is short for the option `version`
        name, _, version = part.name.partition("@")
        part = part.model_copy(update={"name": name, "options": {**part.options, "version": version}})
    return call(plugins.load("targets", part.name), part, **given)


def call(factory: Callable[..., Any], part: PluginSpec, **given: Any) -> Any:
    """Calls a plugin factory with its options from the plan. Raises `UsageError` for an invalid option."""
    part = part.model_copy(update={"options": spelled_options(factory, part.options)})
    with revealed_options(part) as revealed:
        if why := options.misfit(part.name, factory, given, revealed):
            raise UsageError(why)
        try:
            return factory(**given, **revealed)
        except TypeError as problem:  # an option has a type that the plugin did not expect or validate
            raise UsageError(f"invalid options {part.options} for {part.name}: {problem}") from problem
        except Exception:  # the plugin may have been given a reference in place of its value
            Confidential.of(part.options).require()
            raise


@contextmanager
def revealed_options(part: PluginSpec, *, in_templates: bool = False) -> Iterator[dict[str, Any]]:
    """Yields a plugin's options with their secrets, and masks the secrets in a `UsageError` from the `with` block."""
    confidential = Confidential.of(part.options)
    try:
        yield confidential.reveal(part.options, in_templates=in_templates)
    except UsageError as problem:
        if (hidden := confidential.hide(str(problem))) == str(problem):
            raise
        raise UsageError(hidden) from None
