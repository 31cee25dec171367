"""Starts a simulation of real programs, relays the progress of its run, and cleans up afterwards.

The harness itself is one of the simulated programs (`inner_harness`), so every client library works unchanged,
including blocking libraries. Node addresses are reachable as usual, and no traffic can leave the machine. The history
is checked outside the simulation, so checking consumes no virtual time.
"""

import json
import logging
import os
import shutil
import sys
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, closing, contextmanager, suppress
from contextvars import ContextVar
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path
from typing import Any

from splitbrain.harness.basics.errors import ClusterError, QuotaExceeded
from splitbrain.harness.basics.process import termination_as_interrupt, uninterrupted
from splitbrain.harness.basics.text import printable
from splitbrain.harness.clusters import resource_limits
from splitbrain.harness.clusters.linux import limits
from splitbrain.harness.clusters.linux.namespaces import TEMPORARY_DIRECTORIES
from splitbrain.harness.clusters.linux.services import CLIENTS_FOLDER as CLIENTS
from splitbrain.harness.clusters.programs.cluster import collect_logs
from splitbrain.harness.clusters.programs.configuration import CACHE, DATA, OWN_MODULES, SDK, View
from splitbrain.harness.clusters.programs.supervisor import Supervisor, providing_layers, take_folder
from splitbrain.harness.contracts.quotas import Quotas
from splitbrain.harness.contracts.system import system_of
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.images.downloads import COMPLETE, cache_directory
from splitbrain.harness.loads.clients import load_class
from splitbrain.harness.observers.live_checks import Stop
from splitbrain.harness.plans.experiment import Experiment, resolve
from splitbrain.harness.plans.inputs import Inputs, Layout, inputs_of, is_recordable
from splitbrain.harness.plans.loads import failover_wait_s
from splitbrain.harness.recovery.probes import bound_s, longest_s
from splitbrain.harness.recovery.settling import longest_wait_s
from splitbrain.harness.running import cache, cached_code, certificates, inner_harness
from splitbrain.harness.running.admission import with_packages
from splitbrain.harness.running.cache import Simulation
from splitbrain.harness.running.host_files import NodeFiles, on_host
from splitbrain.harness.running.lifecycle import Progress
from splitbrain.harness.secrets.masks import rewrite

POLL_S = 0.1
"""The supervisor reports the usage of the nodes at this interval, so more frequent checks would learn nothing."""

SPARE_S = 900.0
"""The virtual time allowed for startup, healing and the final reads. It excludes the load and settle phases."""

_ENDS = {
    "limit": "the virtual time limit was reached",
    "deadlock": "all simulated threads are deadlocked",
    "stop": "a simulated program stopped the simulation",
    "interrupted": "it was interrupted",
}

LOG_BYTES_SHOWN = 4096

_HARNESS_LOG = "harness.log"


def run_in_simulation(experiment: Experiment, run: RunFolder, progress: Progress | None) -> Stop | None:
    """Executes an experiment like `run_on_cluster`, but in a simulation of real programs.

    Writes the supervisor's report to `run.simulation`.
    """
    reader, report = simulate(experiment, run, progress)
    # Relay the inner harness's warnings, unless a batch command disabled them (`harness.batch`).
    if logging.getLogger("splitbrain").isEnabledFor(logging.WARNING):
        sys.stderr.write(printable(experiment.confidential.hide(reader.output), keep="\n\t"))
    run.write(run.simulation, json.dumps(experiment.confidential.masks.encode_record(report), indent=1) + "\n")
    reader.check()
    if not reader.ended:
        raise ClusterError(f"the simulation ended before the run finished: {_end(report)}")
    return reader.stop


def simulate(
    experiment: Experiment, run: RunFolder, progress: Progress | None, **settings: Any
) -> tuple[inner_harness.ProgressReader, dict[str, Any]]:
    """Executes a run in a simulation, with `settings` added to the cluster's configuration.

    Returns the reader of the run's events and the supervisor's report, and records the run's inputs. An exception from
    `progress` ends the simulation, and leaves the nodes' files unrecorded.
    """
    with termination_as_interrupt(), with_packages(experiment) as ready, ExitStack() as stack:
        disks = stack.enter_context(closing(_reused_disks(ready))) if experiment.plan.reuse_disks else None
        home = stack.enter_context(take_folder())
        stack.enter_context(providing_layers(home, _images(ready)))
        (home / inner_harness.PLAN).write_text(experiment.plan.to_yaml(), encoding="utf-8")
        if experiment.plan._allows_unused_options:
            (home / inner_harness._UNUSED_OPTIONS_ALLOWED).touch()
        (home / inner_harness.RUN).symlink_to(run.path.resolve(), target_is_directory=True)
        reader = inner_harness.ProgressReader(home / inner_harness.PROGRESS_FILE, progress)
        try:
            configuration, layout = settle_layout(_configuration(ready, home), home)
            inputs = Inputs.read(run) or inputs_of(experiment.plan.model_dump())
            inputs = inputs.model_copy(update={"layout": layout, "images": _images(ready)})
            if libraries := load_class(experiment.workload).libraries():
                inputs = inputs.model_copy(update={"machine": {**inputs.machine, **libraries}})
            inputs.write(run)
            settings |= disks.install(home) if disks else {}
            settings |= {"messages": str(experiment.message_log)} if experiment.message_log else {}
            settings |= {"disk_log": str(experiment.disk_log)} if experiment.disk_log else {}
            began_ns = time.time_ns()
            output = home / run.output.name
            logged = {"output": str(output), "log_files": list(ready.target.log_files)}
            simulation = Simulation(experiment, home, {**configuration, **logged, **settings})
            outputs = [output, home / inner_harness.PROGRESS_FILE, home / _HARNESS_LOG]
            report = cache.record_or_reuse(simulation, partial(_supervise, reader), outputs)
            reader.look()
            reader.output = _output(home)
            with suppress(OSError):  # the timeline then falls back on the logs' own timestamps
                rewrite(output, run.output, experiment.confidential.hide)
        except BaseException:
            with uninterrupted(), suppress(OSError):
                collect_logs(home, run.logs)
                experiment.confidential.hide_in_files(run.logs)
            raise
        absent = {node: paths for node, paths in report.pop("absent_bytecode", {}).items() if paths}
        observed = {"limitations": report["machine"], "absent_bytecode": absent, "jar_times": report.pop("jar_times")}
        inputs = inputs.model_copy(update=observed)
        used, paths = NodeFiles(inputs, [str(home), str(run.path.resolve())], began_ns), report.pop("paths")
        for node in configuration["nodes"]:
            used.add(node, paths.get(node["name"], {}))
            used.add(node, disks.paths.get(node["name"], {}) if disks else {})
        used.add({}, dict.fromkeys(_prerequisites(ready), "examined"))
        used.inputs().write(run)
        end_s = configuration["epoch_s"] + report["virtual_ns"] / 1e9
        report["early_certificates"] = certificates.not_yet_valid(configuration["nodes"], paths, inputs.folders, end_s)
        report["foreign_changes"] = _changes_on_host(configuration["nodes"], report["foreign_changes"])
        report |= {"has_cached_disks": disks.is_cached} if disks else {}
    return reader, report


def _supervise(reader: inner_harness.ProgressReader, simulation: Simulation) -> dict[str, Any]:
    """Executes a simulation within its quotas, and returns the supervisor's report."""
    monitor = QuotaMonitor(simulation.home, simulation.configuration, simulation.experiment.plan.quotas_of_run)
    with Supervisor(simulation.home, simulation.configuration) as supervisor:
        while not supervisor.wait(POLL_S):
            reader.look()
            monitor.check()
            reader.show_time(monitor.monotonic_ns, monitor.virtual_ns, monitor.busy)
        reader.look()
        report = supervisor.report()
    monitor.finish()
    return report | {"cpu_samples": monitor.cpu_samples}


def _reused_disks(of_run: Experiment) -> cache.Disks:
    """Returns the disks of a system after its first start, which is simulated unless it is cached."""
    plan = cache.first_start_plan(of_run)
    experiment = resolve(plan)
    with take_folder() as home, providing_layers(home, _images(experiment)):
        (home / inner_harness.PLAN).write_text(plan.to_yaml(), encoding="utf-8")
        configuration, _ = settle_layout(_configuration(experiment, home, inner_harness.FIRST_START), home)
        return cache.disks_of(Simulation(experiment, home, {**configuration, "keep_owners": True}), _first_start)


def _first_start(simulation: Simulation) -> dict[str, Any]:
    """Simulates the first start and a planned stop of a system, and returns the supervisor's report."""
    reader = inner_harness.ProgressReader(simulation.home / inner_harness.PROGRESS_FILE, None)
    report = _supervise(reader, simulation)
    reader.check()
    if not reader.ended:
        raise ClusterError(f"the simulation ended before the first start finished: {_end(report)}")
    return report


def _images(experiment: Experiment) -> dict[str, str]:
    nodes = system_of(experiment.target, experiment.plan.node_names).nodes
    return {node.name: node.container.image for node in nodes if node.container}


def _prerequisites(experiment: Experiment) -> list[str]:
    """Returns the files that must exist before the nodes start, even if no node uses them."""
    programs = filter(None, map(shutil.which, getattr(getattr(experiment.target, "service", None), "programs", ())))
    entries = [
        Path(entry) for entry in (*os.get_exec_path(), *sys.path) if Path(entry).is_relative_to(cache_directory())
    ]
    return [*programs, *(str(place / COMPLETE) for entry in entries for place in (entry, *entry.parents))]


def _configuration(experiment: Experiment, home: Path, *arguments: str) -> Mapping[str, Any]:
    plan = experiment.plan
    probes_s = bound_s(experiment) + longest_s(experiment)
    recovery_s = 2 * longest_wait_s(experiment) + probes_s  # the final reads, the health checks and the probes
    overtime_s = _commands_s(experiment) + load_class(experiment.workload).overtime_s(experiment)
    overtime_s += plan.failover_waits * failover_wait_s(plan, experiment.target)
    cluster = experiment.cluster(inner_harness.RUN.name)
    assert cluster.is_supervised, "only supervised clusters are simulated this way"
    cached_code.write(home)
    configuration = cluster.configuration(
        home,
        experiment.target,
        [sys.executable, "-P", "-m", cached_code.__name__, *arguments],
        seed=experiment.load_streams.seed,
        limit_s=plan.time + plan.extend + plan.settle + recovery_s + overtime_s + SPARE_S,
        needs=experiment.needs,
        variables=experiment.confidential.variables,
    )
    absent = plan._absent_bytecode
    nodes = [{**node, "absent_bytecode": absent.get(node["name"], [])} for node in configuration["nodes"]]
    nodes = [_with_temporary_files_on_disk(node, experiment.needs) for node in nodes]
    return {
        **configuration,
        "nodes": nodes,
        "jar_times": plan._jar_times,
    }


def _with_temporary_files_on_disk(node: dict[str, Any], needs: frozenset[str]) -> dict[str, Any]:
    """Adds a node's own /tmp and /var/tmp to its disk. Those of a container are there already, or in memory."""
    if not node.get("disk") or "own" not in node:
        return node
    if mounted := [mount["at"] for mount in node.get("mounts", ()) if mount["at"] in TEMPORARY_DIRECTORIES]:
        return node | {"disk": [*node["disk"], *mounted]}
    # Without namespaces, they are the host's. The run then warns of the files that a power loss could not reach.
    unreachable = TEMPORARY_DIRECTORIES if "power-loss" in needs else ()
    return node | {"own": [path for path in node["own"] if path not in unreachable]}


def _commands_s(experiment: Experiment) -> float:
    """Returns the virtual time that the target's test commands may take before, during and after the load."""
    if not experiment.target.may_have_commands:
        return 0.0
    return 3 * experiment.target.command_suite(experiment.plan.node_names).timeout_s


def _end(report: Mapping[str, Any]) -> str:
    if report["ended"] == "until":
        return f"the simulated harness exited with status {report.get('status')}"
    return report.get("why") or _ENDS.get(report["ended"], str(report["ended"]))


def _output(home: Path) -> str:
    """Returns the last part of the console output of the simulated harness and its clients."""
    try:
        return (home / _HARNESS_LOG).read_bytes()[-LOG_BYTES_SHOWN:].decode("utf-8", "replace")
    except OSError:
        return ""


def _changes_on_host(
    nodes: Sequence[Mapping[str, Any]], changes: Mapping[str, Sequence[tuple[str, str]]]
) -> dict[str, list[tuple[str, str]]]:
    """Translates the paths in the field `foreign_changes` of the supervisor's report to those of the host."""
    return {
        node["name"]: [(on_host(node, path)[0] or path, change) for path, change in changes[node["name"]]]
        for node in nodes
        if node["name"] in changes
    }


# Enforces a plan's quotas on a simulation of real programs, from outside, so that the history is not affected.

_REPORT = "usage.json"
_PAUSE_FACTOR = 200
"""The pause after measuring a node's files is this many times as long as the CPU time that it took, unless the
supervisor's counters show that the node may have reached a quota. Only writes to mapped files escape those counters."""
_PAUSE_S_MIN, _PAUSE_S_MAX = 1.0, 5.0
_PAUSE_FACTOR_MIN = 4
"""Even a node that is near a quota is measured for no more than a fifth of the time."""
_FILE_BYTES = 4096
"""The space that a new file or directory may take without a write."""
_BUSY_S = 3.0
_SAMPLES_MAX = 1000
"""The length of `cpu_samples`. A hundred seconds of real time cover a campaign's measuring runs."""


@dataclass(frozen=True, slots=True)
class _Measurement:
    """What a node used when it was last measured, and the supervisor's counters of its growth until then."""

    used: limits.Usage = field(default_factory=limits.Usage)
    growth: Mapping[str, int] = field(default_factory=dict)
    ended_s: float = 0.0
    took_s: float = 0.0

    def is_outdated(self, growth: Mapping[str, int], quotas: Quotas) -> bool:
        age_s = time.monotonic() - self.ended_s
        if age_s < _PAUSE_FACTOR_MIN * self.took_s:
            return False
        if age_s >= min(max(_PAUSE_FACTOR * self.took_s, _PAUSE_S_MIN), _PAUSE_S_MAX):
            return True
        return resource_limits.exceeded_by(self._upper_bound(growth), quotas) is not None

    def _upper_bound(self, growth: Mapping[str, int]) -> limits.Usage:
        size, files, threads = (
            growth.get(name, 0) - self.growth.get(name, 0) for name in ("bytes", "files", "threads")
        )
        size += files * _FILE_BYTES
        used = self.used
        return limits.Usage(used.log + size, used.disk + size, used.files + files, used.processes + threads)


class QuotaMonitor:
    """Watches the simulation in the directory `home`. `configuration` is the supervisor's.

    `monotonic_ns` is the latest known value of the simulation's clock, and `virtual_ns` the time since it started.
    `cpu_samples` has pairs of that time and the CPU seconds that the simulation had used by then.
    """

    def __init__(self, home: Path, configuration: Mapping[str, Any], quotas: Quotas) -> None:
        self._home, self._quotas = home, quotas
        self._nodes = {_name(node): node for node in configuration["nodes"]}
        self._report: Mapping[str, Any] = {"nodes": {}, "supervisor_s": 0.0, "running": None}
        self._cpu = resource_limits.CpuAccount()
        self._measured = dict.fromkeys(self._nodes, _Measurement(ended_s=time.monotonic()))
        self.monotonic_ns = self.virtual_ns = 0
        self.cpu_samples: list[tuple[int, float]] = []

    @property
    def busy(self) -> str:
        """Describes a node that is holding up virtual time, or is empty."""
        node, spun_s = max(self._cpu.spun_s.items(), key=lambda item: item[1], default=("", 0.0))
        return f"{node} has been computing for {spun_s:.0f} s" if spun_s > _BUSY_S else ""

    def check(self) -> None:
        """Raises `QuotaExceeded` if a quota is exceeded. Cheap enough for polling."""
        self._read_report()
        if found := self._cpu.exceeded(self._quotas):
            raise self._error(*found, self._usage(found[0]))
        for name, node in self._nodes.items():
            growth = self._report["nodes"].get(node["name"], {}).get("growth", {})
            if self._measured[name].is_outdated(growth, self._quotas):
                began_s = time.thread_time()
                used = self._check_files(name)
                self._measured[name] = _Measurement(used, growth, time.monotonic(), time.thread_time() - began_s)

    def finish(self) -> None:
        """Checks the files that a finished simulation has left. Raises `QuotaExceeded`."""
        self._report = {"nodes": {}, "running": None}
        for node in self._nodes:
            self._check_files(node)

    def _check_files(self, node: str) -> limits.Usage:
        used = self._usage(node)
        if quota := resource_limits.exceeded_by(used, self._quotas):
            raise self._error(node, quota, used)
        return used

    def _read_report(self) -> None:
        try:
            report = json.loads((self._home / _REPORT).read_bytes())
        except OSError, ValueError:
            return
        before, self._report = self._report, report
        self.monotonic_ns, self.virtual_ns = report["monotonic_ns"], report["virtual_ns"]
        used_s = {}
        for name, node in self._nodes.items():
            now, then = (one["nodes"].get(node["name"], {}).get("cpu_s", 0.0) for one in (report, before))
            # The supervisor works on behalf of the running thread.
            served_s = report["supervisor_s"] - before["supervisor_s"] if self._running(name) else 0.0
            used_s[name] = max(0.0, now - then) + served_s
        self._cpu.add(used_s, self.virtual_ns / 1e9)
        if report != before and len(self.cpu_samples) < _SAMPLES_MAX:
            self.cpu_samples.append((self.virtual_ns, round(sum(self._cpu.used_s.values()), 2)))

    def _running(self, name: str) -> Mapping[str, Any] | None:
        running: Mapping[str, Any] | None = self._report["running"]
        return running if running and running["node"] == self._nodes[name]["name"] else None

    def _usage(self, name: str) -> limits.Usage:
        node, logs = self._nodes[name], self._home / "logs"
        pids = self._report["nodes"].get(node["name"], {}).get("pids", ())
        if node.get("harness"):
            return limits.measure_usage([logs / CLIENTS, self._home / "harness.log"], [], pids, self._quotas.files)
        writable = [Path(one["from"]) for one in node.get("mounts", ()) if "from" in one and not one.get("read_only")]
        own = [path for path in writable if path.is_relative_to(self._home) and not path.is_relative_to(logs)]
        layer = [Path(node["image"]["upper"])] if "image" in node else []
        return limits.measure_usage([logs / name], [*{self._home / name, *own, *layer}], pids, self._quotas.files)

    def _error(self, node: str, quota: str, used: limits.Usage) -> QuotaExceeded:
        doing = ""
        if (running := self._running(node)) and (command := limits.command_of(running["pid"])):
            how = "had been computing since its last call of" if running["computes"] else "last called"
            doing = f"running `{command}`, which {how} {running['call']}"
        return resource_limits.quota_error(node, quota, self._quotas, used, doing)


def _name(node: Mapping[str, Any]) -> str:
    return CLIENTS if node.get("harness") else str(node["name"])


# Records the file system layout of the nodes, and restores that layout when an imported run is replayed.
#
# An imported run has copies of the recorded files, each at its recorded path below the directory `files`. If a
# top-level directory differs on this machine, the whole directory is replaced, so the nodes find the recorded files and
# no others.

_PYTHON = "python"
"""The key under which `Layout.variables` stores the path of the Python interpreter that nodes use."""

_TRANSLATED = ("PATH", "PYTHONPATH", _PYTHON)
"""The environment variables that contain host paths, which are translated for the nodes."""

_PASSED = (OWN_MODULES, "LD_LIBRARY_PATH")
"""The environment variables that the harness passes to the nodes unchanged."""


@dataclass(frozen=True, slots=True)
class Copies:
    """The files of an imported run.

    The files are stored under `tree`. They take the place of the host's top-level paths listed in `replaced`.
    """

    tree: Path
    layout: Layout
    replaced: Sequence[str]


_copies: ContextVar[Copies | None] = ContextVar("copies", default=None)


@contextmanager
def restored_layout(copies: Copies) -> Iterator[None]:
    """Within the block, simulated nodes see the imported copies in place of the host's files."""
    directories = [f"{copies.tree}{path}" for path in copies.layout.variables.get("PATH", "").split(":")]
    changes = {"PATH": ":".join([*filter(os.path.isdir, directories), os.environ.get("PATH", os.defpath)])}
    for host, seen in copies.layout.paths.items():
        if seen == CACHE:  # the copies include the downloads
            changes["XDG_CACHE_HOME"] = f"{copies.tree}{Path(host).parent}"
            changes[cache.DIRECTORY_VARIABLE] = str(cache.cache_directory())
    before, token = dict(os.environ), _copies.set(copies)
    os.environ.update(changes)
    try:
        yield
    finally:
        _copies.reset(token)
        for name in changes:
            del os.environ[name]
        os.environ.update(before)


def settle_layout(configuration: Mapping[str, Any], home: Path) -> tuple[Mapping[str, Any], Layout | None]:
    """Returns the supervisor configuration for a simulation in `home`, and the file layout to record.

    The layout is None unless nodes have their own namespaces. Within `restored_layout`, this function also rewrites the
    `View` stored in `home`.
    """
    view = View.load(home)
    if not view.isolated or not all(map(is_recordable, (*view.paths, *(mount["at"] for mount in view.mounts)))):
        return configuration, None
    [harness] = configuration["programs"]
    present = {**harness["env"], _PYTHON: sys.executable}
    if (copies := _copies.get()) is None:
        variables = {name: present[name] for name in (*_TRANSLATED, *_PASSED) if name in present}
        return configuration, Layout(paths=dict(view.paths), mounts=list(map(dict, view.mounts)), variables=variables)

    layout, tree = copies.layout, str(copies.tree)
    recorded = View(True, {}, layout.paths)
    paths = {**layout.paths, **{tree + host: seen for host, seen in layout.paths.items()}}
    texts = {present[name]: recorded.inside(layout.variables.get(name, "")) for name in _TRANSLATED if present[name]}
    mounts = [
        *(_top_level(copies.tree, path) for path in copies.replaced),
        *({**mount, "from": tree + mount["from"]} if "from" in mount else mount for mount in layout.mounts),
    ]
    replace(view, paths={tree: "", **paths, **texts}, mounts=mounts).save(home)
    env = {name: value for name, value in harness["env"].items() if name not in _PASSED}
    env |= {name: layout.variables[name] for name in _PASSED if name in layout.variables}
    changed = {"nodes": [_with(mounts, node) for node in configuration["nodes"]], "programs": [{**harness, "env": env}]}
    return {**configuration, **changed}, Layout(paths=paths, mounts=mounts, variables=layout.variables)


def _top_level(tree: Path, path: str) -> dict[str, str]:
    copy = Path(f"{tree}{path}")
    return {"at": path, "link": str(copy.readlink())} if copy.is_symlink() else {"at": path, "from": str(copy)}


def _with(mounts: Sequence[Mapping[str, Any]], node: Mapping[str, Any]) -> Mapping[str, Any]:
    if "mounts" not in node or "image" in node:
        return node
    return {**node, "mounts": [*mounts, *(mount for mount in node["mounts"] if mount["at"] in (DATA, SDK))]}
