"""The entry point of the `splitbrain` command and of `python -m splitbrain`."""

from __future__ import annotations

import sys

from splitbrain.harness.running.execution.determinism import pin_hashes
from splitbrain.harness.running.execution.gc_tuning import collect_rarely, keep_the_rest

_SIMULATING = {"run", "compare", "gate", "campaign", "replay", "maelstrom", "selftest", "shrink", "bugs"}
"""Commands whose result must not depend on Python's hash randomization."""


def main() -> None:
    if _SIMULATING.intersection(sys.argv[1:2]):
        pin_hashes()
    collect_rarely()
    from splitbrain.harness.cli import main as command_line  # after `pin_hashes`, which may restart Python

    try:
        command_line()
    finally:
        keep_the_rest()


if __name__ == "__main__":
    main()
