"""What the benchmark needs to know about a bug: how to set it up, and how to recognize it in a run."""

import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from hashlib import sha256
from pathlib import Path

from splitbrain.harness.search.recorded_run import Run
from splitbrain.harness.selftest.selftest import APART

SHOP, QUEUES, LEDGER, CLOCKS = "shop", "queues", "ledger", "clocks"
DISKS, STORES, LOCKS = "disks", "stores", "locks"
ENGINES, HELD_OUT_ENGINES = "engines", "held-out-engines"
JEPSEN, JEPSEN_TEST = "jepsen", "jepsen-test"
MUTANTS, HELD_OUT, DEFECTS, CONTROLS = "mutants", "held-out", "defects", "controls"

BUDGET_S = 150


@dataclass(frozen=True, slots=True)
class Workplace:
    """The directory for programs and runs, and a Debian 12 image with python3 and pip."""

    folder: Path
    base_image: str


@dataclass(frozen=True, slots=True)
class Subject:
    """An installed system: the argument of the search, and the environment variables that it needs."""

    target: str
    variables: Mapping[str, str] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class Case:
    """A bug, or a control that should have none.

    `is_shown` receives the runs directory and a run. `definition` changes whenever the bug's system or its recognition
    does, so that stored results are measured again.
    Cases with the same `shared_campaign` have the same subject and limits, so that one campaign measures them all.
    `command` is the subcommand that searches: `campaign` or `test`.
    """

    name: str
    group: str
    system: str
    definition: str
    install: Callable[[Workplace], Subject]
    is_shown: Callable[[Path, Run], bool]
    budget_s: int = BUDGET_S
    runs_max: int = APART
    shared_campaign: str = ""
    command: str = "campaign"

    @property
    def is_control(self) -> bool:
        return self.group == CONTROLS

    def shares_campaign_with(self, other: Case) -> bool:
        return other.name != self.name and bool(self.shared_campaign) and other.shared_campaign == self.shared_campaign


def has_failed(_runs: Path, run: Run) -> bool:
    """Returns whether a run has any violation, which is what a control must not show."""
    return bool(run.failures)


def is_logged(pattern: str, runs: Path, run: Run) -> bool:
    """Returns whether a regular expression is empty, or matches a log of the run."""
    logs = (runs / run.folder).glob("logs/*/*")
    return not pattern or any(re.search(pattern, log.read_text(errors="replace")) for log in logs)


def digest(*parts: object) -> str:
    """Returns a short hash of values whose `repr` is the same in every process."""
    return sha256(repr(parts).encode()).hexdigest()[:10]
