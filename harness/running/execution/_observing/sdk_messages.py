"""Records the assertions that the nodes' programs report through the Antithesis SDKs."""

from __future__ import annotations

import logging
from collections.abc import Mapping
from typing import Any

from splitbrain.harness.contracts._load.command_suite import ReadsSdkOutput
from splitbrain.harness.contracts.errors import HarnessError
from splitbrain.harness.contracts.observations import ASSERTION, SDK, violates
from splitbrain.harness.running.execution.journal import Journal

IDLE_POLL_S, POLL_S = 0.5, 0.05
"""The polling intervals before and after the first SDK message. Most systems never send such a message."""

RECORDED_MAX, VIOLATIONS_MAX = 50_000, 1000
"""The maximum numbers of distinct assertion messages and of violations to record.

The limits are needed because an assertion's text may contain a value that keeps changing.
"""

_BUILT_WITH_CGO = "Go application under test compiled with CGO enabled"
"""The text of an assertion that is ignored.

The assertion fails if the Go SDK lacks its native library, but splitbrain does not need that library.
"""

_log = logging.getLogger("splitbrain")


class SdkObserver:
    """Reads the nodes' Antithesis SDK messages. Each outcome of an assertion is recorded only once per node.

    `is_set_up` is true once a program has reported that the setup is complete. `quiet_requests` lists the requests to
    suspend faults, each as the time of the request and the duration, in nanoseconds.
    """

    def __init__(self, cluster: ReadsSdkOutput, journal: Journal, *, expects_messages: bool) -> None:
        self._cluster = cluster
        self._journal = journal
        self._seen: set[tuple[Any, ...]] = set()
        self._violations = 0
        self.poll_s = POLL_S if expects_messages else IDLE_POLL_S
        self.is_set_up = False
        self.quiet_requests: list[tuple[int, int]] = []

    async def look(self, last: bool = False) -> None:
        """Handles the SDK messages that arrived since the last call. `last` is true for the final call of the run."""
        try:
            reports = await self._cluster.reports(last)
        except (HarnessError, OSError) as problem:
            if last:
                self._journal.mark(SDK, {"type": "unreadable", "text": str(problem)})
            _log.warning("cannot read the assertions of the nodes: %s", problem)
            return
        for node, messages in reports.items():
            for message in messages:
                self.poll_s = POLL_S
                self._handle(node, message)

    def _handle(self, node: str, message: Mapping[str, Any]) -> None:
        match message["type"]:
            case "setup":
                self.is_set_up = True
            case "stop-faults":
                self.quiet_requests.append((self._journal.now(), round(message["seconds"] * 1e9)))
            case "assert":
                self._assertion(node, {name: value for name, value in message.items() if name != "type"})
            case other:
                self._once((node, other, message["program"]), SDK, message, node)

    def _assertion(self, node: str, value: Mapping[str, Any]) -> None:
        key = value["kind"], value["message"], *((node, value["condition"]) if value["hit"] else ())
        if key in self._seen or value["message"] == _BUILT_WITH_CGO:
            return
        if violates(value):
            self._violations += 1
            if self._violations <= VIOLATIONS_MAX:
                self._once(key, ASSERTION, value, node)
        elif len(self._seen) < RECORDED_MAX:
            self._once(key, ASSERTION, {**value, "details": ""}, node)

    def _once(self, key: tuple[Any, ...], f: str, value: Mapping[str, Any], node: str) -> None:
        if key not in self._seen:
            self._seen.add(key)
            self._journal.mark(f, dict(value), node)
