"""When each kind of work was last tried, and when it last succeeded.

A kind is a function of the workload, such as `write`, a test command, or the requests that test commands send.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import compress
from typing import TYPE_CHECKING, Any

from splitbrain.harness.contracts.faults import Effect, FaultSpan, phases, spans
from splitbrain.harness.contracts.observations import COMMAND, COMMANDS, PROBE, command_requests, commands, markers
from splitbrain.harness.contracts.operation import Operation, Type
from splitbrain.harness.judging._test_results.recorded import BAD_REPORT, NO_CONTACT, NO_TESTS

if TYPE_CHECKING:
    from splitbrain.harness.contracts.history import History
    from splitbrain.harness.judging.answers import Answers

_NEVER = -1

REQUEST = "request of a test command"

PROVED_NOTHING = "it proved nothing"
"""The ending of a command whose exit with 0 does not count, as when it has run no test."""

NODE_STOPPED = "a fault stopped its node"
"""Why a command was killed, if its time was not up."""


@dataclass(slots=True)
class Latest:
    """The invocation times of the last attempt and of the last success."""

    tried_ns: int = _NEVER
    served_ns: int = _NEVER

    def add(self, invoked_ns: int, is_served: bool) -> None:
        self.tried_ns = max(self.tried_ns, invoked_ns)
        if is_served:
            self.served_ns = max(self.served_ns, invoked_ns)


def of_operations(history: History, answers: Answers) -> dict[str, Latest]:
    """Returns the latest outcomes of each function of the workload.

    Probes count too, but cannot stand in for final reads that failed, because no checker sees what a probe has read.
    """
    tried = dict(zip(answers.f, answers.invoked_ns, strict=True))
    served = dict(compress(zip(answers.f, answers.invoked_ns, strict=True), answers.served))
    found = {answers.fs[f]: Latest(tried_ns, served.get(f, _NEVER)) for f, tried_ns in tried.items()}
    found.pop(COMMAND, None)
    probed = _outside_final_reads(history, found)
    for probe in markers(history, PROBE):
        if latest := probed.get(str(probe.value.get("f"))):
            latest.add(probe.value.get("at_ns", probe.time), bool(probe.value.get("served")))
    return found


def unconfirmed(history: History, answers: Answers) -> set[str]:
    """Returns the functions that once worked, and for which only a probe can show that they outlasted the faults."""
    last_ns = max((fault.end_ns for fault in _survivable(spans(history))), default=_NEVER)
    latest = _outside_final_reads(history, of_operations(history, answers))
    return {f for f, last in latest.items() if _NEVER < last.served_ns < last_ns}


def _outside_final_reads(history: History, latest: Mapping[str, Latest]) -> Mapping[str, Latest]:
    final = phases(history).get("final")
    return {f: last for f, last in latest.items() if final is None or last.tried_ns < final.time}


def of_commands(history: History) -> dict[str, Latest]:
    """Returns the latest outcomes of the test commands, and of their requests."""
    selected = _selected(history)
    found: dict[str, Latest] = {}
    requests = Latest()
    final_ns = []
    for kind, invoked, completed in executions(history):
        is_ok = completed is not None and completed.type is Type.OK
        found.setdefault(f"test command {kind}", Latest()).add(invoked.time, is_ok)
        is_remote_check = invoked.key in selected.get("final", ()) and invoked.key not in selected.get("local", ())
        if is_ok and is_remote_check:  # the requests of final commands are not counted
            final_ns.append(invoked.time)
    for sent_ns, sent, served in command_requests(history):
        if sent:
            requests.add(sent_ns, served > 0)
    final = phases(history).get("final")
    # Requests that were seen after the system had settled say more than the exit code of a final command.
    if final_ns and (final is None or requests.tried_ns < final.time):
        requests.add(max(final_ns), True)
    return found | {REQUEST: requests}


def lapsed(latest: Mapping[str, Latest], faults: Sequence[FaultSpan]) -> dict[str, str]:
    """Returns the kinds that were tried after a fault ended, and never succeeded since, each with that fault.

    Nothing repeats the requests of a command that runs once, so they also lapse if the last one failed during a fault.
    """
    found: dict[str, str] = {}
    for fault in _survivable(faults):
        for kind, last in latest.items():
            gave_up = kind == REQUEST and last.served_ns < last.tried_ns and fault.may_hold_at(last.tried_ns)
            if gave_up or last.served_ns < fault.end_ns <= last.tried_ns:
                found.setdefault(kind, fault.id)
    return found


def _survivable(faults: Sequence[FaultSpan]) -> list[FaultSpan]:
    """Returns the applied faults, or none if one damaged files: the system may then rightly stop for good."""
    applied = [fault for fault in faults if fault.applied]
    return [] if any(fault.has(Effect.DAMAGES) for fault in applied) else applied


def vain_commands(history: History) -> dict[str, str]:
    """Returns the test commands that never exited with 0, each with the way in which it last ended."""
    endings: dict[str, str] = {}
    succeeded = set()
    for kind, _, completed in executions(history):
        if completed is not None and completed.type is Type.OK:
            succeeded.add(kind)
        else:
            endings[kind] = _ending(completed)
    return {kind: ending for kind, ending in endings.items() if kind not in succeeded}


def killed_by_faults(history: History) -> list[str]:
    """Returns the test commands that never exited with 0, and were last killed together with their node."""
    return [command for command, ending in vain_commands(history).items() if ending.endswith(NODE_STOPPED)]


def executions(history: History) -> Iterator[tuple[str, Operation, Operation | None]]:
    """Yields the kind and the events of the test commands, if they are the workload.

    Other claims do not depend on a final command.
    """
    selected = _selected(history)
    for invoked, completed in commands(history):
        if (invoked.process or 0) >= 0:
            yield _kind(invoked, selected), invoked, completed


def _selected(history: History) -> Mapping[str, Any]:
    return next((op.value for op in markers(history, COMMANDS)), {})


def _kind(invoked: Operation, selected: Mapping[str, Any]) -> str:
    """Returns a command's name. Commands of a template that the seed picks, and that its ending may kill, are one."""
    name = str(invoked.key)
    return f"{name.partition('/')[0]}/*" if name in selected.get("interchangeable", ()) else name


def _ending(completed: Operation | None) -> str:
    error = completed.error if completed is not None and isinstance(completed.error, Mapping) else {}
    if "status" in error:
        return f"it exited with {error['status']}"
    if error.get("type") == "killed":
        return f"it was killed: {error.get('text', 'no reason is known')}"
    if error.get("type") in (NO_TESTS, NO_CONTACT, BAD_REPORT):
        return f"{PROVED_NOTHING}: {error.get('text')}"
    return str(error.get("text") or "it did not end")
