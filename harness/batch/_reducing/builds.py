# mypy: disallow-any-explicit
"""Tells whether the files that a run has used are still the same. If they are not, a replay tests another build."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from pathlib import Path

from splitbrain.harness.contracts.suggestions import listed
from splitbrain.harness.running.planning import file_records, plan_file
from splitbrain.harness.running.planning._targets.target_files import COMPOSE
from splitbrain.harness.running.planning.inputs import Inputs
from splitbrain.harness.running.planning.plan import Plan
from splitbrain.harness.running.run_directory import RunFolder

_NAMED_MAX = 3


def changed_since(folder: RunFolder) -> list[str]:
    """Returns the files that a run has used and whose contents differ now, the target's own first.

    The plan holds the contents of a compose file, and an imported run has its own copies of the files.
    """
    inputs = Inputs.read(folder)
    if inputs is None or folder.files.is_dir():
        return []
    in_plan = compose_files(plan_file.to_repeat(folder))
    changed = changed_files({path: digest for path, digest in inputs.hashes.items() if path not in in_plan})
    return sorted(changed, key=lambda path: inputs.files[path].origin != "target")


def changed_files(hashes: Mapping[str, str]) -> list[str]:
    """Returns the paths whose contents no longer have the given hashes."""
    present = {path: file_records.describe(path, ()) for path in hashes}
    return [path for path, file in present.items() if file is None or file.sha256 != hashes[path]]


def change_in_words(paths: Sequence[str]) -> str:
    """Returns a clause such as `server.py has changed`."""
    names = list(dict.fromkeys(Path(path).name for path in paths))
    if len(names) > _NAMED_MAX:
        return f"{names[0]} and {len(names) - 1} other files have changed"
    return f"{listed(names)} {'has' if len(names) == 1 else 'have'} changed"


def compose_files(plan: Plan) -> list[str]:
    """Returns the files from which the target of a plan was read, if it is a compose file."""
    return list(plan.target.options.get(COMPOSE, {}).get("files", ()))
