"""Tells the story of a violation: the few recorded steps that concern its subject, backwards from the proof.

A story states only what was recorded, and never blames a fault. It says that something did not happen only if a
complete record shows that, and never because a search for a value found nothing.

`subject` finds what a violation concerns, and `case` collects what the `records` have about it. `Stories` gathers the
steps, including the `call_steps` and the `disk_steps`, and keeps those that fit a screen.
"""

import math
import re
import sys
from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence
from itertools import pairwise

from splitbrain.harness.contracts.abilities import HELD_CALL, REPLACED, WAITED_S
from splitbrain.harness.contracts.checker import Anomaly
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.explaining.call_steps import (
    answer_steps,
    call_step,
    holder_steps,
    path_steps,
    quoted,
    race_steps,
    troubled_steps,
)
from splitbrain.harness.explaining.case import Case, similar_writes, storage_of, trail_of
from splitbrain.harness.explaining.disk_steps import disk_steps, fault_losses, overwriting_steps, subject_losses
from splitbrain.harness.explaining.records import (
    LATE_NS,
    TASK_NS,
    Records,
    Step,
    Story,
    action_in_words,
    calls_between,
    capitalized,
    faults_in_words,
    joined,
    nodes_of,
    token_pattern,
)
from splitbrain.harness.explaining.subject import Cited, change_of, subject_of
from splitbrain.harness.history.faults import Effect, FaultSpan, phase_marks
from splitbrain.harness.history.history import History
from splitbrain.harness.running.assessment import ANOMALIES_MAX
from splitbrain.harness.test_output.logs import Severity, severity
from splitbrain.harness.timeline.entries import PROMPT_NS, Entry, looks_like_error, seconds, text_shape
from splitbrain.harness.timeline.packets import CLIENT
from splitbrain.harness.timeline.values import IS_LOST, Access, Sought, accesses_before
from splitbrain.harness.verdicts.failovers import failovers

# The steps from the logs: the fatal error, changes of leader, and rare lines from the time of the trouble.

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
        kinds[text_shape(line.text)].append(line)
    reported = [line for line in lines if line.node == case.subject.node and line.text in case.subject.text]
    for line in [line for line in reported if severity(line.text) >= Severity.ERROR][-1:]:
        yield _step(case, line, is_trouble=True)
    rare = [line for line in lines if len(kinds[text_shape(line.text)]) <= _RARE_MAX]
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


ROWS_MAX = 13
"""The rows that the steps may take. With the rest of a finding, they fit a terminal of 30 rows."""

ROW_CHARS = 86
"""What is left of 100 columns beside a step's time."""


class Stories:
    """The stories of one run."""

    def __init__(self, run: RunFolder | None, history: History) -> None:
        self._records = Records(run, history)
        self._told: dict[tuple[object, ...], Story | None] = {}

    @property
    def faults(self) -> list[FaultSpan]:
        """All faults of the run, as the stories name them."""
        return self._records.all_faults

    def of(self, anomaly: Anomaly, needed: Collection[str] = ()) -> Story | None:
        """Returns the story of a violation, or None if the run has recorded nothing that adds to its proof.

        `needed` are the IDs of the faults that replays have shown the failure to need. Each of them gets a step.
        """
        identity = anomaly.type, anomaly.message, frozenset(needed), *anomaly.ops
        if identity not in self._told:
            self._told[identity] = self._story(anomaly, needed) if self._records.history.has_times else None
        return self._told[identity]

    def most_telling(self, anomalies: Sequence[Anomaly]) -> Anomaly | None:
        """Returns the first violation that has a story. A lost write comes first, because its claim names it.

        Among equals, a value that the messages were seen to carry comes first. In a short run, some values are such
        small numbers that they cannot be told from others.
        """

        def rank(anomaly: Anomaly) -> tuple[bool, ...]:
            return *_obscurity(anomaly), not self._is_followed(anomaly)

        first = sorted(anomalies[:ANOMALIES_MAX], key=rank)
        return next((anomaly for anomaly in first if self.of(anomaly)), None)

    def _is_followed(self, anomaly: Anomaly) -> bool:
        records = self._records
        if not (records.history.has_times and records.calls):
            return False
        return bool(trail_of(records, subject_of(records.history, anomaly)).carriers)

    def _story(self, anomaly: Anomaly, needed: Collection[str]) -> Story | None:
        case = Case(self._records, subject_of(self._records.history, anomaly), needed)
        subject = case.subject
        label = subject.label if subject.write else case.name or subject.label
        proof = list(proof_steps(case, anomaly.message))
        steps = _fitting([*proof, *fault_steps(case)], list(_details(case)))
        is_informative = steps and (self._records.run or len(steps) > len(proof))
        return Story(label, steps, subject.headline) if is_informative else None


def _obscurity(anomaly: Anomaly) -> tuple[bool, bool]:
    """Ranks a lost write first. Contradictory orders of versions rank last, because they name no wrong answer."""
    return not anomaly.details.get(IS_LOST), anomaly.type == "cyclic-versions"


def _details(case: Case) -> Iterator[Step]:
    """Yields the steps that may be left out, the most important first.

    A node's own work on its files comes last if it lost nothing there, and the wrong answer came from elsewhere.
    """
    storage = storage_of(case)
    stops = [fault for fault in case.records.faults if storage and fault.id == storage.stop.id]
    losses = list(subject_losses(storage)) if storage else []
    own_work = list(disk_steps(storage)) if storage else []
    troubled = list(troubled_steps(case))
    told = {fault.id for fault in (*case.faults, *stops)} | {step.fault for step in troubled}

    yield from (fault_step(case, stop) for stop in stops)
    yield from losses
    if storage and (losses or storage.node in case.answering[:1]):
        yield from own_work
    if case.needed or not losses:
        unexplained = [] if storage and storage.copies else stops
        for fault in (*case.main_faults, *unexplained):
            yield from fault_losses(case, fault, losses, storage)
    if not case.records.faults:
        yield from overwriting_steps(case)
    races = list(race_steps(case))
    yield from races
    yield from troubled
    if not (losses or races or troubled):
        yield from holder_steps(case)
    yield from answer_steps(case)
    yield from other_faults_step(case, told)
    yield from log_steps(case)
    yield from path_steps(case)
    yield from surrounding_steps(case)
    yield from own_work


def _fitting(required: Sequence[Step], optional: Sequence[Step]) -> list[Step]:
    """Returns the required steps and the first optional ones that fit the rows, in order of time."""
    chosen: dict[object, Step] = {}
    rows = 0
    for place, step in enumerate([*required, *optional]):
        identity = step.fault or (step.time_ns, step.node, step.peer, "" if step.peer else step.sentence)
        own_rows = math.ceil(len(step.sentence) / ROW_CHARS)
        if identity not in chosen and (place < len(required) or rows + own_rows <= ROWS_MAX):
            chosen[identity] = step
            rows += own_rows
    return sorted(chosen.values(), key=_order)


def _order(step: Step) -> tuple[int, bool, bool]:
    """Within one instant, a node's last work comes first, then the fault, and then what the fault did."""
    return step.time_ns, step.is_trouble, not step.fault


def sought_values(history: History, anomalies: Sequence[Anomaly]) -> list[Sought]:
    """Returns the values and IDs that the stories of violations follow, and similar ones for comparison."""
    subjects = [subject_of(history, anomaly) for anomaly in anomalies] if history.has_times else []
    writes = [subject.write for subject in subjects if subject.write and subject.is_unique]
    writes += [subject.kept for subject in subjects if subject.kept and subject.kept.value is not None]
    writes += [write for subject in subjects[:1] for write in similar_writes(history, subject)]
    ids = [clue.id for subject in subjects for clue in subject.clues if not clue.is_serial]
    return [*(write.sought for write in writes), *(Sought(None, id, 0) for id in ids[:ANOMALIES_MAX])]


# The steps for the operations of a proof.

_WAIT = re.compile(r"splitbrain waited (\d+ s) for the system to settle")


def proof_steps(case: Case, message: str) -> Iterator[Step]:
    """Yields the write in question, and the operations without which the violation with `message` is not proven."""
    if write := case.subject.write:
        yield _outcome(case, write)
    wait = _WAIT.search(message)
    for cited in case.subject.cited:
        if cited.is_needed:
            yield _cited_step(case, cited, wait[1] if wait else "")


def surrounding_steps(case: Case) -> Iterator[Step]:
    """Yields the start of a slow write, the reads that narrow the harm down, and a concurrent write."""
    write = case.subject.write
    if write and write.end_ns - write.start_ns > LATE_NS and (write.is_ok or write.has_failed):
        yield Step(write.start_ns, f"{capitalized(change_of(write))} begins on {write.node}.", CLIENT, write.node)
    for cited in case.subject.cited:
        if not cited.is_needed:
            yield Step(cited.end_ns, f"{cited.sentence}.", cited.node, CLIENT)
    if not case.has_faults:
        yield from _concurrent_writes(case)


def _outcome(case: Case, write: Access) -> Step:
    change, node = change_of(write), write.node
    if (size := case.records.value_size) and write.value is not None:
        change += f" (a value padded to {size:,} bytes)"
    if write.has_failed:
        return Step(write.end_ns, f"{node} reports that {change} has failed.", node, CLIENT)
    if not write.is_ok:
        sentence = f"{capitalized(change)} begins on {node}, and is not acknowledged in time."
        return Step(write.start_ns, sentence, CLIENT, node)
    acknowledged_ns = _acknowledged_ns(case, write)
    if any(acknowledged_ns < stop.end_ns for stop in case.records.stops(node, write.start_ns, acknowledged_ns - 1)):
        sentence = f"The client gets the acknowledgement of {change}, which {node} sent before it stopped."
        return Step(write.end_ns, sentence, node, CLIENT)
    is_read_elsewhere = any(cited.is_wrong and cited.node != node for cited in case.subject.cited)
    solitude = _solitude(case, write) if is_read_elsewhere else ""
    return Step(acknowledged_ns, f"{node} acknowledges {change}{solitude}.", node, CLIENT)


def _acknowledged_ns(case: Case, write: Access) -> int:
    """Returns the time at which the node sent its reply, if that was recorded, or else that of the reply's arrival.

    A node that stores a value only after its reply may have done so by the time at which the client gets it.
    Calls within one virtual instant have no recorded order, so the reply counts as the last of them.
    """
    requests = calls_between(case.records.calls, write.start_ns, write.end_ns)
    own = (call.entry for call in requests if (call.node, call.peer) == (CLIENT, write.node))
    sent_ns = next((entry.replied_ns for entry in own if entry.answered_ns == write.end_ns), None)
    return write.end_ns if sent_ns is None else sent_ns + 1


def _cited_step(case: Case, cited: Cited, wait: str) -> Step:
    sentence = cited.sentence
    final = phase_marks(case.records.history).get("final")
    if final and cited.start_ns >= final.time and sentence.startswith("A read"):
        sentence = f"The final{sentence.removeprefix('A')}"
        sentence += f", after splitbrain has waited {wait}" if wait else ""
    elif cited.is_read and cited.is_wrong:
        is_slow = cited.end_ns - cited.start_ns > LATE_NS
        sentence += _solitude(case, cited) if case.subject.is_missed else ""
        sentence += f"; the read began at {seconds(cited.start_ns)}" if is_slow else ""
    return Step(cited.end_ns, f"{sentence}.", cited.node, CLIENT, cited.is_wrong)


def _solitude(case: Case, operation: Cited | Access) -> str:
    """Says that a node answered on its own, if the complete record of its messages shows that."""
    node = operation.node
    own = [call for call in case.records.calls if node in (call.node, call.peer) and call.is_internal]
    if case.records.has_gaps or not own:
        return ""
    # An exchange may consist of several packets, and only the arrival of the last one is known.
    begun = [call for call in own if call.time_ns <= operation.end_ns]
    recently_lost = [call for call in begun if call.entry.is_error and call.time_ns + TASK_NS >= operation.start_ns]
    during = [*recently_lost, *(call for call in begun if call.end_ns >= operation.start_ns)]
    if not any(call.node == node and (call.entry.is_error or call.effect_ns >= operation.start_ns) for call in during):
        return ", without sending a request to another node"
    has_heard = any(call.entry.arrived_ns if call.peer == node else call.entry.answered_ns for call in during)
    return "" if has_heard else ", without hearing from another node"


def _concurrent_writes(case: Case) -> Iterator[Step]:
    """Yields a write that overlaps the missed one, or else the first two overlapping writes to the subject's key."""
    subject = case.subject
    if subject.key is None or (subject.write and not subject.is_missed):
        return
    accesses = accesses_before(case.records.history, subject.key, subject.bad_ns)
    writes = [write for write in accesses if not write.is_read and write.is_ok and write.end_ns >= case.begun_ns]
    missed = subject.write
    if subject.older:  # the writes of other values have left no trace in the wrong answer
        writes = [write for write in writes if write.value == subject.older.value]
    pairs = [(missed, other) for other in writes if other.value != missed.value] if missed else pairwise(writes)
    for first, second in pairs:
        if second.start_ns < first.end_ns and first.start_ns < second.end_ns:
            overlap = f"which began at {seconds(second.start_ns)} and overlapped {change_of(first)}"
            sentence = f"{second.node} acknowledges {change_of(second)}, {overlap}."
            yield Step(second.end_ns, sentence, second.node, CLIENT)
            return


# The steps for the faults themselves. They say what splitbrain did, and never that it caused the failure.

_LISTED_CHARS_MAX = 120
"""A list of faults of this length fits two rows."""


def fault_steps(case: Case) -> Iterator[Step]:
    """Yields a step for each of the `main_faults`, and one for the other faults of a case."""
    yield from (fault_step(case, fault) for fault in case.main_faults)
    if earlier := [fault for fault in case.faults if fault not in case.main_faults]:
        period = f"between now and {seconds(max(fault.end_ns for fault in earlier))}"
        start_ns = min(fault.injected_at_ns for fault in earlier)
        yield Step(start_ns, f"splitbrain injects {faults_in_words(earlier)} {period}.", is_trouble=True)


def fault_step(case: Case, fault: FaultSpan) -> Step:
    """Tells of a fault. One that only lost or held a message is told by that message."""
    call = None if fault.has(Effect.RESTARTS) else case.records.hit_by(fault)
    if call and (call.is_delayed or call.entry.is_error):
        return call_step(case, call)
    is_signal = "signal" in fault.resolved
    # Any other stop may have waited for its moment, and begins when it is confirmed.
    is_stop = fault.has(Effect.RESTARTS) and not fault.has(Effect.IMPAIRS) and not is_signal
    sentence = f"splitbrain {action_in_words(fault)}{_ending(fault)}."
    if is_stop or HELD_CALL in fault.resolved:
        time_ns = fault.start_ns - round(fault.resolved.get(WAITED_S, 0) * 1e9)
        return Step(time_ns, sentence, is_trouble=True, fault=fault.id)
    if not fault.has(Effect.RESTARTS) and fault.start_ns - fault.injected_at_ns > PROMPT_NS:
        sentence += f" The fault is in effect by {seconds(fault.start_ns)}."
    return Step(fault.injected_at_ns, sentence, is_trouble=True, fault=fault.id)


def other_faults_step(case: Case, told: Collection[str]) -> Iterator[Step]:
    """Yields one step for the faults that were active meanwhile, and whose IDs are not among the `told`.

    Faults that missed the subject may fall into the same period, so the step claims neither a total nor a full list.
    """
    if not (others := [fault for fault in case.active_faults if fault.id not in told]):
        return
    period = f"between now and {seconds(max(fault.end_ns for fault in others))}"
    if len(listed := faults_in_words(others)) > _LISTED_CHARS_MAX:
        faults = "Other faults" if told else "Faults"
        yield Step(others[0].injected_at_ns, f"{faults} are active {period}; the report lists them.")
    else:
        yield Step(others[0].injected_at_ns, f"The other faults {period} include {listed}.")


def _ending(fault: FaultSpan) -> str:
    if fault.has(Effect.IMPAIRS) and fault.has(Effect.RESTARTS):
        return f", and cuts the power at {seconds(fault.end_ns)}"
    if fault.has(Effect.SKEWS) and fault.description.undo:  # the correction is often the jump that matters
        return f"; the time jumps to its true value at {seconds(fault.end_ns)}"
    if not fault.has(Effect.RESTARTS):
        return f", until {seconds(fault.end_ns)}" if fault.description.undo else ""
    nodes = nodes_of(fault)
    if killed := fault.resolved.get("killed_after_grace"):
        return f", and kills {joined(killed)} at {seconds(fault.start_ns)}"
    if "signal" in fault.resolved:
        return f"; {'it has' if len(nodes) == 1 else 'they have'} exited by {seconds(fault.start_ns)}"
    if REPLACED in fault.resolved:
        return _ending_of_one_process(fault)
    restart = f", and restarts {'it' if len(nodes) == 1 else 'them'} at {seconds(fault.end_ns)}"
    moved = [evidence.measured for evidence in fault.nodes.values() if "former_address" in evidence.measured]
    moves = [f"{move['address']} instead of {move['former_address']}" for move in moved]
    return f"{restart} with the address {joined(moves)}" if moves else restart


def _ending_of_one_process(fault: FaultSpan) -> str:
    stopped = [node for node in nodes_of(fault) if node not in fault.resolved[REPLACED]]
    if not stopped:
        return f"; a new process has replaced it by {seconds(fault.start_ns)}"
    down = f"from {seconds(fault.start_ns)} until a restart at {seconds(fault.end_ns)}"
    return f"; it is not replaced on {joined(stopped)}, where all processes are down {down}"
