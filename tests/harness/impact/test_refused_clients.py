"""Who was refused and for how long, and for how long writes were lost."""

from collections.abc import Callable

import pytest

from splitbrain.harness.history.operation import Type
from splitbrain.harness.impact import figures as impact_figures
from splitbrain.harness.impact.figures import Impact
from tests.harness.impact.test_impact import END_S, measure, phases
from tests.support.histories import FAIL, OK

NODES = ("n1", "n2", "n3")
LOST = "lost"


def figures(fate: Callable[[str, float], Type | str], *, every_s: float = 0.5, is_killed: bool = False) -> Impact:
    """Each node's clients write regularly, while n3 is cut off or down from 5 s to 25 s."""
    script, kept = phases(), []
    if is_killed:
        script.fault("kill-1", 4.9, 24.9, ["n3"])
    else:
        script.cut("partition-1", 4.9, 24.9, [["n1", "n2"], ["n3"]])
    writes = [(step * every_s, node) for step in range(int(END_S / every_s)) for node in NODES]
    for value, (at, node) in enumerate(writes):
        outcome = fate(node, at)
        script.op(at, node, FAIL if outcome is FAIL else OK, f="add", key="0", value=value, took=0.001)
        kept += [value] * (outcome is OK)
    for node in NODES:
        script.op(36, node, key="0", value=kept)
    return measure(script).figures


def refused(impact: Impact) -> str:
    return impact_figures.refusals_in_words(impact.refused_clients)


def test_a_served_minority_does_not_hide_a_refused_majority() -> None:
    found = figures(lambda node, at: FAIL if node != "n3" and 5 <= at < 25 else OK)
    assert found.outage_s < 1
    assert refused(found) == "n1+n2 20.0 s (until the heal)"


@pytest.mark.parametrize(("is_killed", "side"), [(False, "cut off"), (True, "down")])
def test_each_side_has_its_own_time(is_killed: bool, side: str) -> None:
    found = figures(lambda node, at: FAIL if 5 <= at < (25 if node == "n3" else 7) else OK, is_killed=is_killed)
    assert refused(found) == f"n3 ({side}) 20.0 s, n1+n2 2.0 s"
    assert f"writes refused by n3 ({side}) for 20.0 s, n1+n2 for 2.0 s" in impact_figures.summary_line(found, {})


def test_the_time_of_losing_writes_is_not_one_of_refusing_them() -> None:
    found = figures(lambda _, at: LOST if 5 <= at < 10 else FAIL if 10 <= at < 20 else OK)
    assert (round(found.outage_s), found.lost_writes, found.loss_duration_s) == (15, 30, 4.5)
    assert refused(found) == "n3 (cut off) 10.0 s, n1+n2 10.0 s"


def test_a_standby_and_a_conflict_refuse_nobody() -> None:
    assert refused(figures(lambda node, at: FAIL if node == "n2" or at == 2 else OK)) == "none"


def test_a_thin_load_does_not_lengthen_a_refusal() -> None:
    found = figures(lambda node, at: FAIL if node == "n3" and 5 <= at < 22 else OK, every_s=3)
    assert refused(found) == "n3 (cut off) 15.0 s"


def test_a_refusal_until_the_end_of_the_load_is_a_lower_bound() -> None:
    assert refused(figures(lambda node, at: FAIL if node == "n3" and at >= 5 else OK)) == "n3 (cut off) at least 25.0 s"


def test_a_client_that_waits_for_a_full_pool_is_no_refusal_once_the_others_have_finished() -> None:
    script = phases()
    script.op(20, "n1", FAIL, f="add", key="0", value=-1, took=9.9)
    for value in range(50):
        script.op(value / 2, "n1", OK, f="add", key="0", value=value, took=0.001)
    script.op(36, "n1", key="0", value=list(range(50)))
    assert refused(measure(script).figures) == "none"
