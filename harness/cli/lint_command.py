"""The `splitbrain lint` command."""

from __future__ import annotations

import json
from pathlib import Path

import click

from splitbrain.harness.cli._options.options import json_option
from splitbrain.harness.cli.output import echo


@click.command("lint")
@click.argument("files", nargs=-1, required=True, type=click.Path(path_type=Path), metavar="FILE...")
@json_option
def command(files: tuple[Path, ...], as_json: bool) -> int:
    """Check claims files, target files, compose files and plans without running them: syntax, names and options.

    \b
    Examples:
      splitbrain lint claims.yaml
      splitbrain lint kv.yaml plan.yaml
    """
    from splitbrain.harness.batch._gate import claims_file
    from splitbrain.harness.cli import _linting
    from splitbrain.harness.contracts.errors import UsageError

    mistakes: list[str] = []
    cases = 0
    for file in files:
        try:
            if not _linting.check_unless_claims(file):
                cases += len(claims_file.load(file))
        except UsageError as problem:
            mistakes += str(problem).splitlines()
    if as_json:
        echo(json.dumps({"cases": cases, "mistakes": mistakes}))
    else:
        for line in mistakes:
            echo(line, err=True)
        if not mistakes:
            echo(f"{cases} case{'' if cases == 1 else 's'}, no mistakes" if cases else "no mistakes")
    return UsageError.exit_code if mistakes else 0
