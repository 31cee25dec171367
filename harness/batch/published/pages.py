"""The page of all published bugs, written by `splitbrain bugs --markdown FILE`."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

import yaml

from splitbrain.harness.batch.published.catalog import FINDINGS, OWN, PublishedBug, by_kind

_INTRODUCTION = """# Real bugs

Each entry can be reproduced in a released version of a real system. `splitbrain bugs reproduce NAME` downloads that \
version, or uses the installed one, and runs it in the [simulator](simulator.md) under ordinary load and faults until \
the bug occurs. It then runs the fixed version, or the setting that avoids the bug, on the same schedules.

<!-- not run: downloads packages -->
```sh
splitbrain bugs                          # list all bugs
splitbrain bugs reproduce {example}
```

The command prints how many runs and seconds it needed. `--clean-seeds` sets the number of runs of the fixed version \
or setting. Several bugs need more than one seed, and the large servers need minutes.
"""


_CUSTOM_BUGS = """## Describe another bug

`splitbrain bugs reproduce my-bug.yaml` takes a file of your own:

```yaml
system: PySyncObj
title: Committed writes are overwritten after all members restart
found_by: its users, 2026
links: []
story: What goes wrong, why, and in which situation.
plan:                                    # as in a plan file, without a seed
  target: pysyncobj
  nemeses: [{name: kill, targets: all}]
shows_as: [linearizable]                 # checks, or types of anomalies, that report it
broken: {version: 0.3.14, package: {pypi: pysyncobj, version: 0.3.14, sha256: ..., modules: pysyncobj-0.3.14}}
repaired: {version: 0.3.17, package: ...} # or `plan:` with the setting that avoids it
seeds: 1                                 # about how many it takes; ten times as many are tried
seconds: 10                              # about how long that takes
```

[Packages](install.md#other-versions) are written as in a plan, with `sha256` for single-file packages. Without a package, the installed version is used.
"""  # noqa: E501


def page(bugs: Sequence[PublishedBug]) -> str:
    """Returns the page as Markdown."""
    example = next((bug.name for bug in bugs if bug.found_by != OWN), "NAME")
    parts = [_INTRODUCTION.format(example=example)]
    for kind, group in by_kind(bugs).items():
        parts += [f"## {kind.value} ({len(group)})\n", _table(group)]
    parts.append(FINDINGS.read_text(encoding="utf-8"))
    parts += ["## Descriptions\n", *map(_story, bugs)]
    return "\n".join([*parts, _CUSTOM_BUGS])


def _table(bugs: Sequence[PublishedBug]) -> str:
    lines = ["| bug | system | symptom | found by |", "| --- " * 4 + "|"]
    for bug in bugs:
        cells = (
            f"[{bug.name}](#{bug.name})",
            f"{bug.system} {bug.broken.version}",
            bug.title,
            bug.found_by if bug.status is None else f"{bug.found_by}, {bug.status}",
        )
        lines.append(f"| {' | '.join(cells)} |")
    return "\n".join(lines) + "\n"


def _story(bug: PublishedBug) -> str:
    links = f" Published: {', '.join(f'<{link}>' for link in bug.links)}." if bug.links else ""
    return f"### {bug.name}\n\n{bug.story.strip()} {_control(bug)}{links}\n"


def _control(bug: PublishedBug) -> str:
    if bug.repaired.version != bug.broken.version:
        return f"Version {bug.repaired.version} has the fix."
    before, after = _options({**bug.plan, **bug.broken.plan}), _options({**bug.plan, **bug.repaired.plan})
    changes = [f"with `{name}: {value}`" for name, value in after.items() if before.get(name) != value]
    changes += [f"without `{name}`" for name in before if name not in after]
    return f"The problem does not occur {' and '.join(changes) or 'with other settings'}."


def _options(plan: Mapping[str, Any]) -> dict[str, str]:
    """Returns the options of the plan's target, with values formatted as YAML."""
    target = plan.get("target")
    options = target if isinstance(target, Mapping) else {}
    written = {name: yaml.safe_dump(value, default_flow_style=True).split("\n")[0] for name, value in options.items()}
    return {name: text for name, text in written.items() if name != "name"}
