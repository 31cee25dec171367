"""Selects the machines that execute a command's runs, and provides the worker pool for a Ray cluster."""

import html
import io
import os
import platform
import shutil
import signal
import socket
import sys
import tempfile
import zipfile
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import replace
from functools import cache, partial
from pathlib import Path, PurePosixPath
from types import TracebackType
from typing import Any, Self

from splitbrain.harness.basics import files, invocation
from splitbrain.harness.basics.errors import ClusterError, HarnessError, RecordingError, UsageError
from splitbrain.harness.basics.process import uninterrupted
from splitbrain.harness.batch import builds
from splitbrain.harness.batch.builds import Parts, parts_of
from splitbrain.harness.batch.failure_identity import JudgedRun
from splitbrain.harness.batch.judged_run import Job, execute
from splitbrain.harness.batch.pool import Done, Pool, WorkerDied, WorkerPool, local_processors
from splitbrain.harness.documents import reading
from splitbrain.harness.documents.run import RunDocument
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.plans.factories import make
from splitbrain.harness.plans.plan import Plan


def choose_pool(ray: str | None, jobs: int | None, plans: Sequence[Plan]) -> tuple[int, Callable[[int], Pool]]:
    """Returns the number of parallel runs and a factory for the worker pool.

    The number of parallel runs is `jobs`, and defaults to the CPU count. `ray` is the address of a Ray cluster. `plans`
    are examples of the plans that will run.

    Raises `UsageError` if the Ray cluster cannot execute these plans, and `ClusterError` if the Ray cluster is
    unreachable.
    """
    if ray is None:
        return jobs or local_processors(), WorkerPool
    if real := next((plan.cluster.name for plan in plans if plan.cluster.name != "sim"), None):
        raise UsageError(f"--ray is for simulated runs only: runs on the {real} cluster execute locally, one at a time")

    connect_to_ray(ray)
    parts = same_everywhere(plans)
    return jobs or ray_processors(), partial(RayPool, parts=parts)


# A worker pool that uses the CPUs of a Ray cluster.
#
# Ray assigns each run to a free CPU, and retries runs whose worker or machine was lost. The directory of a saved run is
# copied to the controller, and can then be used like the directory of a local run. Ray is an optional extra and is
# imported on first use.

REACH_S = 5.0
"""The timeout for connecting to the cluster's address."""

START_S = 120.0
"""The timeout for starting the first worker on a machine."""

REPEATS_MAX = 3
"""The number of retries for a run whose worker was lost. After the last retry, the run is reported as an error."""


def connect_to_ray(address: str) -> None:
    """Connects to the Ray cluster at `address`, given as `HOST:PORT` or as `auto` for the local cluster.

    `RayPool` disconnects on exit. Raises `UsageError` if Ray is not installed, and `ClusterError` if the cluster is
    unreachable.
    """
    if address != "auto":
        _reach(address)
    try:
        import ray
    except ImportError:
        raise UsageError("--ray needs Ray on every machine: pip install 'ray>=2.55'") from None
    os.environ.setdefault("RAY_USAGE_STATS_ENABLED", "0")
    with _own_signals():
        try:
            ray.init(address, log_to_driver=False, configure_logging=False)
        except (ray.exceptions.RayError, ConnectionError, RuntimeError, ValueError) as problem:
            why = problem.__cause__ or problem
            raise ClusterError(f"cannot join the Ray cluster at {address} from this machine: {why}") from problem


def _reach(address: str) -> None:
    host, _, port = address.rpartition(":")
    if not host or "/" in host or not port.isdecimal():
        raise UsageError(f"--ray {address}: expected the head node's HOST:PORT, such as 192.168.1.10:6379, or auto")
    try:
        socket.create_connection((host.strip("[]"), int(port)), REACH_S).close()
    except (OSError, OverflowError) as problem:
        raise ClusterError(f"cannot connect to a Ray cluster at {address}: {problem}") from None


@contextmanager
def _own_signals() -> Iterator[None]:
    """Restores the SIGTERM handler at the end of the block, because Ray installs its own handler."""
    before = signal.getsignal(signal.SIGTERM)
    try:
        yield
    finally:
        with suppress(ValueError):  # outside the main thread, Ray could not replace the handler either
            signal.signal(signal.SIGTERM, before)


def same_everywhere(plans: Sequence[Plan]) -> Parts:
    """Returns the fingerprints of the code and programs that the plans need.

    Raises `UsageError` if any machine has different fingerprints.
    """
    import ray
    from ray.util.scheduling_strategies import NodeAffinitySchedulingStrategy

    parts = parts_of((plan.target.name, make("targets", plan.target)) for plan in plans)
    ask = ray.remote(num_cpus=0, max_retries=REPEATS_MAX)(version_difference)
    machines = [node for node in ray.nodes() if node["Alive"] and node["Resources"].get("CPU")]
    places = [NodeAffinitySchedulingStrategy(node["NodeID"], soft=False) for node in machines]
    answers = [ask.options(scheduling_strategy=place).remote(parts, str(Path.cwd())) for place in places]
    for machine, answer in zip(machines, answers, strict=True):
        try:
            if why := ray.get(answer, timeout=START_S):
                raise VersionMismatch(why)
        except ray.exceptions.RayError as problem:
            raise ClusterError(
                f"{machine['NodeManagerHostname']} cannot run splitbrain: install it in Ray's Python environment "
                f"({_last_line(problem)})"
            ) from problem
    return parts


def _last_line(problem: Exception) -> str:
    return (str(problem).strip().splitlines() or [type(problem).__name__])[-1]


def ray_processors() -> int:
    """Returns the number of runs that the cluster can execute in parallel."""
    import ray

    return max(int(ray.cluster_resources().get("CPU", 0)), 1)


class RayPool(Pool):
    """A worker pool on a Ray cluster. The only task that it can execute is `judged_run.execute`.

    Before creating the pool, call `connect_to_ray`, and get the fingerprints from `same_everywhere`.
    """

    def __init__(self, count: int, parts: Parts) -> None:
        super().__init__(count)
        self._parts = parts
        self._running: dict[Any, tuple[Any, Plan, Path]] = {}

    def __enter__(self) -> Self:
        import ray

        self._ray = ray
        self._run = ray.remote(num_cpus=1, max_retries=REPEATS_MAX, retry_exceptions=[WorkerDied])(run_on_ray_worker)
        return self

    def __exit__(
        self, _type: type[BaseException] | None, _value: BaseException | None, _tb: TracebackType | None
    ) -> None:
        # Ray stops the workers and runs of a driver that disconnects. `ray.cancel` is avoided because it crashes this
        # process if the run finishes at the same moment.
        with uninterrupted():
            self._running.clear()
            self._ray.shutdown()

    @property
    def tags(self) -> list[Any]:
        return [tag for tag, _, _ in self._running.values()]

    def begin(self, tag: Any, function: Callable[..., Any], *args: Any) -> None:
        """Submits a run to the cluster. `args` are those of `execute`. Other machines get no cache of recordings."""
        job, runs_root, cpu_limit_s = args
        running = self._run.remote(self._parts, str(Path.cwd()), replace(job, is_measuring=False), cpu_limit_s)
        self._running[running] = tag, job.plan, runs_root

    def done(self, timeout_s: float | None = None) -> Iterator[Done]:
        """Waits up to `timeout_s` for a run to finish, and yields the run's result.

        Raises `UsageError` if a machine with different software versions has joined the cluster.
        """
        for ended in self._ray.wait(list(self._running), timeout=timeout_s)[0]:
            tag, plan, runs_root = self._running.pop(ended)
            done = self._result(ended)
            if isinstance(done.failure, VersionMismatch):
                raise done.failure
            if done.result is not None:
                found, packed = done.result
                done = replace(done, result=_with_local_folder(found, packed, plan, runs_root))
            yield replace(done, tag=tag)

    def _result(self, ended: Any) -> Done:
        try:
            done: Done = self._ray.get(ended)
            return done
        except self._ray.exceptions.RayError as problem:
            why = getattr(problem, "cause", None) or problem
            return Done(
                None,
                failure=WorkerDied(f"the worker was lost {REPEATS_MAX + 1} times; last error: {_last_line(why)}"),
            )


def _with_local_folder(found: JudgedRun, packed: bytes, plan: Plan, runs_root: Path) -> JudgedRun:
    """Unpacks the run's directory on this machine, and returns the run with the new path."""
    if not packed:
        return found
    folder = RunFolder.create(runs_root, plan.target.name, plan.seed)
    unpack_run(packed, folder.path)
    invocation.store_origin(folder.path)
    _rename(folder, found.folder)
    return replace(found, folder=str(folder.path))


def _rename(folder: RunFolder, former: str) -> None:
    """Replaces the remote path `former` with the local path in a run's verdict file and report."""
    if folder.verdict.exists():
        verdict = reading.read(RunDocument, folder.verdict)
        folder.write_verdict({**verdict, "run": str(folder.path)})
    if folder.report.exists():
        report = folder.report.read_text(encoding="utf-8")
        files.write(folder.report, report.replace(html.escape(former), html.escape(str(folder.path))))


# The worker side of `harness.batch.machines`.
#
# Each run executes in a child process that is started like a local worker. Ray's own processes have different
# environment variables, threads and signal handlers. Those differences could change the result of a run. The child
# process is reused across runs, and exits with the Ray worker.


class VersionMismatch(UsageError):
    """The error for a Ray machine whose software versions differ from the controller's."""


def version_difference(theirs: Parts, folder: str) -> str:
    """Compares this machine's software versions with the controller's. Describes the first mismatch, or returns "".

    `folder` is the controller's working directory. If this machine has the same directory, modules are also looked up
    there.
    """
    if folder not in sys.path:
        sys.path.append(folder)
    return builds.fingerprint_difference(theirs, platform.node())


def run_on_ray_worker(theirs: Parts, folder: str, job: Job, cpu_limit_s: float) -> Done:
    """Executes a run, and returns the run's result and an archive of the run directory.

    Raises `WorkerDied` if the child process exited, so that Ray retries the run.
    """
    if why := version_difference(theirs, folder):
        return Done(None, failure=VersionMismatch(why))
    workers = _workers()
    # Each run has its own directory. Ray kills idle workers without notice, which would leak a longer-lived one.
    with tempfile.TemporaryDirectory(prefix="splitbrain-ray-", ignore_cleanup_errors=True) as home:
        try:
            workers.begin(None, _run_in, home, job, cpu_limit_s)
            while workers.busy:  # `done` also returns after a progress report
                ended = list(workers.done())
        except BaseException:
            workers.__exit__(None, None, None)
            _workers.cache_clear()
            raise
    [done] = ended
    if isinstance(done.failure, WorkerDied):
        raise done.failure
    return done


@cache
def _workers() -> WorkerPool:
    return WorkerPool(1, temporary_folder=False).__enter__()


def _run_in(home: str, job: Job, cpu_limit_s: float) -> tuple[JudgedRun, bytes]:
    """Executes a job in the child process, with all files in `home`. The archive is empty if the run is not saved."""
    os.environ["TMPDIR"] = tempfile.tempdir = home
    try:
        run = execute(job, Path(home, "runs"), cpu_limit_s)
        return run, pack_run(Path(run.folder)) if run.folder else b""
    finally:
        shutil.rmtree(home, ignore_errors=True)  # the parent may have been killed


# Archives of run directories, for transfer between machines.

ARCHIVE_BYTES_MAX = 256 << 20
"""The limit on the total size of a run's files."""


def pack_run(folder: Path) -> bytes:
    """Returns a ZIP archive of a directory. Adds the smallest files first, up to a total size of
    `ARCHIVE_BYTES_MAX`."""
    files = sorted(
        (path.stat().st_size, path) for path in folder.rglob("*") if path.is_file() and not path.is_symlink()
    )
    packed, left = io.BytesIO(), ARCHIVE_BYTES_MAX
    with zipfile.ZipFile(packed, "w", zipfile.ZIP_DEFLATED) as archive:
        for size, path in files:
            left -= size
            if left < 0:
                break
            archive.writestr(path.relative_to(folder).as_posix(), path.read_bytes())
    return packed.getvalue()


def unpack_run(packed: bytes, folder: Path) -> None:
    """Extracts an archive into `folder`. Never writes outside `folder`.

    Raises `HarnessError` for an invalid archive, and `RecordingError` if writing fails.
    """
    try:
        with zipfile.ZipFile(io.BytesIO(packed)) as archive:
            if sum(member.file_size for member in archive.infolist()) > ARCHIVE_BYTES_MAX:
                raise HarnessError(f"the run archive is larger than {ARCHIVE_BYTES_MAX >> 20} MB")
            for member in archive.infolist():
                path = _below(folder, member.filename)
                path.parent.mkdir(parents=True, exist_ok=True)
                path.write_bytes(archive.read(member))
    except zipfile.BadZipFile as problem:
        raise HarnessError(f"cannot unpack the run archive: {problem}") from problem
    except OSError as problem:
        raise RecordingError(f"cannot extract the run archive to {folder}: {problem.strerror}") from problem


def _below(folder: Path, name: str) -> Path:
    parts = PurePosixPath(name).parts
    if not parts or name.startswith("/") or ".." in parts or "\0" in name:
        raise HarnessError(f"the run archive has a path outside its directory: {name!r}")
    return folder.joinpath(*parts)
