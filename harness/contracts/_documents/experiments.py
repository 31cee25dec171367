"""What a campaign has measured and tried of one target: `profiles` and `experiments` of `campaign --json`."""

from __future__ import annotations

from typing import Literal, NotRequired, TypedDict


class DependencyDocument(TypedDict):
    """The calls from one role to another."""

    caller: str
    callee: str
    timeout_s: float | None
    is_unbounded: bool
    """Whether a caller waited without a timeout."""
    is_guess: bool
    """Whether `timeout_s` may be another timer."""
    calls: int
    is_quiet: NotRequired[bool]
    """Whether the caller was seen to send no request during the load."""


class ServiceDocument(TypedDict):
    """The nodes of one role. No fault affects them if `is_spared`, and the clients call them if `is_entry`."""

    role: str
    nodes: int
    is_spared: bool
    is_entry: bool


class ProfileDocument(TypedDict):
    """The measurements of a target. Null means not measured."""

    first_seed: int
    dependencies: list[DependencyDocument]
    groups: list[list[str]] | None
    syncing: list[str] | None
    renaming: list[str]
    timers_s: list[float]
    latency_s: float | None
    run_cost_s: float | None
    failover_s: float | None
    failover_ending: NotRequired[str | None]
    """How the wait for a failover ended: `failover` or `time-up`, or by the clients' writes, `resumed` or `served`."""
    no_failover: NotRequired[str]
    """A sentence that says so if no other node took over, or if that could not be confirmed."""
    restart_s: float | None
    load_s: float | None
    large_values: list[str]
    padded_values: NotRequired[list[str]]
    """The workloads that work with values of a few hundred bytes, but not with large ones."""
    services: list[ServiceDocument]
    commands: list[str]
    costs: dict[str, float] | None
    start_s: float | None
    start_calls: int
    reads_wall_clock: NotRequired[bool]
    """False if no node was seen to read its wall clock. Real programs always count as reading it."""
    pending: NotRequired[list[str]]
    """The first runs that did not end, and with which the next invocation begins."""
    admitted_clients: NotRequired[int | None]
    """The clients that one node answers at a time, if it was seen to shut others out."""
    served_rate: NotRequired[float | None]
    """The requests a second that the system has served, or that its latency allows. It may serve more."""
    drain_rate: NotRequired[float | None]
    """The accepted writes a second that become visible after a load, if they were seen to queue up."""
    reusing_nodes: NotRequired[int]
    """The number of nodes with which most runs begin with reused disks because a trial has succeeded, or 0."""
    lines: list[str]
    """The measurements as sentences."""
    notes: list[str]
    """What deserves attention even if no claim is violated."""


class PlaceDocument(TypedDict):
    """The part of a system that a fault disturbs."""

    kind: str
    role: str
    callee: str
    name: str


class ExperimentDocument(TypedDict):
    """One claim under one fault at one place. `passed` and `failed` count runs."""

    workload: str
    claim: str
    family: str
    variant: str
    place: PlaceDocument
    state: Literal["failed", "tried", "untried"]
    passed: int
    failed: int
    why: str
    """The reason why it is untried."""
    failures: list[str]
    """Fingerprints."""


class CrashPoint(TypedDict):
    role: str
    point: str
    fault: NotRequired[str]
    outcome: NotRequired[str]
    text: str


class CrashPoints(TypedDict):
    """The outcomes at crash points: how many are known, and how many were tried."""

    total: int
    tried: int
    has_first_start: NotRequired[bool]
    has_compaction: NotRequired[bool]
    """Whether a node was seen to remove, replace or truncate a file while it served."""
    untried: list[CrashPoint]


class GapDocument(TypedDict):
    """Each of `claims` is untried under each of `faults`, at each of `places`. An empty list stands for all."""

    kind: str
    """A `combination` names nothing: its faults, claims and places were each tried, but not together."""
    claims: list[str]
    faults: list[str]
    places: list[str]
    experiments: int
    measured: NotRequired[list[str]]
    """Those of `faults` that the table of situations has had. Its runs try no experiment."""


class ImpossibleFault(TypedDict):
    family: str
    why: str
    schedules: list[str]
    """The schedules that cannot use it. Empty if it cannot be used at all."""


class AccountDocument(TypedDict):
    """The experiments of a target. Those that `failed` are among the `tried`."""

    total: int
    tried: int
    failed: int
    untried: int
    why_untried: dict[str, int]
    unaccounted_runs: int
    """The runs that did not record their experiments, and are not counted."""
    crash_points: CrashPoints | None
    """Null if no sweep has seen a point."""
    gaps: list[GapDocument]
    impossible: list[ImpossibleFault]
    each: list[ExperimentDocument]
