"""The field `script` of a plan, which lists faults at given times."""

import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, Any, Final, Literal

import yaml
from pydantic import BaseModel, ConfigDict, PrivateAttr, model_serializer, model_validator

from splitbrain.harness.basics import plugins
from splitbrain.harness.basics.errors import PlanError, UsageError
from splitbrain.harness.basics.text import name_list
from splitbrain.harness.basics.units import format_duration
from splitbrain.harness.basics.yaml_files import Document, Duration, Location
from splitbrain.harness.contracts.system import System
from splitbrain.harness.history.faults import family_of
from splitbrain.harness.plans.operations import steps_within_load
from splitbrain.harness.plans.regions import GROUPS, is_list_of_names
from splitbrain.harness.secrets import references

if TYPE_CHECKING:
    from splitbrain.harness.plans.plan import Plan


# The entries of a script.
#
#     - {at: 4s, lasts: 100ms, kill: {targets: [redis]}}
#     - {at: 6s, until: failover, lasts: 2s, partition: {targets: primaries}}
#
# Options and node names can be checked only when the target is known. Each entry therefore remembers its line.

ENTRIES_MAX = 1000

FAILOVER: Final = "failover"
"""The only value of `until`."""

_FIELDS = ("at", "until", "lasts", "id", "draw")
"""The keys of an entry other than the name of its nemesis."""

_EXAMPLE = "{at: 4s, lasts: 100ms, kill: {targets: [n1]}}"


@dataclass(frozen=True, slots=True)
class _Origin:
    """Where an entry was written. Entries with different origins are still equal."""

    file: str | None = field(default=None, compare=False)
    line: int | None = field(default=None, compare=False)
    is_converted: bool = field(default=False, compare=False)


class Entry(BaseModel):
    """One fault of a script. `at` counts from the start of the load.

    With `until: failover`, the fault is held until another node has taken over, or for the plan's time to recover.
    `lasts` counts from then, and the wait counts neither towards the plan's `time` nor towards other entries.

    `id` is needed only if the fault's number does not follow that of the previous entry of its family. `draw` holds the
    random parameters that the fault had in an earlier run, other than its nodes.
    """

    model_config = ConfigDict(frozen=True, extra="forbid")

    at: Duration
    until: Literal["failover"] | None = None
    lasts: Duration
    family: str
    options: dict[str, Any]
    id: str | None = None
    draw: dict[str, Any] | None = None
    _origin: _Origin = PrivateAttr(default_factory=_Origin)

    @classmethod
    def of(cls, family: str, options: Mapping[str, Any], *, at_s: float, lasts_s: float, **fields: Any) -> Entry:
        return cls.model_validate({"at": at_s, "lasts": lasts_s, family: options, **fields})

    @model_validator(mode="before")
    @classmethod
    def _from_written(cls, raw: Any) -> Any:
        if not isinstance(raw, Mapping):
            raise ValueError(f"expected a mapping such as {_EXAMPLE}, read {raw!r:.80}")
        names = [str(key) for key in raw if key not in _FIELDS]
        if len(names) != 1:
            read = name_list(names) if names else "none"
            raise ValueError(f"expected one nemesis next to `at` and `lasts`, as in {_EXAMPLE}, read {read}")
        [written] = names
        family = plugins.spelled("nemeses", written)
        options = {} if raw.get(written) is None else raw[written]
        if not isinstance(options, Mapping):
            raise ValueError(f"expected a mapping of options after {family}, as in {_EXAMPLE}, read {options!r:.80}")
        id = raw.get("id")
        if id is not None and not re.fullmatch(rf"{re.escape(family)}-[1-9][0-9]{{0,5}}", str(id)):
            raise ValueError(f"expected an id such as {family}-2, read {id!r:.80}")
        fields = {key: raw[key] for key in _FIELDS if key in raw}
        return fields | {"family": family, "options": {str(name): value for name, value in options.items()}}

    @model_serializer
    def _written(self) -> dict[str, Any]:
        times = {"at": format_duration(self.at), "until": self.until, "lasts": format_duration(self.lasts)}
        written = times | {self.family: self.options, "id": self.id, "draw": self.draw}
        return {key: value for key, value in written.items() if value is not None}

    @property
    def is_converted(self) -> bool:
        """Whether the entry was written in `fault_times`, with the options of a schedule."""
        return self._origin.is_converted

    def as_converted(self) -> Entry:
        converted = self.model_copy()
        converted._origin = _Origin(is_converted=True)
        return converted

    def error(self, message: str) -> PlanError:
        """Returns an error about this entry, with its line if that is known."""
        message = message.removeprefix(f"{self.family}: ")
        text = f"script: {self.family} at {format_duration(self.at)}: {message}"
        error = PlanError(text, file=self._origin.file, line=self._origin.line)
        error.fields = ("script",)
        return error

    @contextmanager
    def blamed(self) -> Iterator[None]:
        """Attributes a `UsageError` of the `with` block to this entry."""
        try:
            yield
        except UsageError as problem:
            raise self.error(str(problem)) from None


def remember_lines(script: Sequence[Entry], document: Document | None, location: Location = ("script",)) -> None:
    """Makes later errors name their lines, if `document` has the script at `location`."""
    if document is not None and location in document.lines:
        for place, entry in enumerate(script):
            entry._origin = replace(entry._origin, file=document.file, line=document.line((*location, place)))


def by_id(script: Sequence[Entry]) -> dict[str, Entry]:
    """Returns the entries by the IDs of their faults, such as `kill-2`. Raises `PlanError` if two have the same ID."""
    entries: dict[str, Entry] = {}
    numbers: dict[str, int] = {}
    for entry in script:
        id = entry.id or _next_id(entry.family, numbers)
        if id in entries:
            raise entry.error(f"an earlier entry is also {id}: give this one another `id`")
        entries[id] = entry
        numbers[entry.family] = number_of(id)
    return entries


def with_ids(entries: Mapping[str, Entry]) -> list[Entry]:
    """Reverses `by_id`. An entry states its ID only where it must."""
    script = []
    numbers: dict[str, int] = {}
    for id, entry in entries.items():
        is_implied = id == _next_id(entry.family, numbers)
        script.append(entry.model_copy(update={"id": None if is_implied else id}))
        numbers[entry.family] = number_of(id)
    return script


def only_entries(script: Sequence[Entry], ids: Collection[str]) -> list[Entry]:
    """Returns the entries with the given IDs, which they keep."""
    return with_ids({id: entry for id, entry in by_id(script).items() if id in ids})


def number_of(id: str) -> int:
    return int(id.rpartition("-")[2])


def _next_id(family: str, numbers: Mapping[str, int]) -> str:
    return f"{family}-{numbers.get(family, 0) + 1}"


# Finds the nodes that an entry of a script names, also after a service was scaled.
#
# A name is that of a node, or else that of a role, which stands for all its nodes. An entry that named the only node of
# `store` therefore hits `store-1` and `store-2` once the service has two replicas. In the other direction, `store-1`
# stands for `store` once that is the only replica.

_LISTS_OF_NODES = ("callers", "callees", "primaries")


def with_present_nodes(options: Mapping[str, Any], system: System) -> dict[str, Any]:
    """Returns options or a draw with the system's node names. Unknown names are left for the nemesis to reject."""
    present = dict(options)
    for name, value in options.items():
        if name == "targets":
            present[name] = _targets(value, system)
        elif name in _LISTS_OF_NODES and is_list_of_names(value):
            present[name] = _nodes(value, system)
        elif name == "grudges" and isinstance(value, list):
            present[name] = [_grudge(grudge, system) for grudge in value]
        elif name == "grudges":
            present[name] = _grudge(value, system)
    return present


def nodes_called(name: str, system: System) -> list[str]:
    """Returns the nodes for which a name stands, if any."""
    if name in system.names:
        return [name]
    if name and name in system.roles:
        return system.roles[name]
    service, _, number = name.rpartition("-")
    return [service] if number.isdecimal() and service in system.names else []


def _targets(value: Any, system: System) -> Any:
    if isinstance(value, str):
        return value if value in GROUPS else nodes_called(value, system) or value
    if is_list_of_names(value) and not any(name in GROUPS for name in value):
        return _nodes(value, system)
    return [_targets(choice, system) for choice in value] if isinstance(value, list) else value


def _nodes(names: Sequence[str], system: System) -> list[str]:
    return list(dict.fromkeys(node for name in names for node in nodes_called(name, system) or [name]))


def _grudge(grudge: Any, system: System) -> Any:
    if not isinstance(grudge, Mapping) or not all(map(is_list_of_names, grudge.values())):
        return grudge
    drops: dict[str, list[str]] = {}
    for name, senders in grudge.items():
        for receiver in _nodes([str(name)], system):
            drops[receiver] = _nodes([*drops.get(receiver, ()), *senders], system)
    return drops


# Removes the entries of a script that a shorter load no longer reaches. A plan that keeps them is invalid.


def within_load(plan: Plan) -> Plan:
    """Returns a plan that injects the same faults, without the entries and steps that would start after its load."""
    if (steps := steps_within_load(plan)) != plan.operations:
        plan = plan.model_copy(update={"operations": steps})
    script = by_id(plan.script)
    early = [id for id, entry in script.items() if entry.at < plan.time + plan.extend]
    if len(early) == len(script):
        return plan
    faults = [id for id in plan.faults if id in early or id not in script]
    if plan.faults and not faults:  # an empty list would select every fault
        return plan.model_copy(update={"nemeses": [], "script": [], "faults": []})
    emptied = set(map(family_of, script)) - set(map(family_of, early))
    nemeses = [part for part in plan.nemeses if part.name not in emptied]  # they would follow a schedule instead
    return plan.model_copy(update={"nemeses": nemeses, "script": only_entries(plan.script, early), "faults": faults})


# Writes the fields of a plan as YAML, with one line for each entry of the script and each step of the operations.


class _Line(dict[str, Any]):
    """A mapping that is written in flow style."""


class _Dumper(yaml.SafeDumper):
    pass


def _represent_line(dumper: yaml.SafeDumper, line: _Line) -> yaml.Node:
    return dumper.represent_mapping("tag:yaml.org,2002:map", line, flow_style=True)


_Dumper.add_representer(_Line, _represent_line)


def plan_text(fields: Mapping[str, Any]) -> str:
    """Returns the fields as YAML, without the pins of their secrets."""
    fields = references.pinned(fields, {})
    lines = {name: list(map(_Line, fields[name])) for name in ("script", "operations") if fields.get(name)}
    return yaml.dump({**fields, **lines}, Dumper=_Dumper, sort_keys=False, allow_unicode=True, width=1 << 30)


TURNS = "turns"
