"""Rendering of self-contained HTML pages that make no network requests and are safe against hostile values.

Every template expression passes through `clean` and is escaped by Jinja2. As a second defence, the page's Content
Security Policy allows only the page's own script and style sheet, identified by their hashes.
"""

import re
from base64 import b64encode
from contextlib import suppress
from dataclasses import dataclass
from functools import cache
from hashlib import sha256
from pathlib import Path

from jinja2 import Environment, PackageLoader, StrictUndefined
from jinja2.bccache import Bucket, BytecodeCache, FileSystemBytecodeCache
from markupsafe import Markup

from splitbrain.harness.basics import files
from splitbrain.harness.basics.outline import Detail, words
from splitbrain.harness.basics.plugins import printed_checker_name
from splitbrain.harness.explaining.finding import plain
from splitbrain.harness.timeline.entries import printed_type
from splitbrain.reports.charts import is_tall
from splitbrain.reports.text import FILTERS, anchor, clean

STYLES = ("style.css", "charts.css", "print.css")
SCRIPT = "script.js"
_WORKSPACE = (
    "text",
    "operations",
    "entries",
    "filter",
    "identifiers",
    "stories",
    "tracks",
    "looks",
    "axis",
    "overview",
    "landmarks",
    "stage",
    "list",
    "details",
    "pointer",
    "keys",
    "panes",
    "address",
    "main",
)
_BARE = re.compile(r"^[ \t]*//.*\n|^[ \t]+|^\n", re.MULTILINE)
"""Matches the comment lines, indentation and empty lines that are stripped from scripts."""
_NOT_PLAIN = re.compile(r"[^A-Za-z0-9 ._:/-]")


class _CompiledTemplates(BytecodeCache):
    """Keeps compiled templates between commands, because compiling them takes longer than the rest of a report.

    A page is also rendered if the cache is read-only or full, or if the user has no home directory (`RuntimeError`).
    """

    def load_bytecode(self, bucket: Bucket) -> None:
        with suppress(OSError, RuntimeError):
            self._files().load_bytecode(bucket)

    def dump_bytecode(self, bucket: Bucket) -> None:
        with suppress(OSError, RuntimeError):
            self._files().dump_bytecode(bucket)

    def _files(self) -> BytecodeCache:
        # Jinja2 notices a changed template, but the code also depends on the options in this file.
        directory = files.cache() / "templates" / sha256(Path(__file__).read_bytes()).hexdigest()
        directory.mkdir(parents=True, exist_ok=True)
        return FileSystemBytecodeCache(str(directory))


@cache
def environment() -> Environment:
    """Returns the Jinja2 environment, which cleans and escapes every expression."""
    made = Environment(
        loader=PackageLoader("splitbrain.reports"),
        bytecode_cache=_CompiledTemplates(),
        autoescape=True,
        undefined=StrictUndefined,
        finalize=_finalize,
        trim_blocks=True,
        lstrip_blocks=True,
    )
    made.filters.update(FILTERS)
    made.filters["plain"] = plain
    made.filters["printed"] = printed_checker_name
    made.filters["printed_type"] = printed_type
    made.filters["words"] = words
    made.globals.update(PAGE=Detail.PAGE, anchor=anchor)
    made.tests["tall"] = is_tall
    return made


def _finalize(value: object) -> object:
    if isinstance(value, Markup):
        return value
    return "" if value is None else clean(str(value))


@dataclass(frozen=True, slots=True)
class Shell:
    """The assets of one kind of page: style sheets, scripts and additional Content Security Policy directives."""

    styles: tuple[str, ...] = STYLES
    scripts: tuple[str, ...] = (SCRIPT,)
    allows: str = "form-action 'none'"


FILE = Shell()
"""The style sheets and scripts of a standalone page, which makes no network requests."""

REPORT = Shell(
    styles=(*STYLES, "workspace/layout.css", *(f"workspace/{noun}.css" for noun in ("story", "sequence", "timeline"))),
    scripts=(SCRIPT, *(f"workspace/{noun}.js" for noun in _WORKSPACE)),
)
"""The style sheets and scripts of a run's report, including those of the timeline."""


def render(template: str, *, footer: str, shell: Shell = FILE, **context: object) -> str:
    """Renders a template as a complete page. `footer` appears at the bottom of every printed page."""
    style = "".join(map(_part, shell.styles)) + _PRINTED.format(footer=_NOT_PLAIN.sub("?", footer[:120]))
    script = _script(shell)
    policy = (
        f"default-src 'none'; script-src {hashed(script)}; style-src {hashed(style)}; "
        f"img-src data:; base-uri 'none'; {shell.allows}"
    )
    page = environment().get_template(template)
    return page.render(style=Markup(style), script=Markup(script), policy=policy, **context)


_PRINTED = '@page{{@bottom-left{{content:"{footer}"}}@bottom-right{{content:counter(page) " / " counter(pages)}}}}\n'


def script_policy() -> str:
    """Returns Content Security Policy sources. They allow the scripts of standalone pages, and no other scripts."""
    return f"{hashed(_script(FILE))} {hashed(_script(REPORT))}"


@cache
def _script(shell: Shell) -> str:
    """Concatenates the scripts listed in `shell`, and wraps them in one JavaScript function."""
    return f'"use strict";\n(() => {{\n{_BARE.sub("", "".join(map(_part, shell.scripts)))}}})();\n'


@cache
def _part(name: str) -> str:
    return (Path(__file__).parent / "templates" / name).read_text(encoding="utf-8")


def hashed(text: str) -> str:
    """Returns the Content Security Policy hash source that allows `text` as an inline script or style sheet."""
    return f"'sha256-{b64encode(sha256(text.encode()).digest()).decode()}'"
