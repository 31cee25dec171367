"""The load that consists of a target's test commands."""

from __future__ import annotations

from splitbrain.harness.contracts.generators import Generator
from splitbrain.harness.contracts.operation import Operation
from splitbrain.harness.running.execution._loads.commands.suite import SuiteRun
from splitbrain.harness.running.execution._loads.load import HARNESS, Load, Stage


class CommandLoad(Load):
    has_clients = False
    uses_sdk = True

    def __init__(self, stage: Stage) -> None:
        super().__init__(stage)
        self._commands = SuiteRun(stage.experiment, stage.cluster, stage.journal, stage.monitors, is_load=True)

    async def begin(self) -> None:
        await self._commands.begin()

    def generator(self) -> Generator:
        return self._commands.controlling(super().generator(), self.stage.injectors)

    def final(self) -> list[Generator]:
        return [*self.replica_comparison(), *self._commands.final(HARNESS)]

    def follow(self, op: Operation) -> None:
        self._commands.follow(op)
