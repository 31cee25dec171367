"""Parameters are compared by value, and the variables that a project reads are noticed."""

from __future__ import annotations

import copy
import os
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from unittest.mock import Mock

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from splitbrain.harness.pytest_plugin._scenario.sameness import variables
from splitbrain.harness.pytest_plugin._scenario.sameness.parameters import described, digest


@dataclass
class Record:
    value: object = field(repr=False)


VALUES = st.recursive(
    st.none() | st.integers() | st.text("a,' ") | st.frozensets(st.integers()),
    lambda inner: st.lists(inner) | st.dictionaries(st.integers(), inner),
    max_leaves=4,
).map(Record)


@settings(max_examples=30)
@given(VALUES, VALUES)
def test_only_equal_values_have_one_description(first: Record, second: Record) -> None:
    assert described(first) == described(copy.deepcopy(first))
    assert (described(first) == described(second)) == (first == second)


def test_addresses_and_the_order_of_sets_do_not_count() -> None:
    first, second = ([object(), Mock(), lambda: 0, Record(set(order))] for order in ([0, 8], [8, 0]))
    assert described(first) == described(second)


@pytest.fixture
def reads() -> Iterator[list[variables.Read]]:
    usual = type(os.environ)
    yield variables.watch(str(Path(__file__).parent))
    os.environ.__class__ = usual


def test_only_reads_that_would_have_seen_the_users_value_count(
    reads: list[variables.Read], monkeypatch: pytest.MonkeyPatch
) -> None:
    os.getenv("SHOP_DIRECT")
    os.path.expandvars("$SHOP_OF_A_LIBRARY")
    monkeypatch.setenv("SHOP_REPLACED", "1")
    os.getenv("SHOP_REPLACED")
    os.environ.setdefault("SHOP_DEFAULT", "2")
    os.getenv("SHOP_DEFAULT")
    del os.environ["SHOP_DEFAULT"]
    assert [read[:2] for read in reads] == [("SHOP_DIRECT", None), ("SHOP_DEFAULT", digest("2"))]
