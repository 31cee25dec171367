"""The child processes of a simulated node: which one a fault kills, and which other one takes its place."""

import re
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import PurePosixPath
from random import Random

_JOB_MARGIN = 2
"""A job may take longer than those before it, as when it waits for the process that was killed."""


@dataclass(frozen=True, slots=True)
class Child:
    """A process that a program has started. `serial` and `parent` identify processes for the whole run.

    A handler was started with a connection that its parent had accepted. Any other child that has exited by itself was
    a job. `longest_job_ns` is the longest life among the jobs of the same parent.
    """

    serial: int
    parent: int
    pid: int
    argv: Sequence[str]
    has_executed: bool
    last_turn_ns: int
    is_handler: bool = False
    longest_job_ns: int = 0

    @property
    def program(self) -> str:
        """The first word of its command line. The others may hold secrets."""
        return PurePosixPath(" ".join(self.argv).partition(" ")[0]).name.rstrip(":")

    def succeeds(self, other: Child) -> bool:
        """Returns whether the same parent has started this process in the same way as `other`."""
        return (self.parent, self.is_handler, self._command) == (other.parent, other.is_handler, other._command)

    def trial_ns(self, delay_ns: int) -> int:
        """Returns how long a process that appeared `delay_ns` after a kill must live to count as the replacement.

        Its parent may have started it anyway, as a job. The later it came, the less likely the kill was the reason.
        """
        return 0 if self.is_handler else max(_JOB_MARGIN * self.longest_job_ns, delay_ns)

    @property
    def _command(self) -> str:
        """A forked worker may rewrite its command line. That of another has numbers, such as descriptors, that vary."""
        return re.sub(r"\d+", "", " ".join(self.argv)) if self.has_executed else ""


def victim(children: Sequence[Child], seed: int, *, is_aimed: bool) -> Child:
    """Returns the process that has just met a fault's event, or else a random one that supervises no other."""
    if is_aimed:
        return max(children, key=lambda child: child.last_turn_ns)
    parents = {child.parent for child in children}
    return Random(seed).choice([child for child in children if child.serial not in parents])
