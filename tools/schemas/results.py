"""The schemas of the documents that splitbrain prints and stores."""

from collections.abc import Mapping
from typing import Annotated, Any

from pydantic import GetPydanticSchema

from splitbrain.harness.basics import invocation
from splitbrain.harness.documents import campaign, campaign_record, commands, comparison, gate, run, run_files
from splitbrain.harness.failures.record import ExplainDocument, Explanation, FailureRate, FailureRecords
from splitbrain.harness.gate.recheck import RememberedFailure
from splitbrain.harness.history import faults
from splitbrain.harness.plans.inputs import Inputs
from splitbrain.harness.replay.differences import TraceComparison
from splitbrain.harness.replay.export import Export
from splitbrain.harness.replay.snapshots import Moment
from splitbrain.harness.search.record import Call, StoredEssential
from splitbrain.harness.search.recorded_run import Run
from splitbrain.harness.selftest.published import PublishedBug
from splitbrain.harness.timeline.entries import Entry
from splitbrain.harness.timeline.logs import DiskCall
from splitbrain.harness.traffic.messages import Message
from tools.schemas.translation import Schema, Translator


def _with(kind: type, number: str) -> Any:
    """Describes the fields of a class, and an integer that its writer adds."""
    added = {"properties": {number: {"type": "integer"}}, "required": [number]}
    return Annotated[kind, GetPydanticSchema(get_pydantic_json_schema=lambda own, of: {"allOf": [of(own), added]})]


PRINTED: Mapping[str, Any] = {
    "bugs": list[PublishedBug],
    "bugs reproduce": commands.ReproductionDocument,
    "campaign": campaign.CampaignDocument,
    "check": commands.CheckDocument | run.RunDocument,
    "clean": commands.CleanDocument,
    "compare": comparison.ComparisonDocument,
    "docs": commands.ManualPageDocument | commands.ManualSearchDocument,
    "doctor": commands.DoctorDocument,
    "explain": ExplainDocument,
    "export": _with(Export, "exit_code"),
    "findings": campaign.FindingsDocument,
    "gate": gate.GateDocument,
    "lint": commands.LintDocument,
    "list": commands.PluginNamesDocument | commands.PluginDocument | commands.PlantedBugsDocument,
    "logs": commands.LogsDocument,
    "maelstrom test": run.RunDocument | commands.SeriesDocument,
    "replay": (
        commands.ReplayDocument
        | _with(Moment, "exit_code")
        | commands.ExecDocument
        | _with(TraceComparison, "exit_code")
    ),
    "run": run.RunDocument,
    "selftest": commands.SelftestDocument,
    "shrink": commands.ShrinkDocument,
    "test": campaign.CampaignDocument,
    "verify": commands.VerifyDocument,
}
"""What each command prints with `--json`."""

STORED: Mapping[str, Any] = {
    "campaign-line": campaign_record.RecordLine[Call, Run, StoredEssential],
    "cores-line": run_files.CoreLine,
    "statements-line": run_files.StatementsLine,
    "disk-calls-line": run_files.DiskCallsHeader | DiskCall,
    "epoch": run_files.EpochDocument,
    "exchanges-line": run_files.ExchangesHeader | Entry,
    "explanation": Explanation,
    "export-manifest": run_files.ExportManifest,
    "failure-rate": FailureRate,
    "failures": FailureRecords,
    "faults-line": faults.FaultDocument,
    "gate-failure": RememberedFailure,
    "inputs": Inputs,
    "maelstrom-messages": run_files.NetworkSummary,
    "messages-line": run_files.MessagesHeader | run_files.SceneLine | _with(Message, "scene"),
    "origin": invocation.OriginDocument,
    "scenario": run_files.ScenarioResult,
    "simulation": run_files.SimulationDocument,
}
"""The stored documents that no command prints. docs/formats.md names their files."""


def schemas() -> dict[str, Schema]:
    printed = {
        name.replace(" ", "-"): Translator.file_of(f"splitbrain {name} --json", kind) for name, kind in PRINTED.items()
    }
    printed["usage-error"] = Translator.file_of("splitbrain --json after a usage error", commands.UsageErrorDocument)
    return printed | {name: Translator.file_of(f"splitbrain {name}", kind) for name, kind in STORED.items()}
