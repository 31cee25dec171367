"""Base class for workloads: the `rate`, `mix` and `concurrency` options, pacing, and final reads."""

from collections.abc import Iterable, Mapping, Sequence
from itertools import accumulate
from random import Random
from typing import Any, ClassVar

from splitbrain.harness.basics.options import integer, number, weights
from splitbrain.harness.contracts.workload import FINAL_CHECKERS, LOSS_WINDOW, Key, Workload
from splitbrain.harness.generators import Generator, stagger
from splitbrain.harness.history.operation import Operation
from splitbrain.workloads.final_reads import final_reads
from splitbrain.workloads.stateless import Drawn

KEYS_MAX = 100_000
RATE_MAX = 1_000_000
CONCURRENCY_MAX = 1_000_000


class BaseWorkload(Workload):
    """A workload that runs at a steady rate and ends with every client reading every object.

    A subclass overrides `draw`, or `operations` if an operation depends on earlier ones. It either sets `keys` or
    overrides `reads` and `probe_keys`. It overrides `effect_of` to say what its own operations do.

    Args:
        rate: operations per second, over all clients; from 0.001 to 1,000,000.
        concurrency: number of clients, which the plan sets.
    """

    _effects: ClassVar[Mapping[str, str]] = {}
    keys: int
    rate: float
    mix: Mapping[str, int]

    def __init__(
        self,
        *,
        rate: float,
        concurrency: int,
        mix: Mapping[str, int] | None = None,
        default_mix: Mapping[str, int] | None = None,
    ) -> None:
        """Validates the common options.

        The keys of `default_mix` are the operations that `mix` may name. `default_mix` is None for a workload without a
        `mix` option.
        """
        self.rate = number(self.name, "rate", rate, min=0.001, max=RATE_MAX)
        self.mix = weights(self.name, "mix", mix or default_mix, tuple(default_mix)) if default_mix else {}
        self.concurrency = integer(self.name, "concurrency", concurrency, min=1, max=CONCURRENCY_MAX)

    def generator(self) -> Generator:
        """Returns the endless, rate-limited generator of client operations."""
        return stagger(1 / self.rate, self.operations())

    def operations(self) -> Generator:
        """Returns the generator of operations, without a rate limit."""
        return Drawn(self.draw)

    def draw(self, random: Random, fresh: int) -> Operation:
        """Returns a random operation. `fresh` is a number that no other operation uses."""
        raise NotImplementedError(f"workload {self.name} must override draw() or operations()")

    def pick(self, random: Random) -> str:
        at = random.random() * sum(self.mix.values())
        ends = zip(self.mix, accumulate(self.mix.values()), strict=True)
        return next((f for f, end in ends if at < end), list(self.mix)[-1])

    def effect_of(self, op: Operation) -> str | None:
        return self._effects.get(op.f)

    def final(self) -> Generator:
        """Returns the generator of the final phase, in which every client executes all final reads."""
        return final_reads(self.reads())

    def reads(self) -> Iterable[Operation]:
        """Returns the final reads, which together cover all data."""
        return (Operation("read", key) for key in range(self.keys))

    def probe_keys(self) -> Sequence[Key]:
        return range(self.keys)

    def checker_options(self, expectation: str) -> Mapping[str, Any]:
        """Returns the checker options. The `linearizable` checker gets the name of the workload's data model."""
        if expectation == LOSS_WINDOW and expectation in self.expectations:
            return {"of": next(name for name in FINAL_CHECKERS if name in self.expectations)}
        judged = expectation == "linearizable" and expectation in self.expectations
        return {"model": self.model} if judged else {}
