# mypy: disallow-any-explicit
"""The `splitbrain doctor` command."""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import TYPE_CHECKING

import click

from splitbrain.harness.cli._options.options import host_options, json_option
from splitbrain.harness.cli.output import echo

if TYPE_CHECKING:
    from splitbrain.harness.contracts._documents.listings import DoctorDocument


@click.command("doctor")
@host_options
@json_option
def command(as_json: bool, **given: object) -> None:
    """Show which clusters and faults this machine supports, and what is missing for the others.

    With --hosts, check the given machines as nodes of an ssh cluster instead.
    """
    from splitbrain.harness.cli import show
    from splitbrain.harness.cli._linux import platform_notes
    from splitbrain.harness.cli._options.plan_from_options import machines_from
    from splitbrain.harness.clusters import doctor

    machines = machines_from(given)
    findings: DoctorDocument = doctor.examine_machines(machines) if machines else doctor.examine()
    if as_json:
        echo(json.dumps(findings))
        return
    out = show.console()
    table = show.table("", *findings)
    for power in doctor.POWERS:
        answers = (findings[cluster][power] for cluster in findings)
        table.add_row(power, *map(_word, answers))
    out.print(table)
    for cluster, reasons in findings.items():
        for reason, powers in _by_reason(reasons).items():
            does_not = "may do" if reason == doctor.ASK_THE_MACHINES else "cannot do"
            out.print(f"{cluster} {does_not} {', '.join(powers)}: {show.plain(reason)}")
    if not machines:
        for caveat in [*doctor.simulator_caveat().splitlines(), *platform_notes()]:
            out.print(show.plain(caveat))


def _word(answer: str | None) -> str:
    from splitbrain.harness.clusters import doctor

    if answer is None:
        return "[green]yes[/]"
    return "?" if answer == doctor.ASK_THE_MACHINES else "[red]no[/]"


def _by_reason(answers: Mapping[str, str | None]) -> dict[str, list[str]]:
    found: dict[str, list[str]] = {}
    for power, reason in answers.items():
        if reason is not None:
            found.setdefault(reason, []).append(power)
    return found
