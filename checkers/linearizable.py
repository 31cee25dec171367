"""Linearizability: every operation takes effect at one moment between its call and its return.

The zone algorithm decides registers whose written values are unique. This algorithm takes near-linear time regardless
of the number of crashed clients. A monitor is an algorithm specialized for one data type. Monitors decide locks.
Monitors also decide sets, queues, priority queues, stacks and counters if the elements are distinct. All other
histories use a search with a time and memory budget. Keys are independent and are checked in parallel. The algorithms
are in `core/checkers` and are described in docs/checkers.md.
"""

import time
from collections.abc import Callable, Mapping
from dataclasses import replace
from typing import TYPE_CHECKING, Annotated, Any, ClassVar

from splitbrain.checkers.common.core_results import key_result, proven, refusal
from splitbrain.checkers.common.prefixes import PrefixStream
from splitbrain.checkers.data_types import PERMITS, REFUSED_CAS, TYPES, Start, start_of
from splitbrain.checkers.model import ILLEGAL, UNKNOWN, Model
from splitbrain.checkers.online import RegisterChecker, RegisterStream
from splitbrain.checkers.refusals import WRONG_REFUSAL
from splitbrain.harness import native
from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.basics.options import ANY, Takes, declared, options_of
from splitbrain.harness.basics.text import known_spelling
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.checker import Budget, Result

if TYPE_CHECKING:
    from splitbrain.harness.history.history import History

REGISTERS = ("register", "cas-register")

MONITORED = ("set", "counter", "mutex", "semaphore", "queue", "priority-queue", "stack")
"""The data types that have a monitor. A monitor is a fast algorithm for histories whose elements are all distinct."""

OBJECTS = tuple(name for name in TYPES if name not in REGISTERS)

VERDICTS = {
    "linearizable": Verdict.PASS,
    "violation": Verdict.FAIL,
    "unknown": Verdict.INCONCLUSIVE,
    None: Verdict.INCONCLUSIVE,
}
"""Maps the Rust core's results to verdicts. The core returns None for a history without keys."""

MONITORS_ONLY = Budget(seconds=0.0)
"""A budget of zero seconds. It allows the specialized algorithms (monitors) to run, but rules out long searches.

Monitors ignore the budget, whereas a search stops deterministically after a few hundred states. The search that places
refusals gets a number of steps in proportion to the length of the history.
"""


class Linearizable(RegisterChecker):
    """Linearizability: every operation takes effect at one moment between its call and its return.

    The options other than `model` depend on the data type. By default, an object begins empty, at 0, or `free`.

    Args:
        model: data type, such as `cas-register`, `set` or `queue`; the workload sets it.
        initial: initial state of each object; its form depends on the data type.
    """

    data_types: ClassVar[Mapping[str, Callable[..., Start]]] = TYPES

    @declared("linearizable")
    def __init__(
        self,
        *,
        model: Annotated[str | Model, Takes(ANY)] = "cas-register",
        initial: Annotated[Any, Takes(ANY)] = None,
        failed_cas: Annotated[str, REFUSED_CAS] = "drop",
        permits: Annotated[int, PERMITS] = 1,
    ) -> None:
        given = {"initial": initial, "failed_cas": failed_cas, "permits": permits}
        asked = {option.name: given[option.name] for option in _OF_TYPES if given[option.name] != option.default}
        if isinstance(model, str):
            model = known_spelling(model, TYPES)
            if model not in TYPES:
                raise UsageError(f"linearizable: there is no model {model!r}; choose one of {', '.join(TYPES)}")
            self._start = start_of(model, asked)
        elif not isinstance(model, Model):
            raise UsageError(f"linearizable: the model {model!r} must define `initial`, `reads` and `step`")
        elif asked:
            raise UsageError(
                f"a custom model does not take the option {next(iter(asked))!r}: set it in the model itself"
            )
        else:
            self._start = Start()
        self.model = model
        self.initial = self._start.initial
        self.failed_cas = self._start.failed_cas
        self.permits = self._start.permits

    def check(self, history: History, *, budget: Budget) -> Result:
        """Checks each key for linearizability. Once one key has failed, long searches on other keys are stopped.

        `stats` has `keys`, `keys_failed`, `keys_unknown`, `keys_unconfirmed`, `keys_searched`, `ops` and `seconds`.
        `stats["undecided"]` lists the keys whose search was stopped or exceeded the budget, and how far each search
        got.

        Each anomaly is a counterexample for one key: a set of operations that has no valid order. Raises `HistoryError`
        if the history is malformed or does not fit the model. Exceptions from a custom model propagate.
        """
        began = time.monotonic()
        try:
            keys = self._call_core(history, budget, native.check_custom, native.check_objects, native.check_registers)
        except native.MalformedHistory as malformed:
            raise refusal(malformed) from None
        model = self.model if isinstance(self.model, str) else type(self.model).__name__
        result = proven(key_result(keys, model, seconds=time.monotonic() - began), history)
        wrong_refusals = sum(key.get("type") == WRONG_REFUSAL for key in keys)
        return replace(result, stats={**result.stats, "wrong_refusal": wrong_refusals}) if wrong_refusals else result

    def decide(self, history: History, *, budget: Budget) -> Verdict:
        """Returns a verdict quickly, for callers such as a shrinker. Stops at the first key that is not linearizable.

        The method builds no counterexample and skips the independent second check. The verdict can therefore be `fail`
        even if `check` would reject the violation, or would run out of budget while confirming the violation. Use
        `check` to report violations to users. Raises the same exceptions as `check`.
        """
        try:
            ruling = self._call_core(
                history, budget, native.decide_custom, native.decide_objects, native.decide_registers
            )
        except native.MalformedHistory as malformed:
            raise refusal(malformed) from None
        return VERDICTS[ruling] if ruling == "violation" or history.is_answered else Verdict.INCONCLUSIVE

    def stream(self, so_far: Callable[[], History]) -> RegisterStream | PrefixStream | None:
        """Returns an incremental checker for a live run, or None if the data type cannot be checked incrementally.

        Registers are checked event by event. The data types in `MONITORED` are checked on growing prefixes of the
        history. The general search is not used, because every prefix would need a new search. If a prefix is not
        linearizable, neither is the whole history.
        """
        if self.model in REGISTERS:
            return RegisterStream(self, so_far)
        return PrefixStream(self, None, so_far, MONITORS_ONLY) if self.model in MONITORED else None

    def _call_core[T](
        self,
        history: History,
        budget: Budget,
        custom: Callable[..., T],
        objects: Callable[..., T],
        registers: Callable[..., T],
    ) -> T:
        """Calls the Rust function that handles this checker's data type: `custom`, `objects` or `registers`."""
        core, seconds, memory = history.core, budget.seconds, budget.memory_bytes
        if not isinstance(self.model, str):
            return custom(
                core, model=self.model, illegal=ILLEGAL, unknown=UNKNOWN, seconds=seconds, memory_bytes=memory
            )
        if self.model in OBJECTS:
            return objects(
                core,
                model=self.model,
                permits=self.permits,
                initial=self.initial,
                before=self._start.before,
                seconds=seconds,
                memory_bytes=memory,
            )
        return registers(
            core,
            initial=self.initial,
            has_cas=self.model == "cas-register",
            failed_cas=self.failed_cas,
            seconds=seconds,
            memory_bytes=memory,
        )


_OF_TYPES = [option for option in options_of(Linearizable) if option.name != "model"]
