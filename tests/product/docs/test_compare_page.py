"""The demo fits a screen, and the manual's lines of pandas recompute its table."""

import json
import re
import runpy
from pathlib import Path

import pages
import pytest
import shell

import splitbrain
from splitbrain.harness.basics.outline import Detail, Section, words
from splitbrain.harness.compare import view
from splitbrain.harness.terminal import show
from tests.harness.cli.conftest import Splitbrain

ROOT = Path(__file__).parents[3]
PAGE = pages.read(ROOT / "docs" / "compare.md")
DEMO = PAGE.commands[0].script.strip()


def test_the_readme_the_manual_and_make_have_one_demo() -> None:
    assert DEMO in (ROOT / "README.md").read_text() and DEMO in (ROOT / "Makefile").read_text()


@pytest.mark.long
def test_ten_lines_of_pandas_recompute_the_demo(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    (tmp_path / "demo.json").write_text(shell.run(f"{DEMO} --json", tmp_path).stdout)
    document = json.loads((tmp_path / "demo.json").read_text())
    assert [example["chosen"] for example in document["examples"]] == [["raft"], ["raft"], ["crdt"], ["crdt"]]

    show.draw(view.outline(document))
    screen = capsys.readouterr().out.splitlines()
    assert len(screen) <= 30 and max(map(len, screen)) <= 100
    for page in ("README.md", "docs/compare.md"):
        assert "\n".join(line.rstrip() for line in screen[:-1]) in (ROOT / page).read_text()

    script = PAGE.files["recompute.py"]
    assert len(script.strip().splitlines()[1:]) == 10
    (tmp_path / "recompute.py").write_text(script)
    monkeypatch.chdir(tmp_path)
    frames: list[object] = []
    runpy.run_path("recompute.py", {"print": frames.append})
    recomputed = {
        (*(key[:3]), count, row[-1]) for frame in frames for key, *row in frame.itertuples() for count in row[:-1]
    }
    [table] = next(part for part in view.outline(document).at(Detail.BRIEF).blocks if isinstance(part, Section)).blocks
    example = store = ""
    for row in (list(map(words, cells)) for cells in table.rows):
        example, store = row[0] or example, row[1].partition(" ")[0] or store
        for case, cell in zip(("no fault", "one cut"), row[3:5], strict=True):
            count, total = map(int, re.findall(r"\d+", cell))
            assert (example, store, case, count, total) in recomputed, row


@pytest.mark.system
def test_what_is_unknown_stays_missing_in_the_frame(tmp_path: Path) -> None:
    words = "compare raft --nodes 3 --time 3s --timeout 1s --seed 1 --no-extra-runs --jobs 1"
    column = Splitbrain(tmp_path).json(*words.split())["targets"]["raft"]
    frame = splitbrain.operations(tmp_path / column["run"])
    assert (frame.outcome == "info").any() and frame.latency_ms.isna().equals((frame.outcome == "info").astype(bool))
    assert set(frame.node[frame.side == "minority"]) == set(column["cut_off"])
    assert frame.stale.count() == column["stale_reads"]["reads"]
    assert (frame.in_load & ~frame.served).sum() == sum(
        of["refused"] + of["unanswered"] for of in column["refusals"].values()
    )
    assert splitbrain.operations(tmp_path / column["control_runs"][0]["run"]).side.isna().all()
