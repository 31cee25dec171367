"""The steps from the logs: the fatal error, changes of leader, and rare lines from the time of the trouble."""

from __future__ import annotations

import re
import sys
from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence

from splitbrain.harness._explaining.story.case import Case
from splitbrain.harness._explaining.story.clues import token_pattern
from splitbrain.harness._explaining.story.fault_names import nodes_of
from splitbrain.harness._explaining.story.quoting import quoted
from splitbrain.harness._explaining.story.steps import Step
from splitbrain.harness.judging._failures.log_text import Severity, severity
from splitbrain.harness.judging._impact.failovers import failovers
from splitbrain.harness.running._timeline.entries import Entry, seconds
from splitbrain.harness.running._timeline.search import looks_like_error, shape

_LINES_MAX = 2
_CHARS_MAX = 100

_RARE_MAX = 8
"""A kind of line that a run has more often tells of no single event."""

_REACTION_NS = 1_000_000_000
"""A node logs its reaction to the start or the end of a fault within this time."""

_PREFIX = re.compile(
    r"^(?:\[\d+\] |\d+:[A-Z] )?"
    r"\[?(?:\d[\d/-]+[ T]|\d\d \w{3} \d{4} )?\d\d:\d\d:[\d:.,+Z]+\]? "
    r"(?:UTC )?(?:\[\d+\] )?(?:INFO )?"
)
"""Matches a line's own timestamp, with the process number and the harmless level that stand beside it."""

_OF_SIMULATOR = re.compile(r"-- (?:start, incarnation|end of incarnation|paused|resumed after)\b")
"""Matches what the simulator of Python stores adds to a node's log. The faults tell of the same events."""

_CHANGE_OF_ROLE = re.compile(r"(?i)\blead(?:er|ing|s)|primary|master|promot|elected|t(?:akes?|aking|ook) over")
_CHANGE_OF_STATE = re.compile(
    r"(?i)snapshot|checkpoint|compact|merg|migrat|recover|replay|restor|truncat|discard|ignor|skip|dropp|expir|lease"
    r"|roll(?:ed|ing)? ?back|abort|giv\w+ up|shut"
)
_ECHO = re.compile(
    r"(?i)refused|reset by|CONNRESET|timed? ?out|deadline|\bEOF\b|broken pipe|unreachable|closed|cancel|dial "
    r"|^Traceback|^\s|^Exception occurred|^During handling"
)
"""Matches an error that only echoes a fault, and the frame of a stack trace."""


def log_steps(case: Case) -> Iterator[Step]:
    """Yields the most telling lines first."""
    logged = case.records.logged(-sys.maxsize, case.subject.end_ns)
    lines = [line for line in logged if not (line.source.startswith("command-") or _OF_SIMULATOR.match(line.text))]
    kinds: defaultdict[bytes, list[Entry]] = defaultdict(list)
    for line in lines:
        kinds[shape(line.text)].append(line)
    reported = [line for line in lines if line.node == case.subject.node and line.text in case.subject.text]
    for line in [line for line in reported if severity(line.text) >= Severity.ERROR][-1:]:
        yield _step(case, line, is_trouble=True)
    rare = [line for line in lines if len(kinds[shape(line.text)]) <= _RARE_MAX]
    yield from _changes_of_role(case, [line for line in rare if _CHANGE_OF_ROLE.search(line.text)], lines)
    telling = [*_about_subject(case, lines), *_reactions(case, list(kinds.values()))]
    yield from (_step(case, line) for line in list(dict.fromkeys(telling))[:_LINES_MAX])


def _changes_of_role(case: Case, announcements: Sequence[Entry], lines: Sequence[Entry]) -> Iterator[Step]:
    """Yields the last announcement of each node of the proof, and the last two of all, if the leader has changed."""
    subject = case.subject
    since_ns = min([case.begun_ns, *(fault.injected_at_ns for fault in case.faults)])
    recent = [line for line in announcements if since_ns <= _time(line) <= subject.bad_ns]
    if not recent:
        changes = [one for one in failovers(case.records.history) or () if since_ns <= one.time_ns <= subject.bad_ns]
        for change in changes[-1:]:
            sentence = f"{change.successor} has taken over from {change.former} as the primary by now."
            yield Step(change.time_ns, sentence, change.successor)
        return
    latest = {line.node: line for line in announcements if _time(line) <= subject.bad_ns}
    actors = [*case.answering[:1], *([subject.write.node] if subject.write else [])]
    last_lines = {line.node: line for line in lines}
    for line in dict.fromkeys([recent[-1], *(latest[node] for node in actors if node in latest), *recent[-2:]]):
        is_outdated = line is not recent[-1] and line is last_lines[line.node] and line.node in case.answering
        yield _step(case, line, remark=f", and nothing more by {seconds(subject.end_ns)}" if is_outdated else "")


def _about_subject(case: Case, lines: Sequence[Entry]) -> list[Entry]:
    """Returns the first problem that names an ID, or the first event that the answering node logged after a write."""
    if write := case.subject.write:
        own = (line for line in lines if line.node in case.answering[:1] and _is_event(line))
        return [line for line in own if write.start_ns <= _time(line) <= write.end_ns + _REACTION_NS][:1]
    if not case.name or case.name.isdecimal():  # a bare number may mean anything
        return []
    pattern = token_pattern(case.name)
    naming = (line for line in lines if case.name in line.text and pattern.search(line.text))
    problems = (line for line in naming if looks_like_error(line) or _ECHO.search(line.text) or _is_event(line))
    since_ns = min((fault.injected_at_ns for fault in case.faults), default=0)
    return [line for line in problems if _time(line) >= since_ns][:1]


def _reactions(case: Case, kinds: Sequence[Sequence[Entry]]) -> list[Entry]:
    """Returns the new warnings and rare events from the start or end of a fault, and errors that outlast the faults."""
    callers = {call.node for call in case.trail.calls if call.is_disturbed}
    since_ns = min([case.begun_ns, *(fault.injected_at_ns for fault in case.faults)])
    healed_ns = max((fault.healed_at_ns or fault.end_ns for fault in case.records.faults), default=sys.maxsize)
    found: list[Entry] = []
    for lines in kinds:
        is_new_warning = looks_like_error(lines[0]) and _time(lines[0]) >= since_ns
        reactions = [line for line in lines if _follows_fault(case, line, callers)]
        if _ECHO.search(lines[0].text):
            is_lasting = len(lines) > _RARE_MAX and _time(lines[-1]) - _REACTION_NS > healed_ns
            found += lines[-1:] if is_new_warning and is_lasting else []
        elif is_new_warning and lines[0] in reactions:
            found.append(lines[0])
        elif _is_event(lines[0]) and len(lines) <= _RARE_MAX:
            found += reactions[-1:]
    return sorted(found, key=lambda line: line.node not in case.answering)


def _follows_fault(case: Case, line: Entry, callers: Collection[str]) -> bool:
    met = (fault for fault in case.faults if line.node in callers or line.node in nodes_of(fault))
    moments_ns = (time_ns for fault in met for time_ns in (fault.injected_at_ns, fault.end_ns, fault.healed_at_ns or 0))
    return any(0 <= _time(line) - time_ns <= _REACTION_NS for time_ns in moments_ns)


def _is_event(line: Entry) -> bool:
    return bool(_CHANGE_OF_STATE.search(line.text))


def _step(case: Case, line: Entry, *, is_trouble: bool = False, remark: str = "") -> Step:
    text = quoted(_PREFIX.sub("", line.text).strip(), _CHARS_MAX, case.wanted)
    return Step(_time(line), f"{line.node} logs {text}{remark}.", line.node, is_trouble=is_trouble)


def _time(line: Entry) -> int:
    return line.time_ns or 0
