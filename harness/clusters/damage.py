"""Uses the seed to choose the byte ranges to corrupt. Both simulated and real clusters use this module.

Each chunk of a file is selected with the corruption's probability. If that selects no chunk, one chunk is chosen
anyway, so that the fault has an effect.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from fnmatch import fnmatchcase
from random import Random
from typing import Any

from splitbrain.harness.contracts.cluster import Corruption
from splitbrain.harness.contracts.errors import UsageError

KINDS = ("flip", "truncate", "snapshot", "restore")

PROBE = "splitbrain.probe"
"""The name of the probe file that is written to verify disk faults. The file holds no data of the target and is never
corrupted."""


@dataclass(frozen=True, slots=True)
class Place:
    """A byte range of a file to corrupt. For a bit flip, `bit` selects the bit."""

    file: str
    offset: int
    length: int
    bit: int = 0

    def to_json(self) -> dict[str, Any]:
        """Returns the range as JSON for the fault's evidence."""
        return {"file": self.file, "offset": self.offset, "length": self.length}


def places(corruption: Corruption, sizes: Mapping[str, int]) -> list[Place]:
    """Returns the byte ranges to corrupt, in order. `sizes` maps each path in the data directory to the file's size.

    The result is empty if the pattern `corruption.files` matches only empty files or nothing. Raises `UsageError` for
    an unknown kind of corruption.
    """
    if corruption.kind not in KINDS:
        raise UsageError(f"unknown kind of corruption {corruption.kind!r}; expected one of {', '.join(KINDS)}")
    fitting = {
        file: sizes[file]
        for file in sorted(sizes)
        if sizes[file] and file != PROBE and fnmatchcase(file, corruption.files)
    }
    random = Random(corruption.seed)
    if corruption.kind == "truncate":
        return [_tail(file, fitting[file], corruption.chunk_bytes) for file in _one(random, list(fitting))]
    chunks = [
        Place(file, offset, min(corruption.chunk_bytes, size - offset))
        for file, size in fitting.items()
        for offset in range(0, size, corruption.chunk_bytes)
    ]
    hit = [chunk for chunk in chunks if random.random() < corruption.probability] or _one(random, chunks)
    if corruption.kind != "flip":
        return hit
    bits = [(chunk, random.randrange(chunk.length * 8)) for chunk in hit]
    return [Place(chunk.file, chunk.offset + bit // 8, 1, bit % 8) for chunk, bit in bits]


def flipped(data: bytes, place: Place) -> bytes:
    """Returns the first byte of `data` with the bit `place.bit` inverted."""
    return bytes([data[0] ^ 1 << place.bit])


def as_it_was(kept: bytes, length: int) -> bytes:
    """Returns the saved chunk `kept`, truncated or padded with zeros to `length` bytes."""
    return kept[:length].ljust(length, b"\0")


def _tail(file: str, size: int, chunk: int) -> Place:
    return Place(file, max(0, size - chunk), min(size, chunk))


def _one(random: Random, items: list[Any]) -> list[Any]:
    return [items[random.randrange(len(items))]] if items else []
