"""The later rounds of probes: the nodes and keys that have not been seen to serve (see `_pass_rule.breadth`)."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection

from splitbrain.harness.contracts._data_effects import READ, EffectOf
from splitbrain.harness.contracts.observations import PROBE
from splitbrain.harness.contracts.operation import Operation, Type
from splitbrain.harness.judging._pass_rule.attempts import (
    Attempt,
    Scope,
    effect_of_kind,
    function_of,
    of_probe,
)
from splitbrain.harness.judging._pass_rule.breadth import RELAPSE, SOUGHT, TRIAL, Breadth
from splitbrain.harness.running.execution._probes.agenda import DETOURS_MAX, Agenda, Worth, marker_value
from splitbrain.harness.running.execution.journal import Journal

_KEYS_MAX = 64
"""The number of pairs of a kind and a key that are probed. It covers the default workload's 3 kinds on 20 keys."""

_WAITING_NS_MAX = 100_000_000_000
"""The time after which a round that refusals have held up begins no further key, so that the last can end in time."""


class Doubts(Agenda):
    """Probes the kinds of operation, and then their keys, until no doubt is left or a loss has outlasted the deadline.

    `blocking` are the functions that may wait for another client indefinitely. If there are `relapsed` scopes, only
    those are probed.
    """

    def __init__(
        self,
        breadth: Breadth,
        blocking: Collection[str],
        journal: Journal,
        effect_of: EffectOf,
        deadline_ns: int,
        refusal_ns: int,
        relapsed: Collection[Scope] = (),
    ) -> None:
        super().__init__(journal, effect_of, deadline_ns, refusal_ns)
        self._breadth = breadth
        self._blocking = blocking
        scopes = [scope for scope in breadth.places if not relapsed or scope in relapsed]
        self._follows_relapse = bool(relapsed)
        keyed = [scope for scope in reversed(scopes) if scope.key is not None and breadth.doubted(scope)]
        self._kinds = [scope for scope in scopes if scope.key is None]
        self._keyed = sorted(keyed, key=self._failures, reverse=True)[:_KEYS_MAX]
        self._detours = Counter[tuple[Scope, str]]()
        self._vain_searches = Counter[str]()
        self._first_refusal_ns: int | None = None
        self._purposes: dict[str, list[Scope]] = {}
        self._choose_goals()

    def nodes(self) -> set[str]:
        return set(self._goals)

    def worth(self, at: str, op: Operation) -> Worth:
        kind, keys = self._subject_of(op)
        if self._must_prepare(at):
            return Worth.IDEAL if (effect_of_kind(kind) is READ) == (at not in self._needing_load) else Worth.USELESS
        if not _matching(self._goals.get(at, ()), kind, keys):
            return Worth.USELESS
        is_outdated = at in self._needing_value and str(op.key) != str(self.preparations[at].key)
        return Worth.USEFUL if is_outdated else Worth.IDEAL

    def take(self, event: Operation) -> None:
        if event.type is Type.INVOKE:  # the reply of another node may change the goals before this probe ends
            at = str(event.node)
            self._purposes[at] = [] if self._must_prepare(at) else self._goals.get(at, [])
        super().take(event)

    def _seeks_any_key(self, at: str, op: Operation) -> bool:
        return Scope(op.f) in self._goals.get(at, ())

    def _complete(self, at: str, invoked: Operation, event: Operation, *, is_unjustified: bool) -> None:
        kind, keys = self._subject_of(invoked)
        goals = self._purposes.pop(at)
        sought = _matching(goals, kind, keys)
        value = marker_value(invoked, event, kind, is_unjustified=is_unjustified)
        value |= {"kind": kind, "keys": keys, SOUGHT: [scope.key for scope in sought]}
        if Scope(kind) in self._breadth.trials:
            value |= {TRIAL: True, "type": event.type.label}
        if self._follows_relapse:
            value[RELAPSE] = True
        self._journal.mark(PROBE, value, at)
        marker = event._replace(f=PROBE, value=value)
        self._breadth.add_probe(marker)
        self._limit_waiting(of_probe(marker))
        self.preparations.pop(at, None)
        if not goals:
            self.preparations[at] = invoked
        elif sought:
            self._vain_searches[at] = 0
        else:
            self._detours.update((scope, at) for scope in goals)
            self._vain_searches[at] += not any(map(self._is_pursued, goals))
        for scope in sought:
            self._detours[scope, at] = 0
            failed = self._breadth.place(scope, at).failed_probes
            if failed and not self._breadth.is_on_trial(scope, at):
                self._pause(at, event.time, len(failed) - 1)
        self._choose_goals()

    def _limit_waiting(self, probe: Attempt) -> None:
        """Gives up the keys that have not failed yet, if a rate limit lets too few probes through."""
        if self._first_refusal_ns is None:
            self._first_refusal_ns = probe.invoked_ns if self._refusal_ns and probe.is_refusal else None
        elif probe.completed_ns - self._first_refusal_ns > _WAITING_NS_MAX:
            self._keyed = list(filter(self._has_failed_probes, self._keyed))

    def _must_prepare(self, at: str) -> bool:
        return at in self._needing_load | self._needing_value and at not in self.preparations

    def _choose_goals(self) -> None:
        places = self._next_places()
        self._needing_load = {node for scope, node in places if self._breadth.place(scope, node).needs_load}
        self._needing_value = {node for scope, node in places if self._needs_value(scope)}
        self._goals: dict[str, list[Scope]] = {}
        for scope, node in places:
            self._goals.setdefault(node, []).append(scope)
        for node in self.preparations.keys() - self._needing_load - self._needing_value:
            del self.preparations[node]  # it would be stale by the node's next turn

    def _needs_value(self, scope: Scope) -> bool:
        """Returns whether a client must read first, because its compare-and-set would fail with an outdated value."""
        return scope.kind == "cas" and scope in self._breadth.trials and self._has_failed_probes(scope)

    def _next_places(self) -> list[tuple[Scope, str]]:
        """Returns what to probe next. A scope that fails gets all probes, so that its loss is proved in time."""
        self._kinds = [scope for scope in self._kinds if self._breadth.doubted(scope)]
        self._keyed = [scope for scope in self._keyed if self._breadth.doubted(scope)]
        for scopes in (self._kinds, self._keyed):
            places = []
            for scope in scopes:
                nodes = [node for node in self._breadth.doubted(scope) if self._is_open(scope, node)]
                if not nodes and self._breadth.loss(scope):
                    return []
                if nodes and self._has_failed_probes(scope):
                    return [(scope, node) for node in nodes]
                if nodes:
                    places.append((scope, self._most_telling(scope, nodes)))
            if places:
                return places
        return []

    def _most_telling(self, scope: Scope, nodes: list[str]) -> str:
        """Prefers a node that serves the kind of operation, then one on which the scope or anything has failed."""
        serving = [node for node in nodes if self._breadth.serves(Scope(scope.kind), node)]

        def suspicion(node: str) -> tuple[int, int]:
            return self._breadth.place(scope, node).failures, self._breadth.last_failure_ns.get(node, -1)

        return max(serving or nodes, key=suspicion)

    def _is_open(self, scope: Scope, node: str) -> bool:
        """Returns whether the workload may still offer the node a probe, and another failure would add anything."""
        place = self._breadth.place(scope, node)
        if place.hangs and function_of(scope.kind) in self._blocking:
            return False
        if self._detours[scope, node] >= DETOURS_MAX:
            return False
        if self._breadth.is_on_trial(scope, node):
            return True
        if not self._is_pursued(scope):  # the key may be retired, so it gets one search, and another for each failure
            return self._vain_searches[node] <= place.failures
        return not self._has_had_its_time([of_probe(marker) for marker in place.failed_probes])

    def _is_pursued(self, scope: Scope) -> bool:
        """Returns whether a scope is worth many detours: a whole kind, or a key on which a probe has failed."""
        return scope.key is None or self._has_failed_probes(scope)

    def _has_failed_probes(self, scope: Scope) -> bool:
        return any(place.failed_probes for place in self._breadth.places[scope].values())

    def _failures(self, scope: Scope) -> int:
        """Returns the recent failures of a scope, except on nodes that have never answered its kind of operation."""
        places, kind = self._breadth.places[scope].items(), Scope(scope.kind)
        return sum(place.failures for node, place in places if self._breadth.place(kind, node).answered_ns >= 0)


def _matching(scopes: Collection[Scope], kind: str, keys: Collection[str]) -> list[Scope]:
    return [scope for scope in scopes if scope.kind == kind and (scope.key is None or scope.key in keys)]
