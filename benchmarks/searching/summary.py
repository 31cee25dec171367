"""Formats the figures that stored rows support. Intervals are at 95 %."""

from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from itertools import combinations
from math import isinf
from statistics import median

from benchmarks.searching.case import Case
from benchmarks.searching.intervals import bootstrap, resampled, wilson
from benchmarks.searching.outcomes import Outcome, by_bug
from benchmarks.searching.rows import Row

Outcomes = Mapping[str, Mapping[int, Outcome]]


def summary(cases: Sequence[Case], rows: Sequence[Row]) -> Iterator[str]:
    """Yields the lines for each version that has rows for `cases`, and then compares the versions."""
    names = {case.name for case in cases}
    by_version: dict[str, list[Row]] = defaultdict(list)
    for row in rows:
        if row.bug in names:
            by_version[row.version].append(row)
    outcomes = {version: by_bug(its_rows) for version, its_rows in by_version.items()}
    for version in outcomes:
        yield f"\nversion {version}"
        yield from _campaigns([case for case in cases if not case.is_control], outcomes[version])
        yield from _controls([case for case in cases if case.is_control], outcomes[version])
    for earlier, later in combinations(outcomes, 2):
        yield from _comparison(cases, f"{later} / {earlier}", outcomes[later], outcomes[earlier])


def describe(case: Case, outcome: Outcome) -> str:
    """Returns the result of one campaign in a line."""
    if case.is_control:
        result = f"{sum(row.hit for row in outcome.rows)} failed"
    else:
        result = "found" if outcome.is_found else "missed"
    wasted = f"{outcome.count('inconclusive')} inconclusive, {outcome.count('error')} errors"
    text = f"{result:6} {len(outcome.runs):3} runs {outcome.cpu_s:4.0f} s  {wasted}"
    last = outcome.rows[-1]
    return f"{text}; {last.failures or 'a surprise'} in {last.schedule or 'a run'}" if outcome.is_found else text


def is_found(campaigns: Sequence[Outcome]) -> bool:
    """Returns whether most campaigns found their bug."""
    return 2 * sum(campaign.is_found for campaign in campaigns) > len(campaigns)


def _groups(cases: Sequence[Case]) -> dict[str, list[Case]]:
    groups = defaultdict(list)
    for case in cases:
        groups[case.group].append(case)
    return groups


def _seconds(cpu_s: float) -> str:
    return "over budget" if isinf(cpu_s) else f"{cpu_s:.0f} s"


def _campaigns(cases: Sequence[Case], outcomes: Outcomes) -> Iterator[str]:
    for group, members in _groups(cases).items():
        measured = {case.name: list(outcomes[case.name].values()) for case in members if case.name in outcomes}
        if not measured:
            continue
        for name, campaigns in measured.items():
            hits = [campaign for campaign in campaigns if campaign.is_found]
            middle = _seconds(median(campaign.to_hit_s for campaign in campaigns))
            schedules = ", ".join(Counter(hit.rows[-1].schedule for hit in hits))
            yield f"  {name:42} {len(hits)} of {len(campaigns)} campaigns  median {middle:12} {schedules}".rstrip()
        yield _group_line(group, list(measured.values()), len(members))


def _group_line(group: str, bugs: Sequence[Sequence[Outcome]], size: int) -> str:
    def median_s(bugs: Sequence[Sequence[Outcome]]) -> float:
        return median(median(campaign.to_hit_s for campaign in campaigns) for campaigns in bugs)

    low_s, high_s = bootstrap(lambda random: median_s([resampled(seeds, random) for seeds in resampled(bugs, random)]))
    campaigns = [campaign for campaigns in bugs for campaign in campaigns]
    hits = sum(campaign.is_found for campaign in campaigns)
    low, high = wilson(hits, len(campaigns))
    unmeasured = f", {size - len(bugs)} not measured" if size > len(bugs) else ""
    found = [campaigns for campaigns in bugs if is_found(campaigns)]
    surprises = sum(any(campaign.is_surprise for campaign in campaigns) for campaigns in found)
    kinds = f" ({len(found) - surprises} as failures, {surprises} as surprises)" if surprises else ""
    return (
        f"{group}: {len(found)} of {len(bugs)} bugs found{kinds}{unmeasured}; "
        f"{hits} of {len(campaigns)} campaigns ({low:.0%} to {high:.0%}); "
        f"median {_seconds(median_s(bugs))} ({_seconds(low_s)} to {_seconds(high_s)})"
    )


def _controls(cases: Sequence[Case], outcomes: Outcomes) -> Iterator[str]:
    for case in cases:
        if runs := [row for campaign in outcomes.get(case.name, {}).values() for row in campaign.runs]:
            verdicts = ", ".join(f"{count} {verdict}" for verdict, count in Counter(r.verdict for r in runs).items())
            failed = [row for row in runs if row.hit]
            low, high = wilson(len(failed), len(runs))
            yield f"{case.name}: {len(runs)} runs, {verdicts}; {len(failed)} to examine ({low:.0%} to {high:.0%})"
            yield from (f"  seed {row.seed}: {row.failures} in {row.schedule}" for row in failed)


def _comparison(cases: Sequence[Case], title: str, ours: Outcomes, theirs: Outcomes) -> Iterator[str]:
    """Compares campaigns with the same bug and first seed. A miss counts as its budget."""

    def spent_s(campaign: Outcome) -> float:
        return min(campaign.to_hit_s, campaign.budget_s)

    def ratios_of(case: Case) -> list[float]:
        our_campaigns, their_campaigns = ours.get(case.name, {}), theirs.get(case.name, {})
        seeds = [seed for seed in our_campaigns if seed in their_campaigns]
        return [spent_s(our_campaigns[seed]) / spent_s(their_campaigns[seed]) for seed in seeds]

    ratios = {case.name: its_ratios for case in cases if not case.is_control and (its_ratios := ratios_of(case))}
    for group, members in {**_groups(cases), "all": cases}.items():
        if bugs := [ratios[case.name] for case in members if case.name in ratios]:
            yield f"{title}, {group}: {_median_ratio(bugs)}"


def _median_ratio(bugs: Sequence[Sequence[float]]) -> str:
    low, high = bootstrap(lambda random: median(median(resampled(seeds, random)) for seeds in resampled(bugs, random)))
    return f"median ratio of CPU time {median(map(median, bugs)):.2f} ({low:.2f} to {high:.2f}) over {len(bugs)} bugs"
