"""Chats: no message is lost or duplicated, and no reply is shown without the original message.

The key identifies the conversation. `send` takes a message id, and `read` returns the ordered list of ids (see
`checkers.feed`). A message may answer any message that its sender has seen:

    {process 0, ok, send, key 3, 7}     {process 1, ok, read, key 3, [7]}     {process 1, ok, send, key 3, 8}
    {process 2, ok, read, key 3, [8]}   the question is missing; [8, 7] would be out of order

A sender has seen every message that it read in the conversation, and its own acknowledged messages. This rule applies
causal memory to one object (Ahamad et al., "Causal memory", Distributed Computing 1995). Causality is transitive, so
the checker compares each message only with its direct predecessors. These are the sender's previous message and the
messages that the sender has seen since then.
"""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, ClassVar

from splitbrain.checkers.common.collection import count
from splitbrain.checkers.common.findings import Findings, at
from splitbrain.checkers.common.requests import Request
from splitbrain.checkers.feed import Entry, Feed, NothingLost
from splitbrain.harness.contracts.checker import Budget, Checker, Result

if TYPE_CHECKING:
    from splitbrain.harness.history.history import History


class NoLostMessage(NothingLost):
    """Chats: no acknowledged message is lost or duplicated, and every message shown was really sent."""

    name: ClassVar[str] = "no_lost_message"
    noun: ClassVar[str] = "message"
    provisional_anomalies = ("lost-message",)
    add: ClassVar[str] = "send"
    figures: ClassVar[Mapping[str, str]] = {
        "acknowledged messages lost": "lost_message",
        "messages doubled": "doubled_message",
    }
    totals: ClassVar[Mapping[str, str]] = {"acknowledged messages lost": "acknowledged", "messages doubled": "entries"}
    measures: ClassVar[Mapping[str, Sequence[str]]] = {"lost_writes": ("lost_message",)}


class CausalOrder(Checker):
    """Chats: if a user saw message A and then sent message B, any read that contains B must list A first."""

    figures: ClassVar[Mapping[str, str]] = {
        "answers shown without their question": "answer_without_question",
        "answers shown before their question": "answer_before_question",
    }
    totals: ClassVar[Mapping[str, str]] = {
        "answers shown without their question": "answers",
        "answers shown before their question": "answers",
    }

    def check(self, history: History, *, budget: Budget) -> Result:
        """Checks the causal order of messages. If a sender had seen earlier messages, reads must list those first.

        The later message is called the answer, and the earlier message the question. Each such pair is reported at most
        once.

        `stats` has `messages`, `answers` (messages whose senders had seen others), `reads` and a count per anomaly
        kind. The result is inconclusive if no read returned an answer. Raises `HistoryError`.
        """
        feed = Feed(history, "send")
        questions = _questions(feed)
        findings = Findings("answer-without-question", "answer-before-question")
        reported: set[tuple[Entry, Entry]] = set()
        judged = 0
        for read, found in feed.reads:
            places = {id: place for place, id in reversed([*enumerate(found)])}
            for answer, place in places.items():
                for question, seen in questions.get(answer, ()):
                    judged += 1
                    where = places.get(question)
                    if (where is None or where > place) and (question, answer) not in reported:
                        reported.add((question, answer))
                        _report(findings, feed, question, answer, seen, read, missing=where is None)
        stats = {"messages": len(feed.entries), "answers": len(questions), "reads": len(feed.reads)}
        passed = f"{count(len(feed.reads), 'read')} showed every answer after the message it answers"
        unproven = "" if judged else "no read returned an answer to another message"
        return findings.result("causal_order", stats, passed=passed, unproven=unproven)


@dataclass(slots=True)
class _Screen:
    """The messages that one process has seen in a conversation.

    `new` holds the messages seen since the process last sent a message.
    """

    known: set[Entry] = field(default_factory=set)
    new: list[tuple[Entry, Request]] = field(default_factory=list)

    def show(self, id: Entry, how: Request) -> None:
        if id not in self.known:
            self.known.add(id)
            self.new.append((id, how))


def _questions(feed: Feed) -> dict[Entry, list[tuple[Entry, Request]]]:
    """Maps each chat message to its direct predecessors in causal order.

    Each predecessor is paired with the operation in which the sender saw that predecessor.
    """
    screens: dict[tuple[int, str | None], _Screen] = defaultdict(_Screen)
    questions: dict[Entry, list[tuple[Entry, Request]]] = {}
    for request in feed.all:
        screen = screens[request.process, request.key]
        if request.f == "read":
            if request.ok:
                for id in request.got:
                    screen.show(id, request)
            continue
        if screen.new:
            questions[request.asked] = [*screen.new]
        if request.ok:
            screen.new.clear()
            screen.show(request.asked, request)
    return questions


def _report(
    findings: Findings, feed: Feed, question: Entry, answer: Entry, seen: Request, read: Request, *, missing: bool
) -> None:
    sent = feed.entries[answer]
    own = "sent" if seen.f == "send" else "seen"
    shown = "without it" if missing else "before it"
    message = (
        f"in {read.key}, message {answer} was sent at {at(sent.start_ns)} by a client that had {own} message "
        f"{question} at {at(seen.end_ns)}, but is shown {shown} on {read.node} at {at(read.end_ns)}"
    )
    kind = "answer-without-question" if missing else "answer-before-question"
    asked = feed.entries.get(question)
    findings.add(kind, message, [request for request in (asked, seen, sent, read) if request], read.key)
