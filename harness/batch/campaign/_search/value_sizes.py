"""The sizes of values through which sweeps go, and those that a target is known to accept.

A server that a user's client describes may store only numbers, or cut long values off. That would look like lost data,
so no size is used before a trial has shown that it works.
"""

from __future__ import annotations

from collections.abc import Sequence

from splitbrain.harness.batch.campaign._profiling.profile import Profile

SIZES: Sequence[Sequence[str]] = (
    ("40B", "60B", "90B"),  # several records share a sector
    ("200B", "350B", "700B"),  # records cross sectors, and a few of them fill a page
    ("5KB", "9KB", "14KB"),  # a record crosses a page boundary wherever it begins; ext4 cuts an append only at one
    ("64KB",),  # a load fills the usual write buffer of a few megabytes several times
)
"""The possible sizes at each position."""

TENS, HUNDREDS, PAGES, MEGABYTES = range(len(SIZES))

PADDED_MAX = SIZES[HUNDREDS][-1]
"""The size of the trial for a target that has refused large values. A store may require a record to fit in a page."""


def accepted_sizes(profile: Profile, workload: str) -> range:
    """Returns the positions in `SIZES` that a workload can have."""
    if workload in profile.large_values:
        return range(len(SIZES))
    return range(HUNDREDS + 1 if workload in profile.padded_values else 0)
