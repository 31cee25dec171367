# mypy: disallow-any-explicit
"""The sentences that qualify a campaign's verdict, or say how to improve it, for the terminal and the page."""

import re
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.campaign.isolation import system_of
from splitbrain.harness.documents.campaign import (
    AccountDocument,
    CampaignDocument,
    ExcusedExits,
    QuotedError,
    RefusedFeatures,
    ServerErrorsItem,
)
from splitbrain.harness.search.candidates import Outcome
from splitbrain.harness.search.recorded_run import Run
from splitbrain.harness.verdicts.coverage import ServerErrors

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
