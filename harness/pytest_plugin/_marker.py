"""Reads the `splitbrain` marker of a test, and the options that override it."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

MARKER = "splitbrain"

SEED_OF_RUN = pytest.StashKey[int]()
"""The seed of the run within which this pytest session executes a scenario. Other sessions have none."""


def repeat_for_seeds(metafunc: pytest.Metafunc) -> None:
    """Parametrizes a test with `seed`, if its marker has `seeds`."""
    marker = metafunc.definition.get_closest_marker(MARKER)
    if not marker or "seeds" not in marker.kwargs:
        return
    first, seeds = marker.kwargs.get("seed", 0), marker.kwargs["seeds"]
    if not isinstance(seeds, int) or not isinstance(first, int):
        pytest.fail(f"{MARKER}(): seeds is a number of runs, and seed is the first seed, as in seeds=5", pytrace=False)
    if seeds < 1:  # pytest would skip a test without parameters, and the session would pass
        pytest.fail(f"{MARKER}(seeds={seeds}): a test needs at least one seed", pytrace=False)
    if "seed" not in metafunc.fixturenames:
        metafunc.fixturenames.append("seed")
    only = metafunc.config.getoption("splitbrain_seed")
    metafunc.parametrize("seed", range(first, first + seeds) if only is None else [only])


def has_seeds(item: pytest.Item) -> bool:
    marker = item.get_closest_marker(MARKER)
    return marker is not None and "seeds" in marker.kwargs


def seed_of(item: pytest.Item) -> int:
    config, marker = item.config, item.get_closest_marker(MARKER)
    parameters = item.callspec.params if hasattr(item, "callspec") else {}
    marked = marker.kwargs.get("seed", 0) if marker else 0
    given = config.stash.get(SEED_OF_RUN, config.getoption("splitbrain_seed"))
    seed: int = parameters.get("seed", marked) if given is None else given
    return seed


def fields_of(item: pytest.Item, seed: int) -> dict[str, Any]:
    """Returns the plan fields from the test's marker, with the test's seed added."""
    marker = item.get_closest_marker(MARKER)
    fields = dict(marker.kwargs) if marker else {}
    if marker and marker.args:
        if len(marker.args) > 1 or "target" in fields:
            pytest.fail(f"{MARKER}(): only the target may be given without a keyword, and only once", pytrace=False)
        fields["target"] = marker.args[0]
    fields.pop("seeds", None)
    if cluster := item.config.getoption("splitbrain_cluster"):
        from splitbrain.harness.running.planning._reading.overriding import merged

        fields = merged(fields, {"cluster": cluster}, Path.cwd())
    return fields | {"seed": seed}
