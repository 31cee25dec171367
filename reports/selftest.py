"""The results of `splitbrain selftest`, as Markdown tables or as an HTML page.

If a Markdown file contains the `BEGIN` and `END` markers, only the text between them is replaced.
"""

from pathlib import Path

from splitbrain.harness.basics.errors import RecordingError, UsageError
from splitbrain.harness.basics.files import write
from splitbrain.harness.basics.outline import Outline
from splitbrain.reports.markdown import drawn
from splitbrain.reports.outline import page

BEGIN, END = "<!-- selftest: made by splitbrain selftest --report -->", "<!-- selftest: end -->"


def write_selftest(path: Path, outline: Outline) -> Path:
    """Writes the outline of a self-test to `path`, as Markdown for a `.md` file and otherwise as HTML.

    Raises `RecordingError` if the file cannot be written. Raises `UsageError` if an existing Markdown file contains
    only one of the markers `BEGIN` and `END`.
    """
    return write(path, _placed(path, markdown(outline)) if path.suffix == ".md" else page(outline))


def markdown(outline: Outline) -> str:
    return f"{BEGIN}\n\n{drawn(outline)}\n{END}\n"


def _placed(path: Path, tables: str) -> str:
    """Returns the file's text with `tables` in place of the section from `BEGIN` to `END`.

    If the file has no markers, `tables` is appended.
    """
    try:
        text = path.read_text(encoding="utf-8") if path.exists() else ""
    except (OSError, UnicodeDecodeError) as problem:
        raise RecordingError(f"cannot read {path} to update its tables: {problem}") from problem
    before, begin, rest = text.partition(BEGIN)
    _, end, after = rest.partition(END)
    if not begin and END not in text:
        return tables if not text.strip() else f"{text.rstrip()}\n\n{tables}"
    if not begin or not end:
        raise UsageError(f"{path}: expected either both markers, {BEGIN} followed by {END}, or neither")
    return before + tables.rstrip("\n") + after
