"""Runs the README's examples with an installed splitbrain, outside the checkout.

python tests/product/docs/readme_examples.py [--short]

`--short` leaves out the search of the starter and the test of its fix, which take eight of the ten minutes.
"""

from __future__ import annotations

import shutil
import subprocess
import sys
from pathlib import Path
from tempfile import TemporaryDirectory

import pages
import shell

README = pages.read(Path(__file__).parents[3] / "README.md")


def has_docker() -> bool:
    if not shutil.which("docker"):
        return False
    return subprocess.run(["docker", "version"], capture_output=True, check=False, timeout=60).returncode == 0


def run_all(folder: Path, *, is_short: bool) -> None:
    for name, text in README.files.items():
        (folder / name).write_text(text)
    for command in README.commands:
        if command.needs == "docker" and not has_docker():
            print(f"README.md:{command.line}: skipped, because Docker is not running")  # noqa: T201
        elif is_short and "test kv/kv.yaml" in command.script:
            print(f"README.md:{command.line}: left to `.ci/run all`")  # noqa: T201
        elif command.run:
            # The pictures show causes, and the example of a fix needs the replays of the failure before it.
            shell.holds(command, folder, PYTHONPATH="", SPLITBRAIN_CAUSE_BUDGET="1h")
            print(f"README.md:{command.line}: prints what the README shows")  # noqa: T201


if __name__ == "__main__":
    with TemporaryDirectory() as folder:
        run_all(Path(folder), is_short="--short" in sys.argv)
