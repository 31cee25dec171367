"""Which numbers in the message of a violation may be IDs."""

from splitbrain.harness.contracts.checker import Anomaly
from splitbrain.harness.explaining.clues import clues_of


def test_an_exit_status_is_no_id() -> None:
    crash = Anomaly("crash", "the worker exited with status 1 at 3.341 s: cannot parse order 17", ())
    assert [clue.label for clue in clues_of(crash)] == ["order 17"]
