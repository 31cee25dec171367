"""The events of which a story consists. Each can tell of itself in a sentence, and knows which others repeat it."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property, lru_cache
from typing import ClassVar, NamedTuple

from splitbrain.harness.basics.text import without_timestamp
from splitbrain.harness.explaining.copies import Copy
from splitbrain.harness.explaining.words import quoted_output
from splitbrain.harness.history.faults import family_of
from splitbrain.harness.timeline.entries import text_shape

_SHAPE_CHARS = 200
_ZEROED = str.maketrans("123456789", "0" * 9)
_cached_shape = lru_cache(maxsize=4096)(text_shape)


def shape_of(text: str) -> bytes:
    """Returns a key that is equal for texts that differ only in their numbers and IDs."""
    return _cached_shape(text[:_SHAPE_CHARS].translate(_ZEROED))


class Focus(NamedTuple):
    """What the sentences of a story point out.

    A quotation keeps the `wanted` values. `copies` are those of some values in the nodes' files, by the words for each.
    """

    wanted: Sequence[str]
    copies: Mapping[str, Sequence[Copy]]
    client: str = "a client"


@dataclass(eq=False)
class Event:
    """Something that happened on `node`, or between it and `peer`."""

    time_ns: int
    words: str
    node: str = ""
    peer: str = ""

    kind: ClassVar[str]
    """The plural by which a story says that it omits such events."""

    @cached_property
    def shape(self) -> object:
        """A key that is equal for events that differ only in their numbers."""
        return self.node, self.peer, shape_of(self.words)

    @property
    def exact(self) -> object:
        """A key that is equal for events of one shape that say the same."""
        return self.words

    def sentence(self, _focus: Focus) -> str:
        """Returns the sentence without its full stop."""
        return self.words


@dataclass(eq=False)
class Answer(Event):
    """The outcome of a client's operation on `key`."""

    start_ns: int = 0
    key: str | None = None
    is_read: bool = False
    is_wrong: bool = False

    kind = "operations"


@dataclass(eq=False)
class Harm(Event):
    """The injection of the fault with the ID `fault`, or what it did to a file of `node`."""

    fault: str = ""
    has_taken_subject: bool = False

    kind = "faults"

    @cached_property
    def shape(self) -> object:
        return (self.node, shape_of(self.words)) if self.node else family_of(self.fault)


_LINE_CHARS_MAX = 160
"""With its node, a log line of this length fits two rows."""


class Line(Event):
    """A line of a node's log."""

    kind = "log lines"

    @classmethod
    def of(cls, time_ns: int, node: str, text: str) -> Line:
        return cls(time_ns, without_timestamp(text), node)

    def sentence(self, focus: Focus) -> str:
        return f"{self.node} logs {quoted_output(self.words.strip(), _LINE_CHARS_MAX, focus.wanted)}"


class Exit(Event):
    """The end of a program that no fault has stopped."""

    kind = "exits"
