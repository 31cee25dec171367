# mypy: disallow-any-explicit
"""Says what a campaign has tried and what is untried, and words the caveats that qualify its verdict."""

import re
from collections import Counter
from collections.abc import Callable, Collection, Hashable, Iterable, Iterator, Mapping, Sequence
from enum import StrEnum
from functools import partial
from typing import NamedTuple

from splitbrain.harness.basics.plugins import claim_in_words, family_in_words, printed_checker_name
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.campaign.isolation import system_of
from splitbrain.harness.contracts.aimed_faults import Extent
from splitbrain.harness.documents.campaign import (
    AccountDocument,
    CampaignDocument,
    CampaignFailure,
    CrashPoint,
    CrashPoints,
    EssentialDocument,
    ExcusedExits,
    ExperimentDocument,
    GapDocument,
    MissingFault,
    QuotedError,
    RefusedFeatures,
    ServerErrorsItem,
)
from splitbrain.harness.explaining.words import joined
from splitbrain.harness.search.candidates import TOO_HARSH, Account, Outcome, State, Tally, accounts, outcomes
from splitbrain.harness.search.deployment_schedules import VARIANTS_IN_WORDS
from splitbrain.harness.search.experiments import Disturbance, Experiment, PlaceKind
from splitbrain.harness.search.record import Record
from splitbrain.harness.search.recorded_run import Run
from splitbrain.harness.verdicts.coverage import ServerErrors

# Says what held, what was tried and what is untried, for the summary of `splitbrain test` and the campaign page.
#
# It reads the account of the current build, from which the page's tables are made too.

NAMES_MAX = 4
"""The number of claims or roles that a line names."""


class Coverage(NamedTuple):
    """The claims and the fault families of a campaign with one target. No name is in two lists.

    Attributes:
        held: The claims that were judged and never violated. Unless no fault is possible, each has met one.
        failed: The faults of the runs that have shown an open failure.
        tried: The other faults under which a claim was judged.
        measured: The faults that only have a row in the table of their costs.
        untried_faults: The other faults that the search can use, those of its main schedules first.
        too_harsh: The claimed faults that no run will have, because only claims about time cover them.
    """

    held: list[str]
    untried_claims: list[str]
    failed: list[str]
    tried: list[str]
    measured: list[str]
    untried_faults: list[str]
    too_harsh: list[str]

    @classmethod
    def of(cls, found: CampaignDocument) -> Coverage:
        accounts = found["experiments"].values()
        experiments = [experiment for account in accounts for experiment in account["each"]]
        with_fault = [experiment for experiment in experiments if experiment["family"]]
        judged = [experiment for experiment in with_fault if experiment["state"] != State.UNTRIED.value]
        untried_claims = _without(_claims(with_fault), _claims(judged))
        unchecked = [printed_checker_name(claim["claim"]) for claim in found["unchecked"]]
        passed = (
            printed_checker_name(claim["claim"]) for claim in found["claims"] if claim["clean"] > claim["excused"]
        )
        violated = [printed_checker_name(claim["claim"]) for claim in found["claims"] if claim["violated"]]
        failed = sorted({family for failure in found["failures"] for family in failure.get("open_under", ())})
        tried = sorted(_without((experiment["family"] for experiment in judged), failed))
        measured = _without((family for row in found["situations"] for family in row["faults"]), [*failed, *tried])
        planned = [experiment["family"] for experiment in with_fault]
        harsh = (
            fault["family"] for account in accounts for fault in account["impossible"] if fault["why"] == TOO_HARSH
        )
        return cls(
            held=sorted(_without([*passed, *_claims(judged)], [*violated, *untried_claims, *unchecked])),
            untried_claims=_without(untried_claims, violated),
            failed=failed,
            tried=tried,
            measured=measured,
            untried_faults=_without(planned, [*failed, *tried, *measured]),
            too_harsh=_without(harsh, [*failed, *planned, *measured]),
        )


def narrowed(found: CampaignDocument, target: str) -> CampaignDocument:
    """Returns a document in which the fields that `coverage_rows` reads concern only one target."""
    return {
        **found,
        "experiments": {target: found["experiments"][target]},
        "claims": [claim for claim in found["claims"] if claim["target"] == target],
        "missing": [item for item in found.get("missing", ()) if item.get("target") == target],
        "unchecked": [claim for claim in found["unchecked"] if claim["target"] == target],
        "failures": [failure for failure in found["failures"] if failure["target"] == target],
        "situations": [row for row in found["situations"] if row["target"] == target],
    }


def open_failures(found: CampaignDocument) -> list[CampaignFailure]:
    """Returns the failures that the current build has shown in earlier invocations only, and that are not gone."""
    return [failure for failure in found["failures"] if failure.get("state") == "open" and not failure["here"]]


def as_open(failure: CampaignFailure) -> str:
    """Says which claim an open failure violates, and under which faults."""
    faults = _faults_in_words(failure.get("open_under", ()))
    under = f"under {faults}" if faults else "without any fault"
    claim = printed_checker_name(failure["claim"])
    return f"this build has violated {claim} {under} ({failure['anomaly']}, seed {failure['seed']})"


def missing_by_target(found: CampaignDocument) -> dict[str, str]:
    """Names the missing items of the checklist."""
    missing = _named_as_missing(found)
    if any("target" not in item for item in missing):
        return {"": one_line((item["text"], item["role"]) for item in missing)}
    targets = dict.fromkeys(item["target"] for item in missing)
    return {target: _demands([item for item in missing if item["target"] == target]) for target in targets}


def _named_as_missing(found: CampaignDocument) -> Sequence[EssentialDocument]:
    """Returns the essentials, if any are missing. Their runs do most of the other items too."""
    missing = found.get("missing", ())
    return [item for item in missing if "target" not in item] or missing


def _demands(missing: Sequence[EssentialDocument]) -> str:
    claims = [item["text"] for item in missing if "claim" in item]
    faults = [item for item in missing if "claim" not in item]
    named = [item for item in faults if item["family"]] or faults
    parts = [", ".join(item["text"] for item in named), f"a pass of {listed(claims)}" if claims else ""]
    return "; ".join(filter(None, parts))


def coverage_rows(found: CampaignDocument) -> Iterator[tuple[str, str]]:
    """Yields a label and a text for each line. A line without a label continues the previous one."""
    coverage, essentials = Coverage.of(found), found.get("essentials", ())
    done = [essential for essential in essentials if essential["is_done"] and "claim" not in essential]
    done = [essential for essential in done if essential["family"] not in coverage.failed]
    missing = _named_as_missing(found)
    if coverage.held:
        yield "passed", _claims_in_words(found, coverage.held, _faultless_claims(found) if coverage.tried else ())
    if done or found["experiments"]:  # an interrupt may come before the account is begun
        yield from _labelled("tried", _tried(coverage, done, _families(missing)))
    yield from _labelled("untried", _untried(found, coverage, _families(missing)))


def _tried(coverage: Coverage, done: Sequence[EssentialDocument], missing: Sequence[str]) -> Iterator[str]:
    """Yields the essentials that are done, and then the other faults. Those of `missing` were not enough."""
    others = _without(coverage.tried, _families(done))
    faults = ", ".join(
        f"some {family_in_words(family)}" if family in missing else family_in_words(family) for family in others
    )
    if done:
        yield one_line((essential["text"], essential["role"]) for essential in done)
    if faults:
        yield f"also {faults}" if done else faults
    elif not (done or coverage.failed):
        yield "nothing yet"


def _untried(found: CampaignDocument, coverage: Coverage, missing: Sequence[str]) -> Iterator[str]:
    """Yields the widest gaps first. The faults of the line `missing` are not named again."""
    if faults := _without(coverage.untried_faults, missing):
        yield _faults_in_words(faults)
    if variants := _untried_variants(found, coverage):
        yield ", ".join(variants)
    if traits := [trait for account in found["experiments"].values() for trait in account.get("untried_traits", ())]:
        yield f"a load with {joined(traits)}"
    if coverage.untried_claims:
        yield f"every fault for these claims: {_claims_in_words(found, coverage.untried_claims)}"
    points = [counts for account in found["experiments"].values() if (counts := account.get("crash_points"))]
    tried, total = (sum(counts[name] for counts in points) for name in ("tried", "total"))
    if 0 < tried < total:
        yield f"{total - tried:,} of the {total:,} known outcomes of a crash during a write or a start"
    has_more = any(account["untried"] for account in found["experiments"].values())
    if has_more and coverage.tried and not (faults or coverage.untried_claims):
        yield "other timings and combinations of these faults"
    if coverage.too_harsh:
        yield f"{_faults_in_words(coverage.too_harsh)}, which are too harsh for claims about time"


def _untried_variants(found: CampaignDocument, coverage: Coverage) -> list[str]:
    """Names the faults of a deployment that no run has tried, although one has tried their family."""
    experiments = [one for account in found["experiments"].values() for one in account["each"]]
    tried = {one["variant"] for one in experiments if one["state"] != State.UNTRIED.value}
    planned = {one["variant"] for one in experiments if one["family"] in coverage.tried}
    return [words for variant, words in VARIANTS_IN_WORDS.items() if variant in planned - tried]


def one_line(essentials: Iterable[tuple[str, str]]) -> str:
    """Returns essentials as in `concurrent writes; a kill and a SIGTERM of api and db`, given their texts and roles."""
    roles_of: dict[str, list[str]] = {}
    for text, role in essentials:
        roles_of.setdefault(text, []).extend([role] if role else [])
    texts_of: dict[str, list[str]] = {}
    for text, roles in roles_of.items():
        texts_of.setdefault(_of_roles(roles) or text, []).append(text)
    parts = [joined(texts) + (place if roles_of[texts[0]] else "") for place, texts in texts_of.items()]
    return ("; " if any(roles_of.values()) else ", ").join(parts)


def _of_roles(roles: Sequence[str]) -> str:
    if len(roles) > NAMES_MAX:
        return f" of {len(roles)} services"
    return f" of {joined(roles)}" if roles else ""


def listed(names: Sequence[str], separator: str = ", ") -> str:
    more = len(names) - NAMES_MAX
    return separator.join(names) if more <= 1 else f"{separator.join(names[:NAMES_MAX])} and {more:,} more"


def _labelled(label: str, lines: Iterable[str]) -> Iterator[tuple[str, str]]:
    return (("" if place else label, line) for place, line in enumerate(lines))


def _claims_in_words(found: CampaignDocument, claims: Sequence[str], faultless: Collection[str] = ()) -> str:
    """The `faultless` claims are marked, because the faults that a summary lists did not meet them."""
    words = {
        printed_checker_name(experiment["claim"]): claim_in_words(experiment["claim"], target, experiment["workload"])
        for target, account in found["experiments"].items()
        for experiment in account["each"]
    }

    def described(claim: str) -> str:
        name = words.get(claim) or claim_in_words(claim, "", "")
        return f"{name} without faults" if claim in faultless else name

    return listed(list(dict.fromkeys(map(described, claims))))


def _faultless_claims(found: CampaignDocument) -> list[str]:
    """Returns the claims that cover no fault of the search."""
    experiments = [experiment for account in found["experiments"].values() for experiment in account["each"]]
    return _without(_claims(experiments), _claims([experiment for experiment in experiments if experiment["family"]]))


def _faults_in_words(families: Iterable[str]) -> str:
    return ", ".join(map(family_in_words, families))


def _families(essentials: Iterable[EssentialDocument]) -> list[str]:
    return [essential["family"] for essential in essentials]


def _claims(experiments: Iterable[ExperimentDocument]) -> list[str]:
    return [printed_checker_name(experiment["claim"]) for experiment in experiments]


def _without(names: Iterable[str], excluded: Iterable[str]) -> list[str]:
    """Returns the other names, each once, in their order."""
    unwanted = set(excluded)
    return [name for name in dict.fromkeys(names) if name not in unwanted]


# Summarizes the untried experiments of an account, which may be thousands, and describes each gap.
#
# An experiment belongs to the widest gap that contains it, such as "no run has judged this claim under a clock fault".

NO_FAULTS = "no faults"


class GapKind(StrEnum):
    """What no run has tried, from the widest statement to the narrowest."""

    FAULT = "fault"
    CLAIM = "claim"
    CLAIM_UNDER_FAULT = "claim-under-fault"
    VARIANT = "variant"
    CLAIM_UNDER_VARIANT = "claim-under-variant"
    PLACE = "place"
    REQUEST = "request"
    CRASH_POINT = "crash-point"
    COMBINATION = "combination"


_Names = tuple[str, str, str]
"""A claim, a fault and a place in words. Those about which a gap says nothing are empty."""


def gaps(experiments: Mapping[Experiment, Tally]) -> list[GapDocument]:
    """Returns the gaps of an account, the widest first."""
    label = claim_labels(experiments)
    tried = [experiment for experiment, tally in experiments.items() if tally.state is not State.UNTRIED]
    untried = [experiment for experiment, tally in experiments.items() if tally.state is State.UNTRIED]
    found = []
    for kind, name in _statements(label).items():
        disproved = set(map(name, tried)) | ({_EVERYWHERE} if kind in _OF_PLACES else set())
        if kind is GapKind.PLACE:
            disproved |= _disturbed_dependencies(tried)
        found += _merged(kind, Counter(names for names in map(name, untried) if names not in disproved))
        untried = [experiment for experiment in untried if name(experiment) in disproved]
    return found + ([_gap(GapKind.COMBINATION, [], len(untried))] if untried else [])


def claim_labels(experiments: Iterable[Experiment]) -> dict[tuple[str, str], str]:
    """Names each claim, by its workload and its ID. The name includes the workload if the claim has several."""
    claims = dict.fromkeys((experiment.workload, experiment.claim) for experiment in experiments)
    workloads = Counter(claim for _, claim in claims)
    return {(workload, id): id if workloads[id] == 1 else f"{id} in {workload}" for workload, id in claims}


_OF_PLACES = (GapKind.PLACE, GapKind.REQUEST, GapKind.CRASH_POINT)

_OF_SWEPT = {PlaceKind.REQUEST: GapKind.REQUEST, PlaceKind.CRASH_POINT: GapKind.CRASH_POINT}

_EVERYWHERE: _Names = ("", "", "")


def _statements(label: Mapping[tuple[str, str], str]) -> dict[GapKind, Callable[[Experiment], _Names]]:
    def claim(experiment: Experiment) -> str:
        return label[experiment.workload, experiment.claim]

    def family(experiment: Experiment) -> str:
        return experiment.disturbance.family or NO_FAULTS

    def place(kind: GapKind, experiment: Experiment) -> _Names:
        at = experiment.disturbance.place
        is_meant = at.kind is not PlaceKind.SYSTEM and _OF_SWEPT.get(at.kind, GapKind.PLACE) is kind
        return ("", "", str(at)) if is_meant else _EVERYWHERE

    return {
        GapKind.FAULT: lambda experiment: ("", family(experiment), ""),
        GapKind.CLAIM: lambda experiment: (claim(experiment), "", ""),
        GapKind.CLAIM_UNDER_FAULT: lambda experiment: (claim(experiment), family(experiment), ""),
        GapKind.VARIANT: lambda experiment: ("", experiment.disturbance.fault, ""),
        GapKind.CLAIM_UNDER_VARIANT: lambda experiment: (claim(experiment), experiment.disturbance.fault, ""),
        **{kind: partial(place, kind) for kind in _OF_PLACES},
    }


def _disturbed_dependencies(tried: Iterable[Experiment]) -> set[_Names]:
    """Returns the dependencies on which a kind of request was disturbed."""
    links = {experiment.disturbance.place for experiment in tried if experiment.disturbance.place.is_link}
    return {("", "", str(link._replace(kind=PlaceKind.DEPENDENCY, name=""))) for link in links}


def _merged(kind: GapKind, counts: Mapping[_Names, int]) -> list[GapDocument]:
    """Returns one gap for all claims that lack the same faults and places."""
    by_claim: dict[str, GapDocument] = {}
    for (claim, fault, place), number in sorted(counts.items()):
        gap = by_claim.setdefault(claim, _gap(kind, [claim] if claim else [], 0))
        gap["faults"] += [fault] if fault else []
        gap["places"] += [place] if place else []
        gap["experiments"] += number
    merged: dict[Hashable, GapDocument] = {}
    for gap in by_claim.values():
        first = merged.setdefault((tuple(gap["faults"]), tuple(gap["places"])), gap)
        if first is not gap:
            first["claims"] += gap["claims"]
            first["experiments"] += gap["experiments"]
    return list(merged.values())


def _gap(kind: GapKind, claims: list[str], experiments: int) -> GapDocument:
    return {"kind": kind.value, "claims": claims, "faults": [], "places": [], "experiments": experiments}


_GAPS = {
    GapKind.FAULT: "{faults}, with any claim",
    GapKind.CLAIM: "{claims}, under any fault",
    GapKind.CLAIM_UNDER_FAULT: "{claims} under {faults}",
    GapKind.VARIANT: "{faults}, with any claim",
    GapKind.CLAIM_UNDER_VARIANT: "{claims} under {faults}",
    GapKind.PLACE: "any fault that is aimed at {places}",
    GapKind.REQUEST: "any fault that is aimed at {requests}",
    GapKind.CRASH_POINT: "any fault at {points:,} of the crash points",
    GapKind.COMBINATION: "some combinations of a claim, a fault and a place",
}


def describe_gap(gap: GapDocument, names_max: int) -> str:
    """Returns what a gap leaves untried. Longer lists than `names_max` are cut, but every fault family is named."""
    measured = f" (measured, but not searched: {', '.join(gap['measured'])})" if "measured" in gap else ""
    untried = _GAPS[GapKind(gap["kind"])].format(
        claims=_listed([printed_checker_name(claim) for claim in gap["claims"]], names_max),
        faults=_faults(gap["faults"], names_max),
        places=_listed(gap["places"], names_max),
        points=len(gap["places"]),
        requests=_requests(gap["places"]),
    )
    return untried + measured


def _faults(names: Sequence[str], names_max: int) -> str:
    families = dict.fromkeys(name.partition(" (")[0] for name in names)
    if len(names) > max(names_max, len(families)):
        return f"{len(names):,} variants of {', '.join(families)}"
    return ", ".join("a load without faults" if name == NO_FAULTS else name for name in names)


def _requests(names: Sequence[str]) -> str:
    examples = " and ".join(names[:2])
    return f"{len(names):,} kinds of request, such as {examples}" if names[2:] else examples


def _listed(names: Sequence[str], names_max: int) -> str:
    more = len(names) - names_max
    return ", ".join(names) if more <= 1 else f"{', '.join(names[:names_max])} and {more:,} more"


# The sentences that qualify a campaign's verdict, or say how to improve it, for the terminal and the page.

_ADVICE = {
    Outcome.NOT_REACHED: "not reached yet: run the command again, and the campaign continues with them",
    Outcome.NO_EFFECT: "attempted, but the fault did not take effect: a longer or busier load gives it more chances",
    Outcome.NO_FAILOVER: "attempted, but they depend on a failover, and no change of the primary was seen",
    Outcome.UNJUDGED: "attempted, but the claim was not judged: the reports of `campaign --keep all` say why",
}


def advice(account: AccountDocument) -> list[str]:
    """Returns a sentence for each reason why experiments are untried, given an item of the JSON's `experiments`."""
    reasons = account["why_untried"]
    return [f"{reasons[reason]:,} {remedy}" for reason, remedy in _ADVICE.items() if reasons.get(reason)]


_OPTION = re.compile(r"(?:the faults' )?`(time|interval|recovery|nodes)`")

_CHOSEN = re.compile(r"`(rate|settle|concurrency|arrivals|timeout)\b")
"""The settings that the advice of a run may name: those with an option, and those that a campaign chooses itself."""


def with_own_options(why: str) -> str:
    """Returns the reason for an inconclusive run, with its advice in the terms of the command."""
    chosen = " and ".join(f"`{name}`" for name in dict.fromkeys(_CHOSEN.findall(why)))
    return _OPTION.sub(r"--\1", why) + (f" (only a gate or a single run can set {chosen})" if chosen else "")


def missing_failovers(document: CampaignDocument) -> dict[str, str]:
    """Returns a sentence for each target whose primary was never seen to change, although runs needed that."""
    sentences = {}
    counts = ((row["target"], row["failovers"]) for row in document.get("situations", ()))
    failed_over = {target for target, cell in counts if cell and cell["count"]}
    for target, profile in document.get("profiles", {}).items():
        if target in failed_over:  # the table says under which faults it did not
            continue
        account = document.get("experiments", {}).get(target)
        lacking = account["why_untried"].get(Outcome.NO_FAILOVER, 0) if account else 0
        if sentence := profile.get("no_failover"):
            sentences[target] = str(sentence)
        elif lacking and not profile.get("failover_ending"):
            sentences[target] = (
                f"the primary never changed in the runs of {lacking:,} combinations that need a failover"
            )
    return sentences


class Caveat(NamedTuple):
    """Something that the runs have seen although no claim forbids it, or that they could not see."""

    label: str
    target: str
    text: str


def caveats(document: CampaignDocument, exits_max: int | None = None) -> Iterator[Caveat]:
    """Yields the caveats of the current build. The kinds of exit beyond `exits_max` are only counted."""
    exits = document.get("excused_exits", [])
    for item in exits[:exits_max]:
        times = "once" if item["exits"] == 1 else f"{item['exits']:,} times"
        runs = f" in {item['runs']:,} runs" if item["runs"] > 1 else ""
        text = f"{item['node']} exited {times}{runs}, which its restart policy allows: {item['error']}"
        yield Caveat("exits", item["target"], text)
    if others := exits[len(exits[:exits_max]) :]:
        count = sum(item["exits"] for item in others)
        yield Caveat("exits", others[0]["target"], f"and {count:,} more with other errors, which the page lists")
    for answered in document.get("server_errors", ()):
        quoted = [(one["error"], one["times"]) for one in answered["commonest"]]
        yield Caveat("errors", answered["target"], str(ServerErrors(answered["errors"], answered["requests"], quoted)))
    for refused in document.get("refused_features", ()):
        features = ", ".join(refused["features"])
        text = f"the simulator lacks {features}, which the program requested, so it may act differently on Linux"
        yield Caveat("limits", refused["target"], text)


def impossible(document: CampaignDocument) -> dict[str, list[str]]:
    """Returns, by target, a sentence for each reason why a campaign cannot use some faults.

    A fault that other schedules can use is followed by the schedules that lack it. One that no schedule has is left
    out if the table of situations has measured it.
    """
    names: dict[tuple[str, str], dict[str, None]] = {}
    for untried in document["untried"]:
        if not untried.get("is_possible"):
            names.setdefault((untried["target"], untried["why"]), {})[untried["family"]] = None
    for target, account in document.get("experiments", {}).items():
        used = {experiment["family"] for experiment in account["each"]}
        rows = (row for row in document.get("situations", ()) if row["target"] == target)
        only_measured = {family for row in rows for family in row["faults"]} - used
        for fault in (fault for fault in account["impossible"] if fault["family"] not in only_measured):
            where = f" (in {', '.join(fault['schedules'])})" if fault["schedules"] and fault["family"] in used else ""
            names.setdefault((target, fault["why"]), {})[fault["family"] + where] = None
    sentences: dict[str, list[str]] = {}
    for (target, why), families in names.items():
        sentences.setdefault(target, []).append(f"{', '.join(families)}: {why}")
    return sentences


# Builds the account of experiments for a campaign's JSON document.

Shown = tuple[str, str, Iterable[Run]]
"""The fingerprint of a distinct failure, a claim that it violates, and the runs that show it."""

ONLY_MEASURED = "it was measured for the table of situations, but the search has judged no claim under it"


def experiments(record: Record, failures: Iterable[Shown]) -> dict[str, AccountDocument]:
    """Returns the item `experiments` of a campaign's JSON document, for each target that has an account."""
    failed: dict[str, dict[Experiment, set[str]]] = {}
    for fingerprint, claim, runs in failures:
        for run in runs:
            for experiment, outcome in outcomes(run):
                if outcome is Outcome.FAILED and experiment.claim == claim:
                    failed.setdefault(run.target, {}).setdefault(experiment, set()).add(fingerprint)
    # Without a scope, nothing says which experiments are missing.
    known = {target: account for target, account in accounts(record).items() if target in record.scopes}
    documents = {target: _account(account, failed.get(target, {})) for target, account in known.items()}
    measured = {(run.target, family) for run in record.runs if run.situation for family in run.applied}
    for target, document in documents.items():
        for gap in (gap for gap in document["gaps"] if gap["kind"] == GapKind.FAULT):
            if families := [family for family in gap["faults"] if (target, family) in measured]:
                gap["measured"] = families
    return documents


def untried_faults(by_target: Mapping[str, AccountDocument]) -> list[MissingFault]:
    """Returns the fault families that a search could have tried but has not, given the result of `experiments`."""
    return [
        {
            "target": target,
            "family": family,
            "why": ONLY_MEASURED if family in gap.get("measured", ()) else "no run has judged a claim under it",
            "is_possible": True,
        }
        for target, account in by_target.items()
        for gap in account["gaps"]
        if gap["kind"] == GapKind.FAULT
        for family in gap["faults"]
        if family != NO_FAULTS
    ]


def _account(account: Account, failures: Mapping[Experiment, set[str]]) -> AccountDocument:
    tallies = account.experiments
    states = Counter(tally.state for tally in tallies.values())
    return {
        "total": len(tallies),
        "tried": states[State.TRIED] + states[State.FAILED],
        "failed": states[State.FAILED],
        "untried": states[State.UNTRIED],
        "why_untried": dict(Counter(filter(None, (tally.why_untried for tally in tallies.values())))),
        "unaccounted_runs": account.unaccounted_runs,
        "crash_points": crash_points(tallies),
        "untried_traits": list(account.untried_traits),
        "gaps": gaps(tallies),
        "impossible": [
            {"family": fault.family, "why": fault.why, "schedules": list(fault.schedules)}
            for fault in account.impossible
        ],
        "each": [_experiment(experiment, tally, failures.get(experiment, ())) for experiment, tally in tallies.items()],
    }


def _experiment(experiment: Experiment, tally: Tally, failures: Iterable[str]) -> ExperimentDocument:
    family, variant, place = experiment.disturbance
    return {
        "workload": experiment.workload,
        "claim": experiment.claim,
        "family": family,
        "variant": variant,
        "place": {"kind": place.kind.value, "role": place.role, "callee": place.callee, "name": place.name},
        "state": tally.state.value,
        "passed": tally.passed,
        "failed": tally.failed,
        "why": tally.why_untried,
        "failures": sorted(failures),
    }


# Counts the outcomes at crash points. An outcome is tried once any claim was judged after it.


def crash_points(tallies: Mapping[Experiment, Tally]) -> CrashPoints | None:
    """Returns the item `crash_points` of an account's JSON, or None if no sweep has revealed a point."""
    tried = {experiment.disturbance for experiment, tally in tallies.items() if tally.state is not State.UNTRIED}
    return counted_points({experiment.disturbance: experiment.disturbance in tried for experiment in tallies})


def counted_points(hits: Mapping[Disturbance, int]) -> CrashPoints | None:
    """Counts those of some disturbances that are at crash points. Returns None if there is none."""
    outcomes = [outcome for outcome in hits if outcome.place.kind is PlaceKind.CRASH_POINT]
    if not outcomes:
        return None
    outcomes.sort(key=lambda outcome: (outcome.place, outcome))
    extent = Extent.of([(outcome.place.name, hits[outcome] > 0) for outcome in outcomes])
    return {
        "total": extent.total,
        "tried": extent.tried,
        "has_first_start": extent.has_first_start,
        "has_compaction": extent.has_compaction,
        "untried": [_described(outcome) for outcome in outcomes if not hits[outcome]],
    }


def _described(outcome: Disturbance) -> CrashPoint:
    place = outcome.place
    fault = f"{outcome.family} ({outcome.outcome})" if outcome.outcome else outcome.family
    return {
        "role": place.role,
        "point": place.name,
        "fault": outcome.family,
        "outcome": outcome.outcome,
        "text": f"{place}: {fault}",
    }


def points_tried(accounts: Iterable[AccountDocument]) -> str:
    """Says how many outcomes were tried, given items of the JSON's `experiments`. Returns "" if none is known."""
    counts = [points for account in accounts if (points := account.get("crash_points"))]
    return points_in_words(*counts) if counts else ""


def points_in_words(*counts: CrashPoints) -> str:
    tried, total = (sum(count[name] for count in counts) for name in ("tried", "total"))
    has_first_start = all(count.get("has_first_start") for count in counts)
    has_compaction = all(count.get("has_compaction") for count in counts)
    return str(Extent(tried, total, has_first_start, has_compaction))


# Lists what a pass must not hide: excused exits, the errors of servers, and the limits of the simulator.


def excused_exits(runs: Sequence[Run]) -> list[ExcusedExits]:
    """Returns an item for each node and error, the most frequent first."""
    items: dict[tuple[str, ...], ExcusedExits] = {}
    for run in runs:
        for exits in run.exits:
            first: ExcusedExits = {
                "target": system_of(run),
                "node": exits.node,
                "error": exits.error,
                "exits": 0,
                "runs": 0,
                "first_seed": run.seed,
            }
            item = items.setdefault((first["target"], *exits.kind), first)
            item["exits"] += exits.times
            item["runs"] += 1
    return sorted(items.values(), key=lambda item: -item["exits"])


def server_errors(runs: Sequence[Run]) -> list[ServerErrorsItem]:
    """Returns an item for each target that has any. The errors of a failed run may be part of its failure."""
    by_target: dict[str, list[ServerErrors]] = {}
    for run in (run for run in runs if run.verdict is Verdict.PASS):
        by_target.setdefault(system_of(run), []).append(run.server_errors)
    items: list[ServerErrorsItem] = []
    for target, each in by_target.items():
        errors, requests = sum(one.errors for one in each), sum(one.requests for one in each)
        total = ServerErrors.of((quoted for one in each for quoted in one.commonest), errors, requests)
        commonest: list[QuotedError] = [{"error": error, "times": times} for error, times in total.commonest]
        items.append({"target": target, "errors": errors, "requests": requests, "commonest": commonest})
    return [item for item in items if item["errors"]]


def refused_features(runs: Sequence[Run]) -> list[RefusedFeatures]:
    """Returns an item for each target to which the simulator has refused something."""
    by_target: dict[str, set[str]] = {}
    for run in runs:
        by_target.setdefault(system_of(run), set()).update(run.refused)
    return [{"target": target, "features": sorted(features)} for target, features in by_target.items() if features]
