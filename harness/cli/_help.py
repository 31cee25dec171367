"""The layout of `--help`.

The overview of all commands fits a screen of 24 rows and 80 columns. In a command's help, the examples come before the
details. `GroupedCommand` lists options under headings, and an option has the same heading in every command.
"""

from __future__ import annotations

import inspect
from collections.abc import Iterator, Mapping, Sequence

import click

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
    "What to test": "--plan --all --bin --bug --only --recovery --availability --consistency-models",
    "Nodes": "--node-count --regions --topology --latency --latency-dist --watchdog --quota",
    "SSH": "--hosts --hosts-file --ssh-key --known-hosts",
    "Load": "--workload --concurrency --rate --timeout --keys --key-count --value-size --max-txn-length "
    "--max-writes-per-key",
    "Faults": "--interval --nemesis-interval --keep-quorum",
    "Duration": "--time-limit --settle --cpu-budget --stop-on-violation",
    "Runs": "--seed --seeds --no-extra-runs --from-seed --test-count --name --blind --jobs --ray",
    "Verdict": "--baseline --update-baseline --strict-baseline --inconclusive",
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
