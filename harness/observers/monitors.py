"""Watches a run whatever its load: process exits, assertions, noise, quotas and the harness's own stalls."""

import asyncio
import logging
import time
from collections import Counter
from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine, Iterable, Mapping
from contextlib import asynccontextmanager, suppress
from functools import partial
from pathlib import Path
from typing import Any

from splitbrain.harness.basics.errors import HarnessError, NodeError
from splitbrain.harness.clusters import resource_limits
from splitbrain.harness.clusters.linux.limits import Usage
from splitbrain.harness.contracts.abilities import (
    IDLE_NS,
    NOISE,
    Pacer,
    Place,
    is_noisy,
    state_pacer,
)
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.quotas import Quotas
from splitbrain.harness.contracts.system import Exit, System, SystemNode
from splitbrain.harness.faults.injector import FaultInjector, InForce
from splitbrain.harness.faults.timing import POLL_NS, Until
from splitbrain.harness.generators import Generator, nemesis, sleep
from splitbrain.harness.history.events import ASSERTION, EXIT, HEALTHY, SDK, is_false_assertion
from splitbrain.harness.history.faults import Effect, description_of
from splitbrain.harness.history.operation import Operation
from splitbrain.harness.interpreter.journal import Journal, Spawn, background
from splitbrain.harness.observers.health import LOOK_S, HealthObserver, Liveness
from splitbrain.harness.observers.network import Capacities
from splitbrain.harness.observers.replicas import EvictionObserver
from splitbrain.harness.plans.experiment import Experiment, patience_s
from splitbrain.harness.test_output.logs import excerpt_of_exit
from splitbrain.harness.verdicts.stalls import STALL, Stall

# Records the assertions that the nodes' programs report through the Antithesis SDKs.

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


class SdkObserver:
    """Reads the nodes' Antithesis SDK messages. Each outcome of an assertion is recorded only once per node.

    `is_set_up` is true once a program has reported that the setup is complete. `quiet_requests` lists the requests to
    suspend faults, each as the time of the request and the duration, in nanoseconds.
    """

    def __init__(self, cluster: Cluster, journal: Journal, *, expects_messages: bool) -> None:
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
        if is_false_assertion(value):
            self._violations += 1
            if self._violations <= VIOLATIONS_MAX:
                self._once(key, ASSERTION, value, node)
        elif len(self._seen) < RECORDED_MAX:
            self._once(key, ASSERTION, {**value, "details": ""}, node)

    def _once(self, key: tuple[Any, ...], f: str, value: Mapping[str, Any], node: str) -> None:
        if key not in self._seen:
            self._seen.add(key)
            self._journal.mark(f, dict(value), node)


FINAL_COMMANDS = "final-commands"
"""The name (`f`) of the operation that starts the health checks and the final test commands."""

_FOREVER_S = 1e9


class Monitors:
    """The observers of one run. `epoch_ns` is the start of the history on the cluster's clock."""

    def __init__(
        self, experiment: Experiment, cluster: Cluster, journal: Journal, spawn: Spawn, epoch_ns: int, in_force: InForce
    ) -> None:
        self._plan = plan = experiment.plan
        self._patience_s = patience_s(experiment)
        self._cluster = cluster
        self._in_force = in_force
        self._changes = cluster.changes
        self.poll_ns = IDLE_NS if self._changes else POLL_NS
        self._spawn_silently = spawn
        target = experiment.target
        self.suite = target.command_suite(plan.node_names)
        self.awaits_setup = experiment.load.uses_sdk and self.suite.awaits_setup
        self.exits = ExitObserver(cluster, experiment.system, journal, epoch_ns, self.awaits_setup)
        self.sdk: SdkObserver | None = None
        if cluster.runs_programs:
            self.sdk = SdkObserver(cluster, journal, expects_messages=experiment.load.uses_sdk)
        self._experiment, self._journal = experiment, journal
        self._expects_faults = experiment.may_have_faults
        self._health = self._health_observer()
        self._capacities = Capacities(experiment, cluster, journal, epoch_ns)
        self._noise = Noise(experiment, cluster, journal)
        restarted = [node for node in experiment.system.nodes if node.restarts_unhealthy]
        self._liveness = [Liveness(node, cluster, in_force, journal) for node in restarted]
        self._evictions = EvictionObserver(partial(target.eviction, cluster), journal) if target.eviction else None
        self._last_checks: Callable[[], Awaitable[None]] | None = None
        self._finishing: asyncio.Task[None] | None = None

    def begin(self) -> None:
        self.spawn(self._watch_exits())
        if self._evictions is not None:
            self.spawn(self._evictions.watch())
        if self._health.nodes:
            self.spawn(self._health.watch_ports())
        if self.sdk is not None:
            self.spawn(self._watch_sdk(self.sdk))

    def expect_faults(self) -> None:
        """Checks the nodes as in a run with faults, because a test is about to inject one."""
        if not self._expects_faults:
            self._expects_faults = True
            self._health = self._health_observer()
            self.spawn(self._health.watch_ports())

    async def wait_for_setup(self) -> None:
        """Waits until a program reports that the setup is complete. Raises `NodeError` if a node exits first."""
        if not self.awaits_setup or self.sdk is None:
            return
        pacer = Pacer(self._changes.findings) if self._changes else Pacer()
        while not self.sdk.is_set_up:
            if self.exits.early:
                raise NodeError(self.exits.early)
            await pacer.wait(POLL_S)
        self.exits.ready()

    def final(self, thread: str, last_checks: Callable[[], Awaitable[None]] | None = None) -> list[Generator]:
        """Returns the phases that run the health checks and the load's `last_checks`, on the harness's `thread`."""
        self._last_checks = last_checks
        if last_checks is None and not self._health.has_work:
            return []
        finished = Until(self._has_finished, sleep(_FOREVER_S), self.poll_ns)
        return [nemesis(thread, Operation(FINAL_COMMANDS)), finished]

    async def follow(self, op: Operation) -> None:
        """Handles an operation of the harness's own thread, such as the start of a phase."""
        self._capacities.follow(op)
        self._noise.follow(op)
        if op.value == "load":
            for liveness in self._liveness:
                self.spawn(liveness.watch())
        elif op.value == "settle":
            for liveness in self._liveness:
                await liveness.end()
        elif op.value == "end":
            await self.exits.look()
            if self._evictions is not None:
                await self._evictions.look()
            if self.sdk is not None:
                await self.sdk.look(last=True)
        elif op.f == FINAL_COMMANDS:
            self._finishing = self.spawn(self._finish())

    def spawn(self, coroutine: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        """Starts a task whose end wakes the generators that wait."""
        task = self._spawn_silently(coroutine)
        task.add_done_callback(lambda _: self._announce())
        return task

    def _health_observer(self) -> HealthObserver:
        watched = _must_be_healthy(self._experiment, has_faults=self._expects_faults)
        return HealthObserver(
            self._cluster,
            watched,
            self.suite.ports,
            self._journal,
            has_watchdog=self._plan.watchdog,
            restarting=[node for node in _restarting(self._experiment) if node not in watched],
        )

    def _announce(self) -> None:
        """Wakes whatever waits for a command, an exit or an SDK message."""
        if self._changes:
            self._changes.findings.fire()

    def _has_finished(self) -> bool:
        return self._finishing is not None and self._finishing.done()

    async def _finish(self) -> None:
        health = self.spawn(self._health.check(self._in_force.retired)) if self._health.has_work else None
        if health is not None and self._patience_s:  # the final commands wait until the services have settled
            await asyncio.wait([health], timeout=max(self._patience_s - self._plan.settle, 0))
        if self._last_checks is not None:
            await self._last_checks()
        if health is not None:
            await asyncio.wait([health])
        elif self._health.has_work:  # a test command has injected the run's first fault meanwhile
            await self._health.check(self._in_force.retired)

    async def _watch_exits(self) -> None:
        pacer = state_pacer(self._cluster)
        while True:
            await pacer.wait(LOOK_S)
            await self.exits.look()
            self._announce()

    async def _watch_sdk(self, observer: SdkObserver) -> None:
        pacer = Pacer(self._changes.sdk) if self._changes else Pacer()
        while True:
            await observer.look()
            self._announce()
            await pacer.wait(POLL_S if self._changes else observer.poll_s)


def _must_be_healthy(experiment: Experiment, *, has_faults: bool) -> list[SystemNode]:
    """Returns the nodes whose health is checked at the end: by default, the containers of a run with faults."""
    lasting = [node for node in experiment.system.nodes if not node.one_shot]
    if any(claim.expect.name == HEALTHY for claim in experiment.claims):
        return lasting
    is_default = has_faults and HEALTHY not in experiment.target.dropped_claims
    return [node for node in lasting if node.container and is_default]


def _restarting(experiment: Experiment) -> list[SystemNode]:
    """Returns the nodes that may be in a crash loop."""
    return [node for node in experiment.system.nodes if node.restart.when != "no" and not node.one_shot]


# Adds an event to the history whenever a node's program exits. The `no-crash` checker reads these events.

EXITS_RECORDED_MAX = 1000
"""After this many process exits, expected exits are no longer recorded. A node may be restarting in a loop."""

_log = logging.getLogger("splitbrain")


class ExitObserver:
    """Records process exits in the history. `epoch_ns` is the start of the history on the cluster's clock.

    If `awaits_setup` is true, the system counts as ready only after a call to `ready`. `early` describes the first
    unexpected exit before the system was ready.
    """

    def __init__(self, cluster: Cluster, system: System, journal: Journal, epoch_ns: int, awaits_setup: bool) -> None:
        self._cluster = cluster
        self._reporter = cluster if cluster.reports_exits else None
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
        if node.finishes(one.status) or (expected and (at_ns < 0 or self._seen > EXITS_RECORDED_MAX)):
            return
        log, cause = excerpt_of_exit(one.log)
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


# Starts the noise of a run with its load, and records at the end how much there was.

_SEED_BITS = 53
"""JSON keeps integers of this size exact."""

_QUOTED_BYTES = 24
"""The bytes that are kept on each side of a place. They fit into one sentence."""

_PIECE_CHARS = 4
"""An earlier split may have left only the end of a secret, so even this much of one is not quoted."""


class Noise:
    """The noise of one run. The first start has none, so that a race among start scripts cannot spoil the run."""

    def __init__(self, experiment: Experiment, cluster: Cluster, journal: Journal) -> None:
        is_wanted = is_noisy(experiment.plan.cluster.options)
        self._cluster = cluster if is_wanted and cluster.is_supervised else None
        self._streams = experiment.load_streams
        self._secrets = experiment.confidential.masks.texts
        self._journal = journal

    def follow(self, op: Operation) -> None:
        """Handles an operation of the harness's own thread, such as the start of a phase."""
        if self._cluster is None:
            return
        if op.value == "load":
            self._cluster.begin_noise(self._streams.stream(NOISE).getrandbits(_SEED_BITS))
        elif op.value == "end":
            noise = self._cluster.noise()
            for series in noise.values():
                series["last"] = series["last"] and quotable(series["last"], self._secrets)
            self._journal.mark(NOISE, noise)


def quotable(place: Place, secrets: Iterable[str]) -> Place:
    """Keeps a few bytes around a place, unless they are near a secret. A part of one could not be masked."""
    before, after = place.get("delivered", ""), place["data"] or ""
    has_secret = any(piece in before + after for secret in secrets for piece in _pieces(secret))
    shortened = place.copy()
    shortened["data"] = None if has_secret else after[:_QUOTED_BYTES] + "…" * (len(after) > _QUOTED_BYTES)
    if before:
        shortened["delivered"] = "…" if has_secret else "…" * (len(before) > _QUOTED_BYTES) + before[-_QUOTED_BYTES:]
    return shortened


def _pieces(secret: str) -> list[str]:
    """Returns the pieces of a secret, with its bytes decoded like those of a place."""
    text = secret.encode(errors="ignore").decode("latin-1")
    return [text[start : start + _PIECE_CHARS] for start in range(max(len(text) - _PIECE_CHARS, 0) + 1)]


# Records the times in which the harness itself is late on a real cluster (see `harness.verdicts.stalls`).

_TICK_S = 0.02
"""The period of the timer that is watched. A stall seems to begin up to this much too early."""

_STALL_NS_MIN = 100_000_000
"""Shorter delays are usual on any machine, and far below the timeouts of requests and of elections."""

_HEAL_NS_MAX = 2_000_000_000
"""The time for a heal that need not wait for the system. Most take milliseconds, but some measure their effect."""

_HEALED_AT_ONCE = frozenset({Effect.CUTS, Effect.DEGRADES, Effect.PAUSES, Effect.SKEWS})
"""The heal of any other effect may wait for a node to start, which is the system's own time."""


def is_in_real_time(experiment: Experiment) -> bool:
    return experiment.plan.cluster.name != "sim" and not experiment.cluster_class.is_supervised


async def watch_timers(journal: Journal) -> None:
    """Records each time in which the event loop did not run a timer, whatever kept it from doing so."""
    ticked_ns = journal.now()
    while True:
        await asyncio.sleep(_TICK_S)
        if journal.now() - ticked_ns >= _STALL_NS_MIN:
            _record(journal, ticked_ns)
        ticked_ns = journal.now()


async def perform_on_time(journal: Journal, injector: FaultInjector, op: Operation) -> dict[str, object]:
    """Performs an operation of a nemesis, and records a heal that comes late in real time."""
    if journal.stalls is None or not op.f.startswith("stop-"):
        return await injector.perform(op)
    fault = op.value["fault"]
    draws = [active.draw for active in injector.in_force if active.id == fault]
    effects = description_of(injector.nemesis, draws[0]).effects if draws else ()
    due_ns = journal.now() + _HEAL_NS_MAX
    done = await injector.perform(op)
    if effects and _HEALED_AT_ONCE.issuperset(effects) and journal.now() > due_ns:
        _record(journal, due_ns, heal=fault)
    return done


def _record(journal: Journal, since_ns: int, heal: str = "") -> None:
    assert journal.stalls is not None, "only a run in real time is watched"
    journal.mark(STALL, {"since_ns": since_ns, "heal": heal} if heal else {"since_ns": since_ns})
    journal.stalls.append(Stall(since_ns, journal.now(), heal))


# Enforces a plan's quotas on the nodes of a real-time cluster.

_POLL_S = 0.25
_PAUSE_FACTOR = 10
"""The pause after a measurement is at least this many times as long as the measurement."""

_KEPT_BYTES = 1 << 20


@asynccontextmanager
async def within_quotas(quotas: Quotas, cluster: Cluster) -> AsyncIterator[None]:
    """Kills a node that exceeds a quota, and interrupts the block with `QuotaExceeded`."""
    if (usage_of := cluster.usage) is None:
        yield
        return

    async def check() -> None:
        for node, fields in (await usage_of(quotas.files)).items():
            if quota := resource_limits.exceeded_by(usage := Usage(**fields), quotas):
                with suppress(HarnessError, OSError):
                    await (cluster.processes.kill([node]) if cluster.processes else asyncio.sleep(0))
                raise resource_limits.quota_error(node, quota, quotas, usage)

    async def watch() -> None:
        took_s = 0.0
        while True:
            await asyncio.sleep(max(_POLL_S, _PAUSE_FACTOR * took_s))
            began = time.monotonic()
            await check()
            took_s = time.monotonic() - began

    async with background() as spawn:
        spawn(watch())
        yield
    await check()


def shorten_logs(directory: Path) -> None:
    """Keeps only the end of each collected log of a node that has flooded its logs."""
    for log in directory.glob("*"):
        with suppress(OSError), log.open("r+b") as file:
            if file.seek(0, 2) > _KEPT_BYTES:
                file.seek(-_KEPT_BYTES, 2)
                end = file.read()
                file.seek(0)
                file.truncate(file.write(end[end.find(b"\n") + 1 :]))
