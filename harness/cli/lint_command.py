# mypy: disallow-any-explicit
"""The `splitbrain lint` command."""

from __future__ import annotations

import json
from pathlib import Path
from typing import TYPE_CHECKING

import click

from splitbrain.harness.cli._options.options import json_option
from splitbrain.harness.cli.output import echo

if TYPE_CHECKING:
    from splitbrain.harness.contracts._documents.listings import LintDocument


@click.command("lint")
@click.argument("files", nargs=-1, required=True, type=click.Path(path_type=Path), metavar="FILE...")
@json_option
def command(files: tuple[Path, ...], as_json: bool) -> int:
    """Check claims files, baselines, target files, compose files and plans without running them.

    It checks the syntax, the names and the options, and that each claim suits its workload. A baseline is checked
    against the claims files that are given with it. It builds and downloads no image, and says what it could not check
    without one.

    \b
    Examples:
      splitbrain lint claims.yaml known.yaml
      splitbrain lint kv.yaml plan.yaml
    """
    from splitbrain.harness.cli import _linting
    from splitbrain.harness.contracts.errors import UsageError
    from splitbrain.harness.running.planning._secrets.password_patterns import redacted

    cases, mistakes, unchecked = _linting.lint(files)
    mistakes = list(map(redacted, mistakes))
    unchecked = list(map(redacted, unchecked))
    if as_json:
        document: LintDocument = {"cases": cases, "mistakes": mistakes, "unchecked": unchecked}
        echo(json.dumps(document))
    else:
        for line in mistakes:
            echo(line, err=True)
        for line in unchecked:
            echo(f"note: {line}", err=True)
        if not mistakes:
            echo(f"{cases} case{'' if cases == 1 else 's'}, no mistakes" if cases else "no mistakes")
    return UsageError.exit_code if mistakes else 0
