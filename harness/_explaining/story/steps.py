"""A story, and its lines of text."""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from splitbrain.harness._explaining.diagnosis.disk_losses import DiskLoss
from splitbrain.harness.contracts.faults import FaultSpan
from splitbrain.harness.contracts.foreign_text import printable
from splitbrain.harness.running._timeline.disk_calls import DiskCall
from splitbrain.harness.running._timeline.entries import Entry, seconds
from splitbrain.harness.running._timeline.history_entries import fault_words
from splitbrain.harness.running._unconnected import HEADLINE

_NEAR_MAX = 3
_CHARS_MAX = 130
_TIMESTAMP = re.compile(r"^\[?\d{4}[-/]\d\d[-/]\d\d[ T][\d:.,+Z]+\]? ")


@dataclass(frozen=True, slots=True)
class Step:
    """A call from `node` to `peer`, an event on `node`, or a fault.

    A view shows only `time_ns`, `is_trouble` and `sentence`, which names its nodes itself. `node` and `peer` are for
    diagrams. The other fields are about to be removed.
    """

    time_ns: int
    node: str = ""
    peer: str = ""
    text: str = ""
    reply: str = ""
    trouble: str = ""
    repeat: str = ""

    @property
    def sentence(self) -> str:
        marked = (("", self.route), ("", self.text), ("⇒ ", self.reply), ("", self.trouble), ("", self.repeat))
        return " ".join(mark + text for mark, text in marked if text)

    @property
    def is_trouble(self) -> bool:
        return bool(self.trouble)

    @property
    def route(self) -> str:
        return f"{self.node} → {self.peer}" if self.peer else self.node


@dataclass(frozen=True, slots=True)
class Cause:
    """A likely cause. `faults` has the IDs of the faults that it blames, in order, and `loss` what one of them did.

    `steps` are those that the story needs only for this cause. A vague cause names a fault, but not how it did harm.
    """

    text: str
    faults: Sequence[str] = ()
    loss: DiskLoss | None = None
    failed_call: DiskCall | None = None
    steps: Sequence[Step] = ()
    is_vague: bool = False

    @classmethod
    def of_loss(cls, text: str, loss: DiskLoss) -> Cause:
        return cls(text, (loss.fault,), loss)


@dataclass(frozen=True, slots=True)
class Story:
    """The steps that concern `subject`, in order. `omitted` counts the calls that mention it but have no step.

    `near` has sentences about the faults and losses that nothing connects to the subject. A failure that has no subject
    has only those. `has_faults` is false if no fault of the whole run took effect. `remedy` is set instead of a cause
    if the nodes never contacted each other.

    A finding reads only `subject`, `headline`, `steps`, `suspects`, `suspicion` and `remedy`. `headline` is a sentence
    that says what went wrong with the subject. It is empty if the violation's own message says that best.
    """

    subject: str
    steps: Sequence[Step]
    omitted: int = 0
    cause: Cause | None = None
    near: Sequence[str] = ()
    has_faults: bool = True
    remedy: str = ""
    headline: str = ""

    near_title = "Near in time, but not known to be connected"

    @property
    def suspects(self) -> tuple[str, ...]:
        """The IDs of the faults that hit something that mentions the subject, best first."""
        return tuple(self.cause.faults) if self.cause else ()

    @property
    def suspicion(self) -> str:
        """One sentence that says what the best suspect did, or what else went wrong. It may be empty."""
        return self.cause.text if self.cause else ""

    @property
    def conclusion(self) -> str:
        if self.remedy:
            return f"No fault is blamed, because {HEADLINE}. {self.remedy}"
        if self.cause is None:
            advice = "; `splitbrain explain` tests which faults the failure needs" if self.has_faults else ""
            return f"The cause is unknown{advice}."
        return f"Likely cause: {self.cause.text}" + (f" {self.cause.loss.sentence()}" if self.cause.loss else "")

    @property
    def title(self) -> str:
        return f"What happened to {self.subject}" + (
            f" ({self.omitted:,} more in the timeline)" if self.omitted else ""
        )

    def lines(self) -> list[str]:
        """Returns the conclusion, the title, the steps and what is near, without control characters."""
        width = max((len(step.route) for step in self.steps), default=0)
        lines = [self.conclusion, f"{self.title}:"] if self.steps else [self.conclusion]
        for step in self.steps:
            marked = (("", step.text), ("⇒ ", step.reply), ("✗ ", step.trouble), ("↻ ", step.repeat))
            words = "  ".join(mark + text for mark, text in marked if text)
            lines.append(f"{seconds(step.time_ns):>9}  {step.route:<{width}}  {words}")
        if self.near:
            lines += [f"{self.near_title}:", *(f"  {sentence}" for sentence in self.near)]
        return list(map(printable, lines))


def in_order(steps: Iterable[Step]) -> list[Step]:
    return sorted(dict.fromkeys(steps), key=lambda step: step.time_ns)


def fault_step(fault: FaultSpan) -> Step:
    words = fault_words(fault.resolved, fault.nodes, fault.family, fault.description.action)
    undo = f"; {fault.description.undo} at {seconds(fault.end_ns)}" if fault.description.undo else ""
    return Step(fault.start_ns, trouble=f"{fault.id}: {shortened(words, _CHARS_MAX)}{undo}")


def log_step(line: Entry) -> Step:
    return Step(line.time_ns or 0, line.node, text=f"logs: {shortened(_TIMESTAMP.sub('', line.text), _CHARS_MAX)}")


def near(losses: Iterable[DiskLoss], faults: Iterable[FaultSpan], cause: Cause | None) -> list[str]:
    """Describes the latest losses and faults. Once a loss is blamed, the others only distract."""
    if cause and cause.loss:
        return []
    events = [(fault.start_ns, f"At {seconds(fault.start_ns)}, {fault_step(fault).trouble}.") for fault in faults]
    events += [(loss.time_ns, loss.sentence()) for loss in losses]
    sentences = [sentence for _, sentence in sorted(events, key=lambda event: -event[0])]
    if (omitted := len(sentences) - _NEAR_MAX) > 0:
        return [*sentences[:_NEAR_MAX], f"`splitbrain logs` lists {omitted:,} more."]
    return sentences


def shortened(text: str, chars_max: int, keep: str = "") -> str:
    """Cuts off the end of a long text. If that would lose `keep`, also cuts out the middle."""
    if len(text) <= chars_max:
        return text
    at, head = text.find(keep), chars_max // 3
    if at + len(keep) < chars_max or at < 2 * head:
        return f"{text[: chars_max - 1]}…"
    start = min(at - head // 2, len(text) - (chars_max - head - 1))
    return f"{text[:head]}…{shortened(text[start:], chars_max - head - 1)}"
