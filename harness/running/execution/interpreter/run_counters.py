"""Counters and errors that the interpreter collects in addition to the history."""

from __future__ import annotations

from dataclasses import dataclass, field

from splitbrain.harness.contracts.operation import Operation


@dataclass(slots=True)
class Tally:
    """Counters and errors for the run's report.

    The fields are kept current, and are valid even if the run ends early.
    """

    processes: tuple[int, ...] = ()
    """The last process number of each client thread.

    A later `interpret` call on the same history must start from these numbers.
    """

    events: list[int] = field(default_factory=lambda: [0, 0, 0, 0])
    """The number of events of each type, including nemesis events. Indexed by type, as in `events[Type.OK]`."""

    nemesis_errors: list[tuple[Operation, BaseException]] = field(default_factory=list)
    """The nemesis invocations that raised an exception or timed out, each with its exception."""

    surprises: dict[str, BaseException] = field(default_factory=dict)
    """The unexpected exceptions from clients.

    Only the first exception is kept for each client class and exception type.

    Exceptions other than `Failed` and `Indeterminate` often indicate a defect in the client.
    """

    timeouts: int = 0

    stuck: int = 0
    """The number of client calls that ignored cancellation and were abandoned at the end of the run."""
