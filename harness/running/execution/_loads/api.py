"""The load of an API. It first learns how to use the system (see `harness.contracts._load.learning`)."""

from __future__ import annotations

import fcntl
import os
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import replace
from pathlib import Path
from typing import Any, Protocol, runtime_checkable

from splitbrain.harness.contracts import _steps
from splitbrain.harness.contracts._load.learning import LEARN, Notebook
from splitbrain.harness.contracts.errors import HarnessError, HistoryError, UsageError
from splitbrain.harness.contracts.generators import Generator, clients
from splitbrain.harness.contracts.history import History
from splitbrain.harness.contracts.operation import Operation, Type
from splitbrain.harness.running.execution._loads.clients import ClientLoad
from splitbrain.harness.running.execution._loads.load import SYSTEM_FIELDS, Rehearse
from splitbrain.harness.running.execution._settling import patience_s
from splitbrain.harness.running.execution.live_checks import Standings
from splitbrain.harness.running.planning._resolving.experiment import Experiment, resolve
from splitbrain.harness.running.planning._targets import target_files
from splitbrain.harness.running.planning.plan import Plan, PluginSpec
from splitbrain.harness.running.run_directory import RunFolder

_LIMIT_S = 3600.0
"""The time after which learning is given up. A large API needs a few thousand requests."""

_LOOK_S = 1.0

_SETTING, _LEARNED = "api", "learned"
"""The place in the description of a target that holds what was learned."""


@runtime_checkable
class _Audits(Protocol):
    def audit(self, settling_s: float) -> Generator:
        """Returns the final operations, in which a wrong answer gets `settling_s` to become right."""
        ...


class ApiLoad(ClientLoad):
    needs_preparation = True
    clients_per_request = 3  # the clients of an episode

    @classmethod
    def lint(cls, experiment: Experiment) -> None:
        if notebook := _notebook_of(experiment):
            notebook.recall(_described(experiment.plan))

    @classmethod
    def prepare(cls, experiment: Experiment, rehearse: Rehearse) -> Experiment:
        """Adds what the target has learned. If that is nothing yet, the target learns now."""
        if not (notebook := _notebook_of(experiment)):
            return experiment
        plan = experiment.plan
        with _exclusively(notebook.file.parent):
            fields = notebook.recall(_described(plan))
            if fields is None:
                result = _learn(plan, rehearse)
                fields = notebook.store(_described(plan), result, experiment.confidential.hide)
        resolved = resolve(_with_description(plan, fields))
        return replace(resolved, inspect=experiment.inspect, message_log=experiment.message_log)

    @classmethod
    def inherit(cls, plan: Plan, earlier: Plan) -> Plan:
        own, inherited = _setting_of(plan.target), _setting_of(earlier.target)
        if not own or not inherited.get(_LEARNED):
            return plan
        return _with_description(plan, {**_described(plan), _SETTING: {**own, _LEARNED: inherited[_LEARNED]}})

    def _final_rounds(self) -> Generator:
        """Returns the audit. It changes the data, so it is not repeated; it asks again where an answer looks wrong."""
        workload, plan = self._experiment.workload, self._experiment.plan
        if not isinstance(workload, _Audits):
            return self._final_reads()
        return clients(workload.audit(max(patience_s(self._experiment) - plan.settle, 0)))


def _notebook_of(experiment: Experiment) -> Notebook | None:
    """Returns the notebook that the experiment's plan has yet to take in, if any."""
    if not _setting_of(experiment.plan.target):
        return None
    return getattr(experiment.target, "notebook", None)


def _setting_of(target: PluginSpec) -> Mapping[str, Any]:
    """Returns the setting that makes a target learn. It is empty for other targets."""
    kind = target_files.definition(target.options)
    return (kind and target.options[kind].get(_SETTING)) or {}


def _kind(plan: Plan) -> str:
    return str(target_files.definition(plan.target.options))


def _with_description(plan: Plan, fields: Mapping[str, Any]) -> Plan:
    options = {**plan.target.options, _kind(plan): fields}
    return plan.model_copy(update={"target": PluginSpec(name=plan.target.name, options=options)})


def _described(plan: Plan) -> Mapping[str, Any]:
    fields: Mapping[str, Any] = plan.target.options[_kind(plan)]
    return fields


@contextmanager
def _exclusively(directory: Path) -> Iterator[None]:
    """Makes other processes wait, so that they read the file instead of learning too."""
    with ExitStack() as stack:
        with suppress(OSError), _steps.step("waiting for another process to learn the API"):  # NFS may lack locks
            stack.callback(os.close, descriptor := os.open(directory, os.O_RDONLY))
            fcntl.flock(descriptor, fcntl.LOCK_EX)
        yield


def _learn(plan: Plan, rehearse: Rehearse) -> str:
    """Executes the run that learns, and returns its result. Its directory is kept only if it fails."""
    fields = {name: getattr(plan, name) for name in SYSTEM_FIELDS}
    fields |= {"workload": {"name": plan.workload.name, LEARN: True}, "expect": [plan.workload.name]}
    fields |= {"concurrency": 1, "time": _LIMIT_S, "timeout": _LIMIT_S, "settle": 0, "seed": 0}
    experiment = resolve(Plan.model_validate(fields))
    with ExitStack() as stack:
        try:
            folder = stack.enter_context(rehearse(experiment, lambda folder: _Progress(folder, stack)))
        except HarnessError as problem:
            raise HarnessError(f"the API could not be learned: {problem}") from problem
        news = _latest_news(folder)
        if "result" not in news:
            why = news.get("problem", f"it was not finished within {_LIMIT_S / 60:g} minutes")
            raise UsageError(f"the API could not be learned: {why}\nthe logs are in {folder.logs}")
    return str(experiment.confidential.masks.decode(news["result"]))


def _latest_news(folder: RunFolder) -> Mapping[str, str]:
    with suppress(HistoryError):  # nothing has been recorded yet
        for op in reversed(list(History.read(folder.history))):
            if op.f == LEARN and op.type is not Type.INVOKE:
                return dict(op.value) if op.type is Type.OK else {"problem": str(op.error)}
    return {}


class _Progress:
    """Shows the latest news as the current step. It is read from the history, which a simulation writes too."""

    def __init__(self, folder: RunFolder, stack: ExitStack) -> None:
        self._folder = folder
        self._stack = stack
        self._looked_s = time.monotonic()
        self._text = ""
        self.event: Callable[[Operation], None] | None = lambda _: self._look()
        self._show("starting the system")

    def phase(self, name: str) -> None:
        if name == "load":
            self._show("reading the description")

    def watch(self, watch: Standings) -> None:
        """Does nothing, because learning checks no claim."""

    def simulating(self, now_ns: int, is_loaded: bool, remark: str) -> None:
        self._look()

    def _look(self) -> None:
        if time.monotonic() - self._looked_s >= _LOOK_S:
            self._looked_s = time.monotonic()
            self._show(_latest_news(self._folder).get("progress", self._text))

    def _show(self, text: str) -> None:
        if text != self._text:
            self._text = text
            self._stack.enter_context(_steps.step(f"learning the API: {text}"))
