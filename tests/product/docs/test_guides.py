"""Every guide shows real output: its commands run in their order, in one folder, and print what the page quotes."""

import re
from pathlib import Path

import pages
import pytest
import shell

from tests.support.supervised import needs_namespaces

DOCS = Path(__file__).parents[3] / "docs"

FAILED_RUN = pages.read(DOCS / "explain.md").commands[0].script

PREPARATIONS = {
    "campaign.md": "",
    "checkers.md": "",
    "compare.md": "",
    "explain.md": "",
    "faults.md": "",
    "gate.md": "",
    "simulator.md": FAILED_RUN,
    "test.md": "",
    "verdicts.md": "",
}
"""The pages that no other module tests, each with the commands that it expects its reader to have run."""


@pytest.mark.system
@pytest.mark.long(but=["checkers.md", "test.md"])
@pytest.mark.timeout(1800)
@needs_namespaces
@pytest.mark.parametrize("page", PREPARATIONS)
def test_a_guide_prints_what_it_shows(page: str, tmp_path: Path) -> None:
    run = shell.first_run(shell.run(PREPARATIONS[page], tmp_path).stdout)
    for step in pages.read(DOCS / page).steps:
        if not isinstance(step, pages.Command):
            name, text = step
            (tmp_path / name).write_text(text)
        elif step.run:
            printed = shell.holds(step, tmp_path, RUN=run)
            run = run or shell.first_run(printed)


def guides() -> list[str]:
    """Returns the outermost pages in the contents' section of guides."""
    section = (DOCS / "contents.md").read_text().partition("\n## Guides\n")[2].partition("\n## ")[0]
    return re.findall(r"\n- .*\]\(([\w-]+\.md)\)", section)


@pytest.mark.parametrize("page", sorted({*guides(), *PREPARATIONS, "scenarios.md", "your-store.md"}))
def test_a_guide_shows_output_and_only_that_of_commands_which_are_run(page: str) -> None:
    quoting = [command for command in pages.read(DOCS / page).commands if command.told]
    assert quoting
    assert [command.line for command in quoting if not command.run] == []
