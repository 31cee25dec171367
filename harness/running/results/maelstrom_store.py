"""Copies a run's results into the layout of Maelstrom's `store` directory, so that Maelstrom scripts can read them.

Maelstrom itself may use the same directory. To protect Maelstrom's files, nothing is deleted, and each run gets a new
subdirectory. Only symbolic links that splitbrain created are replaced. The destination path of such a link contains
`.splitbrain`, so the link can be recognized even after the destination is removed.
"""

from __future__ import annotations

import os
import re
import shutil
import uuid
from collections.abc import Iterator
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from pathlib import Path

from splitbrain.harness.contracts.errors import RecordingError
from splitbrain.harness.running.results.maelstrom_results import results_edn
from splitbrain.harness.running.results.outcome import Outcome

MARK = ".splitbrain"
ATTEMPTS_MAX = 1000

_EVENT = re.compile(rb"\{:index .*?:process (\S+), :type (\S+), :f (\S+), (?::key (.*?), )?:value (.*)\}")
_NODE = re.compile(rb', :node "\w+"(?:, :error )?')


@dataclass(frozen=True, slots=True)
class Store:
    """Maelstrom's `store` directory for test results. `root` is its path, and `name` is the workload."""

    root: Path
    name: str

    def save(self, outcome: Outcome) -> Path:
        """Writes `results.edn`, `history.edn`, `history.txt` and `node-logs` to a new directory, and returns its path.

        Raises `RecordingError`.
        """
        try:
            folder = self._new_folder()
            (folder / "node-logs").mkdir()
            for log in outcome.folder.logs.glob("*/node.log"):
                shutil.copyfile(log, folder / "node-logs" / f"{log.parent.name}.log")
            with (folder / "history.edn").open("wb") as edn, (folder / "history.txt").open("wb") as table:
                for events in outcome.history.text("edn") if outcome.history else ():
                    edn.write(events)
                    table.writelines(_rows(events, with_keys=self.name == "lin-kv"))
            (folder / "results.edn").write_text(results_edn(self.name, outcome), "utf-8", "backslashreplace")
        except OSError as problem:
            raise RecordingError(f"cannot write the results to {self.root}: {problem.strerror}") from problem
        return folder

    def link(self, folder: Path) -> list[str]:
        """Points the links `latest` and `current` to `folder`. Returns a message for each link that was not updated."""
        problems = []
        for link in (self.root / "latest", self.root / "current", self.root / self.name / "latest"):
            mark = f"{MARK}/../" if link.parent == self.root else f"../{MARK}/../"
            try:
                if os.path.lexists(link) and not (link.is_symlink() and str(link.readlink()).startswith(mark)):
                    problems.append(
                        f"{link} was not created by splitbrain and does not show this test: remove it, or see {folder}"
                    )
                    continue
                (self.root / MARK).mkdir(exist_ok=True)
                draft = self.root / MARK / uuid.uuid4().hex
                draft.symlink_to(f"{mark}{self.name}/{folder.name}")
                draft.replace(link)
            except OSError as problem:
                problems.append(f"cannot link {link} to {folder}: {problem.strerror}")
        return problems

    def _new_folder(self) -> Path:
        """Creates a directory that is named after the current time.

        If that name is taken, advances the time by one millisecond and tries again.
        """
        (self.root / self.name).mkdir(parents=True, exist_ok=True)
        now = datetime.now(UTC)
        for later in range(ATTEMPTS_MAX):
            stamp = (now + timedelta(milliseconds=later)).strftime("%Y%m%dT%H%M%S.%f")[:-3]
            folder = self.root / self.name / f"{stamp}Z"
            try:
                folder.mkdir()
            except FileExistsError:
                continue
            return folder
        raise RecordingError(f"cannot write the results to {self.root}: no unused directory name was found")


def _rows(events: bytes, *, with_keys: bool) -> Iterator[bytes]:
    """Converts EDN events to lines with the tab-separated fields process, type, f, value and error.

    If `with_keys` is true, the value is written as `[key value]`.
    """
    for process, kind, f, key, rest in _EVENT.findall(events):
        value, *error = _NODE.split(rest, maxsplit=1)
        value = b"[%s %s]" % (key, value) if with_keys and key else value
        yield b"\t".join((process, kind, f, value, *filter(None, error))) + b"\n"
