# mypy: disallow-any-explicit
"""Describes the long waits on TCP connections that the simulator of real programs has seen.

The field `waits` of the supervisor's report (`core/supervisor/src/lib.rs`) holds them.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import PurePosixPath

from splitbrain.harness.clusters.supervised.nodes import HARNESS
from splitbrain.harness.contracts._documents import reading
from splitbrain.harness.contracts._documents.simulation import WaitDocument, WaitsReport
from splitbrain.harness.contracts.units import format_duration
from splitbrain.harness.running._timeline.entries import Entry, seconds
from splitbrain.harness.running.run_directory import RunFolder

_END_PRECISION_NS = 200_000_000
"""The supervisor looks at the waits every 100 ms, and the harness notices the exit of a command up to 50 ms late."""

_COMMAND_CHARS_MAX = 60

_AWAITED = {
    "connection": "for a connection to {peer}",
    "reply": "for a reply from {peer}",
    "data": "for data from {peer}",
    "room": "to send data to {peer}",
}
_LIMITS = {
    "none": "without a timeout",
    "loop-without-timer": "in an event loop without a timer",
    "loop": "in an event loop, so its timeout is unknown",
}
_PEER_STATES = {
    "gone": "{peer} no longer had the connection",
    "unreachable": "packets did not get through",
    "paused": "{peer} was paused",
    "not-reading": "{peer} had not read what was sent",
    "silent": "{peer} had read everything, and sent nothing",
}


@dataclass(frozen=True, slots=True)
class Wait:
    """A process's wait on one connection. Times count from the start of the load.

    `until_ns` is the last time at which the wait was seen. `peer_states` holds each state of the other end with the
    time at which it was first seen. `is_endless` is true if the wait lasted until the end of the run.
    """

    node: str
    pid: int
    command: str
    peer: str
    port: int
    is_caller: bool
    awaited: str
    since_ns: int
    until_ns: int
    is_endless: bool
    limit: str
    timeout_ns: int | None
    keepalive_s: int | None
    peer_states: Sequence[tuple[int, str]]

    @classmethod
    def of(cls, raw: WaitDocument, epoch_ns: int, end_ns: int) -> Wait:
        """Parses an item of the supervisor's report. Raises ValueError if a peer's state is malformed."""
        until_ns = raw["until_ns"] - epoch_ns
        return cls(
            node=raw["node"],
            pid=raw["pid"],
            command=raw["command"],
            peer="the client" if raw["peer"] == HARNESS else raw["peer"],
            port=raw["port"],
            is_caller=raw["is_caller"],
            awaited=raw["awaited"],
            since_ns=raw["since_ns"] - epoch_ns,
            until_ns=until_ns,
            is_endless=until_ns + _END_PRECISION_NS >= end_ns,
            limit=raw["limit"],
            timeout_ns=raw["timeout_ns"],
            keepalive_s=raw["keepalive_s"],
            peer_states=[(int(time_ns) - epoch_ns, str(state)) for time_ns, state in raw["peer_states"]],
        )

    @property
    def is_unbounded(self) -> bool:
        return self.limit in ("none", "loop-without-timer")

    @property
    def is_idle_server(self) -> bool:
        return self.awaited == "data" and not self.is_caller and self.limit.startswith("loop")

    def covers(self, time_ns: int) -> bool:
        return self.since_ns < time_ns <= self.until_ns + _END_PRECISION_NS

    def peer_state(self, time_ns: int) -> str:
        """Returns the state of the other end at a time, or else the first state that was seen."""
        earlier = [state for seen_ns, state in self.peer_states if seen_ns <= time_ns]
        return earlier[-1] if earlier else next((state for _, state in self.peer_states), "")

    def sentence(self, time_ns: int) -> str:
        """Describes the wait, and the other end of the connection at `time_ns`."""
        return f"On {self.node}, {self._description(time_ns)}."

    def entry(self) -> Entry:
        is_error = self.peer_state(self.until_ns) != "silent" or (self.is_endless and self.awaited != "data")
        return Entry(self.since_ns, "wait", self.node, "", self._description(self.until_ns), is_error=is_error)

    def _description(self, time_ns: int) -> str:
        command = " ".join(PurePosixPath(word).name if word[0] == "/" else word for word in self.command.split())
        if len(command) > _COMMAND_CHARS_MAX:
            command = f"{command[:_COMMAND_CHARS_MAX]}…"
        peer = f"{self.peer}:{self.port}" if self.is_caller else f"{self.peer} on its own port {self.port}"
        awaited = _AWAITED.get(self.awaited, "for {peer}").format(peer=peer)
        until = "the end of the run" if self.is_endless else f"about {self.until_ns / 1e9:.1f} s"
        wait = f"`{command}` (pid {self.pid}) waited {awaited} from {seconds(self.since_ns)} until {until}"
        return "; ".join(filter(None, (f"{wait}, {self._timeout()}", self._other_end(time_ns))))

    def _timeout(self) -> str:
        if self.timeout_ns is None:
            return _LIMITS.get(self.limit, "with an unknown timeout")
        timeout = format_duration(max(round(self.timeout_ns / 1e9, 3), 0.001))
        has_expired = self.until_ns - self.since_ns > self.timeout_ns + _END_PRECISION_NS
        return f"in repeated calls with a timeout of {timeout}" if has_expired else f"with a timeout of {timeout}"

    def _other_end(self, time_ns: int) -> str:
        state = self.peer_state(time_ns)
        words = _PEER_STATES.get(state, "").format(peer=self.peer)
        if state != "gone":
            return words
        if self.keepalive_s is None:
            return f"{words}, and TCP keepalive was off"
        return f"{words}, and TCP keepalive begins after {format_duration(self.keepalive_s)}"


@dataclass(frozen=True, slots=True)
class Waits:
    """The long waits of a run. `is_complete` is false if the run did not record them, or had too many."""

    found: Sequence[Wait] = ()
    is_complete: bool = False

    @classmethod
    def read(cls, run: RunFolder, end_ns: int) -> Waits:
        """Returns the waits of a run that ended at `end_ns`. A missing or damaged record is not an error."""
        epoch = run.epoch()
        if epoch is None:
            return cls()
        try:
            recorded = reading.read(WaitsReport, run.simulation)["waits"]
            found = [Wait.of(raw, epoch.utc_ns, end_ns) for raw in recorded["found"]]
            return cls([wait for wait in found if wait.since_ns < end_ns], not recorded["omitted"])
        except ValueError:
            return cls()
