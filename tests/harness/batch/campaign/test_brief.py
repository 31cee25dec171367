"""The answer of `splitbrain test` hides nothing, agrees with itself, and gives only advice that can help."""

from __future__ import annotations

from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from splitbrain.harness.batch.campaign._recording.record import Run
from splitbrain.harness.batch.campaign._search import caveats
from splitbrain.harness.cli._campaign.brief import show_brief
from splitbrain.harness.cli._campaign.summary import show_summary
from splitbrain.reports._campaign.page import context
from tests.harness.batch.campaign.accounts import STEPS, answer, run_with
from tests.observations import Script

Capture = pytest.CaptureFixture[str]


def printed(found: dict[str, Any], capsys: Capture, *passes: Run) -> str:
    show_brief(found, Path("runs"), "raft", passes)
    return capsys.readouterr().out


def test_a_pass_names_the_excused_exits_and_the_refused_features(capsys: Capture) -> None:
    script = Script()
    for at_s in (1, 2):
        script.exit(at_s, expected=True, cause=f"TypeError: socket {at_s} is null")
    refused = {"n1.app": ["io_uring_setup"], "harness": ["kcmp"]}
    outcome = SimpleNamespace(history=script.history(), stats={"simulation": {"refused": refused}})
    run = run_with([STEPS], exits=caveats.excused_exits(outcome), refused=caveats.refused_features(outcome))
    found = answer([run, run])
    sentences = [
        "n1 exited 4 times in 2 runs, which its restart policy allows: TypeError: socket 1 is null",
        "the simulator lacks io_uring_setup, which the program requested, so it may act differently on Linux",
    ]
    show_summary(found, Path("runs"))
    for output in capsys.readouterr().out, printed(found, capsys, run):
        assert "✓ pass" in output and all(sentence in output for sentence in sentences)
    assert [caveat.text for caveat in context(found, {})["caveats"]] == sentences
