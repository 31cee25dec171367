"""One execution of a test command, as the fault API sees it: its faults, its calls in progress, and its refusals."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Mapping
from contextlib import suppress
from typing import Any

from splitbrain.harness.contracts.errors import SplitbrainError, UsageError
from splitbrain.harness.contracts.faults import family_of
from splitbrain.harness.contracts.suggestions import listed
from splitbrain.harness.running.execution._control.attempts import Attempts, FaultNotApplied, name_of, name_of_kill
from splitbrain.harness.running.execution._control.controls import Controls
from splitbrain.harness.running.execution._control.session import Session


class NotFound(UsageError):
    """The error for a path, node or fault that does not exist."""


class Caller:
    """The command `name` on `node`. Unless it is part of the load (`may_inject`), it can only look at the system.

    The server sets `mistake` to the first invalid request for a change, and `last_refusal` to the error of the latest
    request if that was invalid. `printed_bytes` returns the current size of the command's output.
    """

    def __init__(
        self, controls: Controls, name: str, node: str, printed_bytes: Callable[[], int], *, may_inject: bool
    ) -> None:
        self.controls = controls
        self.calls: dict[asyncio.Task[None], None] = {}
        self.mistake: UsageError | None = None
        self.last_refusal: UsageError | None = None
        self.has_asked_for_faults = False
        self._may_inject = may_inject
        self._session = Session(controls, name, node)
        self._attempts = Attempts()
        self._printed_bytes = printed_bytes
        self._printed_before: dict[str, int] = {}
        self._names: dict[str, str] = {}
        self._refused_kills: set[str] = set()
        self._refused_families: set[str] = set()

    @property
    def refusals(self) -> int:
        """The number of times that the command has asked for a fault in vain."""
        return self._attempts.refused.total()

    @property
    def printed_before_refusals(self) -> int:
        """The size of the output when the command first asked for one of the faults that it was refused."""
        return min((self._printed_before.get(name, 0) for name in self._attempts.refused), default=0)

    async def inject(self, family: str, options: Mapping[str, Any]) -> str:
        try:
            return await self._attempt(name_of(family, options), lambda: self._session.inject(family, options))
        except FaultNotApplied:
            self._refused_families.add(family)
            raise

    async def kill(self, node: str) -> str:
        try:
            id = await self._attempt(name_of_kill(node), lambda: self._session.kill(node))
        except FaultNotApplied:
            self._refused_kills.add(node)
            raise
        self._attempts.applied(name_of_kill(node))
        return id

    async def start(self, node: str) -> None:
        """Undoes a kill. A test may do that in its cleanup, so it is no mistake after a kill that was refused."""
        try:
            await self._session.start(node)
        except UsageError:
            if node in self._refused_kills:
                raise FaultNotApplied(f"start undoes kill, but {name_of_kill(node)} was not applied") from None
            raise

    async def heal(self, fault: str) -> None:
        id = self._id_of(fault)
        with self._attempts.attempt(self._names[id]):
            await self._session.heal(id)
        self._attempts.applied(self._names[id])

    async def has_matched(self, fault: str) -> bool:
        return await self.controls.has_matched(self._id_of(fault))

    async def stop_faults(self) -> None:
        if self._may_inject:  # before and after the load, the plan has no faults
            self.has_asked_for_faults = True
            await self.controls.stop_planned_faults()

    async def end(self, *, has_failed: bool) -> SplitbrainError | None:
        """Ends the calls of a command that has exited. Returns the error because of which its exit status is void."""
        await self._abandon_calls()
        for id, refusal in (await self._session.disarm()).items():
            if not refusal:
                self._attempts.applied(self._names.get(id, id))
                continue
            with suppress(FaultNotApplied), self._attempts.attempt(self._names.get(id, id)):
                raise FaultNotApplied(refusal)
        if misuse := self.mistake or (self.last_refusal if has_failed else None):
            return misuse
        try:
            self._attempts.check()
        except SplitbrainError as problem:
            return problem
        return None

    async def close(self) -> None:
        """Heals the faults that the command has left active, and gives the nodes time to recover for the next."""
        await self._abandon_calls()
        await self.controls.services.are_ready(await self._session.close())

    async def _attempt(self, name: str, inject: Callable[[], Awaitable[str]]) -> str:
        self._printed_before.setdefault(name, self._printed_bytes())
        with self._attempts.attempt(name):
            if not self._may_inject:
                raise UsageError(
                    "only the commands of the load can inject faults, because the others prepare or check the healed "
                    "system: give this command `when: once`"
                )
            self.has_asked_for_faults = True
            id = await inject()
        self._names[id] = name
        return id

    def _id_of(self, fault: str) -> str:
        """Returns the ID of one of the command's faults. The name of a nemesis stands for its latest active fault."""
        if fault in self._names:
            return fault
        of_family = [id for id in self._names if family_of(id) == fault]
        if candidates := [id for id in of_family if id in self._session.active] or of_family:
            return candidates[-1]
        if fault in self._refused_families:
            raise FaultNotApplied(f"the command's {fault} was not applied")
        active = f"its active faults are {listed(self._session.active)}" if self._session.active else "none is active"
        raise NotFound(f"this execution of the command has injected no fault {fault!r:.80}: {active}")

    async def _abandon_calls(self) -> None:
        for call in self.calls:
            call.cancel()
        if self.calls:
            await asyncio.wait(self.calls)
