"""Turns the messages of a replay into the exchanges and the capture of a run directory."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import cache
from typing import Any

from splitbrain.harness.contracts.errors import RecordingError
from splitbrain.harness.judging.messages import BODY_CHARS_MAX, Fate, Message, Scene, Tap
from splitbrain.harness.judging.messages._tls import ENCRYPTED
from splitbrain.harness.running._replay.replayers import Listener, Overhearing
from splitbrain.harness.running._timeline import disk_calls, exchanges, pcapng
from splitbrain.harness.running._timeline.entries import EXCHANGE, Entry, duration, seconds
from splitbrain.harness.running._timeline.packets import CLIENT, Traffic
from splitbrain.harness.running._timeline.retention import Retention
from splitbrain.harness.running.planning._resolving.experiment import Experiment
from splitbrain.harness.running.run_directory import RunFolder

_MESSAGES_MAX = 50_000
"""The number of messages of a Python store that are kept: those before each violation, and the last ones."""

_FATES = {
    Fate.HELD: "held at a paused node",
    Fate.CUT: "dropped",
    Fate.DOWN: "the node was down",
    Fate.CLOSED: "the connection was closed",
    Fate.LATE: "came too late",
    Fate.UNDER_WAY: "in transit",
}
_DELIVERED = (Fate.ARRIVED, Fate.HELD)
"""A paused node handles its messages when it resumes."""

_encode = json.JSONEncoder(ensure_ascii=False, separators=(",", ":"), default=repr).encode


class KeepingTap(Tap):
    """A `Tap` that also keeps the last messages before `end_ns` and before `moments_ns`, whatever they are about."""

    def __init__(
        self, scenes: Sequence[Scene], end_ns: int, hide: Callable[[Any], Any], moments_ns: Sequence[int] = ()
    ) -> None:
        super().__init__(scenes, caller=lambda: None, hide=hide)
        self.end_ns = end_ns
        self._kept = Retention[Message](moments_ns, _MESSAGES_MAX)
        self.count = 0

    @property
    def last(self) -> list[Message]:
        return [message for stretch in self._kept.stretches() for message in stretch]

    def sent(
        self,
        source: str,
        dest: str,
        body: Mapping[str, Any],
        now_ns: int,
        process: int | None = None,
        request: Mapping[str, Any] | None = None,
    ) -> Message | None:
        message = super().sent(source, dest, body, now_ns, process, request)
        if self.epoch_ns is None or (at_ns := now_ns - self.epoch_ns) > self.end_ns:
            return message
        if message is None:
            text = _encode(self._hide(body))
            message = Message(
                source, dest, at_ns, "", text[:BODY_CHARS_MAX], len(text) > BODY_CHARS_MAX, False, process
            )
        self._kept.add(at_ns, message)
        self.count += 1
        return message

    def entries(self, nodes: Sequence[str]) -> Iterator[Entry]:
        for one in self.last:
            node, peer = (name if name in nodes else CLIENT for name in (one.source, one.dest))
            outcome = _FATES.get(one.fate, one.fate.value) + (f" by {', '.join(one.faults)}" if one.faults else "")
            if one.fate is Fate.ARRIVED and one.ended_ns is not None:
                outcome += f" after {duration(one.ended_ns - one.sent_ns)}"
            source = "" if one.process is None else f"process {one.process}"
            is_error = one.fate not in (*_DELIVERED, Fate.UNDER_WAY)
            entry = Entry(one.sent_ns, EXCHANGE, node, source, one.body + " …" * one.cut, peer, "", outcome, is_error)
            yield entry._replace(arrived_ns=one.ended_ns) if one.fate in _DELIVERED else entry


def save_traffic(
    run: RunFolder, replay: Overhearing | Listener[KeepingTap], experiment: Experiment, last_ns: int
) -> None:
    """Writes exchanges.jsonl and, for real programs, the capture and the disk calls. The run ends at `last_ns`."""
    recorded = replay.traffic if isinstance(replay, Overhearing) else replay.tap
    if isinstance(recorded, KeepingTap):
        entries, omitted = list(recorded.entries(experiment.plan.node_names)), recorded.count - len(recorded.last)
    else:
        entries, omitted = list(exchanges.paired(recorded)), recorded.omitted
        _write_capture(run, recorded)
    if isinstance(replay, Overhearing) and replay.disk_query:
        hide = cache(experiment.confidential.hide)
        calls = [call._replace(file=hide(call.file), new_name=hide(call.new_name)) for call in replay.disk_calls.calls]
        disk_calls.write(run, replay.disk_calls._replace(calls=calls))
    notes = []
    if omitted:
        notes.append(f"{omitted:,} {exchanges.OMITTED}. The latest are kept, and those before each violation.")
    if any(ENCRYPTED in (entry.text, entry.reply) for entry in entries):
        notes.append("Some exchanges are encrypted with TLS, so searches and stories cannot see what they say.")
    if recorded.end_ns < last_ns:
        notes.append(f"Exchanges were recorded until {seconds(recorded.end_ns)}, just after the last violation.")
    exchanges.write(run, entries, notes)


def _write_capture(run: RunFolder, traffic: Traffic) -> None:
    epoch = run.epoch()
    if epoch is None or all(packet.connection.addresses[1].endswith(":0") for packet in traffic.packets):
        return
    draft = run.capture.with_name(f"{run.capture.name}.part")
    try:
        with draft.open("wb") as file:
            file.writelines(pcapng.capture(traffic, epoch.utc_ns))
        draft.replace(run.capture)
    except OSError as problem:
        raise RecordingError(f"cannot write {run.capture}: {problem.strerror}") from problem
    finally:
        with suppress(OSError):
            draft.unlink()
