"""The commands of docs/compose.md work on its example."""

from pathlib import Path

import pages
import pytest
import shell

from tests.product.docs import guide_example
from tests.support.supervised import needs_namespaces
from tests.support.tiers import needs

GUIDE = pages.read(Path(__file__).parents[3] / "docs" / "compose.md")


@pytest.fixture
def example(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    guide_example.copy_to(tmp_path / "orders")
    return tmp_path / "orders"


def test_the_files_that_the_guide_shows_are_those_of_the_example() -> None:
    assert GUIDE.files == {"fault-test.yaml": (guide_example.EXAMPLE / "fault-test.yaml").read_text()}


@needs(*guide_example.PROGRAMS)
@needs_namespaces
def test_the_example_passes_its_first_run_and_loses_an_order_without_its_database(example: Path) -> None:
    shell.holds(GUIDE.commands[0], example)
    done = shell.run("splitbrain run fault-test.yaml --nemesis kill@db --interval 1s --time 5s --seed 1", example)
    assert done.returncode == 1, done.stdout + done.stderr
    assert "accepted but never shipped" in done.stdout


@pytest.mark.long
@pytest.mark.alone  # the campaign has a budget of wall time
@pytest.mark.timeout(3600)
@needs(*guide_example.PROGRAMS)
@needs_namespaces
def test_a_campaign_finds_the_lost_order(example: Path) -> None:
    _, campaign = GUIDE.commands
    shell.holds(campaign, example)
