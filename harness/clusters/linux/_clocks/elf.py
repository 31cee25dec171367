"""A minimal ELF reader that locates the functions of the vDSO.

The kernel maps the vDSO as a shared object, including the section headers that lead to the object's dynamic symbols.
Only 64-bit little-endian images are supported. See elf(5).
"""

from __future__ import annotations

import struct

from splitbrain.harness.contracts import _arch

_SECTION_DYNAMIC_SYMBOLS = 11


def symbols(image: bytes) -> dict[str, tuple[int, int]]:
    """Maps each defined dynamic symbol to its offset in the image and its size in bytes. Raises ValueError unless the
    image is ELF for this machine, with a symbol table."""
    try:
        return _symbols(image)
    except (struct.error, IndexError) as cut_short:
        raise ValueError("the ELF image is truncated") from cut_short


def loaded_size(image: bytes) -> int:
    """Returns the offset at which the segments of a valid image end. A running program uses nothing beyond it."""
    (table,) = struct.unpack_from("<Q", image, 32)
    size, count = struct.unpack_from("<HH", image, 54)
    segments = [struct.unpack_from("<8xQ16xQ", image, table + i * size) for i in range(count)]
    return max(int(offset + length) for offset, length in segments)


def _symbols(image: bytes) -> dict[str, tuple[int, int]]:
    if image[:6] != b"\x7fELF\x02\x01":
        raise ValueError("not a 64-bit little-endian ELF image")
    (machine,) = struct.unpack_from("<H", image, 18)
    if _arch.HOST is None or machine != _arch.HOST.elf_machine:
        raise ValueError(f"the ELF image is for machine type {machine}, not for {_arch.HOST_NAME}")
    (table,) = struct.unpack_from("<Q", image, 40)
    size, count = struct.unpack_from("<HH", image, 58)
    # From each section header: the type, offset, size, and index of the section's string table.
    sections = [struct.unpack_from("<4xI16xQQI", image, table + i * size) for i in range(count)]
    for kind, offset, length, link in sections:
        if kind == _SECTION_DYNAMIC_SYMBOLS:
            return _table(image, offset, length, sections[link][1])
    raise ValueError("the ELF image has no dynamic symbols")


def _table(image: bytes, offset: int, length: int, names: int) -> dict[str, tuple[int, int]]:
    found = {}
    for at in range(offset, offset + length, 24):
        name, section, value, size = struct.unpack_from("<I2xHQQ", image, at)
        if section:
            end = image.index(b"\0", names + name)
            found[image[names + name : end].decode("ascii")] = (value, size)
    return found
