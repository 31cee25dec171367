"""The state that a generator sees when it is polled, such as the current time and the free threads.

A *thread* is a worker slot, numbered from 0. Client threads come first, followed by one thread per nemesis. A *process*
is the logical client that currently runs on a thread. A process *crashes* when an operation is indeterminate, and the
thread then starts a new process. With c client threads, thread i runs the processes i, i + c, i + 2c and so on. Nemesis
j always runs process -1 - j. The thread of a process can therefore be computed, even after the process has crashed.

A set of threads is a bit mask in an int. Testing 1,024 threads for a free client is one AND of 128 bytes, whereas a set
of numbers would need an allocation per thread.
"""

from __future__ import annotations

import random as _random
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field, replace

from splitbrain.harness.contracts._data_effects import EffectOf, effect_by_name
from splitbrain.harness.contracts._load.arrivals import STAND_INS
from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.contracts.operation import Operation, Type

NEVER = (1 << 63) - 1
"""A timestamp, in nanoseconds, that no run ever reaches."""

_INVOKE = Type.INVOKE
_new = tuple.__new__


@dataclass(frozen=True, slots=True)
class Crew:
    """The threads of a run: first the client threads, then one thread per nemesis.

    `concurrency` is the number of client threads. `processes[thread]` is the current process of each thread.
    `shared` is the mask of the threads on which another process has an operation in flight: a stand-in, or the blocked
    client whose place a stand-in has taken. `effect_of` says what a client's invocation does to the data.
    """

    concurrency: int
    nemeses: tuple[str, ...]
    processes: tuple[int, ...]
    shared: int = 0
    effect_of: EffectOf = field(default=effect_by_name, repr=False, compare=False)

    @classmethod
    def of(cls, concurrency: int, nemeses: Iterable[str] = (), processes: Sequence[int] | None = None) -> Crew:
        """Creates the threads of a run. By default, client thread i starts with process i."""
        names = tuple(nemeses)
        if concurrency < 0:
            raise UsageError(f"concurrency must not be negative, got {concurrency}")
        running = tuple(range(concurrency)) if processes is None else tuple(processes)
        if len(running) != concurrency or any(p < 0 or p % concurrency != i for i, p in enumerate(running)):
            raise UsageError(f"each process number must equal its thread's number modulo {concurrency}, got {running}")
        return cls(concurrency, names, running + tuple(-1 - j for j in range(len(names))))

    @property
    def threads(self) -> int:
        return (1 << len(self.processes)) - 1

    @property
    def clients(self) -> int:
        return (1 << self.concurrency) - 1

    def nemesis(self, which: int | str) -> int:
        """Returns the thread mask of the nemesis with the given position or name. Raises `UsageError` if there is no
        such nemesis."""
        position = self.nemeses.index(which) if which in self.nemeses else which
        if not isinstance(position, int) or not 0 <= position < len(self.nemeses):
            raise UsageError(f"no nemesis {which!r}; available: {', '.join(self.nemeses) or 'none'}")
        return 1 << (self.concurrency + position)

    def thread(self, process: int) -> int:
        """Returns the thread that runs or ran `process`."""
        return process % self.concurrency if process >= 0 else self.concurrency - 1 - process

    def reincarnate(self, thread: int) -> Crew:
        """Returns a copy in which `thread` has a new process number. Used after an indeterminate operation."""
        running = self.processes
        successor = running[thread] + self.concurrency
        return replace(self, processes=(*running[:thread], successor, *running[thread + 1 :]))


class Context:
    """The state of the run, as passed to a generator.

    The harness mutates the context, so a generator must not store it. `time` is in nanoseconds. `threads` is the bit
    mask of the threads that the generator may use. `free` is the mask of the idle threads among them.
    """

    __slots__ = ("crew", "free", "random", "threads", "time")

    def __init__(self, time: int, free: int, threads: int, random: _random.Random, crew: Crew) -> None:
        self.time = time
        self.free = free
        self.threads = threads
        self.random = random
        self.crew = crew

    @classmethod
    def of(cls, crew: Crew, random: _random.Random, time: int = 0) -> Context:
        """Creates the initial context, in which every thread is free."""
        return cls(time, crew.threads, crew.threads, random, crew)

    def only(self, threads: int) -> Context:
        return Context(self.time, self.free & threads, self.threads & threads, self.random, self.crew)

    @property
    def clients(self) -> int:
        """Returns the mask of client threads that the generator may use."""
        return self.threads & self.crew.clients

    @property
    def nemeses(self) -> int:
        """Returns the mask of nemesis threads that the generator may use."""
        return self.threads & ~self.crew.clients

    def process(self, thread: int) -> int:
        return self.crew.processes[thread]

    def thread(self, process: int) -> int:
        """Returns the thread that runs or ran `process`."""
        return self.crew.thread(process)

    def is_free(self, process: int) -> bool:
        """Returns whether the generator can assign an operation to `process` now.

        Raises `UsageError` if no thread runs `process`. A client and its stand-ins take each other's operations.
        """
        thread, running = self.crew.thread(process), self.crew.processes
        current = running[thread] if thread < len(running) else 0
        if current != process and current not in STAND_INS and process not in STAND_INS:
            raise UsageError(f"an operation is assigned to process {process}, but no thread runs that process")
        return bool(self.free >> thread & 1)

    def assign(self, op: Operation) -> Operation:
        """Assigns `op` to the process of a random free thread. At least one thread must be free.

        An operation that already has a process is returned unchanged.
        """
        f, key, value, process, type, time, node, error, index = op
        if process is not None or type is not _INVOKE:
            return op
        process = self.crew.processes[pick(self.free, self.random)]
        return _new(Operation, (f, key, value, process, type, time, node, error, index))


def pick(threads: int, random: _random.Random) -> int:
    """Returns a randomly chosen thread from a non-empty bit mask of threads.

    The result is the first set bit at or above a random position. This needs only one random number, however many
    threads there are. A thread that follows many unset bits is more likely, but every thread can be chosen. The
    floating-point arithmetic gives the same result on every machine.
    """
    place = int(random.random() * threads.bit_length())
    rest = threads >> place
    return place if rest & 1 else place + (rest & -rest).bit_length() - 1


def members(threads: int) -> Iterator[int]:
    """Yields the threads of a mask in ascending order."""
    while threads:
        lowest = threads & -threads
        yield lowest.bit_length() - 1
        threads ^= lowest
