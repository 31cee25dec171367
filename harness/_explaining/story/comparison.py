"""Shows how other work goes on after a call at which the subject's work seems to have ended.

The step tells of that other work, which was recorded. It does not claim that the subject lacks the stage.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence

from splitbrain.harness._explaining.story.calls import Call, between
from splitbrain.harness._explaining.story.case import Case
from splitbrain.harness._explaining.story.clues import values_in
from splitbrain.harness._explaining.story.quoting import quoted
from splitbrain.harness._explaining.story.steps import Step
from splitbrain.harness.running._timeline.packets import CLIENT

_EXAMPLES_MAX = 20
_SHORT_CHARS_MAX, _SEQUEL_CHARS_MAX = 36, 72

_SEQUEL_NS = 1_000_000_000
"""The time within which the next stage of some work is looked for."""


def comparison_steps(case: Case, troubled: Sequence[Call], related: Sequence[Call]) -> Iterator[Step]:
    """Yields the usual sequel of each `troubled` change and of the last one, unless the `related` calls have it."""
    changes = [call for call in case.trail.carriers if call.is_change]
    for last in (*troubled, *changes[-1:]):
        if not last.is_change or last.is_among_replicas:
            continue
        examples = _examples(case, last)
        pairs = [(call, sequel) for call in examples if (sequel := _sequel(case, call, last))]
        followed = {call.kind for call in related if call.time_ns > last.time_ns}
        for kind, count in Counter(sequel.kind for _, sequel in pairs).most_common(1):
            if kind not in followed and 2 * count > len(examples):
                yield next(_step(call, sequel, last) for call, sequel in pairs if sequel.kind == kind)


def _examples(case: Case, model: Call) -> list[Call]:
    """Returns undisturbed calls like `model` about other subjects, preferably later ones with the same reply."""
    alike = [call for call in case.records.calls if call.kind == model.kind and not call.is_disturbed]
    others = [call for call in alike if call not in case.trail and call is not model]
    others = [call for call in others if call.reply == model.reply] or others
    others.sort(key=lambda call: (call.time_ns < model.time_ns, abs(call.time_ns - model.time_ns)))
    return others[:_EXAMPLES_MAX]


def _sequel(case: Case, call: Call, model: Call) -> Call | None:
    """Returns the next change or poll that has most of the values in which a call differs from `model`.

    The clients of a workload read at random, so their reads continue no work, even if a server passes them on.
    """
    own = values_in(call.text) - values_in(model.text)
    readers = {CLIENT, case.subject.write.node} if case.subject.write else set()
    for other in between(case.records.calls, call.time_ns + 1, min(call.end_ns + _SEQUEL_NS, case.subject.end_ns)):
        asked = own & values_in(other.text)
        is_poll = not (other.is_change or asked or other.node in readers)
        shared = own & other.values if is_poll else asked
        if 2 * len(shared) > len(own) and (other.is_change or is_poll) and other.kind != call.kind:
            return other
    return None


def _step(call: Call, sequel: Call, model: Call) -> Step:
    own = sorted(sorted(values_in(call.text) - values_in(model.text)), key=len, reverse=True)
    first, second = quoted(call.text, _SHORT_CHARS_MAX, own), quoted(sequel.text, _SEQUEL_CHARS_MAX, own)
    has_own_result = not (sequel.is_change or sequel.unanswered)
    result = f", and gets {quoted(sequel.reply, _SHORT_CHARS_MAX, own)}" if has_own_result else ""
    sentence = f"For comparison: after {first}, {sequel.node} sends {sequel.peer} {second}{result}."
    return Step(sequel.time_ns, sentence, sequel.node, sequel.peer)
