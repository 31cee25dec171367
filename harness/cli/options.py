"""The options and arguments that several commands share.

Each is declared once. A command chooses only its default, and the largest value of a number. The code that interprets
the options is slower to import, so it is kept in `plan_options`.
"""

import math
import re
from collections.abc import Callable
from functools import partial, reduce
from pathlib import Path
from typing import Any

import click

from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.cli.completion import bugs, names, names_with_commas, runs
from splitbrain.harness.cli.usage import CommaList
from splitbrain.harness.terminal.output import echo

CAMPAIGN_RUNS = 100
"""The number of runs in a campaign if neither `--seeds` nor `--budget` is given."""

RUNS_ROOT = "splitbrain.runs_root"
"""The key of `click.Context.meta` that has the value of `--runs`, for the argument that names a run."""

type Decorator = Callable[[Callable[..., Any]], Callable[..., Any]]


def option(*names: str, help: str, shown: object = None, **settings: Any) -> Decorator:
    """Declares an option whose help ends with its default. `shown` describes one that the command computes."""
    shown = shown or settings.get("default")
    return click.option(*names, help=f"{help}  [default: {shown}]" if shown else help, **settings)


def together(*options: Decorator) -> Decorator:
    """Returns a decorator that adds the options in this order."""
    return lambda command: reduce(lambda decorated, add: add(decorated), reversed(options), command)


# What a command prints and stores.


def _remember_root(context: click.Context, _option: click.Parameter, root: Path) -> Path:
    context.meta[RUNS_ROOT] = root
    return root


def _runs_option(*, is_passed: bool) -> Decorator:
    return option(
        "--runs",
        "runs_root",
        type=click.Path(file_okay=False, path_type=Path),
        default=Path("runs"),
        callback=_remember_root,
        expose_value=is_passed,
        help="Directory of the saved runs.",
    )


runs_option = _runs_option(is_passed=True)
stored_runs_option = _runs_option(is_passed=False)
"""`--runs` for a command that makes no run of its own."""
json_option = option("--json", "as_json", is_flag=True, help="Print one JSON object instead of text.")
verbose_option = option("--verbose", is_flag=True, help="Print every claim, figure and note.")
markdown_option = option(
    "--markdown", type=click.Path(dir_okay=False, path_type=Path), help="Write the results to this Markdown file."
)
until_option = option("--until", metavar="TIME", help="Stop at this time of the run. The load phase begins at 0.")


def address_options(port: int) -> Decorator:
    """Adds the options of a web server. Their short forms are Maelstrom's."""
    return together(
        option("-b", "--host", default="127.0.0.1", help="Address to listen on."),
        option(
            "-p", "--port", type=click.IntRange(0, 65535), default=port, help="Port to listen on; 0 picks a free one."
        ),
    )


# The settings of a run. A search applies them to each of its runs.

bug_option = option(
    "--bug", metavar="NAME", shell_complete=bugs, help="Plant this bug in the target; see `splitbrain list bugs`."
)
quota_option = option(
    "--quota",
    multiple=True,
    metavar="NAME=VALUE",
    help="Change a limit on what nodes may use: log=200MB, disk=4GB, files=500000, processes=4000, spin=45s or cpu=1h. "
    "Repeatable.",
)
cluster_option = partial(
    option,
    "--cluster",
    metavar="NAME",
    shell_complete=names("clusters"),
    help="Where the nodes run, such as sim (simulated), process or docker; see `splitbrain list clusters`.",
)
nodes_option = partial(option, "--nodes", type=click.IntRange(1, 100), help="Number of nodes.")
workload_option = partial(
    option,
    "--workload",
    cls=CommaList,
    metavar="NAMES",
    shell_complete=names_with_commas("workloads"),
    help="Client workloads, separated by commas; see `splitbrain list workloads`. Each run has one of them.",
)
value_size_option = partial(
    option, "--value-size", metavar="SIZE", help="Pad each value that the workload writes to this size, such as 64KB."
)
nemesis_option = partial(
    option,
    "--nemesis",
    cls=CommaList,
    metavar="NAMES",
    shell_complete=names_with_commas("nemeses"),
    help="Faults to inject, separated by commas, such as partition,kill; or a group of them: standard, process, "
    "network, storage, all, none. kill@db aims at the role db. Also spelled --fault.",
)
interval_option = partial(
    option, "--interval", metavar="DURATION", help="Mean duration of a fault, and of the pause before the next one."
)
time_option = partial(
    option, "--time", metavar="DURATION", help="How long clients and faults are active in a run, such as 90s or 5m."
)
recovery_option = partial(
    option,
    "--recovery",
    metavar="DURATION",
    help="Time after the faults within which the system must settle, and every kind of operation must work again; "
    "0 turns both off.",
)
stop_on_violation_option = partial(
    option,
    "--stop-on-violation/--no-stop-on-violation",
    default=None,
    help="Stop at the first violation of a claim.",
)


def seed_option(shown: str, most: int | None = None) -> Decorator:
    return option(
        "--seed",
        type=click.IntRange(0, most),
        shown=shown,
        help="Seed for all random choices of the first run. Further runs take the following seeds. "
        "Also spelled --from-seed.",
    )


host_options = together(
    option(
        "--hosts",
        cls=CommaList,
        metavar="HOSTS",
        help="Machines of the ssh cluster, separated by commas, each [user@]host[:port] or an alias of ssh.",
    ),
    option(
        "--hosts-file",
        type=click.Path(path_type=Path),
        help="File with one machine per line, optionally followed by the address that other nodes use to reach it.",
    ),
    option("--ssh-key", metavar="FILE", shown="the keys that ssh would use", help="Private key to log in with."),
    option("--known-hosts", metavar="FILE", shown="~/.ssh/known_hosts", help="File of trusted host keys."),
)


def plan_options(workload: str) -> Decorator:
    """Adds the options that describe a plan. `workload` describes the default of `--workload`."""
    return together(
        option(
            "--plan",
            "plan_file",
            type=click.Path(path_type=Path),
            help="Read the plan from this YAML file; command-line options override it.",
        ),
        bug_option,
        cluster_option(shown="sim"),
        host_options,
        nodes_option(shown=5),
        workload_option(shown=workload),
        option("--concurrency", type=int, shown="10, or one per node", help="Number of concurrent clients."),
        option("--rate", type=float, shown="the workload's", help="Operations per second of all clients together."),
        option("--keys", type=int, shown="the workload's", help="Number of keys that the workload uses."),
        value_size_option(shown="plain integers"),
        nemesis_option(shown="none"),
        interval_option(shown="10s"),
        option(
            "--keep-quorum",
            is_flag=True,
            default=None,
            help="Skip faults that would leave no majority of the nodes up and connected.",
        ),
        option("--watchdog", is_flag=True, default=None, help="Restart nodes that crash without a fault."),
        time_option(shown="60s"),
        option("--timeout", metavar="DURATION", shown="2s", help="Timeout of one operation."),
        option(
            "--settle", metavar="DURATION", shown="5s", help="Time between the end of all faults and the final reads."
        ),
        recovery_option(shown="waits up to 90s, and sets no bound"),
        quota_option,
        seed_option("random"),
        option(
            "--expect",
            multiple=True,
            metavar="EXPECTATION",
            shell_complete=names("checkers"),
            help="Property to check instead of the target's own claims, such as linearizable, '{availability: {min: "
            "0.99}}' or MODULE:CLASS. Repeatable. Also spelled --claim.",
        ),
    )


# The argument that names a stored run, and defaults to the latest.

LATEST = "latest"

_RUN_NAME = re.compile(r"\d{8}T\d{6}-.+")
"""The name of a run's directory, which begins with the second in which the run started."""


def run_argument[Command: Callable[..., Any]](
    name: str = "run", *, needs_failure: bool = False
) -> Callable[[Command], Command]:
    """Adds an argument whose value is a path. A command that `needs_failure` defaults to the latest failed run."""
    return click.argument(
        name,
        required=False,
        type=click.Path(path_type=Path),
        shell_complete=runs,
        callback=partial(_chosen, needs_failure=needs_failure),
    )


def failure_and_target_arguments[Command: Callable[..., Any]](command: Command) -> Command:
    """Adds `[RUN] [TARGET]`, of which either may be given alone. RUN defaults to the latest failed run."""
    target = click.argument("target", required=False, shell_complete=names("targets"), callback=_target_beside_run)
    return click.argument("run", required=False, shell_complete=runs)(target(command))


def _target_beside_run(context: click.Context, argument: click.Parameter, target: str | None) -> str | None:
    """Returns TARGET, and chooses RUN. The meaning of the first word is known only after that of the second."""
    word = context.params.get("run")
    run = None if word is None else Path(word)
    if word is not None and target is None and _is_target(word):
        of_target = _root(context) / Path(re.split("[:@]", word)[0]).stem
        run, target = of_target if _runs_in(of_target) else None, word
    context.params["run"] = _chosen(context, argument, run, needs_failure=True)
    return target


def _is_target(word: str) -> bool:
    """A path that does not exist is more likely a mistyped run."""
    path = Path(word.partition(":")[0])
    if path.is_file():
        return not (path.parent / "verdict.json").exists()
    return path == Path(path.name) and word != LATEST and not path.exists()


def _root(context: click.Context) -> Path:
    """click handles the options that were given before the arguments, but the defaults of the others after them."""
    root: Path = context.meta.get(RUNS_ROOT, Path("runs"))
    return root


def _chosen(context: click.Context, _argument: click.Parameter, given: Path | None, needs_failure: bool) -> Path | None:
    if context.resilient_parsing:  # shell completion
        return given
    root = _root(context)
    folder = root if given is None else _folder_of_runs(given, root)
    if folder is None:
        return _recorded_run(given) if needs_failure and given else given
    run = _latest(folder, needs_failure)
    echo(f"using the latest {'failed run' if needs_failure else 'run'}: {run}", err=True)
    return run


def _recorded_run(given: Path) -> Path:
    """Returns the run that has the record of a failure, if `given` is the smallest run inside it."""
    from splitbrain.harness.documents.commands import SMALLEST_RUN

    run = given.parent if given.is_file() else given
    is_smallest = re.fullmatch(SMALLEST_RUN, run.name) and (run.parent / "failures.json").is_file()
    return run.parent if is_smallest else given


def _folder_of_runs(given: Path, root: Path) -> Path | None:
    """Returns the directory whose latest run is meant, or None if `given` is itself a run or a file."""
    if given == Path(LATEST) and not given.exists():
        return root
    if given.name == LATEST and not given.exists() and given.parent.is_dir():
        return given.parent
    if given.is_file() or (given / "plan.yaml").exists():
        return None
    if _runs_in(given):
        return given
    if given == Path(given.name) and _runs_in(root / given):  # the name of a target
        return root / given
    if given.exists():  # a pipe, or a directory of Jepsen
        return None
    raise click.BadParameter(f"Path '{given}' does not exist. Name a run, or write `{LATEST}` for the latest.")


def _latest(folder: Path, needs_failure: bool) -> Path:
    stored = _runs_in(folder)
    if not stored:
        raise UsageError(
            f"there is no run in {folder}: make one with `splitbrain test TARGET`, or set the directory with --runs"
        )
    if not needs_failure:
        return stored[0]
    if failed := next(filter(_has_failed, stored), None):
        return failed
    raise UsageError(
        f"this command needs a failed run, and {folder} has none: search for one with `splitbrain test TARGET`"
    )


def _runs_in(folder: Path) -> list[Path]:
    """Returns the runs in the directory of all runs, or in that of one target. The latest comes first."""
    plans = [*folder.glob("*/plan.yaml"), *folder.glob("*/*/plan.yaml")]
    return sorted((plan.parent for plan in plans if _RUN_NAME.fullmatch(plan.parent.name)), key=_start, reverse=True)


def _start(run: Path) -> tuple[str, int]:
    """Returns a key that orders runs by their start. A copy loses the times of its files, so those only break ties."""
    second = run.name.partition("-")[0]
    try:
        return second, (run / "plan.yaml").stat().st_mtime_ns
    except OSError:  # a running campaign removes the runs that pass
        return "", 0


def _has_failed(run: Path) -> bool:
    from splitbrain.harness.documents import reading
    from splitbrain.harness.documents.run import RunDocument
    from splitbrain.harness.documents.run_directory import RunFolder

    try:
        claims = reading.read(RunDocument, RunFolder(run).verdict)["claims"]
    except UsageError:  # unfinished or damaged
        return False
    return any(claim["verdict"] == "fail" for claim in claims)


# The options of the commands that execute many runs.

claim_option = option(
    "--claim", metavar="ID", shown="the first violated", help="Claim of RUN whose violation is meant."
)


def tries_option(default: int) -> Decorator:
    return option(
        "--tries", type=click.IntRange(0), default=default, help="Maximum number of runs that shrink a failure."
    )


ray_option = option(
    "--ray",
    metavar="ADDRESS",
    shown="this machine only",
    help="Spread the runs over the machines of this Ray cluster: HOST:PORT, or auto.",
)
clean_seeds_option = partial(
    option,
    "--clean-seeds",
    type=click.IntRange(0, 10_000),
    help="Number of seeds to try without the bug, all of which must pass.",
)


def seeds_option(default: int | None = None, *, shown: str = "", most: int | None = None) -> Decorator:
    return option(
        "--seeds",
        type=click.IntRange(1, most),
        default=default,
        shown=shown,
        help="Number of seeds to try, with one run each.",
    )


def batch_options(budget: str | None = None, shown: str = "") -> Decorator:
    """Adds `--jobs`, `--budget` and `--cpu-budget`. `budget` is the default of `--budget`, or `shown` describes it."""
    return together(
        option("--jobs", type=click.IntRange(1), shown="number of cores", help="Number of parallel runs."),
        option(
            "--budget",
            metavar="DURATION",
            default=budget,
            shown=shown or budget or "no limit",
            help="Wall time that the command may take, such as 10m.",
        ),
        option(
            "--cpu-budget",
            metavar="DURATION",
            shown="no limit",
            help="CPU time that the command may use, such as 300s. Real nodes may not count.",
        ),
    )


def limit_s(duration: str | None) -> float:
    """Returns the value of `--budget` or `--cpu-budget` in seconds. Raises `UsageError`."""
    from splitbrain.harness.basics.units import duration_s

    return math.inf if duration is None else duration_s(duration)
