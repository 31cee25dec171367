"""Conversion of command-line options into plans, ssh hosts and checker options."""

import re
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from pydantic import ValidationError

from splitbrain.harness.basics import plugins, yaml_files
from splitbrain.harness.basics.errors import PlanError, UsageError
from splitbrain.harness.basics.text import no_such, printable
from splitbrain.harness.contracts.quotas import Quotas
from splitbrain.harness.plans import inputs, syntax
from splitbrain.harness.plans.factories import first_workload, needed_nodes
from splitbrain.harness.plans.plan import EXPECTATION, Plan, PluginSpec, dropped_options, is_same_target, plugins_in
from splitbrain.harness.plans.targets import expand_target
from splitbrain.harness.terminal.output import echo

_SAME_AS_IN_PLANS = (
    "cluster",
    "nodes",
    "concurrency",
    "time",
    "timeout",
    "settle",
    "recovery",
    "seed",
    "keep_quorum",
    "watchdog",
    "value_size",
    "stop_on_violation",
)
"""The options that set the plan field of the same name."""

_NAMES = re.compile(r"[\w.:-]+(, *[\w.:-]+)+")


def machines_from(given: Mapping[str, Any]) -> dict[str, Any]:
    """Returns the ssh cluster's settings from the command line. Raises `UsageError` if they conflict."""
    named: dict[str, Any] = {}
    if given["hosts"] is not None and given["hosts_file"] is not None:
        raise UsageError("--hosts and --hosts-file cannot be combined")
    if given["hosts"] is not None:
        named["hosts"] = [name.strip() for name in given["hosts"].split(",") if name.strip()]
    if given["hosts_file"] is not None:
        from splitbrain.harness.clusters.ssh import connection

        named |= connection.read_hosts(given["hosts_file"])
    access = {"key": given["ssh_key"], "known_hosts": given["known_hosts"]}
    return named | {name: str(value) for name, value in access.items() if value is not None}


def quotas_from(given: Mapping[str, Any]) -> dict[str, str]:
    """Returns the settings of the `--quota` options. Raises `UsageError` if one is invalid."""
    settings: dict[str, str] = {}
    for word in given.get("quota") or ():
        name, separator, value = (part.strip() for part in word.partition("="))
        if not separator:
            raise UsageError(f"--quota {word!r}: expected NAME=VALUE, such as log=1GB")
        if name not in Quotas.model_fields:
            raise UsageError(f"--quota: {no_such('quota', name, Quotas.model_fields)}")
        if settings.setdefault(name, value) != value:
            raise UsageError(f"--quota {name} is given twice, as {settings[name]!r} and as {value!r}: give only one")
        try:
            Quotas().changed({name: value})
        except ValidationError as problem:
            raise UsageError(f"--quota {word!r}: {problem.errors()[0]['msg'].removeprefix('Value error, ')}") from None
    return settings


def plan_from(target: str | None, plan_file: Path | None, given: dict[str, Any]) -> Plan:
    """Builds a plan from command-line options. The default workload is the target's first workload.

    Raises `PlanError` or `UsageError`.
    """
    if "," in (given["workload"] or ""):
        raise UsageError(f"--workload {given['workload']}: a run has one workload; `splitbrain test` takes several")
    plan = _plan(target, plan_file, given)
    _note_replaced([] if target is None else [target], plan_file, given)
    if "contenders" in _planned(plan_file):
        echo(f"note: the contenders of {plan_file} and their options apply only to splitbrain compare", err=True)
    return plan


def _plan(target: Any, plan_file: Path | None, given: dict[str, Any]) -> Plan:
    """Builds the plan of `target`, which is written in any form that a plan accepts."""
    planned = _planned(plan_file)
    overrides = {name: given[name] for name in _SAME_AS_IN_PLANS if given.get(name) is not None}
    overrides |= _nemeses(given, planned)
    if given["expect"]:
        overrides["expect"] = [claim for text in given["expect"] for claim in _expectations(text)]
    if machines := machines_from(given):
        overrides.setdefault("cluster", "ssh")
    if target is not None:
        overrides["target"] = _with_bug(target, given["bug"])
    elif given["bug"] is not None:
        raise UsageError(
            "--bug needs a TARGET on the command line; in a plan file, write `target: {name: ..., bug: ...}`"
        )
    if target is not None and plan_file is None:
        # Expanded only once, because reading a compose file builds its images.
        overrides["target"] = expand_target(overrides["target"], Path.cwd())
        given = {**given, "workload": given["workload"] or first_workload(PluginSpec.of(overrides["target"]))}
    if plan_file and target is None:
        warn_of_missing_files(plan_file)
    plan = Plan.build(overrides, plan_file).with_quotas(quotas_from(given))
    if machines:
        plan = _with_machines(plan, machines, is_sized="nodes" in overrides or "nodes" in planned)
    elif target is not None and "nodes" not in plan.model_fields_set and (nodes := needed_nodes(plan.target)):
        plan = plan.model_copy(update={"nodes": nodes})
    return _with_workload(plan, given)


def warn_of_missing_files(plan_file: Path) -> None:
    """Says why the plan of another machine's run is about to fail."""
    for message in inputs.missing_files(plan_file):
        echo(printable(f"warning: {message}"), err=True)


def _planned(plan_file: Path | None) -> Mapping[str, Any]:
    """Returns the fields that the plan file sets."""
    fields = yaml_files.read(plan_file, Plan).value if plan_file else None
    return fields if isinstance(fields, dict) else {}


def _note_replaced(targets: Sequence[Any], plan_file: Path | None, given: dict[str, Any]) -> None:
    """Prints a note if the plan file has options for a plugin that the command line replaces."""
    if plan_file is None:
        return
    planned, folder = _planned(plan_file), yaml_files.folder_of(plan_file)
    named = {name: given[name] for name in ("cluster", "workload") if given[name]} | _nemeses(given, planned)
    if machines_from(given):
        named["cluster"] = "ssh"
    if targets and not any(is_same_target(planned.get("target"), target, folder) for target in targets):
        named["target"] = targets[0]
    for plugin in dropped_options(planned, named, folder):
        echo(f"note: the command line replaces {plugin} of {plan_file}, so these options have no effect", err=True)


def _with_bug(target: Any, bug: str | None) -> Any:
    if bug is None:
        return target
    name, options = syntax.target_and_options(target)
    if options.setdefault("bug", bug) != bug:
        raise UsageError(f"--bug {bug} and bug={options['bug']} conflict: give only one of them")
    return syntax.shortest_spelling(name, options)


def _nemeses(given: dict[str, Any], planned: Mapping[str, Any]) -> dict[str, Any]:
    interval = {} if given["interval"] is None else {"interval": given["interval"]}
    if given["nemesis"] is not None:
        names = [name.strip() for name in given["nemesis"].split(",") if name.strip() and name.strip() != "none"]
    elif not interval:
        return {}
    elif not (names := [name for name, _ in plugins_in(planned.get("nemeses"))]):
        raise UsageError("--interval needs --nemesis, because it sets the time between faults")
    parts = [name.partition("@") for name in names]  # kill@etcd aims at a role
    return {"nemeses": [{"name": name, **interval, **({"roles": [role]} if role else {})} for name, _, role in parts]}


def _with_machines(plan: Plan, machines: Mapping[str, Any], *, is_sized: bool) -> Plan:
    if plan.cluster.name != "ssh":
        raise UsageError(f"--hosts, --ssh-key and --known-hosts are for the ssh cluster, not for {plan.cluster.name}")
    kept = plan.cluster.options
    if "hosts" in machines:
        kept = {name: value for name, value in kept.items() if name != "addresses"}
    options = {**kept, **machines}
    nodes = plan.nodes if is_sized or "hosts" not in machines else len(machines["hosts"])
    fields = plan.model_dump() | {"cluster": {"name": "ssh", "options": options}, "nodes": nodes}
    return Plan.build(fields)


def _with_workload(plan: Plan, given: dict[str, Any]) -> Plan:
    options = {name: given[name] for name in ("rate", "keys") if given[name] is not None}
    name = plugins.spelled("workloads", given["workload"] or plan.workload.name)
    if not options and name == plan.workload.name:
        return plan
    kept = plan.workload.options if name == plan.workload.name else {}
    return plan.model_copy(
        update={"workload": plan.workload.model_copy(update={"name": name, "options": {**kept, **options}})}
    )


def _expectations(text: str) -> list[Any]:
    """Reads one value of `--expect`. Like faults, names without options may be separated by commas."""
    return list(map(_inline_yaml, text.split(",") if _NAMES.fullmatch(text) else [text]))


def _inline_yaml(text: str) -> Any:
    try:
        return yaml_files.parse(text, "--expect", EXPECTATION).value
    except PlanError as problem:
        raise UsageError(
            f"invalid --expect {text!r} ({problem}); "
            "expected a name, or inline YAML such as {availability: {min: 0.99}}"
        ) from None
