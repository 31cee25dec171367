"""The nodes that a fault affected, as text for a page."""

from __future__ import annotations

from splitbrain.harness.running._timeline.affected_nodes import GROUPS_MAX as GROUPS_MAX
from splitbrain.harness.running._timeline.affected_nodes import describe
from splitbrain.reports.data import FaultRecord
from splitbrain.reports.text import TEXT_CHARS_MAX, show


def whom(fault: FaultRecord) -> str:
    """Describes the nodes that a fault affected, as in `n3 | n1, n2`."""
    return show(describe(fault.resolved, fault.hit), TEXT_CHARS_MAX)
