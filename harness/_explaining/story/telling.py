"""Chooses the kind of story that suits a violation, and the story with which a run's output opens."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace

from splitbrain.harness._explaining.story import counters
from splitbrain.harness._explaining.story.clues import clues_of
from splitbrain.harness._explaining.story.crashes import crash_story
from splitbrain.harness._explaining.story.operations import operations_story
from splitbrain.harness._explaining.story.records import Records, RecordsWithoutFaults
from splitbrain.harness._explaining.story.requests import request_story
from splitbrain.harness._explaining.story.steps import Story, near
from splitbrain.harness._explaining.story.value.doubled import doubled_story, doubled_value
from splitbrain.harness._explaining.story.value.telling import value_story
from splitbrain.harness.contracts._draws.requests import SUMMARY
from splitbrain.harness.contracts.checker import Anomaly
from splitbrain.harness.contracts.faults import phases
from splitbrain.harness.contracts.foreign_text import printable
from splitbrain.harness.contracts.history import History
from splitbrain.harness.contracts.observations import CRASH, FAILED_RESTART
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.judging.judge import ClaimVerdict, violations
from splitbrain.harness.running._launch.headline import ANOMALIES_MAX
from splitbrain.harness.running._timeline.accesses import sample_write
from splitbrain.harness.running._timeline.history_entries import beginning_ns, moment_ns
from splitbrain.harness.running._timeline.missed import IS_LOST, missed_value
from splitbrain.harness.running._timeline.value_search import Sought
from splitbrain.harness.running._unconnected import Unconnected
from splitbrain.harness.running.run_directory import RunFolder

_TESTS_MAX = 3
"""The terminal names this many violations of a claim."""


class Stories:
    """The stories of one run."""

    def __init__(self, run: RunFolder | None, history: History) -> None:
        self._records = Records(run, history)
        self._without_faults = RecordsWithoutFaults(run, history)
        self._unconnected = Unconnected.read(run)
        self._told: dict[tuple[object, ...], Story | None] = {}

    def of(self, anomaly: Anomaly) -> Story | None:
        """Returns the story of a violation, or None if the run has recorded nothing that adds to its proof."""
        identity = anomaly.type, anomaly.message, *anomaly.ops
        if identity not in self._told:
            story = self._of_separate_copies(anomaly) or self._with_subject(self._records, anomaly)
            story = story or self._without_subject(anomaly)
            self._told[identity] = story and replace(story, has_faults=bool(self._records.faults))
        return self._told[identity]

    def lines(self, anomaly: Anomaly) -> list[str]:
        story = self.of(anomaly)
        return story.lines() if story else []

    def most_telling(self, anomalies: Sequence[Anomaly]) -> Anomaly | None:
        """Returns the first violation that is a lost write, which its claim names, or that has a precise cause.

        Failing that, it returns the first with a vague cause, with steps, or with any story.
        """
        others = []
        for anomaly in anomalies[:ANOMALIES_MAX]:
            if story := self.of(anomaly):
                if anomaly.details.get(IS_LOST) or (story.cause and not story.cause.is_vague):
                    return anomaly
                others.append((anomaly, story))
        return max(others, key=lambda pair: (bool(pair[1].cause), bool(pair[1].steps)))[0] if others else None

    def _of_separate_copies(self, anomaly: Anomaly) -> Story | None:
        """Tells a story without faults if the nodes never talked. They then disagree under any fault, or none."""
        if not (self._unconnected and self._unconnected.may_explain(anomaly)):
            return None
        story = self._with_subject(self._without_faults, anomaly) or Story("", ())
        return replace(story, cause=None, remedy=self._unconnected.remedy)

    @staticmethod
    def _with_subject(records: Records, anomaly: Anomaly) -> Story | None:
        if anomaly.type in (CRASH, FAILED_RESTART):
            return crash_story(records, anomaly)
        if records.run and anomaly.type in counters.TYPES:
            return counters.counter_story(records, anomaly)
        if records.run and (value := missed_value(records.history, anomaly)):
            return value_story(records, value)
        if records.run and (doubled := doubled_value(records.history, anomaly)):
            return doubled_story(records, doubled)
        return request_story(records, anomaly) or (operations_story(records, anomaly) if records.run else None)

    def _without_subject(self, anomaly: Anomaly) -> Story | None:
        """Lists the losses and the triggered faults before a violation, although nothing connects them to it.

        A failed command has no operations as its proof. Without any of those, it gets the other faults.
        """
        records = self._records
        start_ns, end_ns = self._since_ns(anomaly), moment_ns(records.history, anomaly)
        faults = [fault for fault in records.faults if fault.start_ns <= end_ns and start_ns <= fault.end_ns]
        ids = {fault.id for fault in faults}
        hits = [fault for fault in faults if "trigger_node" in fault.draw and SUMMARY in fault.resolved]
        sentences = near([loss for loss in records.losses if loss.fault in ids], hits[-1:], None)
        if not sentences and "command" in anomaly.details:
            sentences = near((), faults, None)
        return Story("", (), near=sentences) if sentences else None

    def _since_ns(self, anomaly: Anomaly) -> int:
        """Returns the time from which faults are near. A test stands alone, unless it checks the whole run."""
        history = self._records.history
        began_ns, final = beginning_ns(history, anomaly), phases(history).get("final")
        is_final = final is not None and began_ns >= final.time
        return began_ns if "command" in anomaly.details and not is_final else 0


def sought_values(history: History, anomalies: Sequence[Anomaly]) -> list[Sought]:
    """Returns the values and IDs that the stories of violations follow, and some surviving ones for comparison."""
    missed = [value for anomaly in anomalies if (value := missed_value(history, anomaly)) and value.is_unique]
    writes = [write for value in missed for write in (value.write, value.kept) if write]
    writes += [doubled.write for anomaly in anomalies if (doubled := doubled_value(history, anomaly))]
    if missed and (sample := sample_write(history, missed[0].write.start_ns)):
        writes.append(sample)
    ids = [clue.id for anomaly in anomalies for clue in clues_of(anomaly) if not clue.is_serial]
    return [*(write.sought for write in writes), *(Sought(None, id, 0) for id in ids[:ANOMALIES_MAX])]


def first_story(run: RunFolder, history: History | None, claims: Sequence[ClaimVerdict]) -> list[str]:
    """Returns the lines of the story with which a run's report opens, or those of each of its first failed tests."""
    if history is None:
        return []
    stories = Stories(run, history)
    failed = [anomaly for claim, anomaly in violations(claims) if claim.verdict is Verdict.FAIL]
    opening = stories.most_telling(failed)
    if opening is None:
        return []
    tests = [anomaly for anomaly in failed[:_TESTS_MAX] if "test" in anomaly.details and anomaly is not opening]
    return list(_headed(stories, [opening, *tests])) if tests else stories.lines(opening)


def _headed(stories: Stories, anomalies: Iterable[Anomaly]) -> Iterator[str]:
    told = []
    for anomaly in anomalies:
        if (lines := stories.lines(anomaly)) and lines not in told:
            told.append(lines)
            yield printable(f"{anomaly.details.get('test', anomaly.type)}:")
            yield from (f"  {line}" for line in lines)
