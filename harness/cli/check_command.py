"""The `splitbrain check` command."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import click

from splitbrain.harness.cli._options.options import json_option, stored_runs_option, verbose_option
from splitbrain.harness.cli._options.run_argument import run_argument
from splitbrain.harness.cli.completion import names


@click.command("check")
@run_argument("history")
@stored_runs_option
@click.option(
    "--model",
    metavar="NAME",
    shell_complete=names("checkers"),
    help="Data type of the history: cas-register, queue, list-append, set-full, MODULE:NAME, ...",
)
@click.option(
    "--level",
    metavar="NAME",
    help="Consistency level: linearizable, sequential, causal, ... for objects; serializable, ... for transactions.",
)
@click.option(
    "--option", "options", multiple=True, metavar="NAME=VALUE", help="Option of the model, as listed above. Repeatable."
)
@click.option(
    "--failed-cas",
    type=click.Choice(["drop", "assert"]),
    help="Ignore a failed compare-and-set, or treat it as proof that the value was different.",
)
@click.option(
    "--independent/--no-independent",
    default=None,
    help="Treat values as [key, value], as in Jepsen's independent tests.  [default: detected from the content]",
)
@click.option("--flow", metavar="NAME", help="Check only the keys that begin with NAME/, such as browse/ in a shop.")
@click.option(
    "--format",
    "format",
    metavar="NAME",
    help="File format: edn, json, txt, log, jepsen, arrow, sessions, accesses, dbcop, cobra or etcd-report.  "
    "[default: detected from the file]",
)
@click.option("--lenient", is_flag=True, help="Skip invalid events instead of stopping, and list what was skipped.")
@click.option("--report", type=click.Path(dir_okay=False, path_type=Path), help="Write an HTML report to this file.")
@click.option("--budget", default="60s,4GB", metavar="TIME,MEMORY", show_default=True, help="Time and memory limits.")
@verbose_option
@json_option
def command(history: Path, model: str | None, as_json: bool, verbose: bool = False, **given: Any) -> int:
    """Check a finished run again, by default the latest, or any history file against a consistency model.

    \b
    Examples:
      splitbrain check runs/raft/20260101T120000-7
      splitbrain check history.edn --model cas-register
      splitbrain check history.edn --model list-append --level serializable --report out.html
      splitbrain check runs/shop/20260101T120000-7 --model catches-up --flow browse
      splitbrain check store/broadcast/latest

    HISTORY is a run directory of splitbrain or Jepsen, or a file: EDN, JSON, Jepsen's history.txt, jepsen.log or
    test.jepsen, an Arrow stream, or per-session transactions in the formats of PolySI, Plume, AWDIT, dbcop and Cobra.
    docs/formats.md has an example of each. A Maelstrom result directory or a report from etcd's robustness tests needs
    no --model. Maelstrom's workload names are also accepted as models.

    \b
    Models of single objects, linearizable by default:
      register cas-register multi-register kv set counter mutex semaphore
      queue priority-queue stack, or MODULE:NAME, a model of your own
    Levels of registers:
      linearizable sequential causal pram monotonic-reads monotonic-writes
      read-your-writes writes-follow-reads
    Models of transactions: list-append rw-register
    Their levels, weak to strong, strict-serializable by default:
      read-uncommitted read-committed read-atomic causal prefix
      parallel-snapshot-isolation snapshot-isolation repeatable-read
      serializable strict-serializable, strong-session-... and others
    Collections and applications:
      set-final set-full total-queue unique-ids counter-bounds bank
      long-fork causal-reverse adya-g2 log log-files staleness lost-writes
      stale-reads catches-up loss-window fresh-reads outage
      no-oversell no-lost-order no-lost-message causal-order no-lost-post
      own-posts-seen posts-in-order exactly-once counter-final
      cart siblings echo watches fencing stream api replica-reads

    \b
    Options of models, as --option NAME=VALUE:
      models of single objects    initial (the object's initial value)
      list-append rw-register     initial
      semaphore                   permits
      rw-register                 writes_follow_reads sequential_keys
                                  linearizable_keys
      set-full                    linearizable
      total-queue                 drained
      counter-bounds              initial
      counter-final               initial exact
      bank                        accounts total negative_balances opening
      log                         caught_up
      no-oversell                 stock
      log-files                   patterns logs
      staleness lost-writes       max initial

    The exit code is 0 if the history is valid, 1 if it has a violation, 2 if it cannot be read, 3 if the check was
    inconclusive within the budget, and 4 for internal errors. docs/checkers.md explains each checker.
    """
    from splitbrain.harness.cli import check
    from splitbrain.harness.cli.history_files import model_and_level

    model, given["level"] = model_and_level(history, model, given["level"])
    if model is not None:
        return check.check_file(history, model, as_json, **given)
    check.require_run(history, given)
    return check.check_run(history, as_json, verbose=verbose)
