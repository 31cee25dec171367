"""Adds a system's own checks to a run: process exits, assertions, health checks and test commands."""

from __future__ import annotations

import asyncio
from collections.abc import Coroutine, Sequence
from functools import partial
from typing import Any

from splitbrain.harness.contracts._abilities.changes import IDLE_NS, Pacer, changes_of, state_pacer
from splitbrain.harness.contracts._load.command_suite import (
    WORKLOAD,
    CommandSuite,
    HasCommandSuite,
    ReadsSdkOutput,
)
from splitbrain.harness.contracts.cluster import Cluster, RunsCommands
from splitbrain.harness.contracts.errors import NodeError, Unsupported
from splitbrain.harness.contracts.generators import Generator, concat, nemesis, sleep, synchronize, time_limit
from splitbrain.harness.contracts.observations import COMMANDS, HEALTHY, REQUESTS
from splitbrain.harness.contracts.operation import Operation
from splitbrain.harness.contracts.optional_attributes import OfTarget, OfWorkload
from splitbrain.harness.contracts.system import SystemNode
from splitbrain.harness.running.execution._clients.guessed_client import until_rejected
from splitbrain.harness.running.execution._faults.after_load import AfterLoad
from splitbrain.harness.running.execution._faults.injector import FaultInjector, healing
from splitbrain.harness.running.execution._loads.commands import requests as _requests
from splitbrain.harness.running.execution._loads.commands.generators import POLL_NS, Suspendable, Until
from splitbrain.harness.running.execution._loads.commands.launcher import Launcher
from splitbrain.harness.running.execution._loads.commands.runner import Runner
from splitbrain.harness.running.execution._loads.commands.selection import select
from splitbrain.harness.running.execution._observing.exits import ExitObserver
from splitbrain.harness.running.execution._observing.health import HealthObserver
from splitbrain.harness.running.execution._observing.sdk_messages import POLL_S, SdkObserver
from splitbrain.harness.running.execution._observing.watchdog import LOOK_S, WATCHDOG
from splitbrain.harness.running.execution.background import Spawn
from splitbrain.harness.running.execution.journal import Journal
from splitbrain.harness.running.planning._resolving.experiment import Experiment

FINAL_COMMANDS = "final-commands"
"""The name (`f`) of the operation that starts the final test commands."""

_FOREVER_S = 1e9

_CONFIRMING_S = 15.0
"""The least time for which a command is repeated after the faults; about as long as the probes of a workload take."""


class SelfChecks:
    """Watches process exits and assertions during one run, and runs the target's test commands.

    `epoch_ns` is the start of the history on the cluster's clock.

    Raises `Unsupported` if the target has test commands that the cluster cannot run.
    """

    def __init__(self, experiment: Experiment, cluster: Cluster, journal: Journal, spawn: Spawn, epoch_ns: int) -> None:
        self._plan = plan = experiment.plan
        self._journal = journal
        self._network: object = cluster.network
        self._cluster = cluster
        self._changes = changes_of(cluster)
        self._poll_ns = IDLE_NS if self._changes else POLL_NS
        self._spawn_silently = spawn
        self._has_faults = bool(experiment.nemeses)
        target = experiment.target
        self._suite = target.command_suite(plan.node_names) if isinstance(target, HasCommandSuite) else CommandSuite()
        self._is_workload = plan.workload.name == WORKLOAD and not experiment.scenario
        self._experiment = experiment
        self._awaits_setup = self._is_workload and self._suite.awaits_setup
        self.exits = ExitObserver(cluster, experiment.system, journal, epoch_ns, self._awaits_setup)
        self._sdk: SdkObserver | None = None
        if isinstance(cluster, ReadsSdkOutput):
            self._sdk = SdkObserver(cluster, journal, expects_messages=self._is_workload)
        watched = _must_be_healthy(experiment)
        self._health = HealthObserver(
            cluster,
            watched,
            self._suite.ports,
            journal,
            has_watchdog=plan.watchdog,
            restarting=[node for node in _restarting(experiment) if node not in watched],
        )
        random = experiment.load_streams.stream("commands")
        self._selection = select(self._suite.commands, random, is_workload=self._is_workload)
        self._runner: Runner | None = None
        self._finishing: asyncio.Task[None] | None = None
        if self._is_workload or self._selection.checks:
            if not isinstance(cluster, RunsCommands) or (self._awaits_setup and self._sdk is None):
                raise Unsupported(f"cluster {cluster.name} cannot run the test commands of {target.name}")
            self._runner = Runner(
                self._selection,
                Launcher(cluster, journal, as_clients=self._is_workload),
                self._spawn,
                random,
                rate=OfWorkload(experiment.workload).rate,
                concurrency=plan.concurrency,
                timeout_s=self._suite.timeout_s,
            )

    async def begin(self) -> None:
        """Starts watching the nodes and waits for the system's setup. Then runs the test command of the kind `first`.

        Raises `NodeError` if the setup fails.
        """
        self._spawn(self._watch_exits())
        if self._health.nodes:
            self._spawn(self._health.watch_ports())
        if self._sdk is not None:
            self._spawn(self._watch_sdk(self._sdk))
        if self._runner is None:
            return
        awaited = "no program reported that the setup is complete (`setup_complete` of the Antithesis SDKs)"
        try:
            async with asyncio.timeout(self._suite.timeout_s):
                await self._wait_for_setup()
                self._record_selection()
                awaited = "the first command of the test template did not end"
                await self._runner.first()
        except TimeoutError:
            raise NodeError(f"{awaited} within {self._suite.timeout_s:g} s") from None

    def load(self, load: Generator, injectors: Sequence[FaultInjector]) -> Generator:
        """Returns the generator of the load phase.

        If the workload consists of test commands, those commands can pause or end the phase. The phase is
        extended only for repeated commands: a command that runs once may begin its checks when the planned time is up.
        """
        runner = self._runner
        if runner is None or not self._is_workload:
            return until_rejected(load, self._experiment)
        heal = concat(AfterLoad(injectors, [WATCHDOG], healing(injectors)), synchronize(None))
        faults = Suspendable(load, heal, self._sdk.quiet_requests if self._sdk else ())
        extend_s = self._plan.extend if self._selection.repeated or self._selection.anytime else 0
        return time_limit(self._plan.time + extend_s, Until(lambda: runner.is_exhausted, faults, self._poll_ns))

    def final(self, thread: str) -> list[Generator]:
        """Returns the phases that run the final commands and health checks. `thread` is the harness's thread."""
        if self._runner is None and not self._health.has_work:
            return []
        finished = Until(self._has_finished, sleep(_FOREVER_S), self._poll_ns)
        return [nemesis(thread, Operation(FINAL_COMMANDS)), finished]

    async def follow(self, op: Operation) -> None:
        """Handles an operation of the harness's own thread, such as the start of a phase."""
        if op.value == "end":
            await self.exits.look()
            if self._sdk is not None:
                await self._sdk.look(last=True)
        elif op.f == FINAL_COMMANDS:
            self._finishing = self._spawn(self._finish())
        elif self._runner is None:
            return
        elif op.value == "load":
            self._runner.start_load(self._plan.time)
        elif op.value == "heal":
            self._runner.end_load()

    def _spawn(self, coroutine: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        task = self._spawn_silently(coroutine)
        task.add_done_callback(lambda _: self._announce())
        return task

    def _announce(self) -> None:
        """Wakes whatever waits for a command, an exit or an SDK message."""
        if self._changes:
            self._changes.findings.fire()

    def _has_finished(self) -> bool:
        return self._finishing is not None and self._finishing.done()

    async def _finish(self) -> None:
        health = self._spawn(self._health.check()) if self._health.has_work else None
        if health is not None and self._plan.recovery:  # the final commands wait until the services have settled
            await asyncio.wait([health], timeout=max(self._plan.recovery - self._plan.settle, 0))
        if self._runner is not None:
            await self._finish_commands(self._runner)
        if health is not None:
            await asyncio.wait([health])

    async def _finish_commands(self, runner: Runner) -> None:
        await runner.drain()
        senders = {node for command in self._selection.load for node in command.nodes}
        if self._has_faults:
            patience_s = max(self._plan.recovery - self._plan.settle, _CONFIRMING_S)
            await runner.confirm(patience_s, partial(_requests.all_failed, self._network, senders))
        if requests := await _requests.observed(self._network, senders, self._journal.now()):
            self._journal.mark(REQUESTS, requests)
        await runner.finish()

    async def _wait_for_setup(self) -> None:
        if not self._awaits_setup or self._sdk is None:
            return
        pacer = Pacer(self._changes.findings) if self._changes else Pacer()
        while not self._sdk.is_set_up:
            if self.exits.early:
                raise NodeError(self.exits.early)
            await pacer.wait(POLL_S)
        self.exits.ready()

    def _record_selection(self) -> None:
        selection = self._selection
        groups = {
            "all": self._suite.commands if self._is_workload else selection.checks,
            "load": selection.load,
            "final": [*([selection.ending] if selection.ending else []), *selection.checks],
        }
        value = {group: [one.name for one in commands] for group, commands in groups.items()}
        picked = [*selection.repeated, *selection.anytime, selection.ending, selection.fallback]
        if interchangeable := [command.name for command in picked if command and command.template]:
            value["interchangeable"] = interchangeable
        self._journal.mark(COMMANDS, value | ({"fallback": selection.fallback.name} if selection.fallback else {}))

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


def _must_be_healthy(experiment: Experiment) -> list[SystemNode]:
    """Returns the nodes whose health is checked at the end: by default, the containers of a run with faults."""
    lasting = [node for node in experiment.system.nodes if not node.one_shot]
    if any(claim.expect.name == HEALTHY for claim in experiment.claims):
        return lasting
    is_default = experiment.may_have_faults and HEALTHY not in OfTarget(experiment.target).dropped_claims
    return [node for node in lasting if node.container and is_default]


def _restarting(experiment: Experiment) -> list[SystemNode]:
    """Returns the nodes that a fault may leave in a crash loop."""
    nodes = experiment.system.nodes if experiment.may_have_faults else ()
    return [node for node in nodes if node.restart.when != "no" and not node.one_shot]
