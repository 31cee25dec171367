"""Hand-made disk logs, and the stories that are told from them."""

from __future__ import annotations

import io
import json
from collections import defaultdict
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

from splitbrain.harness.contracts.checker import Anomaly
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.explaining.story import Stories, Story, sought_values
from splitbrain.harness.replay.supervisor_logs import DiskQuery, disk_calls_in
from splitbrain.harness.timeline import exchanges, logs
from splitbrain.harness.timeline.entries import Entry
from tests.support.histories import Script, ns


class Disk:
    """The log of n1's disk. Calls are made in order of time, and each takes a microsecond."""

    def __init__(self) -> None:
        self.log = b""
        self._files: defaultdict[str, bytes] = defaultdict(bytes)
        self._now_ns = 0

    def at(self, seconds: float) -> Disk:
        self._now_ns = ns(seconds)
        return self

    def call(self, event: str, file: str = "log", data: bytes = b"", **fields: Any) -> Disk:
        self._now_ns += 1000
        entry = {"ns": self._now_ns, "node": "n1", "event": event, "file": file, "data": len(data)} | fields
        self.log += f"{json.dumps(entry)}\n".encode() + data
        return self

    def write(self, data: bytes, file: str = "log", offset: int | None = None) -> Disk:
        old = self._files[file]
        offset = len(old) if offset is None else offset
        self._files[file] = old[:offset] + data + old[offset + len(data) :]
        return self.call("write", file, data, offset=offset, size=len(data), mapped=False)

    def sync(self, file: str = "log") -> Disk:
        return self.call("begin-sync", file, id=1).call("sync", file, id=1)

    def truncate(self, size: int, file: str = "log") -> Disk:
        old, self._files[file] = self._files[file], self._files[file][:size]
        return self.call("resize", file, size=size, old_size=len(old))

    def rename(self, file: str, to: str) -> Disk:
        self._files[to] = self._files.pop(file)
        return self.call("rename", file, to=to)

    def lose(self, size: int | None, file: str = "log", hole: tuple[int, int] = (0, 0)) -> Disk:
        """A power loss leaves `size` bytes of a file, or not even its name."""
        old = self._files[file]
        self._files[file] = left = (old[: hole[0]] + bytes(hole[1] - hole[0]) + old[hole[1] :])[: size or 0]
        self.call("loss", file, size=size, ranges=[hole] if hole[1] else [])
        return self.call("content", file, left, offset=0, size=len(left)) if left else self


def told(
    path: Path,
    script: Script,
    disk: Disk | None = None,
    messages: Sequence[Entry] = (),
    anomaly: Anomaly | None = None,
    confirmed: Sequence[str] = (),
) -> Story:
    """Returns the story of an anomaly, by default of a stale read that cites the script's first two operations."""
    run, history = RunFolder(path), script.history()
    anomaly = anomaly or Anomaly("stale-read", "", tuple(op.index for op in history if op.process in (0, 1)))
    if disk:
        query = DiskQuery(ns(100), sought_values(history, [anomaly]))
        logs.write_disk_calls(run, disk_calls_in(io.BytesIO(disk.log), 0, query))
    exchanges.write_exchanges(run, messages, [])
    return Stories(run, history).of(anomaly, confirmed)


def long_load(script: Script | None = None) -> Script:
    """Adds so many reads of another key that a story keeps to its subject."""
    script = script or Script()
    for number in range(70):
        script.op(0.1 + number / 1000, "n9", key="9")
    return script


def text(story: Story) -> str:
    return "\n".join(step.sentence for step in story.steps)


def faults(story: Story) -> list[str]:
    """Returns the IDs of the faults that have a step."""
    return [step.fault for step in story.steps if step.fault]


def message(at_s: float, route: str, text: str, reply: str = "ok", **fields: Any) -> Entry:
    """Returns an exchange that went well, unless `fields` say otherwise."""
    (node, peer), time_ns = route.split(), ns(at_s)
    usual = {"plain_text": text, "plain_reply": reply, "arrived_ns": time_ns + 1000, "answered_ns": time_ns + 2000}
    return replace(Entry(time_ns, "exchange", node, "", text, peer, reply), **usual | fields)


def late(at_s: float, route: str, text: str, arrived_s: float, **fields: Any) -> Entry:
    return message(at_s, route, text, arrived_ns=ns(arrived_s), answered_ns=ns(arrived_s + 0.001), **fields)


LOST: dict[str, Any] = {"outcome": "the reply never arrived", "is_error": True, "answered_ns": None}
"""The fields of an exchange whose reply is lost."""
