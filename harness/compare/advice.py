# mypy: disallow-any-explicit
"""Answers "which should we choose?" for each example, from the findings alone.

Among the targets that kept the rule, it prefers those that serve both sides of a cut, and then those whose majority
goes on writing. These are differences in kind, so the answer does not change with the seed, as a count would.
"""

from collections.abc import Iterator, Mapping, Sequence

from splitbrain.harness.basics.text import few, listed
from splitbrain.harness.compare import rules
from splitbrain.harness.compare.findings import conditions, has_stopped_majority
from splitbrain.harness.compare.rules import GUARANTEES, STALE_READS, Finding, Status
from splitbrain.harness.documents.comparison import (
    Advice,
    Example,
    FindingName,
    RuleDocument,
    StanceName,
    TargetFigures,
    Targets,
)

NO_COST = "no cost was seen"

_CLAUSES_MAX = 3
"""A headline with more would push the picture off the first screen, so it groups the targets by their labels."""

_STANCES: Mapping[StanceName, str] = {
    "CP": "kept the rule but turned clients away during a split",
    "AP": "always answered",
    "neither": "failed at the rule and at service",
    "outage": "had an outage",
    "not tested": "could not be classified",
}


def example_of(targets: Targets) -> Example:
    """Returns the advice for targets that ran one workload."""
    first = next(iter(targets.values()))
    kept = {label: Finding.of(column[_required(column)]) for label, column in targets.items()}
    chosen = _preferred({label: column for label, column in targets.items() if kept[label].holds})
    return {
        "workload": first["workload"],
        "rule": _rule_in_words(first["rule"]),
        "kept": {label: finding.to_json() for label, finding in kept.items()},
        "costs": {label: costs(column) for label, column in targets.items()},
        "chosen": chosen,
        "answer": _answer(chosen),
        "reason": " ".join(_reasons(targets, kept, chosen)),
        "targets": dict(targets),
    }


def by_workload(targets: Targets) -> list[Example]:
    """Returns one example for each workload that some of the targets ran."""
    workloads = dict.fromkeys(column["workload"] for column in targets.values())
    return [example_of({label: one for label, one in targets.items() if one["workload"] == name}) for name in workloads]


def costs(column: TargetFigures) -> list[str]:
    if column["models"] is None:
        return [f"not measured: {column['problem'] or 'nothing was recorded'}"]
    return rules.in_words(rules.turned_away(column) | rules.damage(column)) or [NO_COST]


def _required(column: TargetFigures) -> FindingName:
    """A target that cannot be cut is judged under the plan's own faults, and the advice says so."""
    return "consistent_in_plan" if column.get("obstacle") or column["is_single_server"] else "consistent"


def _rule_in_words(rule: RuleDocument) -> str:
    words = rule["words"]
    return f"{words}: {GUARANTEES[words]}" if not rule["is_invariant"] and words in GUARANTEES else words


def _answer(chosen: list[str]) -> str:
    return f"Choose {listed(chosen, 'or')}." if chosen else "No store can be recommended."


def _service(column: TargetFigures) -> int:
    """Ranks the service during a cut: 2 if both sides are served, 1 if the majority is, and 0 if its writes stop."""
    if Finding.of(column["available"]).holds:
        return 2
    return 0 if any(map(has_stopped_majority, (column, *column["runs"], *column["extra_runs"]))) else 1


def _preferred(suitable: Targets) -> list[str]:
    best = max(map(_service, suitable.values()), default=0)
    return [label for label, column in suitable.items() if _service(column) == best]


def _reasons(targets: Targets, kept: Mapping[str, Finding], chosen: Sequence[str]) -> Iterator[str]:
    """Says why each other target was not chosen. Those with the same reason share a sentence."""
    alike: dict[str, list[str]] = {}
    for label, column in targets.items():
        if reason := _reason(column, kept[label], is_chosen=label in chosen):
            alike.setdefault(reason, []).append(label)
    return (f"{listed(labels, 'and')} {reason}." for reason, labels in alike.items())


def _reason(column: TargetFigures, kept: Finding, *, is_chosen: bool) -> str:
    if kept.is_refuted:
        return f"broke the rule ({kept.why})"
    if not kept.holds:
        return f"cannot be recommended, because {kept.why}"
    if _required(column) == "consistent_in_plan":
        return f"kept the rule {conditions(column)}, and met no other faults"
    if is_chosen:
        return ""
    return "kept the rule too, but " + ("turned customers away" if _service(column) else "stopped writes on both sides")


def labels_of(examples: Sequence[Example]) -> dict[str, list[StanceName]]:
    """Returns the distinct stances of each target."""
    return {label: list(dict.fromkeys(column["stance"] for column in of)) for label, of in _columns(examples).items()}


def _columns(examples: Sequence[Example]) -> dict[str, list[TargetFigures]]:
    labels = dict.fromkeys(label for example in examples for label in example["targets"])
    return {label: [one["targets"][label] for one in examples if label in one["targets"]] for label in labels}


# The sentence with which every view begins.


def headline(examples: Sequence[Example]) -> list[str]:
    """Returns the clauses that say what each target kept and gave up. Targets that behaved alike share one."""
    columns = _columns(examples)
    behaviours = {label: _behaviour(of_target) for label, of_target in columns.items()}
    if len(set(behaviours.values())) > _CLAUSES_MAX:
        behaviours = {label: _STANCES[of_target[0]["stance"]] for label, of_target in columns.items()}
    clauses = [
        f"{few([label for label in behaviours if behaviours[label] == words], 'store')} {words}"
        for words in dict.fromkeys(behaviours.values())
    ]
    return clauses or ["No target was measured"]


def _behaviour(columns: Sequence[TargetFigures]) -> str:
    measured = [column for column in columns if column["models"] is not None]
    if not measured:
        return "could not be measured"
    if any(column["outage"] for column in measured):
        return _STANCES["outage"]
    harm = ""
    if broken := [column for column in measured if Finding.of(column["consistent"]).is_refuted]:
        everything = "every rule" if len(measured) > 1 else "the rule"
        harm = f"broke {everything}" if broken == measured else f"broke {len(broken)} of the {len(measured)} rules"
    elif any(STALE_READS in cost for column in measured for cost in costs(column)):
        harm = "returned old data"
    if not any(column["is_partitioned"] for column in measured):
        return f"{harm or 'showed no violation'} {conditions(measured[0])}"
    if any(rules.judge_availability(run["sides"], {}).is_refuted for one in measured for run in (one, *one["runs"])):
        refusal = "turned customers away during a split"
        return f"{refusal}, and {harm}" if harm else refusal
    return f"always answered, but {harm}" if harm else "always answered"


# The same advice by need, for the field `advice` of a comparison in which each target ran one workload.


def advise(targets: Targets) -> list[Advice]:
    choices = []
    for example in by_workload(targets):
        suitable = [label for label, finding in example["kept"].items() if Finding.of(finding).holds]
        requires = _required(next(iter(example["targets"].values())))
        choices.append(_advice(f"If the rule must hold ({example['rule']})", requires, suitable, targets))
    if any(column["is_partitioned"] for column in targets.values()):
        suitable = [label for label, column in targets.items() if Finding.of(column["available"]).holds]
        choices.append(_advice("If clients must be served while they are cut off", "available", suitable, targets))
    others = [label for label in targets if not any(label in choice["targets"] for choice in choices)]
    undecided = [label for label in others if Finding.of(targets[label]["consistent"]).status is Status.UNTESTED]
    rejected = [label for label in others if label not in undecided]
    for heading, labels in (("Not recommended", rejected), ("Undecided", undecided)):
        if labels:
            priced = _advice(heading, None, labels, targets)
            choices.append(priced | {"targets": [], "preferred": [], "answer": f"{listed(labels, 'and')}."})
    return choices


def _advice(need: str, requires: FindingName | None, suitable: list[str], targets: Targets) -> Advice:
    preferred = _preferred({label: targets[label] for label in suitable})
    return {
        "need": need,
        "requires": requires,
        "targets": suitable,
        "preferred": preferred,
        "answer": _answer(preferred),
        "costs": [f"{label}: {listed(costs(targets[label]), 'and')}." for label in suitable],
        "priced": suitable,
    }
