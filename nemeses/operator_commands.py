"""Operator commands as faults: a compaction, failover, migration or backup runs while clients send requests.

The target names the commands (`harness.contracts.target.OperatorCommand`). Injecting the fault runs one command to its
end, and healing does nothing. A command that fails does not count as applied, unless another fault interrupted it.
"""

import asyncio
import random as _random
from collections.abc import Mapping, Sequence
from typing import Any

from splitbrain.harness.basics import options
from splitbrain.harness.basics.errors import NodeError, Unsupported
from splitbrain.harness.contracts.client import Failed, Indeterminate
from splitbrain.harness.contracts.cluster import Cluster, whole
from splitbrain.harness.contracts.nemesis import LED, PRIMARIES, FaultImpact
from splitbrain.harness.contracts.system import system_of
from splitbrain.harness.contracts.target import OperatorCommand, Target
from splitbrain.harness.faults.schedules import RunningCommand, board_of
from splitbrain.harness.history.faults import Effect, Evidence, Fault, FaultDescription, Injection, Status
from splitbrain.nemeses import down
from splitbrain.nemeses.targeted import Targeted
from splitbrain.nemeses.victims import SEED_BITS, resolve

_GAP_INTERVALS = 3
"""The longest time between two commands, in intervals: a fault and a pause each last up to 1.5 intervals."""

_LAST_WORDS_S = 0.1
"""The time after a crash in which a reply or an error that is on its way still arrives."""


class Operator(Targeted):
    """Operator commands: one of the target's maintenance commands, such as a compaction or a failover, runs under load.

    Args:
        interval: half the mean time between two commands, such as `10s`.
        commands: the names of the target's commands to choose from; all by default.
        targets: the nodes of which one runs the command, as for `kill`; by default those that the command names.
        patience: the time after which a command is abandoned, up to 100 s.
    """

    family = "operator"
    description = FaultDescription(
        {Effect.OPERATES}, "Run the operator command {command} on {nodes}", "", like=["kill"], on_request=True
    )
    needs = frozenset()

    def __init__(
        self, *, interval: float | str = 10, commands: Any = None, targets: Any = None, patience: float | str = 30
    ) -> None:
        super().__init__(interval=interval, targets=targets)
        self._asked, self._has_targets = commands, targets is not None
        self._patience_s = options.duration(self.family, "patience", patience, min_s=0.1, max_s=100)
        self._commands: Mapping[str, OperatorCommand] = {}
        self._target: Target

    def meet(self, target: Target) -> None:
        """Raises `Unsupported` if the target has no operator commands, and `UsageError` for an unknown command."""
        if not (known := target.operator_commands):
            raise Unsupported(f"{target.name} has no operator commands: a target file lists them under `operator`")
        names = known if self._asked is None else options.choices(self.family, "commands", self._asked, known)
        self._target, self._commands = target, {name: known[name] for name in names}

    def draw(self, random: _random.Random) -> Mapping[str, Any]:
        name = random.choice(list(self._commands))
        if self._has_targets:
            return {"name": name, **self.victims.draw(random)}
        on = self._commands[name].on
        return {"name": name, "targets": on if on in LED else "one", "seed": random.getrandbits(SEED_BITS)}

    def toll(self, nodes: Sequence[str], draw: Mapping[str, Any]) -> FaultImpact:
        return FaultImpact()

    async def setup(self, cluster: Cluster) -> None:
        await super().setup(cluster)
        board_of(cluster).gap_s = _GAP_INTERVALS * self.interval_s

    async def inject(self, cluster: Cluster, fault: Fault) -> Injection:
        name, entire = fault.draw["name"], whole(cluster)
        command = self._commands[name]
        system = system_of(self._target, entire.nodes)
        if self._has_targets:
            nodes = resolve(fault.draw, cluster.nodes)
        elif command.on in ("", *LED):
            serving = [
                node for node in cluster.nodes if node in system.serving or node in fault.draw.get(PRIMARIES, ())
            ]
            nodes = resolve(fault.draw, serving or cluster.nodes)
        else:  # a command may name a node that is spared from faults, such as one with the administration tools
            nodes = system.select([command.on])
        node = _random.Random(fault.draw["seed"] + 1).choice(nodes)
        resolved = {"nodes": [node], "command": name}
        if node in down.held(cluster):
            return Injection(resolved, {node: Evidence(Status.SKIPPED, why="the node was not running")})
        async with board_of(cluster).announce(name, node) as running:
            return Injection(resolved, {node: await self._run(entire, command, running)})

    async def heal(self, cluster: Cluster, fault: Fault) -> Mapping[str, Evidence]:
        return {}

    async def _run(self, cluster: Cluster, command: OperatorCommand, running: RunningCommand) -> Evidence:
        began_ns, problem = cluster.now(), ""
        try:
            async with asyncio.timeout(self._patience_s) as deadline:
                watching = asyncio.create_task(_abandon_at_crash(running, deadline))
                try:
                    await command.run(cluster, running.node)
                finally:
                    watching.cancel()
        except (Failed, NodeError) as refused:
            return Evidence(Status.SKIPPED, why=f"{running.name} was refused: {_text(refused)}")
        except (Indeterminate, TimeoutError) as unknown:
            too_late = f"it did not end within {self._patience_s:g} s"
            problem = _text(unknown) or ("its node was stopped" if running.crashed.is_set() else too_late)
        running.completed = not problem
        measured = {"duration_ms": round((cluster.now() - began_ns) / 1e6, 3), "completed": running.completed}
        if not problem:
            return Evidence(Status.APPLIED, measured)
        if running.is_interrupted or running.crashed.is_set() or running.node in down.held(cluster):
            return Evidence(Status.APPLIED, measured, f"{running.name} was interrupted: {problem}")
        return Evidence(Status.INDETERMINATE, measured, f"{running.name} failed: {problem}")


async def _abandon_at_crash(running: RunningCommand, deadline: asyncio.Timeout) -> None:
    """Ends the wait for a command whose node crashes. After a power loss, its connection would stay silent."""
    await running.crashed.wait()
    if not deadline.expired():
        deadline.reschedule(asyncio.get_running_loop().time() + _LAST_WORDS_S)


def _text(problem: Exception) -> str:
    error = getattr(problem, "error", problem)
    return str(error.get("text", error) if isinstance(error, Mapping) else error)
