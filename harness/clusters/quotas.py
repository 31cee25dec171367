"""Compares what nodes use with their quotas, and words the error."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping

from splitbrain.harness.clusters.linux.usage import Usage
from splitbrain.harness.contracts.errors import QuotaExceeded
from splitbrain.harness.contracts.foreign_text import printable
from splitbrain.harness.contracts.quotas import SPIN_RATE, Quotas


def exceeded_by(usage: Usage, quotas: Quotas) -> str | None:
    """Returns the name of a quota that `usage` exceeds, if any."""
    names = ("log", "disk", "files", "processes")
    return next((name for name in names if getattr(usage, name) > getattr(quotas, name)), None)


class CpuAccount:
    """The CPU time of the nodes of a simulation."""

    def __init__(self) -> None:
        self.used_s: defaultdict[str, float] = defaultdict(float)
        self.spun_s: defaultdict[str, float] = defaultdict(float)
        self._virtual_s = 0.0

    def add(self, used_s: Mapping[str, float], virtual_s: float) -> None:
        """Adds the CPU time that the nodes have used since the last call. `virtual_s` is the current virtual time."""
        free_s, self._virtual_s = SPIN_RATE * (virtual_s - self._virtual_s), virtual_s
        for node in {**self.used_s, **used_s}:
            self.used_s[node] += used_s.get(node, 0.0)
            self.spun_s[node] = max(0.0, self.spun_s[node] + used_s.get(node, 0.0) - free_s)

    def exceeded(self, quotas: Quotas) -> tuple[str, str] | None:
        """Returns the node that is most to blame and the name of the quota, if a CPU quota is exceeded."""
        if max(self.spun_s.values(), default=0.0) > quotas.spin:
            return max(self.spun_s, key=self.spun_s.__getitem__), "spin"
        if quotas.cpu and sum(self.used_s.values()) > quotas.cpu:
            return max(self.used_s, key=self.used_s.__getitem__), "cpu"
        return None


def error(node: str, quota: str, quotas: Quotas, usage: Usage, doing: str = "") -> QuotaExceeded:
    """Returns the error for a node that has exceeded a quota. `doing` replaces the node's busiest process."""
    limit = quotas.model_dump()[quota]
    what = {
        "log": f"{node} wrote more than {limit} of logs",
        "disk": f"{node} stored more than {limit}" + (f", most of all in {usage.largest}" if usage.largest else ""),
        "files": f"{node} has more than {limit} files"
        + (f", most of all in {usage.crowded}/" if usage.crowded else ""),
        "processes": f"{node} has more than {limit} processes and threads",
        "spin": f"{node} used more than {limit} of CPU time while virtual time almost stood still",
        "cpu": f"the run used more than {limit} of CPU time, and {node} used the most",
    }[quota]
    parts = [f"{what} (the quota `{quota}`; raise it with --quota {quota}=... or with `quotas` in the plan)"]
    parts += [f"it was {doing}"] if doing else [f"it was running `{usage.busiest}`"] if usage.busiest else []
    parts += [f"the last lines of {usage.last_log}:\n{usage.last_lines}"] if usage.last_lines else []
    return QuotaExceeded(printable("; ".join(parts), keep="\n\t"), node=node, quota=quota)
