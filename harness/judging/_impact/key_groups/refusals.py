# mypy: disallow-any-explicit
"""Recognizes the refusals that a healthy shard may give for a long time, as when a key is contended, or is sold out."""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Mapping
from typing import TYPE_CHECKING

from splitbrain.harness.contracts.operation import Type
from splitbrain.harness.judging._impact.writes import Write
from splitbrain.harness.judging._pass_rule import attempts, contention
from splitbrain.harness.judging.answers import client_answers

if TYPE_CHECKING:
    from splitbrain.harness.contracts.history import History


class Refusals:
    """Interprets each error of each kind of operation once."""

    def __init__(self, history: History) -> None:
        self._history = history
        self._types = history.types()
        self._fs, self._errors = (memoryview(history.core.codes(name)[0]) for name in ("f", "error"))
        self._meanings: dict[tuple[int, int], bool | None] = {}

    def is_about_key(self, write: Write) -> bool | None:
        """Returns whether a write was refused because of its key's state.

        Returns None if that is unknown: the error may have that meaning, or concern another key of the transaction.
        """
        completion = self._history.completion(write.row)
        if completion is None or self._types[completion] != Type.FAIL:
            return False
        kind = self._fs[completion], self._errors[completion]
        if kind not in self._meanings:
            self._meanings[kind] = self._meaning(write, self._history[completion].error)
        return None if self._meanings[kind] and len(write.needed_keys) > 1 else self._meanings[kind]

    def _meaning(self, write: Write, error: object) -> bool | None:
        has_status = isinstance(error, Mapping) and error.get("status") in attempts.CONFLICTS
        if has_status or contention.is_declared(error) or contention.is_described(error):
            return True
        place = bisect_left(client_answers(self._history).index, write.event)
        replies = [attempt.reply for attempt in attempts.of_rows(self._history, [place])]
        return None if attempts.Reply.DECLINED in replies else False
