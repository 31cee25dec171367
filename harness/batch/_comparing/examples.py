# mypy: disallow-any-explicit
"""A comparison with several workloads, in a customer's words: what each target cost in each example, and the choice.

It makes no extra runs, so it speaks only of the plan's faults, and labels no target CP or AP.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

from splitbrain.harness.batch._comparing import availability, cells
from splitbrain.harness.batch._comparing.assessment import DIVERGED
from splitbrain.harness.batch._comparing.figure import NOISE, Figure
from splitbrain.harness.batch._comparing.finding import Finding, Status
from splitbrain.harness.batch._comparing.regions import ASKED_MIN
from splitbrain.harness.batch._comparing.wording import counted, damage_found, listed
from splitbrain.harness.contracts._documents.comparison import Example, TargetFigures, Targets
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.judging._impact.wording import seconds

CAVEAT = (
    "These runs show costs, and prove no guarantee. "
    "With a single workload, compare also cuts off each node in turn, and labels the stores CP or AP."
)

_NO_COST = "no cost was seen"


def example(workload: str, measured: Mapping[str, Targets], missing: Mapping[str, str]) -> Example:
    """Returns the row of a workload.

    `measured` has the targets of every workload. `missing` says why the others have no figures for this one.
    """
    targets = measured[workload]
    lossy = {label for others in measured.values() for label, column in others.items() if column["lost_writes"]}
    rules = {label: _rule(column, loses_writes=label in lossy) for label, column in targets.items()}
    chosen = _cheapest({label: column for label, column in targets.items() if rules[label].holds})
    costs = {label: _costs(column) for label, column in targets.items()}
    return {
        "workload": workload,
        "rule": next((column["rule"]["words"] for column in targets.values()), ""),
        "kept": {label: finding.to_json() for label, finding in rules.items()},
        "costs": costs | {label: [why] for label, why in missing.items()},
        "chosen": chosen,
        "answer": f"Choose {listed(chosen, 'or')}." if chosen else "No store can be recommended.",
        "reason": " ".join(_reasons(targets, rules, chosen)),
        "targets": dict(targets),
    }


def headline(examples: Sequence[Example], labels: Sequence[str], event: str) -> list[str]:
    """Returns the clauses that say what each target gave up when the `event` happened. Alike targets share one."""
    alike: dict[str, list[str]] = {}
    for label in labels:
        alike.setdefault(_behaviour(label, examples), []).append(label)
    first, *others = (f"{listed(names, 'and')} {words}" for words, names in alike.items())
    return [f"When {event}, {first}" if event else first, *others]


def _rule(column: TargetFigures, *, loses_writes: bool) -> Finding:
    """Returns whether the example's rule held. A bank's total survives a lost write, but a customer would object."""
    in_plan = Finding.of(column["consistent_in_plan"])
    if in_plan.is_refuted or column["problem"] or column["outage"] or not column["rule"]["hides_losses"]:
        return in_plan
    if loses_writes:
        return Finding(Status.UNTESTED, "it lost writes in another example, which this rule would not notice")
    has_passed = cells.at(column, "invariant", "verdict") == Verdict.PASS.value and column["converged"] is not False
    return (
        Finding(Status.TESTED) if has_passed and column["faults"] and column["served_writes"] >= ASKED_MIN else in_plan
    )


def _turned_away(column: TargetFigures) -> dict[str, int]:
    """Counts the requests that were refused or left unanswered, by the application's nouns if it has any."""
    counts = {noun: of["refused"] + of["unanswered"] for noun, of in column["refusals"].items()}
    during_faults = column["served"].get("during_faults")
    if not counts and during_faults:
        counts = {"requests": during_faults["asked"] - during_faults["served"]}
    return {noun: count for noun, count in counts.items() if count}


def _cheapest(suitable: Targets) -> list[str]:
    """Returns the targets that turned the fewest away. Of those, it prefers the ones without other damage."""
    totals = {label: sum(_turned_away(column).values()) for label, column in suitable.items()}
    fewest = min(totals.values(), default=0)
    best = [label for label, total in totals.items() if total <= NOISE * fewest + ASKED_MIN]
    return [label for label in best if not damage_found(suitable[label])] or best


def _harm(column: TargetFigures) -> list[str]:
    refused = [f"{counted(noun, Figure(count))} turned away" for noun, count in _turned_away(column).items()]
    return [*refused, *damage_found(column), *[DIVERGED] * (column["converged"] is False)]


def _costs(column: TargetFigures) -> list[str]:
    """Returns the lines of a cell: the counts, and then who was refused and for how long writes were lost."""
    if column["models"] is None:
        return [f"{cells.NOT_MEASURED}: {column['problem'] or 'nothing was recorded'}"]
    lines = _harm(column)
    if column["refused_clients"]:
        lines.append(f"writes refused: {cells.refused_clients(column)}")
    if duration_s := column["loss_duration_s"]:
        lines.append(f"the losses span {seconds(duration_s)}")
    if column["outage"]:
        lines.append(f"outage: {column['outage']}")
    return lines or [_NO_COST]


def _reasons(targets: Targets, rules: Mapping[str, Finding], chosen: Sequence[str]) -> Iterator[str]:
    if broke := [label for label, finding in rules.items() if finding.is_refuted]:
        yield f"{listed(broke, 'and')} broke this rule."
    if outranked := [label for label, finding in rules.items() if finding.holds and label not in chosen]:
        yield f"{listed(outranked, 'and')} also kept this rule, but at a higher cost."
    for label, finding in rules.items():
        if finding.status is Status.UNTESTED:
            yield f"{label} is undecided: {finding.why}."
    for label in chosen:
        harm = _harm(targets[label])
        yield f"Choosing {label} costs {listed(harm, 'and')}." if harm else f"With {label}, {_NO_COST}."


def _behaviour(label: str, examples: Sequence[Example]) -> str:
    ran = [one for one in examples if label in one["targets"] and one["targets"][label]["models"] is not None]
    if not ran:
        return "could not be measured"
    columns = [one["targets"][label] for one in ran]
    broken = [one["workload"] for one in ran if Finding.of(one["kept"][label]).is_refuted]
    harm = ""
    if broken:
        harm = f"broke the {'rule' if len(broken) == 1 else 'rules'} of {listed(broken, 'and')}"
    elif any(column["staleness_ms"] for column in columns):
        harm = "returned old data"
    if any(map(_has_refused, columns)):
        return "turned customers away" + f", and {harm}" * bool(harm)
    return "kept answering" + f" but {harm}" * bool(harm)


def _has_refused(column: TargetFigures) -> bool:
    """A few requests that meet an election do not count."""
    return availability.judged(column["sides"], {}).is_refuted or sum(_turned_away(column).values()) >= ASKED_MIN
