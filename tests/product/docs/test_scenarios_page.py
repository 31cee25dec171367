"""The tests and commands of docs/scenarios.md work, and print what the page quotes."""

from pathlib import Path

import pages
import pytest
import shell
import yaml

from tests.product.docs import guide_example
from tests.support.supervised import needs_namespaces
from tests.support.tiers import needs

PAGE = pages.read(Path(__file__).parents[3] / "docs" / "scenarios.md")

FIRST_OF_TEST_RUNNERS = next(command for command in PAGE.commands if command.script.startswith("splitbrain new"))
*SCENARIOS, CAMPAIGN = PAGE.commands[: PAGE.commands.index(FIRST_OF_TEST_RUNNERS)]

pytestmark = needs_namespaces


@pytest.fixture
def example(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Returns the example with the page's files. Its compose file names images that need no registry."""
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    folder = tmp_path / "orders"
    guide_example.copy_to(folder)
    compose = (folder / "compose.yaml").read_text()
    for image, archive in yaml.safe_load((folder / "fault-test.yaml").read_text())["images"].items():
        compose = compose.replace(f"image: {image}", f"image: {archive}")
    tests = {name: text for name, text in PAGE.files.items() if name.startswith("test_")}
    for name, text in {**tests, "compose.yaml": compose, "pytest.ini": ""}.items():
        (folder / name).write_text(text)
    return folder


@pytest.mark.long
@needs(*guide_example.PROGRAMS)
def test_the_scenarios_of_the_page_fail_and_pass_as_it_shows(example: Path) -> None:
    for command in SCENARIOS:
        shell.holds(command, example)


@pytest.mark.long
@needs(*guide_example.PROGRAMS)
def test_a_campaign_finds_the_bug_from_a_test_that_names_no_fault(example: Path) -> None:
    assert shell.run("pytest test_shipping.py", example).returncode == 0
    shell.holds(CAMPAIGN, example)


@pytest.mark.long
@needs("node", "curl")
def test_the_test_runner_and_the_test_command_print_what_the_page_shows(tmp_path: Path) -> None:
    for step in PAGE.steps[PAGE.steps.index(FIRST_OF_TEST_RUNNERS) :]:
        if isinstance(step, pages.Command):
            shell.holds(step, tmp_path)
        else:
            name, text = step
            (tmp_path / name).write_text(text)
