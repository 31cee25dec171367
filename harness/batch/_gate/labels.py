"""The parts of a name that tell the cases with one ID apart."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from splitbrain.harness.contracts.scalars import json_text
from splitbrain.harness.running.planning._targets.protocol_options import ISOLATION
from splitbrain.harness.running.planning._targets.target_files import definition
from splitbrain.harness.running.planning.plan import PluginSpec


@dataclass(frozen=True, slots=True)
class Scope:
    """What one claim is about. `workload` is None if the claim names none."""

    targets: Sequence[PluginSpec]
    regimes: Sequence[Sequence[PluginSpec]]
    workload: PluginSpec | None


class CaseNames:
    """The names of the cases of all claims with one ID. A name has only the parts in which those cases differ."""

    def __init__(self, id: str, scopes: Sequence[Scope]) -> None:
        self._id = id
        self._targets = _joined(scope.targets for scope in scopes)
        self._labels = of_plugins(self._targets)
        self._of_targets = [_OfTarget(target, scopes) for target in self._targets]

    def of(self, target: PluginSpec, regime: Sequence[PluginSpec], workload: PluginSpec | None) -> str:
        place = _place(target, self._targets)
        words = [self._id, self._labels[place]] if len(self._targets) > 1 else [self._id]
        return "/".join([*words, *self._of_targets[place].words(regime, workload)])

    def within(self, scope: Scope) -> list[str]:
        return [self.of(target, regime, scope.workload) for target in scope.targets for regime in scope.regimes]


class _OfTarget:
    """The labels that tell the cases of one target apart."""

    def __init__(self, target: PluginSpec, scopes: Sequence[Scope]) -> None:
        scopes = [scope for scope in scopes if target in scope.targets]
        self._regimes = _joined(scope.regimes for scope in scopes)
        self._regime_labels = of_regimes(self._regimes)
        self._workloads = _joined([scope.workload] for scope in scopes)

    def words(self, regime: Sequence[PluginSpec], workload: PluginSpec | None) -> list[str]:
        words = []
        if workload and len(self._workloads) > 1:
            named = [other for other in self._workloads if other]
            words.append(of_plugins(named)[_place(workload, named)])
        if len(self._regimes) > 1:
            words.append(self._regime_labels[_place(regime, self._regimes)])
        return words


def _place[Item](item: Item, items: list[Item]) -> int:
    """Prefers the item itself to an equal one, because the options `1.1` and `1.10` are equal but have two labels."""
    places = [place for place, other in enumerate(items) if other is item]
    return places[0] if places else items.index(item)


def _joined[Item](lists: Iterable[Sequence[Item]]) -> list[Item]:
    """Concatenates lists, without the items that an earlier list has."""
    items: list[Item] = []
    for more in lists:
        items += [item for item in more if item not in items]
    return items


def of_regimes(regimes: Sequence[Sequence[PluginSpec]]) -> list[str]:
    short = ["+".join(part.name for part in regime) or "no-faults" for regime in regimes]
    long = ["+".join(map(_with_options, regime)) or "no-faults" for regime in regimes]
    return [one if short.count(one) == 1 else other for one, other in zip(short, long, strict=True)]


def of_plugins(parts: Sequence[PluginSpec]) -> list[str]:
    """Labels each plugin with its name, plus its options if another plugin has the same name."""
    names = [part.name for part in parts]
    short = [part.name if names.count(part.name) == 1 else _with_level(part) for part in parts]
    return [label if short.count(label) == 1 else _with_options(part) for label, part in zip(short, parts, strict=True)]


def _with_level(part: PluginSpec) -> str:
    """Leaves out the contents of a target file, if its isolation level is given."""
    if definition(part.options) and ISOLATION in part.options:
        return _with_options(PluginSpec(name=part.name, options={ISOLATION: part.options[ISOLATION]}))
    return _with_options(part)


def _with_options(part: PluginSpec) -> str:
    options = ",".join(f"{name}={json_text(value)}" for name, value in part.options.items()).replace('"', "")
    return f"{part.name}({options})" if options else part.name
