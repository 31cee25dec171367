"""Headings for the options of large commands. An option has the same heading in every command."""

from __future__ import annotations

import click

GROUPS = {
    "What to test": "--plan --all --bin --bug --only --expect --recovery --availability --consistency-models",
    "Nodes": "--cluster --nodes --node-count --regions --topology --latency --latency-dist --watchdog --quota",
    "SSH": "--hosts --hosts-file --ssh-key --known-hosts",
    "Load": "--workload --concurrency --rate --timeout --keys --key-count --value-size --max-txn-length "
    "--max-writes-per-key",
    "Faults": "--nemesis --interval --nemesis-interval --keep-quorum",
    "Duration": "--time --time-limit --settle --budget --cpu-budget --stop-on-violation",
    "Runs": "--seed --seeds --no-extra-runs --from-seed --test-count --name --blind --jobs --ray",
    "Verdict": "--baseline --update-baseline --strict-baseline --inconclusive",
    "Output": "--runs --store --keep --keep-all --json --junit --sarif --markdown --csv --github --log-stderr "
    "--log-net-send --log-net-recv --verbose",
}
OTHER = "Other options"


def heading_of(option: click.Parameter) -> str:
    for heading, names in GROUPS.items():
        if set(option.opts) & set(names.split()):
            return heading
    return OTHER


class GroupedCommand(click.Command):
    """A command whose help lists its options under the headings of `GROUPS`."""

    def format_options(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        sections: dict[str, list[tuple[str, str]]] = {heading: [] for heading in (*GROUPS, OTHER)}
        for option in self.get_params(ctx):
            if isinstance(option, click.Option) and (row := option.get_help_record(ctx)):
                sections[heading_of(option)].append(row)
        for heading, rows in sections.items():
            if rows:
                with formatter.section(heading):
                    formatter.write_dl(rows)
