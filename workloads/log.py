"""Append-only logs: producers send messages to logs, and consumers poll for new messages.

Every message is unique. A send returns the offset of its message. A poll returns the new messages, with their offsets,
from each log assigned to the consumer. Lost, duplicated, moved and skipped messages can therefore be detected
(`checkers.log`). Every process starts by assigning all logs to itself. At the end of the run, each process polls
again. If the logs are `retained`, a new consumer on each node also reads them from start to end.
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, ClassVar

from splitbrain.harness.basics.options import flag, integer
from splitbrain.harness.contracts.workload import LOST_WRITES, Key, Probe
from splitbrain.harness.generators import Context, Generator, concat, each_thread
from splitbrain.harness.generators.protocol import PENDING, Answer, Table, node, pick
from splitbrain.harness.history.operation import CONSUME, NONE, READ, WRITE, Operation, Type
from splitbrain.workloads.commits import committing, list_committed
from splitbrain.workloads.connected import Connected
from splitbrain.workloads.final_reads import tried
from splitbrain.workloads.logs import PolledLogs, poll

KEYS_MAX = 500
"""Maximum number of logs. The limit exists because a poll reads all logs in one transaction."""


class Log(PolledLogs):
    """Append-only logs: producers send messages to logs, and consumers poll for new messages.

    Operations are `send` of `[["send", key, message]]`, completed as `[["send", key, [offset, message]]]`; `poll` of
    `[["poll"]]`, completed as `[["poll", {key: [[offset, message], ...]}]]`; and `assign` of the list of keys.
    If the target stores consumer offsets, `commit` saves the polled offsets and `committed` lists them.

    Args:
        keys: number of logs, up to 500.
        mix: relative frequency of `send` and `poll`; `{send: 1, poll: 1}` by default.
        retained: whether the system keeps every message, and a new consumer begins at the start of each log. Bundled
            clients always set it.
    """

    name: ClassVar[str] = "log"
    model: ClassVar[str] = "log"
    _effects: ClassVar = {"send": WRITE, "poll": CONSUME, "commit": CONSUME, "committed": READ, "assign": NONE}
    finishes_every_client = True
    detects: ClassVar[Sequence[str]] = (LOST_WRITES,)
    expectations: ClassVar[Sequence[str]] = ("log", "availability", "recovers", "replicas-agree")

    commits = False
    """Whether consumers commit their offsets (see `workloads.commits`). Set by targets that support commits."""

    from_start = False
    """Whether every new consumer reads each log from its start. Set by targets whose clients do."""

    def __init__(
        self,
        *,
        keys: int = 5,
        rate: float = 50,
        mix: Mapping[str, int] | None = None,
        retained: bool = False,
        concurrency: int = 10,
    ) -> None:
        super().__init__(rate=rate, concurrency=concurrency, mix=mix, default_mix={"send": 1, "poll": 1})
        self.keys = integer(self.name, "keys", keys, min=1, max=KEYS_MAX)
        self.retained = flag(self.name, "retained", retained)

    def operations(self) -> Generator:
        sends = self.mix["send"] / sum(self.mix.values())
        unassigned: Table[int | None] = Table.of([None] * self.concurrency)
        load = Load(self.keys, sends, 1, unassigned)
        return committing(load, self.keys, self.concurrency) if self.commits else load

    def probe(self, key: Key, fresh: Iterator[int]) -> Probe:
        """Sends a message. The first log's probe also polls, which returns the messages of all logs."""
        assign = (yield _assign(self.keys)) if key == 0 else None
        if self.mix["send"]:
            yield Operation("send", None, [["send", key, next(fresh)]])
        if assign and assign.type is Type.OK:
            yield poll()

    def checker_options(self, expectation: str) -> Mapping[str, Any]:
        options = super().checker_options(expectation)
        return {**options, "every_node": True} if self.from_start and expectation == "log" else options

    def final(self) -> Generator:
        """Returns a generator in which every worker polls the messages that it has not yet received."""
        polls = self._final_polls(_assign(self.keys))
        return each_thread(concat(polls, tried(list_committed(self.keys))) if self.commits else polls)


def _assign(keys: int) -> Operation:
    return Operation("assign", None, list(range(keys)))


@node
class Load(Generator):
    """A generator of `send` and `poll` operations.

    `sends` is the fraction of sends, and `fresh` is the next unused message. For each thread, `assigned` holds the last
    process that completed an `assign`.
    """

    keys: int
    sends: float
    fresh: int
    assigned: Table[int | None]

    def op(self, ctx: Context) -> Answer:
        if not ctx.free:
            return PENDING, self
        thread = pick(ctx.free, ctx.random)
        process = ctx.crew.processes[thread]
        if self.assigned[thread] != process:
            return _assign(self.keys)._replace(process=process), self
        if ctx.random.random() >= self.sends:
            return poll()._replace(process=process), self
        key = int(ctx.random.random() * self.keys)
        send = Operation("send", None, [["send", key, self.fresh]], process)
        return send, Load(self.keys, self.sends, self.fresh + 1, self.assigned)

    def update(self, ctx: Context, event: Operation) -> Generator:
        if event.type is not Type.OK or event.f != "assign":
            return self
        thread = ctx.crew.thread(event.process or 0)
        return Load(self.keys, self.sends, self.fresh, self.assigned.put(thread, event.process))


class LogClient(Connected):
    """The `log` client for bundled stores that support transactions. Each log is a list, and the client tracks its own
    offsets."""

    _places: dict[int, int] | None = None

    async def invoke(self, op: Operation) -> Operation:
        places = self._places or {}
        if op.f == "assign":
            self._places = {key: places.get(key, 0) for key in op.value}
            return op.ok(op.value)
        if op.f == "send":
            [[_, key, message]] = op.value
            _, log = await self.transact(["append", _name(key), message], ["r", _name(key), None])
            return op.ok([["send", key, [len(log) - 1, message]]])
        logs = await self.transact(*(["r", _name(key), None] for key in places))
        polled = {}
        for (key, place), log in zip(places.items(), logs, strict=True):
            if new := (log or [])[place:]:
                polled[str(key)] = [[place + offset, message] for offset, message in enumerate(new)]
        self._places = {key: place + len(polled.get(str(key), ())) for key, place in places.items()}
        return op.ok([["poll", polled]])


def _name(key: int) -> str:
    return f"log/{key}"
