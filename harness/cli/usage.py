"""What all commands add to click: the layout of `--help`, synonyms, stricter parsing, and usage errors."""

import inspect
import io
import json
import unicodedata
from collections.abc import Iterator, Mapping, Sequence
from itertools import takewhile
from typing import TYPE_CHECKING, Any

import click

from splitbrain.harness.basics.errors import PlanError, UsageError
from splitbrain.harness.basics.passwords import redacted
from splitbrain.harness.basics.units import number_in
from splitbrain.harness.terminal import output

if TYPE_CHECKING:
    from splitbrain.harness.documents.commands import UsageErrorDocument


# The layout of `--help`.
#
# The overview of all commands fits a screen of 24 rows and 80 columns. In a command's help, the examples come before
# the details. `GroupedCommand` lists options under headings, and an option has the same heading in every command.

_EXAMPLES = {
    "splitbrain test raft": "Search a bundled store for bugs.",
    "splitbrain test compose.yaml": "Search your own system.",
    "splitbrain run raft --fault partition": "Make one run with a chosen fault.",
}

_ENDING = """\
Exit codes: 0 pass, 1 a claim was violated, 2 usage error, 3 inconclusive,
4 splitbrain or its environment failed. With --json, results are JSON.
More: splitbrain COMMAND --help, splitbrain docs [WORDS], splitbrain --version"""


def overview(common: Mapping[str, str], others: Mapping[str, Sequence[str]]) -> str:
    """Returns the text, given the summary of each common command, and the names of the others by topic."""
    sections = {
        "Test distributed systems under faults. Examples": _EXAMPLES,
        "Common commands": common,
        "Other commands": {topic: " ".join(names) for topic, names in others.items()},
    }
    paragraphs = ["\n".join([f"{title}:", *_aligned(rows)]) for title, rows in sections.items()]
    return "\n\n".join([*paragraphs, _ENDING])


def _aligned(rows: Mapping[str, str]) -> Iterator[str]:
    width = max(map(len, rows))
    for name, text in rows.items():
        yield f"  {name:{width}}  {text}"


_HEADING = "\b\nExamples:\n"
"""The start of their paragraph. click does not wrap a paragraph that begins with a backspace."""


def opening_and_details(command: click.Command) -> tuple[str, str]:
    """Splits a help text into its first paragraph with the examples, and everything else."""
    summary, *paragraphs = inspect.cleandoc(command.help or "").split("\n\n")
    examples = [paragraph for paragraph in paragraphs if paragraph.startswith(_HEADING)]
    details = [paragraph for paragraph in paragraphs if paragraph not in examples]
    return "\n\n".join([summary, *examples]), "\n\n".join(details)


def put_examples_first(command: click.Command) -> None:
    """Moves the examples of a command and of its subcommands behind their first paragraphs."""
    command.help = "\n\n".join(filter(None, opening_and_details(command)))
    for inner in command.commands.values() if isinstance(command, click.Group) else ():
        put_examples_first(inner)


def examples_of(command: click.Command) -> list[str]:
    opening, _ = opening_and_details(command)
    return [line.strip() for line in opening.partition(_HEADING)[2].splitlines()]


COMMON = "Common options"
GROUPS = {
    COMMON: "--nemesis --expect --time --budget --nodes --cluster --json",
    "What to test": "--plan --all --bin --bug --only --essentials --recovery --availability --consistency-models",
    "Nodes": "--node-count --regions --topology --latency --latency-dist --watchdog --quota",
    "SSH": "--hosts --hosts-file --ssh-key --known-hosts",
    "Load": "--workload --concurrency --rate --timeout --keys --key-count --value-size --max-txn-length "
    "--max-writes-per-key",
    "Faults": "--interval --nemesis-interval --keep-quorum",
    "Duration": "--time-limit --settle --cpu-budget --stop-on-violation",
    "Runs": "--seed --seeds --no-extra-runs --test-count --name --blind --jobs --ray",
    "Verdict": "--strict --baseline --update-baseline --strict-baseline --inconclusive",
    "Output": "--runs --store --keep --keep-all --junit --sarif --markdown --csv --github --log-stderr "
    "--log-net-send --log-net-recv --verbose",
}
OTHER = "Other options"


def heading_of(option: click.Parameter) -> str:
    for heading, names in GROUPS.items():
        if set(option.opts) & set(names.split()):
            return heading
    return OTHER


class GroupedCommand(click.Command):
    """A command whose help begins with its examples and common options, and lists the others under headings."""

    def format_help(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        opening, details = opening_and_details(self)
        self.format_usage(ctx, formatter)
        _write_text(opening, formatter)
        self._write_options(COMMON, ctx, formatter)
        _write_text(details, formatter)
        for heading in (*GROUPS, OTHER):
            if heading != COMMON:
                self._write_options(heading, ctx, formatter)

    def _write_options(self, heading: str, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        options = [option for option in self.get_params(ctx) if isinstance(option, click.Option)]
        records = [option.get_help_record(ctx) for option in options if heading_of(option) == heading]
        if rows := list(filter(None, records)):
            with formatter.section(heading):
                formatter.write_dl(rows)


def _write_text(text: str, formatter: click.HelpFormatter) -> None:
    if text:
        formatter.write_paragraph()
        with formatter.indentation():
            formatter.write_text(text)


# The words that people guess for commands, options and kinds of plugin, and what they mean.

KIND_SYNONYMS = {
    **dict.fromkeys(("faults", "fault", "nemesis"), "nemeses"),
    **dict.fromkeys(("claims", "claim", "expect", "expectations", "checker"), "checkers"),
    **{kind: f"{kind}s" for kind in ("target", "workload", "cluster", "protocol", "bug")},
}

OPTION_SYNONYMS = {
    **dict.fromkeys(("--fault", "--faults", "--nemeses"), ("--nemesis",)),
    "--fault-interval": ("--interval", "--nemesis-interval"),
    "--claim": ("--expect", "--only"),
    "--claims": ("--expect", "--claim"),
    "--from-seed": ("--seed",),
    "--duration": ("--time", "--time-limit", "--budget"),
}
"""The options that a guess can mean. It means the one that the command has, unless the command has the guess itself."""

_GUIDES = dict.fromkeys(("nemeses", "checkers", "workloads", "clusters", "protocols"), "api")
"""The page of the manual that shows how to write each kind of plugin for which there is no starter."""


def with_declared_command(words: Sequence[str]) -> list[str]:
    """Spells out the command at the start of a command line. Raises `click.UsageError` for `new fault` and its like."""
    match words:
        case ["help", *rest]:
            return with_declared_command([*rest, "--help"]) if rest else ["--help"]
        case ["new" | "init", "target", *rest]:
            return ["new", "target", *rest]
        case ["new" | "init", kind, *_] if guide := _GUIDES.get(KIND_SYNONYMS.get(kind, kind)):
            raise click.UsageError(
                "only a target has a starter, which includes a claims file. "
                f"See `splitbrain list {kind}` for what is installed, or `splitbrain docs {guide}` to write your own."
            )
        case ["new" | "init", *rest]:
            return ["new", "target", *rest]
    return list(words)


def with_declared_options(command: click.Command, words: Sequence[str]) -> list[str]:
    """Replaces the guessed options among a command's words. Raises `click.UsageError` if one is ambiguous."""
    options = {name: option for option in command.params if isinstance(option, click.Option) for name in option.opts}
    replaced: list[str] = []
    rest = list(words)
    while rest and rest[0] != "--" and (rest[0].startswith("-") or command.allow_interspersed_args):
        name, equals, value = rest.pop(0).partition("=")
        name = _declared(command, name, options)
        replaced.append(name + equals + value)
        if name in options and not options[name].is_flag and not equals:
            replaced += rest[: options[name].nargs]  # a value may look like an option
            del rest[: options[name].nargs]
    if rest and isinstance(command, click.Group) and rest[0] in command.commands:
        return [*replaced, rest[0], *with_declared_options(command.commands[rest[0]], rest[1:])]
    return replaced + rest


def _declared(command: click.Command, name: str, options: Mapping[str, click.Option]) -> str:
    if (command.name, name) == ("test", "--duration") and "--budget" in options:
        return "--budget"  # the manual promised that before `test` had --time
    meanings = [] if name in options else [meaning for meaning in OPTION_SYNONYMS.get(name, ()) if meaning in options]
    if len(meanings) > 1:
        choices = "".join(f"\n  {meaning}: {options[meaning].help}" for meaning in meanings)
        raise click.UsageError(f"{name} is ambiguous for this command. Use one of these:{choices}")
    return meanings[0] if meanings else name


# Handling of repeated options, for which click would silently keep only the last value.


class CommaList(click.Option):
    """An option that takes a comma-separated list. Repeats add up: `--nemesis a --nemesis b` equals `--nemesis a,b`."""

    def add_to_parser(self, parser: Any, ctx: click.Context) -> None:
        parser.add_option(obj=self, opts=self.opts, dest=self.name, action="append")

    def type_cast_value(self, ctx: click.Context, value: Any) -> Any:
        if isinstance(value, list):
            items: list[str] = []
            for occurrence in value:
                items += [item for item in occurrence.split(",") if item not in items]
            value = ",".join(items)
        return super().type_cast_value(ctx, value)


def refuse_conflicts(command: click.Command, words: Sequence[str], context: click.Context) -> None:
    """Raises `click.UsageError` if a single-valued option is repeated with different values. Also checks subcommands.

    All other errors are left to the command's own parser.
    """
    options = [option for option in command.params if isinstance(option, click.Option)]
    spellings = [(option, name) for option in options for name in (*option.opts, *option.secondary_opts)]
    # Copies of the options that collect every occurrence.
    collectors = [
        click.Option([name, f"p{place}"], count=True)
        if option.is_flag or option.count
        else click.Option([name, f"p{place}"], multiple=True, nargs=option.nargs)
        for place, (option, name) in enumerate(spellings)
    ]
    parsed = click.Command(command.name, params=[*collectors], add_help_option=False).make_context(
        command.name,
        list(words),
        resilient_parsing=True,
        ignore_unknown_options=True,
        allow_extra_args=True,
        allow_interspersed_args=command.allow_interspersed_args,
    )
    first: dict[str | None, tuple[object, str]] = {}
    for place, (option, name) in enumerate(spellings):
        for value, typed in _occurrences(option, name, parsed.params[f"p{place}"]):
            earlier, typed_earlier = first.setdefault(option.name, (value, typed))
            if value != earlier:
                raise click.UsageError(f"{typed_earlier} and {typed} conflict: give only one of them")
    if isinstance(command, click.Group) and parsed.args and (inner := command.get_command(context, parsed.args[0])):
        refuse_conflicts(inner, parsed.args[1:], context)


def _occurrences(option: click.Option, name: str, collected: Any) -> Iterator[tuple[object, str]]:
    """Yields the value and the original text of each use of an option. Yields nothing for a repeatable option."""
    if not collected or option.multiple or option.count or isinstance(option, CommaList):
        return
    if option.is_flag:
        yield (option.flag_value, name in option.secondary_opts), name
    else:
        yield from ((value, f"{name} {value}") for value in collected)


# Handling of typographic dashes and of integers such as `1e3`, which click would misinterpret or reject.

_OTHER_DASHES = "\N{MINUS SIGN}\N{SOFT HYPHEN}\N{HYPHEN BULLET}\N{MODIFIER LETTER MINUS SIGN}"
"""Dash-like characters that Unicode does not classify as dash punctuation."""


def refuse_typographic_dashes(words: Sequence[str]) -> None:
    """Raises `click.UsageError` for an option written with typographic dashes. Ignores arguments after `--`."""
    for word in _before_separator(words):
        name = word.partition("=")[0]
        dashes = [char for char in name if char != "-" and _is_dash(char)]
        if dashes and _is_dash(name[0]):
            dash = f"{unicodedata.name(dashes[0]).lower()} (U+{ord(dashes[0]):04X})"
            meant = "".join("-" if _is_dash(char) else char for char in name).lstrip("-")
            hyphens = "-" if len(meant) == 1 else "--"
            raise click.UsageError(
                f"{word!r} contains a non-ASCII dash, {dash}: type {hyphens}{meant} with ASCII hyphens"
            )


def with_plain_integers(command: click.Command, words: Sequence[str]) -> list[str]:
    """Rewrites exponent notation in the values of integer options, so that `--seeds 1e3` becomes `--seeds 1000`."""
    names = set(_integer_options(command))
    plain = list(words)
    for place, word in enumerate(_before_separator(words)):
        name, equals, value = word.partition("=")
        if place and words[place - 1] in names:
            plain[place] = _integer(word)
        elif equals and name in names:
            plain[place] = f"{name}={_integer(value)}"
    return plain


def _before_separator(words: Sequence[str]) -> Iterator[str]:
    return takewhile(lambda word: word != "--", words)


def _is_dash(char: str) -> bool:
    return unicodedata.category(char) == "Pd" or char in _OTHER_DASHES


def _integer_options(command: click.Command) -> Iterator[str]:
    for option in command.params:
        if isinstance(option, click.Option) and isinstance(option.type, click.types.IntParamType) and not option.count:
            yield from option.opts
    for inner in command.commands.values() if isinstance(command, click.Group) else ():
        yield from _integer_options(inner)


def _integer(word: str) -> str:
    number = number_in(word)
    return str(number) if isinstance(number, int) else word


# Prints a usage error: as text for a person, and with `--json` also as the command's one document.

_EXAMPLES_SHOWN = 2


def report_error(problem: click.ClickException | UsageError, words: Sequence[str]) -> None:
    """Prints the error of the command line `splitbrain WORDS`. Its options may never have been parsed."""
    output.echo(redacted(_text(problem)), err=True)
    if "--json" in takewhile(lambda word: word != "--", words) and not output._has_printed():
        output.echo(json.dumps(_document(problem)))


def _text(problem: click.ClickException | UsageError) -> str:
    if isinstance(problem, UsageError):
        return f"splitbrain: {problem}"
    problem.show(shown := io.StringIO())
    lines = shown.getvalue().splitlines()
    if isinstance(problem, click.MissingParameter) and problem.ctx and (examples := examples_of(problem.ctx.command)):
        lines += ["", "Examples:", *(f"  {example}" for example in examples[:_EXAMPLES_SHOWN])]
    return "\n".join(lines)


def _document(problem: click.ClickException | UsageError) -> UsageErrorDocument:
    message = str(problem) if isinstance(problem, UsageError) else problem.format_message()
    document: UsageErrorDocument = {"error": redacted(message), "exit_code": UsageError.exit_code}
    if isinstance(problem, PlanError) and problem.file:
        document["file"] = redacted(problem.file)
        if problem.line:
            document["line"] = problem.line
    return document
