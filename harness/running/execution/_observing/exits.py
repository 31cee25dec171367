"""Adds an event to the history whenever a node's program exits. The `no-crash` checker reads these events."""

from __future__ import annotations

import logging
from collections import Counter

from splitbrain.harness.contracts.cluster import Cluster, ReportsExits
from splitbrain.harness.contracts.errors import HarnessError
from splitbrain.harness.contracts.observations import EXIT
from splitbrain.harness.contracts.system import Exit, System
from splitbrain.harness.judging._failures.log_excerpt import excerpt
from splitbrain.harness.running.execution.journal import Journal

RECORDED_MAX = 1000
"""After this many process exits, expected exits are no longer recorded. A node may be restarting in a loop."""

_log = logging.getLogger("splitbrain")


class ExitObserver:
    """Records process exits in the history. `epoch_ns` is the start of the history on the cluster's clock.

    If `awaits_setup` is true, the system counts as ready only after a call to `ready`. `early` describes the first
    unexpected exit before the system was ready.
    """

    def __init__(self, cluster: Cluster, system: System, journal: Journal, epoch_ns: int, awaits_setup: bool) -> None:
        self._cluster = cluster
        self._reporter = cluster if isinstance(cluster, ReportsExits) else None
        self._system = system
        self._journal = journal
        self._epoch_ns = epoch_ns
        self._awaits_setup = awaits_setup
        self._ready_ns = None if awaits_setup else 0
        self._seen = 0
        self._counts: Counter[str] = Counter()
        self._excused: set[str] = set()
        self.early = ""

    def ready(self) -> None:
        """Notes that the system has reported its setup as complete."""
        self._ready_ns = self._journal.now()

    async def look(self) -> None:
        """Records the process exits that occurred since the last call."""
        if self._reporter is None:
            return
        since = self._seen
        try:
            exits = await self._reporter.exits(since)
        except (HarnessError, OSError) as problem:
            _log.warning("cannot determine which programs have exited: %s", problem)
            return
        for one in exits[self._seen - since :]:  # another call may have recorded some in the meantime
            self._seen += 1
            self._record(one)

    async def is_crash(self, node: str) -> bool:
        """Returns whether a stopped node has crashed. The watchdog calls this method.

        A node has not crashed if it has finished its work, or if its restart policy will start it again. If the cluster
        does not report exits, this method records the node's exit.
        """
        if self._reporter is None:
            self._record(Exit(node, "", None, at_ns=self._cluster.now()))
        elif node not in self._excused:
            await self.look()
        return node not in self._excused

    def _record(self, one: Exit) -> None:
        node, at_ns = self._system.node(one.node), one.at_ns - self._epoch_ns
        expected = node.restart.follows(one.status, self._counts[one.node])
        self._counts[one.node] += 1
        (self._excused.add if expected or node.finishes(one.status) else self._excused.discard)(one.node)
        if node.finishes(one.status) or (expected and (at_ns < 0 or self._seen > RECORDED_MAX)):
            return
        log, cause = excerpt(one.log)
        is_checked = self._awaits_setup or node.container is None or node.health is not None
        start = "confirmed" if is_checked else "assumed"
        if self._ready_ns is None or at_ns < self._ready_ns:
            start = "incomplete"
            if not expected and not self.early:
                self.early = "\n".join(
                    [f"{one.node} exited with status {one.status} before the setup was complete", *log]
                )
        value = {"program": one.program, "status": one.status, "at_ns": max(at_ns, 0), "log": log, "cause": cause}
        self._journal.mark(EXIT, value | {"expected": expected, "start": start}, one.node)
