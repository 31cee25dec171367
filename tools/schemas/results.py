"""The schemas of the documents that splitbrain prints and stores."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from splitbrain.harness.batch.published.catalog import PublishedBug
from splitbrain.harness.contracts._documents import (
    campaign,
    campaign_record,
    comparison,
    failures,
    gate,
    listings,
    run,
    run_commands,
    run_files,
    self_checks,
    simulation,
)
from splitbrain.harness.running.planning.inputs import Inputs
from tools.schemas.translation import Schema, Translator

PRINTED: Mapping[str, Any] = {
    "bugs": list[PublishedBug],
    "bugs reproduce": self_checks.ReproductionDocument,
    "campaign": campaign.CampaignDocument,
    "check": run_commands.CheckDocument | run.RunDocument,
    "clean": listings.CleanDocument,
    "compare": comparison.ComparisonDocument,
    "docs": listings.ManualPageDocument | listings.ManualSearchDocument,
    "doctor": listings.DoctorDocument,
    "explain": failures.ExplainDocument,
    "export": run_commands.ExportDocument,
    "findings": campaign.FindingsDocument,
    "gate": gate.GateDocument,
    "lint": listings.LintDocument,
    "list": listings.PluginNamesDocument | listings.PluginDocument | listings.PlantedBugsDocument,
    "logs": run_commands.LogsDocument,
    "maelstrom test": run.RunDocument | run_commands.SeriesDocument,
    "replay": (
        run_commands.ReplayDocument
        | run_commands.SnapshotDocument
        | run_commands.ExecDocument
        | run_commands.TraceDocument
    ),
    "run": run.RunDocument,
    "selftest": self_checks.SelftestDocument,
    "shrink": failures.ShrinkDocument,
    "test": campaign.CampaignDocument,
    "verify": failures.VerifyDocument,
}
"""What each command prints with `--json`."""

STORED: Mapping[str, Any] = {
    "campaign-line": campaign_record.RecordLine,
    "cores-line": run_files.CoreLine,
    "statements-line": run_files.StatementsLine,
    "disk-calls-line": run_files.DiskCallsHeader | run_files.DiskCallLine,
    "epoch": run_files.EpochDocument,
    "exchanges-line": run_files.ExchangesHeader | run_files.ExchangeLine,
    "explanation": failures.ExplanationDocument,
    "export-manifest": run_files.ExportManifest,
    "failure-rate": failures.FailureRateDocument,
    "failures": failures.FailureRecords,
    "faults-line": run.FaultDocument,
    "gate-failure": gate.RememberedFailure,
    "inputs": Inputs,
    "maelstrom-messages": run_files.NetworkSummary,
    "messages-line": run_files.MessagesHeader | run_files.SceneLine | run_files.MessageLine,
    "origin": run_files.OriginDocument,
    "scenario": run_files.ScenarioResult,
    "simulation": simulation.SimulationDocument,
}
"""The stored documents that no command prints. docs/json.md names their files."""


def schemas() -> dict[str, Schema]:
    printed = {
        name.replace(" ", "-"): Translator.file_of(f"splitbrain {name} --json", kind) for name, kind in PRINTED.items()
    }
    printed["usage-error"] = Translator.file_of("splitbrain --json after a usage error", listings.UsageErrorDocument)
    return printed | {name: Translator.file_of(f"splitbrain {name}", kind) for name, kind in STORED.items()}
