# mypy: disallow-any-explicit
"""The `splitbrain export` command."""

import shlex
from collections.abc import Iterator
from pathlib import Path
from typing import TYPE_CHECKING

import click

from splitbrain.harness.cli.options import json_option, run_argument, stored_runs_option
from splitbrain.harness.terminal.output import echo, say

if TYPE_CHECKING:
    from splitbrain.harness.replay.export import Export


@click.command("export")
@run_argument()
@stored_runs_option
@click.option(
    "--output",
    "-o",
    type=click.Path(dir_okay=False, path_type=Path),
    help="The file to write.  [default: TARGET-TIME-SEED.zip]",
)
@click.option(
    "--programs",
    is_flag=True,
    help="Also include the executables, libraries and other installed files that the nodes loaded.",
)
@click.option(
    "--include",
    "public",
    metavar="FILE|VARIABLE",
    multiple=True,
    type=click.Path(dir_okay=False, path_type=Path),
    help="Include the value of this variable, or this file and the secrets that come from it. Repeatable.",
)
@json_option
def command(run: Path, output: Path | None, programs: bool, public: tuple[Path, ...], as_json: bool) -> int:
    """Pack RUN, by default the latest, into one file that `splitbrain replay FILE` replays on another machine.

    The file holds the plan, the history, the logs, and the target's own scripts and data files. Secrets are left
    out, and the command lists the variables that supply them.
    """
    from splitbrain.harness.basics.errors import UsageError
    from splitbrain.harness.documents import reading
    from splitbrain.harness.documents.run_directory import RunFolder
    from splitbrain.harness.launcher.moving import announce_needs
    from splitbrain.harness.plans.plan import load
    from splitbrain.harness.replay.export import export

    folder = RunFolder.find(run)
    if (plan := load(folder.plan)).cluster.name == "sim":
        announce_needs(plan)  # the run's programs are where it ran
    if output and output.exists() and not output.is_file():
        raise UsageError(f"cannot export to {output}: the path exists and is not a regular file")
    place = folder.path.resolve()
    files, variables = [path for path in public if path.exists()], [str(path) for path in public if not path.exists()]
    file = output or Path(f"{place.parent.name}-{place.name}.zip")
    written = export(folder, file, programs=programs, public=files, variables=variables)
    if as_json:
        echo(reading.printed(written, exit_code=0))
    else:
        say("\n".join(_lines(written)))
    return 0


def _lines(written: Export) -> Iterator[str]:
    included = f", with {written.included} of the files that the run used" if written.included else ""
    yield f"wrote {written.file} ({written.bytes / 1e6:.1f} MB){included}"
    if written.programs_left_out:
        yield f"  programs and libraries not included: {written.programs_left_out}; --programs adds them"
    yield from (f"  the other machine needs the image {image}" for image in written.images)
    yield from (f"  left out {path}: {why}" for path, why in written.withheld.items())
    if written.variables:
        yield f"  the other machine needs the variables {', '.join(written.variables)}; --include NAME adds a value"
    yield from (f"  note: the text of {name} is also written elsewhere in the plan" for name in written.visible)
    yield f"  replay it with: splitbrain replay {shlex.quote(str(written.file))}"
