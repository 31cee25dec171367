"""The `splitbrain run` command."""

import json
import shlex
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from splitbrain.harness.basics.plugins import printed_checker_name
from splitbrain.harness.cli.completion import names
from splitbrain.harness.cli.options import (
    json_option,
    plan_options,
    runs_option,
    stop_on_violation_option,
    verbose_option,
)
from splitbrain.harness.cli.usage import GroupedCommand
from splitbrain.harness.terminal.output import echo

if TYPE_CHECKING:
    from splitbrain.harness.running.outcome import Outcome


@click.command("run", cls=GroupedCommand)
@click.argument("target", required=False, shell_complete=names("targets"))
@plan_options(workload="the first that the target supports")
@stop_on_violation_option(shown="off")
@runs_option
@verbose_option
@json_option
def command(
    target: str | None, plan_file: Path | None, runs_root: Path, as_json: bool, verbose: bool = False, **given: Any
) -> int:
    """Make one run of TARGET with the faults that you name, and check its claims.

    By default, a run has no faults. To search for a failure with faults that splitbrain chooses, use
    `splitbrain test TARGET`.

    TARGET is a compose file, a target file, or a name from `splitbrain list targets`, optionally followed by
    :OPTION=VALUE,... It can also be a pytest scenario, as FILE.py::TEST. A file with the setting `api` is tested from
    its OpenAPI description.

    --stop-on-violation ends the load early, for the claims that can be checked during the run.

    A simulation that fails is replayed to find its cause. SPLITBRAIN_CAUSE_BUDGET=0 in the environment skips that.

    The exit code is 0 if all claims hold, 1 if one was violated, and 3 if the run was inconclusive.

    \b
    Examples:
      splitbrain run raft --fault partition,kill --time 20s --seed 7
      splitbrain run compose.yaml --fault kill
      splitbrain run quorum:n=5,r=1,w=1 --fault partition --claim linearizable
      splitbrain run test_orders.py::test_every_order_ships --fault kill
      splitbrain run --plan plan.yaml
    """
    from splitbrain.harness.batch.longer_runs import execute_with_enough_time
    from splitbrain.harness.cli.plan_options import _planned, plan_from
    from splitbrain.harness.failures.terminal import explained, show_run
    from splitbrain.harness.plans.admission import refuse_unused_options, require_suitable
    from splitbrain.harness.plans.experiment import resolve
    from splitbrain.harness.running import admission
    from splitbrain.harness.terminal.progress import RunProgress, probed_plan

    if target is None and plan_file is None:
        raise click.MissingParameter(
            "Name a target, or a plan with --plan.", param_hint="'TARGET'", param_type="argument"
        )
    plan = plan_from(target, plan_file, given)
    has_workload = given["workload"] is not None or "workload" in _planned(plan_file)
    experiment = resolve(probed_plan(plan, runs_root, has_named_workload=has_workload))
    require_suitable(experiment, plan_file)
    refuse_unused_options(experiment, plan_file)
    if note := admission.hints_before_run(experiment):
        echo(f"note: {note}", err=True)
    with RunProgress(experiment.plan) as live:
        outcome = execute_with_enough_time(experiment, runs_root, live)
    outcome = explained(outcome)
    without_faults = _without_faults(outcome, target)
    if as_json:
        if without_faults:
            echo(f"note: {without_faults}", err=True)
        echo(json.dumps(outcome.to_json()))
    else:
        show_run(outcome, verbose=verbose, without_faults=without_faults)
        if (stopped := outcome.stats.get("stopped")) and not stopped.get("unconfirmed"):
            violated = printed_checker_name(stopped["claim"])
            echo(f"  the load was stopped after {stopped['event']:,} events: {violated} was violated")
    return outcome.verdict.exit_code


def _without_faults(outcome: Outcome, target: str | None) -> str:
    """Returns the note on a run in which neither the plan nor a test had a fault, or else an empty string."""
    from splitbrain.harness.running.admission import faults_to_try

    experiment = outcome.experiment
    if experiment.nemeses or experiment.prepared or outcome.faults or not outcome.history:
        return ""
    # The options of a target may hold a password.
    typed = shlex.quote(target) if target and "=" not in target else "TARGET"
    return (
        f"this run had no faults. To search with faults, use `splitbrain test {typed}`; "
        f"to choose them, add --fault {faults_to_try(experiment)}"
    )
