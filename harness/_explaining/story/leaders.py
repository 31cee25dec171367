"""The changes of leader that the nodes logged, or else those that the target reported."""

from __future__ import annotations

import re

from splitbrain.harness._explaining.story.records import Records
from splitbrain.harness._explaining.story.steps import Step, log_step
from splitbrain.harness.judging._impact.failovers import failovers
from splitbrain.harness.running._timeline.entries import LOG

_ROLE = r"(?:the )?(?:new )?(?:leader|primary|master)\b"
_NEW_LEADER = re.compile(
    rf"(?:became|becoming|(?:is|am) now|starting as|serving as) {_ROLE}|\bpromot(?:ed|ing)\b|(?<!not )\belected\b"
    r"|\b(?:taking|took|takes) over\b|\bwon (?:the )?election\b",
    re.IGNORECASE,
)


def leader_changes(records: Records) -> list[Step]:
    """Returns a step on the new leader for each change, in order. A line that names another node is about that one."""
    nodes = {line.node for line in records.log}
    lines = (line for line in records.log if line.kind == LOG and _NEW_LEADER.search(line.text))
    own = [line for line in lines if not nodes.intersection(line.text.split()[:4]) - {line.node}]
    return sorted(map(log_step, own), key=lambda step: step.time_ns) or [
        Step(change.time_ns, change.successor, text=f"has taken over from {change.former} as the primary")
        for change in failovers(records.history) or ()
    ]


def leader_at(records: Records, time_ns: int) -> str:
    """Returns the node that had last become the leader at a time, or nothing if that is unknown."""
    later = (change.former for change in failovers(records.history) or () if change.time_ns > time_ns)
    earlier = (step.node for step in reversed(leader_changes(records)) if step.time_ns <= time_ns)
    return next(earlier, "") or next(later, "")
