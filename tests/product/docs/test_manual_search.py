"""`splitbrain docs` finds the sections that answer a question."""

import json
import tomllib

import pytest
from click.testing import CliRunner

from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.cli.docs import KEYWORDS, MANUAL, markdown_by_anchor, search, sections_of
from splitbrain.harness.cli.main import cli
from splitbrain.harness.documents.commands import ManualPageDocument, ManualSearchDocument
from tests.harness.documents.declared import assert_declared

PAGES = {
    "disks": "# Disks\n<!-- exits 1 -->\nA [lease](hidden.md) is on a disk.\n```yaml\n# plan.yaml\nsync: no\n```",
    "locks": "# Locks\nMy text.\n## The `lease` option\nIt expires.\n## Tokens\nThey grow.\n## Owners\nOne.",
}


def found(query: str) -> list[str]:
    return [f"{section['page']}#{section['anchor']}" for section in search(PAGES, {}, query)]


def docs(*words: str) -> str:
    result = CliRunner().invoke(cli, ["docs", *words], catch_exceptions=False)
    assert result.exit_code == 0, result.output
    return result.output


@pytest.mark.parametrize("query", ["lease", "Where are my leases?", 'NOT "lease* (page:', "lease \udcff"], ids=range(4))
def test_a_heading_ranks_above_a_mention(query: str) -> None:
    assert found(query) == ["locks#the-lease-option", "disks#disks"]


@pytest.mark.parametrize("address", ["../locks.md#tokens", "../locks.md"], ids=["section", "page"])
def test_a_section_is_found_by_the_words_of_a_link_to_it(address: str) -> None:
    sections = search(PAGES | {"guides/leases": f"# Leases\nUse [fencing]({address})."}, {}, "fencing")
    linked = [(one["anchor"], one["excerpt"]) for one in sections if one["page"] == "locks"]
    assert linked == [("tokens", "They grow.") if "#" in address else ("locks", "My text.")]


def test_words_in_one_row_rank_above_scattered_words() -> None:
    rows = {"apart": "| slow | disk |\n| fast | start |", "together": "| slow | start |\n| fast | disk |"}
    pages = {page: f"# Table\n{table}" for page, table in rows.items()}
    assert [section["page"] for section in search(pages, {}, "slow start")] == ["together", "apart"]


def test_a_section_is_found_by_its_keywords() -> None:
    sections = search(PAGES, {"locks": {"tokens": "fencing, epoch"}}, "epochs")
    assert [(one["anchor"], one["excerpt"]) for one in sections] == [("tokens", "They grow.")]


def test_all_keywords_belong_to_a_section() -> None:
    for page, keywords in tomllib.loads(KEYWORDS.read_text(encoding="utf-8")).items():
        sections = sections_of((MANUAL / f"{page}.md").read_text(encoding="utf-8"))
        assert set(keywords) <= {section.anchor for section in sections if section.passages()}, page


def test_an_everyday_word_finds_the_term_of_the_manual() -> None:
    assert found("drives") == ["disks#disks"]


def test_a_quoted_message_ranks_above_its_scattered_words() -> None:
    texts = {"apart": "Ready or not, the node.", "quoted": "It says that the node is not ready."}
    pages = PAGES | {page: f"# Messages\n{text}" for page, text in texts.items()}
    assert [section["page"] for section in search(pages, {}, "error: the node is not ready")] == ["quoted", "apart"]


def test_code_is_searched_and_its_comments_are_no_headings() -> None:
    assert found("sync") == ["disks#disks"]


@pytest.mark.parametrize("query", ["hidden", "exits", "?!"])
def test_markup_is_not_searched(query: str) -> None:
    assert found(query) == []


def test_one_page_leaves_room_for_others() -> None:
    assert len(found("locks")) == 2


def test_words_that_name_no_page_are_searched() -> None:
    assert docs("double", "charge").startswith("recipes/double-charge: A double charge\n  A caller that gets no reply")


def test_the_page_of_a_result_can_be_printed() -> None:
    results = json.loads(docs("--search", "gate", "--json"))
    assert_declared(ManualSearchDocument, results)
    best = results["sections"][0]
    page = json.loads(docs(best["page"], "--json"))
    assert_declared(ManualPageDocument, page)
    assert page["text"].startswith(f"# {best['title']}\n")


def test_an_anchor_selects_its_section() -> None:
    assert docs("docs/limits.md#budgets").startswith("## Budgets\n")
    with pytest.raises(UsageError, match="did you mean budgets"):
        docs("limits#budget")


def test_a_section_has_its_subsections_and_its_former_anchors() -> None:
    section = '## One\n```sh\n# comment\n```\n<a id="inside"></a>\nText.\n### Detail\n'
    sections = markdown_by_anchor(f'# Title\n<a id="before"></a>\n\n{section}## Two\n')
    assert sections["one"] == sections["before"] == sections["inside"] == section


def test_the_upgrade_steps_are_installed() -> None:
    assert "## From 0.9.0\n" in docs("upgrading")


def test_a_search_without_a_result_says_so() -> None:
    assert docs("--search", "xylophone").startswith("No section matches 'xylophone'.")


def test_a_search_needs_words() -> None:
    with pytest.raises(UsageError, match="needs words"):
        docs("--search")


@pytest.mark.system
@pytest.mark.parametrize(
    ("question", "page"),
    [
        ("Why inconclusive?", "troubleshooting"),
        ("Which command should I use?", "README"),
        ("How do I add my own checker?", "checkers"),
    ],
    ids=["inconclusive", "command", "checker"],
)
def test_the_answer_to_a_common_question_is_among_the_first_three(question: str, page: str) -> None:
    assert page in [section["page"] for section in json.loads(docs(question, "--json"))["sections"][:3]]


@pytest.mark.system
@pytest.mark.parametrize(
    ("question", "answer"),
    [
        ("What is a sweep?", "reference/nemeses#sweep"),
        ("Where are my server's logs?", "explain#the-timeline"),
        ('What is a "place"?', "concepts#glossary"),
        ("Accept a known failure?", "gate#known-violations"),
        ("Attach a debugger?", "explain#replay"),
        ("Use the GitHub action?", "gate#the-github-action"),
        ("Delete old runs?", "explain#remove-old-runs"),
    ],
    ids=["sweep", "logs", "place", "baseline", "debugger", "action", "clean"],
)
def test_the_answer_comes_first(question: str, answer: str) -> None:
    assert docs("--search", question).endswith(f"To read the first: splitbrain docs {answer}\n")


@pytest.mark.parametrize(("query", "place"), [("lease", -1), ("upgrade lease", 0)])
def test_upgrading_comes_last_unless_it_is_the_subject(query: str, place: int) -> None:
    pages = PAGES | {"upgrading": "# Upgrading\n## Leases\nA lease, a lease."}
    assert search(pages, {}, query)[place]["page"] == "upgrading"
