"""The load that consists of a target's test commands, which it selects and takes through the phases of a run."""

import asyncio
import re
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import nullcontext, suppress
from dataclasses import dataclass, replace
from functools import partial
from random import Random

from splitbrain.harness.basics.errors import NodeError, Unsupported
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.system import REPORT_BYTES_MAX, Command, Finished
from splitbrain.harness.contracts.target import EXECUTION, Kind, SuiteCommand
from splitbrain.harness.faults.injector import AfterLoad, FaultInjector, healing
from splitbrain.harness.faults.timing import Suspendable, Until
from splitbrain.harness.generators import Generator, concat, nemesis, sleep, synchronize, time_limit
from splitbrain.harness.generators.protocol import Answer, Context, node
from splitbrain.harness.history.events import COMMAND, COMMANDS, PROBES_MIN, REQUESTS, WORKS_AGAIN
from splitbrain.harness.history.operation import Operation, Type
from splitbrain.harness.interpreter.journal import Journal, Spawn
from splitbrain.harness.loads import command_results
from splitbrain.harness.loads.command_results import Ending, Endings
from splitbrain.harness.loads.fault_api import Access, FaultApi
from splitbrain.harness.loads.load import HARNESS, Load, PlannedFaults, Stage
from splitbrain.harness.observers.health import WATCHDOG
from splitbrain.harness.observers.monitors import Monitors
from splitbrain.harness.plans.experiment import Experiment, patience_s
from splitbrain.harness.recovery import probes
from splitbrain.harness.test_output.results import NO_CONTACT, OF_LATER_TESTS

# Executes test commands on nodes, and records each execution as an operation.

_NO_CONTACT = "it contacted no server; if it only has to read files, add `local: true`"


class Launcher:
    """A launcher of test commands. `was_killed` becomes true when any command is killed.

    If `as_clients` is false, another workload owns the client processes. The commands must then run one at a time. They
    are recorded under a negative process number, which that workload's checkers ignore.
    """

    def __init__(self, cluster: Cluster, journal: Journal, *, as_clients: bool, api: FaultApi | None = None) -> None:
        self._api = api
        self._cluster = cluster
        self._journal = journal
        self._as_clients = as_clients
        self._network = cluster.network
        self._idle: list[int] = []
        self._processes = 0
        self._executions = 0
        self._endings = Endings(journal)
        self.was_killed = False
        self.last_outcome: Type | None = None

    async def run(self, one: SuiteCommand, node: str, env: Mapping[str, str]) -> None:
        """Executes a command with additional environment variables. Cancelling the call kills the command."""
        async with self._api.access(one, node) if self._api else nullcontext(Access()) as access:
            await self._run(one, node, {**env, **access.env}, access)

    async def _run(self, one: SuiteCommand, node: str, env: Mapping[str, str], access: Access) -> None:
        command = self._command(one, node, env)
        is_check = one.kind == "check" and not one.is_local
        contacts = await command_results.contacts_of(self._network, node) if is_check else None
        process = self._process()
        invocation = self._journal.invoke(process, COMMAND, one.name, node)
        finished = None
        try:
            finished = await self._cluster.execute(node, command)
        except NodeError as problem:
            ending = Ending(Type.FAIL, {"type": "not-started", "text": str(problem)})
        except asyncio.CancelledError:
            self.was_killed = True
            self._journal.complete(invocation, Type.INFO, {"type": "killed", "text": "its time was up"})
            raise
        else:
            self.was_killed |= finished.killed or finished.timed_out
            ending = self._endings.of(one, finished)
        is_silent = contacts is not None and contacts == await command_results.contacts_of(self._network, node)
        if is_silent and ending.type is Type.OK:
            ending = Ending(Type.INFO, {"type": NO_CONTACT, "text": _NO_CONTACT, **(ending.value or {})})
        ending = await self._considering_calls(one, access, finished, ending)
        self._journal.complete(invocation, *ending)
        self.last_outcome = ending.type
        if ending.type is not Type.INFO:  # an indeterminate operation ends its process
            self._idle.append(process)

    async def _considering_calls(
        self, command: SuiteCommand, access: Access, finished: Finished | None, ending: Ending
    ) -> Ending:
        """Returns the ending as the fault API sees it. A missing fault excuses no test that had failed before."""
        failed_tests = self._endings.failed_tests(command, ending)
        type, error = await access.outcome(ending.type, ending.error, failed_tests)
        if finished and failed_tests and (size := access.printed_before_missing_fault):
            earlier = self._endings.with_failures_before(size, command, finished, ending)
            if self._endings.failed_tests(command, earlier):
                return Ending(Type.FAIL, earlier.error | access.advice | {OF_LATER_TESTS: error})
        return ending if (type, error) == (ending.type, ending.error) else Ending(type, error)

    def _command(self, one: SuiteCommand, node: str, env: Mapping[str, str]) -> Command:
        command = one.command if isinstance(one.command, Command) else one.command(self._cluster.place(node))
        self._executions += 1
        number = str(self._executions)
        return replace(
            command,
            argv=tuple(word.replace(EXECUTION, number) for word in command.argv),
            env={**env, **command.env},
            log="command-" + re.sub(r"[^\w.-]", "_", one.name, flags=re.ASCII)[-80:],
            is_test=True,
            report=command.report and command.report.replace(EXECUTION, number),
            output_bytes=REPORT_BYTES_MAX,
        )

    def _process(self) -> int:
        if not self._as_clients:
            return self._journal.process - 1
        if self._idle:
            return self._idle.pop()
        self._processes += 1
        return self._processes - 1


# Selects the test commands of one run.

Commands = Sequence[SuiteCommand]


@dataclass(frozen=True, slots=True)
class Selection:
    """The test commands selected for one run, grouped by when they execute.

    The commands in `first` run before all others. Those in `once` start with the load, and those in `repeated` and
    `anytime` are started again and again. `ending` is the last command of a test template. `fallback` replaces `ending`
    if a command was killed and `ending` does not allow that. The commands in `checks` run last.
    """

    first: Commands = ()
    once: Commands = ()
    repeated: Commands = ()
    anytime: Commands = ()
    ending: SuiteCommand | None = None
    fallback: SuiteCommand | None = None
    checks: Commands = ()

    @property
    def load(self) -> Commands:
        """The commands that run during the load."""
        return [*self.once, *self.repeated, *self.anytime]


def select_commands(commands: Commands, random: Random, *, is_workload: bool) -> Selection:
    """Selects the test commands of a run. If `is_workload` is false, selects only commands of the kind `check`.

    Commands that belong to no test template all run. With templates, a run picks one template. From that template it
    takes one `first` command, either one singleton driver or all other drivers, and one `eventually` or `finally`
    command.
    """
    checks = _of(commands, "check")
    templates = sorted({one.template for one in commands if one.kind != "check"})
    if not is_workload or not templates:
        return Selection(checks=checks)
    template = random.choice(templates)
    own = [one for one in commands if one.template == template]
    once, repeated, anytime = _of(own, "singleton"), _of(own, "parallel", "serial"), _of(own, "anytime")
    if not template:
        return Selection((), once, repeated, anytime, checks=checks)
    first = _one(_of(own, "first"), random)
    driver = _one([*once, *repeated[:1]], random)
    once, repeated = ([driver], []) if driver and driver.kind == "singleton" else ([], repeated)
    ending, fallback = _one(_of(own, "eventually", "finally"), random), _one(_of(own, "eventually"), random)
    return Selection([first] if first else [], once, repeated, anytime, ending, fallback, checks)


def _of(commands: Commands, *kinds: Kind) -> Commands:
    return [one for one in commands if one.kind in kinds]


def _one(commands: Commands, random: Random) -> SuiteCommand | None:
    return random.choice(commands) if commands else None


# Schedules the selected test commands through the phases of a run.

LOAD_S = "SPLITBRAIN_LOAD_S"
"""The environment variable that gives a test command the remaining time of the load phase, in whole seconds."""

_CONFIRMING_PAUSE_S = 1.0
"""The first pause between attempts of a command after the faults. Each pause is twice as long as the one before."""


class Runner:
    """A scheduler of test commands. Call `first`, `start_load`, `end_load`, `drain`, `confirm` and `finish`, in order.

    At most `rate` repeated commands start per second on average, and at most `concurrency` of them run in parallel.
    `timeout_s` is the timeout of the `CommandSuite`.
    """

    def __init__(
        self,
        selection: Selection,
        launcher: Launcher,
        spawn: Spawn,
        random: Random,
        *,
        rate: float,
        concurrency: int,
        timeout_s: float,
    ) -> None:
        self._selection = selection
        self._launcher = launcher
        self._spawn = spawn
        self._random = random
        self._rate = rate
        self._concurrency = concurrency
        self._timeout_s = timeout_s
        self._load_end_s = 0.0
        self._loops: list[asyncio.Task[None]] = []
        self._once: list[asyncio.Task[None]] = []
        self._running: dict[asyncio.Task[None], None] = {}

    @property
    def is_exhausted(self) -> bool:
        """Whether all test commands of the load phase have ended and none will repeat."""
        return bool(self._once) and not self._selection.repeated and all(task.done() for task in self._once)

    async def first(self) -> None:
        """Runs the commands that precede the load phase. Cancelling the call kills the commands."""
        for one in self._selection.first:
            await self._start(one)

    def start_load(self, seconds: float) -> None:
        """Starts the commands of the load phase. `seconds` is the planned duration of the phase."""
        selection = self._selection
        self._load_end_s = asyncio.get_running_loop().time() + seconds
        self._once = [self._start(one) for one in selection.once]
        groups = ((selection.repeated, self._concurrency), (selection.anytime, 1))
        self._loops = [self._spawn(self._repeat(commands, at_once)) for commands, at_once in groups if commands]

    def end_load(self) -> None:
        """Stops starting new commands. Commands that are already running continue."""
        for task in self._loops:
            task.cancel()

    async def drain(self) -> None:
        """Waits for the running commands to end, or kills them."""
        ending = self._selection.ending
        if self._running and not (ending and ending.kind == "eventually"):
            await asyncio.wait(self._running, timeout=self._timeout_s)
        await self._kill_running()

    async def confirm(self, patience_s: float, is_unserved: Callable[[float], Awaitable[bool]]) -> None:
        """Runs each repeated command again, to show that the system works after the faults.

        A command is repeated for up to `patience_s` while it is indeterminate, or while `is_unserved` is true for the
        seconds that it took. The ending of a template makes all that needless, and otherwise one command stands for it.
        """
        selection, now = self._selection, asyncio.get_running_loop().time
        commands = [] if selection.ending else [*selection.repeated, *selection.anytime]
        deadline_s, pause_s = now() + patience_s, _CONFIRMING_PAUSE_S
        with suppress(TimeoutError):
            async with asyncio.timeout(patience_s + self._timeout_s):
                for command in commands[:1] if commands and commands[0].template else commands:
                    while await self._is_unconfirmed(command, is_unserved) and now() < deadline_s:
                        await asyncio.sleep(min(pause_s, deadline_s - now()))
                        pause_s *= 2
        await self._kill_running()

    async def insist(self, bound_s: float, is_unserved: Callable[[float], Awaitable[bool]]) -> None:
        """Takes the place of `confirm` if the plan claims that the system works again within `bound_s` from now.

        Each repeated command runs until it succeeds, or until it has failed often enough, and after the bound.
        """
        selection, now = self._selection, asyncio.get_running_loop().time
        waiting = [] if selection.ending else [*selection.repeated, *selection.anytime]
        deadline_s = now() + bound_s
        rounds, is_last = 0, False
        while waiting and not is_last:
            rounds += 1
            is_last = rounds >= PROBES_MIN and now() >= deadline_s
            for command in list(waiting):
                if await self._is_decided(command, bound_s + self._timeout_s, is_unserved):
                    waiting.remove(command)
            if waiting and not is_last:
                # The pauses grow, and one attempt begins shortly before the bound.
                left_s = deadline_s - _CONFIRMING_PAUSE_S - now()
                await asyncio.sleep(max(min(2.0 ** (rounds - 1), bound_s / PROBES_MIN, left_s), _CONFIRMING_PAUSE_S))

    async def _is_decided(
        self, command: SuiteCommand, limit_s: float, is_unserved: Callable[[float], Awaitable[bool]]
    ) -> bool:
        """Runs a command, and returns whether it has succeeded or has hung."""
        try:
            async with asyncio.timeout(limit_s):
                is_unconfirmed = await self._is_unconfirmed(command, is_unserved)
        except TimeoutError:
            await self._kill_running()
            return True
        return not is_unconfirmed and self._launcher.last_outcome is Type.OK

    async def _is_unconfirmed(self, command: SuiteCommand, is_unserved: Callable[[float], Awaitable[bool]]) -> bool:
        now = asyncio.get_running_loop().time
        began_s = now()
        await self._start(command)
        outcome = self._launcher.last_outcome
        return outcome is Type.INFO or (outcome is Type.OK and await is_unserved(now() - began_s))

    async def _kill_running(self) -> None:
        for task in self._running:
            task.cancel()
        if self._running:
            await asyncio.wait(self._running)

    async def finish(self) -> None:
        """Waits for the running commands to end, or kills them. Then runs the final commands."""
        await self.drain()
        ending = self._selection.ending
        if ending and ending.kind == "finally" and self._launcher.was_killed:
            ending = self._selection.fallback
        with suppress(TimeoutError):
            async with asyncio.timeout(self._timeout_s):
                for one in [*([ending] if ending else []), *self._selection.checks]:
                    await self._start(one)

    async def _repeat(self, commands: Commands, at_once: int) -> None:
        """Starts randomly chosen `commands` until cancelled. A serial command never overlaps with the others."""
        own: list[asyncio.Task[None]] = []
        while True:
            one = self._random.choice(commands)
            while len(own := [task for task in own if not task.done()]) >= (1 if one.kind == "serial" else at_once):
                await asyncio.wait(own, return_when=asyncio.FIRST_COMPLETED)
            own.append(self._start(one))
            await asyncio.sleep(self._random.uniform(0, 2 / self._rate))
            if one.kind == "serial":
                await asyncio.wait(own)

    def _start(self, one: SuiteCommand) -> asyncio.Task[None]:
        left_s = max(0, round(self._load_end_s - asyncio.get_running_loop().time()))
        task = self._spawn(self._launcher.run(one, self._random.choice(one.nodes), {LOAD_S: str(left_s)}))
        self._running[task] = None
        task.add_done_callback(self._running.pop)
        return task


# Takes the test commands of a target through the phases of a run.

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
        self._network = cluster.network
        self._has_faults = bool(experiment.nemeses)
        self._suite = monitors.suite
        self._is_load = is_load
        random = experiment.load_streams.stream("commands")
        self._selection = select_commands(self._suite.commands, random, is_workload=is_load)
        self._runner: Runner | None = None
        if not is_load and not self._selection.checks:
            return
        if not cluster.runs_programs or (monitors.awaits_setup and monitors.sdk is None):
            raise Unsupported(f"cluster {cluster.name} cannot run the test commands of {experiment.target.name}")
        self._runner = Runner(
            self._selection,
            Launcher(cluster, journal, as_clients=is_load, api=api),
            monitors.spawn,
            random,
            rate=experiment.workload.rate or 1,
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
        is_unserved = partial(command_results.all_failed, self._network, senders)
        if self._bound_s:
            await runner.insist(max(self._bound_s - self._plan.settle, 0), is_unserved)
        elif self._has_faults:
            await runner.confirm(self._confirming_s, is_unserved)
        counted = await command_results.requests_of_commands(self._network, senders, self._journal.now())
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


_TIME_UP = "time-up"
"""The name (`f`) of the operation after which the load phase only waits for the commands that inject faults."""

_FOREVER_S = 1e9


class CommandLoad(Load):
    has_clients = False
    uses_sdk = True

    def __init__(self, stage: Stage) -> None:
        super().__init__(stage)
        self._planned = PlannedFaults(stage.cluster, stage.injectors, stage.experiment.plan.time)
        self._api = api = FaultApi(stage, self._planned)
        self._commands = SuiteRun(stage.experiment, stage.cluster, stage.journal, stage.monitors, is_load=True, api=api)

    async def begin(self) -> None:
        has_containers = any(node.container for node in self.stage.experiment.system.nodes)
        if has_containers and not self.stage.monitors.awaits_setup:  # a template's system says when it is ready
            await self._api.await_ports()
        await self._commands.begin()

    def generator(self) -> Generator:
        """Returns the load phase. The system cannot settle while a command injects faults, so it outlasts those."""
        faults = self._planned.stoppable(super().generator(), HARNESS)
        overtime = concat(
            nemesis(HARNESS, Operation(_TIME_UP)),
            self._planned.ending(HARNESS),
            Until(lambda: not self._api.has_fault_tests, sleep(_FOREVER_S), self.stage.monitors.poll_ns),
        )
        load = self._commands.controlling(faults, self.stage.injectors)
        return concat(load, _If(lambda: self._api.has_fault_tests, overtime))

    def final(self) -> list[Generator]:
        return [*self.replica_comparison(), *self._commands.final(HARNESS)]

    def follow(self, op: Operation) -> None:
        self._planned.follow(op)
        self._commands.follow(op)
        if op.f == _TIME_UP:
            self._commands.wind_down()


@node
class _If(Generator):
    """A generator that runs `child` if `is_needed` returns true at the first poll."""

    is_needed: Callable[[], bool]
    child: Generator

    def op(self, ctx: Context) -> Answer:
        return self.child.op(ctx) if self.is_needed() else (None, None)
