"""Every part of splitbrain gives a log line the same severity."""

import pytest

from splitbrain.harness.test_output.logs import Severity, excerpt, excerpt_of_exit, generalized, is_error, severity
from splitbrain.harness.timeline.entries import LOG, Entry, looks_like_error

LINES = {
    Severity.NONE: ["listening on port 80", "errors=0", '{"level":"info","error":null}', "election timeout is 1000ms"],
    Severity.WARNING: ["WARN slow disk", '{"s":"W","msg":"slow"}', "dial: connection refused", "n2 lost its leader"],
    Severity.ERROR: [
        '{"level":"error","msg":"no leader"}',
        "level=error msg=gone",
        "CRITICAL:root:disk",
        "SEVERE: Servlet.service()",
        "2026/01/01 [emerg] bind",
        '{"s":"E","msg":"x"}',
        "E0101 10:00:00 raft.go:7] gone",
    ],
    Severity.FATAL: ["panic: nil map", "KeyError: 7", "[17] PANIC:  no checkpoint", 'level=fatal msg="no WAL"'],
}


@pytest.mark.parametrize(("level", "line"), [(level, line) for level, lines in LINES.items() for line in lines])
def test_the_timeline_campaigns_and_excerpts_agree(level: Severity, line: str) -> None:
    assert severity(line) is level
    assert looks_like_error(Entry(0, LOG, "n1", "", line)) == (level >= Severity.WARNING)
    assert is_error(line) == (level >= Severity.ERROR)
    assert (excerpt(f"\x1b[31m{line}\x1b[0m\nbye")[1] == line) == (level is Severity.FATAL)


def test_lines_that_differ_in_numbers_identifiers_and_dates_are_generalized_alike() -> None:
    first, second = "Thu Jan  1 10:00:07 peer 8e9e05c5 is slow", "Fri Feb 13 09:10:00 peer deadbeef is slow"
    assert generalized(first) == generalized(second) == "# peer # is slow"


def test_an_error_is_not_quoted_by_the_end_of_its_fields() -> None:
    error = "[Error: ENOSPC: no space left on device, write] {"
    assert excerpt(f"listening\n{error}\n  errno: -28,\n  syscall: 'write'\n}}")[1] == error


@pytest.mark.parametrize(
    ("log", "cause"),
    [
        ("==> Starting\n    10:00:01 [ERROR] no ID", "10:00:01 [ERROR] no ID"),
        ("==> Starting\n    10:00:01 [ERROR] no ID\n    10:00:01 [INFO] exit code 1", "10:00:01 [ERROR] no ID"),
        ('level=error msg="no ID"\nlevel=info msg=stopped', 'level=error msg="no ID"'),
        ("ERROR a peer is down\ncannot recover", "cannot recover"),
        ("ERROR a peer is down\nINFO a\nINFO b\nINFO c", "INFO c"),
        ("panic: nil map\nERROR a peer is down", "panic: nil map"),
    ],
)
def test_the_cause_of_an_exit_is_the_error_that_ends_the_log(log: str, cause: str) -> None:
    assert excerpt_of_exit(log)[1] == cause
