"""Decides whether a node whose final read lacks a write may only lag, if another node has that write."""

from copy import copy
from typing import TYPE_CHECKING, Self

from splitbrain.harness.contracts.checker import Checker
from splitbrain.harness.history.faults import phase_marks

if TYPE_CHECKING:
    from splitbrain.harness.history.history import History


class JudgesEveryNode(Checker):
    """The base class of checkers for which every final read counts, provided that the run waited for every node.

    Other tools do not wait, and their histories have no phase "settle". The runs of earlier releases did not wait for
    every node either. Their histories do not show that, so the judge calls `_excusing_lag`.
    """

    _excuses_lag = False

    def _excusing_lag(self) -> Self:
        lenient = copy(self)
        lenient._excuses_lag = True
        return lenient

    def _may_lag(self, history: History) -> bool:
        return self._excuses_lag or "settle" not in phase_marks(history)
