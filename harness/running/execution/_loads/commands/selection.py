"""Selects the test commands of one run."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from random import Random

from splitbrain.harness.contracts._load.command_suite import Kind, SuiteCommand

Commands = Sequence[SuiteCommand]


@dataclass(frozen=True, slots=True)
class Selection:
    """The test commands selected for one run, grouped by when they execute.

    The commands in `first` run before all others. Those in `once` start with the load, and those in `repeated` and
    `anytime` are started again and again. `ending` is the last command of a test template. `fallback` replaces `ending`
    if a command was killed and `ending` does not allow that. The commands in `checks` run last.
    """

    first: Commands = ()
    once: Commands = ()
    repeated: Commands = ()
    anytime: Commands = ()
    ending: SuiteCommand | None = None
    fallback: SuiteCommand | None = None
    checks: Commands = ()

    @property
    def load(self) -> Commands:
        """The commands that run during the load."""
        return [*self.once, *self.repeated, *self.anytime]


def select(commands: Commands, random: Random, *, is_workload: bool) -> Selection:
    """Selects the test commands of a run. If `is_workload` is false, selects only commands of the kind `check`.

    Commands that belong to no test template all run. With templates, a run picks one template. From that template it
    takes one `first` command, either one singleton driver or all other drivers, and one `eventually` or `finally`
    command.
    """
    checks = _of(commands, "check")
    templates = sorted({one.template for one in commands if one.kind != "check"})
    if not is_workload or not templates:
        return Selection(checks=checks)
    template = random.choice(templates)
    own = [one for one in commands if one.template == template]
    once, repeated, anytime = _of(own, "singleton"), _of(own, "parallel", "serial"), _of(own, "anytime")
    if not template:
        return Selection((), once, repeated, anytime, checks=checks)
    first = _one(_of(own, "first"), random)
    driver = _one([*once, *repeated[:1]], random)
    once, repeated = ([driver], []) if driver and driver.kind == "singleton" else ([], repeated)
    ending, fallback = _one(_of(own, "eventually", "finally"), random), _one(_of(own, "eventually"), random)
    return Selection([first] if first else [], once, repeated, anytime, ending, fallback, checks)


def _of(commands: Commands, *kinds: Kind) -> Commands:
    return [one for one in commands if one.kind in kinds]


def _one(commands: Commands, random: Random) -> SuiteCommand | None:
    return random.choice(commands) if commands else None
