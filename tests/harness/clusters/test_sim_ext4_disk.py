"""The default disk of Python stores: which states a power loss can leave."""

from __future__ import annotations

import asyncio
import random

import pytest

from splitbrain.harness.clusters.sim.disk import MountedDisk
from splitbrain.harness.clusters.sim.ext4_disk import Ext4Disk
from splitbrain.harness.clusters.sim.loop import SimLoop


def _outcome(script: str, seed: int) -> str:
    """Runs steps such as `append log a` or `wait 5`, cuts the power, and describes the files."""
    loop = SimLoop()
    disk = Ext4Disk(loop, random.Random(seed), sync_ns=(1000, 2000))
    mounted = MountedDisk(disk, loop)

    async def story() -> None:
        for verb, name, *rest in map(str.split, script.split("; ")):
            if verb == "wait":
                await asyncio.sleep(int(name))
            elif verb == "sync":
                await mounted.sync(name)
            else:
                getattr(mounted, verb)(name, *(rest if verb == "rename" else map(str.encode, rest)))

    loop.run_until_complete(story())
    counts = disk.cut_power()
    assert counts["file_system"] == "ext4" and 0 <= int(counts["lost_writes"]) <= int(counts["unsynced_writes"])
    return " ".join(f"{name}={(disk.read(name) or b'').decode()}" for name in disk.names())


@pytest.mark.parametrize(
    ("script", "possible"),
    [
        ("write s a; sync s; rename s t; append log b; sync log", {"log=b t=a"}),
        ("write s a; sync s; delete s; append log b; sync log", {"log=b"}),
        ("write s a; sync s; write s b; append log c; sync log", {"log=c s=b"}),
        ("append s a; append log b; sync log", {"log=b s=", "log=b s=a"}),
        ("write s a; sync s; write s bc", {"s=a", "s=", "s=b", "s=bc"}),
        ("write s a; sync s; write n b; rename n s", {"s=a", "n= s=a", "n=b s=a", "s=b"}),
        ("write n b; rename n s", {"", "n=", "n=b", "s=", "s=b"}),
        ("append l a; write s a; sync l; sync s; delete s; append l b", {"l=a s=a", "l=a", "l=ab"}),
        ("append s a; rename s t; wait 5", {"t=", "t=a"}),
        ("append s a; wait 30; append s b", {"s=a", "s=ab"}),
    ],
)
def test_a_power_loss_leaves_exactly_the_states_that_the_journal_allows(script: str, possible: set[str]) -> None:
    assert {_outcome(script, seed) for seed in range(150)} == possible
