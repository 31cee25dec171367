"""Takes the test commands of a target through the phases of a run."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from functools import partial

from splitbrain.harness.contracts.cluster import Cluster, RunsCommands
from splitbrain.harness.contracts.errors import NodeError, Unsupported
from splitbrain.harness.contracts.generators import Generator, concat, synchronize, time_limit
from splitbrain.harness.contracts.observations import COMMANDS, REQUESTS, WORKS_AGAIN
from splitbrain.harness.contracts.operation import Operation
from splitbrain.harness.contracts.optional_attributes import OfWorkload
from splitbrain.harness.running.execution._control.http.endpoint import FaultApi
from splitbrain.harness.running.execution._faults.after_load import AfterLoad
from splitbrain.harness.running.execution._faults.injector import FaultInjector, healing
from splitbrain.harness.running.execution._loads.commands import requests
from splitbrain.harness.running.execution._loads.commands.generators import Suspendable, Until
from splitbrain.harness.running.execution._loads.commands.launcher import Launcher
from splitbrain.harness.running.execution._loads.commands.runner import Runner
from splitbrain.harness.running.execution._loads.commands.selection import select
from splitbrain.harness.running.execution._observing.monitors import Monitors
from splitbrain.harness.running.execution._observing.watchdog import WATCHDOG
from splitbrain.harness.running.execution._probes import probes
from splitbrain.harness.running.execution._settling import patience_s
from splitbrain.harness.running.execution.journal import Journal
from splitbrain.harness.running.planning._resolving.experiment import Experiment

_CONFIRMING_S = 15.0
"""The least time for which a command is repeated after the faults; about as long as the probes of a workload take."""


class SuiteRun:
    """The test commands of one run. Unless they are its load (`is_load`), only the final checks are executed.

    Raises `Unsupported` if the cluster cannot run them.
    """

    def __init__(
        self,
        experiment: Experiment,
        cluster: Cluster,
        journal: Journal,
        monitors: Monitors,
        *,
        is_load: bool,
        api: FaultApi | None = None,
    ) -> None:
        self._api = api
        self._plan = experiment.plan
        self._confirming_s = max(patience_s(experiment) - experiment.plan.settle, _CONFIRMING_S)
        is_claimed = any(claim.expect.name == WORKS_AGAIN for claim in experiment.claims)
        self._bound_s = probes.bound_s(experiment) if is_claimed else 0.0
        self._journal = journal
        self._monitors = monitors
        self._network: object = cluster.network
        self._has_faults = bool(experiment.nemeses)
        self._suite = monitors.suite
        self._is_load = is_load
        random = experiment.load_streams.stream("commands")
        self._selection = select(self._suite.commands, random, is_workload=is_load)
        self._runner: Runner | None = None
        if not is_load and not self._selection.checks:
            return
        if not isinstance(cluster, RunsCommands) or (monitors.awaits_setup and monitors.sdk is None):
            raise Unsupported(f"cluster {cluster.name} cannot run the test commands of {experiment.target.name}")
        self._runner = Runner(
            self._selection,
            Launcher(cluster, journal, as_clients=is_load, api=api),
            monitors.spawn,
            random,
            rate=OfWorkload(experiment.workload).rate,
            concurrency=self._plan.concurrency,
            timeout_s=self._suite.timeout_s,
        )

    async def begin(self) -> None:
        """Waits for the system's setup, and runs the command of the kind `first`. Raises `NodeError`."""
        if self._runner is None:
            return
        if self._api is not None:
            await self._api.open(self._suite.commands if self._is_load else self._selection.checks)
        awaited = "no program reported that the setup is complete (`setup_complete` of the Antithesis SDKs)"
        try:
            async with asyncio.timeout(self._suite.timeout_s):
                await self._monitors.wait_for_setup()
                self._record_selection()
                awaited = "the first command of the test template did not end"
                await self._runner.first()
        except TimeoutError:
            raise NodeError(f"{awaited} within {self._suite.timeout_s:g} s") from None

    def controlling(self, load: Generator, injectors: Sequence[FaultInjector]) -> Generator:
        """Returns the load phase, which the commands can pause or end.

        It is extended only for repeated commands: one that runs once may begin its checks when the planned time is up.
        """
        runner, sdk = self._runner, self._monitors.sdk
        assert runner is not None, "only called if the commands are the load"
        heal = concat(AfterLoad(injectors, [WATCHDOG], healing(injectors)), synchronize(None))
        faults = Suspendable(load, heal, sdk.quiet_requests if sdk else ())
        extend_s = self._plan.extend if self._selection.repeated or self._selection.anytime else 0
        until_exhausted = Until(lambda: runner.is_exhausted, faults, self._monitors.poll_ns)
        return time_limit(self._plan.time + extend_s, until_exhausted)

    def final(self, thread: str) -> list[Generator]:
        """Returns the phases that run the health checks and the final commands. `thread` is the harness's thread."""
        if self._runner is None:
            return self._monitors.final(thread)
        return self._monitors.final(thread, partial(self._finish, self._runner))

    def follow(self, op: Operation) -> None:
        if self._runner and op.value == "load":
            self._runner.start_load(self._plan.time)
        elif self._runner and op.value == "heal":
            self._runner.end_load()

    def wind_down(self) -> None:
        """Starts no more commands of the load, and kills those that outlast the suite's timeout."""
        if self._runner is not None:
            self._runner.end_load()
            self._monitors.spawn(self._runner.drain())

    async def _finish(self, runner: Runner) -> None:
        await runner.drain()
        senders = {node for command in self._selection.load for node in command.nodes}
        is_unserved = partial(requests.all_failed, self._network, senders)
        if self._bound_s:
            await runner.insist(max(self._bound_s - self._plan.settle, 0), is_unserved)
        elif self._has_faults:
            await runner.confirm(self._confirming_s, is_unserved)
        counted = await requests.observed(self._network, senders, self._journal.now())
        if counted and not (self._api and self._api.supersedes(counted)):
            self._journal.mark(REQUESTS, counted)
        await runner.finish()

    def _record_selection(self) -> None:
        selection = self._selection
        groups = {
            "all": self._suite.commands if self._is_load else selection.checks,
            "load": selection.load,
            "final": [*([selection.ending] if selection.ending else []), *selection.checks],
        }
        value = {group: [one.name for one in commands] for group, commands in groups.items()}
        picked = [*selection.repeated, *selection.anytime, selection.ending, selection.fallback]
        if interchangeable := [command.name for command in picked if command and command.template]:
            value["interchangeable"] = interchangeable
        if local := [command.name for command in selection.checks if command.is_local]:
            value["local"] = local
        self._journal.mark(COMMANDS, value | ({"fallback": selection.fallback.name} if selection.fallback else {}))
