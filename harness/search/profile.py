"""What a campaign has measured about a target. Every plan of the search derives from this profile and a seed."""

from collections import defaultdict
from collections.abc import Iterable
from itertools import pairwise
from math import inf
from typing import Annotated

from pydantic import BaseModel, ConfigDict, Field

from splitbrain.harness.basics.json_types import Json, JsonObject
from splitbrain.harness.basics.units import format_duration
from splitbrain.harness.contracts.client import is_unanswered
from splitbrain.harness.contracts.system import ALL_FAULTS, System
from splitbrain.harness.documents import reading
from splitbrain.harness.history.answers import client_answers
from splitbrain.harness.history.faults import fault_spans, phase_marks
from splitbrain.harness.history.history import History
from splitbrain.harness.history.operation import PHASE, Operation, Type
from splitbrain.harness.search.costs import Costs
from splitbrain.harness.verdicts.failovers import Ending

# The parts of a profile that describe a system: its services, and the kinds of request between them.


class Service(BaseModel):
    """The nodes of one role. No fault affects them if `is_spared`, and the clients call them if `is_entry`."""

    model_config = ConfigDict(frozen=True)

    role: _Name
    nodes: int = Field(ge=1)
    is_spared: bool = False
    is_entry: bool = False


def services_of(system: System, *, has_clients: bool) -> list[Service]:
    """Returns a service for each role of a system."""
    serving = set(system.serving) if has_clients else set()
    return [
        Service(
            role=role,
            nodes=len(names),
            is_spared=all(system.node(name).is_spared(ALL_FAULTS) for name in names),
            is_entry=not serving.isdisjoint(names),
        )
        for role, names in system.roles.items()
    ]


_ITEMS_MAX = 200
_GUESSED_RESTART_S_MAX = 10

_SERVED = "after the loss of a node, the first write succeeds within"

_SHOWN_BY_FAULTS = ("failover_s", "failover_ending", "no_failover", "restart_s", "timers_s")
_SHOWN_BY_WORK = ("syncing", "renaming", "writing", "with_workers", "called")
_SHOWN_LATER = (*_SHOWN_BY_FAULTS, *_SHOWN_BY_WORK, "admitted_clients", "drain_rate")

_Seconds = Annotated[float, Field(gt=0, le=86_400)]
_Name = Annotated[str, Field(max_length=200)]
_Names = Annotated[tuple[_Name, ...], Field(max_length=_ITEMS_MAX)]


class _Stored(BaseModel):
    model_config = ConfigDict(frozen=True)


class RoleDependency(_Stored):
    """The calls from the nodes of one role to those of another.

    `timeout_s` is None if no timeout was observed. `is_unbounded` is true if a caller was seen to wait without one.
    `is_guess` is true if `timeout_s` is merely a timer of the caller's event loop, or so short that it may be a poll.
    It is not reported as a timeout. `calls` counts the calls of the measuring runs, and is 0 if they were not counted.
    `is_quiet` is true if the caller sent no request while a load ran without faults, as when it has subscribed to a
    stream. It is false if that is unknown.
    """

    caller: _Name
    callee: _Name
    timeout_s: _Seconds | None = None
    is_unbounded: bool = False
    is_guess: bool = False
    calls: int = Field(default=0, ge=0)
    is_quiet: bool = False


class Profile(_Stored):
    """The measurements of one target. The defaults stand for a target that has not been measured.

    Attributes:
        first_seed: The seed with which the search of this target begins.
        services: The roles of the system.
        commands: The names of the operator commands.
        costs: What the parts of a run cost, or None if the work was not counted, as on real clusters.
        dependencies: The calls between roles that do not belong to one replicated group.
        called: The roles that another node has called, even a spared node or a peer.
        groups: The roles of each replicated group, or None if the connections were not observed.
        syncing: The roles that sync files, or None if the disks were not observed.
        renaming: The roles that rename files.
        writing: The roles that change files in any way while they serve.
        called_member: The member of a group that the application calls most, if the target reports no primary.
        with_workers: The roles whose programs keep child processes.
        timers_s: The fixed timeouts and timers that the members of a group use.
        latency_s: The time within which 95 % of the operations complete.
        admitted_clients: The clients that one node answers at a time, if it was seen to shut others out.
        served_rate: The requests a second that the system has served, or that its latency allows. It may serve more.
        drain_rate: The accepted writes a second that become visible after a load, if they were seen to queue up.
        run_cost_s: The wall time of a short run. No plan depends on it.
        failover_s: The time from the loss of the primary until another node has taken over. If the target reports no
            primary, it is the time until the clients' writes succeed.
        failover_ending: How the wait for that ended, or None if no run has waited.
        no_failover: A sentence that says so if no other node took over, or if that could not be confirmed.
        restart_s: The time from a restart to the next successful write, or served request of the test commands.
        start_s: The time that the first start of the whole system took.
        start_calls: At most how many calls one node made in a row during that start.
        reusing_nodes: The number of nodes with which a start from reused disks has worked and saved time, or 0.
        load_s: The time after which the test commands end the load, if they ignore the plan's `time`.
        large_values: The workloads for which large values were seen to work.
        padded_values: The other workloads, for which values of a few hundred bytes were seen to work.
        size_limits: For those of them that accept kilobytes too, the largest size in bytes that was seen to work.
        reads_wall_clock: False if no node read its wall clock. Only those of a Python store can show that.
        pending: The steps of the first runs (`measuring.Step`) that a limit or an error has kept from their results.
    """

    first_seed: int = Field(default=1, ge=0, lt=1 << 63)
    dependencies: tuple[RoleDependency, ...] = Field(default=(), max_length=_ITEMS_MAX)
    called: _Names = ()
    groups: Annotated[tuple[_Names, ...], Field(max_length=_ITEMS_MAX)] | None = None
    syncing: _Names | None = None
    renaming: _Names = ()
    writing: _Names = ()
    called_member: _Name = ""
    with_workers: _Names = ()
    timers_s: tuple[_Seconds, ...] = Field(default=(), max_length=_ITEMS_MAX)
    latency_s: _Seconds | None = None
    admitted_clients: int | None = Field(default=None, ge=1)
    served_rate: float | None = Field(default=None, gt=0)
    drain_rate: float | None = Field(default=None, gt=0)
    run_cost_s: _Seconds | None = None
    failover_s: _Seconds | None = None
    failover_ending: Ending | None = None
    no_failover: str = Field(default="", max_length=1000)
    restart_s: _Seconds | None = None
    load_s: _Seconds | None = None
    large_values: _Names = ()
    padded_values: _Names = ()
    size_limits: dict[_Name, Annotated[int, Field(gt=0)]] = Field(default={}, max_length=_ITEMS_MAX)
    services: tuple[Service, ...] = Field(default=(), max_length=_ITEMS_MAX)
    commands: _Names = ()
    costs: Costs | None = None
    start_s: _Seconds | None = None
    start_calls: int = Field(default=0, ge=0)
    reusing_nodes: int = Field(default=0, ge=0)
    reads_wall_clock: bool = True
    pending: _Names = ()

    def completed_by(self, later: Profile) -> Profile:
        """Returns this profile with what only `later` has measured. Its runs show no usual load."""
        timed = {(link.caller, link.callee): link for link in later.dependencies if link.timeout_s or link.is_unbounded}

        def with_timeout(link: RoleDependency) -> RoleDependency:
            observed = timed.get((link.caller, link.callee), link)
            return observed.model_copy(update={"is_quiet": link.is_quiet})

        lacking = {name: getattr(later, name) for name in _SHOWN_LATER if not getattr(self, name)}
        served_rate = max(filter(None, (self.served_rate, later.served_rate)), default=None)
        dependencies = tuple(map(with_timeout, self.dependencies))
        return self.model_copy(update={**lacking, "served_rate": served_rate, "dependencies": dependencies})

    @property
    def writers(self) -> set[str]:
        """The roles that were seen to change files. A crash can interrupt them within a write."""
        return {*(self.syncing or ()), *self.renaming, *self.writing}

    @property
    def has_elections(self) -> bool:
        """False if no node took over from a primary that was taken away, or if the system did not miss that node."""
        return self.failover_ending not in (Ending.TIME_UP, Ending.SERVED)

    @property
    def expected_restart_s(self) -> float:
        """The time of a restart. If none was measured, one role's share of the first start."""
        share_s = (self.start_s or 0) / max(len(self.services), 1)
        return self.restart_s or min(share_s, _GUESSED_RESTART_S_MAX)

    @property
    def has_quiet_nodes(self) -> bool:
        """Whether the nodes are connected, but send each other no requests during the load."""
        return bool(self.dependencies) and not self.groups and all(link.is_quiet for link in self.dependencies)

    def lacks_failover(self, failovers: int | None) -> bool:
        """Returns whether a run with this number of failovers, which may be unknown, has shown no new primary.

        A system that gives no sign of having a primary has no failover that a run could lack.
        """
        if failovers is None:
            return self.failover_ending not in (None, Ending.SERVED)
        return not failovers

    def to_json(self) -> JsonObject:
        """Returns the profile as it is stored, with the sentences that describe it in `lines` and `notes`."""
        return self.model_dump(mode="json") | {"lines": self.lines(), "notes": self.notes()}

    @classmethod
    def from_json(cls, raw: Json) -> Profile | None:
        """Parses the output of `to_json`. Returns None for invalid input."""
        return reading.instance(cls, raw)

    def lines(self) -> list[str]:
        """Returns one sentence for each measurement."""
        lines = [f"replicated group: {_roles(group)}" for group in self.groups or ()]
        if self.groups == ():
            lines.append("no replicated group")
        for caller in dict.fromkeys(one.caller for one in self.dependencies):
            callees = [f"{one.callee} ({_timeout(one)})" for one in self.dependencies if one.caller == caller]
            lines.append(f"{caller} calls {', '.join(callees)}")
        lines += [
            f"{link.caller} sends {link.callee} no requests during the load"
            for link in self.dependencies
            if link.is_quiet
        ]
        if self.timers_s:
            lines.append(f"timeouts and timers between peers: {', '.join(map(format_duration, self.timers_s))}")
        if self.syncing is not None:
            lines.append(f"files are synced by {_roles(self.syncing)}, and renamed by {_roles(self.renaming)}")
        if never_syncing := tuple(role for role in self.writing if role not in (self.syncing or ())):
            lines.append(f"files are changed, but never synced, by {_roles(never_syncing)}")
        if self.with_workers:
            lines.append(f"child processes are kept by {_roles(self.with_workers)}")
        durations = {
            "95 % of the operations take at most": self.latency_s,
            "a failover takes" if self.failover_ending in (None, Ending.FAILOVER) else _SERVED: self.failover_s,
            "a restart takes": self.restart_s,
            "the test commands end after": self.load_s,
            "in real time, a short run took": None if self.costs else self.run_cost_s,
        }
        lines += [f"{what} {format_duration(seconds)}" for what, seconds in durations.items() if seconds]
        lines += [f"a node admits {self.admitted_clients} of the clients at a time"] if self.admitted_clients else []
        lines += [f"a backlog of writes shrinks by {self.drain_rate:g} a second"] if self.drain_rate else []
        lines += [] if self.reads_wall_clock else ["no node reads the wall clock"]
        lines += [self.costs.line()] if self.costs else []
        lines += [f"first runs that are still to come: {', '.join(self.pending)}"] if self.pending else []
        lines += ["most runs begin with the disks of one first start"] * bool(self.reusing_nodes)
        for name in self.padded_values:
            size = f"{self.size_limits[name]:,}" if name in self.size_limits else "a few hundred"
            lines.append(f"values of {size} bytes work for {name}")
        return lines + [f"large values work for {name}" for name in self.large_values]

    def notes(self) -> list[str]:
        """Returns the observations that deserve attention even if no claim is violated."""
        return [self.no_failover] * bool(self.no_failover) + [
            f"{one.caller} waits for replies from {one.callee} without a timeout, and may hang if {one.callee} vanishes"
            for one in self.dependencies
            if one.is_unbounded
        ]


class StoredProfile(Profile):
    """The measurements of a target. Null means not measured."""

    sentences: list[str] = Field(alias="lines")
    """The measurements as sentences."""
    remarks: list[str] = Field(alias="notes")
    """What deserves attention even if no claim is violated."""


def _roles(roles: tuple[str, ...]) -> str:
    return ", ".join(role or "all nodes" for role in roles) or "no node"


def _timeout(dependency: RoleDependency) -> str:
    timeout_s = None if dependency.is_guess else dependency.timeout_s
    known = [f"timeout {format_duration(timeout_s)}"] if timeout_s else []
    return " or ".join([*known, *(["no timeout"] if dependency.is_unbounded else [])]) or "timeout unknown"


# Finds out how many clients a system admits, how many requests it serves, and how fast it works off a backlog.

_DRAINED_MIN = 3
"""The elements that must appear between two rounds of final reads. Fewer may be retries of what a fault has hit."""


def admitted_per_node(history: Iterable[Operation], clients_per_node: int) -> int | None:
    """Returns the fewest clients that a node answered while it shut others out, or None if no node did that.

    A client that times out is replaced. If its successors are answered, the node is only slow. A node that answers
    nobody has another problem than a limit.
    """
    answered = defaultdict[str | None, set[int]](set)
    unanswered = defaultdict[str | None, set[int]](set)
    for event in history:
        if event.type is not Type.INVOKE and event.process is not None and event.process >= 0:
            (unanswered if is_unanswered(event.error) else answered)[event.node].add(event.process)
    limits = [len(clients) for node, clients in answered.items() if unanswered[node] - clients]
    return min((limit for limit in limits if limit < clients_per_node), default=None)


def served_rate(history: History) -> float:
    """Returns the requests a second that the load got served before its first fault, or 0 if it got none."""
    marks, answers = phase_marks(history), client_answers(history)
    if not {"load", "heal"} <= marks.keys():
        return 0
    since_ns = marks["load"].time
    fault_ns = min((fault.injected_at_ns for fault in fault_spans(history)), default=inf)
    replies_ns = (
        answers.completed_ns[row] for row in answers.between(since_ns, marks["heal"].time) if answers.served[row]
    )
    served_ns = [time_ns for time_ns in replies_ns if since_ns < time_ns <= fault_ns]
    return len(served_ns) / (max(served_ns) - since_ns) * 1e9 if served_ns else 0


def drain_rate(history: Iterable[Operation]) -> float:
    """Returns the elements a second that appeared in the final reads while others were still due, or 0 if none did.

    That is the pace of a queue's workers. The last growth does not count, because they may have been done early.
    """
    growths = [
        (later_size - size, later_ns - time_ns)
        for (time_ns, size), (later_ns, later_size) in pairwise(_final_sizes(history).items())
        if later_size > size
    ]
    return max((count / took_ns * 1e9 for count, took_ns in growths[:-1] if count >= _DRAINED_MIN), default=0)


def _final_sizes(history: Iterable[Operation]) -> dict[int, int]:
    """Returns, by the time of each round of final reads, the elements that all rounds up to it have shown."""
    sizes: dict[int, int] = {}
    longest: dict[str, int] = {}
    round_ns = None
    for event in history:
        if event.type is Type.INVOKE and (event.f, event.value) == (PHASE, "final"):
            round_ns = event.time
        elif round_ns is not None and event.type is Type.OK and isinstance(event.value, list):
            longest[str(event.key)] = max(longest.get(str(event.key), 0), len(event.value))
            sizes[round_ns] = sum(longest.values())
    return sizes
