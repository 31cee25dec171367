"""Describes the circumstances of a violation in sentences: the data that nodes lost, and long waits.

The terminal, the report and `splitbrain logs` all show these sentences. They state facts, and do not claim a cause.
"""

from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import PurePosixPath
from typing import Any

from splitbrain.harness.basics.units import format_duration
from splitbrain.harness.clusters.programs.configuration import HARNESS
from splitbrain.harness.contracts.checker import Anomaly
from splitbrain.harness.documents import reading
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.documents.run_files import WaitDocument, WaitsReport
from splitbrain.harness.history import events, faults
from splitbrain.harness.history.history import History
from splitbrain.harness.history.operation import Operation, Type
from splitbrain.harness.timeline.entries import FAULT, Entry, beginning_ns, moment_ns, seconds

# Describes the long waits on TCP connections that the simulator of real programs has seen.
#
# The field `waits` of the supervisor's report (`core/supervisor/src/lib.rs`) holds them.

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


# Chooses the waits that concern a violation, and puts the most telling ones first.

PRINTED_MAX = 3
"""The number of waits that are printed with a violation. The report has more."""

_NO_WAIT = "No program had waited for more than a second for a reply from another node."

_POLLS_MIN = 3
_POLL_SHARE_MAX = 0.9
"""Waits are sampled, so one that has lasted for a larger share of its timeout may have reached it."""


class Diagnosis:
    """The disk losses and the long waits of one run. Each method returns at most `limit` sentences."""

    def __init__(self, run: RunFolder | None, history: History) -> None:
        self._history = history
        self._end_ns = history.column("time")[-1] if len(history) else 0
        self._losses = disk_losses(history)
        self._waits = Waits.read(run, self._end_ns) if run else Waits()

    def entries(self) -> Iterator[Entry]:
        """Yields every loss and every wait, for the timeline."""
        yield from (loss.entry() for loss in self._losses)
        yield from (wait.entry() for wait in self._waits.found)

    def of_violation(self, anomaly: Anomaly, limit: int) -> list[str]:
        """Describes the waits during a violation."""
        moment, ends = moment_ns(self._history, anomaly), _last_events(self._history, anomaly)
        start_ns = beginning_ns(self._history, anomaly)
        if anomaly.type in (events.CRASH, events.FAILED_RESTART):  # other nodes wait because of it, and not the reverse
            own = [wait for wait in self._waits.found if wait.node == anomaly.details.get("node")]
            waits = _described(own, [moment])
        elif not (ends and _is_served(ends[-1])):
            waits = self._waits_during(moment, ends)
        elif any(start_ns <= loss.time_ns <= moment for loss in self._losses):
            waits = []
        else:  # a wrong answer involves a hang only if a replica or worker waits on a dead connection
            orphans = [wait for wait in self._waits.found if wait.is_caller and wait.peer_state(moment) == "gone"]
            waits = _described(orphans, [moment])
        return _limited(waits, limit)

    def of_undecided_run(self, limit: int) -> list[str]:
        """Describes the waits when a test command was given up, and when the run ended."""
        ends = (completion for _, completion in events.command_executions(self._history))
        instants = [end.time for end in ends if end and end.type is Type.INFO]
        return _limited(_described(self._waits.found, [*instants, self._end_ns]), limit)

    def _waits_during(self, moment: int, ends: Sequence[Operation]) -> list[str]:
        instants = [moment, *(end.time for end in ends if not _is_served(end))]
        has_exited = bool(ends) and ends[-1].f == events.COMMAND and ends[-1].type is Type.FAIL
        sentences = _described(_without_idle(self._waits.found) if has_exited else self._waits.found, instants)
        if not sentences and self._waits.is_complete and ends and _is_unanswered(ends[-1]):
            return [_NO_WAIT]
        return sentences


def _last_events(history: History, anomaly: Anomaly) -> list[Operation]:
    """Returns the last event of each operation or probe that an anomaly cites, in order."""
    cited = (row for row in anomaly.ops if 0 <= row < len(history))
    rows = {(history.completion(row) or row) if history[row].type is Type.INVOKE else row for row in cited}
    return [history[row] for row in sorted(rows)]


def _is_served(end: Operation) -> bool:
    return end.type is Type.OK and (end.process or 0) >= 0 and end.f != events.COMMAND


def _is_unanswered(end: Operation) -> bool:
    if end.f == events.PROBE:
        return isinstance(end.value, dict) and end.value.get("type") == Type.INFO.label
    return end.type is Type.INFO and ((end.process or 0) >= 0 or end.f == events.COMMAND)


def _without_idle(waits: Sequence[Wait]) -> list[Wait]:
    """Leaves out the waits of servers for requests, and long polls, which end before their timeout again and again."""

    def is_in_time(wait: Wait) -> bool:
        is_silent = wait.peer_state(wait.until_ns) == "silent"
        return is_silent and wait.until_ns - wait.since_ns < _POLL_SHARE_MAX * (wait.timeout_ns or 0)

    polls = Counter((wait.node, wait.peer) for wait in waits if is_in_time(wait))
    busy = (wait for wait in waits if not wait.is_idle_server)
    return [wait for wait in busy if not (is_in_time(wait) and polls[wait.node, wait.peer] >= _POLLS_MIN)]


def _described(waits: Sequence[Wait], instants: Sequence[int]) -> list[str]:
    """Describes the waits that cover one of `instants`. Those of one program on one peer share a sentence."""
    seen = [(wait, max(covered)) for wait in waits if (covered := list(filter(wait.covers, instants)))]
    groups: defaultdict[tuple[object, ...], list[tuple[Wait, int]]] = defaultdict(list)
    for wait, time_ns in sorted(seen, key=lambda pair: _harmlessness(*pair)):
        groups[wait.node, wait.command, wait.peer, wait.port, wait.awaited].append((wait, time_ns))
    sentences = []
    for (wait, time_ns), *similar in groups.values():
        more = f" It had {len(similar)} more such {'wait' if len(similar) == 1 else 'waits'}." if similar else ""
        sentences.append(wait.sentence(time_ns) + more)
    return sentences


def _harmlessness(wait: Wait, time_ns: int) -> tuple[bool, bool, bool, bool, int]:
    """Returns a key that is smallest for the wait that most likely began a hang."""
    is_connected = wait.peer_state(time_ns) != "gone"
    return wait.is_idle_server, is_connected, not wait.is_endless, not wait.is_unbounded, wait.since_ns


def _limited(sentences: list[str], limit: int) -> list[str]:
    omitted = len(sentences) - limit
    if omitted <= 0:
        return sentences
    return [*sentences[:limit], f"`splitbrain logs` lists {omitted:,} more {'wait' if omitted == 1 else 'waits'}."]


# Describes the data that nodes lost when they stopped, from the evidence of faults.
#
# The evidence comes from either simulator, or from a real file system. A sentence leaves out what it does not state.

_UNDONE = {
    "creation": "vanished",
    "removal": "came back after its removal",
    "truncation": "got back the data that had been truncated",
}


@dataclass(frozen=True, slots=True)
class DiskLoss:
    """What one fault did to one file of a node, or to files that the evidence does not name."""

    time_ns: int
    fault: str
    node: str
    what: str
    evidence: Mapping[str, Any]

    @property
    def file(self) -> str:
        return str(self.evidence.get("file", ""))

    @property
    def names(self) -> tuple[str, str]:
        """The file's name, and its earlier one if a rename was undone."""
        return self.file, str(self.evidence.get("old_name", ""))

    @property
    def is_name_lost(self) -> bool:
        return any(change in ("creation", "rename") for change in _items(self.evidence, "undone"))

    @property
    def is_renamed_back(self) -> bool:
        return "rename" in _items(self.evidence, "undone")

    @property
    def changes(self) -> str:
        """What happened to the file, as in `lost all its 24 bytes and vanished`."""
        return " and ".join(_changes(self.evidence)) or self.what.partition(f" on {self.node} ")[2]

    def entry(self) -> Entry:
        return Entry(self.time_ns, FAULT, self.node, self.fault, self.what, is_error=True)


def disk_losses(history: History) -> list[DiskLoss]:
    """Returns the losses in the order of their faults. Within a fault, a node's worst loss comes first.

    A fault that impairs a disk cuts the power only at its end.
    """
    return [
        DiskLoss(span.end_ns if span.has(faults.Effect.IMPAIRS) else span.start_ns, span.id, node, what, file)
        for span in faults.fault_spans(history)
        for node, evidence in span.nodes.items()
        if isinstance(evidence.measured, Mapping)
        for what, file in _losses(node, evidence.measured)
    ]


def _losses(node: str, measured: Mapping[str, Any]) -> Iterator[tuple[str, Mapping[str, Any]]]:
    """Yields each description with the evidence on its file."""
    files = [file for file in _items(measured, "files") if isinstance(file, Mapping) and "file" in file]
    for file in files:
        if changes := list(_changes(file)):
            noun = "directory" if file.get("directory") else "file"
            yield f"the {noun} `{file['file']}` on {node} {' and '.join(changes)}{_syncing(file)}{_remedy(file)}", file
    if more := _number(measured, "more_files"):
        yield f"{_counted(more, 'more file')} on {node} lost unsynced changes", {}
    if not any("undone" in file for file in files):
        for change in _items(measured, "reverted"):
            yield f"the unsynced change `{change}` on {node} was undone", {}
    for name in _items(measured, "files_cut_short"):
        yield f"the file `{name}` on {node} lost its end", {"file": name}
    for name in _items(measured, "files_lost"):
        yield f"the file `{name}` on {node} vanished", {"file": name}
    if not files and (writes := _number(measured, "lost_writes")):
        yield f"{node} lost {_counted(writes, 'unsynced write')}", {}


def _changes(file: Mapping[str, Any]) -> Iterator[str]:
    if _number(file, "lost_bytes"):
        yield _lost_data(file)
    for change in map(str, _items(file, "undone")):
        if change == "rename":
            yield f"got its old name `{file['old_name']}` back" if "old_name" in file else "got its old name back"
        elif change in _UNDONE:
            yield _UNDONE[change]


def _lost_data(file: Mapping[str, Any]) -> str:
    lost, size = _number(file, "lost_bytes"), _number(file, "size_before")
    dropped, zeroed = _number(file, "dropped_bytes"), _number(file, "zeroed_bytes")
    if lost == size:
        amount = f"all its {_counted(size, 'byte')}"
    elif lost < size:
        amount = f"{'the last ' if lost == dropped else ''}{lost:,} of its {size:,} bytes"
    else:
        amount = _counted(lost, "byte")
    if lost == dropped or not ("dropped_bytes" in file or "zeroed_bytes" in file):
        return f"lost {amount}"
    fates = {"cut off": dropped, "now zeros": zeroed, "back to older content": lost - dropped - zeroed}
    return f"lost {amount} ({', '.join(f'{count:,} {fate}' for fate, count in fates.items() if count > 0)})"


def _syncing(file: Mapping[str, Any]) -> str:
    if "ever_synced" in file:
        # The earlier sync of a file may have been splitbrain's own, before the load.
        return "; this change had not been synced" if file["ever_synced"] else "; it was never synced"
    # Without that field, the synced size is only an upper bound.
    return "; it had no synced data" if file.get("synced_size") == 0 else ""


def _remedy(file: Mapping[str, Any]) -> str:
    """Names the setting for a loss that a widely used program does not tolerate by default."""
    if str(file["file"]).endswith(".aof") and _number(file, "zeroed_bytes"):
        return "; Redis refuses an append-only file that ends in zeros, unless `aof-load-corrupt-tail-max-size` is set"
    return ""


def _items(evidence: Mapping[str, Any], name: str) -> list[Any]:
    items = evidence.get(name)
    return items if isinstance(items, list) else []


def _number(evidence: Mapping[str, Any], name: str) -> int:
    number = evidence.get(name)
    return number if isinstance(number, int) else 0


def _counted(number: int, noun: str) -> str:
    return f"{number:,} {noun}{'' if number == 1 else 's'}"
