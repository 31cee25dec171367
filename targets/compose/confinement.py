"""The fields of a service that limit or harden its container, and their form in the Docker API."""

# ruff: noqa: RUF012  (pydantic copies mutable defaults)

from __future__ import annotations

import re
from typing import Annotated, Any, Literal, Self

from pydantic import Field, model_validator

from splitbrain.harness.contracts.system import UNLIMITED
from splitbrain.targets.compose.values import Section, Size, Text, Texts, Variables, matching

_Limit = Annotated[int, Field(ge=UNLIMITED, lt=1 << 63)]
_Cpus = Annotated[float, Field(ge=0, le=1e6)]
_RESOURCES = "as|core|cpu|data|fsize|locks|memlock|msgqueue|nice|nofile|nproc|rss|rtprio|rttime|sigpending|stack"
_Resource = Annotated[str, matching(_RESOURCES, "a resource such as nofile, memlock or nproc")]
_NO_NEW_PRIVILEGES = re.compile(r"no-new-privileges(?:[:=](.*))?")

_HOST_CONFIG = {
    "cgroup": "CgroupnsMode",
    "cpu_period": "CpuPeriod",
    "cpu_quota": "CpuQuota",
    "cpu_rt_period": "CpuRealtimePeriod",
    "cpu_rt_runtime": "CpuRealtimeRuntime",
    "cpu_shares": "CpuShares",
    "cpuset": "CpusetCpus",
    "device_cgroup_rules": "DeviceCgroupRules",
    "dns": "Dns",
    "dns_opt": "DnsOptions",
    "dns_search": "DnsSearch",
    "mem_reservation": "MemoryReservation",
    "mem_swappiness": "MemorySwappiness",
    "memswap_limit": "MemorySwap",
    "oom_kill_disable": "OomKillDisable",
    "oom_score_adj": "OomScoreAdj",
    "pids_limit": "PidsLimit",
    "runtime": "Runtime",
    "storage_opt": "StorageOpt",
    "sysctls": "Sysctls",
    "userns_mode": "UsernsMode",
}
"""The fields whose values the engine takes as they are, with their names in `HostConfig`."""


class Ulimit(Section):
    """An entry of `ulimits`."""

    soft: _Limit
    hard: _Limit

    @model_validator(mode="after")
    def _is_ordered(self) -> Self:
        if self.hard != UNLIMITED and not 0 <= self.soft <= self.hard:
            raise ValueError(f"the soft limit {self.soft} is above the hard limit {self.hard}")
        return self


class Amounts(Section):
    """The `limits` or the `reservations` in `deploy.resources`. 0 means no limit."""

    cpus: _Cpus = 0
    memory: Size = 0
    pids: int = 0
    generic_resources: Any = None


class Resources(Section):
    """The `deploy.resources` field of a service."""

    limits: Amounts = Amounts()
    reservations: Amounts = Amounts()


class Throttle(Section):
    """An entry of a list in `blkio_config`."""

    path: str
    rate: Size | None = None
    weight: int | None = None


class Blkio(Section):
    """The `blkio_config` field of a service."""

    weight: int | None = None
    weight_device: list[Throttle] = []
    device_read_bps: list[Throttle] = []
    device_read_iops: list[Throttle] = []
    device_write_bps: list[Throttle] = []
    device_write_iops: list[Throttle] = []


class Confinement(Section):
    """The fields that limit or harden a container. Only the engine applies those from `security_opt` onward."""

    read_only: bool = False
    shm_size: Size | None = None
    ulimits: dict[_Resource, Ulimit] = {}
    privileged: bool = False
    cap_add: Texts = []
    cap_drop: Texts = []
    mem_limit: Size = 0
    security_opt: Texts = []
    blkio_config: Blkio = Blkio()
    cgroup: Literal["host", "private"] | None = None
    cpus: _Cpus = 0
    cpu_period: int | None = None
    cpu_quota: int | None = None
    cpu_rt_period: int | None = None
    cpu_rt_runtime: int | None = None
    cpu_shares: int | None = None
    cpuset: Text | None = None
    device_cgroup_rules: Texts = []
    dns: Texts = []
    dns_opt: Texts = []
    dns_search: Texts = []
    mem_reservation: Size | None = None
    mem_swappiness: int | None = None
    memswap_limit: Size | None = None
    oom_kill_disable: bool = False
    oom_score_adj: Annotated[int, Field(ge=-1000, le=1000)] | None = None
    pids_limit: int | None = None
    runtime: str | None = None
    storage_opt: Variables = {}
    sysctls: Variables = {}
    userns_mode: str | None = None

    @property
    def no_new_privileges(self) -> bool:
        """Whether `security_opt` turns set-user-ID programs off."""
        found = filter(None, map(_NO_NEW_PRIVILEGES.fullmatch, self.security_opt))
        return any((one[1] or "true").lower() in ("true", "t", "1") for one in found)

    def engine_options(self, resources: Resources) -> dict[str, tuple[str, Any]]:
        """Returns the fields of `HostConfig` that the simulator has no use for, each with its compose field."""
        options: dict[str, tuple[str, Any]] = {key: (name, getattr(self, name)) for name, key in _HOST_CONFIG.items()}
        options["SecurityOpt"] = "security_opt", [o for o in self.security_opt if not _NO_NEW_PRIVILEGES.fullmatch(o)]
        options["NanoCpus"] = "cpus", round(self.cpus * 1e9)
        for name, value in self.blkio_config.model_dump(exclude_defaults=True).items():
            if isinstance(value, list):
                value = [{key.title(): inner for key, inner in one.items()} for one in value]
            options[f"Blkio{name.title().replace('_', '').replace('Iops', 'IOps')}"] = "blkio_config", value
        of_deploy = {
            "NanoCpus": round(resources.limits.cpus * 1e9),
            "PidsLimit": resources.limits.pids,
            "MemoryReservation": resources.reservations.memory,
        }
        options |= {key: ("deploy.resources", value) for key, value in of_deploy.items() if value}
        # 0 is a setting only for the swappiness.
        return {key: one for key, one in options.items() if one[1] or (key == "MemorySwappiness" and one[1] == 0)}
