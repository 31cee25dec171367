"""The work of `splitbrain doctor`, which says which clusters and faults this machine supports."""

import json
from collections.abc import Mapping
from functools import cache
from typing import TYPE_CHECKING, Any, NamedTuple

from splitbrain.harness.basics import invocation, plugins
from splitbrain.harness.basics.errors import ClusterError, SplitbrainError
from splitbrain.harness.cli.linux import platform_note
from splitbrain.harness.cli.plan_options import machines_from
from splitbrain.harness.clusters.programs import supervisor
from splitbrain.harness.contracts.cluster import CAPABILITIES, Cluster, load_cluster
from splitbrain.harness.documents import run_directory
from splitbrain.harness.terminal import show
from splitbrain.harness.terminal.output import echo
from splitbrain.harness.terminal.show import print_row

if TYPE_CHECKING:
    from splitbrain.harness.documents.commands import DoctorDocument


POWERS = ("available", *CAPABILITIES)
"""The columns of the `doctor` table: whether the cluster is available, and then one column per capability."""


ASK_THE_MACHINES = "depends on the machines: check them with --hosts"
"""The text that `doctor` shows for a capability that can be probed only on the remote machines."""


def examine() -> Mapping[str, Mapping[str, str | None]]:
    """Probes each capability of each cluster. A result is None if the capability is available, or else the reason why
    not.

    Probing changes nothing on the machine. If a cluster plugin fails to load, the error message is the result for all
    of that cluster's capabilities.
    """
    found: dict[str, Mapping[str, str | None]] = {}
    for name in plugins.names("clusters"):
        try:
            cluster = load_cluster(name)
        except SplitbrainError as problem:
            found[name] = dict.fromkeys(POWERS, str(problem))
            continue
        kinds = cluster.kinds()
        found |= {name: _probe(cluster)} | {f"{name}, {kind}": _probe(each) for kind, each in kinds.items()}
        if name == "sim" and (programs := found.get("sim, programs")):
            obstacle = programs["available"] or _containers().obstacle
            found["sim, compose"] = dict.fromkeys(POWERS, obstacle) if obstacle else programs
    return found


def examine_machines(options: Mapping[str, Any]) -> Mapping[str, Mapping[str, str | None]]:
    """Probes each capability on each machine of an ssh cluster.

    A result is None if the capability is available, or else the reason why not. Raises `UsageError` if `options` are
    invalid.
    """
    answers: Mapping[str, Mapping[str, str | None]] = plugins.load("clusters", "ssh").probe_hosts(options)
    return answers


def simulator_caveat() -> str:
    """Returns a line for each way in which simulations on this machine differ from those on others, if any."""
    if invocation.cluster_obstacle("sim"):
        return ""
    lines = []
    if leaks := run_directory.describe_leaks(supervisor.machine_support().leaks):
        lines.append(f"sim runs real programs here, but such runs may not replay exactly: {leaks}")
    if _containers().in_memory:
        lines.append(
            f"sim keeps what services write outside their volumes in memory; to use a disk, {supervisor.LAYERS_REMEDY}"
        )
    return "\n".join(lines)


class _Containers(NamedTuple):
    """Why containers cannot be simulated, if so, and whether their writable layers are kept in memory."""

    obstacle: str | None = None
    in_memory: bool = False


@cache
def _containers() -> _Containers:
    if not supervisor.machine_support().isolated:
        return _Containers(f"the simulator needs namespaces to run images: {run_directory.namespaces_remedy()}")
    try:
        with supervisor.take_folder() as home:
            return _Containers(in_memory=supervisor.are_layers_in_memory(home))
    except ClusterError as problem:
        return _Containers(str(problem))


def _probe(cluster: type[Cluster]) -> dict[str, str | None]:
    try:
        given = cluster.probe()
    except SplitbrainError as problem:
        return dict.fromkeys(POWERS, str(problem))
    if cluster.has_real_network and given.get("available") is None:
        return {"available": None, **dict.fromkeys(CAPABILITIES, ASK_THE_MACHINES)}
    return {power: given.get(power, "not supported by this cluster") for power in POWERS}


_CLUSTERS = {
    "docker": "one container per node",
    "local": "child processes that speak Maelstrom's protocol",
    "process": "real processes in Linux namespaces",
    "sim": "simulator, for stores in Python",
    "sim, programs": "simulator, for real programs",
    "sim, compose": "simulator, for compose files",
    "ssh": "remote machines",
}

_FAULTS = {
    "partition": "partitions",
    "reject": "connection resets",
    "delay": "delayed packets",
    "loss": "lost packets",
    "duplicate": "duplicated packets",
    "reorder": "reordered packets",
    "rate": "bandwidth limits",
    "kill": "kills",
    "signal": "signals",
    "pause": "pauses",
    "memory": "memory limits",
    "cpu": "CPU limits",
    "clock": "wrong clocks",
    "disk-full": "full disks",
    "disk-read-only": "read-only disks",
    "disk-hang": "hanging disks",
    "disk-slow": "slow disks",
    "disk-error": "disk errors",
    "power-loss": "power losses",
    "corrupt": "damaged files",
    "wipe": "erased disks",
}
"""The faults that each capability of a cluster allows. Only `--json` has the names of the capabilities."""

_OF_CONNECTIONS = ("direct-route", "peers", "client-programs")
"""The findings about a remote machine that concern no fault. Each is a sentence of its own."""


def run_doctor(as_json: bool, **given: object) -> None:
    """Examines this machine or the given hosts, and prints the findings."""
    machines = machines_from(given)
    findings: DoctorDocument = examine_machines(machines) if machines else examine()
    if as_json:
        echo(json.dumps(findings))
        return
    out = show.console()
    usable = [name for name, answers in findings.items() if answers["available"] is None]
    if not machines:
        clusters = ", ".join(dict.fromkeys(name.partition(",")[0] for name in usable))
        out.print(
            f"[bold]Tests can run here on these clusters (--cluster): {clusters}.[/]"
            if usable
            else "No test can run here."
        )
    for name, answers in findings.items():
        mark = "[green]✓[/] " if name in usable else "[red]✗[/] "
        heading, *details = _lines(answers)
        print_row(out, mark, show.plain(f"{name if machines else _cluster_in_words(name)}: {heading}"))
        for line in details:
            print_row(out, "    ", show.plain(line))
    if not machines:
        for caveat in [*simulator_caveat().splitlines(), platform_note()]:
            out.print(show.plain(caveat))


def _cluster_in_words(name: str) -> str:
    return f"{name.partition(',')[0]} ({_CLUSTERS[name]})" if name in _CLUSTERS else name


def _lines(answers: Mapping[str, str | None]) -> list[str]:
    """Says whether a cluster is available, and then which faults it lacks, and why."""

    if obstacle := answers["available"]:
        return [obstacle]
    notes = [note for name in _OF_CONNECTIONS if (note := answers.get(name))]
    lacking = _by_reason({name: reason for name, reason in answers.items() if name not in _OF_CONNECTIONS})
    if ASK_THE_MACHINES in lacking:
        return ["its faults depend on the machines: check them with --hosts"]
    lines = [f"{', '.join(_FAULTS.get(one, one) for one in faults)}: {reason}" for reason, faults in lacking.items()]
    return ["can inject all faults" + ", except" * bool(lines), *lines, *notes]


def _by_reason(answers: Mapping[str, str | None]) -> dict[str, list[str]]:
    found: dict[str, list[str]] = {}
    for power, reason in answers.items():
        if reason is not None:
            found.setdefault(reason, []).append(power)
    return found
