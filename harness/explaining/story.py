"""Tells the story of a violation: everything that a small run has recorded, or else what concerns its subject.

A story states only what was recorded, and marks a fault only if replays have confirmed it. It says that something did
not happen only if a complete record shows that.

`subject` finds what a violation concerns, and `case` sorts the events of the `records` into rings around it. A story
has as many whole rings as fit, with their repeats folded. No event is chosen for its own sake.
"""

from bisect import bisect_right
from collections.abc import Callable, Collection, Iterable, Sequence
from dataclasses import dataclass
from itertools import chain

from splitbrain.harness.contracts.checker import Anomaly
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.explaining.answers import ROWS_MAX
from splitbrain.harness.explaining.calls import Call
from splitbrain.harness.explaining.case import Case
from splitbrain.harness.explaining.events import Answer, Event, Harm, Line
from splitbrain.harness.explaining.records import Records
from splitbrain.harness.explaining.subject import subject_of
from splitbrain.harness.explaining.trail import similar_writes
from splitbrain.harness.explaining.words import joined
from splitbrain.harness.explaining.work import Work
from splitbrain.harness.history.faults import FaultSpan
from splitbrain.harness.history.history import History
from splitbrain.harness.running.assessment import ANOMALIES_MAX
from splitbrain.harness.timeline.entries import seconds
from splitbrain.harness.timeline.values import IS_LOST, Sought

STEPS_MAX = 40
"""A reader takes in this many steps at once."""

_DIAGRAM_STEPS_MAX = 1000
"""Once their repeats are folded, the events of a reduced run are far fewer. This many add 200 kB to a page."""

_REPEATS_MIN = 4
"""Fewer equal events are not folded if there is room, because their order among others may be a race."""

_START_SHARE = 1 / 10
"""The share of the steps that the nodes' first start may take. A longer one is mostly banners."""

_RING_SHARE = 1 / 3
"""The share of the steps that one ring may take before all other rings around the subject have had their turn."""

_WITHIN_INSTANT = (Work, Line, Call, Answer, Harm)
"""The events of one virtual instant have no recorded order. This is the usual one."""


@dataclass(frozen=True, slots=True)
class Step:
    """Something that happened. The `sentence` names its nodes itself; `node`, `peer` and `peers` are for diagrams.

    `fault` is the ID of the fault that the step injects.
    """

    time_ns: int
    sentence: str
    node: str = ""
    peers: Sequence[str] = ()
    is_trouble: bool = False
    fault: str = ""
    is_lost: bool = False

    @property
    def peer(self) -> str:
        return self.peers[0] if self.peers else ""


@dataclass(frozen=True, slots=True)
class Story:
    """The steps that concern `subject`, in order. `scope` says whether they are all that the run has recorded.

    `headline` says what went wrong with the subject. It is empty if the violation's proof says that itself.
    """

    subject: str
    steps: Sequence[Step]
    headline: str = ""
    scope: str = ""


class Stories:
    """The stories of one run. `confirmed` are the IDs of the faults that replays have shown a failure to need."""

    def __init__(self, run: RunFolder | None, history: History) -> None:
        self._records = Records(run, history)
        self._told: dict[tuple[object, ...], Story | None] = {}
        self.is_short = self._records.is_short

    @property
    def faults(self) -> list[FaultSpan]:
        """All faults of the run, as the stories name them."""
        return self._records.all_faults

    def of(self, anomaly: Anomaly, confirmed: Collection[str] = ()) -> Story | None:
        """Returns the story of a violation, or None if the run has recorded nothing that adds to its proof."""
        identity = anomaly.type, anomaly.message, frozenset(confirmed), *anomaly.ops
        if identity not in self._told:
            self._told[identity] = self._story(anomaly, confirmed, STEPS_MAX)
        return self._told[identity]

    def whole(self, anomaly: Anomaly, confirmed: Collection[str] = ()) -> Story | None:
        """Returns the story with room for the whole of a small run."""
        return self._story(anomaly, confirmed, _DIAGRAM_STEPS_MAX)

    def clearest(self, anomalies: Sequence[Anomaly]) -> Anomaly | None:
        """Returns the first violation that has a story. A lost write comes first, because its claim names it.

        Contradictory orders of versions come last, because they name no wrong answer.
        """
        first = anomalies[:ANOMALIES_MAX]
        in_order = sorted(first, key=lambda one: (not one.details.get(IS_LOST), one.type == "cyclic-versions"))
        return next((anomaly for anomaly in in_order if self.of(anomaly)), None)

    def _story(self, anomaly: Anomaly, confirmed: Collection[str], steps_max: int) -> Story | None:
        records = self._records
        if not records.history.has_times:
            return None
        case = Case(records, anomaly, confirmed)
        subject, page = case.subject, _Page(case, steps_max)
        # The requests of an API are quoted beside the story, and show its operations in the user's terms.
        has_requests = "requests" in anomaly.details
        groups = [group for group in page.groups if not (has_requests and isinstance(group[0], Answer))]
        if not groups or (records.run is None and all(isinstance(group[0], Answer) for group in groups)):
            return None
        label = subject.label if subject.write else case.trail.name or subject.label
        steps = [_step(case, group) for group in sorted(groups, key=lambda group: _order(group[0]))]
        return Story(label, steps, subject.headline, _scope(records, label, page.omitted))


_Group = list[Event]
"""An event and its repeats."""

_Folding = Callable[[Event], object]
"""Returns a key that is equal for an event and its repeats."""


class _Page:
    """The rings of a case that fit a number of steps. Each is folded as little as the room allows."""

    def __init__(self, case: Case, steps_max: int) -> None:
        self._case, self._steps_max = case, steps_max
        self._seen: set[Event] = set(case.proof)
        self._shown: dict[int, list[_Group]] = {}
        self._rings: list[list[Event]] = []

        faults_ns = sorted(time_ns for fault in case.records.faults for time_ns in (fault.start_ns, fault.end_ns))
        writes_ns = sorted([*faults_ns, *case.writes_ns])
        foldings: list[_Folding] = [
            lambda event: event.shape,
            lambda event: (event.shape, bisect_right(faults_ns, event.time_ns)),
            lambda event: (event.shape, event.exact, bisect_right(writes_ns, event.time_ns)),
        ]
        share = round(steps_max * _RING_SHARE)
        for events in case.core():
            self._add(events, foldings[0], share, may_cut=True)
        for events in case.surroundings():
            self._add(events, foldings[0], share)
        self._unfold(foldings[:2])
        rest = case.rest()
        if case.records.is_short or steps_max > STEPS_MAX:
            for events in rest:
                self._add((event for event in events if event.time_ns >= 0), foldings[0], steps_max)
        self._unfold(foldings)
        self._unfold(foldings[-1:], _REPEATS_MIN)
        self._add((event for event in chain(*rest) if event.time_ns < 0), foldings[0], round(steps_max * _START_SHARE))
        told = {event for group in self.groups for event in group}
        self.omitted = {event.kind for event in chain(*rest, *self._rings) if event not in told and event.time_ns >= 0}

    @property
    def groups(self) -> list[_Group]:
        return [*([event] for event in self._case.proof), *(group for ring in self._shown.values() for group in ring)]

    @property
    def _room(self) -> int:
        return self._steps_max - len(self._case.proof) - sum(map(len, self._shown.values()))

    def _add(self, events: Iterable[Event], fold: _Folding, limit: int, *, may_cut: bool = False) -> None:
        """Adds the events that no closer ring has. Of a ring that is too large, it may keep both ends."""
        ring = sorted(dict.fromkeys(event for event in events if event not in self._seen), key=_order)
        self._seen.update(ring)
        self._rings.append(ring)
        limit = max(min(limit, self._room), 0)
        if len(groups := self._folded(ring, fold)) <= limit:
            self._shown[len(self._rings) - 1] = groups
        elif may_cut:
            self._shown[len(self._rings) - 1] = [*groups[: limit // 2], *groups[len(groups) - (limit + 1) // 2 :]]

    def _unfold(self, foldings: Iterable[_Folding], repeats_min: int = 2) -> None:
        for fold in foldings:
            for place, ring in enumerate(self._rings):
                shown = len(self._shown.get(place, ()))
                groups = self._folded(ring, fold, repeats_min) if self._room > 0 else []
                if shown < len(groups) <= shown + self._room:
                    self._shown[place] = groups

    def _folded(self, ring: Iterable[Event], fold: _Folding, repeats_min: int = 2) -> list[_Group]:
        groups: dict[object, _Group] = {}
        for event in ring:
            groups.setdefault((fold(event), self._case.remarks.get(event)), []).append(event)
        parts = ([group] if len(group) >= repeats_min else [[event] for event in group] for group in groups.values())
        return list(chain(*parts))


def _order(event: Event) -> tuple[int, int, bool]:
    """Within one instant, a node's last work comes first, then the fault, and then what the fault did."""
    kind = _WITHIN_INSTANT.index(type(event)) if type(event) in _WITHIN_INSTANT else len(_WITHIN_INSTANT)
    return event.time_ns, kind, bool(event.node)


def _step(case: Case, group: _Group) -> Step:
    event, last = group[0], group[-1]
    sentence = event.sentence(case.focus) + case.remarks.get(event, "")
    if len(group) > 1:
        is_exact = all(other.exact == event.exact for other in group)
        repeats = f"{len(group):,} times" if is_exact else f"and {len(group) - 1:,} more like it"
        sentence += f" ({repeats}, until {seconds(last.time_ns)})"
    peers = event.peers if isinstance(event, Call) else [event.peer] * bool(event.peer)
    is_wrong = isinstance(event, Answer) and event.is_wrong
    fault = event.fault if isinstance(event, Harm) and not event.node else ""
    is_guilty = isinstance(event, Harm) and event.fault in case.confirmed and bool(fault or event.has_taken_subject)
    is_lost = isinstance(event, Call) and event.entry.is_error and event.entry.arrived_ns is None
    return Step(event.time_ns, f"{sentence}.", event.node, peers, is_wrong or is_guilty, fault, is_lost)


def _scope(records: Records, label: str, omitted: Collection[str]) -> str:
    unread = ["messages"] * records.has_gaps + ["operations"] * (len(records.history) > ROWS_MAX)
    if omitted := sorted({*omitted, *unread}):
        return f"those that concern {label}; `splitbrain logs` has the other {joined(omitted)}"
    return "everything that the run recorded" + ("" if records.calls else ", which includes no messages")


def sought_values(history: History, anomalies: Sequence[Anomaly]) -> list[Sought]:
    """Returns the values and IDs that the stories of violations follow, and similar ones for comparison."""
    subjects = [subject_of(history, anomaly) for anomaly in anomalies] if history.has_times else []
    writes = [subject.write for subject in subjects if subject.write and subject.is_unique]
    writes += [subject.kept for subject in subjects if subject.kept and subject.kept.value is not None]
    writes += [write for subject in subjects[:1] for write in similar_writes(history, subject)]
    ids = [clue.id for subject in subjects for clue in subject.clues if not clue.is_serial]
    return [*(write.sought for write in writes), *(Sought(None, id, 0) for id in ids[:ANOMALIES_MAX])]
