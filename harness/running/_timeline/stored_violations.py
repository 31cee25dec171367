"""Reads the violations of a run directory."""

from __future__ import annotations

import json

from splitbrain.harness.contracts.checker import Anomaly
from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.running.run_directory import RunFolder


def stored_violations(run: RunFolder) -> list[tuple[str, Anomaly]]:
    """Returns each anomaly with the ID of its claim. Raises `UsageError` if verdict.json is invalid."""
    try:
        claims = json.loads(run.verdict.read_bytes()).get("claims") or ()
        found = [(str(claim["id"]), one) for claim in claims for one in claim.get("anomalies") or ()]
        return [
            (
                id,
                Anomaly(
                    one["type"],
                    one["message"],
                    tuple(map(int, one.get("ops") or ())),
                    None,
                    dict(one.get("details") or {}),
                ),
            )
            for id, one in found
        ]
    except FileNotFoundError:
        return []
    except (OSError, ValueError, KeyError, TypeError, AttributeError) as problem:
        raise UsageError(f"{run.verdict} is not a valid verdict file ({type(problem).__name__}: {problem})") from None
