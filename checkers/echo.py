"""Echo: every response equals its request.

{process 0, invoke, echo, "hello"}   {process 0, ok, echo, "hello"}
{process 0, invoke, echo, "again"}   {process 0, ok, echo, "hello"}    different
"""

from typing import TYPE_CHECKING

from splitbrain.checkers.common.collection import count
from splitbrain.checkers.common.findings import Findings
from splitbrain.checkers.common.requests import requests
from splitbrain.harness.contracts.checker import Budget, Checker, Result

if TYPE_CHECKING:
    from splitbrain.harness.history.history import History


class Echo(Checker):
    """Echo: every response equals its request."""

    def check(self, history: History, *, budget: Budget) -> Result:
        """Checks every response. `stats` has `answers` and `different`.

        The result is inconclusive if there is no response. Raises `HistoryError`.
        """
        findings = Findings("different")
        answered = [request for request in requests(history, "echo") if request.ok]
        for request in answered:
            if request.got != request.asked:
                message = f"{request.node} was sent {request.asked!r}, and sent back {request.got!r}"
                findings.add("different", message, [request])
        passed = f"{count(len(answered), 'response')}, each equal to its request"
        unproven = "" if answered else "nothing was answered"
        return findings.result("echo", {"answers": len(answered)}, passed=passed, unproven=unproven)
