"""Executes independent tasks in a pool of worker processes, which exit when the controlling process exits.

`concurrent.futures` has three problems. One dead worker breaks the whole pool, and the lost task is not identified.
An interrupt waits for all queued tasks. Workers wait forever if the controller is killed. In this pool, each worker
receives one task at a time over its own socket.

- If a worker dies, the closed socket identifies the lost task, and a new worker is started.
- If the controller dies, the worker detects the closed socket even during a task. The worker interrupts the task as
  Ctrl-C would, so that a run destroys its cluster. The worker then removes the pool's temporary directory and exits.
- At the end of a budget, the controller asks a worker to stop. The worker interrupts its task in the same way, unless
  the task is in a preparation that others will reuse, or has a result that must not be lost.
- Each worker has its own session, so Ctrl-C reaches only the controller.

Workers are spawned, not forked, because a forked child would inherit the state of the Rust core's threads. Hash
randomization is disabled in workers, so simulated runs depend only on their plans.
"""

import logging
import os
import pickle
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
import traceback
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import dataclass, field, replace
from multiprocessing.connection import Connection, wait
from queue import SimpleQueue
from socket import socketpair
from types import TracebackType
from typing import Any, NoReturn, Self, cast

from splitbrain.harness.basics import invocation, process
from splitbrain.harness.basics.errors import HarnessError
from splitbrain.harness.basics.process import collect_rarely, repeat_lost_interrupts, uninterrupted
from splitbrain.harness.basics.procfs import signal_name

_log = logging.getLogger("splitbrain")

CLEANUP_S = 60.0
"""An interrupted worker has this long to destroy its cluster. After that, the worker exits anyway."""

GRACE_S = 2.0
"""The extra time that a worker gets to exit after the cleanup timeout. The controller then kills the worker."""

_WAKE, _WAKE_INTERVAL_S = signal.SIGURG, 0.5
"""A signal without an effect of its own, and how often an interrupted worker gets it.

Python misses a SIGINT that arrives just before a blocking system call, until another signal ends that call. A second
SIGINT would interrupt the cleanup instead.
"""

_STOP = b"stop"
"""The message that asks a worker to give up its task."""

_SPARED_POLL_S = 0.05
"""How often a worker that is to stop checks whether its task is still spared."""


def local_processors() -> int:
    """Returns the number of CPUs that this process may use. On macOS, returns the total number."""
    return len(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else os.cpu_count() or 1


class WorkerDied(HarnessError):
    """The error for a worker process that exited during a task. The message gives the exit code or signal."""


@dataclass(frozen=True, slots=True)
class Done:
    """A finished task. A successful task has a `result`. A failed task has a `failure` and the worker's `traceback`.

    A task that `is_stopped` has neither. `steps` are the preparations that the task has made for others too.
    """

    tag: Any
    result: Any = None
    failure: Exception | None = None
    traceback: str = ""
    steps: invocation.FinishedStep = field(default_factory=invocation.FinishedStep)
    is_stopped: bool = False


@dataclass(frozen=True, slots=True)
class _Progress:
    tag: Any
    what: Any


class Pool(ABC):
    """A context manager that runs up to `count` tasks at a time. Leaving the block stops the tasks in progress."""

    reports_cpu_time = False
    """Whether the pool counts the CPU time of its workers. Otherwise, only the results state it."""
    sees_cpu_time = False
    """Whether `running_cpu_s` knows the CPU time of the tasks in progress."""

    def __init__(self, count: int) -> None:
        self.count = count
        self.hear: Callable[[Any, Any], object] = lambda tag, news: None
        """A callback of `done`. It gets the tag of a task, and what that task has passed to `tell`."""

    @abstractmethod
    def __enter__(self) -> Self: ...

    @abstractmethod
    def __exit__(
        self, _type: type[BaseException] | None, _value: BaseException | None, _tb: TracebackType | None
    ) -> None: ...

    @property
    @abstractmethod
    def tags(self) -> list[Any]:
        """The tags of the tasks in progress."""

    @abstractmethod
    def begin(self, tag: Any, function: Callable[..., Any], *args: Any) -> None:
        """Starts a task on a `free` worker. `function` must be module-level, with picklable arguments and result."""

    @abstractmethod
    def done(self, timeout_s: float | None = None) -> Iterator[Done]:
        """Waits up to `timeout_s` for an event, and yields the finished tasks."""

    def running_cpu_s(self) -> float:
        """Returns the CPU time that the tasks in progress have used so far, as far as it is known."""
        return 0.0

    @property
    def busy(self) -> int:
        return len(self.tags)

    @property
    def free(self) -> int:
        """The number of additional tasks that can start now."""
        return self.count - self.busy

    def stop(self) -> None:
        """Asks the tasks in progress to stop. They still appear in `done`, some of them with their results."""
        _log.warning("note: the budget is used up; waiting for runs that cannot be stopped")


class WorkerPool(Pool):
    """A pool of up to `count` local processes, each running one task at a time.

    Exiting the context interrupts the workers and gives the workers `CLEANUP_S` seconds to clean up. No process or
    temporary file remains afterwards. If `temporary_folder` is false, workers get no `TMPDIR` of their own, and tasks
    must remove their temporary files. If `shares_path` is false, workers search for modules as a new command would, not
    where this process does.
    """

    reports_cpu_time = True
    sees_cpu_time = sys.platform == "linux"

    def __init__(self, count: int, *, temporary_folder: bool = True, shares_path: bool = True) -> None:
        super().__init__(count)
        self._workers: list[_Worker] = []
        self._wants_folder = temporary_folder
        self._shares_path = shares_path
        self._folder: str | None = None

    def __enter__(self) -> Self:
        if self._wants_folder:
            self._folder = tempfile.mkdtemp(prefix="splitbrain-workers-")
        return self

    def __exit__(
        self, _type: type[BaseException] | None, _value: BaseException | None, _tb: TracebackType | None
    ) -> None:
        with uninterrupted():
            deadline = time.monotonic() + CLEANUP_S + GRACE_S
            for worker in self._workers:
                worker.connection.close()
            for worker in self._workers:
                worker.end(deadline - time.monotonic())
            self._workers.clear()
            _remove(self._folder)
            self._folder = None

    @property
    def tags(self) -> list[Any]:
        return [worker.tag for worker in self._workers if worker.busy]

    def begin(self, tag: Any, function: Callable[..., Any], *args: Any) -> None:
        worker = next((worker for worker in self._workers if not worker.busy), None)
        if worker is None:
            worker = _Worker(self._folder, shares_path=self._shares_path)
            self._workers.append(worker)
        worker.begin(tag, function, args)

    def done(self, timeout_s: float | None = None) -> Iterator[Done]:
        """Waits up to `timeout_s` for a task to finish or report progress, and yields the finished tasks."""
        ready = wait([worker.connection for worker in self._workers if worker.busy], timeout_s)
        for worker in [worker for worker in self._workers if worker.connection in ready]:
            message = worker.receive()
            if not isinstance(message, Done):
                self.hear(message.tag, message.what)
                continue
            if isinstance(message.failure, WorkerDied) or message.is_stopped:
                self._workers.remove(worker)
            yield message

    def stop(self) -> None:
        for worker in self._workers:
            worker.stop()

    def running_cpu_s(self) -> float:
        if not self.sees_cpu_time:
            return 0.0
        reported_s = sum(worker.reported_s for worker in self._workers)
        return max(process.process_trees_cpu_s([worker.pid for worker in self._workers]) - reported_s, 0)


class LastingPool(WorkerPool):
    """A pool whose workers outlast a `with` block that leaves them idle, until `close` is called.

    Starting a worker costs as much as a short run. The workers keep the directory and the variables of their start.
    """

    def __enter__(self) -> Self:
        return self if self._folder else super().__enter__()

    def __exit__(
        self, _type: type[BaseException] | None, _value: BaseException | None, _tb: TracebackType | None
    ) -> None:
        if self.busy:
            self.close()

    def close(self) -> None:
        super().__exit__(None, None, None)


class _Worker:
    def __init__(self, folder: str | None, *, shares_path: bool) -> None:
        ours, theirs = socketpair()
        with theirs:
            number = theirs.fileno()
            # The path is not passed in PYTHONPATH, which the programs under test would inherit in a worker only.
            path = [entry or os.curdir for entry in sys.path]
            prelude = f"import sys; sys.path[:] = {path!a}; " if shares_path else ""
            code = f"{prelude}from {__name__} import serve; serve{number, folder}"
            env = {**os.environ, "PYTHONHASHSEED": "0"}
            if folder:
                env["TMPDIR"] = folder
            self._process = _start_python(code, number, env)
        self.connection = Connection(ours.detach())
        self.busy = False
        self.tag: Any = None
        self.pid = self._process.pid
        self.reported_s = 0.0
        self._is_stopping = False

    def begin(self, tag: Any, function: Callable[..., Any], args: tuple[Any, ...]) -> None:
        """Sends a task to the worker. A dead worker is not detected until `receive` is called."""
        self.tag, self.busy, self._is_stopping = tag, True, False
        with suppress(OSError):
            self.connection.send((function, args))

    def stop(self) -> None:
        if self.busy and not self._is_stopping:
            self._is_stopping = True
            with suppress(OSError):
                self.connection.send_bytes(_STOP)

    def receive(self) -> Done | _Progress:
        """Waits for the worker's next message, which is a progress value or the task's result."""
        try:
            message = self.connection.recv()
        except EOFError, OSError:
            self.busy = False
            self.connection.close()
            code = self._reap()
            return (
                Done(self.tag, is_stopped=True) if self._is_stopping else Done(self.tag, failure=WorkerDied(_end(code)))
            )
        if isinstance(message, _Progress):
            return _Progress(self.tag, message.what)
        self.busy = False
        answer, used_s = cast("tuple[Done, float]", message)
        self._report(used_s)
        if answer.is_stopped:
            self.connection.close()
            self.end(GRACE_S)
        return replace(answer, tag=self.tag)

    def end(self, patience_s: float) -> None:
        """Waits up to `patience_s` for the worker to exit, then kills it. The caller must close the socket first."""
        try:
            self._reap(max(patience_s, 0.1))
        except subprocess.TimeoutExpired:
            self._process.kill()
            self._reap()

    def _reap(self, timeout_s: float | None = None) -> int:
        """Waits for the process, and returns its exit code. The kernel then counts its CPU time for this process."""
        code = self._process.wait(timeout_s)
        self._report(0.0)
        return code

    def _report(self, used_s: float) -> None:
        process.report_worker_cpu(used_s - self.reported_s)
        self.reported_s = used_s


def _start_python(code: str, descriptor: int, env: dict[str, str]) -> subprocess.Popen[bytes]:
    """Starts a worker's process. Its stdout goes to stderr, so that it cannot mix with the command's output."""
    command = [sys.executable, "-P", "-c", code]
    return subprocess.Popen(
        command, stdin=subprocess.DEVNULL, stdout=2, pass_fds=[descriptor], start_new_session=True, env=env
    )


def _remove(folder: str | None) -> None:
    """Removes the pool's temporary directory. Does nothing if `folder` is None."""
    if folder:
        shutil.rmtree(folder, ignore_errors=True)


def _end(code: int) -> str:
    if code >= 0:
        return f"the worker exited with code {code}"
    return f"the worker was killed by {signal_name(-code)}"


# The worker side


@dataclass(slots=True)
class _State:
    """What the two threads of a worker know of each other."""

    is_busy: bool = False
    is_spared: bool = False
    is_stopping: bool = False
    lock: threading.Lock = field(default_factory=threading.Lock)
    connection: Connection | None = None


_state = _State()


def spare_task() -> None:
    """Declares that the task of this worker has a result that must not be lost. No budget stops the task any more."""
    _state.is_spared = True


def tell(news: object) -> None:
    """Sends the progress of this worker's task to `Pool.hear`."""
    if _state.connection:
        _state.connection.send(_Progress(None, news))


def serve(number: int, folder: str | None) -> NoReturn:
    """Executes tasks received on the socket with file descriptor `number`, and exits when the socket closes."""
    logging.disable(logging.WARNING)  # warnings from hundreds of tasks would be noise
    signal.signal(signal.SIGINT, signal.default_int_handler)
    signal.signal(signal.SIGTERM, signal.SIG_IGN)
    signal.signal(_WAKE, lambda _number, _frame: None)
    signal.pthread_sigmask(signal.SIG_UNBLOCK, {signal.SIGINT})  # the mask is inherited, and Ray blocks SIGINT
    repeat_lost_interrupts()
    collect_rarely()
    connection = _state.connection = Connection(number)
    calls: SimpleQueue[bytes] = SimpleQueue()
    try:
        threading.Thread(target=_listen, args=(connection, calls, folder), daemon=True).start()
        while True:
            answer = _answer(calls.get())
            with _state.lock:
                if _state.is_stopping:
                    signal.pause()  # the interrupt is on its way, and must not arrive during the exit
                    raise KeyboardInterrupt
                _state.is_busy = _state.is_spared = False
            connection.send((answer, process.total_cpu_s()))
    except KeyboardInterrupt, OSError:
        _exit(connection, folder)


def _answer(call: bytes) -> Done:
    try:
        function, args = pickle.loads(call)
        result = function(*args)
    except Exception as failure:
        return Done(
            None, None, failure, "".join(traceback.format_exception(failure)).rstrip(), invocation.finished_steps()
        )
    return Done(None, result, steps=invocation.finished_steps())


def _listen(connection: Connection, calls: SimpleQueue[bytes], folder: str | None) -> None:
    with suppress(EOFError, OSError):
        while not _state.is_stopping:
            if (message := connection.recv_bytes()) == _STOP:
                _decide_on_stop(connection)
            else:
                _state.is_busy = True
                calls.put(message)
    # Signal the main thread directly, because a signal to another thread would not interrupt its system call.
    main_thread = threading.main_thread().ident or 0
    signal.pthread_kill(main_thread, signal.SIGINT)
    deadline = time.monotonic() + CLEANUP_S
    while (left_s := deadline - time.monotonic()) > 0:
        time.sleep(min(left_s, _WAKE_INTERVAL_S))
        signal.pthread_kill(main_thread, _WAKE)
    _exit(connection, folder)


def _decide_on_stop(connection: Connection) -> None:
    """Sets `is_stopping` as soon as the task may be stopped. Returns without it if the task or the controller ends."""
    while _state.is_busy and not connection.poll(_SPARED_POLL_S):
        with _state.lock:
            if _state.is_busy and not (_state.is_spared or invocation.current_step()):
                _state.is_stopping = True
                return


def _exit(connection: Connection, folder: str | None) -> NoReturn:
    """Ends the worker. One that was stopped leaves the directory to the others, unless the controller is gone."""
    try:
        if _state.is_stopping and not connection.poll():
            connection.send((Done(None, steps=invocation.finished_steps(), is_stopped=True), process.total_cpu_s()))
        else:
            _remove(folder)
    finally:
        os._exit(1)  # cleanup is complete, so skip the traceback and interpreter shutdown
