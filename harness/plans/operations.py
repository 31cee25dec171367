"""The field `operations` of a plan, which lists the clients' operations at given times.

    - {at: 1.2s, node: n1, f: write, key: 3, value: 7}
    - {at: 2s, times: 300, every: 10ms, f: write}

The workload draws whatever a step leaves out (`harness.loads.scripted`).
"""

from collections.abc import Callable, Iterator, Sequence
from typing import TYPE_CHECKING, Any, Self

from pydantic import Field, JsonValue, SerializerFunctionWrapHandler, model_serializer, model_validator

from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.basics.text import name_list
from splitbrain.harness.basics.units import format_duration
from splitbrain.harness.basics.yaml_files import Duration, Strict
from splitbrain.harness.contracts.workload import Key, Workload, has_independent_operations, traits_of
from splitbrain.harness.history.operation import are_steps

if TYPE_CHECKING:
    from splitbrain.harness.plans.plan import Plan

STEPS_MAX = 1000
"""Writing and reading a longer plan would cost more than its run."""

DIGITS = 6
"""Times are kept to the microsecond, because a race or an aimed fault may depend on less than a millisecond."""


class Step(Strict):
    """An operation, or a series of them. `at` counts from the start of the load.

    - `node`: the node whose client sends it. By default, it is the last client of any node.
    - `client`: which of that node's clients sends it, from 1. By default, it is the first that is free.
    - `f`, `key`: the function and the key. By default, the workload chooses them, but avoids the keys of other steps.
    - `value`: the value, with which the operation is sent as it is written. By default, the workload chooses it.
    - `every`: the pause between the operations of a series.
    - `times`: the number of those operations. By default, the series lasts as long as the load.
    """

    at: Duration
    node: str | None = None
    client: int | None = Field(default=None, ge=1)
    f: str | None = None
    key: int | str | None = None
    value: JsonValue = None
    times: int | None = Field(default=None, ge=1)
    every: Duration | None = Field(default=None, gt=0)

    @model_validator(mode="after")
    def _has_what_its_fields_need(self) -> Self:
        if self.client and not self.node:
            raise ValueError("`client` counts the clients of one node, so it needs `node`")
        if self.times and not self.every:
            raise ValueError("`times` needs `every`, the pause between the operations")
        if self.is_literal and not self.f:
            raise ValueError("`value` needs `f`, the function of the operation")
        if self.is_literal and self.every:
            raise ValueError("a series cannot have a `value`, because each write needs its own")
        return self

    @model_serializer(mode="wrap")
    def _written(self, serialize: SerializerFunctionWrapHandler) -> Any:
        fields = {name: value for name, value in serialize(self).items() if value is not None}
        return fields | {"value": self.value} if self.is_literal else fields

    @property
    def is_literal(self) -> bool:
        """Whether the step states its value, which may be null."""
        return "value" in self.model_fields_set

    @property
    def is_endless(self) -> bool:
        return self.every is not None and self.times is None

    @property
    def span_s(self) -> tuple[float, float]:
        """The times of the first operation and of the last. An endless series has only the first."""
        return self.at, self.at + (self.every or 0) * ((self.times or 1) - 1)

    @property
    def keys(self) -> list[Key]:
        """The keys that the step names."""
        return keys_in(self.key, self.value)

    def with_keys(self, renamed: Callable[[int], int]) -> Step:
        """Returns the step with other numbers for its keys."""

        def new(key: Any) -> Any:
            return renamed(key) if isinstance(key, int) else key

        parts: Any = self.value
        if self.key is None and are_steps(parts):
            return self.model_copy(update={"value": [[f, new(key), value] for f, key, value in parts]})
        return self.model_copy(update={"key": new(self.key)})

    def with_values(self, renumbered: Callable[[int], int]) -> Step:
        """Returns the step with other numbers for its value, for the values in its list, or for those of its parts."""

        def new(value: Any) -> Any:
            if are_steps(value):
                return [[f, key, new(own)] for f, key, own in value]
            if isinstance(value, list):
                return list(map(new, value))
            return renumbered(value) if isinstance(value, int) else value

        return self.model_copy(update={"value": new(self.value)}) if self.is_literal else self

    def moved(self, moment: Callable[[float], float]) -> Step:
        """Returns the step on another clock. `moment` maps an old time to the new one."""
        fields = {"at": round(moment(self.at), DIGITS)}
        if self.times and self.times > 1:
            fields["every"] = pause_s(moment(self.span_s[1]) - fields["at"], self.times)
        return self.model_copy(update=fields)


def pause_s(span_s: float, times: int) -> float:
    """Returns the pause with which a series of several operations takes `span_s`."""
    return max(round(span_s / (times - 1), DIGITS), 1e-6)


def keys_in(key: Key, value: Any) -> list[Key]:
    """Returns the key of an operation, or else those of its parts `[name, key, value]`."""
    if key is not None:
        return [key]
    return [part[1] for part in value] if are_steps(value) else []


def numbers_in(value: Any) -> Iterator[int]:
    if isinstance(value, int):
        yield value
    elif isinstance(value, list | dict):
        for part in value.values() if isinstance(value, dict) else value:
            yield from numbers_in(part)


def named_keys(steps: Sequence[Step]) -> list[Key]:
    """Returns the keys of the steps, in the order of their first use."""
    return list(dict.fromkeys(key for step in steps for key in step.keys))


def threads_of(step: Step, serving: Sequence[str], concurrency: int) -> range:
    """Returns the client threads that may send a step's operations. The threads take turns among the nodes."""
    if step.node is None:
        return range(concurrency)[-len(serving) :]
    own = range(serving.index(step.node), concurrency, len(serving))
    return own[step.client - 1 : step.client] if step.client else own


def on_clock(plan: Plan, moment: Callable[[float], float]) -> Plan:
    """Returns a plan whose operations, scripted faults and end have other times, in the same order."""
    script = []
    for entry in plan.script:
        at_s = round(moment(entry.at), DIGITS)
        lasts_s = round(moment(entry.at + entry.lasts) - moment(entry.at), DIGITS)
        script.append(entry.model_copy(update={"at": at_s, "lasts": lasts_s}))
    steps = plan.operations and [step.moved(moment) for step in plan.operations]
    return plan.model_copy(update={"operations": steps, "script": script, "time": round(moment(plan.time), 3)})


def steps_within_load(plan: Plan) -> list[Step] | None:
    """Returns the steps that begin during the load. A wait for a failover lengthens it by an unknown time."""
    if plan.operations is None or plan.failover_waits:
        return plan.operations
    return [step for step in plan.operations if step.at < plan.time]


def check_steps(plan: Plan, workload: Workload, serving: Sequence[str]) -> None:
    """Raises `UsageError` unless the plan's clients can send its operations."""
    if plan.operations is None:
        return
    if not traits_of(workload).has_clients:
        raise UsageError(f"operations: the workload {plan.workload.name} has no clients that could send them")
    if plan.arrivals == "fixed":
        raise UsageError("operations: they have their own times, so they cannot have `arrivals: fixed`")
    for step in plan.operations:
        which = f"operations: the step at {format_duration(step.at)}"
        if step.node is not None and step.node not in serving:
            raise UsageError(f"{which} names the node {step.node!r}, but clients connect to {name_list(serving)}")
        if not threads_of(step, serving, plan.concurrency):
            raise UsageError(f"{which} needs a client that {step.node} does not have: raise `concurrency`")
        if step.is_literal and not has_independent_operations(workload):
            raise UsageError(f"{which} has a `value`, but the workload {plan.workload.name} must choose it: remove it")
        if step.is_literal and workload.keys and step.key is not None and step.key not in range(workload.keys):
            raise UsageError(f"{which} has the key {step.key!r}, but the workload has 0 to {workload.keys - 1}")
        if step.at >= plan.time and not plan.failover_waits:
            raise UsageError(f"{which} comes after the load, which lasts {format_duration(plan.time)}: raise `time`")
