"""Runs the commands of a page as its reader would."""

from __future__ import annotations

import os
import re
import subprocess
import sys
from pathlib import Path

import pages

_ROOT = Path(__file__).parents[3]
_TIMEOUT_S = 1800

_REPLAYED = re.compile("Cause: |No fault is needed|cause is not confirmed|failure is fixed|/smallest/")
"""Only a command whose page shows this pays for the replays that reduce a failure, or that test its fix."""

_ORDINARY_STEP = re.compile(r"-?\d+\.\d{3} s (?!✗)")
"""A step of a story that is not marked. The history of real programs, and so these steps, depend on the machine."""

_OLDER_VALUE = re.compile(r"the older \d+\.$")
"""The end of a line about a lost write. Whether its key has an older value, or none, depends on the machine too."""

_WITHOUT_TIME_LIMIT = {
    r"splitbrain test(?!.*(budget|--seeds))": r"\g<0> --seeds 10 --jobs 1",
    r"splitbrain (shrink|verify)(?!.*budget)": r"\g<0> --budget 1h",
    r"(splitbrain explain .*)--cpu-budget \w+": r"\1--budget 1h",
}
"""What a command finds within its budget, and which of two parallel runs fails first, depends on the machine."""


def holds(command: pages.Command, folder: Path, **variables: str) -> str:
    """Checks that a command has the exit code and the output that its page shows. Returns the output."""
    variables.setdefault("SPLITBRAIN_CAUSE_BUDGET", "1h" if any(map(_REPLAYED.search, command.told)) else "0")
    script = command.script
    for limited, unlimited in _WITHOUT_TIME_LIMIT.items():
        script = re.sub(limited, unlimited, script)
    done = run(script, folder, **variables)
    printed = done.stdout + done.stderr
    assert done.returncode == command.exits, (
        f"exit {done.returncode}: mark the block if it should, or is not run\n{printed}"
    )
    lines = list(map(pages.spaced, printed.splitlines()))
    quoted = [_OLDER_VALUE.sub("…", told) for told in command.told if not _ORDINARY_STEP.match(told)]
    missing = [told for told in quoted if not any(map(pages.pattern(told).search, lines))]
    assert not missing, f"{command.file.name}:{command.line} quotes {missing}, which is not in\n{printed}"
    if command.told and command.file == _ROOT / "README.md":
        shown = [line for line in done.stdout.splitlines() if line.strip()]
        assert len(command.told) == len(shown), f"README.md:{command.line} does not show all of\n{done.stdout}"
    return printed


def first_run(printed: str) -> str:
    """Returns the recorded run of the first report in a command's output, or an empty string."""
    found = re.search(r"(runs/\S+?)(/smallest)?/report\.html", printed)
    return found[1] if found else ""


def run(script: str, folder: Path, **variables: str) -> subprocess.CompletedProcess[str]:
    """Runs commands in an environment of their own: what `pip` installs stays in the folder."""
    tools, site = folder / "bin", folder / "site"
    tools.mkdir(exist_ok=True)
    install = f"--quiet --upgrade --no-deps --no-build-isolation --no-index --target {site}"
    for name, command in {
        "splitbrain": f'exec {sys.executable} -m splitbrain "$@"',
        "pytest": f'exec {sys.executable} -m pytest "$@"',
        "pip": f'[ "$1" = install ] && shift && exec {sys.executable} -m pip install {install} "$@"',
    }.items():
        (tools / name).write_text(f"#!/bin/sh\n{command}\n")
        (tools / name).chmod(0o755)
    path = {"PATH": f"{tools}:{os.environ['PATH']}", "PYTHONPATH": f"{site}:{_ROOT / 'src'}"}
    environment = {**os.environ, **path, "COLUMNS": "120", **variables}
    environment.pop("GITHUB_ACTIONS", None)  # where `gate` would write annotations, too
    return subprocess.run(
        ["sh", "-e", "-c", script],
        cwd=folder,
        env=environment,
        capture_output=True,
        text=True,
        timeout=_TIMEOUT_S,
        check=False,
    )
