"""Tells the story of a violation: weighs the facts about its subject, and keeps those that fit a screen."""

from __future__ import annotations

import math
from collections.abc import Collection, Iterable, Sequence
from dataclasses import replace

from splitbrain.harness._explaining.story.absence_facts import absence_facts
from splitbrain.harness._explaining.story.disk_facts import disk_facts
from splitbrain.harness._explaining.story.fault_facts import fault_fact, fault_facts
from splitbrain.harness._explaining.story.inquiry import Inquiry
from splitbrain.harness._explaining.story.log_facts import log_facts
from splitbrain.harness._explaining.story.message_facts import disturbance_facts, path_facts
from splitbrain.harness._explaining.story.operation_facts import operation_facts
from splitbrain.harness._explaining.story.order_facts import order_facts
from splitbrain.harness._explaining.story.records import Records, RecordsWithoutFaults, nodes_of
from splitbrain.harness._explaining.story.steps import Fact, Harm, Hit, Step, Story, Weight
from splitbrain.harness._explaining.story.subject import subject_of
from splitbrain.harness._explaining.story.trail import similar_writes
from splitbrain.harness.contracts.checker import Anomaly
from splitbrain.harness.contracts.faults import Effect
from splitbrain.harness.contracts.history import History
from splitbrain.harness.running._launch.headline import ANOMALIES_MAX
from splitbrain.harness.running._timeline.missed import IS_LOST
from splitbrain.harness.running._timeline.value_search import Sought
from splitbrain.harness.running._unconnected import Unconnected
from splitbrain.harness.running.run_directory import RunFolder

ROWS_MAX = 11
"""The rows that the steps may take. With a headline and a cause, they fill the first 15 of a terminal."""

ROW_CHARS = 86
"""What is left of 100 columns beside a step's time."""

_ROUTINE_ROWS_MAX = 8
_SUSPECTS_MAX = 3

_SOURCES = (operation_facts, disk_facts, disturbance_facts, absence_facts, order_facts, path_facts, fault_facts)
"""Among facts of equal weight, those of an earlier source win."""


class Stories:
    """The stories of one run."""

    def __init__(self, run: RunFolder | None, history: History) -> None:
        self._records = Records(run, history)
        self._without_faults = RecordsWithoutFaults(run, history)
        self._unconnected = Unconnected.read(run)
        self._told: dict[tuple[object, ...], Story | None] = {}

    def of(self, anomaly: Anomaly, needed: Collection[str] = ()) -> Story | None:
        """Returns the story of a violation, or None if the run has recorded nothing that adds to its proof."""
        identity = anomaly.type, anomaly.message, *anomaly.ops
        if identity not in self._told:
            self._told[identity] = self._of_separate_copies(anomaly) or _story(self._records, anomaly)
        return self._told[identity]

    def most_telling(self, anomalies: Sequence[Anomaly]) -> Anomaly | None:
        """Returns the first violation that is a lost write, which its claim names, or else the first with a story."""
        first = sorted(anomalies[:ANOMALIES_MAX], key=_obscurity)
        return next((anomaly for anomaly in first if self.of(anomaly)), None)

    def _of_separate_copies(self, anomaly: Anomaly) -> Story | None:
        """Tells a story without faults if the nodes never talked. They then disagree under any fault, or none."""
        if not (self._unconnected and self._unconnected.may_explain(anomaly)):
            return None
        return replace(_story(self._without_faults, anomaly) or Story("", ()), remedy=self._unconnected.remedy)


def _obscurity(anomaly: Anomaly) -> tuple[bool, bool]:
    """Ranks a lost write first. Contradictory orders of versions rank last, because they name no wrong answer."""
    return not anomaly.details.get(IS_LOST), anomaly.type == "cyclic-versions"


def _story(records: Records, anomaly: Anomaly) -> Story | None:
    if not records.history.has_times:
        return None
    subject = subject_of(records.history, anomaly)
    inquiry = Inquiry(records, subject)
    facts = [fact for source in _SOURCES for fact in source(inquiry)]
    hits = _strongest(fact.hit for fact in facts if fact.hit)
    told = {fact.step.fault for fact in facts if fact.step and fact.weight <= Weight.HIT}
    untold = [hit for hit in hits if hit.fault.id not in told or hit.fault.has(Effect.RESTARTS)]
    faults = [fault_fact(inquiry, hit.fault, Weight.HIT) for hit in untold]
    steps = _fitting([*faults, *facts, *log_facts(inquiry, [hit.fault for hit in hits])])
    if not steps or not (records.run or hits):
        return None
    suspicion = f"{hits[0].fault.id} {hits[0].deed}." if hits else ""
    label = subject.label if subject.write else inquiry.name or subject.label
    return Story(label, steps, subject.headline, tuple(hit.fault.id for hit in hits), suspicion)


def _strongest(hits: Iterable[Hit]) -> list[Hit]:
    """Returns one hit for each of the best suspects.

    Beside a direct hit, mere presence is no reason. Neither is the stop of a node that had already lost the subject.
    """
    best: dict[str, Hit] = {}
    for hit in sorted(hits, key=lambda hit: hit.harm):
        best.setdefault(hit.fault.id, hit)
    ranked = list(best.values())
    if ranked and ranked[0].harm <= Harm.DAMAGED:
        ranked = [hit for hit in ranked if hit.harm is not Harm.PRESENT or hit.fault.has(Effect.OPERATES)]
    if last := next((hit for hit in ranked if hit.harm is Harm.DESTROYED), None):
        nodes = set(nodes_of(last.fault))
        later = (hit for hit in ranked if hit.harm >= Harm.STOPPED and hit.fault.start_ns > last.fault.start_ns)
        harmless = [hit.fault.id for hit in later if nodes.issuperset(nodes_of(hit.fault))]
        ranked = [hit for hit in ranked if hit.fault.id not in harmless]
    return ranked[:_SUSPECTS_MAX]


def _fitting(facts: Sequence[Fact]) -> list[Step]:
    """Returns the steps with the most weight that fit the rows, in order of time."""
    chosen: dict[tuple[object, ...], tuple[int, Step]] = {}
    rows = 0
    for place, (weight, step, _) in sorted(enumerate(facts), key=lambda pair: pair[1].weight):
        if step is None:
            continue
        identity = (step.time_ns, step.node, step.peer) if step.peer else (step.time_ns, step.sentence)
        needed = rows + math.ceil(len(step.sentence) / ROW_CHARS)
        if identity not in chosen and needed <= (_ROUTINE_ROWS_MAX if weight is Weight.ROUTINE else ROWS_MAX):
            chosen[identity], rows = (place, step), needed
    steps = [step for _, step in sorted(chosen.values(), key=lambda pair: pair[0])]
    return sorted(steps, key=_order)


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
