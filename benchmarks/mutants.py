"""Measures the CPU time in which the default campaign finds defects that were added to real libraries.

A NAME is a system, such as `etcd`, or one mutant, such as `etcd/longest-log-wins`. The controls, such as
`etcd/unmutated`, run only when they are named. Each mutant gets `--repeat` campaigns with different first seeds. A
campaign ends at its first violation, or when it has used `--budget`. A mutant is found if most campaigns find it.
"""

from __future__ import annotations

import math
import os
import shutil
import signal
import subprocess
import tempfile
import time
from dataclasses import dataclass
from pathlib import Path
from statistics import median_high

from benchmarks.common import SPLITBRAIN, Parser, one_of, positive
from benchmarks.mutation.building import build
from benchmarks.mutation.catalog import CONTROLS, MUTANTS, Mutant
from benchmarks.mutation.cpu_meter import CpuMeter
from splitbrain.harness.batch.campaign import record
from splitbrain.harness.batch.selftest import APART
from splitbrain.harness.contracts.verdict import Verdict

SMOKE_MUTANT = "hashicorp-raft/local-reads"
SAMPLE_S = 0.25


@dataclass(frozen=True, slots=True)
class Search:
    """The runs of one campaign up to its first violation, and the CPU time that the campaign used."""

    runs: tuple[record.Run, ...]
    cpu_s: float

    @property
    def found(self) -> bool:
        return any(run.failures for run in self.runs)

    def __str__(self) -> str:
        verdicts = [run.verdict for run in self.runs]
        wasted = f"{verdicts.count(Verdict.INCONCLUSIVE)} inconclusive, {verdicts.count(Verdict.ERROR)} errors"
        text = f"{'found' if self.found else 'missed':6} {len(self.runs):3} runs {self.cpu_s:4.0f} s  {wasted}"
        if not self.found:
            return text
        return f"{text}; {self.runs[-1].failures[0].anomaly} under {'+'.join(self.runs[-1].nemeses)}"


def search(built: Path, runs: Path, first: int, budget_s: float, runs_max: int) -> Search:
    """Runs the default campaign on a built mutant, in the directory `runs`, which is replaced."""
    shutil.rmtree(runs, ignore_errors=True)
    runs.mkdir(parents=True)
    options = ["--name", "mutant", "--runs", str(runs), "--jobs", "1", "--from-seed", str(first)]
    env = {**os.environ, "PYTHONPATH": str(built), "PATH": f"{built}{os.pathsep}{os.environ['PATH']}"}
    words = [*SPLITBRAIN, "campaign", "mutant:target", *options, "--seeds", str(runs_max)]
    output = runs / "output.txt"
    with output.open("w") as log, subprocess.Popen(words, cwd=runs, env=env, stdout=log, stderr=log) as process:
        meter = CpuMeter(process.pid)
        try:
            while True:
                time.sleep(SAMPLE_S)
                is_over = process.poll() is not None
                so_far = Search(_recorded(runs / record.FOLDER / "mutant" / record.FILE), meter.seconds())
                if is_over and not so_far.runs:
                    raise SystemExit(f"the campaign ended without a run:\n{output.read_text()}")
                if is_over or so_far.found or so_far.cpu_s >= budget_s:
                    return so_far
        finally:
            process.send_signal(signal.SIGTERM)


def _recorded(file: Path) -> tuple[record.Run, ...]:
    """Returns the recorded runs up to the first violation."""
    lines = file.read_bytes().split(b"\n")[:-1] if file.exists() else []
    runs = record.Record.read(lines, str(file)).runs if lines else ()
    return runs[: next((place for place, run in enumerate(runs, 1) if run.failures), None)]


def chosen(names: list[str]) -> list[Mutant]:
    """Returns the mutants and controls that the command line names, or all mutants."""
    named = [one for one in MUTANTS if not names or {one.system, one.label} & set(names)]
    return named + [one for one in CONTROLS if one.label in names]


def parser() -> Parser:
    parser = Parser(__doc__, repeat=1, runs=1)
    known = dict.fromkeys(name for one in (*MUTANTS, *CONTROLS) for name in (one.system, one.label))
    parser.add_argument("names", nargs="*", metavar="NAME", type=one_of(*known), help="by default, all mutants")
    parser.add_argument("--budget", type=positive, default=150, help="CPU seconds per campaign")
    parser.add_argument("--repeat", type=positive, default=3, help="campaigns per mutant")
    parser.add_argument("--runs", type=positive, default=APART, help="maximum number of runs per campaign")
    parser.add_argument("--seed", type=positive, default=1, help="first seed of the first campaign")
    parser.add_argument("--work", type=Path, help="directory that retains the builds and runs")
    parser.add_argument("--build-only", action="store_true", help="only check that the mutants apply and build")
    return parser


def main() -> None:
    options = parser().parse()
    mutants = chosen(options.names or ([SMOKE_MUTANT] if options.smoke else []))
    found: dict[str, list[bool]] = {}
    with tempfile.TemporaryDirectory(prefix="splitbrain-mutants-") as temporary:
        work = (options.work or Path(temporary)).resolve()
        for mutant in mutants:
            built = build(mutant, work)
            if options.build_only:
                print(f"{mutant.label:38} built", flush=True)
                continue
            seconds = []
            for first in range(options.seed, options.seed + APART * options.repeat, APART):
                done = search(built, work / "runs" / mutant.label / str(first), first, options.budget, options.runs)
                seconds.append(done.cpu_s if done.found else math.inf)
                print(f"{mutant.label:38} from seed {first:<7} {done}", flush=True)
            if mutant.edits:
                found.setdefault(mutant.system, []).append(median_high(seconds) < math.inf)
    for system, results in found.items():
        print(f"{system}: {sum(results)} of {len(results)} mutants found")


if __name__ == "__main__":
    main()
