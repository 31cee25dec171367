"""Append-only logs, as in Kafka: no acknowledged message is lost, duplicated, reordered or skipped.

Operations follow Jepsen's kafka workload. `send`, `poll` and `txn` each take a list of steps. The step
`["send", key, message]` completes as `["send", key, [offset, message]]`, where an unknown offset is null. The step
`["poll"]` completes as `["poll", {key: [[offset, message], ...]}]`. `assign`, `subscribe` and `crash` control the
consumer. Messages must be unique within a key.

    {process 0, ok, send, [["send", 0, [0, "a"]]]}
    {process 0, ok, send, [["send", 0, [1, "b"]]]}
    {process 1, ok, poll, [["poll", {"0": [[1, "b"]]}]]}        "a" is lost: never polled, but the later "b" was

Every operation is atomic. An indeterminate one has therefore committed if any poll returned one of its messages. A
failed or indeterminate completion may list the offsets and polled messages that its client knows, and these count too.
The workload `stream` adds `consume`, `abort` and `resend`, and a `subscribe` without keys.

Subscribed consumers can be reassigned without notice, so their offsets may jump between operations, between the polls
of one that does not succeed, and in one whose `rebalance-log` lists the key. Such jumps are not violations, and are
counted as `nonmonotonic_polls_while_subscribed` and `poll_skips_while_subscribed`. After `assign`, a consumer keeps its
position in every key that remains assigned, unless it seeks to the beginning. After a failed operation that reports its
polls, it may go back but not skip ahead. After any other failed operation, the position is unknown.

`commit` and `committed` record and list a log's committed offsets: see `checkers.committed_offsets`.
"""

import time
from bisect import bisect_left
from collections.abc import Mapping
from dataclasses import replace
from typing import TYPE_CHECKING, Annotated, Any, ClassVar, Literal

from splitbrain.checkers import committed_offsets
from splitbrain.checkers.common.collection import ANOMALIES_MAX, CollectionChecker, collected, count
from splitbrain.checkers.losses import consumed, unpolled
from splitbrain.checkers.losses.consumers import Consumers
from splitbrain.checkers.losses.copies import with_serving_copies
from splitbrain.checkers.losses.lag import JudgesEveryNode
from splitbrain.harness import native
from splitbrain.harness.basics.options import FLAG, Takes, declared
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.checker import Budget, Loss, Result
from splitbrain.harness.history.faults import phase_marks
from splitbrain.harness.history.operation import Type

if TYPE_CHECKING:
    from splitbrain.harness.history.history import History

KINDS = (
    "lost",
    "duplicate",
    "inconsistent-offset",
    "reordered",
    "nonmonotonic-send",
    "int-nonmonotonic-send",
    "nonmonotonic-poll",
    "int-nonmonotonic-poll",
    "poll-skip",
    "int-poll-skip",
    "precommitted-read",
    "aborted-read",
    "thin-air",
    "torn",
    "G1c",
    "reprocessed",
    "unprocessed",
    "misprocessed",
)

_OUT_OF_TIME = "the time budget ran out before the final polls were checked"


class Log(CollectionChecker, JudgesEveryNode):
    """Append-only logs, as in Kafka: no acknowledged message is lost, duplicated, reordered or skipped.

    - `lost`: an acknowledged message was never polled, or vanished from a `retained` log.
    - `duplicate`: one message has two offsets. `inconsistent-offset`: two messages have the same offset.
    - `reordered`: an earlier message has a higher offset.
    - `nonmonotonic-send`, `nonmonotonic-poll`: the offsets that one process sends or polls go backwards.
    - `poll-skip`: a process skips a known message. The prefix `int-` marks anomalies within one operation.
    - `precommitted-read`: a transaction polled a message that it sent itself.
    - `aborted-read`: a poll returned a message whose send failed or was aborted.
    - `thin-air`: a poll returned a message that had not been sent.
    - `torn`: only a part of a transaction was polled.
    - `G1c`: transactions polled each other's messages.
    - `reprocessed`: the consumer group consumed a message twice.
    - `unprocessed`: the group skipped a message.
    - `misprocessed`: the group consumed messages out of order.
    - `commit-ahead`: a listed committed offset is beyond every commit of its key.

    The messages of concurrent transactions may interleave (G0), as Kafka allows.

    Args:
        caught_up: whether the last polls read everything, so that a message that was never polled is lost.
        every_node: whether the consumers of every node must receive every message.
    """

    name: ClassVar[str] = "log"
    kinds: ClassVar[tuple[str, ...]] = KINDS
    unseen_writes = "unseen"
    provisional_anomalies = ("lost",)
    _compares_sends: ClassVar[bool] = False

    @declared("log")
    def __init__(
        self,
        *,
        caught_up: Annotated[bool, Takes(FLAG)] = False,
        every_node: Annotated[bool, Takes(FLAG)] = False,
    ) -> None:
        self.every_node = every_node
        self.caught_up = caught_up

    def check(self, history: History, *, budget: Budget) -> Result:
        """Checks the log's messages, as `report` describes. Also checks the committed offsets, if there are any.

        Committed offsets add `commit_ahead` and `commit_behind` to `stats`. If the budget runs out, `stats` names it
        as `exhausted`, and counts only the kinds of anomaly that were found until then. Raises `HistoryError`.
        """
        messages, commits = committed_offsets.split(history)
        result, surviving = self._check_messages(messages, budget)
        if surviving is None:
            return result
        result = surviving.judge(result)
        if commits is None:
            return result
        ahead, behind = committed_offsets.check(commits)
        result = replace(result, stats={**result.stats, "commit_ahead": len(ahead), "commit_behind": behind})
        if not ahead:
            return result
        why = f"{len(ahead):,} commit-ahead; key {ahead[0].key}: {ahead[0].message}"
        return replace(
            result,
            verdict=Verdict.FAIL,
            anomalies=[*result.anomalies, *ahead][:ANOMALIES_MAX],
            why=result.why if result.verdict is Verdict.FAIL else why,
        )

    def report(self, history: History) -> native.CollectionReport:
        """Checks the messages, within the default budget.

        `stats` has a count per anomaly kind, and the following:

        - `acknowledged`, `polled`, `consumed`: messages. `polled` leaves out the polls of the consumer group.
        - `transactions`: the committed operations with several sends.
        - `settled`: the indeterminate operations that have committed, because one of their messages was polled.
        - `unrecorded_polls`, if present: the indeterminate transactions of the group whose polls the history lacks.
        - `int_send_skips`, if present: how often the messages of different transactions are interleaved.
        - `unseen`: what further polls may yet show. That is the acknowledged messages beyond the last polled offset,
          the transactions of which only a part has appeared, and all polled messages if the group never consumed one.

        The result is inconclusive if anything is unseen, or if nothing was acknowledged or polled. Raises
        `HistoryError` for a malformed history, including a message sent twice.
        """
        return self._report(history, Budget())

    def _check_messages(self, history: History, budget: Budget) -> tuple[Result, unpolled.SurvivingLog | None]:
        """Returns the result of all checks but that of the surviving log, which is None if the budget ran out."""
        deadline = time.monotonic() + budget.seconds
        result = collected(self.name, lambda: self._report(history, budget), self.kinds, self.passed)
        if "exhausted" in result.stats:
            return replace(result, stats={name: value for name, value in result.stats.items() if value}), None
        try:
            consumers = Consumers(history, deadline)
        except TimeoutError:
            if result.verdict is Verdict.PASS:
                result = replace(result, verdict=Verdict.INCONCLUSIVE, why=_OUT_OF_TIME)
            return replace(result, stats={**result.stats, "exhausted": "time"}), None
        judges_every_node = self.every_node and not self._excuses_lag
        if result.verdict is Verdict.PASS and (judges_every_node or consumers.is_renewed):
            result = unpolled.on_every_node(result, consumers)
        if judges_every_node:
            result = with_serving_copies(result, history, budget)
        return result, unpolled.SurvivingLog(consumers)

    def _report(self, history: History, budget: Budget) -> native.CollectionReport:
        return native.check_log(
            history.core,
            caught_up="everything" if self.caught_up else _caught_up(history),
            compares_sends=self._compares_sends,
            seconds=budget.seconds,
            memory_bytes=budget.memory_bytes,
        )

    def _losses(self, history: History, budget: Budget) -> Loss:
        messages, _ = committed_offsets.split(history)
        result, surviving = self._check_messages(messages, budget)
        loss = consumed.loss(history, result, unsure=result.stats.get("unseen", 0))
        return surviving.add_to(loss, history) if surviving else replace(loss, why=loss.why or _OUT_OF_TIME)

    def passed(self, stats: Mapping[str, Any]) -> str:
        polled = f"({stats['polled']:,} polled in all)"
        why = f"all {stats['acknowledged']:,} acknowledged messages were polled, in order {polled}"
        if stats.get("transactions"):
            why += "; no transaction was torn"
        if stats.get("consumed"):
            why += f"; the group processed {count(stats['consumed'], 'record')} exactly once"
        if unrecorded := stats.get("unrecorded_polls"):
            why += f", apart from the unrecorded polls of {count(unrecorded, 'indeterminate transaction')}"
        return why


def _caught_up(history: History) -> Literal["acknowledged"] | None:
    """In the "catch-up" phase, consumers reread every log up to its last acknowledged offset, if any poll succeeds."""
    mark = phase_marks(history).get("catch-up")
    if mark is None:
        return None
    later = range(bisect_left(history.column("index"), mark.index), len(history))
    has_polled = any(op.type is Type.OK and op.f == "poll" for op in map(history.__getitem__, later))
    return "acknowledged" if has_polled else None
