"""Which exits and failed restarts are violations."""

from typing import Any

import pytest

from splitbrain.checkers.no_crash import NoCrash
from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.checker import Budget, Result
from splitbrain.harness.test_output.logs import excerpt
from tests.support.observations import Script

CRASHED = "n1 crashed at start: db ended with status 2; the last lines of its log:\npanic: oh"
SILENT = "n1 does not answer on port 1 after 30 s; the last lines of its log:\nreplaying\nn1 is slow"


def check(script: Script, **options: Any) -> Result:
    return NoCrash(**options).check(script.history(), budget=Budget())


def test_a_crash_is_reported_with_its_log() -> None:
    result = check(Script().exit(3, status=139).exit(4, status=139))
    [anomaly] = result.anomalies
    assert (result.verdict, result.why, anomaly.type) == (Verdict.FAIL, "2 unexpected failures of n1", "crash")
    assert anomaly.message == "db on n1 exited with status 139 (SIGSEGV) at 3.000 s: panic: oh"
    assert anomaly.details["log"] == ["panic: oh"]


@pytest.mark.parametrize(
    "stamp",
    [
        "[01/Jan/2026:00:00:14.552780245 +0000] -",
        "[Thu Jan 01 00:00:14.552780 2026]",
        "Jan  1 00:00:14",
        "Thu, 01 Jan 2026 00:00:14 GMT",
        "2026-01-01T00:00:14.552-05:00",
        "2026-01-01 00:00:14.552 UTC [17]",
        "17:M 01 Jan 2026 00:00:14.552",
        "00:00:14",
    ],
)
@pytest.mark.parametrize("words", ["FATAL no config", "2048 pages are missing since 00:00:09 today"])
def test_the_last_words_of_a_program_are_quoted_without_their_timestamp(stamp: str, words: str) -> None:
    [anomaly] = check(Script().exit(3, status=1, cause=f"{stamp} {words}")).anomalies
    assert anomaly.message == f"db on n1 exited with status 1 at 3.000 s: {words}"


def test_one_panic_of_a_node_does_not_hide_another() -> None:
    script = Script().exit(3, log=["panic: bad index 17"]).exit(4, log=["panic: bad index 23"])
    assert len(check(script).anomalies) == 1
    assert len(check(script.exit(5, log=["panic: nil map"])).anomalies) == 2


FINDINGS = {
    "exit with 0": (Script().exit(3, status=0), "crash"),
    "under a partition": (Script().fault("partition", 1, 5).exit(3), "crash"),
    "on a slow disk": (Script().fault("disk", 1, 5, kind="slow").exit(3), "crash"),
    "another node's disk": (Script().fault("disk", 1, 5, ["n2"], kind="full").exit(3), "crash"),
    "long after a full disk": (Script().fault("disk", 1, 2, kind="full").exit(9), "crash"),
    "before the corruption": (Script().exit(1).fault("corruption", 2, 3), "crash"),
    "right after a restart": (Script().fault("power", 1, 2).exit(2.7), "failed-restart"),
    "at a restart": (Script().fault("power", 1, 2, errors=[CRASHED], heals=False).exit(2.1), "failed-restart"),
    "only at the first attempt": (Script().fault("kill", 1, 2, errors=[CRASHED]).exit(2.1), "failed-restart"),
    "no response": (Script().fault("kill", 1, 2, errors=[SILENT], heals=False), "failed-restart"),
    "after a disk's repair": (
        Script().fault("disk", 1, 2, kind="full", errors=[CRASHED], heals=False).exit(2.1),
        "failed-restart",
    ),
    "soon after an earlier full disk": (
        Script().fault("disk", 0, 0.5, kind="full").fault("kill", 1, 2, errors=[CRASHED], heals=False).exit(2.1),
        "failed-restart",
    ),
    "once, soon after an earlier full disk": (
        Script().fault("disk", 0, 0.5, kind="full").fault("kill", 1, 2, errors=[CRASHED]).exit(2.1),
        "failed-restart",
    ),
    "despite a restart policy": (
        Script().fault("kill", 1, 2, errors=[CRASHED], heals=False).exit(2.1, expected=True),
        "failed-restart",
    ),
    "also once reconnected": (
        Script().fault("partition", 0, 2.2).fault("kill", 1, 2, errors=[SILENT, SILENT], heals=False),
        "failed-restart",
    ),
}


@pytest.mark.parametrize("name", FINDINGS)
def test_findings(name: str) -> None:
    script, type = FINDINGS[name]
    assert [anomaly.type for anomaly in check(script).anomalies] == [type]


EXPLAINED = {
    "restart policy": Script().exit(3, expected=True),
    "full disk": Script().fault("disk", 1, 5, kind="full").exit(3),
    "just after a disk error": Script().fault("disk", 1, 2, kind="error").exit(3),
    "a start on a full disk": Script().fault("disk", 0, 3, kind="full").fault("kill", 1, 2, errors=[CRASHED]).exit(2.1),
    "memory limit": Script().fault("limits", 1, 5, kind="memory").exit(3, status=137),
    "removed member": Script().fault("membership", 1, 5).exit(3, status=0),
    "corrupt files": Script().fault("corruption", 1, 2).exit(60),
    "gave up without peers": Script().fault("partition", 0, 2.7).fault("kill", 1, 2, errors=[CRASHED]).exit(2.1),
    "waits for a killed peer": Script().fault("kill", 0, 9, ["n2"]).fault("kill", 1, 2, errors=[SILENT], heals=False),
}


@pytest.mark.parametrize("name", EXPLAINED)
def test_failures_that_are_no_findings(name: str) -> None:
    result = check(EXPLAINED[name])
    assert (result.verdict, result.stats) == (Verdict.PASS, {"failures": 1, "explained": 1})


def test_an_earlier_fault_outside_the_claim_explains_a_crash() -> None:
    script = Script().fault("power", 2, 3, ["n2"]).exit(9)
    assert "does not cover power-1" in check(script, faults=["kill"]).why
    assert check(script, faults=["power"]).verdict is Verdict.FAIL
    assert check(script.exit(1), faults=["kill"]).verdict is Verdict.FAIL


def test_a_log_can_show_that_an_exit_is_expected() -> None:
    assert [check(Script().exit(3), expected=[one]).verdict for one in ("^panic: o", "ah")] == ["pass", "fail"]
    with pytest.raises(UsageError, match="invalid regular expression"):
        NoCrash(expected=["("])


def test_a_system_that_never_started_is_an_error() -> None:
    assert check(Script().exit(0, start="incomplete")).verdict is Verdict.ERROR
    assert check(Script().exit(0.5, start="assumed")).verdict is Verdict.ERROR
    assert check(Script().command(0, 0.1, "a").exit(0.5, start="assumed")).verdict is Verdict.FAIL


def test_a_crash_loop_after_a_restart_is_no_pass() -> None:
    script = Script().fault("kill", 1, 2).mark(10, "phase", "settle")
    for at in (2.6, 3, 5):
        script.exit(at, expected=True)
    assert check(script).verdict is Verdict.PASS
    assert check(script.exit(12, expected=True)).verdict is Verdict.INCONCLUSIVE


def test_a_crash_loop_needs_no_fault() -> None:
    script = Script().mark(0, "phase", "load").mark(10, "phase", "settle")
    for at in (2.6, 3, 5):
        script.exit(at, expected=True)
    assert check(script).verdict is Verdict.PASS
    assert check(script.exit(12, expected=True)).verdict is Verdict.INCONCLUSIVE


def test_the_cause_of_a_java_exception_is_the_innermost_one() -> None:
    log = "java.lang.RuntimeException: no server\n\tat a\nCaused by: java.io.IOException: old epoch\n\tat b\n"
    assert excerpt(log)[1] == "Caused by: java.io.IOException: old epoch"


def test_colour_codes_are_removed_from_the_excerpt() -> None:
    assert excerpt("\x1b[38;5;160mpanic: no\x1b[0m\n\x1b[0m\n") == (["panic: no"], "panic: no")


def test_the_cause_stays_in_the_excerpt_despite_a_long_stack_dump() -> None:
    lines, cause = excerpt("started\npanic: index out of range\n" + "".join(f"\tframe {n}\n" for n in range(300)))
    assert (cause, lines[0], lines[-1], len(lines)) == ("panic: index out of range",) * 2 + ("\tframe 299", 21)


@pytest.mark.parametrize(("phases", "anomalies"), [(["load"], 0), (["load", "settle"], 1)])
def test_a_restart_may_still_succeed_in_a_run_that_was_cut_off(phases: list[str], anomalies: int) -> None:
    script = Script().fault("kill", 1, 2, errors=[CRASHED], heals=False).exit(2.1, expected=True)
    for number, name in enumerate(phases):
        script.mark(9 * number, "phase", name)
    assert len(check(script).anomalies) == anomalies
