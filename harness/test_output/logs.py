"""Finds the cause of a failure in the lines that a program has logged, and tells failures apart."""

import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from enum import IntEnum
from functools import lru_cache
from http import HTTPStatus
from string import digits
from typing import Any, NamedTuple

# Finds the numbers with which a failure says what went wrong, as opposed to those that say where and when.
#
# `status 409` and `status 500` are two failures, while `order 17` and `order 18` are one. No experiment tells these
# apart: a test may use order 17 in every run, until somebody adds a test before it. The word beside a number therefore
# decides whether it can matter at all:
#
# - A *code* names a kind of error, so it always matters.
# - A *value* is a result that was compared or counted, as in `got 2, want 1`. It matters only if runs show that it is
#   constant (`harness.batch.error_texts`).
#
# A text may be a pattern, in which `#` stands for a number.

_REPORTED_NUMBER = (
    r"(?P<number>-?[0-9]{1,5}|[0-9]{2}[A-Z][0-9]{2}|#)(?![\w{]|[.,:/-][0-9#]| ?(?:[nµμum]?s|\w*seconds?)\b)"
)
"""Matches a short integer or an SQLSTATE that is no part of a time, an address or a duration. IDs are often longer."""

_WORD_START = r"(?:(?<![A-Za-z])|(?<=[a-z])(?=[A-Z]))"
_BETWEEN = r"""[\s:=<(\["']{1,4}"""

_CODES = (
    rf"{_WORD_START}(?P<label>(?i:status|errno|signal|sqlstate|exited with))(?: is| was)?{_BETWEEN}{_REPORTED_NUMBER}",
    rf"{_WORD_START}(?i:status|err|error|exit|response|result|return|http)[ _]?(?P<label>(?i:code))"
    rf"{_BETWEEN}{_REPORTED_NUMBER}",
    rf"\b(?P<label>(?i:code))(?=[\"']?[:=]| (?:= |[0-9]{{1,3}}\b|#)){_BETWEEN}{_REPORTED_NUMBER}",
    rf"\b(?P<label>(?i:error)) {_REPORTED_NUMBER}(?=:| \()",
    rf"(?<![\w#.-]){_REPORTED_NUMBER} (?:Client|Server) (?P<label>Error):",  # requests
    rf"\b(?P<label>curl): \({_REPORTED_NUMBER}",
    rf"\b(?P<label>E|ORA-)(?=[0-9]{{4}}){_REPORTED_NUMBER}(?! [0-9]{{2}}:)",  # glog begins a line with `E` and the date
)

_RESULT_WORDS = (
    "actual|answered|assert|be|equals?|expected|failed|found|got|http|is|left|received|responded|response|returned"
    "|right|want(?:ed|s)?|was|with"
)

_VALUES = (
    rf"\b(?P<label>(?i:{_RESULT_WORDS})){_BETWEEN}{_REPORTED_NUMBER}",
    rf"(?P<label>[=!]=|[-=]>)=? ?{_REPORTED_NUMBER}",
    rf"(?P<label>/)[^\s:/]*+:? {_REPORTED_NUMBER}",  # the answer to a request for a path
    rf"(?<![\w#.-]){_REPORTED_NUMBER}(?P<label> times?\b| [=!]=)",
)

_FORMS = [(re.compile(form), form in _CODES) for form in (*_CODES, *_VALUES)]

_ABOUT_HTTP = re.compile(r"(?i:status|http|respon[sd]|request|answer)|\b(?:GET|POST|PUT|PATCH|DELETE)\b")
_COUNTED = re.compile(r" (?!status|success|this|always)[a-z]{3,}s\b")
"""Matches the plural after a count, as in `404 bytes`."""

_SUCCESSES = frozenset(str(status.value) for status in HTTPStatus if status.is_success)
_OTHER_STATUSES = frozenset(str(status.value) for status in HTTPStatus if status > HTTPStatus.MULTIPLE_CHOICES)
"""The redirections and the errors. 300 is far more often an amount."""

_STATUSES = _SUCCESSES | _OTHER_STATUSES

_LISTED = re.compile(
    rf"(?:(?P<label>\b(?i:{_RESULT_WORDS})|[=!]=):? ?)?"
    r"[\[({] ?(?P<items>[0-9]{3}(?P<more>(?:, ?| )[0-9]{3})*),? ?[\])}]"
)
"""Matches a list of numbers with three digits, and the word that introduces it."""


class ReportedNumber(NamedTuple):
    """A code or a value, with its position in the text and the word that introduces it."""

    start: int
    number: str
    label: str
    is_code: bool


def reported_numbers(text: str) -> list[ReportedNumber]:
    """Returns the codes and the values of a text in order. In `got 409, want 200`, the values are codes of HTTP."""
    matches = [*_matches(text), *_listed_statuses(text)]
    found = sorted({number.start: number for number in reversed(matches)}.values())
    counted = {number.number for number in found if _COUNTED.match(text, number.start + len(number.number))}
    numbers = {number.number for number in found}
    if _STATUSES.isdisjoint(counted) and _are_statuses(numbers, text):
        return [number._replace(is_code=True) if number.number in _STATUSES else number for number in found]
    return found


def _are_statuses(numbers: set[str], text: str) -> bool:
    return bool(numbers & _OTHER_STATUSES and (numbers & _SUCCESSES or _ABOUT_HTTP.search(text)))


def _listed_statuses(text: str) -> list[ReportedNumber]:
    """Returns the items of the lists that hold nothing but statuses. Others may hold IDs, as may a lone `[404]`."""
    items = [
        ReportedNumber(listed.start("items") + item.start(), item[0], f"{listed['label'] or ''}[", is_code=True)
        for listed in _LISTED.finditer(text)
        if (listed["label"] or listed["more"]) and _STATUSES.issuperset(_DIGITS.findall(listed["items"]))
        for item in _DIGITS.finditer(listed["items"])
    ]
    are_named = items and re.search(r"(?i:status|\bcodes?\b)", text)
    return items if are_named or _are_statuses({item.number for item in items}, text) else []


def _matches(text: str) -> Iterator[ReportedNumber]:
    for form, is_code in _FORMS:
        for match in form.finditer(text):
            label = match["label"].lower().removesuffix("s")  # a plural follows from the number
            yield ReportedNumber(match.start("number"), match["number"], label, is_code)


def numbers_by_label(text: str) -> dict[str, set[str]]:
    """Returns the codes and the values of a text, regardless of the order and the length of its lists."""
    numbers: defaultdict[str, set[str]] = defaultdict(set)
    for number in reported_numbers(text):
        numbers[number.label].add(number.number)
    return dict(numbers)


# Interprets the lines that programs log: their colours, their severity, and the words that vary from run to run.

_COLOUR = re.compile(r"\x1b\[[0-9;]*m")

_LEVEL = r'\b(?:level|severity)"?[:=] ?"?'
"""The start of the level in a structured log line, as in `"level":"error"` and `level=error`."""


class Severity(IntEnum):
    NONE = 0
    WARNING = 1
    """The line is a warning, or mentions a failure without reporting one at a higher level."""
    ERROR = 2
    FATAL = 3
    """The line reports why a program or thread ends, as a panic or an uncaught exception does."""


_FORMATS = {
    Severity.FATAL: (
        r"\b(?:FATAL|PANIC)\b",
        _LEVEL + "(?:fatal|panic)",
        r'"s":"F"',  # MongoDB
        r"^F\d{4} ",  # glog
        r"^(?:panic|fatal error): ",  # Go
        r"^SIG[A-Z]+: [a-z]",
        r"panicked at |^fatal runtime error: |^memory allocation of \d+ bytes failed",  # Rust
        r"^Exception in thread |^Caused by: ",  # Java
        r"^# +(?:SIG[A-Z]+ \(|Internal Error |There is insufficient memory)|^(?:Terminating|Aborting) due to java\.",
        r"^[\w.$]+(?:Error|Exception)\b",
        r"\b[Aa]ssertion\b.{0,200}\bfail",
    ),
    Severity.ERROR: (
        r"\b(?:ERROR|ERR|CRITICAL|SEVERE|Error)\b",
        r"\[(?:error|crit|critical|alert|emerg)\]",
        _LEVEL + "(?:error|critical)",
        r'"s":"E"',
        r"^E\d{4} ",
        r"^error: ",
    ),
    Severity.WARNING: (
        r'(?i:error(?![\w"=]|-severity)|fatal|panic|exception|traceback|warn|\berr\b)',
        r"(?i:\bfail(?:ed|ure)\b|\blost\b|refused|unavailable|timed out|time-out|i/o timeout|bad gateway)",
        r'"s":"W"',
        r"\b[EWF]\d{4} \d\d:",
    ),
}
_PATTERNS = {level: re.compile("|".join(formats)) for level, formats in _FORMATS.items()}

_NUMBER_FORMATS = (
    r"\d{4}-\d\d-\d\dT[\d:.]++Z?",
    r"(?i:[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12})",  # UUID
    r"(?:[0-9a-f]{1,4}::?){2,7}[0-9a-f]{1,4}",  # IPv6 and Ethernet
    r"0[xX][0-9a-fA-F]++",
    r"(?:\d++(?:\.\d++)?(?:[nµμum]?s|[mh]))++",  # a duration, whose unit depends on its length
    r"PT(?:[\d.]++[HMS])++",
    r"\d++[eE][+-]?\d++",
    r"\d++(?:st|nd|rd|th)",
    r"[a-f]{8,}+",
)
"""The numbers and IDs that have letters or punctuation."""

_NUMBER = re.compile(rf"(?<![A-Za-z0-9])(?:{'|'.join(_NUMBER_FORMATS)})(?![A-Za-z0-9])")
_WITH_DIGIT = re.compile(r"(?<![A-Za-z0-9])[A-Za-z]*+[0-9][A-Za-z0-9]*+")
_HEXADECIMAL = re.compile(r"[0-9a-f]{4,}|[0-9A-F]{4,}")
_DIGITS = re.compile(r"\d+")
_CAMEL_CASE = re.compile(r"(?=.*[A-Z][a-z]{3})[a-z]*+(?:[A-Z][a-z]++|\d++)++")
_ID_CHARS_MIN = 6

_TEMPORARY = re.compile(
    r"(?<![\w.-])(/tmp/|/var/tmp/|/var/folders/[^/\s]+/[^/\s]+/T/)"
    r"(?:[A-Za-z0-9_.-]++(?=/)|\.?tmp\.?[A-Za-z0-9_-]++|[A-Za-z0-9_-]++(?!\.\w))"
)
"""Matches a temporary directory, or a temporary file whose name is not that of a certain file, as `orders.db` is."""

_DATE_NAMES = (
    "Mon(?:day)?|Tue(?:sday)?|Wed(?:nesday)?|Thu(?:rsday)?|Fri(?:day)?|Sat(?:urday)?|Sun(?:day)?|Jan(?:uary)?"
    "|Feb(?:ruary)?|Mar(?:ch)?|Apr(?:il)?|May|June?|July?|Aug(?:ust)?|Sep(?:tember)?|Oct(?:ober)?|Nov(?:ember)?"
    "|Dec(?:ember)?"
)
_BESIDE_NUMBER = re.compile(rf"\b(?:(?:{_DATE_NAMES}),?[ /-]){{1,2}}(?=#)|(?<=#) [AP]M\b|(?<![\w#}}])[-+](?=#)")
"""Matches the name of a day or a month, the half of a day, and a sign."""

_SERIES = re.compile(r"(?<![A-Za-z])#(?:[-+\s,.:/'\"]*+#(?![A-Za-z{]))+")
_ZEROED = str.maketrans("123456789", "0" * 9)

_STANDARD_NAME = re.compile(
    r"(?<![a-z0-9])(?:utf-?(?:8(?:mb[34])?|16|32)|sha-?(?:1|224|256|384|512)|base(?:32|64)|ipv[46]|http[23]"
    r"|u?int(?:8|16|32|64)|float(?:32|64))(?![a-z0-9])",
    re.IGNORECASE | re.ASCII,
)
"""Matches the common names that differ from another one only in their digits."""

_NONCHARACTERS = "".join(map(chr, range(0xFDD0, 0xFDDA)))
_HIDDEN, _SHOWN = str.maketrans(digits, _NONCHARACTERS), str.maketrans(_NONCHARACTERS, digits)


def without_colours(text: str) -> str:
    return _COLOUR.sub("", text) if "\x1b" in text else text


def severity(line: str) -> Severity:
    """Returns the severity of a line in the format of a common logger or runtime."""
    # Most lines of a log differ only in their digits, so the cache answers for them.
    return _severity(line.translate(_ZEROED))


@lru_cache(maxsize=4096)
def _severity(line: str) -> Severity:
    return next((level for level, pattern in _PATTERNS.items() if pattern.search(line)), Severity.NONE)


def generalized(line: str) -> str:
    """Returns a line with placeholders for its numbers and IDs. All comparisons of failures and logs begin with this.

    A series of numbers, such as a date or an address, becomes one `#`. So does a hexadecimal ID. Another random ID
    becomes `#{xxxxxx}`, with its length. Any other word keeps its letters, so `utf8` and `ipv4` remain different.
    """
    return _generalized(line.translate(_ZEROED))


def outline(line: str) -> str:
    """Like `generalized`, but takes every word with a digit for an ID. It groups lines, and identifies no failure."""
    return generalized(_WITH_DIGIT.sub("0", line))


def generalized_failure(text: str, kept: Iterable[ReportedNumber] = ()) -> str:
    """Like `generalized`, but tells `utf8` from `utf16`. That takes a search, which is too slow for whole logs.

    The numbers that are `kept` remain too.
    """
    characters = list(text)
    for start, number, *_ in kept:
        characters[start : start + len(number)] = number.translate(_HIDDEN)
    hidden = _STANDARD_NAME.sub(lambda name: name[0].translate(_HIDDEN), "".join(characters))
    return generalized(hidden).translate(_SHOWN)


@lru_cache(maxsize=4096)
def _generalized(line: str) -> str:
    line = _NUMBER.sub("#", _TEMPORARY.sub(r"\1#", " ".join(line.split())))
    line = _DIGITS.sub("#", _WITH_DIGIT.sub(_without_id, line))
    return _SERIES.sub("#", _BESIDE_NUMBER.sub("", line))


def _without_id(word_with_digit: re.Match[str]) -> str:
    """An ID has digits in several places, and is no name such as `Base64ToUtf8`."""
    word = word_with_digit[0]
    if _HEXADECIMAL.fullmatch(word):
        return "#"
    is_id = len(word) >= _ID_CHARS_MIN and len(_DIGITS.findall(word)) > 1 and not _CAMEL_CASE.fullmatch(word)
    return f"#{{{'x' * len(word)}}}" if is_id else word


def is_error(line: str) -> bool:
    """Returns whether a line of a log reports an error, in the format of a common logger or runtime."""
    return severity(line) >= Severity.ERROR


# Extracts the cause of a violation from its evidence, so that the failures of one claim can be told apart.

_CAUSES_MAX = 8
_WORDS_MAX = 14

_DATA = re.compile(r"""\[[^\]]*[\d,'"][^\]]*\]?|\([^)]*[\d,'"][^)]*\)?|\{[^}]*\}?|\[\]|\B'[^']*'|\B"[^"]*\"""")
"""Matches a list, a tuple, an object or a quotation."""

_VARYING = re.compile(
    r"\b(?:\w*\d\w*|[a-f]{8,}|Mon|Tue|Wed|Thu|Fri|Sat|Sun|Jan|Feb|Mar|Apr|May|Ju[nl]|Aug|Sep|Oct|Nov|Dec)\b"
)
"""Matches the words that a cause leaves out. Baselines and campaigns have stored causes, so it must stay as it is."""

_LOGGED_MESSAGE = re.compile(r'\b(?:msg|message)"?[:=] ?"((?:[^"\\]|\\.)+)')

_RUST_PANIC = re.compile(r"^thread '.*' (?:\(\d+\) )?panicked at (\S+?):\d+:\d+:")

_FAILED_CHECK = re.compile(r"^\W*(?:FAILED|FAIL|VIOLATED|VIOLATION|not ok)\b\W+\w")


def failed_checks(lines: Iterable[str]) -> list[str]:
    """Returns the lines with which a test program names the checks that failed."""
    return [line for line in lines if _FAILED_CHECK.match(line)]


def subject_in(details: Mapping[str, Any]) -> str:
    """Returns the subject that an anomaly's details name, or else the text of its assertion or its test command."""
    return str(details.get("subject") or details.get("message") or details.get("command") or "")


def causes_of(details: Mapping[str, Any]) -> tuple[str, ...]:
    """Returns the causes that an anomaly's details show, without the data that differs from run to run.

    A cause is a failed test, a check that a test command names, the fatal error of a program, or a kind of operation
    that is broken.
    """
    if "test" in details:
        return (str(details["test"]),)
    if "operation" in details:
        return (str(details["operation"]),)
    if "command" in details:
        lines = _log_of(details)
        named = failed_checks(lines) or [excerpt("\n".join(lines))[1]]
    else:
        named = [fatal_error_of(details)]
    return tuple(dict.fromkeys(filter(None, map(general_words, named))))[:_CAUSES_MAX]


def fatal_error_of(details: Mapping[str, Any]) -> str:
    """Returns the whole line with which a node's program has ended, if that is an error. Its cause is a short name.

    The last line of a program that was killed is arbitrary.
    """
    lines = [] if details.keys() & {"command", "test", "operation"} else _log_of(details)
    _, last = excerpt("\n".join(lines))
    return next((line for line in (last, *reversed(lines[-_LAST_LINES:])) if is_error(line)), "")


def _log_of(details: Mapping[str, Any]) -> list[str]:
    return [str(line) for line in details.get("log") or ()]


def general_words(line: str) -> str:
    """Returns the words of a line, up to the first list or quotation after its beginning."""
    line = _RUST_PANIC.sub(r"panicked at \1", line)
    if logged := _LOGGED_MESSAGE.search(line):
        line = logged[1]
    words: list[str] = []
    for part in _DATA.split(line):
        words += filter(None, map(_constant_part, part.split()))
        if len(words) > 2:
            break
    return " ".join(words[:_WORDS_MAX]).removesuffix("e.g.").strip(" :,;=-")


def _constant_part(word: str) -> str:
    """Returns nothing for a word with a number, unless it may be a whole sentence of a script without spaces."""
    if not _VARYING.search(word):
        return word
    pattern = generalized(word)
    return pattern if any(letter.isalpha() and not letter.isascii() for letter in pattern) else ""


# Extracts the relevant lines from the output of a failed program, to record them as evidence.

LINES = 20
LINE_CHARS = 400

_NODE_FOOTER = re.compile(r"Node\.js v\d+\.\d+\.\d+")
_RUST_HEADLINE = re.compile(r"thread .* panicked at .*:")
_RUST_MAIN_ERROR = re.compile(r"Error: ")

_AFTER_ERROR = re.compile(
    r"\s|[}\]]$|Node\.js v|goroutine \d|created by |\[signal |exit status \d|[\w./*()\[\]-]+\(.*\)$"
    r"|note: |stack backtrace:|Caused by:$"
)
"""Matches what a runtime prints after the error that ends a program, such as the frames of the stack."""

_ROUTINE = re.compile(rf"\b(?:TRACE|DEBUG|INFO|NOTICE)\b|(?:\[|{_LEVEL})(?i:trace|debug|info|notice)\b")

_LAST_LINES = 3
"""An error that is further from the end of a log is not taken for the reason of an exit."""


def excerpt(output: str) -> tuple[list[str], str]:
    """Returns the last lines of the output, and the line that most likely states the cause of the failure.

    A stack dump can push the cause out of the last lines. The lines then begin with the cause.
    """
    text = without_colours(output.encode("utf-8", "replace").decode())
    lines = [line[:LINE_CHARS].rstrip() for line in text.splitlines() if line.strip()]
    if not lines:
        return [], ""
    candidates = _headline(lines), _last_before_trace(lines), len(lines) - 1
    at = next(at for at in candidates if at is not None)
    half = LINES // 2
    shown = lines[-LINES:] if len(lines) - at <= LINES else [*lines[at : at + half], "...", *lines[-half:]]
    return shown, " ".join(line.strip() for line in lines[at : _end_of_error(lines, at)])


def excerpt_of_exit(log: str) -> tuple[list[str], str]:
    """Like `excerpt`, for a server. Its logger may indent the error like a frame, and follow it with routine lines."""
    lines, cause = excerpt(log)
    last = next((line for line in reversed(lines[-_LAST_LINES:]) if not _ROUTINE.search(line)), "")
    return lines, last.strip() if is_error(last) and not is_error(cause) else cause


def final_error(lines: Sequence[str]) -> int | None:
    """Returns the index of the error that ended a program, if nothing but a stack trace follows it."""
    at = _headline(lines)
    is_last = at is not None and all(map(_AFTER_ERROR.match, lines[_end_of_error(lines, at) :]))
    return at if is_last else None


def _headline(lines: Sequence[str]) -> int | None:
    """Returns the index of the line that states a fatal error."""
    if lines and _NODE_FOOTER.fullmatch(lines[-1]) and (thrown := _thrown_in_node(lines)) is not None:
        return thrown
    outermost = _last_before_trace(lines)
    if outermost is not None and _RUST_MAIN_ERROR.match(lines[outermost]):
        return outermost
    backwards = range(len(lines) - 1, -1, -1)
    fatal = (at for at in backwards if severity(lines[at]) is Severity.FATAL and not _is_frame(lines[at]))
    at = next(fatal, None)
    if at is not None and "panic in a function that cannot unwind" in "".join(lines[at : at + 2]):
        return next(fatal, at)  # Rust aborts with a second panic, which says nothing about the first
    return at


def _last_before_trace(lines: Sequence[str]) -> int | None:
    """Returns the index of the last line that is neither a frame nor a field of an error."""
    return next((at for at in reversed(range(len(lines))) if not _AFTER_ERROR.match(lines[at])), None)


def _is_frame(line: str) -> bool:
    return line.lstrip().startswith("at ") or line.startswith("\t/")


def _thrown_in_node(lines: Sequence[str]) -> int | None:
    """Node prints the source line, marks it with carets, and then prints what was thrown, which may be any value."""
    carets = (at for at in range(len(lines) - 3, 0, -1) if "^" in lines[at] and not lines[at].strip("^ \t"))
    at = next(carets, None)
    return None if at is None else at + 1


def _end_of_error(lines: Sequence[str], at: int) -> int:
    """Rust prints the message of a panic below its location."""
    return at + 2 if _RUST_HEADLINE.fullmatch(lines[at]) else at + 1


# Tells failures apart whose cause is missing or says too little, so that a baseline for one does not accept all.

_GENERIC = re.compile(
    r"runtime error: |\b(?:Assertion|Attribute|Index|Key|Type|ZeroDivision)Error\b"
    r"|(?:NullPointer|IndexOutOfBounds|ClassCast|NoSuchElement)Exception\b"
)
"""Matches the errors that a runtime words alike for unrelated defects."""

_PYTHON_FRAME = re.compile(r' +File ".*", line \d+, in (\S+)')
_OTHER_FRAME = re.compile(r"\s+at (?:async |new )?([^\s(]+) ?\(.*|(?!panic\(|runtime\.)(\S+\.\w+)\([^()]*\)")
"""Matches a frame of Java or Node.js, or one of Go that is not its runtime's."""

_JAVA_CAUSE = "Exception in thread"
"""All that remains of an uncaught exception in its cause, which ends at the thread's quoted name."""


def origin_of(details: Mapping[str, Any]) -> str:
    """Returns the pattern that a log matched, the function in which a program crashed, its exit status, or ""."""
    if "pattern" in details:
        return str(details["pattern"])
    if not {"node", "status", "log"} <= details.keys():
        return ""
    causes = causes_of(details)
    if not causes:
        return f"exit status {details['status']}"
    return _innermost_function(details["log"]) if _says_little(causes[0]) else ""


def _says_little(error: str) -> bool:
    return error.startswith(_JAVA_CAUSE) or bool(_GENERIC.search(error))


def _innermost_function(log: Sequence[str]) -> str:
    """Python prints that frame last before the error, and other runtimes print it first after the error."""
    error_at = max((at for at, line in enumerate(log) if _says_little(line)), default=0)
    before = map(_PYTHON_FRAME.fullmatch, reversed(log[:error_at]))
    after = map(_OTHER_FRAME.fullmatch, log[error_at + 1 :])
    return next((frame[1] or frame[2] for frame in (*after, *before) if frame), "")
