"""An example workload that requests numbers."""

from collections.abc import Mapping
from typing import Any

from splitbrain import Generator, Operation, generators


class Increments:
    """Sends `rate` requests per second in total, then one final request from each worker."""

    name = "tiny-increments"
    model = "unique-ids"
    expectations = ("tiny-no-repeats",)

    def __init__(self, *, concurrency: int, rate: float = 50) -> None:
        self.rate = rate

    def generator(self) -> Generator:
        return generators.stagger(1 / self.rate, generators.repeat(Operation("next")))

    def final(self) -> Generator:
        return generators.each_thread(Operation("next"))

    def effect_of(self, op: Operation) -> str:
        return "write"  # each request advances the counter

    def checker_options(self, expectation: str) -> Mapping[str, Any]:
        return {}
