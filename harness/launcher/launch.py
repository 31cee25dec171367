"""The host's side of the launcher: starts a container, runs a command in it, and answers its requests."""

import os
import secrets
import shutil
import signal
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import replace
from pathlib import Path
from queue import Empty, SimpleQueue
from tempfile import NamedTemporaryFile, TemporaryFile
from typing import IO, TYPE_CHECKING

from splitbrain.harness.basics.errors import ClusterError, Unsupported
from splitbrain.harness.basics.invocation import GRANTED_VARIABLE, Needs
from splitbrain.harness.basics.process import uninterrupted
from splitbrain.harness.clusters.docker import engine
from splitbrain.harness.clusters.docker.engine import LABEL, UNIX_SCHEME
from splitbrain.harness.images import engines
from splitbrain.harness.images.engines import ToolError
from splitbrain.harness.launcher import container as launcher_container
from splitbrain.harness.launcher import messages
from splitbrain.harness.launcher.container import FOR_NAMESPACES, LABEL_VALUE, Project, bind_option, cluster_options
from splitbrain.harness.launcher.image import ensure_image
from splitbrain.harness.launcher.messages import Channel, Message
from splitbrain.harness.launcher.moving import MAY_MOVE
from splitbrain.harness.launcher.runner import PATIENCE_S, SIGNALS

if TYPE_CHECKING:
    from docker import APIClient


# One container, from its start to its removal.
#
# `docker run` connects the launcher to the keeper, and `docker exec` connects the user's streams to the command.

_CLEANUP_S = 4 * PATIENCE_S
"""More than the keeper waits for the command and for `splitbrain clean` together."""

_POLL_S = 0.2


@contextmanager
def started_session(
    options: Sequence[str], image: str, platform: str, keeper_arguments: Sequence[str]
) -> Iterator[Session]:
    """Yields a running container, and waits for its removal. Raises `ClusterError`."""
    name = f"splitbrain-linux-{secrets.token_hex(5)}"
    argv = ["docker", "run", "--rm", "--interactive", "--init", "--log-driver=none", f"--name={name}", *options]
    variables = {**os.environ, engines.PLATFORM_VARIABLE: platform}  # Docker before version 20.10 refuses --platform
    with TemporaryFile() as errors:
        keeper = subprocess.Popen(
            [*argv, image, *messages.program_command("keeper"), *keeper_arguments],
            env=variables,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=errors,
            start_new_session=True,  # Ctrl-C is for the command
        )
        assert keeper.stdin is not None and keeper.stdout is not None
        try:
            yield Session(name, Channel(keeper.stdout, keeper.stdin), errors)
        finally:
            with uninterrupted():
                with suppress(OSError):
                    keeper.stdin.close()
                with suppress(subprocess.TimeoutExpired):
                    keeper.wait(_CLEANUP_S)
                keeper.kill()


class Session:
    """The launcher's side of `messages`. `has_namespaces` is whether the user may create them in the container."""

    def __init__(self, name: str, channel: Channel, errors: IO[bytes]) -> None:
        self._name = name
        self._channel = channel
        self._errors = errors
        self._docker = HostDocker(channel)
        self._events: SimpleQueue[Message] = SimpleQueue()
        if (ready := channel.receive()) is None:
            raise self._failure("did not start")
        self._user: str = ready["user"]
        self.has_namespaces: bool = ready["has_namespaces"]

    def run(
        self, argv: Sequence[str], variables: Mapping[str, str], *, reads_input: bool, is_met: Callable[[Needs], bool]
    ) -> int:
        """Runs a command, and returns its exit status. `is_met` answers its announcements. Raises `ClusterError`."""
        umask = os.umask(0o077)
        os.umask(umask)
        threading.Thread(target=self._receive, daemon=True).start()
        streams = _stream_options(reads_input=reads_input)
        options = [*streams, f"--user={self._user}", f"--workdir={Path.cwd()}"]
        with self._queuing_signals():
            client = subprocess.Popen(
                ["docker", "exec", *options, self._name, *messages.program_command("runner")],
                env={**os.environ, "DOCKER_CLI_HINTS": "false"},
                start_new_session="--tty" not in streams,  # with --tty, it passes Ctrl-C on as a key
            )
            try:
                status = self._serve(client, {"argv": argv, "variables": variables, "umask": umask}, is_met)
            finally:
                self._docker.interrupt()
        client.wait()  # for the rest of the output
        return status

    def _serve(self, client: subprocess.Popen[bytes], order: Message, is_met: Callable[[Needs], bool]) -> int:
        runner = None
        while True:
            match event := self._next_event(client, has_started=runner is not None):
                case {"kind": "command"}:
                    runner = event["peer"]
                    self._channel.send({"peer": runner, **order})
                case {"kind": "signal"} if runner is None:
                    raise KeyboardInterrupt
                case {"kind": "signal"}:
                    self._channel.send({"peer": runner, "signal": event["signal"]})
                case {"kind": "needs"}:
                    needs = Needs(event["cluster"], frozenset(event["packages"]), frozenset(event["paths"]))
                    self._channel.send({"peer": event["peer"], "is_met": is_met(needs)})
                case {"kind": "exit"}:
                    return int(event["status"])
                case {"kind": "closed"} if event.get("peer", runner) == runner:
                    raise self._failure("ended before its command did")

    def _next_event(self, client: subprocess.Popen[bytes], *, has_started: bool) -> Message:
        # A command that has started may outlive `docker exec`, which ends when nobody reads its output.
        while has_started or client.poll() is None:
            with suppress(Empty):
                return self._events.get(timeout=_POLL_S)
        raise self._failure("could not start the command")

    def _receive(self) -> None:
        try:
            while message := self._channel.receive(content := TemporaryFile()):  # noqa: SIM115 - a thread closes it
                if message["kind"] == "docker":
                    threading.Thread(target=self._docker.answer, args=(message, content), daemon=True).start()
                else:
                    content.close()
                    self._events.put(message)
            content.close()
        finally:
            self._events.put({"kind": "closed"})

    @contextmanager
    def _queuing_signals(self) -> Iterator[None]:
        def queue(number: int, _frame: object) -> None:
            self._events.put({"kind": "signal", "signal": number})

        wanted = [number for number in SIGNALS if signal.getsignal(number) is not signal.SIG_IGN]  # as under nohup
        before = {number: signal.signal(number, queue) for number in wanted}
        try:
            yield
        finally:
            for number, handler in before.items():
                signal.signal(number, handler)

    def _failure(self, what: str) -> ClusterError:
        self._errors.seek(0)
        said = self._errors.read().decode(errors="replace").strip()
        if "source path does not exist" in said or "mounts denied" in said.lower():
            said += "\nshare that directory in the engine's settings, or work below your home directory"
        return ClusterError(f"the Linux container {what}" + (f": {said}" if said else ""))


def _stream_options(*, reads_input: bool) -> list[str]:
    """Returns the options of `docker exec`. A terminal merges the output streams, so it needs all three to be one."""
    if os.isatty(0) and not _is_in_foreground():
        return []
    if all(map(os.isatty, range(3))):
        return ["--interactive", "--tty"]
    return ["--interactive"] if reads_input else []


def _is_in_foreground() -> bool:
    try:
        return os.tcgetpgrp(0) == os.getpgrp()
    except OSError:
        return False


_INSTALL = (
    "a Linux container needs Docker Desktop, OrbStack or Colima "
    "(`brew install colima docker docker-buildx && colima start`), or Docker Engine on Linux; see docs/install.md"
)


def run(argv: Sequence[str], needs: Needs, say: Callable[[str], None]) -> int:
    """Runs a command in the current directory, and returns its exit status. `say` receives the progress.

    One of splitbrain's own commands starts again in another container if it turns out to need more. Raises
    `UsageError` or `ClusterError`.
    """
    project = Project.around(Path.cwd())
    needs |= Needs(packages=frozenset(project.packages))
    while True:  # the needs grow each time, and a command has only so many
        attempt = _Attempt(project, argv, needs, say)
        status = attempt.run()
        if attempt.wanted == needs:
            return status
        needs = attempt.wanted


class _Attempt:
    """One execution of a command. Afterwards, `wanted` has all the needs that it has announced."""

    def __init__(self, project: Project, argv: Sequence[str], needs: Needs, say: Callable[[str], None]) -> None:
        self.wanted = needs
        self._needs = needs
        self._project = project
        self._argv = argv
        self._say = say
        self._mounts = launcher_container.mounts(project, argv[1:], needs.paths)

    def run(self) -> int:
        with _engine() as client:
            info = client.info()
            image = ensure_image(client, info["Architecture"], self._project, self._needs.packages, self._say)
            options = cluster_options(self._needs.cluster, client, info)
        options += [bind_option(path.resolve(), path) for path in self._mounts]
        options += [f"--label={LABEL}={LABEL_VALUE}", f"--env={GRANTED_VARIABLE}={self._needs.cluster}"]
        to_hand_back = [*self._mounts, *launcher_container.outputs(self._argv[1:])] if sys.platform == "linux" else []
        arguments = list(map(str, (launcher_container.state_directory(), Path.home(), *to_hand_back)))
        platform = engines.platform_of(info["Architecture"])
        with started_session(options, image, platform, arguments) as container:
            if container.has_namespaces or FOR_NAMESPACES in options:
                return self._run_in(container)
        self._say("the engine's kernel restricts user namespaces, so the command runs as root with SYS_ADMIN")
        with started_session([*options, FOR_NAMESPACES], image, platform, arguments) as container:
            return self._run_in(container)

    def _run_in(self, container: Session) -> int:
        is_ours = self._argv[0] == "splitbrain"
        variables = launcher_container.variables(self._mounts) | ({MAY_MOVE: "1"} if is_ours else {})
        reads_input = not is_ours or any(word in ("-", "/dev/stdin") for word in self._argv)
        return container.run(self._argv, variables, reads_input=reads_input, is_met=self._is_met)

    def _is_met(self, needs: Needs) -> bool:
        if launcher_container.mounts(self._project, self._argv[1:], self._needs.paths | needs.paths) == self._mounts:
            needs = replace(needs, paths=frozenset())
        self.wanted |= needs
        return self.wanted == self._needs


@contextmanager
def _engine() -> Iterator[APIClient]:
    if shutil.which("docker") is None:
        raise Unsupported(f"docker is not installed: {_INSTALL}")
    if not engine.endpoint().startswith(UNIX_SCHEME):
        raise Unsupported(f"the Docker engine at {engine.endpoint()} cannot mount this machine's files: {_INSTALL}")
    with ExitStack() as stack:
        try:
            client = stack.enter_context(engine.connected())
        except ClusterError as problem:
            if isinstance(problem.__cause__, PermissionError):
                raise Unsupported(f"cannot use {engine.endpoint()}: join the group that owns this socket") from None
            raise Unsupported(f"no Docker engine is running at {engine.endpoint()}: {_INSTALL}") from None
        with engine.explained("preparing the Linux container"):
            yield client


# Runs the host's `docker` for the container's (`docker_relay`).
#
# As a program, runs a pull or build with its remedies, so that the launcher can end all attempts with one signal.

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
            sys.stdout.write(engines.run_with_remedies(["docker", *words]) + "\n")
        except ToolError as problem:
            sys.exit(str(problem))


if __name__ == "__main__":
    main(sys.argv[1:])
