"""Session guarantees and other models weaker than linearizability, for registers whose written values are unique.

    linearizable -> sequential -> causal -> PRAM -> monotonic reads, monotonic writes, read your writes
                                  causal -> writes follow reads

A session consists of the operations of one process, up to the first indeterminate operation. None of these models
constrains real time, so a store can satisfy them all and still return old values. A compare-and-set counts as a read
and a write.

Every model is decided exactly. Deciding sequential consistency is NP-complete, so that search can exhaust its budget,
and the result is then inconclusive.
"""

import time
from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Annotated, Any, Literal

from splitbrain.checkers.common.core_results import proven, refusal
from splitbrain.checkers.common.values import json_text
from splitbrain.harness import native
from splitbrain.harness.basics.options import ANY, Takes
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.checker import Anomaly, Budget, Checker, Result

if TYPE_CHECKING:
    from splitbrain.harness.history.history import History

Guarantee = Literal[
    "sequential",
    "causal",
    "pram",
    "monotonic-reads",
    "monotonic-writes",
    "read-your-writes",
    "writes-follow-reads",
]

_VIOLATIONS: dict[Guarantee, str] = {
    "sequential": "no single order of all operations that preserves the order of each session explains this",
    "causal": "no order of the writes that respects causality explains what one session read",
    "pram": "no order of the writes that preserves the order of each session explains what one session read",
    "monotonic-reads": "a session read an older value than before",
    "monotonic-writes": "a session saw another session's writes in the wrong order",
    "read-your-writes": "a session did not see its own write",
    "writes-follow-reads": "a session saw a write, but not what its writer had read before",
}


UNCONFIRMED = (
    "a violation was found that a second check did not confirm: this is a defect of splitbrain, please report it"
)


class Sessions(Checker):
    """A checker for a session guarantee or a related consistency model.

    Args:
        initial: value of every register before the first write.
    """

    def __init__(
        self,
        guarantee: Guarantee,
        *,
        initial: Annotated[Any, Takes(ANY)] = None,
    ) -> None:
        self.guarantee = guarantee
        self.initial = json_text(guarantee, initial)

    def check(self, history: History, *, budget: Budget) -> Result:
        """Checks all keys together. `stats` has `ops`, `sessions`, `keys` and `seconds`.

        The anomaly's operations are a self-contained counterexample. Raises `HistoryError` if the history is not a
        register history.
        """
        began = time.monotonic()
        try:
            answer = native.check_sessions(
                history.core,
                guarantee=self.guarantee,
                initial=self.initial,
                seconds=budget.seconds,
                memory_bytes=budget.memory_bytes,
            )
        except native.MalformedHistory as malformed:
            raise refusal(malformed) from None
        stats = {name: answer[name] for name in ("ops", "sessions", "keys")}
        return proven(self._result(answer, stats | {"seconds": round(time.monotonic() - began, 6)}), history)

    def _result(self, answer: native.SessionsVerdict, stats: dict[str, Any]) -> Result:
        if answer["verdict"] == "violation":
            kind = self.guarantee if answer["type"] == "session-order" else answer["type"]
            summary = _VIOLATIONS[self.guarantee]
            message = answer["message"] if kind != self.guarantee else f"{_capitalized(summary)}: {answer['message']}"
            anomaly = Anomaly(kind, message, tuple(answer["events"]))
            return Result(Verdict.FAIL, self.guarantee, [anomaly], stats, message)
        if answer["verdict"] == "unconfirmed":
            return Result(Verdict.ERROR, self.guarantee, (), stats, f"{UNCONFIRMED}: {answer['message']}")
        if answer["verdict"] == "unknown":
            return Result(Verdict.INCONCLUSIVE, self.guarantee, (), stats, answer["message"])
        if not stats["keys"]:
            return Result(Verdict.INCONCLUSIVE, self.guarantee, (), stats, "there is no operation to judge")
        why = (
            f"{stats['ops']:,} operations of {stats['sessions']:,} sessions on {stats['keys']:,} keys satisfy the model"
        )
        return Result(Verdict.PASS, self.guarantee, (), stats, why)


def _capitalized(text: str) -> str:
    return text[:1].upper() + text[1:]


Factory = Callable[..., Sessions]


def _named(guarantee: Guarantee, meaning: str) -> Factory:
    made = partial(Sessions, guarantee)
    made.__doc__ = meaning
    return made


sequential = _named(
    "sequential",
    "Sequential consistency: operations appear to run in one total order that preserves each client's order.",
)
causal = _named("causal", "Causal consistency: clients see writes in an order that respects cause and effect.")
pram = _named("pram", "PRAM consistency: clients see the writes of each other client in the order they were made.")
monotonic_reads = _named("monotonic-reads", "Monotonic reads: a client never reads an older value than before.")
monotonic_writes = _named("monotonic-writes", "Monotonic writes: clients see each client's writes in the order issued.")
read_your_writes = _named("read-your-writes", "Read your writes: a client sees its own earlier writes.")
writes_follow_reads = _named(
    "writes-follow-reads", "Writes follow reads: a client that sees a write also sees what its writer had read before."
)
