"""Examines the primary that has taken over, because its data decides which writes were lost.

The clients' final reads may all have gone elsewhere: to a deposed primary that still serves, or to a proxy. They are
then repeated on the successor's own copy (see `harness.judging._impact.survivors`).
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Collection, Sequence
from contextlib import suppress

from splitbrain.harness._core import Recorder
from splitbrain.harness.contracts._copies import ConfinesClients
from splitbrain.harness.contracts._load.arrivals import STAND_INS
from splitbrain.harness.contracts._replies import OfClient
from splitbrain.harness.contracts.client import Client
from splitbrain.harness.contracts.generators import Context, Generator, clients, nemesis, phases, sleep
from splitbrain.harness.contracts.generators.protocol import Liftable
from splitbrain.harness.contracts.history import History
from splitbrain.harness.contracts.observations import PROBE_TIMEOUT_S
from splitbrain.harness.contracts.operation import Operation, Type
from splitbrain.harness.judging._impact.survivors import EXAMINATION, answered_final_reads, survivors
from splitbrain.harness.judging._pass_rule.members import retirements
from splitbrain.harness.running.execution._loads.commands.generators import Until
from splitbrain.harness.running.execution._loads.load import HARNESS, Stage
from splitbrain.harness.running.execution._observing.copies import copies_of, readers_of
from splitbrain.harness.running.execution._observing.reading import node_of, stored_key
from splitbrain.harness.running.execution._probes.resuming import Deferred
from splitbrain.harness.running.execution._settling import patience_s, time_for_replicas_s
from splitbrain.harness.running.execution.interpreter import interpret

_PAUSE_S, _PAUSE_S_MAX = 0.5, 8.0
"""The pauses between questions double, because a primary that never steps down pays for each question."""

_READING_S_MAX = 60.0
"""The time for the reads. A copy that has not answered by then leaves the losses unmeasured."""


class SurvivingPrimary:
    def __init__(self, stage: Stage) -> None:
        self._stage = stage
        self._watch = stage.takeovers.watch
        self._examining: asyncio.Task[None] | None = None

    def phase(self) -> Generator:
        """Returns the phase that follows the final reads. It is empty unless there is something to examine."""
        return Deferred(self._if_needed)

    def follow(self, op: Operation) -> None:
        """Handles an operation of the harness's own thread."""
        if op.f == EXAMINATION:
            self._examining = self._stage.spawn(self._examine())

    def _if_needed(self, _: Context) -> Liftable:
        if self._watch.is_asking_finally:
            answered = Until(lambda: not self._watch.is_asking_finally, sleep(_READING_S_MAX))
            return phases(answered, Deferred(self._if_needed))
        if not (self._watch.rivals or self._unread()):
            return None
        limit_s = patience_s(self._stage.experiment) + 2 * _READING_S_MAX
        finished = Until(lambda: bool(self._examining and self._examining.done()), sleep(limit_s))
        return phases(nemesis(HARNESS, Operation(EXAMINATION)), finished)

    async def _examine(self) -> None:
        await self._await_abdication()
        with suppress(TimeoutError):
            async with asyncio.timeout(_READING_S_MAX):
                for node, make, reads in self._unread():
                    await self._read(node, make, reads)

    async def _await_abdication(self) -> None:
        """Gives a deposed primary the time to recover, in which a failover manager demotes it."""
        clock, pause_s = asyncio.get_running_loop().time, _PAUSE_S
        until_s = clock() + time_for_replicas_s(self._stage.experiment, self._history())
        if self._watch.rivals:
            await self._watch.ask()
        while self._watch.rivals and clock() < until_s:
            await asyncio.sleep(min(pause_s, until_s - clock()))
            await self._watch.ask()
            pause_s = min(2 * pause_s, _PAUSE_S_MAX)
        self._watch.record_rivals()

    def _unread(self) -> list[tuple[str, Callable[[], Client], Sequence[Operation]]]:
        """Returns each primary whose own copy can answer final reads that no primary has answered, with those reads."""
        history = self._history()
        if not (self._watch.takeovers or retirements(history)):
            return []
        primaries, reads = survivors(history).primaries, answered_final_reads(history)
        # Beside a rival, a client that does not name its server may have reached either of them.
        decided = set() if self._watch.rivals else {read.request for read in reads if read.answer.node in primaries}
        undecided = {read.request: read.invoked for read in reads if read.request not in decided}
        requests = [Operation(read.f, stored_key(read.key), read.value) for read in undecided.values()]
        readers = self._readers(primaries, history) if requests else []
        return [(node, make, requests) for node, make in readers]

    def _readers(self, primaries: Collection[str], history: History) -> list[tuple[str, Callable[[], Client]]]:
        experiment, cluster = self._stage.experiment, self._stage.cluster
        copies = copies_of(experiment, cluster)
        if copies is None and isinstance(experiment.target, ConfinesClients):
            copies = experiment.target._confined_clients(experiment.plan.workload.name, cluster)
        readers = readers_of(experiment, copies, history) if copies else {}
        return [(node_of(server), make) for server, make in readers.items() if node_of(server) in primaries]

    async def _read(self, node: str, make: Callable[[], Client], reads: Sequence[Operation]) -> None:
        """Records only the node's own answers. A read may fail because its key belongs to another shard."""
        stage = self._stage
        invocations: list[Operation] = []
        process = 1 + max(process for process in self._history().column("process") if process < STAND_INS.start)

        readers: list[Client] = []

        def reader(_: str) -> Client:
            readers.append(make())
            return readers[-1]

        def record(event: Operation) -> None:
            if event.type is Type.INVOKE:
                invocations.append(event)
            elif event.type is Type.OK and OfClient(readers[-1]).server in (None, node):
                self._record(invocations[-1]._replace(process=process), event)

        await interpret(
            clients(list(reads)),
            recorder=Recorder(),
            nodes=[node],
            concurrency=1,
            clients=reader,
            now=stage.journal.now,
            random=stage.experiment.load_streams.stream("survivor"),
            timeout_ns=round(max(stage.experiment.plan.timeout, PROBE_TIMEOUT_S) * 1e9),
            on_event=record,
        )

    def _record(self, read: Operation, answer: Operation) -> None:
        """Times never decrease in a history, so an event that was recorded during the read delays its invocation."""
        recorder, events = self._stage.recorder, self._stage.journal.recorder
        invoked_ns = max(read.time, History(events.tail(len(events) - 1))[0].time)
        index = recorder.invoke(invoked_ns, read.process or 0, read.f, read.key, read.value, read.node)
        recorder.complete(index, self._stage.journal.now(), Type.OK, answer.value, None)

    def _history(self) -> History:
        return History(self._stage.journal.recorder.history())
