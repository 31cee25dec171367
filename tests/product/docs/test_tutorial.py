"""The documentation does what it says: each command is run as it stands there, and prints what is quoted."""

import re
import shutil
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pages
import pytest
import shell
import yaml

from splitbrain.harness.basics import plugins
from splitbrain.harness.cli import reference, reference_pages
from splitbrain.harness.plans.plan import Plan
from splitbrain.targets.toy import Toy
from tests.support.supervised import needs_supervisor
from tests.support.tiers import CLUSTERS

ROOT = Path(__file__).parents[3]
CHAPTERS = sorted((ROOT / "docs" / "tutorial").glob("*.md"))
DOCUMENTS = [
    *ROOT.glob("*.md"),
    *ROOT.glob("docs/**/*.md"),
    *ROOT.glob("examples/**/*.md"),
    *ROOT.glob("benchmarks/*/*.md"),
    *(
        ROOT / folder / "README.md"
        for folder in ("benchmarks", "bugs", "checkers", "core", "nemeses", "targets", "tests", "tools")
    ),
    *ROOT.glob("core/*/README.md"),
    *ROOT.glob("harness/**/README.md"),
]
README = ROOT / "README.md"

ONLY_IN_THE_WHEELS_CHECK = ("mv kv/", "splitbrain compare")
"""The README's fix needs the example before it. Its comparison is also that of docs/compare.md."""


def commands_of(file: Path) -> Iterator[Any]:
    """Returns the commands of a page as test parameters. The wheel's check also runs the README's."""
    commands = [command for command in pages.read(file).commands if command.run]
    for number, command in enumerate(commands, 1):
        if file == README and command.script.startswith(ONLY_IN_THE_WHEELS_CHECK):
            continue
        marks = []
        if command.needs in CLUSTERS:
            marks.append(getattr(pytest.mark, command.needs))
        elif file == README:
            marks.append(needs_supervisor)
        # A marker below names the ID, so it must not change when the prose does.
        name = file.parent.name if file.name == README.name and file != README else file.name
        yield pytest.param(command, id=f"{name}-{number}", marks=marks)


RUN = [README, ROOT / "docs" / "plan.md", *CHAPTERS]


@pytest.mark.system
@pytest.mark.long(but=["README.md-1", "README.md-2", "README.md-3", "tutorial-2"])
@pytest.mark.parametrize("command", [command for file in RUN for command in commands_of(file)])
def test_a_command_ends_and_prints_as_told(command: pages.Command, tmp_path: Path) -> None:
    for name, text in pages.read(command.file).files.items():
        (tmp_path / name).write_text(text)
    shell.holds(command, tmp_path)


OWN_SERVER = ROOT / "docs" / "your-store.md"
PYTHON_STORE = ROOT / "examples" / "python-store" / "README.md"


@pytest.mark.long
@pytest.mark.parametrize(
    ("page", "kind"),
    [
        pytest.param(OWN_SERVER, "", id="own-server"),
        pytest.param(OWN_SERVER, "process", id="own-server-process", marks=pytest.mark.process),
        pytest.param(PYTHON_STORE, "", id="python-store"),
        pytest.param(PYTHON_STORE, "process", id="python-store-process", marks=pytest.mark.process),
        pytest.param(PYTHON_STORE, "docker", id="python-store-docker", marks=pytest.mark.docker),
    ],
)
def test_a_page_about_stores_works_from_its_first_step_to_its_last(page: Path, kind: str, tmp_path: Path) -> None:
    """Step by step in one folder, on simulated nodes or on real ones of one kind."""
    if page == PYTHON_STORE:
        shutil.copytree(page.parent, tmp_path, dirs_exist_ok=True)
    for step in pages.read(page).steps:
        if not isinstance(step, pages.Command):
            file = tmp_path / step[0]
            file.parent.mkdir(exist_ok=True)
            file.write_text(step[1])
        elif step.run and step.needs == kind:
            shell.holds(step, tmp_path)


def test_the_reference_is_what_the_code_says() -> None:
    for kind in reference.KINDS:
        page = ROOT / "docs" / "reference" / f"{kind}.md"
        assert page.read_text() == reference_pages.page(kind), "run: splitbrain list --markdown docs/reference"


def test_the_page_about_plans_has_every_field_with_its_default() -> None:
    rows = re.findall(r"^\| `(\w+)` \| (.+?) \| .+ \|$", (ROOT / "docs" / "plan.md").read_text(), re.MULTILINE)
    told = {name: default.strip("`") for name, default in rows}
    required = {name: {"target": "required", "seed": "drawn"}[name] for name in ("target", "seed")}
    assert sorted(told) == sorted(Plan.model_fields)
    assert {name: told[name] for name in required} == required
    unset = {*required, *(name for name, default in told.items() if default == "none")}
    written = {name: yaml.safe_load(default) for name, default in told.items() if name not in unset}
    plain = Plan.build({"target": "raft", "seed": 1})
    assert Plan.build({"target": "raft", "seed": 1, **written}) == plain


def test_the_tutorial_names_every_bundled_store() -> None:
    text = "".join(file.read_text() for file in CHAPTERS)
    stores = [name for name in plugins.names("targets") if isinstance(plugins.load("targets", name)(), Toy)]
    assert stores
    assert [store for store in stores if f"`{store}`" not in text] == []


@pytest.mark.parametrize("file", DOCUMENTS, ids=lambda file: str(file.relative_to(ROOT)))
def test_links_lead_somewhere(file: Path) -> None:
    for link in pages.links(file):
        path, _, fragment = link.partition("#")
        there = (file.parent / path).resolve() if path else file
        assert there.is_relative_to(ROOT), link
        assert there.exists(), link
        if fragment and there.suffix == ".md":
            assert fragment in pages.anchors(there), link


@pytest.mark.parametrize(
    ("told", "line", "same"),
    [
        ("none of 421 acknowledged writes was lost", "lost_writes: none of 9 acknowledged writes was lost", True),
        ("none of 421 acknowledged writes was lost", "lost_writes: 3 of 421 acknowledged writes were lost", False),
        ("100 % of 842 operations", "100 % of 7,001 operations", True),
        ("100 % of 842 operations", "99.7 % of 842 operations", False),
        ("100 % of 842 operations", "0.100 % of 842 operations", False),
        ("0 % of 842 operations", "10 % of 842 operations", False),
        ("0 % of 842 operations", "0.5 % of 842 operations", False),
        ("15 of 629 were lost", "0 of 629 were lost", False),
        ("15 of 629 were lost", "0.5 of 629 were lost", True),
        ("read … although", "Process 3 read null at 2 ms although", True),
        ("pass raft", "fail raft", False),
        ("the value 3 of key 13", "the value 5 of key 0", True),
    ],
)
def test_a_quote_is_of_words_and_of_what_none_and_all_is(told: str, line: str, same: bool) -> None:
    assert bool(pages.pattern(told).search(line)) == same


def test_marks_and_files_are_read(tmp_path: Path) -> None:
    page = tmp_path / "page.md"
    page.write_text(
        "# One\n<!-- exits 3 -->\n```sh\nfalse\n```\nprints\n```text\n a line\n```\n"
        "<!-- not run: long -->\n\n```sh\nlater\n```\n<!-- needs docker -->\n```sh\ntrue\n```\n"
        "```yaml\n# a.yaml\nx: 1\n```\n```python\n# b/c.py\nx = 1\n```\n```python\nx = 2\n```\n[a](b.md#one)\n"
    )
    document = pages.read(page)
    assert [(c.script, c.exits, c.run, c.told) for c in document.commands] == [
        ("false\n", 3, True, ["a line"]),
        ("later\n", 0, False, []),
        ("true\n", 0, True, []),
    ]
    assert [c.needs for c in document.commands] == ["", "", "docker"]
    assert document.files == {"a.yaml": "# a.yaml\nx: 1\n", "b/c.py": "# b/c.py\nx = 1\n"}
    assert document.steps == [*document.commands, *document.files.items()]
    assert pages.links(page) == ["b.md#one"]
    assert pages.anchors(page) == {"one"}
