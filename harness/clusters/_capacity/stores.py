"""The virtual CPUs of Python stores. A message waits for its turn and for its price, and is then handled."""

from __future__ import annotations

from collections import Counter, defaultdict, deque
from collections.abc import Mapping
from typing import Any

from splitbrain.harness.clusters.sim.loop import SECOND_NS, Timer
from splitbrain.harness.clusters.sim.machine import Machine, Process
from splitbrain.harness.contracts.dependencies import CLIENTS, Dependency
from splitbrain.harness.node import Body
from splitbrain.harness.node.errors import TEMPORARILY_UNAVAILABLE

_REJECTION_WORK = 0.05
"""The work of a rejection, in messages. It is the same as for real programs."""


class Cpus:
    """The CPUs of a cluster's machines, and the counts of the requests between them."""

    def __init__(self, machines: Mapping[str, Machine]) -> None:
        self._machines = machines
        self._counts: dict[Dependency, dict[str, Counter[str]]] = defaultdict(lambda: defaultdict(Counter))
        self._cpus: dict[str, Cpu] = {}

    def set_rates(self, rates: Mapping[str, float | None]) -> dict[str, int]:
        """See `harness.clusters._capacity.limits.SetRates`. Until the first call, messages bypass the CPUs."""
        for name, machine in self._machines.items():
            self._cpus[name] = machine.cpu = self._cpus.get(name) or Cpu(machine, self)
        for name, rate in rates.items():
            self._cpus[name].set_rate(rate)
        return {name: self._cpus[name].busy_ns.total() for name in rates}

    def traffic(self) -> dict[str, Any]:
        """See `harness.contracts._abilities.capacity.ProvidesCapacity`."""
        dependencies = [
            {"caller": caller, "callee": callee} | {name: dict(by_second) for name, by_second in counts.items()}
            for (caller, callee), counts in sorted(self._counts.items())
        ]
        busy_ns = {name: dict(cpu.busy_ns) for name, cpu in self._cpus.items() if cpu.busy_ns}
        return {"origin_ns": 0, "dependencies": dependencies, "busy_ns": busy_ns}

    def count(self, what: str, caller: str, callee: Machine) -> None:
        dependency = caller if caller in self._machines else CLIENTS, callee.name
        self._counts[dependency][what][str(callee.root.now_ns // SECOND_NS)] += 1

    def has_given_up(self, caller: str, callee: Machine, request_id: object) -> bool:
        if caller not in self._machines:
            return caller not in callee.connections
        process = self._machines[caller].process
        return not (process and process.node and request_id in process.node._replies)


class Cpu:
    """The CPU of one machine. Its timer runs on the node's own loop, so it stops when the node is paused or killed."""

    def __init__(self, machine: Machine, cpus: Cpus) -> None:
        self.busy_ns: Counter[str] = Counter()
        self._machine = machine
        self._cpus = cpus
        self._message_ns = 0.0
        self._process: Process | None = None
        self._waiting: deque[tuple[str, Body]] = deque()
        self._timer: Timer | None = None
        self._began_ns = 0
        self._work = 0.0
        """The work that the first message still needed at `_began_ns`."""
        self._rejections = 0
        """The rejections that have paid in full. Each lets a later message pay only for a rejection."""

    def set_rate(self, rate: float | None) -> None:
        self._stop()
        self._message_ns = SECOND_NS / rate if rate else 0.0
        if self._waiting:
            self._start()

    def receive(self, process: Process, source: str, body: Body) -> None:
        if not process.alive:
            return
        if body.get("in_reply_to") is None:
            self._cpus.count("sent", source, self._machine)
        if process is not self._process:
            self._stop()
            self._waiting.clear()
            self._process = process
        self._waiting.append((source, body))
        if len(self._waiting) == 1:
            self._take_next()

    def note_sent(self, dest: str, body: Body) -> None:
        if (request_id := body.get("in_reply_to")) is None:
            return
        if body.get("type") == "error" and body.get("code") == TEMPORARILY_UNAVAILABLE:
            self._rejections += bool(self._message_ns)
            self._cpus.count("rejected", dest, self._machine)
            return
        self._cpus.count("answered", dest, self._machine)
        if self._cpus.has_given_up(dest, self._machine, request_id):
            self._cpus.count("late", dest, self._machine)

    def _take_next(self) -> None:
        self._work = _REJECTION_WORK if self._rejections else 1.0
        self._rejections = max(self._rejections - 1, 0)
        self._start()

    def _start(self) -> None:
        assert self._process is not None, "a message is waiting"
        self._began_ns = self._machine.root.now_ns
        self._timer = self._process.loop.call_at_ns(self._due_ns, self._finish, self._process)

    @property
    def _due_ns(self) -> int:
        return self._began_ns + round(self._work * self._message_ns)

    def _stop(self) -> None:
        """Accounts for the work since `_start`."""
        if self._timer is None:
            return
        self._timer.cancel()
        self._timer = None
        at_ns, end_ns = self._began_ns, min(self._machine.root.now_ns, self._due_ns)
        while at_ns < end_ns:
            spent_ns = min(end_ns - at_ns, SECOND_NS - at_ns % SECOND_NS)
            self.busy_ns[str(at_ns // SECOND_NS)] += spent_ns
            self._work -= spent_ns / self._message_ns
            at_ns += spent_ns

    def _finish(self, process: Process) -> None:
        self._stop()
        source, body = self._waiting.popleft()
        if process.node is not None:
            process.loop.enter(process.node.receive, source, body)
        if self._waiting:
            self._take_next()
