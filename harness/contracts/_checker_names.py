"""The names of checkers as people read them: with hyphens, as in `lost-writes`.

Some checkers are installed under a name with underscores. Stored results, `--json` and the default IDs of claims keep
that spelling, because programs and earlier runs depend on it. Input may have either spelling (see `_spelling`).
"""

from __future__ import annotations

import re
from collections.abc import Mapping

from splitbrain.harness.contracts import plugins
from splitbrain.harness.contracts._spelling import hyphenated

_WORD = re.compile(r"(?<![\w.:])\w+(?![\w.:])")
"""A word that is not part of a reference such as `my_package.checks:lost_writes`."""


_PLAIN_WORDS = {
    "bank": "constant account totals",
    "catches-up": "catching up after faults",
    "converges": "convergence",
    "counter-bounds": "correct counters",
    "counter-final": "correct counters",
    "exit-codes": "the test commands",
    "healthy": "the health checks",
    "log": "intact message logs",
    "log-files": "no errors in the logs",
    "long-fork": "one order of writes for all readers",
    "loss-window": "the limit on lost writes",
    "lost-writes": "no lost writes",
    "no-crash": "no crashes",
    "replicas-agree": "equal replicas",
    "set-final": "no lost elements",
    "set-full": "no lost elements",
    "set-full-before-faults": "no loss of what was written before the faults",
    "total-queue": "queue deliveries",
    "works-again": "recovery after faults",
}
"""What the checkers demand whose names are no terms of the field, or read like the violation."""


def claim_in_words(claim: str, target: str, workload: str) -> str:
    """Names a claim for a reader who need not type it, as in `no lost elements (workload set)`.

    Bundled targets begin an ID with their own name and the workload's. An ID that the user chose stays as it is.
    """
    name = claim.removeprefix(f"{target}-{workload}-")
    words = _PLAIN_WORDS.get(printed(name), printed(name))
    return words if name == claim else f"{words} (workload {workload})"


def printed(name: str) -> str:
    """Returns the printed form of a checker's name, or of a claim's ID that contains one, such as `not-lost_writes`."""
    if "_" not in name:
        return name
    checkers = plugins.names("checkers")
    return _WORD.sub(lambda word: hyphenated(word[0], checkers), name)


def printed_expectation(expect: object) -> object:
    """Returns the `expect` value of a claim with the printed name of its checker. Its options stay as they are."""
    if isinstance(expect, str):
        return printed(expect)
    if isinstance(expect, Mapping):
        return {
            printed(str(name)): printed_expectation(inner) if name == "not" else inner for name, inner in expect.items()
        }
    return expect
