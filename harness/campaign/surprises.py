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
    """The runs of one surprise. `run` has the fewest faults. `harm` is what the runs with those faults show."""

    run: Run
    harm: dict[str, str]
    excuses: list[ExcuseEntry]
    times: int = 1

    def is_within(self, run: Run) -> bool:
        """Returns whether a run had all faults of the surprise. A crash of all nodes differs from one of a minority."""
        own = self.run
        has_same_reach = all(run.reach.get(family) in (None, own.reach.get(family)) for family in own.applied)
        return own.target == run.target and set(own.applied) <= set(run.applied) and has_same_reach

    def is_excused_like(self, run: Run, excuses: list[ExcuseEntry]) -> bool:
        """Returns whether the vendor explains a run in the same way, and its crashes have not hit fewer nodes."""
        is_as_harsh = self.is_within(run) or set(run.reach.values()) == set(self.run.reach.values())
        return bool(excuses) and excuses == self.excuses and is_as_harsh


def _groups(record: Record) -> list[_Group]:
    """A run adds no surprise if it has the excuses of another, or if those with fewer faults have all its anomalies."""
    stated = [excuse for prospects in prospects_of(record).values() for excuse in prospects["excuses"]]
    runs = sorted(_without_known(record.runs), key=lambda run: (not run.folder, len(run.applied), not run.surprises))
    groups: list[_Group] = []
    for run in filter(_harm, runs):
        harm = _harm(run)
        excuses = _excuses_for(run, harm, stated)
        milder = [group for group in groups if group.is_within(run)]
        news = {name: harm[name] for name in harm if not any(name in group.harm for group in milder)}
        alike = [group for group in groups if group.is_excused_like(run, excuses)]
        if news and not alike:
            groups.append(_Group(run, news, excuses))
            continue
        group = [*alike, *milder][0]
        group.times += 1
        group.harm |= news if run.applied == group.run.applied else {}
    return groups


def _without_known(runs: Sequence[Run]) -> Iterator[Run]:
    """An ideal that fails without any fault says nothing about a fault."""
    known = {(run.target, run.workload, one.claim) for run in runs if not run.nemeses for one in run.surprises}
    for run in runs:
        news = (one for one in run.surprises if (run.target, run.workload, one.claim) not in known)
        yield replace(run, surprises=tuple(news)) if run.nemeses and run.surprises else run


def _excuses_for(run: Run, harm: Collection[str], stated: Sequence[ExcuseEntry]) -> list[ExcuseEntry]:
    """Returns all excuses that predict the harm, because one run cannot tell which of them has caused it."""
    fitting = [excuse for excuse in stated if _is_about(excuse, run)]
    of_losses = [excuse for excuse in fitting if not excuse["workload"]]
    return of_losses if of_losses and set(harm) == {LOST_WRITE} else fitting


def _is_about(excuse: ExcuseEntry, run: Run) -> bool:
    """Returns whether a run has the workload and a fault of an excuse, or like the excuse has none."""
    has_faults = not set(excuse["faults"]).isdisjoint(run.applied) if excuse["faults"] else not run.nemeses
    return has_faults and excuse["target"] == run.target and excuse["workload"] in ("", run.workload)


def distinct_surprises(record: Record) -> list[Surprise]:
    """Returns the distinct surprises of a build. Those that the vendor explains come first."""
    return [_surprise(group) for group in sorted(_groups(record), key=lambda group: not group.excuses)]


def _surprise(group: _Group) -> Surprise:
    run, excuses = group.run, group.excuses
    return {
        "target": system_of(run),
        "workload": run.workload,
        "seen": next(iter(group.harm.values())),
        "anomalies": [*group.harm],
        "when": occasion_of(run),
        "applied": list(run.applied),
        "promise": "; ".join(excuse["promise"] for excuse in excuses),
        "remedy": ", and ".join(dict.fromkeys(excuse["remedy"] for excuse in excuses if excuse["remedy"])),
        "source": " ".join(dict.fromkeys(excuse["source"] for excuse in excuses if excuse["source"])),
        "times": group.times,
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
    seen = [excuse for group in _groups(record) for excuse in group.excuses]
    return [
        _unexplored(target, prospects, [run for run in record.runs if system_of(run) == target], seen)
        for target, prospects in prospects_of(record).items()
        if prospects["excuses"] or prospects["gaps"]
    ]


def _unexplored(target: str, prospects: ProspectsEntry, runs: Sequence[Run], seen: Sequence[ExcuseEntry]) -> Unexplored:
    decided = [run for run in runs if run.ideal in (Verdict.PASS, Verdict.FAIL)]
    tried_faults = {"", *(family for run in decided for family in run.applied)}
    tried_workloads = {run.workload for run in decided}
    gaps = [(workload, family) for workload, families in prospects["gaps"].items() for family in families]
    return {
        "target": target,
        "excuses": [_unseen(excuse, decided) for excuse in prospects["excuses"] if excuse not in seen],
        "long_runs": sum(run.schedule == LONG and (run.verdict is Verdict.PASS or run in decided) for run in runs),
        "faults": list(dict.fromkeys(family for _, family in gaps if family not in tried_faults)),
        "workloads": [workload for workload, family in gaps if not family and workload not in tried_workloads],
    }


def _unseen(excuse: ExcuseEntry, decided: Sequence[Run]) -> UnseenExcuse:
    level = excuse["target"].partition(name_at_level("", ""))[2]
    promise = f"at {level_in_words(level)}, {excuse['promise']}" if level else excuse["promise"]
    return {"promise": promise, "remedy": excuse["remedy"], "runs": sum(_is_about(excuse, run) for run in decided)}


# The section of a campaign's outline.


def section(found: CampaignDocument, runs_root: Path) -> Section:
    """Returns the surprises, and then what was not tried beyond the claims."""
    prefix = "{target}: " if targets_of(found)[1:] else ""
    cards = [Section("", list(_rows(one, prefix.format(**one), runs_root))) for one in found.get("surprises", ())]
    left = [row for item in found.get("unexplored", ()) for row in _rows_of_unexplored(item, prefix.format(**item))]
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
    names = [*(f"the workload {name}" for name in left["workloads"]), *map(family_in_words, left["faults"])]
    parts = [] if left["long_runs"] else ["long runs without faults"]
    parts += [f"beyond the claims: {listed(names)}"] if names else []
    yield _row("untried", target + "; ".join(parts) if parts else "")
