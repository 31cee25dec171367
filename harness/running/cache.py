"""The simulation cache, which keeps the results of probes, first starts and measuring runs.

A simulation of programs is a function of what it is given, and of the host's files that it looks up. The first part
is known beforehand, and is its key. The second is known only afterwards, so each entry lists its dependencies
(`host_files`), as in the direct mode of ccache. A digest of the target's directory would be simpler, but would miss
libraries and the programs on the PATH, and would change with every unrelated file.
"""

import fcntl
import functools
import hashlib
import json
import logging
import os
import re
import resource
import shutil
import stat
import struct
import sys
import tempfile
import time
import zlib
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import ExitStack, closing, contextmanager, suppress
from contextvars import ContextVar
from dataclasses import dataclass, replace
from itertools import chain, count
from math import ceil
from pathlib import Path
from typing import IO, Any, NamedTuple

from splitbrain import __version__
from splitbrain.harness.basics import arch, invocation
from splitbrain.harness.basics import files as basics_files
from splitbrain.harness.basics.errors import ClusterError, RecordingError, UsageError
from splitbrain.harness.basics.units import size_bytes
from splitbrain.harness.clusters.programs import supervisor
from splitbrain.harness.clusters.programs.configuration import View
from splitbrain.harness.plans import targets
from splitbrain.harness.plans.experiment import Experiment
from splitbrain.harness.plans.inputs import describe_machine, is_below
from splitbrain.harness.plans.plan import Plan, PluginSpec
from splitbrain.harness.plans.targets import ISOLATION
from splitbrain.harness.running import inner_harness
from splitbrain.harness.running.host_files import Listing, dependencies_of, digest_of, state_of, unsteady_paths

# A copy of directory trees in a file without a name, which disappears with the process however it ends.

_PART_BYTES = 1 << 20


class _Entry(NamedTuple):
    """A file of any type. The contents of a regular file are at `offset` in the copy."""

    path: str
    mode: int
    size: int
    device: int
    time_ns: int
    attributes: dict[str, str]
    link: str | None
    offset: int


class DiskCopy:
    """The directories or files `trees` below `home`, with their modes and extended attributes.

    Files that changed after `began_ns` lose their modification time, which would differ each time they are made. Hard
    links become separate files, as every file that exists before a simulation appears to be. The methods raise OSError.
    """

    def __init__(self, home: Path, trees: Sequence[Path], began_ns: int) -> None:
        trees = [tree for tree in trees if not any(other in tree.parents for other in trees)]
        self._trees = [str(tree.relative_to(home)) for tree in trees]
        self._began_ns = began_ns
        self._contents = tempfile.TemporaryFile(dir=home)  # noqa: SIM115
        self._entries = [self._read(home, path) for tree in trees for path in walk(tree)]
        self._contents.flush()

    @classmethod
    def from_parts(cls, home: Path, parts: Iterator[bytes]) -> DiskCopy:
        """Reads all that `to_parts` has yielded. The copy is kept on the file system of `home`."""
        copy = cls(home, (), 0)
        with ExitStack() as on_error:
            on_error.callback(copy.close)
            copy._trees, entries = json.loads(next(parts))
            copy._entries = [_Entry(*entry) for entry in entries]
            copy._contents.writelines(parts)
            copy._contents.flush()
            on_error.pop_all()
        return copy

    def to_parts(self) -> Iterator[bytes]:
        yield json.dumps([self._trees, self._entries]).encode()
        self._contents.seek(0)
        while part := self._contents.read(_PART_BYTES):
            yield part

    def close(self) -> None:
        self._contents.close()

    def restore(self, home: Path) -> None:
        """Replaces the trees below `home`, which no node may have touched yet."""
        for tree in self._trees:
            if (home / tree).is_dir():
                shutil.rmtree(home / tree)
        for entry in self._entries:
            self._write(home / entry.path, entry)
        for entry in reversed(self._entries):  # a directory must stay writable until it is complete
            if entry.link is None:
                (home / entry.path).chmod(stat.S_IMODE(entry.mode))
            os.utime(home / entry.path, ns=(entry.time_ns, entry.time_ns), follow_symlinks=False)

    def _read(self, home: Path, path: Path) -> _Entry:
        status, offset = path.lstat(), self._contents.tell()
        if stat.S_ISREG(status.st_mode):
            with path.open("rb") as file:
                shutil.copyfileobj(file, self._contents)
        return _Entry(
            path=str(path.relative_to(home)),
            mode=status.st_mode,
            size=status.st_size,
            device=status.st_rdev,
            time_ns=status.st_mtime_ns if status.st_mtime_ns < self._began_ns else 0,
            attributes=_attributes_of(path),
            link=str(path.readlink()) if stat.S_ISLNK(status.st_mode) else None,
            offset=offset,
        )

    def _write(self, path: Path, entry: _Entry) -> None:
        if entry.link is not None:
            path.symlink_to(entry.link)
        elif stat.S_ISDIR(entry.mode):
            path.mkdir()
        elif stat.S_ISREG(entry.mode):
            with path.open("xb") as file:
                offset, end = entry.offset, entry.offset + entry.size
                while sent := os.sendfile(file.fileno(), self._contents.fileno(), offset, end - offset):
                    offset += sent
        else:  # a socket, a pipe, or the device with which an overlay marks a removed file
            os.mknod(path, entry.mode, entry.device)
        for name, value in entry.attributes.items():
            os.setxattr(path, name, bytes.fromhex(value), follow_symlinks=False)


def _attributes_of(path: Path) -> dict[str, str]:
    """Returns the extended attributes that programs, overlays and the simulator set, with values in hexadecimal."""
    names = [name for name in os.listxattr(path, follow_symlinks=False) if name.startswith(("user.", "trusted."))]
    return {name: os.getxattr(path, name, follow_symlinks=False).hex() for name in names}


def walk(tree: Path) -> Iterator[Path]:
    """Yields a directory and all that it contains, parents first. Follows no symbolic link."""
    waiting = [tree]
    while waiting:
        yield (path := waiting.pop())
        waiting += path.iterdir() if stat.S_ISDIR(path.lstat().st_mode) else ()


# Computes the digest of all that a simulation is given before it starts.


@dataclass(frozen=True, slots=True)
class Simulation:
    """A simulation that is laid out in the directory `home`. `configuration` is the supervisor's."""

    experiment: Experiment
    home: Path
    configuration: Mapping[str, Any]

    def node_files(self, *, with_read_only: bool) -> list[Path]:
        """Returns the nodes' disks, writable layers and mounts within `home`, except for their logs."""
        paths = set()
        for node in self.configuration["nodes"]:
            mounts = (mount for mount in node.get("mounts", ()) if with_read_only or not mount.get("read_only"))
            paths |= {Path(mount["from"]) for mount in mounts if "from" in mount}
            paths |= {Path(node["image"]["upper"])} if "image" in node else set()
            paths |= set() if node.get("harness") else {self.home / node["name"]}
        own = (path for path in paths if path.is_relative_to(self.home) and not path.is_relative_to(self.home / "logs"))
        return sorted(path for path in own if path.exists())


def key_of(simulation: Simulation) -> bytes:
    """Returns the digest. It covers secrets, so it must not be stored. Raises OSError."""
    digest = hashlib.sha256()
    for part in _given(simulation):
        text = json.dumps(part, default=repr)
        if supervisor.machine_support().isolated:  # nodes do not see which of the numbered directories a simulation has
            text = text.replace(json.dumps(str(simulation.home))[1:-1], "\0")
        digest.update(text.encode())
    return digest.digest()


def _given(simulation: Simulation) -> Iterator[object]:
    # The location of this file tells two installations apart. Their code is among the dependencies.
    yield __file__, __version__, sys.executable, sys.version
    yield arch.HOST_NAME, describe_machine(), supervisor.machine_support(), os.getuid(), os.getgid()
    yield _inherited()
    # A campaign gives each run what is left of its budget, and a cached result needs none of it.
    yield simulation.experiment.plan.model_dump(exclude={"quotas": {"cpu"}})
    yield sorted(simulation.experiment.confidential.values.items())
    yield simulation.configuration, View.load(simulation.home)
    for tree in simulation.node_files(with_read_only=True):
        for path in sorted(walk(tree)):
            yield str(path), state_of(path, path.lstat(), _hash)


def _inherited() -> tuple[object, ...]:
    """Returns what programs inherit from the user's shell. The supervisor cannot raise a hard limit."""
    kept = (resource.RLIMIT_AS, resource.RLIMIT_CPU, resource.RLIMIT_DATA, resource.RLIMIT_FSIZE)
    hard_limits = [resource.getrlimit(limit)[1] for limit in (resource.RLIMIT_NOFILE, resource.RLIMIT_STACK)]
    return os.getpriority(os.PRIO_PROCESS, 0), list(map(resource.getrlimit, kept)), hard_limits


def _hash(path: Path) -> str:
    """Hashes a file that ends with the simulation, and whose hash is therefore not worth caching."""
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()


# Reads and writes the cache's entry for one simulation. No defect of the cache is an error.
#
# An entry has two sections. The list of the dependencies is sealed with the simulation's key. The result is sealed with
# that key and the states of the dependencies, so an outdated result cannot even be decrypted.

Supervise = Callable[[Simulation], dict[str, Any]]
"""Executes a simulation, and returns the supervisor's report."""

_log = logging.getLogger("splitbrain")


@dataclass(frozen=True, slots=True)
class Result:
    """The supervisor's report on a simulation, and the files that it has left. The receiver closes `files`."""

    report: dict[str, Any]
    files: DiskCopy


@dataclass(frozen=True, slots=True)
class _Draft:
    """The parts of an entry as they were when its simulation ended."""

    dependencies: bytes
    states: bytes
    report: bytes


class Entry:
    """The place in the cache of a simulation that has not started yet. Raises `UsageError` for an invalid setting."""

    def __init__(self, simulation: Simulation) -> None:
        self._simulation = simulation
        self._draft: _Draft | None = None
        self.is_stored = False
        """Whether the result was found in the cache, or has been added to it."""
        self._key = b""
        with suppress(OSError):  # without a key, the cache is not used
            self._key = key_of(simulation) if bytes_max() else b""

    def find(self, stack: ExitStack) -> Result | None:
        """Returns the cached result. If there is none, other processes wait for this one until `stack` is closed."""
        if not self._key:
            return None
        if result := self._read():
            return result
        stack.enter_context(claimed_entry(Seal(self._key).name))
        return self._read()

    def simulate(self, supervise: Supervise) -> dict[str, Any]:
        """Executes the simulation, notes its dependencies, and returns its report."""
        if not self._key:
            return supervise(self._simulation)
        began_ns = time.time_ns()
        configuration = {**self._simulation.configuration, "lookups": True}
        report = supervise(replace(self._simulation, configuration=configuration))
        lookups = report.pop("lookups")
        if lookups is not None and not report["foreign_changes"]:
            with suppress(OSError):  # a dependency is being removed
                self._draft = self._draft_of(report, lookups, began_ns)
        return report

    def save(self, files: DiskCopy) -> None:
        """Stores the result of `simulate`, if all of its dependencies are known."""
        if (draft := self._draft) is None:
            return
        outer, inner = Seal(self._key), Seal(self._key + draft.states)
        result = chain([draft.report], files.to_parts())
        try:
            self.is_stored = write_entry(outer.name, chain(outer.sealed([draft.dependencies]), inner.sealed(result)))
        except OSError as problem:
            _log.debug("the simulation was not cached: %s", problem)

    def _draft_of(self, report: Mapping[str, Any], lookups: Mapping[str, Any], began_ns: int) -> _Draft | None:
        home = self._simulation.home
        own = [str(home), str((home / inner_harness.RUN).resolve())]
        dependencies = dependencies_of(self._simulation.configuration["nodes"], lookups, own)
        states = digest_of(dependencies)
        if path := next(unsteady_paths(dependencies, began_ns), None):
            _log.debug("the simulation was not cached: %s may have changed meanwhile", path)
            return None
        # A later run would take the files of this one for its inputs.
        paths = {
            node: {path: usage for path, usage in used.items() if not is_below(path, own)}
            for node, used in report["paths"].items()
        }
        return _Draft(json.dumps(dependencies).encode(), states, json.dumps({**report, "paths": paths}).encode())

    def _read(self) -> Result | None:
        outer = Seal(self._key)
        try:
            with open_entry(outer.name) as file:
                [listed] = outer.opened(file)
                dependencies = {path: Listing(listing) for path, listing in json.loads(listed).items()}
                parts = Seal(self._key + digest_of(dependencies)).opened(file)
                result = Result(json.loads(next(parts)), DiskCopy.from_parts(self._simulation.home, parts))
        except (OSError, ValueError) as problem:
            _log.debug("the simulation is not in the cache: %s", problem)
            return None
        self.is_stored = True
        return result


# The directory of the simulation cache, which has one file for each entry.
#
# A file gets its name only once it is complete, and never changes, so readers need no lock.

DIRECTORY_VARIABLE = "SPLITBRAIN_SIM_CACHE"
SIZE_VARIABLE = "SPLITBRAIN_SIM_CACHE_SIZE"

_DEFAULT_SIZE = "1GB"
_LOCKS = "simulations.lock"
_OWN_FILE = re.compile(r"[0-9a-f]{32}\.simulation(\.\w+\.part)?")
"""Matches entries and their drafts. A directory of the user's choice may hold other files, which must stay."""

_WAIT_S_MAX = 600.0
"""The time after which another process is taken to be stuck or dead. It outlasts a slow start on a busy machine."""

_POLL_S = 0.1


def cache_directory() -> Path:
    return Path(os.environ.get(DIRECTORY_VARIABLE) or basics_files.cache() / "simulations").absolute()


def bytes_max() -> int:
    """Returns the size limit, which is 0 if the cache is turned off. Raises `UsageError`."""
    try:
        return size_bytes(os.environ.get(SIZE_VARIABLE) or _DEFAULT_SIZE)
    except UsageError as problem:
        raise UsageError(f"{SIZE_VARIABLE}: {problem}") from None


def open_entry(name: str) -> IO[bytes]:
    """Opens an entry, and notes its use. Raises OSError."""
    with suppress(OSError):  # the cache may be read-only
        os.utime(_path(name))
    return _path(name).open("rb")


def write_entry(name: str, parts: Iterable[bytes]) -> bool:
    """Adds or replaces an entry. Returns False if it is larger than the whole cache may be. Raises OSError."""
    limit, path = bytes_max(), _path(name)
    path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
    descriptor, draft = tempfile.mkstemp(dir=path.parent, prefix=f"{path.name}.", suffix=".part")
    try:
        with os.fdopen(descriptor, "wb") as file:
            for part in parts:
                file.write(part)
                if file.tell() > limit:
                    return False
        Path(draft).replace(path)
        return True
    finally:
        Path(draft).unlink(missing_ok=True)
        _trim(limit)


def clear_entries() -> list[Path]:
    """Removes all entries, and returns their paths. Raises OSError."""
    paths = list(_own_files())
    for path in paths:
        path.unlink(missing_ok=True)
    return paths


@contextmanager
def claimed_entry(name: str) -> Iterator[None]:
    """Makes other processes wait while this one produces an entry, or else waits for the process that does.

    A process that has waited holds nothing. Otherwise, workers would take turns at a result that cannot be cached.
    """
    with ExitStack() as stack:
        with suppress(OSError):  # the lock only saves work
            cache_directory().mkdir(mode=0o700, parents=True, exist_ok=True)
            locks = stack.enter_context((cache_directory() / _LOCKS).open("ab"))
            if not _try_lock(locks, name):
                _await_lock(locks, name)
                stack.close()
        yield


def _try_lock(locks: IO[bytes], name: str) -> bool:
    """Locks the byte that stands for an entry. A lock file for each entry could never be removed safely."""
    try:
        fcntl.lockf(locks, fcntl.LOCK_EX | fcntl.LOCK_NB, 1, int(name[:7], 16))
    except BlockingIOError, PermissionError:
        return False
    return True


def _await_lock(locks: IO[bytes], name: str) -> None:
    deadline = time.monotonic() + _WAIT_S_MAX
    with invocation.slow_step("waiting for another process that simulates the same system"):
        while not _try_lock(locks, name) and time.monotonic() < deadline:
            time.sleep(_POLL_S)


def _trim(limit: int) -> None:
    """Removes the drafts of killed processes, and the least recently used entries that exceed the limit."""
    total = 0
    for path, status in sorted(_own_files().items(), key=lambda item: -item[1].st_mtime_ns):
        is_abandoned = path.suffix == ".part" and status.st_mtime < time.time() - _WAIT_S_MAX
        if is_abandoned or total + status.st_size > limit:
            path.unlink(missing_ok=True)
        else:
            total += status.st_size


def _own_files() -> dict[Path, os.stat_result]:
    statuses = {}
    for path in cache_directory().iterdir() if cache_directory().is_dir() else ():
        with suppress(FileNotFoundError):  # another process has just removed it
            if _OWN_FILE.fullmatch(path.name):
                statuses[path] = path.lstat()
    return statuses


def _path(name: str) -> Path:
    return cache_directory() / f"{name}.simulation"


# The disks with which a run begins if its plan sets `reuse_disks`.
#
# They come from a simulation of the first start, which depends on neither the run's seed nor its faults. A machine that
# has not cached them simulates the first start again, and gets the same disks.

_OF_FIRST_START = ("target", "nodes", "first_node", "names", "packages", "quotas", "reuse_disks")
"""The fields of a plan on which the first start depends."""


@dataclass(frozen=True, slots=True)
class Disks:
    """The result of a first start. `paths` are the files that it used, by node, as in the supervisor's report.

    Unless the disks are cached, the next run must simulate the first start again.
    """

    paths: Mapping[str, Mapping[str, str]]
    is_cached: bool
    _copy: DiskCopy
    _end_s: int

    def install(self, home: Path) -> dict[str, int]:
        """Gives a simulation the disks. Returns the settings that make its clocks continue. Raises `ClusterError`."""
        try:
            self._copy.restore(home)
        except OSError as problem:
            raise ClusterError(f"cannot reuse the disks of the first start: {problem}") from problem
        return {"epoch_s": self._end_s}

    def close(self) -> None:
        self._copy.close()


def first_start_plan(experiment: Experiment) -> Plan:
    """Returns the plan of the first start of a run's system."""
    fields = {name: getattr(experiment.plan, name) for name in _OF_FIRST_START}
    # The quota of CPU time may be what is left of a budget. A first start is finished anyway, since it is cached.
    fields["quotas"] = experiment.plan.quotas.model_copy(update={"cpu": None})
    fields["target"] = _at_any_level(experiment.plan.target)
    return Plan.model_construct(
        **fields, workload=PluginSpec(name=experiment.offer.workloads[0]), statements=[], seed=0
    )


def _at_any_level(target: PluginSpec) -> PluginSpec:
    """The isolation level of a protocol concerns only its clients, so all levels share one first start."""
    if not targets.defining_option(target.options):
        return target
    options = {name: value for name, value in target.options.items() if name != ISOLATION}
    return PluginSpec(name=target.name, options=options)


def disks_of(simulation: Simulation, supervise: Supervise) -> Disks:
    """Returns the disks of a first start. `supervise` must raise an exception if the start fails."""
    entry = Entry(simulation)
    with ExitStack() as stack:
        if (result := entry.find(stack)) is None:
            with invocation.slow_step("simulating the first start"):
                result = Result(entry.simulate(supervise), _copy(simulation))
                entry.save(result.files)
    end_s = simulation.configuration["epoch_s"] + ceil(result.report["virtual_ns"] / 1e9)
    return Disks(result.report["paths"], entry.is_stored, result.files, end_s)


def _copy(simulation: Simulation) -> DiskCopy:
    try:
        trees = [path for path in simulation.node_files(with_read_only=False) if path.is_dir()]
        return DiskCopy(simulation.home, trees, (simulation.home / inner_harness.PLAN).stat().st_mtime_ns)
    except OSError as problem:
        raise ClusterError(f"cannot copy the disks after the first start: {problem}") from problem


# Reuses what a probe or a measuring run has recorded: its history, its logs and the supervisor's report.
#
# The caller reads and judges a cached recording like a new one, so the cache holds no verdict.


class Recordings:
    """The runs that were simulated within a block of `reusing_recordings`."""

    def __init__(self, stack: ExitStack) -> None:
        self._stack = stack
        self._new: list[tuple[Entry, DiskCopy]] = []
        self.has_reused = False

    def keep(self) -> None:
        """Adds the runs to the cache. A failure must not be kept, because a full disk or the like may be its cause."""
        for entry, files in self._new:
            entry.save(files)

    def record(self, simulation: Simulation, supervise: Supervise, outputs: Sequence[Path]) -> dict[str, Any]:
        entry, run = Entry(simulation), simulation.home / inner_harness.RUN
        if result := entry.find(self._stack):
            self.has_reused = True
            _restore(result.files, simulation.home)
            return _without_cpu_time(result.report)
        given = set(run.iterdir())
        report = entry.simulate(supervise)
        with suppress(OSError):  # the run is then not cached
            written = [*filter(Path.exists, outputs), *(set(run.iterdir()) - given)]
            files = self._stack.enter_context(closing(DiskCopy(simulation.home, written, began_ns=0)))
            self._new.append((entry, files))
        return report


_current: ContextVar[Recordings | None] = ContextVar("recordings", default=None)


@contextmanager
def reusing_recordings() -> Iterator[Recordings]:
    """Within the block, a run of simulated programs comes from the cache if it is there."""
    with ExitStack() as stack:
        recordings = Recordings(stack)
        stack.callback(_current.reset, _current.set(recordings))
        yield recordings


def record_or_reuse(simulation: Simulation, supervise: Supervise, outputs: Sequence[Path]) -> dict[str, Any]:
    """Fills the run's directory and the files `outputs`, and returns the supervisor's report."""
    recordings = _current.get()
    if recordings is None or simulation.configuration.keys() & {"messages", "trace"}:  # the cache omits these files
        return supervise(simulation)
    return recordings.record(simulation, supervise, outputs)


def _restore(files: DiskCopy, home: Path) -> None:
    try:
        with closing(files):
            files.restore(home)
        for path in walk((home / inner_harness.RUN).resolve()):
            os.utime(path, follow_symlinks=False)
    except OSError as problem:
        raise RecordingError(f"cannot write the files of the run: {problem}") from problem


def _without_cpu_time(report: Mapping[str, Any]) -> dict[str, Any]:
    """Returns the report of a cached run, for which no budget may be charged."""
    programs = [{**program, "cpu_s": 0.0} for program in report["programs"]]
    return {**report, "supervisor_s": 0.0, "cpu_s": dict.fromkeys(report["cpu_s"], 0.0), "programs": programs}


# Compresses and encrypts a result under a key that is derived from the inputs which produced it.
#
# A node's disk may hold a secret in any encoding, so masks cannot protect it. With such a key, only someone who has all
# inputs, including the secrets, can read a result. No key has to be stored, or passed from one CI build to the next.

_NONCE_BYTES = 12
_HEADER = struct.Struct(f"<I{_NONCE_BYTES}s")
"""The length and the nonce of a part."""

_PART_BYTES_MAX = 1 << 27
"""The limit on the memory that a damaged length can demand."""


class Seal:
    """The key for the digest of some inputs. `name` identifies those inputs, and reveals nothing about them."""

    def __init__(self, digest: bytes) -> None:
        from cryptography.hazmat.primitives.ciphers.aead import AESGCM  # slow to import, and most runs need none

        derived = _derive(digest)
        self._cipher = AESGCM(derived[:32])
        self.name = derived[32:].hex()

    def sealed(self, parts: Iterable[bytes]) -> Iterator[bytes]:
        """Yields the bytes to store for `parts`, none of which may be empty."""
        for number, part in enumerate(chain(parts, [b""])):
            nonce = os.urandom(_NONCE_BYTES)
            encrypted = self._cipher.encrypt(nonce, zlib.compress(part, zlib.Z_BEST_SPEED), b"%d" % number)
            yield _HEADER.pack(len(encrypted), nonce) + encrypted

    def opened(self, file: IO[bytes]) -> Iterator[bytes]:
        """Yields the parts that one call of `sealed` stored. Raises ValueError for damage, or for another key."""
        from cryptography.exceptions import InvalidTag

        for number in count():
            try:
                length, nonce = _HEADER.unpack(file.read(_HEADER.size))
                compressed = self._cipher.decrypt(nonce, file.read(min(length, _PART_BYTES_MAX)), b"%d" % number)
            except struct.error, InvalidTag:
                raise ValueError("the entry is damaged, or an input has changed") from None
            if not (part := zlib.decompress(compressed)):
                return
            yield part


@functools.lru_cache(maxsize=64)
def _derive(digest: bytes) -> bytes:
    """Applies scrypt with its costs for interactive logins, because a password may be the only unknown input."""
    from cryptography.hazmat.primitives.kdf.scrypt import Scrypt

    return Scrypt(salt=b"splitbrain simulation 1", length=48, n=1 << 14, r=8, p=1).derive(digest)
