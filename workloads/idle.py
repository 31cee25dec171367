"""Idle: clients send no requests, so the nodes communicate only with each other."""

from collections.abc import Sequence
from typing import ClassVar

from splitbrain.harness.contracts.workload import Workload
from splitbrain.harness.generators import Generator, lift, sleep
from splitbrain.harness.history.operation import NONE, Operation

FOREVER_S = 1e9


class Idle(Workload):
    """Idle: clients send no requests, so the nodes communicate only with each other.

    `splitbrain maelstrom test --rate 0` uses this workload, so that you can inspect the logs of idle nodes. Such a run
    can fail, but never passes.

    Args:
        concurrency: number of clients, which the plan sets.
    """

    name: ClassVar[str] = "idle"
    model: ClassVar[str] = "echo"
    expectations: ClassVar[Sequence[str]] = ("protocol",)

    def __init__(self, *, concurrency: int = 10) -> None:
        self.concurrency = concurrency

    def generator(self) -> Generator:
        """Returns a generator that sleeps until the harness ends the load."""
        return sleep(FOREVER_S)

    def final(self) -> Generator:
        return lift(None)

    def effect_of(self, op: Operation) -> str | None:
        return NONE
