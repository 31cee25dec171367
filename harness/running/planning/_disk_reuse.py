"""The values of a plan's `reuse_disks`."""

from typing import Final, Literal

BEFORE_SETUP: Final = "before-setup"
"""The nodes begin with the disks of an earlier start, but the setup steps and one-shot nodes run in each run.

They run exactly once, as without reused disks, so their effects need be neither durable nor repeatable.
"""

DiskReuse = bool | Literal["before-setup"]
"""With `True`, the disks also have the effects of the setup steps, which the run skips."""
