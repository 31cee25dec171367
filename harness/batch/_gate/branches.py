# mypy: disallow-any-explicit
"""Tells which failures belong to other branches of a Git repository. In doubt, a failure belongs to this one."""

from __future__ import annotations

import re
import subprocess
from functools import cached_property
from pathlib import Path

from splitbrain.harness.contracts._documents.gate import Revision

_TIMEOUT_S = 20
_COMMIT = re.compile(r"[0-9a-f]{40,64}")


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
        the name of its branch, or because no reference leads to it any more.
        """
        commit, branch = revision["commit"], revision["branch"]
        if not (self.revision and _COMMIT.fullmatch(commit)) or (branch and branch == self.revision["branch"]):
            return False
        return (
            bool(self._git("rev-list", "--max-count=1", commit, "^HEAD"))
            and self._git("rev-parse", "--is-shallow-repository") == "false"
            and bool(self._git("for-each-ref", "--count=1", "--contains", commit))
        )

    def _git(self, *arguments: str) -> str:
        """Returns the output of a command, or an empty string if it fails."""
        command = ["git", "-C", str(self._folder), *arguments]
        try:
            done = subprocess.run(
                command, stdin=subprocess.DEVNULL, capture_output=True, timeout=_TIMEOUT_S, check=True
            )
        except (OSError, subprocess.SubprocessError):
            return ""
        return done.stdout.decode(errors="replace").strip()
