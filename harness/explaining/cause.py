# mypy: disallow-any-explicit
"""The evidence that confirms the cause of a failure, and the text of a finding that states it."""

import math
import re
import zlib
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence

from splitbrain.harness.basics.outline import Link, Row, Span
from splitbrain.harness.basics.plugins import printed_checker_name
from splitbrain.harness.basics.text import name_list
from splitbrain.harness.contracts.abilities import CLIENTS, NOISE, SPLITS, STAGGER, STALLS, Place, Series
from splitbrain.harness.documents.commands import SMALLEST_RUN
from splitbrain.harness.documents.run import Cause, Delay, FailingShare, Finding, Standing
from splitbrain.harness.explaining.fault_words import faults_in_words
from splitbrain.harness.explaining.words import joined
from splitbrain.harness.history.events import markers
from splitbrain.harness.history.faults import FaultSpan, family_of
from splitbrain.harness.history.history import History
from splitbrain.harness.test_output.logs import is_error
from splitbrain.harness.timeline.entries import seconds
from splitbrain.harness.timeline.values import MISSING

# The evidence that confirms a cause, and the words for what the replays have shown. `failures.reduction` makes them.

_CHANCE_MAX = 0.005
"""A cause is confirmed if chance would give its results at most this often, by Fisher's exact test.

A reduction compares the plan that has failed most often among several. That about doubles the chance, to 1 %.
"""

_CONTROLS = range(4, 55)
"""The possible numbers of replays without a fault. Fewer would miss a failure that is frequent without it.

The most suffice for the rarest failure whose rate a reduction measures, which is 6 in 40 runs.
"""

FEW_FAULTS = 4
"""The most faults that a sentence names one by one."""

NO_CONDITION = "none"
"""The key of `Cause.under_only` for the replays under usual conditions."""


def without_replays(standing: Standing) -> Cause:
    return {"standing": standing, "faults": [], "trials": []}


def is_settled(cause: Cause) -> bool:
    return cause["standing"] in ("confirmed", "no-fault")


def is_only_late(cause: Cause) -> bool:
    """Returns whether the claim has held after a long wait, in the recorded run as well as in the smallest one."""
    return "delay" in cause and not cause["delay"].get("may_hide_failure")


def is_ready_for_a_fix(cause: Cause) -> bool:
    """Returns whether the cause is known, and the rate with which a changed build can be compared."""
    return is_settled(cause) and "rate" in cause and cause["rate"]["failed"] > 0


def controls_needed(failed: int, runs: int) -> int | None:
    """Returns how many replays without a fault must pass to confirm it, if `failed` of `runs` have failed with it.

    Returns None if the failure is too rare for that.
    """

    def chance(controls: int) -> float:
        """Returns the probability that all failures fall to the replays with the fault, although it has no effect."""
        return math.comb(runs, failed) / math.comb(runs + controls, failed)

    return next((controls for controls in _CONTROLS if chance(controls) <= _CHANCE_MAX), None)


def controls_left(rate: FailingShare, without: FailingShare) -> int | None:
    """Returns how many more replays without a fault must pass, or None if no number of them would confirm it."""
    needed = controls_needed(rate["failed"], rate["runs"])
    return None if needed is None or without["failed"] else max(needed - without["runs"], 0)


def conclusion(cause: Cause, fewest: Sequence[FaultSpan], injected: Sequence[FaultSpan]) -> str:
    """States the cause, or that none is known.

    `injected` are all faults of a run, and `fewest` are those among them that the smallest failing run has too.
    """
    if cause["standing"] == "no-fault":
        return _without_faults(cause, had_faults=bool(injected or cause.get("injected")))
    if cause["standing"] == "confirmed":
        faults = faults_in_words(fewest) if fewest else name_list(cause["faults"])
        needed = _needed_conditions(cause)
        sentence = f"Cause: {faults}, with {joined(needed)}." if needed else f"Cause: {faults}."
        return f"{sentence} A kill in place of a power loss suffices." if cause.get("kill_suffices") else sentence
    if len(fewest) > 1 and (families := _needed_families(cause)):
        types = f"The failure needs faults of the type {joined(families)}"
        return f"The cause is not confirmed. {types}, but the replays have not shown which ones."
    untested = "The cause is not confirmed." if cause["trials"] else "No replay has tested the cause."
    if cause["trials"] and 0 < len(fewest) <= FEW_FAULTS and len(fewest) < len(injected):
        return f"{untested} The smallest failing run had only {faults_in_words(fewest)}."
    if 0 < len(injected) <= FEW_FAULTS:
        return f"{untested} This run had only {faults_in_words(injected)}."
    return untested


def _without_faults(cause: Cause, *, had_faults: bool) -> str:
    if needed := _needed_conditions(cause):
        return f"Cause: {joined(needed)}. No other fault is needed."
    if needed is None:
        unusual = joined(cause["conditions"].values())
        if _is_insufficient(cause, NO_CONDITION):
            return f"The failure needs no fault, but one or more of these: {unusual}. No replay has shown which."
        return f"The run had {unusual}, and no replay has shown whether that matters. No other fault is needed."
    return "No fault is needed: the failure also occurs without any." if had_faults else "No fault is needed."


def _needed_conditions(cause: Cause) -> list[str] | None:
    """Describes the conditions that `needed_conditions` names."""
    names = needed_conditions(cause)
    return names and [cause["conditions"][name] for name in names]


def needed_conditions(cause: Cause) -> list[str] | None:
    """Names the fewest unusual conditions under which a run has failed, if none did under the usual ones.

    Returns None if the replays have not shown whether the failure needs any, or which.
    """
    unusual, under_only = cause.get("conditions", {}), cause.get("under_only", {})
    usual = under_only.get(NO_CONDITION)
    if not unusual or (usual and usual["failed"]):
        return []
    if not _is_insufficient(cause, NO_CONDITION):
        return None
    sufficient = [name for name in unusual if name in under_only and under_only[name]["failed"]]
    # No replay drops only one of three conditions, so any of those may be needless.
    needs_all = len(unusual) == 1 or (len(unusual) == 2 and all(_is_insufficient(cause, name) for name in unusual))
    return sufficient or (list(unusual) if needs_all else None)


def _is_insufficient(cause: Cause, condition: str) -> bool:
    """Returns whether enough replays have passed under only this condition."""
    share = cause.get("under_only", {}).get(condition)
    return share is not None and "rate" in cause and controls_left(cause["rate"], share) == 0


def _needed_families(cause: Cause) -> list[str]:
    """Returns the types of fault without which the failure was shown not to occur."""
    if "rate" not in cause:
        return []
    return [family for family, share in cause.get("without", {}).items() if controls_left(cause["rate"], share) == 0]


def delay_in_words(delay: Delay) -> str:
    """Returns the headline of a failure that a longer wait has removed."""
    late = f"The system had not settled {delay['allowed_s']:g} s after the faults."
    passed = f"a replay that waited {delay['needed_s']:g} s passed"
    if delay.get("may_hide_failure"):
        return f"{late} With the fewest faults, {passed}. With all faults, a replay with a long wait did not."
    return f"{late} It is only late: {passed}."


def replays_in_words(cause: Cause) -> str:
    """Says what the replays have tried, in counts. The text is empty if there were none."""
    if not cause["trials"]:
        return ""
    doubts = () if is_settled(cause) else _uncounted(cause)
    return "; ".join([_search_in_words(cause), *_comparison_in_words(cause), *doubts])


def _search_in_words(cause: Cause) -> str:
    replays = _replays(len(cause["trials"]))
    if "fewest" not in cause or "injected" not in cause:  # the faults were not counted
        return f"{sum(trial['failed'] for trial in cause['trials'])} of {replays} failed"
    fewest, injected = len(cause["fewest"]), cause["injected"]
    if fewest == injected:
        return replays
    if fewest == 0:
        return f"{replays} reduced it to a run without faults"
    return f"{replays} reduced the {injected} faults to {fewest}"


def _comparison_in_words(cause: Cause) -> Iterator[str]:
    if "rate" not in cause:
        return
    with_faults = "with such faults" if cause.get("fewest") else "with other seeds"
    controls = {family: share for family, share in cause.get("without", {}).items() if share["runs"]}
    has_one_family = len(set(map(family_of, cause.get("fewest", ())))) == 1
    counts = [f"{_share(cause['rate'])} runs failed {with_faults}"]
    for family, share in controls.items():
        counts.append(f"{_share(share)} without {'them' if has_one_family else f'the {family} faults'}")
    if _needed_conditions(cause):
        counts.append(f"{_share(cause['under_only'][NO_CONDITION])} under usual conditions")
    yield ", and ".join(filter(None, [", ".join(counts[:-1]), counts[-1]]))


def _uncounted(cause: Cause) -> Iterator[str]:
    doubts = Counter((not trial["faults"], trial["doubt"]) for trial in cause["trials"] if "doubt" in trial)
    for (is_without_faults, doubt), number in doubts.items():
        yield f"{_replays(number)} {'without faults' if is_without_faults else 'with some of the faults'} {doubt}"


def _share(share: FailingShare) -> str:
    return f"{share['failed']} of {share['runs']}"


def _replays(number: int) -> str:
    return f"{number} {'replay' if number == 1 else 'replays'}"


# A finding as lines of text, for the terminal, Markdown, pytest and the reports of CI.

_QUOTED_MAX = 5
"""With a longer quotation, a finding would not fit on the first screen."""

_FRAME = re.compile(r"\s*(?:[\^~}]+$|at \S|File \"|/\S+:\d+|Traceback |goroutine \d|Node\.js v|node:internal)")


def finding_lines(finding: Finding, witness: Sequence[str] = ()) -> list[str]:
    """Returns the whole finding, without control characters. `witness` has the operations of its proof."""
    return list(map(str, whole_finding(finding, witness)))


def whole_finding(finding: Finding, witness: Sequence[str] = ()) -> list[Row]:
    operations = [line for line in witness if line not in (*finding["quoted"], *finding.get("requests", ()))]
    proof = [Row.labelled("" if place else "proof", line) for place, line in enumerate(operations)]
    return [Row("", finding["headline"]), *finding_rows(finding), *proof, *next_rows(finding)]


def finding_rows(finding: Finding) -> Iterator[Row]:
    """Yields what follows the headline, beginning with the cause and the steps."""
    if finding["conclusion"]:
        yield Row("", Span(finding["conclusion"], "strong"))
    for step in finding["story"]:
        yield Row.step(seconds(step["time_ns"]), step["sentence"], is_trouble=step["is_trouble"])
    if "scope" in finding:
        yield Row.labelled("steps", finding["scope"])
    yield from map(Row.quoted, (*abridged(finding["quoted"]), *finding.get("requests", ())))
    yield from (Row.labelled("wait", sentence) for sentence in finding["waits"])
    if "refused" in finding:
        yield Row.labelled("limits", finding["refused"])
    if finding["tested"]:
        yield Row.labelled("tested", finding["tested"])
    if finding["loss"]:
        yield Row.labelled("loss", finding["loss"])
    yield Row.labelled("claim", violated_claim(finding))


def violated_claim(finding: Finding) -> str:
    """Says which claim was violated, how badly, and when."""
    anomaly, moment = anomaly_name(finding["anomaly"], finding), f"at {seconds(finding['time_ns'])}"
    if MISSING in finding["extent"] and not finding["loss"]:  # the checker's name for it would claim a loss
        when = f" ({moment})"
    else:
        when = f" ({anomaly} {moment})" if anomaly else ""
    return ": ".join(filter(None, (printed_checker_name(finding["claim"]), finding["extent"]))) + when


def anomaly_name(anomaly: str, finding: Finding) -> str:
    """Returns the name to print for a checker's anomaly. A checker cannot tell a stale read from a lost write."""
    if "delay" in finding["cause"]:
        return "late"
    return "lost-write" if finding.get("is_lost") and anomaly == "stale-read" else anomaly


def next_rows(finding: Finding) -> list[Row]:
    return [Row.labelled("next", finding["next"], is_copied=True)] if finding["next"] else []


def violation_id(message: str, proof: Sequence[int]) -> str:
    """Names a violation within its run. Unlike its number, this is known to a page that has only its finding."""
    return f"{zlib.crc32(ascii((message, *proof)).encode()):08x}"


def smallest_of(finding: Finding) -> str:
    """Returns the directory of the smallest failing run, or "". A stored finding must not lead anywhere else."""
    name = finding.get("smallest", "")
    return name if re.fullmatch(SMALLEST_RUN, name) else ""


def link_to(run: str, finding: Finding | None) -> Link:
    """Returns the link to the violation that a finding tells of. After a reduction, that is in the smallest run."""
    if finding is None:
        return Link(run)
    return Link(run, f"finding={violation_id(finding['message'], finding['proof'])}", smallest_of(finding))


def abridged(quoted: Sequence[str]) -> list[str]:
    """Shortens a quoted log. Errors are kept first, and stack frames last."""
    if len(quoted) <= _QUOTED_MAX + 1:
        return list(quoted)

    def worth(place: int) -> tuple[bool, bool, int]:
        is_frame = bool(_FRAME.match(quoted[place])) or (place > 0 and quoted[place - 1].lstrip().startswith('File "'))
        return not is_frame, is_error(quoted[place]), place

    kept = sorted(sorted(range(len(quoted)), key=worth)[-_QUOTED_MAX:])
    return [*(quoted[place] for place in kept), f"({len(quoted) - _QUOTED_MAX} more lines in the report)"]


# Describes the noise of a run, and the one stall or split that a failure needs.

NOISE_IN_WORDS = {
    STALLS: "threads that stall for a moment",
    SPLITS: "TCP data that arrives in pieces",
    STAGGER: "held messages that arrive one by one",
}

_OUTPUTS = {1: "standard output", 2: "standard error"}


def noise_of(history: History) -> Mapping[str, Series]:
    """Returns the stalls and the splits of a run, by the names of their options."""
    return next((marker.value for marker in markers(history, NOISE)), {})


def conditions_of(history: History) -> dict[str, str]:
    """Describes the kinds of noise that have acted in a run, by the names of their options."""
    return {option: NOISE_IN_WORDS[option] for option, series in noise_of(history).items() if series["count"]}


def place_in_words(option: str, place: Place) -> str:
    """Describes a stall or a split, as the cause of a failure."""
    what = _stall(place) if option == STALLS else _split(place)
    return f"{what} (at {place['after_ns'] / 1e9:.3f} s)"


def _stall(place: Place) -> str:
    stall = f"a stall of {place['lasted_ns'] / 1e6:g} ms in a thread of {place['node']},"
    if "instruction" in place:
        where = f"at offset {place['instruction']:#x} of {place['file']}" if place.get("file") else "in generated code"
        return f"{stall} before an atomic instruction, such as that of a lock, {where}"
    if "call" not in place:
        return f"{stall} at its start"
    moment = "at the end of" if place.get("was_woken") else "before"
    data = f" of {_quoted(place['data'])}" if place["data"] else ""
    descriptor = _OUTPUTS.get(place.get("output", 0)) or place.get("file")
    if "peer" in place:
        descriptor = f"a connection with {_peer(place)}"
    return f"{stall} {moment} a `{place['call']}`{data}" + (f" on {descriptor}" if descriptor else "")


def _split(place: Place) -> str:
    route = f"from {_peer(place)} to {place['node']}"
    if not place.get("delivered"):
        data = _quoted(place["data"]) if place["data"] else "a write"
        return f"a delay of {place['lasted_ns'] / 1e6:g} ms, in which TCP joined {data} {route} with any later data"
    between = f", between {_quoted(place['delivered'])} and {_quoted(place['data'])}" if place["data"] else ""
    return f"a split of the TCP data {route}{between}"


def _peer(place: Place) -> str:
    return "a client" if place["peer"] == CLIENTS else place["peer"]


def _quoted(data: str) -> str:
    """Quotes bytes with the escapes of a string literal, because a parser cares about each of them."""
    escaped = "…".join(part.encode("unicode_escape").decode() for part in data.split("…"))
    return "`{}`".format(escaped.replace("`", r"\x60"))
