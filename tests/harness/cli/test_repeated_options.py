"""No command discards a value of a repeated option, or treats a typographic dash as the start of an argument."""

from collections.abc import Iterator
from typing import Any

import click
import pytest

from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.cli.check import options_of
from splitbrain.harness.cli.main import cli
from splitbrain.harness.cli.plan_options import plan_from
from splitbrain.harness.cli.usage import CommaList

Path = tuple[str, ...]


def commands(group: click.Group, path: Path = ()) -> Iterator[tuple[Path, click.Command]]:
    context = click.Context(group)
    for name in group.list_commands(context):
        command = group.get_command(context, name)
        yield (*path, name), command
        if isinstance(command, click.Group):
            yield from commands(command, (*path, name))


COMMANDS = dict(commands(cli))
every_command = pytest.mark.parametrize("path", COMMANDS, ids=" ".join)


def parsed(path: Path, *words: str) -> dict[str, Any]:
    """What the command would be called with."""
    _, _, rest = cli.resolve_command(click.Context(cli), [*path, *words])
    return COMMANDS[path].make_context(path[-1], rest[len(path) - 1 :], resilient_parsing=True).params


def options(path: Path) -> list[click.Option]:
    return [option for option in COMMANDS[path].params if isinstance(option, click.Option)]


@every_command
def test_a_repeated_option_keeps_both_values_or_is_refused(path):
    for option in options(path):
        first, last = option.opts[0], option.opts[-1]
        if option.is_flag:
            for opposite in option.secondary_opts:
                with pytest.raises(click.UsageError, match=f"{first} and {opposite} conflict"):
                    parsed(path, first, opposite)
        elif option.multiple or isinstance(option, CommaList):
            both = str(parsed(path, first, "71", last, "72")[option.name])
            assert ("71" in both and "72" in both) or isinstance(option.type, click.Choice | click.Path), option
        elif option.nargs == 2:
            with pytest.raises(click.UsageError, match="conflict"):
                parsed(path, first, "71", "72", last, "71", "73")
        else:
            with pytest.raises(click.UsageError, match=f"{first} 71 and {last} 72 conflict"):
                parsed(path, first, "71", f"{last}=72" if last.startswith("--") else f"{last}72")
            assert parsed(path, first, "71", last, "71") == parsed(path, first, "71")


@every_command
def test_a_list_with_commas_may_be_repeated(path):
    for option in options(path):
        if "commas" in (option.help or ""):
            assert option.multiple or isinstance(option, CommaList), option


def test_repeated_nemeses_all_reach_the_plan():
    given = parsed(("run",), "raft", "--nemesis", "partition,pause", "--nemesis=kill", "--nemesis", "pause")
    assert plan_from("raft", None, given).families == ["partition", "pause", "kill"]


def test_a_run_refuses_a_second_workload():
    with pytest.raises(UsageError, match="a run has one workload"):
        plan_from("raft", None, parsed(("run",), "raft", "--workload", "set", "--workload", "register"))


@every_command
@pytest.mark.parametrize(
    ("word", "named"),
    [
        ("\N{EN DASH}-seed", r"en dash \(U\+2013\): type --seed"),
        ("\N{EM DASH}seed=1", "em dash .* type --seed"),
        ("-\N{MINUS SIGN}seed", "minus sign"),
        ("--keep\N{NON-BREAKING HYPHEN}quorum", "non-breaking hyphen .* type --keep-quorum"),
    ],
)
def test_a_typographic_dash_is_refused_by_name(path, word, named):
    with pytest.raises(click.UsageError, match=named):
        parsed(path, word)


def test_values_and_words_after_the_separator_are_not_options():
    words = ["\N{EN DASH}x", "--seed", "1e3", "--seed", "2"]
    assert parsed(("compare",), "--", *words)["targets"] == tuple(words)
    assert parsed(("run",), "--bug=a\N{EN DASH}b")["bug"] == "a\N{EN DASH}b"
    assert parsed(("run",), "--bug", "--seed", "--seed", "1")["seed"] == 1


def test_an_integer_may_have_an_exponent():
    given = parsed(("run",), "--seed", "1e3", "--concurrency=2.5e1", "--bug", "1e3")
    assert (given["seed"], given["concurrency"], given["bug"]) == (1000, 25, "1e3")


@pytest.mark.parametrize("words", [["a=1", "a=2"], ["a=1", "a=true"], ["a={b: 1, b: 2}"]])
def test_a_key_is_not_given_two_values(words):
    with pytest.raises(UsageError, match="given twice"):
        options_of(words)


def test_a_flag_does_not_override_the_option_that_it_abbreviates():
    words = ["check", __file__, "--model", "cas-register", "--failed-cas", "drop", "--option", "failed_cas=assert"]
    with pytest.raises(UsageError, match="failed_cas is given twice"):
        cli.main(words, standalone_mode=False)
