"""Generates the Markdown reference, one page per plugin kind, for `splitbrain list --markdown FOLDER`."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path

from splitbrain.harness.contracts import files
from splitbrain.harness.contracts.errors import HarnessError, RecordingError
from splitbrain.harness.reference import entries, wording
from splitbrain.harness.reference.entries import Entry, Setting

_KINDS = {
    "targets": "A target is a system under test. Select one with `splitbrain run TARGET`, or `target:` in a "
    "[plan](../plan.md).",
    "workloads": "A workload generates client operations. Select one with `--workload NAME`, or `workload:` in a "
    "[plan](../plan.md).",
    "nemeses": "A nemesis injects one family of faults. Select nemeses with `--nemesis NAME,NAME`, or `nemeses:` in a "
    "[plan](../plan.md).",
    "checkers": "A checker verifies a property of a history. Select one with `--expect NAME`, or `expect:` in a "
    "[plan](../plan.md) or a [claims file](../gate.md). [Checkers](../checkers.md) describes the algorithms.",
    "clusters": "A cluster runs the nodes. Select one with `--cluster NAME`, or `cluster:` in a [plan](../plan.md). "
    "[Installation](../install.md#what-each-cluster-needs) lists the requirements of each cluster.",
}

_OPTIONS = (
    "Write options next to the name: `{name: NAME, OPTION: VALUE}`. An option without a default is not set unless "
    "you set it."
)

_CODE = re.compile(r"(`+[^`]*`+)")
_MARKUP = re.compile(r"([\\*_\[\]<>])")


def write(folder: Path) -> list[Path]:
    """Writes all pages to `folder`. Creates the directory if necessary. Raises `RecordingError`."""
    try:
        folder.mkdir(parents=True, exist_ok=True)
    except OSError as problem:
        raise RecordingError(f"cannot create {folder}: {problem.strerror}") from problem
    return [files.write(folder / f"{kind}.md", page(kind)) for kind in entries.KINDS]


def page(kind: str) -> str:
    """Returns the page for a plugin kind: an overview table, followed by a section for each plugin."""
    names = entries.names(kind)
    overview = [(f"[{name}](#{name})", entries.summary(kind, name)) for name in names]
    parts = [f"# {kind.capitalize()}", _KINDS[kind], _OPTIONS, _table(("name", ""), overview)]
    for name in names:
        parts += _section(kind, name)
    return "\n\n".join(parts) + "\n"


def _section(kind: str, name: str) -> Iterator[str]:
    yield f"## {name}"
    try:
        entry = entries.describe(kind, name)
    except HarnessError as problem:
        yield _prose(wording.sentence(str(problem)))
        return
    yield from filter(None, (_prose(wording.sentence(entry.summary)), _prose(entry.text)))
    if entry.options:
        yield _options(entry.options)
    yield from _facts(entry)


def _options(options: Iterable[Setting]) -> str:
    return _table(("option", "default", "meaning"), map(_option, options))


def _facts(entry: Entry) -> Iterator[str]:
    """Yields the lists and tables that only this kind of plugin has."""
    for title, words in wording.lists(entry):
        yield f"{title}: {', '.join(map(_code, words))}."
    facts = entry.facts
    for faults, expected in wording.promises(facts.get("claims", ())):
        head = f"claims under {faults}" if faults else "claims"
        yield _table((head, "on workloads"), [(_code(expect), workloads) for expect, workloads in expected])
    if bugs := facts.get("bugs"):
        rows = [(_code(bug["name"]), wording.sentence(bug["story"])) for bug in bugs]
        yield _table(("planted bug", "description"), rows)
    if models := wording.models(facts.get("models", {})):
        yield _table(
            ("model", "option", "default", "meaning"),
            [(names, *_option(each)) for names, options in models for each in options],
        )


def _option(option: Setting) -> tuple[str, str, str]:
    return _code(option.name), _code(wording.default(option)), wording.meaning(option)


def _table(head: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    lines = [head, ["---"] * len(head), *([_cell(cell) for cell in row] for row in rows)]
    return "\n".join(f"| {' | '.join(line)} |".replace("|  |", "| |") for line in lines)


def _cell(text: str) -> str:
    return _prose(" ".join(text.split())).replace("|", "\\|")


def _prose(text: str) -> str:
    """Escapes the Markdown characters in docstring text, except inside backticks."""
    if text.startswith("["):
        return text
    return "".join(
        part if part.startswith("`") else _MARKUP.sub(r"\\\1", part) for part in _CODE.split(text.replace("``", "`"))
    )


def _code(text: str) -> str:
    return f"`{text}`" if text else ""
