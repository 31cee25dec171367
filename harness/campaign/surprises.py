# mypy: disallow-any-explicit
"""Computes a campaign's surprises from its record, and puts them in words.

A surprise is a violation of an ideal, or other harm, that no claim forbids. `harness.search.excursions` plans the runs
that look for them.
"""

from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from splitbrain.harness.basics.outline import Block, Detail, Link, Row, Section, Span, Text
from splitbrain.harness.basics.plugins import family_in_words
from splitbrain.harness.basics.text import shortened
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.campaign.coverage import listed
from splitbrain.harness.campaign.isolation import name_at_level, system_of
from splitbrain.harness.campaign.tables import runs_in_words, targets_of
from splitbrain.harness.documents.campaign import CampaignDocument, Surprise, Unexplored, UnseenExcuse
from splitbrain.harness.documents.campaign_record import ExcuseEntry, ProspectsEntry
from splitbrain.harness.explaining.finding import plain
from splitbrain.harness.impact.figures import rivalry_in_words
from splitbrain.harness.impact.isolation import LOST_WRITE, level_in_words
from splitbrain.harness.search.excursions import LONG
from splitbrain.harness.search.record import Record
from splitbrain.harness.search.recorded_run import Run

BRIEF_MAX = 5
"""The surprises that the brief view shows. Each takes four or five lines."""

_SEEN_CHARS_MAX = 200


def prospects_of(record: Record) -> dict[str, ProspectsEntry]:
    """Returns what the latest invocation of each target was to explore."""
    return {line.get("target", ""): line["prospects"] for line in record.profiles if "prospects" in line}


def fails_strictly(record: Record) -> bool:
    """Returns whether a target has a surprise, although the user has given `--strict`."""
    strict = {target for target, prospects in prospects_of(record).items() if prospects.get("is_strict")}
    return any(_harm(run) for run in record.runs if system_of(run) in strict)


def _harmed(runs: Sequence[Run]) -> list[tuple[Run, dict[str, str]]]:
    """Returns the runs with their harm. An ideal that fails without any fault says nothing about a fault."""
    known = {(run.target, run.workload, one.claim) for run in runs if not run.nemeses for one in run.surprises}

    def without_known(run: Run) -> Run:
        news = (one for one in run.surprises if (run.target, run.workload, one.claim) not in known)
        return replace(run, surprises=tuple(news)) if run.nemeses and run.surprises else run

    return [(run, harm) for run in runs if (harm := _harm(without_known(run)))]


def _harm(run: Run) -> dict[str, str]:
    """Returns a sentence for each anomaly of a run. Beside a failure, any anomaly may be a symptom of that defect."""
    if run.failures:
        return {}
    harm = {}
    impact = run.impact
    if impact and impact.lost_writes:
        count = "at least " * (not impact.is_loss_exact) + f"{impact.lost_writes:,}"
        harm[LOST_WRITE] = f"{count} of {impact.acknowledged_writes or 0:,} acknowledged writes were lost"
    for surprise in run.surprises:
        harm.setdefault(surprise.anomaly or surprise.claim, plain(surprise.message).partition("\n")[0])
    if impact and impact.rival_primaries:
        harm["rival-primaries"] = rivalry_in_words(impact.rival_primaries)
    elif impact and impact.replicas_agree is False:
        harm["diverged-replicas"] = "the replicas did not agree again"
    return harm


@dataclass
class _Group:
    """The runs of one surprise. The first has the fewest faults. `harm` is what the runs with those faults show."""

    runs: list[Run]
    harm: dict[str, str]
    excuse: ExcuseEntry | None

    def is_within(self, run: Run) -> bool:
        """Returns whether a run had all faults of the surprise. A crash of all nodes differs from one of a minority."""
        first = self.runs[0]
        has_same_reach = all(run.reach.get(family, reach) == reach for family, reach in first.reach.items())
        return first.target == run.target and set(first.applied) <= set(run.applied) and has_same_reach


def distinct_surprises(record: Record) -> list[Surprise]:
    """Returns the distinct surprises of a build. Those that the vendor explains come first.

    A run adds no surprise if one with no further faults has the same excuse, or if such ones have all its anomalies.
    """
    excuses = [excuse for prospects in prospects_of(record).values() for excuse in prospects["excuses"]]
    harmed = _harmed(record.runs)
    harmed.sort(key=lambda pair: (not pair[0].folder, len(pair[0].applied), not pair[0].surprises))
    groups: list[_Group] = []
    for run, harm in harmed:
        excuse = _excuse_for(run, harm, excuses)
        milder = [group for group in groups if group.is_within(run)]
        news = {name: harm[name] for name in harm if not any(name in group.harm for group in milder)}
        group = next((group for group in milder if (group.excuse == excuse and excuse) or not news), None)
        if group is None:
            groups.append(_Group([run], news, excuse))
            continue
        group.runs.append(run)
        if set(run.applied) == set(group.runs[0].applied):
            group.harm |= news
    return [_surprise(group) for group in sorted(groups, key=lambda group: group.excuse is None)]


def _excuse_for(run: Run, harm: Collection[str], excuses: Sequence[ExcuseEntry]) -> ExcuseEntry | None:
    """Prefers an excuse for losses if the run has lost writes, and otherwise one for its workload."""
    fitting = (excuse for excuse in excuses if _is_about(excuse, run))
    return min(fitting, key=lambda excuse: bool(excuse["workload"]) == (LOST_WRITE in harm), default=None)


def _is_about(excuse: ExcuseEntry, run: Run) -> bool:
    """Returns whether a run has the workload and a fault of an excuse, or like the excuse has none."""
    has_faults = not set(excuse["faults"]).isdisjoint(run.applied) if excuse["faults"] else not run.nemeses
    return has_faults and excuse["target"] == run.target and excuse["workload"] in ("", run.workload)


def _surprise(group: _Group) -> Surprise:
    run, excuse = group.runs[0], group.excuse
    return {
        "target": system_of(run),
        "workload": run.workload,
        "seen": next(iter(group.harm.values())),
        "anomalies": [*group.harm],
        "when": occasion_of(run),
        "applied": list(run.applied),
        "promise": excuse["promise"] if excuse else "",
        "remedy": excuse["remedy"] if excuse else "",
        "source": excuse["source"] if excuse else "",
        "times": len(group.runs),
        "seed": run.seed,
        "run": run.folder,
        "command": run.command,
    }


def occasion_of(run: Run) -> str:
    """Names the faults, the workload and the isolation level of a run."""
    faults = (" of ".join(filter(None, (family_in_words(name), run.reach.get(name)))) for name in run.applied)
    under = f"under {', '.join(faults)}" if run.applied else "although no fault is known to have taken effect"
    level = f" at {level_in_words(run.isolation.requested)}" if run.isolation else ""
    return f"{under if run.nemeses else 'without any fault'}, with the workload {run.workload}{level}"


def unexplored(record: Record) -> list[Unexplored]:
    """Returns what is left of each database's excuses, long runs and gaps."""
    return [
        _unexplored(target, prospects, [run for run in record.runs if system_of(run) == target])
        for target, prospects in prospects_of(record).items()
        if prospects["excuses"] or prospects["gaps"]
    ]


def _unexplored(target: str, prospects: ProspectsEntry, runs: Sequence[Run]) -> Unexplored:
    decided = [run for run in runs if run.ideal in (Verdict.PASS, Verdict.FAIL)]
    tried = {(run.workload, family) for run in decided for family in (run.applied if run.nemeses else ("",))}
    gaps = {name: [one for one in families if (name, one) not in tried] for name, families in prospects["gaps"].items()}
    families = [family for family in next(iter(gaps.values()), ()) if all(family in left for left in gaps.values())]
    seen = [_excuse_for(run, harm, prospects["excuses"]) for run, harm in _harmed(runs)]
    unseen = [excuse for excuse in prospects["excuses"] if excuse not in seen]
    return {
        "target": target,
        "excuses": [_unseen(excuse, sum(_is_about(excuse, run) for run in decided)) for excuse in unseen],
        "long_runs": sum(run.schedule == LONG and (run.verdict is Verdict.PASS or run in decided) for run in runs),
        "faults": list(filter(None, families)),
        "workloads": [name for name, left in gaps.items() if "" in left and all(name != one for one, _ in tried)],
        "gaps": sum(map(len, gaps.values())),
    }


def _unseen(excuse: ExcuseEntry, runs: int) -> UnseenExcuse:
    level = excuse["target"].partition(name_at_level("", ""))[2]
    promise = f"at {level_in_words(level)}, {excuse['promise']}" if level else excuse["promise"]
    return {"promise": promise, "remedy": excuse["remedy"], "source": excuse["source"], "runs": runs}


# The section of a campaign's outline.


def section(found: CampaignDocument, runs_root: Path) -> Section:
    """Returns the surprises, and then what was not tried beyond the claims."""
    has_several = bool(targets_of(found)[1:])

    def of_target(item: Surprise | Unexplored) -> str:
        return f"{item['target']}: " * has_several

    cards = [Section("", list(_rows(one, of_target(one), runs_root))) for one in found.get("surprises", ())]
    left = [row for item in found.get("unexplored", ()) for row in _rows_of_unexplored(item, of_target(item))]
    blocks: list[Block] = [Section("", cards, brief_max=BRIEF_MAX, look="bare"), *left]
    caption = "what no claim forbids" + ("" if found["verdict"] == Verdict.FAIL.value else "; --strict fails on it")
    return Section("surprises", blocks, caption=caption, id="surprises")


def _row(label: str, text: Text, detail: Detail = Detail.ALL, *, is_copied: bool = False) -> Row:
    return Row(f"{label:8} ", text, is_copied, detail)


def _rows(surprise: Surprise, target: str, runs_root: Path) -> Iterator[Row]:
    seen = Span(target + shortened(surprise["seen"], _SEEN_CHARS_MAX), "strong")
    yield _row("seen", [seen, f" ({', '.join(surprise['anomalies'])})"])
    yield _row("when", [surprise["when"], Span(f"; in {runs_in_words(surprise['times'])}", detail=Detail.MORE)])
    yield _row("promise", surprise["promise"])
    yield _row("to avoid", surprise["remedy"])
    yield _row("source", surprise["source"], Detail.MORE, is_copied=True)
    yield _row("replay", surprise["command"], Detail.MORE, is_copied=True)
    path = Span(surprise["run"] and str(runs_root / surprise["run"] / "report.html"), detail=Detail.TEXT)
    proof = Span("Open the proof", link=Link(surprise["run"], if_gone="The run is not in this folder."))
    yield _row("report", [path, proof._replace(detail=Detail.PAGE)], is_copied=True)


def _rows_of_unexplored(left: Unexplored, target: str) -> Iterator[Row]:
    for excuse in left["excuses"]:
        remedy = f"; to avoid it, {excuse['remedy']}" if excuse["remedy"] else ""
        effort = f", in {runs_in_words(excuse['runs'])}" if excuse["runs"] else ""
        label = "not seen" if excuse["runs"] else "untested"
        yield _row(label, f"{target}a weakened promise{effort}: {excuse['promise']}{remedy}")
    names = [*map(family_in_words, left["faults"]), *(f"the workload {name}" for name in left["workloads"])]
    if left["gaps"] and not names:
        names = [f"{left['gaps']:,} of the combinations of a workload and a fault"]
    parts = [f"beyond the claims: {listed(names)}"] * bool(names) + ["long runs without faults"] * (
        not left["long_runs"]
    )
    yield _row("untried", target + "; ".join(parts) if parts else "")
