"""Enforces a plan's quotas on a simulation of real programs, from outside, so that the history is not affected."""

from __future__ import annotations

import json
import time
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from splitbrain.harness.clusters import quotas as enforcement
from splitbrain.harness.clusters.linux import usage
from splitbrain.harness.clusters.linux.client_programs import FOLDER as CLIENTS
from splitbrain.harness.contracts.errors import QuotaExceeded
from splitbrain.harness.contracts.quotas import Quotas

_REPORT = "usage.json"
_PAUSE_FACTOR = 200
"""The pause after measuring a node's files is this many times as long as the CPU time that it took, unless the
supervisor's counters show that the node may have reached a quota. Only writes to mapped files escape those counters."""
_PAUSE_S_MIN, _PAUSE_S_MAX = 1.0, 5.0
_PAUSE_FACTOR_MIN = 4
"""Even a node that is near a quota is measured for no more than a fifth of the time."""
_FILE_BYTES = 4096
"""The space that a new file or directory may take without a write."""
_BUSY_S = 3.0
_SAMPLES_MAX = 1000
"""The length of `cpu_samples`. A hundred seconds of real time cover a campaign's measuring runs."""


@dataclass(frozen=True, slots=True)
class _Measurement:
    """What a node used when it was last measured, and the supervisor's counters of its growth until then."""

    used: usage.Usage = field(default_factory=usage.Usage)
    growth: Mapping[str, int] = field(default_factory=dict)
    ended_s: float = 0.0
    took_s: float = 0.0

    def is_outdated(self, growth: Mapping[str, int], quotas: Quotas) -> bool:
        age_s = time.monotonic() - self.ended_s
        if age_s < _PAUSE_FACTOR_MIN * self.took_s:
            return False
        if age_s >= min(max(_PAUSE_FACTOR * self.took_s, _PAUSE_S_MIN), _PAUSE_S_MAX):
            return True
        return enforcement.exceeded_by(self._upper_bound(growth), quotas) is not None

    def _upper_bound(self, growth: Mapping[str, int]) -> usage.Usage:
        size, files, threads = (
            growth.get(name, 0) - self.growth.get(name, 0) for name in ("bytes", "files", "threads")
        )
        size += files * _FILE_BYTES
        used = self.used
        return usage.Usage(used.log + size, used.disk + size, used.files + files, used.processes + threads)


class Monitor:
    """Watches the simulation in the directory `home`. `configuration` is the supervisor's.

    `monotonic_ns` is the latest known value of the simulation's clock, and `virtual_ns` the time since it started.
    `cpu_samples` has pairs of that time and the CPU seconds that the simulation had used by then.
    """

    def __init__(self, home: Path, configuration: Mapping[str, Any], quotas: Quotas) -> None:
        self._home, self._quotas = home, quotas
        self._nodes = {_name(node): node for node in configuration["nodes"]}
        self._report: Mapping[str, Any] = {"nodes": {}, "supervisor_s": 0.0, "running": None}
        self._cpu = enforcement.CpuAccount()
        self._measured = dict.fromkeys(self._nodes, _Measurement(ended_s=time.monotonic()))
        self.monotonic_ns = self.virtual_ns = 0
        self.cpu_samples: list[tuple[int, float]] = []

    @property
    def busy(self) -> str:
        """Describes a node that is holding up virtual time, or is empty."""
        node, spun_s = max(self._cpu.spun_s.items(), key=lambda item: item[1], default=("", 0.0))
        return f"{node} has been computing for {spun_s:.0f} s" if spun_s > _BUSY_S else ""

    def check(self) -> None:
        """Raises `QuotaExceeded` if a quota is exceeded. Cheap enough for polling."""
        self._read_report()
        if found := self._cpu.exceeded(self._quotas):
            raise self._error(*found, self._usage(found[0]))
        for name, node in self._nodes.items():
            growth = self._report["nodes"].get(node["name"], {}).get("growth", {})
            if self._measured[name].is_outdated(growth, self._quotas):
                began_s = time.thread_time()
                used = self._check_files(name)
                self._measured[name] = _Measurement(used, growth, time.monotonic(), time.thread_time() - began_s)

    def finish(self) -> None:
        """Checks the files that a finished simulation has left. Raises `QuotaExceeded`."""
        self._report = {"nodes": {}, "running": None}
        for node in self._nodes:
            self._check_files(node)

    def _check_files(self, node: str) -> usage.Usage:
        used = self._usage(node)
        if quota := enforcement.exceeded_by(used, self._quotas):
            raise self._error(node, quota, used)
        return used

    def _read_report(self) -> None:
        try:
            report = json.loads((self._home / _REPORT).read_bytes())
        except OSError, ValueError:
            return
        before, self._report = self._report, report
        self.monotonic_ns, self.virtual_ns = report["monotonic_ns"], report["virtual_ns"]
        used_s = {}
        for name, node in self._nodes.items():
            now, then = (one["nodes"].get(node["name"], {}).get("cpu_s", 0.0) for one in (report, before))
            # The supervisor works on behalf of the running thread.
            served_s = report["supervisor_s"] - before["supervisor_s"] if self._running(name) else 0.0
            used_s[name] = max(0.0, now - then) + served_s
        self._cpu.add(used_s, self.virtual_ns / 1e9)
        if report != before and len(self.cpu_samples) < _SAMPLES_MAX:
            self.cpu_samples.append((self.virtual_ns, round(sum(self._cpu.used_s.values()), 2)))

    def _running(self, name: str) -> Mapping[str, Any] | None:
        running: Mapping[str, Any] | None = self._report["running"]
        return running if running and running["node"] == self._nodes[name]["name"] else None

    def _usage(self, name: str) -> usage.Usage:
        node, logs = self._nodes[name], self._home / "logs"
        pids = self._report["nodes"].get(node["name"], {}).get("pids", ())
        if node.get("harness"):
            return usage.measure([logs / CLIENTS, self._home / "harness.log"], [], pids, self._quotas.files)
        writable = [Path(one["from"]) for one in node.get("mounts", ()) if "from" in one and not one.get("read_only")]
        own = [path for path in writable if path.is_relative_to(self._home) and not path.is_relative_to(logs)]
        layer = [Path(node["image"]["upper"])] if "image" in node else []
        return usage.measure([logs / name], [*{self._home / name, *own, *layer}], pids, self._quotas.files)

    def _error(self, node: str, quota: str, used: usage.Usage) -> QuotaExceeded:
        doing = ""
        if (running := self._running(node)) and (command := usage.command_of(running["pid"])):
            how = "had been computing since its last call of" if running["computes"] else "last called"
            doing = f"running `{command}`, which {how} {running['call']}"
        return enforcement.error(node, quota, self._quotas, used, doing)


def _name(node: Mapping[str, Any]) -> str:
    return CLIENTS if node.get("harness") else str(node["name"])
