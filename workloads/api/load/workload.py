"""The workload `api`."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import asdict
from itertools import cycle
from typing import Any, ClassVar

from splitbrain.checkers.api.operations import CREATE, DELETE, DESCRIPTION, LIST, READ, UPDATE
from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.basics.options import duration, flag
from splitbrain.harness.basics.text import no_such
from splitbrain.harness.contracts.target import LEARN
from splitbrain.harness.generators import Generator, lift
from splitbrain.harness.history.operation import Operation
from splitbrain.harness.loads.clients import ApiLoad
from splitbrain.workloads.api.learned.model import Learned
from splitbrain.workloads.api.learning.options import names
from splitbrain.workloads.api.load.audit import Audit
from splitbrain.workloads.api.load.episodes import Episodes
from splitbrain.workloads.api.load.extent import extent_of
from splitbrain.workloads.api.load.ledger import Ledger
from splitbrain.workloads.api.load.script import Call, Dice, Script, Task
from splitbrain.workloads.base import BaseWorkload
from splitbrain.workloads.final_reads import SILENCE_S_MAX

_PATIENCE_S = 15.0
"""The least time that a wrong answer gets to become right, also if it follows a write of the audit itself."""

_CLIENTS_PER_EPISODE = 3
"""An episode sends up to three requests at once. With fewer clients, they would wait for each other."""


class Api(BaseWorkload):
    """Creates, updates, lists and deletes the resources that were learned from an OpenAPI description.

    The target needs the setting `api` (see docs/openapi.md). Operations are `create`, `update`, `read`, `list` and
    `delete`, each with its HTTP request.

    Args:
        resources: the resources to use, by their paths, along with their parents; all by default.
        patience: time after the load in which a wrong answer may be corrected; by default the plan's `patience`, but at
            least 15 s.
        learn: learn the API instead of testing it; splitbrain sets this for the run that precedes the first test.
    """

    name: ClassVar[str] = "api"
    model: ClassVar[str] = "api"
    _effects: ClassVar = {READ: "read", LIST: "read", CREATE: "write", UPDATE: "write", DELETE: "write", LEARN: "none"}
    expectations: ClassVar[Sequence[str]] = ("api", "availability", "recovers")
    _load_class = ApiLoad

    def __init__(
        self,
        *,
        resources: str | Sequence[str] = (),
        patience: float | str | None = None,
        learn: bool = False,
        rate: float = 20,
        concurrency: int = 10,
    ) -> None:
        super().__init__(rate=rate, concurrency=concurrency)
        self._wanted = list(map(str, resources if isinstance(resources, list | tuple) else [resources]))
        self._states_patience = patience is not None
        own_patience = _PATIENCE_S if patience is None else patience
        self._patience_s = duration(self.name, "patience", own_patience, min_s=0.1, max_s=120)
        self._learns = flag(self.name, "learn", learn)
        self._learned = Learned()
        self._description = ""
        self._options: dict[str, Any] = {}
        self.resources: Sequence[str] = ()
        self.scope = ""
        """The share of the API that runs can reach."""
        self._begin()

    def use(self, learned: Learned, *, description: str, accepted: Mapping[str, Sequence[str]], file: str) -> None:
        """Takes what was learned from the target. `description` is its path on the service. Raises `UsageError`."""
        known = list(learned.resources)
        for path in self._wanted:
            if not any(names(path, name) for name in known):
                raise UsageError(f"{self.name}: {no_such('resource', path, known)}")
        self.resources = [name for name in known if any(names(path, name) for path in self._wanted)] or known
        self._learned, self._description = learned, description
        extent = extent_of(learned, file)
        self._options = {"accepted": accepted, "extent": asdict(extent)}
        self.scope = extent.reach(self.resources)

    def checker_options(self, expectation: str) -> Mapping[str, Any]:
        return self._options if expectation == self.name else {}

    def _begin(self) -> None:
        self._lanes = max(1, self.concurrency // _CLIENTS_PER_EPISODE)
        self._dice, self._ledger = Dice(), Ledger(self._learned)
        self._episodes = Episodes(self._ledger, self._dice, self._lanes / self.rate)

    def generator(self) -> Generator:
        if self._learns:
            return Script(lambda: [_learning()], self._dice)
        if not self.resources:
            raise UsageError("the workload api needs a target with the setting `api`, and its learned file")
        self._begin()
        return Script(self._tasks, self._dice)

    def _tasks(self) -> Iterator[Task[None]]:
        if self._description:
            yield _reading(self._description)
        turns = self._turns()
        for _ in range(self._lanes):
            yield self._episodes.endless(turns)

    def _turns(self) -> Iterator[str]:
        """Yields the resources in an order that the seed determines, so that short runs differ in what they reach."""
        yield from cycle(self._dice.random.sample(self.resources, len(self.resources)))

    def final(self) -> Generator:
        return self.audit(0)

    def audit(self, settling_s: float) -> Generator:
        """Returns the final operations. Unless the workload has its own patience, wrong answers get `settling_s`."""
        if self._learns:
            return lift(None)

        def start() -> list[Task[None]]:
            return [Audit(self._ledger, self._episodes, self.resources, self._patience_s).run()]

        settling_s = 0 if self._states_patience else settling_s
        return Script(start, self._dice, SILENCE_S_MAX + max(self._patience_s, settling_s), settling_s)


def _reading(description: str) -> Task[None]:
    yield [Call(Operation(READ, DESCRIPTION, {"request": f"GET {description}"}))]


def _learning() -> Task[None]:
    """Asks the target's client for news until it has learned the API (see `harness.contracts.target`)."""
    while True:
        [reply] = yield [Call(Operation(LEARN))]
        if not reply.ok or "progress" not in reply.event.value:
            return
