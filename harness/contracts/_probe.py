# mypy: disallow-any-explicit
"""The probe of a workload: a fixed sequence of operations on one key, which any healthy system serves.

A probe is a Python generator. It yields invocations, and receives the completion of each, whether `ok`, `fail` or
`info`. One client performs them in order. The operations are valid in the workload's history:

    def probe(self, key, fresh):
        yield Operation("write", key, next(fresh))
        read = yield Operation("read", key)
"""

from __future__ import annotations

from collections.abc import Generator, Iterator, Sequence
from typing import Protocol, TypeAlias, runtime_checkable

from splitbrain.harness.contracts.operation import Operation

Key: TypeAlias = str | int | None

Probe: TypeAlias = Generator[Operation, Operation, None]

FIRST_FRESH = 2_000_000_001
"""The first value that probes write. No load gets this far, and over a hundred million more fit into 32 bits."""

_DEFINING_THE_LOAD = ("generator", "operations", "draw", "load")


@runtime_checkable
class HasProbe(Protocol):
    """A workload that supplies a probe."""

    def probe_keys(self) -> Sequence[Key]:
        """Returns the keys that can be probed, the most important first. A workload without keys returns `[None]`."""
        ...

    def probe(self, key: Key, fresh: Iterator[int]) -> Probe:
        """Yields the probe of one key. `fresh` supplies numbers that no other operation uses."""
        ...


def probed(workload: object) -> HasProbe | None:
    """Returns the workload if it has a probe, and otherwise None.

    A subclass that replaces the operations of its base class does not inherit the probe, which its clients and
    checkers may not understand.
    """
    for owner in type(workload).__mro__:
        if "probe" in vars(owner):
            return workload if isinstance(workload, HasProbe) else None
        if any(name in vars(owner) for name in _DEFINING_THE_LOAD):
            break
    return None
