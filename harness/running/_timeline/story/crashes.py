"""The story of a node that crashed after a restart."""

from __future__ import annotations

import posixpath
import re
from collections.abc import Iterator

from splitbrain.harness.contracts.checker import Anomaly
from splitbrain.harness.contracts.observations import FAILED_RESTART
from splitbrain.harness.running._timeline.diagnosis.disk_losses import DiskLoss
from splitbrain.harness.running._timeline.disk_calls import is_same_file
from splitbrain.harness.running._timeline.entries import LOG, Entry
from splitbrain.harness.running._timeline.history_entries import moment_ns
from splitbrain.harness.running._timeline.search import looks_like_error
from splitbrain.harness.running._timeline.story.file_work import named
from splitbrain.harness.running._timeline.story.records import Records
from splitbrain.harness.running._timeline.story.restarts import Restart, first_steps, is_still_torn, last_steps
from splitbrain.harness.running._timeline.story.steps import Cause, Step, Story, fault_step, in_order, near

_WORD = re.compile(r"""([/'"`]?)([\w.-]+)""")


def crash_story(records: Records, anomaly: Anomaly) -> Story | None:
    """Returns None unless the node failed to start, or its error names a file that a fault had damaged."""
    node, crash_ns = str(anomaly.details.get("node")), moment_ns(records.history, anomaly)
    stops = records.stops(node, 0, crash_ns)
    if not stops:
        return None
    latest = Restart(stops[-1], node)
    losses = [loss for loss in records.losses if loss.node == node and loss.time_ns <= crash_ns]
    cause = _named_damage(records, anomaly, losses, crash_ns)
    if anomaly.type == FAILED_RESTART:
        cause = cause or _opened_damage(records, latest, losses, crash_ns)
    elif cause is None:
        return None
    harmful = next((fault for fault in stops if cause and fault.id in cause.faults), latest.fault)
    steps = [
        *last_steps(records, Restart(harmful, node), 0),
        fault_step(latest.fault),
        *first_steps(records, latest, crash_ns),
        Step(crash_ns, node, trouble="fails to start" if anomaly.type == FAILED_RESTART else "crashes"),
    ]
    return Story(node, in_order(steps), cause=cause, near=near(losses, (), cause))


def _named_damage(records: Records, anomaly: Anomaly, losses: list[DiskLoss], crash_ns: int) -> Cause | None:
    lines = (Entry(None, LOG, "", "", str(line)) for line in anomaly.details.get("log") or ())
    errors = " ".join([anomaly.message, *(line.text for line in lines if looks_like_error(line))])
    names = set(_file_names(errors))
    loss = _lasting(records, [loss for loss in losses if posixpath.basename(loss.file) in names], crash_ns)
    return Cause.of_loss(f"The error of {loss.node} names {named(loss.file)}.", loss) if loss else None


def _file_names(text: str) -> Iterator[str]:
    """Yields the possible names of files. An ordinary word, such as "log", counts only in a path or in quotes."""
    for mark, word in _WORD.findall(text):
        name = word.rstrip(".")
        if name and (mark or not (name.isalpha() and name.islower())):
            yield name


def _opened_damage(records: Records, restart: Restart, losses: list[DiskLoss], crash_ns: int) -> Cause | None:
    calls = records.disk_calls(restart.node, restart.fault.start_ns + 1, crash_ns)
    last = next((call.file for call in reversed(calls) if call.action == "open"), "")
    # The node has started since any earlier loss. Only a torn end does harm later, once more is written behind it.
    suspects = (loss for loss in losses if loss.fault == restart.fault.id or is_still_torn(records, loss, crash_ns))
    loss = _lasting(records, [loss for loss in suspects if is_same_file(loss.file, last)], crash_ns)
    return Cause.of_loss(f"{loss.node} failed to start after it had opened {named(last)}.", loss) if loss else None


def _lasting(records: Records, losses: list[DiskLoss], crash_ns: int) -> DiskLoss | None:
    """Returns the loss that first tore a file for good, or else the latest, unless the file was written anew."""
    torn = (loss for loss in losses if is_still_torn(records, loss, crash_ns))
    loss = next(torn, None) or max(losses, key=lambda loss: loss.time_ns, default=None)
    if loss is None:
        return None
    later = records.disk_calls(loss.node, loss.time_ns + 1, crash_ns)
    return None if any(call.action == "create" and is_same_file(call.file, loss.file) for call in later) else loss
