# mypy: disallow-any-explicit
"""A run that has shown a failure, and the plans that repeat it with fewer faults or a shorter load."""

import math
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass
from itertools import chain, cycle, islice
from typing import Protocol, TypedDict

from splitbrain.harness.basics.json_types import JsonObject
from splitbrain.harness.batch.evidence import RunTimes
from splitbrain.harness.batch.sent_load import SentLoad
from splitbrain.harness.contracts.aimed_faults import TRIGGER
from splitbrain.harness.failures.conditions import noise_in
from splitbrain.harness.history.faults import FaultDocument, Status
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.plans.script import by_id, with_ids, within_load
from splitbrain.harness.plans.variations import is_hit, with_timed_faults

BUILD = {"target", "packages"}
"""The fields of a plan that select the build. A record omits them."""

_FIRST_LOAD_SEED, _SEED_WITHOUT_TRIGGER = 100, 104
"""Users choose smaller load seeds, and variations larger ones."""

_PAST_AN_OPERATION_S = 0.1
"""An operation that a fault has hit would have ended this much later, even on a slow disk."""

MARGIN_S = 1.0
"""A load goes on for this long after the last event that it needs, which moves once a fault is left out."""


class FailingRunDocument(TypedDict):
    """A plan that has failed, without the fields that select the build. Times count from the start of its load."""

    plan: JsonObject
    faults: list[FaultDocument]
    load_s: float
    violated_s: float


@dataclass(frozen=True, slots=True)
class FailingRun:
    """A plan, and what happened when it failed. All times count from the start of the load.

    `faults` are the injected faults of the plan, in order. Those that a test injects by itself are not among them.
    """

    plan: Plan
    faults: Sequence[FaultDocument]
    load_s: float
    violated_s: float

    @classmethod
    def of(cls, plan: Plan, spans: Sequence[FaultDocument], times: RunTimes) -> FailingRun:
        """Takes the entries of faults.jsonl, whose times count from the start of the history."""
        injected = [_earlier(span, times.load_began_ns) for span in spans if span["status"] != Status.SKIPPED.value]
        return cls(
            plan,
            faults=sorted(injected, key=lambda fault: fault["injected_at_ns"]),
            load_s=(times.load_ended_ns - times.load_began_ns) / 1e9,
            violated_s=(times.violated_ns - times.load_began_ns) / 1e9,
        )

    @classmethod
    def from_json(cls, stored: FailingRunDocument, recorded: Plan) -> FailingRun:
        """Gives the stored plan the build and the inputs of the `recorded` one. Raises `ValidationError`."""
        plan = Plan.model_validate({**stored["plan"], **recorded.model_dump(include=BUILD)})
        fields = {name: value for name, value in plan if name not in BUILD}
        return cls(recorded.model_copy(update=fields), stored["faults"], stored["load_s"], stored["violated_s"])

    def to_json(self) -> FailingRunDocument:
        return {
            "plan": self.plan.model_dump(mode="json", exclude=BUILD),
            "faults": list(self.faults),
            "load_s": self.load_s,
            "violated_s": self.violated_s,
        }

    @property
    def ids(self) -> list[str]:
        return [fault["id"] for fault in self.faults]

    @property
    def families(self) -> list[str]:
        return list(dict.fromkeys(fault["family"] for fault in self.faults))

    @property
    def ids_before_violation(self) -> list[str]:
        return [fault["id"] for fault in self.faults if fault["injected_at_ns"] <= self.violated_s * 1e9]

    @property
    def triggered_ids(self) -> list[str]:
        """The faults during the load that have waited for a crash point or a log line."""
        triggered = (fault for fault in self.faults if fault["draw"].get("when") == TRIGGER)
        return [fault["id"] for fault in triggered if fault["start_ns"] > 0]

    @property
    def size(self) -> tuple[float, ...]:
        """A key that sorts the run that is easier to understand first."""
        plan, keys = self.plan, self.plan.workload.options.get("keys")
        noise = [plan.cluster.options[option] for option in noise_in(plan)]
        steps = plan.operations or ()
        return (
            len(self.faults),
            plan.nodes,
            plan.concurrency,
            plan.operations is None or any(step.is_endless for step in steps),
            len(self.triggered_ids) + plan.failover_waits,
            len(noise),
            math.inf if plan.operations is None else len(steps),
            sum(step.times or 1 for step in steps),
            keys if isinstance(keys, int) else math.inf,
            plan.time + plan.extend,
            plan.value_size,
            math.inf if plan.statements is None else len(plan.statements),
            *(math.inf if limit is True else limit for limit in noise),
        )

    def with_first_faults(self, count: int) -> Plan:
        """Returns a plan whose run is the same as this one until the first fault that it drops is due.

        The hits of a sweep must be single entries, because a sweep would choose other ones.
        """
        return self.selecting(self.ids[:count]) if count else self.with_only([])

    def selecting(self, ids: Sequence[str]) -> Plan:
        """Returns a plan that injects only some of the faults. The others keep their time slots."""
        return self.plan.model_copy(update={"faults": list(ids)})

    def with_only(self, ids: Collection[str]) -> Plan:
        """Returns a plan whose script has some of the faults, at the same times and on the same nodes."""
        return with_timed_faults(
            self.plan.model_copy(update={"faults": []}), [fault for fault in self.faults if fault["id"] in ids]
        )

    def without_trigger(self, id: str) -> Plan:
        """Returns a plan in which a fault hits the same node at about the same time, without waiting for an event.

        A drawn load gets another seed, and the steps of a script a head start. Otherwise, it would meet that event.
        """
        plan = self.with_only(self.ids)
        delay_s = 0 if plan.operations is None else _PAST_AN_OPERATION_S
        plan = plan if delay_s else plan.model_copy(update={"load_seed": _SEED_WITHOUT_TRIGGER})
        script = by_id(plan.script)
        if fault := next((fault for fault in self.faults if fault["id"] == id and id in script), None):
            options = {name: value for name, value in script[id].options.items() if name != TRIGGER}
            at_s = round(fault["start_ns"] / 1e9 + delay_s, 3)
            fields = {"at": at_s, "options": options | {"targets": list(fault["nodes"])}}
            script[id] = script[id].model_copy(update=fields)
        return plan.model_copy(update={"script": with_ids(script)})

    @property
    def end_of_violation_s(self) -> float:
        """The length of a load that ends soon after the violation. It is longer than the load if that came later."""
        return self.violated_s + MARGIN_S

    def end_of_first_faults_s(self, count: int) -> float:
        """Returns the length of load that should show the violation if it needs only the first faults.

        A violation that only the final reads have shown does not need the load after its faults, which might hide it.
        """
        if self.violated_s <= self.load_s:
            return self.end_of_violation_s
        next_due_s = [fault["injected_at_ns"] / 1e9 for fault in self.faults[count : count + 1]]
        return max([self.end_of_faults_s(self.ids[:count]), *next_due_s])

    def end_of_faults_s(self, ids: Collection[str]) -> float:
        """Returns the length of a load that ends soon after some of the faults."""
        return max([0, *(fault["end_ns"] for fault in self.faults if fault["id"] in ids)]) / 1e9 + MARGIN_S

    def ending_at(self, plan: Plan, load_s: float) -> Plan:
        """Returns a plan whose load ends at a time, or when the load of this run did if that is earlier."""
        whole_s = min(max(self.load_s, self.plan.time), self.plan.time + self.plan.extend)
        time_s = min(math.ceil(load_s * 10) / 10, round(whole_s, 3))
        return within_load(plan.model_copy(update={"time": time_s, "extend": 0.0}))

    def awaiting(self, plan: Plan, ids: Collection[str]) -> Plan:
        """Returns a plan whose load goes on until its faults have come, if they wait for a crash point or a request.

        Without the earlier faults, periodic work such as a compaction comes at other times. This run has seen it within
        its load, so no longer wait is needed.
        """
        if not any(is_hit(fault) for fault in self.faults if fault["id"] in ids):
            return plan
        return plan.model_copy(update={"extend": round(self.load_s, 3), "await_recovery": 0.0})


class Replays(Protocol):
    """Runs plans, and remembers the smallest that has failed."""

    @property
    def recorded(self) -> FailingRun: ...

    @property
    def smallest(self) -> FailingRun: ...

    def find_smaller(self, plans: Iterable[Plan]) -> bool:
        """Runs plans until one fails and becomes `smallest`, and returns whether one did. No plan is run twice."""
        ...

    def sent_load(self) -> SentLoad | None:
        """Returns the operations of the smallest run, if steps can repeat them."""
        ...


def with_other_loads(plans: Sequence[Plan], number: int) -> Iterator[Plan]:
    """Yields `number` plans: these, and then each in turn with a new load seed. With one, their runs begin alike."""
    seeded = (plan.model_copy(update={"load_seed": seed}) for seed, plan in enumerate(cycle(plans), _FIRST_LOAD_SEED))
    return islice(chain(plans, seeded), number)


def with_drawn_load(plan: Plan, recorded: Plan) -> Plan:
    """Returns a plan whose workload draws the operations again, with the clients and keys of the `recorded` one."""
    if plan.operations is None:
        return plan
    fields = {name: getattr(recorded, name) for name in ("workload", "concurrency", "value_size")}
    return plan.model_copy(update=fields | {"operations": None})


def keys_of(plan: Plan) -> int | None:
    """Returns the number of keys of a plan's workload, if it has one."""
    keys = resolve(plan).workload.keys
    return keys if isinstance(keys, int) else None


def with_keys(plan: Plan, keys: int) -> Plan:
    options = {**plan.workload.options, "keys": keys}
    return plan.model_copy(update={"workload": plan.workload.model_copy(update={"options": options})})


def without_failover_waits(plan: Plan, wait_s: float) -> Plan:
    """Returns a plan whose faults last `wait_s` longer in place of each wait for a failover."""
    script, delay_s = [], 0.0
    for entry in plan.script:
        own_s = wait_s if entry.until else 0.0
        script.append(entry.model_copy(update={"at": entry.at + delay_s, "lasts": entry.lasts + own_s, "until": None}))
        delay_s += own_s
    return plan.model_copy(update={"script": script, "time": plan.time + delay_s, "await_failovers": 0})


def _earlier(span: FaultDocument, by_ns: int) -> FaultDocument:
    """A fault in the first start precedes the load, and gets a negative time."""
    return {
        **span,
        "injected_at_ns": span["injected_at_ns"] - by_ns,
        "start_ns": span["start_ns"] - by_ns,
        "end_ns": span["end_ns"] - by_ns,
    }
