"""Compares the time and memory of splitbrain's linearizability checker with Porcupine's.

Both check the same files, each in a separate process. The synthetic histories have verdicts known by construction. The
published etcd histories are also checked if SPLITBRAIN_CORPUS is set. A wrong verdict makes the exit code 1.

`read` is the CPU time to load the file, `cpu` that from the loaded history to the verdict and its proof, and `peak` the
resident memory, including loading.
"""

import sys
from collections.abc import Sequence
from contextlib import ExitStack
from dataclasses import dataclass
from operator import itemgetter
from pathlib import Path
from tempfile import TemporaryDirectory

from benchmarks.common import Parser, positive
from benchmarks.histories import Load, write_history
from benchmarks.peers.programs import OURSELVES, Answer, Limits, PeerMissing, answers, porcupine
from splitbrain.harness.history.history import History
from tests.support.corpus import load as published

QUICK_MAX = 10_000
ETCD_ROUNDS = 5
"""How many times the etcd histories are checked. The checkers take turns, so background load affects both equally."""
PEER_MAX = 1_000_000
"""The largest history, in operations, that Porcupine is run on."""


@dataclass(frozen=True, slots=True)
class Row:
    name: str
    load: Load


def unique(operations: int, *, violated: bool) -> Row:
    outcome = "one stale read" if violated else "valid"
    load = Load(operations, 50, crashed=100, violated=violated)
    return Row(f"unique values, c = 50, 100 crashed, {outcome}", load)


def few(operations: int, clients: int, *, violated: bool = False, crashed: int = 0) -> Row:
    outcome = "one impossible read" if violated else f"{crashed} crashed, valid" if crashed else "valid"
    load = Load(operations, clients, values=5, crashed=crashed, violated=violated)
    return Row(f"5 values, c = {clients}, {outcome}", load)


def many(operations: int) -> Row:
    return Row("unique values, 1,000 keys, c = 50, valid", Load(operations, 50, keys=1000))


ROWS = (
    unique(1_000, violated=False),
    unique(10_000, violated=False),
    unique(10_000, violated=True),
    unique(100_000, violated=False),
    unique(100_000, violated=True),
    unique(1_000_000, violated=False),
    unique(1_000_000, violated=True),
    unique(10_000_000, violated=False),
    few(10_000, 20),
    few(100_000, 20),
    few(1_000_000, 20),
    few(10_000, 10, violated=True),
    few(100_000, 10, violated=True),
    few(1_000_000, 10, violated=True),
    few(100_000, 20, violated=True),
    few(10_000, 10, crashed=100),
    few(100_000, 10, crashed=100),
    many(10_000),
    many(100_000),
    many(1_000_000),
    Row("5 values, 1,000 keys, c = 50, valid", Load(1_000_000, 50, keys=1000, values=5)),
)


def time_of(answer: Answer) -> str:
    """Formats the wall time of a check, with the reason if it did not finish."""
    if finished(answer):
        return f"{answer['seconds']:.4f} s"
    why = "out of memory" if answer["verdict"] == "out of memory" else "unfinished"
    return f"{why} {answer['seconds']:.0f} s"


def cpu_of(answer: Answer) -> str:
    """Formats the CPU time of a check, which is known only if it finished."""
    return f"{answer['cpu_seconds']:.4f} s" if finished(answer) else "-"


def finished(answer: Answer) -> bool:
    return answer["verdict"] in ("ok", "illegal")


def ratio_of(ours: Answer, theirs: Answer) -> tuple[float, str]:
    """Returns Porcupine's time divided by splitbrain's, as a number and as text.

    The ratio is a lower bound if Porcupine did not finish.
    """
    ratio = theirs["seconds"] / ours["seconds"]
    return ratio, f"{'' if finished(theirs) else '> '}{ratio:,.{0 if ratio >= 10 else 1}f}x"


HEAD = (
    f"{'history':<50} {'operations':>10} {'read':>7} {'check':>15} {'cpu':>9} {'adds':>7} {'peak':>7}"
    f" | {'Porcupine':>18} {'cpu':>9} {'peak':>7} {'ratio':>9}"
)


def line_of(row: Row, ours: Answer, theirs: Answer | None) -> str:
    mine = (
        f"{row.name:<50} {ours['operations']:>10,} {ours['read_cpu_seconds']:>5.2f} s"
        f" {time_of(ours):>15} {cpu_of(ours):>9}"
        f" {ours['added_bytes'] / 1e6:>4.0f} MB {ours['peak_bytes'] / 1e6:>4.0f} MB"
    )
    if theirs is None:
        return f"{mine} | {'-':>18} {'-':>9} {'-':>7} {'-':>9}"
    ratio = ratio_of(ours, theirs)[1] if finished(ours) else "-"
    other = f"{time_of(theirs):>18} {cpu_of(theirs):>9} {theirs['peak_bytes'] / 1e6:>4.0f} MB {ratio:>9}"
    return f"{mine} | {other}"


def wrong(expected: str, name: str, *answers: Answer | None) -> list[str]:
    """Returns an error message for each checker that gave a wrong verdict. Checks that did not finish are skipped."""
    return [
        f"{name}: {answer['verdict']} from {who}, expected {expected}"
        for who, answer in zip(("splitbrain", "Porcupine"), answers, strict=False)
        if answer is not None and finished(answer) and answer["verdict"] != expected
    ]


def synthetic(rows: Sequence[Row], peer: Sequence[str] | None, limits: Limits, folder: Path) -> list[str]:
    """Checks synthetic histories and prints a line for each. Returns error messages for wrong verdicts."""
    print(HEAD, flush=True)
    errors = []
    for row in rows:
        path = folder / "history.jsonl"
        write_history(row.load, path)
        (ours,) = answers(OURSELVES, limits, [path])
        theirs = None
        if peer is not None and row.load.operations <= PEER_MAX:
            (theirs,) = answers(peer, limits, [path])
        path.unlink()
        print(line_of(row, ours, theirs), flush=True)
        errors += wrong("illegal" if row.load.violated else "ok", row.name, ours, theirs)
    return errors


def etcd(peer: Sequence[str] | None, limits: Limits, folder: Path, failed_cas: str, *, smoke: bool) -> list[str]:
    """Checks the published etcd histories and prints a line for each. Returns error messages for wrong verdicts.

    Porcupine produces no counterexample, so splitbrain is also timed without building a counterexample for the
    comparison.
    """
    cases = published("etcd-register")[: 1 if smoke else None]
    paths = [folder / f"{case.path.stem}.jsonl" for case in cases]
    for case, path in zip(cases, paths, strict=True):
        History.read(case.path).write(path, "jsonl")
    programs = [[*OURSELVES, "--verdict-alone"], OURSELVES, *([] if peer is None else [peer])]
    rounds = 1 if smoke else ETCD_ROUNDS
    alone, proved, *peers = alternate(programs, limits, paths, f"--failed-cas={failed_cas}", rounds)
    theirs: list[Answer] | list[None] = peers[0] if peers else [None] * len(cases)
    errors = []
    print(f"\netcd, {len(cases)} published histories, failed CAS: {failed_cas}")
    print(
        f"{'file':<10} {'operations':>10} {'verdict':<8} {'alone':>12} {'proved':>12} | {'Porcupine':>12} {'ratio':>9}"
    )
    for case, mine, full, other in zip(cases, alone, proved, theirs, strict=True):
        peer_columns = "" if other is None else f"{micros(other)} {ratio_of(mine, other)[1]:>9}"
        facts = f"{case.path.stem:<10} {full['operations']:>10} {mine['verdict']:<8}"
        print(f"{facts} {micros(mine)} {micros(full)} | {peer_columns}")
        expected = "ok" if case.expected["linearizable"] else "illegal"
        errors += wrong(expected, case.path.name, mine, other) + wrong(expected, case.path.name, full)
    print(summary(alone, proved, *peers))
    return errors


def alternate(
    programs: Sequence[Sequence[str]], limits: Limits, paths: Sequence[Path], option: str, count: int
) -> list[list[Answer]]:
    """Runs the checkers in turn for `count` rounds, and returns the fastest result per checker and file."""
    rounds = [[answers(program, limits, paths, option) for program in programs] for _ in range(count)]
    by_program = (zip(*by_file, strict=True) for by_file in zip(*rounds, strict=True))
    return [[min(of_file, key=itemgetter("seconds")) for of_file in of_files] for of_files in by_program]


def micros(answer: Answer) -> str:
    return f"{answer['seconds'] * 1e6:>9,.1f} us"


def summary(alone: Sequence[Answer], proved: Sequence[Answer], theirs: Sequence[Answer] = ()) -> str:
    """Formats the total times, and the number of files on which Porcupine is faster."""
    total, full = (sum(answer["seconds"] for answer in each) for each in (alone, proved))
    ours = f"sum: {total * 1e3:,.2f} ms alone, {full * 1e3:,.2f} ms with proof"
    if not theirs:
        return ours
    peers = sum(answer["seconds"] for answer in theirs)
    ratios = [ratio_of(*pair)[0] for pair in zip(alone, theirs, strict=True)]
    with_proof = [ratio_of(*pair)[0] for pair in zip(proved, theirs, strict=True)]
    return (
        f"{ours}, Porcupine {peers * 1e3:,.1f} ms, {peers / total:,.1f}x; lowest ratio {min(ratios):.2f}x "
        f"({min(with_proof):.2f}x with proof); files slower than Porcupine: {sum(ratio < 1 for ratio in ratios)} "
        f"({sum(ratio < 1 for ratio in with_proof)} with proof)"
    )


def parser() -> Parser:
    parser = Parser(__doc__)
    parser.add_argument("--quick", action="store_true", help=f"only histories of up to {QUICK_MAX:,} operations")
    parser.add_argument("--only", default="", help="only rows whose name contains this text, or `etcd`")
    parser.add_argument("--peer-seconds", type=float, default=20, help="time limit of each check, for both checkers")
    parser.add_argument("--megabytes", type=positive, default=4000, help="memory limit of each check")
    return parser


def main() -> None:
    options = parser().parse()
    limits = Limits(options.peer_seconds, options.megabytes)
    rows = [row for row in ((many(QUICK_MAX),) if options.smoke else ROWS) if options.only in row.name]
    errors: list[str] = []
    peer: Sequence[str] | None = None
    with ExitStack() as stack:
        folder = Path(stack.enter_context(TemporaryDirectory()))
        try:
            peer = stack.enter_context(porcupine())
        except PeerMissing as missing:
            print(f"skipping Porcupine: {missing}")
        if rows := [row for row in rows if not options.quick or row.load.operations <= QUICK_MAX]:
            errors += synthetic(rows, peer, limits, folder)
        if published("etcd-register") and options.only in ("", "etcd"):
            for failed_cas in ("drop", "assert"):
                errors += etcd(peer, limits, folder, failed_cas, smoke=options.smoke)
    if errors:
        sys.exit("\n".join(errors))


if __name__ == "__main__":
    main()
