"""Counts the nodes that serve a workload's probe before and after the faults, and compares the counts."""

import asyncio
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import count, islice
from typing import NamedTuple

from splitbrain.harness.contracts.workload import FIRST_FRESH, Key, Workload, effects_of, probed
from splitbrain.harness.history.answers import client_answers
from splitbrain.harness.history.events import is_silence
from splitbrain.harness.history.history import History
from splitbrain.harness.history.operation import Operation, Type
from splitbrain.harness.plans.experiment import Experiment
from splitbrain.harness.recovery.clients import Ask, Clients, OnEvent, ProbeLog, Wait
from splitbrain.harness.verdicts import attempts
from splitbrain.harness.verdicts.attempts import Attempt, Reply, function_of, subject_of
from splitbrain.harness.verdicts.comparison import RecordedLoad
from splitbrain.harness.verdicts.failovers import removed_nodes
from splitbrain.harness.verdicts.recovery import SHORTFALL, Shortfall

# Counts the nodes that serve each operation of the probe on each key, before the faults.
#
# These probes are operations of the history. Outside it, they would need a spare key, which many systems do not have.

_LOAD_SHARE, _REQUESTS_MIN, _REQUESTS_MAX = 0.1, 60, 300
"""The requests of one pass over the keys: a tenth of the load, but enough for 6 to 33 keys on three nodes."""

_REQUESTS_PER_PROBE = 3

_BASELINE_PAUSE_S = 1.0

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
        self.is_known = len(self.nodes) <= 1 or experiment.target.every_node_serves
        planned = (experiment.workload.rate or 1) * plan.time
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
            await asyncio.sleep(_BASELINE_PAUSE_S)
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


# Sends a workload's probe to nodes.

_OPERATIONS_MAX = 20
"""Ends the probe of a plugin that would go on for ever."""


class Exchange(NamedTuple):
    kind: str
    invoked: Operation
    completed: Operation


class Prober:
    """Sends the probes of one run, whose values are unique."""

    def __init__(self, workload: Workload) -> None:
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
                if any(is_silence(end.type, end.error, end.time - invoked.time) for _, invoked, end in own):
                    return

        await asyncio.gather(*map(probe_keys, dict.fromkeys(node for nodes in nodes_of.values() for node in nodes)))
        return exchanges


# Counts the nodes that serve the probe after the faults, and compares them with the baseline.

_KEYS_MAX = 32
"""Keys without a baseline are probed up to this total. It covers the default keys of all but the shops."""

_FAILURES_READ = 200
"""The latest failures of the load, whose keys are probed first."""

_PAUSE_S, _PAUSE_S_MAX = 0.1, 5.0
"""The first and the longest pause before a probe is repeated. Each is twice as long as the one before."""

_LAST_CALL_S = 0.5
"""A pause ends this long before the deadline, so that a system which has recovered by then is seen to work in time."""


class _Tally:
    """The replies to the probes of one key, by kind of operation. A node that has served a kind once counts."""

    def __init__(self, key: Key, log: ProbeLog) -> None:
        self.key = key
        self.serving: dict[str, set[str]] = {}
        self.failures: defaultdict[str, dict[str, Attempt]] = defaultdict(dict)
        self.first_failure_ns: int | None = None
        self._log = log
        self._failed: defaultdict[str, dict[str, Operation]] = defaultdict(dict)
        self._last_asked: dict[str, set[str]] = {}

    def add(self, exchanges: Iterable[Exchange]) -> None:
        asked: defaultdict[str, set[str]] = defaultdict(set)
        for kind, invoked, completed in exchanges:
            attempt, is_served = self._log.result_of(completed)
            node = attempt.node
            asked[node].add(kind)
            serving = self.serving.setdefault(kind, set())
            if is_served:
                serving.add(node)
                self.failures[kind].pop(node, None)
                self._failed[node].pop(kind, None)
            elif node not in serving:
                self.failures[kind][node], self._failed[node][kind] = attempt, invoked
                self.first_failure_ns = self.first_failure_ns or attempt.invoked_ns
        self._last_asked |= asked

    def to_repeat(self, node: str, starved: Collection[str]) -> list[Operation]:
        """Returns the failed operations that another whole probe would not get served.

        The probe no longer reaches the release of a lock that it has left held. Under a rate limit, its first
        operations use up what the later ones need. A kind that the load has `starved` must succeed within a probe.
        """
        refused = {kind for kind in self._failed[node] if self.failures[kind][node].reply is Reply.FAILED}
        asked = self._last_asked.get(node, set()) - refused.difference(starved)
        return [op for kind, op in self._failed[node].items() if kind not in asked]


class Counting:
    """Probes the keys until one has a shortfall that outlasts `allowed_s`. `deadline` is that of `works-again`."""

    def __init__(
        self,
        baseline: Baseline,
        prober: Prober,
        log: ProbeLog,
        history: History,
        load: RecordedLoad,
        allowed_s: float,
        deadline: Wait,
    ) -> None:
        self._baseline = baseline
        self._prober = prober
        self._log = log
        self._history = history
        self._allowed_s = allowed_s
        self._deadline = deadline
        self._journal = deadline.journal
        self._removed = removed_nodes(history).intersection(baseline.nodes)
        self._nodes = [node for node in baseline.nodes if node not in self._removed]
        self._load = load
        self.probed_keys = 0

    async def has_recovered(self, ask: Ask) -> bool:
        """Begins with one key alone, so that a system that is still down is not sent the others.

        A rate limit may delay each key anew, so later keys are left out once the earlier ones have needed two waits.
        """
        if not self._nodes:
            return True
        first, *others = self._first_nodes().items()
        waited_s = 0.0
        for nodes_of in (dict([first]), dict(others)):
            for key, exchanges in (await self._prober.survey(ask, nodes_of)).items():
                tally = _Tally(key, self._log)
                tally.add(await self._without_excuse(ask, key, nodes_of[key], exchanges))
                is_settled = len(nodes_of[key]) < len(self._nodes) and exchanges and tally.first_failure_ns is None
                if not is_settled and self._is_short(tally):
                    if waited_s >= 2 * self._allowed_s:
                        continue
                    began_ns = self._journal.now()
                    if not await self._repeat(ask, tally):
                        return False
                    waited_s += (self._journal.now() - began_ns) / 1e9
                self.probed_keys += 1
        return True

    async def _without_excuse(
        self, ask: Ask, key: Key, nodes: Sequence[str], exchanges: list[Exchange]
    ) -> list[Exchange]:
        """Probes a key again if a refusal was justified, but need no longer be. Such a refusal shows little.

        That is so once the load's lock is released, or if another node has served the same operation.
        """
        results = [self._log.result_of(exchange.completed) for exchange in exchanges]
        refused = {attempt.kind for attempt, is_served in results if is_served and not attempt.is_ok}
        has_changed = any(attempt.is_ok and attempt.kind in refused for attempt, _ in results)
        for release in self._log.releases(key) if refused else ():
            has_changed |= await self._is_accepted(ask, release)
        return (await self._prober.survey(ask, {key: nodes}))[key] if has_changed else exchanges

    async def _is_accepted(self, ask: Ask, op: Operation) -> bool:
        """Tries one node after the other, because the key may have moved."""
        for node in self._nodes:
            if (await self._prober.send(ask, node, op)).completed.type is Type.OK:
                return True
        return False

    def _first_nodes(self) -> dict[Key, Sequence[str]]:
        """Returns the nodes that each key is sent to at first: all if it has a baseline, and otherwise one."""
        nodes_of: dict[Key, Sequence[str]] = dict.fromkeys(self._baseline.keys, self._nodes)
        if len(nodes_of) == len(self._prober.keys):
            return nodes_of
        by_name = {str(key): key for key in self._prober.keys}
        failed = ((by_name[key], node) for key, node in self._latest_failures() if key in by_name)
        in_turn = ((key, self._nodes[turn % len(self._nodes)]) for turn, key in enumerate(self._prober.keys))
        for key, node in (*failed, *islice(in_turn, _KEYS_MAX)):
            if len(nodes_of) < _KEYS_MAX and node in self._nodes:
                nodes_of.setdefault(key, [node])
        return nodes_of

    def _latest_failures(self) -> Iterator[tuple[str, str]]:
        """Yields the key and the node of each, the last first."""
        served = client_answers(self._history).served
        rows = islice((row for row in reversed(range(len(served))) if not served[row]), _FAILURES_READ)
        return ((key, failure.node) for failure in attempts.of_rows(self._history, rows) for key in failure.keys)

    async def _repeat(self, ask: Ask, tally: _Tally) -> bool:
        """Returns whether enough nodes come to serve the key in time. Records a shortfall that needed a pause."""
        wait, pause_s, turn = Wait.from_now(self._journal, self._allowed_s), _PAUSE_S, 0
        latest: Shortfall | None = None
        while True:
            is_last = wait.left_s <= 0
            for node in self._nodes:
                if self._is_short(tally) and not self._serves_all(tally, node):
                    tally.add(await self._ask_again(ask, tally, node, may_repeat=turn % 2 == 1))
            if (shortfall := self._shortfall(tally)) is None or is_last:
                break
            latest = shortfall
            ends_s = (left_s for left_s in (wait.left_s, self._deadline.left_s - _LAST_CALL_S) if left_s > 0)
            await asyncio.sleep(min([pause_s, *ends_s]))
            pause_s, turn = min(2 * pause_s, _PAUSE_S_MAX), turn + 1
        if recorded := shortfall or (latest and latest._replace(has_ended=True)):
            self._journal.mark(SHORTFALL, recorded._asdict())
        return shortfall is None

    async def _ask_again(self, ask: Ask, tally: _Tally, node: str, *, may_repeat: bool) -> list[Exchange]:
        failed = tally.to_repeat(node, self._load.starved) if may_repeat else ()
        repeated = [await self._prober.send(ask, node, op) for op in failed]
        return repeated or await self._prober.probe(ask, node, tally.key)

    def _serves_all(self, tally: _Tally, node: str) -> bool:
        return bool(tally.serving) and all(node in nodes for nodes in tally.serving.values())

    def _is_short(self, tally: _Tally) -> bool:
        return not tally.serving or any(self._lacks_nodes(tally, kind) for kind in tally.serving)

    def _lacks_nodes(self, tally: _Tally, kind: str) -> bool:
        """An operation that has never worked already rules out a pass, so the run does not wait for it."""
        now = len(tally.serving[kind])
        if now == len(self._nodes) or function_of(kind) not in self._load.worked:
            return False
        return now < self._required(kind, tally.key) or bool(_timeouts(tally, kind))

    def _required(self, kind: str, key: Key) -> int:
        return max(self._before(kind, key) - len(self._removed), 1)

    def _before(self, kind: str, key: Key) -> int:
        """Returns the baseline, or 0 if the key has none."""
        return len(self._baseline.nodes) if self._baseline.is_known else self._baseline.of_key(kind, key) or 0

    def _shortfall(self, tally: _Tally) -> Shortfall | None:
        """Describes the first operation of the probe that a node has failed, and that too few nodes serve."""
        kind = next((kind for kind in tally.serving if tally.failures[kind] and self._lacks_nodes(tally, kind)), None)
        if kind is None:
            return None
        now, before, required = len(tally.serving[kind]), self._before(kind, tally.key), self._required(kind, tally.key)
        failures = list(tally.failures[kind].values()) if now < required else _timeouts(tally, kind)
        last = max(failures, key=lambda failure: failure.invoked_ns)
        key = last.keys[0] if len(last.keys) == 1 else tally.key
        since_ns = tally.first_failure_ns or last.invoked_ns
        if now >= required:
            comparison = "no answer"
        elif before > now:
            comparison = f"{_nodes(before)} before, {now} now"
        else:
            comparison = f"served by {now} of {_nodes(len(self._nodes))}"
        return Shortfall(
            kind if key is None else f"{kind} of key {key}",
            comparison,
            kind,
            [failure.node for failure in failures],
            last.error,
            since_ns,
            last.invoked_ns,
            counts={failure.node: (1, 1) for failure in failures},
            lasted_ns=last.invoked_ns - since_ns,
            keys=last.keys,
            is_timeout=last.reply is Reply.TIMED_OUT,
        )


def _timeouts(tally: _Tally, kind: str) -> list[Attempt]:
    return [failure for failure in tally.failures[kind].values() if failure.reply is Reply.TIMED_OUT]


def _nodes(number: int) -> str:
    return "1 node" if number == 1 else f"{number} nodes"
