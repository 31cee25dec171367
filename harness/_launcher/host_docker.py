"""Runs the host's `docker` for the container's (`inside.docker_relay`).

As a program, runs a pull or build with its remedies, so that the launcher can end all attempts with one signal.
"""

from __future__ import annotations

import os
import signal
import subprocess
import sys
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from tempfile import NamedTemporaryFile, TemporaryFile
from typing import IO

from splitbrain.harness._launcher.messages import Channel, Message
from splitbrain.harness.images import _docker_command
from splitbrain.harness.images.tools import ToolError

_PLAIN = (["version"], ["image", "inspect"], ["save"], ["load"])
_WITH_REMEDIES = (["pull"], ["build"])


class HostDocker:
    def __init__(self, channel: Channel) -> None:
        self._channel = channel
        self._running: set[int] = set()

    def answer(self, request: Message, given: IO[bytes]) -> None:
        """Executes a request whose input is `given`, closes that file, and sends the result."""
        try:
            with given, TemporaryFile() as output:
                status, errors = self._run(request, given, output)
                self._channel.send({"peer": request["peer"], "status": status, "errors": errors}, output)
        except (OSError, ToolError) as problem:
            self._channel.send({"peer": request["peer"], "status": 1, "errors": f"{problem}\n"})

    def interrupt(self) -> None:
        for group in list(self._running):
            with suppress(OSError):
                os.killpg(group, signal.SIGINT)

    def _run(self, request: Message, given: IO[bytes], output: IO[bytes]) -> tuple[int, str]:
        given.seek(0)
        with subprocess.Popen(
            _command(request["arguments"]),
            cwd=request["directory"] if Path(request["directory"]).is_dir() else None,
            stdin=given,
            stdout=output,
            stderr=subprocess.PIPE,
            start_new_session=True,
        ) as program:
            self._running.add(program.pid)
            _, errors = program.communicate()
            self._running.remove(program.pid)
        return program.returncode, errors.decode(errors="replace")


def _command(arguments: list[str]) -> list[str]:
    if arguments[:1] in _WITH_REMEDIES:
        return [sys.executable, "-P", "-m", __name__, *arguments]
    if any(arguments[: len(words)] == words for words in _PLAIN):
        return ["docker", *arguments]
    offered = ", ".join(map(" ".join, (*_WITH_REMEDIES, *_PLAIN)))
    raise ToolError(f"in the container of `splitbrain linux`, docker has only the commands {offered}")


def main(arguments: Sequence[str]) -> None:
    with NamedTemporaryFile(buffering=0) as dockerfile:  # a second attempt could not read the input again
        dockerfile.write(sys.stdin.buffer.read())
        words = [f"--file={dockerfile.name}" if word == "--file=-" else word for word in arguments]
        try:
            sys.stdout.write(_docker_command.run(["docker", *words]) + "\n")
        except ToolError as problem:
            sys.exit(str(problem))


if __name__ == "__main__":
    main(sys.argv[1:])
