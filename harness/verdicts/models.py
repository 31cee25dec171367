"""The consistency models, and the checker with which `splitbrain check` judges any history."""

import json
import time
from bisect import bisect_left
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from importlib import import_module
from itertools import pairwise
from pathlib import Path
from typing import TYPE_CHECKING, Any

from splitbrain.harness import native
from splitbrain.harness.basics import options as basics_options
from splitbrain.harness.basics import plugins
from splitbrain.harness.basics.errors import HistoryError, UsageError
from splitbrain.harness.basics.options import spelled_options
from splitbrain.harness.basics.plugins import printed_checker_name, why_not_loaded
from splitbrain.harness.basics.text import did_you_mean
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.checker import Budget, Checker, Result
from splitbrain.harness.history.history import PROBLEMS_MAX, History, Problem

if TYPE_CHECKING:
    from splitbrain.harness.basics.json_types import Json
    from splitbrain.harness.contracts.workload import Workload
    from splitbrain.harness.documents.commands import ConcessionsDocument


# Reads histories written by Maelstrom and by etcd's robustness tests.
#
# This module finds the model and the consistency level of such a history, and translates the operations for
# splitbrain's checkers.

WORKLOADS: Mapping[str, str] = {
    "echo": "echo",
    "unique-ids": "unique-ids",
    "broadcast": "set-full",
    "g-set": "set-full",
    "g-counter": "counter-final",
    "pn-counter": "counter-final",
    "kafka": "log",
    "lin-kv": "cas-register",
    "txn-list-append": "list-append",
    "txn-rw-register": "rw-register",
    "etcd-robustness": "cas-register",
}
"""The model for each Maelstrom workload and for etcd's robustness tests."""


@dataclass(frozen=True, slots=True)
class StoredTest:
    """The description of a Maelstrom or etcd test: its workload, and the isolation levels of its transactions."""

    workload: str
    levels: tuple[str, ...]

    @classmethod
    def of(cls, path: Path) -> StoredTest | None:
        """Returns the test that produced the history at `path`. Returns None for an unknown test or workload."""
        settings = json.loads(native.describe_history(str(path)) or "{}", parse_int=str)
        workload = settings.get("workload") if isinstance(settings, dict) else None
        if not isinstance(workload, str) or workload not in WORKLOADS:
            return None
        levels = settings.get("consistency-models") if workload.startswith("txn-") else None
        return cls(workload, tuple(map(str, levels)) if isinstance(levels, list) else ())

    def level(self) -> str | None:
        """Returns the test's isolation level, or None. Raises `UsageError` if the test has several levels."""
        if len(self.levels) > 1:
            raise UsageError(f"the test was checked against {' and '.join(self.levels)}: choose one with --level")
        return next(iter(self.levels), None)


@dataclass(frozen=True, slots=True)
class Translating(Checker):
    """A checker wrapper that converts Maelstrom's `broadcast` and `echo` operations for a set or echo checker."""

    checker: Checker

    def check(self, history: History, *, budget: Budget) -> Result:
        """Translates the history and checks it. The translation preserves the indices of the events."""
        core = history.core.translated()
        return self.checker.check(history if core is None else History(core), budget=budget)


# Selects the checker for `splitbrain check --model M --level L`.
#
# A model is one of:
#
# - the name of a checker for one data type (`list-append`, `set-full`, `bank`); the level is passed as an option;
# - the name of a data type (`cas-register`, `queue`), checked by `linearizable` or by the checker named after the
# level;
# - a user-defined model, given as `MODULE:NAME` and checked by `linearizable`.
#
# Underscores and hyphens are interchangeable, and `ALIASES` lists the names that other tools use. An option that the
# model does not have is rejected by name (`harness.basics.options`).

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


def options_of(model: str) -> tuple[basics_options.Option, ...]:
    """Returns the options of a model or checker. Raises `UnknownName`."""
    name = _named(model)
    factory = _data_types().get(name) or plugins.load("checkers", name)
    return basics_options.options_of(factory)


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
        if data_type and (why := basics_options.why_options_misfit(str(model), data_type, (), options)):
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
    if why := basics_options.why_options_misfit(printed_checker_name(name), factory, (), options):
        raise UsageError(why)
    try:
        checker = plugins.adapted(factory(**options), Checker)
    except TypeError as problem:  # an option has a type that the plugin did not expect or validate
        raise UsageError(f"invalid options {dict(options)} for {printed_checker_name(name)}: {problem}") from problem
    return checker


def _imported(reference: str) -> Any:
    module, _, name = reference.partition(":")
    try:
        found = getattr(import_module(module), name)
    except (ImportError, AttributeError, ValueError) as problem:
        raise UsageError(f"--model {reference}: {why_not_loaded(reference, problem)}") from problem
    return found() if isinstance(found, type) else found


# Lenient checks, which skip and report invalid events instead of rejecting the whole history.
#
# First, events that cannot be paired are dropped (see `History.mended`). Second, if times decrease by more than
# `History.in_order` tolerates, the recorded order of events is used instead of the times. Third, each operation that
# the checker rejects is dropped. If the model does not support the operation's function, all operations with that
# function are dropped. Values are never corrected, because the verdict would then rest on a guess.
#
# Ignoring a completion only permits more behaviors, so any violation found is still real. Dropping an operation can
# cause a false violation if a read observed that operation. The verdict includes a warning in that case.

REFUSALS_MAX = 100
"""The maximum number of invalid operations that a lenient check skips. A history with more is rejected."""


@dataclass(frozen=True, slots=True)
class Concessions:
    """The parts of a history that a lenient check ignored.

    `strays` counts completions without an invocation. `unanswered` counts operations whose completions were ignored.
    `operations` counts operations that the checker rejected. `times_back` counts events with an earlier time than the
    previous event. `problems` describes up to `PROBLEMS_MAX` of these cases.
    """

    strays: int
    unanswered: int
    operations: int
    times_back: int
    problems: Sequence[Problem]

    def to_json(self) -> ConcessionsDocument:
        """Returns the counts and problems as JSON for `check --json`."""
        return {
            "strays": self.strays,
            "unanswered": self.unanswered,
            "operations": self.operations,
            "times_back": self.times_back,
            "problems": [
                {"event": problem.event, "line": problem.line, "message": problem.message} for problem in self.problems
            ],
        }

    def summary(self) -> str:
        """Returns a one-sentence description of what was ignored."""
        ignored = [
            f"1 {one}" if number == 1 else f"{number:,} {more}"
            for number, one, more in (
                (
                    self.strays,
                    "completion without an invocation left out",
                    "completions without an invocation left out",
                ),
                (
                    self.unanswered,
                    "operation treated as indeterminate because its process had two operations open at once",
                    "operations treated as indeterminate because their processes had two operations open at once",
                ),
                (
                    self.operations,
                    "operation that does not fit the model left out",
                    "operations that do not fit the model left out",
                ),
                (
                    self.times_back,
                    "time that goes backwards replaced by the order of events",
                    "times that go backwards replaced by the order of events",
                ),
            )
            if number
        ]
        return f"lenient: {', '.join(ignored)}" if ignored else "lenient, but nothing had to be skipped"


def check_leniently(checker: Checker, history: History, *, budget: Budget) -> tuple[Result, Concessions]:
    """Checks a history after dropping its invalid parts. The result's `why` describes what was dropped.

    Raises `HistoryError` if the checker rejects more than `REFUSALS_MAX` operations.
    """
    kept, strays, unanswered = history.mended()
    runs_back = kept.in_order().problem is not None
    problems = [problem for problem in history.problems(limit=PROBLEMS_MAX) if problem.fatal or runs_back]
    times_back = sum(later < earlier for earlier, later in pairwise(history.column("time"))) if runs_back else 0
    deadline = time.monotonic() + budget.seconds
    operations = refusals = 0
    while True:
        try:
            result = checker.check(
                kept.in_order().history, budget=replace(budget, seconds=max(deadline - time.monotonic(), 0.0))
            )
            break
        except HistoryError as refusal:
            if refusal.event is None:
                raise
            refusals += 1
            if refusals > REFUSALS_MAX:
                raise HistoryError(
                    f"{refusal}; giving up after {REFUSALS_MAX} rejected operations: the history does not fit the model"
                ) from None
            problems.append(Problem(refusal.event, str(refusal), refusal.line, fatal=True))
            rows = _refused(kept, refusal)
            operations += sum(kept.types()[row] == 0 for row in rows)
            kept = kept.select(row for row in range(len(kept)) if row not in rows)
    ignored = Concessions(len(strays), len(unanswered), operations, times_back, problems[:PROBLEMS_MAX])
    return replace(result, why=_why(result, ignored)), ignored


def _refused(history: History, refusal: HistoryError) -> set[int]:
    """Returns the history rows to drop when the checker rejects an operation as invalid.

    These are the rows of that operation. If the model does not support the operation's function, they are the rows of
    all operations with that function.
    """
    assert refusal.event is not None
    row = bisect_left(history.column("index"), refusal.event)
    rows = {row}
    if refusal.unknown_f:
        codes = memoryview(history.core.codes("f")[0])
        rows = {place for place, code in enumerate(codes) if code == codes[row]}
    partners = (_partner(history, row) for row in rows)
    return rows | {partner for partner in partners if partner is not None}


def _partner(history: History, row: int) -> int | None:
    completion = history.completion(row)
    return history.invocation(row) if completion is None else completion


def _why(result: Result, ignored: Concessions) -> str:
    why = f"{result.why} ({ignored.summary()})" if result.why else ignored.summary()
    if result.verdict is Verdict.FAIL and ignored.strays + ignored.operations:
        return f"{why}; the violation may be caused by what was left out"
    if result.verdict is Verdict.PASS and ignored != Concessions(0, 0, 0, 0, []):
        return f"{why}; the rest passes"
    return why


# The consistency models against which a store's history is checked, strongest first.

TRANSACTIONAL = ("list-append", "rw-register")
"""The data models of the workloads that have isolation levels. Each is also the name of their checker."""


@dataclass(frozen=True, slots=True)
class Rung:
    """A consistency model and the checkers that test it. The model holds if none of the `checkers` finds a violation.

    If `keeps_writes` is true, a lost write also violates the model, whichever checker reports the loss. `above` names
    the next weaker models that it implies. `is_isolation` is true if it is also an isolation level of transactions.
    """

    name: str
    checkers: tuple[str, ...]
    keeps_writes: bool = False
    above: tuple[str, ...] = ()
    is_isolation: bool = False

    @property
    def level(self) -> str:
        """The model as the option `level` of a checker of transactions spells it."""
        return self.name.replace(" ", "-")

    @property
    def needs_losses(self) -> bool:
        """Whether the model forbids lost writes, which its own checkers cannot see."""
        return self.keeps_writes and "converges" in self.checkers

    @property
    def allows_losses(self) -> bool:
        """Whether a system that loses writes can be said to keep the model."""
        return not self.keeps_writes and "converges" in self.checkers


def _isolation(name: str, *above: str, keeps_writes: bool = False) -> Rung:
    return Rung(name, (name.replace(" ", "-"),), keeps_writes, above, is_isolation=True)


LADDER = (
    _isolation("strict serializable", "serializable", "strong eventual", keeps_writes=True),
    Rung("linearizable", ("linearizable",), keeps_writes=True, above=("sequential", "strong eventual")),
    _isolation("serializable", "snapshot isolation", "repeatable read"),
    _isolation("snapshot isolation", "parallel snapshot isolation"),
    _isolation("parallel snapshot isolation", "causal"),
    _isolation("repeatable read", "monotonic atomic view"),
    Rung("sequential", ("sequential",), above=("causal",)),
    _isolation("causal", "PRAM", "read atomic"),
    Rung("PRAM", ("pram",)),
    _isolation("read atomic", "monotonic atomic view"),
    Rung("monotonic atomic view", (), above=("read committed",), is_isolation=True),
    _isolation("read committed", "read uncommitted"),
    _isolation("read uncommitted"),
    Rung("strong eventual", ("converges",), keeps_writes=True, above=("eventual",)),
    Rung("eventual", ("converges",)),
)
"""The consistency models, with stronger models first. Some pairs of models are not comparable.

Strong eventual consistency requires the replicas to converge to a state that includes every acknowledged write.
"""

_RUNGS = {rung.name: rung for rung in LADDER}


def implies(stronger: Rung, weaker: Rung) -> bool:
    """Returns whether every history that satisfies one model also satisfies another, different one."""
    return any(name == weaker.name or implies(_RUNGS[name], weaker) for name in stronger.above)


def ladder_of(workload: Workload) -> list[Rung]:
    """Returns the models against which the histories of a workload can be checked."""
    return [rung for rung in LADDER if _is_offered(rung, workload) or (rung.is_isolation and has_levels(workload))]


def has_levels(workload: Workload) -> bool:
    """Returns whether a workload has transactions. `converges` can compare their final reads, too."""
    return getattr(workload, "model", None) in TRANSACTIONAL and workload.model in workload.expectations


def expectations_of(model: str, workload: Workload) -> list[Json]:
    """Returns the expectations, in the syntax of a claims file, that together state a model of a workload."""
    rung = _RUNGS[model]
    if not _is_offered(rung, workload):
        return [{workload.model: {"level": rung.level}}]
    return [*rung.checkers, *([{"lost_writes": 0}] if rung.needs_losses else [])]


def _is_offered(rung: Rung, workload: Workload) -> bool:
    checkers = {*workload.expectations, *(["converges"] if has_levels(workload) else [])}
    return bool(rung.checkers) and checkers.issuperset(rung.checkers)
