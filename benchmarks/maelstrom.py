"""Measures the wall time and the messages per operation of Maelstrom's broadcast workload, with a node in Go.

Message counts are compared with those in Maelstrom's guide (chapter 3, "Performance") for the same algorithm. Each
published count comes from a single run. Such counts vary by 2 % merely because the share of broadcasts among the
operations is random.
"""

from __future__ import annotations

import json
import statistics
import subprocess
import tempfile
import time
from pathlib import Path

from benchmarks.common import SPLITBRAIN, Parser, positive

NODE = Path(__file__).with_name("nodes") / "broadcast.go"

PUBLISHED = {(5, "grid"): 2.94, (25, "grid"): 27.81, (25, "line"): 12.01, (25, "tree4"): 11.99}
"""The published number of messages between nodes per operation. Each key is (number of nodes, topology)."""


def measure(folder: str, nodes: int, topology: str, seconds: int, seed: int) -> tuple[float, float]:
    """Runs one broadcast test. Returns the wall time of the whole command, and the messages per operation."""
    flags = f"--node-count {nodes} --topology {topology} --time-limit {seconds} --rate 100 --latency 100 --seed {seed}"
    words = [*SPLITBRAIN, "maelstrom", "test", "-w", "broadcast", "--bin", "./node", "--json"]
    began = time.perf_counter()
    done = subprocess.run([*words, *flags.split()], cwd=folder, capture_output=True, check=True)
    took_s, verdict = time.perf_counter() - began, json.loads(done.stdout)
    [protocol] = [claim for claim in verdict["claims"] if claim["id"] == "protocol"]
    return took_s, protocol["stats"]["messages"] / verdict["stats"]["ops"]


def parser() -> Parser:
    parser = Parser(__doc__, seeds=1, time=2)
    parser.add_argument("--seeds", type=positive, default=10, help="runs per topology")
    parser.add_argument("--time", type=positive, default=20, help="virtual seconds of load per run")
    return parser


def main() -> None:
    options = parser().parse()
    with tempfile.TemporaryDirectory() as folder:
        subprocess.run(["go", "build", "-o", "node", str(NODE)], cwd=folder, check=True)
        for (nodes, topology), published in list(PUBLISHED.items())[: 1 if options.smoke else None]:
            runs = [measure(folder, nodes, topology, options.time, seed + 1) for seed in range(options.seeds)]
            seconds, counts = zip(*runs, strict=True)
            mean = statistics.mean(counts)
            print(
                f"{nodes} nodes, {topology}: {statistics.median(seconds):.1f} s; "
                f"{mean:.2f} messages per operation, {mean / published - 1:+.1%} from Maelstrom's {published}"
            )


if __name__ == "__main__":
    main()
