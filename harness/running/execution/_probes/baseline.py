"""Counts the nodes that serve each operation of the probe on each key, before the faults.

These probes are operations of the history. Outside it, they would need a spare key, which many systems do not have.
"""

from __future__ import annotations

import asyncio
from collections import defaultdict
from collections.abc import Callable, Sequence

from splitbrain.harness.contracts._probe import Key, probed
from splitbrain.harness.contracts.operation import Type
from splitbrain.harness.contracts.optional_attributes import OfTarget, OfWorkload
from splitbrain.harness.running.execution._probes.clients import Ask, Clients, OnEvent
from splitbrain.harness.running.execution._probes.sending import Prober
from splitbrain.harness.running.planning._resolving.experiment import Experiment

_LOAD_SHARE, _REQUESTS_MIN, _REQUESTS_MAX = 0.1, 60, 300
"""The requests of one pass over the keys: a tenth of the load, but enough for 6 to 33 keys on three nodes."""

_REQUESTS_PER_PROBE = 3

_PAUSE_S = 1.0

_REPETITIONS_MAX = 3
"""The most times that the keys are counted again during the load. Random errors would cause that again and again."""

_Servers = dict[Key, dict[str, set[str]]]
"""For each key and kind of operation, the nodes that served it."""


class Baseline:
    """The number of `nodes` that serve each kind of operation on each of `keys`.

    It `is_known` without asking if there is only one node, or if the target declares that all serve everything.
    """

    def __init__(self, experiment: Experiment) -> None:
        workload, plan = probed(experiment.workload), experiment.plan
        self.prober = Prober(workload) if workload and workload.probe_keys() else None
        self.nodes = experiment.system.serving[: plan.concurrency]
        self.is_known = len(self.nodes) <= 1 or OfTarget(experiment.target).every_node_serves
        planned = OfWorkload(experiment.workload).rate * plan.time
        requests = min(max(_LOAD_SHARE * planned, _REQUESTS_MIN), _REQUESTS_MAX)
        keys_max = max(int(requests / _REQUESTS_PER_PROBE / max(len(self.nodes), 1)), 1)
        self.keys = self.prober.keys[:keys_max] if self.prober else ()
        self._counts: defaultdict[Key, dict[str, int]] = defaultdict(dict)

    def of_key(self, kind: str, key: Key) -> int | None:
        """Returns the nodes that served an operation on a key, or None if they were not counted."""
        return self._counts.get(key, {}).get(kind)

    def of_kind(self, kind: str) -> int:
        """Returns the nodes that served an operation on every key that was counted."""
        if self.is_known:
            return len(self.nodes)
        return min((counts[kind] for counts in self._counts.values() if kind in counts), default=0)

    async def measure(self, clients: Clients, on_event: OnEvent | None) -> None:
        async with clients.session(on_event) as ask:
            self._raise_to(await self._steady_servers(ask, self.keys))

    async def await_slow_nodes(self, clients: Clients, on_event: OnEvent | None, is_calm: Callable[[], bool]) -> None:
        """Counts again whenever more nodes serve, until all do or a fault begins. A slow node looks like a standby."""
        repetitions = 0
        while (keys := self._incomplete_keys()) and repetitions < _REPETITIONS_MAX:
            await asyncio.sleep(_PAUSE_S)
            if not is_calm():
                return
            async with clients.session(on_event) as ask:
                [(key, servers)] = (await self._servers(ask, keys[:1])).items()
                if is_calm() and any(len(nodes) > (self.of_key(kind, key) or 0) for kind, nodes in servers.items()):
                    repetitions += 1
                    steady = await self._steady_servers(ask, keys)
                    self._raise_to(steady if is_calm() else {})

    def _incomplete_keys(self) -> list[Key]:
        return [key for key in self.keys if min(self._counts[key].values(), default=0) < len(self.nodes)]

    async def _steady_servers(self, ask: Ask, keys: Sequence[Key]) -> _Servers:
        """Asks twice if a node fails, because a leader and its successor may both serve the same probe."""
        first = await self._servers(ask, keys[:1])
        if not all(first[keys[0]].values()):  # the system is still starting, or rejects the requests
            return {}
        first |= await self._servers(ask, keys[1:])
        if all(len(nodes) == len(self.nodes) for servers in first.values() for nodes in servers.values()):
            return first
        second = await self._servers(ask, keys)
        return {
            key: {kind: nodes & second[key].get(kind, set()) for kind, nodes in servers.items()}
            for key, servers in first.items()
        }

    async def _servers(self, ask: Ask, keys: Sequence[Key]) -> _Servers:
        assert self.prober, "there are keys"
        found: _Servers = {key: {} for key in keys}
        for key, exchanges in (await self.prober.survey(ask, dict.fromkeys(keys, self.nodes))).items():
            for kind, invoked, completed in exchanges:
                nodes = found[key].setdefault(kind, set())
                if completed.type is Type.OK:
                    nodes.add(str(invoked.node))
        return found

    def _raise_to(self, found: _Servers) -> None:
        for key, servers in found.items():
            for kind, nodes in servers.items():
                self._counts[key][kind] = max(len(nodes), self._counts[key].get(kind, 0))
