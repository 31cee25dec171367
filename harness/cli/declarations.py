"""The options and help texts of the commands whose work is slow to import.

Each imports the module that does its work only when it is invoked, which keeps `--help` and shell completion fast.
"""

import re
import shlex
from pathlib import Path
from typing import Any

import click

from splitbrain.harness.cli import options, serve
from splitbrain.harness.cli.completion import bugs, clients, names
from splitbrain.harness.cli.usage import GroupedCommand
from splitbrain.harness.terminal.output import echo

_TEST_BUDGET, _TEST_OVERTIME = "1m", "9m"
"""`test` lasts a minute by default. It may take ten in all, which suffice for the essentials on a fifth of a core."""


def _search_options(*, seeds: str, budget: str, essentials: str, stop_on_violation: str) -> options.Decorator:
    """Adds the options of `test` and `campaign`. The arguments describe the defaults in which these differ."""
    return options.together(
        options.seeds_option(shown=seeds),
        options.batch_options(shown=budget),
        options.stop_on_violation_option(shown=stop_on_violation),
        options.option(
            "--essentials/--no-essentials",
            default=None,
            shown=essentials,
            help="Test earlier failures and the essentials first, and pass once that is done. "
            "Otherwise, a pass needs every claim.",
        ),
        click.option("--strict", is_flag=True, help="Also fail on a surprise: a violation that no claim forbids."),
        options.workload_option(shown="all that the target supports"),
        options.nemesis_option(shown="all that apply"),
        options.cluster_option(default="sim"),
        options.nodes_option(shown="1 to 5, as suits each plan"),
        click.option(
            "--regions",
            metavar="PLAN",
            type=click.Path(path_type=Path),
            help="Place the nodes in the regions of this plan file, and add faults of whole regions.",
        ),
        options.time_option(shown="as suits each plan"),
        options.interval_option(shown="adapts to the recovery time"),
        options.recovery_option(shown="90s, or more for a slow target"),
        options.value_size_option(shown="as suits each plan"),
        options.bug_option,
        options.seed_option("the last seed used plus 1, or 1"),
        options.option(
            "--name",
            shown="the names of its targets",
            help="Name of the search, to continue it later. A new name starts afresh.",
        ),
        click.option("--blind", is_flag=True, help="Skip the runs that measure the system, and assume usual values."),
        options.ray_option,
        options.quota_option,
        options.option(
            "--keep", type=click.Choice(["failures", "all"]), default="failures", help="Which runs to save."
        ),
        options.verbose_option,
        options.runs_option,
        options.json_option,
    )


@click.command("test", cls=GroupedCommand)
@click.argument("target", shell_complete=names("targets"))
@_search_options(
    seeds="no limit",
    budget="1m, or up to 10m for the essentials or on a busy machine",
    essentials="on, unless --blind is given",
    stop_on_violation="on",
)
def test(target: str, **given: Any) -> int:
    """Search TARGET for bugs for about a minute, and explain the first one.

    \b
    Examples:
      splitbrain test raft
      splitbrain test quorum --bug flushes-later
      splitbrain test compose.yaml --budget 10m

    TARGET is a compose file, a target file, a pytest scenario as FILE.py::TEST, or a name from `splitbrain list
    targets`. The loads and faults follow from what the first runs show of the system.

    A pass needs the essentials that apply to the system: concurrent writes, a kill and a SIGTERM of each busy role,
    crashes within writes, lost messages, a partition, large values, and each claim that you have stated. Their runs
    come on top of --seeds. The same command then goes on with what is untried. A failure is reduced by replays, in
    further time of its own. After your fix, the same command says whether the failure is gone. `splitbrain campaign`
    has the same options, with defaults for longer jobs.

    The exit code is 0 if no claim was violated, 1 if one was, and 3 if too little was tested.
    """
    from splitbrain.harness.cli.campaign import run_campaign

    defaults: dict[str, object] = {"essentials": not given["blind"], "stop_on_violation": True}
    if all(given[limit] is None for limit in ("budget", "cpu_budget", "seeds")):
        defaults |= {"budget": _TEST_BUDGET, "overtime": _TEST_OVERTIME}
    given |= {name: value for name, value in defaults.items() if given.get(name) is None}
    return run_campaign([target], **given)


@click.command("campaign", cls=GroupedCommand)
@click.argument("targets", nargs=-1, required=True, metavar="TARGET...", shell_complete=names("targets"))
@_search_options(
    seeds=f"{options.CAMPAIGN_RUNS}, or no limit with a budget",
    budget="no limit",
    essentials="off",
    stop_on_violation="off",
)
def campaign(**given: Any) -> int:
    """Measure TARGETs, and search them with workloads and faults that suit what was measured.

    A TARGET is a compose file, a target file, a pytest scenario as FILE.py::TEST, or a name from `splitbrain list
    targets`. A file with the setting `api` is tested from its OpenAPI description.

    The summary lists each distinct failure once, and the page gives the confidence in each claim. Every run is
    recorded, and failing runs are saved. Running the command again with the same name continues after the last seed.
    The exit code covers only the runs of the current invocation.

    \b
    Examples:
      splitbrain campaign compose.yaml --cpu-budget 10m --stop-on-violation
      splitbrain campaign raft --seeds 500
      splitbrain campaign etcd --cluster docker --budget 8h --time 60s --name nightly
      splitbrain campaign raft paxos --nemesis partition,kill --json
    """
    from splitbrain.harness.cli.campaign import run_campaign

    return run_campaign(**given)


@click.command("gate", cls=GroupedCommand)
@click.argument("path", type=click.Path(path_type=Path), metavar="CLAIMS.yaml")
@options.batch_options()
@options.ray_option
@options.quota_option
@options.cluster_option(shown="as the file says")
@options.seed_option("as the file says", most=(1 << 62) - 1)
@click.option("--only", multiple=True, metavar="ID", help="Check only this claim, or this case of one. Repeatable.")
@click.option(
    "--baseline", type=click.Path(path_type=Path), help="File of known violations, which do not fail the gate."
)
@click.option(
    "--update-baseline", is_flag=True, help="Add new violations to the baseline, and remove those that no longer occur."
)
@click.option(
    "--strict-baseline", is_flag=True, help="Fail if a known violation no longer occurs, has expired or has no reason."
)
@click.option(
    "--inconclusive",
    type=click.Choice(["fail", "warn"]),
    default="fail",
    show_default=True,
    help="Exit code for inconclusive claims: 3 (fail), or 0 with a warning (warn).",
)
@click.option("--junit", type=click.Path(dir_okay=False, path_type=Path), help="Write the results as JUnit XML.")
@click.option("--sarif", type=click.Path(dir_okay=False, path_type=Path), help="Write the violations as SARIF 2.1.0.")
@options.markdown_option
@click.option(
    "--github/--no-github",
    default=None,
    help="Print annotations and write a job summary for GitHub Actions.  [default: on in GitHub jobs]",
)
@click.option("--keep-all", is_flag=True, help="Save every passing run, not only one for each claim.")
@options.runs_option
@options.json_option
def gate(**given: Any) -> int:
    """Check all claims in CLAIMS.yaml, each with several runs in parallel.

    The search of `campaign` chooses whatever a claim leaves open. A claim fails at its first counterexample, and that
    run is saved. Later gates try the failure again until it is gone. The exit code is 0 if all claims hold, 1 if one
    was violated, 3 if one was inconclusive, and 4 if splitbrain or its environment failed.

    \b
    Examples:
      splitbrain gate claims.yaml
      splitbrain gate claims.yaml --budget 10m --junit junit.xml
      splitbrain gate claims.yaml --cluster docker --seed 5000
      splitbrain gate claims.yaml --baseline known.yaml --update-baseline
    """
    from splitbrain.harness.cli.gate import run_gate

    return run_gate(**given)


@click.command("compare", cls=GroupedCommand)
@click.argument("targets", nargs=-1, metavar="TARGET...", shell_complete=names("targets"))
@click.option("--all", "every", is_flag=True, help="Compare all installed targets that run in the simulator.")
@options.plan_options(workload="one that all targets support")
@options.seeds_option(shown="1", most=1000)
@click.option(
    "--no-extra-runs",
    is_flag=True,
    help='Make only the runs of the plan. A label that needs further runs then says "not tested".',
)
@options.batch_options()
@options.ray_option
@options.markdown_option
@click.option(
    "--csv",
    "csv_file",
    type=click.Path(dir_okay=False, path_type=Path),
    help="Also write every figure to this CSV file.",
)
@options.verbose_option
@options.runs_option
@options.json_option
def compare(**given: Any) -> int:
    """Test several TARGETs under the same load and faults, and compare their consistency and availability.

    A TARGET is a compose file, a target file or a name, optionally followed by :OPTION=VALUE,... The option `label`
    names it in the results. Without TARGETs, the plan's `contenders` are compared.

    Each target runs each workload once without faults. Unless the plan or --nemesis chooses the faults, its nodes are
    in two cities, and each side is then cut off in turn. A target is recommended only if it kept the workload's rule in
    every run, and one of them cut off its primary. `--nemesis none` compares without faults.

    Every target runs with every seed, and a seed counts only if all have finished it within the budget. --markdown
    replaces only the previous table in its file.

    Violations do not fail the command. The exit code is 0 if all targets were measured, 3 if a target served no
    request or the budget left it no run, and 4 if a target could not be measured.

    \b
    Examples:
      splitbrain compare raft multi-leader
      splitbrain compare raft crdt --workload bank,checkout,timeline,dns
      splitbrain compare quorum:n=5,r=3,w=3 quorum:n=5,r=1,w=1 raft --plan regions.yaml --seeds 10
      splitbrain compare old/compose.yaml:label=before new/compose.yaml:label=after --nemesis kill
      splitbrain compare --all --seed 7
    """
    from splitbrain.harness.cli.compare import run_comparison

    return run_comparison(**given)


@click.command("selftest")
@click.argument("targets", nargs=-1, metavar="[TARGET...]", shell_complete=names("targets"))
@click.option(
    "--bug", "bugs", multiple=True, metavar="NAME", shell_complete=bugs, help="Test only this bug. Repeatable."
)
@options.seeds_option(50, most=1000)
@options.clean_seeds_option(shown="10, or 1 with --gate")
@click.option(
    "--repeat",
    type=click.IntRange(0),
    default=1,
    show_default=True,
    help="Number of searches per bug, or 0 to skip the bugs; medians are reported.",
)
@click.option(
    "--programs", is_flag=True, help="Run the nodes as processes in the simulator, instead of as Python objects."
)
@click.option(
    "--gate", is_flag=True, help="Give each store's claims to the default gate, instead of running its trials."
)
@options.batch_options()
@options.ray_option
@click.option(
    "--report",
    "pages",
    multiple=True,
    type=click.Path(dir_okay=False, path_type=Path),
    help="Write the tables to this file: Markdown if it ends in .md, otherwise HTML. Repeatable.",
)
@options.json_option
def selftest(**given: Any) -> int:
    """Check that every planted bug is found and that correct stores pass.

    All runs are simulated, in parallel on all cores. The search for each bug ends at the first seed that shows it. The
    exit code is 1 if a bug was not found or a correct store failed, 4 if a run crashed, 3 if more than 2 % of the runs
    of correct stores were inconclusive, one had an outage or a budget ran out, and 0 otherwise.

    \b
    Examples:
      splitbrain selftest
      splitbrain selftest raft --repeat 0 --clean-seeds 200
      splitbrain selftest --repeat 20 --report results.md --report selftest.html
    """
    from splitbrain.harness.cli.selftest import run_selftest

    return run_selftest(**given)


@click.command("check")
@options.run_argument("history")
@options.stored_runs_option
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
@options.verbose_option
@options.json_option
def check(**given: Any) -> int:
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
    from splitbrain.harness.cli.check import run_check

    return run_check(**given)


@click.command("lint")
@click.argument("files", nargs=-1, required=True, type=click.Path(path_type=Path), metavar="FILE...")
@options.json_option
def lint(**given: Any) -> int:
    """Check claims files, baselines, target files, compose files and plans without running them.

    It checks the syntax, the names and the options, and that each claim suits its workload. A baseline is checked
    against the claims files that are given with it. It builds and downloads no image, and says what it could not check
    without one.

    \b
    Examples:
      splitbrain lint claims.yaml known.yaml
      splitbrain lint kv.yaml plan.yaml
    """
    from splitbrain.harness.cli.lint import run_lint

    return run_lint(**given)


@click.command("clean")
@click.option(
    "--older-than", metavar="TIME", help="Remove the runs that started longer ago than this, such as 30d, 2w or 6mo."
)
@click.option(
    "--keep", type=click.IntRange(min=0), metavar="N", help="Remove all but the latest N runs of each target."
)
@click.option("--dry-run", is_flag=True, help="Only say which runs would be removed.")
@options.runs_option
@options.host_options
@click.option("--cache", is_flag=True, help="Also empty this machine's cache of simulations.")
@options.json_option
def clean(**given: Any) -> None:
    """Remove old runs, or what crashed runs left on this machine. Active runs are not affected.

    With --older-than or --keep, it removes runs, except those that hold files of yours, or that a gate or a campaign
    may need. Otherwise, it removes leftover containers, networks, firewall rules and files, here or on the machines of
    --hosts.

    \b
    Examples:
      splitbrain clean --older-than 30d
      splitbrain clean --keep 10 --dry-run
      splitbrain clean
    """
    from splitbrain.harness.cli.clean import run_clean

    run_clean(**given)


@click.command("doctor")
@options.host_options
@options.json_option
def doctor(**given: Any) -> None:
    """Show which clusters and faults this machine supports, and what is missing for the others.

    With --hosts, check the given machines as nodes of an ssh cluster instead.
    """
    from splitbrain.harness.cli.doctor import run_doctor

    run_doctor(**given)


@click.group("new")
def new() -> None:
    """Generate starter files."""


@new.command("target")
@click.argument("name", required=False)
@click.option(
    "--kind",
    type=click.Choice(["http", "tcp", "job-queue"]),
    default="http",
    show_default=True,
    help="Kind of system: `http` for a key-value store over HTTP, `tcp` for a server with its own protocol or "
    "client library, or `job-queue` for a broker with workers.",
)
@click.option(
    "--language",
    type=click.Choice(["go", "rust", "java", "node", "python"]),
    default="python",
    show_default=True,
    help="Language of the server, of the first fault test, and of the client if --client is json-lines. With --from or "
    "--command, the fault test is written only if you give this option.",
)
@click.option(
    "--client",
    metavar="KIND",
    shell_complete=clients,
    default="http",
    show_default=True,
    help="Kind of client: `http` for requests declared in the target file, `json-lines` for a program that reads "
    "operations and writes results, `python` for a class, or the protocol of your database, such as `postgresql`.",
)
@click.option(
    "--command",
    "own",
    metavar="COMMAND",
    help="Command that starts your existing server, such as './server --listen {address}:{port}'.",
)
@click.option(
    "--from",
    "compose",
    type=click.Path(path_type=Path),
    metavar="FILE",
    help="Compose file that starts your existing system. NAME then defaults to fault-test.",
)
def new_target(**given: Any) -> int:
    """Create a directory NAME with a server, a target file, a claims file, a CI job and a first fault test.

    \b
    Examples:
      splitbrain new target kv --language go
      splitbrain new target kv --command './server --listen {address}:{port}' --client python
      splitbrain new target mq --kind tcp --command './server --listen {address}:{port}'
      splitbrain new target jobs --kind job-queue
      splitbrain new target --from compose.yaml
      splitbrain new target --from compose.yaml --language java
      splitbrain new target --from compose.yaml --client postgresql

    The word `target` may be left out, and `init` is another name for `new`.
    """
    from splitbrain.harness.cli.new import write_target

    return write_target(**given)


# Argument parsing for `maelstrom test`. Mistyped options are rejected instead of passed to the node program.

FAULTS = ("partition", "kill", "pause", "clock", "packet")

_WORD = re.compile(r"(?P<lead>\W*)(?P<name>[^\s=]*)")


class PassesArguments(GroupedCommand):
    """A click command that passes its extra arguments (`args`) to another program.

    Arguments after `--` are always passed. As in Maelstrom, other positional arguments are also passed, unless they
    look like a mistake. The command prints a note if it passes an argument that the user may not have meant for the
    program.
    """

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        explicit = args[args.index("--") + 1 :] if "--" in args else []
        rest = super().parse_args(ctx, args)
        if ctx.resilient_parsing:
            return rest
        words = ctx.params["args"]
        stray = words[: max(0, len(words) - len(explicit))]
        for word in stray:
            if hint := self._hint(word):
                message = f"unexpected argument {word!a}: {hint}, or put it after -- if it is for the program"
                raise click.UsageError(message, ctx)
        if stray or any(map(self._option, explicit)):
            from splitbrain.harness.secrets import literals

            shown = literals.replace_secrets(list(words), lambda _secret, _location: "***")
            echo(f"splitbrain: passing these arguments to the node program: {shlex.join(shown)}", err=True)
        return rest

    def _hint(self, word: str) -> str:
        """Returns a suggested correction if the argument looks mistyped, and otherwise an empty string."""
        if option := self._option(word):
            return f"write {option}"
        if set(word.strip(",").split(",")) <= set(FAULTS):
            return "separate the faults of --nemesis by commas, without spaces"
        if re.match(r"[^\w./]*-", word):
            return "start an option with two hyphens, and nothing before them"
        return ""

    def _option(self, word: str) -> str | None:
        """Returns the long option that `word` was meant to be, or None. Leading punctuation in `word` is ignored."""
        match = _WORD.match(word)
        assert match is not None, "the pattern matches the empty string"
        option = "--" + re.sub(r"[\W_]", "-", match["name"]).lower()
        is_path = "/" in word.partition("=")[0] or "." in match["lead"]
        return option if not is_path and any(option in known.opts for known in self.params) else None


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
def maelstrom() -> None:
    """Run programs written for Maelstrom, unchanged."""


@maelstrom.command("test", cls=PassesArguments, params=list(_SSH_OPTIONS))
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
@options.seed_option("random")
@options.seeds_option(shown="1")
@click.option("--test-count", type=click.IntRange(1), help="Number of runs that differ only in their seed.")
@options.cluster_option(shown="sim if supported, else local")
@click.option(
    "--store",
    type=click.Path(path_type=Path),
    default=Path("store"),
    show_default=True,
    help="Directory for results in Maelstrom's layout, such as latest/results.edn.",
)
@options.runs_option
@options.verbose_option
@options.json_option
@click.argument("args", nargs=-1)
def maelstrom_test(**given: Any) -> int:
    """Run a program as the nodes of a network, and check the history of client operations.

    ARGS, given after --, are passed to the program.

    With --seeds, the runs execute in parallel. Every run after the first adds partitions unless --nemesis is given, and
    varies the latency, rate and concurrency unless they are given. The cluster sim has virtual time. The clusters local
    and process have real time, and the latter has a separate network for each node.

    \b
    Examples:
      splitbrain maelstrom test -w echo --bin ./node --node-count 1 --time-limit 10
      splitbrain maelstrom test -w broadcast --bin ./node --node-count 25 --time-limit 20 --rate 100 --latency 100
      splitbrain maelstrom test -w lin-kv --bin ./node --nemesis partition,kill --seeds 10
      splitbrain maelstrom test -w lin-kv --bin ./node --nemesis partition,kill --cluster process
    """
    from splitbrain.harness.cli.maelstrom import run_test

    return run_test(**given)


@maelstrom.command("serve")
@options.runs_option
@options.address_options(8080)
@click.pass_context
def maelstrom_serve(context: click.Context, /, **given: Any) -> None:
    """Browse test results in a web browser. Equivalent to `splitbrain serve` on Maelstrom's port."""
    context.invoke(serve.command, **given)
