"""Counts the nodes that serve the probe after the faults, and compares them with the baseline."""

from __future__ import annotations

import asyncio
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from functools import cached_property
from itertools import compress, islice

from splitbrain.harness.contracts._probe import Key
from splitbrain.harness.contracts.history import History
from splitbrain.harness.contracts.operation import Operation, Type
from splitbrain.harness.judging._pass_rule import attempts, contention
from splitbrain.harness.judging._pass_rule.attempts import Attempt, Reply, function_of
from splitbrain.harness.judging._pass_rule.members import removed_nodes
from splitbrain.harness.judging._pass_rule.recovery import SHORTFALL, Shortfall
from splitbrain.harness.judging.answers import client_answers
from splitbrain.harness.running.execution._probes.baseline import Baseline
from splitbrain.harness.running.execution._probes.clients import Ask
from splitbrain.harness.running.execution._probes.recording import ProbeLog
from splitbrain.harness.running.execution._probes.sending import Exchange, Prober
from splitbrain.harness.running.execution._probes.waiting import Wait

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

    def to_repeat(self, node: str) -> list[Operation]:
        """Returns the failed operations that another whole probe would not get served.

        The probe no longer reaches the release of a lock that it has left held. Under a rate limit, its first
        operations use up what the later ones need.
        """
        return [
            op
            for kind, op in self._failed[node].items()
            if kind not in self._last_asked[node] or contention.is_rate_limit(self.failures[kind][node].error)
        ]


class Counting:
    """Probes the keys until one has a shortfall that outlasts `allowed_s`. `deadline` is that of `works-again`."""

    def __init__(
        self, baseline: Baseline, prober: Prober, log: ProbeLog, history: History, allowed_s: float, deadline: Wait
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
        answers = client_answers(history)
        self._worked = {answers.fs[f] for f in set(compress(answers.f, answers.served))}
        self.probed_keys = 0

    async def has_recovered(self, ask: Ask) -> bool:
        """Begins with one key alone, so that a system that is still down is not sent the others."""
        if not self._nodes:
            return True
        first, *others = self._first_nodes().items()
        whole = Wait.from_now(self._journal, 2 * self._allowed_s)  # a rate limit may delay each key anew
        for nodes_of in (dict([first]), dict(others)):
            for key, exchanges in (await self._prober.survey(ask, nodes_of)).items():
                tally = _Tally(key, self._log)
                tally.add(await self._without_excuse(ask, key, nodes_of[key], exchanges))
                is_settled = len(nodes_of[key]) < len(self._nodes) and exchanges and tally.first_failure_ns is None
                if not is_settled and self._is_short(tally):
                    if whole.left_s <= 0:
                        continue
                    if not await self._repeat(ask, tally):
                        return False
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
        repeated = [await self._prober.send(ask, node, op) for op in (tally.to_repeat(node) if may_repeat else ())]
        return repeated or await self._prober.probe(ask, node, tally.key)

    def _serves_all(self, tally: _Tally, node: str) -> bool:
        return bool(tally.serving) and all(node in nodes for nodes in tally.serving.values())

    def _is_short(self, tally: _Tally) -> bool:
        return not tally.serving or any(self._lacks_nodes(tally, kind) for kind in tally.serving)

    def _lacks_nodes(self, tally: _Tally, kind: str) -> bool:
        """An operation that has never worked already rules out a pass, so the run does not wait for it."""
        now = len(tally.serving[kind])
        if now == len(self._nodes) or function_of(kind) not in self._worked:
            return False
        return now < self._required(kind, tally.key) or bool(_timeouts(tally, kind))

    def _required(self, kind: str, key: Key) -> int:
        if self._baseline.is_known:
            return len(self._nodes)
        return max(self._before(kind, key) - len(self._removed), 1)

    def _before(self, kind: str, key: Key) -> int:
        """Returns the baseline. For a key without one, it is limited to the nodes that served it in the load."""
        if (counted := self._baseline.of_key(kind, key)) is not None:
            return counted
        servers = self._servers_in_load[kind, str(key)] | self._servers_in_load[kind, None]
        return min(len(servers), self._baseline.of_kind(kind))

    @cached_property
    def _servers_in_load(self) -> defaultdict[tuple[str, str | None], set[str]]:
        answers = client_answers(self._history)
        servers: defaultdict[tuple[str, str | None], set[str]] = defaultdict(set)
        for attempt in attempts.of_rows(self._history, compress(range(len(answers)), answers.served)):
            keys: Sequence[str | None] = attempt.keys or [None]
            for key in keys:
                servers[attempt.kind, key].add(attempt.node)
        return servers

    def _shortfall(self, tally: _Tally) -> Shortfall | None:
        """Describes the first operation of the probe that a node has failed, and that too few nodes serve."""
        kind = next((kind for kind in tally.serving if tally.failures[kind] and self._lacks_nodes(tally, kind)), None)
        if kind is None:
            return None
        now, before, required = len(tally.serving[kind]), self._before(kind, tally.key), self._required(kind, tally.key)
        failures = list(tally.failures[kind].values()) if now < required else _timeouts(tally, kind)
        former = self._servers_in_load[kind, str(tally.key)] | self._servers_in_load[kind, None]
        failures = [failure for failure in failures if failure.node in former] or failures
        last = max(failures, key=lambda failure: failure.invoked_ns)
        key = last.keys[0] if len(last.keys) == 1 else tally.key
        if now >= required:
            comparison = "no answer"
        elif before > now:
            comparison = f"{_nodes(before)} before, {now} now"
        else:
            comparison = f"served by {now} of {_nodes(len(self._nodes))}"
        return Shortfall(
            kind if key is None else f"{kind} of key {key}",
            comparison,
            function_of(kind),
            [failure.node for failure in failures],
            last.error,
            tally.first_failure_ns or last.invoked_ns,
            last.invoked_ns,
            has_worked=before > now or last.node in former or (self._baseline.is_known and now > 0),
            is_timeout=last.reply is Reply.TIMED_OUT,
        )


def _timeouts(tally: _Tally, kind: str) -> list[Attempt]:
    return [failure for failure in tally.failures[kind].values() if failure.reply is Reply.TIMED_OUT]


def _nodes(number: int) -> str:
    return "1 node" if number == 1 else f"{number} nodes"
