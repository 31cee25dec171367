"""The steps for the faults themselves. They say what splitbrain did, and never that it caused the failure."""

from __future__ import annotations

from collections.abc import Collection, Iterator

from splitbrain.harness._explaining.story.call_steps import call_step
from splitbrain.harness._explaining.story.case import Case
from splitbrain.harness._explaining.story.fault_names import action_in_words, faults_in_words, nodes_of
from splitbrain.harness._explaining.story.steps import Step
from splitbrain.harness._explaining.story.words import joined
from splitbrain.harness.contracts.faults import Effect, FaultSpan
from splitbrain.harness.running._timeline.entries import seconds

_PROMPT_NS = 20_000_000
"""A fault that takes longer to find its nodes and to measure its effect has two times in a story."""

_LISTED_CHARS_MAX = 120
"""A list of faults of this length fits two rows."""


def fault_steps(case: Case) -> Iterator[Step]:
    """Yields a step for each of the `main_faults`, and one for the other faults of a case."""
    yield from (fault_step(case, fault) for fault in case.main_faults)
    if earlier := [fault for fault in case.faults if fault not in case.main_faults]:
        period = f"between now and {seconds(max(fault.end_ns for fault in earlier))}"
        start_ns = min(fault.injected_at_ns for fault in earlier)
        yield Step(start_ns, f"splitbrain injects {faults_in_words(earlier)} {period}.", is_trouble=True)


def fault_step(case: Case, fault: FaultSpan) -> Step:
    """Tells of a fault. One that only lost or held a message is told by that message."""
    call = None if fault.has(Effect.RESTARTS) else case.records.hit_by(fault)
    if call and (call.is_delayed or call.entry.is_error):
        return call_step(case, call)
    is_signal = "signal" in fault.resolved
    # Any other stop may have waited for its moment, and begins when it is confirmed.
    is_stop = fault.has(Effect.RESTARTS) and not fault.has(Effect.IMPAIRS) and not is_signal
    sentence = f"splitbrain {action_in_words(fault)}{_ending(fault)}."
    if not fault.has(Effect.RESTARTS) and fault.start_ns - fault.injected_at_ns > _PROMPT_NS:
        sentence += f" The fault is in effect by {seconds(fault.start_ns)}."
    return Step(fault.start_ns if is_stop else fault.injected_at_ns, sentence, is_trouble=True, fault=fault.id)


def other_faults_step(case: Case, told: Collection[str]) -> Iterator[Step]:
    """Yields one step for the faults that were active meanwhile, and whose IDs are not among the `told`.

    Faults that missed the subject may fall into the same period, so the step claims neither a total nor a full list.
    """
    if not (others := [fault for fault in case.active_faults if fault.id not in told]):
        return
    period = f"between now and {seconds(max(fault.end_ns for fault in others))}"
    if len(listed := faults_in_words(others)) > _LISTED_CHARS_MAX:
        faults = "Other faults" if told else "Faults"
        yield Step(others[0].injected_at_ns, f"{faults} are active {period}; the report lists them.")
    else:
        yield Step(others[0].injected_at_ns, f"The other faults {period} include {listed}.")


def _ending(fault: FaultSpan) -> str:
    if fault.has(Effect.IMPAIRS) and fault.has(Effect.RESTARTS):
        return f", and cuts the power at {seconds(fault.end_ns)}"
    if fault.has(Effect.SKEWS) and fault.description.undo:  # the correction is often the jump that matters
        return f"; the time jumps to its true value at {seconds(fault.end_ns)}"
    if not fault.has(Effect.RESTARTS):
        return f", until {seconds(fault.end_ns)}" if fault.description.undo else ""
    nodes = nodes_of(fault)
    if killed := fault.resolved.get("killed_after_grace"):
        return f", and kills {joined(killed)} at {seconds(fault.start_ns)}"
    if "signal" in fault.resolved:
        return f"; {'it has' if len(nodes) == 1 else 'they have'} exited by {seconds(fault.start_ns)}"
    return f", and restarts {'it' if len(nodes) == 1 else 'them'} at {seconds(fault.end_ns)}"
