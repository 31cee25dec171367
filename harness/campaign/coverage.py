# mypy: disallow-any-explicit
"""Says what held, what was tried and what is untried, for the summary of `splitbrain test` and the campaign page.

It reads the account of the current build, from which the page's tables are made too.
"""

from collections.abc import Collection, Iterable, Iterator, Sequence
from typing import NamedTuple

from splitbrain.harness.basics.plugins import claim_in_words, family_in_words, printed_checker_name
from splitbrain.harness.documents.campaign import (
    CampaignDocument,
    CampaignFailure,
    EssentialDocument,
    ExperimentDocument,
)
from splitbrain.harness.explaining.words import joined
from splitbrain.harness.search.candidates import TOO_HARSH, State
from splitbrain.harness.search.deployment_schedules import VARIANTS_IN_WORDS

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
