"""Finds out which requests a target's servers accept, in a run of its own, and adds the result to the plan."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any, ClassVar

from splitbrain.harness.contracts import _steps
from splitbrain.harness.contracts._wire_protocol import ACCEPTED, PROBE
from splitbrain.harness.contracts.errors import HarnessError, UsageError
from splitbrain.harness.contracts.generators import Generator, lift
from splitbrain.harness.contracts.history import History
from splitbrain.harness.contracts.observations import EXIT, NO_CRASH, markers
from splitbrain.harness.contracts.operation import Operation, Type
from splitbrain.harness.running.execution._loads.load import SYSTEM_FIELDS, Rehearse
from splitbrain.harness.running.planning._resolving.experiment import Experiment, resolve
from splitbrain.harness.running.planning._targets import target_files
from splitbrain.harness.running.planning._targets.protocol_options import ISOLATION, with_option
from splitbrain.harness.running.planning.plan import Plan, PluginSpec
from splitbrain.harness.running.run_directory import RunFolder
from splitbrain.harness.running.supervised._cache import recordings

_OPERATION = "probe"

_LIMIT_S = 600.0
"""The time after which probing is given up. It includes the wait for servers that are slow to start."""


class Probe:
    """The workload of the run that probes: one operation, in which the target's protocol tries its requests."""

    name: ClassVar[str] = PROBE
    model: ClassVar[str] = "echo"
    expectations: ClassVar[Sequence[str]] = (NO_CRASH,)

    def __init__(self, *, concurrency: int = 1) -> None:
        self.concurrency = concurrency

    def generator(self) -> Generator:
        return lift(Operation(_OPERATION))

    def final(self) -> Generator:
        return lift(None)

    def checker_options(self, expectation: str) -> Mapping[str, Any]:
        return {}


def probed(experiment: Experiment, rehearse: Rehearse) -> Experiment:
    """Returns the experiment with what its servers accept. Raises `UsageError` or `HarnessError`."""
    plan = experiment.plan
    if plan.workload.name not in experiment.offer.to_probe:
        return experiment
    resolved = resolve(plan.model_copy(update={"target": probed_target(plan, rehearse, {})}))
    return replace(resolved, inspect=experiment.inspect, message_log=experiment.message_log)


def probed_target(plan: Plan, rehearse: Rehearse, known: dict[str, Any]) -> PluginSpec:
    """Returns a plan's target with what its servers accept. Only the plan's `SYSTEM_FIELDS` need to be valid yet.

    `known` collects the results of one command by system, because a probe on a real cluster is never cached.
    """
    probing = _probing_plan(plan)
    system = probing.model_dump_json()
    if system not in known:
        known[system] = _probe(resolve(probing), rehearse)
    return _with_accepted(plan.target, known[system])


def _probing_plan(plan: Plan) -> Plan:
    """The plan is the same for all isolation levels, because a probe tries them all."""
    options = {name: value for name, value in plan.target.options.items() if name != ISOLATION}
    fields = {name: getattr(plan, name) for name in SYSTEM_FIELDS}
    fields |= {"target": PluginSpec(name=plan.target.name, options=options)}
    fields |= {"workload": PROBE, "expect": [NO_CRASH], "concurrency": 1, "seed": 0}
    fields |= {"time": _LIMIT_S, "timeout": _LIMIT_S, "settle": 0, "patience": 0}
    return Plan.model_validate(fields)


def _probe(experiment: Experiment, rehearse: Rehearse) -> Any:
    """Executes the run that probes, and returns its result. Its directory is kept only if it fails."""
    with (
        _steps.step("trying which requests the servers accept"),
        recordings.reused() as recorded,
        rehearse(experiment, lambda _: None) as folder,
    ):
        answer = _answer_in(folder)
        if ACCEPTED not in answer:
            raise _failure(answer, folder)
        recorded.keep()
    return json.loads(experiment.confidential.masks.decode(answer[ACCEPTED]))


def _answer_in(folder: RunFolder) -> Mapping[str, Any]:
    for op in History.read(folder.history):
        if op.f == _OPERATION and op.type is Type.OK:
            return dict(op.value)
        if op.f == _OPERATION and op.type is not Type.INVOKE:
            return {"problem": f"the servers could not be probed: {op.error}"}
    return {"problem": "the run ended before the servers were probed"}


def _failure(answer: Mapping[str, Any], folder: RunFolder) -> UsageError | HarnessError:
    """Returns the error of a probe. An exit comes first, because a protocol blames a broken connection on options."""
    logs = f"the logs are in {folder.logs}"
    exits = list(markers(History.read(folder.history), EXIT))
    if crash := next((marker for marker in exits if not marker.value.get("expected")), None):
        return HarnessError(f"{_described(crash)}\n{logs}")
    error = UsageError if answer.get("exit_code") == UsageError.exit_code else HarnessError
    return error("\n".join([*map(_described, exits[:1]), answer["problem"], logs]))


def _described(exit: Operation) -> str:
    status, cause = exit.value.get("status"), exit.value.get("cause")
    ending = "exited" if status is None else f"exited with status {status}"
    return f"{exit.node} {ending} while the servers were being probed" + (f": {cause}" if cause else "")


def _with_accepted(target: PluginSpec, accepted: Any) -> PluginSpec:
    kind = str(target_files.definition(target.options))
    described = with_option(target.options[kind], ACCEPTED, accepted)
    return PluginSpec(name=target.name, options={**target.options, kind: described})
