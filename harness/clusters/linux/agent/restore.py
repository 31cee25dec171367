"""The rollback of an agent's changes after its controller disconnects."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Mapping
from contextlib import suppress
from typing import Any

FAULTS: Mapping[str, tuple[tuple[str, ...], str]] = {
    "network": (("cut", "reject", "shape"), "mend"),
    "limits": (("limit",), "lift"),
    "disks": (("impair",), "repair"),
}
"""Maps each capability to a pair: the names of the methods that inject faults, and the method that heals them."""

STEP_S_MAX = 20.0


class Restore:
    """A record of the changes that an agent has made, for undoing them in reverse order.

    Every undo step is idempotent, so it is safe to undo a fault that was already healed. As the last steps, services
    are resumed and then killed. They are resumed first because a stopped process would not react.
    """

    def __init__(self, capabilities: Mapping[str, Any]) -> None:
        self._capabilities = capabilities
        self._faults: dict[tuple[str, str], None] = {}
        self._skewed: dict[str, None] = {}
        self._touched: dict[str, None] = {}

    def note(self, capability: str, method: str, arguments: list[Any]) -> None:
        """Records the change that a request is about to make, so that the change can be undone later."""
        if not arguments:
            return
        inject, heal = FAULTS.get(capability, ((), ""))
        if method in inject:
            self._faults[capability, str(arguments[0])] = None
        elif method == heal:
            return
        elif capability == "clocks":
            self._skewed[str(arguments[0])] = None
        elif capability == "processes":
            self._touched.update(dict.fromkeys(map(str, arguments[0])))

    async def everything(self) -> None:
        """Undoes all recorded changes, continuing past steps that fail."""
        for capability, fault in reversed(self._faults):
            await _try(getattr(self._capabilities[capability], FAULTS[capability][1]), fault)
        for node in self._skewed:
            await _try(self._capabilities["clocks"].skew, node, 0.0)
        if self._touched:
            await _try(self._capabilities["processes"].resume, list(self._touched))
            await _try(self._capabilities["processes"].kill, list(self._touched))


async def _try(step: Callable[..., Awaitable[Any]], *arguments: Any) -> None:
    with suppress(Exception):
        async with asyncio.timeout(STEP_S_MAX):
            await step(*arguments)
