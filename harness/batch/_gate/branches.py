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
        if self._git("rev-parse", "--is-shallow-repository") != "false":
            return False
        tips = self._git("for-each-ref", "--format=%(objectname)", "--contains", commit, "refs/heads", "refs/remotes")
        return bool(tips) and self._written(*tips.split(), "^HEAD").isdisjoint(self._written("HEAD", f"^{commit}"))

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
