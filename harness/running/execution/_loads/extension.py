"""Extends the load phase until the run has enough coverage to pass (`harness.judging._pass_rule.coverage`).

Coverage is usually missing because overlapping faults left the system no time to serve requests. If a plan waits for
recovery, its faults therefore take turns during the extension. A nemesis then starts a fault only if no other nemesis
is active, and only if a request has succeeded since the last heal.
"""

from __future__ import annotations

from collections.abc import Callable, Collection
from dataclasses import dataclass
from itertools import compress

from splitbrain.harness.contracts._data_effects import WRITE
from splitbrain.harness.contracts.generators import time_limit
from splitbrain.harness.contracts.generators.context import Context
from splitbrain.harness.contracts.generators.protocol import Answer, Generator, Pending, node
from splitbrain.harness.contracts.history import History
from splitbrain.harness.contracts.operation import Operation, Type
from splitbrain.harness.judging._pass_rule import measuring
from splitbrain.harness.judging._pass_rule.planned import Planned
from splitbrain.harness.judging.answers import client_answers

CHECKS = 20
"""The maximum number of coverage checks while the load phase is extended. Each check reads the whole history."""


def has_coverage(history: History, families: Collection[str], keys: int = 0, planned: Planned | None = None) -> bool:
    """Returns whether the history so far has enough coverage for the run to pass.

    Writes must also have succeeded on at least `keys` different keys.
    """
    answers = client_answers(history)
    served = compress(zip(answers.key, answers.effect, strict=True), answers.served) if keys else ()
    written = {key for key, effect in served if effect is WRITE}
    return len(written) >= keys and not measuring.of_load(history, answers, families, planned or Planned()).missing()


def extended(
    load: Generator, time_s: float, extend_s: float, is_covered: Callable[[], bool], *, takes_turns: bool = False
) -> Generator:
    """Runs `load` for `time_s` seconds, and then extends it until `is_covered` returns true.

    The extension lasts at most `extend_s` seconds. If `takes_turns` is true, nemeses take turns during it.
    """
    if not extend_s:
        return time_limit(time_s, load)
    step_ns = max(round(extend_s * 1e9 / CHECKS), 1)
    faults = _Faults() if takes_turns else None
    return time_limit(time_s + extend_s, _UntilCovered(load, is_covered, round(time_s * 1e9), step_ns, -1, faults))


@dataclass(frozen=True, slots=True)
class _Faults:
    """The active faults, each as its nemesis thread and its ID, and whether a request succeeded since the last heal."""

    active: frozenset[tuple[int, str]] = frozenset()
    has_recovered: bool = True

    def after(self, ctx: Context, event: Operation) -> _Faults:
        if (event.process or 0) >= 0:
            return _Faults(self.active) if event.type is Type.OK and not self.has_recovered else self
        if not (isinstance(event.value, dict) and "fault" in event.value):
            return self
        fault = ctx.thread(event.process or 0), event.value["fault"]
        if event.f.startswith("start"):
            return _Faults(self.active | {fault}, self.has_recovered)
        return self if event.type is Type.INVOKE else _Faults(self.active - {fault}, has_recovered=False)

    def waiting(self, ctx: Context) -> int:
        """Returns the mask of the nemesis threads that must not start a fault now."""
        if self.has_recovered and not self.active:
            return 0
        return ctx.nemeses & ~sum({1 << thread for thread, _ in self.active})


@node
class _UntilCovered(Generator):
    """A generator that runs `load` until `is_covered` returns true.

    Coverage is checked after `first_ns`, and then every `step_ns`. `first_ns` is 0 once the extension has begun. `due`
    is the time of the next check, or -1 before the first poll. `faults` is None if nemeses do not take turns.
    """

    load: Generator
    is_covered: Callable[[], bool]
    first_ns: int
    step_ns: int
    due: int
    faults: _Faults | None

    def op(self, ctx: Context) -> Answer:
        first_ns, due = self.first_ns, self.due if self.due >= 0 else ctx.time + self.first_ns
        if ctx.time >= due:
            if self.is_covered():
                return None, None
            first_ns, due = 0, ctx.time + self.step_ns
        free = ctx.free if first_ns or self.faults is None else ctx.free & ~self.faults.waiting(ctx)
        op, load = self.load.op(ctx if free == ctx.free else Context(ctx.time, free, ctx.threads, ctx.random, ctx.crew))
        if isinstance(op, Pending) and op.until > due:
            op = Pending(due)
        if load is None:
            return op, None
        return op, _UntilCovered(load, self.is_covered, first_ns, self.step_ns, due, self.faults)

    def update(self, ctx: Context, event: Operation) -> Generator:
        load, faults = self.load.update(ctx, event), self.faults and self.faults.after(ctx, event)
        return _UntilCovered(load, self.is_covered, self.first_ns, self.step_ns, self.due, faults)
