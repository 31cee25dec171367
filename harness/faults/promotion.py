"""The manual failover, in which the harness acts as the operator and promotes the most advanced standby."""

import asyncio
import json
from collections import Counter
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from typing import NamedTuple

from splitbrain.harness.basics.errors import NodeError
from splitbrain.harness.basics.text import name_list
from splitbrain.harness.contracts.client import Client, Failed, Indeterminate
from splitbrain.harness.contracts.cluster import RETIRED, Cluster, held_nodes
from splitbrain.harness.contracts.nemesis import LED
from splitbrain.harness.contracts.protocol import PERMITTED_LOSS
from splitbrain.harness.contracts.target import AskPosition, OperatorCommand, Position, Rejoin
from splitbrain.harness.faults.injector import InForce
from splitbrain.harness.faults.primaries import PrimaryWatch
from splitbrain.harness.history.history import History
from splitbrain.harness.history.operation import writing_steps
from splitbrain.harness.impact.writes import writes_of
from splitbrain.harness.interpreter.direct_reads import client_of, copies_of, node_of, read_copy, readers_of, reads_of
from splitbrain.harness.interpreter.journal import Journal
from splitbrain.harness.plans.experiment import Experiment
from splitbrain.harness.verdicts.attempts import TXN
from splitbrain.harness.verdicts.failovers import RETIREMENT

# Finds out how far each standby has come, so that a promotion can choose the one with the most writes.
#
# A standby may confirm a commit long before its queries show it, so the server is asked what it has received. The
# writes that a standby shows are counted only if the servers do not say.

_POLL_S = 0.1

_STUCK_S = 10.0
"""A standby whose backlog has not changed for this long is taken to be stopped, or to lag on purpose."""


@dataclass(frozen=True, slots=True)
class Standbys:
    """The `progress` of each standby that has answered. An `unknown` one may have more writes than any of them."""

    progress: Mapping[str, int]
    unknown: Collection[str] = ()


async def examine_standbys(
    experiment: Experiment, cluster: Cluster, history: History, nodes: Collection[str], running: Collection[str]
) -> Standbys:
    """Compares those `nodes` that hold a copy. A single standby leaves no choice, and is not examined."""
    questions, readers = _questions(experiment, cluster), _readers(experiment, cluster, history)
    standbys = [node for node in nodes if node in (questions or readers)]
    if len(standbys) < 2:
        return Standbys({})
    timeout_s = experiment.plan.timeout
    received = await _received({node: questions[node] for node in standbys if node in running and questions}, timeout_s)
    readable = {node: readers[node] for node in standbys if node in running and node in readers}
    progress = received or await _visible_writes(readable, history, timeout_s)
    known = received if questions else progress
    return Standbys(progress, [node for node in standbys if node not in known])


async def catch_up(experiment: Experiment, cluster: Cluster, node: str, limit_s: float) -> bool:
    """Waits while a standby applies what it has received. Returns False if it still reports a backlog."""
    ask, clock = _questions(experiment, cluster).get(node), asyncio.get_running_loop().time
    began_s = changed_s = clock()
    backlog = 0
    while ask and (position := await _answer(ask, experiment.plan.timeout)):
        if position.backlog != backlog:
            backlog, changed_s = position.backlog, clock()
        if not backlog or clock() >= min(changed_s + _STUCK_S, began_s + limit_s):
            break
        await asyncio.sleep(_POLL_S)
    return not backlog


def _questions(experiment: Experiment, cluster: Cluster) -> Mapping[str, AskPosition]:
    return experiment.target.positions(cluster)


async def _received(questions: Mapping[str, AskPosition], timeout_s: float) -> dict[str, int]:
    """Returns the position of each standby that states one, or nothing if the positions cannot be compared."""
    answers = await asyncio.gather(*(_answer(ask, timeout_s) for ask in questions.values()))
    positions = {node: position for node, position in zip(questions, answers, strict=True) if position}
    logs = {position.log for position in positions.values()}
    return {node: position.received for node, position in positions.items()} if len(logs) == 1 else {}


async def _answer(ask: AskPosition, timeout_s: float) -> Position | None:
    with suppress(TimeoutError):
        return await asyncio.wait_for(ask(), timeout_s)
    return None


def _readers(experiment: Experiment, cluster: Cluster, history: History) -> Mapping[str, Callable[[], Client]]:
    """Returns a reader for each node's copy."""
    if copies := copies_of(experiment, cluster):
        return {node_of(server): make for server, make in readers_of(experiment, copies, history).items()}
    serving = experiment.system.serving if experiment.load.has_clients else ()
    return {node: partial(client_of, experiment, cluster, node) for node in serving}


async def _visible_writes(
    readers: Mapping[str, Callable[[], Client]], history: History, timeout_s: float
) -> dict[str, int]:
    """Returns the number of writes that each standby shows, unless it cannot be read."""
    reads, places = dict(reads_of(history)), dict(_places_of_values(history))
    copies = await asyncio.gather(*(read_copy(make, reads, timeout_s) for make in readers.values()))
    answers = zip(readers, copies, strict=True)
    return {node: _writes_in(copy, places) for node, copy in answers if not isinstance(copy, str)}


def _writes_in(copy: Mapping[str, str], places: Mapping[tuple[str, str], int]) -> int:
    """A list has one element for each write. A single value stands for all writes of its key up to its own."""
    writes = 0
    for entry, text in copy.items():
        value = json.loads(text)
        writes += len(value) if isinstance(value, list) else places.get((entry, text), 0)
    return writes


def _places_of_values(history: History) -> Iterator[tuple[tuple[str, str], int]]:
    """Yields each entry and value that a client has written, with the number of writes to that entry until then."""
    counts = Counter[str]()
    for write in sorted(writes_of(history), key=lambda write: write.completed_ns or write.invoked_ns):
        op = history[write.row]
        steps = writing_steps(op.value) if op.f == TXN else [(op.f, op.key, op.value[1] if op.f == "cas" else op.value)]
        for _, key, value in steps:
            entry = f"key {key}"
            counts[entry] += 1
            yield (entry, json.dumps(value, sort_keys=True)), counts[entry]


# What an operator does in a manual failover: promote a standby, retire the old primary, and let it rejoin.
#
# A retired node is stopped, and no heal, watchdog or restart policy starts it again. The history has the marker
# `retirement` (see `harness.verdicts.failovers`).

VACANCY = "vacancy"
"""The marker of a promotion after the faults. It has the node that was `promoted_on`, or the `problem`."""

_REJOIN_S_MAX = 60.0
"""The time in which `rejoin` must succeed. It is part of a heal, which may take two minutes."""

_RETRY_S = 0.5


class _Promotion(NamedTuple):
    """A command that was to replace the `stricken` primaries during a fault.

    `permitted_loss` is the marker that excuses lost writes, if the standby may have been chosen wrongly, or too early.
    """

    fault: str
    standby: str
    stricken: Sequence[str]
    permitted_loss: dict[str, object] | None


class Operator:
    def __init__(
        self, experiment: Experiment, cluster: Cluster, in_force: InForce, watch: PrimaryWatch, journal: Journal
    ) -> None:
        self._experiment = experiment
        self._system = experiment.system
        self._target = experiment.target
        self._watch = watch
        self._cluster = cluster
        self._in_force = in_force
        self._journal = journal
        self._retired_during: dict[str, list[str]] = {}
        """The nodes that were retired during each fault that is still active."""
        self._in_doubt: _Promotion | None = None
        """The latest command that has failed. It may have taken effect, as when a crash came just before its reply."""

    async def promote(
        self, fault: str, hit: Collection[str], primaries: Sequence[str], limit_s: float
    ) -> dict[str, str]:
        """Replaces those of `primaries` that a fault has `hit`, and returns what the history records about that."""
        stricken = self._stricken(fault, hit, primaries)
        if primaries and not stricken:
            return {"problem": "no standby was promoted, because the fault spared the primary: aim it at `one_primary`"}
        return await self._replace(fault, stricken, primaries, limit_s)

    async def fill_vacancy(self, restarted: Collection[str], limit_s: float) -> None:
        """Promotes a standby if the primary is one of the `restarted` nodes, and no node claims the role any more.

        A server may restart read-only by design. One that gives up its role after a mere pause or partition has a
        defect, which its replacement would hide.
        """
        primaries = list(self._watch.primaries)
        has_restarted = any(node in restarted for node in primaries)
        if not has_restarted or self._in_force.retired or await self._watch.report():
            return
        details = await self._replace(VACANCY, primaries, primaries, limit_s)
        self._journal.mark(VACANCY, details)
        await self._watch.ask()
        await self.after_heal(VACANCY)

    async def _replace(
        self, fault: str, stricken: Sequence[str], primaries: Sequence[str], limit_s: float
    ) -> dict[str, str]:
        command = self._target.promotion
        assert command is not None, "only called for a target that has the command"
        candidates, began_ns = self._candidates(command, primaries), self._journal.now()
        running = self._in_force.running(candidates)
        if not running:
            return {"problem": "no node that could run the promotion was up"}
        standbys = await self._examined(command, candidates, primaries)
        progress, connected = standbys.progress, self._in_force.connected(running)
        standby = max(running, key=lambda node: (progress.get(node, -1), node in connected, node not in primaries))
        doubt = ""
        if unknown := [node for node in standbys.unknown if node != standby]:
            doubt = f"{standby} was promoted although {name_list(unknown)} may have received more writes"
        if not await catch_up(self._experiment, self._cluster, standby, limit_s):
            doubt = f"{standby} was promoted before it had applied all writes that it had received"
        promotion = _Promotion(fault, standby, stricken, {"since_ns": began_ns, "why": doubt} if doubt else None)
        try:
            async with asyncio.timeout(limit_s):
                await command.run(self._cluster, standby)
        except (Failed, Indeterminate, NodeError, TimeoutError) as problem:
            self._in_doubt = None if standby in primaries else promotion
            if not await self._has_taken_over(self._in_doubt):
                return {"problem": f"the promotion on {standby} failed: {_text(problem)}"}
        await self._complete(promotion)
        return {"promoted_on": standby}

    async def _has_taken_over(self, promotion: _Promotion | None) -> bool:
        if promotion is None:
            return False
        await self._watch.ask()
        return promotion.standby in self._watch.primaries

    async def _complete(self, promotion: _Promotion) -> None:
        """Retires the primaries that a standby has replaced."""
        self._in_doubt = None
        if promotion.permitted_loss:
            self._journal.mark(PERMITTED_LOSS, promotion.permitted_loss)
        for node in (node for node in promotion.stricken if node != promotion.standby):
            self._retired_during.setdefault(promotion.fault, []).append(node)
            await self._retire(node, promotion.standby)

    async def after_heal(self, fault: str) -> None:
        """Lets the nodes rejoin that were retired during a fault, if the target has a command for that.

        The heal may also show that a failed promotion took effect after all.
        """
        if (doubtful := self._in_doubt) and await self._has_taken_over(doubtful) and self._in_doubt is doubtful:
            is_still_active = doubtful.fault in self._in_force.faults
            await self._complete(doubtful if is_still_active else doubtful._replace(fault=fault))
        for node in self._retired_during.pop(fault, ()):
            if self._target.rejoin:
                await self._rejoin(node, self._target.rejoin)

    def _candidates(self, command: OperatorCommand, primaries: Sequence[str]) -> Sequence[str]:
        """Returns the nodes that may run the command, whether or not they are up."""
        system = self._system
        if command.on not in ("", *LED):
            nodes = system.select([command.on])
        else:
            peers = [peer for node in primaries for peer in system.roles[system.node(node).role]]
            nodes = [*peers, *system.serving]
        return [node for node in dict.fromkeys(nodes) if node not in self._in_force.retired]

    async def _examined(
        self, command: OperatorCommand, candidates: Sequence[str], primaries: Sequence[str]
    ) -> Standbys:
        """A standby that serves no client may still have confirmed a commit. The user may limit the choice."""
        others = _questions(self._experiment, self._cluster) if command.on in ("", *LED) else ()
        holders = dict.fromkeys([*candidates, *others])
        standbys = [node for node in holders if node not in primaries and node not in self._in_force.retired]
        running = self._in_force.running(standbys)
        history = History(self._journal.recorder.history())
        return await examine_standbys(self._experiment, self._cluster, history, standbys, running)

    def _stricken(self, fault: str, hit: Collection[str], primaries: Sequence[str]) -> list[str]:
        """A partition hits the nodes on both sides, but an operator replaces only a primary that is cut off."""
        spared = self._in_force.connected(primaries) if self._in_force.impact(fault).drops else ()
        return [node for node in primaries if node in hit and node not in spared]

    async def _retire(self, node: str, successor: str) -> None:
        self._in_force.retire(node, successor)
        held_nodes(self._cluster).setdefault(RETIRED, []).append(node)
        self._journal.mark(RETIREMENT, {"successor": successor}, node)
        await self._stop(node)

    async def _rejoin(self, node: str, rejoin: Rejoin) -> None:
        if problem := await self._start_as_standby(node, rejoin):
            self._journal.mark(RETIREMENT, {"problem": problem}, node)
            await self._stop(node)
            return
        held_nodes(self._cluster)[RETIRED].remove(node)
        self._in_force.reinstate(node)
        self._journal.mark(RETIREMENT, {"rejoined": True}, node)

    async def _start_as_standby(self, node: str, rejoin: Rejoin) -> str:
        """Starts a node, which the clients cannot reach yet, and repeats the command. Returns its last error."""
        holding = held_nodes(self._cluster)
        if any(node in holding[holder] for holder in holding.keys() - {RETIRED}):
            return "another fault still kept it down"
        problem = _text(TimeoutError())
        try:
            async with asyncio.timeout(_REJOIN_S_MAX):
                if self._cluster.processes is not None:
                    await self._cluster.processes.start([node])
                while problem := await self._attempt(node, rejoin):  # noqa: ASYNC110 - it is a retry
                    await asyncio.sleep(_RETRY_S)
        except NodeError as failed_start:
            return _text(failed_start)
        except TimeoutError:
            return problem
        return ""

    async def _attempt(self, node: str, rejoin: Rejoin) -> str:
        """Returns the error of the command, or "" if it has worked. Some programs exit with 0 after an error.

        The node follows the reported primary, because a promotion may choose another node than the one that ran it.
        """
        reported = self._watch.primaries
        is_reported = len(reported) == 1 and node not in reported
        try:
            await rejoin(self._cluster, node, reported[0] if is_reported else self._in_force.retired[node])
        except (Failed, Indeterminate, NodeError, OSError) as problem:
            return _text(problem)
        is_primary = is_reported and node in await self._watch.report()
        return "the command ended, but the node still acts as the primary" if is_primary else ""

    async def _stop(self, node: str) -> None:
        if self._cluster.processes is not None:
            async with self._in_force.restarting(node):
                with suppress(NodeError):  # the clients cannot reach the node anyway
                    await self._cluster.processes.kill([node])


def _text(problem: Exception) -> str:
    error = getattr(problem, "error", None)
    return str(error.get("text", error)) if isinstance(error, dict) else str(problem) or "it did not end in time"
