# mypy: disallow-any-explicit
"""The failures that gates have found, and that are not known to be gone. They are in `runs/gates/failures/`.

Each failure has a file of its own, which is written as soon as its case fails. A gate changes only the files of the
cases that it runs. It therefore cannot lose a failure by being interrupted, by leaving out a claim, or by sharing the
directory with another gate. It leaves the failures of other Git branches alone.
"""

import json
import os
import re
import subprocess
from collections.abc import Collection, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import cached_property
from pathlib import Path

import pydantic_core

from splitbrain.harness.basics import files
from splitbrain.harness.basics.errors import RecordingError, UsageError
from splitbrain.harness.batch.failure_identity import KnownFailure
from splitbrain.harness.documents import reading
from splitbrain.harness.documents.gate import EarlierFailure
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.failures.record import FailureRate
from splitbrain.harness.gate import document
from splitbrain.harness.gate.baseline import Counterexample
from splitbrain.harness.gate.case import CaseStatus
from splitbrain.harness.gate.claims_file import Case
from splitbrain.harness.gate.recheck import Fix, RememberedFailure, Revision, State, failure_of
from splitbrain.harness.plans import migrations

_REVISIONS_MAX = 16
"""A failure keeps its first revision, and the latest ones up to this number. Each costs a call of Git."""


class Memory:
    """The remembered failures of one claims file. `cases` are all cases of the file, also those that will not run.

    Attributes:
        damaged: The defect of each file that cannot be read. It may hold a failure of any claims file.
        unadopted: The defect of each case that `adopt` could not read.
        problem: The error, if a failure could not be stored or removed. It does not stop the gate.
    """

    def __init__(self, runs_root: Path, claims_file: Path, cases: Sequence[Case]) -> None:
        self.damaged: dict[Path, str] = {}
        self.unadopted: list[str] = []
        self.problem: RecordingError | None = None
        self._folder = runs_root / "gates" / "failures"
        self._file = os.path.relpath(claims_file.resolve(), self._folder.resolve())
        self._cases = {case.name: case for case in cases}
        self._failures: dict[Path, RememberedFailure] = {}
        self._stored_text: dict[Path, str] = {}
        self._checkout = Checkout(claims_file.resolve().parent)
        self._of_other_branches: set[Path] = set()
        self._ids_to_forget = {id for case in cases for id in case.forget}
        self._forgotten: list[RememberedFailure] = []
        for path in sorted(self._folder.glob("*.json")):
            self._read(path)
            if path in self.damaged and path.name in self._ids_to_forget:
                del self.damaged[path]
                self._remove(path)

    @property
    def failures(self) -> list[RememberedFailure]:
        """The failures, newest first."""
        return sorted(self._failures.values(), key=lambda failure: failure.found, reverse=True)

    def without_runs(self, not_run: Collection[str]) -> list[EarlierFailure]:
        """Lists the failures that the gate has not tried. Forgets those whose claim has left the file."""
        why = "its claim lists it under `forget`, so the gate forgets it"
        listed = [document.untried_failure(failure, why) for failure in self._forgotten]
        for failure in self.failures:
            if failure.case in not_run:
                listed.append(document.untried_failure(failure, "--only left out its claim", self.file_of(failure)))
            elif failure.case not in self._cases:
                listed.append(document.untried_failure(failure, "its claim was removed, so the gate forgets it"))
                self.forget(failure)
        return listed

    def file_of(self, failure: RememberedFailure) -> Path | None:
        return next((path for path, known in self._failures.items() if known is failure), None)

    def adopt(self, record: Path) -> None:
        """Remembers the failures that only the result of the previous gate holds."""
        failures, self.unadopted = migrations.failures_in_result(record)
        for failure in failures:
            self._add(RememberedFailure.model_validate(failure))

    def update(self, standing: CaseStatus) -> None:
        """Stores what the runs of a case have shown so far."""
        for recheck in standing.rechecks:
            if recheck.is_closed:
                self.forget(recheck.failure)
            elif recheck.state is not State.UNSEEN:
                self._note_revision(recheck.failure)
        for failure in _new_failures(standing):
            failure.revisions = [self._checkout.revision] if self._checkout.revision else []
            self._add(failure)
        for path, failure in self._failures.items():
            if failure.case == standing.case.name:
                self._store(path, failure)

    def _note_revision(self, failure: RememberedFailure) -> None:
        revisions = failure.revisions
        if revisions and self._checkout.revision and self._checkout.revision not in revisions:
            revisions.append(self._checkout.revision)
            del revisions[1:-_REVISIONS_MAX]

    def forget(self, failure: RememberedFailure) -> None:
        """Forgets a failure in this working tree, and in those that descend from it. Other branches keep it."""
        if not (path := self.file_of(failure)):
            return
        del self._failures[path]
        here = [revision for revision in failure.revisions if not self._checkout.excludes(revision)]
        fix = self._checkout.as_fix(here)
        elsewhere = [seen for seen in failure.revisions if seen not in here]
        failure = failure.model_copy(update={} if fix else {"revisions": elsewhere})
        failure.void_passes()
        self._set_aside(path, failure, [fix] if fix else [], failure.fixes)

    def _set_aside(self, path: Path, failure: RememberedFailure, own: Sequence[Fix], others: Sequence[Fix]) -> None:
        """Stores a failure for other branches, or removes it if none needs it. `own` are this checkout's fixes."""
        revisions, fixes = failure.revisions, list(others)
        for fix in own:
            settled = [seen for seen in revisions if seen["commit"] in fix["settles"]]
            if self._checkout.is_lacking_anywhere(fix, settled):
                fixes.append(fix)
            else:
                revisions = [seen for seen in revisions if seen not in settled]
        if revisions:
            self._of_other_branches.add(path)
            self._store(path, failure.model_copy(update={"revisions": revisions, "fixes": fixes[-_REVISIONS_MAX:]}))
        else:
            self._remove(path)

    def _remove(self, path: Path) -> None:
        self._stored_text.pop(path, None)
        try:
            path.unlink(missing_ok=True)
        except OSError as problem:
            self.problem = RecordingError(f"cannot remove {path}: {problem.strerror}")

    def _read(self, path: Path) -> None:
        try:
            failure = reading.read(RememberedFailure, path)
            self._stored_text[path] = _text(failure)
        except RecursionError:
            self.damaged[path] = f"{path}: the nesting is too deep"
        except UsageError as problem:
            if not isinstance(problem.__cause__, FileNotFoundError):  # another gate may have just forgotten it
                self.damaged[path] = str(problem)
        else:
            if self._takes_over(failure):
                self._admit(path, failure)

    def _admit(self, path: Path, failure: RememberedFailure) -> None:
        revisions, fixes = failure.revisions, failure.fixes
        own = list(filter(self._checkout.has, fixes))
        settled = {commit for fix in own for commit in fix["settles"]}
        if revisions and all(seen["commit"] in settled or self._checkout.excludes(seen) for seen in revisions):
            self._of_other_branches.add(path)
            if own:
                others = [fix for fix in fixes if fix not in own]
                self._set_aside(path, failure, list(map(self._checkout.advanced, own)), others)
            return
        self._failures[path] = failure
        if failure.id_in(path) in self._ids_to_forget:
            self._forgotten.append(failure)
            self.forget(failure)

    def _takes_over(self, failure: RememberedFailure) -> bool:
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

    def _case_of(self, failure: RememberedFailure) -> Case | None:
        renamed = (case for case in self._cases.values() if _is_about(failure, case))
        return self._cases.get(failure.case) or next(renamed, None)

    def _add(self, failure: RememberedFailure) -> None:
        """Remembers a failure. One that is known only gets its rate, if it has none."""
        failure.file = self._file
        if same := next((other for other in self._failures.values() if other.hash == failure.hash), None):
            if same.known.identity == failure.known.identity:
                same.rate = same.rate or failure.rate
        else:
            path = self._folder / f"{failure.hash}.json"
            if path in self._of_other_branches and self._checkout.revision:
                path = path.with_stem(f"{path.stem}-{self._checkout.revision['commit'][:12]}")
            self._failures[path] = failure
            self._store(path, failure)

    def _store(self, path: Path, failure: RememberedFailure) -> None:
        text = _text(failure)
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
            self.damaged.pop(path, None)


def _new_failures(standing: CaseStatus) -> list[RememberedFailure]:
    """Returns one failure for each run with new violations. Other failed tests of its command are further causes."""
    of_runs: dict[str, RememberedFailure] = {}
    widened, examples = standing.acceptance.widened(), dict[KnownFailure, Counterexample]()
    for new, example in standing.acceptance.new.items():
        examples.setdefault(widened[new], example)
    for shown, example in examples.items():
        failure = failure_of(standing.case, example.seed, standing.today, example.choice)
        failure.note_what_failed(shown, standing.properties)
        failure.violation_s, failure.digest = example.sighting.complete_s, example.digest
        failure.rate = _measured_rate(shown, example)
        first = of_runs.setdefault(failure.hash, failure)
        if shown.is_test and shown.subject == first.subject and shown.cause not in first.causes:
            first.causes.append(shown.cause)
    return list(of_runs.values())


def _measured_rate(shown: KnownFailure, example: Counterexample) -> FailureRate | None:
    """Returns the rate in the record of a failure, once its run is reduced."""
    if example.folder and (finding := example.sighting.finding):
        with suppress(UsageError):
            return FailureRate.read(RunFolder(Path(example.folder)), replace(shown, claim=finding["claim"]))
    return None


def _is_about(failure: RememberedFailure, case: Case) -> bool:
    return failure.target == case.plan.target.name and failure.is_claimed_by(case)


def _text(failure: RememberedFailure) -> str:
    """Formats a failure. An expectation may hold values of YAML, such as dates, which `json` would refuse."""
    fields = failure.model_dump()
    return json.dumps(fields, indent=1, ensure_ascii=False, default=pydantic_core.to_jsonable_python) + "\n"


# Tells which failures belong to other branches of a Git repository, and which fixes a checkout has.
#
# In doubt, a failure belongs to this branch, and a fix does not.

_TIMEOUT_S = 20
_COMMIT = re.compile(r"[0-9a-f]{40,64}")
_WRITTEN = re.compile(r"^:\d+ \d+ \w+ (\w+) [AM]\t(.+)", re.MULTILINE)


class Checkout:
    """The working tree that contains a folder, if there is one."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder

    @cached_property
    def revision(self) -> Revision | None:
        commit = self._git("rev-parse", "--verify", "HEAD")
        return {"commit": commit, "branch": self._git("symbolic-ref", "--short", "HEAD")} if commit else None

    def excludes(self, revision: Revision) -> bool:
        """Returns whether a revision is on another branch, and not in the history of this one.

        A commit that was amended, rebased or squashed has left the history too. It is told from another branch's by
        the name of its branch, because no branch leads to it any more, or because this branch has taken over its files.
        """
        commit, branch = revision["commit"], revision["branch"]
        if not (self.revision and _COMMIT.fullmatch(commit)) or (branch and branch == self.revision["branch"]):
            return False
        if not self._git("rev-list", "--max-count=1", commit, "^HEAD"):
            return False
        if not self._has_whole_history:
            return False
        tips = self._git("for-each-ref", "--format=%(objectname)", "--contains", commit, "refs/heads", "refs/remotes")
        return bool(tips) and self._written(*tips.split(), "^HEAD").isdisjoint(self._written("HEAD", f"^{commit}"))

    def as_fix(self, settled: Sequence[Revision]) -> Fix | None:
        """Describes the working tree as the fix of a failure. A shallow clone could never tell who has that fix."""
        if not (self.revision and settled and self._has_whole_history):
            return None
        return {**self.revision, "uncommitted": self._uncommitted, "settles": [seen["commit"] for seen in settled]}

    def has(self, fix: Fix) -> bool:
        """Returns whether the working tree has the commit of a fix, and the edits that were uncommitted then.

        On the fix's own branch, those files may have been edited further, provided that none was restored.
        """
        commit = fix["commit"]
        if not (self.revision and _COMMIT.fullmatch(commit) and self._git("merge-base", commit, "HEAD") == commit):
            return False
        if not fix["uncommitted"]:
            return True
        if fix["branch"] and fix["branch"] == self.revision["branch"]:
            return fix["uncommitted"].keys() <= set(self._changed_since(commit))
        committed = {(path, version) for version, path in self._written("HEAD", f"^{commit}")}
        return fix["uncommitted"].items() <= committed | self._uncommitted.items()

    def advanced(self, fix: Fix) -> Fix:
        """Returns a fix that this working tree `has`, as it is now. Other branches find it once it is committed."""
        if not (fix["uncommitted"] and self.revision and fix["branch"] == self.revision["branch"]):
            return fix
        rest = {path: version for path, version in self._uncommitted.items() if path in fix["uncommitted"]}
        return {**self.revision, "uncommitted": rest, "settles": fix["settles"]}

    def is_lacking_anywhere(self, fix: Fix, revisions: Sequence[Revision]) -> bool:
        """Returns whether a local branch may have a failure that was seen in `revisions`, but not its fix."""
        if fix["uncommitted"]:
            return True
        lacking = self._branches(f"--no-contains={fix['commit']}")
        for revision in revisions:
            heirs = self._branches(f"--contains={revision['commit']}")
            if lacking & ({*heirs, revision["branch"]} if heirs else lacking):
                return True
        return False

    @cached_property
    def _has_whole_history(self) -> bool:
        return self._git("rev-parse", "--is-shallow-repository") == "false"

    @cached_property
    def _uncommitted(self) -> dict[str, str]:
        root, paths = Path(self._git("rev-parse", "--show-toplevel")), self._changed_since("HEAD")
        present = [path for path in paths if (root / path).is_file()]
        versions = self._git("hash-object", "--", *(str(root / path) for path in present)).split()
        return dict.fromkeys(paths, "") | dict(zip(present, versions, strict=False))

    def _changed_since(self, commit: str) -> list[str]:
        """Returns the tracked files in which the working tree differs from a commit."""
        paths = self._git("diff", "--name-only", "--no-renames", "--no-relative", "-z", commit, "--")
        return list(filter(None, paths.split("\0")))

    def _branches(self, condition: str) -> set[str]:
        return set(self._git("for-each-ref", "--format=%(refname:lstrip=2)", condition, "refs/heads").split())

    def _written(self, *commits: str) -> set[tuple[str, str]]:
        """Returns the hash and the path of each version of a file that a range of commits has written."""
        changes = self._git("log", "--format=", "--raw", "--no-abbrev", "--no-renames", *commits, "--")
        return set(_WRITTEN.findall(changes))

    def _git(self, *arguments: str) -> str:
        """Returns the output of a command, or an empty string if it fails."""
        command = ["git", "-C", str(self._folder), *arguments]
        try:
            done = subprocess.run(
                command, stdin=subprocess.DEVNULL, capture_output=True, timeout=_TIMEOUT_S, check=True
            )
        except OSError, subprocess.SubprocessError:
            return ""
        return done.stdout.decode(errors="replace").strip()
