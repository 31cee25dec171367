"""A story, and its lines of text."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from splitbrain.harness.contracts.foreign_text import printable
from splitbrain.harness.running._timeline.entries import seconds


@dataclass(frozen=True, slots=True)
class Step:
    """A call from `node` to `peer`, an event on `node`, or a fault. `trouble` and `repeat` are its marks."""

    time_ns: int
    node: str = ""
    peer: str = ""
    text: str = ""
    reply: str = ""
    trouble: str = ""
    repeat: str = ""

    @property
    def route(self) -> str:
        return f"{self.node} → {self.peer}" if self.peer else self.node


@dataclass(frozen=True, slots=True)
class Story:
    """The steps that concern `subject`, in order. `omitted` counts the calls that mention it but have no step."""

    subject: str
    steps: Sequence[Step]
    omitted: int

    @property
    def title(self) -> str:
        return f"What happened to {self.subject}" + (
            f" ({self.omitted:,} more in the timeline)" if self.omitted else ""
        )

    def lines(self) -> list[str]:
        """Returns the title and a line for each step, without control characters."""
        width = max(len(step.route) for step in self.steps)
        lines = [f"{self.title}:"]
        for step in self.steps:
            marked = (("", step.text), ("⇒ ", step.reply), ("✗ ", step.trouble), ("↻ ", step.repeat))
            words = "  ".join(mark + text for mark, text in marked if text)
            lines.append(f"{seconds(step.time_ns):>9}  {step.route:<{width}}  {words}")
        return list(map(printable, lines))


def shortened(text: str, chars_max: int, keep: str = "") -> str:
    """Cuts off the end of a long text. If that would lose `keep`, also cuts out the middle."""
    if len(text) <= chars_max:
        return text
    at, head = text.find(keep), chars_max // 3
    if at + len(keep) < chars_max or at < 2 * head:
        return f"{text[: chars_max - 1]}…"
    start = min(at - head // 2, len(text) - (chars_max - head - 1))
    return f"{text[:head]}…{shortened(text[start:], chars_max - head - 1)}"
