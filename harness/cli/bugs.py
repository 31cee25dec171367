# mypy: disallow-any-explicit
"""The `splitbrain bugs` command."""

import json
from pathlib import Path
from typing import TYPE_CHECKING

import click

from splitbrain.harness.basics.plugins import printed_checker_name
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.cli.options import (
    batch_options,
    clean_seeds_option,
    json_option,
    limit_s,
    markdown_option,
    runs_option,
    seeds_option,
)
from splitbrain.harness.terminal.output import echo, saving

if TYPE_CHECKING:
    from splitbrain.harness.batch.failure_identity import JudgedRun
    from splitbrain.harness.documents.commands import SeedDocument
    from splitbrain.harness.selftest.published import Release, Reproduction


@click.group("bugs", invoke_without_command=True)
@markdown_option
@json_option
@click.pass_context
def command(context: click.Context, markdown: Path | None, as_json: bool) -> None:
    """List published bugs of real systems, or reproduce one.

    \b
    splitbrain bugs
    splitbrain bugs reproduce nats-power-loss
    """
    if context.invoked_subcommand is not None:
        return
    from splitbrain.harness.basics import files
    from splitbrain.harness.selftest import published
    from splitbrain.harness.terminal import show

    bugs = [published.load_bug(name) for name in published.bug_names()]
    if markdown is not None:
        with saving():
            files.write(markdown, published.bugs_page(bugs))
        echo(str(markdown))
    elif as_json:
        echo(json.dumps([bug.model_dump(mode="json") for bug in bugs]))
    else:
        from splitbrain.harness.terminal.show import print_row

        out = show.console()
        width = max(len(bug.name) for bug in bugs)
        for kind, group in published.by_kind(bugs).items():
            out.print(f"{kind.value} ({len(group)}):")
            for bug in group:
                summary = f"{bug.system} {bug.broken.version}: {bug.title} ({bug.found_by})"
                print_row(out, f"  [bold]{show.plain(bug.name):<{width}}[/]  ", show.plain(summary))


@command.command("reproduce")
@click.argument("name", metavar="NAME")
@seeds_option(shown="ten times the number recorded for the bug", most=10_000)
@clean_seeds_option(default=5)
@batch_options()
@runs_option
@json_option
def reproduce_command(
    name: str,
    seeds: int | None,
    clean_seeds: int,
    jobs: int | None,
    runs_root: Path,
    as_json: bool,
    budget: str | None = None,
    cpu_budget: str | None = None,
) -> int:
    """Reproduce a published bug, then check that the fixed version passes.

    NAME is a name from `splitbrain bugs`, or a YAML file that describes another bug. Packages are downloaded from their
    public registries, verified and cached. The exit code is 0 if the bug occurred and the fixed version passed, 1 if
    the bug did not occur or the fixed version failed, and 3 if the runs were inconclusive.
    """
    from splitbrain.harness.batch.budget import Budget
    from splitbrain.harness.batch.runner import runner_for
    from splitbrain.harness.selftest import published
    from splitbrain.harness.terminal import show

    bug = published.load_bug(name)
    out = show.console()
    if not as_json:
        out.print(f"[bold]{show.plain(bug.title)}[/]  {show.plain(bug.system)}, found by {show.plain(bug.found_by)}")
        out.print(f"  {show.plain(bug.story.strip())}")

    def watch(release: Release, run: JudgedRun) -> None:
        if not as_json:
            label, row = published.release_label(bug, release), published.seed_row(bug, run)
            out.print(f"  {show.plain(label)}  seed {run.seed}: {_result_text(row)}")

    with runner_for([], runs_root, Budget(limit_s(budget), limit_s(cpu_budget)), jobs=jobs) as runner:
        outcome = published.reproduce(bug, runner, watch, seeds_max=seeds or 10 * bug.seeds, clean_seeds=clean_seeds)
    echo(json.dumps(outcome.to_json())) if as_json else _show(outcome)
    return outcome.verdict.exit_code


def _result_text(row: SeedDocument) -> str:
    from splitbrain.harness.terminal import show

    verdict = show.verdict(row["verdict"])
    if row["claim"]:
        return f"{verdict}  {show.plain(printed_checker_name(row['claim']))}: {show.plain(row['message'])}"
    return f"{verdict}  {show.plain(row['problem'])}" if row["problem"] else verdict


def _show(outcome: Reproduction) -> None:
    from splitbrain.harness.selftest.published import release_label
    from splitbrain.harness.terminal import show

    out = show.console()
    bug, found = outcome.bug, outcome.found
    verdict = show.verdict(outcome.verdict.value)
    if outcome.is_cut_short:
        out.print("  the budget ran out")
    if found is None:
        out.print(f"{verdict}  {show.plain(bug.name)} did not occur in {len(outcome.broken)} runs")
        return
    held = sum(one.result.verdict is Verdict.PASS for one in outcome.repaired)
    control = f"; {show.plain(release_label(bug, bug.repaired))} held in {held} of {len(outcome.repaired)} runs"
    after = f"after {len(outcome.broken)} runs and {outcome.seconds:.0f} s"
    out.print(f"{verdict}  {show.plain(bug.name)} occurred {after}{control if outcome.repaired else ''}")
    out.print(f"  {show.plain(found.folder)}/report.html", soft_wrap=True)
