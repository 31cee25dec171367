"""Public names of earlier releases that splitbrain no longer uses.

The tables in `old_names` make them importable from their original modules. Most are thin wrappers around the standard
mechanisms that replaced them.
"""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Iterator, Mapping
from contextlib import AbstractContextManager, nullcontext
from dataclasses import dataclass
from importlib import metadata
from pathlib import Path
from typing import Any, NamedTuple

from jinja2 import FileSystemBytecodeCache
from rich import markup
from rich.console import Console

from splitbrain.harness.cli.show import console as console
from splitbrain.harness.contracts.checker import Budget, Checker, Result
from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.contracts.faults import Evidence
from splitbrain.harness.contracts.faults.description import implied
from splitbrain.harness.contracts.faults.effect_check import why_no_effect
from splitbrain.harness.contracts.generators.context import Context
from splitbrain.harness.contracts.generators.protocol import Answer, Generator, node
from splitbrain.harness.contracts.history import History
from splitbrain.harness.contracts.nemesis import Nemesis
from splitbrain.harness.contracts.randomness import Streams
from splitbrain.harness.running.execution.faults.schedule import FAILOVER, HANDOVER, ROTATION, schedule, when_of
from splitbrain.harness.running.planning import documents
from splitbrain.harness.running.planning.plan import CONCURRENCY_MAX as CONCURRENCY_MAX
from splitbrain.harness.running.planning.plan import NODES_MAX as NODES_MAX
from splitbrain.harness.running.planning.plan import CheckBudget, Plan, PluginSpec
from splitbrain.harness.running.planning.plan import name_and_options as name_and_options
from splitbrain.harness.running.planning.stored_tests import Translating

INT64_MAX = (1 << 63) - 1
AXIOMATIC = ("read-committed", "read-atomic", "causal-cerone")
CHARS_MAX = 900_000
CLUSTERS = ("__init__.py", "base.py", "damage.py")
FILE = Path(__file__).with_suffix(".methods")
METHODS_MAX = 5000
MODULES_CHARS = 4096
BEGIN_S = 1_767_225_602
STANDARD_FAULTS: Mapping[str, Mapping[str, Any]] = {"partition": {}, "kill": {"targets": "all"}}
STANDARD_SHARE = 4
TIMES_S = (20.0, 30.0)
CUTS, SHAPES, SCARCITIES = frozenset({"partition"}), frozenset({"packet"}), frozenset({"limits"})
RESTARTS = frozenset({"kill", "power", "corruption"})
STOPS = RESTARTS | {"pause", "membership"}
STAYS = GRUDGE_NODES = 3
NODES_MIN = {"membership": 4, "pause": 2, "partition": 2, "packet": 2}
NOT_CLAIMED = ("corruption",)
CLOCK_FAMILY = "clock"
COMMAND_POLL_S_MIN, COMMAND_POLL_S_MAX, COMMAND_POLL_SHARE = 0.002, 0.05, 0.25

Lines = Console
lines = console
PlainPart = PluginSpec
PlainPlan = Plan


def why_never_bit(family: str, resolved: Mapping[str, Any], healed: Mapping[str, Evidence]) -> str:
    return why_no_effect(implied(family), resolved, healed)


def fails_over(nemesis: Nemesis, streams: Streams) -> bool:
    return bool(when_of(nemesis, streams) == FAILOVER)


def hands_over(nemesis: Nemesis, streams: Streams) -> bool:
    return bool(when_of(nemesis, streams) == HANDOVER)


def rotates(nemesis: Nemesis, streams: Streams) -> bool:
    return bool(when_of(nemesis, streams) == ROTATION)


@node
class Schedule(Generator):
    """The ordinary schedule of a nemesis, beginning with the pause before fault `number`."""

    nemesis: Nemesis
    streams: Streams
    only: frozenset[str]
    number: int
    stage: str
    due: int

    def op(self, ctx: Context) -> Answer:
        return schedule(self.nemesis, self.streams, self.only, first=self.number).op(ctx)


def whole(name: str, value: object) -> int:
    """Returns the value of an option if it is a 64-bit integer. Raises `UsageError` otherwise."""
    if isinstance(value, bool) or not isinstance(value, int) or abs(value) > INT64_MAX:
        raise UsageError(f"{name} must be a 64-bit integer, not {value!r}")
    return value


def escape(text: str) -> str:
    return markup.escape(text)


def compiled_dataclasses(file: Path = FILE) -> AbstractContextManager[None]:
    return nullcontext()


class PlainBudget(CheckBudget):
    """A `CheckBudget` with the method `plain`, which earlier releases provided."""

    def plain(self) -> Any:
        """Returns the budget as it is written in a plan file."""
        return self.model_dump()


def plain_plan(fields: Mapping[str, Any]) -> Plan | None:
    """Builds a plan from the given fields. Returns None if the fields are invalid."""
    try:
        return Plan.build(fields)
    except UsageError:
        return None


def validated_plan(text: str) -> Plan:
    """Parses the output of `Plan.to_yaml`."""
    return Plan.model_validate(documents.parse(text, "plan.yaml", Plan).value)


class EntryPoint(NamedTuple):
    """An entry point. `value` is `module:object`, and `info` is the metadata directory of its package."""

    group: str
    name: str
    value: str
    info: Path | None = None

    def load(self) -> Any:
        return metadata.EntryPoint(self.name, self.value, self.group).load()

    @property
    def package(self) -> str:
        """The name of the package that declares the entry point."""
        return metadata.Distribution.at(self.info).name if self.info else "an unknown package"


def entry_points() -> Iterator[EntryPoint]:
    """Yields the entry points of all installed packages."""
    points = metadata.entry_points()
    for group in sorted(points.groups):
        for point in points.select(group=group):
            yield EntryPoint(group, point.name, point.value, getattr(point.dist, "_path", None))


class CompiledTemplates(FileSystemBytecodeCache):
    """A Jinja bytecode cache that keeps separate files for each combination of Jinja `options`."""

    def __init__(self, options: object) -> None:
        super().__init__(pattern=f"splitbrain-{hashlib.sha256(repr(options).encode()).hexdigest()[:16]}-%s.cache")


def list_folders() -> None:
    """Does nothing, and exists only for compatibility.

    Earlier releases needed this function because imports consumed virtual time.
    """


def with_extends_resolved(
    document: documents.Document, read: Callable[[Path], documents.Document]
) -> documents.Document:
    """Returns a compose file whose services include the fields that they inherit."""
    from splitbrain.targets.compose import merging, normalizing, tree

    def prepared(one: documents.Document) -> tree.Node:
        return normalizing.normalized(tree.tree_of(one), Path(one.file).absolute().parent, lambda _: None)

    root = merging.extended(prepared(document), lambda file: prepared(read(file)), tree.Budget())
    return tree.Sourced.of(root, document.file)


def failed_faults(plan: Plan) -> list[str] | None:
    """Runs a plan. Returns the ids of the injected faults if the run violates a claim, and None otherwise."""
    from splitbrain.harness.batch.attempts import try_plan

    result = try_plan(plan)
    return result.injected if result.failed else None


@dataclass(frozen=True, slots=True)
class MaelstromSet:
    """The `set-full` checker for Maelstrom's operations. That checker now has Maelstrom's rule for the last read."""

    full: Checker
    final: Checker
    always: bool

    def check(self, history: History, *, budget: Budget) -> Result:
        return Translating(self.full).check(history, budget=budget)
