# mypy: disallow-any-explicit
"""The results of the tests that the runs of a case have reported."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable
from dataclasses import dataclass, field

from splitbrain.harness.batch._known_failures.run_results import Judged
from splitbrain.harness.contracts._documents.gate import ReportedTest, TestResult


@dataclass(slots=True)
class TestTally:
    """The results of each test over the runs of a case, and the message of its first failure."""

    counts: dict[tuple[str, str], Counter[str]] = field(default_factory=dict)
    messages: dict[tuple[str, str], str] = field(default_factory=dict)

    def add(self, judged: Judged) -> None:
        for command, own in judged.tests.items():
            for name, counts in own.items():
                self.counts.setdefault((command, name), Counter()).update(counts)
        for violation in judged.sightings:
            for name in violation.identification.names if violation.identification else ():
                self.messages.setdefault((violation.subject, name), violation.message)

    def to_json(self, unaccepted: Iterable[tuple[str, str]]) -> list[ReportedTest]:
        """Lists the tests. A failed one is `known` unless it is among the `unaccepted`."""
        failed = set(unaccepted)
        listed: list[ReportedTest] = []
        for (command, name), counts in self.counts.items():
            result: TestResult = "failed" if counts["failed"] else "passed" if counts["passed"] else "skipped"
            if result == "failed" and (command, name) not in failed:
                result = "known"
            listed.append({"command": command, "name": name, "result": result})
            if (command, name) in self.messages:
                listed[-1]["message"] = self.messages[command, name]
        return listed
