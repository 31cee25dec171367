"""The known bugs of the systems in this directory, and how to recognize each in a run."""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path

from benchmarks.mutation.first_violation import is_logged
from splitbrain.harness.batch.campaign.record import Run

SHOP, LEDGER, HELD_OUT = "shop", "ledger", "held-out"


@dataclass(frozen=True, slots=True)
class Bug:
    """A bug, and the circumstantial evidence for it. The last three fields are regular expressions.

    `symptom` matches a failure's claim, anomaly and message, `fault` an applied fault, and `logged` a log of the run.
    """

    name: str
    group: str
    system: str
    symptom: str
    fault: str = ""
    logged: str = ""
    environment: Mapping[str, str] = field(default_factory=dict)

    @property
    def target(self) -> Path:
        return Path(__file__).parent / self.system / f"{'fault-test' if self.system == SHOP else self.system}.yaml"

    def is_shown(self, runs: Path, run: Run) -> bool:
        return (
            any(re.search(self.symptom, f"{one.claim} {one.anomaly} {one.message}") for one in run.failures)
            and (not self.fault or any(re.fullmatch(self.fault, one) for one in run.applied))
            and is_logged(self.logged, runs, run)
        )


_INVARIANTS = {
    "dual_write": "every order is published",
    "outbox_gap": "every order is published",
    "ack_early": "acknowledged messages are paid",
    "no_dedup": "points add up",
    "post_retry": "one order per checkout",
    "no_fence": "payouts add up",
    "lost_update": "stock adds up",
    "cache_race": "the shop shows current prices",
    "no_reconnect": "the backlog drains",
    "no_timeout": "the backlog drains",
}

BUGS = (
    *(Bug(name, SHOP, SHOP, "^exit-codes", "", f"FAILED {text}", {"BUG": name}) for name, text in _INVARIANTS.items()),
    Bug("nsq-1", LEDGER, "nsq", "^total-queue lost", "kill", r"000000\.dat - |readPos > writePos"),
    Bug("nsq-3", LEDGER, "nsq", "^(recovers|works-again)", "clock", "time has gone backwards"),
    Bug(
        "valkey-1", LEDGER, "valkey", "^(converges|set-final)", "clock", r"Delay next BGSAVE(?!(?s:.*)Starting BGSAVE)"
    ),
    Bug("meilisearch-2", LEDGER, "meilisearch", "^set-full lost", "power", "Failure to delete the content files"),
    Bug("temporal-1", HELD_OUT, "temporal", "FAILED timers fire", "clock"),
    Bug("prometheus-2", HELD_OUT, "prometheus", "FAILED scrapes have their own times", "clock"),
    Bug("restate-1", HELD_OUT, "restate", "FAILED invocations finish", "clock"),
)

CORRECT_SHOP = Bug("correct-shop", SHOP, SHOP, "", environment={"BUG": ""})
"""The control. It shows nothing, so any failure is a false alarm."""
