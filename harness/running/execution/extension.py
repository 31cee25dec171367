"""Extends the load phase until the run has enough coverage to pass (`harness.judging.coverage`)."""

from __future__ import annotations

from collections.abc import Callable, Collection
from itertools import compress

from splitbrain.harness.contracts.faults import spans
from splitbrain.harness.contracts.generators import time_limit
from splitbrain.harness.contracts.generators.context import Context
from splitbrain.harness.contracts.generators.protocol import Answer, Generator, Pending, node
from splitbrain.harness.contracts.history import History
from splitbrain.harness.contracts.operation import Operation
from splitbrain.harness.judging.answers import client_answers
from splitbrain.harness.judging.coverage import coverage

CHECKS = 20
"""The maximum number of coverage checks while the load phase is extended. Each check reads the whole history."""


def has_coverage(history: History, families: Collection[str], keys: int = 0) -> bool:
    """Returns whether the history so far has enough coverage for the run to pass.

    Writes must also have succeeded on at least `keys` different keys.
    """
    answers = client_answers(history)
    served = compress(zip(answers.key, answers.f, strict=True), answers.served)
    written = {key for key, f in served if answers.fs[f] != "read"}
    return len(written) >= keys and not coverage(answers, spans(history), families).missing()


def extended(load: Generator, time_s: float, extend_s: float, is_covered: Callable[[], bool]) -> Generator:
    """Runs `load` for `time_s` seconds, and then extends it until `is_covered` returns true.

    The extension lasts at most `extend_s` seconds.
    """
    if not extend_s:
        return time_limit(time_s, load)
    step_ns = max(round(extend_s * 1e9 / CHECKS), 1)
    return time_limit(time_s + extend_s, _UntilCovered(load, is_covered, round(time_s * 1e9), step_ns, -1))


@node
class _UntilCovered(Generator):
    """A generator that runs `load` until `is_covered` returns true.

    Coverage is checked after `first_ns`, and then every `step_ns`. `due` is the time of the next check, or -1 before
    the first poll.
    """

    load: Generator
    is_covered: Callable[[], bool]
    first_ns: int
    step_ns: int
    due: int

    def op(self, ctx: Context) -> Answer:
        due = self.due if self.due >= 0 else ctx.time + self.first_ns
        if ctx.time >= due:
            if self.is_covered():
                return None, None
            due = ctx.time + self.step_ns
        op, load = self.load.op(ctx)
        if isinstance(op, Pending) and op.until > due:
            op = Pending(due)
        return op, None if load is None else self._with(load, due)

    def update(self, ctx: Context, event: Operation) -> Generator:
        return self._with(self.load.update(ctx, event), self.due)

    def _with(self, load: Generator, due: int) -> Generator:
        if load is self.load and due == self.due:
            return self
        return _UntilCovered(load, self.is_covered, self.first_ns, self.step_ns, due)
