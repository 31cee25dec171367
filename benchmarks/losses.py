"""Recomputes who was refused and what was lost, from the clients' operations and the data of real databases.

The part `table` runs a campaign in which the primary is killed, paused and cut off. At the end of each run, the
vendor's own client reads every server. The acknowledged writes that the surviving primary lacks must equal the
table's cell, in their number and in the time that they span. The refusals of each node's clients are timed from their
operations. The part `gate` runs a campaign on a synchronous deployment, which must pass, and then checks the
generated claims with other seeds. That campaign has only the table's workload, because the claims of all the others
would need several times the budget.

A DEPLOYMENT is a name, or the path of any target file whose client is a protocol. The name `bundled` stands for a
comparison of two bundled stores in three regions, whose figures are checked in the same way. By default, all named
deployments get the part `table`, and the synchronous ones also the part `gate`. The exit code is 1 if any check fails.
"""

import argparse
import json
import os
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Mapping, Sequence
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from benchmarks.common import SPLITBRAIN, Parser, children_cpu_s, one_of, positive
from benchmarks.losing.deployments import DEPLOYMENTS, installed
from benchmarks.losing.figures import check_losses, check_refusals
from benchmarks.losing.operations import history_of, refusals_s
from benchmarks.losing.reading import with_reader
from benchmarks.losing.recount import recount, recount_bundled

SITUATIONS = {"partition": "primary-cut-off", "kill": "primary-killed", "pause": "primary-paused"}
"""The row of the table for each fault."""

BUNDLED = "bundled"


def parser() -> Parser:
    parser = Parser(__doc__, deployments=["redis-cluster"], part="table", nemesis="partition")
    named = f"{BUNDLED}, {', '.join(DEPLOYMENTS)}, or a target file"
    parser.add_argument("deployments", nargs="*", metavar="DEPLOYMENT", type=name_or_file, help=named)
    parser.add_argument("--part", choices=("table", "gate"), help="run only this part, whatever the deployment")
    parser.add_argument("--nemesis", type=one_of(*SITUATIONS), help="check only the row of this fault")
    parser.add_argument("--seed", type=positive, default=1, help="the first seed of the campaigns")
    parser.add_argument("--gate-seed", type=positive, default=1000, help="the first seed of the gate")
    parser.add_argument("--cpu-budget", default="10m", help="the budget of the campaign in the part `gate`")
    parser.add_argument("--workload", default="append", help="the workloads of that campaign, separated by commas")
    parser.add_argument("--jobs", type=positive, default=1, help="the number of parallel runs")
    parser.add_argument("--work", type=Path, help="keep the installed programs and the runs in this directory")
    parser.add_argument("--reader", type=Path, help="the script that reads a server; see benchmarks/losing/reading.py")
    parser.add_argument("--servers", nargs="+", default=[], help="the roles or nodes to read, if clients use a proxy")
    return parser


def name_or_file(text: str) -> str:
    return text if Path(text).is_file() else one_of(BUNDLED, *DEPLOYMENTS)(text)


@dataclass(frozen=True)
class Subject:
    """A deployment that is ready to run, and an empty folder for its results."""

    target_file: Path
    variables: Mapping[str, str]
    folder: Path
    servers: Sequence[str] = ()

    def answer(self, *words: object) -> dict[str, Any]:
        """Runs a command of splitbrain, and returns its JSON answer."""
        command = [*SPLITBRAIN, *map(str, words), "--runs", str(self.folder / "runs"), "--json"]
        done = subprocess.run(command, env=os.environ | self.variables, capture_output=True, text=True, check=False)
        (self.folder / f"{words[0]}.json").write_text(done.stdout)
        answer = json.loads(done.stdout or "{}")
        if not answer.keys() & {"verdict", "targets"}:
            raise SystemExit(f"splitbrain {words[0]} exited with {done.returncode}:\n{done.stdout}{done.stderr}")
        return answer


def check_table(subject: Subject, given: argparse.Namespace) -> bool:
    target_file = with_reader(subject.target_file, subject.folder, reader=given.reader, servers=subject.servers)
    faults = [given.nemesis] if given.nemesis else list(SITUATIONS)
    options = ["--nemesis", ",".join(faults), "--seeds", 1, "--from-seed", given.seed, "--keep", "all"]
    answer = subject.answer("campaign", target_file, *options, "--jobs", given.jobs)
    wanted = [SITUATIONS[fault] for fault in faults]
    rows = [row for row in answer["situations"] if row["situation"] in wanted]
    agreeing = sum(check_row(row, subject.folder / "runs") for row in rows)
    print(f"  {agreeing} of {len(wanted)} rows agree with the operations and the servers' data")
    return agreeing == len(rows) >= len(wanted)


def check_row(row: Mapping[str, Any], runs: Path) -> bool:
    heading, refused, lost = f"  {row['situation']:16}", row["refused_clients"], row["lost_writes"]
    if not (refused and lost):
        print(f"{heading} the table lacks a figure")
        return False
    counted = recount(runs / lost["run"])
    if not counted:
        print(f"{heading} the vendor's client found no primary; see {runs / lost['run'] / 'logs'}")
        return False
    refusals_agree = check_refusals(heading, refused["sides"], refusals_s(history_of(runs / refused["run"])))
    return (
        check_losses(heading, lost["count"], lost["acknowledged"], lost.get("duration_s"), counted) and refusals_agree
    )


def check_comparison(folder: Path, jobs: int) -> bool:
    """Checks each cut of two bundled stores. The workload is `set`, whose losses can be counted again."""
    options = ["--workload", "set", "--nodes", 3, "--rate", 40, "--seed", 7, "--no-extra-runs", "--jobs", jobs]
    answer = Subject(Path(), {}, folder).answer("compare", "raft", "multi-leader", *options)
    agrees = True
    for store, column in answer["targets"].items():
        for run in column["runs"]:
            heading, path = f"  {store:16}", Path(run["run"])
            agrees &= check_refusals(heading, run["refused_clients"], refusals_s(history_of(path)))
            figures = run["lost_writes"], run["acknowledged_writes"], run["loss_duration_s"]
            agrees &= check_losses(heading, *figures, recount_bundled(path))
    return agrees


def check_gate(subject: Subject, given: argparse.Namespace) -> bool:
    options = ["--workload", given.workload, "--cpu-budget", given.cpu_budget, "--from-seed", given.seed]
    campaign = subject.answer("campaign", subject.target_file, *options, "--jobs", given.jobs)
    print(f"  campaign: {campaign['verdict']} after {campaign['runs']} runs")
    if not campaign.get("claims_file"):
        print("  the campaign has generated no claims")
        return False
    gate = subject.answer("gate", campaign["claims_file"], "--seed", given.gate_seed, "--jobs", given.jobs)
    for case in gate["cases"]:
        print(f"    {case['verdict']:12}  {case['name']:36}  {case['why'][:90]}")
    print(f"  gate: {gate['verdict']} for {len(gate['cases'])} claims after {gate['runs']} runs")
    return campaign["verdict"] == gate["verdict"] == "pass"


def check(name: str, work: Path, given: argparse.Namespace) -> bool:
    if name == BUNDLED:
        print(f"{name}: comparison", flush=True)
        (work / name).mkdir(parents=True, exist_ok=True)
        return check_comparison(work / name, given.jobs)
    deployment = DEPLOYMENTS.get(name)
    target_file = installed(deployment, work) if deployment else Path(name).absolute()
    usual = ["table", "gate"] if deployment and deployment.is_synchronous else ["table"]
    has_passed = True
    for part in [given.part] if given.part else usual:
        print(f"{name}: {part}", flush=True)
        folder = work / part / Path(name).stem
        shutil.rmtree(folder, ignore_errors=True)  # a campaign would continue the earlier one
        folder.mkdir(parents=True)
        variables, servers = (deployment.variables, deployment.servers) if deployment else ({}, given.servers)
        subject, began_s = Subject(target_file, variables, folder, servers), children_cpu_s()
        has_passed &= check_table(subject, given) if part == "table" else check_gate(subject, given)
        print(f"  CPU time: {children_cpu_s() - began_s:.0f} s", flush=True)
    return has_passed


def main() -> int:
    given = parser().parse()
    with ExitStack() as stack:
        work = given.work
        if not work:
            work = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="splitbrain-losses-")))
            work.chmod(0o755)  # the servers run as another user
        results = [check(name, work.absolute(), given) for name in given.deployments or (BUNDLED, *DEPLOYMENTS)]
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
