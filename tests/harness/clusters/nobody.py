"""Runs programs and tests as an unprivileged user."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

HERE = Path(__file__).parent


def as_nobody(*command: str, groups: str = "") -> subprocess.CompletedProcess[str]:
    """Runs a command in the checkout. `groups` are the numbers of the user's supplementary groups."""
    # This user lacks some prerequisites on purpose, so strict mode is off.
    changed = {"PYTEST_ADDOPTS": "", "SPLITBRAIN_TEST_STRICT": "", "PYTHONDONTWRITEBYTECODE": "1", "GROUPS_TOO": groups}
    return subprocess.run(
        [sys.executable, str(HERE / "unprivileged.py"), *command],
        capture_output=True,
        text=True,
        check=False,
        cwd=HERE.parents[2],
        env=os.environ | changed,
    )


def pass_as_nobody(*arguments: str, groups: str = "") -> list[str]:
    """Asserts that the selected tests pass, whatever their tier. Returns the lines that report skipped tests."""
    pytest = [sys.executable, "-m", "pytest", "-q", "-rfEs", "-p", "no:cacheprovider", "-o", "addopts=-p no:asyncio"]
    done = as_nobody(*pytest, *arguments, groups=groups)
    assert done.returncode == 0 and " passed" in done.stdout, done.stdout + done.stderr
    return [line for line in done.stdout.splitlines() if line.startswith("SKIPPED")]
