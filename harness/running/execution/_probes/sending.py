"""Sends a workload's probe to nodes."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping, Sequence
from contextlib import suppress
from itertools import count
from typing import NamedTuple

from splitbrain.harness.contracts._declared_effects import effects_of
from splitbrain.harness.contracts._probe import FIRST_FRESH, HasProbe, Key
from splitbrain.harness.contracts.observations import is_silence
from splitbrain.harness.contracts.operation import Operation
from splitbrain.harness.judging._pass_rule.attempts import subject_of
from splitbrain.harness.running.execution._probes.clients import Ask

_OPERATIONS_MAX = 20
"""Ends the probe of a plugin that would go on for ever."""


class Exchange(NamedTuple):
    kind: str
    invoked: Operation
    completed: Operation


class Prober:
    """Sends the probes of one run, whose values are unique."""

    def __init__(self, workload: HasProbe) -> None:
        self.keys = workload.probe_keys()
        self._workload = workload
        self._effect_of = effects_of(workload)
        self._fresh = count(FIRST_FRESH)

    async def send(self, ask: Ask, node: str, op: Operation) -> Exchange:
        invoked, completed = await ask(node, op)
        kind, _ = subject_of(invoked, self._effect_of(invoked))
        return Exchange(kind, invoked, completed)

    async def probe(self, ask: Ask, node: str, key: Key) -> list[Exchange]:
        """Returns the last operation of each kind, because an earlier one may only have prepared it."""
        probe, exchanges = self._workload.probe(key, self._fresh), list[Exchange]()
        with suppress(StopIteration):
            op = next(probe)
            while len(exchanges) < _OPERATIONS_MAX:
                exchanges.append(await self.send(ask, node, op))
                op = probe.send(exchanges[-1].completed)
        return list({exchange.kind: exchange for exchange in exchanges}.values())

    async def survey(self, ask: Ask, nodes_of: Mapping[Key, Sequence[str]]) -> dict[Key, list[Exchange]]:
        """Probes each key on its nodes. The nodes work in parallel, but on different keys, to avoid conflicts.

        A node that does not answer gets no further key, because each would cost a timeout.
        """
        exchanges: dict[Key, list[Exchange]] = {key: [] for key in nodes_of}
        turns = {key: asyncio.Lock() for key in nodes_of}

        async def probe_keys(node: str) -> None:
            for key in (key for key, nodes in nodes_of.items() if node in nodes):
                async with turns[key]:
                    own = await self.probe(ask, node, key)
                exchanges[key] += own
                if any(is_silence(completed.type, completed.error) for *_, completed in own):
                    return

        await asyncio.gather(*map(probe_keys, dict.fromkeys(node for nodes in nodes_of.values() for node in nodes)))
        return exchanges
