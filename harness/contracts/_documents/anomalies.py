"""Restores the anomalies of a document."""

from __future__ import annotations

from splitbrain.harness.contracts._documents.finding import Finding
from splitbrain.harness.contracts._documents.run import AnomalyDocument
from splitbrain.harness.contracts.checker import Anomaly


def anomaly_of(stored: AnomalyDocument) -> Anomaly:
    """Reverses `Anomaly.to_json`. A key of another type, which a plugin may have given, becomes a string."""
    key = None if stored.get("key") is None else str(stored["key"])
    return Anomaly(stored["type"], stored["message"], tuple(stored.get("ops") or ()), key, stored.get("details") or {})


def is_about(finding: Finding, anomaly: Anomaly) -> bool:
    """Returns whether a finding describes this violation."""
    described = finding["anomaly"], finding["message"], finding["proof"]
    return described == (anomaly.type, anomaly.message, list(anomaly.ops))
