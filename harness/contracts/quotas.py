"""Quotas: the limits that keep a faulty node from filling the host or holding up a campaign."""

from collections.abc import Mapping
from typing import Annotated, Any

from pydantic import BaseModel, ConfigDict, Field, PlainSerializer

from splitbrain.harness.basics.units import duration_s, format_duration, format_size, size_bytes
from splitbrain.harness.basics.yaml_files import read_by

CPU_S = 1800.0
CPU_PER_S = 30.0
"""The default CPU quota is `CPU_S`, plus `CPU_PER_S` for each second of the plan's load."""

SPIN_RATE = 10.0
"""The CPU time that a simulated node may use per second of virtual time without drawing on its `spin` quota."""


_Size = Annotated[int, Field(gt=0), read_by(size_bytes), PlainSerializer(format_size)]
_Duration = Annotated[float, Field(gt=0), read_by(duration_s), PlainSerializer(format_duration)]


class Quotas(BaseModel):
    """What a run may use of the host. `cpu` applies to the whole run, and the others to each node.

    - `log`: the size of the node's logs and assertion files.
    - `disk`: the space that the node's other files take, on disk or in memory.
    - `files`: the number of the node's files and directories.
    - `processes`: the number of the node's processes and threads.
    - `spin`: the CPU time that a simulated node may use in excess of `SPIN_RATE`.
    - `cpu`: the CPU time of a simulated run. None selects the default for the plan's duration.
    """

    model_config = ConfigDict(frozen=True, extra="forbid")

    log: _Size = 200 << 20
    disk: _Size = 4 << 30
    files: int = Field(default=500_000, gt=0)
    processes: int = Field(default=4000, gt=0)
    spin: _Duration = 45.0
    cpu: _Duration | None = None

    def changed(self, settings: Mapping[str, Any]) -> Quotas:
        """Returns these quotas with some replaced. Raises pydantic's `ValidationError`."""
        return Quotas.model_validate({**self.model_dump(), **settings})

    def for_load(self, load_s: float) -> Quotas:
        """Returns these quotas with `cpu` set, for a run whose load takes `load_s` seconds."""
        return self.model_copy(update={"cpu": self.cpu or CPU_S + CPU_PER_S * load_s})

    def unusual(self) -> dict[str, Any]:
        """Returns the quotas that differ from the defaults, as a plan writes them."""
        return self.model_dump(exclude_defaults=True)
