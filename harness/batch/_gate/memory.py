"""The failures that gates have found, and that are not known to be gone. They are stored in `runs/gates/failures/`.

Each failure has a file of its own, which is written as soon as its case fails. A gate changes only the files of the
cases that it runs. It therefore cannot lose a failure by being interrupted, by leaving out a claim, or by sharing the
directory with another gate.
"""

from __future__ import annotations

import json
import os
from collections.abc import Mapping, Sequence
from contextlib import suppress
from datetime import date
from pathlib import Path
from typing import Any

from pydantic import ValidationError

from splitbrain.harness.batch._gate import answer
from splitbrain.harness.batch._gate.case_status import CaseStatus
from splitbrain.harness.batch._gate.claims_file import Case
from splitbrain.harness.batch._gate.remembered import Failure
from splitbrain.harness.contracts import files
from splitbrain.harness.contracts.errors import RecordingError


class Memory:
    """The remembered failures of one claims file. `cases` are all cases of the file, also those that will not run.

    Attributes:
        unreadable: The reason why each damaged file cannot be read.
        problem: The error, if a failure could not be stored or removed. It does not stop the gate.
    """

    def __init__(self, runs_root: Path, claims_file: Path, cases: Sequence[Case]) -> None:
        self.unreadable: dict[Path, str] = {}
        self.problem: RecordingError | None = None
        self._folder = runs_root / "gates" / "failures"
        self._file = os.path.relpath(claims_file.resolve(), self._folder.resolve())
        self._cases = {case.name: case for case in cases}
        self._failures: dict[Path, Failure] = {}
        self._stored_text: dict[Path, str] = {}
        for path in sorted(self._folder.glob("*.json")):
            self._read(path)

    @property
    def failures(self) -> list[Failure]:
        """The failures, newest first."""
        return sorted(self._failures.values(), key=lambda failure: failure.found, reverse=True)

    @property
    def orphans(self) -> list[Failure]:
        """The failures whose claim has been removed from the file."""
        return [failure for failure in self.failures if failure.case not in self._cases]

    def adopt(self, record: Path) -> None:
        """Remembers the failures in the result of a gate of release 0.5 or earlier, which had no other memory."""
        with suppress(OSError, ValueError, KeyError, TypeError, AttributeError):  # `serve` reports a damaged result
            result = json.loads(record.read_text(encoding="utf-8"))
            if answer.EARLIER_FAILURES not in result:
                written = date.fromtimestamp(record.stat().st_mtime)
                for case, violation in answer.violations_to_replay(result):
                    self._add(_recorded_failure(case, violation, written))

    def update(self, standing: CaseStatus) -> None:
        """Stores what the runs of a case have shown so far."""
        for recheck in standing.rechecks:
            if recheck.is_closed:
                self.forget(recheck.failure)
        for example in standing.new.values():
            failure = Failure.of(standing.case, example.seed, standing.today, example.choice)
            failure.note_violation(example.sighting)
            failure.violation_s = example.sighting.complete_s
            failure.digest = example.digest
            self._add(failure)
        for path, failure in self._failures.items():
            if failure.case == standing.case.name:
                self._store(path, failure)

    def forget(self, failure: Failure) -> None:
        for path in [path for path, known in self._failures.items() if known is failure]:
            del self._failures[path]
            self._stored_text.pop(path, None)
            try:
                path.unlink(missing_ok=True)
            except OSError as problem:
                self.problem = RecordingError(f"cannot remove {path}: {problem.strerror}")

    def _read(self, path: Path) -> None:
        try:
            text = path.read_text(encoding="utf-8")
            failure = Failure.model_validate_json(text)
        except FileNotFoundError:  # another gate has just forgotten it
            return
        except OSError as problem:
            self.unreadable[path] = f"it cannot be read: {problem.strerror}"
        except (ValidationError, UnicodeError):
            self.unreadable[path] = "it is damaged, or from a later release"
        else:
            if self._takes_over(failure):
                self._failures[path] = failure
                self._stored_text[path] = text

    def _takes_over(self, failure: Failure) -> bool:
        """Returns whether a failure belongs to this file. Updates its names if its claim or file was renamed."""
        is_of_this_file = failure.file == self._file
        if not is_of_this_file and os.path.isfile(self._folder.resolve() / failure.file):  # noqa: PTH113 - no errors
            return False
        case = self._case_of(failure)
        if case is None or not (is_of_this_file or _is_about(failure, case)):
            return is_of_this_file
        failure.file = self._file
        failure.case = case.name
        return True

    def _case_of(self, failure: Failure) -> Case | None:
        renamed = (case for case in self._cases.values() if _is_about(failure, case))
        return self._cases.get(failure.case) or next(renamed, None)

    def _add(self, failure: Failure) -> None:
        failure.file = self._file
        if all(known.identity != failure.identity for known in self._failures.values()):
            path = self._folder / f"{failure.identity}.json"
            self._failures[path] = failure
            self._store(path, failure)

    def _store(self, path: Path, failure: Failure) -> None:
        text = failure.model_dump_json(indent=1) + "\n"
        if text == self._stored_text.get(path):
            return
        try:
            self._folder.mkdir(parents=True, exist_ok=True)
            files.write(path, text)
        except OSError as problem:
            self.problem = RecordingError(f"cannot create {self._folder}: {problem.strerror}")
        except RecordingError as problem:
            self.problem = problem
        else:
            self._stored_text[path] = text


def _is_about(failure: Failure, case: Case) -> bool:
    return failure.target == case.plan.target.name and failure.violates(case)


def _recorded_failure(case: Mapping[str, Any], violation: Mapping[str, Any], written: date) -> Failure:
    fields = {name: case[name] for name in ("target", "workload", "cluster", "nemeses", "expect")}
    fields |= {name: violation[name] for name in Failure.model_fields.keys() & violation.keys()}
    return Failure(case=case["name"], found=written, **fields)
