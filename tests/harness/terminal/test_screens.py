"""Each screen is as recorded. After a deliberate change, run `python -m tests.harness.terminal.snapshots`."""

import pytest

from tests.harness.terminal.snapshots import FOLDER, SCREENS


@pytest.mark.parametrize("name", SCREENS)
def test_a_screen_is_as_recorded(name: str) -> None:
    assert SCREENS[name]() == (FOLDER / name).read_text(encoding="utf-8")
