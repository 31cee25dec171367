"""Tells the faults that a test injects by itself from those of the plan.

Commands that repeat, vary or remove faults can do so only with the plan's. The test injects its own in every run.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, Any, Protocol, TypeVar, runtime_checkable

from splitbrain.harness.contracts.faults import FaultSpan, Status, family_of, nemesis_ops
from splitbrain.harness.contracts.suggestions import listed

if TYPE_CHECKING:
    from splitbrain.harness.contracts.history import History

IN_TEST = "in_test"
"""The parameter that is true in the draw of a test's own fault."""

INTERCEPT = "intercept"
"""The word with which a test asks for one hit of the nemesis `_INTERCEPTING`."""

_INTERCEPTING = "sweep"

LEFT_BY = "left_by"
"""The field of a heal that names the test which has ended without healing its fault."""


@runtime_checkable
class AnnouncesFaults(Protocol):
    """A target whose test commands inject faults for which the nodes must be prepared."""

    def announced_faults(self) -> Sequence[Any]:
        """Returns the nemeses, written as in a plan."""
        ...


_Span = TypeVar("_Span", bound=Mapping[str, object])


def of_plan(spans: Iterable[_Span]) -> list[_Span]:
    """Returns the entries of faults.jsonl that the plan caused."""
    return [span for span in spans if not _is_own(span)]


def applied(spans: Iterable[Mapping[str, Any]]) -> tuple[str, ...]:
    """Returns the kinds of fault that tests have applied, by `kind_of`."""
    return tuple(sorted({kind_of(span) for span in spans if _is_own(span) and span["status"] == Status.APPLIED}))


def kind_of(span: Mapping[str, Any]) -> str:
    """Returns a fault's family, or the word with which a test has asked for it."""
    return INTERCEPT if _is_own(span) and span["family"] == _INTERCEPTING else str(span["family"])


def is_interception(span: FaultSpan) -> bool:
    return span.family == _INTERCEPTING and bool(span.draw.get(IN_TEST))


def name_in_messages(id: str) -> str:
    """Returns what a message calls a test's own fault."""
    return "an interception" if family_of(id) == _INTERCEPTING else id


def _is_own(span: Mapping[str, Any]) -> bool:
    return bool((span.get("draw") or {}).get(IN_TEST))


def leftovers(history: History) -> list[str]:
    """Returns a note for each test that has left faults active."""
    left: dict[str, dict[str, None]] = {}
    for op in nemesis_ops(history):
        if isinstance(op.value, Mapping) and LEFT_BY in op.value:
            left.setdefault(op.value[LEFT_BY], {})[name_in_messages(op.value["fault"])] = None
    return [f"{test} ended without healing {listed(faults)}, so splitbrain did" for test, faults in left.items()]
