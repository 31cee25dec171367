"""Shows a checker the first operations of a workload, without a cluster."""

from __future__ import annotations

from splitbrain.harness._core import Recorder
from splitbrain.harness.contracts.checker import Budget
from splitbrain.harness.contracts.claims import Expectation
from splitbrain.harness.contracts.errors import HistoryError
from splitbrain.harness.contracts.generators import clients
from splitbrain.harness.contracts.generators.simulation import perfect_info, simulate
from splitbrain.harness.contracts.history import History
from splitbrain.harness.contracts.operation import Type
from splitbrain.harness.contracts.workload import Workload
from splitbrain.harness.judging import flows
from splitbrain.harness.running.planning._resolving.factories import checker_factory

_EVENTS = 200
"""Enough for every operation that has a tenth of a workload's mix, in a few milliseconds."""

_BUDGET = Budget(seconds=0.1)


def rejection(expect: Expectation, workload: Workload) -> str:
    """Returns a reason if the checker rejects one of the workload's operations, or else ""."""
    try:
        history = _history(workload)
        flow, options = flows.separate({**workload.checker_options(expect.name), **expect.options}, workload)
        checker_factory(expect.name)(**options).check(flows.select(history, flow), budget=_BUDGET)
    except HistoryError as problem:
        return _reason(problem, history)
    except Exception:  # a generator or a checker may need real responses, so this says nothing about the claim
        return ""
    return ""


def _reason(problem: HistoryError, history: History) -> str:
    """Only the first operation of its kind counts. A later one may repeat a value because the others timed out."""
    if problem.event is None:
        return ""
    rejected = history[problem.event]
    first = next(op for op in history if op.f == rejected.f and op.type is rejected.type)
    is_foreign = problem.unknown_f or first.index == rejected.index
    return f"the checker cannot judge its operation {rejected.f!r}" if is_foreign else ""


def _history(workload: Workload) -> History:
    """Returns invocations that all time out. Unlike invented responses, they could occur in a real run."""
    generator, concurrency = clients(workload.generator()), getattr(workload, "concurrency", 10)
    recorder = Recorder()
    for op in simulate(generator, concurrency=concurrency, complete=perfect_info, events=_EVENTS):
        if op.type is Type.INVOKE and op.process is not None:
            invocation = recorder.invoke(op.time, op.process, op.f, op.key, op.value)
            recorder.complete(invocation, op.time, Type.INFO, op.value)
    return History(recorder.history())
