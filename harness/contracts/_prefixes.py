"""Compares the beginnings of texts."""

from __future__ import annotations


def common_prefix_length(first: str, second: str) -> int:
    differences = (at for at, (left, right) in enumerate(zip(first, second, strict=False)) if left != right)
    return next(differences, min(len(first), len(second)))
