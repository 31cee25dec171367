"""The argument that names a stored run, and defaults to the latest."""

from __future__ import annotations

import re
from collections.abc import Callable
from functools import partial
from pathlib import Path

import click

from splitbrain.harness.cli._options.options import RUNS_ROOT, Command
from splitbrain.harness.cli.completion import names, runs
from splitbrain.harness.cli.output import echo
from splitbrain.harness.contracts.errors import UsageError

LATEST = "latest"

_RUN_NAME = re.compile(r"\d{8}T\d{6}-.+")
"""The name of a run's directory, which begins with the second in which the run started."""


def run_argument(name: str = "run", *, needs_failure: bool = False) -> Callable[[Command], Command]:
    """Adds an argument whose value is a path. A command that `needs_failure` defaults to the latest failed run."""
    return click.argument(
        name,
        required=False,
        type=click.Path(path_type=Path),
        shell_complete=runs,
        callback=partial(_chosen, needs_failure=needs_failure),
    )


def failure_and_target_arguments(command: Command) -> Command:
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
    from splitbrain.harness.contracts._documents.failures import SMALLEST_RUN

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
    from splitbrain.harness.contracts._documents import reading
    from splitbrain.harness.contracts._documents.run import RunDocument
    from splitbrain.harness.running.run_directory import RunFolder

    try:
        claims = reading.read(RunDocument, RunFolder(run).verdict)["claims"]
    except UsageError:  # unfinished or damaged
        return False
    return any(claim["verdict"] == "fail" for claim in claims)
