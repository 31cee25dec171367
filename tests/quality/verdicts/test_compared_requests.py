"""When a load counts as served worse than without faults, and how long a run goes on to find that out."""

from types import SimpleNamespace
from typing import Any

import pytest

from splitbrain.harness.history.operation import Type
from splitbrain.harness.recovery.continued_load import SAMPLE_MIN, Continuation
from splitbrain.harness.verdicts.attempts import Attempt, Reply
from splitbrain.harness.verdicts.comparison import RecordedLoad, is_worse
from splitbrain.workloads.read_write import ReadWrite
from tests.support.histories import Script, ns


@pytest.mark.parametrize(
    ("now", "usual", "expected"),
    [
        pytest.param({"n1": (19, 600)}, {"n1": (0, 600)}, True, id="a rare error"),
        pytest.param({"n1": (3, 600)}, {"n1": (0, 600)}, False, id="chance"),
        pytest.param({"n1": (400, 1000)}, {"n1": (300, 1000)}, False, id="a frequent error varies"),
        pytest.param({"n1": (900, 1000)}, {"n1": (700, 1000)}, True, id="the successes have halved"),
        pytest.param({"n1": (900, 900), "n2": (0, 99)}, {"n1": (0, 900), "n2": (99, 99)}, False, id="a new leader"),
        pytest.param({"n1": (900, 900), "n2": (30, 900)}, {"n1": (0, 900), "n2": (900, 900)}, True, id="it fails"),
        pytest.param({"n1": (99, 99), "n2": (0, 99)}, {"n1": (0, 99), "n2": (0, 99)}, True, id="a node less"),
        pytest.param({"n1": (99, 99)}, {}, False, id="nothing to compare"),
    ],
)
def test_only_a_clear_difference_is_worse(now: dict, usual: dict, expected: bool) -> None:
    assert is_worse(now, usual, is_slow=False) is expected


def load(error: Any = None) -> RecordedLoad:
    """Returns a load with a fault at 10 s. Every third write has the `error`, if there is one."""
    script = Script().fault("kill-1", 10, 11, ["n1"])
    for number in range(200):
        outcome = {"type": Type.FAIL, "error": error} if error and number % 3 == 0 else {}
        script.op(number / 20, "n1", f="write", value=number, took=0.002, **outcome)
    return RecordedLoad(script.history(), ReadWrite())


def write(number: int, error: Any = None, took_s: float = 0.002) -> Attempt:
    reply, at_s = Reply.FAILED if error else Reply.SERVED, 12 + number / 20
    return Attempt("write", "n1", ["x"], reply, ns(at_s), ns(at_s + took_s), is_ok=not error, error=error)


def has_shortfall(before: RecordedLoad, attempts: list[Attempt]) -> bool:
    return any(before.shortfalls([before.request_of(attempt, is_justified=False) for attempt in attempts]))


@pytest.mark.parametrize("words", ["throttled", "rate limit exceeded", "deadlock", "server busy", "broken"])
def test_the_words_of_an_error_decide_nothing(words: str) -> None:
    attempts = [write(number, words if number % 3 == 0 else None) for number in range(90)]
    assert has_shortfall(load(), attempts)
    assert not has_shortfall(load("other words"), attempts)


@pytest.mark.parametrize(("took_s", "expected"), [(0.002, True), (0.08, False)], ids=["alone", "with a rival"])
def test_a_conflict_needs_a_rival(took_s: float, expected: bool) -> None:
    attempts = [write(number, {"code": 30} if number % 2 else None, took_s) for number in range(90)]
    assert has_shortfall(load(), attempts) is expected


@pytest.mark.parametrize(
    ("one_in", "took_s", "expected"), [(1, 1.5, True), (4, 1.5, True), (90, 1.5, False), (1, 0.05, False)]
)
def test_only_many_requests_that_are_much_slower_count(one_in: int, took_s: float, expected: bool) -> None:
    attempts = [write(number, took_s=0.002 if number % one_in else took_s) for number in range(200)]
    assert has_shortfall(load(), attempts) is expected


@pytest.mark.parametrize(("timeout_s", "expected"), [(0.5, True), (0.06, False)])
def test_a_client_that_gives_up_early_has_seen_a_slow_request_if_it_waited_long_enough(timeout_s, expected):
    attempts = [write(number) for number in range(200)]
    for number in range(0, 200, 5):
        attempts[number] = write(number, {"type": "timeout"}, timeout_s)._replace(reply=Reply.TIMED_OUT)
    assert has_shortfall(load(), attempts) is expected


def continued(fails: Any) -> tuple[int, list[bool]]:
    """Returns the requests of a load that may wait for 1,000, and whether each of its shortfalls has ended."""
    wait = SimpleNamespace(allowed_s=50, left_s=50)
    continuation, number = Continuation(load(), wait, ()), 0
    while not continuation.is_over and number < 5000:
        number += 1
        wait.left_s = 50 - number / 20
        continuation.take(write(number, "error" if fails(number) else None), not fails(number))
    return number, [shortfall.has_ended for shortfall in continuation.shortfalls()]


def test_a_healthy_system_gets_the_fewest_requests() -> None:
    assert continued(lambda number: False) == (SAMPLE_MIN, [])


def test_the_load_ends_soon_after_its_errors() -> None:
    requests, endings = continued(lambda number: number < 300)
    assert endings == [True] and requests < 500


@pytest.mark.parametrize("one_in", [1, 32])
def test_an_error_that_lasts_keeps_the_load_going_beyond_the_wait(one_in: int) -> None:
    requests, endings = continued(lambda number: number % one_in == 0)
    assert endings == [False] and 1000 < requests <= 4000
