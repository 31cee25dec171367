"""The entry point of the `splitbrain` command and of `python -m splitbrain`."""

from __future__ import annotations

from splitbrain.harness.batch._workers import cpu_time
from splitbrain.harness.running.execution.determinism import pin_hashes
from splitbrain.harness.running.execution.gc_tuning import collect_rarely, keep_the_rest


def main() -> None:
    pin_hashes()
    cpu_time.begin_command()
    collect_rarely()
    from splitbrain.harness.cli import main as command_line  # after `pin_hashes`, which may restart Python

    try:
        command_line()
    finally:
        keep_the_rest()


if __name__ == "__main__":
    main()
