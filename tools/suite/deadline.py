"""A pytest plugin that skips the cases of a sample that would end after a deadline.

The recorded durations decide what a sample holds, but a machine may be slower or busier than the one that recorded
them. The required cases always run.
"""

from __future__ import annotations

import time

import pytest

from tests.tiers import DURATIONS, case_of
from tools.suite.sampling import ONE_RUN_ON_EACH_CLUSTER

REASON = "left out for lack of time"


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--deadline", type=float, help="the time by which the cases must end, in seconds since 1970")


@pytest.hookimpl(tryfirst=True)  # before any fixture is set up
def pytest_runtest_setup(item: pytest.Item) -> None:
    case = case_of(item.nodeid)
    ends = time.time() + item.config.stash[DURATIONS].seconds("system", case)
    if ends > item.config.getoption("deadline") and case not in ONE_RUN_ON_EACH_CLUSTER:
        pytest.skip(REASON)
