"""Reads the output of `go test -json`, and holds the rules that also apply to the plain output."""

from __future__ import annotations

import json
import re
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field

from splitbrain.harness.judging._test_results import attempts
from splitbrain.harness.judging._test_results.results import Case, Results, Status, joined
from splitbrain.harness.judging._test_results.text import plain

EVENT = re.compile(r'^\{ ?"(?:Time|Action|ImportPath)":.*', re.MULTILINE)

STATUSES = {"pass": Status.PASSED, "fail": Status.FAILED, "skip": Status.SKIPPED}

NO_SPECS = re.compile(r"^Ran 0 of \d+ Specs in ", re.MULTILINE)
"""Matches what Ginkgo prints if it has run nothing. For Go, its suite has then passed."""

_MESSAGE = re.compile(r"^ +(\S+\.go:\d+): ", re.MULTILINE)
_CRASH = re.compile(r"^(?:panic|fatal error): .{0,200}", re.MULTILINE)
_NOT_BUILT = re.compile(r"^FAIL\t(\S+) \[(?:build|setup) failed\]", re.MULTILINE)
_CACHED = re.compile(r"^ok  \t\S+\t\(cached\)", re.MULTILINE)
_FAILED_SPECS = re.compile(r"^(?:FAIL! .*-- \d+ Passed \| \d+ Failed|OOPS: \d+ passed)", re.MULTILINE)
"""Matches the summary of Ginkgo and gocheck, whose whole suite is one test for Go."""
_RESULT = re.compile(r"--- (?:FAIL|PASS|SKIP): .*")
_FRAMING = re.compile(r" *(?:=== [A-Z]+|--- (?:FAIL|PASS|SKIP):) ")


@dataclass(slots=True)
class Package:
    """The tests of a package. The status of a test or of the package is None until it has ended.

    `recovered` has the failed tests that passed when the package ran again.
    """

    statuses: dict[str, Status | None] = field(default_factory=dict)
    output: defaultdict[str, list[str]] = field(default_factory=lambda: defaultdict(list))
    status: Status | None = None
    recovered: set[str] = field(default_factory=set)
    executions: defaultdict[str, list[Status]] = field(default_factory=lambda: defaultdict(list))

    def note(self, test: str, status: Status | None) -> None:
        """Records a test's status. With `-count`, one failure outweighs the other executions."""
        if status:
            self.executions[test].append(status)
        if self.statuses.get(test) is not Status.FAILED:
            self.statuses[test] = status
        elif status is Status.PASSED and self.status is Status.FAILED:
            self.recovered.add(test)
        else:
            self.recovered.discard(test)

    def add_to(self, results: Results, name: str) -> None:
        cases = list(self._cases(name))
        results.cases += cases
        what = name or "the test program"
        has_failed = any(case.status is Status.FAILED for case in cases)
        text = "\n".join(line for lines in self.output.values() for line in lines)
        unfinished = [test for test, status in self.statuses.items() if not (status or test.startswith("Benchmark"))]
        crashes = (crash_in("\n".join(lines)) for lines in self.output.values())
        if self.status is not Status.PASSED and (crash := next(filter(None, crashes), "")):
            results.abort(f"{what} crashed before its last test: {crash}")
        elif unfinished:
            results.flaws.append(f"{unfinished[0]:.200} did not finish")
            # A test that starts its own program as a helper prints `PASS`, which seems to end the package.
            results.is_aborted |= "PASS" not in text.split("\n")
        elif self.status is None:
            results.flaws.append(f"{what:.200} did not finish")
        elif self.status is Status.FAILED and not has_failed:
            results.flaws.append(f"{what} failed outside its tests")
        elif _FAILED_SPECS.search(text):
            results.flaws.append("Go counts a whole suite as one test: let the suite write JUnit XML")

    def _cases(self, package: str) -> Iterator[Case]:
        parents = {parent for test in self.statuses for parent in _parents(test)}
        failed = (test for test, status in self.statuses.items() if status is Status.FAILED)
        failing_parents = {parent for test in failed for parent in _parents(test)}
        possible_recovery = attempts.possible_recovery(self.executions)
        for test, status in self.statuses.items():
            name = joined(package, test)
            text = "\n".join(line for line in self.output.get(test, ()) if not _FRAMING.match(line))
            recovery = possible_recovery if test in self.recovered else None
            if test in failing_parents:
                # Go does not say whether the parent has failed too, and prints its errors like its other messages.
                if places := set(_MESSAGE.findall(text)):
                    name += f" (own messages: {len(places)})"
                    yield Case(name, Status.FAILED, _last_message(text), text, recovery)
            elif status is Status.FAILED:
                yield Case(name, status, _last_message(text), text, recovery)
            elif status and test not in parents:
                yield Case(name, Status.SKIPPED if NO_SPECS.search(text) else status)


def read(text: str) -> Results:
    results = Results()
    packages: defaultdict[str, Package] = defaultdict(Package)
    for line in EVENT.findall(text):
        try:
            event = json.loads(line)
        except ValueError, RecursionError:
            results.flaws.append(f"an event of `go test -json` is cut off: {line:.80}")
            continue
        action, test = str(event.get("Action")), str(event.get("Test") or "")
        if action == "build-fail":
            results.flaws.append(f"{event.get('ImportPath')!s:.200} could not be built")
        if action.startswith("build-"):
            continue
        package = packages[str(event.get("Package") or "")]
        if action == "output":
            package.output[test].append(plain(str(event.get("Output"))).rstrip("\n"))
        elif test and action in ("run", *STATUSES):
            package.note(test, STATUSES.get(action))
        elif action in STATUSES and package.status is not Status.FAILED:
            package.status = STATUSES[action]
    results.flaws += unbuilt(text)
    for name, package in sorted(packages.items()):
        package.add_to(results, name)
        if any(map(_CACHED.match, package.output[""])):
            results.flaws.append(f"the results of {name} come from Go's cache: add -count=1")
    return results


def crash_in(output: str) -> str:
    """Returns the panic that ended a test, if any. One that precedes the test's result was only quoted from a log."""
    executions = output.split("=== RUN ")
    crashes = (_CRASH.search(_RESULT.split(execution)[-1]) for execution in executions)
    return next((crash[0] for crash in crashes if crash), "")


def unbuilt(text: str) -> list[str]:
    return [f"{package} could not be built" for package in _NOT_BUILT.findall(text)]


def _parents(test: str) -> Iterator[str]:
    return (test[: slash.start()] for slash in re.finditer("/", test[:2000]))


def _last_message(text: str) -> str:
    """Returns the last message of a test, because its errors usually follow what it logs."""
    starts = [message.start() for message in _MESSAGE.finditer(text)]
    return text[starts[-1] :] if starts else ""
