"""Conversion of command-line options into plans, ssh hosts and checker options."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any

from pydantic import ValidationError

from splitbrain.harness.contracts.errors import PlanError, UsageError
from splitbrain.harness.contracts.option_signatures import Option
from splitbrain.harness.contracts.quotas import Quotas
from splitbrain.harness.contracts.suggestions import no_such
from splitbrain.harness.running.planning import documents, target_files
from splitbrain.harness.running.planning.experiment import first_workload, needed_nodes
from splitbrain.harness.running.planning.plan import Plan, PluginSpec
from splitbrain.harness.running.planning.plugin_types import EXPECTATION


def machines_from(given: Mapping[str, Any]) -> dict[str, Any]:
    """Returns the ssh cluster's settings from the command line. Raises `UsageError` if they conflict."""
    named: dict[str, Any] = {}
    if given["hosts"] is not None and given["hosts_file"] is not None:
        raise UsageError("--hosts and --hosts-file cannot be combined")
    if given["hosts"] is not None:
        named["hosts"] = [name.strip() for name in given["hosts"].split(",") if name.strip()]
    if given["hosts_file"] is not None:
        from splitbrain.harness.clusters.ssh import hosts

        named |= hosts.read(given["hosts_file"])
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


def plan_from(target: str | None, plan_file: Path | None, given: dict[str, Any], *, plain: bool = False) -> Plan:
    """Builds a plan from command-line options. The default workload is the target's first workload.

    `plain` is ignored; it is accepted for compatibility. Raises `PlanError` or `UsageError`.
    """
    # Expanded only once, because reading a compose file builds its images.
    described = None if target is None else target_files.expanded(target, Path.cwd())
    if described is not None and plan_file is None and given["workload"] is None:
        given = {**given, "workload": first_workload(PluginSpec.of(described))}
    overrides = {
        name: given[name]
        for name in (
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
        )
        if given[name] is not None
    }
    if target is not None:
        overrides["target"] = described if given["bug"] is None else {"name": target, "bug": given["bug"]}
    elif given["bug"] is not None:
        raise UsageError(
            "--bug needs a TARGET on the command line; in a plan file, write `target: {name: ..., bug: ...}`"
        )
    if given.get("value_size") is not None:
        overrides["value_size"] = given["value_size"]
    if given.get("stop_on_violation") is not None:
        overrides["stop_on_violation"] = given["stop_on_violation"]
    if given["expect"]:
        overrides["expect"] = [_inline_yaml(text) for text in given["expect"]]
    machines = machines_from(given)
    sized = given["nodes"] is not None or plan_file or machines
    if target is not None and not sized and (nodes := needed_nodes(PluginSpec.of(described))):
        overrides["nodes"] = nodes
    if machines:
        overrides.setdefault("cluster", "ssh")
    base = Plan.build(_nemeses(given) | overrides, plan_file).with_quotas(quotas_from(given))
    return _with_workload(_with_machines(base, machines, given) if machines else base, given)


def _nemeses(given: dict[str, Any]) -> dict[str, Any]:
    if given["nemesis"] is None:
        if given["interval"] is not None:
            raise UsageError("--interval needs --nemesis, because it sets the time between faults")
        return {}
    names = [name.strip() for name in given["nemesis"].split(",") if name.strip() and name.strip() != "none"]
    interval = {} if given["interval"] is None else {"interval": given["interval"]}
    parts = [name.partition("@") for name in names]  # kill@etcd aims at a role
    return {"nemeses": [{"name": name, **interval, **({"roles": [role]} if role else {})} for name, _, role in parts]}


def _with_machines(plan: Plan, machines: Mapping[str, Any], given: dict[str, Any]) -> Plan:
    if plan.cluster.name != "ssh":
        raise UsageError(f"--hosts, --ssh-key and --known-hosts are for the ssh cluster, not for {plan.cluster.name}")
    kept = plan.cluster.options
    if "hosts" in machines:
        kept = {name: value for name, value in kept.items() if name != "addresses"}
    options = {**kept, **machines}
    nodes = plan.nodes if given["nodes"] is not None or "hosts" not in machines else len(machines["hosts"])
    fields = plan.model_dump() | {"cluster": {"name": "ssh", "options": options}, "nodes": nodes}
    return Plan.build(fields)


def _with_workload(plan: Plan, given: dict[str, Any]) -> Plan:
    options = {name: given[name] for name in ("rate", "keys") if given[name] is not None}
    name = given["workload"] or plan.workload.name
    if not options and name == plan.workload.name:
        return plan
    kept = plan.workload.options if name == plan.workload.name else {}
    return plan.model_copy(
        update={"workload": plan.workload.model_copy(update={"name": name, "options": {**kept, **options}})}
    )


def _inline_yaml(text: str) -> Any:
    try:
        return documents.parse(text, "--expect", EXPECTATION).value
    except PlanError as problem:
        raise UsageError(
            f"invalid --expect {text!r} ({problem}); "
            "expected a name, or inline YAML such as {availability: {min: 0.99}}"
        ) from None


def options_of(words: Iterable[str], declared: Iterable[Option] = ()) -> dict[str, Any]:
    """Parses `NAME=VALUE` arguments, in which each value is YAML. Raises `UsageError` for an invalid argument.

    `declared` gives the type of each option.
    """
    types = {option.name: option.annotation for option in declared}
    options: dict[str, Any] = {}
    for word in words:
        name, separator, value = word.partition("=")
        if not separator or not name.isidentifier():
            raise UsageError(f"--option {word!r}: expected NAME=VALUE, such as linearizable_keys=true")
        try:
            read = documents.parse(value, name, types.get(name, Any)).value
        except PlanError as problem:
            raise UsageError(f"--option {word!r}: the value is not valid YAML ({problem})") from None
        if repr(options.setdefault(name, read)) != repr(read):
            raise UsageError(f"--option {name} is given twice, as {options[name]!r} and as {read!r}: give only one")
    return options
