"""Recognizes the format of a test command's report or output, and applies the reader for it."""

import re
from collections import defaultdict
from collections.abc import Mapping, Sequence

from splitbrain.harness.test_output import console, go, junit, tap
from splitbrain.harness.test_output.failure_text import decoded_text, plain_text
from splitbrain.harness.test_output.logs import LINE_CHARS, failed_checks, final_error, general_words, numbers_by_label
from splitbrain.harness.test_output.results import SEPARATOR, Results, bounded_name, merged_results

# Identifies the failure of a program that is not a known test runner, if its output allows that.

_SCRIPT_LINE_CHARS_MAX = 2000

_LINES_MAX = 8
"""The different lines of one check that are recorded. A check that fails for each of many items repeats few codes."""

_SUMMARY = re.compile(
    r"\b\d+ (?:of \d+ )?(?:tests?|checks?|specs?|cases?|examples?|assertions?|fail\w*|errors?)\b"
    r"|\b(?:tests|checks|specs|suite|failures|errors)\b\W*(?:have |has )?(?:fail|\d|$)"
    r"|^\W*(?:fail\w*|error)\W+(?:(?:the|an?|some|integration|unit|e2e|smoke) )*(?:test|check|command) failed\W*$"
    r"|returned non-zero exit status|^Error: Command failed"
    r"|^\W*(?:fail\w*|error|exit status)?[\W\d]*$",
    re.IGNORECASE,
)
"""Matches a line that says that something failed, but not what."""

_NOISE = re.compile(
    r"\d{4}[-/]\d\d[-/]\d\d[T ]\d\d:\d\d:\d\d(?:[.,]\d+)?Z?"
    r"|\(\d+(?:\.\d+)? ?[mµn]?s\)"
    r"|\b0x[0-9a-f]{6,}\b"
    r"|\b[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}\b"
)
"""Matches a time of day, a duration, an address or a UUID."""

_NUMBER = re.compile(r"(?<!\S)-?\d+(?:\.\d+)?[,.:;]?(?!\S)")
_DATA_AFTER_NAME = re.compile(r": -?\d+(?:\.\d+)?(?:, e\.g\..*|,[\W\d]*)?$")
_WORDS_MIN = 3
"""An error with fewer words, such as `AssertionError: 7`, does not say which check failed."""


def script_failures(output: str) -> dict[str, list[str]]:
    """Returns the checks that a program names as failed, and the error that ended it. Returns none if it names none.

    Each name comes with those of its lines that have a code or a value which the name lacks.
    """
    lines = [line[:_SCRIPT_LINE_CHARS_MAX].rstrip() for line in plain_text(output).split("\n") if line.strip()]
    checks = failed_checks(lines)
    named = [(_check(line), line) for line in checks if not _SUMMARY.search(_NOISE.sub("", line))]
    at = final_error(lines)
    if at is None and len(lines) == 1 and not checks:
        at = 0
    if at is not None and not _SUMMARY.search(_NOISE.sub("", lines[at])):
        named.append((_error(lines, at), _final_message(lines, at)))
    found: dict[str, list[str]] = {}
    for name, line in named:
        own = found.setdefault(bounded_name(name), [])
        if numbers_by_label(line) != numbers_by_label(name) and line not in own and len(own) < _LINES_MAX:
            own.append(line)
    return found


def _final_message(lines: Sequence[str], at: int) -> str:
    """The message of a panic in Rust has a line of its own."""
    return " ".join(lines[at + 1 : at + 2]) if _is_rust_panic(lines[at]) else lines[at]


def _is_rust_panic(line: str) -> bool:
    return "panicked at" in line and line.endswith(":")


def _check(line: str) -> str:
    """Returns the name in a line such as `FAILED points add up: 3, e.g. [1, 20]`. A number may be part of a name."""
    name = _DATA_AFTER_NAME.sub("", line)
    return _words(name if len(name.split()) > 1 else line)


def _error(lines: Sequence[str], at: int) -> str:
    """Returns an error without its numbers. One that says too little gets the statement that raised it."""
    line = lines[at]
    if _is_rust_panic(line):
        return _words(re.sub(r" \(\d+\)|:\d+:\d+", "", line) + " " + _NUMBER.sub("", _final_message(lines, at)))
    without_numbers = _words(_NUMBER.sub("", line))
    if len(without_numbers.split()) >= _WORDS_MIN:
        return without_numbers if general_words(without_numbers) == without_numbers else _words(line)
    statements = [earlier for earlier in lines[max(at - 2, 0) : at] if earlier.strip(" ^~") and earlier[0] == " "]
    return _words(f"{line} at {statements[-1]}" if statements else line)


def _words(line: str) -> str:
    return " ".join(_NOISE.sub("", line).split()).strip(" :,;=-")


# Recognizes the output of a test command that tried to build or download its tests, and could not.

UNBUILT = "unbuilt"
"""The field of a failed execution's error that quotes the build tool."""

BUILD_ADVICE = "a run has no internet and none of your caches, so build the tests before it (see docs/scenarios.md)"

_MESSAGES = (
    # Go
    r"go: (?:go\.mod file not found|cannot find main module)",
    r"directory prefix \S+ does not contain main module",
    r"no required module provides package|missing go\.sum entry|module lookup disabled by GOPROXY",
    r"(?:@v\d|go: download go\d)[^\n]{0,300}\bGet \\?\"http[^\n]{0,300}dial tcp",
    r"build cache is required, but could not be located|failed to initialize build cache",
    # Cargo
    r"error: could not find `Cargo\.toml`|error: rustup could not choose a version",
    r"error: failed to (?:get `\S+` as a dependency|download )|error: no matching package named",
    # Maven
    r"or one of its dependencies could not be resolved|Could not resolve dependencies for project",
    r"Non-resolvable (?:parent|import) POM|No plugin found for prefix|there is no POM in this directory",
    r"Could not create local repository at",
    # Gradle
    r"Could not resolve all (?:files|dependencies|artifacts) for configuration|does not contain a Gradle build",
    r"Plugin \[id: [^\n]{1,200}\] was not found|at org\.gradle\.wrapper\.Download\.",
    # npm, npx, pnpm and Corepack
    r"npm (?:error|ERR!) (?:code (?:ENOTFOUND|EAI_AGAIN|ENOTCACHED)|enoent [^\n]{0,300}package\.json)",
    r"npx canceled due to missing packages|ERR_PNPM_(?:META_FETCH_FAIL|NO_IMPORTER_MANIFEST_FOUND|NO_PKG_MANIFEST)",
    r"Error when performing the request to https://",
)
_MESSAGE = re.compile("|".join(_MESSAGES))

_SEARCHED_CHARS = 1 << 16
"""A build tool gives up right after its message, so the end of the output suffices."""


def build_failure(output: str) -> str | None:
    """Returns the line in which a build tool reports a missing project, toolchain or dependency."""
    text = plain_text(output[-_SEARCHED_CHARS:])
    match = _MESSAGE.search(text)
    if match is None:
        return None
    start = max(text.rfind("\n", 0, match.start()) + 1, match.start() - LINE_CHARS // 2)
    return text[start:].partition("\n")[0].strip()[:LINE_CHARS]


# Recognizes the format of a report by its contents, and reads it.

_XML_START = re.compile(r"^ *<(?:\?xml |!DOCTYPE |testsuites?[ >/])", re.MULTILINE)
_XML_END = re.compile(r"</testsuites?>")
_XML_DECLARATION = re.compile(r"<\?xml [^<>]*>")


def read_report_files(files: Mapping[str, bytes]) -> Results:
    """Returns the results in the files of a report, which are given by name."""
    texts = {name: decoded_text(content) for name, content in sorted(files.items())}
    xml = {name: text for name, text in texts.items() if text.lstrip().startswith("<")}
    others = (_of_text(text, name) for name, text in texts.items() if name not in xml)
    return merged_results([junit.read(xml), *others])


def read_report_output(output: str) -> Results:
    """Returns the results in a command's output, which may have other lines too."""
    return merged_results([_of_text(plain_text(output), "the output")])


def _of_text(text: str, source: str) -> Results:
    """Reads the format that begins first, because a report may quote output in another format."""
    patterns = (go.EVENT, tap.START, _XML_START)
    starts = [start for pattern in patterns if (start := pattern.search(text))]
    if not starts:
        return Results(flaws=[f"{source} has no JUnit XML, TAP or events of `go test -json`"])
    first = min(starts, key=lambda start: start.start())
    if first.re is go.EVENT:
        return go.read_json(text)
    if first.re is tap.START:
        return tap.read(text)
    return junit.read({source: _one_document(text[first.start() :])})


def _one_document(text: str) -> str:
    """Joins the XML documents with which a text begins, because a command may run several test programs."""
    end = max((closing.end() for closing in _XML_END.finditer(text)), default=len(text))
    is_last_unfinished = "<testsuite" in text[end:]
    documents = _XML_DECLARATION.sub("", text if is_last_unfinished else text[:end]).lstrip()
    return f"<testsuites>{documents}</testsuites>" if documents.startswith("<testsuite") else documents


# Finds the known runners in a command's output.

_LINE_CHARS_MAX = 5000

_READERS = (
    (go.read_plain, go.END),
    (go.read_unnamed_json, go.EVENT),
    (console.read_cargo, console.CARGO_SUMMARY),
    (console.read_pytest, console.PYTEST_SUMMARY),
    (console.read_unittest, console.UNITTEST_SUMMARY),
    (console.read_junit_console, console.JUNIT_SUMMARY),
    (console.read_maven, None),
    (console.read_gradle, None),
    (console.read_tap_stream, console.TAP_LINE),
    (console.read_node_spec, None),
    (console.read_vitest, console.VITEST_SUMMARY),
    (console.read_jest, console.JEST_SUMMARY),
    (console.no_test_files, None),
    (console.read_mocha, None),
)
"""Each reader, and the pattern of a line after which its runner prints no failure."""


def read_console(output: str) -> Results | None:
    """Returns the results in a command's output, or None if it is not that of a known runner."""
    text = "\n".join(line[:_LINE_CHARS_MAX] for line in plain_text(output).split("\n"))
    recognized = [(results, end) for reader, end in _READERS if (results := reader(text)) is not None]
    if not recognized:
        return None
    whole = merged_results(results for results, _ in recognized)
    ends = [end for _, end in recognized if end]
    if len(ends) == len(recognized):
        whole.flaws += _later_failures(text, ends)
    return whole


def _later_failures(text: str, ends: list[re.Pattern[str]]) -> list[str]:
    """Looks at what a script has printed after the runners."""
    end = max((line.end() for pattern in ends for line in pattern.finditer(text)), default=len(text))
    lines = [line for line in text[end:].split("\n") if line.strip()]
    at = final_error(lines)
    failures = failed_checks(lines) + ([] if at is None else [lines[at]])
    return [f"something failed after the tests: {line:.200}" for line in failures[:1]]


# Finds the failures that a runner has printed before its end.
#
# The order of a report is no substitute: it need not be that of execution, and it does not say when a test ended.


def failed_within(beginning: str, failed: Sequence[str]) -> list[str]:
    """Returns those of an execution's `failed` tests whose failure is in the `beginning` of its output."""
    complete_lines, _, _ = plain_text(beginning).rpartition("\n")
    # A suite or a package may be named only after its tests.
    ending_with: defaultdict[str, list[str]] = defaultdict(list)
    for name in failed:
        parts = name.split(SEPARATOR)
        for first in range(len(parts)):
            ending_with[SEPARATOR.join(parts[first:])].append(name)
    namesakes = (ending_with[title] for title in _printed_failures(complete_lines))
    shown = {names[0] for names in namesakes if len(names) == 1}
    return [name for name in failed if name in shown]


def _printed_failures(text: str) -> list[str]:
    results = read_console(text) or tap.read(text)
    return [*(case.name for case in results.failed), *console.CARGO_FAILED.findall(text)]
