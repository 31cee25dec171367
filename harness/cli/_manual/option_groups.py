"""Headings for the options of large commands. An option has the same heading in every command."""

from __future__ import annotations

import click

from splitbrain.harness.cli._manual.examples import opening_and_details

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
