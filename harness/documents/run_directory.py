# mypy: disallow-any-explicit
"""The directory of one run: where each of its files is, and what the simulator has reported in it."""

import json
import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path

from splitbrain.harness.basics import files
from splitbrain.harness.basics.errors import RecordingError, UsageError
from splitbrain.harness.basics.json_types import JsonObject
from splitbrain.harness.documents import reading
from splitbrain.harness.documents.run import RunDocument, SimulationSummary
from splitbrain.harness.documents.run_files import EpochDocument, SimulationReport
from splitbrain.harness.history.faults import FaultDocument

# The run directory `runs/<target>/<time>-<seed>/`, which holds everything needed to replay, judge and show a run.

_CLOCK_FLAWS = "clock-flaws.json"
_EPOCH = "epoch.json"
_UNSAFE = re.compile(r"[^A-Za-z0-9._-]+")


@dataclass(frozen=True, slots=True)
class Epoch:
    """The start time of a run in nanoseconds, on the cluster's clock and on the controller's wall clock.

    Timestamps in node logs come from these clocks.
    """

    cluster_ns: int
    utc_ns: int


def _counted(places: Mapping[str, int]) -> str:
    return ", ".join(f"{name} ({count}x)" for name, count in sorted(places.items()))


def _summary(report: SimulationReport) -> SimulationSummary:
    return {
        "hash": report["hash"],
        "virtual_s": report["virtual_ns"] / 1e9,
        "calls": report["calls"],
        "unsupported": report.get("unsupported") or {},
        "chance": report.get("chance") or {},
        "refused": {one["name"]: one["refused"] for one in report.get("programs") or () if one.get("refused")},
        "machine": report.get("machine") or [],
    }


def unsupported_in_words(simulated: SimulationSummary) -> str:
    return f"the run used features that the simulator does not support: {_counted(simulated['unsupported'])}"


def replay_caveat(simulated: SimulationSummary) -> str:
    """Returns a message that lists the reasons why a replay may differ, or an empty string."""
    reasons = describe_leaks(_counted({name: count}) for name, count in sorted(simulated["chance"].items()))
    here = f"this run may not replay exactly: {reasons}" if reasons else ""
    machine = "; ".join(simulated.get("machine", ()))
    elsewhere = f"another machine may give a different history: {machine}" if machine else ""
    return "; ".join(filter(None, (here, elsewhere)))


@dataclass(frozen=True, slots=True)
class RunFolder:
    """The directory of one run. Any of its files may be missing if the controller crashed during the run."""

    path: Path

    @classmethod
    def create(cls, root: Path, target: str, seed: int) -> RunFolder:
        """Creates a new, empty run directory. Raises `RecordingError`."""
        name = _UNSAFE.sub("_", target).strip(".") or "target"
        stamp = datetime.now(UTC).strftime("%Y%m%dT%H%M%S")
        try:
            for attempt in range(1000):
                path = root / name / (f"{stamp}-{seed}" + (f"-{attempt}" if attempt else ""))
                path.parent.mkdir(parents=True, exist_ok=True)
                try:
                    path.mkdir()
                except FileExistsError:
                    continue
                return cls(path)
        except OSError as problem:
            raise RecordingError(f"cannot create a run directory in {root}: {problem.strerror}") from problem
        raise RecordingError(f"cannot create a run directory in {root}: too many runs of {target} with seed {seed}")

    @classmethod
    def find(cls, path: Path) -> RunFolder:
        """Returns the run directory for `path`, which may be the directory itself or a file in the directory.

        Raises `UsageError` if the directory has no plan.yaml.
        """
        folder = path.parent if path.is_file() else path
        if not (folder / "plan.yaml").is_file():
            raise UsageError(f"{path} is not a run: expected a directory that contains plan.yaml")
        return cls(folder)

    @property
    def plan(self) -> Path:
        return self.path / "plan.yaml"

    @property
    def history(self) -> Path:
        return self.path / "history.arrow"

    @property
    def faults(self) -> Path:
        return self.path / "faults.jsonl"

    @property
    def verdict(self) -> Path:
        return self.path / "verdict.json"

    @property
    def simulation(self) -> Path:
        """The supervisor's report, for a simulated run of real programs."""
        return self.path / "simulation.json"

    @property
    def control(self) -> Path:
        """The figures of the control run, if the verdict on recovery has needed one."""
        return self.path / "control.json"

    @property
    def inputs(self) -> Path:
        """The file that records the simulator version, the machine, and the files that the run used."""
        return self.path / "inputs.json"

    @property
    def files(self) -> Path:
        """The directory in which an imported run keeps its copies of the files that the run used."""
        return self.path / "files"

    @property
    def trace(self) -> Path:
        """The system call trace that `replay --trace` writes."""
        return self.path / "trace.txt"

    @property
    def messages(self) -> Path:
        return self.path / "messages.jsonl"

    @property
    def output(self) -> Path:
        """The lines that simulated programs wrote to their logs, with the time of each."""
        return self.path / "output.tsv"

    @property
    def exchanges(self) -> Path:
        return self.path / "exchanges.jsonl"

    @property
    def capture(self) -> Path:
        return self.path / "traffic.pcapng"

    @property
    def report(self) -> Path:
        return self.path / "report.html"

    @property
    def logs(self) -> Path:
        return self.path / "logs"

    def write(self, file: Path, text: str) -> None:
        """Replaces a file atomically. Raises `RecordingError`."""
        files.write(file, text)

    def write_epoch(self, epoch: Epoch) -> None:
        """Writes the start time of the run to epoch.json."""
        document: EpochDocument = {"cluster_ns": epoch.cluster_ns, "utc_ns": epoch.utc_ns}
        self.write(self.path / _EPOCH, json.dumps(document) + "\n")

    def epoch(self) -> Epoch | None:
        """Returns the start time of the run, or None if it was not recorded."""
        try:
            stored = reading.read(EpochDocument, self.path / _EPOCH)
        except UsageError:
            return None
        return Epoch(stored["cluster_ns"], stored["utc_ns"])

    def write_clock_flaws(self, flaws: dict[str, int]) -> None:
        """Writes what `clock_flaws` returns."""
        self.write(self.path / _CLOCK_FLAWS, json.dumps(flaws, indent=1) + "\n")

    def clock_flaws(self) -> dict[str, int]:
        """Returns what a real cluster could not imitate of the nodes' clocks, and since which time of the history."""
        try:
            return reading.read_if_present(dict[str, int], self.path / _CLOCK_FLAWS) or {}
        except UsageError:
            return {f"{_CLOCK_FLAWS} is damaged": 0}

    def simulated(self) -> SimulationSummary | None:
        """Returns the supervisor's report, or None if the run was not a simulation of real programs."""
        report = self._simulation_report()
        return _summary(report) if report else None

    def request_kinds(self) -> list[JsonObject]:
        """Returns the kinds of request in the supervisor's report. Only a run with a sweep has any."""
        report = self._simulation_report()
        return report["request_kinds"] if report else []

    def crash_points(self) -> list[JsonObject]:
        """Returns the crash points in the supervisor's report. Only a run that sweeps them has any."""
        report = self._simulation_report()
        return report["crash_points"] if report else []

    def _simulation_report(self) -> SimulationReport | None:
        return reading.read_if_present(SimulationReport, self.simulation)

    def write_verdict(self, verdict: RunDocument) -> None:
        """Writes verdict.json, the object that `run --json` prints."""
        self.write(self.verdict, json.dumps(verdict, indent=1, ensure_ascii=False) + "\n")

    def write_faults(self, faults: Iterable[FaultDocument]) -> None:
        """Writes faults.jsonl, which has one line per fault with its time span and evidence."""
        self.write(self.faults, "".join(json.dumps(fault, ensure_ascii=False) + "\n" for fault in faults))


def describe_leaks(leaks: Iterable[str]) -> str:
    """Joins the descriptions in `leaks` (see `Support`) into one sentence, and appends a remedy if one is known."""
    leaks = list(leaks)
    is_confined = any(leak.startswith(("namespaces", "address space")) for leak in leaks)
    return "; ".join([*leaks, namespaces_remedy()] if is_confined else leaks)


def namespaces_remedy() -> str:
    """Returns instructions for enabling the Linux namespaces that a simulation needs."""
    if _APPARMOR.exists() and _APPARMOR.read_text(encoding="ascii").strip() == "1" and not Path("/.dockerenv").exists():
        return f"to allow namespaces, run `sudo sysctl kernel.{_APPARMOR.name}=0`"
    return f"allow user namespaces; in a Docker container, add `{DOCKER_FLAGS}`"


DOCKER_FLAGS = " ".join(f"--security-opt {name}=unconfined" for name in ("seccomp", "apparmor", "systempaths"))


_APPARMOR = Path("/proc/sys/kernel/apparmor_restrict_unprivileged_userns")
