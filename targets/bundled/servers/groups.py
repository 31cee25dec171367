"""Checksummed groups of records, which let two servers find their differences without sending all records.

A group's checksum is the XOR of its records' checksums. The result is independent of order, and an update takes
constant time. A CRC would not work as the record checksum: CRCs are linear, so equal changes to two records would
cancel out.
"""

from __future__ import annotations

import json
from collections.abc import Iterator, Sequence
from hashlib import blake2b
from random import Random
from typing import Any

Record = list[Any]
"""A record, which is the unit of replication between servers. Records are never modified in place."""

GROUPS = 64

RECORDS_MAX = 1_000
"""Maximum number of records in one message. A group that exceeds this limit is sent whole, in its own message."""


class Groups:
    """The latest version of each named record, partitioned into checksummed groups."""

    def __init__(self) -> None:
        self.sums = [0] * GROUPS
        self._groups: list[dict[str, tuple[int, Record]]] = [{} for _ in range(GROUPS)]

    def put(self, name: str, record: Record) -> None:
        group = _hash(name) % GROUPS
        self._forget(group, name)
        checksum = _hash(json.dumps(record))
        self.sums[group] ^= checksum
        self._groups[group][name] = checksum, record

    def drop(self, name: str) -> None:
        self._forget(_hash(name) % GROUPS, name)

    def records(self) -> Iterator[Record]:
        return self.of(range(GROUPS))

    def of(self, groups: Sequence[int]) -> Iterator[Record]:
        return (record for group in groups for _, record in self._groups[group].values())

    def differing(self, sums: Sequence[int], random: Random) -> list[int]:
        """Returns the groups whose checksums differ from a peer's. The result is limited to fit in one message.

        The groups are chosen at random, so that every group is eventually repaired.
        """
        different = [group for group in range(GROUPS) if self.sums[group] != sums[group]]
        random.shuffle(different)
        size = 0
        for count, group in enumerate(different):
            size += len(self._groups[group])
            if count and size > RECORDS_MAX:
                return different[:count]
        return different

    def _forget(self, group: int, name: str) -> None:
        checksum, _ = self._groups[group].pop(name, (0, None))
        self.sums[group] ^= checksum


def _hash(text: str) -> int:
    return int.from_bytes(blake2b(text.encode(), digest_size=6).digest(), "big")
