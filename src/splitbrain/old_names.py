"""Keeps the import paths of earlier releases working: `harness.node`, `splitbrain.harness.many` and so on.

`MOVED` lists the modules that have another name now, and `RENAMED` the functions, classes and constants. Importing
`splitbrain` installs a finder that applies both. Version 0.1.0 also had top-level packages (`FOLDERS`); for those,
`startup/purelib` installs a stub finder when Python starts, which imports this module on first use.
"""

from __future__ import annotations

import sys
from importlib import import_module
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from collections.abc import Sequence
    from importlib.machinery import ModuleSpec
    from types import CodeType, ModuleType

PACKAGE = "splitbrain"

FOLDERS = frozenset({"harness", "checkers", "workloads", "nemeses", "targets", "reports"})
"""The top-level packages of version 0.1.0, which were imported without the prefix `splitbrain.`."""

MOVED = {
    "checkers.second_judge": "checkers.unconfirmed",
    "checkers.survey": "checkers.availability_counts",
    "checkers.tally": "checkers.latency_counts",
    "targets.compose.extending": "targets.compose.merging",
    "harness.answers": "harness.judging.answers",
    "harness.batch.campaign.conduct": "harness.batch.campaign.runner",
    "harness.batch.campaign.draw": "harness.batch.campaign.random_plan",
    "harness.batch.campaign.features": "harness.batch.campaign.guided.features",
    "harness.batch.campaign.guide": "harness.batch.campaign.guided.guide",
    "harness.batch.campaign.message_counts": "harness.batch.campaign.guided.message_counts",
    "harness.batch.campaign.mutate": "harness.batch.campaign.guided.mutate",
    "harness.batch.campaign.observations": "harness.batch.campaign.guided.observations",
    "harness.batch.campaign.heard": "harness.batch.campaign.guided.message_counts",
    "harness.batch.campaign.menu": "harness.batch.campaign.search_space",
    "harness.batch.campaign.seen": "harness.batch.campaign.guided.observations",
    "harness.batch.campaign.vary": "harness.batch.campaign.guided.mutate",
    "harness.batch.gate.docket": "harness.batch.gate.gate_scheduler",
    "harness.batch.gate.standing": "harness.batch.gate.case_status",
    "harness.batch.gate.trial": "harness.batch.gate.judged_run",
    "harness.batch.same_parts": "harness.batch.fingerprint",
    "harness.batch.shrink.smaller": "harness.batch.shrink.reductions",
    "harness.campaign": "harness.batch.campaign",
    "harness.checker": "harness.contracts.checker",
    "harness.claims": "harness.contracts.claims",
    "harness.cli.determinism": "harness.running.execution.determinism",
    "harness.cli.markup": "released",
    "harness.client": "harness.contracts.client",
    "harness.clusters.base": "harness.contracts.cluster",
    "harness.clusters.docker.hands": "harness.clusters.docker.root_faults",
    "harness.clusters.docker.sidecars": "harness.clusters.docker.sidecar_faults",
    "harness.clusters.docker.warden": "harness.clusters.docker.reaper",
    "harness.clusters.lines": "harness.clusters.maelstrom",
    "harness.clusters.linux.agent.streams": "harness.clusters.linux.agent.byte_streams",
    "harness.clusters.linux.agent.undo": "harness.clusters.linux.agent.restore",
    "harness.clusters.linux.beside": "harness.clusters.linux.per_node_agents",
    "harness.clusters.linux.enclosed": "harness.clusters.linux.address_guard",
    "harness.clusters.linux.spread": "harness.clusters.linux.fanout",
    "harness.clusters.process.rooms": "harness.clusters.process.topology",
    "harness.clusters.programs": "harness.clusters.supervised",
    "harness.clusters.sim.gate": "harness.clusters.sim.node_loop",
    "harness.clusters.sim.pulse": "harness.clusters.sim.cpu_watchdog",
    "harness.clusters.sim.timer": "harness.clusters.sim.loop",
    "harness.clusters.ssh.remains": "harness.clusters.ssh.cleanup",
    "harness.comparison": "harness.batch.comparison",
    "harness.confidential": "harness.running.planning.confidential",
    "harness.contracts.entry_points": "released",
    "harness.contracts.faults.bite": "harness.contracts.faults.effect_check",
    "harness.coverage": "harness.judging.coverage",
    "harness.doctor": "harness.clusters.doctor",
    "harness.documents": "harness.running.planning.documents",
    "harness.downloads.installing": "harness.running.execution.installing",
    "harness.election": "harness.running.execution.faults.election",
    "harness.errors": "harness.contracts.errors",
    "harness.experiment": "harness.running.planning.experiment",
    "harness.faults": "harness.contracts.faults",
    "harness.flows": "harness.judging.flows",
    "harness.frame": "harness.contracts.data_frame",
    "harness.gate": "harness.batch.gate",
    "harness.generators": "harness.contracts.generators",
    "harness.grudges": "nemeses.grudges",
    "harness.history": "harness.contracts.history",
    "harness.interpreter": "harness.running.execution.interpreter",
    "harness.judge": "harness.judging.judge",
    "harness.ladder": "harness.judging.consistency_models",
    "harness.lenient": "harness.judging.lenient",
    "harness.load": "harness.running.execution.lifecycle",
    "harness.many": "harness.batch",
    "harness.measure": "harness.batch.measure",
    "harness.messages": "harness.judging.messages",
    "harness.models": "harness.running.planning.models",
    "harness.nemesis": "harness.contracts.nemesis",
    "harness.operation": "harness.contracts.operation",
    "harness.options": "harness.contracts.options",
    "harness.packages": "harness.running.planning.nemesis_packages",
    "harness.parallel": "harness.batch.parallel",
    "harness.plan": "harness.running.planning.plan",
    "harness.plugins": "harness.contracts.plugins",
    "harness.pytest_plugin.told": "harness.pytest_plugin.failure_text",
    "harness.regimes": "harness.judging.partition_sides",
    "harness.repeat": "harness.running.planning.command_line",
    "harness.retrace": "harness.running.replay.violation_messages",
    "harness.rpc": "harness.running.execution.rpc",
    "harness.run": "harness.running.run",
    "harness.running.active_faults": "harness.running.execution.active_faults",
    "harness.running.compiled_dataclasses": "released",
    "harness.running.confidential": "harness.running.planning.confidential",
    "harness.running.determinism": "harness.running.execution.determinism",
    "harness.running.documents": "harness.running.planning.documents",
    "harness.running.election": "harness.running.execution.faults.election",
    "harness.running.execution.election": "harness.running.execution.faults.election",
    "harness.running.execution.failover": "harness.running.execution.faults.failover",
    "harness.running.execution.handover": "harness.running.execution.faults.handover",
    "harness.running.execution.injector": "harness.running.execution.faults.injector",
    "harness.running.execution.pacing": "harness.running.execution.faults.pacing",
    "harness.running.execution.rotation": "harness.running.execution.faults.rotation",
    "harness.running.execution.schedule": "harness.running.execution.faults.schedule",
    "harness.running.execution.series": "harness.running.execution.faults.series",
    "harness.running.execution.timed_faults": "harness.running.execution.faults.timed_faults",
    "harness.running.execution.interpreter.leftovers": "harness.running.execution.interpreter.background_tasks",
    "harness.running.execution.interpreter.tally": "harness.running.execution.interpreter.run_counters",
    "harness.running.experiment": "harness.running.planning.experiment",
    "harness.running.garbage": "harness.running.execution.gc_tuning",
    "harness.running.handover": "harness.running.execution.faults.handover",
    "harness.running.interpreter": "harness.running.execution.interpreter",
    "harness.running.likely_mistakes": "harness.running.results.likely_mistakes",
    "harness.running.load": "harness.running.execution.lifecycle",
    "harness.running.maelstrom": "harness.running.planning.maelstrom",
    "harness.running.models": "harness.running.planning.models",
    "harness.running.moment": "harness.running.replay.replay_until",
    "harness.running.node_errors": "harness.running.results.node_errors",
    "harness.running.packages": "harness.running.planning.nemesis_packages",
    "harness.running.plain_plan": "released",
    "harness.running.plan": "harness.running.planning.plan",
    "harness.running.plan_file": "harness.running.planning.plan_file",
    "harness.running.python_api": "harness.batch._python_api",
    "harness.running.reference": "harness.reference",
    "harness.running.registries": "harness.downloads",
    "harness.running.repeat": "harness.running.planning.command_line",
    "harness.running.replicas": "harness.running.execution.replicas",
    "harness.running.retrace": "harness.running.replay.violation_messages",
    "harness.running.rpc": "harness.running.execution.rpc",
    "harness.running.runs": "harness.running.run_directory",
    "harness.running.schedule": "harness.running.execution.faults.schedule",
    "harness.running.simulation": "harness.running.supervised",
    "harness.running.supervised.module_path": "released",
    "harness.running.streaming": "harness.running.execution.streaming",
    "harness.running.supervised.copies": "harness.running.replay.replayers",
    "harness.running.supervised.inside": "harness.running.supervised.inner_harness",
    "harness.running.supervised.messages": "harness.running.replay.message_log",
    "harness.running.supervised.news": "harness.running.supervised.events",
    "harness.running.supervised.outside": "harness.running.supervised.launcher",
    "harness.running.supervised.repetition": "harness.running.replay.replayers",
    "harness.running.target_files": "harness.running.planning.target_files",
    "harness.running.threads": "harness.running.execution.threads",
    "harness.running.timed_faults": "harness.running.execution.faults.timed_faults",
    "harness.running.watch": "harness.running.execution.live_checks",
    "harness.running.watchdog": "harness.running.execution.watchdog",
    "harness.runs": "harness.running.run_directory",
    "harness.schedule": "harness.running.execution.faults.schedule",
    "harness.scorecard": "harness.batch.scorecard",
    "harness.selftest": "harness.batch.selftest",
    "harness.shrink": "harness.batch.shrink",
    "harness.streaming": "harness.running.execution.streaming",
    "harness.streams": "harness.contracts.randomness",
    "harness.target": "harness.contracts.target",
    "harness.threads": "harness.running.execution.threads",
    "harness.toll": "harness.running.execution.active_faults",
    "harness.tradeoff": "harness.batch.tradeoff",
    "harness.units": "harness.contracts.units",
    "harness.verdict": "harness.contracts.verdict",
    "harness.watch": "harness.running.execution.live_checks",
    "harness.watchdog": "harness.running.execution.watchdog",
    "harness.witness": "harness.judging.witness",
    "harness.workers": "harness.batch.worker_processes",
    "harness.workload": "harness.contracts.workload",
    "nemeses.moments": "nemeses.fault_timing",
    "reports.compiled_templates": "released",
    "reports.whom": "reports.affected_nodes",
    "targets.toys": "targets.bundled.servers",
    "targets.unanswered": "targets.request_errors",
    "workloads.drawn": "workloads.stateless",
    "workloads.ending": "workloads.final_reads",
}
"""Maps old module names to current names. Both omit the prefix `splitbrain.`.

Submodules move with their package. Names are resolved from left to right, so a key begins with the current name of its
parent package.
"""

RENAMED: dict[str, dict[str, str]] = {
    "harness.running.planning.stored_tests": {"MaelstromSet": "released:MaelstromSet"},
    "harness.clusters.supervised.commands": {
        "POLL_S_MIN": "released:COMMAND_POLL_S_MIN",
        "POLL_S_MAX": "released:COMMAND_POLL_S_MAX",
        "POLL_SHARE": "released:COMMAND_POLL_SHARE",
    },
    "harness.batch.shrink.tries": {"failed": "released:failed_faults"},
    "targets.compose.fields": {
        "host_path": "targets.compose.normalizing:host_path",
        "mount": "targets.compose.normalizing:mount",
        "pairs": "targets.compose.normalizing:pairs",
    },
    "targets.compose.merging": {"resolved": "released:with_extends_resolved"},
    "targets.compose.planning": {"TEMPLATES": "targets.program.suite:TEMPLATES"},
    "targets.compose.project": {"interpolated": "targets.compose.environment:interpolated"},
    "harness.clusters.supervised.configuration": {"MODULES_CHARS": "released:MODULES_CHARS"},
    "harness.running.supervised.inner_harness": {"BEGIN_S": "released:BEGIN_S"},
    "harness.batch.campaign.scheduled_plan": {"GRUDGE_NODES": "released:GRUDGE_NODES"},
    "harness.batch.campaign.random_plan": {
        "RECOVERIES": "harness.batch.campaign.schedules:RECOVERIES",
        "STAYS": "released:STAYS",
        "STANDARD_FAULTS": "released:STANDARD_FAULTS",
        "STANDARD_SHARE": "released:STANDARD_SHARE",
        "TIMES_S": "released:TIMES_S",
    },
    "checkers.counter_bounds": {"INT64_MAX": "released:INT64_MAX", "whole": "released:whole"},
    "checkers.linearizable": {
        "ANOMALIES_MAX": "checkers.core_results:ANOMALIES_MAX",
        "PERMITS_MAX": "checkers.data_types:PERMITS_MAX",
        "UNCONFIRMED": "checkers.core_results:UNCONFIRMED",
        "UNDECIDED_MAX": "checkers.core_results:UNDECIDED_MAX",
        "json_text": "checkers.values:json_text",
        "linearizable": "checkers.core_results:linearizable",
    },
    "checkers.log_files": {"TOLD_MAX": "checkers.log_files:MATCHES_MAX"},
    "checkers.rw_register": {"AXIOMATIC": "released:AXIOMATIC"},
    "harness.batch.campaign.findings": {"Promise": "harness.batch.campaign.findings:ClaimSummary"},
    "harness.batch.campaign.guided.message_counts": {
        "Heard": "harness.batch.campaign.guided.message_counts:MessageCounts"
    },
    "harness.batch.campaign.guided.observations": {
        "Seen": "harness.batch.campaign.guided.observations:Observations",
        "Varied": "harness.batch.campaign.guided.observations:Derivation",
    },
    "harness.batch.campaign.runner": {
        "Begun": "harness.batch.campaign.runner:StartedRun",
        "conduct": "harness.batch.campaign.runner:run_campaign",
    },
    "harness.batch.campaign.search_space": {
        "Menu": "harness.batch.campaign.search_space:SearchSpace",
        "NODES_MIN": "released:NODES_MIN",
        "STAYS": "released:STAYS",
    },
    "harness.batch.comparison": {"best_workload": "harness.running.planning.experiment:first_workload"},
    "harness.batch.gate.case_status": {"Standing": "harness.batch.gate.case_status:CaseStatus"},
    "harness.batch.gate.gate_scheduler": {"conduct": "harness.batch.gate.gate_scheduler:run_cases"},
    "harness.batch.gate.judged_run": {
        "Sighting": "harness.batch.gate.judged_run:Violation",
        "Trial": "harness.batch.gate.judged_run:JudgedRun",
        "conduct": "harness.batch.gate.judged_run:run_and_judge",
    },
    "harness.batch.published.reproduce": {
        "Reproduced": "harness.batch.published.reproduce:Reproduction",
        "Tried": "harness.batch.published.reproduce:SeedResult",
    },
    "harness.batch.ray_worker": {"OtherParts": "harness.batch.ray_worker:VersionMismatch"},
    "harness.batch.selftest": {
        "Clean": "harness.batch.selftest:CleanRun",
        "Found": "harness.batch.selftest:Detection",
        "Hunt": "harness.batch.selftest:BugSearch",
        "conduct": "harness.batch.parallel:perform",
    },
    "harness.batch.worker_processes": {"Workers": "harness.batch.worker_processes:WorkerPool"},
    "harness.cli.campaign_command": {"RUNS": "harness.cli.options:CAMPAIGN_RUNS"},
    "harness.cli.options": {
        "machines_from": "harness.cli.plan_from_options:machines_from",
        "options_of": "harness.cli.plan_from_options:options_of",
        "plan_from": "harness.cli.plan_from_options:plan_from",
    },
    "harness.clusters.docker.cluster": {"T": "harness.clusters.linux.cluster:T"},
    "harness.clusters.docker.root_faults": {"Hands": "harness.clusters.docker.root_faults:RootFaults"},
    "harness.clusters.docker.sidecar_faults": {"Sidecars": "harness.clusters.docker.sidecar_faults:SidecarFaults"},
    "harness.clusters.linux.agent.bundle": {"CLUSTERS": "released:CLUSTERS"},
    "harness.clusters.linux.agent.restore": {"Undo": "harness.clusters.linux.agent.restore:Restore"},
    "harness.clusters.process.cluster": {
        "ProcessCluster": "harness.clusters.process.plugin:ProcessCluster",
        "T": "harness.clusters.linux.cluster:T",
    },
    "harness.cli.new_target": {"JOB": "harness.cli.ci_job:JOB"},
    "harness.contracts.cluster": {"HoldsHarness": "harness.contracts.cluster:SupervisedCluster"},
    "harness.judging.answers": {"NOBODY": "harness.judging.answers:NO_NODE"},
    "harness.pytest_plugin.collect": {"Broken": "harness.pytest_plugin.collect:ClaimFailed"},
    "harness.running.execution.active_faults": {"Toll": "harness.contracts.nemesis:FaultImpact"},
    "harness.running.execution.interpreter": {"Journal": "harness.running.execution.interpreter:OperationRecorder"},
    "harness.running.execution.interpreter.scheduler": {
        "Journal": "harness.running.execution.interpreter.scheduler:OperationRecorder"
    },
    "harness.running.execution.lifecycle": {"conduct": "harness.running.execution.lifecycle:run_on_cluster"},
    "harness.running.execution.live_checks": {"told": "harness.running.execution.live_checks:summary"},
    "harness.running.execution.faults.schedule": {
        "Schedule": "released:Schedule",
        "FaultInjector": "harness.running.execution.faults.injector:FaultInjector",
        "Healing": "harness.running.execution.faults.injector:Healing",
        "NemesisWorker": "harness.running.execution.faults.injector:FaultInjector",
        "PATIENCE_INTERVALS": "harness.running.execution.faults.timing:PATIENCE_INTERVALS",
        "PATIENCE_S_MAX": "harness.running.execution.faults.timing:PATIENCE_S_MAX",
        "healing": "harness.running.execution.faults.injector:healing",
    },
    "harness.running.planning.confidential": {"Journal": "harness.running.planning.confidential:RedactingRecorder"},
    "harness.running.planning.plan": {"Part": "harness.running.planning.plan:PluginSpec"},
    "harness.running.replay.message_log": {"Overhearing": "harness.running.replay.replayers:Overhearing"},
    "harness.running.replay.violation_messages": {"same": "harness.running.replay.replayers:same"},
    "harness.batch.campaign.schedules": {"GRUDGES": "nemeses.partition:DEFAULT", "VICTIMS": "nemeses.stopping:VICTIMS"},
    "harness.contracts.faults": {"CUTS": "released:CUTS", "RESTARTS": "released:RESTARTS", "STOPS": "released:STOPS"},
    "harness.contracts.faults.effect_check": {
        "CUTS": "released:CUTS",
        "RESTARTS": "released:RESTARTS",
        "SCARCITIES": "released:SCARCITIES",
        "SHAPES": "released:SHAPES",
        "STOPS": "released:STOPS",
        "why_never_bit": "released:why_never_bit",
    },
    "harness.running.execution.faults.failover": {"fails_over": "released:fails_over"},
    "harness.running.execution.faults.handover": {"hands_over": "released:hands_over"},
    "harness.running.execution.faults.rotation": {"rotates": "released:rotates"},
    "harness.running.execution.faults.injector": {
        "PATIENCE_INTERVALS": "harness.running.execution.faults.timing:PATIENCE_INTERVALS",
        "PATIENCE_S_MAX": "harness.running.execution.faults.timing:PATIENCE_S_MAX",
    },
    "reports.clocks": {"FAMILY": "released:CLOCK_FAMILY"},
    "targets.program.described": {"NOT_CLAIMED": "released:NOT_CLAIMED"},
    "targets.program.target": {"NOT_CLAIMED": "released:NOT_CLAIMED"},
    "reports.markdown": {"CHARS_MAX": "released:CHARS_MAX"},
    "reports.serve.respond": {"told": "reports.serve.respond:problem_page"},
}
"""The renamed attributes of each module, as `{current module: {old attribute: "module:attribute"}}`.

Module names omit the prefix `splitbrain.`.
"""


def install() -> OldNames:
    """Installs the import finder for old names at the front of `sys.meta_path`. Idempotent."""
    finder = next((one for one in sys.meta_path if isinstance(one, OldNames)), None) or OldNames()
    others = [one for one in sys.meta_path if one is not finder and getattr(one, "__name__", "") != "AsksForOldNames"]
    sys.meta_path[:] = [finder, *others]
    return finder


def today(name: str) -> str:
    """Returns the current full name of a module that may have been renamed. `name` may omit `splitbrain.`."""
    current = ""
    for part in name.removeprefix(f"{PACKAGE}.").split("."):
        current = f"{current}.{part}" if current else part
        current = MOVED.get(current, current)
    return f"{PACKAGE}.{current}"


def resolve(name: str) -> str:
    """Returns the real name of the module that `import name` would load, or `name` if there is no such module."""
    from importlib.util import find_spec

    try:
        spec = find_spec(name)
    except ModuleNotFoundError:
        return name
    if spec is None:
        return name
    return spec.loader.spec.name if isinstance(spec.loader, Alias) else spec.name


class OldNames:
    """An import finder that resolves the module names of earlier releases.

    It must precede Python's own finders, which would load a second copy of a module from the package's directory or
    the working directory. A user's package named `harness`, `targets` and so on still takes precedence.
    """

    def find_spec(self, name: str, path: Sequence[str] | None = None, target: ModuleType | None = None) -> Any:
        top, _, below = name.partition(".")
        if top == PACKAGE and below:
            if today(name) != name:
                return _alias(name)
            spec = self._find_elsewhere(name, path) if below in RENAMED else None
            if spec is not None:
                spec.loader = _WithOldAttributes(spec.loader, RENAMED[below])
            return spec
        if top not in FOLDERS:
            return None
        if below and sys.modules[name.rpartition(".")[0]].__name__.startswith(f"{PACKAGE}."):
            return _alias(name)
        other = self._find_elsewhere(name, path)
        if other is None or _is_our_own(other, name):
            return _alias(name)
        if not below and other.origin is None:
            other.loader = Shared(other.loader)
        return other

    def _find_elsewhere(self, name: str, path: Sequence[str] | None) -> Any:
        found = (finder.find_spec(name, path) for finder in sys.meta_path if finder is not self)
        return next((spec for spec in found if spec is not None), None)


def _is_our_own(spec: ModuleSpec, name: str) -> bool:
    """Returns whether `spec` refers to one of splitbrain's own packages, as it may in a source checkout."""
    from pathlib import Path

    init = Path(__file__).parent / name / "__init__.py"
    return spec.origin is not None and init.exists() and init.samefile(spec.origin)


class Shared:
    """The loader for a user's namespace package that has the same name as a splitbrain package.

    An example is `workloads`. If the user's package lacks an attribute, the attribute is looked up in splitbrain's
    package.
    """

    def __init__(self, loader: Any) -> None:
        self.loader = loader

    def create_module(self, spec: ModuleSpec) -> None:
        """Returns None, so that Python creates the module object as usual."""

    def exec_module(self, module: Any) -> None:
        module.__getattr__ = lambda name: getattr(import_module(f"{PACKAGE}.{module.__name__}"), name)


class _WithOldAttributes:
    """A loader wrapper that makes a module's former attribute names available. Names are resolved on first use."""

    def __init__(self, loader: Any, places: dict[str, str]) -> None:
        self._loader = loader
        self._places = places

    def __getattr__(self, name: str) -> Any:
        return getattr(self._loader, name)

    def exec_module(self, module: Any) -> None:
        def missing(name: str) -> object:
            if name == "__all__":  # for `from module import *`
                return [*(each for each in vars(module) if not each.startswith("_")), *self._places]
            if name not in self._places:
                raise AttributeError(f"module {module.__name__!r} has no attribute {name!r}")
            where, _, attribute = self._places[name].partition(":")
            return getattr(import_module(f"{PACKAGE}.{where}"), attribute)

        module.__getattr__ = missing
        self._loader.exec_module(module)


def _alias(name: str) -> ModuleSpec | None:
    from importlib.machinery import ModuleSpec
    from importlib.util import find_spec

    try:
        found = find_spec(today(name))
    except ModuleNotFoundError:
        return None
    if found is None:
        return None
    loader: Any = Alias(name, found)
    spec = ModuleSpec(name, loader, origin=found.origin)
    spec.submodule_search_locations = found.submodule_search_locations
    return spec


class Alias:
    """A loader that imports a module by its old name. The old and current names share one module object."""

    def __init__(self, name: str, spec: ModuleSpec) -> None:
        self.name = name
        self.spec = spec

    def create_module(self, spec: ModuleSpec) -> ModuleType:
        return import_module(self.spec.name)

    def exec_module(self, module: ModuleType) -> None:
        """Restores the module's real `__spec__`, which Python overwrites when the module is imported by an old name."""
        module.__spec__ = self.spec

    def get_code(self, name: str) -> CodeType | None:
        """Returns the module's code, so that `python -m` works with an old module name."""
        loader: Any = self.spec.loader
        code: CodeType | None = loader.get_code(self.spec.name)
        return code
