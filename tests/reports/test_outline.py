"""The outline, and the three renderers that draw it."""

import pytest
from markupsafe import Markup

from splitbrain.harness.basics.outline import Chart, Detail, Link, Outline, Row, Section, Span, Table, words
from splitbrain.harness.terminal import show
from splitbrain.reports.markdown import drawn
from splitbrain.reports.outline import page
from tests.reports.answers import HOSTILE
from tests.reports.markup import parse


def outline_of(text: str) -> Outline:
    table = Table([text, text], [[text, [Span(text, "bad", Link("raft/1", "claims")), Span(text, "note")]]])
    rows = [Row("", text), Row.labelled("label", Span(text, "code"))]
    story = [Row.step("1 s", text, is_trouble=True), Row.quoted(text), Row.labelled("next", text, is_copied=True)]
    blocks = [table, table._replace(is_list=True), *rows, Section(text, story, caption=text, id="story"), Chart(text)]
    return Outline(text, "fail", text, text, blocks)


def address_of(run: str, smallest: str) -> str:
    return f"{run}/report.html" if run == "raft/1" else ""


def test_a_level_leaves_out_what_becomes_empty() -> None:
    proof = Span("proof", detail=Detail.PAGE)
    blocks = [Table(["claim", "link"], [["kept", proof]]), Section("links", [Row("", proof)])]
    outline = Outline("gate", "pass", "held", "", blocks)
    [table] = outline.at(Detail.VERBOSE).blocks
    assert table.headings == ["claim"]
    assert [len(block.blocks) for block in outline.at(Detail.PAGE).blocks[1:]] == [1]


def test_a_brief_view_counts_what_it_leaves_out() -> None:
    outline = Outline("", "", "", "", [Section("", [Row("", name) for name in "abcd"], brief_max=1)])
    brief, verbose = (outline.at(level).blocks[0].blocks for level in (Detail.BRIEF, Detail.VERBOSE))
    assert [words(row.text) for row in brief] == ["a", "and 3 more, which the page lists"]
    assert len(verbose) == 4


def test_only_runs_that_exist_are_linked() -> None:
    links = [Link("raft/1", "claims"), Link("gone"), Link("gone", if_gone="none"), Link(None, "verdict")]
    outline = Outline("", "", "", "", [Row("", Span("run", link=link)) for link in links])
    main = parse(page(outline, address_of)).one("main")
    assert [link.attributes["href"] for link in main.all("a")] == ["raft/1/report.html#claims", "#verdict"]
    assert [row.text for row in main.all("div", class_="row")] == ["run", "run", "none", "run"]
    assert drawn(outline, address_of).endswith("- [run](raft/1/report.html#claims)\n- run\n- none\n- run\n")


def test_a_note_follows_its_figure_in_markdown() -> None:
    cell = ["3", Span("in 1 run", "note", Link("raft/1"))]
    outline = Outline("", "", "", "", [Table(["lost"], [[cell]])])
    assert drawn(outline, address_of).endswith("| 3 · [in 1 run](raft/1/report.html) |\n")


def test_only_the_page_has_charts(capsys: pytest.CaptureFixture[str]) -> None:
    outline = Outline("", "", "", "", [Section("picture", [Chart(Markup("<figure></figure>"))])])
    show.draw(outline, verbose=True)
    assert parse(page(outline)).all("figure")
    assert "picture" not in capsys.readouterr().out + drawn(outline)


@pytest.mark.parametrize("text", [*HOSTILE, "[red]x[/red]\\", "- [a](b) @me"], ids=lambda text: ascii(text[:12]))
def test_the_text_of_users_stays_text(text: str, capsys: pytest.CaptureFixture[str]) -> None:
    def structure(text: str) -> tuple[object, ...]:
        outline = outline_of(text)
        show.draw(outline)
        printed, markdown = capsys.readouterr().out, drawn(outline, address_of)
        assert "\x1b" not in printed + markdown
        elements = [(element.name, *element.attributes) for element in parse(page(outline, address_of))]
        rows = [line.replace("\\\\", "").replace("\\|", "") for line in markdown.splitlines() if line.startswith("|")]
        return elements, printed.count("\n"), markdown.count("\n"), [row.count("|") for row in rows]

    assert structure(text[:900]) == structure("word")


def test_markup_of_the_terminal_is_printed_as_it_is(capsys: pytest.CaptureFixture[str]) -> None:
    show.draw(Outline("", "", ["[re", "d]x\\", Span("[/]", "bad")], "", []))
    assert capsys.readouterr().out == "[red]x\\[/]\n"
