"""A loss is told from the calls on the damaged file, whichever names it has had."""

from pathlib import Path

import pytest

from splitbrain.harness.contracts.checker import Anomaly
from tests.harness.explaining.logged_disks import Disk, text, told
from tests.support.histories import Script, applied

FAILED_START = Anomaly("failed-restart", "n1 could not restart", (), None, {"node": "n1", "time_s": 9.5})


@pytest.mark.parametrize(
    ("size", "words"),
    [(4, "lost 6 of its 10 bytes"), (8, "was cut off in the middle of a write, at byte 8")],
)
def test_a_replaced_file_is_judged_by_its_own_writes(tmp_path: Path, size: int, words: str) -> None:
    disk = Disk().at(1).write(b"old one\n", "conf")
    disk.at(2).write(b"new ", "tmp").write(b"value\n", "tmp").rename("conf", "bak").rename("tmp", "conf")
    loss = applied(files=[{"file": "conf", "lost_bytes": 10 - size, "size_before": 10}])
    script = Script().op(0.5, f="write", key="4", value=57).fault("power-1", 9, 9.1, {"n1": loss}).op(20, key="4")
    story = told(tmp_path, script, disk.at(9).lose(size, "conf"), anomaly=FAILED_START)
    assert f"`conf` on n1 {words}; n1 never synced it." in text(story)
