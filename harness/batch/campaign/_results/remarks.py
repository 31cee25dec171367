# mypy: disallow-any-explicit
"""The sentences that qualify a campaign's verdict, or say how to improve it, for the terminal and the page."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import NamedTuple

from splitbrain.harness.batch.campaign._search.account import Outcome
from splitbrain.harness.contracts._documents.campaign import CampaignDocument
from splitbrain.harness.contracts._documents.experiments import AccountDocument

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

_OF_CAMPAIGN = re.compile(r"`(time|interval|recovery)`")
"""The settings for which `campaign` has an option, but `test` has none."""

_BEFORE_ADVICE = ". To change that, "


def with_own_options(why: str, *, is_test: bool = False) -> str:
    """Returns the reason for an inconclusive run, with its advice in the terms of the command.

    `splitbrain test` chooses nearly all settings itself, so advice about them is left out.
    """
    if is_test:
        facts, _, remedy = why.partition(_BEFORE_ADVICE)
        is_possible = not (_CHOSEN.search(remedy) or _OF_CAMPAIGN.search(remedy))
        return (why if is_possible else facts).replace("`nodes`", "--nodes")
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
            sentences[target] = sentence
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
    for refused in document.get("refused_features", ()):
        features = ", ".join(refused["features"])
        text = f"the simulator lacks {features}, which the program requested, so it may act differently on Linux"
        yield Caveat("limits", refused["target"], text)


def changes(document: CampaignDocument) -> dict[str, str]:
    """Returns a sentence for each target that has changed since the previous invocation."""
    new = (change for change in document.get("changes", ()) if change["call"] == document["call"])
    return {change["target"]: f"{change['what']}, so the earlier runs no longer count" for change in new}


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
