"""The `splitbrain docs` command."""

from __future__ import annotations

import json
import shutil
import textwrap
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING

import click

import splitbrain
from splitbrain.harness.cli._manual import redirects
from splitbrain.harness.cli._manual.sections import markdown_by_anchor
from splitbrain.harness.cli._options.options import json_option
from splitbrain.harness.cli._prose import say
from splitbrain.harness.cli.output import echo
from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.contracts.suggestions import no_such

if TYPE_CHECKING:
    from splitbrain.harness.contracts._documents.listings import FoundSection, ManualPageDocument, ManualSearchDocument

MANUAL = Path(splitbrain.__file__).parent / "docs"


@click.command("docs")
@click.argument("words", nargs=-1, metavar="[PAGE | WORDS...]")
@click.option("--search", "is_search", is_flag=True, help="Search for the WORDS, even if they name a page.")
@json_option
def command(words: Sequence[str], is_search: bool, as_json: bool) -> None:
    """Print a PAGE of the manual as Markdown, or search the manual for WORDS.

    \b
    Examples:
      splitbrain docs
      splitbrain docs troubleshooting | less
      splitbrain docs limits#budgets
      splitbrain docs double charge
      splitbrain docs --search gate --json

    The default page is the quickstart, and the page `contents` lists all others. A search lists the sections that match
    best, each with its page and an excerpt. PAGE#ANCHOR prints one section.
    """
    files = {str(file.relative_to(MANUAL).with_suffix("")): file for file in MANUAL.rglob("*.md")}
    files |= {str(file.relative_to(MANUAL)): file for file in MANUAL.glob("schemas/*.json")}
    query = " ".join(words).strip()
    if is_search and not query:
        raise UsageError("--search needs words, as in `splitbrain docs --search double charge`")
    path, _, anchor = query.partition("#")
    name = path.removeprefix("docs/").removesuffix(".md").rstrip("/") if query else "README"
    if is_search:
        _print_sections(query, _search(files, query), as_json)
    elif document := _page(name, anchor, files):
        echo(json.dumps(document) if as_json else document["text"].rstrip("\n"))
    elif not path.endswith((".md", ".json")) and (sections := _search(files, query)):
        _print_sections(query, sections, as_json)
    else:
        raise UsageError(no_such("page", name, files))


def _page(name: str, anchor: str, files: Mapping[str, Path]) -> ManualPageDocument | None:
    """Follows the table of redirects. What has moved out of the manual is not installed, and can only be named."""
    if link := redirects.successor(_text(files[redirects.PAGE], ""), name, anchor):
        if link.startswith("../"):
            return {"page": name, "text": f"This is now `{link.removeprefix('../')}` in splitbrain's source.\n"}
        path, _, anchor = link.partition("#")
        name = path.removesuffix(".md")
    page = _page_called(name, files)
    return {"page": page, "text": _text(files[page], anchor)} if page else None


def _page_called(name: str, files: Mapping[str, Path]) -> str | None:
    """Accepts a directory for its first page, and a name without its directory, as in the links within one."""
    candidates = [name, f"{name}/README", *sorted(page for page in files if page.endswith(f"/{name}"))]
    return next((page for page in candidates if page in files), None)


def _text(file: Path, anchor: str) -> str:
    """Returns a page, or the section that an anchor names. A schema has no sections."""
    text = file.read_text(encoding="utf-8")
    if not anchor or file.suffix != ".md":
        return text
    sections = markdown_by_anchor(text)
    if anchor not in sections:
        raise UsageError(no_such("section", anchor, sections))
    return sections[anchor]


def _search(files: Mapping[str, Path], query: str) -> list[FoundSection]:
    from splitbrain.harness.cli._manual.search import search

    pages = {page: file.read_text(encoding="utf-8") for page, file in files.items() if file.suffix == ".md"}
    del pages[redirects.PAGE], pages["contents"]  # they only name other pages
    return search(pages, query)


def _print_sections(query: str, sections: list[FoundSection], as_json: bool) -> None:
    if as_json:
        document: ManualSearchDocument = {"query": query, "sections": sections}
        echo(json.dumps(document))
    elif sections:
        say("\n".join(line for section in sections for line in _lines(section)))
        say(f"To read the first: splitbrain docs {sections[0]['page']}#{sections[0]['anchor']}")
    else:
        say(f"No section matches {query!r}. `splitbrain docs contents` lists the pages.")


def _lines(section: FoundSection) -> Iterator[str]:
    headings = dict.fromkeys([section["title"], section["heading"]])
    yield f"{section['page']}: {' > '.join(headings)}"
    width = shutil.get_terminal_size().columns
    yield from textwrap.wrap(
        section["excerpt"],
        width,
        initial_indent="  ",
        subsequent_indent="  ",
        break_long_words=False,
        break_on_hyphens=False,
    )
    yield ""
