"""Finds the messages that some consumer of a log has received, but that the log lacks in the end, or on one node.

A gap between two messages is a `poll-skip`. A log that lacks its beginning or its end leaves no such gap. The missing
messages count as `unseen`, so that a run waits for them. An aborted message is never missed, as no poll returned it.
"""

import json
from dataclasses import replace
from typing import TYPE_CHECKING

from splitbrain.checkers.common.collection import ANOMALIES_MAX, count
from splitbrain.checkers.losses.consumers import Consumer, Consumers, Receipts, Send, polled
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.checker import Anomaly, Loss, Result
from splitbrain.harness.history.operation import Operation
from splitbrain.harness.impact.losses import first_completed

if TYPE_CHECKING:
    from splitbrain.harness.history.history import History


_NOT_RETAINED = "the logs were not read again in the end, as they are with the workload's option `retained`"


class SurvivingLog:
    """Compares the acknowledged messages that were ever polled with those that new consumers received.

    Without new consumers, nothing is missing, but the count of lost writes is only a lower bound.
    """

    def __init__(self, consumers: Consumers) -> None:
        self._consumers = consumers
        earlier, again = consumers.ever.first, consumers.at_the_end.first
        self._unread = [message for message in consumers.sends if message in earlier and message not in again]
        self._missing = self._unread if consumers.is_renewed else []
        self._has_waited = len(consumers.rounds) > 1
        self._proof = self._anomaly(end) if self._missing and (end := self._poll_at_the_end()) else None

    def judge(self, result: Result) -> Result:
        """Adds the missing messages to the result of the other checks."""
        if not self._missing:
            is_partial = self._unread and result.verdict is Verdict.PASS
            return replace(result, why=f"{result.why}; {_NOT_RETAINED}") if is_partial else result
        stats = {**result.stats, "unseen": result.stats.get("unseen", 0) + len(self._missing)}
        if self._proof and self._has_waited:
            stats["lost"] += len(self._missing)
            anomalies = [*result.anomalies, self._proof][:ANOMALIES_MAX]
            why = result.why if result.verdict is Verdict.FAIL else self._proof.message
            return replace(result, verdict=Verdict.FAIL, stats=stats, anomalies=anomalies, why=why)
        if result.verdict is not Verdict.PASS:
            return replace(result, stats=stats)
        why = f"{_not_read_again(len(self._missing))}; {_remedy(self._consumers)}"
        return replace(result, verdict=Verdict.INCONCLUSIVE, stats=stats, why=why)

    def add_to(self, loss: Loss, history: History) -> Loss:
        """Adds the missing messages to the loss of those that were never polled."""
        is_counted = self._proof and (self._has_waited or not loss.count)  # a certain count must stay certain
        lost = self._missing if is_counted else []
        if unknown := len(self._unread) - len(lost):
            loss = replace(loss, why=loss.why or _not_read_again(unknown))
        if _nodes_behind(self._consumers):
            loss = replace(loss, why=loss.why or "the new consumers of the nodes received different messages")
        if not lost:
            return loss
        invocations = {first_completed(history, [self._consumers.sends[message].event]) for message in lost}
        return replace(
            loss,
            count=(loss.count or 0) + len(lost),
            events=loss.events.union(event for event in invocations if event is not None),
            example=loss.example or self._proof,
            may_be_late=not self._has_waited,
        )

    def _poll_at_the_end(self) -> Operation | None:
        """Returns the empty poll with which a new consumer ended, unless the last wait has brought more messages."""
        consumers = self._consumers
        arrivals = [*consumers.at_the_end.first.values(), *consumers.ever.first.values()]
        if self._has_waited and max(arrivals) > consumers.rounds[-1]:
            return None
        return next((poll for poll, one in consumers.final_polls() if _is_at_the_end(poll, one)), None)

    def _anomaly(self, end: Operation) -> Anomaly:
        send, receipt = self._consumers.sends[self._missing[0]], self._consumers.ever.first[self._missing[0]]
        text = (
            f"New consumers read the logs to their end, and did not receive "
            f"{count(len(self._missing), 'acknowledged message')} that earlier polls had returned, such as {send}."
        )
        return Anomaly("lost", text, (send.event, receipt, end.index), send.key)


def _not_read_again(messages: int) -> str:
    return f"the final polls did not read {count(messages, 'earlier message')} again"


def _remedy(consumers: Consumers) -> str:
    """Says what may let the consumers reach the end of the logs."""
    failures = consumers.failures()
    if not failures:
        return "raise `patience` if the consumers only need longer"
    last = failures[-1]
    if isinstance(last.error, dict) and last.error.get("type") == "timeout":
        return f"the `{last.f}` of a new consumer timed out: raise `timeout`, or return fewer messages in each poll"
    return f"the `{last.f}` of a new consumer failed with {json.dumps(last.error, default=str)}"


def _is_at_the_end(last_poll: Operation, consumer: Consumer) -> bool:
    """A new consumer's polls may be empty while it joins, so they show nothing if an error has cut them short."""
    return not polled(last_poll) and not (consumer.is_new and consumer.failure)


def on_every_node(passed: Result, consumers: Consumers) -> Result:
    """Withdraws a pass if a node lacks messages. If there are new consumers, only what they received counts.

    They are lost on that node if the run has repeated its final polls, and the node's last one returned nothing.
    """
    behind = _nodes_behind(consumers)
    if not behind:
        return passed
    stats = {**passed.stats, "unseen": max(len(sends) for _, _, sends in behind)}
    lost = [_lost_on_node(poll, sends) for poll, consumer, sends in behind if _is_at_the_end(poll, consumer)]
    if not lost or len(consumers.rounds) == 1:
        poll, _, sends = behind[0]
        why = f"{_lost_on_node(poll, sends).message.removesuffix('.')}; {_remedy(consumers)}"
        return replace(passed, verdict=Verdict.INCONCLUSIVE, stats=stats, why=why)
    return replace(passed, verdict=Verdict.FAIL, stats=stats, anomalies=lost, why=lost[0].message)


def _nodes_behind(consumers: Consumers) -> list[tuple[Operation, Consumer, list[Send]]]:
    """Returns the last poll of each node that lacks messages, with its consumer and their sends."""
    receipts = consumers.at_the_end if consumers.is_renewed else consumers.ever
    last_polls = {poll.node: (poll, consumer) for poll, consumer in consumers.final_polls()}
    return [(poll, one, sends) for poll, one in last_polls.values() if (sends := _missed_by(one, consumers, receipts))]


def _missed_by(consumer: Consumer, consumers: Consumers, receipts: Receipts) -> list[Send]:
    """Returns the sends whose messages only other nodes than the consumer's have returned."""
    missed = set(receipts.first).difference(*(receipts.by_node[node] for node in consumer.servers))
    return [send for message, send in consumers.sends.items() if message in missed] if missed else []


def _lost_on_node(poll: Operation, sends: list[Send]) -> Anomaly:
    text = (
        f"The consumers on {poll.node} have not received {count(len(sends), 'acknowledged message')} that others "
        f"have, such as {sends[0]}."
    )
    return Anomaly("lost", text, (sends[0].event, poll.index), sends[0].key)
