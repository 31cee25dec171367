"""Measures everything in a history that the rule for a pass asks about."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import replace
from typing import TYPE_CHECKING

from splitbrain.harness.contracts.faults import phases, spans
from splitbrain.harness.contracts.observations import PROBE, REQUESTS, command_requests, markers
from splitbrain.harness.judging._pass_rule import (
    assumed_answers,
    collapses,
    denials,
    extra_reads,
    failover_waits,
    few_successes,
    outcomes,
    recovery,
    refusals,
    under_load,
    unfinished,
)
from splitbrain.harness.judging._pass_rule.coverage import Coverage, coverage
from splitbrain.harness.judging._pass_rule.planned import Planned
from splitbrain.harness.judging.answers import Answers, client_answers
from splitbrain.harness.judging.common_errors import CHARS_MAX, error_text, most_common_error

if TYPE_CHECKING:
    from splitbrain.harness.contracts.history import History


def of_load(history: History, answers: Answers, families: Collection[str], planned: Planned) -> Coverage:
    """Returns the evidence that only the load can supply. The load may still be running."""
    return coverage(answers, spans(history), families, command_requests(history), planned, _unconnected(history))


def of_run(history: History, families: Collection[str], planned: Planned, whole: History | None = None) -> Coverage:
    """Returns all evidence of a run, or of one flow of the `whole` run.

    A loss in any flow counts for all, because the probes end at the first.
    """
    answers = client_answers(history)
    tested = of_load(history, answers, families, planned)
    operations = outcomes.of_operations(history, answers)
    latest = operations | outcomes.of_commands(history)
    faults, marks = spans(history), phases(history)
    lapsed = outcomes.lapsed(latest, faults)
    every_stop = under_load.stops(history, faults, marks)
    stops = {kind: stop.since_ns for kind, stop in every_stop.items() if not stop.ended_refusals}
    ended_refusals = [refusal for stop in every_stop.values() for refusal in stop.ended_refusals]
    collapse = collapses.lasting(history)
    unserved = [*tested.vain, *({*lapsed, *stops} & operations.keys()), *([] if tested.ok_ops else [None])]
    starts_ns = {fault.id: fault.start_ns for fault in faults}
    since_ns: dict[str | None, int] = {kind: starts_ns[id] for kind, id in lapsed.items() if kind not in tested.vain}
    has_lapsed = "final" in marks and any(latest[kind].tried_ns >= marks["final"].time for kind in lapsed)
    losses = recovery.lasting_shortfalls(whole or history)
    if planned.recorded_outage and not (has_lapsed or stops or collapse):
        losses = [planned.recorded_outage]
    is_cut_short = planned.marks_end and unfinished.is_cut_off(history)
    return replace(
        tested,
        errors={kind: _error(history, kind, since_ns.get(kind)) for kind in unserved},
        vain_commands=outcomes.vain_commands(history),
        lapsed=lapsed,
        losses=losses,
        stops=stops,
        unserved_reads=under_load.unserved_reads(history, marks),
        uncommitted_updates=under_load.uncommitted_updates(history),
        unlike_node=extra_reads.objection(whole or history),
        collapse=str(collapse or ""),
        refusals=refusals.description(history, ended_refusals),
        denials=denials.description(history),
        few_successes=few_successes.description(history, planned),
        assumed_contention=few_successes.assumption(history, planned),
        assumed_answer=assumed_answers.assumption(whole or history),
        not_compared=recovery.comparison(whole or history).assumptions,
        missing_failovers=list(failover_waits.missing(whole or history, planned.awaiting_failovers)),
        is_outage=bool(has_lapsed or losses or stops or collapse) and not is_cut_short,
        is_cut_short=is_cut_short,
    )


def _error(history: History, f: str | None, lapsed_ns: int | None) -> str:
    """Quotes the error that remains if a function has lapsed, because earlier errors may be those of a fault."""
    if lapsed_ns is None:
        return most_common_error(history, f)
    failed = [probe.value for probe in markers(history, PROBE) if probe.value.get("f") == f]
    if failed := [probe for probe in failed if not probe.get("served")]:
        return f"the last error is {error_text(failed[-1].get('error'))[:CHARS_MAX]}"
    healed_ns = max(fault.end_ns for fault in spans(history))
    return most_common_error(history, f, since_ns=healed_ns) or most_common_error(history, f, since_ns=lapsed_ns)


def _unconnected(history: History) -> list[tuple[int, int]]:
    """Returns the time and the number of the connection attempts of test commands that failed, for each period."""
    return [
        (at_ms * 1_000_000, count)
        for op in markers(history, REQUESTS)
        for at_ms, count in zip(op.value.get("at_ms", ()), op.value.get("unconnected", ()), strict=False)
    ]
