"""The catalog of published bugs of real systems, their reproduction, and the page that lists them.

Each bug is described in a YAML file in `splitbrain/bugs`, which is named after the bug.
"""

import json
import re
import time
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from enum import Enum
from importlib.resources import files
from pathlib import Path
from typing import Annotated, Any

import yaml
from pydantic import Field, ValidationError, model_validator

from splitbrain.harness.basics import yaml_files
from splitbrain.harness.basics.errors import SplitbrainError, UnknownName
from splitbrain.harness.basics.options import ReadAs
from splitbrain.harness.basics.text import no_such
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.basics.yaml_files import Strict
from splitbrain.harness.batch.failure_identity import Judged, JudgedRun
from splitbrain.harness.batch.judged_run import Job, Keep
from splitbrain.harness.batch.runner import Runner
from splitbrain.harness.documents.commands import ReproductionDocument, SeedDocument
from splitbrain.harness.images.downloads import Package
from splitbrain.harness.plans import targets
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.running.admission import download_packages
from splitbrain.harness.selftest.selftest import shown_in
from splitbrain.harness.verdicts.rule import Tally

FOLDER = Path(str(files("splitbrain"))) / "bugs"


FINDINGS = FOLDER / "findings" / "summary.md"
"""The file that describes the other failures found by splitbrain, with their causes."""

OWN = "splitbrain"
"""The value of `found_by` for bugs that splitbrain discovered."""

_PlanFields = Annotated[Mapping[str, Any], ReadAs(lambda _: Plan)]


class Kind(Enum):
    """A group of catalog entries. The value is the group's heading."""

    FIXED = "Defects that a later version fixed"
    AVOIDABLE = "Behaviour that a setting or a different use avoids"
    OWN_FINDING = "Findings of splitbrain that can be reproduced by name"


class Release(Strict):
    """A version of a system. `plan` holds the fields that override the bug's plan for this version.

    If the release lists no packages, the installed version is used.
    """

    version: str
    package: Package | None = None
    packages: tuple[Package, ...] = ()
    plan: _PlanFields = Field(default_factory=dict)

    @property
    def parts(self) -> tuple[Package, ...]:
        """All packages of the release, whether listed under `package` or `packages`."""
        return self.packages if self.package is None else (self.package, *self.packages)

    @model_validator(mode="after")
    def _pinned(self) -> Release:
        for part in self.parts:
            if part.is_one_file and part.sha256 is None:
                raise ValueError(f"a package from {part.registry} must specify its sha256 checksum")
        return self


class Control(Strict):
    """The results for a bug's fixed version: how many runs passed, and how many were inconclusive.

    No run of the fixed version may fail.
    """

    passed: int = Field(ge=1)
    unanswered: int = Field(0, ge=0)


class PublishedBug(Strict):
    """A published bug.

    `shows_as` lists the checkers or anomaly types that reveal the bug. `seeds` is the number of seeds needed to find
    the bug. `seconds` is the duration of that search on two cores. `control` counts the verdicts from a longer test of
    the fixed version, or is None if no such test was run.
    """

    name: str
    system: str
    title: str
    found_by: str
    status: str | None = None
    links: tuple[str, ...]
    story: str
    plan: _PlanFields
    shows_as: tuple[str, ...] = Field(min_length=1)
    broken: Release
    repaired: Release
    seeds: int = Field(ge=1)
    seconds: float = Field(gt=0)
    control: Control | None = None

    @property
    def kind(self) -> Kind:
        if self.found_by == OWN:
            return Kind.OWN_FINDING
        return Kind.AVOIDABLE if self.repaired.version == self.broken.version else Kind.FIXED

    def packages_of(self, release: Release) -> tuple[Package, ...]:
        """Returns the packages to download for a release.

        A release that lists no packages uses those of the affected release, if both have the same version.
        """
        is_same = release.version == self.broken.version
        return release.parts or (self.broken.parts if is_same else ())

    def plan_of(self, release: Release, seed: int) -> Plan:
        """Returns the plan for a release and a seed. Raises `PlanError`."""
        fields = {**self.plan, **release.plan, "packages": self.packages_of(release), "seed": seed}
        return Plan.build(fields)


def bug_names() -> list[str]:
    """Returns the sorted names of all bugs in the catalog."""
    return sorted(path.stem for path in FOLDER.glob("*.yaml"))


def by_kind(bugs: Sequence[PublishedBug]) -> dict[Kind, list[PublishedBug]]:
    return {kind: group for kind in Kind if (group := [bug for bug in bugs if bug.kind is kind])}


def load_bug(name: str) -> PublishedBug:
    """Loads a bug by catalog name or from a YAML file. Raises `UnknownName` or `PlanError`."""
    if targets.is_target_file(name):
        return parse_bug(Path(name))
    if name not in bug_names():
        raise UnknownName(no_such("bug", name, bug_names()))
    return parse_bug(FOLDER / f"{name}.yaml")


def parse_bug(file: Path) -> PublishedBug:
    """Parses a bug file. Raises `PlanError` with the line of the error."""
    document = yaml_files.read(file, PublishedBug)
    if not isinstance(document.value, dict):
        raise document.error("expected a mapping with fields such as system, title, plan and shows_as")
    try:
        bug = PublishedBug.model_validate({**document.value, "name": file.stem})
    except ValidationError as problem:
        raise yaml_files.as_plan_error(problem, document, PublishedBug) from None
    for release in (bug.broken, bug.repaired):
        bug.plan_of(release, 0)
    return bug


# Reproduces a published bug by trying seeds until the bug occurs, and then checks that the fixed version passes.


@dataclass(frozen=True, slots=True)
class Reproduction:
    """The runs of a bug's affected version (`broken`) and fixed version (`repaired`).

    The affected version is run until the bug occurs, so only the last run in `broken` can show the bug.
    """

    bug: PublishedBug
    broken: tuple[JudgedRun, ...]
    repaired: tuple[JudgedRun, ...]
    seconds: float
    """The wall time until the bug occurred, excluding downloads."""
    is_cut_short: bool = False
    """True if a budget prevented some runs."""

    @property
    def found(self) -> JudgedRun | None:
        return next((run for run in self.broken if shown_in(run, self.bug.shows_as)), None)

    @property
    def verdict(self) -> Verdict:
        """The verdict of the reproduction. A pass needs the bug, and one pass of the fixed version if that ran."""
        is_searched = any(run.result.verdict in (Verdict.PASS, Verdict.FAIL) for run in self.broken)
        if self.found is None and is_searched and not self.is_cut_short:
            return Verdict.FAIL
        fixed = Tally.of(run.result for run in self.repaired)
        has_held = fixed.passes > 0 or not fixed.runs
        return fixed.verdict(is_enough=self.found is not None and has_held and not self.is_cut_short)

    def to_json(self) -> ReproductionDocument:
        return {
            "bug": self.bug.name,
            "verdict": self.verdict.value,
            "seconds": round(self.seconds, 1),
            "broken": {"version": self.bug.broken.version, "runs": [seed_row(self.bug, run) for run in self.broken]},
            "repaired": {
                "version": self.bug.repaired.version,
                "runs": [seed_row(self.bug, run) for run in self.repaired],
            },
        }


def seed_row(bug: PublishedBug, run: JudgedRun) -> SeedDocument:
    shown, result = shown_in(run, bug.shows_as), run.result
    return {
        "seed": run.seed,
        "verdict": result.verdict.value,
        "claim": shown.claim if shown else None,
        "message": shown.message if shown else None,
        "problem": (run.problem if result.verdict in (Verdict.PASS, Verdict.FAIL) else result.why) or None,
        "run": run.folder or None,
        "wall_s": round(run.wall_s, 1),
    }


def reproduce(
    bug: PublishedBug,
    runner: Runner,
    watch: Callable[[Release, JudgedRun], object],
    *,
    seeds_max: int,
    clean_seeds: int,
) -> Reproduction:
    """Passes each run to `watch` as well. Raises an error if a download fails or the plan is unsupported."""

    def runs_of(release: Release, seeds: Iterable[int]) -> Iterator[JudgedRun]:
        claimed = {claim.id for claim in resolve(bug.plan_of(release, 0)).claims}
        for _, run in runner.results(Job(bug.plan_of(release, seed), keeping=Keep.FAILURES) for seed in seeds):
            if isinstance(run.error, SplitbrainError):
                raise run.error
            is_shown = shown_in(run, bug.shows_as)
            judged = tuple(one if is_shown or one.claim in claimed else _as_unrelated(one) for one in run.judged)
            watch(release, counted := replace(run, judged=judged))
            yield counted

    _download(bug, bug.broken)
    began, broken = time.monotonic(), []
    for run in runs_of(bug.broken, range(seeds_max)):
        broken.append(run)
        if shown_in(run, bug.shows_as):
            break
    seconds = time.monotonic() - began
    first = broken[-1].seed if broken else 0
    repaired: tuple[JudgedRun, ...] = ()
    if clean_seeds:
        _download(bug, bug.repaired)
        repaired = tuple(runs_of(bug.repaired, range(first, first + clean_seeds)))
    return Reproduction(bug, tuple(broken), repaired, seconds, is_cut_short=runner.unfinished > 0)


def _download(bug: PublishedBug, release: Release) -> None:
    """Downloads a release before its runs start, so that a failure is reported once, and takes no run's time."""
    download_packages(resolve(bug.plan_of(release, 0)))


def _as_unrelated(default: Judged) -> Judged:
    """Makes a violation of a default claim inconclusive. A crash, for example, usually comes from another defect."""
    if not default.sightings:
        return default
    return replace(default, verdict=Verdict.INCONCLUSIVE, why=default.sightings[0].message)


# The page of all published bugs, written by `splitbrain bugs --markdown FILE`.

_INTRODUCTION = """# Real bugs

`splitbrain bugs reproduce NAME` downloads a released version of a real system, and runs it in the \
[simulator](simulator.md) until the bug occurs. It then runs the fixed version, or the setting that avoids the bug. \
Large servers need minutes. A bug's name links to its file, which has its explanation and its plan.
"""

_OTHER_FINDINGS = """## Other findings

[The summary](../bugs/findings/summary.md) has {count} further failures in released software. We have not reported \
them upstream, and tested no power loss on real hardware.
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

Without a [package](reference/fields.md#package), the installed version is used.
"""


def bugs_page(bugs: Sequence[PublishedBug]) -> str:
    """Returns the page as Markdown."""
    parts = [_INTRODUCTION]
    for kind, group in by_kind(bugs).items():
        parts += [f"## {kind.value} ({len(group)})\n", _table(group)]
    headlines = re.findall(r"^- ", FINDINGS.read_text(encoding="utf-8"), re.MULTILINE)
    return "\n".join([*parts, _OTHER_FINDINGS.format(count=len(headlines)), _CUSTOM_BUGS])


def _table(bugs: Sequence[PublishedBug]) -> str:
    lines = ["| bug | version | symptom | does not occur | found by |", "| --- " * 5 + "|"]
    for bug in bugs:
        finder = f"[{bug.found_by}]({bug.links[0]})" if bug.links else bug.found_by
        name = f"[{bug.name}](../bugs/{bug.name}.yaml)"
        credit = finder if bug.status is None else f"{finder}, {bug.status}"
        cells = (name, bug.broken.version, bug.title, _control(bug), credit)
        lines.append(f"| {' | '.join(cells)} |")
    return "\n".join(lines) + "\n"


def _control(bug: PublishedBug) -> str:
    if bug.repaired.version != bug.broken.version:
        return f"in {bug.repaired.version}"
    before, after = _options({**bug.plan, **bug.broken.plan}), _options({**bug.plan, **bug.repaired.plan})
    changes = [f"with `{name}: {value}`" for name, value in after.items() if before.get(name) != value]
    changes += [f"without `{name}`" for name in before if name not in after]
    return " and ".join(changes) or "with other settings"


def _options(plan: Mapping[str, Any]) -> dict[str, str]:
    """Returns the options of the plan's target, with values formatted as YAML."""
    target = plan.get("target")
    options = target if isinstance(target, Mapping) else {}
    written = {name: yaml.safe_dump(value, default_flow_style=True).split("\n")[0] for name, value in options.items()}
    return {name: text for name, text in written.items() if name != "name"}


# Builds the labels of two releases: the one that has a bug, and the one that fixes it.
#
# If the releases differ only in a setting, the labels show that setting.


def release_label(bug: PublishedBug, release: Release) -> str:
    """Labels a release with its version and its distinguishing settings, such as `7.0 with copies: 1`."""
    other = bug.repaired if release is bug.broken else bug.broken
    own, theirs = _settings(bug, release), _settings(bug, other)
    names = sorted(name for name in (own.keys() | theirs.keys()) - {"version"} if own.get(name) != theirs.get(name))
    differing = ", ".join(f"{name}: {own.get(name, 'default')}" for name in names)
    return f"{release.version} with {differing}" if differing else release.version


def _settings(bug: PublishedBug, release: Release) -> dict[str, str]:
    """Returns the release's plan as a flat mapping from dotted field names to strings.

    The names of the target's options have no prefix.
    """
    plan = {**bug.plan, **release.plan}
    target = plan.pop("target", {})
    options = dict(target) if isinstance(target, Mapping) else {"name": target}
    return _flat({"target": options.pop("name", None), **plan}) | _flat(options)


def _flat(fields: Mapping[str, Any], prefix: str = "") -> dict[str, str]:
    flat: dict[str, str] = {}
    for name, value in fields.items():
        if isinstance(value, Mapping):
            flat |= _flat(value, f"{prefix}{name}.")
        else:
            flat[f"{prefix}{name}"] = value if isinstance(value, str) else json.dumps(value, default=str)
    return flat
