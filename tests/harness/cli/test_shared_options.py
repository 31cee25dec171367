"""An option is declared once, and means the same in every command."""

import json
import re
from collections import defaultdict
from pathlib import Path
from typing import Any

import click
import pytest

from splitbrain.harness.cli import campaign, declarations
from splitbrain.harness.cli.main import cli
from splitbrain.harness.search.space import menu
from tests.product.docs.command_reference import STATED_DEFAULT, commands, options

OTHER_MEANINGS = {
    "maelstrom test": {"--workload", "--nodes", "--nemesis", "--rate", "--concurrency"},  # as in Maelstrom
    "check": {"--budget", "--format"},
    "clean": {"--keep"},
    "docs": {"--search"},
    "linux": {"--cluster"},
    "list": {"--markdown"},
    "logs": {"--kind"},
    "report": {"--kind"},
    "selftest": {"--bug", "--programs", "--repeat", "--report"},
}
"""The flags to which a released command gives a meaning of its own. A new option takes another name instead."""


def meaning(option: click.Option) -> tuple[object, ...]:
    """Returns all that a command may not choose. It may choose the default, and the largest value of a number."""
    kind = {name: value for name, value in option.type.to_info_dict().items() if name != "max"}
    parsing = type(option), repr(kind), option.is_flag, option.multiple, option.nargs
    return *option.opts, *option.secondary_opts, option.metavar, *parsing, STATED_DEFAULT.sub("", option.help or "")


def meanings_by_flag() -> dict[str, dict[str, tuple[object, ...]]]:
    found: dict[str, dict[str, tuple[object, ...]]] = defaultdict(dict)
    for name, command in commands():
        for option in options(command):
            found[next(flag for flag in option.opts if flag.startswith("--"))][name] = meaning(option)
    return found


MEANINGS = meanings_by_flag()
SHARED = [flag for flag, by_command in MEANINGS.items() if len(by_command) > 1]
SOURCE = "".join(file.read_text(encoding="utf-8") for file in Path(declarations.__file__).parent.glob("*.py"))


def exceptions(flag: str) -> set[str]:
    return {name for name, flags in OTHER_MEANINGS.items() if flag in flags}


@pytest.mark.parametrize("flag", SHARED)
def test_a_flag_means_the_same_in_every_command(flag: str) -> None:
    usual = {name: one for name, one in MEANINGS[flag].items() if name not in exceptions(flag)}
    assert len(set(usual.values())) == 1, usual


@pytest.mark.parametrize("flag", SHARED)
def test_each_meaning_of_a_flag_is_declared_once(flag: str) -> None:
    """This also fails for an exception that is no longer needed."""
    declared = re.findall(rf'option[(,]\s*(?:"-\w", )?"{flag}["/]', SOURCE)
    assert len(declared) == 1 + len(exceptions(flag))


def test_the_two_searches_have_the_same_options() -> None:
    assert list(map(meaning, options(declarations.test))) == list(map(meaning, options(declarations.campaign)))


@pytest.mark.parametrize(
    ("test", "as_campaign"),
    [
        ("--seeds 3 --value-size 5KB", "--seeds 3 --value-size 5KB --essentials --stop-on-violation"),
        ("--budget 1h --no-stop-on-violation", "--budget 1h --no-stop-on-violation --essentials"),
        ("--seeds 3 --no-essentials --seed 7", "--seeds 3 --no-essentials --from-seed 7 --stop-on-violation"),
        ("--seeds 3 --blind", "--seeds 3 --blind --no-essentials --stop-on-violation"),
    ],
)
def test_the_two_searches_differ_only_in_defaults(test: str, as_campaign: str, monkeypatch: pytest.MonkeyPatch) -> None:
    def arguments(line: str) -> Any:
        return cli.main(line.split(), standalone_mode=False)

    monkeypatch.setattr(campaign, "run_campaign", lambda targets, **given: (list(targets), given))
    assert arguments(f"test raft {test}") == arguments(f"campaign raft {as_campaign}")


@pytest.mark.parametrize("command", ["test", "campaign"])
def test_a_search_aims_a_fault_at_a_role_as_a_run_does(
    command: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def stop_at_search(specs: Any, bounds: Any, *_: Any) -> None:
        raise StopIteration(menu(specs[0], bounds))

    roles = {role: {"command": "sleep 9"} for role in ("db", "web", "idle")}
    fields = {"roles": roles, "spare": ["idle"], "client": {"command": ["cat"], "workloads": ["register"]}}
    (tmp_path / "kv.yaml").write_text(json.dumps(fields))
    monkeypatch.setattr(campaign, "_searches", stop_at_search)
    with pytest.raises(StopIteration) as stop:
        cli.main([command, str(tmp_path / "kv.yaml"), "--nemesis", "kill@db,pause"], standalone_mode=False)
    exposed = {
        family: [role for role in roles if stop.value.value.exposed(family, role)] for family in ("kill", "pause")
    }
    assert exposed == {"kill": ["db"], "pause": ["db", "web"]}
