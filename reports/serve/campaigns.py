"""The campaigns in a runs directory, read from `campaigns/<name>/campaign.jsonl`.

That file, the campaign's record, can have a hundred thousand lines, so its summary is cached until the file changes.
`harness.search.record` validates the record. A validation error is shown on the campaign's page.
"""

import os
from collections import Counter
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field

from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.campaign.results import document, findings, verdict_of
from splitbrain.harness.documents import reading
from splitbrain.harness.documents.campaign import CampaignDocument, CampaignFailure
from splitbrain.harness.documents.run import Finding, RunDocument
from splitbrain.harness.explaining.cause import smallest_of
from splitbrain.harness.search.profile import Profile
from splitbrain.harness.search.record import FOLDER, Record, lines
from splitbrain.harness.search.recorded_run import RECORD_FILE, Run
from splitbrain.reports.serve.facts import VERDICT_BYTES_MAX
from splitbrain.reports.serve.store import Missing, RunName, Store, entries, named
from splitbrain.reports.text import show

CAMPAIGNS_MAX = 200
BYTES_MAX = 256 << 20
CALLS_MAX, FAILURES_MAX, TARGETS_MAX = 60, 100, 4


@dataclass(frozen=True, slots=True)
class CallFacts:
    """The summary of one invocation of `splitbrain campaign`.

    `count` maps each verdict to a number of runs. `distinct` counts the distinct failures. `new` counts the failures
    that no earlier invocation found.
    """

    began_s: float
    verdict: str
    runs: int
    count: Mapping[str, int]
    distinct: int
    new: int


@dataclass(frozen=True, slots=True)
class CampaignFacts:
    """The summary of a campaign. If `campaign.jsonl` is invalid, `problem` gives the reason and the data is empty."""

    name: str
    written_s: float
    problem: str = ""
    record: Record = field(default_factory=Record)
    document: CampaignDocument | None = None
    calls: Sequence[CallFacts] = ()

    @property
    def verdict(self) -> str:
        """The verdict of the campaign's most recent invocation."""
        return self.document["verdict"] if self.document else "unreadable"

    @property
    def verdicts(self) -> Counter[str]:
        """The number of runs with each verdict, including those that measured the system."""
        return Counter(run.verdict.value for run in self.record.runs)

    @property
    def targets(self) -> str:
        """The names of the first few tested targets, and a count of the rest."""
        names = sorted({run.target for run in self.record.runs})
        more = f" and {len(names) - TARGETS_MAX} more" if len(names) > TARGETS_MAX else ""
        return ", ".join(names[:TARGETS_MAX]) + more

    @property
    def open(self) -> int:
        """The number of distinct failures in the campaign's latest invocation."""
        return sum(failure["here"] > 0 for failure in self.document["failures"]) if self.document else 0

    @property
    def distinct(self) -> int:
        """The number of distinct failures in all invocations of the campaign."""
        return len(self.document["failures"]) if self.document else 0


class Campaigns:
    """The campaigns in a runs directory. Each campaign is cached until its `campaign.jsonl` changes."""

    def __init__(self, store: Store) -> None:
        self._store = store
        self._known: dict[str, tuple[tuple[int, ...], CampaignFacts]] = {}

    def every(self) -> list[CampaignFacts]:
        """Returns all campaigns, newest first."""
        names: list[str] = []
        with suppress(Missing), self._store.folder(FOLDER) as folder:
            names = entries(folder)[:CAMPAIGNS_MAX]
        found = []
        for name in names:
            with suppress(Missing):
                found.append(self.one(name))
        return sorted(found, key=lambda campaign: campaign.written_s, reverse=True)

    def one(self, name: str) -> CampaignFacts:
        """Returns the named campaign. Raises `Missing` if there is no such campaign."""
        with self._store.file(FOLDER, named(name), RECORD_FILE) as descriptor:
            status = os.fstat(descriptor)
            sign = (status.st_ino, status.st_size, status.st_mtime_ns)
            known = self._known.get(name)
            if known is None or known[0] != sign:
                known = sign, _read(name, descriptor, status)
                self._known[name] = known
            return known[1]

    def _explained(self, failure: CampaignFailure) -> CampaignFailure:
        """Adds the finding that the best run has stored, unless it may concern another failure of that run."""
        with suppress(UsageError):
            name = RunName.of(failure["run"])
            finding = self._finding(*name)
            if finding and finding["claim"] == failure["claim"]:
                is_only_of_type = finding["anomaly"] == failure["anomaly"] and not (
                    failure["subject"] or failure["cause"]
                )
                if is_only_of_type or finding["message"] == failure["message"]:
                    return {**failure, "finding": self._of_smallest(name, finding)}
        return failure

    def _of_smallest(self, name: RunName, recorded: Finding) -> Finding:
        """Returns the finding of the smallest failing run, as the saved page does, or else the recorded one."""
        with suppress(UsageError):
            if (smallest := smallest_of(recorded)) and (finding := self._finding(*name, smallest)):
                return {**finding, "smallest": smallest}
        unreduced = recorded.copy()
        unreduced.pop("smallest", None)
        return unreduced

    def _finding(self, *folder: str) -> Finding | None:
        stored = self._store.read(*folder, "verdict.json", bytes_max=VERDICT_BYTES_MAX)
        return reading.parse(RunDocument, stored, "verdict.json").get("finding")

    def with_findings(self, document: CampaignDocument) -> CampaignDocument:
        failures = document["failures"]
        return {**document, "failures": [*map(self._explained, failures[:FAILURES_MAX]), *failures[FAILURES_MAX:]]}


def _read(name: str, descriptor: int, status: os.stat_result) -> CampaignFacts:
    if status.st_size > BYTES_MAX:
        problem = f"the campaign record has {status.st_size:,} bytes; the limit is {BYTES_MAX:,}"
        return CampaignFacts(name, status.st_mtime, problem)
    try:
        with os.fdopen(os.dup(descriptor), "rb") as file:
            file.seek(0)
            record = Record.read(lines(file), RECORD_FILE)
    except UsageError as refusal:
        return CampaignFacts(name, status.st_mtime, show(str(refusal), 400))
    call = max(len(record.calls) - 1, 0)
    found = document(name, record, call, 0.0)
    latest = {line["target"]: Profile.from_json(line.get("measured")) for line in record.profiles if "target" in line}
    found["profiles"] = {target: profile.to_json() for target, profile in latest.items() if profile}
    return CampaignFacts(name, status.st_mtime, "", record, found, _calls(record))


def _calls(record: Record) -> list[CallFacts]:
    """Returns the last `CALLS_MAX` invocations of a campaign, newest first."""
    runs: dict[int, list[Run]] = {}
    seen: Counter[int] = Counter()
    new: Counter[int] = Counter()
    for run in record.runs:
        runs.setdefault(run.call, []).append(run)
    for finding in findings(record.runs):
        seen.update({run.call for run in finding.runs})
        new.update({symptom.runs[0].call for symptom in (finding, *finding.also.values())})
    found = []
    for place in reversed(range(max(0, len(record.calls) - CALLS_MAX), len(record.calls))):
        mine = runs.get(place, [])
        count = Counter(run.verdict.value for run in mine)
        worst = verdict_of(record, place)
        found.append(CallFacts(record.calls[place].at_s, worst.value, len(mine), count, seen[place], new[place]))
    return found
