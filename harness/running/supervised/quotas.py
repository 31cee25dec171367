"""Enforces a plan's quotas on a simulation of real programs, from outside, so that the history is not affected."""

from __future__ import annotations

import json
import time
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from splitbrain.harness.clusters import quotas as enforcement
from splitbrain.harness.clusters.linux import usage
from splitbrain.harness.clusters.linux.client_programs import FOLDER as CLIENTS
from splitbrain.harness.contracts.errors import QuotaExceeded
from splitbrain.harness.contracts.quotas import Quotas

_REPORT = "usage.json"
_PAUSE_FACTOR = 50
"""The pause after measuring the nodes' files is this many times as long as the CPU time that it took."""
_PAUSE_S_MAX = 0.5
"""The longest pause, unless measuring would then take more than a fifth of the time."""
_BUSY_S = 3.0


class Monitor:
    """Watches the simulation in the directory `home`. `configuration` is the supervisor's.

    `monotonic_ns` is the latest known value of the simulation's clock, and `virtual_ns` the time since it started.
    """

    def __init__(self, home: Path, configuration: Mapping[str, Any], quotas: Quotas) -> None:
        self._home, self._quotas = home, quotas
        self._nodes = {_name(node): node for node in configuration["nodes"]}
        self._report: Mapping[str, Any] = {"nodes": {}, "supervisor_s": 0.0, "running": None}
        self._cpu = enforcement.CpuAccount()
        self._due = 0.0
        self.monotonic_ns = self.virtual_ns = 0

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
        if time.monotonic() >= self._due:
            began = time.thread_time()
            self._check_files()
            took_s = time.thread_time() - began
            self._due = time.monotonic() + max(min(_PAUSE_FACTOR * took_s, _PAUSE_S_MAX), 4 * took_s)

    def finish(self) -> None:
        """Checks the files that a finished simulation has left. Raises `QuotaExceeded`."""
        self._report = {"nodes": {}, "running": None}
        self._check_files()

    def _check_files(self) -> None:
        for node in self._nodes:
            if quota := enforcement.exceeded_by(used := self._usage(node), self._quotas):
                raise self._error(node, quota, used)

    def _read_report(self) -> None:
        try:
            report = json.loads((self._home / _REPORT).read_bytes())
        except (OSError, ValueError):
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
