"""Node logs: no line matches the given patterns, such as a panic or a failed assertion.

    expect: [{log-files: {patterns: ["panic:", "^FATAL"]}}]

When checking a run, the checker reads the logs that the run collected. Otherwise the option `logs` names a directory:
`splitbrain check FILE --model log-files --option 'patterns=["panic:"]' --option logs=collected/`.

Patterns use the syntax of Rust's `regex` crate, which has no look-around or backreferences. The crate is used because
it matches in linear time, whereas Python's `re` can take exponential time and cannot be interrupted. The first 4 MiB
of each line are searched, within the time budget. A longer line prevents a pass.
"""

import time
from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any

from splitbrain.harness import native
from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.basics.options import Kind, Takes, declared
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.checker import Anomaly, Budget, Checker, Result

if TYPE_CHECKING:
    from splitbrain.harness.history.history import History

MATCHES_MAX = 20
"""Maximum number of matching lines listed per file, besides the first of each pattern. The statistics count all."""


def _are_patterns(value: Any) -> bool:
    patterns = [value] if isinstance(value, str) else value
    return isinstance(patterns, list | tuple) and bool(patterns) and all(isinstance(p, str) and p for p in patterns)


_PATTERNS = Kind("a regular expression, or a list of them", _are_patterns)
_FOLDER = Kind("a folder", lambda value: isinstance(value, str | Path) and value != "")


class LogFiles(Checker):
    """Node logs: no line matches the given patterns, such as a panic or a failed assertion.

    Args:
        patterns: regular expression that no line may match, or a list of several.
        logs: directory with one subdirectory of logs per node; by default, the logs that the run collected.
    """

    @declared("log-files")
    def __init__(
        self,
        *,
        patterns: Annotated[str | Sequence[str], Takes(_PATTERNS)],
        logs: Annotated[str | Path | None, Takes(_FOLDER)] = None,
    ) -> None:
        self.patterns = [patterns] if isinstance(patterns, str) else list(patterns)
        self.logs = None if logs is None else Path(logs)
        try:
            native.scan_lines([], self.patterns, seconds=0.0, told_max=0)
        except ValueError as problem:
            raise UsageError(f"log-files: {problem}") from None

    def with_logs(self, folder: Path) -> LogFiles:
        """Returns a checker that reads the logs in `folder`.

        Returns this checker unchanged if `folder` does not exist or the option `logs` is set.
        """
        return self if self.logs is not None or not folder.is_dir() else LogFiles(patterns=self.patterns, logs=folder)

    def check(self, history: History, *, budget: Budget) -> Result:
        """Scans the logs. `stats` has `files`, `lines`, `lines_cut` (truncated lines), `matches` and `seconds`.

        An anomaly has no events, and its `details` are `node`, `file`, `line` and `pattern`. The result is inconclusive
        if there are no logs or the budget runs out. Raises `UsageError` if the logs cannot be read.
        """
        began = time.monotonic()
        files = [] if self.logs is None else _files(self.logs)
        try:
            scans = native.scan_lines(
                [str(file) for file in files], self.patterns, seconds=budget.seconds, told_max=MATCHES_MAX
            )
        except OSError as problem:
            raise UsageError(f"log-files: cannot read a log file in {self.logs}: {problem.strerror}") from problem
        stats = {
            "files": len(files),
            "lines": sum(scan["lines"] for scan in scans),
            "lines_cut": sum(scan["cut"] for scan in scans),
            "matches": sum(scan["hits"] for scan in scans),
            "seconds": round(time.monotonic() - began, 6),
        }
        anomalies = [self._anomaly(file, hit) for file, scan in zip(files, scans, strict=True) for hit in scan["told"]]
        unread = [file for file, scan in zip(files, scans, strict=True) if scan["out_of_time"]]
        return self._result(anomalies, unread, stats)

    def _anomaly(self, file: Path, hit: tuple[int, int, str]) -> Anomaly:
        place, line, text = hit
        name = file.relative_to(self.logs or file.anchor)
        pattern = self.patterns[place]
        message = f"{name}:{line} matches {pattern!r}: {text}"
        details = {"node": name.parts[0], "file": str(name), "line": line, "pattern": pattern}
        return Anomaly("log-pattern", message, (), None, details)

    def _result(self, anomalies: Sequence[Anomaly], unread: Sequence[Path], stats: dict[str, Any]) -> Result:
        if anomalies:
            why = f"{stats['matches']:,} lines match; {anomalies[0].message}"
            return Result(Verdict.FAIL, "log-files", anomalies, stats, why)
        if not stats["files"]:
            where = "no folder of logs was given" if self.logs is None else f"there are no logs in {self.logs}"
            return Result(Verdict.INCONCLUSIVE, "log-files", (), stats, where)
        if unread:
            why = f"out of time before the end of {len(unread):,} of {stats['files']:,} files; no scanned line matches"
            return Result(Verdict.INCONCLUSIVE, "log-files", (), stats, why)
        if stats["lines_cut"]:
            why = f"{stats['lines_cut']:,} of the lines could not be searched beyond 4 MiB; nothing else matches"
            return Result(Verdict.INCONCLUSIVE, "log-files", (), stats, why)
        why = f"none of {stats['lines']:,} lines in {stats['files']:,} files matches"
        return Result(Verdict.PASS, "log-files", (), stats, why)


def _files(logs: Path) -> list[Path]:
    """Returns the regular files under a directory in sorted order. Skips symbolic links."""
    if not logs.is_dir():
        raise UsageError(f"log-files: {logs} is not a folder")
    return sorted(file for file in logs.rglob("*") if file.is_file() and not file.is_symlink())
