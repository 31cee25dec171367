"""Measures whether the default comparison gives each bundled store the textbook's label, and what it costs.

`labels` compares each store alone, once for each seed.
`cost` measures the CPU time of two commands, in turns with another installation if `--other` names one.
"""

import contextlib
import io
import json
import resource
import subprocess
import sys
import tempfile
from collections import Counter
from collections.abc import Sequence
from pathlib import Path

from benchmarks.common import SPLITBRAIN, Parser, one_of, positive
from splitbrain.harness.cli.declarations import compare as command

TEXTBOOK = {
    **dict.fromkeys(("raft", "paxos", "quorum", "primary-backup", "sharded", "sync-replicas", "shop", "cache"), "CP"),
    **dict.fromkeys(("multi-leader", "crdt", "dynamo", "outbox", "sloppy-quorum"), "AP"),
    "async-replica": "neither",
}
"""The labels that follow from the designs. `shop` and `cache` keep their rules by refusing where they are cut off."""

COMMANDS = {
    "default": ("raft", "multi-leader", "--seed", "1"),
    "demo": ("raft", "crdt", "--workload", "bank,checkout,timeline,dns", "--nodes", "3", "--seed", "1"),
}


def parser() -> Parser:
    parser = Parser(__doc__, seeds=1, stores=["dynamo"])
    parser.add_argument("part", type=one_of("labels", "cost"), nargs="?", default="labels")
    parser.add_argument("--stores", type=one_of(*TEXTBOOK), nargs="+", default=list(TEXTBOOK), metavar="STORE")
    parser.add_argument("--seeds", type=positive, default=10)
    parser.add_argument("--first-seed", type=positive, default=1)
    parser.add_argument("--results", type=Path, help="append each label to this file, and skip those that it has")
    parser.add_argument("--other", metavar="PROGRAM", help="the command `splitbrain` of another installation")
    return parser


def label_of(store: str, seed: int) -> str:
    with tempfile.TemporaryDirectory() as folder, contextlib.redirect_stdout(io.StringIO()) as printed:
        command.main([store, "--seed", str(seed), "--jobs", "1", "--runs", folder, "--json"], standalone_mode=False)
    return str(json.loads(printed.getvalue())["targets"][store]["stance"])


def show_labels(stores: Sequence[str], seeds: range, results: Path | None) -> int:
    lines = results.read_text().splitlines() if results and results.exists() else []
    known = {(store, seed): label for store, seed, label in map(json.loads, lines)}
    right = 0
    for store in stores:
        for seed in seeds:
            if (store, seed) not in known:
                known[store, seed] = label_of(store, seed)
                if results:
                    with results.open("a") as file:
                        print(json.dumps([store, seed, known[store, seed]]), file=file)
        labels = Counter(known[store, seed] for seed in seeds)
        right += labels[TEXTBOOK[store]]
        counted = ", ".join(f"{count} {label}" for label, count in labels.most_common())
        print(f"{store:16} textbook: {TEXTBOOK[store]:8} measured: {counted}", flush=True)
    print(f"{right} of {len(stores) * len(seeds)} labels are the textbook's")
    return 0 if right == len(stores) * len(seeds) else 1


def cpu_s(program: Sequence[str], arguments: Sequence[str]) -> float:
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    with tempfile.TemporaryDirectory() as folder:
        subprocess.run([*program, "compare", *arguments, "--jobs", "1"], cwd=folder, capture_output=True, check=True)
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime


def show_cost(other: str | None) -> int:
    for name, arguments in COMMANDS.items():
        own_s = cpu_s(SPLITBRAIN, arguments)
        line = f"{name:8} {own_s:.1f} s of CPU time"
        if other:
            other_s = cpu_s([other], arguments)
            line += f", the other installation {other_s:.1f} s: {own_s / other_s:.0%}"
        print(line, flush=True)
    return 0


def main() -> int:
    options = parser().parse()
    if options.part == "cost":
        return show_cost(options.other)
    return show_labels(options.stores, range(options.first_seed, options.first_seed + options.seeds), options.results)


if __name__ == "__main__":
    sys.exit(main())
