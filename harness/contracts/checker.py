"""Claims, and the checker interface. A checker judges a history and returns evidence for each violation."""

from abc import abstractmethod
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import (
    TYPE_CHECKING,
    Any,
    ClassVar,
    Protocol,
    TypedDict,
)

from splitbrain.harness.basics import plugins
from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.basics.json_types import Json, JsonObject
from splitbrain.harness.basics.plugins import NO_ENTRIES
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.history.faults import covers

if TYPE_CHECKING:
    from splitbrain.harness.contracts.workload import Workload
    from splitbrain.harness.history.history import History


EXCUSED = "maybe_taken"
"""The name of the statistic that counts excused values.

A checker excuses a missing value, and still passes, if an indeterminate operation may have removed the value.
"""


@dataclass(frozen=True, slots=True)
class Budget:
    """The time and memory limits of a check. A check that exceeds a limit is inconclusive and reports partial
    results."""

    seconds: float = 60.0
    memory_bytes: int = 4 << 30


@dataclass(frozen=True, slots=True)
class Anomaly:
    """A violation and the evidence for it.

    `type` is the standard name of the anomaly, such as `non-linearizable`, `stale-read`, `lost-write` or `G-single`.
    `message` explains the anomaly. `ops` holds the indices of a minimal set of events that prove the violation. `key`
    names the affected object, if any. `details` holds additional JSON data for reports.
    """

    type: str
    message: str
    ops: tuple[int, ...] = ()
    key: str | None = None
    details: Mapping[str, Any] = field(default_factory=dict)

    def __post_init__(self) -> None:
        # A plugin may give an error code as the type, floats from a data frame, or None for a missing completion.
        object.__setattr__(self, "type", _text(self.type))
        object.__setattr__(self, "message", _text(self.message))
        object.__setattr__(self, "ops", tuple(int(index) for index in self.ops if index is not None))

    def to_json(self) -> AnomalyDocument:
        """Returns the anomaly as JSON, for the `anomalies` list of a verdict or of `check --json`."""
        return {
            "type": self.type,
            "message": self.message,
            "ops": list(self.ops),
            "key": self.key,
            "details": dict(self.details),
        }


@dataclass(frozen=True, slots=True)
class Result:
    """The result of a check. `why` explains the verdict in one sentence. `stats` holds JSON statistics whose names
    include their units, such as `recovery_s`."""

    verdict: Verdict
    model: str
    anomalies: Sequence[Anomaly] = ()
    stats: Mapping[str, Any] = field(default_factory=dict)
    why: str = ""
    is_outage: bool = False
    """True if the check is inconclusive because the system did not work again. Other runs cannot make up for that."""

    def __post_init__(self) -> None:
        object.__setattr__(self, "why", _text(self.why or ""))
        if self.is_outage or self.stats.get("outage") is True:  # a result that is built from another's `stats`
            object.__setattr__(self, "is_outage", True)
            object.__setattr__(self, "stats", {**self.stats, "outage": True})


def _text(value: object) -> str:
    """Converts a value to a string. A member of a string enumeration stays, because `str` may return its name."""
    return value if isinstance(value, str) else str(value)


class Stream(Protocol):
    """An incremental check of a growing history."""

    @property
    def ops(self) -> int:
        """The number of operations checked so far. Operations that the checker has deferred are not counted."""
        ...

    def feed(self, batch: History) -> Anomaly | None:
        """Checks the next batch of events. Returns a violation with its proof, or None.

        Only the first violation is returned, and only once. A violation is returned only if no later event could
        disprove the violation, whatever the outcome of the open operations. The reporting delay depends on the checker.
        Raises `HistoryError` if the events are invalid for the model.
        """
        ...


@dataclass(frozen=True, slots=True)
class Loss:
    """The lost writes of a history.

    Attributes:
        count: Their number, or None if it was not measured.
        why: The reason why there is no count, or why more may have been lost. Empty if the count is exact.
        events: The indices of their invocations, as far as they are known.
        example: The proof of one loss.
        may_be_late: Whether nothing but a wait can show that the missing writes will not appear yet.
        partly_seen: The number of further writes that some copies have, and others lack.
    """

    count: int | None
    why: str = ""
    events: frozenset[int] = frozenset()
    example: Anomaly | None = None
    may_be_late: bool = False
    partly_seen: int = 0

    @property
    def is_exact(self) -> bool:
        return self.count is not None and not self.why


class Checker:
    """A plugin that judges histories, registered in the entry-point group `splitbrain.checkers`.

    The registered object is called with the options of the claim: `{availability: {min: 0.99}}` passes `min=0.99`.
    Unknown or malformed options raise `UsageError`.
    """

    covered_by_invocations: bool = False
    """Whether a pass needs only requests that were sent during the faults, not requests that succeeded."""

    judges_final_reads: bool = False
    """Whether a final read that lacks a write is a violation, so that the run first waits for slow replicas."""

    unseen_writes: str = ""
    """The statistic that counts the acknowledged writes which no read has shown yet. The run waits for them too."""

    provisional_anomalies: Sequence[str] | None = None
    """The anomalies of such a checker, or of one about time, that more time could undo. None stands for all.

    A run that was cut off reports only the others, and none of its reads is final until the wait is over.
    """

    figures: ClassVar[Mapping[str, str]] = NO_ENTRIES
    """Maps the label of a count in `compare`, such as "units oversold", to a statistic of the checker's result."""

    totals: ClassVar[Mapping[str, str]] = NO_ENTRIES
    """Maps the label of one of the `figures` to the statistic of which it is a part, such as the units sold."""

    measures: ClassVar[Mapping[str, Sequence[str]]] = NO_ENTRIES
    """Maps a standard measure of `compare`, such as `lost_writes`, to statistics of the checker's result."""

    data_types: ClassVar[Mapping[str, Callable[..., Any]]] = NO_ENTRIES
    """The factories of the checker's data types, which the reference lists with their options."""

    with_logs: Callable[[Path], Checker] | None = None
    """Returns the checker for the nodes' logs in a folder, if it reads logs.

    The folder has one subdirectory per node, and might not exist. Logs that the options name take precedence.
    """

    _losses: Callable[[History, Budget], Loss] | None = None
    """Finds every lost write. Of a checker that measures losses without it, only the result is known."""

    @abstractmethod
    def check(self, history: History, *, budget: Budget) -> Result: ...

    def stream(self, so_far: Callable[[], History]) -> Stream | None:
        """Returns a new stream, or None if the checker requires the complete history.

        `so_far` returns all recorded events, including those not fed yet. The stream calls `so_far` to build the proof
        of a violation, so the stream does not need to store the events.
        """
        return None

    def _suspector(self, workload: Workload) -> Suspector | None:
        """Returns what watches a run for the signs of a loss, if the checker needs the final reads."""
        return None

    def _for_workload(self, workload: Workload) -> Checker:
        """Returns the checker for a workload, on whose conditions or other checkers it may build."""
        return self

    def _excusing_lag(self) -> Checker:
        """Returns a checker that does not blame a single node for a missing write, because nobody waited for it."""
        return self

    def _stale_events(self, history: History) -> set[int] | None:
        """Returns the index of each stale read's invocation, if the checker counts stale reads."""
        return None

    def _excesses(self, history: History) -> Mapping[str, set[int]]:
        """Returns the invocations of the requests that took more than there was, under a word such as "oversold"."""
        return {}


def checker_attributes(name: str) -> Checker:
    """Returns the class attributes of the named checker, which need no options. Raises `UnknownName`."""
    return plugins.adapted(plugins.load("checkers", name), Checker)


# Claims: the guarantees that a target makes. Each claim also lists the faults under which it must hold.
#
# A claim names a checker (`linearizable`), a checker with options (`{availability: {min: 0.99, side: majority}}`) or a
# workload invariant. A negated claim (`{not: linearizable}`) expects a violation.
#
# A claim applies to a run if the claim lists every nemesis of the run. For example, a guarantee under partitions and
# kills also covers runs with only partitions, and runs without faults. There is one exception. A negated claim that
# lists nemeses does not apply to a run without faults, because the expected violation needs those faults.
#
# A guarantee also covers the faults that declare themselves no harsher than the listed ones (`FaultDescription.like`).

TIMED = frozenset(
    {"availability", "outage", "contained", "recovers", "converges", "catches-up", "staleness", "stale-reads"}
)
"""The checkers whose verdict depends on how fast the system is."""


@dataclass(frozen=True, slots=True)
class Expectation:
    """A property that a history should have, such as linearizability.

    `name` is the checker or invariant that tests the property. If `negated` is true, a violation is expected instead.
    """

    name: str
    options: Mapping[str, Any]
    negated: bool = False

    @classmethod
    def parse(cls, raw: Any) -> Expectation:
        """Parses the `expect` value of a claims file. Raises `UsageError` if it is malformed."""
        if isinstance(raw, str) and raw:
            return cls(raw, {})
        if isinstance(raw, Mapping) and len(raw) == 1:
            [(name, options)] = raw.items()
            if name == "not":
                inner = cls.parse(options)
                return cls(inner.name, inner.options, not inner.negated)
            if isinstance(name, str) and isinstance(options, Mapping):
                return cls(name, dict(options))
            is_number = isinstance(options, int | float) and not isinstance(options, bool)
            if isinstance(name, str) and (is_number or (isinstance(options, str) and options[:1].isdigit())):
                return cls(name, {"max": options})
        raise UsageError(
            f"invalid expectation {raw!r}; expected a name such as linearizable, or one name with options such as "
            "{availability: {min: 0.99}}, {not: linearizable} or {lost-writes: 0}"
        )

    @property
    def measures_time(self) -> bool:
        """Whether the verdict depends on how fast the system responds or recovers."""
        return self.name.replace("_", "-") in TIMED

    def to_json(self) -> Any:
        """Returns the expectation in the syntax of a claims file."""
        plain: Any = {self.name: dict(self.options)} if self.options else self.name
        return {"not": plain} if self.negated else plain


@dataclass(frozen=True, slots=True)
class Claim:
    """A guarantee that a property holds for one workload under given kinds of fault."""

    id: str
    expect: Expectation
    workload: str
    nemeses: frozenset[str]

    def __post_init__(self) -> None:
        """Spells the names as the installed plugins do, because hyphens and underscores are interchangeable."""
        object.__setattr__(self, "expect", replace(self.expect, name=plugins.spelled("checkers", self.expect.name)))
        object.__setattr__(self, "workload", plugins.spelled("workloads", self.workload))
        object.__setattr__(self, "nemeses", frozenset(plugins.spelled("nemeses", name) for name in self.nemeses))

    @classmethod
    def of(cls, id: str, expect: Any, *, workload: str, nemeses: Collection[str] = ()) -> Claim:
        """Creates a claim from an `expect` value in the syntax of a claims file. Raises `UsageError` if `expect` is
        malformed."""
        return cls(id, Expectation.parse(expect), workload, frozenset(nemeses))

    def speaks_for(self, workload: str, nemeses: Collection[str]) -> bool:
        """Returns whether the claim applies to a run with the given workload and nemeses."""
        if self.workload != workload:
            return False
        if self.expect.negated:
            return self.nemeses.issuperset(nemeses) and bool(nemeses or not self.nemeses)
        return all(covers(self.nemeses, family) for family in nemeses)


# Signs during a run that the final reads will show a violation. They may end the load, but decide no verdict.

SUSPECTED_LOSS = "suspected-loss"
"""The type of the anomaly with which a stream reports such a sign."""


class Suspector(Protocol):
    def stream(self, so_far: Callable[[], History]) -> Any:
        """Returns a new stream, as a checker does that can check a history during a run."""


class AnomalyDocument(TypedDict):
    """A violation and its evidence."""

    type: str
    message: str
    ops: list[int]
    """The indices of the events that prove it."""
    key: Json
    """The affected object, or null. The bundled checkers give a string."""
    details: JsonObject


def anomaly_of(stored: AnomalyDocument) -> Anomaly:
    """Reverses `Anomaly.to_json`. A key of another type, which a plugin may have given, becomes a string."""
    key = None if stored.get("key") is None else str(stored["key"])
    return Anomaly(stored["type"], stored["message"], tuple(stored.get("ops") or ()), key, stored.get("details") or {})


# Every run needs a claim, even one that only measures. Reports must not present its pass as a guarantee.

NO_CLAIM = {"availability": {"min": 0}}
"""The expectation of a target that claims nothing. No run can violate it."""
