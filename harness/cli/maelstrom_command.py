"""The `splitbrain maelstrom test` and `splitbrain maelstrom serve` commands."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import click

from splitbrain.harness.cli import serve_command
from splitbrain.harness.cli._options.options import json_option, runs_option, verbose_option
from splitbrain.harness.cli.maelstrom_arguments import PassesArguments
from splitbrain.harness.cli.output import echo

WORKLOADS = (
    "broadcast",
    "echo",
    "g-counter",
    "g-set",
    "kafka",
    "lin-kv",
    "pn-counter",
    "txn-list-append",
    "txn-rw-register",
    "unique-ids",
)
TOPOLOGIES = ("line", "grid", "tree", "tree2", "tree3", "tree4", "total")
DISTRIBUTIONS = ("constant", "uniform", "exponential")


def _names(context: click.Context, parameter: click.Parameter, values: tuple[str, ...]) -> tuple[str, ...]:
    """Returns the distinct names from all occurrences of a comma-separated option."""
    return tuple(dict.fromkeys(name.strip() for name in ",".join(values).split(",") if name.strip()))


def _unused(*names: str, **settings: Any) -> click.Option:
    return click.Option(names, hidden=True, expose_value=False, **settings)


_SSH_OPTIONS = (
    *(_unused(name) for name in ("--username", "--password", "--ssh-private-key")),
    *(_unused(name, is_flag=True) for name in ("--no-ssh", "--strict-host-key-checking")),
)
"""Options that Maelstrom inherits from Jepsen. Both Maelstrom and splitbrain ignore them."""


@click.group("maelstrom")
def command() -> None:
    """Run programs written for Maelstrom, unchanged."""


@command.command("test", cls=PassesArguments, params=list(_SSH_OPTIONS))
@click.option("-w", "--workload", type=click.Choice(WORKLOADS), default="lin-kv", show_default=True)
@click.option("--bin", required=True, metavar="PROGRAM", help="Program that each node runs.")
@click.option("--node-count", type=click.IntRange(1, 100), help="Number of nodes, named from n0.  [default: n1 to n5]")
@click.option(
    "--nodes", "-n", "--node", multiple=True, callback=_names, metavar="NAMES", help="Nodes by name, such as n1,n2,n3."
)
@click.option("--time-limit", type=float, default=60, show_default=True, help="Seconds of load.")
@click.option("--rate", type=float, default=5, show_default=True, help="Total requests per second; 0 sends none.")
@click.option("--concurrency", default="1n", show_default=True, help="Number of clients; 4n means four per node.")
@click.option("--latency", type=float, help="Mean latency between nodes, in ms.  [default: 0; varied by --seeds]")
@click.option("--latency-dist", type=click.Choice(DISTRIBUTIONS), default="constant", show_default=True)
@click.option(
    "--nemesis",
    multiple=True,
    callback=_names,
    help="Faults, separated by commas: partition, kill, pause, clock, packet, or none.",
)
@click.option("--nemesis-interval", type=float, default=10, show_default=True, help="Mean seconds between faults.")
@click.option("--topology", type=click.Choice(TOPOLOGIES), default="grid", show_default=True)
@click.option("--availability", help="Fraction of requests that must succeed, from 0 to 1, or total.")
@click.option(
    "--consistency-models",
    multiple=True,
    callback=_names,
    default=("strict-serializable",),
    show_default=True,
    help="Consistency models to check transactions against, separated by commas.",
)
@click.option("--key-count", type=click.IntRange(1), help="Number of keys that are in use at a time.")
@click.option(
    "--max-txn-length",
    type=click.IntRange(1),
    default=4,
    show_default=True,
    help="Maximum number of operations per transaction.",
)
@click.option(
    "--max-writes-per-key",
    type=click.IntRange(1),
    default=16,
    show_default=True,
    help="Maximum number of transactional writes per key, after which all keys are replaced.",
)
@click.option("--log-stderr", is_flag=True, help="Print what the nodes wrote to standard error.")
@click.option("--log-net-send", is_flag=True, help="Print every message.")
@click.option("--log-net-recv", is_flag=True, help="Same as --log-net-send.")
@click.option("--seed", type=click.IntRange(0), help="Seed for all random choices, to replay a run.  [default: random]")
@click.option(
    "--seeds",
    type=click.IntRange(1),
    help="Number of runs, executed in parallel. Every run after the first adds partitions unless --nemesis is given, "
    "and varies the latency, rate and concurrency unless they are given.",
)
@click.option("--test-count", type=click.IntRange(1), help="Number of runs that differ only in their seed.")
@click.option(
    "--cluster",
    help="Where the nodes run: sim (virtual time), process (real time, a separate network per node) or local (real "
    "time).  [default: sim if supported, else local]",
)
@click.option(
    "--store",
    type=click.Path(path_type=Path),
    default=Path("store"),
    show_default=True,
    help="Directory for results in Maelstrom's layout, such as latest/results.edn.",
)
@runs_option
@verbose_option
@json_option
@click.argument("args", nargs=-1)
def test(**given: Any) -> int:
    """Run a program as the nodes of a network, and check the history of client operations.

    ARGS, given after --, are passed to the program.

    \b
    Examples:
      splitbrain maelstrom test -w echo --bin ./node --node-count 1 --time-limit 10
      splitbrain maelstrom test -w broadcast --bin ./node --node-count 25 --time-limit 20 --rate 100 --latency 100
      splitbrain maelstrom test -w lin-kv --bin ./node --nemesis partition,kill --seeds 10
      splitbrain maelstrom test -w lin-kv --bin ./node --nemesis partition,kill --cluster process
    """
    from splitbrain.harness.cli import maelstrom_runs as runs
    from splitbrain.harness.running.planning.maelstrom import Options, plans_of, repetitions_of, usual_cluster
    from splitbrain.harness.running.results.maelstrom_store import Store

    root: Path = given.pop("runs_root")
    as_json, seeds, repetitions, seed = (given.pop(name) for name in ("as_json", "seeds", "test_count", "seed"))
    if seeds and repetitions:
        raise click.UsageError("--seeds and --test-count both set the number of runs: give only one of them")
    verbose: bool = given.pop("verbose")
    if given["nodes"] and given["node_count"]:
        echo("splitbrain: --node-count overrides --nodes, as in Maelstrom", err=True)
    store = Store(given.pop("store"), given["workload"])
    cluster = given.pop("cluster") or usual_cluster()
    logs = runs.Logs(given.pop("log_stderr"), given.pop("log_net_send") | given.pop("log_net_recv"))
    options = Options(**given, records=logs.messages)
    plans = (
        plans_of(options, cluster, seed, seeds) if seeds else repetitions_of(options, cluster, seed, repetitions or 1)
    )
    if len(plans) == 1:
        return runs.one(plans[0], root, logs, as_json, store, verbose=verbose)
    return runs.several(plans, root, as_json, store, logs)


@command.command("serve")
@runs_option
@click.option("-b", "--host", default="127.0.0.1", show_default=True, help="Address to listen on.")
@click.option("-p", "--port", type=click.IntRange(0, 65535), default=8080, show_default=True, help="Port to listen on.")
@click.pass_context
def serve(context: click.Context, /, **given: Any) -> None:
    """Browse test results in a web browser. Equivalent to `splitbrain serve` on Maelstrom's port."""
    context.invoke(serve_command.command, **given)
