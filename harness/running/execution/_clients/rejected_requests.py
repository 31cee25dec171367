"""Recognizes a request of the target file that the system will never accept, in a search's run without faults.

A system that is still starting may give the same replies. Once every node has rejected a kind of operation that none
has served, the load therefore pauses, and continues for a moment every few seconds. One success restores the whole
load. The load ends if the rejections outlast the time that the system has to start.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field, replace

from splitbrain.harness.contracts._data_effects import WRITE, usual_effect
from splitbrain.harness.contracts._described_requests import DescribesRequests, is_rejection
from splitbrain.harness.contracts.generators.context import Context
from splitbrain.harness.contracts.generators.protocol import Answer, Generator, Pending, node
from splitbrain.harness.contracts.history import History
from splitbrain.harness.contracts.operation import Operation, Type
from splitbrain.harness.judging._pass_rule.attempts import is_unconditional
from splitbrain.harness.judging._pass_rule.rule import TRIED
from splitbrain.harness.running.execution._clients.guessed_client import needs_whole_load
from splitbrain.harness.running.execution._loads.plan_clock import polled, shifted
from splitbrain.harness.running.execution._observing.stalls import is_in_real_time
from splitbrain.harness.running.execution._probes.resuming import Deferred
from splitbrain.harness.running.planning._resolving.experiment import Experiment

_PAUSE_NS = 5_000_000_000

_REAL_TIME_SHARE = 0.5
"""The share of `ready_timeout` for which a real cluster waits. The whole would outlast the default budget."""

_NOT_FOUND = 404

_NEVER_DECLINES = (401, 405, 415, 501)
"""The statuses that cannot say that the condition of an operation does not hold."""


@dataclass(slots=True)
class _Series:
    """The rejections of one kind of operation. `nodes` are those that have rejected it in the current round."""

    since_ns: int
    count: int = 0
    nodes: set[str | None] = field(default_factory=set)


class Rejections:
    """Follows the operations of a run. `final` is the rejection that has outlasted the system's time to start."""

    def __init__(self, nodes: Collection[str], patience_s: float) -> None:
        self._nodes = nodes
        self.patience_s = patience_s
        self.final: Operation | None = None
        self._series: dict[str, _Series] = {}
        self._served: set[str] = set()
        self._updated_keys: set[str] = set()
        self._has_plain_writes = False

    @classmethod
    def of(cls, experiment: Experiment) -> Rejections | None:
        """Returns None if the run has faults, a fixed length, an unusual load, or no request from a target file."""
        plan, target = experiment.plan, experiment.target
        is_described = isinstance(target, DescribesRequests) and target.describes_requests(plan.workload.name)
        is_usual = not (experiment.nemeses or plan.value_size or plan.arrivals == "fixed")
        if not (is_described and is_usual and plan.extend) or needs_whole_load(experiment):
            return None
        share = _REAL_TIME_SHARE if is_in_real_time(experiment) else 1
        return cls(experiment.system.serving, share * experiment.system.ready_timeout_s)

    def follow(self, event: Operation) -> bool:
        """Returns whether the event ends a round, in which every node has rejected the same kind of operation."""
        if (event.process or 0) < 0 or self.final:
            return False
        is_write = usual_effect(event.f) is WRITE
        self._has_plain_writes |= is_write and is_unconditional(event.f)
        if event.type is Type.OK:
            self._served.add(event.f)
            if is_write:
                self._updated_keys.add(str(event.key))
        if event.f in self._served or not self._is_rejected(event):
            return False
        series = self._series.setdefault(event.f, _Series(event.time))
        series.count += 1
        series.nodes.add(event.node)
        if series.count < TRIED or not series.nodes.issuperset(self._nodes):
            return False
        series.nodes.clear()
        if event.time - series.since_ns >= self.patience_s * 1e9:
            self.final = event
        return True

    def _is_rejected(self, event: Operation) -> bool:
        """Returns whether a reply objects to the request, and cannot be about the data."""
        error = event.error if isinstance(event.error, Mapping) else {}
        status, is_write = error.get("status"), usual_effect(event.f) is WRITE
        if not is_rejection(status):
            return False
        if is_unconditional(event.f):
            may_be_absent = not is_write and event.key is not None and str(event.key) not in self._updated_keys
            return not (status == _NOT_FOUND and may_be_absent)
        if error.get("type") == "refused":  # the file expects that of an operation with a condition
            return False
        is_only_way_to_write = is_write and event.f != "cas" and not self._has_plain_writes
        return status in _NEVER_DECLINES or (status == _NOT_FOUND and is_only_way_to_write)

    def pausing(self, load: Generator) -> Generator:
        return _Pausing(self, load)

    def unless_final(self, requests: Generator) -> Generator:
        """Returns a generator that runs `requests`, such as the final reads, unless the load was given up."""
        return Deferred(lambda _: None if self.final else requests)


def overtime_s(experiment: Experiment) -> float:
    """Returns the time by which the pauses may lengthen a run."""
    rejections = Rejections.of(experiment)
    return 2 * (rejections.patience_s + _PAUSE_NS / 1e9) if rejections else 0.0


def advice(experiment: Experiment, history: History) -> str:
    """Quotes the request for which the load was given up, and its reply. Returns "" if the load was not given up."""
    rejections, target = Rejections.of(experiment), experiment.target
    if rejections is None or not isinstance(target, DescribesRequests):
        return ""
    for event in history:
        rejections.follow(event)
    if (final := rejections.final) is None:
        return ""
    request = target.sent_request(experiment.plan.workload.name, final)
    message: str = experiment.confidential.hide(
        f"every {final.f} was rejected for {rejections.patience_s:g} s, without any fault: correct {request.field}, "
        "or raise `ready_timeout` if the system needs longer to start\n"
        + request.rejected(final.error["status"], final.error.get("text", ""))
    )
    return message


@node
class _Pausing(Generator):
    """A generator that runs `load`, and stops it and its clock after each round of rejections.

    `held_ns` is the length of the earlier pauses, and `paused_ns` the start of the current one.
    """

    rejections: Rejections
    load: Generator
    held_ns: int = 0
    paused_ns: int | None = None

    def op(self, ctx: Context) -> Answer:
        if self.rejections.final:
            return None, None
        if self.paused_ns is None:
            op, load = polled(self.load, ctx, -self.held_ns)
            return op, None if load is None else _Pausing(self.rejections, load, self.held_ns)
        if ctx.time < self.paused_ns + _PAUSE_NS:
            return Pending(self.paused_ns + _PAUSE_NS), self
        return replace(self, held_ns=self._held_ns_at(ctx.time), paused_ns=None).op(ctx)

    def update(self, ctx: Context, event: Operation) -> Generator:
        load = self.load.update(shifted(ctx, -self._held_ns_at(ctx.time)), event)
        begins_pause = self.rejections.follow(event) and self.paused_ns is None
        return _Pausing(self.rejections, load, self.held_ns, ctx.time if begins_pause else self.paused_ns)

    def _held_ns_at(self, time_ns: int) -> int:
        return self.held_ns + (0 if self.paused_ns is None else time_ns - self.paused_ns)
