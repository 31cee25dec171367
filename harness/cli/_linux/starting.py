"""Starts a command in a Linux container, on request or because it needs one."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from itertools import pairwise
from typing import Any

from splitbrain.harness._launcher.moving import Mover
from splitbrain.harness.cli.output import echo
from splitbrain.harness.contracts import _placement
from splitbrain.harness.contracts._placement import Needs
from splitbrain.harness.contracts.errors import UsageError

_READING = ("new", "lint", "report", "serve", "logs", "history", "check", "docs", "list", "doctor", "clean")
"""The commands that may resolve a plan without executing it."""


def launch(argv: Sequence[str], needs: Needs) -> int:
    """Runs a command in a container, with the privileges of any cluster that its options name."""
    from splitbrain.harness._launcher.launch import run

    for option, value in pairwise(part for word in argv for part in word.split("=", 1)):
        if option in ("--cluster", "--splitbrain-cluster") and value in _placement.CLUSTERS:
            needs |= Needs(value)
    return run(argv, needs, lambda text: echo(f"splitbrain: {text}", err=True))


def here_or_in_linux(words: Sequence[str], invoke: Callable[[], Any]) -> Any:
    """Invokes the command `splitbrain WORDS`, and starts it again in a container if it turns out to need one."""
    try:
        with _placement.listening(Mover(executes_runs=words[0] not in _READING)):
            return invoke()
    except _placement.Move as move:
        if _placement.is_launched():  # the launcher knows what is needed, and ignores this status
            return UsageError.exit_code
        echo(f"splitbrain: {move.reason}; running it in a Linux container", err=True)
        needs = move.needs
    return launch(["splitbrain", *words], needs)
