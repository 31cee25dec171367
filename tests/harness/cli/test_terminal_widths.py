"""No command leaves it to the terminal to break a line of prose, or breaks a word itself."""

import os
import pty
import re
import signal
import subprocess
import sys
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

import click
import pytest

from splitbrain.harness.cli.main import cli
from tests.harness.cli.conftest import TIMEOUT_S, Splitbrain

WIDTHS = (60, 80, 100)

_CONTROL = re.compile(r"\x1b\[[0-9;?]*[A-Za-z]")
_ERASED = re.compile(r".*(?:\r|\x1b\[2K)")
_COPIED = re.compile(r"\s*(?:\w+: +|(?:for CI|page|report|replay|next) +)?(?:\S+|\(?`?(?:splitbrain|pytest|cd) .*)")
"""Matches a line with only a path or a command, and perhaps its label."""

_SMALL = "--nodes 3 --nemesis partition --interval 1s --time 3s"
FILES = {
    "stores.claims.yaml": """\
defaults: {nemeses: [{name: partition, interval: 1s}], nodes: 3, time: 3s, settle: 1s, seeds: 1}
claims:
  - {id: a-known-limit, target: multi-leader, expect: {not: linearizable}}
  - {id: a-false-claim, target: multi-leader, expect: linearizable}
""",
    "plan.yaml": "time: 5s",
    "compose.yaml": "services: {db: {image: redis, command: /in-the-image.conf}}",
}
_NODE = Path(__file__).parents[2] / "targets" / "maelstrom_nodes" / "node.py"
RUN = f"run multi-leader {_SMALL} --seed 1 --expect linearizable"
COMMANDS = {
    "list": ["list", "list targets", "list bugs raft", "list faults partition"],
    "manual": ["bugs", "docs --search partition", "gate --help"],
    "setup": ["lint plan.yaml", "new target kv{width} --from compose.yaml", "rnu", "run raft --fault x"],
    "run": [
        RUN,
        "replay",
        "check",
        "logs --kind fault,violation",
        "report",
        "serve --port 0",
        "export -o {width}.zip",
        "clean --keep 0 --dry-run",
        "explain --cpu-budget 2s --jobs 1",
        "verify --cpu-budget 2s --jobs 1",
        "shrink --tries 2 --jobs 1",
    ],
    "gate": ["gate stores.claims.yaml --jobs 1"],
    "compare": [f"compare quorum multi-leader {_SMALL} --seed 1 --seeds 1 --jobs 1"],
    "campaign": ["campaign multi-leader --nodes 3 --cpu-budget 2s --jobs 1 --name at-{width}", "findings at-{width}"],
    "test": ["test multi-leader --cpu-budget 2s --jobs 1 --runs runs-{width}"],
    "others": [
        "doctor",
        "linux list",
        f"maelstrom test -w echo --bin {_NODE} --node-count 1 --time-limit 1",
        "selftest crdt --bug forgets-removals --clean-seeds 0 --jobs 1",
    ],
}
DATA = {"history", "completion"}
"""The commands whose output is for other programs, and must not be wrapped."""

_SERVING = b"stop)"
"""The end of the last line of `serve`, which then waits for Ctrl-C."""


def screen(splitbrain: Splitbrain, argv: Sequence[str], width: int) -> list[str]:
    """Returns the lines that a program leaves on a terminal."""
    reader, writer = pty.openpty()
    given = splitbrain.environment(TERM="xterm", COLUMNS=str(width), DOCKER_HOST=f"unix://{splitbrain.folder}/none")
    given.pop("CI", None)
    seen = b""
    with (
        os.fdopen(reader, "rb", buffering=0) as terminal,
        subprocess.Popen(argv, cwd=splitbrain.folder, env=given, stdout=writer, stderr=writer) as running,
    ):
        os.close(writer)
        with suppress(OSError):  # how a pseudo-terminal says that nobody is left to write
            while piece := terminal.read(4096):
                seen += piece
                if seen.rstrip().endswith(_SERVING):
                    running.send_signal(signal.SIGINT)
        assert running.wait(TIMEOUT_S) in range(4) or _SERVING in seen or "linux" in argv, seen
    return [_CONTROL.sub("", _ERASED.sub("", line)).rstrip() for line in seen.decode().split("\r\n")]


def overlong(lines: Sequence[str], width: int) -> list[str]:
    return [line for line in lines if len(line) > width and not _COPIED.fullmatch(line)]


def split_words(narrow: Sequence[str], wide: Sequence[str]) -> set[str]:
    """Returns the words of a wide screen of which a narrow one has only two pieces."""
    whole, pieces = (set(re.findall("[A-Za-z]+", " ".join(lines))) for lines in (wide, narrow))
    new = pieces - whole
    return {word for word in whole - pieces if any(word.startswith(one) and word[len(one) :] in new for one in new)}


@pytest.fixture
def project(splitbrain: Splitbrain) -> Splitbrain:
    for name, text in FILES.items():
        (splitbrain.folder / name).write_text(text)
    return splitbrain


def test_every_command_is_covered() -> None:
    covered = {command.split()[0] for commands in COMMANDS.values() for command in commands}
    assert set(cli.list_commands(click.Context(cli))) <= covered | DATA


@pytest.mark.system
@pytest.mark.long(only=["run", "gate", "compare", "others"])
@pytest.mark.parametrize("subject", COMMANDS)
def test_no_word_is_broken(project: Splitbrain, subject: str) -> None:
    for command in COMMANDS[subject]:
        screens = {
            width: screen(project, project.command(*command.format(width=width).split()), width) for width in WIDTHS
        }
        for width, lines in screens.items():
            assert any(lines) and not overlong(lines, width), (command, width)
            assert not split_words(lines, screens[max(WIDTHS)]), (command, width)


@pytest.mark.long
def test_no_word_of_a_failed_claim_is_broken_in_pytest(project: Splitbrain) -> None:
    for width in WIDTHS:
        lines = screen(project, [sys.executable, "-m", "pytest", "-q", "-rN", "-p", "no:asyncio", "-k", "false"], width)
        assert any("replay: splitbrain" in line for line in lines) and not overlong(lines, width)
