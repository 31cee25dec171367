"""Measures the CPU time of `splitbrain run` on a target file that it has run before, counting every process.

The first run starts with an empty simulation cache, and fills it. The later runs have other seeds. With `--against`,
that other version of splitbrain makes the same runs in turn, and the result is the median ratio of the later ones.
"""

import json
import tempfile
from collections.abc import Mapping, Sequence
from pathlib import Path
from statistics import median

from benchmarks import task_clock
from benchmarks.common import SPLITBRAIN, Parser, positive

THIS, OTHER = "this", "other"
IDLE_TARGET = Path(__file__).parent / "systems" / "idle" / "idle.yaml"


def parser() -> Parser:
    parser = Parser(__doc__, repeat=1)
    parser.add_argument("targets", nargs="*", metavar="TARGET", type=Path, help="by default, nodes that only sleep")
    parser.add_argument("--time", type=positive, default=5, help="virtual seconds of load")
    parser.add_argument("--repeat", type=positive, default=3, help="runs after the first")
    parser.add_argument("--against", type=Path, metavar="PROGRAM", help="the `splitbrain` program to compare with")
    return parser


def measure(
    target: Path, versions: Mapping[str, Sequence[str]], time_s: int, seed: int, work: Path
) -> dict[str, float]:
    """Runs a target once with each version, and returns their CPU seconds. The order alternates with the seed."""
    words = ["run", str(target.resolve()), "--time", f"{time_s}s", "--seed", str(seed), "--json"]
    cpu_s = {}
    for version in sorted(versions, reverse=seed % 2 == 0):
        variables = {"SPLITBRAIN_SIM_CACHE": str(work / "caches" / version)}
        measured = task_clock.measure([*versions[version], *words], work, variables)
        verdict = json.loads(measured.output)["verdict"]
        print(f"{target.stem:15} run {seed} {version:5} {measured.cpu_s:6.1f} s, {verdict}", flush=True)
        cpu_s[version] = measured.cpu_s
    return cpu_s


def main() -> None:
    options = parser().parse()
    versions = {THIS: SPLITBRAIN} | ({OTHER: (str(options.against.absolute()),)} if options.against else {})
    for target in options.targets or [IDLE_TARGET]:
        with tempfile.TemporaryDirectory(prefix="splitbrain-repeated-") as work:
            seeds = range(1, options.repeat + 2)
            _, *later = [measure(target, versions, options.time, seed, Path(work)) for seed in seeds]
        if OTHER in versions:
            ratio = median(cpu_s[THIS] / cpu_s[OTHER] for cpu_s in later)
            print(f"{target.stem:15} this / other: {ratio:.2f}", flush=True)


if __name__ == "__main__":
    main()
