from __future__ import annotations

import os

import pytest


@pytest.fixture
def seeds() -> range:
    return range(100 if os.environ.get("SPLITBRAIN_TEST_LONG") else 2)
